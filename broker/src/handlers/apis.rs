//! The APIs of this release, one row each. The versions are those of the schema in `net`, where a row says no others.
//!
//! A new API needs a row here, a line in `call` of `handlers/mod.rs`, a rule in `handlers/rules`, and a handler. An API of the
//! controller also needs a line in `refuse`, and one of a coordinator its codes in `handlers/codes.rs`. An API without a schema needs a file in
//! `net/schema` and `cargo codegen`. `cargo twin --api NAME` compares the result with Kafka's.

use ottla_core::quota::QuotaKind;
use ottla_net::messages::ApiId;

use self::{Decider::*, Served::*};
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

/// The row of an API.
#[derive(Clone, Copy)]
pub(crate) struct Api {
    pub(crate) key: ApiId,
    served: Served,
    pub(crate) decider: Decider,
    /// First and last version for clients.
    clients: (i16, i16),
    /// The same on listeners for controllers.
    nodes: (i16, i16),
    /// The request is given up when the peer leaves: any change that it makes is done before its first wait.
    pub(crate) only_waits: bool,
}

const fn api(key: ApiId, served: Served, decider: Decider) -> Api {
    let versions = key.spec().versions;
    Api { key, served, decider, clients: versions, nodes: versions, only_waits: false }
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
        use ApiId::*;
        matches!(
            self.key,
            ApiVersions
                | Metadata
                | DescribeCluster
                | DescribeConfigs
                | AlterConfigs
                | IncrementalAlterConfigs
                | ListConfigResources
                | DescribeHealth
                | DescribeQuorum
                | DescribeLogDirs
        )
    }

    /// Whether nodes send requests with this key to a broker's listener. Any other request shows that its sender is a client.
    pub(crate) fn is_sent_by_nodes(key: i16) -> bool {
        use ApiId::*;
        [
            Fetch,
            ListOffsets,
            Metadata,
            ApiVersions,
            AddPartitionsToTxn,
            WriteTxnMarkers,
            DescribeCluster,
            DescribeLinks,
            CountQueues,
            OffsetForLeaderEpoch,
            DescribeQueues,
            CollectRestorePoint,
            FlushUploads,
            InitializeShareGroupState,
            ReadShareGroupState,
            WriteShareGroupState,
            DeleteShareGroupState,
            ReadShareGroupStateSummary,
        ]
        .iter()
        .any(|sent| *sent as i16 == key)
    }

    /// Whether a request is of this API, in a version that the schema has.
    #[inline]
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

/// The quota whose delay the response of an API reports, other than those of Produce and Fetch.
pub(super) fn quota_of(key: ApiId) -> QuotaKind {
    match key {
        ApiId::CreateTopics | ApiId::CreatePartitions | ApiId::DeleteTopics => QuotaKind::Mutation,
        _ => QuotaKind::Request,
    }
}

/// The row of Produce, which has a way of its own.
pub(crate) const PRODUCE: &Api = &APIS[ApiId::Produce as usize];

