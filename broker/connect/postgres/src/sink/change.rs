//! What a record asks for: a change event, a plain row, or a tombstone.

use std::collections::BTreeMap;

use ottla_connect::{
    Context, Error, Result,
    data::{Data, Record, Str, Value},
};

use super::{
    key::{self, Fields},
    names,
    options::{Class, InsertMode, KeyMode, Options},
};
use crate::{
    headers::{self, Treatment},
    types::{is_unavailable, write::own_text},
    warnings::Warnings,
};

pub(super) const INCOMPLETE: &str = "rows were inserted without a large value, which an update had left unchanged and therefore lacked: give the source table REPLICA IDENTITY FULL, and see `ottla connect repair`. The tables";
const TOPICS_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Insert,
    /// The insert of a snapshot's row, which may repeat an earlier one.
    Load,
    Upsert,
    /// An upsert that first removes all its rows, so that they can exchange unique values.
    Replace,
    Update,
    /// An upsert that lacks some values. An insert would fail on their constraints even if the row exists.
    Patch,
    Delete,
    Truncate,
    /// Deletes all rows. Unlike a truncation, that keeps the table's identity and blocks no reader.
    Clear,
}

pub(super) struct Field {
    pub(super) name: Str,
    pub(super) data: Data,
    /// PostgreSQL's own text, if the data only approximates it.
    pub(super) exact: Option<Str>,
    pub(super) is_padded: bool,
    pub(super) is_key: bool,
}

pub(super) struct Change {
    /// Quoted, and perhaps with its schema.
    pub(super) table: String,
    pub(super) action: Action,
    /// The source's triggers have acted on it already.
    pub(super) is_replicated: bool,
    /// The columns, in the record's order.
    pub(super) fields: Vec<Field>,
}

/// Applies the source's headers, and returns the columns whose exact value has no field, or was withheld.
fn annotate(record: &Record, fields: &mut [Field]) -> Vec<Str> {
    fn find<'a>(fields: &'a mut [Field], column: &Value) -> Option<&'a mut Field> {
        let column = column.as_str()?;
        let at = |name: &str| fields.iter().position(|field| *field.name == *name);
        at(column).or_else(|| at(&names::in_avro(column))).map(|at| &mut fields[at])
    }
    if let Some(Value::Array(columns)) = headers::read(record, headers::PADDED) {
        for column in &columns {
            find(fields, column).into_iter().for_each(|field| field.is_padded = true);
        }
    }
    let mut unplaced = Vec::new();
    let Some(Value::Map(entries)) = headers::read(record, headers::EXACT) else { return unplaced };
    for (column, pair) in &entries {
        let (Value::String(name), Value::Array(pair)) = (column, pair) else { continue };
        let [Value::String(exact), approximate] = &pair[..] else {
            unplaced.push(name.clone());
            continue;
        };
        let is_unchanged = |Data { schema, value }: &Data| {
            schema.as_ref().is_some_and(|schema| approximate.as_str() == own_text(schema, value).as_deref())
        };
        match find(fields, column) {
            Some(field) => field.exact = is_unchanged(&field.data).then(|| exact.clone()),
            None if approximate.as_str() == Some(exact.trim_end_matches('0').trim_end_matches('.')) => {}
            None => unplaced.push(name.clone()),
        }
    }
    unplaced
}

/// Turns records into changes.
pub(super) struct Changes {
    options: Options,
    context: Context,
    warnings: Warnings,
    /// That of the record that is being read.
    is_replicated: bool,
    /// For each topic, whether its last value was a change event.
    has_events: BTreeMap<Str, bool>,
}

impl Changes {
    pub(super) fn new(options: &Options, context: &Context) -> Changes {
        Changes {
            options: options.clone(),
            context: context.clone(),
            warnings: Warnings::new(context),
            is_replicated: false,
            has_events: BTreeMap::new(),
        }
    }

