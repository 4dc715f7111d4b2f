//! Names in sentences.

use std::fmt::Display;

/// The number of names that a sentence lists. The JSON report has all.
const LISTED_MAX: usize = 20;

/// Escapes control characters, since names come from a cluster or a file.
pub(crate) fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { c.escape_default().to_string() } else { c.into() }).collect()
}

/// Joins the first names with commas, and counts the others.
pub(crate) fn listed<T: Display>(names: impl IntoIterator<Item = T>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| printable(&name.to_string())).collect();
    match names.split_at_checked(LISTED_MAX) {
        Some((first, rest)) if !rest.is_empty() => format!("{} and {} more", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
