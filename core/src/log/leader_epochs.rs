//! The start offset of each leader epoch (KIP-101). These offsets determine where a follower truncates its log and what
//! OffsetForLeaderEpoch returns. They are stored in Kafka's text file `leader-epoch-checkpoint`.

use crate::types::{LeaderEpoch, Offset};

/// Epochs and their start offsets, both ascending.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct LeaderEpochs(Vec<(LeaderEpoch, Offset)>);

impl LeaderEpochs {
    /// Reads the checkpoint's text; `None` if it is malformed.
    pub fn parse(text: &str) -> Option<LeaderEpochs> {
        let mut lines = text.lines();
        if lines.next()? != "0" {
            return None;
        }
        let count: usize = lines.next()?.parse().ok()?;
        let mut epochs = LeaderEpochs::default();
        for line in lines {
            let (epoch, start) = line.split_once(' ')?;
            epochs.0.push((LeaderEpoch(epoch.parse().ok()?), Offset(start.parse().ok()?)));
        }
        let ascends = epochs.0.windows(2).all(|w| w[0].0 < w[1].0 && w[0].1 < w[1].1);
        (epochs.0.len() == count && ascends).then_some(epochs)
    }

    /// The checkpoint's text.
    pub fn print(&self) -> String {
        let lines: String = self.0.iter().map(|(epoch, start)| format!("{epoch} {start}\n")).collect();
        format!("0\n{}\n{lines}", self.0.len())
    }

    /// The epochs and their start offsets.
    pub fn entries(&self) -> &[(LeaderEpoch, Offset)] {
        &self.0
    }

    /// The latest epoch.
    pub fn latest(&self) -> Option<LeaderEpoch> {
        self.0.last().map(|(epoch, _)| *epoch)
    }

    /// The offset at which the first epoch begins.
    pub(super) fn first_offset(&self) -> Option<Offset> {
        self.0.first().map(|(_, start)| *start)
    }

    /// Records that `epoch` begins at `start`, replacing any epoch without records. Returns whether the epoch is new.
    #[inline]
    pub fn assign(&mut self, epoch: LeaderEpoch, start: Offset) -> bool {
        if self.latest().is_some_and(|latest| epoch <= latest) {
            return false;
        }
        while self.0.last().is_some_and(|(_, last)| start <= *last) {
            self.0.pop();
        }
        self.0.push((epoch, start));
        true
    }

    /// Removes the epochs that begin at or after `end`, where the log was truncated.
    pub fn truncate_from_end(&mut self, end: Offset) {
        self.0.retain(|(_, start)| *start < end);
    }

    /// Removes the epochs below `log_start`. The epoch that contains `log_start` now begins there.
    pub fn truncate_from_start(&mut self, log_start: Offset) {
        let below = self.0.iter().filter(|(_, start)| *start <= log_start).count();
        if 1 < below {
            self.0.drain(..below - 1);
        }
        if let Some(first) = self.0.first_mut()
            && 0 < below
        {
            first.1 = log_start;
        }
    }

    /// Replaces the epochs below `offset` with `earlier`.
    pub(super) fn replace_below(&mut self, offset: Offset, earlier: LeaderEpochs) {
        let later = std::mem::replace(self, earlier);
        for (epoch, start) in later.0.into_iter().filter(|(_, start)| offset <= *start) {
            self.assign(epoch, start);
        }
    }

    /// The epoch of the record at `offset`.
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.0.iter().rev().find(|(_, start)| *start <= offset).map(|(epoch, _)| *epoch)
    }

    /// Returns the largest epoch that is at most `asked`, and its end offset.
    ///
    /// If `asked` precedes all known epochs, returns `asked` and the first epoch's start offset. Returns `None` if
    /// `asked` is -1 or above the latest epoch, or if no epoch is known.
    pub fn end_of(&self, asked: LeaderEpoch, log_end: Offset) -> Option<(LeaderEpoch, Offset)> {
        let latest = self.latest()?;
        if latest < asked || asked == LeaderEpoch(-1) {
            return None;
        }
        if latest == asked {
            return Some((asked, log_end));
        }
        let after = self.0.iter().position(|(epoch, _)| asked < *epoch).expect("a later epoch exists");
        let end = self.0[after].1;
        Some(after.checked_sub(1).map_or((asked, end), |at| (self.0[at].0, end)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epochs() -> LeaderEpochs {
        LeaderEpochs::parse("0\n3\n1 10\n3 20\n4 35\n").unwrap()
    }

    #[test]
    fn the_end_of_an_epoch_is_the_start_of_the_next() {
        let end = |epoch| epochs().end_of(LeaderEpoch(epoch), Offset(50)).map(|(e, o)| (e.0, o.0));
        assert_eq!(end(4), Some((4, 50)));
        assert_eq!(end(3), Some((3, 35)));
        assert_eq!(end(2), Some((1, 20)));
        assert_eq!(end(0), Some((0, 10)));
        assert_eq!((end(5), end(-1)), (None, None));
    }

    #[test]
    fn an_epoch_without_records_gives_way() {
        let mut e = epochs();
        assert!(e.assign(LeaderEpoch(6), Offset(50)) && e.assign(LeaderEpoch(7), Offset(50)));
        assert!(!e.assign(LeaderEpoch(7), Offset(60)));
        assert_eq!(e.print(), "0\n4\n1 10\n3 20\n4 35\n7 50\n");
        e.truncate_from_end(Offset(35));
        e.truncate_from_start(Offset(25));
        assert_eq!(e.print(), "0\n1\n3 25\n");
    }
}
