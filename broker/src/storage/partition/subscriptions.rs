//! Notifies fetches of the partitions that have changed, so that they need not check the others.

use std::{
    pin::pin,
    sync::{Arc, Weak},
};

use ottla_core::{
    env::ready,
    types::{Offset, PartitionId},
};
use ottla_net::wire::Str;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The partitions of one fetch session, or of a connection without one, that have changed since it last
/// subscribed to them.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    partitions: Mutex<Vec<(PartitionId, Str)>>,
    /// Notified after a change that may end the wait of a fetch.
    pub(crate) wake: Notify,
}

impl Changes {
    /// Passes each changed partition to `visit`, with the topic name of its subscription. The caller must
    /// resubscribe before reading the partition.
    pub(crate) fn drain(&self, mut visit: impl FnMut(PartitionId, Str)) {
        ready(&mut pin!(self.wake.notified()));
        self.partitions.lock().drain(..).for_each(|(id, name)| visit(id, name));
    }
}

/// The events that wake a fetch, besides a change of the partition's role or log start offset.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WakeOn {
    Write,
    Commit,
    Both,
}

/// A session's interest in one partition. It reports a change once, and ends when it has woken the session.
pub(super) struct Subscription {
    changes: Weak<Changes>,
    partition: PartitionId,
    /// The topic's name, for a session that does not use ids.
    name: Str,
    /// Written records beyond this offset wake the session.
    written: Offset,
    /// Whether an advance of the high watermark wakes the session. Otherwise it is sent with the next
    /// response.
    wakes_on_commit: bool,
    is_reported: bool,
}

impl Subscription {
    pub(super) fn new(
        changes: &Arc<Changes>,
        partition: PartitionId,
        name: Str,
        written: Offset,
        wake_on: WakeOn,
    ) -> Subscription {
        let written = if wake_on == WakeOn::Commit { Offset(i64::MAX) } else { written };
        let changes = Arc::downgrade(changes);
        Subscription {
            changes,
            partition,
            name,
            written,
            wakes_on_commit: wake_on != WakeOn::Write,
            is_reported: false,
        }
    }

    /// Reports a change, and returns whether the subscription remains active.
    #[inline]
    fn report(&mut self, wakes: bool) -> bool {
        let Some(changes) = self.changes.upgrade() else { return false };
        if !std::mem::replace(&mut self.is_reported, true) {
            changes.partitions.lock().push((self.partition, std::mem::take(&mut self.name)));
        }
        if wakes {
            changes.wake.notify_one();
        }
        !wakes
    }
}

/// The subscriptions to one partition.
#[derive(Default)]
pub(super) struct Subscriptions(Vec<Subscription>);

impl Subscriptions {
    /// Adds a subscription, or renews that of the same session.
    #[inline]
    pub(super) fn renew(&mut self, new: Subscription) {
        self.0.retain(|old| 0 < old.changes.strong_count() && !old.changes.ptr_eq(&new.changes));
        // Avoid spare capacity, because a broker has many partitions with few readers each.
        self.0.reserve_exact(1);
        self.0.push(new);
    }

    /// Reports that the records below `end` can be fetched.
    pub(super) fn written(&mut self, end: Offset) {
        self.0.retain_mut(|old| end <= old.written || old.report(true));
    }

    /// Reports that the high watermark has advanced.
    pub(super) fn committed(&mut self) {
        self.0.retain_mut(|old| old.report(old.wakes_on_commit));
    }

    /// Reports that the role, the in-sync set or the log start offset has changed, or that the log is
    /// offline.
    pub(super) fn changed(&mut self) {
        self.0.retain_mut(|old| old.report(true));
    }
}

#[cfg(test)]
mod tests {
    use ottla_core::types::{PartitionIndex, Uuid};

    use super::*;

    const ID: PartitionId = PartitionId { topic: Uuid([1; 16]), index: PartitionIndex(3) };

    /// How often the partition was reported, and whether the session was woken.
    fn seen(changes: &Changes) -> (usize, bool) {
        let (mut count, is_woken) = (0, ready(&mut pin!(changes.wake.notified())).is_some());
        changes.drain(|partition, _| count += usize::from(partition == ID));
        (count, is_woken)
    }

    #[test]
    fn a_write_wakes_the_session_although_a_commit_was_reported_before() {
        let (changes, mut subscriptions) = (Arc::new(Changes::default()), Subscriptions::default());
        subscriptions.renew(Subscription::new(&changes, ID, Str::new(), Offset(5), WakeOn::Write));
        subscriptions.written(Offset(5));
        assert_eq!(seen(&changes), (0, false));
        subscriptions.committed();
        subscriptions.committed();
        assert_eq!(seen(&changes), (1, false));
        subscriptions.written(Offset(6));
        assert_eq!(seen(&changes), (0, true));
        subscriptions.written(Offset(7));
        assert_eq!(seen(&changes), (0, false), "the session has not looked since");

        subscriptions.renew(Subscription::new(&changes, ID, Str::new(), Offset(7), WakeOn::Write));
        subscriptions.renew(Subscription::new(&changes, ID, Str::new(), Offset(7), WakeOn::Both));
        subscriptions.committed();
        assert_eq!(seen(&changes), (1, true));
        assert!(subscriptions.0.is_empty());
    }
}
