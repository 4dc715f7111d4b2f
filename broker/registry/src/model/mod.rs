//! What a registry holds. The order of fields is Confluent's, both in responses and in records.

pub(crate) mod content;
pub(crate) mod metadata;
pub(crate) mod rules;
pub(crate) mod settings;
pub(crate) mod subject;

use serde::{Deserialize, Deserializer, Serialize};

/// Reads `null` as an absent field, since clients send either.
pub(crate) fn nullable<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

/// Whether a field is left out.
pub(crate) fn is_unset<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub(crate) fn to_json(value: &impl Serialize) -> bytes::Bytes {
    serde_json::to_vec(value).expect("all maps have text keys").into()
}

/// The name of a variant as JSON has it.
pub(crate) fn word(variant: &impl Serialize) -> String {
    serde_json::from_slice(&to_json(variant)).unwrap_or_default()
}
