//! Produces one record.

use std::time::Duration;

use bytes::Bytes;
use ottla_admin::operation::{Error, ErrorKind, Plan, Report};
use ottla_base::types::is_internal;
use ottla_client::{
    Env,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_http::StatusCode;
use ottla_serde::{Part, Serializer};

use super::{Dialog, Proposal};
use crate::{
    command::Command,
    failure::Failure,
    params::{Params, url},
    view::Field,
    visit::Visit,
};

const DELIVERY_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) fn produce_dialog(params: &Params) -> Dialog {
    let topic = params.get("topic");
    let key_formats = [("", "By the topic's key schema, if it has one"), ("text", "As text")];
    let formats = [
        ("", "Text"),
        ("schema", "JSON, encoded by the topic's latest schema"),
        ("null", "Null, which deletes the key from a compacted topic"),
    ];
    Dialog::new(format!("Produce a record to {topic}"), "Produce", url("records", &[("topic", topic)]))
        .fields([
            Field::text("key", "Key").hint("Empty for a record without a key."),
            Field::choice("key_format", "Encode it", key_formats),
            Field::area("value", "Value"),
            Field::choice("format", "The value is", formats),
            Field::area("headers", "Headers").hint("One `name=value` on each line."),
            Field::text("partition", "Partition").hint("Empty to let the key decide."),
        ])
}

async fn serializer<E: Env>(visit: &Visit<E>, part: Part) -> Result<Serializer, Failure> {
    let (registry, _) = visit.session.services.schemas(visit.client()).await?;
    Ok(Serializer::latest(registry, &part.subject(visit.params.get("topic"))).await?)
}

/// The key encoded by the topic's key schema, if there is one. Written as text, it would equal no key of the topic.
async fn encoded_key<E: Env>(visit: &Visit<E>) -> Result<Option<Bytes>, Failure> {
    if !visit.params.has("key") || visit.params.get("key_format") == "text" {
        return Ok(None);
    }
    match serializer(visit, Part::Key).await {
        Ok(serializer) => match serializer.serialize_key(visit.params.get("key")) {
            Ok(key) => Ok(Some(key)),
            Err(why) => Err(Failure::invalid(format!("the key does not fit the topic's key schema: {why}"))),
        },
        Err(failure) if [StatusCode::NOT_FOUND, StatusCode::NOT_IMPLEMENTED].contains(&failure.status) => {
            Ok(None)
        }
        Err(Failure { status, message }) => Err(Failure::new(
            status,
            format!("the topic's key schema is not known: {message}. If it has none, choose “As text”"),
        )),
    }
}

pub(super) async fn produce<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let params = &visit.params;
    let name = params.get("topic");
    if is_internal(name) {
        return Err(Failure::invalid(format!(
            "{name} is an internal topic, which only the brokers write to"
        )));
    }
    let text = params.get("value");
    let headers = params.pairs("headers", "Headers")?;
    let key = params.has("key").then(|| params.get("key"));
    let partition = params.optional_number::<i32>("partition", "Partition")?;
    let partitions = visit.topic().await?.1.partitions.len() as i32;
    if let Some(index) = partition.filter(|index| !(0..partitions).contains(index)) {
        let last = partitions - 1;
        return Err(Failure::invalid(format!("the topic has no partition {index}: use 0 to {last}")));
    }
    let encoded_key = encoded_key(visit).await?;
    let has_schema = params.get("format") == "schema";
    let value = match params.get("format") {
        "null" => None,
        "schema" => Some(serializer(visit, Part::Value).await?.serialize_text(text.as_bytes())?),
        _ => Some(Bytes::from(text.to_owned())),
    };

    let is_tombstone = value.is_none();
    let command = Command::new("produce")
        .name(name)
        .each("--key", key)
        .flag_if(encoded_key.is_some(), "--key-schema")
        .each("--header", headers.iter().map(|(name, value)| format!("{name}={value}")))
        .each("--partition", partition);
    let command = match is_tombstone {
        true => command.input("null").option("--null", "null"),
        false => command.input(text).option("--format", "whole").flag_if(has_schema, "--schema"),
    };
    let registry = (has_schema || encoded_key.is_some()).then_some(&visit.session.services.registry.url);

    let mut record = headers
        .into_iter()
        .fold(ProducerRecord::new(name, ""), |record, (name, value)| record.with_header(name, value));
    record.key = encoded_key.or_else(|| key.map(|key| Bytes::from(key.to_owned())));
    record.value = value;
    record.partition = partition;
    let client = visit.session.new_client();
    let mut plan = Plan::new(format!("Topic:{name}"), async move {
        let producer = Producer::create(
            client,
            ProducerConfig { delivery_timeout: DELIVERY_TIMEOUT, ..ProducerConfig::default() },
        )?;
        let delivery = producer.deliver(record).await.map_err(|why| match Error::from(why) {
            // An idempotent producer is refused before it names the topic, so the broker speaks of the cluster.
            denied if denied.kind == ErrorKind::Denied => denied.worded("this needs Write on the topic"),
            other => other,
        })?;
        let place = format!("partition {} at offset {}", delivery.partition, delivery.offset);
        Ok(Report::new(format!("Produced the record. It is in {place}")))
    });
    if is_tombstone {
        plan = plan.destroys("in a compacted topic, this deletes every record with this key");
    }
    Ok(Proposal::new(plan, command.each("--registry", registry)))
}
