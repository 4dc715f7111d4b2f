//! Kafka's replication throttle: a rate on each broker, and a list of replicas on each topic. In-sync replicas are exempt.

use ottla_client::{Client, ClientError, Env, ErrorCode};
use ottla_core::collect::FromItems;

use super::topics_of;
use crate::{
    configuration::of_topics,
    nodes::{address, client_at},
    settings::Values,
    topics::requests,
};

const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const LISTS: [&str; 2] = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
const ALL_REPLICAS: &str = "*";

/// Throttles these topics to a rate in bytes per second and broker, or with `None` removes the throttle.
async fn set<E: Env>(client: &Client<E>, topics: &[String], rate: Option<u64>) -> Result<(), ClientError> {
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
    let lists =
        Values::from_items(LISTS.map(|name| (name.to_owned(), rate.map(|_| ALL_REPLICAS.to_owned()))));
    let changes: Vec<(String, Values)> = topics.iter().map(|topic| (topic.clone(), lists.clone())).collect();
    for outcome in requests::configure(client, &changes, false).await {
        // The reassignment reports a topic that does not exist.
        if !matches!(outcome, Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _))) {
            outcome?;
        }
    }
    Ok(())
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
pub(crate) async fn remove<E: Env>(client: &Client<E>) -> Result<(), ClientError> {
    let metadata = client.describe_topics(None).await?;
    let lists = of_topics(client, &metadata, LISTS[0]).await?;
    let topics: Vec<String> =
        lists.into_iter().filter(|(_, list)| list == ALL_REPLICAS).map(|(topic, _)| topic).collect();
    if topics.is_empty() { Ok(()) } else { set(client, &topics, None).await }
}
