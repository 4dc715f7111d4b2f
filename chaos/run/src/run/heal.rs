//! After the last fault: everything serves again within a bound.

use std::time::Duration;

use ottla_broker::{Running, inspect::ReplicaState};
use ottla_core::{
    controller::PartitionImage,
    types::{PartitionIndex, Uuid},
};
use ottla_sim::{disk::DiskFaults, net::LinkFaults};

use super::{Run, links, member_name, name};
use crate::{
    NO_PANIC,
    group::{self, REBALANCE},
    plan::Oracle,
    workload::{TOPIC, sent, slot, stuck},
};

/// How long a cluster has, once nothing goes wrong any more, to serve everything again.
pub(super) const HEAL: Duration = Duration::from_secs(60);
/// The same where it need not: who is stuck then mostly stays so.
pub(super) const HEAL_SOON: Duration = Duration::from_secs(15);

/// The reasons that a violation names.
const TOLD_REASONS: usize = 4;

/// The state of a partition and of its replicas.
fn in_words(p: &PartitionImage, states: &[(usize, ReplicaState)]) -> String {
    let mut words = p.leader.map_or("has no leader".to_owned(), |leader| format!("is led by b{leader}"));
    words += &format!(" in epoch {}, with {:?} of {:?} in sync", p.leader_epoch, p.in_sync, p.replicas);
    let lists = [
        ("eligible", &p.eligible),
        ("damaged", &p.damaged),
        ("being added", &p.adding),
        ("being removed", &p.removing),
    ];
    for (what, nodes) in lists.into_iter().filter(|(_, nodes)| !nodes.is_empty()) {
        words += &format!(", {nodes:?} {what}");
    }
    for (node, state) in states {
        words += &format!(", b{node} ends at {} in epoch {}", state.log_end, state.epoch);
    }
    words
}

