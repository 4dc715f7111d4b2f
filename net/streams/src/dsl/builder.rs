//! Collects a topology's operators, and checks it.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    sync::{Arc, OnceLock},
};

use super::{GlobalTable, KeyValueStore, Stream, Table, stream::Partitioning};
use crate::{
    Data, DecodeError, Error, Result, Topic, Topology,
    engine::{
        Cx, Graph, Input, Layout, Node, NodeId, Port, Sink, SinkId, Source, Step, StoreId, StoreSpec,
        TopicName, encoded,
    },
};

/// Builds a [`Topology`]: take streams and tables from it, apply operators to them, and call [`build`](Self::build).
///
/// Operators with state take a name, which names their store and their internal topics. It has to be unique, and to stay the same
/// from one version of the application to the next.
#[derive(Default)]
pub struct Builder {
    pub(super) graph: RefCell<Graph>,
    /// The sources of the processors that use each store.
    pub(super) store_users: RefCell<BTreeMap<StoreId, BTreeSet<usize>>>,
    /// The first mistake, which `build` reports.
    mistake: RefCell<Option<Error>>,
    /// For each repartitioning, its source and whether records without a key pass.
    repartitions: RefCell<Vec<(NodeId, Arc<OnceLock<()>>)>>,
    /// Pairs of a repartitioning's source and sink.
    links: RefCell<Vec<(NodeId, NodeId)>>,
}

/// Decodes a record and finds its time.
fn read<K: 'static, V: 'static>(
    topic: &Topic<K, V>,
    input: Input<'_>,
) -> Result<(K, V, i64), (&'static str, DecodeError)> {
    let key = topic.key.decode(input.record.key).map_err(|error| ("key", error))?;
    let value = topic.value.decode(input.record.value).map_err(|error| ("value", error))?;
    let time = topic.timestamps.as_ref().map_or(input.timestamp, |of| of(&key, &value, input.timestamp));
    Ok((key, value, time))
}

impl Builder {
    /// An empty topology.
    pub fn new() -> Builder {
        Builder::default()
    }

