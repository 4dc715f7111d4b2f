//! The ranges from a share partition's start offset to the last offset that it has seen, with an index for each thing
//! that a range can wait for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{
    range::{Range, State},
    writes::WriteId,
};
use crate::share::limits::UNPACKED_RANGES_MAX;
use crate::{
    planted,
    types::{Mono, Offset, Timestamp},
};

/// Ranges that cover `start..end` without gaps.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Window {
    start: Offset,
    end: Offset,
    ranges: BTreeMap<Offset, Range>,
    index: Index,
    /// The ranges that were set while the window was large, since it was last packed.
    changes: usize,
}

/// The first offsets of the unfinished ranges. Each is in one of the sets, unless it waits for its key.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Index {
    /// Ranges that a fetch may acquire.
    pub(super) ready: BTreeSet<Offset>,
    /// Locks and backoffs, by their ends.
    pub(super) timers: BTreeSet<(Mono, Offset)>,
    pub(super) delays: BTreeSet<(Timestamp, Offset)>,
    pub(super) storing: BTreeSet<(WriteId, Offset)>,
    /// Ranges whose dead letters may be written.
    pub(super) letters: BTreeSet<Offset>,
    pub(super) blocked: BTreeSet<Offset>,
    /// Packs by their first due times, and the number of ranges in them.
    pub(super) packs: BTreeSet<(Timestamp, Offset)>,
    pub(super) packed_ranges: i64,
    pub(super) locked_records: i64,
    pub(super) locked_by_member: BTreeMap<Arc<str>, i64>,
    locked_ranges: i64,
    /// The ranges that must be in `timers`.
    timed_ranges: i64,
}

impl Window {
    pub(super) fn new(start: Offset) -> Window {
        Window { start, end: start, ..Window::default() }
    }

    pub(super) fn start(&self) -> Offset {
        self.start
    }

    pub(super) fn end(&self) -> Offset {
        self.end
    }

    pub(super) fn index(&self) -> &Index {
        &self.index
    }

    pub(super) fn range_count(&self) -> usize {
        self.ranges.len()
    }

    /// How many ranges there would be if each locked record became one.
    pub(super) fn ranges_and_locks(&self) -> i64 {
        self.ranges.len() as i64 - self.index.locked_ranges + self.index.locked_records
    }

    /// Returns the range that contains `offset`, which must be in the window, with its first offset.
    pub(super) fn at(&self, offset: Offset) -> (Offset, &Range) {
        let found = self.ranges.range(..=offset).next_back().filter(|(_, range)| offset < range.end);
        found.map(|(first, range)| (*first, range)).expect("QUEUE-1")
    }

    /// Returns the ranges that end after `offset`.
    pub(super) fn ranges_from(&self, offset: Offset) -> impl Iterator<Item = (Offset, &Range)> {
        self.ranges.range(self.floor(offset)..).map(|(first, range)| (*first, range))
    }

    /// Returns the ranges that end after `offset` and that a fetch may acquire.
    pub(super) fn ready_from(&self, offset: Offset) -> impl Iterator<Item = (Offset, &Range)> {
        self.index.ready.range(self.floor(offset)..).map(|first| self.at(*first))
    }

    /// The first offset of the range that contains `offset`, or `offset` if it is outside the window.
    pub(super) fn floor(&self, offset: Offset) -> Offset {
        if self.start <= offset && offset < self.end { self.at(offset).0 } else { offset }
    }

