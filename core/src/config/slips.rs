//! Values of a settings file that Java reads otherwise than their writer meant. Kafka starts with them, so they are warnings.

use super::{Kind, broker_setting, has_effect};

/// Tells how the value of a setting is misread, if it is.
pub(super) fn slip(name: &str, value: &str) -> Option<&'static str> {
    let value = value.trim();
    // Secrets and patterns may have any character.
    broker_setting(name).filter(|setting| has_effect(name) && setting.kind != Kind::Password)?;
    let is_quoted = |quote| 1 < value.len() && value.starts_with(quote) && value.ends_with(quote);
    let is_variable =
        |rest: &str| rest.starts_with(|c: char| c.is_ascii_alphabetic() || matches!(c, '_' | '{' | '('));
    if [" #", "\t#", " //", " ;"].iter().any(|sign| value.contains(sign)) {
        Some("a trailing comment becomes part of the value: put it on its own line")
    } else if is_quoted('"') || is_quoted('\'') {
        Some("quotes become part of the value: remove them")
    } else if value.contains("{{") || value.starts_with("['") || value.starts_with("[\"") {
        Some("this looks like template or list syntax: write the plain value, with commas between items")
    } else if value.split('$').skip(1).any(is_variable) {
        Some(
            "variables are not expanded: write the value, or use ${env:NAME} ('Start one node' in \
             docs/operations/running.md)",
        )
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_shell_would_read_otherwise_is_named() {
        for (value, word) in [
            ("a # west", "comment"),
            ("\"a\" ", "quotes"),
            ("'a'", "quotes"),
            ("{{ rack }}", "template"),
            ("['a']", "template"),
            ("$ZONE", "variables"),
            ("a/${B}", "variables"),
        ] {
            assert!(slip("broker.rack", value).is_some_and(|why| why.contains(word)), "{value}");
        }
        for value in ["a#1", "\"", "a$", "5$5", "o'neill's", "http://a"] {
            assert_eq!(slip("broker.rack", value), None, "{value}");
        }
        assert_eq!(slip("ssl.key.password", "$ecret #1"), None);
    }
}
