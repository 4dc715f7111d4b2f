//! The transaction coordinator, which tracks each transaction's producer, partitions and outcome (KIP-98,
//! KIP-360, KIP-890).
//!
//! ```text
//! Empty ──► Ongoing ──► PrepareCommit ──► CompleteCommit ──► Ongoing …
//!                 └───► PrepareAbort  ──► CompleteAbort  ──► Ongoing …
//! ```
//!
//! The coordinator is the shard of one partition of `__transaction_state`. An outcome is final once its
//! Prepare record is committed. Only then does the driver of this coordinator, or of a successor, write the
//! markers. It completes the transaction after the last marker. With transaction version 2, each transaction
//! bumps the producer epoch, so that a delayed request from one transaction cannot affect the next.

mod records;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    time::Duration,
};

pub use self::records::Record;
use crate::{
    controller::Image,
    errors::ErrorCode,
    limits::TRANSACTIONAL_ID_BYTES,
    planted,
    shard::{Decided, Now, Shard, Ticket},
    types::{Mono, PartitionIndex, ProducerId, Timestamp},
};

/// The sentinel for an absent producer id.
pub const NO_PRODUCER: ProducerId = ProducerId(-1);
/// The highest epoch that is given to a client. The next epoch is reserved for the coordinator, to end an
/// open transaction.
const EPOCH_LAST: i16 = i16::MAX - 1;
/// The maximum number of transactional ids that one sweep checks for expiry.
const EXPIRY_SCAN_MAX: usize = 1_000;
/// The protocol version in which each transaction bumps the epoch (`transaction.version=2`).
const TRANSACTION_VERSION_2: i16 = 2;

/// The state of a transactional id, numbered as in Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[allow(missing_docs)]
pub enum Status {
    Empty = 0,
    Ongoing = 1,
    PrepareCommit = 2,
    PrepareAbort = 3,
    CompleteCommit = 4,
    CompleteAbort = 5,
}

impl Status {
    /// Every state, in the order of their numbers.
    pub const ALL: [Status; 6] = [
        Status::Empty,
        Status::Ongoing,
        Status::PrepareCommit,
        Status::PrepareAbort,
        Status::CompleteCommit,
        Status::CompleteAbort,
    ];

    fn of(number: i8) -> Option<Status> {
        Status::ALL.get(usize::try_from(number).ok()?).copied()
    }

    /// Returns Kafka's name for the state.
    pub fn name(self) -> &'static str {
        match self {
            Status::Empty => "Empty",
            Status::Ongoing => "Ongoing",
            Status::PrepareCommit => "PrepareCommit",
            Status::PrepareAbort => "PrepareAbort",
            Status::CompleteCommit => "CompleteCommit",
            Status::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether the outcome is decided but markers may still be missing.
    fn is_prepared(self) -> bool {
        matches!(self, Status::PrepareCommit | Status::PrepareAbort)
    }
}

/// Partitions by topic.
pub type Partitions = BTreeMap<String, BTreeSet<PartitionIndex>>;

/// The durable state of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Transaction {
    /// The producer's id.
    pub producer: ProducerId,
    /// The previous producer id, if its epochs were exhausted.
    pub previous: ProducerId,
    /// The producer id to use once the transaction is complete, if the current id's epochs are exhausted.
    pub next: ProducerId,
    /// The producer's epoch.
    pub epoch: i16,
    /// How long a transaction may stay open before it is aborted.
    pub timeout_ms: i32,
    /// The transaction's state.
    pub status: Status,
    /// The partitions that the transaction writes to.
    pub partitions: Partitions,
    /// The time of the last state change.
    pub updated: Timestamp,
    /// When the transaction began; -1 before the first.
    pub started: Timestamp,
    /// The transaction protocol version that the client uses.
    pub version: i16,
}

