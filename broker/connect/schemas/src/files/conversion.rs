//! Converts the types that Avro and Parquet lack, or that query engines refuse, to ones that hold the same values.

use std::sync::Arc;

use ottla_connect::{
    Error, Result,
    data::{Field, Kind, Schema, Value},
};

use crate::{
    decimals::Digits,
    times::{NANOSECONDS, Temporal, Unit, ZONED_TIMESTAMP},
};

/// The digits of a decimal whose schema states none. Most query engines read no more.
pub(super) const PRECISION: i64 = 38;
const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";
/// What Debezium's events have in place of a large value that an update has not changed.
const UNAVAILABLE: &str = "__debezium_unavailable_value";
/// Debezium's numbers for `-infinity` and `infinity`.
const INFINITE_DAYS: [i64; 2] = [-2_147_472_691, 2_146_033_979];
const INFINITE_MILLIS: [i64; 2] = [-9_223_372_036_832_400_000, 9_223_372_036_825_200_000];
/// `jiff` ends with the year 9999. The calendar repeats after 400 years, which have so many nanoseconds.
const CYCLE_NANOS: i128 = 146_097 * 86_400_000_000_000;

/// Whether a text becomes a timestamp. One that may have nanoseconds stays, because 64 bits of them span only 584 years.
fn is_zoned(schema: &Schema) -> bool {
    schema.kind == Kind::String
        && schema.name.as_deref() == Some(ZONED_TIMESTAMP)
        && schema.parameter(NANOSECONDS).is_none()
}

/// Each value of this type has a scale of its own, so only text holds them all.
fn is_variable_decimal(schema: &Schema) -> bool {
    schema.name.as_deref() == Some(VARIABLE_DECIMAL) && schema.fields().len() == 2
}

/// The schema of the results of [`file_value`]. A map's keys stay as they are.
pub(super) fn file_schema(schema: &Schema) -> Result<Schema> {
    let inner = |schema: &Schema| file_schema(schema).map(Arc::new);
    let with_kind = |kind: Kind| Schema { kind, ..schema.clone() };
    let converted = match (&schema.kind, Digits::of(schema, PRECISION)?) {
        (Kind::Bytes, Some(digits)) => digits.stated_in(schema.clone()),
        _ if is_variable_decimal(schema) => Schema::new(Kind::String),
        _ if is_zoned(schema) => Temporal::Instant(Unit::Micros).schema(),
        // Spark refuses a time in milliseconds in Parquet, and takes it for an integer in Avro.
        _ if Temporal::of(schema) == Some(Temporal::MilliTime) => Temporal::MicroTime.schema(),
        (Kind::Array(items), _) => with_kind(Kind::Array(inner(items)?)),
        (Kind::Map(keys, values), _) => with_kind(Kind::Map(keys.clone(), inner(values)?)),
        (Kind::Struct(fields), _) => {
            let fields = fields.iter().map(|field| Ok(Field::new(field.name.clone(), inner(&field.schema)?)));
            with_kind(Kind::Struct(fields.collect::<Result<_>>()?))
        }
        _ => schema.clone(),
    };
    let default = schema.default.as_ref().and_then(|value| file_value(schema, value).ok());
    Ok(Schema { is_optional: schema.is_optional, default, ..converted })
}

/// Converts a value of `schema`. One that does not fit it is left for the file's writer to refuse.
pub(super) fn file_value(schema: &Schema, value: &Value) -> Result<Value> {
    Ok(match (&schema.kind, value) {
        (_, Value::Struct(parts)) if is_variable_decimal(schema) => match &parts[..] {
            [Value::Int(scale), unscaled] => Value::text(plain_digits(unscaled, *scale)?),
            _ => value.clone(),
        },
        (Kind::Bytes, Value::Bytes(_)) => match schema.scale() {
            Some(scale) if scale < 0 => {
                Value::decimal(&plain_digits(value, scale)?, 0).ok_or_else(too_long)?
            }
            _ => value.clone(),
        },
        (_, Value::String(text)) if is_zoned(schema) => match &**text {
            UNAVAILABLE => Value::Null,
            text => Value::Int(zoned_micros(text).ok_or_else(|| {
                Error::record(
                    "the timestamp is not ISO 8601 in whole microseconds: keep its text with Cast$Value",
                )
            })?),
        },
        (_, Value::Int(count)) => Value::Int(file_count(Temporal::of(schema), *count)),
        (Kind::Array(of), Value::Array(items)) => {
            Value::Array(items.iter().map(|item| file_value(of, item)).collect::<Result<_>>()?)
        }
        (Kind::Map(_, of), Value::Map(entries)) => {
            let entries = entries.iter().map(|(key, item)| Ok((key.clone(), file_value(of, item)?)));
            Value::Map(entries.collect::<Result<_>>()?)
        }
        (Kind::Struct(fields), Value::Struct(values)) if fields.len() == values.len() => {
            let values = fields.iter().zip(values).map(|(field, value)| {
                file_value(&field.schema, value).map_err(|e| e.within(format_args!("field '{}'", field.name)))
            });
            Value::Struct(values.collect::<Result<_>>()?)
        }
        _ => value.clone(),
    })
}

fn too_long() -> Error {
    Error::record("the decimal has too many digits")
}

fn plain_digits(unscaled: &Value, scale: i64) -> Result<String> {
    Ok(unscaled.to_decimal(scale).ok_or_else(too_long)?.to_plain_string())
}

