//! Builds Debezium's change events.

use std::collections::BTreeMap;

use ottla_connect::{
    Config, Context, Result, VERSION,
    data::{Data, Record, Str, Value},
    json::Dialect,
};

use serde_json::{Map, json};

use super::table::{Row, Table};
use crate::{
    headers::{self, Treatment},
    types::{Loss, write::own_text},
    warnings::Warnings,
};

/// Where and when a change has happened.
#[derive(Clone, Default)]
pub(super) struct Origin {
    /// Microseconds since 1970.
    pub(super) time: i64,
    pub(super) xid: Option<u32>,
    pub(super) lsn: u64,
    /// Where the transaction before has ended.
    pub(super) previous: Option<u64>,
    /// The place of a row in the snapshot.
    pub(super) snapshot: Option<&'static str>,
    /// The node from which a replicated change came, and its position there.
    pub(super) node: Option<(Str, u64)>,
}

pub(super) struct Events {
    prefix: Value,
    database: Value,
    skipped: Vec<String>,
    has_tombstones: bool,
    /// Whether events may have the headers for the sink.
    has_headers: bool,
    config: Config,
    /// By the name of a column.
    treatments: BTreeMap<String, Treatment>,
    warnings: Warnings,
    /// All rows of a snapshot's chunk have the same position.
    last_sequence: Option<((Option<u64>, u64), Value)>,
    /// The worker's time, in milliseconds.
    pub(super) now: i64,
}

fn constant(text: &'static str) -> Value {
    Value::String(Str::from_static(text))
}

impl Events {
    pub(super) fn new(context: &Context) -> Events {
        let config = &context.config;
        Events {
            prefix: Value::text(config.text("topic.prefix")),
            database: Value::text(config.text("database.dbname")),
            skipped: super::settings::skipped(config).into_iter().map(String::from).collect(),
            has_tombstones: config.flag("tombstones.on.delete"),
            has_headers: headers::are_writable(config),
            config: config.clone(),
            treatments: BTreeMap::new(),
            warnings: Warnings::new(context),
            last_sequence: None,
            now: 0,
        }
    }

    pub(super) fn skips(&self, op: &str) -> bool {
        self.skipped.iter().any(|skipped| skipped == op)
    }

    /// The header with the exact values of a row. Those of a deleted row's key are enough.
    fn exact(&mut self, table: &Table, row: &Row, is_deleted: bool) -> Option<(Str, Data)> {
        let mut exact = Map::new();
        for (at, loss, text) in row.inexact.iter().filter(|(at, ..)| !is_deleted || table.key.contains(at)) {
            let column = &table.columns[*at];
            if !self.treatments.contains_key(&column.name) {
                self.treatments.insert(column.name.clone(), headers::treatment(&self.config, &column.name));
            }
            match self.treatments[&column.name] {
                Treatment::Kept => {}
                Treatment::Unknown if Loss::Notation < *loss => {
                    exact.insert(column.name.clone(), json!([null, null]));
                    continue;
                }
                Treatment::Unknown | Treatment::Hidden => continue,
            }
            let warning = match (loss, self.has_headers) {
                (Loss::Value, true) => Some(
                    "events cannot hold some values, such as NaN or a nested array, and have null or an approximation. The exact text is in their header __ottla.exact, which PostgresSink applies. The columns",
                ),
                (Loss::Value | Loss::Detail, false) => Some(
                    "events cannot hold some values, such as NaN, a nested array or the months of an interval, and have null or an approximation. The header with the exact text is left out, because header.converter cannot write it. The columns",
                ),
                _ => None,
            };
            if let Some(warning) = warning {
                self.warnings.add(warning, &format!("{}.{}.{}", table.schema, table.name, column.name));
            }
            let approximate = own_text(&column.mapping.schema, &row.values[*at]);
            exact.insert(column.name.clone(), json!([String::from_utf8_lossy(text), approximate]));
        }
        (self.has_headers && !exact.is_empty()).then(|| headers::header(headers::EXACT, &exact.into()))
    }

    fn sequence(&mut self, origin: &Origin) -> Value {
        let position @ (previous, lsn) = (origin.previous, origin.lsn);
        self.last_sequence.take_if(|(known, _)| *known != position);
        let text = || {
            previous
                .map_or_else(|| format!("[null,\"{lsn}\"]"), |previous| format!("[\"{previous}\",\"{lsn}\"]"))
        };
        match origin.snapshot {
            Some(_) => self.last_sequence.get_or_insert_with(|| (position, Value::text(text()))).1.clone(),
            None => Value::text(text()),
        }
    }

