//! StreamsGroupHeartbeat (KIP-1071).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_core::{
    acl::{Operation, ResourceType},
    collect::CollectTree,
    controller::NewTopic,
    env::Env,
    errors::ErrorCode,
    group::{
        messages::{Answer, Refused, Request},
        streams::{
            messages::{Beaten, Heartbeat, Partitions, Served, Status},
            stored::{Task, Tasks},
            topology::{Copartitioned, InternalTopic, Subtopology, Topology},
        },
    },
    limits::{PARTITIONS_PER_REQUEST_MAX, STREAMS_SUBTOPOLOGIES_MAX, STREAMS_TOPOLOGY_MAX_BYTES},
    quota::QuotaKind,
    types::{Uuid, is_internal},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::streams_group_heartbeat::{
            StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, request, response,
        },
    },
    wire::Str,
};

use super::{Client, GroupApis, kept, refuse_invalid, refused, unavailable};
use crate::handlers::{
    caller::Caller,
    message,
    rules::streams::{is_usable, topics_of},
};

const SUBTOPOLOGY_ID_MAX_BYTES: usize = 64;
/// Kafka's default. The offsets that members report serve only warm-up tasks, so they are ignored.
const TASK_OFFSET_INTERVAL_MS: i32 = 60_000;

impl<E: Env> GroupApis<'_, E> {
    pub(in crate::handlers) async fn streams_group_heartbeat(
        &self,
        request: &StreamsGroupHeartbeatRequest,
        client: &Client<'_>,
        caller: &Caller<'_>,
    ) -> StreamsGroupHeartbeatResponse {
        let beaten = async {
            self.serves_streams()?;
            let beat = heartbeat_of(request, client)?;
            let make =
                |image| Request::Streams(request.group_id.to_string(), Box::new(Heartbeat { image, ..beat }));
            match self.ask_group_with(&request.group_id, make).await {
                Ok(Answer::Streams(answer)) => answer,
                other => unavailable(ApiKey::StreamsGroupHeartbeat, other),
            }
        };
        match beaten.await {
            Ok(mut beaten) => {
                let failures = self.create_internal_topics(std::mem::take(&mut beaten.missing), caller).await;
                let waits =
                    beaten.statuses.iter_mut().find(|(status, _)| *status == Status::MissingInternalTopics);
                waits.into_iter().for_each(|(_, why)| *why += &failures);
                response_of(request, *beaten)
            }
            Err(Refused { code, why }) => StreamsGroupHeartbeatResponse {
                error_code: code.code(),
                error_message: message(why),
                ..Default::default()
            },
        }
    }

    pub(super) fn serves_streams(&self) -> Result<(), Refused> {
        let why = match self.settings.latest().groups.serves_streams {
            false => "group.coordinator.rebalance.protocols on this broker does not include streams.",
            true if self.quorum.image().feature("streams.version") == 0 => {
                "The cluster's feature streams.version is at level 0."
            }
            true => return Ok(()),
        };
        refused(ErrorCode::UnsupportedVersion, why)
    }

    /// Creates topics with the member's permissions and quota. Returns what to add to its status. The rest follows with
    /// later heartbeats.
    async fn create_internal_topics(&self, missing: Vec<InternalTopic>, caller: &Caller<'_>) -> String {
        if missing.is_empty() {
            return String::new();
        }
        let may_create = |topic: &InternalTopic| {
            caller.may_on_cluster(Operation::Create)
                || caller.require(Operation::Create, ResourceType::Topic, &topic.name).is_ok()
        };
        let (allowed, denied): (Vec<_>, Vec<_>) = missing.into_iter().partition(may_create);
        let mut status = String::new();
        if !denied.is_empty() {
            let names: Vec<String> = denied.into_iter().map(|topic| topic.name).collect();
            status += &format!("; Unauthorized to CREATE on topics {}.", names.join(", "));
        }
        let charge =
            |count: i32| caller.origin.meters.charge(QuotaKind::Mutation, count.into(), || self.env.now());
        let (mut new, mut partitions) = (Vec::new(), 0);
        for topic in allowed {
            if PARTITIONS_PER_REQUEST_MAX <= partitions || !charge(0).is_zero() {
                break;
            }
            charge(topic.partitions);
            partitions += topic.partitions as usize;
            let topic = NewTopic {
                name: topic.name,
                partitions: topic.partitions,
                replication_factor: if topic.replication_factor == 0 { -1 } else { topic.replication_factor },
                configs: topic.configs.into_iter().map(|(name, value)| (name, Some(value))).collect(),
                ..NewTopic::default()
            };
            new.push((topic, Uuid::from_random(|| self.env.random_u64())));
        }
        let names: Vec<String> = new.iter().map(|(topic, _)| topic.name.clone()).collect();
        let mut failures = Vec::new();
        for (name, outcome) in names.iter().zip(self.channel.create_topics(new).await) {
            match outcome {
                Ok(()) => caller.changed(ResourceType::Topic, name, "created for a streams group", 0),
                Err(refusal)
                    if refusal.code == ErrorCode::TopicAlreadyExists || refusal.code.is_retriable() => {}
                Err(refusal) => failures.push(format!("{name} ({})", refusal.message)),
            }
        }
        if !failures.is_empty() {
            status += &format!("; Creation failed: {}.", failures.join(", "));
        }
        status
    }
}

