//! The rules for tiered storage. A problem's text names the store and its objects, so it takes `Describe` on the
//! cluster. Others learn only that there is one.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::{
    messages::generated::{
        self as m,
        describe_tiers::{DescribeTiersRequest, DescribeTiersResponse, response::DescribedTierTopic},
    },
    wire::Str,
};

use super::{Rule, sift};
use crate::handlers::caller::Caller;

const HIDDEN: &str = "the cause is in the broker's log, and is shown to users who may describe the cluster";

refusable! {
    adopt_store: AdoptStoreRequest => AdoptStoreResponse { error_message },
    attach_history: AttachHistoryRequest => AttachHistoryResponse { error_message },
    describe_tiers: DescribeTiersRequest => DescribeTiersResponse { error_message },
}

impl Rule for DescribeTiersRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut DescribeTiersResponse) -> Result<(), ErrorCode> {
        if let Some(topics) = &mut self.topics {
            denied.topics = sift(
                topics,
                |name| caller.require(Describe, Topic, name),
                |name, error| DescribedTierTopic {
                    name: name.clone(),
                    error_code: error.code,
                    partitions: Vec::new(),
                },
            );
        }
        Ok(())
    }

    fn complete(
        &self,
        caller: &Caller<'_>,
        denied: DescribeTiersResponse,
        response: &mut DescribeTiersResponse,
    ) {
        if self.topics.is_none() {
            response.topics.retain(|topic| caller.sees(&topic.name));
        }
        if !caller.may_on_cluster(Describe) {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            let problems = [&mut response.store_problem, &mut response.restore_point_problem];
            for problem in partitions.map(|partition| &mut partition.problem).chain(problems).flatten() {
                *problem = Str::from_static(HIDDEN);
            }
        }
        response.topics.extend(denied.topics);
    }
}

impl Rule for m::adopt_store::AdoptStoreRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        caller.changed("Cluster", "kafka-cluster", "", response.error_code);
    }
}

/// Deleted records become readable again, perhaps under a name with other ACLs. So it takes the permission that changing ACLs does.
impl Rule for m::attach_history::AttachHistoryRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        if !self.validate_only {
            caller.changed(
                "Topic",
                &self.topic,
                self.create_as.as_deref().unwrap_or_default(),
                response.error_code,
            );
        }
    }
}
