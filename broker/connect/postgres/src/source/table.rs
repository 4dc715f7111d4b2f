//! A captured table: its topic, the schemas of its events, and how its rows are read.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use ottla_connect::{
    Error, Result,
    data::{Data, Field, Kind, Schema, Str, Value},
};

use super::pgoutput::Cell;
use crate::{
    headers,
    types::{Loss, Mapping, is_unavailable, unavailable},
};

pub(super) struct Column {
    pub(super) name: String,
    /// Its index among the cells that the server sends.
    pub(super) at: usize,
    pub(super) mapping: Mapping,
    pub(super) is_required: bool,
    /// Otherwise it is only in the key.
    pub(super) is_in_row: bool,
    pub(super) key_place: Option<i32>,
}

pub(super) struct Table {
    pub(super) schema: Str,
    pub(super) name: Str,
    pub(super) topic: Str,
    pub(super) columns: Vec<Column>,
    /// Indexes into `columns`.
    pub(super) key: Vec<usize>,
    key_schema: Arc<Schema>,
    pub(super) envelope: Arc<Schema>,
    /// The header that names its `char(n)` columns, if it has any.
    pub(super) padded: Option<(Str, Data)>,
}

pub(super) struct Row {
    /// One for each column.
    pub(super) values: Vec<Value>,
    /// For each value that is not exact: its index, what it lacks, and the server's text.
    pub(super) inexact: Vec<(usize, Loss, Bytes)>,
}

/// The values of a key, as the server prints them.
pub(super) type Key = Vec<Vec<u8>>;

pub(super) fn topic_of(prefix: &str, schema: &str, name: &str) -> String {
    format!("{prefix}.{schema}.{name}")
        .replace(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c), "_")
}

fn required(name: &str, kind: Kind) -> Field {
    Field::new(name, Schema::new(kind))
}

fn optional(name: &str, kind: Kind) -> Field {
    Field::new(name, Schema::new(kind).optional())
}

/// The fields of an event that follow its two rows. `events` supplies their values in this order.
static TRAILER: LazyLock<[Field; 6]> = LazyLock::new(|| {
    let markers = Schema::logical(Kind::String, "io.debezium.data.Enum").with_parameter(
        "allowed",
        "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental",
    );
    let source = vec![
        required("version", Kind::String),
        required("connector", Kind::String),
        required("name", Kind::String),
        required("ts_ms", Kind::Int64),
        Field::new("snapshot", Schema { default: Some(Value::text("false")), ..markers.optional() }),
        required("db", Kind::String),
        optional("sequence", Kind::String),
        optional("ts_us", Kind::Int64),
        optional("ts_ns", Kind::Int64),
        required("schema", Kind::String),
        required("table", Kind::String),
        optional("txId", Kind::Int64),
        optional("lsn", Kind::Int64),
        optional("xmin", Kind::Int64),
        optional("origin", Kind::String),
        optional("origin_lsn", Kind::Int64),
    ];
    let transaction = vec![
        required("id", Kind::String),
        required("total_order", Kind::Int64),
        required("data_collection_order", Kind::Int64),
    ];
    [
        Field::new(
            "source",
            Schema::logical(Kind::Struct(source), "io.debezium.connector.postgresql.Source"),
        ),
        Field::new("transaction", Schema::logical(Kind::Struct(transaction), "event.block").optional()),
        required("op", Kind::String),
        optional("ts_ms", Kind::Int64),
        optional("ts_us", Kind::Int64),
        optional("ts_ns", Kind::Int64),
    ]
});

impl Table {
    pub(super) fn new(prefix: &str, schema: &str, name: &str, columns: Vec<Column>) -> Table {
        let padded = Vec::from_iter(
            columns.iter().filter(|column| column.mapping.is_padded()).map(|column| &*column.name),
        );
        let padded = (!padded.is_empty()).then(|| headers::header(headers::PADDED, &padded.into()));
        let mut key: Vec<_> = (0..columns.len()).filter(|at| columns[*at].key_place.is_some()).collect();
        key.sort_by_key(|at| columns[*at].key_place);
        let empty = Arc::new(Schema::new(Kind::Boolean));
        let mut table = Table {
            schema: schema.into(),
            name: name.into(),
            topic: topic_of(prefix, schema, name).into(),
            columns,
            key,
            key_schema: empty.clone(),
            envelope: empty,
            padded,
        };
        table.derive_schemas();
        table
    }

