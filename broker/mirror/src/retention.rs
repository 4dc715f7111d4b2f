//! Compares what a topic and its copy keep.

use std::collections::BTreeMap;

use ottla_base::{collect::CollectTree, topic_settings::RETENTION};
use ottla_client::messages::generated::describe_configs::response::DescribeConfigsResourceResult as Setting;

/// The effective value of one of a topic's settings.
pub(crate) fn value_of<'a>(all: &'a [Setting], name: &str) -> Option<&'a str> {
    all.iter().find(|setting| setting.name == name)?.value.as_deref()
}

/// The effective values of a topic's [`RETENTION`] settings.
#[derive(Clone, Default)]
pub(crate) struct Retention(BTreeMap<&'static str, String>);

impl Retention {
    pub(crate) fn of(all: &[Setting]) -> Retention {
        let value = |name| Some((name, value_of(all, name)?.to_owned()));
        Retention(RETENTION.into_iter().filter_map(value).collect_tree())
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    fn has_policy(&self, policy: &str) -> bool {
        self.get("cleanup.policy").is_some_and(|own| own.contains(policy))
    }

    pub(crate) fn compacts(&self) -> bool {
        self.has_policy("compact")
    }

    /// A time or a size. A negative one is unlimited.
    pub(crate) fn limit(&self, name: &str) -> Option<u64> {
        Some(self.get(name)?.parse::<i64>().ok()?.try_into().unwrap_or(u64::MAX))
    }

    /// The settings by which this copy removes records that `source` keeps, or would with the source's
    /// policy.
    pub(crate) fn shorter_than(&self, source: &Retention) -> Vec<&'static str> {
        let expires = self.has_policy("delete")
            && ["retention.ms", "retention.bytes"].iter().any(|name| self.limit(name) < Some(u64::MAX));
        let is_shorter = |name: &&str| match *name {
            "cleanup.policy" => {
                self.compacts() && !source.compacts() || expires && !source.has_policy("delete")
            }
            name => {
                source.has_policy(if name.starts_with("retention.") { "delete" } else { "compact" })
                    && self.limit(name) < source.limit(name)
            }
        };
        self.0.keys().copied().filter(|name| source.0.contains_key(name)).filter(is_shorter).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_remove_more_are_shorter() {
        let of = |policy: &str, ms: &str| {
            Retention(
                [
                    ("cleanup.policy", policy.into()),
                    ("retention.ms", ms.into()),
                    ("retention.bytes", "-1".into()),
                ]
                .into(),
            )
        };
        assert_eq!(of("delete", "7").shorter_than(&of("delete", "-1")), ["retention.ms"]);
        assert_eq!(of("delete", "7").shorter_than(&of("compact", "9")), ["cleanup.policy"]);
        assert_eq!(of("compact", "7").shorter_than(&of("delete", "9")), ["cleanup.policy", "retention.ms"]);
        assert!(of("delete", "-1").shorter_than(&of("compact,delete", "7")).is_empty());
    }
}
