//! Keeps a replica from leading while the object store may have records that it lacks.
//!
//! An empty replica may be the replacement for a lost disk. If it became the leader in that state, it would
//! truncate the manifest to its own log end. It therefore leads only after it has been compared with the
//! manifest, unless it is known to be complete.

use std::sync::Arc;

use ottla_core::{env::Env, types::LeaderEpoch};

use super::{Inner, Partition, completeness::PendingLeadership, replication::Role};

impl<E: Env> Inner<E> {
    /// Whether this replica must be compared with the manifest before it leads.
    pub(super) fn awaits_manifest(&self) -> bool {
        let is_empty = self.log.as_ref().is_ok_and(|log| log.log_start() == log.log_end());
        let may_lack_records = is_empty && !self.completeness.is_complete() && !self.leads();
        self.tiering.is_uploaded() && (self.completeness.is_behind() || may_lack_records)
    }
}

/// Reports the comparison of a replica with its manifest.
pub(crate) struct ManifestCheck<'a, E: Env> {
    partition: &'a Arc<Partition<E>>,
}

impl<E: Env> Partition<E> {
    /// Returns the operations of the comparison with the manifest.
    pub(crate) fn manifest_check(self: &Arc<Self>) -> ManifestCheck<'_, E> {
        ManifestCheck { partition: self }
    }

    /// Aborts the transactions that were open at the end of the manifest, when their replica begins to lead.
    pub(super) fn abort_unmarked(self: &Arc<Self>, inner: &mut Inner<E>) {
        if matches!(inner.role, Role::Follower(None)) {
            return;
        }
        let epoch = inner.epoch;
        let lacks_markers = inner.completeness.take_lacks_markers();
        let must_abort = lacks_markers && inner.leads() && !inner.is_linked();
        let Ok(log) = &mut inner.log else { return };
        if !must_abort {
            return;
        }
        let aborted = log.abort_open(epoch, self.env.wall());
        if let Ok(count @ 1..) = inner.disk_result("making a segment", aborted) {
            let cause = format!(
                "{}-{}: aborting {count} transactions that are open at the end of its uploads. Other partitions may show them \
                 as committed",
                self.topic, self.index
            );
            tracing::error!(name: "records-lost", "{cause}");
            self.report_loss("transactions-aborted", &cause);
        }
        self.submit(inner);
    }
}

impl<E: Env> ManifestCheck<'_, E> {
    /// Records that the object store has no records that this log lacks, because the log is new or was
    /// complete at a clean shutdown.
    pub(crate) fn set_new(&self) {
        self.partition.lock().completeness.note_new();
    }

    /// Whether the log is empty and is known to lack nothing.
    pub(crate) fn is_known_empty(&self) -> bool {
        let inner = self.partition.lock();
        inner.tiering.is_uploaded()
            && inner.completeness.is_complete()
            && inner.log.as_ref().is_ok_and(|log| log.log_start() == log.log_end())
    }

    /// Whether the log must catch up with the manifest before this replica next leads.
    pub(crate) fn is_behind(&self) -> bool {
        self.partition.lock().completeness.is_behind()
    }

    /// Sets whether the log must catch up with the manifest before this replica next leads.
    pub(crate) fn set_behind(&self, is_behind: bool) {
        self.partition.lock().completeness.set_behind(is_behind);
    }

    /// Records that the log ends where the manifest does, so that the markers of its open transactions are
    /// lost.
    pub(crate) fn note_downloaded(&self) {
        let mut inner = self.partition.lock();
        let is_leaderless = matches!(inner.role, Role::Follower(None));
        inner.completeness.note_restarted(is_leaderless);
    }

    /// Returns the epoch in which this broker is to lead once the manifest has been read.
    pub(crate) fn pending_leadership(&self) -> Option<LeaderEpoch> {
        let inner = self.partition.lock();
        (inner.completeness.has_pending_leadership() && inner.log.is_ok()).then_some(inner.epoch)
    }

    /// Assumes the pending leadership of `epoch`, now that the log has caught up with the manifest.
    pub(crate) fn begin_pending_leadership(&self, epoch: LeaderEpoch) {
        let mut inner = self.partition.lock();
        if inner.epoch != epoch {
            return;
        }
        inner.completeness.note_compared();
        // If a role change is in progress, leave it to assign the role.
        if !inner.suspensions.is_changing_role()
            && let Some(pending) = inner.completeness.take_pending_leadership()
        {
            let PendingLeadership { me, image, min_in_sync } = *pending;
            self.partition.assume_role(&mut inner, me, &image, min_in_sync, None);
        }
    }
}
