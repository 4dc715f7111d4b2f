//! Configuration, by Kafka's names. Values are checked when they are read.
//!
//! A new key needs one row in [`keys`]. Code that reads the broker's latest settings at each use follows changes at run time.

mod canonical;
mod effects;
mod file;
mod jaas_file;
pub mod kafka;
pub mod keys;
mod listener;
mod per_node;
mod protection;
mod running;
pub mod share;
mod slips;
mod sources;
mod tiering;
mod unknown;

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

pub use canonical::canonical_topic_value;
pub use file::{ConfigFile, FILE_MAX_BYTES};
pub use keys::{HONOURED, OTTLA_BROKER, OTTLA_TOPIC, TOPIC_NOT_HONOURED};
pub use listener::{Override, is_listener_store, printable};
use ottla_base::properties;
pub use ottla_base::providers::resolve_providers;
pub use ottla_base::text::{decode_properties, decode_text};
pub use properties::{parse_properties, print_property};
pub use running::{changes_at_run_time, check_running, is_inherited_by_topics};
pub use sources::{Read, VARIABLE_PREFIX};
pub use tiering::{ALL_TOPICS, RemoteConfig, TopicTiering, check_tiering_change, is_tiered};

use self::{keys::Scope, unknown::unknown};
use crate::{
    env::net::{split_listener, split_port},
    limits::{RECORDS_MAX_BYTES, STRING_LENGTH_MAX_BYTES},
    log::LogConfig,
    record::{Codec, compression::Levels},
};

/// The type of a setting's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Kind {
    Boolean,
    String,
    Int,
    Short,
    Long,
    Double,
    List,
    Class,
    Password,
}

/// A rule for a value, beyond its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Check {
    Any,
    AtLeast(i64),
    Between(i64, i64),
    OneOf(&'static [&'static str]),
    /// A list of one or more of these.
    SomeOf(&'static [&'static str]),
    /// A gzip level: 1 to 9, or -1.
    Level,
    /// How long records are kept: 0 would remove every one at once.
    Age,
}

/// A setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Kafka's name.
    pub name: &'static str,
    /// The type.
    pub kind: Kind,
    /// The default; `None` is null.
    pub default: Option<&'static str>,
    /// The check.
    pub check: Check,
    /// Kafka lets the setting change while a broker runs. [`changes_at_run_time`] tells whether it does here.
    pub dynamic: bool,
    /// For a topic's setting: the broker's settings that give its default.
    pub synonyms: &'static [&'static str],
}

/// A value that a setting cannot have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The setting.
    pub name: String,
    /// The mistake, and how to mend it.
    pub why: String,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.why)
    }
}

impl std::error::Error for ConfigError {}

impl Setting {
    /// Checks a value.
    ///
    /// # Errors
    /// A sentence that names the setting, the value and what is allowed.
    pub fn check(&self, value: &str) -> Result<(), ConfigError> {
        let fail = |why: String| Err(ConfigError { name: self.name.into(), why });
        let number = match self.kind {
            Kind::Boolean if !matches!(value.to_ascii_lowercase().as_str(), "true" | "false") => {
                return fail(format!("'{value}' is neither true nor false"));
            }
            Kind::Int => value.parse::<i32>().map(i64::from).map(Some).map_err(|_| "a 32-bit number"),
            Kind::Short => value.parse::<i16>().map(i64::from).map(Some).map_err(|_| "a 16-bit number"),
            Kind::Long => value.parse::<i64>().map(Some).map_err(|_| "a 64-bit number"),
            // Limits are whole numbers: what is beyond one must not be rounded to it.
            Kind::Double => value
                .parse::<f64>()
                .map(|v| Some(if 0.0 < v { v.ceil() } else { v.floor() } as i64))
                .map_err(|_| "a number"),
            Kind::Boolean | Kind::String | Kind::List | Kind::Class | Kind::Password => Ok(None),
        };
        let number = match number {
            Ok(number) => number,
            Err(wanted) => return fail(format!("'{value}' is not {wanted}")),
        };
        match (self.check, number) {
            (Check::AtLeast(min), Some(n)) if n < min => fail(format!("{n} is too small: use {min} or more")),
            (Check::Between(min, max), Some(n)) if n < min || max < n => {
                fail(format!("{n} is out of range: use {min} to {max}"))
            }
            (Check::Level, Some(n)) if n != -1 && !(1..=9).contains(&n) => {
                fail(format!("{n} is out of range: use 1 to 9, or -1"))
            }
            (Check::Age, Some(0)) => {
                fail("0 would remove every record at once: use 1 or more, or -1 to keep them forever".into())
            }
            (Check::SomeOf(_), _) if value.trim().is_empty() => fail("specify at least one value".into()),
            (Check::OneOf(allowed) | Check::SomeOf(allowed), _) => {
                let wrong = |v: &str| !allowed.contains(&v);
                let found = match self.kind {
                    // A list may be empty.
                    Kind::List => value.split(',').map(str::trim).find(|v| wrong(v) && !value.is_empty()),
                    _ => Some(value).filter(|v| wrong(v)),
                };
                found.map_or(Ok(()), |v| fail(format!("'{v}' is not one of {}", allowed.join(", "))))
            }
            _ => Ok(()),
        }
    }
}

