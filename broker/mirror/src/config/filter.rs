//! MirrorMaker's lists of regular expressions.

use fancy_regex::{Regex, RegexBuilder};

/// Comma-separated regular expressions, of which one must match a whole name. They may look around, as Java's do.
#[derive(Debug)]
pub(crate) struct Filter(Vec<(String, Regex)>);

impl Filter {
    pub(crate) fn new(list: &str) -> Result<Filter, String> {
        let compile = |text: &str| {
            let built = RegexBuilder::new(text)
                .build()
                .and_then(|_| RegexBuilder::new(&format!("^(?:{text})$")).build());
            built
                .map(|regex| (text.to_owned(), regex))
                .map_err(|e| format!("'{text}' is not a regular expression such as 'orders.*': {e}"))
        };
        list.split(',')
            .map(str::trim)
            .filter(|text| !text.is_empty())
            .map(compile)
            .collect::<Result<_, _>>()
            .map(Filter)
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        self.0.iter().any(|(_, regex)| regex.is_match(name).unwrap_or(false))
    }

    /// The list in a form that does not depend on its order or spaces.
    pub(crate) fn text(&self) -> String {
        let mut items: Vec<&str> = self.0.iter().map(|(text, _)| &**text).collect();
        items.sort_unstable();
        items.join(",")
    }

    /// Names that the expressions probably match.
    pub(super) fn examples(&self) -> impl Iterator<Item = String> {
        let plain =
            |text: &str| text.replace(".*", "x").replace(".+", "x").replace(['\\', '^', '$', '(', ')'], "");
        self.0.iter().flat_map(|(text, _)| text.split('|')).map(plain)
    }
}
