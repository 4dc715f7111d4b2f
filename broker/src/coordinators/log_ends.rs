//! Fetches log start and end offsets from partition leaders, for the start offsets and lag of share groups.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use ottla_client::ClientError;
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    types::{LeaderEpoch, NodeId, Offset, PartitionId, PartitionIndex, Uuid},
};
use ottla_core::{limits::LOOKUP_VAIN_MAX_BYTES, types::Timestamp};
use ottla_net::messages::generated::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            list_offsets::{
                ListOffsetsRequest, ListOffsetsResponse,
                request::{ListOffsetsPartition, ListOffsetsTopic},
            },
            metadata::{MetadataRequest, MetadataResponse, request::MetadataRequestTopic},
        },
    },
    wire::Str,
};

use crate::storage::time_search::find_timestamp;
use crate::{common::peers::ConnectionPurpose, controller::Common};

/// The timeout of each request to a leader.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The start or end offset of a partition's log.
#[derive(Clone, Copy)]
pub(super) struct End {
    pub(super) offset: Offset,
    /// The leader epoch that the offset belongs to, if the leader reported it.
    pub(super) epoch: Option<LeaderEpoch>,
}

pub(super) type Ends = BTreeMap<PartitionId, Result<End, ErrorCode>>;

/// The partitions of one leader, by their topic's name, with the topic's id.
type PartitionsByTopic = BTreeMap<Str, (Uuid, Vec<PartitionIndex>)>;

/// The purpose of a lookup, which determines the offset that it returns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The high watermark, for a report.
    Lag,
    /// The log start offset, for a report.
    Retained,
    /// A group's start offset: the high watermark, or the last stable offset.
    Start { is_read_committed: bool },
}

/// Returns an entry for each partition.
pub(super) async fn log_ends<E: Env>(common: &Common<E>, partitions: &[PartitionId], used: Purpose) -> Ends {
    let (image, mut ends) = (common.channel.quorum.image(), Ends::new());
    let mut elsewhere: BTreeMap<NodeId, PartitionsByTopic> = BTreeMap::new();
    for id in partitions {
        let leader = image.partition(id.topic, id.index).and_then(|partition| partition.leader);
        let mut end = Err(ErrorCode::LeaderNotAvailable);
        match leader.zip(image.topic_by_id(id.topic)) {
            Some((leader, _)) if leader == common.channel.node => end = end_here(common, *id, used),
            Some((leader, topic)) => {
                let led = elsewhere.entry(leader).or_default();
                led.entry(Str::from(topic.name.as_str())).or_insert((id.topic, Vec::new())).1.push(id.index);
            }
            None => {}
        }
        ends.insert(*id, end);
    }
    let mut asked = Vec::new();
    for (leader, led) in elsewhere {
        asked.push(ask_leader(common, leader, led, used));
    }
    let found = join_all(asked).await;
    ends.extend(found.into_iter().flatten().flatten());
    ends
}

fn end_here<E: Env>(common: &Common<E>, id: PartitionId, used: Purpose) -> Result<End, ErrorCode> {
    let partition = common.replicas.find_by_id(id.topic, id.index).ok_or(ErrorCode::LeaderNotAvailable)?;
    partition.note_asked();
    let positions = partition.positions()?;
    let offset = match used {
        Purpose::Retained => positions.log_start,
        _ if !positions.is_current => return Err(ErrorCode::OffsetNotAvailable),
        Purpose::Start { is_read_committed: true } => positions.last_stable,
        Purpose::Start { is_read_committed: false } | Purpose::Lag => positions.high_watermark,
    };
    Ok(End { offset, epoch: Some(positions.epoch) })
}

