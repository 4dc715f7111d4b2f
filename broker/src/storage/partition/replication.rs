//! A partition's role and its changes, and the messages between a [leader](super::leader) and a
//! [follower](super::follower).

use std::sync::{Arc, LazyLock};

use ottla_core::{
    controller::PartitionImage,
    env::{Disk, Env},
    errors::ErrorCode,
    log::Log,
    planted,
    replica::{Leader, Proposal},
    situations::{Situation, reached},
    types::{BrokerEpoch, LeaderEpoch, NodeId, Offset},
};
use ottla_net::wire::Str;
use tokio::sync::Notify;

use super::{
    Inner, Partition, Positions,
    subscriptions::{Changes, Subscription, WakeOn},
    waiters::Reached,
};

/// The fetch offset with which a follower reports a damaged replica. No real log ends at this offset.
pub(super) const DAMAGED: Offset = Offset(i64::MAX);

/// The role of a broker for a partition.
pub(super) enum Role {
    /// This broker is the leader.
    Leader(Box<Leader>),
    /// This broker follows the given node, or waits for the partition to get a leader.
    Follower(Option<NodeId>),
    /// The partition is the metadata log, so the quorum decides what is committed.
    Quorum {
        /// Whether this node leads the quorum.
        leads: bool,
    },
}

/// A follower's fetch request for one partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FollowerFetch {
    /// The follower's node id.
    pub(crate) node: NodeId,
    /// The follower's broker epoch.
    pub(crate) broker_epoch: BrokerEpoch,
    /// Whether `broker_epoch` matches the follower's registration in this broker's metadata. Only then does
    /// the fetch offset prove which records the follower has.
    pub(crate) counts: bool,
    /// The fetch offset, which is the follower's log end offset.
    pub(crate) from: Offset,
    /// The leader epoch of the follower's last record, or -1 if it has none.
    pub(crate) last_epoch: LeaderEpoch,
    /// The follower's log start offset.
    pub(crate) log_start: Offset,
}

/// The result of a follower's fetch.
pub(crate) enum Fetched<S> {
    /// The records from the fetch offset on.
    Records(Positions, Option<S>),
    /// The follower's log diverges from this one, at or before the end offset of the given epoch (KIP-595).
    Diverges(Positions, LeaderEpoch, Offset),
}

/// The position from which a follower fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FollowerPosition {
    /// The current leader epoch, as the follower knows it.
    pub(crate) epoch: LeaderEpoch,
    /// The log end offset.
    pub(crate) end: Offset,
    /// The leader epoch of the last record, or -1 if the log is empty.
    pub(crate) last_epoch: LeaderEpoch,
    /// The log start offset.
    pub(crate) log_start: Offset,
}

impl FollowerPosition {
    /// Returns the position at the end of `log`, for a follower in `epoch`.
    pub(super) fn at_end<D: Disk>(log: &Log<D>, epoch: LeaderEpoch) -> FollowerPosition {
        let last_epoch = log.epochs().epoch_at(log.log_end() + -1);
        let has_records = log.log_start() < log.log_end();
        FollowerPosition {
            epoch,
            end: log.log_end(),
            last_epoch: last_epoch.filter(|_| has_records).unwrap_or(LeaderEpoch(-1)),
            log_start: log.log_start(),
        }
    }
}

impl<E: Env> Inner<E> {
    pub(super) fn leads(&self) -> bool {
        matches!(self.role, Role::Leader(_) | Role::Quorum { leads: true })
    }

