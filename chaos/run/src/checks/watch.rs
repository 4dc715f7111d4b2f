//! The checks that see every step of a broker.

use std::sync::Arc;

use ottla_sim::{World, observer::Step};
use parking_lot::{Mutex, MutexGuard};

use super::{
    decisions::{Brokers, DecisionChecks, Decisions, Findings},
    position::FilePosition,
    probes::{Probe, Probes},
    scope::Scope,
    share_state::StateWrites,
    writes::Writes,
};
use crate::{
    cluster::Cluster,
    excuses::{ErrorLines, Excuses},
    logs,
    plan::Plan,
};

/// What the checks have seen of the steps so far.
pub(crate) struct Watch {
    pub(crate) writes: Writes,
    pub(crate) share_state: StateWrites,

    pub(crate) excuses: Excuses,
    pub(crate) errors: ErrorLines,
    pub(crate) probes: Probes,
    pub(crate) scope: Scope,
    pub(crate) decisions: Decisions,
    pub(crate) findings: Findings,
}

impl Watch {
    /// The checks of decisions, with the evidence that they need.
    pub(crate) fn decision_checks(&mut self) -> DecisionChecks<'_> {
        let Watch { decisions, writes, excuses, scope, findings, probes, .. } = self;
        DecisionChecks { decisions, writes, excuses, scope, findings, probes }
    }

    /// Checks and records a step of a broker.
    pub(crate) fn note_step(&mut self, world: &World, node: usize, disk: Option<&Arc<str>>, step: Step<'_>) {
        let now = world.elapsed();
        self.decision_checks().check_step(world, node, step);
        match (step, disk) {
            (Step::Write { path, inode, at, bytes }, Some(disk)) => {
                let place = FilePosition { disk: disk.clone(), path: path.clone(), inode, position: at };
                self.writes.written(node, &place, bytes, now);
                self.writes.note_local_start(world, node, path, bytes);
                self.share_state.written(path, bytes, now);
            }
            (Step::Rename { from, to }, Some(disk)) => {
                self.writes.renamed(node, disk, from, to);
                self.writes.note_truncation(node, from, now);
                self.excuses.disks.replaced(node, from);
            }
            (Step::Truncate { path, .. } | Step::Remove(path), _) => {
                self.writes.note_truncation(node, path, now)
            }
            (Step::Blocked { task, path }, _) => self.errors.blocked(&self.excuses, node, task, path),
            (Step::Log(line), _) => {
                let id = logs::LINE_ID.get();
                self.probes.reach(Probe::Logged(line.source), now);
                self.excuses.elections.logged(id, &line.text);
                self.errors.logged(&self.excuses, node, id, line);
            }
            _ => {}
        }
    }
}

/// The watch, which the observer of the world shares with the periodic checks.
#[derive(Clone)]
pub(crate) struct SharedWatch(Arc<Mutex<Watch>>);

impl SharedWatch {
    pub(crate) fn new(plan: &Plan, cluster: &Cluster<'_>) -> SharedWatch {
        let mut decisions = Decisions::new(plan);
        decisions.brokers = Brokers::new(cluster.nodes.iter().map(|node| &node.served));
        SharedWatch(Arc::new(Mutex::new(Watch {
            writes: Writes::default(),
            share_state: StateWrites::default(),
            excuses: Excuses::new(plan),
            errors: ErrorLines::default(),
            probes: Probes::default(),
            scope: Scope::new(plan),
            decisions,
            findings: Findings::default(),
        })))
    }

    /// Locks the watch. The caller must not let a node take a step while it holds the lock.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Watch> {
        self.0.lock()
    }
}
