//! Asks the server about columns and types, on an ordinary connection beside the one for replication.

use std::sync::Arc;
use std::{collections::BTreeMap, time::Duration};

use ottla_base::{collect::CollectTree, env::Env};
use ottla_connect::{Context, Error, Result};
use parking_lot::Mutex;
use tokio_postgres::types::Type;

use super::exclusions::Exclusions;
use super::{
    definition::ColumnDefinition,
    hierarchy::Hierarchy,
    pgoutput::{Relation, RelationColumn},
    settings::{self, ExcludeItem, Filters},
    table::{Column, Table},
};
use crate::{connection::Session, types::Mapping};

const CATALOG_WITHIN: Duration = Duration::from_secs(60);

/// The start of a query over the type of the column `a`, and the users' types that it contains.
macro_rules! type_parts {
    () => {
        "
            WITH RECURSIVE parts (oid) AS (
                SELECT a.atttypid
                UNION
                SELECT part FROM parts JOIN pg_type p USING (oid), LATERAL (
                    VALUES (p.typbasetype), (p.typelem)
                    UNION ALL SELECT rngsubtype FROM pg_range r WHERE p.oid::text IN (rngtypid::text, to_jsonb(r) ->> 'rngmultitypid')
                    UNION ALL SELECT f.atttypid FROM pg_attribute f WHERE f.attrelid = p.typrelid AND f.attnum > 0
                ) AS contained (part) WHERE part >= 16384
            )"
    };
}

/// The columns of tables, each with its place in the key. The key is the index of the replica identity, the primary key, or
/// another unique index of required columns. A column with a default does not count as required in events, so that adding one
/// is a compatible change of their schema. Oids from 16384 on are those of users' types, which can be altered.
const COLUMNS: &str = concat!("
    SELECT relid, attnum, attname::text, atttypid, atttypmod, a.xmin::text::int8, array_position(key.columns, attnum),
        CASE WHEN atttypid < 16384 THEN '{}' ELSE ARRAY(", type_parts!(), "
            SELECT hashtext(e.oid || enumlabel::text) FROM parts JOIN pg_enum e ON enumtypid = parts.oid
            UNION ALL
            SELECT hashtext(string_agg(f.attnum::text, ',' ORDER BY f.attnum) || p.oid)
            FROM parts JOIN pg_type p USING (oid) JOIN pg_attribute f ON f.attrelid = p.typrelid
            WHERE f.attnum > 0 AND NOT f.attisdropped GROUP BY p.oid
            ORDER BY 1
        ) END,
        attnotnull AND NOT atthasdef, attgenerated::text, format_type(base.oid, -1),
        CASE WHEN base.typtype = 'b' AND base.typnamespace <> 'pg_catalog'::regnamespace THEN base.typnamespace::regnamespace::text END,
        CASE WHEN atttypid < 16384 THEN '{}' ELSE ARRAY(", type_parts!(), "
            SELECT hashtext(e.oid || '@' || e.xmin::text) FROM parts JOIN pg_enum e ON enumtypid = parts.oid ORDER BY 1
        ) END
    FROM unnest($1::oid[]) AS given (relid) LEFT JOIN LATERAL (
        SELECT (indkey::int2[])[0:indnkeyatts - 1] AS columns FROM pg_index
        WHERE indrelid = relid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL
            AND NOT EXISTS (
                SELECT FROM pg_attribute
                WHERE attrelid = relid AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]) AND NOT attnotnull
            )
        ORDER BY indisreplident DESC, indisprimary DESC, indexrelid LIMIT 1
    ) key ON true
    JOIN pg_attribute a ON attrelid = relid AND attnum > 0 AND NOT attisdropped
    JOIN pg_type t ON t.oid = atttypid
    JOIN pg_type base ON base.oid = CASE t.typtype WHEN 'd' THEN t.typbasetype ELSE t.oid END
    ORDER BY relid, attnum");
const COLUMN_NAMES: &str = "
    SELECT attrelid, attname::text FROM pg_attribute WHERE attrelid = ANY ($1::oid[]) AND attnum > 0 AND NOT attisdropped";
const TYPE: &str = "
    SELECT typname::text, typtype::text, typbasetype, typtypmod,
        CASE WHEN typcategory = 'A' AND typdelim = ',' AND typname ~ '^_' THEN typelem ELSE 0 END,
        ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder)
    FROM pg_type t WHERE oid = $1";

pub(super) fn excluded_key(schema: &str, table: &str, column: &str) -> Error {
    Error::task(format_args!(
        "the excluded column {schema}.{table}.{column} would be published in the key: give the table a primary key without it, exclude the \
         table, or take the column out of column.exclude.list"
    ))
}

