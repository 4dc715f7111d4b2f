//! The simulator detects injected bugs. These searches take minutes, so `cargo test` leaves them to
//! `cargo test --workspace --test detection`.

use ottla_chaos::{
    Plan, Violation,
    explain::{chain, explain},
    mutants::{ALL, Mutant},
    report::report,
    run,
};

/// The first of some plans that finds a bug, and what it finds.
fn found(mutant: &Mutant, mut plans: impl Iterator<Item = Plan>) -> Option<(u64, String)> {
    // One at a time in a process.
    let scenario = fail::FailScenario::setup();
    ottla_core::planted::enable(mutant.name).expect("the name of a bug");
    let mut found = None;
    while found.is_none() {
        // Two seeds side by side; the lower one that finds it counts.
        let pair: Vec<Plan> = plans.by_ref().take(2).collect();
        if pair.is_empty() {
            break;
        }
        let verdicts: Vec<(u64, Option<String>)> = std::thread::scope(|scope| {
            let is_besides = |found: &str| mutant.besides.iter().any(|id| found.starts_with(id));
            let run = |plan: Plan| {
                scope.spawn(move || {
                    (plan.seed, run(&plan, 0).violation.map(String::from).filter(|found| !is_besides(found)))
                })
            };
            let threads: Vec<_> = pair.into_iter().map(run).collect();
            threads.into_iter().map(|thread| thread.join().expect("a panic is a verdict")).collect()
        });
        found = verdicts.into_iter().find_map(|(seed, found)| found.map(|found| (seed, found)));
    }
    scenario.teardown();
    found
}

