//! Load from librdkafka, with its default configuration. Unless stated, it is idempotent.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use ottla_harness::wait_for;
use rdkafka::{
    ClientConfig, ClientContext, Message, Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer},
    error::RDKafkaErrorCode,
    producer::{BaseRecord, DeliveryResult, Producer, ProducerContext, ThreadedProducer},
};
use rustix::process::Signal;

use crate::{deployment::Deployment, latency::percentiles, machine::Cores};

pub(crate) const PARTITIONS: i32 = 3;
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Deliveries {
    waits: Mutex<Vec<Duration>>,
    failed: AtomicU64,
}

impl ClientContext for Deliveries {}

impl ProducerContext for Deliveries {
    type DeliveryOpaque = Box<Instant>;

    fn delivery(&self, result: &DeliveryResult<'_>, sent: Box<Instant>) {
        self.waits.lock().expect("no thread panics with the lock").push(sent.elapsed());
        self.failed.fetch_add(result.is_err().into(), Ordering::Relaxed);
    }
}

struct Writer(ThreadedProducer<Deliveries>);

impl Writer {
    fn to(bootstrap: &str, is_idempotent: bool) -> Writer {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", bootstrap).set("enable.idempotence", is_idempotent.to_string());
        Writer(config.create_with_context(Deliveries::default()).expect("the configuration is valid"))
    }

    /// Sends the `n`th record. Records go to the partitions in turn.
    fn send(&self, n: usize, value: &[u8]) {
        self.send_to(n as i32 % PARTITIONS, value, Instant::now());
    }

    /// Sends a record whose wait counts from `due`.
    fn send_to(&self, partition: i32, value: &[u8], due: Instant) {
        let record = BaseRecord::<(), _, _>::with_opaque_to("bench", Box::new(due));
        let mut record = record.partition(partition).payload(value);
        while let Err((error, unsent)) = self.0.send(record) {
            assert_eq!(error.rdkafka_error_code(), Some(RDKafkaErrorCode::QueueFull), "{error}");
            thread::sleep(Duration::from_millis(1));
            record = unsent;
        }
    }

    /// Sends 200 records a second.
    fn trickle(&self, count: usize) {
        for n in 0..count {
            self.send(n, b"tick");
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// Waits for all acknowledgements, and returns the waits since the last call.
    fn flush(&self) -> Vec<Duration> {
        self.0.flush(TIMEOUT).expect("all records are acknowledged");
        let deliveries = self.0.context();
        assert_eq!(deliveries.failed.load(Ordering::Relaxed), 0, "records were refused");
        std::mem::take(&mut deliveries.waits.lock().expect("no thread panics with the lock"))
    }
}

/// Produces the lines, consumes them, and checks that each comes back in its place.
pub(crate) fn carry(bootstrap: &str, lines: &[&[u8]]) {
    let writer = Writer::to(bootstrap, true);
    lines.iter().enumerate().for_each(|(n, line)| writer.send(n, line));
    writer.flush();
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", bootstrap).set("group.id", "compare").set("enable.auto.commit", "false");
    // By default librdkafka pauses for a second when its queue is full, and the brokers' idle time would count.
    config.set("fetch.queue.backoff.ms", "10");
    let consumer: BaseConsumer = config.create().expect("the configuration is valid");
    let mut assignment = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        // The topic was created with one record in each partition.
        assignment.add_partition_offset("bench", partition, Offset::Offset(1)).expect("a valid offset");
    }
    consumer.assign(&assignment).expect("a valid assignment");
    for _ in lines {
        let record =
            wait_for("a record", || consumer.poll(Duration::from_secs(1))).expect("the fetch succeeds");
        let n = (record.offset() - 1) * i64::from(PARTITIONS) + i64::from(record.partition());
        assert_eq!(record.payload(), Some(lines[n as usize]), "line {n} comes back as it was sent");
    }
}

/// Sends records to the partitions in turn at a fixed rate, whether or not the brokers keep up. After a second of warm-up, it
/// measures the p50 and p99 in milliseconds from the time when each record was due, and the cores that the brokers use. All
/// three are infinite if the brokers fall a minute behind. The fourth figure is the machine's idle share.
pub(crate) fn steady(
    deployment: &Deployment,
    partitions: i32,
    value: &[u8],
    per_s: usize,
    seconds: usize,
    is_idempotent: bool,
) -> [f64; 4] {
    // With idempotence, librdkafka has only five requests, and so five partitions, in flight to a broker.
    let writer = Writer::to(&deployment.bootstrap(), is_idempotent);
    let send = |count: usize| {
        let began = Instant::now();
        for n in 0..count {
            let due = began + Duration::from_secs(n as u64) / per_s as u32;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            writer.send_to(n as i32 % partitions, value, due);
        }
        writer.0.flush(TIMEOUT).ok().map(|()| writer.flush())
    };
    let cores = Cores::now();
    let is_warm = send(per_s).is_some();
    let (began, mut waits) = (Instant::now(), None);
    let cpu = deployment.cost(|| waits = is_warm.then(|| send(per_s * seconds)).flatten());
    let Some(waits) = waits else { return [f64::INFINITY, f64::INFINITY, f64::INFINITY, cores.idle_since()] };
    let [p50, p99] = percentiles(waits);
    [p50, p99, cpu / began.elapsed().as_secs_f64(), cores.idle_since()]
}

/// Kills the leader of partition 0 under load, and restarts it. Returns the longest wait for an acknowledgement, in seconds.
pub(crate) fn failover(deployment: &mut Deployment) -> f64 {
    let writer = Writer::to(&deployment.bootstrap(), true);
    let leader = wait_for("all replicas to be in sync", || {
        let metadata = writer.0.client().fetch_metadata(Some("bench"), TIMEOUT).ok()?;
        let partitions = metadata.topics().first()?.partitions();
        let first = partitions.iter().find(|partition| partition.id() == 0)?;
        partitions.iter().all(|partition| partition.isr().len() == 3).then(|| first.leader() as usize - 1)
    });
    writer.trickle(200);
    writer.flush();
    writer.trickle(10);
    deployment.nodes[leader].signal(Signal::KILL);
    writer.trickle(100);
    let longest = writer.flush().into_iter().max().unwrap_or_default().as_secs_f64();
    deployment.restart(leader);
    longest
}
