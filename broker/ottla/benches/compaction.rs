//! The cost of keeping logs small: compaction, the load of a coordinator after many commits, and retention.
//! `cargo bench -p ottla --bench compaction [-- keys|coordinator|retention]`
#![allow(clippy::disallowed_methods)]

use std::{
    hash::{BuildHasher, RandomState},
    net::TcpStream,
    process::Command,
    thread,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use ottla_core::record::{BatchBuilder, Codec};
use ottla_harness::{
    Server, ask, assert_accepted, directory, frame,
    offsets::{commit, find, string},
    produce, repeat,
};

const PAGE_CACHE: (&str, &str) = ("log.flush.interval.messages", "9223372036854775807");
const ONE_CORE: (&str, &str) = ("ottla.cores", "1");

fn main() {
    ottla_harness::Watchdog::disable();
    let only = std::env::args().skip(1).find(|argument| !argument.starts_with('-'));
    let is_wanted = |name: &str| only.as_deref().is_none_or(|only| only == name);
    if is_wanted("keys") {
        for pace in [Pace::Slow, Pace::Even, Pace::Uneven, Pace::Restless] {
            compact(2_000_000, 1_000_000, 1_000, pace);
        }
        compact(10_000_000, 10_000_000, 10, Pace::Even);
    }
    if is_wanted("coordinator") {
        coordinator(10_000_000);
    }
    if is_wanted("retention") {
        let (few, many) = (retention(1), retention(100));
        println!(
            "a run of retention over 100 idle partitions: {:.2} ms of CPU with 10,000 segments, {:.2} × of that with 100",
            many * 1e3,
            many / few
        );
    }
}

fn connect(server: &Server) -> TcpStream {
    let stream = TcpStream::connect(&server.address).expect("it listens");
    stream.set_nodelay(true).expect("it is a socket");
    stream
}

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is set").as_millis() as i64
}

/// A request that writes a record for each key.
fn records(partition: i32, keys: impl Iterator<Item = u64>, value: &[u8], timestamp: i64) -> Vec<u8> {
    let mut batch = BatchBuilder::new(Codec::None);
    keys.for_each(|key| batch.push(timestamp, Some(&key.to_be_bytes()), Some(value), &[]));
    produce(partition, &batch.build())
}

/// The offset of `bench-0` in a checkpoint file.
fn checkpoint(server: &Server, file: &str) -> u64 {
    let path = server.dir.as_ref().expect("it runs").path().join("data").join(file);
    let text = std::fs::read_to_string(path).unwrap_or_default();
    text.lines().find_map(|line| line.strip_prefix("bench 0 ")?.parse().ok()).unwrap_or(0)
}

/// The most memory that the process has had, in MB.
fn peak_mb(server: &Server) -> f64 {
    let status = server.proc("status");
    let kb = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:")?.trim_end_matches("kB").trim().parse::<f64>().ok());
    kb.expect("Linux tells it") / 1024.0
}

/// The pauses of a producer. A compaction works in them, as far as it can foresee them.
#[derive(Clone, Copy, Debug)]
enum Pace {
    /// Five milliseconds.
    Slow,
    /// A millisecond.
    Even,
    /// Up to two milliseconds, by chance.
    Uneven,
    /// None.
    Restless,
}

/// Writes records to `bench-1` until `is_over`, and returns their times.
fn latencies(stream: &mut TcpStream, pace: Pace, is_over: impl Fn() -> bool) -> Vec<Duration> {
    let (request, mut times) = (records(1, 0..1, &[0; 100], now_ms()), Vec::new());
    while times.is_empty() || !is_over() {
        let began = Instant::now();
        assert_accepted(&ask(stream, &request));
        times.push(began.elapsed());
        thread::sleep(Duration::from_micros(match pace {
            Pace::Slow => 5_000,
            Pace::Even => 1_000,
            Pace::Uneven => RandomState::new().hash_one(()) % 2_000,
            Pace::Restless => 0,
        }));
    }
    times
}

/// The 99th percentile and the longest, in milliseconds.
fn tail_ms(mut times: Vec<Duration>) -> [f64; 2] {
    times.sort_unstable();
    [times.len() * 99 / 100, times.len() - 1].map(|at| times[at].as_secs_f64() * 1e3)
}

