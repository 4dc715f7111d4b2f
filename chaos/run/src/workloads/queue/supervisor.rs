//! Starts the clients of a queue, and crashes its workers.

use std::time::Duration;

use ottla_sim::{Crash, World, draw::Stream};

use super::{Queue, operator, worker};
use crate::{
    plan::QueuePlan,
    workloads::{notebook::Notebook, target::Target},
};

const OPERATOR: &str = "queue-operator";
/// While a queue with long locks is drained, its workers crash this often. That must free every record that is still locked.
const DRAINING_CRASHES: Duration = Duration::from_secs(12);

pub(crate) struct Supervisor {
    world: World,
    queue: Queue,
    to: Target,
    notebook: Notebook,
    draws: Stream,
    /// When each worker crashes next.
    crashes: Vec<Duration>,
    is_draining: bool,
}

fn name(worker: usize) -> String {
    format!("q{worker}")
}

impl Supervisor {
    pub(crate) fn new(world: &World, queue: Queue, to: Target, notebook: &Notebook) -> Supervisor {
        let (world, notebook, draws) = (world.clone(), notebook.clone(), world.draws("queue workers"));
        Supervisor { world, queue, to, notebook, draws, crashes: Vec::new(), is_draining: false }
    }

    /// The nodes of the workers and of the operator.
    pub(crate) fn names(plan: QueuePlan) -> impl Iterator<Item = String> {
        (0..plan.workers).map(name).chain([OPERATOR.to_owned()])
    }

    pub(crate) fn start(&mut self) {
        let env = self.world.boot(OPERATOR);
        self.world.spawn(OPERATOR, operator::operate(env, self.queue.clone(), self.to.clone()));
        self.crashes = (0..self.queue.plan.workers).map(|worker| self.boot(worker)).collect();
    }

    /// Stops crashing the workers.
    pub(crate) fn stop(&mut self) {
        self.crashes.clear();
    }

    /// Starts a worker, and returns when it is to crash.
    fn boot(&mut self, number: usize) -> Duration {
        let (name, plan, now) = (name(number), self.queue.plan, self.world.elapsed());
        let (env, notebook) = (self.world.boot(&name), self.notebook.named(&name));
        self.world.spawn(&name, worker::work(env, number, self.queue.clone(), self.to.clone(), notebook));
        match (self.is_draining, plan.restart_ms) {
            (true, _) if plan.has_long_locks() => now + DRAINING_CRASHES,
            (true, _) | (false, 0) => Duration::MAX,
            (false, ms) => now + Duration::from_millis(1_000 + self.draws.below(4 * ms)),
        }
    }

    /// Crashes and restarts the workers that are due.
    pub(crate) async fn supervise(&mut self, is_cut_off: impl Fn(&str) -> bool) {
        let has_long_locks = self.queue.plan.has_long_locks();
        if !self.is_draining && self.queue.board().is_draining {
            self.is_draining = true;
            self.crashes.fill(if has_long_locks { Duration::ZERO } else { Duration::MAX });
        }
        for number in 0..self.crashes.len() {
            if self.crashes[number] <= self.world.elapsed() {
                // After a power loss, or behind a blocked link, the connections stay silent. Only the end of their locks then
                // frees the worker's records.
                if has_long_locks && is_cut_off(&name(number)) {
                    continue;
                }
                let how =
                    if !has_long_locks && self.draws.below(2) == 0 { Crash::Power } else { Crash::Process };
                self.world.crash(&name(number), how).await;
                self.queue.board().joined.remove(&number);
                self.crashes[number] = self.boot(number);
            }
        }
    }
}
