//! A partition's part in replication: what its leader does for followers, and a follower with what it fetched.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_core::{
    controller::PartitionImage,
    env::{Env, disk::Trouble},
    errors::ErrorCode,
    log::{SyncSet, lookup::Slice, truncate::Unfit},
    planted,
    record::batch::batches,
    replica::{Leader, Proposal},
    situations::{Situation, reached},
    types::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch, Timestamp},
};
use tokio::sync::Notify;

use super::{Inner, Partition, Positions, waiters::Reached};

/// Where a follower fetches from whose copy is damaged: no log ends there.
const DAMAGED: Offset = Offset(i64::MAX);

/// The role of a broker for a partition.
pub(super) enum Role {
    /// The broker leads.
    Leader(Box<Leader>),
    /// The broker follows that node, or waits until the partition has a leader.
    Follower(Option<NodeId>),
    /// The log of the quorum: what is committed is the quorum's to say.
    Quorum {
        /// Whether this node leads the quorum.
        leads: bool,
    },
}

/// A fetch of a follower.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FollowerFetch {
    /// The broker that fetches.
    pub(crate) node: NodeId,
    /// The broker epoch that it is in.
    pub(crate) broker_epoch: BrokerEpoch,
    /// Whether that is the epoch in which the controller has let the broker in, as far as is known here. Only
    /// then does the fetch offset prove what the follower has.
    pub(crate) counts: bool,
    /// Where its log ends.
    pub(crate) from: Offset,
    /// The epoch of its last record, -1 for none.
    pub(crate) last_epoch: LeaderEpoch,
    /// Where its log starts.
    pub(crate) log_start: Offset,
}

/// The answer to a follower's fetch.
pub(crate) enum Fetched<S> {
    /// The records from the fetch offset on.
    Records(Positions, Option<S>),
    /// The follower's log differs from this one, at the latest from the end of this epoch on (KIP-595).
    Diverges(Positions, LeaderEpoch, Offset),
}

/// Where a follower stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FollowerPosition {
    /// The epoch that it follows in.
    pub(crate) epoch: LeaderEpoch,
    /// Where its log ends.
    pub(crate) end: Offset,
    /// The epoch of its last record, -1 for none.
    pub(crate) last_epoch: LeaderEpoch,
    /// Where its log starts.
    pub(crate) log_start: Offset,
}

impl<E: Env> Inner<E> {
    pub(super) fn leads(&self) -> bool {
        matches!(self.role, Role::Leader(_) | Role::Quorum { leads: true })
    }

