//! Consumers that read the history topic throughout a run, and record what they see.

use std::{sync::Arc, time::Duration};

use ottla_client::{
    Client,
    consumer::{Consumer, Position},
};
use ottla_core::env::Env;
use parking_lot::Mutex;

use super::{
    producers::wait_for_topic,
    target::{TOPIC, Target},
};

pub use ottla_chaos_check::readers::{Allowed, Observation, check};

/// The observations of each reader, in their order.
pub type Readings = Arc<Vec<Mutex<Vec<Observation>>>>;

/// Reads every partition from its start, until its node goes down.
pub(crate) async fn read<E: Env>(env: E, from: Target, at: usize, readings: Readings) {
    let (client, partitions) = (Client::new(env.clone(), from.client_config()), from.partitions);
    wait_for_topic(&client).await;
    let mut consumer = Consumer::new(client.clone(), from.consumer_config());
    consumer.read_uncommitted();
    consumer.set_patience(Duration::ZERO);
    for partition in 0..partitions {
        while consumer.assign(TOPIC, partition, Position::Earliest).await.is_err() {
            env.sleep(Duration::from_millis(100)).await;
        }
    }
    let saw = |what: Observation| readings[at].lock().push(what);
    loop {
        match consumer.poll().await {
            Ok(records) => {
                for record in records {
                    saw(Observation::Record(
                        record.partition,
                        record.offset,
                        record.value.unwrap_or_default().to_vec(),
                    ));
                }
            }
            Err(_) => env.sleep(Duration::from_millis(100)).await,
        }
        if env.random_u64().is_multiple_of(8) {
            let partition = (env.random_u64() % partitions.max(1) as u64) as i32;
            if let Ok(end) = client.list_offset(TOPIC, partition, -1).await {
                saw(Observation::End(partition, end));
            }
        }
    }
}

/// Returns how many records the readers received.
pub(crate) fn read_of(readings: &Readings) -> u64 {
    let is_record = |saw: &&Observation| matches!(saw, Observation::Record(..));
    readings.iter().map(|saw| saw.lock().iter().filter(is_record).count() as u64).sum()
}
