//! A member of the classic protocol: it joins, the leader assigns, all sync (KIP-62, KIP-345).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::{collect::CollectTree, env::Env, errors::ErrorCode, types::Mono};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            heartbeat::{HeartbeatRequest, HeartbeatResponse},
            join_group::{JoinGroupRequest, JoinGroupResponse, request::JoinGroupRequestProtocol},
            leave_group::{LeaveGroupRequest, LeaveGroupResponse, request::MemberIdentity},
            sync_group::{SyncGroupRequest, SyncGroupResponse, request::SyncGroupRequestAssignment},
        },
    },
    wire::Str,
};

use super::{
    Change, GroupConfig, GroupConsumer, Protocol,
    standing::{Beaten, Standing},
};
use crate::{
    Client, ClientError,
    api::UpTo,
    assignor::{self, Assignor, Partitions, less},
    check,
    coordinator::Coordinator,
    metadata::about,
    outlined::outlined,
};

const JOIN: UpTo = UpTo(ApiKey::JoinGroup, 9);
const SYNC: UpTo = UpTo(ApiKey::SyncGroup, 5);
const HEARTBEAT: UpTo = UpTo(ApiKey::Heartbeat, 4);
/// How long the leader waits for a topic that is not there, or a broker that does not answer.
const LOOK_SOON: Duration = Duration::from_secs(1);
const LEAVE: UpTo = UpTo(ApiKey::LeaveGroup, 5);

impl<E: Env> GroupConsumer<E> {
    /// Joins if it is in no generation; beats if it is time to.
    pub(super) async fn keep_up_classic(&mut self) -> Result<(), ClientError> {
        if self.config.topics.is_empty() {
            return Err(ClientError::Misuse(match &self.config.pattern {
                Some(_) => {
                    "pattern: only Protocol::Consumer supports subscribing by regular expression".into()
                }
                None => "topics: subscribe to at least one topic".into(),
            }));
        }
        if self.is_told_to_rejoin {
            self.told(ErrorCode::RebalanceInProgress).await;
        }
        if self.is_in && self.is_beat_due() {
            self.beat().await?;
        }
        if self.is_in && self.shared.as_ref().is_some_and(|shared| shared.look_at <= self.client.env().now())
        {
            self.look_for_partitions().await;
        }
        if !self.is_in {
            self.take_place().await?;
        }
        if let Some(share) = self.share.clone()
            && let Some(changed) = self.change_to(&share).await
        {
            self.share = None;
            // The rest goes to its next owners once all have joined again.
            self.is_told_to_rejoin = changed.has_less || self.joins_again;
        }
        Ok(())
    }

    /// The leader joins again where there are other partitions than it has shared out.
    async fn look_for_partitions(&mut self) {
        let Some(shared) = &mut self.shared else { return };
        // A leader that cannot ask now asks again soon.
        let now = partitions(&self.client, shared.counts.keys()).await.ok();
        shared.look_at = self.client.env().now() + now.as_ref().map_or(LOOK_SOON, look_again);
        if now.is_some_and(|now| now != shared.counts) {
            self.told(ErrorCode::RebalanceInProgress).await;
        }
    }

    async fn beat(&mut self) -> Result<(), ClientError> {
        let told = check(self.heartbeat().await?, None);
        if let Err(ClientError::Broker(code, _)) = &told {
            self.told(*code).await;
        }
        told
    }

    /// The code that the coordinator answers.
    async fn heartbeat(&mut self) -> Result<i16, ClientError> {
        let code = heartbeat(&mut self.coordinator, &self.config, &self.member, self.generation).await?;
        self.beats_in(self.config.heartbeat_interval);
        Ok(code)
    }

    /// The coordinator has refused: what is to be done before the next try.
    async fn told(&mut self, code: ErrorCode) {
        match code {
            ErrorCode::RebalanceInProgress if self.is_cooperative() => self.step_out(),
            ErrorCode::RebalanceInProgress => {
                // Still a member: what was done can be committed before others go on from there.
                let assigned = self.assigned.clone();
                // The next poll goes on with it if this one is dropped.
                self.is_told_to_rejoin = true;
                self.commit_before_revocation(&assigned).await;
                self.give_up(true);
            }
            code => self.lost(code),
        }
    }

