//! The instance as a member of its streams group (KIP-1071).

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
};
use ottla_client::{
    Client, ClientError, ErrorCode, Str,
    backoff::Backoff,
    member::GroupChannel,
    messages::generated::streams_group_heartbeat::{
        StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, request, response,
    },
};

use super::{Shared, Tasks, restore::TOMBSTONES_LAST, topics::create_pattern_topics};
use crate::{
    Config, Endpoint, Error, ErrorKind, TaskId,
    engine::{Graph, Subtopology, TopicName},
};

/// The client tag of instances that can [merge](super::merge) a repartition topic by writer.
pub(super) const MERGE_TAG: &str = "ottla.merge";
/// How long the worker may take to give a task back.
const REBALANCE_TIMEOUT_MS: i32 = 300_000;
/// How long a status may last that could be due to a broker's metadata being behind.
const STATUS_PATIENCE: Duration = Duration::from_secs(10);
/// While the group changes, heartbeats are this frequent, so that tasks move without waiting for the next regular one.
const EAGER_INTERVAL: Duration = Duration::from_millis(200);
const EAGER_FOR: Duration = Duration::from_secs(10);

fn internal_topic(
    config: &Config,
    name: String,
    partitions: i32,
    settings: &[(&str, &str)],
) -> request::TopicInfo {
    // Record times were checked when they entered the topology.
    let any_time = &*i64::MAX.to_string();
    let common = [
        ("message.timestamp.type", "CreateTime"),
        ("message.timestamp.after.max.ms", any_time),
        ("message.timestamp.before.max.ms", any_time),
    ];
    let topic_configs = settings
        .iter()
        .chain(&common)
        .map(|(key, value)| request::KeyValue { key: (*key).into(), value: (*value).into() })
        .collect();
    request::TopicInfo {
        name: name.into(),
        partitions,
        replication_factor: config.replication_factor,
        topic_configs,
    }
}

fn described(graph: &Graph, config: &Config, id: usize, part: &Subtopology) -> request::Subtopology {
    let application = &config.application_id;
    let is_internal = |topic: &TopicName| matches!(topic, TopicName::Internal(_));
    let (internal, external): (Vec<usize>, Vec<usize>) =
        part.sources.iter().partition(|at| graph.sources[**at].written_by.is_some());
    let positions = |of: &[usize], group: &BTreeSet<usize>| {
        (0..).zip(of).filter(|(_, source)| group.contains(source)).map(|(at, _)| at).collect()
    };
    let group = |group: &BTreeSet<usize>| request::CopartitionGroup {
        source_topics: positions(&external, group),
        source_topic_regex: Vec::new(),
        repartition_source_topics: positions(&internal, group),
    };
    let repartition = |at: &usize| {
        let (source, settings) = (
            &graph.sources[*at],
            [("cleanup.policy", "delete"), ("retention.ms", "-1"), ("segment.bytes", "52428800")],
        );
        internal_topic(config, source.topic.of(application), source.partitions, &settings)
    };
    // Expired windows are deleted by tombstones. Retention by time would also delete those that are old but still open.
    let changelog = |store: &usize| {
        let settings = [
            ("cleanup.policy", "compact"),
            ("segment.bytes", "52428800"),
            ("delete.retention.ms", &TOMBSTONES_LAST.to_string()),
        ];
        internal_topic(config, graph.changelog(*store, application), 0, &settings)
    };
    let sinks = part.sinks.iter().map(|sink| &graph.sinks[*sink].topic).filter(|topic| is_internal(topic));
    request::Subtopology {
        subtopology_id: id.to_string().into(),
        source_topics: external.iter().map(|at| graph.sources[*at].topic.of(application).into()).collect(),
        source_topic_regex: Vec::new(),
        state_changelog_topics: part.stores.iter().map(changelog).collect(),
        repartition_sink_topics: sinks.map(|topic| topic.of(application).into()).collect(),
        repartition_source_topics: internal.iter().map(repartition).collect(),
        copartition_groups: graph
            .copartitioned
            .iter()
            .filter(|group| part.sources.iter().any(|source| group.contains(source)))
            .map(group)
            .collect(),
    }
}

