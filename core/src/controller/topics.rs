//! Creates and deletes topics, adds partitions, and allocates producer ids.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Image, Refusal, TopicImage,
    configs::{POLICY, SHARE_STATE_TOPIC, check_share_state},
    placement::place,
    records::{self, Record},
    refuse,
};
use crate::{
    collect::CollectTree,
    config,
    errors::ErrorCode,
    limits::{PARTITIONS_MAX, PARTITIONS_PER_REQUEST_MAX, PRODUCER_ID_BLOCK},
    types::{NodeId, PartitionIndex, ProducerId, TopicName, Uuid, is_internal},
};

pub use crate::types::METADATA_TOPIC;

/// A request to create a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewTopic {
    /// The topic's name, unchecked.
    pub name: String,
    /// The partition count, or -1 for the broker's default.
    pub partitions: i32,
    /// The replication factor, or -1 for the broker's default.
    pub replication_factor: i16,
    /// The replicas of each partition, if the client assigns them manually.
    pub assignments: Vec<(i32, Vec<i32>)>,
    /// Settings.
    pub configs: Vec<(String, Option<String>)>,
}

/// The broker's defaults for a new topic.
#[derive(Clone, Copy, Debug)]
pub struct TopicDefaults {
    /// `num.partitions`.
    pub partitions: i32,
    /// `default.replication.factor`, if it is set.
    pub replication_factor: Option<i16>,
    /// The disk takes names that differ only in case for the same directory.
    pub ignores_case: bool,
}

/// The replication factor where nothing sets one, if so many brokers are registered.
pub const REPLICAS_DEFAULT: usize = 3;

/// Validates new topics with their ids. Returns the records that create them, and a result for each topic.
///
/// Each topic is checked against the image from before the request. As in Kafka, two topics whose names
/// collide only with each other are therefore both created.
///
/// The controller's settings in `node` determine whether a topic may be tiered.
pub fn create_topics(
    image: &Image,
    new: &[(NewTopic, Uuid)],
    defaults: TopicDefaults,
    node: &config::BrokerConfig,
) -> (Vec<Record>, Vec<Result<(), Refusal>>) {
    let mut records = Vec::new();
    let mut made = 0;
    let mut taken: BTreeMap<String, &str> = BTreeMap::new();
    if defaults.ignores_case {
        let names = image
            .topics()
            .map(|topic| topic.name.as_str())
            .chain([METADATA_TOPIC])
            .chain(crate::types::INTERNAL_TOPICS);
        taken.extend(names.map(|name| (name.to_ascii_lowercase(), name)));
    }
    let outcomes = new.iter().map(|(new, id)| {
        let topic = create_topic(image, new, defaults, *id)?;
        if defaults.ignores_case {
            let (name, other) = (&new.name, *taken.entry(new.name.to_ascii_lowercase()).or_insert(&new.name));
            if other != name {
                let why =
                    format!("Topic '{name}' collides with the topic {other}, because the disk ignores case.");
                return refuse(ErrorCode::InvalidTopicException, why);
            }
        }
        let configs = new.configs.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
        super::tiering::check_topic(image, &new.name, &configs.collect_tree(), node)?;
        let count = topic.iter().filter(|r| matches!(r, Record::Partition(_))).count();
        check_partition_limit(image, made + count)?;
        made += count;
        records.extend(topic);
        Ok(())
    });
    let outcomes = outcomes.collect();
    (records, outcomes)
}

