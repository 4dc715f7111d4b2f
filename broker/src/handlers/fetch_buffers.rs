//! The buffers that a connection reuses across fetches: the request, its partitions and their responses.

use std::sync::Arc;

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    log::late_arrivals::Arrival,
    types::{LeaderEpoch, NodeId, Offset, PartitionId, PartitionIndex},
};
use ottla_net::{messages::generated::fetch::FetchRequest, wire::Str};

use super::fetch_loads::Loads;
use crate::{
    broker::fetch_session::{FetchKey, FetchPartition, Told},
    remote::read::Records,
    storage::partition::{Partition, subscriptions::Changes},
};

/// The response for one partition.
pub(super) struct PartitionResponse<E: Env> {
    pub(super) error: ErrorCode,
    pub(super) high_watermark: i64,
    /// The last stable offset, below which every transaction has ended.
    pub(super) last_stable: i64,
    pub(super) log_start: i64,
    pub(super) records: Option<Records<E>>,
    /// When late records among them had arrived at a leader.
    pub(super) arrival: Option<Arrival>,
    /// The partition that `records` come from.
    pub(super) partition: Option<Arc<Partition<E>>>,
    /// The diverging epoch and its end offset, if the fetcher's log has diverged from this one (KIP-595).
    pub(super) diverging: Option<(LeaderEpoch, Offset)>,
    /// Whether the list of aborted transactions is encoded as null. It is null under `read_uncommitted`, but
    /// empty if the partition does not exist.
    pub(super) aborted_null: bool,
    /// The next stable batch exceeds a positive byte limit. Kafka then sends null aborted transactions under
    /// `read_committed` too, whereas a limit of zero gives an empty list.
    pub(super) is_batch_too_large: bool,
    /// The producer id and first offset of each aborted transaction that overlaps `records`.
    pub(super) aborted: Vec<(i64, i64)>,
    /// The leader and its epoch, if another broker leads the partition (KIP-951).
    pub(super) leader: Option<(i32, i32)>,
    /// The preferred read replica for the consumer (KIP-392).
    pub(super) preferred_read_replica: Option<NodeId>,
}

impl<E: Env> PartitionResponse<E> {
    pub(super) fn error(error: ErrorCode) -> Self {
        let mut answer = PartitionResponse {
            error,
            high_watermark: -1,
            arrival: None,
            last_stable: -1,
            log_start: -1,
            records: None,
            partition: None,
            diverging: None,
            aborted_null: true,
            is_batch_too_large: false,
            aborted: Vec::new(),
            leader: None,
            preferred_read_replica: None,
        };
        answer.aborted_null = !answer.is_absent();
        answer
    }

    /// Whether the client must fetch from another broker or at another offset.
    pub(super) fn redirects(&self) -> bool {
        !self.error.is_none() || self.diverging.is_some() || self.preferred_read_replica.is_some()
    }

    /// Whether a consumer is caught up, so that there is nothing to send until the partition reports a
    /// change.
    pub(super) fn is_at_end(&self, fetched: &FetchPartition, is_stable: bool) -> bool {
        !self.redirects()
            && fetched.fetch_offset == if is_stable { self.last_stable } else { self.high_watermark }
    }

    /// Whether the partition does not exist, or the client is not authorized to read it.
    pub(super) fn is_absent(&self) -> bool {
        matches!(
            self.error,
            ErrorCode::UnknownTopicOrPartition
                | ErrorCode::UnknownTopicId
                | ErrorCode::TopicAuthorizationFailed
        )
    }

    pub(super) fn len(&self) -> u64 {
        self.records.as_ref().map_or(0, Records::sent_len)
    }

    /// Returns the high watermark and log start offset for the fetch session to cache. A follower that diverges only
    /// truncates, so it needs them again.
    pub(super) fn sent_offsets(&self) -> Option<Told> {
        (self.error.is_none() && self.diverging.is_none())
            .then_some(Told { high_watermark: self.high_watermark, log_start: self.log_start })
    }
}

/// See [`FetchBuffers::tracked`].
pub(super) struct TrackedSession {
    pub(super) id: i32,
    /// Collects change notifications from the session's partitions.
    pub(super) changes: Arc<Changes>,
    /// The number of partitions in the session, including idle ones.
    pub(super) partitions: usize,
}

/// The buffers that a connection reuses from fetch to fetch.
pub(crate) struct FetchBuffers<E: Env> {
    pub(super) request: FetchRequest,
    /// The fetched partitions, in the order in which they are served.
    pub(super) partitions: Vec<FetchPartition>,
    /// One response for each entry of `partitions`.
    pub(super) answers: Vec<PartitionResponse<E>>,
    /// The indexes of the partitions that the response lists.
    pub(super) listed: Vec<usize>,
    /// The session of an incremental fetch that skips idle partitions.
    pub(super) tracked: Option<TrackedSession>,
    /// Collects change notifications for a fetch without a tracked session. `changed` holds the partitions
    /// that have changed since the last check, sorted.
    pub(super) own_changes: Arc<Changes>,
    pub(super) changed: Vec<PartitionId>,
    /// The indexes of a tracked fetch's partitions that are not idle.
    pub(super) active: Vec<usize>,
    /// Background loads of cold records, which outlive a request.
    pub(super) loads: Loads,
}