/// An infinity becomes the latest or the earliest value that readers accept. DuckDB shows these days and microseconds as
/// infinite, and both it and Spark fail on milliseconds that overflow as microseconds.
fn file_count(temporal: Option<Temporal>, count: i64) -> i64 {
    match temporal {
        Some(Temporal::MilliTime) => count.saturating_mul(1_000),
        Some(Temporal::Date) if INFINITE_DAYS.contains(&count) => count.signum() * i64::from(i32::MAX),
        Some(Temporal::Instant(Unit::Millis) | Temporal::Local(Unit::Millis))
            if INFINITE_MILLIS.contains(&count) =>
        {
            count.signum() * (i64::MAX / 1_000)
        }
        Some(Temporal::Local(Unit::Micros)) => count.max(-i64::MAX),
        _ => count,
    }
}

/// The microseconds since 1970, unless they would be rounded. The year may have a sign and more than four digits.
fn zoned_micros(text: &str) -> Option<i64> {
    match text {
        "infinity" => return Some(i64::MAX),
        "-infinity" => return Some(-i64::MAX),
        _ => {}
    }
    let (year, rest) = text.split_at(1 + text.get(1..)?.find('-')?);
    let year: i32 = year.parse().ok()?;
    let in_cycle: jiff::Timestamp = format!("{}{rest}", 2000 + year.rem_euclid(400)).parse().ok()?;
    let nanos = in_cycle.as_nanosecond() + i128::from(year.div_euclid(400) - 2000 / 400) * CYCLE_NANOS;
    if nanos % 1_000 != 0 {
        return None;
    }
    i64::try_from(nanos / 1_000).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decimals::stated_precision;

    fn convert(schema: &Schema, value: Value) -> (Schema, Value) {
        (file_schema(schema).unwrap(), file_value(schema, &value).unwrap())
    }

    #[test]
    fn a_zoned_timestamp_becomes_microseconds_in_utc() {
        let zoned = Schema::logical(Kind::String, ZONED_TIMESTAMP);
        for (text, micros) in [
            ("2026-01-31T14:00:00.123456+02:00", 1_769_860_800_123_456),
            ("1969-12-31T23:59:59.5Z", -500_000),
            ("-0043-03-15T00:00:00Z", -735_160 * 86_400_000_000),
            ("+10000-01-01T00:00:00Z", 253_402_300_800_000_000),
            ("infinity", i64::MAX),
            ("-infinity", -i64::MAX),
        ] {
            let expected = (Temporal::Instant(Unit::Micros).schema(), Value::Int(micros));
            assert_eq!(convert(&zoned, Value::text(text)), expected, "{text}");
        }
        for text in
            ["2026-01-31T12:00:00.1234567Z", "2026-01-31T12:00:00", "+300000-01-01T00:00:00Z", "é-", ""]
        {
            assert!(file_value(&zoned, &Value::text(text)).is_err(), "{text}");
        }
        assert_eq!(file_value(&zoned, &Value::text(UNAVAILABLE)).unwrap(), Value::Null);
        let (fine, value) =
            (zoned.with_parameter(NANOSECONDS, true), Value::text("2026-01-31T12:00:00.1234567Z"));
        assert_eq!(convert(&fine, value.clone()), (fine, value));
    }

    #[test]
    fn a_decimal_keeps_its_value_in_a_valid_type() {
        for (precision, scale, text, expected) in [
            (10, 2, "-1.50", (10, 2)),
            (0, 2, "1.50", (38, 2)),
            (3, -2, "-99900", (5, 0)),
            (3, -2, "0", (5, 0)),
            (3, 5, "0.00999", (5, 5)),
        ] {
            let given = Digits { precision, scale }.stated_in(Schema::decimal(scale));
            let (schema, value) = convert(&given, Value::decimal(text, scale).unwrap());
            assert_eq!(stated_precision(&schema).zip(schema.scale()), Some(expected));
            assert_eq!(Some(value), Value::decimal(text, expected.1));
        }
        assert!(file_schema(&Schema::decimal(i64::MAX)).is_err());
    }

    #[test]
    fn a_decimal_without_a_fixed_scale_becomes_text() {
        let fields = vec![
            Field::new("scale", Schema::new(Kind::Int32)),
            Field::new("value", Schema::new(Kind::Bytes)),
        ];
        let schema = Schema::logical(Kind::Struct(fields), VARIABLE_DECIMAL).optional();
        let value = Value::Struct(vec![Value::Int(9), Value::decimal("-0.000000012", 9).unwrap()]);
        assert_eq!(
            convert(&schema, value),
            (Schema::new(Kind::String).optional(), Value::text("-0.000000012"))
        );
    }

    #[test]
    fn nested_times_and_their_defaults_become_microseconds() {
        let nested = |temporal: Temporal, count: i64| {
            let item = Schema { default: Some(Value::Int(count)), ..temporal.schema().optional() };
            let schema =
                Schema::new(Kind::Struct(vec![Field::new("at", Schema::new(Kind::Array(item.into())))]));
            (schema, Value::Struct(vec![Value::Array(vec![Value::Int(count), Value::Null])]))
        };
        let (schema, value) = nested(Temporal::MilliTime, 7);
        assert_eq!(convert(&schema, value), nested(Temporal::MicroTime, 7_000));
    }

    #[test]
    fn infinities_stay_within_what_readers_accept() {
        for (temporal, counts, latest) in [
            (Temporal::Date, INFINITE_DAYS, i64::from(i32::MAX)),
            (Temporal::Local(Unit::Millis), INFINITE_MILLIS, i64::MAX / 1_000),
            (Temporal::Local(Unit::Micros), [i64::MIN, i64::MAX], i64::MAX),
        ] {
            assert_eq!(counts.map(|count| file_count(Some(temporal), count)), [-latest, latest]);
            assert_eq!(counts.map(|count| file_count(None, count)), counts);
        }
    }
}
