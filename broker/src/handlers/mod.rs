//! The way of a request: decode, authorize, call, answer with its throttle time, count. [`apis`] has a row for each API; its handler
//! stands in the file or folder of its family: a request in, a response out. Each family has a struct that borrows the parts of the
//! broker that it uses, and sees no others. Produce requests, of which many are in flight at once, have a way of their own
//! ([`produce`]).

pub(crate) mod apis;
mod codes;
mod configs;
mod controller;
mod fetch;
mod fetch_buffers;
mod forwarded;
mod groups;
mod log_dirs;
mod metadata;
mod offsets;
pub(crate) mod produce;
mod quorum;
pub(crate) mod request;
mod topics;
mod transactions;

use std::sync::Arc;

use bytes::Bytes;
use ottla_core::{env::Env, errors::ErrorCode, limits::STRING_LENGTH_MAX_BYTES};
use ottla_net::{
    header::{RequestHeader, is_flexible, peek},
    messages::{
        ApiKey,
        generated::envelope::{EnvelopeRequest, EnvelopeResponse},
    },
    wire::{Message, Reader, Str},
};
use tokio::sync::Notify;

use self::{
    apis::{Api, Decider},
    configs::ConfigApis,
    controller::ControllerApis,
    fetch::FetchApi,
    forwarded::Forwarder,
    groups::{Client, GroupApis},
    log_dirs::LogDirApis,
    metadata::MetadataApis,
    offsets::OffsetApis,
    quorum::QuorumApis,
    request::{Close, Origin, Reply, Request},
    topics::TopicApis,
    transactions::TransactionApis,
};
use crate::{
    broker::Broker,
    common::{metrics::Refusal, topology::ListenerType},
};

/// A request whose API and version were judged.
enum Decoded {
    Known(&'static Api, Request),
    /// ApiVersions in a version that is not served, with its correlation id.
    NewerClient(i32),
}

/// Reads a request's header, if the listener that it came to serves its API and version.
fn decode(frame: &Bytes, listener_type: ListenerType) -> Result<Decoded, Close> {
    let (key, version, correlation_id) = peek(frame).ok_or(Close::Refused(Refusal::FrameTooShort))?;
    let found = Api::of(key).and_then(|api| Some((api, api.versions(listener_type)?)));
    let (api, (min, max)) = found.ok_or(Close::Refused(Refusal::UnknownApi))?;
    let key = api.key;
    let is_known = (min..=max).contains(&version) && key != ApiKey::Produce;
    let mut body = Reader::new(frame.clone(), false);
    if key == ApiKey::ApiVersions && !is_known {
        // The client learns what it may ask with instead, if its header is the one of new versions (KIP-511).
        let header = RequestHeader::decode(&mut body, true);
        header.map_err(|_| Close::Refused(Refusal::UnknownVersion))?;
        return Ok(Decoded::NewerClient(correlation_id));
    }
    if !is_known {
        return Err(Close::Refused(Refusal::UnknownVersion));
    }
    let header = RequestHeader::decode(&mut body, is_flexible(key, version));
    let header = header.map_err(|_| Close::Refused(Refusal::Undecodable))?;
    Ok(Decoded::Known(api, Request { key, header, version, body, throttle_ms: 0 }))
}

/// Decides whether a peer may perform the operation of an API. Every request passes here, Produce too. Connections have no
/// principal in this release, so each may do all that its listener serves.
pub(crate) fn authorize(api: &Api, origin: &Origin) -> Result<(), Close> {
    api.versions(origin.listener_type).map(drop).ok_or(Close::Refused(Refusal::UnknownApi))
}

/// Returns how long a peer is to wait before its next request, in milliseconds. Every request passes here, Produce too. This
/// release has no quotas.
pub(crate) fn throttle(_: &Api, _: &Origin) -> i32 {
    0
}

impl<E: Env> Broker<E> {
    /// Handles one request that is not Produce.
    pub(crate) async fn handle(
        self: &Arc<Self>,
        frame: Bytes,
        origin: &Origin,
        signal: &Arc<Notify>,
        reply: &mut Reply<E>,
    ) -> Result<(), Close> {
        let began = self.env.now();
        let (api, mut request) = match decode(&frame, origin.listener_type)? {
            Decoded::Known(api, request) => (api, request),
            Decoded::NewerClient(correlation_id) => {
                let response = metadata::unsupported_api_versions();
                reply.frame(ApiKey::ApiVersions, 0, correlation_id, |w| response.encode(w, 0));
                return Ok(());
            }
        };
        authorize(api, origin)?;
        request.throttle_ms = throttle(api, origin);
        let is_for_another =
            api.decider == Decider::Controller && !origin.is_forwarded && !self.quorum.is_active();
        let is_for_another = is_for_another && !configs::alter::is_about_loggers(&request);
        // A connection has room for all that it may wait in, idle or not: only fetches wait in place.
        if is_for_another {
            Box::pin(Forwarder::of(self).forward(&request, frame, reply)).await?;
        } else if api.key == ApiKey::Fetch && origin.listener_type != ListenerType::Controllers {
            FetchApi::of(self).fetch(&request, origin, signal, reply).await?;
        } else {
            Box::pin(self.call(&request, origin, signal, reply)).await?;
        }
        self.metrics.requests.answered(api.key, self.env.now().since(began));
        Ok(())
    }

