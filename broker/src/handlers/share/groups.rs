//! ShareGroupHeartbeat, ShareGroupDescribe.

use std::{sync::Arc, time::Duration};

use ottla_core::{
    collect::CollectTree,
    controller::{Image, version::check_share_groups},
    env::Env,
    errors::ErrorCode,
    group::{
        messages::{Answer, Beaten, ConsumerDescription, ConsumerMember, Refused, Request},
        share::Heartbeat,
    },
    share::{config::ShareGroupConfig, limits::MEMBER_ID_MAX_BYTES},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            share_group_describe::{
                ShareGroupDescribeRequest, ShareGroupDescribeResponse,
                response::{self as described, DescribedGroup, Member},
            },
            share_group_heartbeat::{
                ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
                response::{Assignment, TopicPartitions},
            },
        },
    },
    wire::Str,
};

use crate::handlers::response_size::{ResponseSize, TOO_LARGE};
use crate::{
    broker::Broker,
    common::{published::Published, settings::Settings},
    coordinators::{groups::Groups, shard::ShardError, share_groups::ShareGroups},
    handlers::{
        codes,
        groups::{
            Client,
            consumers::{grouped, size_of_description},
            kept, nameless_first, refuse_invalid, refused,
        },
        rules::{Error, Refusable},
    },
    quorum::Quorum,
};

/// The parts of a broker that the handlers of share groups and of their offsets use.
pub(in crate::handlers) struct ShareGroupApis<'a, E: Env> {
    pub(super) settings: &'a Published<Settings>,
    pub(super) quorum: &'a Quorum<E>,
    pub(super) groups: &'a Groups<E>,
    pub(super) share_groups: &'a Arc<ShareGroups<E>>,
}

fn unavailable(api: ApiKey, why: ShardError) -> Refused {
    Refused {
        code: codes::of_coordinator(api, why),
        why: format!("The group is temporarily unavailable: {why}."),
    }
}

impl<'a, E: Env> ShareGroupApis<'a, E> {
    pub(in crate::handlers) fn of(broker: &'a Broker<E>) -> Self {
        let Broker { settings, quorum, groups, share_groups, .. } = broker;
        ShareGroupApis { settings, quorum, groups, share_groups }
    }

    /// Checks that the cluster serves share groups.
    pub(super) fn check_served(&self) -> Result<(), Refused> {
        check_share_groups(&self.quorum.image())
            .map_err(|refusal| Refused { code: refusal.code, why: refusal.message })
    }

    /// Asks a group's coordinator.
    pub(super) async fn ask(&self, api: ApiKey, group: &str, request: Request) -> Result<Answer, Refused> {
        let asked = match self.groups.coordinator(group) {
            Ok(driver) => driver.ask(request).await,
            Err(why) => Err(why),
        };
        asked.map_err(|why| unavailable(api, why))
    }

