//! The tables of the target, as its catalog describes them.

use std::collections::BTreeMap;

use ottla_connect::Result;
use tokio_postgres::types::Type;

use crate::connection::Session;

/// Follows each column through its domains and its array to the base type. An explicit cast to a domain, or to a type with its
/// modifier, would cut a value that is too long. With the modifier -1 it is refused instead.
const COLUMNS: &str = "
    WITH RECURSIVE columns AS (
        SELECT name, attrelid, attnum, attname, attgenerated, atttypid AS type, atttypmod AS modifier, false AS is_array, 0 AS depth
        FROM unnest($1::text[]) AS given (name) JOIN pg_catalog.pg_attribute ON attrelid = pg_catalog.to_regclass(name)
        WHERE attnum > 0 AND NOT attisdropped
        UNION ALL
        SELECT name, attrelid, attnum, attname, attgenerated, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END,
            CASE typtype WHEN 'd' THEN typtypmod ELSE modifier END, is_array OR typtype <> 'd', depth + 1
        FROM columns JOIN pg_catalog.pg_type ON oid = type
        WHERE typtype = 'd' OR typcategory = 'A' AND typname ~ '^_'
    )
    SELECT DISTINCT ON (name, attnum) name, attrelid, relnamespace::regnamespace::text ~ '^(pg_|information_schema$)',
        relpersistence = 'u', attname::text, pg_catalog.format_type(type, -1), pg_catalog.format_type(type, modifier), modifier >= 0,
        is_array, attgenerated <> '',
        EXISTS (SELECT FROM pg_catalog.pg_constraint WHERE conrelid = attrelid AND contype = 'p' AND attnum = ANY (conkey)),
        pg_catalog.row_security_active(attrelid)
    FROM columns JOIN pg_catalog.pg_class ON oid = attrelid ORDER BY name, attnum, depth DESC";

#[derive(Clone, PartialEq)]
pub(crate) struct Column {
    /// The type to which a value is cast: without domains, length or precision.
    pub(crate) base: String,
    /// The same with its length or precision.
    pub(super) declared: String,
    has_modifier: bool,
    pub(super) is_generated: bool,
    pub(super) is_primary: bool,
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct Table {
    pub(super) oid: u32,
    pub(super) is_system: bool,
    pub(super) is_unlogged: bool,
    /// Row security policies apply to the role.
    pub(super) has_policies: bool,
    pub(super) columns: BTreeMap<String, Column>,
}

impl Column {
    /// Whether only the server can tell if a value arrives unchanged. `own_type` returns the type that the sink would choose.
    pub(super) fn needs_check(&self, own_type: impl FnOnce() -> Option<String>) -> bool {
        let alias = match self.base.trim_end_matches("[]") {
            "name" | "\"char\"" => return true,
            "money" => return !self.base.ends_with("[]"),
            "character varying" | "numeric" | "interval" => return self.has_modifier,
            "date" => "date",
            "timestamp without time zone" => "timestamp",
            "time without time zone" => "time",
            "timestamp with time zone" | "time with time zone" => return self.has_modifier,
            _ => return false,
        };
        self.has_modifier || own_type().is_none_or(|own| own.trim_end_matches("[]") != alias)
    }

    /// The condition for that: the text `value` means the same in the column as in the widest type of its kind.
    pub(super) fn check(&self, value: &str) -> String {
        let (element, array) =
            self.base.strip_suffix("[]").map_or((&*self.base, ""), |element| (element, "[]"));
        let widest = match element {
            "money" => return format!("{value}::money::numeric = translate({value}, '$,', '')::numeric"),
            "numeric" | "interval" => element,
            "date" => "timestamptz",
            _ if element.starts_with("timestamp") => "timestamptz",
            _ if element.starts_with("time") => "timetz",
            _ => "text",
        };
        format!("{value}::{}::{widest}{array} = {value}::{widest}{array}", self.declared)
    }
}

/// Returns those of the tables that exist, by their quoted names.
pub(super) async fn describe(session: &Session, names: &[&str]) -> Result<BTreeMap<String, Table>> {
    let mut tables = BTreeMap::<String, Table>::new();
    for row in session.query_for(COLUMNS, &names, Type::TEXT_ARRAY).await? {
        let table = tables.entry(row.get(0)).or_default();
        (table.oid, table.is_system, table.is_unlogged) = (row.get(1), row.get(2), row.get(3));
        table.has_policies = row.get(11);
        let [base, declared] = [5, 6].map(|at| row.get::<_, String>(at) + if row.get(8) { "[]" } else { "" });
        let column = Column {
            base,
            declared,
            has_modifier: row.get(7),
            is_generated: row.get(9),
            is_primary: row.get(10),
        };
        table.columns.insert(row.get(4), column);
    }
    Ok(tables)
}
