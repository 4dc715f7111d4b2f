//! Builds the view of a connector that commands and comparisons work with.

use std::sync::Arc;

use ottla_base::env::Env;

use super::topic_info::look_up;
use crate::{Config, Context, Instance, Result, Worker, store::offsets::Offsets, transforms::Chain};

pub(crate) async fn source_offsets<E: Env>(
    worker: &Worker<E>,
    name: &str,
    config: &Config,
) -> Result<Offsets> {
    let mut offsets = Offsets::new();
    for store in worker.offset_stores(config).await? {
        offsets.extend(store.read(name).await?);
    }
    Ok(offsets)
}

pub(crate) async fn instance<E: Env>(worker: &Worker<E>, name: &str, stored: &Config) -> Result<Instance> {
    let connector = worker.connector(stored).ok_or_else(|| format!("this worker cannot run {name}"))?;
    let config = worker.resolved(stored)?.0.checked(&connector.settings)?;
    let offsets =
        if connector.is_source() { source_offsets(worker, name, &config).await? } else { Offsets::new() };
    let transforms = Chain::new(&worker.plugins, &config)?;
    let context = Context {
        prober: None,
        name: name.into(),
        config,
        task: 0,
        tasks: 1,
        has_published: false,
        offsets,
        topics: Default::default(),
        warn: Arc::new(|_, _| {}),
        notes: worker.notes(name),
    };
    Ok(Instance { class: connector.class.clone(), context, transforms })
}

/// The topics that a source has written to, and those that its offsets name. Topic tracking may be off.
pub(super) fn written_topics<E: Env>(worker: &Worker<E>, source: &Context) -> Vec<String> {
    let mut topics = worker.statuses.topics_of(&source.name);
    topics
        .extend(source.offsets().filter_map(|(partition, _)| Some(partition["topic"].as_str()?.to_owned())));
    topics.sort();
    topics.dedup();
    topics
}

/// Fills [`Context::used_topics`].
pub(crate) async fn look_up_topics<E: Env>(worker: &Worker<E>, source: &Context) -> Result<()> {
    let (client, _) = super::producer_client(worker, &source.name, 0, &source.config)?;
    let names = written_topics(worker, source);
    let found = look_up(&client, &Vec::from_iter(names.iter().map(String::as_str))).await?;
    source.topics.lock().extend(found);
    Ok(())
}
