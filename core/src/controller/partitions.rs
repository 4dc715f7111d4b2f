//! How a partition changes: who leads it, who is in sync, who else has everything committed.
//!
//! Every change goes through [`Change::decide`], so that the rules stand in one place:
//!
//! - A leader is in sync and active. If nobody in sync is active, an active replica that is eligible leads
//!   (KIP-966): it has everything committed, since nothing commits while fewer than `min.insync.replicas` are in sync.
//!   Anybody else leads only in an unclean election, which loses records, and which the topic or an operator asks for.
//! - A replica that could not open its copy leads nothing, whoever asks, until it is in sync again or its broker has
//!   registered anew and can.
//! - Whoever leaves the in-sync set while too few stay becomes eligible, unless its copy is in doubt.
//! - A replica whose broker was started with another log directory is not eligible, but its own directory is remembered for
//!   as long as the replica would be. The replica is eligible again once its broker is active with that directory.
//! - A replica that would hold up writes leads only if no better one can, and leaves the in-sync set if enough stay. Its disk
//!   may be full or slow, or its broker or link may be demoted.
//! - A reassignment is over once all that it adds are in sync; one that leaves fewer replicas, once all that stay are.
//!
//! Eligible replicas stay so until enough are in sync by the latest value of `min.insync.replicas`. If a new partition begins with
//! too few in sync, all its other replicas are eligible.

use std::collections::BTreeSet;

use super::{
    Image, PartitionImage, TopicImage,
    records::{self, AbsentDirectory, Nodes, Record},
    routing::Routing,
};
use crate::planted;
use crate::situations::{Situation, reached};
use crate::types::{NodeId, PartitionId};

/// How a leader is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// The leader stays if it can; an unclean election only if the topic allows it.
    Online,
    /// The first replica, if it can.
    Preferred,
    /// Any active replica that can open its copy, if no other can.
    Unclean,
    /// The same. The copy on this node goes further than those of the others.
    UncleanBy(i32),
}

impl Election {
    /// Whether a replica may lead that lacks what was committed.
    pub fn is_unclean(self) -> bool {
        matches!(self, Election::Unclean | Election::UncleanBy(_))
    }
}

/// A broker's doubt about its copy of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The copy is not in doubt.
    None,
    /// The copy may lack committed records.
    Lacking,
    /// The copy cannot be opened.
    Damaged,
}

/// A planned change of a partition.
pub struct Change<'a> {
    image: &'a Image,
    topic: &'a TopicImage,
    index: usize,
    now: &'a PartitionImage,
    /// Replicas in sync from now on.
    pub in_sync: Vec<i32>,
    /// The nodes that hold the partition.
    pub replicas: Vec<i32>,
    /// Replicas that a reassignment adds.
    pub adding: Vec<i32>,
    /// Replicas that a reassignment removes.
    pub removing: Vec<i32>,
    /// Replicas whose copy could not be opened.
    damaged: Vec<i32>,
    /// Directories that have everything committed, while their brokers run with others.
    absent: Vec<AbsentDirectory>,
    /// A node whose directory was absent, and is there again.
    returned: Option<i32>,
    /// A node whose copy is in doubt: it is not eligible.
    pub in_doubt: Option<i32>,
    /// A node that counts as active, or as not, whatever the image says.
    pub assumed: Option<(i32, bool)>,
    /// How the leader is chosen.
    pub election: Election,
    /// The topic allows an unclean election.
    pub is_unclean_allowed: bool,
}

/// Whether a topic allows unclean elections, where `default` is the controller's own setting.
pub fn allows_unclean(topic: &TopicImage, default: bool) -> bool {
    let given = topic.configs.get("unclean.leader.election.enable");
    given.map_or(default, |value| value.trim().eq_ignore_ascii_case("true"))
}