impl Transaction {
    /// Returns the markers to write, if the outcome is decided but the transaction is not complete.
    pub fn prepared(&self, id: &str) -> Option<Prepared> {
        self.status.is_prepared().then(|| prepared(id, self))
    }

    /// Returns the state to use after the log was restored from a backup.
    ///
    /// The data partitions may have been backed up later and contain higher epochs of this producer, so they
    /// would reject its next records as stale. The producer therefore continues under the id `fresh`, and an
    /// open transaction is aborted with the highest possible epoch.
    pub fn renewed(self, fresh: ProducerId) -> Transaction {
        match self.status {
            Status::PrepareCommit => Transaction { next: fresh, ..self },
            Status::Ongoing | Status::PrepareAbort => {
                Transaction { status: Status::PrepareAbort, epoch: i16::MAX, next: fresh, ..self }
            }
            Status::Empty | Status::CompleteCommit | Status::CompleteAbort => {
                let (previous, next) = (NO_PRODUCER, NO_PRODUCER);
                Transaction { producer: fresh, previous, next, epoch: 0, ..self }
            }
        }
    }
}

/// The identity of a transactional producer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Speaker {
    /// The transactional id.
    pub id: String,
    /// The producer's id.
    pub producer: ProducerId,
    /// The producer's epoch.
    pub epoch: i16,
}

/// A request to the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// InitProducerId.
    Begin {
        /// The transactional id.
        id: String,
        /// The longest time that a transaction may be open.
        timeout_ms: i32,
        /// The producer id and epoch from which the client wants to resume (KIP-360).
        known: Option<(ProducerId, i16)>,
        /// An unused producer id, supplied on the retry after [`Answer::NeedsProducer`].
        fresh: Option<ProducerId>,
    },
    /// AddPartitionsToTxn, AddOffsetsToTxn, or a write that adds its partition implicitly.
    Add(Speaker, Partitions, i16),
    /// Verifies that partitions belong to the transaction. The response lists those that do not.
    Verify(Speaker, Partitions),
    /// EndTxn: the producer, whether to commit, the protocol version, and an unused producer id as in
    /// `Begin`.
    End(Speaker, bool, i16, Option<ProducerId>),
    /// Aborts timed-out transactions and deletes expired transactional ids.
    Sweep,
    /// Lists the transactions whose outcome is decided but whose markers may be missing.
    Prepared,
    /// Completes a transaction after all its markers have been written.
    Complete(Speaker),
    /// Gives these transactional ids unused producer ids, after the log was restored from a backup.
    Renew(BTreeMap<String, ProducerId>),
    /// DescribeTransactions.
    Describe(String),
    /// ListTransactions.
    List,
}

/// A transaction whose outcome is decided and whose markers must be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prepared {
    /// The transactional id, and the producer with the epoch of the markers.
    pub speaker: Speaker,
    /// Whether the outcome is a commit.
    pub is_committed: bool,
    /// The partitions that need a marker.
    pub partitions: Partitions,
    /// The version of the protocol.
    pub version: i16,
}

/// A response from the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The producer id and epoch to use from now on, and the transaction that the request decided, if any.
    Identity(Result<(ProducerId, i16), ErrorCode>, Option<Prepared>),
    /// The caller must retry the request with an unused producer id.
    NeedsProducer,
    /// Whether the partitions were added.
    Added(Result<(), ErrorCode>),
    /// The partitions that do not belong to the transaction.
    Missing(Result<Partitions, ErrorCode>),
    /// Transactions whose markers must be written.
    Prepared(Vec<Prepared>),
    /// The request was carried out.
    Done,
    /// The state of a transactional id, if it exists.
    Described(Option<Box<Transaction>>),
    /// All transactional ids, without their partitions.
    Listed(Vec<(String, Transaction)>),
}

/// The settings of a coordinator.
#[derive(Clone, Copy, Debug, Hash)]
pub struct TransactionConfig {
    /// `transaction.max.timeout.ms`.
    pub timeout_max_ms: i32,
    /// `transactional.id.expiration.ms`.
    pub expiration_ms: i64,
    /// The maximum number of transactional ids in this coordinator. A long id counts as several.
    pub ids_max: usize,
}

