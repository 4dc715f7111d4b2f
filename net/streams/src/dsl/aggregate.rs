//! Aggregations of a stream by key, and what they share with the windowed ones.

use super::{
    Shared, Stream, Table, definition,
    lineage::Origin,
    table::{Change, Publisher, unless_null},
};
use crate::{
    Data, Error, Result,
    engine::{Buffer, Cx, Layout, StoreId, decoded, encoded},
};

/// Adds a record to an aggregate, or begins one.
pub(super) type Fold<K, V, A> = Box<dyn Fn(Option<A>, &K, &V) -> A + Send + Sync>;

pub(super) fn counting<K, V>() -> Fold<K, V, i64> {
    Box::new(|count, _, _| count.unwrap_or(0) + 1)
}

pub(super) fn reducing<K, V: Data>(reduce: impl Fn(V, &V) -> V + Shared) -> Fold<K, V, V> {
    Box::new(move |reduced, _, value| reduced.map_or_else(|| value.clone(), |reduced| reduce(reduced, value)))
}

pub(super) fn folding<K, V, A: Data>(initial: A, add: impl Fn(&mut A, &K, &V) + Shared) -> Fold<K, V, A> {
    Box::new(move |aggregate, key, value| {
        let mut aggregate = aggregate.unwrap_or_else(|| initial.clone());
        add(&mut aggregate, key, value);
        aggregate
    })
}

/// Replaces a stored aggregate with what `change` makes of it. Returns the change and its time, the latest that the row has seen.
pub(super) fn update<A: Data>(
    cx: &mut Cx<'_>,
    store: StoreId,
    key: &[u8],
    time: i64,
    keeps_old: bool,
    change: &dyn Fn(Option<A>) -> Option<A>,
) -> Result<(Change<A>, i64)> {
    cx.save_replaced(store, key, time)?;
    let (mut result, mut time) = (Change { new: None, old: None, is_latest: true }, time);
    cx.stores[store].update(key, &mut Buffer::new(), &mut |row, out| {
        let old: Option<A> = row.map(|row| decoded(row.value)).transpose()?;
        time = row.map_or(time, |row| row.time.max(time));
        result.old = if keeps_old { old.clone() } else { None };
        result.new = change(old).and_then(unless_null);
        let written = result.new.as_ref().map(|new| new.encode(out)).transpose();
        Ok(written.map_err(|why| Error::unencodable(std::any::type_name::<A>(), &why))?.map(|()| time))
    })?;
    Ok((result, time))
}

impl<'b, K: Data, A: Data> Table<'b, K, A> {
    /// The table of an aggregation, whose operator has yet to be attached.
    pub(super) fn aggregated(
        changes: Stream<'b, K, Change<A>>,
        name: &str,
        layout: Layout,
    ) -> (Self, Publisher<K, A>, StoreId) {
        let definition = match layout {
            Layout::Windows(shape) => definition::<K, A>(shape),
            _ => definition::<K, A>("a table"),
        };
        let store = changes.builder.store(name, layout, definition, changes.node);
        let (table, out) = Table::new(changes, Origin::Aggregate, None);
        out.settings.store.get_or_init(|| store);
        (table, out, store)
    }
}

/// Aggregations by key. They drop records whose key or value is null, and each other record gives one change.
impl<'b, K: Data, V: Data> Stream<'b, K, V> {
    /// The number of records of each key.
    pub fn count(&self, name: &str) -> Table<'b, K, i64> {
        self.fold("count", name, counting())
    }

    /// Combines the values of each key, starting with the first.
    pub fn reduce(&self, name: &str, reduce: impl Fn(V, &V) -> V + Shared) -> Table<'b, K, V> {
        self.fold("reduce", name, reducing(reduce))
    }

    /// Adds the records of each key to a copy of `initial`.
    pub fn aggregate<A: Data>(
        &self,
        name: &str,
        initial: A,
        add: impl Fn(&mut A, &K, &V) + Shared,
    ) -> Table<'b, K, A> {
        self.fold("aggregate", name, folding(initial, add))
    }

    fn fold<A: Data>(&self, label: &str, name: &str, fold: Fold<K, V, A>) -> Table<'b, K, A> {
        let input = self.by_key(name);
        let (table, out, store) = Table::aggregated(input.child(label), name, Layout::KeyValue);
        input.add_to_table(store, out, fold);
        table
    }

    /// Adds each record to the aggregate of its key.
    pub(super) fn add_to_table<A: Data>(&self, store: StoreId, out: Publisher<K, A>, fold: Fold<K, V, A>) {
        self.port.attach(Box::new(move |cx, key, value, time| {
            if key.is_null() || value.is_null() {
                return cx.drop_record();
            }
            let (change, time) = update(cx, store, &encoded(key)?, time, out.settings.sends_old(), &|old| {
                Some(fold(old, key, value))
            })?;
            out.port.send(cx, key, &change, time)
        }));
    }
}
