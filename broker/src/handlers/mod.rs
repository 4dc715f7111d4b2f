//! The way of a request: decode, authorize, call, answer with its throttle time, count. [`apis`] has a row for each API; its handler
//! stands in the file or folder of its family: a request in, a response out. Each family has a struct that borrows the parts of the
//! broker that it uses, and sees no others. Produce requests, of which many are in flight at once, have a way of their own
//! ([`produce`]).

mod access;
pub(crate) mod apis;
pub(crate) mod caller;
mod codes;
mod configs;
mod controller;
mod envelope;
mod fetch;
mod fetch_buffers;
mod fetch_loads;
mod forwarded;
mod groups;
mod health;
mod links;
mod log_dirs;
mod metadata;
mod offsets;
pub(crate) mod produce;
mod quorum;
mod redirect;
pub(crate) mod request;
mod response_size;
mod rules;
mod share;
mod store;
pub(crate) mod tiers;
mod topics;
mod transactions;

use std::sync::Arc;

use bytes::Bytes;
use ottla_core::{
    controller::version::is_too_old, env::Env, errors::ErrorCode, limits::STRING_LENGTH_MAX_BYTES,
};
use ottla_net::{
    header::{RequestHeader, is_flexible, peek},
    messages::{
        ApiKey,
        generated::{
            self as m,
            envelope::{EnvelopeRequest, EnvelopeResponse},
        },
    },
    wire::{Message, Reader, Str},
};
use tokio::sync::Notify;

use self::{
    access::AccessApis,
    apis::{Api, Decider},
    caller::Caller,
    configs::ConfigApis,
    controller::ControllerApis,
    fetch::FetchApi,
    forwarded::Forwarder,
    groups::{Client, GroupApis},
    links::LinkApis,
    log_dirs::LogDirApis,
    metadata::MetadataApis,
    offsets::OffsetApis,
    quorum::QuorumApis,
    request::{Close, Origin, Reply, Request},
    rules::{Error, Refusable, Rule, Verdict},
    share::{groups::ShareGroupApis, records::QueueApis, state::ShareStateApis},
    topics::TopicApis,
    transactions::TransactionApis,
};
use crate::{
    broker::Broker,
    common::{cores, metrics::Refusal, topology::ListenerType},
};

