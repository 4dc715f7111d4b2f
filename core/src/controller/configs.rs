//! Changes to the dynamic settings of topics, brokers, groups and client metrics subscriptions, either
//! incremental (KIP-339) or as a full replacement.

use std::collections::BTreeMap;

use super::{
    Image, Refusal, TopicImage, client_metrics,
    image::{BROKER, GROUP, MIN_IN_SYNC, SUBSCRIPTION, UNCLEAN},
    partitions::{elect_unclean, recount_eligible},
    records::{self, Feature, Record},
    refuse,
};
use crate::{
    collect::CollectTree,
    config::{self, BrokerConfig, Kind, Setting},
    errors::ErrorCode,
    limits::STRING_LENGTH_MAX_BYTES,
    types::{NodeId, TopicName, is_internal},
};

pub(super) const POLICY: &str = "cleanup.policy";
/// The one internal topic that is not compacted: its coordinator truncates it.
pub(super) const SHARE_STATE_TOPIC: &str = "__share_group_state";

/// Refuses a setting with which compaction or retention would remove the state of share groups.
pub(super) fn check_share_state(topic: &str, name: &str, value: &str) -> Result<(), Refusal> {
    let needed = match name {
        POLICY => "delete",
        "retention.ms" | "retention.bytes" => "-1",
        _ => value,
    };
    if topic == SHARE_STATE_TOPIC && value != needed {
        let why = format!(
            "{topic} must have {name}={needed}: any other value would remove the positions of share groups."
        );
        return refuse(ErrorCode::InvalidConfig, why);
    }
    Ok(())
}

/// A change to a setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// The new value.
    Set(String),
    /// Reverts to the default: the broker's value for a topic, or the configuration file's value for a
    /// broker.
    Delete,
    /// Items to add to the setting's list, separated by commas.
    Append(String),
    /// Items to remove from the setting's list, separated by commas.
    Subtract(String),
}

/// The resource that settings belong to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject<'a> {
    /// The topic of this name.
    Topic(&'a str),
    /// A broker, or all of them.
    Broker(Option<NodeId>),
    /// The named group, with the broker settings that limit the group's values.
    Group(&'a str, &'a BrokerConfig),
    /// The named client metrics subscription.
    ClientMetrics(&'a str),
}

impl Subject<'_> {
    /// Returns the resource's current settings.
    fn configs<'a>(&self, image: &'a Image) -> Option<&'a BTreeMap<String, String>> {
        match self {
            Subject::Topic(name) => image.topic(name).map(|topic| &topic.configs),
            Subject::Broker(node) => Some(image.broker_configs(*node)),
            Subject::Group(name, _) => Some(image.group_configs(name)),
            Subject::ClientMetrics(name) => Some(image.client_metrics(name)),
        }
    }

    fn setting(&self, name: &str) -> Option<&'static Setting> {
        match self {
            Subject::Topic(_) => config::topic_setting(name),
            Subject::Broker(_) => config::broker_setting(name),
            Subject::Group(..) => config::group_setting(name),
            // Kafka does not support appending to or subtracting from these settings.
            Subject::ClientMetrics(_) => None,
        }
    }
}

/// Validates incremental changes and returns their records. Other settings are unaffected.
///
/// # Errors
/// Returns Kafka's error code and a message. The checks run in Kafka's order: unsupported operation, invalid
/// topic name or broker, invalid value, unknown topic.
pub fn alter_configs(
    image: &Image,
    subject: Subject<'_>,
    changes: &[(String, ConfigChange)],
) -> Result<Vec<Record>, Refusal> {
    let mut values = Values::new();
    for (name, change) in changes {
        let now = subject.configs(image).and_then(|configs| configs.get(name));
        let setting = subject.setting(name);
        let value = match change {
            ConfigChange::Set(value) => Some(value.clone()),
            ConfigChange::Delete => None,
            ConfigChange::Append(items) => Some(edited(name, setting, now, Edit::Append, items)?),
            ConfigChange::Subtract(items) => Some(edited(name, setting, now, Edit::Subtract, items)?),
        };
        values.insert(name.clone(), value);
    }
    record(image, subject, values)
}

