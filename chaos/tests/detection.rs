//! The simulator detects injected bugs. These searches take minutes, so `cargo test` leaves them to
//! `cargo test --workspace --test detection`.

use ottla_chaos::{
    Plan,
    explain::explain,
    mutants::{ALL, Mutant},
    report::report,
    run,
};

/// The first of some plans that finds a bug, and what it finds.
fn found(mutant: &Mutant, mut plans: impl Iterator<Item = Plan>) -> Option<(u64, String)> {
    // One at a time in a process.
    let scenario = fail::FailScenario::setup();
    fail::cfg(mutant.name, "return").expect("the name of a bug");
    let mut found = None;
    while found.is_none() {
        // Two seeds side by side; the lower one that finds it counts.
        let pair: Vec<Plan> = plans.by_ref().take(2).collect();
        if pair.is_empty() {
            break;
        }
        let verdicts: Vec<(u64, Option<String>)> = std::thread::scope(|scope| {
            let is_besides = |found: &String| mutant.besides.iter().any(|id| found.starts_with(id));
            let run = |plan: Plan| {
                scope.spawn(move || (plan.seed, run(&plan, 0).violation.filter(|found| !is_besides(found))))
            };
            let threads: Vec<_> = pair.into_iter().map(run).collect();
            threads.into_iter().map(|thread| thread.join().expect("a panic is a verdict")).collect()
        });
        found = verdicts.into_iter().find_map(|(seed, found)| found.map(|found| (seed, found)));
    }
    scenario.teardown();
    found
}

#[test]
fn each_is_found_within_its_seeds() {
    for mutant in ALL {
        let Some(within) = mutant.within else { continue };
        let found = found(mutant, mutant.plans.from(1).take(within));
        let (seed, violation) =
            found.unwrap_or_else(|| panic!("{} was not found in {within} seeds", mutant.name));
        println!("{}: seed {seed}: {violation}", mutant.name);
        let is_broken = mutant.breaks.iter().any(|id| violation.starts_with(id));
        assert!(is_broken, "{}: seed {seed}: {violation}", mutant.name);
    }
}

/// A follower may append an earlier leader's answer behind that of its successor (KAFKA-7786): both had more
/// than one batch to send, and the follower took the earlier answer last. Chance hardly leads there, for each
/// fetch tells the follower where it has left its leader's log. So followers fall behind here, one after the
/// other, before each election.
#[test]
fn answers_of_earlier_leaders_are_found() {
    let mutant =
        ALL.iter().find(|mutant| mutant.name == "replica/appends-of-older-epochs").expect("it is there");
    let plan = Plan::parse(include_str!("schedules/appends-of-older-epochs.ron")).expect("a plan");
    let of = |seed| Plan { seed, ..plan.clone() };
    let seeds = plan.seed..plan.seed + 500;
    let (seed, violation) = found(mutant, seeds.map(of)).expect("one of five hundred seeds finds it");
    println!("{}: seed {seed}: {violation}", mutant.name);
    assert!(mutant.breaks.iter().any(|id| violation.starts_with(id)), "seed {seed}: {violation}");
    // While no other test has put a bug back.
    let scenario = fail::FailScenario::setup();
    assert_eq!(run(&of(seed), 0).violation, None, "without the bug it holds");
    scenario.teardown();
}

/// A member that stood still sends its commit after the group has gone on without it. Few drawn plans have one that was about
/// to commit.
#[test]
fn commits_of_members_that_stood_still_are_found() {
    let mutant = ALL.iter().find(|mutant| mutant.name == "group/commits-of-anybody").expect("it is there");
    let plan = Plan::parse(include_str!("schedules/commits-of-anybody.ron")).expect("a plan");
    let of = |seed| Plan { seed, ..plan.clone() };
    let (seed, violation) = found(mutant, (1..=40).map(of)).expect("one of forty seeds finds it");
    println!("{}: seed {seed}: {violation}", mutant.name);
    assert!(mutant.breaks.iter().any(|id| violation.starts_with(id)), "seed {seed}: {violation}");
}

#[test]
fn the_guilty_step_is_named() {
    ottla_chaos::logs::install();
    for (bug, step) in [
        ("compaction/syncs-nothing", "logs ERROR"),
        ("transaction/forgets-what-is-prepared", "no marker ever follows"),
        ("fetcher/fetches-before-sync", "fetches again before it has synced"),
        ("replica/cuts-at-high-watermark", "truncates its log"),
        ("controller/knows-no-eligible", "nobody leads"),
        ("flusher/syncs-no-directories", "whose name no sync of a directory covered"),
        ("producer/appends-duplicates", "sends a batch again"),
        ("raft/needs-no-majority", "votes for"),
        ("transaction/names-nothing-aborted", "writes an abort marker"),
        ("group/keeps-its-generation", " owns history-"),
        ("compaction/removes-the-last", "compacts offsets"),
    ] {
        let scenario = fail::FailScenario::setup();
        fail::cfg(bug, "return").expect("the name of a bug");
        let told = |plan: Plan| explain(&plan, &report(&plan, "")).join("\n");
        let is_named = |told: String| told.lines().nth(2).is_some_and(|by| by.contains(step));
        let plans = ALL.iter().find(|mutant| mutant.name == bug).expect("it is there").plans;
        assert!(plans.from(1).take(20).map(told).any(is_named), "{bug}");
        scenario.teardown();
    }
}

#[test]
fn each_scenario_finds_its_bugs() {
    for scenario in ottla_chaos_scenarios::ALL {
        for bug in scenario.bugs {
            let _planted = fail::FailScenario::setup();
            fail::cfg(*bug, "return").expect("the name of a bug");
            let found = (1..=60).find_map(|seed| Some((seed, scenario.run(seed, 0).result.err()?)));
            let (seed, violation) = found.unwrap_or_else(|| panic!("{bug} was not found in 60 seeds"));
            fail::remove(bug);
            assert!(scenario.run(seed, 0).result.is_ok(), "seed {seed} fails without {bug} too: {violation}");
        }
    }
}
