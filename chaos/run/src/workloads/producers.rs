//! The producers of the history topic.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use ottla_client::{
    Client, ClientError,
    producer::{Delivery, Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    types::Timestamp,
};
use ottla_net::messages::{
    ApiKey,
    generated::create_topics::{
        CreateTopicsRequest, CreateTopicsResponse,
        request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
    },
};
use parking_lot::Mutex;

use super::{
    sticky::StickyProducer,
    target::{TOPIC, Target},
};
use crate::{
    history::{ClientHistory, Outcome, Sent},
    plan::{ClientPlan, Timestamps},
};

pub(crate) type Histories = Arc<Vec<Mutex<ClientHistory>>>;

/// Creates an empty history for each client of a plan. Each client has its own partition.
pub(crate) fn histories(clients: &[ClientPlan]) -> Histories {
    let history = |(at, client): (usize, &ClientPlan)| {
        let (partition, idempotent) = (at as i32, client.idempotent);
        Mutex::new(ClientHistory { partition, idempotent, records: Vec::new() })
    };
    Arc::new(clients.iter().enumerate().map(history).collect())
}

pub(crate) fn acknowledged(histories: &Histories) -> u64 {
    histories.iter().map(|h| h.lock().acknowledged()).sum()
}

/// Returns the longest time between two acknowledgements in which a client had a record outstanding.
pub(crate) fn silence(histories: &Histories) -> Duration {
    let longest = |history: &ClientHistory| {
        let is_stored = |sent: &&Sent| matches!(sent.outcome, Outcome::Acknowledged(_));
        let mut told: Vec<Duration> =
            history.records.iter().filter(is_stored).filter_map(|s| s.told).collect();
        told.sort_unstable();
        let mut records = history.records.iter().peekable();
        let wait = |pair: &[Duration]| {
            // Time in which the client had nothing outstanding does not count.
            while records.next_if(|sent| sent.told.is_none_or(|at| at <= pair[0])).is_some() {}
            pair[1].saturating_sub(records.peek().map_or(pair[0], |oldest| oldest.sent.max(pair[0])))
        };
        told.windows(2).map(wait).max().unwrap_or_default()
    };
    histories.iter().map(|history| longest(&history.lock())).max().unwrap_or_default()
}

/// When the last client got its first acknowledgement.
pub(crate) fn served_at(histories: &Histories) -> Option<Duration> {
    histories.iter().try_fold(Duration::ZERO, |latest, history| {
        let history = history.lock();
        let first = history.records.iter().find(|sent| matches!(sent.outcome, Outcome::Acknowledged(_)))?;
        Some(latest.max(first.told?))
    })
}

/// How many records each client has sent so far.
pub(crate) fn sent(histories: &Histories) -> Vec<usize> {
    histories.iter().map(|history| history.lock().records.len()).collect()
}

/// Describes each client that has had no record acknowledged since `since`, an earlier result of `sent`.
pub(crate) fn stuck(histories: &Histories, since: &[usize]) -> Vec<String> {
    let is_acknowledged = |sent: &Sent| matches!(sent.outcome, Outcome::Acknowledged(_));
    let is_stuck = |(at, mark): (usize, &usize)| {
        let history = histories[at].lock();
        let has_progress = history.records[*mark..].iter().any(is_acknowledged);
        (!has_progress).then(|| format!("client {at} makes no progress"))
    };
    since.iter().enumerate().filter_map(is_stuck).collect()
}

/// Returns the outcome of a record, given its delivery report.
fn outcome(report: &Result<Delivery, ClientError>, is_always_rejected: bool) -> Outcome {
    match report {
        Ok(delivery) => Outcome::Acknowledged(delivery.offset),
        // Every broker refuses such a record before it stores anything, whatever the limit is then. A batch
        // that only a later, lower limit refuses may have been stored by an earlier try, as in Kafka.
        Err(ClientError::Broker(ErrorCode::MessageTooLarge, _)) if is_always_rejected => Outcome::Refused,
        Err(_) => Outcome::Unknown,
    }
}

