//! `JsonConverter`: plain JSON, or `{"schema": …, "payload": …}`.

use std::{collections::BTreeMap, sync::Arc};

use bytes::BytesMut;

use super::Converter;
use crate::json::layout::Layout;
use crate::{
    Config, Error, Result, Setting, Type,
    data::{Bytes, Data, Schema, SchemaCache},
    json::{Decimals, Dialect, members, read_schema, write_schema},
};

/// Encoded values are cut from buffers of this size, which saves an allocation for each.
const ARENA_BYTES: usize = 64 << 10;
/// The most text of schemas that is cached.
const CACHED_MAX_BYTES: usize = 16 << 20;

pub(super) fn settings() -> Vec<Setting> {
    vec![
        Setting::new(
            "schemas.enable",
            Type::Boolean,
            "Whether each record has its schema beside its payload.",
        )
        .default("true")
        .importance("HIGH")
        .shown_as("Enable Schemas", "Schemas", 0, "MEDIUM"),
        Setting::new("schemas.cache.size", Type::Int, "How many parsed schemas are cached.")
            .default("1000")
            .at_least(0)
            .importance("HIGH")
            .shown_as("Schema Cache Size", "Schemas", 1, "MEDIUM"),
        Setting::new(
            "schema.content",
            Type::String,
            "One schema for reading records that have only a payload.",
        )
        .importance("HIGH")
        .shown_as("Schema Content", "Schemas", 2, "MEDIUM"),
        Setting::choice("decimal.format", &["BASE64", "NUMERIC"], "How decimals are written.")
            .importance("LOW")
            .shown_as("Decimal Format", "Serialization", 0, "MEDIUM"),
        Setting::new(
            "replace.null.with.default",
            Type::Boolean,
            "Whether the default of a field stands in for null.",
        )
        .default("false")
        .importance("LOW")
        .shown_as("Replace null with default", "Serialization", 1, "MEDIUM"),
    ]
}

pub(super) struct JsonConverter {
    dialect: Dialect,
    has_schemas: bool,
    fixed: Option<Arc<Schema>>,
    /// For each schema, all that comes before the payload.
    prefixes: SchemaCache<Vec<u8>>,
    layouts: SchemaCache<Layout>,
    parsed: BTreeMap<String, Arc<Schema>>,
    parsed_max: usize,
    payload: Vec<u8>,
    arena: BytesMut,
}

impl JsonConverter {
    pub(super) fn new(config: &Config) -> Result<JsonConverter> {
        let decimals =
            if config.is("decimal.format", "NUMERIC") { Decimals::Number } else { Decimals::Base64 };
        Ok(JsonConverter {
            dialect: Dialect {
                decimals,
                has_latin1_bytes: false,
                replaces_null: config.flag("replace.null.with.default"),
            },
            has_schemas: config.flag("schemas.enable"),
            fixed: config
                .get("schema.content")
                .map(read_schema)
                .transpose()
                .map_err(|e| format!("schema.content: {e}"))?,
            prefixes: SchemaCache::default(),
            layouts: SchemaCache::default(),
            parsed: BTreeMap::new(),
            parsed_max: config.number("schemas.cache.size")?,
            payload: Vec::new(),
            arena: BytesMut::new(),
        })
    }

    fn schema(&mut self, text: &str) -> Result<Option<Arc<Schema>>> {
        if text == "null" || self.parsed.contains_key(text) {
            return Ok(self.parsed.get(text).cloned());
        }
        if self.parsed_max <= self.parsed.len()
            || CACHED_MAX_BYTES < self.parsed.keys().map(String::len).sum()
        {
            self.parsed.clear();
        }
        let schema = read_schema(text)?;
        self.parsed.insert(text.into(), schema.clone());
        Ok(Some(schema))
    }
}

impl Converter for JsonConverter {
    fn encode(&mut self, data: &Data) -> Result<Option<Bytes>> {
        if data.schema.is_none() && data.is_null() {
            return Ok(None);
        }
        let dialect = self.dialect;
        self.payload.clear();
        match &data.schema {
            Some(schema) => self.layouts.get_or(schema, || Ok(Layout::of(schema)))?.write(
                dialect,
                schema,
                &data.value,
                &mut self.payload,
            )?,
            None => dialect.write(None, &data.value, &mut self.payload)?,
        }
        let prefix: &[u8] = match &data.schema {
            _ if !self.has_schemas => b"",
            None => b"{\"schema\":null,\"payload\":",
            Some(schema) => self.prefixes.get_or(schema, || {
                let mut prefix = Vec::from("{\"schema\":");
                write_schema(schema, None, dialect, &mut prefix)?;
                prefix.extend_from_slice(b",\"payload\":");
                Ok(prefix)
            })?,
        };
        self.payload.extend(self.has_schemas.then_some(b'}'));
        let length = prefix.len() + self.payload.len();
        if self.arena.capacity() < length {
            self.arena.reserve(length.max(ARENA_BYTES));
        }
        self.arena.extend_from_slice(prefix);
        self.arena.extend_from_slice(&self.payload);
        Ok(Some(self.arena.split().freeze()))
    }

    fn decode(&mut self, bytes: &Bytes) -> Result<Data> {
        let text = str::from_utf8(bytes).map_err(|_| {
            Error::record("it is binary data, not JSON: choose the converter that it was written with")
        })?;
        let (schema, payload) = match &self.fixed {
            _ if text.is_empty() => return Ok(Data::default()),
            _ if !self.has_schemas => (None, text),
            Some(schema) => (Some(schema.clone()), text),
            None => match &members(text).unwrap_or_default()[..] {
                [(a, schema), (b, payload)] | [(b, payload), (a, schema)]
                    if a == "schema" && b == "payload" =>
                {
                    (self.schema(schema)?, *payload)
                }
                _ => {
                    self.dialect.read(None, text)?;
                    return Err(Error::record(
                        "it is JSON without the fields \"schema\" and \"payload\": to read plain JSON, set the converter's schemas.enable=false",
                    ));
                }
            },
        };
        Ok(Data { value: self.dialect.read(schema.as_deref(), payload)?, schema })
    }
}
