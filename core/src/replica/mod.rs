//! The partition leader's state machine, which maintains the in-sync set and computes the high watermark
//! (KIP-497, KIP-841, KIP-903, KIP-966).
//!
//! Its inputs are the followers' fetch offsets, which show how much of the log they have on disk, and the
//! offset up to which the leader has stored the log. A record is committed once all in-sync replicas have it,
//! under these rules:
//!
//! - Commits use the *maximal in-sync set*. A replica counts as soon as the leader proposes to add it,
//!   because the controller may already have accepted and could elect it. A replica being removed counts
//!   until the controller confirms the removal.
//! - Nothing is committed while fewer than `min.insync.replicas` replicas are in sync. A replica that was in
//!   sync when there were last enough therefore has all committed records and is eligible to lead.
//! - A follower joins once it has reached both the high watermark and the start of this leader's epoch. The
//!   second condition is needed because this leader's high watermark may still trail the previous leader's.
//! - A follower that has not caught up within `replica.lag.time.max.ms` leaves the set until it catches up.

#[cfg(test)]
mod examples;
mod mutants;

use std::{collections::BTreeMap, time::Duration};

use crate::{
    controller::PartitionImage,
    invariant, planted,
    types::{BrokerEpoch, LeaderEpoch, Mono, NodeId, Offset, PartitionEpoch},
};

/// A follower's replication progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Follower {
    /// The follower has everything below this offset on disk.
    end: Offset,
    /// The follower's log start offset.
    log_start: Offset,
    /// The broker epoch of the follower's last fetch.
    broker_epoch: BrokerEpoch,
    /// The last time at which the follower was fully caught up.
    caught_up_at: Mono,
    /// The time of the last fetch, and the leader's log end offset at that time.
    last_fetch: (Mono, Offset),
    /// The replica was found to be corrupt. Its fetches are ignored until it is rebuilt from the log start,
    /// because they do not describe the rebuilt replica.
    is_damaged: bool,
    /// The broker epoch in which the replica was last reported as corrupt.
    damaged_in: BrokerEpoch,
}

/// The replication state of a partition's leader.
#[derive(Clone, Debug, Hash)]
pub struct Leader {
    me: NodeId,
    epoch: LeaderEpoch,
    epoch_start: Offset,
    partition_epoch: PartitionEpoch,
    in_sync: Vec<i32>,
    min_in_sync: usize,
    /// The proposed in-sync set, until the controller responds. It keeps the original broker epochs, because
    /// a broker with a later epoch may have restarted with an empty disk.
    proposed: Option<Vec<(i32, BrokerEpoch)>>,
    followers: BTreeMap<NodeId, Follower>,
    /// The replicas that the controller has marked as corrupt.
    damaged: Vec<i32>,
    began_at: Mono,
}

/// A change of the in-sync set that the leader proposes to the controller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Proposal {
    /// The current leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the proposal is based on.
    pub partition_epoch: PartitionEpoch,
    /// The proposed in-sync set: each replica with the broker epoch that it fetched in, -1 for the leader.
    pub in_sync: Vec<(i32, BrokerEpoch)>,
}

impl Leader {
    /// Creates the state for a new leader epoch, which begins at the log end offset `epoch_start`.
    pub fn new(
        me: NodeId,
        partition: &PartitionImage,
        min_in_sync: usize,
        epoch_start: Offset,
        now: Mono,
    ) -> Leader {
        let mut leader = Leader {
            me,
            epoch: partition.leader_epoch,
            epoch_start,
            partition_epoch: PartitionEpoch(-1),
            in_sync: Vec::new(),
            min_in_sync,
            proposed: None,
            followers: BTreeMap::new(),
            // These replicas were marked before this epoch, so any fetch in it comes from a rebuilt replica.
            damaged: partition.damaged.clone(),
            began_at: now,
        };
        leader.update(partition, min_in_sync);
        leader
    }

    /// The leader epoch.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// The start offset of the leader epoch.
    pub fn epoch_start(&self) -> Offset {
        self.epoch_start
    }

