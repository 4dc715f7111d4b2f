//! The settings of share groups, typed: the broker's, and those in force for one group.

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

use crate::acl::Requester;
pub use crate::config::share::ORDERED;
use crate::{
    config::{
        BrokerConfig, group_bounds, group_setting,
        share::{DEAD_LETTER_PREFIX, DEAD_LETTER_TOPIC, check_dead_letter_topic, reset_duration_ms},
    },
    controller::{Image, TopicImage},
};

/// The topic whose partitions are the shards of the share coordinator.
pub const STATE_TOPIC: &str = "__share_group_state";

/// A broker's settings for all share groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareBrokerConfig {
    /// The maximum number of members of a group.
    pub members_max: usize,
    /// The maximum number of share sessions on this broker.
    pub sessions_max: usize,
    /// How many updates of a share partition's state may follow a snapshot before the next one is written.
    pub updates_per_snapshot: u32,
    /// How long the share coordinator waits for a write to be replicated.
    pub write_timeout: Duration,
    /// Whether a missing dead-letter topic is created.
    pub creates_dead_letter_topics: bool,
    /// Gives the defaults and bounds of the groups' settings.
    config: Arc<BrokerConfig>,
}

impl ShareBrokerConfig {
    /// Reads the settings.
    pub fn new(config: &BrokerConfig) -> ShareBrokerConfig {
        ShareBrokerConfig {
            members_max: config.number("group.share.max.size") as usize,
            sessions_max: config.number("group.share.max.share.sessions") as usize,
            updates_per_snapshot: config.number("share.coordinator.snapshot.update.records.per.snapshot")
                as u32,
            write_timeout: Duration::from_millis(config.number("share.coordinator.write.timeout.ms") as u64),
            creates_dead_letter_topics: config.boolean("errors.deadletterqueue.auto.create.topics.enable"),
            config: Arc::new(config.clone()),
        }
    }

    /// The topic for the letters of a group that has named none.
    pub fn default_dead_letter_topic(&self, group: &str) -> String {
        default_dead_letter_topic(self.config.get(DEAD_LETTER_PREFIX).unwrap_or_default(), group)
    }

    /// Checks that dead letters may be written to the topic `name`, and returns it unless it is missing.
    ///
    /// # Errors
    /// A sentence with the cause and the remedy. The prefix may have changed since a group named the topic.
    pub fn dead_letter_topic<'a>(
        &self,
        image: &'a Image,
        name: &str,
    ) -> Result<Option<&'a TopicImage>, String> {
        check_dead_letter_topic(self.config.get(DEAD_LETTER_PREFIX).unwrap_or_default(), name)?;
        let Some(topic) = image.topic(name) else { return Ok(None) };
        if topic.configs.get(ACCEPTS_DEAD_LETTERS).is_some_and(|value| value == "true") {
            Ok(Some(topic))
        } else {
            Err(format!(
                "The topic '{name}' does not accept dead letters: set {ACCEPTS_DEAD_LETTERS}=true on it."
            ))
        }
    }
}

impl Default for ShareBrokerConfig {
    fn default() -> ShareBrokerConfig {
        ShareBrokerConfig::new(&BrokerConfig::default())
    }
}

/// The prefix and the group's name, as far as a topic's name can hold that.
pub fn default_dead_letter_topic(prefix: &str, group: &str) -> String {
    // Otherwise a client could have any topic created, by the name of its group.
    let prefix = if prefix.is_empty() { "dlq." } else { prefix };
    let plain = |c: char| if c.is_ascii_alphanumeric() || "._-".contains(c) { c } else { '_' };
    prefix.chars().chain(group.chars()).map(plain).take(249).collect()
}

/// Whether a group's own settings leave the choice of a dead-letter topic to the broker. An empty name turns letters off.
pub fn leaves_letters_to_broker(own: &BTreeMap<String, String>) -> bool {
    !own.contains_key(DEAD_LETTER_TOPIC)
}

/// The setting that a dead-letter topic must have at `true`.
pub const ACCEPTS_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";

/// The group's setting with the topics whose retention and compaction wait for it.
pub const RETAINED_TOPICS: &str = "ottla.share.retained.topics";
/// The group's setting for [`ShareGroupConfig::member_records_max`].
pub const MEMBER_RECORDS_MAX: &str = "ottla.share.member.max.records";
/// The group's setting for [`ShareGroupConfig::assigns_all`].
pub const ASSIGNS_ALL: &str = "ottla.share.assign.all.partitions";
/// The group's setting for [`ShareGroupConfig::blocks_on_failure`].
pub const BLOCK_ON_FAILURE: &str = "ottla.share.ordered.block.on.failure";
/// Stored among a group's settings, where only the controller can change it: a host, a space and a principal.
pub const DEAD_LETTER_AUTHOR: &str = "ottla.share.dead.letter.author";

