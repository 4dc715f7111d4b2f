//! The real binary as Prometheus and a collector of traces see it.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    process::Command,
};

use ottla_core::types::Timestamp;
use ottla_harness::{Node, broker, get, ottla, port, run, tool};
use ottla_security::authority::Certified;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::remedies::{remedies, until_says, until_served};

#[test]
fn endpoints_answer_by_a_host_name() {
    let dir = tempfile::tempdir().expect("a directory");
    // Other machines reach this listener, by names that only they know.
    let operators = port();
    let (node, _) = broker(&dir, &[format!("ottla.http.listener=0.0.0.0:{operators}")]);
    for host in ["broker-1.example", "localhost", "127.0.0.1"] {
        for (path, part) in [("/metrics", "ottla_partitions"), ("/healthz", "alive"), ("/readyz", "ready")] {
            let (status, body) = get(operators, host, path);
            assert!(status == "200" && body.contains(part), "{host}{path}: {status} {body}");
        }
    }
    node.stop();
}

#[test]
fn every_metric_of_the_dashboard_and_the_alerts_is_served() {
    let dir = tempfile::tempdir().expect("a directory");
    let operators = port();
    // A stray directory gives it a condition to report.
    broker(&dir, &[]).0.stop();
    std::fs::create_dir(dir.path().join("old-0.GUrGMBqXT3qRQSCJiN_Rdw-stray")).unwrap();
    // Only a node with TLS has certificates to report.
    let own = Certified::authority("node", Timestamp(0)..Timestamp(1 << 42)).expect("a key can be generated");
    let (at, bucket) = (port(), tempfile::tempdir().expect("a directory"));
    let settings = vec![
        format!("ottla.http.listener=127.0.0.1:{operators}"),
        format!("listeners=PLAINTEXT://127.0.0.1:{at},SSL://127.0.0.1:{}", port()),
        format!("ssl.keystore.key={}", own.key.expose()),
        format!("ssl.keystore.certificate.chain={}", own.certificate),
    ];
    let (node, _) = broker(&dir, &[settings, crate::tiers::store(&bucket)].concat());
    crate::tiers::upload(at, operators, "one\n");
    ottla(at, &["produce", "t"], "one\ntwo\n");
    ottla(at, &["consume", "t", "-n", "1", "-g", "a \"group\"\\"], "");
    ottla(at, &["consume", "t", "--share", "workers"], "");
    // The same goes for links, mirrors and connectors.
    let (other_dir, file, of_mirror) =
        (tempfile::tempdir().expect("a directory"), tempfile::NamedTempFile::new().expect("a file"), port());
    let (_source, source_at) = broker(&other_dir, &[]);
    ottla(source_at, &["produce", "linked"], "one\n");
    ottla(
        at,
        &["link", "create", "old", "--source", &format!("127.0.0.1:{source_at}"), "--topics", "linked"],
        "",
    );
    let flow = format!(
        "clusters=A,B\nA.bootstrap.servers=127.0.0.1:{}\nB.bootstrap.servers=127.0.0.1:{source_at}\nA->B.enabled=true",
        port()
    );
    std::fs::write(&file, flow).expect("the file is writable");
    let mut mirror = std::process::Command::new(ottla_harness::program());
    mirror.arg("mirror").arg(file.path()).args(["--http", &format!("127.0.0.1:{of_mirror}")]);
    let _mirror = Node::of(
        mirror
            .stdout(std::process::Stdio::null())
            .stderr(std::process::Stdio::null())
            .spawn()
            .expect("it starts"),
    );
    ottla_harness::wait_for("the mirror", || std::net::TcpStream::connect(("127.0.0.1", of_mirror)).ok());
    // Its source has never responded.
    until_served(of_mirror, r#"ottla_mirror_lag_seconds{source="A",target="B"} NaN"#);
    let site = crate::connect::Site::start();
    site.run("connect create out connector.class=FileStreamSink topics=t file=out");
    let served = [operators, of_mirror, site.http].map(|port| get(port, "localhost", "/metrics").1).concat();
    let is_group =
        |line: &&str| line.starts_with(r#"ottla_group_lag_seconds{consumergroup="a \"group\"\\",topic="t""#);
    assert!(served.lines().any(|line| is_group(&line)), "{served}");
    let asked = ["alerts", "grafana"].map(|what| ottla(at, &["generate", what], "")).concat();
    let words = asked.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let names: std::collections::BTreeSet<&str> = words
        .filter(|word| ["kafka_", "ottla_", "process_"].iter().any(|prefix| word.starts_with(prefix)))
        .collect();
    assert!(15 < names.len(), "{names:?}");
    for name in names {
        assert!(served.lines().any(|line| line.starts_with(name)), "{name} is not served");
    }
    for typed in include_str!("../dashboards.txt").lines().skip(1) {
        let name = typed.split(' ').next().expect("a name");
        assert!(served.contains(&format!("# TYPE {typed}\n{name}")), "{typed} is not served");
    }
    node.stop();
}

/// The values of the series that begin so.
fn values(served: &str, series: &str) -> Vec<f64> {
    let lines = served.lines().filter(|line| line.starts_with(series));
    lines.filter_map(|line| line.rsplit(' ').next()?.parse().ok()).collect()
}

/// Two brokers, the first of which is the controller, each with its ports for clients and for operators.
fn two_brokers(dir: &tempfile::TempDir) -> [(Node, u16, u16); 2] {
    let controller = port();
    let start = |id: u32, roles: &str, more: String| {
        let (at, operators) = (port(), port());
        let mut node = Node::start(&[
            format!("node.id={id}"),
            format!("process.roles={roles}"),
            format!("log.dirs={}/{id}", dir.path().display()),
            format!("listeners=PLAINTEXT://127.0.0.1:{at}{more}"),
            format!("controller.quorum.voters=1@127.0.0.1:{controller}"),
            format!("ottla.http.listener=127.0.0.1:{operators}"),
            "offsets.topic.replication.factor=1".into(),
            "group.initial.rebalance.delay.ms=0".into(),
        ]);
        node.serves();
        (node, at, operators)
    };
    let first = start(1, "broker,controller", format!(",CONTROLLER://127.0.0.1:{controller}"));
    assert!(ottla(controller, &["quorum"], "").starts_with("leader 1"), "a controller's own port answers");
    [first, start(2, "broker", String::new())]
}

#[test]
fn a_rebalance_is_logged_in_one_line() {
    let dir = tempfile::tempdir().expect("a directory");
    let (mut node, at) = broker(&dir, &["group.initial.rebalance.delay.ms=0".into()]);
    ottla(at, &["produce", "t"], "a\n");
    for (group, protocol) in [("two\nlines", "classic"), ("new", "consumer")] {
        ottla(at, &["consume", "t", "-n", "1", "-g", group, "--group-protocol", protocol], "");
    }
    let log = node.0.stderr.take().expect("it is piped");
    node.stop();
    let said = std::io::read_to_string(log).expect("it is text");
    assert!(said.contains(r#"group "two\nlines": generation 1 begins"#), "{said}");
    assert!(said.contains(r#"group "new": epoch "#), "{said}");
}

/// The end of a move raised the alert that records are lost.
#[test]
fn a_move_is_no_unclean_election_and_a_deletion_is_logged() {
    let dir = tempfile::tempdir().expect("a directory");
    let [(mut one, at, operators), _two] = two_brokers(&dir);
    ottla(at, &["topic", "create", "t", "--partitions", "1", "--replication-factor", "1"], "");
    ottla(at, &["produce", "t"], "a\n");
    let mut log = BufReader::new(one.0.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    let count = |series| values(&get(operators, "localhost", "/metrics").1, series);
    let has_it = dir.path().join("1/t-0").exists();
    ottla(at, &["reassign", "move", if has_it { "t-0=2" } else { "t-0=1" }], "");
    while count("ottla_leader_elections_total") == [0.0] {}
    assert_eq!(count("kafka_controller_controllerstats_uncleanleaderelections_total"), [0.0]);
    ottla(at, &["topic", "delete", "t"], "");
    let line = log.find(|line| line.contains("unclean election") || line.contains("deleting topic t"));
    assert!(line.as_ref().is_some_and(|line| line.contains("deleting")), "{line:?}");
}

#[test]
fn a_coordinator_tells_the_lag_in_partitions_of_other_brokers() {
    let dir = tempfile::tempdir().expect("a directory");
    let [(_one, at, first), (_two, _, second)] = two_brokers(&dir);
    ottla(at, &["topic", "create", "t", "--partitions", "2", "--replication-factor", "1"], "");
    let write =
        || ["0", "1"].map(|partition| ottla(at, &["produce", "t", "--partition", partition], "a\nb\n"));
    write();
    let group = "-it's $(g)";
    let consume = || ottla(at, &["consume", "t", "-n", "4", &format!("--group={group}")], "");
    consume();
    let began = std::time::Instant::now();
    write();
    ottla(at, &["consume", "t"], "");
    let served = [first, second].map(|operators| get(operators, "localhost", "/metrics").1).concat();
    assert_eq!(values(&served, "kafka_consumergroup_lag{"), [2.0, 2.0]);
    let (ages, most) = (values(&served, "ottla_group_lag_seconds{"), began.elapsed().as_secs_f64());
    assert!(ages.len() == 2 && ages.iter().all(|age| 0.0 < *age && *age <= most), "{ages:?} of {most}");

    let [mut describe, mut delete_offsets, mut delete] =
        remedies("OttlaGroupIsBehind", &tool(at, &[]), &[("consumergroup", group), ("topic", "t")]);
    let lags = || {
        [first, second]
            .map(|operators| values(&get(operators, "localhost", "/metrics").1, "ottla_group_lag_seconds{"))
            .concat()
    };
    assert!(run(&mut describe, "").contains(group));
    run(&mut delete_offsets, "");
    ottla_harness::wait_for("the end of the lag", || lags().is_empty().then_some(()));
    consume();
    run(&mut delete, "");
    ottla_harness::wait_for("the end of the lag", || lags().is_empty().then_some(()));
}

#[test]
fn lag_in_seconds_survives_a_reassignment() {
    let dir = tempfile::tempdir().expect("a directory");
    let [(_one, at, first), (_two, _, second)] = two_brokers(&dir);
    ottla(at, &["topic", "create", "t", "--partitions", "1", "--replication-factor", "1"], "");
    let write = || ottla(at, &["produce", "t", "--timestamp=-1h"], "late\n");
    write();
    let written = std::time::Instant::now();
    ottla(at, &["group", "reset-offsets", "stuck", "--topic", "t", "--to-earliest", "--execute"], "");
    std::thread::sleep(std::time::Duration::from_secs(4));
    write();
    let target = if dir.path().join("1/t-0").exists() { "t-0=2" } else { "t-0=1" };
    ottla(at, &["reassign", "move", target, "--wait"], "");
    ottla(at, &["consume", "t"], "");
    let (least, lag) = ottla_harness::wait_for("the lag", || {
        let least = written.elapsed().as_secs_f64() - 2.0;
        let served = [first, second].map(|operators| get(operators, "localhost", "/metrics").1).concat();
        Some((least, values(&served, "ottla_group_lag_seconds{").pop()?))
    });
    assert!((least..600.0).contains(&lag), "{lag} for {least}");
}

#[test]
fn the_remedies_for_a_missing_broker_name_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let [(_one, at, operators), (two, ..)] = two_brokers(&dir);
    ottla(at, &["topic", "create", "single", "--partitions", "2", "--replication-factor", "1"], "");
    ottla(at, &["topic", "create", "both", "--replication-factor", "2", "-c", "min.insync.replicas=2"], "");
    two.stop();
    for (alert, series, said) in [
        (
            "OttlaPartitionsWithoutLeader",
            "kafka_controller_kafkacontroller_offlinepartitionscount 1",
            "single-",
        ),
        ("OttlaUnderMinInSync", "kafka_server_replicamanager_underminisrpartitioncount 1", "2  fenced"),
        ("OttlaUnderReplicated", "kafka_server_replicamanager_underreplicatedpartitions 1", "2  fenced"),
    ] {
        until_served(operators, series);
        let [mut status] = remedies(alert, &tool(at, &[]), &[]);
        until_says(&mut status, said);
    }
}

#[test]
fn the_remedy_for_a_warning_names_its_cause() {
    let (dir, operators) = (tempfile::tempdir().expect("a directory"), port());
    broker(&dir, &[]).0.stop();
    std::fs::create_dir(dir.path().join("old-0.GUrGMBqXT3qRQSCJiN_Rdw-stray")).unwrap();
    let (_node, at) = broker(&dir, &[format!("ottla.http.listener=127.0.0.1:{operators}")]);
    until_served(operators, "ottla_condition{id=\"stray");
    let [mut health] = remedies("OttlaLastingWarning", &tool(at, &[]), &[]);
    until_says(&mut health, "old-0");
}

#[test]
fn scrapes_that_hang_keep_nobody_out() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).expect("the hard limit is allowed");
    let (dir, operators) = (tempfile::tempdir().expect("a directory"), port());
    let (node, at) = broker(&dir, &[format!("ottla.http.listener=127.0.0.1:{operators}")]);
    let hang = |_| {
        let mut stream = TcpStream::connect(("127.0.0.1", operators)).expect("it listens");
        stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n").expect("it reads");
        stream
    };
    let hanging: Vec<TcpStream> = (0..1_500).map(hang).collect();
    for mut oldest in &hanging[..450] {
        oldest.set_read_timeout(Some(std::time::Duration::from_secs(5))).expect("it is open");
        let read = oldest.read(&mut [0]).map_err(|e| e.kind());
        assert!(matches!(read, Ok(0) | Err(std::io::ErrorKind::ConnectionReset)), "{read:?}");
    }
    ottla(at, &["produce", "t"], "one\n");
    let open = values(&get(operators, "localhost", "/metrics").1, "process_open_fds");
    assert!(matches!(open[..], [open] if open < 1_400.0), "{open:?}");
    node.stop();
}

/// Takes one export, answers it with this status, and returns its head and body.
fn export(collector: &TcpListener, status: &str) -> String {
    let mut stream = BufReader::new(collector.accept().expect("the broker calls").0);
    let head: Vec<String> =
        (&mut stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.expect("the head has a length")];
    stream.read_exact(&mut body).expect("the body follows");
    write!(stream.get_mut(), "HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").expect("the broker waits");
    head.join("\n") + &String::from_utf8_lossy(&body)
}

#[test]
fn traces_reach_a_collector_that_was_down() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let collector = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.env(
        "OTEL_EXPORTER_OTLP_ENDPOINT",
        format!("http://{}", collector.local_addr().expect("it is bound")),
    );
    command.env("OTEL_SERVICE_NAME", "orders").env("OTEL_BSP_SCHEDULE_DELAY", "1");
    let settings =
        [format!("log.dirs={}", dir.path().display()), format!("listeners=PLAINTEXT://127.0.0.1:{at}")];
    let mut node = Node::start_by(command, &settings);
    node.serves();
    let mut log = BufReader::new(node.0.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    assert!(log.any(|line| line.contains("traces are exported to")));
    for status in ["503 Down", "503 Down", "200 OK"] {
        ottla(at, &["produce", "t"], "one\n");
        let got = export(&collector, status);
        assert!(
            ["POST /v1/traces ", "orders", "ottla.remote_us"].iter().all(|part| got.contains(part)),
            "{got}"
        );
    }
    let told: Vec<String> = log.filter(|line| line.contains("collector")).take(2).collect();
    assert!(told[0].contains("it answers 503") && told[1].contains("accepts traces again"), "{told:?}");
}

#[test]
fn many_scrapes_share_one_large_answer() {
    let (dir, operators) = (tempfile::tempdir().expect("a directory"), port());
    let (node, at) = broker(&dir, &[format!("ottla.http.listener=127.0.0.1:{operators}")]);
    let topic = "t".repeat(240);
    ottla(at, &["topic", "create", &topic, "--partitions", "2000"], "");
    ottla(at, &["produce", &topic, "--partition", "1999"], "one\n");
    let size = get(operators, "localhost", "/metrics").1.len();
    assert!(5 << 20 < size, "{size} bytes fit into the buffers of a socket");
    let resident = || {
        let status = std::fs::read_to_string(format!("/proc/{}/status", node.0.id())).expect("it runs");
        let kilobytes =
            status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
        1_024 * kilobytes.expect("a line").parse::<usize>().expect("a number")
    };
    let before = resident();
    let ask = |_| {
        let mut stream = TcpStream::connect(("127.0.0.1", operators)).expect("it listens");
        stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n").expect("it reads");
        stream
    };
    let mut slow: Vec<TcpStream> = (0..60).map(ask).collect();
    slow.iter_mut().for_each(|stream| stream.read_exact(&mut [0]).expect("the answer begins"));
    let grown = resident().saturating_sub(before);
    assert!(grown < 20 * size, "60 scrapes of {size} bytes hold {grown}");
    node.stop();
}
