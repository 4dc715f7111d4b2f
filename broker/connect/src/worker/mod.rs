//! One worker: its stores, and the loops that make its tasks follow the configuration topic.

mod config;
mod java_workers;
mod listeners;
mod loggers;
mod membership;
mod placement;
mod publisher;
mod scheduler;
mod topic_watch;

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::future::{join, join4};
use ottla_base::env::{Env, until};
use ottla_client::{
    Client,
    table::{Table, TableConfig},
};
use ottla_security::tls::Reloader;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

pub use self::config::WorkerConfig;
use self::{loggers::Loggers, membership::Share, scheduler::Scheduler};
use crate::store::notes::Notes;
use crate::{
    Config, Connector, Plugins, Result,
    common_settings::{CLASS, TASKS_MAX, converter_of},
    secrets::Secrets,
    store::{
        configs::{BARRIER, Configs, Entry, Target},
        offsets::OffsetStore,
        status::{StatusStore, Unit},
        topics,
    },
    tasks::Report,
};

const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How long a worker that stops waits for the cluster.
const LEAVE_WITHIN: Duration = Duration::from_secs(3);

/// A worker. Those with the same `group.id` and topics share their connectors.
pub struct Worker<E: Env> {
    pub(crate) env: E,
    pub(crate) config: WorkerConfig,
    pub(crate) plugins: Plugins,
    pub(crate) client: Client<E>,
    pub(crate) configs: Table<Configs, E>,
    pub(crate) statuses: Arc<StatusStore<E>>,
    /// By topic.
    offsets: Mutex<BTreeMap<String, Arc<OffsetStore<E>>>>,
    id: OnceLock<String>,
    share: Mutex<Share>,
    /// What this worker runs.
    pub(crate) reports: Mutex<BTreeMap<Unit, Arc<Report>>>,
    /// Wakes the scheduler.
    pub(crate) changed: Notify,
    /// Wakes the publisher.
    reported: Arc<Notify>,
    pub(crate) loggers: Loggers,
    /// The last failure of each loop that is failing.
    pub(crate) problems: Mutex<BTreeMap<&'static str, String>>,
    pub(crate) started: CancellationToken,
    /// It is known once the worker has started.
    pub(crate) cluster_id: OnceLock<String>,
}

impl<E: Env> Worker<E> {
    /// Creates a worker. Call [`listen`](Self::listen), and then [`run`](Self::run).
    pub fn new(env: &E, config: WorkerConfig, plugins: Plugins) -> Arc<Worker<E>> {
        let (client, mut table) = (config.client(env), TableConfig::new(config.topic("config")));
        (table.transactional_id, table.barrier_key) =
            (format!("connect-cluster-{}", config.group()), BARRIER.into());
        Arc::new(Worker {
            env: env.clone(),
            configs: Table::new(client.clone(), table),
            statuses: StatusStore::new(&client, config.topic("status")).into(),
            config,
            plugins,
            client,
            offsets: Mutex::default(),
            id: OnceLock::new(),
            share: Mutex::default(),
            reports: Mutex::default(),
            changed: Notify::new(),
            reported: Arc::default(),
            loggers: Loggers::default(),
            problems: Mutex::default(),
            started: CancellationToken::new(),
            cluster_id: OnceLock::new(),
        })
    }

    /// Sets what applies the log levels of `/admin/loggers`. It gets directives such as `warn,ottla=debug`.
    pub fn on_log_levels(&self, apply: impl Fn(&str) + Send + Sync + 'static) {
        *self.loggers.apply.lock() = Some(Box::new(apply));
    }

    /// Checks the converters that the worker's configuration names.
    pub fn check(&self) -> Result<()> {
        ["key", "value", "header"].iter().try_for_each(|part| {
            let (class, settings) = converter_of(&self.config, &Config::default(), part);
            self.plugins
                .converters
                .make(&class, &settings)
                .map(drop)
                .map_err(|e| e.within(format_args!("{part}.converter")))
        })
    }

