//! The workers' processes, and calls of their REST API.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_plan::Plan;
use ottla_chaos_run::run::scenario::Control;
use ottla_connect::{Plugins, Worker, WorkerConfig};
use ottla_core::env::{Env, until};
use ottla_http::{StatusCode, client::Endpoint, header};
use ottla_sim::SimEnv;
use parking_lot::Mutex;
use serde_json::Value as Json;
use tokio_util::sync::CancellationToken;

use crate::{Settings, cluster::is_under_load, features::Features};

/// A worker that has lost power never responds.
const TIMEOUT: Duration = Duration::from_secs(8);

#[derive(Clone)]
pub(super) struct Workers {
    pub(super) run: Control,
    /// The stop signal of each worker's latest process.
    stopping: Arc<Mutex<BTreeMap<usize, CancellationToken>>>,
}

pub(super) fn broker_settings(_: &Plan) -> Settings {
    [
        ("group.initial.rebalance.delay.ms", "0"),
        ("log.roll.ms", "10000"),
        ("log.cleaner.max.compaction.lag.ms", "10000"),
        ("log.cleaner.min.cleanable.ratio", "0.01"),
    ]
    .map(|(name, value)| (name, value.to_owned()))
    .into()
}

/// Runs a worker until it is told to stop.
pub(crate) async fn serve(
    env: &SimEnv,
    bootstrap: &str,
    listener: &str,
    plugins: Plugins,
    stopping: &CancellationToken,
) -> Result<(), String> {
    let settings = [
        ("bootstrap.servers", bootstrap),
        ("listeners", listener),
        ("ottla.connect.allow.anonymous", "true"),
        ("offset.storage.partitions", "4"),
        ("status.storage.partitions", "1"),
        ("key.converter.schemas.enable", "false"),
        ("value.converter.schemas.enable", "false"),
        ("session.timeout.ms", "2000"),
        ("request.timeout.ms", "3000"),
    ];
    let config = WorkerConfig::new(env, settings).expect("the settings are valid");
    let worker = Worker::new(env, config, plugins);
    worker.listen(stopping).await.map_err(|e| e.to_string())?;
    worker.run(stopping).await.map_err(|e| e.to_string())
}

pub(crate) async fn call(
    env: &SimEnv,
    url: &str,
    method: &str,
    path: &str,
    body: &Json,
) -> Result<(StatusCode, Json), String> {
    let endpoint = Endpoint::new(&format!("{url}{path}"), &Default::default(), &|_| Ok(Vec::new()))?;
    let mut request = endpoint.request(method.parse().expect("the method is valid"), body.to_string());
    request.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    let response =
        until(env.sleep(TIMEOUT), endpoint.send(env, request)).await.ok_or("no worker responds")??;
    Ok((response.status(), serde_json::from_slice(response.body()).unwrap_or_default()))
}

impl Workers {
    pub(super) fn start(
        run: &Control,
        plugins: impl Fn(&SimEnv) -> Plugins + Clone + Send + Sync + 'static,
    ) -> Workers {
        let workers = Workers { run: run.clone(), stopping: Arc::default() };
        for node in run.processes() {
            let (workers, plugins) = (workers.clone(), plugins.clone());
            run.start(node, move |env| workers.clone().work(node, plugins(&env), env));
        }
        workers
    }

    async fn work(self, node: usize, plugins: Plugins, env: SimEnv) -> Result<(), String> {
        let (bootstrap, listener) = (self.run.bootstrap(self.run.brokers()), self.url(node));
        let stopping = CancellationToken::new();
        self.stopping.lock().insert(node, stopping.clone());
        serve(&env, &bootstrap, &listener, plugins, &stopping).await
    }

    fn url(&self, node: usize) -> String {
        format!("http://{}:8083", self.run.plan().host(node))
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        self.run.env().random_u64() % end
    }

    /// The node of a random worker.
    pub(super) fn any(&self) -> usize {
        self.run.processes().start + self.below(self.run.processes().len() as u64) as usize
    }

    /// Waits for a random time, and returns whether the plan's load still lasts.
    pub(super) async fn pause(&self, most_ms: u64) -> bool {
        let left = Duration::from_secs(self.run.plan().seconds).saturating_sub(self.run.world().elapsed());
        self.run.world().sleep(Duration::from_millis(self.below(most_ms)).min(left)).await;
        is_under_load(&self.run)
    }

    /// With the feature `stops`, stops a worker now and then, as a signal does. Its supervisor starts it again.
    pub(super) async fn stop_some(&self) {
        while self.run.plan().is_on("stops") && self.pause(10_000).await {
            let node = self.any();
            self.stopping.lock().get(&node).into_iter().for_each(CancellationToken::cancel);
            self.run.note(&self.run.plan().host(node), format_args!("is told to stop"));
            self.run.count("stops", 1);
        }
    }

    /// Sends a request to any worker.
    pub(super) async fn call(&self, method: &str, path: &str, body: Json) -> Result<Json, String> {
        let (env, node) = (self.run.env(), self.any());
        let (status, reply) = call(env, &self.url(node), method, path, &body).await?;
        let host = self.run.plan().host(node);
        if status == 409 {
            self.run.fail(format!("CONNECT-4: {host} responds to {method} {path} with 409: {reply}"));
        }
        if method != "GET" {
            let tasks =
                body["tasks.max"].as_u64().map_or(String::new(), |tasks| format!(" with {tasks} tasks"));
            self.run.note(&host, format_args!("responds to {method} {path}{tasks}: {status}"));
            self.run.count("requests", status.is_success().into());
        }
        if status.is_success() { Ok(reply) } else { Err(format!("{method} {path}: {reply}")) }
    }
}
