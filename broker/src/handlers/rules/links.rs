//! Rules for links. A link makes brokers connect to an address of the caller's choice and write any topic, so changing one
//! takes the permission that also changes ACLs.

use ottla_client::link::{Inquiry, Operation};
use ottla_core::{
    acl::{Operation::*, ResourceType},
    errors::ErrorCode,
};
use ottla_net::messages::generated::{
    self as m,
    alter_link::{AlterLinkRequest, AlterLinkResponse},
};

use super::Rule;
use crate::handlers::caller::Caller;

refusable! {
    alter_link: AlterLinkRequest => AlterLinkResponse { error_message },
    describe_links: DescribeLinksRequest => DescribeLinksResponse {},
    probe_link: ProbeLinkRequest => ProbeLinkResponse { error_message },
}

whole! {
    describe_links: DescribeLinksRequest => |request, caller| match request.copies_groups {
        true => caller.require_on_cluster(Alter),
        false if caller.may_on_cluster(ClusterAction) => Ok(()),
        false => caller.require_on_cluster(Describe),
    },
    probe_link: ProbeLinkRequest => |request, caller| match Inquiry::of(request) {
        Some(Inquiry::Details) if caller.may_on_cluster(ClusterAction) => Ok(()),
        Some(Inquiry::Details) => caller.require_on_cluster(Describe),
        Some(Inquiry::Origin(topic)) => caller.require_on_topic(Describe, &topic, None),
        Some(Inquiry::Progress { group, topic }) => caller
            .require(Describe, ResourceType::Group, &group)
            .and_then(|()| caller.require_on_topic(Describe, &topic, None)),
        _ => caller.require_on_cluster(Alter),
    },
}

fn is_of_broker(request: &AlterLinkRequest) -> bool {
    use Operation::*;
    matches!(
        Operation::from_code(request.operation),
        Some(
            Follow
                | Mark
                | MarkUnverified
                | CopyAgain
                | CopyAccess
                | NoteLineage
                | CopyGroupSettings
                | NoteEpochs
                | NoteStop
        )
    )
}

impl Rule for AlterLinkRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut AlterLinkResponse) -> Result<(), ErrorCode> {
        if is_of_broker(self) { caller.require_any_node() } else { caller.require_on_cluster(Alter) }
    }

    fn complete(&self, caller: &Caller<'_>, _: AlterLinkResponse, response: &mut AlterLinkResponse) {
        if let Some(operation) = Operation::from_code(self.operation).filter(|_| !is_of_broker(self)) {
            let topics = self
                .topics
                .iter()
                .map(|topic| &*topic.name)
                .chain(self.partitions.iter().map(|partition| &*partition.topic));
            let detail = format!("{operation:?} {:.1000}", Vec::from_iter(topics).join(","));
            caller.changed("Link", &self.link, detail.trim_end(), response.error_code);
        }
    }
}
