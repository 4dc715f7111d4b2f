//! The tables that have been captured and are still included, but are not published or have had a record refused.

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
        return state.refusal.is_some().then_some(
            "one of its records was refused: remove the cause that the source's status names, and run \
                 `ottla connect snapshot` for the table",
        );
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
        let label = state.table.label();
        Some(match state.refusal.as_ref().filter(|_| inventory.captured.contains_key(topic)) {
            Some(why) => format!("{label} ({why}. `ottla connect snapshot` for the table resumes it)"),
            None => format!("{label} ({cause})"),
        })
    });
    listed(stopped).map(|tables| format!("{CAPTURE_STOPPED}, so their copies are stale: {tables}"))
}
