//! A finished topology: its operators, topics and stores, and the subtopologies that they form.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::collect::CollectTree;

use super::{AsyncOperator, Buffer, Cx, Flow, Input, KeyGroup, LastRow, Step, WriteOrder};
use crate::{Partitioner, Result};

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
pub(crate) type TimeOf = Box<dyn Fn(Input<'_>, Option<LastRow>) -> Step<i64> + Send + Sync>;
type RoutingKey = Box<dyn Fn(&[u8]) -> Option<Buffer> + Send + Sync>;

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
    /// The sink that writes it, if it is a repartition topic.
    pub(crate) written_by: Option<SinkId>,
    /// The names of the topics that it reads. `topic` is then an empty topic that stands for them in the group.
    pub(crate) pattern: Option<regex::Regex>,
    pub(crate) partitioner: Option<Partitioner>,
    /// Turns a record's key into the bytes that should have chosen its partition.
    pub(crate) routing_key: RoutingKey,
    /// The position of its key group, if its keys are checked.
    pub(crate) key_group: Option<usize>,
}

impl Source {
    /// Whether it reads this topic of another application.
    pub(crate) fn reads(&self, topic: &str) -> bool {
        match (&self.pattern, &self.topic) {
            (Some(pattern), _) => pattern.is_match(topic),
            (None, TopicName::External(name)) => name == topic,
            (None, TopicName::Internal(_)) => false,
        }
    }
}

pub(crate) struct Sink {
    pub(crate) node: NodeId,
    pub(crate) topic: TopicName,
    pub(crate) partitioner: Option<Partitioner>,
}

/// How a store's keys are laid out, as far as queries can read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Layout {
    KeyValue,
    Versioned { history: i64 },
    Windows(crate::dsl::windows::Shape),
    Internal,
}

impl Layout {
    /// Whether it has tumbling or hopping windows.
    pub(super) fn is_hopping(self) -> bool {
        matches!(self, Layout::Windows(crate::dsl::windows::Shape::Hopping { .. }))
    }
}

pub(crate) struct StoreSpec {
    pub(crate) name: String,
    pub(crate) layout: Layout,
    /// All that decides how its bytes are read: its kind, its windows and its types.
    pub(crate) definition: String,
    /// For windows, the stores whose operators may still join a result with them.
    pub(crate) joined_with: BTreeSet<StoreId>,
    /// The operators that use it.
    pub(crate) nodes: Vec<NodeId>,
}

type Punctuate = Box<dyn Fn(&mut Cx<'_>, i64) -> Result<()> + Send + Sync>;

pub(crate) struct Punctuator {
    pub(crate) node: NodeId,
    pub(crate) schedule: Schedule,
    pub(crate) run: Punctuate,
}

/// A store that has a stream time.
pub(crate) struct Timer {
    pub(crate) store: StoreId,
    pub(crate) closer: Option<Closer>,
}

/// The part of an operator that emits what is due when its stream time moves without a record.
pub(crate) struct Closer {
    /// How long after the latest record everything is due.
    pub(crate) open_for: i64,
    pub(crate) run: Punctuate,
}

/// A join that looks the records of a stream up in a table.
pub(crate) struct LookupJoin {
    pub(crate) name: String,
    pub(crate) node: NodeId,
    pub(crate) stream: NodeId,
    pub(crate) table: NodeId,
    /// The stores from which it reads the table's rows.
    pub(crate) stores: Vec<StoreId>,
}

/// A join of tables by a foreign key.
pub(crate) struct ForeignKeyJoin {
    pub(crate) name: String,
    /// The store of the left table's task.
    pub(crate) sent: StoreId,
    pub(crate) right: NodeId,
    /// The operators that read its two topics.
    pub(crate) subscriptions: NodeId,
    pub(crate) responses: NodeId,
}

/// Operators that exchange records directly, and so run in the same tasks. Its lists are positions in those of the graph.
#[derive(Default)]
pub(crate) struct Subtopology {
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) sources: Vec<usize>,
    pub(crate) sinks: Vec<SinkId>,
    pub(crate) stores: Vec<StoreId>,
    pub(crate) punctuators: Vec<usize>,
    pub(crate) timers: Vec<usize>,
    pub(crate) calls: Vec<usize>,
    pub(crate) contributions: Vec<usize>,
}

#[derive(Default)]
pub(crate) struct Graph {
    pub(crate) nodes: Vec<Node>,
    pub(crate) sources: Vec<Source>,
    pub(crate) sinks: Vec<Sink>,
    pub(crate) stores: Vec<StoreSpec>,
    pub(crate) punctuators: Vec<Punctuator>,
    /// In the order of their operators.
    pub(crate) timers: Vec<Timer>,
    pub(crate) calls: Vec<AsyncOperator>,
    pub(crate) contributions: Vec<super::Contributions>,
    pub(crate) processors: BTreeSet<NodeId>,
    pub(crate) lookups: Vec<LookupJoin>,
    pub(crate) foreign_key_joins: Vec<ForeignKeyJoin>,
    pub(crate) key_groups: Vec<KeyGroup>,
    pub(crate) flow: Flow,
    /// Disjoint sets of sources whose topics must have equal partition counts.
    pub(crate) copartitioned: Vec<BTreeSet<usize>>,
    pub(crate) subtopologies: Vec<Subtopology>,
    /// Indexed by subtopology.
    pub(crate) write_orders: Vec<WriteOrder>,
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

    /// These operators, and all whose records reach them in the same task.
    pub(crate) fn ancestors(&self, nodes: impl IntoIterator<Item = NodeId>) -> BTreeSet<NodeId> {
        self.ancestors_without(nodes, None)
    }

    /// The same on the paths that avoid one operator.
    pub(super) fn ancestors_without(
        &self,
        nodes: impl IntoIterator<Item = NodeId>,
        avoided: Option<NodeId>,
    ) -> BTreeSet<NodeId> {
        let mut upstream: BTreeSet<NodeId> = nodes.into_iter().collect_tree();
        // An operator comes after its parents.
        for (id, node) in self.nodes.iter().enumerate().rev() {
            if upstream.contains(&id) && Some(id) != avoided {
                upstream.extend(&node.parents);
            }
        }
        upstream
    }

    /// The ancestors of a stream, without the tables in which it has only looked records up.
    pub(super) fn stream_ancestors(&self, node: NodeId) -> BTreeSet<NodeId> {
        let mut upstream = BTreeSet::from([node]);
        for (id, node) in self.nodes.iter().enumerate().rev() {
            match self.lookups.iter().find(|lookup| lookup.node == id) {
                _ if !upstream.contains(&id) => {}
                Some(lookup) => _ = upstream.insert(lookup.stream),
                None => upstream.extend(&node.parents),
            }
        }
        upstream
    }

    pub(crate) fn sources_among(&self, nodes: &BTreeSet<NodeId>) -> BTreeSet<usize> {
        (0..self.sources.len()).filter(|at| nodes.contains(&self.sources[*at].node)).collect_tree()
    }

    /// The sources whose records reach a store, and whose partitions it therefore has.
    pub(crate) fn sources_of(&self, store: StoreId) -> BTreeSet<usize> {
        self.sources_among(&self.ancestors(self.stores[store].nodes.iter().copied()))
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
            part.timers = within(self.timers.iter().map(|timer| self.stores[timer.store].nodes[0]).collect());
            part.contributions =
                within(self.contributions.iter().map(|own| self.stores[own.store].nodes[0]).collect());
            part.calls = within(self.calls.iter().map(|calls| calls.node).collect());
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