impl<'a> Change<'a> {
    /// A change of a partition that leaves it as it is.
    pub fn of(image: &'a Image, topic: &'a TopicImage, index: usize) -> Change<'a> {
        let now = &topic.partitions[index];
        Change {
            image,
            topic,
            index,
            now,
            in_sync: now.in_sync.clone(),
            replicas: now.replicas.clone(),
            adding: now.adding.clone(),
            removing: now.removing.clone(),
            damaged: now.damaged.clone(),
            absent: now.absent.clone(),
            returned: None,
            in_doubt: None,
            assumed: None,
            election: Election::Online,
            is_unclean_allowed: false,
        }
    }

    /// Takes a node out of the in-sync set.
    pub fn without(mut self, node: i32) -> Self {
        self.in_sync.retain(|n| *n != node);
        self
    }

    /// Whether a node may lead, if it is in sync.
    fn is_able(&self, node: i32) -> bool {
        let is_active = match self.assumed {
            Some((assumed, is_active)) if assumed == node => is_active,
            _ => self.image.is_active(node),
        };
        is_active && !self.damaged.contains(&node) && !self.routing().cannot_lead(node)
    }

    fn routing(&self) -> Routing<'a> {
        Routing::of(self.image, self.topic, self.index)
    }

    /// Ends the reassignment if the replicas that it waits for are in sync.
    fn complete_reassignment(&mut self) {
        if self.adding.is_empty() && self.removing.is_empty() {
            return;
        }
        let stays = |node: &i32| !self.removing.contains(node);
        let in_sync: Vec<i32> = self.in_sync.iter().copied().filter(stays).collect();
        // A replica that goes without a successor may hold one of the few complete copies.
        let awaited = if self.adding.len() < self.removing.len() { &self.replicas } else { &self.adding };
        let has_all = awaited.iter().filter(|node| stays(node)).all(|node| in_sync.contains(node));
        planted!("controller/completes-moves-early": has_all = true);
        if in_sync.is_empty() || !has_all {
            return;
        }
        self.replicas = self.replicas.iter().copied().filter(stays).collect();
        self.in_sync = in_sync;
        (self.adding, self.removing) = (Vec::new(), Vec::new());
        reached(Situation::MoveCompleted);
    }

    /// How many replicas must be in sync for the partition to commit.
    pub(super) fn min_in_sync(&self) -> usize {
        self.image.min_in_sync(self.topic, self.replicas.len() - self.adding.len())
    }

    /// The best leader among the replicas that are in sync.
    fn leader_in_sync(&self) -> Option<i32> {
        let preferred = match self.election {
            Election::Preferred => self.replicas.first().copied(),
            Election::Online | Election::Unclean | Election::UncleanBy(_) => None,
        };
        let current = self.now.leader.map(|leader| leader.0);
        let replicas = self.replicas.iter().copied();
        let can = |node: &i32| self.in_sync.contains(node) && self.is_able(*node);
        let in_order = preferred.into_iter().chain(current).chain(replicas);
        self.routing().leader(in_order.filter(can), &self.in_sync, self.min_in_sync())
    }

    /// Returns the leader, the in-sync set under it, and whether the election was unclean.
    fn elect(&self, eligible: &[i32]) -> (Option<i32>, Vec<i32>, bool) {
        if let Some(leader) = self.leader_in_sync() {
            let mut in_sync = self.in_sync.clone();
            self.routing().shrink(leader, &mut in_sync, self.min_in_sync());
            return (Some(leader), in_sync, false);
        }
        let replicas = self.replicas.iter().copied();
        let is_eligible = |node: &i32| eligible.contains(node) && self.is_able(*node);
        if let Some(leader) = self.routing().soundest(replicas.clone().filter(is_eligible)) {
            reached(Situation::EligibleElected);
            return (Some(leader), vec![leader], false);
        }
        let may_lose = self.election.is_unclean() || self.is_unclean_allowed;
        planted!("controller/elects-anybody": may_lose = true);
        let able = replicas.filter(|node| self.is_able(*node));
        let longest = able.clone().find(|node| self.election == Election::UncleanBy(*node));
        // A node that runs with another directory than before has the least.
        let is_old = |node: &i32| !self.absent.iter().any(|absent| absent.node == *node);
        let old = || self.routing().soundest(able.clone().filter(is_old));
        if may_lose
            && let Some(leader) = longest.or_else(old).or_else(|| self.routing().soundest(able.clone()))
        {
            reached(Situation::UncleanElected);
            return (Some(leader), vec![leader], true);
        }
        (None, self.in_sync.clone(), false)
    }

    /// The record of the change; `None` if nothing changes.
    pub fn decide(mut self) -> Option<Record> {
        self.complete_reassignment();
        // A replica that is in sync again, or no longer holds the partition, has no damaged copy.
        let (in_sync, replicas) = (&self.in_sync, &self.replicas);
        self.damaged.retain(|node| replicas.contains(node) && !in_sync.contains(node));
        let in_doubt = self.in_doubt;
        planted!("controller/trusts-doubted": in_doubt = None);
        let trusted = |node: &i32| {
            self.replicas.contains(node) && !self.damaged.contains(node) && in_doubt != Some(*node)
        };
        let known = self.now.in_sync.iter().chain(&self.now.eligible).chain(&self.returned);
        let known: BTreeSet<i32> = known.copied().collect();
        let candidates: Vec<i32> = known.into_iter().filter(trusted).collect();
        let (leader, in_sync, is_unclean) = self.elect(&candidates);
        let has_min_in_sync = self.min_in_sync() <= in_sync.len();
        planted!("controller/keeps-eligible": has_min_in_sync = false);
        planted!("controller/knows-no-eligible": has_min_in_sync = true);
        let eligible: Vec<i32> = if has_min_in_sync || is_unclean {
            self.absent.clear();
            Vec::new()
        } else {
            candidates.into_iter().filter(|node| !in_sync.contains(node)).collect()
        };
        self.absent.retain(|AbsentDirectory { node, .. }| {
            self.replicas.contains(node) && !in_sync.contains(node) && !eligible.contains(node)
        });
        // A replica that holds it no more must not be heard any more.
        let has_lost_replica = self.now.replicas.iter().any(|node| !self.replicas.contains(node));
        let leads = leader != self.now.leader.map(|l| l.0) || has_lost_replica || is_unclean;
        let new = |now: &[i32], then: &[i32]| (now != then).then(|| Nodes::from(then));
        let change = records::PartitionChange {
            topic_id: self.topic.id.0.to_vec(),
            index: self.index as i32,
            leader: leads.then_some(leader.unwrap_or(-1)),
            in_sync: new(&self.now.in_sync, &in_sync),
            eligible: new(&self.now.eligible, &eligible),
            replicas: new(&self.now.replicas, &self.replicas),
            adding: new(&self.now.adding, &self.adding),
            removing: new(&self.now.removing, &self.removing),
            damaged: new(&self.now.damaged, &self.damaged),
            absent: self.absent,
        };
        let empty = records::PartitionChange {
            topic_id: change.topic_id.clone(),
            index: change.index,
            absent: self.now.absent.clone(),
            ..records::PartitionChange::default()
        };
        (change != empty).then_some(Record::PartitionChange(change))
    }
}

