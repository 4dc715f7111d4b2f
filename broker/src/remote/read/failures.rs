//! The remote reads that have failed, until they succeed. They are the source of both errors and status.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use ottla_core::{
    errors::ErrorCode,
    types::{Mono, Offset, PartitionId},
};

use crate::remote::bucket::BucketError;

/// The error of a remote read. Clients retry after it, whereas `OFFSET_OUT_OF_RANGE` would make them skip records.
pub(super) const UNREADABLE: ErrorCode = ErrorCode::KafkaStorageError;

/// For this long, a read that has failed fails again without a request.
const FRESH_FOR: Duration = Duration::from_secs(1);
/// The most failures that are remembered of one partition.
const PER_PARTITION: usize = 8;

/// Where a reader wants to read, and whether it needs the aborted transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    pub(super) from: Offset,
    pub(super) is_stable: bool,
}

/// Why a load has failed.
pub(super) struct LoadError {
    /// The cause and the fix.
    pub(super) why: String,
    /// An object was corrupt in two downloads, so retries will not help.
    pub(super) is_corrupt: bool,
}

impl From<String> for LoadError {
    fn from(why: String) -> LoadError {
        LoadError { why, is_corrupt: false }
    }
}

impl From<BucketError> for LoadError {
    fn from(error: BucketError) -> LoadError {
        LoadError { why: error.to_string(), is_corrupt: error.is_corruption() }
    }
}

struct Failure {
    target: Target,
    at: Mono,
    error: LoadError,
}

/// The failures of each partition, oldest first.
#[derive(Default)]
pub(super) struct Failures(BTreeMap<PartitionId, Vec<Failure>>);

impl Failures {
    pub(super) fn add(&mut self, partition: PartitionId, target: Target, error: LoadError, now: Mono) {
        let failures = self.0.entry(partition).or_default();
        failures.retain(|failure| failure.target != target);
        if failures.len() == PER_PARTITION {
            failures.remove(0);
        }
        failures.push(Failure { target, at: now, error });
    }

    /// Notes that these offsets can be read, with their aborted transactions if `has_aborts`.
    pub(super) fn clear(&mut self, partition: PartitionId, offsets: Range<Offset>, has_aborts: bool) {
        let Some(failures) = self.0.get_mut(&partition) else { return };
        failures.retain(|Failure { target, .. }| {
            !offsets.contains(&target.from) || target.is_stable && !has_aborts
        });
        if failures.is_empty() {
            self.0.remove(&partition);
        }
    }

    /// The error code of a read that has just failed.
    pub(super) fn fresh(&self, partition: PartitionId, target: Target, now: Mono) -> Option<ErrorCode> {
        let is_fresh = |failure: &&Failure| failure.target == target && now.since(failure.at) < FRESH_FOR;
        let failure = self.0.get(&partition)?.iter().find(is_fresh)?;
        Some(if failure.error.is_corrupt { ErrorCode::CorruptMessage } else { UNREADABLE })
    }

    pub(super) fn has_corruption(&self, partition: PartitionId) -> bool {
        self.0.get(&partition).into_iter().flatten().any(|failure| failure.error.is_corrupt)
    }

    /// The cause and the fix of a partition's latest failure.
    pub(super) fn latest(&self, partition: PartitionId) -> Option<&str> {
        Some(self.0.get(&partition)?.last()?.error.why.as_str())
    }

    /// Each failure with its time.
    pub(super) fn all(&self) -> Vec<(PartitionId, Target, Mono)> {
        let of = |(partition, failures): (&PartitionId, &Vec<Failure>)| {
            Vec::from_iter(failures.iter().map(|failure| (*partition, failure.target, failure.at)))
        };
        self.0.iter().flat_map(of).collect()
    }
}

#[cfg(test)]
mod tests {
    use ottla_core::types::{PartitionIndex, Uuid};

    use super::*;

    #[test]
    fn a_failure_is_reported_until_the_same_read_succeeds() {
        let (id, mut failures) =
            (PartitionId { topic: Uuid([1; 16]), index: PartitionIndex(0) }, Failures::default());
        let target = Target { from: Offset(5), is_stable: true };
        failures.add(id, target, LoadError { why: "damaged".into(), is_corrupt: true }, Mono(0));
        assert_eq!(failures.fresh(id, target, Mono(1)), Some(ErrorCode::CorruptMessage));
        assert_eq!(failures.fresh(id, target, Mono(0) + FRESH_FOR), None);
        assert_eq!(failures.fresh(id, Target { is_stable: false, ..target }, Mono(1)), None);
        failures.clear(id, Offset(6)..Offset(9), true);
        failures.clear(id, Offset(0)..Offset(9), false);
        assert_eq!(failures.latest(id), Some("damaged"));
        failures.clear(id, Offset(0)..Offset(9), true);
        assert!(failures.latest(id).is_none() && failures.all().is_empty());
    }
}
