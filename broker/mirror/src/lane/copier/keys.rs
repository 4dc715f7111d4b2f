//! Has the keys of a lane's partitions compared, one at a time, and deletes those whose tombstones were missed.

use std::time::Duration;

use ottla_base::env::Env;
use ottla_client::batches::Place;

use super::Copier;
use crate::lane::key_check::{KeyCheck, StaleKeys};

const RETRY_AFTER: Duration = Duration::from_secs(2);

impl<E: Env> Copier<'_, E> {
    /// Acts on a comparison that has ended, and begins the next. Nothing is uncommitted.
    pub(super) async fn check_keys(&mut self) -> Result<(), String> {
        let now = self.flow.env().now();
        if let Some(check) = &mut self.key_check {
            let Some(outcome) = check.outcome() else { return Ok(()) };
            let place = check.place.clone();
            self.key_check = None;
            self.waiting.insert((now, place.clone()));
            let partition = self.partitions.get_mut(&place).expect("its check ends with it");
            // It copies what has arrived meanwhile before it is paused again.
            partition.has_caught_up = false;
            partition.failed_check = outcome.as_ref().err().map(|why| (why.clone(), now));
            if let Ok(stale) = outcome {
                self.remove_stale(&place, &stale).await?;
            }
        }
        let due = self.partitions.iter().find(|(_, partition)| {
            let has_rested =
                partition.failed_check.as_ref().is_none_or(|(_, at)| RETRY_AFTER <= now.since(*at));
            partition.position.is_unverified
                && partition.has_caught_up
                && partition.stale_keys.is_none()
                && has_rested
        });
        if let Some((place, partition)) = due {
            self.reader.unassign(place);
            let copy = (partition.topic.target.clone(), place.1);
            self.key_check = Some(KeyCheck::start(&self.flow, place.clone(), copy, partition.position));
        }
        Ok(())
    }

    async fn remove_stale(&mut self, place: &Place, stale: &StaleKeys) -> Result<(), String> {
        let (flow, (topic, index)) = (self.flow.clone(), place);
        let (config, partition) =
            (flow.config(), self.partitions.get_mut(place).expect("it was just compared"));
        if stale.keys.is_empty() {
            partition.position.is_unverified = stale.has_more;
        } else if flow.others_into(topic).next().is_some() && !config.resumed.contains(&**topic) {
            partition.stale_keys = Some(format!(
                "the copy may have missed tombstones, and its keys cannot be compared, because several flows write into it. To \
                 accept that, restart the mirror once with --resume {topic}"
            ));
        } else if stale.are_deleted
            || config.repaired.contains(&**topic) && flow.others_into(topic).next().is_none()
        {
            let (copy, count) = ((partition.topic.target.clone(), *index), stale.keys.len());
            let tombstones = stale.tombstones(partition.topic.batch_max_bytes, flow.env().wall().0);
            self.writer
                .write(vec![(copy, tombstones)])
                .await
                .map_err(|failure| flow.at_target(&failure.error))?;
            tracing::warn!(
                "{}: deleting {count} keys in the copy of {topic}-{index}, which the source has deleted",
                config.name()
            );
            partition.position.is_unverified = stale.has_more;
        } else if config.resumed.contains(&**topic) {
            tracing::warn!(
                "{}: the copy of {topic}-{index} keeps keys that the source lacks, by --resume",
                config.name()
            );
            (partition.position.is_unverified, partition.position.has_extras) = (false, true);
        } else {
            partition.stale_keys = Some(stale.describe(topic));
        }
        self.moved(place);
        self.commit().await
    }
}
