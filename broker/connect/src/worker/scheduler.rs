//! Starts and stops tasks, so that the worker runs those of its slots as the configuration topic has them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join;
use ottla_base::env::{Env, until};
use tokio_util::sync::CancellationToken;

use super::{Worker, placement::slot_of};
use crate::{
    store::{
        configs::{Request, Target},
        status::{PAUSED, RUNNING, Unit},
    },
    tasks::{self, Report, Spec},
};

/// How soon a worker sees a change that another has made.
const REFRESH_EVERY: Duration = Duration::from_secs(1);

struct Running {
    version: i64,
    target: Target,
    stop: CancellationToken,
    /// Also waits for the earlier instances of the task.
    ended: CancellationToken,
}

pub(super) struct Scheduler<E: Env> {
    worker: Arc<Worker<E>>,
    /// Those that were stopped stay until they have ended.
    running: BTreeMap<Unit, Running>,
    /// The offset of the last request that was acted on.
    seen: i64,
    starts: usize,
}

impl<E: Env> Scheduler<E> {
    pub(super) fn new(worker: Arc<Worker<E>>) -> Scheduler<E> {
        Scheduler { worker, running: BTreeMap::new(), seen: -1, starts: 0 }
    }

    pub(super) fn ignore_earlier_requests(&mut self) {
        self.seen =
            self.worker.configs.read(|configs| configs.requests.back().map_or(-1, |(offset, _)| *offset));
    }

    pub(super) async fn run(&mut self) {
        let worker = self.worker.clone();
        let refresh = async {
            loop {
                worker.env.next_tick(REFRESH_EVERY).await;
                worker.note("reading the configuration", worker.configs.refresh().await.map_err(Into::into));
                worker.changed.notify_one();
            }
        };
        let follow = async {
            loop {
                worker.changed.notified().await;
                self.serve_requests();
                self.reconcile();
            }
        };
        join(refresh, follow).await;
    }

    /// A task that is stopped here starts again with the next reconciliation.
    fn serve_requests(&mut self) {
        let requests: Vec<_> = self.worker.configs.read(|configs| {
            configs.requests.iter().filter(|(offset, _)| self.seen < *offset).cloned().collect()
        });
        for (offset, request) in requests {
            self.seen = offset;
            match request {
                Request::Level { logger, level } => {
                    self.worker.loggers.set(&logger, &level, self.worker.env.wall().0)
                }
                Request::Restart { connector, task, only_failed } => {
                    let reports = self.worker.reports.lock();
                    let is_named = |(name, index): &Unit| {
                        *name == connector && index.is_some() && task.is_none_or(|task| *index == Some(task))
                    };
                    let is_due = |unit: &Unit| {
                        is_named(unit)
                            && (!only_failed || reports.get(unit).is_some_and(|report| report.is_failing()))
                    };
                    self.running
                        .iter()
                        .filter(|(unit, _)| is_due(unit))
                        .for_each(|(_, running)| running.stop.cancel());
                }
            }
        }
    }

    /// The connectors and tasks of this worker's slots. A connector goes with its first task.
    fn wanted(&self) -> BTreeMap<Unit, (Spec, Target)> {
        let (share, mut wanted) = (self.worker.share.lock().clone(), BTreeMap::new());
        self.worker.configs.read(|configs| {
            for (name, config, entry) in configs.iter().filter(|_| !share.own.is_empty()) {
                let tasks = self.worker.task_count(config, entry);
                for index in [None].into_iter().chain((0..tasks).map(Some)) {
                    let task = index.unwrap_or(0);
                    if share.own.contains(&slot_of(name, entry, task, share.count)) {
                        let spec = Spec {
                            name: name.clone(),
                            task,
                            tasks,
                            version: entry.version,
                            config: config.clone(),
                        };
                        wanted.insert((name.clone(), index), (spec, entry.target));
                    }
                }
            }
        });
        wanted
    }

    fn reconcile(&mut self) {
        let (wanted, worker) = (self.wanted(), self.worker.clone());
        let mut reports = worker.reports.lock();
        for (unit, running) in &self.running {
            if wanted
                .get(unit)
                .is_none_or(|(spec, target)| (spec.version, *target) != (running.version, running.target))
            {
                running.stop.cancel();
            }
            if running.stop.is_cancelled() && reports.remove(unit).is_some() {
                worker.reported.notify_one();
            }
        }
        self.running.retain(|_, running| !(running.stop.is_cancelled() && running.ended.is_cancelled()));
        for (unit, (spec, target)) in wanted {
            if reports.contains_key(&unit) {
                continue;
            }
            let (report, [stop, ended]) = (
                Arc::new(Report::new(format!("{}-{}", spec.name, spec.task), worker.reported.clone())),
                [(); 2].map(|()| CancellationToken::new()),
            );
            let (running, guard) = (
                Running { version: spec.version, target, stop: stop.clone(), ended: ended.clone() },
                ended.drop_guard(),
            );
            let (earlier, runs) =
                (self.running.insert(unit.clone(), running), unit.1.is_some() && target == Target::Started);
            match target {
                Target::Started if runs => {}
                Target::Started => report.set_state(RUNNING),
                Target::Paused => report.set_state(PAUSED),
                Target::Stopped => report.set_state("STOPPED"),
            }
            let is_halted = unit.1.is_none() && target != Target::Started;
            reports.insert(unit, report.clone());
            self.starts += usize::from(runs);
            // The first core sends the worker's heartbeats.
            let (core, own) = (1 + self.starts % worker.env.cores().saturating_sub(1).max(1), worker.clone());
            worker.env.spawn_on(core % worker.env.cores(), "connect-task", async move {
                if let Some(earlier) = earlier {
                    earlier.ended.cancelled().await;
                }
                if runs {
                    let compare = stop.run_until_cancelled(Box::pin(tasks::rounds::run(&own, &spec)));
                    join(Box::pin(tasks::supervise(&own, &spec, &report, &stop)), compare).await;
                } else if is_halted {
                    stop.run_until_cancelled(Box::pin(tasks::watch_slot(&own, &spec, &report))).await;
                }
                drop(guard);
            });
        }
    }

    pub(super) async fn stop(&mut self) {
        self.running.values().for_each(|running| running.stop.cancel());
        self.worker.reports.lock().clear();
        let all = async {
            for running in self.running.values() {
                running.ended.cancelled().await;
            }
        };
        // A task ends by itself after its grace period, unless it blocks its thread.
        until(self.worker.env.sleep(2 * tasks::grace(&self.worker.config) + REFRESH_EVERY), all).await;
    }
}
