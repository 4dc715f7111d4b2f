//! Creates, changes and deletes topics, and produces records.

use std::time::Duration;

use bytes::Bytes;
use ottla_base::types::{TopicName, is_internal};
use ottla_client::{
    Env,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_http::StatusCode;
use ottla_serde::{Part, Serializer};

use super::{Dialog, Plan};
use crate::{
    command::Command,
    failure::Failure,
    format::counted,
    monitor::offsets::Leaders,
    params::{Params, topic_url, url},
    view::Field,
    visit::Visit,
};

const DELIVERY_TIMEOUT: Duration = Duration::from_secs(8);
const INTERNAL: &str = "This is an internal topic, with state such as the offsets of every group.";

fn resource(topic: &str) -> String {
    format!("Topic:{topic}")
}

fn assignments(pairs: &[(String, String)]) -> impl Iterator<Item = String> {
    pairs.iter().map(|(name, value)| format!("{name}={value}"))
}

pub(super) fn create_dialog(_: &Params) -> Dialog {
    Dialog::new("Create a topic", "Create topic", "topics").fields([
        Field::text("topic", "Name").required().hint("Letters, digits, dots, hyphens and underscores."),
        Field::text("partitions", "Partitions")
            .hint("A group can have one consumer for each. Empty for the broker's default."),
        Field::text("replicas", "Replication factor")
            .hint("On how many brokers each partition is stored. Empty for the broker's default."),
        Field::area("settings", "Configuration")
            .example("retention.ms=86400000")
            .hint("One `name=value` on each line."),
    ])
}

pub(super) async fn create<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (params, client) = (&visit.params, visit.session.new_client());
    let name = params.required("topic", "Name")?;
    TopicName::new(&name).map_err(|why| Failure::invalid(why.to_string()))?;
    let partitions: Option<i32> = params.optional_number("partitions", "Partitions")?;
    let replicas: Option<i16> = params.optional_number("replicas", "Replication factor")?;
    let settings = params.pairs("settings", "Configuration")?;
    let command = Command::new("topic create")
        .name(&name)
        .each("--partitions", partitions)
        .each("--replication-factor", replicas);
    let (command, next) = (command.each("--config", assignments(&settings)), topic_url(&name));
    let plan = Plan::new(resource(&name), command, format!("Created the topic {name}"), async move {
        client.create_topic(&name, partitions.unwrap_or(-1), replicas.unwrap_or(-1), &settings).await?;
        // This waits until the topic has its leaders. The change is made either way.
        let _ = client.retry_for(Duration::from_secs(3), || client.list_offset(&name, 0, -1)).await;
        Ok::<_, Failure>(())
    });
    Ok(plan.then(next))
}

pub(super) fn setting_fields() -> [Field; 2] {
    [
        Field::text("value", "Value"),
        Field::check("reset", "Remove this value, so that the inherited one applies"),
    ]
}

/// The command's option, the new value, and a sentence about it.
pub(super) fn setting_change(params: &Params, command: Command) -> (Command, Option<String>, String) {
    let (setting, value) = (params.get("setting"), params.get("value").trim());
    if params.has("reset") {
        (
            command.option("--delete-config", setting),
            None,
            format!(
                "this value of `{setting}` is removed, if there is one, and the inherited value applies."
            ),
        )
    } else {
        (
            command.option("--config", format!("{setting}={value}")),
            Some(value.into()),
            format!("`{setting}` becomes “{value}”."),
        )
    }
}

pub(super) fn setting_done(params: &Params) -> String {
    format!("{} {}", if params.has("reset") { "Removed the value of" } else { "Set" }, params.get("setting"))
}

/// Asks for a confirmation, which warns if the setting decides which records are deleted.
pub(super) fn confirming_setting(plan: Plan, setting: &str, effect: &str) -> Plan {
    if ["retention", "cleanup.policy", "compaction.lag", "unclean"].iter().any(|word| setting.contains(word))
    {
        plan.destroys(format!(
            "{effect} Records that the new value does not protect can be deleted at once, and for good"
        ))
    } else {
        plan.asks(effect)
    }
}

pub(super) fn configure_dialog(params: &Params) -> Dialog {
    let (topic, setting) = (params.get("topic"), params.get("setting"));
    Dialog::new(
        format!("Change {setting} of {topic}"),
        "Change setting",
        url("topic-configuration", &[("topic", topic)]),
    )
    .reviewed()
    .fields(setting_fields())
}

pub(super) async fn configure<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (params, client) = (&visit.params, visit.session.new_client());
    let (name, setting) = (params.get("topic").to_owned(), params.required("setting", "setting")?);
    let (command, value, effect) = setting_change(params, Command::new("topic alter").name(&name));
    let effect = if is_internal(&name) { format!("{INTERNAL} {effect}") } else { effect };
    let plan = Plan::new(resource(&name), command, setting_done(params), async move {
        client.alter_topic_config(&name, &setting, value.as_deref()).await
    });
    Ok(confirming_setting(plan, params.get("setting"), &effect))
}

pub(super) fn add_partitions_dialog(params: &Params) -> Dialog {
    let topic = params.get("topic");
    Dialog::new(format!("Add partitions to {topic}"), "Add partitions", topic_url(topic))
        .reviewed()
        .fields([Field::text("partitions", "New number of partitions").required()])
}

