//! The application's side of a running instance.

use std::{collections::BTreeMap, ops::RangeInclusive, panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt;
use ottla_base::{
    env::{Env, until},
    types::Uuid,
};
use ottla_client::{Client, Str, partitioner::partition_of};
use tokio::sync::{oneshot, watch};

use super::{
    Shared,
    directory::Directory,
    membership::Member,
    task::{Phase, Task},
    worker::Worker,
};
use crate::{
    Config, Data, Endpoint, Error, ErrorKind, Metrics, OnBadRecord, Result, TaskId, Topology, Windowed,
    engine::{Layout, StoreId, TopicName, encoded},
    query,
    store::Store,
};

/// A query, which the worker runs between two turns of its tasks.
pub(super) type Query = Box<dyn FnOnce(&BTreeMap<TaskId, Task>) + Send>;

/// Where a key's state is.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Location {
    /// The task that has it.
    pub task: TaskId,
    /// Whether that task is assigned to this instance.
    pub is_local: bool,
    /// The [endpoint](Config::endpoint) of the instance that runs it, if one does and has an endpoint.
    pub active: Option<Endpoint>,
    /// Those of the instances that keep a copy.
    pub standbys: Vec<Endpoint>,
}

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
    if let Some(name) =
        config.stores_in_memory.iter().find(|name| graph.stores.iter().all(|store| store.name != **name))
    {
        return Err(Error::invalid(format!(
            "Config::stores_in_memory names {name}, which is no store of the topology"
        )));
    }
    match &config.on_bad_record {
        OnBadRecord::DeadLetter(topic) if topology.input_topics().contains(&**topic) => {
            Err(Error::invalid(format!(
                "the dead-letter topic {topic} is an input, so a bad record would circle forever: choose another"
            )))
        }
        OnBadRecord::DeadLetter(topic) => ottla_base::types::TopicName::new(topic)
            .map(drop)
            .map_err(|why| Error::invalid(format!("the dead-letter topic cannot be used. {why}"))),
        _ => Ok(()),
    }
}

async fn run<E: Env>(shared: Arc<Shared>, client: Client<E>, directory: Option<Directory<E>>) -> Result<()> {
    let env = client.env().clone();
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
    until(env.sleep(std::time::Duration::from_secs(3)), left).await;
    worked.unwrap_or_else(|panic| {
        let why = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or(panic.downcast_ref().copied())
            .unwrap_or_default();
        Err(Error::custom(format!("an operator has panicked: {why}")))
    })
}

