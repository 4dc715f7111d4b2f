//! Judges what the cluster reports about its own health. The scenario `health` also does so while faults last.

use std::sync::Arc;

use ottla_core::{
    controller::{Image, health_view::HealthView},
    health::{Condition, Severity},
};

use super::Checker;
use crate::{check::Misplaced, cluster::Cluster, history::Contents, plan::Oracle, workloads::target::TOPIC};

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

impl Checker<'_> {
    /// HEALTH-1: a partition that has lost records of `acks=all` has a loss among its conditions, also after the last restart.
    pub(crate) fn check_reported_losses(&self, cluster: &Cluster<'_>, contents: &Contents) -> Option<String> {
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
                format!(
                    "HEALTH-1: {subject} lacks {} acknowledged records, and health reports no loss",
                    misplaced.lost
                )
            })
        })
    }
}
