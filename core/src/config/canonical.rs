//! Values as Kafka parses them. They are stored in one form, which earlier releases also read.

use super::{Kind, topic_setting};

/// Returns a topic's value as Kafka describes it. A value that cannot be parsed is only trimmed, and fails its check.
pub fn canonical_topic_value(name: &str, value: &str) -> String {
    fn trim(text: &str) -> &str {
        text.trim_matches(|c| c <= ' ')
    }
    let value = trim(value);
    let parsed = topic_setting(name).and_then(|setting| match setting.kind {
        Kind::Boolean => value.to_ascii_lowercase().parse::<bool>().ok().map(|truth| truth.to_string()),
        Kind::Int | Kind::Short | Kind::Long => value.parse::<i64>().ok().map(|number| number.to_string()),
        Kind::Double => value
            .strip_suffix(['f', 'F', 'd', 'D'])
            .unwrap_or(value)
            .parse::<f64>()
            .ok()
            .map(|number| format!("{number:?}")),
        Kind::List => {
            let mut seen = std::collections::BTreeSet::new();
            Some(value.split(',').map(trim).filter(|item| seen.insert(*item)).collect::<Vec<_>>().join(","))
        }
        Kind::String | Kind::Class | Kind::Password => None,
    });
    parsed.unwrap_or_else(|| value.to_owned())
}
