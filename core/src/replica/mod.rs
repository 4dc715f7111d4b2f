//! The leader of a partition: who is in sync, and what is committed (KIP-497, KIP-841, KIP-903, KIP-966).
//!
//! The machine is told how far followers have fetched, which is how far they have the log on disk, and how far the
//! leader itself has kept it. What everybody in sync has is committed, if enough are in sync:
//!
//! - *Maximal in-sync set*: while the controller has been asked to add somebody, that node counts already, for the
//!   controller may have agreed and elect it. Somebody who is to be taken out counts until that is agreed.
//! - Nothing commits while fewer than `min.insync.replicas` are in sync: so whoever was in sync when there were enough
//!   has everything, and is eligible to lead.
//! - A follower joins once it has everything committed, and everything from before this leader's epoch: its high
//!   watermark may still be behind the last leader's.
//! - A follower leaves that has not had all of the log within `replica.lag.time.max.ms`, and stays out until it has.

mod mutants;

use std::{collections::BTreeMap, time::Duration};

use crate::{
    controller::PartitionImage,
    planted,
    types::{BrokerEpoch, LeaderEpoch, Mono, NodeId, Offset, PartitionEpoch},
};

/// How far a follower has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Follower {
    /// The follower has everything below this offset on disk.
    end: Offset,
    /// Where its log starts: it has deleted everything below.
    log_start: Offset,
    /// The broker epoch that it fetched in.
    broker_epoch: BrokerEpoch,
    /// When it last had everything that the leader had.
    caught_up_at: Mono,
    /// When it fetched last, and where the leader's log ended then.
    last_fetch: (Mono, Offset),
    /// The follower's copy turned out to be damaged. Earlier fetches say nothing of the next copy, which
    /// begins at the log's start.
    is_damaged: bool,
}

/// A leader's part in the replication of a partition.
#[derive(Clone, Debug)]
pub struct Leader {
    me: NodeId,
    epoch: LeaderEpoch,
    epoch_start: Offset,
    partition_epoch: PartitionEpoch,
    in_sync: Vec<i32>,
    min_in_sync: usize,
    /// The in-sync set that the controller was asked for, while it has not answered. Each broker epoch stays what it was then:
    /// a later one may be of an empty disk.
    proposed: Option<Vec<(i32, BrokerEpoch)>>,
    followers: BTreeMap<NodeId, Follower>,
    /// Replicas whose copies are damaged, as the controller knows.
    damaged: Vec<i32>,
    began_at: Mono,
}

/// A proposal for the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// The epoch that the leader leads in.
    pub leader_epoch: LeaderEpoch,
    /// The partition's epoch that it goes by.
    pub partition_epoch: PartitionEpoch,
    /// The proposed in-sync set: each replica with the broker epoch that it fetched in, -1 for the leader.
    pub in_sync: Vec<(i32, BrokerEpoch)>,
}

