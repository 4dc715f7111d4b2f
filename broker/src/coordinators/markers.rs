//! Sends transaction markers to the partition leaders.
//!
//! At most one request is in flight to each broker. Markers that arrive in the meantime are batched into the
//! next request, so concurrent transactions share one log commit instead of each waiting for its own.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    transaction::Partitions,
    types::{NodeId, PartitionIndex},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::write_txn_markers::{
            WriteTxnMarkersRequest, WriteTxnMarkersResponse,
            request::{WritableTxnMarker, WritableTxnMarkerTopic},
        },
    },
    wire::Str,
};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::groups::Groups;
use crate::{
    common::{peers::ConnectionPurpose, settings::OFFSETS_TOPIC},
    controller::Common,
    storage::partition::transactions::TransactionEnd,
};

/// The timeout for committing a marker.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest number of markers in one request.
const MARKERS_MAX: usize = 1_000;

/// A partition, by topic and number.
type TopicPartition = (String, PartitionIndex);

/// A marker that is queued for the next request.
struct QueuedMarker {
    ending: TransactionEnd,
    partitions: Partitions,
    /// Receives the partitions to which the marker was written.
    written: oneshot::Sender<Vec<TopicPartition>>,
}

/// Writes markers to local and remote partitions.
pub(crate) struct Markers<E: Env> {
    common: Common<E>,
    groups: Arc<Groups<E>>,
    /// The queued markers, by partition leader. A broker has an entry while a task is sending requests to it.
    waiting: Mutex<BTreeMap<NodeId, VecDeque<QueuedMarker>>>,
}

/// Whether a partition no longer needs the marker. Either the write succeeded, or the partition has a later
/// producer epoch, which can only have started after the marker was written.
fn is_marker_done(result: Result<(), ErrorCode>) -> bool {
    matches!(result, Ok(()) | Err(ErrorCode::InvalidProducerEpoch))
}

impl<E: Env> Markers<E> {
    /// Creates a writer with empty queues.
    pub(super) fn new(common: &Common<E>, groups: Arc<Groups<E>>) -> Arc<Markers<E>> {
        Arc::new(Markers { common: common.clone(), groups, waiting: Mutex::default() })
    }

    /// Sends a marker to the partitions' leaders. Returns the partitions that no longer need it.
    pub(super) async fn write(
        self: &Arc<Self>,
        partitions: &Partitions,
        ending: &TransactionEnd,
    ) -> Vec<TopicPartition> {
        let (image, own) = (self.common.channel.quorum.image(), self.common.channel.node);
        let (mut done, mut here) = (Vec::new(), Vec::new());
        let mut elsewhere: BTreeMap<NodeId, Partitions> = BTreeMap::new();
        for (topic, indexes) in partitions {
            let known = image.topic(topic).map_or(&[][..], |topic| &topic.partitions);
            for index in indexes {
                let place = (topic.clone(), *index);
                match known.get(index.0 as usize).map(|partition| partition.leader) {
                    // A deleted topic needs no marker. It may also have been recreated with fewer partitions.
                    None => done.push(place),
                    Some(Some(leader)) if leader == own => here.push(place),
                    Some(Some(leader)) => {
                        let of_leader = elsewhere.entry(leader).or_default();
                        of_leader.entry(topic.clone()).or_default().insert(*index);
                    }
                    Some(None) => {
                        ottla_core::planted!("transaction/skips-leaderless-partitions", done.push(place););
                    }
                }
            }
        }
        let asked: Vec<_> = elsewhere
            .into_iter()
            .map(|(leader, of_leader)| self.enqueue(leader, of_leader, *ending))
            .collect();
        let here = [(*ending, here)];
        let results = self.write_local(&here).await;
        let [(_, here)] = here;
        let written = here.into_iter().zip(results.into_iter().flatten());
        done.extend(written.filter(|(_, result)| is_marker_done(*result)).map(|(place, _)| place));
        for written in asked {
            done.extend(written.await.unwrap_or_default());
        }
        done
    }

