//! Rules for the APIs that describe groups. The caller must be allowed to describe a group, and each topic that its
//! description names.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::{messages::generated as m, wire::Str};

use super::{Error, Refusable, Rule, each, prepend, sift};
use crate::handlers::caller::Caller;

/// Implements both traits. A row names the request's list of group ids, and the function that lists a description's topics.
macro_rules! describing {
    ($($module:ident: $request:ident.$ids:ident => $response:ident, $topics:ident);* $(;)?) => {$(
        impl Refusable for m::$module::$request {
            type Response = m::$module::$response;

            fn refused(&self, error: &Error) -> Self::Response {
                Self::Response { groups: each(&self.$ids, error, Description::refused), ..Default::default() }
            }
        }

        impl Description for m::$module::response::DescribedGroup {
            fn refused(id: &Str, error: &Error) -> Self {
                Self {
                    group_id: id.clone(),
                    error_code: error.code,
                    error_message: error.message.clone(),
                    ..Default::default()
                }
            }
        }

        impl Rule for m::$module::$request {
            fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
                let check = |id: &Str| caller.require(Describe, Group, id);
                denied.groups = sift(&mut self.$ids, check, Description::refused);
                Ok(())
            }

            fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
                for group in &mut response.groups {
                    let visible = $topics(group).try_for_each(|topic| caller.require(Describe, Topic, topic));
                    if let Err(code) = visible {
                        *group = Description::refused(&group.group_id, &code.into());
                    }
                    if self.include_authorized_operations && group.error_code == 0 {
                        group.authorized_operations = caller.operations(Group, &group.group_id);
                    }
                }
                prepend(&mut response.groups, denied.groups);
            }
        }
    )*};
}

/// A group's entry in a response.
trait Description {
    fn refused(id: &Str, error: &Error) -> Self;
}

describing! {
    describe_groups: DescribeGroupsRequest.groups => DescribeGroupsResponse, classic_topics;
    consumer_group_describe: ConsumerGroupDescribeRequest.group_ids => ConsumerGroupDescribeResponse, consumer_topics;
    share_group_describe: ShareGroupDescribeRequest.group_ids => ShareGroupDescribeResponse, share_topics;
    streams_group_describe: StreamsGroupDescribeRequest.group_ids => StreamsGroupDescribeResponse, streams_topics;
}

/// The topics of a classic group are inside its members' opaque metadata, and are not checked.
fn classic_topics(_: &m::describe_groups::response::DescribedGroup) -> impl Iterator<Item = &Str> {
    std::iter::empty()
}

fn consumer_topics(
    group: &m::consumer_group_describe::response::DescribedGroup,
) -> impl Iterator<Item = &Str> {
    let assignments = group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
    assignments.flat_map(|assignment| &assignment.topic_partitions).map(|topic| &topic.topic_name)
}

fn share_topics(group: &m::share_group_describe::response::DescribedGroup) -> impl Iterator<Item = &Str> {
    group.members.iter().flat_map(|member| &member.assignment.topic_partitions).map(|topic| &topic.topic_name)
}

fn streams_topics(group: &m::streams_group_describe::response::DescribedGroup) -> impl Iterator<Item = &Str> {
    let parts = group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
    parts.flat_map(|part| {
        let internal = part.repartition_source_topics.iter().chain(&part.state_changelog_topics);
        part.source_topics
            .iter()
            .chain(&part.repartition_sink_topics)
            .chain(internal.map(|topic| &topic.name))
    })
}
