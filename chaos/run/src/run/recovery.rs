//! After the last fault: waits until everything serves again and has caught up.

use std::{collections::BTreeMap, time::Duration};

use super::Run;
use crate::{
    checks::serving::HEAL,
    common::{hosts::name, slot::slot},
    plan::Oracle,
    workloads::{
        group::{self, REBALANCE},
        producers::sent,
        target::TOPIC,
    },
};
use ottla_chaos_check::Violation;

/// The recovery time under `Oracle::Everything`, where recovery is not guaranteed. A cluster that is still
/// stuck by then usually stays stuck.
const HEAL_SOON: Duration = Duration::from_secs(15);

/// The number of reasons that a violation lists before it abbreviates the rest.
const REASONS_MAX: usize = 4;

impl Run<'_> {
    /// Waits until the cluster serves again after the faults.
    ///
    /// Every partition must have a leader (the preferred one, if leaders are rebalanced) and all replicas in
    /// sync, and every client must make progress.
    pub(super) async fn await_service(&mut self) -> Result<(), Violation> {
        // No leader is replaced before its session has ended.
        let soon = HEAL_SOON.max(Duration::from_millis(self.plan.session_ms + 5_000));
        let within = if self.plan.oracle == Oracle::Everything { soon } else { HEAL };
        let healed_at = self.world.elapsed();
        let marks = sent(&self.clients.histories);
        loop {
            self.watch_until(self.world.elapsed() + Duration::from_millis(100)).await?;
            let mut missing = self.checker.missing(&self.cluster, &marks);
            // A fault lasts until the syncs, tasks and messages that it has delayed resume.
            let delays_end = self.faults.aims.lock().delays_end();
            let faults_end = healed_at.max(self.cluster.outages.slow_syncs_end()).max(delays_end);
            // A node whose sync still hangs seems healthy until it gives up its leadership.
            if missing.is_empty() && faults_end <= self.world.elapsed() {
                return Ok(());
            }
            if faults_end + within < self.world.elapsed() {
                if REASONS_MAX + 1 < missing.len() {
                    let more = missing.split_off(REASONS_MAX).len();
                    missing.push(format!("and {more} more"));
                }
                return Err(format!("STUCK: {within:?} after the last fault {}", missing.join("; ")).into());
            }
        }
    }

    /// Waits until the group is stable, which must happen within its timeouts once faults have stopped. Then
    /// compares each coordinator with its log.
    pub(super) async fn settle_group(&mut self) -> Result<(), Violation> {
        if self.plan.members.is_empty() {
            return Ok(());
        }
        let up: Vec<usize> = (0..self.plan.members.len()).collect();
        let until = self.world.elapsed()
            + 3 * (Duration::from_millis(self.plan.group_session_ms) + REBALANCE)
            + Duration::from_secs(10);
        while !group::is_stable(&self.clients.group.lock(), &up, TOPIC, self.plan.partitions) {
            if until < self.world.elapsed() {
                return Err("UNSTABLE: the members do not share all partitions in time".into());
            }
            self.watch_until(self.world.elapsed() + Duration::from_millis(100)).await?;
        }
        for node in self.plan.brokers().filter(|node| self.cluster.is_member(*node)) {
            self.verify_group_replay(node).await?;
        }
        Ok(())
    }

    /// Checks that the state of a node's group coordinators equals the replay of their logs.
    async fn verify_group_replay(&self, node: usize) -> Result<(), Violation> {
        let (result, mut taken) = slot();
        let (served, world) = (self.cluster.nodes[node].served.clone(), self.world);
        world.spawn(&name(node), async move {
            // The broker is taken out of its slot for the call, and put back before anything else needs it.
            let running = served.lock().take();
            let verdict = match &running {
                Some(running) => running.verify_groups().await,
                None => Ok(()),
            };
            *served.lock() = running;
            *result.lock() = Some(verdict);
        });
        for _ in 0..1_000 {
            if let Some(verdict) = taken() {
                return verdict
                    .map_err(|why| Violation::new(format!("REPLAY: node {node}: {why}")).node(node));
            }
            world.sleep(Duration::from_millis(10)).await;
        }
        Err("STUCK: the coordinators cannot be compared with their logs".into())
    }

    /// Waits until all clients and nodes have caught up. `progress` is the clients' progress at the last
    /// fault.
    pub(super) async fn await_catch_up(&mut self, progress: &BTreeMap<String, u64>) -> Result<(), Violation> {
        if self.plan.oracle == Oracle::Everything {
            return Ok(());
        }
        let (marks, until) = (self.checker.marks(&self.cluster), self.world.elapsed() + HEAL);
        loop {
            let Some(lag) = self
                .checker
                .lagging_client(progress)
                .or_else(|| self.checker.lagging_node(&self.cluster, &marks))
            else {
                return Ok(());
            };
            if until < self.world.elapsed() {
                return Err(format!("STUCK: {HEAL:?} after the last fault was repaired {lag}").into());
            }
            self.watch_until(self.world.elapsed() + Duration::from_millis(100)).await?;
        }
    }
}