/// A request whose API and version were judged.
pub(crate) enum Decoded {
    Known(&'static Api, Request),
    /// ApiVersions in a version that is not served, with its correlation id.
    NewerClient(i32),
}

/// Reads a request's header, if the listener that it came to serves its API and version.
pub(crate) fn decode(frame: &Bytes, listener_type: ListenerType) -> Result<Decoded, Close> {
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
    Ok(Decoded::Known(api, Request { key, header, version, body }))
}

/// Answers a request with an error, without handling it: one that could not be forwarded, or that is out of place in SASL.
pub(crate) fn refuse<E: Env>(
    r: &Request,
    code: ErrorCode,
    why: &str,
    reply: &mut Reply<E>,
) -> Result<(), Close> {
    fn with<E: Env, Q: Refusable>(r: &Request, error: &Error, reply: &mut Reply<E>) -> Result<(), Close> {
        reply.answer(r, r.unguarded::<Q>()?.refused(error))
    }
    let refuse = match r.key {
        ApiKey::AcknowledgeLoss => with::<E, m::acknowledge_loss::AcknowledgeLossRequest>,
        ApiKey::AddRaftVoter => with::<E, m::add_raft_voter::AddRaftVoterRequest>,
        ApiKey::AlterClientQuotas => with::<E, m::alter_client_quotas::AlterClientQuotasRequest>,
        ApiKey::AlterConfigs => with::<E, m::alter_configs::AlterConfigsRequest>,
        ApiKey::AlterLink => with::<E, m::alter_link::AlterLinkRequest>,
        ApiKey::AlterPartitionReassignments => {
            with::<E, m::alter_partition_reassignments::AlterPartitionReassignmentsRequest>
        }
        ApiKey::AlterUserScramCredentials => {
            with::<E, m::alter_user_scram_credentials::AlterUserScramCredentialsRequest>
        }
        ApiKey::ApiVersions => with::<E, m::api_versions::ApiVersionsRequest>,
        ApiKey::CreateAcls => with::<E, m::create_acls::CreateAclsRequest>,
        ApiKey::CreateDelegationToken => with::<E, m::create_delegation_token::CreateDelegationTokenRequest>,
        ApiKey::RenewDelegationToken => with::<E, m::renew_delegation_token::RenewDelegationTokenRequest>,
        ApiKey::ExpireDelegationToken => with::<E, m::expire_delegation_token::ExpireDelegationTokenRequest>,
        ApiKey::DescribeDelegationToken => {
            with::<E, m::describe_delegation_token::DescribeDelegationTokenRequest>
        }
        ApiKey::CreatePartitions => with::<E, m::create_partitions::CreatePartitionsRequest>,
        ApiKey::CreateTopics => with::<E, m::create_topics::CreateTopicsRequest>,
        ApiKey::DeleteAcls => with::<E, m::delete_acls::DeleteAclsRequest>,
        ApiKey::DeleteTopics => with::<E, m::delete_topics::DeleteTopicsRequest>,
        ApiKey::DescribeQuorum => with::<E, m::describe_quorum::DescribeQuorumRequest>,
        ApiKey::ElectLeaders => with::<E, m::elect_leaders::ElectLeadersRequest>,
        ApiKey::IncrementalAlterConfigs => {
            with::<E, m::incremental_alter_configs::IncrementalAlterConfigsRequest>
        }
        ApiKey::ListPartitionReassignments => {
            with::<E, m::list_partition_reassignments::ListPartitionReassignmentsRequest>
        }
        ApiKey::Metadata => with::<E, m::metadata::MetadataRequest>,
        ApiKey::RemoveRaftVoter => with::<E, m::remove_raft_voter::RemoveRaftVoterRequest>,
        ApiKey::SaslAuthenticate => with::<E, m::sasl_authenticate::SaslAuthenticateRequest>,
        ApiKey::SaslHandshake => with::<E, m::sasl_handshake::SaslHandshakeRequest>,
        ApiKey::UnregisterBroker => with::<E, m::unregister_broker::UnregisterBrokerRequest>,
        ApiKey::UpdateFeatures => with::<E, m::update_features::UpdateFeaturesRequest>,
        _ => return Err(Close::Done),
    };
    refuse(r, &Error { code: code.code(), message: message(why) }, reply)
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
        let Decoded::Known(api, request) = decode(&frame, origin.listener_type)? else {
            return self.api_versions(&frame, origin, reply).map(drop);
        };
        // Pings and leader lookups must not make a node seem healthy that cannot act, if another could take over.
        if matches!(api.key, ApiKey::ApiVersions | ApiKey::Metadata | ApiKey::FindCoordinator)
            && cores::is_any_blocked(&self.env)
            && (self.lifecycle.has_peers() || self.quorum.members().voters.len() > 1)
        {
            Box::pin(cores::wait_until_all_run(&self.env)).await;
        }
        // A controller listens before it has caught up, when its ACLs may be stale.
        if !origin.requester.is_unrestricted && !self.quorum.has_caught_up() {
            return Err(Close::Refused(Refusal::AclsNotLoaded));
        }
        // Brokers of earlier releases forward changes, whose records they might not be able to read.
        if api.decider == Decider::Controller && !api.is_for_upgrade() && is_too_old(&self.quorum.image()) {
            let why = "The cluster's format version is below 6: upgrade all nodes first.";
            return refuse(&request, ErrorCode::NotController, why, reply);
        }
        if matches!(api.key, ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs) && !origin.is_forwarded {
            let caller = Caller::of(self, origin, &request);
            if let Err(why) = Box::pin(configs::stores::check(self, &caller, &request)).await {
                return refuse(&request, ErrorCode::InvalidRequest, &why, reply);
            }
        }
        if api.key == ApiKey::DeleteTopics && !origin.is_forwarded && self.settings.latest().remote.is_some()
        {
            let topics = store::deleted_topics(&Caller::of(self, origin, &request), &request.unguarded()?);
            Box::pin(self.backup.before_deletion(topics)).await;
        }
        let is_for_another =
            api.decider == Decider::Controller && !origin.is_forwarded && !self.quorum.controller.is_active();
        let is_for_another = is_for_another && !configs::alter::is_about_loggers(&request);
        // A connection has room for all that it may wait in, idle or not: only fetches wait in place.
        if is_for_another {
            Box::pin(Forwarder::of(self).forward(&request, frame, origin, reply)).await?;
        } else if api.key == ApiKey::Fetch && origin.listener_type != ListenerType::Controllers {
            FetchApi::of(self, Caller::of(self, origin, &request))
                .fetch(&request, origin, signal, reply)
                .await?;
        } else if api.key == ApiKey::ShareFetch {
            Box::pin(self.share_fetch(&request, origin, reply)).await?;
        } else {
            Box::pin(self.call(&request, origin, signal, reply)).await?;
        }
        self.metrics.requests.answered(api.key, self.env.now().since(began));
        Ok(())
    }