    /// The records of a topic.
    pub fn stream<K: 'static, V: 'static>(&self, topic: impl Into<Topic<K, V>>) -> Stream<'_, K, V> {
        let topic = topic.into();
        self.source(TopicName::External(topic.name.clone()), 0, topic)
    }

    /// The latest value of each key of a topic. A null value deletes its key, and a later offset wins over a later time.
    pub fn table<K: Data, V: Data>(&self, topic: impl Into<Topic<K, V>>) -> Table<'_, K, V> {
        let topic = topic.into();
        let name = format!("{}-store", topic.name);
        self.stream::<K, Option<V>>(topic.with_deletions()).changes_to_table(&name)
    }

    /// A table of which every instance has all rows, so that a stream can look up any key without repartitioning. An instance reads
    /// it to its end before it processes anything else. It is stored and queried under the name of its topic.
    pub fn global_table<K: Data, V: Data>(&self, topic: impl Into<Topic<K, V>>) -> GlobalTable<K, V> {
        let mut topic = topic.into().with_deletions();
        // Nothing depends on the times of its rows, so none is out of range.
        topic.timestamps = Some(Arc::new(|_, _, _| 0));
        let (name, at) = (topic.name.clone(), self.graph.borrow().sources.len());
        let changes = self.stream::<K, Option<V>>(topic);
        let store = self.store(&name, Layout::KeyValue, changes.node);
        self.graph.borrow_mut().sources[at].global = Some(store);
        changes.port.attach(Box::new(move |cx, key, value, time| match key.is_null() {
            true => cx.drop_record(),
            false => cx.store(store, &encoded(key)?, value.as_ref().filter(|value| !value.is_null()), time),
        }));
        GlobalTable::new(store)
    }

    /// A store for [processors](super::Processor).
    pub fn key_value_store<K: Data, V: Data>(&self, name: &str) -> KeyValueStore<K, V> {
        let store = self.store(name, Layout::KeyValue, 0);
        self.graph.borrow_mut().stores[store].nodes.clear();
        KeyValueStore::new(store)
    }

    /// Finishes the topology.
    ///
    /// # Errors
    /// The first mistake in it, such as a name that is used twice.
    pub fn build(self) -> Result<Topology> {
        if let Some(unused) = self.graph.borrow().stores.iter().find(|store| store.nodes.is_empty()) {
            self.refuse(format!(
                "no processor uses the store {}: return it from Processor::stores",
                unused.name
            ));
        }
        if self.graph.borrow().sources.iter().all(|source| source.global.is_some()) {
            self.refuse("the topology reads no topic: call Builder::stream or Builder::table".into());
        }
        let mut graph = self.graph.into_inner();
        self.mistake.into_inner().map_or(Ok(()), Err)?;
        graph.divide();
        Ok(Topology(Arc::new(graph)))
    }

    pub(super) fn refuse(&self, why: String) {
        self.mistake.borrow_mut().get_or_insert(Error::invalid(why));
    }

    fn check_name(&self, name: &str) {
        if let Err(why) = ottla_base::types::TopicName::new(name) {
            self.refuse(format!("{name:?} cannot name a topic or a store. {why}"));
        }
    }

    pub(super) fn node(&self, label: &str, parents: &[NodeId]) -> NodeId {
        let nodes = &mut self.graph.borrow_mut().nodes;
        nodes.push(Node { label: label.into(), parents: parents.to_vec() });
        nodes.len() - 1
    }

    pub(super) fn store(&self, name: &str, layout: Layout, node: NodeId) -> StoreId {
        self.check_name(name);
        let stores = &mut self.graph.borrow_mut().stores;
        if stores.iter().any(|store| store.name == name) {
            self.refuse(format!("two stores are named {name}: give each operator its own name"));
        }
        stores.push(StoreSpec { name: name.into(), layout, nodes: vec![node] });
        stores.len() - 1
    }

    pub(super) fn sink(&self, topic: TopicName, parent: NodeId) -> SinkId {
        let (TopicName::External(name) | TopicName::Internal(name)) = &topic;
        self.check_name(name);
        let node = self.node(&format!("write {name}"), &[parent]);
        let sinks = &mut self.graph.borrow_mut().sinks;
        sinks.push(Sink { node, topic });
        sinks.len() - 1
    }

    pub(super) fn source<K: 'static, V: 'static>(
        &self,
        name: TopicName,
        partitions: i32,
        topic: Topic<K, V>,
    ) -> Stream<'_, K, V> {
        let (port, has_plain_keys) = (Arc::<Port<K, V>>::default(), topic.has_plain_keys);
        let time_of = topic.timestamps.is_some().then(|| topic.clone()).map(
            |topic| -> Box<dyn Fn(Input<'_>) -> Step<i64> + Send + Sync> {
                Box::new(move |input| match read(&topic, input) {
                    Ok((.., time)) => Step::Done(time),
                    Err((_, DecodeError::Invalid(_))) => Step::Done(-1),
                    Err((_, DecodeError::Pending(future))) => Step::Pending(future),
                })
            },
        );
        let out = port.clone();
        let process = Box::new(move |cx: &mut Cx<'_>, input: Input<'_>| {
            match read(&topic, input) {
                Ok((key, value, time)) if cx.admits(time)? => {
                    *cx.stream_time = time.max(*cx.stream_time);
                    out.send(cx, &key, &value, time)?;
                }
                Ok(_) => {}
                Err((part, DecodeError::Invalid(why))) => {
                    cx.reject(format_args!("its {part} cannot be decoded: {why}"))?
                }
                Err((_, DecodeError::Pending(future))) => return Ok(Step::Pending(future)),
            }
            Ok(Step::Done(()))
        });
        let (node, at) =
            self.add_source(Source { node: 0, topic: name, partitions, process, time_of, global: None });
        let partitioning =
            if has_plain_keys { Partitioning::ByKey(Rc::new([at].into())) } else { Partitioning::Unknown };
        Stream { builder: self, node, port, partitioning }
    }

    fn add_source(&self, source: Source) -> (NodeId, usize) {
        let (TopicName::External(name) | TopicName::Internal(name)) = &source.topic;
        self.check_name(name);
        if self.graph.borrow().sources.iter().any(|known| known.topic == source.topic) {
            self.refuse(match source.topic {
                TopicName::External(_) => format!("the topic {name} is read twice: read it once, and use that stream or table in both places"),
                TopicName::Internal(_) => format!("two repartition topics are named {name}: give each operator its own name"),
            });
        }
        let node = self.node(&format!("read {name}"), &[]);
        let sources = &mut self.graph.borrow_mut().sources;
        sources.push(Source { node, ..source });
        (node, sources.len() - 1)
    }

    /// Notes that `source` reads what `sink` writes. Once `passes_null` is set, records without a key are written too.
    pub(super) fn link(&self, sink: SinkId, source: NodeId, passes_null: Arc<OnceLock<()>>) {
        self.links.borrow_mut().push((source, self.graph.borrow().sinks[sink].node));
        self.repartitions.borrow_mut().push((source, passes_null));
    }

    /// Lets records without a key reach this operator through every repartitioning before it.
    pub(super) fn needs_null_keys(&self, node: NodeId) {
        let (mut upstream, mut waiting) = (BTreeSet::new(), vec![node]);
        while let Some(node) = waiting.pop() {
            if upstream.insert(node) {
                waiting.extend(&self.graph.borrow().nodes[node].parents);
                waiting.extend(
                    self.links.borrow().iter().filter(|(source, _)| *source == node).map(|(_, sink)| sink),
                );
            }
        }
        upstream.into_iter().for_each(|node| self.passes_null_keys(node));
    }

    /// The same for just the repartitioning that this source reads.
    pub(super) fn passes_null_keys(&self, node: NodeId) {
        for (_, passes_null) in self.repartitions.borrow().iter().filter(|(source, _)| *source == node) {
            passes_null.get_or_init(|| ());
        }
    }

    /// Requires that the topics of these sources have equal partition counts.
    pub(super) fn copartition(&self, mut sources: BTreeSet<usize>) {
        let groups = &mut self.graph.borrow_mut().copartitioned;
        let overlapping: Vec<_> = groups.extract_if(.., |group| !group.is_disjoint(&sources)).collect();
        sources.extend(overlapping.into_iter().flatten());
        groups.extend((1 < sources.len()).then_some(sources));
    }
}
