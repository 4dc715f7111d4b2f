//! Whole plans on one broker.

use ottla_broker::GroupStats;
use ottla_chaos::Plan;

use crate::run;

/// Seeds that found something, with what it was. Each must hold now.
const KEPT: &[(u64, &str)] = &[
    (55, "the harness judged records that were sent after it had read the partition"),
    (169, "two syncs of one file in flight were done in the wrong order by the simulated disk"),
    (436, "the same, beside a checkpoint"),
    (448, "the same, after a failed sync"),
    (
        727_933_898,
        "a failed sync lost a new segment's name for good in the simulated disk, though later syncs of its directory succeeded",
    ),
];

#[test]
fn kept_seeds_hold() {
    for (seed, story) in KEPT {
        let verdict = run(&Plan::single(*seed), 0);
        assert_eq!(verdict.violation, None, "seed {seed}: {story}");
    }
}

#[test]
fn a_sweep_holds_and_its_faults_happen() {
    let (mut power_losses, mut groups) = (0, GroupStats::default());
    for seed in 5_000..5_015 {
        let verdict = run(&Plan::single(seed), 0);
        assert_eq!(verdict.violation, None, "cargo chaos run --nodes one --seed {seed}");
        assert!(
            2_000 <= verdict.acknowledged && 30 <= verdict.simulated.as_secs(),
            "seed {seed} did too little"
        );
        power_losses += verdict.counts.power_losses;
        groups.rebalances += verdict.groups.rebalances;
        groups.evictions += verdict.groups.evictions;
        groups.fenced += verdict.groups.fenced;
        groups.loads += verdict.groups.loads;
    }
    // One at the end of each, and at least one from its plan.
    assert!(30 <= power_losses);
    let GroupStats { rebalances, evictions, fenced, loads } = groups;
    assert!([rebalances, evictions, fenced, loads].iter().all(|count| 0 < *count), "{groups:?}");
}
