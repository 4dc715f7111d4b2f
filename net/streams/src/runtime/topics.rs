//! The topics of a topology, and which of their partitions each task reads.

use std::collections::BTreeMap;

use ottla_base::env::Env;
use ottla_client::{Client, ClientError, ErrorCode, batches::Place};

use super::task::{Feed, Purpose};
use crate::{
    Config, TaskId,
    engine::{Graph, Source},
};

/// The topics that a source's pattern matches, with their partition counts. Internal topics never match.
pub(super) async fn matching<E: Env>(
    client: &Client<E>,
    graph: &Graph,
    config: &Config,
) -> Result<Vec<(usize, String, i32)>, ClientError> {
    if graph.sources.iter().all(|source| source.pattern.is_none()) {
        return Ok(Vec::new());
    }
    let application = &config.application_id;
    let mut own: Vec<String> = graph.sources.iter().map(|source| source.topic.of(application)).collect();
    own.extend((0..graph.stores.len()).map(|store| graph.changelog(store, application)));
    let mut found = Vec::new();
    for topic in client.describe_topics(None).await?.topics {
        let name = topic.name.unwrap_or_default().to_string();
        if !topic.is_internal && !topic.partitions.is_empty() && !own.contains(&name) {
            let sources = graph.sources.iter().enumerate().filter(|(_, source)| source.reads(&name));
            found.extend(sources.map(|(at, _)| (at, name.clone(), topic.partitions.len() as i32)));
        }
    }
    found.sort();
    Ok(found)
}

/// Creates the topics that stand for patterns in the group, each as wide as the widest topic that matches now.
pub(super) async fn create_pattern_topics<E: Env>(
    client: &Client<E>,
    graph: &Graph,
    config: &Config,
) -> Result<(), ClientError> {
    let found = matching(client, graph, config).await?;
    for (at, source) in graph.sources.iter().enumerate().filter(|(_, source)| source.pattern.is_some()) {
        let name = source.topic.of(&config.application_id);
        let width =
            found.iter().filter(|(source, ..)| *source == at).map(|(.., count)| *count).max().unwrap_or(1);
        if client.partitions(&name).await.is_err() {
            match client.create_topic(&name, width, config.replication_factor, &[]).await {
                Ok(()) | Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// The topics as they were last looked up.
#[derive(Default)]
pub(super) struct Topics {
    pub(super) application: String,
    /// The partition count of each topic that is read or written by name.
    pub(super) counts: BTreeMap<String, i32>,
    /// The source, name and partition count of each topic that a pattern matches.
    pub(super) matched: Vec<(usize, String, i32)>,
}

impl Topics {
    pub(super) fn are_known(&self) -> bool {
        !self.counts.is_empty()
    }

    pub(super) fn name(&self, source: &Source) -> String {
        source.topic.of(&self.application)
    }

    /// How many tasks read a source.
    pub(super) fn width(&self, source: &Source) -> i32 {
        self.counts[&self.name(source)]
    }

    /// How many tasks write a source, if it is a repartition topic.
    pub(super) fn writers(&self, graph: &Graph, source: usize) -> i32 {
        let feeders = graph.flow.links[source].iter().flat_map(|link| &link.feeders);
        feeders.map(|feeder| self.width(&graph.sources[*feeder])).max().unwrap_or(0)
    }

    /// Whether a source has its records in the order in which one task has read them from the input.
    pub(super) fn is_ordered(&self, graph: &Graph, source: usize) -> bool {
        let Some(link) = &graph.flow.links[source] else { return true };
        link.feeders.iter().all(|feeder| {
            let is_merged_link = link.feeders.len() > 1 && graph.flow.links[*feeder].is_some();
            self.width(&graph.sources[*feeder]) == 1 && !is_merged_link && self.is_ordered(graph, *feeder)
        })
    }

    /// The partitions of a source that the task with this number reads.
    pub(super) fn places(&self, graph: &Graph, source: usize, task: i32) -> Vec<Place> {
        let width = self.width(&graph.sources[source]);
        if width <= task {
            return Vec::new();
        }
        let matched = self.matched.iter().filter(|(at, ..)| *at == source).flat_map(|(_, name, count)| {
            (task..*count).step_by(width as usize).map(|partition| (name.as_str().into(), partition))
        });
        [(self.name(&graph.sources[source]).into(), task)].into_iter().chain(matched).collect()
    }

    /// The partitions that a task reads from. Merged topics may have different partition counts.
    pub(super) fn inputs_of(&self, graph: &Graph, id: TaskId) -> Vec<Feed> {
        let mut feeds = Vec::new();
        for (at, source) in graph.part(id).sources.iter().map(|at| (*at, &graph.sources[*at])) {
            let purpose = source.global.map_or(Purpose::Input(at), |store| Purpose::Global(at, store));
            let tasks = if let TaskId::Of(_, own) = id { own..own + 1 } else { 0..self.width(source) };
            feeds.extend(
                tasks.flat_map(|task| self.places(graph, at, task)).map(|place| Feed::new(purpose, place)),
            );
        }
        feeds
    }
}
