//! The offsets of sources. A key is `["connector", partition]`, and its value the offset.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{env::Env, planted};
use ottla_client::{
    Client,
    consumer::ConsumerRecord,
    producer::ProducerRecord,
    table::{ReaderConfig, TopicReader, View},
    transaction::TransactionalProducer,
};
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;

use crate::Result;

/// Another task's open transaction holds a reader up until that task has moved to another worker.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Offsets by the JSON text of their partition, whose keys are sorted.
pub(crate) type Offsets = BTreeMap<String, Json>;

#[derive(Default)]
struct ByConnector(BTreeMap<String, Offsets>);

impl View for ByConnector {
    fn apply(&mut self, record: &ConsumerRecord) {
        let Some(Ok((connector, partition))) =
            record.key.as_deref().map(serde_json::from_slice::<(String, Json)>)
        else {
            return;
        };
        let offsets = self.0.entry(connector).or_default();
        match record.value.as_deref().map(serde_json::from_slice) {
            None | Some(Ok(Json::Null)) => offsets.remove(&partition.to_string()),
            // The connector will refuse it. Without an offset it would start from the beginning.
            Some(offset) => {
                offsets.insert(partition.to_string(), offset.unwrap_or_else(|_| "not JSON".into()))
            }
        };
    }
}

/// One topic with offsets. The tasks of a worker share it, so that only the first has to read it all.
pub(crate) struct OffsetStore<E: Env> {
    client: Client<E>,
    topic: String,
    state: Mutex<(TopicReader<E>, ByConnector)>,
}

impl<E: Env> OffsetStore<E> {
    pub(crate) fn new(client: &Client<E>, topic: &str) -> OffsetStore<E> {
        let mut config = ReaderConfig::default();
        config.stall_timeout = STALL_TIMEOUT;
        let state = (TopicReader::new(client.clone(), topic, config), ByConnector::default());
        OffsetStore { client: client.clone(), topic: topic.into(), state: state.into() }
    }

    /// The record that stores an offset, or removes it for null.
    pub(crate) fn record(&self, connector: &str, partition: &str, offset: &Json) -> ProducerRecord {
        let value = (!offset.is_null()).then(|| offset.to_string().into());
        ProducerRecord {
            value,
            ..ProducerRecord::tombstone(&self.topic, format!("[{},{partition}]", json!(connector)))
        }
    }

    /// The records that remove an offset for good: a tombstone in each partition that has had it.
    pub(crate) async fn tombstones(&self, connector: &str, partition: &str) -> Vec<ProducerRecord> {
        let tombstone = self.record(connector, partition, &Json::Null);
        let seen_in = self.state.lock().await.0.partitions_of(tombstone.key.as_deref().unwrap_or_default());
        let aimed = |index| ProducerRecord { partition: Some(index), ..tombstone.clone() };
        if seen_in.is_empty() { vec![tombstone] } else { seen_in.into_iter().map(aimed).collect() }
    }

    /// The offsets of a connector, for display.
    pub(crate) async fn read(&self, connector: &str) -> Result<Offsets> {
        let (reader, offsets) = &mut *self.state.lock().await;
        reader.refresh(offsets).await?;
        Ok(offsets.0.get(connector).cloned().unwrap_or_default())
    }

    /// The offsets of a connector, with all that the producers that `producer` has fenced have committed.
    ///
    /// A deposed leader could report an end before those. So this writes a tombstone to each partition, and reads up to it.
    pub(crate) async fn read_exactly(
        &self,
        connector: &str,
        producer: &mut TransactionalProducer<E>,
    ) -> Result<Offsets> {
        let (mut receipts, mut ends) = (Vec::new(), BTreeMap::new());
        let count = self.client.partitions(&self.topic).await?;
        producer.begin()?;
        for index in 0..count {
            let barrier = ProducerRecord {
                partition: Some(index),
                ..self.record(connector, r#"{"ottla":"barrier"}"#, &Json::Null)
            };
            receipts.push(producer.post(barrier).await);
        }
        for receipt in receipts {
            let delivery = receipt.await?;
            ends.insert(delivery.partition, delivery.offset);
        }
        producer.commit().await?;
        let (reader, offsets) = &mut *self.state.lock().await;
        planted!("connect/reads-stale-offsets", ends.retain(|_, _| offsets.0.is_empty()));
        reader.read_to(&ends, offsets).await?;
        Ok(offsets.0.get(connector).cloned().unwrap_or_default())
    }
}