    /// Joins, shares out if it leads, and learns what it has. A poll that was dropped on the way is taken up where it was.
    pub(super) async fn take_place(&mut self) -> Result<(), ClientError> {
        outlined(async move {
            let joined = match self.joined.take() {
                Some(joined) => joined,
                None => self.ask_to_join().await?,
            };
            self.joined = Some(joined.clone());
            // The assignment is computed only once, because a poll that was dropped may have sent it already.
            if joined.leader == joined.member_id && self.shared.is_none() {
                let chosen = joined.protocol_name.as_deref().and_then(Assignor::by_name);
                let shared = share_out(&self.client, chosen.unwrap_or(self.config.assignor), &joined).await;
                let (mut assignments, mut counts) = shared.inspect_err(|_| self.joined = None)?;
                let mut pause = look_again(&counts);
                // A static leader that came back leaves the assignment as it is (KIP-814). Partitions may have been added meanwhile.
                if joined.skip_assignment {
                    assignments.clear();
                    let assigned = assigned_counts(&self.client, &self.config.group, counts.keys()).await;
                    if assigned != counts {
                        (counts, pause) = (assigned, Duration::ZERO);
                    }
                }
                let look_at = self.client.env().now() + pause;
                self.shared = Some(Shared { counts, assignments, look_at });
            }
            let assignments = self.shared.as_ref().map_or_else(Vec::new, |shared| shared.assignments.clone());
            let synced = self.sync(&joined, assignments).await;
            self.joined = None;
            synced
        })
        .await
    }

    pub(super) fn is_cooperative(&self) -> bool {
        self.config.protocol == Protocol::Classic && self.config.assignor == Assignor::CooperativeSticky
    }

    async fn ask_to_join(&mut self) -> Result<JoinGroupResponse, ClientError> {
        let topics = &self.config.topics;
        let metadata = match self.is_cooperative() {
            true => assignor::subscription_with(topics, &self.assigned, self.owned_since),
            false => assignor::subscription(topics),
        };
        let protocol = |assignor: &Assignor| JoinGroupRequestProtocol {
            name: Str::from(assignor.name()),
            metadata: metadata.clone(),
        };
        let request = JoinGroupRequest {
            group_id: Str::from(self.config.group.as_str()),
            session_timeout_ms: self.config.session_timeout.as_millis() as i32,
            rebalance_timeout_ms: self.config.rebalance_timeout.as_millis() as i32,
            member_id: Str::from(self.member.as_str()),
            group_instance_id: self.config.instance.as_deref().map(Str::from),
            protocol_type: Str::from_static("consumer"),
            protocols: self.config.assignor.offers().map(protocol).collect(),
            reason: None,
        };
        let within = self.config.rebalance_timeout + self.client.config().request_timeout;
        let code = |answer: &JoinGroupResponse| answer.error_code;
        let joined = self.coordinator.ask_once(JOIN, &request, within, code).await?;
        match ErrorCode::from_code(joined.error_code) {
            ErrorCode::None => {}
            ErrorCode::MemberIdRequired => {
                self.member = joined.member_id.to_string();
                self.keeper.is_known_as(&self.member);
                return Err(ClientError::Broker(ErrorCode::RebalanceInProgress, String::new()));
            }
            code => {
                self.told(code).await;
                return check(joined.error_code, None).map(|()| joined);
            }
        }
        self.member = joined.member_id.to_string();
        self.generation = joined.generation_id;
        self.shared = None;
        Ok(joined)
    }

    async fn sync(
        &mut self,
        joined: &JoinGroupResponse,
        assignments: Vec<SyncGroupRequestAssignment>,
    ) -> Result<(), ClientError> {
        let request = SyncGroupRequest {
            group_id: Str::from(self.config.group.as_str()),
            generation_id: self.generation,
            member_id: Str::from(self.member.as_str()),
            group_instance_id: self.config.instance.as_deref().map(Str::from),
            protocol_type: Some(Str::from_static("consumer")),
            protocol_name: joined.protocol_name.clone(),
            assignments,
        };
        let within = self.config.rebalance_timeout + self.client.config().request_timeout;
        let code = |answer: &SyncGroupResponse| answer.error_code;
        let synced = self.coordinator.ask_once(SYNC, &request, within, code).await?;
        if synced.error_code != 0 {
            self.told(ErrorCode::from_code(synced.error_code)).await;
            return check(synced.error_code, None);
        }
        let share = assignor::assigned(&synced.assignment)?;
        self.consumer.pause_only(&share);
        let now = self.client.env().now();
        self.commit_at = self.config.auto_commit.map_or(Mono::NEVER, |every| now + every);
        (self.is_in, self.has_begun) = (true, false);
        self.beats_in(self.config.heartbeat_interval);
        self.owned_since = self.generation;
        if self.is_cooperative() {
            (self.share, self.joins_again) = (Some(share), assignor::joins_again(&synced.assignment));
        } else {
            self.assigned = share;
            (self.listener)(Change::Assigned(&self.assigned));
        }
        Ok(())
    }
}

/// Beats for a member; returns the code that the coordinator answers.
async fn heartbeat<E: Env>(
    coordinator: &mut Coordinator<E>,
    config: &GroupConfig,
    member: &str,
    generation: i32,
) -> Result<i16, ClientError> {
    let request = HeartbeatRequest {
        group_id: Str::from(config.group.as_str()),
        generation_id: generation,
        member_id: Str::from(member),
        group_instance_id: config.instance.as_deref().map(Str::from),
    };
    let code = |answer: &HeartbeatResponse| answer.error_code;
    let within = coordinator.within();
    // Calls that are dropped again and again would never find out that nobody answers.
    Ok(coordinator.ask_once(HEARTBEAT, &request, within, code).await?.error_code)
}

