//! Runs one task, and starts it again after each failure.

mod continuity;
pub(crate) mod instances;
mod limits;
mod pipeline;
mod probe;
mod report;
pub(crate) mod rounds;
mod sink;
mod source;
mod tolerance;
mod topic_creation;
mod topic_info;

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures_util::FutureExt;
use ottla_base::{
    env::{Env, until},
    types::Mono,
};
use tokio_util::sync::CancellationToken;

pub(crate) use self::{report::Report, sink::group_of, source::producer_client};
use crate::plugins::JAVA_HINT;
use crate::store::notes::Notes;
use crate::{
    Command, Config, Context, Error, Result, Worker, WorkerConfig,
    common_settings::{CLASS, common_settings},
    connector::{Role, Topics},
    secrets::is_reference,
    store::offsets::Offsets,
    unknown_settings::Unknown,
};

const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// A task that gets no records counts as recovered after this time.
const RECOVERED_AFTER: Duration = Duration::from_secs(3);
/// How long the database of a failed source has to report the size of its retained log.
const SLOT_TIMEOUT: Duration = Duration::from_secs(3);
/// How often the slot of a paused or stopped source is measured.
const SLOT_EVERY: Duration = Duration::from_secs(15);

/// One task of one version of a connector.
pub(crate) struct Spec {
    pub(crate) name: String,
    pub(crate) task: usize,
    pub(crate) tasks: usize,
    pub(crate) version: i64,
    pub(crate) config: Arc<Config>,
}

/// One attempt to run a task.
struct Attempt<'a, E: Env> {
    worker: &'a Worker<E>,
    spec: &'a Spec,
    report: &'a Arc<Report>,
    stop: &'a CancellationToken,
    /// Changes that one attempt could not store are left to the next.
    notes: &'a Notes,
    /// With defaults, and with references resolved.
    config: Config,
}

impl<E: Env> Attempt<'_, E> {
    fn context(&self, offsets: Offsets, topics: Topics) -> Context {
        let (report, Spec { name, task, tasks, .. }) = (self.report.clone(), self.spec);
        Context {
            name: name.clone(),
            config: self.config.clone(),
            task: *task,
            tasks: *tasks,
            has_published: !self.worker.statuses.topics_of(name).is_empty(),
            offsets,
            topics,
            prober: None,
            notes: self.notes.clone(),
            warn: Arc::new(move |subject, warning| report.warn(subject, warning)),
        }
    }

    /// Notes a turn without an error, of a task that has been ready for records since `ready_at`.
    fn succeeded(&self, records: usize, ready_at: Mono) {
        if 0 < records || RECOVERED_AFTER <= self.worker.env.now().since(ready_at) {
            self.report.progressed(records);
        }
    }
}

/// How long a task that is stopped may go on.
pub(crate) fn grace(config: &WorkerConfig) -> Duration {
    config.all.millis("task.shutdown.graceful.timeout.ms").expect("the setting has been validated")
}

async fn attempt<E: Env>(
    worker: &Worker<E>,
    spec: &Spec,
    report: &Arc<Report>,
    stop: &CancellationToken,
    notes: &Notes,
) -> Result<()> {
    let missing = || {
        format!(
            "this worker has no connector {}: it runs only {}. {JAVA_HINT}",
            spec.config.text(CLASS),
            worker.plugins.connectors.names().join(", ")
        )
    };
    let connector = worker.connector(&spec.config).ok_or_else(missing)?;
    let (config, secrets) = worker.resolved(&spec.config)?;
    report.begin(secrets);
    let config = config.checked(&common_settings(connector.is_source()))?.checked(&connector.settings)?;
    (connector.check)(&config).map_err(|(name, why)| format!("{name}: {why}"))?;
    let given = Config::clone(&spec.config).with_current_names(&connector.settings);
    let unknown = Unknown::of(&worker.plugins, &worker.config, connector, &given);
    if let Some((_, why)) = unknown.refused.first() {
        return Err(Error::task(why));
    }
    let ignored = [unknown.ignored, worker.config.ignored_overrides(&config)].concat().join(", ");
    report.warn(
        "overrides",
        (!ignored.is_empty()).then(|| format!("these settings have no effect: {ignored}")),
    );
    let unresolved =
        spec.config.iter().find(|(name, value)| config.given(name) == Some(value) && is_reference(value));
    report.warn(
        "references",
        unresolved.map(|(name, _)| {
            format!(
                "{name} is used as it is written, because the worker's config.providers lacks its provider"
            )
        }),
    );
    let attempt = Attempt { worker, spec, report, stop, notes, config };
    match &connector.role {
        Role::Source(start) => Box::pin(source::run(&attempt, start, connector.transaction_timeout)).await,
        Role::Sink(start) => Box::pin(sink::run(&attempt, start)).await,
    }
}

