//! The limits that bound the time, memory and stack that one schema can take.

use crate::{Result, invalid};

/// The size of a schema together with all that it refers to.
pub const TEXT_MAX_BYTES: usize = 4 << 20;
/// The [`elements`] of a schema together with all that it refers to.
pub const ELEMENTS_MAX: usize = 250_000;
/// The direct and indirect references of a schema.
pub const REFERENCES_MAX: usize = 1_000;
/// The length of a chain of references.
pub const REFERENCE_DEPTH_MAX: usize = 64;
/// The levels of JSON in a schema, and the levels of types that a comparison follows.
pub const DEPTH_MAX: usize = 256;
/// The levels of Protobuf messages, as in `protoc`.
pub const MESSAGE_DEPTH_MAX: usize = 31;
/// The length of a full name in Avro and Protobuf, and of a URL in JSON Schema.
pub const NAME_MAX_BYTES: usize = 1_024;
/// The steps of one comparison or validation.
const STEPS_MAX: usize = 4_000_000;

/// An upper bound on the values or declarations in a text. Parsed, each takes far more memory than its few bytes.
pub fn elements(text: &[u8]) -> usize {
    text.iter().filter(|byte| matches!(byte, b',' | b';' | b'[' | b'{' | b'<')).count()
}

/// Counts the steps of work whose amount the size of the input does not bound.
#[derive(Default)]
pub(crate) struct Budget(usize);

impl Budget {
    pub(crate) fn spend(&mut self, steps: usize) -> Result<()> {
        self.0 += steps;
        if self.0 <= STEPS_MAX {
            Ok(())
        } else {
            Err(invalid!("the schema is too complex: checking it takes more than {STEPS_MAX} steps"))
        }
    }
}

pub(crate) fn check_depth(depth: usize, most: usize) -> Result<()> {
    if depth <= most {
        Ok(())
    } else {
        Err(invalid!("the nesting is deeper than the limit of {most} levels: flatten the schema"))
    }
}

pub(crate) fn check_name(name: &str) -> Result<()> {
    if name.len() <= NAME_MAX_BYTES {
        Ok(())
    } else {
        Err(invalid!(
            "the name '{}' is longer than the limit of {NAME_MAX_BYTES} bytes",
            crate::abridged(name, 60)
        ))
    }
}
