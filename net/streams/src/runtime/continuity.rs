//! Checks that inputs, changelogs and global tables still have the records that a task has read or written.

use ottla_base::{env::Env, types::Uuid};
use ottla_client::{
    Client, ClientError, ErrorCode,
    batches::Place,
    position::{Continuity, LogPosition},
};

use super::{
    fetching::{BEYOND_PATIENCE, lost},
    progress::StoredPosition,
    task::{Phase, Purpose},
    worker::{Setback, Worker},
};
use crate::{Error, ErrorKind, TaskId};

/// The usual causes of a divergence, for messages.
pub(super) const CAUSES: &str = "as in an unclean election, a restore or a forced promotion";

/// Makes one attempt to check a position.
pub(super) async fn check<E: Env>(
    client: &Client<E>,
    place: &Place,
    position: LogPosition,
) -> Result<Continuity, ClientError> {
    client.try_check_positions(&[(place.clone(), position)]).await.remove(0)
}

/// Does the same for a position from a commit's metadata. The topic has the id `topic_id` now.
pub(super) async fn check_stored<E: Env>(
    client: &Client<E>,
    place: &Place,
    stored: StoredPosition,
    topic_id: Uuid,
) -> Result<Continuity, ClientError> {
    let mut position = stored.among([topic_id, Uuid::ZERO]);
    if position.is_none() {
        position =
            client.topic_origin(&place.0).await?.and_then(|origin| stored.among(origin.ancestor_ids()));
    }
    match position {
        Some(position) => client.try_check_positions_afresh(&[(place.clone(), position)]).await.remove(0),
        None => Ok(Continuity::Gone),
    }
}

/// Whether a position is from before a forced promotion of the topic, which has the id `topic_id` now.
pub(super) async fn is_forced_since<E: Env>(
    client: &Client<E>,
    topic: &str,
    stored: StoredPosition,
    topic_id: Uuid,
) -> Result<bool, ClientError> {
    Ok(stored.among([topic_id, Uuid::ZERO]).is_none()
        && client.topic_origin(topic).await?.is_some_and(|origin| {
            stored
                .among(origin.ancestor_ids())
                .is_some_and(|position| origin.is_forced_since(position.topic_id))
        }))
}

impl<E: Env> Worker<E> {
    /// Returns the result of a check, or `None` if that is not possible yet.
    pub(super) fn unless_failed<T>(
        &self,
        result: Result<T, ClientError>,
        (topic, partition): &Place,
    ) -> Result<Option<T>, Setback> {
        match result {
            Ok(found) => Ok(Some(found)),
            // The topic has no partitions for a moment while it is created again.
            Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => Ok(None),
            Err(error) => self
                .unless_passing(error, &format!("the position in {topic}-{partition} cannot be checked"))
                .map(|()| None),
        }
    }

    /// Checks a feed against the leader that has responded. Returns whether that response continues it. If not, the feed has been
    /// set up to be fetched again.
    pub(super) async fn continues(
        &mut self,
        id: TaskId,
        at: usize,
        topic_id: Uuid,
        leader_epoch: i32,
    ) -> Result<bool, Setback> {
        if !self.has_committed_records(id, at, topic_id, leader_epoch).await? {
            return self.check_later(id, at);
        }
        let feed = self.feed(id, at);
        if !feed.history.needs_check(topic_id, leader_epoch) {
            return Ok(true);
        }
        let (place, reached) = (feed.backlog.place.clone(), feed.history.end());
        let checked = check(&self.client, &place, reached).await;
        let Some(continuity) = self.unless_failed(checked, &place)? else {
            return self.check_later(id, at);
        };
        let shared = self.shared.clone();
        let is_stateful = !shared.topology.0.stores.is_empty();
        let feed = self.feed(id, at);
        let (topic, partition) = &place;
        let application = &shared.config.application_id;
        ottla_base::planted!("streams/ignores-divergence": continuity = Continuity::Same(LogPosition { leader_epoch: -1, ..reached }));
        match (continuity, feed.store()) {
            (Continuity::Same(position), _) => {
                feed.history.confirm(position, leader_epoch);
                Ok(true)
            }
            (_, Some(store)) => {
                self.empty_store(id, store).await?;
                Ok(false)
            }
            (Continuity::Gone, None) => Err(lost(
                feed,
                application,
                format_args!("the topic was deleted and created again, with all its records"),
            )
            .into()),
            (Continuity::Diverged(common), None) if common.offset >= feed.committed_until() => {
                let why =
                    format!("{topic}-{partition} has lost the records from offset {} on", common.offset);
                Err(Setback::Retry(ClientError::Misuse(why)))
            }
            (Continuity::Diverged(LogPosition { offset, .. }), None) => {
                let rebuild = if is_stateful {
                    format!(". To compute the state without them, {}", shared.config.how_to_reset())
                } else {
                    String::new()
                };
                let message = format!(
                    "the partition has lost the records from here on, {CAUSES}, but the results include those before offset {}. To accept \
                     that, stop all instances and run `ottla group reset-offsets {application} --topic {topic} --partition {partition} \
                     --to-offset {offset} --execute`{rebuild}",
                    feed.committed_until()
                );
                Err(Error::new(ErrorKind::DataLost, message).at(topic, *partition, offset).into())
            }
        }
    }

    /// Before a changelog is restored, checks that it has all that the task's last commit has written. Returns `false` if that cannot
    /// be told yet.
    async fn has_committed_records(
        &mut self,
        id: TaskId,
        at: usize,
        topic_id: Uuid,
        leader_epoch: i32,
    ) -> Result<bool, Setback> {
        let task = &self.tasks[&id];
        let feed = &task.feeds[at];
        let (Phase::Restoring(progress), Purpose::Changelog(_), None) =
            (&task.phase, feed.purpose, feed.target)
        else {
            return Ok(true);
        };
        let Some(end) = progress.changelog(&feed.backlog.place.0).filter(|end| end.offset > 0) else {
            return Ok(true);
        };
        if end.among([topic_id]).is_some() && [-1, leader_epoch].contains(&end.leader_epoch) {
            return Ok(true);
        }
        let checked = check_stored(&self.client, &feed.backlog.place, end, topic_id).await;
        let what = match self.unless_failed(checked, &feed.backlog.place)? {
            None => return Ok(false),
            Some(Continuity::Same(_)) => return Ok(true),
            Some(Continuity::Gone) => {
                format!("the changelog was deleted, with its records up to offset {}", end.offset)
            }
            Some(Continuity::Diverged(common)) => {
                format!(
                    "the changelog has lost records from offset {} on, {CAUSES}: it was committed up to offset {}",
                    common.offset, end.offset
                )
            }
        };
        Err(lost(feed, &self.shared.config.application_id, format_args!("{what}")).into())
    }

    /// Has a feed fetched and checked again. A broker's metadata is behind for a while at most.
    fn check_later(&mut self, id: TaskId, at: usize) -> Result<bool, Setback> {
        let (now, shared) = (self.env.now(), self.shared.clone());
        let place = self.feed(id, at).backlog.place.clone();
        let known_epoch = self.client.leader_epoch(&place.0, place.1);
        let feed = self.feed(id, at);
        let is_ahead = known_epoch.is_some_and(|epoch| epoch < feed.history.end().leader_epoch);
        if is_ahead && now.since(*feed.beyond_since.get_or_insert(now)) >= BEYOND_PATIENCE {
            let what = format_args!(
                "the partition has gone back to an earlier leader epoch, as after a start from an image of a disk"
            );
            return Err(lost(feed, &shared.config.application_id, what).into());
        }
        feed.pause(now);
        Ok(false)
    }
}
