//! Numbers in sentences, as plain digits that a script can match. See [`crate::numbers`] for large figures.

use std::fmt::Display;

/// A number with its noun, as in `1 topic` and `2 topics`.
pub fn counted<N: Display + PartialEq + From<u8>>(number: N, noun: &str) -> String {
    let plural = if number == N::from(1) { "" } else { "s" };
    format!("{number} {noun}{plural}")
}

/// The subject and verb of a sentence about partitions, as in `1 partition has` and `2 partitions have`.
pub fn partitions_that(number: usize, [one, several]: [&str; 2]) -> String {
    format!("{} {}", counted(number, "partition"), if number == 1 { one } else { several })
}

/// Ids with commas between them, as in `2, 3, 1`.
pub fn list(ids: &[i32]) -> String {
    Vec::from_iter(ids.iter().map(i32::to_string)).join(", ")
}