    fn derive_schemas(&mut self) {
        let field = |column: &Column| {
            Field::new(
                &*column.name,
                Schema { is_optional: !column.is_required, ..column.mapping.schema.clone() },
            )
        };
        let named =
            |fields, suffix| Schema::new(Kind::Struct(fields)).named(format!("{}.{suffix}", self.topic));
        let row = Arc::new(
            named(self.columns.iter().filter(|column| column.is_in_row).map(field).collect(), "Value")
                .optional(),
        );
        let fields =
            [Field::new("before", row.clone()), Field::new("after", row)].into_iter().chain(TRAILER.clone());
        self.envelope = Schema { version: Some(2), ..named(fields.collect(), "Envelope") }.into();
        self.key_schema = named(self.key.iter().map(|at| field(&self.columns[*at])).collect(), "Key").into();
    }

    /// A row that is not whole has only its replica identity.
    pub(super) fn read(&mut self, mut cells: Vec<Cell>, is_whole: bool) -> Result<Row> {
        let (mut values, mut inexact, mut has_relaxed) =
            (Vec::with_capacity(self.columns.len()), Vec::new(), false);
        for column in &mut self.columns {
            let value = match cells.get_mut(column.at).map(|cell| std::mem::replace(cell, Cell::Null)) {
                Some(Cell::Null) if !is_whole && column.is_required => column.mapping.zero(),
                Some(Cell::Null) => Value::Null,
                Some(Cell::Unchanged) => unavailable(&column.mapping.schema).unwrap_or_default(),
                Some(Cell::Text(text)) => {
                    let mut loss = Loss::Nothing;
                    let value = column.mapping.form.read(&text, &mut loss);
                    // A real value can look like the placeholder for an unchanged one.
                    if loss != Loss::Nothing || is_unavailable(&value) {
                        inexact.push((values.len(), loss, text));
                    }
                    value
                }
                None => {
                    return Err(Error::task(format_args!(
                        "PostgreSQL has not sent the column {} of {}.{}",
                        column.name, self.schema, self.name
                    )));
                }
            };
            // The change is older than the constraint.
            has_relaxed |= matches!(value, Value::Null) && std::mem::take(&mut column.is_required);
            values.push(value);
        }
        if has_relaxed {
            self.derive_schemas();
        }
        Ok(Row { values, inexact })
    }

    /// Returns `None` if the table has no key, or the cells lack a part of it.
    pub(super) fn key_in(&self, cells: &[Cell]) -> Option<Key> {
        let part = |at: &usize| Some(cells.get(self.columns[*at].at)?.text()?.as_bytes().to_vec());
        self.key.iter().map(part).collect::<Option<Key>>().filter(|key| !key.is_empty())
    }

    pub(super) fn has_other_key(&self, old: &Row, new: &Row) -> bool {
        let lost = |row: &Row, at: usize| {
            row.inexact
                .iter()
                .find(|(own, loss, _)| *own == at && Loss::Notation < *loss)
                .map(|(.., text)| text.clone())
        };
        self.key.iter().any(|at| old.values[*at] != new.values[*at] || lost(old, *at) != lost(new, *at))
    }

    pub(super) fn key_of(&self, values: &[Value]) -> Data {
        if self.key.is_empty() {
            return Data::default();
        }
        Data::new(&self.key_schema, Value::Struct(self.key.iter().map(|at| values[*at].clone()).collect()))
    }

    pub(super) fn row_of(&self, mut values: Vec<Value>) -> Value {
        let mut columns = self.columns.iter();
        values.retain(|_| columns.next().is_some_and(|column| column.is_in_row));
        Value::Struct(values)
    }
}
