//! Dates and times in PostgreSQL's ISO style, as microseconds since 1970. Years range from 4713 BC to 5874897.

use jiff::{SignedDuration, civil};

pub(super) const DAY: i64 = 86_400_000_000;
/// Debezium's numbers for `-infinity` and `infinity`: as a date, and as a timestamp in milliseconds and in microseconds.
pub(super) const INFINITE_DAYS: [i64; 2] = [-2_147_472_691, 2_146_033_979];
pub(super) const INFINITE_MILLIS: [i64; 2] = [-9_223_372_036_832_400_000, 9_223_372_036_825_200_000];
pub(super) const INFINITE_MICROS: [i64; 2] = [i64::MIN, i64::MAX];
pub(super) const INFINITIES: [&str; 2] = ["-infinity", "infinity"];
const EPOCH: civil::DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);
/// `jiff` ends with the year 9999. The calendar repeats after 400 years, which have so many microseconds.
const CYCLE: i128 = 146_097 * DAY as i128;

/// Seconds with a sign and a fraction.
fn seconds(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let micros = fraction.parse::<i64>().ok()? * 10i64.pow(6u32.checked_sub(fraction.len() as u32)?);
    whole.parse::<i64>().ok()?.checked_mul(1_000_000)?.checked_add(if text.starts_with('-') {
        -micros
    } else {
        micros
    })
}

/// `HH`, `HH:MM` or `HH:MM:SS.ffffff`.
fn clock(text: &str) -> Option<i64> {
    text.split(':').zip([3_600, 60, 1]).map(|(part, unit)| seconds(part)?.checked_mul(unit)).sum()
}

/// A time of day, in UTC if it has an offset.
pub(super) fn time(text: &str) -> Option<i64> {
    let Some(at) = text.find(['+', '-']) else { return clock(text) };
    Some(clock(&text[..at])? + clock(&text[at + 1..])? * if &text[at..=at] == "+" { -1 } else { 1 })
}

/// A date, with or without a time.
pub(super) fn timestamp(text: &str) -> Option<i128> {
    let (text, is_bc) = text.strip_suffix(" BC").map_or((text, false), |rest| (rest, true));
    let (date, of_day) = text.split_once(' ').unwrap_or((text, "0"));
    let mut parts = date.split('-');
    let year: i32 = parts.next()?.parse().ok()?;
    let year = if is_bc { 1 - year } else { year };
    let date = civil::Date::new(
        year.rem_euclid(400) as i16,
        parts.next()?.parse().ok()?,
        parts.next()?.parse().ok()?,
    )
    .ok()?;
    let in_cycle = date.duration_since(EPOCH.date()).as_micros() + i128::from(time(of_day)?);
    Some(i128::from(year.div_euclid(400)) * CYCLE + in_cycle)
}

/// An interval in ISO 8601. A month has a twelfth of 365.25 days.
pub(super) fn duration(text: &str) -> Option<i64> {
    let (days, times) = text.strip_prefix('P')?.split_once('T').unwrap_or((&text[1..], ""));
    let sum = |text: &str, units: [(char, i64); 3]| {
        let part = |part: &str| {
            units.iter().find_map(|(letter, unit)| seconds(part.strip_suffix(*letter)?)?.checked_mul(*unit))
        };
        text.split_inclusive(char::is_alphabetic).try_fold(0i64, |sum, text| sum.checked_add(part(text)?))
    };
    sum(days, [('Y', 31_557_600), ('M', 2_629_800), ('D', 86_400)])?
        .checked_add(sum(times, [('H', 3_600), ('M', 60), ('S', 1)])?)
}

/// A time of day with at least `digits` of its fraction, and no further zeros.
pub(super) fn format_time(micros: i64, digits: usize) -> String {
    let (seconds, fraction) = (micros / 1_000_000, format!("{:06}", micros % 1_000_000));
    let fraction = &fraction[..fraction.trim_end_matches('0').len().max(digits.min(6))];
    format!(
        "{:02}:{:02}:{:02}{}{fraction}",
        seconds / 3_600,
        seconds / 60 % 60,
        seconds % 60,
        if fraction.is_empty() { "" } else { "." }
    )
}

/// ISO 8601 in UTC, where the year 0 is 1 BC, and a year after 9999 has a plus sign.
pub(super) fn format_iso(micros: i128, digits: usize) -> Option<String> {
    let in_cycle = micros.rem_euclid(CYCLE) as i64;
    let date = EPOCH.checked_add(SignedDuration::from_micros(in_cycle)).ok()?.date();
    let year = i32::try_from(micros.div_euclid(CYCLE) * 400 + i128::from(date.year())).ok()?;
    let sign = match year {
        ..0 => "-",
        0..=9_999 => "",
        _ => "+",
    };
    let of_day = format_time(in_cycle % DAY, digits);
    Some(format!("{sign}{:04}-{:02}-{:02}T{of_day}Z", year.unsigned_abs(), date.month(), date.day()))
}

/// The reverse, as far as PostgreSQL does not read it already.
pub(super) fn from_iso(text: &str) -> String {
    let bc = text
        .strip_prefix('-')
        .or(text.starts_with("0000-").then_some(text))
        .and_then(|rest| rest.split_once('-'));
    bc.and_then(|(year, rest)| Some(format!("{:04}-{rest} BC", year.parse::<u16>().ok()?.checked_add(1)?)))
        .unwrap_or_else(|| text.strip_prefix('+').unwrap_or(text).into())
}