fn sent(tasks: &BTreeSet<TaskId>) -> Option<Vec<request::TaskIds>> {
    let tasks: Vec<_> = tasks
        .iter()
        .filter_map(|task| if let TaskId::Of(id, partition) = task { Some((*id, *partition)) } else { None })
        .collect();
    let run = |run: &[(usize, i32)]| request::TaskIds {
        subtopology_id: run[0].0.to_string().into(),
        partitions: run.iter().map(|task| task.1).collect(),
    };
    Some(tasks.chunk_by(|a, b| a.0 == b.0).map(run).collect())
}

/// Describes the group's refusal, or returns `None` if joining again may help.
fn refusal(error: &ClientError, application: &str) -> Option<Error> {
    let remedy = match error {
        ClientError::Broker(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch, _) => return None,
        // The group has expired while this member was away.
        ClientError::Broker(ErrorCode::GroupIdNotFound, why) if !why.contains("not a streams group") => {
            return None;
        }
        _ if error.is_retriable() => return None,
        ClientError::Broker(ErrorCode::GroupIdNotFound, _) => {
            "consumers use that name: choose another application id"
        }
        ClientError::Unsupported(_) | ClientError::Broker(ErrorCode::UnsupportedVersion, _) => {
            "streams groups need Ottla or Apache Kafka 4.2 or later, with the feature streams.version at level 1"
        }
        ClientError::Broker(ErrorCode::InvalidRequest, why) if why.contains("Topology updates") => {
            "it was created with other topics or stores. Use a new application id, or stop all instances and delete the group and its internal topics"
        }
        ClientError::Broker(ErrorCode::GroupAuthorizationFailed | ErrorCode::TopicAuthorizationFailed, _) => {
            "allow READ on the group, and DESCRIBE on the topology's topics"
        }
        _ => "correct that, and start the instance again",
    };
    Some(Error::new(
        ErrorKind::Cluster,
        format!("the group {application} cannot be joined ({error}): {remedy}"),
    ))
}

/// The error that a status becomes if it lasts.
fn lasting(status: &response::Status) -> Option<Error> {
    let why = &status.status_detail;
    let remedy = match status.status_code {
        1 => "Create them, and start the instance again",
        2 if why.contains("same number") => {
            "Topics that are joined or aggregated together need equal partition counts: call Stream::repartition on one side"
        }
        2 => {
            "State is partitioned as the input was when the application began. Call `repartition` on the input with a fixed count, and use a new application id or delete the group and its internal topics"
        }
        3 if why.contains("Unauthorized") || why.contains("Creation failed") => {
            "Allow their creation, and check Config::replication_factor"
        }
        4 => "See that member's log",
        _ => return None,
    };
    Some(Error::invalid(format!("{}. {remedy}", why.trim_end_matches('.'))))
}

pub(super) struct Member<E: Env> {
    pub(super) shared: Arc<Shared>,
    pub(super) client: Client<E>,
    pub(super) id: Str,
}

impl<E: Env> Member<E> {
    /// Stays in the group until the worker has finished, and then leaves.
    pub(super) async fn run(self) {
        let mut channel = GroupChannel::new(self.client.clone(), &self.shared.config.application_id);
        if let Some(failure) = self.stay(&mut channel).await {
            self.shared.standing.lock().failure = Some(failure);
            self.shared.wakes_worker.notify_one();
            while !self.shared.standing.lock().is_finished {
                self.shared.wakes_member.notified().await;
            }
        }
        let leave = self.request(-1);
        until(self.client.env().sleep(Duration::from_secs(2)), channel.streams_heartbeat(&leave)).await;
    }

