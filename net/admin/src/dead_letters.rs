//! Finds the topic that has a share group's dead letters.

use ottla_client::{Client, ClientError, Env, ErrorCode};
use ottla_core::share::config::default_dead_letter_topic;

use crate::{
    configuration::{self, value_of},
    safe_queue::LETTER_TOPIC,
};

const PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";

/// The topic that the group's settings name, or else the broker's default for it, if that exists.
///
/// # Errors
/// The group's settings cannot be read, or a broker does not respond.
pub async fn topic_of<E: Env>(client: &Client<E>, group: &str) -> Result<Option<String>, ClientError> {
    let own = value_of(&client.group_configs(group).await?, LETTER_TOPIC).to_owned();
    if !own.is_empty() {
        return Ok(Some(own));
    }
    let prefix = match configuration::of_broker(client, None, PREFIX).await {
        // A user who may not read the setting can still find the topic under the default prefix.
        Err(ClientError::Broker(ErrorCode::ClusterAuthorizationFailed, _)) => None,
        entry => entry?.and_then(|entry| entry.value),
    };
    let default = default_dead_letter_topic(prefix.as_deref().unwrap_or_default(), group);
    let names = [default.as_str()];
    let metadata = client.describe_topics(Some(&names)).await?;
    Ok(metadata.topics.iter().any(|topic| !topic.partitions.is_empty()).then_some(default))
}
