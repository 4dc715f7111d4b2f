//! The configuration of a topic or a broker, with the origin and the description of each value.

use std::sync::LazyLock;

use ottla_admin::{
    configuration::{BROKER, Entry, TOPIC, description, entries, origin, request},
    nodes::address,
};
use ottla_client::{Env, messages::ApiKey};
use regex::Regex;

use super::topic;
use crate::{
    failure::Failure,
    format::{bytes, counted},
    view::{Action, Cell, Field, Form, Page, Section, Table, Tone},
    visit::Visit,
};

/// A description ends with the sentence that reaches this length.
const DESCRIPTION_BYTES: usize = 250;
/// Kafka's descriptions have HTML tags.
static TAG: LazyLock<Regex> = LazyLock::new(|| Regex::new("</?[a-z][^<>]*>").expect("the pattern is valid"));

/// An exact duration, as in `2 days 12 h`.
fn duration(mut ms: i64) -> String {
    let day = if ms < 2 * 86_400_000 { "day" } else { "days" };
    let mut parts = Vec::new();
    for (size, unit) in [(86_400_000, day), (3_600_000, "h"), (60_000, "min"), (1_000, "s"), (1, "ms")] {
        if ms >= size {
            parts.push(format!("{} {unit}", ms / size));
            ms %= size;
        }
    }
    parts.join(" ")
}

/// A duration or a size in units that people read.
fn meaning(name: &str, value: &str) -> String {
    match value.parse::<i64>() {
        Ok(i64::MAX) => "No limit".into(),
        Ok(-1) if name.contains("retention") => "No limit".into(),
        Ok(ms @ 2_000..) if name.ends_with(".ms") => duration(ms),
        Ok(size @ 1_024..) if name.ends_with(".bytes") => bytes(size as u64),
        _ => String::new(),
    }
}

fn table<E: Env>(
    visit: &Visit<E>,
    kind: i8,
    mut all: Vec<Entry>,
    change: impl Fn(&Entry) -> Option<Action>,
) -> Table {
    let is_wanted = visit.name_filter();
    all.retain(|entry| is_wanted(&entry.name));
    all.sort_by_cached_key(|entry| (origin(entry) == "default", entry.name.clone()));
    let columns = ["Setting", "Value", "Origin", "Actions"];
    let row = |entry: &Entry| {
        let about = TAG.replace_all(description(kind, entry).unwrap_or_default(), " ");
        // Some of Kafka's fill a screen.
        let end = about.match_indices(". ").map(|(at, _)| at + 1).find(|end| DESCRIPTION_BYTES <= *end);
        let about = &about[..end.unwrap_or(about.len())];
        let value = match entry.value.as_deref() {
            None if origin(entry) == "default" => "Not set".into(),
            _ if entry.is_sensitive => "Hidden".into(),
            Some("") | None => "".into(),
            Some(value) => Cell::Code(value.into()).explained(&meaning(&entry.name, value)),
        };
        let (tone, origin) = match origin(entry) {
            "topic" => (Tone::Good, "This topic"),
            "broker" => (Tone::Good, "The broker, dynamic"),
            "cluster" => (Tone::Good, "All brokers, dynamic"),
            "startup" => (Tone::Good, "The broker's startup"),
            "default" => (Tone::Plain, "Default"),
            _ => (Tone::Plain, "Unknown"),
        };
        let action = change(entry).filter(|_| !entry.read_only && !entry.is_sensitive);
        vec![
            Cell::Code(entry.name.to_string()).explained(about),
            value,
            Cell::badge(tone, origin),
            Cell::actions([action]),
        ]
    };
    Table::paged(counted(all.len(), "setting"), &columns, (&all, &visit.params), row)
        .or("No setting has this in its name.")
}

pub(super) async fn of_topic<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let (name, (_, topic)) = (visit.params.get("topic"), visit.topic().await?);
    let mut request = request(TOPIC, name, None);
    request.include_documentation = true;
    let page = topic::page(visit, &topic, "Configuration");
    let all = match entries(visit.ask(|| visit.client().call(ApiKey::DescribeConfigs, &request)).await?) {
        Ok(all) => all,
        Err(why) => return Ok(page.failed(&why.into())),
    };
    let change = |entry: &Entry| {
        let value = entry.value.as_deref().unwrap_or_default();
        visit.action(
            "Change",
            "configure-topic",
            &[("setting", &entry.name), ("topic", name), ("value", value)],
        )
    };
    let filter = Form::by_name(&visit.params, [Field::hidden("topic")]);
    Ok(page.with(filter).with(table(visit, TOPIC, all, change)))
}

pub(super) async fn of_broker<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let node: i32 = visit.params.number("broker", "broker")?;
    let cluster = visit.ask(|| visit.client().describe_cluster()).await?;
    let broker = cluster.brokers.iter().find(|broker| broker.broker_id == node);
    let at = address(broker.ok_or_else(|| Failure::missing(format!("there is no broker {node}")))?);
    let (id, page) =
        (node.to_string(), Page::new(Section::Cluster, format!("Broker {node}")).under("Cluster", "brokers"));
    let mut request = request(BROKER, &id, None);
    request.include_documentation = true;
    let all = match visit.nodes().call(&at, ApiKey::DescribeConfigs, &request).await.and_then(entries) {
        Ok(all) => all,
        Err(why) => return Ok(page.failed(&why.into())),
    };
    let change = |entry: &Entry| {
        let value = entry.value.as_deref().unwrap_or_default();
        // The form starts where the value in force is set.
        let scope = if origin(entry) == "cluster" { "all" } else { "" };
        visit.action(
            "Change",
            "configure-broker",
            &[("setting", &entry.name), ("broker", &id), ("value", value), ("scope", scope)],
        )
    };
    let filter = Form::by_name(&visit.params, [Field::hidden("broker")]);
    Ok(page.with(filter).with(table(visit, BROKER, all, change)))
}
