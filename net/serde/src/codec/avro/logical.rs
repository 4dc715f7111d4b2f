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
use uuid::Uuid;

use crate::codec::number::{self, DIGITS_MAX};

const DAY_NANOS: i128 = 86_400_000_000_000;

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

pub(super) fn is_decimal(of: &Type) -> bool {
    decimal(of).is_some()
}

/// The digits after a decimal's point; 0 for other types.
pub(super) fn scale(of: &Type) -> usize {
    decimal(of).map_or(0, |(_, scale)| scale as usize)
}

pub(super) fn describe(of: &Type) -> Option<String> {
    decimal(of)
        .map(|(precision, scale)| {
            format!("a decimal of at most {precision} digits, {scale} of them after the point")
        })
        .or(name(of).map(str::to_owned))
}

/// Whether a string is what its logical type requires. Java reads a UUID only with its hyphens.
pub(super) fn fits_string(of: &Type, text: &str) -> bool {
    name(of) != Some("uuid") || text.len() == 36 && text.parse::<Uuid>().is_ok()
}

/// Whether the bytes of a type stand for a decimal or a UUID.
pub(super) fn has_text(of: &Type) -> bool {
    is_decimal(of) || name(of) == Some("uuid") && matches!(of.kind, Kind::Fixed(16))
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
pub(super) fn text_to_bytes(of: &Type, text: &str) -> Option<Vec<u8>> {
    let Some((precision, scale)) = decimal(of) else {
        return Some(text.parse::<Uuid>().ok()?.into());
    };
    let given = number::decimal(text.trim())?;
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

/// The number for a date or a time in ISO 8601, unless the type is too coarse for it. A timestamp without an offset is in UTC,
/// and must not name a zone. No type can hold a leap second, and a local one cannot hold an offset.
pub(super) fn time(of: &Type, text: &str) -> Option<i64> {
    let (kind, unit) = name(of)?.rsplit_once('-').unwrap_or((name(of)?, "days"));
    let clock = match text.split_once(['T', 't', ' ']) {
        Some((_, clock)) => clock,
        None if kind == "time" => text,
        None => "",
    };
    if text.contains(":60") || kind != "timestamp" && clock.contains(['+', '-', '[']) {
        return None;
    }
    let local = || {
        Some(text.parse::<civil::DateTime>().ok()?.duration_since(civil::date(1970, 1, 1).into()).as_nanos())
    };
    let nanoseconds = match kind {
        "date" | "local-timestamp" => local()?,
        "time" => text.parse::<civil::Time>().ok()?.duration_since(civil::Time::MIN).as_nanos(),
        "timestamp" => instant(text)?,
        _ => return None,
    };
    let (_, each) = [("days", DAY_NANOS), ("millis", 1_000_000), ("micros", 1_000), ("nanos", 1)]
        .into_iter()
        .find(|(name, _)| *name == unit)?;
    (nanoseconds % each == 0).then_some(nanoseconds / each)?.try_into().ok()
}

/// The nanoseconds since 1970.
fn instant(text: &str) -> Option<i128> {
    // `Timestamp` ends on 9999-12-30. The calendar repeats every 400 years, which have 146,097 days.
    if let Some(rest) = text.strip_prefix("9999") {
        return Some(instant(&format!("9599{rest}"))? + 146_097 * DAY_NANOS);
    }
    let timestamp = text.parse::<Timestamp>().ok().or_else(|| {
        if text.contains('[') {
            Some(text.parse::<jiff::ZonedDateTime>().ok()?.timestamp())
        } else {
            TimeZone::UTC.to_timestamp(text.parse().ok()?).ok()
        }
    });
    Some(timestamp?.as_nanosecond())
}
