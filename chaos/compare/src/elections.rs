//! How long three nodes take to elect a controller after `kill -9` of the active one.

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use ottla_harness::{Server, wait_for};
use rustix::process::Signal;

use crate::{
    deployment::{Deployment, data_of},
    report::Report,
};

const KILLS: usize = 100;
const POLL: Duration = Duration::from_millis(2);

pub(crate) fn load(all: impl Iterator<Item = Deployment>, report: &Report) {
    let times: Vec<Vec<f64>> = all.map(measure).collect();
    let row = |figure: &str, of: fn(&Vec<f64>) -> f64| {
        report.row_of_ottla(&format!("{KILLS} elections of a controller: {figure}"), times.iter().map(of));
    };
    row("p50 in ms", |ms| ms[KILLS / 2]);
    row("the longest in ms", |ms| ms[KILLS - 1]);
    row("those over a second", |ms| ms.iter().filter(|ms| **ms > 1e3).count() as f64);
}

/// Returns the sorted milliseconds from each kill until both other nodes have a record of the new controller.
fn measure(mut deployment: Deployment) -> Vec<f64> {
    let mut elect = || {
        let leader = wait_for("the nodes to catch up", || settled_leader(&deployment));
        let others = Vec::from_iter((0..3).filter(|at| *at != leader).map(|at| &deployment.nodes[at]));
        let before = Vec::from_iter(others.iter().map(|node| metadata_bytes(node)));
        let began = Instant::now();
        deployment.nodes[leader].signal(Signal::KILL);
        while others.iter().zip(&before).any(|(node, before)| metadata_bytes(node) == *before) {
            assert!(began.elapsed().as_secs() < 60, "no controller is elected");
            thread::sleep(POLL);
        }
        let ms = began.elapsed().as_secs_f64() * 1e3;
        deployment.restart(leader);
        ms
    };
    let mut ms = Vec::from_iter((0..KILLS).map(|_| elect()));
    ms.sort_by(f64::total_cmp);
    ms
}

/// The index of the active controller, if all nodes have the same metadata log and it is quiet.
fn settled_leader(deployment: &Deployment) -> Option<usize> {
    let sizes = || Vec::from_iter(deployment.nodes.iter().map(metadata_bytes));
    let before = sizes();
    let leader = deployment.json(&["quorum"])?["leader"].as_u64()?;
    thread::sleep(50 * POLL);
    let is_quiet = sizes() == before && before.iter().all(|bytes| *bytes == before[0]);
    is_quiet.then_some(leader as usize - 1)
}

fn metadata_bytes(node: &Server) -> u64 {
    let files = fs::read_dir(data_of(node).join("__cluster_metadata-0")).into_iter().flatten().flatten();
    let segments = files.filter(|file| file.path().extension().is_some_and(|ending| ending == "log"));
    segments.flat_map(|file| file.metadata()).map(|found| found.len()).sum()
}