/// All of them, in the order of their keys.
#[rustfmt::skip]
pub(crate) const APIS: &[Api] = &[
    // Clients that are still in use turn compression off if the minimum is above 0 (KAFKA-18659); versions below 3 are
    // refused all the same.
    api(ApiId::Produce,                     Clients,   Asked).for_clients(0, 13),
    api(ApiId::Fetch,                       Both,      Asked).for_nodes(17, 18).only_waits(),
    api(ApiId::ListOffsets,                 Clients,   Asked).only_waits(),
    api(ApiId::Metadata,                    Clients,   Asked),
    api(ApiId::OffsetCommit,                Clients,   Asked),
    api(ApiId::OffsetFetch,                 Clients,   Asked),
    api(ApiId::FindCoordinator,             Clients,   Asked),
    api(ApiId::JoinGroup,                   Clients,   Asked).only_waits(),
    api(ApiId::Heartbeat,                   Clients,   Asked),
    api(ApiId::LeaveGroup,                  Clients,   Asked),
    api(ApiId::SyncGroup,                   Clients,   Asked).only_waits(),
    api(ApiId::DescribeGroups,              Clients,   Asked),
    api(ApiId::ListGroups,                  Clients,   Asked),
    api(ApiId::SaslHandshake,               Both,      Asked),
    api(ApiId::ApiVersions,                 Both,      Asked),
    api(ApiId::CreateTopics,                Both,      Controller),
    api(ApiId::DeleteTopics,                Both,      Controller),
    api(ApiId::DeleteRecords,               Clients,   Asked),
    api(ApiId::InitProducerId,              Clients,   Asked).for_clients(0, 5),
    api(ApiId::OffsetForLeaderEpoch,        Clients,   Asked),
    api(ApiId::AddPartitionsToTxn,          Clients,   Asked),
    api(ApiId::AddOffsetsToTxn,             Clients,   Asked),
    api(ApiId::EndTxn,                      Clients,   Asked),
    api(ApiId::WriteTxnMarkers,             Clients,   Asked),
    api(ApiId::TxnOffsetCommit,             Clients,   Asked),
    api(ApiId::DescribeAcls,                Both,      Asked),
    api(ApiId::CreateAcls,                  Both,      Controller),
    api(ApiId::DeleteAcls,                  Both,      Controller),
    api(ApiId::DescribeConfigs,             Both,      Asked),
    api(ApiId::AlterConfigs,                Both,      Controller),
    api(ApiId::AlterReplicaLogDirs,         Clients,   Asked),
    api(ApiId::DescribeLogDirs,             Clients,   Asked),
    api(ApiId::SaslAuthenticate,            Both,      Asked),
    api(ApiId::CreatePartitions,            Both,      Controller),
    api(ApiId::DeleteGroups,                Clients,   Asked),
    api(ApiId::ElectLeaders,                Both,      Controller),
    api(ApiId::IncrementalAlterConfigs,     Both,      Controller),
    api(ApiId::AlterPartitionReassignments, Both,      Controller),
    api(ApiId::ListPartitionReassignments,  Both,      Controller),
    api(ApiId::OffsetDelete,                Clients,   Asked),
    api(ApiId::DescribeClientQuotas,        Clients,   Asked),
    api(ApiId::AlterClientQuotas,           Both,      Controller),
    api(ApiId::DescribeUserScramCredentials, Both,      Asked),
    api(ApiId::AlterUserScramCredentials,   Both,      Controller),
    api(ApiId::Vote,                        Nodes,     Asked),
    api(ApiId::BeginQuorumEpoch,            Nodes,     Asked),
    api(ApiId::EndQuorumEpoch,              Nodes,     Asked),
    api(ApiId::DescribeQuorum,              Both,      Controller),
    api(ApiId::AlterPartition,              Nodes,     Asked),
    api(ApiId::UpdateFeatures,              Both,      Controller),
    api(ApiId::Envelope,                    Nodes,     Asked),
    api(ApiId::FetchSnapshot,               Nodes,     Asked),
    api(ApiId::DescribeCluster,             Both,      Asked).for_nodes(1, 2),
    api(ApiId::DescribeProducers,           Clients,   Asked),
    api(ApiId::BrokerRegistration,          Nodes,     Asked),
    api(ApiId::BrokerHeartbeat,             Nodes,     Asked),
    api(ApiId::UnregisterBroker,            Both,      Controller),
    api(ApiId::DescribeTransactions,        Clients,   Asked),
    api(ApiId::ListTransactions,            Clients,   Asked),
    api(ApiId::AllocateProducerIds,         Nodes,     Asked),
    api(ApiId::ConsumerGroupHeartbeat,      Clients,   Asked),
    api(ApiId::ConsumerGroupDescribe,       Clients,   Asked),
    api(ApiId::AssignReplicasToDirs,        Nodes,     Asked),
    api(ApiId::ListConfigResources,         Clients,   Asked),
    api(ApiId::DescribeTopicPartitions,     Clients,   Asked),
    api(ApiId::ShareGroupHeartbeat,         Clients,   Asked),
    api(ApiId::ShareGroupDescribe,          Clients,   Asked),
    api(ApiId::ShareFetch,                  Clients,   Asked).only_waits(),
    api(ApiId::ShareAcknowledge,            Clients,   Asked),
    api(ApiId::AddRaftVoter,                Both,      Controller),
    api(ApiId::RemoveRaftVoter,             Both,      Controller),
    api(ApiId::UpdateRaftVoter,             Nodes,     Asked),
    api(ApiId::InitializeShareGroupState,   Clients,   Asked),
    api(ApiId::ReadShareGroupState,         Clients,   Asked),
    api(ApiId::WriteShareGroupState,        Clients,   Asked),
    api(ApiId::DeleteShareGroupState,       Clients,   Asked),
    api(ApiId::ReadShareGroupStateSummary,  Clients,   Asked),
    api(ApiId::StreamsGroupHeartbeat,       Clients,   Asked),
    api(ApiId::StreamsGroupDescribe,        Clients,   Asked),
    api(ApiId::DescribeShareGroupOffsets,   Clients,   Asked),
    api(ApiId::AlterShareGroupOffsets,      Clients,   Asked),
    api(ApiId::DeleteShareGroupOffsets,     Clients,   Asked),
    api(ApiId::AlterLink,                   Both,      Controller),
    api(ApiId::DescribeLinks,               Clients,   Asked),
    api(ApiId::ProbeLink,                   Clients,   Asked).only_waits(),
    api(ApiId::DescribeQueues,              Clients,   Asked).only_waits(),
    api(ApiId::DescribeTiers,               Clients,   Asked).only_waits(),
    api(ApiId::CollectRestorePoint,         Clients,   Asked),
    api(ApiId::ReportHealth,                Nodes,     Asked),
    api(ApiId::DescribeHealth,              Clients,   Asked),
    api(ApiId::AcknowledgeLoss,             Both,      Controller),
    api(ApiId::AbandonPartitions,           Clients,   Asked),
    api(ApiId::ChangeStore,                 Nodes,     Asked),
    api(ApiId::AttachHistory,               Clients,   Asked),
    api(ApiId::AdoptStore,                  Clients,   Asked),
    api(ApiId::FlushUploads,                Clients,   Asked),
    api(ApiId::CountQueues,                 Clients,   Asked),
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
        assert!(Api::of(38).is_none() && Api::of(-1).is_none());
    }
}
