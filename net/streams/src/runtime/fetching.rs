//! Decides which partitions are fetched, and hands their records to tasks.

use std::time::Duration;

use ottla_base::env::Env;
use ottla_client::batches::{Event, Place};

use super::{
    merge::Merge,
    task::{Feed, Phase, Purpose},
    worker::{Setback, Worker},
};
use crate::{Error, ErrorKind, TaskId};

/// An input with more than this waiting is not fetched until half of it has been processed.
const BACKLOG_MAX_BYTES: usize = 2 << 20;
/// How long a position may be beyond the end of its partition. A leader that has been replaced may not know it yet.
pub(super) const BEYOND_PATIENCE: Duration = Duration::from_secs(30);

/// The error for a partition that lacks records which the application needs.
pub(super) fn lost(feed: &Feed, application: &str, what: std::fmt::Arguments<'_>) -> Error {
    let (topic, partition) = &feed.backlog.place;
    let remedy = match feed.purpose {
        Purpose::Input(_) => {
            format!(
                "To go on without them, stop all instances and run `ottla group reset-offsets {application} --topic {topic} --partition {partition} --to-earliest --execute`"
            )
        }
        Purpose::Changelog(_) | Purpose::Global(..) => {
            format!(
                "The state is incomplete. To rebuild it from the input, stop all instances, and delete the group {application} and its internal topics"
            )
        }
    };
    Error::new(ErrorKind::DataLost, format!("{what}. {remedy}")).at(topic, *partition, feed.backlog.fetched)
}

impl<E: Env> Worker<E> {
    pub(super) fn arrange_fetches(&mut self) {
        let now = self.env.now();
        for task in self.tasks.values_mut() {
            for (at, feed) in task.feeds.iter_mut().enumerate() {
                if let Some(offset) = feed.merge.as_ref().map(Merge::next_fetch) {
                    feed.is_fetching &= std::mem::replace(&mut feed.backlog.fetched, offset) == offset;
                }
                let has_room = feed.backlog.bytes <= BACKLOG_MAX_BYTES / if feed.is_fetching { 1 } else { 2 };
                let is_wanted = has_room
                    && feed.retry_at <= now
                    && match (feed.purpose, &task.phase) {
                        (Purpose::Global(..), _) | (Purpose::Input(_), Phase::Running) => true,
                        (Purpose::Changelog(_), Phase::Standby) => true,
                        (Purpose::Changelog(_), Phase::Restoring(_)) => {
                            feed.target.is_none_or(|target| feed.backlog.position < target)
                        }
                        _ => false,
                    };
                let place = &feed.backlog.place;
                if is_wanted && !feed.is_fetching {
                    self.reader.assign(place, feed.backlog.fetched);
                    self.fetched.insert(place.clone(), (task.id, at));
                } else if !is_wanted && self.fetched.remove(place).is_some() {
                    self.reader.unassign(place);
                }
                feed.is_fetching = is_wanted;
            }
        }
        self.reader.send();
    }

    pub(super) fn stop_fetching(&mut self, id: TaskId) {
        for (place, _) in self.fetched.extract_if(.., |_, (task, _)| *task == id) {
            self.reader.unassign(&place);
        }
    }

    pub(super) async fn take_event(&mut self, place: &Place, event: Event) -> Result<(), Setback> {
        let Some(&(id, at)) = self.fetched.get(place) else { return Ok(()) };
        let (now, shared) = (self.env.now(), self.shared.clone());
        let (topic_id, leader_epoch) = match &event {
            Event::Fetched(fetched) => (fetched.topic_id, fetched.leader_epoch),
            Event::OutOfRange { topic_id, leader_epoch, .. } => (*topic_id, *leader_epoch),
            Event::Failed(error) => {
                self.unless_passing(error.clone(), &format!("{}-{} cannot be read", place.0, place.1))?;
                self.feed(id, at).retry_at = now + Duration::from_millis(100);
                self.feed(id, at).is_fetching = false;
                return Ok(());
            }
        };
        if !self.feed(id, at).is_fetching
            || !self.continues(id, at, topic_id, leader_epoch).await?
            || self.is_outdated(id, at, &event).await?
        {
            return Ok(());
        }
        let (feed, application) = (self.feed(id, at), &shared.config.application_id);
        let position = feed.backlog.fetched;
        match event {
            Event::Fetched(fetched) => {
                feed.add(&fetched)?;
                (feed.end, feed.beyond_since) = (Some(fetched.last_stable), None);
                feed.has_unstable = fetched.last_stable < fetched.high_watermark;
                let next = feed.backlog.fetched;
                self.reader.seek(place, next);
                self.restore(id, at, fetched.high_watermark).await?;
            }
            Event::OutOfRange { start, .. } if position < start => {
                let is_new = feed.committed.is_none()
                    && position == 0
                    && !matches!(feed.purpose, Purpose::Changelog(_));
                if !is_new {
                    return Err(lost(
                        feed,
                        application,
                        format_args!(
                            "the records from here to offset {start} were deleted before they were read"
                        ),
                    )
                    .into());
                }
                feed.skip_to(start);
            }
            Event::OutOfRange { end, .. } => {
                if BEYOND_PATIENCE <= now.since(*feed.beyond_since.get_or_insert(now)) {
                    return Err(lost(
                        feed,
                        application,
                        format_args!("the partition has lost records, and now ends at offset {end}"),
                    )
                    .into());
                }
                feed.pause(now);
            }
            Event::Failed(_) => unreachable!("it was handled above"),
        }
        Ok(())
    }

    pub(super) fn feed(&mut self, id: TaskId, at: usize) -> &mut Feed {
        &mut self.tasks.get_mut(&id).expect("a task that is closed is not fetched").feeds[at]
    }
}
