//! Creates the topics that a worker needs.

use ottla_base::env::Env;
use ottla_client::{Client, ClientError, ErrorCode, check};

use crate::{Config, Error, Result};

const REPLICAS: usize = 3;

/// Creates a topic if it is missing. `settings` may have `partitions`, `replication.factor` and the topic's configuration.
/// Without a replication factor it gets three replicas, or one on each broker.
pub(crate) async fn ensure<E: Env>(client: &Client<E>, topic: &str, settings: &Config) -> Result<()> {
    let described = client.describe_topics(Some(&[topic])).await?;
    match check(described.topics.first().ok_or(ClientError::Decode)?.error_code, Some(&topic.into())) {
        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {}
        found => return Ok(found?),
    }
    let factor = match settings.optional("replication.factor")? {
        Some(factor) => factor,
        // Brokers that are down count too, where the cluster lists them.
        None => match client.describe_cluster().await {
            Err(ClientError::Unsupported(_)) => described.brokers.len(),
            cluster => cluster?.brokers.len(),
        }
        .clamp(1, REPLICAS) as i16,
    };
    let own = ["partitions", "replication.factor", "topic", "include", "exclude"];
    let configs: Vec<_> =
        settings.0.clone().into_iter().filter(|(name, _)| !own.contains(&&**name)).collect();
    match client.create_topic(topic, settings.optional("partitions")?.unwrap_or(-1), factor, &configs).await {
        Ok(()) | Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => Ok(()),
        Err(e) => Err(Error::task(format_args!("cannot create the topic {topic}: {e}"))),
    }
}

/// The same for an internal topic, whose records must never expire. Its segments are small, because only full ones are
/// compacted and a new worker reads them all.
pub(crate) async fn ensure_compacted<E: Env>(
    client: &Client<E>,
    topic: &str,
    settings: &Config,
) -> Result<()> {
    let defaults = [
        ("cleanup.policy", "compact"),
        ("segment.bytes", "16777216"),
        ("unclean.leader.election.enable", "false"),
    ];
    ensure(client, topic, &defaults.into_iter().chain(settings.iter()).collect()).await?;
    // Another broker may not know a new topic yet.
    let configs = client.retry_for(std::time::Duration::from_secs(3), || client.topic_configs(topic)).await?;
    match configs
        .iter()
        .find(|config| config.name == "cleanup.policy")
        .and_then(|config| config.value.as_deref())
    {
        Some("compact") => Ok(()),
        other => Err(Error::task(format_args!(
            "the topic {topic} has cleanup.policy={}, so its records would expire: set it to compact",
            other.unwrap_or_default()
        ))),
    }
}
