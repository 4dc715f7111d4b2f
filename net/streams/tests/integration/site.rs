//! A broker, and the instances of a test.

use std::time::Duration;

use ottla_harness::{Node, broker, ottla};
use ottla_streams::{Builder, Client, Config, Storage, Streams, Topology};

pub(crate) struct Site {
    _node: Node,
    _data: tempfile::TempDir,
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

impl Site {
    pub(crate) fn start(more: &[&str]) -> Site {
        let quick = [
            "offsets.topic.num.partitions=1",
            "transaction.state.log.num.partitions=1",
            "group.streams.initial.rebalance.delay.ms=0",
            "group.streams.assignment.interval.ms=0",
            "group.streams.heartbeat.interval.ms=200",
        ];
        let (data, settings) = (
            tempfile::tempdir().unwrap(),
            Vec::from_iter(quick.iter().chain(more).map(|setting| setting.to_string())),
        );
        let (node, at) = broker(&data, &settings);
        Site {
            _node: node,
            _data: data,
            dir: tempfile::tempdir().unwrap(),
            at,
            runtime: tokio::runtime::Runtime::new().unwrap(),
        }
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

    /// Waits until a topic has this many committed records, and returns them as `key=value`.
    pub(crate) fn read(&self, topic: &str, count: usize) -> Vec<String> {
        let arguments = ["consume", topic, "--read-committed", "--template", "%k=%v\\n"];
        ottla_harness::wait_for(topic, || {
            let output = ottla_harness::tool(self.at, &arguments).output().unwrap().stdout;
            Some(Vec::from_iter(String::from_utf8_lossy(&output).lines().map(String::from)))
                .filter(|records| count <= records.len())
        })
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
        ottla_harness::wait_for("the state directory's lock", || {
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
