//! Protects records from retention and compaction until share groups have finished them.

use std::sync::Arc;

use ottla_core::{
    env::Env,
    log::retention::{Reason, Removal},
    types::{LeaderEpoch, Offset},
};

use super::{Inner, Partition};

#[derive(Default)]
pub(super) struct QueueHold {
    groups: Vec<Arc<str>>,
    /// The offset below which all groups have finished the records. It is valid only in the given leader
    /// epoch, because another leader may have different records there.
    finished: Option<(LeaderEpoch, Offset)>,
    /// The size of the expired records retained for the groups. Reset by `take_kept_bytes`.
    retained_bytes: u64,
}

impl<E: Env> Inner<E> {
    /// The first offset that is retained for share groups.
    pub(super) fn queued_from(&self) -> Offset {
        ottla_core::planted!("share/retention-does-not-wait", return Offset(i64::MAX););
        match self.queue_hold.finished {
            _ if self.queue_hold.groups.is_empty() => Offset(i64::MAX),
            Some((epoch, end)) if epoch == self.epoch => end,
            _ => Offset(0),
        }
    }

    /// Limits the removal of expired records to those that no share group still needs.
    pub(super) fn limit_to_finished(&mut self, expired: Removal) -> Option<Removal> {
        if expired.to <= self.queued_from() {
            return Some(expired);
        }
        let log = self.log.as_ref().ok()?;
        let removal = log.removal(self.queued_from(), expired.reason);
        self.queue_hold.retained_bytes =
            expired.bytes.saturating_sub(removal.map_or(0, |removal| removal.bytes));
        removal
    }
}

/// The records that a partition retains for share groups.
pub(crate) struct QueueRetention<'a, E: Env> {
    partition: &'a Partition<E>,
}

impl<E: Env> Partition<E> {
    /// Returns the retention for share groups.
    pub(crate) fn queue_retention(&self) -> QueueRetention<'_, E> {
        QueueRetention { partition: self }
    }
}

impl<E: Env> QueueRetention<'_, E> {
    /// Sets the share groups for which records are retained. If the groups have changed, all records are
    /// retained until [`QueueRetention::release_finished`].
    pub(crate) fn hold_for(&self, groups: Option<&Vec<Arc<str>>>) {
        let groups = groups.map_or(&[][..], Vec::as_slice);
        let hold = &mut self.partition.lock().queue_hold;
        if hold.groups != groups {
            *hold = QueueHold { groups: groups.to_vec(), ..QueueHold::default() };
        }
    }

    /// Notes that `groups` have finished the records below `end` in the log of `epoch`.
    pub(crate) fn release_finished(&self, groups: &[Arc<str>], epoch: LeaderEpoch, end: Offset) {
        let hold = &mut self.partition.lock().queue_hold;
        if hold.groups == groups {
            hold.finished = Some((epoch, end));
        }
    }

    /// Limits the removal of expired records to those that no share group still needs.
    pub(crate) fn limit_to_finished(&self, expired: Removal) -> Option<Removal> {
        self.partition.lock().limit_to_finished(expired)
    }

    /// The size of the segments that compaction leaves for share groups.
    pub(crate) fn uncompacted_bytes(&self) -> u64 {
        let inner = self.partition.lock();
        let Some(log) = inner.log.as_ref().ok().filter(|log| log.config().compact) else { return 0 };
        log.size_bytes().saturating_sub(
            log.removal(inner.queued_from(), Reason::Request).map_or(0, |finished| finished.bytes),
        )
    }

    /// Returns and resets the size of the expired records retained for share groups.
    pub(crate) fn take_retained_bytes(&self) -> u64 {
        std::mem::take(&mut self.partition.lock().queue_hold.retained_bytes)
    }
}
