//! Checks that the last records are uploaded and that garbage is deleted.
//!
//! This runs after the clients have stopped, and before a restart could hide a stalled task.

use ottla_core::{config::is_tiered, types::PartitionId};

use super::contents::POINTS;
use crate::{checks::Checker, cluster::Cluster, plan::Topic};

impl Checker<'_> {
    pub(crate) fn not_uploaded(&self, cluster: &Cluster<'_>) -> Option<String> {
        let run = self.tiering.as_ref()?;
        let mut has_tiered_topic = false;
        for served in cluster.nodes.iter().map(|node| &node.served) {
            let served = served.lock();
            let Some(running) = &*served else { continue };
            let image = running.quorum().image;
            for state in running.replicas().into_iter().filter(|state| state.leads) {
                if !image.topic_by_id(state.topic_id).is_some_and(|topic| is_tiered(&topic.configs)) {
                    continue;
                }
                has_tiered_topic = true;
                // An open transaction prevents the upload of its segment.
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
        (has_tiered_topic && run.bucket.objects(POINTS).is_empty()).then(|| "a restore point".to_owned())
    }

    pub(crate) fn garbage(&self, cluster: &Cluster<'_>) -> Option<String> {
        let run = self.tiering.as_ref()?;
        if 0 < run.bucket.writes_under_way() && 0 < run.bucket.counts().late_writes {
            return Some("a write that is under way".to_owned());
        }
        let (_, newest) = cluster.quorum().into_iter().max_by_key(|(_, view)| view.replayed)?;
        let mut folders = run.contents.folders.iter();
        folders.find_map(|(id, folder)| folder.garbage(*id, newest.image.topic_by_id(id.topic).is_none()))
    }
}
