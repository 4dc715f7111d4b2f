//! Values and schemas as JSON. Converters differ only in how they write bytes and decimals, which a [`Dialect`] says.

pub(crate) mod layout;
mod numbers;
mod read;
mod schema;
mod write;

pub(crate) use self::{
    numbers::has_float,
    read::{members, read_with_long_numbers},
    schema::{read_schema, write_schema},
    write::write_compact,
};

/// How a decimal is written. All forms but `Base64` are accepted when it is read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Decimals {
    /// The unscaled number's bytes.
    #[default]
    Base64,
    /// A JSON number.
    Number,
    /// The digits in a string.
    Text,
}

/// The conventions of one use of JSON. The default is that of Kafka's `JsonConverter`, with nulls kept.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Dialect {
    /// How a decimal is written.
    pub decimals: Decimals,
    /// Bytes are a string with one character for each, as in Avro, instead of Base64.
    pub has_latin1_bytes: bool,
    /// The default of a schema stands in for null.
    pub replaces_null: bool,
}

impl Dialect {
    /// The default dialect, with decimals as JSON numbers.
    pub const NUMERIC: Dialect =
        Dialect { decimals: Decimals::Number, has_latin1_bytes: false, replaces_null: false };
}

#[cfg(test)]
mod tests;
