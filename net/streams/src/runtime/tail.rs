//! Keeps late writes to a changelog out of the state, where no transaction fences them.
//!
//! With `AtLeastOnce`, a broker accepts the write of an instance that has lost its task, and a request that its sender has given up.
//! Either can put old rows after newer ones. The group does refuse a late commit of offsets, so the commits decide what counts:
//!
//! - A task numbers its commits. Each changelog batch has the number of its writer's last commit in [`HEADER`], or 0 if the task has
//!   made none since it last started. So only one writer uses each number.
//! - The records after the committed end are the *tail*. A batch there is *stale* if its number is below that of the last commit.
//!   Restoration skips it, and the next commit writes the current rows of its keys after it.
//! - The other batches in the tail are the first rounds of one commit, in its [order](crate::engine::WriteOrder), so it is safe to
//!   apply them. A task whose stores have no safe order always writes 0, so that none of a failed commit is applied.
//! - A task never commits an end beyond a record that it has neither read nor written. It restores again instead.
//!
//! The records before a committed end therefore always add up to the committed state, and need no check.

use std::collections::BTreeMap;

use crate::engine::Input;

/// It is on the first record of a batch, and has a decimal number.
pub(super) const HEADER: &[u8] = b"__streams.commit";

/// What restoration does with a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Apply,
    Skip,
    /// The store may have applied this stale record earlier, for example as a standby, so it has to be restored in full.
    Rebuild,
}

/// The check of one changelog, from the start of an active task until its first commit.
pub(super) struct Tail {
    /// The committed end, and the number of that commit.
    end: i64,
    commit: i64,
    /// The store has no record from this offset on. Earlier ones in the tail are read again, but only to be checked.
    pub(super) applied: i64,
    /// The base offset of the latest stale batch.
    stale_batch: Option<i64>,
    /// The keys of the stale records, with their timestamps.
    pub(super) stale_keys: BTreeMap<Vec<u8>, i64>,
}

impl Tail {
    pub(super) fn new(end: i64, commit: i64, applied: i64) -> Tail {
        Tail { end, commit, applied, stale_batch: None, stale_keys: BTreeMap::new() }
    }

    /// Starts again, for a store that has been emptied.
    pub(super) fn reset(&mut self) {
        *self = Tail::new(self.end, self.commit, 0);
    }

    /// Decides about the changelog's next record.
    pub(super) fn check(&mut self, input: Input<'_>) -> Action {
        let is_stale = self.end <= input.offset && self.is_stale(input);
        match (is_stale, input.offset < self.applied) {
            (true, true) => Action::Rebuild,
            (true, false) => {
                self.stale_keys.insert(input.record.key.unwrap_or_default().to_vec(), input.timestamp);
                Action::Skip
            }
            (false, true) => Action::Skip,
            (false, false) => {
                self.applied = input.offset + 1;
                Action::Apply
            }
        }
    }

    /// A batch without a number is from a transaction or from release 0.2.0, and counts as current.
    fn is_stale(&mut self, input: Input<'_>) -> bool {
        let batch = Some(input.offset - input.record.offset_delta);
        let header = input.record.headers().find(|(name, _)| *name == HEADER).and_then(|(_, text)| text);
        let number = header.and_then(|text| String::from_utf8_lossy(text).parse::<i64>().ok());
        if number.is_some_and(|number| number < self.commit) {
            self.stale_batch = batch;
        }
        self.stale_batch == batch
    }
}
