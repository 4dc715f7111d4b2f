//! The brokers of a run and the links between them. Faults change these, and checks read them.

pub(crate) mod outages;
pub(crate) mod recorder;
pub(crate) mod view;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_broker::{
    Broker, GroupStats, Running,
    inspect::{QuorumView, ReplicaState},
};
use ottla_core::{controller::PartitionImage, env::Env, group::partition_of};
use ottla_sim::{Crash, SimEnv, World};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use self::{outages::Outages, recorder::Recorder};
use crate::{
    common::{
        hosts::name,
        settings::{AUTO_JOIN, config, set_wrong_voters},
        spec::Spec,
    },
    journal::Fact,
    plan::{Who, WrongVoters},
    workloads::{
        group,
        target::{OFFSETS_TOPIC, TOPIC},
    },
};

/// Whether a node belongs to the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Membership {
    /// The node is a member, in the roles that the plan gives it.
    #[default]
    Member,
    /// The node is a member, but the operator is adding or removing its vote. It starts without auto-join.
    ChangingVote,
    /// The node has not been added yet, or is stopped for its removal. Nothing starts it.
    Absent,
}

/// The process of one node.
#[derive(Default)]
pub(crate) struct Process {
    pub(crate) membership: Membership,
    /// The wrong voters that the node is configured with at its next start.
    pub(crate) wrong_voters: Option<WrongVoters>,
    /// The broker, while it serves.
    pub(crate) served: Arc<Mutex<Option<Running<SimEnv>>>>,
    /// Cancelled to stop the node before it serves.
    pub(crate) starting: CancellationToken,
    /// Set when the broker has refused to start or has lost its metadata log, so the process must be
    /// restarted.
    pub(crate) refused: Arc<AtomicBool>,
    /// When the node was first seen to have lost its metadata log to a disk failure, which ends the process.
    pub(crate) ended: Option<Duration>,
    /// How many times the node was started.
    pub(crate) incarnation: u64,
    /// How many faults currently keep the node down.
    pub(crate) downs: u32,
}

