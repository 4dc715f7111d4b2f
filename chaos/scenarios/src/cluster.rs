//! Clients of the simulated clusters, and waiting for them to succeed.

use std::{ops::Range, time::Duration};

use ottla_chaos_run::run::scenario::Control;
use ottla_client::{Client, ClientConfig, ClientError, ErrorCode, Security};
use ottla_core::env::Env;
use ottla_sim::SimEnv;

/// How long the system has to recover once the faults have ended, or to succeed in spite of them.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// A client on the node of `env`, of [`Control::brokers`] or of [`Control::peers`].
pub(crate) fn client_of(run: &Control, env: &SimEnv, cluster: Range<usize>) -> Client<SimEnv> {
    client_at(env, &run.bootstrap(cluster), Security::default())
}

pub(crate) fn client_at(env: &SimEnv, bootstrap: &str, security: Security) -> Client<SimEnv> {
    let config = ClientConfig { request_timeout: Duration::from_secs(3), ..ClientConfig::new(bootstrap) };
    Client::secured(env.clone(), config, security)
}

/// Whether the plan's `seconds` are not over. A workload that injects faults until [`Control::has_faults`] ends would keep it true.
pub(crate) fn is_under_load(run: &Control) -> bool {
    run.world().elapsed() < Duration::from_secs(run.plan().seconds)
}

/// Waits until the plan's cluster has had enough brokers at once for a topic with all its replicas.
pub(crate) async fn wait_for_brokers(run: &Control, admin: &Client<SimEnv>) -> Result<(), String> {
    insist(run.env(), "waiting for the brokers", || async {
        let cluster = admin.describe_topics(Some(&[])).await?;
        if cluster.brokers.len() < run.plan().replicas() { Err(ClientError::Timeout) } else { Ok(()) }
    })
    .await
}

/// Creates a topic in spite of faults: an attempt whose response was lost may have created it.
pub(crate) async fn create_topic(
    admin: &Client<SimEnv>,
    name: &str,
    (partitions, replicas): (i32, usize),
    configs: &[(&str, &str)],
) -> Result<(), String> {
    let configs = Vec::from_iter(configs.iter().map(|(name, value)| (name.to_string(), value.to_string())));
    let create = || admin.create_topic(name, partitions, replicas as i16, &configs);
    insist_once(admin.env(), &format!("creating {name}"), ErrorCode::TopicAlreadyExists, create).await
}

/// Does what [`insist`] does, for a change that fails with `repeated` if an earlier attempt has made it.
pub(crate) async fn insist_once<F: Future<Output = Result<(), ClientError>>>(
    env: &SimEnv,
    what: &str,
    repeated: ErrorCode,
    change: impl Fn() -> F,
) -> Result<(), String> {
    insist(env, what, || async {
        match change().await {
            Err(ClientError::Broker(code, _)) if code == repeated => Ok(()),
            result => result,
        }
    })
    .await
}

/// Repeats a call after any error, until it succeeds or [`PATIENCE`] runs out.
pub(crate) async fn insist<T, F: Future<Output = Result<T, ClientError>>>(
    env: &SimEnv,
    what: &str,
    mut call: impl FnMut() -> F,
) -> Result<T, String> {
    let deadline = env.now() + PATIENCE;
    loop {
        match call().await {
            Err(_) if env.now() < deadline => env.sleep(Duration::from_millis(200)).await,
            result => return result.map_err(|e| format!("STUCK: {what}: {e}")),
        }
    }
}

/// Repeats a check until it has a result. Its error says what is missing.
pub(crate) async fn eventually<T>(
    env: &SimEnv,
    mut check: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T, String> {
    let deadline = env.now() + PATIENCE;
    loop {
        match check().await {
            Err(_) if env.now() < deadline => env.sleep(Duration::from_secs(1)).await,
            result => return result.map_err(|why| format!("STUCK: {why}")),
        }
    }
}
