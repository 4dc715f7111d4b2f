//! Finds the values that PostgreSQL would accept for a column, but store as something else.

use ottla_connect::data::{BigDecimal, Value};

use super::read::items;

/// Whether a number is more than the float that it is read as. One that was printed from such a float is not.
fn is_rounded(text: &str, is_single: bool) -> bool {
    let (Ok(given), Ok(double)) = (text.parse::<BigDecimal>(), text.parse::<f64>()) else { return false };
    let (stored, shortest) = match is_single {
        true => (f64::from(double as f32), format!("{:e}", double as f32)),
        false => (double, format!("{double:e}")),
    };
    let digits = (given.normalized().digits() as usize).min(800);
    [shortest, format!("{stored:.0$e}", digits - 1)]
        .iter()
        .all(|printed| printed.parse::<BigDecimal>().is_ok_and(|printed| printed != given))
}

/// Whether text that reads as a number has more to it, like a postcode or a telephone number.
fn is_more_than_a_number(text: &str) -> bool {
    let digits = text.trim_start_matches('-');
    digits.contains(|c: char| c.is_whitespace() || "_xX".contains(c))
        || matches!(digits.as_bytes(), [b'+', ..] | [b'0', b'0'..=b'9' | b'b' | b'o', ..])
}

/// Whether a time is more precise than microseconds, is a leap second, or depends on when it is read.
fn is_inexact_time(text: &str) -> bool {
    let fraction = text.rsplit_once('.').map_or("", |(_, rest)| rest).bytes().take_while(u8::is_ascii_digit);
    fraction.skip(6).any(|digit| digit != b'0')
        || text.contains(":59:60")
        || ["now", "today", "tomorrow", "yesterday"].iter().any(|word| text.trim().eq_ignore_ascii_case(word))
}

/// Whether the server's `DateStyle` would decide which number is the day, as in `03/04/2024`.
pub(super) fn is_ambiguous_date(text: &str) -> bool {
    text.split([' ', ',', '[', ']', '(', ')', '"', 'T']).any(|word| {
        let mut parts = word
            .split(['/', '.', '-'])
            .map(|part| part.parse::<u16>().ok().map(|number| (number, part.len())));
        match [parts.next(), parts.next(), parts.next()].map(Option::flatten) {
            [Some((first, ..=2)), Some((second, ..=2)), Some((_, year_digits))] => {
                year_digits <= 2 || first != second && first.max(second) <= 12
            }
            _ => false,
        }
    })
}

/// `text` is what `value` is sent as. `is_logical` says that its schema gives it a meaning, such as a date.
pub(super) fn is_changed(value: &Value, is_logical: bool, text: &str, target: &str) -> bool {
    let is_string = matches!(value, Value::String(_));
    let is_plain_number = !is_logical && matches!(value, Value::Int(_) | Value::Float(_));
    match target {
        "smallint" | "integer" | "bigint" | "numeric" => is_string && is_more_than_a_number(text),
        "double precision" if matches!(value, Value::Float(_)) => false,
        "real" | "double precision" => {
            is_string && is_more_than_a_number(text) || is_rounded(text, target == "real")
        }
        // A number of days or microseconds could be read as digits of a date. Eight of them are one.
        "date" | "timestamp without time zone" | "timestamp with time zone" => {
            is_plain_number && text.len() != 8 || is_inexact_time(text) || is_ambiguous_date(text)
        }
        "time without time zone" | "time with time zone" => {
            let has_date = text.split(':').next().is_some_and(|start| start.contains(['-', '/']));
            is_plain_number || has_date || is_inexact_time(text)
        }
        "interval" => is_plain_number || is_inexact_time(text),
        "oid" => text.starts_with('-') || is_string && is_more_than_a_number(text),
        _ if target.ends_with("range")
            && (target.starts_with("ts") || target.starts_with("date"))
            && is_ambiguous_date(text) =>
        {
            true
        }
        // An offset follows the time of day.
        "tsrange" | "tsmultirange" => text
            .split(',')
            .filter_map(|bound| bound.split_once(':'))
            .any(|(_, time)| time.replace("+00", "").contains(['+', '-'])),
        "daterange" | "datemultirange" => text.replace("00:00:00", "").contains(':'),
        _ if is_string
            && let Some((item, (items, _))) =
                target.strip_suffix("[]").and_then(|item| Some((item, items(text)?))) =>
        {
            items.iter().flatten().any(|text| is_changed(value, false, text, item))
        }
        _ => false,
    }
}
