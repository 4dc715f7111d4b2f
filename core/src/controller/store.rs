//! Metadata about the object store, and the changes that brokers request after comparing it with the store's
//! contents.

use std::collections::BTreeMap;

use super::{
    Image, NewTopic, Refusal, TopicDefaults, TopicImage, create_topics, raise_leader_epoch,
    records::uuid,
    records::{Config, Feature, Record},
    refuse,
    restore::skip_producer_ids,
};
use crate::{
    config::{BrokerConfig, is_tiered},
    errors::ErrorCode,
    types::{LeaderEpoch, PartitionId, PartitionIndex, Timestamp, Uuid},
};

/// The resource type of the configuration record that holds the [`Binding`].
pub const RESOURCE: i32 = super::records::STORE_RESOURCE;
const BINDING: &str = "binding";
const STALE_PRODUCERS: &str = "stale.producers.below";
/// The field that a cluster gets when it begins to use an empty store.
pub const BACKS_UP_ALL: &str = "backs.up.all";
/// The start of the fields that record deleted topics, by id, with the time of each deletion.
const DELETED: &str = "deleted.";
/// How long a deletion stays recorded. By then it has a marker in the store, which carries on.
const DELETION_KEPT_MS: i64 = 30 * 86_400_000;

/// The store that a cluster uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Binding {
    /// A random id, which is also recorded in the store.
    pub store: Uuid,
    /// The generation in which the cluster owns the store.
    pub generation: u32,
    /// That cluster's founder. Metadata from a file backup still has the original's binding.
    pub founder: Uuid,
}

impl Binding {
    pub fn of(image: &Image) -> Option<Binding> {
        let mut words = image.store_fields().get(BINDING)?.split(' ');
        Some(Binding {
            store: words.next()?.parse().ok()?,
            generation: words.next()?.parse().ok()?,
            founder: words.next()?.parse().ok()?,
        })
    }

    /// The binding, unless it is inherited from another cluster.
    pub fn own(image: &Image) -> Option<Binding> {
        Binding::of(image).filter(|binding| binding.founder == image.founder().unwrap_or_default())
    }

    pub fn record(&self) -> Record {
        field(BINDING, format!("{} {} {}", self.store, self.generation, self.founder))
    }
}

fn field(name: &str, value: impl Into<Option<String>>) -> Record {
    Record::Config(Config {
        resource_type: RESOURCE,
        resource: String::new(),
        name: name.into(),
        value: value.into(),
    })
}

/// Whether a field holds for a restored cluster too, and so belongs in a backup.
pub fn is_backed_up(field: &Config) -> bool {
    field.name == BACKS_UP_ALL || field.name.starts_with(DELETED)
}

/// Whether `ottla.remote.backup.all.topics` is on where no setting decides it.
pub fn backs_up_all(image: &Image) -> bool {
    image.store_fields().contains_key(BACKS_UP_ALL)
}

/// Whether the deletion of this topic is recorded. A topic that is merely unknown may be newer than this metadata.
pub fn is_deleted(image: &Image, topic: Uuid) -> bool {
    image.store_fields().contains_key(&format!("{DELETED}{topic}"))
}

/// Returns the records that permit the removal of a deleted topic's objects, and forget old deletions.
pub fn record_deletion(image: &Image, topic: &TopicImage, now: Timestamp) -> Vec<Record> {
    if !is_tracked(image) || Binding::of(image).is_none() && !is_tiered(&topic.configs) {
        return Vec::new();
    }
    let is_old = |at: &String| at.parse().is_ok_and(|at: i64| at < now.0 - DELETION_KEPT_MS);
    let old = image.store_fields().iter().filter(|(name, at)| name.starts_with(DELETED) && is_old(at));
    let own = field(&format!("{DELETED}{}", topic.id), now.0.to_string());
    old.map(|(name, _)| field(name, None)).chain([own]).collect()
}

/// Returns the bound below which producer ids were assigned before a log last resumed from the store.
///
/// That log may have later epochs for those producers than their coordinator does, if the coordinator's disk
/// is as stale as the log's was.
pub fn stale_producers_below(image: &Image) -> Option<i64> {
    image.store_fields().get(STALE_PRODUCERS)?.parse().ok()
}

/// Whether all nodes support `Binding` and `Change`.
pub fn is_tracked(image: &Image) -> bool {
    image.feature(Feature::VERSION) >= Feature::VERSION_HEALTH
}

/// A broker's request. Exactly one field is set.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Change {
    #[prost(message, optional, tag = "1")]
    pub bind: Option<Bind>,
    #[prost(message, optional, tag = "2")]
    pub raise_epoch: Option<RaiseEpoch>,
    #[prost(message, optional, tag = "3")]
    pub undelete: Option<Undelete>,
}

