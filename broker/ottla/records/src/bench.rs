//! `ottla bench`: how fast a broker is, with a progress line and a table at the end.

use std::{
    io::{Write, stdout},
    time::Duration,
};

use bytes::Bytes;
use clap::{Args, Subcommand};
use hdrhistogram::Histogram;
use ottla_cli_common::{Connect, Failure, Output, name_unreachable};
use ottla_client::{
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{env::Env, types::Mono};
use ottla_net::env::TokioEnv;
use serde_json::json;

use crate::produce;

/// The command line of `ottla bench`.
#[derive(Args)]
pub struct BenchArguments {
    /// How to reach the cluster to measure.
    #[command(flatten)]
    pub connect: Connect,
    #[command(subcommand)]
    what: What,
    /// The topic.
    #[arg(long, default_value = "ottla-bench", global = true)]
    topic: String,
    /// Number of records. The consumer reads whole batches, so it may count a few more.
    #[arg(long, short = 'n', default_value_t = 1_000_000, global = true)]
    records: u64,
    /// Size of each record value in bytes.
    #[arg(long, default_value_t = 100, global = true)]
    size: usize,
    /// Compression codec: none, gzip, snappy, lz4 or zstd.
    #[arg(long, default_value = "none", global = true)]
    compression: String,
    /// Required acknowledgements: 0, 1 or all.
    #[arg(long, default_value = "all", global = true)]
    acks: String,
    /// Records per second in the latency benchmark.
    #[arg(long, default_value_t = 500, global = true)]
    rate: u64,
}

#[derive(Subcommand, Clone, Copy, PartialEq, Eq)]
enum What {
    /// Measures producer throughput.
    Produce,
    /// Measures consumer throughput.
    Consume,
    /// Produces at a fixed rate and measures latency from each record's scheduled send time to its
    /// acknowledgement.
    Latency,
}

struct Tally {
    began: Mono,
    records: u64,
    bytes: u64,
    /// Microseconds.
    latencies: Histogram<u64>,
    printed: Mono,
}

impl Tally {
    fn new(now: Mono) -> Result<Tally, Failure> {
        Ok(Tally { began: now, records: 0, bytes: 0, latencies: Histogram::new(3)?, printed: now })
    }

    fn add(&mut self, now: Mono, records: u64, bytes: u64, latency: Option<Duration>) {
        self.records += records;
        self.bytes += bytes;
        if let Some(latency) = latency {
            self.latencies.record_n(latency.as_micros() as u64, records).expect("the histogram grows");
        }
        if Duration::from_secs(1) <= now.since(self.printed) {
            self.printed = now;
            let seconds = now.since(self.began).as_secs_f64();
            let rate = self.bytes as f64 / seconds / 1e6;
            // A progress line that cannot be shown is no loss.
            let _ = write!(std::io::stderr(), "\r{} records, {rate:.1} MB/s   ", self.records);
        }
    }

    fn print(&self, now: Mono, output: Output) -> std::io::Result<()> {
        let seconds = now.since(self.began).as_secs_f64();
        let (mb, records) = (self.bytes as f64 / seconds / 1e6, self.records as f64 / seconds);
        let ms = |quantile: f64| self.latencies.value_at_quantile(quantile) as f64 / 1e3;
        let max = self.latencies.max() as f64 / 1e3;
        let has_latency = !self.latencies.is_empty();
        match output {
            Output::Json => {
                let mut table = json!({ "records": self.records, "bytes": self.bytes, "seconds": seconds, "mb_per_s": mb, "records_per_s": records });
                if has_latency {
                    table["latency_ms"] =
                        json!({ "p50": ms(0.5), "p99": ms(0.99), "p99.9": ms(0.999), "max": max });
                }
                writeln!(stdout(), "{table}")?;
            }
            Output::Text => {
                let _ = writeln!(std::io::stderr());
                let latency = |ms: f64| if has_latency { format!("{ms:.3}") } else { "-".to_owned() };
                let columns = [
                    ("records", 12, self.records.to_string()),
                    ("MB/s", 10, format!("{mb:.1}")),
                    ("records/s", 12, format!("{records:.0}")),
                    ("p50 ms", 9, latency(ms(0.5))),
                    ("p99 ms", 9, latency(ms(0.99))),
                    ("p99.9 ms", 9, latency(ms(0.999))),
                    ("max ms", 9, latency(max)),
                ];
                let names = columns.each_ref().map(|&(name, width, _)| format!("{name:>width$}"));
                let values = columns.map(|(_, width, value)| format!("{value:>width$}"));
                writeln!(stdout(), "{}\n{}", names.join(" "), values.join(" "))?;
            }
        }
        Ok(())
    }
}

pub(super) async fn main(env: TokioEnv, arguments: BenchArguments, output: Output) -> Result<(), Failure> {
    match arguments.what {
        What::Produce | What::Latency => write(env, &arguments, output).await,
        What::Consume => read(env, &arguments, output).await,
    }
}

async fn write(env: TokioEnv, arguments: &BenchArguments, output: Output) -> Result<(), Failure> {
    let paced = arguments.what == What::Latency;
    let acks = produce::acks(&arguments.acks)?;
    let config = ProducerConfig {
        acks,
        codec: produce::codec(&arguments.compression)?,
        idempotent: acks == -1,
        linger: if paced { Duration::ZERO } else { Duration::from_millis(5) },
        batch_bytes: 512 * 1024,
        ..ProducerConfig::default()
    };
    let client = arguments.connect.client(&env).await?;
    name_unreachable(&client);
    let producer = Producer::create(client, config)?;
    let value = Bytes::from(vec![b'x'; arguments.size]);
    let mut tally = Tally::new(env.now())?;
    let mut waiting = std::collections::VecDeque::new();
    let step = Duration::from_nanos(1_000_000_000 / arguments.rate.max(1));
    let at_once = if paced { 1 } else { AT_ONCE };
    for number in (0..arguments.records).step_by(at_once) {
        let mut due = env.now();
        if paced {
            due = tally.began + step * number as u32;
            while env.now() < due {
                settle(&env, &mut waiting, &mut tally, arguments.size, false).await?;
                env.sleep_until(due.min(env.now() + Duration::from_micros(500))).await;
            }
        }
        let mut receipts = Vec::with_capacity(at_once);
        for _ in number..arguments.records.min(number + at_once as u64) {
            let (topic, value) = (arguments.topic.clone(), Some(value.clone()));
            receipts.push(producer.post(ProducerRecord { topic, value, ..ProducerRecord::default() }).await);
        }
        waiting.push_back(Posted { due, records: receipts.len() as u64, receipts });
        settle(&env, &mut waiting, &mut tally, arguments.size, false).await?;
    }
    settle(&env, &mut waiting, &mut tally, arguments.size, true).await?;
    tally.print(env.now(), output)?;
    Ok(())
}

/// Records that an unpaced run times together: the latency of each is that of the slowest.
const AT_ONCE: usize = 64;

/// Records that were posted together, and the receipts that have no answer yet.
struct Posted {
    due: Mono,
    records: u64,
    receipts: Vec<ottla_client::producer::Receipt>,
}

type Waiting = std::collections::VecDeque<Posted>;

/// Collects the reports that are there, or all of them.
async fn settle(
    env: &TokioEnv,
    waiting: &mut Waiting,
    tally: &mut Tally,
    size: usize,
    all: bool,
) -> Result<(), Failure> {
    while let Some(Posted { due, records, receipts }) = waiting.front_mut() {
        while let Some(receipt) = receipts.last_mut() {
            let result = if all { Some(receipt.await) } else { ottla_core::env::ready(receipt) };
            let Some(result) = result else { return Ok(()) };
            result?;
            receipts.pop();
        }
        let now = env.now();
        tally.add(now, *records, *records * size as u64, Some(now.since(*due)));
        waiting.pop_front();
    }
    Ok(())
}

async fn read(env: TokioEnv, arguments: &BenchArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    name_unreachable(&client);
    let topic = client.topic(&arguments.topic).await?;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.read_uncommitted();
    let mut available = 0;
    for partition in 0..topic.leaders.len() as i32 {
        let start = client.list_offset(&arguments.topic, partition, -2).await?;
        available += (client.list_offset(&arguments.topic, partition, -1).await? - start) as u64;
        consumer.assign(&arguments.topic, partition, Position::Earliest).await?;
    }
    let mut tally = Tally::new(env.now())?;
    while tally.records < arguments.records.min(available) {
        let (records, mut bytes) = (consumer.poll().await?, 0);
        for record in &records {
            bytes += record.key.as_ref().map_or(0, Bytes::len) + record.value.as_ref().map_or(0, Bytes::len);
        }
        tally.add(env.now(), records.len() as u64, bytes as u64, None);
    }
    tally.print(env.now(), output)?;
    Ok(())
}
