//! Creates, changes and deletes connectors.

mod redaction;
mod rest;

use std::time::Duration;

use ottla_client::Env;
use ottla_core::config::parse_properties;
use ottla_http::Method;
use serde_json::{Map, Value, json};

use self::rest::NO_WORKER;
pub use self::{
    redaction::{HIDDEN, Redaction, list},
    rest::{RestClient, path},
};
use crate::operation::{Error, ErrorKind, Plan, Report};

const LOOK_EVERY: Duration = Duration::from_millis(100);
const START_WITHIN: Duration = Duration::from_secs(15);

/// Parses a JSON object or properties.
///
/// # Errors
/// The text is malformed.
pub fn parse(text: &str) -> Result<Value, String> {
    if text.trim_start().starts_with('{') {
        text.parse().map_err(|e: serde_json::Error| e.to_string())
    } else {
        parse_properties(text).map(Value::from_iter).map_err(|line| format!("line {line} is malformed"))
    }
}

/// A connector as a user describes it.
pub struct Connector {
    /// Its name.
    pub name: String,
    /// Its settings.
    pub config: Map<String, Value>,
    state: Option<Value>,
}

impl Connector {
    /// `given` has the settings, or the body of `POST /connectors` with its initial state. `name` overrides the name in it.
    ///
    /// # Errors
    /// The connector has no name, or `given` is no object.
    pub fn new(name: Option<String>, mut given: Value) -> Result<Connector, Error> {
        let state = given.get("config").and(given.get("initial_state")).cloned();
        let name = name
            .or(given["name"].as_str().or(given["config"]["name"].as_str()).map(String::from))
            .ok_or_else(|| Error::invalid("give the connector a name, before its settings"))?;
        let config = if given["config"].is_object() { given["config"].take() } else { given };
        let config = serde_json::from_value(config).map_err(|e| Error::invalid(e.to_string()))?;
        Ok(Connector { name, config, state })
    }

    /// Whether its tasks start when it is created.
    pub fn starts_running(&self) -> bool {
        self.state.as_ref().and_then(Value::as_str).is_none_or(|state| state.eq_ignore_ascii_case("running"))
    }
}

/// What can be done to a connector, apart from changing its settings.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Pauses its tasks.
    Pause,
    /// Resumes it after a pause or a stop.
    Resume,
    /// Removes its tasks.
    Stop,
    /// Restarts it and its tasks.
    Restart {
        /// Only this task.
        task: Option<u32>,
        /// Only what has failed.
        only_failed: bool,
    },
    /// Deletes it.
    Delete,
    /// Removes its offsets.
    ResetOffsets,
    /// Sets offsets, given in the form in which a worker lists them.
    SetOffsets(Value),
    /// Has a PostgreSQL source send the rows of tables again.
    Snapshot {
        /// The tables, or none for all.
        tables: Vec<String>,
        /// Sends a truncate event first.
        truncate: bool,
        /// Only clears the warnings about the tables.
        dismiss: bool,
    },
    /// Ends a sink's stops and warnings.
    Dismiss,
}

impl Action {
    /// What has been done, as it precedes the connector's name.
    pub fn verb(&self) -> &'static str {
        match self {
            Action::Pause => "paused",
            Action::Resume => "resumed",
            Action::Stop => "stopped",
            Action::Restart { .. } => "restarted",
            Action::Delete => "deleted",
            Action::ResetOffsets => "reset the offsets of",
            Action::SetOffsets(_) => "set the offsets of",
            Action::Snapshot { dismiss: false, .. } => "requested a snapshot from",
            Action::Snapshot { .. } | Action::Dismiss => "dismissed the warnings of",
        }
    }

    /// The method, what follows the connector's name in the path, and the body.
    fn request(&self) -> (Method, String, Option<Value>) {
        match self {
            Action::Pause => (Method::PUT, "/pause".into(), None),
            Action::Resume => (Method::PUT, "/resume".into(), None),
            Action::Stop => (Method::PUT, "/stop".into(), None),
            Action::Restart { task: Some(task), .. } => {
                (Method::POST, format!("/tasks/{task}/restart"), None)
            }
            Action::Restart { only_failed, .. } => {
                (Method::POST, format!("/restart?includeTasks=true&onlyFailed={only_failed}"), None)
            }
            Action::Delete => (Method::DELETE, String::new(), None),
            Action::ResetOffsets => (Method::DELETE, "/offsets".into(), None),
            Action::SetOffsets(offsets) => (Method::PATCH, "/offsets".into(), Some(offsets.clone())),
            Action::Snapshot { tables, truncate, dismiss } => {
                let body = json!({"tables": tables, "truncate": truncate, "dismiss": dismiss});
                (Method::POST, "/snapshot".into(), Some(body))
            }
            Action::Dismiss => (Method::POST, "/dismiss".into(), None),
        }
    }
}

fn report(verb: &'static str, name: &str) -> Report {
    Report::new(format!("{}{} the connector {name}", verb[..1].to_uppercase(), &verb[1..])).with(verb, name)
}

/// A worker's refusal, which may quote the stored settings or the `given` ones.
async fn redacted<E: Env>(worker: &RestClient<E>, name: &str, given: &mut Value, refusal: Error) -> Error {
    if refusal.message.starts_with(NO_WORKER) {
        return refusal;
    }
    let mut redaction = Redaction::of(worker, name).await.unwrap_or_default();
    redaction.mask(worker, given).await;
    Error::new(refusal.kind, redaction.scrub(&refusal.message))
}

