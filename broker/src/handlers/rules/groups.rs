//! Rules for group membership and administration.

use std::collections::BTreeSet;

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::{
    messages::generated::{
        self as m,
        consumer_group_describe::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse},
        consumer_group_heartbeat::ConsumerGroupHeartbeatRequest,
        delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse, response::DeletableGroupResult},
        describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse},
        find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse, response::Coordinator},
        list_groups::ListGroupsRequest,
    },
    wire::Str,
};

use super::{Error, Refusable, Rule, each, prepend, sift};
use crate::handlers::caller::Caller;

refusable! {
    consumer_group_heartbeat: ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse { error_message },
    heartbeat: HeartbeatRequest => HeartbeatResponse {},
    join_group: JoinGroupRequest => JoinGroupResponse {},
    leave_group: LeaveGroupRequest => LeaveGroupResponse {},
    list_groups: ListGroupsRequest => ListGroupsResponse {},
    sync_group: SyncGroupRequest => SyncGroupResponse {},
}

whole! {
    heartbeat: HeartbeatRequest => |request, caller| caller.require(Read, Group, &request.group_id),
    join_group: JoinGroupRequest => |request, caller| caller.require(Read, Group, &request.group_id),
    leave_group: LeaveGroupRequest => |request, caller| caller.require(Read, Group, &request.group_id),
    sync_group: SyncGroupRequest => |request, caller| caller.require(Read, Group, &request.group_id),
}

impl Rule for ConsumerGroupHeartbeatRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require(Read, Group, &self.group_id)?;
        self.subscribed_topic_names
            .iter()
            .flatten()
            .try_for_each(|topic| caller.require(Describe, Topic, topic))
    }
}

impl Rule for ListGroupsRequest {
    fn admit(&mut self, _: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        if !caller.may_on_cluster(Describe) {
            response.groups.retain(|group| caller.may(Describe, Group, &group.group_id));
        }
    }
}

fn find_coordinator_error(entry: &Str, error: &Error) -> Coordinator {
    Coordinator {
        key: entry.clone(),
        node_id: -1,
        port: -1,
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

impl Refusable for FindCoordinatorRequest {
    type Response = FindCoordinatorResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response {
            coordinators: each(&self.coordinator_keys, error, find_coordinator_error),
            node_id: -1,
            port: -1,
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        }
    }
}

impl Rule for FindCoordinatorRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        let require = |key: &str| match self.key_type {
            0 => caller.require(Describe, Group, key),
            1 => caller.require(Describe, TransactionalId, key),
            2 if 6 <= caller.version => caller.require_on_cluster(ClusterAction),
            _ => Ok(()),
        };
        if caller.version < 4 {
            return require(&self.key);
        }
        denied.coordinators =
            sift(&mut self.coordinator_keys, |entry| require(entry), find_coordinator_error);
        Ok(())
    }

    fn complete(&self, _: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        response.coordinators.extend(denied.coordinators);
    }
}

fn describe_groups_error(entry: &Str, error: &Error) -> m::describe_groups::response::DescribedGroup {
    m::describe_groups::response::DescribedGroup {
        group_id: entry.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

impl Refusable for DescribeGroupsRequest {
    type Response = DescribeGroupsResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response { groups: each(&self.groups, error, describe_groups_error), ..Default::default() }
    }
}

impl Rule for DescribeGroupsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        denied.groups =
            sift(&mut self.groups, |entry| caller.require(Describe, Group, entry), describe_groups_error);
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for group in response
            .groups
            .iter_mut()
            .filter(|group| self.include_authorized_operations && group.error_code == 0)
        {
            group.authorized_operations = caller.operations(Group, &group.group_id);
        }
        prepend(&mut response.groups, denied.groups);
    }
}

fn consumer_group_describe_error(
    entry: &Str,
    error: &Error,
) -> m::consumer_group_describe::response::DescribedGroup {
    m::consumer_group_describe::response::DescribedGroup {
        group_id: entry.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

impl Refusable for ConsumerGroupDescribeRequest {
    type Response = ConsumerGroupDescribeResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response {
            groups: each(&self.group_ids, error, consumer_group_describe_error),
            ..Default::default()
        }
    }
}

impl Rule for ConsumerGroupDescribeRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        denied.groups = sift(
            &mut self.group_ids,
            |entry| caller.require(Describe, Group, entry),
            consumer_group_describe_error,
        );
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for group in &mut response.groups {
            let assignments =
                group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
            let visible = assignments
                .flat_map(|assignment| &assignment.topic_partitions)
                .try_for_each(|topic| caller.require(Describe, Topic, &topic.topic_name));
            if let Err(code) = visible {
                *group = consumer_group_describe_error(&group.group_id, &code.into());
            }
        }
        for group in response
            .groups
            .iter_mut()
            .filter(|group| self.include_authorized_operations && group.error_code == 0)
        {
            group.authorized_operations = caller.operations(Group, &group.group_id);
        }
        prepend(&mut response.groups, denied.groups);
    }
}

fn delete_groups_error(entry: &Str, error: &Error) -> DeletableGroupResult {
    DeletableGroupResult { group_id: entry.clone(), error_code: error.code }
}

impl Refusable for DeleteGroupsRequest {
    type Response = DeleteGroupsResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response { results: each(&self.groups_names, error, delete_groups_error), ..Default::default() }
    }
}

impl Rule for DeleteGroupsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        let mut seen = BTreeSet::new();
        self.groups_names.retain(|name| seen.insert(name.clone()));
        denied.results =
            sift(&mut self.groups_names, |entry| caller.require(Delete, Group, entry), delete_groups_error);
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        response
            .results
            .iter()
            .for_each(|result| caller.changed(Group, &result.group_id, "", result.error_code));
        response.results.extend(denied.results);
    }
}
