//! The contents of the archives: writes them, and reads them back as facts, one a line.

use std::{collections::BTreeSet, time::Duration};

use bytes::Bytes;
use ottla_client::{
    Client, ClientConfig, ClientError, check,
    connection::Connection,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group::{GroupConfig, GroupConsumer, Protocol},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{
    errors::ErrorCode,
    record::{BatchBuilder, Codec},
    types::ProducerId,
};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::{
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
            },
        },
    },
    wire::Str,
};

/// A partition for each codec.
const CODECS: &str = "codecs";
/// A topic with batches of idempotent producers. Each record names its producer, epoch and sequence number.
const SEQUENCES: &str = "sequences";
/// The key of what arrives while nodes are killed.
const LOAD: &str = "load";
/// In the year 2100: no age of the archives makes retention or an expiration remove anything.
const TIMESTAMP: i64 = 4_102_444_800_000;

type Done = Result<(), ClientError>;

/// Creates the topics, unless they are there.
async fn create(client: &Client<TokioEnv>, replicas: i16) -> Done {
    let setting = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let settings = [
        setting("segment.bytes", "1048576"),
        setting("message.timestamp.after.max.ms", "9223372036854775807"),
    ];
    for (topic, partitions) in [(CODECS, Codec::ALL.len() as i32), (SEQUENCES, 1)] {
        match client.create_topic(topic, partitions, replicas, &settings).await {
            Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => {}
            created => created?,
        }
    }
    client.create_topic("deleted", 1, replicas, &[]).await?;
    client.delete_topic("deleted").await
}

/// Writes something of each kind; the records of another round have other keys.
pub(crate) async fn write(client: &Client<TokioEnv>, round: &str, replicas: i16) -> Done {
    create(client, replicas).await?;
    for (partition, codec) in (0..).zip(Codec::ALL) {
        // The first partition has several segments.
        let (count, size) = if partition == 0 { (80, 30_000) } else { (6, 100) };
        let config = ProducerConfig { codec, linger: Duration::ZERO, ..ProducerConfig::default() };
        let producer = Producer::create(client.clone(), config).expect("it can be");
        let mut reports = Vec::new();
        for n in 0..count {
            let value = (n != 1).then(|| format!("{n}-{}", "x".repeat(size)).into());
            let record = ProducerRecord {
                topic: CODECS.into(),
                partition: Some(partition),
                timestamp: Some(TIMESTAMP + n),
                key: Some(format!("{round}-{n}").into()),
                value,
                headers: vec![("codec".into(), Some(format!("{codec:?}").into())), ("none".into(), None)],
            };
            reports.push(producer.post(record).await);
        }
        for report in reports {
            report.await?;
        }
    }
    produce_sequences(client).await?;
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        read_in_group(client, protocol).await?;
    }
    let start = client.list_offset(CODECS, 1, -2).await?;
    client.delete_records(CODECS, 1, start + 2).await?;
    let bytes = (2_000_000 + start).to_string();
    client.alter_topic_config(CODECS, "max.message.bytes", Some(&bytes)).await?;
    // Any broker may be asked for it later, and each hears of it in its turn.
    let mut told = 0;
    while told < 30 {
        let is_told = client.topic_configs(CODECS).await?.iter().any(|c| c.value.as_deref() == Some(&bytes));
        told = if is_told { told + 1 } else { 0 };
    }
    Ok(())
}

/// Reads a topic as the member of a group, and commits how far it came.
async fn read_in_group(client: &Client<TokioEnv>, protocol: Protocol) -> Done {
    let fetch = ConsumerConfig { max_wait: Duration::from_millis(50), ..ConsumerConfig::default() };
    let group = format!("group-{protocol:?}");
    let config = GroupConfig { protocol, auto_commit: None, fetch, ..GroupConfig::new(&group, &[SEQUENCES]) };
    let mut member = GroupConsumer::new(client.clone(), config, Box::new(|_| {}));
    while member.poll().await?.is_empty() {}
    member.commit().await?;
    member.leave().await
}

/// Sends a batch of one record to the leader of [`SEQUENCES`]; returns its offset.
async fn send_batch(
    client: &Client<TokioEnv>,
    id: i64,
    epoch: i16,
    sequence: i32,
) -> Result<i64, ClientError> {
    let mut builder = BatchBuilder::new(Codec::None);
    (builder.producer, builder.base_sequence) = (Some((ProducerId(id), epoch)), sequence);
    builder.push(TIMESTAMP, None, Some(format!("{id} {epoch} {sequence}").as_bytes()), &[]);
    let info = client.topic(SEQUENCES).await?;
    let partition = PartitionProduceData { index: 0, records: Some(builder.build()) };
    let topic =
        TopicProduceData { name: Str::from(SEQUENCES), topic_id: info.id, partition_data: vec![partition] };
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![topic],
        ..Default::default()
    };
    let cluster = client.describe_cluster().await?;
    let leader =
        cluster.brokers.iter().find(|b| b.broker_id == info.leaders[0].0).ok_or(ClientError::Decode)?;
    let address = format!("{}:{}", leader.host, leader.port);
    let connection = Connection::open(client.env(), &address, &ClientConfig::new(&address)).await?;
    let response: ProduceResponse = connection.call(ApiKey::Produce, &request).await?;
    connection.close();
    let answer = &response.responses[0].partition_responses[0];
    check(answer.error_code, answer.error_message.as_ref())?;
    Ok(answer.base_offset)
}

/// Five batches of a new idempotent producer.
async fn produce_sequences(client: &Client<TokioEnv>) -> Done {
    let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    let given: InitProducerIdResponse = client.call(ApiKey::InitProducerId, &request).await?;
    check(given.error_code, None)?;
    for sequence in 0..5 {
        send_batch(client, given.producer_id, given.producer_epoch, sequence).await?;
    }
    Ok(())
}

