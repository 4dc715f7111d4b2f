//! What an instance knows about the partitioners of its inputs, and how it commits that. A [survey](super::survey) finds it out.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
    types::Mono,
};
use ottla_client::Client;

use super::{
    processing::Misplaced,
    progress::{Note, Progress},
};
use crate::{
    Partitioner, TaskId,
    engine::{
        Graph, KeyGroup, TopicName,
        placement::{Fit, Placement},
    },
};

const COUNT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Partitioning {
    /// Indexed by key group. Empty before the first survey.
    pub(super) placements: Vec<Placement>,
    /// Whether no record may be processed before the next survey.
    pub(super) is_due: bool,
    /// Whether that has to be repeated when records arrive, because there were none.
    pub(super) awaits_records: bool,
    pub(super) misplaced: Option<Misplaced>,
    /// When a survey that has failed is tried again.
    pub(super) retry_at: Mono,
}

/// The topics of other applications in a key group, with their sources.
pub(super) fn external<'a>(graph: &'a Graph, group: &'a KeyGroup) -> impl Iterator<Item = (usize, &'a str)> {
    group.sources.iter().filter_map(|at| match &graph.sources[*at].topic {
        TopicName::External(name) => Some((*at, name.as_str())),
        TopicName::Internal(_) => None,
    })
}

fn note<'a>(graph: &'a Graph, group: &KeyGroup) -> Note<'a> {
    Note::Placement(
        group.sources.iter().map(|at| &graph.sources[*at].topic).min().expect("a group has sources"),
    )
}

/// What a task has committed about a group's keys, and the partition count then.
pub(super) fn committed_fit(graph: &Graph, group: &KeyGroup, progress: &Progress) -> (Fit, Option<i32>) {
    match progress.note(note(graph, group)) {
        Some((keys, number)) => (Fit { flags: number as u8, keys }, Some((number >> 8) as i32)),
        // Release 0.2.0 has written every repartition topic in that way.
        None if group.has_repartition && progress.note(Note::Task).is_none() => (Fit::MURMUR2, None),
        None => (Fit::ANY, None),
    }
}

fn groups_of(graph: &Graph, task: TaskId) -> impl Iterator<Item = (usize, &KeyGroup)> {
    let sources = &graph.part(task).sources;
    graph
        .key_groups
        .iter()
        .enumerate()
        .filter(|(_, group)| sources.iter().any(|source| group.sources.contains(source)))
}

impl Partitioning {
    pub(super) fn is_ready(&self, graph: &Graph) -> bool {
        !self.is_due && self.placements.len() == graph.key_groups.len()
    }

    pub(super) fn report(&mut self, misplaced: Misplaced) {
        (self.misplaced, self.is_due) = (Some(misplaced), true);
    }

    /// Asks for a survey if a task's earlier owner knew more than this instance does.
    pub(super) fn take_over(&mut self, graph: &Graph, task: TaskId, progress: Option<&Progress>) {
        for (at, group) in groups_of(graph, task) {
            let Some((placement, progress)) = self.placements.get_mut(at).zip(progress) else { continue };
            let (fit, _) = committed_fit(graph, group, progress);
            match fit.allows(placement.partitioner) {
                true => placement.fit = placement.fit.and(fit),
                false => self.is_due = true,
            }
        }
    }

    /// Adds what is known of a task's keys to what it commits.
    pub(super) fn note(&self, graph: &Graph, task: TaskId, progress: &mut Progress) {
        for (group, Placement { fit, partitions, .. }) in
            groups_of(graph, task).filter_map(|(at, group)| Some((group, self.placements.get(at)?)))
        {
            progress.set(note(graph, group), fit.keys, i64::from(*partitions) << 8 | i64::from(fit.flags));
        }
    }

    /// The topics whose partition counts have to be looked up for each commit, because checking keys does not reveal a change in
    /// time: a row that has moved to a new partition is simply missing from a join.
    pub(super) fn watched_topics(&self, graph: &Graph) -> Vec<String> {
        let groups = graph.key_groups.iter().zip(&self.placements);
        let watched = groups.filter(|(group, placement)| {
            1 < group.sources.len() || matches!(placement.partitioner, Partitioner::Unchecked)
        });
        watched.flat_map(|(group, _)| external(graph, group)).map(|(_, name)| name.to_owned()).collect()
    }
}

/// The partition counts of these topics, or none if the brokers do not respond at once.
pub(super) async fn partition_counts<E: Env>(
    client: Client<E>,
    topics: Vec<String>,
) -> BTreeMap<String, i32> {
    if topics.is_empty() {
        return BTreeMap::new();
    }
    let names: Vec<&str> = topics.iter().map(String::as_str).collect();
    let response = until(client.env().sleep(COUNT_TIMEOUT), client.describe_topics(Some(&names))).await;
    let topics = response.and_then(Result::ok).into_iter().flat_map(|response| response.topics);
    topics
        .map(|topic| (topic.name.unwrap_or_default().to_string(), topic.partitions.len() as i32))
        .collect_tree()
}
