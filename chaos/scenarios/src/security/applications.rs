//! A tenant's producer and consumer. They keep their connections, fetch sessions and producer ids, and log in again by themselves.

use std::{sync::Arc, time::Duration};

use ottla_client::{
    Client,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{env::Env, types::Mono};
use ottla_sim::SimEnv;

use super::history::{Action, Outcome, TOPIC, Tenant};

const PAUSE: Duration = Duration::from_millis(400);
/// The start of a value that has the time at which it was sent, in milliseconds.
const TICK: &str = "tick-";
/// A fetch that was allowed may wait for records that are written up to this much later.
const FETCH_WAIT_MS: u64 = 1_000;

fn producer(client: &Client<SimEnv>) -> Producer<SimEnv> {
    let config = ProducerConfig { delivery_timeout: Duration::from_secs(4), ..ProducerConfig::default() };
    Producer::create(client.clone(), config).expect("the configuration is valid")
}

/// Writes the time, so that a consumer's records show until when it was served.
pub(super) async fn tick(admin: Client<SimEnv>) {
    let (env, producer) = (admin.env(), producer(&admin));
    loop {
        let value = format!("{TICK}{}", env.now().since(Mono(0)).as_millis());
        drop(producer.deliver(ProducerRecord::new(TOPIC, value)).await);
        env.sleep(PAUSE).await;
    }
}

pub(super) async fn produce(client: Client<SimEnv>, tenant: Arc<Tenant>) {
    let (env, mut current) = (client.env(), producer(&client));
    loop {
        env.sleep(PAUSE).await;
        let (number, id) = tenant.begin(Action::Produce, None, env.now());
        let result = current.deliver(ProducerRecord::new(TOPIC, id)).await;
        tenant.end(number, if result.is_ok() { Outcome::Done } else { Outcome::Failed });
        // A producer that was denied its id has failed for good.
        if result.is_err_and(|e| !e.is_retriable()) {
            current = producer(&client);
        }
    }
}

pub(super) async fn consume(client: Client<SimEnv>, tenant: Arc<Tenant>) {
    let (env, mut consumer) = (client.env(), Consumer::new(client.clone(), ConsumerConfig::default()));
    while consumer.assign(TOPIC, 0, Position::Earliest).await.is_err() {
        env.sleep(PAUSE).await;
    }
    loop {
        let Ok(records) = consumer.poll().await else {
            env.sleep(PAUSE).await;
            continue;
        };
        let sent_ms = records.iter().filter_map(|record| {
            str::from_utf8(record.value.as_deref()?).ok()?.strip_prefix(TICK)?.parse::<u64>().ok()
        });
        if let Some(sent_ms) = sent_ms.max() {
            let began = Mono(0) + Duration::from_millis(sent_ms.saturating_sub(FETCH_WAIT_MS));
            tenant.end(tenant.begin(Action::Fetch, None, began).0, Outcome::Done);
        }
        env.sleep(PAUSE / 4).await;
    }
}