    /// Returns the in-sync set that the controller has decided.
    pub fn in_sync(&self) -> &[i32] {
        &self.in_sync
    }

    /// Returns the replicas that count as in sync: the decided set, and those that the controller was asked
    /// to add.
    pub fn maximal_in_sync(&self) -> impl Iterator<Item = NodeId> {
        let proposed = self.proposed.iter().flatten().map(|(node, _)| node);
        let added = proposed.filter(|node| !self.in_sync.contains(node));
        self.in_sync.iter().chain(added).map(|node| NodeId(*node))
    }

    /// The `min.insync.replicas` that it applies.
    pub fn min_in_sync(&self) -> usize {
        self.min_in_sync
    }

    /// Whether at least `min.insync.replicas` replicas are in sync, so that records can be committed.
    pub fn has_min_in_sync(&self) -> bool {
        self.min_in_sync <= self.in_sync.len()
    }

    /// Returns a set of followers of which at least one learns of any newer leader before that leader can
    /// commit.
    ///
    /// Returns `None` if there is no such set. That happens when too few replicas are in sync, which makes
    /// the others eligible to lead, and there are enough of those to commit on their own.
    pub fn witnesses(&self) -> Option<Vec<NodeId>> {
        let witnesses: Vec<NodeId> = self.maximal_in_sync().filter(|node| *node != self.me).collect();
        let others = self.followers.len().saturating_sub(witnesses.len());
        (self.has_min_in_sync() || others < self.min_in_sync).then_some(witnesses)
    }

    /// Applies the controller's partition state within the same leader epoch. A stale partition epoch is
    /// ignored.
    pub fn update(&mut self, partition: &PartitionImage, min_in_sync: usize) {
        self.min_in_sync = min_in_sync;
        if partition.partition_epoch <= self.partition_epoch {
            return;
        }
        self.partition_epoch = partition.partition_epoch;
        self.in_sync.clone_from(&partition.in_sync);
        self.proposed = None;
        let me = self.me;
        self.followers.retain(|node, _| partition.has_replica(node.0));
        let begin = Follower {
            end: Offset(0),
            log_start: Offset(0),
            broker_epoch: BrokerEpoch::NONE,
            caught_up_at: self.began_at,
            last_fetch: (self.began_at, Offset(0)),
            is_damaged: false,
            damaged_in: BrokerEpoch::NONE,
        };
        let is_newly_corrupt = |node: &&i32| !self.damaged.contains(node) && **node != me.0;
        for node in partition.damaged.iter().filter(is_newly_corrupt).map(|node| NodeId(*node)) {
            let broker_epoch =
                self.followers.get(&node).map_or(BrokerEpoch::NONE, |follower| follower.broker_epoch);
            self.followers.insert(node, Follower { is_damaged: true, broker_epoch, ..begin });
        }
        self.damaged.clone_from(&partition.damaged);
        for node in partition.replicas.iter().map(|node| NodeId(*node)).filter(|node| *node != me) {
            self.followers.entry(node).or_insert(begin);
        }
    }

    /// Records the broker epoch in which a follower's replica was marked as corrupt. This lets the leader
    /// detect the restart of a follower that has never fetched from it.
    pub fn note_damage(&mut self, node: NodeId, broker_epoch: BrokerEpoch) {
        if let Some(follower) = self.followers.get_mut(&node) {
            follower.damaged_in = broker_epoch;
        }
    }

    /// Whether any other node holds the partition.
    pub fn has_followers(&self) -> bool {
        !self.followers.is_empty()
    }

    /// Whether `node` is a follower of the partition.
    pub fn is_followed_by(&self, node: NodeId) -> bool {
        self.followers.contains_key(&node)
    }

    /// Handles a follower's report that its replica is corrupt, and returns whether it may start to rebuild.
    /// It must wait until the controller has marked the replica, or this leader would confuse the new replica
    /// with the old one.
    pub fn may_rebuild(&mut self, node: NodeId) -> bool {
        let is_known = self.damaged.contains(&node.0);
        if let Some(follower) = self.followers.get_mut(&node).filter(|_| is_known) {
            follower.is_damaged = true;
        }
        is_known
    }

