//! How a member of a group behaves, and what it tells and is told.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    assignor::{Assignor, Partitions},
    consumer::{ConsumerConfig, Position},
};

/// The rebalance protocol (`group.protocol`).
///
/// ```
/// use ottla_client::group::{GroupConfig, Protocol};
///
/// // In a large group, avoid stopping every member whenever one joins or leaves.
/// let protocol = Protocol::Consumer;
/// let config = GroupConfig { protocol, ..GroupConfig::new("workers", &["orders"]) };
/// assert_ne!(config.protocol, Protocol::default());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    /// The group leader computes the assignment, and all members stop consuming during a rebalance.
    #[default]
    Classic,
    /// The coordinator computes the assignment, and revokes only the partitions that change owner (KIP-848).
    Consumer,
}

/// Configuration of a group consumer.
///
/// ```
/// use ottla_client::{consumer::Position, group::GroupConfig};
///
/// // A static member keeps its partitions if it restarts within the session timeout.
/// let instance = Some("dashboard-0".into());
/// // Without committed offsets, read only new records.
/// let from = Position::Latest;
/// let config = GroupConfig { instance, from, ..GroupConfig::new("dashboards", &["page-views"]) };
/// assert_eq!(config.session_timeout.as_secs(), 45);
/// ```
#[derive(Clone, Debug)]
pub struct GroupConfig {
    /// The group id (`group.id`).
    pub group: String,
    /// The topics to subscribe to. New partitions are discovered within 5 minutes, or within seconds with
    /// [`Protocol::Consumer`].
    pub topics: Vec<String>,
    /// A regular expression. The member also subscribes to every topic whose entire name matches. Requires
    /// [`Protocol::Consumer`].
    pub pattern: Option<String>,
    /// The rebalance protocol.
    pub protocol: Protocol,
    /// The static member id (`group.instance.id`). A member that rejoins with the same id within the session timeout
    /// keeps its partitions. With [`Protocol::Consumer`], a member that exited without leaving can rejoin only after
    /// its old session has expired.
    pub instance: Option<String>,
    /// The assignment strategy for the classic protocol.
    pub assignor: Assignor,
    /// The server-side assignor for the consumer protocol. `None` lets the coordinator choose.
    pub remote_assignor: Option<String>,
    /// How long the coordinator waits for a heartbeat before it removes the member. Applies to the classic protocol;
    /// with the consumer protocol, the coordinator sets the timeout.
    pub session_timeout: Duration,
    /// The maximum time between polls, and how long a rebalance waits for this member (`max.poll.interval.ms`).
    pub rebalance_timeout: Duration,
    /// The time between heartbeats, capped at a third of the session timeout. With the consumer protocol, the
    /// coordinator sets the interval and this is an upper bound.
    pub heartbeat_interval: Duration,
    /// How often to commit the offsets of records returned by earlier polls. `None` disables auto-commit.
    pub auto_commit: Option<Duration>,
    /// Where to start in a partition that has no committed offset (`auto.offset.reset`). Partitions added while the
    /// member is consuming the topic always start at their first record.
    pub from: Position,
    /// The fetch settings.
    pub fetch: ConsumerConfig,
}

impl GroupConfig {
    /// Creates a configuration with Kafka's default timings: a 45 s session timeout, at most 5 minutes between polls,
    /// and auto-commit every 5 s. Partitions without a committed offset start at the earliest record.
    ///
    /// ```
    /// # use ottla_client::group::GroupConfig;
    /// // Subscribe to two topics and commit manually.
    /// let mut config = GroupConfig::new("packers", &["orders", "exchanges"]);
    /// config.auto_commit = None;
    /// assert_eq!(config.topics.len(), 2);
    /// ```
    pub fn new(group: &str, topics: &[&str]) -> GroupConfig {
        GroupConfig {
            group: group.to_owned(),
            topics: topics.iter().map(|t| (*t).to_owned()).collect(),
            pattern: None,
            protocol: Protocol::Classic,
            instance: None,
            assignor: Assignor::Range,
            remote_assignor: None,
            session_timeout: Duration::from_secs(45),
            rebalance_timeout: Duration::from_secs(300),
            heartbeat_interval: Duration::from_secs(3),
            auto_commit: Some(Duration::from_secs(5)),
            from: Position::Earliest,
            fetch: ConsumerConfig::default(),
        }
    }
}