/// Compacts `count` records whose keys are spread evenly, while a producer writes to another partition with the default flush.
fn compact(count: u64, keys: u64, value_bytes: usize, pace: Pace) {
    let settings = [
        ("log.segment.bytes", "134217728"),
        ("log.roll.ms", "600000"),
        ("log.cleaner.backoff.ms", "10"),
        ("log.cleaner.min.cleanable.ratio", "0"),
        ("log.flush.offset.checkpoint.interval.ms", "1000"),
    ];
    let server = Server::broker(directory(), &settings, 2);
    let (mut stream, value, began_ms) = (connect(&server), vec![b'x'; value_bytes], now_ms());
    let (each, mut bytes) = (100_000 / value_bytes.max(100) as u64, 0);
    for first in (0..count).step_by(each as usize) {
        // Where keys repeat, every batch keeps some of its records and loses others.
        let request = records(0, (first..first + each).map(|n| n * keys / count), &value, began_ms);
        bytes += request.len();
        assert_accepted(&ask(&mut stream, &request));
    }
    // A later record seals the last segment.
    assert_accepted(&ask(&mut stream, &records(0, 0..1, &value, began_ms + 1_000_000)));
    let began = Instant::now();
    let is_kept = || count <= checkpoint(&server, "recovery-point-offset-checkpoint");
    let before = latencies(&mut stream, pace, || is_kept() && 5 <= began.elapsed().as_secs());
    // The other threads serve the producer.
    let own_cpu = || server.cpu_of("ottla-compact") + server.cpu_of("ottla-remover");
    let (own, cpu, memory, began) = (own_cpu(), server.cpu(), peak_mb(&server), Instant::now());
    let alter =
        ["topic", "-b", &server.address, "alter", "bench", "--yes", "--config", "cleanup.policy=compact"];
    assert!(
        Command::new(env!("CARGO_BIN_EXE_ottla")).args(alter).output().expect("it runs").status.success()
    );
    let [during, longest] =
        tail_ms(latencies(&mut stream, pace, || count <= checkpoint(&server, "cleaner-offset-checkpoint")));
    let took = began.elapsed();
    let [wall, own, all] =
        [took.as_secs_f64(), own_cpu() - own, server.cpu() - cpu].map(|s| bytes as f64 / 1e6 / s);
    // The tail of a disk drifts within seconds, so the time without a compaction is as long as that with one.
    let after = latencies(&mut stream, pace, || is_kept() && 2 * took <= began.elapsed());
    let [without, before, after] =
        [[&before[..], &after].concat(), before, after].map(|times| tail_ms(times)[0]);
    println!(
        "{} MB with {keys} keys, pace {pace:?}: {wall:.0} MB/s, {own:.0} MB a CPU second ({all:.0} with the producer's \
         requests), {:.0} MB of memory; p99 of a produce {during:.2} ms, {:.2} × of that without ({before:.2} ms before, \
         {after:.2} ms after), the longest {longest:.0} ms",
        bytes / 1_000_000,
        peak_mb(&server) - memory,
        during / without
    );
}

/// Commits offsets, and lets a new process load their coordinator. A load depends on the time since the last compaction, so
/// further commits and loads follow.
fn coordinator(commits: usize) {
    let mut server = Server::broker(directory(), &[PAGE_CACHE, ONE_CORE], 1);
    let (mut served, mut silence) = (Vec::new(), Duration::ZERO);
    for more in [commits, 70_000, 110_000, 190_000, 310_000] {
        let mut stream = connect(&server);
        find(&mut stream, "bench-group");
        // A commit's answer has its code where that of a produce has.
        repeat(&mut stream, &commit("bench-group"), more, assert_accepted);
        server = Server::broker(server.terminate(), &[PAGE_CACHE, ONE_CORE], 0);
        let (took, silent) = load(&server);
        served.push(took);
        silence = silence.max(silent);
    }
    println!(
        "after {commits} commits and more, new coordinators serve in {served:.0?}; their core is silent for {silence:.1?} at most"
    );
}

/// Returns the time until the group is served, and the longest silence meanwhile.
fn load(server: &Server) -> (Duration, Duration) {
    let (began, mut stream, mut beside) = (Instant::now(), connect(server), connect(server));
    let one = 1i32.to_be_bytes();
    let fetch = frame(9, 1, &[&string("bench-group"), &one, &string("bench"), &one, &[0; 4]]);
    let served = thread::spawn(move || {
        while ask(&mut stream, &fetch)[23..31] != 7i64.to_be_bytes() {
            thread::sleep(Duration::from_millis(5));
        }
        began.elapsed()
    });
    let mut silence = Duration::ZERO;
    while !served.is_finished() {
        let asked = Instant::now();
        ask(&mut beside, &frame(18, 0, &[]));
        silence = silence.max(asked.elapsed());
        thread::sleep(Duration::from_millis(1));
    }
    (served.join().expect("the group is served"), silence)
}

/// Returns the CPU seconds of a run of retention over 100 partitions with so many segments each.
fn retention(segments: i64) -> f64 {
    const RUNS: u32 = 50;
    let settings = [PAGE_CACHE, ("log.roll.ms", "1"), ("log.retention.check.interval.ms", "100")];
    let server = Server::broker(directory(), &settings, 100);
    let (mut stream, began_ms) = (connect(&server), now_ms());
    for (partition, n) in (0..100).flat_map(|partition| (0..segments).map(move |n| (partition, n))) {
        assert_accepted(&ask(&mut stream, &records(partition, 0..1, b"x", began_ms + 2 * n)));
    }
    let server = Server::broker(server.terminate(), &settings, 0);
    thread::sleep(Duration::from_secs(2));
    let before = server.cpu();
    thread::sleep(RUNS * Duration::from_millis(100));
    (server.cpu() - before) / f64::from(RUNS)
}
