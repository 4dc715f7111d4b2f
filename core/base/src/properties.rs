//! Java's properties files, as `java.util.Properties` reads them.

/// The white space of a properties file.
const BLANK: [char; 3] = [' ', '\t', '\u{c}'];

/// Parses names and values, in file order. If a name repeats, its last value applies.
///
/// # Errors
/// The number of the line in which `\u` is not followed by four hexadecimal digits.
pub fn parse_properties(text: &str) -> Result<Vec<(String, String)>, usize> {
    Ok(parse_numbered(text)?.into_iter().map(|(_, name, value)| (name, value)).collect())
}

/// Like [`parse_properties`], and also returns the number of each entry's first line.
pub fn parse_numbered(text: &str) -> Result<Vec<(usize, String, String)>, usize> {
    // A line ends with LF, CR or both.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut lines = text.split('\n').map(|line| line.trim_start_matches(BLANK)).zip(1usize..);
    let mut found = Vec::new();
    while let Some((first, number)) = lines.next() {
        if first.starts_with(['#', '!']) {
            continue;
        }
        let mut line = first.to_owned();
        while is_continued(&line) {
            line.pop();
            // A line with only a backslash is not continued, so the next line may be a comment.
            if line.is_empty() {
                break;
            }
            line.push_str(lines.next().map_or("", |(next, _)| next));
        }
        if !line.is_empty() {
            let (name, value) = split(&line);
            found.push((number, unescape(name).ok_or(number)?, unescape(value).ok_or(number)?));
        }
    }
    Ok(found)
}

/// Formats a line of a properties file, including its newline.
pub fn print_property(name: &str, value: &str) -> String {
    let value = value.replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r");
    let blank = if value.starts_with(BLANK) { "\\" } else { "" };
    format!("{name}={blank}{value}\n")
}

/// Whether the line ends with an odd number of backslashes, of which the last escapes the line break.
fn is_continued(line: &str) -> bool {
    (line.len() - line.trim_end_matches('\\').len()) % 2 == 1
}

/// Splits at the first `=`, `:` or white space that no backslash escapes.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let separates = |c: char| {
        let is_separator = !is_escaped && (matches!(c, '=' | ':') || BLANK.contains(&c));
        is_escaped = c == '\\' && !is_escaped;
        is_separator
    };
    let (name, rest) = line.split_at(line.find(separates).unwrap_or(line.len()));
    let rest = rest.trim_start_matches(BLANK);
    (name, rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start_matches(BLANK))
}

/// Replaces escape sequences. Returns `None` if `\u` is not followed by four hexadecimal digits.
fn unescape(text: &str) -> Option<String> {
    // Java's characters are units of UTF-16: two escapes may make one character.
    let mut units = Vec::with_capacity(text.len());
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        let c = match c {
            '\\' => match rest.next() {
                Some('u') => {
                    let digits = rest.as_str().get(..4)?;
                    if !digits.bytes().all(|b| b.is_ascii_hexdigit()) {
                        return None;
                    }
                    units.push(u16::from_str_radix(digits, 16).ok()?);
                    rest = rest.as_str()[4..].chars();
                    continue;
                }
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some(other) => other,
                None => break,
            },
            c => c,
        };
        units.extend_from_slice(c.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expect: &[(&str, &str)]) {
        let found = parse_properties(text).expect("it can be read");
        let found: Vec<(&str, &str)> = found.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect();
        assert_eq!(found, expect, "{text:?}");
    }

    // Java 17 reads the same with `java.util.Properties`.
    #[test]
    fn a_file_is_read_as_java_reads_it() {
        check("a=1\nb: 2\rc 3\r\n  d \t=  4 \n", &[("a", "1"), ("b", "2"), ("c", "3"), ("d", "4 ")]);
        check("#a=1\n  ! b=2\n\n \t\nc\nd=", &[("c", ""), ("d", "")]);
        check("a=1,\\\r\n   2,\\\n\t#3\nb=4\\", &[("a", "1,2,#3"), ("b", "4")]);
        check("a=1\\\\\nb=2", &[("a", "1\\"), ("b", "2")]);
        check("a=1\\\n\nb=2\n\\\n# no value\nc=3", &[("a", "1"), ("b", "2"), ("c", "3")]);
        check("a\\ b\\=c\\:d=e=f:g h", &[("a b=c:d", "e=f:g h")]);
        check("a=\\u0041\\t\\q\\uD83D\\uDE00", &[("a", "A\tq😀")]);
        check("a==1\nb = : 2\nc := 3", &[("a", "=1"), ("b", ": 2"), ("c", "= 3")]);
        assert_eq!(parse_properties("a=1\n\nb=\\u00g1"), Err(3));
        assert_eq!(parse_properties("a=\\u00"), Err(1));
    }

    #[test]
    fn a_printed_value_is_read_again() {
        for value in ["mine", "", " a\\b=c:#d\r\n e ", "Zürich 😀\\"] {
            check(&print_property("name", value), &[("name", value)]);
        }
    }
}