    /// Checks that this replica can currently accept an append as the leader.
    pub(super) fn may_append(&self, acks_all: bool) -> Result<(), ErrorCode> {
        if self.log.is_err() {
            return Err(ErrorCode::KafkaStorageError);
        }
        match &self.role {
            _ if !self.suspensions.may_append() => Err(ErrorCode::NotLeaderOrFollower),
            Role::Leader(leader) if acks_all && !leader.has_min_in_sync() => {
                reached(Situation::NotEnough);
                Err(ErrorCode::NotEnoughReplicas)
            }
            Role::Leader(_) | Role::Quorum { leads: true } => Ok(()),
            Role::Follower(_) | Role::Quorum { leads: false } => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Whether this replica already has the role that `image` assigns to it.
    pub(super) fn has_role(&self, image: &PartitionImage) -> bool {
        self.epoch == image.leader_epoch
            && match &self.role {
                Role::Leader(_) => true,
                Role::Follower(leader) => *leader == image.leader,
                Role::Quorum { .. } => false,
            }
    }

    /// Whether this broker is the leader and remains so in `image`. Appends then continue across the epoch
    /// change.
    fn stays_leader(&self, me: NodeId, image: &PartitionImage) -> bool {
        matches!(self.role, Role::Leader(_)) && image.leader == Some(me) && !self.completeness.is_behind()
    }

    pub(super) fn end(&self) -> Result<Offset, ErrorCode> {
        Ok(self.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?.log_end())
    }
}

impl<E: Env> Partition<E> {
    /// Stops appends if `image` assigns a different role. When many partitions change, call this on all of
    /// them before waiting for any, so that one sync covers them all.
    pub(crate) fn expect_role(&self, me: NodeId, image: &PartitionImage) {
        let mut inner = self.lock();
        if !inner.has_role(image) && !inner.stays_leader(me, image) {
            inner.suspensions.begin_role_change();
        }
    }

    /// Stops appends before a role change and waits until the whole log is persisted. This is needed because
    /// a follower's fetch offset promises that it has persisted everything below that offset.
    pub(super) async fn quiesce(&self) {
        let signal = Arc::new(Notify::new());
        loop {
            {
                let mut inner = self.lock();
                inner.suspensions.begin_role_change();
                let Ok(log) = &inner.log else { return };
                let end = log.log_end();
                if !log.is_writing() && end <= inner.persisted_end() && !inner.truncation.is_running() {
                    return;
                }
                // The end of a truncation also wakes this task, because it notifies all waiters.
                inner.waiters.wait(Reached::Persisted, end, &signal);
            }
            signal.notified().await;
        }
    }

    /// Makes node `me` the leader or a follower, as `image` specifies. The leader epoch must not go
    /// backwards.
    ///
    /// `pending_proposal` is the in-sync set proposal inherited from the `Partition` that this one replaces.
    pub(crate) async fn take_role(
        self: &Arc<Self>,
        me: NodeId,
        image: &PartitionImage,
        min_in_sync: usize,
        pending_proposal: Option<Proposal>,
    ) {
        let stays_leader = {
            let mut inner = self.lock();
            let (had, epoch) = (inner.epoch, image.leader_epoch);
            assert!(
                had <= epoch,
                "REPL-1: node {me} takes {}-{} from epoch {had} to {epoch}",
                self.topic,
                self.index
            );
            inner.completeness.note_image(me, image);
            if inner.has_role(image) {
                if let Role::Leader(leader) = &mut inner.role {
                    leader.update(image, min_in_sync);
                    inner.waiters.sessions.changed();
                    inner.advance();
                }
                return;
            }
            inner.stays_leader(me, image)
        };
        let must_wait = !stays_leader;
        planted!("replica/waits-for-no-write": must_wait = false);
        if must_wait {
            self.quiesce().await;
        }
        let mut inner = self.lock();
        inner.epoch = image.leader_epoch;
        inner.verified.forget();
        if !stays_leader {
            inner.leads_since = image.leader_epoch;
        }
        self.assume_role(&mut inner, me, image, min_in_sync, pending_proposal);
    }

    /// Applies an `image` without a leader, so that the log can be truncated before the next role change. If
    /// the partition is already leaderless, appends may be suspended for that next change. That ends,
    /// because it would block the truncation.
    pub(crate) async fn become_leaderless(self: &Arc<Self>, me: NodeId, image: &PartitionImage) {
        self.take_role(me, image, 1, None).await;
        let mut inner = self.lock();
        if matches!(inner.role, Role::Follower(None)) {
            inner.suspensions.end_role_change();
        }
    }

    /// Assumes the role that `image` assigns. The partition must already be in that leader epoch.
    pub(super) fn assume_role(
        self: &Arc<Self>,
        inner: &mut Inner<E>,
        me: NodeId,
        image: &PartitionImage,
        min_in_sync: usize,
        pending_proposal: Option<Proposal>,
    ) {
        let must_wait = image.leader == Some(me) && inner.awaits_manifest();
        inner.completeness.note_role(me, image, min_in_sync, must_wait);
        inner.role = if image.leader == Some(me) && !must_wait {
            let now = self.env.now();
            let start = inner.end().unwrap_or(Offset(0));
            let epoch = Some(image.leader_epoch);
            planted!("replica/notes-no-epoch": epoch = None);
            if let (Ok(log), Some(epoch)) = (&mut inner.log, epoch) {
                log.begin_epoch(epoch);
            }
            let mut leader = Leader::new(me, image, min_in_sync, start, now);
            if let Some(proposal) = pending_proposal {
                leader.resume(proposal);
            }
            Role::Leader(Box::new(leader))
        } else {
            if let Ok(log) = &mut inner.log {
                log.end_epoch();
            }
            Role::Follower(image.leader.filter(|_| !must_wait))
        };
        inner.suspensions.end_role_change();
        self.abort_copied(inner);
        self.abort_unmarked(inner);
        inner.waiters.notify_all();
        inner.advance();
        self.written(inner);
    }

    /// Returns the size of the log in bytes, or 0 if it is offline.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.lock().log.as_ref().map_or(0, |log| log.size_bytes())
    }

    /// Returns the epoch in which this broker leads, if it does.
    pub(crate) fn led_epoch(&self) -> Option<LeaderEpoch> {
        let inner = self.lock();
        (inner.leads() && inner.log.is_ok()).then_some(inner.epoch)
    }

    /// Returns the log end offset and the end offset of the persisted records.
    pub(crate) fn ends(&self) -> Result<(Offset, Offset), ErrorCode> {
        let inner = self.lock();
        let log = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        Ok((log.log_end(), inner.persisted_end()))
    }

    /// Notifies `signal` when more records have been persisted.
    pub(crate) fn wait_for_persisted(&self, signal: &Arc<Notify>) {
        let mut inner = self.lock();
        let at = inner.persisted_end() + 1;
        inner.waiters.wait(Reached::Persisted, at, signal);
    }

    /// Notifies `signal` when a follower has more records to fetch, or when the role or the log changes.
    pub(crate) fn wait_for_written(&self, signal: &Arc<Notify>) {
        let mut inner = self.lock();
        let Ok(log) = &inner.log else { return };
        let at = log.completed_end() + 1;
        inner.waiters.wait(Reached::Written, at, signal);
    }

    /// Reports the next change that concerns a fetch to `changes`. Call this before looking at the partition.
    pub(crate) fn subscribe(&self, changes: &Arc<Changes>, name: Str, wake_on: WakeOn) {
        let mut inner = self.lock();
        let written = inner.log.as_ref().map_or(Offset(0), |log| log.completed_end());
        inner.waiters.sessions.renew(Subscription::new(changes, self.id(), name, written, wake_on));
    }

    /// Waits until all records below `at` are persisted.
    ///
    /// # Errors
    /// The log went offline or was truncated below `at`.
    pub(crate) async fn wait_until_persisted(&self, at: Offset) -> Result<(), ErrorCode> {
        let signal = LazyLock::new(Arc::<Notify>::default);
        loop {
            {
                let mut inner = self.lock();
                if inner.end()? < at {
                    return Err(ErrorCode::FencedLeaderEpoch);
                }
                if at <= inner.persisted_end() {
                    return Ok(());
                }
                inner.waiters.wait(Reached::Persisted, at, &signal);
            }
            signal.notified().await;
        }
    }
}
