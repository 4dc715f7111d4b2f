//! Simulated clusters under faults: what was acknowledged is there, and in every moment what must hold does.

use ottla_chaos::Plan;

use crate::run;

#[test]
fn who_is_too_far_behind_takes_a_snapshot() {
    let verdict = run(&Plan::cluster(91_304), 1_000_000);
    let taken = verdict.trace.iter().filter(|line| line.contains("installed metadata snapshot")).count();
    assert!(0 < taken && verdict.violation.is_none(), "{taken} {:?}", verdict.violation);
}

#[test]
fn a_seed_gives_one_run() {
    let plan = Plan::cluster(3);
    let (first, again) = (run(&plan, 0), run(&plan, 0));
    assert_eq!((first.trace_hash, first.events), (again.trace_hash, again.events));
}
