//! Runs the steps of a plan's operator in order: admin requests, and actions on machines.

mod members;

use std::{collections::VecDeque, time::Duration};

use ottla_sim::Crash;

use self::members::Removal;
use super::{Nemesis, action::Action, backups::Backup};
use crate::{
    cluster::Membership,
    common::{hosts::OPERATOR, slot::Slot},
    plan::{OperatorStep, Plan, WrongVoters},
    workloads::{
        operator::Operation,
        procedures::{Procedure, members::RemovalRequest},
    },
};

/// The cluster forms and its topics are created before this time.
const START: Duration = Duration::from_millis(1_500);
/// How long a node gets to shut down gracefully before it is killed.
const STOP_MS: u64 = 1_000;

/// A part of a step.
#[derive(Clone, Copy)]
enum Task {
    Act(Action),
    /// Waits for the given milliseconds.
    Wait(u64),
    /// Sends the requests of the step with this number.
    Request(usize, OperatorStep),
    SetMembership(usize, Membership),
    /// Decides on the next stage of a node's removal.
    Remove(Removal),
    RequestRemoval(usize, RemovalRequest),
    /// Configures the next start of a node with wrong voters.
    Misconfigure(usize, WrongVoters),
    BackUp(usize),
    Restore {
        node: usize,
        starts_first: bool,
    },
    /// Waits until the last fault is over. If the cluster does not become healthy, the remaining tasks are
    /// skipped.
    AwaitCalm,
}

/// The operator's remaining tasks.
pub(crate) struct Chain {
    tasks: VecDeque<Task>,
    /// No task begins before this time.
    resumes_at: Duration,
    /// Filled when the requests in flight have ended, with whether they succeeded.
    requests: Option<Slot<bool>>,
    /// The last requests were refused, or timed out.
    has_failed: bool,
    /// A description of the last requests, for the report of their failure.
    purpose: String,
    backup: Option<Backup>,
    /// The steps that were skipped or not completed, each with the reason.
    pub(crate) incomplete: Vec<String>,
}

impl Chain {
    pub(crate) fn new(plan: &Plan) -> Chain {
        let mut tasks = VecDeque::new();
        let mut incomplete = Vec::new();
        for (at, step) in plan.operator.iter().enumerate() {
            if plan.fits_step(*step) {
                tasks.extend(tasks_of(plan, at + 1, *step));
            } else {
                incomplete.push(format!("{step:?} does not fit this plan"));
            }
        }
        Chain {
            tasks,
            resumes_at: START,
            requests: None,
            has_failed: false,
            purpose: String::new(),
            backup: None,
            incomplete,
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.tasks.is_empty() && self.requests.is_none()
    }
}

fn tasks_of(plan: &Plan, number: usize, step: OperatorStep) -> Vec<Task> {
    let request = Task::Request(number, step);
    let while_stopped = |node: usize, task: Task| {
        vec![
            Task::Act(Action::Stop(node)),
            Task::Wait(STOP_MS),
            Task::Act(Action::Down(node, Crash::Process)),
            task,
            Task::Act(Action::Up(node)),
        ]
    };
    match step {
        OperatorStep::Wait { for_ms } => vec![Task::Wait(for_ms)],
        OperatorStep::Drain { .. } | OperatorStep::Replicate { .. } | OperatorStep::Reconfigure { .. } => {
            vec![request]
        }
        OperatorStep::AddNode { .. } => members::addition(plan, number, step),
        OperatorStep::RemoveNode { node, gives_up } => vec![Task::Remove(Removal::new(node, gives_up))],
        OperatorStep::ChangeCleanup { .. }
        | OperatorStep::AddPartition
        | OperatorStep::Finalize { node: 0, .. } => vec![request],
        OperatorStep::MoveAndBack { node, .. } | OperatorStep::Finalize { node, .. } => {
            while_stopped(node, request)
        }
        OperatorStep::ResetFlush => {
            let mut tasks = vec![Task::AwaitCalm, request, Task::Wait(plan.checkpoint_ms + 1_500)];
            tasks.extend((1..=plan.nodes).map(|node| Task::Act(Action::Down(node, Crash::Power))));
            tasks.extend((1..=plan.nodes).map(|node| Task::Act(Action::Up(node))));
            tasks
        }
        OperatorStep::Misconfigure { node, voters, for_ms } => {
            let mut tasks = vec![Task::Misconfigure(node, voters)];
            tasks.extend(while_stopped(node, Task::Wait(0)));
            tasks.extend([
                Task::Wait(for_ms),
                Task::Act(Action::Down(node, Crash::Process)),
                Task::Act(Action::Up(node)),
            ]);
            tasks
        }
        OperatorStep::BackUpAndRestore { node, for_ms, starts_first, keeps_running } => {
            let back_up = Task::BackUp(node);
            let mut tasks = if keeps_running { vec![back_up] } else { while_stopped(node, back_up) };
            tasks.extend([Task::Wait(for_ms), Task::Restore { node, starts_first }]);
            tasks
        }
        OperatorStep::ReplaceDisk { node, for_ms } => {
            vec![Task::Act(Action::LoseDisk(node)), Task::Wait(for_ms), Task::Act(Action::Up(node))]
        }
        OperatorStep::RemoveVoter { node } => {
            vec![Task::Act(Action::Operate(Operation::RemoveVoter(node as i32)))]
        }
    }
}

impl Nemesis<'_, '_> {
    /// Begins the operator's next task, if the last one has ended.
    pub(crate) async fn advance_chain(&mut self) {
        let now = self.world.elapsed();
        let chain = &mut self.faults.chain;
        if chain.requests.as_ref().is_some_and(|slot| slot.lock().is_none()) || now < chain.resumes_at {
            return;
        }
        if let Some(slot) = chain.requests.take() {
            chain.has_failed = *slot.lock() == Some(false);
            if chain.has_failed {
                chain.incomplete.push(format!("{} was refused or ran out of time", chain.purpose));
            }
        }
        let Some(task) = chain.tasks.pop_front() else { return };
        match task {
            Task::Act(action) => self.schedule(now, action),
            Task::Wait(ms) => self.faults.chain.resumes_at = now + Duration::from_millis(ms),
            Task::Request(number, step) => self.begin_requests(number, step),
            Task::SetMembership(node, membership) => self.cluster.nodes[node].membership = membership,
            Task::Remove(removal) => self.advance_removal(removal),
            Task::RequestRemoval(node, request) => self.request_removal(node, request),
            Task::Misconfigure(node, voters) => self.misconfigure(node, voters),
            Task::BackUp(node) => self.faults.chain.backup = self.back_up(node),
            Task::Restore { node, starts_first } => {
                let Some(backup) = self.faults.chain.backup.take() else { return self.soften() };
                if Box::pin(self.restore(node, backup)).await {
                    self.start_restored(node, starts_first);
                }
            }
            Task::AwaitCalm => self.await_calm(),
        }
    }

