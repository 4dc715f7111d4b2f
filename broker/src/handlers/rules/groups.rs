//! Rules for group membership and administration.

use std::collections::BTreeSet;

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::{
    messages::generated::{
        self as m,
        delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse, response::DeletableGroupResult},
        find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse, response::Coordinator},
        list_groups::ListGroupsRequest,
    },
    wire::Str,
};

use super::{Error, Refusable, Rule, each, sift};
use crate::handlers::caller::Caller;

refusable! {
    consumer_group_heartbeat: ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse { error_message },
    heartbeat: HeartbeatRequest => HeartbeatResponse {},
    join_group: JoinGroupRequest => JoinGroupResponse {},
    leave_group: LeaveGroupRequest => LeaveGroupResponse {},
    list_groups: ListGroupsRequest => ListGroupsResponse {},
    share_group_heartbeat: ShareGroupHeartbeatRequest => ShareGroupHeartbeatResponse { error_message },
    sync_group: SyncGroupRequest => SyncGroupResponse {},
}

refusable_entries! {
    DeleteGroupsRequest.groups_names => DeleteGroupsResponse.results: delete_groups_error,
}

whole! {
    consumer_group_heartbeat: ConsumerGroupHeartbeatRequest => |request, caller| {
        may_subscribe(caller, &request.group_id, request.subscribed_topic_names.as_deref())
    },
    share_group_heartbeat: ShareGroupHeartbeatRequest => |request, caller| {
        may_subscribe(caller, &request.group_id, request.subscribed_topic_names.as_deref())
    },
    heartbeat: HeartbeatRequest => |request, caller| caller.require(Read, Group, &request.group_id),
    join_group: JoinGroupRequest => |request, caller| caller.require(Read, Group, &request.group_id),
    leave_group: LeaveGroupRequest => |request, caller| caller.require(Read, Group, &request.group_id),
    sync_group: SyncGroupRequest => |request, caller| caller.require(Read, Group, &request.group_id),
}

/// Checks the heartbeat of a member of a consumer group or a share group.
fn may_subscribe(caller: &Caller<'_>, group: &str, topics: Option<&[Str]>) -> Result<(), ErrorCode> {
    caller.require(Read, Group, group)?;
    topics.unwrap_or_default().iter().try_for_each(|topic| caller.require(Describe, Topic, topic))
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

fn delete_groups_error(entry: &Str, error: &Error) -> DeletableGroupResult {
    DeletableGroupResult { group_id: entry.clone(), error_code: error.code }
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
