//! A member that changes its protocol and subscription, abandons requests, and sometimes claims a wrong identity.
//!
//! It checks nothing itself. The coordinator's responses and its state are compared with its log, as for any group.

use std::{sync::Arc, time::Duration};

use ottla_client::{Client, ClientError, ErrorCode, Str, assignor, check, connection::Connection};
use ottla_core::env::{Env, until};
use ottla_net::messages::{
    ApiKey,
    generated::{
        consumer_group_heartbeat::{
            ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, request::TopicPartitions,
        },
        heartbeat::{HeartbeatRequest, HeartbeatResponse},
        join_group::{JoinGroupRequest, JoinGroupResponse, request::JoinGroupRequestProtocol},
        leave_group::{LeaveGroupRequest, LeaveGroupResponse, request::MemberIdentity},
        offset_commit::{
            OffsetCommitRequest, OffsetCommitResponse,
            request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        },
        sync_group::{SyncGroupRequest, SyncGroupResponse, request::SyncGroupRequestAssignment},
    },
};
use ottla_sim::SimEnv;

use super::{GROUP, pause, pick, random_below};
use crate::workloads::target::TOPIC;

/// The group instance ids. There are few, so that static members replace each other.
const INSTANCES: [Option<&str>; 4] = [None, None, Some("one"), Some("two")];
const TIMEOUT_MS: i32 = 1_000;

#[derive(Clone, Default)]
struct Identity {
    id: Str,
    instance: Option<Str>,
    /// The generation or epoch; 0 while it has to join.
    epoch: i32,
}

struct Member {
    client: Client<SimEnv>,
    coordinator: Option<Arc<Connection<SimEnv>>>,
    own: Identity,
    is_classic: bool,
    owned: Vec<TopicPartitions>,
}

pub(super) async fn run(client: Client<SimEnv>) {
    let env = client.env().clone();
    let mut member =
        Member { client, coordinator: None, own: Identity::default(), is_classic: true, owned: Vec::new() };
    loop {
        pause(&env).await;
        if random_below(&env, 12) == 0 {
            member.own = Identity { instance: pick(&env, &INSTANCES).map(Str::from), ..Identity::default() };
            member.is_classic ^= random_below(&env, 3) == 0;
        }
        let timeout = Duration::from_millis(member.mostly(3_000, &[5, 100]));
        match until(env.sleep(timeout), Box::pin(member.step())).await {
            Some(Ok(())) => {}
            Some(Err(ClientError::Broker(code, _))) if code != ErrorCode::NotCoordinator => {
                if matches!(code, ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId)
                    && random_below(&env, 2) == 0
                {
                    member.own.id = Str::new();
                }
                if random_below(&env, 2) == 0 {
                    member.own.epoch = 0;
                }
            }
            Some(Err(_)) | None => member.coordinator.take().iter().for_each(|old| old.close()),
        }
    }
}

impl Member {
    fn mostly<T: Copy>(&self, usual: T, others: &[T]) -> T {
        if random_below(self.client.env(), 8) == 0 { pick(self.client.env(), others) } else { usual }
    }

    /// Returns the identity to send in a request, which is sometimes wrong.
    fn claim(&self) -> Identity {
        let (env, mut who) = (self.client.env(), self.own.clone());
        match random_below(env, 20) {
            0 => who.id = pick(env, &["", "unknown"]).into(),
            1 => who.instance = pick(env, &INSTANCES).map(Str::from),
            2 | 3 => who.epoch += pick(env, &[-1, 1]),
            4 => who = Identity { epoch: -1, ..Identity::default() },
            _ => {}
        }
        who
    }

    async fn step(&mut self) -> Result<(), ClientError> {
        let to = match &self.coordinator {
            Some(known) => known.clone(),
            None => self.client.connection_to(&self.client.find_coordinator(GROUP).await?).await?,
        };
        self.coordinator = Some(to.clone());
        let (kind, is_classic) = (random_below(self.client.env(), 24), self.mostly(self.is_classic, &[true]));
        match kind {
            0 => self.client.delete_group(GROUP).await,
            1 => self.client.delete_offsets(GROUP, &[(TOPIC.to_owned(), 0)]).await,
            2 => self.client.describe_group(GROUP).await.map(drop),
            3 => self.leave(&to).await,
            4..=8 => self.commit(&to).await,
            _ if !is_classic => self.consumer_heartbeat(&to).await,
            9 | 10 => self.sync(&to, None).await,
            _ if kind == 11 || self.own.epoch <= 0 && kind != 12 => self.join(&to).await,
            _ => self.heartbeat(&to).await,
        }
    }

    async fn join(&mut self, to: &Connection<SimEnv>) -> Result<(), ClientError> {
        let who = self.claim();
        let protocol = JoinGroupRequestProtocol {
            name: self.mostly("range", &["other"]).into(),
            metadata: assignor::subscription(&[self.mostly(TOPIC, &["absent"]).to_owned()]),
        };
        let version = if who.instance.is_some() { self.mostly(9, &[5]) } else { self.mostly(9, &[3]) };
        let request = JoinGroupRequest {
            group_id: GROUP.into(),
            session_timeout_ms: self.mostly(2 * TIMEOUT_MS, &[1, TIMEOUT_MS]),
            rebalance_timeout_ms: TIMEOUT_MS,
            member_id: who.id,
            group_instance_id: who.instance,
            protocol_type: self.mostly("consumer", &["", "other"]).into(),
            protocols: vec![protocol],
            reason: None,
        };
        let response: JoinGroupResponse = to.call_version(ApiKey::JoinGroup, version, &request).await?;
        if [0, ErrorCode::MemberIdRequired.code()].contains(&response.error_code) {
            (self.own.id, self.own.epoch) = (response.member_id, response.generation_id.max(0));
        }
        check(response.error_code, None)?;
        self.sync(to, response.members.last().map(|member| member.member_id.clone())).await
    }

