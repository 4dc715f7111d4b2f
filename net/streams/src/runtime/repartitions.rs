//! Notices when a repartition topic loses records that were written to it, perhaps before any task has read them.
//!
//! An instance knows how far it has written each partition. A commit has room for one position in each topic, which shows a topic
//! that was deleted, or was not copied or restored together with the offsets. In turn, the task that reads a repartition topic
//! commits the ids of the inputs behind it, which shows one that was deleted and created again.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::types::{Mono, Uuid};
use ottla_client::{
    Str,
    batches::Place,
    messages::generated::metadata::response::MetadataResponseTopic,
    position::{LogPosition, ReadHistory},
};

use super::progress::{Progress, StoredPosition};
use crate::{
    TaskId,
    engine::{Graph, TopicName},
};

/// How far the repartition topics have been written.
#[derive(Default)]
pub(super) struct Repartitions {
    written: BTreeMap<Place, ReadHistory>,
    /// The latest write to each topic, with its partition.
    pub(super) latest: BTreeMap<Str, (i32, StoredPosition)>,
    /// No record is processed until these have been checked.
    pub(super) unchecked: BTreeMap<Place, StoredPosition>,
    /// The ids that the upstream inputs had when they were checked.
    pub(super) upstream: BTreeMap<Str, Uuid>,
    pub(super) retry_at: Mono,
}

/// The repartition topics that a task writes.
fn topics_of(graph: &Graph, task: TaskId, application: &str) -> Vec<String> {
    let is_written = |sink: usize| graph.part(task).sinks.contains(&sink);
    let sources = graph.sources.iter().filter(|source| source.written_by.is_some_and(is_written));
    sources.map(|source| source.topic.of(application)).collect()
}

/// The named inputs whose records reach a task's stores through repartition topics.
fn upstream_of(graph: &Graph, task: TaskId) -> BTreeSet<&str> {
    let (mut inputs, own) = (BTreeSet::new(), graph.part(task));
    let sources = own.sources.iter().filter(|_| !own.stores.is_empty());
    let mut sinks = Vec::from_iter(sources.filter_map(|source| graph.sources[*source].written_by));
    let mut seen = BTreeSet::new();
    while let Some(sink) = sinks.pop() {
        let writers = graph.subtopologies.iter().filter(|part| part.sinks.contains(&sink));
        for source in writers.flat_map(|part| &part.sources).filter(|source| seen.insert(**source)) {
            let source = &graph.sources[*source];
            match (source.written_by, &source.topic) {
                (Some(sink), _) => sinks.push(sink),
                (None, TopicName::External(name)) if source.pattern.is_none() => _ = inputs.insert(&**name),
                _ => {}
            }
        }
    }
    inputs
}

impl Repartitions {
    pub(super) fn are_checked(&self) -> bool {
        self.unchecked.is_empty()
    }

    /// Notes a write that ends at `end`.
    pub(super) fn note_write(&mut self, place: &Place, end: LogPosition) {
        if let Some(earlier) = self.written.insert(place.clone(), ReadHistory::new(end))
            && earlier.needs_check(end.topic_id, end.leader_epoch)
        {
            self.unchecked.entry(place.clone()).or_insert(earlier.end().into());
        }
        self.latest.insert(place.0.clone(), (place.1, end.into()));
    }

    /// Has the partitions checked whose leader or topic has changed, by metadata that was just looked up.
    pub(super) fn watch(&mut self, topics: &[MetadataResponseTopic]) {
        for topic in topics {
            let Some(name) = &topic.name else { continue };
            for partition in &topic.partitions {
                let (place, epoch) = ((name.clone(), partition.partition_index), partition.leader_epoch);
                let Some(history) = self.written.get_mut(&place) else { continue };
                let end = history.end();
                if epoch > end.leader_epoch && history.needs_check(topic.topic_id, epoch)
                    || end.is_of_other_topic(topic.topic_id)
                {
                    self.unchecked.entry(place).or_insert(end.into());
                    history.confirm(end, epoch);
                }
            }
        }
    }

    /// Takes over the positions of a task's last commit.
    pub(super) fn resume(&mut self, graph: &Graph, task: TaskId, application: &str, progress: &Progress) {
        for topic in topics_of(graph, task, application) {
            let Some(write @ (partition, position)) = progress.last_write(&topic) else { continue };
            self.unchecked.entry((topic.as_str().into(), partition)).or_insert(position);
            self.latest.entry(topic.into()).or_insert(write);
        }
        for topic in upstream_of(graph, task) {
            let known = self.upstream.entry(topic.into()).or_default();
            let start = progress.upstream(topic).unwrap_or(LogPosition::at(0).into());
            if *known == Uuid::ZERO || start.among([*known]).is_none() {
                self.unchecked.insert((topic.into(), 0), start);
            }
        }
    }

    /// Adds the positions to a task's commit.
    pub(super) fn note(&self, graph: &Graph, task: TaskId, application: &str, progress: &mut Progress) {
        for topic in topics_of(graph, task, application) {
            if let Some((partition, position)) = self.latest.get(topic.as_str()) {
                progress.set_last_write(&topic, *partition, *position);
            }
        }
        for topic in upstream_of(graph, task) {
            self.upstream.get(topic).into_iter().for_each(|id| progress.set_upstream(topic, *id));
        }
    }
}
