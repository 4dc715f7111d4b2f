//! Requests that the active controller decides. Another node passes them on, and answers itself if no
//! controller leads the quorum or if the leader cannot be reached.

use std::time::Duration;

use bytes::Bytes;
use ottla_client::ClientError;
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    types::{NodeId, Uuid},
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        self as m,
        add_raft_voter::AddRaftVoterResponse,
        alter_configs::AlterConfigsResponse,
        alter_partition_reassignments::AlterPartitionReassignmentsResponse,
        create_partitions::{
            CreatePartitionsResponse, request::CreatePartitionsTopic, response::CreatePartitionsTopicResult,
        },
        create_topics::{CreateTopicsResponse, request::CreatableTopic, response::CreatableTopicResult},
        delete_topics::{DeleteTopicsResponse, response::DeletableTopicResult},
        describe_quorum::DescribeQuorumResponse,
        elect_leaders::{
            ElectLeadersResponse,
            request::TopicPartitions,
            response::{PartitionResult, ReplicaElectionResult},
        },
        incremental_alter_configs::IncrementalAlterConfigsResponse,
        list_partition_reassignments::ListPartitionReassignmentsResponse,
        remove_raft_voter::RemoveRaftVoterResponse,
        unregister_broker::UnregisterBrokerResponse,
        update_features::UpdateFeaturesResponse,
    },
};
use tokio_util::sync::CancellationToken;

use super::{
    message,
    request::{Reply, Request},
};
use crate::{
    broker::Broker,
    common::{metrics::Refusal, peers::ConnectionPurpose},
    controller::Channel,
    handlers::request::Close,
    quorum::Quorum,
};

/// How long a request looks for a controller.
const FORWARD_MAX: Duration = Duration::from_secs(10);
/// The same for a question about the quorum: that no controller leads is an answer to it.
const DESCRIBE_MAX: Duration = Duration::from_secs(4);
const DELETED_OR_NOT: &str = "The controller did not respond in time: the topics may have been deleted. \
     List them before you try again.";
const FORWARD_BACKOFF: Duration = Duration::from_millis(50);

/// The parts of a broker that pass a request on.
pub(super) struct Forwarder<'a, E: Env> {
    env: &'a E,
    node: NodeId,
    quorum: &'a Quorum<E>,
    channel: &'a Channel<E>,
    stopping: &'a CancellationToken,
}

impl<'a, E: Env> Forwarder<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>) -> Self {
        let Broker { env, node, quorum, channel, stopping, .. } = broker;
        Forwarder { env, node: *node, quorum, channel, stopping }
    }
}

impl<E: Env> Forwarder<'_, E> {
    /// Passes a request on to the active controller, wherever it is by then, and its answer back.
    pub(super) async fn forward(
        &self,
        request: &Request,
        frame: Bytes,
        reply: &mut Reply<E>,
    ) -> Result<(), Close> {
        let envelope = m::envelope::EnvelopeRequest {
            request_data: frame,
            request_principal: None,
            client_host_address: Bytes::new(),
        };
        let patience = if request.key == ApiKey::DescribeQuorum { DESCRIBE_MAX } else { FORWARD_MAX };
        let deadline = self.env.now() + patience;
        let mut has_asked = false;
        // A broker that is cut off, or whose disk hangs, lets its client ask another one soon.
        while self.env.now() < deadline && !(has_asked && self.channel.reach.is_deposed()) {
            has_asked = true;
            if self.stopping.is_cancelled() {
                return Err(Close::Done);
            }
            let asked = self.channel.ask(ApiKey::Envelope, &envelope, ConnectionPurpose::Forward).await;
            let answer: m::envelope::EnvelopeResponse = match asked {
                Ok(answer) => answer,
                // The topic may be deleted, and another one may have its name by now.
                Err(ClientError::Timeout | ClientError::Disconnected)
                    if request.key == ApiKey::DeleteTopics =>
                {
                    return refuse(request, DELETED_OR_NOT, reply);
                }
                Err(_) => {
                    self.env.sleep(FORWARD_BACKOFF).await;
                    continue;
                }
            };
            match (ErrorCode::from_code(answer.error_code), answer.response_data) {
                (ErrorCode::None, Some(data)) => {
                    reply.out.extend_from_slice(&(data.len() as i32).to_be_bytes());
                    reply.out.extend_from_slice(&data);
                    return Ok(());
                }
                (ErrorCode::NotController, _) => self.env.sleep(FORWARD_BACKOFF).await,
                _ => return Err(Close::Refused(Refusal::Undecodable)),
            }
        }
        let client = &request.header.client_id;
        tracing::warn!(
            "{:?} from client {:?} failed: no controller was reachable for {patience:?}",
            request.key,
            client.as_deref().unwrap_or_default()
        );
        let silence = self.quorum.silence().unwrap_or_default().max(patience);
        let why = format!(
            "Broker {} could not reach a controller for {} s: try another broker, or check that a majority \
             of the controllers is up.",
            self.node,
            silence.as_secs()
        );
        refuse(request, &why, reply)
    }
}

