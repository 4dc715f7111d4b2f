//! Rules for streams groups.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::{
    messages::generated::{
        self as m,
        streams_group_describe::{
            StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, response::DescribedGroup,
        },
        streams_group_heartbeat::StreamsGroupHeartbeatRequest,
    },
    wire::Str,
};

use super::{Error, Refusable, Rule, each, prepend, sift};
use crate::handlers::{
    caller::Caller,
    groups::streams::{is_usable, topics_of},
};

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

fn describe_error(entry: &Str, error: &Error) -> DescribedGroup {
    DescribedGroup {
        group_id: entry.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

impl Refusable for StreamsGroupDescribeRequest {
    type Response = StreamsGroupDescribeResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response { groups: each(&self.group_ids, error, describe_error), ..Default::default() }
    }
}

impl Rule for StreamsGroupDescribeRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        denied.groups =
            sift(&mut self.group_ids, |entry| caller.require(Describe, Group, entry), describe_error);
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for group in &mut response.groups {
            let parts = group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
            let visible = parts
                .flat_map(|part| {
                    let internal = part.repartition_source_topics.iter().chain(&part.state_changelog_topics);
                    part.source_topics
                        .iter()
                        .chain(&part.repartition_sink_topics)
                        .chain(internal.map(|topic| &topic.name))
                })
                .try_for_each(|topic| caller.require(Describe, Topic, topic));
            if let Err(code) = visible {
                *group = describe_error(&group.group_id, &code.into());
            }
            if self.include_authorized_operations && group.error_code == 0 {
                group.authorized_operations = caller.operations(Group, &group.group_id);
            }
        }
        prepend(&mut response.groups, denied.groups);
    }
}
