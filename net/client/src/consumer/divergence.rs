//! Checks a consumer's positions after a change of leader or topic, and goes back to where a partition has diverged.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{
    env::Env,
    types::{Mono, Uuid},
};

use super::{Consumer, Key};
use crate::{
    ClientError,
    offsets::EARLIEST,
    position::{Continuity, LogPosition, ReadHistory},
    soon::Left,
    topic_partition::Place,
};

/// A committed epoch may be from an earlier topic of the same name. It is dropped if brokers report only earlier ones for this long.
const UNKNOWN_EPOCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Checks that go on when a poll is dropped.
pub(super) type Checks = Left<Vec<(Place, LogPosition)>, Vec<Result<Continuity, ClientError>>>;

/// A consumer has gone back by itself, because a partition no longer has records that it had read.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rewind {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The offset that the consumer had reached.
    pub from: i64,
    /// The offset at which it continues.
    pub to: i64,
    /// Whether the topic was deleted and created again. Otherwise an unclean election, a restore or a forced promotion has
    /// removed the records.
    pub is_recreated: bool,
}

/// How far an assigned partition has been fetched.
pub(super) struct Reading {
    pub(super) history: ReadHistory,
    /// Since when brokers have reported only epochs before that of the position.
    ahead_since: Option<Mono>,
}

impl Reading {
    pub(super) fn new(position: LogPosition) -> Reading {
        Reading { history: ReadHistory::new(position), ahead_since: None }
    }

    /// Notes that a broker has reported an epoch before that of the position.
    pub(super) fn note_earlier_epoch(&mut self, now: Mono) {
        let position = self.history.end();
        if now.since(*self.ahead_since.get_or_insert(now)) >= UNKNOWN_EPOCH_TIMEOUT
            && position.topic_id == Uuid::ZERO
        {
            self.history = ReadHistory::new(LogPosition::at(position.offset));
        }
    }

    /// Notes a leader's response, and returns the history to which its batches are added.
    pub(super) fn note_response(
        &mut self,
        topic_id: Uuid,
        leader_epoch: i32,
        high_watermark: i64,
    ) -> &mut ReadHistory {
        self.ahead_since = None;
        self.history.note_response(topic_id, leader_epoch, high_watermark);
        &mut self.history
    }
}

impl<E: Env> Consumer<E> {
    /// Returns the partitions in which the consumer has gone back since the last call. What the program has derived from the records
    /// in between is no longer backed by the log. Call it after a poll, and before processing that poll's records.
    pub fn take_rewinds(&mut self) -> Vec<Rewind> {
        std::mem::take(&mut self.rewinds).into_values().collect()
    }

    pub(crate) fn has_rewound(&self) -> bool {
        !self.rewinds.is_empty()
    }

    pub(super) fn note_rewind(&mut self, key: &Key, from: i64, to: i64, is_recreated: bool) {
        let new = Rewind { topic: key.0.clone(), partition: key.1, from, to, is_recreated };
        let rewind = self.rewinds.entry(key.clone()).or_insert(new);
        rewind.to = rewind.to.min(to);
        rewind.is_recreated |= is_recreated;
    }

    /// Whether a partition must be checked before it is read from a leader of this epoch.
    pub(super) fn needs_check(&self, key: &Key, leader_epoch: i32) -> bool {
        self.assigned.get(key).is_some_and(|reading| reading.history.needs_check(Uuid::ZERO, leader_epoch))
    }

    /// Checks the partitions whose leader epoch has changed, as far as the client knows. No records may be buffered.
    pub(crate) async fn check_all(&mut self) -> Result<(), ClientError> {
        let is_due = |key: &&Key| {
            self.client.leader_epoch(&key.0, key.1).is_some_and(|epoch| self.needs_check(key, epoch))
        };
        let due = self.assigned.keys().filter(is_due).cloned().collect();
        self.check(due).await.into_values().next().map_or(Ok(()), Err)
    }

    /// Checks some partitions, and moves those back that have diverged. Returns why the others could not be checked.
    pub(super) async fn check(&mut self, keys: Vec<Key>) -> BTreeMap<Key, ClientError> {
        let mut failures = BTreeMap::new();
        if keys.is_empty() {
            return failures;
        }
        let positions = Vec::from_iter(
            keys.iter().map(|key| ((key.0.as_str().into(), key.1), self.assigned[key].history.end())),
        );
        // A result holds for this epoch, or for a later one.
        let epochs =
            Vec::from_iter(keys.iter().map(|key| self.client.leader_epoch(&key.0, key.1).unwrap_or(-1)));
        let (client, asked) = (self.client.clone(), positions.clone());
        let call = move || async move { Ok(client.try_check_positions(&asked).await) };
        let results = self.checks.ask(self.client.env(), positions, call).await;
        let results = results.unwrap_or_else(|e| vec![Err(e); keys.len()]);
        for ((key, epoch), result) in keys.into_iter().zip(epochs).zip(results) {
            let applied = match result {
                Ok(continuity) => self.apply(&key, continuity, epoch).await,
                Err(e) => Err(e),
            };
            failures.extend(applied.err().map(|e| (key, e)));
        }
        failures
    }

    async fn apply(
        &mut self,
        key: &Key,
        continuity: Continuity,
        leader_epoch: i32,
    ) -> Result<(), ClientError> {
        let (topic, partition) = key;
        let reached = self.assigned[key].history.end();
        ottla_base::planted!(
            "client/ignores-divergence",
            if matches!(continuity, Continuity::Diverged(_)) {
                self.assign_at(topic, *partition, LogPosition::at(reached.offset));
                return Ok(());
            }
        );
        match continuity {
            Continuity::Same(position) => {
                self.assigned
                    .entry(key.clone())
                    .and_modify(|reading| reading.history.confirm(position, leader_epoch));
            }
            Continuity::Diverged(position) => {
                tracing::warn!(
                    "{topic}-{partition} has lost the records from offset {} on, which were read up to {}: continuing from there",
                    position.offset,
                    reached.offset
                );
                self.note_rewind(key, reached.offset, position.offset, false);
                self.assign_at(topic, *partition, position);
            }
            Continuity::Gone => {
                // All records of the new topic are later than those that were read.
                let start = self.client.find_offset(topic, *partition, EARLIEST, false).await?;
                self.gone.insert(reached.topic_id);
                self.note_rewind(key, reached.offset, start, true);
                self.assign_at(topic, *partition, LogPosition::at(start));
            }
        }
        Ok(())
    }
}
