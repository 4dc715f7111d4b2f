//! Avro's logical types as text: decimals and UUIDs in both directions, dates and times on input.

use bigdecimal::{
    BigDecimal,
    num_bigint::{BigInt, Sign},
};
use jiff::{Timestamp, civil, tz::TimeZone};
use ottla_schema::{
    avro::{Kind, Type},
    json::Json,
};
use serde_json::Value;
use uuid::Uuid;

/// Converting a number takes time that is quadratic in its digits.
const DIGITS_MAX: u64 = 2_000;

fn name(of: &Type) -> Option<&str> {
    of.properties.get("logicalType")?.as_str()
}

/// The precision and the scale. Avro ignores a logical type that is invalid.
fn decimal(of: &Type) -> Option<(u64, u64)> {
    let (precision, scale) = (
        of.properties.get("precision")?.number()?,
        of.properties.get("scale").map_or(Some(0), Json::number)?,
    );
    (name(of)? == "decimal" && (1..=DIGITS_MAX).contains(&precision) && scale <= precision)
        .then_some((precision, scale))
}

pub(super) fn describe(of: &Type) -> Option<String> {
    decimal(of)
        .map(|(precision, scale)| {
            format!("a decimal of at most {precision} digits, {scale} of them after the point")
        })
        .or(name(of).map(str::to_owned))
}

/// Whether the bytes of a type stand for a decimal or a UUID.
pub(super) fn has_text(of: &Type) -> bool {
    decimal(of).is_some() || name(of) == Some("uuid") && matches!(of.kind, Kind::Fixed(16))
}

pub(super) fn bytes_to_text(of: &Type, bytes: &[u8]) -> Option<String> {
    match decimal(of) {
        _ if !has_text(of) || DIGITS_MAX < bytes.len() as u64 => None,
        Some((_, scale)) => {
            Some(BigDecimal::new(BigInt::from_signed_bytes_be(bytes), scale as i64).to_plain_string())
        }
        None => Some(Uuid::from_slice(bytes).ok()?.to_string()),
    }
}

/// A decimal is never rounded.
pub(super) fn text_to_bytes(of: &Type, value: &Value) -> Option<Vec<u8>> {
    let Some((precision, scale)) = decimal(of) else {
        return Some(value.as_str()?.parse::<Uuid>().ok()?.into());
    };
    let text = value.as_str().map_or_else(|| value.to_string(), |text| text.trim().into());
    let given: BigDecimal = Some(text).filter(|text| text.len() as u64 <= DIGITS_MAX + 3)?.parse().ok()?;
    // A JSON number with more digits has been rounded by its parser.
    if DIGITS_MAX < given.fractional_digit_count().unsigned_abs()
        || value.is_f64() && u64::from(f64::DIGITS) < given.normalized().digits()
    {
        return None;
    }
    let scaled = Some(given.with_scale(scale as i64))
        .filter(|scaled| *scaled == given && scaled.digits() <= precision)?;
    let (fill, bytes) = (
        if scaled.sign() == Sign::Minus { 0xff } else { 0 },
        scaled.into_bigint_and_exponent().0.to_signed_bytes_be(),
    );
    let padding = if let Kind::Fixed(size) = of.kind {
        size.min(DIGITS_MAX as usize).checked_sub(bytes.len())?
    } else {
        0
    };
    Some([vec![fill; padding], bytes].concat())
}

/// Whether a number is a date after the year 9999, as `20130101` is.
pub(super) fn is_misread(of: &Type, number: i64) -> bool {
    2_932_896 < number && name(of) == Some("date")
}

/// The number for a date or a time in ISO 8601. A timestamp without an offset is in UTC, and must not name a zone.
pub(super) fn time(of: &Type, text: &str) -> Option<i64> {
    let in_utc = || TimeZone::UTC.to_timestamp(text.parse().ok()?).ok();
    let (kind, unit) = name(of)?.rsplit_once('-').unwrap_or((name(of)?, "days"));
    let nanoseconds = match kind {
        "date" => text.parse::<civil::Date>().ok()?.duration_since(civil::date(1970, 1, 1)).as_nanos(),
        "time" => text.parse::<civil::Time>().ok()?.duration_since(civil::Time::MIN).as_nanos(),
        "timestamp" => text
            .parse::<Timestamp>()
            .ok()
            .or_else(|| {
                if text.contains('[') {
                    Some(text.parse::<jiff::ZonedDateTime>().ok()?.timestamp())
                } else {
                    in_utc()
                }
            })?
            .as_nanosecond(),
        "local-timestamp" => in_utc()?.as_nanosecond(),
        _ => return None,
    };
    let (_, each) = [("days", 86_400_000_000_000), ("millis", 1_000_000), ("micros", 1_000), ("nanos", 1)]
        .into_iter()
        .find(|(name, _)| *name == unit)?;
    nanoseconds.div_euclid(each).try_into().ok()
}
