//! Confirms that a coordinator is still the leader, for responses that append nothing.
//!
//! Committing an append proves leadership, but a read does not: a partitioned broker may not know that
//! another broker has committed newer offsets. The coordinator therefore asks the in-sync replicas for the
//! partition's leader epoch. A successor is elected from among them, and knows its epoch before it commits
//! anything.

use ottla_core::{env::Env, types::Mono};
use ottla_net::{
    messages::{
        ApiKey,
        generated::metadata::{MetadataRequest, MetadataResponse, request::MetadataRequestTopic},
    },
    wire::Str,
};

use super::shard::{Drivable, ShardDriver, ShardError};
use crate::{common::peers::ConnectionPurpose, controller::Common};

/// The error while leadership is neither confirmed nor refuted. On any other OffsetFetch error code,
/// librdkafka or the Java consumer stops retrying.
const UNCONFIRMED: ShardError = ShardError::Loading;

/// Confirms that no other coordinator has committed anything before `since`.
///
/// # Errors
/// An in-sync replica knows a later leader or does not respond, or the out-of-sync replicas could commit on
/// their own.
pub(super) async fn confirm<E: Env, S: Drivable>(
    common: &Common<E>,
    driver: &ShardDriver<E, S>,
    since: Mono,
) -> Result<(), ShardError> {
    // A request for many groups needs only one confirmation.
    if driver.is_confirmed(since) {
        return Ok(());
    }
    let (began, partition) = (common.env.now(), driver.partition());
    let witnesses = partition.as_leader().witnesses(driver.epoch()).ok_or(UNCONFIRMED)?;
    let topic =
        MetadataRequestTopic { name: Some(Str::from(partition.topic.as_str())), ..Default::default() };
    let request =
        MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation: false, ..Default::default() };
    let within = driver.commit_timeout();
    for witness in witnesses {
        let asked = common.channel.ask_broker(
            witness,
            ConnectionPurpose::Witness,
            ApiKey::Metadata,
            &request,
            within,
        );
        let answer: MetadataResponse = asked.await.map_err(|_| UNCONFIRMED)?;
        let mut reported = answer.topics.iter().flat_map(|topic| &topic.partitions);
        match reported.find(|reported| reported.partition_index == partition.index.0) {
            Some(reported) if reported.leader_epoch <= driver.epoch().0 => {}
            Some(reported) if reported.leader_id != common.channel.node.0 => {
                return Err(ShardError::NotCoordinator);
            }
            _ => return Err(UNCONFIRMED),
        }
    }
    driver.note_confirmed(began);
    Ok(())
}
