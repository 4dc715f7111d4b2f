//! The history of a share group's workers, and its checks. Only the simulator uses them, so these types may change.

mod completion;
mod deliveries;
mod order;
#[cfg(test)]
mod tests;

use crate::Violation;
use std::{fmt, time::Duration};

pub use self::completion::{DeadLetter, Ending, Evidence, Position, RequiredRecord};

/// The topic that the simulator's queue consumes.
pub const TOPIC: &str = "shared";

/// The partition and offset of a record in the queue's topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
}

impl Place {
    /// A violation that is about this record.
    fn violation(self, text: String) -> Violation {
        Violation::new(text).partition_of(TOPIC, self.partition).offset(self.offset)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} of partition {}", self.offset, self.partition)
    }
}

/// The type of an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Kind {
    Accept,
    Release,
    Reject,
    Renew,
}

/// What a worker has learned about an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It may have been applied or not.
    Unknown,
    /// It was not applied.
    Refused,
    /// It was confirmed at this time. A broker also confirms an acknowledgement of a record below the start offset.
    Confirmed(Duration),
}

/// An acknowledgement of one delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// Its type.
    pub kind: Kind,
    /// When the worker passed it to the client.
    pub asked: Duration,
    /// Its outcome.
    pub outcome: Outcome,
}

/// The state of a leader between the request and the response of a delivery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// Identifies the leader's in-memory locks: two deliveries have the same value if no state was loaded
    /// between them. `None` if the leader loaded a state during this delivery.
    pub memory: Option<u64>,
    /// Another node knew of a later leader epoch. Such a leader can deliver what its successor has finished.
    pub is_outdated: bool,
    /// The leader's lowest log start offset.
    pub log_start: i64,
    /// The highest log start offset that any replica has had until then.
    pub highest_log_start: i64,
}

/// A record that a worker has received. Times are those of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delivery {
    /// The worker's number.
    pub worker: usize,
    /// The record's partition and offset.
    pub place: Place,
    /// The record's [`digest`](crate::log::digest).
    pub digest: u64,
    /// The digest of its key and value alone.
    pub contents: u64,
    /// The digest of its key, if it has one.
    pub key: Option<u64>,
    /// When an operator first asked to retry or skip the record.
    pub resolved_at: Option<Duration>,
    /// The delivery count.
    pub count: i16,
    /// The node that delivered it.
    pub leader: usize,
    /// The record was acquired after this time.
    pub requested: Duration,
    /// The record was acquired before this time.
    pub received: Duration,
    /// How long before its due time it arrived, by the leader's clock. Zero if that is not known.
    pub early_by: Duration,
    /// Whether the group's offsets were reset before it.
    pub is_after_reset: bool,
    /// The leader's state.
    pub origin: Origin,
    /// Its acknowledgements in order. Only the last can be other than a renewal.
    pub acknowledgements: Vec<Acknowledgement>,
}

impl Delivery {
    /// When an acknowledgement of one of these kinds was confirmed.
    fn confirmed(&self, kinds: &[Kind]) -> Option<Duration> {
        self.acknowledgements.iter().find_map(|acknowledgement| match acknowledgement.outcome {
            Outcome::Confirmed(at) if kinds.contains(&acknowledgement.kind) => Some(at),
            Outcome::Confirmed(_) | Outcome::Refused | Outcome::Unknown => None,
        })
    }

    /// Whether an acknowledgement of this kind may have been applied.
    fn may_have(&self, kind: Kind) -> bool {
        self.acknowledgements.iter().any(|given| given.kind == kind && given.outcome != Outcome::Refused)
    }
}

/// The group's settings, and the guarantees that apply in its run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// `share.record.lock.duration.ms`.
    pub lock: Duration,
    /// `share.delivery.count.limit`.
    pub delivery_limit: i16,
    /// The shortest wait after a release, before its jitter.
    pub backoff: Duration,
    /// Whether the group has a dead-letter topic.
    pub has_dead_letters: bool,
    /// Unclean elections may lose stored states, dead letters and the records themselves.
    pub may_lose: bool,
    /// A request to reset the offsets got no response, so it may have been applied again at any later time.
    pub may_reset_again: bool,
    /// `ottla.share.ordered`.
    pub is_ordered: bool,
    /// `ottla.share.ordered.block.on.failure`.
    pub blocks_on_failure: bool,
    /// Compaction may remove unfinished records.
    pub may_compact: bool,
}

impl Rules {
    /// Whether the stored state cannot be rolled back after this delivery.
    fn is_stable(&self, delivery: &Delivery) -> bool {
        !(self.may_lose || self.may_reset_again && delivery.is_after_reset)
    }
}

/// Checks what workers have received, and returns the first violation for each record and each key.
pub fn check_deliveries(deliveries: &[Delivery], rules: &Rules) -> Vec<Violation> {
    let mut found = deliveries::check(deliveries, rules);
    if rules.is_ordered {
        found.extend(order::check(deliveries, rules));
    }
    found
}

/// Checks that the group has finished only records that it was allowed to finish, and returns the violations.
pub fn check_completion(
    deliveries: &[Delivery],
    evidence: &Evidence,
    ending: &Ending,
    rules: &Rules,
) -> Vec<Violation> {
    completion::check(deliveries, evidence, ending, rules)
}
