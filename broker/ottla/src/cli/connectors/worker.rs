//! Runs a worker with all built-in connectors.

use std::{
    collections::BTreeMap,
    io::{Write, stdout},
};

use ottla_client::TokioEnv;
use ottla_connect::{
    WorkerConfig,
    real::{RealWorker, standard_plugins},
};
use tokio_util::sync::CancellationToken;

use super::ConnectArguments;
use crate::cli::{Failure, Output, private_file, service::Foreground};

const SERVERS: &str = "bootstrap.servers";
/// The most threads for tasks.
const CORES_MAX: usize = 8;

/// A file that names its cluster gets no credentials from the default profile. `-b` overrides its addresses.
fn settings(arguments: &ConnectArguments) -> Result<BTreeMap<String, String>, Failure> {
    let read = |file: &std::path::Path| {
        private_file::read_properties(file).map_err(|why| {
            if file.exists() { why } else { format!("{why}. See `ottla connect --help` for the commands") }
        })
    };
    let (mut own, connect) =
        (arguments.file.as_deref().map(read).transpose()?.unwrap_or_default(), &arguments.connect);
    for setting in &arguments.settings {
        let (name, value) = setting.split_once('=').ok_or("--set: write NAME=VALUE")?;
        own.insert(name.trim().into(), value.into());
    }
    let names_cluster = own.contains_key(SERVERS) && !connect.has_given_address;
    let mut all = connect.properties.clone();
    all.retain(|name, _| {
        (!names_cluster || connect.has_given_properties)
            && ["security.", "ssl.", "sasl."].iter().any(|prefix| name.starts_with(prefix))
    });
    all.extend(arguments.url.as_deref().map(|url| ("listeners".into(), super::api::with_scheme(url))));
    all.extend(own);
    all.extend((!names_cluster).then(|| (SERVERS.into(), connect.bootstrap.clone())));
    Ok(all)
}

async fn run(
    env: &TokioEnv,
    arguments: &ConnectArguments,
    foreground: &Foreground,
    change_levels: impl Fn(&str) + Send + Sync + 'static,
) -> Result<(), Failure> {
    let settings = settings(arguments)?;
    let config = WorkerConfig::new(env, &settings)?;
    config.ignored().iter().for_each(|name| tracing::warn!("the setting {name} has no effect"));
    if let Some(root) = config.file_roots().iter().find(|root| !root.is_dir()) {
        return Err(format!("ottla.connect.file.roots: {} is not a directory", root.display()).into());
    }
    let mut plugins = standard_plugins(env, &config);
    ottla_connect_postgres::real::register(&mut plugins, env);
    ottla_connect_schemas::real::register(&mut plugins, env);
    ottla_connect_schemas::real::register_s3_sink(&mut plugins, env, &config);
    let worker = RealWorker::new(env, config, plugins);
    let stopping = CancellationToken::new();
    worker.check()?;
    if arguments.check {
        return Ok(writeln!(stdout(), "the settings are valid")?);
    }
    worker.on_log_levels(change_levels);
    let urls = worker.listen(&stopping).await?.join(", ");
    let announcement = format!("ottla runs connectors for {}, REST API on {urls}", settings[SERVERS]);
    foreground.run(announcement, &stopping, Box::pin(async { Ok(worker.run(&stopping).await?) })).await
}

pub(super) fn main(arguments: &ConnectArguments, log_format: Output) -> Result<(), Failure> {
    let (foreground, levels) = Foreground::start(log_format);
    // One more thread serves the REST API and sends the heartbeats.
    let cores = 1 + std::thread::available_parallelism().map_or(1, usize::from).min(CORES_MAX);
    TokioEnv::run(cores, async |env| run(&env, arguments, &foreground, levels.change).await)
}
