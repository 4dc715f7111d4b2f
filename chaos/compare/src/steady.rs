//! The latency from a producer to a consumer at a fixed rate, and the highest rate at which it stays low. One product runs at a time.

use std::{path::Path, thread};

use crate::{
    Options,
    client::Client,
    deployment::{Deployment, Flushing, Product},
    latency::column,
    machine::Cores,
    partitions::SETTLE,
    report::Report,
};

const RECORDS_PER_S: usize = 2_000;
/// Longer than the interval of checkpoints, together with the warm-up.
const SECONDS: usize = 70;
/// The search for the highest rate: its partitions, the seconds of each attempt, its bound on the p99, and its rates.
const RATE_PARTITIONS: i32 = 100;
const RATE_SECONDS: usize = 15;
const RATE_P99_MS: f64 = 25.0;
const RATES: [usize; 15] = [
    100, 200, 500, 1_000, 2_000, 3_000, 5_000, 7_000, 10_000, 15_000, 20_000, 30_000, 50_000, 70_000, 100_000,
];

const FIGURES: [&str; 5] =
    ["p50 in ms", "p99 in ms", "p99.9 in ms", "the brokers' cores", "read and write calls for each record"];

pub(crate) struct Load<'a>(pub(crate) &'a Client);

impl Load<'_> {
    /// Returns the [`FIGURES`] and the machine's idle share, and prints the worst latency of each second.
    fn run(&self, options: &Options, to: &Deployment, shape: Shape) -> [f64; 6] {
        let Shape { partitions, flushing, rate, seconds } = shape;
        to.create_topic(partitions, flushing);
        thread::sleep(SETTLE);
        let mut run =
            self.0.steady(to, partitions, rate, seconds, &format!("-warm-up {}", options.warm_up.max(2)));
        let (cores, cpu, calls) = (Cores::now(), to.total_cpu(), to.io_calls());
        run.wait_for_end();
        let (idle, cpu, calls) = (cores.idle_since(), to.total_cpu() - cpu, to.io_calls() - calls);
        let ms = run.latencies();
        [ms[0], ms[1], ms[2], cpu / seconds as f64, calls / (rate * seconds) as f64, idle]
    }

    /// Three nodes with each product's default flushing.
    pub(crate) fn latency(&self, options: &Options, products: &[Product], tool: &Path, report: &mut Report) {
        for &partitions in &options.partitions {
            let shape =
                Shape { partitions, flushing: Flushing::Default, rate: RECORDS_PER_S, seconds: SECONDS };
            let measure = |product| {
                let deployment = Deployment::start(product, 3, tool, None);
                vec![self.run(options, &deployment, shape)]
            };
            let results: Vec<_> = products.iter().map(measure).collect();
            let rows = FIGURES.into_iter().enumerate().map(|(at, figure)| (figure, column(&results, at)));
            report.rows_with_idle(
                &format!("steady load, {partitions} partitions"),
                rows,
                column(&results, FIGURES.len()),
            );
        }
    }

    /// Bisects [`RATES`] for each product, on one node and on three, with and without syncs.
    pub(crate) fn highest_rate(&self, options: &Options, products: &[Product], tool: &Path, report: &Report) {
        let flushings = [(Flushing::Synced, "synced"), (Flushing::PageCache, "page cache")];
        for (nodes, (flushing, label)) in
            [1, 3].into_iter().flat_map(|nodes| flushings.map(|each| (nodes, each)))
        {
            let search = |product| {
                let deployment = Deployment::start(product, nodes, tool, None);
                let holds = |&rate: &usize| {
                    let shape = Shape { partitions: RATE_PARTITIONS, flushing, rate, seconds: RATE_SECONDS };
                    let [_, p99, ..] = self.run(options, &deployment, shape);
                    deployment.delete_topic();
                    p99 < RATE_P99_MS
                };
                if deployment.is_kafka() {
                    // The first attempt decides the most, and must not meet a cold JVM.
                    holds(&RECORDS_PER_S);
                }
                RATES[..RATES.partition_point(holds)].last().map_or(0.0, |rate| *rate as f64)
            };
            let name = format!("most records/s with a p99 under {RATE_P99_MS} ms, {nodes} nodes, {label}");
            report.row_without_ratio(&name, products.iter().map(search));
        }
    }
}

#[derive(Clone, Copy)]
struct Shape {
    partitions: i32,
    flushing: Flushing,
    /// Records a second, a multiple of 100.
    rate: usize,
    seconds: usize,
}
