//! One node with 100,000 partitions: what they cost when idle, and a restart after `kill -9`. Kafka is left out, because it
//! needs several file descriptors and memory maps for each partition.

use std::{
    net::TcpStream,
    thread,
    time::{Duration, Instant},
};

use ottla_harness::{batch, produce_each, wait_for};
use rustix::process::Signal;

use crate::{
    deployment::{Deployment, Flushing},
    partitions::ask_all,
    report::Report,
};

const PARTITIONS: i32 = 100_000;
/// The most that one request may create.
const CREATED_AT_ONCE: i32 = 10_000;
const WRITTEN_AT_ONCE: i32 = 1_000;
const IDLE: Duration = Duration::from_secs(10);

pub(crate) fn load(all: impl Iterator<Item = Deployment>, report: &Report) {
    let results: Vec<[f64; 4]> = all.map(measure).collect();
    let figures = [
        "cores 10 s after the last write",
        "resident MB",
        "seconds from a restart to the first acknowledgement",
        "seconds until all acknowledge",
    ];
    for (at, figure) in figures.into_iter().enumerate() {
        report
            .row_of_ottla(&format!("100,000 partitions: {figure}"), results.iter().map(|result| result[at]));
    }
}

/// Writes a record to each of the partitions, and retries until all have acknowledged one.
fn write(deployment: &Deployment, from: i32, count: i32) {
    let mut stream = wait_for("the node to listen", || TcpStream::connect(&deployment.nodes[0].address).ok());
    let request = produce_each(from..from + count, &batch(100, 0).0);
    wait_for("an acknowledgement", || ask_all(&mut stream, &request, count as usize).then_some(()));
}

fn write_all(deployment: &Deployment) {
    (0..PARTITIONS)
        .step_by(WRITTEN_AT_ONCE as usize)
        .for_each(|from| write(deployment, from, WRITTEN_AT_ONCE));
}

fn measure(mut deployment: Deployment) -> [f64; 4] {
    deployment.create_topic(1, Flushing::Synced);
    for count in (CREATED_AT_ONCE..=PARTITIONS).step_by(CREATED_AT_ONCE as usize) {
        deployment.topic(&["alter", "bench", "--partitions", &count.to_string()]);
    }
    write_all(&deployment);
    thread::sleep(IDLE);
    let cores = deployment.cost(|| thread::sleep(IDLE)) / IDLE.as_secs_f64();
    let resident_mb = deployment.nodes[0].resident_bytes() as f64 / 1e6;
    deployment.nodes[0].signal(Signal::KILL);
    let began = Instant::now();
    deployment.restart(0);
    write(&deployment, PARTITIONS - 1, 1);
    let first = began.elapsed();
    write_all(&deployment);
    [cores, resident_mb, first.as_secs_f64(), began.elapsed().as_secs_f64()]
}
