//! The APIs of this release, one row each. The versions are those of the schema in `net`, where a row says no others.
//!
//! A new API needs a row here, a line in `call` of `handlers/mod.rs`, and a handler. An API of the controller also needs its refusal in
//! `handlers/forwarded.rs`, and one of a coordinator its codes in `handlers/codes.rs`. An API without a schema needs a file in
//! `net/schema` and `cargo codegen`. `cargo twin --api NAME` compares the result with Kafka's.

use ottla_net::messages::ApiKey;

use self::{Decider::*, Operation::*, Resource::*, Served::*};
use crate::common::topology::ListenerType;

/// On which listeners an API is served.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Served {
    /// Those for clients and brokers.
    Clients,
    /// Those for controllers.
    Nodes,
    Both,
}

/// The node that decides on a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decider {
    /// The node that was asked.
    Asked,
    /// The active controller: any other node passes the request on to it.
    Controller,
}

/// Kafka's operations, by their numbers on the wire.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    ClusterAction = 9,
    DescribeConfigs = 10,
    AlterConfigs = 11,
    IdempotentWrite = 12,
}

/// The kinds of things that operations work on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resource {
    Topic,
    Group,
    Cluster,
    TransactionalId,
}

/// The row of an API.
#[derive(Clone, Copy)]
pub(crate) struct Api {
    pub(crate) key: ApiKey,
    served: Served,
    pub(crate) decider: Decider,
    operation: Operation,
    resources: &'static [Resource],
    /// First and last version for clients.
    clients: (i16, i16),
    /// The same on listeners for controllers.
    nodes: (i16, i16),
    /// The request is given up when the peer leaves: any change that it makes is done before its first wait.
    pub(crate) only_waits: bool,
}

const fn api(
    key: ApiKey,
    served: Served,
    decider: Decider,
    operation: Operation,
    resources: &'static [Resource],
) -> Api {
    let versions = key.spec().versions;
    Api { key, served, decider, operation, resources, clients: versions, nodes: versions, only_waits: false }
}

impl Api {
    const fn for_clients(self, first: i16, last: i16) -> Api {
        Api { clients: (first, last), ..self }
    }

    const fn for_nodes(self, first: i16, last: i16) -> Api {
        Api { nodes: (first, last), ..self }
    }

    const fn only_waits(self) -> Api {
        Api { only_waits: true, ..self }
    }

    /// The row of a key, if the API is served at all.
    pub(crate) fn of(key: i16) -> Option<&'static Api> {
        APIS.binary_search_by_key(&key, |api| api.key as i16).ok().map(|at| &APIS[at])
    }

    /// Whether clients may ask on a connection beyond the limit: an operator who has set the limit too low can raise it.
    pub(crate) fn is_for_upkeep(&self) -> bool {
        matches!(self.operation, DescribeConfigs | AlterConfigs)
            || matches!(self.key, ApiKey::ApiVersions | ApiKey::Metadata | ApiKey::DescribeCluster)
    }

    /// Whether a request is of this API, in a version that the schema has.
    pub(crate) fn decodes(&self, key: i16, version: i16) -> bool {
        let (first, last) = self.key.spec().versions;
        key == self.key as i16 && (first..=last).contains(&version)
    }

    /// First and last version on listeners of the given type, if the API is served there.
    pub(crate) fn versions(&self, listener_type: ListenerType) -> Option<(i16, i16)> {
        match listener_type {
            ListenerType::Clients | ListenerType::Brokers => (self.served != Nodes).then_some(self.clients),
            ListenerType::Controllers => (self.served != Clients).then_some(self.nodes),
        }
    }
}

/// The operations on a resource that every client may perform, a bit for each: nothing is forbidden in this release.
pub(super) fn operations(on: Resource) -> i32 {
    let of_resource = APIS.iter().filter(|api| api.resources.contains(&on));
    of_resource.fold(0, |bits, api| bits | 1 << api.operation as i32)
}

/// The row of Produce, which has a way of its own.
pub(crate) const PRODUCE: &Api = &APIS[ApiKey::Produce as usize];

