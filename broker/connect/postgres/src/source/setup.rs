//! Prepares the publication and the slot, and makes sure that no change was lost since the last offset.

use ottla_connect::{Error, Result};
use pgwire_replication::Lsn;

use super::{
    catalog::{Catalog, Published, qualified},
    position::{Position, Stored},
};
use crate::quoted;

const SERVER: &str = "
    SELECT current_setting('wal_level'), (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - '0/0')::int8";
const SLOT: &str = "
    SELECT plugin = 'pgoutput' AND database = current_database(), active_pid, (confirmed_flush_lsn - '0/0')::int8,
        restart_lsn IS NULL OR to_jsonb(s) ->> 'wal_status' = 'lost'
    FROM pg_replication_slots s WHERE slot_name = $1";
const TABLES: &str = "
    SELECT nspname::text, relname::text FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind = 'r' AND relpersistence = 'p' AND nspname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2";

pub(super) enum Start {
    Resume(Position),
    /// Changes are lost, and the offset has to say so before anything else happens.
    Lost(String),
    /// There is no usable offset. The slot may be left from an attempt that has failed during its snapshot.
    Fresh {
        has_slot: bool,
    },
}

impl Catalog {
    /// Returns the tables that are captured. The publication must be older than the slot, so this comes first.
    pub(super) async fn prepare_publication(&self) -> Result<Vec<Published>> {
        let (config, session) = (&self.context.config, &self.session);
        let (name, mode) =
            (config.text("publication.name"), |mode| config.is("publication.autocreate.mode", mode));
        let is_for_all = session
            .query("SELECT puballtables FROM pg_publication WHERE pubname = $1", &[&name])
            .await?
            .pop()
            .map(|row| row.get::<_, bool>(0));
        let advice = |e: Error| {
            Error::task(format_args!(
                "{e}. Only a superuser can publish all tables, and only their owner some: create the publication {name} beforehand"
            ))
        };
        match is_for_all {
            None if mode("disabled") => {
                return Err(Error::task(format_args!(
                    "the publication {name} does not exist: create it, or change publication.autocreate.mode"
                )));
            }
            None => session
                .run(&format!(
                    "CREATE PUBLICATION {} {}",
                    quoted(name),
                    if mode("all_tables") { "FOR ALL TABLES" } else { "" }
                ))
                .await
                .map_err(advice)?,
            Some(_) => {}
        }
        if mode("filtered") && is_for_all != Some(true) {
            let (present, all) = (self.published().await?, session.query(TABLES, &[]).await?);
            let is_due = |(schema, table): &(&str, &str)| {
                self.filters.allow(&[schema, table])
                    && !present.iter().any(|own| (&*own.schema, &*own.name) == (schema, table))
            };
            let missing: Vec<_> = all
                .iter()
                .map(|row| (row.get(0), row.get(1)))
                .filter(is_due)
                .map(|(schema, table)| format!("ONLY {}", qualified(schema, table)))
                .collect();
            if !missing.is_empty() {
                session
                    .run(&format!("ALTER PUBLICATION {} ADD TABLE {}", quoted(name), missing.join(", ")))
                    .await
                    .map_err(advice)?;
            }
        }
        let mut tables = self.published().await?;
        let bare: Vec<_> = tables
            .iter()
            .filter(|table| !table.has_identity)
            .map(|table| format!("{}.{}", table.schema, table.name))
            .collect();
        let warning = format!(
            "PostgreSQL refuses updates and deletes in published tables without a primary key or replica identity: add a key, set REPLICA IDENTITY FULL, or remove them from the publication {name}: {}",
            bare.join(", ")
        );
        self.context.warn("identity", (!bare.is_empty()).then_some(warning));
        tables.retain(|table| self.filters.allow(&[&table.schema, &table.name]));
        self.context.warn("tables", tables.is_empty().then(|| format!("no table of the publication {name} is captured: check table.include.list, which names SCHEMA.TABLE")));
        Ok(tables)
    }

    pub(super) async fn check_server(&self) -> Result<u64> {
        let row = self
            .session
            .query(SERVER, &[])
            .await?
            .pop()
            .ok_or_else(|| Error::task("the server has not reported its settings"))?;
        match row.get(0) {
            "logical" => Ok(row.get::<_, i64>(1) as u64),
            level => Err(Error::task(format_args!(
                "the server has wal_level={level}: run ALTER SYSTEM SET wal_level = logical, and restart it"
            ))),
        }
    }

    /// `log_end` is the server's current position.
    pub(super) async fn find_start(&self, stored: Stored, log_end: u64) -> Result<Start> {
        let (config, name) = (&self.context.config, self.context.config.text("slot.name"));
        let slot = self.session.query(SLOT, &[&name]).await?.pop();
        if let Some(slot) = &slot {
            if slot.get::<_, Option<bool>>(0) != Some(true) {
                return Err(Error::task(format_args!(
                    "the replication slot {name} is for another database or plugin: choose another slot.name"
                )));
            } else if let Some(process) = slot.get::<_, Option<i32>>(1) {
                return Err(Error::task(format_args!(
                    "the replication slot {name} is in use by the server's process {process}: if this lasts, give each connector its own slot.name"
                )));
            } else if slot.get::<_, Option<bool>>(3) == Some(true) {
                return Err(Error::task(format_args!(
                    "the server has invalidated the replication slot {name}, so changes are lost: raise max_slot_wal_keep_size, drop the slot, and reset the connector's offsets"
                )));
            }
        }
        let confirmed = slot.map(|slot| slot.get::<_, Option<i64>>(2).unwrap_or(0) as u64);
        let (is_recorded, may_snapshot) =
            (matches!(stored, Stored::Lost(_)), config.is("snapshot.mode", "when_needed"));
        let loss = match (stored, confirmed) {
            (Stored::Lost(why), _) => why,
            (Stored::Nothing, _) => return Ok(Start::Fresh { has_slot: confirmed.is_some() }),
            (_, None) => format!("the replication slot {name} was dropped"),
            (Stored::Own(position), Some(confirmed)) if position.lsn < confirmed => format!(
                "the replication slot {name} is at {}, after the offset {}: it was recreated, or another reader has used it",
                Lsn(confirmed),
                Lsn(position.lsn)
            ),
            // The log will grow past the offset.
            (Stored::Own(position), _) if log_end < position.lsn => {
                return Ok(Start::Lost(format!(
                    "the server's log ended at {}, before the offset {}: it is another server, or was restored",
                    Lsn(log_end),
                    Lsn(position.lsn)
                )));
            }
            (Stored::Own(position) | Stored::Debezium(position), _) => return Ok(Start::Resume(position)),
        };
        if may_snapshot && !is_recorded {
            // A new slot would hide the loss from a task that starts after a failed snapshot.
            return Ok(Start::Lost(loss));
        } else if !may_snapshot {
            let connector = &self.context.name;
            return Err(Error::task(format_args!(
                "{loss}, so changes may be lost. For a new snapshot, run `ottla connect stop {connector}`, `ottla connect offsets {connector} --reset` and `ottla connect resume {connector}`"
            )));
        }
        self.context.warn(
            "lost",
            Some(format!(
                "{loss}: a new snapshot follows, which has no events for the rows that were deleted meanwhile"
            )),
        );
        Ok(Start::Fresh { has_slot: confirmed.is_some() })
    }
}
