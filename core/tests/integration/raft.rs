//! The quorum under networks that lose, delay and part, and nodes that crash: one leader in an epoch, what is committed
//! stays, and once all is well somebody leads and commits.

use crate::quorum::{World, survive};
use ottla_core::raft::Input;
use proptest::prelude::*;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(if cfg!(debug_assertions) { 60 } else { 2_000 }))]
    #[test]
    fn three_voters_survive(seed: u64) {
        survive(seed, 3, 1);
    }

    #[test]
    fn five_voters_survive(seed: u64) {
        survive(seed, 5, 0);
    }

    #[test]
    fn two_and_four_voters_survive(seed: u64) {
        survive(seed, 2, 1);
        survive(seed, 4, 0);
    }
}

#[test]
fn who_leads_is_not_disturbed_by_one_that_was_away() {
    let mut world = World::new(3, 3, 0);
    world.loss_one_in = u64::MAX;
    world.run(3_000);
    let leaders = world.leaders.clone();
    assert_eq!(leaders.len(), 1, "one leader from the start");
    // A follower hears nothing for a while, and asks again and again.
    let led = world.leaders.values().next().unwrap().0;
    let away = (1..=3).find(|id| *id != led).unwrap();
    world.blocked.extend((1..=3).map(|other| (other, away)));
    world.run(10_000);
    world.blocked.clear();
    world.run(5_000);
    assert_eq!(world.leaders, leaders, "pre-votes move no epoch");
}

#[test]
fn a_leader_that_nobody_hears_leads_no_more() {
    let mut world = World::new(5, 3, 0);
    world.loss_one_in = u64::MAX;
    world.run(3_000);
    let led = *world.leaders.values().next().unwrap();
    // The leader can send, and hears nothing (KAFKA-15489).
    world.blocked.extend((1..=3).map(|other| (other, led.0)));
    world.run(5_000);
    assert_eq!(world.nodes[led.0 as usize - 1].raft.as_ref().unwrap().leads(), None);
    assert_eq!(world.leaders.len(), 2, "another leads");
}

#[test]
fn a_leader_that_resigns_is_followed_at_once() {
    let wait_ms = |seed| {
        let mut world = World::new(seed, 3, 0);
        world.loss_one_in = u64::MAX;
        world.run(6_000);
        let (led, before, at) =
            (*world.leaders.values().next_back().unwrap(), world.leaders.len(), world.now_ms);
        world.step(led.0 as usize - 1, Input::Resign);
        while world.leaders.len() == before && world.now_ms < at + 10_000 {
            world.tick();
        }
        world.now_ms - at
    };
    // The chosen successor loses if the other has since fetched more, and then an election timeout passes.
    let waits = Vec::from_iter((0..20).map(wait_ms));
    assert!(waits.iter().filter(|ms| **ms < 300).count() >= 15, "{waits:?}");
}

#[test]
fn voters_whose_writes_outlast_the_election_timeout_elect_a_leader() {
    for seed in 0..5 {
        let mut world = World::new(seed, 3, 0);
        (world.loss_one_in, world.write_ms) = (u64::MAX, Some(700));
        world.run(90_000);
        assert!(!world.committed.is_empty(), "seed {seed}");
    }
}
