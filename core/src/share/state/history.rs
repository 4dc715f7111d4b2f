//! The leader epochs of the log that a stored state refers to.
//!
//! The writer's epoch alone does not show where another log diverges: a log without that epoch may have further records of an
//! earlier one at the same offsets.

use crate::{
    log::leader_epochs::LeaderEpochs,
    types::{LeaderEpoch, Offset},
};

/// The number of epochs that a history keeps.
const EPOCHS_MAX: usize = 16;

/// The last epochs of a leader's log, up to its own, with their start offsets. It is empty if they are unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct EpochHistory(LeaderEpochs);

/// How far a log has the same records as the writer's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommonPrefix {
    /// The logs have no record in common from this offset on.
    pub end: Offset,
    /// False if the history is too short to show that they agree below `end`.
    pub is_certain: bool,
}

impl FromIterator<(LeaderEpoch, Offset)> for EpochHistory {
    fn from_iter<I: IntoIterator<Item = (LeaderEpoch, Offset)>>(entries: I) -> EpochHistory {
        let (entries, mut epochs) = (Vec::from_iter(entries), LeaderEpochs::default());
        for (epoch, start) in &entries[entries.len().saturating_sub(EPOCHS_MAX)..] {
            epochs.assign(*epoch, *start);
        }
        EpochHistory(epochs)
    }
}

impl EpochHistory {
    /// The epochs and their start offsets, in ascending order.
    pub fn entries(&self) -> &[(LeaderEpoch, Offset)] {
        self.0.entries()
    }

    /// Whether the epochs are unknown.
    pub fn is_empty(&self) -> bool {
        self.entries().is_empty()
    }

    /// Compares this history of the leader of epoch `writer` with the epochs of a later leader's log. As in a follower's
    /// truncation (KIP-279), the search goes back until both logs have the same epoch.
    pub fn common_prefix(&self, writer: LeaderEpoch, log: &LeaderEpochs, log_end: Offset) -> CommonPrefix {
        let (mut epoch, mut end) = (writer, log_end);
        while let Some((found, found_end)) = log.end_of(epoch, log_end) {
            end = end.min(found_end);
            if found == epoch {
                break;
            }
            let (earlier, later) = self.entries().split_at(self.entries().partition_point(|e| e.0 <= found));
            end = later.first().map_or(end, |(_, start)| end.min(*start));
            match earlier.last() {
                Some((previous, _)) => epoch = *previous,
                None => return CommonPrefix { end, is_certain: false },
            }
        }
        CommonPrefix { end, is_certain: true }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(entries: &[(i32, i64)]) -> EpochHistory {
        entries.iter().map(|(epoch, start)| (LeaderEpoch(*epoch), Offset(*start))).collect()
    }

    /// The writer has epoch 5, and the log ends at 100.
    fn compare(writer: &[(i32, i64)], log: &[(i32, i64)]) -> (i64, bool) {
        let prefix = history(writer).common_prefix(LeaderEpoch(5), &history(log).0, Offset(100));
        (prefix.end.0, prefix.is_certain)
    }

    #[test]
    fn a_log_with_the_writers_epoch_agrees_until_that_ends() {
        assert_eq!(compare(&[(0, 0), (5, 10)], &[(0, 0), (5, 10), (7, 30)]), (30, true));
        assert_eq!(compare(&[], &[(0, 0), (5, 10), (7, 30)]), (30, true));
    }

    #[test]
    fn a_log_without_the_writers_epoch_agrees_until_the_last_common_epoch_ends() {
        assert_eq!(compare(&[(0, 0), (5, 10)], &[(0, 0), (7, 10)]), (10, true));
        assert_eq!(compare(&[(0, 0), (5, 10)], &[(0, 0), (7, 30)]), (10, true));
        assert_eq!(compare(&[(0, 0), (2, 6), (5, 10)], &[(0, 0), (1, 4), (3, 8), (7, 30)]), (4, true));
    }

    #[test]
    fn a_history_that_is_too_short_gives_an_upper_bound() {
        assert_eq!(compare(&[], &[(0, 0), (7, 30)]), (30, false));
        assert_eq!(compare(&[(4, 8), (5, 10)], &[(0, 0), (7, 30)]), (8, false));
    }

    #[test]
    fn only_the_last_epochs_are_kept() {
        let all: Vec<_> = (0..40).map(|epoch| (epoch, i64::from(epoch))).collect();
        assert_eq!(history(&all), history(&all[40 - EPOCHS_MAX..]));
    }
}