    /// Replaces the offsets from `first` to the end of `range`. The window grows if they reach beyond it.
    pub(super) fn set(&mut self, first: Offset, range: Range) {
        assert!(self.start <= first, "QUEUE-1");
        assert!(first <= self.end, "QUEUE-1");
        assert!(first < range.end, "QUEUE-1");
        let end = range.end;
        // Most changes are to one whole range. One search then finds it and both of its neighbours.
        let mut near = self.ranges.range_mut(..=end).rev().peekable();
        let right = near.next_if(|(at, _)| **at == end);
        let (mut joins_left, mut joins_right) = (true, true);
        if let Some((_, old)) = near.next_if(|(at, old)| **at == first && old.end == end) {
            assert!(old.state != State::Finished, "QUEUE-3");
            joins_left = near.next().is_some_and(|(_, left)| left.joined_state(&range).is_some());
            joins_right = right.is_some_and(|(_, right)| range.joined_state(right).is_some());
            self.index.change(first, old, |old| *old = range);
        } else {
            self.overwrite(first, range);
        }
        if joins_right {
            self.join(end);
        }
        if joins_left {
            self.join(first);
        }
        self.changes += usize::from(self.ranges.len() > UNPACKED_RANGES_MAX);
    }

    fn overwrite(&mut self, first: Offset, range: Range) {
        self.split(first);
        self.split(range.end);
        let mut next = first;
        while next < range.end.min(self.end) {
            let old = self.remove(next);
            assert!(old.state != State::Finished, "QUEUE-3");
            next = old.end;
        }
        self.end = self.end.max(range.end);
        self.insert(first, range);
    }

    /// Makes the record at `offset` available, if it waits for its key.
    pub(super) fn end_key_wait(&mut self, offset: Offset) {
        if (self.start..self.end).contains(&offset)
            && let (_, Range { state: State::WaitingForKey, delivery_count, .. }) = self.at(offset)
        {
            self.set(
                offset,
                Range { delivery_count: *delivery_count, ..Range::plain(offset + 1, State::Available) },
            );
        }
    }

    /// Makes all records available that wait for their keys, and opens all packs.
    pub(super) fn reset_order(&mut self) {
        for (_, first) in self.index.packs.clone() {
            self.unpack(first);
        }
        let waiting = self.ranges.iter().filter(|(_, range)| range.state == State::WaitingForKey);
        for (first, range) in Vec::from_iter(waiting.map(|(first, range)| (*first, range.clone()))) {
            self.set(first, Range { state: State::Available, ..range });
        }
    }

    /// Whether a large window has had this many changes. If so, the count is reset.
    pub(super) fn take_changes(&mut self, enough: usize) -> bool {
        self.changes >= enough && std::mem::take(&mut self.changes) > 0
    }

    /// Replaces whole ranges with their pack.
    pub(super) fn replace(&mut self, first: Offset, pack: Range) {
        for (at, range) in self.ranges.extract_if(first..pack.end, |_, _| true) {
            self.index.update(at, &range, false);
        }
        self.insert(first, pack);
    }

    /// Replaces the range at `first` with its pieces, if it is a pack.
    pub(super) fn unpack(&mut self, mut first: Offset) {
        let Some(Range { state: State::Packed(pack), .. }) = self.ranges.get(&first).cloned() else { return };
        self.remove(first);
        for (length, piece) in pack.pieces() {
            self.insert(first, Range::of_piece(first + length, piece));
            self.join(first);
            first = first + length;
        }
        self.join(first);
        self.changes += pack.count;
    }

    /// Moves the start past the finished records at the front.
    pub(super) fn drop_finished(&mut self) {
        // Finished neighbours are joined, so there is at most one such range.
        if self.ranges.first_key_value().is_some_and(|(_, range)| range.state == State::Finished) {
            self.start = self.remove(self.start).end;
        }
    }

    /// Moves the start forward to `start`, and returns how many unfinished offsets it has passed.
    pub(super) fn drop_below(&mut self, start: Offset) -> i64 {
        self.unpack(self.floor(start));
        self.split(start);
        let mut unfinished = (start - self.end).max(0);
        while self.start < start.min(self.end) {
            let range = self.remove(self.start);
            unfinished += match &range.state {
                State::Finished => 0,
                State::Packed(pack) => range.end - self.start - pack.finished_records,
                _ => range.end - self.start,
            };
            self.start = range.end;
        }
        (self.start, self.end) = (start, self.end.max(start));
        unfinished
    }

