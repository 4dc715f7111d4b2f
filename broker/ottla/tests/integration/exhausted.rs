//! A shortage of descriptors, threads, or room on the disk ends no partition and no broker.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use ottla_core::record::{BatchBuilder, Codec};
use ottla_harness::{
    Server, ask, assert_accepted, batch, directory, fetch, frame, ottla, produce, tool, wait_for,
};

/// Longest that anything here may take.
const WITHIN: Duration = Duration::from_secs(60);
/// Kafka's code for a disk that takes no records.
const KAFKA_STORAGE_ERROR: [u8; 2] = [0, 56];

/// Partitions that the checkpoint of recovery points names.
fn checkpointed(dir: &Path) -> usize {
    let text = std::fs::read_to_string(dir.join("recovery-point-offset-checkpoint")).unwrap_or_default();
    text.lines().filter(|line| line.starts_with("bench ")).count()
}

#[test]
fn a_flood_of_connections_leaves_the_logs_their_descriptors() {
    const PARTITIONS: i32 = 100;
    let settings = [("log.flush.offset.checkpoint.interval.ms", "200")];
    let server = Server::broker_with(directory(), &settings, PARTITIONS as usize, Some(700));
    let dir = server.dir.as_ref().expect("it lives").path().join("data");
    let (small, _) = batch(100, 100);
    let mut producer = TcpStream::connect(&server.address).expect("it listens");
    // More than the process may have: the rest is shown out.
    let idle: Vec<TcpStream> = (0..800).map_while(|_| TcpStream::connect(&server.address).ok()).collect();
    assert!(600 < idle.len(), "only {} connections could be opened", idle.len());
    let began = Instant::now();
    while checkpointed(&dir) < PARTITIONS as usize {
        assert!(began.elapsed() < WITHIN, "the checkpoint names {} partitions", checkpointed(&dir));
        for partition in 0..PARTITIONS {
            assert_accepted(&ask(&mut producer, &produce(partition, &small)));
        }
    }
    for partition in 0..PARTITIONS {
        assert_accepted(&ask(&mut producer, &produce(partition, &small)));
    }
}

#[test]
fn with_fewer_descriptors_than_partitions_writes_take_turns() {
    const PARTITIONS: i32 = 500;
    let server = Server::broker_with(directory(), &[], PARTITIONS as usize, Some(300));
    let (small, _) = batch(100, 100);
    let mut producer = TcpStream::connect(&server.address).expect("it listens");
    let partitions: Vec<i32> = (0..PARTITIONS).collect();
    for some in partitions.chunks(100) {
        for partition in some {
            producer.write_all(&produce(*partition, &small)).expect("it reads");
        }
        for _ in some {
            let mut answer = [0; 100];
            ottla_harness::read_answer(&mut producer, &mut answer);
            assert_accepted(&answer);
        }
    }
    server.terminate();
}

#[test]
fn logs_that_hold_all_descriptors_are_synced() {
    const PARTITIONS: i32 = 500;
    let server = Server::broker_with(directory(), &[("ottla.cores", "1")], PARTITIONS as usize, Some(150));
    let at = server.address.rsplit_once(':').expect("it has a port").1.parse().expect("a number");
    let lines: String = (0..PARTITIONS).map(|n| format!("{n}={n}\n")).collect();
    ottla_harness::ottla(at, &["produce", "bench", "-k", "="], &lines);
    assert_eq!(ottla_harness::ottla(at, &["consume", "bench"], "").lines().count(), PARTITIONS as usize);
}

