//! Compares positions with the leader epochs of their partitions.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use ottla_base::{
    collect::CollectTree,
    env::Env,
    errors::ErrorCode,
    record::{batch::batches, retain::is_filler},
    types::Uuid,
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::offset_for_leader_epoch::{
            OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
            request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
        },
    },
    wire::Str,
};

use crate::{
    Client, ClientError,
    batches::{Scan, Scanner},
    check,
    link::{Copied, Origin},
    metadata::about,
    outlined::outlined,
    position::{Continuity, LogPosition},
    topic_partition::Place,
};

/// How long [`Client::check_position`] retries. All brokers know a new leader epoch well within this time.
const RETRY_FOR: Duration = Duration::from_secs(30);

/// What the leader is asked about one position.
#[derive(Clone, Copy)]
struct Query<'a> {
    place: &'a Place,
    /// It has the id of the present topic, and no epoch if it is from another one.
    position: LogPosition,
    leader: i32,
    current_epoch: i32,
    /// The epoch whose end is asked for.
    epoch: i32,
    /// Set for a position in a link's source.
    copied: Option<Copied>,
}

enum Step<'a> {
    Decided(Continuity),
    Ask(Query<'a>),
}

/// The largest epoch of a log that is at most the requested one, and the offset at which it ends.
#[derive(Clone, Copy)]
struct EpochEnd {
    epoch: i32,
    offset: i64,
}

impl Query<'_> {
    fn decide(&self, end: EpochEnd) -> Result<Continuity, ClientError> {
        let position = self.position;
        let at = |offset, leader_epoch| LogPosition { offset, leader_epoch, ..position };
        let in_epoch = |offset| at(offset, if offset == end.offset && offset > 0 { end.epoch } else { -1 });
        if let Some(copied) = self.copied {
            let common_end = copied.end.min(end.offset.max(0));
            // The copy has kept records that the source had lost and replaced, and it is unknown from where.
            if let Some(start) =
                copied.last_start.filter(|start| (start + 1..common_end).contains(&position.offset))
            {
                return Ok(Continuity::Diverged(at(start, -1)));
            }
            return match position.offset <= common_end {
                true => Ok(Continuity::Same(in_epoch(position.offset))),
                // The link still copies, so the topic may yet reach the position.
                false if copied.last_epoch >= self.current_epoch && !copied.is_lost => {
                    let (topic, index) = self.place;
                    let why = format!(
                        "the link has not copied {topic}-{index} up to offset {} yet",
                        position.offset
                    );
                    Err(ClientError::Broker(ErrorCode::OffsetNotAvailable, why))
                }
                false => Ok(Continuity::Diverged(in_epoch(common_end))),
            };
        }
        Ok(if end.offset < 0 {
            Continuity::Same(position)
        } else if position.leader_epoch < 0 {
            let is_of_current_leader = end.offset < position.offset;
            Continuity::Same(if is_of_current_leader {
                at(position.offset, self.current_epoch)
            } else {
                in_epoch(position.offset)
            })
        } else if end.offset < position.offset {
            Continuity::Diverged(in_epoch(end.offset))
        } else {
            Continuity::Same(at(position.offset, end.epoch))
        })
    }

    /// Whether the log lacks the position's epoch, and has an earlier one on both sides of its offset. Either compaction has removed
    /// that whole epoch, or a former leader is back with records that it had never committed.
    fn may_have_forked(&self, end: EpochEnd) -> bool {
        end.epoch < self.position.leader_epoch && (1..end.offset).contains(&self.position.offset)
    }
}

impl<E: Env> Client<E> {
    /// Finds out whether a partition still continues from a position. It retries for up to 30 s.
    ///
    /// # Errors
    /// The topic does not exist, its leader is unavailable, or the user may not describe it.
    pub async fn check_position(
        &self,
        place: &Place,
        position: LogPosition,
    ) -> Result<Continuity, ClientError> {
        Ok(self.check_positions(&[(place.clone(), position)]).await?[0])
    }

