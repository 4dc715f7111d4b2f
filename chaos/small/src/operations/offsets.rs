//! Committed offsets, which the broker writes to a log of its own: commits, deletions, and their refusals.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{ErrorCode, Str};
use ottla_net::messages::{
    ApiKey,
    generated::{
        delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse},
        offset_commit::{
            OffsetCommitRequest, OffsetCommitResponse,
            request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        },
        offset_delete::{
            OffsetDeleteRequest, OffsetDeleteResponse,
            request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
        },
        offset_fetch::{OffsetFetchRequest, OffsetFetchResponse, request::OffsetFetchRequestTopic},
        txn_offset_commit::{
            TxnOffsetCommitRequest, TxnOffsetCommitResponse,
            request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
        },
    },
};

use super::{
    members::{Member, join_wrongly},
    producers::Producer,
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
/// The id and the epoch of a client that is no member.
const NO_MEMBER: (&str, i32) = ("", -1);

/// By partition, the offset and its metadata.
type Offsets = BTreeMap<i32, (i64, Str)>;

async fn commit(
    session: &mut Session<'_>,
    group: &'static str,
    (member, epoch): (&str, i32),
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
        member_id: member.to_owned().into(),
        topics: vec![topic],
        ..Default::default()
    };
    let code = |response: &OffsetCommitResponse| response.topics[0].partitions[0].error_code;
    session.wire.ask(To::GroupCoordinator, &Call(ApiKey::OffsetCommit, 9, request, code)).await
}

fn fetch_call(request: OffsetFetchRequest) -> Call<OffsetFetchRequest, OffsetFetchResponse> {
    Call(ApiKey::OffsetFetch, 7, request, |response| {
        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.map(|partition| partition.error_code).fold(response.error_code, i16::max)
    })
}

async fn fetch(session: &mut Session<'_>, group: &'static str) -> Checked<Offsets> {
    let request = OffsetFetchRequest {
        group_id: group.into(),
        topics: None,
        require_stable: true,
        ..Default::default()
    };
    let call = fetch_call(request);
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

/// Commits as a member. Meanwhile nobody else can commit, or delete the group or its offsets.
async fn commit_as(
    session: &mut Session<'_>,
    member: &Member,
    group: &'static str,
    offsets: &Offsets,
) -> Checked {
    let stale = if member.is_classic { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch };
    delete_offset(session, group, 0)
        .await?
        .expect(ErrorCode::GroupSubscribedToTopic, "the deletion of a member's offset")?;
    delete_group(session, group)
        .await?
        .expect(ErrorCode::NonEmptyGroup, "the deletion of a member's group")?;
    let other = any_offset(session, "other");
    for (who, code, what) in [
        (NO_MEMBER, ErrorCode::UnknownMemberId, "a commit beside a member"),
        (("nobody", member.epoch), ErrorCode::UnknownMemberId, "an unknown member's commit"),
        ((&member.id, member.epoch + 5), stale, "a commit in a later epoch"),
    ] {
        commit(session, group, who, &other).await?.expect(code, what)?;
    }
    commit(session, group, (&member.id, member.epoch), offsets)
        .await?
        .expect(ErrorCode::None, "a member's commit")
        .map(drop)
}

/// Sends offsets in a transaction, during which they are not stable. Returns whether it has committed it.
async fn commit_in_transaction(
    session: &mut Session<'_>,
    group: &'static str,
    offsets: &Offsets,
) -> Checked<bool> {
    let mut producer = Producer::init(session, Some("committer".into())).await?;
    let partition = |(index, (offset, metadata)): (&i32, &(i64, Str))| TxnOffsetCommitRequestPartition {
        partition_index: *index,
        committed_offset: *offset,
        committed_leader_epoch: -1,
        committed_metadata: Some(metadata.clone()),
    };
    let request = TxnOffsetCommitRequest {
        transactional_id: producer.transactional_id.clone().unwrap_or_default(),
        group_id: group.into(),
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        generation_id_or_member_epoch: NO_MEMBER.1,
        topics: vec![TxnOffsetCommitRequestTopic {
            name: TOPIC.into(),
            partitions: offsets.iter().map(partition).collect(),
        }],
        ..Default::default()
    };
    let code = |response: &TxnOffsetCommitResponse| response.topics[0].partitions[0].error_code;
    session.wire.succeed(To::GroupCoordinator, &Call(ApiKey::TxnOffsetCommit, 5, request, code)).await?;
    let topics = Some(vec![OffsetFetchRequestTopic {
        name: TOPIC.into(),
        partition_indexes: offsets.keys().copied().collect(),
    }]);
    let request =
        OffsetFetchRequest { group_id: group.into(), topics, require_stable: true, ..Default::default() };
    if session
        .wire
        .try_once(To::GroupCoordinator, &fetch_call(request.clone()))
        .await
        .is_some_and(|reply| reply.code == ErrorCode::None)
    {
        return Err(format!("NOT STABLE: a stable read of the group {group} succeeds during a transaction"));
    }
    let committed = session.one_in(2);
    producer.end_transaction(session, committed).await?;
    session.wire.succeed(To::GroupCoordinator, &fetch_call(request)).await?;
    Ok(committed)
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
        match session.between(0, 13) {
            0 => {
                let offsets = any_offset(session, "123456789");
                commit(session, group, NO_MEMBER, &offsets)
                    .await?
                    .expect(ErrorCode::OffsetMetadataTooLarge, "long metadata")?;
            }
            1 if is_full => {
                commit(session, "third", NO_MEMBER, &offsets)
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
            4..=6 => {
                let member = match session.one_in(2) {
                    true => Member::join_classic(session, group).await?,
                    false => Some(Member::join(session, group).await?),
                };
                if let Some(member) = member {
                    commit_as(session, &member, group, &offsets).await?;
                    stored.extend(offsets);
                    member.leave(session).await?;
                }
            }
            7 => join_wrongly(session, group).await?,
            8 | 9 => {
                if commit_in_transaction(session, group, &offsets).await? {
                    stored.extend(offsets);
                }
            }
            _ => {
                commit(session, group, NO_MEMBER, &offsets).await?.expect(ErrorCode::None, "a commit")?;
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
