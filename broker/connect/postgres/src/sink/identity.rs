//! Notices a table that is not the one into which the sink has written the records before its offsets.

use ottla_connect::{
    Result,
    comparison::{Note, Notes},
};

use super::columns::{self, Identity, Table};
use crate::connection::Session;

const REPLACED: &str = "these tables were dropped or replaced in the target, and may lack earlier rows: see `ottla connect repair`";
const EMPTIED: &str =
    "these tables were emptied in the target, and may lack earlier rows: see `ottla connect repair`";

impl Note for Identity {
    const KIND: &'static str = "target";
}

/// Checks all tables that the sink has written to.
pub(crate) async fn check_all(session: &Session, notes: &Notes) -> Result<()> {
    let known = notes.all::<Identity>();
    let names = Vec::from_iter(known.keys().map(String::as_str));
    // The role may have lost access to a table that the sink no longer writes to. Each batch checks its own.
    let Ok(found) = columns::describe(session, &names).await else { return Ok(()) };
    for name in names {
        check(session, notes, name, found.get(name)).await?;
    }
    Ok(())
}

pub(super) async fn check(session: &Session, notes: &Notes, name: &str, table: Option<&Table>) -> Result<()> {
    let now = table.map(|table| &table.identity);
    match (notes.get::<Identity>(name), now) {
        (None, _) => {}
        (Some(known), Some(now)) if known == *now => {}
        // VACUUM FULL gives a table a new file too, but leaves its rows.
        (Some(known), Some(now)) if known.is_same_table(now) => {
            let sql = format!("SELECT 1 WHERE pg_catalog.pg_relation_size({}) = 0", now.oid);
            if !session.query_typed(&sql, &[]).await?.is_empty() {
                notes.add_stop(EMPTIED, name, name);
            }
        }
        (Some(_), _) => notes.add_stop(REPLACED, name, name),
    }
    accept(notes, name, now);
    Ok(())
}

/// Notes the table that has the sink's rows now.
pub(crate) fn accept(notes: &Notes, name: &str, identity: Option<&Identity>) {
    if notes.get::<Identity>(name).as_ref() != identity {
        notes.set(name, identity);
    }
}
