//! Numbers in sentences.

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