/// Waits until `count` brokers are active. Gives up about a second after the first response, because an early
/// fault may keep a broker down.
async fn wait_for_brokers<E: Env>(client: &Client<E>, count: usize) {
    let (mut active, mut responses) = (1, 0);
    while active < count && responses < 50 {
        client.env().sleep(Duration::from_millis(20)).await;
        // A Metadata response would also list brokers that have only just registered.
        if let Ok(cluster) = client.describe_cluster().await {
            (active, responses) =
                (cluster.brokers.iter().filter(|broker| !broker.is_fenced).count(), responses + 1);
        }
    }
}

/// Waits until the topic exists. A client that used it earlier could auto-create it with the wrong
/// configuration.
pub(crate) async fn wait_for_topic<E: Env>(client: &Client<E>) {
    while client
        .describe_topics(Some(&[TOPIC]))
        .await
        .map_or(true, |m| m.topics.iter().any(|t| t.error_code != 0))
    {
        client.env().sleep(Duration::from_millis(50)).await;
    }
}

async fn create_topic<E: Env>(client: &Client<E>, to: &Target) -> Result<(), ClientError> {
    if to.assignment.is_empty() {
        return client.create_topic(TOPIC, to.partitions, to.replicas, &to.settings).await;
    }
    let assigned = (0..).zip(&to.assignment).map(|(partition_index, replicas)| CreatableReplicaAssignment {
        partition_index,
        broker_ids: replicas.to_vec(),
    });
    let configs = to.settings.iter().map(|(name, value)| CreatableTopicConfig {
        name: name.as_str().into(),
        value: Some(value.as_str().into()),
    });
    let topic = CreatableTopic {
        name: TOPIC.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: assigned.collect(),
        configs: configs.collect(),
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
    let response: CreateTopicsResponse = client.call(ApiKey::CreateTopics, &request).await?;
    match response.topics.iter().find(|topic| topic.error_code != 0) {
        Some(topic) => Err(ClientError::Broker(ErrorCode::from_code(topic.error_code), String::new())),
        None => Ok(()),
    }
}

/// Produces until `stop` is set. `elapsed` returns the time since the start of the run.
pub(crate) async fn produce<E: Env>(
    env: E,
    elapsed: impl Fn() -> Duration + Clone + Send + 'static,
    plan: ClientPlan,
    at: usize,
    to: Target,
    histories: Histories,
    stop: Arc<AtomicBool>,
) {
    let client = Client::new(env.clone(), to.client_config());
    if at == 0 {
        wait_for_brokers(&client, to.brokers).await;
        // The first client creates the topic, and the others wait for it.
        while let Err(e) = create_topic(&client, &to).await {
            // Some brokers may not be up yet.
            let waits = match e {
                ClientError::Broker(ErrorCode::InvalidReplicationFactor, _) => true,
                ClientError::Broker(ErrorCode::InvalidConfig, _) => to.may_refuse_settings,
                _ => false,
            };
            if !e.is_retriable() && !waits {
                env.trace(format_args!("{TOPIC} is not created: {e}"));
                break;
            }
            env.sleep(Duration::from_millis(100)).await;
        }
    }
    wait_for_topic(&client).await;
    if to.has_sticky_producers && plan.acks == -1 {
        let mut producer = StickyProducer::new(env.clone(), &to, at as i32);
        while !stop.load(Ordering::Relaxed) {
            let number = histories[at].lock().records.len();
            let value = format!("c{at}-{number:06}-").into_bytes();
            histories[at].lock().records.push(Sent::new(value.clone(), elapsed()));
            let result = producer.send(&value).await;
            {
                let sent = &mut histories[at].lock().records[number];
                sent.outcome = result.map_or(Outcome::Unknown, Outcome::Acknowledged);
                sent.told = Some(elapsed());
            }
            env.sleep(Duration::from_millis(plan.every_ms)).await;
        }
        return;
    }
    let config = ProducerConfig {
        acks: plan.acks,
        linger: Duration::from_millis(1),
        codec: plan.codec,
        idempotent: plan.idempotent,
        delivery_timeout: Duration::from_secs(20),
        // A producer that is faster than its link must block instead of building a backlog.
        buffer_bytes: (20 * to.oversized_bytes).max(1 << 20),
        ..ProducerConfig::default()
    };
    // A plan may combine idempotence with `acks=1`.
    let producer = Producer::unchecked(client, config);
    let mut number = 0usize;
    while !stop.load(Ordering::Relaxed) {
        let is_oversized =
            plan.oversized_one_in != 0 && env.random_u64().is_multiple_of(plan.oversized_one_in);
        let value: Bytes = if is_oversized {
            let mut value = format!("c{at}-{number:06}-").into_bytes();
            // Random bytes do not compress.
            value.extend((0..to.oversized_bytes).map(|_| env.random_u64() as u8));
            value.into()
        } else {
            let size = (env.random_u64() % plan.value_bytes) as usize;
            format!("c{at}-{number:06}-{}", "x".repeat(size)).into()
        };
        let made = made(plan.timestamps, &env);
        let sent = Sent { made, ..Sent::new(value.to_vec(), elapsed()) };
        histories[at].lock().records.push(sent);
        let record = ProducerRecord {
            topic: TOPIC.into(),
            partition: Some(at as i32),
            timestamp: timestamp(made, env.wall()),
            value: Some(value),
            ..ProducerRecord::default()
        };
        let taken = maybe_dropped(&env, to.drops_futures, producer.post(record)).await;
        if taken.is_none() {
            histories[at].lock().records[number].outcome = Outcome::Refused;
        }
        if let Some(receipt) = taken {
            let (histories, index, elapsed) = (histories.clone(), number, elapsed.clone());
            let is_always_rejected = is_oversized && to.always_rejects_oversized;
            env.spawn("report", async move {
                let report = receipt.await;
                let sent = &mut histories[at].lock().records[index];
                sent.outcome = outcome(&report, is_always_rejected);
                sent.told = Some(elapsed());
            });
        }
        number += 1;
        if to.drops_futures && env.random_u64().is_multiple_of(16) {
            until(env.sleep(Duration::from_micros(env.random_u64() % 5_000)), producer.flush()).await;
        }
        env.sleep(Duration::from_millis(plan.every_ms)).await;
    }
}

/// Awaits a client call. If `drops` is set, one call in four is cancelled after a random time, as by
/// `select!` or a timeout.
pub(crate) async fn maybe_dropped<E: Env, T>(
    env: &E,
    drops: bool,
    call: impl Future<Output = T>,
) -> Option<T> {
    if drops && env.random_u64().is_multiple_of(4) {
        // Short times cancel a call during a round trip, and long ones between its retries.
        let longest_us = [2_000, 200_000][(env.random_u64() % 2) as usize];
        until(env.sleep(Duration::from_micros(env.random_u64() % longest_us)), call).await
    } else {
        Some(call.await)
    }
}

/// Chooses the kind of timestamp for the next record. `Mixed` is resolved to one of the other kinds at
/// random.
pub(crate) fn made<E: Env>(timestamps: Timestamps, env: &E) -> Timestamps {
    const EACH: [Timestamps; 4] = [Timestamps::Now, Timestamps::Absent, Timestamps::Past, Timestamps::Future];
    match timestamps {
        Timestamps::Mixed => EACH[(env.random_u64() % 4) as usize],
        of_all => of_all,
    }
}

/// Returns the timestamp of a record, or `None` to let the producer use its current time.
pub(crate) fn timestamp(made: Timestamps, now: Timestamp) -> Option<i64> {
    const TEN_YEARS_MS: i64 = 10 * 365 * 86_400_000;
    match made {
        Timestamps::Now | Timestamps::Mixed => None,
        Timestamps::Absent => Some(-1),
        Timestamps::Past => Some(now.0 - TEN_YEARS_MS),
        Timestamps::Future => Some(now.0 + TEN_YEARS_MS),
    }
}
