//! The logical type `Decimal`.

use bigdecimal::{BigDecimal, num_bigint::BigInt};

use super::{DECIMAL, Schema, Value};

/// Converting a number takes time that is quadratic in its digits.
const DIGITS_MAX: usize = 20_000;

impl Schema {
    /// The scale, if this is a decimal.
    pub fn scale(&self) -> Option<i64> {
        self.name.as_ref().filter(|name| *name == DECIMAL)?;
        self.parameter("scale")?.parse().ok()
    }
}

impl Value {
    /// The number that the bytes of a decimal stand for, unless it has more than 20,000 digits.
    pub fn to_decimal(&self, scale: i64) -> Option<BigDecimal> {
        match self {
            Value::Bytes(bytes)
                if bytes.len() <= DIGITS_MAX / 2 && scale.unsigned_abs() <= DIGITS_MAX as u64 =>
            {
                Some(BigDecimal::new(BigInt::from_signed_bytes_be(bytes), scale))
            }
            _ => None,
        }
    }

    /// The bytes of a decimal for a number in text, unless it would have to be rounded.
    pub fn decimal(text: &str, scale: i64) -> Option<Value> {
        let given: BigDecimal = Some(text).filter(|text| text.len() <= DIGITS_MAX)?.parse().ok()?;
        if (DIGITS_MAX as u64) < given.fractional_digit_count().unsigned_abs().max(scale.unsigned_abs()) {
            return None;
        }
        let scaled = Some(given.with_scale(scale)).filter(|scaled| *scaled == given)?;
        Some(Value::Bytes(scaled.into_bigint_and_exponent().0.to_signed_bytes_be().into()))
    }
}