/// Binds the cluster to a store, unless it is bound in this generation or a later one.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Bind {
    #[prost(bytes = "vec", tag = "1")]
    pub store: Vec<u8>,
    #[prost(uint32, tag = "2")]
    pub generation: u32,
    /// The store has no topics and no backups yet.
    #[prost(bool, tag = "3")]
    pub is_unused: bool,
}

/// Raises a leader epoch above the one that a manifest has `used`, provided that it is still `current`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RaiseEpoch {
    #[prost(bytes = "vec", tag = "1")]
    pub topic_id: Vec<u8>,
    #[prost(int32, tag = "2")]
    pub index: i32,
    #[prost(int32, tag = "3")]
    pub current: i32,
    #[prost(int32, tag = "4")]
    pub used: i32,
}

/// Creates a deleted topic again under its id, so that its leaders find their manifests.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Undelete {
    #[prost(bytes = "vec", tag = "1")]
    pub topic_id: Vec<u8>,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(int32, tag = "3")]
    pub partitions: i32,
    #[prost(int32, tag = "4")]
    pub replicas: i32,
    #[prost(btree_map = "string, string", tag = "5")]
    pub configs: BTreeMap<String, String>,
    #[prost(int32, tag = "6")]
    pub leader_epoch: i32,
}

impl Change {
    /// # Errors
    /// The metadata has changed since the broker looked at it, or the topic cannot be created.
    pub fn decide(
        &self,
        image: &Image,
        defaults: TopicDefaults,
        node: &BrokerConfig,
        random: u64,
    ) -> Result<Vec<Record>, Refusal> {
        match self {
            Change { bind: Some(bind), .. } if bind.store.len() == 16 => {
                let binding = Binding {
                    store: uuid(&bind.store),
                    generation: bind.generation,
                    founder: image.founder().unwrap_or_default(),
                };
                let is_later = Binding::own(image).is_none_or(|own| own.generation < bind.generation);
                let mut records = Vec::from_iter(is_later.then(|| binding.record()));
                // An upgrade uploads nothing new, so only a new store gets this default.
                let is_current = image.feature(Feature::VERSION) >= Feature::VERSION_SAFE_DEFAULTS;
                if bind.is_unused && is_current && Binding::of(image).is_none() {
                    records.push(field(BACKS_UP_ALL, "true".to_owned()));
                }
                Ok(records)
            }
            Change { raise_epoch: Some(raise), .. } if raise.topic_id.len() == 16 => {
                let id = PartitionId { topic: uuid(&raise.topic_id), index: PartitionIndex(raise.index) };
                if image
                    .partition(id.topic, id.index)
                    .is_none_or(|partition| partition.leader_epoch.0 != raise.current)
                {
                    return refuse(ErrorCode::FencedLeaderEpoch, "The partition has a later leader epoch.");
                }
                let mut records = raise_leader_epoch(image, id, LeaderEpoch(raise.used));
                // The uploaded records may have producer ids that this metadata would assign again.
                records.push(skip_producer_ids(image, random));
                records.push(field(STALE_PRODUCERS, image.next_producer_id().to_string()));
                Ok(records)
            }
            Change { undelete: Some(topic), .. } if topic.topic_id.len() == 16 => {
                let mut records = topic.decide(image, defaults, node)?;
                let id = uuid(&topic.topic_id);
                records.extend(is_deleted(image, id).then(|| field(&format!("{DELETED}{id}"), None)));
                Ok(records)
            }
            _ => refuse(ErrorCode::InvalidRequest, "The controller does not know this change."),
        }
    }
}

impl Undelete {
    fn decide(
        &self,
        image: &Image,
        defaults: TopicDefaults,
        node: &BrokerConfig,
    ) -> Result<Vec<Record>, Refusal> {
        let id = uuid(&self.topic_id);
        if let Some(topic) = image.topic_by_id(id) {
            return refuse(
                ErrorCode::TopicAlreadyExists,
                format!("The topic exists already, as {}.", topic.name),
            );
        }
        let new = NewTopic {
            name: self.name.clone(),
            partitions: self.partitions,
            replication_factor: self.replicas as i16,
            assignments: Vec::new(),
            configs: self.configs.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect(),
        };
        let (mut records, outcomes) = create_topics(image, &[(new, id)], defaults, node);
        outcomes.into_iter().collect::<Result<(), Refusal>>()?;
        for record in &mut records {
            if let Record::Partition(partition) = record {
                // The followers lack the history until they have fetched it.
                partition.in_sync = vec![partition.leader];
                partition.leader_epoch = self.leader_epoch;
                partition.partition_epoch = self.leader_epoch;
            }
        }
        Ok(records)
    }
}