fn create_topic(
    image: &Image,
    new: &NewTopic,
    defaults: TopicDefaults,
    id: Uuid,
) -> Result<Vec<Record>, Refusal> {
    let name = TopicName::new(&new.name).or_else(|why| refuse(ErrorCode::InvalidTopicException, why))?;
    if image.topic(&new.name).is_some() {
        return refuse(ErrorCode::TopicAlreadyExists, format!("Topic '{name}' already exists."));
    }
    if new.name == METADATA_TOPIC {
        return refuse(
            ErrorCode::TopicAuthorizationFailed,
            format!("Topic '{name}' is the internal metadata log and cannot be created by clients."),
        );
    }
    if let Some(other) = image.colliding_topic(&name) {
        return refuse(
            ErrorCode::InvalidTopicException,
            format!("Topic '{name}' collides with existing topic: {other}"),
        );
    }
    // If a key is repeated, the last value wins.
    let canonical = |(name, value): &(String, Option<String>)| {
        (name.clone(), value.as_ref().map(|value| config::canonical_topic_value(name, value)))
    };
    let configs: BTreeMap<String, Option<String>> = new.configs.iter().map(canonical).collect_tree();
    for (key, value) in &configs {
        let Some(value) = value else {
            return refuse(
                ErrorCode::InvalidConfig,
                format!("Null value not supported for topic configs: {key}"),
            );
        };
        config::check_topic(key, value).or_else(|e| refuse(ErrorCode::InvalidConfig, e.to_string()))?;
        check_share_state(&new.name, key, value)?;
    }
    let given = configs.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
    let given: BTreeMap<String, String> = given.collect_tree();
    config::check_together(&given).or_else(|e| refuse(ErrorCode::InvalidConfig, e.to_string()))?;
    let replicas = if new.assignments.is_empty() {
        let mut placed = computed_assignment(image, new, defaults, id)?;
        super::racks::even_out(image, &given, &mut placed);
        placed
    } else {
        given_assignment(image, new)?
    };
    let mut records = vec![Record::Topic(records::Topic { id: id.0.to_vec(), name: new.name.clone() })];
    let default_policy = if new.name == SHARE_STATE_TOPIC { "delete" } else { "compact" };
    // Without this policy, retention would remove offsets and transactions that are still needed.
    let policy = (is_internal(&new.name) && !given.contains_key(POLICY))
        .then(|| (POLICY.to_owned(), Some(default_policy.to_owned())));
    records.extend(configs.into_iter().chain(policy).map(|(name, value)| {
        Record::TopicConfig(records::TopicConfig { topic_id: id.0.to_vec(), name, value })
    }));
    for (index, nodes) in replicas.into_iter().enumerate() {
        records.push(partition(image, id, &given, PartitionIndex(index as i32), nodes)?);
    }
    Ok(records)
}

/// Returns the record for a new partition of a topic with this id and these settings.
///
/// The log is empty, so all active replicas start in sync. Those on full disks are left out if possible,
/// because they would block writes. If too few are in sync to commit, the rest are eligible, since they
/// trivially have all committed records.
fn partition(
    image: &Image,
    topic: Uuid,
    configs: &BTreeMap<String, String>,
    index: PartitionIndex,
    replicas: Vec<i32>,
) -> Result<Record, Refusal> {
    let mut in_sync: Vec<i32> = replicas.iter().copied().filter(|node| image.is_active(*node)).collect();
    if in_sync.iter().any(|node| image.has_room(*node)) {
        in_sync.retain(|node| image.has_room(*node));
    }
    let Some(leader) = in_sync.first().copied() else {
        return refuse(
            ErrorCode::InvalidReplicaAssignment,
            format!(
                "All brokers specified in the manual partition assignment for partition {index} are fenced or in controlled shutdown."
            ),
        );
    };
    let has_min_in_sync = image.min_in_sync_with(configs, replicas.len()) <= in_sync.len();
    let others = replicas.iter().copied().filter(|node| !has_min_in_sync && !in_sync.contains(node));
    Ok(Record::Partition(records::Partition {
        topic_id: topic.0.to_vec(),
        index: index.0,
        eligible: others.collect(),
        replicas,
        in_sync,
        leader,
        ..records::Partition::default()
    }))
}

/// Returns the starting position for a topic's replica placement. It comes from the topic id, so it is random
/// but stable.
fn start_of(id: Uuid) -> u64 {
    u64::from_be_bytes(*id.0.last_chunk().expect("an id has 16 bytes"))
}

fn computed_assignment(
    image: &Image,
    new: &NewTopic,
    defaults: TopicDefaults,
    id: Uuid,
) -> Result<Vec<Vec<i32>>, Refusal> {
    let count = if new.partitions == -1 { defaults.partitions } else { new.partitions };
    // Fenced brokers count, so that a restart does not lower the factor.
    let automatic = image.brokers().count().clamp(1, REPLICAS_DEFAULT) as i16;
    let factor = match new.replication_factor {
        -1 => defaults.replication_factor.unwrap_or(automatic),
        given => given,
    };
    if factor <= 0 {
        return refuse(
            ErrorCode::InvalidReplicationFactor,
            "Replication factor must be larger than 0, or -1 to use the default value.",
        );
    }
    if count <= 0 {
        return refuse(
            ErrorCode::InvalidPartitions,
            "Number of partitions was set to an invalid non-positive value.",
        );
    }
    // The error for too few brokers takes precedence over the one for too many partitions.
    place(image, 0, 1, factor as usize)?;
    check_count(image, count as usize)?;
    place(image, start_of(id), count as usize, factor as usize)
}