/// Rejects appending to or subtracting from a cleanup policy that is inherited from `broker`. As in Kafka,
/// such an edit starts from the built-in default `delete`, so retention would remove records that the
/// inherited policy retains.
///
/// # Errors
/// One of `changes` edits an inherited policy.
pub fn check_inherited_policy(
    image: &Image,
    subject: Subject<'_>,
    changes: &[(String, ConfigChange)],
    broker: &BrokerConfig,
) -> Result<(), Refusal> {
    // A controller-only node does not apply dynamic broker settings to its own configuration.
    let for_all = image.broker_configs(None).get("log.cleanup.policy").map(String::as_str);
    let inherited = for_all.or(broker.get("log.cleanup.policy")).unwrap_or("delete").trim();
    for (name, change) in changes {
        let is_edit = matches!(change, ConfigChange::Append(_) | ConfigChange::Subtract(_));
        let is_policy = matches!(name.as_str(), POLICY | "log.cleanup.policy");
        let is_inherited = subject.configs(image).is_some_and(|own| !own.contains_key(name));
        if is_edit && is_policy && is_inherited && inherited != "delete" {
            let why =
                format!("{name} inherits '{inherited}' from the broker's settings: set the whole value.");
            return refuse(ErrorCode::InvalidConfig, why);
        }
    }
    Ok(())
}

/// Returns the records that replace all of a resource's settings. Omitted settings revert to their defaults.
///
/// # Errors
/// As [`alter_configs`].
pub fn replace_configs(
    image: &Image,
    subject: Subject<'_>,
    configs: &[(String, String)],
) -> Result<Vec<Record>, Refusal> {
    let own = subject.configs(image).into_iter().flat_map(BTreeMap::keys);
    let mut values: Values = own.map(|name| (name.clone(), None)).collect_tree();
    values.extend(configs.iter().map(|(name, value)| (name.clone(), Some(value.clone()))));
    record(image, subject, values)
}

/// New values; `None` is the default.
type Values = BTreeMap<String, Option<String>>;

#[derive(Clone, Copy)]
enum Edit {
    Append,
    Subtract,
}

/// Returns a list setting's value after appending or subtracting the items in `given`.
fn edited(
    name: &str,
    setting: Option<&Setting>,
    now: Option<&String>,
    edit: Edit,
    given: &str,
) -> Result<String, Refusal> {
    let Some(setting) = setting.filter(|setting| setting.kind == Kind::List) else {
        let verb = if matches!(edit, Edit::Append) { "APPEND" } else { "SUBTRACT" };
        let why = format!("Can't {verb} to key {name} because its type is not LIST.");
        return refuse(ErrorCode::InvalidConfig, why);
    };
    let now = now.map_or(setting.default.unwrap_or_default(), String::as_str);
    let mut items: Vec<&str> = now.split(',').map(str::trim).filter(|item| !item.is_empty()).collect();
    for item in given.split(',') {
        let at = items.iter().position(|other| *other == item);
        match (edit, at) {
            (Edit::Append, None) => items.push(item),
            (Edit::Subtract, Some(at)) => drop(items.remove(at)),
            (Edit::Append, Some(_)) | (Edit::Subtract, None) => {}
        }
    }
    let value = items.join(",");
    if STRING_LENGTH_MAX_BYTES < value.len() {
        let why = format!(
            "{name} would have {} bytes: a value has at most {STRING_LENGTH_MAX_BYTES}.",
            value.len()
        );
        return refuse(ErrorCode::InvalidConfig, why);
    }
    Ok(value)
}

