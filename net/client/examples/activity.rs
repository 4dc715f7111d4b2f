//! Activity tracking: records visits to a web site and counts them by page.
//!
//! Each visit is keyed by user, so that one user's visits stay in order.

use std::collections::BTreeMap;

use ottla_client::{
    Client, ClientError,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};

const TOPIC: &str = "visits";

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let client = Client::to(&std::env::var("OTTLA_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into()))?;
    let producer = Producer::create(client.clone(), ProducerConfig::default())?;
    let mut stored = Vec::new();
    for (user, page) in [("ada", "/home"), ("bob", "/home"), ("ada", "/flights"), ("ada", "/home")] {
        stored.push(producer.post(ProducerRecord::new(TOPIC, page).with_key(user)).await);
    }
    for receipt in stored {
        receipt.await?;
    }

    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    for partition in 0..client.partitions(TOPIC).await? {
        consumer.assign(TOPIC, partition, Position::Earliest).await?;
    }
    let mut visits = BTreeMap::<String, u32>::new();
    while !consumer.is_at_end() {
        for visit in consumer.poll().await? {
            let page = String::from_utf8_lossy(&visit.value.unwrap_or_default()).into_owned();
            *visits.entry(page).or_default() += 1;
        }
    }
    for (page, count) in visits {
        println!("{page}: {count}");
    }
    Ok(())
}
