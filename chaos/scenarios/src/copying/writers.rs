//! The producers of the source. The ledger has each record before it is sent.

use std::{ops::Range, time::Duration};

use futures_util::future::{join_all, join3};
use ottla_client::{
    ClientError, Codec,
    group_admin::Offsets,
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;

use super::{
    ledger::{GROUP, TABLE},
    pair::Pair,
    side::{Place, Side},
};
use crate::{cluster::insist, features::Features};

/// Keys that are written and deleted.
pub(super) const KEYS: Range<u64> = 0..8;
/// A key that keeps compaction going, and overwrites none that a copy may have retained by mistake.
pub(super) const FILLER: Range<u64> = 50..51;
/// The keys of a forgotten producer.
pub(super) const LATE_KEYS: Range<u64> = 100..103;

fn config(pair: &Pair) -> ProducerConfig {
    let codec = match pair.run.plan().word("batches") {
        "compressed" => Codec::ALL[pair.env().random_u64() as usize % Codec::ALL.len()],
        _ => Codec::None,
    };
    ProducerConfig { codec, ..Default::default() }
}

/// It tries for two minutes, so the outcome of its records is known.
fn producer(pair: &Pair, side: &Side) -> Producer<SimEnv> {
    Producer::create(side.client.clone(), config(pair)).expect("the configuration is valid")
}

/// Ends any earlier transaction of the id.
async fn fence(pair: &Pair, id: &str) -> Result<TransactionalProducer<SimEnv>, ClientError> {
    let config = ProducerConfig { delivery_timeout: Duration::from_secs(5), ..config(pair) };
    TransactionalProducer::create_with_timeout(
        pair.source.client.clone(),
        id,
        config,
        Duration::from_secs(20),
    )
    .await
}

fn record(
    pair: &Pair,
    (topic, index): &Place,
    keys: &Range<u64>,
    is_transactional: bool,
) -> (usize, ProducerRecord) {
    let (env, number) = (pair.env(), pair.env().random_u64());
    let one_in = |count: u64| env.random_u64().is_multiple_of(count);
    let key = (keys.start + number % (keys.end - keys.start)).to_string();
    let is_large = pair.run.plan().word("batches") != "small" && one_in(12);
    let words =
        (0..if is_large { 600 } else { 1 }).flat_map(|at| number.wrapping_mul(2 * at + 1).to_be_bytes());
    let is_deleted = *keys == KEYS && one_in(if topic == TABLE { 3 } else { 12 });
    let record = ProducerRecord {
        topic: topic.clone(),
        partition: Some(*index),
        timestamp: Some(env.wall().0 - (number % 50) as i64),
        key: (topic == TABLE || !one_in(6)).then(|| key.into()),
        value: (!is_deleted).then(|| Vec::from_iter(words).into()),
        headers: Vec::from_iter(one_in(4).then(|| ("empty".into(), None))),
    };
    pair.ledger.borrow_mut().add(record, is_transactional)
}

async fn pause(env: &SimEnv, least_ms: u64, most_ms: u64) {
    env.sleep(Duration::from_millis(least_ms + env.random_u64() % (most_ms - least_ms))).await;
}

/// Writes to all partitions for this many milliseconds.
pub(super) async fn write(pair: &Pair, keys: Range<u64>, ms: u64) -> Result<(), String> {
    write_to(pair, &pair.places(), keys, ms).await
}

pub(super) async fn write_to(pair: &Pair, places: &[Place], keys: Range<u64>, ms: u64) -> Result<(), String> {
    let end = pair.env().now() + Duration::from_millis(ms);
    write_while(pair, places, keys, &|| pair.env().now() < end).await
}

/// Uses up a part of the time for which the plan's faults last, so that they strike a step at any point.
pub(super) async fn lead_in(pair: &Pair) -> Result<(), String> {
    if pair.is_quiet() {
        Ok(())
    } else {
        write(pair, KEYS, pair.draw(300 * pair.run.plan().seconds + 1)).await
    }
}

/// Writes at least one record to each partition, and moves [`GROUP`] forwards. It leaves no transaction open.
pub(super) async fn write_while(
    pair: &Pair,
    places: &[Place],
    keys: Range<u64>,
    goes_on: &dyn Fn() -> bool,
) -> Result<(), String> {
    let (env, keys, producer) = (pair.env(), &keys, &producer(pair, &pair.source));
    let plain = places.iter().map(|place| async move {
        loop {
            let mut receipts = Vec::new();
            for _ in 0..=env.random_u64() % 3 {
                let (id, record) = record(pair, place, keys, false);
                receipts.push((id, producer.post(record).await));
            }
            for (id, receipt) in receipts {
                let offset = receipt.await.ok().map(|delivery| delivery.offset);
                pair.ledger.borrow_mut().records[id].offset = offset;
                pair.run.count("records", offset.is_some().into());
            }
            pause(env, 150, 550).await;
            if !goes_on() {
                break;
            }
        }
    });
    let transactional = async {
        if !pair.run.plan().is_on("transactions") {
            return Ok(());
        }
        while goes_on() {
            if transactions(pair, places, keys, goes_on).await.is_err() {
                pause(env, 100, 400).await;
            }
        }
        insist(env, "ending the last transaction", || fence(pair, "writer")).await.map(drop)
    };
    let group = async {
        let mut due_at = env.now() + Duration::from_secs(1);
        while goes_on() {
            if due_at <= env.now() {
                advance_group(pair, places).await?;
                due_at = env.now() + Duration::from_millis(1_500);
            }
            pair.sleep_ms(200).await;
        }
        Ok::<(), String>(())
    };
    let (_, ended, advanced) = Box::pin(join3(join_all(plain), transactional, group)).await;
    ended.and(advanced)?;
    advance_group(pair, places).await
}

async fn transactions(
    pair: &Pair,
    places: &[Place],
    keys: &Range<u64>,
    goes_on: &dyn Fn() -> bool,
) -> Result<(), TransactionError> {
    let (env, mut producer) = (pair.env(), fence(pair, "writer").await?);
    while goes_on() {
        producer.begin()?;
        let mut ids = Vec::new();
        for _ in 0..=env.random_u64() % 3 {
            let place = &places[env.random_u64() as usize % places.len()];
            ids.push(send(pair, &producer, place, keys).await?);
            pause(env, 50, 400).await;
        }
        if env.random_u64().is_multiple_of(3) {
            producer.abort().await?;
        } else {
            commit(pair, &mut producer, &ids).await?;
        }
        pause(env, 50, 400).await;
    }
    Ok(())
}

async fn send(
    pair: &Pair,
    producer: &TransactionalProducer<SimEnv>,
    place: &Place,
    keys: &Range<u64>,
) -> Result<usize, ClientError> {
    let (id, record) = record(pair, place, keys, true);
    let delivery = producer.post(record).await.await?;
    pair.ledger.borrow_mut().records[id].offset = Some(delivery.offset);
    Ok(id)
}

async fn commit(
    pair: &Pair,
    producer: &mut TransactionalProducer<SimEnv>,
    ids: &[usize],
) -> Result<(), TransactionError> {
    ids.iter().for_each(|id| pair.ledger.borrow_mut().records[*id].may_be_committed = true);
    producer.commit().await
}

async fn advance_group(pair: &Pair, places: &[Place]) -> Result<(), String> {
    // A link has to cap an offset beyond the end.
    let lags = [0, 0, 1, 3, 8, if pair.promise.is_link { -4 } else { 0 }];
    let lag = lags[pair.env().random_u64() as usize % lags.len()];
    let ends = pair.source.ends(places).await?;
    let offsets = pair.ledger.borrow_mut().advance(ends, lag);
    pair.source.commit(GROUP, &offsets).await
}

/// Writes one record to each partition of the target. Returns their ids and offsets.
pub(super) async fn write_to_target(pair: &Pair) -> Result<(Vec<usize>, Offsets), String> {
    let (producer, mut ids, mut offsets) = (producer(pair, &pair.target), Vec::new(), Offsets::new());
    for place in pair.places() {
        let deliver = || {
            let ((id, record), producer) = (record(pair, &place, &FILLER, false), &producer);
            async move { producer.deliver(record).await.map(|delivery| (id, delivery.offset)) }
        };
        let (id, offset) = insist(pair.env(), "writing to a promoted topic", deliver).await?;
        ids.push(id);
        offsets.insert(place, offset);
    }
    Ok((ids, offsets))
}

/// A transaction that stays open while other things happen.
pub(super) struct OpenTransaction {
    producer: TransactionalProducer<SimEnv>,
    pub(super) ids: Vec<usize>,
}

impl OpenTransaction {
    const ID: &str = "held";

    /// Returns once each partition has acknowledged a record.
    pub(super) async fn begin(pair: &Pair, places: &[Place]) -> Result<OpenTransaction, String> {
        let begin = || async {
            let (mut producer, mut ids) = (fence(pair, Self::ID).await?, Vec::new());
            producer.begin()?;
            for place in places {
                ids.push(send(pair, &producer, place, &FILLER).await?);
            }
            Ok(OpenTransaction { producer, ids })
        };
        pair.note(format_args!("opens a transaction in the source"));
        insist(pair.env(), "opening a transaction", begin).await
    }

    /// Commits it if possible, and waits for its markers.
    pub(super) async fn end(mut self, pair: &Pair) -> Result<(), String> {
        pair.note(format_args!("commits the open transaction"));
        _ = commit(pair, &mut self.producer, &self.ids).await;
        insist(pair.env(), "ending the open transaction", || fence(pair, Self::ID)).await.map(drop)
    }
}
