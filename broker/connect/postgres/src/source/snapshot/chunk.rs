//! Rows that have been read, and wait for their place in the stream.

use std::collections::BTreeMap;

use ottla_base::collect::CollectTree;
use ottla_connect::{Result, data::Record};

use crate::source::{
    events::{Events, Origin},
    pgoutput::Cell,
    table::{Key, Table},
};

/// Where a chunk is in the connector's first snapshot.
#[derive(Clone, Copy)]
pub(super) struct Place {
    pub(super) begins_snapshot: bool,
    pub(super) begins_table: bool,
    pub(super) ends_snapshot: bool,
}

pub(super) struct Chunk {
    /// A row that has been sent is `None`.
    rows: Vec<Option<Vec<Cell>>>,
    /// The index of each key. Most chunks never need it.
    by_key: Option<BTreeMap<Key, usize>>,
    sent: usize,
    /// Where the next chunk begins, or `None` at the end of the table.
    pub(super) next: Option<Vec<String>>,
    pub(super) place: Option<Place>,
    origin: Origin,
}

impl Chunk {
    pub(super) fn new(rows: Vec<Vec<Cell>>, next: Option<Vec<String>>, origin: Origin) -> Chunk {
        Chunk { rows: rows.into_iter().map(Some).collect(), by_key: None, sent: 0, next, place: None, origin }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Debezium's marker for the next row.
    fn marker(&self) -> &'static str {
        let (is_first, is_last) = (self.sent == 0, self.sent + 1 == self.rows.len() && self.next.is_none());
        match self.place {
            None => "incremental",
            Some(place) if is_last && place.ends_snapshot => "last",
            Some(place) if is_first && place.begins_snapshot => "first",
            Some(_) if is_last => "last_in_data_collection",
            Some(place) if is_first && place.begins_table => "first_in_data_collection",
            Some(_) => "true",
        }
    }

    fn send(
        &mut self,
        at: usize,
        table: &mut Table,
        events: &mut Events,
        out: &mut Vec<Record>,
    ) -> Result<()> {
        let Some(cells) = self.rows[at].take() else { return Ok(()) };
        let row = table.read(cells, true)?;
        self.origin.snapshot = Some(self.marker());
        self.sent += 1;
        out.push(events.event(table, "r", [None, Some(row)], &self.origin));
        Ok(())
    }

    /// Sends the rows with these keys, or all that are left.
    pub(super) fn release(
        &mut self,
        keys: Option<&[Key]>,
        table: &mut Table,
        events: &mut Events,
        out: &mut Vec<Record>,
    ) -> Result<()> {
        let Some(keys) = keys else {
            return (0..self.rows.len()).try_for_each(|at| self.send(at, table, events, out));
        };
        let entry = |(at, row): (usize, &Option<Vec<Cell>>)| Some((table.key_in(row.as_ref()?)?, at));
        let by_key =
            self.by_key.get_or_insert_with(|| self.rows.iter().enumerate().filter_map(entry).collect_tree());
        let found = Vec::from_iter(keys.iter().filter_map(|key| by_key.get(key).copied()));
        found.into_iter().try_for_each(|at| self.send(at, table, events, out))
    }
}
