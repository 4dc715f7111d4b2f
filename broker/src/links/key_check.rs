//! Whether a linked partition may have missed a deletion.
//!
//! Compaction removes a tombstone some time after the key's older records. If the source has removed records before they were
//! copied, one of them may have been the tombstone of a key that the copy has. So before a partition copies past such a gap, it
//! stores a mark in the metadata. Once it has caught up, it compares all keys, and removes the mark if they are equal.

use std::time::Duration;

use ottla_core::{controller::links::Unverified, types::Mono};

#[derive(Debug, Default)]
pub(super) struct KeyCheck {
    /// The mark that the metadata has.
    pub(super) mark: Option<Unverified>,
    /// When the copy was empty or had all that the source had, if it has gone on without a failure since.
    complete_at: Option<Mono>,
    /// Counts the gaps, so that a comparison can tell whether it has covered all.
    gaps: u64,
    has_caught_up: bool,
    is_running: bool,
    /// Why the last comparison has not ended.
    pub(super) failure: Option<String>,
    /// What the comparison has found, if an operator has to decide.
    pub(super) difference: Option<String>,
}

impl KeyCheck {
    pub(super) fn new(mark: Option<Unverified>) -> KeyCheck {
        KeyCheck { mark, ..Default::default() }
    }

    pub(super) fn begin_empty(&mut self, now: Mono) {
        self.complete_at = Some(now);
    }

    /// Another replica of the source may have compacted more, and the time for which tombstones last may have changed.
    pub(super) fn interrupt(&mut self) {
        self.complete_at = None;
    }

    /// Notes that the copy has all that the source had at a time.
    pub(super) fn catch_up(&mut self, at: Mono) {
        (self.complete_at, self.has_caught_up) = (Some(at), true);
    }

    /// Returns whether the partition may copy past a gap. Otherwise it needs a mark first.
    ///
    /// A reader that begins with nothing or everything, and takes less time than tombstones last, sees those of all its keys.
    pub(super) fn admits_gap(&mut self, now: Mono, tombstones_last: Duration) -> bool {
        ottla_core::planted!("link/misses-tombstones", return true;);
        if self.complete_at.is_some_and(|began| now.since(began) < tombstones_last / 2) {
            return true;
        }
        (self.gaps, self.has_caught_up) = (self.gaps + 1, false);
        self.mark.is_some()
    }

    /// Begins a comparison if one is due, or if it is wanted `at_once`. Returns the number that [`end`](Self::end) takes.
    pub(super) fn begin(&mut self, at_once: bool) -> Option<u64> {
        let is_due = self.mark.is_some() && (self.has_caught_up || at_once) && self.difference.is_none();
        (is_due && !std::mem::replace(&mut self.is_running, true)).then_some(self.gaps)
    }

    /// Ends a comparison, and returns whether it has covered all gaps.
    pub(super) fn end(&mut self, number: u64) -> bool {
        self.is_running = false;
        number == self.gaps
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    #[test]
    fn only_a_quick_copy_needs_no_mark_and_a_later_gap_needs_another_comparison() {
        let mut check = KeyCheck::new(None);
        check.begin_empty(Mono(0));
        assert!(check.admits_gap(Mono(0) + MINUTE, 3 * MINUTE));
        assert!(!check.admits_gap(Mono(0) + MINUTE, 2 * MINUTE));
        check.interrupt();
        assert!(!check.admits_gap(Mono(0), MINUTE));

        check.mark = Some(Unverified::CopyAgain);
        assert!(check.admits_gap(Mono(0), MINUTE) && check.begin(false).is_none());
        check.catch_up(Mono(0));
        let first = check.begin(false).unwrap();
        assert!(
            check.begin(false).is_none() && check.admits_gap(Mono(0) + MINUTE, MINUTE) && !check.end(first)
        );
        check.catch_up(Mono(0));
        let second = check.begin(false).unwrap();
        assert!(check.end(second));
    }
}
