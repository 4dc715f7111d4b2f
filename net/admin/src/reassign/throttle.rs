//! Kafka's replication throttle: a rate on each broker, and a list of replicas on each topic. In-sync replicas are exempt.

use ottla_client::{Client, ClientError, Env, ErrorCode};

use crate::nodes::{address, client_at};

const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const LISTS: [&str; 2] = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
const ALL_REPLICAS: &str = "*";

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
    for topic in topics {
        match client.alter_topic_configs(topic, &LISTS.map(|name| (name, rate.map(|_| ALL_REPLICAS)))).await {
            // The reassignment reports a topic that does not exist.
            Ok(()) | Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {}
            Err(e) => return Err(e),
        }
    }
    Ok(())
}

/// Removes the throttle that [`set`] has made, if there is one.
///
/// # Errors
/// As [`set`].
pub async fn remove<E: Env>(client: &Client<E>) -> Result<(), ClientError> {
    let metadata = client.describe_topics(None).await?;
    let lists = crate::configuration::of_topics(client, &metadata, LISTS[0]).await?;
    let topics: Vec<String> =
        lists.into_iter().filter(|(_, list)| list == ALL_REPLICAS).map(|(topic, _)| topic).collect();
    if topics.is_empty() { Ok(()) } else { set(client, &topics, None).await }
}
