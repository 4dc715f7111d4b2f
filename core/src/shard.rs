//! Shards: state machines whose durable state is rebuilt by replaying a partition's log.
//!
//! A shard makes decisions, and its driver performs the I/O. The shard handles a request against its state,
//! and emits records and replies. The driver appends the records and immediately replays them into the shard,
//! so the next request sees their effect. It sends the replies only once everything appended before them is
//! committed, so no client observes state that could still be lost.
//!
//! If an append fails or the broker loses the partition's leadership, the shard is dropped, and a new one is
//! built by replay.

use crate::{
    controller::Image,
    log::retention_clock::Expiry,
    types::{Mono, Offset, ProducerId, Timestamp},
};

/// The driver's id for a request that is waiting for a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// The time of a step. Timers use the monotonic clock, and stored timestamps use the wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Now {
    /// The monotonic clock.
    pub mono: Mono,
    /// The wall clock.
    pub wall: Timestamp,
    /// The time used to expire offsets and transactional ids.
    pub expiry: Expiry,
}

/// The result of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision<Record, Reply> {
    /// The records to append in order and then replay. They form one batch if they fit.
    pub records: Vec<Record>,
    /// The replies to send once everything appended so far is committed, including these records.
    pub replies: Vec<(Ticket, Reply)>,
    /// The transaction that the records belong to. They take effect when it commits.
    pub within: Option<Within>,
}

/// An open transaction of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Within {
    /// The producer.
    pub producer: ProducerId,
    /// The producer's epoch.
    pub epoch: i16,
    /// Proves that the transaction was verified and has not ended since; `None` if the log knows that it is
    /// open.
    pub guard: Option<u64>,
}

impl<Record, Reply> Default for Decision<Record, Reply> {
    fn default() -> Self {
        Decision { records: Vec::new(), replies: Vec::new(), within: None }
    }
}

/// A record that can be stored in a shard's log.
pub trait LogRecord: Sized {
    /// Returns the record's key and value.
    fn encode(&self) -> (Option<Vec<u8>>, Option<Vec<u8>>);

    /// Decodes a record. Returns `None` for a kind that this release does not know and may skip.
    ///
    /// # Errors
    /// The record's bytes do not match its kind and version.
    fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Option<Self>, String>;

    /// Calls `tell` with an annotation for the simulation trace, if the record has one.
    fn remark(&self, tell: impl FnOnce(std::fmt::Arguments<'_>)) {
        let _ = tell;
    }
}

/// The decision of a shard, with its own types of records and replies.
pub type Decided<S> = Decision<<S as Shard>::Record, <S as Shard>::Reply>;

/// A state machine over a log. It is deterministic: the caller supplies all times and generated ids.
pub trait Shard {
    /// A request to the shard.
    type Request;
    /// A reply of the shard.
    type Reply;
    /// A record of the shard's log.
    type Record;

    /// Whether the request is read-only. Such requests are served even while appends are not possible.
    fn only_reads(&self, request: &Self::Request) -> bool;

    /// Called for a request that is rejected because appends are not possible now. The request still shows
    /// that its sender is alive.
    fn put_off(&mut self, now: Now, request: &Self::Request);

    /// Handles a request. Its reply may come with a later step.
    fn handle(&mut self, now: Now, ticket: Ticket, request: Self::Request, out: &mut Decided<Self>)
    where
        Self: Sized;

    /// Takes the message for the broker's log, if the last step produced one.
    fn take_news(&mut self) -> Option<String> {
        None
    }

    /// Returns when to call [`Shard::alarm`] next, or [`Mono::NEVER`] if no timer is set.
    fn next_alarm(&self) -> Mono;

    /// Handles expired timers.
    fn alarm(&mut self, now: Now, out: &mut Decided<Self>)
    where
        Self: Sized;

    /// Notes that the records that are replayed next are at `offset` or later, and that a batch begins there.
    /// A shard whose log is not compacted learns from this which part of the log it still needs.
    fn replays_from(&mut self, offset: Offset) {
        let _ = offset;
    }

    /// Announces the timestamp of the records that are replayed next.
    fn replays_at(&mut self, time: Timestamp) {
        let _ = time;
    }

    /// Applies a log record. This is the only way in which durable state changes. It must be idempotent,
    /// because a step may already have applied its own records before they were appended.
    fn replay(&mut self, record: &Self::Record);

    /// Applies a transactional record, which takes effect when its producer's transaction commits.
    fn replay_within(&mut self, producer: ProducerId, record: &Self::Record) {
        let _ = (producer, record);
    }

    /// Called when a producer's transaction ends. Its records take effect on a commit, and are discarded on
    /// an abort.
    fn transaction_ended(&mut self, producer: ProducerId, is_committed: bool) {
        let _ = (producer, is_committed);
    }

    /// Called once the whole log has been replayed, to initialize volatile state such as sessions and timers.
    /// `image` is the cluster's metadata, which has the groups' own settings.
    fn loaded(&mut self, now: Now, image: &Image);
}