#[test]
fn a_log_may_have_more_segments_than_the_process_may_have_files() {
    const SEGMENTS: i64 = 400;
    const WEEK_MS: i64 = 7 * 24 * 3600 * 1000;
    let settings = [
        ("log.retention.ms", "-1"),
        ("log.flush.interval.messages", "9223372036854775807"),
        ("log.flush.offset.checkpoint.interval.ms", "200"),
    ];
    let start = |dir, partitions| Server::broker_with(dir, &settings, partitions, Some(300));
    let server = start(directory(), 1);
    let mut client = TcpStream::connect(&server.address).expect("it listens");
    // Records of many years: each is a week later than the one before, and gets a segment of its own.
    for week in 1..=SEGMENTS {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(week * (WEEK_MS + 1), None, Some(b"old"), &[]);
        let request = produce(0, &builder.build());
        // Where the disk is slow, writes wait for the syncs that free descriptors.
        let answer = (0..).map(|_| ask(&mut client, &request)).find(|a| a[23..25] != KAFKA_STORAGE_ERROR);
        assert_accepted(&answer.expect("; retrying and again"));
    }
    let read_all = |client: &mut TcpStream| {
        for offset in 0..SEGMENTS {
            let answer = ask(client, &fetch(0, offset, 1 << 20));
            assert!(answer.ends_with(b"old\0"), "offset {offset} is not read");
        }
    };
    read_all(&mut client);
    let data = server.dir.as_ref().expect("it lives").path().join("data");
    let began = Instant::now();
    while !is_checkpointed(&data, SEGMENTS) {
        assert!(began.elapsed() < WITHIN, "no checkpoint covers the log");
        std::thread::yield_now();
    }
    let server = start(server.terminate(), 0);
    let mut client = TcpStream::connect(&server.address).expect("it listens");
    read_all(&mut client);

    // A backup of the running broker: none of its segments counts as synced.
    let (dir, backup) = (server.terminate(), directory());
    let copied = Command::new("cp").arg("-a").arg(dir.path().join("data")).arg(backup.path()).status();
    assert!(copied.expect("there is cp").success());
    std::fs::remove_file(backup.path().join("data/.kafka_cleanshutdown")).expect("the stop was clean");
    let server = start(backup, 0);
    for server in [server, start(dir, 0)] {
        let mut client = TcpStream::connect(&server.address).expect("it listens");
        read_all(&mut client);
        assert_accepted(&ask(&mut client, &produce(0, &batch(100, 100).0)));
    }
}

/// Whether recovery begins at the end of the log.
fn is_checkpointed(data: &Path, end: i64) -> bool {
    let text = std::fs::read_to_string(data.join("recovery-point-offset-checkpoint")).unwrap_or_default();
    text.lines().any(|line| line == format!("bench 0 {end}"))
}

#[test]
fn a_flood_of_clients_keeps_no_node_out() {
    let listeners = format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:{}", ottla_harness::port());
    let controller = listeners.rsplit("//").next().expect("it has one").to_owned();
    let server = Server::broker_with(directory(), &[("listeners", &listeners)], 1, Some(300));
    let flood: Vec<TcpStream> = (0..400).map_while(|_| TcpStream::connect(&server.address).ok()).collect();
    assert!(300 < flood.len(), "only {} connections could be opened", flood.len());
    // Clients are shown out by now.
    let mut last = flood.last().expect("there are some");
    assert!(!matches!(last.read(&mut [0]), Ok(1..)), "the last client is served");
    for _ in 0..10 {
        let mut node = TcpStream::connect(&controller).expect("it listens");
        assert!(50 < ask(&mut node, &frame(18, 0, &[])).len());
    }
    // Brokers share the clients' listener. A client that waits there keeps the last descriptors for some seconds only.
    let versions = [&[0, 0, 0, 23, 0, 18, 0, 0, 0, 0, 0, 1, 0, 13][..], b"ottla-replica"].concat();
    let began = Instant::now();
    let mut broker = loop {
        let mut broker = TcpStream::connect(&server.address).expect("it listens");
        if broker.write_all(&versions).is_ok() && broker.peek(&mut [0]).is_ok_and(|count| 0 < count) {
            break broker;
        }
        assert!(began.elapsed() < WITHIN, "no broker is let in");
    };
    assert!(50 < ask(&mut broker, &[]).len());
    // ListOffsets without topics: only a node may send it beyond the limit.
    assert_eq!(
        ask(&mut broker, &frame(2, 1, &[&(-1i32).to_be_bytes(), &0i32.to_be_bytes()])),
        [0, 0, 0, 1, 0, 0, 0, 0]
    );
}

/// Whether this process may make namespaces and be another user; where it may not, the test says so.
fn is_root() -> bool {
    let may = Command::new("unshare").args(["-m", "mount", "-t", "tmpfs", "tmpfs", "/mnt"]).output();
    let may = may.is_ok_and(|output| output.status.success());
    if !may {
        ottla_harness::skipped("it needs root, to mount file systems and change its user");
    }
    may
}

