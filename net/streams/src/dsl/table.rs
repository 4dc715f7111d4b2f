//! Tables, and their operators on one row.

use std::{rc::Rc, sync::Arc, time::Duration};

use super::{
    Shared, Stream, definition,
    lineage::{Lineage, Origin, Settings},
    versioned,
};
use crate::{
    Data, Result, Topic,
    engine::{Cx, Layout, Port, StoreId, encoded, millis},
};

/// A row before and after. `old` is there only if a later operator has asked for it.
pub(super) struct Change<V> {
    pub(super) new: Option<V>,
    pub(super) old: Option<V>,
    /// False if a versioned table has a later version of the row.
    pub(super) is_latest: bool,
}

/// Which version of a row a lookup wants.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    /// The one that the table has emitted last. A window whose final result is still to come has none.
    Latest,
    /// The one at this time, for a stream. A table without versions or a history gives what it has now.
    At(i64),
    /// The same through a join of tables, which has no versions: only a plain table's history counts.
    JoinedAt(i64),
}

/// Returns a row's value and time.
pub(super) type Lookup<K, V> =
    Arc<dyn Fn(&mut Cx<'_>, &K, Version) -> Result<Option<(V, i64)>> + Send + Sync>;

/// When the windows of a table close.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Closing {
    /// How long after their end they can still change.
    pub(super) after_end: i64,
    /// How long after a record all its windows are closed.
    pub(super) after_record: i64,
}

/// The latest value of each key. Operators see each of its changes.
pub struct Table<'b, K, V> {
    pub(super) changes: Stream<'b, K, Change<V>>,
    pub(super) lineage: Rc<Lineage>,
    pub(super) lookup: Lookup<K, V>,
    pub(super) skipped: Arc<Port<K, Option<V>>>,
    /// The windows, if its keys are those of a windowed aggregation.
    pub(super) closing: Option<Closing>,
}

impl<K, V> Clone for Table<'_, K, V> {
    fn clone(&self) -> Self {
        Table {
            changes: self.changes.clone(),
            lineage: self.lineage.clone(),
            lookup: self.lookup.clone(),
            skipped: self.skipped.clone(),
            closing: self.closing,
        }
    }
}

pub(super) fn unless_null<V: Data>(value: V) -> Option<V> {
    (!value.is_null()).then_some(value)
}

/// Reads a table's own store.
pub(super) fn read<V: Data>(
    cx: &mut Cx<'_>,
    store: StoreId,
    key: &[u8],
    version: Version,
) -> Result<Option<(V, i64)>> {
    match (cx.graph.stores[store].layout, version) {
        (Layout::Versioned { history }, Version::At(time)) => versioned::read(cx, store, history, key, time),
        (Layout::Versioned { history }, _) => versioned::read(cx, store, history, key, i64::MAX),
        (_, Version::At(time) | Version::JoinedAt(time)) => cx.read_as_of(store, key, time),
        (_, Version::Latest) => cx.read(store, key),
    }
}

/// The end of a table's operator: it updates the table's store if there is one, and passes the change on.
pub(super) struct Publisher<K, V> {
    pub(super) settings: Arc<Settings>,
    pub(super) port: Arc<Port<K, Change<V>>>,
    /// Gets the present row where an input has changed without effect on it. That is judged by the present closures, and earlier ones
    /// may have given another row.
    pub(super) skipped: Arc<Port<K, Option<V>>>,
}

impl<K, V> Clone for Publisher<K, V> {
    fn clone(&self) -> Self {
        Publisher { settings: self.settings.clone(), port: self.port.clone(), skipped: self.skipped.clone() }
    }
}

impl<K: Data, V: Data> Publisher<K, V> {
    /// The row before this change, if it is needed: from the table's store, or else from `computed`.
    pub(super) fn old(
        &self,
        cx: &mut Cx<'_>,
        key: &K,
        computed: impl FnOnce() -> Option<V>,
    ) -> Result<Option<V>> {
        match self.settings.store.get() {
            _ if !self.settings.sends_old() => Ok(None),
            Some(store) => Ok(read(cx, *store, &encoded(key)?, Version::Latest)?.map(|(value, _)| value)),
            None => Ok(computed()),
        }
    }

