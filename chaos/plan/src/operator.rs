//! The part of a plan in which an operator changes the cluster, one step after the other, while the faults go on.

use ottla_sim::draw::{Draws, Stream};
use serde::{Deserialize, Serialize};

use super::{BrokerSetting, Fault, Flush, Plan, Setting, faults::pick};

/// The part of the steps' names before the dot.
pub(super) const NAME: &str = "operator";

/// The longest `for_ms` of a step.
const LONGEST_MS: u64 = 60_000;

/// A step of the operator. It begins when the one before it has ended. A step that does not [fit](Plan::fits_step) is skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs)]
pub enum OperatorStep {
    /// The operator does nothing.
    Wait { for_ms: u64 },
    /// A broker is drained while topics are created. After `for_ms`, one more topic is created, and the broker is uncordoned.
    /// An operator who `gives_up` cancels the drain at once.
    Drain { node: usize, for_ms: u64, gives_up: bool },
    /// A broker is stopped, and the shared topic, or else the history topic, is moved off it. After `for_ms`, the topic is moved
    /// back and the broker is started.
    MoveAndBack { node: usize, for_ms: u64 },
    /// The shared topic, or else the history topic, gets `count` replicas, and after `for_ms` the plan's
    /// number again. An operator who `gives_up` cancels the first change at once.
    Replicate { count: usize, for_ms: u64, gives_up: bool },
    /// A new topic gets settings and records. The settings are then reset, and the topic stays idle for
    /// `for_ms`.
    Reconfigure { for_ms: u64 },
    /// After the last fault, a new topic takes records without syncing them. Its `flush.messages` is reset, it stays idle until
    /// a checkpoint has passed, and all nodes lose power.
    ResetFlush,
    /// The files of a broker, which may be a voter, are copied. It is stopped for that unless it `keeps_running`. After `for_ms`,
    /// the copy replaces its disk. If it `starts_first`, the other nodes are down when it starts.
    BackUpAndRestore {
        node: usize,
        for_ms: u64,
        starts_first: bool,
        #[serde(default)]
        keeps_running: bool,
    },
    /// A voter is stopped, and started once with wrong settings for its quorum. After `for_ms`, it restarts with the right ones.
    Misconfigure { node: usize, voters: WrongVoters, for_ms: u64 },
    /// A node is down for `for_ms`, and gets an empty disk.
    ReplaceDisk { node: usize, for_ms: u64 },
    /// The shared topic gets this policy and retention, given as in [`SharedPlan`](super::SharedPlan). After `for_ms` they are
    /// reset to the brokers' defaults, and then the plan's are set again.
    ChangeCleanup { compact: bool, retained_ms: u64, retained_bytes: u64, for_ms: u64 },
    /// The shared topic gets one more partition, which its producers write to and its group must read.
    AddPartition,
    /// The cluster has started at the previous format version. The upgrade is finalized, and after `for_ms` once more. The
    /// broker `node` is stopped meanwhile, or none for 0.
    Finalize { node: usize, for_ms: u64 },
    /// A voter is removed, and joins again by itself.
    RemoveVoter { node: usize },
    /// The last node starts for the first time. If it `votes`, it is added as a voter. Then the partitions are balanced, which
    /// an operator who `gives_up` cancels at once.
    AddNode { votes: bool, gives_up: bool },
    /// A node is drained, removed from the voters, stopped and unregistered. An operator who `gives_up` before the last of
    /// these, or is refused, starts and uncordons it.
    RemoveNode { node: usize, gives_up: bool },
}

/// A mistake in the settings that name a node's quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WrongVoters {
    /// The node lists itself as the only voter.
    OnlyItself,
    /// It lists no voters and has no controller listener, as a standalone node.
    Standalone,
}