    /// Passes on what the record asks for, which may be nothing.
    pub(super) fn read(&mut self, record: &Record, out: &mut dyn FnMut(Change)) -> Result<()> {
        let value = &record.value;
        if value.is_null() {
            // Debezium's keys are named after their topic.
            let follows_event =
                self.has_events.get(&record.topic) == Some(&true) || record.key.name().ends_with(".Key");
            self.is_replicated = self.options.replicates.unwrap_or(follows_event);
            return self.tombstone(record).map(|change| change.into_iter().for_each(out));
        }
        let is_event = value.name().ends_with("Envelope")
            || value.schema.is_none()
                && ["op", "before", "after", "source"].iter().all(|name| value.field(name).is_some());
        // The source may have unwrapped the event.
        let is_captured = is_event || value.name().ends_with(".Value") && record.key.name().ends_with(".Key");
        self.is_replicated = self.options.replicates.unwrap_or(is_captured);
        if self.has_events.get(&record.topic) != Some(&is_event) {
            if TOPICS_MAX <= self.has_events.len() {
                self.has_events.clear();
            }
            self.has_events.insert(Str::from(&*record.topic), is_event);
        }
        if is_event {
            return self.event(record, out);
        }
        let (table, row) = (names::table(&self.options, record, None)?, fields_of(value)?);
        self.write(record, table, row, false).map(out)
    }

    fn can_delete(&self) -> bool {
        matches!(self.options.key_mode, KeyMode::RecordKey | KeyMode::RecordValue | KeyMode::RecordHeader)
    }

    fn tombstone(&mut self, record: &Record) -> Result<Option<Change>> {
        // Such a tombstone cannot name its row or its table. After a delete event, it need not.
        if !self.options.deletes || !self.can_delete() || self.options.table_format.contains("${source.") {
            return Ok(None);
        }
        let (table, in_key) =
            (names::table(&self.options, record, None)?, record.key.fields().unwrap_or_default());
        if self.options.key_mode == KeyMode::RecordValue && !key::is_in(&self.options, &in_key) {
            match self.has_events.get(&record.topic) {
                Some(true) => {}
                Some(false) => {
                    return Err(Error::record(
                        "it is a tombstone whose key lacks primary.key.fields: use primary.key.mode=record_key, or set delete.enabled=false",
                    ));
                }
                None => self
                    .warnings
                    .add_gap("a tombstone was skipped, because its key lacks primary.key.fields", &table),
            }
            return Ok(None);
        }
        self.delete(record, table, &in_key).map(Some)
    }

    fn event(&mut self, record: &Record, out: &mut dyn FnMut(Change)) -> Result<()> {
        let [op, source] = ["op", "source"].map(|name| record.value.field(name));
        let op = op.as_ref().and_then(|op| op.value.as_str()).unwrap_or_default();
        if op == "d" && !self.options.deletes {
            return Ok(());
        } else if op == "d" && !self.can_delete() {
            return Err(Error::record(
                "a delete needs a key: change primary.key.mode, or set delete.enabled=false",
            ));
        } else if op == "u" && !self.can_delete() && self.options.class == Class::Own {
            return Err(Error::record("an update needs a key: change primary.key.mode"));
        }
        let table = names::table(&self.options, record, source.as_ref())?;
        if record.value.schema.is_none() {
            self.warnings.add(
                "change events have no schemas, so decimals and times are stored as they are encoded: enable schemas in both connectors. The tables",
                &table,
            );
        }
        if op == "t" {
            self.truncate(record, table).into_iter().for_each(out);
            return Ok(());
        }
        let before = || record.value.field("before").and_then(|row| row.fields()).unwrap_or_default();
        if op == "d" {
            let before = before();
            if !key::is_known(&self.options, record, &before) {
                return Err(Error::record(format_args!(
                    "this delete for {table} lacks the old values of primary.key.fields: give the source table REPLICA IDENTITY FULL, or use primary.key.mode=record_key"
                )));
            }
            return self.delete(record, table, &before).map(out);
        }
        let after = fields_of(&record.value.field("after").unwrap_or_default())?;
        let mut former = None;
        if op == "u" && self.options.key_mode == KeyMode::RecordValue && self.options.deletes {
            let before = before();
            if !key::is_known(&self.options, record, &before) {
                self.warnings.add(
                    "if an update changes primary.key.fields, the old row stays: give the source table REPLICA IDENTITY FULL. The tables",
                    &table,
                );
            } else if key::is_in(&self.options, &before)
                && key::of(&self.options, record, &before)? != key::of(&self.options, record, &after)?
            {
                former = Some(self.delete(record, table.clone(), &before)?);
            }
        }
        let change = self.write(record, table, after, op == "r")?;
        former.into_iter().chain([change]).for_each(out);
        Ok(())
    }

