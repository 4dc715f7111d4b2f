//! Tests that a follower notices the tombstones and markers that compaction has removed, and nothing else.

use super::*;

impl Harness {
    /// Seals what was written, and compacts it after `delete.retention.ms`.
    fn expire(&mut self, keeps_deletions: bool) {
        (0..10).for_each(|n| self.write(&[(11, n + 1)], Codec::None, false));
        self.checkpoint();
        self.now += 2 * COMPACTED.delete_retention_ms;
        let now = Timestamp(self.now);
        let rules = CompactionRules { now, expiry: Expiry::by(now), memory_bytes: 24_000, seed: 1 };
        let mut run = self.log.compact(self.log.last_stable(self.log.log_end()), &rules);
        if keeps_deletions {
            run.keep_deletions();
        }
        self.run(run, None);
    }

    /// Fetches one batch at a time up to the leader's end. Returns the offset of the truncation that stops it.
    fn follow(&mut self, leader: &Harness, epoch: i32) -> Option<Offset> {
        let end = leader.log.log_end();
        while self.log.log_end() < end {
            let slice = leader.log.read(self.log.log_end(), 1, true, end).unwrap().unwrap();
            let batch = slice.region().read().unwrap();
            if let Some(to) = self.log.missed_deletion(&batch, LeaderEpoch(epoch), end) {
                return Some(to);
            }
            assert_eq!(self.log.stage_fetched(batch, LeaderEpoch(epoch), Timestamp(0)).unwrap(), Ok(()));
            complete(&mut self.log);
        }
        None
    }

    fn note_caught_up(&mut self) {
        let end = self.log.log_end();
        assert_eq!(self.log.missed_deletion(&[], LeaderEpoch(0), end), None);
    }
}

#[test]
fn a_follower_stops_at_a_removed_tombstone_or_marker() {
    // Each case has what the follower copies, and what it misses.
    let value = || Act::Write(vec![(1, 5)], false);
    for (seen, missed) in [
        (value(), vec![Act::Write(vec![(1, 0)], false)]),
        (value(), vec![Act::Write(vec![(1, 0), (2, 5)], true)]),
        (value(), vec![Act::WriteTransactional(vec![(1, 0)]), Act::End(true)]),
        (
            Act::WriteTransactional(vec![(1, 5)]),
            vec![Act::End(true), Act::WriteTransactional(vec![(1, 6)]), Act::End(true)],
        ),
    ] {
        for is_kept in [false, true] {
            let mut leader = Harness::new();
            let mut follower = Harness::new();
            leader.act(seen.clone());
            assert_eq!(follower.follow(&leader, 0), None);
            follower.note_caught_up();
            missed.iter().for_each(|act| leader.act(act.clone()));
            (0..4).for_each(|_| leader.expire(is_kept));
            assert_eq!(follower.follow(&leader, 0), (!is_kept).then_some(Offset(0)), "{missed:?}");
            assert_eq!(Harness::new().follow(&leader, 0), None, "a new replica passes: {missed:?}");
        }
    }
}

#[test]
fn a_first_copy_is_not_trusted_under_another_leader() {
    let mut leader = Harness::new();
    let mut follower = Harness::new();
    leader.act(Act::Write(vec![(1, 5)], false));
    assert_eq!(follower.follow(&leader, 0), None);
    leader.act(Act::Write(vec![(1, 0)], false));
    (0..3).for_each(|_| leader.expire(false));
    assert_eq!(follower.follow(&leader, 1), Some(Offset(0)));
}

#[test]
fn a_follower_that_saw_the_tombstone_continues() {
    let mut leader = Harness::new();
    let mut follower = Harness::new();
    leader.act(Act::Write(vec![(1, 0)], false));
    assert_eq!(follower.follow(&leader, 0), None);
    for _ in 0..3 {
        leader.expire(true);
        assert_eq!(follower.follow(&leader, 0), None);
    }
    leader.expire(false);
    assert_eq!(follower.follow(&leader, 0), None);
    follower.note_caught_up();
    // The records that it misses next are superseded, and follow the removed tombstone without one in between.
    (0..2).for_each(|_| leader.expire(true));
    assert_eq!(follower.follow(&leader, 0), None);
}
