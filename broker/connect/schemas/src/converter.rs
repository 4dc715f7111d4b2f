//! One converter for all three formats: it registers schemas, and looks them up by the ids in records.

use std::{collections::BTreeMap, sync::Arc};

use ottla_client::{Env, consumer::ConsumerRecord};
use ottla_connect::{
    Config, Error, Result, Setting, Type, async_trait,
    converters::{CLUSTER_ID, RemoteConverter},
    data::{Bytes, Data, Schema, SchemaCache},
    json::{Decimals, Dialect},
};
use ottla_schema::SchemaType;
use ottla_serde::{Definition, Deserializer, Method, Part, RegistryClient, Serializer, escaped};

use crate::{
    avro, json_schema,
    names::with_identifiers,
    numbers::{MEANING, Numbers},
    protobuf,
};

const CACHED_MAX: usize = 1_000;
const URL: &str = "schema.registry.url";
const DEFAULT_URL: &str = "http://127.0.0.1:8081";
/// How many of a subject's latest versions are searched for the numbers of fields.
const VERSIONS_MAX: usize = 100;

pub(crate) fn settings() -> Vec<Setting> {
    vec![
        Setting::new(URL, Type::List, "The URLs of the registry. Without any, it is http://127.0.0.1:8081, if that belongs to the worker's cluster.")
            .importance("HIGH"),
        Setting::new("basic.auth.user.info", Type::Password, "USER:PASSWORD for it."),
        Setting::new(
            "auto.register.schemas",
            Type::Boolean,
            "If false, a record's schema must be registered already.",
        )
        .default("true"),
        Setting::new(
            "use.latest.version",
            Type::Boolean,
            "Records are written with the subject's latest schema, and need none of their own.",
        )
        .default("false"),
    ]
}

/// The form of JSON that `ottla-serde` has for a format.
pub(crate) fn dialect(format: SchemaType) -> Dialect {
    let mut dialect = Dialect::default();
    dialect.has_latin1_bytes = format == SchemaType::Avro;
    dialect.decimals = if format == SchemaType::Json { Decimals::Base64 } else { Decimals::Text };
    dialect
}

/// The text of a schema in a format, and the schema by which values are written for it.
pub(crate) fn define(format: SchemaType, schema: &Schema, numbers: &Numbers) -> Result<(String, Schema)> {
    // A null value is a tombstone, so the outermost type is never optional.
    let own = Schema {
        is_optional: false,
        ..if format == SchemaType::Json { schema.clone() } else { with_identifiers(schema) }
    };
    let text = match format {
        SchemaType::Avro => avro::write(&own),
        SchemaType::Protobuf => protobuf::write(&own, numbers, true),
        _ => json_schema::write(&own),
    };
    Ok((text?, own))
}

/// The numbers and the text with which `own` is this Protobuf version, if it is, and the version records its fields' meanings.
pub(crate) fn as_registered(own: &Schema, version: &ottla_schema::Schema) -> Option<(Numbers, String)> {
    let mut numbers = Numbers::default();
    numbers.add_older(version);
    let (text, _) = define(SchemaType::Protobuf, own, &numbers).ok()?;
    let parsed = ottla_schema::Schema::parse(SchemaType::Protobuf, &text, &[]).ok()?;
    (parsed.text() == version.text() && text.contains(MEANING)).then_some((numbers, text))
}

/// `message` has the indexes of a Protobuf message.
pub(crate) fn translate(schema: &ottla_schema::Schema, message: &[usize]) -> Option<Schema> {
    match (schema.as_avro(), schema.kind()) {
        (Some(types), _) => Some(avro::read(types)),
        (None, SchemaType::Json) => json_schema::read(&schema.text().parse().ok()?, 0),
        (None, _) => {
            Some(protobuf::read(&ottla_serde::wire::message_at(&schema.descriptor().ok()?, message)?))
        }
    }
}

/// Shortens a registry's refusal, which lists every difference and quotes the old schema, to one change and a remedy.
pub(crate) fn refusal(why: &str) -> String {
    let why = why.split("{oldSchema").next().unwrap_or(why);
    let subject = why.split_once("subject \"").and_then(|(_, rest)| rest.split_once('"'));
    let subject = subject.map(|(name, _)| format!(" for {name}")).unwrap_or_default();
    let problems: Vec<&str> = why.split("{errorType:").skip(1).collect();
    // A union's branch is reported before the cause inside it.
    let cause = problems.iter().find(|problem| !problem.contains("MISSING_UNION_BRANCH")).or(problems.last());
    let mut change =
        cause.and_then(|problem| problem.split_once("description:")).map_or(why, |(_, rest)| rest);
    for end in [". To pass, ", ", additionalInfo:"] {
        change = change.split(end).next().unwrap_or(change);
    }
    change = change.trim_matches(['\'', '"', '}', ']', ',', ' ']);
    if let Some((_, rest)) = change.strip_prefix("at ").and_then(|rest| rest.split_once(": ")) {
        change = rest;
    }
    let mode = if change.contains("decimal") { " and decimal.handling.mode=string" } else { "" };
    format!(
        "the registry refuses the records' new schema{subject}: {}. Write to a new topic (in a database source, set a new topic.prefix{mode}), or exclude the table",
        ottla_schema::abridged(&change.replace('\n', " "), 300)
    )
}

