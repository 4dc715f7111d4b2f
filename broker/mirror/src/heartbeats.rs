//! Writes heartbeats. Their copies show Kafka's `RemoteClusterUtils` which clusters reach which, and in how many hops.

use std::sync::atomic::{AtomicBool, Ordering};

use ottla_base::env::Env;
use ottla_client::table::NewTopic;

use crate::{
    config::policy::HEARTBEATS,
    flow::{Flow, deliver, explain, producer, record},
    formats::heartbeat,
    settings_sync::while_leading,
};

/// Writes the heartbeats of the flow to its target, or with `is_reverse` those of the opposite direction to its source.
pub(crate) async fn run<E: Env>(flow: &Flow<E>, is_reverse: bool) {
    let config = flow.config();
    let (task, period, from, to, client) = match is_reverse {
        false => ("heartbeats", config.heartbeats, &config.source, &config.target, &flow.target),
        true => {
            ("reverse heartbeats", config.source_heartbeats, &config.target, &config.source, &flow.source)
        }
    };
    let (producer, exists) = (producer(client), AtomicBool::new(false));
    let write = || async {
        if !exists.swap(false, Ordering::Relaxed) {
            client.ensure_topic(HEARTBEATS, &NewTopic::new(1, config.factors.heartbeats).compacted()).await?;
        }
        let pair = heartbeat(&from.alias, &to.alias, flow.env().wall().0);
        deliver(&producer, vec![record(HEARTBEATS, 0, pair, None)]).await?;
        exists.store(true, Ordering::Relaxed);
        Ok(())
    };
    let problem = |e| {
        format!(
            "heartbeats are not written: {}. To do without, set {}->{}.emit.heartbeats.enabled=false",
            explain(to, &e),
            from.alias,
            to.alias
        )
    };
    while_leading(flow, task, period, || async { Vec::from_iter(write().await.err().map(problem)) }).await;
}
