//! Reads one partition of a fetch, for a consumer or for a follower.

use std::sync::Arc;

use ottla_core::{
    controller::Image,
    env::Env,
    errors::ErrorCode,
    types::{BrokerEpoch, LeaderEpoch, NodeId, Offset},
};
use ottla_net::messages::generated::fetch::FetchRequest;
use tokio::sync::Notify;

use super::racks::Source;
use crate::{
    broker::fetch_session::FetchPartition,
    common::topology::ListenerType,
    handlers::{fetch_buffers::PartitionResponse, offsets::check_epoch, request::Origin},
    remote::read::{ReadRequest, Reads, Records, TieredRead},
    storage::partition::{
        Partition, Positions, ReadMode,
        replication::{Fetched, FollowerFetch},
    },
};

/// The sender of a fetch that claims to be a broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Replica {
    pub(super) node: i32,
    broker_epoch: BrokerEpoch,
    /// Whether the fetch carries a broker epoch, and either arrived on the inter-broker listener or has the
    /// node's registered epoch. The second case covers a rolling change of `inter.broker.listener.name`,
    /// during which some nodes use another listener.
    pub(super) is_trusted: bool,
    /// The principal may not act as this node.
    pub(super) is_denied: bool,
    /// The node's registered broker epoch, according to this broker's metadata.
    known_epoch: Option<BrokerEpoch>,
}

impl Replica {
    pub(super) fn of(
        request: &FetchRequest,
        version: i16,
        origin: &Origin,
        image: &Image,
    ) -> Option<Replica> {
        let (node, broker_epoch) = match version {
            15.. => (request.replica_state.replica_id, request.replica_state.replica_epoch),
            _ => (request.replica_id, -1),
        };
        let broker_epoch = BrokerEpoch(broker_epoch.max(-1));
        let known_epoch = image.broker(NodeId(node)).map(|broker| broker.epoch);
        let is_trusted = broker_epoch != BrokerEpoch::NONE
            && (origin.listener_type == ListenerType::Brokers || known_epoch == Some(broker_epoch));
        (0 <= node).then_some(Replica { node, broker_epoch, is_trusted, is_denied: false, known_epoch })
    }

    /// Returns the follower's broker epoch if its fetch offsets count as acknowledgements.
    pub(super) fn counted_epoch(&self) -> Option<BrokerEpoch> {
        self.known_epoch.filter(|known| self.is_trusted && *known == self.broker_epoch)
    }
}

fn answered<E: Env>(
    positions: Positions,
    records: Option<Records<E>>,
    diverging: Option<(LeaderEpoch, Offset)>,
) -> PartitionResponse<E> {
    PartitionResponse {
        high_watermark: positions.high_watermark.0,
        last_stable: positions.last_stable.0,
        log_start: positions.log_start.0,
        records,
        diverging,
        ..PartitionResponse::error(ErrorCode::None)
    }
}

/// Reads for a follower: all written records, committed or not.
fn read_as_follower<E: Env>(
    partition: &Partition<E>,
    p: &FetchPartition,
    max_bytes: u64,
    first: bool,
    replica: Replica,
) -> Result<PartitionResponse<E>, ErrorCode> {
    // Refuse a fetch from an earlier incarnation of the follower (KIP-903).
    if replica.known_epoch.is_some_and(|known| replica.broker_epoch < known) {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let fetch = FollowerFetch {
        node: NodeId(replica.node),
        broker_epoch: replica.broker_epoch,
        counts: replica.known_epoch == Some(replica.broker_epoch),
        from: Offset(p.fetch_offset),
        last_epoch: LeaderEpoch(p.last_fetched_epoch),
        log_start: Offset(p.log_start),
    };
    match partition.as_leader().serve_fetch(&fetch, max_bytes, first) {
        Ok(Fetched::Records(positions, slice)) => Ok(PartitionResponse {
            arrival: slice.as_ref().and_then(|slice| slice.arrival),
            ..answered(positions, slice.map(Records::Local), None)
        }),
        Ok(Fetched::Diverges(positions, epoch, end)) => Ok(answered(positions, None, Some((epoch, end)))),
        // Include the log's offsets, which the follower needs to decide where to resume.
        Err(error @ ErrorCode::OffsetOutOfRange) => {
            let positions = partition.positions()?;
            Ok(PartitionResponse { error, ..answered(positions, None, None) })
        }
        // A follower does not use the last stable offset, so that field carries the local log start offset.
        Err(error @ ErrorCode::OffsetMovedToTieredStorage) => {
            let positions = partition.positions()?;
            Ok(PartitionResponse {
                error,
                last_stable: positions.local_start.0,
                ..answered(positions, None, None)
            })
        }
        Err(code) => Err(code),
    }
}

/// The parameters of a consumer's reads within one fetch.
pub(super) struct Consumer<'a, E: Env> {
    pub(super) reads: &'a Arc<Reads<E>>,
    pub(super) mode: ReadMode,
    /// Notified when remote records have been loaded. Until then, their partition's response is empty.
    pub(super) signal: &'a Arc<Notify>,
}

