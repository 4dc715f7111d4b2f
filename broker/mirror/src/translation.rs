//! Translates a group's offset in the source into one in the target, by MirrorMaker's rule.

use crate::formats::OffsetSync;

const SYNCS_MAX: usize = 64;

/// The offset syncs of one partition, oldest first. Recent ones are dense, and older ones ever sparser.
#[derive(Default)]
pub(crate) struct Syncs(pub(crate) Vec<OffsetSync>);

impl Syncs {
    pub(crate) fn add(&mut self, sync: OffsetSync) {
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

    /// Whether the target's partition has reached an offset, as far as the syncs show. If not, it was replaced.
    pub(crate) fn reaches(&self, target: i64) -> bool {
        self.0.last().is_none_or(|last| target <= last.target + 1)
    }

    /// An offset from which the group misses no record, although it may read some again. There is none for a group that is
    /// behind all syncs.
    pub(crate) fn translate(&self, committed: i64) -> Option<i64> {
        let sync = self.0.iter().rfind(|sync| sync.source <= committed)?;
        Some(sync.target + i64::from(sync.source < committed))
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
