//! The topics, the group and the transactional id of a check: their names, their creation and their removal.

use std::time::Duration;

use ottla_base::env::{Env, until};
use ottla_client::{Client, ClientError, ErrorCode};

use super::{Config, Operator, RETRY_AFTER};

/// A member that could not leave its group prevents its removal for a session timeout, which is shorter than this.
const REMOVE_WITHIN: Duration = Duration::from_secs(30);

pub(super) struct Resources {
    /// The group id, and the transactional id.
    pub(super) id: String,
    /// The topic of the plain and the idempotent producer.
    pub(super) records: String,
    /// The topic of the transactional producer, if there is one.
    pub(super) transactions: Option<String>,
    pub(super) partitions: i32,
    /// See [`Config::cluster_options`].
    cluster_options: Vec<String>,
}

impl Resources {
    pub(super) fn new(config: &Config, random: u64) -> Resources {
        let id = format!("{}-{:08x}", config.prefix, random as u32);
        Resources {
            records: format!("{id}-records"),
            transactions: config.transactions.then(|| format!("{id}-transactions")),
            id,
            partitions: config.partitions.into(),
            cluster_options: config.cluster_options.clone(),
        }
    }

    pub(super) fn topics(&self) -> Vec<&str> {
        [Some(self.records.as_str()), self.transactions.as_deref()].into_iter().flatten().collect()
    }

    /// The partitions of all topics.
    pub(super) fn all_partitions(&self) -> Vec<(&str, i32)> {
        let of_topic = |topic| (0..self.partitions).map(move |partition| (topic, partition));
        self.topics().into_iter().flat_map(of_topic).collect()
    }

    /// Creates the topics, and returns the addresses of the brokers.
    pub(super) async fn create<E: Env>(
        &mut self,
        client: &Client<E>,
        config: &Config,
        operator: &Operator,
    ) -> Result<Vec<String>, String> {
        let mut may_exist = false;
        let creation = async {
            let deadline = client.env().now() + config.wait;
            let metadata = client.retry(deadline, || client.describe_topics(Some(&[]))).await?;
            if config.partitions >= Config::default().partitions {
                self.partitions = self.partitions.max(super::coverage::partitions_for(&metadata));
            }
            let brokers = metadata.brokers;
            let replicas = config.replication_factor.unwrap_or(brokers.len().clamp(1, 3) as i16);
            let mut settings = config.topic_settings.clone();
            if settings.iter().all(|(name, _)| name != "cleanup.policy") {
                settings.push(("cleanup.policy".into(), "delete".into()));
            }
            for topic in self.topics() {
                let existed = std::mem::replace(&mut may_exist, true);
                let create = || client.create_topic(topic, self.partitions, replicas, &settings);
                match client.retry(deadline, create).await {
                    // The name is random, so an earlier attempt has created it.
                    Ok(()) | Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => {}
                    Err(e) => {
                        may_exist = existed || e.is_retriable();
                        return Err(e);
                    }
                }
            }
            let (topics, partitions) = (self.topics().join(" and "), self.partitions);
            operator.notify(&format!("created {topics} (partitions: {partitions}, replicas: {replicas})"));
            Ok(brokers.iter().map(|broker| format!("{}:{}", broker.host, broker.port)).collect::<Vec<_>>())
        };
        let why = match until(operator.stop.cancelled(), creation).await {
            Some(Ok(brokers)) => return Ok(brokers),
            Some(Err(e)) => format!("the topics of the check cannot be created: {e}"),
            None => "interrupted before the topics of the check were created".to_owned(),
        };
        if may_exist {
            self.remove(client, operator).await;
        }
        Err(why)
    }

    /// Removes the topics and the group, or tells the operator that it could not.
    pub(super) async fn remove<E: Env>(&self, client: &Client<E>, operator: &Operator) {
        let (env, mut last) = (client.env(), ClientError::Timeout);
        let removal = async {
            loop {
                match self.remove_once(client).await {
                    Ok(()) => return true,
                    Err(e) => last = e,
                }
                if !last.is_retriable() && !matches!(last, ClientError::Broker(ErrorCode::NonEmptyGroup, _)) {
                    return false;
                }
                env.sleep(RETRY_AFTER).await;
            }
        };
        let limited = until(env.sleep(REMOVE_WITHIN), removal);
        let why = match until(operator.give_up.cancelled(), limited).await {
            Some(Some(true)) => return,
            Some(_) => last.to_string(),
            None => "interrupted".to_owned(),
        };
        operator.notify(&format!("not all was removed: {why}. {}", self.removal_advice()));
    }

    async fn remove_once<E: Env>(&self, client: &Client<E>) -> Result<(), ClientError> {
        use ErrorCode::{GroupIdNotFound, UnknownTopicOrPartition};
        let mut results = vec![client.delete_group(&self.id).await];
        for topic in self.topics() {
            results.push(client.delete_topic(topic).await);
        }
        results.into_iter().try_for_each(|result| match result {
            Err(ClientError::Broker(GroupIdNotFound | UnknownTopicOrPartition, _)) => Ok(()),
            result => result,
        })
    }

    pub(super) fn removal_advice(&self) -> String {
        let topics = self.topics().join(" ");
        let options: String = self.cluster_options.iter().flat_map(|option| [" ", option]).collect();
        format!(
            "To clean up, run `ottla topic delete {topics}{options}` and `ottla group delete {}{options}`",
            self.id
        )
    }
}