fn check_count(image: &Image, count: usize) -> Result<(), Refusal> {
    if PARTITIONS_PER_REQUEST_MAX < count {
        let why = format!(
            "Excessively large number of partitions per request: {count}, at most {PARTITIONS_PER_REQUEST_MAX}"
        );
        return refuse(ErrorCode::PolicyViolation, why);
    }
    check_partition_limit(image, count)
}

fn check_partition_limit(image: &Image, count: usize) -> Result<(), Refusal> {
    if PARTITIONS_MAX < image.partition_count() + count {
        return refuse(
            ErrorCode::PolicyViolation,
            format!("The cluster would have more than {PARTITIONS_MAX} partitions"),
        );
    }
    Ok(())
}

fn given_assignment(image: &Image, new: &NewTopic) -> Result<Vec<Vec<i32>>, Refusal> {
    if new.partitions != -1 {
        return refuse(
            ErrorCode::InvalidRequest,
            "A manual partition assignment was specified, but numPartitions was not set to -1.",
        );
    }
    if new.replication_factor != -1 {
        return refuse(
            ErrorCode::InvalidRequest,
            "A manual partition assignment was specified, but replication factor was not set to -1.",
        );
    }
    check_count(image, new.assignments.len())?;
    let assignments: BTreeMap<i32, &Vec<i32>> =
        new.assignments.iter().map(|(index, nodes)| (*index, nodes)).collect_tree();
    if assignments.len() < new.assignments.len() {
        return refuse(
            ErrorCode::InvalidReplicaAssignment,
            "Found multiple manual partition assignments for a partition",
        );
    }
    if !assignments.keys().copied().eq(0..assignments.len() as i32) {
        return refuse(
            ErrorCode::InvalidReplicaAssignment,
            "partitions should be a consecutive 0-based integer sequence",
        );
    }
    let factor = assignments[&0].len();
    for nodes in assignments.values() {
        check_replicas(image, nodes)?;
        if nodes.len() != factor {
            return refuse(
                ErrorCode::InvalidReplicaAssignment,
                "The manual partition assignment has partitions with different replication factors.",
            );
        }
    }
    Ok(assignments.into_values().cloned().collect())
}

fn check_replicas(image: &Image, nodes: &[i32]) -> Result<(), Refusal> {
    if nodes.is_empty() {
        return refuse(
            ErrorCode::InvalidReplicaAssignment,
            "The manual partition assignment includes an empty replica list.",
        );
    }
    let distinct: BTreeSet<&i32> = nodes.iter().collect_tree();
    if distinct.len() < nodes.len() {
        return refuse(
            ErrorCode::InvalidReplicaAssignment,
            "The manual partition assignment includes a broker more than once.",
        );
    }
    match nodes.iter().find(|n| image.broker(NodeId(**n)).is_none()) {
        Some(node) => {
            let why = format!(
                "The manual partition assignment includes broker {node}, but no such broker is registered."
            );
            refuse(ErrorCode::InvalidReplicaAssignment, why)
        }
        None => Ok(()),
    }
}

/// Returns the records that delete a topic.
pub fn delete_topic(topic: &TopicImage) -> Vec<Record> {
    vec![Record::RemoveTopic(records::RemoveTopic { id: topic.id.0.to_vec() })]
}

/// Returns the records that grow a topic to `count` partitions. `assignments` has the replicas of the new
/// partitions, if the client assigns them manually.
///
/// # Errors
/// The request is rejected, with Kafka's error code and a message.
pub fn create_partitions(
    image: &Image,
    name: &str,
    count: i32,
    assignments: Option<&[Vec<i32>]>,
) -> Result<Vec<Record>, Refusal> {
    let linked = image.topic(name).and_then(|topic| image.links().topic(name, topic.id));
    if linked.is_some_and(|linked| linked.is_following()) {
        return refuse(
            ErrorCode::PolicyViolation,
            format!("The topic {name} follows a link: add the partitions at its source."),
        );
    }
    add_partitions(image, name, count, assignments)
}

