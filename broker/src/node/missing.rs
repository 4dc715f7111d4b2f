//! Looks after the replicas of a log directory that the broker was started without.

use std::sync::Arc;

use ottla_core::env::Env;

use super::disk_watch::EVERY;
use crate::{
    broker::Broker,
    health::lost::{can_be_rebuilt, may_start_empty},
    storage::partition::Partition,
};

/// Rebuilds each one as soon as another broker serves it, and starts those empty that an operator gives up.
pub(super) async fn run<E: Env>(broker: Arc<Broker<E>>) {
    loop {
        let abandoned = broker.abandoned.lock().clone();
        let mut missing = broker.replicas.offline();
        missing.retain(|partition| broker.replicas.is_missing(partition));
        if missing.is_empty() || broker.stopping.is_cancelled() {
            return broker.abandoned.lock().clear();
        }
        let image = broker.quorum.image();
        let waiting = missing.iter().filter(|partition| !partition.is_damaged());
        waiting
            .filter(|partition| can_be_rebuilt(&image, partition.id(), broker.node))
            .for_each(|partition| partition.mark_damaged());

        missing.retain(|partition| abandoned.contains(&partition.id()));
        start_empty(&broker, &missing).await;
        broker.abandoned.lock().retain(|id| !abandoned.contains(id));
        broker.env.next_tick(EVERY).await;
    }
}

async fn start_empty<E: Env>(broker: &Arc<Broker<E>>, lost: &[Arc<Partition<E>>]) {
    if lost.is_empty() {
        return;
    }
    for partition in lost {
        let start = if partition.is_uploaded() {
            "continues with only its uploaded records"
        } else {
            "started empty"
        };
        let cause = format!(
            "{}-{} was given up and {start}, because its log directory on broker {} is missing",
            partition.topic, partition.index, broker.node
        );
        tracing::warn!("{cause}");
        partition.report_loss("partition-abandoned", &cause);
    }
    // The losses are durable before the evidence of them goes.
    broker.health.flush().await;
    let is_reported = broker.health.report(Vec::new()).await.is_ok();
    for partition in lost.iter().filter(|_| is_reported) {
        let taken_in = broker.taken_in.lock().await;
        if let Some(image) = taken_in.as_ref().filter(|image| {
            !broker.stopping.is_cancelled() && may_start_empty(image, partition.id(), broker.node)
        }) && let Some(topic) = image.topic_by_id(partition.topic_id)
            && let Some(empty) = broker.replicas.rebuild_replica(image, topic, partition).await
        {
            broker.settle(&[empty], image);
        }
    }
}
