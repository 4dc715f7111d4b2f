//! The requests with which the operator changes the shared topic while its clients use it.

use std::time::Duration;

use ottla_admin::{operation::Error, settings::Edits};
use ottla_core::env::Env;

use super::Procedure;
use crate::{
    plan::{SharedPlan, Topic},
    workloads::{effect::Effect, shared::GROUP_IN_ADDED},
};

const TOPIC: &str = Topic::Shared.name();
/// The settings that decide what is removed.
const CLEANUP: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];
/// How long the settings stay reset. Retention and compaction visit each log within this time.
const RESET_FOR: Duration = Duration::from_millis(1_200);

fn cleanup_of(plan: SharedPlan) -> [(&'static str, Option<String>); 3] {
    let configs = plan.configs();
    CLEANUP
        .map(|name| (name, configs.iter().find(|(other, _)| other == name).map(|(_, value)| value.clone())))
}

impl Procedure {
    /// Changes, resets and restores the cleanup settings. Each request is sent even if the previous one
    /// failed, since that one may still have taken effect.
    pub(super) async fn change_cleanup(&self, to: SharedPlan, pause: Duration) -> Result<(), Error> {
        let env = self.client.env();
        let changed = self.configure(TOPIC, &cleanup_of(to)).await;
        env.sleep(pause).await;
        let reset = self.configure(TOPIC, &CLEANUP.map(|name| (name, None))).await;
        env.sleep(RESET_FOR).await;
        let restored = self.configure(TOPIC, &cleanup_of(self.shared)).await;
        changed.and(reset).and(restored)
    }

    /// Adds a partition. Once that is confirmed, the producers write to it, and the group must make progress
    /// there.
    pub(super) async fn add_partition(&self) -> Result<(), Error> {
        let count = self.shared.partitions + 1;
        let asked = self.now();
        self.alter(TOPIC, &Edits::default(), Some(count)).await?;
        self.report(asked, Effect::Grown { topic: TOPIC.to_owned(), partitions: count as usize });
        let group = self.notebook.of(GROUP_IN_ADDED);
        group.notes().added_partition = Some(count - 1);
        Ok(())
    }
}