/// The setting by which Kafka's nodes found each other once. Here it only tells that a node is one of several.
pub const ZOOKEEPER: &str = "zookeeper.connect";

/// A node reports its version under this name, but only to a DescribeConfigs request that asks for it.
pub const RELEASE: &str = "ottla.release";

/// The setting that names a Java class: only Kafka's own has its effect here.
const REPLICA_SELECTOR: &str = "replica.selector.class";

/// The least room for the index of a segment.
const INDEX_BYTES_MIN: u64 = 1024;

/// Whether a broker goes by its setting of this name.
pub fn has_effect(name: &str) -> bool {
    name.starts_with("ottla.")
        || name.starts_with("schema.registry.") && default_of(name).is_some()
        || matches!(name, "cluster.id" | "sasl.oauthbearer.groups.claim.name" | ZOOKEEPER)
        || HONOURED.contains(&name)
        || Override::parse(name).is_some_and(|found| found.has_effect())
}

/// Finds a broker's setting.
pub fn broker_setting(name: &str) -> Option<&'static Setting> {
    Scope::Broker.key(name).map(|key| &key.setting)
}

/// Finds a topic's setting.
pub fn topic_setting(name: &str) -> Option<&'static Setting> {
    Scope::Topic.key(name).map(|key| &key.setting)
}

/// Finds a group's setting.
pub fn group_setting(name: &str) -> Option<&'static Setting> {
    Scope::Group.key(name).map(|key| &key.setting)
}

/// Checks a group's setting and its value, which the broker's settings bound.
///
/// # Errors
/// There is no such setting, or it cannot have that value.
pub fn check_group(broker: &BrokerConfig, name: &str, value: &str) -> Result<(), ConfigError> {
    let wrong = |why: String| Err(ConfigError { name: name.into(), why });
    let Some(setting) = group_setting(name) else {
        return wrong(format!("Unknown group config name: {name}"));
    };
    setting.check(value)?;
    share::check(broker, name, value).or_else(wrong)?;
    let value: i64 = value.parse().unwrap_or_default();
    match group_bounds(broker, name) {
        [Some((key, least)), _] if value < least => wrong(format!(
            "{name} must be greater than or equal to {key}{}",
            share::advice(key, least, value)
        )),
        [_, Some((key, most))] if most < value => {
            wrong(format!("{name} must be less than or equal to {key}{}", share::advice(key, most, value)))
        }
        _ => Ok(()),
    }
}

