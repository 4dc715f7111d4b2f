//! The source's tables, as comparisons and repairs need them.

use ottla_base::{collect::FromItems, env::Env};
use ottla_connect::Context;
use ottla_connect::{Error, Instance, Result, data::Record};
use serde::Deserialize;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

use super::{
    catalog::Catalog,
    definition::Definition,
    events::{Events, Origin},
    inventory::Inventory,
    table::{Row, Table},
    tracker::Tracker,
};
use super::{
    pgoutput::Cell,
    position::Stored,
    request,
    state::{self, TableState},
    stopped,
    view::LOG_END,
};
use crate::{connection::Session, headers::Signal, types::Form};

pub(crate) struct OriginalColumn {
    pub(crate) name: String,
    pub(crate) type_name: String,
    pub(crate) form: Form,
}

pub(crate) struct Original {
    /// Its topic before the source's transforms.
    pub(crate) topic: String,
    pub(crate) label: String,
    /// What follows `FROM`.
    pub(crate) source: String,
    /// The condition for the rows that are published.
    pub(crate) condition: String,
    pub(crate) columns: Vec<OriginalColumn>,
    /// Indexes into `columns`.
    pub(crate) key: Vec<usize>,
    /// The generated columns that are not published.
    pub(crate) unsent: Vec<String>,
    /// An event of the table after the source's transforms, unless they drop it.
    pub(crate) event: Result<Option<Record>>,
    /// Only the first captured partition of a table has it.
    pub(crate) family: Option<Family>,
}

/// The partitions of a table, by their names without schemas.
pub(crate) struct Family {
    pub(crate) own: String,
    pub(crate) root: String,
    pub(crate) leaves: Vec<String>,
    pub(crate) all_tables: BTreeSet<String>,
}

/// A table that has been captured and is still included, but is not published or has had a record refused.
pub(crate) struct StoppedTable {
    /// Its topic before the source's transforms.
    pub(crate) topic: String,
    /// Its topic after them.
    pub(crate) routed_topic: String,
    pub(crate) label: String,
    /// Its name without the schema.
    pub(crate) name: String,
    /// The cause and its remedy.
    pub(crate) cause: &'static str,
}

pub(crate) struct Originals {
    catalog: Catalog,
    inventory: Inventory,
    /// The topic, the last definition and the cause for each [`StoppedTable`].
    stopped: Vec<(String, Definition, &'static str)>,
    pub(crate) source: Instance,
}

/// A snapshot event of a row of zeros, after the source's transforms.
fn sample_event(source: &mut Instance, table: &Table) -> Result<Option<Record>> {
    let values = table.columns.iter().map(|column| column.mapping.zero()).collect();
    let row = Row { values, inexact: Vec::new() };
    let mut event = Events::new(&source.context).event(table, "r", [None, Some(row)], &Origin::default());
    event.timestamp = Some(0);
    source.transforms.apply(event)
}

/// A table's state by the offsets in `context`.
fn stored_state(context: &Context, topic: &str) -> TableState {
    let offset = context.offset(&state::partition(context.config.text("topic.prefix"), topic));
    offset.and_then(|offset| TableState::deserialize(offset).ok()).unwrap_or_default()
}

impl Originals {
    pub(crate) async fn connect<E: Env>(env: &E, source: Instance) -> Result<Originals> {
        let (catalog, tracker) =
            (Catalog::connect(env, &source.context).await?, Tracker::new(&source.context)?);
        let mut inventory = Inventory::take(&catalog, &|topic| tracker.owner(topic)).await?;
        let schemas = inventory.captured.values().flat_map(|captured| &captured.key_schemas);
        let path = BTreeSet::from_items(schemas.map(|schema| format!(", {schema}")));
        catalog
            .session
            .run(&format!(
                "RESET lc_monetary; SET lock_timeout = '10s'; SET search_path = pg_catalog{}",
                String::from_iter(path)
            ))
            .await?;
        let mut stopped = Vec::new();
        for (topic, state) in tracker.states() {
            if let Some(cause) = stopped::cause(state, topic, &inventory, &catalog.filters) {
                stopped.push((topic.clone(), state.table.clone(), cause));
            }
        }
        inventory.captured.retain(|topic, _| tracker.state(topic).refusal.is_none());
        inventory.topics.retain(|_, topic| tracker.state(topic).refusal.is_none());
        Ok(Originals { catalog, inventory, stopped, source })
    }