impl OperatorStep {
    /// The pause within the step, in milliseconds.
    pub fn for_ms(self) -> u64 {
        match self {
            OperatorStep::Wait { for_ms }
            | OperatorStep::Drain { for_ms, .. }
            | OperatorStep::MoveAndBack { for_ms, .. }
            | OperatorStep::Replicate { for_ms, .. }
            | OperatorStep::Reconfigure { for_ms }
            | OperatorStep::ChangeCleanup { for_ms, .. }
            | OperatorStep::Finalize { for_ms, .. }
            | OperatorStep::BackUpAndRestore { for_ms, .. }
            | OperatorStep::Misconfigure { for_ms, .. }
            | OperatorStep::ReplaceDisk { for_ms, .. } => for_ms,
            OperatorStep::ResetFlush | OperatorStep::AddPartition | OperatorStep::RemoveVoter { .. } => 0,
            OperatorStep::AddNode { .. } | OperatorStep::RemoveNode { .. } => 0,
        }
    }
}

/// Generates a step of one kind.
type Kind = fn(&mut Stream, &Plan) -> OperatorStep;

/// The kinds of steps in generated plans. A plan has each at most once.
const KINDS: &[Kind] = &[
    drain,
    move_and_back,
    replicate,
    reconfigure,
    |_, _| OperatorStep::ResetFlush,
    back_up_and_restore,
    replace_disk,
    remove_voter,
    change_cleanup,
    |_, _| OperatorStep::AddPartition,
    finalize,
    misconfigure,
];

fn any_node(draw: &mut Stream, plan: &Plan) -> usize {
    draw.range(1, plan.nodes as u64) as usize
}

/// Generates a duration that is usually long enough for compaction to remove a tombstone of the shared topic.
fn absence_ms(draw: &mut Stream, plan: &Plan) -> u64 {
    let compacted = plan.shared.filter(|shared| shared.compact && draw.below(4) != 0);
    let least_ms = compacted.map_or(0, |shared| shared.tombstone_ms + 2_500);
    (least_ms + draw.range(200, 2_000)).min(LONGEST_MS)
}

fn drain(draw: &mut Stream, plan: &Plan) -> OperatorStep {
    OperatorStep::Drain {
        node: any_node(draw, plan),
        for_ms: draw.below(2_000),
        gives_up: draw.below(4) == 0,
    }
}

fn move_and_back(draw: &mut Stream, plan: &Plan) -> OperatorStep {
    OperatorStep::MoveAndBack { node: any_node(draw, plan), for_ms: absence_ms(draw, plan) }
}

fn replicate(draw: &mut Stream, plan: &Plan) -> OperatorStep {
    let count = draw.range(plan.fewest_replicas() as u64, plan.nodes as u64) as usize;
    OperatorStep::Replicate { count, for_ms: pick(draw, &[10, 300, 2_000]), gives_up: draw.below(4) == 0 }
}

fn reconfigure(draw: &mut Stream, _: &Plan) -> OperatorStep {
    OperatorStep::Reconfigure { for_ms: draw.range(100, 2_000) }
}

fn back_up_and_restore(draw: &mut Stream, plan: &Plan) -> OperatorStep {
    let for_ms = absence_ms(draw, plan);
    let own = &mut Draws::new(plan.seed).stream("file backup", 0);
    OperatorStep::BackUpAndRestore {
        node: any_node(own, plan),
        for_ms,
        starts_first: draw.below(2) == 0,
        keeps_running: own.below(2) == 0,
    }
}

fn misconfigure(_: &mut Stream, plan: &Plan) -> OperatorStep {
    let draw = &mut Draws::new(plan.seed).stream("wrong voters", 0);
    OperatorStep::Misconfigure {
        node: draw.range(1, plan.voters() as u64) as usize,
        voters: pick(draw, &[WrongVoters::OnlyItself, WrongVoters::Standalone]),
        for_ms: draw.range(100, 3_000),
    }
}

fn replace_disk(draw: &mut Stream, plan: &Plan) -> OperatorStep {
    OperatorStep::ReplaceDisk { node: any_node(draw, plan), for_ms: draw.range(50, 1_500) }
}

fn remove_voter(draw: &mut Stream, plan: &Plan) -> OperatorStep {
    OperatorStep::RemoveVoter { node: draw.range(1, plan.voters() as u64) as usize }
}

/// Generates a cleanup change, which usually turns compaction on or off. Half of these steps set a retention
/// limit.
fn change_cleanup(draw: &mut Stream, plan: &Plan) -> OperatorStep {
    let is_compacted = plan.shared.is_some_and(|shared| shared.compact);
    let limit = draw.below(4);
    OperatorStep::ChangeCleanup {
        compact: if draw.below(4) == 0 { is_compacted } else { !is_compacted },
        retained_ms: if limit == 0 { draw.range(4_000, 6_000) } else { 0 },
        retained_bytes: if limit == 1 { draw.range(500, 8_000) } else { 0 },
        for_ms: draw.range(200, 4_000),
    }
}

