//! The target's tables, which gain the columns that records bring.

use std::collections::BTreeMap;

use ottla_connect::{
    Error, Result,
    data::{Data, Kind, Str},
};

use super::change::{Action, Change, identifier};
use crate::{
    connection::Session,
    quoted,
    types::write::{column_type, text},
};

/// With the modifier -1 a cast has no length, so a value that is too long is refused instead of cut.
const COLUMNS: &str = "
    SELECT attname::text, pg_catalog.format_type(atttypid, -1), attgenerated <> '', relnamespace::regnamespace::text ~ '^(pg_|information_schema$)'
    FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_class ON oid = attrelid
    WHERE attrelid = pg_catalog.to_regclass($1) AND attnum > 0 AND NOT attisdropped";
/// Concurrent `CREATE TABLE IF NOT EXISTS` can fail, so the tasks take turns. The number spells `ottla`.
pub(super) const TAKE_TURNS: &str = "SELECT pg_catalog.pg_advisory_xact_lock(478694632545)";
const TABLES_MAX: usize = 10_000;

/// The type of each column. A generated one has none.
type Columns = BTreeMap<String, Option<String>>;

/// What the rows of one statement have in common.
#[derive(Clone, PartialEq)]
pub(super) struct Shape {
    pub(super) table: String,
    pub(super) action: Action,
    pub(super) columns: Vec<Str>,
    pub(super) key: Vec<Str>,
}

/// A change with its values as text.
pub(super) struct Row {
    /// Its index in the batch.
    pub(super) index: usize,
    pub(super) shape: Shape,
    pub(super) values: Vec<Option<String>>,
}

pub(super) struct Tables {
    evolves: bool,
    known: BTreeMap<String, Columns>,
}

impl Tables {
    pub(super) fn new(evolves: bool) -> Tables {
        Tables { evolves, known: BTreeMap::new() }
    }

    /// Forgets all tables if there are too many. Rows that were prepared before must be written by then.
    pub(super) fn trim(&mut self) {
        if TABLES_MAX < self.known.len() {
            self.known.clear();
        }
    }

    pub(super) fn type_of(&self, table: &str, column: &str) -> Option<&str> {
        self.known.get(table)?.get(column)?.as_deref()
    }

    /// A column of the type `real` that gets a double. PostgreSQL reports other values that do not fit, but rounds these.
    pub(super) fn rounded_column<'a>(&self, change: &'a Change) -> Option<&'a Str> {
        let is_double = |data: &Data| data.schema.as_ref().is_some_and(|schema| schema.kind == Kind::Float64);
        change
            .fields
            .iter()
            .find(|(name, data)| is_double(data) && self.type_of(&change.table, name) == Some("real"))
            .map(|(name, _)| name)
    }

    /// The definitions of the columns that the table lacks.
    fn missing(&self, change: &Change) -> Result<Vec<String>> {
        let known = self.known.get(&change.table);
        let absent = change
            .fields
            .iter()
            .filter(|(name, _)| known.is_none_or(|columns| !columns.contains_key(&**name)));
        absent
            .filter_map(|(name, data)| {
                column_type(data).map(|kind| Ok(format!("{} {kind}", identifier(name)?)))
            })
            .collect()
    }

    async fn load(&mut self, session: &Session, table: &str) -> Result<bool> {
        let rows = session.query(COLUMNS, &[&table]).await?;
        if rows.iter().any(|row| row.get(3)) {
            return Err(Error::record(format_args!("{table} is a system table: change table.name.format")));
        }
        self.known.insert(
            table.into(),
            rows.iter().map(|row| (row.get(0), (!row.get::<_, bool>(2)).then(|| row.get(1)))).collect(),
        );
        Ok(!rows.is_empty())
    }

    /// Columns are never required, since the source may drop them.
    async fn evolve(&mut self, session: &Session, change: &Change) -> Result<()> {
        let (table, exists) = (&change.table, self.load(session, &change.table).await?);
        let mut missing = self.missing(change)?;
        if missing.is_empty() || !exists && change.action == Action::Delete {
            return Ok(());
        } else if !self.evolves {
            let what = if exists {
                format!("{table} lacks {}", missing.join(", "))
            } else {
                format!("{table} does not exist")
            };
            return Err(Error::task(format_args!(
                "the table {what}: create that, or set schema.evolution=basic"
            )));
        }
        let sql = if exists {
            format!(
                "ALTER TABLE {table} ADD COLUMN IF NOT EXISTS {}",
                missing.join(", ADD COLUMN IF NOT EXISTS ")
            )
        } else {
            missing.extend((!change.key.is_empty()).then(|| {
                format!(
                    "PRIMARY KEY ({})",
                    change.key.iter().map(|name| quoted(name)).collect::<Vec<_>>().join(", ")
                )
            }));
            format!("CREATE TABLE IF NOT EXISTS {table} ({})", missing.join(", "))
        };
        session.run(&format!("{TAKE_TURNS}; {sql}")).await?;
        // Another task may have created the table with fewer columns.
        match self.load(session, table).await? && !exists {
            true => Box::pin(self.evolve(session, change)).await,
            false => Ok(()),
        }
    }

    /// Creates what the change needs, and returns `None` if it concerns a table that does not exist.
    pub(super) async fn prepare(
        &mut self,
        session: &Session,
        index: usize,
        change: Change,
    ) -> Result<Option<Row>> {
        if change.action == Action::Truncate
            || !self.missing(&change)?.is_empty()
            || !self.known.contains_key(&change.table)
        {
            self.evolve(session, &change).await?;
        }
        let Change { table, action, fields, key } = change;
        let (Some(known), mut columns, mut values) =
            (self.known.get(&table).filter(|known| !known.is_empty()), Vec::new(), Vec::new())
        else {
            return Ok(None);
        };
        for (name, data) in fields {
            let Some(Some(kind)) = known.get(&*name) else { continue };
            values.push(
                text(data.schema.as_deref(), &data.value, kind)
                    .map_err(|e| e.within(format_args!("field '{name}'")))?,
            );
            columns.push(name);
        }
        Ok(Some(Row { index, shape: Shape { table, action, columns, key }, values }))
    }
}
