//! A consumer that shares partitions with the other members of its group, using either the classic protocol or the
//! consumer protocol (KIP-848).
//!
//! ```text
//! poll ─► join ─► get assignment ─► positions ─► fetch, fetch, ...
//!          ▲                                      │  rebalance, or unknown member id
//!          └────────── commit, revoke ◄───────────┘
//! ```
//!
//! [`GroupConsumer::poll`] drives rebalances, auto-commits and heartbeats. Between polls, a background task
//! sends heartbeats for up to [`GroupConfig::rebalance_timeout`].
//!
//! ```no_run
//! # use ottla_client::{Client, ClientError};
//! use ottla_client::group::GroupConsumer;
//!
//! # async fn example(client: Client) -> Result<(), ClientError> {
//! // Each order goes to one member. Polled records are committed by a later poll, or by `leave`.
//! let mut orders = GroupConsumer::join(client, "packers", &["orders"]);
//! for order in orders.poll().await? {
//!     println!("pack {:?}", order.value);
//! }
//! orders.leave().await?;
//! # Ok(())
//! # }
//! ```

mod classic;
mod committing;
mod config;
mod incremental;
mod keeper;
mod leaving;
mod positions;
mod standing;

use std::{collections::BTreeMap, fmt, time::Duration};

use futures_util::stream::{Stream, unfold};
use ottla_base::{
    env::{Env, until},
    errors::ErrorCode,
    types::{Mono, Uuid},
};
use ottla_net::messages::generated::{join_group::JoinGroupResponse, offset_commit::OffsetCommitRequest};

pub use self::config::{Change, Commits, Finish, GroupConfig, Listener, Membership, Protocol};
use self::keeper::Keeper;
use crate::{
    Client, ClientError, TokioEnv,
    assignor::Partitions,
    backoff::Backoff,
    check,
    consumer::{Consumer, ConsumerRecord},
    coordinator::Coordinator,
    metadata::about,
    outlined::outlined,
    position::LogPosition,
};

/// A member of a consumer group.
///
/// All methods are cancel-safe, so they can be used in `select!`. A dropped consumer leaves its group in the
/// background, provided that the program keeps running. Call [`leave`](GroupConsumer::leave) before `main` returns,
/// or the other members must wait for the session timeout.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, group::GroupConsumer};
/// # async fn serve(client: Client, mut stop: tokio::sync::oneshot::Receiver<()>) -> Result<(), ClientError> {
/// let mut mailer = GroupConsumer::join(client, "mailers", &["orders"]);
/// loop {
///     tokio::select! {
///         orders = mailer.poll() => orders?.iter().for_each(|order| println!("mail to {:?}", order.key)),
///         _ = &mut stop => break,
///     }
/// }
/// // Let the other members take over immediately.
/// mailer.leave().await
/// # }
/// ```
pub struct GroupConsumer<E: Env = TokioEnv> {
    client: Client<E>,
    config: GroupConfig,
    consumer: Consumer<E>,
    coordinator: Coordinator<E>,
    keeper: Keeper,
    listener: Listener,
    finish: Option<Finish>,
    member: String,
    generation: i32,
    is_in: bool,
    /// The positions of its partitions are set, as far as they can be.
    has_begun: bool,
    /// Why some partitions have no position yet, and when that is tried again; the others are read meanwhile.
    unset: Option<(ClientError, Mono)>,
    /// The answer to its join, until it has learnt what it has in that generation.
    joined: Option<JoinGroupResponse>,
    /// With [`Assignor::CooperativeSticky`], the share that it is to have, until it has given up the rest.
    share: Option<Partitions>,
    /// The leader asks it to join again once it has that share.
    joins_again: bool,
    /// The generation in which it got its partitions.
    owned_since: i32,
    /// The partitions that the member has shared out, if it leads its generation.
    shared: Option<classic::Shared>,
    assigned: Partitions,
    /// How many partitions each topic had when the member joined.
    counts: BTreeMap<String, i32>,
    /// Where it began with partitions that had no commit.
    beginnings: Commits,
    /// The positions that were committed last.
    committed: BTreeMap<(String, i32), LogPosition>,
    /// A commit whose answer has not come.
    committing: Option<OffsetCommitRequest>,
    /// The group rebalances: the member commits, gives its partitions up and joins again.
    is_told_to_rejoin: bool,
    beat_at: Mono,
    commit_at: Mono,
    news: incremental::News,
    /// The assignment that it was told last, until it has done so.
    target: Option<incremental::Assignment>,
    /// The ids of its topics, with the consumer protocol.
    ids: BTreeMap<String, Uuid>,
    backoff: Backoff,
    /// When it looks for its topics again, if it has no partition.
    look_at: Mono,
    /// The result of that look.
    missing: Option<ClientError>,
    /// The last failure that is tried again.
    trouble: Option<ClientError>,
    /// Since when there is trouble, and when that is logged next.
    troubled: Option<(Mono, Mono)>,
    /// After a failure it waits until then, in several polls if need be.
    rests_until: Mono,
}

