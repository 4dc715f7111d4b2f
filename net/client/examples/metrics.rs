//! Metrics and logs: many small records that tolerate some loss, and a consumer that starts at a timestamp.

use std::time::Duration;

use ottla_client::{
    Client, ClientError, Codec, Env,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let client = Client::to(&std::env::var("OTTLA_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into()))?;
    // The leader's acknowledgement is enough, and lingering for 100 ms produces larger batches.
    let config = ProducerConfig {
        acks: 1,
        idempotent: false,
        codec: Codec::Lz4,
        linger: Duration::from_millis(100),
        ..ProducerConfig::default()
    };
    let producer = Producer::create(client.clone(), config)?;
    let began = client.env().wall().0;
    for second in 0..1_000 {
        let line = format!("cpu{{host=\"a\"}} {}", second % 100);
        drop(producer.post(ProducerRecord::new("metrics", line)).await);
    }
    producer.close().await?;

    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    for partition in 0..client.partitions("metrics").await? {
        consumer.assign("metrics", partition, Position::Timestamp(began)).await?;
    }
    let mut count = 0;
    while !consumer.is_at_end() {
        count += consumer.poll().await?.len();
    }
    println!("{count} measurements since {began}");
    Ok(())
}