pub(super) struct CatalogColumn {
    pub(super) definition: ColumnDefinition,
    is_required: bool,
    /// The letter of `pg_attribute.attgenerated`, or nothing.
    pub(super) generated: String,
    /// Its type in SQL, without a domain or a length.
    pub(super) type_name: String,
    /// The quoted schema of a type that an extension has defined.
    pub(super) type_schema: Option<String>,
}

pub(super) struct Catalog {
    pub(super) session: Arc<Session>,
    pub(super) exclusions: Mutex<Exclusions>,
    /// The decimal places of the database's currency.
    money_places: i32,
    pub(super) context: Context,
    pub(super) filters: Filters,
    /// The server's major version.
    pub(super) version: u32,
    /// Base types never change.
    known: BTreeMap<(u32, i32), Mapping>,
    /// For each type that the stream has announced, its schema and its name. Those of a domain are of its base type.
    pub(super) announced: BTreeMap<u32, (String, String)>,
}

impl Catalog {
    pub(super) async fn connect<E: Env>(env: &E, context: &Context) -> Result<Catalog> {
        let session = settings::server(&context.config)?.connect(env, CATALOG_WITHIN).await?;
        let money_places =
            session.query("SELECT pg_catalog.scale(1::money::numeric)", &[]).await?.remove(0).get(0);
        session.use_known_formats().await?;
        let settings =
            "SELECT current_setting('wal_level'), current_setting('server_version_num')::int / 10000";
        let row = session.query(settings, &[]).await?.remove(0);
        if row.get::<_, &str>(0) != "logical" {
            return Err(Error::task(format_args!(
                "the server has wal_level={}: run ALTER SYSTEM SET wal_level = logical, and restart it",
                row.get::<_, &str>(0)
            )));
        }
        Ok(Catalog {
            session: Arc::new(session),
            exclusions: Exclusions::load(context)?.into(),
            money_places,
            context: context.clone(),
            filters: Filters::new(&context.config)?,
            version: row.get::<_, i32>(1).cast_unsigned(),
            known: BTreeMap::new(),
            announced: BTreeMap::new(),
        })
    }

    /// By the oid of the table.
    pub(super) async fn columns(&self, tables: &[u32]) -> Result<BTreeMap<u32, Vec<CatalogColumn>>> {
        let mut all = BTreeMap::<u32, Vec<_>>::new();
        for row in self.session.query_typed(COLUMNS, &[(&tables, Type::OID_ARRAY)]).await? {
            all.entry(row.get(0)).or_default().push(CatalogColumn {
                definition: ColumnDefinition {
                    number: row.get(1),
                    name: row.get(2),
                    type_oid: row.get(3),
                    modifier: row.get(4),
                    version: row.get::<_, i64>(5) as u32,
                    key: row.get(6),
                    labels: row.get(7),
                    label_versions: row.get(12),
                },
                is_required: row.get(8),
                generated: row.get(9),
                type_name: row.get(10),
                type_schema: row.get(11),
            });
        }
        Ok(all)
    }

    /// The names of a table's columns, by their numbers.
    pub(super) async fn column_names(&self, table: u32) -> Result<BTreeMap<i16, String>> {
        let columns = self.columns(&[table]).await?.remove(&table).unwrap_or_default();
        Ok(columns
            .into_iter()
            .map(|column| (column.definition.number, column.definition.name))
            .collect_tree())
    }

    /// Returns the items of the exclude lists that match nothing, or fails if one is not a full name.
    pub(super) async fn check_exclusions(&self, tables: &Hierarchy) -> Result<Vec<ExcludeItem>> {
        let mut columns = Vec::new();
        if self.context.config.get("column.exclude.list").is_some() {
            let oids = Vec::from_iter(tables.0.keys().copied());
            columns = self.session.query_typed(COLUMN_NAMES, &[(&oids, Type::OID_ARRAY)]).await?;
        }
        let mut paths: Vec<Vec<&str>> = Vec::new();
        for table in tables.0.values() {
            paths.push(vec![table.schema.as_str()]);
            paths.push(table.path().to_vec());
        }
        for row in &columns {
            let table = &tables.0[&row.get::<_, u32>(0)];
            paths.push(vec![table.schema.as_str(), table.name.as_str(), row.get::<_, &str>(1)]);
        }
        self.filters.check_exclusions(&paths).map_err(Error::task)
    }

    fn base_mapping(&self, name: &str, modifier: i32) -> Option<Mapping> {
        Mapping::of(name, if name == "money" { self.money_places } else { modifier }, &self.context.config)
    }

    /// The columns of a change that were excluded under another name. `owner` is the table whose topic gets
    /// the change.
    async fn withheld(&self, relation: &Relation, owner: u32) -> Result<Vec<String>> {
        if self.context.config.get("column.exclude.list").is_none() {
            return Ok(Vec::new());
        }
        let present = self.column_names(owner).await?;
        let sent = Vec::from_iter(relation.columns.iter().map(|column| &*column.name));
        let withheld = self.exclusions.lock().withheld(owner, &sent, &present);
        let is_guess = |name: &&&str| {
            present.values().all(|own| own != **name)
                && self.filters.allow(&[&relation.schema, &relation.name, name])
        };
        if let Some(names) = crate::listed(withheld.iter().filter(is_guess)) {
            let warning = format!(
                "events of {} lack former columns, which may have been excluded ones: {names}",
                relation.name
            );
            self.context.warn("withheld", Some(warning));
        }
        Ok(withheld.into_iter().map(String::from).collect())
    }