/// A change to a member's assignment.
///
/// ```
/// # use std::collections::BTreeMap;
/// # use ottla_client::{assignor::Partitions, group::Change};
/// // Drop the in-memory state of partitions that this member no longer owns.
/// let mut stock = BTreeMap::from([(("parcels".to_owned(), 0), 12), (("parcels".to_owned(), 1), 7)]);
/// let mut on_change = |change: Change<'_>| {
///     if let Change::Revoked(gone) | Change::Lost(gone) = change {
///         stock.retain(|(topic, index), _| gone.get(topic).is_none_or(|gone| !gone.contains(index)));
///     }
/// };
/// on_change(Change::Revoked(&Partitions::from([("parcels".to_owned(), vec![1])])));
/// assert_eq!(stock.into_values().collect::<Vec<_>>(), [12]);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change<'a> {
    /// The partitions have been assigned to this member.
    Assigned(&'a Partitions),
    /// The partitions are being revoked. If auto-commit is enabled, their offsets are committed first.
    Revoked(&'a Partitions),
    /// The partitions were lost without an orderly revocation. Other members may already own them.
    Lost(&'a Partitions),
}

/// A rebalance listener, called whenever the member's assignment changes.
///
/// ```
/// let logs: ottla_client::group::Listener = Box::new(|change| println!("{change:?}"));
/// ```
pub type Listener = Box<dyn FnMut(Change<'_>) + Send>;

/// Offsets to commit, by topic and partition. Each is the offset of the last processed record plus one.
///
/// ```
/// // The record at offset 41 has been processed.
/// let done = ottla_client::group::Commits::from([(("orders".into(), 0), 42)]);
/// ```
pub type Commits = BTreeMap<(String, i32), i64>;

/// A callback that returns the offsets to commit for partitions that are about to be revoked.
///
/// ```
/// # use ottla_client::group::{Commits, Finish};
/// let nothing_is_done: Finish = Box::new(|_| Commits::new());
/// ```
pub type Finish = Box<dyn FnMut(&Partitions) -> Commits + Send>;

/// A member's identity in its group, like `ConsumerGroupMetadata` in the Java client.
///
/// ```no_run
/// # use ottla_client::{ClientError, group::GroupConsumer};
/// # async fn work(worker: &mut GroupConsumer) -> Result<(), ClientError> {
/// // Log which member processed the records, and in which generation.
/// let orders = worker.poll().await?;
/// let by = worker.membership();
/// println!("{} orders, group {}, member {}, generation {}", orders.len(), by.group, by.member, by.generation);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The group id.
    pub group: String,
    /// The member's id.
    pub member: String,
    /// The generation (classic protocol) or member epoch (consumer protocol).
    pub generation: i32,
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
}

impl Membership {
    /// Creates the identity of a consumer that assigns partitions manually and uses `group` only to store offsets.
    ///
    /// ```no_run
    /// # use ottla_client::{group::{Commits, Membership}, producer::ProducerRecord};
    /// # use ottla_client::transaction::{TransactionError, TransactionalProducer};
    /// # async fn report(reports: &mut TransactionalProducer, sum: String, next: i64) -> Result<(), TransactionError> {
    /// // A nightly job commits without joining the group. Its next run starts at `Client::stable_offsets`.
    /// reports.begin()?;
    /// reports.send(ProducerRecord::new("reports", sum)).await?;
    /// let read = Commits::from([(("payments".to_owned(), 0), next)]);
    /// reports.send_offsets(&Membership::alone("nightly-report"), &read).await?;
    /// reports.commit().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn alone(group: &str) -> Membership {
        Membership { group: group.to_owned(), member: String::new(), generation: -1, instance: None }
    }
}