pub(crate) struct Cluster<'a> {
    world: &'a World,
    plan: &'a Spec,
    /// The processes, indexed by node id. Index 0 is unused.
    pub(crate) nodes: Vec<Process>,
    pub(crate) outages: Outages,
    pub(crate) recorder: Recorder,
    /// The summed statistics of the group coordinators that have stopped.
    pub(crate) groups: GroupStats,
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(world: &'a World, plan: &'a Spec, recorder: Recorder) -> Cluster<'a> {
        let nodes = (0..=plan.nodes).map(|_| Process::default()).collect();
        let outages = Outages::new(plan.members.len());
        Cluster { world, plan, nodes, outages, recorder, groups: GroupStats::default() }
    }

    /// The nodes that belong to the cluster at this moment, whether they are up or not.
    pub(crate) fn members(&self) -> Vec<usize> {
        (1..=self.plan.nodes).filter(|node| self.is_member(*node)).collect()
    }

    pub(crate) fn is_member(&self, node: usize) -> bool {
        self.nodes[node].membership != Membership::Absent
    }

    pub(crate) fn is_changing_voters(&self) -> bool {
        self.nodes.iter().any(|node| node.membership == Membership::ChangingVote)
    }

    /// Boots the initial members.
    pub(crate) async fn form(&mut self) {
        if let Some(node) = self.plan.added_node() {
            self.nodes[node].membership = Membership::Absent;
            // The world only knows a machine after its first boot, and faults may hit this node before it is
            // added.
            self.world.boot(&name(node));
            self.world.crash(&name(node), Crash::Process).await;
        }
        (1..=self.plan.nodes).for_each(|node| self.boot(node));
    }

    /// Starts a node, if it is a member.
    pub(crate) fn boot(&mut self, node: usize) {
        if !self.is_member(node) {
            return;
        }
        let env = self.world.boot(&name(node));
        self.nodes[node].incarnation += 1;
        let mut config = config(self.plan, node);
        if self.nodes[node].membership == Membership::ChangingVote {
            config.set(AUTO_JOIN, "false").expect("a boolean");
        }
        if self.outages.is_final_restart {
            // The first node to return would be elected uncleanly, which would excuse the loss of any record.
            config.set("unclean.leader.election.enable", "false").expect("a boolean");
        }
        if let Some(voters) = self.nodes[node].wrong_voters.take() {
            env.trace(format_args!("starts with wrong voters: {voters:?}"));
            set_wrong_voters(&mut config, node, voters);
        }
        let served = self.nodes[node].served.clone();
        self.nodes[node].refused = Arc::default();
        let refused = self.nodes[node].refused.clone();
        self.nodes[node].starting = CancellationToken::new();
        let (starting, recorder) = (self.nodes[node].starting.clone(), self.recorder.clone());
        self.world.spawn(&name(node), async move {
            match Broker::start_unless(env.clone(), config, &starting).await {
                Ok(Some(running)) => {
                    env.trace(format_args!("serves on {:?}", running.addresses));
                    recorder.record(env.world().elapsed(), &name(node), || Fact::Serves);
                    *served.lock() = Some(running);
                }
                Ok(None) => env.trace(format_args!("stops before it serves")),
                Err(e) => {
                    env.trace(format_args!("did not start: {e}"));
                    recorder.record(env.world().elapsed(), &name(node), || Fact::Refused(e.to_string()));
                    env.sleep(Duration::from_millis(200)).await;
                    refused.store(true, Ordering::Relaxed);
                }
            }
            // The node serves until it goes down.
            std::future::pending::<()>().await;
        });
    }

    /// Begins a graceful shutdown of a node, or cancels its start. The node counts as up until its process
    /// ends.
    pub(crate) fn stop(&mut self, node: usize) {
        let Some(running) = self.nodes[node].served.lock().take() else {
            return self.nodes[node].starting.cancel();
        };
        self.groups += running.group_stats();
        self.world.spawn(&name(node), running.stop());
    }

    /// Returns the quorum view of each running node.
    pub(crate) fn quorum(&self) -> Vec<(usize, QuorumView)> {
        let view = |node: usize| Some((node, self.nodes[node].served.lock().as_ref()?.quorum()));
        (1..=self.plan.nodes).filter_map(view).collect()
    }

    pub(crate) fn replicas(&self) -> Vec<(usize, ReplicaState)> {
        let of =
            |node: usize| self.nodes[node].served.lock().as_ref().map_or_else(Vec::new, Running::replicas);
        (1..=self.plan.nodes).flat_map(|node| of(node).into_iter().map(move |state| (node, state))).collect()
    }

    pub(crate) fn block(&mut self, from: &str, to: &str, is_blocked: bool) {
        let count = self.outages.blocks.entry((from.to_owned(), to.to_owned())).or_default();
        match (is_blocked, *count) {
            (true, 0) | (false, 1) => {
                self.world.block(from, to, is_blocked);
                self.recorder
                    .record(self.world.elapsed(), from, || Fact::Blocked { to: to.to_owned(), is_blocked });
            }
            _ => {}
        }
        *count = if is_blocked { *count + 1 } else { count.saturating_sub(1) };
    }

    /// Returns the metadata of a partition of the history topic, from the running node with the newest
    /// metadata.
    pub(crate) fn partition(&self, index: i32) -> Option<PartitionImage> {
        let (_, newest) = self.quorum().into_iter().max_by_key(|(_, view)| view.replayed)?;
        newest.image.topic(TOPIC)?.partitions.get(index as usize).cloned()
    }

    /// Returns the node that has the role `who` now, according to the newest metadata of the running nodes.
    pub(crate) fn find(&self, who: Who) -> Option<usize> {
        let views = self.quorum();
        let newest = views.iter().map(|(_, view)| view).max_by_key(|view| view.replayed)?;
        let partition = |topic: &str, index: i32| newest.image.topic(topic)?.partitions.get(index as usize);
        let node = match who {
            Who::Leader(index) => partition(TOPIC, index)?.leader?.0,
            Who::Follower(index, n) => {
                let partition = partition(TOPIC, index)?;
                let leader = partition.leader.map(|leader| leader.0);
                *partition.replicas.iter().filter(|node| Some(**node) != leader).nth(n)?
            }
            Who::LastInSync(index) => match partition(TOPIC, index)?.in_sync[..] {
                [last] => last,
                _ => return None,
            },
            Who::Controller => {
                return views
                    .iter()
                    .filter_map(|(node, view)| Some((view.controls?, *node)))
                    .max()
                    .map(|(_, node)| node);
            }
            Who::Coordinator => {
                let count = newest.image.topic(OFFSETS_TOPIC)?.partitions.len() as i32;
                partition(OFFSETS_TOPIC, partition_of(group::GROUP, count))?.leader?.0
            }
        };
        usize::try_from(node).ok()
    }

    /// Whether nothing that `from` sends can reach `to`.
    pub(crate) fn is_silent(&self, from: usize, to: usize) -> bool {
        let was_held = |incarnation: &u64| *incarnation == self.nodes[from].incarnation;
        !self.world.is_up(&name(from))
            || self.outages.held.contains(&from)
                && self.outages.held_incarnations.get(&from).is_some_and(was_held)
            || self.outages.is_blocked(&name(from), &name(to))
    }

    /// Adds a fact to the journal, with the current time.
    pub(crate) fn record(&self, node: &str, fact: Fact) {
        self.recorder.record(self.world.elapsed(), node, || fact);
    }
}
