//! The end of a run with a queue: lets it drain, and reads its state.

use super::Run;
use crate::{
    common::slot::slot,
    plan::Oracle,
    workloads::{queue::ending, target::Target},
};
use ottla_chaos_check::Violation;

const READER: &str = "queue-reader";

impl Run<'_> {
    /// Waits until the workers have finished every record, after the faults are over.
    pub(super) async fn drain_queue(&mut self) -> Result<(), Violation> {
        let Some(queue) = self.checker.queue.as_ref().map(|run| run.queue.clone()) else { return Ok(()) };
        // An unclean election may leave a transaction open for ever.
        if self.plan.oracle == Oracle::Everything
            || self.checker.elections().affects_shared() && queue.plan.read_committed
        {
            return Ok(());
        }
        queue.board().is_draining = true;
        let late = "STUCK: the requests of the share group's operator fail for five minutes";
        self.await_result(|| queue.board().drained.clone(), 300, late).await?
    }

    /// Reads the final state of the queue, and returns the violations of its completion.
    pub(super) async fn check_queue(&mut self) -> Result<Vec<Violation>, Violation> {
        let Some(run) = &self.checker.queue else { return Ok(Vec::new()) };
        // A leader may keep writing dead letters during the read, so records that it finishes from now on do
        // not count.
        let evidence = run.evidence.clone();
        let (env, (sender, result)) = (self.world.boot(READER), slot());
        let is_compacted = self.plan.shared.is_some_and(|shared| shared.compact);
        let reading =
            ending::read(env, run.queue.clone(), Target::of(self.plan), is_compacted, self.plan.unclean);
        self.world.spawn(READER, async move {
            let read = reading.await;
            *sender.lock() = Some(read);
        });
        let late = "STUCK: the state of the share group cannot be read within ten minutes";
        let read = self.await_result(result, 600, late).await?;
        Ok(read.map_or_else(|why| vec![why], |read| self.checker.check_queue_results(evidence, read)))
    }
}
