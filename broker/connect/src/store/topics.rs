//! Creates the topics that a worker needs, by Kafka Connect's settings.

use ottla_base::env::Env;
use ottla_client::{Client, table::NewTopic};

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
    let ensured = client.ensure_topic(topic, &new_topic(settings)?).await;
    ensured.map_err(|e| Error::task(format_args!("cannot create the topic {topic}: {e}")))
}

/// The same for an internal topic, whose records must never expire.
pub(crate) async fn ensure_compacted<E: Env>(
    client: &Client<E>,
    topic: &str,
    settings: &Config,
) -> Result<()> {
    let ensured = client.ensure_compacted(topic, &new_topic(settings)?).await;
    ensured.map_err(|e| Error::task(format_args!("cannot use the topic {topic}: {e}")))
}