/// Answers that no controller was reached, as Kafka does: REQUEST_TIMED_OUT, in each place that the API has for an error.
fn refuse<E: Env>(r: &Request, why: &str, reply: &mut Reply<E>) -> Result<(), Close> {
    let error_code = ErrorCode::RequestTimedOut.code();
    let error_message = message(why);
    match r.key {
        ApiKey::CreateTopics => {
            let refused = |topic: CreatableTopic| CreatableTopicResult {
                name: topic.name,
                error_code,
                error_message: error_message.clone(),
                ..Default::default()
            };
            let topics = r.body::<m::create_topics::CreateTopicsRequest>()?.topics;
            let topics = topics.into_iter().map(refused).collect();
            reply.answer(r, CreateTopicsResponse { topics, ..Default::default() })
        }
        ApiKey::DeleteTopics => {
            let refused = |(name, topic_id)| DeletableTopicResult {
                name,
                topic_id,
                error_code,
                error_message: error_message.clone(),
            };
            let request = r.body::<m::delete_topics::DeleteTopicsRequest>()?;
            let named = request.topic_names.into_iter().map(|name| (Some(name), Uuid::ZERO));
            let all = named.chain(request.topics.into_iter().map(|topic| (topic.name, topic.topic_id)));
            let responses = all.map(refused).collect();
            reply.answer(r, DeleteTopicsResponse { responses, ..Default::default() })
        }
        ApiKey::CreatePartitions => {
            let refused = |topic: CreatePartitionsTopic| CreatePartitionsTopicResult {
                name: topic.name,
                error_code,
                error_message: error_message.clone(),
            };
            let topics = r.body::<m::create_partitions::CreatePartitionsRequest>()?.topics;
            let results = topics.into_iter().map(refused).collect();
            reply.answer(r, CreatePartitionsResponse { results, ..Default::default() })
        }
        ApiKey::AlterConfigs => {
            let refused = |resource: m::alter_configs::request::AlterConfigsResource| {
                m::alter_configs::response::AlterConfigsResourceResponse {
                    error_code,
                    error_message: error_message.clone(),
                    resource_type: resource.resource_type,
                    resource_name: resource.resource_name,
                }
            };
            let resources = r.body::<m::alter_configs::AlterConfigsRequest>()?.resources;
            let responses = resources.into_iter().map(refused).collect();
            reply.answer(r, AlterConfigsResponse { responses, ..Default::default() })
        }
        ApiKey::IncrementalAlterConfigs => {
            let refused = |resource: m::incremental_alter_configs::request::AlterConfigsResource| {
                m::incremental_alter_configs::response::AlterConfigsResourceResponse {
                    error_code,
                    error_message: error_message.clone(),
                    resource_type: resource.resource_type,
                    resource_name: resource.resource_name,
                }
            };
            let resources =
                r.body::<m::incremental_alter_configs::IncrementalAlterConfigsRequest>()?.resources;
            let responses = resources.into_iter().map(refused).collect();
            reply.answer(r, IncrementalAlterConfigsResponse { responses, ..Default::default() })
        }
        ApiKey::ElectLeaders => {
            // The first version has no error for the whole.
            let partition = |partition_id| PartitionResult {
                partition_id,
                error_code,
                error_message: error_message.clone(),
            };
            let topic = |topic: TopicPartitions| ReplicaElectionResult {
                topic: topic.topic,
                partition_result: topic.partitions.into_iter().map(partition).collect(),
            };
            let topics = r.body::<m::elect_leaders::ElectLeadersRequest>()?.topic_partitions;
            let replica_election_results = topics.into_iter().flatten().map(topic).collect();
            let response =
                ElectLeadersResponse { error_code, replica_election_results, ..Default::default() };
            reply.answer(r, response)
        }
        ApiKey::UnregisterBroker => {
            let response = UnregisterBrokerResponse { error_code, error_message, ..Default::default() };
            reply.answer(r, response)
        }
        ApiKey::UpdateFeatures => {
            let response = UpdateFeaturesResponse { error_code, error_message, ..Default::default() };
            reply.answer(r, response)
        }
        ApiKey::AlterPartitionReassignments => {
            let response =
                AlterPartitionReassignmentsResponse { error_code, error_message, ..Default::default() };
            reply.answer(r, response)
        }
        ApiKey::ListPartitionReassignments => {
            let response =
                ListPartitionReassignmentsResponse { error_code, error_message, ..Default::default() };
            reply.answer(r, response)
        }
        ApiKey::DescribeQuorum => {
            let response = DescribeQuorumResponse { error_code, error_message, ..Default::default() };
            reply.answer(r, response)
        }
        ApiKey::AddRaftVoter => {
            let response = AddRaftVoterResponse { error_code, error_message, ..Default::default() };
            reply.answer(r, response)
        }
        ApiKey::RemoveRaftVoter => {
            let response = RemoveRaftVoterResponse { error_code, error_message, ..Default::default() };
            reply.answer(r, response)
        }
        // The other APIs are not passed on.
        _ => Err(Close::Done),
    }
}

#[cfg(test)]
mod tests {
    use bytes::{BufMut, BytesMut};
    use ottla_net::{env::TokioEnv, header::RequestHeader, wire::Reader};

    use super::*;
    use crate::{
        common::topology::ListenerType,
        handlers::apis::{APIS, Decider},
    };

    #[test]
    fn every_api_that_is_passed_on_has_an_answer_for_a_missing_controller() {
        for api in APIS.iter().filter(|api| api.decider == Decider::Controller) {
            let (key, (min, max)) =
                (api.key, api.versions(ListenerType::Clients).expect("clients may ask it"));
            for version in min..=max {
                let flexible = ottla_net::header::is_flexible(key, version);
                // An empty request of any of these APIs: compact lengths are one more than they say.
                let mut empty = BytesMut::new();
                empty.put_bytes(u8::from(flexible), 64);
                let header = RequestHeader {
                    api_key: key as i16,
                    api_version: version,
                    correlation_id: 7,
                    client_id: None,
                };
                let request = Request {
                    key,
                    header,
                    version,
                    body: Reader::new(empty.freeze(), flexible),
                    throttle_ms: 0,
                };
                let mut reply = Reply::<TokioEnv>::default();
                let refused = refuse(&request, "why", &mut reply);
                assert!(refused.is_ok() && 8 < reply.out.len(), "{key:?} {version}: {refused:?}");
            }
        }
    }
}