/// The value of [`DEAD_LETTER_AUTHOR`]: `HOST[,GROUP]... PRINCIPAL`, with each group percent-encoded.
pub fn dead_letter_author(requester: &Requester) -> String {
    let groups: String = requester
        .groups()
        .map(|group| format!(",{}", utf8_percent_encode(group, NON_ALPHANUMERIC)))
        .collect();
    format!("{}{groups} {}", requester.host, requester.principal)
}

fn groups_of(author: &str) -> Vec<String> {
    let groups = author.split(' ').next().unwrap_or_default().split(',').skip(1);
    groups.map(|group| percent_decode_str(group).decode_utf8_lossy().into_owned()).collect()
}

/// The groups that each topic's retention and compaction wait for.
pub fn retaining_groups(image: &Image) -> BTreeMap<&str, Vec<Arc<str>>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for group in image.configured_groups() {
        for topic in image
            .group_configs(group)
            .get(RETAINED_TOPICS)
            .into_iter()
            .flat_map(|value| retained_topics(value))
        {
            groups.entry(topic).or_default().push(group.into());
        }
    }
    groups
}

/// The topics in a value of [`RETAINED_TOPICS`].
pub fn retained_topics(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|topic| !topic.is_empty())
}

/// Where a group starts in a partition for which it has no start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OffsetReset {
    /// At the end.
    Latest,
    /// At the log start offset.
    Earliest,
    /// At the first record that is at most this many milliseconds old.
    ByDuration(i64),
}

/// How long a released record waits before its next delivery (KIP-1395).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BackoffMode {
    /// It does not wait.
    Off,
    /// Each wait is the same.
    Fixed,
    /// The wait doubles with each delivery.
    Exponential,
}

/// The settings in force for one share group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ShareGroupConfig {
    /// A member without a heartbeat for this long is removed.
    pub session_timeout_ms: i32,
    /// How often members send a heartbeat.
    pub heartbeat_interval_ms: i32,
    /// The minimum time between two computations of the assignment.
    pub assignment_interval_ms: i32,
    /// How long an acquired record stays locked.
    pub lock_duration_ms: i32,
    /// The maximum number of deliveries of a record.
    pub delivery_count_limit: i16,
    /// The maximum number of locked records in a partition.
    pub record_locks_max: usize,
    /// Whether members may renew their locks.
    pub allows_renew: bool,
    /// Where the group starts in a new partition.
    pub offset_reset: OffsetReset,
    /// Whether records of open and aborted transactions are withheld.
    pub is_read_committed: bool,
    /// The topic for rejected and exhausted records.
    pub dead_letter_topic: Option<String>,
    /// Without that topic, whether records that no member has rejected get letters in the
    /// [default one](default_dead_letter_topic).
    pub has_default_letters: bool,
    /// Whether a dead letter has the record's key and value.
    pub copies_dead_records: bool,
    /// How released records wait.
    pub backoff_mode: BackoffMode,
    /// The fixed wait, or the first of the exponential ones.
    pub backoff_ms: i32,
    /// The longest exponential wait.
    pub backoff_max_ms: i32,
    /// The name of the header with a record's due time.
    pub delay_header: Option<String>,
    /// Whether a record waits until all earlier ones with its key are durably finished.
    pub is_ordered: bool,
    /// Whether a failed record waits for an operator instead of getting a dead letter. Only an ordered group does that.
    pub blocks_on_failure: bool,
    /// How many records a member may hold on one broker.
    pub member_records_max: Option<i32>,
    /// Whether each member is assigned all partitions of its topics.
    pub assigns_all: bool,
    /// The topics whose retention and compaction wait for the group.
    pub retained_topics: Vec<String>,
    /// The principal and the host whose ACLs the dead letters must pass, unless those were exempt from ACLs.
    pub dead_letter_author: Option<(String, String)>,
    /// The groups that this user's token had then.
    pub dead_letter_author_groups: Vec<String>,
    /// Whether delayed records may be packed. Coordinators store that many ranges only from format version 6 on.
    pub packs_ranges: bool,
}

impl ShareGroupConfig {
    /// Returns the settings of `group`. This searches the tables of keys, so keep the result until the metadata changes.
    pub fn new(broker: &ShareBrokerConfig, image: &Image, group: &str) -> ShareGroupConfig {
        ShareGroupConfig::with_overrides(broker, image.group_configs(group))
    }

