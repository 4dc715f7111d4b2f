//! Committed offsets, which the broker writes to a log of its own: commits, deletions, and their refusals.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{ErrorCode, Str};
use ottla_net::messages::{
    ApiKey,
    generated::{
        consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse},
        delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse},
        offset_commit::{
            OffsetCommitRequest, OffsetCommitResponse,
            request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        },
        offset_delete::{
            OffsetDeleteRequest, OffsetDeleteResponse,
            request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
        },
        offset_fetch::{OffsetFetchRequest, OffsetFetchResponse},
    },
};

use crate::{
    Checked,
    checks::converge,
    session::Session,
    shape::TOPIC,
    wire::{Call, RECOVERY_MAX, Reply, To},
};

/// As many as `ottla.groups.max` allows.
const GROUPS: [&str; 2] = ["first", "second"];
const MEMBER: &str = "member";
/// The epoch of a client that is no member.
const NO_EPOCH: i32 = -1;

/// By partition, the offset and its metadata.
type Offsets = BTreeMap<i32, (i64, Str)>;

async fn commit(
    session: &mut Session<'_>,
    group: &'static str,
    epoch: i32,
    offsets: &Offsets,
) -> Checked<Reply<OffsetCommitResponse>> {
    let partition = |(index, (offset, metadata)): (&i32, &(i64, Str))| OffsetCommitRequestPartition {
        partition_index: *index,
        committed_offset: *offset,
        committed_leader_epoch: -1,
        committed_metadata: Some(metadata.clone()),
    };
    let topic = OffsetCommitRequestTopic {
        name: TOPIC.into(),
        partitions: offsets.iter().map(partition).collect(),
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: epoch,
        member_id: if epoch == NO_EPOCH { "" } else { MEMBER }.into(),
        topics: vec![topic],
        ..Default::default()
    };
    let code = |response: &OffsetCommitResponse| response.topics[0].partitions[0].error_code;
    session.wire.ask(To::GroupCoordinator, &Call(ApiKey::OffsetCommit, 9, request, code)).await
}

async fn fetch(session: &mut Session<'_>, group: &'static str) -> Checked<Offsets> {
    let request = OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
    let call = Call(ApiKey::OffsetFetch, 7, request, |response: &OffsetFetchResponse| response.error_code);
    let partitions = session
        .wire
        .succeed(To::GroupCoordinator, &call)
        .await?
        .response
        .topics
        .into_iter()
        .flat_map(|topic| topic.partitions);
    Ok(partitions
        .map(|told| (told.partition_index, (told.committed_offset, told.metadata.unwrap_or_default())))
        .collect())
}

async fn delete_offset(
    session: &mut Session<'_>,
    group: &'static str,
    index: i32,
) -> Checked<Reply<OffsetDeleteResponse>> {
    let partitions = vec![OffsetDeleteRequestPartition { partition_index: index }];
    let request = OffsetDeleteRequest {
        group_id: group.into(),
        topics: vec![OffsetDeleteRequestTopic { name: TOPIC.into(), partitions }],
    };
    let code = |response: &OffsetDeleteResponse| {
        response.topics.first().map_or(response.error_code, |topic| topic.partitions[0].error_code)
    };
    session.wire.ask(To::GroupCoordinator, &Call(ApiKey::OffsetDelete, 0, request, code)).await
}

async fn delete_group(
    session: &mut Session<'_>,
    group: &'static str,
) -> Checked<Reply<DeleteGroupsResponse>> {
    let request = DeleteGroupsRequest { groups_names: vec![group.into()] };
    let code = |response: &DeleteGroupsResponse| response.results[0].error_code;
    session.wire.ask(To::GroupCoordinator, &Call(ApiKey::DeleteGroups, 2, request, code)).await
}

/// The epoch 0 joins, and -1 leaves.
async fn heartbeat(
    session: &mut Session<'_>,
    group: &'static str,
    epoch: i32,
) -> Checked<Reply<ConsumerGroupHeartbeatResponse>> {
    let joins = epoch == 0;
    let request = ConsumerGroupHeartbeatRequest {
        group_id: group.into(),
        member_id: MEMBER.into(),
        member_epoch: epoch,
        rebalance_timeout_ms: if joins { 60_000 } else { -1 },
        subscribed_topic_names: joins.then(|| vec![TOPIC.into()]),
        topic_partitions: joins.then(Vec::new),
        ..Default::default()
    };
    let code = |response: &ConsumerGroupHeartbeatResponse| response.error_code;
    session.wire.ask(To::GroupCoordinator, &Call(ApiKey::ConsumerGroupHeartbeat, 1, request, code)).await
}