/// The coordinator for the transactional ids in one partition of `__transaction_state`.
#[derive(Clone, Hash)]
pub struct TransactionCoordinator {
    config: TransactionConfig,
    /// Durable: all ids.
    stored: BTreeMap<String, Transaction>,
    /// The total weight of the stored ids.
    weight: usize,
    /// The earlier epoch from which each producer may still resume, because it missed a response or its
    /// transaction timed out.
    resumable_epochs: BTreeMap<String, i16>,
    /// When each open transaction times out.
    timers: BTreeMap<String, Mono>,
    /// The entries of `timers`, ordered by deadline.
    due: BTreeSet<(Mono, String)>,
    /// The last id that the running expiry scan has visited.
    checked: Option<String>,
}

impl TransactionCoordinator {
    /// A coordinator that has replayed nothing yet.
    pub fn new(config: TransactionConfig) -> TransactionCoordinator {
        TransactionCoordinator {
            config,
            stored: BTreeMap::new(),
            weight: 0,
            resumable_epochs: BTreeMap::new(),
            timers: BTreeMap::new(),
            due: BTreeSet::new(),
            checked: None,
        }
    }

    /// Returns the durable state, which is identical for every replay of the same log.
    pub fn durable(&self) -> &BTreeMap<String, Transaction> {
        &self.stored
    }

    fn init_producer_id(
        &mut self,
        now: Now,
        id: String,
        timeout_ms: i32,
        known: Option<(ProducerId, i16)>,
        fresh: Option<ProducerId>,
        out: &mut Decided<Self>,
    ) -> Answer {
        let refused = |code| Answer::Identity(Err(code), None);
        if !(1..=self.config.timeout_max_ms).contains(&timeout_ms) {
            return refused(ErrorCode::InvalidTransactionTimeout);
        }
        let Some(before) = self.stored.get(&id) else {
            if self.config.ids_max < self.weight + weight(&id) {
                return refused(ErrorCode::PolicyViolation);
            }
            let Some(producer) = fresh else { return Answer::NeedsProducer };
            let begun = Transaction {
                producer,
                previous: NO_PRODUCER,
                next: NO_PRODUCER,
                epoch: 0,
                timeout_ms,
                status: Status::Empty,
                partitions: Partitions::new(),
                updated: now.wall,
                started: Timestamp(-1),
                version: 0,
            };
            out.records.push(Record { id, value: Some(begun) });
            return Answer::Identity(Ok((producer, 0)), None);
        };
        if before.status.is_prepared() {
            return refused(ErrorCode::ConcurrentTransactions);
        }
        let may_resume =
            |(producer, epoch)| producer == before.producer && self.resumable_epochs.get(&id) == Some(&epoch);
        // The reserved epoch is never given to a client, so the client resumes under a new producer id.
        let is_current = |known| {
            known == (before.producer, before.epoch) || EPOCH_LAST < before.epoch && may_resume(known)
        };
        if let Some((producer, epoch)) = known.filter(|known| !is_current(*known)) {
            let is_retry = may_resume((producer, epoch));
            // The epochs of the previous producer id were exhausted.
            let is_rotated = producer == before.previous && epoch == EPOCH_LAST && before.epoch == 0;
            return match is_retry || is_rotated {
                true if before.status != Status::Ongoing => {
                    Answer::Identity(Ok((before.producer, before.epoch)), None)
                }
                _ => refused(ErrorCode::ProducerFenced),
            };
        }
        if before.status == Status::Ongoing {
            // The client retries until the previous producer's transaction has been aborted.
            let prepared = self.abort(now, &id, out);
            if known.is_none() {
                self.resumable_epochs.remove(&id);
            }
            return Answer::Identity(Err(ErrorCode::ConcurrentTransactions), Some(prepared));
        }
        let mut after =
            Transaction { timeout_ms, status: Status::Empty, updated: now.wall, ..before.clone() };
        if EPOCH_LAST <= before.epoch {
            let Some(fresh) = fresh else { return Answer::NeedsProducer };
            // A fenced producer must not be able to obtain its successor's identity with the old producer id.
            let previous = if known.is_some() { before.producer } else { NO_PRODUCER };
            (after.previous, after.producer, after.epoch) = (previous, fresh, 0);
        } else {
            after.epoch += 1;
        }
        let resumable = known.map(|(_, epoch)| epoch);
        planted!("transaction/successor-keeps-the-old-epoch-valid": resumable = resumable.or(self.resumable_epochs.get(&id).copied()));
        match resumable {
            Some(epoch) => self.resumable_epochs.insert(id.clone(), epoch),
            None => self.resumable_epochs.remove(&id),
        };
        let identity = (after.producer, after.epoch);
        out.records.push(Record { id, value: Some(after) });
        Answer::Identity(Ok(identity), None)
    }

