//! Creates the queue, writes its jobs, sends dead letters back, and reads the group's counts.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_admin::{
    queues::Queue,
    redrive::{self, Options, Report},
    safe_queue::SafeQueue,
};
use ottla_chaos_run::run::scenario::Control;
use ottla_client::{
    Client,
    consumer::{Consumer, ConsumerConfig, Position},
    offsets::LATEST,
    producer::{Producer, ProducerConfig, ProducerRecord},
    table::NewTopic,
};
use ottla_core::env::{Env, until};
use ottla_sim::SimEnv;
use parking_lot::Mutex;

use super::{
    journal::{DELIVERIES, Journal, LOCK, Place, job_of},
    worker::{GROUP, TOPICS},
};
use crate::{
    cluster::{client_of, eventually, insist},
    features::Features,
};

const LETTERS: &str = "dlq.workers";
const JOBS: u64 = 120;

pub(super) struct Operator<'a> {
    pub(super) run: &'a Control,
}

impl Operator<'_> {
    /// Each command has a client of its own.
    fn client(&self) -> Client<SimEnv> {
        client_of(self.run, self.run.env(), self.run.brokers())
    }

    fn below(&self, bound: u64) -> u64 {
        self.run.env().random_u64() % bound
    }

    pub(super) async fn create(&self) -> Result<(), String> {
        let (plan, client) = (self.run.plan(), self.client());
        let mut new_topic = NewTopic::new(plan.number("partitions") as i32, Some(plan.replicas() as i16));
        let cleanup: &[_] = match plan.word("cleanup") {
            "retention" => &[("retention.ms", "500")],
            "compaction" => {
                &[("cleanup.policy", "compact"), ("segment.ms", "500"), ("min.cleanable.dirty.ratio", "0")]
            }
            _ => &[],
        };
        new_topic.configs.extend(cleanup.iter().map(|(name, value)| (name.to_string(), value.to_string())));
        let settings = [
            ("share.record.lock.duration.ms", LOCK.as_millis().to_string()),
            ("share.delivery.count.limit", DELIVERIES.to_string()),
            ("share.release.backoff.ms", "100".into()),
            ("share.isolation.level", plan.word("isolation").into()),
            ("ottla.share.delay.header", "due".into()),
        ]
        .map(|(name, value)| (name.to_owned(), value));
        for topic in TOPICS {
            let queue =
                SafeQueue { group: GROUP, topic, new_topic: new_topic.clone(), settings: settings.to_vec() };
            insist(self.run.env(), "creating the queue", || queue.create(&client)).await?;
        }
        Ok(())
    }

    /// Writes the jobs in bursts. They share a few keys, and some are due only after the topic's retention.
    pub(super) async fn write(&self, journal: &Mutex<Journal>) -> Result<(), String> {
        let env = self.run.env();
        let producer =
            Producer::create(self.client(), ProducerConfig::default()).map_err(|e| e.to_string())?;
        let mut receipts = Vec::new();
        for job in 0..JOBS {
            let mut record = ProducerRecord::new(TOPICS[self.below(2) as usize], job.to_be_bytes().to_vec())
                .with_key(self.below(8).to_string());
            if self.below(10) == 0 {
                record
                    .headers
                    .push(("due".into(), Some((env.wall().0 + self.below(5_000) as i64).to_string().into())));
            }
            journal.lock().posted.insert(job, self.run.world().elapsed());
            receipts.push((job, producer.post(record).await));
            if self.below(10) == 0 {
                env.sleep(Duration::from_millis(self.below(1_200))).await;
            }
        }
        for (job, receipt) in receipts {
            if receipt.await.is_ok() {
                journal.lock().written.insert(job);
            }
        }
        Ok(())
    }

    /// Runs a redrive, and kills it after `within`. Returns whether it has completed, and whether it has warned of duplicates.
    pub(super) async fn redrive(&self, within: Duration) -> (Result<(), String>, bool) {
        let (client, mut report) = (self.client(), Report::default());
        let options = Options { group: GROUP, from: LETTERS, executes: true, ..Options::default() };
        let result =
            until(self.run.env().sleep(within), Box::pin(redrive::run(&client, options, &mut report))).await;
        self.run.count("records sent back", report.sent.values().sum::<usize>() as u64);
        self.run.count("records of killed redrives", report.sent_earlier as u64);
        (
            result.unwrap_or(Err("the redrive does not end".into())).map_err(|e| e.to_string()),
            report.notes.iter().any(|note| note.contains("a second time")),
        )
    }

    /// Kills redrives a little later each time, so that one ends between its records and its commit.
    pub(super) async fn interrupt_redrives(&self) -> usize {
        let mut within = Duration::from_millis(30 * self.run.plan().latency_ms + self.below(30));
        let mut warnings = 0;
        for _ in 0..12 {
            let (result, warns) = self.redrive(within).await;
            warnings += usize::from(warns);
            if result.is_ok() {
                break;
            }
            within += within / 4;
        }
        warnings
    }

    /// JOB-3: once the queue is empty, its counts cover every offset, and none was dropped. Returns the count of letters.
    pub(super) async fn await_empty(&self) -> Result<i64, String> {
        let client = self.client();
        eventually(self.run.env(), async || {
            let queue = Queue::ask(&client, GROUP).await.map_err(|e| e.to_string())?;
            let mut letters = 0;
            for partition in &queue.partitions {
                let name = partition.name();
                let totals = partition
                    .totals()
                    .filter(|totals| totals.unfinished == 0)
                    .ok_or_else(|| format!("{name} is not finished: {:?}", partition.status))?;
                let end = client
                    .list_offset(&partition.place.0, partition.place.1, LATEST)
                    .await
                    .map_err(|e| e.to_string())?;
                if partition.start() != Some(end) {
                    return Err(format!("{name} does not reach its end"));
                }
                if totals.dropped() > 0 || totals.accepted + totals.dead_lettered + totals.without_job != end
                {
                    return Ok(Err(format!("JOB-3: {name} has {end} offsets, and counts {totals:?}")));
                }
                letters += totals.dead_lettered;
            }
            Ok(Ok(letters))
        })
        .await?
    }

    /// The records that have letters, by job.
    pub(super) async fn letters(&self) -> Result<BTreeMap<u64, BTreeSet<Place>>, String> {
        insist(self.run.env(), "reading the letters", || async {
            let mut consumer = Consumer::new(self.client(), ConsumerConfig::default());
            consumer.assign(LETTERS, 0, Position::Earliest).await?;
            let mut letters = BTreeMap::<_, BTreeSet<_>>::new();
            while let Some(letter) = consumer.next().await? {
                let header = |name: &str| {
                    let found = letter.headers.iter().find(|(key, _)| *key == format!("__dlq.errors.{name}"));
                    String::from_utf8_lossy(found.and_then(|(_, value)| value.as_deref()).unwrap_or_default())
                        .into_owned()
                };
                letters.entry(job_of(&letter)).or_default().insert((
                    header("topic"),
                    header("partition").parse().expect("a partition"),
                    header("offset").parse().expect("an offset"),
                ));
            }
            Ok(letters)
        })
        .await
    }
}
