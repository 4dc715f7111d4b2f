//! The publication: which tables the server sends, and creating or extending it.
//!
//! The view `pg_publication_tables` is not used. It locks every table, so one long migration would hold up all others.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::collect::CollectTree;
use ottla_connect::{Error, Result};
use serde_json::Value as Json;

use super::{catalog::Catalog, hierarchy::Node};
use crate::quoted;

/// As JSON, because later versions have more columns.
const PUBLICATION: &str = "
    SELECT oid, to_jsonb(p)::text, obj_description(oid, 'pg_publication'), xmin::text::int8, hashtext(p::text)
    FROM pg_publication p WHERE pubname = $1";
/// The comment of a publication that the source keeps in step with the tables.
const MANAGED: &str = "Managed by Ottla Connect";
const ENTRIES: &str = "
    SELECT prrelid, oid, to_jsonb(r) ->> 'prattrs', to_jsonb(r) ->> 'prqual' IS NOT NULL FROM pg_publication_rel r WHERE prpubid = $1";
const SCHEMAS: &str = "SELECT pnnspid, oid FROM pg_publication_namespace WHERE pnpubid = $1";
/// Whether the publication may have another reader. The server does not record which publications a slot is read with.
/// A source that is starting has a replication connection before it has a slot, and slots on a standby show as the
/// `catalog_xmin` of its physical slot.
const MAY_BE_SHARED: &str = "
    SELECT pg_is_in_recovery() OR EXISTS (
        SELECT FROM pg_replication_slots WHERE slot_name <> $1::text
            AND (database = current_database() AND plugin = 'pgoutput' OR slot_type = 'physical' AND catalog_xmin IS NOT NULL)
    ) OR (SELECT count(*) FROM pg_stat_replication JOIN pg_stat_activity a USING (pid) WHERE a.datname = current_database()) > 1";
/// How long the source waits for the lock on a table. All other tables wait too, so it rather tries again.
const LOCK_WAIT: &str = "10ms";
/// The same if autovacuum has the lock. It only gives way after `deadlock_timeout`, by default a second.
const AUTOVACUUM_WAIT: &str = "1500ms";

/// The result of an attempt to bring the publication in step with the tables.
#[derive(Default)]
pub(super) struct Alteration {
    pub(super) is_changed: bool,
    /// The tables that another session has locked.
    pub(super) locked: BTreeSet<String>,
    /// The first error with another cause.
    pub(super) refusal: Option<String>,
}

/// A table that a publication names.
pub(super) struct Entry {
    pub(super) oid: u32,
    /// The numbers of the only columns that are sent.
    pub(super) columns: Option<Vec<i16>>,
    pub(super) has_row_filter: bool,
}

#[derive(Default)]
pub(super) struct Publication {
    pub(super) oid: u32,
    /// The transaction that has last altered its owner or parameters, and a hash of those.
    pub(super) version: (u32, u32),
    pub(super) is_for_all: bool,
    /// The source has created it without `publication.autocreate.mode`.
    pub(super) is_managed: bool,
    /// The server sends the changes of a partition as those of its root.
    pub(super) is_via_root: bool,
    pub(super) has_generated_columns: bool,
    /// The operations that it does not send, unless the connector skips them anyway.
    pub(super) omitted: Vec<String>,
    /// By the oid of the table.
    pub(super) entries: BTreeMap<u32, Entry>,
    /// The oid of the entry for each schema, by the oid of that.
    pub(super) schemas: BTreeMap<u32, u32>,
}

impl Catalog {
    pub(super) fn publication_name(&self) -> &str {
        self.context.config.text("publication.name")
    }

    fn has_default_mode(&self) -> bool {
        self.context.config.get("publication.autocreate.mode").is_none()
    }

    pub(super) async fn publication(&self) -> Result<Option<Publication>> {
        let Some(row) = self.session.query(PUBLICATION, &[&self.publication_name()]).await?.pop() else {
            return Ok(None);
        };
        let (oid, options): (u32, Json) = (row.get(0), row.get::<_, &str>(1).parse().map_err(Error::task)?);
        let entry = |row: &tokio_postgres::Row| {
            let columns =
                row.get::<_, Option<&str>>(2).and_then(|numbers| serde_json::from_str(numbers).ok());
            (row.get(0), Entry { oid: row.get(1), columns, has_row_filter: row.get(3) })
        };
        let schemas =
            if 15 <= self.version { self.session.query(SCHEMAS, &[&oid]).await? } else { Vec::new() };
        let skipped = self.context.config.list("skipped.operations");
        Ok(Some(Publication {
            oid,
            version: (row.get::<_, i64>(3) as u32, row.get::<_, i32>(4).cast_unsigned()),
            is_for_all: options["puballtables"] == true,
            is_managed: self.has_default_mode() && row.get::<_, Option<&str>>(2) == Some(MANAGED),
            is_via_root: options["pubviaroot"] == true,
            has_generated_columns: options["pubgencols"] == "s",
            omitted: [("insert", "c"), ("update", "u"), ("delete", "d"), ("truncate", "t")]
                .into_iter()
                .filter(|(name, letter)| options[format!("pub{name}")] == false && !skipped.contains(letter))
                .map(|(name, _)| name.into())
                .collect(),
            entries: self.session.query(ENTRIES, &[&oid]).await?.iter().map(entry).collect_tree(),
            schemas: schemas.iter().map(|row| (row.get(0), row.get(1))).collect_tree(),
        }))
    }