    /// Whether a batch can be appended here and now.
    pub(super) fn may_append(&self, for_all: bool) -> Result<(), ErrorCode> {
        if self.log.is_err() {
            return Err(ErrorCode::KafkaStorageError);
        }
        match &self.role {
            _ if self.is_changing || self.is_finished => Err(ErrorCode::NotLeaderOrFollower),
            Role::Leader(leader) if for_all && !leader.has_enough() => {
                reached(Situation::NotEnough);
                Err(ErrorCode::NotEnoughReplicas)
            }
            Role::Leader(_) | Role::Quorum { leads: true } => Ok(()),
            Role::Follower(_) | Role::Quorum { leads: false } => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Whether it has the part already that the controller has decided.
    pub(super) fn has_role(&self, image: &PartitionImage) -> bool {
        self.epoch == image.leader_epoch
            && match &self.role {
                Role::Leader(_) => true,
                Role::Follower(leader) => *leader == image.leader,
                Role::Quorum { .. } => false,
            }
    }

    /// Whether this broker leads, and goes on leading by what the controller has decided: the partition has another epoch
    /// then, and the log goes on.
    fn leads_on(&self, me: NodeId, image: &PartitionImage) -> bool {
        matches!(self.role, Role::Leader(_)) && image.leader == Some(me)
    }

    fn end(&self) -> Result<Offset, ErrorCode> {
        Ok(self.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?.log_end())
    }
}

impl<E: Env> Partition<E> {
    /// Stops appends if the role that the controller has decided is another one. Where many partitions
    /// change, all are told before the first is waited for: one sync covers them then.
    pub(crate) fn expect_role(&self, me: NodeId, image: &PartitionImage) {
        let mut inner = self.lock();
        inner.is_changing |= !inner.has_role(image) && !inner.leads_on(me, image);
    }

    /// Stops appends, and waits until the appended records are kept: its role is about to change, and where a
    /// follower fetches from it says that it has everything below on disk.
    pub(super) async fn quiesce(&self) {
        let signal = Arc::new(Notify::new());
        loop {
            {
                let mut inner = self.lock();
                inner.is_changing = true;
                let Ok(log) = &inner.log else { return };
                let end = log.log_end();
                if !log.is_writing() && end <= inner.kept() && !inner.is_cutting {
                    return;
                }
                // The end of a cut is told to all.
                inner.waiters.wait(Reached::Kept, end, &signal);
            }
            signal.notified().await;
        }
    }

    /// Takes the part that the controller has decided: `me` leads, or follows. Older decisions than what is known
    /// count for nothing.
    /// `unanswered` is the proposal of the partition whose place this one takes.
    pub(crate) async fn take_role(
        self: &Arc<Self>,
        me: NodeId,
        image: &PartitionImage,
        min_in_sync: usize,
        unanswered: Option<Proposal>,
    ) {
        let leads_on = {
            let mut inner = self.lock();
            let (had, epoch) = (inner.epoch, image.leader_epoch);
            assert!(
                had <= epoch,
                "REPL-1: node {me} takes {}-{} from epoch {had} to {epoch}",
                self.topic,
                self.index
            );
            if inner.has_role(image) {
                if let Role::Leader(leader) = &mut inner.role {
                    leader.update(image, min_in_sync);
                    inner.advance();
                }
                return;
            }
            inner.leads_on(me, image)
        };
        let must_wait = !leads_on;
        planted!("replica/waits-for-no-write": must_wait = false);
        if must_wait {
            self.quiesce().await;
        }
        let mut inner = self.lock();
        inner.epoch = image.leader_epoch;
        inner.verified.forget();
        if !leads_on {
            inner.leads_since = image.leader_epoch;
        }
        inner.role = if image.leader == Some(me) {
            let now = self.env.now();
            let start = inner.end().unwrap_or(Offset(0));
            let epoch = Some(image.leader_epoch);
            planted!("replica/notes-no-epoch": epoch = None);
            if let (Ok(log), Some(epoch)) = (&mut inner.log, epoch) {
                log.begin_epoch(epoch);
            }
            let mut leader = Leader::new(me, image, min_in_sync, start, now);
            if let Some(proposal) = unanswered {
                leader.resume(proposal);
            }
            Role::Leader(Box::new(leader))
        } else {
            if let Ok(log) = &mut inner.log {
                log.end_epoch();
            }
            Role::Follower(image.leader)
        };
        inner.is_changing = false;
        inner.waiters.tell_all();
        inner.advance();
        self.written(&inner);
    }

    /// Makes it the log of the quorum.
    pub(crate) fn serve_quorum(&self) {
        self.lock().role = Role::Quorum { leads: false };
    }

    /// Leads the quorum in a later epoch from the log's end on, or does not lead.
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
        inner.waiters.tell_all();
    }

    /// The quorum has committed what lies below.
    pub(crate) fn quorum_committed(&self, high_watermark: Offset) {
        let mut inner = self.lock();
        inner.raise_high_watermark(high_watermark);
    }

    /// Lets the log begin at `to`, which is committed; says whether that is further than it did.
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

    /// How many bytes its log has.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.lock().log.as_ref().map_or(0, |log| log.size_bytes())
    }

    /// Returns the epoch in which this broker leads, if it does.
    pub(crate) fn led_epoch(&self) -> Option<LeaderEpoch> {
        let inner = self.lock();
        (inner.leads() && inner.log.is_ok()).then_some(inner.epoch)
    }