    /// Calls the handler of an API, and writes its response.
    async fn call(
        self: &Arc<Self>,
        r: &Request,
        origin: &Origin,
        signal: &Arc<Notify>,
        reply: &mut Reply<E>,
    ) -> Result<(), Close> {
        let (v, listener) = (r.version, &*origin.listener);
        let client = Client { header: &r.header, host: &origin.host };
        let is_for_controller = origin.listener_type == ListenerType::Controllers;
        match r.key {
            ApiKey::Fetch if is_for_controller => {
                reply.answer(r, QuorumApis::of(self).metadata_fetch(&r.body()?, signal).await)
            }
            ApiKey::ListOffsets => reply.answer(r, OffsetApis::of(self).list_offsets(&r.body()?, v).await),
            ApiKey::Metadata => {
                reply.answer(r, MetadataApis::of(self).metadata(&r.body()?, v, listener).await)
            }
            ApiKey::OffsetCommit => reply.answer(r, GroupApis::of(self).offset_commit(&r.body()?, v).await),
            ApiKey::OffsetFetch => reply.answer(r, GroupApis::of(self).offset_fetch(&r.body()?, v).await),
            ApiKey::FindCoordinator => {
                reply.answer(r, GroupApis::of(self).find_coordinator(&r.body()?, v, listener).await)
            }
            ApiKey::JoinGroup => {
                reply.answer(r, GroupApis::of(self).join_group(&r.body()?, &client, v).await)
            }
            ApiKey::ConsumerGroupHeartbeat => {
                reply.answer(r, GroupApis::of(self).consumer_group_heartbeat(&r.body()?, &client, v).await)
            }
            ApiKey::ConsumerGroupDescribe => {
                reply.answer(r, GroupApis::of(self).consumer_group_describe(&r.body()?).await)
            }
            ApiKey::SyncGroup => reply.answer(r, GroupApis::of(self).sync_group(&r.body()?, v).await),
            ApiKey::Heartbeat => reply.answer(r, GroupApis::of(self).heartbeat_group(&r.body()?).await),
            ApiKey::LeaveGroup => reply.answer(r, GroupApis::of(self).leave_group(&r.body()?, v).await),
            ApiKey::DescribeGroups => {
                reply.answer(r, GroupApis::of(self).describe_groups(&r.body()?, v).await)
            }
            ApiKey::ListGroups => reply.answer(r, GroupApis::of(self).list_groups(&r.body()?).await),
            ApiKey::DeleteGroups => reply.answer(r, GroupApis::of(self).delete_groups(&r.body()?).await),
            ApiKey::OffsetDelete => reply.answer(r, GroupApis::of(self).offset_delete(&r.body()?).await),
            ApiKey::ApiVersions => {
                reply.answer(r, MetadataApis::of(self).api_versions(&r.body()?, v, origin.listener_type))
            }
            ApiKey::CreateTopics => reply.answer(r, TopicApis::of(self).create_topics(&r.body()?, v).await),
            ApiKey::DeleteTopics => reply.answer(r, TopicApis::of(self).delete_topics(&r.body()?, v).await),
            ApiKey::DeleteRecords => reply.answer(r, TopicApis::of(self).delete_records(&r.body()?).await),
            ApiKey::InitProducerId => {
                reply.answer(r, TransactionApis::of(self).init_producer_id(&r.body()?, v).await)
            }
            ApiKey::AddPartitionsToTxn => {
                reply.answer(r, TransactionApis::of(self).add_partitions_to_txn(&r.body()?, v).await)
            }
            ApiKey::AddOffsetsToTxn => {
                reply.answer(r, TransactionApis::of(self).add_offsets_to_txn(&r.body()?, v).await)
            }
            ApiKey::EndTxn => reply.answer(r, TransactionApis::of(self).end_txn(&r.body()?, v).await),
            ApiKey::WriteTxnMarkers => {
                reply.answer(r, TransactionApis::of(self).write_txn_markers(&r.body()?).await)
            }
            ApiKey::TxnOffsetCommit => {
                reply.answer(r, GroupApis::of(self).txn_offset_commit(&r.body()?, v).await)
            }
            ApiKey::DescribeProducers => {
                reply.answer(r, TransactionApis::of(self).describe_producers(&r.body()?))
            }
            ApiKey::DescribeTransactions => {
                reply.answer(r, TransactionApis::of(self).describe_transactions(&r.body()?).await)
            }
            ApiKey::ListTransactions => {
                reply.answer(r, TransactionApis::of(self).list_transactions(&r.body()?).await)
            }
            ApiKey::OffsetForLeaderEpoch => {
                reply.answer(r, OffsetApis::of(self).offset_for_leader_epoch(&r.body()?))
            }
            ApiKey::DescribeTopicPartitions => {
                reply.answer(r, MetadataApis::of(self).describe_topic_partitions(&r.body()?, listener))
            }
            ApiKey::ListConfigResources => {
                reply.answer(r, ConfigApis::of(self).list_config_resources(&r.body()?, v))
            }
            ApiKey::DescribeConfigs => reply.answer(r, ConfigApis::of(self).describe_configs(&r.body()?)),
            ApiKey::AlterConfigs => reply.answer(r, ConfigApis::of(self).alter_configs(&r.body()?).await),
            ApiKey::IncrementalAlterConfigs => {
                reply.answer(r, ConfigApis::of(self).incremental_alter_configs(&r.body()?).await)
            }
            ApiKey::AlterReplicaLogDirs => {
                reply.answer(r, LogDirApis::of(self).alter_replica_log_dirs(&r.body()?))
            }
            ApiKey::DescribeLogDirs => reply.answer(r, LogDirApis::of(self).describe_log_dirs(&r.body()?)),
            ApiKey::CreatePartitions => {
                reply.answer(r, TopicApis::of(self).create_partitions(&r.body()?).await)
            }
            ApiKey::DescribeCluster if is_for_controller => {
                reply.answer(r, QuorumApis::of(self).describe_controllers(&r.body()?))
            }
            ApiKey::DescribeCluster => {
                reply.answer(r, MetadataApis::of(self).describe_cluster(&r.body()?, listener))
            }
            ApiKey::ElectLeaders => {
                reply.answer(r, ControllerApis::of(self).elect_leaders(&r.body()?, v).await)
            }
            ApiKey::AlterPartitionReassignments => {
                reply.answer(r, ControllerApis::of(self).alter_partition_reassignments(&r.body()?).await)
            }
            ApiKey::ListPartitionReassignments => {
                reply.answer(r, ControllerApis::of(self).list_partition_reassignments(&r.body()?).await)
            }
            ApiKey::DescribeQuorum => reply.answer(r, QuorumApis::of(self).describe_quorum(&r.body()?)),
            ApiKey::AddRaftVoter => reply.answer(r, QuorumApis::of(self).add_raft_voter(&r.body()?).await),
            ApiKey::RemoveRaftVoter => {
                reply.answer(r, QuorumApis::of(self).remove_raft_voter(&r.body()?).await)
            }
            ApiKey::UnregisterBroker => {
                reply.answer(r, ControllerApis::of(self).unregister_broker(&r.body()?).await)
            }
            ApiKey::UpdateFeatures => {
                reply.answer(r, ControllerApis::of(self).update_features(&r.body()?, v).await)
            }
            ApiKey::Vote => reply.answer(r, QuorumApis::of(self).vote(&r.body()?).await),
            ApiKey::BeginQuorumEpoch => reply.answer(r, QuorumApis::of(self).begin_quorum_epoch(&r.body()?)),
            ApiKey::EndQuorumEpoch => reply.answer(r, QuorumApis::of(self).end_quorum_epoch(&r.body()?)),
            ApiKey::FetchSnapshot => reply.answer(r, QuorumApis::of(self).fetch_snapshot(&r.body()?)),
            ApiKey::UpdateRaftVoter => {
                reply.answer(r, QuorumApis::of(self).update_raft_voter(&r.body()?).await)
            }
            ApiKey::BrokerRegistration => {
                reply.answer(r, ControllerApis::of(self).broker_registration(&r.body()?, origin).await)
            }
            ApiKey::BrokerHeartbeat => {
                reply.answer(r, ControllerApis::of(self).broker_heartbeat(&r.body()?, origin).await)
            }
            ApiKey::AlterPartition => {
                reply.answer(r, ControllerApis::of(self).alter_partition(&r.body()?, v).await)
            }
            ApiKey::AllocateProducerIds => {
                reply.answer(r, ControllerApis::of(self).allocate_producer_ids(&r.body()?).await)
            }
            ApiKey::Envelope => reply.answer(r, self.envelope(&r.body()?, origin, signal).await),
            _ => Err(Close::Refused(Refusal::UnknownApi)),
        }
    }