/// The producer of the last batch of [`SEQUENCES`] never heard of it, and sends it again: it is known, and not stored twice.
pub(crate) async fn retry_last_batch(client: &Client<TokioEnv>) -> Done {
    let records = read_partition(client, SEQUENCES, 0).await?;
    let last = records.last().expect("it has records");
    let value = String::from_utf8_lossy(last.value.as_deref().unwrap_or_default()).into_owned();
    let numbers: Vec<i32> = value.split(' ').map(|word| word.parse().expect("a number")).collect();
    let [id, epoch, sequence] = numbers[..] else { panic!("'{value}' names a batch") };
    assert_eq!(send_batch(client, id.into(), epoch as i16, sequence).await?, last.offset, "it is known");
    assert_eq!(client.list_offset(SEQUENCES, 0, -1).await?, last.offset + 1, "it is not stored twice");
    send_batch(client, id.into(), epoch as i16, sequence + 1).await.map(drop)
}

/// Sends records without a pause, calls `kill` when some are acknowledged and others are under way, and returns the facts
/// of those that were acknowledged.
pub(crate) async fn load(client: &Client<TokioEnv>, kill: impl FnOnce()) -> BTreeSet<String> {
    let config = ProducerConfig { linger: Duration::ZERO, batch_bytes: 1, ..ProducerConfig::default() };
    let producer = Producer::create(client.clone(), config).expect("it can be");
    let mut sent = Vec::new();
    for n in 0..400 {
        let (key, value) = (Some(LOAD.into()), Some(format!("{n}").into()));
        let (topic, timestamp) = (CODECS.to_owned(), Some(TIMESTAMP));
        let record = ProducerRecord { topic, partition: Some(2), timestamp, key, value, headers: Vec::new() };
        sent.push((n, producer.post(record).await));
    }
    let mut facts = BTreeSet::new();
    let fact = |n: i32, offset: i64| format!("{CODECS}-2 {offset:03} at {TIMESTAMP}: {LOAD}={n}");
    for (n, report) in sent.drain(..100) {
        facts.insert(fact(n, report.await.expect("it is stored").offset));
    }
    kill();
    for (n, mut report) in sent {
        if let Some(Ok(delivery)) = ottla_core::env::ready(&mut report) {
            facts.insert(fact(n, delivery.offset));
        }
    }
    facts
}

/// Whether a fact is a record of [`load`].
pub(crate) fn is_load(fact: &str) -> bool {
    fact.contains(&format!(": {LOAD}="))
}

/// Whether a fact depends on the first records of the second partition, which each round of [`write`] deletes.
pub(crate) fn is_deletion(fact: &str) -> bool {
    const DELETED: [&str; 5] = ["starts", "000", "001", "002", "003"];
    DELETED.iter().any(|word| fact.starts_with(&format!("{CODECS}-1 {word} ")))
}

/// Returns all that clients can read, as facts.
pub(crate) async fn read(client: &Client<TokioEnv>) -> Result<BTreeSet<String>, ClientError> {
    let mut facts = BTreeSet::new();
    for topic in client.describe_topics(None).await?.topics {
        let name = topic.name.expect("topics have names").to_string();
        facts.insert(format!(
            "{name} has the id {} and {} partitions",
            topic.topic_id,
            topic.partitions.len()
        ));
        if topic.is_internal {
            continue;
        }
        const TOPIC_CONFIG: i8 = 1;
        for config in client.topic_configs(&name).await?.iter().filter(|c| c.config_source == TOPIC_CONFIG) {
            facts.insert(format!("{name} has {}={}", config.name, config.value.as_deref().unwrap_or("null")));
        }
        for partition in 0..topic.partitions.len() as i32 {
            let start = client.list_offset(&name, partition, -2).await?;
            facts.insert(format!("{name}-{partition} starts at {start}"));
            facts.extend(read_partition(client, &name, partition).await?.iter().map(fact));
        }
    }
    for group in client.list_groups().await? {
        let name = group.group_id.to_string();
        facts.insert(format!(
            "{name} is a group of the {} protocol",
            client.describe_group(&name).await?.kind
        ));
        for ((topic, partition), offset) in client.committed(&name).await? {
            facts.insert(format!("{name} has committed {offset} of {topic}-{partition}"));
        }
    }
    Ok(facts)
}

async fn read_partition(
    client: &Client<TokioEnv>,
    topic: &str,
    partition: i32,
) -> Result<Vec<ConsumerRecord>, ClientError> {
    let end = client.list_offset(topic, partition, -1).await?;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.read_uncommitted();
    consumer.assign(topic, partition, Position::Earliest).await?;
    let mut records = Vec::new();
    while consumer.position(topic, partition).is_some_and(|at| at < end) {
        records.extend(consumer.poll().await?);
    }
    Ok(records)
}

/// A record on a line.
fn fact(record: &ConsumerRecord) -> String {
    let ConsumerRecord { topic, partition, offset, timestamp, .. } = record;
    let (key, value) = (text(record.key.as_ref()), text(record.value.as_ref()));
    let headers =
        record.headers.iter().map(|(key, value)| format!(" {}={}", text(Some(key)), text(value.as_ref())));
    let headers: String = headers.collect();
    format!("{topic}-{partition} {offset:03} at {timestamp}: {key}={value}{headers}")
}

/// Text in which a long run of one letter at the end is told as its length.
fn text(bytes: Option<&Bytes>) -> String {
    let Some(bytes) = bytes else { return "null".to_owned() };
    let text = String::from_utf8_lossy(bytes);
    let short = text.trim_end_matches('x');
    match text.len() - short.len() {
        0 => text.into_owned(),
        run => format!("{short}{run}*x"),
    }
}