    /// Where written records and what is kept of them end.
    pub(crate) fn ends(&self) -> Result<(Offset, Offset), ErrorCode> {
        let inner = self.lock();
        let log = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        Ok((log.log_end(), inner.kept()))
    }

    /// Tells `signal` once more is kept than now.
    pub(crate) fn wait_for_kept(&self, signal: &Arc<Notify>) {
        let mut inner = self.lock();
        let at = inner.kept() + 1;
        inner.waiters.wait(Reached::Kept, at, signal);
    }

    /// Tells `signal` once there is more to fetch for a follower, or something to tell it.
    pub(crate) fn wait_for_written(&self, signal: &Arc<Notify>) {
        let mut inner = self.lock();
        let Ok(log) = &inner.log else { return };
        let at = log.completed_end() + 1;
        inner.waiters.wait(Reached::Written, at, signal);
    }

    /// A follower fetches: what it asks from it has on disk.
    ///
    /// # Errors
    /// This broker does not lead, the follower holds no replica, or it asks for what is not there.
    #[allow(clippy::type_complexity)]
    pub(crate) fn follower_fetch(
        &self,
        fetch: &FollowerFetch,
        max_bytes: u64,
        at_least_one: bool,
    ) -> Result<Fetched<Slice<E::Disk>>, ErrorCode> {
        let mut inner = self.lock();
        let positions = inner.led()?;
        let log = inner.log.as_ref().expect("it has positions");
        let (log_start, log_end, readable) = (log.log_start(), log.log_end(), log.completed_end());
        let begins_anew = fetch.from == DAMAGED;
        planted!("broker/doubts-nothing": begins_anew = false);
        if begins_anew
            && let Role::Leader(leader) = &mut inner.role
            && !leader.may_begin(fetch.node)
        {
            // The metadata that says so is on its way.
            return Err(ErrorCode::UnknownLeaderEpoch);
        }
        if begins_anew {
            // No damaged copy is given up for one that lacks the same, or more.
            inner.read_to(readable, log_start, 0, true)?;
            if inner.lacks_records() && !inner.has_found_records() {
                return Err(ErrorCode::CorruptMessage);
            }
        }
        let log = inner.log.as_ref().expect("it has positions");
        // Before anything else: a follower whose log is longer has another one from where its last epoch ends here.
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
        let is_doubtful = matches!(inner.role, Role::Leader(_))
            && fetch.from == log_start
            && LeaderEpoch(0) <= fetch.last_epoch
            && first.is_some_and(|first| fetch.last_epoch < first);
        if log_end < fetch.from || fetch.from < log_start || is_doubtful {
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
            if fetch.counts {
                leader.starts(fetch.node, fetch.log_start);
                leader.fetched(now, fetch.node, fetch.broker_epoch, fetch.from, log_end);
            }
        }
        self.advance(&mut inner);
        let positions = inner.led()?;
        let slice = inner.read_to(readable, fetch.from, max_bytes, at_least_one)?;
        self.close_read(&inner);
        drop(inner);
        Ok(Fetched::Records(positions, self.checked(fetch.from, slice)?))
    }

    /// Whether all followers that count have deleted everything below `to`.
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

    /// Returns the change of the in-sync replicas that the controller should decide, if one is due.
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

    /// Whether a follower of this leader is not in sync, so that it may be time to add it.
    pub(crate) fn is_out_of_sync(&self, node: NodeId) -> bool {
        match &self.lock().role {
            Role::Leader(leader) => !leader.in_sync().contains(&node.0),
            Role::Follower(_) | Role::Quorum { .. } => false,
        }
    }

    /// Returns the [witnesses](Leader::witnesses) that this broker still leads in `epoch`, if there are any to be had.
    pub(crate) fn witnesses(&self, epoch: LeaderEpoch) -> Option<Vec<NodeId>> {
        match &self.lock().role {
            Role::Leader(leader) if leader.epoch() == epoch => leader.witnesses(),
            Role::Leader(_) | Role::Follower(_) | Role::Quorum { .. } => None,
        }
    }

