//! A consumer with manually assigned partitions, which does not join a group.
//!
//! The consumer uses a separate connection and fetch session for each leader, so a slow broker does not delay the
//! others.
//!
//! ```no_run
//! # use ottla_client::{Client, ClientError};
//! use ottla_client::consumer::{Consumer, ConsumerConfig, Position};
//!
//! # async fn example(client: Client) -> Result<(), ClientError> {
//! // Read the topic from start to end, then stop.
//! let mut orders = Consumer::new(client, ConsumerConfig::default());
//! orders.subscribe("orders", Position::Earliest).await?;
//! while !orders.is_at_end() {
//!     for order in orders.poll().await? {
//!         println!("{:?}", order.value);
//!     }
//! }
//! # Ok(())
//! # }
//! ```

mod buffer;
mod divergence;
mod fetch;
pub(crate) mod record;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use futures_util::stream::{Stream, unfold};
use ottla_base::{
    env::Env,
    errors::ErrorCode,
    types::{Mono, Uuid},
};

use self::{
    buffer::Buffer,
    divergence::{Checks, Reading},
    fetch::{Opening, Source},
};
pub use self::{
    divergence::Rewind,
    record::{ConsumerRecord, Position},
};
use crate::{
    Client, ClientError, TokioEnv,
    assignor::Partitions,
    backoff::Backoff,
    offsets::{EARLIEST, LATEST},
    position::LogPosition,
    soon::Left,
    topic_partition::Place,
};

/// Configuration of a [`Consumer`].
///
/// ```
/// use std::time::Duration;
/// use ottla_client::consumer::ConsumerConfig;
///
/// // Favour throughput: the broker responds when it has 64 KiB, or after two seconds.
/// let max_wait = Duration::from_secs(2);
/// let config = ConsumerConfig { min_bytes: 64 * 1024, max_wait, ..ConsumerConfig::default() };
/// assert!(config.min_bytes < config.partition_max_bytes);
/// ```
#[derive(Clone, Copy, Debug)]
pub struct ConsumerConfig {
    /// How much data the broker waits for before it responds (`fetch.min.bytes`). Default: 1.
    pub min_bytes: i32,
    /// How long the broker waits for `min_bytes` (`fetch.max.wait.ms`). Default: 500 ms.
    pub max_wait: Duration,
    /// The size limit of a fetch response (`fetch.max.bytes`). Default: 50 MiB.
    pub max_bytes: i32,
    /// The size limit per partition in a fetch response (`max.partition.fetch.bytes`). Default: 1 MiB.
    pub partition_max_bytes: i32,
    /// Whether an out-of-range position resets to the earliest offset rather than the latest. Default: true.
    pub reset_to_earliest: bool,
    /// Whether to verify batch checksums (`check.crcs`). Default: true.
    pub check_crcs: bool,
}

impl Default for ConsumerConfig {
    fn default() -> Self {
        ConsumerConfig {
            min_bytes: 1,
            max_wait: Duration::from_millis(500),
            max_bytes: 50 * 1024 * 1024,
            partition_max_bytes: 1024 * 1024,
            reset_to_earliest: true,
            check_crcs: true,
        }
    }
}

/// A topic and a partition's number.
type Key = (String, i32);

/// Lookups of offsets, by partitions, timestamp and isolation.
type Lookups = Left<(Vec<Place>, i64, bool), Vec<Result<i64, ClientError>>>;

/// A cluster has another leader by then, also for a broker that hangs.
const PATIENCE: Duration = Duration::from_secs(10);

/// Whether a failure comes with each restart of a leader.
fn is_leader_away(e: &ClientError) -> bool {
    use ErrorCode::{
        FencedLeaderEpoch, LeaderNotAvailable, NotLeaderOrFollower, OffsetNotAvailable, UnknownLeaderEpoch,
    };
    match e {
        ClientError::Connect(_) | ClientError::Disconnected => true,
        ClientError::Broker(code, _) => {
            matches!(
                code,
                NotLeaderOrFollower
                    | LeaderNotAvailable
                    | FencedLeaderEpoch
                    | UnknownLeaderEpoch
                    | OffsetNotAvailable
            )
        }
        ClientError::Timeout | ClientError::Decode | ClientError::Unsupported(_) | ClientError::Misuse(_) => {
            false
        }
    }
}

