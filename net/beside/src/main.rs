//! `ottla-client` beside the `rdkafka` crate: records for each CPU second, memory, and the time of a single record.
//!
//! ```sh
//! cargo run --release --manifest-path net/beside/Cargo.toml --target-dir target/beside -- 127.0.0.1:9092
//! ```
//!
//! Each part runs in a process of its own, in turns, so that CPU time and memory are the client's alone.

#![allow(clippy::disallowed_methods)]

mod ottla;
mod peer;

use std::{
    process::Command,
    time::{Duration, Instant},
};

const ROUNDS: usize = 5;
const TOPIC: &str = "beside";
/// Partitions of the topic.
const PARTITIONS: i32 = 4;
/// Bytes that each part moves.
const MOVED_BYTES: usize = 300_000_000;
const RECORDS_MAX: usize = 2_000_000;
/// Single records whose time is taken.
const SINGLE: usize = 3_000;
/// How long a batch waits for more records; both clients get the same.
const LINGER: Duration = Duration::from_millis(5);
const BATCH_BYTES: usize = 1_000_000;

/// How long clients are watched that have nothing to do.
const IDLE: Duration = Duration::from_secs(15);

/// The work of one process.
#[derive(Clone, Copy)]
struct Work<'a> {
    address: &'a str,
    value_bytes: usize,
}

impl Work<'_> {
    fn records(self) -> usize {
        (MOVED_BYTES / self.value_bytes).min(RECORDS_MAX)
    }

    fn topic(self) -> String {
        format!("{TOPIC}-{}", self.value_bytes)
    }
}

/// The figures of one process.
struct Measured {
    /// Records for each CPU second; wake-ups for each second of an idle client.
    rate: f64,
    memory_mb: f64,
    /// The 99th percentile of the time of one record, in milliseconds, if that was the work.
    p99_ms: f64,
}

/// Prints what this process has used, for the one that has started it.
fn tell(records: usize, mut times: Vec<f64>) {
    let usage = cpu_seconds();
    times.sort_by(f64::total_cmp);
    let p99 = times.get(times.len() * 99 / 100).copied().unwrap_or(0.0);
    println!("{} {} {p99}", records as f64 / usage, memory_mb());
}

/// Prints how often the threads of this process wake while it does nothing.
async fn tell_wake_ups() {
    let wake_ups = || -> f64 {
        let threads = std::fs::read_dir("/proc/self/task").expect("it is Linux").flatten();
        let status = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("status")).ok());
        let count = |line: &str| line.strip_prefix("voluntary_ctxt_switches:")?.trim().parse::<f64>().ok();
        status.filter_map(|status| status.lines().find_map(count)).sum()
    };
    let before = wake_ups();
    tokio::time::sleep(IDLE).await;
    println!("{} {} 0", (wake_ups() - before) / IDLE.as_secs_f64(), memory_mb());
}

/// CPU seconds of this process.
fn cpu_seconds() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").expect("it is Linux");
    let fields: Vec<&str> = stat.rsplit(") ").next().unwrap_or_default().split(' ').collect();
    let ticks = |at: usize| fields[at].parse::<f64>().expect("a number");
    (ticks(11) + ticks(12)) / rustix::param::clock_ticks_per_second() as f64
}

/// The most memory that this process had, in megabytes.
fn memory_mb() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("it is Linux");
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).expect("it is there");
    line.split_whitespace().nth(1).and_then(|kb| kb.parse::<f64>().ok()).expect("a number") / 1024.0
}

/// Takes the time of each of so many pieces of work.
async fn timed<F: Future<Output = ()>>(mut work: impl FnMut() -> F) -> Vec<f64> {
    let mut times = Vec::with_capacity(SINGLE);
    for _ in 0..SINGLE {
        let began = Instant::now();
        work().await;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    times
}

fn run(client: &str, part: &str, address: &str, value_bytes: usize) -> Measured {
    let own = std::env::current_exe().expect("our own path");
    let done = Command::new(own).args([address, client, part, &value_bytes.to_string()]).output();
    let done = done.expect("it starts");
    let said = String::from_utf8_lossy(&done.stdout);
    let figures: Vec<f64> = said.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    let [rate, memory_mb, p99_ms] = figures[..] else {
        panic!("{client} {part}: {said}{}", String::from_utf8_lossy(&done.stderr));
    };
    Measured { rate, memory_mb, p99_ms }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

fn compare(address: &str) {
    println!("{:<24} {:>14} {:>14} {:>7}", "", "ottla-client", "rdkafka", "ratio");
    let print = |what: String, ours: Vec<f64>, theirs: Vec<f64>| {
        let ratio = median(ours.iter().zip(&theirs).map(|(a, b)| a / b).collect());
        println!("{what:<24} {:>14.2} {:>14.2} {ratio:>7.2}", median(ours), median(theirs));
    };
    for (part, sizes) in
        [("produce", &[100, 1_000][..]), ("consume", &[100, 1_000]), ("single", &[100, 1_000])]
    {
        for bytes in sizes {
            let (mut ours, mut theirs) = (Vec::new(), Vec::new());
            for round in 0..ROUNDS {
                let mut run_ours = || ours.push(run("ottla", part, address, *bytes));
                let mut run_theirs = || theirs.push(run("rdkafka", part, address, *bytes));
                if round.is_multiple_of(2) {
                    run_ours();
                    run_theirs();
                } else {
                    run_theirs();
                    run_ours();
                }
            }
            let all = |of: &[Measured], figure: fn(&Measured) -> f64| of.iter().map(figure).collect();
            let name = format!("{part}, {bytes} bytes");
            if part == "single" {
                print(format!("{name}: p99, ms"), all(&ours, |m| m.p99_ms), all(&theirs, |m| m.p99_ms));
            } else {
                print(format!("{name}: 1/CPU s"), all(&ours, |m| m.rate), all(&theirs, |m| m.rate));
                print(format!("{name}: MB"), all(&ours, |m| m.memory_mb), all(&theirs, |m| m.memory_mb));
            }
        }
    }
    let idle = |client| vec![run(client, "idle", address, 100).rate];
    print("idle: wake-ups a second".into(), idle("ottla"), idle("rdkafka"));
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [address, rest @ ..] = &arguments[..] else {
        eprintln!("usage: ottla-beside HOST:PORT");
        std::process::exit(2);
    };
    let [client, part, bytes] = rest else {
        ottla::prepare(address).await;
        compare(address);
        return;
    };
    let work = Work { address, value_bytes: bytes.parse().expect("a size") };
    match (client.as_str(), part.as_str()) {
        ("ottla", "produce") => ottla::produce(work).await,
        ("ottla", "consume") => ottla::consume(work).await,
        ("ottla", "idle") => ottla::idle(work).await,
        ("ottla", _) => ottla::single(work).await,
        (_, "produce") => peer::produce(work),
        (_, "consume") => peer::consume(work),
        (_, "idle") => peer::idle(work).await,
        _ => peer::single(work).await,
    }
}
