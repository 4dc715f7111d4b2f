//! Stream processing: counts the words of incoming lines and writes each updated count to another topic.
//!
//! Processing is at-least-once. The counts are acknowledged before the input offsets are committed, so a restart may
//! count the last lines twice but never skips one.

use std::collections::BTreeMap;

use ottla_client::{
    Client, ClientError,
    group::{GroupConfig, GroupConsumer},
    producer::{Producer, ProducerConfig, ProducerRecord},
};

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let client = Client::to(&std::env::var("OTTLA_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into()))?;
    let producer = Producer::create(client.clone(), ProducerConfig::default())?;
    for line in ["to be or not to be", "that is the question"] {
        producer.deliver(ProducerRecord::new("lines", line)).await?;
    }

    let config = GroupConfig { auto_commit: None, ..GroupConfig::new("word-count", &["lines"]) };
    let mut reader = GroupConsumer::with(client, config);
    let (mut counts, mut lines) = (BTreeMap::<String, u32>::new(), 0);
    while lines < 2 {
        let mut updates = Vec::new();
        for line in reader.poll().await? {
            lines += 1;
            for word in String::from_utf8_lossy(&line.value.unwrap_or_default()).split_whitespace() {
                let count = counts.entry(word.to_owned()).or_default();
                *count += 1;
                let update = ProducerRecord::new("counts", count.to_string()).with_key(word.to_owned());
                updates.push(producer.post(update).await);
            }
        }
        for update in updates {
            update.await?;
        }
        reader.commit().await?;
    }
    println!("{counts:?}");
    reader.leave().await
}