/// The broker's keys that give the lowest and the highest value of a group's setting, with their values.
pub(crate) fn group_bounds(broker: &BrokerConfig, name: &str) -> [Option<(&'static str, i64)>; 2] {
    let name = name.replacen("num.", "", 1).replacen("backoff.max.", "backoff.", 1);
    ["min", "max"].map(|side| {
        let key = broker_setting(&format!("group.{}", name.replacen('.', &format!(".{side}."), 1)))?.name;
        Some((key, broker.number(key)))
    })
}

/// Checks that a topic's settings fit each other.
///
/// # Errors
/// Records would have to be compacted before they may be.
pub fn check_together(configs: &BTreeMap<String, String>) -> Result<(), ConfigError> {
    const LEAST: &str = "min.compaction.lag.ms";
    const MOST: &str = "max.compaction.lag.ms";
    let number = |name| configs.get(name).and_then(|value| value.trim().parse::<i64>().ok());
    match (number(LEAST), number(MOST)) {
        (Some(least), Some(most)) if most < least => {
            let why = format!("{least} exceeds the {most} of {MOST}");
            Err(ConfigError { name: LEAST.into(), why })
        }
        _ => Ok(()),
    }
}

/// Refuses a limit on decompressed records, because the broker would store records that exceed it.
fn check_record_limit(name: &str, value: &str) -> Result<(), ConfigError> {
    if name != "max.decompressed.message.bytes" || default_of(name) == Some(value.trim()) {
        return Ok(());
    }
    let why = "only the default is supported: remove it. Ottla decompresses at most 64 MiB of a batch";
    Err(ConfigError { name: name.into(), why: why.into() })
}

/// Checks a topic's setting and its value.
///
/// # Errors
/// There is no such setting, or it cannot have that value.
pub fn check_topic(name: &str, value: &str) -> Result<(), ConfigError> {
    let value = &canonical_topic_value(name, value);
    known_topic_setting(name)?.check(value)?;
    check_record_limit(name, value)?;
    if name.ends_with(".subject.name.strategy") && value != keys::topic::TOPIC_NAME_STRATEGY {
        let why = "only io.confluent.kafka.serializers.subject.TopicNameStrategy is supported, because brokers do not parse \
             schemas to find a record's name: register the schemas under TOPIC-key or TOPIC-value too";
        return Err(ConfigError { name: name.into(), why: why.into() });
    }
    Ok(())
}

fn known_topic_setting(name: &str) -> Result<&'static Setting, ConfigError> {
    let unknown = || ConfigError { name: name.into(), why: format!("Unknown topic config name: {name}") };
    topic_setting(name).ok_or_else(unknown)
}

/// The broker's settings: what was given, over the defaults.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct BrokerConfig(
    BTreeMap<String, String>,
    /// See [`BrokerConfig::set_first_format_version`].
    Option<i16>,
);

impl fmt::Debug for BrokerConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.all_given().map(|(name, value)| (name, printable(name, value)))).finish()
    }
}

impl BrokerConfig {
    /// Makes a cluster that this node forms start at an earlier format version, as if it had just been upgraded. This is for
    /// tests of finalization, and no setting does it.
    pub fn set_first_format_version(&mut self, level: i16) {
        self.1 = Some(level);
    }

    /// The format version of a cluster that this node forms, if that is not the newest.
    pub fn first_format_version(&self) -> Option<i16> {
        self.1
    }

