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

struct Unwrap {
    mode: String,
    fields: Vec<Addition>,
    headers: Vec<Addition>,
    flag: Arc<Schema>,
}

impl Unwrap {
    fn apply(&self, mut record: Record) -> Result<Option<Record>> {
        if record.value.is_null() {
            return Ok((self.mode == "rewrite-with-tombstone").then_some(record));
        }
        let event = &record.value;
        let (Some(op), Some(before), Some(after)) =
            (event.field("op"), event.field("before"), event.field("after"))
        else {
            return Ok(Some(record));
        };
        let (is_delete, rewrites) = (op.value.as_str() == Some("d"), self.mode.starts_with("rewrite"));
        if op.value.as_str() == Some("t") || is_delete && self.mode == "drop" {
            return Ok(None);
        }
        for header in &self.headers {
            record.headers.push(header.find(event)?);
        }
        record.value = match if is_delete { before } else { after } {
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
            "A delete becomes a tombstone, is dropped, or becomes its old row with `__deleted`.",
        ),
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
        if let Some(old) =
            ["drop.tombstones", "delete.handling.mode"].iter().find(|old| config.get(old).is_some())
        {
            return Err(format!("{old} is obsolete: use {MODE}").into());
        }
        let unwrap = Unwrap {
            mode: config.text(MODE).to_lowercase(),
            fields: Addition::list(config, "add.fields"),
            headers: Addition::list(config, "add.headers"),
            flag: Schema::new(Kind::String).optional().into(),
        };
        Ok(Box::new(move |record| unwrap.apply(record)))
    });
}