/// A consumer of manually assigned partitions.
///
/// All methods are cancel-safe: dropping a future, as `select!` does, neither loses nor duplicates records.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, consumer::{Consumer, ConsumerConfig, Position}};
/// # async fn chart(client: Client) -> Result<(), ClientError> {
/// // Read all retained records, then follow new ones.
/// let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
/// for partition in 0..client.partitions("temperatures").await? {
///     consumer.assign("temperatures", partition, Position::Earliest).await?;
/// }
/// loop {
///     for reading in consumer.poll().await? {
///         println!("{}: {:?}", reading.timestamp, reading.value);
///     }
/// }
/// # }
/// ```
pub struct Consumer<E: Env = TokioEnv> {
    client: Client<E>,
    config: ConsumerConfig,
    /// Where each partition is read from next.
    assigned: BTreeMap<Key, Reading>,
    /// By the leader's id.
    sources: BTreeMap<i32, Source<E>>,
    /// Connections to leaders that are being opened: a poll that was dropped does not begin them from scratch.
    opening: BTreeMap<i32, Opening<E>>,
    ready: Buffer,
    lookups: Lookups,
    checks: Checks,
    /// Partitions that are not read for now.
    paused: BTreeSet<Key>,
    /// Where each partition ended when its leader answered last.
    ends: BTreeMap<Key, i64>,
    /// Pauses after failures.
    backoff: Backoff,
    /// How long a leader may be away before the program is told, and since when fetches fail.
    patience: Duration,
    failing_since: Option<Mono>,
    /// Why the last answer brought nothing, if the next fetch may do better and the program need not be told.
    setback: Option<ClientError>,
    /// Records of open and aborted transactions are left out.
    is_committed: bool,
    /// Topics that others have followed under their names: a broker that lags may still tell of them.
    gone: BTreeSet<Uuid>,
    /// The latest rewind of each partition, until the program takes it.
    rewinds: BTreeMap<Key, Rewind>,
}

impl<E: Env> fmt::Debug for Consumer<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let assigned: Vec<&Key> = self.assigned.keys().collect();
        f.debug_struct("Consumer").field("assigned", &assigned).finish_non_exhaustive()
    }
}

impl<E: Env> Consumer<E> {
    /// Creates a consumer with no assigned partitions.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientError, consumer::{Consumer, ConsumerConfig, Position}};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// # let client = Client::to("127.0.0.1:9092")?;
    /// // Resume from an offset that the application stored in its own database.
    /// let mut audit = Consumer::new(client, ConsumerConfig::default());
    /// audit.assign("payments", 0, Position::Offset(1042)).await?;
    /// assert_eq!(audit.position("payments", 0), Some(1042));
    /// # Ok(())
    /// # }
    /// ```
    pub fn new(client: Client<E>, config: ConsumerConfig) -> Consumer<E> {
        Consumer {
            backoff: Backoff::new(client.config()),
            patience: PATIENCE,
            failing_since: None,
            client,
            config,
            assigned: BTreeMap::new(),
            sources: BTreeMap::new(),
            opening: BTreeMap::new(),
            setback: None,
            ready: Buffer::default(),
            lookups: Lookups::default(),
            paused: BTreeSet::new(),
            ends: BTreeMap::new(),
            is_committed: true,
            gone: BTreeSet::new(),
            rewinds: BTreeMap::new(),
            checks: Checks::default(),
        }
    }

    /// Switches back to the default, `isolation.level=read_committed`: records of open and aborted transactions are not returned.
    ///
    /// ```no_run
    /// # use ottla_client::consumer::Consumer;
    /// # fn after_the_audit(consumer: &mut Consumer) {
    /// // Aborted transfers must not affect the balance.
    /// consumer.read_committed();
    /// # }
    /// ```
    pub fn read_committed(&mut self) {
        self.set_isolation(true);
    }

    /// Switches to `isolation.level=read_uncommitted`: records of open and aborted transactions are returned too.
    ///
    /// ```no_run
    /// # use ottla_client::consumer::Consumer;
    /// # fn audit(consumer: &mut Consumer) {
    /// // The audit also lists the transfers that were aborted.
    /// consumer.read_uncommitted();
    /// # }
    /// ```
    pub fn read_uncommitted(&mut self) {
        self.set_isolation(false);
    }

    fn set_isolation(&mut self, is_committed: bool) {
        if std::mem::replace(&mut self.is_committed, is_committed) == is_committed {
            return;
        }
        // What was fetched before may hold others: what was not given yet is read again.
        self.sources.clear();
        for (topic, partition) in self.assigned.keys().cloned().collect::<Vec<_>>() {
            self.discard_buffered(&topic, partition);
        }
    }

