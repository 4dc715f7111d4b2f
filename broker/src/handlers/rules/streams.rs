//! Rules for streams groups.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::messages::generated::{self as m, streams_group_heartbeat::StreamsGroupHeartbeatRequest};

use super::Rule;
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
