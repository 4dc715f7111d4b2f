//! The failed tasks of Connect, for `ottla health`. They are read from the status topic, so no worker has to be reachable.

use std::collections::BTreeMap;

use ottla_admin::health::Condition;
use ottla_client::{
    Client, ClientError, ErrorCode,
    consumer::ConsumerRecord,
    messages::generated::metadata::MetadataResponse,
    table::{ReaderConfig, TopicReader, View},
};
use serde_json::Value;

use crate::cli::{Failure, printable};

/// The default of `status.storage.topic`.
const TOPIC: &str = "connect-status";

/// The condition of each failed task, by its connector and index.
#[derive(Clone, Default)]
struct FailedTasks(BTreeMap<(String, usize), Condition>);

impl View for FailedTasks {
    fn apply(&mut self, record: &ConsumerRecord) {
        let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default());
        let Some((name, index)) = key.strip_prefix("status-task-").and_then(|rest| rest.rsplit_once('-'))
        else {
            return;
        };
        let Ok(index) = index.parse::<usize>() else { return };
        // The tasks of a deleted connector have tombstones.
        let status = record.value.as_deref().and_then(|value| serde_json::from_slice::<Value>(value).ok());
        let task = (name.to_owned(), index);
        match status.and_then(|status| condition(name, index, &status)) {
            Some(failure) => self.0.insert(task, failure),
            None => self.0.remove(&task),
        };
    }
}

/// The condition of a task that has failed in one of Ottla's workers.
fn condition(name: &str, index: usize, status: &Value) -> Option<Condition> {
    let mut trace = status["trace"].as_str()?.lines();
    let why = printable(trace.next()?);
    // Java's workers store a stack trace, where Ottla's have the cause and then the number of the attempt.
    if status["state"] != "FAILED" || !trace.next()?.starts_with("Attempt ") {
        return None;
    }
    let name = printable(name);
    let slot = match status["retained_bytes"].as_u64() {
        Some(bytes) => format!(", and its slot retains {} of WAL", bytesize::ByteSize(bytes)),
        None => String::new(),
    };
    Some(Condition::new(
        "connector-failed",
        format!("connector {name}"),
        format!("task {index} of connector {name} has failed{slot}: {}", why.trim_end_matches('.')),
        format!("see `ottla connect status {name}`"),
    ))
}

/// Returns a condition for each connector that has a failed task, or none if the caller may not read the topic.
pub(super) async fn check(client: &Client, metadata: &MetadataResponse) -> Result<Vec<Condition>, Failure> {
    if !metadata.topics.iter().any(|topic| topic.name.as_deref() == Some(TOPIC)) {
        return Ok(Vec::new());
    }
    let mut tasks = FailedTasks::default();
    let mut reader = TopicReader::new(client.clone(), TOPIC, ReaderConfig::default());
    match reader.refresh(&mut tasks).await {
        Ok(()) => {}
        Err(ClientError::Broker(
            ErrorCode::TopicAuthorizationFailed | ErrorCode::UnknownTopicOrPartition,
            _,
        )) => {
            return Ok(Vec::new());
        }
        Err(e) => return Err(format!("whether a connector has failed is not known: {TOPIC}: {e}").into()),
    }
    let mut conditions: Vec<Condition> = tasks.0.into_values().collect();
    conditions.dedup_by(|later, earlier| later.subject == earlier.subject);
    Ok(conditions)
}
