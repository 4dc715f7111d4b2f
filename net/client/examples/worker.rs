//! A service that processes orders until Ctrl-C, then shuts down gracefully.
//!
//! The service finishes the orders it has polled before it exits. An order whose handler panics goes to a dead-letter
//! topic, and processing continues. If a commit fails, another worker may already own the partitions and will process
//! those orders again.

use std::pin::pin;

use ottla_client::{
    Client, ClientError,
    group::{GroupConfig, GroupConsumer},
    producer::{Producer, ProducerConfig, ProducerRecord},
};

fn work(order: &[u8]) {
    let amount: u32 = String::from_utf8_lossy(order).parse().expect("an order is a number");
    println!("done: {amount}");
}

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let client = Client::to(&std::env::var("OTTLA_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into()))?;
    let failed = Producer::create(client.clone(), ProducerConfig::default())?;
    let config = GroupConfig { auto_commit: None, ..GroupConfig::new("desk", &["amounts"]) };
    let mut worker = GroupConsumer::with(client, config);
    let mut stop = pin!(tokio::signal::ctrl_c());
    loop {
        // `poll` is cancel-safe: dropping its future loses no records.
        let orders = tokio::select! {
            orders = worker.poll_up_to(10) => orders?,
            _ = &mut stop => break,
        };
        for order in orders.iter().filter_map(|order| order.value.clone()) {
            let text = order.clone();
            if tokio::task::spawn_blocking(move || work(&text)).await.is_err() {
                failed.deliver(ProducerRecord::new("amounts-failed", order)).await?;
            }
        }
        if !orders.is_empty()
            && let Err(e) = worker.commit().await
        {
            eprintln!("these orders may be done again: {e}");
        }
    }
    worker.leave().await
}
