//! A consumer that keeps going back to the start of a partition, or to an earlier time. Most of what it reads is remote.

use std::time::Duration;

use ottla_chaos_check::log::{Response, digest};
use ottla_client::{
    Client, ClientError,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
};
use ottla_core::env::{Env, until};
use ottla_sim::SimEnv;

use crate::workloads::{notebook::Notebook, target::Target};

/// The number of polls in one visit. It is enough to cross segment boundaries, and to start read-ahead.
const POLLS: usize = 6;
const FETCH_BYTES: i32 = 1_500;
const VISIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The digest by which the model of a log knows a record.
pub(super) fn digest_of(record: &ConsumerRecord) -> u64 {
    let headers = record.headers.iter().map(|(name, value)| (&name[..], value.as_deref()));
    digest(record.key.as_deref(), record.value.as_deref(), headers)
}

/// Reads committed records until its node goes down.
pub(crate) async fn read(env: SimEnv, to: Target, notebook: Notebook) {
    let client = Client::new(env.clone(), to.client_config());
    let random_below = |below: u64| env.random_u64() % below;
    env.sleep(Duration::from_secs(2)).await;
    loop {
        env.sleep(Duration::from_millis(100 + random_below(600))).await;
        let (topic, partitions) = to.tiered[random_below(to.tiered.len() as u64) as usize];
        let age_ms = random_below(1 + env.world().elapsed().as_millis() as u64) as i64;
        let from = if random_below(2) == 0 {
            Position::Earliest
        } else {
            Position::Timestamp(env.wall().0 - age_ms)
        };
        let visit = visit(&client, topic.name(), random_below(partitions as u64) as i32, from, &notebook);
        until(env.sleep(VISIT_TIMEOUT), visit).await;
    }
}

async fn visit(
    client: &Client<SimEnv>,
    topic: &str,
    partition: i32,
    from: Position,
    notebook: &Notebook,
) -> Result<(), ClientError> {
    let config = ConsumerConfig { partition_max_bytes: FETCH_BYTES, ..ConsumerConfig::default() };
    let (mut consumer, mut last) = (Consumer::new(client.clone(), config), None);
    consumer.set_patience(Duration::ZERO);
    consumer.assign(topic, partition, from).await?;
    for _ in 0..POLLS {
        for record in consumer.poll().await? {
            let (offset, after) = (record.offset, last.replace(record.offset));
            notebook.received(
                topic,
                partition,
                None,
                Response::Consumed { after, offset, digest: digest_of(&record) },
            );
            notebook.succeeded();
        }
        if consumer.is_at_end() {
            notebook.succeeded();
            break;
        }
    }
    Ok(())
}