    /// Records that a follower is fetching from the log start. If its replica was corrupt, the rebuild has
    /// begun.
    pub fn begins(&mut self, node: NodeId) {
        if let Some(follower) = self.followers.get_mut(&node) {
            follower.is_damaged = false;
        }
    }

    /// Records a follower's log start offset.
    pub fn starts(&mut self, node: NodeId, log_start: Offset) {
        if let Some(follower) = self.followers.get_mut(&node) {
            follower.log_start = log_start;
        }
    }

    /// Whether all followers selected by `counts` have deleted everything below `to`.
    pub fn is_deleted_below(&self, to: Offset, counts: impl Fn(NodeId) -> bool) -> bool {
        self.followers.iter().all(|(node, follower)| to <= follower.log_start || !counts(*node))
    }

    /// Records a fetch at offset `end`, which shows that the follower has all earlier records. `log_end` is
    /// the leader's log end offset.
    pub fn fetched(
        &mut self,
        now: Mono,
        node: NodeId,
        broker_epoch: BrokerEpoch,
        end: Offset,
        log_end: Offset,
    ) {
        let Some(follower) = self.followers.get_mut(&node) else { return };
        let known = follower.broker_epoch.max(follower.damaged_in);
        if known != BrokerEpoch::NONE && known < broker_epoch {
            // The broker has restarted and reopened its replica. It would not fetch if the replica were still
            // corrupt.
            follower.is_damaged = false;
        }
        if broker_epoch < follower.broker_epoch || follower.is_damaged {
            // Ignore a fetch from before the broker's restart, or from a replica that must be rebuilt.
            return;
        }
        if log_end <= end {
            follower.caught_up_at = follower.caught_up_at.max(now);
        } else if follower.last_fetch.1 <= end {
            // The follower has everything that the leader had at the previous fetch.
            follower.caught_up_at = follower.caught_up_at.max(follower.last_fetch.0);
        }
        planted!("replica/follower-end-never-falls": end = end.max(follower.end));
        follower.end = end;
        follower.broker_epoch = broker_epoch;
        follower.last_fetch = (now, log_end);
    }

    /// Returns the offset below which records are committed, given that the leader has stored its log up to
    /// `local_end`. Returns `None` if too few replicas are in sync.
    #[inline]
    pub fn committed(&self, local_end: Offset) -> Option<Offset> {
        let end = self
            .has_min_in_sync()
            .then(|| self.ends_of(self.maximal_in_sync()).fold(local_end, Offset::min))?;
        let holders = self.in_sync.iter().filter(|node| self.has(NodeId(**node), end)).count();
        invariant!(
            self.in_sync.len().max(self.min_in_sync) <= holders,
            "REPL-9: offset {end} is committed on {holders} of {:?}, with a minimum of {}",
            self.in_sync,
            self.min_in_sync
        );
        Some(end)
    }

    /// Whether a replica is this one, or has confirmed all records below `end`.
    fn has(&self, node: NodeId, end: Offset) -> bool {
        node == self.me || end <= self.followers.get(&node).map_or(Offset(0), |follower| follower.end)
    }

    /// Returns the log end offsets of the followers among `replicas`.
    fn ends_of(&self, replicas: impl Iterator<Item = NodeId>) -> impl Iterator<Item = Offset> {
        let followers = replicas.filter(|node| *node != self.me);
        followers.map(|node| self.followers.get(&node).map_or(Offset(0), |follower| follower.end))
    }

    /// Whether a follower has replicated enough of the log to join the in-sync set.
    fn may_join(&self, node: NodeId, follower: &Follower, high_watermark: Offset) -> bool {
        let has_fetched = follower.broker_epoch != BrokerEpoch::NONE && !follower.is_damaged;
        let is_needed = !self.in_sync.contains(&node.0);
        let has_earlier = self.epoch_start <= follower.end;
        planted!("replica/joins-below-epoch": has_earlier = true);
        is_needed && has_fetched && high_watermark <= follower.end && has_earlier
    }

