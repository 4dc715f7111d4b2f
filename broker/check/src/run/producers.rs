//! The producers of a check: one without idempotence, one with, and one with transactions.

use std::time::Duration;

use futures_util::future::{join, join_all, join3};
use ottla_base::env::Env;
use ottla_client::{
    ClientError, ErrorCode,
    producer::{Delivery, Producer, ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};

use super::{RETRY_AFTER, Run, startup::TRANSACTIONS};
use crate::event::{Event, LineNumber};

/// Records are sent in rounds, which are at least this far apart.
const ROUND_MIN: Duration = Duration::from_millis(50);
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(30);
/// One in so many transactions is aborted on purpose.
const ABORTED_ONE_IN: u64 = 4;
/// The producer counts as working after a commit, an abort and another commit.
const STARTUP_TRANSACTIONS: u64 = 3;
const TRANSACTIONAL: &str = "transactional";

/// How many records each producer sends to each partition, and how often.
#[derive(Clone, Copy)]
struct Pace {
    records: u32,
    period: Duration,
}

impl Pace {
    fn of<E: Env>(run: &Run<'_, E>) -> Pace {
        let producers = 2 + u32::from(run.config.transactions);
        let per_second = f64::from(run.config.rate) / f64::from(producers * run.resources.partitions as u32);
        let records = (per_second * ROUND_MIN.as_secs_f64()).ceil();
        Pace { records: records as u32, period: Duration::from_secs_f64(records / per_second) }
    }
}

pub(super) fn config(acks: i16, idempotent: bool) -> ProducerConfig {
    ProducerConfig { acks, idempotent, delivery_timeout: DELIVERY_TIMEOUT, ..ProducerConfig::default() }
}

pub(super) async fn run<E: Env>(run: &Run<'_, E>) {
    let plain = produce(run, "plain", config(run.config.acks, false));
    join3(plain, produce(run, "idempotent", config(-1, true)), transact(run)).await;
}

/// Adds the request for a new record to the history, and returns its line and the record.
pub(super) fn new_record<E: Env>(
    run: &Run<'_, E>,
    client: &str,
    (topic, partition): (&str, i32),
    transaction: Option<&str>,
) -> (LineNumber, ProducerRecord) {
    let value = run.recorder.new_value(client);
    let request = run.recorder.add(Event::Send { client, topic, partition, value: &value, transaction });
    (request, ProducerRecord { partition: Some(partition), ..ProducerRecord::new(topic, value) })
}

/// Adds the response to a record to the history.
pub(super) fn add_delivery<E: Env>(
    run: &Run<'_, E>,
    request: LineNumber,
    result: &Result<Delivery, ClientError>,
) {
    match result {
        Ok(delivery) => {
            run.recorder.add(Event::Ok { request, offset: Some(delivery.offset.max(-1)) });
        }
        // The client returns these only if no attempt can have reached a log.
        Err(e @ (ClientError::Connect(_) | ClientError::Broker(ErrorCode::NotEnoughReplicas, _))) => {
            run.recorder.add(Event::Failed { request, error: Some(&e.to_string()) });
        }
        Err(e) => run.recorder.add_unknown(request, &e.to_string()),
    }
}

async fn produce<E: Env>(run: &Run<'_, E>, client: &str, config: ProducerConfig) {
    run.recorder.add(Event::Producer { client, idempotent: config.idempotent, acks: Some(config.acks) });
    let producer = Producer::create(run.new_client(), config).expect("the configuration was checked");
    // Each partition has its own pace, so that one without a leader does not stop the others.
    join_all((0..run.resources.partitions).map(|partition| produce_to(run, &producer, client, partition)))
        .await;
}

async fn produce_to<E: Env>(run: &Run<'_, E>, producer: &Producer<E>, client: &str, partition: i32) {
    let (topic, pace) = (run.resources.records.as_str(), Pace::of(run));
    let name = format!("the {client} producer of {topic}-{partition}");
    run.startup.register(&name);
    while !run.stop.is_cancelled() {
        let round = async {
            let mut receipts = Vec::new();
            for _ in 0..pace.records {
                let (request, record) = new_record(run, client, (topic, partition), None);
                receipts.push((request, producer.post(record).await));
            }
            for (request, receipt) in receipts {
                let result = receipt.await;
                add_delivery(run, request, &result);
                match result {
                    Ok(_) => run.startup.note_success(&name),
                    Err(e) => run.startup.note_error(&name, &e),
                }
            }
        };
        join(run.pause(pace.period), round).await;
    }
}

async fn transact<E: Env>(run: &Run<'_, E>) {
    let Some(topic) = &run.resources.transactions else { return };
    run.recorder.add(Event::Producer { client: TRANSACTIONAL, idempotent: true, acks: Some(-1) });
    run.startup.register(TRANSACTIONS);
    let (client, pace) = (run.new_client(), Pace::of(run));
    let mut number = 0;
    while !run.stop.is_cancelled() {
        let (id, config) = (&run.resources.id, config(-1, true));
        let created =
            TransactionalProducer::create_with_timeout(client.clone(), id, config, TRANSACTION_TIMEOUT);
        let error = match created.await {
            Err(e) => e,
            // After any failure a new producer takes over. That ends the open transaction, whatever its state.
            Ok(mut producer) => loop {
                if run.stop.is_cancelled() {
                    return;
                }
                number += 1;
                let transaction = write_transaction(run, &mut producer, topic, number);
                let period = if number < STARTUP_TRANSACTIONS { Duration::ZERO } else { pace.period };
                if let ((), Err(e)) = join(run.pause(period), transaction).await {
                    break e;
                }
            },
        };
        run.startup.note_error(TRANSACTIONS, &error);
        run.pause(RETRY_AFTER).await;
    }
}

/// Writes records to all partitions, and commits or aborts them.
async fn write_transaction<E: Env>(
    run: &Run<'_, E>,
    producer: &mut TransactionalProducer<E>,
    topic: &str,
    number: u64,
) -> Result<(), ClientError> {
    let name = number.to_string();
    let transaction = name.as_str();
    producer.begin()?;
    let mut receipts = Vec::new();
    for partition in 0..run.resources.partitions {
        for _ in 0..Pace::of(run).records {
            let (request, record) = new_record(run, TRANSACTIONAL, (topic, partition), Some(transaction));
            receipts.push((request, producer.post(record).await));
        }
    }
    let deliveries = receipts.into_iter().map(|(request, receipt)| async move {
        let result = receipt.await;
        add_delivery(run, request, &result);
        result
    });
    join_all(deliveries).await.into_iter().try_for_each(|result| result.map(drop))?;
    // The second transaction is the first to be aborted, so that even a short check has one.
    let commits = number % ABORTED_ONE_IN != 2;
    let (request, ended) = match commits {
        true => (run.recorder.add(Event::CommitTransaction { transaction }), producer.commit().await),
        false => (run.recorder.add(Event::AbortTransaction { transaction }), producer.abort().await),
    };
    if let Err(TransactionError::Abort(e) | TransactionError::End(e)) = ended {
        // Even a refusal may follow an attempt that has taken effect.
        run.recorder.add_unknown(request, &e.to_string());
        return Err(e);
    }
    run.recorder.add(Event::Ok { request, offset: None });
    if commits && STARTUP_TRANSACTIONS <= number {
        run.startup.note_success(TRANSACTIONS);
    }
    Ok(())
}
