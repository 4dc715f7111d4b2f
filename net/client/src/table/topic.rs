//! Creates the topic of a table, and checks that it can hold one.

use std::time::Duration;

use ottla_base::{env::Env, errors::ErrorCode, types::Uuid};

use crate::{Client, ClientError};

/// The topic's id, or `None` if it does not exist.
pub(super) async fn find<E: Env>(client: &Client<E>, topic: &str) -> Result<Option<Uuid>, ClientError> {
    match client.ask_for(&[topic], false).await {
        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => Ok(None),
        response => match response?.topics.first().ok_or(ClientError::Decode)? {
            found if 1 < found.partitions.len() => Err(ClientError::Misuse(format!(
                "the topic {topic} has {} partitions, so its records have no order: use a topic with one",
                found.partitions.len()
            ))),
            found => Ok(Some(found.topic_id)),
        },
    }
}

async fn setting<E: Env>(client: &Client<E>, topic: &str, name: &str) -> Result<String, ClientError> {
    let configs = client.topic_configs(topic).await?;
    let value =
        configs.iter().find(|config| *config.name == *name).and_then(|config| config.value.as_deref());
    Ok(value.unwrap_or_default().to_owned())
}

/// How long compaction leaves a tombstone for readers to see.
pub(super) async fn tombstone_lifetime<E: Env>(
    client: &Client<E>,
    topic: &str,
) -> Result<Duration, ClientError> {
    Ok(Duration::from_millis(setting(client, topic, "delete.retention.ms").await?.parse().unwrap_or(0)))
}

/// Creates the topic if it is missing, and refuses one whose records would expire.
pub(super) async fn prepare<E: Env>(client: &Client<E>, topic: &str) -> Result<(), ClientError> {
    if find(client, topic).await?.is_none() {
        // Brokers that are down count too, where the cluster lists them.
        let brokers = match client.describe_cluster().await {
            Err(ClientError::Unsupported(_)) => client.describe_topics(Some(&[])).await?.brokers.len(),
            cluster => cluster?.brokers.len(),
        };
        let configs = [("cleanup.policy", "compact"), ("unclean.leader.election.enable", "false")];
        match client
            .create_topic(
                topic,
                1,
                brokers.clamp(1, 3) as i16,
                &configs.map(|(name, value)| (name.into(), value.into())),
            )
            .await
        {
            Ok(()) | Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => {}
            Err(e) => return Err(e),
        }
    }
    match &*setting(client, topic, "cleanup.policy").await? {
        "compact" => Ok(()),
        other => Err(ClientError::Misuse(format!(
            "the topic {topic} has cleanup.policy={other}, so its records would expire: set it to compact"
        ))),
    }
}
