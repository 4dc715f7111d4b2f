//! Destructive and aimed faults: when the cluster tolerates them, and how they are timed to do the most harm.

use std::time::Duration;

use ottla_broker::inspect::QuorumView;
use ottla_core::{controller::PartitionImage, log::checkpoint};
use ottla_sim::Crash;

use super::{Nemesis, action::Action, timeline::aimed};
use crate::{
    cluster::outages::Split,
    common::hosts::name,
    journal::Fact,
    plan::{Event, Fault, Flush, Harm, HoldPlan, Meanwhile, Oracle, Plan, Topic},
};

/// The longest time that an operator's request to remove a voter can be in flight.
const REMOVAL: Duration = Duration::from_secs(5);
/// The metadata log. Damage to it amounts to the loss of a voter.
const METADATA_TOPIC: &str = "__cluster_metadata";
/// The file that says which cluster and node a disk belongs to.
const META_FILE: &str = "meta.properties";
/// How long a `SplitVote` fault waits for the election.
const ELECTION: Duration = Duration::from_secs(3);

impl Nemesis<'_, '_> {
    /// Crashes a node. A power loss is weakened to a process crash unless the cluster tolerates the loss of
    /// the node's unflushed data.
    pub(crate) async fn crash(&mut self, node: usize, how: Crash) {
        let is_harmless = how == Crash::Process || self.plan.flush == Flush::Each;
        let how = if is_harmless || self.allow_data_loss() { how } else { Crash::Process };
        // The page cache outlives a process, so a power loss can lose data even if the process is already
        // down.
        if how == Crash::Power && !self.world.is_up(&name(node)) {
            match self.plan.oracle {
                Oracle::Everything => self.world.crash(&name(node), how).await,
                Oracle::Promise => self.soften(),
            }
        }
        self.down(node, how).await;
    }

    /// Whether any voter that lost its disk has not yet rejoined the voters.
    pub(crate) fn is_any_voter_lost(&mut self) -> bool {
        let views = self.cluster.quorum();
        let newest = views.iter().map(|(_, view)| view).max_by_key(|view| view.replayed);
        let is_back = |node: &usize| {
            let view = views.iter().find(|(other, _)| other == node).map(|(_, view)| view);
            view.zip(newest).is_some_and(|(view, newest)| newest.members.voters.has(view.replica))
        };
        self.faults.losses.lost.retain(|node| !is_back(node));
        !self.faults.losses.lost.is_empty()
    }

    /// Decides whether a fault may destroy acknowledged data on a node now. Records the time of the loss if
    /// so, and otherwise counts the fault as weakened. `Oracle::Everything` allows any loss.
    pub(crate) fn allow_data_loss(&mut self) -> bool {
        if self.plan.oracle == Oracle::Everything {
            return true;
        }
        let may = self.tolerates_data_loss();
        if may {
            self.faults.losses.last_loss_at = self.world.elapsed();
        } else {
            self.soften();
        }
        may
    }

    /// Whether the cluster would tolerate it if one node lost acknowledged data now.
    pub(crate) fn tolerates_data_loss(&self) -> bool {
        // After five seconds the other nodes know of the previous loss, provided that they can reach each
        // other.
        let is_settled = self.faults.losses.last_loss_at + Duration::from_secs(5) < self.world.elapsed();
        (is_settled || self.plan.flush == Flush::Each) && self.may_lose_disk()
    }

    /// Whether the configuration stores records and metadata on more than one disk.
    pub(crate) fn survives_a_lost_disk(&self) -> bool {
        2 <= self.plan.min_in_sync && 3 <= self.plan.voters()
    }

    /// Whether a node has damage that it may not have noticed, or a disk that keeps failing.
    pub(crate) fn has_damage(&self) -> bool {
        !self.faults.losses.corrupt.is_empty() || !self.faults.losses.failing.is_empty()
    }

