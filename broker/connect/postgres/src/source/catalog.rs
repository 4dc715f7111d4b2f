//! Asks the server about tables and types, on an ordinary connection beside the one for replication.

use std::collections::BTreeMap;

use ottla_connect::{Context, Error, Result};
use tokio_postgres::{Row, SimpleQueryMessage};

use super::{
    pgoutput::{Cell, Relation, RelationColumn},
    settings::Filters,
    table::{Column, Table},
};
use crate::{connection::Session, quoted, types::Mapping};

/// The columns of a table, each with its place in the key. The key is the index of the replica identity, the primary key, or
/// another unique index of required columns. A column with a default does not count as required in events, so that adding one
/// is a compatible change of their schema.
const COLUMNS: &str = "
    SELECT attname::text, atttypid, atttypmod, attnotnull AND NOT atthasdef, array_position(key.columns, attnum), attgenerated <> ''
    FROM pg_attribute LEFT JOIN (
        SELECT (indkey::int2[])[0:indnkeyatts - 1] AS columns FROM pg_index
        WHERE indrelid = $1 AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL
            AND NOT EXISTS (
                SELECT FROM pg_attribute
                WHERE attrelid = $1 AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]) AND NOT attnotnull
            )
        ORDER BY indisreplident DESC, indisprimary DESC, indexrelid LIMIT 1
    ) key ON true
    WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attnum";
const TYPE: &str = "
    SELECT typname::text, typtype::text, typbasetype, typtypmod, CASE WHEN typcategory = 'A' AND typdelim = ',' THEN typelem ELSE 0 END,
        ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder)
    FROM pg_type t WHERE oid = $1";
/// Servers before version 15 have neither row filters nor column lists.
const PUBLISHED: &str = "
    SELECT c.oid, schemaname::text, tablename::text, relreplident::text, relkind = 'p', to_jsonb(p) ->> 'rowfilter', to_jsonb(p) ->> 'attnames',
        relreplident = 'f' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND (indisreplident OR indisprimary AND indimmediate AND relreplident = 'd'))
    FROM pg_publication_tables p JOIN pg_namespace n ON nspname = schemaname JOIN pg_class c ON relnamespace = n.oid AND relname = tablename
    WHERE pubname = $1 ORDER BY 2, 3";

/// A table of the publication.
pub(super) struct Published {
    pub(super) oid: u32,
    pub(super) schema: String,
    pub(super) name: String,
    identity: u8,
    pub(super) is_partitioned: bool,
    pub(super) row_filter: Option<String>,
    columns: Option<Vec<String>>,
    pub(super) has_identity: bool,
}

pub(super) fn qualified(schema: &str, name: &str) -> String {
    format!("{}.{}", quoted(schema), quoted(name))
}

pub(super) struct Catalog {
    pub(super) session: Session,
    pub(super) context: Context,
    pub(super) filters: Filters,
    /// Base types never change.
    known: BTreeMap<(u32, i32), Mapping>,
}

impl Catalog {
    pub(super) fn new(session: Session, context: &Context) -> Result<Catalog> {
        Ok(Catalog {
            session,
            context: context.clone(),
            filters: Filters::new(&context.config)?,
            known: BTreeMap::new(),
        })
    }

    pub(super) async fn published(&self) -> Result<Vec<Published>> {
        let table = |row: &Row| Published {
            oid: row.get(0),
            schema: row.get(1),
            name: row.get(2),
            identity: row.get::<_, &str>(3).bytes().next().unwrap_or_default(),
            is_partitioned: row.get(4),
            row_filter: row.get(5),
            columns: row.get::<_, Option<&str>>(6).and_then(|names| serde_json::from_str(names).ok()),
            has_identity: row.get(7),
        };
        Ok(self
            .session
            .query(PUBLISHED, &[&self.context.config.text("publication.name")])
            .await?
            .iter()
            .map(table)
            .collect())
    }

    /// A table as the stream would announce it now.
    pub(super) async fn relation(&self, table: &Published) -> Result<Relation> {
        let rows = self.session.query(COLUMNS, &[&table.oid]).await?;
        let is_sent = |row: &&Row| {
            !row.get::<_, bool>(5) && table.columns.as_ref().is_none_or(|listed| listed.contains(&row.get(0)))
        };
        let columns = rows.iter().filter(is_sent).map(|row| RelationColumn {
            name: row.get(0),
            type_oid: row.get(1),
            modifier: row.get(2),
            is_identity: false,
        });
        Ok(Relation {
            oid: table.oid,
            schema: table.schema.clone(),
            name: table.name.clone(),
            identity: table.identity,
            columns: columns.collect(),
        })
    }