#[test]
fn a_limit_of_threads_ends_no_broker() {
    if !is_root() {
        return;
    }
    // The core, the flusher, one that looks up names, and one that writes the log; more cores where there is room for them.
    for (threads, cores) in [(4, 1), (5, 2), (6, 2), (7, 2)] {
        serves_with(threads, cores);
    }
}

/// The event queues of the cores took all descriptors, and the start ended with a panic.
#[test]
fn many_cores_leave_descriptors_to_the_logs() {
    let dir = directory();
    let mut command = Command::new("bash");
    command.arg("-c").arg(format!(
        "ulimit -n 256; exec {} serve --set listeners=PLAINTEXT://127.0.0.1:0 --set ottla.http.listener= \
         --set ottla.cores=64 --set log.dirs={}",
        env!("CARGO_BIN_EXE_ottla"),
        dir.path().display()
    ));
    let (mut child, address) = serving(&mut command);
    create(&address, 8);
    end(&mut child);
}

fn serves_with(threads: u8, cores: u8) {
    // The build may be in a folder that only root can enter.
    let dir = tempfile::tempdir().expect("a directory");
    ottla_harness::run(Command::new("install").arg(env!("CARGO_BIN_EXE_ottla")).arg(dir.path()), "");
    let data = dir.path().join("data");
    std::fs::create_dir(&data).expect("a directory");
    // No other process runs as this user: the limit counts the broker's own threads.
    let user = 64_000 + std::process::id() % 1_000;
    std::os::unix::fs::chown(&data, Some(user), Some(user)).expect("root gives it away");
    std::os::unix::fs::chown(dir.path(), Some(user), Some(user)).expect("root gives it away");
    let mut command = Command::new("setpriv");
    command.current_dir(dir.path());
    command.args([&format!("--reuid={user}"), &format!("--regid={user}"), "--clear-groups", "bash", "-c"]);
    command.arg(format!(
        "ulimit -u {threads}; exec ./ottla serve --set listeners=PLAINTEXT://127.0.0.1:0 --set ottla.http.listener= \
         --set ottla.cores={cores} --set log.dirs={}",
        data.display()
    ));
    let (mut child, address) = serving(&mut command);
    create(&address, 8);
    let mut producer = TcpStream::connect(&address).expect("it listens");
    let (small, _) = batch(100, 100);
    for partition in 0..8 {
        producer.write_all(&produce(partition, &small)).expect("it reads");
    }
    for _ in 0..8 {
        let mut answer = [0; 100];
        ottla_harness::read_answer(&mut producer, &mut answer);
        assert_accepted(&answer);
    }
    end(&mut child);
}

/// A file system in memory that ends with the value. Others see it through its process.
struct Space {
    holder: Child,
    dir: tempfile::TempDir,
}

impl Space {
    fn new(options: &str) -> Space {
        let dir = directory();
        let path = dir.path().display();
        let mount = format!("mount -t tmpfs -o {options} tmpfs {path} && echo ready && cat");
        let mut holder = Command::new("unshare")
            .args(["-m", "sh", "-c", &mount])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("root may");
        BufReader::new(holder.stdout.take().expect("it is piped"))
            .read_line(&mut String::new())
            .expect("it mounts");
        Space { holder, dir }
    }

    /// Starts a broker in it.
    fn serving(&self) -> (Child, String) {
        serving(&mut self.command())
    }

    fn command(&self) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["-t", &self.holder.id().to_string(), "-m", env!("CARGO_BIN_EXE_ottla"), "serve"]);
        for setting in ["listeners=PLAINTEXT://127.0.0.1:0", "ottla.http.listener=", "ottla.cores=1"] {
            command.args(["--set", setting]);
        }
        command.arg("--set").arg(format!("log.dirs={}", self.dir.path().join("data").display()));
        command
    }

    /// Where others see it.
    fn seen(&self) -> PathBuf {
        let own = self.dir.path().strip_prefix("/").expect("it is absolute");
        Path::new("/proc").join(self.holder.id().to_string()).join("root").join(own)
    }

    /// Starts a broker in it that has a topic of one partition, and a client.
    fn with_topic(&self) -> (Child, TcpStream) {
        let (child, address) = self.serving();
        create(&address, 1);
        (child, TcpStream::connect(&address).expect("it listens"))
    }

    /// Makes files there until no further one can be made, as another program may; returns them.
    fn take_inodes(&self) -> Vec<PathBuf> {
        let seen = self.seen();
        let files = (0..).map(|n| seen.join(format!("other-{n}")));
        files.take_while(|file| std::fs::File::create_new(file).is_ok()).collect()
    }
}

