//! The faults of each node's disks, and until when each one excuses a failed check.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_core::env::disk::parent;
use ottla_sim::disk::DiskFaults;

use crate::{common::settings::METADATA_LOG, plan::File};

/// The time that a node has to notice that a fault has ended.
const RECOVERY: Duration = Duration::from_secs(5);

/// A fault of a node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DiskFault {
    /// A failed write or sync is final, so this lasts until the process ends.
    FailedWrites,
    FailedReads,
    FullDisk,
    HungDisk,
}

#[derive(Default)]
pub(crate) struct Disks {
    now: Duration,
    /// The disk faults that each node's process has had, each with the end of its effect.
    ailments: BTreeMap<(usize, DiskFault), Duration>,
    /// The damaged files of each node, with the end of their effects.
    damaged: BTreeMap<(usize, String), Duration>,
    /// When each node last had failing writes.
    failed_at: BTreeMap<usize, Duration>,
    /// The nodes in which a scenario has exchanged one disk of several.
    pub(super) exchanged: BTreeSet<usize>,
}

impl Disks {
    pub(super) fn advance(&mut self, now: Duration) {
        self.now = now;
        self.damaged.retain(|_, until| now < *until);
        let failing = self.ailments.keys().filter(|(_, ailment)| *ailment == DiskFault::FailedWrites);
        self.failed_at.extend(failing.map(|(node, _)| (*node, now)));
    }

    /// Records a disk fault that lasts until `end`.
    pub(crate) fn note_disk_fault(&mut self, node: usize, ailment: DiskFault, end: Duration) {
        let until = self.ailments.entry((node, ailment)).or_default();
        *until = end.saturating_add(RECOVERY).max(*until);
    }

    /// Records how a node's disk fails from now on, and returns the kinds of fault that begin.
    pub(crate) fn set_faults(&mut self, node: usize, faults: DiskFaults) -> Vec<DiskFault> {
        for ailment in [DiskFault::FailedReads, DiskFault::FullDisk] {
            self.ailments
                .entry((node, ailment))
                .and_modify(|until| *until = (self.now + RECOVERY).min(*until));
        }
        let all = [
            (DiskFault::FailedWrites, faults.sync_fails + faults.write_fails + faults.fails_at > 0),
            (DiskFault::FailedReads, faults.read_fails > 0),
            (DiskFault::FullDisk, faults.room_taken > 0 || faults.capacity_bytes != u64::MAX),
            (DiskFault::HungDisk, faults.syncs_from_ns > 0),
        ];
        let begun: Vec<_> = all.into_iter().filter_map(|(ailment, is)| is.then_some(ailment)).collect();
        for &ailment in &begun {
            let is_hung = ailment == DiskFault::HungDisk;
            self.note_disk_fault(
                node,
                ailment,
                if is_hung { Duration::from_nanos(faults.syncs_from_ns) } else { Duration::MAX },
            );
        }
        begun
    }

    /// Notes that a node is about to start without one of its disks.
    pub(crate) fn exchange(&mut self, node: usize) {
        self.exchanged.insert(node);
        self.note_disk_fault(node, DiskFault::FailedWrites, Duration::MAX);
    }

    /// Clears the disk faults of a node whose process has ended.
    pub(crate) fn process_ended(&mut self, node: usize) {
        self.ailments.retain(|(of, _), _| *of != node);
    }

    pub(crate) fn has(&self, node: usize, ailment: DiskFault) -> bool {
        self.ailments.get(&(node, ailment)).is_some_and(|until| self.now < *until)
    }

    pub(super) fn has_ailments(&self) -> bool {
        !self.ailments.is_empty()
    }

    /// Whether a node's disk may return errors.
    pub(crate) fn is_failing(&self, node: usize) -> bool {
        self.has(node, DiskFault::FailedWrites) || self.has(node, DiskFault::FailedReads)
    }

    pub(crate) fn had_failed_writes(&self, node: usize, since: Duration) -> bool {
        self.failed_at.get(&node).is_some_and(|at| *at >= since)
    }

    /// Whether a running node may have reopened a log after a write that found no space.
    pub(crate) fn was_full_since(&self, node: usize, since: Duration) -> bool {
        self.ailments.get(&(node, DiskFault::FullDisk)).is_some_and(|until| since < *until)
    }

