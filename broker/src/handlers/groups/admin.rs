//! ListGroups, DescribeGroups, DeleteGroups.

use std::collections::BTreeSet;

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    group::messages::{Answer, Described, Listed, Request},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse, response::DeletableGroupResult},
            describe_groups::{
                DescribeGroupsRequest, DescribeGroupsResponse,
                response::{DescribedGroup, DescribedGroupMember},
            },
            list_groups::{ListGroupsRequest, ListGroupsResponse, response::ListedGroup},
        },
    },
    wire::Str,
};

use super::{GroupApis, unanswered};
use crate::handlers::response_size::ResponseSize;
use crate::handlers::{message, rules::Refusable};

/// The first version that has an error for a group that is not there.
const NOT_FOUND_SINCE: i16 = 6;

/// Whether a filter lets a value through; none at all lets everything through.
fn passes(filter: &[Str], value: &str) -> bool {
    filter.is_empty() || filter.iter().any(|wanted| wanted.eq_ignore_ascii_case(value))
}

impl<E: Env> GroupApis<'_, E> {
    pub(in crate::handlers) async fn list_groups(&self, request: &ListGroupsRequest) -> ListGroupsResponse {
        let mut response = ListGroupsResponse::default();
        for driver in self.groups.start_all() {
            let listed = match driver.ask(Request::List).await {
                Ok(Answer::Groups(listed)) => listed,
                other => match unanswered(ApiKey::ListGroups, other) {
                    ErrorCode::None => continue,
                    code => return request.refused(&code.into()),
                },
            };
            let wanted = |group: &Listed| {
                passes(&request.states_filter, group.state) && passes(&request.types_filter, group.kind)
            };
            response.groups.extend(listed.into_iter().filter(wanted).map(|group| ListedGroup {
                group_id: Str::from(group.group),
                protocol_type: Str::from(group.protocol_type),
                group_state: Str::from(group.state.to_owned()),
                group_type: Str::from(group.kind.to_owned()),
            }));
        }
        response
    }

    pub(in crate::handlers) async fn describe_groups(
        &self,
        request: &DescribeGroupsRequest,
        version: i16,
    ) -> DescribeGroupsResponse {
        let mut response = DescribeGroupsResponse::default();
        let mut size = ResponseSize::default();
        for name in &request.groups {
            let asked = Request::Describe(name.to_string());
            let mut group = DescribedGroup { group_id: name.clone(), ..Default::default() };
            if size.is_full() {
                group.error_code = ErrorCode::MessageTooLarge.code();
                response.groups.push(group);
                continue;
            }
            match self.ask_group(name, asked).await {
                Ok(Answer::Group(Ok(found))) => {
                    group.group_state = Str::from(found.state.name().to_owned());
                    group.protocol_type = Str::from(found.protocol_type);
                    group.protocol_data = Str::from(found.protocol);
                    group.members = found.members.into_iter().map(member).collect();
                }
                Ok(Answer::Group(Err(is_other))) => {
                    group.group_state = Str::from("Dead".to_owned());
                    if NOT_FOUND_SINCE <= version {
                        group.error_code = ErrorCode::GroupIdNotFound.code();
                        let what = if is_other { "is not a classic group" } else { "not found" };
                        group.error_message = message(format!("Group {name} {what}."));
                    }
                }
                other => group.error_code = unanswered(ApiKey::DescribeGroups, other).code(),
            }
            size.add_encoded(ApiKey::DescribeGroups, &group);
            response.groups.push(group);
        }
        response
    }

    pub(in crate::handlers) async fn delete_groups(
        &self,
        request: &DeleteGroupsRequest,
    ) -> DeleteGroupsResponse {
        let mut response = DeleteGroupsResponse::default();
        let mut seen = BTreeSet::new();
        for name in request.groups_names.iter().filter(|name| seen.insert((*name).clone())) {
            let code = self.delete_group(name).await;
            response.results.push(DeletableGroupResult { group_id: name.clone(), error_code: code.code() });
        }
        response
    }

    /// A share group ends once the share coordinator has deleted its state.
    async fn delete_group(&self, name: &str) -> ErrorCode {
        match self.ask_group(name, Request::Delete(name.to_owned())).await {
            Ok(Answer::Delete(code)) => code,
            Ok(Answer::Accepted(Err(refused))) => refused.code,
            Ok(Answer::Accepted(Ok(topics))) => {
                let within = 2 * self.settings.latest().share.write_timeout;
                let is_done = topics.is_empty()
                    || self.share_groups.wait(name, within, &|work| work.delete.is_empty()).await;
                if is_done { ErrorCode::None } else { ErrorCode::CoordinatorNotAvailable }
            }
            Ok(_) => ErrorCode::UnknownServerError,
            Err(why) => {
                // A deletion that is committed late must be carried out too.
                self.groups.may_have_work.notify_one();
                unanswered(ApiKey::DeleteGroups, Err(why))
            }
        }
    }
}

fn member(member: Described) -> DescribedGroupMember {
    DescribedGroupMember {
        member_id: Str::from(member.id),
        group_instance_id: member.instance.map(Str::from),
        client_id: Str::from(member.client_id),
        client_host: Str::from(member.client_host),
        member_metadata: member.metadata,
        member_assignment: member.assignment,
    }
}
