//! JSON as a record's page shows it, which is also what a search compares.

/// A longer document is shown as it is stored.
const INDENTED_MAX_BYTES: usize = 256 << 10;
const DEPTH_MAX: usize = 128;

/// Indents an object or an array, and spells out escapes such as `\u00fc`. Repeated keys and the digits of numbers stay as they
/// are. This does not check that the text is valid.
pub(super) fn indented(text: &str) -> Option<String> {
    let mut rest = text.trim_start();
    if text.len() > INDENTED_MAX_BYTES || !rest.starts_with(['{', '[']) {
        return None;
    }
    let mut out = String::with_capacity(2 * text.len());
    let mut depth = 0;
    while let Some(first) = rest.chars().next() {
        let (token, after) =
            rest.split_at(if first == '"' { string_length(rest)? } else { first.len_utf8() });
        rest = after.trim_start();
        match first {
            '{' | '[' if rest.starts_with(['}', ']']) => {
                out.push(first);
                out.push_str(&rest[..1]);
                rest = rest[1..].trim_start();
            }
            '{' | '[' if depth == DEPTH_MAX => return None,
            '{' | '[' | ',' => {
                depth += usize::from(first != ',');
                out.push(first);
                new_line(&mut out, depth);
            }
            '}' | ']' => {
                depth = usize::checked_sub(depth, 1)?;
                new_line(&mut out, depth);
                out.push(first);
            }
            ':' => out.push_str(": "),
            '"' if token.contains('\\') => {
                out.push_str(&serde_json::from_str::<serde_json::Value>(token).ok()?.to_string());
            }
            _ => out.push_str(token),
        }
    }
    Some(out)
}

fn new_line(out: &mut String, depth: usize) {
    out.push('\n');
    out.extend(std::iter::repeat_n(' ', 2 * depth));
}

/// The length of the string at the start of `text`, with both quotes.
fn string_length(text: &str) -> Option<usize> {
    let mut at = 1;
    loop {
        match text.as_bytes().get(at)? {
            b'"' => return Some(at + 1),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_keys_stay_and_escapes_are_spelled_out() {
        let shown = indented(r#" {"a" :"Z\u00fcrich \"{,", "a":[ ],"b":[1.10,{}]}"#);
        let wanted = "{\n  \"a\": \"Zürich \\\"{,\",\n  \"a\": [],\n  \"b\": [\n    1.10,\n    {}\n  ]\n}";
        assert_eq!(shown.as_deref(), Some(wanted));
        for text in ["plain", "{\"a", "[]]", &"[".repeat(1_000)] {
            assert_eq!(indented(text), None, "{text}");
        }
    }
}