impl Drop for Space {
    fn drop(&mut self) {
        drop(self.holder.stdin.take());
        let _ = self.holder.wait();
    }
}

fn remove(files: &[PathBuf]) {
    files.iter().for_each(|file| std::fs::remove_file(file).expect("it is there"));
}

/// Asks again and again until the request is accepted.
fn accepted_soon(client: &mut TcpStream, request: &[u8]) {
    let began = Instant::now();
    while ask(client, request)[23..25] == KAFKA_STORAGE_ERROR {
        assert!(began.elapsed() < WITHIN, "records are refused though there is room");
    }
    assert_accepted(&ask(client, request));
}

#[test]
fn partitions_without_room_for_a_directory_are_made_once_there_is() {
    if !is_root() {
        return;
    }
    let space = Space::new("size=64m,nr_inodes=2000");
    let (mut child, address) = space.serving();
    let others = space.take_inodes();
    assert!(1_000 < others.len(), "only {} files could be made", others.len());
    create(&address, 4);
    let mut client = TcpStream::connect(&address).expect("it listens");
    let (small, _) = batch(100, 100);
    for partition in 0..4 {
        assert_eq!(ask(&mut client, &produce(partition, &small))[23..25], KAFKA_STORAGE_ERROR);
    }
    remove(&others);
    for partition in 0..4 {
        accepted_soon(&mut client, &produce(partition, &small));
    }
    end(&mut child);
}

#[test]
fn records_leave_inodes_to_what_must_be_written() {
    if !is_root() {
        return;
    }
    let space = Space::new("size=64m,nr_inodes=2000");
    let (mut child, mut client) = space.with_topic();
    let (large, _) = batch(100_000, 100_000);
    assert_accepted(&ask(&mut client, &produce(0, &large)));
    let mut others = space.take_inodes();
    remove(&others.split_off(others.len() - 50));
    // The file system is asked now and then.
    let refused = (0..100).any(|_| ask(&mut client, &produce(0, &large))[23..25] == KAFKA_STORAGE_ERROR);
    assert!(refused, "records take the last inodes");
    remove(&others);
    accepted_soon(&mut client, &produce(0, &large));
    end(&mut child);
}

/// The partitions of a large topic took the inode of the reserve, too. After a restart no node could vote for its deletion.
#[test]
fn a_topic_that_takes_all_inodes_can_be_deleted_after_a_restart() {
    if !is_root() {
        return;
    }
    let space = Space::new("size=64m,nr_inodes=400");
    let (mut child, address) = space.serving();
    create(&address, 300);
    end(&mut child);
    let (mut child, address) = space.serving();
    let mut delete = Command::new(env!("CARGO_BIN_EXE_ottla"));
    let deleted = delete.args(["topic", "delete", "bench", "-b", &address]).output().expect("it runs");
    assert!(deleted.status.success(), "{deleted:?}");
    end(&mut child);
}

/// The metadata log has a reserve, and another program may take that too.
#[test]
fn the_metadata_log_waits_for_room() {
    if !is_root() {
        return;
    }
    let space = Space::new("size=24m");
    let mut command = space.command();
    let (mut child, address) = serving(command.stderr(Stdio::piped()));
    let log = BufReader::new(child.stderr.take().expect("it is piped"));
    let own = space.seen();
    // A setting that is as long as any. Its items differ, because a list is stored without duplicates.
    let replicas: Vec<_> = (0..4_500).map(|partition| format!("{partition}:1")).collect();
    let long = format!("leader.replication.throttled.replicas={}", replicas.join(","));
    let is_filling = AtomicBool::new(true);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut other = std::fs::File::create(own.join("other")).expect("there is room");
            while is_filling.load(Ordering::Relaxed) {
                // The disk is full most of the time.
                let _ = other.write_all(&[1; 4096]);
            }
        });
        // The first take the reserve.
        let creating = scope.spawn(|| {
            for n in 0.. {
                create_topic(&address, &format!("topic-{n}"), &["-c", &long]);
                if !is_filling.load(Ordering::Relaxed) {
                    return;
                }
            }
        });
        let waits = |line: &String| line.contains("__cluster_metadata-0: writing failed");
        let line = log.lines().map_while(Result::ok).find(waits);
        is_filling.store(false, Ordering::Relaxed);
        assert!(line.is_some_and(|line| line.contains("; retrying")));
        std::fs::remove_file(own.join("other")).expect("it is there");
        creating.join().expect("the topic is made once there is room");
    });
    create_topic(&address, "later", &[]);
    end(&mut child);
}

