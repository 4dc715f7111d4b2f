//! Chooses what a fetch does with the batches that were read. It changes no record: the result is a list of steps.

use std::iter::Peekable;

use super::fetch::FetchRules;
use super::{
    admission::Admission,
    fetch::{AcquireMode, Contents, Fetch, INVALID_DUE_TIME, LogBatch},
    narrowing::Narrowing,
    order::KeyOrder,
    range::{Bundle, Range, State},
    window::Window,
};
use crate::{
    planted,
    share::config::ShareGroupConfig,
    types::{Offset, Timestamp},
};

/// A selection with this many steps reads no further batch. This bounds the time of a pass over delayed records.
const STEPS_MAX: usize = 16_384;

/// What happens to the offsets `first..end`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub(super) first: Offset,
    pub(super) end: Offset,
    /// The deliveries so far.
    pub(super) delivery_count: i16,
    pub(super) action: Action,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Acquire(Bundle),
    /// The rest of a new bundle stays available.
    Leave(Bundle),
    Delay {
        first_due: Timestamp,
        last_due: Timestamp,
    },
    Archive {
        is_compacted: bool,
    },
    WaitForKey,
    /// The due time cannot be read.
    Refuse,
}

/// Offsets of one batch that are in one ready range, or beyond the window.
#[derive(Clone, Copy, Debug)]
struct Piece {
    first: Offset,
    end: Offset,
    delivery_count: i16,
    bundle: Option<Bundle>,
    /// For a range that was delayed: its end, and the due time of its last record.
    delayed: Option<(Offset, Timestamp)>,
    /// How many of its records the bound on ranges allows to lock.
    lockable: i64,
}

type ReadyRanges<'a> = Box<dyn Iterator<Item = (Offset, &'a Range)> + 'a>;

pub(super) struct Selection<'a> {
    window: &'a Window,
    /// The ready ranges that the cursor has not passed.
    ready: Peekable<ReadyRanges<'a>>,
    /// It learns the keys of the batches that are read.
    order: Option<&'a mut KeyOrder>,
    fetch: &'a Fetch<'a>,
    only_looks: bool,
    wall: Timestamp,
    /// The ranges and locks of the steps so far are deducted.
    admission: Admission,
    narrowing: Narrowing,
    records_max: i64,
    taken: i64,
    /// The end of the batch that records were last taken from, or of their bundle if that is later. Mode 0 rounds up to it.
    rounded_end: Offset,
    /// Whether the last step acquires a new bundle, which may grow.
    is_bundle_open: bool,
    cursor: Offset,
    steps: Vec<Step>,
}

