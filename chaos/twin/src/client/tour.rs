//! A program that uses all parts of `ottla-client`: what it sees of either broker is the same.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{
    Client, ClientError, Codec, Env, ErrorCode, TokioEnv,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{GroupConfig, GroupConsumer, Protocol},
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};

const PARTITIONS: i32 = 3;
const RECORDS: usize = 100;
const CODECS: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];
const WITHIN: Duration = Duration::from_secs(60);

/// Does with a broker what programs do; returns a line for each thing that they see.
///
/// # Errors
/// The broker refuses what a program may ask, or does not come to an end with it.
pub fn tour(address: &str) -> Result<Vec<String>, String> {
    TokioEnv::run(1, async |_| {
        let client = Client::to(address).map_err(|e| e.to_string())?;
        let mut seen = Vec::new();
        let all = async {
            topics(&client, &mut seen).await?;
            records(&client, &mut seen).await?;
            groups(&client, &mut seen).await?;
            transactions(&client, &mut seen).await?;
            client.delete_topic("tour").await?;
            client.delete_topic("tour-out").await
        };
        match tokio::time::timeout(WITHIN, all).await {
            Err(_) => Err(format!("the client does not come to an end behind '{:?}'", seen.last())),
            Ok(done) => done.map_err(|e| format!("{e}, behind '{:?}'", seen.last())).map(|()| seen),
        }
    })
}

/// The code of a refusal.
fn refused<T>(result: Result<T, ClientError>) -> Option<ErrorCode> {
    match result {
        Err(ClientError::Broker(code, _)) => Some(code),
        _ => None,
    }
}

async fn topics(client: &Client, seen: &mut Vec<String>) -> Result<(), ClientError> {
    client.create_topic("tour", PARTITIONS - 1, 1, &[("retention.ms".into(), "-1".into())]).await?;
    client.create_topic("tour-out", 1, 1, &[]).await?;
    let again = refused(client.create_topic("tour", 1, 1, &[]).await);
    client.create_partitions("tour", PARTITIONS).await?;
    let fewer = refused(client.create_partitions("tour", 1).await);
    client.alter_topic_config("tour", "segment.bytes", Some("2000000")).await?;
    let wrong = refused(client.alter_topic_config("tour", "segment.bytes", Some("many")).await);
    // Kafka's broker applies a setting some time after its controller has answered.
    let deadline = client.env().now() + WITHIN;
    let mut given = BTreeMap::new();
    while !given.contains_key("segment.bytes") && client.env().now() < deadline {
        client.env().sleep(Duration::from_millis(20)).await;
        let own = client.topic_configs("tour").await?.into_iter().filter(|config| config.config_source == 1);
        given = own.map(|c| (c.name.to_string(), c.value.unwrap_or_default().to_string())).collect();
    }
    seen.push(format!("topics: {again:?} {fewer:?} {wrong:?} {given:?}"));
    Ok(())
}

/// A record of a number, in the partition that its number says.
fn numbered(number: usize) -> ProducerRecord {
    let partition = Some(number as i32 % PARTITIONS);
    ProducerRecord { partition, ..ProducerRecord::new("tour", number.to_string()) }
}

async fn records(client: &Client, seen: &mut Vec<String>) -> Result<(), ClientError> {
    for codec in CODECS {
        let producer =
            Producer::create(client.clone(), ProducerConfig { codec, ..ProducerConfig::default() })?;
        let mut receipts = Vec::new();
        for number in 0..RECORDS {
            receipts.push(producer.post(numbered(number)).await);
        }
        for receipt in receipts {
            receipt.await?;
        }
        producer.close().await?;
    }
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    for partition in 0..PARTITIONS {
        consumer.assign("tour", partition, Position::Earliest).await?;
    }
    let mut sums = BTreeMap::new();
    for _ in 0..RECORDS * CODECS.len() {
        let record = loop {
            if let Some(record) = consumer.next().await? {
                break record;
            }
        };
        let number: i64 = record.value.and_then(|v| std::str::from_utf8(&v).ok()?.parse().ok()).unwrap_or(-1);
        let (sum, last) = sums.entry(record.partition).or_insert((0, -1));
        (*sum, *last) = (*sum + number, record.offset);
    }
    consumer.seek("tour", 0, Position::Offset(5)).await?;
    let fifth = consumer.next().await?.map(|record| (record.partition, record.offset));
    let kept = client.delete_records("tour", 1, 10).await?;
    let beyond = refused(client.delete_records("tour", 1, 1_000_000).await);
    seen.push(format!("records: {sums:?}, {fifth:?}, {kept}, {beyond:?}"));
    Ok(())
}

async fn groups(client: &Client, seen: &mut Vec<String>) -> Result<(), ClientError> {
    for (name, protocol) in [("tour-classic", Protocol::Classic), ("tour-consumer", Protocol::Consumer)] {
        let config = GroupConfig { protocol, auto_commit: None, ..GroupConfig::new(name, &["tour"]) };
        let mut member = GroupConsumer::new(client.clone(), config, Box::new(|_| {}));
        let mut read = 0;
        while read < RECORDS * CODECS.len() - 10 {
            read += member.poll().await?.len();
        }
        member.commit().await?;
        let active = refused(client.delete_group(name).await);
        member.leave().await?;
        let committed = client.committed(name).await?;
        client.delete_group(name).await?;
        let gone = client.committed(name).await?.len();
        seen.push(format!("{name}: {read}, {committed:?}, {active:?}, {gone}"));
    }
    Ok(())
}

async fn transactions(client: &Client, seen: &mut Vec<String>) -> Result<(), ClientError> {
    let ended = |e: ottla_client::transaction::TransactionError| ClientError::Misuse(e.to_string());
    let create = || TransactionalProducer::create(client.clone(), "tour", ProducerConfig::default());
    let mut producer = create().await?;
    for is_committed in [true, false, true] {
        producer.begin()?;
        drop(producer.post(ProducerRecord::new("tour-out", is_committed.to_string())).await);
        if is_committed { producer.commit().await } else { producer.abort().await }.map_err(ended)?;
    }
    // The next producer of the id ends the one before.
    let next = create().await?;
    producer.begin()?;
    drop(producer.post(ProducerRecord::new("tour-out", "late")).await);
    let is_fenced = producer.commit().await.is_err();
    drop(next);
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.assign("tour-out", 0, Position::Earliest).await?;
    let mut found = Vec::new();
    while found.len() < 2 {
        found.extend(consumer.next().await?.map(|record| (record.offset, record.value)));
    }
    seen.push(format!("transactions: {found:?}, {is_fenced}"));
    Ok(())
}
