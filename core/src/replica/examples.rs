//! Replication by example: what the leader of three replicas commits and proposes, with
//! `min.insync.replicas=2`.

use std::time::Duration;

use self::Step::*;
use super::Leader;
use crate::{
    controller::PartitionImage,
    types::{BrokerEpoch, LeaderEpoch, Mono, NodeId, Offset, PartitionEpoch},
};

#[test]
fn the_slowest_in_sync_replica_sets_the_high_watermark() {
    run(&[
        Append { end: 10 },
        Fetch { by: 2, from: 10 },
        // Unlike in Raft, a majority is not enough.
        HighWatermark(0),
        Fetch { by: 3, from: 6 },
        HighWatermark(6),
    ]);
}

#[test]
fn a_follower_leaves_after_the_confirmation_and_returns_before_it() {
    run(&[
        Append { end: 10 },
        Wait { seconds: 31 },
        Fetch { by: 2, from: 10 },
        Proposes(&[1, 2]),
        // The controller could still elect broker 3.
        HighWatermark(0),
        Confirm(&[1, 2]),
        HighWatermark(10),
        Fetch { by: 3, from: 10 },
        Proposes(&[1, 2, 3]),
        Append { end: 15 },
        Fetch { by: 2, from: 15 },
        // The controller may have accepted broker 3 already.
        HighWatermark(10),
        Fetch { by: 3, from: 15 },
        HighWatermark(15),
    ]);
}

#[test]
fn nothing_commits_below_the_minimum() {
    run(&[
        Append { end: 10 },
        Wait { seconds: 31 },
        Proposes(&[1]),
        Confirm(&[1]),
        // So the former followers still have every committed record, and remain eligible as leaders.
        HighWatermark(0),
        Fetch { by: 2, from: 10 },
        Proposes(&[1, 2]),
        Confirm(&[1, 2]),
        HighWatermark(10),
    ]);
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// The leader's log is durable up to `end`.
    Append {
        end: i64,
    },
    Fetch {
        by: i32,
        from: i64,
    },
    Wait {
        seconds: u64,
    },
    /// The controller has committed this in-sync set.
    Confirm(&'static [i32]),
    /// Expects the leader to propose this in-sync set.
    Proposes(&'static [i32]),
    /// Expects this high watermark.
    HighWatermark(i64),
}

fn run(steps: &[Step]) {
    const MIN_IN_SYNC: usize = 2;
    const LAG_MAX: Duration = Duration::from_secs(30);
    let mut image = PartitionImage {
        replicas: vec![1, 2, 3],
        in_sync: vec![1, 2, 3],
        eligible: vec![],
        adding: vec![],
        removing: vec![],
        damaged: vec![],
        absent: vec![],
        leader: Some(NodeId(1)),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
    };
    let mut now = Mono(0);
    let mut log_end = Offset(0);
    let mut high_watermark = Offset(0);
    let mut leader = Leader::new(NodeId(1), &image, MIN_IN_SYNC, log_end, now);
    for (index, step) in steps.iter().enumerate() {
        match *step {
            Append { end } => log_end = Offset(end),
            Fetch { by, from } => leader.fetched(now, NodeId(by), BrokerEpoch(1), Offset(from), log_end),
            Wait { seconds } => now = now + Duration::from_secs(seconds),
            Confirm(in_sync) => {
                image.in_sync = in_sync.to_vec();
                image.partition_epoch.0 += 1;
                leader.update(&image, MIN_IN_SYNC);
            }
            Proposes(expected) => {
                let proposal = leader.propose(now, high_watermark, log_end, LAG_MAX, |_, _| true);
                let in_sync =
                    proposal.map(|proposal| Vec::from_iter(proposal.in_sync.iter().map(|(node, _)| *node)));
                assert_eq!(in_sync.as_deref(), Some(expected), "step {index}");
            }
            HighWatermark(expected) => assert_eq!(high_watermark, Offset(expected), "step {index}"),
        }
        high_watermark = high_watermark.max(leader.committed(log_end).unwrap_or_default());
    }
}
