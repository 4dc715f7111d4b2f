//! A member of the consumer protocol: it says what it reads and what it has, the coordinator what it may have
//! (KIP-848). What goes to another is committed and given up first; what is new comes once others have given it up.

use ottla_base::{
    env::Env,
    errors::ErrorCode,
    types::{Mono, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::consumer_group_heartbeat::{
            ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, request::TopicPartitions,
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
    assignor::{Partitions, less, pairs},
    check,
    coordinator::Coordinator,
};

pub(super) use ottla_net::messages::generated::consumer_group_heartbeat::response::Assignment;

/// Only version 1: this client draws its members' ids.
const HEARTBEAT: UpTo = UpTo(ApiKey::ConsumerGroupHeartbeat, 1);
/// Epochs that say that a member leaves.
const LEAVES: i32 = -1;
const LEAVES_FOR_A_WHILE: i32 = -2;

/// The news that the coordinator has not heard yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum News {
    /// No news.
    None,
    /// The partitions that the member has now.
    Owned,
    /// All: it joins, or an answer was lost.
    #[default]
    All,
}

/// How a member's partitions have changed.
pub(super) struct Changed {
    pub(super) has_less: bool,
    has_more: bool,
}

/// The id of a new member: with this protocol it is the member's own.
pub(super) fn member_id<E: Env>(client: &Client<E>, protocol: Protocol) -> String {
    match protocol {
        Protocol::Classic => String::new(),
        Protocol::Consumer => Uuid::from_random(|| client.env().random_u64()).to_string(),
    }
}

impl<E: Env> GroupConsumer<E> {
    /// Joins, beats if it is time to or there is something to say, and does as it is told.
    pub(super) async fn keep_up_incremental(&mut self) -> Result<(), ClientError> {
        if self.target.is_none() {
            let is_due = self.is_beat_due() || self.news != News::None;
            if self.is_in && !is_due {
                return Ok(());
            }
            self.say().await?;
        }
        match self.target.clone() {
            Some(target) => self.reconcile(&target).await,
            None => Ok(()),
        }
    }

    async fn say(&mut self) -> Result<(), ClientError> {
        if !self.is_in {
            self.news = News::All;
        }
        let says_all = self.news == News::All;
        let topics = || self.config.topics.iter().map(|topic| Str::from(topic.as_str())).collect();
        let owned = match self.news {
            News::None => None,
            News::Owned | News::All => Some(self.owned()),
        };
        let request = ConsumerGroupHeartbeatRequest {
            member_epoch: if self.is_in { self.generation } else { 0 },
            rebalance_timeout_ms: match says_all {
                true => self.config.rebalance_timeout.as_millis() as i32,
                false => -1,
            },
            subscribed_topic_names: says_all.then(topics),
            subscribed_topic_regex: self.config.pattern.as_deref().filter(|_| says_all).map(Str::from),
            server_assignor: self.config.remote_assignor.as_deref().filter(|_| says_all).map(Str::from),
            topic_partitions: owned,
            ..self.request()
        };
        // Until the answer is there, it may be lost.
        self.news = News::All;
        self.keeper.beats(self.client.env().now());
        // The coordinator may take the member in, though its answer finds nobody.
        self.keeper.is_known_as(&self.member);
        let answer = ask(&mut self.coordinator, &request).await?;
        if answer.error_code != 0 {
            let code = ErrorCode::from_code(answer.error_code);
            if code == ErrorCode::FencedMemberEpoch && self.is_in && !says_all {
                // The other task may have heard of a later epoch at the same time. With its partitions the member shows who it is.
                self.generation = self.keeper.generation();
                return Ok(());
            }
            self.lost(code);
            return check(answer.error_code, answer.error_message.as_ref());
        }
        let now = self.client.env().now();
        if !self.is_in {
            self.commit_at = self.config.auto_commit.map_or(Mono::NEVER, |every| now + every);
            (self.is_in, self.has_begun) = (true, false);
        }
        self.generation = answer.member_epoch;
        let told = std::time::Duration::from_millis(answer.heartbeat_interval_ms.max(0) as u64);
        self.beats_in(told.min(self.config.heartbeat_interval));
        self.news = News::None;
        self.target = answer.assignment;
        Ok(())
    }

    fn request(&self) -> ConsumerGroupHeartbeatRequest {
        request(&self.config, &self.member)
    }

    /// Returns the member's partitions, by topic id.
    fn owned(&self) -> Vec<TopicPartitions> {
        let of = |(topic, partitions): (&String, &Vec<i32>)| {
            // The id is known, as the coordinator assigned the topic by it.
            let topic_id = self.ids.get(topic).copied().unwrap_or(Uuid::ZERO);
            TopicPartitions { topic_id, partitions: partitions.clone() }
        };
        self.assigned.iter().map(of).collect()
    }

    /// Gives up what it is to have no more, and takes what is new.
    async fn reconcile(&mut self, assignment: &Assignment) -> Result<(), ClientError> {
        let mut target = Partitions::new();
        // The member asks for all again until all topics are known.
        self.news = News::All;
        for topic in &assignment.topic_partitions {
            // One that is gone, or not known everywhere yet, is told again.
            let Some(name) = self.client.topic_name(topic.topic_id).await? else { continue };
            self.ids.insert(name.clone(), topic.topic_id);
            target.insert(name, topic.partitions.clone());
        }
        let Some(Changed { has_less, has_more }) = self.change_to(&target).await else { return Ok(()) };
        self.target = None;
        let are_known = target.len() == assignment.topic_partitions.len();
        self.news = match (are_known, has_less || has_more) {
            (false, _) => News::All,
            (true, true) => News::Owned,
            (true, false) => News::None,
        };
        Ok(())
    }

    /// Commits and gives up what it is to have no more, and takes what is new; `None` if it has lost its place meanwhile.
    pub(super) async fn change_to(&mut self, target: &Partitions) -> Option<Changed> {
        let (gone, new) = (less(&self.assigned, target), less(target, &self.assigned));
        if !gone.is_empty() {
            self.commit_before_revocation(&gone).await;
            if !self.is_in {
                return None;
            }
            for (topic, index) in pairs(&gone) {
                self.consumer.unassign_one(topic, index);
                self.committed.remove(&(topic.to_owned(), index));
            }
            self.assigned = less(&self.assigned, &gone);
            (self.listener)(Change::Revoked(&gone));
        }
        if !new.is_empty() {
            self.has_begun = false;
            for (topic, index) in pairs(&new) {
                let known = self.assigned.entry(topic.to_owned()).or_default();
                known.push(index);
                known.sort_unstable();
            }
            (self.listener)(Change::Assigned(&new));
        }
        Some(Changed { has_less: !gone.is_empty(), has_more: !new.is_empty() })
    }
}

fn request(config: &GroupConfig, member: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: Str::from(config.group.as_str()),
        member_id: Str::from(member),
        instance_id: config.instance.as_deref().map(Str::from),
        ..Default::default()
    }
}

