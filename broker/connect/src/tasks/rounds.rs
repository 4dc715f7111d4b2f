//! Starts the rounds in which a sink compares its copy with the sources of this Connect cluster.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use ottla_base::env::{Env, until};
use ottla_client::{
    Client, Str,
    offsets::{EARLIEST, LATEST},
};

use super::{
    Spec,
    instances::{instance, source_offsets, written_topics},
    sink::group_of,
    topic_info::look_up,
};
use crate::{
    Context, Result, Worker,
    comparison::{BUDGET, Comparer, CopyState, INTERVAL, Round, Transit},
    secrets::Secrets,
    store::configs::Target,
};

/// The pause before the first round, and after one that was interrupted.
const FIRST_AFTER: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(500);

struct WorkerTransit<E: Env> {
    worker: Arc<Worker<E>>,
    /// It has the login of the sink's consumer.
    client: Client<E>,
    group: String,
    secrets: Vec<Secrets>,
}

#[async_trait]
impl<E: Env> Transit for WorkerTransit<E> {
    async fn refreshed(&self, source: &Context) -> Result<Context> {
        Ok(Context {
            offsets: source_offsets(&self.worker, &source.name, &source.config).await?,
            ..source.clone()
        })
    }

    async fn drain(&self, topic: &str) -> Result<()> {
        let Some((_, info)) = look_up(&self.client, &[topic]).await?.pop() else { return Ok(()) };
        let partitions = Vec::from_iter((0..info.partitions as i32).map(|index| (Str::from(topic), index)));
        let mut ends = self.client.list_offsets(&partitions, LATEST).await?;
        let starts = self.client.list_offsets(&partitions, EARLIEST).await?;
        loop {
            let committed = self.client.committed(&self.group).await?;
            ends.retain(|partition, end| {
                committed.get(&(topic.to_owned(), partition.1)).or(starts.get(partition)) < Some(end)
            });
            if ends.is_empty() {
                return Ok(());
            }
            self.worker.env.sleep(LOOK_EVERY).await;
        }
    }

    fn scrub(&self, text: &str) -> String {
        self.secrets.iter().fold(text.to_owned(), |text, secrets| secrets.scrub(&text))
    }
}

/// Compares until it is dropped. Returns at once if the task has nothing to compare.
pub(crate) async fn run<E: Env>(worker: &Arc<Worker<E>>, spec: &Spec) {
    let comparer = worker.connector(&spec.config).and_then(|connector| connector.comparer.as_ref());
    let Some(comparer) = comparer.filter(|_| spec.task == 0 && !spec.config.is(BUDGET, "0")) else { return };
    let mut consumer = None;
    let mut pause = FIRST_AFTER;
    loop {
        worker.env.sleep(pause).await;
        // These are failures of the cluster or the configuration, which the task reports itself.
        pause = Box::pin(round(worker, spec, comparer, &mut consumer)).await.unwrap_or(4 * FIRST_AFTER);
    }
}

/// Returns the pause before the next round. `consumer` keeps the sink's client and group between rounds.
async fn round<E: Env>(
    worker: &Arc<Worker<E>>,
    spec: &Spec,
    comparer: &Comparer,
    consumer: &mut Option<(Client<E>, String)>,
) -> Result<Duration> {
    let sink = instance(worker, &spec.name, &spec.config).await?;
    let interval = sink.context.config.millis(INTERVAL)?;
    let (client, group) = match consumer {
        Some(known) => known.clone(),
        None => {
            let (client, _, group) = group_of(worker, &spec.name, 0, &sink.context.config)?;
            consumer.insert((client, group)).clone()
        }
    };
    let candidates = worker.configs.read(|configs| {
        let running = configs.iter().filter(|(_, config, entry)| {
            entry.target == Target::Started
                && worker.connector(config).is_some_and(|own| own.commands.contains_key("verify"))
        });
        Vec::from_iter(running.map(|(name, config, entry)| (name.clone(), config.clone(), entry.version)))
    });
    let mut secrets = vec![worker.resolved(&spec.config)?.1];
    let mut sources = Vec::new();
    let mut versions = Vec::new();
    for (name, config, version) in candidates {
        if let Ok(source) = instance(worker, &name, &config).await
            && written_topics(worker, &source.context).iter().any(|topic| sink.reads(topic))
        {
            secrets.push(worker.resolved(&config)?.1);
            sources.push(source);
            versions.push((name, version));
        }
    }
    let notes = sink.context.notes.clone();
    for (subject, state) in notes.all::<CopyState>() {
        let obstacle =
            Some(format!("the source {} does not run, or writes to none of the sink's topics", state.source));
        if !sink.reads(&state.topic) {
            notes.set::<CopyState>(&subject, None);
        } else if versions.iter().all(|(name, _)| *name != state.source) && state.obstacle != obstacle {
            notes.set(&subject, Some(&CopyState { obstacle, ..state }));
        }
    }
    notes.flush().await?;
    if sources.is_empty() {
        return Ok(interval.min(2 * FIRST_AFTER));
    }
    let is_current =
        |(name, version): &(String, i64)| worker.configs.read(|configs| configs.is_started(name, *version));
    let changed = async {
        while versions.iter().all(is_current) {
            worker.env.sleep(LOOK_EVERY).await;
        }
    };
    let other_sinks = worker.configs.read(|configs| {
        let others = configs.iter().filter(|(name, config, _)| {
            **name != spec.name && worker.connector(config).is_some_and(|own| own.comparer.is_some())
        });
        others.map(|(name, ..)| worker.notes(name)).collect()
    });
    let transit = Arc::new(WorkerTransit { worker: worker.clone(), client, group, secrets });
    let ended = until(changed, comparer(Round { sink, sources, other_sinks, transit })).await.transpose()?;
    Ok(ended.map_or(FIRST_AFTER, |()| interval))
}
