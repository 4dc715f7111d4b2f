//! The cost of transactions: records a second against a producer without them, small transactions a second, the time of a
//! commit, and reading only what is committed. `cargo bench -p ottla --bench transactions`
#![allow(clippy::disallowed_methods)]

use std::time::{Duration, Instant};

use ottla_client::{
    Client,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_harness::{Server, cluster::Cluster, directory, median};
use ottla_net::env::TokioEnv;

const ROUNDS: usize = 5;
const TOPIC: &str = "bench";
const PARTITIONS: i32 = 4;
/// The records of one transaction in each partition.
const RECORDS: usize = 100;
const VALUE: &[u8] = &[b'x'; 100];
/// Producers that work at the same time, where the machine is to be busy.
const PRODUCERS: usize = 8;
const SMALL_PRODUCERS: usize = 64;
const TIME: Duration = Duration::from_secs(3);
const COMMITS: usize = 500;
/// Without a sync for each append, acknowledged records may lie in the page cache only.
const PAGE_CACHE: (&str, &str) = ("log.flush.interval.messages", "9223372036854775807");

fn main() {
    ottla_harness::Watchdog::disable();
    TokioEnv::run(1, async |_| {
        let server = Server::broker(directory(), &[PAGE_CACHE], PARTITIONS as usize);
        let client = Client::to(&server.address).expect("an address");
        throughput(&client).await;
        reading(&client).await;
        println!("small transactions a second, one node: {:.0}", small(&client).await);
        drop(server);
        let server = Server::broker(directory(), &[], PARTITIONS as usize);
        latency(&Client::to(&server.address).expect("an address")).await;
        drop(server);
        let cluster = Cluster::start(&[PAGE_CACHE]);
        let client = Client::to(&cluster.bootstrap()).expect("addresses");
        client.create_topic(TOPIC, PARTITIONS, 3, &[]).await.expect("it is new");
        println!("small transactions a second, three nodes: {:.0}", small(&client).await);
    });
}

fn record(n: usize) -> ProducerRecord {
    ProducerRecord { partition: Some(n as i32 % PARTITIONS), ..ProducerRecord::new(TOPIC, VALUE) }
}

/// Batches of the same size, whoever sends them.
fn config() -> ProducerConfig {
    ProducerConfig {
        linger: Duration::from_millis(2),
        batch_bytes: RECORDS * 110,
        ..ProducerConfig::default()
    }
}

/// Awaits both, in an order that changes from round to round.
async fn in_turn(round: usize, a: impl Future<Output = f64>, b: impl Future<Output = f64>) -> (f64, f64) {
    if round.is_multiple_of(2) {
        let a = a.await;
        (a, b.await)
    } else {
        let b = b.await;
        (a.await, b)
    }
}

async fn transactional(client: &Client, id: String) -> TransactionalProducer {
    TransactionalProducer::create(client.clone(), &id, config()).await.expect("there is a coordinator")
}

/// Runs `work` for each of so many producers until the time is over; returns how often it was done in a second.
async fn in_a_second<W: Future<Output = usize> + Send + 'static>(
    producers: usize,
    work: impl Fn(usize, Instant) -> W,
) -> f64 {
    let began = Instant::now();
    let tasks: Vec<_> = (0..producers).map(|n| tokio::spawn(work(n, began + TIME))).collect();
    let mut done = 0;
    for task in tasks {
        done += task.await.expect("it works");
    }
    done as f64 / began.elapsed().as_secs_f64()
}

