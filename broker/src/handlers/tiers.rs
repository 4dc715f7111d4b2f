//! DescribeTiers, which is Ottla's own.

use std::collections::BTreeSet;

use ottla_core::{collect::CollectTree, controller::TopicImage, env::Env, errors::ErrorCode, types::Offset};
use ottla_net::{
    messages::generated::describe_tiers::{
        DescribeTiersRequest, DescribeTiersResponse,
        response::{DescribedTierPartition, DescribedTierTopic},
    },
    wire::Str,
};

use crate::broker::Broker;

/// After so many partitions others may use the core.
const LOOKS_AT_ONCE: usize = 200;

/// Describes the store, and those of the topics' tiered partitions that this broker leads.
pub(crate) async fn describe<E: Env>(
    broker: &Broker<E>,
    request: &DescribeTiersRequest,
) -> DescribeTiersResponse {
    broker.reads.recheck().await;
    let (image, mut topics, mut looks) = (broker.quorum.image(), Vec::new(), 0);
    let names: BTreeSet<Str> = match &request.topics {
        Some(names) => names.iter().cloned().collect_tree(),
        None => image
            .topics()
            .filter(|t| broker.remote.uploads(t))
            .map(|t| Str::from(t.name.as_str()))
            .collect_tree(),
    };
    for name in names {
        let (error, partitions) = match image.topic(&name) {
            Some(topic) if broker.remote.uploads(topic) => {
                (ErrorCode::None, describe_led(broker, topic).await)
            }
            Some(_) => continue,
            None => (ErrorCode::UnknownTopicOrPartition, Vec::new()),
        };
        looks += partitions.len();
        if !partitions.is_empty() || !error.is_none() {
            topics.push(DescribedTierTopic { name, error_code: error.code(), partitions });
        }
        if LOOKS_AT_ONCE <= looks {
            looks = 0;
            broker.env.yield_now().await;
        }
    }
    let backup = broker.backup.status();
    let store = broker.remote.store_status();
    DescribeTiersResponse {
        is_store_unchecked: store.as_ref().is_some_and(|store| store.is_unchecked),
        store_problem: store.and_then(|store| store.problem).map(|problem| Str::from(problem.to_string())),
        restore_point_timestamp: backup.as_ref().and_then(|backup| backup.newest_ms).unwrap_or(-1),
        restore_point_problem: backup.and_then(|backup| backup.problem).map(Str::from),
        topics,
        ..Default::default()
    }
}

async fn describe_led<E: Env>(broker: &Broker<E>, topic: &TopicImage) -> Vec<DescribedTierPartition> {
    let mut described = Vec::new();
    for (index, _) in topic.indexed().filter(|(_, partition)| partition.leader == Some(broker.node)) {
        let unknown = DescribedTierPartition { index: index.0, ..Default::default() };
        let partition = broker.replicas.find_by_id(topic.id, index);
        let status = match &partition {
            Some(partition) => broker.remote.status(partition).await,
            None => None,
        };
        let Some((partition, status)) = partition.zip(status) else {
            described.push(DescribedTierPartition {
                error_code: ErrorCode::ReplicaNotAvailable.code(),
                ..unknown
            });
            continue;
        };
        let problem =
            status.problem.as_ref().map(ToString::to_string).or_else(|| broker.reads.problem(partition.id()));
        // A partition gets its manifest with its first record.
        let is_new = partition.tier_state().is_some_and(|log| log.log_end == Offset(0));
        let has_manifest = status.leads && (is_new || broker.remote.view(&partition).is_some());
        let known = |figure: u64| if has_manifest { figure as i64 } else { -1 };
        described.push(DescribedTierPartition {
            local_start_offset: status.local_start.0,
            uploaded_end_offset: status.uploaded_end.map_or(-1, |end| end.0),
            local_bytes: status.local_bytes as i64,
            remote_bytes: known(status.remote_bytes),
            remote_segments: known(status.remote_segments),
            oldest_pending_timestamp: status.oldest_pending.map_or(-1, |since| since.0),
            problem: problem.map(Str::from),
            ..unknown
        });
    }
    described
}
