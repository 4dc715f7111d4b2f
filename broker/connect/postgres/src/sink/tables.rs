//! The target's tables, which gain the columns that records bring.

use std::collections::{BTreeMap, BTreeSet};

use ottla_connect::comparison::Notes;
use ottla_connect::{Context, Error, Result, data::Str};

use super::{
    change::{Action, Change, Field},
    columns::{self, Column, Table},
    names::{self, identifier},
    options::Options,
};
use crate::{
    connection::Session,
    quoted,
    types::write::{column_type, text},
    warnings::Warnings,
};

/// Concurrent `CREATE TABLE IF NOT EXISTS` can fail, so the tasks take turns. The number spells `ottla`.
pub(super) const TAKE_TURNS: &str = "SELECT pg_catalog.pg_advisory_xact_lock(478694632545)";
const TABLES_MAX: usize = 10_000;

/// What the rows of one statement have in common.
#[derive(Clone, PartialEq)]
pub(super) struct Shape {
    pub(super) table: String,
    pub(super) action: Action,
    pub(super) is_replicated: bool,
    pub(super) columns: Vec<Str>,
    pub(super) key: Vec<Str>,
    /// The indexes of the columns for which the server has to check that they take their values unchanged.
    pub(super) checked: Vec<usize>,
}

/// A change with its values as text.
#[derive(Clone)]
pub(super) struct Row {
    /// Its index in the batch.
    pub(super) index: usize,
    pub(super) shape: Shape,
    pub(super) values: Vec<Option<String>>,
}

/// The column for a field. That may be one that another sink or converter has named in its own way, unless it has a field too.
pub(super) fn column_of<'a>(
    table: &'a Table,
    change: &Change,
    field: &str,
) -> Result<Option<(&'a String, &'a Column)>> {
    if let Some(found) = table.columns.get_key_value(field) {
        return Ok(Some(found));
    }
    let mut aliases = table.columns.iter().filter(|(column, _)| {
        names::is_alias(field, column) && change.fields.iter().all(|other| *other.name != ***column)
    });
    match (aliases.next(), aliases.next()) {
        (Some((one, _)), Some((other, _))) => Err(Error::record(format_args!(
            "the field '{field}' could be the column {one} or {other} of {}: rename it with ReplaceField",
            change.table
        ))),
        (found, _) => Ok(found),
    }
}

fn definition(field: &Field) -> Option<Result<String>> {
    let kind = column_type(&field.data)?;
    let kind =
        if field.is_padded && kind.starts_with("text") { kind.replace("text", "bpchar") } else { kind };
    // `json` cannot be compared.
    let kind = if field.is_key && ["json", "json[]"].contains(&&*kind) {
        kind.replace("json", "jsonb")
    } else {
        kind
    };
    Some(identifier(&field.name).map(|name| format!("{name} {kind}")))
}

pub(super) struct Tables {
    options: Options,
    warnings: Warnings,
    notes: Notes,
    known: BTreeMap<String, Table>,
    /// The columns that the target has lost while this task has run.
    dropped: BTreeSet<String>,
}

impl Tables {
    pub(super) fn new(options: &Options, context: &Context) -> Tables {
        Tables {
            options: options.clone(),
            warnings: Warnings::new(context),
            notes: context.notes().clone(),
            known: BTreeMap::new(),
            dropped: BTreeSet::new(),
        }
    }