    /// Takes a setting. Later calls win.
    ///
    /// # Errors
    /// Neither Kafka nor Ottla has such a setting, or it cannot have that value.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), ConfigError> {
        if let Some(mistake) = unknown(name) {
            return Err(mistake);
        }
        if let Some(new) = Override::parse(name) {
            // A variable and a file may spell the listener differently.
            self.0.retain(|old, _| {
                Override::parse(old)
                    .is_none_or(|old| old.setting.name != new.setting.name || !old.is_for(new.scope))
            });
        }
        let overridden = || Override::parse(name).filter(|found| found.has_effect() && !value.is_empty());
        let Some(setting) = broker_setting(name).or_else(|| Some(overridden()?.setting)) else {
            self.0.insert(name.into(), value.into());
            return Ok(());
        };
        setting.check(value.trim()).map_err(|e| ConfigError { name: name.into(), ..e })?;
        check_record_limit(name, value)?;
        // Passwords are never sent, and a bundle of certificates may be long.
        if STRING_LENGTH_MAX_BYTES < value.len() && setting.kind != Kind::Password {
            let why =
                format!("the value has {} bytes; the maximum is {STRING_LENGTH_MAX_BYTES}", value.len());
            return Err(ConfigError { name: name.into(), why });
        }
        self.0.insert(name.into(), value.trim().into());
        Ok(())
    }

    /// Lets clients and nodes be sent to `host` where a listener is bound to all addresses and nothing else is advertised, or an
    /// address without a host is, as Kafka does; returns the names of these listeners.
    pub fn advertise(&mut self, host: &str) -> Vec<String> {
        const SETTING: &str = "advertised.listeners";
        let is_given = self.given(SETTING).is_some();
        let name_of = |listener: &str| split_listener(listener).map(|(name, _)| name.to_lowercase());
        let named: Vec<_> = self.list(SETTING).iter().map(|listener| name_of(listener)).collect();
        let controllers: Vec<String> =
            self.list("controller.listener.names").iter().map(|name| name.to_lowercase()).collect();
        // Where some are advertised, only controllers need no place among them.
        let is_missing = |listener: &String| {
            let name = name_of(listener);
            !is_given || !named.contains(&name) && name.is_some_and(|name| controllers.contains(&name))
        };
        // The voters tell where their members are reached, and other hosts need not know this one's name.
        let id = format!("{}@", self.number("node.id"));
        let is_voter = self.list("controller.quorum.voters").iter().any(|voter| voter.starts_with(&id));
        let is_told =
            |listener: &String| is_voter && name_of(listener).is_some_and(|name| controllers.contains(&name));
        let own =
            self.list("listeners").into_iter().filter(|listener| is_missing(listener) && !is_told(listener));
        let mut sent = Vec::new();
        let mut place = |listener: String| {
            let (name, address) = split_listener(&listener)?;
            let (own, port) = split_port(address);
            let is_everywhere = matches!(own, "" | "0.0.0.0" | "::" | "[::]");
            sent.extend(is_everywhere.then(|| name.to_owned()));
            // The port that the system chooses is not known yet.
            let port = port.filter(|port| *port != 0)?;
            Some(format!("{name}://{}:{port}", if is_everywhere { host } else { own }))
        };
        let places: Option<Vec<String>> = self.list(SETTING).into_iter().chain(own).map(&mut place).collect();
        let is_set =
            places.is_some_and(|places| !sent.is_empty() && self.set(SETTING, &places.join(",")).is_ok());
        if is_set { sent } else { Vec::new() }
    }

    /// The names of Kafka's settings that were given and have no effect.
    pub fn ignored(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str).filter(|n| {
            let is_idle = !has_effect(n) || *n == REPLICA_SELECTOR && !self.reads_by_rack();
            is_idle && ottla_default(n) != self.given(n)
        })
    }

    /// Whether consumers are sent to a replica in their rack.
    pub fn reads_by_rack(&self) -> bool {
        self.get(REPLICA_SELECTOR) == Some("org.apache.kafka.common.replica.RackAwareReplicaSelector")
    }

    /// The given settings, by name.
    pub fn all_given(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Whether a value was given.
    pub fn given(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// The value in force; `None` is null.
    pub fn get(&self, name: &str) -> Option<&str> {
        // Clients that are sent to this machine's name must find somebody there.
        let is_open = name == "listeners" && self.is_advertised_to_others();
        let own = || ottla_default(name).filter(|_| !is_open);
        // Two names for one number.
        let other = || match name {
            "broker.id" => self.given("node.id"),
            "node.id" => self.given("broker.id"),
            _ => None,
        };
        self.given(name).or_else(other).or_else(own).or_else(|| default_of(name))
    }

    /// Whether clients are told an address that other machines can reach.
    fn is_advertised_to_others(&self) -> bool {
        let advertised = self.given("advertised.listeners").unwrap_or_default();
        advertised.split(',').filter_map(split_listener).any(|(_, at)| !crate::env::net::is_loopback(at))
    }

    /// The value as a number.
    ///
    /// # Panics
    /// The setting has neither a value nor a default, or is not a number: a mistake of the caller.
    pub fn number(&self, name: &str) -> i64 {
        self.optional_number(name).unwrap_or_else(|| panic!("{name} is a number"))
    }

    /// The value as a number; `None` is null.
    pub fn optional_number(&self, name: &str) -> Option<i64> {
        self.get(name)?.parse().ok()
    }

    /// The value as a truth.
    pub fn boolean(&self, name: &str) -> bool {
        self.get(name).is_some_and(|v| v.eq_ignore_ascii_case("true"))
    }

    /// The value as a list.
    pub fn list(&self, name: &str) -> Vec<String> {
        let items = self.get(name).unwrap_or_default().split(',').map(str::trim);
        items.filter(|i| !i.is_empty()).map(str::to_owned).collect()
    }

    /// The directories of the logs: `log.dirs`, or else `log.dir` where only that was given.
    pub fn log_dirs(&self) -> Vec<String> {
        let only_dir = self.given("log.dirs").is_none() && self.given("log.dir").is_some();
        self.list(if only_dir { "log.dir" } else { "log.dirs" })
    }

    /// Returns the default of a topic's setting, and the broker's setting that gave it.
    pub fn topic_default(&self, setting: &Setting) -> (String, Option<&'static str>) {
        for synonym in setting.synonyms {
            let scale = match *synonym {
                "log.retention.minutes" => 60_000,
                "log.retention.hours" | "log.roll.hours" | "log.roll.jitter.hours" => 3_600_000,
                _ => 1,
            };
            let given = self.given(synonym).or_else(|| ottla_default(synonym));
            if let Some(value) = given {
                let scaled = value
                    .parse::<i64>()
                    .ok()
                    .filter(|n| scale != 1 && 0 <= *n)
                    .map(|n| (n * scale).to_string());
                return (scaled.unwrap_or_else(|| value.to_owned()), Some(synonym));
            }
        }
        (setting.default.unwrap_or_default().to_owned(), None)
    }

    /// The log settings of a topic with these overrides.
    pub fn log_config(&self, overrides: &BTreeMap<String, String>) -> Arc<LogConfig> {
        let text = |name: &str| {
            let setting = topic_setting(name).expect("the table has it");
            overrides.get(name).cloned().unwrap_or_else(|| self.topic_default(setting).0)
        };
        let number = |name: &str| text(name).parse::<i64>().expect("it was checked");
        let policy = text("cleanup.policy");
        let has = |p: &str| policy.split(',').any(|x| x.trim() == p);
        let codec = match &*text("compression.type") {
            "uncompressed" => Some(Codec::None),
            name => Codec::ALL.into_iter().find(|codec| codec.name() == name),
        };
        Arc::new(LogConfig {
            segment_bytes: number("segment.bytes") as u64,
            segment_ms: number("segment.ms"),
            segment_jitter_ms: number("segment.jitter.ms"),
            levels: Levels {
                gzip: number("compression.gzip.level") as i32,
                zstd: number("compression.zstd.level") as i32,
            },
            // With fewer every batch would begin a segment.
            segment_index_bytes: (number("segment.index.bytes") as u64).max(INDEX_BYTES_MIN),
            index_interval_bytes: number("index.interval.bytes") as u64,
            retention_ms: Some(number("retention.ms")).filter(|ms| 0 <= *ms),
            retention_bytes: u64::try_from(number("retention.bytes")).ok(),
            codec,
            delete: has("delete"),
            compact: has("compact"),
            min_cleanable_ratio: text("min.cleanable.dirty.ratio").parse().expect("it was checked"),
            min_compaction_lag_ms: number("min.compaction.lag.ms"),
            max_compaction_lag_ms: number("max.compaction.lag.ms"),
            delete_retention_ms: number("delete.retention.ms"),
            max_message_bytes: (number("max.message.bytes") as usize).min(RECORDS_MAX_BYTES),
            log_append_time: text("message.timestamp.type") == "LogAppendTime",
            timestamp_before_max_ms: number("message.timestamp.before.max.ms"),
            timestamp_after_max_ms: number("message.timestamp.after.max.ms"),
            flush_messages: number("flush.messages") as u64,
            flush_after: Some(number("flush.ms"))
                .filter(|ms| *ms < i64::MAX)
                .map(|ms| Duration::from_millis(ms as u64)),
            validate_compressed: text("ottla.validate.compressed").eq_ignore_ascii_case("true"),
            file_delete_delay_ms: number("file.delete.delay.ms") as u64,
        })
    }
}

fn ottla_default(name: &str) -> Option<&'static str> {
    Scope::Broker.key(name)?.ottla_default
}

