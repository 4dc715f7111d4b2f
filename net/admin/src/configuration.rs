//! The configuration in force, with the origin and the description of each value.

use std::collections::BTreeMap;

use ottla_client::{
    Client, ClientError, Env, check,
    messages::{
        ApiKey,
        generated::{
            describe_configs::{
                DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
                response::DescribeConfigsResourceResult,
            },
            metadata::MetadataResponse,
        },
    },
};
use ottla_core::config::{keys::Scope, topic_setting};

use crate::nodes::Nodes;

/// Kafka's resource type of a topic.
pub const TOPIC: i8 = 2;
/// Kafka's resource type of a broker.
pub const BROKER: i8 = 4;
/// Kafka's resource type of a broker's log levels.
pub const LOGGER: i8 = 8;

/// A setting with its value.
pub type Entry = DescribeConfigsResourceResult;

/// The value of a setting, which is empty if there is none.
pub(crate) fn value_of<'a>(entries: &'a [Entry], name: &str) -> &'a str {
    let entry = entries.iter().find(|entry| entry.name == name);
    entry.and_then(|entry| entry.value.as_deref()).unwrap_or_default()
}

/// Where a value comes from.
pub fn origin(entry: &Entry) -> &'static str {
    match entry.config_source {
        1 => "topic",
        2 => "broker",
        3 => "cluster",
        // A broker reports Ottla's own defaults as if they were set, because they are not Kafka's.
        4 if has_ottla_default(entry) => "default",
        4 => "startup",
        5 => "default",
        6 => "logger",
        8 => "group",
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

fn resource(resource_type: i8, name: &str, keys: Option<&[String]>) -> DescribeConfigsResource {
    DescribeConfigsResource {
        resource_type,
        resource_name: name.into(),
        configuration_keys: keys.map(|keys| keys.iter().map(|key| key.as_str().into()).collect()),
    }
}

/// The entries of these keys for each topic. One that cannot be described has none.
pub(crate) async fn entries_of_topics<E: Env>(
    client: &Client<E>,
    names: &[String],
    keys: &[String],
    include_synonyms: bool,
) -> Result<BTreeMap<String, Vec<Entry>>, ClientError> {
    let mut found = BTreeMap::new();
    if keys.is_empty() {
        return Ok(found);
    }
    for names in names.chunks(200) {
        let resources = names.iter().map(|name| resource(TOPIC, name, Some(keys))).collect();
        let request = DescribeConfigsRequest { resources, include_synonyms, ..Default::default() };
        let response: DescribeConfigsResponse = client.call(ApiKey::DescribeConfigs, &request).await?;
        for result in response.results {
            found.insert(result.resource_name.to_string(), result.configs);
        }
    }
    Ok(found)
}

/// The value of one key for each topic that can be described.
pub(crate) async fn of_topics<E: Env>(
    client: &Client<E>,
    metadata: &MetadataResponse,
    key: &str,
) -> Result<BTreeMap<String, String>, ClientError> {
    let names: Vec<String> =
        metadata.topics.iter().map(|topic| topic.name.as_deref().unwrap_or_default().to_owned()).collect();
    let mut values = BTreeMap::new();
    for (topic, entries) in entries_of_topics(client, &names, &[key.to_owned()], false).await? {
        if let Some(value) = entries.first().and_then(|entry| entry.value.as_deref()) {
            values.insert(topic, value.to_owned());
        }
    }
    Ok(values)
}

/// A request for one key of a resource, or for all of them.
pub fn request(resource_type: i8, name: &str, key: Option<&str>) -> DescribeConfigsRequest {
    let keys = key.map(|key| vec![key.to_owned()]);
    let resources = vec![resource(resource_type, name, keys.as_deref())];
    DescribeConfigsRequest { resources, ..Default::default() }
}

/// The entries in the response to a [`request`].
///
/// # Errors
/// The broker has refused the request.
pub fn entries(response: DescribeConfigsResponse) -> Result<Vec<Entry>, ClientError> {
    let result = response.results.into_iter().next().ok_or(ClientError::Decode)?;
    check(result.error_code, result.error_message.as_ref()).map(|()| result.configs)
}

/// What a setting does: as the broker documents it, which Kafka does on request, or else as Ottla's manual does.
pub fn description(resource_type: i8, entry: &Entry) -> Option<&str> {
    let scope = if resource_type == TOPIC { Scope::Topic } else { Scope::Broker };
    let own = || Some(scope.key(&entry.name)?.effect?.1);
    entry.documentation.as_deref().filter(|text| !text.is_empty()).or_else(own)
}

/// One setting of the node at an address. A node describes only itself.
pub(crate) async fn of_node<E: Env>(
    nodes: &Nodes<E>,
    (node, address): (i32, &str),
    key: &str,
) -> Result<Option<Entry>, ClientError> {
    let request = request(BROKER, &node.to_string(), Some(key));
    Ok(entries(nodes.call(address, ApiKey::DescribeConfigs, &request).await?).unwrap_or_default().pop())
}

/// One setting of an active broker, with its synonyms: of `node`, or else of any.
pub(crate) async fn of_broker<E: Env>(
    client: &Client<E>,
    node: Option<i32>,
    key: &str,
) -> Result<Option<Entry>, ClientError> {
    let brokers = client.describe_topics(Some(&[])).await?.brokers;
    let Some(broker) = brokers.iter().find(|broker| node.is_none_or(|node| node == broker.node_id)) else {
        return Ok(None);
    };
    let request = DescribeConfigsRequest {
        include_synonyms: true,
        ..request(BROKER, &broker.node_id.to_string(), Some(key))
    };
    let address = ottla_core::env::net::join_address(&broker.host, broker.port as u16);
    Ok(entries(Nodes::new(client).call(&address, ApiKey::DescribeConfigs, &request).await?)?.pop())
}
