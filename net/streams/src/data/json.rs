//! Serde types as [`Data`].

use serde::{Serialize, de::DeserializeOwned};

use super::{Data, finite::Finite, lost_field, shape};
use crate::BoxError;

/// Makes a serde type [`Data`], encoded as JSON: `impl Json for Order {}`.
///
/// JSON has no infinity and no NaN, so a value with such a float cannot be encoded.
pub trait Json: Serialize + DeserializeOwned + Clone + Send + Sync + 'static {}

impl Json for serde_json::Value {}

impl<T: Json> Data for T {
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        let start = out.len();
        serde_json::to_writer(&mut *out, self)?;
        // serde_json writes a float that is not finite as null.
        if out[start..].windows(4).any(|bytes| bytes == b"null") {
            self.serialize(Finite)?;
        }
        Ok(())
    }

    fn decode(bytes: &[u8]) -> Result<T, BoxError> {
        Ok(serde_json::from_slice(bytes)?)
    }

    fn decode_part(bytes: &[u8], is_stored: bool) -> Result<T, BoxError> {
        let value = T::decode(bytes)?;
        if is_stored && let Some(name) = lost_field::find(bytes, &value)? {
            return Err(format!("a row has the field {name}, which the type would drop").into());
        }
        Ok(value)
    }

    fn encoding_name() -> String {
        format!("JSON {}", shape::of::<T>())
    }
}
