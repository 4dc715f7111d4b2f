//! Members of a group that reads the committed records of the shared topic.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_check::log::{Response, digest};
use ottla_client::{
    Client,
    consumer::Position,
    group::{GroupConfig, GroupConsumer, Protocol},
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;
use parking_lot::Mutex;

use super::{GROUP_IN_ADDED, TOPIC, create_topic, random_below};
use crate::{
    plan::SharedPlan,
    workloads::{group::REBALANCE, notebook::Notebook, queue::Queue, target::Target},
};

/// Reads until its node goes down.
pub(super) async fn consume(
    client: Client<SimEnv>,
    plan: SharedPlan,
    queue: Option<Queue>,
    to: Target,
    notebook: Notebook,
) {
    let env = client.env().clone();
    create_topic(&client, &plan, queue.as_ref(), &to).await;
    // The last offset read from each partition since the assignment last changed.
    let last = Arc::new(Mutex::new(BTreeMap::<i32, i64>::new()));
    let forgotten = last.clone();
    // A classic group looks for new partitions only every five minutes.
    let is_classic = random_below(&env, 2) == 0 && !to.adds_partition;
    let config = GroupConfig {
        protocol: if is_classic { Protocol::Classic } else { Protocol::Consumer },
        session_timeout: to.group_session,
        rebalance_timeout: REBALANCE,
        heartbeat_interval: Duration::from_secs(1),
        auto_commit: Some(Duration::from_millis(500)),
        from: Position::Earliest,
        fetch: to.consumer_config(),
        ..GroupConfig::new(TOPIC, &[TOPIC])
    };
    let mut consumer = GroupConsumer::new(client, config, Box::new(move |_| forgotten.lock().clear()));
    loop {
        let polled = consumer.poll().await;
        for record in polled.iter().flatten() {
            let headers = record.headers.iter().map(|(name, value)| (&name[..], value.as_deref()));
            let digest = digest(record.key.as_deref(), record.value.as_deref(), headers);
            let after = last.lock().insert(record.partition, record.offset);
            notebook.received(
                TOPIC,
                record.partition,
                None,
                Response::Consumed { after, offset: record.offset, digest },
            );
            notebook.succeeded();
            if record.partition >= plan.partitions {
                notebook.of(GROUP_IN_ADDED).succeeded();
            }
        }
        // A member that lags reads what compaction has changed.
        let pause_ms = match polled {
            Ok(_) if random_below(&env, 100) == 0 && to.fetch_bytes > 1 => random_below(&env, 3_000),
            Ok(_) if to.fetch_bytes == 1 => 0,
            Ok(_) | Err(_) => 100,
        };
        env.sleep(Duration::from_millis(pause_ms)).await;
    }
}
