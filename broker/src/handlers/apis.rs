//! The APIs of this release, one row each. The versions are those of the schema in `net`, where a row says no others.
//!
//! A new API needs a row here, a line in `call` of `handlers/mod.rs`, a rule in `handlers/rules`, and a handler. An API of the
//! controller also needs a line in `refuse`, and one of a coordinator its codes in `handlers/codes.rs`. An API without a schema needs a file in
//! `net/schema` and `cargo codegen`. `cargo twin --api NAME` compares the result with Kafka's.

use ottla_core::quota::QuotaKind;
use ottla_net::messages::ApiKey;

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
    pub(crate) key: ApiKey,
    served: Served,
    pub(crate) decider: Decider,
    /// First and last version for clients.
    clients: (i16, i16),
    /// The same on listeners for controllers.
    nodes: (i16, i16),
    /// The request is given up when the peer leaves: any change that it makes is done before its first wait.
    pub(crate) only_waits: bool,
}

const fn api(key: ApiKey, served: Served, decider: Decider) -> Api {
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
        use ApiKey::*;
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

    /// Whether clients may ask while the format version is too old to serve: an operator can find the node that holds it back,
    /// and remove one that is gone.
    pub(crate) fn is_for_upgrade(&self) -> bool {
        use ApiKey::*;
        matches!(
            self.key,
            ApiVersions
                | Metadata
                | DescribeCluster
                | DescribeHealth
                | DescribeQuorum
                | RemoveRaftVoter
                | UnregisterBroker
                | UpdateFeatures
        )
    }

    /// Whether nodes send requests with this key to a broker's listener. Any other request shows that its sender is a client.
    pub(crate) fn is_sent_by_nodes(key: i16) -> bool {
        use ApiKey::*;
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
pub(super) fn quota_of(key: ApiKey) -> QuotaKind {
    match key {
        ApiKey::CreateTopics | ApiKey::CreatePartitions | ApiKey::DeleteTopics => QuotaKind::Mutation,
        _ => QuotaKind::Request,
    }
}

/// The row of Produce, which has a way of its own.
pub(crate) const PRODUCE: &Api = &APIS[ApiKey::Produce as usize];

/// All of them, in the order of their keys.
#[rustfmt::skip]
pub(crate) const APIS: &[Api] = &[
    // Clients that are still in use turn compression off if the minimum is above 0 (KAFKA-18659); versions below 3 are
    // refused all the same.
    api(ApiKey::Produce,                     Clients,   Asked).for_clients(0, 13),
    api(ApiKey::Fetch,                       Both,      Asked).for_nodes(17, 18).only_waits(),
    api(ApiKey::ListOffsets,                 Clients,   Asked).only_waits(),
    api(ApiKey::Metadata,                    Clients,   Asked),
    api(ApiKey::OffsetCommit,                Clients,   Asked),
    api(ApiKey::OffsetFetch,                 Clients,   Asked),
    api(ApiKey::FindCoordinator,             Clients,   Asked),
    api(ApiKey::JoinGroup,                   Clients,   Asked).only_waits(),
    api(ApiKey::Heartbeat,                   Clients,   Asked),
    api(ApiKey::LeaveGroup,                  Clients,   Asked),
    api(ApiKey::SyncGroup,                   Clients,   Asked).only_waits(),
    api(ApiKey::DescribeGroups,              Clients,   Asked),
    api(ApiKey::ListGroups,                  Clients,   Asked),
    api(ApiKey::SaslHandshake,               Both,      Asked),
    api(ApiKey::ApiVersions,                 Both,      Asked),
    api(ApiKey::CreateTopics,                Both,      Controller),
    api(ApiKey::DeleteTopics,                Both,      Controller),
    api(ApiKey::DeleteRecords,               Clients,   Asked),
    api(ApiKey::InitProducerId,              Clients,   Asked).for_clients(0, 5),
    api(ApiKey::OffsetForLeaderEpoch,        Clients,   Asked),
    api(ApiKey::AddPartitionsToTxn,          Clients,   Asked),
    api(ApiKey::AddOffsetsToTxn,             Clients,   Asked),
    api(ApiKey::EndTxn,                      Clients,   Asked),
    api(ApiKey::WriteTxnMarkers,             Clients,   Asked),
    api(ApiKey::TxnOffsetCommit,             Clients,   Asked),
    api(ApiKey::DescribeAcls,                Both,      Asked),
    api(ApiKey::CreateAcls,                  Both,      Controller),
    api(ApiKey::DeleteAcls,                  Both,      Controller),
    api(ApiKey::DescribeConfigs,             Both,      Asked),
    api(ApiKey::AlterConfigs,                Both,      Controller),
    api(ApiKey::AlterReplicaLogDirs,         Clients,   Asked),
    api(ApiKey::DescribeLogDirs,             Clients,   Asked),
    api(ApiKey::SaslAuthenticate,            Both,      Asked),
    api(ApiKey::CreatePartitions,            Both,      Controller),
    // They are always refused, but tools infer the release of Kafka from this list.
    api(ApiKey::CreateDelegationToken,       Clients,   Asked),
    api(ApiKey::RenewDelegationToken,        Clients,   Asked),
    api(ApiKey::ExpireDelegationToken,       Clients,   Asked),
    api(ApiKey::DescribeDelegationToken,     Clients,   Asked),
    api(ApiKey::DeleteGroups,                Clients,   Asked),
    api(ApiKey::ElectLeaders,                Both,      Controller),
    api(ApiKey::IncrementalAlterConfigs,     Both,      Controller),
    api(ApiKey::AlterPartitionReassignments, Both,      Controller),
    api(ApiKey::ListPartitionReassignments,  Both,      Controller),
    api(ApiKey::OffsetDelete,                Clients,   Asked),
    api(ApiKey::DescribeClientQuotas,        Clients,   Asked),
    api(ApiKey::AlterClientQuotas,           Both,      Controller),
    api(ApiKey::DescribeUserScramCredentials, Both,      Asked),
    api(ApiKey::AlterUserScramCredentials,   Both,      Controller),
    api(ApiKey::Vote,                        Nodes,     Asked),
    api(ApiKey::BeginQuorumEpoch,            Nodes,     Asked),
    api(ApiKey::EndQuorumEpoch,              Nodes,     Asked),
    api(ApiKey::DescribeQuorum,              Both,      Controller),
    api(ApiKey::AlterPartition,              Nodes,     Asked),
    api(ApiKey::UpdateFeatures,              Both,      Controller),
    api(ApiKey::Envelope,                    Nodes,     Asked),
    api(ApiKey::FetchSnapshot,               Nodes,     Asked),
    api(ApiKey::DescribeCluster,             Both,      Asked).for_nodes(1, 2),
    api(ApiKey::DescribeProducers,           Clients,   Asked),
    api(ApiKey::BrokerRegistration,          Nodes,     Asked),
    api(ApiKey::BrokerHeartbeat,             Nodes,     Asked),
    api(ApiKey::UnregisterBroker,            Both,      Controller),
    api(ApiKey::DescribeTransactions,        Clients,   Asked),
    api(ApiKey::ListTransactions,            Clients,   Asked),
    api(ApiKey::AllocateProducerIds,         Nodes,     Asked),
    api(ApiKey::ConsumerGroupHeartbeat,      Clients,   Asked),
    api(ApiKey::ConsumerGroupDescribe,       Clients,   Asked),
    api(ApiKey::AssignReplicasToDirs,        Nodes,     Asked),
    api(ApiKey::ListConfigResources,         Clients,   Asked),
    api(ApiKey::DescribeTopicPartitions,     Clients,   Asked),
    api(ApiKey::ShareGroupHeartbeat,         Clients,   Asked),
    api(ApiKey::ShareGroupDescribe,          Clients,   Asked),
    api(ApiKey::ShareFetch,                  Clients,   Asked).only_waits(),
    api(ApiKey::ShareAcknowledge,            Clients,   Asked),
    api(ApiKey::AddRaftVoter,                Both,      Controller),
    api(ApiKey::RemoveRaftVoter,             Both,      Controller),
    api(ApiKey::UpdateRaftVoter,             Nodes,     Asked),
    api(ApiKey::InitializeShareGroupState,   Clients,   Asked),
    api(ApiKey::ReadShareGroupState,         Clients,   Asked),
    api(ApiKey::WriteShareGroupState,        Clients,   Asked),
    api(ApiKey::DeleteShareGroupState,       Clients,   Asked),
    api(ApiKey::ReadShareGroupStateSummary,  Clients,   Asked),
    api(ApiKey::StreamsGroupHeartbeat,       Clients,   Asked),
    api(ApiKey::StreamsGroupDescribe,        Clients,   Asked),
    api(ApiKey::DescribeShareGroupOffsets,   Clients,   Asked),
    api(ApiKey::AlterShareGroupOffsets,      Clients,   Asked),
    api(ApiKey::DeleteShareGroupOffsets,     Clients,   Asked),
    api(ApiKey::AlterLink,                   Both,      Controller),
    api(ApiKey::DescribeLinks,               Clients,   Asked),
    api(ApiKey::ProbeLink,                   Clients,   Asked).only_waits(),
    api(ApiKey::DescribeQueues,              Clients,   Asked).only_waits(),
    api(ApiKey::DescribeTiers,               Clients,   Asked).only_waits(),
    api(ApiKey::CollectRestorePoint,         Clients,   Asked),
    api(ApiKey::ReportHealth,                Nodes,     Asked),
    api(ApiKey::DescribeHealth,              Both,      Asked),
    api(ApiKey::AcknowledgeLoss,             Both,      Controller),
    api(ApiKey::AbandonPartitions,           Clients,   Asked),
    api(ApiKey::ChangeStore,                 Nodes,     Asked),
    api(ApiKey::AttachHistory,               Clients,   Asked),
    api(ApiKey::AdoptStore,                  Clients,   Asked),
    api(ApiKey::FlushUploads,                Clients,   Asked),
    api(ApiKey::CountQueues,                 Clients,   Asked),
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
        assert!(Api::of(71).is_none() && Api::of(-1).is_none());
    }
}
