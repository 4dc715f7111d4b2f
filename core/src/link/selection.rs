//! A list of names and regular expressions.

use std::collections::BTreeSet;

use crate::{collect::CollectTree, pattern::Pattern, types::TopicName};

/// The topics or groups that a link copies.
pub struct Selection {
    names: BTreeSet<String>,
    patterns: Vec<Pattern>,
    /// The items as regular expressions.
    expressions: Vec<String>,
    excluded: Vec<Selection>,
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
        let literal = names.iter().map(|name| name.replace('.', r"\."));
        Ok(Selection {
            expressions: literal.chain(patterns.iter().map(|text| (*text).to_owned())).collect(),
            excluded: Vec::new(),
            names: names.into_iter().map(str::to_owned).collect_tree(),
            patterns: patterns.iter().map(pattern).collect::<Result<_, _>>()?,
        })
    }

    /// Leaves out what a list of the same form selects.
    ///
    /// # Errors
    /// An item is not a valid regular expression.
    pub fn without(mut self, list: &str) -> Result<Selection, String> {
        let excluded = Selection::new(list)?;
        self.names.retain(|name| !excluded.matches(name));
        self.excluded.push(excluded);
        Ok(self)
    }

    fn matches(&self, name: &str) -> bool {
        self.names.contains(name) || self.patterns.iter().any(|pattern| pattern.matches(name))
    }

    /// Whether a name is selected. Only its own name selects one that begins with two underscores.
    pub fn has(&self, name: &str) -> bool {
        self.names.contains(name)
            || !name.starts_with("__")
                && self.matches(name)
                && !self.excluded.iter().any(|all| all.matches(name))
    }

    /// The names that are spelt out.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// What it includes and what it excludes, each as comma-separated regular expressions.
    pub fn expressions(&self) -> [String; 2] {
        let excluded = Vec::from_iter(self.excluded.iter().flat_map(|all| all.expressions.iter().cloned()));
        [self.expressions.join(","), excluded.join(",")]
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
        let fewer = selection.without("__.*, orders").unwrap();
        assert_eq!(
            ["a.b", "orders", "others", "__mine"].map(|name| fewer.has(name)),
            [true, false, true, false]
        );
        assert!(Selection::new("*").is_err_and(|why| why.contains("orders.*")));
    }
}