/// Takes a node out of every in-sync set, because it is gone, stops, or began anew; and gives what it led to others.
/// `doubts` tells what it says of its copy of a partition.
pub fn leave(
    image: &Image,
    node: NodeId,
    unclean_default: bool,
    doubts: impl Fn(&TopicImage, i32) -> Doubt,
) -> Vec<Record> {
    leave_some(image, node, unclean_default, |_| true, doubts, None)
}

/// Takes a node out of every in-sync set, and what it led from it, because its log directory is not there any longer: its
/// broker runs with another one, or is out of the cluster. `doubts` tells what the broker says of the copies that it has now.
pub fn leave_without_directory(
    image: &Image,
    absent: &AbsentDirectory,
    unclean_default: bool,
    doubts: impl Fn(&TopicImage, i32) -> Doubt,
) -> Vec<Record> {
    leave_some(image, NodeId(absent.node), unclean_default, |_| true, doubts, Some(absent))
}

/// Takes a node out of the sets of those partitions whose copy there is in doubt: it is neither in sync nor eligible.
pub fn doubt(
    image: &Image,
    node: NodeId,
    unclean_default: bool,
    doubts: impl Fn(&TopicImage, i32) -> Doubt,
) -> Vec<Record> {
    leave_some(image, node, unclean_default, |doubt| doubt != Doubt::None, doubts, None)
}

