//! Explains an effect that a simulation has shown, and proposes changes that prevent it. Another simulation confirms them.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::collect::CollectTree;

use crate::{
    cluster::{Cluster, Fate, Partition},
    effect::Effect,
    plan::{Harm, Roles, State},
};

/// One change that an operator makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Step {
    StartVoters,
    MoveVoters,
    FinishReassignment,
    CatchUp,
    /// With the number of replicas before and after.
    Reassign {
        from: usize,
        to: usize,
    },
    MinInSync(usize),
    Sync,
    CleanElections,
    AcksAll,
}

impl Step {
    pub(crate) fn sentence(self) -> String {
        match self {
            Step::StartVoters => "first bring back the voters that are missing now".into(),
            Step::MoveVoters => {
                "keep a majority of the voters outside the fault, as with three voters in three racks".into()
            }
            Step::CatchUp => "first get all replicas in sync: wait for them, or start their brokers".into(),
            Step::FinishReassignment => "first let the reassignment finish, with all replicas in sync".into(),
            Step::Reassign { from, to } if from == to => "put more replicas outside the fault".into(),
            Step::Reassign { from, to } => {
                format!(
                    "put more replicas outside the fault, which raises the replication factor from {from} to {to}"
                )
            }
            Step::MinInSync(count) => format!("lower min.insync.replicas to {count}"),
            Step::Sync => "set flush.messages=1".into(),
            Step::CleanElections => {
                "set unclean.leader.election.enable=false, so that the partition stops instead".into()
            }
            Step::AcksAll => "produce with acks=all".into(),
        }
    }
}

/// Changes that should prevent an effect, and the partition after them. There are no steps if nothing would.
pub(crate) struct Remedy {
    pub(crate) steps: Vec<Step>,
    pub(crate) partition: Partition,
}

pub(crate) struct Advisor<'a> {
    cluster: &'a Cluster,
    /// The change that keeps the quorum working, if it stops and one would.
    pub(crate) quorum_step: Option<Step>,
    quorum_stops: bool,
    /// The number of replicas on each broker, including proposed ones.
    load: BTreeMap<i32, usize>,
    /// The placement that was proposed for a partition, so that all its findings agree.
    placed: BTreeMap<String, (Vec<Step>, Partition)>,
}

impl<'a> Advisor<'a> {
    pub(crate) fn new(cluster: &'a Cluster, partitions: &[Partition], quorum_stops: bool) -> Advisor<'a> {
        let mut load: BTreeMap<i32, usize> = cluster.nodes.keys().map(|id| (*id, 0)).collect_tree();
        for (id, _) in partitions.iter().flat_map(|partition| &partition.replicas) {
            *load.entry(*id).or_default() += 1;
        }
        let spared = cluster.voters().filter(|voter| voter.fate.is_empty()).count();
        let step = if cluster.voters().count() < 2 * spared { Step::StartVoters } else { Step::MoveVoters };
        let quorum_step = (quorum_stops && cluster.spared_brokers().next().is_some()).then_some(step);
        Advisor { cluster, quorum_step, quorum_stops, load, placed: BTreeMap::new() }
    }

    /// The cluster after the quorum's remedy.
    pub(crate) fn remedied_cluster(&self) -> Cluster {
        let mut cluster = self.cluster.clone();
        if self.quorum_step == Some(Step::StartVoters) {
            cluster
                .nodes
                .values_mut()
                .filter(|node| node.roles.is_voter())
                .for_each(|node| node.is_down = false);
        } else if self.quorum_step == Some(Step::MoveVoters) {
            let hit = cluster.voters().map(|voter| voter.fate.clone()).max().unwrap_or_default();
            cluster.nodes.retain(|_, node| node.roles.is_broker());
            cluster.nodes.values_mut().for_each(|node| node.roles = Roles::Broker);
            for fate in [hit, Fate::new(), Fate::new()] {
                cluster.add_controller(fate, false);
            }
        }
        cluster
    }

    pub(crate) fn quorum_cause(&self, effect: Effect) -> String {
        let voters = self.cluster.voters().count();
        let left = self.cluster.voters().filter(|voter| voter.fate.is_empty() && !voter.is_down).count();
        let advice = match effect {
            Effect::QuorumLost => ". See 'Most controllers are lost' in docs/operations/repair.md",
            _ => "",
        };
        format!("voters that run and are outside the fault: {left} of {voters}{advice}")
    }

    /// Whether each replica with all committed records suffers one of these harms.
    fn all_suffer(&self, partition: &Partition, harms: &[Harm]) -> bool {
        let mut complete = partition.replicas.iter().filter(|(_, state)| state.is_complete());
        complete.all(|(id, _)| self.cluster.suffers(*id, harms))
    }

    fn loses_page_cache(&self, partition: &Partition) -> bool {
        !partition.settings.syncs && self.all_suffer(partition, &[Harm::Power, Harm::Disk])
    }

    pub(crate) fn cause(&self, partition: &Partition, effect: Effect) -> &'static str {
        let in_sync = partition.replicas.iter().filter(|(_, state)| *state == State::Up);
        let left = in_sync.clone().filter(|(id, _)| self.cluster.spares(*id)).count();
        let is_short = effect == Effect::StopsAcksAll;
        if effect == Effect::LosesAcksOne {
            "a leader acknowledges them before another replica has them"
        } else if !effect.is_stop() {
            if self.all_suffer(partition, &[Harm::Disk]) {
                "every replica that has all records loses its disk"
            } else if self.loses_page_cache(partition) {
                "records are acknowledged from the page cache, and every replica that has all of them loses it"
            } else if partition.settings.unclean {
                "an unclean election makes a replica the leader that lacks records"
            } else {
                "no replica that is known to have all records can lead"
            }
        } else if partition.leader.is_none() {
            "there is no leader even now"
        } else if is_short && in_sync.count() < partition.min_in_sync() {
            "fewer than min.insync.replicas are in sync even now"
        } else if partition.replicas.iter().all(|(id, _)| !self.cluster.spares(*id)) {
            "the fault hits every replica"
        } else if left == 0 {
            "the fault hits every replica that is in sync"
        } else if is_short && left < partition.min_in_sync() {
            "fewer than min.insync.replicas stay in sync"
        } else if self.quorum_stops {
            "without the quorum, nobody replaces the leader or removes a follower from the in-sync set"
        } else {
            "the fault separates the remaining replicas from the quorum"
        }
    }

