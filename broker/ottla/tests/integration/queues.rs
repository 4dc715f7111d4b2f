//! Queues on the command line and in the console: consuming, figures, settings, resets and dead letters.

use std::{fs::OpenOptions, process::Stdio};

use ottla_client::{
    Client, ClientConfig,
    share::{Acknowledgement, ShareConfig, ShareConsumer},
};
use ottla_harness::{Node, broker, get, ottla, port, refused, run, tool, wait_for};
use ottla_net::env::TokioEnv;
use serde_json::{Value, json};

use crate::remedies::{remedies, until_says, until_served};

const LETTERS_TO: &str = "errors.deadletterqueue.topic.name=dlq.jobs";

/// A broker with the topic `jobs`, which the share group `workers` reads from its start.
struct Queue {
    _node: Node,
    _dir: tempfile::TempDir,
    at: u16,
    http: u16,
}

impl Queue {
    fn start() -> Queue {
        let queue = Queue::without_topics();
        queue.run("topic create jobs");
        queue.alter("share.auto.offset.reset=earliest");
        queue
    }

    fn without_topics() -> Queue {
        let (dir, http) = (tempfile::tempdir().unwrap(), port());
        let counts = [
            "share.coordinator.state.topic.num.partitions",
            "offsets.topic.num.partitions",
            "transaction.state.log.num.partitions",
        ];
        let mut settings = counts.map(|name| format!("{name}=1")).to_vec();
        settings.push(format!("ottla.http.listener=127.0.0.1:{http}"));
        let (node, at) = broker(&dir, &settings);
        Queue { _node: node, _dir: dir, at, http }
    }

    fn switch_to(&self, target: &Queue) {
        target.run(&format!("link create old --source 127.0.0.1:{} --topics .*", self.at));
        target.run("link promote old");
        target.run("link remove old");
    }

    fn run(&self, line: &str) -> String {
        ottla(self.at, &words(line), "")
    }

    fn fails(&self, line: &str) -> String {
        refused(&mut tool(self.at, &words(line))).1
    }

    fn produce(&self, lines: &str) {
        ottla(self.at, &["produce", "jobs", "--key-separator", "="], lines);
    }

    fn alter(&self, setting: &str) {
        self.run(&format!("group alter workers -c {setting}"));
        let (name, value) = setting.split_once('=').unwrap();
        let entry = json!({ "name": name, "value": value, "origin": "group" });
        wait_for(setting, || {
            self.json("group config workers").as_array().unwrap().contains(&entry).then_some(())
        });
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{line} -o json"))).unwrap()
    }

    /// Waits until `ottla group describe` has this figure.
    fn until_figure(&self, name: &str, value: i64) -> Value {
        wait_for(name, || {
            Some(self.json("group describe workers")["partitions"][0].take())
                .filter(|figures| figures[name] == value)
        })
    }

    /// Takes so many records, and says the same about each.
    fn acknowledge(&self, count: usize, acknowledgement: Acknowledgement) {
        TokioEnv::run(1, async |env| {
            let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{}", self.at)));
            let mut worker = ShareConsumer::join(client, ShareConfig::new("workers", &["jobs"])).unwrap();
            let mut records = Vec::new();
            while records.len() < count {
                match worker.poll_up_to(count - records.len()).await {
                    Err(e) if e.is_retriable() => {}
                    polled => records.extend(polled.unwrap()),
                }
            }
            records.iter().for_each(|record| worker.acknowledge(record, acknowledgement));
            worker.close().await.check().unwrap();
        });
    }

