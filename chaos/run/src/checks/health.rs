//! Checks what the cluster reports about its own health. The scenario `health` also does so during faults.

use std::sync::Arc;

use ottla_chaos_check::Violation;
use ottla_core::{
    controller::{Image, health_view::HealthView},
    health::{Condition, Severity},
    log::retention_clock::DIFFERENCE_MAX_MS,
    types::NodeId,
};
use ottla_sim::World;

use super::Checker;
use crate::{
    check::Misplaced, cluster::Cluster, common::hosts::name, history::Contents, plan::Oracle,
    workloads::target::TOPIC,
};

fn newest_image(cluster: &Cluster<'_>) -> Option<Arc<Image>> {
    cluster.quorum().into_iter().map(|(_, view)| view).max_by_key(|view| view.replayed).map(|view| view.image)
}

/// The conditions that fail the cluster's health and should end by themselves.
pub(crate) fn failures(image: &Image) -> Vec<Condition> {
    HealthView::of(image)
        .describe(None)
        .all_conditions()
        .filter(|condition| condition.severity() == Severity::Failure)
        .collect()
}

/// The brokers whose clocks are not set, or differ too much from the median, named as in a condition's subject.
pub(crate) fn odd_clocks(world: &World, image: &Image) -> Vec<String> {
    /// An earlier time than 2024 is that of a clock which was never set.
    const SET_FROM_MS: i64 = 1_704_067_200_000;
    /// A broker measures the difference by its heartbeats, which take time.
    const LIMIT_MS: u64 = DIFFERENCE_MAX_MS as u64 - 10_000;
    let wall_ms = |node: NodeId| world.true_wall_ms() + world.clock_error_ms(&name(node.0 as usize));
    let mut all = Vec::from_iter(image.brokers().map(|broker| wall_ms(broker.node)));
    all.sort_unstable();
    let is_odd = |own: i64| {
        let medians = [all[(all.len() - 1) / 2], all[all.len() / 2]];
        own < SET_FROM_MS || medians.iter().any(|median| own.abs_diff(*median) > LIMIT_MS)
    };
    let odd = image.brokers().filter(|broker| is_odd(wall_ms(broker.node)));
    odd.map(|broker| format!("broker {}", broker.node)).collect()
}

impl Checker<'_> {
    /// HEALTH-1: a partition that has lost records of `acks=all` has a loss among its conditions, also after the last restart.
    pub(crate) fn check_reported_losses(
        &self,
        cluster: &Cluster<'_>,
        contents: &Contents,
    ) -> Option<Violation> {
        let image = newest_image(cluster).filter(|_| self.plan.oracle == Oracle::Promise)?;
        let histories =
            self.clients.histories.iter().zip(&self.plan.clients).filter(|(_, client)| client.acks == -1);
        histories.map(|(history, _)| history.lock()).find_map(|history| {
            // Without a record, a partition does not show how much was deleted on purpose.
            contents.get(&history.partition)?.first()?;
            let mut misplaced = Misplaced::default();
            misplaced.count(&history, contents);
            let subject = format!("partition {TOPIC}-{}", history.partition);
            let is_silent =
                misplaced.lost > 0 && !HealthView::of(&image).stored().any(|loss| loss.subject == subject);
            is_silent.then(|| {
                Violation::new(format!(
                    "HEALTH-1: {subject} lacks {} acknowledged records, and health reports no loss",
                    misplaced.lost
                ))
            })
        })
    }
}
