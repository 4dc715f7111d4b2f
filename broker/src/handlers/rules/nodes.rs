//! Rules for what only nodes send. Each node id in a request must belong to its sender.

use ottla_core::errors::ErrorCode;
use ottla_net::messages::generated as m;

use crate::handlers::caller::Caller;

refusable! {
    allocate_producer_ids: AllocateProducerIdsRequest => AllocateProducerIdsResponse {},
    alter_partition: AlterPartitionRequest => AlterPartitionResponse {},
    assign_replicas_to_dirs: AssignReplicasToDirsRequest => AssignReplicasToDirsResponse {},
    begin_quorum_epoch: BeginQuorumEpochRequest => BeginQuorumEpochResponse {},
    broker_heartbeat: BrokerHeartbeatRequest => BrokerHeartbeatResponse {},
    broker_registration: BrokerRegistrationRequest => BrokerRegistrationResponse {},
    change_store: ChangeStoreRequest => ChangeStoreResponse { error_message },
    collect_restore_point: CollectRestorePointRequest => CollectRestorePointResponse { error_message },
    end_quorum_epoch: EndQuorumEpochRequest => EndQuorumEpochResponse {},
    envelope: EnvelopeRequest => EnvelopeResponse {},
    fetch: FetchRequest => FetchResponse {},
    fetch_snapshot: FetchSnapshotRequest => FetchSnapshotResponse {},
    flush_uploads: FlushUploadsRequest => FlushUploadsResponse {},
    update_raft_voter: UpdateRaftVoterRequest => UpdateRaftVoterResponse {},
    vote: VoteRequest => VoteResponse {},
}

whole! {
    allocate_producer_ids: AllocateProducerIdsRequest => |request, caller| caller.require_node(request.broker_id),
    alter_partition: AlterPartitionRequest => |request, caller| caller.require_node(request.broker_id),
    assign_replicas_to_dirs: AssignReplicasToDirsRequest => |request, caller| caller.require_node(request.broker_id),
    begin_quorum_epoch: BeginQuorumEpochRequest => |request, caller| {
        require_nodes(caller, request.topics.iter().flat_map(|topic| &topic.partitions).map(|asked| asked.leader_id))
    },
    broker_heartbeat: BrokerHeartbeatRequest => |request, caller| caller.require_node(request.broker_id),
    broker_registration: BrokerRegistrationRequest => |request, caller| caller.require_node(request.broker_id),
    change_store: ChangeStoreRequest => |request, caller| caller.require_node(request.broker_id),
    collect_restore_point: CollectRestorePointRequest => |_, caller| caller.require_any_node(),
    end_quorum_epoch: EndQuorumEpochRequest => |request, caller| {
        require_nodes(caller, request.topics.iter().flat_map(|topic| &topic.partitions).map(|asked| asked.leader_id))
    },
    envelope: EnvelopeRequest => |_, caller| caller.require_any_node(),
    // Of the metadata log.
    fetch: FetchRequest => |request, caller| caller.require_node(request.replica_state.replica_id),
    fetch_snapshot: FetchSnapshotRequest => |request, caller| caller.require_node(request.replica_id),
    flush_uploads: FlushUploadsRequest => |_, caller| caller.require_any_node(),
    update_raft_voter: UpdateRaftVoterRequest => |request, caller| caller.require_node(request.voter_id),
    vote: VoteRequest => |request, caller| {
        require_nodes(caller, request.topics.iter().flat_map(|topic| &topic.partitions).map(|asked| asked.replica_id))
    },
}

fn require_nodes(caller: &Caller<'_>, mut nodes: impl Iterator<Item = i32>) -> Result<(), ErrorCode> {
    caller.require_any_node()?;
    nodes.try_for_each(|node| caller.require_node(node))
}