    fn begin_requests(&mut self, number: usize, step: OperatorStep) {
        self.world.trace("plan", format_args!("{step:?}"));
        self.faults.chain.purpose = format!("{step:?}");
        self.spawn_procedure(number, move |procedure| procedure.carry_out(step));
    }

    /// Sends requests from the operator's node. The next task waits until they have ended.
    fn spawn_procedure<F>(&mut self, number: usize, requests: impl FnOnce(Procedure) -> F + Send + 'static)
    where
        F: Future<Output = bool> + Send + 'static,
    {
        let env = self.faults.operator.clone();
        let plan = Plan::clone(self.plan);
        let notebook = self.clients.notebook.clone();
        let ended: Slot<bool> = Slot::default();
        self.faults.chain.requests = Some(ended.clone());
        self.world.spawn(OPERATOR, async move {
            let procedure = Procedure::new(env, &plan, notebook, number);
            let has_succeeded = requests(procedure).await;
            *ended.lock() = Some(has_succeeded);
        });
    }

    /// Gives a node wrong voters for its next start, but only if its log already has the voters. Otherwise
    /// the node would correctly form a separate cluster, as its settings say.
    fn misconfigure(&mut self, node: usize, voters: WrongVoters) {
        if self.cluster.quorum().iter().any(|(of, view)| *of == node && view.members.is_formed) {
            self.cluster.nodes[node].wrong_voters = Some(voters);
        } else {
            self.soften();
        }
    }

    fn start_restored(&mut self, node: usize, starts_first: bool) {
        let now = self.world.elapsed();
        for other in (1..=self.plan.nodes).filter(|other| starts_first && *other != node) {
            self.schedule(now, Action::Down(other, Crash::Process));
            self.schedule(now + Duration::from_millis(300 * other as u64), Action::Up(other));
        }
        self.schedule(now, Action::Up(node));
    }

    fn await_calm(&mut self) {
        let has_ailments = {
            let watch = self.checker.watch.lock();
            (1..=self.plan.nodes).any(|node| watch.excuses.disks.is_faulty(node))
        };
        let has_faults = !self.faults.timeline.is_empty();
        if !has_faults && !has_ailments && self.is_calm() {
            return;
        }
        if has_faults || self.world.elapsed() < Duration::from_secs(self.plan.seconds) {
            self.faults.chain.tasks.push_front(Task::AwaitCalm);
        } else {
            self.faults.chain.tasks.clear();
            let why = "ResetFlush and any later steps were skipped, because the cluster was not healthy";
            self.faults.chain.incomplete.push(why.to_owned());
        }
    }
}