    /// Returns the proposal that the controller has not answered yet.
    pub(crate) fn proposal(&self) -> Option<Proposal> {
        match &self.lock().role {
            Role::Leader(leader) => leader.proposal(),
            Role::Follower(_) | Role::Quorum { .. } => None,
        }
    }

    /// The controller has refused what was proposed when the partition's epoch was this.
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

    /// Where this follower stands; `None` if it does not follow `leader`. A damaged copy stands where no log ends: its
    /// leader refuses that, so that the leader sees the follower and counts none of its records.
    pub(crate) fn follows(&self, leader: NodeId) -> Option<FollowerPosition> {
        let inner = self.lock();
        let is_following = matches!(inner.role, Role::Follower(Some(node)) if node == leader);
        if !is_following || inner.is_changing {
            return None;
        }
        match &inner.log {
            Ok(log) => {
                let at = position(&inner, log);
                // The leader counts on what is deleted here: a crash must not bring it back.
                Some(FollowerPosition { log_start: at.log_start.min(inner.kept_start), ..at })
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

    /// Where the quorum's log stands here, if it is not led here.
    pub(crate) fn follower_position(&self) -> Option<FollowerPosition> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        Some(position(&inner, log))
    }

    /// Where this log must begin so that what was fetched fits: it is empty, and records were deleted there up to the
    /// middle of a batch.
    pub(crate) fn begins_within(&self, records: &Bytes) -> Option<Offset> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok().filter(|log| log.log_start() == log.log_end())?;
        let (_, first) = batches(records).next()?;
        (first.base_offset() < log.log_end() && log.log_end() <= first.last_offset())
            .then(|| first.base_offset())
    }

    /// Begins to follow again, after a while in which the leader may have compacted further.
    pub(crate) fn resume_following(&self) {
        if let Ok(log) = &mut self.lock().log {
            log.resume_following();
        }
    }

    /// Whether compaction has removed ends of transactions that are open here from what was fetched.
    pub(crate) fn misses_markers(&self, records: &Bytes) -> Option<Offset> {
        self.lock().log.as_mut().ok()?.misses_markers(records)
    }

    /// Takes what was fetched in `epoch`; the leader told its high watermark. Returns where the log ends then.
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
        let room = self.shared.room.check(records.len() as u64);
        let mut inner = self.lock();
        let is_of_epoch = inner.epoch == epoch;
        planted!("replica/appends-of-older-epochs": is_of_epoch = true);
        if !is_of_epoch || inner.leads() || inner.is_changing || inner.is_finished {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_replica = matches!(inner.role, Role::Follower(_));
        if is_replica {
            room?;
        }
        let before = inner.end()?;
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
                Ok(Err(Unfit::Overlaps)) if last < end => {}
                Ok(Err(why)) => {
                    let advice = match why {
                        Unfit::Damaged => {
                            "The batch is damaged: after some refusals its leader checks the copy there"
                        }
                        _ => {
                            "This log and its leader's have different records in one place: was one of the two nodes started \
                             with an old directory? See 'Most controllers are lost' in docs/operations/repair.md"
                        }
                    };
                    tracing::error!(
                        "{}-{}: a fetched batch is refused: {why:?}. {advice}",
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
        self.submit(&mut inner);
        self.count(&inner, records.len() as u64);
        let end = inner.end()?;
        // Batches that fit count. If none fits, return the error: the same batches would come again at once.
        if let Some(code) = refused.filter(|_| end == before) {
            return Err(code);
        }
        if is_replica {
            let before = inner.high_watermark;
            inner.raise_high_watermark(high_watermark.min(end));
            if before < inner.high_watermark {
                self.shared.queues.rises();
            }
        }
        Ok(end)
    }

    /// Waits until everything up to `at` is kept here.
    ///
    /// # Errors
    /// The log failed, or was cut below.
    pub(crate) async fn kept(&self, at: Offset) -> Result<(), ErrorCode> {
        let signal = Arc::new(Notify::new());
        loop {
            {
                let mut inner = self.lock();
                if inner.end()? < at {
                    return Err(ErrorCode::FencedLeaderEpoch);
                }
                if at <= inner.kept() {
                    return Ok(());
                }
                inner.waiters.wait(Reached::Kept, at, &signal);
            }
            signal.notified().await;
        }
    }

    /// Where this log must be cut so that it agrees with a leader whose `epoch` ends at `end`: at the end of the
    /// largest epoch of its own that is no later (KIP-101, KIP-279).
    pub(crate) fn divergence(&self, epoch: LeaderEpoch, end: Offset) -> Offset {
        let inner = self.lock();
        let Ok(log) = &inner.log else { return end };
        log.epochs().end_of(epoch, log.log_end()).map_or(log.log_end(), |(_, own_end)| own_end).min(end)
    }

    /// Begins to cut the log at `to`, following in `epoch`. Says whether the checkpoint must be written first.
    ///
    /// # Errors
    /// This broker no longer follows in that epoch, or the log is offline.
    pub(crate) fn begin_cut(&self, epoch: LeaderEpoch, to: Offset, anew: bool) -> Result<bool, ErrorCode> {
        let mut inner = self.lock();
        if inner.epoch != epoch || inner.leads() || inner.is_changing {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_quorum = matches!(inner.role, Role::Quorum { .. });
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        // The quorum's log begins from scratch behind a snapshot only where it does not go further already.
        if is_quorum && anew && to < log.log_end() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_anew = anew || to < log.log_start();
        let is_above = log.lower_recovery_point(to);
        // The checkpoint is true of the log before the cut, and of the one after it.
        inner.begins_at = is_anew.then_some(to.max(log.log_start()));
        inner.is_cutting = true;
        inner.is_above_checkpoint |= is_above;
        Ok(inner.is_above_checkpoint || is_anew)
    }

    /// Notes whether the checkpoint was written that a cut needs. Without room for it nothing is cut, and the copy is as
    /// good as before.
    ///
    /// # Errors
    /// The checkpoint was not written.
    pub(crate) fn may_cut(&self, written: io::Result<()>) -> Result<(), ErrorCode> {
        let mut inner = self.lock();
        inner.disk_result("writing the checkpoint before a cut", written)?;
        inner.is_above_checkpoint = false;
        Ok(())
    }

    /// Cuts the log at `to`, or begins it from scratch there; returns what must be synced before anything is appended.
    ///
    /// # Errors
    /// As [`Partition::begin_cut`], or the disk fails.
    pub(crate) fn cut(
        &self,
        epoch: LeaderEpoch,
        to: Offset,
        anew: bool,
        now: Timestamp,
    ) -> Result<SyncSet<E::Disk>, ErrorCode> {
        let mut inner = self.lock();
        if inner.epoch != epoch || inner.leads() || inner.is_changing {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_quorum = matches!(inner.role, Role::Quorum { .. });
        let high_watermark = inner.high_watermark;
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        // The quorum's log may have grown since the cut was begun.
        if is_quorum && anew && to < log.log_end() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        assert!(
            !is_quorum || high_watermark <= to,
            "RAFT-5: a cut to offset {to}, with {high_watermark} committed"
        );
        let start = log.log_start();
        reached(if anew || to < start { Situation::BegunAnew } else { Situation::Cut });
        let cut = if anew || to < start { log.restart_at(to, now) } else { log.truncate(to, now) };
        inner.begins_at = None;
        let set = inner.cut_result(cut)?;
        let end = inner.end()?;
        inner.high_watermark = inner.high_watermark.min(end);
        if anew {
            inner.high_watermark = end;
        }
        Ok(set)
    }

    /// The cut is on disk, or was given up.
    pub(crate) fn end_cut(&self) {
        let mut inner = self.lock();
        inner.is_cutting = false;
        inner.begins_at = None;
        inner.waiters.tell_all();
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
