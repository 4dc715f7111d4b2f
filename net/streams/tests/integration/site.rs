//! A broker, and the instances of a test.

use std::time::Duration;

use futures_util::FutureExt;
use ottla_client::{
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_harness::{Node, broker, ottla, wait_for};
use ottla_streams::{Builder, Client, Config, Storage, Streams, TaskMetrics, TaskState, Topology};

pub(crate) struct Site {
    node: Node,
    data: tempfile::TempDir,
    pub(crate) dir: tempfile::TempDir,
    pub(crate) at: u16,
    pub(crate) runtime: tokio::runtime::Runtime,
}

/// Counts the records of `in` by key, as text in `out`.
pub(crate) fn counting() -> Topology {
    let builder = Builder::new();
    builder.stream::<String, String>("in").count("counts").map_values(|_, count| count.to_string()).to("out");
    builder.build().unwrap()
}

/// A record for [`Site::produce`]: its partition, key, value and timestamp.
pub(crate) type Placed = (i32, String, String, i64);

/// The partition that Java's producer chooses.
pub(crate) fn murmur2(key: &str, partitions: i32) -> i32 {
    ottla_client::partitioner::partition_of(key.as_bytes(), partitions as usize)
}

#[track_caller]
pub(crate) fn assert_says(error: String, parts: &[&str]) {
    assert!(parts.iter().all(|part| error.contains(part)), "{error}");
}

pub(crate) fn sorted<T: Ord>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut items = Vec::from_iter(items);
    items.sort();
    items
}

/// The sum of a figure over the tasks of an instance.
pub(crate) fn total(streams: &Streams, figure: fn(&TaskMetrics) -> u64) -> u64 {
    streams.metrics().tasks.iter().map(figure).sum()
}

/// Polls until `found` returns something, and fails at once if the instance ends.
pub(crate) fn while_running<T>(streams: &Streams, what: &str, mut found: impl FnMut() -> Option<T>) -> T {
    wait_for(what, || {
        assert_eq!(streams.wait().now_or_never(), None, "the instance has ended before {what}");
        found()
    })
}

pub(crate) fn await_tasks(streams: &Streams, count: u64) {
    let running = || total(streams, |task| (task.state == TaskState::Running).into());
    while_running(streams, "its tasks", || (running() == count).then_some(()));
}

/// Waits until the tasks have processed this many records, those of repartition topics included.
pub(crate) fn await_processed(streams: &Streams, count: u64) {
    while_running(streams, "its input", || (count <= total(streams, |task| task.processed)).then_some(()));
}

impl Site {
    pub(crate) fn start(more: &[&str]) -> Site {
        Site::open(tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap(), more)
    }

    /// Starts the broker on the log directory `data`. The state directories are in `dir`.
    pub(crate) fn open(data: tempfile::TempDir, dir: tempfile::TempDir, more: &[&str]) -> Site {
        let quick = [
            "offsets.topic.num.partitions=1",
            "transaction.state.log.num.partitions=1",
            "group.streams.initial.rebalance.delay.ms=0",
            "group.streams.assignment.interval.ms=0",
            "group.streams.heartbeat.interval.ms=200",
        ];
        let settings = Vec::from_iter(quick.iter().chain(more).map(|setting| setting.to_string()));
        let (node, at) = broker(&data, &settings);
        Site { node, data, dir, at, runtime: tokio::runtime::Runtime::new().unwrap() }
    }

    /// Stops the broker, and returns the directories of [`Site::open`].
    pub(crate) fn close(self) -> (tempfile::TempDir, tempfile::TempDir) {
        self.node.stop();
        (self.data, self.dir)
    }

    pub(crate) fn run(&self, line: &str) -> String {
        ottla(self.at, &line.split(' ').collect::<Vec<_>>(), "")
    }

    pub(crate) fn client(&self) -> Client {
        let _entered = self.runtime.enter();
        Client::to(&format!("127.0.0.1:{}", self.at)).unwrap()
    }

    pub(crate) fn create(&self, topic: &str, partitions: i32) {
        self.runtime.block_on(self.client().create_topic(topic, partitions, 1, &[])).unwrap();
    }

    /// Writes records that are given as `key=value`, separated by spaces.
    pub(crate) fn write(&self, topic: &str, records: &str) {
        ottla(self.at, &["produce", topic, "--key-separator", "="], &(records.replace(' ', "\n") + "\n"));
    }

