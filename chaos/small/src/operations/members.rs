//! The single member of a group, in either protocol, and the requests that a coordinator must refuse.

use std::time::Duration;

use bytes::Bytes;
use ottla_client::{ErrorCode, Str};
use ottla_net::messages::{
    ApiKey,
    generated::{
        consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse},
        join_group::{JoinGroupRequest, JoinGroupResponse, request::JoinGroupRequestProtocol},
        leave_group::{LeaveGroupRequest, LeaveGroupResponse, request::MemberIdentity},
        sync_group::{SyncGroupRequest, SyncGroupResponse, request::SyncGroupRequestAssignment},
    },
};

use crate::{
    Checked,
    session::Session,
    shape::TOPIC,
    wire::{Call, RECOVERY_MAX, Reply, To},
};

/// Version 0 of a classic consumer's subscription to the topic.
const SUBSCRIPTION: &[u8] = b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff";
const ASSIGNMENT: &[u8] = b"any bytes";
const INSTANCE: &str = "instance";

pub(super) struct Member {
    pub(super) id: Str,
    pub(super) epoch: i32,
    pub(super) is_classic: bool,
    group: &'static str,
    instance: Option<Str>,
}

async fn heartbeat(
    session: &mut Session<'_>,
    request: ConsumerGroupHeartbeatRequest,
) -> Checked<Reply<ConsumerGroupHeartbeatResponse>> {
    let code = |response: &ConsumerGroupHeartbeatResponse| response.error_code;
    session.wire.ask(To::GroupCoordinator, &Call(ApiKey::ConsumerGroupHeartbeat, 1, request, code)).await
}

async fn join_group(
    session: &mut Session<'_>,
    request: JoinGroupRequest,
) -> Checked<Reply<JoinGroupResponse>> {
    let code = |response: &JoinGroupResponse| response.error_code;
    session.wire.ask(To::GroupCoordinator, &Call(ApiKey::JoinGroup, 9, request, code)).await
}

fn first_heartbeat(group: &'static str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: group.into(),
        member_id: "member".into(),
        member_epoch: 0,
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    }
}

/// The member is static, so that a repeated request does not add a second one.
fn first_join(group: &'static str) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: group.into(),
        session_timeout_ms: 60_000,
        rebalance_timeout_ms: 100,
        group_instance_id: Some(INSTANCE.into()),
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".into(),
            metadata: Bytes::from_static(SUBSCRIPTION),
        }],
        ..Default::default()
    }
}

impl Member {
    /// Joins with the consumer protocol, by the topic's name or by a pattern, and waits until it has all partitions.
    pub(super) async fn join(session: &mut Session<'_>, group: &'static str) -> Checked<Member> {
        let mut request = first_heartbeat(group);
        request.instance_id = session.one_in(3).then(|| INSTANCE.into());
        if session.one_in(3) {
            (request.subscribed_topic_names, request.subscribed_topic_regex) = (None, Some("[t-u]".into()));
        }
        let deadline = session.world.elapsed() + RECOVERY_MAX;
        loop {
            let reply = heartbeat(session, request.clone()).await?;
            if reply.is_retry && reply.code == ErrorCode::UnreleasedInstanceId {
                // The first attempt has taken the instance. As in Kafka, even its owner must leave before it joins again.
                heartbeat(session, ConsumerGroupHeartbeatRequest { member_epoch: -1, ..request.clone() })
                    .await?;
                continue;
            }
            let told = reply.expect(ErrorCode::None, "a heartbeat")?.response;
            let assignment = told.assignment.ok_or("WRONG RESPONSE: a full heartbeat gets no assignment")?;
            let assigned =
                assignment.topic_partitions.iter().map(|topic| topic.partitions.len()).sum::<usize>();
            request.member_epoch = told.member_epoch;
            if assigned == session.shape.partitions as usize {
                return Ok(Member {
                    id: request.member_id,
                    epoch: told.member_epoch,
                    is_classic: false,
                    group,
                    instance: request.instance_id,
                });
            } else if session.world.elapsed() > deadline {
                return Err(format!("UNSTABLE: the only member of {group} gets {assigned} partitions"));
            }
            session.world.sleep(Duration::from_millis(50)).await;
        }
    }

