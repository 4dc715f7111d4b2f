//! Requests of a group member that implements its own rebalance protocol, as a stream processor does.

use std::collections::BTreeMap;

use ottla_base::env::Env;
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            offset_commit::{
                OffsetCommitRequest,
                request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
            },
            offset_fetch::{
                OffsetFetchRequest, OffsetFetchResponse,
                request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
            },
            streams_group_heartbeat::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse},
        },
    },
    wire::Str,
};

use crate::{
    Client, ClientError, TokioEnv,
    api::UpTo,
    check,
    coordinator::{Coordinator, commit_error},
    group::Membership,
    position::LogPosition,
    topic_partition::Place,
};

/// A group's position, and the text that is stored with it. The coordinator stores no topic id.
pub type Committed = (LogPosition, Str);

/// A connection to a group's coordinator, which follows the coordinator when it moves. Each call makes one attempt.
pub struct GroupChannel<E: Env = TokioEnv>(pub(crate) Coordinator<E>);

/// A topic, a partition, and the position to commit there.
pub(crate) type Commit<'a> = (&'a str, i32, Committed);

pub(crate) fn commits(offsets: &[(Place, Committed)]) -> impl Iterator<Item = Commit<'_>> {
    offsets.iter().map(|((topic, index), position)| (&**topic, *index, position.clone()))
}

/// Groups offsets by topic.
pub(crate) fn by_topic<'a, P>(
    offsets: impl Iterator<Item = Commit<'a>>,
    partition: impl Fn(i32, LogPosition, Str) -> P,
) -> impl Iterator<Item = (Str, Vec<P>)> {
    let mut topics: BTreeMap<&'a str, Vec<P>> = BTreeMap::new();
    for (name, index, (position, metadata)) in offsets {
        topics.entry(name).or_default().push(partition(index, position, metadata));
    }
    topics.into_iter().map(|(name, partitions)| (Str::from(name), partitions))
}

pub(crate) fn commit_request<'a>(
    member: &Membership,
    offsets: impl Iterator<Item = Commit<'a>>,
) -> OffsetCommitRequest {
    let partition = |partition_index, position: LogPosition, metadata| OffsetCommitRequestPartition {
        partition_index,
        committed_offset: position.offset,
        committed_leader_epoch: position.leader_epoch,
        committed_metadata: Some(metadata),
    };
    let topic = |(name, partitions)| OffsetCommitRequestTopic { name, partitions, ..Default::default() };
    OffsetCommitRequest {
        group_id: member.group.as_str().into(),
        generation_id_or_member_epoch: member.generation,
        member_id: member.member.as_str().into(),
        topics: by_topic(offsets, partition).map(topic).collect(),
        ..Default::default()
    }
}

impl<E: Env> GroupChannel<E> {
    /// Creates a channel. It connects on first use.
    pub fn new(client: Client<E>, group: &str) -> GroupChannel<E> {
        GroupChannel(Coordinator::new(client, group))
    }

    /// Sends a heartbeat of a streams group (KIP-1071).
    ///
    /// # Errors
    /// The coordinator is unavailable, or refuses it.
    pub async fn streams_heartbeat(
        &mut self,
        request: &StreamsGroupHeartbeatRequest,
    ) -> Result<StreamsGroupHeartbeatResponse, ClientError> {
        let code = |response: &StreamsGroupHeartbeatResponse| response.error_code;
        let response =
            self.0.ask(UpTo(ApiKey::StreamsGroupHeartbeat, 0), request, self.0.within(), code).await?;
        check(response.error_code, response.error_message.as_ref()).map(|()| response)
    }

    /// Returns the committed offset of each partition, or -1. One that an open transaction may change has an error.
    ///
    /// # Errors
    /// The coordinator is unavailable, or the member is not in this epoch.
    pub async fn stable_offsets(
        &mut self,
        member: &Membership,
        places: &[Place],
    ) -> Result<BTreeMap<Place, Result<Committed, ClientError>>, ClientError> {
        let topic = |(name, index): &Place| OffsetFetchRequestTopics {
            name: name.clone(),
            partition_indexes: vec![*index],
            ..Default::default()
        };
        let group = OffsetFetchRequestGroup {
            group_id: member.group.as_str().into(),
            member_id: Some(member.member.as_str().into()),
            member_epoch: member.generation,
            topics: Some(places.iter().map(topic).collect()),
        };
        let request = OffsetFetchRequest { groups: vec![group], require_stable: true, ..Default::default() };
        let code =
            |response: &OffsetFetchResponse| response.groups.first().map_or(0, |group| group.error_code);
        let response = self.0.ask(UpTo(ApiKey::OffsetFetch, 9), &request, self.0.within(), code).await?;
        check(code(&response), None)?;
        let mut offsets = BTreeMap::new();
        for topic in response.groups.into_iter().flat_map(|group| group.topics) {
            for partition in topic.partitions {
                let leader_epoch = partition.committed_leader_epoch;
                let position = LogPosition { leader_epoch, ..LogPosition::at(partition.committed_offset) };
                let committed = (position, partition.metadata.unwrap_or_default());
                offsets.insert(
                    (topic.name.clone(), partition.partition_index),
                    check(partition.error_code, None).map(|()| committed),
                );
            }
        }
        Ok(offsets)
    }

    /// Commits offsets outside a transaction.
    ///
    /// # Errors
    /// The coordinator is unavailable, or the member has lost these partitions.
    pub async fn commit(
        &mut self,
        member: &Membership,
        offsets: &[(Place, Committed)],
    ) -> Result<(), ClientError> {
        let request = commit_request(member, commits(offsets));
        let response =
            self.0.ask(UpTo(ApiKey::OffsetCommit, 9), &request, self.0.within(), commit_error).await?;
        check(commit_error(&response), None)
    }
}
