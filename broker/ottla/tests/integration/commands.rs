//! Commands as a shell runs them, between a keyboard and other programs. The real binary.

use std::{
    io::{self, BufRead, BufReader, Read, Write},
    os::unix::net::UnixDatagram,
    process::{ChildStdout, Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use ottla_client::{Client, ClientConfig};
use ottla_core::env::Env;
use ottla_harness::{Node, broker, get, ottla, port, run, tool};
use ottla_net::env::TokioEnv;

/// A command that says nothing for so long does not work.
const WITHIN: Duration = Duration::from_secs(60);

/// Starts a command with all of its ends in our hands. It ends with the test.
fn start(command: &mut Command) -> Node {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Node::of(command.spawn().expect("the binary is built"))
}

/// The lines of an output as they come.
fn lines(out: ChildStdout) -> mpsc::Receiver<String> {
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        BufReader::new(out).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    lines
}

#[test]
fn typed_lines_are_sent_at_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &[]);
    ottla(at, &["topic", "create", "typed", "-p", "1"], "");
    let mut consumer = start(&mut tool(at, &["consume", "typed", "--follow"]));
    let read = lines(consumer.0.stdout.take().expect("it is piped"));
    let mut producer = start(&mut tool(at, &["produce", "typed"]));
    let mut keyboard = producer.0.stdin.take().expect("it is piped");
    for line in ["one", "two"] {
        writeln!(keyboard, "{line}").expect("it reads");
        // The input goes on: nothing but the line itself makes the command send.
        assert_eq!(read.recv_timeout(WITHIN).as_deref(), Ok(line));
    }
    drop(keyboard);
    let said = lines(producer.0.stdout.take().expect("it is piped"));
    assert_eq!(said.recv_timeout(WITHIN).as_deref(), Ok("2 records written to typed"));
    assert!(producer.0.wait().expect("it ends").success());
    node.stop();
}

/// A command that followed a topic read nothing of the partitions that the topic got later.
#[test]
fn new_partitions_are_followed() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &[]);
    ottla(at, &["topic", "create", "grows", "-p", "1"], "");
    let mut consumer = start(&mut tool(at, &["consume", "grows", "-f"]));
    let read = lines(consumer.0.stdout.take().expect("it is piped"));
    ottla(at, &["produce", "grows"], "first\n");
    assert_eq!(read.recv_timeout(WITHIN).as_deref(), Ok("first"));
    TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        client.create_partitions("grows", 2).await.expect("it may grow");
    });
    ottla(at, &["produce", "grows", "--partition", "1"], "second\n");
    assert_eq!(read.recv_timeout(WITHIN).as_deref(), Ok("second"));
    node.stop();
}

/// A group that began with the latest records passed over the first ones of partitions that came later.
#[test]
fn a_group_reads_new_partitions_from_their_beginning() {
    let dir = tempfile::tempdir().expect("a directory");
    let beats = ["min.session.timeout.ms=6000", "session.timeout.ms=6000", "heartbeat.interval.ms=500"];
    let (node, at) = broker(&dir, &beats.map(|setting| format!("group.consumer.{setting}")));
    ottla(at, &["topic", "create", "grows", "-p", "1"], "");
    let group =
        ["consume", "grows", "-f", "--from", "latest", "-g", "readers", "--group-protocol", "consumer"];
    // The second member finds commits for all partitions that there are.
    for count in ["1", "2"] {
        let mut consumer = start(&mut tool(at, &group));
        let read = lines(consumer.0.stdout.take().expect("it is piped"));
        // The group begins with the latest record once it has its place.
        while read.recv_timeout(Duration::from_millis(100)).is_err() {
            ottla(at, &["produce", "grows", "--partition", "0"], "first\n");
        }
        ottla(at, &["topic", "alter", "grows", "--partitions", if count == "1" { "2" } else { "3" }], "");
        ottla(at, &["produce", "grows", "--partition", count], "second\n");
        while read.recv_timeout(WITHIN).expect("it is read") != "second" {}
        consumer.stop();
    }
    node.stop();
}

