//! A finished topology: its operators, topics and stores, and the subtopologies that they form.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use super::{Cx, Input, Step};
use crate::Result;

pub(crate) type NodeId = usize;
pub(crate) type StoreId = usize;
pub(crate) type SinkId = usize;

/// When a [`Processor`](crate::Processor) is punctuated. Missed times are skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Schedule {
    /// After the first record, and whenever the task's latest record time passes a multiple of this interval.
    StreamTime(Duration),
    /// At this interval of real time, whether or not records arrive.
    WallClock(Duration),
}

/// A topic's name. That of an internal one lacks the application's id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TopicName {
    External(String),
    Internal(String),
}

impl TopicName {
    pub(crate) fn of(&self, application: &str) -> String {
        match self {
            TopicName::External(name) => name.clone(),
            TopicName::Internal(name) => format!("{application}-{name}"),
        }
    }
}

pub(crate) struct Node {
    pub(crate) label: String,
    pub(crate) parents: Vec<NodeId>,
}

type AtSource<T> = Box<dyn Fn(&mut Cx<'_>, Input<'_>) -> Result<Step<T>> + Send + Sync>;
type TimeOf = Box<dyn Fn(Input<'_>) -> Step<i64> + Send + Sync>;

pub(crate) struct Source {
    pub(crate) node: NodeId,
    pub(crate) topic: TopicName,
    /// The partition count of a repartition topic, or 0 to derive it.
    pub(crate) partitions: i32,
    pub(crate) process: AtSource<()>,
    /// A record's time, if that is not its timestamp.
    pub(crate) time_of: Option<TimeOf>,
    /// The store that it fills, if it is a global table.
    pub(crate) global: Option<StoreId>,
}

pub(crate) struct Sink {
    pub(crate) node: NodeId,
    pub(crate) topic: TopicName,
}

/// How a store's keys are laid out, as far as queries can read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Layout {
    KeyValue,
    Versioned { history: i64 },
    Windows(crate::dsl::windows::Shape),
    Internal,
}

pub(crate) struct StoreSpec {
    pub(crate) name: String,
    pub(crate) layout: Layout,
    /// The operators that use it.
    pub(crate) nodes: Vec<NodeId>,
}

type Punctuate = Box<dyn Fn(&mut Cx<'_>, i64) -> Result<()> + Send + Sync>;

pub(crate) struct Punctuator {
    pub(crate) node: NodeId,
    pub(crate) schedule: Schedule,
    pub(crate) run: Punctuate,
}

/// Operators that exchange records directly, and so run in the same tasks. Its lists are positions in those of the graph.
#[derive(Default)]
pub(crate) struct Subtopology {
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) sources: Vec<usize>,
    pub(crate) sinks: Vec<SinkId>,
    pub(crate) stores: Vec<StoreId>,
    pub(crate) punctuators: Vec<usize>,
}

#[derive(Default)]
pub(crate) struct Graph {
    pub(crate) nodes: Vec<Node>,
    pub(crate) sources: Vec<Source>,
    pub(crate) sinks: Vec<Sink>,
    pub(crate) stores: Vec<StoreSpec>,
    pub(crate) punctuators: Vec<Punctuator>,
    /// Disjoint sets of sources whose topics must have equal partition counts.
    pub(crate) copartitioned: Vec<BTreeSet<usize>>,
    pub(crate) subtopologies: Vec<Subtopology>,
    /// The sources and stores of the global tables.
    pub(crate) global: Subtopology,
}

impl Graph {
    /// The sink that stands for the dead-letter topic.
    pub(crate) fn dead_letters(&self) -> SinkId {
        self.sinks.len()
    }

    pub(crate) fn changelog(&self, store: StoreId, application: &str) -> String {
        format!("{application}-{}-changelog", self.stores[store].name)
    }

    /// The sources whose records reach a store, and whose partitions it therefore has.
    pub(crate) fn sources_of(&self, store: StoreId) -> impl Iterator<Item = &Source> {
        let mut upstream: BTreeSet<NodeId> = self.stores[store].nodes.iter().copied().collect();
        // An operator comes after its parents.
        for (id, node) in self.nodes.iter().enumerate().rev() {
            if upstream.contains(&id) {
                upstream.extend(&node.parents);
            }
        }
        self.sources.iter().filter(move |source| upstream.contains(&source.node))
    }

    /// Divides the operators among subtopologies, which are numbered in the order of their first sources.
    pub(crate) fn divide(&mut self) {
        let mut first: Vec<NodeId> = (0..self.nodes.len()).collect();
        let edges = self
            .nodes
            .iter()
            .enumerate()
            .flat_map(|(id, node)| node.parents.iter().map(move |parent| (id, *parent)));
        for (a, b) in edges
            .chain(self.stores.iter().flat_map(|store| store.nodes.windows(2).map(|pair| (pair[0], pair[1]))))
        {
            let (low, high) = (first[a].min(first[b]), first[a].max(first[b]));
            first.iter_mut().filter(|first| **first == high).for_each(|first| *first = low);
        }
        let mut parts: BTreeMap<NodeId, Subtopology> = BTreeMap::new();
        for (id, first) in first.iter().enumerate() {
            parts.entry(*first).or_default().nodes.push(id);
        }
        for (root, mut part) in parts {
            let within =
                |nodes: Vec<NodeId>| (0..nodes.len()).filter(|at| first[nodes[*at]] == root).collect();
            part.sources = within(self.sources.iter().map(|source| source.node).collect());
            part.sinks = within(self.sinks.iter().map(|sink| sink.node).collect());
            part.stores = within(self.stores.iter().map(|store| store.nodes[0]).collect());
            part.punctuators = within(self.punctuators.iter().map(|punctuator| punctuator.node).collect());
            if part.sources.iter().any(|source| self.sources[*source].global.is_some()) {
                self.global.nodes.extend(part.nodes);
                self.global.sources.extend(part.sources);
                self.global.stores.extend(part.stores);
            } else {
                self.subtopologies.push(part);
            }
        }
    }

    pub(crate) fn titled_parts(&self) -> impl Iterator<Item = (String, &Subtopology)> {
        let numbered =
            self.subtopologies.iter().enumerate().map(|(id, part)| (format!("Subtopology {id}"), part));
        numbered.chain((!self.global.nodes.is_empty()).then(|| ("Global tables".into(), &self.global)))
    }

    pub(crate) fn stores_of(&self, node: NodeId) -> impl Iterator<Item = (StoreId, &StoreSpec)> {
        self.stores.iter().enumerate().filter(move |(_, store)| store.nodes.contains(&node))
    }
}