/// Only data that does not fit, and a schema that is invalid or unknown, are the fault of a record. After an incompatible change,
/// all later records would be skipped.
fn judged(e: ottla_serde::Error) -> Error {
    match &e {
        ottla_serde::Error::Registry(40901 | 409, why) => Error::Topic(refusal(why)),
        // The value may be a whole row.
        ottla_serde::Error::Data(why)
            if let Some(((field, _), (_, reason))) =
                why.split_once(": ").zip(why.rsplit_once(" does not fit: ")) =>
        {
            Error::record(format_args!("{field} does not fit its schema: {reason}"))
        }
        ottla_serde::Error::Data(_)
        | ottla_serde::Error::Schema(_)
        | ottla_serde::Error::Registry(40403 | 42201, _) => Error::record(e),
        ottla_serde::Error::Unreachable(_) => Error::task(format_args!("{e}: check schema.registry.url")),
        e => Error::task(e),
    }
}

/// What a registry says about itself.
#[derive(serde::Deserialize)]
struct Identity {
    scope: Scope,
}

#[derive(serde::Deserialize)]
struct Scope {
    clusters: BTreeMap<String, String>,
}

/// The serializer for each topic, and the schema for values.
type Writers = BTreeMap<String, (Serializer, Option<Arc<Schema>>)>;
type Readers = BTreeMap<(String, ottla_serde::wire::SchemaId, Vec<usize>), (SchemaType, Option<Arc<Schema>>)>;

pub(crate) struct RegistryConverter<E: Env> {
    format: SchemaType,
    part: Part,
    registers: bool,
    uses_latest: bool,
    registry: RegistryClient<E>,
    /// The id of the cluster that the default registry must belong to, until that is checked.
    unchecked_cluster: Option<String>,
    deserializer: Deserializer<E>,
    /// A number for each schema, under which `writers` has it. Records without a schema have 0.
    numbers: SchemaCache<usize>,
    last_number: usize,
    writers: BTreeMap<usize, Writers>,
    readers: Readers,
}

impl<E: Env> RegistryConverter<E> {
    pub(crate) fn new(env: &E, format: SchemaType, config: &Config) -> Result<RegistryConverter<E>> {
        let part = if config.is("converter.type", "key") { Part::Key } else { Part::Value };
        if let Some((name, _)) = config.iter().find(|(name, class)| {
            name.ends_with("subject.name.strategy") && !class.ends_with("TopicNameStrategy")
        }) {
            return Err(Error::task(format_args!("{name}: only TopicNameStrategy is supported")));
        }
        let url = [(URL, config.get(URL).unwrap_or(DEFAULT_URL))];
        let settings = config.iter().filter(|(name, _)| *name != URL).chain(url);
        let registry = RegistryClient::new(env.clone(), settings).map_err(Error::task)?;
        Ok(RegistryConverter {
            format,
            part,
            registers: config.flag("auto.register.schemas"),
            uses_latest: config.flag("use.latest.version"),
            deserializer: Deserializer::new(registry.clone()),
            registry,
            unchecked_cluster: config.get(CLUSTER_ID).filter(|_| config.get(URL).is_none()).map(String::from),
            numbers: SchemaCache::default(),
            last_number: 0,
            writers: BTreeMap::new(),
            readers: BTreeMap::new(),
        })
    }

    /// The same id means another schema in another cluster's registry.
    async fn check_registry(&mut self) -> Result<()> {
        let Some(own) = &self.unchecked_cluster else { return Ok(()) };
        let found: Identity = Box::pin(self.registry.call(Method::GET, "/v1/metadata/id", None))
            .await
            .map_err(|e| format!("{e}: set {URL}"))?;
        if found.scope.clusters.get("kafka-cluster") != Some(own) {
            return Err(Error::task(format_args!(
                "the registry at {DEFAULT_URL} belongs to another cluster: set {URL}"
            )));
        }
        self.unchecked_cluster = None;
        Ok(())
    }

