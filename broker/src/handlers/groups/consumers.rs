//! ConsumerGroupHeartbeat, ConsumerGroupDescribe (KIP-848).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_core::{
    collect::CollectTree,
    controller::Image,
    env::Env,
    errors::ErrorCode,
    group::{
        messages::{Answer, Beaten, ConsumerDescription, ConsumerMember, Heartbeat, Refused, Request},
        stored::{AWAY, Places},
    },
    limits::TOPIC_NAME_MAX_BYTES,
    types::{PartitionId, PartitionIndex, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            consumer_group_describe::{
                ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse,
                response::{self as described, DescribedGroup, Member},
            },
            consumer_group_heartbeat::{
                ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
                request::TopicPartitions as OwnedTopic,
                response::{Assignment, TopicPartitions},
            },
        },
    },
    wire::Str,
};

use super::{Client, GroupApis, kept, nameless_first, refuse_invalid, refused, unavailable};
use crate::handlers::response_size::{ResponseSize, TOO_LARGE};
use crate::handlers::{message, rules::Error};

/// The first version whose clients draw their members' ids (KIP-1082).
const OWN_MEMBER_IDS: i16 = 1;
/// A member of this protocol, as tools are told; 0 is one of the classic protocol.
const CONSUMER: i8 = 1;
/// The same, of a member of the classic protocol.
const CLASSIC: i8 = 0;

impl<E: Env> GroupApis<'_, E> {
    pub(in crate::handlers) async fn consumer_group_heartbeat(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        client: &Client<'_>,
        version: i16,
    ) -> ConsumerGroupHeartbeatResponse {
        let checked = self.serves_consumers().and_then(|()| self.check_heartbeat(request, version));
        let beaten = match checked {
            Ok(()) => self.beat(request, client).await,
            Err(refused) => Err(refused),
        };
        match beaten {
            Ok(beaten) => ConsumerGroupHeartbeatResponse {
                member_id: Some(Str::from(beaten.member)),
                member_epoch: beaten.epoch,
                heartbeat_interval_ms: beaten.interval_ms,
                assignment: beaten
                    .assignment
                    .map(|places| Assignment { topic_partitions: by_topic(&places) }),
                ..Default::default()
            },
            Err(Refused { code, why }) => ConsumerGroupHeartbeatResponse {
                error_code: code.code(),
                error_message: message(why),
                ..Default::default()
            },
        }
    }

    async fn beat(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        client: &Client<'_>,
    ) -> Result<Beaten, Refused> {
        let member = match request.member_id.is_empty() {
            true => Uuid::from_random(|| self.env.random_u64()).to_string(),
            false => request.member_id.to_string(),
        };
        let owned = |topics: &Vec<OwnedTopic>| -> Places {
            let partitions = topics.iter().flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(|index| PartitionId { topic: topic.topic_id, index: PartitionIndex(*index) })
            });
            partitions.collect_tree()
        };
        let names = |names: &Vec<Str>| names.iter().map(Str::to_string).collect_tree::<BTreeSet<_>>();
        let mut beat = Box::new(Heartbeat {
            member,
            epoch: request.member_epoch,
            instance: kept(&request.instance_id),
            rack: kept(&request.rack_id),
            client_id: kept(&client.header.client_id).unwrap_or_default(),
            client_host: format!("/{}", client.host),
            rebalance_timeout_ms: request.rebalance_timeout_ms,
            topics: request.subscribed_topic_names.as_ref().map(names),
            regex: kept(&request.subscribed_topic_regex),
            assignor: kept(&request.server_assignor),
            owned: request.topic_partitions.as_ref().map(owned),
            classic: None,
            requester: (!client.requester.is_unrestricted).then(|| client.requester.clone()),
            image: Arc::default(),
        });
        let group = request.group_id.to_string();
        let make = move |image: Arc<Image>| {
            beat.image = image;
            Request::Consumer(group, beat)
        };
        match self.ask_group_with(&request.group_id, make).await {
            Ok(Answer::Consumer(answer)) => answer,
            other => unavailable(ApiKey::ConsumerGroupHeartbeat, other),
        }
    }

    /// Checks a heartbeat for mistakes that do not depend on the group.
    fn check_heartbeat(&self, request: &ConsumerGroupHeartbeatRequest, version: i16) -> Result<(), Refused> {
        let is_join = request.member_epoch == 0;
        // A static member is known by its instance.
        let needs_id = OWN_MEMBER_IDS <= version || !matches!(request.member_epoch, 0 | AWAY);
        let is_empty = |text: &Option<Str>| text.as_deref() == Some("");
        let reads_nothing =
            request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none();
        refuse_invalid(&[
            (request.group_id.is_empty(), "GroupId can't be empty."),
            (needs_id && request.member_id.is_empty(), "MemberId can't be empty."),
            (is_empty(&request.instance_id), "InstanceId can't be empty."),
            (is_empty(&request.rack_id), "RackId can't be empty."),
            (request.member_epoch < AWAY, "MemberEpoch is invalid: use 0 to join, -1 or -2 to leave."),
            (
                request.member_epoch == AWAY && request.instance_id.is_none(),
                "InstanceId can't be null: only a static member can leave temporarily.",
            ),
            (
                is_join && request.rebalance_timeout_ms == -1,
                "RebalanceTimeoutMs must be provided in first request.",
            ),
            (
                is_join && request.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty()),
                "TopicPartitions must be empty when (re-)joining.",
            ),
            (
                is_join && reads_nothing,
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
            ),
        ])?;
        let known = self.groups.assignors();
        match request.server_assignor.as_deref() {
            Some(name) if !known.contains(&name) => {
                let why = format!("ServerAssignor {name} is not supported: use one of {}.", known.join(", "));
                refused(ErrorCode::UnsupportedAssignor, why)
            }
            _ => Ok(()),
        }
    }

    pub(in crate::handlers) async fn consumer_group_describe(
        &self,
        request: &ConsumerGroupDescribeRequest,
    ) -> ConsumerGroupDescribeResponse {
        let mut response = ConsumerGroupDescribeResponse::default();
        let mut size = ResponseSize::default();
        // Groups without a name are refused, and come first.
        for name in nameless_first(&request.group_ids) {
            let found = match size.is_full() {
                _ if name.is_empty() => refused(ErrorCode::InvalidGroupId, ""),
                true => refused(ErrorCode::MessageTooLarge, TOO_LARGE),
                false => self.describe_consumers(name).await,
            };
            let mut group = match found.map_err(Error::from) {
                Ok(found) => {
                    size.add(size_of_description(&found));
                    described(*found, &self.quorum.image())
                }
                Err(Error { code, message }) => {
                    DescribedGroup { error_code: code, error_message: message, ..Default::default() }
                }
            };
            group.group_id = name.clone();

            response.groups.push(group);
        }
        response
    }

    /// Whether the cluster serves the consumer protocol (KIP-848).
    fn serves_consumers(&self) -> Result<(), Refused> {
        let why = match self.settings.latest().groups.serves_consumers {
            false => "group.coordinator.rebalance.protocols on this broker does not include consumer.",
            true if self.quorum.image().feature("group.version") == 0 => {
                "The cluster's feature group.version is at level 0."
            }
            true => return Ok(()),
        };
        refused(ErrorCode::UnsupportedVersion, why)
    }

    async fn describe_consumers(&self, name: &Str) -> Result<Box<ConsumerDescription>, Refused> {
        self.serves_consumers()?;
        match self.ask_group(name, Request::DescribeConsumers(name.to_string())).await {
            Ok(Answer::Consumers(found)) => found,
            other => unavailable(ApiKey::ConsumerGroupDescribe, other),
        }
    }
}

