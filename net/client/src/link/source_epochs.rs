//! The leader epochs that the records of a linked partition have in the source.

use std::fmt;

/// The number of epochs that are retained for a partition.
const EPOCHS_MAX: usize = 16;

/// The first copied offset of each of the source's latest epochs. The copy's batches have its own, so only this list shows that a
/// position from the source lies in records which the source had lost.
///
/// Its text is `EPOCH@OFFSET/EPOCH@OFFSET`, earliest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceEpochs(Vec<(i32, i64)>);

impl SourceEpochs {
    /// Reads its text.
    pub fn parse(text: &str) -> SourceEpochs {
        let entry = |word: &str| {
            let (epoch, start) = word.split_once('@')?;
            Some((epoch.parse().ok()?, start.parse().ok()?))
        };
        SourceEpochs(text.split('/').filter_map(entry).collect())
    }

    /// Forgets the epochs that begin at or after `end`. Returns whether there were any.
    pub fn truncate(&mut self, end: i64) -> bool {
        self.0.extract_if(.., |(_, start)| *start >= end).count() > 0
    }

    /// Notes a batch that the copy has. Returns whether it begins an epoch.
    pub fn note(&mut self, epoch: i32, offset: i64) -> bool {
        if epoch < 0 || self.0.last().is_some_and(|(last, start)| *last == epoch || offset <= *start) {
            return false;
        }
        self.0.retain(|(earlier, _)| *earlier < epoch);
        self.0.push((epoch, offset));
        *self = self.latest(EPOCHS_MAX);
        true
    }

    pub(super) fn latest(&self, count: usize) -> SourceEpochs {
        SourceEpochs(self.0[self.0.len().saturating_sub(count)..].to_vec())
    }

    /// The offset at which a later epoch than this one begins. A reader that got further in `epoch` has read lost records.
    pub fn end_of(&self, epoch: i32) -> Option<i64> {
        self.0.iter().find(|(later, _)| (0..*later).contains(&epoch)).map(|(_, start)| *start)
    }

    /// The start of the last epoch, if that is earlier than `epoch`.
    pub(super) fn last_start_before(&self, epoch: i32) -> Option<i64> {
        self.0.last().filter(|(last, _)| *last < epoch).map(|(_, start)| *start)
    }
}

impl fmt::Display for SourceEpochs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.0.iter().map(|(epoch, start)| format!("{epoch}@{start}"))).join("/"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epoch_ends_where_a_later_one_begins() {
        let mut epochs = SourceEpochs::default();
        let batches = [(0, 0), (0, 5), (3, 10), (0, 5), (-1, 15), (4, 20)];
        assert_eq!(
            batches.map(|(epoch, at)| epochs.note(epoch, at)),
            [true, false, true, false, false, true]
        );
        assert_eq!(
            [-1, 0, 2, 3, 4].map(|epoch| epochs.end_of(epoch)),
            [None, Some(10), Some(10), Some(20), None]
        );
        assert!(epochs.truncate(20) && !epochs.truncate(20));
        assert_eq!(SourceEpochs::parse(&epochs.to_string()), SourceEpochs(vec![(0, 0), (3, 10)]));
    }
}
