//! What each row of a table has added to an aggregate. Exactly that is subtracted later, also after the closures have changed.
//!
//! Like the [history](super::history), the entries are in the table's own store. A key has the name of the aggregation and the row's
//! key, and a value has the group and what was added to it. A store has entries only if it has a marker, which says that no row
//! lacks its entry. A store from release 0.3.0 has none.

use super::{Buffer, Cx, StoreId, history::PREFIX};
use crate::{Result, store::Row};

/// It follows the tags of the history.
const TAG: u8 = 3;

fn marker() -> Buffer {
    Buffer::of(PREFIX).with(&[TAG])
}

pub(crate) fn entry(aggregation: &str, key: &[u8]) -> Buffer {
    marker().delimited(aggregation.as_bytes()).with(key)
}

impl Cx<'_> {
    /// Marks the empty stores of a task, before its first record.
    #[cold]
    pub(super) fn begin_contributions(&mut self, source: usize) -> Result<()> {
        let graph = self.graph;
        let parts = graph.subtopologies.iter().filter(|part| part.sources.contains(&source));
        for &store in
            parts.flat_map(|part| &part.stores).filter(|store| graph.stores[**store].has_contributions)
        {
            if self.with_rows(store, (&[], None), 1, |_, rows| Ok(rows.iter().next().is_none()))? {
                self.stores[store].put(&marker(), Some(Row { value: &[1], time: 0 }));
            }
        }
        Ok(())
    }

    pub(crate) fn has_contributions(&self, store: StoreId) -> Result<bool> {
        self.stores[store].get(&marker(), |row| Ok(row.is_some()))
    }
}