/// `BUGS=remote/` chooses the bugs whose names begin so.
#[test]
fn each_is_found_within_its_seeds() {
    let (mut wrong, prefix) = (Vec::new(), std::env::var("BUGS").unwrap_or_default());
    let chosen: Vec<&Mutant> = ALL.iter().filter(|mutant| mutant.name.starts_with(&prefix)).collect();
    assert!(!chosen.is_empty(), "BUGS names no bug");
    for mutant in chosen {
        let Some(within) = mutant.within else { continue };
        let found = found(mutant, mutant.plans_from(1).take(within));
        let Some((seed, violation)) = found else {
            wrong.push(format!("{} was not found in {within} seeds", mutant.name));
            continue;
        };
        println!("{}: seed {seed}: {violation}", mutant.name);
        let _no_bug = fail::FailScenario::setup();
        let plan = mutant.plans_from(1).find(|plan| plan.seed == seed).expect("it has just run");
        wrong.extend(
            run(&plan, 0).violation.map(|found| format!("seed {seed} without {}: {found}", mutant.name)),
        );
        if !mutant.breaks.iter().any(|id| violation.starts_with(id)) {
            wrong.push(format!("{}: seed {seed}: {violation}", mutant.name));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A line `// bug: NAME ID` in a plan of `tests/bugs` names an injected bug, and the check that must report it. A change
/// of the code shifts the schedules, so several are tried.
#[test]
fn each_saved_plan_fails_with_its_bugs_and_passes_without() {
    let prefix = std::env::var("BUGS").unwrap_or_default();
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/bugs")).unwrap();
    let mut wrong = Vec::new();
    for file in files.map(|entry| entry.unwrap().path()) {
        let text = std::fs::read_to_string(&file).unwrap();
        let plan = Plan::parse(&text).unwrap();
        let schedule = |number| Plan { seed: plan.seed + number, ..plan.clone() };
        let _planted = fail::FailScenario::setup();
        let mut failing = std::collections::BTreeSet::new();
        for line in text
            .lines()
            .filter_map(|line| line.strip_prefix("// bug: "))
            .filter(|line| line.starts_with(&prefix))
        {
            let (bug, id) = line.split_once(' ').expect("a name and an id");
            ottla_core::planted::enable(bug).unwrap();
            let is_reported = |violation: &Violation| violation.id() == id;
            let found = (0..24).find(|number| run(&schedule(*number), 0).violations.iter().any(is_reported));
            fail::remove(bug);
            println!("{bug}: schedule {found:?}");
            failing.extend(found);
            wrong
                .extend(found.is_none().then(|| format!("{} does not report {bug} as {id}", file.display())));
        }
        let without = failing.into_iter().filter_map(|number| run(&schedule(number), 0).violation);
        wrong.extend(without.map(|violation| format!("{} without a bug: {violation}", file.display())));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_guilty_step_is_named() {
    ottla_chaos::logs::install();
    let mut unnamed = Vec::new();
    for (bug, step) in [
        ("compaction/syncs-nothing", "loses "),
        ("transaction/forgets-what-is-prepared", "Prepare"),
        ("fetcher/fetches-before-sync", "and so confirms all below"),
        ("replica/cuts-at-high-watermark", "truncates its log"),
        ("controller/knows-no-eligible", "nobody leads"),
        ("producer/appends-duplicates", " again, to b"),
        ("raft/needs-no-majority", "votes for"),
        ("transaction/names-nothing-aborted", "appends an abort marker"),
        ("group/keeps-its-generation", "the generation: "),
        ("compaction/removes-the-last", "compacted up to offset"),
        ("raft/commits-alone", "commits the metadata up to"),
    ] {
        let scenario = fail::FailScenario::setup();
        ottla_core::planted::enable(bug).expect("the name of a bug");
        let mut causes = Vec::new();
        let is_named = |plan: Plan| {
            let page = report(&plan, "");
            causes.extend(page.verdict.violation.clone());
            page.chain.iter().any(|link| link.step.what.contains(step))
        };
        let plans = ALL.iter().find(|mutant| mutant.name == bug).expect("it is there").plans;
        if !plans.from(1).take(60).any(is_named) {
            unnamed.push((bug, causes));
        }
        scenario.teardown();
    }
    assert!(unnamed.is_empty(), "{unnamed:#?}");
}

#[test]
fn the_guilty_step_of_an_interleaving_is_named() {
    for (bug, plan, step) in [
        (
            "controller/trusts-an-unheard-copy",
            include_str!("interleavings/copy-at-a-new-controller.ron"),
            "has started",
        ),
        ("journal/replays-nothing", include_str!("interleavings/journal-replay.ron"), "in its journal"),
    ] {
        let _planted = fail::FailScenario::setup();
        ottla_core::planted::enable(bug).expect("the name of a bug");
        let plan = Plan::parse(plan).unwrap();
        let causes: Vec<Vec<String>> =
            (1..=4).map(|seed| Plan { seed, ..plan.clone() }).map(|plan| chain(&report(&plan, ""))).collect();
        println!("{bug}: {causes:#?}");
        assert!(causes.concat().iter().any(|line| line.contains(step)), "{bug}: {causes:#?}");
    }
}

#[test]
fn the_first_wrong_step_of_a_scenario_is_named() {
    for (scenario, bug, finding) in [
        ("connect", "connect/failed-put-counts-as-stored", "which its target has not stored"),
        ("connect", "connect/keeps-only-the-last-polls-offsets", "without their offset"),
        ("connect", "connect/reads-stale-offsets", "from another offset than the committed one"),
        ("link", "link/copies-offsets-beyond-the-end", "beyond the end of the copy"),
        ("registry", "registry/reuses-deleted-versions", "has overwritten version"),
        ("registry", "registry/stores-no-highest-id", "for a second schema"),
        ("security", "acl/removal-hides-other-prefixes", "differs from the one that its snapshot restores"),
        ("security", "sasl/keeps-the-old-password", "replaying it has no effect"),
    ] {
        let _planted = fail::FailScenario::setup();
        ottla_core::planted::enable(bug).expect("the name of a bug");
        let scenario = ottla_chaos_scenarios::find(scenario).expect("it exists");
        let mut findings = Vec::new();
        let is_named = (1..=60).any(|seed| {
            findings.extend(report(&scenario.plan(seed), "").finding);
            findings.last().is_some_and(|last| last.contains(finding))
        });
        assert!(is_named, "{bug}: {findings:#?}");
    }
}

/// `SCENARIO=NAME` chooses one.
#[test]
fn each_scenario_finds_its_bugs() {
    let only = std::env::var("SCENARIO").ok();
    let is_chosen = |name: &str| only.as_deref().is_none_or(|only| only == name);
    assert!(
        ottla_chaos_scenarios::ALL.iter().any(|scenario| is_chosen(scenario.name)),
        "SCENARIO is unknown"
    );
    for scenario in ottla_chaos_scenarios::ALL.iter().filter(|scenario| is_chosen(scenario.name)) {
        for bug in scenario.bugs {
            let _planted = fail::FailScenario::setup();
            ottla_core::planted::enable(*bug).expect("the name of a bug");
            let found = (1..=60).find_map(|seed| Some((seed, scenario.run(seed, 0).result.err()?)));
            let (seed, violation) = found.unwrap_or_else(|| panic!("{bug} was not found in 60 seeds"));
            println!("{bug}: seed {seed}: {violation}");
            fail::remove(bug);
            assert!(scenario.run(seed, 0).result.is_ok(), "seed {seed} fails without {bug} too: {violation}");
        }
    }
}

#[test]
fn the_failure_of_a_scenario_is_shrunk_and_explained() {
    let _planted = fail::FailScenario::setup();
    ottla_core::planted::enable("acl/ignores-deny").expect("the name of a bug");
    let scenario = ottla_chaos_scenarios::find("security").expect("it exists");
    let failing = (1..=20).find_map(|seed| ottla_chaos::shrink::Shrinker::new(&scenario.plan(seed), 2, 2));
    let mut shrinker = failing.expect("a seed finds it");
    while shrinker.step(|_| ()) {}
    let small = shrinker.plan();
    assert!(small.events.is_empty(), "{small}");
    assert_eq!(Vec::from_iter(small.features()), [("denials", "true")]);
    let page = report(small, "");
    assert!(
        explain(small, &page)[0].contains("SEC-1: an operation of Denied"),
        "{:?}",
        page.verdict.violation
    );
    assert!(page.chain.iter().any(|link| link.step.what.contains("Denied-")), "{:#?}", page.chain);
}
