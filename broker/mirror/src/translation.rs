//! Translates a group's offset in the source into one in the target, by MirrorMaker's rule.

use crate::formats::{Checkpoint, Fork, Lineage, OffsetSync};

const SYNCS_MAX: usize = 64;

/// The offset syncs of one partition, oldest first. Recent ones are dense, and older ones ever sparser.
#[derive(Default)]
pub(crate) struct Syncs(pub(crate) Vec<OffsetSync>, pub(crate) Lineage);

/// What a group may resume at in a copy that has records of its own. `present` is its offset there. Unless it has read those
/// records, it must not be moved past them.
pub(crate) fn before_own_records(
    target: i64,
    Fork { common_end, own_end }: Fork,
    present: Option<i64>,
) -> i64 {
    let has_unread = common_end < own_end && present.is_none_or(|present| present < own_end);
    ottla_base::planted!("mirror/passes-own-records": has_unread = false);
    if has_unread { target.min(common_end) } else { target }
}

impl Syncs {
    /// Adds a sync, and forgets those of earlier topics with the same names.
    pub(crate) fn add_of(&mut self, lineage: Lineage, sync: OffsetSync) {
        if !std::mem::replace(&mut self.1, lineage).fits(&lineage) {
            self.0.clear();
        }
        self.add(sync);
    }

    fn add(&mut self, sync: OffsetSync) {
        // The copy was restarted from an earlier offset, or the target was replaced.
        self.0.retain(|known| known.source < sync.source && known.target < sync.target);
        self.0.push(sync);
        if SYNCS_MAX < self.0.len() {
            // Remove the one that leaves the smallest gap for its age.
            let loss = |at: &usize| {
                (self.0[at + 1].source - self.0[at - 1].source) as f64
                    / (sync.source - self.0[at - 1].source) as f64
            };
            let least =
                (1..SYNCS_MAX).min_by(|a, b| loss(a).total_cmp(&loss(b))).expect("there are more than two");
            self.0.remove(least);
        }
    }

    /// Whether a checkpoint can be right, as far as the syncs show. If not, the copy was replaced.
    pub(crate) fn admits(&self, checkpoint: &Checkpoint) -> bool {
        let unread = self.0.iter().find(|sync| checkpoint.source <= sync.source).map(|sync| sync.target);
        unread.or(self.0.last().map(|last| last.target + 1)).is_none_or(|most| checkpoint.target <= most)
    }

    /// Whether a record of the source from the offset `from` on is known to have been copied to an offset below `target`.
    pub(crate) fn has_record_below(&self, from: i64, target: i64) -> bool {
        from < self.1.fork.common_end.min(target)
            || self.0.iter().any(|sync| from <= sync.source && sync.target < target)
    }

    /// An offset from which the group misses no record, although it may read some again. There is none for a group that is
    /// behind all syncs.
    pub(crate) fn translate(&self, committed: i64) -> Option<i64> {
        let Fork { common_end, own_end } = self.1.fork;
        let shared = (0 < own_end).then_some(committed.min(common_end));
        let sync = self.0.iter().rfind(|sync| sync.source <= committed);
        ottla_base::planted!("mirror/translates-by-distance", return sync.map(|sync| sync.target + committed - sync.source).max(shared););
        sync.map(|sync| sync.target + i64::from(sync.source < committed)).max(shared)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_group_skips_nothing(steps in prop::collection::vec((1..4i64, 1..4i64, any::<bool>()), 1..400)) {
            let (mut syncs, mut copied, mut last) = (Syncs::default(), Vec::new(), OffsetSync { source: -1, target: 9 });
            for (at, (in_source, in_target, is_synced)) in steps.iter().enumerate() {
                last = OffsetSync { source: last.source + in_source, target: last.target + in_target };
                copied.push(last);
                if *is_synced || at == 0 || at + 1 == steps.len() {
                    syncs.add(last);
                }
            }
            prop_assert!(syncs.0.len() <= SYNCS_MAX);
            for unread in &copied {
                prop_assert!(syncs.translate(unread.source).is_some_and(|offset| offset <= unread.target));
            }
            prop_assert_eq!(syncs.translate(last.source + 1), Some(last.target + 1));
        }
    }

    #[test]
    fn a_new_copy_inherits_nothing_and_shared_offsets_stay() {
        let lineage = |id| Lineage { target_id: ottla_client::Uuid([id; 16]), ..Default::default() };
        let mut syncs = Syncs::default();
        syncs.add_of(lineage(1), OffsetSync { source: 5, target: 5 });
        syncs.add_of(lineage(2), OffsetSync { source: 20, target: 9 });
        assert_eq!([syncs.translate(10), syncs.translate(21)], [None, Some(10)]);

        let fork = Fork { common_end: 7, own_end: 9 };
        syncs.1.fork = fork;
        assert_eq!([syncs.translate(3), syncs.translate(10)], [Some(3), Some(7)]);
        assert_eq!([None, Some(8), Some(9)].map(|present| before_own_records(10, fork, present)), [7, 7, 10]);
    }

    #[test]
    fn a_group_repeats_less_than_it_lags() {
        let mut syncs = Syncs::default();
        (0..=100_000)
            .step_by(100)
            .for_each(|offset| syncs.add(OffsetSync { source: offset, target: offset }));
        for lag in [500, 5_000, 50_000] {
            assert!(100_000 - lag - syncs.translate(100_000 - lag).unwrap() < lag / 2, "{lag}");
        }
    }
}