    fn until_page_has(&self, path: &str, text: &str) {
        wait_for(text, || get(self.http, "127.0.0.1", path).1.contains(text).then_some(()));
    }
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn a_record_is_accepted_only_after_it_was_written_out() {
    let queue = Queue::start();
    queue.produce("a=1\nb=2\nc=3\n");
    let mut full = tool(queue.at, &words("consume jobs --share workers"));
    let failed =
        full.stdout(OpenOptions::new().write(true).open("/dev/full").unwrap()).stderr(Stdio::null()).status();
    assert_eq!(failed.unwrap().code(), Some(1));
    let figures = queue.until_figure("awaiting_retry", 0);
    assert_eq!((&figures["lag"], &figures["in_flight"]), (&json!(3), &json!(0)));
    assert!(figures["oldest_age_ms"].is_i64(), "{figures}");

    assert_eq!(queue.run("consume jobs --share workers -n 2"), "1\n2\n");
    queue.until_figure("lag", 1);
    queue.until_page_has("/group?group=workers", "No worker is running");
    assert_eq!(queue.run("consume jobs --share workers -n 1"), "3\n");
    assert_eq!(queue.run("consume jobs --share workers"), "");
    assert_eq!(queue.json("group list")[0]["type"], "share");

    queue.run("group reset-offsets workers --to-offset 1 --execute");
    queue.until_figure("lag", 2);
    queue.run("topic trim jobs --partition 0 --before 2");
    assert_eq!(queue.run("consume jobs --share workers -n 1"), "3\n");
    queue.until_figure("removed_unfinished", 1);
    assert!(queue.run("group describe workers").contains("has removed 1 record of jobs-0"));
    assert_eq!(queue.run("group delete workers"), "deleted workers\n");
    assert_eq!(queue.json("group list"), json!([]));
}

#[test]
fn a_loss_outlasts_a_restart_and_the_remedies_of_alerts_reach_their_group() {
    let (dir, http, group) = (tempfile::tempdir().unwrap(), port(), "-it's $(g)");
    let settings = [
        format!("ottla.http.listener=127.0.0.1:{http}"),
        "share.coordinator.state.topic.num.partitions=1".into(),
        "offsets.topic.num.partitions=1".into(),
    ];
    let labels = [("group", group), ("topic", "jobs"), ("TOPIC", "jobs")];
    let is_firing = || {
        until_served(
            http,
            &format!(
                r#"ottla_queue_removed_unfinished_total{{group="{group}",topic="jobs",partition="0"}} 1"#
            ),
        );
        until_served(http, &format!(r#"ottla_condition{{id="queue-dropped",subject="share group {group}""#));
    };
    let (node, at) = broker(&dir, &settings);
    ottla(
        at,
        &["queue", "create", "jobs", &format!("--group={group}"), "-c", "ottla.share.delay.header=due"],
        "",
    );
    ottla(at, &["produce", "jobs"], "1\n2\n");
    ottla(at, &words("topic trim jobs --before 1"), "");
    is_firing();
    node.stop();
    let (_node, at) = broker(&dir, &settings);
    is_firing();

    let operator = tool(at, &[]);
    let [mut describe, mut create, mut acknowledge] = remedies("OttlaQueueLostRecords", &operator, &labels);
    until_says(&mut describe, "has removed 1 record of jobs-0");
    run(&mut create, "");
    run(&mut acknowledge, "");

    ottla(at, &words("produce jobs -H due=junk"), "3\n");
    ottla(at, &["consume", "jobs", &format!("--share={group}"), "-n", "1"], "");
    until_served(
        http,
        &format!(r#"ottla_queue_records_total{{group="{group}",event="invalid_due_time"}} 1"#),
    );
    let [mut describe, mut create] = remedies("OttlaQueueDueTimesWrong", &operator, &labels);
    until_says(&mut describe, "jobs");
    run(&mut create, "");

    ottla(at, &["produce", "jobs"], "4\n");
    let [mut describe, mut delete] = remedies("OttlaQueueIsBehind", &operator, &labels);
    until_says(&mut describe, "OLDEST");
    run(&mut delete, "");
    assert_eq!(
        ottla(at, &words("group list -o json"), "").trim(),
        "[]",
        "no remedy has created another group"
    );
}

#[test]
fn mistakes_are_named() {
    let queue = Queue::start();
    queue.produce("a=1\n");
    queue.run("group reset-offsets readers --topic jobs --to-earliest --execute");
    queue.run("group reset-offsets workers --topic jobs --to-earliest --share --execute");
    for (line, says) in [
        ("consume jobs --share workers --from latest", "cannot be used with"),
        ("consume jobs --share workers --grep a", "cannot be used with"),
        ("consume jobs --group workers", "workers is a share group: use --share"),
        ("consume nothing --share workers", "there is no topic nothing"),
        ("consume jobs --share readers", "not a share group"),
        ("group reset-offsets readers --to-earliest --share", "readers is a classic group"),
        ("group alter workers", "nothing to change"),
        ("queue create jobs --group readers", "readers is a classic group"),
        ("queue create jobs -c share.auto.offset.reset=latest", "could lose jobs"),
        ("queue create jobs --lock 5m", "which is 60000: change that with `ottla cluster alter"),
        ("group alter workers -c share.delivery.count.limit=many", "'many' is not a 32-bit number"),
        ("group redrive readers", "there is no share group readers"),
        ("group redrive workers", "workers has no dead-letter topic"),
    ] {
        let said = queue.fails(line);
        assert!(said.contains(says), "{line}: {said}");
    }
}

#[test]
fn dead_letters_wait_for_their_topic_and_go_back_once() {
    let queue = Queue::start();
    queue.alter(LETTERS_TO);
    queue.produce("a=1\nb=2\n");
    queue.acknowledge(2, Acknowledgement::Reject);
    let health = || String::from_utf8(tool(queue.at, &["health"]).output().unwrap().stderr).unwrap();
    wait_for("a complaint", || {
        health().contains("share group workers: 2 dead letters of jobs-0 cannot be written").then_some(())
    });
    queue.until_page_has("/group?group=workers", "Dead letters cannot be written");
    let [mut describe] = remedies("OttlaDeadLettersFailing", &tool(queue.at, &[]), &[("group", "workers")]);
    until_says(&mut describe, "'dlq.jobs' does not exist");
    let said = queue.fails("group reset-offsets workers --to-latest --execute");
    assert!(said.contains("can drop 2 failed records"), "{said}");
    assert!(queue.fails("group delete workers").contains("drops 2 failed records"));
    queue.run("topic create dlq.jobs -c errors.deadletterqueue.group.enable=true");
    queue.until_figure("lag", 0);
    assert!(queue.run("health").starts_with("all is well"));

    // Each letter is there twice, as after a failover.
    let letters = queue.run("consume dlq.jobs --format json");
    let duplicate = || ottla(queue.at, &words("produce dlq.jobs --format export"), &letters);
    duplicate();
    assert!(
        queue.run("group redrive workers").starts_with("would send 2 records from dlq.jobs back to jobs\n")
    );
    assert!(queue.run("group redrive workers --execute").contains("every other group"));
    duplicate();
    let again = queue.run("group redrive workers --execute");
    assert!(again.starts_with("dlq.jobs has no letters to send back\nleft out 2 letters"), "{again}");
    assert_eq!(queue.run("consume jobs --format key-value"), "a\t1\nb\t2\na\t1\nb\t2\n");

    // A letter without a copy needs its record, and one with a copy does not.
    queue.acknowledge(2, Acknowledgement::Reject);
    queue.until_figure("archiving", 0);
    queue.alter("errors.deadletterqueue.copy.record.enable=true");
    queue.produce("c=3\n");
    queue.acknowledge(1, Acknowledgement::Reject);
    queue.until_figure("archiving", 0);
    let end = queue.json("topic describe jobs")["partitions"][0]["end"].take();
    queue.run(&format!("topic trim jobs --partition 0 --before {end}"));
    let said = queue.fails("group redrive workers --execute");
    assert!(
        said.contains("it has no copy of its record") && said.contains("has sent 1 record back"),
        "{said}"
    );
    let result = queue.json("group redrive workers --execute --skip-missing");
    assert_eq!((&result["sent"], &result["skipped"]), (&json!({}), &json!(2)));
    let sent = queue.run("consume jobs --template %k=%v[%h]");
    assert!(sent.starts_with("c=3[__dlq.redrive=") && !sent.contains("errors"), "{sent}");

    queue.acknowledge(1, Acknowledgement::Reject);
    queue.until_figure("archiving", 0);
    queue.run("topic delete jobs --yes");
    queue.run("topic create jobs");
    assert!(queue.fails("group redrive workers --execute").contains("jobs was deleted and created again"));
    assert_eq!(queue.json("group redrive workers --to jobs")["sent"]["jobs"], 1);
    let end = queue.json("topic describe dlq.jobs")["partitions"][0]["end"].take();
    queue.run(&format!("topic trim dlq.jobs --before {end}"));
    assert_eq!(queue.json("group redrive workers")["removed"], 1);

    // Only the trimmed letter is new to a topic that has taken the progress over.
    let moved = "group redrive workers --execute --progress-topic ottla-redrives-own";
    assert_eq!(queue.json(moved)["removed"], 1);
    assert!(queue.fails("group redrive workers").contains("--progress-topic"));
    queue.run("topic delete ottla-redrives --yes");
    assert_eq!(queue.json(moved)["removed"], 0);
}

#[test]
fn a_refused_letter_blocks_no_other_and_repeats_none() {
    let queue = Queue::start();
    queue.run("cluster alter -c group.share.max.record.lock.duration.ms=300000 -c group.share.min.delivery.count.limit=1");
    queue.run(
        "queue create jobs -g workers --lock 5m --deliveries 1 -c share.isolation.level=read_uncommitted",
    );
    // The large job fits both topics only compressed.
    queue.run("topic alter dlq.workers -c max.message.bytes=1000000");
    ottla(
        queue.at,
        &words("produce jobs --key-separator = --compression zstd"),
        &format!("a=1\nlarge={}\nb=2\n", "row ".repeat(500_000)),
    );
    let take = |how: &str| queue.run(&format!("consume jobs --share workers --template %k,{how}"));
    assert_eq!(take(" --release -n 3"), "a,large,b,");
    assert_eq!(queue.until_figure("lag", 0)["totals"]["dead_lettered"], 3);
    queue.run("topic alter jobs -c max.message.bytes=1000");
    for sent in ["has sent 2 records", "has sent 0 records"] {
        let said = queue.fails("group redrive workers --execute");
        assert!(
            said.contains(sent)
                && said.contains("offset 1 of dlq.workers-0 cannot be sent back: jobs refuses it"),
            "{said}"
        );
    }
    queue.run("topic alter jobs -c max.message.bytes=1000000");
    queue.run("group redrive workers --execute");
    // The same offsets in another leader epoch are other jobs.
    let letter = queue.run("consume dlq.workers --format json -n 1");
    let (before, after) = letter.split_once("leader.epoch").unwrap();
    ottla(
        queue.at,
        &words("produce dlq.workers --format export"),
        &format!("{before}leader.epoch{}", after.replacen('0', "7", 1)),
    );
    queue.run("group redrive workers --execute");
    for line in
        ["group delete workers", "topic delete jobs", "group reset-offsets workers --to-latest --execute"]
    {
        assert!(queue.fails(line).contains("unfinished jobs"), "{line}");
    }
    assert!(
        queue
            .fails("cluster alter --delete-config group.share.min.delivery.count.limit")
            .contains("The group workers has")
    );
    // The first job is only in an aborted transaction.
    queue.alter("share.isolation.level=read_committed");
    assert_eq!(take(""), "a,b,large,a,");
    assert!(queue.run("health").starts_with("all is well"));
}

#[test]
fn a_socket_as_standard_output_is_refused_before_a_job_is_taken() {
    let queue = Queue::start();
    queue.produce("a=1\nb=2\n");
    let (_reader, writer) = std::os::unix::net::UnixStream::pair().unwrap();
    let output = tool(queue.at, &words("consume jobs --share workers"))
        .stdout(std::os::fd::OwnedFd::from(writer))
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains("standard output is a socket"), "{error}");
    assert_eq!(queue.run("consume jobs --share workers").lines().count(), 2);
}

#[test]
fn topics_that_are_added_at_once_beside_a_worker_are_held_and_counted() {
    let queue = Queue::start();
    queue.run("queue create jobs -g workers");
    let _worker = Node::of(
        tool(queue.at, &words("consume jobs --share workers --follow"))
            .stdout(Stdio::piped())
            .spawn()
            .unwrap(),
    );
    wait_for("the worker", || queue.run("group describe workers").contains("1 member").then_some(()));
    let at = queue.at;
    std::thread::scope(|scope| {
        for topic in ["a", "b"] {
            scope.spawn(move || ottla(at, &["queue", "create", topic, "-g", "workers"], ""));
        }
    });
    for topic in ["a", "b"] {
        ottla(at, &["produce", topic], "job\n");
        assert!(queue.fails(&format!("topic delete {topic}")).contains("unfinished jobs"));
    }
    let files = tempfile::tempdir().unwrap();
    let file = files.path().join("cluster.yaml");
    std::fs::write(&file, "topics: [{name: jobs}]").unwrap();
    let said = queue.fails(&format!("apply {} --delete topics --execute", file.display()));
    assert!(said.contains("`ottla topic delete a --yes`"), "{said}");
    queue.run("topic trim a --before 1");
    assert!(queue.fails("health").contains("dropped records"));
}

#[test]
fn a_job_with_a_letter_from_each_cluster_is_sent_back_once() {
    let (east, west) = (Queue::without_topics(), Queue::without_topics());
    east.run("queue create jobs --group workers");
    east.produce("a=1\n");
    east.acknowledge(1, Acknowledgement::Reject);
    east.until_figure("lag", 0);
    east.switch_to(&west);
    west.run("group reset-offsets workers --to-earliest --execute --yes");
    west.acknowledge(1, Acknowledgement::Reject);
    wait_for("both letters", || (west.run("consume dlq.workers") == "1\n1\n").then_some(()));
    west.run("group redrive workers --execute");
    assert_eq!(west.run("consume jobs --read-committed"), "1\n1\n");
}

#[test]
fn jobs_that_were_finished_and_deleted_in_the_other_cluster_are_not_reported_as_lost() {
    let (east, west) = (Queue::start(), Queue::without_topics());
    east.produce("a=1\nb=2\nc=3\n");
    east.acknowledge(1, Acknowledgement::Accept);
    east.switch_to(&west);
    west.acknowledge(2, Acknowledgement::Accept);
    west.until_figure("lag", 0);
    west.run("topic trim jobs --partition 0 --before 3");
    west.switch_to(&east);
    assert_eq!(east.until_figure("lag", 0)["removed_unfinished"], 0);
}
