//! Debezium's `ExtractNewRecordState`: replaces a change event by its row.

use std::sync::Arc;

use super::object::{Object, names};
use crate::{
    Config, Plugins, Result, Setting, Type,
    data::{Data, Kind, Record, Schema, Str, Value},
};

const MODE: &str = "delete.tombstone.handling.mode";
const MODES: [&str; 5] = ["tombstone", "drop", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"];

/// A field of the event or of its `source` that is copied, and its new name.
struct Addition {
    path: String,
    name: Str,
}

impl Addition {
    fn list(config: &Config, setting: &str) -> Vec<Addition> {
        let prefix = config.given(&format!("{setting}.prefix")).unwrap_or_default();
        let parse = |item: Str| {
            let (path, name) = item.split_once(':').unwrap_or((&item, &item));
            Addition { path: path.into(), name: format!("{prefix}{}", name.replace('.', "_")).into() }
        };
        names(config, setting).into_iter().map(parse).collect()
    }

    fn find(&self, event: &Data) -> Result<(Str, Data)> {
        let found = match self.path.split_once('.') {
            Some((outer, inner)) => event.field(outer).and_then(|outer| outer.field(inner)),
            None => event.field(&self.path).or_else(|| event.field("source")?.field(&self.path)),
        };
        let Data { schema, value } =
            found.ok_or_else(|| format!("a change event has no field '{}'", self.path))?;
        Ok((
            self.name.clone(),
            Data { schema: schema.map(|schema| Schema::clone(&schema).optional().into()), value },
        ))
    }
}

/// What becomes of a delete event.
#[derive(Clone, Copy, PartialEq)]
enum Delete {
    Drop,
    Tombstone,
    Rewrite,
}

/// Returns that, and whether the tombstone after the event is passed on.
fn modes(config: &Config) -> (Delete, bool) {
    let is_former = ["drop.tombstones", "delete.handling.mode"].iter().any(|name| config.get(name).is_some());
    if is_former && config.get(MODE).is_none() {
        let delete = match &*config.text("delete.handling.mode").to_lowercase() {
            "none" => Delete::Tombstone,
            "rewrite" => Delete::Rewrite,
            _ => Delete::Drop,
        };
        return (delete, config.is("drop.tombstones", "false"));
    }
    match &*config.text(MODE).to_lowercase() {
        "drop" => (Delete::Drop, false),
        "rewrite" => (Delete::Rewrite, false),
        "rewrite-with-tombstone" => (Delete::Rewrite, true),
        _ => (Delete::Tombstone, false),
    }
}

struct Unwrap {
    delete: Delete,
    keeps_tombstones: bool,
    /// The column whose value becomes the topic.
    route: Option<String>,
    fields: Vec<Addition>,
    headers: Vec<Addition>,
    flag: Arc<Schema>,
}

impl Unwrap {
    fn apply(&self, mut record: Record) -> Result<Option<Record>> {
        if record.value.is_null() {
            return Ok(self.keeps_tombstones.then_some(record));
        }
        let event = &record.value;
        let (Some(op), Some(before), Some(after)) =
            (event.field("op"), event.field("before"), event.field("after"))
        else {
            return Ok(Some(record));
        };
        let (is_delete, rewrites) = (op.value.as_str() == Some("d"), self.delete == Delete::Rewrite);
        if op.value.as_str() == Some("t") || is_delete && self.delete == Delete::Drop {
            return Ok(None);
        }
        for header in &self.headers {
            record.headers.push(header.find(event)?);
        }
        let row = if is_delete { before } else { after };
        if let Some(Value::String(topic)) =
            self.route.as_ref().and_then(|column| Some(row.field(column)?.value))
            && !topic.trim().is_empty()
        {
            record.topic = topic;
        }
        record.value = match row {
            _ if is_delete && !rewrites => Data::default(),
            row if self.fields.is_empty() && !rewrites => row,
            row => {
                let mut row = Object::of(&row, false)?;
                if rewrites {
                    row.set(&"__deleted".into(), Data::new(&self.flag, Value::text(is_delete.to_string())));
                }
                for field in &self.fields {
                    let (name, data) = field.find(event)?;
                    row.set(&name, data);
                }
                row.into_data()?
            }
        };
        Ok(Some(record))
    }
}

pub(super) fn register(plugins: &mut Plugins) {
    let settings = vec![
        Setting::choice(
            MODE,
            &MODES,
            "A delete becomes a tombstone (the default), is dropped, or becomes its old row with `__deleted`.",
        )
        .without_default(),
        Setting::choice(
            "delete.handling.mode",
            &["drop", "rewrite", "none"],
            "The former setting for deletes. With none, a delete becomes a tombstone.",
        )
        .without_default(),
        Setting::new("drop.tombstones", Type::Boolean, "The former setting for the tombstone after a delete."),
        Setting::new("route.by.field", Type::String, "A column whose value becomes the topic, unless it is null or empty."),
        Setting::new(
            "add.fields",
            Type::List,
            "Fields of the event to add to the row, such as `op,table,source.ts_ms`.",
        ),
        Setting::new("add.fields.prefix", Type::String, "What their names begin with.").default("__"),
        Setting::new("add.headers", Type::List, "Fields of the event to add as headers."),
        Setting::new("add.headers.prefix", Type::String, "What their names begin with.").default("__"),
    ];
    plugins.add_transform("io.debezium.transforms.ExtractNewRecordState", settings, |config| {
        let (delete, keeps_tombstones) = modes(config);
        let unwrap = Unwrap {
            delete,
            keeps_tombstones,
            route: config.get("route.by.field").map(String::from),
            fields: Addition::list(config, "add.fields"),
            headers: Addition::list(config, "add.headers"),
            flag: Schema::new(Kind::String).optional().into(),
        };
        Ok(Box::new(move |record| unwrap.apply(record)))
    });
}
