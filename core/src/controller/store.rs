//! Metadata about the object store, and the changes that brokers request after comparing it with the store's
//! contents.

use std::collections::BTreeMap;

use super::{
    Image, NewTopic, PartitionImage, Refusal, TopicDefaults, TopicImage, create_topics, raise_leader_epoch,
    records::{Feature, Record, StoreRecord, uuid},
    refuse,
    restore::skip_producer_ids,
};
use crate::{
    config::{BrokerConfig, is_tiered},
    errors::ErrorCode,
    types::{LeaderEpoch, PartitionId, PartitionIndex, Timestamp, Uuid},
};

pub use super::records::Binding;

/// How long a deletion stays recorded. By then it has a marker in the store, which carries on.
const DELETION_KEPT_MS: i64 = 30 * 86_400_000;

impl Binding {
    /// The binding in the metadata, which may be inherited from another cluster.
    pub fn of(image: &Image) -> Option<Binding> {
        image.store.binding
    }

    /// The binding, unless it is inherited from another cluster.
    pub fn own(image: &Image) -> Option<Binding> {
        Binding::of(image).filter(|binding| binding.founder == image.founder().unwrap_or_default())
    }

    /// The record that stores this binding.
    pub fn record(&self) -> Record {
        Record::Store(StoreRecord::Binding(Some(*self)))
    }
}

fn deletion(topic: Uuid, at: Option<Timestamp>) -> Record {
    Record::Store(StoreRecord::Deleted { topic, at })
}

/// Whether `ottla.remote.backup.all.topics` is on where no setting decides it.
pub fn backs_up_all(image: &Image) -> bool {
    image.store.backs_up_all
}

/// Whether the deletion of this topic is recorded. A topic that is merely unknown may be newer than this metadata.
pub fn is_deleted(image: &Image, topic: Uuid) -> bool {
    image.store.deleted.contains_key(&topic)
}

/// Returns the records that permit the removal of deleted topics' objects, and forget old deletions.
pub fn record_deletions(image: &Image, topics: &[&TopicImage], now: Timestamp) -> Vec<Record> {
    let stored = topics.iter().filter(|topic| Binding::of(image).is_some() || is_tiered(&topic.configs));
    let new: Vec<Record> = stored.map(|topic| deletion(topic.id, Some(now))).collect();
    if !is_tracked(image) || new.is_empty() {
        return Vec::new();
    }
    let old = image.store.deleted.iter().filter(|(_, at)| at.0 < now.0 - DELETION_KEPT_MS);
    old.map(|(id, _)| deletion(*id, None)).chain(new).collect()
}

/// Returns the bound below which producer ids were assigned before a log last resumed from the store.
///
/// That log may have later epochs for those producers than their coordinator does, if the coordinator's disk
/// is as stale as the log's was.
pub fn stale_producers_below(image: &Image) -> Option<i64> {
    image.store.stale_producers_below
}

/// Whether all nodes support `Binding` and `Change`.
pub fn is_tracked(image: &Image) -> bool {
    image.feature(Feature::VERSION) >= Feature::VERSION_HEALTH
}

/// A broker's request. Exactly one field is set.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Change {
    /// Binds the cluster to an object store.
    #[prost(message, optional, tag = "1")]
    pub bind: Option<Bind>,
    /// Raises a partition's leader epoch above that of its manifest.
    #[prost(message, optional, tag = "2")]
    pub raise_epoch: Option<RaiseEpoch>,
    /// Creates a deleted topic again from the store.
    #[prost(message, optional, tag = "3")]
    pub undelete: Option<Undelete>,
    /// Raises the leader epochs of all partitions, because the metadata is from a backup.
    #[prost(bool, tag = "4")]
    pub raises_all_epochs: bool,
}

/// Binds the cluster to a store, unless it is bound in this generation or a later one.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Bind {
    /// The store's UUID, as 16 bytes.
    #[prost(bytes = "vec", tag = "1")]
    pub store: Vec<u8>,
    /// Orders the bindings: only a higher generation replaces the cluster's own.
    #[prost(uint32, tag = "2")]
    pub generation: u32,
    /// The store has no topics and no backups yet.
    #[prost(bool, tag = "3")]
    pub is_unused: bool,
}

/// Raises a leader epoch above the one that a manifest has `used`, provided that it is still `current`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RaiseEpoch {
    /// The topic's UUID, as 16 bytes.
    #[prost(bytes = "vec", tag = "1")]
    pub topic_id: Vec<u8>,
    /// The partition's number within the topic.
    #[prost(int32, tag = "2")]
    pub index: i32,
    /// The leader epoch that the broker saw. The request is refused if it has changed.
    #[prost(int32, tag = "3")]
    pub current: i32,
    /// The leader epoch in the manifest, which the new one must exceed.
    #[prost(int32, tag = "4")]
    pub used: i32,
}

/// Creates a deleted topic again under its id, so that its leaders find their manifests.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Undelete {
    /// The UUID that the topic had before its deletion, as 16 bytes.
    #[prost(bytes = "vec", tag = "1")]
    pub topic_id: Vec<u8>,
    /// The name to create the topic under, which may differ from its old one.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The number of partitions to create.
    #[prost(int32, tag = "3")]
    pub partitions: i32,
    /// The replication factor.
    #[prost(int32, tag = "4")]
    pub replicas: i32,
    /// The topic's own settings, by name.
    #[prost(btree_map = "string, string", tag = "5")]
    pub configs: BTreeMap<String, String>,
    /// The initial leader epoch, and partition epoch, of every partition.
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
        now: Timestamp,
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
                    records.push(Record::Store(StoreRecord::BacksUpAll(true)));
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
                let mut records = raise_leader_epoch(image, id, LeaderEpoch(raise.used), now);
                // The uploaded records may have producer ids that this metadata would assign again.
                records.push(skip_producer_ids(image, random));
                records.push(Record::Store(StoreRecord::StaleProducersBelow(Some(image.next_producer_id()))));
                Ok(records)
            }
            Change { raises_all_epochs: true, .. } => {
                let raise = |topic: &TopicImage, (index, partition): (_, &PartitionImage)| {
                    raise_leader_epoch(
                        image,
                        PartitionId { topic: topic.id, index },
                        partition.leader_epoch,
                        now,
                    )
                };
                Ok(image
                    .topics()
                    .flat_map(|topic| topic.indexed().flat_map(move |one| raise(topic, one)))
                    .collect())
            }
            Change { undelete: Some(topic), .. } if topic.topic_id.len() == 16 => {
                let mut records = topic.decide(image, defaults, node)?;
                let id = uuid(&topic.topic_id);
                records.extend(is_deleted(image, id).then(|| deletion(id, None)));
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
