//! After the clients have ended, and before any restart could hide it: the last records are uploaded, and garbage goes.

use std::time::Duration;

use ottla_core::{config::is_tiered, types::PartitionId};

use super::restore::POINTS;
use crate::{
    NO_PANIC,
    plan::{Oracle, Topic},
    run::Run,
};

/// Nodes are idle, so they are looked at less often.
const STEP: Duration = Duration::from_millis(200);
/// A request that began during an outage, and the pause after its failure.
const RECOVERY: Duration = Duration::from_secs(100);
/// A leader sweeps again two minutes after a failure, and a broker waits for those with lower ids before it deletes a topic.
const COLLECTION: Duration = Duration::from_secs(400);

impl Run<'_> {
    /// Waits for TIER-6 and, if the plan asks for it, for TIER-7.
    pub(in crate::run) async fn settle_tiers(&mut self) -> Result<(), String> {
        let Some(plan) = self.tiering.as_ref().map(|run| run.plan) else { return Ok(()) };
        if self.plan.oracle == Oracle::Everything || !self.violations.is_empty() {
            return Ok(());
        }
        let within = RECOVERY + Duration::from_millis(plan.upload_delay_ms.max(plan.backup_ms));
        if let Some(what) = self.wait_for_none(within, Run::not_uploaded).await? {
            return Err(format!("TIER-6: {within:?} after the last record, the bucket lacks {what}"));
        }
        // Nothing expires by a clock that is not trusted.
        if plan.awaits_garbage && !self.models.has_wrong_clocks {
            let retention_ms =
                self.plan.retained_ms.max(self.plan.shared.map_or(0, |shared| shared.retained_ms));
            let within = COLLECTION + Duration::from_millis(plan.backup_retention_ms + retention_ms);
            if let Some(what) = self.wait_for_none(within, Run::garbage).await? {
                return Err(format!("TIER-7: {within:?} after the last upload, the bucket still has {what}"));
            }
        }
        Ok(())
    }

    /// Returns what `find` still finds after that time.
    async fn wait_for_none(
        &mut self,
        within: Duration,
        find: fn(&Self) -> Option<String>,
    ) -> Result<Option<String>, String> {
        let until = self.world.elapsed() + within;
        loop {
            let found = find(self);
            if found.is_none() || until < self.world.elapsed() {
                return Ok(found);
            }
            self.world.sleep(STEP).await;
            self.look()?;
            self.start_again().await;
        }
    }

    fn not_uploaded(&self) -> Option<String> {
        let run = self.tiering.as_ref()?;
        let mut has_tiered_topic = false;
        for served in self.nodes.iter().map(|node| &node.served) {
            let served = served.lock().expect(NO_PANIC);
            let Some(running) = &*served else { continue };
            let image = running.quorum().image;
            for state in running.replicas().into_iter().filter(|state| state.leads) {
                if !image.topic_by_id(state.topic_id).is_some_and(|topic| is_tiered(&topic.configs)) {
                    continue;
                }
                has_tiered_topic = true;
                // A transaction that stays open holds its segment back.
                let model =
                    self.models.partitions.get(state.topic.as_str()).and_then(|all| all.get(&state.index.0));
                let is_stable = state.topic.as_str() == Topic::History.name()
                    || model
                        .and_then(|model| model.log.as_ref())
                        .is_some_and(|log| log.stable_end(log.end()) == log.end());
                let folder =
                    run.contents.folders.get(&PartitionId { topic: state.topic_id, index: state.index });
                let manifest = folder.and_then(|folder| folder.manifest());
                let end = manifest.map_or(state.log_start, |manifest| manifest.end().max(state.log_start));
                if is_stable && end < state.high_watermark {
                    return Some(format!("offset {end} of {}-{}", state.topic, state.index));
                }
            }
        }
        (has_tiered_topic && run.store.bucket.objects(POINTS).is_empty())
            .then(|| "a restore point".to_owned())
    }

    fn garbage(&self) -> Option<String> {
        let run = self.tiering.as_ref()?;
        if 0 < run.store.bucket.writes_under_way() && 0 < run.store.bucket.counts().late_writes {
            return Some("a write that is under way".to_owned());
        }
        let (_, newest) = self.quorum().into_iter().max_by_key(|(_, view)| view.replayed)?;
        let mut folders = run.contents.folders.iter();
        folders.find_map(|(id, folder)| folder.garbage(*id, newest.image.topic_by_id(id.topic).is_none()))
    }
}