    fn is_lagging(follower: &Follower, log_end: Offset, now: Mono, lag_max: Duration) -> bool {
        follower.end < log_end && lag_max < now.since(follower.caught_up_at)
    }

    /// The broker epoch of a follower's last fetch.
    fn epoch_of(&self, node: NodeId) -> BrokerEpoch {
        self.followers.get(&node).map_or(BrokerEpoch::NONE, |follower| follower.broker_epoch)
    }

    /// Proposes an in-sync set to the controller, unless an earlier proposal is pending. `is_eligible`
    /// returns whether a broker is active in the broker epoch of its last fetch.
    pub fn propose(
        &mut self,
        now: Mono,
        high_watermark: Offset,
        log_end: Offset,
        lag_max: Duration,
        is_eligible: impl Fn(NodeId, BrokerEpoch) -> bool,
    ) -> Option<Proposal> {
        if self.proposed.is_some() {
            return None;
        }
        let stays = |node: &i32| {
            let follower = self.followers.get(&NodeId(*node));
            *node == self.me.0 || follower.is_some_and(|f| !Self::is_lagging(f, log_end, now, lag_max))
        };
        let mut wanted: Vec<i32> = self.in_sync.iter().copied().filter(stays).collect();
        for (node, follower) in &self.followers {
            // Check the lag too, because a stopped follower has all committed records while the high
            // watermark is stalled.
            let would_stay = !Self::is_lagging(follower, log_end, now, lag_max);
            let may_join = would_stay && self.may_join(*node, follower, high_watermark);
            if may_join && is_eligible(*node, follower.broker_epoch) {
                wanted.push(node.0);
            }
        }
        if wanted == self.in_sync {
            return None;
        }
        let may_count = |node: &i32| {
            self.in_sync.contains(node) || self.has(NodeId(*node), high_watermark.max(self.epoch_start))
        };
        invariant!(
            wanted.iter().all(may_count) && wanted.contains(&self.me.0) == self.in_sync.contains(&self.me.0),
            "REPL-10: {wanted:?} is proposed in place of {:?}, at the high watermark {high_watermark}",
            self.in_sync
        );
        planted!("replica/shrinks-before-the-decision", self.in_sync.retain(|node| wanted.contains(node)););
        self.proposed = Some(wanted.iter().map(|node| (*node, self.epoch_of(NodeId(*node)))).collect());
        self.proposal()
    }

    /// Restores a proposal that this node made before its log was reopened, because the controller may still
    /// accept it.
    pub fn resume(&mut self, earlier: Proposal) {
        planted!("replica/reopening-forgets-the-proposal", return;);
        if (earlier.leader_epoch, earlier.partition_epoch) == (self.epoch, self.partition_epoch) {
            self.proposed = Some(earlier.in_sync);
        }
    }

    /// Drops the pending proposal. Call this only when it is certain that the controller has not accepted it.
    /// A request that got no response may still have been applied.
    pub fn refused(&mut self, partition_epoch: PartitionEpoch) {
        if self.partition_epoch == partition_epoch {
            self.proposed = None;
        }
    }

    /// The latest partition epoch that the leader knows of.
    pub fn partition_epoch(&self) -> PartitionEpoch {
        self.partition_epoch
    }