    pub(crate) fn produce(&self, topic: &str, records: impl IntoIterator<Item = Placed>) {
        let client = self.client();
        self.runtime.block_on(async {
            let (producer, mut receipts) =
                (Producer::create(client, ProducerConfig::default()).unwrap(), Vec::new());
            for (partition, key, value, time) in records {
                let record = ProducerRecord::new(topic, value).with_key(key).with_timestamp(time);
                receipts.push(producer.post(ProducerRecord { partition: Some(partition), ..record }).await);
            }
            for receipt in receipts {
                receipt.await.unwrap();
            }
        });
    }

    /// Writes a tombstone for each key to partition 0.
    pub(crate) fn delete_keys(&self, topic: &str, keys: Vec<Vec<u8>>) {
        let client = self.client();
        self.runtime.block_on(async {
            let producer = Producer::create(client, ProducerConfig::default()).unwrap();
            let mut receipts = Vec::new();
            for key in keys {
                let record = ProducerRecord::new(topic, "").with_key(key);
                receipts
                    .push(producer.post(ProducerRecord { partition: Some(0), value: None, ..record }).await);
            }
            futures_util::future::try_join_all(receipts).await.unwrap();
        });
    }

    /// The committed records of partition 0.
    pub(crate) fn records(&self, topic: &str) -> Vec<ConsumerRecord> {
        let client = self.client();
        self.runtime.block_on(async {
            let end = client.list_offset(topic, 0, ottla_client::offsets::LATEST).await.unwrap();
            let (mut consumer, mut records) = (Consumer::new(client, ConsumerConfig::default()), Vec::new());
            consumer.assign(topic, 0, Position::Offset(0)).await.unwrap();
            while consumer.position(topic, 0) < Some(end) {
                records.extend(consumer.poll().await.unwrap());
            }
            records
        })
    }

    /// The committed records of a topic, as `key=value`.
    pub(crate) fn committed(&self, topic: &str) -> Vec<String> {
        let arguments = ["consume", topic, "--read-committed", "--template", "%k=%v\\n"];
        let output = ottla_harness::tool(self.at, &arguments).output().unwrap().stdout;
        String::from_utf8_lossy(&output).lines().map(String::from).collect()
    }

    /// Waits until a topic has this many committed records, and returns them as `key=value`.
    pub(crate) fn read(&self, topic: &str, count: usize) -> Vec<String> {
        wait_for(topic, || Some(self.committed(topic)).filter(|records| count <= records.len()))
    }

    /// The same for the topic `out`, but it fails with the instance's error if that ends first.
    pub(crate) fn output(&self, streams: &Streams, count: usize) -> Vec<String> {
        while_running(streams, "its output", || Some(self.committed("out")).filter(|all| count <= all.len()))
    }

    /// Runs an instance until `out` has this many committed records, and returns all that it has after the stop.
    pub(crate) fn run_until(&self, topology: &Topology, config: Config, count: usize) -> Vec<String> {
        let streams = self.instance(topology, config);
        self.output(&streams, count);
        self.stop(streams);
        self.read("out", count)
    }

    /// The configuration of the application `app`, with a state directory of this name.
    pub(crate) fn config(&self, directory: &str) -> Config {
        let mut config = Config::new("app");
        config.storage = Storage::Directory(self.dir.path().join(directory).display().to_string());
        config
    }

    pub(crate) fn instance(&self, topology: &Topology, config: Config) -> Streams {
        let _entered = self.runtime.enter();
        // A process that another test is spawning shares the lock of an instance that has just stopped, until it calls exec.
        wait_for("the state directory's lock", || {
            match Streams::start(topology, self.client(), config.clone()) {
                Err(error) if error.to_string().contains("another instance uses") => None,
                started => Some(started.unwrap()),
            }
        })
    }

    pub(crate) fn stop(&self, streams: Streams) {
        self.runtime.block_on(streams.stop()).unwrap();
    }

    /// The error with which an instance ends.
    pub(crate) fn failure(&self, streams: Streams) -> String {
        let ended = self
            .runtime
            .block_on(async { tokio::time::timeout(Duration::from_secs(120), streams.wait()).await });
        ended.expect("the instance ends").unwrap_err().to_string()
    }
}
