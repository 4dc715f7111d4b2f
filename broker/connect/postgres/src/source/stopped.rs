//! The tables that have been captured and are still included, but are not published.

use std::collections::BTreeMap;

use super::{inventory::Inventory, settings::Filters, state::TableState};
use crate::{CAPTURE_STOPPED, listed};

/// Why `topic` gets no events, with the remedy, if its table still exists and is included.
pub(super) fn cause(
    state: &TableState,
    topic: &str,
    inventory: &Inventory,
    filters: &Filters,
) -> Option<&'static str> {
    if inventory.captured.contains_key(topic) {
        return None;
    }
    let mut tables = inventory.tables.0.values();
    let table = tables.find(|table| table.name == state.table.name && table.schema == state.table.schema)?;
    if !filters.allow(&table.path()) || inventory.excluded.contains(&table.oid) {
        None
    } else if inventory.left_out.contains(&table.label()) {
        Some(
            "it is not published, because it or a partition has no replica identity: add a primary key, \
                 set REPLICA IDENTITY FULL, or exclude the table",
        )
    } else if inventory.unpublished.contains(&table.oid) {
        Some("the publication lacks it: add it again, or exclude the table")
    } else if !table.is_logged && !table.is_partitioned {
        Some("it is not published, because it is unlogged or foreign: make it logged, or exclude the table")
    } else {
        None
    }
}

/// The warning that names them all.
pub(super) fn warning(
    states: &BTreeMap<String, TableState>,
    inventory: &Inventory,
    filters: &Filters,
) -> Option<String> {
    let stopped = states.iter().filter_map(|(topic, state)| {
        let cause = cause(state, topic, inventory, filters)?;
        Some(format!("{} ({cause})", state.table.label()))
    });
    listed(stopped).map(|tables| format!("{CAPTURE_STOPPED}, so their copies are stale: {tables}"))
}
