//! Avro's binary encoding, by the types of `ottla-schema`.

mod logical;
mod read;
mod write;

use std::collections::BTreeMap;

use ottla_schema::{
    avro::{Avro, Kind, Type, TypeId},
    json::Json,
};

use self::{read::Reader, write::Writer};
use super::{
    column::Column,
    input::{self, Numbers},
    output::Style,
};
use crate::{Error, Result};

pub(crate) struct AvroCodec {
    types: Avro,
    /// The most text that a step of the writer can stand for.
    step_bytes: usize,
}

/// The longest name that a value of these types prints, or the most digits after a decimal's point.
fn longest_name(types: &Avro) -> usize {
    let mut longest = 0;
    for own in types.used_types() {
        let names = own.fields().iter().map(|field| field.name.len());
        longest = names.chain([own.label().len(), logical::scale(own)]).fold(longest, usize::max);
        if let Kind::Enum { symbols, .. } = &own.kind {
            longest = symbols.iter().map(String::len).fold(longest, usize::max);
        }
    }
    longest
}

impl AvroCodec {
    pub(super) fn new(types: &Avro) -> AvroCodec {
        AvroCodec { types: types.clone(), step_bytes: 2 * longest_name(types) + 32 }
    }

    pub(crate) fn types(&self) -> &Avro {
        &self.types
    }

    pub(super) fn columns(&self) -> BTreeMap<String, Column> {
        let column = |of: &TypeId, is_alias| {
            let branches = if let Kind::Union(branches) = &self.types[*of].kind {
                branches
            } else {
                std::slice::from_ref(of)
            };
            let has = |test: fn(&Type) -> bool| branches.iter().any(|id| test(&self.types[*id]));
            Column {
                is_text: has(|own| {
                    matches!(own.kind, Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum { .. })
                }),
                can_be_empty: has(|own| {
                    matches!(own.kind, Kind::String | Kind::Bytes | Kind::Fixed(0)) && !logical::has_text(own)
                }),
                is_nullable: has(|own| matches!(own.kind, Kind::Null)),
                is_alias,
            }
        };
        let root = &self.types[self.types.root()];
        let branches = if let Kind::Union(branches) = &root.kind { &branches[..] } else { &[] };
        let fields = root.fields().iter().chain(branches.iter().flat_map(|id| self.types[*id].fields()));
        let aliases = fields
            .clone()
            .flat_map(|field| field.aliases.iter().map(|alias| (alias.clone(), column(&field.of, true))));
        aliases.chain(fields.map(|field| (field.name.clone(), column(&field.of, false)))).collect()
    }

    pub(super) fn encode(&self, value: &Json, numbers: Numbers, out: &mut Vec<u8>) -> Result<()> {
        let start = out.len();
        let mut writer = Writer::new(&self.types, numbers, write::steps_for(input::size(value)), out);
        writer.root(value)?;
        // Only a large value can reach the decoder's limits. An escaped character takes six bytes.
        let text_bound =
            writer.steps().saturating_mul(self.step_bytes).saturating_add(6 * (out.len() - start));
        if read::OUTPUT_BASE_BYTES < text_bound {
            self.decode(&out[start..], Style::Text)
                .map_err(|e| Error::data(format_args!("the value could not be read back: {e}")))?;
        }
        Ok(())
    }

    pub(super) fn decode(&self, payload: &[u8], style: Style) -> Result<Vec<u8>> {
        Reader::new(&self.types, payload, style).root()
    }
}