    /// Aborts an open transaction that its producer has not ended, and bumps the epoch. Unless another
    /// producer has initialized the id by then, this producer can obtain the new epoch with InitProducerId
    /// (KIP-360) or, in version 2, by sending an abort itself.
    fn abort(&mut self, now: Now, id: &str, out: &mut Decided<Self>) -> Prepared {
        let before = &self.stored[id];
        let epoch = before.epoch.saturating_add(1);
        planted!("transaction/aborts-without-fencing": epoch = before.epoch);
        let next = NO_PRODUCER;
        let after =
            Transaction { epoch, next, status: Status::PrepareAbort, updated: now.wall, ..before.clone() };
        self.resumable_epochs.insert(id.to_owned(), before.epoch);
        let prepared = prepared(id, &after);
        out.records.push(Record { id: id.to_owned(), value: Some(after) });
        self.set_deadline(id, None);
        prepared
    }

    /// Returns the state of a transactional id, after validating the caller's producer id and epoch.
    fn find(&self, speaker: &Speaker) -> Result<&Transaction, ErrorCode> {
        let known = self.stored.get(&speaker.id).ok_or(ErrorCode::InvalidProducerIdMapping)?;
        if known.status.is_prepared() && (known.next, 0) == (speaker.producer, speaker.epoch) {
            // The producer already has its next producer id, but the previous transaction's markers are still
            // being written.
            return Err(ErrorCode::ConcurrentTransactions);
        }
        if known.producer != speaker.producer {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        let is_current = known.epoch == speaker.epoch && speaker.epoch <= EPOCH_LAST;
        planted!("transaction/believes-any-epoch": is_current = true);
        if is_current { Ok(known) } else { Err(ErrorCode::ProducerFenced) }
    }

    fn add(
        &mut self,
        now: Now,
        speaker: Speaker,
        partitions: Partitions,
        version: i16,
        out: &mut Decided<Self>,
    ) -> Result<(), ErrorCode> {
        let before = self.find(&speaker)?;
        let is_prepared = before.status.is_prepared();
        planted!("transaction/begins-before-the-end": is_prepared = false);
        if is_prepared {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        let is_open = before.status == Status::Ongoing;
        let has_all = |(topic, indexes): (&String, &BTreeSet<PartitionIndex>)| {
            before.partitions.get(topic).is_some_and(|known| indexes.is_subset(known))
        };
        if is_open && partitions.iter().all(has_all) {
            return Ok(());
        }
        let mut after = Transaction { status: Status::Ongoing, version, updated: now.wall, ..before.clone() };
        if !is_open {
            (after.started, after.partitions) = (now.wall, Partitions::new());
        }
        for (topic, indexes) in partitions {
            after.partitions.entry(topic).or_default().extend(indexes);
        }
        if !is_open {
            self.set_deadline(&speaker.id, Some(self::after(now, after.timeout_ms)));
        }
        out.records.push(Record { id: speaker.id, value: Some(after) });
        Ok(())
    }

    fn verify(&self, speaker: &Speaker, mut partitions: Partitions) -> Result<Partitions, ErrorCode> {
        let known = self.find(speaker)?;
        if known.status.is_prepared() {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        if known.status == Status::Ongoing {
            for (topic, indexes) in &mut partitions {
                let has = |index: &PartitionIndex| {
                    known.partitions.get(topic).is_some_and(|known| known.contains(index))
                };
                indexes.retain(|index| !has(index));
            }
        }
        partitions.retain(|_, indexes| !indexes.is_empty());
        planted!("transaction/verifies-nothing", partitions.clear(););
        Ok(partitions)
    }

    fn end(
        &mut self,
        now: Now,
        speaker: Speaker,
        commits: bool,
        version: i16,
        fresh: Option<ProducerId>,
        out: &mut Decided<Self>,
    ) -> Answer {
        let refused = |code| Answer::Identity(Err(code), None);
        let Some(before) = self.stored.get(&speaker.id) else {
            return refused(ErrorCode::InvalidProducerIdMapping);
        };
        let has_own_epoch = TRANSACTION_VERSION_2 <= version;
        // Detect a retry after a lost response: the producer does not know its new epoch or producer id yet.
        let is_bumped = speaker.producer == before.producer
            && speaker.epoch.checked_add(1) == Some(before.epoch)
            && (before.epoch <= EPOCH_LAST || before.status.is_prepared());
        let is_rotated =
            speaker.producer == before.previous && speaker.epoch == EPOCH_LAST && before.epoch == 0;
        // In `Empty` and `Ongoing`, the epoch was not bumped by this producer's EndTxn: another producer has
        // taken over the transactional id.
        let has_ended = !matches!(before.status, Status::Empty | Status::Ongoing);
        planted!("transaction/revives-the-replaced": has_ended = before.status != Status::Ongoing);
        let is_retry = has_own_epoch && has_ended && (is_bumped || is_rotated);
        if !is_retry && let Err(code) = self.find(&speaker) {
            return refused(code);
        }
        let current = (before.producer, before.epoch);
        let is_same = |committed| commits == committed;
        match before.status {
            Status::Ongoing => {}
            Status::PrepareCommit | Status::PrepareAbort => {
                let is_same = is_same(before.status == Status::PrepareCommit);
                let is_known = is_same && (is_retry || !has_own_epoch);
                // The producer is aborting its next transaction, whose writes were waiting for these markers.
                let aborts_next = has_own_epoch && !is_retry && !commits;
                return refused(match is_known || aborts_next {
                    true => ErrorCode::ConcurrentTransactions,
                    false => ErrorCode::InvalidTxnState,
                });
            }
            Status::CompleteCommit | Status::CompleteAbort if is_retry || !has_own_epoch => {
                planted!("transaction/refuses-a-second-commit", return refused(ErrorCode::InvalidTxnState););
                return match is_same(before.status == Status::CompleteCommit) {
                    true => Answer::Identity(Ok(current), None),
                    false => refused(ErrorCode::InvalidTxnState),
                };
            }
            // A client may abort a transaction in which it has written nothing.
            Status::Empty | Status::CompleteCommit | Status::CompleteAbort if has_own_epoch && !commits => {}
            Status::Empty | Status::CompleteCommit | Status::CompleteAbort => {
                return refused(ErrorCode::InvalidTxnState);
            }
        }
        let is_open = before.status == Status::Ongoing;
        let status = if commits { Status::PrepareCommit } else { Status::PrepareAbort };
        let mut after = Transaction { status, version, updated: now.wall, ..before.clone() };
        planted!("transaction/keeps-the-epoch": has_own_epoch = false);
        if has_own_epoch {
            after.epoch += 1;
            if EPOCH_LAST <= before.epoch {
                let Some(fresh) = fresh else { return Answer::NeedsProducer };
                after.next = fresh;
            }
        }
        if !is_open {
            after.partitions.clear();
            after.started = now.wall;
            after = complete(&after, now);
            let identity = (after.producer, after.epoch);
            out.records.push(Record { id: speaker.id, value: Some(after) });
            return Answer::Identity(Ok(identity), None);
        }
        let identity =
            if after.next == NO_PRODUCER { (after.producer, after.epoch) } else { (after.next, 0) };
        let prepared = prepared(&speaker.id, &after);
        self.set_deadline(&speaker.id, None);
        out.records.push(Record { id: speaker.id, value: Some(after) });
        Answer::Identity(Ok(identity), Some(prepared))
    }

    fn complete(&mut self, now: Now, speaker: Speaker, out: &mut Decided<Self>) {
        let is_its = |known: &&Transaction| {
            known.status.is_prepared() && (known.producer, known.epoch) == (speaker.producer, speaker.epoch)
        };
        if let Some(known) = self.stored.get(&speaker.id).filter(is_its) {
            let value = Some(complete(known, now));
            out.records.push(Record { id: speaker.id, value });
        }
    }

    /// Aborts timed-out transactions, and checks the next batch of transactional ids for expiry.
    fn sweep(&mut self, now: Now, out: &mut Decided<Self>) -> Vec<Prepared> {
        let mut aborted = Vec::new();
        while let Some((_, id)) = self.due.first().filter(|(at, _)| *at <= now.mono).cloned() {
            aborted.push(self.abort(now, &id, out));
        }
        let behind = self.checked.take().map_or(Bound::Unbounded, Bound::Excluded);
        let following = self.stored.range::<String, _>((behind, Bound::Unbounded)).take(EXPIRY_SCAN_MAX);
        let (mut looked_at, mut last) = (0, None);
        for (id, known) in following {
            let is_idle = known.status != Status::Ongoing && !known.status.is_prepared();
            if is_idle && now.expiry.is_over(known.updated, self.config.expiration_ms) {
                out.records.push(Record { id: id.clone(), value: None });
            }
            (looked_at, last) = (looked_at + 1, Some(id));
        }
        self.checked = last.filter(|_| looked_at == EXPIRY_SCAN_MAX).cloned();
        aborted
    }

    /// Sets the time at which an open transaction is aborted. `None` cancels the timer.
    fn set_deadline(&mut self, id: &str, at: Option<Mono>) {
        if let Some(before) = self.timers.remove(id) {
            self.due.remove(&(before, id.to_owned()));
        }
        if let Some(at) = at {
            self.timers.insert(id.to_owned(), at);
            self.due.insert((at, id.to_owned()));
        }
    }
}

/// Returns how much an id counts towards `ids_max`, based on the memory that it uses.
fn weight(id: &str) -> usize {
    1 + id.len() / TRANSACTIONAL_ID_BYTES
}

fn after(now: Now, timeout_ms: i32) -> Mono {
    now.mono + Duration::from_millis(u64::try_from(timeout_ms).unwrap_or_default())
}

fn prepared(id: &str, transaction: &Transaction) -> Prepared {
    let Transaction { producer, epoch, version, .. } = *transaction;
    Prepared {
        speaker: Speaker { id: id.to_owned(), producer, epoch },
        is_committed: transaction.status == Status::PrepareCommit,
        partitions: transaction.partitions.clone(),
        version,
    }
}

/// The state of an id once all markers of its transaction are written.
fn complete(prepared: &Transaction, now: Now) -> Transaction {
    let status = match prepared.status {
        Status::PrepareCommit => Status::CompleteCommit,
        _ => Status::CompleteAbort,
    };
    let (partitions, updated) = (Partitions::new(), now.wall);
    let mut after = Transaction { status, partitions, updated, ..prepared.clone() };
    if after.next != NO_PRODUCER {
        (after.previous, after.producer, after.next, after.epoch) =
            (after.producer, after.next, NO_PRODUCER, 0);
    }
    after
}

impl Shard for TransactionCoordinator {
    type Request = Request;
    type Reply = Answer;
    type Record = Record;

    fn only_reads(&self, request: &Request) -> bool {
        match request {
            Request::Verify(..) | Request::Prepared | Request::Describe(_) | Request::List => true,
            Request::Begin { .. }
            | Request::Add(..)
            | Request::End(..)
            | Request::Sweep
            | Request::Renew(_)
            | Request::Complete(_) => false,
        }
    }

    fn put_off(&mut self, _: Now, _: &Request) {}

    fn handle(&mut self, now: Now, ticket: Ticket, request: Request, out: &mut Decided<Self>) {
        let answer = match request {
            Request::Begin { id, timeout_ms, known, fresh } => {
                self.init_producer_id(now, id, timeout_ms, known, fresh, out)
            }
            Request::Add(speaker, partitions, version) => {
                Answer::Added(self.add(now, speaker, partitions, version, out))
            }
            Request::Verify(speaker, partitions) => Answer::Missing(self.verify(&speaker, partitions)),
            Request::End(speaker, commits, version, fresh) => {
                self.end(now, speaker, commits, version, fresh, out)
            }
            Request::Sweep => Answer::Prepared(self.sweep(now, out)),
            Request::Prepared => {
                let found = self.stored.iter().filter_map(|(id, known)| known.prepared(id)).collect();
                planted!("transaction/forgets-what-is-prepared": found = Vec::new());
                Answer::Prepared(found)
            }
            Request::Complete(speaker) => {
                self.complete(now, speaker, out);
                Answer::Done
            }
            Request::Renew(producers) => {
                for (id, fresh) in producers {
                    if let Some(known) = self.stored.get(&id).cloned() {
                        self.set_deadline(&id, None);
                        out.records.push(Record { id, value: Some(known.renewed(fresh)) });
                    }
                }
                Answer::Done
            }
            Request::Describe(id) => Answer::Described(self.stored.get(&id).cloned().map(Box::new)),
            Request::List => {
                let bare = |(id, known): (&String, &Transaction)| {
                    (id.clone(), Transaction { partitions: Partitions::new(), ..known.clone() })
                };
                Answer::Listed(self.stored.iter().map(bare).collect())
            }
        };
        out.replies.push((ticket, answer));
    }

    /// This shard has no alarms. The task that writes the markers polls for timeouts with [`Request::Sweep`].
    fn next_alarm(&self) -> Mono {
        Mono::NEVER
    }

    fn alarm(&mut self, _: Now, _: &mut Decided<Self>) {}

    fn replay(&mut self, record: &Record) {
        let before = match &record.value {
            Some(transaction) => {
                self.weight += weight(&record.id);
                self.stored.insert(record.id.clone(), transaction.clone())
            }
            None => {
                self.resumable_epochs.remove(&record.id);
                self.stored.remove(&record.id)
            }
        };
        self.weight -= before.map_or(0, |_| weight(&record.id));
    }

    fn loaded(&mut self, now: Now, _: &Image) {
        let open = self.stored.iter().filter(|(_, known)| known.status == Status::Ongoing);
        // The timeout counts from the stored start. A clock that is behind never makes it longer.
        let left_ms = |known: &Transaction| {
            let elapsed_ms = now.wall.0.saturating_sub(known.started.0).max(0);
            (i64::from(known.timeout_ms) - elapsed_ms).max(0) as i32
        };
        let open: Vec<(String, Mono)> =
            open.map(|(id, known)| (id.clone(), after(now, left_ms(known)))).collect();
        planted!("transaction/no-timeout-after-loading": open = Vec::new());
        open.into_iter().for_each(|(id, at)| self.set_deadline(&id, Some(at)));
    }
}
