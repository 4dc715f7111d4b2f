//! The figures of a single node.

use std::{thread, time::Duration};

use ottla_core::record::{BatchBuilder, Codec};
use ottla_harness::{
    Server, batch, fetch,
    load::{CONNECTIONS, fetch_cost, send},
    plain, produce,
};

use crate::{
    Options, Part,
    deployment::{Deployment, Flushing, data_of},
    report::Report,
};

/// The bytes that a round produces, and a quarter of those that it fetches.
const ROUND_BYTES: usize = 500_000_000;
const MEGABYTE: usize = 1_000_000;
/// The batches in each response to a fetch.
const BATCHES: usize = 16;

pub(crate) fn load(options: &Options, all: &[Deployment], report: &mut Report) {
    if options.has(Part::Fetch) {
        fetched(options, all, report);
        fetched_on_arrival(options, all, report);
    }
    if !options.has(Part::Produce) {
        return;
    }
    for (name, record_bytes, batch_bytes) in [
        ("1 MB requests", 1_000, MEGABYTE),
        ("64 KiB requests", 1_000, 64 * 1024),
        ("100-byte records", 100, MEGABYTE / 2),
    ] {
        let request = produce(0, &batch(record_bytes, batch_bytes).0);
        let count = ROUND_BYTES / request.len() / CONNECTIONS;
        let scale = 1e9 / (count * request.len() * CONNECTIONS) as f64;
        let load = Produce { request, count, connections: CONNECTIONS, window: 5, scale };
        load.measure(&format!("CPU s per GB produced, {name}"), options, all, report);
    }
    let (request, count, connections) = (produce(0, &batch(100, 0).0), 16_000, 8);
    let load = Produce { request, count, connections, window: 64, scale: 1e6 / (count * connections) as f64 };
    load.measure("CPU µs per request of one record, 8 pipelined connections", options, all, report);
}

/// The cost of validating and storing compressed batches of lines, for each GB before compression.
pub(crate) fn codecs(options: &Options, all: &[Deployment], lines: &[&[u8]], report: &mut Report) {
    for codec in Codec::ALL.into_iter().filter(|codec| *codec != Codec::None) {
        for (size, bytes) in [("16 kB", 16_000), ("500 kB", MEGABYTE / 2)] {
            let (mut builder, mut lines) = (BatchBuilder::new(codec), lines.iter().cycle());
            while builder.size() < bytes {
                builder.push(-1, None, lines.next().copied(), &[]);
            }
            let (plain, count) = (builder.size(), ROUND_BYTES / builder.size() / CONNECTIONS);
            let (request, scale) = (produce(0, &builder.build()), 1e9 / (count * plain * CONNECTIONS) as f64);
            let load = Produce { request, count, connections: CONNECTIONS, window: 5, scale };
            load.measure(
                &format!("CPU s per GB of lines, {} batches of {size}", codec.name()),
                options,
                all,
                report,
            );
        }
    }
}

/// One request, sent `count` times on each connection with at most `window` in flight.
struct Produce {
    request: Vec<u8>,
    count: usize,
    connections: usize,
    window: usize,
    /// Turns the CPU seconds of a round into the figure.
    scale: f64,
}

impl Produce {
    fn cost(&self, server: &Server) -> f64 {
        let before = server.cpu();
        send(server, &self.request, self.count as u64, self.connections, self.window);
        (server.cpu() - before) * self.scale
    }

    fn measure(&self, name: &str, options: &Options, all: &[Deployment], report: &mut Report) {
        let mut plains = Vec::new();
        let costs = options.in_rounds(all, |deployment| {
            let cost = self.cost(deployment.create_topic(self.connections as i32, Flushing::PageCache));
            deployment.delete_topic();
            if !deployment.is_kafka() {
                plains.push(self.cost(&plain::writer(self.request.len())));
            }
            cost
        });
        report.row(name, costs, plains);
    }
}

/// The cost of older records from the page cache.
fn fetched(options: &Options, all: &[Deployment], report: &mut Report) {
    const POSITIONS: u64 = 100;
    let (batch, records) = batch(1_000, MEGABYTE / BATCHES);
    for deployment in all {
        let leader = deployment.create_topic(CONNECTIONS as i32, Flushing::PageCache);
        send(leader, &produce(0, &batch), POSITIONS * BATCHES as u64, CONNECTIONS, 5);
    }
    let (bytes, count) = (BATCHES * batch.len(), (4 * ROUND_BYTES / MEGABYTE / CONNECTIONS) as u64);
    let request = |partition, n| {
        fetch(partition, 1 + (n % POSITIONS) as i64 * (BATCHES * records) as i64, bytes as i32)
    };
    let mut plains = Vec::new();
    let costs = options.in_rounds(all, |deployment| {
        let node = &deployment.nodes[0];
        if !deployment.is_kafka() {
            let sender = plain::sender(bytes, bytes, &data_of(node));
            plains.push(fetch_cost(&sender, &|_, _| vec![0; plain::REQUEST_BYTES], count));
        }
        fetch_cost(node, &request, count)
    });
    all.iter().for_each(Deployment::delete_topic);
    report.row("CPU s per GB fetched, 1 MB responses", costs, plains);
}

/// The same for consumers that keep up: each batch is read within a second of its arrival.
fn fetched_on_arrival(options: &Options, all: &[Deployment], report: &mut Report) {
    const POSITIONS: u64 = 8;
    const STEPS: u64 = 10;
    let (batch, records) = batch(1_000, MEGABYTE / BATCHES);
    let (bytes, count) = (BATCHES * batch.len(), (4 * ROUND_BYTES / MEGABYTE / CONNECTIONS) as u64 / STEPS);
    let mut plains = Vec::new();
    let costs = options.in_rounds(all, |deployment| {
        let node = deployment.create_topic(CONNECTIONS as i32, Flushing::PageCache);
        let step = |step| {
            send(node, &produce(0, &batch), POSITIONS * BATCHES as u64, CONNECTIONS, 5);
            let offset = |n| 1 + (step * POSITIONS + n % POSITIONS) as i64 * (BATCHES * records) as i64;
            let cost = fetch_cost(node, &|partition, n| fetch(partition, offset(n), bytes as i32), count);
            // Only now does the plain loop go round the same bytes, and so has the same help from the CPU's cache.
            if step == 0 && !deployment.is_kafka() {
                let sender = plain::sender(bytes, bytes, &data_of(node));
                plains.push(fetch_cost(&sender, &|_, _| vec![0; plain::REQUEST_BYTES], STEPS * count));
            }
            cost
        };
        let cost = (0..STEPS).map(step).sum::<f64>() / STEPS as f64;
        deployment.delete_topic();
        cost
    });
    report.row("CPU s per GB fetched by a consumer that keeps up", costs, plains);
}

pub(crate) fn idle(all: &[Deployment], report: &mut Report) {
    let nodes: Vec<&Server> =
        all.iter().map(|deployment| deployment.create_topic(1_000, Flushing::PageCache)).collect();
    // Both products write a checkpoint within a minute after the last record.
    thread::sleep(Duration::from_secs(70));
    let before: Vec<u64> = nodes.iter().map(|node| node.switches()).collect();
    thread::sleep(Duration::from_secs(60));
    let switches =
        nodes.iter().zip(before).map(|(node, before)| vec![node.switches().saturating_sub(before) as f64]);
    report.row("context switches a minute, idle with 1,000 partitions", switches, Vec::new());
    let memory = nodes.iter().map(|node| vec![node.resident_bytes() as f64 / 1e6]);
    report.row("resident MB, idle with 1,000 partitions", memory, Vec::new());
}