/// Segments of the topic `bench` that a broker has open.
fn open_segments(server: &Server) -> usize {
    let open = std::fs::read_dir(format!("/proc/{}/fd", server.id())).expect("it lives");
    let paths = open.filter_map(|fd| std::fs::read_link(fd.ok()?.path()).ok());
    let paths = paths.map(|path| path.display().to_string());
    paths.filter(|path| path.contains("/bench-") && path.ends_with(".log")).count()
}

#[test]
fn partitions_that_nobody_uses_take_no_descriptor() {
    const PARTITIONS: i32 = 50;
    let server = Server::broker(directory(), &[], PARTITIONS as usize);
    let mut client = TcpStream::connect(&server.address).expect("it listens");
    let (small, _) = batch(100, 100);
    for partition in 0..PARTITIONS {
        assert_accepted(&ask(&mut client, &produce(partition, &small)));
    }
    let server = Server::broker(server.terminate(), &[], 0);
    assert_eq!(open_segments(&server), 0, "recovery left segments open");

    let settings = [("log.retention.check.interval.ms", "100")];
    let server = Server::broker(server.terminate(), &settings, 0);
    let mut client = TcpStream::connect(&server.address).expect("it listens");
    for partition in 0..PARTITIONS {
        assert!(100 < ask(&mut client, &fetch(partition, 0, 1)).len());
    }
    let began = Instant::now();
    while 0 < open_segments(&server) {
        assert!(began.elapsed() < WITHIN, "{} segments stay open for readers", open_segments(&server));
    }
}

/// Each log held its file until all were synced, and the sync waited for a descriptor.
#[test]
fn more_partitions_than_descriptors_are_recovered() {
    let dir = directory();
    let ottla = |limit: usize| {
        let mut command = Command::new("bash");
        command.args(["-c", &format!(
            "ulimit -n {limit}; exec {} serve --set listeners=PLAINTEXT://127.0.0.1:0 --set ottla.http.listener= \
             --set log.dirs={}",
            env!("CARGO_BIN_EXE_ottla"),
            dir.path().join("data").display()
        )]);
        serving(&mut command)
    };
    let (mut child, address) = ottla(4_096);
    create(&address, 600);
    end(&mut child);
    let (mut child, address) = ottla(512);
    let (small, _) = batch(100, 100);
    let mut producer = TcpStream::connect(&address).expect("it listens");
    assert_accepted(&ask(&mut producer, &produce(599, &small)));
    end(&mut child);
}

/// A reader of more partitions than half of the files that a broker may open kept them all open, and shut out every client.
#[test]
fn a_reader_of_many_partitions_leaves_descriptors_to_others() {
    const PARTITIONS: usize = 500;
    let dir = directory();
    let mut command = Command::new("bash");
    command.args(["-c", &format!(
        "ulimit -n 400; exec {} serve --set listeners=PLAINTEXT://127.0.0.1:0 --set ottla.http.listener= --set log.dirs={}",
        env!("CARGO_BIN_EXE_ottla"),
        dir.path().join("data").display()
    )]);
    let (mut child, address) = serving(&mut command);
    let at = address.rsplit_once(':').expect("it has a port").1.parse().expect("a number");
    let ottla = |arguments: &[&str], input: &str| ottla_harness::ottla(at, arguments, input);
    ottla(&["topic", "create", "wide", "-p", &PARTITIONS.to_string()], "");
    let lines: String = (0..10 * PARTITIONS).map(|n| format!("{n}={n}\n")).collect();
    ottla(&["produce", "wide", "-k", "="], &lines);
    assert_eq!(ottla(&["consume", "wide"], "").lines().count(), 10 * PARTITIONS);
    assert!(ottla(&["topic", "list"], "").contains("wide"));
    end(&mut child);
}

