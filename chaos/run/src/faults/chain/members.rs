//! The operator's tasks for adding a node and for removing one permanently.

use ottla_sim::Crash;

use super::{STOP_MS, Task};
use crate::{
    cluster::Membership,
    faults::{Nemesis, action::Action},
    plan::{OperatorStep, Plan},
    workloads::procedures::members::RemovalRequest,
};

/// How many times, and how many milliseconds apart, the operator checks whether a removal can proceed.
const CHECKS_MAX: u32 = 40;
const CHECK_MS: u64 = 100;

/// The next stage of a removal.
#[derive(Clone, Copy, Debug)]
enum Stage {
    Drain,
    RemoveVote,
    Stop,
    /// All requests have been made.
    End,
}

/// The state of a node's removal, which follows the manual's steps.
#[derive(Clone, Copy, Debug)]
pub(super) struct Removal {
    node: usize,
    gives_up: bool,
    next: Stage,
    /// How many checks have found the cluster not ready for the next stage.
    checks: u32,
}

impl Removal {
    pub(super) fn new(node: usize, gives_up: bool) -> Removal {
        Removal { node, gives_up, next: Stage::Drain, checks: 0 }
    }

    fn then(self, next: Stage) -> Task {
        Task::Remove(Removal { next, checks: 0, ..self })
    }

    /// Returns the tasks that put the node back in service. A controller regains its vote through auto-join.
    fn undo(self) -> Vec<Task> {
        let mut tasks = restart_as(self.node, Membership::Member);
        tasks.push(Task::RequestRemoval(self.node, RemovalRequest::Uncordon));
        tasks
    }
}

fn restart_as(node: usize, membership: Membership) -> Vec<Task> {
    vec![
        Task::Act(Action::Down(node, Crash::Process)),
        Task::SetMembership(node, membership),
        Task::Act(Action::Up(node)),
    ]
}

/// Returns the tasks that start the last node and send the step's requests. A new voter then restarts with
/// auto-join enabled, like the other voters.
pub(super) fn addition(plan: &Plan, number: usize, step: OperatorStep) -> Vec<Task> {
    let votes = matches!(step, OperatorStep::AddNode { votes: true, .. });
    let mut tasks = restart_as(plan.nodes, if votes { Membership::ChangingVote } else { Membership::Member });
    tasks.push(Task::Request(number, step));
    if votes {
        tasks.extend(restart_as(plan.nodes, Membership::Member));
    }
    tasks
}

impl Nemesis<'_, '_> {
    /// Puts the tasks of a removal's next stage at the front of the queue.
    pub(super) fn advance_removal(&mut self, removal: Removal) {
        let node = removal.node;
        // Before the first stage, a recorded failure belongs to an earlier step.
        let has_failed =
            std::mem::take(&mut self.faults.chain.has_failed) && !matches!(removal.next, Stage::Drain);
        if self.cluster.nodes[node].membership == Membership::ChangingVote && has_failed {
            // The request may still be in flight.
            self.faults.losses.removal_at = Some(self.world.elapsed());
        }
        let tasks = match self.tasks_of_stage(removal) {
            _ if has_failed => removal.undo(),
            Some(tasks) => tasks,
            None if removal.checks < CHECKS_MAX => {
                vec![Task::Wait(CHECK_MS), Task::Remove(Removal { checks: removal.checks + 1, ..removal })]
            }
            None => {
                let why = format!("the removal of b{node} was undone, because the cluster was not ready");
                self.faults.chain.incomplete.push(why);
                removal.undo()
            }
        };
        for task in tasks.into_iter().rev() {
            self.faults.chain.tasks.push_front(task);
        }
    }

    /// Returns the tasks of the next stage, or `None` if the cluster is not ready for it.
    fn tasks_of_stage(&mut self, removal: Removal) -> Option<Vec<Task>> {
        let node = removal.node;
        let is_broker = self.plan.brokers().contains(&node);
        let request = |request| Task::RequestRemoval(node, request);
        let mut tasks = Vec::new();
        match removal.next {
            Stage::Drain if !self.plan.can_spare(&self.cluster.members(), node) => {
                let why = format!("the removal of b{node} was skipped, because the cluster needs it");
                self.faults.chain.incomplete.push(why);
            }
            Stage::Drain => {
                tasks.extend(is_broker.then_some(request(RemovalRequest::Drain)));
                tasks.push(removal.then(if self.plan.is_controller(node) {
                    Stage::RemoveVote
                } else {
                    Stage::Stop
                }));
            }
            // With another voter's disk lost, the remaining voters could lack a majority.
            Stage::RemoveVote if !self.is_quorum_healthy() => return None,
            Stage::RemoveVote => {
                tasks.push(Task::SetMembership(node, Membership::ChangingVote));
                tasks.extend([Action::Down(node, Crash::Process), Action::Up(node)].map(Task::Act));
                tasks.extend([request(RemovalRequest::RemoveVoter), removal.then(Stage::Stop)]);
            }
            // The registration of a broker that is starting could arrive after it was unregistered.
            Stage::Stop if self.cluster.nodes[node].served.lock().is_none() => return None,
            Stage::Stop => {
                tasks.extend([
                    Task::SetMembership(node, Membership::Absent),
                    Task::Act(Action::Stop(node)),
                    Task::Wait(STOP_MS),
                    Task::Act(Action::Down(node, Crash::Process)),
                    // This only ends the outage: an absent node does not start.
                    Task::Act(Action::Up(node)),
                ]);
                if removal.gives_up {
                    tasks.extend(removal.undo());
                } else if is_broker {
                    tasks.extend([request(RemovalRequest::Unregister), removal.then(Stage::End)]);
                }
            }
            Stage::End => {}
        }
        Some(tasks)
    }

    pub(super) fn request_removal(&mut self, node: usize, request: RemovalRequest) {
        self.world.trace("plan", format_args!("{request:?} b{node}"));
        self.faults.chain.purpose = format!("{request:?} b{node}");
        self.spawn_procedure(0, move |procedure| procedure.remove_node(node as i32, request));
    }
}