/// Waits for the end of a command whose output nobody reads any longer.
fn ends_quietly(mut command: Node, what: &str) {
    let mut said = String::new();
    command.0.stderr.take().expect("it is piped").read_to_string(&mut said).expect("it is text");
    let status = command.0.wait().expect("it ends");
    assert!(status.success() && said.is_empty(), "{what}: {status}: {said}");
}

#[test]
fn a_closed_pipe_ends_a_command_quietly() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &["group.initial.rebalance.delay.ms=0".to_owned()]);
    // More than a pipe holds, so that the command still writes when its reader is gone.
    let records: String = (0..2_000).map(|n| format!("{n}-{}\n", "x".repeat(500))).collect();
    ottla(at, &["produce", "long"], &records);
    for more in [&[][..], &["--follow"], &["--output", "json"], &["-g", "readers"]] {
        let arguments = [&["consume", "long"][..], more].concat();
        let mut consumer = start(&mut tool(at, &arguments));
        let mut first = String::new();
        let mut head = BufReader::new(consumer.0.stdout.take().expect("it is piped"));
        head.read_line(&mut first).expect("it is text");
        assert!(first.contains("0-xxx"), "{arguments:?}: {first}");
        drop(head);
        ends_quietly(consumer, &format!("{arguments:?}"));
    }
    // A reader that has ended before the first line.
    for arguments in [
        &["topic", "list"][..],
        &["topic", "describe", "long"],
        &["group", "list"],
        &["group", "describe", "readers"],
        &["quorum"],
        &["cluster", "status"],
        &["produce", "long"],
    ] {
        let (reader, writer) = io::pipe().expect("a pipe");
        drop(reader);
        let mut command = tool(at, arguments);
        command.stdin(Stdio::null()).stdout(writer).stderr(Stdio::piped());
        ends_quietly(Node::of(command.spawn().expect("the binary is built")), &format!("{arguments:?}"));
    }
    node.stop();
}

#[test]
fn a_reader_that_takes_nothing_holds_up_no_stop() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &["group.initial.rebalance.delay.ms=0".to_owned()]);
    let records: String = (0..2_000).map(|n| format!("{n}-{}\n", "x".repeat(500))).collect();
    ottla(at, &["produce", "long"], &records);
    let mut consumer = start(&mut tool(at, &["consume", "long", "-g", "readers"]));
    let mut out = BufReader::new(consumer.0.stdout.take().expect("it is piped"));
    out.read_line(&mut String::new()).expect("it is text");
    // The pipe stays full from here on.
    let pid = rustix::process::Pid::from_child(&consumer.0);
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).expect("it is there");
    assert!(consumer.0.wait().expect("it ends").success());
    drop(out);
    let mut again = start(&mut tool(at, &["consume", "long", "-g", "readers"]));
    let mut first = String::new();
    let mut out = BufReader::new(again.0.stdout.take().expect("it is piped"));
    out.read_line(&mut first).expect("it is text");
    // The first member may have committed the one line that was taken.
    let is_next = first.starts_with("0-xxx") || first.starts_with("1-xxx");
    assert!(is_next, "records that nobody took were committed: {first}");
    drop(out);
    ends_quietly(again, "the second member");
    node.stop();
}

/// Runs a command that must fail, and returns its last line on standard error.
fn complaint(command: &mut Command) -> String {
    let told = command.stdin(Stdio::null()).output().expect("the binary is built");
    assert!(!told.status.success() && told.stdout.is_empty(), "{command:?}: {told:?}");
    let said = String::from_utf8(told.stderr).expect("it is text");
    said.lines().last().expect("it says why").to_owned()
}