impl Leader {
    /// Leads from `epoch_start` on, where the log ends.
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
            // A fetch in this epoch was sent after these were known: it is of the next copy.
            damaged: partition.damaged.clone(),
            began_at: now,
        };
        leader.update(partition, min_in_sync);
        leader
    }

    /// The epoch that it leads in.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// Where its epoch began.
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

    /// Whether there are enough in sync to commit anything.
    pub fn has_enough(&self) -> bool {
        self.min_in_sync <= self.in_sync.len()
    }

    /// Returns followers of which at least one hears of a later leader before that leader commits anything.
    ///
    /// `None` if there are no such followers: with too few in sync the others are eligible, and they are enough to commit.
    pub fn witnesses(&self) -> Option<Vec<NodeId>> {
        let witnesses: Vec<NodeId> = self.maximal_in_sync().filter(|node| *node != self.me).collect();
        let others = self.followers.len().saturating_sub(witnesses.len());
        (self.has_enough() || others < self.min_in_sync).then_some(witnesses)
    }

    /// The controller has decided so in the same leader epoch. What is older than what is known counts for nothing.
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
        };
        let is_news = |node: &&i32| !self.damaged.contains(node) && **node != me.0;
        for node in partition.damaged.iter().filter(is_news).map(|node| NodeId(*node)) {
            let broker_epoch =
                self.followers.get(&node).map_or(BrokerEpoch::NONE, |follower| follower.broker_epoch);
            self.followers.insert(node, Follower { is_damaged: true, broker_epoch, ..begin });
        }
        self.damaged.clone_from(&partition.damaged);
        for node in partition.replicas.iter().map(|node| NodeId(*node)).filter(|node| *node != me) {
            self.followers.entry(node).or_insert(begin);
        }
    }

    /// Whether any other node holds the partition.
    pub fn has_followers(&self) -> bool {
        !self.followers.is_empty()
    }

    /// Whether another node holds the partition too.
    pub fn is_followed_by(&self, node: NodeId) -> bool {
        self.followers.contains_key(&node)
    }

    /// A follower says that its copy is damaged. Returns whether it may begin the next one: not before this leader knows
    /// from the controller that the damaged one counts for nothing, or it would take the next one for that.
    pub fn may_begin(&mut self, node: NodeId) -> bool {
        let is_known = self.damaged.contains(&node.0);
        if let Some(follower) = self.followers.get_mut(&node).filter(|_| is_known) {
            follower.is_damaged = true;
        }
        is_known
    }

    /// A follower fetches from the log's start: if its copy was damaged, this is the next one.
    pub fn begins(&mut self, node: NodeId) {
        if let Some(follower) = self.followers.get_mut(&node) {
            follower.is_damaged = false;
        }
    }

    /// A follower tells where its log starts.
    pub fn starts(&mut self, node: NodeId, log_start: Offset) {
        if let Some(follower) = self.followers.get_mut(&node) {
            follower.log_start = log_start;
        }
    }

    /// Whether all followers that count have deleted everything below `to`.
    pub fn is_deleted_below(&self, to: Offset, counts: impl Fn(NodeId) -> bool) -> bool {
        self.followers.iter().all(|(node, follower)| to <= follower.log_start || !counts(*node))
    }

    /// A follower has fetched from `end`, so it has everything below; the leader's log ends at `log_end`.
    pub fn fetched(
        &mut self,
        now: Mono,
        node: NodeId,
        broker_epoch: BrokerEpoch,
        end: Offset,
        log_end: Offset,
    ) {
        let Some(follower) = self.followers.get_mut(&node) else { return };
        if follower.broker_epoch != BrokerEpoch::NONE && follower.broker_epoch < broker_epoch {
            // The broker was started since, and has opened its copy: where that is damaged still, it does not fetch.
            follower.is_damaged = false;
        }
        if broker_epoch < follower.broker_epoch || follower.is_damaged {
            // Ignore the fetch: the broker has restarted since, or must replace its damaged copy.
            return;
        }
        if log_end <= end {
            follower.caught_up_at = follower.caught_up_at.max(now);
        } else if follower.last_fetch.1 <= end {
            // The follower has everything that the leader had at the previous fetch.
            follower.caught_up_at = follower.caught_up_at.max(follower.last_fetch.0);
        }
        follower.end = end;
        follower.broker_epoch = broker_epoch;
        follower.last_fetch = (now, log_end);
    }

    /// Where what is committed ends, if the leader has kept its log up to `kept`; `None` if nothing commits.
    pub fn committed(&self, kept: Offset) -> Option<Offset> {
        self.has_enough().then(|| self.ends_of(self.maximal_in_sync()).fold(kept, Offset::min))
    }

    /// Where the logs of the followers among some replicas end.
    fn ends_of(&self, replicas: impl Iterator<Item = NodeId>) -> impl Iterator<Item = Offset> {
        let followers = replicas.filter(|node| *node != self.me);
        followers.map(|node| self.followers.get(&node).map_or(Offset(0), |follower| follower.end))
    }

    /// Whether a follower could join now, as far as the log is concerned.
    fn may_join(&self, node: NodeId, follower: &Follower, high_watermark: Offset) -> bool {
        let has_fetched = follower.broker_epoch != BrokerEpoch::NONE && !follower.is_damaged;
        let is_needed = !self.in_sync.contains(&node.0);
        let has_earlier = self.epoch_start <= follower.end;
        planted!("replica/joins-below-epoch": has_earlier = true);
        is_needed && has_fetched && high_watermark <= follower.end && has_earlier
    }

    fn is_late(follower: &Follower, log_end: Offset, now: Mono, lag_max: Duration) -> bool {
        follower.end < log_end && lag_max < now.since(follower.caught_up_at)
    }

    /// The broker epoch in which a follower fetched last.
    fn epoch_of(&self, node: NodeId) -> BrokerEpoch {
        self.followers.get(&node).map_or(BrokerEpoch::NONE, |follower| follower.broker_epoch)
    }

    /// Proposes an in-sync set to the controller, unless an earlier proposal is unanswered. `is_eligible`
    /// says whether a broker is active in the broker epoch that it fetched in.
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
            *node == self.me.0 || follower.is_some_and(|f| !Self::is_late(f, log_end, now, lag_max))
        };
        let mut wanted: Vec<i32> = self.in_sync.iter().copied().filter(stays).collect();
        for (node, follower) in &self.followers {
            // While the high watermark stands still, a follower that has stopped has everything committed too.
            let would_stay = !Self::is_late(follower, log_end, now, lag_max);
            let may_join = would_stay && self.may_join(*node, follower, high_watermark);
            if may_join && is_eligible(*node, follower.broker_epoch) {
                wanted.push(node.0);
            }
        }
        if wanted == self.in_sync {
            return None;
        }
        self.proposed = Some(wanted.iter().map(|node| (*node, self.epoch_of(NodeId(*node)))).collect());
        self.proposal()
    }

    /// Takes over what this node proposed before its log was opened again: the controller may still agree to it.
    pub fn resume(&mut self, earlier: Proposal) {
        if (earlier.leader_epoch, earlier.partition_epoch) == (self.epoch, self.partition_epoch) {
            self.proposed = Some(earlier.in_sync);
        }
    }

    /// The controller has refused, or will never answer: what was proposed counts no more. Only for an answer that
    /// says that it was not agreed: silence may be consent.
    pub fn refused(&mut self, partition_epoch: PartitionEpoch) {
        if self.partition_epoch == partition_epoch {
            self.proposed = None;
        }
    }

    /// The partition's epoch that it goes by.
    pub fn partition_epoch(&self) -> PartitionEpoch {
        self.partition_epoch
    }

    /// Returns the proposal that the controller has not answered, to be sent again.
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
    fn what_everybody_in_sync_has_is_committed() {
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
    fn who_is_to_be_added_counts_from_the_question_on() {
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
    fn who_is_late_counts_until_that_is_agreed() {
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
    fn who_is_late_stays_out_though_nothing_commits_without_it() {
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
    fn a_copy_that_is_damaged_counts_once_it_was_fetched_again() {
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2], 0), 1, Offset(0), at(0));
        let joins = |leader: &mut Leader| {
            leader
                .propose(at(2), Offset(9), Offset(9), LAG, |_, _| true)
                .is_some_and(|p| p.in_sync.len() == 2)
        };
        leader.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert!(!leader.may_begin(NodeId(2)), "the damaged copy still counts");
        leader.update(&PartitionImage { damaged: vec![2], ..image(&[1], 1) }, 1);
        assert!(leader.may_begin(NodeId(2)));
        assert!(!joins(&mut leader), "it had everything, and has it no longer");
        leader.fetched(at(2), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert!(!joins(&mut leader), "a fetch that was sent before the damage was found");
        leader.begins(NodeId(2));
        leader.fetched(at(2), NodeId(2), BrokerEpoch(7), Offset(0), Offset(9));
        assert!(!joins(&mut leader), "it begins");
        leader.fetched(at(2), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        assert!(joins(&mut leader));
        // A disk that could not read for a moment: the copy is whole when the broker is started again.
        let mut leader = Leader::new(NodeId(1), &image(&[1, 2], 0), 1, Offset(0), at(0));
        leader.fetched(at(1), NodeId(2), BrokerEpoch(7), Offset(9), Offset(9));
        leader.update(&PartitionImage { damaged: vec![2], ..image(&[1], 1) }, 1);
        assert!(!joins(&mut leader));
        leader.fetched(at(2), NodeId(2), BrokerEpoch(8), Offset(9), Offset(9));
        assert!(joins(&mut leader));
        // A leader of a later epoch hears from the next copy alone.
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
