//! The requests that change any number of topics, or only validate that.
//!
//! Each function sends batches, and returns an outcome for each topic, in their order. After a request that has failed as a
//! whole, it sends no further one, and the remaining topics have that error.

use std::collections::BTreeMap;

use ottla_client::{
    Client, ClientError, Env, Str, Uuid, check,
    messages::{
        ApiKey,
        generated::{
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
            metadata::{MetadataRequest, request::MetadataRequestTopic},
        },
    },
};
use ottla_core::collect::FromItems;
use ottla_net::wire::Message;

use crate::{configuration::TOPIC, settings::Values};

const TIMEOUT_MS: i32 = 30_000;
const BATCH_MAX: usize = 100;
/// Kafka's controller refuses a request that makes more than 10,000 records.
const BATCH_MAX_PARTITIONS: i64 = 2_000;

/// The result for one topic.
pub type Outcome = Result<(), ClientError>;

/// A topic to create. A number of -1 stands for the broker's default.
pub(crate) struct NewTopic {
    pub(crate) name: String,
    pub(crate) partitions: i32,
    pub(crate) replicas: i16,
    pub(crate) settings: Vec<(String, String)>,
}

/// A request, with the keys by which its response names its topics.
type Batch<Q> = (Q, Vec<String>);

fn batches<T>(all: &[T], partitions: impl Fn(&T) -> i32) -> Vec<&[T]> {
    let mut count = 0;
    let mut total = 0;
    let are_together = |last: &T, next: &T| {
        count += 1;
        total += i64::from(partitions(last).max(1));
        let fits = count < BATCH_MAX && total + i64::from(partitions(next)) <= BATCH_MAX_PARTITIONS;
        if !fits {
            (count, total) = (0, 0);
        }
        fits
    };
    all.chunk_by(are_together).collect()
}

async fn send<E: Env, Q: Message, A: Message>(
    client: &Client<E>,
    key: ApiKey,
    batches: Vec<Batch<Q>>,
    results: fn(A) -> Vec<(String, Outcome)>,
) -> Vec<Outcome> {
    let mut outcomes = Vec::new();
    let mut failure = None;
    for (request, names) in batches {
        // Brokers may respond in any order.
        let mut found: BTreeMap<String, Outcome> = BTreeMap::new();
        if failure.is_none() {
            match client.call::<Q, A>(key, &request).await {
                Ok(response) => found = BTreeMap::from_items(results(response)),
                Err(error) => failure = Some(error),
            }
        }
        for name in names {
            outcomes.push(found.remove(&name).unwrap_or(Err(failure.clone().unwrap_or(ClientError::Decode))));
        }
    }
    outcomes
}

fn result(name: &str, code: i16, message: &Option<Str>) -> (String, Outcome) {
    (name.to_owned(), check(code, message.as_ref()))
}

/// A request for the metadata of topics, which creates none.
pub(crate) fn about(names: &[String]) -> MetadataRequest {
    let asked =
        |name: &String| MetadataRequestTopic { name: Some(Str::from(name.as_str())), ..Default::default() };
    let topics = Some(names.iter().map(asked).collect());
    MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() }
}

/// Creates topics.
pub(crate) async fn create<E: Env>(
    client: &Client<E>,
    topics: &[NewTopic],
    validate_only: bool,
) -> Vec<Outcome> {
    fn creatable(topic: &NewTopic) -> CreatableTopic {
        let configs = topic.settings.iter().map(|(name, value)| CreatableTopicConfig {
            name: Str::from(name.as_str()),
            value: Some(Str::from(value.as_str())),
        });
        CreatableTopic {
            name: Str::from(topic.name.as_str()),
            num_partitions: topic.partitions,
            replication_factor: topic.replicas,
            assignments: Vec::new(),
            configs: configs.collect(),
        }
    }
    fn results(response: CreateTopicsResponse) -> Vec<(String, Outcome)> {
        response.topics.iter().map(|t| result(&t.name, t.error_code, &t.error_message)).collect()
    }
    let mut all: Vec<Batch<CreateTopicsRequest>> = Vec::new();
    for batch in batches(topics, |topic| topic.partitions) {
        let topics = batch.iter().map(creatable).collect();
        let names = batch.iter().map(|topic| topic.name.clone()).collect();
        all.push((CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only }, names));
    }
    send(client, ApiKey::CreateTopics, all, results).await
}

