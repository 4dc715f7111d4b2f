//! The `min.insync.replicas` of all topics. Describing 10,000 topics is the costliest part of a survey, so a series of surveys
//! asks about most of them only now and then.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{
    Client, ClientError, Env,
    messages::generated::metadata::{MetadataResponse, response::MetadataResponseTopic},
};
use ottla_core::types::Mono;
use parking_lot::Mutex;

use crate::configuration;

const ALL_EVERY: Duration = Duration::from_secs(120);
/// So few topics take only one request.
const FEW_TOPICS: usize = 200;

#[derive(Default)]
struct Known {
    /// `None` for a topic that the client may not describe.
    values: BTreeMap<String, Option<usize>>,
    all_due_at: Mono,
}

/// What earlier surveys have found.
#[derive(Default)]
pub struct Minimums(Mutex<Known>);

fn name(topic: &MetadataResponseTopic) -> &str {
    topic.name.as_deref().unwrap_or_default()
}

impl Minimums {
    /// Asks about the topics that are new or under-replicated, and about all of them if that is due or cheap.
    pub(super) async fn update<E: Env>(
        &self,
        client: &Client<E>,
        metadata: &MetadataResponse,
    ) -> Result<(), ClientError> {
        let now = client.env().now();
        let (mut asked, is_due) = (
            MetadataResponse::default(),
            self.0.lock().all_due_at <= now || metadata.topics.len() <= FEW_TOPICS,
        );
        for topic in &metadata.topics {
            let lacks_replicas = topic.partitions.iter().any(|p| p.isr_nodes.len() < p.replica_nodes.len());
            if is_due || lacks_replicas || !self.0.lock().values.contains_key(name(topic)) {
                asked.topics.push(topic.clone());
            }
        }
        let found = configuration::of_topics(client, &asked, "min.insync.replicas").await?;
        let mut known = self.0.lock();
        if is_due {
            *known = Known { values: BTreeMap::new(), all_due_at: now + ALL_EVERY };
        }
        let value =
            |topic| (name(topic).to_owned(), found.get(name(topic)).and_then(|least| least.parse().ok()));
        known.values.extend(asked.topics.iter().map(value));
        Ok(())
    }

    /// The value, or 0 if it is not known.
    pub(super) fn of(&self, topic: &str) -> usize {
        self.0.lock().values.get(topic).copied().flatten().unwrap_or(0)
    }
}
