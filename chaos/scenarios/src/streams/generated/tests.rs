//! Runs the plans in the simulator, and compares their output with the batch computation.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::Duration,
};

use ottla_sim::World;
use ottla_streams::Windowed;
use parking_lot::Mutex;

use super::{
    batch::{self, Batch},
    features::{At, FEATURES},
    generator::generate,
    plan::{Operator, Plan},
    shrink::shrink,
    topology::{self, input_topic, output_topic},
};
use crate::streams::{Conditions, Simulation, simulate};

/// The number of seeds in the deep run. So many reach every feature.
const SEEDS: u64 = 60;
const FAULTS_LAST: Duration = Duration::from_secs(10);

fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{name} must be a number")))
}

/// The partition that librdkafka chooses by default: the key's CRC-32 modulo the count.
fn librdkafka_partition(key: &[u8], partitions: usize) -> i32 {
    let shift = |crc: u32, _| (crc >> 1) ^ if crc & 1 == 1 { 0xedb8_8320 } else { 0 };
    let crc = !key.iter().fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift));
    (crc as usize % partitions) as i32
}

fn simulation(plan: &Plan, world: &World) -> Result<Simulation, String> {
    let (conditions, used) = (plan.conditions, plan.used());
    let topology =
        topology::build(plan, world).map_err(|error| format!("the topology is refused: {error}"))?;
    let mut simulation =
        Simulation::new(&topology).partitions(conditions.partitions).instances(conditions.instances);
    simulation = match (conditions.has_faults, conditions.is_live) {
        (true, _) => simulation.faults_last(FAULTS_LAST),
        (false, true) => simulation.without_faults().faults_last(Duration::from_secs(5)),
        (false, false) => simulation.without_faults(),
    };
    if conditions.is_crc32 {
        simulation = simulation.partitioner(librdkafka_partition);
    }
    if conditions.closes_when_idle {
        simulation =
            simulation.configure(|config| config.close_windows_when_idle = Some(Duration::from_secs(1)));
    }
    for input in plan.input.iter().filter(|input| used.contains(&input.source)) {
        let (topic, record) =
            (input_topic(input.source, input.topic), [(input.key, input.value, input.time)]);
        let is_early = plan.nodes[input.source].operator == Operator::Table { is_early: true };
        simulation = if conditions.is_live && !is_early {
            simulation.input(&topic, record)
        } else {
            simulation.preloaded(&topic, record)
        };
    }
    let results = batch::compute(plan);
    Ok(plan
        .outputs
        .iter()
        .fold(simulation, |simulation, id| expect(simulation, &output_topic(*id), &results[*id])))
}

fn expect(simulation: Simulation, topic: &str, result: &Batch) -> Simulation {
    let rows = match result {
        Batch::Stream(records) => {
            return simulation.expect_records(topic, records.iter().map(|record| (record.key, record.value)));
        }
        Batch::Table(rows) => rows,
    };
    let windows =
        Vec::from_iter(rows.iter().filter_map(|(&(key, span), value)| {
            span.map(|(start, end)| (Windowed { key, start, end }, *value))
        }));
    if windows.is_empty() {
        simulation.expect_table(topic, rows.iter().map(|((key, _), value)| (*key, *value)))
    } else {
        simulation.expect_table(topic, windows)
    }
}

fn check(plan: &Plan) -> Result<(), String> {
    let plan = plan.clone();
    let faults_last = plan.conditions.has_faults.then_some(FAULTS_LAST);
    let conditions = Conditions { instances: plan.conditions.instances, faults_last };
    simulate(plan.seed, &conditions, move |run| simulation(&plan, run.world())).result.map(drop)
}

/// Runs a seed, and describes its failure.
fn failure(seed: u64) -> Option<String> {
    let mut plan = generate(seed);
    let mut why = check(&plan).err()?;
    if setting("TOPOLOGIES_SHRINK") == Some(1) {
        // A smaller plan can be invalid, which must not pass for the same failure.
        let kind = |why: &str| ["differs from", "STUCK", "PROCESS FAILED"].map(|words| why.contains(words));
        plan = shrink(plan, |plan| check(plan).is_err_and(|other| kind(&other) == kind(&why)));
        why = check(&plan).expect_err("a plan fails the same way each time");
    }
    Some(format!("seed {seed}: {why}\n{plan}"))
}

#[test]
fn topologies_equal_the_batch_computation() {
    let from = setting("TOPOLOGIES_FROM").unwrap_or(0);
    let count = setting("TOPOLOGIES").unwrap_or(ottla_harness::by_depth(12, SEEDS));
    let (next, failed) = (AtomicU64::new(from), Mutex::new(Vec::new()));
    let work = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        for seed in seeds.take_while(|seed| *seed < from + count) {
            if let Some(failure) = failure(seed) {
                println!("{failure}");
                failed.lock().push(seed);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let mut failed = failed.into_inner();
    failed.sort_unstable();
    assert!(failed.is_empty(), "{} of {count} seeds fail: {failed:?}", failed.len());
}

#[test]
fn the_first_seeds_reach_every_feature() {
    let mut missing = FEATURES.to_vec();
    for plan in (0..SEEDS).map(generate) {
        // A node without a result shows little.
        for (id, result) in batch::compute(&plan).iter().enumerate() {
            if !result.is_empty() {
                missing.retain(|(_, is_at)| !is_at(At(&plan, id)));
            }
        }
    }
    assert_eq!(Vec::from_iter(missing.iter().map(|(name, _)| *name)), [""; 0], "no plan has these features");
}
