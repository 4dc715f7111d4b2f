//! Messaging: several workers share a queue of orders, and commit their offsets after processing.
//!
//! If a worker stops before it commits, another worker receives its orders.

use ottla_client::{
    Client, ClientError,
    group::{GroupConfig, GroupConsumer},
    producer::{Producer, ProducerConfig, ProducerRecord},
};

const ORDERS: usize = 5;

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let client = Client::to(&std::env::var("OTTLA_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into()))?;
    let producer = Producer::create(client.clone(), ProducerConfig::default())?;
    for number in 1..=ORDERS {
        producer.deliver(ProducerRecord::new("orders", format!("order {number}"))).await?;
    }

    let config = GroupConfig { auto_commit: None, ..GroupConfig::new("workers", &["orders"]) };
    let mut worker = GroupConsumer::new(client, config, Box::new(|change| println!("{change:?}")));
    let mut done = 0;
    while done < ORDERS {
        for order in worker.poll().await? {
            println!("done: {}", String::from_utf8_lossy(&order.value.unwrap_or_default()));
            done += 1;
        }
        worker.commit().await?;
    }
    worker.leave().await
}
