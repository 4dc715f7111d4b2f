//! The settings of tiered storage (KIP-405), for brokers and for topics.

use std::{collections::BTreeMap, time::Duration};

use super::{BrokerConfig, ConfigError, topic_setting};
use crate::env::objects::StoreConfig;

const SYSTEM_ENABLE: &str = "remote.log.storage.system.enable";
const URL: &str = "ottla.remote.storage.url";
const ENDPOINT: &str = "ottla.remote.storage.endpoint";
const REGION: &str = "ottla.remote.storage.region";
const KEY_ID: &str = "ottla.remote.storage.access.key.id";
const SECRET_KEY: &str = "ottla.remote.storage.secret.access.key";

const CREDENTIALS_FILE: &str = "ottla.remote.storage.credentials.file";
/// The setting that backs up untiered topics too.
pub const ALL_TOPICS: &str = "ottla.remote.backup.all.topics";
const ENABLE: &str = "remote.storage.enable";
const COPY_DISABLE: &str = "remote.log.copy.disable";
const DELETE_ON_DISABLE: &str = "remote.log.delete.on.disable";
/// The value of `local.retention.*` that stands for the topic's total retention.
const AS_TOTAL: i64 = -2;

/// A topic's own settings, by name.
type Overrides = BTreeMap<String, String>;

/// How a broker uses its object store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteConfig {
    /// `ottla.remote.storage.*`.
    pub store: StoreConfig,
    /// `ottla.remote.upload.max.delay.ms`.
    pub upload_max_delay: Duration,
    /// `ottla.remote.cache.bytes`.
    pub cache_bytes: u64,
    /// `ottla.remote.backup.interval.ms`.
    pub backup_interval: Duration,
    /// `ottla.remote.backup.retention.ms`.
    pub backup_retention: Duration,
    /// `remote.list.offsets.request.timeout.ms`.
    pub list_offsets_timeout: Duration,
    /// `remote.log.manager.fetch.max.bytes.per.second`, or `None` for no limit.
    pub fetch_bytes_per_s: Option<u64>,
    /// `remote.log.manager.copy.max.bytes.per.second`, or `None` for no limit.
    pub copy_bytes_per_s: Option<u64>,
    /// `remote.log.manager.copier.thread.pool.size`.
    pub uploads_max: usize,
    /// `ottla.remote.backup.all.topics`.
    pub backs_up_all: bool,
    /// `ottla.remote.scrub.interval.ms`.
    pub scrub_interval: Duration,
}

/// A topic's tiering settings. The default is a topic without tiering.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TopicTiering {
    /// `remote.storage.enable`.
    pub is_enabled: bool,
    /// `remote.log.copy.disable`.
    pub is_copy_disabled: bool,
    /// `remote.log.delete.on.disable`.
    pub deletes_on_disable: bool,
    /// `local.retention.ms`, with -2 replaced by `retention.ms`. `None` means no time limit.
    pub local_retention_ms: Option<i64>,
    /// `local.retention.bytes`, with -2 replaced by `retention.bytes`. `None` means no size limit.
    pub local_retention_bytes: Option<u64>,
}

/// Whether a topic with these settings is tiered. No setting of a broker changes that.
pub fn is_tiered(overrides: &Overrides) -> bool {
    is_true(overrides, ENABLE)
}

