//! Rules for health. Accepting a loss takes the permission that an unclean election does.

use ottla_core::{acl::Operation::*, errors::ErrorCode};
use ottla_net::messages::generated as m;

use super::Rule;
use crate::handlers::caller::Caller;

refusable! {
    abandon_partitions: AbandonPartitionsRequest => AbandonPartitionsResponse { error_message },
    acknowledge_loss: AcknowledgeLossRequest => AcknowledgeLossResponse { error_message },
    describe_health: DescribeHealthRequest => DescribeHealthResponse {},
    report_health: ReportHealthRequest => ReportHealthResponse {},
}

whole! {
    describe_health: DescribeHealthRequest => |_, caller| caller.require_on_cluster(Describe),
    report_health: ReportHealthRequest => |request, caller| caller.require_node(request.broker_id),
}

impl Rule for m::acknowledge_loss::AcknowledgeLossRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        caller.changed(
            "Condition",
            &self.id,
            self.subject.as_deref().unwrap_or_default(),
            response.error_code,
        );
    }
}

impl Rule for m::abandon_partitions::AbandonPartitionsRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require_on_cluster(Alter)
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        if response.error_code != 0 {
            caller.changed("Cluster", "kafka-cluster", "", response.error_code);
        }
        for partition in &response.partitions {
            caller.changed("Topic", &partition.topic, &format!("partition {}", partition.index), 0);
        }
    }
}
