//! `ottla test`: a temporary cluster for one test, with faults on cue.

mod ending;
pub(super) mod node;

use std::{
    collections::BTreeMap,
    io::{Write, stdout},
    path::Path,
    process::ExitCode,
};

use clap::Args;
use futures_util::future::{Either, select};
use ottla_core::config::BrokerConfig;
use ottla_net::env::TokioEnv;
use ottla_testing::{Cluster, Control, Options};
use serde::Serialize;

use self::ending::Ending;
use super::{
    EXIT_USAGE, Output, printable, registry, report,
    service::{abort_on_panic, raise_descriptor_limit},
    terminal::note,
};

/// A fault was still waiting, or had failed, when the cluster ended.
const EXIT_FAULT_NOT_APPLIED: u8 = 3;
/// With `--chaos`, no random fault had hit anything when the cluster ended.
const EXIT_NO_CHAOS: u8 = 4;

#[derive(Args)]
pub(super) struct TestArguments {
    /// Number of nodes, from 1 to 5. Each is both a broker and a controller.
    #[arg(long, default_value_t = 1, value_name = "N", allow_negative_numbers = true)]
    nodes: i64,
    /// A setting for every node, as name=value.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Applies random faults, which this number chooses, and prints each to standard error.
    #[arg(long, value_name = "SEED")]
    chaos: Option<u64>,
    /// The clients' port of node 1. Further nodes take the next ports (default: free ports).
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=65_531))]
    port: Option<u16>,
    /// The schema registry's port (default: a free port).
    #[arg(long, value_name = "PORT")]
    registry_port: Option<u16>,
}

/// The line on standard output.
#[derive(Serialize)]
struct Addresses<'a> {
    bootstrap: String,
    registry: &'a str,
    control: String,
    directory: &'a Path,
}

/// Why the cluster did not get as far as printing its addresses.
enum NotStarted {
    Refused(String),
    Failed(String),
}

pub(super) fn main(arguments: &TestArguments, output: Output) -> ExitCode {
    // After the abort the janitor cleans up.
    abort_on_panic();
    raise_descriptor_limit();
    let (why, code) = match TokioEnv::run(1, async |env| run(&env, arguments).await) {
        Ok(code) => return code,
        Err(NotStarted::Refused(why)) => (why, ExitCode::from(EXIT_USAGE)),
        Err(NotStarted::Failed(why)) => (why, ExitCode::FAILURE),
    };
    report(output, &why);
    code
}

/// The janitor's `main`.
pub(super) fn janitor(directory: &Path) -> ExitCode {
    ottla_net::platform::name_process("ottla-janitor");
    match ottla_testing::run_janitor(directory) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            say(&why);
            ExitCode::FAILURE
        }
    }
}

async fn run(env: &TokioEnv, arguments: &TestArguments) -> Result<ExitCode, NotStarted> {
    let options = Options::new(arguments.nodes, &arguments.settings).map_err(NotStarted::Refused)?;
    check_settings(&arguments.settings).map_err(NotStarted::Refused)?;
    let ending = Ending::watch().map_err(|e| NotStarted::Failed(format!("cannot watch for the end: {e}")))?;
    let cluster =
        Cluster::create(env, options.with_first_port(arguments.port)).map_err(NotStarted::Failed)?;

    let outcome = match select(Box::pin(start(env, &cluster, arguments)), Box::pin(ending.wait(env))).await {
        Either::Left((Ok((control, _registry)), ending)) => {
            Ok((ending.await, control.has_applied_chaos(), control.finish()))
        }
        Either::Left((Err(why), _)) => Err(why),
        Either::Right((cause, _)) => Ok((cause, false, Vec::new())),
    };
    // Clean up before writing anything: standard error may be a full pipe.
    let failures = cluster.end();
    failures.iter().for_each(|failure| say(failure));
    let (cause, has_applied_chaos, faults) = outcome?;
    let lacks_chaos = arguments.chaos.is_some() && !has_applied_chaos;
    if lacks_chaos {
        say(
            "--chaos has injected no fault: let the test run for some seconds, or share the cluster among tests",
        );
    }
    faults.iter().for_each(|fault| say(fault));
    say(&format!("{cause}: the cluster has ended"));
    Ok(if !failures.is_empty() {
        ExitCode::FAILURE
    } else if !faults.is_empty() {
        ExitCode::from(EXIT_FAULT_NOT_APPLIED)
    } else if lacks_chaos {
        ExitCode::from(EXIT_NO_CHAOS)
    } else {
        ExitCode::SUCCESS
    })
}

/// Starts everything and prints the addresses. The registry runs until the second value is dropped.
async fn start(
    env: &TokioEnv,
    cluster: &Cluster,
    arguments: &TestArguments,
) -> Result<(Control, impl Sized + use<>), NotStarted> {
    let mut settings = arguments.settings.clone();
    settings.push(format!(
        "{}=http://127.0.0.1:{}",
        registry::LISTENERS,
        arguments.registry_port.unwrap_or(0)
    ));
    let registry = registry::local::start(&cluster.service_client(), &BTreeMap::new(), &settings, None)
        .await
        .map_err(NotStarted::Refused)?
        .ok_or_else(|| {
            NotStarted::Failed("the schema registry cannot listen: check --registry-port".to_owned())
        })?;
    cluster.start_all().await.map_err(|e| {
        if e.is_refusal { NotStarted::Refused(e.message) } else { NotStarted::Failed(e.message) }
    })?;
    let control = Control::start(env, cluster.clone(), arguments.chaos).await.map_err(NotStarted::Failed)?;
    let addresses = Addresses {
        bootstrap: cluster.bootstrap(),
        registry: &registry.urls,
        control: control.url(),
        directory: cluster.directory(),
    };
    let line = serde_json::to_string(&addresses).expect("the directory's path is UTF-8");
    writeln!(stdout(), "{line}")
        .map_err(|e| NotStarted::Failed(format!("cannot print the cluster's addresses: {e}")))?;
    Ok((control, registry))
}

/// Finds the mistakes that need no node. A node would only warn of a setting without effect, in a log that nobody reads.
fn check_settings(settings: &[String]) -> Result<(), String> {
    let mut config = BrokerConfig::default();
    for setting in settings {
        let (name, value) =
            setting.split_once('=').ok_or_else(|| format!("--set {setting}: expected name=value"))?;
        config.set(name.trim(), value).map_err(|e| format!("--set {e}"))?;
    }
    let ignored: Vec<&str> = config.ignored().collect();
    if ignored.is_empty() {
        return Ok(());
    }
    Err(format!("--set {}: this has no effect in Ottla: remove it", ignored.join(", ")))
}

fn say(message: &str) {
    note(format_args!("ottla test: {}", message.lines().map(printable).collect::<Vec<_>>().join("\n")));
}
