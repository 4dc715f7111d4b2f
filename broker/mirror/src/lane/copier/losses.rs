//! What a lane does with a partition that cannot go on from its position.

use ottla_base::env::Env;
use ottla_client::{
    ClientError, ErrorCode, Uuid,
    batches::Place,
    group_admin::Offsets,
    offsets::EARLIEST,
    position::{Continuity, LogPosition},
};

use super::Copier;
use crate::{
    config::Start,
    formats::{Fork, Position},
    lane::partition::Loss,
};

impl<E: Env> Copier<'_, E> {
    /// `consumed` caches the lowest offsets of the source's groups.
    pub(super) async fn handle_loss(
        &mut self,
        place: &Place,
        loss: Loss,
        consumed: &mut Option<Result<Offsets, ClientError>>,
    ) {
        let remaining = match loss {
            Loss::Unconfirmed(epoch) => self.confirm(place, epoch).await,
            Loss::Overtaken(start) if self.is_transient(place) => {
                self.skip_consumed(place, start, consumed).await
            }
            loss => Ok(Some(loss)),
        };
        match remaining {
            Ok(Some(loss)) => self.stop_or_resume(place, loss).await,
            Ok(None) => self.reader.assign(place, self.partitions[place].first_offset()),
            Err(e) => self.pause(place, self.flow.at_source(&e), false),
        }
    }

    /// Returns the loss, if the source has replaced records that were read in this leader epoch.
    async fn confirm(&mut self, place: &Place, epoch: i32) -> Result<Option<Loss>, ClientError> {
        let end = self.common_end(place, epoch).await?.unwrap_or(0);
        let position = &mut self.partitions.get_mut(place).expect("it was just read").position;
        if end < position.next {
            return Ok(Some(Loss::Truncated(end)));
        }
        position.epoch = None;
        Ok(None)
    }

    /// The offset up to which the source has what was read in this leader epoch, unless it has never reached that epoch.
    async fn common_end(&self, place: &Place, leader_epoch: i32) -> Result<Option<i64>, ClientError> {
        let reached = LogPosition { leader_epoch, ..LogPosition::at(self.partitions[place].position.next) };

        match self.flow.source.try_check_positions_afresh(&[(place.clone(), reached)]).await.remove(0) {
            Ok(Continuity::Same(position) | Continuity::Diverged(position)) => Ok(Some(position.offset)),
            Ok(Continuity::Gone) | Err(ClientError::Broker(ErrorCode::UnknownLeaderEpoch, _)) => Ok(None),
            Err(e) => Err(e),
        }
    }

    /// Whether a partition's copy serves only the source's own groups, once they move there. Kafka Streams deletes the records
    /// of its repartition topics as soon as it has read them.
    fn is_transient(&self, place: &Place) -> bool {
        let is_for_same_groups =
            place.0.ends_with("-repartition") || self.flow.config().start == Start::TargetEnd;
        is_for_same_groups && self.partitions[place].topic.tombstones_last.is_none()
    }

    /// Goes on at the source's `start`, if all its groups have read what it has deleted.
    async fn skip_consumed(
        &mut self,
        place: &Place,
        start: i64,
        consumed: &mut Option<Result<Offsets, ClientError>>,
    ) -> Result<Option<Loss>, ClientError> {
        let flow = self.flow.clone();
        if consumed.is_none() {
            *consumed = Some(async { flow.source.lowest_committed(&flow.groups().await?.0).await }.await);
        }
        let lowest = match consumed.as_ref().expect("it was just looked up") {
            Ok(offsets) => offsets.get(&(place.0.to_string(), place.1)).copied(),
            Err(e) if e.is_retriable() => return Err(e.clone()),
            Err(_) => None,
        };
        if lowest.is_none_or(|lowest| lowest < start) {
            return Ok(Some(Loss::Overtaken(start)));
        }
        let position = self.partitions[place].position;
        let (name, (topic, index)) = (flow.config().name(), place);
        tracing::info!(
            "{name}: {topic}-{index} skips offsets {} to {}, which its groups have read",
            position.next,
            start - 1
        );
        self.jump(place, Position { next: start, epoch: None, ..position });
        Ok(None)
    }

    /// Stops a partition that has lost records, unless the operator has accepted that for its topic.
    async fn stop_or_resume(&mut self, place: &Place, loss: Loss) {
        let (position, topic) = (self.partitions[place].position, &place.0);
        if !self.flow.config().resumed.contains(&**topic) || self.lane.resumed.contains(place) {
            // A new leader's high watermark is briefly lower than the old one's.
            let is_lasting = !matches!(loss, Loss::Truncated(end) if end < position.next);
            return self.pause(
                place,
                format!("{}, restart the mirror once with --resume {topic}", loss.describe(position.next)),
                is_lasting,
            );
        }
        let next = match (loss, position.epoch) {
            (Loss::Recreated | Loss::Replaced, _) => {
                self.flow.source.list_offset(topic, place.1, EARLIEST).await
            }
            (Loss::Overtaken(start), _) => Ok(start),
            // A source that lacks the epoch was restored from an older backup.
            (Loss::Truncated(end), Some(epoch)) => self
                .common_end(place, epoch)
                .await
                .map(|common_end| common_end.unwrap_or(end.min(position.next))),
            (Loss::Truncated(end), None) => Ok(end),
            (Loss::Unconfirmed(_), _) => Ok(position.next),
        };
        match next {
            Ok(next) if next == position.next && matches!(loss, Loss::Truncated(_)) => {
                self.pause(place, "the source is behind the copy".into(), false)
            }
            Ok(next) => {
                tracing::warn!(
                    "{}: {topic}-{} goes on at offset {next} instead of {}, by --resume",
                    self.flow.config().name(),
                    place.1,
                    position.next
                );
                let mut resumed = Position { next, epoch: None, last: None, has_extras: true, ..position };
                match loss {
                    Loss::Recreated | Loss::Replaced => {
                        (resumed.lineage.source_id, resumed.lineage.fork) = (Uuid::ZERO, Fork::default())
                    }
                    // Groups that have read the skipped records resume after the last one that was copied.
                    Loss::Overtaken(_) => resumed.last = position.last,
                    _ => resumed.lineage.fork.common_end = position.lineage.fork.common_end.min(next),
                }
                self.jump(place, resumed);
                self.pause(place, "it is being resumed".into(), false);
            }
            Err(e) => self.pause(place, self.flow.at_source(&e), false),
        }
    }
}
