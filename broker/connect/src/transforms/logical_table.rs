//! Debezium's `ByLogicalTableRouter`: sends the events of several tables to one topic.

use std::sync::Arc;

use super::routing::Renamer;
use crate::{
    Config, Error, Plugins, Result, Setting, Type,
    data::{Field, Kind, Record, Schema, SchemaCache, Str, Value},
};

struct Router {
    topics: Renamer,
    /// The field that is added to each key, so that equal keys of two tables stay apart.
    key_field: Option<Str>,
    identifiers: Option<Renamer>,
    /// The new schemas of keys and of values, each with the topic that it is named after.
    schemas: [SchemaCache<(Str, Arc<Schema>)>; 2],
}

fn key_schema(old: &Schema, topic: &str, added: Option<&Str>) -> Schema {
    let added = added.map(|name| Field::new(name.clone(), Schema::new(Kind::String)));
    let kind = Kind::Struct(old.fields().iter().cloned().chain(added).collect());
    Schema { kind, ..old.clone() }.named(format!("{topic}.Key"))
}

fn envelope_schema(old: &Schema, topic: &str) -> Schema {
    let rename = |field: &Field| match &*field.name {
        "before" | "after" => {
            Field::new(field.name.clone(), Schema::clone(&field.schema).named(format!("{topic}.Value")))
        }
        _ => field.clone(),
    };
    Schema { kind: Kind::Struct(old.fields().iter().map(rename).collect()), ..old.clone() }
        .named(format!("{topic}.Envelope"))
}

fn replace(
    cache: &mut SchemaCache<(Str, Arc<Schema>)>,
    schema: &mut Arc<Schema>,
    topic: &Str,
    make: impl Fn(&Schema) -> Schema,
) -> Result<()> {
    let (made_for, made) = cache.get_or(schema, || Ok((topic.clone(), make(schema).into())))?;
    *schema = if made_for == topic { made.clone() } else { make(schema).into() };
    Ok(())
}

impl Router {
    fn new(config: &Config) -> Result<Router> {
        let identifiers = match (config.get("key.field.regex"), config.get("key.field.replacement")) {
            (Some(regex), Some(replacement)) => Some(Renamer::new(regex, replacement)?),
            (None, None) => None,
            _ => return Err(Error::task("set both key.field.regex and key.field.replacement, or neither")),
        };
        Ok(Router {
            topics: Renamer::new(config.text("topic.regex"), config.text("topic.replacement"))?,
            key_field: config.flag("key.enforce.uniqueness").then(|| config.text("key.field.name").into()),
            identifiers,
            schemas: Default::default(),
        })
    }

    fn apply(&mut self, mut record: Record) -> Result<Option<Record>> {
        let Some(topic) = self.topics.rename(&record.topic)? else { return Ok(Some(record)) };
        // It would empty a copy of the other tables' rows too.
        if record.value.field("op").is_some_and(|op| op.value.as_str() == Some("t")) {
            return Ok(None);
        }
        let renamed = self.identifiers.as_mut().map(|renamer| renamer.rename(&record.topic)).transpose()?;
        let identifier = Value::String(renamed.flatten().unwrap_or(record.topic));
        let ([keys, envelopes], added) = (&mut self.schemas, self.key_field.as_ref());
        match (&mut record.key.schema, &mut record.key.value, added) {
            (Some(schema), Value::Struct(values), _) => {
                replace(keys, schema, &topic, |old| key_schema(old, &topic, added))?;
                values.extend(added.map(|_| identifier));
            }
            (None, Value::Map(entries), Some(name)) => {
                entries.push((Value::String(name.clone()), identifier))
            }
            (_, Value::Null, _) | (.., None) => {}
            _ => return Err(Error::record("its key is not a struct: set key.enforce.uniqueness=false")),
        }
        let is_event = record.value.name().ends_with("Envelope");
        if let Some(schema) = record.value.schema.as_mut().filter(|_| is_event) {
            replace(envelopes, schema, &topic, |old| envelope_schema(old, &topic))?;
        }
        record.topic = topic;
        Ok(Some(record))
    }
}

pub(super) fn register(plugins: &mut Plugins) {
    let text = |name, documentation| Setting::new(name, Type::String, documentation);
    let settings = vec![
        text("topic.regex", "What the whole name of the topic must match.").pattern().required(),
        text("topic.replacement", "The new name, with `$1` for a group.").required(),
        Setting::new(
            "key.enforce.uniqueness",
            Type::Boolean,
            "Adds a field to the key that names the original topic.",
        )
        .default("true"),
        text("key.field.name", "The name of that field.").default("__dbz__physicalTableIdentifier"),
        text("key.field.regex", "What the original topic must match for the replacement below.").pattern(),
        text("key.field.replacement", "The value of the field, instead of the topic."),
    ];
    plugins.add_transform("io.debezium.transforms.ByLogicalTableRouter", settings, |config| {
        let mut router = Router::new(config)?;
        Ok(Box::new(move |record| router.apply(record)))
    });
}