/// All of them, in the order of their keys.
#[rustfmt::skip]
pub(crate) const APIS: &[Api] = &[
    // Clients that are still in use turn compression off if the minimum is above 0 (KAFKA-18659); versions below 3 are
    // refused all the same.
    api(ApiKey::Produce,                     Clients,   Asked,      Write,           &[Topic]).for_clients(0, 13),
    api(ApiKey::Fetch,                       Both,      Asked,      Read,            &[Topic]).for_nodes(17, 18).only_waits(),
    api(ApiKey::ListOffsets,                 Clients,   Asked,      Describe,        &[Topic]).only_waits(),
    api(ApiKey::Metadata,                    Clients,   Asked,      Describe,        &[Topic]),
    api(ApiKey::OffsetCommit,                Clients,   Asked,      Read,            &[Group]),
    api(ApiKey::OffsetFetch,                 Clients,   Asked,      Describe,        &[Group]),
    api(ApiKey::FindCoordinator,             Clients,   Asked,      Describe,        &[Group]),
    api(ApiKey::JoinGroup,                   Clients,   Asked,      Read,            &[Group]).only_waits(),
    api(ApiKey::Heartbeat,                   Clients,   Asked,      Read,            &[Group]),
    api(ApiKey::LeaveGroup,                  Clients,   Asked,      Read,            &[Group]),
    api(ApiKey::SyncGroup,                   Clients,   Asked,      Read,            &[Group]).only_waits(),
    api(ApiKey::DescribeGroups,              Clients,   Asked,      Describe,        &[Group]),
    api(ApiKey::ListGroups,                  Clients,   Asked,      Describe,        &[Cluster, Group]),
    api(ApiKey::ApiVersions,                 Both,      Asked,      Describe,        &[]),
    api(ApiKey::CreateTopics,                Both,      Controller, Create,          &[Cluster, Topic]),
    api(ApiKey::DeleteTopics,                Both,      Controller, Delete,          &[Topic]),
    api(ApiKey::DeleteRecords,               Clients,   Asked,      Delete,          &[Topic]),
    api(ApiKey::InitProducerId,              Clients,   Asked,      IdempotentWrite, &[Cluster]).for_clients(0, 5),
    api(ApiKey::OffsetForLeaderEpoch,        Clients,   Asked,      Describe,        &[Topic]),
    api(ApiKey::AddPartitionsToTxn,          Clients,   Asked,      Write,           &[TransactionalId]),
    api(ApiKey::AddOffsetsToTxn,             Clients,   Asked,      Write,           &[TransactionalId]),
    api(ApiKey::EndTxn,                      Clients,   Asked,      Write,           &[TransactionalId]),
    api(ApiKey::WriteTxnMarkers,             Clients,   Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::TxnOffsetCommit,             Clients,   Asked,      Read,            &[Group]),
    api(ApiKey::DescribeConfigs,             Both,      Asked,      DescribeConfigs, &[Cluster, Group, Topic]),
    api(ApiKey::AlterConfigs,                Both,      Controller, AlterConfigs,    &[Cluster, Group, Topic]),
    api(ApiKey::AlterReplicaLogDirs,         Clients,   Asked,      Alter,           &[Cluster]),
    api(ApiKey::DescribeLogDirs,             Clients,   Asked,      Describe,        &[Cluster]),
    api(ApiKey::CreatePartitions,            Both,      Controller, Alter,           &[Topic]),
    api(ApiKey::DeleteGroups,                Clients,   Asked,      Delete,          &[Group]),
    api(ApiKey::ElectLeaders,                Both,      Controller, Alter,           &[Cluster]),
    api(ApiKey::IncrementalAlterConfigs,     Both,      Controller, AlterConfigs,    &[Cluster, Group, Topic]),
    api(ApiKey::AlterPartitionReassignments, Both,      Controller, Alter,           &[Cluster]),
    api(ApiKey::ListPartitionReassignments,  Both,      Controller, Describe,        &[Cluster]),
    api(ApiKey::OffsetDelete,                Clients,   Asked,      Delete,          &[Group]),
    api(ApiKey::Vote,                        Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::BeginQuorumEpoch,            Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::EndQuorumEpoch,              Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::DescribeQuorum,              Both,      Controller, Describe,        &[Cluster]),
    api(ApiKey::AlterPartition,              Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::UpdateFeatures,              Both,      Controller, Alter,           &[Cluster]),
    api(ApiKey::Envelope,                    Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::FetchSnapshot,               Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::DescribeCluster,             Both,      Asked,      Describe,        &[Cluster]).for_nodes(1, 2),
    api(ApiKey::DescribeProducers,           Clients,   Asked,      Read,            &[Topic]),
    api(ApiKey::BrokerRegistration,          Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::BrokerHeartbeat,             Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::UnregisterBroker,            Both,      Controller, Alter,           &[Cluster]),
    api(ApiKey::DescribeTransactions,        Clients,   Asked,      Describe,        &[TransactionalId]),
    api(ApiKey::ListTransactions,            Clients,   Asked,      Describe,        &[TransactionalId]),
    api(ApiKey::AllocateProducerIds,         Nodes,     Asked,      ClusterAction,   &[Cluster]),
    api(ApiKey::ConsumerGroupHeartbeat,      Clients,   Asked,      Read,            &[Group]),
    api(ApiKey::ConsumerGroupDescribe,       Clients,   Asked,      Describe,        &[Group]),
    api(ApiKey::ListConfigResources,         Clients,   Asked,      DescribeConfigs, &[Cluster]),
    api(ApiKey::DescribeTopicPartitions,     Clients,   Asked,      Describe,        &[Topic]),
    api(ApiKey::AddRaftVoter,                Both,      Controller, Alter,           &[Cluster]),
    api(ApiKey::RemoveRaftVoter,             Both,      Controller, Alter,           &[Cluster]),
    api(ApiKey::UpdateRaftVoter,             Nodes,     Asked,      ClusterAction,   &[Cluster]),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_found_by_its_key_and_agrees_with_the_schema() {
        for api in APIS {
            assert_eq!(Api::of(api.key as i16).map(|found| found.key), Some(api.key));
            let spec = api.key.spec();
            assert!(spec.on_broker || api.served == Nodes, "{:?}", api.key);
            assert!(spec.on_controller || api.served == Clients, "{:?}", api.key);
        }
        assert!(Api::of(17).is_none() && Api::of(-1).is_none());
    }

    /// The operations that Kafka 4.3 names where everything is allowed.
    #[test]
    fn clients_are_told_the_operations_of_kafka() {
        let bits = |operations: &[i32]| operations.iter().fold(0, |bits, bit| bits | 1 << bit);
        assert_eq!(operations(Cluster), bits(&[5, 7, 8, 9, 10, 11, 12]));
        assert_eq!(operations(Topic), bits(&[3, 4, 5, 6, 7, 8, 10, 11]));
        assert_eq!(operations(Group), bits(&[3, 6, 8, 10, 11]));
    }
}
