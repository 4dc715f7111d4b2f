//! A steady load on three nodes, each of which is limited to a cloud volume's default. Kafka is left out: a cgroup of version 1 does
//! not limit the kernel's writeback, on which it relies.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use ottla_harness::directory;

use crate::{
    Options,
    cgroup::{Limit, WRITE_BYTES, WRITES, device_writes},
    client::{Client, RECORD_BYTES},
    deployment::{Deployment, Flushing, Product},
    machine::Cores,
    partitions::SETTLE,
    report::Report,
};

/// Each load's MB a second, its partitions, and whether the nodes are limited.
const LOADS: [(usize, i32, bool); 5] =
    [(20, 1, true), (20, 1_000, true), (2, 5_000, true), (2, 1, false), (2, 1_000, false)];
/// A tenth of the partitions roll within five minutes, at even intervals. Their old segments are deleted a minute later.
const TOPIC: [&str; 3] = ["segment.ms=3000000", "segment.jitter.ms=3000000", "retention.ms=60000"];
const PROBE_PAUSE: Duration = Duration::from_millis(50);

const FIGURES: [&str; 8] = [
    "p50 in ms",
    "p99 in ms",
    "p99.9 in ms",
    "the probe's slowest sync in ms",
    "device writes a second, for a node",
    "device bytes for each byte stored",
    "the brokers' cores",
    "idle % of the machine",
];

pub(crate) fn load(options: &Options, client: &Client, ottlas: &[Product], tool: &Path, report: &Report) {
    for (mb_per_s, partitions, is_limited) in
        options.loads.iter().map(|number| LOADS[usize::from(number - 1)])
    {
        let name = format!(
            "{mb_per_s} MB/s, {partitions} partitions, {}",
            if is_limited { "volume" } else { "local" }
        );
        // One partition has no slow cycle.
        let seconds = if partitions == 1 { options.seconds / 3 } else { options.seconds };
        let run = |product| {
            let deployment = Deployment::start(product, 3, tool, None);
            deployment.create_topic_with(partitions, Flushing::Default, &TOPIC);
            thread::sleep(SETTLE);
            let limited = deployment.nodes.iter().filter(|_| is_limited);
            let limits = limited.map(|node| Limit::on(node, &[(WRITES, 3_000), (WRITE_BYTES, 125_000_000)]));
            let _limits = limits.collect::<io::Result<Vec<_>>>()?;
            measure(client, &deployment, partitions, mb_per_s * 1_000_000 / RECORD_BYTES, seconds)
        };
        match ottlas.iter().map(run).collect::<io::Result<Vec<_>>>() {
            Ok(results) => (0..).zip(FIGURES).for_each(|(at, figure)| {
                report.row_of_ottla(&format!("{name}: {figure}"), results.iter().map(|result| result[at]));
            }),
            Err(e) => eprintln!("compare: {name} is not measured: {e}. It needs root, and target/ on a disk"),
        }
    }
}

fn measure(
    client: &Client,
    to: &Deployment,
    partitions: i32,
    rate: usize,
    seconds: usize,
) -> io::Result<[f64; 8]> {
    let mut run = client.steady(to, partitions, rate, seconds, "-warm-up 5 -catch-up");
    let (cores, cpu, before) = (Cores::now(), to.total_cpu(), device_writes(&to.nodes[0])?);
    let is_done = AtomicBool::new(false);
    let probed = thread::scope(|scope| {
        let probe = scope.spawn(|| probe(&is_done));
        run.wait_for_end();
        is_done.store(true, Ordering::Relaxed);
        probe.join().expect("the probe does not panic")
    })?;
    let (idle, cpu, after) = (cores.idle_since(), to.total_cpu() - cpu, device_writes(&to.nodes[0])?);
    let [p50, p99, p999] = run.latencies();
    eprintln!(
        "the probe's worst ms of each second: {}",
        Vec::from_iter(probed.iter().map(u128::to_string)).join(" ")
    );
    let [writes, bytes] = [0, 1].map(|at| (after[at] - before[at]) / (to.nodes.len() * seconds) as f64);
    let slowest = probed.into_iter().max().unwrap_or(0) as f64;
    Ok([
        p50,
        p99,
        p999,
        slowest,
        writes,
        bytes / (rate * RECORD_BYTES) as f64,
        cpu / seconds as f64,
        100.0 * idle,
    ])
}

/// Syncs a file of its own, outside the cgroups, and returns the longest milliseconds of each second. A stall that it shares is the
/// device's or the file system's.
fn probe(is_done: &AtomicBool) -> io::Result<Vec<u128>> {
    let (dir, began, mut worst) = (directory(), Instant::now(), Vec::new());
    let file = File::create(dir.path().join("probe"))?;
    while !is_done.load(Ordering::Relaxed) {
        let (second, sent) = (began.elapsed().as_secs() as usize, Instant::now());
        file.write_all_at(&[1; 4096], 0)?;
        file.sync_data()?;
        worst.resize(second + 1, 0);
        worst[second] = sent.elapsed().as_millis().max(worst[second]);
        thread::sleep(PROBE_PAUSE);
    }
    Ok(worst)
}
