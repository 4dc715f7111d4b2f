//! What each row of a table has added to an aggregate. Exactly that is subtracted later, also after the closures have changed.
//!
//! Like the [history](super::history), the entries are in the table's own store. A key has the name of the aggregation and the row's
//! key, and a value has the group and what was added to it. Windows expire without a change, so their entries have an index by end.
//!
//! Release 0.3.0 writes no entries. After it, a backfill computes them from the rows, a page at a time. A marker says how far that has
//! come. Until it is complete, what a row has added is computed from its old value.

use super::{
    Buffer, Cx, Layout, StoreId, Subtopology,
    history::PREFIX,
    keys::{INDEX, ROWS, between, time_before},
};
use crate::{
    Result,
    store::{Row, Store},
};

// These follow the tags of the history.
const ENTRIES: u8 = 3;
const MARKERS: u8 = 4;
const ENDS: u8 = 5;
/// The marker of a complete backfill. Any other has the number of a range, and the next key in that.
const COMPLETE: &[u8] = &[u8::MAX];
const PAGE_ROWS: usize = 256;

type Compute = Box<dyn Fn(&mut Cx<'_>, &[u8]) -> Result<Option<Buffer>> + Send + Sync>;

/// The contributions of one `group_by`.
pub(crate) struct Contributions {
    /// The name of its first aggregation.
    pub(crate) name: String,
    /// The store that has the entries.
    pub(crate) store: StoreId,
    /// The stores from which the table's rows are read.
    pub(crate) sources: Vec<StoreId>,
    pub(crate) has_windows: bool,
    /// Applies the present closures to the row with a key.
    pub(crate) compute: Compute,
}

impl Contributions {
    fn key(&self, tag: u8) -> Buffer {
        Buffer::of(PREFIX).with(&[tag]).delimited(self.name.as_bytes())
    }

    /// The key after all that have this tag and name. No name ends with the byte 0xff, since it is text.
    fn end(&self, tag: u8) -> Buffer {
        let mut end = self.key(tag);
        *end.last_mut().expect("it has the prefix") += 1;
        end
    }

    pub(crate) fn are_complete(&self, cx: &Cx<'_>) -> Result<bool> {
        cx.stores[self.store].get(&self.key(MARKERS), |row| Ok(row.is_some_and(|row| row.value == COMPLETE)))
    }

    /// Has the backfill start again.
    pub(crate) fn invalidate(&self, stores: &mut [Store]) {
        stores[self.store].put(&self.key(MARKERS), None);
    }

    /// Stores a row's contribution, and returns the one before.
    pub(crate) fn replace(
        &self,
        cx: &mut Cx<'_>,
        key: &[u8],
        new: Option<&[u8]>,
        time: i64,
    ) -> Result<Option<Buffer>> {
        let (store, entry) = (&mut cx.stores[self.store], self.key(ENTRIES).with(key));
        let old = store.get(&entry, |row| Ok(row.map(|row| Buffer::of(row.value))))?;
        if old.as_ref().map(|old| &old[..]) != new {
            store.put(&entry, new.map(|value| Row { value, time }));
        }
        if self.has_windows && (old.is_some() || new.is_some()) {
            let indexed = self.key(ENDS).time(time_before(key, 8)).with(key);
            if store.get(&indexed, |row| Ok(row.is_some()))? != new.is_some() {
                store.put(&indexed, new.map(|_| Row { value: &[], time }));
            }
        }
        Ok(old)
    }

    /// Deletes the entries of windows that their stores have deleted. Returns whether there were any.
    fn expire(&self, cx: &mut Cx<'_>) -> Result<bool> {
        let (start, end) = (self.key(ENDS), self.end(ENDS));
        let (mut from, mut has_expired) = (Buffer::of(&start), false);
        while let Some(indexed) = cx.with_rows(self.store, (&from, Some(&end)), 1, |_, rows| {
            Ok(rows.iter().next().map(|(indexed, _)| Buffer::of(indexed)))
        })? {
            let key = between(&indexed, start.len() + 8, 0);
            let mut is_in_plain_table = false;
            for &source in &self.sources {
                let layout = cx.graph.stores[source].layout;
                let (first, after) = range_of_row(layout, key);
                let has_row =
                    cx.with_rows(source, (&first, Some(&after)), 1, |_, rows| Ok(rows.len() > 0))?;
                match layout {
                    Layout::Windows(_) | Layout::Internal if has_row => return Ok(has_expired),
                    _ => is_in_plain_table |= has_row,
                }
            }
            // A table without windows that is joined with them can still change the row.
            if !is_in_plain_table {
                cx.stores[self.store].put(&self.key(ENTRIES).with(key), None);
            }
            cx.stores[self.store].put(&indexed, None);
            (from, has_expired) = (indexed, true);
        }
        Ok(has_expired)
    }

    /// Computes the entries of a page of rows, unless all have one. Returns about how many bytes it has written.
    ///
    /// Range 0 has the present entries, whose rows release 0.3.0 may have deleted. Each further range has the rows of one source.
    fn backfill(&self, cx: &mut Cx<'_>) -> Result<usize> {
        let marker = self.key(MARKERS);
        let mut cursor =
            cx.stores[self.store].get(&marker, |row| Ok(Buffer::of(row.map_or(&[0], |row| row.value))))?;
        if *cursor == COMPLETE {
            return Ok(0);
        }
        let (mut bytes, is_resumed) = (marker.len(), *cursor != [0]);
        while let [range, next @ ..] = &cursor[..]
            && *cursor != COMPLETE
        {
            let source = usize::from(*range).checked_sub(1).map(|at| self.sources[at]);
            let layout = source.map(|source| cx.graph.stores[source].layout);
            let (start, end) = layout.map_or_else(|| (self.key(ENTRIES), self.end(ENTRIES)), range_of_rows);
            let bounds = (next.max(&start[..]), Some(&end[..]));
            let last = cx.with_rows(source.unwrap_or(self.store), bounds, PAGE_ROWS, |cx, rows| {
                for (stored, row) in rows.iter() {
                    let key =
                        layout.map_or_else(|| Buffer::of(&stored[start.len()..]), |of| key_of(of, stored));
                    cx.detached(|cx| {
                        let new = (self.compute)(cx, &key)?;
                        bytes += marker.len() + key.len() + new.as_ref().map_or(0, |new| new.len());
                        self.replace(cx, &key, new.as_ref().map(|new| &new[..]), row.time).map(drop)
                    })?;
                }
                Ok(rows.iter().nth(PAGE_ROWS - 1).map(|(last, _)| Buffer::of(last)))
            })?;
            match last {
                Some(last) => {
                    cursor = Buffer::of(&[*range]).with(&last).with(&[0]);
                    break;
                }
                None if usize::from(*range) < self.sources.len() => cursor = Buffer::of(&[range + 1]),
                None => cursor = Buffer::of(COMPLETE),
            }
        }
        if *cursor == COMPLETE && (is_resumed || bytes > marker.len()) {
            tracing::info!("a task has stored what each row adds to {}", self.name);
        }
        cx.stores[self.store].put(&marker, Some(Row { value: &cursor, time: 0 }));
        Ok(bytes)
    }
}

/// The store keys that stand for a table's rows. An internal store is that of a suppression.
fn range_of_rows(layout: Layout) -> (Buffer, Buffer) {
    match layout {
        Layout::KeyValue => (Buffer::new(), Buffer::of(PREFIX)),
        Layout::Windows(_) if !layout.is_hopping() => (Buffer::tagged(INDEX), Buffer::tagged(INDEX + 1)),
        _ => (Buffer::tagged(ROWS), Buffer::tagged(ROWS + 1)),
    }
}

/// The table's key for a store key in that range.
fn key_of(layout: Layout, stored: &[u8]) -> Buffer {
    match layout {
        Layout::KeyValue => Buffer::of(stored),
        Layout::Versioned { .. } => Buffer::of(between(stored, 5, 8)),
        Layout::Internal => Buffer::of(between(stored, 1, 0)),
        Layout::Windows(shape) => shape.windowed_key(stored),
    }
}

/// The store keys of one row.
fn range_of_row(layout: Layout, key: &[u8]) -> (Buffer, Buffer) {
    let first = match layout {
        Layout::KeyValue => Buffer::of(key),
        Layout::Versioned { .. } => Buffer::tagged(ROWS).delimited(key),
        Layout::Internal => Buffer::tagged(ROWS).with(key),
        Layout::Windows(shape) => shape.row_of_windowed(key),
    };
    let after = Buffer::of(&first).with(&[if matches!(layout, Layout::Versioned { .. }) { 0xff } else { 0 }]);
    (first, after)
}

impl Cx<'_> {
    /// Takes one step of each backfill. Returns about how many bytes that has written.
    pub(crate) fn backfill_contributions(&mut self, part: &Subtopology) -> Result<usize> {
        let graph = self.graph;
        part.contributions.iter().map(|at| graph.contributions[*at].backfill(self)).sum()
    }

    /// Returns whether any entry has expired.
    pub(super) fn expire_contributions(&mut self, part: &Subtopology) -> Result<bool> {
        let graph = self.graph;
        let all = part.contributions.iter().map(|at| &graph.contributions[*at]);
        let mut windowed = all.filter(|contributions| contributions.has_windows);
        windowed.try_fold(false, |has_expired, contributions| Ok(contributions.expire(self)? | has_expired))
    }
}