/// Partitions by their topics.
pub(in crate::handlers) fn grouped(places: &Places) -> BTreeMap<Uuid, Vec<i32>> {
    let mut topics: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
    places.iter().for_each(|place| topics.entry(place.topic).or_default().push(place.index.0));
    topics
}

fn by_topic(places: &Places) -> Vec<TopicPartitions> {
    let topic = |(topic_id, partitions)| TopicPartitions { topic_id, partitions };
    grouped(places).into_iter().map(topic).collect()
}

/// About how much a description takes in an answer, in bytes.
pub(in crate::handlers) fn size_of_description(found: &ConsumerDescription) -> usize {
    let of = |member: &ConsumerMember| {
        let said = &member.subscription;
        let texts = [Some(&member.id), said.instance.as_ref(), said.rack.as_ref(), Some(&said.client_id)];
        let texts = texts.into_iter().flatten().chain([&said.client_host, &said.regex]).chain(&said.topics);
        let texts: usize = texts.map(|text| size_of::<Str>() + text.len()).sum();
        // A topic's name is long where there is one partition of each.
        let place = size_of::<described::TopicPartitions>() + TOPIC_NAME_MAX_BYTES / 4;
        size_of::<Member>() + texts + place * (member.held.len() + member.target.len())
    };
    found.members.iter().map(of).sum()
}

fn described(found: ConsumerDescription, image: &Image) -> DescribedGroup {
    // A topic that no longer exists has no name.
    let topics = |places: &Places| {
        let named = grouped(places).into_iter().filter_map(|(topic_id, partitions)| {
            let name = image.topic_by_id(topic_id)?.name.to_string();
            Some(described::TopicPartitions { topic_id, topic_name: Str::from(name), partitions })
        });
        described::Assignment { topic_partitions: named.collect() }
    };
    let member = |member: ConsumerMember| {
        let (assignment, target_assignment) = (topics(&member.held), topics(&member.target));
        let said = member.subscription;
        Member {
            member_id: Str::from(member.id),
            instance_id: said.instance.map(Str::from),
            rack_id: said.rack.map(Str::from),
            member_epoch: member.epoch,
            client_id: Str::from(said.client_id),
            client_host: Str::from(said.client_host),
            subscribed_topic_names: said.topics.into_iter().map(Str::from).collect(),
            subscribed_topic_regex: Some(Str::from(said.regex)),
            assignment,
            target_assignment,
            member_type: if said.classic.is_some() { CLASSIC } else { CONSUMER },
        }
    };
    DescribedGroup {
        group_state: Str::from(found.state.to_owned()),
        group_epoch: found.epoch,
        // An empty group has no assignment to wait for.
        assignment_epoch: if found.members.is_empty() { found.epoch } else { found.target_epoch },
        assignor_name: Str::from(found.assignor.to_owned()),
        members: found.members.into_iter().map(member).collect(),
        ..DescribedGroup::default()
    }
}
