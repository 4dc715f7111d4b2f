//! Compares a manifest with a replica's log.
//!
//! Two logs that have the same leader epoch at an offset have the same records up to it. A manifest can therefore be used
//! up to the last such offset. It contradicts a log only after an unclean election.

use std::ops::Range;

use super::manifest::Manifest;
use crate::{log::leader_epochs::LeaderEpochs, planted, types::Offset};

/// A replica's log at one moment.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaLog<'a> {
    /// The first offset that clients may read.
    pub log_start: Offset,
    /// The first offset on the replica's disk.
    pub local_start: Offset,
    /// The log's end.
    pub log_end: Offset,
    /// The leader epochs, from the log start on.
    pub epochs: &'a LeaderEpochs,
}

/// What a new leader changes in a manifest, so that it continues with the leader's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reconciliation {
    /// The manifest is truncated here. An entry that straddles this offset is clipped if the log start is lower, and
    /// dropped otherwise.
    pub cut: Offset,
    /// The log start of both. The leader's own may be lower, and must then rise.
    pub log_start: Offset,
    /// The offsets that the leader has deleted from its disk, and whose upload another leader has replaced. They become a
    /// gap, unless they are below the new log start.
    pub lost: Option<Range<Offset>>,
}

impl Manifest {
    /// The offset up to which the manifest holds the records of `log`; `None` if they share none that clients may read.
    pub fn agreed_end(&self, log: &ReplicaLog<'_>) -> Option<Offset> {
        let (from, to) = (self.log_start().max(log.log_start), self.end().min(log.log_end));
        planted!("remote/ignores-epochs", return (from < to).then_some(to););
        self.epoch_ranges().rev().find_map(|(epoch, offsets)| {
            let (found, own_end) = log.epochs.end_of(epoch, log.log_end)?;
            let end = offsets.end.min(own_end).min(to);
            let is_shared = found == epoch && log.epochs.epoch_at(end + -1) == Some(epoch);
            (is_shared && offsets.start.max(from) < end).then_some(end)
        })
    }

    /// Decides how a leader of the owner's `generation` takes the manifest over. A manifest of an earlier generation
    /// belongs to a partition that was not restored, so its epochs say nothing about this log.
    pub fn reconcile(&self, generation: u32, log: &ReplicaLog<'_>) -> Reconciliation {
        let local_start = log.local_start.max(log.log_start);
        let lost = |from: Offset| (from < local_start).then_some(from..local_start);
        let log_start = self.log_start().max(log.log_start);
        if self.fence().generation < generation {
            return Reconciliation { cut: Offset(0), log_start: local_start, lost: lost(log.log_start) };
        }
        match self.agreed_end(log) {
            Some(cut) => Reconciliation { cut, log_start, lost: lost(cut) },
            // The manifest's log start may belong to other records, so it counts only for what the leader lacks.
            None => {
                let contradicts = log_start < self.end().min(log.log_end);
                let cut = if contradicts { Offset(0) } else { log.log_start };
                Reconciliation { cut, log_start: local_start, lost: lost(log_start) }
            }
        }
    }
}
