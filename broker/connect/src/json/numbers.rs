//! Finds the numbers in JSON that a double would round.

use crate::data::{BigDecimal, Value};

/// A double holds any number of so many digits.
const SAFE_DIGITS: usize = 15;

pub(crate) fn has_float(value: &Value) -> bool {
    match value {
        Value::Float(_) => true,
        Value::Array(items) => items.iter().any(has_float),
        Value::Map(entries) => entries.iter().any(|(_, value)| has_float(value)),
        _ => false,
    }
}

/// A number that a program has printed from a double counts as exact, even if it has more digits than the shortest form.
fn is_rounded(number: &str) -> bool {
    if number.len() <= SAFE_DIGITS || number.parse::<i64>().is_ok() {
        return false;
    }
    let (Ok(given), Ok(double)) = (number.parse::<BigDecimal>(), number.parse::<f64>()) else { return true };
    // A large number with cents can happen to be a double, whose shortest form then has fewer digits.
    let digits = (given.normalized().digits() as usize).min(if double.abs() < 1e12 { 800 } else { 17 });
    [format!("{double:e}"), format!("{double:.0$e}", digits - 1)]
        .iter()
        .all(|printed| printed.parse::<BigDecimal>().ok().is_none_or(|printed| printed != given))
}

/// The first such number in valid JSON.
pub(super) fn first_rounded(mut json: &str) -> Option<&str> {
    loop {
        json = &json[json.find(|c: char| c == '"' || c == '-' || c.is_ascii_digit())?..];
        let length = if json.starts_with('"') {
            let mut is_escaped = false;
            let is_end = |byte: u8| {
                let was_escaped = is_escaped;
                is_escaped = !was_escaped && byte == b'\\';
                !was_escaped && byte == b'"'
            };
            json.bytes().skip(1).position(is_end)? + 2
        } else {
            let length =
                json.find(|c: char| !c.is_ascii_digit() && !"+-.eE".contains(c)).unwrap_or(json.len());
            if is_rounded(&json[..length]) {
                return Some(&json[..length]);
            }
            length
        };
        json = &json[length..];
    }
}

#[cfg(test)]
mod tests {
    use crate::json::Dialect;

    #[test]
    fn a_number_without_a_schema_is_not_rounded() {
        for exact in [
            r#"[0.10000000000000001, 1.5000000000000000000, 9007199254740993, "\"1.23456789012345678901"]"#,
            "1e300",
        ] {
            Dialect::default().read(None, exact).unwrap();
        }
        for rounded in
            [r#"{"a": [12345678901234567.89]}"#, "-123456789012345678901234567890", "1234567890123456.75"]
        {
            assert!(
                Dialect::default().read(None, rounded).unwrap_err().to_string().contains("would be rounded")
            );
        }
    }
}