impl<'a> Selection<'a> {
    pub(super) fn new(
        window: &'a Window,
        order: Option<&'a mut KeyOrder>,
        config: &ShareGroupConfig,
        fetch: &'a Fetch<'a>,
        rules: FetchRules,
        wall: Timestamp,
    ) -> Selection<'a> {
        assert!(fetch.from <= window.end(), "QUEUE-1");
        let admission = Admission::new(window, config);
        let cursor = fetch.from.max(window.start());
        let ready: ReadyRanges<'a> = Box::new(window.ready_from(cursor));
        Selection {
            window,
            ready: ready.peekable(),
            order,
            fetch,
            wall,
            admission,
            narrowing: Narrowing::new(config.delivery_count_limit, rules.follows_records),
            only_looks: rules.only_looks,
            records_max: admission.records.min(fetch.records_max.into()),
            taken: 0,
            rounded_end: cursor,
            is_bundle_open: false,
            cursor,
            steps: Vec::new(),
        }
    }

    /// Returns the steps in the order of their offsets. It takes no more batches than it needs.
    pub(super) fn run(mut self, read: &mut dyn FnMut(Offset) -> Option<LogBatch>) -> Vec<Step> {
        while self.wants_batch() && self.steps.len() < STEPS_MAX {
            let Some(piece) = self.next_piece() else { break };
            let batch = match &mut self.order {
                Some(order) => order.read(self.window, piece.first, read),
                None => read(piece.first),
            };
            let Some(batch) = batch else { break };
            let contents = batch.contents;
            planted!("share/delivers-aborted": contents = match contents {
                Contents::Aborted => Contents::Records,
                Contents::Records | Contents::Empty => contents,
            });

            if self
                .visit(batch.first, &batch, Contents::Empty)
                .and_then(|()| self.visit(batch.last + 1, &batch, contents))
                .is_none()
            {
                break;
            }
        }
        self.steps
    }

    fn wants_batch(&self) -> bool {
        // A bundle that was loaded from the stored state can be far longer than the bound on locks.
        self.taken < self.records_max || self.rounds_up_to(self.cursor) && self.taken < self.admission.locks
    }

    fn rounds_up_to(&self, offset: Offset) -> bool {
        self.fetch.mode == AcquireMode::BatchOptimized && offset < self.rounded_end
    }

    /// Handles the offsets below `end`, which are in `batch` or have nothing to deliver. `None` ends the fetch.
    fn visit(&mut self, end: Offset, batch: &LogBatch, contents: Contents) -> Option<()> {
        while self.cursor < end {
            let piece = self.next_piece()?;
            if end <= piece.first {
                self.cursor = end;
                break;
            }
            let piece = Piece { end: piece.end.min(end), ..piece };
            match contents {
                Contents::Records => self.deliver(piece, batch)?,
                Contents::Aborted | Contents::Empty => self.push(
                    &piece,
                    piece.end,
                    Action::Archive { is_compacted: contents == Contents::Empty },
                ),
            }
        }
        Some(())
    }

    /// Returns the next offsets that can be acquired, if the bounds allow any.
    fn next_piece(&mut self) -> Option<Piece> {
        while self.ready.next_if(|(_, range)| range.end <= self.cursor).is_some() {}
        let Some(&(first, range)) = self.ready.peek() else {
            let (first, lockable) = (self.cursor.max(self.window.end()), self.admission.ranges_and_locks);
            let end = Offset(i64::MAX);
            let piece = Piece { first, end, delivery_count: 0, bundle: None, delayed: None, lockable };
            return self.admission.admits_new(first).then_some(piece);
        };
        // What is left of a range is still part of it for the bound.
        let lockable = self.admission.lockable(self.window, first, range.end);
        let is_allowed = 0 < self.admission.ranges_and_locks || 0 < lockable && self.cursor <= first;
        let delayed =
            if let State::Due { last_due } = range.state { Some((range.end, last_due)) } else { None };
        let (first, end) = (first.max(self.cursor), range.end);
        let (delivery_count, bundle) = (range.delivery_count, range.bundle);
        is_allowed.then_some(Piece { first, end, delivery_count, bundle, delayed, lockable })
    }

    /// Acquires the first records of `piece`, or lets them wait for their keys or due times.
    fn deliver(&mut self, mut piece: Piece, batch: &LogBatch) -> Option<()> {
        if let Some(order) = &self.order
            && let Some(waiting) = order.first_waiting(piece.first..piece.end)
        {
            if waiting == piece.first {
                self.push(&piece, order.waiting_end(piece.first..piece.end), Action::WaitForKey);
                return Some(());
            }
            piece.end = waiting;
        }
        // A record that was delivered before is due, whatever the clock says now.
        if piece.delivery_count == 0 {
            let later = &batch.due[batch.due.partition_point(|(offset, _)| *offset < piece.first)..];
            let mut inside = later.iter().take_while(|(offset, _)| *offset < piece.end);
            match inside.find(|(_, due)| self.wall < *due) {
                Some(&(offset, INVALID_DUE_TIME)) if offset == piece.first => {
                    self.push(&piece, offset + 1, Action::Refuse);
                    return Some(());
                }
                Some(&(offset, due)) if offset == piece.first => {
                    let (end, last_due) = piece.delayed.unwrap_or((offset + 1, due));
                    self.push(&piece, end, Action::Delay { first_due: due, last_due: last_due.max(due) });
                    return Some(());
                }
                Some(&(offset, _)) => piece.end = offset,
                None => {}
            }
        }
        self.acquire(piece, batch)
    }

    fn acquire(&mut self, piece: Piece, batch: &LogBatch) -> Option<()> {
        let Piece { first, delivery_count, bundle, .. } = piece;
        let wanted = match self.fetch.mode {
            AcquireMode::RecordLimit => self.records_max - self.taken,
            AcquireMode::BatchOptimized if self.taken < self.records_max || self.rounds_up_to(first) => {
                i64::MAX
            }
            AcquireMode::BatchOptimized => 0,
        };
        let allowed = self.narrowing.allowed(self.window, first, delivery_count, bundle, self.taken);
        let count = (piece.end - first).min(wanted).min(allowed).min(piece.lockable);
        if count <= 0 || self.only_looks {
            return None;
        }
        let end = first + count;
        let bundle = bundle.unwrap_or_else(|| self.new_bundle(&piece));
        self.push(&piece, end, Action::Acquire(bundle));
        self.is_bundle_open = piece.bundle.is_none();
        self.taken += count;
        self.admission.ranges_and_locks -= count;
        self.rounded_end = bundle.end.max(batch.last + 1);
        if end < piece.end && piece.bundle.is_none() {
            self.push(&Piece { first: end, ..piece }, piece.end, Action::Leave(bundle));
        }
        (end == piece.end).then_some(())
    }

    /// Returns the bundle of records that have none: that of the last step, extended, or one of their own.
    fn new_bundle(&mut self, piece: &Piece) -> Bundle {
        let is_unlimited = self.fetch.mode == AcquireMode::RecordLimit;
        if let Some(Step { end, action: Action::Acquire(bundle), .. }) = self.steps.last_mut()
            && self.is_bundle_open
            && *end == piece.first
            && (is_unlimited || piece.first - bundle.first < self.fetch.batch_size.into())
        {
            bundle.end = piece.end;
            return *bundle;
        }
        Bundle { first: piece.first, end: piece.end }
    }

    /// Adds a step for the offsets of `piece` below `end`, as part of the last step if possible.
    fn push(&mut self, piece: &Piece, end: Offset, action: Action) {
        let Piece { first, delivery_count, .. } = *piece;
        self.cursor = end;
        if let Some(last) = self.steps.last_mut()
            && (last.end, last.delivery_count) == (first, delivery_count)
            && let Some(joined) = last.action.joined(action)
        {
            (last.end, last.action) = (end, joined);
            return;
        }
        self.admission.new_ranges -= 1;
        self.admission.ranges_and_locks -= 1;
        self.steps.push(Step { first, end, delivery_count, action });
    }
}

impl Action {
    fn joined(self, next: Action) -> Option<Action> {
        if let Action::Delay { first_due, last_due: left } = self
            && let Action::Delay { first_due: right, last_due } = next
        {
            return (left <= right).then_some(Action::Delay { first_due, last_due });
        }
        (self == next).then_some(self)
    }
}