fn is_true(overrides: &Overrides, name: &str) -> bool {
    overrides.get(name).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

fn mistake<T>(name: &str, why: impl Into<String>) -> Result<T, ConfigError> {
    Err(ConfigError { name: name.into(), why: why.into() })
}

/// Checks a change of a topic's settings from `before` to `after`.
///
/// # Errors
/// Tiering is switched off without consent to the deletion of the remote records.
pub fn check_tiering_change(before: &Overrides, after: &Overrides) -> Result<(), ConfigError> {
    if is_tiered(before) && !is_tiered(after) && !is_true(after, DELETE_ON_DISABLE) {
        let why = format!(
            "It is invalid to disable remote storage without deleting remote data. To keep the remote records and stop \
             uploading, set {ENABLE}=true,{COPY_DISABLE}=true. To delete them, set {ENABLE}=false,{DELETE_ON_DISABLE}=true."
        );
        return mistake(ENABLE, why);
    }
    Ok(())
}

impl BrokerConfig {
    /// Returns the settings of the object store, or `None` if this node has none.
    ///
    /// # Errors
    /// The settings contradict each other, or one is malformed.
    pub fn remote_config(&self) -> Result<Option<RemoteConfig>, ConfigError> {
        let given = |name: &str| self.given(name).filter(|value| !value.is_empty());
        let wrong = |name: &'static str| move |why: String| ConfigError { name: name.into(), why };
        let Some(url) = given(URL) else {
            return match [ENDPOINT, REGION, KEY_ID, SECRET_KEY, CREDENTIALS_FILE]
                .into_iter()
                .find(|name| given(name).is_some())
            {
                Some(name) => mistake(name, format!("there is no object store: set {URL} too")),
                None => Ok(None),
            };
        };
        let mut store = StoreConfig::new(url).map_err(wrong(URL))?;
        if !self.boolean(SYSTEM_ENABLE) {
            return mistake(URL, format!("tiered storage is disabled: set {SYSTEM_ENABLE}=true too"));
        }
        if let Some(endpoint) = given(ENDPOINT) {
            store = store.with_endpoint(endpoint).map_err(wrong(ENDPOINT))?;
        }
        if let Some(region) = given(REGION) {
            store = store.with_region(region).map_err(wrong(REGION))?;
        }
        match (given(KEY_ID), given(SECRET_KEY)) {
            (Some(id), Some(secret)) => {
                store = store.with_keys(id.into(), secret.into()).map_err(wrong(KEY_ID))?
            }
            (Some(_), None) => return mistake(KEY_ID, format!("set {SECRET_KEY} too")),
            (None, Some(_)) => return mistake(SECRET_KEY, format!("set {KEY_ID} too")),
            (None, None) => {}
        }
        if let Some(path) = given(CREDENTIALS_FILE) {
            store = store.with_credentials_file(path).map_err(wrong(CREDENTIALS_FILE))?;
        }
        let ms = |name: &str| Duration::from_millis(self.number(name) as u64);
        let rate =
            |name: &str| Some(self.number(name)).filter(|rate| *rate < i64::MAX).map(|rate| rate as u64);
        Ok(Some(RemoteConfig {
            store,
            backs_up_all: self.boolean(ALL_TOPICS),
            scrub_interval: ms("ottla.remote.scrub.interval.ms"),
            upload_max_delay: ms("ottla.remote.upload.max.delay.ms"),
            cache_bytes: self.number("ottla.remote.cache.bytes") as u64,
            backup_interval: ms("ottla.remote.backup.interval.ms"),
            backup_retention: ms("ottla.remote.backup.retention.ms"),
            list_offsets_timeout: ms("remote.list.offsets.request.timeout.ms"),
            fetch_bytes_per_s: rate("remote.log.manager.fetch.max.bytes.per.second"),
            copy_bytes_per_s: rate("remote.log.manager.copy.max.bytes.per.second"),
            uploads_max: self.number("remote.log.manager.copier.thread.pool.size") as usize,
        }))
    }

    /// Returns a warning if these settings ask for Kafka's plug-ins, or enable tiered storage without naming a store.
    pub fn tiering_warning(&self) -> Option<String> {
        let is_plugin = |name: &&str| {
            ["remote.log.storage.manager.", "remote.log.metadata.", "rsm.config.", "rlmm.config."]
                .iter()
                .any(|prefix| name.starts_with(prefix))
        };
        let plugins: Vec<&str> = self.all_given().map(|(name, _)| name).filter(is_plugin).collect();
        if !plugins.is_empty() {
            return Some(format!(
                "Ottla loads no plug-ins for tiered storage and cannot read what they have uploaded, so {} will be ignored: \
                 name the object store in {URL}",
                plugins.join(", ")
            ));
        }
        (self.boolean(SYSTEM_ENABLE) && self.lacks_store()).then(|| {
            format!("{SYSTEM_ENABLE} is true, but this broker cannot tier a topic until {URL} is set")
        })
    }

    /// Whether this node is a broker without an object store. A node that is only a controller needs none.
    fn lacks_store(&self) -> bool {
        self.list("process.roles") != ["controller"] && self.given(URL).is_none_or(str::is_empty)
    }

    /// Whether a topic's records go to the object store, because it is tiered or all topics are backed up. A restore point has
    /// the state of the internal topics and of the registry's.
    pub fn uploads_topic(&self, name: &str, overrides: &Overrides) -> bool {
        is_tiered(overrides)
            || self.boolean(ALL_TOPICS)
                && !self.lacks_store()
                && !crate::types::is_internal(name)
                && self.get("schema.registry.topic") != Some(name)
    }

    /// Returns the tiering settings of a topic with these overrides.
    pub fn topic_tiering(&self, overrides: &Overrides) -> TopicTiering {
        let deletes_on_disable = is_true(overrides, DELETE_ON_DISABLE);
        if !is_tiered(overrides) {
            return TopicTiering { deletes_on_disable, ..TopicTiering::default() };
        }
        let local = |unit: &str| match self.retention(overrides, unit) {
            (AS_TOTAL, total) => total,
            (local, _) => local,
        };
        TopicTiering {
            is_enabled: true,
            is_copy_disabled: is_true(overrides, COPY_DISABLE),
            deletes_on_disable,
            local_retention_ms: Some(local("ms")).filter(|ms| 0 <= *ms),
            local_retention_bytes: u64::try_from(local("bytes")).ok(),
        }
    }

    /// Checks the settings of a topic against this node's, which supply the defaults.
    ///
    /// # Errors
    /// The topic is tiered, and the node or another of the topic's settings does not allow that.
    pub fn check_tiered_topic(&self, overrides: &Overrides, was_tiered: bool) -> Result<(), ConfigError> {
        if !is_tiered(overrides) {
            return Ok(());
        }
        if !was_tiered && (!self.boolean(SYSTEM_ENABLE) || self.lacks_store()) {
            // The first two sentences are Kafka's.
            let why = format!(
                "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage. \
                 Set {SYSTEM_ENABLE}=true on all nodes, and {URL} on all brokers."
            );
            return mistake(ENABLE, why);
        }
        if self.topic_value(overrides, "cleanup.policy").contains("compact") {
            return mistake(
                ENABLE,
                "Remote log storage is unsupported for compacted topics: use cleanup.policy=delete.",
            );
        }
        for unit in ["bytes", "ms"] {
            let (name, (local, total)) = (format!("local.retention.{unit}"), self.retention(overrides, unit));
            if local == AS_TOTAL {
                continue;
            }
            if 0 <= total && (local == -1 || total < local) {
                let why = format!(
                    "{local} keeps more than the {total} of retention.{unit}, which covers both tiers."
                );
                return mistake(&name, why);
            }
            if is_true(overrides, COPY_DISABLE) && local != total {
                let why = format!(
                    "with {COPY_DISABLE}=true, new records stay on the local disk for the whole retention: set it to -2, \
                     or to the {total} of retention.{unit}."
                );
                return mistake(&name, why);
            }
        }
        Ok(())
    }

    /// Returns a topic's local and total retention in `unit`, as they are written.
    fn retention(&self, overrides: &Overrides, unit: &str) -> (i64, i64) {
        let number = |name: String| self.topic_value(overrides, &name).trim().parse::<i64>().unwrap_or(-1);
        (number(format!("local.retention.{unit}")), number(format!("retention.{unit}")))
    }

    fn topic_value(&self, overrides: &Overrides, name: &str) -> String {
        let default = || self.topic_default(topic_setting(name).expect("the table has the key")).0;
        overrides.get(name).cloned().unwrap_or_else(default)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORE: [(&str, &str); 2] = [(SYSTEM_ENABLE, "true"), (URL, "file:///bucket")];

    fn broker(settings: &[(&str, &str)]) -> BrokerConfig {
        let mut config = BrokerConfig::default();
        settings.iter().for_each(|(name, value)| config.set(name, value).unwrap());
        config
    }

    fn tiered(settings: &[(&str, &str)]) -> Overrides {
        let all = [(ENABLE, "true")].into_iter().chain(settings.iter().copied());
        all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn an_incomplete_store_is_refused_by_the_name_of_its_setting() {
        let refused = |settings: &[(&str, &str)]| broker(settings).remote_config().unwrap_err().name;
        assert_eq!(refused(&STORE[1..]), URL);
        assert_eq!(refused(&[STORE[0], (URL, "bucket")]), URL);
        assert_eq!(refused(&[(REGION, "eu-west-1")]), REGION);
        let s3 = [STORE[0], (URL, "s3://bucket/a"), (ENDPOINT, "http://127.0.0.1:1"), (KEY_ID, "id")];
        assert_eq!(refused(&s3), KEY_ID);
        let remote = broker(&STORE).remote_config().unwrap().unwrap();
        assert_eq!((remote.upload_max_delay.as_secs(), remote.fetch_bytes_per_s), (600, None));
    }

    #[test]
    fn the_settings_of_a_kafka_broker_are_reported() {
        let kafka = broker(&[STORE[0], ("rsm.config.dir", "/bucket")]);
        assert_eq!(kafka.remote_config(), Ok(None));
        assert!(kafka.tiering_warning().unwrap().contains("rsm.config.dir"));
        assert!(broker(&STORE[..1]).tiering_warning().unwrap().contains(URL));
        assert_eq!(broker(&[STORE[0], ("process.roles", "controller")]).tiering_warning(), None);
        assert_eq!(broker(&STORE).tiering_warning(), None);
    }

    #[test]
    fn local_retention_defaults_to_the_total() {
        let tiering =
            broker(&STORE).topic_tiering(&tiered(&[("retention.bytes", "9"), ("local.retention.ms", "5")]));
        assert_eq!((tiering.local_retention_ms, tiering.local_retention_bytes), (Some(5), Some(9)));
        assert_eq!(broker(&STORE).topic_tiering(&Overrides::new()), TopicTiering::default());
    }

    #[test]
    fn a_topic_is_refused_where_kafka_refuses_it() {
        let refused = |settings: &[(&str, &str)]| {
            broker(&STORE)
                .check_tiered_topic(&tiered(settings), false)
                .err()
                .map(|e| e.name)
                .unwrap_or_default()
        };
        assert_eq!(refused(&[("local.retention.bytes", "5")]), "");
        assert_eq!(refused(&[("cleanup.policy", "delete,compact")]), ENABLE);
        assert_eq!(refused(&[("local.retention.ms", "-1")]), "local.retention.ms");
        assert_eq!(
            refused(&[("local.retention.bytes", "6"), ("retention.bytes", "5")]),
            "local.retention.bytes"
        );
        assert_eq!(refused(&[(COPY_DISABLE, "true"), ("local.retention.ms", "5")]), "local.retention.ms");
        assert_eq!(
            refused(&[(COPY_DISABLE, "true"), ("local.retention.ms", "5"), ("retention.ms", "5")]),
            ""
        );
        let compacting = broker(&[STORE[0], STORE[1], ("log.cleanup.policy", "compact")]);
        assert!(compacting.check_tiered_topic(&tiered(&[]), false).is_err());
        assert!(broker(&[]).check_tiered_topic(&tiered(&[]), false).is_err());
        assert!(
            broker(&[]).check_tiered_topic(&tiered(&[]), true).is_ok(),
            "its other settings can still change"
        );

        assert!(check_tiering_change(&tiered(&[]), &Overrides::new()).is_err());
        assert!(
            check_tiering_change(&tiered(&[]), &tiered(&[(ENABLE, "false"), (DELETE_ON_DISABLE, "true")]))
                .is_ok()
        );
    }
}