/// Plans to create a connector.
///
/// # Errors
/// It has no class, or a placeholder in place of a password.
pub fn create<E: Env>(worker: &RestClient<E>, connector: Connector) -> Result<Plan, Error> {
    let Connector { name, mut config, state } = connector;
    config.remove("name");
    if !config.contains_key("connector.class") {
        return Err(Error::invalid("set connector.class: `ottla connect plugins` lists the classes"));
    }
    if let Some((setting, _)) = config.iter().find(|(_, value)| **value == HIDDEN) {
        return Err(Error::invalid(format!("{setting} is {HIDDEN}: give the real value")));
    }
    let mut body = json!({"name": name, "config": config, "initial_state": state});
    let worker = worker.clone();
    Ok(Plan::new(format!("Connector:{name}"), async move {
        let created = worker.call(Method::POST, "/connectors", Some(&body)).await;
        match created {
            Ok(_) => Ok(report("created", &name)),
            Err(refusal) => Err(redacted(&worker, &name, &mut body["config"], refusal).await),
        }
    }))
}

fn has_started(status: Value) -> bool {
    let tasks = status["tasks"].as_array();
    tasks.is_some_and(|tasks| !tasks.is_empty() && tasks.iter().all(|task| task["state"] != "UNASSIGNED"))
}

/// Waits briefly until a new connector's tasks run or have failed.
pub async fn wait_for_tasks<E: Env>(worker: &RestClient<E>, name: &str) {
    let deadline = worker.env.now() + START_WITHIN;
    while worker.env.now() < deadline && !worker.get(&path(name, "/status")).await.is_ok_and(has_started) {
        worker.env.sleep(LOOK_EVERY).await;
    }
}

/// Plans to change the given settings of a connector. An empty value removes one.
pub fn update<E: Env>(worker: &RestClient<E>, connector: Connector) -> Plan {
    let Connector { name, mut config, .. } = connector;
    config.values_mut().filter(|value| **value == "").for_each(|value| *value = Value::Null);
    // Placeholders come from `ottla connect config`, and Kafka's worker would store them as they are.
    config.retain(|setting, value| setting != "name" && *value != HIDDEN);
    let mut body = Value::Object(config);
    let worker = worker.clone();
    Plan::new(format!("Connector:{name}"), async move {
        let updated = worker.call(Method::PATCH, &path(&name, "/config"), Some(&body)).await;
        match updated {
            Ok(_) => Ok(report("updated", &name)),
            Err(refusal) => Err(redacted(&worker, &name, &mut body, refusal).await),
        }
    })
}

/// `paused` or `stopped`, if a restart would leave the connector so.
async fn idle_state<E: Env>(worker: &RestClient<E>, name: &str, action: &Action) -> Option<String> {
    if !matches!(action, Action::Restart { .. }) {
        return None;
    }
    // A new connector has no status yet.
    let status = worker.get(&path(name, "/status")).await.ok()?;
    let state = status["connector"]["state"].as_str()?;
    matches!(state, "PAUSED" | "STOPPED").then(|| state.to_lowercase())
}

/// The settings on which a deletion rests, unless the principal may not read them.
async fn deleted_config<E: Env>(worker: &RestClient<E>, name: &str, action: &Action) -> Result<Value, Error> {
    if *action != Action::Delete {
        return Ok(Value::Null);
    }
    match worker.get(&path(name, "/config")).await {
        Err(error) if error.kind == ErrorKind::Denied => Ok(Value::Null),
        config => config,
    }
}

/// Plans an action. The report of a restart that leaves the connector paused or stopped says so, and has no step.
///
/// # Errors
/// The connector to delete cannot be found.
pub async fn control<E: Env>(worker: &RestClient<E>, name: &str, action: Action) -> Result<Plan, Error> {
    let config = deleted_config(worker, name, &action).await?;
    let idle = idle_state(worker, name, &action).await;
    let consequence = match (&action, idle) {
        (_, Some(state)) => Some(format!("the connector stays {state}, and copies nothing until it is resumed")),
        (Action::Pause | Action::Stop, _) => Some("its tasks copy nothing until it is resumed".into()),
        (Action::Resume, _) => Some("its tasks go on from their offsets".into()),
        (Action::Restart { .. }, _) => Some("its tasks start again from their offsets".into()),
        (Action::ResetOffsets, _) => Some("the connector starts from the beginning".into()),
        (Action::Delete, _) => Some(
            "its tasks stop, and its configuration is deleted. Its offsets stay, and so does a replication slot".into(),
        ),
        _ => None,
    };
    let is_irreversible = matches!(action, Action::Delete | Action::ResetOffsets | Action::SetOffsets(_));
    let worker = worker.clone();
    let name = name.to_owned();
    let mut plan = Plan::new(format!("Connector:{name}"), async move {
        if deleted_config(&worker, &name, &action).await? != config {
            return Err(Error::stale(format!("the connector {name} has got other settings")));
        }
        let idle = idle_state(&worker, &name, &action).await;
        let (method, rest, body) = action.request();
        worker.call(method, &path(&name, &rest), body.as_ref()).await?;
        Ok(match idle {
            Some(state) => {
                Report::new(format!("The connector {name} stays {state}: resume it to run its tasks"))
            }
            None => report(action.verb(), &name),
        })
    });
    plan.consequence = consequence;
    plan.is_irreversible = is_irreversible;
    Ok(plan)
}