/// Checks a request for mistakes that do not depend on the group.
fn check(request: &StreamsGroupHeartbeatRequest) -> Result<(), Refused> {
    if let Some(name) = request.topology.iter().flat_map(topics_of).find(|name| !is_usable(name)) {
        let why = match is_internal(name) {
            true => format!("Use of Kafka internal topics {name} in a Kafka Streams topology is prohibited."),
            false => format!("Topic names {name} are not valid topic names."),
        };
        return refused(ErrorCode::StreamsInvalidTopology, why);
    }
    let (is_join, epoch) = (request.member_epoch == 0, request.member_epoch);
    let is_blank = |text: &Str| text.trim().is_empty();
    let roles = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let has_tasks = |role: &&Option<Vec<_>>| role.as_ref().is_none_or(|tasks| !tasks.is_empty());
    let parts = || request.topology.iter().flat_map(|topology| &topology.subtopologies);
    refuse_invalid(&[
        (is_blank(&request.member_id), "MemberId can't be empty."),
        (is_blank(&request.group_id), "GroupId can't be empty."),
        (request.instance_id.as_ref().is_some_and(is_blank), "InstanceId can't be empty."),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId can't be empty."),
        (
            is_join && request.rebalance_timeout_ms == -1,
            "RebalanceTimeoutMs must be provided in first request.",
        ),
        (
            is_join && roles.iter().any(has_tasks),
            "ActiveTasks, StandbyTasks and WarmupTasks must be empty when (re-)joining.",
        ),
        (is_join && request.topology.is_none(), "Topology must be non-null when (re-)joining."),
    ])?;
    if let Some(topic) =
        parts().flat_map(|part| &part.state_changelog_topics).find(|topic| is_join && topic.partitions != 0)
    {
        let why = format!(
            "Changelog topic {} must have an undefined partition count, but it is set to {}.",
            topic.name, topic.partitions
        );
        return refused(ErrorCode::StreamsInvalidTopology, why);
    }
    refuse_invalid(&[
        (epoch == -2 && request.instance_id.is_none(), "InstanceId can't be null."),
        (epoch < -2, "MemberEpoch is invalid: use 0 to join and -1 to leave."),
        (
            roles.iter().any(|role| role.is_some() != roles[0].is_some()),
            "If one task-type is non-null, all must be non-null.",
        ),
        (!is_join && request.topology.is_some(), "Topology can only be provided when (re-)joining."),
        (request.instance_id.is_some(), "Static membership is not yet supported."),
        (
            request.warmup_tasks.as_ref().is_some_and(|tasks| !tasks.is_empty()),
            "WarmupTasks are not supported yet.",
        ),
        (
            parts().any(|part| !part.source_topic_regex.is_empty()),
            "Regular expressions for source topics are not supported yet.",
        ),
    ])
}

fn topology_of(sent: &request::Topology) -> Result<Arc<Topology>, Refused> {
    let mut bytes = 0;
    let mut text = |text: &Str| {
        bytes += text.len() + 8;
        text.to_string()
    };
    let mut topology = Topology { epoch: sent.epoch, ..Topology::default() };
    let mut positions = 0;
    for part in sent.subtopologies.iter().take(STREAMS_SUBTOPOLOGIES_MAX + 1) {
        let mut topic = |topic: &request::TopicInfo| InternalTopic {
            name: text(&topic.name),
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            configs: topic.topic_configs.iter().map(|pair| (text(&pair.key), text(&pair.value))).collect(),
        };
        let group = |group: &request::CopartitionGroup| {
            positions += 2 + group.source_topics.len() + group.repartition_source_topics.len();
            Copartitioned {
                sources: group.source_topics.clone(),
                repartition_sources: group.repartition_source_topics.clone(),
            }
        };
        let converted = Subtopology {
            changelogs: part.state_changelog_topics.iter().map(&mut topic).collect(),
            repartition_sources: part.repartition_source_topics.iter().map(&mut topic).collect(),
            sources: part.source_topics.iter().map(&mut text).collect(),
            repartition_sinks: part.repartition_sink_topics.iter().map(&mut text).collect(),
            copartitioned: part.copartition_groups.iter().map(group).collect(),
        };
        if topology.subtopologies.insert(text(&part.subtopology_id), converted).is_some() {
            return refused(
                ErrorCode::StreamsInvalidTopology,
                format!("Subtopology {} is there twice.", part.subtopology_id),
            );
        }
    }
    if STREAMS_SUBTOPOLOGIES_MAX < sent.subtopologies.len()
        || STREAMS_TOPOLOGY_MAX_BYTES < bytes + 2 * positions
    {
        let why = format!(
            "A topology is limited to {STREAMS_SUBTOPOLOGIES_MAX} subtopologies and {STREAMS_TOPOLOGY_MAX_BYTES} bytes: split the application."
        );
        return refused(ErrorCode::StreamsInvalidTopology, why);
    }
    // Both would multiply the memory and the work that each task takes.
    let mut read = BTreeSet::new();
    for (id, part) in &topology.subtopologies {
        let why = match part.inputs().find(|topic| !read.insert(*topic)) {
            Some(topic) => format!("The topology reads the topic {topic} twice."),
            None if SUBTOPOLOGY_ID_MAX_BYTES < id.len() => {
                format!("The id of a subtopology is limited to {SUBTOPOLOGY_ID_MAX_BYTES} bytes.")
            }
            None => continue,
        };
        return refused(ErrorCode::StreamsInvalidTopology, why);
    }
    Ok(Arc::new(topology))
}