impl<E: Env> fmt::Debug for GroupConsumer<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (group, member) = (&self.config.group, &self.member);
        f.debug_struct("GroupConsumer").field("group", group).field("member", member).finish_non_exhaustive()
    }
}

impl<E: Env> GroupConsumer<E> {
    /// Creates a consumer with a rebalance listener. It joins the group on the first poll.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, group::{GroupConfig, GroupConsumer}};
    /// # async fn pack(client: Client) -> Result<(), ClientError> {
    /// // Commit manually, and log every assignment change.
    /// let config = GroupConfig { auto_commit: None, ..GroupConfig::new("packers", &["orders"]) };
    /// let mut packer = GroupConsumer::new(client, config, Box::new(|change| println!("{change:?}")));
    /// loop {
    ///     for order in packer.poll().await? {
    ///         println!("packed: {:?}", order.value);
    ///     }
    ///     packer.commit().await?;
    /// }
    /// # }
    /// ```
    pub fn new(client: Client<E>, mut config: GroupConfig, listener: Listener) -> GroupConsumer<E> {
        config.heartbeat_interval = config.heartbeat_interval.min(config.session_timeout / 3);
        let coordinator = Coordinator::new(client.clone(), &config.group);
        let backoff = Backoff::new(client.config());
        let mut consumer = Consumer::new(client.clone(), config.fetch);
        // A member tries again by itself, and has its group to attend to meanwhile.
        consumer.set_patience(Duration::ZERO);
        GroupConsumer {
            consumer,
            member: incremental::member_id(&client, config.protocol),
            client,
            config,
            coordinator,
            keeper: Keeper::default(),
            listener,
            finish: None,
            joined: None,
            share: None,
            joins_again: false,
            owned_since: -1,
            generation: -1,
            is_in: false,
            has_begun: false,
            unset: None,
            shared: None,
            assigned: Partitions::new(),
            counts: BTreeMap::new(),
            beginnings: Commits::new(),
            committed: BTreeMap::new(),
            committing: None,
            is_told_to_rejoin: false,
            beat_at: Mono(0),
            commit_at: Mono::NEVER,
            news: incremental::News::default(),
            target: None,
            ids: BTreeMap::new(),
            backoff,
            look_at: Mono(0),
            missing: None,
            trouble: None,
            troubled: None,
            rests_until: Mono(0),
        }
    }

    /// Creates a consumer with the defaults of [`GroupConfig::new`]. It joins the group on the first poll.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, group::GroupConsumer};
    /// # async fn count(client: Client) -> Result<(), ClientError> {
    /// // Each instance counts the page views in its own partitions.
    /// let mut statistics = GroupConsumer::join(client, "statistics", &["page-views"]);
    /// let mut count = 0;
    /// loop {
    ///     count += statistics.poll().await?.len();
    ///     println!("{count} page views");
    /// }
    /// # }
    /// ```
    pub fn join(client: Client<E>, group: &str, topics: &[&str]) -> GroupConsumer<E> {
        GroupConsumer::new(client, GroupConfig::new(group, topics), Box::new(|_| {}))
    }