#[test]
fn a_mistake_is_told_at_once_and_in_the_form_of_results() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &[]);
    ottla(at, &["topic", "create", "one", "-p", "1"], "");
    // Before the command as well as behind it.
    let address = format!("127.0.0.1:{at}");
    let mut first = tool(1, &["-b", &address, "topic", "list"]);
    assert!(ottla_harness::run(&mut first, "").contains("one"));
    assert_eq!(
        complaint(&mut tool(at, &["-b", &address, "restore", "--dir", "."])),
        "ottla: --bootstrap: this command does not connect to brokers"
    );

    let said = complaint(&mut tool(at, &["topic", "list", "-b", &format!("http://{address}")]));
    assert!(said.ends_with(&format!("is not HTTP: use {address}")), "{said}");
    let beside_cluster = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(beside_cluster.path().join("ottla-cluster")).expect("it is ours");
    let said = complaint(tool(port(), &["topic", "list"]).current_dir(beside_cluster.path()));
    assert!(said.ends_with("`ottla cluster start 1`"), "{said}");

    for command in ["produce", "consume"] {
        let said = complaint(&mut tool(at, &[command, "one", "--partition", "1"]));
        assert_eq!(said, "ottla: one has no partition 1: use 0 to 0");
    }
    let said = complaint(&mut tool(at, &["produce", "not/a/name"]));
    assert!(said.contains("is not a valid topic name"), "nothing was sent, and the name is wrong: {said}");
    let said = complaint(&mut tool(at, &["produce", "__consumer_offsets"]));
    assert!(said.contains("is an internal topic"), "{said}");
    let said = complaint(&mut tool(at, &["topic", "create", "one"]));
    assert!(said.contains("already exists"), "{said}");
    assert_eq!(ottla(at, &["topic", "create", "one", "--if-not-exists"], ""), "exists one\n");
    let said = complaint(&mut tool(at, &["cluster", "unregister", "7"]));
    assert!(said.contains("7 is not currently registered"), "{said}");
    for arguments in [&["topic", "describe", "none"][..], &["topic", "paint"], &["consume", "one", "-p", "7"]]
    {
        let said = complaint(&mut tool(at, &[arguments, &["--output", "json"]].concat()));
        let said: serde_json::Value = serde_json::from_str(&said).expect("it is JSON");
        assert!(said["error"].is_string(), "{arguments:?}: {said}");
    }
    let mut misled = tool(at, &["serve", "--log-format", "json", "--set", "num.partitions=0"]);
    let said: serde_json::Value = serde_json::from_str(&complaint(&mut misled)).expect("it is JSON");
    assert_eq!(said["level"], "ERROR", "{said}");
    node.stop();
}

/// A file of an old Kafka's took several starts: each told one mistake.
#[test]
fn all_mistakes_of_a_file_are_told_at_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("server.properties");
    let settings = "listeners=PLAINTEXT://a:9092,SSL://a:9093,SASL_SSL://a:9094\nlog.dirs=/a,/a/b\nssl.keystore.location=/k\n\
                    ottla.http.listener=9644\nmin.insync.replicas=none\n";
    std::fs::write(&file, settings).expect("it is written");
    let told = tool(1, &["serve", "--config", file.to_str().expect("it is text")]).output();
    let said = String::from_utf8(told.expect("the binary is built").stderr).expect("it is text");
    for culprit in ["log.dirs", "ssl.keystore", "http.listener", "insync"] {
        assert!(said.contains(culprit), "{culprit} is missing in: {said}");
    }
}

#[test]
fn a_topic_is_altered() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &[]);
    ottla(at, &["topic", "create", "small", "-p", "1"], "");
    ottla(at, &["topic", "alter", "small", "-p", "3", "--config", "retention.ms=60000"], "");
    let described = ottla(at, &["topic", "describe", "small", "--output", "json"], "");
    let described: serde_json::Value = serde_json::from_str(&described).expect("it is JSON");
    assert_eq!(described["partitions"].as_array().map(Vec::len), Some(3));
    assert_eq!(described["configs"], serde_json::json!({ "retention.ms": "60000" }));
    ottla(at, &["topic", "alter", "small", "--delete-config", "retention.ms"], "");
    ottla(at, &["cluster", "alter", "--config", "log.retention.ms=50000"], "");
    assert!(!ottla(at, &["topic", "describe", "small"], "").contains("retention.ms="));
    let said = complaint(&mut tool(at, &["topic", "alter", "small", "--config", "retention=1"]));
    assert!(said.contains("retention"), "{said}");
    // The first change alone could remove records.
    let half_wrong = ["topic", "alter", "small", "-c", "cleanup.policy=compact", "-c", "retention.ms=365d"];
    let said = complaint(&mut tool(at, &half_wrong));
    assert!(
        said.contains("365d") && !ottla(at, &["topic", "describe", "small"], "").contains("cleanup"),
        "{said}"
    );
    node.stop();
}