fn heartbeat_of(request: &StreamsGroupHeartbeatRequest, client: &Client<'_>) -> Result<Heartbeat, Refused> {
    check(request)?;
    let tasks = |role: &Vec<request::TaskIds>| -> BTreeSet<Task> {
        role.iter()
            .flat_map(|ids| {
                ids.partitions.iter().map(|partition| (ids.subtopology_id.to_string(), *partition))
            })
            .collect_tree()
    };
    let roles = request.active_tasks.as_ref().zip(request.standby_tasks.as_ref());
    // Each task gets a copy of its subtopology's id.
    let owned = roles.iter().flat_map(|(active, standby)| active.iter().chain(*standby));
    if owned.map(|ids| (ids.subtopology_id.len() + 8) * ids.partitions.len()).sum::<usize>()
        > 8 * STREAMS_TOPOLOGY_MAX_BYTES
    {
        return refused(ErrorCode::InvalidRequest, "The request names more tasks than a topology can have.");
    }
    let tags = |tags: &Vec<request::KeyValue>| {
        tags.iter().map(|tag| (tag.key.to_string(), tag.value.to_string())).collect_tree()
    };
    Ok(Heartbeat {
        member: request.member_id.to_string(),
        epoch: request.member_epoch,
        endpoints_epoch: request.endpoint_information_epoch,
        rack: kept(&request.rack_id),
        client_id: kept(&client.header.client_id).unwrap_or_default(),
        client_host: format!("/{}", client.host),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|ms| *ms != -1),
        topology: request.topology.as_ref().map(topology_of).transpose()?,
        owned: roles.map(|(active, standby)| Tasks { active: tasks(active), standby: tasks(standby) }),
        process: kept(&request.process_id),
        endpoint: request.user_endpoint.as_ref().map(|endpoint| (endpoint.host.to_string(), endpoint.port)),
        tags: request.client_tags.as_ref().map(tags),
        shuts_down: request.shutdown_application,
        image: Arc::default(),
    })
}

/// The partitions of tasks, by subtopology.
pub(super) fn by_subtopology(tasks: &BTreeSet<Task>) -> impl Iterator<Item = (Str, Vec<i32>)> {
    let mut grouped: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    tasks.iter().for_each(|(id, partition)| grouped.entry(id).or_default().push(*partition));
    grouped.into_iter().map(|(id, partitions)| (Str::from(id), partitions))
}

fn response_of(request: &StreamsGroupHeartbeatRequest, beaten: Beaten) -> StreamsGroupHeartbeatResponse {
    let ids = |tasks: &BTreeSet<Task>| {
        by_subtopology(tasks)
            .map(|(subtopology_id, partitions)| response::TaskIds { subtopology_id, partitions })
            .collect()
    };
    let partitions = |all: Partitions| {
        all.into_iter()
            .map(|(topic, partitions)| response::TopicPartition { topic: topic.into(), partitions })
            .collect()
    };
    let served = |Served { endpoint: (host, port), active, standby }| response::EndpointToPartitions {
        user_endpoint: response::Endpoint { host: host.into(), port },
        active_partitions: partitions(active),
        standby_partitions: partitions(standby),
    };
    let status = |(status, why): (Status, String)| response::Status {
        status_code: status as i8,
        status_detail: message(why).unwrap_or_default(),
    };
    StreamsGroupHeartbeatResponse {
        member_id: request.member_id.clone(),
        member_epoch: beaten.epoch,
        heartbeat_interval_ms: beaten.interval_ms,
        task_offset_interval_ms: if beaten.epoch < 0 { 0 } else { TASK_OFFSET_INTERVAL_MS },
        status: Some(beaten.statuses.into_iter().map(status).collect()),
        active_tasks: beaten.assignment.as_ref().map(|tasks| ids(&tasks.active)),
        standby_tasks: beaten.assignment.as_ref().map(|tasks| ids(&tasks.standby)),
        warmup_tasks: beaten.assignment.map(|_| Vec::new()),
        endpoint_information_epoch: beaten.endpoints_epoch,
        partitions_by_user_endpoint: beaten.endpoints.map(|all| all.into_iter().map(served).collect()),
        ..Default::default()
    }
}
