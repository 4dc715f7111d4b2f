//! `ottla mirror`: copies between any two Kafka clusters, by the file of MirrorMaker 2.

use std::{
    io::{Write, stdout},
    path::PathBuf,
};

use clap::Args;
use ottla_client::TokioEnv;
use ottla_core::env::{Env, Network, net::host_of};
use ottla_http::server::Server;
use ottla_mirror::{Config, FlowStatus, real::RealMirror};
use ottla_net::env::read_config_file;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::{
    Failure, Output, printable, private_file,
    service::Foreground,
    table,
    terminal::{note, print_json, print_result},
};

const DEFAULT_HTTP: &str = "127.0.0.1:9645";

#[derive(Args)]
pub(super) struct MirrorArguments {
    /// The properties file of MirrorMaker 2.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// A setting, as name=value. Overrides the file.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Runs only the flows into these clusters.
    #[arg(long, value_name = "NAME", num_args = 1.., value_delimiter = ',')]
    clusters: Vec<String>,
    /// Where to serve /metrics and /healthz, without authentication (default: 127.0.0.1:9645). Empty turns them off.
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,
    #[command(flatten)]
    decisions: Decisions,
    /// Checks the file and lists its flows, without connecting.
    #[arg(long)]
    check: bool,
    /// Shows the lag and problems of the running flows. Exits with an error if there is a problem.
    #[arg(long, conflicts_with = "check")]
    status: bool,
}

/// What an operator can decide about a topic that a flow reports.
#[derive(Args)]
pub(super) struct Decisions {
    /// Lets the stopped partitions of a source topic go on, although the source has lost, deleted or replaced records.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',')]
    resume: Vec<String>,
    /// Deletes the keys that the copy of a compacted source topic has and the source lacks, where the status names such keys.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',')]
    repair: Vec<String>,
}

impl Decisions {
    pub(super) fn settings(&self) -> Vec<(String, String)> {
        let all = [("ottla.resume.topics", &self.resume), ("ottla.repair.topics", &self.repair)];
        let given = all.into_iter().filter(|(_, topics)| !topics.is_empty());
        given.map(|(name, topics)| (name.into(), topics.join(","))).collect()
    }
}

impl MirrorArguments {
    fn config(&self) -> Result<Config, Failure> {
        let mut entries = private_file::read_properties(&self.file)?;
        for setting in &self.settings {
            let (name, value) = setting.split_once('=').ok_or("--set: write NAME=VALUE")?;
            entries.insert(name.trim().into(), value.into());
        }
        entries.extend(self.decisions.settings());
        let config = Config::read(&private_file::resolve_references(&self.file, entries)?, &read_config_file)
            .map_err(|why| format!("{}: {why}", self.file.display()))?;
        config
            .ignored
            .iter()
            .for_each(|key| note(format_args!("the setting {} has no effect", printable(key))));
        Ok(config)
    }
}

fn show(flows: &[FlowStatus], output: Output) -> Result<(), Failure> {
    let state = |flow: &FlowStatus| if flow.problems.is_empty() { "copying" } else { "stalled" };
    let row = |flow: &FlowStatus| {
        [
            flow.flow.clone(),
            state(flow).into(),
            flow.partitions.to_string(),
            table::number(flow.lag()),
            table::tenths(flow.seconds_behind()),
            table::tenths(flow.offsets_age_seconds),
        ]
    };
    let to_json = |flow: &FlowStatus| {
        let mut value = json!(flow);
        value["lag_records"] = json!(flow.lag());
        value["lag_seconds"] = json!(flow.seconds_behind());
        value
    };
    if output == Output::Json {
        print_json(flows.iter().map(to_json).collect())?;
    } else {
        table::print(
            ["FLOW", "STATE", "PARTITIONS", "LAG", "SECONDS", "OFFSETS-AGE"],
            flows.iter().map(row),
        )?;
        for flow in flows {
            flow.notes
                .iter()
                .try_for_each(|note| writeln!(stdout(), "{}: {}", flow.flow, printable(note)))?;
        }
    }
    let problems: Vec<_> = flows
        .iter()
        .flat_map(|flow| flow.problems.iter().map(|why| format!("{}: {why}", flow.flow)))
        .collect();
    if problems.is_empty() { Ok(()) } else { Err(problems.join("\n").into()) }
}

async fn serve_http(
    env: &TokioEnv,
    given: Option<&str>,
    mirror: &RealMirror,
    stopping: &CancellationToken,
) -> Result<(), Failure> {
    let address = given.unwrap_or(DEFAULT_HTTP);
    if address.is_empty() {
        return Ok(());
    }
    match (env.network().listen(address).await, given) {
        (Ok(listener), _) => {
            let host = host_of(address);
            mirror.serve_http(env, Server::new(host), listener, stopping.clone());
        }
        (Err(e), None) => tracing::warn!("no metrics on {address} ({e}): choose another address with --http"),
        (Err(e), Some(_)) => return Err(format!("--http {address}: {e}").into()),
    }
    Ok(())
}

pub(super) async fn main(
    env: TokioEnv,
    arguments: MirrorArguments,
    output: Output,
    log_format: Output,
) -> Result<(), Failure> {
    let mirror = RealMirror::new(&env, arguments.config()?, &arguments.clusters)?;
    let names: Vec<String> = mirror.own_status().into_iter().map(|status| status.flow).collect();
    if arguments.check {
        let text = format!("the file is valid: {}", names.join(", "));
        return print_result(output, text, json!({ "flows": names }));
    }
    if arguments.status {
        return show(&mirror.status().await, output);
    }
    let ((foreground, _levels), stopping) = (Foreground::start(log_format), CancellationToken::new());
    serve_http(&env, arguments.http.as_deref(), &mirror, &stopping).await?;
    let copy = async { Ok(mirror.run(&stopping).await?) };
    foreground.run(format!("ottla mirrors {}", names.join(", ")), &stopping, Box::pin(copy)).await
}
