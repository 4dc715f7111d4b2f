//! The application's side of a running instance.

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures_util::FutureExt;
use ottla_base::{
    env::{Env, until},
    types::Uuid,
};
use ottla_client::{Client, Str};
use tokio::sync::{oneshot, watch};

use super::{Shared, directory::Directory, membership::Member, worker::Worker};
use crate::{Config, Error, ErrorKind, Metrics, OnBadRecord, Result, Topology, engine::TopicName};

/// Stops the instance when the last handle is dropped.
struct Owner(Arc<Shared>);

impl Owner {
    fn stop(&self) {
        self.0.standing.lock().is_stopping = true;
        self.0.wakes_worker.notify_one();
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.stop();
    }
}

/// A running instance of an application. Clones refer to the same instance, which stops when the last one is dropped.
///
/// An instance processes on one thread at a time. To use more cores, start more instances, in this process or in others.
#[derive(Clone)]
pub struct Streams {
    owner: Arc<Owner>,
    outcome: watch::Receiver<Option<Result<()>>>,
    /// How long its queries wait for a rebalance.
    pub(super) query_timeout: Duration,
}

fn check(topology: &Topology, config: &Config) -> Result<()> {
    config.check()?;
    let (graph, application) = (&topology.0, &config.application_id);
    let changelogs = graph
        .subtopologies
        .iter()
        .flat_map(|part| &part.stores)
        .map(|store| graph.changelog(*store, application));
    let repartitions = graph.sources.iter().filter(|source| matches!(source.topic, TopicName::Internal(_)));
    let internal: Vec<String> =
        changelogs.chain(repartitions.map(|source| source.topic.of(application))).collect();
    if let Some(name) = internal.iter().find(|name| ottla_base::types::TopicName::new(name).is_err()) {
        return Err(Error::invalid(format!(
            "the internal topic {name} has a name that is too long: shorten the application id or the operator's name"
        )));
    }
    if let Some(name) = internal.iter().find(|name| {
        topology.input_topics().contains(name.as_str()) || topology.output_topics().contains(name.as_str())
    }) {
        return Err(Error::invalid(format!(
            "{name} is an internal topic of this application, which it must not read or write itself"
        )));
    }
    for (field, names) in [
        ("stores_in_memory", &config.stores_in_memory),
        ("accept_changed_stores", &config.accept_changed_stores),
    ] {
        if let Some(name) = names.iter().find(|name| graph.stores.iter().all(|store| store.name != **name)) {
            return Err(Error::invalid(format!(
                "Config::{field} names {name}, which is no store of the topology"
            )));
        }
    }
    match &config.on_bad_record {
        OnBadRecord::DeadLetter(topic) if topology.reads(topic) => Err(Error::invalid(format!(
            "the dead-letter topic {topic} is an input, so a bad record would circle forever: choose another"
        ))),
        OnBadRecord::DeadLetter(topic) => ottla_base::types::TopicName::new(topic)
            .map(drop)
            .map_err(|why| Error::invalid(format!("the dead-letter topic cannot be used. {why}"))),
        _ => Ok(()),
    }
}

async fn run<E: Env>(shared: Arc<Shared>, client: Client<E>, directory: Option<Directory<E>>) -> Result<()> {
    let env = client.env().clone();
    let graph = &shared.topology.0;
    for order in graph.write_orders.iter().filter(|order| !order.unordered.is_empty()) {
        if shared.config.guarantee == crate::Guarantee::AtLeastOnce {
            let names: Vec<&str> =
                order.unordered.iter().map(|store| graph.stores[*store].name.as_str()).collect();
            tracing::warn!(
                "the stores {} have no safe order of writing, so one can miss records if the first commit of a new task fails halfway. Guarantee::ExactlyOnce prevents that",
                names.join(", ")
            );
        }
    }
    let fresh = Uuid::from_random(|| env.random_u64());
    let id = Str::from(match &directory {
        Some(directory) => directory.identity(&shared.config.application_id, fresh).await?,
        None => fresh.to_string(),
    });
    let (has_left, left) = oneshot::channel();
    let member = Member { shared: shared.clone(), client: client.clone(), id: id.clone() };
    env.spawn("streams-member", async move {
        member.run().await;
        _ = has_left.send(());
    });
    let worked =
        AssertUnwindSafe(Worker::new(shared.clone(), client, id, directory).run()).catch_unwind().await;
    shared.standing.lock().is_finished = true;
    shared.wakes_member.notify_one();
    until(env.sleep(Duration::from_secs(3)), left).await;
    worked.unwrap_or_else(|panic| Err(Error::panicked(&*panic)))
}

pub(super) fn stopped() -> Error {
    Error::new(ErrorKind::Unavailable, "the instance has stopped")
}

impl Streams {
    /// Starts an instance on the current tokio runtime. It waits for brokers that are unreachable, for as long as it takes.
    ///
    /// # Errors
    /// The configuration is invalid, or the state directory is in use. Later errors come from [`wait`](Self::wait).
    pub fn start(topology: &Topology, client: Client, config: Config) -> Result<Streams> {
        Streams::start_in(topology, client, config)
    }

    /// The same in the client's environment, which may be a simulated one.
    ///
    /// # Errors
    /// The same.
    pub fn start_in<E: Env>(topology: &Topology, client: Client<E>, config: Config) -> Result<Streams> {
        check(topology, &config)?;
        let directory = Directory::lock(client.env(), &config)?;
        let (standing, metrics, queries, wakes_worker, wakes_member) = Default::default();
        let (timer, executor) = (client.env().clone(), client.env().clone());
        let shared = Arc::new(Shared {
            sleep: Box::new(move |time| Box::pin(timer.sleep_until(timer.now() + time))),
            spawn: Box::new(move |call| executor.spawn("streams-call", call)),
            topology: topology.clone(),
            config,
            standing,
            metrics,
            queries,
            wakes_worker,
            wakes_member,
        });
        let ((report, outcome), owner) = (watch::channel(None), Arc::new(Owner(shared.clone())));
        client.env().clone().spawn("streams-worker", async move {
            let result = run(shared, client, directory).await;
            result.iter().for_each(|()| tracing::info!("the instance has stopped"));
            report.send_replace(Some(result));
        });
        Ok(Streams { owner, outcome, query_timeout: Duration::ZERO })
    }

    pub(super) fn shared(&self) -> &Shared {
        &self.owner.0
    }

    pub(super) fn has_ended(&self) -> bool {
        self.outcome.borrow().is_some() || self.outcome.has_changed().is_err()
    }

    /// Waits until the instance has ended.
    ///
    /// # Errors
    /// The reason why it has ended, unless that was [`stop`](Self::stop).
    pub async fn wait(&self) -> Result<()> {
        let mut outcome = self.outcome.clone();
        outcome
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|outcome| outcome.clone())
            .unwrap_or_else(|| Err(stopped()))
    }

    /// Commits, saves the state and leaves the group, so that other instances take over at once.
    ///
    /// # Errors
    /// The instance had failed before, or its state cannot be saved.
    pub async fn stop(&self) -> Result<()> {
        self.owner.stop();
        self.wait().await
    }

    /// Runs until `signal` completes, and then stops.
    ///
    /// # Errors
    /// The instance fails.
    pub async fn run_until(&self, signal: impl Future) -> Result<()> {
        until(signal.map(drop), self.wait()).await;
        self.stop().await
    }

    /// The instance's figures.
    pub fn metrics(&self) -> Metrics {
        self.owner.0.metrics.lock().clone()
    }
}