    /// Sends `SyncGroup`. As the group's leader, the member assigns the first partition to `owner`.
    async fn sync(&self, to: &Connection<SimEnv>, owner: Option<Str>) -> Result<(), ClientError> {
        let (who, assignment) = (self.claim(), assignor::assignment(&[(TOPIC.to_owned(), vec![0])].into()));
        let request = SyncGroupRequest {
            group_id: GROUP.into(),
            generation_id: who.epoch,
            member_id: who.id,
            group_instance_id: who.instance,
            protocol_type: Some(self.mostly("consumer", &["other"]).into()),
            protocol_name: Some(self.mostly("range", &["other"]).into()),
            assignments: Vec::from_iter(
                owner.map(|member_id| SyncGroupRequestAssignment { member_id, assignment }),
            ),
        };
        let response: SyncGroupResponse = to.call(ApiKey::SyncGroup, &request).await?;
        check(response.error_code, None)
    }

    async fn heartbeat(&self, to: &Connection<SimEnv>) -> Result<(), ClientError> {
        let Identity { id: member_id, instance: group_instance_id, epoch: generation_id } = self.claim();
        let request =
            HeartbeatRequest { group_id: GROUP.into(), generation_id, member_id, group_instance_id };
        let response: HeartbeatResponse = to.call(ApiKey::Heartbeat, &request).await?;
        check(response.error_code, None)
    }

    async fn leave(&self, to: &Connection<SimEnv>) -> Result<(), ClientError> {
        let who = self.claim();
        let members =
            vec![MemberIdentity { member_id: who.id, group_instance_id: who.instance, reason: None }];
        let request = LeaveGroupRequest { group_id: GROUP.into(), members, ..Default::default() };
        let response: LeaveGroupResponse = to.call(ApiKey::LeaveGroup, &request).await?;
        check(response.error_code, None)
    }

    async fn commit(&self, to: &Connection<SimEnv>) -> Result<(), ClientError> {
        let who = self.claim();
        let partition = OffsetCommitRequestPartition {
            // The checks find a commit in the log by its offset.
            committed_offset: random_below(self.client.env(), 1 << 40) as i64,
            committed_metadata: Some("x".repeat(self.mostly(0, &[5_000])).as_str().into()),
            ..Default::default()
        };
        let version = if who.instance.is_some() { self.mostly(9, &[8]) } else { self.mostly(9, &[2]) };
        let request = OffsetCommitRequest {
            group_id: GROUP.into(),
            generation_id_or_member_epoch: who.epoch,
            member_id: who.id,
            group_instance_id: who.instance,
            retention_time_ms: if version == 2 { 500 } else { -1 },
            topics: vec![OffsetCommitRequestTopic {
                name: TOPIC.into(),
                partitions: vec![partition],
                ..Default::default()
            }],
        };
        let response: OffsetCommitResponse = to.call_version(ApiKey::OffsetCommit, version, &request).await?;
        response.topics.iter().flat_map(|topic| &topic.partitions).try_for_each(|p| check(p.error_code, None))
    }

    async fn consumer_heartbeat(&mut self, to: &Connection<SimEnv>) -> Result<(), ClientError> {
        if self.own.id.is_empty() {
            self.own.id = format!("{:x}", self.client.env().random_u64()).as_str().into();
        }
        let who = self.claim();
        let is_full = who.epoch == 0 || self.mostly(false, &[true]);
        let owned = if who.epoch == 0 { Vec::new() } else { self.owned.clone() };
        let request = ConsumerGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: who.id,
            member_epoch: self.mostly(who.epoch, &[-1, -2]),
            instance_id: who.instance,
            rack_id: self.mostly(None, &[Some("rack")]).map(Str::from),
            rebalance_timeout_ms: if is_full { TIMEOUT_MS } else { -1 },
            subscribed_topic_names: is_full
                .then(|| vec![pick(self.client.env(), &[TOPIC, TOPIC, "absent"]).into()]),
            subscribed_topic_regex: self.mostly(None, &[Some(""), Some("["), Some("[hs].*")]).map(Str::from),
            server_assignor: self
                .mostly(None, &[Some("range"), Some("uniform"), Some("other")])
                .map(Str::from),
            topic_partitions: self.mostly(true, &[false]).then_some(owned),
        };
        let response: ConsumerGroupHeartbeatResponse =
            to.call(ApiKey::ConsumerGroupHeartbeat, &request).await?;
        check(response.error_code, None)?;
        self.own.epoch = response.member_epoch.max(0);
        if let Some(assigned) = response.assignment.filter(|_| self.mostly(true, &[false])) {
            let topics = assigned.topic_partitions.into_iter();
            self.owned = topics
                .map(|topic| TopicPartitions { topic_id: topic.topic_id, partitions: topic.partitions })
                .collect();
        }
        Ok(())
    }
}