#[test]
fn a_sentence_says_how_a_cluster_is() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &[]);
    ottla(at, &["produce", "flights"], "one\n");
    assert_eq!(ottla(at, &["health"], ""), "all is well: 1 broker, 1 partition\n");
    node.stop();
    assert!(complaint(&mut tool(at, &["health"])).contains("refused"));
    let (node, at) = broker(&dir, &["offsets.topic.replication.factor=3".to_owned()]);
    assert!(
        ottla_harness::refused(&mut tool(at, &["health"]))
            .1
            .contains("offsets.topic.replication.factor is 3")
    );
    node.stop();
}

#[test]
fn a_doctor_looks_at_the_directory_that_a_broker_would_have() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut doctor = Command::new(env!("CARGO_BIN_EXE_ottla"));
    ottla_harness::without_settings(&mut doctor);
    let setting = format!("log.dirs={}", dir.path().join("not/yet/there").display());
    let out = doctor
        .args(["doctor", "--set", &setting, "--load", "20", "--output", "json"])
        .output()
        .expect("it ends");
    let found: serde_json::Value = serde_json::from_slice(&out.stdout).expect("it is JSON");
    let found = found.as_array().expect("a list");
    assert!(
        found.iter().any(|finding| finding.to_string().contains("about 1200 writes and 47 MB")),
        "{found:?}"
    );
    let place = dir.path().display().to_string();
    let syncs =
        |finding: &&serde_json::Value| finding["found"].as_str().is_some_and(|f| f.contains("syncs in"));
    assert!(
        found.iter().find(syncs).expect("it was tried")["found"]
            .as_str()
            .expect("a text")
            .starts_with(&place)
    );
    assert_eq!(out.status.success(), found.iter().all(|finding| finding["mend"].is_null()));
    assert_eq!(std::fs::read_dir(dir.path()).expect("it is there").count(), 0, "it leaves nothing");
}

/// As systemd starts a service of the type `notify`.
#[test]
fn a_supervisor_hears_that_a_broker_is_ready_lives_and_stops() {
    let dir = tempfile::tempdir().expect("a directory");
    let place = dir.path().join("notify");
    let socket = UnixDatagram::bind(&place).expect("the name is free");
    socket.set_read_timeout(Some(Duration::from_secs(60))).expect("a time");
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    ottla_harness::without_settings(&mut command);
    command.args(["serve", "--set", "ottla.http.listener=", "--set"]);
    command.arg(format!("log.dirs={}", dir.path().join("data").display()));
    command.arg("--set").arg(format!("listeners=PLAINTEXT://127.0.0.1:{}", port()));
    command.env("NOTIFY_SOCKET", &place).env("WATCHDOG_USEC", "200000");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let node = Node::of(command.spawn().expect("the binary is built"));
    let hears = |word: &str| {
        let mut told = [0; 1_000];
        loop {
            let size = socket.recv(&mut told).unwrap_or_else(|e| panic!("nothing of {word}: {e}"));
            let told = String::from_utf8_lossy(&told[..size]);
            assert!(
                word != "READY=1" || !told.contains("WATCHDOG"),
                "the watchdog is armed during the start"
            );
            if told.lines().any(|line| line == word) {
                break;
            }
        }
    };
    ["READY=1", "WATCHDOG=1", "WATCHDOG=1"].into_iter().for_each(hears);
    node.stop();
    hears("STOPPING=1");
}

#[test]
fn each_command_has_a_page_for_man_and_is_completed() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    let page = run(command.args(["generate", "man", "topic"]), "");
    assert!(page.contains(".TH") && page.contains("ottla\\-topic"), "{page}");
    for shell in ["bash", "zsh", "fish"] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        assert!(run(command.args(["generate", "completions", shell]), "").contains("reassign"));
    }
}