fn stopped() -> Error {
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
        let shared = Arc::new(Shared {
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
        Ok(Streams { owner, outcome })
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

    /// Says which task and which instance have a key of a store.
    ///
    /// # Errors
    /// There is no such store, or the instance has had no task yet.
    pub fn locate<K: Data>(&self, store: &str, key: &K) -> Result<Location> {
        let (shared, key) = (&self.owner.0, encoded(key)?);
        let (graph, standing) = (&shared.topology.0, shared.standing.lock());
        let store = graph.store_named(store)?;
        let Some((id, part)) =
            graph.subtopologies.iter().enumerate().find(|(_, part)| part.stores.contains(&store))
        else {
            return Ok(Location {
                task: TaskId::Global,
                is_local: true,
                active: shared.config.endpoint.clone(),
                standbys: Vec::new(),
            });
        };
        let width = standing.widths.get(&store).ok_or_else(|| {
            Error::new(ErrorKind::Unavailable, "the instance is still joining its group: try again")
        })?;
        let partition = partition_of(&key[..key.len().saturating_sub(K::WINDOW_BYTES)], *width as usize);
        let mut inputs = part
            .sources
            .iter()
            .map(|source| (graph.sources[*source].topic.of(&shared.config.application_id), partition));
        let ((active, standbys), task) = (
            inputs.find_map(|input| standing.served.get(&input).cloned()).unwrap_or_default(),
            TaskId::Of(id, partition),
        );
        Ok(Location {
            task,
            is_local: standing.assigned.as_ref().is_some_and(|assigned| assigned.active.contains(&task)),
            active,
            standbys,
        })
    }

    /// The committed value of a key in a table or a processor's store.
    ///
    /// # Errors
    /// [`ErrorKind::Elsewhere`] if another instance has the key, and [`ErrorKind::Unavailable`] while its task is restoring.
    pub async fn get<K: Data, V: Data>(&self, store: &str, key: &K) -> Result<Option<V>> {
        let (task, key) = (self.local(store, key)?, encoded(key)?.to_vec());
        self.ask(store, Some(task), move |parts, layout| query::get(parts[0], layout, &key)).await
    }

    /// The committed windows or sessions of a key that start within a range of times, in order.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub async fn windows<K: Data, V: Data>(
        &self,
        store: &str,
        key: &K,
        starts: RangeInclusive<i64>,
    ) -> Result<Vec<(Windowed<K>, V)>> {
        let (task, key) = (self.local(store, key)?, key.clone());
        self.ask(store, Some(task), move |parts, layout| query::windows(parts[0], layout, &key, starts)).await
    }

    /// The first `limit` committed rows that this instance has, from `from` to before `to` in the order of their keys' bytes.
    ///
    /// # Errors
    /// [`ErrorKind::Unavailable`] while one of its tasks is restoring.
    pub async fn range<K: Data, V: Data>(
        &self,
        store: &str,
        from: Option<&K>,
        to: Option<&K>,
        limit: usize,
    ) -> Result<Vec<(K, V)>> {
        let bounds = query::bounds(from, to)?;
        self.ask(store, None, move |parts, layout| query::range(parts, layout, &bounds, limit)).await
    }

    fn local<K: Data>(&self, store: &str, key: &K) -> Result<TaskId> {
        match self.locate(store, key)? {
            Location { is_local: true, task, .. } => Ok(task),
            Location { task, active: Some(endpoint), .. }
                if Some(&endpoint) != self.owner.0.config.endpoint.as_ref() =>
            {
                Err(Error::new(
                    ErrorKind::Elsewhere,
                    format!("the key belongs to task {task}: ask the instance at {endpoint}"),
                ))
            }
            Location { task, .. } => Err(Error::new(
                ErrorKind::Elsewhere,
                format!("the key belongs to task {task}, which this instance does not have now"),
            )),
        }
    }

    /// Has the worker read a store of one task, or of all that are active here.
    async fn ask<T: Send + 'static>(
        &self,
        store: &str,
        only: Option<TaskId>,
        read: impl FnOnce(&[&Store], Layout) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (shared, (answer, answered)) = (&self.owner.0, oneshot::channel());
        let store = shared.topology.0.store_named(store)?;
        let (layout, wanted) = (
            shared.topology.0.stores[store].layout,
            only.map_or_else(|| self.tasks_with(store), |task| Ok(vec![task]))?,
        );
        shared.queries.lock().push(Box::new(move |tasks| {
            let part = |id: &TaskId| {
                let task = tasks.get(id).filter(|task| task.phase == Phase::Running);
                task.map(|task| &task.stores[store]).ok_or_else(|| {
                    Error::new(
                        ErrorKind::Unavailable,
                        format!("the task {id} is restoring its state: try again"),
                    )
                })
            };
            _ = answer.send(
                wanted.iter().map(part).collect::<Result<Vec<_>>>().and_then(|parts| read(&parts, layout)),
            );
        }));
        shared.wakes_worker.notify_one();
        until(self.wait().map(drop), answered).await.and_then(Result::ok).unwrap_or_else(|| Err(stopped()))
    }

    fn tasks_with(&self, store: StoreId) -> Result<Vec<TaskId>> {
        let (graph, standing) = (&self.owner.0.topology.0, self.owner.0.standing.lock());
        let assigned = standing.assigned.as_ref().ok_or_else(|| {
            Error::new(ErrorKind::Unavailable, "the instance is still joining its group: try again")
        })?;
        Ok(assigned
            .active
            .iter()
            .copied()
            .chain([TaskId::Global])
            .filter(|task| graph.part(*task).stores.contains(&store))
            .collect())
    }
}
