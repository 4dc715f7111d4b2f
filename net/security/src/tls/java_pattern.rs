//! Translates the parts of Java's regular expressions that fancy-regex reads differently.

use std::str::Chars;

use fancy_regex::Regex;

/// Java's predefined classes match only ASCII.
const CLASSES: [(char, &str); 3] = [('w', "word"), ('d', "digit"), ('s', "space")];
const POSIX: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl",
    "XDigit", "Space",
];

/// Compiles a pattern that may match a part of a text.
pub(crate) fn compile(pattern: &str) -> Result<Regex, String> {
    Regex::new(&translate(pattern)).map_err(|e| unsupported(pattern, &e))
}

/// Compiles a pattern that has to match a whole text.
pub(crate) fn compile_whole(pattern: &str) -> Result<Regex, String> {
    Regex::new(&format!("^(?:{})$", translate(pattern))).map_err(|e| unsupported(pattern, &e))
}

fn unsupported(pattern: &str, error: &fancy_regex::Error) -> String {
    format!("'{pattern}' is not supported: {}", error.to_string().lines().last().unwrap_or_default())
}

/// Translates the replacement for the matches of `pattern`.
pub(crate) fn replacement(pattern: &Regex, java_replacement: &str) -> String {
    // Java reads the longest number that is a group, and Kafka keeps a reference to a missing group as text.
    let (mut replacement, mut rest) = (String::new(), java_replacement.chars());
    while let Some(c) = rest.next() {
        let digits = rest.as_str().bytes().take_while(u8::is_ascii_digit).take(3).count();
        let group = (1..=digits).rev().find_map(|length| {
            Some((
                length,
                rest.as_str()[..length]
                    .parse()
                    .ok()
                    .filter(|group: &usize| *group < pattern.captures_len())?,
            ))
        });
        match (c, group) {
            ('$', Some((length, group))) => {
                replacement += &format!("${{{group}}}");
                rest.nth(length - 1);
            }
            ('$', None) if !rest.as_str().starts_with('{') => replacement += "$$",
            ('\\', _) => replacement.extend(rest.next().map(|c| c.to_string().replace('$', "$$"))),
            _ => replacement.push(c),
        }
    }
    replacement
}

/// A pattern for fancy-regex with the meaning that `pattern` has in Java.
fn translate(pattern: &str) -> String {
    let (mut translated, mut rest, mut depth) = (String::new(), pattern.chars(), 0usize);
    while let Some(c) = rest.next() {
        match c {
            '\\' => {
                if let Some(class) = take_class(&mut rest) {
                    translated += &if depth == 0 { format!("[{class}]") } else { class };
                    // A hyphen after a class begins no range, as in `[\w-.]`.
                    if 0 < depth && rest.as_str().starts_with('-') {
                        translated += "\\-";
                        rest.next();
                    }
                    continue;
                }
                match rest.next() {
                    Some('Q') => {
                        let (quoted, after) = rest.as_str().split_once("\\E").unwrap_or((rest.as_str(), ""));
                        translated.extend(quoted.chars().map(literal));
                        rest = after.chars();
                    }
                    Some(sign) if !sign.is_ascii_alphanumeric() => translated += &literal(sign),
                    other => translated.extend(['\\'].into_iter().chain(other)),
                }
            }
            '[' => {
                depth += 1;
                translated.push(c);
            }
            ']' => {
                depth = depth.saturating_sub(1);
                translated.push(c);
            }
            // Java reads the characters of `[[:alpha:]]` one by one. A second colon has the same effect here.
            ':' if depth > 1 && translated.ends_with('[') => translated += "::",
            _ => translated.push(c),
        }
    }
    translated
}

fn literal(c: char) -> String {
    format!("\\x{{{:x}}}", u32::from(c))
}

/// Takes what follows the backslash of `\w`, `\p{Alnum}` and the like, and returns it as an item of a class.
fn take_class(rest: &mut Chars<'_>) -> Option<String> {
    let mut after = rest.clone();
    let letter = after.next()?;
    let name = match letter.to_ascii_lowercase() {
        'p' => {
            let (name, tail) = after.as_str().strip_prefix('{')?.split_once('}')?;
            after = tail.chars();
            POSIX.contains(&name).then(|| name.to_lowercase())?
        }
        short => CLASSES.iter().find(|(own, _)| *own == short)?.1.to_owned(),
    };
    *rest = after;
    Some(format!("[:{}{name}:]", if letter.is_ascii_uppercase() { "^" } else { "" }))
}