    /// Leaves out those whose events the source's transforms drop.
    pub(crate) fn stopped_tables(&mut self) -> Vec<StoppedTable> {
        let mut tables = Vec::new();
        for (topic, definition, cause) in &self.stopped {
            // An event without columns is enough to find the topic.
            let prefix = self.source.context.config.text("topic.prefix");
            let table = Table::new(prefix, &definition.schema, &definition.name, Vec::new());
            let routed_topic = match sample_event(&mut self.source, &table) {
                Ok(Some(event)) => event.topic.to_string(),
                Ok(None) => continue,
                Err(_) => topic.clone(),
            };
            tables.push(StoppedTable {
                topic: topic.clone(),
                routed_topic,
                label: definition.label(),
                name: definition.name.clone(),
                cause,
            });
        }
        tables
    }

    pub(crate) fn session(&self) -> Arc<Session> {
        self.catalog.session.clone()
    }

    /// Fails unless the source reads its slot. It refuses to after a restore, when the copy may have the only
    /// newer rows.
    pub(crate) async fn require_streaming(&mut self) -> Result<()> {
        let Catalog { session, context, .. } = &self.catalog;
        let sql = "SELECT 1 FROM pg_replication_slots WHERE active AND slot_name = $1::text";
        let offset = context.offset(&serde_json::json!({"server": context.config.text("topic.prefix")}));
        let has_loss = offset
            .is_some_and(|offset| matches!(Stored::read(offset), Ok(Stored::Own(own)) if own.loss.is_some()));
        for _ in 0..if has_loss { 0 } else { 10 } {
            if !session.query(sql, &[&context.config.text("slot.name")]).await?.is_empty() {
                return Ok(());
            }
            session.sleep(Duration::from_millis(500)).await;
        }
        Err(Error::task(format_args!(
            "{0} does not stream changes, so its database may be older than the copy: see `ottla connect status {0}`",
            context.name
        )))
    }

    /// Returns a position in the log that is past every change which queries have seen so far.
    pub(crate) async fn log_end(&mut self) -> Result<u64> {
        let session = &self.catalog.session;
        // An asynchronous commit is flushed within this time.
        let delay = session
            .number("SELECT (3000 * extract(epoch FROM current_setting('wal_writer_delay')::interval))::int8")
            .await?;
        session.sleep(Duration::from_millis(delay)).await;
        session.number(&format!("SELECT {LOG_END}")).await
    }

    /// A table's signal, as of when this was connected.
    pub(crate) fn signal(&self, topic: &str) -> Signal {
        stored_state(&self.source.context, topic).signal
    }

    /// Returns up to where the source has committed a table's events, by the offsets in `context`.
    ///
    /// # Errors
    /// Its topic lacks existing rows for now, or the table is no longer as it was described.
    pub(crate) fn position(&self, context: &Context, topic: &str) -> Result<u64> {
        let prefix = context.config.text("topic.prefix");
        let state = stored_state(context, topic);
        if state.refusal.is_some() {
            return Err(Error::task("its capture has just stopped"));
        }
        if state.snapshot.is_some() || !request::stored(context)?.is_empty() {
            return Err(Error::task("its snapshot is under way"));
        }
        if state.is_gone || state.table != self.inventory.captured[topic].definition {
            return Err(Error::task("the table has just been created or altered"));
        }
        match context.offset(&serde_json::json!({"server": prefix})).map(Stored::read).transpose()? {
            Some(Stored::Own(checkpoint)) => Ok(checkpoint.position.lsn),
            _ => Ok(0),
        }
    }

