//! Writes offset syncs, by which the offsets of groups are translated.

use std::{mem::take, time::Duration};

use ottla_base::env::Env;
use ottla_client::Client;

use crate::{
    config::Cluster,
    flow::{Flow, deliver, explain, producer, record},
};

const WRITE_EVERY: Duration = Duration::from_secs(1);

/// The cluster that holds the offset syncs.
pub(crate) fn home_of_syncs<E: Env>(flow: &Flow<E>) -> (&Client<E>, &Cluster) {
    if flow.config().syncs_on_target {
        (&flow.target, &flow.config().target)
    } else {
        (&flow.source, &flow.config().source)
    }
}

/// Writes the offset syncs that the lanes have queued, whose records are committed.
pub(crate) async fn run<E: Env>(flow: &Flow<E>) {
    let ((client, cluster), topic) = (home_of_syncs(flow), flow.config().syncs_topic());
    let (producer, mut exists) = (producer(client), false);
    loop {
        flow.env().sleep(WRITE_EVERY).await;
        let queued = take(&mut *flow.syncs.lock());
        let records: Vec<_> = queued
            .iter()
            .flat_map(|(place, syncs)| {
                syncs.0.iter().map(|sync| record(&topic, 0, sync.encode(place), Some(syncs.1)))
            })
            .collect();
        if records.is_empty() {
            continue;
        }
        let written = async {
            if !exists {
                flow.ensure_state_topic(client, &topic, flow.config().factors.offset_syncs).await?;
            }
            deliver(&producer, records).await
        };
        let written = written.await;
        exists = written.is_ok();
        if !exists {
            let newer = take(&mut *flow.syncs.lock());
            for (place, syncs) in queued.into_iter().chain(newer) {
                syncs.0.into_iter().for_each(|sync| flow.queue_sync(&place, syncs.1, sync));
            }
        }
        let problem = |e| {
            format!("offset syncs are not written: {}. See offset-syncs.topic.location", explain(cluster, &e))
        };
        flow.report("offset syncs", written.err().map(problem));
    }
}
