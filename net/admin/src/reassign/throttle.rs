//! Kafka's replication throttle: a rate on each broker, and a list of replicas on each topic. In-sync replicas are exempt.

use ottla_client::{
    Client, ClientError, Env, ErrorCode, check,
    messages::{
        ApiKey,
        generated::incremental_alter_configs::{
            IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
            request::{AlterConfigsResource, AlterableConfig},
        },
    },
};

use super::topics_of;
use crate::{
    configuration::{TOPIC, of_topics},
    nodes::{address, client_at},
};

const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const LISTS: [&str; 2] = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
const ALL_REPLICAS: &str = "*";
const TOPICS_PER_REQUEST: usize = 100;

/// Throttles these topics to a rate in bytes per second and broker, or with `None` removes the throttle.
///
/// # Errors
/// An active broker or the controller does not respond, or refuses.
pub async fn set<E: Env>(
    client: &Client<E>,
    topics: &[String],
    rate: Option<u64>,
) -> Result<(), ClientError> {
    let text = rate.map(|rate| rate.to_string());
    for broker in &client.describe_cluster().await?.brokers {
        let changes = RATES.map(|name| (name, text.as_deref()));
        if broker.is_fenced {
            // Kafka takes a broker's configuration only from that broker. Without the topics' lists, a rate has no effect.
            let _ = client.alter_broker_configs(Some(broker.broker_id), &changes).await;
        } else {
            client_at(client, &address(broker))
                .alter_broker_configs(Some(broker.broker_id), &changes)
                .await?;
        }
    }
    for batch in topics.chunks(TOPICS_PER_REQUEST) {
        let request = lists_request(batch, rate.is_some());
        let response: IncrementalAlterConfigsResponse =
            client.call(ApiKey::IncrementalAlterConfigs, &request).await?;
        for result in &response.responses {
            match check(result.error_code, result.error_message.as_ref()) {
                // The reassignment reports a topic that does not exist.
                Ok(()) | Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {}
                Err(e) => return Err(e),
            }
        }
    }
    Ok(())
}

fn lists_request(topics: &[String], is_throttled: bool) -> IncrementalAlterConfigsRequest {
    let config = |name: &'static str| AlterableConfig {
        name: name.into(),
        // Kafka's numbers for setting and deleting.
        config_operation: if is_throttled { 0 } else { 1 },
        value: is_throttled.then(|| ALL_REPLICAS.into()),
    };
    let resource = |topic: &String| AlterConfigsResource {
        resource_type: TOPIC,
        resource_name: topic.as_str().into(),
        configs: Vec::from(LISTS.map(config)),
    };
    IncrementalAlterConfigsRequest { resources: topics.iter().map(resource).collect(), validate_only: false }
}

/// Given a rate, throttles these topics and those that are being reassigned.
pub(crate) async fn extend<E: Env>(
    client: &Client<E>,
    mut topics: Vec<String>,
    rate: Option<u64>,
) -> Result<(), ClientError> {
    if rate.is_none() {
        return Ok(());
    }
    let moving = client.reassignments().await?;
    topics.extend(topics_of(&moving));
    // A request that names a topic twice is refused.
    topics.sort_unstable();
    topics.dedup();
    if topics.is_empty() { Ok(()) } else { set(client, &topics, rate).await }
}

/// Whether a topic lists throttled replicas. `None` if the client may not see that.
pub(super) async fn is_set<E: Env>(client: &Client<E>, topic: &str) -> Result<Option<bool>, ClientError> {
    let metadata = client.describe_topics(Some(&[topic])).await?;
    Ok(of_topics(client, &metadata, LISTS[0]).await?.get(topic).map(|list| !list.is_empty()))
}

/// Removes the throttle unless a reassignment is under way.
pub(super) async fn remove_if_idle<E: Env>(client: &Client<E>) -> Result<(), ClientError> {
    if client.reassignments().await?.is_empty() { remove(client).await } else { Ok(()) }
}

/// Removes the throttle that [`set`] has made, if there is one.
///
/// # Errors
/// As [`set`].
pub async fn remove<E: Env>(client: &Client<E>) -> Result<(), ClientError> {
    let metadata = client.describe_topics(None).await?;
    let lists = of_topics(client, &metadata, LISTS[0]).await?;
    let topics: Vec<String> =
        lists.into_iter().filter(|(_, list)| list == ALL_REPLICAS).map(|(topic, _)| topic).collect();
    if topics.is_empty() { Ok(()) } else { set(client, &topics, None).await }
}
