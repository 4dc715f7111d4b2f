//! Decides which of a fetcher's partitions it fetches. This does no I/O.
//!
//! | A partition that is | on                                                    | becomes    |
//! |---------------------|-------------------------------------------------------|------------|
//! | Fetching            | catching up while a throttle applies to it            | Throttled  |
//! | Fetching            | a lasting failure, rejected records or a full disk    | Paused     |
//! | Fetching            | learning that its next records are only in the bucket | Restarting |
//! | Throttled           | the rate falling below the throttle, or a new role    | Fetching   |
//! | Paused              | the end of its pause, or a new role                   | Fetching   |
//! | Restarting          | the end of that attempt, whatever its result          | Fetching   |

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_core::types::{Mono, PartitionId};

/// The initial and maximum backoff of a partition that keeps failing. The backoff doubles only for records
/// that the follower rejects.
const PARTITION_PAUSE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// The number of consecutive failures that is tolerated because leaders and followers learn their roles at
/// different times.
const FAILURES_EXPECTED: u32 = 20;

/// Why the fetch of a partition has failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Failure {
    /// The leader has sent records, and they are corrupt.
    Rejected,
    /// The leader cannot read its own records.
    LostByLeader,
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Fetching,
    Throttled,
    Paused { until: Mono },
    Restarting,
}

struct State<P> {
    partition: P,
    phase: Phase,
    /// The number of consecutive failures.
    failures: u32,
    /// How many of them were this follower's rejections of corrupt records.
    rejections: u32,
    /// The number of consecutive attempts to restart it from its manifest.
    restarts: u32,
}

/// The states of a fetcher's partitions, each with the caller's handle `P`. An event for a removed partition is ignored.
pub(super) struct FetchStates<P> {
    all: BTreeMap<PartitionId, State<P>>,
    /// Those that are throttled or paused, so that a request need not look at the others.
    waiting: BTreeSet<PartitionId>,
    /// Those whose entry in the fetch session may be outdated, including removed ones.
    changed: BTreeSet<PartitionId>,
    /// Those whose log start offset is ahead of the directory's checkpoint.
    unstored_starts: BTreeSet<PartitionId>,
    is_storing_starts: bool,
}

impl<P> FetchStates<P> {
    pub(super) fn new() -> FetchStates<P> {
        let (waiting, changed, unstored_starts) = Default::default();
        FetchStates { all: BTreeMap::new(), waiting, changed, unstored_starts, is_storing_starts: false }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn get(&self, key: PartitionId) -> Option<&P> {
        self.all.get(&key).map(|state| &state.partition)
    }

    /// The partition, if a request is to include it.
    pub(super) fn fetchable(&self, key: PartitionId) -> Option<&P> {
        self.all.get(&key).filter(|state| state.phase == Phase::Fetching).map(|state| &state.partition)
    }

    fn enter(&mut self, key: PartitionId, phase: Phase) {
        let Some(state) = self.all.get_mut(&key) else { return };
        state.phase = phase;
        match phase {
            Phase::Throttled | Phase::Paused { .. } => self.waiting.insert(key),
            Phase::Fetching | Phase::Restarting => self.waiting.remove(&key),
        };
        self.changed.insert(key);
    }

    /// Adds a partition, or gives it a new role. A restart that is running goes on.
    pub(super) fn add(&mut self, key: PartitionId, partition: P) {
        let earlier = self.all.get(&key);
        let restarts = earlier.map_or(0, |state| state.restarts);
        let is_restarting = earlier.is_some_and(|state| state.phase == Phase::Restarting);
        let phase = if is_restarting { Phase::Restarting } else { Phase::Fetching };
        self.all.insert(key, State { partition, phase, failures: 0, rejections: 0, restarts });
        self.enter(key, phase);
    }

    /// Returns whether it was there.
    pub(super) fn remove(&mut self, key: PartitionId) -> bool {
        self.enter(key, Phase::Fetching);
        self.all.remove(&key).is_some()
    }

    pub(super) fn mark_changed(&mut self, keys: impl IntoIterator<Item = PartitionId>) {
        self.changed.extend(keys);
    }

    pub(super) fn mark_all_changed(&mut self) {
        self.changed.extend(self.all.keys());
    }

    /// Ends the waits that are over, and returns the partitions that the next request has to look at.
    pub(super) fn take_changed(
        &mut self,
        now: Mono,
        is_throttle_exceeded: impl FnOnce() -> bool,
    ) -> BTreeSet<PartitionId> {
        let phases = || self.waiting.iter().map(|key| (*key, self.all[key].phase));
        let stays_throttled = phases().any(|(_, phase)| phase == Phase::Throttled) && is_throttle_exceeded();
        let is_over =
            |phase| if let Phase::Paused { until } = phase { until <= now } else { !stays_throttled };
        for (key, _) in Vec::from_iter(phases().filter(|(_, phase)| is_over(*phase))) {
            self.enter(key, Phase::Fetching);
        }
        std::mem::take(&mut self.changed)
    }

    pub(super) fn succeeded(&mut self, key: PartitionId) {
        if let Some(state) = self.all.get_mut(&key) {
            (state.failures, state.rejections) = (0, 0);
        }
    }

    pub(super) fn throttle(&mut self, key: PartitionId) {
        self.enter(key, Phase::Throttled);
    }

    /// A full disk is no failure of the fetch.
    pub(super) fn wait_for_room(&mut self, key: PartitionId, now: Mono) {
        self.enter(key, Phase::Paused { until: now + PARTITION_PAUSE.0 });
    }

    /// Records a failure. If that pauses the partition, returns for how long, and the number of consecutive failures.
    pub(super) fn failed(
        &mut self,
        key: PartitionId,
        failure: Failure,
        now: Mono,
    ) -> Option<(Duration, u32)> {
        let state = self.all.get_mut(&key)?;
        state.failures = state.failures.saturating_add(1);
        let (first, longest) = PARTITION_PAUSE;
        let pause = match failure {
            // Back off exponentially, because records that were rejected once will be sent and rejected
            // again.
            Failure::Rejected => {
                state.rejections = state.rejections.saturating_add(1);
                (first * (1 << (state.rejections - 1).min(10))).min(longest)
            }
            // Keep the backoff short. A retry is cheap, and the request that deletes the lost records waits
            // for this follower.
            Failure::LostByLeader => first,
            Failure::Other if state.failures <= FAILURES_EXPECTED => return None,
            Failure::Other => first,
        };
        let failures = state.failures;
        self.enter(key, Phase::Paused { until: now + pause });
        Some((pause, failures))
    }

    /// Returns the attempt's number, unless one is running.
    pub(super) fn begin_restart(&mut self, key: PartitionId) -> Option<u32> {
        let state = self.all.get_mut(&key).filter(|state| state.phase != Phase::Restarting)?;
        state.restarts = state.restarts.saturating_add(1);
        let attempt = state.restarts;
        self.enter(key, Phase::Restarting);
        Some(attempt)
    }

    pub(super) fn end_restart(&mut self, key: PartitionId, has_restarted: bool) {
        let Some(state) = self.all.get_mut(&key).filter(|state| state.phase == Phase::Restarting) else {
            return;
        };
        if has_restarted {
            state.restarts = 0;
        }
        self.enter(key, Phase::Fetching);
    }

    /// Notes a log start offset that needs a checkpoint. Returns whether the caller has to start the task that writes those.
    pub(super) fn note_unstored_start(&mut self, key: PartitionId) -> bool {
        self.unstored_starts.insert(key);
        !std::mem::replace(&mut self.is_storing_starts, true)
    }

    /// That task's next partitions. With `None`, it must end.
    pub(super) fn take_unstored_starts(&mut self) -> Option<BTreeSet<PartitionId>> {
        self.is_storing_starts = !self.unstored_starts.is_empty();
        self.is_storing_starts.then(|| std::mem::take(&mut self.unstored_starts))
    }
}

#[cfg(test)]
mod tests {
    use ottla_core::types::{PartitionIndex, Uuid};