/// How long a broker cannot use a log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outage {
    /// The disk hangs or is full. A partition that no other in-sync replica can lead is left as it is.
    Temporary,
    /// The disk has failed, and stays offline until the broker restarts.
    UntilRestart,
}

/// Takes a node out of the in-sync sets of the partitions in one of its log directories. Its replicas are not in doubt, so they
/// become eligible where too few stay.
pub fn withdraw(
    image: &Image,
    node: NodeId,
    partitions: &BTreeSet<PartitionId>,
    outage: Outage,
    unclean_default: bool,
) -> Vec<Record> {
    let withdraw = |id: &PartitionId| {
        let topic = image.topic_by_id(id.topic)?;
        let partition = topic.partition(id.index).filter(|partition| partition.in_sync.contains(&node.0))?;
        let mut change = Change::of(image, topic, id.index.place()?).without(node.0);
        change.assumed = Some((node.0, false));
        change.is_unclean_allowed = outage == Outage::UntilRestart && allows_unclean(topic, unclean_default);
        let Record::PartitionChange(mut change) = change.decide()? else { return None };
        if outage == Outage::Temporary
            && change.leader.is_some_and(|leader| !partition.in_sync.contains(&leader))
        {
            return None;
        }
        // In a new leader epoch, the replica has to fetch again before its leader takes it back.
        change.leader = change.leader.or(partition.leader.map(|leader| leader.0));
        Some(Record::PartitionChange(change))
    };
    partitions.iter().filter_map(withdraw).collect()
}

fn leave_some(
    image: &Image,
    node: NodeId,
    unclean_default: bool,
    leaves: impl Fn(Doubt) -> bool,
    doubts: impl Fn(&TopicImage, i32) -> Doubt,
    absent: Option<&AbsentDirectory>,
) -> Vec<Record> {
    let mut records = Vec::new();
    let broker = image.broker(node);
    for topic in image.topics() {
        for (index, partition) in topic.partitions.iter().enumerate() {
            let said = doubts(topic, index as i32);
            // A copy in another directory lacks what the absent one has.
            let doubt = if said == Doubt::None && absent.is_some() { Doubt::Lacking } else { said };
            if !leaves(doubt) {
                continue;
            }
            let is_trusted = partition.in_sync.contains(&node.0) || partition.eligible.contains(&node.0);
            let has_returned = broker.is_some_and(|broker| partition.returned(broker).is_some());
            let returns_doubted = has_returned && said != Doubt::None;
            let is_in_doubt = doubt != Doubt::None;
            let is_news = doubt == Doubt::Damaged
                && partition.has_replica(node.0)
                && !partition.damaged.contains(&node.0);
            let concerns = partition.in_sync.contains(&node.0)
                || partition.leader == Some(node)
                || is_in_doubt && partition.eligible.contains(&node.0)
                || returns_doubted
                || is_news;
            if !concerns {
                continue;
            }
            let mut change = Change::of(image, topic, index).without(node.0);
            change.in_doubt = is_in_doubt.then_some(node.0);
            if is_in_doubt {
                reached(Situation::InDoubt);
            }
            change.damaged.extend(is_news.then_some(node.0));
            if returns_doubted {
                change.absent.retain(|absent| absent.node != node.0);
            }
            change.absent.extend(absent.filter(|_| is_trusted).cloned());
            change.assumed = Some((node.0, false));
            change.is_unclean_allowed = allows_unclean(topic, unclean_default);
            records.extend(change.decide());
        }
    }
    records
}

