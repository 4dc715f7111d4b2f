//! Producers of records with keys, headers and timestamps.

use std::time::Duration;

use bytes::Bytes;
use ottla_chaos_check::log::{Response, digest};
use ottla_client::{
    Client, Codec,
    producer::{Producer, ProducerConfig, ProducerRecord, Receipt},
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;

use super::{TOPIC, create_topic, random_below};
use crate::{
    plan::SharedPlan,
    workloads::{
        notebook::Notebook,
        producers::{made, timestamp},
        queue::Queue,
        target::Target,
    },
};

/// Generates the records of one client.
pub(super) struct Source {
    env: SimEnv,
    plan: SharedPlan,
    queue: Option<Queue>,
    notebook: Notebook,
    count: u64,
}

/// What the log must contain for a record once it is acknowledged.
pub(super) struct Expected {
    digest: u64,
    timestamp: Option<i64>,
}

impl Expected {
    pub(super) fn acknowledged_at(self, offset: i64) -> Response {
        Response::Acknowledged { offset, digest: self.digest, timestamp: self.timestamp }
    }
}

impl Source {
    pub(super) fn new(env: &SimEnv, plan: SharedPlan, queue: Option<Queue>, notebook: &Notebook) -> Source {
        Source { env: env.clone(), plan, queue, notebook: notebook.clone(), count: 0 }
    }

    /// The configuration of the client's producer.
    pub(super) fn config(&self) -> ProducerConfig {
        ProducerConfig {
            linger: Duration::from_millis(random_below(&self.env, 3)),
            codec: [Codec::None, Codec::None, Codec::Lz4, Codec::Snappy, Codec::Zstd]
                [random_below(&self.env, 5) as usize],
            delivery_timeout: Duration::from_secs(10),
            ..ProducerConfig::default()
        }
    }

    /// The next few records, after a pause. A header makes each of them unique.
    pub(super) async fn next(&mut self) -> Vec<(ProducerRecord, Expected)> {
        let count = 1 + random_below(&self.env, 4);
        self.env.sleep(Duration::from_millis(random_below(&self.env, 2 * count * self.plan.every_ms))).await;
        (0..count).map(|_| self.record()).collect()
    }

    fn record(&mut self) -> (ProducerRecord, Expected) {
        let (env, plan) = (&self.env, &self.plan);
        self.count += 1;
        let label = Bytes::from(format!("{}-{:05}", self.notebook.client(), self.count));
        // Low keys are written often, so high ones keep their last record for long.
        let mut key = random_below(env, 1 + random_below(env, plan.keys));
        // Other keys are in use for a second only, so that no later record repairs what compaction does to them.
        if 20 <= plan.keys && random_below(env, 2) == 0 {
            key = plan.keys + random_below(env, 10) + 10 * (env.wall().0 as u64 / 1_000 % 1_000);
        }
        let mut headers = vec![(Bytes::from_static(b"id"), Some(label.clone()))];
        headers.extend((random_below(env, 4) == 0).then(|| (Bytes::from_static(b"null"), None)));
        headers.extend(self.queue.as_ref().and_then(|queue| queue.due_header(env)));
        let mut record = ProducerRecord {
            topic: TOPIC.to_owned(),
            partition: Some((key % plan.partitions as u64) as i32),
            timestamp: timestamp(made(plan.timestamps, env), env.wall()).or(Some(env.wall().0)),
            key: Some(format!("k{key}").into()),
            value: match random_below(env, 12) {
                0 | 1 => None,
                2 => Some(Bytes::new()),
                _ => Some(label),
            },
            headers,
        };
        if plan.deletes_keys && self.count.is_multiple_of(4) {
            // Each of these keys is deleted twelve records after it was written.
            let is_write = self.count.is_multiple_of(8);
            let key = self.count / 8 + u64::from(is_write);
            record.partition = Some((key % plan.partitions as u64) as i32);
            record.key = Some(format!("{}-k{key}", self.notebook.client()).into());
            record.value = is_write.then(|| Bytes::from_static(b"deleted soon"));
        }
        let headers = record.headers.iter().map(|(name, value)| (&name[..], value.as_deref()));
        let digest = digest(record.key.as_deref(), record.value.as_deref(), headers);
        self.queue.iter().for_each(|queue| queue.note_record(&record, digest));
        let expected = Expected { digest, timestamp: record.timestamp.filter(|_| !plan.append_time) };
        (record, expected)
    }

    /// Waits for a record's acknowledgement and reports it. Returns its partition and offset, if they are known.
    pub(super) async fn settle(&self, receipt: Receipt, expected: Expected) -> Option<(i32, i64)> {
        let delivery = receipt.await.ok().filter(|delivery| 0 <= delivery.offset)?;
        self.notebook.received(TOPIC, delivery.partition, None, expected.acknowledged_at(delivery.offset));
        Some((delivery.partition, delivery.offset))
    }
}

/// Produces until its node goes down. Every second producer is not idempotent, and every third is often idle for seconds.
pub(super) async fn produce(
    client: Client<SimEnv>,
    plan: SharedPlan,
    queue: Option<Queue>,
    at: usize,
    to: Target,
    notebook: Notebook,
) {
    let env = client.env().clone();
    create_topic(&client, &plan, queue.as_ref(), &to).await;
    let mut source = Source::new(&env, plan, queue, &notebook);
    let config = ProducerConfig { idempotent: at.is_multiple_of(2), ..source.config() };
    let producer = Producer::create(client, config).expect("the configuration is valid");
    loop {
        let mut sent = Vec::new();
        for (mut record, expected) in source.next().await {
            let added = notebook.notes().added_partition;
            record.partition = added.filter(|_| random_below(&env, 3) == 0).or(record.partition);
            sent.push((producer.post(record).await, expected));
        }
        for (receipt, expected) in sent {
            source.settle(receipt, expected).await.inspect(|_| notebook.succeeded());
        }
        if at % 3 == 2 && random_below(&env, 8) == 0 {
            env.sleep(Duration::from_millis(random_below(&env, 4_000))).await;
        }
    }
}
