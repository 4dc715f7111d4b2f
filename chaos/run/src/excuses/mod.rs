//! All reasons for which a run relaxes a check. Each covers only what its fault can explain: that node, that
//! partition, that time.

mod clocks;
mod disks;
mod elections;
mod error_lines;
mod relaxed;
mod store;

use std::{collections::BTreeMap, time::Duration};

use ottla_core::collect::CollectTree;

use crate::plan::Plan;

pub(crate) use self::{
    clocks::Clocks,
    disks::{DiskFault, Disks},
    elections::Elections,
    error_lines::ErrorLines,
    relaxed::{PROBE_PREFIX, Relaxed, sent_while_forgotten},
    store::StoreFaults,
};

/// What the faults of a run excuse.
#[derive(Default)]
pub(crate) struct Excuses {
    pub(crate) disks: Disks,
    pub(crate) clocks: Clocks,
    pub(crate) elections: Elections,
    pub(crate) store: StoreFaults,
    /// When each check was first relaxed.
    relaxed: BTreeMap<Relaxed, Duration>,
    now: Duration,
}

impl Excuses {
    pub(crate) fn new(plan: &Plan) -> Excuses {
        let relaxed = Relaxed::by_plan(plan).map(|relaxed| (relaxed, Duration::ZERO)).collect_tree();
        Excuses { elections: Elections::new(plan.unclean), relaxed, ..Excuses::default() }
    }

    /// Ends the excuses that have expired, and records those that are in force.
    pub(crate) fn advance(&mut self, now: Duration) {
        self.now = now;
        self.disks.advance(now);
        self.store.advance(now);
        let in_force = [
            (Relaxed::FaultyDisk, self.disks.has_ailments()),
            (Relaxed::DamagedFile, self.disks.has_damage()),
            (Relaxed::WrongClock, self.clocks.was_any_wrong()),
            (Relaxed::UncleanElection, self.elections.was_any_unclean()),
            (Relaxed::FaultyStore, self.store.affects_any()),
        ];
        in_force.into_iter().filter(|(_, is)| *is).for_each(|(relaxed, _)| self.note(relaxed));
    }

    /// The checks of a partition that faults of its replicas' nodes relax now.
    pub(crate) fn of_partition(&self, name: &str, replicas: &[i32]) -> impl Iterator<Item = Relaxed> + use<> {
        let has_replica = |is_on: &dyn Fn(usize) -> bool| replicas.iter().any(|node| is_on(*node as usize));
        let all = [
            (Relaxed::FaultyDisk, has_replica(&|node| self.disks.is_faulty(node))),
            (Relaxed::DamagedFile, has_replica(&|node| self.disks.is_damaged(node, name))),
            (Relaxed::WrongClock, Some(self.now) <= self.clocks.held_until(name)),
            (Relaxed::UncleanElection, self.elections.was_unclean(name)),
            (Relaxed::FaultyStore, has_replica(&|node| self.store.affects(node))),
        ];
        all.into_iter().filter_map(|(relaxed, is)| is.then_some(relaxed))
    }

    /// Notes that a check was relaxed.
    pub(crate) fn note(&mut self, relaxed: Relaxed) {
        self.relaxed.entry(relaxed).or_insert(self.now);
    }

    /// The relaxed checks, as probes of a verdict.
    pub(crate) fn probes(&self) -> impl Iterator<Item = (String, Duration)> {
        self.relaxed.iter().map(|(relaxed, at)| (format!("{PROBE_PREFIX}{}", relaxed.describe()), *at))
    }
}