    /// Returns the pending proposal, so that it can be resent until the controller responds.
    pub fn proposal(&self) -> Option<Proposal> {
        let in_sync = self.proposed.clone()?;
        Some(Proposal { leader_epoch: self.epoch, partition_epoch: self.partition_epoch, in_sync })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAG: Duration = Duration::from_secs(30);

    fn image(in_sync: &[i32], partition_epoch: i32) -> PartitionImage {
        PartitionImage {
            replicas: vec![1, 2, 3],
            in_sync: in_sync.to_vec(),
            eligible: vec![],
            adding: vec![],
            removing: vec![],
            damaged: vec![],
            absent: vec![],
            leader: Some(NodeId(1)),
            leader_epoch: LeaderEpoch(5),
            partition_epoch: PartitionEpoch(partition_epoch),
        }
    }

    fn at(seconds: u64) -> Mono {
        Mono(seconds * 1_000_000_000)
    }

    #[test]
    fn records_on_all_in_sync_replicas_are_committed() {
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2, 3], 0), 2, Offset(10), at(0));
        assert_eq!(leader.committed(Offset(20)), Some(Offset(0)));
        leader.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(15), Offset(20));
        leader.fetched(at(1), NodeId(3), BrokerEpoch(8), Offset(18), Offset(20));
        assert_eq!(leader.committed(Offset(20)), Some(Offset(15)));
        assert_eq!(leader.committed(Offset(12)), Some(Offset(12)));
        leader.update(&image(&[1], 1), 2);
        assert_eq!(leader.committed(Offset(20)), None);
    }

    #[test]
    fn witnesses_are_those_without_whom_no_successor_commits() {
        let witnesses = |in_sync: &[i32], min_in_sync| {
            Leader::new(NodeId(1), &image(in_sync, 0), min_in_sync, Offset(0), at(0)).witnesses()
        };
        assert_eq!(witnesses(&[1, 2, 3], 2), Some(vec![NodeId(2), NodeId(3)]));
        assert_eq!(witnesses(&[1], 1), Some(vec![]));
        assert_eq!(witnesses(&[1, 2], 3), Some(vec![NodeId(2)]));
        assert_eq!(witnesses(&[1], 2), None);
    }

    #[test]
    fn a_joining_replica_counts_once_proposed() {
        let mut leader = Leader::new(NodeId(1), &image(&[1], 3), 1, Offset(10), at(0));
        leader.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(9), Offset(20));
        // The follower has everything committed, but not everything from before this epoch (KAFKA-7128).
        assert_eq!(leader.propose(at(1), Offset(9), Offset(20), LAG, |_, _| true), None);
        leader.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(20), Offset(20));
        assert_eq!(leader.propose(at(1), Offset(20), Offset(20), LAG, |_, _| false), None);
        let proposal =
            leader.propose(at(1), Offset(20), Offset(20), LAG, |_, epoch| epoch == BrokerEpoch(7)).unwrap();
        assert_eq!(
            (proposal.partition_epoch, proposal.in_sync),
            (PartitionEpoch(3), vec![(1, BrokerEpoch::NONE), (2, BrokerEpoch(7))])
        );
        assert_eq!(leader.committed(Offset(25)), Some(Offset(20)));
        assert_eq!(leader.propose(at(1), Offset(20), Offset(25), LAG, |_, _| true), None);
        leader.refused(PartitionEpoch(3));
        assert_eq!(leader.committed(Offset(25)), Some(Offset(25)));
    }

    #[test]
    fn a_proposal_stays_what_it_was_until_it_is_decided() {
        let leader =
            |partition_epoch| Leader::new(NodeId(1), &image(&[1], partition_epoch), 1, Offset(0), at(0));
        let mut first = leader(3);
        first.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(20), Offset(20));
        let proposal = first.propose(at(1), Offset(20), Offset(20), LAG, |_, _| true).unwrap();
        first.fetched(at(2), NodeId(2), BrokerEpoch(8), Offset(0), Offset(20));
        assert_eq!(first.proposal().as_ref(), Some(&proposal), "the follower is back with an empty disk");
        let (mut undecided, mut decided) = (leader(3), leader(4));
        undecided.resume(proposal.clone());
        decided.resume(proposal);
        assert_eq!(undecided.committed(Offset(25)), Some(Offset(0)));
        assert_eq!(decided.committed(Offset(25)), Some(Offset(25)));
    }

    #[test]
    fn a_lagging_replica_counts_until_its_removal_is_confirmed() {
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2], 0), 1, Offset(0), at(0));
        leader.fetched(at(10), NodeId(2), BrokerEpoch(7), Offset(5), Offset(5));
        assert_eq!(leader.propose(at(41), Offset(5), Offset(5), LAG, |_, _| true), None);
        assert_eq!(leader.propose(at(40), Offset(5), Offset(9), LAG, |_, _| true), None);
        let proposal = leader.propose(at(41), Offset(5), Offset(9), LAG, |_, _| true).unwrap();
        assert_eq!(proposal.in_sync, [(1, BrokerEpoch::NONE)]);
        assert_eq!(leader.committed(Offset(9)), Some(Offset(5)));
        leader.update(&image(&[1], 1), 1);
        assert_eq!(leader.committed(Offset(9)), Some(Offset(9)));
    }

    #[test]
    fn a_lagging_replica_stays_out_below_min_in_sync() {
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2], 0), 2, Offset(0), at(0));
        let propose = |leader: &mut Leader| leader.propose(at(41), Offset(5), Offset(9), LAG, |_, _| true);
        leader.fetched(at(10), NodeId(2), BrokerEpoch(7), Offset(5), Offset(5));
        assert_eq!(propose(&mut leader).unwrap().in_sync.len(), 1);
        leader.update(&image(&[1], 1), 2);
        assert_eq!(propose(&mut leader), None);
        leader.fetched(at(41), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert_eq!(propose(&mut leader).unwrap().in_sync.len(), 2);
    }

    #[test]
    fn a_corrupt_replica_counts_once_rebuilt() {
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2], 0), 1, Offset(0), at(0));
        let joins = |leader: &mut Leader| {
            leader
                .propose(at(2), Offset(9), Offset(9), LAG, |_, _| true)
                .is_some_and(|p| p.in_sync.len() == 2)
        };
        leader.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert!(!leader.may_rebuild(NodeId(2)), "the damaged copy still counts");
        leader.update(&PartitionImage { damaged: vec![2], ..image(&[1], 1) }, 1);
        assert!(leader.may_rebuild(NodeId(2)));
        assert!(!joins(&mut leader), "it had everything, and has it no longer");
        leader.fetched(at(2), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert!(!joins(&mut leader), "a fetch that was sent before the damage was found");
        leader.begins(NodeId(2));
        leader.fetched(at(2), NodeId(2), BrokerEpoch(7), Offset(0), Offset(9));
        assert!(!joins(&mut leader), "it begins");
        leader.fetched(at(2), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert!(joins(&mut leader));
        // After a transient read error, the replica is intact when the broker restarts.
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2], 0), 1, Offset(0), at(0));
        leader.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        leader.update(&PartitionImage { damaged: vec![2], ..image(&[1], 1) }, 1);
        assert!(!joins(&mut leader));
        leader.fetched(at(2), NodeId(2), BrokerEpoch(8), Offset(9), Offset(9));
        assert!(joins(&mut leader));
        // That also holds if it had never fetched from this leader.
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2], 0), 1, Offset(0), at(0));
        leader.update(&PartitionImage { damaged: vec![2], ..image(&[1], 1) }, 1);
        leader.note_damage(NodeId(2), BrokerEpoch(7));
        leader.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert!(!joins(&mut leader));
        leader.fetched(at(2), NodeId(2), BrokerEpoch(8), Offset(9), Offset(9));
        assert!(joins(&mut leader));
        // The leader of a later epoch gets fetches only from the rebuilt replica.
        let damaged = PartitionImage { damaged: vec![2], ..image(&[1], 1) };
        let mut next = Leader::new(NodeId(1), &damaged, 1, Offset(0), at(0));
        next.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert!(joins(&mut next));
    }

    #[test]
    fn a_follower_that_is_always_one_fetch_behind_is_not_late() {
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2], 0), 1, Offset(0), at(0));
        for n in 1..100 {
            leader.fetched(at(n), NodeId(2), BrokerEpoch(7), Offset(n as i64 - 1), Offset(n as i64));
            assert_eq!(leader.propose(at(n), Offset(0), Offset(n as i64), LAG, |_, _| true), None);
        }
    }
}
