//! The tables of the target, as its catalog describes them.

use std::collections::BTreeMap;

use ottla_connect::Result;
use serde::{Deserialize, Serialize};
use tokio_postgres::types::Type;

use crate::connection::Session;

/// Follows each column through its domains and its array to the base type. An explicit cast to a domain, or to a type with its
/// modifier, would cut a value that is too long. With the modifier -1 it is refused instead.
const COLUMNS: &str = "
    WITH RECURSIVE columns AS (
        SELECT name, attrelid, attnum, attname, attgenerated, attidentity, atttypid AS type, atttypmod AS modifier, false AS is_array, 0 AS depth
        FROM unnest($1::text[]) AS given (name) JOIN pg_catalog.pg_attribute ON attrelid = pg_catalog.to_regclass(name)
        WHERE attnum > 0 AND NOT attisdropped
        UNION ALL
        SELECT name, attrelid, attnum, attname, attgenerated, attidentity, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END,
            CASE typtype WHEN 'd' THEN typtypmod ELSE modifier END, is_array OR typtype <> 'd', depth + 1
        FROM columns JOIN pg_catalog.pg_type ON oid = type
        WHERE typtype = 'd' OR typcategory = 'A' AND typname ~ '^_'
    )
    SELECT DISTINCT ON (name, attnum) name, attname::text, pg_catalog.format_type(type, -1), pg_catalog.format_type(type, modifier),
        modifier >= 0, is_array, attgenerated <> '', attidentity = 'a',
        EXISTS (SELECT FROM pg_catalog.pg_constraint WHERE conrelid = attrelid AND contype = 'p' AND attnum = ANY (conkey)),
        type >= 16384 AND EXISTS (
            SELECT FROM pg_catalog.pg_type t JOIN pg_catalog.pg_attribute f ON f.attrelid = t.typrelid
            WHERE t.oid = type AND (f.atttypmod >= 0 OR f.atttypid >= 16384 OR f.atttypid::regtype::text ~ '^(date|real|money)'))
    FROM columns ORDER BY name, attnum, depth DESC";

/// The triggers are those that a replica would not fire, also of partitions. Foreign keys and deferrable
/// constraints have internal ones.
const TABLES: &str = "
    SELECT name, c.oid, relfilenode, (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()),
        relnamespace::regnamespace::text ~ '^(pg_|information_schema$)', relpersistence = 'u',
        pg_catalog.row_security_active(c.oid), relkind::text,
        ARRAY(
            SELECT CASE WHEN tgisinternal THEN conname ELSE tgname END::text
            FROM pg_catalog.pg_trigger LEFT JOIN pg_catalog.pg_constraint k ON k.oid = tgconstraint
            WHERE tgenabled = 'O' AND (NOT tgisinternal OR contype IN ('f', 'u', 'x')) AND relkind IN ('r', 'p')
                AND tgrelid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_tree(c.oid) WHERE relkind = 'p'))
            UNION SELECT rulename::text FROM pg_catalog.pg_rewrite WHERE ev_class = c.oid AND ev_enabled = 'O' AND relkind = 'r'
            ORDER BY 1),
        relhastriggers AND EXISTS (SELECT FROM pg_catalog.pg_constraint WHERE confrelid = c.oid)
    FROM unnest($1::text[]) AS given (name) JOIN pg_catalog.pg_class c ON c.oid = pg_catalog.to_regclass(name)";

/// Tells a table from another with its name, and from itself before a `TRUNCATE`.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// `None` if the role may not read it.
    system: Option<i64>,
    database: u32,
    pub(super) oid: u32,
    pub(super) file: u32,
}

impl Identity {
    pub(super) fn is_same_table(&self, other: &Identity) -> bool {
        self.database == other.database
            && self.oid == other.oid
            && self.system.zip(other.system).is_none_or(|(a, b)| a == b)
    }
}

