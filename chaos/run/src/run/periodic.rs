//! Advances a run's time in small steps, and checks the cluster after each.

use std::time::Duration;

use super::{LOOK, Run, invariants::Look, model::Context, spent};
use crate::{NO_PANIC, plan::Oracle};

impl Run<'_> {
    /// Watches the cluster until a task has its result, or for so many seconds: then the result is the violation `late`.
    pub(super) async fn await_result<T>(
        &mut self,
        mut result: impl FnMut() -> Option<Result<T, String>>,
        seconds: u64,
        late: &str,
    ) -> Result<Result<T, String>, String> {
        let until = self.world.elapsed() + Duration::from_secs(seconds);
        while self.world.elapsed() < until {
            if let Some(result) = result() {
                return Ok(result);
            }
            self.watch_until(self.world.elapsed() + LOOK).await?;
        }
        Ok(Err(late.to_owned()))
    }

    /// Lets time pass until then, or until something is to be done; looks at the invariants all the while.
    pub(super) async fn watch_until(&mut self, at: Duration) -> Result<(), String> {
        while self.world.elapsed() < at {
            if self.timeline.front().is_some_and(|(at, _)| *at <= self.world.elapsed()) {
                break;
            }
            // A vote that is told before it is on disk is there some milliseconds later.
            let step = if self.outages.split.is_some() { Duration::from_millis(1) } else { LOOK };
            self.world.sleep((at - self.world.elapsed()).min(step)).await;
            let before = spent::now();
            let looked = self.look();
            self.stats.spent.invariants += spent::now() - before;
            looked?;
            self.spring();
            self.start_again().await;
            self.ask_again().await;
            self.serve_scenario().await;
            self.tiering.iter_mut().for_each(|tiering| tiering.advance(self.world));
            if let Some(queue) = &mut self.queue {
                let is_cut_off = |node: &str| {
                    self.outages.blocks.iter().any(|((from, _), count)| from == node && 0 < *count)
                };
                queue.supervisor.supervise(is_cut_off).await;
            }
        }
        Ok(())
    }

    pub(super) fn look(&mut self) -> Result<(), String> {
        self.observe_outcomes();
        self.note_clocks();
        self.forget_repaired();
        self.check_copies()?;
        let found = self.found.take();
        self.goes_on(found.map_or(Ok(()), Err))?;
        self.check_nodes()?;
        self.check_scenario()?;
        if !self.monitor.watch().scope.is_off {
            self.check_deadlines();
        }
        self.check_service()
    }

    /// Checks the nodes that serve against each other and against the models.
    fn check_nodes(&mut self) -> Result<(), String> {
        let (world, plan) = (self.world, self.plan);
        // Invariants need not hold under faults that the configuration does not cover.
        let is_checked = plan.oracle == Oracle::Promise;
        if !is_checked && !self.recorder.is_on() && self.queue.is_none() {
            return Ok(());
        }
        let guards: Vec<_> = self.nodes.iter().map(|node| node.served.lock().expect(NO_PANIC)).collect();
        let up: Vec<_> = guards
            .iter()
            .enumerate()
            .filter_map(|(node, running)| Some((node, self.nodes[node].incarnation, running.as_ref()?)))
            .collect();
        self.losses
            .refusals
            .iter_mut()
            .filter(|(node, _)| guards[**node].is_some())
            .for_each(|(_, refusals)| *refusals = 0);
        if self.monitor.watch().scope.is_off {
            return Ok(());
        }
        let mut look = Look::at(&up);
        self.changes.note(world.elapsed(), &look, &self.recorder, &mut self.monitor.watch().probes);
        self.queue.iter_mut().for_each(|queue| queue.observe(world.elapsed(), &look));
        if !is_checked {
            return Ok(());
        }
        self.monitor.watch().scope.leave_out(&mut look.replicas);
        self.monitor.watch().check_leaders(world, &look);
        self.invariants.check(&look)?;
        let watch = &mut *self.monitor.watch();
        if watch.scope.has_several_disks {
            return watch.errors.unexpected.take().map_or(Ok(()), Err);
        }
        let mut context = Context { world, plan, look: &look, watch, trimmed: &self.clients.trimmed };
        self.tiering
            .iter_mut()
            .try_for_each(|tiering| tiering.check(&mut context, self.models.has_wrong_clocks))?;
        self.models.check(&mut context, &mut self.notebook.notes())?;
        self.queue
            .iter_mut()
            .for_each(|queue| queue.classify(world, &look, &self.models, &mut watch.share_state));
        watch.errors.unexpected.take().map_or(Ok(()), Err)
    }
}
