//! A list of names and regular expressions.

use std::collections::BTreeSet;

use crate::{collect::CollectTree, pattern::Pattern, types::TopicName};

/// The topics or groups that a link copies.
pub struct Selection {
    names: BTreeSet<String>,
    patterns: Vec<Pattern>,
}

impl Selection {
    /// Reads a comma-separated list. An item that could be a topic's name stands for itself, so its dots are dots.
    ///
    /// # Errors
    /// An item is not a valid regular expression.
    pub fn new(list: &str) -> Result<Selection, String> {
        let items = list.split(',').map(str::trim).filter(|item| !item.is_empty());
        let (names, patterns): (Vec<_>, Vec<_>) = items.partition(|item| TopicName::new(item).is_ok());
        let pattern = |text: &&str| {
            Pattern::new(text).map_err(|why| {
                format!("'{text}' is neither a name nor a regular expression such as 'orders.*': {why}")
            })
        };
        Ok(Selection {
            names: names.into_iter().map(str::to_owned).collect_tree(),
            patterns: patterns.iter().map(pattern).collect::<Result<_, _>>()?,
        })
    }

    /// Whether a name is selected. Only its own name selects one that begins with two underscores.
    pub fn has(&self, name: &str) -> bool {
        self.names.contains(name)
            || !name.starts_with("__") && self.patterns.iter().any(|pattern| pattern.matches(name))
    }

    /// The names that are spelt out.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// Whether it may select more than its [`names`](Self::names).
    pub fn has_patterns(&self) -> bool {
        !self.patterns.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_literal_and_patterns_leave_out_internal_topics() {
        let selection = Selection::new("a.b, .*s,__mine").unwrap();
        let selected =
            ["a.b", "axb", "orders", "__consumer_offsets", "__mine"].map(|name| selection.has(name));
        assert_eq!(selected, [true, false, true, false, true]);
        assert!(Selection::new("*").is_err_and(|why| why.contains("orders.*")));
    }
}