    fn truncate(&mut self, record: &Record, table: String) -> Option<Change> {
        let is_unordered = self.context.topic(&record.topic).is_some_and(|topic| topic.partitions > 1);
        if self.options.truncates == Some(false) {
            self.warnings.add_gap(super::signals::SKIPPED, &table);
            return None;
        } else if self.options.truncates.is_none() || is_unordered {
            self.context.notes().add_stop(super::signals::TRUNCATED, &record.topic, &record.topic);
            return None;
        }
        Some(Change {
            table,
            is_replicated: self.is_replicated,
            action: Action::Truncate,
            fields: Vec::new(),
        })
    }

    fn delete(&mut self, record: &Record, table: String, row: &Fields) -> Result<Change> {
        let key = key::of(&self.options, record, row)?;
        let fields = self.fields(record, key, Vec::new())?;
        Ok(Change { table, is_replicated: self.is_replicated, action: Action::Delete, fields })
    }

    fn write(
        &mut self,
        record: &Record,
        table: String,
        row: Vec<(Str, Data)>,
        is_snapshot: bool,
    ) -> Result<Change> {
        let key = key::of(&self.options, record, &row)?;
        let mut fields = self.fields(record, key, row)?;
        let count = fields.len();
        fields.retain(|field| field.is_key || field.exact.is_some() || !is_unavailable(&field.data.value));
        if fields.len() < count && self.options.insert_mode == InsertMode::Insert {
            self.warnings.add_gap(INCOMPLETE, &table);
        }

        let action = match self.options.insert_mode {
            InsertMode::Insert if is_snapshot => Action::Load,
            InsertMode::Insert => Action::Insert,
            InsertMode::Update => Action::Update,
            InsertMode::Upsert if fields.len() < count => Action::Patch,
            InsertMode::Upsert => Action::Upsert,
        };
        Ok(Change { table, is_replicated: self.is_replicated, action, fields })
    }

    /// The fields of the key that the row lacks, and then the row.
    fn fields(
        &mut self,
        record: &Record,
        key: Vec<(Str, Data)>,
        mut row: Vec<(Str, Data)>,
    ) -> Result<Vec<Field>> {
        if self.options.class == Class::Confluent && self.options.key_mode == KeyMode::RecordKey {
            row.retain(|(name, _)| key.iter().all(|(own, _)| own != name));
        }
        let missing =
            Vec::from_iter(key.iter().filter(|(name, _)| row.iter().all(|(own, _)| own != name)).cloned());
        let field = |(name, data): (Str, Data)| Field {
            is_key: key.iter().any(|(own, _)| *own == name),
            name,
            data,
            exact: None,
            is_padded: false,
        };
        let mut fields = Vec::from_iter(missing.into_iter().chain(row).map(field));
        let is_written = |column: &Str| {
            headers::treatment(&self.context.config, column) != Treatment::Hidden
                && self.options.writes(&record.topic, column)
        };
        if let Some(column) = annotate(record, &mut fields).into_iter().find(is_written) {
            return Err(Error::record(format_args!(
                "its event only approximates the value of {column}, and a transform keeps the exact one from the sink: let no transform \
                 name or move that column, exclude it, or set the source's interval.handling.mode and decimal.handling.mode to string"
            )));
        }
        fields.retain(|field| field.is_key || self.options.writes(&record.topic, &field.name));
        if fields.iter().any(|field| field.is_key && field.data.is_null() && field.exact.is_none()) {
            return Err(Error::record("its key has a null"));
        }
        for field in fields.iter_mut().filter(|_| self.options.folds_names) {
            if field.name.contains(|c: char| c.is_ascii_uppercase()) {
                field.name = field.name.to_ascii_lowercase().into();
            }
        }
        let mut names = Vec::from_iter(fields.iter().map(|field| &field.name));
        names.sort();
        if names.is_empty() || names.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(Error::record("it has no field, or two with the same name"));
        }
        Ok(fields)
    }
}

fn fields_of(row: &Data) -> Result<Vec<(Str, Data)>> {
    row.fields().ok_or_else(|| {
        Error::record(format_args!(
            "its value is {}, not a struct or a JSON object: check value.converter",
            row.value.describe()
        ))
    })
}
