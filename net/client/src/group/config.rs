//! How a member of a group behaves, and what it tells and is told.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    assignor::{Assignor, Partitions},
    consumer::{ConsumerConfig, Position},
};

/// How members and coordinator agree on who reads what.
///
/// ```
/// use ottla_client::group::{GroupConfig, Protocol};
///
/// // Fifty workers share the orders. With this protocol they do not all stop whenever one of them starts or ends.
/// let protocol = Protocol::Consumer;
/// let config = GroupConfig { protocol, ..GroupConfig::new("workers", &["orders"]) };
/// assert_ne!(config.protocol, Protocol::default());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    /// One of the members assigns; all stop for it.
    #[default]
    Classic,
    /// The coordinator assigns; each gives up only what goes to another.
    Consumer,
}

/// How a member behaves.
///
/// ```
/// use ottla_client::{consumer::Position, group::GroupConfig};
///
/// // A server that is restarted as `dashboard-0` within the session gets the same partitions back.
/// let instance = Some("dashboard-0".into());
/// // Dashboards show what happens now: a new group begins with the next page view.
/// let from = Position::Latest;
/// let config = GroupConfig { instance, from, ..GroupConfig::new("dashboards", &["page-views"]) };
/// assert_eq!(config.session_timeout.as_secs(), 45);
/// ```
#[derive(Clone, Debug)]
pub struct GroupConfig {
    /// The group.
    pub group: String,
    /// The topics that it reads. Partitions that are added later are found within 5 minutes, and within seconds with
    /// [`Protocol::Consumer`].
    pub topics: Vec<String>,
    /// A regular expression: the member also reads every topic whose whole name it matches. Only with the
    /// consumer protocol.
    pub pattern: Option<String>,
    /// The protocol.
    pub protocol: Protocol,
    /// `group.instance.id`: a member that comes back under it within its session keeps its partitions. With
    /// [`Protocol::Consumer`] one that ended without leaving comes back once its session is over.
    pub instance: Option<String>,
    /// How the leader shares out, with the classic protocol.
    pub assignor: Assignor,
    /// The coordinator's assignor that it wants, with the consumer protocol; `None` leaves it to the coordinator.
    pub remote_assignor: Option<String>,
    /// After so long without a heartbeat the group gives a member up, with the classic protocol; with the other one the
    /// coordinator has that time.
    pub session_timeout: Duration,
    /// The longest time between two polls, and the longest that a rebalance waits for the member.
    pub rebalance_timeout: Duration,
    /// Time between two heartbeats, a third of the session at most; with the consumer protocol the coordinator says it, and this
    /// is the longest.
    pub heartbeat_interval: Duration,
    /// Time between two automatic commits of what earlier polls returned; `None` leaves commits to the caller.
    pub auto_commit: Option<Duration>,
    /// Where a partition begins for which nothing was committed. Partitions that are added to a topic while the member reads it
    /// begin at their first record.
    pub from: Position,
    /// How it fetches.
    pub fetch: ConsumerConfig,
}

impl GroupConfig {
    /// A member with the defaults of Kafka's clients: a session of 45 s, 5 minutes between two polls, a commit every 5 s. It begins
    /// at the earliest records.
    ///
    /// ```
    /// # use ottla_client::group::GroupConfig;
    /// // Parcels are packed for orders and for exchanges. An order counts as packed once the program says so.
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

/// A change of a member's partitions.
///
/// ```
/// # use std::collections::BTreeMap;
/// # use ottla_client::{assignor::Partitions, group::Change};
/// // A service keeps the stock of each partition in memory, and forgets what is another member's to count.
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
    /// The partitions are the member's own from now on.
    Assigned(&'a Partitions),
    /// The member gives the partitions up, for others to take. An automatic commit, if configured, comes
    /// before.
    Revoked(&'a Partitions),
    /// The member has lost the partitions: others may have them already.
    Lost(&'a Partitions),
}

/// Called at every change of a member's partitions.
///
/// ```
/// let logs: ottla_client::group::Listener = Box::new(|change| println!("{change:?}"));
/// ```
pub type Listener = Box<dyn FnMut(Change<'_>) + Send>;

/// Offsets to commit, each behind the last record that is done, by topic and partition.
///
/// ```
/// // Order 41 is done.
/// let done = ottla_client::group::Commits::from([(("orders".into(), 0), 42)]);
/// ```
pub type Commits = BTreeMap<(String, i32), i64>;

/// Says how far a member's partitions are done that it is about to give up.
///
/// ```
/// # use ottla_client::group::{Commits, Finish};
/// let nothing_is_done: Finish = Box::new(|_| Commits::new());
/// ```
pub type Finish = Box<dyn FnMut(&Partitions) -> Commits + Send>;

/// A member as its group knows it.
///
/// ```no_run
/// # use ottla_client::{ClientError, group::GroupConsumer};
/// # async fn work(worker: &mut GroupConsumer) -> Result<(), ClientError> {
/// // Each line of the log says who has done the work, and when in the life of the group.
/// let orders = worker.poll().await?;
/// let by = worker.membership();
/// println!("{} orders, group {}, member {}, generation {}", orders.len(), by.group, by.member, by.generation);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The group.
    pub group: String,
    /// The member's id.
    pub member: String,
    /// The generation that it is in, or its member epoch.
    pub generation: i32,
    /// Its `group.instance.id`.
    pub instance: Option<String>,
}

impl Membership {
    /// Stands for a program that reads partitions of its own choice, and keeps its offsets under this name.
    ///
    /// ```no_run
    /// # use ottla_client::{group::{Commits, Membership}, producer::ProducerRecord};
    /// # use ottla_client::transaction::{TransactionError, TransactionalProducer};
    /// # async fn report(reports: &mut TransactionalProducer, sum: String, next: i64) -> Result<(), TransactionError> {
    /// // A nightly report reads one partition, which no group shares out. The next run begins at `Client::stable_offsets`.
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