    /// Replaces the disk of a stopped node with an empty one.
    pub(crate) fn lose_disk(&mut self, node: usize) {
        self.world.lose_disks(&name(node));
        self.cluster.nodes[node].wrong_voters = None;
        self.checker.watch.lock().writes.forget(node);
        self.checker.watch.lock().excuses.disks.emptied(node);
        self.cluster.record(&name(node), Fact::DiskLost);
        self.faults.losses.refusals.remove(&node);
        let is_voter = self.plan.is_controller(node) && self.cluster.is_member(node);
        self.faults.losses.lost.extend(is_voter.then_some(node));
    }

    /// Notes how a fault differs from what the plan says.
    fn note_deviation(&self, words: &str) {
        self.world.remark("plan", format_args!("fault: {words}"));
        self.cluster.record("plan", Fact::Deviated(words.to_owned()));
    }

    /// Counts a fault that was weakened, so that it does less harm than the plan says.
    pub(crate) fn soften(&mut self) {
        // One fault may have an action for each node.
        let now = self.world.elapsed();
        if self.faults.strikes.softened_at.replace(now) == Some(now) {
            return;
        }
        self.faults.strikes.softened += 1;
        self.note_deviation("weakens this fault to a restart or to nothing, as no promise covers it");
    }

    /// Counts a fault that finds no target.
    pub(crate) fn miss(&mut self) {
        let seconds = self.world.elapsed().as_secs_f64();
        self.faults.strikes.missed.push(format!("the fault at {seconds:.3} s finds no node to hit"));
        self.note_deviation("finds no node to hit");
    }

    /// Whether the cluster tolerates the loss of any one disk.
    ///
    /// That requires that committed data is on at least two disks, all members are up, every replica is in
    /// sync, and every voter is registered with its current disk. The guarantee covers one loss fewer than
    /// `min.insync.replicas` at a time.
    fn may_lose_disk(&self) -> bool {
        if !self.survives_a_lost_disk() || !self.is_quorum_healthy() {
            return false;
        }
        let views: Vec<QuorumView> = self.cluster.quorum().into_iter().map(|(_, view)| view).collect();
        let Some(newest) = views.iter().max_by_key(|view| view.replayed) else { return false };
        let is_whole = |p: &PartitionImage| {
            p.in_sync.len() == p.replicas.len() && p.adding.is_empty() && p.removing.is_empty()
        };
        newest.image.topics().all(|topic| topic.partitions.iter().all(is_whole))
    }

    /// Whether all members serve with undamaged disks, and each knows every controller as a voter with its
    /// current disk.
    pub(crate) fn is_quorum_healthy(&self) -> bool {
        // A voter removal that was requested but is not visible yet could leave a quorum that needs all of
        // its voters.
        let asked = self.faults.losses.removal_at.is_some_and(|at| self.world.elapsed() < at + REMOVAL);
        if asked || self.cluster.is_changing_voters() || self.has_damage() {
            return false;
        }
        let views = self.cluster.quorum();
        let knows_voters = |view: &QuorumView| {
            let mut controllers = views.iter().filter(|(node, _)| self.plan.is_controller(*node));
            view.members.is_formed && controllers.all(|(_, other)| view.members.voters.has(other.replica))
        };
        views.len() == self.cluster.members().len() && views.iter().all(|(_, view)| knows_voters(view))
    }

    /// Swaps the disks of two nodes and boots them, or swaps the disks back. A node must refuse to serve with
    /// another node's disk.
    pub(crate) async fn swap_disks(&mut self, action: Action) {
        let (nodes, is_begin) = match action {
            Action::SwapDisks(one, other) => ([one, other], true),
            Action::SwapBack(one, other) => ([one, other], false),
            _ => return,
        };
        for node in nodes {
            self.cluster.nodes[node].downs += u32::from(is_begin);
            self.down(node, Crash::Process).await;
        }
        // A disk without a cluster id belongs to no node yet, so any node may adopt it.
        let is_marked = |node: &usize| {
            let text = self.world.read_file(&name(*node), META_FILE).unwrap_or_default();
            String::from_utf8_lossy(&text).contains("cluster.id")
        };
        let is_due =
            if is_begin { nodes.iter().all(is_marked) } else { self.faults.losses.swapped.remove(&nodes) };
        if is_due {
            self.world.swap_disks(&name(nodes[0]), &name(nodes[1]));
            // The plan gives faults to a node, so they must not move with its disk.
            for node in nodes {
                self.world.set_disk_faults(
                    &name(node),
                    self.faults.losses.failing.get(&node).copied().unwrap_or_default(),
                );
            }
        }
        if is_begin && is_due {
            self.faults.losses.swapped.insert(nodes);
        } else if is_begin {
            self.soften();
        }
        for node in nodes {
            self.cluster.nodes[node].downs -= u32::from(!is_begin);
            if is_begin || self.cluster.nodes[node].downs == 0 {
                self.cluster.boot(node);
            }
        }
    }