fn finalize(draw: &mut Stream, plan: &Plan) -> OperatorStep {
    let node = if draw.below(2) == 0 { any_node(draw, plan) } else { 0 };
    OperatorStep::Finalize { node, for_ms: pick(draw, &[0, 300, 1_500]) }
}

/// Whether a fault may leave a node with files that are damaged or not its own.
pub(super) fn invalidates_backups(fault: Fault) -> bool {
    matches!(
        fault,
        Fault::Damage { .. }
            | Fault::Corrupt { .. }
            | Fault::Rot { .. }
            | Fault::BadSector { .. }
            | Fault::SwapDisks { .. }
    )
}

impl Plan {
    /// The lowest replication factor that the operator may set. With fewer replicas, the plan's guarantees
    /// would not hold.
    pub fn fewest_replicas(&self) -> usize {
        let raises_minimum = self.events.iter().any(|event| {
            matches!(
                event.fault,
                Fault::Configure { setting: Setting::MinInSync(_) }
                    | Fault::ConfigureBrokers { setting: BrokerSetting::MinInSync(_), .. }
            )
        });
        if raises_minimum || self.defaults.is_some() {
            return self.replicas();
        }
        self.min_in_sync.max(2).min(self.replicas())
    }

    /// Whether the operator can take a step in this cluster, and the checkers can verify the result.
    pub fn fits_step(&self, step: OperatorStep) -> bool {
        let nodes = 1..=self.nodes;
        let brokers = self.brokers();
        let broker_count = self.brokers().count();
        let fits = match step {
            OperatorStep::Wait { .. } | OperatorStep::Reconfigure { .. } => true,
            OperatorStep::AddNode { .. } => self.added_node().is_some(),
            OperatorStep::RemoveNode { node, .. } => self.removed_node() == Some(node),
            OperatorStep::Drain { node, .. } => brokers.contains(&node) && self.replicas() < broker_count,
            OperatorStep::MoveAndBack { node, .. } => {
                brokers.contains(&node) && self.fewest_replicas() < broker_count
            }
            OperatorStep::Replicate { count, .. } => {
                (self.fewest_replicas()..=broker_count).contains(&count) && count != self.replicas()
            }
            // The checkers of queues and of the bucket take the policy from the plan.
            OperatorStep::ChangeCleanup { .. } => {
                self.shared.is_some()
                    && self.queue.is_none()
                    && self.tiering.is_none()
                    && self.defaults.is_none()
            }
            // Those checkers also take the number of partitions from the plan.
            OperatorStep::AddPartition => {
                let is_in_use = self.shared.is_some_and(|shared| shared.producers > 0 && shared.members > 0);
                is_in_use && self.queue.is_none() && self.tiering.is_none()
            }
            // The previous format version has a lower default for `min.insync.replicas`.
            OperatorStep::Finalize { node, .. } => {
                (node == 0 || brokers.contains(&node)) && self.defaults.is_none()
            }
            OperatorStep::ResetFlush => self.flush == Flush::Each && self.checkpoint_ms <= 2_000,
            // The manual forbids an old copy of a dedicated controller.
            OperatorStep::BackUpAndRestore { node, .. } => {
                brokers.contains(&node) && self.voters() >= 3 && self.has_sound_backups()
            }
            // The voters in the node's own log override its settings.
            OperatorStep::Misconfigure { node, .. } => {
                (1..=self.voters()).contains(&node) && self.voters() >= 3 && self.has_sound_backups()
            }
            OperatorStep::ReplaceDisk { node, .. } => nodes.contains(&node),
            OperatorStep::RemoveVoter { node } => (1..=self.voters()).contains(&node) && self.voters() >= 3,
        };
        fits && self.nodes >= 3 && self.scenario.is_none()
    }

    /// Whether the policy and the retention of the shared topic change during the run.
    pub fn changes_cleanup(&self) -> bool {
        self.takes_step(|step| matches!(step, OperatorStep::ChangeCleanup { .. }))
    }

