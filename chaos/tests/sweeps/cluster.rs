//! Whole plans on clusters.

use ottla_chaos::Plan;

use crate::run;

/// Seeds that found something, with what it was. Each must hold now.
const KEPT: &[(u64, &str)] = &[
    (112, "a group's coordinator that could append nothing for a while was given up, and never began again"),
    (1_073, "the harness took the log of a replica that had moved away for the one that came back"),
    (2_653, "a leader that became a follower told the new one that it had on disk what it had only written"),
    (
        5_503,
        "the harness judged a replica that had moved away and come back by a leader that had not heard of it",
    ),
    (90_003, "a start that was refused after it had begun to listen went on in the background"),
    (
        91_304,
        "a cut that went on after a refused start had the log's start forgotten, and the log could not be opened",
    ),
];

#[test]
fn kept_seeds_hold() {
    for (seed, story) in KEPT {
        let verdict = run(&Plan::cluster(*seed), 0);
        assert_eq!(verdict.violation, None, "seed {seed}: {story}");
    }
}

#[test]
fn a_sweep_holds_and_its_faults_happen() {
    let (mut losses, mut disks, mut faults, mut acknowledged) = (0, 0, 0, 0);
    for seed in 7_000..7_015 {
        let verdict = run(&Plan::cluster(seed), 0);
        assert_eq!(verdict.violation, None, "cargo chaos run --nodes several --seed {seed}");
        losses += verdict.counts.power_losses;
        disks += verdict.counts.disk_losses;
        faults += verdict.counts.network_faults;
        acknowledged += verdict.acknowledged;
    }
    assert!(45 <= losses && 0 < faults && 15_000 <= acknowledged, "{losses} {faults} {acknowledged}");
    assert!(0 < disks, "no disk was lost");
}
