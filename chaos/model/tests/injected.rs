//! The models pass on the production code, and find injected bugs. Failpoints are global, so each test holds their lock.

use ottla_chaos_model::{ALL, Bounds, End, Report, SCHEDULE_STEPS, find_in, models_for, named, replay};

/// Each bug with the model and the bounds that find it, and the property that it violates first.
const BUGS: &[(&str, &str, &str, &str)] = &[
    ("raft/votes-before-disk", "raft", "elections=1 crashes=1 slow_writes=1", "RAFT-2"),
    ("raft/needs-no-majority", "raft", "", "RAFT"),
    ("raft/commits-alone", "raft", "", "RAFT-9"),
    ("raft/counts-own-unsynced-log", "raft", "", "RAFT-9"),
    ("raft/checks-no-quorum", "raft", "", "RAFT-8"),
    ("controller/elects-anybody", "controller", "", "REPL-6"),
    ("controller/trusts-doubted", "controller", "", "REPL-6"),
    ("controller/trusts-other-disks", "controller", "", "REPL-6"),
    ("controller/keeps-eligible", "controller", "", "REPL-6"),
    ("controller/knows-no-eligible", "controller", "restarts=0", "NO LEADER"),
    ("controller/completes-moves-early", "controller", "replicas=2 reassignments=1", "REASSIGNMENT"),
    ("controller/takes-stale-proposals", "controller", "", "STALE PROPOSAL"),
    ("controller/adds-earlier-lives", "controller", "", "STALE PROPOSAL"),
    ("controller/adds-fenced", "controller", "", "ISR-2"),
    (
        "controller/refusal-keeps-the-epoch",
        "replicas",
        "replicas=2 min_in_sync=1 fences=2 delays=1 restarts=0",
        "REPL-6",
    ),
    ("replica/one-copy-is-enough", "replicas", "", "REPL-6"),
    ("replica/commits-with-too-few", "replicas", "replicas=2", "REPL-6"),
    ("replica/proposed-do-not-count", "replicas", "replicas=2 min_in_sync=1", "REPL-6"),
    ("replica/follower-end-never-falls", "replicas", "replicas=2 min_in_sync=1 restarts=1", "REPL-6"),
    ("replica/joins-below-epoch", "replicas", "fences=2 restarts=0", "REPL-6"),
    ("group/keeps-its-generation", "classic-group", "", "TWO OWNERS"),
    ("group/commits-of-anybody", "consumer-group", "restarts=0 losses=0 reloads=0", "ZOMBIE"),
    ("group/static-rejoin-is-not-stored", "classic-group", "classic=1 static=1 restarts=1", "NOT STORED"),
    ("group/waits-for-nobody", "consumer-group", "", "ASSERTION: GROUP-1"),
    ("group/load-frees-revoking-partitions", "consumer-group", "restarts=0 losses=0", "TWO OWNERS"),
    ("group/commits-aborted-offsets", "offsets", "", "OFFSET"),
    ("group/first-open-offset-is-stable", "offsets", "", "UNSTABLE OFFSET"),
    ("transaction/aborts-without-fencing", "transactions", "", "TORN"),
    ("transaction/believes-any-epoch", "transactions", "delays=0", "ZOMBIE"),
    ("transaction/begins-before-the-end", "transactions", "", "TORN"),
    ("transaction/verifies-nothing", "transactions", "", "TORN"),
    ("transaction/revives-the-replaced", "transactions", "", "ZOMBIE"),
    ("transaction/refuses-a-second-commit", "transactions-v1", "", "RETRY"),
    ("transaction/keeps-the-epoch", "transactions", "losses=0", "TORN"),
    ("transaction/forgets-what-is-prepared", "transactions", "", "STUCK"),
    ("transaction/no-timeout-after-loading", "transactions", "", "STUCK"),
    ("share/answers-before-stored", "queue", "", "NOT STORED"),
    ("share/acquires-while-storing", "queue", "", "TWICE"),
    ("share/close-takes-count-back", "queue", "", "NOT STORED"),
    ("share/holes-lost-by-load", "queue", "", "LOST"),
    ("share/archiving-not-resumed", "queue", "", "DEAD LETTER"),
    ("share/lock-lost-during-write", "queue", "", "ASSERTION: QUEUE-2"),
    ("share/delivers-aborted", "queue", "batch=1 aborted=1", "ABORTED"),
    ("share/order-continues-before-stored", "queue", "keys=1", "KEY ORDER"),
    ("share/order-skips-loaded-records", "queue", "keys=1 batch=1", "KEY ORDER"),
    ("share/order-forgets-next-record", "queue", "keys=1", "STUCK"),
    ("share/order-unblocked-by-load", "queue", "keys=1 blocks=1", "TWICE"),
    ("share/write-moves-epoch", "queue", "", "ZOMBIE"),
];

fn exhaust(model: &str, bounds: &str, states_max: u32) -> Result<Report, String> {
    named(model)?.exhaust(&bounds.split_whitespace().collect::<Vec<_>>(), states_max, &mut || false)
}