    /// Arms the plan's `AtEvent` fault, which harms a node at a given event of the trace.
    pub(crate) fn arm_event_fault(&mut self) {
        let is_event_fault = |event: &&Event| matches!(event.fault, Fault::AtEvent { .. });
        let Some(Event { fault: Fault::AtEvent { event, harm, .. }, .. }) =
            self.plan.events.iter().find(is_event_fault).copied()
        else {
            return;
        };
        self.faults.strikes.is_event_fault_armed = true;
        let hosts = self.plan.hosts.clone();
        let hit_at_event = self.faults.strikes.hit_at_event.clone();
        self.world.at_event(event, move |world, at| {
            let Some(node) = (1..=hosts.len()).find(|node| hosts[node - 1] == at && world.is_up(at)) else {
                return false;
            };
            // Otherwise a power loss would make the same random choices for the disk at every event of a
            // plan.
            world.vary_disks(at, event);
            match harm {
                Harm::Process | Harm::Power => world.freeze(at),
                Harm::Pause => world.hold(at),
                Harm::Isolate | Harm::Cut | Harm::Disk => {}
            }
            *hit_at_event.lock() = Some(node);
            true
        });
    }

    /// Completes the faults that have triggered since the last call: those at a step, at a hold, or at an
    /// event of the trace.
    pub(crate) fn complete_triggered(&mut self) {
        let struck = std::mem::take(&mut self.faults.aims.lock().struck);
        struck.into_iter().for_each(|(node, harm, for_ms)| self.harm(node, harm, for_ms));
        let held = self.faults.aims.lock().held.take();
        held.into_iter().for_each(|(node, hold)| self.during_hold(node, hold));
        let Some(node) = self.faults.strikes.hit_at_event.lock().take() else { return };
        let mut faults = self.plan.events.iter().map(|event| event.fault);
        let Some((harm, for_ms)) = faults.find_map(|fault| match fault {
            Fault::AtEvent { harm, for_ms, .. } => Some((harm, for_ms)),
            _ => None,
        }) else {
            return;
        };
        self.faults.strikes.is_event_fault_armed = false;
        self.harm(node, harm, for_ms);
    }

    /// Injects the faults that are planned while an operation of a node is held.
    fn during_hold(&mut self, node: usize, hold: HoldPlan) {
        let now_ms = self.world.elapsed().as_millis() as u64;
        let shared =
            (0..self.plan.shared.map_or(0, |shared| shared.partitions)).map(|index| (Topic::Shared, index));
        let partitions = shared.chain((0..self.plan.partitions).map(|index| (Topic::History, index)));
        let faults = match hold.meanwhile {
            Meanwhile::Crash => vec![aimed(node, Harm::Process, 200)],
            Meanwhile::Power => vec![aimed(node, Harm::Power, 200)],
            Meanwhile::Cut => vec![aimed(node, Harm::Cut, hold.for_ms + self.plan.session_ms / 2)],
            Meanwhile::Trim => partitions
                .map(|(topic, partition)| match topic {
                    Topic::Shared => Fault::TrimShared { partition },
                    _ => Fault::Trim { partition },
                })
                .collect(),
            Meanwhile::Reassign => {
                partitions.map(|(topic, partition)| Fault::Move { topic, partition, drawn: now_ms }).collect()
            }
            _ => Vec::new(),
        };
        let events = faults.into_iter().map(|fault| Event::at(now_ms + hold.for_ms / 8, fault)).collect();
        let events = Plan { events, ..Plan::clone(self.plan) }.without_misfits().events;
        let is_void = events.is_empty() || hold.meanwhile == Meanwhile::Cut && self.plan.nodes == 1;
        if is_void && hold.meanwhile != Meanwhile::Nothing {
            self.miss();
        }
        events.into_iter().for_each(|event| self.inject(event.at_ms, event.fault));
    }