/// A restore lowers an offset beyond the end of its log, so none is.
fn any_offset(session: &mut Session<'_>, metadata: &'static str) -> Offsets {
    let index = session.any_partition();
    let end = session.expected(index).end();
    [(index, (session.between(0, end), metadata.into()))].into()
}

/// The offsets of the groups that have been used.
#[derive(Default)]
pub(super) struct Groups(BTreeMap<&'static str, Offsets>);

impl Groups {
    pub(super) async fn operate(&mut self, session: &mut Session<'_>) -> Checked {
        let group = session.pick(&GROUPS);
        let is_full = GROUPS.iter().all(|group| self.0.get(group).is_some_and(|offsets| !offsets.is_empty()));
        let stored = self.0.entry(group).or_default();
        let metadata = session.pick(&["", "12345678", "üüüüüüüü"]);
        let offsets = any_offset(session, metadata);
        // A deletion that is repeated may find the group gone.
        let expect_deleted = |code: ErrorCode, may_be_gone: bool| match code {
            ErrorCode::None => Ok(()),
            ErrorCode::GroupIdNotFound if may_be_gone => Ok(()),
            code => Err(format!("WRONG RESPONSE: a deletion in the group {group} gets {code}")),
        };
        match session.between(0, 9) {
            0 => {
                let offsets = any_offset(session, "123456789");
                commit(session, group, NO_EPOCH, &offsets)
                    .await?
                    .expect(ErrorCode::OffsetMetadataTooLarge, "long metadata")?;
            }
            1 if is_full => {
                commit(session, "third", NO_EPOCH, &offsets)
                    .await?
                    .expect(ErrorCode::PolicyViolation, "a group too many")?;
            }
            2 => {
                let index = session.any_partition();
                let reply = delete_offset(session, group, index).await?;
                expect_deleted(reply.code, reply.is_retry || stored.is_empty())?;
                stored.remove(&index);
            }
            3 => {
                let reply = delete_group(session, group).await?;
                expect_deleted(reply.code, reply.is_retry || stored.is_empty())?;
                stored.clear();
            }
            4 | 5 => {
                let epoch = heartbeat(session, group, 0)
                    .await?
                    .expect(ErrorCode::None, "a new member")?
                    .response
                    .member_epoch;
                delete_offset(session, group, 0)
                    .await?
                    .expect(ErrorCode::GroupSubscribedToTopic, "the deletion of a member's offset")?;
                delete_group(session, group)
                    .await?
                    .expect(ErrorCode::NonEmptyGroup, "the deletion of a member's group")?;
                commit(session, group, NO_EPOCH, &offsets)
                    .await?
                    .expect(ErrorCode::UnknownMemberId, "a commit beside a member")?;
                commit(session, group, epoch + 5, &offsets)
                    .await?
                    .expect(ErrorCode::StaleMemberEpoch, "a commit in a later epoch")?;
                commit(session, group, epoch, &offsets)
                    .await?
                    .expect(ErrorCode::None, "a member's commit")?;
                stored.extend(offsets);
                let left = heartbeat(session, group, -1).await?;
                if !left.is_retry {
                    left.expect(ErrorCode::None, "a member that leaves")?;
                }
            }
            _ => {
                commit(session, group, NO_EPOCH, &offsets).await?.expect(ErrorCode::None, "a commit")?;
                stored.extend(offsets);
            }
        }
        // An attempt that has timed out must not take effect after the next operation.
        if !session.wire.is_calm() {
            converge(session).await?;
        }
        self.check_all(session).await
    }

    pub(super) async fn check_all(&self, session: &mut Session<'_>) -> Checked {
        for (group, stored) in &self.0 {
            let told = fetch(session, group).await?;
            if told != *stored {
                return Err(format!(
                    "COMMIT LOST: the group {group} has the offsets {told:?} instead of {stored:?}"
                ));
            }
        }
        Ok(())
    }

    /// The offsets of a deleted topic disappear.
    pub(super) async fn await_deletion(&mut self, session: &mut Session<'_>) -> Checked {
        let deadline = session.world.elapsed() + RECOVERY_MAX;
        self.0.values_mut().for_each(Offsets::clear);
        while let Err(violation) = self.check_all(session).await {
            if session.world.elapsed() > deadline {
                return Err(violation.replace("COMMIT LOST", "NOT DELETED"));
            }
            session.world.sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }
}