async fn ask<E: Env>(
    coordinator: &mut Coordinator<E>,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<ConsumerGroupHeartbeatResponse, ClientError> {
    let code = |answer: &ConsumerGroupHeartbeatResponse| answer.error_code;
    let within = coordinator.within();
    coordinator.ask_once(HEARTBEAT, request, within, code).await
}

/// Beats while the application works.
pub(super) async fn beat<E: Env>(
    coordinator: &mut Coordinator<E>,
    config: &GroupConfig,
    standing: &Standing,
) -> Result<Beaten, ClientError> {
    let (member_epoch, rebalance_timeout_ms) = (standing.generation, -1);
    let own = request(config, &standing.member);
    let answer =
        ask(coordinator, &ConsumerGroupHeartbeatRequest { member_epoch, rebalance_timeout_ms, ..own })
            .await?;
    if answer.error_code != 0 {
        return Ok(Beaten { is_asked: true, generation: standing.generation });
    }
    let is_asked = answer.member_epoch != standing.generation || answer.assignment.is_some();
    Ok(Beaten { is_asked, generation: answer.member_epoch })
}

/// Gives a member's place back.
pub(super) async fn leave<E: Env>(
    coordinator: &mut Coordinator<E>,
    config: &GroupConfig,
    member: &str,
) -> Result<(), ClientError> {
    // The answer to a heartbeat that was dropped is none to this one.
    coordinator.forget_answer();
    let member_epoch = if config.instance.is_some() { LEAVES_FOR_A_WHILE } else { LEAVES };
    let request = ConsumerGroupHeartbeatRequest { member_epoch, ..request(config, member) };
    let answer = ask(coordinator, &request).await?;
    match ErrorCode::from_code(answer.error_code) {
        ErrorCode::UnknownMemberId | ErrorCode::GroupIdNotFound => Ok(()),
        _ => check(answer.error_code, answer.error_message.as_ref()),
    }
}
