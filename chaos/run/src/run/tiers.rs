//! The end of a tiered run: waits for the last uploads, and restores a cluster from the bucket.

use std::time::Duration;

use ottla_chaos_check::Violation;
use ottla_sim::Crash;

use super::Run;
use crate::{
    checks::{Checker, bucket::restore::URLS},
    cluster::Cluster,
    common::{
        settings::{broker_settings, config_at},
        slot::slot,
    },
    plan::{Oracle, Plan},
    workloads::tiering::restored::{NODE, restore_node, start_and_read},
};

/// The polling interval. The nodes are idle by now, so they are checked less often.
const STEP: Duration = Duration::from_millis(200);

/// Enough time for a request that began during an outage to fail, and for the backoff after it.
const RECOVERY: Duration = Duration::from_secs(100);

/// Enough time to collect garbage. A leader sweeps again two minutes after a failure, and a broker waits for
/// those with lower ids before it deletes a topic.
const COLLECTION: Duration = Duration::from_secs(400);

impl<'a> Run<'a> {
    /// Waits for TIER-6 and, if the plan asks for it, for TIER-7.
    pub(super) async fn settle_tiers(&mut self) -> Result<(), Violation> {
        let Some(plan) = self.checker.tiering.as_ref().map(|run| run.plan) else { return Ok(()) };
        if self.plan.oracle == Oracle::Everything || !self.violations.is_empty() {
            return Ok(());
        }
        let within = RECOVERY + Duration::from_millis(plan.upload_delay_ms.max(plan.backup_ms));
        if let Some(what) = self.wait_for_none(within, Checker::not_uploaded).await? {
            return Err(format!("TIER-6: {within:?} after the last record, the bucket lacks {what}").into());
        }
        // A broker expires nothing while it does not trust its clock.
        if plan.awaits_garbage && !self.checker.watch.lock().excuses.clocks.was_any_wrong() {
            let retention_ms =
                self.plan.retained_ms.max(self.plan.shared.map_or(0, |shared| shared.retained_ms));
            let within = COLLECTION + Duration::from_millis(plan.backup_retention_ms + retention_ms);
            if let Some(what) = self.wait_for_none(within, Checker::garbage).await? {
                return Err(
                    format!("TIER-7: {within:?} after the last upload, the bucket still has {what}").into()
                );
            }
        }
        Ok(())
    }

    /// Waits until `find` returns `None`, for at most `within`. Returns its last result.
    async fn wait_for_none(
        &mut self,
        within: Duration,
        find: fn(&Checker<'a>, &Cluster<'_>) -> Option<String>,
    ) -> Result<Option<String>, Violation> {
        let until = self.world.elapsed() + within;
        loop {
            let found = find(&self.checker, &self.cluster);
            if found.is_none() || until < self.world.elapsed() {
                return Ok(found);
            }
            self.world.sleep(STEP).await;
            self.look()?;
            self.nemesis().restart_exited().await;
        }
    }

    /// Stops all nodes, restores a cluster from the bucket, and checks it. Returns the violation, if any.
    pub(super) async fn check_restore(&mut self) -> Result<Option<Violation>, Violation> {
        let is_checked = self.plan.oracle == Oracle::Promise && self.violations.is_empty();
        let Some(run) = self.checker.tiering.as_mut().filter(|_| is_checked) else { return Ok(None) };
        let (Some(backup), plan, world) = (run.backup.take(), run.plan, self.world) else { return Ok(None) };
        world.remark("plan", format_args!("end: restores from the bucket"));
        for node in 1..=self.plan.nodes {
            self.nemesis().down(node, Crash::Process).await;
        }
        let alone = Plan { nodes: 1, min_in_sync: 1, ..Plan::clone(self.plan) };
        let mut config = config_at(&alone, 1, |_| NODE.to_owned());
        // Retention would remove records while they are read.
        let own = [("node.id", "1".to_owned()), ("log.retention.check.interval.ms", "3600000".to_owned())];
        for (name, value) in
            broker_settings(&plan, URLS[usize::from(plan.restore_copies)]).into_iter().chain(own)
        {
            config.set(name, &value).expect("the settings are valid");
        }
        let restoring = restore_node(world.boot(NODE), config.clone(), backup.publish(world, &plan));
        let checked = match self.on_restored_node(async { Ok(restoring.await) }).await? {
            Ok((_, Some(refusal))) if !self.checker.may_refuse(&plan, &backup, &refusal) => {
                Err(format!("the restore is refused: {refusal}").into())
            }
            Ok((Some(report), _)) => {
                let restored =
                    self.on_restored_node(start_and_read(world.boot(NODE), config, report)).await?;
                restored.and_then(|restored| Ok(self.checker.compare_restored(&plan, &backup, &restored)?))
            }
            other => other.map(drop),
        };
        Ok(checked.err().map(|what| format!("TIER-8: {what}").into()))
    }

    /// Runs a process on the restored node, which then loses power.
    async fn on_restored_node<T: Send + 'static>(
        &mut self,
        process: impl Future<Output = Result<T, String>> + Send + 'static,
    ) -> Result<Result<T, Violation>, Violation> {
        let (sender, result) = slot();
        self.world.spawn(NODE, async move {
            let done = process.await;
            *sender.lock() = Some(done);
        });
        let done = self.await_result(result, 120, "the restored node is not read within two minutes").await;
        self.world.crash(NODE, Crash::Power).await;
        done
    }
}