    /// Handles a client's request that another node, which is not the controller, has passed on.
    async fn envelope(
        self: &Arc<Self>,
        request: &EnvelopeRequest,
        origin: &Origin,
        signal: &Arc<Notify>,
    ) -> EnvelopeResponse {
        let mut response = EnvelopeResponse::default();
        if !self.quorum.is_active() {
            response.error_code = ErrorCode::NotController.code();
            return response;
        }
        let mut reply = Reply::default();
        let inner = request.request_data.clone();
        let api = ottla_net::header::peek(&inner).and_then(|(key, ..)| Api::of(key));
        if api.is_none_or(|api| api.decider != Decider::Controller) {
            response.error_code = ErrorCode::InvalidRequest.code();
            return response;
        }
        match Box::pin(self.handle(inner, &origin.forwarded(), signal, &mut reply)).await {
            Ok(()) => response.response_data = Some(Bytes::copy_from_slice(&reply.out[4..])),
            Err(_) => response.error_code = ErrorCode::InvalidRequest.code(),
        }
        response
    }
}

/// A string of the response, where one is there. It is cut where the wire cannot carry it: earlier releases stored such settings.
fn text(value: impl Into<String>) -> Option<Str> {
    let mut value = value.into();
    value.truncate(value.floor_char_boundary(STRING_LENGTH_MAX_BYTES));
    Some(Str::from(value))
}

/// Longest message of a response: one may quote names as long as the wire can carry.
const MESSAGE_MAX_BYTES: usize = 1_000;

/// A message of the response, cut where it is too long to be read.
fn message(why: impl Into<String>) -> Option<Str> {
    let mut why = why.into();
    if MESSAGE_MAX_BYTES < why.len() {
        why.truncate(why.floor_char_boundary(MESSAGE_MAX_BYTES));
        why.push('…');
    }
    text(why)
}
