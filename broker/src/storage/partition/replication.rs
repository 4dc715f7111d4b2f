//! Replication of one partition: role changes, serving fetches as the leader, and appending and truncating as
//! a follower.

use std::{
    io,
    sync::{Arc, LazyLock},
    time::Duration,
};

use bytes::Bytes;
use ottla_core::{
    controller::PartitionImage,
    env::{Env, disk::Trouble},
    errors::ErrorCode,
    log::{SyncSet, lookup::Slice, truncate::RejectedBatch},
    planted,
    record::batch::batches,
    replica::{Leader, Proposal},
    situations::{Situation, reached},
    types::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch, Timestamp, is_internal},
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
        matches!(self.role, Role::Leader(_)) && image.leader == Some(me) && !self.tiering.empty.is_behind
    }

    fn end(&self) -> Result<Offset, ErrorCode> {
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
            inner.tiering.empty.note_image(me, image);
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
        inner.tiering.empty.is_behind &= image.leader.is_none_or(|leader| leader == me);
        inner.tiering.empty.pending = must_wait.then(|| Box::new((me, image.clone(), min_in_sync)));
        inner.role = if must_wait {
            Role::Follower(None)
        } else if image.leader == Some(me) {
            inner.tiering.empty.is_complete = true;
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
            Role::Follower(image.leader)
        };
        inner.suspensions.end_role_change();
        self.abort_copied(inner);
        self.abort_unmarked(inner);
        inner.waiters.notify_all();
        inner.advance();
        self.written(inner);
    }

    /// Marks this partition as the quorum's metadata log.
    pub(crate) fn serve_quorum(&self) {
        self.lock().role = Role::Quorum { leads: false };
    }

    /// Moves the metadata log to `epoch`. If this node `leads`, the epoch starts at the log end offset.
    pub(crate) fn lead_quorum(&self, epoch: LeaderEpoch, leads: bool) {
        let mut inner = self.lock();
        assert!(inner.epoch <= epoch, "REPL-1: the quorum goes from epoch {} to {epoch}", inner.epoch);
        (inner.epoch, inner.leads_since) = (epoch, epoch);
        inner.role = Role::Quorum { leads };
        if let Ok(log) = &mut inner.log {
            if leads {
                log.begin_epoch(epoch);
            } else {
                log.end_epoch();
            }
        }
        inner.waiters.notify_all();
    }

    /// Raises the high watermark to the offset that the quorum has committed.
    pub(crate) fn quorum_committed(&self, high_watermark: Offset) {
        let mut inner = self.lock();
        inner.raise_high_watermark(high_watermark);
    }

    /// Advances the log start offset to `to`, if that offset is committed. Returns whether the start moved.
    pub(crate) fn advance_start(&self, to: Offset) -> bool {
        let mut inner = self.lock();
        let is_committed = to <= inner.high_watermark;
        let Ok(log) = &mut inner.log else { return false };
        let is_further = is_committed && log.log_start() < to;
        if is_further {
            log.advance_start(to);
        }
        is_further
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

    /// Calls [`Leader::note_damage`] if this broker leads.
    pub(crate) fn note_damage(&self, node: NodeId, broker_epoch: BrokerEpoch) {
        if let Role::Leader(leader) = &mut self.lock().role {
            leader.note_damage(node, broker_epoch);
        }
    }

    /// Whether this broker leads, `node` is in sync, and the log ends at that follower's fetch offset.
    pub(crate) fn is_caught_up(&self, node: NodeId, fetch_offset: Offset) -> bool {
        let inner = self.lock();
        let is_in_sync = matches!(&inner.role, Role::Leader(leader) if leader.in_sync().contains(&node.0));
        is_in_sync && inner.end() == Ok(fetch_offset)
    }

    /// Serves a follower's fetch. The fetch offset acknowledges all records below it.
    ///
    /// # Errors
    /// This broker is not the leader, the follower is not a replica, or the offset is out of range or only in
    /// the object store.
    #[allow(clippy::type_complexity)]
    pub(crate) fn follower_fetch(
        &self,
        fetch: &FollowerFetch,
        max_bytes: u64,
        at_least_one: bool,
    ) -> Result<Fetched<Slice<E::Disk>>, ErrorCode> {
        let mut inner = self.lock();
        let positions = inner.leader_positions()?;
        let log = inner.log.as_ref().expect("the log is online");
        let (log_start, log_end, readable) = (log.log_start(), log.log_end(), log.completed_end());
        let wants_rebuild = fetch.from == DAMAGED;
        planted!("broker/doubts-nothing": wants_rebuild = false);
        if wants_rebuild
            && let Role::Leader(leader) = &mut inner.role
            && !leader.may_rebuild(fetch.node)
        {
            // The metadata that marks the follower's replica as damaged has not arrived yet.
            return Err(ErrorCode::UnknownLeaderEpoch);
        }
        if wants_rebuild && max_bytes == 0 && inner.cold_read(&self.env, DAMAGED, 0).is_some() {
            // The batch that is checked below is still being loaded. The follower will retry.
            return Err(ErrorCode::UnknownLeaderEpoch);
        }
        if wants_rebuild {
            // The follower must not discard its damaged replica if this log has lost records too.
            inner.read_to(readable, positions.local_start, 0, true)?;
            if inner.lacks_records() && !inner.has_found_records() {
                return Err(ErrorCode::CorruptMessage);
            }
        }
        let log = inner.log.as_ref().expect("the log is online");
        // Check for divergence before the offset range. A follower with a longer log diverges where its last
        // epoch ends in this log.
        let may_diverge = LeaderEpoch(0) <= fetch.last_epoch && log_start < fetch.from;
        planted!("replica/sees-no-divergence": may_diverge = false);
        if may_diverge {
            let (epoch, end) =
                log.epochs().end_of(fetch.last_epoch, log_end).ok_or(ErrorCode::OffsetOutOfRange)?;
            // Do not count a diverging log as records that the follower has (KAFKA-13141).
            if epoch < fetch.last_epoch || end < fetch.from {
                planted!(
                    "replica/counts-what-diverges",
                    if let Role::Leader(leader) = &mut inner.role {
                        leader.fetched(self.env.now(), fetch.node, fetch.broker_epoch, fetch.from, log_end);
                    }
                );
                reached(Situation::Diverges);
                return Ok(Fetched::Diverges(positions, epoch, end));
            }
        }
        // The follower's last record may lie right before this log's start and be of an earlier epoch. This
        // log no longer shows whether that record came from another leader. For the quorum's log, a snapshot
        // shows it.
        let first = log.epochs().epoch_at(log_start);
        let is_suspect = matches!(inner.role, Role::Leader(_))
            && fetch.from == log_start
            && LeaderEpoch(0) <= fetch.last_epoch
            && first.is_some_and(|first| fetch.last_epoch < first);
        if log_end < fetch.from || fetch.from < log_start || is_suspect {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let now = self.env.now();
        if let Role::Leader(leader) = &mut inner.role {
            if !leader.is_followed_by(fetch.node) {
                return Err(ErrorCode::UnknownTopicOrPartition);
            }
            if fetch.from == log_start {
                leader.begins(fetch.node);
            }
            if fetch.from < positions.local_start {
                return Err(ErrorCode::OffsetMovedToTieredStorage);
            }
            if fetch.counts {
                leader.starts(fetch.node, fetch.log_start);
                leader.fetched(now, fetch.node, fetch.broker_epoch, fetch.from, log_end);
            }
        }
        self.advance(&mut inner);
        if fetch.counts && log_start < fetch.log_start && fetch.log_start <= fetch.from {
            self.adopt_follower_start(&mut inner, fetch.node, fetch.log_start);
        }
        let positions = inner.leader_positions()?;
        let slice = inner.read_to(readable, fetch.from, max_bytes, at_least_one)?;
        self.close_read(&inner);
        drop(inner);
        Ok(Fetched::Records(positions, self.checked(fetch.from, slice)?))
    }

    /// Whether every follower selected by `counts` has deleted all records below `to`.
    ///
    /// # Errors
    /// This broker no longer leads.
    pub(crate) fn is_deleted_below(
        &self,
        to: Offset,
        counts: impl Fn(NodeId) -> bool,
    ) -> Result<bool, ErrorCode> {
        match &self.lock().role {
            Role::Leader(leader) => Ok(leader.is_deleted_below(to, counts)),
            Role::Follower(_) | Role::Quorum { .. } => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Returns a change of the in-sync set to propose to the controller, if one is due.
    pub(crate) fn propose(
        &self,
        lag_max: Duration,
        is_eligible: impl Fn(NodeId, BrokerEpoch) -> bool,
    ) -> Option<Proposal> {
        let mut inner = self.lock();
        let (now, high_watermark, end) = (self.env.now(), inner.high_watermark, inner.end().ok()?);
        let Role::Leader(leader) = &mut inner.role else { return None };
        leader.propose(now, high_watermark, end, lag_max, is_eligible)
    }

    /// Whether this broker leads and `node` is outside the in-sync set, so that it may be time to add it.
    pub(crate) fn is_out_of_sync(&self, node: NodeId) -> bool {
        match &self.lock().role {
            Role::Leader(leader) => !leader.in_sync().contains(&node.0),
            Role::Follower(_) | Role::Quorum { .. } => false,
        }
    }

    /// Returns the [followers](Leader::witnesses) that can confirm that this broker still leads in `epoch`,
    /// or `None` if there is no such set.
    pub(crate) fn witnesses(&self, epoch: LeaderEpoch) -> Option<Vec<NodeId>> {
        match &self.lock().role {
            Role::Leader(leader) if leader.epoch() == epoch => leader.witnesses(),
            Role::Leader(_) | Role::Follower(_) | Role::Quorum { .. } => None,
        }
    }

    /// Returns the pending proposal to change the in-sync set.
    pub(crate) fn proposal(&self) -> Option<Proposal> {
        match &self.lock().role {
            Role::Leader(leader) => leader.proposal(),
            Role::Follower(_) | Role::Quorum { .. } => None,
        }
    }

    /// Handles the controller's rejection of the proposal that was made in the given epochs.
    pub(crate) fn refused(&self, leader_epoch: LeaderEpoch, partition_epoch: PartitionEpoch) {
        let mut inner = self.lock();
        if let Role::Leader(leader) = &mut inner.role
            && leader.epoch() == leader_epoch
        {
            reached(Situation::ProposalRefused);
            leader.refused(partition_epoch);
            inner.advance();
        }
    }

    /// Returns this follower's fetch position, or `None` if it does not follow `leader`.
    ///
    /// A damaged replica fetches from [`DAMAGED`]. The leader rejects that offset, so it hears from the
    /// follower without counting any of its records.
    pub(crate) fn follows(&self, leader: NodeId) -> Option<FollowerPosition> {
        let inner = self.lock();
        let is_following = matches!(inner.role, Role::Follower(Some(node)) if node == leader);
        if !is_following || inner.suspensions.is_changing_role() {
            return None;
        }
        match &inner.log {
            Ok(log) => {
                let at = position(&inner, log);
                // Report only a checkpointed log start offset. The leader relies on deleted records staying
                // deleted after a crash.
                let log_start = at.log_start.min(inner.checkpointed.log_start);
                planted!("retention/reports-start-before-checkpoint": log_start = at.log_start);
                Some(FollowerPosition { log_start, ..at })
            }
            Err(offline) if offline.trouble != Trouble::Damaged => None,
            Err(offline) => Some(FollowerPosition {
                epoch: inner.epoch,
                end: DAMAGED,
                last_epoch: LeaderEpoch(-1),
                log_start: offline.log_start,
            }),
        }
    }

    /// Returns the position from which this node fetches the metadata log as a follower.
    pub(crate) fn follower_position(&self) -> Option<FollowerPosition> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        Some(position(&inner, log))
    }

    /// Returns the offset at which an empty log must restart so that `records` fit. This is needed when the
    /// leader's log start offset falls in the middle of a batch.
    pub(crate) fn begins_within(&self, records: &Bytes) -> Option<Offset> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok().filter(|log| log.log_start() == log.log_end())?;
        let (_, first) = batches(records).next()?;
        (first.base_offset() < log.log_end() && log.log_end() <= first.last_offset())
            .then(|| first.base_offset())
    }

    /// Resumes following after a pause, during which the leader's compaction may have removed transaction
    /// markers.
    pub(crate) fn resume_following(&self) {
        if let Ok(log) = &mut self.lock().log {
            log.resume_following();
        }
    }

    /// Resumes following after a slow fetch, for example because the process was suspended. Does nothing if
    /// `pause` was too short for the leader to have removed a transaction marker.
    pub(crate) fn resume_after(&self, pause: Duration) {
        planted!("replica/overlooks-its-pause", return;);
        if let Ok(log) = &mut self.lock().log
            && log.config().delete_retention_ms <= 2 * pause.as_millis() as i64
        {
            log.resume_following();
        }
    }

    /// Returns the offset to truncate to if compaction may have removed from `records` the marker of a
    /// transaction that is still open here.
    pub(crate) fn misses_markers(&self, records: &Bytes) -> Option<Offset> {
        self.lock().log.as_mut().ok()?.misses_markers(records)
    }

    /// Appends records that were fetched in `epoch` and applies the leader's high watermark. Returns the new
    /// log end offset.
    ///
    /// # Errors
    /// This broker no longer follows in that epoch, a batch does not fit, or the disk fails.
    pub(crate) fn append_fetched(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        records: &Bytes,
        high_watermark: Offset,
        now: Timestamp,
    ) -> Result<Offset, ErrorCode> {
        // Half of the responses bring only a high watermark.
        let needs_room = !records.is_empty() || self.shared.room.is_full();
        let mut room = if needs_room { self.shared.room.check(records.len() as u64) } else { Ok(()) };
        let are_markers = || !records.is_empty() && batches(records).all(|(_, view)| view.is_control());
        if room.is_err()
            && (is_internal(self.topic.as_str()) || are_markers())
            && self.shared.room.has_space_for_coordinators()
        {
            room = Ok(());
        }
        let mut inner = self.lock();
        let is_of_epoch = inner.epoch == epoch;
        planted!("replica/appends-of-older-epochs": is_of_epoch = true);
        if !is_of_epoch || inner.leads() || !inner.suspensions.may_append() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_replica = matches!(inner.role, Role::Follower(_));
        let before = inner.end()?;
        if is_replica && let Err(full) = room {
            // Only committed records can be deleted, so freeing space may depend on this.
            if inner.high_watermark < high_watermark.min(before) {
                inner.raise_high_watermark(high_watermark.min(before));
                self.shared.queues.high_watermark_advanced();
            }
            return Err(full);
        }
        if inner.may_be_outdated && inner.may_miss_tombstones(records, high_watermark, now) {
            inner.may_be_outdated = false;
            drop(inner);
            self.discard(
                "its leader has compacted later records, so it may have keys that were deleted since",
            );
            self.shared.node.alerts.needs_repair.notify_one();
            return Err(ErrorCode::KafkaStorageError);
        }
        let mut refused = None;
        for (at, view) in batches(records) {
            let Some(size) = view.size().filter(|size| at + size <= records.len()) else { break };
            let batch = records.slice(at..at + size);
            let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
            let (last, end) = (view.last_offset(), log.log_end());
            let staged = log.stage_fetched(batch, epoch, now);
            match inner.disk_result("making a segment", staged) {
                Ok(Ok(())) => {}
                // The log has this batch already.
                Ok(Err(RejectedBatch::Overlaps)) if last < end => {}
                Ok(Err(why)) => {
                    let advice = match why {
                        RejectedBatch::Damaged => {
                            "The batch is damaged: after several rejections the leader checks its own \
                             replica"
                        }
                        _ => {
                            "This log and its leader's have different records at the same offset: was one \
                             of the two nodes started with an old directory? See 'Most controllers are \
                             lost' in docs/operations/repair.md"
                        }
                    };
                    tracing::error!(
                        name: "fetched-batch",
                        "{}-{}: a fetched batch was rejected: {why:?}. {advice}",
                        self.topic,
                        self.index
                    );
                    refused = Some(ErrorCode::CorruptMessage);
                    break;
                }
                Err(code) => {
                    refused = Some(code);
                    break;
                }
            }
        }
        if !records.is_empty() {
            self.submit(&mut inner);
            self.count(&inner, records.len() as u64);
        }
        let end = inner.end()?;
        // Partial progress counts as success. If nothing was appended, return the error, or the fetcher would
        // request the same batches again without a backoff.
        if let Some(code) = refused.filter(|_| end == before) {
            return Err(code);
        }
        if is_replica {
            let before = inner.high_watermark;
            inner.raise_high_watermark(high_watermark.min(end));
            if high_watermark <= end {
                inner.tiering.empty.note_caught_up();
                inner.may_be_outdated = false;
            }
            if before < inner.high_watermark {
                self.shared.queues.high_watermark_advanced();
            }
        }
        Ok(end)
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

    /// Returns the offset to truncate to in order to match a leader whose `epoch` ends at `end`. It is the
    /// end of the latest local epoch that is not after `epoch`, or `end` if that is lower (KIP-101, KIP-279).
    pub(crate) fn divergence(&self, epoch: LeaderEpoch, end: Offset) -> Offset {
        let inner = self.lock();
        let Ok(log) = &inner.log else { return end };
        let own_end = log.epochs().end_of(epoch, log.log_end()).map_or(log.log_end(), |(_, end)| end);
        planted!("replica/cuts-at-the-leaders-epoch-end": own_end = log.log_end());
        own_end.min(end)
    }

    /// Prepares to truncate the log to `to`, as a follower in `epoch`. Returns whether the checkpoint must be
    /// written first.
    ///
    /// # Errors
    /// This broker no longer follows in that epoch, or the log is offline.
    pub(crate) fn begin_truncation(
        &self,
        epoch: LeaderEpoch,
        to: Offset,
        reset: bool,
    ) -> Result<bool, ErrorCode> {
        let mut inner = self.lock();
        if inner.epoch != epoch || inner.leads() || inner.suspensions.is_changing_role() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_quorum = matches!(inner.role, Role::Quorum { .. });
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        // The metadata log restarts at the end of a snapshot only if it does not already extend past it.
        if is_quorum && reset && to < log.log_end() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_reset = reset || to < log.local_start();
        let is_above = log.lower_recovery_point(to);
        // The checkpoint must be valid for the log both before and after the truncation.
        let restart_at = is_reset.then_some(to.max(log.log_start()));
        Ok(inner.truncation.begin(restart_at, is_above))
    }

    /// Handles the result of the checkpoint write that precedes a truncation. If the disk was full, nothing
    /// is truncated and the replica stays usable.
    ///
    /// # Errors
    /// The checkpoint was not written.
    pub(crate) fn may_truncate(&self, written: io::Result<()>) -> Result<(), ErrorCode> {
        let mut inner = self.lock();
        inner.disk_result("writing the checkpoint before truncation", written)?;
        inner.truncation.checkpoint_written();
        Ok(())
    }

    /// Truncates the log to `to`. With `reset`, or if `to` is below the local start, empties the log and
    /// restarts it there. Returns the files that must be synced before the next append.
    ///
    /// # Errors
    /// Fails like [`Partition::begin_truncation`], or if the disk fails.
    pub(crate) fn truncate(
        &self,
        epoch: LeaderEpoch,
        to: Offset,
        reset: bool,
        now: Timestamp,
    ) -> Result<SyncSet<E::Disk>, ErrorCode> {
        let mut inner = self.lock();
        if inner.epoch != epoch || inner.leads() || inner.suspensions.is_changing_role() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_quorum = matches!(inner.role, Role::Quorum { .. });
        let high_watermark = inner.high_watermark;
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        // The metadata log may have grown since `begin_truncation`.
        if is_quorum && reset && to < log.log_end() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        assert!(
            !is_quorum || high_watermark <= to,
            "RAFT-5: truncation to offset {to}, with {high_watermark} committed"
        );
        let start = log.local_start();
        reached(if reset || to < start { Situation::BegunAnew } else { Situation::Cut });
        let truncated = if reset || to < start { log.restart_at(to, now) } else { log.truncate(to, now) };
        inner.truncation.log_truncated();
        inner.tiering.empty.is_complete = false;
        let set = inner.truncation_result(truncated)?;
        let end = inner.end()?;
        inner.high_watermark = inner.high_watermark.min(end);
        if reset {
            inner.high_watermark = end;
        }
        Ok(set)
    }

    /// Ends a truncation that has been synced or abandoned, and notifies all waiters.
    pub(crate) fn end_truncation(&self) {
        let mut inner = self.lock();
        inner.truncation.end();
        inner.waiters.notify_all();
    }
}

fn position<E: Env>(inner: &Inner<E>, log: &ottla_core::log::Log<E::Disk>) -> FollowerPosition {
    let last_epoch = log.epochs().epoch_at(log.log_end() + -1);
    let has_records = log.log_start() < log.log_end();
    FollowerPosition {
        epoch: inner.epoch,
        end: log.log_end(),
        last_epoch: last_epoch.filter(|_| has_records).unwrap_or(LeaderEpoch(-1)),
        log_start: log.log_start(),
    }
}