    /// Whether the shared topic gets another partition during the run.
    pub fn adds_partition(&self) -> bool {
        self.takes_step(|step| step == OperatorStep::AddPartition)
    }

    /// Whether the cluster starts at the previous format version.
    pub fn is_upgraded(&self) -> bool {
        self.takes_step(|step| matches!(step, OperatorStep::Finalize { .. }))
    }

    fn takes_step(&self, is_wanted: fn(OperatorStep) -> bool) -> bool {
        self.operator.iter().any(|step| is_wanted(*step) && self.fits_step(*step))
    }

    /// Whether a node's files are its own and undamaged, and hold all of its records.
    fn has_sound_backups(&self) -> bool {
        self.tiering.is_none() && !self.events.iter().any(|event| invalidates_backups(event.fault))
    }

    /// Gives an operator to half of the cluster plans. Plans with a single fault get none, because they test
    /// progress while that fault lasts.
    pub(super) fn with_operator_by_chance(self) -> Plan {
        let is_chosen = Draws::new(self.seed).stream("has operator", 0).below(2) == 0;
        if is_chosen && self.events.len() > 1 { self.with_operator() } else { self }
    }

    /// Returns the plan with one to three steps that fit it.
    pub(super) fn with_operator(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("operator", 0);
        let mut fitting: Vec<OperatorStep> = KINDS.iter().map(|kind| kind(draw, &self)).collect();
        fitting.retain(|step| self.fits_step(*step));
        let mut chosen = Vec::new();
        for _ in 0..fitting.len().min(draw.range(1, 3) as usize) {
            let at = draw.below(fitting.len() as u64) as usize;
            chosen.push(fitting.remove(at));
        }
        // `ResetFlush` comes last, because it waits for the last fault, and the other steps should overlap
        // with the faults.
        chosen.sort_by_key(|step| *step == OperatorStep::ResetFlush);
        if !chosen.is_empty() {
            chosen.insert(0, OperatorStep::Wait { for_ms: draw.below(3_000) });
        }
        self.operator = chosen;
        self
    }

    /// The steps as settings: `operator.1`, `operator.2` and so on.
    pub(super) fn listed_steps(&self) -> Vec<(String, String)> {
        let mut listed = Vec::new();
        for (at, step) in self.operator.iter().enumerate() {
            listed.push((format!("{NAME}.{}", at + 1), ron::to_string(step).expect("a step can be written")));
        }
        listed
    }

    /// Replaces the step with this number, or adds a last one.
    pub(super) fn set_step(&mut self, number: &str, value: &str) -> Result<(), String> {
        let at = number.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
        let at = at.ok_or_else(|| format!("{NAME}.{number}: steps are numbered from 1, as in {NAME}.1"))?;
        let step: OperatorStep = ron::from_str(value)
            .map_err(|e| format!("{NAME}.{number}={value}: {}", crate::parse::reason(&e.code)))?;
        if step.for_ms() > LONGEST_MS {
            return Err(format!("{NAME}.{number}={value}: for_ms is {LONGEST_MS} at most"));
        }
        match self.operator.get_mut(at) {
            Some(old) => *old = step,
            None => self.operator.push(step),
        }
        Ok(())
    }

    /// Applies `--set operator=VALUE`.
    pub(super) fn set_operator(&mut self, value: &str) -> Result<(), String> {
        match value {
            "Generated" => *self = self.clone().with_operator(),
            "None" => self.operator.clear(),
            _ => return Err(format!("{NAME}={value}: it is Generated or None; name a step as in {NAME}.1")),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_listed_and_removed_one_by_one() {
        let steps = [("operator.1", "Wait(for_ms: 5)"), ("operator.2", "ResetFlush")];
        let plan = Plan::short(3).with(steps).expect("both are steps");
        assert_eq!(Plan::parse(&plan.to_string()).as_ref(), Ok(&plan));
        let less = plan.without_setting("operator.1").expect("it is a plan");
        assert_eq!(less.operator, [OperatorStep::ResetFlush]);
        assert!(plan.with([("operator.0", "ResetFlush")]).is_err());
        assert!(plan.with([("operator.1", "Wait(for_ms: 60001)")]).is_err());
    }
}
