//! Turns the change of one row into its events.

use std::time::Duration;

use ottla_connect::{Error, Result, data::Record};

use tokio_postgres::SimpleQueryMessage;

use super::{
    Capture,
    events::Origin,
    pgoutput::{Cell, OldRow},
    snapshot::Observed,
    table::{Column, Table},
    view::{VIEW, View},
};
use crate::{qualified, quoted, types::unavailable};

/// For how many pauses the source waits until queries see a transaction that the stream has sent.
pub(super) const VISIBLE_WITHIN_PAUSES: u32 = 100;
pub(super) const PAUSE: Duration = Duration::from_millis(50);

pub(super) struct Change {
    pub(super) old: Option<OldRow>,
    pub(super) new: Option<Vec<Cell>>,
    pub(super) is_insert: bool,
}

/// Reads the present values of the cells that are unchanged, and returns whether that was possible. They stay unchanged if the
/// row is gone.
async fn fill_in(capture: &Capture, table: &Table, cells: &mut [Cell], xid: u32) -> Result<bool> {
    let (catalog, Some(captured)) = (&capture.catalog, capture.tracker.inventory.captured.get(&*table.topic))
    else {
        return Ok(false);
    };
    let missing = Vec::from_iter(
        table.columns.iter().filter(|column| matches!(cells.get(column.at), Some(Cell::Unchanged))),
    );
    let condition = |column: &Column| {
        let (column, value) = captured.key_operands(&column.name, cells.get(column.at)?.text()?);
        Some(format!("{column} = {value}"))
    };
    let conditions: Option<Vec<_>> = table.key.iter().map(|at| condition(&table.columns[*at])).collect();
    let Some(conditions) = conditions.filter(|all| !all.is_empty()) else { return Ok(true) };
    let sql = format!(
        "{}; SELECT {VIEW}, found.* FROM (SELECT) AS one LEFT JOIN (SELECT true, {} FROM {} WHERE {}) AS found ON true",
        captured.search_path(),
        Vec::from_iter(missing.iter().map(|column| quoted(&column.name))).join(", "),
        qualified(&table.schema, &table.name),
        conditions.join(" AND ")
    );
    for _ in 0..VISIBLE_WITHIN_PAUSES {
        // The table may have been altered or dropped since.
        let select = async {
            match catalog.session.client.simple_query(&sql).await {
                Err(e) if e.code().is_some_and(|code| ["42", "22"].contains(&&code.code()[..2])) => {
                    Ok(Vec::new())
                }
                result => result,
            }
        };
        let row = |message| if let SimpleQueryMessage::Row(row) = message { Some(row) } else { None };
        let Some(row) = catalog.session.wait(select).await?.into_iter().find_map(row) else { break };
        if View::parse(row.get(0).unwrap_or_default())?.sees(xid) {
            for (column, at) in missing.iter().zip(2..).filter(|_| row.get(1).is_some()) {
                cells[column.at] = row.get(at).map_or(Cell::Null, |text| Cell::Text(text.to_owned().into()));
            }
            return Ok(true);
        }
        catalog.session.sleep(PAUSE).await;
    }
    Ok(false)
}

impl Change {
    /// `commit_lsn` is that of its transaction.
    pub(super) async fn publish(
        self,
        capture: &mut Capture,
        table: &mut Table,
        (origin, commit_lsn): (&Origin, u64),
        out: &mut Vec<Record>,
    ) -> Result<()> {
        let (Change { old, mut new, is_insert }, xid) = (self, origin.xid.unwrap_or_default());
        let op = match &new {
            None => "d",
            Some(_) if is_insert => "c",
            Some(_) => "u",
        };
        if capture.events.skips(op) {
            return Ok(());
        }
        for (cell, earlier) in new.iter_mut().flatten().zip(old.iter().flat_map(|old| &old.cells)) {
            if matches!((&cell, earlier), (Cell::Unchanged, Cell::Text(_))) {
                cell.clone_from(earlier);
            }
        }
        let is_in_snapshot = capture.tracker.pending.contains(&*table.topic);
        if is_in_snapshot {
            let keys = old
                .iter()
                .map(|old| &old.cells)
                .chain(&new)
                .filter_map(|cells| table.key_in(cells))
                .collect();
            let observed = Observed { topic: &table.topic, xid, commit_lsn, keys: Some(keys), is_insert };
            if !capture.snapshots.admit(observed, &mut capture.tracker, &mut capture.events, out)? {
                return Ok(());
            }
        }
        let Some(mut new) = new else {
            let old = old.ok_or_else(|| Error::task("PostgreSQL has sent a delete without its row"))?;
            let row = table.read(old.cells, old.is_whole)?;
            capture.events.delete(table, row, None, origin, out);
            return Ok(());
        };
        // A row with a new key is new to every reader, so it needs all its values. So does one that a snapshot has not reached,
        // and some types have no placeholder.
        let needs_value = |column: &Column| {
            matches!(new.get(column.at), Some(Cell::Unchanged))
                && (old.is_some() || is_in_snapshot || unavailable(&column.mapping.schema).is_none())
        };
        if table.columns.iter().any(needs_value) && !Box::pin(fill_in(capture, table, &mut new, xid)).await? {
            capture.tracker.repair_after(&table.topic, commit_lsn);
        }
        let old = old.map(|old| table.read(old.cells, old.is_whole)).transpose()?;
        match (old, table.read(new, true)?) {
            (Some(old), new) if table.has_other_key(&old, &new) => {
                capture.events.move_row(table, old, new, origin, out)?
            }
            (old, new) => out.push(capture.events.event(table, op, [old, Some(new)], origin)),
        }
        Ok(())
    }
}
