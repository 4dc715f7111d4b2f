//! `ottla produce --schema`: encodes JSON values and table rows by a registered schema.

use std::cell::RefCell;

use bytes::Bytes;
use clap::Args;
use ottla_cli_common::{
    Connect, Failure,
    locate::Locate,
    terminal::{note, printable},
};
use ottla_client::TokioEnv;
use ottla_input::{Format, Record};
use ottla_schema::json::{Json, Object};
use ottla_serde::{
    Error, Part, Registered, RegistryClient, RowSerializer, Serializer, parse_json, wire::SchemaId,
};

#[derive(Args)]
pub(super) struct EncoderArguments {
    /// Encodes each JSON value or table row by the latest schema of the subject TOPIC-value.
    #[arg(long)]
    pub(super) schema: bool,
    /// Encodes each key by the latest schema of the subject TOPIC-key.
    #[arg(long)]
    key_schema: bool,
    /// Another subject for the values.
    #[arg(long, requires = "schema")]
    subject: Option<String>,
    /// Another version for the values.
    #[arg(long, value_name = "N", requires = "schema")]
    schema_version: Option<i32>,
    /// The Protobuf message of the values (default: the first in the schema).
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    /// Leaves out the columns and top-level fields that the schema does not have.
    #[arg(long, requires = "schema")]
    drop_unknown: bool,
    #[command(flatten)]
    locate: Locate,
}

pub(super) struct Encoder {
    key: Option<Serializer>,
    value: Option<Serializer>,
    drops_unknown: bool,
    unknown_noted: std::sync::Once,
    /// Of the current input.
    format: Format,
    /// For the current table, once its first row has been encoded.
    rows: RefCell<Option<RowSerializer>>,
}

impl Encoder {
    /// Returns `None` if no schema is asked for.
    pub(super) async fn fetch(
        env: &TokioEnv,
        connect: &Connect,
        topic: &str,
        arguments: &EncoderArguments,
    ) -> Result<Option<Encoder>, Failure> {
        if !arguments.schema && !arguments.key_schema {
            return Ok(None);
        }
        let (registry, mut key, mut value) = (arguments.locate.client(env, connect).await?, None, None);
        if arguments.key_schema {
            key = Some(Serializer::latest(&registry, &Part::Key.subject(topic)).await?);
        }
        if arguments.schema {
            let subject = arguments.subject.clone().unwrap_or_else(|| Part::Value.subject(topic));
            let version = match arguments.schema_version {
                Some(number) => registry.version(&subject, number).await?,
                None => registry.latest(&subject).await?,
            };
            let serializer = Serializer::of(&registry, &version).await?;
            if arguments.subject.is_some() {
                warn_of_other_context(&registry, topic, &version).await;
            }
            value = Some(
                arguments.message.iter().try_fold(serializer, |serializer, name| serializer.message(name))?,
            );
        }
        Ok(Some(Encoder {
            key,
            value,
            drops_unknown: arguments.drop_unknown,
            format: Format::Lines,
            rows: RefCell::new(None),
            unknown_noted: std::sync::Once::new(),
        }))
    }

    pub(super) fn begin_input(&mut self, format: Format) {
        self.format = format;
        self.rows = RefCell::new(None);
    }

    /// Encodes the key of `--key`. It replaces the records' own keys, so those are not encoded.
    pub(super) fn encode_fixed_key(&mut self, key: &mut Bytes) -> Result<(), Failure> {
        if let Some(serializer) = self.key.take() {
            *key = encode_key(&serializer, &key[..]).map_err(|why| format!("--key: {why}"))?;
        }
        Ok(())
    }

    /// The encoded key and value. `None` stands for one that stays as it is, as null does.
    pub(super) fn encode(&self, record: &Record<'_>) -> Result<[Option<Bytes>; 2], String> {
        let key = self
            .key
            .as_ref()
            .zip(record.key)
            .map(|(serializer, text)| encode_key(serializer, text))
            .transpose();
        let value = self
            .value
            .as_ref()
            .zip(record.value)
            .map(|(serializer, text)| self.encode_value(serializer, text))
            .transpose();
        Ok([key.map_err(|why| format!("the key: {why}"))?, value?])
    }

    fn encode_object(
        &self,
        serializer: &Serializer,
        mut members: Object,
        is_table: bool,
    ) -> Result<Bytes, Error> {
        let unknown: Vec<String> =
            members.keys().filter(|name| !serializer.has_field(name)).cloned().collect();
        if self.drops_unknown && !unknown.is_empty() {
            members.retain(|name, _| serializer.has_field(name));
            if members.is_empty() {
                return Err(Error::Data(format!(
                    "nothing would be left, since the schema has none of {:.300}: check their spelling and case",
                    unknown.join(", ")
                )));
            }
        }
        let encoded = if is_table {
            serializer.serialize_exact_row(members)
        } else {
            serializer.serialize_exact(&members.into())
        }?;
        if !unknown.is_empty() {
            let fate = if self.drops_unknown { "left out" } else { "stored as text" };
            self.unknown_noted.call_once(|| {
                note(format_args!("not in the schema, and {fate}: {:.300}", printable(&unknown.join(", "))))
            });
        }
        Ok(encoded)
    }

    fn encode_value(&self, serializer: &Serializer, text: &[u8]) -> Result<Bytes, String> {
        let is_table = matches!(self.format, Format::Csv | Format::Tsv);
        let mut rows = self.rows.borrow_mut();
        if let Some(encoded) = rows.as_mut().and_then(|rows| rows.serialize(text)) {
            return Ok(encoded);
        }
        let members = match (is_table || self.drops_unknown).then(|| parse_json(text)) {
            // The fields of a value that names its Protobuf message are not those of the serializer.
            Some(Ok(Json::Object(members))) if !members.contains_key("@message") => Some(*members),
            _ => None,
        };
        let encoded = match members {
            Some(members) => {
                // If this row is refused, the load ends.
                if is_table && rows.is_none() {
                    *rows = Some(RowSerializer::new(serializer, &members, self.drops_unknown));
                }
                self.encode_object(serializer, members, is_table)
            }
            None => serializer.serialize_text(text),
        };
        encoded.map_err(|e| {
            let why = e.to_string();
            match ["NA", "N/A", "n/a", "NULL", "None", "nan", "-"]
                .iter()
                .find(|word| is_table && why.contains(&format!("\"{word}\"")))
            {
                Some(word) => format!("{why}: if that stands for a missing value, use --null {word}"),
                None if why.starts_with("the schema has no field") => {
                    format!("{why}: check its spelling and case, register a version with it, or use --drop-unknown")
                }
                None => why,
            }
        })
    }
}

/// Each context counts its own ids, and a consumer looks an id up by the topic's subject.
async fn warn_of_other_context(registry: &RegistryClient, topic: &str, written: &Registered) {
    if written.context().is_empty() {
        return;
    }
    let (id, own) = (written.id, Part::Value.subject(topic));
    let read = registry.by_id(SchemaId::Id(id), &own).await;
    if !read.is_ok_and(|read| read.definition.schema == written.definition.schema) {
        note(format_args!(
            "warning: consumers of {topic} will not find this schema under the id {id}, and may decode the records with \
             another one: make {own} an alias of {}",
            printable(&written.subject)
        ));
    }
}

fn encode_key(serializer: &Serializer, text: &[u8]) -> Result<Bytes, Failure> {
    Ok(serializer.serialize_key(str::from_utf8(text)?)?)
}
