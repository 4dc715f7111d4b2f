//! The failed tasks, stopped tables and unread slots of Connect, for `ottla health`. They are read from the status topic,
//! so no worker has to be reachable.

use std::collections::BTreeMap;

use ottla_admin::health::Condition;
use ottla_client::{
    Client, ClientError, ErrorCode,
    consumer::ConsumerRecord,
    messages::generated::metadata::MetadataResponse,
    table::{ReaderConfig, TopicReader, View},
};
use ottla_connect_postgres::CAPTURE_STOPPED;
use serde_json::Value;

use crate::cli::{Failure, printable};

/// The default of `status.storage.topic`.
const TOPIC: &str = "connect-status";

/// The conditions, by the connector and the index of the task. The connector itself has no index.
#[derive(Clone, Default)]
struct FailedTasks(BTreeMap<(String, Option<usize>), Condition>);

impl View for FailedTasks {
    fn apply(&mut self, record: &ConsumerRecord) {
        let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default());
        let task = key
            .strip_prefix("status-task-")
            .and_then(|rest| rest.rsplit_once('-'))
            .and_then(|(name, index)| Some((name, Some(index.parse::<usize>().ok()?))));
        let Some((name, index)) = task.or(key.strip_prefix("status-connector-").map(|name| (name, None)))
        else {
            return;
        };
        // The tasks of a deleted connector have tombstones.
        let status = record.value.as_deref().and_then(|value| serde_json::from_slice::<Value>(value).ok());
        let task = (name.to_owned(), index);
        let found = status.and_then(|status| match index {
            Some(index) => condition(name, index, &status).or_else(|| stopped_tables(name, &status)),
            None => unread_slot(name, &status),
        });
        match found {
            Some(failure) => self.0.insert(task, failure),
            None => self.0.remove(&task),
        };
    }
}

/// A condition of the connector `name`, which is printable.
fn failure(name: &str, cause: String) -> Condition {
    Condition::new(
        "connector-failed",
        format!("connector {name}"),
        cause,
        format!("see `ottla connect status {name}`"),
    )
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
    Some(failure(
        &name,
        format!("task {index} of connector {name} has failed{slot}: {}", why.trim_end_matches('.')),
    ))
}

/// The warning of a status that begins with `start`.
fn warning<'a>(status: &'a Value, start: &str) -> Option<&'a str> {
    let mut warnings = status["trace"].as_str()?.lines().filter_map(|line| line.strip_prefix("Warning: "));
    warnings.find(|warning| warning.starts_with(start))
}

/// The condition of a source that runs without some of its tables.
fn stopped_tables(name: &str, status: &Value) -> Option<Condition> {
    let why = printable(warning(status, CAPTURE_STOPPED)?);
    let name = printable(name);
    Some(failure(&name, format!("in connector {name}, {why}")))
}

/// The condition of a paused or stopped source that has a slot, or may have one.
fn unread_slot(name: &str, status: &Value) -> Option<Condition> {
    let state = match status["state"].as_str()? {
        "PAUSED" => "paused",
        "STOPPED" => "stopped",
        _ => return None,
    };
    let slot = match status["retained_bytes"].as_u64() {
        Some(bytes) => format!("its slot retains {} of WAL", bytesize::ByteSize(bytes)),
        None => printable(warning(status, "its slot cannot be measured")?),
    };
    let name = printable(name);
    Some(Condition::new(
        "connector-failed",
        format!("connector {name}"),
        format!("connector {name} is {state}, and {slot}"),
        format!("run `ottla connect resume {name}`, or delete the connector and drop its slot"),
    ))
}

/// Returns at most one condition for each connector, and none if the caller may not read the topic.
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
