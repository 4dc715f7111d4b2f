//! The commands that change a connector.

use std::path::{Path, PathBuf};

use clap::Args;
use ottla_admin::connectors::{self, Action, Connector};
use ottla_core::config::{decode_properties, decode_text};
use serde_json::{Value as Json, json};

use super::{api::Api, show};
use crate::cli::{Failure, Output, consent::apply, printable, private_file, terminal};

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

/// Reads JSON or properties. The file may be a pipe, which can be read only once.
pub(super) fn read_file(file: &Path) -> Result<Json, Failure> {
    let text = private_file::read_with(file, |bytes| {
        if bytes.trim_ascii_start().starts_with(b"{") { decode_text(bytes) } else { decode_properties(bytes) }
    })?;
    Ok(connectors::parse(&text).map_err(|why| format!("{}: {why}", file.display()))?)
}

impl Settings {
    fn read(self) -> Result<Connector, Failure> {
        let given = self.file.as_deref().map_or(Ok(json!({})), read_file)?;
        let (name, first) = match self.name {
            Some(first) if first.contains('=') => {
                (first.strip_prefix("name=").map(String::from), Some(first))
            }
            name => (name, None),
        };
        let mut connector = Connector::new(name, given)?;
        for setting in first.iter().chain(&self.settings) {
            let (name, value) = setting.split_once('=').ok_or("write each setting as NAME=VALUE")?;
            connector.config.insert(name.trim().into(), value.into());
        }
        Ok(connector)
    }
}

fn done(name: &str, what: &str, output: Output) -> Result<(), Failure> {
    let text = format!("{what} {}", printable(name));
    terminal::print_result(output, text, json!({"connector": name, "done": what}))
}

pub(super) async fn create(api: &Api, settings: Settings, output: Output) -> Result<(), Failure> {
    let connector = settings.read()?;
    let name = connector.name.clone();
    let starts_running = connector.starts_running();
    apply(connectors::create(api, connector)?, false, output).await?;
    if output == Output::Text {
        done(&name, "created", output)?;
    }
    if starts_running {
        connectors::wait_for_tasks(api, &name).await;
    }
    show::status(api, Some(&name), output).await.map_err(|e| {
        format!("{e}\nThe connector exists and keeps trying: change it with `ottla connect update`").into()
    })
}

pub(super) async fn update(api: &Api, settings: Settings, output: Output) -> Result<(), Failure> {
    let connector = settings.read()?;
    let name = connector.name.clone();
    apply(connectors::update(api, connector), false, output).await?;
    done(&name, "updated", output)
}

pub(super) async fn act(api: &Api, name: &str, action: Action, output: Output) -> Result<(), Failure> {
    let verb = action.verb();
    let report = apply(connectors::control(api, name, action).await?, false, output).await?;
    if report.steps.is_empty() {
        terminal::note(printable(&report.summary));
    }
    done(name, verb, output)
}
