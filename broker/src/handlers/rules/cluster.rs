//! Rules for the administration of the cluster.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::messages::generated::{
    self as m,
    add_raft_voter::AddRaftVoterRequest,
    alter_partition_reassignments::{
        AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
        request::ReassignableTopic,
        response::{ReassignablePartitionResponse, ReassignableTopicResponse},
    },
    alter_replica_log_dirs::{
        AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
        request::AlterReplicaLogDirTopic,
        response::{AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult},
    },
    elect_leaders::{
        ElectLeadersRequest, ElectLeadersResponse,
        request::TopicPartitions,
        response::{PartitionResult, ReplicaElectionResult},
    },
    remove_raft_voter::RemoveRaftVoterRequest,
    unregister_broker::UnregisterBrokerRequest,
    update_features::UpdateFeaturesRequest,
};

use super::{Error, Refusable, Rule, each};
use crate::handlers::caller::Caller;

refusable! {
    add_raft_voter: AddRaftVoterRequest => AddRaftVoterResponse { error_message },
    describe_log_dirs: DescribeLogDirsRequest => DescribeLogDirsResponse {},
    describe_quorum: DescribeQuorumRequest => DescribeQuorumResponse { error_message },
    list_partition_reassignments: ListPartitionReassignmentsRequest => ListPartitionReassignmentsResponse { error_message },
    remove_raft_voter: RemoveRaftVoterRequest => RemoveRaftVoterResponse { error_message },
    unregister_broker: UnregisterBrokerRequest => UnregisterBrokerResponse { error_message },
    update_features: UpdateFeaturesRequest => UpdateFeaturesResponse { error_message },
}

whole! {
    alter_replica_log_dirs: AlterReplicaLogDirsRequest => |_, caller| caller.require_on_cluster(Alter),
    describe_log_dirs: DescribeLogDirsRequest => |_, caller| caller.require_on_cluster(Describe),
    describe_quorum: DescribeQuorumRequest => |_, caller| caller.require_on_cluster(Describe),
    list_partition_reassignments: ListPartitionReassignmentsRequest => |_, caller| caller.require_on_cluster(Describe),
}

impl Rule for AddRaftVoterRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        caller.changed("Node", &self.voter_id.to_string(), "", response.error_code);
    }
}

impl Rule for RemoveRaftVoterRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        caller.changed("Node", &self.voter_id.to_string(), "", response.error_code);
    }
}

impl Rule for UnregisterBrokerRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        caller.changed("Node", &self.broker_id.to_string(), "", response.error_code);
    }
}

impl Rule for UpdateFeaturesRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        // A starting broker raises a format version that is too old to serve.
        if caller.is_node() { Ok(()) } else { caller.require_on_cluster(Alter) }
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        for update in self.feature_updates.iter().filter(|_| !self.validate_only) {
            caller.changed(
                "Feature",
                &update.feature,
                &format!("level {}", update.max_version_level),
                response.error_code,
            );
        }
    }
}

fn alter_replica_log_dirs_error(
    entry: &AlterReplicaLogDirTopic,
    error: &Error,
) -> AlterReplicaLogDirTopicResult {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| AlterReplicaLogDirPartitionResult {
            partition_index: *partition,
            error_code: error.code,
        })
        .collect();
    AlterReplicaLogDirTopicResult { topic_name: entry.name.clone(), partitions }
}

impl Refusable for AlterReplicaLogDirsRequest {
    type Response = AlterReplicaLogDirsResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response {
            results: self
                .dirs
                .iter()
                .flat_map(|dir| each(&dir.topics, error, alter_replica_log_dirs_error))
                .collect(),
            ..Default::default()
        }
    }
}

fn elect_leaders_error(entry: &TopicPartitions, error: &Error) -> ReplicaElectionResult {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| PartitionResult {
            partition_id: *partition,
            error_code: error.code,
            error_message: error.message.clone(),
        })
        .collect();
    ReplicaElectionResult { topic: entry.topic.clone(), partition_result: partitions }
}

impl Refusable for ElectLeadersRequest {
    type Response = ElectLeadersResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        // The first version has no error for the whole.
        let replica_election_results =
            each(self.topic_partitions.as_deref().unwrap_or_default(), error, elect_leaders_error);
        Self::Response { error_code: error.code, replica_election_results, ..Default::default() }
    }
}

impl Rule for ElectLeadersRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        let kind = if self.election_type == 0 { "preferred" } else { "unclean" };
        for topic in &response.replica_election_results {
            for result in &topic.partition_result {
                caller.changed(
                    Topic,
                    &topic.topic,
                    &format!("{kind} election in partition {}", result.partition_id),
                    result.error_code,
                );
            }
        }
    }
}

fn alter_partition_reassignments_error(
    entry: &ReassignableTopic,
    error: &Error,
) -> ReassignableTopicResponse {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| ReassignablePartitionResponse {
            partition_index: partition.partition_index,
            error_code: error.code,
            error_message: error.message.clone(),
        })
        .collect();
    ReassignableTopicResponse { name: entry.name.clone(), partitions }
}

impl Refusable for AlterPartitionReassignmentsRequest {
    type Response = AlterPartitionReassignmentsResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response {
            responses: each(&self.topics, error, alter_partition_reassignments_error),
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        }
    }
}

impl Rule for AlterPartitionReassignmentsRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        for (topic, results) in self.topics.iter().zip(&response.responses) {
            for (asked, result) in topic.partitions.iter().zip(&results.partitions) {
                let change =
                    asked.replicas.as_ref().map_or("cancelled".into(), |replicas| format!("to {replicas:?}"));
                caller.changed(
                    Topic,
                    &topic.name,
                    &format!("partition {} {change}", asked.partition_index),
                    result.error_code,
                );
            }
        }
    }
}