/// Records a second in transactions, and without.
async fn throughput(client: &Client) {
    let (mut ratios, mut rates) = (Vec::new(), Vec::new());
    let set = RECORDS * PARTITIONS as usize;
    for round in 0..=ROUNDS {
        let plain = in_a_second(PRODUCERS, |_, end| {
            let producer = Producer::create(client.clone(), config()).expect("it can be");
            async move {
                let mut sent = 0;
                while Instant::now() < end {
                    for n in 0..set {
                        drop(producer.post(record(n)).await);
                    }
                    _ = producer.flush().await;
                    sent += set;
                }
                sent
            }
        });
        let in_transactions = in_a_second(PRODUCERS, |producer, end| {
            let client = client.clone();
            async move {
                let mut producer = transactional(&client, format!("large-{producer}")).await;
                let mut sent = 0;
                while Instant::now() < end {
                    producer.begin().expect("none is open");
                    for n in 0..set {
                        drop(producer.post(record(n)).await);
                    }
                    producer.commit().await.expect("it is committed");
                    sent += set;
                }
                sent
            }
        });
        let (plain, in_transactions) = in_turn(round, plain, in_transactions).await;
        // The first round warms the machine up.
        if 0 < round {
            ratios.push(in_transactions / plain);
            rates.push(in_transactions);
        }
    }
    println!(
        "{RECORDS} records × {PARTITIONS} partitions a transaction: {:.0} records a second, {:.2} of what comes without",
        median(&mut rates),
        median(&mut ratios)
    );
}

/// Transactions of one record a second.
async fn small(client: &Client) -> f64 {
    in_a_second(SMALL_PRODUCERS, |at, end| {
        let client = client.clone();
        async move {
            let mut producer = transactional(&client, format!("small-{at}")).await;
            let mut committed = 0;
            while Instant::now() < end {
                producer.begin().expect("none is open");
                drop(producer.post(record(at)).await);
                producer.commit().await.expect("it is committed");
                committed += 1;
            }
            committed
        }
    })
    .await
}

/// The time of a commit, and of one acknowledged record, where each append is synced.
async fn latency(client: &Client) {
    let config = ProducerConfig { linger: Duration::ZERO, ..ProducerConfig::default() };
    let plain = Producer::create(client.clone(), config).expect("it can be");
    let mut producer = TransactionalProducer::create(client.clone(), "latency", config)
        .await
        .expect("there is a coordinator");
    let (mut records, mut commits) = (Vec::new(), Vec::new());
    for n in 0..COMMITS {
        let began = Instant::now();
        plain.deliver(record(n)).await.expect("it is written");
        records.push(began.elapsed().as_secs_f64() * 1e3);
        producer.begin().expect("none is open");
        producer.post(record(n)).await.await.expect("it is written");
        let began = Instant::now();
        producer.commit().await.expect("it is committed");
        commits.push(began.elapsed().as_secs_f64() * 1e3);
    }
    println!(
        "p50 of a commit {:.2} ms, of one acknowledged record {:.2} ms, each with its syncs",
        median(&mut commits),
        median(&mut records)
    );
}

/// Reading what is committed against reading all, where nothing was aborted.
async fn reading(client: &Client) {
    let mut ratios = Vec::new();
    for round in 0..=ROUNDS {
        let read = |is_committed: bool| {
            let client = client.clone();
            async move {
                let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
                if !is_committed {
                    consumer.read_uncommitted();
                }
                let mut left = 0;
                for partition in 0..PARTITIONS {
                    consumer.assign(TOPIC, partition, Position::Earliest).await.expect("it is there");
                    left += client.list_offset(TOPIC, partition, -1).await.expect("it is there");
                }
                let (began, mut count) = (Instant::now(), 0);
                let end = |consumer: &Consumer| {
                    let at = |partition| consumer.position(TOPIC, partition).unwrap_or_default();
                    (0..PARTITIONS).map(at).sum::<i64>()
                };
                while end(&consumer) < left {
                    count += consumer.poll().await.expect("it is read").len();
                }
                count as f64 / began.elapsed().as_secs_f64()
            }
        };
        let (all, committed) = in_turn(round, read(false), read(true)).await;
        if 0 < round {
            ratios.push(committed / all);
        }
    }
    println!("records read a second, committed ones against all: {:.2}", median(&mut ratios));
}