    /// The event of one operation. The key is that of the new row, or else of the old.
    pub(super) fn event(
        &mut self,
        table: &Table,
        op: &'static str,
        rows: [Option<Row>; 2],
        origin: &Origin,
    ) -> Record {
        let row = rows.iter().flatten().last();
        let key = row.map(|row| table.key_of(&row.values)).unwrap_or_default();
        let exact =
            row.filter(|row| !row.inexact.is_empty()).and_then(|row| self.exact(table, row, op == "d"));
        let [before, after] = rows.map(|row| row.map_or(Value::Null, |row| table.row_of(row.values)));
        let (lsn, time) = (origin.lsn, origin.time);
        let source = vec![
            constant(VERSION),
            constant("postgresql"),
            self.prefix.clone(),
            Value::Int(time / 1_000),
            constant(origin.snapshot.unwrap_or("false")),
            self.database.clone(),
            self.sequence(origin),
            Value::Int(time),
            Value::Int(time.saturating_mul(1_000)),
            Value::String(table.schema.clone()),
            Value::String(table.name.clone()),
            origin.xid.map_or(Value::Null, |xid| Value::Int(xid.into())),
            Value::Int(lsn as i64),
            Value::Null,
            origin.node.as_ref().map_or(Value::Null, |(name, _)| Value::String(name.clone())),
            origin.node.as_ref().map_or(Value::Null, |(_, lsn)| Value::Int(*lsn as i64)),
        ];
        let [millis, micros, nanos] =
            [1, 1_000, 1_000_000].map(|unit| Value::Int(self.now.saturating_mul(unit)));
        let envelope =
            vec![before, after, Value::Struct(source), Value::Null, constant(op), millis, micros, nanos];
        let mut event = Record::new(table.topic.clone(), Data::new(&table.envelope, Value::Struct(envelope)))
            .with_key(key);
        event
            .headers
            .extend(exact.into_iter().chain(table.padded.clone().filter(|_| self.has_headers && op != "d")));
        event
    }

    /// The truncate event before a snapshot. It has a key of zeros, because a compacted topic would refuse it without one.
    pub(super) fn requested_truncate(&mut self, table: &Table, origin: &Origin) -> Record {
        let zeros = Vec::from_iter(table.columns.iter().map(|column| column.mapping.zero()));
        self.event(table, "t", [None, None], origin).with_key(table.key_of(&zeros))
    }

    /// Adds the event of a delete, and its tombstone.
    pub(super) fn delete(
        &mut self,
        table: &Table,
        old: Row,
        header: Option<(Str, Data)>,
        origin: &Origin,
        out: &mut Vec<Record>,
    ) {
        let mut event = self.event(table, "d", [Some(old), None], origin);
        event.headers.extend(header);
        // A compacted topic would refuse a tombstone without a key.
        let tombstone = (self.has_tombstones && !event.key.is_null()).then(|| {
            let mut tombstone = Record::new(event.topic.clone(), Data::default()).with_key(event.key.clone());
            tombstone.headers.clone_from(&event.headers);
            tombstone
        });
        out.push(event);
        out.extend(tombstone);
    }

    /// An update of the key is a delete and an insert, each of which names the other's key.
    pub(super) fn move_row(
        &mut self,
        table: &Table,
        old: Row,
        new: Row,
        origin: &Origin,
        out: &mut Vec<Record>,
    ) -> Result<()> {
        let header = |name: &'static str, values| {
            let (key, mut json) = (table.key_of(values), Vec::new());
            Dialect::default().write(key.schema.as_deref(), &key.value, &mut json).map(|()| {
                (Str::from_static(name), Data::schemaless(Value::text(&*String::from_utf8_lossy(&json))))
            })
        };
        let (new_key, old_key) =
            (header("__debezium.newkey", &new.values)?, header("__debezium.oldkey", &old.values)?);
        self.delete(table, old, Some(new_key), origin, out);
        let mut insert = self.event(table, "c", [None, Some(new)], origin);
        insert.headers.push(old_key);
        out.push(insert);
        Ok(())
    }
}
