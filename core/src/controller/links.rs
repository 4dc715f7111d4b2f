//! Links to other clusters, and the topics that follow them, as the metadata stores them.
//!
//! Like ACLs, they are configuration records with resource types of their own, so they need no new format version.

use std::{collections::BTreeMap, fmt, sync::Arc};

use super::{
    TopicImage,
    records::{Config, Record},
};
use crate::{
    secret::Secret,
    types::{LeaderEpoch, Offset, PartitionIndex, Uuid},
};

const LINK: i32 = 2_000;
const LINKED_TOPIC: i32 = 2_001;

/// The fields of a linked topic. Those of a partition end with its number.
pub(super) const TOPIC_ID: &str = "id";
pub(super) const SOURCE_ID: &str = "source.id";
pub(super) const OF_LINK: &str = "link";
pub(super) const FOLLOWING: &str = "following";
pub(super) const WRITABLE_FROM: &str = "writable.from.";
pub(super) const INITIAL_END: &str = "initial.end.";
pub(super) const STOPPED: &str = "stopped.";
pub(super) const RESYNC: &str = "resync.";

/// The settings of a link. They include the credentials for its source.
pub type LinkSettings = BTreeMap<String, Secret>;

/// All links of a cluster.
#[derive(Clone, Default, PartialEq)]
pub struct Links {
    settings: Arc<BTreeMap<String, LinkSettings>>,
    topics: Arc<BTreeMap<String, Arc<LinkedTopic>>>,
}

/// A topic that follows a link, or once did. The entry outlives the topic, so that a link does not copy a topic again that
/// was promoted and then deleted.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LinkedTopic(BTreeMap<String, String>);

/// An operator's decision to let a stopped partition follow again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resync {
    /// Where the partition continues. If the source starts later, the offsets in between are skipped.
    pub offset: Offset,
    /// If set, a leader whose log has only earlier epochs truncates it to `offset` first.
    pub truncates_before: Option<LeaderEpoch>,
}

impl fmt::Debug for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Links").field("names", &self.settings.keys()).field("topics", &self.topics).finish()
    }
}

impl Links {
    /// The links by name.
    pub fn all(&self) -> &BTreeMap<String, LinkSettings> {
        &self.settings
    }

    /// The entry under a topic's name. It may be of an earlier topic with that name.
    pub fn named(&self, topic: &str) -> Option<&LinkedTopic> {
        self.topics.get(topic).map(Arc::as_ref)
    }

    /// The entry of the topic with this name and id.
    pub fn topic(&self, name: &str, id: Uuid) -> Option<&LinkedTopic> {
        self.named(name).filter(|topic| topic.id() == id)
    }

    /// The first leader epoch in which a partition's batches come from this cluster's producers.
    pub fn writable_from(&self, topic: &TopicImage, index: PartitionIndex) -> LeaderEpoch {
        self.topic(topic.name.as_str(), topic.id).map_or(LeaderEpoch(0), |entry| entry.writable_from(index))
    }

    /// The entries of a link, by the names of their topics.
    pub fn topics_of<'a>(&'a self, link: &'a str) -> impl Iterator<Item = (&'a str, &'a LinkedTopic)> {
        self.topics
            .iter()
            .filter(move |(_, topic)| topic.link() == Some(link))
            .map(|(name, topic)| (&**name, &**topic))
    }

    /// Applies a record for which [`is_about_links`] holds.
    pub(super) fn replay(&mut self, record: &Config) {
        let Config { resource_type, resource, name, value } = record;
        if *resource_type == LINK {
            let all = Arc::make_mut(&mut self.settings);
            if set(all.entry(resource.clone()).or_default(), name, value.as_deref().map(Secret::from)) {
                all.remove(resource);
            }
        } else {
            let all = Arc::make_mut(&mut self.topics);
            if set(&mut Arc::make_mut(all.entry(resource.clone()).or_default()).0, name, value.clone()) {
                all.remove(resource);
            }
        }
    }

    pub(super) fn snapshot(&self, records: &mut Vec<Record>) {
        for (link, settings) in &*self.settings {
            records.extend(settings.iter().map(|(name, value)| setting_record(link, name, Some(value))));
        }
        for (topic, fields) in &*self.topics {
            records
                .extend(fields.0.iter().map(|(name, value)| topic_record(topic, name, Some(value.clone()))));
        }
    }
}

