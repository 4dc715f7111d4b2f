//! The precision and the scale of a decimal, as Avro and Parquet allow them.

use ottla_connect::{Error, Result, data::Schema};

const PRECISION: &str = "connect.decimal.precision";
/// `ottla-serde` encodes no longer decimal.
pub(crate) const PRECISION_MAX: i64 = 2_000;

/// The precision, if the schema has one. Some sources use 0 or a huge number to say that there is none.
pub(crate) fn stated_precision(schema: &Schema) -> Option<i64> {
    schema.parameter(PRECISION)?.parse::<i64>().ok().filter(|digits| (1..=PRECISION_MAX).contains(digits))
}

/// Sets a parameter, which keeps its position if the schema has it.
pub(crate) fn set_parameter(schema: &mut Schema, name: &str, value: i64) {
    match schema.parameters.iter().position(|(own, _)| own == name) {
        Some(at) => schema.parameters[at].1 = value.to_string(),
        None => schema.parameters.push((name.to_owned(), value.to_string())),
    }
}

/// A decimal type whose scale is between 0 and its precision.
#[derive(Clone, Copy)]
pub(crate) struct Digits {
    pub(crate) precision: i64,
    pub(crate) scale: i64,
}

impl Digits {
    /// The narrowest type for all values of `schema`, if that is a decimal. `unstated` replaces a missing precision.
    ///
    /// PostgreSQL also has types such as `numeric(3,-2)` and `numeric(3,5)`, which become `(5,0)` and `(5,5)`.
    pub(crate) fn of(schema: &Schema, unstated: i64) -> Result<Option<Digits>> {
        let Some(scale) = schema.scale() else { return Ok(None) };
        let stated = stated_precision(schema).map(|digits| digits.saturating_sub(scale.min(0)));
        let precision = stated.unwrap_or(unstated).max(scale);
        if PRECISION_MAX < precision {
            return Err(Error::record(format_args!(
                "a decimal with the scale {scale} needs more than {PRECISION_MAX} digits"
            )));
        }
        Ok(Some(Digits { precision, scale: scale.max(0) }))
    }

    /// The same schema with these digits in its parameters.
    pub(crate) fn stated_in(self, mut schema: Schema) -> Schema {
        set_parameter(&mut schema, "scale", self.scale);
        set_parameter(&mut schema, PRECISION, self.precision);
        schema
    }
}
