//! Simulates any number of partitions, through one partition of each kind.

use std::{collections::BTreeMap, thread, time::Duration};

use parking_lot::Mutex;

use crate::{
    cluster::{Cluster, Partition},
    effect::Effect,
    kinds,
    plan::Plan,
    run::{Outcome, run},
};

/// The kinds in one run. More would leave cores idle, and fewer would start more clusters.
const KINDS_PER_RUN: usize = 50;

/// How many runs each kind gets, and how many run at a time.
#[derive(Clone, Copy)]
pub(crate) struct Effort {
    pub(crate) runs: u64,
    pub(crate) jobs: usize,
}

/// The effects that any run has shown, each with the index of the first such plan.
pub(crate) type Effects = BTreeMap<Effect, usize>;

pub(crate) struct Simulated {
    pub(crate) plans: Vec<Plan>,
    pub(crate) quorum: Effects,
    /// The longest pause of a partition that does not stop.
    pub(crate) pause: Duration,
    of_kinds: Vec<Effects>,
    kinds: Vec<usize>,
}

impl Simulated {
    pub(crate) fn new(
        cluster: &Cluster,
        partitions: &[Partition],
        effort: Effort,
    ) -> Result<Simulated, String> {
        let (examples, kinds) = kinds::reduce(cluster, partitions);
        // A cluster without topics still has a quorum.
        let firsts = (0..examples.len().max(1)).step_by(KINDS_PER_RUN);
        let runs: Vec<(usize, Plan)> = firsts
            .flat_map(|first| (1..=effort.runs).map(move |seed| (first, seed)))
            .map(|(first, seed)| {
                let chunk = &examples[first..examples.len().min(first + KINDS_PER_RUN)];
                (first, kinds::plan(cluster, chunk, seed))
            })
            .collect();
        let outcomes = in_parallel(effort.jobs, &runs, |(_, plan)| outcome_of(plan));
        let (mut quorum, mut pause) = (Effects::new(), Duration::ZERO);
        let mut of_kinds = vec![Effects::new(); examples.len()];
        for (plan, ((first, _), outcome)) in runs.iter().zip(outcomes).enumerate() {
            let outcome = outcome?;
            add(&mut quorum, &outcome.quorum, plan);
            for (effects, partition) in of_kinds[*first..].iter_mut().zip(&outcome.partitions) {
                add(effects, &partition.effects, plan);
                if !partition.effects.iter().any(|effect| effect.is_stop()) {
                    pause = pause.max(partition.pause);
                }
            }
        }
        let plans = runs.into_iter().map(|(_, plan)| plan).collect();
        Ok(Simulated { plans, quorum, pause, of_kinds, kinds })
    }

    /// The effects on the partition with this index.
    pub(crate) fn effects(&self, partition: usize) -> &Effects {
        &self.of_kinds[self.kinds[partition]]
    }

    pub(crate) fn kinds(&self) -> usize {
        self.of_kinds.len()
    }
}

fn add(effects: &mut Effects, shown: &[Effect], plan: usize) {
    for effect in shown {
        effects.entry(*effect).or_insert(plan);
    }
}

/// Runs a plan. A run without an outcome ends the rehearsal, since nothing is known about its partitions.
pub(crate) fn outcome_of(plan: &Plan) -> Result<Outcome, String> {
    let failed =
        |why: String| format!("the simulation failed: {why}. Please report this, with its plan:\n{plan}");
    run(plan, 0).map(|(outcome, _)| outcome).map_err(failed)
}

/// Maps items on several threads, and keeps their order.
pub(crate) fn in_parallel<I: Sync, T: Send>(
    jobs: usize,
    items: &[I],
    work: impl Fn(&I) -> T + Sync,
) -> Vec<T> {
    let (waiting, done) = (Mutex::new(items.iter().enumerate()), Mutex::new(BTreeMap::new()));
    let worker = || {
        loop {
            let Some((at, item)) = waiting.lock().next() else { return };
            let result = work(item);
            done.lock().insert(at, result);
        }
    };
    thread::scope(|scope| (0..jobs.max(1).min(items.len())).for_each(|_| drop(scope.spawn(worker))));
    done.into_inner().into_values().collect()
}
