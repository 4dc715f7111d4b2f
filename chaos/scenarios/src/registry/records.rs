//! An application: its serializers register schemas, brokers validate the ids of its records, and a deserializer reads them.

use std::{cell::Cell, time::Duration};

use futures_util::future::try_join;
use ottla_chaos_run::run::scenario::Control;
use ottla_client::{
    Client, ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::{Env, until};
use ottla_serde::{Definition, Deserializer, Part, RegistryClient, SchemaType, Serializer};
use ottla_sim::SimEnv;
use serde_json::{Value, json};

use super::{
    history::{LASTING, MARK},
    requests::{Registries, TIMEOUT},
};
use crate::{
    cluster::{create_topic, eventually},
    features::Features,
    logs,
};

/// The start of a value whose id no schema gets.
const UNREGISTERED: [u8; 5] = [0, 0x7f, 0, 0, 0];

/// Other clients reuse recent numbers for schemas of their own.
const FIRST_NUMBER: u64 = 1_000_000;

pub(super) struct Records<'a> {
    at: &'a Registries,
    admin: Client<SimEnv>,
    /// `None` if the plan has no application.
    format: Option<SchemaType>,
    topic: String,
    registry: RegistryClient<SimEnv>,
    /// It keeps the schemas that it has fetched, for the whole run.
    deserializer: Deserializer<SimEnv>,
    /// The offset of the next record to decode.
    next: Cell<i64>,
}