    pub(in crate::handlers) async fn heartbeat(
        &self,
        request: &ShareGroupHeartbeatRequest,
        client: &Client<'_>,
    ) -> ShareGroupHeartbeatResponse {
        match self.beat(request, client).await {
            Ok(beaten) => ShareGroupHeartbeatResponse {
                member_id: Some(Str::from(beaten.member)),
                member_epoch: beaten.epoch,
                heartbeat_interval_ms: beaten.interval_ms,
                assignment: beaten.assignment.map(|places| {
                    let topics = grouped(&places).into_iter();
                    let topics =
                        topics.map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions });
                    Assignment { topic_partitions: topics.collect() }
                }),
                ..Default::default()
            },
            Err(refused) => request.refused(&refused.into()),
        }
    }

    async fn beat(
        &self,
        request: &ShareGroupHeartbeatRequest,
        client: &Client<'_>,
    ) -> Result<Beaten, Refused> {
        self.check_served()?;
        check_heartbeat(request)?;
        let (group, settings, image) = (&*request.group_id, self.settings.latest(), self.quorum.image());
        let config = ShareGroupConfig::new(&settings.share, &image, group);
        let session_timeout = Duration::from_millis(config.session_timeout_ms.max(0) as u64);
        let member = request.member_id.to_string();
        let mut beat =
            Heartbeat::new(member, request.member_epoch, image, config, settings.share.members_max);
        beat.rack = kept(&request.rack_id);
        beat.client_id = kept(&client.header.client_id).unwrap_or_default();
        beat.client_host = format!("/{}", client.host);
        beat.topics = request
            .subscribed_topic_names
            .as_ref()
            .map(|names| names.iter().map(Str::to_string).collect_tree());
        let asked = Request::Share(group.to_owned(), Box::new(beat));
        let Answer::Share(result, has_work) = self.ask(ApiKey::ShareGroupHeartbeat, group, asked).await?
        else {
            return refused(ErrorCode::UnknownServerError, "");
        };
        if has_work && result.is_ok() && request.subscribed_topic_names.is_some() {
            let within = settings.share.write_timeout.min(session_timeout / 3);
            let subscribed = self.share_groups.subscribe(group, within).await;
            subscribed.map_err(|why| unavailable(ApiKey::ShareGroupHeartbeat, why))?;
        } else if has_work {
            self.share_groups.start(group);
        }
        result
    }

    pub(in crate::handlers) async fn describe(
        &self,
        request: &ShareGroupDescribeRequest,
    ) -> ShareGroupDescribeResponse {
        let mut response = ShareGroupDescribeResponse::default();
        let mut size = ResponseSize::default();
        // Groups without a name are refused, and come first.
        for name in nameless_first(&request.group_ids) {
            let found = match size.is_full() {
                true => refused(ErrorCode::MessageTooLarge, TOO_LARGE),
                false => self.describe_one(name).await,
            };
            let group = match found.map_err(Error::from) {
                Ok(found) => {
                    size.add(size_of_description(&found));
                    described(*found, &self.quorum.image())
                }
                Err(Error { code, message }) => {
                    DescribedGroup { error_code: code, error_message: message, ..Default::default() }
                }
            };
            response.groups.push(DescribedGroup { group_id: name.clone(), ..group });
        }
        response
    }

    async fn describe_one(&self, name: &str) -> Result<Box<ConsumerDescription>, Refused> {
        self.check_served()?;
        if name.is_empty() {
            return refused(ErrorCode::InvalidGroupId, "");
        }
        match self.ask(ApiKey::ShareGroupDescribe, name, Request::DescribeShare(name.to_owned())).await? {
            Answer::ShareGroup(found) => found,
            _ => refused(ErrorCode::UnknownServerError, ""),
        }
    }
}

/// Checks a heartbeat for mistakes that do not depend on the group.
fn check_heartbeat(request: &ShareGroupHeartbeatRequest) -> Result<(), Refused> {
    let has_no_topics = request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty);
    refuse_invalid(&[
        (request.member_id.is_empty(), "MemberId can't be empty."),
        (MEMBER_ID_MAX_BYTES < request.member_id.len(), "MemberId can't be longer than 1024 bytes."),
        (request.group_id.is_empty(), "GroupId can't be empty."),
        (request.rack_id.as_deref() == Some(""), "RackId can't be empty."),
        (request.member_epoch == 0 && has_no_topics, "SubscribedTopicNames must be set in first request."),
        (request.member_epoch < -1, "MemberEpoch is invalid: use 0 to join, -1 to leave."),
    ])
}

fn described(found: ConsumerDescription, image: &Image) -> DescribedGroup {
    let member = |member: ConsumerMember| {
        // A topic that no longer exists has no name.
        let topics = grouped(&member.held).into_iter().filter_map(|(topic_id, partitions)| {
            let topic_name = Str::from(image.topic_by_id(topic_id)?.name.as_str());
            Some(described::TopicPartitions { topic_id, topic_name, partitions })
        });
        let subscription = member.subscription;
        Member {
            member_id: Str::from(member.id),
            rack_id: subscription.rack.map(Str::from),
            member_epoch: member.epoch,
            client_id: Str::from(subscription.client_id),
            client_host: Str::from(subscription.client_host),
            subscribed_topic_names: subscription.topics.into_iter().map(Str::from).collect(),
            assignment: described::Assignment { topic_partitions: topics.collect() },
        }
    };
    DescribedGroup {
        group_state: Str::from(found.state),
        group_epoch: found.epoch,
        // An empty group has no assignment to wait for.
        assignment_epoch: if found.members.is_empty() { found.epoch } else { found.target_epoch },
        assignor_name: Str::from(found.assignor),
        members: found.members.into_iter().map(member).collect(),
        ..DescribedGroup::default()
    }
}
