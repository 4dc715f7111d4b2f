//! Large numbers and durations for people.

/// A number with separators, as in `1,234,567`.
pub fn count(number: impl TryInto<i64>) -> String {
    let digits = number.try_into().unwrap_or(i64::MAX).to_string();
    let mut text = String::new();
    for (at, digit) in digits.char_indices() {
        if 0 < at && (digits.len() - at).is_multiple_of(3) && text != "-" {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A count with its noun, as in `1,200 records`.
pub fn counted(number: impl TryInto<i64>, noun: &str) -> String {
    let number = number.try_into().unwrap_or(i64::MAX);
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

/// About three digits, as in `12.3k`.
pub fn short(number: f64) -> String {
    let units = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];
    let (size, unit) = units.into_iter().find(|(size, _)| *size <= number).unwrap_or((1.0, ""));
    let decimals = usize::from(number / size < if unit.is_empty() { 10.0 } else { 100.0 });
    format!("{}{unit}", format!("{:.decimals$}", number / size).trim_end_matches(".0"))
}

/// A rough duration, as in `3 min`.
pub fn duration(ms: i64) -> String {
    let units = [(86_400_000, "days"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")];
    let (size, unit) = units.into_iter().find(|(size, _)| 2 * size <= ms).unwrap_or((1, "ms"));
    format!("{} {unit}", ms.saturating_add(size / 2) / size)
}
