//! The commands that change a connector.

use std::{
    io::{Write, stdout},
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use ottla_client::Env;
use ottla_core::config::{decode_properties, decode_text, parse_properties};
use serde_json::{Map, Value as Json, json};

use super::redaction::{HIDDEN, Redaction};
use super::{
    api::{Api, path},
    show,
};
use crate::cli::{Failure, Output, printable, private_file};

const LOOK_EVERY: Duration = Duration::from_millis(100);
const START_WITHIN: Duration = Duration::from_secs(15);

#[derive(Args)]
pub(super) struct Settings {
    /// The connector's name. With --file, it may be left to the file.
    #[arg(required_unless_present = "file")]
    name: Option<String>,
    /// Its settings, such as connector.class=FileStreamSource. They override the file.
    #[arg(value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// A properties or JSON file with settings, which keeps passwords off the command line.
    #[arg(long, short = 'f')]
    file: Option<PathBuf>,
}

#[derive(Args)]
pub(super) struct Snapshot {
    /// The connector.
    name: String,
    /// The tables, as SCHEMA.TABLE or TABLE (default: all). Without any, it also lets the source go on after a loss of changes.
    #[arg(value_name = "TABLE")]
    tables: Vec<String>,
    /// Sends a truncate event first, so that copies lose the rows that no longer exist.
    /// Each topic must have one partition.
    #[arg(long)]
    truncate: bool,
    /// Takes no snapshot, and only clears the status's warnings about what has happened to the tables.
    #[arg(long, conflicts_with = "truncate")]
    dismiss: bool,
}

struct Request {
    name: String,
    config: Map<String, Json>,
    state: Option<Json>,
}

/// Reads JSON or properties. The file may be a pipe, which can be read only once.
fn read_file(file: &Path) -> Result<Json, Failure> {
    let text = private_file::read_with(file, |bytes| {
        if bytes.trim_ascii_start().starts_with(b"{") { decode_text(bytes) } else { decode_properties(bytes) }
    })?;
    let parsed = match text.trim_start().starts_with('{') {
        true => text.parse().map_err(|e: serde_json::Error| e.to_string()),
        false => {
            parse_properties(&text).map(Json::from_iter).map_err(|line| format!("line {line} is malformed"))
        }
    };
    Ok(parsed.map_err(|why| format!("{}: {why}", file.display()))?)
}

impl Settings {
    /// A JSON file has the settings, or the body of `POST /connectors` with its initial state.
    fn read(self) -> Result<Request, Failure> {
        let mut given = self.file.as_deref().map_or(Ok(json!({})), read_file)?;
        let state = given.get("config").and(given.get("initial_state")).cloned();
        let (name, first) = if self.name.as_ref().is_some_and(|name| name.contains('=')) {
            (None, self.name)
        } else {
            (self.name, None)
        };
        let name = name
            .or(given["name"].as_str().or(given["config"]["name"].as_str()).map(String::from))
            .ok_or("give the connector a name, before its settings")?;
        let mut config: Map<String, Json> =
            serde_json::from_value(if given["config"].is_object() { given["config"].take() } else { given })?;
        for setting in first.iter().chain(&self.settings) {
            let (name, value) = setting.split_once('=').ok_or("write each setting as NAME=VALUE")?;
            config.insert(name.trim().into(), value.into());
        }
        config.remove("name");
        Ok(Request { name, config, state })
    }
}

fn done(name: &str, what: &str, output: Output) -> Result<(), Failure> {
    Ok(match output {
        Output::Text => writeln!(stdout(), "{what} {}", printable(name)),
        Output::Json => writeln!(stdout(), "{}", json!({"connector": name, "done": what})),
    }?)
}

/// A worker's refusal, which may quote the stored settings or the `given` ones.
async fn redacted(api: &Api, name: &str, given: &mut Json, refusal: String) -> Failure {
    if refusal.starts_with(super::api::NO_WORKER) {
        return refusal.into();
    }
    let mut redaction = Redaction::of(api, name).await.unwrap_or_default();
    redaction.mask(api, given).await;
    redaction.scrub(&refusal).into()
}

pub(super) async fn create(api: &Api, settings: Settings, output: Output) -> Result<(), Failure> {
    let Request { name, config, state } = settings.read()?;
    if !config.contains_key("connector.class") {
        return Err("set connector.class: `ottla connect plugins` lists the classes".into());
    }
    if let Some((setting, _)) = config.iter().find(|(_, value)| **value == HIDDEN) {
        return Err(format!("{setting} is {HIDDEN}: give the real value").into());
    }
    let mut body = json!({"name": name, "config": config, "initial_state": state});
    if let Err(e) = api.call("POST", "/connectors", Some(&body)).await {
        return Err(redacted(api, &name, &mut body["config"], e.to_string()).await);
    }
    if output == Output::Text {
        done(&name, "created", output)?;
    }
    let has_started = |status: Json| {
        status["tasks"]
            .as_array()
            .is_some_and(|tasks| !tasks.is_empty() && tasks.iter().all(|task| task["state"] != "UNASSIGNED"))
    };
    let is_running =
        state.as_ref().and_then(Json::as_str).is_none_or(|state| state.eq_ignore_ascii_case("running"));
    let deadline = api.env.now() + if is_running { START_WITHIN } else { Duration::ZERO };
    while api.env.now() < deadline && !api.get(&path(&name, "/status")).await.is_ok_and(has_started) {
        api.env.sleep(LOOK_EVERY).await;
    }
    show::status(api, Some(&name), output).await.map_err(|e| {
        format!("{e}\nThe connector exists and keeps trying: change it with `ottla connect update`").into()
    })
}

pub(super) async fn update(api: &Api, settings: Settings, output: Output) -> Result<(), Failure> {
    let Request { name, mut config, .. } = settings.read()?;
    config.values_mut().filter(|value| **value == "").for_each(|value| *value = Json::Null);
    // These come from `ottla connect config`, and Kafka's worker would store them as they are.
    config.retain(|_, value| *value != HIDDEN);
    let mut body = config.into();
    if let Err(e) = api.call("PATCH", &path(&name, "/config"), Some(&body)).await {
        return Err(redacted(api, &name, &mut body, e.to_string()).await);
    }
    done(&name, "updated", output)
}

pub(super) async fn set_offsets(api: &Api, name: &str, file: &Path, output: Output) -> Result<(), Failure> {
    api.call("PATCH", &path(name, "/offsets"), Some(&read_file(file)?)).await?;
    done(name, "set the offsets of", output)
}

pub(super) async fn snapshot(api: &Api, request: Snapshot, output: Output) -> Result<(), Failure> {
    let Snapshot { name, tables, truncate, dismiss } = request;
    let body = json!({"tables": tables, "truncate": truncate, "dismiss": dismiss});
    api.call("POST", &path(&name, "/snapshot"), Some(&body)).await?;
    done(&name, if dismiss { "dismissed the warnings of" } else { "requested a snapshot from" }, output)
}

/// Makes a request without a body.
pub(super) async fn act(
    api: &Api,
    name: &str,
    (method, rest): (&str, &str),
    what: &str,
    output: Output,
) -> Result<(), Failure> {
    api.call(method, &path(name, rest), None).await?;
    done(name, what, output)
}