    /// Assigns all partitions of a topic that are not assigned yet. Call it again to pick up partitions added later.
    ///
    /// # Errors
    /// The topic does not exist, or a position cannot be looked up.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::{Consumer, Position}};
    /// # async fn report(consumer: &mut Consumer) -> Result<(), ClientError> {
    /// // Read the whole topic without a consumer group.
    /// consumer.subscribe("payments", Position::Earliest).await?;
    /// let payments = consumer.poll().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn subscribe(&mut self, topic: &str, from: Position) -> Result<(), ClientError> {
        self.client.ask_for(&[topic], false).await?;
        for partition in 0..self.client.partitions(topic).await? {
            if self.position(topic, partition).is_none() {
                self.assign(topic, partition, from).await?;
            }
        }
        Ok(())
    }

    /// Assigns a partition, or changes its position if it is already assigned.
    ///
    /// # Errors
    /// The position cannot be looked up.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::{Consumer, Position}};
    /// # async fn today(consumer: &mut Consumer, midnight: i64) -> Result<(), ClientError> {
    /// // Read all three partitions from midnight onwards.
    /// for partition in 0..3 {
    ///     consumer.assign("payments", partition, Position::Timestamp(midnight)).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn assign(&mut self, topic: &str, partition: i32, from: Position) -> Result<(), ClientError> {
        let position = match from {
            Position::Offset(offset) if offset < 0 => {
                return Err(ClientError::Misuse(format!("{topic}-{partition} has no offset {offset}")));
            }
            Position::Offset(offset) => offset,
            Position::Earliest => self.find_offset(topic, partition, -2).await?,
            Position::Latest => self.find_offset(topic, partition, -1).await?,
            Position::Timestamp(timestamp) => match self.find_offset(topic, partition, timestamp).await? {
                -1 => self.find_offset(topic, partition, -1).await?,
                offset => offset,
            },
        };
        self.assign_at(topic, partition, LogPosition::at(position));
        Ok(())
    }

    /// Changes the position of an assigned partition.
    ///
    /// # Errors
    /// The partition is not assigned, or the position cannot be looked up.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::{Consumer, Position}};
    /// # async fn count_again(consumer: &mut Consumer, midnight: i64) -> Result<(), ClientError> {
    /// // Reprocess today's payments.
    /// consumer.seek("payments", 0, Position::Timestamp(midnight)).await?;
    /// let payments = consumer.poll().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn seek(&mut self, topic: &str, partition: i32, to: Position) -> Result<(), ClientError> {
        if !self.assigned.contains_key(&(topic.to_owned(), partition)) {
            return Err(ClientError::Misuse(format!("{topic}-{partition} is not assigned to this consumer")));
        }
        self.assign(topic, partition, to).await
    }

    /// Pauses a partition until it is [resumed](Consumer::resume) or unassigned. Its position is preserved.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Consumer};
    /// # async fn work(consumer: &mut Consumer) -> Result<(), ClientError> {
    /// // While the mail server is down, consume only the other partitions.
    /// consumer.pause("mails", 0);
    /// for payment in consumer.poll().await? {
    ///     println!("{}: {:?}", payment.topic, payment.value);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn pause(&mut self, topic: &str, partition: i32) {
        self.discard_buffered(topic, partition);
        self.paused.insert((topic.to_owned(), partition));
    }

    /// Resumes a paused partition.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Consumer};
    /// # async fn work(consumer: &mut Consumer, is_mail_server_up: bool) -> Result<(), ClientError> {
    /// if is_mail_server_up {
    ///     // Consumption continues where it was paused.
    ///     consumer.resume("mails", 0);
    /// }
    /// let records = consumer.poll().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn resume(&mut self, topic: &str, partition: i32) {
        self.paused.remove(&(topic.to_owned(), partition));
    }

    /// Returns a partition's lag as of the last fetch response, or `None` before the first response.
    ///
    /// ```no_run
    /// # use ottla_client::consumer::Consumer;
    /// # fn report(consumer: &Consumer) {
    /// // Export the lag as a Prometheus gauge.
    /// if let Some(lag) = consumer.lag("orders", 0) {
    ///     println!("orders_behind{{partition=\"0\"}} {lag}");
    /// }
    /// # }
    /// ```
    pub fn lag(&self, topic: &str, partition: i32) -> Option<i64> {
        let end = self.ends.get(&(topic.to_owned(), partition))?;
        Some((end - self.position(topic, partition)?).max(0))
    }

    /// Returns whether every assigned partition has been consumed to its end, as of the last fetch responses.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Consumer};
    /// # async fn count(consumer: &mut Consumer) -> Result<usize, ClientError> {
    /// let mut count = 0;
    /// while !consumer.is_at_end() {
    ///     count += consumer.poll().await?.len();
    /// }
    /// # Ok(count)
    /// # }
    /// ```
    pub fn is_at_end(&self) -> bool {
        let mut read = self.assigned.keys().filter(|key| !self.paused.contains(*key));
        read.all(|(topic, partition)| self.lag(topic, *partition) == Some(0))
    }

    /// Returns the records as a stream. An error is yielded as an item and does not end the stream.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::{Consumer, ConsumerRecord}};
    /// # async fn preview(consumer: &mut Consumer) -> Result<Vec<ConsumerRecord>, ClientError> {
    /// use ottla_client::{StreamExt, TryStreamExt};
    ///
    /// // Collect the next ten orders that have a key.
    /// let orders = consumer.stream().try_filter(|order| std::future::ready(order.key.is_some()));
    /// let preview = orders.take(10).try_collect().await?;
    /// # Ok(preview)
    /// # }
    /// ```
    pub fn stream(&mut self) -> impl Stream<Item = Result<ConsumerRecord, ClientError>> + Send + '_ {
        unfold(self, |consumer| async {
            loop {
                match consumer.next().await {
                    Ok(None) => {}
                    Ok(Some(record)) => return Some((Ok(record), consumer)),
                    Err(e) => return Some((Err(e), consumer)),
                }
            }
        })
    }

    /// Asks a leader for an offset, and tries again for a while if that has gone.
    async fn find_offset(&self, topic: &str, partition: i32, timestamp: i64) -> Result<i64, ClientError> {
        let (env, mut backoff) = (self.client.env(), Backoff::new(self.client.config()));
        let deadline = env.now() + self.patience;
        loop {
            match self.client.find_offset(topic, partition, timestamp, self.is_committed).await {
                Err(e) if is_leader_away(&e) && env.now() < deadline => self.client.note_retry(&e),
                found => return found,
            }
            backoff.wait(env, deadline).await;
        }
    }

    /// Sets how long calls retry while a leader is unavailable. The default of 10 s covers a broker restart.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::consumer::Consumer;
    /// # fn probe(consumer: &mut Consumer) {
    /// // Report every failure immediately.
    /// consumer.set_patience(Duration::ZERO);
    /// # }
    /// ```
    pub fn set_patience(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// Assigns a partition at a position from [`log_position`](Self::log_position), or moves it there. If the partition has lost
    /// records before that position, the consumer [goes back](Self::take_rewinds).
    pub fn assign_at(&mut self, topic: &str, partition: i32, position: LogPosition) {
        let key = (topic.to_owned(), partition);
        self.ready.discard(&key);
        self.assigned.insert(key, Reading::new(position));
    }

    /// Has the records that were fetched, but not returned, fetched again.
    fn discard_buffered(&mut self, topic: &str, partition: i32) {
        let key = (topic.to_owned(), partition);
        if let Some((first, reading)) = self.ready.first(&key).zip(self.assigned.get_mut(&key)) {
            reading.history.seek(first.offset);
        }
        self.ready.discard(&key);
    }

    /// Assigns many partitions, and returns the errors of those that it could not assign. The earliest or latest offsets take one
    /// request for each leader.
    pub(crate) async fn assign_all(&mut self, places: &[Place], from: Position) -> Vec<ClientError> {
        let mut errors = Vec::new();
        let timestamp = match from {
            Position::Earliest => EARLIEST,
            Position::Latest => LATEST,
            Position::Offset(_) | Position::Timestamp(_) => {
                for place in places {
                    errors.extend(self.assign(&place.0, place.1, from).await.err());
                }
                return errors;
            }
        };
        let client = self.client.clone();
        let asked = places.to_vec();
        let is_committed = self.is_committed;
        let call = move || async move {
            Ok::<_, ClientError>(client.find_offsets(&asked, timestamp, is_committed).await)
        };
        let question = (places.to_vec(), timestamp, is_committed);
        let found = match self.lookups.ask(self.client.env(), question, call).await {
            Ok(found) => found,
            Err(e) => return vec![e],
        };
        for (place, offset) in places.iter().zip(found) {
            match offset {
                Ok(offset) => self.assign_at(&place.0, place.1, LogPosition::at(offset)),
                Err(e) => errors.push(e),
            }
        }
        errors
    }

    /// Unassigns all partitions and discards buffered records.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::{Consumer, Position}};
    /// # async fn choose(consumer: &mut Consumer) -> Result<(), ClientError> {
    /// // Switch to a different topic.
    /// consumer.unassign();
    /// consumer.assign("returns", 0, Position::Latest).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn unassign(&mut self) {
        self.paused.clear();
        self.forget_positions();
    }

    /// Reads nothing until it is given positions again. Partitions that are paused stay so.
    pub(crate) fn forget_positions(&mut self) {
        self.opening.clear();
        self.assigned.clear();
        self.ready = Buffer::default();
        self.sources.clear();
        self.ends.clear();
    }

    /// Of the paused partitions only these stay so.
    pub(crate) fn pause_only(&mut self, of: &Partitions) {
        self.paused.retain(|(topic, index)| of.get(topic).is_some_and(|own| own.contains(index)));
    }

    /// Unassigns one partition and discards its buffered records.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Consumer};
    /// # async fn archive(consumer: &mut Consumer) -> Result<(), ClientError> {
    /// println!("{} readings are archived", consumer.poll().await?.len());
    /// // Stop fetching partitions that have been read to the end.
    /// for partition in 0..3 {
    ///     if consumer.lag("temperatures", partition) == Some(0) {
    ///         consumer.unassign_one("temperatures", partition);
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn unassign_one(&mut self, topic: &str, partition: i32) {
        let key = (topic.to_owned(), partition);
        self.assigned.remove(&key);
        self.paused.remove(&key);
        self.ends.remove(&key);
        self.ready.discard(&key);
    }

    /// Returns the offset of the next record to be consumed from a partition.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Consumer};
    /// # async fn count(consumer: &mut Consumer) -> Result<(), ClientError> {
    /// // The topic has one partition.
    /// let payments = consumer.poll().await?;
    /// // Store the count and the position atomically, so that a crash neither skips nor repeats a payment.
    /// if let Some(next) = consumer.position("payments", 0) {
    ///     println!("UPDATE counts SET payments = payments + {}, next = {next}", payments.len());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn position(&self, topic: &str, partition: i32) -> Option<i64> {
        self.log_position(topic, partition).map(|position| position.offset)
    }

    /// Returns the [`position`](Self::position) with its topic id and leader epoch. Store this instead of the bare offset, and
    /// continue with [`assign_at`](Self::assign_at).
    pub fn log_position(&self, topic: &str, partition: i32) -> Option<LogPosition> {
        let key = (topic.to_owned(), partition);
        let history = &self.assigned.get(&key)?.history;
        Some(self.ready.first(&key).map_or(history.end(), |first| history.at(first.offset)))
    }

    /// The position at an offset. It has a leader epoch if this consumer has read up to there.
    pub(crate) fn position_at(&self, key: &Key, offset: i64) -> LogPosition {
        self.assigned.get(key).map_or(LogPosition::at(offset), |reading| reading.history.at(offset))
    }

    /// Returns the next record, or `None` if none arrives within [`ConsumerConfig::max_wait`].
    ///
    /// # Errors
    /// A partition cannot be read, or its leader has been unavailable for [10 s](Consumer::set_patience). The next
    /// call retries.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Consumer};
    /// # async fn watch(consumer: &mut Consumer) -> Result<(), ClientError> {
    /// match consumer.next().await? {
    ///     Some(alarm) => println!("alarm: {:?}", alarm.value),
    ///     None => println!("all quiet"),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn next(&mut self) -> Result<Option<ConsumerRecord>, ClientError> {
        Ok(self.poll_up_to(1).await?.pop())
    }

    /// Returns all records of the next fetch.
    ///
    /// # Errors
    /// See [`Consumer::next`].
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Consumer};
    /// # async fn copy(consumer: &mut Consumer) -> Result<(), ClientError> {
    /// // Insert the records into a database as one batch.
    /// let orders = consumer.poll().await?;
    /// println!("INSERT of {} rows", orders.len());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn poll(&mut self) -> Result<Vec<ConsumerRecord>, ClientError> {
        self.poll_up_to(usize::MAX).await
    }

    /// Returns at most `max` records. The rest of the fetch stays buffered for the next poll.
    ///
    /// # Errors
    /// See [`Consumer::next`].
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::Consumer};
    /// # async fn print(consumer: &mut Consumer) -> Result<(), ClientError> {
    /// // Process five orders at a time.
    /// for order in consumer.poll_up_to(5).await? {
    ///     println!("label for {:?}", order.key);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn poll_up_to(&mut self, max: usize) -> Result<Vec<ConsumerRecord>, ClientError> {
        if self.ready.is_empty() {
            self.fetch().await?;
        }
        Ok(self.ready.take(max))
    }
}
