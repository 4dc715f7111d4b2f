//! The tables in which the sink keeps its state, if its role may have them.

use ottla_connect::Result;

use super::tables::TAKE_TURNS;
use crate::{OWN_TABLES, connection::Session};

/// Returns the table's name if it can be used. With `may_create`, a missing one is created first.
pub(super) async fn open(
    session: &Session,
    name: &str,
    columns: &str,
    may_create: bool,
) -> Result<Option<String>> {
    let table = format!("{OWN_TABLES}{name}");
    let rights = ["SELECT", "INSERT", "UPDATE"]
        .map(|right| format!("has_table_privilege(own, '{right}')"))
        .join(" AND ");
    let sql = format!("SELECT {rights} FROM pg_catalog.to_regclass('{table}') AS own");
    if let Some(is_usable) = session.query_typed(&sql, &[]).await?.remove(0).get::<_, Option<bool>>(0) {
        return Ok(is_usable.then_some(table));
    } else if !may_create {
        return Ok(None);
    }
    match session.run(&format!("{TAKE_TURNS}; CREATE TABLE IF NOT EXISTS {table} ({columns})")).await {
        // The role may create nothing, or has no schema.
        Err(e) if ["[42501]", "[3F000]"].iter().any(|code| e.to_string().contains(code)) => Ok(None),
        created => created.map(|()| Some(table)),
    }
}
