//! Checks that each component reacts within its deadline: OVERDUE. A deadline restarts whenever a fault
//! begins or ends.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_broker::{
    Running,
    inspect::{QuorumView, ReplicaState},
};
use ottla_chaos_check::Violation;
use ottla_core::{config::is_tiered, controller::Image, transaction::Status};

use super::{Checker, model::coordinators::is_complete, probes::Probe};
use crate::{
    cluster::Cluster,
    common::{hosts::name, settings::config},
    plan::{Oracle, Plan, Topic},
    workloads::group::GROUP,
};

/// How often the duties are sampled.
const SAMPLE: Duration = Duration::from_millis(250);
/// A coordinator waits this long for the response to a marker before it sends another.
const MARKER_TIMEOUT: Duration = Duration::from_secs(10);

/// A component's pending task and its time limit. The description changes whenever the component makes progress.
type Duty = (String, Duration);

pub(crate) struct Deadlines {
    /// The time that messages, syncs and retries may add to any deadline.
    slack: Duration,
    /// The longest times after which a leader of the quorum resigns, a broker is fenced, a follower leaves the in-sync set, a member
    /// is removed, and a transaction is found to have timed out.
    resigning: Duration,
    fencing: Duration,
    shrinking: Duration,
    expiring: Duration,
    sweeping: Duration,
    sampled: Duration,
    /// Each node's incarnation at the last sample, if it served.
    processes: Vec<Option<u64>>,
    /// Since when each duty has been pending.
    pending: BTreeMap<String, Duration>,
}

impl Deadlines {
    pub(crate) fn new(plan: &Plan) -> Deadlines {
        let config = config(plan, 1);
        let time = |name: &str| Duration::from_millis(config.number(name) as u64);
        let losses_ms = if plan.lost_one_in == 0 { 0 } else { 6_000 };
        Deadlines {
            slack: Duration::from_millis(2_500 + 20 * plan.latency_ms + losses_ms),
            resigning: time("controller.quorum.fetch.timeout.ms") * 3 / 2,
            fencing: time("broker.session.timeout.ms"),
            shrinking: time("replica.lag.time.max.ms") * 3 / 2,
            expiring: time("group.consumer.session.timeout.ms"),
            sweeping: time("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
            sampled: Duration::ZERO,
            processes: Vec::new(),
            pending: BTreeMap::new(),
        }
    }

    pub(crate) fn restart(&mut self) {
        self.pending.clear();
    }

    /// Records the duties that are pending now, and fails if one is overdue.
    fn check(&mut self, now: Duration, duties: Vec<Duty>) -> Result<(), Violation> {
        let before = std::mem::take(&mut self.pending);
        let mut result = Ok(());
        for (duty, time) in duties {
            let since = before.get(&duty).copied().unwrap_or(now);
            if since + time + self.slack < now {
                result = Err(Violation::new(format!("OVERDUE: since {since:.3?}, {duty}")));
            }
            self.pending.insert(duty, since);
        }
        result
    }
}

impl Checker<'_> {
    pub(crate) fn check_deadlines(&mut self, cluster: &Cluster<'_>) {
        let now = self.world.elapsed();
        if self.plan.oracle == Oracle::Everything || now < self.deadlines.sampled + SAMPLE {
            return;
        }
        self.deadlines.sampled = now;
        let processes =
            cluster.nodes.iter().map(|node| node.served.lock().as_ref().map(|_| node.incarnation));
        let processes: Vec<Option<u64>> = processes.collect();
        if processes != self.deadlines.processes {
            self.deadlines.processes = processes;
            return self.deadlines.restart();
        }
        let (views, mut duties) = (cluster.quorum(), Vec::new());
        let healthy = self.enough_healthy(cluster).unwrap_or_default();
        let controller = views.iter().filter(|(node, _)| healthy.contains(node));
        let controller =
            controller.filter(|(_, view)| view.controls.is_some()).max_by_key(|(_, view)| view.controls);
        let (is_store_faulty, mut waiting) = (self.watch.lock().excuses.store.affects_any(), BTreeSet::new());
        for (node, view) in &views {
            let watch = self.watch.lock();
            let has_ended =
                cluster.nodes[*node].served.lock().as_ref().is_none_or(Running::has_lost_metadata);
            if cluster.outages.held.contains(node)
                || cluster.outages.disrupted.contains(&name(*node))
                || watch.excuses.disks.may_block(*node)
                || has_ended
            {
                continue;
            }
            let mut replicas =
                cluster.nodes[*node].served.lock().as_ref().map_or_else(Vec::new, Running::replicas);
            let has_remounted = self.world.has_remounted(&name(*node));
            let waits = |state: &&ReplicaState| {
                is_store_faulty && awaits_manifest(*node, &view.image, state, has_remounted)
            };
            waiting
                .extend(replicas.iter().filter(waits).map(|state| (state.topic.to_string(), state.index.0)));
            replicas.retain(|state| {
                watch.scope.is_checked(state.topic.as_str())
                    && !watch.excuses.disks.is_damaged(*node, &format!("{}-{}", state.topic, state.index))
            });
            duties.extend(self.resignation(cluster, *node, view));
            duties.extend(replicas.iter().filter_map(|state| unapplied(*node, &view.image, state)));
            if let Some((_, controller)) = controller.filter(|_| healthy.contains(node)) {
                duties.extend(replicas.iter().filter_map(|state| self.commit(*node, controller, state)));
            }
        }
        if let Some((node, view)) = controller {
            duties.extend(self.fencings(cluster, *node, view));
            duties.extend(self.coordinator_duties(&view.image, &healthy, &waiting));
        }
        self.note_leaderless(&views);
        let result = self.deadlines.check(now, duties);
        self.watch.lock().findings.note(self.world, result);
    }

