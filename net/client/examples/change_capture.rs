//! Change data capture: publishes each change to a table as a record, then rebuilds the table from the records.
//!
//! The record key is the row's primary key. A tombstone (a record with a null value) deletes the row.

use std::collections::BTreeMap;

use ottla_client::{
    Bytes, Client, ClientError,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};

const TABLE: &str = "customers";

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let client = Client::to(&std::env::var("OTTLA_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into()))?;
    let producer = Producer::create(client.clone(), ProducerConfig::default())?;
    for (row, value) in [("1", Some("Ada")), ("2", Some("Bob")), ("1", Some("Ada Lovelace")), ("2", None)] {
        let value = value.map(Bytes::from);
        let change = ProducerRecord { value, ..ProducerRecord::new(TABLE, "").with_key(row) };
        producer.deliver(change).await?;
    }

    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    for partition in 0..client.partitions(TABLE).await? {
        consumer.assign(TABLE, partition, Position::Earliest).await?;
    }
    let mut copy = BTreeMap::new();
    while !consumer.is_at_end() {
        for change in consumer.poll().await? {
            match change.value {
                Some(value) => copy.insert(change.key, value),
                None => copy.remove(&change.key),
            };
        }
    }
    println!("{copy:?}");
    Ok(())
}