    async fn stay(&self, channel: &mut GroupChannel<E>) -> Option<Error> {
        let (env, shared, mut backoff) =
            (self.client.env(), &*self.shared, Backoff::new(self.client.config()));
        let (mut endpoints_epoch, mut troubled_since, mut eager_until, mut warned_at) =
            (-1, None, env.now(), None);
        let mut has_pattern_topics = false;
        while !shared.standing.lock().is_finished {
            if !has_pattern_topics {
                match create_pattern_topics(&self.client, &shared.topology.0, &shared.config).await {
                    Ok(()) => has_pattern_topics = true,
                    Err(error) if error.is_retriable() => {
                        tracing::warn!("the topics cannot be listed: {error}");
                        until(
                            env.sleep(backoff.pause(env.random_u64()).max(Duration::from_secs(1))),
                            shared.wakes_member.notified(),
                        )
                        .await;
                        continue;
                    }
                    Err(error) => {
                        let remedy = "allow CREATE on topics that begin with the application id, and check Config::replication_factor";
                        return Some(Error::new(
                            ErrorKind::Cluster,
                            format!(
                                "the topic that stands for a pattern cannot be created ({error}): {remedy}"
                            ),
                        ));
                    }
                }
            }
            let request = self.heartbeat(endpoints_epoch);
            let pause = match channel.streams_heartbeat(&request).await {
                Ok(response) => {
                    backoff.reset();
                    let statuses = response.status.as_deref().unwrap_or_default();
                    let trouble = statuses.iter().find_map(lasting);
                    troubled_since = trouble.as_ref().map(|_| troubled_since.unwrap_or(env.now()));
                    // Partition counts only grow, so topics that differ will hardly become equal.
                    let patience = if statuses.iter().any(|status| matches!(status.status_code, 1 | 3)) {
                        STATUS_PATIENCE
                    } else {
                        STATUS_PATIENCE / 5
                    };
                    if troubled_since.is_some_and(|since| patience <= env.now().since(since)) {
                        return trouble;
                    }
                    if !statuses.is_empty()
                        || response.member_epoch != request.member_epoch
                        || response.active_tasks.is_some()
                    {
                        eager_until = env.now() + EAGER_FOR;
                    }
                    let interval = Duration::from_millis(response.heartbeat_interval_ms.max(1) as u64);
                    endpoints_epoch = response.endpoint_information_epoch;
                    self.accept(response);
                    if env.now() < eager_until { interval.min(EAGER_INTERVAL) } else { interval }
                }
                Err(error) => {
                    if let Some(refusal) = refusal(&error, &shared.config.application_id)
                        && !self.has_deleted_unused_group(&error).await
                    {
                        return Some(refusal);
                    }
                    // The coordinator sends an assignment only once. If that response may be lost, only a join brings it again.
                    self.lose_membership();
                    endpoints_epoch = -1;
                    if warned_at.is_none_or(|at| Duration::from_secs(10) <= env.now().since(at))
                        && error != ClientError::Broker(ErrorCode::CoordinatorLoadInProgress, String::new())
                    {
                        tracing::warn!("joining the group {} again: {error}", shared.config.application_id);
                        warned_at = Some(env.now());
                    }
                    backoff.pause(env.random_u64())
                }
            };
            until(env.sleep(pause), shared.wakes_member.notified()).await;
        }
        None
    }

    /// A group keeps its first topology. One that has never committed anything, perhaps because that topology was wrong, is deleted
    /// to make room for this one. The broker refuses that while it has members.
    async fn has_deleted_unused_group(&self, error: &ClientError) -> bool {
        let group = &self.shared.config.application_id;
        matches!(error, ClientError::Broker(ErrorCode::InvalidRequest, why) if why.contains("Topology updates"))
            && self.client.stable_offsets(group).await.is_ok_and(|offsets| offsets.is_empty())
            && self.client.delete_group(group).await.is_ok()
    }