#[test]
fn a_log_that_nobody_reads_holds_up_nobody() {
    const PARTITIONS: i32 = 300;
    const ROUNDS: i64 = 40;
    let dir = directory();
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(["serve", "--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "ottla.http.listener="]);
    command.args(["--set", "ottla.cores=1", "--log-format", "json", "--set"]);
    // Each line is counted: no others.
    command.env("RUST_LOG", "off,ottla::retention=info");
    command.arg(format!("log.dirs={}", dir.path().join("data").display()));
    let (mut child, address) = serving(command.stderr(Stdio::piped()));
    create(&address, PARTITIONS as usize);
    let mut client = TcpStream::connect(&address).expect("it listens");
    client.set_read_timeout(Some(WITHIN)).expect("it is no zero");
    let (records, count) = batch(10, 5_000);
    assert!(ROUNDS <= count as i64);
    for partition in 0..PARTITIONS {
        assert_accepted(&ask(&mut client, &produce(partition, &records)));
    }
    // Each removal is logged.
    for start in 1..=ROUNDS {
        let partitions: Vec<u8> =
            (0..PARTITIONS).flat_map(|p| [&p.to_be_bytes()[..], &start.to_be_bytes()].concat()).collect();
        let topic = [&1i32.to_be_bytes()[..], b"\x00\x05bench", &PARTITIONS.to_be_bytes()].concat();
        ask(&mut client, &frame(21, 0, &[&topic, &partitions, &30_000i32.to_be_bytes()]));
    }
    rustix::process::kill_process(rustix::process::Pid::from_child(&child), rustix::process::Signal::TERM)
        .expect("it lives");
    let lines: Vec<String> =
        BufReader::new(child.stderr.take().expect("it is piped")).lines().map_while(Result::ok).collect();
    assert!(child.wait().expect("it ends").success());
    let removals = lines.iter().filter(|line| line.contains("DeleteRecords")).count() as i64;
    let missing = lines.iter().filter_map(|line| {
        let (before, _) = line.split_once(" lines were dropped here")?;
        before.rsplit('"').next()?.parse::<i64>().ok()
    });
    let missing: i64 = missing.sum();
    assert!(0 < missing, "the queue took {removals} lines");
    assert_eq!(removals + missing, ROUNDS * i64::from(PARTITIONS), "lines are neither written nor counted");
}

#[test]
fn a_full_disk_reads_deletes_and_starts() {
    if !is_root() {
        return;
    }
    let space = Space::new("size=24m");
    let (mut child, mut client) = space.with_topic();
    let (large, _) = batch(100_000, 100_000);
    assert_accepted(&ask(&mut client, &produce(0, &large)));
    let address = client.peer_addr().expect("it is connected").to_string();
    let consumed = |count: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        let told = command.args(["consume", "-b", &address, "bench", "-g", "readers", "-n", count]).output();
        told.expect("the command runs").stdout.iter().filter(|byte| **byte == b'\n').count()
    };
    assert_eq!(consumed("1"), 1);
    let mut accepted = 1;
    while ask(&mut client, &produce(0, &large))[23..25] != KAFKA_STORAGE_ERROR {
        accepted += 1;
        assert!(accepted < 1_000, "the disk is never full");
    }
    assert!(100 < accepted, "only {accepted} requests fit");
    assert!(100_000 < read_all(&mut client, accepted - 1), "what is there is read");
    assert_eq!(consumed("5"), 5, "groups are joined, read and commit");
    end(&mut child);

    let (mut child, address) = space.serving();
    let mut client = TcpStream::connect(&address).expect("it listens");
    assert!(100_000 < read_all(&mut client, accepted - 1), "what is there is read after a restart");
    // A restart frees a few blocks: one more request may fit.
    let is_refused = |_| ask(&mut client, &produce(0, &large))[23..25] == KAFKA_STORAGE_ERROR;
    assert!((0..2).any(is_refused), "the disk is full still");
    let operator = ottla_harness::tool(client.peer_addr().expect("it is connected").port(), &[]);
    for mut remedy in crate::remedies::remedies::<2>("OttlaDiskFull", &operator, &[("TOPIC", "bench")]) {
        ottla_harness::run(&mut remedy, "");
    }
    create(&address, 1);
    let began = Instant::now();
    // The files of a deleted topic go a minute later by default: `file.delete.delay.ms` says when.
    while ask(&mut client, &produce(0, &large))[23..25] == KAFKA_STORAGE_ERROR {
        assert!(began.elapsed() < 2 * WITHIN, "no room comes back");
    }
    end(&mut child);
}

/// The files of many partitions took the room that was kept for votes and checkpoints. After the next start the node could not
/// vote, so that nobody could delete a topic.
#[test]
fn a_large_topic_on_a_full_disk_leaves_room_for_a_start() {
    if !is_root() {
        return;
    }
    let space = Space::new("size=24m");
    let (mut child, mut client) = space.with_topic();
    let (large, _) = batch(100_000, 100_000);
    let is_refused = |_| ask(&mut client, &produce(0, &large))[23..25] == KAFKA_STORAGE_ERROR;
    assert!((0..1_000).any(is_refused), "the disk is never full");
    let topic = |address: &str, arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        let told = command.args(["topic", "-b", address]).args(arguments).output().expect("the command runs");
        assert!(told.status.success(), "{}", String::from_utf8_lossy(&told.stderr));
    };
    topic(&client.peer_addr().expect("it is connected").to_string(), &["create", "many", "-p", "1500"]);
    end(&mut child);
    let (mut child, address) = space.serving();
    topic(&address, &["delete", "many"]);
    end(&mut child);
}