    fn with_advice(&self, e: Error) -> Error {
        if !e.to_string().contains("[42501]") {
            return e;
        }
        Error::task(format_args!(
            "{e}. Only a superuser can publish all tables, and only their owner some: create or alter the publication {} yourself",
            self.publication_name()
        ))
    }

    /// Returns whether it was missing. The publication must be older than the slot, so this comes first.
    pub(super) async fn ensure_publication(&self) -> Result<bool> {
        let (name, mode) =
            (self.publication_name(), |mode| self.context.config.is("publication.autocreate.mode", mode));
        if self.publication().await?.is_some() {
            return Ok(false);
        } else if mode("disabled") {
            return Err(Error::task(format_args!(
                "the publication {name} does not exist: create it, or change publication.autocreate.mode"
            )));
        }
        let tables = if mode("all_tables") { "FOR ALL TABLES" } else { "" };
        let options = if 18 <= self.version { "WITH (publish_generated_columns = stored)" } else { "" };
        let name = quoted(name);
        let comment = if self.has_default_mode() {
            format!("COMMENT ON PUBLICATION {name} IS '{MANAGED}'")
        } else {
            String::new()
        };
        let created =
            self.session.run(&format!("CREATE PUBLICATION {name} {tables} {options}; {comment}")).await;
        created.map(|()| true).map_err(|e| self.with_advice(e))
    }

    pub(super) async fn may_share_publication(&self) -> Result<bool> {
        let slot = self.context.config.text("slot.name");
        Ok(self.session.query(MAY_BE_SHARED, &[&slot]).await?.remove(0).get(0))
    }

    /// Adds a table. A partitioned table brings its partitions, also future ones.
    pub(super) async fn publish(&self, table: &Node) -> Result<()> {
        self.alter_publication("ADD", &[table], "'5s'").await
    }

    /// Adds or drops as many of the tables as it can. `how` is `ADD` or `DROP`.
    pub(super) async fn alter_each(&self, how: &str, tables: &[&Node], result: &mut Alteration) {
        if tables.len() > 1 && self.alter_publication(how, tables, &format!("'{LOCK_WAIT}'")).await.is_ok() {
            result.is_changed = true;
            return;
        }
        for &table in tables {
            // Every role can see that an autovacuum worker has no user.
            let wait = format!(
                "CASE WHEN EXISTS (
                    SELECT FROM pg_locks l JOIN pg_stat_activity a USING (pid)
                    WHERE l.relation = {} AND l.granted AND a.datname = current_database() AND a.usesysid IS NULL
                ) THEN '{AUTOVACUUM_WAIT}' ELSE '{LOCK_WAIT}' END",
                table.oid
            );
            match self.alter_publication(how, &[table], &wait).await.map_err(|e| e.to_string()) {
                Ok(()) => result.is_changed = true,
                Err(why) if why.contains("[55P03]") => _ = result.locked.insert(table.label()),
                Err(why) => {
                    let has_responded = why.contains("PostgreSQL reports");
                    result.refusal.get_or_insert(why);
                    if !has_responded {
                        return;
                    }
                }
            }
        }
    }

    /// `wait` is an SQL expression for the lock timeout.
    async fn alter_publication(&self, how: &str, tables: &[&Node], wait: &str) -> Result<()> {
        let list = Vec::from_iter(tables.iter().map(|table| format!("ONLY {}", table.quoted()))).join(", ");
        let name = quoted(self.publication_name());
        let sql = format!(
            "SELECT set_config('lock_timeout', {wait}, true); ALTER PUBLICATION {name} {how} TABLE {list}"
        );
        match self.session.run(&sql).await {
            // The task and the request for a snapshot can both add a new table.
            Err(e) if tables.len() == 1 && e.to_string().contains("[42710]") => Ok(()),
            result => result.map_err(|e| self.with_advice(e)),
        }
    }
}
