//! The states of connectors and tasks, and the topics that each connector has used.

use std::sync::Arc;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::env::Env;
use ottla_client::{
    Client,
    consumer::ConsumerRecord,
    producer::{Producer, ProducerConfig, ProducerRecord},
    table::{ReaderConfig, TopicReader, View},
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::notes::{NoteKey, NoteStore};
use crate::Result;

/// A connector, or with an index one of its tasks.
pub(crate) type Unit = (String, Option<usize>);

/// Kafka Connect skips the records with this prefix. A JSON array follows it.
const NOTE: &str = "ottla-note-";

pub(crate) const RUNNING: &str = "RUNNING";
pub(crate) const FAILED: &str = "FAILED";
pub(crate) const PAUSED: &str = "PAUSED";
pub(crate) const UNASSIGNED: &str = "UNASSIGNED";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Status {
    pub(crate) state: String,
    pub(crate) trace: Option<String>,
    pub(crate) worker_id: String,
    pub(crate) generation: i32,
    pub(crate) version: Option<String>,
    /// The size of the log that a failed, paused or stopped source retains in its database, for `ottla health`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) retained_bytes: Option<u64>,
}

#[derive(Clone, Default)]
pub(crate) struct Statuses {
    pub(crate) units: BTreeMap<Unit, Status>,
    /// Pairs of a connector and a topic.
    pub(crate) topics: BTreeSet<(String, String)>,
    notes: Arc<BTreeMap<NoteKey, Json>>,
}

impl View for Statuses {
    fn apply(&mut self, record: &ConsumerRecord) {
        let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default());
        if let Some(key) = key.strip_prefix(NOTE).and_then(|key| serde_json::from_str(key).ok()) {
            let notes = Arc::make_mut(&mut self.notes);
            match record.value.as_deref().and_then(|value| serde_json::from_slice(value).ok()) {
                Some(note) => notes.insert(key, note),
                None => notes.remove(&key),
            };
        }
        if let Some((topic, connector)) =
            key.strip_prefix("status-topic-").and_then(|rest| rest.split_once(":connector-"))
        {
            let pair = (connector.into(), topic.into());
            _ = if record.value.is_some() { self.topics.insert(pair) } else { self.topics.remove(&pair) };
        }
        let task = key
            .strip_prefix("status-task-")
            .and_then(|rest| rest.rsplit_once('-'))
            .and_then(|(name, index)| Some((name, Some(index.parse().ok()?))));
        if let Some((name, index)) = task.or(key.strip_prefix("status-connector-").map(|name| (name, None))) {
            match record.value.as_deref().and_then(|value| serde_json::from_slice(value).ok()) {
                Some(status) => self.units.insert((name.into(), index), status),
                None => self.units.remove(&(name.into(), index)),
            };
        }
    }
}

/// A key with its new value, or with `None` to remove it.
pub(crate) type Change = (String, Option<Json>);

pub(crate) fn unit_change((name, index): &Unit, status: Option<&Status>) -> Change {
    let key = index
        .map_or_else(|| format!("status-connector-{name}"), |index| format!("status-task-{name}-{index}"));
    (key, status.map(|status| json!(status)))
}

/// `found` has the task that has used the topic, and when.
pub(crate) fn topic_change((connector, topic): &(String, String), found: Option<(usize, i64)>) -> Change {
    let value = |(task, at)| json!({"topic": {"name": topic, "connector": connector, "task": task, "discoverTimestamp": at}});
    (format!("status-topic-{topic}:connector-{connector}"), found.map(value))
}

pub(crate) struct StatusStore<E: Env> {
    env: E,
    topic: String,
    producer: Producer<E>,
    state: tokio::sync::Mutex<(TopicReader<E>, Statuses)>,
    /// As of the last refresh. It is available while another one waits for the cluster.
    pub(crate) last: Mutex<Statuses>,
}

impl<E: Env> StatusStore<E> {
    pub(crate) fn new(client: &Client<E>, topic: &str) -> StatusStore<E> {
        // A newer status replaces one that fails.
        let config = ProducerConfig {
            delivery_timeout: Duration::from_secs(5),
            linger: Duration::ZERO,
            ..Default::default()
        };
        let mut reading = ReaderConfig::default();
        // Workers publish their statuses again when the topic lacks them.
        reading.accepts_recreation = true;
        StatusStore {
            env: client.env().clone(),
            topic: topic.into(),
            producer: Producer::create(client.clone(), config).expect("the configuration is valid"),
            state: (TopicReader::new(client.clone(), topic, reading), Statuses::default()).into(),
            last: Mutex::default(),
        }
    }

    /// The topics that a connector has used, as of the last refresh.
    pub(crate) fn topics_of(&self, name: &str) -> Vec<String> {
        self.last
            .lock()
            .topics
            .iter()
            .filter(|(connector, _)| connector == name)
            .map(|(_, topic)| topic.clone())
            .collect()
    }

    pub(crate) async fn refresh(&self) -> Result<()> {
        let (reader, statuses) = &mut *self.state.lock().await;
        reader.refresh(statuses).await?;
        self.last.lock().clone_from(statuses);
        Ok(())
    }

    pub(crate) async fn write(&self, changes: Vec<Change>) -> Result<()> {
        let mut receipts = Vec::new();
        for (key, value) in changes {
            let value = value.map(|value| value.to_string().into());
            receipts.push(
                self.producer
                    .post(ProducerRecord { value, ..ProducerRecord::tombstone(&self.topic, key) })
                    .await,
            );
        }
        for receipt in receipts {
            receipt.await?;
        }
        Ok(())
    }
}

#[async_trait::async_trait]
impl<E: Env> NoteStore for StatusStore<E> {
    fn notes(&self) -> Arc<BTreeMap<NoteKey, Json>> {
        self.last.lock().notes.clone()
    }

    async fn store(&self, changes: BTreeMap<NoteKey, Option<Json>>) -> Result<()> {
        self.write(changes.into_iter().map(|(key, note)| (format!("{NOTE}{}", json!(key)), note)).collect())
            .await?;
        self.refresh().await
    }

    fn used_topics(&self, connector: &str) -> Vec<String> {
        self.topics_of(connector)
    }

    fn wall_ms(&self) -> i64 {
        self.env.wall().0
    }
}
