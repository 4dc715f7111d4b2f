//! Which configuration of a topic a link copies.

use std::collections::BTreeMap;

use ottla_base::topic_settings::RETENTION;
pub use ottla_base::topic_settings::is_local;

use crate::{
    collect::CollectTree,
    config::{canonical_topic_value, check_topic},
};

/// Like [`RETENTION`], these are copied even where the source topic only inherits them.
const ALWAYS: [&str; 5] = [
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
];

/// Selects from the source's settings, each with its name, its value and whether the topic sets it itself. Settings that
/// Ottla does not have are left out.
pub fn copied<'a>(source: impl Iterator<Item = (&'a str, &'a str, bool)>) -> BTreeMap<String, String> {
    source
        .filter(|(name, _, is_own)| {
            !is_local(name) && (*is_own || ALWAYS.contains(name) || RETENTION.contains(name))
        })
        .map(|(name, value, _)| (name.to_owned(), canonical_topic_value(name, value)))
        .filter(|(name, value)| check_topic(name, value).is_ok())
        .collect_tree()
}