    /// Injects the fault that does `harm` to a node, starting now.
    pub(crate) fn harm(&mut self, node: usize, harm: Harm, for_ms: u64) {
        self.note_deviation(&format!("hits {}", self.plan.host(node)));
        let now = self.world.elapsed().as_millis() as u64;
        self.inject(now, aimed(node, harm, for_ms));
    }

    /// Empties the first segment of every partition that has a recovery point. Without a recovery point, the
    /// broker cannot distinguish damage from a torn tail.
    pub(crate) fn damage(&mut self, node: usize) {
        let (world, name) = (self.world, name(node));
        let text = world.read_file(&name, checkpoint::RECOVERY_POINT_FILE).unwrap_or_default();
        let offsets = String::from_utf8(text).ok().and_then(|text| checkpoint::parse(&text));
        let places = offsets.unwrap_or_default().into_keys().filter(|(topic, _)| topic != METADATA_TOPIC);
        for (topic, index) in places {
            let path = format!("{topic}-{index}/00000000000000000000.log");
            if world.empty_file(&name, &path) {
                self.note_damage(node, &path);
            }
        }
    }

    /// Restarts the active controller, and splits the other nodes into two halves that can reach it but not
    /// each other. [`advance_split_vote`](Self::advance_split_vote) continues the fault.
    pub(crate) async fn split_vote(&mut self, for_ms: u64) {
        let controls =
            self.cluster.quorum().into_iter().filter_map(|(node, view)| Some((view.controls?, node)));
        let Some((epoch, asked)) = controls.max() else { return self.miss() };
        let others: Vec<usize> = (1..=self.plan.nodes).filter(|node| *node != asked).collect();
        let (left, right) = others.split_at(others.len() / 2);
        self.block_between(left, right, for_ms);
        self.down(asked, Crash::Process).await;
        self.cluster.boot(asked);
        let until = self.world.elapsed() + ELECTION;
        self.cluster.outages.split =
            Some(Split { asked, epoch, halves: [left.to_vec(), right.to_vec()], for_ms, until });
    }

    /// Continues a `SplitVote` fault once the former controller has helped to elect another node.
    ///
    /// The former controller loses power, and restarts with links to the losing half only. If it granted its
    /// vote before the vote was durable, it now votes twice in one epoch.
    pub(crate) async fn advance_split_vote(&mut self) {
        let Some(split) = &self.cluster.outages.split else { return };
        let (asked, epoch) = (split.asked, split.epoch);
        let is_running = self.cluster.nodes[asked].downs == 0 && self.world.is_up(&name(asked));
        if !is_running || split.until < self.world.elapsed() {
            self.cluster.outages.split = None;
            return;
        }
        let leads = |view: &QuorumView| epoch < view.epoch && view.leader == Some(view.replica.node);
        let Some((elected, _)) = self.cluster.quorum().into_iter().find(|(_, view)| leads(view)) else {
            return;
        };
        let Some(split) = self.cluster.outages.split.take() else { return };
        if let Some(half) = split.halves.iter().find(|half| half.contains(&elected)) {
            self.crash(asked, Crash::Power).await;
            self.block_between(&[asked], half, split.for_ms);
            self.cluster.boot(asked);
        }
    }

    /// Blocks all links between two sets of nodes for `for_ms` milliseconds.
    fn block_between(&mut self, left: &[usize], right: &[usize], for_ms: u64) {
        let until = self.world.elapsed() + Duration::from_millis(for_ms);
        for (from, to) in
            left.iter().flat_map(|from| right.iter().flat_map(move |to| [(*from, *to), (*to, *from)]))
        {
            self.cluster.block(&name(from), &name(to), true);
            self.schedule(until, Action::Unblock(from, to));
        }
    }
}
