//! Numbers, times and text for people.

use std::{borrow::Cow, fmt::Write as _};

pub(crate) use ottla_admin::{
    numbers::{count, counted, duration, short},
    sizes::readable as bytes,
    words::list,
};

/// What stands for a value that is not known.
pub(crate) const UNKNOWN: &str = "–";

/// A time in UTC, as in `2026-12-29 14:30:00.120`.
pub(crate) fn time(ms: i64) -> String {
    ottla_input::time::display(ms).replace('T', " ").replace('Z', "")
}

/// The time of day in UTC, as in `14:30:00`.
pub(crate) fn clock(ms: i64) -> String {
    let seconds = ms.div_euclid(1_000).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

/// A message of the command line as a sentence. A setting's name at its start stays as it is.
pub(crate) fn sentence(message: &str) -> String {
    let is_word =
        message.split([' ', ':']).next().is_some_and(|word| word.bytes().all(|b| b.is_ascii_lowercase()));
    let (first, rest) = message.split_at(usize::from(is_word && !message.is_empty()));
    let end = if message.ends_with(['.', '?', ']']) { "" } else { "." };
    format!("{}{rest}{end}", first.to_uppercase())
}

/// Whether a character would be invisible, or would reorder the text around it.
pub(crate) fn is_hidden(c: char) -> bool {
    c.is_control() && !matches!(c, '\n' | '\t')
        || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Spells out hidden characters, as in `\u{1b}`.
pub(crate) fn visible(text: &str) -> Cow<'_, str> {
    if !text.contains(is_hidden) {
        return text.into();
    }
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        // Writing to a string cannot fail.
        let _ = if is_hidden(c) { write!(shown, "{}", c.escape_default()) } else { shown.write_char(c) };
    }
    shown.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_readable() {
        assert_eq!([0, 999, 1_000, -123, -123_456].map(count), ["0", "999", "1,000", "-123", "-123,456"]);
        assert_eq!(
            [0.0, 0.25, 12.4, 1_000.0, 12_340.0, 250e6].map(short),
            ["0", "0.2", "12", "1k", "12.3k", "250M"]
        );
        assert_eq!([0, 1_500, 90_000, 604_800_000].map(duration), ["0 ms", "1500 ms", "90 s", "7 days"]);
    }

    #[test]
    fn text_is_shown_as_it_is() {
        assert_eq!(visible("a\u{1b}[2J\u{202e}b\n\0"), "a\\u{1b}[2J\\u{202e}b\n\\u{0}");
        let all = ["broker 1 is down", "retention.ms: no", "é", ": x"].map(sentence);
        assert_eq!(all, ["Broker 1 is down.", "retention.ms: no.", "é.", ": x."]);
    }
}
