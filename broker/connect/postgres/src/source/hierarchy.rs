//! All tables of the database, with the partitions' parents.

use std::collections::BTreeMap;

use ottla_base::collect::CollectTree;
use ottla_connect::Result;

use super::settings::Filters;
use crate::{connection::Session, qualified};

const TABLES: &str = "
    SELECT c.oid, nspname::text, relname::text, relnamespace, relkind = 'p', relkind <> 'f' AND relpersistence = 'p', relfilenode,
        relnatts, inhparent,
        relreplident = 'f' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND (indisreplident OR indisprimary AND indimmediate AND relreplident = 'd')),
        ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND atthasmissing),
        relfilenode IN (0, c.oid) AND NOT EXISTS (SELECT FROM pg_attribute a WHERE attrelid = c.oid AND attnum > 0 AND NOT a.xmin = t.xmin),
        coalesce(i.xmin = t.xmin, false), coalesce(i.xmin::text::int8, 0),
        ARRAY(SELECT h.inhparent FROM pg_inherits h WHERE h.inhrelid = c.oid AND NOT relispartition)
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_type t ON t.oid = reltype
        LEFT JOIN pg_inherits i ON relispartition AND inhrelid = c.oid
    WHERE relkind IN ('r', 'p', 'f') AND relpersistence <> 't' AND nspname NOT IN ('pg_catalog', 'information_schema')";

pub(super) struct Node {
    pub(super) oid: u32,
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) schema_oid: u32,
    pub(super) is_partitioned: bool,
    /// It is neither unlogged nor foreign.
    pub(super) is_logged: bool,
    pub(super) file: u32,
    pub(super) attributes: i16,
    parent: Option<u32>,
    pub(super) has_identity: bool,
    /// The columns that were added with a default, which existing rows have got without being rewritten.
    pub(super) filled: Vec<String>,
    /// It has been neither altered, renamed nor rewritten since the transaction that created it.
    pub(super) is_unaltered: bool,
    /// That transaction has also made it a partition.
    pub(super) was_always_partition: bool,
    /// The transaction that has made it a partition, or 0.
    pub(super) attached_by: u32,
    /// The tables that it inherits from, unless it is a partition.
    pub(super) inherits: Vec<u32>,
}

impl Node {
    pub(super) fn path(&self) -> [&str; 2] {
        [&self.schema, &self.name]
    }

    pub(super) fn label(&self) -> String {
        self.path().join(".")
    }

    pub(super) fn quoted(&self) -> String {
        qualified(&self.schema, &self.name)
    }
}

#[derive(Default)]
pub(super) struct Hierarchy(pub(super) BTreeMap<u32, Node>);

impl Hierarchy {
    pub(super) async fn read(session: &Session) -> Result<Hierarchy> {
        let node = |row: &tokio_postgres::Row| Node {
            oid: row.get(0),
            schema: row.get(1),
            name: row.get(2),
            schema_oid: row.get(3),
            is_partitioned: row.get(4),
            is_logged: row.get(5),
            file: row.get(6),
            attributes: row.get(7),
            parent: row.get(8),
            has_identity: row.get(9),
            filled: row.get(10),
            is_unaltered: row.get(11),
            was_always_partition: row.get(12),
            attached_by: row.get::<_, i64>(13) as u32,
            inherits: row.get(14),
        };
        Ok(Hierarchy(
            session.query(TABLES, &[]).await?.iter().map(|row| (row.get(0), node(row))).collect_tree(),
        ))
    }

    /// A table, and then all of which it is a partition or from which it inherits.
    pub(super) fn ancestry<'a>(&'a self, table: &'a Node) -> Vec<&'a Node> {
        let mut parents = self.lineage(table);
        let mut next = 0;
        while let Some(&table) = parents.get(next) {
            parents.extend(table.inherits.iter().filter_map(|oid| self.0.get(oid)));
            next += 1;
        }
        parents
    }

    /// The table in an exclude list that leaves `table` out. A parent's queries show the rows of its partitions and of
    /// the tables that inherit from it, but `table.include.list` can name the latter.
    pub(super) fn excluded_by<'a>(&'a self, table: &'a Node, filters: &Filters) -> Option<&'a Node> {
        let is_named = !table.inherits.is_empty() && filters.names_table(&table.label());
        let parents = if is_named { self.lineage(table) } else { self.ancestry(table) };
        parents.into_iter().find(|own| filters.exclude(&own.path()))
    }

    /// A table, and then those of which it is a partition.
    pub(super) fn lineage<'a>(&'a self, table: &'a Node) -> Vec<&'a Node> {
        std::iter::successors(Some(table), |table| self.0.get(&table.parent?)).collect()
    }
}