    /// Works like [`check_position`](Self::check_position) for many partitions, with one request for each leader. The results
    /// are in their order.
    ///
    /// # Errors
    /// One of them cannot be checked.
    pub async fn check_positions(
        &self,
        positions: &[(Place, LogPosition)],
    ) -> Result<Vec<Continuity>, ClientError> {
        outlined(async move {
            let deadline = self.env().now() + RETRY_FOR;
            let attempt = || async {
                let results = self.try_check_positions_afresh(positions).await.into_iter();
                let is_late = deadline <= self.env().now();
                let settled = results.map(|result| match result {
                    // The log has never reached the position's epoch, so it is not the log that was read.
                    Err(ClientError::Broker(ErrorCode::UnknownLeaderEpoch, _)) if is_late => {
                        Ok(Continuity::Gone)
                    }
                    result => result,
                });
                settled.collect::<Result<Vec<_>, _>>()
            };
            self.retry(deadline + Duration::from_secs(2), attempt).await
        })
        .await
    }

    /// Works like [`try_check_positions`](Self::try_check_positions), after looking the topics up again.
    pub async fn try_check_positions_afresh(
        &self,
        positions: &[(Place, LogPosition)],
    ) -> Vec<Result<Continuity, ClientError>> {
        positions.iter().for_each(|((topic, _), _)| self.forget(topic));
        self.try_check_positions(positions).await
    }

