//! A share session on its own connection: the ShareFetch and ShareAcknowledge requests, and their epochs.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::{collect::CollectTree, env::Env};
use ottla_net::messages::{
    ApiKey,
    generated::{
        share_acknowledge::{ShareAcknowledgeRequest, ShareAcknowledgeResponse, request as acknowledge},
        share_fetch::{ShareFetchRequest, ShareFetchResponse, request as fetch},
    },
};

use super::{
    config::AcquireMode,
    record::{Partition, Span},
    report::Outcome,
    state::Shared,
};
use crate::{ClientError, check, connection::Untaken, soon::answer};

/// The first version of both APIs with renewals and an exact record limit.
const RENEWS: i16 = 2;
/// Added to the acquire mode, it tells Ottla that this member confirms redeliveries.
const CONFIRMING: i8 = 100;
/// The session epochs that open and close a session.
const OPEN: i32 = 0;
const CLOSE: i32 = -1;

/// A connection to a leader. Any error ends its use: dropping it closes the connection, and the leader releases its records.
pub(super) struct Channel<E: Env> {
    connection: Untaken<E>,
    version: i16,
    epoch: i32,
    /// Whether the leader has Ottla's acknowledge types.
    pub(super) takes_back: bool,
    /// The partitions that the leader's session has.
    partitions: BTreeSet<Partition>,
}

/// What a fetch asks for.
pub(super) struct Fetch {
    pub(super) partitions: BTreeSet<Partition>,
    pub(super) records_max: i32,
    pub(super) wait: Duration,
}

/// The results of a request's acknowledgements, by partition.
pub(super) type Results = Result<BTreeMap<Partition, Result<(), ClientError>>, ClientError>;

pub(super) fn outcome_in(results: &Results, partition: Partition) -> Outcome {
    Outcome::of(match results {
        Ok(results) => results.get(&partition).cloned().unwrap_or(Err(ClientError::Decode)),
        Err(e) => Err(e.clone()),
    })
}

/// The results of the acknowledgements that a fetch has carried.
pub(super) fn results_of(response: Result<&ShareFetchResponse, &ClientError>) -> Results {
    let mut results = BTreeMap::new();
    for topic in &response.map_err(ClientError::clone)?.responses {
        for p in &topic.partitions {
            let result = check(p.acknowledge_error_code, p.acknowledge_error_message.as_ref());
            results.insert((topic.topic_id, p.partition_index), result);
        }
    }
    Ok(results)
}

impl<E: Env> Channel<E> {
    pub(super) async fn connect(shared: &Shared<E>, leader: i32) -> Result<Channel<E>, ClientError> {
        let mut opening = shared.client.open_to(leader)?;
        let connection = answer(&mut opening).await?;
        let version = connection.connection().version(ApiKey::ShareFetch)?;
        let version = version.min(connection.connection().version(ApiKey::ShareAcknowledge)?);
        if version < RENEWS && shared.config.acquire_mode == AcquireMode::RecordLimit {
            let why = format!(
                "broker {leader} does not support AcquireMode::RecordLimit, which needs Kafka 4.2 or later"
            );
            return Err(ClientError::Misuse(why));
        }
        let takes_back = version >= RENEWS && connection.connection().version(ApiKey::CountQueues).is_ok();
        Ok(Channel { connection, takes_back, version, epoch: OPEN, partitions: BTreeSet::new() })
    }

    pub(super) fn can_renew(&self) -> bool {
        RENEWS <= self.version
    }

    pub(super) fn is_closed(&self) -> bool {
        self.connection.connection().is_closed()
    }

    pub(super) async fn closed(&self) {
        self.connection.connection().closed().await;
    }

    fn next_epoch(&mut self) -> i32 {
        let next = self.epoch.checked_add(1).unwrap_or(1);
        std::mem::replace(&mut self.epoch, next)
    }