    /// Returns the name of a type that is not known as its error.
    async fn mapping(&mut self, oid: u32, modifier: i32) -> Result<Result<Mapping, String>> {
        if let Some(known) = self.known.get(&(oid, modifier)) {
            return Ok(Ok(known.clone()));
        }
        let Some(row) = self.session.query(TYPE, &[&oid]).await?.pop() else {
            return Ok(Err(format!("with the oid {oid}")));
        };
        let (name, element): (String, u32) = (row.get(0), row.get(4));
        Ok(match row.get(1) {
            "d" => Box::pin(self.mapping(row.get(2), row.get(3))).await?,
            "e" => Ok(Mapping::enumeration(&row.get::<_, Vec<String>>(5))),
            _ if element != 0 => Box::pin(self.mapping(element, modifier)).await?.map(Mapping::array),
            "c" => Err(name),
            _ => Mapping::of(&name, modifier, &self.context.config)
                .inspect(|found| _ = self.known.insert((oid, modifier), found.clone()))
                .ok_or(name),
        })
    }

    /// Adds what the stream does not say: the types' meanings, the order of the key, and which columns are required. Those are
    /// as of now, which may be later than the changes. Returns `None` for a table that is not captured.
    pub(super) async fn describe(&mut self, relation: Relation) -> Result<Option<Table>> {
        let Relation { oid, schema, name, identity, columns: sent } = relation;
        if !self.filters.allow(&[&schema, &name]) {
            return Ok(None);
        }
        let rows = self.session.query(COLUMNS, &[&oid]).await?;
        let now: BTreeMap<&str, (bool, Option<i32>)> =
            rows.iter().map(|row| (row.get(0), (row.get(3), row.get(4)))).collect();
        let marks_key = identity != b'f' && sent.iter().any(|column| column.is_identity);
        let has_whole_key = now
            .iter()
            .filter(|(_, (_, place))| place.is_some())
            .all(|(name, _)| sent.iter().any(|column| column.name == *name));
        let mut columns = Vec::new();
        for (at, RelationColumn { name: column, type_oid, modifier, is_identity }) in
            sent.into_iter().enumerate()
        {
            let (is_required, place) = now.get(&*column).copied().unwrap_or_default();
            let key_place = if marks_key {
                is_identity.then_some(place.unwrap_or(i32::MAX))
            } else {
                place.filter(|_| has_whole_key)
            };
            let is_in_row = self.filters.allow(&[&schema, &name, &column]);
            if !is_in_row && key_place.is_none() {
                continue;
            }
            let mapping = match self.mapping(type_oid, modifier).await? {
                Ok(mapping) => mapping,
                Err(_) if self.context.config.flag("include.unknown.datatypes") => Mapping::unknown(),
                Err(kind) => {
                    return Err(Error::task(format_args!(
                        "the column {column} of {schema}.{name} has the unknown type {kind}: set include.unknown.datatypes=true to get its text as bytes, or add it to column.exclude.list"
                    )));
                }
            };
            columns.push(Column {
                name: column,
                at,
                mapping,
                is_required: is_required || key_place.is_some(),
                is_in_row,
                key_place,
            });
        }
        let table = Table::new(self.context.config.text("topic.prefix"), &schema, &name, columns);
        let warning = format!(
            "{schema}.{name} has no primary key, or a deferrable one, so its events have no key and no order: add an ordinary one"
        );
        self.context.warn(&format!("key {oid}"), table.key.is_empty().then_some(warning));
        Ok(Some(table))
    }

    /// Reads the present values of the cells that are unchanged. They stay so if the row is gone, or the table has changed.
    pub(super) async fn fill_in(&self, table: &Table, cells: &mut [Cell]) -> Result<()> {
        let missing: Vec<&Column> = table
            .columns
            .iter()
            .filter(|column| matches!(cells.get(column.at), Some(Cell::Unchanged)))
            .collect();
        // An untyped literal takes the type of its column, so that the index is used.
        let condition = |column: &Column| match cells.get(column.at)? {
            Cell::Text(text) => Some(format!(
                "{} = {}",
                quoted(&column.name),
                postgres_protocol::escape::escape_literal(str::from_utf8(text).ok()?)
            )),
            _ => None,
        };
        let conditions: Option<Vec<_>> = table.key.iter().map(|at| condition(&table.columns[*at])).collect();
        let Some(conditions) = conditions.filter(|all| !all.is_empty() && !missing.is_empty()) else {
            return Ok(());
        };
        let names: Vec<_> = missing.iter().map(|column| quoted(&column.name)).collect();
        let sql = format!(
            "SELECT {} FROM {} WHERE {}",
            names.join(", "),
            qualified(&table.schema, &table.name),
            conditions.join(" AND ")
        );
        let select = async {
            let is_renamed = |e: &tokio_postgres::Error| {
                e.code().is_some_and(|code| ["42P01", "42703"].contains(&code.code()))
            };
            let warning = || {
                format!(
                    "a large value of {}.{} is missing in an event, because the table has changed since",
                    table.schema, table.name
                )
            };
            match self.session.client.simple_query(&sql).await {
                Err(e) if is_renamed(&e) => self.context.warn("large value", Some(warning())),
                result => return result,
            }
            Ok(Vec::new())
        };
        for message in self.session.wait(select).await? {
            let SimpleQueryMessage::Row(row) = message else { continue };
            for (at, column) in missing.iter().enumerate() {
                cells[column.at] = row.get(at).map_or(Cell::Null, |text| Cell::Text(text.to_owned().into()));
            }
        }
        Ok(())
    }
}
