//! Links and mirrors between two real brokers. Faults are the simulator's part, and real Kafka that of `.ci/clusters`.

mod groups;
mod link;
mod link_failback;
mod link_outage;
mod link_promotion;
mod migration;
mod mirror;
mod mirror_files;
mod mirror_operator;
mod mirror_way_back;
mod restored;
mod tables;

use std::{process::Command, time::Duration};

use ottla_client::{
    Client, ClientConfig, TokioEnv,
    messages::{
        ApiKey,
        generated::offset_commit::{
            OffsetCommitRequest, OffsetCommitResponse,
            request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        },
    },
};
use ottla_harness::{Node, port, refused, run, tool, wait_for};

/// A single broker that keeps its port and data when it is restarted.
struct Broker {
    node: Option<Node>,
    data: tempfile::TempDir,
    at: u16,
    http: u16,
}

impl Broker {
    fn start() -> Broker {
        let mut broker = Broker { node: None, data: tempfile::tempdir().unwrap(), at: port(), http: port() };
        broker.restart();
        broker
    }

    /// Kills the process, if there is one, and starts another.
    fn restart(&mut self) {
        self.node = None;
        let settings = [
            format!("log.dirs={}", self.data.path().display()),
            format!("listeners=PLAINTEXT://{}", self.address()),
            format!("ottla.http.listener=127.0.0.1:{}", self.http),
            "offsets.topic.num.partitions=1".into(),
            "transaction.state.log.num.partitions=1".into(),
            "group.initial.rebalance.delay.ms=0".into(),
            "log.cleaner.backoff.ms=50".into(),
        ];
        self.node.insert(Node::start(&settings)).serves();
    }

    fn address(&self) -> String {
        format!("127.0.0.1:{}", self.at)
    }

    fn command(&self, line: &str) -> Command {
        tool(self.at, &line.split(' ').collect::<Vec<_>>())
    }

    fn run(&self, line: &str) -> String {
        run(&mut self.command(line), "")
    }

    /// Writes each word as a record, in one batch.
    fn produce(&self, topic: &str, words: &str) {
        run(&mut self.command(&format!("produce {topic}")), &format!("{}\n", words.replace(' ', "\n")));
    }

    fn refuses(&self, line: &str) -> String {
        refused(&mut self.command(line)).1
    }

    /// Waits until a command's output or error has this text, and returns both.
    fn says(&self, line: &str, text: &str) -> String {
        wait_for(&format!("`{line}` to say {text:?}"), || {
            let output = self.command(line).output().unwrap();
            let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
            said.contains(text).then_some(said).or_else(|| {
                std::thread::sleep(Duration::from_millis(150));
                None
            })
        })
    }

    /// Waits until a topic has exactly these values.
    fn has(&self, topic: &str, words: &str) {
        let line = format!("consume {topic}");
        assert_eq!(
            self.says(&line, &format!("{}\n", words.replace(' ', "\n")))
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" "),
            words
        );
    }

    /// Commits an offset of partition 0 with a leader epoch, as Java's consumer does.
    fn commit(&self, group: &str, topic: &str, committed_offset: i64, committed_leader_epoch: i32) {
        let partitions = vec![OffsetCommitRequestPartition {
            committed_offset,
            committed_leader_epoch,
            ..Default::default()
        }];
        let topics = vec![OffsetCommitRequestTopic { name: topic.into(), partitions, ..Default::default() }];
        let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
        TokioEnv::run(1, async |env| {
            let client = Client::new(env, ClientConfig::new(&self.address()));
            let commit = || async {
                let connection = client.connection_to(&client.find_coordinator(group).await?).await?;
                let response: OffsetCommitResponse =
                    connection.call_version(ApiKey::OffsetCommit, 8, &request).await?;
                ottla_client::check(response.topics[0].partitions[0].error_code, None)
            };
            client.retry_for(Duration::from_secs(60), commit).await.unwrap();
        });
    }

    fn delete_records(&self, topic: &str, before: i64) {
        TokioEnv::run(1, async |env| {
            let client = Client::new(env, ClientConfig::new(&self.address()));
            client.delete_records(topic, 0, before).await.unwrap();
        });
    }
}