    /// The field numbers that a subject has used, or only those of the version that has the schema `own` already.
    async fn numbers_of(&self, subject: &str, own: Option<&Arc<Schema>>) -> Result<Numbers> {
        let mut numbers = Numbers::default();
        if self.format != SchemaType::Protobuf || !self.registers || self.uses_latest {
            return Ok(numbers);
        }
        let path = format!("/subjects/{}/versions?deleted=true", escaped(subject));
        let versions: Vec<i32> = match self.registry.call(Method::GET, &path, None).await {
            Err(ottla_serde::Error::Registry(40401, _)) => Vec::new(),
            versions => versions.map_err(judged)?,
        };
        for version in versions.into_iter().rev().take(VERSIONS_MAX) {
            let version = self.registry.version(subject, version).await.map_err(judged)?;
            let schema = self.registry.resolve(&version).await.map_err(Error::task)?;
            // A source that repeats records from before a change must not renumber the fields once more.
            if let Some((alone, text)) = own.and_then(|own| as_registered(own, &schema)) {
                match self.registry.look_up(subject, &Definition::new(self.format, &text)).await {
                    Ok(_) => return Ok(alone),
                    // The version is deleted.
                    Err(ottla_serde::Error::Registry(40401 | 40403, _)) => {}
                    Err(e) => return Err(judged(e)),
                }
            }
            numbers.add_older(&schema);
        }
        Ok(numbers)
    }

    async fn writer(
        &self,
        topic: &str,
        schema: Option<&Arc<Schema>>,
    ) -> Result<(Serializer, Option<Arc<Schema>>)> {
        let (registry, subject) = (&self.registry, self.part.subject(topic));
        let numbers = self.numbers_of(&subject, schema).await?;
        let version = match schema.map(|schema| define(self.format, schema, &numbers)).transpose()? {
            defined if self.uses_latest => {
                (registry.latest(&subject).await.map_err(judged)?, defined.map(|(_, own)| own))
            }
            None => {
                return Err(Error::record(
                    "it has no schema: register one for the topic and set use.latest.version=true, or use JsonConverter",
                ));
            }
            Some((text, own)) if self.registers => (
                registry.register(&subject, &Definition::new(self.format, &text)).await.map_err(judged)?,
                Some(own),
            ),
            Some((text, own)) => {
                let mut found = registry.look_up(&subject, &Definition::new(self.format, &text)).await;
                // The registered schema need not record meanings.
                if self.format == SchemaType::Protobuf
                    && matches!(found, Err(ottla_serde::Error::Registry(40403, _)))
                {
                    let plain = protobuf::write(&own, &numbers, false)?;
                    found = registry.look_up(&subject, &Definition::new(self.format, &plain)).await;
                }
                (found.map_err(judged)?, Some(own))
            }
        };
        if version.0.definition.schema_type != self.format {
            return Err(Error::task(format_args!(
                "the subject {subject} has another format than this converter"
            )));
        }
        Ok((Serializer::of(registry, &version.0).await.map_err(judged)?, version.1.map(Arc::new)))
    }
}

#[async_trait]
impl<E: Env> RemoteConverter for RegistryConverter<E> {
    async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>> {
        if data.is_null() {
            return Ok(None);
        }
        let next = || {
            self.last_number += 1;
            Ok(self.last_number)
        };
        let number =
            data.schema.as_ref().map_or(Ok(&0), |schema| self.numbers.get_or(schema, next)).copied()?;
        if self.writers.get(&number).is_none_or(|writers| !writers.contains_key(topic)) {
            if CACHED_MAX <= self.writers.values().map(BTreeMap::len).sum() {
                self.writers.clear();
            }
            self.check_registry().await?;
            let writer = self.writer(topic, data.schema.as_ref()).await?;
            self.writers.entry(number).or_default().insert(topic.into(), writer);
        }
        let ((serializer, schema), mut json) = (&self.writers[&number][topic], Vec::new());
        dialect(self.format).write(schema.as_deref(), &data.value, &mut json)?;
        serializer.serialize_text(&json).map(Some).map_err(judged)
    }

    async fn decode(&mut self, record: &ConsumerRecord) -> Result<Data> {
        self.check_registry().await?;
        let Some((id, message, json)) =
            self.deserializer.json_with_schema(record, self.part).await.map_err(judged)?
        else {
            return Ok(Data::default());
        };
        let key = (record.topic.to_string(), id, message);
        if !self.readers.contains_key(&key) {
            if CACHED_MAX <= self.readers.len() {
                self.readers.clear();
            }
            let version = self.registry.by_id(id, &self.part.subject(&record.topic)).await.map_err(judged)?;
            let schema = self.registry.resolve(&version).await.map_err(judged)?;
            self.readers.insert(key.clone(), (schema.kind(), translate(&schema, &key.2).map(Arc::new)));
        }
        let (format, schema) = self.readers[&key].clone();
        Ok(Data {
            value: dialect(format).read(schema.as_deref(), str::from_utf8(&json).map_err(Error::record)?)?,
            schema,
        })
    }
}
