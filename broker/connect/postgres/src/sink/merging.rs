//! Reduces a batch to the last state of each row, for a target with a second unique constraint.
//!
//! A unique value that has passed from one row to another conflicts if the changes are repeated after a
//! crash, come from different partitions, or are older than a repair. Their final states do not.

use std::collections::{BTreeMap, BTreeSet};

use super::{change::Action, tables::Row};

/// The rows of each table, in their order.
pub(super) fn by_table(rows: &[Row]) -> Vec<Vec<Row>> {
    let mut tables = BTreeMap::<&str, Vec<Row>>::new();
    for row in rows {
        tables.entry(&row.shape.table).or_default().push(row.clone());
    }
    tables.into_values().collect()
}

/// Returns one table's deletes, and then the last upsert of each row that is left, to be applied at once.
/// Returns `None` if an earlier change matters to the result.
pub(super) fn merged(rows: &[Row]) -> Option<Vec<Row>> {
    let shape = &rows.iter().find(|row| row.shape.action == Action::Upsert)?.shape;
    let mut seen = BTreeSet::new();
    let mut deletes = Vec::new();
    let mut upserts = Vec::new();
    for row in rows.iter().rev() {
        let is_delete = row.shape.action == Action::Delete && row.shape.key.len() == shape.key.len();
        if !shape.is_replicated || !is_delete && row.shape != *shape {
            return None;
        }
        let value = |name| Some(&row.values[row.shape.columns.iter().position(|own| own == name)?]);
        let is_last = seen.insert(shape.key.iter().map(value).collect::<Option<Vec<_>>>()?);
        if is_delete {
            deletes.push(row.clone());
        } else if is_last {
            upserts.push(row.clone());
        }
    }
    upserts.iter_mut().for_each(|row| row.shape.action = Action::Replace);
    Some([deletes, upserts].concat())
}