    /// Runs this worker's share of the tasks until `stopping` is cancelled. Failures of the cluster are retried, logged and
    /// shown at `/health`. Tasks run on all cores but the first.
    ///
    /// # Errors
    /// Those of [`check`](Self::check), Kafka Connect's workers use the same topics under another
    /// `group.id`, or the API would bypass the cluster's ACLs.
    pub async fn run(self: &Arc<Self>, stopping: &CancellationToken) -> Result<()> {
        self.check()?;
        Reloader::default()
            .watch("the REST API", &self.config.listeners.tls)
            .watch("the worker", self.client.security().tls())
            .spawn(&self.env);
        let (mut scheduler, mut member) = (Scheduler::new(self.clone()), membership::member(self));
        let work = async {
            while !self.note("preparing the internal topics", self.prepare().await) {
                self.env.sleep(RETRY_AFTER).await;
            }
            java_workers::check(self).await?;
            if self.config.listeners.relies_on_certificates
                && self.client.retry_for(10 * RETRY_AFTER, || self.client.has_authorizer()).await?
            {
                return Err(crate::Error::task(format_args!(
                    "listeners: the cluster has ACLs, but any trusted certificate would have full access: connect to the cluster \
                     with SASL, so that callers log in, or set {}=true",
                    listeners::ALLOW_ANONYMOUS
                )));
            }
            scheduler.ignore_earlier_requests();
            self.started.cancel();
            join4(
                scheduler.run(),
                membership::follow(self, &mut member),
                publisher::run(self),
                topic_watch::run(self),
            )
            .await;
            Ok(())
        };
        let outcome = stopping.run_until_cancelled(Box::pin(work)).await;
        scheduler.stop().await;
        if self.started.is_cancelled() {
            // If these fail, the others take over after the session timeout.
            until(self.env.sleep(LEAVE_WITHIN), Box::pin(join(publisher::publish(self), member.leave())))
                .await;
        }
        outcome.unwrap_or(Ok(()))
    }

    async fn prepare(&self) -> Result<()> {
        for kind in ["offset", "status", "config"] {
            self.ensure_internal_topic(kind).await?;
        }
        let cluster_id = self.client.describe_topics(Some(&[])).await?.cluster_id;
        self.cluster_id.get_or_init(|| cluster_id.as_deref().unwrap_or_default().into());
        self.statuses.refresh().await?;
        Ok(self.configs.refresh().await?)
    }

    async fn ensure_internal_topic(&self, kind: &str) -> Result<()> {
        let mut settings = self.config.all.under(&format!("{kind}.storage."));
        settings.0.extend((kind == "config").then(|| ("partitions".into(), "1".into())));
        topics::ensure_compacted(&self.client, self.config.topic(kind), &settings).await
    }

    /// Records the outcome of a loop's turn, logs a new failure, and returns whether it has succeeded.
    fn note(&self, name: &'static str, outcome: Result<()>) -> bool {
        let mut problems = self.problems.lock();
        match outcome.map_err(|e| e.to_string()) {
            Ok(()) => _ = problems.remove(name),
            Err(why) if problems.insert(name, why.clone()).as_ref() != Some(&why) => {
                tracing::warn!("{name}: {why}")
            }
            Err(_) => {}
        }
        !problems.contains_key(name)
    }

    /// The name by which statuses know this worker.
    pub(crate) fn id(&self) -> &str {
        self.id.get_or_init(|| format!("worker-{:08x}", self.env.random_u64() as u32))
    }

    pub(crate) fn notes(&self, connector: &str) -> Notes {
        Notes::new(connector, self.statuses.clone())
    }

    /// Returns a configuration with its references resolved.
    pub(crate) fn resolved(&self, config: &Config) -> Result<(Config, Secrets)> {
        let resolved = self.config.resolver.resolve(config, &|path| self.env.read_config_file(path));
        resolved.map_err(|(name, why)| format!("{name}: {why}").into())
    }

    pub(crate) fn connector(&self, config: &Config) -> Option<&Connector> {
        self.plugins.connectors.find(config.text(CLASS)).map(|(_, connector)| connector)
    }

    /// How many tasks a configuration asks for. A connector of an unknown class has one, whose status says so.
    pub(crate) fn wanted_tasks(&self, config: &Config) -> usize {
        let most = self.connector(config).map_or(1, |connector| connector.tasks_max.min(TASKS_MAX));
        config.optional("tasks.max").ok().flatten().unwrap_or(1).clamp(1, most)
    }

    /// How many it has now. One that has never been started has none while it is paused.
    pub(crate) fn task_count(&self, config: &Config, entry: &Entry) -> usize {
        match (entry.target, entry.committed_tasks) {
            (Target::Stopped, _) | (Target::Paused, 0) => 0,
            _ => self.wanted_tasks(config),
        }
    }

    /// The stores of a source's offsets. Later ones override earlier ones, and the last is written to.
    pub(crate) async fn offset_stores(&self, config: &Config) -> Result<Vec<Arc<OffsetStore<E>>>> {
        let (shared, own) = (self.config.topic("offset"), config.get("offsets.storage.topic"));
        if let Some(topic) = own {
            topics::ensure_compacted(&self.client, topic, &self.config.all.under("offset.storage.")).await?;
        }
        let mut stores = self.offsets.lock();
        let store = |topic: &str| {
            stores.entry(topic.into()).or_insert_with(|| OffsetStore::new(&self.client, topic).into()).clone()
        };
        Ok([shared].into_iter().chain(own.filter(|own| *own != shared)).map(store).collect())
    }

    pub(crate) fn transactional_id(&self, connector: &str, task: usize) -> String {
        format!("{}-{connector}-{task}", self.config.group())
    }
}