async fn ask_leader<E: Env>(
    common: &Common<E>,
    leader: NodeId,
    mut led: PartitionsByTopic,
    used: Purpose,
) -> Result<Ends, ClientError> {
    let (channel, purpose) = (&common.channel, ConnectionPurpose::LogEnds);
    // ListOffsets identifies topics by name, so check their ids first. A leader that still has an earlier
    // topic of that name would make the group skip records.
    if matches!(used, Purpose::Start { .. }) {
        let mut request = MetadataRequest { allow_auto_topic_creation: false, ..Default::default() };
        let topics =
            led.keys().map(|name| MetadataRequestTopic { name: Some(name.clone()), ..Default::default() });
        request.topics = Some(topics.collect());
        let response: MetadataResponse =
            channel.ask_broker(leader, purpose, ApiKey::Metadata, &request, REQUEST_TIMEOUT).await?;
        for topic in response
            .topics
            .iter()
            .filter(|topic| topic.error_code != ErrorCode::TopicAuthorizationFailed.code())
        {
            if let Some(name) = &topic.name
                && led.get(name).is_some_and(|(id, _)| *id != topic.topic_id)
            {
                led.remove(name);
            }
        }
    }
    let isolation_level = i8::from(used == Purpose::Start { is_read_committed: true });
    let mut request = ListOffsetsRequest { replica_id: -1, isolation_level, ..Default::default() };
    for (name, (_, indexes)) in &led {
        let asked = |index: &PartitionIndex| ListOffsetsPartition {
            partition_index: index.0,
            timestamp: if used == Purpose::Retained { -2 } else { -1 },
            ..Default::default()
        };
        request
            .topics
            .push(ListOffsetsTopic { name: name.clone(), partitions: indexes.iter().map(asked).collect() });
    }
    let response: ListOffsetsResponse =
        channel.ask_broker(leader, purpose, ApiKey::ListOffsets, &request, REQUEST_TIMEOUT).await?;
    let mut ends = Ends::new();
    for topic in &response.topics {
        let Some((id, _)) = led.get(&topic.name) else { continue };
        for found in &topic.partitions {
            let epoch = (0 <= found.leader_epoch).then_some(LeaderEpoch(found.leader_epoch));
            let end = match ErrorCode::from_code(found.error_code) {
                ErrorCode::None => Ok(End { offset: Offset(found.offset), epoch }),
                code => Err(code),
            };
            ends.insert(PartitionId { topic: *id, index: PartitionIndex(found.partition_index) }, end);
        }
    }
    Ok(ends)
}

/// Returns the end offset that a partition had at `time` in leader epoch `epoch`, given its current end
/// `present`. The end of that epoch bounds the timestamp search, because producers choose the timestamps.
pub(super) async fn end_at<E: Env>(
    common: &Common<E>,
    id: PartitionId,
    present: End,
    (time, epoch): (Timestamp, LeaderEpoch),
) -> Result<End, ErrorCode> {
    let image = common.channel.quorum.image();
    let leader = image.partition(id.topic, id.index).and_then(|partition| partition.leader);
    let (leader, topic) = leader.zip(image.topic_by_id(id.topic)).ok_or(ErrorCode::LeaderNotAvailable)?;
    let bounds = if leader == common.channel.node {
        let partition =
            common.replicas.find_by_id(id.topic, id.index).ok_or(ErrorCode::LeaderNotAvailable)?;
        let (epochs, end) = partition.leader_epochs()?;
        let by_time = find_timestamp(&common.env, &partition, time.0, &mut { LOOKUP_VAIN_MAX_BYTES }).await?;
        [epochs.end_of(epoch, end).map(|(_, end)| end), by_time.map(|record| record.offset)]
    } else {
        ask_bounds(common, leader, (topic.name.as_str(), id.index.0), (time, epoch))
            .await
            .ok_or(ErrorCode::LeaderNotAvailable)?
    };
    Ok(End { offset: bounds.into_iter().flatten().fold(present.offset, Offset::min), ..present })
}

/// Asks a leader for the end offset of `epoch`, and for the first offset at or after `time`.
async fn ask_bounds<E: Env>(
    common: &Common<E>,
    leader: NodeId,
    (topic, partition): (&str, i32),
    (time, epoch): (Timestamp, LeaderEpoch),
) -> Option<[Option<Offset>; 2]> {
    let (channel, purpose) = (&common.channel, ConnectionPurpose::LogEnds);
    let partitions =
        vec![OffsetForLeaderPartition { partition, leader_epoch: epoch.0, ..Default::default() }];
    let request = OffsetForLeaderEpochRequest {
        replica_id: -1,
        topics: vec![OffsetForLeaderTopic { topic: topic.into(), partitions }],
    };
    let by_epoch: OffsetForLeaderEpochResponse = channel
        .ask_broker(leader, purpose, ApiKey::OffsetForLeaderEpoch, &request, REQUEST_TIMEOUT)
        .await
        .ok()?;
    let by_epoch = by_epoch.topics.first()?.partitions.first().filter(|found| found.error_code == 0)?;
    let partitions = vec![ListOffsetsPartition {
        partition_index: partition,
        timestamp: time.0.max(0),
        ..Default::default()
    }];
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic { name: topic.into(), partitions }],
        ..Default::default()
    };
    let by_time: ListOffsetsResponse =
        channel.ask_broker(leader, purpose, ApiKey::ListOffsets, &request, REQUEST_TIMEOUT).await.ok()?;
    let by_time = by_time.topics.first()?.partitions.first().filter(|found| found.error_code == 0)?;
    Some([by_epoch.end_offset, by_time.offset].map(|offset| (offset >= 0).then_some(Offset(offset))))
}
