//! Advances a run's time in small steps, and checks the cluster after each.

use std::time::Duration;

use super::{CHECK_INTERVAL, Run};
use crate::common::spent;
use ottla_chaos_check::Violation;

impl Run<'_> {
    /// Keeps checking the cluster until a task has its result. After `seconds`, the result is the violation
    /// `late`.
    pub(super) async fn await_result<T>(
        &mut self,
        mut result: impl FnMut() -> Option<Result<T, String>>,
        seconds: u64,
        late: &str,
    ) -> Result<Result<T, Violation>, Violation> {
        let until = self.world.elapsed() + Duration::from_secs(seconds);
        while self.world.elapsed() < until {
            if let Some(result) = result() {
                return Ok(result.map_err(Violation::new));
            }
            self.watch_until(self.world.elapsed() + CHECK_INTERVAL).await?;
        }
        Ok(Err(late.into()))
    }

    pub(super) fn look(&mut self) -> Result<(), Violation> {
        self.nemesis().update_state();
        let found = self.checker.found.take();
        self.stop_or_continue(found.map_or(Ok(()), Err))?;
        self.checker.check_cluster(&self.cluster)?;
        self.check_scenario().map_err(Violation::new)
    }

    /// Advances time until `at`, or until the next action is due, and checks the invariants after each step.
    pub(super) async fn watch_until(&mut self, at: Duration) -> Result<(), Violation> {
        while self.world.elapsed() < at {
            if self.faults.timeline.front().is_some_and(|(at, _)| *at <= self.world.elapsed()) {
                break;
            }
            // A vote that is granted before it is durable reaches the disk within milliseconds, so a
            // `SplitVote` fault needs finer steps to crash the voter in between.
            let step =
                if self.cluster.outages.split.is_some() { Duration::from_millis(1) } else { CHECK_INTERVAL };
            self.world.sleep((at - self.world.elapsed()).min(step)).await;
            let before = spent::now();
            let looked = self.look();
            self.checker.spent.invariants += spent::now() - before;
            looked.map_err(|violation| violation.at(self.world.elapsed()))?;
            self.nemesis().complete_triggered();
            self.nemesis().advance_script();
            self.nemesis().restart_exited().await;
            self.nemesis().advance_split_vote().await;
            self.nemesis().advance_chain().await;
            self.serve_scenario().await;
            self.nemesis().advance_store();
            if let Some(workers) = &mut self.workers {
                let is_cut_off = |node: &str| {
                    self.cluster.outages.blocks.iter().any(|((from, _), count)| from == node && 0 < *count)
                };
                workers.supervise(is_cut_off).await;
            }
        }
        Ok(())
    }
}
