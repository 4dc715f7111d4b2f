//! Creates the coordinators' internal topics on first use.

use std::time::Duration;

use ottla_core::{
    controller::{NewTopic, Refusal},
    env::{Env, until},
    errors::ErrorCode,
    share::config::STATE_TOPIC,
    types::Uuid,
};

use super::{Coordinators, shard::Drivable};
use crate::common::settings::InternalTopic;

impl<E: Env, S: Drivable> Coordinators<E, S> {
    /// Returns the topic's replication factor. An explicit setting is used as is, and the default is capped
    /// at the expected number of brokers. A broker that starts before the others therefore does not choose
    /// too few replicas.
    fn replication_factor(&self, topic: &InternalTopic) -> i16 {
        let (defaults, quorum) = (self.common.settings.latest().topic_defaults, &self.common.channel.quorum);
        let (name, wanted) = (topic.name, topic.copies);
        if topic.are_copies_given {
            return wanted;
        }
        let voters = &quorum.members().voters;
        let expected = quorum.image().brokers().count().max(voters.len()) as i16;
        let is_alone = expected == 1 && voters.has(quorum.replica());
        // Unless this is a single node, a higher default replication factor means that more brokers are
        // expected.
        let copies = if is_alone { 1 } else { defaults.replication_factor.unwrap_or(1) };
        let count = wanted.min(expected.max(copies));
        if count < wanted && !is_alone {
            let why = format!(
                "{name} gets {count} replicas, one per broker: after adding brokers, raise that to \
                 {wanted} with `ottla reassign move`, or losing a broker can lose the state of every {}",
                topic.serves
            );
            self.common.metrics.warn_once(&why, self.common.env.now());
        }
        count
    }

    /// Returns a message that names the setting which prevents the topic's creation, if the topic is needed
    /// and missing.
    pub(crate) fn creation_error(&self) -> Option<String> {
        let creation_error = self.creation_error.lock().clone();
        creation_error.filter(|_| self.count() == 0)
    }

    /// Creates the internal topic if it does not exist.
    ///
    /// # Errors
    /// The reason why the topic cannot be created.
    pub(crate) async fn ensure_topic(&self, topic: &InternalTopic) -> Result<(), String> {
        let (env, name) = (&self.common.env, topic.name);
        if 0 < self.count() {
            return Ok(());
        }
        let setting = |name: &str, value: &str| (name.to_owned(), Some(value.to_owned()));
        let mut new = NewTopic {
            name: name.to_owned(),
            partitions: topic.partitions,
            replication_factor: self.replication_factor(topic),
            assignments: Vec::new(),
            configs: vec![
                setting("cleanup.policy", if name == STATE_TOPIC { "delete" } else { "compact" }),
                setting("compression.type", "producer"),
                setting("segment.bytes", &topic.segment_bytes.to_string()),
            ],
        };
        if name == STATE_TOPIC {
            new.configs.extend([setting("retention.ms", "-1"), setting("retention.bytes", "-1")]);
        }
        if let Some(min) = topic.min_in_sync {
            new.configs.push(setting("min.insync.replicas", &min.to_string()));
            new.configs.push(setting("unclean.leader.election.enable", "false"));
        }
        let id = Uuid::from_random(|| env.random_u64());
        match self.common.channel.create_topics(vec![(new, id)]).await.pop() {
            Some(Err(refusal)) if refusal.code != ErrorCode::TopicAlreadyExists => {
                let why = match refusal.code {
                    ErrorCode::InvalidReplicationFactor => {
                        let why = format!(
                            "no {} can be used until {name} can be created: {} See {}",
                            topic.serves, refusal.message, topic.copies_setting
                        );
                        *self.creation_error.lock() = Some(why.clone());
                        why
                    }
                    _ => format!("{name} cannot be created: {}", refusal.message),
                };
                self.common.metrics.warn_once(&why, env.now());
                Err(why)
            }
            Some(Err(Refusal { code: ErrorCode::TopicAlreadyExists, .. }) | Ok(())) => {
                // If another node is the controller, the new topic may take a moment to reach this broker's
                // metadata.
                let known = async {
                    while self.count() == 0 {
                        env.sleep(Duration::from_millis(5)).await;
                    }
                };
                until(env.sleep(Duration::from_secs(1)), known).await;
                self.start_all();
                Ok(())
            }
            Some(Err(_)) | None => Err(format!("{name} cannot be created.")),
        }
    }
}