/// Works like [`create_partitions`], also for a topic that follows a link.
pub(super) fn add_partitions(
    image: &Image,
    name: &str,
    count: i32,
    assignments: Option<&[Vec<i32>]>,
) -> Result<Vec<Record>, Refusal> {
    let Some(topic) = image.topic(name) else {
        // Kafka returns no error message here.
        return refuse(ErrorCode::UnknownTopicOrPartition, "");
    };
    if is_internal(name) {
        let why = format!(
            "Cannot add partitions to {name}: groups and transactions are mapped by the partition count \
             and would lose their committed state."
        );
        return refuse(ErrorCode::InvalidPartitions, why);
    }
    let have = topic.partitions.len() as i32;
    if count == have {
        return refuse(ErrorCode::InvalidPartitions, format!("Topic already has {have} partition(s)."));
    }
    if count < have {
        let why =
            format!("The topic {name} currently has {have} partition(s); {count} would not be an increase.");
        return refuse(ErrorCode::InvalidPartitions, why);
    }
    let added = (count - have) as usize;
    check_count(image, added)?;
    // During a reassignment, `replicas` includes both the old and the new replicas.
    let factor = topic.partitions.first().map_or(1, |p| p.replicas.len().saturating_sub(p.removing.len()));
    let replicas: Vec<Vec<i32>> = match assignments {
        None => {
            let mut placed = place(image, start_of(topic.id).wrapping_add(have as u64), added, factor)?;
            super::racks::even_out(image, &topic.configs, &mut placed);
            placed
        }
        Some(given) => {
            if given.len() != added {
                let why = format!(
                    "Attempted to add {added} additional partition(s), but only {} assignment(s) were specified.",
                    given.len()
                );
                return refuse(ErrorCode::InvalidReplicaAssignment, why);
            }
            given.iter().try_for_each(|nodes| check_replicas(image, nodes))?;
            if let Some(nodes) = given.iter().find(|nodes| nodes.len() != factor) {
                let why = format!(
                    "The manual partition assignment includes a partition with {} replica(s), but the existing \
                     partitions of {name} have {factor}.",
                    nodes.len()
                );
                return refuse(ErrorCode::InvalidReplicaAssignment, why);
            }
            given.to_vec()
        }
    };
    let new = replicas.into_iter().enumerate();
    new.map(|(at, nodes)| partition(image, topic.id, &topic.configs, PartitionIndex(have + at as i32), nodes))
        .collect()
}

