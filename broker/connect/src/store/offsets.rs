//! The offsets of sources. A key is `["connector", partition]`, and its value the offset.

use std::collections::BTreeMap;

use ottla_base::{env::Env, planted};
use ottla_client::{
    Client, consumer::ConsumerRecord, producer::ProducerRecord, table::View,
    transaction::TransactionalProducer,
};
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;

use super::reader::Reader;
use crate::Result;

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
    reader: Mutex<Reader<ByConnector, E>>,
}

impl<E: Env> OffsetStore<E> {
    pub(crate) fn new(client: &Client<E>, topic: &str) -> OffsetStore<E> {
        OffsetStore { client: client.clone(), topic: topic.into(), reader: Reader::new(client, topic).into() }
    }

    /// The record that stores an offset, or removes it for null.
    pub(crate) fn record(&self, connector: &str, partition: &str, offset: &Json) -> ProducerRecord {
        let value = (!offset.is_null()).then(|| offset.to_string().into());
        ProducerRecord {
            value,
            ..ProducerRecord::tombstone(&self.topic, format!("[{},{partition}]", json!(connector)))
        }
    }

    /// The offsets of a connector, for display.
    pub(crate) async fn read(&self, connector: &str) -> Result<Offsets> {
        let mut reader = self.reader.lock().await;
        reader.refresh().await?;
        Ok(reader.view.0.get(connector).cloned().unwrap_or_default())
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
        let mut reader = self.reader.lock().await;
        planted!("connect/reads-stale-offsets", ends.retain(|_, _| reader.view.0.is_empty()));
        reader.read_to(ends).await?;
        Ok(reader.view.0.get(connector).cloned().unwrap_or_default())
    }
}
