//! Copies the existing rows, exactly as of the position where the stream then begins.
//!
//! That view of the database ends with its connection, so a snapshot cannot be resumed. It is one Kafka transaction instead, and
//! readers never see the rows of an attempt that has failed.

use std::collections::VecDeque;

use ottla_connect::{Error, Result, SourceBatch, data::Value};

use super::{
    Capture, WAIT,
    catalog::{Published, qualified},
    events::Origin,
    pgoutput::{Cell, parse_row},
    table::Table,
};
use crate::{quoted, replication::Message};

/// For how many waits the server may send nothing.
const SILENT_WAITS_MAX: usize = 1_200;

pub(super) struct Snapshot {
    origin: Origin,
    /// The tables that are not finished, each with its query. The first one is being read.
    tables: VecDeque<(Table, String)>,
    /// The last row. Its marker depends on whether another follows.
    held: Option<Vec<Value>>,
    /// The table of that row, if it is finished.
    finished: Option<Table>,
    marker: &'static str,
    silent_waits: usize,
}

/// Creates a slot, and returns its position. The server waits for all transactions that are open.
pub(super) async fn create_slot(capture: &mut Capture, name: &str, options: &str) -> Result<u64> {
    let waiting =
        "creating the replication slot waits for the server's open transactions: see pg_stat_activity";
    let rows = capture.query(&format!("CREATE_REPLICATION_SLOT {} {options}", quoted(name)), waiting).await?;
    let lsn = rows.first().and_then(|row| match row.get(1)? {
        Cell::Text(text) => pgwire_replication::Lsn::parse(str::from_utf8(text).ok()?).ok(),
        _ => None,
    });
    Ok(lsn.ok_or_else(|| Error::task("the server has not reported the position of the slot"))?.0)
}

impl Snapshot {
    /// A slot that exists is older than the snapshot, so it has all later changes. Then a temporary one supplies the view.
    pub(super) async fn begin(capture: &mut Capture, temporary: Option<String>) -> Result<Snapshot> {
        let waiting = "the snapshot waits for a lock on a table: see pg_stat_activity";
        capture.query("BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ", waiting).await?;
        let lsn = match &temporary {
            Some(name) => create_slot(capture, name, "TEMPORARY LOGICAL pgoutput USE_SNAPSHOT").await?,
            None => create_slot(capture, &capture.slot(), "LOGICAL pgoutput USE_SNAPSHOT").await?,
        };
        if let Some(name) = temporary {
            capture.query(&format!("DROP_REPLICATION_SLOT {name}"), waiting).await?;
        }
        let (mut tables, mut published) = (VecDeque::new(), capture.catalog.published().await?);
        published.retain(|table| capture.catalog.filters.allow(&[&table.schema, &table.name]));
        for published in &published {
            let Published { oid, schema, name, is_partitioned, row_filter, .. } = published;
            let from = format!("{}{}", if *is_partitioned { "" } else { "ONLY " }, qualified(schema, name));
            // A table that was rewritten between the snapshot and this lock would look empty.
            let lock = format!(
                "LOCK TABLE {from} IN ACCESS SHARE MODE; SELECT FROM pg_class WHERE oid = {oid} AND relfilenode <> pg_relation_filenode(oid)"
            );
            if !capture.query(&lock, waiting).await?.is_empty() {
                return Err(Error::task(format_args!(
                    "{schema}.{name} was rewritten when the snapshot began, so it starts again"
                )));
            }
            let relation = capture.catalog.relation(published).await?;
            let mut columns: Vec<_> = relation.columns.iter().map(|_| "NULL".to_owned()).collect();
            let Some(table) = capture.catalog.describe(relation).await? else { continue };
            table.columns.iter().for_each(|column| columns[column.at] = quoted(&column.name));
            tables.push_back((
                table,
                format!(
                    "SELECT {} FROM {from} WHERE {}",
                    columns.join(", "),
                    row_filter.as_deref().unwrap_or("true")
                ),
            ));
        }
        if let Some((_, query)) = tables.front() {
            capture.wire.begin(query).await?;
        }
        let origin = Origin { time: capture.events.now * 1_000, lsn, ..Origin::default() };
        Ok(Snapshot { origin, tables, held: None, finished: None, marker: "first", silent_waits: 0 })
    }

    fn release(&mut self, capture: &Capture, is_last: bool, batch: &mut SourceBatch) {
        let finished = self.finished.take();
        let (Some(row), Some(table)) =
            (self.held.take(), finished.as_ref().or(self.tables.front().map(|(table, _)| table)))
        else {
            return;
        };
        let (own, next) = match finished {
            _ if is_last => ("last", ""),
            Some(_) if self.marker == "first" => ("first", "first_in_data_collection"),
            Some(_) => ("last_in_data_collection", "first_in_data_collection"),
            None => (self.marker, "true"),
        };
        (self.origin.snapshot, self.marker) = (Some(own), next);
        batch.records.push(capture.events.event(table, "r", [None, Some(row)], &self.origin));
    }

    /// Returns the position of the snapshot once it is complete.
    pub(super) async fn poll(
        &mut self,
        capture: &mut Capture,
        batch: &mut SourceBatch,
    ) -> Result<Option<u64>> {
        while !self.tables.is_empty() && batch.records.len() < capture.batch_max {
            match capture.wire.next()? {
                Some(Message::Row(data)) => {
                    self.release(capture, false, batch);
                    self.held =
                        Some(self.tables[0].0.read(parse_row(data)?, true, &capture.catalog.context)?);
                }
                Some(_) => {
                    let done = self.tables.pop_front().map(|(table, _)| table);
                    self.finished = self.finished.take().or(done.filter(|_| self.held.is_some()));
                    if let Some((_, query)) = self.tables.front() {
                        capture.wire.begin(query).await?;
                    }
                }
                None if !batch.records.is_empty() => break,
                None if capture.wire.receive(WAIT).await? => self.silent_waits = 0,
                None if self.silent_waits == SILENT_WAITS_MAX => {
                    return Err(Error::task(
                        "PostgreSQL has sent no row of the snapshot for ten minutes: check the server and the network",
                    ));
                }
                None => {
                    self.silent_waits += 1;
                    break;
                }
            }
        }
        batch.is_unfinished = !self.tables.is_empty();
        if batch.is_unfinished {
            return Ok(None);
        }
        self.release(capture, true, batch);
        capture.query("COMMIT", "the server does not end the snapshot").await?;
        Ok(Some(self.origin.lsn))
    }
}