    /// The mapping of a type that was dropped after the change. Unless it was a domain, it was most likely an enum.
    fn dropped(&self, oid: u32) -> Mapping {
        let (schema, name) = self.announced.get(&oid).map_or(("", ""), |(schema, name)| (schema, name));
        let item = name.strip_prefix('_');
        // The stream leaves the schema `pg_catalog` out.
        let built_in = self.base_mapping(item.unwrap_or(name), -1).filter(|_| schema.is_empty());
        let mapping = built_in.unwrap_or_else(|| Mapping::unknown(false));
        if item.is_some() { mapping.array() } else { mapping }
    }

    /// Returns `None` for a type that Debezium's events do not know.
    async fn mapping(&mut self, oid: u32, modifier: i32) -> Result<Option<Mapping>> {
        if let Some(known) = self.known.get(&(oid, modifier)) {
            return Ok(Some(known.clone()));
        }
        let Some(row) = self.session.query(TYPE, &[&oid]).await?.pop() else {
            return Ok(Some(self.dropped(oid)));
        };
        if row.get::<_, &str>(0) == "money"
            && self
                .context
                .config
                .optional::<i32>("money.fraction.digits")?
                .is_some_and(|given| given != self.money_places)
        {
            return Err(Error::task(format_args!(
                "the database's currency has {} decimal places: remove money.fraction.digits",
                self.money_places
            )));
        }
        let element: u32 = row.get(4);
        Ok(match row.get(1) {
            "d" => Box::pin(self.mapping(row.get(2), row.get(3))).await?,
            "e" => Some(Mapping::enumeration(&row.get::<_, Vec<String>>(5))),
            _ if element != 0 => Box::pin(self.mapping(element, modifier)).await?.map(Mapping::array),
            "c" => None,
            _ => self
                .base_mapping(row.get(0), modifier)
                .inspect(|found| _ = self.known.insert((oid, modifier), found.clone())),
        })
    }

    /// Adds what the stream does not say: the types' meanings, the order of the key, and which columns are required. Those are
    /// as of now, which may be later than the changes.
    ///
    /// If the table or its key has gone since, the first of `known_keys` that the relation has is the key.
    pub(super) async fn describe(
        &mut self,
        relation: &Relation,
        owner: u32,
        known_keys: &[Vec<String>],
    ) -> Result<Table> {
        let Relation { oid, schema, name, identity, columns: sent } = relation;
        let now = self.columns(&[*oid]).await?.remove(oid).unwrap_or_default();
        let withheld = self.withheld(relation, owner).await?;
        let marks_key = *identity != b'f' && sent.iter().any(|column| column.is_identity);
        let has_whole_key = !now.is_empty()
            && now
                .iter()
                .filter(|column| column.definition.key.is_some())
                .all(|own| sent.iter().any(|column| column.name == own.definition.name));
        let is_sent = |key: &&Vec<String>| {
            !key.is_empty() && key.iter().all(|name| sent.iter().any(|column| column.name == *name))
        };
        let known_key = known_keys.iter().find(is_sent);
        let mut columns = Vec::new();
        for (at, RelationColumn { name: column, type_oid, modifier, is_identity }) in sent.iter().enumerate()
        {
            let own = now.iter().find(|own| own.definition.name == *column);
            let place = own.and_then(|own| own.definition.key);
            let key_place = if marks_key {
                is_identity.then_some(place.unwrap_or(i32::MAX))
            } else if has_whole_key {
                place
            } else {
                known_key
                    .and_then(|key| key.iter().zip(1..).find(|(name, _)| *name == column))
                    .map(|(_, place)| place)
            };
            let is_in_row = self.filters.allow(&[schema, name, column]) && !withheld.contains(column);
            if !is_in_row && key_place.is_none() {
                continue;
            } else if self.filters.exclude_column(&[schema, name, column]) {
                return Err(excluded_key(schema, name, column));
            }
            let mapping = self.mapping(*type_oid, *modifier).await?;
            columns.push(Column {
                name: column.clone(),
                at,
                mapping: mapping.unwrap_or_else(|| {
                    Mapping::unknown(self.context.config.flag("include.unknown.datatypes"))
                }),
                is_required: own.is_some_and(|own| own.is_required) || key_place.is_some(),
                is_in_row,
                key_place,
            });
        }
        Ok(Table::new(self.context.config.text("topic.prefix"), schema, name, columns))
    }
}