/// One resource of an `IncrementalAlterConfigs` request.
fn resource(name: &str, values: &Values) -> AlterConfigsResource {
    const SET: i8 = 0;
    const DELETE: i8 = 1;
    let configs = values.iter().map(|(name, value)| AlterableConfig {
        name: Str::from(name.as_str()),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.as_deref().map(Str::from),
    });
    AlterConfigsResource { resource_type: TOPIC, resource_name: Str::from(name), configs: configs.collect() }
}

/// Changes the settings of topics.
pub(crate) async fn configure<E: Env>(
    client: &Client<E>,
    topics: &[(String, Values)],
    validate_only: bool,
) -> Vec<Outcome> {
    fn results(response: IncrementalAlterConfigsResponse) -> Vec<(String, Outcome)> {
        response.responses.iter().map(|t| result(&t.resource_name, t.error_code, &t.error_message)).collect()
    }
    let mut all: Vec<Batch<IncrementalAlterConfigsRequest>> = Vec::new();
    for batch in topics.chunks(BATCH_MAX) {
        let resources = batch.iter().map(|(name, values)| resource(name, values)).collect();
        let names = batch.iter().map(|(name, _)| name.clone()).collect();
        all.push((IncrementalAlterConfigsRequest { resources, validate_only }, names));
    }
    send(client, ApiKey::IncrementalAlterConfigs, all, results).await
}

/// Raises the partition counts of topics to these.
pub(crate) async fn add_partitions<E: Env>(
    client: &Client<E>,
    topics: &[(String, i32)],
    validate_only: bool,
) -> Vec<Outcome> {
    fn results(response: CreatePartitionsResponse) -> Vec<(String, Outcome)> {
        response.results.iter().map(|t| result(&t.name, t.error_code, &t.error_message)).collect()
    }
    let mut all: Vec<Batch<CreatePartitionsRequest>> = Vec::new();
    for batch in batches(topics, |topic| topic.1) {
        let mut request =
            CreatePartitionsRequest { topics: Vec::new(), timeout_ms: TIMEOUT_MS, validate_only };
        for (name, count) in batch {
            let name = Str::from(name.as_str());
            request.topics.push(CreatePartitionsTopic { name, count: *count, assignments: None });
        }
        all.push((request, batch.iter().map(|(name, _)| name.clone()).collect()));
    }
    send(client, ApiKey::CreatePartitions, all, results).await
}

/// Deletes topics by their ids, or by name if the id is [`Uuid::ZERO`] or the broker is older than Kafka 2.8.
pub(crate) async fn delete<E: Env>(client: &Client<E>, topics: &[(String, Uuid)]) -> Vec<Outcome> {
    let mut outcomes: Vec<Outcome> = Vec::new();
    for batch in topics.chunks(BATCH_MAX) {
        let mut request =
            DeleteTopicsRequest { topics: Vec::new(), topic_names: Vec::new(), timeout_ms: TIMEOUT_MS };
        for (name, id) in batch {
            let name = Str::from(name.as_str());
            request
                .topics
                .push(DeleteTopicState { name: (*id == Uuid::ZERO).then(|| name.clone()), topic_id: *id });
            request.topic_names.push(name);
        }
        let response: DeleteTopicsResponse = match client.call(ApiKey::DeleteTopics, &request).await {
            Ok(response) => response,
            Err(error) => {
                outcomes.resize(topics.len(), Err(error));
                break;
            }
        };
        for (name, id) in batch {
            // A refusal may have only the name, or only the id.
            let found = response
                .responses
                .iter()
                .find(|t| t.name.as_deref() == Some(name.as_str()) || *id != Uuid::ZERO && t.topic_id == *id);
            outcomes.push(
                found.map_or(Err(ClientError::Decode), |t| check(t.error_code, t.error_message.as_ref())),
            );
        }
    }
    outcomes
}