impl Run<'_> {
    /// Ends all faults, and boots every node and member that is down.
    pub(super) async fn heal(&mut self) {
        self.world.trace("plan", format_args!("heal"));
        (self.outages.split, self.has_healed) = (None, true);
        self.deadlines.restart();
        self.strikes.missed += self.monitor.watch().aims.disarm();
        self.world.at_event(u64::MAX, |_, _| true);
        self.end_copies().await;
        self.world.set_link_faults(LinkFaults { loss: 0, ..links(self.plan) });
        self.tiering.iter_mut().for_each(|tiering| tiering.heal(self.world));
        self.outages.held.clear();
        for node in 1..=self.plan.nodes {
            self.world.release(&name(node));
            self.world.set_disk_faults(&name(node), DiskFaults::default());
            if !self.world.is_up(&name(node)) {
                self.boot(node);
            }
        }
        for member in 0..self.plan.members.len() {
            self.world.release(&member_name(member));
            if !self.world.is_up(&member_name(member)) {
                self.boot_member(member);
            }
        }
        for ((from, to), count) in std::mem::take(&mut self.outages.blocks) {
            if 0 < count {
                self.world.block(&from, &to, false);
            }
        }
    }

    /// Once faults are over, every partition has a leader, the preferred one where they are let lead again, and all
    /// replicas in sync, and every client goes on.
    pub(super) async fn serves_again(&mut self) -> Result<(), String> {
        // No leader is replaced before its session has ended.
        let soon = HEAL_SOON.max(Duration::from_millis(self.plan.session_ms + 5_000));
        let within = if self.plan.oracle == Oracle::Everything { soon } else { HEAL };
        let until = self.world.elapsed() + within;
        let marks = sent(&self.clients.histories);
        loop {
            self.watch_until(self.world.elapsed() + Duration::from_millis(100)).await?;
            let mut missing = self.missing(&marks);
            // A node whose sync still hangs seems healthy until it gives up its leadership.
            if missing.is_empty() && self.outages.slow_syncs_end <= self.world.elapsed() {
                return Ok(());
            }
            if !missing.is_empty() && until < self.world.elapsed() {
                if TOLD_REASONS + 1 < missing.len() {
                    let more = missing.split_off(TOLD_REASONS).len();
                    missing.push(format!("and {more} more"));
                }
                return Err(format!("STUCK: {within:?} after the last fault {}", missing.join("; ")));
            }
        }
    }

    /// A partition's replicas, by their nodes.
    fn states_of(&self, topic: Uuid, index: i32) -> Vec<(usize, ReplicaState)> {
        let mut states = Vec::new();
        for node in 1..=self.plan.nodes {
            let served = self.nodes[node].served.lock().expect(NO_PANIC);
            let all = served.as_ref().map_or_else(Vec::new, Running::replicas);
            states.extend(
                all.into_iter()
                    .filter(|s| (s.topic_id, s.index) == (topic, PartitionIndex(index)))
                    .map(|s| (node, s)),
            );
        }
        states
    }

    /// Returns the reasons why the cluster does not serve everything yet.
    fn missing(&self, marks: &[usize]) -> Vec<String> {
        let mut missing = Vec::new();
        let mut views = Vec::new();
        for node in 1..=self.plan.nodes {
            match &*self.nodes[node].served.lock().expect(NO_PANIC) {
                Some(running) => views.push(running.quorum()),
                None => missing.push(format!("node {node} does not serve")),
            }
        }
        let Some(newest) = views.iter().max_by_key(|view| view.replayed) else { return missing };
        for view in &views {
            if view.replica.node.0 as usize <= self.plan.voters() && !newest.members.voters.has(view.replica)
            {
                missing.push(format!("b{} is no voter with its present disk", view.replica.node));
            }
        }
        for topic in newest.image.topics() {
            for (index, p) in topic.partitions.iter().enumerate() {
                let is_moving = !p.adding.is_empty() || !p.removing.is_empty();
                let is_preferred = p.leader.map(|leader| leader.0) == p.replicas.first().copied();
                let is_led = p.leader.is_some() && (is_preferred || HEAL.as_secs() < self.plan.rebalance_s);
                if !is_led || p.in_sync.len() < p.replicas.len() || is_moving {
                    let states = self.states_of(topic.id, index as i32);
                    missing.push(format!("{}-{index} {}", topic.name, in_words(p, &states)));
                }
            }
        }
        missing.extend(stuck(&self.clients.histories, marks));
        missing
    }

    /// Once faults have stopped, the group becomes stable within its time-outs.
    pub(super) async fn settle_group(&mut self) -> Result<(), String> {
        if self.plan.members.is_empty() {
            return Ok(());
        }
        let up: Vec<usize> = (0..self.plan.members.len()).collect();
        let until = self.world.elapsed()
            + 3 * (Duration::from_millis(self.plan.group_session_ms) + REBALANCE)
            + Duration::from_secs(10);
        while !group::is_stable(&self.clients.group.lock().expect(NO_PANIC), &up, TOPIC, self.plan.partitions)
        {
            if until < self.world.elapsed() {
                return Err("UNSTABLE: the members do not share all partitions in time".into());
            }
            self.watch_until(self.world.elapsed() + Duration::from_millis(100)).await?;
        }
        for node in 1..=self.plan.nodes {
            self.replays(node).await?;
        }
        Ok(())
    }

    /// The coordinators of a node are the replay of their logs.
    async fn replays(&self, node: usize) -> Result<(), String> {
        let (result, mut taken) = slot();
        let (served, world) = (self.nodes[node].served.clone(), self.world);
        world.spawn(&name(node), async move {
            // The node is put back before anything else looks for it.
            let running = served.lock().expect(NO_PANIC).take();
            let verdict = match &running {
                Some(running) => running.verify_groups().await,
                None => Ok(()),
            };
            *served.lock().expect(NO_PANIC) = running;
            *result.lock().expect(NO_PANIC) = Some(verdict);
        });
        for _ in 0..1_000 {
            if let Some(verdict) = taken() {
                return verdict.map_err(|why| format!("REPLAY: node {node}: {why}"));
            }
            world.sleep(Duration::from_millis(10)).await;
        }
        Err("STUCK: the coordinators cannot be compared with their logs".into())
    }
}
