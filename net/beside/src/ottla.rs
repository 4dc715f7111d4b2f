//! The parts with `ottla-client`.

use ottla_client::{
    Client, ErrorCode,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{GroupConfig, GroupConsumer},
    producer::{Producer, ProducerConfig, ProducerRecord},
};

use crate::{BATCH_BYTES, LINGER, PARTITIONS, Work, tell, tell_wake_ups, timed};

/// Makes the topics of all parts.
pub async fn prepare(address: &str) {
    let client = Client::to(address).expect("an address");
    for value_bytes in [100, 1_000] {
        let topic = Work { address, value_bytes }.topic();
        match client.create_topic(&topic, PARTITIONS, 1, &[]).await {
            Ok(()) | Err(ottla_client::ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => {}
            Err(e) => panic!("{e}"),
        }
    }
}

pub async fn produce(work: Work<'_>) {
    let client = Client::to(work.address).expect("an address");
    let config = ProducerConfig { linger: LINGER, batch_bytes: BATCH_BYTES, ..ProducerConfig::default() };
    let producer = Producer::create(client, config).expect("it is valid");
    let (topic, value) = (work.topic(), ottla_client::Bytes::from(vec![b'x'; work.value_bytes]));
    let mut last = None;
    for n in 0..work.records() {
        let partition = Some(n as i32 % PARTITIONS);
        let record = ProducerRecord { partition, ..ProducerRecord::new(&topic, value.clone()) };
        last = Some(producer.post(record).await);
    }
    producer.flush().await.expect("all records are stored");
    last.expect("there are some").await.expect("it is stored");
    tell(work.records(), Vec::new());
}

pub async fn consume(work: Work<'_>) {
    let client = Client::to(work.address).expect("an address");
    let mut consumer = Consumer::new(client, ConsumerConfig::default());
    for partition in 0..PARTITIONS {
        consumer.assign(&work.topic(), partition, Position::Earliest).await.expect("it is there");
    }
    let (mut count, mut bytes) = (0, 0);
    while count < work.records() {
        for record in consumer.poll().await.expect("it is read") {
            count += 1;
            bytes += record.value.map_or(0, |value| value.len());
        }
    }
    assert!(work.value_bytes * work.records() <= bytes);
    tell(count, Vec::new());
}

pub async fn single(work: Work<'_>) {
    let client = Client::to(work.address).expect("an address");
    let config = ProducerConfig { linger: std::time::Duration::ZERO, ..ProducerConfig::default() };
    let producer = Producer::create(client, config).expect("it is valid");
    let (topic, value) = (work.topic(), ottla_client::Bytes::from(vec![b'x'; work.value_bytes]));
    let times = timed(async || {
        producer.deliver(ProducerRecord::new(&topic, value.clone())).await.expect("it is stored");
    });
    let times = times.await;
    tell(times.len(), times);
}

/// A producer that has sent a record, and a member of a group that has its partitions.
pub async fn idle(work: Work<'_>) {
    let (client, topic) = (Client::to(work.address).expect("an address"), work.topic());
    let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it is valid");
    producer.deliver(ProducerRecord::new(&topic, "last")).await.expect("it is stored");
    let config = GroupConfig { from: Position::Latest, ..GroupConfig::new("idle-ottla", &[&topic]) };
    let mut member = GroupConsumer::with(client, config);
    while member.assignment().is_empty() {
        member.poll().await.expect("it joins");
    }
    tell_wake_ups().await;
}