    pub(super) fn skip(&self, cx: &mut Cx<'_>, key: &K, row: Option<V>, time: i64) -> Result<()> {
        if self.settings.sends_skipped() { self.skipped.send(cx, key, &row, time) } else { Ok(()) }
    }

    pub(super) fn publish(&self, cx: &mut Cx<'_>, key: &K, mut change: Change<V>, time: i64) -> Result<()> {
        if let Some(&store) = self.settings.store.get() {
            let (key, value) = (encoded(key)?, change.new.as_ref());
            let is_latest = match cx.graph.stores[store].layout {
                Layout::Versioned { history } => {
                    versioned::write(cx, store, history, &key, value.map(encoded).transpose()?, time)?
                }
                _ => {
                    cx.save_replaced(store, &key, time)?;
                    cx.store(store, &key, value, time).map(|()| Some(true))?
                }
            };
            let Some(is_latest) = is_latest else { return cx.drop_late(store, time) };
            change.is_latest = is_latest;
        }
        self.port.send(cx, key, &change, time)
    }
}

impl<'b, K: Data, V: Data> Table<'b, K, V> {
    /// Makes a table of an operator's output. `computed` returns its rows as long as it has no store.
    pub(super) fn new(
        changes: Stream<'b, K, Change<V>>,
        origin: Origin,
        computed: Option<Lookup<K, V>>,
    ) -> (Self, Publisher<K, V>) {
        let settings = Arc::<Settings>::default();
        let publisher =
            Publisher { settings: settings.clone(), port: changes.port.clone(), skipped: Arc::default() };
        let lineage = Rc::new(Lineage {
            node: changes.node,
            origin,
            settings: settings.clone(),
            is_used: false.into(),
        });
        let lookup: Lookup<K, V> =
            Arc::new(move |cx, key, version| match (settings.store.get(), &computed) {
                (Some(store), _) => read(cx, *store, &encoded(key)?, version),
                (None, Some(computed)) => computed(cx, key, version),
                (None, None) => unreachable!("a table that is looked up was made readable"),
            });
        (Table { changes, lineage, lookup, skipped: publisher.skipped.clone(), closing: None }, publisher)
    }