    /// Creates a consumer with the given configuration and no rebalance listener.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, group::{GroupConfig, GroupConsumer}};
    /// # async fn count(client: Client) -> Result<(), ClientError> {
    /// // A new group skips the existing records.
    /// let from = ottla_client::consumer::Position::Latest;
    /// let config = GroupConfig { from, ..GroupConfig::new("statistics", &["page-views"]) };
    /// let mut statistics = GroupConsumer::with(client, config);
    /// println!("{} page views", statistics.poll().await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn with(client: Client<E>, config: GroupConfig) -> GroupConsumer<E> {
        GroupConsumer::new(client, config, Box::new(|_| {}))
    }

    /// Replaces the subscribed topics. Partitions of topics that are no longer subscribed are revoked.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn widen(member: &mut GroupConsumer) -> Result<(), ClientError> {
    /// member.subscribe(&["orders", "returns"]);
    /// for record in member.poll().await? {
    ///     println!("{}: {:?}", record.topic, record.value);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn subscribe(&mut self, topics: &[&str]) {
        self.config.topics = topics.iter().map(|topic| (*topic).to_owned()).collect();
        self.news = incremental::News::All;
        // A member of the classic protocol says it when it joins.
        self.is_told_to_rejoin = self.is_in && self.config.protocol == Protocol::Classic;
        if !self.is_in {
            self.joined = None;
            self.coordinator.forget_answer();
        }
    }

    /// Sets a callback that returns the offsets to commit before partitions are revoked.
    ///
    /// The next owner starts at those offsets. `finish` is called again if a poll is cancelled before the commit is
    /// acknowledged.
    ///
    /// ```no_run
    /// # use std::sync::{Arc, Mutex};
    /// # use ottla_client::group::{Commits, GroupConsumer};
    /// # fn begin(packer: &mut GroupConsumer) {
    /// // Worker tasks record their progress in this map.
    /// let packed = Arc::new(Mutex::new(Commits::new()));
    /// let noted = packed.clone();
    /// packer.before_revocation(move |partitions| {
    ///     let mut done = noted.lock().unwrap().clone();
    ///     done.retain(|(topic, index), _| partitions.get(topic).is_some_and(|asked| asked.contains(index)));
    ///     done
    /// });
    /// # }
    /// ```
    pub fn before_revocation(&mut self, finish: impl FnMut(&Partitions) -> Commits + Send + 'static) {
        self.finish = Some(Box::new(finish));
    }

    /// Returns the member's current identity, for committing offsets in a transaction.
    ///
    /// A transaction that spans several polls must use the membership from its first poll.
    ///
    /// ```no_run
    /// # use ottla_client::group::{Commits, GroupConsumer};
    /// # use ottla_client::transaction::{TransactionError, TransactionalProducer};
    /// # async fn bill(bills: &mut TransactionalProducer, orders: &GroupConsumer, read: &Commits)
    /// # -> Result<(), TransactionError> {
    /// // If another member now owns the partitions, the transaction fails instead of writing duplicates.
    /// bills.send_offsets(&orders.membership(), read).await?;
    /// bills.commit().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn membership(&self) -> Membership {
        Membership {
            group: self.config.group.clone(),
            member: self.member.clone(),
            generation: self.keeper.generation(),
            instance: self.config.instance.clone(),
        }
    }

    /// Switches back to the default, `isolation.level=read_committed`: records of open and aborted transactions are not returned.
    ///
    /// ```no_run
    /// # use ottla_client::group::GroupConsumer;
    /// # fn after_the_audit(notifier: &mut GroupConsumer) {
    /// // Do not notify customers of aborted transfers.
    /// notifier.read_committed();
    /// # }
    /// ```
    pub fn read_committed(&mut self) {
        self.consumer.read_committed();
    }

    /// Switches to `isolation.level=read_uncommitted`: records of open and aborted transactions are returned too.
    ///
    /// ```no_run
    /// # use ottla_client::group::GroupConsumer;
    /// # fn audit(auditor: &mut GroupConsumer) {
    /// // The audit also lists the transfers that were aborted.
    /// auditor.read_uncommitted();
    /// # }
    /// ```
    pub fn read_uncommitted(&mut self) {
        self.consumer.read_uncommitted();
    }

    /// Returns the member id. With [`Protocol::Classic`] the coordinator assigns it, so it is empty until the member
    /// joins.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientError, group::GroupConsumer};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// # let client = Client::to("127.0.0.1:9092")?;
    /// let packer = GroupConsumer::join(client, "packers", &["orders"]);
    /// // `Client::describe_group` lists the member under the same id, once it has joined.
    /// println!("this process is member {:?}", packer.member());
    /// assert_eq!(packer.member(), "");
    /// # Ok(())
    /// # }
    /// ```
    pub fn member(&self) -> &str {
        &self.member
    }

    /// Returns the most recent generation or member epoch, or -1 if the member has not joined yet. Use
    /// [`is_in`](GroupConsumer::is_in) to check whether it is still current.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(packer: &mut GroupConsumer) -> Result<(), ClientError> {
    /// let before = packer.generation();
    /// let orders = packer.poll().await?;
    /// if packer.generation() != before {
    ///     println!("the group has changed: this member has {:?} now", packer.assignment());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn generation(&self) -> i32 {
        self.generation
    }

    /// Returns whether the member belongs to a generation of its group. This is false while it rejoins in a
    /// rebalance.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn test(dashboard: &mut GroupConsumer) -> Result<(), ClientError> {
    /// // This consumer starts at the latest offset, so wait until it has joined before producing test records.
    /// while !dashboard.is_in() {
    ///     dashboard.poll().await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn is_in(&self) -> bool {
        self.is_in && self.has_begun
    }

    /// Notes why a poll gave nothing. Trouble that lasts is logged: nobody may look at [`GroupConsumer::last_retriable_error`].
    fn is_troubled_by(&mut self, trouble: Option<ClientError>) {
        // A rebalance of the group is none.
        let trouble = trouble.filter(|e| !is_rebalance(e));
        let now = self.client.env().now();
        self.troubled = trouble.as_ref().map(|e| {
            let (since, next) = self.troubled.unwrap_or((now, now + LOGGED_AFTER));
            if now < next {
                return (since, next);
            }
            let (group, seconds) = (&self.config.group, now.since(since).as_secs());
            tracing::warn!("group {group}: some records have been unreadable for {seconds} s: {e}");
            (since, now + LOGGED_EVERY)
        });
        self.trouble = trouble;
    }

    /// Returns the retriable error of the last poll, such as an unreachable broker or a missing topic.
    ///
    /// `poll` and the stream retry these errors instead of returning them. An error that persists for 10 s is also
    /// logged as a warning.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(packer: &mut GroupConsumer) -> Result<(), ClientError> {
    /// let orders = packer.poll().await?;
    /// // Distinguish an idle topic from a failure.
    /// if let Some(why) = packer.last_retriable_error() {
    ///     eprintln!("no orders come in: {why}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn last_retriable_error(&self) -> Option<&ClientError> {
        self.trouble.as_ref()
    }

    /// Returns the partitions assigned to this member.
    ///
    /// ```no_run
    /// # use ottla_client::group::GroupConsumer;
    /// # fn report(packer: &GroupConsumer) {
    /// // Show the lag of each assigned partition.
    /// for (topic, partitions) in packer.assignment() {
    ///     for partition in partitions {
    ///         println!("{topic}-{partition}: {:?}", packer.lag(topic, *partition));
    ///     }
    /// }
    /// # }
    /// ```
    pub fn assignment(&self) -> &Partitions {
        &self.assigned
    }

    /// Returns all records of the next fetch. Use [`poll_up_to`](GroupConsumer::poll_up_to) to limit their number.
    ///
    /// Polling marks the records of earlier polls as processed, so auto-commit may commit them. The result is empty
    /// if no records arrive within the configured wait, during a rebalance, or after a retriable error (see
    /// [`trouble`](GroupConsumer::trouble)).
    ///
    /// # Errors
    /// A non-retriable error occurs: the group rejects the member, or a partition cannot be read.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(mailer: &mut GroupConsumer) -> Result<(), ClientError> {
    /// loop {
    ///     // Finish these records before polling again, because the next poll may commit them.
    ///     for order in mailer.poll().await? {
    ///         println!("mail to {:?}: {:?}", order.key, order.value);
    ///     }
    /// }
    /// # }
    /// ```
    pub async fn poll(&mut self) -> Result<Vec<ConsumerRecord>, ClientError> {
        self.poll_up_to(usize::MAX).await
    }

    /// Returns at most `max` records. The rest of the fetch stays buffered for the next poll.
    ///
    /// # Errors
    /// See [`GroupConsumer::poll`].
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(packer: &mut GroupConsumer) -> Result<(), ClientError> {
    /// // A crash repeats at most ten orders.
    /// let orders = packer.poll_up_to(10).await?;
    /// println!("the cart has {} parcels", orders.len());
    /// packer.commit().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn poll_up_to(&mut self, max: usize) -> Result<Vec<ConsumerRecord>, ClientError> {
        self.client.env().sleep_until(self.rests_until).await;
        // What the group needs goes on with the next poll: a join waits for all others.
        let within = self.config.fetch.max_wait.max(STEP_MAX);
        let Some(kept_up) = until(self.client.env().sleep(within), self.keep_up()).await else {
            self.is_troubled_by(self.coordinator.delay());
            return Ok(Vec::new());
        };
        // The consumer counts its own failures.
        let is_counted = kept_up.is_ok();
        let result = match kept_up {
            Ok(()) if self.assigned.is_empty() => {
                self.look_for_topics(LOOK_AGAIN).await;
                self.is_troubled_by(self.missing.clone());
                self.client.env().sleep(self.config.fetch.max_wait).await;
                return Ok(Vec::new());
            }
            Ok(()) => {
                // One topic of several may be misspelt.
                match self.config.topics.iter().all(|topic| self.client.topic_id(topic).is_some()) {
                    true => self.missing = None,
                    false => self.look_for_topics(10 * LOOK_AGAIN).await,
                }
                self.consumer.poll_up_to(max).await
            }
            Err(e) => Err(e),
        };
        match result {
            Err(e) if e.is_retriable() || is_told_to_rejoin(&e) => {
                // A rebalance of the group is no failure.
                if is_rebalance(&e) {
                    self.backoff.reset();
                } else if !is_counted {
                    self.client.note_retry(&e);
                }
                let pause = self.backoff.pause(self.client.env().random_u64());
                self.rests_until = self.client.env().now() + pause.min(self.config.fetch.max_wait);
                self.is_troubled_by(Some(e));
                self.client.env().sleep_until(self.rests_until).await;
                Ok(Vec::new())
            }
            Ok(records) => {
                self.is_troubled_by(self.unset.as_ref().map(|(e, _)| e).or(self.missing.as_ref()).cloned());
                self.backoff.reset();
                Ok(records)
            }
            Err(e) => {
                self.backoff.before_telling(self.client.env()).await;
                Err(e)
            }
        }
    }

    /// Asks whether a topic is missing, and again after `pause` at the earliest.
    async fn look_for_topics(&mut self, pause: Duration) {
        let env = self.client.env();
        if env.now() < self.look_at {
            return;
        }
        let asked = about(self.config.topics.iter().map(String::as_str), false);
        let told = until(env.sleep(STEP_MAX), self.client.ask_metadata(asked)).await;
        self.look_at = env.now() + pause;
        self.missing = match told {
            None => return,
            Some(Err(e)) => Some(e),
            Some(Ok(told)) => {
                told.topics.iter().find_map(|topic| check(topic.error_code, topic.name.as_ref()).err())
            }
        };
    }

    /// Keeps the member in its group while processing takes longer than the maximum time between polls.
    ///
    /// The future never completes and can be dropped at any time. It commits and revokes nothing; the next poll
    /// handles any pending rebalance. If a classic group starts to rebalance, it still removes this member after
    /// [`GroupConfig::rebalance_timeout`].
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, consumer::ConsumerRecord, group::GroupConsumer};
    /// # async fn convert(_: &ConsumerRecord) {}
    /// # async fn work(converter: &mut GroupConsumer) -> Result<(), ClientError> {
    /// // Converting a film takes an hour. Without `stay`, the member would lose its partitions after five minutes.
    /// for film in converter.poll_up_to(1).await? {
    ///     tokio::select! {
    ///         () = convert(&film) => println!("converted: {:?}", film.key),
    ///         () = converter.stay() => {}
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn stay(&mut self) {
        loop {
            self.keeper.works(self.client.env().now());
            self.client.env().sleep(self.config.heartbeat_interval).await;
        }
    }

    /// Returns the records as a stream. An error is yielded as an item and does not end the stream.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(mailer: &mut GroupConsumer) -> Result<(), ClientError> {
    /// use ottla_client::TryStreamExt;
    ///
    /// // Skip orders that have no key.
    /// let customers = mailer.stream().try_filter_map(async |order| Ok(order.key));
    /// customers.try_for_each(async |customer| Ok(println!("mail to {customer:?}"))).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn stream(&mut self) -> impl Stream<Item = Result<ConsumerRecord, ClientError>> + Send + '_ {
        unfold(self, |member| async {
            loop {
                match member.poll_up_to(1).await {
                    Ok(mut records) => {
                        if let Some(record) = records.pop() {
                            return Some((Ok(record), member));
                        }
                    }
                    Err(e) => return Some((Err(e), member)),
                }
            }
        })
    }

    /// Whether it is time for a heartbeat, or for hearing what the coordinator has asked for.
    fn is_beat_due(&self) -> bool {
        let at = if self.beat_at == Mono(0) { Mono(0) } else { self.beat_at.max(self.keeper.due_at()) };
        at <= self.client.env().now()
    }

    /// It was heard of: the next heartbeat is due after so long.
    fn beats_in(&mut self, time: Duration) {
        let now = self.client.env().now();
        self.beat_at = now + time;
        self.keeper.stands(&self.member, self.generation, self.is_in, now, time);
    }

    /// Does what the group needs of it: heartbeats, commits, positions.
    async fn keep_up(&mut self) -> Result<(), ClientError> {
        outlined(async move {
            if let Some(generation) = self.keeper.polls(&self.client, &self.config) {
                (self.beat_at, self.news) = (Mono(0), incremental::News::All);
                // The answer to an earlier heartbeat says nothing of that.
                if self.config.protocol == Protocol::Consumer {
                    self.coordinator.forget_answer();
                }
                if self.is_in {
                    self.generation = generation;
                }
            }
            match self.config.protocol {
                Protocol::Classic => self.keep_up_classic().await?,
                Protocol::Consumer => self.keep_up_incremental().await?,
            }
            // A commit that fails again and again silences nobody.
            if self.is_in && self.commit_at <= self.client.env().now() {
                self.commit_once().await?;
            }
            // Tried again by itself: a leader that joined again would make all others do so.
            let is_due = |(_, at): &(ClientError, Mono)| *at <= self.client.env().now();
            if self.has_begun && !self.unset.as_ref().is_some_and(is_due) {
                Ok(())
            } else {
                self.begin().await
            }
        })
        .await
    }

    /// The coordinator knows it no more, or in another generation: others may have its partitions.
    fn lost(&mut self, code: ErrorCode) {
        match code {
            ErrorCode::UnknownMemberId if self.config.protocol == Protocol::Classic => {
                self.give_up(false);
                self.generation = -1;
                self.member.clear();
                self.keeper.is_known_as("");
            }
            ErrorCode::UnknownMemberId
            | ErrorCode::FencedMemberEpoch
            | ErrorCode::GroupIdNotFound
            | ErrorCode::IllegalGeneration => {
                self.give_up(false);
                self.generation = -1;
            }
            ErrorCode::FencedInstanceId => self.give_up(false),
            _ => {}
        }
    }

    /// Leaves its generation, and keeps its partitions.
    fn step_out(&mut self) {
        (self.is_in, self.is_told_to_rejoin) = (false, false);
        (self.joined, self.committing, self.target) = (None, None, None);
        self.coordinator.forget_answer();
        let (now, interval) = (self.client.env().now(), self.config.heartbeat_interval);
        self.keeper.stands(&self.member, self.generation, false, now, interval);
        (self.share, self.shared) = (None, None);
        self.commit_at = Mono::NEVER;
    }

    fn give_up(&mut self, is_revoked: bool) {
        self.step_out();
        self.owned_since = -1;
        self.committed.clear();
        // A revoked partition may come back at once, and is still paused then.
        if is_revoked {
            self.consumer.forget_positions()
        } else {
            self.consumer.unassign()
        }
        let given_up = std::mem::take(&mut self.assigned);
        if !given_up.is_empty() {
            (self.listener)(if is_revoked { Change::Revoked(&given_up) } else { Change::Lost(&given_up) });
        }
    }
}

/// Trouble is logged when it has lasted for so long, and then now and again.
const LOGGED_AFTER: Duration = Duration::from_secs(10);
const LOGGED_EVERY: Duration = Duration::from_secs(60);
/// How long a poll waits at least for what the group needs.
const STEP_MAX: Duration = Duration::from_secs(1);
/// After how long it looks again for a topic that is missing, or a partition without a leader.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

fn is_rebalance(e: &ClientError) -> bool {
    matches!(e, ClientError::Broker(ErrorCode::RebalanceInProgress, _))
}

/// Whether the next poll joins, which mends it.
fn is_told_to_rejoin(e: &ClientError) -> bool {
    let ClientError::Broker(code, _) = e else { return false };
    matches!(
        code,
        ErrorCode::RebalanceInProgress
            | ErrorCode::UnknownMemberId
            | ErrorCode::IllegalGeneration
            | ErrorCode::FencedMemberEpoch
            | ErrorCode::StaleMemberEpoch
            | ErrorCode::GroupIdNotFound
            | ErrorCode::UnreleasedInstanceId
    )
}