/// Gives leaders to partitions that have none, now that a node is active, and trusts its log directory again where that was
/// absent.
pub fn join(image: &Image, node: NodeId, unclean_default: bool) -> Vec<Record> {
    let (mut records, broker) = (Vec::new(), image.broker(node));
    for topic in image.topics() {
        for (index, partition) in topic.partitions.iter().enumerate() {
            let has_returned = broker.is_some_and(|broker| partition.returned(broker).is_some());
            let needs_leader = partition.leader.is_none() && partition.has_replica(node.0);
            if !needs_leader && !has_returned {
                continue;
            }
            let mut change = Change::of(image, topic, index);
            change.returned = has_returned.then_some(node.0);
            change.assumed = Some((node.0, true));
            change.is_unclean_allowed = allows_unclean(topic, unclean_default);
            records.extend(change.decide());
        }
    }
    records
}

/// Gives leaders to the partitions of a topic that have none, if one that lacks records may lead.
pub fn elect_unclean(image: &Image, topic: &TopicImage) -> Vec<Record> {
    if !allows_unclean(topic, image.default_unclean().unwrap_or(false)) {
        return Vec::new();
    }
    let without = topic.partitions.iter().enumerate().filter(|(_, partition)| partition.leader.is_none());
    let elected = without.filter_map(|(index, _)| {
        let mut change = Change::of(image, topic, index);
        change.is_unclean_allowed = true;
        change.decide()
    });
    elected.collect()
}

/// Decides again about every partition that a node is in sync for, now that its disk is full or has room again.
pub fn follow_room(image: &Image, node: NodeId) -> Vec<Record> {
    let mut records = Vec::new();
    for topic in image.topics() {
        let concerned = topic.partitions.iter().enumerate().filter(|(_, p)| p.in_sync.contains(&node.0));
        records.extend(concerned.filter_map(|(index, _)| Change::of(image, topic, index).decide()));
    }
    records
}

/// Decides again about the partitions that have an impaired replica in sync, or no leader.
#[doc(hidden)]
pub fn reroute(image: &Image, unclean_default: bool) -> Vec<Record> {
    let mut records = Vec::new();
    for topic in image.topics() {
        for (index, partition) in topic.partitions.iter().enumerate() {
            let routing = Routing::of(image, topic, index);
            if partition.leader.is_none() || partition.in_sync.iter().any(|node| routing.is_impaired(*node)) {
                let mut change = Change::of(image, topic, index);
                change.is_unclean_allowed =
                    partition.leader.is_some() && allows_unclean(topic, unclean_default);
                records.extend(change.decide());
            }
        }
    }
    records
}

/// Whether a node leads anything.
pub fn leads_any(image: &Image, node: NodeId) -> bool {
    image.topics().any(|topic| topic.partitions.iter().any(|p| p.leader == Some(node)))
}

/// Decides again which replicas are eligible, after `min.insync.replicas` has changed; `image` has the new
/// value. With too few in sync nothing commits, before or after the change, so eligible replicas keep
/// everything committed. With enough in sync, records may commit without them.
pub fn recount_eligible(image: &Image, topic: &TopicImage) -> Vec<Record> {
    planted!("controller/lower-minimum-keeps-eligible", return Vec::new(););
    let is_concerned = |p: &PartitionImage| !p.eligible.is_empty() || !p.absent.is_empty();
    let has_some = topic.partitions.iter().enumerate().filter(|(_, p)| is_concerned(p));
    has_some.filter_map(|(index, _)| Change::of(image, topic, index).decide()).collect()
}
