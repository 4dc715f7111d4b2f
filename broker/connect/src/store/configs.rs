//! The configuration topic: connectors, their target states, and requests to all workers.
//!
//! Every task gets its connector's configuration, so the `task-` records are written only for Kafka Connect to read.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use ottla_client::{
    consumer::ConsumerRecord,
    table::{Change, View},
};
use serde_json::{Value as Json, json};

use crate::Config;

/// The tombstone that begins each update. To Kafka Connect it removes the state of a connector that cannot exist.
pub(crate) const BARRIER: &str = "target-state-";
/// How many requests a worker remembers until its scheduler has seen them.
const REQUESTS_MAX: usize = 256;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Target {
    #[default]
    Started,
    Paused,
    Stopped,
}

/// What the topic says about one name. Part of it outlives the connector.
#[derive(Clone, Default)]
pub(crate) struct Entry {
    pub(crate) config: Option<Arc<Config>>,
    pub(crate) target: Target,
    /// The number of tasks in the last `commit-` record.
    pub(crate) committed_tasks: usize,
    /// For each task, the partition of the offsets topic whose owner runs it.
    pub(crate) slots: Vec<i32>,
    /// The offset of the last change to the connector or to its set of tasks.
    pub(crate) version: i64,
    /// How many producers have to be fenced before another set of tasks starts, and the version that has done so.
    pub(crate) producers: usize,
    pub(crate) fenced_version: Option<i64>,
}

#[derive(Clone)]
pub(crate) enum Request {
    /// Restarts one task, or all.
    Restart {
        connector: String,
        task: Option<usize>,
        only_failed: bool,
    },
    Level {
        logger: String,
        level: String,
    },
}

#[derive(Default)]
pub(crate) struct Configs {
    entries: BTreeMap<String, Entry>,
    /// The latest requests, with their offsets.
    pub(crate) requests: VecDeque<(i64, Request)>,
}

impl Configs {
    pub(crate) fn get(&self, name: &str) -> Option<(&Arc<Config>, &Entry)> {
        let entry = self.entries.get(name)?;
        Some((entry.config.as_ref()?, entry))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&String, &Arc<Config>, &Entry)> {
        self.entries.iter().filter_map(|(name, entry)| Some((name, entry.config.as_ref()?, entry)))
    }

    /// Whether a connector is still in this version, and is meant to run.
    pub(crate) fn is_started(&self, name: &str, version: i64) -> bool {
        self.get(name).is_some_and(|(_, entry)| entry.version == version && entry.target == Target::Started)
    }

    fn entry(&mut self, name: &str) -> &mut Entry {
        self.entries.entry(name.into()).or_default()
    }

    fn request(&mut self, offset: i64, request: Request) {
        self.requests.drain(..self.requests.len().saturating_sub(REQUESTS_MAX));
        self.requests.push_back((offset, request));
    }
}

impl View for Configs {
    fn apply(&mut self, record: &ConsumerRecord) {
        let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default());
        let Ok(value) = serde_json::from_slice::<Json>(record.value.as_deref().unwrap_or(b"null")) else {
            return tracing::warn!(
                "the configuration record at offset {} is not JSON, and is ignored",
                record.offset
            );
        };
        let number = |name: &str| value[name].as_u64().map(|number| number as usize);
        if let Some(name) = key.strip_prefix("connector-") {
            let config = value["properties"]
                .as_object()
                .map(|all| all.iter().filter_map(|(name, value)| Some((name, value.as_str()?))).collect());
            let entry = self.entry(name);
            (entry.config, entry.version) = (config.map(Arc::new), record.offset);
        } else if let Some(name) = key.strip_prefix("commit-") {
            let entry = self.entry(name);
            (entry.committed_tasks, entry.version) = (number("tasks").unwrap_or(0), record.offset);
            entry.slots = serde_json::from_value(value["slots"].clone()).unwrap_or_default();
        } else if let Some(name) = key.strip_prefix("target-state-") {
            self.entry(name).target = match value["state.v2"].as_str().or(value["state"].as_str()) {
                Some("PAUSED") => Target::Paused,
                Some("STOPPED") => Target::Stopped,
                _ => Target::Started,
            };
        } else if let Some(name) = key.strip_prefix("tasks-fencing-") {
            let entry = self.entry(name);
            (entry.producers, entry.fenced_version) =
                (number("task-count").unwrap_or(0), Some(entry.version));
        } else if let Some(name) = key
            .strip_prefix("restart-connector-")
            .filter(|_| value["include-tasks"] == true || number("task").is_some())
        {
            self.request(
                record.offset,
                Request::Restart {
                    connector: name.into(),
                    task: number("task"),
                    only_failed: value["only-failed"] == true,
                },
            );
        } else if let Some((logger, level)) = key.strip_prefix("logger-cluster-").zip(value["level"].as_str())
        {
            self.request(record.offset, Request::Level { logger: logger.into(), level: level.into() });
        }
    }
}

fn change(key: String, value: Option<Json>) -> Change {
    (key.into(), value.map(|value| value.to_string().into()))
}

pub(crate) fn connector_change(name: &str, config: Option<&Config>) -> Change {
    change(format!("connector-{name}"), config.map(|config| json!({"properties": config.0})))
}

pub(crate) fn target_change(name: &str, target: Option<Target>) -> Change {
    let value = target.map(|target| match target {
        Target::Started => json!({"state": "STARTED", "state.v2": "STARTED"}),
        Target::Paused => json!({"state": "PAUSED", "state.v2": "PAUSED"}),
        Target::Stopped => json!({"state": "PAUSED", "state.v2": "STOPPED"}),
    });
    change(format!("target-state-{name}"), value)
}

/// A new set of tasks, one for each slot.
pub(crate) fn task_changes(name: &str, task_config: &Config, slots: &[i32]) -> Vec<Change> {
    let tasks = (0..slots.len())
        .map(|index| change(format!("task-{name}-{index}"), Some(json!({"properties": task_config.0}))));
    tasks
        .chain([change(format!("commit-{name}"), Some(json!({"tasks": slots.len(), "slots": slots})))])
        .collect()
}

pub(crate) fn fencing_change(name: &str, tasks: usize) -> Change {
    change(format!("tasks-fencing-{name}"), Some(json!({"task-count": tasks})))
}

impl Request {
    pub(crate) fn change(&self) -> Change {
        match self {
            Request::Restart { connector, task, only_failed } => {
                let mut value = json!({"include-tasks": task.is_none(), "only-failed": only_failed});
                task.iter().for_each(|task| value["task"] = json!(task));
                change(format!("restart-connector-{connector}"), Some(value))
            }
            Request::Level { logger, level } => {
                change(format!("logger-cluster-{logger}"), Some(json!({"level": level})))
            }
        }
    }
}