#[test]
fn each_bug_has_a_counterexample_that_needs_it() {
    let mut wrong = Vec::new();
    for (bug, model, bounds, property) in BUGS {
        let _alone = fail::FailScenario::setup();
        ottla_core::planted::enable(bug).unwrap();
        let report = exhaust(model, bounds, 100_000).unwrap();
        let End::Violation(found) = &report.end else {
            wrong.push(format!("{bug} is not found: {:?} after {} states", report.end, report.states));
            continue;
        };
        println!("{bug}: {} states, {} steps: {}", report.states, found.steps.len(), found.violation);
        let text = found.to_string();
        if !found.violation.starts_with(*property) {
            wrong.push(format!("{bug} violates another property than {property}:\n{text}"));
        }
        if replay(&text).map(|again| again.end).as_ref() != Ok(&report.end) {
            wrong.push(format!("{bug} does not replay:\n{text}"));
        }
        fail::remove(*bug);
        if replay(&text).is_ok_and(|again| again.end != End::Passed) {
            wrong.push(format!("the counterexample of {bug} fails without it:\n{text}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[test]
fn the_name_of_a_bug_selects_its_models() {
    for (bug, model, ..) in BUGS {
        assert!(models_for(bug).iter().any(|selected| selected.name == *model), "{bug} needs {model}");
    }
    assert_eq!(find_in(&models_for("journal/replays-nothing"), &mut || false), Ok(None));
}

#[test]
fn random_schedules_pass_and_reach_every_probe() {
    let _alone = fail::FailScenario::setup();
    let mut wrong = Vec::new();
    for model in ALL {
        // Few schedules crash a node during a slow write.
        let seeds = if model.name == "raft" { 500 } else { 60 };
        let report = model.sample(&[], 1..=seeds, SCHEDULE_STEPS, &mut || false).unwrap();
        if let End::Violation(found) = &report.end {
            wrong.push(found.to_string());
        }
        let missed = report.probes.iter().filter(|(_, count)| *count == 0);
        wrong.extend(missed.map(|(probe, _)| format!("{} never reaches: {probe}", model.name)));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[test]
fn small_bounds_are_covered_completely() {
    let _alone = fail::FailScenario::setup();
    for (model, bounds) in [
        ("raft", "elections=1"),
        ("controller", "restarts=1"),
        ("replicas", "replicas=2 min_in_sync=1 delays=1 restarts=0"),
        ("classic-group", "ticks=1"),
        ("consumer-group", "ticks=1 restarts=0 losses=0"),
        // The group changes its protocol just after a reload, when the last consumer leaves or times out.
        ("consumer-group", "classic=1 consumers=1 partitions=1 ticks=0 losses=0"),
        ("consumer-group", "classic=1 consumers=1 partitions=1 ticks=2 losses=0 restarts=0"),
        ("offsets", "producers=2 commits=3"),
        ("transactions", "transactions=1 recoveries=0 losses=0"),
        ("transactions-v1", "transactions=1 recoveries=0"),
        ("queue", "members=1 records=2"),
    ] {
        let report = exhaust(model, bounds, 100_000).unwrap();
        println!("{model}: {} states", report.states);
        assert_eq!(report.end, End::Complete, "{model}");
    }
}

#[test]
fn the_default_search_switches_no_operation_off() {
    let _alone = fail::FailScenario::setup();
    for model in ALL {
        let report = model.exhaust(&[], 1, &mut || false).unwrap();
        let values =
            Vec::from_iter(report.earlier_bounds.iter().chain(&report.bounds).flat_map(Bounds::iter));
        for bound in model.bounds.iter().filter(|bound| bound.random.1 > 0) {
            let is_on = values.iter().any(|(name, value)| *name == bound.name && *value > 0);
            assert!(is_on, "{} of {}", bound.name, model.name);
        }
    }
}

#[test]
fn a_search_that_ends_early_is_not_complete() {
    let _alone = fail::FailScenario::setup();
    let states = |states_max| exhaust("offsets", "producers=1 commits=2", states_max).unwrap();
    let all = states(u32::MAX).states as u32;
    assert_eq!((states(all).end, states(all - 1).end), (End::Complete, End::StateLimit));
    assert_eq!(named("offsets").unwrap().exhaust(&[], u32::MAX, &mut || true).unwrap().end, End::Stopped);
    let (raft, mut checks) = (named("raft").unwrap(), 0..1);
    let stopped = raft.exhaust(&[], u32::MAX, &mut || checks.next().is_none()).unwrap();
    assert!(stopped.skipped_passes > 0 && stopped.depth == 0, "{stopped:?}");
}

#[test]
fn a_bug_is_found_without_bounds_and_shrunk() {
    let _alone = fail::FailScenario::setup();
    ottla_core::planted::enable("raft/elects-shorter-logs").unwrap();
    let (models, mut checks) = (models_for("raft/elects-shorter-logs"), 0..2_000);
    let found =
        find_in(&models, &mut || checks.next().is_none()).unwrap().expect("random schedules of Raft find it");
    assert!(found.property().starts_with("RAFT") && found.steps.len() < 80, "{found}");
    let End::Violation(again) = replay(&found.to_string()).unwrap().end else { panic!("it passes: {found}") };
    assert_eq!((again.steps, again.violation), (found.steps, found.violation));
}