    /// Makes one attempt of [`check_positions`](Self::check_positions), with the metadata that the client has.
    ///
    /// A position whose epoch is later than its partition's gets `UNKNOWN_LEADER_EPOCH`, since that metadata may be outdated.
    pub async fn try_check_positions(
        &self,
        positions: &[(Place, LogPosition)],
    ) -> Vec<Result<Continuity, ClientError>> {
        outlined(async move {
            let topics: BTreeSet<&str> = positions.iter().map(|((topic, _), _)| &**topic).collect_tree();
            let unknown = Vec::from_iter(topics.into_iter().filter(|topic| self.known(topic).is_none()));
            if !unknown.is_empty()
                && let Err(e) = self.ask_metadata(about(unknown.into_iter(), false)).await
            {
                return vec![Err(e); positions.len()];
            }
            let mut origins = BTreeMap::new();
            let mut results = Vec::new();
            let mut by_leader = BTreeMap::<i32, Vec<(usize, Query<'_>)>>::new();
            for (place, position) in positions {
                results.push(match self.prepare(place, *position, &mut origins).await {
                    Ok(Step::Decided(continuity)) => Ok(continuity),
                    Ok(Step::Ask(query)) => {
                        by_leader.entry(query.leader).or_default().push((results.len(), query));
                        // The leader's response replaces this.
                        Err(ClientError::Decode)
                    }
                    Err(e) => Err(e),
                });
            }
            let mut calls = Vec::new();
            for queries in by_leader.values() {
                calls.push(self.epoch_ends(queries));
            }
            for (queries, ends) in by_leader.values().zip(join_all(calls).await) {
                for (at, query) in queries {
                    let end = ends
                        .as_ref()
                        .map_err(Clone::clone)
                        .and_then(|ends| ends.get(query.place).cloned().unwrap_or(Err(ClientError::Decode)));
                    results[*at] = match end {
                        Ok(end) if query.may_have_forked(end) => self.compare_epoch(query).await,
                        end => end.and_then(|end| query.decide(end)),
                    };
                }
            }
            Vec::from_iter(
                positions.iter().zip(results).map(|((place, _), result)| self.doubt(&place.0, result)),
            )
        })
        .await
    }

    async fn prepare<'a>(
        &self,
        place: &'a Place,
        stored: LogPosition,
        origins: &mut BTreeMap<Str, Option<Origin>>,
    ) -> Result<Step<'a>, ClientError> {
        let (topic, index) = (&place.0, place.1);
        let leader = self.leader_of(topic, index, (Uuid::ZERO, -1)).await?;
        let topic_id = self.topic_id(topic).unwrap_or_default();
        let current_epoch = self.leader_epoch(topic, index).unwrap_or(-1);
        let position = LogPosition { topic_id, ..stored };
        let mut query =
            Query { place, position, leader, current_epoch, epoch: position.leader_epoch, copied: None };
        if stored.is_of_other_topic(topic_id) {
            if !origins.contains_key(topic) {
                origins.insert(topic.clone(), self.topic_origin(topic).await?);
            }
            query.copied = origins[topic].as_ref().and_then(|origin| origin.copied_from(stored, index));
            let Some(copied) = query.copied else { return Ok(Step::Decided(Continuity::Gone)) };
            query.position.leader_epoch = -1;
            query.epoch = copied.last_epoch.min(current_epoch);
        } else if current_epoch < 0 || position.offset <= 0 {
            // Brokers before Kafka 2.1 report no epochs.
            return Ok(Step::Decided(Continuity::Same(LogPosition { leader_epoch: -1, ..position })));
        } else if position.leader_epoch > current_epoch {
            let why = format!("{topic}-{index} has not reached leader epoch {}", position.leader_epoch);
            return Err(ClientError::Broker(ErrorCode::UnknownLeaderEpoch, why));
        } else if position.leader_epoch == current_epoch || current_epoch == 0 {
            return Ok(Step::Decided(Continuity::Same(LogPosition {
                leader_epoch: current_epoch,
                ..position
            })));
        } else if position.leader_epoch < 0 {
            query.epoch = current_epoch - 1;
        }
        Ok(Step::Ask(query))
    }

    /// `queries` are one or more with the same leader.
    async fn epoch_ends(
        &self,
        queries: &[(usize, Query<'_>)],
    ) -> Result<BTreeMap<Place, Result<EpochEnd, ClientError>>, ClientError> {
        let mut by_topic = BTreeMap::<Str, Vec<_>>::new();
        for (_, query) in queries {
            by_topic.entry(query.place.0.clone()).or_default().push(OffsetForLeaderPartition {
                partition: query.place.1,
                current_leader_epoch: query.current_epoch,
                leader_epoch: query.epoch,
            });
        }
        let topics =
            by_topic.into_iter().map(|(topic, partitions)| OffsetForLeaderTopic { topic, partitions });
        let request = OffsetForLeaderEpochRequest { replica_id: -1, topics: topics.collect() };
        let (topic, index) = queries[0].1.place;
        let (leader, _) = self.leader(topic, *index).await?;
        let response: OffsetForLeaderEpochResponse =
            leader.call(ApiKey::OffsetForLeaderEpoch, &request).await?;
        let mut ends = BTreeMap::new();
        for topic in response.topics {
            for found in topic.partitions {
                let end = match check(found.error_code, Some(&topic.topic)) {
                    // The leader is behind the client's metadata, which says nothing about the position.
                    Err(ClientError::Broker(ErrorCode::UnknownLeaderEpoch, why)) => {
                        Err(ClientError::Broker(ErrorCode::LeaderNotAvailable, why))
                    }
                    checked => {
                        checked.map(|()| EpochEnd { epoch: found.leader_epoch, offset: found.end_offset })
                    }
                };
                ends.insert((topic.topic.clone(), found.partition), end);
            }
        }
        Ok(ends)
    }

    /// Decides by the epoch of the batch before the position, unless compaction has removed that.
    async fn compare_epoch(&self, query: &Query<'_>) -> Result<Continuity, ClientError> {
        let position = query.position;
        let last = position.offset - 1;
        let chunk = Scanner::new(self.clone(), query.place.clone(), position.topic_id, 1).read(last).await?;
        let other = batches(&chunk.records).map(|(_, batch)| batch).find(|batch| {
            (batch.base_offset().0..=batch.last_offset().0).contains(&last)
                && !is_filler(batch)
                && batch.leader_epoch().0 != position.leader_epoch
        });
        Ok(other.map_or(Continuity::Same(position), |batch| {
            Continuity::Diverged(LogPosition { leader_epoch: -1, offset: batch.base_offset().0, ..position })
        }))
    }
}
