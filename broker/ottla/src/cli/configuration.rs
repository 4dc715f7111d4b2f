//! The configuration in force, with the origin of each value: `ottla topic config` and `ottla cluster config`.

use std::{
    collections::BTreeMap,
    io::{Write, stdout},
};

use ottla_client::{Client, ClientError, check};
use ottla_core::config::{RELEASE, keys::Scope, topic_setting};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::{
            describe_configs::{
                DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
                response::DescribeConfigsResourceResult,
            },
            incremental_alter_configs::{
                IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
                request::{AlterConfigsResource, AlterableConfig},
            },
            metadata::MetadataResponse,
        },
    },
};
use serde_json::{Value, json};

use super::{Failure, Output, client_at, printable, status::address};

/// Kafka's resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const LOGGER: i8 = 8;

pub(super) type Entry = DescribeConfigsResourceResult;

/// Where a value comes from.
pub(super) fn origin(entry: &Entry) -> &'static str {
    match entry.config_source {
        1 => "topic",
        2 => "broker",
        3 => "cluster",
        // A broker reports Ottla's own defaults as if they were set, because they are not Kafka's.
        4 if has_ottla_default(entry) => "default",
        4 => "startup",
        5 => "default",
        6 => "logger",
        _ => "unknown",
    }
}

fn has_ottla_default(entry: &Entry) -> bool {
    let name = topic_setting(&entry.name)
        .and_then(|setting| setting.synonyms.first().copied())
        .unwrap_or(&entry.name);
    Scope::Broker
        .key(name)
        .and_then(|key| key.ottla_default)
        .is_some_and(|default| entry.value.as_deref() == Some(default))
}

fn resource(resource_type: i8, name: &str, key: Option<&str>) -> DescribeConfigsResource {
    DescribeConfigsResource {
        resource_type,
        resource_name: name.into(),
        configuration_keys: key.map(|key| vec![key.into()]),
    }
}

async fn describe(
    client: &Client<TokioEnv>,
    resource: DescribeConfigsResource,
) -> Result<Vec<Entry>, ClientError> {
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response: DescribeConfigsResponse = client.call(ApiKey::DescribeConfigs, &request).await?;
    let result = response.results.into_iter().next().ok_or(ClientError::Decode)?;
    check(result.error_code, result.error_message.as_ref()).map(|()| result.configs)
}

/// The value of one key for each topic that can be described.
pub(super) async fn of_topics(
    client: &Client<TokioEnv>,
    metadata: &MetadataResponse,
    key: &str,
) -> Result<BTreeMap<String, String>, ClientError> {
    let mut values = BTreeMap::new();
    for topics in metadata.topics.chunks(200) {
        let resources = topics
            .iter()
            .map(|topic| resource(TOPIC, topic.name.as_deref().unwrap_or_default(), Some(key)))
            .collect();
        let request = DescribeConfigsRequest { resources, ..Default::default() };
        let response: DescribeConfigsResponse = client.call(ApiKey::DescribeConfigs, &request).await?;
        let found = response
            .results
            .iter()
            .filter_map(|result| Some((&result.resource_name, result.configs.first()?.value.as_ref()?)));
        values.extend(found.map(|(topic, value)| (topic.to_string(), value.to_string())));
    }
    Ok(values)
}

/// The version of the node that `client` is connected to. Kafka and Ottla 0.1.0 do not report one.
pub(super) async fn release(client: &Client<TokioEnv>, node: i32) -> Option<String> {
    let entries = describe(client, resource(BROKER, &node.to_string(), Some(RELEASE))).await.ok()?;
    Some(printable(entries.first()?.value.as_ref()?))
}

/// A client for the broker `node`, or for each active one. A broker describes only itself.
async fn brokers(
    client: &Client<TokioEnv>,
    node: Option<i32>,
) -> Result<Vec<(i32, Client<TokioEnv>)>, Failure> {
    let mut brokers = client.describe_cluster().await?.brokers;
    brokers.retain(|broker| node.map_or(!broker.is_fenced, |node| node == broker.broker_id));
    if brokers.is_empty() {
        return Err("there is no such broker: see `ottla cluster status`".into());
    }
    Ok(brokers.iter().map(|broker| (broker.broker_id, client_at(client, &address(broker)))).collect())
}

pub(super) async fn print_brokers(
    client: &Client<TokioEnv>,
    node: Option<i32>,
    all: bool,
    loggers: bool,
    output: Output,
) -> Result<(), Failure> {
    let mut rows = Vec::new();
    for (node, broker) in brokers(client, node).await? {
        let entries =
            describe(&broker, resource(if loggers { LOGGER } else { BROKER }, &node.to_string(), None))
                .await?;
        rows.extend(
            entries
                .into_iter()
                .filter(|entry| all || origin(entry) != "default")
                .map(|entry| (Some(node), entry)),
        );
    }
    print(rows, output)
}

/// Prints entries, each with its node if it is a broker's.
pub(super) fn print(mut rows: Vec<(Option<i32>, Entry)>, output: Output) -> Result<(), Failure> {
    rows.retain(|(_, entry)| entry.value.is_some() || entry.is_sensitive && origin(entry) != "default");
    rows.sort_by(|a, b| (&a.1.name, a.0).cmp(&(&b.1.name, b.0)));
    if output == Output::Json {
        let one = |(node, entry): &(_, Entry)| json!({ "node": node, "name": &*entry.name, "value": entry.value.as_deref(), "origin": origin(entry) });
        return Ok(writeln!(stdout(), "{}", rows.iter().map(one).collect::<Value>())?);
    }
    let width = rows.iter().map(|(_, entry)| entry.name.len()).max().unwrap_or(0);
    let has_nodes = rows.iter().any(|(node, _)| node.is_some());
    writeln!(stdout(), "{}{:<width$}  {:<8} VALUE", if has_nodes { "NODE  " } else { "" }, "NAME", "ORIGIN")?;
    for (node, entry) in &rows {
        let (node, value) = (
            node.map_or(String::new(), |node| format!("{node:>4}  ")),
            entry.value.as_deref().unwrap_or("(hidden)"),
        );
        writeln!(stdout(), "{node}{:<width$}  {:<8} {}", &*entry.name, origin(entry), printable(value))?;
    }
    Ok(())
}

/// Sets log levels, given as `LEVEL` or `LOGGER=LEVEL`, until the broker restarts.
pub(super) async fn set_log_levels(
    client: &Client<TokioEnv>,
    node: Option<i32>,
    levels: &[String],
) -> Result<(), Failure> {
    for (node, broker) in brokers(client, node).await? {
        let configs = levels.iter().map(|text| {
            let (logger, level) = text.split_once('=').unwrap_or(("ottla", text));
            AlterableConfig {
                name: logger.into(),
                config_operation: 0,
                value: Some(level.to_uppercase().into()),
            }
        });
        let resource = AlterConfigsResource {
            resource_type: LOGGER,
            resource_name: node.to_string().into(),
            configs: configs.collect(),
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let response: IncrementalAlterConfigsResponse =
            broker.call(ApiKey::IncrementalAlterConfigs, &request).await?;
        response
            .responses
            .iter()
            .try_for_each(|result| check(result.error_code, result.error_message.as_ref()))?;
    }
    Ok(())
}
