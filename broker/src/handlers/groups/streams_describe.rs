//! StreamsGroupDescribe (KIP-1071).

use std::collections::BTreeSet;

use ottla_core::{
    collect::CollectTree,
    env::Env,
    errors::ErrorCode,
    group::{
        messages::{Answer, Refused, Request},
        streams::{
            messages::Description,
            stored::{Member, Task, Tasks},
            topology::{InternalTopic, Layout, Subtopology, Topology},
        },
    },
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::streams_group_describe::{
            StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
            response::{self, DescribedGroup},
        },
    },
    wire::Str,
};

use super::{GroupApis, nameless_first, refused, streams::by_subtopology, unavailable};
use crate::handlers::response_size::{ResponseSize, TOO_LARGE};
use crate::handlers::rules::Error;

impl<E: Env> GroupApis<'_, E> {
    pub(in crate::handlers) async fn streams_group_describe(
        &self,
        request: &StreamsGroupDescribeRequest,
    ) -> StreamsGroupDescribeResponse {
        let mut groups = Vec::new();
        let mut size = ResponseSize::default();
        // Groups without a name are refused, and come first.
        for name in nameless_first(&request.group_ids) {
            let found = match size.is_full() {
                _ if name.is_empty() => refused(ErrorCode::InvalidGroupId, ""),
                true => refused(ErrorCode::MessageTooLarge, TOO_LARGE),
                false => self.describe_streams(name).await,
            };
            let group = match found.map_err(Error::from) {
                Ok(found) => {
                    size.add(found.bytes);
                    described(&found)
                }
                Err(Error { code, message }) => {
                    DescribedGroup { error_code: code, error_message: message, ..Default::default() }
                }
            };
            groups.push(DescribedGroup { group_id: name.clone(), ..group });
        }
        StreamsGroupDescribeResponse { groups, ..Default::default() }
    }

    async fn describe_streams(&self, name: &Str) -> Result<Box<Description>, Refused> {
        self.serves_streams()?;
        match self.ask_group(name, Request::DescribeStreams(name.to_string())).await {
            Ok(Answer::StreamsGroup(found)) => found,
            other => unavailable(ApiKey::StreamsGroupDescribe, other),
        }
    }
}

fn pair((key, value): (&String, &String)) -> response::KeyValue {
    response::KeyValue { key: key.as_str().into(), value: value.as_str().into() }
}

fn topology(topology: &Topology, layout: Option<&Layout>) -> response::Topology {
    let names = |names: &[String]| {
        names.iter().collect_tree::<BTreeSet<_>>().into_iter().map(|name| name.as_str().into()).collect()
    };
    let topics = |topics: &[InternalTopic]| {
        let one = |topic: &InternalTopic| response::TopicInfo {
            name: topic.name.as_str().into(),
            partitions: layout
                .and_then(|layout| layout.counts.get(&topic.name))
                .copied()
                .unwrap_or(topic.partitions),
            replication_factor: topic.replication_factor,
            topic_configs: topic.configs.iter().map(|(key, value)| pair((key, value))).collect(),
        };
        let mut all: Vec<_> = topics.iter().map(one).collect();
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    };
    let part = |(id, part): (&String, &Subtopology)| response::Subtopology {
        subtopology_id: id.as_str().into(),
        source_topics: names(&part.sources),
        repartition_sink_topics: names(&part.repartition_sinks),
        state_changelog_topics: topics(&part.changelogs),
        repartition_source_topics: topics(&part.repartition_sources),
    };
    response::Topology {
        epoch: topology.epoch,
        subtopologies: Some(topology.subtopologies.iter().map(part).collect()),
    }
}

fn described(Description { stored, layout, .. }: &Description) -> DescribedGroup {
    let ids = |tasks: &BTreeSet<Task>| {
        by_subtopology(tasks)
            .map(|(subtopology_id, partitions)| response::TaskIds { subtopology_id, partitions })
            .collect()
    };
    let assignment = |tasks: &Tasks| response::Assignment {
        active_tasks: ids(&tasks.active),
        standby_tasks: ids(&tasks.standby),
        warmup_tasks: Vec::new(),
    };
    let member = |(id, member): (&String, &Member)| response::Member {
        member_id: id.as_str().into(),
        member_epoch: stored.current(id).epoch,
        rack_id: member.rack.as_deref().map(Str::from),
        client_id: member.client_id.as_str().into(),
        client_host: member.client_host.as_str().into(),
        topology_epoch: member.topology_epoch,
        process_id: member.process.as_str().into(),
        user_endpoint: member
            .endpoint
            .as_ref()
            .map(|(host, port)| response::Endpoint { host: host.as_str().into(), port: *port }),
        client_tags: member.tags.iter().map(pair).collect(),
        assignment: assignment(&stored.current(id).assigned),
        target_assignment: assignment(stored.target_of(id)),
        ..Default::default()
    };
    DescribedGroup {
        group_state: stored.state().into(),
        group_epoch: stored.group_epoch(),
        assignment_epoch: if stored.members.is_empty() {
            stored.group_epoch()
        } else {
            stored.target_epoch()
        },
        topology: stored.topology.as_ref().map(|known| topology(known, layout.as_ref())),
        members: stored.members.iter().map(member).collect(),
        ..DescribedGroup::default()
    }
}
