//! The commands that change a connector.

use std::{
    io::{Write, stdout},
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use ottla_client::Env;
use serde_json::{Map, Value as Json, json};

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

fn read_json(file: &Path) -> Result<Json, Failure> {
    Ok(serde_json::from_str(&private_file::read_text(file)?)
        .map_err(|e| format!("{}: {e}", file.display()))?)
}

impl Settings {
    /// A JSON file has the settings, or the body of `POST /connectors`.
    fn read(self) -> Result<(String, Map<String, Json>), Failure> {
        let mut given = match &self.file {
            Some(file) if private_file::read_text(file)?.trim_start().starts_with('{') => read_json(file)?,
            Some(file) => json!(private_file::read_properties(file)?),
            None => json!({}),
        };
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
        Ok((name, config))
    }
}

fn done(name: &str, what: &str, output: Output) -> Result<(), Failure> {
    Ok(match output {
        Output::Text => writeln!(stdout(), "{what} {}", printable(name)),
        Output::Json => writeln!(stdout(), "{}", json!({"connector": name, "done": what})),
    }?)
}

pub(super) async fn create(api: &Api, settings: Settings, output: Output) -> Result<(), Failure> {
    let (name, config) = settings.read()?;
    if !config.contains_key("connector.class") {
        return Err("set connector.class: `ottla connect plugins` lists the classes".into());
    }
    api.call("POST", "/connectors", Some(&json!({"name": name, "config": config}))).await?;
    if output == Output::Text {
        done(&name, "created", output)?;
    }
    let has_started = |status: Json| {
        status["tasks"]
            .as_array()
            .is_some_and(|tasks| !tasks.is_empty() && tasks.iter().all(|task| task["state"] != "UNASSIGNED"))
    };
    let deadline = api.env.now() + START_WITHIN;
    while api.env.now() < deadline && !api.get(&path(&name, "/status")).await.is_ok_and(has_started) {
        api.env.sleep(LOOK_EVERY).await;
    }
    show::status(api, Some(&name), output).await.map_err(|e| {
        format!("{e}\nThe connector exists and keeps trying: change it with `ottla connect update`").into()
    })
}

pub(super) async fn update(api: &Api, settings: Settings, output: Output) -> Result<(), Failure> {
    let (name, mut config) = settings.read()?;
    config.values_mut().filter(|value| **value == "").for_each(|value| *value = Json::Null);
    api.call("PATCH", &path(&name, "/config"), Some(&config.into())).await?;
    done(&name, "updated", output)
}

pub(super) async fn set_offsets(api: &Api, name: &str, file: &Path, output: Output) -> Result<(), Failure> {
    api.call("PATCH", &path(name, "/offsets"), Some(&read_json(file)?)).await?;
    done(name, "set the offsets of", output)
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