    /// The snapshot events for rows, after the source's transforms. A row has a text for each of the table's
    /// columns.
    pub(crate) async fn events(
        &mut self,
        original: &Original,
        rows: Vec<Vec<Option<String>>>,
        now_ms: i64,
    ) -> Result<Vec<Record>> {
        let captured = &self.inventory.captured[&original.topic];
        let mut table = self.catalog.describe(&captured.relation(), captured.definition.oid, &[]).await?;
        if !table.columns.iter().map(|column| (column.at, &column.name)).eq(original
            .columns
            .iter()
            .map(|column| &column.name)
            .enumerate())
        {
            return Err(Error::task("the table has just been altered"));
        }
        let mut events = Events::new(&self.source.context);
        events.now = now_ms;
        let origin = Origin { time: now_ms * 1_000, snapshot: Some("incremental"), ..Origin::default() };
        let mut records = Vec::new();
        for row in rows {
            let cells = row.into_iter().map(|text| text.map_or(Cell::Null, |text| Cell::Text(text.into())));
            let row = table.read(cells.collect(), true)?;
            let mut event = events.event(&table, "r", [None, Some(row)], &origin);
            event.timestamp = Some(now_ms);
            records.extend(self.source.transforms.apply(event)?);
        }
        Ok(records)
    }

    /// The warnings about included tables that are not captured.
    pub(crate) fn omissions(&self) -> impl Iterator<Item = &String> {
        let warnings =
            self.inventory.warnings.iter().filter(|(subject, _)| {
                ["unpublished", "unwritable", "collision", "children"].contains(subject)
            });
        warnings.filter_map(|(_, warning)| warning.as_ref())
    }

    /// The topics of these tables, or of all, in their order.
    pub(crate) fn topics(&self, tables: &[String]) -> Result<Vec<String>> {
        let mut topics =
            Vec::from_iter(self.inventory.captured.keys().filter(|_| tables.is_empty()).cloned());
        for name in tables {
            let own = self.inventory.topics_of(self.inventory.find(name)?);
            if own.is_empty() {
                return Err(Error::task(format_args!(
                    "the source does not capture {name}: `ottla connect snapshot` adds it"
                )));
            }
            topics.extend(own);
        }
        topics.sort();
        topics.dedup();
        Ok(topics)
    }

    fn family(&self, oid: u32) -> Option<Family> {
        let Inventory { tables, topics, .. } = &self.inventory;
        let root_of = |table| tables.lineage(table).pop();
        let own = tables.0.get(&oid)?;
        let root = root_of(own).filter(|root| root.oid != oid)?;
        let members =
            || tables.0.values().filter(|table| root_of(table).is_some_and(|other| other.oid == root.oid));
        (members().find(|table| topics.contains_key(&table.oid))?.oid == oid).then(|| Family {
            own: own.name.clone(),
            root: root.name.clone(),
            leaves: members().map(|table| table.name.clone()).collect(),
            all_tables: BTreeSet::from_items(tables.0.values().map(|table| table.name.clone())),
        })
    }

    pub(crate) async fn describe(&mut self, topic: &str) -> Result<Original> {
        let captured = &self.inventory.captured[topic];
        let (table, oid) = (
            self.catalog.describe(&captured.relation(), captured.definition.oid, &[]).await?,
            captured.definition.oid,
        );
        let types = self.catalog.columns(&[oid]).await?.remove(&oid).unwrap_or_default();
        let columns = table.columns.iter().map(|column| OriginalColumn {
            name: column.name.clone(),
            type_name: types
                .iter()
                .find(|own| own.definition.name == column.name)
                .map_or("text".into(), |own| own.type_name.clone()),
            form: column.mapping.form.clone(),
        });
        let row_filter: Option<String> = match captured.row_filter_query() {
            Some(sql) => self.catalog.session.query(&sql, &[]).await?.pop().and_then(|row| row.get(0)),
            None => None,
        };
        Ok(Original {
            topic: topic.into(),
            label: captured.definition.label(),
            source: captured.source(),
            condition: captured.condition(row_filter.as_deref()),
            columns: columns.collect(),
            key: table.key.clone(),
            unsent: captured.unsent.clone(),
            family: self.family(oid),
            event: sample_event(&mut self.source, &table),
        })
    }
}