/// Validates `values` and returns the records that set them.
fn record(image: &Image, subject: Subject<'_>, values: Values) -> Result<Vec<Record>, Refusal> {
    match subject {
        Subject::Topic(topic) => record_topic(image, topic, values),
        Subject::Broker(node) => record_broker(image, node, values),
        Subject::Group(name, broker) => record_group(image, name, broker, values),
        Subject::ClientMetrics(name) => record_client_metrics(image, name, values),
    }
}

fn record_group(
    image: &Image,
    group: &str,
    broker: &BrokerConfig,
    values: Values,
) -> Result<Vec<Record>, Refusal> {
    if group.is_empty() {
        return refuse(ErrorCode::InvalidRequest, "Default group resources are not allowed.");
    }
    for (name, value) in values.iter().filter_map(|(name, value)| Some((name, value.as_ref()?))) {
        config::check_group(broker, name, value).or_else(|e| refuse(ErrorCode::InvalidConfig, e.why))?;
        if name == config::share::ORDERED
            && value.eq_ignore_ascii_case("true")
            && image.feature(Feature::VERSION) < Feature::VERSION_ORDERED_QUEUES
        {
            let why = "Ordered queues need format version 7: finalize the upgrade first.";
            return refuse(ErrorCode::UnsupportedVersion, why);
        }
    }
    Ok(changed(GROUP, group, image.group_configs(group), values))
}

fn record_client_metrics(image: &Image, subscription: &str, values: Values) -> Result<Vec<Record>, Refusal> {
    if subscription.is_empty() {
        return refuse(ErrorCode::InvalidRequest, "Subscription name can't be empty");
    }
    for (name, value) in values.iter().filter_map(|(name, value)| Some((name, value.as_ref()?))) {
        client_metrics::check(name, value)?;
    }
    Ok(changed(SUBSCRIPTION, subscription, image.client_metrics(subscription), values))
}

/// Returns a record for each value that differs from the current one in `now`.
fn changed(kind: i32, name: &str, now: &BTreeMap<String, String>, values: Values) -> Vec<Record> {
    let changed = values.into_iter().filter(|(name, value)| now.get(name) != value.as_ref());
    let record = |(setting, value)| {
        let resource = name.to_owned();
        Record::Config(records::Config { resource_type: kind, resource, name: setting, value })
    };
    changed.map(record).collect()
}

fn record_topic(image: &Image, topic: &str, values: Values) -> Result<Vec<Record>, Refusal> {
    if topic.is_empty() {
        return refuse(ErrorCode::InvalidRequest, "Default topic resources are not allowed.");
    }
    TopicName::new(topic).or_else(|why| refuse(ErrorCode::InvalidTopicException, why))?;
    let canonical = |(name, value): (String, Option<String>)| {
        let value = value.map(|value| config::canonical_topic_value(&name, &value));
        (name, value)
    };
    let values: Values = values.into_iter().map(canonical).collect_tree();
    for (name, value) in &values {
        // Validate only changed values: an earlier release may have accepted ones that are now invalid, and
        // deleting an unknown setting has no effect.
        let now = image.topic(topic).and_then(|topic| topic.configs.get(name));
        if let Some(value) = value.as_ref().filter(|value| now != Some(value)) {
            config::check_topic(name, value).or_else(|e| refuse(ErrorCode::InvalidConfig, e.to_string()))?;
            check_share_state(topic, name, value)?;
        }
    }
    let Some(topic) = image.topic(topic) else {
        return refuse(ErrorCode::UnknownTopicOrPartition, format!("The topic '{topic}' does not exist."));
    };
    let is_dropped = topic.configs.contains_key(POLICY) && values.get(POLICY) == Some(&None);
    if is_dropped && is_internal(topic.name.as_str()) {
        let why = format!(
            "{} would lose its {POLICY}, and retention would then remove records that are still needed: \
             include that setting too.",
            topic.name
        );
        return refuse(ErrorCode::InvalidConfig, why);
    }
    let (is_recounted, is_elected) = (values.contains_key(MIN_IN_SYNC), values.contains_key(UNCLEAN));
    let changed = values.into_iter().filter(|(name, value)| topic.configs.get(name) != value.as_ref());
    let config = |(name, value)| {
        Record::TopicConfig(records::TopicConfig { topic_id: topic.id.0.to_vec(), name, value })
    };
    let mut records: Vec<Record> = changed.map(config).collect();
    let mut then = image.clone();
    records.iter().for_each(|record| then.replay(record));
    let decide = |then: &Image, decide: fn(&Image, &TopicImage) -> Vec<Record>| {
        then.topic_by_id(topic.id).map_or(Vec::new(), |topic| decide(then, topic))
    };
    let configs = then.topic_by_id(topic.id).map(|topic| &topic.configs);
    configs
        .map_or(Ok(()), config::check_together)
        .or_else(|e| refuse(ErrorCode::InvalidConfig, e.to_string()))?;
    if is_recounted {
        let recounted = decide(&then, recount_eligible);
        recounted.iter().for_each(|record| then.replay(record));
        records.extend(recounted);
    }
    if is_elected {
        records.extend(decide(&then, elect_unclean));
    }
    Ok(records)
}

