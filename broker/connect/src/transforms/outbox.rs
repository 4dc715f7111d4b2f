//! Debezium's outbox `EventRouter`: turns each row that is inserted into an outbox table into a message.

use super::{expand::expand, object::Object, routing::Renamer};
use crate::{
    Config, Error, Plugins, Result, Setting, Type,
    data::{Data, Record, Schema, Str, Value},
};

#[derive(Clone, Copy, PartialEq)]
enum Placement {
    Header,
    Envelope,
    Partition,
}

/// A further column that the message gets.
struct Addition {
    column: Str,
    placement: Placement,
    name: Str,
}

impl Addition {
    fn parse(item: &str) -> Result<Addition> {
        let invalid = || {
            format!(
                "table.fields.additional.placement: write COLUMN:header, envelope or partition[:NAME], not {item}"
            )
        };
        let (column, placement, name) = match Vec::from_iter(item.split(':').map(str::trim))[..] {
            [column, placement] => (column, placement, column),
            [column, placement, name] => (column, placement, name),
            _ => return Err(invalid().into()),
        };
        let placement = match &*placement.to_lowercase() {
            "header" => Placement::Header,
            "envelope" => Placement::Envelope,
            "partition" => Placement::Partition,
            _ => return Err(invalid().into()),
        };
        Ok(Addition { column: column.into(), placement, name: name.into() })
    }
}

struct Outbox {
    config: Config,
    topics: Renamer,
    additions: Vec<Addition>,
}

/// Milliseconds since 1970.
fn timestamp(data: &Data) -> Option<i64> {
    match (&data.value, data.temporal()) {
        (_, Some((_, millis))) | (&Value::Int(millis), _) => Some(millis),
        (Value::String(text), _) => Some(text.parse::<jiff::Timestamp>().ok()?.as_millisecond()),
        _ => None,
    }
}

impl Outbox {
    fn column(&self, row: &Data, setting: &str) -> Result<Data> {
        let name = self.config.text(setting);
        row.field(name).ok_or_else(|| {
            Error::record(format_args!(
                "the row has no column '{name}': change {setting}, or capture only the outbox table"
            ))
        })
    }

    fn apply(&mut self, mut record: Record) -> Result<Option<Record>> {
        let event = &record.value;
        let (Some(op), Some(row)) = (event.field("op"), event.field("after")) else {
            // The tombstone of a row that was deleted from the outbox is no message.
            return Ok((!event.is_null()).then_some(record));
        };
        match op.value.as_str() {
            Some("c" | "r") => {}
            Some("u") if self.config.is("table.op.invalid.behavior", "fatal") => {
                return Err(Error::record("a row of the outbox was updated, but it should only be inserted"));
            }
            Some("u") => {
                tracing::warn!("an update of a row of the outbox {} is skipped", record.topic);
                return Ok(None);
            }
            _ => return Ok(None),
        }
        let time = match self.config.get("table.field.event.timestamp") {
            Some(_) => Some(self.column(&row, "table.field.event.timestamp")?).filter(|time| !time.is_null()),
            None => None,
        };
        record.timestamp = time.or_else(|| event.field("ts_ms")).as_ref().and_then(timestamp);
        let Value::String(route) = self.column(&row, "route.by.field")?.value else {
            return Err(Error::record("the column of route.by.field is null, or not text"));
        };

        record.key = self.column(&row, "table.field.event.key")?;
        record.headers.push(("id".into(), self.column(&row, "table.field.event.id")?));
        record.value = self.value(&row, &mut record)?;
        record.topic = self.topics.rename(&route)?.unwrap_or(route);
        Ok(Some(record))
    }

