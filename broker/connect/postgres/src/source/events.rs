//! Builds Debezium's change events.

use ottla_connect::{
    Context, Result, VERSION,
    data::{Data, Record, Str, Value},
    json::Dialect,
};

use super::table::Table;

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
            skipped: config.list("skipped.operations").into_iter().map(String::from).collect(),
            has_tombstones: config.flag("tombstones.on.delete"),
            now: 0,
        }
    }

    pub(super) fn skips(&self, op: &str) -> bool {
        self.skipped.iter().any(|skipped| skipped == op)
    }

    /// The event of one operation. The key is that of the new row, or else of the old.
    pub(super) fn event(
        &self,
        table: &Table,
        op: &'static str,
        rows: [Option<Vec<Value>>; 2],
        origin: &Origin,
    ) -> Record {
        let key = rows.iter().flatten().last().map(|values| table.key_of(values)).unwrap_or_default();
        let [before, after] = rows.map(|row| row.map_or(Value::Null, |values| table.row_of(values)));
        let (lsn, time) = (origin.lsn, origin.time);
        let source = vec![
            constant(VERSION),
            constant("postgresql"),
            self.prefix.clone(),
            Value::Int(time / 1_000),
            constant(origin.snapshot.unwrap_or("false")),
            self.database.clone(),
            Value::text(origin.previous.map_or_else(
                || format!("[null,\"{lsn}\"]"),
                |previous| format!("[\"{previous}\",\"{lsn}\"]"),
            )),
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
        Record::new(table.topic.clone(), Data::new(&table.envelope, Value::Struct(envelope))).with_key(key)
    }

    /// Adds the event of a delete, and its tombstone.
    pub(super) fn delete(
        &self,
        table: &Table,
        old: Vec<Value>,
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
        &self,
        table: &Table,
        old: Vec<Value>,
        new: Vec<Value>,
        origin: &Origin,
        out: &mut Vec<Record>,
    ) -> Result<()> {
        let header = |name: &'static str, values| {
            let (key, mut json) = (table.key_of(values), Vec::new());
            Dialect::default().write(key.schema.as_deref(), &key.value, &mut json).map(|()| {
                (Str::from_static(name), Data::schemaless(Value::text(&*String::from_utf8_lossy(&json))))
            })
        };
        let (new_key, old_key) = (header("__debezium.newkey", &new)?, header("__debezium.oldkey", &old)?);
        self.delete(table, old, Some(new_key), origin, out);
        let mut insert = self.event(table, "c", [None, Some(new)], origin);
        insert.headers.push(old_key);
        out.push(insert);
        Ok(())
    }
}
