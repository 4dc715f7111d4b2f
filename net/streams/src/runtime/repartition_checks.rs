//! Compares what an instance [knows of the repartition topics](super::repartitions) with their partitions.

use std::time::Duration;

use ottla_base::env::Env;
use ottla_client::position::Continuity;

use super::{
    continuity::{CAUSES, check_stored, is_forced_since},
    worker::{Setback, Worker},
};
use crate::{Error, ErrorKind};

const RETRY_AFTER: Duration = Duration::from_millis(200);

impl<E: Env> Worker<E> {
    /// Makes the checks that are due.
    pub(super) async fn check_repartitions(&mut self) -> Result<(), Setback> {
        if self.repartitions.retry_at > self.env.now() {
            return Ok(());
        }
        while let Some((place, stored)) = self.repartitions.unchecked.first_key_value() {
            let (client, stored) = (&self.client, *stored);
            let is_upstream = self.repartitions.upstream.contains_key(&place.0);
            let feeds_state = !is_upstream && !self.shared.topology.0.stores.is_empty();
            let checked = async {
                client.partitions(&place.0).await?;
                let topic_id = client.topic_id(&place.0).unwrap_or_default();
                let is_forced = feeds_state && is_forced_since(client, &place.0, stored, topic_id).await?;
                Ok((check_stored(client, place, stored, topic_id).await?, is_forced))
            };
            let checked = checked.await;
            let (checked, is_forced) = self.unless_failed(checked, place)?.unzip();
            let (what, offset) = match checked {
                None => {
                    self.repartitions.retry_at = self.env.now() + RETRY_AFTER;

                    return Ok(());
                }
                Some(Continuity::Same(_)) if is_forced == Some(true) => {
                    let config = &self.shared.config;
                    let message = format!(
                        "after a forced promotion, the repartition topic may have more or fewer records than the group's offsets account \
                         for. If the application was idle before its source was lost, stop all instances and run `ottla group \
                         reset-offsets {} --shift-by 0 --execute`. Otherwise {}",
                        config.application_id,
                        config.how_to_reset()
                    );
                    return Err(Error::new(ErrorKind::DataLost, message)
                        .at(&place.0, place.1, stored.offset)
                        .into());
                }
                Some(Continuity::Same(position)) => {
                    let (place, _) = self.repartitions.unchecked.pop_first().expect("it was just checked");
                    self.repartitions
                        .upstream
                        .entry(place.0.clone())
                        .and_modify(|id| *id = position.topic_id);
                    // After a switch, the next commit names this cluster's topic.
                    let latest = self.repartitions.latest.get_mut(&place.0);
                    if let Some((_, latest)) = latest.filter(|(partition, latest)| {
                        (*partition, latest.offset) == (place.1, position.offset)
                    }) {
                        *latest = position.into();
                    }
                    continue;
                }
                Some(Continuity::Gone) if is_upstream => {
                    let message = format!(
                        "the topic was deleted and created again, but the state has its earlier records. To keep them, stop all instances \
                         and run `ottla group reset-offsets {} --shift-by 0 --execute`. Otherwise {}",
                        self.shared.config.application_id,
                        self.shared.config.how_to_reset()
                    );
                    return Err(Error::new(ErrorKind::DataLost, message).at(&place.0, 0, 0).into());
                }
                Some(Continuity::Gone) => {
                    ("was deleted, or was not copied together with the group's offsets".into(), 0)
                }
                Some(Continuity::Diverged(common)) => {
                    (format!("has lost its records from here on, {CAUSES}"), common.offset)
                }
            };
            let message = format!(
                "the repartition topic {what}, so the results would lack input that counts as processed. To compute them again, {}",
                self.shared.config.how_to_reset()
            );
            return Err(Error::new(ErrorKind::DataLost, message).at(&place.0, place.1, offset).into());
        }
        Ok(())
    }
}
