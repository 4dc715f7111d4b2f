//! Which topics may be tiered.
//!
//! The metadata does not record which brokers have an object store, so the active controller's settings are
//! assumed to apply to the whole cluster.

use std::collections::BTreeMap;

use super::{
    Image, Refusal, Subject,
    partitions::next_epoch,
    records::{Feature, PartitionChange, Record},
    refuse,
    restore::unused_epoch,
};
use crate::{
    config::{BrokerConfig, check_tiering_change, is_tiered},
    errors::ErrorCode,
    types::{LeaderEpoch, PartitionId, Timestamp, is_internal},
};

/// Checks the settings that a new or existing topic is about to get. `node` has the controller's settings.
pub(super) fn check_topic(
    image: &Image,
    name: &str,
    after: &BTreeMap<String, String>,
    node: &BrokerConfig,
) -> Result<(), Refusal> {
    let invalid = |why: String| refuse(ErrorCode::InvalidConfig, why);
    let topic = image.topic(name);
    if let Some(topic) = topic {
        check_tiering_change(&topic.configs, after).or_else(|e| invalid(e.to_string()))?;
    }
    if !is_tiered(after) {
        return Ok(());
    }
    if is_internal(name) {
        return invalid(format!("remote.storage.enable: the internal topic {name} cannot be tiered."));
    }
    // A node that is only a controller does not apply the brokers' dynamic settings to its own.
    let (node, _) = node.changed([image.broker_configs(None)]);
    let was_tiered = topic.is_some_and(|topic| is_tiered(&topic.configs));
    node.check_tiered_topic(after, was_tiered).or_else(|e| invalid(e.to_string()))?;
    Ok(())
}

/// Checks the `records` that change the settings of `subject` against the rules of tiered storage. `node` has
/// the controller's settings.
///
/// # Errors
/// `INVALID_CONFIG`, with a message that explains what to change.
pub fn check_tiering(
    image: &Image,
    subject: Subject<'_>,
    records: &[Record],
    node: &BrokerConfig,
) -> Result<(), Refusal> {
    match subject {
        Subject::Topic(name) => {
            let Some(topic) = image.topic(name) else { return Ok(()) };
            let mut after = topic.configs.clone();
            for record in records {
                let Record::TopicConfig(change) = record else { continue };
                after.remove(&change.name);
                after.extend(change.value.clone().map(|value| (change.name.clone(), value)));
            }
            check_topic(image, name, &after, node)
        }
        Subject::Broker(_) if records.iter().any(compacts_by_default) => {
            let mut inheriting = image.topics().filter(|topic| !topic.configs.contains_key("cleanup.policy"));
            let Some(topic) = inheriting.find(|topic| is_tiered(&topic.configs)) else { return Ok(()) };
            let why = format!(
                "log.cleanup.policy: the tiered topic {} cannot be compacted: give it cleanup.policy=delete first.",
                topic.name
            );
            refuse(ErrorCode::InvalidConfig, why)
        }
        Subject::Broker(_) | Subject::Group(..) | Subject::ClientMetrics(_) => Ok(()),
    }
}

/// Returns the records that give a partition a leader epoch above `used`, because it may have had epochs that the metadata lacks.
/// The leader does not change.
pub fn raise_leader_epoch(image: &Image, id: PartitionId, used: LeaderEpoch, now: Timestamp) -> Vec<Record> {
    let Some(topic) = image.topic_by_id(id.topic) else { return Vec::new() };
    let Some(partition) = topic.partition(id.index) else { return Vec::new() };
    let next = next_epoch(topic, id.index, partition);
    if image.feature(Feature::VERSION) < Feature::VERSION_SAFE_DEFAULTS {
        return (partition.leader_epoch.0..=used.0).map(|_| Record::PartitionChange(next.clone())).collect();
    }
    let leader_epoch = Some(unused_epoch(partition.leader_epoch.max(used), now).0);
    vec![Record::PartitionChange(PartitionChange { leader_epoch, ..next })]
}

fn compacts_by_default(record: &Record) -> bool {
    let Record::Config(change) = record else { return false };
    change.name == "log.cleanup.policy"
        && change.value.as_ref().is_some_and(|policy| policy.contains("compact"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::{ConfigChange, alter_configs, records::Topic};

    const ENABLE: &str = "remote.storage.enable";

    fn image() -> Image {
        let mut image = Image::default();
        for (id, name) in [(1, "t"), (2, "__consumer_offsets")] {
            image.replay(&Record::Topic(Topic { id: vec![id; 16], name: name.into() }));
        }
        image
    }

    /// Applies the settings, or returns why they are refused.
    fn alter(image: &mut Image, subject: Subject<'_>, settings: &[(&str, &str)]) -> Result<(), String> {
        let mut node = BrokerConfig::default();
        node.set("remote.log.storage.system.enable", "true").unwrap();
        node.set("ottla.remote.storage.url", "file:///bucket").unwrap();
        let set = |(name, value): &(&str, &str)| ((*name).to_owned(), ConfigChange::Set((*value).to_owned()));
        let records = alter_configs(image, subject, &settings.iter().map(set).collect::<Vec<_>>()).unwrap();
        check_tiering(image, subject, &records, &node).map_err(|refusal| refusal.message)?;
        records.iter().for_each(|record| image.replay(record));
        Ok(())
    }

    #[test]
    fn tiering_needs_an_ordinary_topic() {
        let on = [(ENABLE, "true")];
        assert!(
            alter(&mut image(), Subject::Topic("__consumer_offsets"), &on).unwrap_err().contains("internal")
        );
        assert_eq!(alter(&mut image(), Subject::Topic("t"), &on), Ok(()));
    }

    #[test]
    fn a_tiered_topic_is_neither_compacted_nor_switched_off_in_passing() {
        let (mut image, topic) = (image(), Subject::Topic("t"));
        alter(&mut image, topic, &[(ENABLE, "true")]).unwrap();
        assert!(alter(&mut image, topic, &[("cleanup.policy", "compact")]).is_err());
        assert!(alter(&mut image, Subject::Broker(None), &[("log.cleanup.policy", "compact")]).is_err());
        assert!(alter(&mut image, topic, &[(ENABLE, "false")]).is_err());
        assert_eq!(
            alter(&mut image, topic, &[(ENABLE, "false"), ("remote.log.delete.on.disable", "true")]),
            Ok(())
        );
    }
}