    /// A leader of the quorum resigns when no majority fetches from it. A second process with a clone of a voter's disk may fetch under its id.
    fn resignation(&self, cluster: &Cluster<'_>, node: usize, view: &QuorumView) -> Option<Duty> {
        let voters = &view.members.voters;
        let reachable = voters.nodes().filter(|voter| !cluster.is_silent(voter.0 as usize, node)).count();
        let is_due = view.leader == Some(view.replica.node)
            && reachable <= voters.len() / 2
            && cluster.outages.copied.is_empty();
        is_due.then(|| {
            (
                format!("node {node} leads the quorum in epoch {} without hearing a majority", view.epoch),
                self.deadlines.resigning,
            )
        })
    }

    /// The controller fences the brokers whose heartbeats cannot reach it.
    fn fencings(&self, cluster: &Cluster<'_>, node: usize, view: &QuorumView) -> Vec<Duty> {
        let silent = view
            .image
            .brokers()
            .filter(|broker| !broker.is_fenced && cluster.is_silent(broker.node.0 as usize, node));
        let duty = |id| {
            format!(
                "node {node}, the controller in epoch {}, has not fenced b{id}, which is silent",
                view.epoch
            )
        };
        silent.map(|broker| (duty(broker.node), self.deadlines.fencing)).collect()
    }

    /// A leader's high watermark rises, because each follower either catches up or leaves the in-sync set.
    fn commit(&self, node: usize, controller: &QuorumView, state: &ReplicaState) -> Option<Duty> {
        let topic = controller.image.topic_by_id(state.topic_id)?;
        let placed = topic
            .partition(state.index)
            .filter(|placed| state.leads && placed.leader_epoch == state.epoch)?;
        let min_in_sync = controller.image.min_in_sync(topic, placed.replicas.len() - placed.adding.len());
        (state.high_watermark < state.log_end && min_in_sync <= placed.in_sync.len()).then(|| {
            let duty = format!(
                "node {node} has not committed offset {} of {}-{} in its partition epoch {}, with {:?} in sync and a controller in epoch {}",
                state.high_watermark, state.topic, state.index, placed.partition_epoch.0, placed.in_sync, controller.epoch
            );
            (duty, self.deadlines.shrinking)
        })
    }

