//! State that a flow stores beside its positions, as JSON keys and values.

use std::collections::BTreeMap;

use ottla_base::env::Env;
use ottla_client::{ClientError, consumer::ConsumerRecord, producer::ProducerRecord, table::View};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;

use crate::flow::{Flow, deliver, producer};

/// The key of one kind of entry.
pub(crate) trait EntryKey: Ord + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// To Kafka Connect, the records are the offsets of a connector with this name.
    const CONNECTOR: &'static str;

    type Value: Serialize + DeserializeOwned + Send + Sync + 'static;
}

/// The entries of one kind.
pub(crate) struct Entries<K: EntryKey>(pub(crate) BTreeMap<K, K::Value>);

impl<K: EntryKey> Default for Entries<K> {
    fn default() -> Self {
        Entries(BTreeMap::new())
    }
}

impl<K: EntryKey> View for Entries<K> {
    fn apply(&mut self, record: &ConsumerRecord) {
        if let Some(Ok((connector, key))) = record.key.as_deref().map(serde_json::from_slice::<(&str, K)>)
            && connector == K::CONNECTOR
        {
            match record.value.as_deref().and_then(|value| serde_json::from_slice::<K::Value>(value).ok()) {
                Some(value) => self.0.insert(key, value),
                None => self.0.remove(&key),
            };
        }
    }
}

/// Stores entries, and removes those without a value.
pub(crate) async fn store_entries<E: Env, K: EntryKey>(
    flow: &Flow<E>,
    changes: Vec<(K, Option<K::Value>)>,
) -> Result<(), ClientError> {
    if changes.is_empty() {
        return Ok(());
    }
    let mut records = Vec::new();
    for (key, value) in changes {
        records.push(ProducerRecord {
            partition: Some(0),
            value: value.map(|value| json!(value).to_string().into()),
            ..ProducerRecord::tombstone(
                &flow.config().positions_topic,
                json!((K::CONNECTOR, key)).to_string(),
            )
        });
    }
    deliver(&producer(&flow.target), records).await
}