/// Whether the connector has been changed, paused or deleted. That fences its producers, which is no failure.
async fn is_obsolete<E: Env>(worker: &Worker<E>, spec: &Spec) -> bool {
    until(worker.env.sleep(FIRST_PAUSE), worker.configs.refresh()).await;
    worker.changed.notify_one();
    !worker.configs.read(|configs| configs.is_started(&spec.name, spec.version))
}

/// Stores in the report how much log the slot of a source retains. Returns whether its database has responded, or `None`
/// for a connector without slots.
async fn measure_slot<E: Env>(worker: &Worker<E>, spec: &Spec, report: &Report) -> Option<bool> {
    let run = worker.connector(&spec.config)?.commands.get("slot")?;
    let measure = async {
        let source = instances::instance(worker, &spec.name, &spec.config).await.ok()?;
        let command = Command { source, sinks: Vec::new(), body: serde_json::Value::Null };
        let outcome = run(command).await.ok()?;
        Some(outcome.response["retained_bytes"].as_u64())
    };
    let bytes = until(worker.env.sleep(SLOT_TIMEOUT), measure).await.flatten();
    report.set_retained_bytes(bytes.flatten());
    Some(bytes.is_some())
}

/// Reports the log that the slot of a paused or stopped source retains, until it is cancelled. Returns at once for a
/// connector without slots.
pub(crate) async fn watch_slot<E: Env>(worker: &Worker<E>, spec: &Spec, report: &Report) {
    while let Some(is_known) = measure_slot(worker, spec, report).await {
        // `ottla health` recognizes this warning by its start.
        let warning = "its slot cannot be measured, and may retain WAL: check that the database is reachable";
        report.warn("slot", (!is_known).then(|| warning.to_owned()));
        worker.env.sleep(SLOT_EVERY).await;
    }
}

/// Runs a task until `stop` is cancelled.
pub(crate) async fn supervise<E: Env>(
    worker: &Worker<E>,
    spec: &Spec,
    report: &Arc<Report>,
    stop: &CancellationToken,
) {
    let (env, number) = (&worker.env, |name| spec.config.optional::<i64>(name).ok().flatten());
    let pause_max =
        Duration::from_millis(number("errors.retry.delay.max.ms").unwrap_or(60_000).max(100) as u64);
    let tolerated = Duration::from_millis(number("errors.retry.timeout").unwrap_or(0).cast_unsigned());
    let (mut failures, mut first_failure) = (0u32, env.now());
    let notes = worker.notes(&spec.name);
    while !stop.is_cancelled() {
        let overdue = async {
            stop.cancelled().await;
            env.sleep(grace(&worker.config)).await;
        };
        // A connector that panics in a build that unwinds must not look as if it still ran.
        let run = FutureExt::catch_unwind(AssertUnwindSafe(attempt(worker, spec, report, stop, &notes)));
        let e = match until(overdue, run).await {
            None | Some(Ok(Ok(()))) => return,
            Some(Ok(Err(e))) => e,
            Some(Err(_)) => Error::task("the connector has panicked: see the worker's log"),
        };
        if stop.is_cancelled() || is_obsolete(worker, spec).await {
            until(env.sleep(FIRST_PAUSE), stop.cancelled()).await;
            continue;
        }
        if !report.is_failing() {
            (failures, first_failure) = (0, env.now());
        }
        let pause = pause_max.min(FIRST_PAUSE * 2u32.pow(failures.min(20)));
        failures = failures.saturating_add(1);
        let time = |later: Duration| {
            jiff::Timestamp::from_second(env.wall().0 / 1_000 + later.as_secs() as i64).unwrap_or_default()
        };
        // `ottla health` recognizes the failures of this worker by the start of this line.
        let when = format!(
            "Attempt {failures} failed at {}. The next one is at {}.",
            time(Duration::ZERO),
            time(pause)
        );
        let why = report.failed(&e.to_string(), &when, env.now().since(first_failure) < tolerated);
        tracing::warn!("task {}-{}: {why}", spec.name, spec.task);
        let retry_at = env.now() + pause;
        until(stop.cancelled(), Box::pin(measure_slot(worker, spec, report))).await;
        until(env.sleep_until(retry_at), stop.cancelled()).await;
    }
}