#[derive(Clone, PartialEq)]
pub(crate) struct Column {
    /// The type to which a value is cast: without domains, length or precision.
    pub(crate) base: String,
    /// The same with its length or precision.
    pub(super) declared: String,
    has_modifier: bool,
    pub(super) is_generated: bool,
    pub(super) is_primary: bool,
    /// It is `GENERATED ALWAYS AS IDENTITY`, so no update can set it.
    pub(super) is_identity: bool,
    /// Its type is composite, with a field that may round.
    is_narrow_composite: bool,
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct Table {
    pub(super) identity: Identity,
    /// The letter of `pg_class.relkind`.
    pub(super) kind: String,
    /// Its triggers, rules and foreign keys.
    pub(super) triggers: Vec<String>,
    /// A foreign key points to it.
    pub(super) is_referenced: bool,
    pub(super) is_system: bool,
    pub(super) is_unlogged: bool,
    /// Row security policies apply to the role.
    pub(super) has_policies: bool,
    pub(super) columns: BTreeMap<String, Column>,
}

impl Table {
    /// How a statement names the table without those that inherit from it. Triggers that fire may have put
    /// its rows there.
    pub(super) fn alone(&self, name: &str, is_replicated: bool) -> String {
        if self.kind == "r" && (is_replicated || self.triggers.is_empty()) {
            format!("ONLY {name}")
        } else {
            name.into()
        }
    }
}

impl Column {
    /// The expression for the text `value` in the column's type. A plain number is an amount in any locale.
    pub(super) fn cast(&self, value: &str) -> String {
        match self.base.strip_prefix("money") {
            Some(array @ ("" | "[]")) => {
                let plain = if array.is_empty() { "^[-0-9.]+$" } else { r#"^([{},]|NULL|"[-0-9.]+")+$"# };
                format!(
                    "CASE WHEN {value} ~ '{plain}' THEN {value}::numeric{array}::money{array} ELSE {value}::money{array} END"
                )
            }
            _ => format!("{value}::{}", self.base),
        }
    }

    /// Whether only the server can tell if a value arrives unchanged. `own_type` returns the type that the sink would choose.
    pub(super) fn needs_check(&self, own_type: impl FnOnce() -> Option<String>) -> bool {
        let alias = match self.base.trim_end_matches("[]") {
            "money" | "name" | "\"char\"" => return true,

            "character varying" | "numeric" | "interval" => return self.has_modifier,
            "date" => "date",
            "timestamp without time zone" => "timestamp",
            "time without time zone" => "time",
            "timestamp with time zone" | "time with time zone" => return self.has_modifier,
            _ => return self.is_narrow_composite,
        };
        self.has_modifier || own_type().is_none_or(|own| own.trim_end_matches("[]") != alias)
    }

    /// The condition for that: the text `value` means the same in the column as in the widest type of its kind.
    pub(super) fn check(&self, value: &str) -> String {
        let (element, array) =
            self.base.strip_suffix("[]").map_or((&*self.base, ""), |element| (element, "[]"));
        let widest = match element {
            // The server prints fields in its own way, but only rounding changes their digits.
            _ if self.is_narrow_composite => {
                let digits = |text: &str| format!("regexp_replace({text}, '[^1-9]', '', 'g')");
                return format!("{} = {}", digits(&format!("{value}::{}::text", self.base)), digits(value));
            }
            "money" if array.is_empty() => {
                return format!("{}::numeric = translate({value}, '$,', '')::numeric", self.cast(value));
            }
            "money" => {
                return format!(
                    "CASE WHEN {value} ~ '[$]' THEN true ELSE {}::numeric[] = {value}::numeric[] END",
                    self.cast(value)
                );
            }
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
    for row in session.query_typed(TABLES, &[(&names, Type::TEXT_ARRAY)]).await? {
        let table = Table {
            identity: Identity {
                system: session.system_id,
                oid: row.get(1),
                file: row.get(2),
                database: row.get(3),
            },
            is_system: row.get(4),
            is_unlogged: row.get(5),
            has_policies: row.get(6),
            kind: row.get(7),
            triggers: row.get(8),
            is_referenced: row.get(9),
            columns: BTreeMap::new(),
        };
        tables.insert(row.get(0), table);
    }
    for row in session.query_typed(COLUMNS, &[(&names, Type::TEXT_ARRAY)]).await? {
        let Some(table) = tables.get_mut(row.get::<_, &str>(0)) else { continue };
        let [base, declared] = [2, 3].map(|at| row.get::<_, String>(at) + if row.get(5) { "[]" } else { "" });
        let column = Column {
            base,
            declared,
            has_modifier: row.get(4),
            is_generated: row.get(6),
            is_identity: row.get(7),
            is_primary: row.get(8),
            is_narrow_composite: row.get(9),
        };
        table.columns.insert(row.get(1), column);
    }
    Ok(tables)
}