pub(super) async fn add_partitions<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (name, client) = (visit.params.get("topic").to_owned(), visit.session.new_client());
    let count: i32 = visit.params.number("partitions", "New number of partitions")?;
    let now = visit.topic().await?.1.partitions.len() as i32;
    if count <= now {
        return Err(Failure::invalid(format!(
            "the topic has {} already, and none can be removed",
            counted(now, "partition")
        )));
    }
    let command = Command::new("topic alter").name(&name).option("--partitions", count);
    let plan =
        Plan::new(resource(&name), command, format!("The topic has {count} partitions now"), async move {
            client.create_partitions(&name, count).await
        });
    Ok(plan.destroys(format!("the topic grows from {now} to {count} partitions. A key's new records may go to another partition than its old ones")))
}

pub(super) fn delete_dialog(params: &Params) -> Dialog {
    Dialog::new(
        format!("Delete the topic {}", params.get("topic")),
        "Delete topic",
        topic_url(params.get("topic")),
    )
}

pub(super) async fn delete<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (name, client) = (visit.params.get("topic").to_owned(), visit.session.new_client());
    let (metadata, topic) = visit.topic().await?;
    let (starts, ends) =
        Leaders { nodes: visit.nodes(), brokers: &visit.responding(&metadata), topics: &metadata.topics }
            .bounds()
            .await;
    let places = topic.partitions.iter().map(|partition| (name.clone(), partition.partition_index));
    let records: Option<i64> = places.map(|place| Some(ends.get(&place)? - starts.get(&place)?)).sum();
    let records = match records {
        Some(0) => "no records".into(),
        Some(records) => format!("up to {}", counted(records, "record")),
        None => "all their records".into(),
    };
    let internal = if is_internal(&name) { INTERNAL } else { "" };
    let consequence =
        format!("this deletes {} with {records}. {internal}", counted(topic.partitions.len(), "partition"));
    let command = Command::new("topic delete").name(&name);
    let plan = Plan::new(resource(&name), command, format!("Deleted the topic {name}"), async move {
        client.delete_topic(&name).await
    });
    Ok(plan.then("topics").destroys(consequence.trim()))
}

pub(super) fn produce_dialog(params: &Params) -> Dialog {
    let topic = params.get("topic");
    let formats = [
        ("", "Text"),
        ("schema", "JSON, encoded by the topic's latest schema"),
        ("null", "Null, which deletes the key from a compacted topic"),
    ];
    Dialog::new(format!("Produce a record to {topic}"), "Produce", url("records", &[("topic", topic)]))
        .fields([
            Field::text("key", "Key").hint("Empty for a record without a key."),
            Field::area("value", "Value"),
            Field::choice("format", "The value is", formats),
            Field::area("headers", "Headers").hint("One `name=value` on each line."),
            Field::text("partition", "Partition").hint("Empty to let the key decide."),
        ])
}

pub(super) async fn produce<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (params, name, client) = (&visit.params, visit.params.get("topic"), visit.session.new_client());
    let (text, headers) = (params.get("value"), params.pairs("headers", "Headers")?);
    let (key, partition) = (
        params.has("key").then(|| params.get("key")),
        params.optional_number::<i32>("partition", "Partition")?,
    );
    let partitions = visit.topic().await?.1.partitions.len() as i32;
    if let Some(index) = partition.filter(|index| !(0..partitions).contains(index)) {
        return Err(Failure::invalid(format!(
            "the topic has no partition {index}: use 0 to {}",
            partitions - 1
        )));
    }
    let command = Command::new("produce")
        .name(name)
        .each("--key", key)
        .each("--header", assignments(&headers))
        .each("--partition", partition);
    let (value, command) = match params.get("format") {
        "null" => (None, command.input("null").option("--null", "null")),
        "schema" => {
            let services = &visit.session.services;
            let serializer =
                Serializer::latest(&services.schemas(visit.client()).await?.0, &Part::Value.subject(name))
                    .await?;
            let command = command.input(text).option("--format", "whole").flag_if(true, "--schema");
            (
                Some(serializer.serialize_text(text.as_bytes())?),
                command.option("--registry", &services.registry.url),
            )
        }
        _ => (Some(Bytes::from(text.to_owned())), command.input(text).option("--format", "whole")),
    };
    let is_tombstone = value.is_none();
    let mut record = headers
        .into_iter()
        .fold(ProducerRecord::new(name, ""), |record, (name, value)| record.with_header(name, value));
    (record.key, record.value, record.partition) = (key.map(|key| key.to_owned().into()), value, partition);
    let run = Box::pin(async move {
        let producer = Producer::create(
            client,
            ProducerConfig { delivery_timeout: DELIVERY_TIMEOUT, ..ProducerConfig::default() },
        )?;
        let delivery = producer.deliver(record).await.map_err(|why| match Failure::from(why) {
            // An idempotent producer is refused before it names the topic, so the broker speaks of the cluster.
            Failure { status: StatusCode::FORBIDDEN, .. } => {
                Failure::new(StatusCode::FORBIDDEN, "this needs Write on the topic")
            }
            other => other,
        })?;
        Ok(format!("it is in partition {} at offset {}", delivery.partition, delivery.offset))
    });
    let plan = Plan::reporting(resource(name), command, "Produced the record", run);
    Ok(if is_tombstone {
        plan.destroys("in a compacted topic, this deletes every record with this key")
    } else {
        plan
    })
}
