//! Keeps the status topic equal to what this worker runs.
//!
//! It compares the two again and again. So a status that was lost, or that a late worker has overwritten, is soon corrected.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
};

use super::Worker;
use crate::store::copies;
use crate::{
    Result, VERSION,
    store::status::{Change, Status, UNASSIGNED, Unit, topic_change, unit_change},
};

const COMPARE_EVERY: Duration = Duration::from_secs(2);
/// Reports that follow each other within this time are written together.
const PAUSE: Duration = Duration::from_millis(100);

impl<E: Env> Worker<E> {
    /// The statuses of what this worker runs.
    pub(crate) fn own_statuses(&self) -> BTreeMap<Unit, Status> {
        let generation = self.share.lock().generation;
        let status = |(state, trace): (&str, _), retained_bytes: Option<u64>| Status {
            state: state.into(),
            trace,
            worker_id: self.id().into(),
            generation,
            version: Some(VERSION.into()),
            retained_bytes,
        };
        let reports = self.reports.lock().clone();
        for ((name, _), report) in reports.iter().filter(|((_, task), _)| *task == Some(0)) {
            report.set_lasting(&copies::warnings(&self.notes(name), name));
        }
        reports
            .iter()
            .map(|(unit, report)| (unit.clone(), status(report.status(), report.retained_bytes())))
            .collect_tree()
    }
}

pub(super) async fn run<E: Env>(worker: &Worker<E>) {
    loop {
        worker.note("writing the status", publish(worker).await);
        worker.env.sleep(PAUSE).await;
        until(worker.env.next_tick(COMPARE_EVERY), worker.reported.notified()).await;
    }
}

pub(super) async fn publish<E: Env>(worker: &Worker<E>) -> Result<()> {
    worker.statuses.refresh().await?;
    worker.statuses.write(changes(worker)).await
}

fn changes<E: Env>(worker: &Worker<E>) -> Vec<Change> {
    let (own, stored, tidies) =
        (worker.own_statuses(), worker.statuses.last.lock().clone(), worker.share.lock().own.contains(&0));
    let exists = |(name, task): &Unit| {
        worker.configs.read(|configs| {
            configs.get(name).is_some_and(|(config, entry)| {
                task.is_none_or(|task| task < worker.task_count(config, entry))
            })
        })
    };
    let is_stored = |unit: &Unit, status: &Status| {
        stored
            .units
            .get(unit)
            .is_some_and(|known| *status == Status { generation: status.generation, ..known.clone() })
    };
    let mut changes: Vec<_> = own
        .iter()
        .filter(|(unit, status)| !is_stored(unit, status))
        .map(|(unit, status)| unit_change(unit, Some(status)))
        .collect();
    for (unit, status) in stored.units.iter().filter(|(unit, _)| !own.contains_key(unit)) {
        let was_own = status.worker_id == worker.id();
        if (was_own || tidies) && !exists(unit) {
            changes.push(unit_change(unit, None));
        } else if was_own && status.state != UNASSIGNED {
            changes.push(unit_change(
                unit,
                Some(&Status {
                    state: UNASSIGNED.into(),
                    trace: None,
                    retained_bytes: None,
                    ..status.clone()
                }),
            ));
        }
    }
    let reports = worker.reports.lock().clone();
    for ((name, task), report) in reports.iter().filter(|_| worker.config.all.flag("topic.tracking.enable")) {
        let new = report
            .take_topics()
            .into_iter()
            .map(|topic| (name.clone(), topic))
            .filter(|pair| !stored.topics.contains(pair));
        changes.extend(new.map(|pair| topic_change(&pair, Some((task.unwrap_or(0), worker.env.wall().0)))));
    }
    changes
}
