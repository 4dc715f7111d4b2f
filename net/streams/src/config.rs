//! The configuration of an application's instance.

use std::{collections::BTreeSet, fmt, time::Duration};

use ottla_base::types::TopicName;
use ottla_client::Codec;

use crate::{Error, Result};

/// How often a record may affect the results when instances or brokers fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Guarantee {
    /// Output, state and input offsets are committed in one transaction. Consumers of the output need `read_committed`.
    #[default]
    ExactlyOnce,
    /// Without transactions. After a failure, the records since the last commit may count twice. The guide to stream processing
    /// lists further limits under "At least once".
    AtLeastOnce,
}

/// Where an instance keeps its state. The changelog topics have a copy either way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Storage {
    /// On disk, in the directory `APPLICATION.state` of the working directory. Further instances there use `APPLICATION.state.2`
    /// and so on.
    #[default]
    WorkingDirectory,
    /// On disk, in this directory, which no other instance may use.
    Directory(String),
    /// In memory. Each start reads the changelogs in full.
    Memory,
}

/// What to do with a record that cannot be decoded, has a timestamp out of range, or makes an operator fail or panic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum OnBadRecord {
    /// Stop the instance with an error that names the record.
    #[default]
    Stop,
    /// Count it, log it and go on.
    Skip,
    /// The same, and write it to this topic, with headers that say where it was and what is wrong.
    DeadLetter(String),
}

/// Where an instance serves queries. The application runs that server itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The host.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// The configuration of an instance. Start from [`Config::new`], and set the fields that should differ.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config {
    /// The name of the streams group, and the prefix of the internal topics. Instances with the same id share the work.
    pub application_id: String,
    /// Default: exactly once.
    pub guarantee: Guarantee,
    /// Default: on disk, in the working directory.
    pub storage: Storage,
    /// The stores that stay in memory although the others are on disk.
    pub stores_in_memory: BTreeSet<String>,
    /// Default: stop.
    pub on_bad_record: OnBadRecord,
    /// How far a record's time may be ahead of this machine's clock. One record from the future would close every window of its
    /// task. Default: 1 hour.
    pub max_timestamp_ahead: Duration,
    /// How often results are committed. Default: 100 ms.
    pub commit_interval: Duration,
    /// When the broker aborts a transaction, and so how long a crashed instance can hold up others. Default: 10 s.
    pub transaction_timeout: Duration,
    /// How often committed state is written to disk. After a crash, the rest is read from the changelogs. Default: 5 s.
    pub checkpoint_interval: Duration,
    /// The memory for the recently used rows of all stores on disk, in bytes. Default: 32 MiB.
    pub cache_bytes: usize,
    /// The replication factor of internal topics. Default: -1, the broker's default.
    pub replication_factor: i16,
    /// The compression of all records that are written. Default: none.
    pub codec: Codec,
    /// What other instances are told by [`Streams::locate`](crate::Streams::locate).
    pub endpoint: Option<Endpoint>,
    /// Lets the clock close the windows of a task that has had no record for this long. Records that then arrive for those windows
    /// are late. Default: `None`, so that only later records close a window.
    pub close_windows_when_idle: Option<Duration>,
    /// After a repartitioning, how long time waits for an input partition that has no records left. Default: 1 s.
    pub max_partition_skew: Duration,
    /// The stores whose rows are used although their window, kind or types have changed. List one only if the new definition reads
    /// the old bytes correctly.
    pub accept_changed_stores: BTreeSet<String>,
}

impl Config {
    /// The defaults for this application.
    pub fn new(application_id: &str) -> Config {
        Config {
            application_id: application_id.into(),
            guarantee: Guarantee::default(),
            storage: Storage::default(),
            stores_in_memory: BTreeSet::new(),
            on_bad_record: OnBadRecord::default(),
            max_timestamp_ahead: Duration::from_secs(3_600),
            commit_interval: Duration::from_millis(100),
            transaction_timeout: Duration::from_secs(10),
            checkpoint_interval: Duration::from_secs(5),
            cache_bytes: 32 << 20,
            replication_factor: -1,
            codec: Codec::None,
            endpoint: None,
            close_windows_when_idle: None,
            max_partition_skew: Duration::from_secs(1),
            accept_changed_stores: BTreeSet::new(),
        }
    }

    pub(crate) fn check(&self) -> Result<()> {
        TopicName::new(&self.application_id).map_err(|why| {
            Error::invalid(format!("the application id is part of topic names, so choose another. {why}"))
        })?;
        if self.guarantee == Guarantee::ExactlyOnce
            && self.transaction_timeout < self.commit_interval.saturating_mul(2)
        {
            return Err(Error::invalid(
                "transaction_timeout must be at least twice commit_interval, or transactions time out",
            ));
        }
        if Duration::from_secs(86_400) < self.commit_interval.max(self.checkpoint_interval) {
            return Err(Error::invalid("commit_interval and checkpoint_interval must not exceed one day"));
        }
        if Duration::from_secs(365 * 86_400)
            < self.max_partition_skew.max(self.close_windows_when_idle.unwrap_or_default())
        {
            return Err(Error::invalid(
                "max_partition_skew and close_windows_when_idle must not exceed one year",
            ));
        }
        Ok(())
    }

    /// How to start again from the input, for error messages.
    pub(crate) fn how_to_reset(&self) -> String {
        let id = &self.application_id;
        format!(
            "run under a new application id, or reset the application: stop all instances, run `ottla group delete {id}`, and delete its topics {id}-*-changelog and {id}-*-repartition"
        )
    }
}