/// Allocates the next block of producer ids. Returns the first id and the record to append.
pub fn allocate_producer_ids(image: &Image) -> (ProducerId, Record) {
    let first = image.next_producer_id();
    (ProducerId(first), Record::ProducerIds(records::ProducerIds { next: first + PRODUCER_ID_BLOCK }))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULTS: TopicDefaults =
        TopicDefaults { partitions: 2, replication_factor: Some(1), ignores_case: false };

    fn image() -> Image {
        let mut image = Image::default();
        let broker = records::RegisterBroker { node: 1, incarnation: vec![0; 16], ..Default::default() };
        image.replay(&Record::RegisterBroker(broker));
        for record in create_topic(&image, &topic("a.b", 3, 1), DEFAULTS, Uuid([7; 16])).unwrap() {
            image.replay(&record);
        }
        image
    }

    fn topic(name: &str, partitions: i32, replication_factor: i16) -> NewTopic {
        NewTopic { name: name.into(), partitions, replication_factor, ..NewTopic::default() }
    }

    #[test]
    fn an_internal_topic_that_is_made_by_hand_is_compacted() {
        let (mut image, name) = (image(), "__consumer_offsets");
        let (records, _) = create_topics(
            &image,
            &[(topic(name, 1, 1), Uuid([9; 16]))],
            DEFAULTS,
            &config::BrokerConfig::default(),
        );
        records.iter().for_each(|record| image.replay(record));
        assert_eq!(image.topic(name).unwrap().configs[POLICY], "compact");
    }

    #[test]
    fn names_that_differ_only_in_case_collide_only_on_such_a_disk() {
        let new = ["A.b", "__CLUSTER_METADATA", "__Consumer_Offsets", "c", "C", "__consumer_offsets"];
        let new = Vec::from_iter((10..).zip(new).map(|(id, name)| (topic(name, 1, 1), Uuid([id; 16]))));
        for (ignores_case, expected) in [(false, [true; 6]), (true, [false, false, false, true, false, true])]
        {
            let defaults = TopicDefaults { ignores_case, ..DEFAULTS };
            let (_, outcomes) = create_topics(&image(), &new, defaults, &config::BrokerConfig::default());
            assert_eq!(Vec::from_iter(outcomes.iter().map(Result::is_ok)), expected);
        }
    }

    #[test]
    fn a_topic_that_cannot_be_is_refused_with_kafkas_code() {
        let code = |new: NewTopic| {
            create_topic(&image(), &new, DEFAULTS, Uuid([1; 16])).map(|r| r.len()).map_err(|r| r.code.code())
        };
        assert_eq!(code(topic("a", -1, -1)), Ok(3));
        assert_eq!(code(topic("a/b", 1, 1)), Err(17));
        assert_eq!(code(topic("a_b", 1, 1)), Err(17));
        assert_eq!(code(topic("a.b", 1, 1)), Err(36));
        assert_eq!(code(topic("a", 0, 1)), Err(37));
        assert_eq!(code(topic("a", i32::MAX, 1)), Err(44));
        assert_eq!(code(topic("a", 1, 3)), Err(38));
        assert_eq!(code(topic("a", 1, 0)), Err(38));
        let with = |key: &str, value: Option<&str>| NewTopic {
            configs: vec![(key.into(), value.map(str::to_owned))],
            ..topic("a", 1, 1)
        };
        assert_eq!(code(with("segment.bytes", Some("14"))), Err(40));
        assert_eq!(code(with("nonsense", Some("1"))), Err(40));
        assert_eq!(code(with("segment.bytes", None)), Err(40));
        let placed = |assignments: &[(i32, &[i32])]| NewTopic {
            assignments: assignments.iter().map(|(p, nodes)| (*p, nodes.to_vec())).collect(),
            ..topic("a", -1, -1)
        };
        assert_eq!(code(placed(&[(0, &[1]), (1, &[1])])), Ok(3));
        for wrong in [
            placed(&[(1, &[1])]),
            placed(&[(0, &[2])]),
            placed(&[(0, &[1, 1])]),
            placed(&[(0, &[])]),
            placed(&[(0, &[1]), (0, &[1])]),
        ] {
            assert_eq!(code(wrong), Err(39));
        }
    }

    #[test]
    fn a_new_incarnation_raises_the_epochs_of_what_it_leads() {
        let mut image = image();
        assert_eq!(image.topic("a.b").unwrap().partitions[2].leader_epoch.0, 0);
        image.replay(&Record::RegisterBroker(records::RegisterBroker {
            node: 1,
            incarnation: vec![1; 16],
            ..Default::default()
        }));
        assert_eq!(image.topic("a.b").unwrap().partitions[2].leader_epoch.0, 1);
    }

    #[test]
    fn partitions_only_grow() {
        let code = |count, nodes: Option<&[Vec<i32>]>| {
            create_partitions(&image(), "a.b", count, nodes).map(|r| r.len()).map_err(|r| r.code.code())
        };
        assert_eq!((code(5, None), code(3, None), code(2, None)), (Ok(2), Err(37), Err(37)));
        assert_eq!(
            (code(4, Some(&[vec![1]])), code(4, Some(&[])), code(20_000, None)),
            (Ok(1), Err(39), Err(44))
        );
    }

    #[test]
    fn added_partitions_have_the_replication_factor_of_their_topic() {
        let mut image = image();
        let broker = records::RegisterBroker { node: 2, incarnation: vec![0; 16], ..Default::default() };
        image.replay(&Record::RegisterBroker(broker));
        assert!(create_partitions(&image, "a.b", 5, Some(&[vec![1], vec![2]])).is_ok());
        let refused = create_partitions(&image, "a.b", 5, Some(&[vec![1], vec![1, 2]])).unwrap_err();
        assert_eq!(refused.code, ErrorCode::InvalidReplicaAssignment);
    }

    #[test]
    fn topics_are_validated_against_the_image_before_the_request() {
        let mut image = image();
        let new = |name: &str, id| (topic(name, 1, 1), Uuid([id; 16]));
        let new = [new("c.d", 1), new("c_d", 2), new("a_b", 3), new("a", 4)];
        let (records, outcomes) = create_topics(&image, &new, DEFAULTS, &config::BrokerConfig::default());
        let codes: Vec<_> = outcomes.into_iter().map(|o| o.map_err(|r| r.code.code())).collect();
        assert_eq!(codes, [Ok(()), Ok(()), Err(17), Ok(())]);
        records.iter().for_each(|record| image.replay(record));
        assert_eq!(image.topics().map(|t| t.name.as_str()).collect::<Vec<_>>(), ["a", "a.b", "c.d", "c_d"]);
        let name = TopicName::new("c_d").unwrap();
        for left in [Some("c_d"), None] {
            let first = image.colliding_topic(&name).unwrap();
            let records = delete_topic(image.topic(first.as_str()).unwrap());
            records.iter().for_each(|record| image.replay(record));
            assert_eq!(image.colliding_topic(&name).map(TopicName::as_str), left);
        }
    }

    #[test]
    fn requests_do_not_outgrow_the_cluster() {
        let image = image();
        let many = |count| -> Vec<_> {
            (0..count).map(|i| (topic(&format!("t{i}"), 9_999, 1), Uuid([i as u8; 16]))).collect()
        };
        let (_, outcomes) = create_topics(&image, &many(21), DEFAULTS, &config::BrokerConfig::default());
        assert_eq!(outcomes.iter().filter(|o| o.is_ok()).count(), 20);
    }
}
