//! The requests that change several topics or quotas at once, or only validate that.
//!
//! Each function takes the changes of one phase, and returns their outcomes in the same order.

use ottla_admin::configuration::TOPIC;
use ottla_client::{
    Client, ClientError, Str, check,
    messages::{
        ApiKey,
        generated::{
            alter_client_quotas::{
                AlterClientQuotasRequest, AlterClientQuotasResponse,
                request::{EntityData, EntryData, OpData},
            },
            create_partitions::{
                CreatePartitionsRequest, CreatePartitionsResponse, request::CreatePartitionsTopic,
            },
            create_topics::{
                CreateTopicsRequest, CreateTopicsResponse,
                request::{CreatableTopic, CreatableTopicConfig},
            },
            delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse, request::DeleteTopicState},
            incremental_alter_configs::{
                IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
                request::{AlterConfigsResource, AlterableConfig},
            },
        },
    },
    quota::Entity,
};

use super::change::Change;

const TIMEOUT_MS: i32 = 30_000;
/// The operations of `IncrementalAlterConfigs`.
const SET: i8 = 0;
const DELETE: i8 = 1;

pub(super) type Outcome = Result<(), ClientError>;
/// An error here concerns the whole request.
pub(super) type Outcomes = Result<Vec<Outcome>, ClientError>;

/// Brokers may respond in any order.
pub(super) fn by_topic(changes: &[Change], results: &[(&str, Outcome)]) -> Vec<Outcome> {
    let outcome = |change: &Change| {
        let found = results.iter().find(|(name, _)| change.topic() == Some(*name));
        found.map_or(Err(ClientError::Decode), |(_, outcome)| outcome.clone())
    };
    changes.iter().map(outcome).collect()
}

pub(super) async fn create_topics(client: &Client, changes: &[Change], validate_only: bool) -> Outcomes {
    let mut topics = Vec::new();
    for change in changes {
        let Change::CreateTopic { name, partitions, replicas, config } = change else { continue };
        let configs = config.iter().map(|(key, value)| CreatableTopicConfig {
            name: Str::from(key.as_str()),
            value: Some(Str::from(value.as_str())),
        });
        topics.push(CreatableTopic {
            name: Str::from(name.as_str()),
            num_partitions: partitions.unwrap_or(-1),
            replication_factor: replicas.unwrap_or(-1),
            assignments: Vec::new(),
            configs: configs.collect(),
        });
    }
    let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only };
    let response: CreateTopicsResponse = client.call(ApiKey::CreateTopics, &request).await?;
    let results = response.topics.iter().map(|t| (&*t.name, check(t.error_code, t.error_message.as_ref())));
    Ok(by_topic(changes, &results.collect::<Vec<_>>()))
}

pub(super) async fn configure(client: &Client, changes: &[Change], validate_only: bool) -> Outcomes {
    let mut resources = Vec::new();
    for change in changes {
        let Change::Configure { name, edits, .. } = change else { continue };
        let configs = edits.iter().map(|(key, (_, new))| AlterableConfig {
            name: Str::from(key.as_str()),
            config_operation: if new.is_some() { SET } else { DELETE },
            value: new.as_deref().map(Str::from),
        });
        resources.push(AlterConfigsResource {
            resource_type: TOPIC,
            resource_name: Str::from(name.as_str()),
            configs: configs.collect(),
        });
    }
    let request = IncrementalAlterConfigsRequest { resources, validate_only };
    let response: IncrementalAlterConfigsResponse =
        client.call(ApiKey::IncrementalAlterConfigs, &request).await?;
    let results =
        response.responses.iter().map(|r| (&*r.resource_name, check(r.error_code, r.error_message.as_ref())));
    Ok(by_topic(changes, &results.collect::<Vec<_>>()))
}

pub(super) async fn add_partitions(client: &Client, changes: &[Change], validate_only: bool) -> Outcomes {
    let mut topics = Vec::new();
    for change in changes {
        let Change::AddPartitions { name, to, .. } = change else { continue };
        topics.push(CreatePartitionsTopic { name: Str::from(name.as_str()), count: *to, assignments: None });
    }
    let request = CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only };
    let response: CreatePartitionsResponse = client.call(ApiKey::CreatePartitions, &request).await?;
    let results = response.results.iter().map(|t| (&*t.name, check(t.error_code, t.error_message.as_ref())));
    Ok(by_topic(changes, &results.collect::<Vec<_>>()))
}

pub(super) async fn delete_topics(client: &Client, changes: &[Change]) -> Outcomes {
    let topic_names: Vec<Str> = changes.iter().filter_map(Change::topic).map(Str::from).collect();
    let topics = topic_names
        .iter()
        .map(|name| DeleteTopicState { name: Some(name.clone()), ..Default::default() })
        .collect();
    let request = DeleteTopicsRequest { topics, topic_names, timeout_ms: TIMEOUT_MS };
    let response: DeleteTopicsResponse = client.call(ApiKey::DeleteTopics, &request).await?;
    let results = response
        .responses
        .iter()
        .map(|t| (t.name.as_deref().unwrap_or_default(), check(t.error_code, t.error_message.as_ref())));
    Ok(by_topic(changes, &results.collect::<Vec<_>>()))
}

pub(super) async fn alter_quotas(client: &Client, changes: &[Change], validate_only: bool) -> Outcomes {
    let (mut entities, mut entries) = (Vec::new(), Vec::new());
    for change in changes {
        let Change::AlterQuota { entity, edits } = change else { continue };
        let parts = entity
            .components()
            .map(|(kind, name)| EntityData { entity_type: kind.into(), entity_name: name.map(Str::from) });
        let ops = edits.iter().map(|(kind, (_, new))| OpData {
            key: kind.key().into(),
            value: new.unwrap_or_default(),
            remove: new.is_none(),
        });
        entries.push(EntryData { entity: parts.collect(), ops: ops.collect() });
        entities.push(entity);
    }
    let request = AlterClientQuotasRequest { entries, validate_only };
    let response: AlterClientQuotasResponse = client.call(ApiKey::AlterClientQuotas, &request).await?;
    let outcome = |entity: &Entity| {
        let found = response.entries.iter().find(|entry| {
            let parts = entry.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref()));
            Entity::from_components(parts).is_ok_and(|found| found == *entity)
        });
        found.map_or(Err(ClientError::Decode), |entry| check(entry.error_code, entry.error_message.as_ref()))
    };
    Ok(entities.into_iter().map(outcome).collect())
}
