//! Finds the records that a broker would refuse. Once sent, such a record aborts the transaction of all topics.

use std::collections::BTreeMap;

use ottla_base::{
    env::Env,
    record::{BatchBuilder, HEADER_BYTES},
};
use ottla_client::{
    Client, Codec,
    producer::{ProducerConfig, ProducerRecord},
};

/// What a topic accepts.
#[derive(Clone, Copy)]
struct TopicLimits {
    batch_bytes: usize,
    needs_keys: bool,
}

impl TopicLimits {
    /// For a topic that cannot be described, such as one that the broker is yet to create. A larger record makes the
    /// task ask again.
    const ASSUMED: TopicLimits = TopicLimits { batch_bytes: 64 << 10, needs_keys: false };

    async fn look_up<E: Env>(client: &Client<E>, topic: &str) -> Option<TopicLimits> {
        let configs = client.topic_configs(topic).await.ok()?;
        let size = configs.iter().find(|config| config.name == "max.message.bytes")?.value.as_ref()?;
        let policy = configs.iter().find(|config| config.name == "cleanup.policy")?.value.as_ref()?;
        Some(TopicLimits { batch_bytes: size.parse().ok()?, needs_keys: policy.contains("compact") })
    }

    /// `size` is at least that of the record before compression.
    fn refusal(self, record: &ProducerRecord, size: usize, codec: Codec) -> Option<String> {
        let topic = &record.topic;
        if self.needs_keys && record.key.is_none() {
            return Some(format!(
                "a record has no key, and {topic} is compacted: give the records a key, or change the topic's cleanup.policy"
            ));
        }
        let limit = self.batch_bytes;
        if HEADER_BYTES + size <= limit {
            return None;
        }
        let mut batch = BatchBuilder::new(codec);
        batch.push(0, record.key.as_deref(), record.value.as_deref(), &headers(record));
        let bytes = batch.build().len();
        (bytes > limit).then(|| {
            format!("a record needs {bytes} bytes, and {topic} accepts {limit}: raise its max.message.bytes")
        })
    }
}

fn headers(record: &ProducerRecord) -> Vec<(&[u8], Option<&[u8]>)> {
    record.headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect()
}

/// The limits of a source's producer and topics.
pub(super) struct Limits {
    codec: Codec,
    buffer_bytes: usize,
    topics: BTreeMap<String, TopicLimits>,
}

impl Limits {
    pub(super) fn new(producer: &ProducerConfig) -> Limits {
        Limits { codec: producer.codec, buffer_bytes: producer.buffer_bytes, topics: BTreeMap::new() }
    }

    /// Returns the cause and its remedy if the record is certain to be refused.
    ///
    /// A refusal is never based on cached limits. If those are too high, the broker fails the task, and its next
    /// attempt has the present ones.
    pub(super) async fn refusal<E: Env>(
        &mut self,
        client: &Client<E>,
        record: &ProducerRecord,
    ) -> Option<String> {
        let size = BatchBuilder::size_of(record.key.as_deref(), record.value.as_deref(), &headers(record));
        if size > self.buffer_bytes {
            return Some(format!(
                "a record has {size} bytes: raise producer.override.buffer.memory, and the max.message.bytes of {}",
                record.topic
            ));
        }
        if self
            .topics
            .get(&record.topic)
            .is_some_and(|known| known.refusal(record, size, self.codec).is_none())
        {
            return None;
        }
        let present = Box::pin(TopicLimits::look_up(client, &record.topic)).await;
        self.topics.insert(record.topic.clone(), present.unwrap_or(TopicLimits::ASSUMED));
        present?.refusal(record, size, self.codec)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_refuses_a_record_by_its_compressed_size_or_for_lacking_a_key() {
        let record = ProducerRecord::new("t", "x".repeat(5_000));
        let size = BatchBuilder::size_of(None, record.value.as_deref(), &[]);
        let limits = TopicLimits { batch_bytes: 5_000, needs_keys: false };
        assert!(
            limits.refusal(&record, size, Codec::None).is_some_and(|why| why.contains("max.message.bytes"))
        );
        assert_eq!(limits.refusal(&record, size, Codec::Gzip), None);
        let compacted = TopicLimits { batch_bytes: 10_000, needs_keys: true };
        assert!(compacted.refusal(&record, size, Codec::None).is_some_and(|why| why.contains("no key")));
    }
}