impl<E: Env> Default for FetchBuffers<E> {
    fn default() -> Self {
        let (partitions, answers, listed) = (Vec::new(), Vec::new(), Vec::new());
        FetchBuffers {
            request: FetchRequest::default(),
            partitions,
            answers,
            listed,
            tracked: None,
            own_changes: Arc::default(),
            changed: Vec::new(),
            active: Vec::new(),
            loads: Loads::default(),
        }
    }
}

impl<E: Env> FetchBuffers<E> {
    /// Releases the completed request's frame and files.
    pub(super) fn clear(&mut self) {
        self.partitions.clear();
        self.answers.clear();
        self.listed.clear();
        self.tracked = None;
        self.active.clear();
        (self.request.cluster_id, self.request.rack_id) = (None, Str::new());
        self.request.topics.iter_mut().for_each(|t| t.topic = Str::new());
        self.request.forgotten_topics_data.clear();
    }

    /// Collects the request's partitions. If a partition is listed more than once, its last entry wins.
    pub(super) fn take_partitions(&mut self) {
        for topic in &self.request.topics {
            self.partitions.extend(topic.partitions.iter().map(|p| FetchPartition {
                key: FetchKey {
                    topic: topic.topic.clone(),
                    topic_id: topic.topic_id,
                    index: PartitionIndex(p.partition),
                },
                fetch_offset: p.fetch_offset,
                leader_epoch: p.current_leader_epoch,
                last_fetched_epoch: p.last_fetched_epoch,
                log_start: p.log_start_offset,
                max_bytes: p.partition_max_bytes,
                told: None,
                given: (-1, 0),
                selected_in: 0,
                rank: 0,
            }));
        }
        let (partitions, order) = (&mut self.partitions, &mut self.listed);
        order.clear();
        order.extend(0..partitions.len());
        order.sort_unstable_by(|a, b| partitions[*a].key.cmp(&partitions[*b].key).then(a.cmp(b)));
        let mut repeated = false;
        for pair in (1..order.len()).rev() {
            let (earlier, later) = (order[pair - 1], order[pair]);
            if partitions[earlier].key == partitions[later].key {
                partitions.swap(earlier, later);
                partitions[later].told = REPEATED;
                repeated = true;
            }
        }
        if repeated {
            partitions.retain(|p| p.told != REPEATED);
        }
    }
}

/// Marks an entry that a later one of the same request replaced.
const REPEATED: Option<Told> = Some(Told { high_watermark: i64::MIN, log_start: i64::MIN });

impl<E: Env> FetchBuffers<E> {
    /// Collects the partitions that have reported to [`FetchBuffers::own_changes`].
    pub(super) fn take_own_changes(&mut self) {
        self.changed.clear();
        self.own_changes.drain(|partition, _| self.changed.push(partition));
        self.changed.sort_unstable();
    }

    /// Finds the partitions that are not idle after this response. `follower` is `None` for a consumer's
    /// fetch.
    pub(super) fn find_unsettled(&mut self, follower: Option<NodeId>) {
        let (partitions, answers) = (&self.partitions, &self.answers);
        let is_quiet = |at: &usize| {
            let Some(follower) = follower else {
                return answers[*at].is_at_end(&partitions[*at], self.request.isolation_level == 1);
            };
            let partition = answers[*at].partition.as_ref().filter(|_| !answers[*at].redirects());
            partition.is_some_and(|partition| {
                partition.as_leader().is_caught_up(follower, Offset(partitions[*at].fetch_offset))
            })
        };
        self.active.extend((0..partitions.len()).filter(|at| !is_quiet(at)));
    }

    pub(super) fn list(&mut self, is_listed: impl Fn(&FetchPartition, &PartitionResponse<E>) -> bool) {
        let (partitions, answers) = (&self.partitions, &self.answers);
        self.listed.clear();
        self.listed.extend((0..partitions.len()).filter(|at| is_listed(&partitions[*at], &answers[*at])));
        // Absent partitions come last. For a consumer, unknown topic ids come before unknown partitions.
        if answers.iter().any(PartitionResponse::is_absent) {
            let is_follower = is_from_replica(&self.request);
            let rank = |answer: &PartitionResponse<E>| match answer.error {
                ErrorCode::UnknownTopicId if is_follower => 2,
                ErrorCode::UnknownTopicId => 1,
                ErrorCode::UnknownTopicOrPartition | ErrorCode::TopicAuthorizationFailed => 2,
                _ => 0,
            };
            self.listed.sort_unstable_by_key(|at| (rank(&answers[*at]), *at));
        }
    }
}

/// Whether the sender of the fetch claims to be a broker.
pub(super) fn is_from_replica(request: &FetchRequest) -> bool {
    0 <= request.replica_id || 0 <= request.replica_state.replica_id
}