pub(super) fn read<E: Env>(
    partition: &Arc<Partition<E>>,
    p: &FetchPartition,
    max_bytes: i64,
    first: bool,
    replica: Option<Replica>,
    consumer: &Consumer<'_, E>,
    source: Source,
) -> Result<PartitionResponse<E>, ErrorCode> {
    let (from, most) = (Offset(p.fetch_offset), max_bytes.max(0) as u64);
    let (mode, allows_follower) = (consumer.mode, source == Source::LocalFollower);
    let request = ReadRequest { from, max_bytes: most, at_least_one: first, mode, allows_follower };
    if allows_follower {
        let read = consumer.reads.read(partition, request, Some(consumer.signal))?;
        return check_epoch(p.leader_epoch.max(-1), read.positions.epoch).map(|()| records(read, request));
    }
    let positions = partition.positions()?;
    // Any negative epoch means that the client sent none.
    check_epoch(p.leader_epoch.max(-1), positions.epoch)?;
    match replica {
        Some(replica) if replica.is_trusted => {
            return read_as_follower(partition, p, most, first, replica);
        }
        Some(_) => {
            // Refuse a replica id that is not trusted: a client is not a replica.
            let knows_epoch = 0 <= p.leader_epoch;
            return Err(if knows_epoch {
                ErrorCode::UnknownLeaderEpoch
            } else {
                ErrorCode::NotLeaderOrFollower
            });
        }
        None => {}
    }
    if 0 <= p.last_fetched_epoch {
        let asked = LeaderEpoch(p.last_fetched_epoch);
        let (epoch, end) = partition.end_of_epoch(asked)?.ok_or(ErrorCode::OffsetOutOfRange)?;
        if epoch < asked || end < Offset(p.fetch_offset) {
            return Ok(answered(positions, None, Some((epoch, end))));
        }
    }
    if let Source::Preferred(node) = source
        && (positions.log_start..=positions.high_watermark).contains(&from)
    {
        return Ok(PartitionResponse {
            preferred_read_replica: Some(node),
            ..answered(positions, None, None)
        });
    }
    let read = consumer.reads.read(partition, request, Some(consumer.signal))?;
    if max_bytes < 0 && from < read.positions.high_watermark {
        return Err(ErrorCode::UnknownServerError);
    }
    Ok(records(read, request))
}

fn records<E: Env>(read: TieredRead<E>, request: ReadRequest) -> PartitionResponse<E> {
    let TieredRead { positions, records, arrival, aborted, is_pending } = read;
    let is_limited = request.max_bytes > 0 && !request.at_least_one;
    let is_batch_too_large =
        is_limited && records.is_none() && !is_pending && request.from < positions.last_stable;
    let aborted = aborted.iter().map(|aborted| (aborted.producer.0, aborted.first.0)).collect();
    PartitionResponse { arrival, aborted, is_batch_too_large, ..answered(positions, records, None) }
}