    /// Whether a compaction in a node's process may have failed. That log is then not compacted for a minute
    /// or longer.
    pub(crate) fn may_delay_compaction(&self, node: usize) -> bool {
        self.ailments.keys().any(|(of, ailment)| *of == node && *ailment != DiskFault::HungDisk)
    }

    /// Whether a node as a whole may be unable to work.
    pub(crate) fn is_faulty(&self, node: usize) -> bool {
        self.ailments.iter().any(|((of, _), until)| *of == node && self.now < *until)
            || self.is_damaged(node, METADATA_LOG)
    }

    /// Whether a node may wait for its disk. A read or write that fails only takes its own replica offline.
    pub(crate) fn may_block(&self, node: usize) -> bool {
        self.has(node, DiskFault::HungDisk)
            || self.has(node, DiskFault::FullDisk)
            || self.is_damaged(node, METADATA_LOG)
    }

    /// Notes that a fault has damaged a node's file.
    pub(crate) fn damage(&mut self, node: usize, path: &str) {
        self.damaged.insert((node, path.to_owned()), Duration::MAX);
    }

    /// Notes that a node no longer uses the files that a directory had. `""` stands for the checkpoints and the
    /// journal, which only a start reads.
    pub(crate) fn replaced(&mut self, node: usize, dir: &str) {
        for (_, until) in self.damaged.iter_mut().filter(|((of, path), _)| *of == node && parent(path) == dir)
        {
            *until = (self.now + RECOVERY).min(*until);
        }
    }

    /// Records that a node's disk was replaced with an empty one.
    pub(crate) fn emptied(&mut self, node: usize) {
        for (_, until) in self.damaged.iter_mut().filter(|((of, _), _)| *of == node) {
            *until = (self.now + RECOVERY).min(*until);
        }
    }

    pub(super) fn has_damage(&self) -> bool {
        !self.damaged.is_empty()
    }

    /// The damaged files, each with its node.
    pub(super) fn damaged(&self) -> impl Iterator<Item = (usize, &str)> {
        self.damaged.keys().map(|(node, path)| (*node, path.as_str()))
    }

    /// Whether a replica has a damaged file, or depends on a damaged checkpoint or journal.
    pub(crate) fn is_damaged(&self, node: usize, partition: &str) -> bool {
        self.damaged().any(|(of, path)| of == node && [partition, ""].contains(&parent(path)))
    }

    /// The nodes whose replica may hold and serve corrupt records until they detect the corruption.
    pub(crate) fn corrupt_replicas(&self, partition: &str) -> impl Iterator<Item = usize> {
        let affects_records =
            |path| matches!(File::of(path), File::Segment | File::OffsetIndex | File::LeaderEpochs);
        self.damaged()
            .filter(move |(_, path)| parent(path) == partition && affects_records(path))
            .map(|(node, _)| node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excuse_ends_with_its_fault_unless_writes_have_failed() {
        let mut disks = Disks::default();
        disks.set_faults(1, DiskFaults { read_fails: 1, ..DiskFaults::default() });
        disks.set_faults(2, DiskFaults { sync_fails: 1, ..DiskFaults::default() });
        disks.advance(10 * RECOVERY);
        assert_eq!([1, 2, 3].map(|node| disks.is_faulty(node)), [true, true, false]);
        disks.set_faults(1, DiskFaults::default());
        disks.set_faults(2, DiskFaults::default());
        disks.advance(11 * RECOVERY);
        assert_eq!([1, 2].map(|node| disks.is_faulty(node)), [false, true]);
        disks.process_ended(2);
        assert!(!disks.is_faulty(2));
    }

    #[test]
    fn damage_covers_one_replica_until_it_is_replaced() {
        let mut disks = Disks::default();
        disks.damage(1, "t-0/00000000000000000000.log");
        disks.process_ended(1);
        assert_eq!(Vec::from_iter(disks.corrupt_replicas("t-0")), [1]);
        assert!(!disks.is_damaged(1, "t-1") && !disks.is_damaged(2, "t-0") && !disks.is_faulty(1));
        disks.replaced(1, "t-0");
        disks.advance(RECOVERY);
        assert!(!disks.is_damaged(1, "t-0"));
    }
}