    /// Returns the message's value, and sets the headers and the partition that come from further columns.
    fn value(&self, row: &Data, record: &mut Record) -> Result<Data> {
        let mut payload = self.column(row, "table.field.event.payload")?;
        let is_empty = payload.is_null() || payload.value.as_str().is_some_and(|text| text.trim().is_empty());
        if let Some(text) = payload.value.as_str().filter(|_| self.config.flag("table.expand.json.payload")) {
            let keeps_nulls = self.config.is("table.json.payload.null.behavior", "optional_bytes");
            // As in Debezium, text that cannot be expanded stays as it is.
            payload =
                expand(text, keeps_nulls).ok().filter(|expanded| !expanded.is_null()).unwrap_or(payload);
        }
        let mut envelope = vec![(Str::from("payload"), payload)];
        for Addition { column, placement, name } in &self.additions {
            match (row.field(column), placement) {
                (None, _) if self.config.flag("table.fields.additional.error.on.missing") => {
                    return Err(Error::record(format_args!(
                        "the row has no column '{column}': change table.fields.additional.placement"
                    )));
                }
                (None, _) => {}
                (Some(data), Placement::Header) => record.headers.push((name.clone(), data)),
                (Some(data), Placement::Envelope) => envelope.push((name.clone(), data)),
                (Some(data), Placement::Partition) if data.is_null() => {}
                (Some(data), Placement::Partition) => {
                    let invalid = |_| {
                        Error::record(format_args!("the column '{column}' is not the number of a partition"))
                    };
                    record.partition = Some(data.to_string().parse().map_err(invalid)?);
                }
            }
        }
        if is_empty && self.config.flag("route.tombstone.on.empty.payload") {
            return Ok(Data::default());
        } else if self.additions.iter().all(|addition| addition.placement != Placement::Envelope) {
            return Ok(envelope.swap_remove(0).1);
        }
        let version = match self.config.get("table.field.event.schema.version") {
            Some(_) => self.column(row, "table.field.event.schema.version")?.to_string().parse().ok(),
            None => None,
        };
        let name = format!("{}.{}.Value", record.topic, self.column(row, "route.by.field")?);
        let Data { schema, value } = Object::new(row.schema.is_some(), envelope).into_data()?;
        Ok(Data {
            schema: schema.map(|schema| Schema { version, ..Schema::clone(&schema) }.named(name).into()),
            value,
        })
    }
}

pub(super) fn register(plugins: &mut Plugins) {
    let text = |name, documentation| Setting::new(name, Type::String, documentation);
    let flag = |name, documentation| Setting::new(name, Type::Boolean, documentation);
    let settings = vec![
        text("table.field.event.id", "The column that becomes the header `id`.").default("id"),
        text("table.field.event.key", "The column that becomes the key.").default("aggregateid"),
        text("table.field.event.payload", "The column that becomes the value.").default("payload"),
        text(
            "table.field.event.timestamp",
            "The column that becomes the timestamp, instead of the time of the event.",
        ),
        text("table.field.event.schema.version", "The column with the version of an envelope's schema."),
        Setting::new(
            "table.fields.additional.placement",
            Type::List,
            "Further columns, as COLUMN:PLACE or COLUMN:PLACE:NAME. The place is header, envelope or partition.",
        ),
        flag("table.fields.additional.error.on.missing", "A row without such a column is a bad record.")
            .default("true"),
        flag("table.expand.json.payload", "A payload of JSON becomes a struct, instead of a string.")
            .default("false"),
        Setting::choice(
            "table.json.payload.null.behavior",
            &["ignore", "optional_bytes"],
            "Whether that struct has fields for the members that are null.",
        ),
        Setting::choice(
            "table.op.invalid.behavior",
            &["warn", "error", "fatal"],
            "An update is logged and skipped, or with fatal is a bad record.",
        ),
        text("route.by.field", "The column that chooses the topic.").default("aggregatetype"),
        text("route.topic.regex", "What its whole value must match.")
            .pattern()
            .default("(?<routedByValue>.*)"),
        text("route.topic.replacement", "The name of the topic.").default("outbox.event.${routedByValue}"),
        flag("route.tombstone.on.empty.payload", "A null or empty payload gives a tombstone.")
            .default("false"),
    ];
    plugins.add_transform("io.debezium.transforms.outbox.EventRouter", settings, |config| {
        let mut outbox = Outbox {
            config: config.clone(),
            topics: Renamer::new(config.text("route.topic.regex"), config.text("route.topic.replacement"))?,
            additions: config
                .list("table.fields.additional.placement")
                .into_iter()
                .map(Addition::parse)
                .collect::<Result<_>>()?,
        };
        Ok(Box::new(move |record| outbox.apply(record)))
    });
}