    /// The timers, for the injected bugs that lose one or leave one behind.
    pub(super) fn timers_mut(&mut self) -> &mut BTreeSet<(Mono, Offset)> {
        &mut self.index.timers
    }

    pub(super) fn check(&self) {
        let first = self.ranges.first_key_value().map_or(self.end, |(first, _)| *first);
        let end = self.ranges.last_key_value().map_or(self.start, |(_, range)| range.end);
        assert!((first, end) == (self.start, self.end), "QUEUE-1");
        assert!(self.index.timed_ranges <= self.index.timers.len() as i64, "QUEUE-2");
    }

    /// Makes sure that no range has offsets on both sides of `at`.
    fn split(&mut self, at: Offset) {
        if let Some((&first, left)) = self.ranges.range_mut(..at).next_back()
            && at < left.end
        {
            let right = left.clone();
            self.index.change(first, left, |left| left.end = at);
            self.insert(at, right);
        }
    }

    /// Joins the range that begins at `at` to the one before it, if they are alike.
    fn join(&mut self, at: Offset) {
        let mut near = self.ranges.range_mut(..=at).rev();
        if let Some((_, right)) = near.next().filter(|(first, _)| **first == at)
            && let Some((&first, left)) = near.next()
            && let Some(state) = left.joined_state(right)
        {
            self.index.change(first, left, |left| (left.end, left.state) = (right.end, state));
            self.remove(at);
        }
    }

    fn insert(&mut self, first: Offset, range: Range) {
        self.index.update(first, &range, true);
        self.ranges.insert(first, range);
    }

    fn remove(&mut self, first: Offset) -> Range {
        let range = self.ranges.remove(&first).expect("QUEUE-1");
        self.index.update(first, &range, false);
        range
    }
}

impl Index {
    /// Changes a range of the window in place.
    fn change(&mut self, first: Offset, range: &mut Range, change: impl FnOnce(&mut Range)) {
        self.update(first, range, false);
        change(range);
        self.update(first, range, true);
    }

    /// Adds a range to the index, or removes it.
    fn update(&mut self, first: Offset, range: &Range, is_added: bool) {
        let sign = if is_added { 1 } else { -1 };
        match range.state {
            State::Available | State::Due { .. } => toggle(&mut self.ready, first, is_added),
            State::Delayed { first_due, .. } => toggle(&mut self.delays, (first_due, first), is_added),
            State::Packed(ref pack) => {
                self.packed_ranges += sign * pack.count as i64;
                toggle(&mut self.packs, (pack.first_due, first), is_added);
            }
            State::Acquired { ref member, until, .. } => {
                let held = self.locked_by_member.entry(member.clone()).or_default();
                *held += sign * (range.end - first);
                if *held == 0 {
                    self.locked_by_member.remove(member);
                }
                self.locked_records += sign * (range.end - first);
                self.locked_ranges += sign;
                self.timed_ranges += sign;
                toggle(&mut self.timers, (until, first), is_added);
            }
            State::BackingOff { until } => {
                self.timed_ranges += sign;
                toggle(&mut self.timers, (until, first), is_added);
            }
            State::Releasing { write, .. } => {
                toggle(&mut self.storing, (write, first), is_added);
                planted!("share/acquires-while-storing", toggle(&mut self.ready, first, is_added));
            }
            State::Archiving { write: Some(write), .. } => {
                toggle(&mut self.storing, (write, first), is_added)
            }
            State::Archiving { write: None, .. } => toggle(&mut self.letters, first, is_added),
            State::Blocked => toggle(&mut self.blocked, first, is_added),
            State::WaitingForKey | State::Finished => {}
        }
    }
}

fn toggle<T: Ord>(set: &mut BTreeSet<T>, item: T, is_added: bool) {
    if is_added {
        set.insert(item);
    } else {
        set.remove(&item);
    }
}
