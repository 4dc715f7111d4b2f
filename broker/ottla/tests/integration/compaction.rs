//! A topic that is compacted by the real process, and read after a restart too.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader},
};

use ottla_client::{
    Client, ClientConfig,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_harness::{Node, port};
use ottla_net::env::TokioEnv;

const KEYS: u32 = 100;
const RECORDS: u32 = 40_000;

/// Writes each key many times, and deletes every tenth in the end.
async fn write(client: &Client<TokioEnv>) {
    let configs = [("cleanup.policy", "compact"), ("segment.bytes", "1048576")]
        .map(|(n, v)| (n.to_owned(), v.to_owned()));
    client.create_topic("accounts", 1, 1, &configs).await.expect("it is made");
    let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
    for n in 0..RECORDS + KEYS / 10 {
        let (key, is_deleted) = if n < RECORDS { (n % KEYS, false) } else { ((n - RECORDS) * 10, true) };
        let mut record = ProducerRecord::new("accounts", format!("{n:0200}")).with_key(key.to_string());
        record.value = record.value.filter(|_| !is_deleted);
        drop(producer.post(record).await);
    }
    producer.flush().await.expect("all records are stored");
}

/// Reads everything; returns how many records there are, and the last value of each key.
async fn read(client: &Client<TokioEnv>) -> (usize, BTreeMap<u32, u32>) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).parse().expect("a number");
    let end = client.list_offset("accounts", 0, -1).await.expect("it is led");
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.assign("accounts", 0, Position::Earliest).await.expect("it is there");
    let (mut count, mut values) = (0, BTreeMap::new());
    while consumer.position("accounts", 0).is_some_and(|at| at < end) {
        for record in consumer.poll().await.expect("it is read") {
            count += 1;
            let key = text(record.key.as_deref().expect("each has one"));
            match record.value.as_deref().map(text) {
                Some(value) => values.insert(key, value),
                None => values.remove(&key),
            };
        }
    }
    (count, values)
}

#[test]
fn the_last_record_of_each_key_is_there_and_few_others() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let settings = [
        format!("log.dirs={}", dir.path().display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{at}"),
        "log.cleaner.backoff.ms=100".to_owned(),
        "log.flush.offset.checkpoint.interval.ms=100".to_owned(),
    ];
    let client = |env: &TokioEnv| Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
    let mut node = Node::start(&settings);
    node.serves();
    TokioEnv::run(1, async |env| write(&client(&env)).await);
    let log = BufReader::new(node.0.stderr.take().expect("it is piped"));
    let reaches = |line: &String| {
        let to = line
            .split_once("accounts-0: compacted up to offset ")
            .and_then(|(_, rest)| rest.split(':').next());
        to.is_some_and(|to| RECORDS * 3 / 4 < to.parse().expect("an offset"))
    };
    assert!(log.lines().map_while(Result::ok).any(|line| reaches(&line)), "it is not compacted");
    let expected: BTreeMap<u32, u32> =
        (0..KEYS).filter(|key| key % 10 != 0).map(|key| (key, RECORDS - KEYS + key)).collect();
    let check = |(count, values): (usize, BTreeMap<u32, u32>)| {
        assert!(count < RECORDS as usize / 2, "{count} are left");
        assert_eq!(values, expected);
    };
    TokioEnv::run(1, async |env| check(read(&client(&env)).await));
    node.stop();
    let mut node = Node::start(&settings);
    node.serves();
    TokioEnv::run(1, async |env| check(read(&client(&env)).await));
    let printed =
        ottla_harness::ottla(at, &["consume", "accounts", "--format", "key-value", "--null", "-"], "");
    assert_eq!(printed.lines().last(), Some("90\t-"));
    let marks =
        || std::fs::read_to_string(dir.path().join("cleaner-offset-checkpoint")).expect("it is there");
    assert!(marks().contains("accounts"), "{}", marks());
    TokioEnv::run(1, async |env| {
        let client = client(&env);
        client.delete_topic("accounts").await.expect("it is there");
        client.create_topic("accounts", 1, 1, &[]).await.expect("its name is free");
        let producer = Producer::create(client, ProducerConfig::default()).expect("it can be");
        producer.deliver(ProducerRecord::new("accounts", "1")).await.expect("it is stored");
    });
    assert!(!marks().contains("accounts"), "nothing of the next topic is compacted: {}", marks());
    node.stop();
}
