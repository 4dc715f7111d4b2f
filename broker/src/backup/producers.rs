//! Finds the topics without a backup that may hold a part of a transaction which a restore shows elsewhere.

use std::collections::BTreeSet;

use ottla_core::{collect::FromItems, controller::Image, env::Env, errors::ErrorCode};

use super::Member;
use crate::{
    common::settings::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC},
    storage::partition::Partition,
};

/// Other tasks may run after this many partitions.
const PARTITIONS_AT_ONCE: usize = 256;

/// The transactional producers in those of a topic's partitions that one broker leads.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Producers {
    #[prost(string, tag = "1")]
    topic: String,
    #[prost(bool, tag = "2")]
    is_saved: bool,
    #[prost(int64, repeated, tag = "3")]
    ids: Vec<i64>,
    /// A partition has no leader, or is not open.
    #[prost(bool, tag = "4")]
    is_incomplete: bool,
}

pub(super) fn transactional<E: Env>(partition: &Partition<E>) -> Result<Vec<i64>, ErrorCode> {
    let all = partition.producers()?.into_iter();
    Ok(all
        .filter(|producer| producer.coordinator_epoch >= 0 || producer.open_since.is_some())
        .map(|producer| producer.id.0)
        .collect())
}

pub(super) async fn report<E: Env>(member: &Member<E>, image: &Image) -> Vec<Producers> {
    let common = &member.common;
    let mut all = Vec::new();
    if image.topic(TRANSACTIONS_TOPIC).is_none()
        || common.settings.latest().remote.as_ref().is_none_or(|config| config.backs_up_all)
    {
        return all;
    }
    let mut visited = 0usize;
    for topic in image.topics() {
        let mut ids = BTreeSet::new();
        let mut is_incomplete = false;
        for (index, partition) in topic.indexed() {
            if partition.leader.is_some_and(|leader| leader != common.channel.node) {
                continue;
            }
            match common.replicas.find_by_id(topic.id, index).and_then(|replica| transactional(&replica).ok())
            {
                Some(found) => ids.extend(found),
                None => is_incomplete = true,
            }
            visited += 1;
            if visited.is_multiple_of(PARTITIONS_AT_ONCE) {
                common.env.yield_now().await;
            }
        }
        if is_incomplete || !ids.is_empty() {
            let is_saved = topic.name.as_str() == OFFSETS_TOPIC || member.remote.uploads(topic);
            all.push(Producers {
                topic: topic.name.to_string(),
                is_saved,
                ids: Vec::from_iter(ids),
                is_incomplete,
            });
        }
    }
    all
}

/// The names of those topics, from all brokers' reports.
pub(super) fn unsaved_topics(reports: Vec<Producers>) -> Vec<String> {
    let (saved, mut unsaved): (Vec<_>, Vec<_>) = reports.into_iter().partition(|report| report.is_saved);
    let saved = BTreeSet::from_items(saved.into_iter().flat_map(|report| report.ids));
    unsaved.retain(|report| {
        report.is_incomplete && !saved.is_empty() || report.ids.iter().any(|id| saved.contains(id))
    });
    Vec::from_iter(BTreeSet::from_items(unsaved.into_iter().map(|report| report.topic)))
}