    /// Writes markers to partitions that this broker leads, and waits until they are committed.
    pub(crate) async fn write_local(
        &self,
        markers: &[(TransactionEnd, Vec<TopicPartition>)],
    ) -> Vec<Vec<Result<(), ErrorCode>>> {
        let Common { env, replicas, .. } = &self.common;
        let append = |ending: &TransactionEnd, topic: &str, index: PartitionIndex| {
            let partition = replicas.find(topic, index).ok_or_else(|| replicas.absence(topic, index))?;
            let appended = match topic {
                OFFSETS_TOPIC => self.groups.end_transaction(index, ending)?,
                _ => partition.append_marker(ending, None, env.wall())?,
            };
            Ok((partition, appended))
        };
        let append_all =
            |(ending, places): &(TransactionEnd, Vec<TopicPartition>)| -> Vec<Result<_, ErrorCode>> {
                places.iter().map(|(topic, index)| append(ending, topic, *index)).collect()
            };
        let appended: Vec<_> = markers.iter().map(append_all).collect();
        let deadline = env.now() + COMMIT_TIMEOUT;
        let mut results = Vec::with_capacity(appended.len());
        for appended in appended {
            let mut of_marker = Vec::with_capacity(appended.len());
            for appended in appended {
                of_marker.push(match appended {
                    Ok((partition, appended)) => {
                        let committed =
                            until(env.sleep_until(deadline), partition.committed(&appended)).await;
                        ottla_core::planted!("transaction/timed-out-marker-counts-as-written": committed = committed.or(Some(Ok(()))));
                        committed.unwrap_or(Err(ErrorCode::RequestTimedOut))
                    }
                    Err(code) => Err(code),
                });
            }
            results.push(of_marker);
        }
        results
    }

    /// Queues a marker for the next request to `leader`.
    fn enqueue(
        self: &Arc<Self>,
        leader: NodeId,
        partitions: Partitions,
        ending: TransactionEnd,
    ) -> oneshot::Receiver<Vec<TopicPartition>> {
        let (written, receiver) = oneshot::channel();
        let mut waiting = self.waiting.lock();
        let is_asked = waiting.contains_key(&leader);
        waiting.entry(leader).or_default().push_back(QueuedMarker { ending, partitions, written });
        drop(waiting);
        if !is_asked {
            let this = self.clone();
            self.common.env.spawn("write-markers", async move {
                while let Some(markers) = this.next(leader) {
                    this.send(leader, markers).await;
                }
            });
        }
        receiver
    }

    /// Dequeues the markers for the next request to `leader`. Returns `None` if the queue is empty, which
    /// ends the sending task.
    fn next(&self, leader: NodeId) -> Option<Vec<QueuedMarker>> {
        let mut waiting = self.waiting.lock();
        let of_leader = waiting.get_mut(&leader)?;
        if of_leader.is_empty() {
            waiting.remove(&leader);
            return None;
        }
        Some(of_leader.drain(..of_leader.len().min(MARKERS_MAX)).collect())
    }

    async fn send(&self, leader: NodeId, markers: Vec<QueuedMarker>) {
        // These markers may have been queued behind a request that timed out. If the broker is gone, drop
        // them: their coordinators retry with the current leaders.
        let is_gone = self.common.channel.quorum.image().broker(leader).is_none_or(|broker| broker.is_fenced);
        if is_gone {
            return;
        }
        let marker = |QueuedMarker { ending, partitions, .. }: &QueuedMarker| WritableTxnMarker {
            producer_id: ending.producer.0,
            producer_epoch: ending.epoch,
            transaction_result: ending.marker.is_committed,
            topics: partitions
                .iter()
                .map(|(topic, indexes)| WritableTxnMarkerTopic {
                    name: Str::from(topic.as_str()),
                    partition_indexes: indexes.iter().map(|index| index.0).collect(),
                })
                .collect(),
            coordinator_epoch: ending.marker.coordinator_epoch,
            transaction_version: ending.version,
        };
        let request = WriteTxnMarkersRequest { markers: markers.iter().map(marker).collect() };
        let asked = self.common.channel.ask_broker(
            leader,
            ConnectionPurpose::Markers,
            ApiKey::WriteTxnMarkers,
            &request,
            2 * COMMIT_TIMEOUT,
        );
        // If there is no response, the coordinators retry the markers.
        let Ok::<WriteTxnMarkersResponse, _>(answer) = asked.await else { return };
        for (waiting, result) in markers.into_iter().zip(&answer.markers) {
            let written = result.topics.iter().flat_map(|topic| {
                let result = |code| match ErrorCode::from_code(code) {
                    ErrorCode::None => Ok(()),
                    code => Err(code),
                };
                let done = topic
                    .partitions
                    .iter()
                    .filter(move |partition| is_marker_done(result(partition.error_code)));
                done.map(|partition| (topic.name.to_string(), PartitionIndex(partition.partition_index)))
            });
            // The requesting task may have ended.
            let _ = waiting.written.send(written.collect());
        }
    }
}
