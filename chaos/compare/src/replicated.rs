//! The figures of three nodes, with three replicas and `acks=all`.

use std::{fs::File, io::Write};

use ottla_harness::{ask, assert_accepted, batch, directory, load::send, produce};

use crate::{
    Options, Part,
    deployment::{Deployment, Flushing},
    latency::of_calls,
    real_client,
    report::Report,
};

pub(crate) fn load(options: &Options, all: Vec<Deployment>, lines: &[&[u8]], report: &mut Report) {
    if options.has(Part::Replicate) {
        replicate(options, &all, Flushing::PageCache, report);
    }
    if options.has(Part::Lines) {
        carry_lines(options, &all, lines, Flushing::PageCache, report);
    }
    if options.has(Part::Defaults) {
        replicate(options, &all, Flushing::Default, report);
        carry_lines(options, &all, lines, Flushing::Default, report);
    }
    if options.has(Part::Latency) {
        synced_latency(options, &all, report);
    }
    if options.has(Part::Failover) {
        let longest = all.into_iter().map(|mut deployment| {
            deployment.create_topic(real_client::PARTITIONS, Flushing::PageCache);
            // Kafka waits for the same session timeout each time.
            let kills = if deployment.is_kafka() { 2 } else { 10 };
            let waits: Vec<f64> = (0..kills).map(|_| real_client::failover(&mut deployment)).collect();
            eprintln!("longest wait after each kill, in seconds: {waits:.3?}");
            vec![waits.into_iter().fold(0.0, f64::max)]
        });
        report.row("three nodes: longest wait in s after kill -9 of a leader", longest, Vec::new());
    }
}

fn label(flushing: Flushing) -> &'static str {
    if flushing == Flushing::Default { "three nodes, default flushing" } else { "three nodes" }
}

fn replicate(options: &Options, all: &[Deployment], flushing: Flushing, report: &mut Report) {
    let request = produce(0, &batch(1_000, 1_000_000).0);
    let count = 250;
    let costs = options.in_rounds(all, |deployment| {
        let leader = deployment.create_topic(1, flushing);
        let cost = deployment.cost(|| send(leader, &request, count, 1, 5));
        deployment.delete_topic();
        cost * 1e9 / (count as f64 * request.len() as f64)
    });
    report.row(&format!("{}: CPU s of all per GB produced", label(flushing)), costs, Vec::new());
}

fn carry_lines(
    options: &Options,
    all: &[Deployment],
    lines: &[&[u8]],
    flushing: Flushing,
    report: &mut Report,
) {
    let costs = options.in_rounds(all, |deployment| {
        deployment.create_topic(real_client::PARTITIONS, flushing);
        let cost = deployment.cost(|| real_client::carry(&deployment.bootstrap(), lines));
        deployment.delete_topic();
        cost
    });
    let name = format!("{}: CPU s for {} lines in and out, librdkafka", label(flushing), lines.len());
    report.row(&name, costs, Vec::new());
}

/// One record of 1 KB at a time, synced on every replica before its acknowledgement. The plain loop appends and syncs once.
fn synced_latency(options: &Options, all: &[Deployment], report: &mut Report) {
    let (request, dir, mut syncs) = (produce(0, &batch(1_000, 0).0), directory(), Vec::new());
    let mut file = File::create(dir.path().join("synced")).expect("the directory is writable");
    let results = options.in_rounds(all, |deployment| {
        let mut stream = deployment.create_topic(1, Flushing::Synced).connect();
        let result = of_calls(500, || assert_accepted(&ask(&mut stream, &request)));
        deployment.delete_topic();
        if !deployment.is_kafka() {
            syncs.push(of_calls(500, || {
                file.write_all(&request).and_then(|()| file.sync_data()).expect("the disk works")
            }));
        }
        result
    });
    for (at, name) in ["p50", "p99"].into_iter().enumerate() {
        let of = |rounds: &Vec<[f64; 2]>| rounds.iter().map(|round| round[at]).collect();
        report.row(
            &format!("three nodes: {name} in ms of a synced write"),
            results.iter().map(of),
            of(&syncs),
        );
    }
}