    /// Returns the settings of a group that has set `own`. Its numbers are held to this broker's bounds, which may differ from
    /// those that they were checked against.
    pub fn with_overrides(broker: &ShareBrokerConfig, own: &BTreeMap<String, String>) -> ShareGroupConfig {
        let default =
            |name: &str| broker.config.topic_default(group_setting(name).expect("the table has the key")).0;
        let text = |name: &str| own.get(name).cloned().unwrap_or_else(|| default(name));
        let is_true = |name: &str| text(name).eq_ignore_ascii_case("true");
        let optional = |name: &str| Some(text(name)).filter(|value| !value.is_empty());
        let number = |name: &str| -> i32 {
            let Some(value) = own.get(name).and_then(|value| value.parse::<i64>().ok()) else {
                return default(name).parse().expect("the broker's value was checked");
            };
            let [least, most] = group_bounds(&broker.config, name).map(|bound| bound.map(|(_, limit)| limit));
            value.max(least.unwrap_or(0)).min(most.unwrap_or(i64::from(i32::MAX))) as i32
        };
        let backoff_limit_ms = broker.config.number("group.share.max.release.backoff.ms") as i32;
        ShareGroupConfig {
            session_timeout_ms: number("share.session.timeout.ms"),
            heartbeat_interval_ms: number("share.heartbeat.interval.ms"),
            assignment_interval_ms: number("share.assignment.interval.ms"),
            lock_duration_ms: number("share.record.lock.duration.ms"),
            delivery_count_limit: number("share.delivery.count.limit") as i16,
            record_locks_max: number("share.partition.max.record.locks") as usize,
            allows_renew: is_true("share.renew.acknowledge.enable"),
            offset_reset: match text("share.auto.offset.reset").as_str() {
                "earliest" => OffsetReset::Earliest,
                // 0.3.0 stored durations that cannot be read here. Starting too early skips no job.
                age if age.starts_with("by_duration:") => {
                    reset_duration_ms(age).map_or(OffsetReset::Earliest, OffsetReset::ByDuration)
                }
                _ => OffsetReset::Latest,
            },
            is_read_committed: text("share.isolation.level") == "read_committed",
            dead_letter_topic: optional(DEAD_LETTER_TOPIC),
            has_default_letters: false,
            copies_dead_records: is_true("errors.deadletterqueue.copy.record.enable"),
            backoff_mode: match text("share.release.backoff.mode").as_str() {
                "fixed" => BackoffMode::Fixed,
                "exponential" => BackoffMode::Exponential,
                _ => BackoffMode::Off,
            },
            backoff_ms: number("share.release.backoff.ms").min(backoff_limit_ms),
            backoff_max_ms: number("share.release.backoff.max.ms"),
            delay_header: optional("ottla.share.delay.header"),
            is_ordered: is_true(ORDERED),
            blocks_on_failure: is_true(ORDERED) && is_true(BLOCK_ON_FAILURE),
            member_records_max: Some(number(MEMBER_RECORDS_MAX)).filter(|most| *most > 0),
            assigns_all: is_true(ASSIGNS_ALL),
            dead_letter_author_groups: own
                .get(DEAD_LETTER_AUTHOR)
                .map(|author| groups_of(author))
                .unwrap_or_default(),
            dead_letter_author: own.get(DEAD_LETTER_AUTHOR).map(|author| {
                let (origin, principal) = author.split_once(' ').unwrap_or_default();
                let host = origin.split(',').next().unwrap_or_default();
                (principal.to_owned(), host.to_owned())
            }),
            retained_topics: retained_topics(&text(RETAINED_TOPICS)).map(str::to_owned).collect(),
            packs_ranges: false,
        }
    }
}

impl Default for ShareGroupConfig {
    fn default() -> ShareGroupConfig {
        ShareGroupConfig::with_overrides(&ShareBrokerConfig::default(), &BTreeMap::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_duration_that_is_unreadable_skips_no_job() {
        for duration in ["P99999999D", "PT1.S", "PT0.0000000001S"] {
            let own = [("share.auto.offset.reset".to_owned(), format!("by_duration:{duration}"))].into();
            let config = ShareGroupConfig::with_overrides(&ShareBrokerConfig::default(), &own);
            assert_eq!(config.offset_reset, OffsetReset::Earliest, "{duration}");
        }
    }

    #[test]
    fn a_group_takes_its_own_value_within_bounds_then_the_brokers() {
        let mut broker = BrokerConfig::default();
        broker.set("group.share.delivery.count.limit", "3").unwrap();
        broker.set("group.share.max.release.backoff.ms", "1000").unwrap();
        let own = [
            ("share.record.lock.duration.ms", "90000"),
            ("share.auto.offset.reset", "by_duration:PT1M"),
            (DEAD_LETTER_TOPIC, "dlq.jobs"),
        ];
        let own = own.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let expected = ShareGroupConfig {
            delivery_count_limit: 3,
            lock_duration_ms: 60_000,
            offset_reset: OffsetReset::ByDuration(60_000),
            dead_letter_topic: Some("dlq.jobs".into()),
            backoff_ms: 1_000,
            backoff_max_ms: 1_000,
            ..ShareGroupConfig::default()
        };
        assert_eq!(ShareGroupConfig::with_overrides(&ShareBrokerConfig::new(&broker), &own), expected);
    }
}