#[test]
fn a_topic_of_the_clusters_own_is_not_deleted_unasked() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &["group.initial.rebalance.delay.ms=0".to_owned()]);
    ottla(at, &["produce", "read"], "one\n");
    ottla(at, &["consume", "read", "-g", "readers"], "");
    let said = complaint(&mut tool(at, &["topic", "delete", "__consumer_offsets"]));
    assert!(said.contains("offsets of every group") && said.contains("--yes"), "{said}");
    assert!(ottla(at, &["topic", "list"], "").contains("__consumer_offsets"));
    let alter =
        |option, value| complaint(&mut tool(at, &["topic", "alter", "__consumer_offsets", option, value]));
    let said = alter("--config", "cleanup.policy=compact,delete");
    assert!(said.contains("offsets of every group") && said.contains("--yes"), "{said}");
    let said = alter("--delete-config", "cleanup.policy");
    assert!(said.contains("would lose its cleanup.policy"), "{said}");
    ottla(at, &["topic", "alter", "__consumer_offsets", "--config", "segment.bytes=2000000"], "");
    ottla(at, &["topic", "delete", "__consumer_offsets", "--yes"], "");
    assert!(!ottla(at, &["topic", "list"], "").contains("__consumer_offsets"));
    node.stop();
}

#[test]
fn a_topic_has_its_own_compression() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &[]);
    for codec in ["uncompressed", "gzip", "snappy", "lz4", "zstd"] {
        ottla(at, &["topic", "create", codec, "-p", "1", "-c", &format!("compression.type={codec}")], "");
        let lines = "the same line again and again\n".repeat(1_000);
        for from in ["none", "lz4", "gzip"] {
            ottla(at, &["produce", codec, "--compression", from], &lines);
        }
        assert_eq!(ottla(at, &["consume", codec], ""), lines.repeat(3));
        let log = dir.path().join(format!("{codec}-0/00000000000000000000.log"));
        let size = std::fs::metadata(log).expect("it has records").len();
        assert_eq!(size < 30_000, codec != "uncompressed", "{codec}: {size} bytes");
    }
    node.stop();
}

#[test]
fn a_member_hears_that_its_topic_is_deleted() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &["group.initial.rebalance.delay.ms=0".to_owned()]);
    ottla(at, &["produce", "gone"], "one\n");
    let mut consumer = start(&mut tool(at, &["consume", "gone", "-f", "-g", "readers"]));
    let read = lines(consumer.0.stdout.take().expect("it is piped"));
    assert_eq!(read.recv_timeout(WITHIN).as_deref(), Ok("one"));
    ottla(at, &["topic", "delete", "gone"], "");
    let said = consumer.refuses();
    assert!(said.ends_with("there is no topic gone: see `ottla topic list`\n"), "{said}");
    node.stop();
}