/// Reads the batch at an offset: the length of the answer.
fn read_all(client: &mut TcpStream, offset: i64) -> usize {
    client.write_all(&fetch(0, offset, 1)).expect("it reads");
    ottla_harness::read_answer(client, &mut [0; 4096])
}

fn create(address: &str, partitions: usize) {
    create_topic(address, "bench", &["-p", &partitions.to_string()]);
}

fn create_topic(address: &str, name: &str, arguments: &[&str]) {
    let created = Command::new(env!("CARGO_BIN_EXE_ottla"))
        .args(["topic", "-b", address, "create", name])
        .args(arguments)
        .args(["-c", "file.delete.delay.ms=100", "-c", "segment.bytes=1048576"])
        .output()
        .expect("the command runs");
    assert!(created.status.success(), "{}", String::from_utf8_lossy(&created.stderr));
}

/// Starts a broker and returns its process and address.
fn serving(command: &mut Command) -> (Child, String) {
    let mut child = command.stdout(Stdio::piped()).spawn().expect("it starts");
    let mut line = String::new();
    BufReader::new(child.stdout.take().expect("it is piped")).read_line(&mut line).expect("it is text");
    let address = line.split(' ').find(|w| w.starts_with("127.")).expect("it says where it listens");
    (child, address.trim_end_matches(',').to_owned())
}

/// Ends the process as a crash does.
fn end(child: &mut Child) {
    child.kill().expect("it lives");
    child.wait().expect("it ends");
}

/// After a power cut the name server was not up yet. The start ended as for a wrong setting, and systemd never tried again.
#[test]
fn a_later_start_needs_no_name_server() {
    if !is_root() {
        return;
    }
    let dir = directory();
    // In a network of its own, no name server is reached.
    let start = |host: &str| {
        let serve = format!(
            "echo {host} > /proc/sys/kernel/hostname && exec {} serve --set listeners=PLAINTEXT://:9092 \
             --set ottla.http.listener= --set log.dirs={}",
            env!("CARGO_BIN_EXE_ottla"),
            dir.path().display()
        );
        let mut command = Command::new("unshare");
        command.args(["-un", "sh", "-c", &serve]).stdout(Stdio::piped()).stderr(Stdio::piped());
        ottla_harness::Node::of(command.spawn().expect("root may"))
    };
    assert!(start("broker-1.invalid").refuses().contains("advertised.listeners"));
    for host in ["localhost", "broker-1.invalid"] {
        let mut node = start(host);
        node.serves();
        node.stop();
    }
}

#[test]
fn groups_work_on_a_disk_that_another_program_has_filled() {
    if !is_root() {
        return;
    }
    let space = Space::new("size=24m");
    let (mut child, client) = space.with_topic();
    let port = client.peer_addr().unwrap().port();
    ottla(port, &["produce", "bench"], "1\n2\n3\n");
    let next = || ottla(port, &["consume", "bench", "-g", "readers", "-n", "1"], "");
    assert_eq!(next(), "1\n");
    std::fs::write(space.seen().join("other"), vec![1; 24 << 20]).unwrap_err();
    wait_for("the disk to count as full", || {
        (!tool(port, &["health"]).output().unwrap().status.success()).then_some(())
    });
    assert_eq!([next(), next()], ["2\n", "3\n"]);
    end(&mut child);
}