/// Sets or removes a value, and returns whether the map is empty then.
fn set<V>(map: &mut BTreeMap<String, V>, name: &str, value: Option<V>) -> bool {
    match value {
        Some(value) => map.insert(name.into(), value),
        None => map.remove(name),
    };
    map.is_empty()
}

impl LinkedTopic {
    /// The topic's id in this cluster.
    pub fn id(&self) -> Uuid {
        self.0.get(TOPIC_ID).and_then(|id| id.parse().ok()).unwrap_or_default()
    }

    /// Its id in the source, or zero if the source has no topic ids.
    pub fn source_id(&self) -> Uuid {
        self.0.get(SOURCE_ID).and_then(|id| id.parse().ok()).unwrap_or_default()
    }

    /// Its link, unless that was removed.
    pub fn link(&self) -> Option<&str> {
        self.0.get(OF_LINK).map(String::as_str)
    }

    /// Whether it still follows its source, and so is read-only.
    pub fn is_following(&self) -> bool {
        self.0.contains_key(FOLLOWING)
    }

    fn writable_from(&self, index: PartitionIndex) -> LeaderEpoch {
        if self.is_following() {
            return LeaderEpoch::NEVER;
        }
        LeaderEpoch(self.of(WRITABLE_FROM, index).and_then(|epoch| epoch.parse().ok()).unwrap_or(0))
    }

    /// The source's end offset when the topic began to follow. An empty partition may begin anywhere up to it, but misses no
    /// later record.
    pub fn initial_end(&self, index: PartitionIndex) -> Offset {
        Offset(self.of(INITIAL_END, index).and_then(|end| end.parse().ok()).unwrap_or(0))
    }

    /// Why a partition must prove that its last records are the source's before it copies more.
    pub fn stopped(&self, index: PartitionIndex) -> Option<&str> {
        self.of(STOPPED, index)
    }

    /// Whether any partition is [`stopped`](Self::stopped).
    pub fn has_stopped(&self) -> bool {
        self.fields().any(|name| name.starts_with(STOPPED))
    }

    /// The latest resync of a partition.
    pub fn resync(&self, index: PartitionIndex) -> Option<Resync> {
        let (offset, epoch) = self.of(RESYNC, index)?.split_once(' ')?;
        Some(Resync {
            offset: Offset(offset.parse().ok()?),
            truncates_before: epoch.parse().ok().map(LeaderEpoch),
        })
    }

    pub(super) fn fields(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    fn of(&self, field: &str, index: PartitionIndex) -> Option<&str> {
        self.0.get(&format!("{field}{index}")).map(String::as_str)
    }
}

/// Whether a configuration record belongs to a link.
pub fn is_about_links(record: &Config) -> bool {
    matches!(record.resource_type, LINK | LINKED_TOPIC)
}

/// Describes a record for a trace, without any secret.
pub fn describe(record: &Config) -> String {
    let Config { resource_type, resource, name, value } = record;
    match value {
        Some(_) if *resource_type == LINK => format!("{name} of link {resource} is set"),
        Some(value) => format!("linked topic {resource} has {name}={value}"),
        None => format!("{name} of {resource} is removed"),
    }
}

pub(super) fn setting_record(link: &str, name: &str, value: Option<&Secret>) -> Record {
    let value = value.map(|value| value.expose().clone());
    Record::Config(Config { resource_type: LINK, resource: link.into(), name: name.into(), value })
}

pub(super) fn topic_record(topic: &str, name: &str, value: Option<String>) -> Record {
    Record::Config(Config { resource_type: LINKED_TOPIC, resource: topic.into(), name: name.into(), value })
}
