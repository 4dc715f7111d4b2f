//! A few seeds of each subsystem's scenario. CI runs fresh ones, and `detection` shows that they find injected bugs.

#[test]
fn each_scenario_passes_and_replays() {
    for scenario in ottla_chaos_scenarios::ALL {
        let outcomes = [1, 2, 3, 1].map(|seed| scenario.run(seed, 0));
        assert!(outcomes.iter().all(|outcome| outcome.result.is_ok()), "{}: {outcomes:?}", scenario.name);
        assert_eq!(outcomes[0], outcomes[3], "{}", scenario.name);
    }
}