#[test]
fn a_node_that_waits_for_others_says_so() {
    let dir = tempfile::tempdir().expect("a directory");
    let (operators, clients, own, other) = (port(), port(), port(), port());
    let mut node = Node::start(&[
        format!("log.dirs={}", dir.path().display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{own}"),
        format!("controller.quorum.voters=1@127.0.0.1:{own},2@127.0.0.1:{other}"),
        format!("ottla.http.listener=127.0.0.1:{operators}"),
    ]);
    let mut log = BufReader::new(node.0.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    for told in [&format!("looking for the controllers at 127.0.0.1:{other}"), "is waiting for a majority"] {
        assert!(log.any(|line| line.contains(told)), "'{told}' is missing");
    }
    assert_eq!(get(operators, "localhost", "/healthz").0, "200");
    let (status, why) = get(operators, "localhost", "/readyz");
    assert!(
        status == "503" && why.contains(&format!("It is contacting 127.0.0.1:{other}")),
        "{status} {why}"
    );
}

#[test]
fn a_node_is_not_ready_with_an_offline_partition_or_without_a_controller() {
    let dir = tempfile::tempdir().expect("a directory");
    let [clients, controllers, operators] = [(); 3].map(|()| [port(), port()]);
    let mut nodes = [0, 1].map(|at| {
        Node::start(&[
            format!("node.id={at}"),
            format!("log.dirs={}/{at}", dir.path().display()),
            format!(
                "listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}",
                clients[at], controllers[at]
            ),
            format!("controller.quorum.voters=0@127.0.0.1:{},1@127.0.0.1:{}", controllers[0], controllers[1]),
            format!("ottla.http.listener=127.0.0.1:{}", operators[at]),
        ])
    });
    nodes.iter_mut().for_each(Node::serves);
    let until_unready = |why: &str| {
        TokioEnv::run(1, async |env| {
            let is_so = |(status, body): (String, String)| status == "503" && body.contains(why);
            while !is_so(get(operators[0], "localhost", "/readyz")) {
                env.sleep(Duration::from_millis(100)).await;
            }
        });
    };
    // Each node gets one of the partitions.
    ottla(clients[0], &["topic", "create", "t", "-p", "2", "-r", "1"], "");
    for partition in ["0", "1"] {
        ottla(clients[0], &["produce", "t", "-p", partition], "x\n");
    }
    assert_eq!(get(operators[0], "localhost", "/readyz").0, "200");
    assert!(
        ["0/t-0", "0/t-1"]
            .iter()
            .any(|log| std::fs::rename(dir.path().join(log), dir.path().join("gone")).is_ok())
    );
    until_unready("partitions are offline");
    let [_first, second] = nodes;
    drop(second);
    until_unready("is waiting for a majority");
}

/// Such a stop left the logs as after a crash: copied to another disk they had no vote, and led nothing.
#[test]
fn a_node_that_is_stopped_while_it_waits_leaves_its_logs_clean() {
    let dir = tempfile::tempdir().expect("a directory");
    let controllers = [port(), port()];
    let start = |node: usize| {
        Node::start(&[
            format!("node.id={node}"),
            format!("log.dirs={}", dir.path().join(node.to_string()).display()),
            format!(
                "listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}",
                port(),
                controllers[node - 1]
            ),
            format!("controller.quorum.voters=1@127.0.0.1:{},2@127.0.0.1:{}", controllers[0], controllers[1]),
        ])
    };
    let mut nodes = [start(1), start(2)];
    nodes.iter_mut().for_each(Node::serves);
    std::thread::scope(|scope| nodes.into_iter().for_each(|node| drop(scope.spawn(|| node.stop()))));
    let marker = dir.path().join("1/.kafka_cleanshutdown");
    assert!(marker.exists());
    let mut alone = start(1);
    let mut log = BufReader::new(alone.0.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    assert!(log.any(|line| line.contains("is waiting for a majority")), "it does not say for whom it waits");
    assert!(!marker.exists(), "it is in use");
    alone.stop();
    assert!(marker.exists());
}

#[test]
fn input_is_taken_as_it_is_meant() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir, &[]);
    // Together the lines are more than the topic takes in a batch.
    ottla(at, &["topic", "create", "small", "-p", "1", "-c", "max.message.bytes=1000"], "");
    let lines: String = (0..100).map(|n| format!("{n}-{}\n", "x".repeat(50))).collect();
    ottla(at, &["produce", "small", "--acks", "-1"], &lines);
    assert_eq!(ottla(at, &["consume", "small"], ""), lines);
    let said = complaint(&mut tool(at, &["consume", "small", "--from", "101"]));
    assert_eq!(said, "ottla: --from 101: small-0 ends at 100");

    ottla(at, &["produce", "saved"], "\u{feff}by an editor\n");
    assert_eq!(ottla(at, &["consume", "saved"], ""), "by an editor\n");

    let mut producer = start(&mut tool(at, &["produce", "bytes"]));
    producer.0.stdin.take().expect("it is piped").write_all(b"\xff\xfe\n").expect("it reads");
    assert!(producer.0.wait().expect("it ends").success());
    let said = ottla(at, &["consume", "bytes", "--output", "json"], "");
    let said: serde_json::Value = serde_json::from_str(&said).expect("it is JSON");
    assert_eq!(said["value_base64"], "//4=", "{said}");
    node.stop();
}