    /// Answers ApiVersions, which needs no authentication. Returns whether the client's version of it is served.
    pub(crate) fn api_versions(
        &self,
        frame: &Bytes,
        origin: &Origin,
        reply: &mut Reply<E>,
    ) -> Result<bool, Close> {
        match decode(frame, origin.listener_type)? {
            Decoded::Known(_, r) => {
                let response = MetadataApis::of(self, &Caller::of(self, origin, &r)).api_versions(
                    &r.unguarded()?,
                    r.version,
                    origin.listener_type,
                );
                reply.answer(&r, response).map(|()| true)
            }
            Decoded::NewerClient(correlation_id) => {
                reply.frame(ApiKey::ApiVersions, 0, correlation_id, |w| {
                    metadata::unsupported_api_versions().encode(w, 0)
                });
                Ok(false)
            }
        }
    }

    /// Handles a ShareFetch, whose handler writes the response itself so that records stay in their files.
    async fn share_fetch(&self, r: &Request, origin: &Origin, reply: &mut Reply<E>) -> Result<(), Close> {
        let caller = Caller::of(self, origin, r);
        match rules::admit::<m::share_fetch::ShareFetchRequest>(r, &caller)? {
            Verdict::Admitted(request, _) => QueueApis::of(self, &caller).fetch(r, &request, reply).await,
            Verdict::Denied(response) => {
                reply.throttle_ms = origin.meters.throttle_ms(apis::quota_of(r.key), 0.0, || self.env.now());
                reply.answer(r, response)
            }
        }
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
        let client = Client { header: &r.header, host: &origin.host, requester: &origin.requester };
        let is_for_controller = origin.listener_type == ListenerType::Controllers;
        let caller = &Caller::of(self, origin, r);
        // Runs a handler on what the API's rule admits of the request.
        macro_rules! serve {
            (|$request:ident| $handler:expr) => {{
                let response = match rules::admit(r, caller)? {
                    Verdict::Admitted(ref $request, denied) => {
                        let mut response = $handler;
                        Rule::complete($request, caller, denied, &mut response);
                        response
                    }
                    Verdict::Denied(response) => response,
                };
                reply.throttle_ms = origin.meters.throttle_ms(apis::quota_of(r.key), 0.0, || self.env.now());
                reply.answer(r, response)
            }};
        }
        match r.key {
            ApiKey::Fetch if is_for_controller => {
                serve!(|q| QuorumApis::of(self).metadata_fetch(q, signal).await)
            }
            ApiKey::ListOffsets => serve!(|q| OffsetApis::of(self).list_offsets(q, v).await),
            ApiKey::Metadata => {
                let is_cut_off = self.channel.reach.is_deposed() || self.channel.isolation.is_isolated();
                let step = origin.redirect.next_step(is_cut_off);
                if step == redirect::Step::Close {
                    return Err(Close::Done);
                }
                let omits_self = step == redirect::Step::OmitSelf;
                serve!(|q| MetadataApis::of(self, caller).metadata(q, v, listener, omits_self).await)
            }
            ApiKey::OffsetCommit => serve!(|q| GroupApis::of(self).offset_commit(q, v).await),
            ApiKey::OffsetFetch => serve!(|q| GroupApis::of(self).offset_fetch(q, v).await),
            ApiKey::FindCoordinator => serve!(|q| GroupApis::of(self).find_coordinator(q, v, listener).await),
            ApiKey::JoinGroup => serve!(|q| GroupApis::of(self).join_group(q, &client, v).await),
            ApiKey::ConsumerGroupHeartbeat => {
                serve!(|q| GroupApis::of(self).consumer_group_heartbeat(q, &client, v).await)
            }
            ApiKey::ConsumerGroupDescribe => serve!(|q| GroupApis::of(self).consumer_group_describe(q).await),
            ApiKey::StreamsGroupHeartbeat => {
                serve!(|q| GroupApis::of(self).streams_group_heartbeat(q, &client, caller).await)
            }
            ApiKey::StreamsGroupDescribe => serve!(|q| GroupApis::of(self).streams_group_describe(q).await),
            ApiKey::ShareGroupHeartbeat => serve!(|q| ShareGroupApis::of(self).heartbeat(q, &client).await),
            ApiKey::ShareGroupDescribe => serve!(|q| ShareGroupApis::of(self).describe(q).await),
            ApiKey::ShareAcknowledge => serve!(|q| QueueApis::of(self, caller).acknowledge(q).await),
            ApiKey::CountQueues => serve!(|q| QueueApis::of(self, caller).count(q)),
            ApiKey::DescribeQueues => serve!(|q| Box::pin(QueueApis::of(self, caller).describe(q)).await),
            ApiKey::DescribeTiers => serve!(|q| Box::pin(tiers::describe(self, q)).await),
            ApiKey::ReportHealth => serve!(|q| Box::pin(health::report(self, q)).await),
            ApiKey::DescribeHealth => serve!(|q| Box::pin(health::describe(self, q)).await),
            ApiKey::AcknowledgeLoss => serve!(|q| Box::pin(health::acknowledge(self, q)).await),
            ApiKey::AbandonPartitions => serve!(|q| Box::pin(health::abandon(self, q)).await),
            ApiKey::ChangeStore => serve!(|q| Box::pin(store::change(self, q)).await),
            ApiKey::AttachHistory => serve!(|q| Box::pin(store::attach(self, q)).await),
            ApiKey::AdoptStore => serve!(|q| Box::pin(store::adopt(self, q)).await),
            ApiKey::FlushUploads => serve!(|q| Box::pin(self.backup.flush(q)).await),
            ApiKey::CollectRestorePoint => serve!(|q| Box::pin(self.backup.member.step(q)).await),
            ApiKey::DescribeShareGroupOffsets => {
                serve!(|q| Box::pin(ShareGroupApis::of(self).describe_offsets(q)).await)
            }
            ApiKey::AlterShareGroupOffsets => serve!(|q| ShareGroupApis::of(self).alter_offsets(q).await),
            ApiKey::DeleteShareGroupOffsets => serve!(|q| ShareGroupApis::of(self).delete_offsets(q).await),
            ApiKey::InitializeShareGroupState => serve!(|q| ShareStateApis::of(self).initialize(q).await),
            ApiKey::ReadShareGroupState => serve!(|q| ShareStateApis::of(self).read(q).await),
            ApiKey::WriteShareGroupState => serve!(|q| ShareStateApis::of(self).write(q).await),
            ApiKey::DeleteShareGroupState => serve!(|q| ShareStateApis::of(self).delete(q).await),
            ApiKey::ReadShareGroupStateSummary => serve!(|q| ShareStateApis::of(self).summarize(q).await),
            ApiKey::SyncGroup => serve!(|q| GroupApis::of(self).sync_group(q, v).await),
            ApiKey::Heartbeat => serve!(|q| GroupApis::of(self).heartbeat_group(q).await),
            ApiKey::LeaveGroup => serve!(|q| GroupApis::of(self).leave_group(q, v).await),
            ApiKey::DescribeGroups => serve!(|q| GroupApis::of(self).describe_groups(q, v).await),
            ApiKey::ListGroups => serve!(|q| GroupApis::of(self).list_groups(q).await),
            ApiKey::DeleteGroups => serve!(|q| GroupApis::of(self).delete_groups(q).await),
            ApiKey::OffsetDelete => serve!(|q| GroupApis::of(self).offset_delete(q).await),
            ApiKey::ApiVersions => {
                serve!(|q| MetadataApis::of(self, caller).api_versions(q, v, origin.listener_type))
            }
            ApiKey::CreateTopics => serve!(|q| TopicApis::of(self, caller).create_topics(q, v).await),
            ApiKey::DeleteTopics => serve!(|q| TopicApis::of(self, caller).delete_topics(q, v).await),
            ApiKey::DeleteRecords => serve!(|q| TopicApis::of(self, caller).delete_records(q).await),
            ApiKey::InitProducerId => serve!(|q| TransactionApis::of(self).init_producer_id(q, v).await),
            ApiKey::AddPartitionsToTxn => {
                serve!(|q| TransactionApis::of(self).add_partitions_to_txn(q, caller).await)
            }
            ApiKey::AddOffsetsToTxn => serve!(|q| TransactionApis::of(self).add_offsets_to_txn(q, v).await),
            ApiKey::EndTxn => serve!(|q| TransactionApis::of(self).end_txn(q, v).await),
            ApiKey::WriteTxnMarkers => serve!(|q| TransactionApis::of(self).write_txn_markers(q).await),
            ApiKey::TxnOffsetCommit => serve!(|q| GroupApis::of(self).txn_offset_commit(q, v).await),
            ApiKey::DescribeProducers => serve!(|q| TransactionApis::of(self).describe_producers(q)),
            ApiKey::DescribeTransactions => {
                serve!(|q| TransactionApis::of(self).describe_transactions(q).await)
            }
            ApiKey::ListTransactions => serve!(|q| TransactionApis::of(self).list_transactions(q).await),
            ApiKey::OffsetForLeaderEpoch => serve!(|q| OffsetApis::of(self).offset_for_leader_epoch(q)),
            ApiKey::DescribeTopicPartitions => {
                serve!(|q| MetadataApis::of(self, caller).describe_topic_partitions(q, listener))
            }
            ApiKey::ListConfigResources => serve!(|q| ConfigApis::of(self).list_config_resources(q, v)),
            ApiKey::DescribeConfigs => serve!(|q| ConfigApis::of(self).describe_configs(q)),
            ApiKey::AlterConfigs => serve!(|q| ConfigApis::of(self).alter_configs(caller, q).await),
            ApiKey::IncrementalAlterConfigs => {
                serve!(|q| ConfigApis::of(self).incremental_alter_configs(caller, q).await)
            }
            ApiKey::AlterReplicaLogDirs => serve!(|q| LogDirApis::of(self).alter_replica_log_dirs(q).await),
            ApiKey::DescribeLogDirs => serve!(|q| LogDirApis::of(self).describe_log_dirs(q)),
            ApiKey::CreatePartitions => serve!(|q| TopicApis::of(self, caller).create_partitions(q).await),
            ApiKey::DescribeCluster if is_for_controller => {
                serve!(|q| QuorumApis::of(self).describe_controllers(q))
            }
            ApiKey::DescribeCluster => {
                serve!(|q| MetadataApis::of(self, caller).describe_cluster(q, listener))
            }
            ApiKey::ElectLeaders => serve!(|q| ControllerApis::of(self).elect_leaders(q, v).await),
            ApiKey::AlterPartitionReassignments => {
                serve!(|q| ControllerApis::of(self).alter_partition_reassignments(q).await)
            }
            ApiKey::ListPartitionReassignments => {
                serve!(|q| ControllerApis::of(self).list_partition_reassignments(q).await)
            }
            ApiKey::DescribeQuorum => serve!(|q| QuorumApis::of(self).describe_quorum(q)),
            ApiKey::AddRaftVoter => serve!(|q| QuorumApis::of(self).add_raft_voter(q).await),
            ApiKey::RemoveRaftVoter => serve!(|q| QuorumApis::of(self).remove_raft_voter(q).await),
            ApiKey::UnregisterBroker => serve!(|q| ControllerApis::of(self).unregister_broker(q).await),
            ApiKey::UpdateFeatures => serve!(|q| ControllerApis::of(self).update_features(q, v).await),
            ApiKey::Vote => serve!(|q| QuorumApis::of(self).vote(q).await),
            ApiKey::BeginQuorumEpoch => serve!(|q| QuorumApis::of(self).begin_quorum_epoch(q)),
            ApiKey::EndQuorumEpoch => serve!(|q| QuorumApis::of(self).end_quorum_epoch(q)),
            ApiKey::FetchSnapshot => serve!(|q| QuorumApis::of(self).fetch_snapshot(q)),
            ApiKey::UpdateRaftVoter => serve!(|q| QuorumApis::of(self).update_raft_voter(q).await),
            ApiKey::BrokerRegistration => {
                serve!(|q| ControllerApis::of(self).broker_registration(q, origin).await)
            }
            ApiKey::BrokerHeartbeat => serve!(|q| ControllerApis::of(self).broker_heartbeat(q, origin).await),
            ApiKey::AlterPartition => serve!(|q| ControllerApis::of(self).alter_partition(q, v).await),
            ApiKey::AssignReplicasToDirs => {
                serve!(|q| ControllerApis::of(self).assign_replicas_to_dirs(q).await)
            }
            ApiKey::AllocateProducerIds => {
                serve!(|q| ControllerApis::of(self).allocate_producer_ids(q).await)
            }
            ApiKey::Envelope => serve!(|q| self.envelope(q, origin, signal).await),
            ApiKey::CreateAcls => serve!(|q| AccessApis::of(self, caller).create_acls(q).await),
            ApiKey::DescribeAcls => serve!(|q| AccessApis::of(self, caller).describe_acls(q)),
            ApiKey::DeleteAcls => serve!(|q| AccessApis::of(self, caller).delete_acls(q).await),
            ApiKey::AlterUserScramCredentials => {
                serve!(|q| AccessApis::of(self, caller).alter_users(q).await)
            }
            ApiKey::DescribeUserScramCredentials => {
                serve!(|q| AccessApis::of(self, caller).describe_users(q))
            }
            ApiKey::AlterClientQuotas => serve!(|q| AccessApis::of(self, caller).alter_quotas(q).await),
            ApiKey::DescribeClientQuotas => serve!(|q| AccessApis::of(self, caller).describe_quotas(q)),
            ApiKey::AlterLink => serve!(|q| LinkApis::of(self).alter_link(q).await),
            ApiKey::DescribeLinks => serve!(|q| LinkApis::of(self).describe_links(q).await),
            ApiKey::ProbeLink => serve!(|q| Box::pin(LinkApis::of(self).probe_link(q)).await),
            ApiKey::CreateDelegationToken
            | ApiKey::RenewDelegationToken
            | ApiKey::ExpireDelegationToken
            | ApiKey::DescribeDelegationToken => {
                let code = match origin.requester.principal == ottla_core::acl::ANONYMOUS {
                    true => ErrorCode::DelegationTokenRequestNotAllowed,
                    false => ErrorCode::DelegationTokenAuthDisabled,
                };
                refuse(r, code, "", reply)
            }
            ApiKey::SaslHandshake | ApiKey::SaslAuthenticate => refuse(
                r,
                ErrorCode::IllegalSaslState,
                "No authentication is in progress on this connection.",
                reply,
            ),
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
        if !self.quorum.controller.is_active() {
            return request.refused(&ErrorCode::NotController.into());
        }
        let mut reply = Reply::default();
        let inner = request.request_data.clone();
        let api = ottla_net::header::peek(&inner).and_then(|(key, ..)| Api::of(key));
        if api.is_none_or(|api| api.decider != Decider::Controller) {
            return request.refused(&ErrorCode::InvalidRequest.into());
        }
        let Some(mut client) = envelope::open(request, origin, &self.security) else {
            return request.refused(&ErrorCode::PrincipalDeserializationFailure.into());
        };
        client.meters = self.usage.meters(
            Some(&client.requester.principal),
            ottla_net::header::client_id(&inner),
            self.env.now(),
        );
        match Box::pin(self.handle(inner, &client, signal, &mut reply)).await {
            Ok(()) => EnvelopeResponse {
                response_data: Some(Bytes::copy_from_slice(&reply.out[4..])),
                error_code: 0,
            },
            Err(_) => request.refused(&ErrorCode::InvalidRequest.into()),
        }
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
