//! `ottla connect`: runs a worker, or manages the connectors of Ottla's workers or Kafka's.

mod api;
mod change;
mod java_worker;
mod show;
mod verify;
mod worker;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use ottla_admin::connectors::Action;
use ottla_client::TokioEnv;

use self::{api::Api, change::Settings};
use super::{Connect, Failure, Output};

pub(super) const DEFAULT_URL: &str = "http://127.0.0.1:8083";

#[derive(Args)]
pub(super) struct ConnectArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// The URL of a worker (default: connect.url of the profile, or http://127.0.0.1:8083). A worker without `listeners` serves it.
    #[arg(long, global = true, env = "OTTLA_CONNECT", hide_env_values = true)]
    url: Option<String>,
    /// The worker's properties file, such as Kafka's connect-distributed.properties.
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// A setting of the worker, as name=value. Overrides the file.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Checks the worker's settings, without connecting.
    #[arg(long)]
    check: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Creates a connector, and waits briefly for its tasks to start.
    Create(Settings),
    /// Changes settings of a connector. NAME= without a value removes one.
    Update(Settings),
    /// Lists the connectors and their states.
    List,
    /// Shows the tasks of a connector, or of all, with their problems, and when each copy was last found
    /// equal. Exits with an error if a task has failed or a copy differs.
    Status {
        /// The connector.
        name: Option<String>,
    },
    /// Shows the settings of a connector, without its passwords.
    Config(Name),
    /// Pauses the tasks of a connector.
    Pause(Name),
    /// Resumes a connector that is paused or stopped.
    Resume(Name),
    /// Removes the tasks of a connector, so that its offsets can be changed.
    Stop(Name),
    /// Restarts the tasks of a connector now.
    Restart {
        /// The connector.
        name: String,
        /// Only this task.
        #[arg(long)]
        task: Option<u32>,
        /// Only the tasks that have failed.
        #[arg(long, conflicts_with = "task")]
        failed: bool,
    },
    /// Deletes a connector. Its offsets stay, and so does a replication slot.
    Delete(Name),
    /// Shows the offsets of a connector, or changes those of a stopped one.
    Offsets {
        /// The connector.
        name: String,
        /// Removes all offsets, so that the connector starts from the beginning.
        #[arg(long)]
        reset: bool,
        /// Sets the offsets in this file, which has the form of `-o json`.
        #[arg(long, value_name = "FILE", conflicts_with = "reset")]
        from: Option<PathBuf>,
    },
    /// Has a PostgreSQL source send the rows of tables again, beside their changes. It adds a table that it does not capture yet.
    Snapshot {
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
    },
    /// Compares the tables of a PostgreSQL source with a sink's copies, and names the rows that differ. Exits with an error
    /// unless all are equal.
    Verify(verify::Tables),
    /// Corrects just the rows of a sink's copies that differ from the tables of a PostgreSQL source. The
    /// source must be running.
    Repair {
        #[command(flatten)]
        tables: verify::Tables,
        /// Also deletes the rows that only a copy has.
        #[arg(long)]
        delete: bool,
    },
    /// Accepts a sink's target as it is: ends its stops and warnings, and restarts its failed tasks.
    Dismiss(Name),
    /// Writes the settings with which Kafka's own Connect worker runs Java connectors on this cluster.
    JavaWorker(java_worker::JavaWorker),
    /// Lists the classes of connectors, converters and transforms, or the settings of one.
    Plugins {
        /// The class.
        class: Option<String>,
    },
}

#[derive(Args)]
struct Name {
    /// The connector.
    name: String,
}

async fn manage(api: &Api, command: Command, output: Output) -> Result<(), Failure> {
    let (name, action) = match command {
        Command::Pause(Name { name }) => (name, Action::Pause),
        Command::Resume(Name { name }) => (name, Action::Resume),
        Command::Stop(Name { name }) => (name, Action::Stop),
        Command::Delete(Name { name }) => (name, Action::Delete),
        Command::Dismiss(Name { name }) => (name, Action::Dismiss),
        Command::Restart { name, task, failed } => (name, Action::Restart { task, only_failed: failed }),
        Command::Snapshot { name, tables, truncate, dismiss } => {
            (name, Action::Snapshot { tables, truncate, dismiss })
        }
        Command::Offsets { name, reset: true, .. } => (name, Action::ResetOffsets),
        Command::Offsets { name, from: Some(file), .. } => {
            (name, Action::SetOffsets(change::read_file(&file)?))
        }
        Command::Offsets { name, .. } => return show::offsets(api, &name, output).await,
        Command::Create(settings) => return change::create(api, settings, output).await,
        Command::Update(settings) => return change::update(api, settings, output).await,
        Command::List => return show::list(api, output).await,
        Command::Status { name } => return show::status(api, name.as_deref(), output).await,
        Command::Config(Name { name }) => return show::config(api, &name, output).await,
        Command::Plugins { class } => return show::plugins(api, class.as_deref(), output).await,
        Command::Verify(tables) => return verify::run(api, &tables, verify::Mode::Verify, output).await,
        Command::Repair { tables, delete } => {
            return verify::run(api, &tables, verify::Mode::Repair { deletes: delete }, output).await;
        }
        Command::JavaWorker(_) => unreachable!("it needs no worker"),
    };
    change::act(api, &name, action, output).await
}

pub(super) fn main(
    mut arguments: ConnectArguments,
    output: Output,
    log_format: Output,
) -> Result<(), Failure> {
    arguments.url.take_if(|url| url.is_empty());
    match arguments.command.take() {
        None => worker::main(&arguments, log_format),
        Some(_) if arguments.file.is_some() || !arguments.settings.is_empty() || arguments.check => {
            Err("a file, --set and --check are for running a worker, without a command".into())
        }
        Some(Command::JavaWorker(worker)) => {
            TokioEnv::run(1, async |env| java_worker::write(&env, &arguments.connect, &worker, output).await)
        }
        Some(command) => {
            TokioEnv::run(1, async |env| manage(&api::open(env, &arguments)?, command, output).await)
        }
    }
}
