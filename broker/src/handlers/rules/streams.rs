//! Rules for streams groups.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
    types::{TopicName, is_internal},
};
use ottla_net::{
    messages::generated::{
        self as m,
        streams_group_heartbeat::{StreamsGroupHeartbeatRequest, request::Topology},
    },
    wire::Str,
};

use super::Rule;
use crate::handlers::caller::Caller;

/// Every topic that a topology names.
pub(in crate::handlers) fn topics_of(topology: &Topology) -> impl Iterator<Item = &Str> {
    topology.subtopologies.iter().flat_map(|part| {
        let internal = part.repartition_source_topics.iter().chain(&part.state_changelog_topics);
        part.source_topics
            .iter()
            .chain(&part.repartition_sink_topics)
            .chain(internal.map(|topic| &topic.name))
    })
}

/// Whether a topology may name this topic.
pub(in crate::handlers) fn is_usable(topic: &str) -> bool {
    !is_internal(topic) && TopicName::new(topic).is_ok()
}

refusable! {
    streams_group_heartbeat: StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse { error_message },
}

impl Rule for StreamsGroupHeartbeatRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require(Read, Group, &self.group_id)?;
        let topics = || self.topology.iter().flat_map(topics_of);
        // The handler refuses a name that no topology may have, whatever the ACLs say.
        if topics().all(|topic| is_usable(topic)) {
            topics().try_for_each(|topic| caller.require(Describe, Topic, topic))?;
        }
        Ok(())
    }
}
