//! The registry and the console run in child processes, whose failures do not reach the broker.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    process::Stdio,
};

use ottla_harness::{Node, broker, get, ottla, port, tool, wait_for};
use rustix::process::{Pid, Resource, Rlimit, Signal, kill_process, prlimit};

const MEMORY_MAX_BYTES: u64 = 200 << 20;

struct Served {
    node: Node,
    _data: tempfile::TempDir,
    kafka: u16,
    console: u16,
    registry: u16,
}

impl Served {
    fn start() -> Served {
        let (data, console, registry) = (tempfile::tempdir().unwrap(), port(), port());
        let settings = [
            format!("ottla.http.listener=127.0.0.1:{console}"),
            format!("schema.registry.listeners=http://127.0.0.1:{registry}"),
            format!("ottla.service.memory.max.bytes={MEMORY_MAX_BYTES}"),
            "transaction.state.log.num.partitions=1".into(),
            "offsets.topic.num.partitions=1".into(),
        ];
        let (node, kafka) = broker(&data, &settings);
        Served { node, _data: data, kafka, console, registry }
    }

    /// The node's children, with their command lines.
    fn children(&self) -> Vec<(Pid, String)> {
        let parent = format!("PPid:\t{}\n", self.node.0.id());
        let child = |process: fs::DirEntry| {
            let pid = Pid::from_raw(process.file_name().to_str()?.parse().ok()?)?;
            fs::read_to_string(process.path().join("status")).ok().filter(|text| text.contains(&parent))?;
            Some((pid, fs::read_to_string(process.path().join("cmdline")).ok()?.replace('\0', " ")))
        };
        fs::read_dir("/proc").unwrap().flatten().filter_map(child).collect()
    }

    fn child(&self, service: &str) -> Pid {
        let wanted = format!("ottla child {service} ");
        self.children().into_iter().find(|(_, command)| *command == wanted).expect("a child process").0
    }

    fn wait_until_reaped(&self, child: Pid) {
        wait_for("the child's end", || self.children().iter().all(|(pid, _)| *pid != child).then_some(()));
    }

    /// Stops the node, and returns its log.
    fn log(mut self) -> String {
        let (mut stream, mut log) = (self.node.0.stderr.take().unwrap(), String::new());
        self.node.stop();
        stream.read_to_string(&mut log).unwrap();
        log
    }
}

fn page(port: u16, path: &str) -> (String, String) {
    get(port, "127.0.0.1", path)
}

fn post(port: u16, path: &str, body: &str) -> String {
    let (mut stream, mut response) = (TcpStream::connect(("127.0.0.1", port)).unwrap(), String::new());
    let head = format!("Host: localhost\r\nConnection: close\r\nContent-Length: {}", body.len());
    write!(stream, "POST {path} HTTP/1.1\r\n{head}\r\n\r\n{body}").unwrap();
    stream.read_to_string(&mut response).unwrap();
    response
}

fn proc(process: Pid, file: &str) -> String {
    fs::read_to_string(format!("/proc/{}/{file}", process.as_raw_nonzero())).unwrap_or_default()
}

/// The signal takes effect some time after it is sent, and for each thread on its own.
fn freeze(process: Pid) {
    kill_process(process, Signal::STOP).unwrap();
    let is_stopped = |thread: fs::DirEntry| {
        fs::read_to_string(thread.path().join("status")).is_ok_and(|status| status.contains("State:\tT"))
    };
    let threads = || fs::read_dir(format!("/proc/{}/task", process.as_raw_nonzero())).unwrap().flatten();
    wait_for("the stop", || threads().all(is_stopped).then_some(()));
}

#[test]
fn a_child_starts_with_its_first_request_and_ends_with_its_node() {
    let mut served = Served::start();
    assert_eq!([page(served.console, "/metrics").0, page(served.console, "/readyz").0], ["200", "200"]);
    assert_eq!(served.children(), []);
    assert_eq!(page(served.registry, "/subjects"), ("200".into(), "[]".into()));
    assert_eq!(served.children().len(), 1);
    assert_eq!(page(served.console, "/topics").0, "200");

    let children = [served.child("registry"), served.child("console")];
    for child in children {
        if !ottla_net::platform::is_portable() {
            assert!(proc(child, "limits").contains(&MEMORY_MAX_BYTES.to_string()));
            assert_eq!(proc(child, "oom_score_adj"), "1000\n");
        }
        // A stuck child would not notice its closed socket.
        freeze(child);
    }
    served.node.0.kill().unwrap();
    wait_for("the children's end", || {
        children.iter().all(|child| proc(*child, "cmdline").is_empty()).then_some(())
    });
}

#[test]
fn a_child_that_is_killed_or_out_of_memory_interrupts_no_producer_and_comes_back() {
    let served = Served::start();
    let mut producer =
        Node::of(tool(served.kafka, &["produce", "steps"]).stdin(Stdio::piped()).spawn().unwrap());
    let mut input = producer.0.stdin.take().unwrap();
    let mut sent = String::new();
    let mut produce = |step: &str| {
        writeln!(input, "{step}").unwrap();
        sent += &format!("{step}\n");
        wait_for(step, || page(served.console, "/records?topic=steps").1.contains(step).then_some(()));
    };
    produce("the-beginning");
    let registered = post(served.registry, "/subjects/s/versions", r#"{"schema":"\"int\""}"#);
    assert!(registered.starts_with("HTTP/1.1 200"), "{registered}");

    for (service, port) in [("console", served.console), ("registry", served.registry)] {
        let child = served.child(service);
        kill_process(child, Signal::KILL).unwrap();
        served.wait_until_reaped(child);
        assert_eq!(page(port, "/").0, "200");
        produce(&format!("{service}-was-killed"));

        let child = served.child(service);
        // The child already has more than this, so its next large allocation fails.
        prlimit(Some(child), Resource::Data, Rlimit { current: Some(1), maximum: Some(1) }).unwrap();
        post(port, "/subjects/s/versions", &" ".repeat(2_000_000));
        served.wait_until_reaped(child);
        assert_eq!(page(port, "/").0, "200");
        produce(&format!("{service}-had-no-memory"));
    }
    assert_eq!(page(served.registry, "/subjects").1, r#"["s"]"#);
    drop(input);
    assert!(producer.0.wait().unwrap().success());
    assert_eq!(ottla(served.kafka, &["consume", "steps"], ""), sent);
    let log = served.log();
    assert_eq!(log.matches("has ended (signal: 9").count(), 2, "{log}");
    assert_eq!(log.matches("raise ottla.service.memory.max.bytes").count(), 2, "{log}");
}

#[test]
fn a_child_that_is_stuck_is_replaced() {
    let served = Served::start();
    assert_eq!(page(served.registry, "/subjects").0, "200");
    freeze(served.child("registry"));
    let (status, body) = page(served.registry, "/subjects");
    assert!(status == "503" && body.contains(r#""error_code":503"#), "{status} {body}");
    assert_eq!(page(served.registry, "/subjects"), ("200".into(), "[]".into()));
    wait_for("one child", || (served.children().len() == 1).then_some(()));
    let log = served.log();
    assert!(log.contains("the schema registry was killed, because it has not responded for 15 s"), "{log}");
}