fn record_broker(image: &Image, node: Option<NodeId>, values: Values) -> Result<Vec<Record>, Refusal> {
    if let Some(unknown) = node.filter(|node| image.broker(*node).is_none()) {
        let known: Vec<String> = image.brokers().map(|broker| broker.node.to_string()).collect();
        let why = format!("There is no broker {unknown}: the brokers are {}.", known.join(", "));
        return refuse(ErrorCode::InvalidRequest, why);
    }
    for (name, value) in values.iter().filter_map(|(name, value)| Some((name, value.as_ref()?))) {
        config::check_running(name, value).or_else(|e| refuse(ErrorCode::InvalidRequest, e.to_string()))?;
        if let (MIN_IN_SYNC | UNCLEAN, Some(node)) = (name.as_str(), node) {
            let why =
                format!("{name}: controllers use it: set it for all brokers, not for broker {node} alone.");
            return refuse(ErrorCode::InvalidConfig, why);
        }
    }
    let trimmed = values.into_iter().map(|(name, value)| (name, value.map(|value| value.trim().to_owned())));
    let name = node.map_or(String::new(), |node| node.to_string());
    let mut records = changed(BROKER, &name, image.broker_configs(node), trimmed.collect_tree());
    if records.is_empty() {
        return Ok(records);
    }
    let mut then = image.clone();
    records.iter().for_each(|record| then.replay(record));
    if then.broker_configs(None).get(MIN_IN_SYNC) != image.broker_configs(None).get(MIN_IN_SYNC) {
        let recounted: Vec<Record> = then.topics().flat_map(|topic| recount_eligible(&then, topic)).collect();
        recounted.iter().for_each(|record| then.replay(record));
        records.extend(recounted);
    }
    if then.default_unclean() != image.default_unclean() {
        records.extend(then.topics().flat_map(|topic| elect_unclean(&then, topic)));
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image() -> Image {
        let mut image = Image::default();
        let (id, config) = (vec![7; 16], |name: &str, value: &str| {
            Record::TopicConfig(records::TopicConfig {
                topic_id: vec![7; 16],
                name: name.into(),
                value: Some(value.into()),
            })
        });
        image.replay(&Record::RegisterBroker(records::RegisterBroker {
            node: 1,
            incarnation: vec![0; 16],
            ..Default::default()
        }));
        image.replay(&Record::Topic(records::Topic { id: id.clone(), name: "t".into() }));
        image.replay(&config("cleanup.policy", "compact"));
        image.replay(&config("retention.ms", "5"));
        image.replay(&Record::Partition(records::Partition {
            topic_id: id,
            replicas: vec![1, 2],
            in_sync: vec![1],
            eligible: vec![2],
            leader: 1,
            ..Default::default()
        }));
        image
    }

    fn after(records: Result<Vec<Record>, Refusal>) -> Result<Vec<(String, String)>, i16> {
        let mut image = image();
        records.map_err(|refusal| refusal.code.code())?.iter().for_each(|record| image.replay(record));
        Ok(image.topic("t").unwrap().configs.clone().into_iter().collect())
    }

    fn changed(name: &str, change: ConfigChange) -> Result<Vec<(String, String)>, i16> {
        after(alter_configs(&image(), Subject::Topic("t"), &[(name.into(), change)]))
    }

    fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect()
    }

    #[test]
    fn settings_change_one_by_one() {
        let set = ConfigChange::Set("9".into());
        assert_eq!(
            changed("retention.ms", set),
            Ok(pairs(&[("cleanup.policy", "compact"), ("retention.ms", "9")]))
        );
        assert_eq!(
            changed("retention.ms", ConfigChange::Delete),
            Ok(pairs(&[("cleanup.policy", "compact")]))
        );
        let policy = |change| Ok(changed("cleanup.policy", change)?[0].1.clone());
        assert_eq!(policy(ConfigChange::Append("delete".into())), Ok("compact,delete".into()));
        assert_eq!(policy(ConfigChange::Append("compact".into())), Ok("compact".into()));
        assert_eq!(policy(ConfigChange::Append("burn".into())), Err(40));
        assert_eq!(changed("retention.ms", ConfigChange::Append("9".into())), Err(40));
        assert_eq!(changed("retention.ms", ConfigChange::Set("x".into())), Err(40));
        assert_eq!(changed("nonsense", ConfigChange::Set("1".into())), Err(40));
        assert_eq!(changed("nonsense", ConfigChange::Delete).map(|all| all.len()), Ok(2));
        assert_eq!(after(alter_configs(&image(), Subject::Topic("u"), &[])), Err(3));
    }

    /// Cloning the whole image for each topic would block the controller for 15 s when 5,000 topics change.
    #[test]
    fn a_change_of_one_topic_takes_no_longer_among_many() {
        let took = |others: u32| {
            let mut image = image();
            for n in 0..others {
                let id = [&n.to_be_bytes()[..], &[0; 12]].concat();
                image.replay(&Record::Topic(records::Topic { id, name: format!("other-{n}") }));
            }
            let change = [(MIN_IN_SYNC.to_owned(), ConfigChange::Set("2".into()))];
            #[allow(clippy::disallowed_methods)]
            let once = |_| {
                let began = std::time::Instant::now();
                assert!(alter_configs(&image, Subject::Topic("t"), &change).is_ok());
                began.elapsed()
            };
            (0..100).map(once).min().unwrap()
        };
        assert!(took(5_000) < 10 * took(0));
    }

    /// If replacing all settings dropped the policy, retention would delete committed offsets.
    #[test]
    fn the_clusters_own_topics_lose_no_policy_in_passing() {
        let (mut image, id, name) = (image(), vec![8; 16], "__consumer_offsets");
        image.replay(&Record::Topic(records::Topic { id, name: name.into() }));
        let compact = pairs(&[(POLICY, "compact")]);
        replace_configs(&image, Subject::Topic(name), &compact).unwrap().iter().for_each(|r| image.replay(r));
        assert_eq!(
            after(replace_configs(&image, Subject::Topic(name), &pairs(&[(MIN_IN_SYNC, "2")]))),
            Err(40)
        );
        assert!(
            replace_configs(&image, Subject::Topic(name), &pairs(&[(MIN_IN_SYNC, "2"), (POLICY, "compact")]))
                .is_ok()
        );
    }

    #[test]
    fn omitted_settings_revert_to_the_broker_default() {
        let replaced = replace_configs(&image(), Subject::Topic("t"), &pairs(&[("segment.ms", "10")]));
        assert_eq!(after(replaced), Ok(pairs(&[("segment.ms", "10")])));
    }

    #[test]
    fn replicas_stay_eligible_while_nothing_commits() {
        let eligible = |min: &str| {
            let mut image = image();
            let change = [("min.insync.replicas".to_owned(), ConfigChange::Set(min.into()))];
            alter_configs(&image, Subject::Topic("t"), &change)
                .unwrap()
                .iter()
                .for_each(|record| image.replay(record));
            image.topic("t").unwrap().partitions[0].eligible.clone()
        };
        assert_eq!((eligible("2"), eligible("1")), (vec![2], vec![]));
    }

    #[test]
    fn a_partition_without_a_leader_gets_one_once_it_may_lack_records() {
        let mut image = image();
        let broker = |node| {
            Record::RegisterBroker(records::RegisterBroker {
                node,
                incarnation: vec![0; 16],
                newest_kind: records::NEWEST_KIND,
                ..Default::default()
            })
        };
        let partition = records::Partition {
            topic_id: vec![8; 16],
            replicas: vec![2, 3],
            in_sync: vec![2],
            leader: -1,
            ..Default::default()
        };
        image.replay(&broker(1));
        image.replay(&broker(3));
        image.replay(&Record::Topic(records::Topic { id: vec![8; 16], name: "u".into() }));
        image.replay(&Record::Partition(partition));
        let allows = [(UNCLEAN.to_owned(), ConfigChange::Set("true".into()))];
        for subject in [Subject::Topic("u"), Subject::Broker(None)] {
            let mut then = image.clone();
            alter_configs(&image, subject, &allows).unwrap().iter().for_each(|record| then.replay(record));
            assert_eq!(then.topic("u").unwrap().partitions[0].leader, Some(NodeId(3)), "{subject:?}");
        }
    }

    #[test]
    fn settings_of_running_brokers_are_kept_and_count_for_topics_without_their_own() {
        let mut image = image();
        let set = |name: &str, value: &str| [(name.to_owned(), ConfigChange::Set(value.to_owned()))];
        let all = Subject::Broker(None);
        for (node, name, value) in [
            (None, "log.retention.ms", "x"),
            (None, "log.retention.hours", "5"),
            (None, "nonsense", "5"),
            (Some(NodeId(1)), "min.insync.replicas", "2"),
            (Some(NodeId(7)), "log.retention.ms", "5"),
        ] {
            assert!(alter_configs(&image, Subject::Broker(node), &set(name, value)).is_err(), "{name}");
        }
        let change = set("min.insync.replicas", "2");
        let records = alter_configs(&image, all, &change).unwrap();
        records.iter().for_each(|record| image.replay(record));
        assert_eq!((image.default_min_in_sync(3), records.len()), (2, 1));
        assert_eq!(alter_configs(&image, all, &change), Ok(Vec::new()));
        let mut restored = Image::default();
        image.snapshot().iter().for_each(|record| restored.replay(record));
        assert_eq!(restored, image);
        let records = replace_configs(&image, all, &[]).unwrap();
        records.iter().for_each(|record| image.replay(record));
        assert!(image.broker_configs(None).is_empty());
    }

    /// A longer value would not fit in a response, and would crash the broker that describes it.
    #[test]
    fn a_list_does_not_grow_beyond_a_string_of_the_wire() {
        let (name, half) = ("leader.replication.throttled.replicas", |item: &str| item.repeat(17_000));
        let grown = edited(name, config::topic_setting(name), Some(&half("1")), Edit::Append, &half("2"));
        assert_eq!(grown.unwrap_err().code, ErrorCode::InvalidConfig);
    }

    #[test]
    fn a_policy_that_is_inherited_gets_no_deletion_by_an_edit() {
        let changes = [("log.cleanup.policy".to_owned(), ConfigChange::Append("compact".into()))];
        let check =
            |broker: &BrokerConfig| check_inherited_policy(&image(), Subject::Broker(None), &changes, broker);
        let mut broker = BrokerConfig::default();
        assert_eq!(check(&broker), Ok(()));
        broker.set("log.cleanup.policy", "compact").unwrap();
        assert!(check(&broker).is_err());
    }
}