    /// The same with the classic protocol. Returns `None` if a new coordinator has interrupted it: it is then no member.
    pub(super) async fn join_classic(
        session: &mut Session<'_>,
        group: &'static str,
    ) -> Checked<Option<Member>> {
        let joined =
            join_group(session, first_join(group)).await?.expect(ErrorCode::None, "JoinGroup")?.response;
        let member = Member {
            id: joined.member_id,
            epoch: joined.generation_id,
            is_classic: true,
            group,
            instance: Some(INSTANCE.into()),
        };
        let request = SyncGroupRequest {
            group_id: group.into(),
            generation_id: member.epoch,
            member_id: member.id.clone(),
            group_instance_id: member.instance.clone(),
            assignments: vec![SyncGroupRequestAssignment {
                member_id: member.id.clone(),
                assignment: Bytes::from_static(ASSIGNMENT),
            }],
            ..Default::default()
        };
        let call = Call(ApiKey::SyncGroup, 4, request, |response: &SyncGroupResponse| response.error_code);
        let reply = session.wire.ask(To::GroupCoordinator, &call).await?;
        if reply.code != ErrorCode::None && !session.wire.is_calm() {
            return member.leave(session).await.map(|()| None);
        }
        let is_assigned = reply.expect(ErrorCode::None, "SyncGroup")?.response.assignment == ASSIGNMENT;
        if is_assigned && joined.leader == member.id {
            Ok(Some(member))
        } else {
            Err("WRONG RESPONSE: the only member does not lead, or gets another assignment".into())
        }
    }

    pub(super) async fn leave(self, session: &mut Session<'_>) -> Checked {
        let code = if self.is_classic {
            let members = vec![MemberIdentity { group_instance_id: self.instance, ..Default::default() }];
            let request = LeaveGroupRequest { group_id: self.group.into(), members, ..Default::default() };
            let code = |response: &LeaveGroupResponse| {
                response.members.first().map_or(response.error_code, |member| member.error_code)
            };
            session.wire.ask(To::GroupCoordinator, &Call(ApiKey::LeaveGroup, 5, request, code)).await?.code
        } else {
            let request = ConsumerGroupHeartbeatRequest {
                group_id: self.group.into(),
                member_id: self.id,
                member_epoch: -1,
                instance_id: self.instance,
                rebalance_timeout_ms: -1,
                ..Default::default()
            };
            heartbeat(session, request).await?.code
        };
        let is_gone = code == ErrorCode::None || !session.wire.is_calm();
        if is_gone { Ok(()) } else { Err(format!("WRONG RESPONSE: a member that leaves gets {code}")) }
    }
}

/// Sends a request to join that has one mistake.
pub(super) async fn join_wrongly(session: &mut Session<'_>, group: &'static str) -> Checked {
    type Mistake<T> = (&'static str, fn(&mut T), ErrorCode);
    const OF_HEARTBEATS: [Mistake<ConsumerGroupHeartbeatRequest>; 8] = [
        ("no group", |request| request.group_id = "".into(), ErrorCode::InvalidRequest),
        ("no member id", |request| request.member_id = "".into(), ErrorCode::InvalidRequest),
        ("an empty instance id", |request| request.instance_id = Some("".into()), ErrorCode::InvalidRequest),
        ("no rebalance timeout", |request| request.rebalance_timeout_ms = -1, ErrorCode::InvalidRequest),
        ("no subscription", |request| request.subscribed_topic_names = None, ErrorCode::InvalidRequest),
        ("no list of partitions", |request| request.topic_partitions = None, ErrorCode::InvalidRequest),
        (
            "an unknown assignor",
            |request| request.server_assignor = Some("none".into()),
            ErrorCode::UnsupportedAssignor,
        ),
        (
            "an invalid pattern",
            |request| request.subscribed_topic_regex = Some("[".into()),
            ErrorCode::InvalidRegularExpression,
        ),
    ];
    const OF_JOINS: [Mistake<JoinGroupRequest>; 5] = [
        ("no group", |request| request.group_id = "".into(), ErrorCode::InvalidGroupId),
        ("a short session", |request| request.session_timeout_ms = 5_999, ErrorCode::InvalidSessionTimeout),
        (
            "a long session",
            |request| request.session_timeout_ms = 1_800_001,
            ErrorCode::InvalidSessionTimeout,
        ),
        ("no protocol", |request| request.protocols.clear(), ErrorCode::InconsistentGroupProtocol),
        ("an unknown member", |request| request.member_id = "nobody".into(), ErrorCode::UnknownMemberId),
    ];
    for _ in 0..3 {
        let ((what, change, code), mut request) = (session.pick(&OF_HEARTBEATS), first_heartbeat(group));
        change(&mut request);
        heartbeat(session, request).await?.expect(code, &format!("a heartbeat with {what}"))?;
        let ((what, change, code), mut request) = (session.pick(&OF_JOINS), first_join(group));
        change(&mut request);
        join_group(session, request).await?.expect(code, &format!("a JoinGroup with {what}"))?;
    }
    Ok(())
}
