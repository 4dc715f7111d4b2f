//! Refuses input offsets that have gone back, because the state has those records already.
//!
//! The first changelog record of each commit has the task's positions in a header: the hash of the changelog's topic id, and
//! `INPUT:OFFSET` with the hash of each input partition. `INPUT>OFFSET` says how far a [merge](super::merge) is ahead of
//! that, and `INPUT@TOPIC-ID,EPOCH` completes the furthest position. A mirror's copy has another id, and other offsets.

use ottla_base::{env::Env, types::Uuid};
use ottla_client::{
    ClientError,
    batches::Place,
    position::{Continuity, LogPosition},
};

use super::{
    continuity::check,
    fetching::BEYOND_PATIENCE,
    progress::hash,
    task::{Feed, Task},
    worker::{Setback, Worker},
};
use crate::{Error, ErrorKind, TaskId};

pub(super) const HEADER: &[u8] = b"__streams.positions";

fn name((topic, partition): &Place) -> u32 {
    hash(format!("{topic} {partition}").as_bytes())
}

/// How far the state has come in an input.
struct Reached {
    /// It has all records before this offset.
    offset: i64,
    /// It has none after this position.
    furthest: LogPosition,
}

impl Task {
    /// The value of the header for the changelog with this id.
    pub(super) fn positions_header(&self, changelog: Uuid) -> String {
        let mut text = format!("{:x}", hash(&changelog.0));
        for feed in &self.feeds[..self.inputs] {
            let (input, offset) = (name(&feed.backlog.place), feed.backlog.position);
            let ahead = feed.merge.as_ref().and_then(|merge| merge.ahead_until());
            let LogPosition { topic_id, leader_epoch, .. } = feed.history.at(ahead.unwrap_or(offset));
            text += &format!(" {input:x}:{offset} {input:x}@{topic_id},{leader_epoch}");
            text.extend(ahead.map(|ahead| format!(" {input:x}>{ahead}")));
        }
        text
    }

    /// Reads an input's position from the headers of the restored changelogs.
    fn reached(&self, input: &Feed) -> Option<Reached> {
        let of = |changelog: &Feed| {
            let text = str::from_utf8(&changelog.positions).ok()?;
            let words = text.strip_prefix(&format!("{:x} ", hash(&changelog.topic_id().0)))?.split(' ');
            let field = |separator: char| {
                let prefix = format!("{:x}{separator}", name(&input.backlog.place));
                words.clone().find_map(|word| word.strip_prefix(&prefix))
            };
            let offset: i64 = field(':')?.parse().ok()?;
            let (topic_id, epoch) = field('@').and_then(|text| text.split_once(',')).unwrap_or_default();
            let furthest = LogPosition {
                topic_id: topic_id.parse().unwrap_or_default(),
                leader_epoch: epoch.parse().unwrap_or(-1),
                offset: field('>').and_then(|ahead| ahead.parse().ok()).unwrap_or(offset),
            };
            Some(Reached { offset, furthest })
        };
        let all = self.feeds[self.inputs..].iter().filter_map(of);
        all.max_by_key(|reached| (reached.furthest.leader_epoch, reached.furthest.offset))
    }
}

impl<E: Env> Worker<E> {
    /// Compares the offsets of a restored task with the positions in its changelogs, unless both are from the same commit.
    pub(super) async fn require_no_rewind(&mut self, id: TaskId) -> Result<(), Setback> {
        let now = self.env.now();
        let ahead =
            self.tasks[&id].feeds.iter().find(|feed| feed.is_ahead).map(|feed| feed.backlog.place.clone());
        let task = self.tasks.get_mut(&id).expect("it has just been restored");
        task.ahead_since = ahead.as_ref().map(|_| task.ahead_since.unwrap_or(now));
        if let Some(((topic, partition), since)) = ahead.as_ref().zip(task.ahead_since)
            && now.since(since) < BEYOND_PATIENCE
        {
            // The coordinator may have been replaced, or another instance may have the task by now.
            let why = format!("{topic}-{partition} has later commits than the group's offsets");
            return Err(Setback::Retry(ClientError::Misuse(why)));
        }
        let task = &self.tasks[&id];
        for input in task.feeds[..task.inputs].iter().filter(|feed| feed.is_moved || ahead.is_some()) {
            if let Some(reached) =
                task.reached(input).filter(|reached| input.committed.unwrap_or(0) < reached.furthest.offset)
            {
                let checked = check(&self.client, &input.backlog.place, reached.furthest).await;
                self.compare_offset(input, reached, checked, ahead.is_some())?;
            }
        }
        ahead.map_or(Ok(()), |(topic, partition)| {
            let message = format!(
                "the changelog has later commits than the group's offsets: {}",
                self.shared.config.how_to_reset()
            );
            Err(Error::new(ErrorKind::DataLost, message).at(&topic, partition, 0).into())
        })
    }

    fn compare_offset(
        &self,
        input: &Feed,
        reached: Reached,
        checked: Result<Continuity, ClientError>,
        has_lost_commits: bool,
    ) -> Result<(), Setback> {
        let config = &self.shared.config;
        let place @ (topic, partition) = &input.backlog.place;
        let offset = input.committed.unwrap_or(0);
        let is_repartition = |source: usize| self.shared.topology.0.sources[source].written_by.is_some();

        let undecided = || {
            Setback::Retry(ClientError::Misuse(format!(
                "{topic}-{partition} cannot be compared with the state yet"
            )))
        };
        // An operator may go back to where the partition has lost records.

        let common_end = match self.unless_failed(checked, place)?.ok_or_else(undecided)? {
            Continuity::Same(position) | Continuity::Diverged(position) => position.offset,
            Continuity::Gone => 0,
        };
        let whole_until = reached.offset.min(common_end);
        let remedy = format!(
            "Stop all instances and run `ottla group reset-offsets {} --topic {topic} --partition {partition} --to-offset {whole_until} \
             --execute`, or {}",
            config.application_id,
            config.how_to_reset()
        );
        let twice = format!(
            "but the state has the records before {whole_until} already, and would count them twice. {remedy}"
        );
        let error = if input.committed.is_none() && common_end == 0 {
            let what = "the topic was deleted and created again, but the state has its earlier records, which stay if you go on";
            Error::new(ErrorKind::DataLost, format!("{what}. {remedy}"))
        } else if offset >= common_end {
            return Ok(());
        } else if whole_until < common_end {
            Error::invalid(format!(
                "a tool has set the offset, but the state has some of the records from there to {common_end}, and lacks others: {}",
                config.how_to_reset()
            ))
        } else if has_lost_commits && input.source().is_some_and(is_repartition) {
            // The tasks that write it have lost their offsets too, and would write their records again.
            Error::new(
                ErrorKind::DataLost,
                format!(
                    "the group has lost its offsets, as in an unclean election or a forced promotion, but the state has the records \
                     before {whole_until} already, and would count them twice: {}",
                    config.how_to_reset()
                ),
            )
        } else if has_lost_commits || input.committed.is_none() {
            Error::new(
                ErrorKind::DataLost,
                format!(
                    "the group has lost its offset, as in an unclean election, a restore or an expiry, {twice}"
                ),
            )
        } else {
            Error::invalid(format!("the offset was moved back, {twice}"))
        };
        Err(error.at(topic, *partition, offset).into())
    }
}