    pub(crate) fn remedy(&mut self, partition: &Partition, effect: Effect) -> Remedy {
        let (mut steps, mut changed) = (Vec::new(), partition.clone());
        if effect == Effect::LosesAcksOne {
            steps.push(Step::AcksAll);
        } else if !effect.is_stop() && !self.all_suffer(partition, &[Harm::Disk]) {
            if self.loses_page_cache(partition) {
                changed.settings.syncs = true;
                steps.push(Step::Sync);
            }
            if partition.settings.unclean {
                changed.settings.unclean = false;
                steps.push(Step::CleanElections);
            }
        }
        if steps.is_empty() {
            let known = self.placed.get(&partition.name()).cloned();
            (steps, changed) = known.unwrap_or_else(|| self.place(partition));
            self.placed.insert(partition.name(), (steps.clone(), changed.clone()));
            steps.extend(self.quorum_step.filter(|_| effect.is_stop()));
            steps.sort();
        }
        Remedy { steps, partition: changed }
    }

    /// Gives a partition enough in-sync replicas outside the fault, with as few changes as it can.
    fn place(&mut self, partition: &Partition) -> (Vec<Step>, Partition) {
        // Replicas that catch up end a reassignment, so the remedy must work for its target.
        let mut steps = Vec::from_iter(partition.reassigned.is_some().then_some(Step::FinishReassignment));
        let partition = partition.reassigned.as_deref().unwrap_or(partition);
        let (cluster, mut changed) = (self.cluster, partition.clone());
        let spared =
            |partition: &Partition| partition.replicas.iter().filter(|(id, _)| cluster.spares(*id)).count();
        let would_help = |&(id, state): &(i32, State)| state != State::Up && cluster.spares(id);
        if partition.leader.is_none() || partition.replicas.iter().any(would_help) {
            changed.replicas.iter_mut().for_each(|(_, state)| *state = State::Up);
            steps.push(Step::CatchUp);
        }
        let (wanted, factor) = (partition.settings.min_in_sync, partition.replicas.len());
        let is_enough = partition.min_in_sync() <= spared(&changed);
        // A minimum as high as the replication factor is the mistake, as long as two replicas remain.
        let is_too_strict = factor <= wanted && 2 <= spared(&changed);
        while !is_enough && !is_too_strict && spared(&changed) < wanted {
            let Some(id) = self.best_broker(&changed) else { break };
            changed.replicas.push((id, State::Up));
            *self.load.entry(id).or_default() += 1;
        }
        if spared(&changed) == 0 {
            return (Vec::new(), partition.clone());
        }
        let has_new_replicas = factor < changed.replicas.len();
        if spared(&changed) < changed.min_in_sync() {
            changed.settings.min_in_sync = spared(&changed);
            steps.push(Step::MinInSync(changed.settings.min_in_sync));
        }
        while factor.max(changed.settings.min_in_sync + 1) < changed.replicas.len()
            && let Some(at) = changed.replicas.iter().rposition(|(id, _)| !cluster.spares(*id))
        {
            changed.replicas.remove(at);
        }
        steps.extend(has_new_replicas.then_some(Step::Reassign { from: factor, to: changed.replicas.len() }));
        let in_sync = changed.replicas.iter().filter(|(_, state)| *state == State::Up).map(|(id, _)| *id);
        changed.leader = in_sync.min_by_key(|id| Some(*id) != partition.leader);
        (steps, changed)
    }

    /// The broker for a further replica: one in a rack that has none yet, and then the one with the fewest replicas.
    fn best_broker(&self, partition: &Partition) -> Option<i32> {
        let rack = |id: i32| self.cluster.nodes[&id].rack.as_deref();
        let racks: BTreeSet<Option<&str>> = partition.replicas.iter().map(|(id, _)| rack(*id)).collect_tree();
        let free =
            self.cluster.spared_brokers().filter(|id| partition.replicas.iter().all(|(own, _)| own != id));
        free.min_by_key(|id| (racks.contains(&rack(*id)), self.load[id]))
    }
}