    /// Coordinators end transactions and remove silent members, if every partition can commit.
    /// The partitions in `waiting` accept no marker yet.
    fn coordinator_duties(
        &self,
        image: &Image,
        healthy: &BTreeSet<usize>,
        waiting: &BTreeSet<(String, i32)>,
    ) -> Vec<Duty> {
        let can_commit = image.topics().all(|topic| {
            topic.indexed().all(|(index, p)| {
                image.min_in_sync(topic, p.replicas.len() - p.adding.len()) <= p.in_sync.len()
                    && p.in_sync.iter().all(|node| {
                        healthy.contains(&(*node as usize)) && !self.is_damaged(*node, topic, index)
                    })
                    && p.leader.is_some()
            })
        });
        // A new coordinator starts its timers again.
        let epochs = |topic: Topic| {
            let topic = image
                .topic(topic.name())
                .filter(|_| can_commit && is_complete(&self.models.partitions, topic))?;
            Some(topic.partitions.iter().map(|p| p.leader_epoch.0).collect::<Vec<_>>())
        };
        let (logs, mut duties) = (&self.models.coordinators, Vec::new());
        if let Some(epochs) = epochs(Topic::Transactions) {
            duties.extend(logs.transactions.states().filter_map(|(id, offset, state)| {
                let time = match state.status {
                    Status::Ongoing => {
                        Duration::from_millis(state.timeout_ms as u64) + self.deadlines.sweeping
                    }
                    Status::PrepareCommit | Status::PrepareAbort => {
                        let waits = |(topic, index): &(String, i32)| {
                            state
                                .partitions
                                .get(topic)
                                .is_some_and(|indexes| indexes.iter().any(|own| own.0 == *index))
                        };
                        (!waiting.iter().any(waits)).then_some(MARKER_TIMEOUT)?
                    }
                    Status::Empty | Status::CompleteCommit | Status::CompleteAbort => return None,
                };
                let status = state.status;
                Some((
                    format!(
                        "{id} stays {status:?} at offset {offset}, with coordinators in the epochs {epochs:?}"
                    ),
                    time,
                ))
            }));
        }
        if let Some(epochs) = epochs(Topic::Offsets) {
            let watch = self.watch.lock();
            // The groups of a scenario have other timeouts.
            for (group, member) in
                logs.groups.members().filter(|(group, _)| [GROUP, Topic::Shared.name()].contains(group))
            {
                let last_request_at = watch.decisions.checks.members.last_request_at(group, member);
                let duty = format!(
                    "{member} stays in group {group} without a request after {last_request_at:.3?}, with coordinators in the epochs {epochs:?}"
                );
                duties.push((duty, self.deadlines.expiring));
            }
        }
        duties
    }

    /// Marks the moment at which a transaction waits for a partition without a leader, so that a search aims faults at it.
    fn note_leaderless(&self, views: &[(usize, QuorumView)]) {
        let Some((_, view)) = views.iter().max_by_key(|(_, view)| view.replayed) else { return };
        for (_, _, state) in self.models.coordinators.transactions.states() {
            let waits = state.partitions.iter().any(|(topic, indexes)| {
                let mut placed =
                    indexes.iter().filter_map(|index| view.image.topic(topic)?.partition(*index));
                placed.any(|partition| partition.leader.is_none())
            });
            let probe = match state.status {
                Status::Ongoing => "an open transaction has a partition without a leader",
                _ => "a marker waits for a partition without a leader",
            };
            if waits {
                self.watch.lock().probes.reach(Probe::Race(probe), self.world.elapsed());
            }
        }
    }
}

/// Whether a replica of a tiered partition was elected, and accepts no write until it has read the manifest. It may be empty, or
/// on a volume that was mounted again.
pub(super) fn awaits_manifest(node: usize, image: &Image, state: &ReplicaState, has_remounted: bool) -> bool {
    let Some(topic) = image.topic_by_id(state.topic_id).filter(|topic| is_tiered(&topic.configs)) else {
        return false;
    };
    let leader = topic.partition(state.index).and_then(|placed| placed.leader);
    leader.is_some_and(|leader| leader.0 as usize == node)
        && !state.leads
        && (has_remounted || state.log_start == state.log_end)
}

/// A node must apply the metadata that it has replayed to its replicas. Returns the change that this replica
/// still lacks.
fn unapplied(node: usize, image: &Image, state: &ReplicaState) -> Option<Duty> {
    let placed =
        image.partition(state.topic_id, state.index).filter(|placed| placed.has_replica(node as i32));
    let what = match placed {
        None => "its removal".to_owned(),
        Some(placed) if state.epoch < placed.leader_epoch => {
            format!("the leader epoch {}", placed.leader_epoch)
        }
        Some(placed) if state.partition_epoch.is_some_and(|known| known < placed.partition_epoch.0) => {
            format!("the partition epoch {}", placed.partition_epoch.0)
        }
        Some(placed) => {
            let (topic, settled) =
                (image.topic_by_id(state.topic_id)?, placed.replicas.len() - placed.adding.len());
            let given = topic.configs.get("min.insync.replicas").and_then(|value| value.parse().ok());
            let in_force = given.unwrap_or(image.default_min_in_sync(settled) as usize).min(settled).max(1);
            state
                .min_in_sync
                .filter(|applied| *applied != in_force)
                .map(|_| format!("min.insync.replicas={in_force}"))?
        }
    };
    Some((
        format!("node {node} has replayed {what} for {}-{}, and not applied it", state.topic, state.index),
        Duration::ZERO,
    ))
}
