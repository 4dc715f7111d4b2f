//! Creates the topics that a worker needs, by Kafka Connect's settings.

use ottla_base::env::Env;
use ottla_client::{Client, ClientError, table::NewTopic};

use crate::{Config, Error, Result};

/// `settings` may have `partitions`, `replication.factor` and the topic's configuration.
fn new_topic(settings: &Config) -> Result<NewTopic> {
    let mut topic = NewTopic::new(
        settings.optional("partitions")?.unwrap_or(-1),
        settings.optional("replication.factor")?,
    );
    let own = ["partitions", "replication.factor", "topic", "include", "exclude"];
    topic.configs.extend(settings.0.clone().into_iter().filter(|(name, _)| !own.contains(&&**name)));
    Ok(topic)
}

/// Creates a topic if it is missing.
pub(crate) async fn ensure<E: Env>(client: &Client<E>, topic: &str, settings: &Config) -> Result<()> {
    client.ensure_topic(topic, &new_topic(settings)?).await.map_err(|e| explain(topic, e))
}

/// The same for an internal topic, whose records must never expire.
pub(crate) async fn ensure_compacted<E: Env>(
    client: &Client<E>,
    topic: &str,
    settings: &Config,
) -> Result<()> {
    client.ensure_compacted(topic, &new_topic(settings)?).await.map_err(|e| explain(topic, e))
}

/// Names the topic if a broker has refused it.
fn explain(topic: &str, error: ClientError) -> Error {
    match error {
        ClientError::Broker(..) => Error::task(format_args!("cannot prepare the topic {topic}: {error}")),
        other => other.into(),
    }
}
