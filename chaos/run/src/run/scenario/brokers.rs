//! Checks the cluster invariants for brokers that a scenario starts and stops by itself.

use std::{collections::BTreeMap, sync::Arc};

use ottla_broker::Running;
use ottla_sim::SimEnv;
use parking_lot::Mutex;

use super::Control;
use crate::{checks::invariants::Invariants, cluster::view::ClusterView, excuses::Elections};

#[derive(Default)]
struct State {
    /// Each running node, with the sequence number of its start.
    running: BTreeMap<usize, (u64, Running<SimEnv>)>,
    starts: u64,
    invariants: Invariants,
    elections: Elections,
}

/// The running nodes of one cluster.
#[derive(Clone, Default)]
pub struct Brokers(Arc<Mutex<State>>);

impl Brokers {
    /// Checks the invariants after each step of the run. Violations include the cluster's `name`.
    pub fn check_throughout(&self, run: &Control, name: &'static str) {
        let (state, world, mut checked_events) = (self.0.clone(), run.world().clone(), 0);
        run.check_throughout(move || {
            let events = world.trace_hash().1;
            if std::mem::replace(&mut checked_events, events) == events {
                return Ok(());
            }
            let State { running, invariants, elections, .. } = &mut *state.lock();
            let up = Vec::from_iter(running.iter().map(|(node, (start, running))| (*node, *start, running)));
            invariants
                .check(&ClusterView::at(&up), elections)
                .map_err(|violation| format!("{violation} (in {name})"))
        });
    }

    /// Adds a node that has started.
    pub fn add(&self, node: usize, running: Running<SimEnv>) {
        let state = &mut *self.0.lock();
        state.starts += 1;
        state.running.insert(node, (state.starts, running));
    }

    /// Removes a node that is about to crash. Drop the result only after that.
    pub fn remove(&self, node: usize) -> Option<Running<SimEnv>> {
        self.0.lock().running.remove(&node).map(|(_, running)| running)
    }

    /// Lets a partition, such as `orders-0`, lose committed records.
    pub fn excuse_unclean(&self, partition: String) {
        self.0.lock().elections.forced(partition);
    }

    /// Forgets what was committed, before a restore.
    pub fn forget(&self) {
        self.0.lock().invariants = Invariants::default();
    }
}