    /// Forgets all tables if there are too many. Rows that were prepared before must be written by then.
    pub(super) fn trim(&mut self) {
        if TABLES_MAX < self.known.len() {
            self.known.clear();
            self.dropped.clear();
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&Table> {
        self.known.get(name)
    }

    pub(super) fn column(&self, table: &str, column: &str) -> Result<&Column> {
        let found = self.known.get(table).and_then(|known| known.columns.get(column));
        found.ok_or_else(|| Error::task(format_args!("the table {table} has changed")))
    }

    /// Reads these tables from the catalog, and returns whether one has changed.
    pub(super) async fn reload(&mut self, session: &Session, names: &[&str]) -> Result<bool> {
        if names.is_empty() {
            return Ok(false);
        }
        let (mut found, mut has_changed) = (columns::describe(session, names).await?, false);
        for name in names {
            let mut old = self.known.remove(*name);
            let new = found.remove(*name);
            if let Some((old, new)) = old.as_mut().zip(new.as_ref()) {
                // The sink's own TRUNCATE changes nothing that its statements depend on.
                old.identity.file = new.identity.file;
            }
            if new.as_ref().is_some_and(|new| new.is_unlogged) {
                self.warnings.add(
                    "a crash of the server empties unlogged tables: use ALTER TABLE ... SET LOGGED",
                    name,
                );
            }
            if new.as_ref().is_some_and(|new| new.has_policies) {
                self.warnings.add("row security policies can hide rows from the sink's updates and deletes: give its role BYPASSRLS. The tables", name);
            }
            if let Some((old, new)) = old.as_ref().zip(new.as_ref()) {
                let dropped = old.columns.keys().filter(|column| !new.columns.contains_key(*column));
                self.dropped.extend(dropped.map(|column| format!("{name}.{}", quoted(column))));
            }
            has_changed |= old != new;
            self.known.extend(new.map(|new| ((*name).to_owned(), new)));
        }
        Ok(has_changed)
    }

    /// The fields for which the table has no column, each with the definition of one.
    fn missing<'a>(&self, change: &'a Change) -> Result<Vec<(&'a Field, String)>> {
        let (known, mut missing) = (self.known.get(&change.table), Vec::new());
        for field in &change.fields {
            if known.map(|known| column_of(known, change, &field.name)).transpose()?.flatten().is_none() {
                missing.extend(definition(field).transpose()?.map(|definition| (field, definition)));
            }
        }
        Ok(missing)
    }

    /// Columns are never required, since the source may drop them.
    async fn create(&mut self, session: &Session, change: &Change) -> Result<()> {
        let (table, folded) = (&change.table, change.table.to_ascii_lowercase());
        if folded != *table && !columns::describe(session, &[&folded]).await?.is_empty() {
            return Err(Error::task(format_args!(
                "the table {table} does not exist, but {folded} does: set quote.identifiers=false to use that, or create {table}"
            )));
        } else if change.fields.is_empty() || change.action == Action::Delete {
            return Ok(());
        } else if !self.options.creates_tables {
            return Err(Error::task(format_args!(
                "the table {table} does not exist: create that, or set schema.evolution=basic"
            )));
        }
        let key = Vec::from_iter(
            change.fields.iter().filter(|field| field.is_key).map(|field| quoted(&field.name)),
        );
        let mut parts = Vec::from_iter(self.missing(change)?.into_iter().map(|(_, definition)| definition));
        parts.extend((!key.is_empty()).then(|| format!("PRIMARY KEY ({})", key.join(", "))));
        session
            .run(&format!("{TAKE_TURNS}; CREATE TABLE IF NOT EXISTS {table} ({})", parts.join(", ")))
            .await?;
        self.reload(session, &[table]).await.map(drop)
    }

    async fn add_columns(&mut self, session: &Session, change: &Change) -> Result<()> {
        let (table, missing) = (&change.table, self.missing(change)?);
        let definitions = Vec::from_iter(missing.iter().map(|(_, definition)| &**definition));
        let is_by_key = !matches!(change.action, Action::Insert | Action::Load);
        if missing.is_empty() {
            return Ok(());
        } else if let Some((field, _)) = missing.iter().find(|(field, _)| field.is_key && is_by_key) {
            // A new column would match no row.
            return Err(Error::task(format_args!(
                "the table {table} lacks the key column '{}': if the source has renamed that or changed its key, do the same in this table",
                field.name
            )));
        } else if !self.options.adds_columns {
            return Err(Error::task(format_args!(
                "the table {table} lacks {}: create that, or set schema.evolution=basic",
                definitions.join(", ")
            )));
        }
        for column in missing.iter().map(|(field, _)| format!("{table}.{}", quoted(&field.name))) {
            if self.dropped.remove(&column) {
                let warning = "these columns were dropped in the target and added again, and are null in earlier rows: see \
                               `ottla connect repair`";
                self.notes.add_stop(warning, table, &column);
            }
        }
        let columns = definitions.join(", ADD COLUMN IF NOT EXISTS ");
        session.run(&format!("{TAKE_TURNS}; ALTER TABLE {table} ADD COLUMN IF NOT EXISTS {columns}")).await?;
        self.reload(session, &[table]).await.map(drop)
    }

    /// Creates what the change needs, and returns `None` if it concerns a table that does not exist. The table must have been
    /// [reloaded](Self::reload).
    pub(super) async fn prepare(
        &mut self,
        session: &Session,
        index: usize,
        change: &Change,
    ) -> Result<Option<Row>> {
        if !self.known.contains_key(&change.table) {
            Box::pin(self.create(session, change)).await?;
        }
        match self.known.get(&change.table) {
            None => return Ok(None),
            Some(table) if table.is_system => {
                return Err(Error::record(format_args!(
                    "{} is a system table: change table.name.format",
                    change.table
                )));
            }
            Some(table) if change.fields.iter().all(|field| table.columns.contains_key(&*field.name)) => {}
            Some(_) => Box::pin(self.add_columns(session, change)).await?,
        }
        self.known.get(&change.table).map(|table| row(table, index, change)).transpose()
    }
}

fn row(table: &Table, index: usize, change: &Change) -> Result<Row> {
    let (mut columns, mut key, mut checked, mut values) =
        (Vec::<Str>::new(), Vec::new(), Vec::new(), Vec::new());
    for Field { name: field, data, exact, is_key, .. } in &change.fields {
        let Some((name, column)) = column_of(table, change, field)? else { continue };
        let name = if **field == **name { field.clone() } else { Str::from(&**name) };
        key.extend(is_key.then(|| name.clone()));
        if column.is_generated {
            continue;
        } else if name != *field && columns.contains(&name) {
            return Err(Error::record(format_args!(
                "two fields could be the column {name} of {}",
                change.table
            )));
        }
        checked.extend(column.needs_check(|| column_type(data)).then_some(columns.len()));
        let own = text(data.schema.as_deref(), &data.value, &column.base)
            .map_err(|e| e.within(format_args!("table {}: field '{field}'", change.table)))?;
        // An integer type refuses the trailing zeros of a whole number.
        let is_integer = own.is_some() && ["smallint", "integer", "bigint"].contains(&&*column.base);
        values.push(exact.as_ref().filter(|_| !is_integer).map(Str::to_string).or(own));
        columns.push(name);
    }
    let is_primary_key = || {
        table.columns.iter().all(|(name, column)| column.is_primary == key.iter().any(|own| **own == **name))
    };
    let action = match change.action {
        Action::Load if !key.is_empty() && is_primary_key() => Action::Upsert,
        Action::Load => Action::Insert,
        action => action,
    };
    Ok(Row {
        index,
        shape: Shape {
            table: change.table.clone(),
            action,
            is_replicated: change.is_replicated,
            columns,
            key,
            checked,
        },
        values,
    })
}