    /// The table's changes, for a further operator.
    pub(super) fn used(&self) -> &Stream<'b, K, Change<V>> {
        self.lineage.is_used.set(true);
        &self.changes
    }

    /// The table's rows, for a further operator.
    pub(super) fn readable(&self) -> Lookup<K, V> {
        self.lineage.is_used.set(true);
        self.lineage.make_readable(self.changes.builder);
        self.lookup.clone()
    }

    fn stored(self, name: &str, layout: Layout, kind: &str) -> Self {
        let (builder, lineage) = (self.changes.builder, &self.lineage);
        if lineage.is_used.get()
            || lineage.settings.store.get().is_some()
            || matches!(lineage.origin, Origin::Aggregate | Origin::Suppressed(..))
        {
            builder.refuse(format!("the store {name} must be the first thing applied to a table that has none, and cannot follow an aggregation or a suppression"));
        }
        let store = *lineage
            .settings
            .store
            .get_or_init(|| builder.store(name, layout, definition::<K, V>(kind), lineage.node));
        if matches!(layout, Layout::Versioned { .. }) {
            builder.timer(store, None);
        }
        self
    }

    /// Keeps the table's rows in a store, which can be queried by this name. Otherwise they are kept only if an operator needs them.
    pub fn stored_as(self, name: &str) -> Self {
        self.stored(name, Layout::KeyValue, "a table")
    }

    /// The same, with every version of the last `history`. A later time then wins over a later offset, a stream that joins the table
    /// sees it as it was at each record's time, and a change older than the history is dropped.
    pub fn versioned(self, name: &str, history: Duration) -> Self {
        self.stored(name, Layout::Versioned { history: millis(history) }, "a versioned table")
    }

    /// A table whose rows follow from this one's. With `is_filter`, it skips changes from no row to no row.
    fn derive<V2: Data>(
        &self,
        label: &str,
        is_filter: bool,
        of: impl Fn(&K, &V) -> Option<V2> + Shared,
    ) -> Table<'b, K, V2> {
        let (builder, of) = (self.changes.builder, Arc::new(of));
        let (parent, computed) = (self.lookup.clone(), of.clone());
        let lookup: Lookup<K, V2> = Arc::new(move |cx, key, version| {
            Ok(parent(cx, key, version)?.and_then(|(value, time)| Some((computed(key, &value)?, time))))
        });
        let (table, out) =
            Table::new(self.used().child(label), Origin::Derived(self.lineage.clone()), Some(lookup));
        if is_filter {
            table.lineage.send_old(builder, false);
        }
        // A version's deletion matters even if the latest one is deleted already.
        let skips = is_filter && !self.lineage.is_versioned(builder);
        let (own, row_of) = (out.clone(), of.clone());
        self.skipped.attach(Box::new(move |cx, key, row, time| {
            own.skip(cx, key, row.as_ref().and_then(|value| row_of(key, value)), time)
        }));
        self.changes.port.attach(Box::new(move |cx, key, change, time| {
            let new = change.new.as_ref().and_then(|value| of(key, value));
            let old = out.old(cx, key, || change.old.as_ref().and_then(|value| of(key, value)))?;
            if skips && out.settings.sends_old() && new.is_none() && old.is_none() {
                return out.skip(cx, key, None, time);
            }
            out.publish(cx, key, Change { new, old, is_latest: change.is_latest }, time)
        }));
        Table { closing: self.closing, ..table }
    }

    /// Keeps the rows for which `keeps` holds. A row that changes so that it no longer does is deleted.
    pub fn filter(&self, keeps: impl Fn(&K, &V) -> bool + Shared) -> Self {
        self.derive("filter rows", true, move |key, value| keeps(key, value).then(|| value.clone()))
    }

    /// Replaces the value of each row.
    pub fn map_values<V2: Data>(&self, map: impl Fn(&K, &V) -> V2 + Shared) -> Table<'b, K, V2> {
        self.derive("map rows", false, move |key, value| unless_null(map(key, value)))
    }

    /// Sends the changes through the internal topic `NAME-repartition`, so that the table can be joined with topics that have
    /// another partition count or partitioner. Without a count, the topic gets as many partitions as needed.
    pub fn repartition(&self, name: &str, partitions: Option<i32>) -> Self {
        if self.lineage.is_versioned(self.changes.builder) {
            self.changes.builder.refuse(format!("{name} cannot repartition a versioned table, because that would lose versions: call `versioned` after `repartition`"));
        }
        Table {
            closing: self.closing,
            ..self.to_stream().repartition(name, partitions).changes_to_table(name)
        }
    }

    /// Each change as a record. The value of a deletion is `None`.
    pub fn to_stream(&self) -> Stream<'b, K, Option<V>> {
        self.used().then("to stream", |cx, out, key, change, time| out.send(cx, key, &change.new, time))
    }

    /// Each change but deletions as a record.
    pub fn updates(&self) -> Stream<'b, K, V> {
        self.used().then("updates", |cx, out, key, change, time| {
            change.new.iter().try_for_each(|value| out.send(cx, key, value, time))
        })
    }

    /// Writes each change to a topic. A deletion has a null value.
    pub fn to(&self, topic: impl Into<Topic<K, V>>) {
        self.to_stream().to(topic.into().with_deletions());
    }
}

impl<'b, K: Data, V: Data> Stream<'b, K, V> {
    /// The latest value of each key. Records without a key are dropped.
    pub fn to_table(&self, name: &str) -> Table<'b, K, V> {
        self.by_key(name).table_of(name, |value| unless_null(value.clone()))
    }

    fn table_of<V2: Data>(&self, name: &str, row_of: fn(&V) -> Option<V2>) -> Table<'b, K, V2> {
        let (table, out) = Table::new(
            self.child("table"),
            Origin::Changes { name: name.into(), definition: definition::<K, V2>("a table") },
            None,
        );
        self.port.attach(Box::new(move |cx, key, value, time| {
            if key.is_null() {
                return cx.drop_record();
            }
            let old = out.old(cx, key, || None)?;
            out.publish(cx, key, Change { new: row_of(value), old, is_latest: true }, time)
        }));
        table
    }
}

impl<'b, K: Data, V: Data> Stream<'b, K, Option<V>> {
    /// Works like [`to_table`](Self::to_table), with `None` as a deletion.
    pub fn changes_to_table(&self, name: &str) -> Table<'b, K, V> {
        self.by_key(name).table_of(name, |value| value.clone().and_then(unless_null))
    }
}