    use super::*;

    const KEY: PartitionId = PartitionId { topic: Uuid::ZERO, index: PartitionIndex(0) };

    fn one() -> FetchStates<()> {
        let mut states = FetchStates::new();
        states.add(KEY, ());
        states
    }

    fn pauses<const N: usize>(states: &mut FetchStates<()>, failure: Failure) -> [Option<u64>; N] {
        [0; N].map(|_| states.failed(KEY, failure, Mono(0)).map(|(pause, _)| pause.as_secs()))
    }

    #[test]
    fn rejected_records_back_off_exponentially() {
        assert_eq!(pauses(&mut one(), Failure::Rejected), [1, 2, 4, 8, 16, 30, 30].map(Some));
        // A leader that has not learned its role yet is retried without pausing the partition.
        let mut early = one();
        assert_eq!(pauses(&mut early, Failure::Other), [None; FAILURES_EXPECTED as usize]);
        assert_eq!(pauses(&mut early, Failure::Other), [Some(1); 2]);
    }

    /// A pause of 30 s would outlast the `DeleteRecords` that repairs the leader.
    #[test]
    fn only_rejected_records_lengthen_the_pause() {
        let mut states = one();
        assert_eq!(pauses(&mut states, Failure::Other), [None; 6]);
        assert_eq!(pauses(&mut states, Failure::LostByLeader), [Some(1); 7]);
        assert_eq!(pauses(&mut states, Failure::Rejected), [Some(1), Some(2)]);
    }

    #[test]
    fn each_wait_ends_only_by_its_own_cause() {
        let mut states = one();
        let resumes = |states: &mut FetchStates<()>, seconds, is_exceeded| {
            let changed = states.take_changed(Mono(0) + Duration::from_secs(seconds), || is_exceeded);
            changed.contains(&KEY) && states.fetchable(KEY).is_some()
        };
        states.throttle(KEY);
        assert!(!resumes(&mut states, 9, true) && resumes(&mut states, 0, false));
        states.wait_for_room(KEY, Mono(0));
        assert!(!resumes(&mut states, 0, false) && resumes(&mut states, 1, true));
        assert_eq!([states.begin_restart(KEY), states.begin_restart(KEY)], [Some(1), None]);
        states.add(KEY, ());
        assert!(!resumes(&mut states, 9, false));
        states.end_restart(KEY, false);
        assert!(resumes(&mut states, 0, true));
        assert_eq!(states.begin_restart(KEY), Some(2));
    }
}
