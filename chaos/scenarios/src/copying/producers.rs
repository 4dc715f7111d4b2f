//! The clients of the source. Every record has a value of its own.

use std::time::Duration;

use futures_util::future::join3;
use ottla_client::{
    Client, ClientError,
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::{env::Env, types::Mono};
use ottla_sim::SimEnv;

use super::{GROUP, PARTITIONS, TOPIC};

fn config() -> ProducerConfig {
    ProducerConfig { delivery_timeout: Duration::from_secs(5), ..Default::default() }
}

pub(super) fn create(client: &Client<SimEnv>) -> Producer<SimEnv> {
    Producer::create(client.clone(), config()).expect("the configuration is valid")
}

pub(super) fn record(env: &SimEnv) -> ProducerRecord {
    let (number, partition) = (env.random_u64(), Some((env.random_u64() % PARTITIONS as u64) as i32));
    // Some batches are large enough to pass through a mirror unchanged.
    let padding = if number.is_multiple_of(16) { 5_000 } else { 0 };
    ProducerRecord {
        partition,
        ..ProducerRecord::new(TOPIC, format!("{number:<padding$}")).with_key((number % 20).to_string())
    }
}

async fn pause(env: &SimEnv, most_ms: u64) {
    env.sleep(Duration::from_millis(env.random_u64() % most_ms)).await;
}

/// Writes with and without transactions, and commits offsets of a group, until `end`.
pub(super) async fn run(source: &Client<SimEnv>, end: Mono) {
    let env = source.env();
    let plain = async {
        let producer = create(source);
        while env.now() < end {
            for _ in 0..=env.random_u64() % 3 {
                drop(producer.post(record(env)).await);
            }
            pause(env, 400).await;
        }
        producer.flush().await;
    };
    let transactional = async {
        while env.now() < end {
            _ = transactions(source, end).await;
            pause(env, 400).await;
        }
    };
    let group = async {
        while env.now() < end {
            _ = commit(source, env.random_u64() as i64 & 7).await;
            pause(env, 3_000).await;
        }
    };
    join3(plain, transactional, group).await;
}

pub(super) async fn begin(source: &Client<SimEnv>) -> Result<TransactionalProducer<SimEnv>, ClientError> {
    TransactionalProducer::create_with_timeout(source.clone(), "writer", config(), Duration::from_secs(20))
        .await
}

async fn transactions(source: &Client<SimEnv>, end: Mono) -> Result<(), TransactionError> {
    let (env, mut producer) = (source.env(), begin(source).await?);
    while env.now() < end {
        producer.begin()?;
        for _ in 0..=env.random_u64() % 3 {
            producer.send(record(env)).await?;
            pause(env, 400).await;
        }
        if env.random_u64().is_multiple_of(3) { producer.abort().await? } else { producer.commit().await? }
    }
    Ok(())
}

/// Puts the group this far before the end of each partition.
pub(super) async fn commit(source: &Client<SimEnv>, lag: i64) -> Result<(), ClientError> {
    let mut offsets = ottla_client::group_admin::Offsets::new();
    for index in 0..PARTITIONS {
        offsets.insert((TOPIC.into(), index), 0.max(source.list_offset(TOPIC, index, -1).await? - lag));
    }
    source.commit_for(GROUP, &offsets).await
}