    /// Fetches, and acknowledges `spans` first. Their partitions must be among those of the fetch.
    pub(super) async fn fetch(
        &mut self,
        shared: &Shared<E>,
        wanted: Fetch,
        spans: &[Span],
    ) -> Result<ShareFetchResponse, ClientError> {
        let mut named: BTreeMap<Partition, Vec<fetch::AcknowledgementBatch>> =
            wanted.partitions.difference(&self.partitions).map(|added| (*added, Vec::new())).collect_tree();
        for span in spans {
            named.entry(span.partition).or_default().push(fetch::AcknowledgementBatch {
                first_offset: span.first,
                last_offset: span.last,
                acknowledge_types: vec![span.code],
            });
        }
        let mut topics: Vec<fetch::FetchTopic> = Vec::new();
        for ((topic_id, partition_index), acknowledgement_batches) in named {
            let partition =
                fetch::FetchPartition { partition_index, acknowledgement_batches, ..Default::default() };
            match topics.last_mut().filter(|topic| topic.topic_id == topic_id) {
                Some(topic) => topic.partitions.push(partition),
                None => topics.push(fetch::FetchTopic { topic_id, partitions: vec![partition] }),
            }
        }
        let forgotten: Vec<Partition> = self.partitions.difference(&wanted.partitions).copied().collect();
        let forget = |run: &[Partition]| fetch::ForgottenTopic {
            topic_id: run[0].0,
            partitions: run.iter().map(|partition| partition.1).collect(),
        };
        let request = ShareFetchRequest {
            group_id: Some(shared.group.clone()),
            member_id: Some(shared.member_id.clone()),
            share_session_epoch: self.next_epoch(),
            max_wait_ms: wanted.wait.as_micros().div_ceil(1000) as i32,
            min_bytes: 1,
            max_bytes: shared.config.max_bytes,
            max_records: wanted.records_max,
            batch_size: wanted.records_max,
            share_acquire_mode: i8::from(shared.config.acquire_mode == AcquireMode::RecordLimit)
                + if self.takes_back { CONFIRMING } else { 0 },
            is_renew_ack: false,
            topics,
            forgotten_topics_data: forgotten.chunk_by(|a, b| a.0 == b.0).map(forget).collect(),
        };
        self.partitions = wanted.partitions;
        let (connection, within) =
            (self.connection.connection(), shared.client.config().request_timeout + wanted.wait);
        let response: ShareFetchResponse =
            connection.call_within(ApiKey::ShareFetch, self.version, &request, within).await?;
        connection.throttled(response.throttle_time_ms);
        check(response.error_code, response.error_message.as_ref())?;
        Ok(response)
    }

    /// Acknowledges `spans`, which are in the order of partitions and offsets.
    pub(super) async fn acknowledge(
        &mut self,
        shared: &Shared<E>,
        spans: &[Span],
        is_renewal: bool,
    ) -> Results {
        let epoch = self.next_epoch();
        self.send(shared, epoch, spans, is_renewal).await
    }

    /// Closes the session, which releases the records in its partitions. `releases` is sent for partitions that it has forgotten.
    pub(super) async fn close(self, shared: &Shared<E>, mut releases: Vec<Span>) {
        releases.retain(|span| !self.partitions.contains(&span.partition));
        if self.epoch != OPEN
            && let Err(e) = self.send(shared, CLOSE, &releases, false).await
        {
            tracing::debug!("cannot close a share session, so its connection is closed instead: {e}");
        }
    }

    async fn send(&self, shared: &Shared<E>, epoch: i32, spans: &[Span], is_renewal: bool) -> Results {
        let batch = |span: &Span| acknowledge::AcknowledgementBatch {
            first_offset: span.first,
            last_offset: span.last,
            acknowledge_types: vec![span.code],
        };
        let partition = |run: &[Span]| acknowledge::AcknowledgePartition {
            partition_index: run[0].partition.1,
            acknowledgement_batches: run.iter().map(batch).collect(),
        };
        let topic = |run: &[Span]| acknowledge::AcknowledgeTopic {
            topic_id: run[0].partition.0,
            partitions: run.chunk_by(|a, b| a.partition == b.partition).map(partition).collect(),
        };
        let request = ShareAcknowledgeRequest {
            group_id: Some(shared.group.clone()),
            member_id: Some(shared.member_id.clone()),
            share_session_epoch: epoch,
            is_renew_ack: is_renewal,
            topics: spans.chunk_by(|a, b| a.partition.0 == b.partition.0).map(topic).collect(),
        };
        let connection = self.connection.connection();
        let response: ShareAcknowledgeResponse =
            connection.call_version(ApiKey::ShareAcknowledge, self.version, &request).await?;
        connection.throttled(response.throttle_time_ms);
        check(response.error_code, response.error_message.as_ref())?;
        let mut results = BTreeMap::new();
        for topic in &response.responses {
            for p in &topic.partitions {
                results.insert(
                    (topic.topic_id, p.partition_index),
                    check(p.error_code, p.error_message.as_ref()),
                );
            }
        }
        Ok(results)
    }
}
