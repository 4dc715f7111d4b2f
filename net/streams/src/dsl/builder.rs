//! Collects a topology's operators, and checks it.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use super::{GlobalTable, KeyValueStore, Stream, Table, definition};
use crate::{
    Data, Error, Partitioner, Result, Topic, Topology,
    engine::{
        Closer, Flow, Graph, Layout, Node, NodeId, Sink, SinkId, StoreId, StoreSpec, Timer, TopicName,
        WriteOrder, encoded,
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
    /// The sources whose equal keys an operator needs in the same task.
    pub(super) keyed: RefCell<BTreeSet<usize>>,
    /// The joins of tables that run at the end of each step.
    pub(super) deferred_joins: RefCell<Vec<NodeId>>,
    /// The first mistake, which `build` reports.
    mistake: RefCell<Option<Error>>,
    /// For each repartitioning, its source and whether records without a key pass.
    repartitions: RefCell<Vec<(NodeId, Arc<OnceLock<()>>)>>,
    /// Pairs of a repartitioning's source and sink.
    links: RefCell<Vec<(NodeId, NodeId)>>,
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
        topic.has_untimed_deletions = false;
        let (name, at) = (topic.name.clone(), self.graph.borrow().sources.len());
        let changes = self.stream::<K, Option<V>>(topic);
        let store = self.store(&name, Layout::KeyValue, definition::<K, V>("a table"), changes.node);
        {
            // The partitions are merged by the records' own timestamps, so that a key's later row comes last.
            let source = &mut self.graph.borrow_mut().sources[at];
            (source.global, source.time_of) = (Some(store), None);
        }
        changes.port.attach(Box::new(move |cx, key, value, time| match key.is_null() {
            true => cx.drop_record(),
            false => cx.store(store, &encoded(key)?, value.as_ref().filter(|value| !value.is_null()), time),
        }));
        GlobalTable::new(store)
    }

    /// A store for [processors](super::Processor).
    pub fn key_value_store<K: Data, V: Data>(&self, name: &str) -> KeyValueStore<K, V> {
        KeyValueStore::new(self.store_of_processors(name, Layout::KeyValue, definition::<K, V>("a table")))
    }

    pub(super) fn store_of_processors(&self, name: &str, layout: Layout, definition: String) -> StoreId {
        let store = self.store(name, layout, definition, 0);
        self.graph.borrow_mut().stores[store].nodes.clear();
        store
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
        self.check_patterns();
        self.form_key_groups();
        let mut graph = self.graph.into_inner();
        self.mistake.into_inner().map_or(Ok(()), Err)?;
        graph.divide();
        graph.flow = Flow::of(&graph)?;
        graph.write_orders = graph.subtopologies.iter().map(|part| WriteOrder::of(&graph, part)).collect();
        Ok(Topology(Arc::new(graph)))
    }

    pub(super) fn refuse(&self, why: String) {
        self.mistake.borrow_mut().get_or_insert(Error::invalid(why));
    }

    pub(super) fn check_name(&self, name: &str) {
        if let Err(why) = ottla_base::types::TopicName::new(name) {
            self.refuse(format!("{name:?} cannot name a topic or a store. {why}"));
        }
    }

    pub(super) fn node(&self, label: &str, parents: &[NodeId]) -> NodeId {
        let nodes = &mut self.graph.borrow_mut().nodes;
        nodes.push(Node { label: label.into(), parents: parents.to_vec() });
        nodes.len() - 1
    }

    pub(super) fn store(&self, name: &str, layout: Layout, definition: String, node: NodeId) -> StoreId {
        self.check_name(name);
        let stores = &mut self.graph.borrow_mut().stores;
        if stores.iter().any(|store| store.name == name) {
            self.refuse(format!("two stores are named {name}: give each operator its own name"));
        }
        stores.push(StoreSpec {
            name: name.into(),
            layout,
            definition,
            joined_with: BTreeSet::new(),
            nodes: vec![node],
        });
        stores.len() - 1
    }

    pub(super) fn sink(&self, topic: TopicName, partitioner: Option<Partitioner>, parent: NodeId) -> SinkId {
        let (TopicName::External(name) | TopicName::Internal(name)) = &topic;
        self.check_name(name);
        if matches!(partitioner, Some(Partitioner::Unchecked)) {
            self.refuse(format!("{name} cannot be written with Partitioner::Unchecked: choose a partitioner that computes a partition"));
        }
        let node = self.node(&format!("write {name}"), &[parent]);
        let sinks = &mut self.graph.borrow_mut().sinks;
        sinks.push(Sink { node, topic, partitioner });
        sinks.len() - 1
    }

    /// Notes that `source` reads what `sink` writes. Once `passes_null` is set, records without a key are written too.
    pub(super) fn link(&self, sink: SinkId, source: NodeId, passes_null: Arc<OnceLock<()>>) {
        self.graph
            .borrow_mut()
            .sources
            .iter_mut()
            .filter(|known| known.node == source)
            .for_each(|source| source.written_by = Some(sink));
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

    /// Gives a store a stream time.
    pub(super) fn timer(&self, store: StoreId, closer: Option<Closer>) {
        self.graph.borrow_mut().timers.push(Timer { store, closer });
    }
}