/// Beats while the application works.
pub(super) async fn beat<E: Env>(
    coordinator: &mut Coordinator<E>,
    config: &GroupConfig,
    standing: &Standing,
) -> Result<Beaten, ClientError> {
    let generation = standing.generation;
    let is_asked = heartbeat(coordinator, config, &standing.member, generation).await? != 0;
    Ok(Beaten { is_asked, generation })
}

/// Gives a member's place back. A static member keeps its place.
pub(super) async fn leave<E: Env>(
    coordinator: &mut Coordinator<E>,
    config: &GroupConfig,
    member: &str,
) -> Result<(), ClientError> {
    if config.instance.is_some() || member.is_empty() {
        return Ok(());
    }
    // A join is answered once all members have come.
    coordinator.interrupt();
    let member_id = Str::from(member);
    let identity = MemberIdentity { member_id: member_id.clone(), group_instance_id: None, reason: None };
    let group_id = Str::from(config.group.as_str());
    let request = LeaveGroupRequest { group_id, member_id, members: vec![identity] };
    let code = |answer: &LeaveGroupResponse| answer.error_code;
    let within = coordinator.within();
    let left = coordinator.ask(LEAVE, &request, within, code).await?;
    check(left.error_code, None)
}

/// How many partitions topics have: none, if they are not there yet.
type Counts = BTreeMap<String, i32>;

/// The numbers of partitions that the leader has shared out, and when it asks whether they are still right.
pub(super) struct Shared {
    counts: Counts,
    /// What the leader sends in its SyncGroup request.
    assignments: Vec<SyncGroupRequestAssignment>,
    look_at: Mono,
}

/// When the leader asks again (`metadata.max.age.ms`); soon, where a topic is not there.
fn look_again(counts: &Counts) -> Duration {
    if counts.values().any(|count| *count == 0) { LOOK_SOON } else { Duration::from_secs(300) }
}

/// Asks for all topics at once.
async fn partitions<E: Env>(
    client: &Client<E>,
    topics: impl Iterator<Item = &String>,
) -> Result<Counts, ClientError> {
    let mut counts: Counts = topics.map(|topic| (topic.clone(), 0)).collect_tree();
    let told = client.ask_metadata(about(counts.keys().map(String::as_str), false)).await?;
    for topic in &told.topics {
        // What the topic has is known without its leaders; where nothing is known, the member looks again soon.
        if let Some(count) = topic.name.as_ref().and_then(|name| counts.get_mut(&**name)) {
            *count = topic.partitions.len() as i32;
        }
    }
    Ok(counts)
}

/// Counts the partitions of `topics` that a group's members have. None count if the group cannot be described, so it rebalances.
async fn assigned_counts<E: Env>(
    client: &Client<E>,
    group: &str,
    topics: impl Iterator<Item = &String>,
) -> Counts {
    let mut counts: Counts = topics.map(|topic| (topic.clone(), 0)).collect_tree();
    let members = client.describe_group(group).await.map_or_else(|_| Vec::new(), |group| group.members);
    for (topic, partitions) in members.iter().flat_map(|member| &member.assigned) {
        if let Some(count) = counts.get_mut(topic) {
            *count += partitions.len() as i32;
        }
    }
    counts
}

/// Does the leader's work: asks which partitions exist, and gives each member its own.
async fn share_out<E: Env>(
    client: &Client<E>,
    by: Assignor,
    joined: &JoinGroupResponse,
) -> Result<(Vec<SyncGroupRequestAssignment>, Counts), ClientError> {
    let mut members = BTreeMap::new();
    for member in &joined.members {
        members.insert(member.member_id.to_string(), assignor::subscribed_with(&member.metadata)?);
    }
    let topics: BTreeSet<&String> = members.values().flat_map(|member| &member.topics).collect_tree();
    let counts = partitions(client, topics.into_iter()).await?;
    let shares = by.share_out(&members, &counts);
    // A static member that restarts before it has joined again gets this assignment without a rebalance. It no longer knows
    // that it gave something up, which nobody would ever read.
    let joins_again = |member: &String, share: &Partitions| {
        let mut statics = joined.members.iter().filter(|other| other.group_instance_id.is_some());
        by == Assignor::CooperativeSticky
            && !less(&members[member].owned, share).is_empty()
            && statics.any(|other| *other.member_id == **member)
    };
    let assignment = |(member, share): (&String, &Partitions)| SyncGroupRequestAssignment {
        member_id: Str::from(member.as_str()),
        assignment: assignor::assignment_with(share, joins_again(member, share)),
    };
    Ok((shares.iter().map(assignment).collect(), counts))
}