    fn request(&self, member_epoch: i32) -> StreamsGroupHeartbeatRequest {
        let group_id = self.shared.config.application_id.as_str().into();
        StreamsGroupHeartbeatRequest {
            group_id,
            member_id: self.id.clone(),
            member_epoch,
            ..Default::default()
        }
    }

    fn heartbeat(&self, endpoints_epoch: i32) -> StreamsGroupHeartbeatRequest {
        let (standing, config, graph) =
            (self.shared.standing.lock(), &self.shared.config, &self.shared.topology.0);
        // A task that the worker has not started yet counts as owned, so that it cannot be taken away unnoticed.
        let owned = standing.assigned.as_ref().map(|assigned| Tasks {
            active: &assigned.active | &standing.held.active,
            standby: &assigned.standby | &standing.held.standby,
        });
        let mut request = self.request(standing.epoch);
        if owned.is_none() {
            let subtopologies = graph
                .subtopologies
                .iter()
                .enumerate()
                .map(|(id, part)| described(graph, config, id, part))
                .collect();
            request.topology = Some(request::Topology { epoch: 0, subtopologies });
            (request.member_epoch, request.rebalance_timeout_ms) = (0, REBALANCE_TIMEOUT_MS);
            request.process_id = Some(self.id.clone());
            request.client_tags = Some(vec![request::KeyValue { key: MERGE_TAG.into(), value: "1".into() }]);
        }
        let Tasks { active, standby } = owned.unwrap_or_default();
        (request.active_tasks, request.standby_tasks, request.warmup_tasks) =
            (sent(&active), sent(&standby), Some(Vec::new()));
        request.user_endpoint = config
            .endpoint
            .as_ref()
            .map(|Endpoint { host, port }| request::Endpoint { host: host.as_str().into(), port: *port });
        request.endpoint_information_epoch = endpoints_epoch;
        request
    }

    fn accept(&self, response: StreamsGroupHeartbeatResponse) {
        let parts = self.shared.topology.0.subtopologies.len();
        let tasks = |all: Option<Vec<response::TaskIds>>| {
            let known = all.into_iter().flatten().filter_map(|ids| {
                Some((ids.subtopology_id.parse().ok().filter(|id| *id < parts)?, ids.partitions))
            });
            known
                .flat_map(|(id, partitions)| {
                    partitions.into_iter().map(move |partition| TaskId::Of(id, partition))
                })
                .collect_tree()
        };
        let mut standing = self.shared.standing.lock();
        standing.epoch = response.member_epoch;
        standing.is_ready =
            response.status.iter().flatten().all(|status| !(1..=3).contains(&status.status_code));
        standing.is_assignment_delayed =
            !standing.is_ready || response.status.iter().flatten().any(|status| status.status_code == 5);
        if response.active_tasks.is_some() || standing.assigned.is_none() {
            standing.assigned =
                Some(Tasks { active: tasks(response.active_tasks), standby: tasks(response.standby_tasks) });
            self.shared.wakes_worker.notify_one();
        }
        let Some(instances) = response.partitions_by_user_endpoint else { return };
        standing.served.clear();
        for instance in instances {
            let endpoint =
                Endpoint { host: instance.user_endpoint.host.to_string(), port: instance.user_endpoint.port };
            for (topics, is_active) in
                [(instance.active_partitions, true), (instance.standby_partitions, false)]
            {
                for (topic, partition) in topics
                    .iter()
                    .flat_map(|topic| topic.partitions.iter().map(|partition| (&topic.topic, *partition)))
                {
                    let (active, standbys) =
                        standing.served.entry((topic.to_string(), partition)).or_default();
                    if is_active { *active = Some(endpoint.clone()) } else { standbys.push(endpoint.clone()) }
                }
            }
        }
    }

    fn lose_membership(&self) {
        let mut standing = self.shared.standing.lock();
        if standing.assigned.take().is_some() {
            (standing.generation, standing.held) = (standing.generation + 1, Tasks::default());
            self.shared.wakes_worker.notify_one();
        }
    }
}
