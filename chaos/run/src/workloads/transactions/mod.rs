//! Clients that write transactions, and one that copies what they have committed.

mod wire;
pub(crate) mod zombie;

use std::{
    fmt::Display,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_client::{
    Client, ClientError,
    consumer::{Consumer, ConsumerConfig, Position},
    group::{Commits, Membership},
    producer::{ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::{collect::CollectTree, env::Env};
use ottla_sim::World;
use parking_lot::Mutex;

use self::check::{Found, Written};
use super::target::{PARTITIONS, Target};
use crate::common::{settings::topic_configs, slot::slot};

pub use ottla_chaos_check::transactions as check;

/// The topic that transactions write to, and the topic that committed records are copied to.
pub(crate) const TOPICS: [&str; 2] = ["written", "copied"];
/// The transactional id and the group id of the copying client.
pub(crate) const COPIER: &str = "copier";

/// All transactions of a run.
pub(crate) type Transactions = Arc<Mutex<Vec<Written>>>;

fn writer(at: usize) -> String {
    format!("writer-{at}")
}

fn client<E: Env>(env: &E, to: &Target) -> Client<E> {
    Client::new(env.clone(), to.client_config())
}

fn config() -> ProducerConfig {
    let (linger, delivery_timeout) = (Duration::from_millis(1), Duration::from_secs(10));
    ProducerConfig { linger, delivery_timeout, ..ProducerConfig::default() }
}

async fn create_topics<E: Env>(client: &Client<E>, to: &Target) {
    for topic in TOPICS {
        let exists = |made: &Result<(), ClientError>| {
            let text = made.as_ref().err().map(ToString::to_string);
            text.is_none_or(|why| why.contains("TOPIC_ALREADY_EXISTS"))
        };
        let configs = topic_configs(to.tiering, topic, Vec::new());
        while !exists(&client.create_topic(topic, PARTITIONS, to.replicas, &configs).await) {
            client.env().sleep(Duration::from_millis(100)).await;
        }
    }
}

/// Notes that a transaction begins, and returns its number.
fn begin(transactions: &Transactions) -> usize {
    let mut all = transactions.lock();
    all.push(Written::default());
    all.len() - 1
}

/// Annotates the trace with the response to a commit or an abort.
fn trace_end<T>(env: &impl Env, name: &str, commits: bool, ended: &Result<T, impl Display>) {
    let end = if commits { "commit" } else { "abort" };
    match ended {
        Ok(_) => env.remark(format_args!("transaction: is told that the {end} of {name} is done")),
        Err(e) => env.remark(format_args!("transaction: is told that the {end} of {name} has failed: {e}")),
    }
}

/// Writes one transaction after another until `stop` is set.
pub(crate) async fn write<E: Env>(
    env: E,
    to: Target,
    at: usize,
    transactions: Transactions,
    stop: Arc<AtomicBool>,
) {
    let client = client(&env, &to);
    create_topics(&client, &to).await;
    while !stop.load(Ordering::Relaxed) {
        let Ok(mut producer) = TransactionalProducer::create(client.clone(), &writer(at), config()).await
        else {
            env.sleep(Duration::from_millis(100)).await;
            continue;
        };
        while !stop.load(Ordering::Relaxed) && write_one(&env, &mut producer, at, &transactions).await {
            env.sleep(Duration::from_millis(5 + env.random_u64() % 50)).await;
        }
    }
}

/// Writes a transaction, and returns whether the producer can be used again.
async fn write_one<E: Env>(
    env: &E,
    producer: &mut TransactionalProducer<E>,
    at: usize,
    transactions: &Transactions,
) -> bool {
    producer.begin().expect("no transaction is open");
    let number = begin(transactions);
    for n in 0..=env.random_u64() % 5 {
        let (partition, value) =
            ((env.random_u64() % PARTITIONS as u64) as i32, format!("t{at}-{number:05}-{n}"));
        transactions.lock()[number].records.push((partition, value.clone()));
        let record = ProducerRecord { partition: Some(partition), ..ProducerRecord::new(TOPICS[0], value) };
        // The outcome of the transaction determines whether the record was stored, so its receipt is not
        // needed.
        drop(producer.post(record).await);
        if env.random_u64().is_multiple_of(16) {
            env.sleep(Duration::from_millis(env.random_u64() % 2_000)).await;
        }
    }
    let commits = !env.random_u64().is_multiple_of(4);
    let ended = if commits { producer.commit().await } else { producer.abort().await };
    trace_end(env, &format!("t{at}-{number:05}"), commits, &ended);
    let (is_committed, is_usable) = match ended {
        Ok(()) => (Some(commits), true),
        Err(TransactionError::Abort(_)) => (Some(false), producer.abort().await.is_ok()),
        Err(TransactionError::End(_)) if commits => (None, false),
        Err(TransactionError::End(_)) => (Some(false), false),
    };
    transactions.lock()[number].is_committed = is_committed;
    is_usable
}

/// Copies committed records, and commits the consumed offsets in the same transactions. Runs until `stop` is
/// set or, without `stop`, until everything is copied.
pub(crate) async fn copy<E: Env>(env: E, to: Target, stop: Option<Arc<AtomicBool>>) {
    let client = client(&env, &to);
    let should_stop = || stop.as_ref().is_some_and(|stop| stop.load(Ordering::Relaxed));
    while !should_stop() {
        let copied = copy_some(&env, &client, &should_stop, stop.is_none()).await;
        if let Err(e) = &copied {
            env.remark(format_args!("stuck: cannot copy: {e}"));
        }
        if copied.is_ok_and(|is_all| is_all && stop.is_none()) {
            return;
        }
        env.sleep(Duration::from_millis(100)).await;
    }
}

async fn copy_some<E: Env>(
    env: &E,
    client: &Client<E>,
    should_stop: &impl Fn() -> bool,
    ends: bool,
) -> Result<bool, TransactionError> {
    // The producer is created first, because that ends the previous copier's open transaction. Only then are
    // the committed offsets stable.
    let mut producer = TransactionalProducer::create(client.clone(), COPIER, config()).await?;
    let committed = client.stable_offsets(COPIER).await?;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    for partition in 0..PARTITIONS {
        let at = committed.get(&(TOPICS[0].to_owned(), partition));
        consumer
            .assign(TOPICS[0], partition, at.map_or(Position::Earliest, |at| Position::Offset(*at)))
            .await?;
    }
    while !should_stop() {
        let records = consumer.poll_up_to(20).await?;
        if records.is_empty() {
            let mut is_all = ends;
            for partition in 0..PARTITIONS {
                let end = client.list_offset(TOPICS[0], partition, -1).await?;
                is_all &= consumer.position(TOPICS[0], partition).is_some_and(|at| end <= at);
            }
            if is_all {
                return Ok(true);
            }
            continue;
        }
        producer.begin()?;
        for record in records {
            let value = record.value.unwrap_or_default();
            env.remark(format_args!("transaction: reads {} as committed", value.escape_ascii()));
            let copy =
                ProducerRecord { partition: Some(record.partition), ..ProducerRecord::new(TOPICS[1], value) };
            drop(producer.post(copy).await);
        }
        let position = |partition| {
            let at = consumer.position(TOPICS[0], partition)?;
            Some(((TOPICS[0].to_owned(), partition), at))
        };
        let offsets: Commits = (0..PARTITIONS).filter_map(position).collect_tree();
        env.race("records are copied, and the offsets behind them are not committed").await;
        let copied = match producer.send_offsets(&Membership::alone(COPIER), &offsets).await {
            Ok(()) => producer.commit().await,
            Err(e) => Err(e),
        };
        if let Err(TransactionError::Abort(_)) = copied {
            producer.abort().await?;
        }
        copied?;
    }
    Ok(false)
}

/// Ends the writers' open transactions, copies the remaining records, and reads both topics. Transactions of
/// zombies end by timing out.
async fn end_and_read<E: Env>(env: E, to: Target, writers: usize) -> Result<Found, String> {
    let client = client(&env, &to);
    let deadline = env.now() + Duration::from_secs(60);
    for at in 0..writers {
        let id = writer(at);
        let ended = client.retry(deadline, || client.terminate_transaction(&id)).await;
        ended.map_err(|e| format!("STUCK: the transactions of {id} cannot be ended: {e}"))?;
    }
    copy(env.clone(), to, None).await;
    let mut found = Found::default();
    for (topic, found) in TOPICS.iter().zip(&mut found) {
        for partition in 0..PARTITIONS {
            let unreadable = |e: ClientError| format!("UNREADABLE: {topic}-{partition}: {e}");
            let end = client.retry(deadline, || client.list_offset(topic, partition, -1)).await;
            let end = end.map_err(unreadable)?;
            let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
            // The partition's leader may have changed since the last request.
            let start = client.retry(deadline, || client.list_offset(topic, partition, -2)).await;
            let start = Position::Offset(start.map_err(unreadable)?);
            consumer.assign(topic, partition, start).await.map_err(unreadable)?;
            let values = found.entry(partition).or_default();
            while consumer.position(topic, partition).is_some_and(|at| at < end) {
                if deadline + Duration::from_secs(120) < env.now() {
                    return Err(format!("STUCK: {topic}-{partition} has an open transaction"));
                }
                for record in consumer.poll().await.unwrap_or_default() {
                    let value = String::from_utf8_lossy(&record.value.unwrap_or_default()).into_owned();
                    env.remark(format_args!(
                        "transaction: reads {value} as committed in {topic}-{partition}"
                    ));
                    values.push(value);
                }
            }
        }
    }
    Ok(found)
}

/// Spawns a task that ends the open transactions and reads both topics. Returns a function that polls for the
/// result.
pub(crate) fn finish(
    world: &World,
    to: Target,
    writers: usize,
) -> impl FnMut() -> Option<Result<Found, String>> + use<> {
    let (env, (sender, receiver)) = (world.boot("finisher"), slot());
    world.spawn("finisher", async move {
        *sender.lock() = Some(end_and_read(env, to, writers).await);
    });
    receiver
}
