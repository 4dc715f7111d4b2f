//! Load from librdkafka, with its default configuration and idempotence.

use std::{
    sync::atomic::{AtomicU64, Ordering},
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

use crate::deployment::Deployment;

pub(crate) const PARTITIONS: i32 = 3;
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Deliveries {
    longest_us: AtomicU64,
    failed: AtomicU64,
}

impl ClientContext for Deliveries {}

impl ProducerContext for Deliveries {
    type DeliveryOpaque = Box<Instant>;

    fn delivery(&self, result: &DeliveryResult<'_>, sent: Box<Instant>) {
        self.longest_us.fetch_max(sent.elapsed().as_micros() as u64, Ordering::Relaxed);
        self.failed.fetch_add(result.is_err().into(), Ordering::Relaxed);
    }
}

struct Writer(ThreadedProducer<Deliveries>);

impl Writer {
    fn to(bootstrap: &str) -> Writer {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", bootstrap).set("enable.idempotence", "true");
        Writer(config.create_with_context(Deliveries::default()).expect("the configuration is valid"))
    }

    /// Sends the `n`th record. Records go to the partitions in turn.
    fn send(&self, n: usize, value: &[u8]) {
        let record = BaseRecord::<(), _, _>::with_opaque_to("bench", Box::new(Instant::now()));
        let mut record = record.partition(n as i32 % PARTITIONS).payload(value);
        while let Err((error, unsent)) = self.0.send(record) {
            assert_eq!(error.rdkafka_error_code(), Some(RDKafkaErrorCode::QueueFull), "record {n}: {error}");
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

    /// Waits for all acknowledgements, and returns the longest wait since the last call, in seconds.
    fn flush(&self) -> f64 {
        self.0.flush(TIMEOUT).expect("all records are acknowledged");
        let deliveries = self.0.context();
        assert_eq!(deliveries.failed.load(Ordering::Relaxed), 0, "records were refused");
        deliveries.longest_us.swap(0, Ordering::Relaxed) as f64 / 1e6
    }
}

/// Produces the lines, consumes them, and checks that each comes back in its place.
pub(crate) fn carry(bootstrap: &str, lines: &[&[u8]]) {
    let writer = Writer::to(bootstrap);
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

/// Kills the leader of partition 0 under load, and restarts it. Returns the longest wait for an acknowledgement, in seconds.
pub(crate) fn failover(deployment: &mut Deployment) -> f64 {
    let writer = Writer::to(&deployment.bootstrap());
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
    let longest = writer.flush();
    deployment.restart(leader);
    longest
}
