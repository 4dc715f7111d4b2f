//! Creates the topics in which a program keeps its state, and checks that they can hold it.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{collect::CollectTree, env::Env, errors::ErrorCode};

use crate::{Client, ClientError, check};

/// How long a broker may take to learn of a new topic.
const PROPAGATION_MAX: Duration = Duration::from_secs(3);
const DEFAULT_REPLICAS_MAX: i16 = 3;

/// How a topic is created if it is missing.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NewTopic {
    /// The number of partitions, or -1 for the broker's default.
    pub partitions: i32,
    /// The number of replicas, or -1 for the broker's default. Without one, each broker gets a replica, up to three.
    pub replication_factor: Option<i16>,
    /// The topic's configuration.
    pub configs: BTreeMap<String, String>,
}

impl NewTopic {
    /// A topic with the broker's default configuration.
    pub fn new(partitions: i32, replication_factor: Option<i16>) -> NewTopic {
        NewTopic { partitions, replication_factor, configs: BTreeMap::new() }
    }

    /// Adds the configuration of a topic that holds state, except for the settings that are given already. Its segments are
    /// small, because only full ones are compacted and a new reader reads them all.
    #[must_use]
    pub fn compacted(mut self) -> NewTopic {
        for (name, value) in [
            ("cleanup.policy", "compact"),
            ("segment.bytes", "16777216"),
            ("unclean.leader.election.enable", "false"),
        ] {
            self.configs.entry(name.into()).or_insert_with(|| value.into());
        }
        self
    }
}

impl<E: Env> Client<E> {
    /// Creates a topic, and succeeds too if another client has just created it.
    ///
    /// # Errors
    /// The cluster refuses or is unavailable. The user needs the right to create the topic even if it exists.
    pub async fn create_topic_if_absent(&self, name: &str, topic: &NewTopic) -> Result<(), ClientError> {
        let factor = match topic.replication_factor {
            Some(factor) => factor,
            None => {
                // Brokers that are down count too, where the cluster lists them.
                let brokers = match self.describe_cluster().await {
                    Err(ClientError::Unsupported(_)) => self.describe_topics(Some(&[])).await?.brokers.len(),
                    cluster => cluster?.brokers.len(),
                };
                i16::try_from(brokers).unwrap_or(i16::MAX).clamp(1, DEFAULT_REPLICAS_MAX)
            }
        };
        match self.create_topic(name, topic.partitions, factor, &Vec::from_iter(topic.configs.clone())).await
        {
            Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => Ok(()),
            created => created,
        }
    }

    /// Looks a topic up, and creates it if it is missing. An existing topic is not changed.
    ///
    /// # Errors
    /// The cluster refuses or is unavailable.
    pub async fn ensure_topic(&self, name: &str, topic: &NewTopic) -> Result<(), ClientError> {
        let described = self.describe_topics(Some(&[name])).await?;
        match check(described.topics.first().ok_or(ClientError::Decode)?.error_code, Some(&name.into())) {
            Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {
                self.create_topic_if_absent(name, topic).await
            }
            found => found,
        }
    }

    /// Creates a [compacted](NewTopic::compacted) topic if it is missing, and refuses one that is not compacted.
    ///
    /// # Errors
    /// Those of [`ensure_topic`](Self::ensure_topic) and [`check_compacted`](Self::check_compacted).
    pub async fn ensure_compacted(&self, name: &str, topic: &NewTopic) -> Result<(), ClientError> {
        self.ensure_topic(name, &topic.clone().compacted()).await?;
        self.check_compacted(name).await
    }

    /// Checks that a topic has `cleanup.policy=compact`, so that neither retention nor a trim can remove its records.
    ///
    /// # Errors
    /// [`ClientError::Misuse`] if it has not, or the reason why the topic's configuration cannot be read.
    pub async fn check_compacted(&self, name: &str) -> Result<(), ClientError> {
        let settings = self.retry_for(PROPAGATION_MAX, || settings(self, name)).await?;
        match settings.get("cleanup.policy").map_or("", String::as_str) {
            "compact" => Ok(()),
            policy => Err(ClientError::Misuse(format!(
                "the topic {name} has cleanup.policy={policy}, so its records would expire: set it to compact"
            ))),
        }
    }

    /// Returns how long compaction leaves a tombstone for readers to see, or `None` if the user may not read that setting.
    ///
    /// # Errors
    /// The topic's configuration cannot be read for another reason.
    pub async fn tombstone_lifetime(&self, topic: &str) -> Result<Option<Duration>, ClientError> {
        let settings = match settings(self, topic).await {
            Err(ClientError::Broker(ErrorCode::TopicAuthorizationFailed, _)) => return Ok(None),
            settings => settings?,
        };
        let ms = settings.get("delete.retention.ms").and_then(|ms| ms.parse().ok());
        Ok(Some(Duration::from_millis(ms.unwrap_or(0))))
    }

    /// Returns whether a topic has neither a time limit nor a size limit, so that retention removes nothing under any policy.
    ///
    /// # Errors
    /// The topic's configuration cannot be read.
    pub async fn has_unlimited_retention(&self, name: &str) -> Result<bool, ClientError> {
        let settings = settings(self, name).await?;
        Ok(["retention.ms", "retention.bytes"]
            .iter()
            .all(|key| settings.get(*key).is_some_and(|limit| limit.starts_with('-'))))
    }
}

async fn settings<E: Env>(client: &Client<E>, topic: &str) -> Result<BTreeMap<String, String>, ClientError> {
    let configs = client.topic_configs(topic).await?;
    Ok(configs
        .iter()
        .filter_map(|config| Some((config.name.to_string(), config.value.as_deref()?.into())))
        .collect_tree())
}