/// A schema with one field, which is named after its number. All of one format are compatible.
fn definition(format: SchemaType, field: &str) -> Definition {
    let text = match format {
        SchemaType::Protobuf => format!(r#"syntax = "proto3"; message Row {{ int32 {field} = 1; }}"#),
        SchemaType::Avro => {
            let fields = json!([{ "name": field, "type": "int", "default": 0 }]);
            json!({ "type": "record", "name": "Row", "fields": fields }).to_string()
        }
        _ => json!({ "type": "object", "title": field }).to_string(),
    };
    Definition::new(format, &text)
}

impl<'a> Records<'a> {
    pub(super) async fn create(
        run: &Control,
        admin: &Client<SimEnv>,
        at: &'a Registries,
    ) -> Result<Records<'a>, String> {
        let format = match run.plan().word("records") {
            "avro" => Some(SchemaType::Avro),
            "protobuf" => Some(SchemaType::Protobuf),
            "json" => Some(SchemaType::Json),
            _ => None,
        };
        let (topic, replicas) = (format!("{LASTING}rows"), run.plan().replicas());
        if format.is_some() {
            create_topic(admin, &topic, (1, replicas), &[("confluent.value.schema.validation", "true")])
                .await?;
        }
        let (registry, deserializer) = (at.client_of_all(), Deserializer::new(at.client_of_all()));
        Ok(Records { at, admin: admin.clone(), format, topic, registry, deserializer, next: Cell::new(0) })
    }

    pub(super) async fn exchange(&self, goes_on: &dyn Fn() -> bool) -> Result<(), String> {
        let Some(format) = self.format else { return Ok(()) };
        try_join(self.write(format, goes_on), self.read(goes_on)).await.map(drop)
    }

    /// Registers a new schema for every few records.
    async fn write(&self, format: SchemaType, goes_on: &dyn Fn() -> bool) -> Result<(), String> {
        let (env, subject) = (self.admin.env(), Part::Value.subject(&self.topic));
        let config = ProducerConfig { delivery_timeout: 2 * TIMEOUT, ..ProducerConfig::default() };
        let producer = Producer::create(self.admin.clone(), config).map_err(|e| e.to_string())?;
        while goes_on() {
            env.sleep(Duration::from_millis(self.at.below(1_000))).await;
            let field = format!("{MARK}{}", FIRST_NUMBER + self.at.new_number());
            let definition = definition(format, &field);
            let version =
                match until(env.sleep(2 * TIMEOUT), self.registry.register(&subject, &definition)).await {
                    Some(Ok(version)) => version,
                    Some(Err(e)) if !e.is_retriable() => {
                        return Err(format!("REG-5: {subject} refuses a schema: {e}"));
                    }
                    _ => continue,
                };
            self.at.history.borrow_mut().observe(&version)?;
            let value = Serializer::of(&self.registry, &version)
                .await
                .and_then(|serializer| serializer.serialize_json(&json!({ field.as_str(): 7 })))
                .map_err(|e| {
                    format!(
                        "REG-6: id {} cannot encode the value for which it was registered: {e}",
                        version.id
                    )
                })?;
            match producer.deliver(ProducerRecord::new(&self.topic, value).with_key(field)).await {
                Ok(_) => self.at.run.count("validated records", 1),
                Err(e @ ClientError::Broker(ErrorCode::InvalidRecord, _)) => {
                    return Err(format!(
                        "REG-6: a broker rejects id {}, which is registered: {e}",
                        version.id
                    ));
                }
                Err(_) => {}
            }
            if self.at.below(4) == 0
                && producer.deliver(ProducerRecord::new(&self.topic, UNREGISTERED.to_vec())).await.is_ok()
            {
                return Err("REG-6: a broker accepts an id that is not registered".into());
            }
        }
        Ok(())
    }

    async fn read(&self, goes_on: &dyn Fn() -> bool) -> Result<(), String> {
        let env = self.admin.env();
        let mut consumer = Consumer::new(self.admin.clone(), ConsumerConfig::default());
        let mut is_assigned = false;
        while goes_on() {
            env.sleep(Duration::from_millis(200)).await;
            is_assigned = is_assigned
                || consumer.assign(&self.topic, 0, Position::Offset(self.next.get())).await.is_ok();
            if !is_assigned {
                continue;
            }
            for record in consumer.poll().await.unwrap_or_default() {
                let (key, value) = (record.key.unwrap_or_default(), record.value.unwrap_or_default());
                if self.decode(&self.deserializer, &key, &value, self.at.must_be_current()).await?.is_err() {
                    is_assigned = false;
                    break;
                }
                self.next.set(record.offset + 1);
            }
        }
        Ok(())
    }

    /// The outer error is a violation, and the inner one says why the schema is not available now.
    async fn decode(
        &self,
        deserializer: &Deserializer<SimEnv>,
        key: &[u8],
        value: &[u8],
        is_current: bool,
    ) -> Result<Result<(), String>, String> {
        if value.starts_with(&UNREGISTERED) {
            return Err("REG-6: a broker has stored an id that is not registered".into());
        }
        let (field, topic) = (String::from_utf8_lossy(key), self.topic.as_str().into());
        let decoded = deserializer.bytes::<Value>(&topic, Part::Value, value);
        match until(self.admin.env().sleep(2 * TIMEOUT), decoded).await {
            Some(Ok(row)) if row == json!({ &*field: 7 }) => {
                self.at.run.count("decoded records", 1);
                Ok(Ok(()))
            }
            Some(Ok(row)) => Err(format!("REG-6: a record with the field {field} is decoded as {row}")),
            Some(Err(e)) if e.is_retriable() => Ok(Err(e.to_string())),
            Some(Err(e @ ottla_serde::Error::Registry(..))) if !(is_current && self.at.must_be_current()) => {
                Ok(Err(e.to_string()))
            }
            Some(Err(e)) => Err(format!("REG-6: a record with the field {field} cannot be decoded: {e}")),
            None => Ok(Err("no registry responds".into())),
        }
    }

    /// Decodes all records, with the application's deserializer and with a new one.
    pub(super) async fn verify(&self) -> Result<(), String> {
        if self.format.is_none() {
            return Ok(());
        }
        let (env, fresh) = (self.admin.env(), Deserializer::new(self.at.client_of_all()));
        for record in eventually(env, async || logs::read(&self.admin, &self.topic, 0, false).await).await? {
            let (key, value) = (record.key.unwrap_or_default(), record.value.unwrap_or_default());
            for deserializer in [&self.deserializer, &fresh] {
                let decode = async || match self.decode(deserializer, &key, &value, false).await {
                    Ok(progress) => progress.map(Ok),
                    Err(violation) => Ok(Err(violation)),
                };
                eventually(env, decode).await??;
            }
        }
        Ok(())
    }
}