/// The default of a broker's setting.
pub fn default_of(name: &str) -> Option<&'static str> {
    broker_setting(name).and_then(|s| s.default)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_for_all_addresses_is_advertised_by_the_hosts_name() {
        let advertised = |listeners: &str| {
            let mut config = BrokerConfig::default();
            config.set("listeners", listeners).expect("it is legal");
            let is_sent = !config.advertise("log-1").is_empty();
            config.get("advertised.listeners").filter(|_| is_sent).map(str::to_owned)
        };
        assert_eq!(advertised("A://:9092, B://[::1]:9093").as_deref(), Some("A://log-1:9092,B://[::1]:9093"));
        assert_eq!(advertised("A://127.0.0.1:9092"), None);
        assert_eq!(advertised("A://0.0.0.0:0"), None);
        let completed = |given: &str| {
            let mut config = BrokerConfig::default();
            config.set("listeners", "A://:9092,B://:9094,CONTROLLER://:9093").expect("it is legal");
            config.set("advertised.listeners", given).expect("it is legal");
            let is_sent = !config.advertise("log-1").is_empty();
            config.get("advertised.listeners").filter(|_| is_sent).map(str::to_owned)
        };
        assert_eq!(completed("A://ka-1:9092").as_deref(), Some("A://ka-1:9092,CONTROLLER://log-1:9093"));
        assert_eq!(
            completed("A://:9092,controller://ka-1:1").as_deref(),
            Some("A://log-1:9092,controller://ka-1:1")
        );
        assert_eq!(completed("A://ka-1:9092,CONTROLLER://ka-1:9093"), None);
    }

    #[test]
    fn no_setting_allows_a_batch_that_a_follower_cannot_fetch() {
        let largest = [("max.message.bytes".to_owned(), i32::MAX.to_string())].into();
        assert_eq!(BrokerConfig::default().log_config(&largest).max_message_bytes, RECORDS_MAX_BYTES);
    }

    #[test]
    fn the_hosts_name_does_not_replace_the_address_of_a_voter() {
        let mut config = BrokerConfig::default();
        config.set("listeners", "A://:9092,CONTROLLER://:9093").expect("it is legal");
        config.set("controller.quorum.voters", "1@10.9.0.1:9093,2@10.9.0.2:9093").expect("it is legal");
        assert_eq!(config.advertise("log-1"), ["A"]);
        assert_eq!(config.get("advertised.listeners"), Some("A://log-1:9092"));
    }

    #[test]
    fn every_name_of_our_own_lists_is_in_the_table() {
        for setting in kafka::TOPIC.iter().chain(OTTLA_TOPIC) {
            setting.synonyms.iter().for_each(|name| assert!(broker_setting(name).is_some(), "{name}"));
        }
    }

    #[test]
    fn a_wrong_value_is_named_with_its_fix() {
        let mut config = BrokerConfig::default();
        let mut mistake = |name, value| config.set(name, value).unwrap_err().to_string();
        assert_eq!(mistake("num.partitions", "0"), "num.partitions: 0 is too small: use 1 or more");
        assert_eq!(
            mistake("log.retention.hours", "0"),
            "log.retention.hours: 0 would remove every record at once: use 1 or more, or -1 to keep them forever"
        );
        assert_eq!(mistake("num.partitions", "x"), "num.partitions: 'x' is not a 32-bit number");
        assert!(mistake("log.retenion.ms", "1").ends_with("did you mean 'log.retention.ms'?"));
        assert_eq!(
            mistake("log.cleanup.policy", "delete, burn"),
            "log.cleanup.policy: 'burn' is not one of compact, delete"
        );
    }

    #[test]
    fn a_topic_takes_its_own_value_then_the_brokers_first_synonym() {
        let mut config = BrokerConfig::default();
        config.set("log.retention.hours", "2").unwrap();
        assert_eq!(config.log_config(&BTreeMap::new()).retention_ms, Some(7_200_000));
        config.set("log.retention.ms", "-1").unwrap();
        assert_eq!(config.log_config(&BTreeMap::new()).retention_ms, None);
        let own = BTreeMap::from([("retention.ms".to_owned(), "5".to_owned())]);
        assert_eq!(config.log_config(&own).retention_ms, Some(5));
        assert!(config.log_config(&own).sync_each());
    }
}
