//! Aggregations of a table's rows by another key. A change subtracts the old row from its group and adds the new one.

use std::sync::{Arc, OnceLock};

use super::{Shared, Stream, Table, aggregate::update, table::unless_null};
use crate::{
    Data, Result,
    engine::{Buffer, Cx, Layout, Port, StoreId, contributions, encoded},
};

/// The value to subtract, and the value to add.
type Move<V> = (Option<V>, Option<V>);
/// A row's group, and the value that it adds to that.
type Contribution<K, V> = Option<(K, V)>;

/// The rows of a table in groups, as [`Table::group_by`] returns them.
pub struct GroupedTable<'b, K, V> {
    moves: Stream<'b, K, Move<V>>,
    grouping: Arc<Grouping<K, V>>,
}

/// The operator of `group_by`.
struct Grouping<K, V> {
    /// The store for its [contributions]. Windows have none, because they expire without a change.
    store: Option<StoreId>,
    /// The name of its first aggregation.
    name: OnceLock<String>,
    out: Arc<Port<K, Move<V>>>,
}

impl<K: Data, V: Data> Grouping<K, V> {
    /// The store and the key of a row's contribution, if those are stored.
    fn entry(&self, cx: &Cx<'_>, key: &impl Data) -> Result<Option<(StoreId, Buffer)>> {
        let Some((store, name)) = self.store.zip(self.name.get()) else { return Ok(None) };
        let entry = contributions::entry(name, &encoded(key)?);
        Ok(cx.has_contributions(store)?.then_some((store, entry)))
    }

    /// Stores a contribution. Returns the one before, and whether that differs.
    fn replace(
        cx: &mut Cx<'_>,
        (store, entry): &(StoreId, Buffer),
        new: &Contribution<K, V>,
        time: i64,
    ) -> Result<(Contribution<K, V>, bool)> {
        let bytes = new.as_ref().map(encoded).transpose()?;
        if cx.stores[*store]
            .get(entry, |row| Ok(row.map(|row| row.value) == bytes.as_ref().map(|bytes| &bytes[..])))?
        {
            return Ok((new.clone(), false));
        }
        let old = cx.read(*store, entry)?.map(|(old, _)| old);
        cx.store(*store, entry, new.as_ref(), time).map(|()| (old, true))
    }

    fn send(
        &self,
        cx: &mut Cx<'_>,
        old: Contribution<K, V>,
        new: Contribution<K, V>,
        time: i64,
    ) -> Result<()> {
        match (old, new) {
            (Some((left, old)), Some((joined, new))) if *encoded(&left)? == *encoded(&joined)? => {
                self.out.send(cx, &joined, &(Some(old), Some(new)), time)
            }
            (old, new) => {
                old.map_or(Ok(()), |(group, old)| self.out.send(cx, &group, &(Some(old), None), time))?;
                new.map_or(Ok(()), |(group, new)| self.out.send(cx, &group, &(None, Some(new)), time))
            }
        }
    }
}

impl<'b, K: Data, V: Data> Table<'b, K, V> {
    /// Gives each row the key of a group, and the value that it contributes. A row whose new key is null is in no group.
    pub fn group_by<K2: Data, V2: Data>(
        &self,
        group_of: impl Fn(&K, &V) -> (K2, V2) + Shared,
    ) -> GroupedTable<'b, K2, V2> {
        self.lineage.send_old(self.changes.builder, true);
        let moves = self.used().child("group by");
        let store = self.store_for_contributions();
        let grouping = Arc::new(Grouping { store, name: OnceLock::new(), out: moves.port.clone() });
        let contribution = Arc::new(move |key: &K, row: &Option<V>| {
            let (group, value) = group_of(key, row.as_ref()?);
            Some((unless_null(group)?, unless_null(value)?))
        });
        let (own, of) = (grouping.clone(), contribution.clone());
        self.changes.port.attach(Box::new(move |cx, key, change, time| {
            if !change.is_latest {
                return Ok(());
            }
            let new = of(key, &change.new);
            let old = match own.entry(cx, key)? {
                Some(entry) => Grouping::replace(cx, &entry, &new, time)?.0,
                None => of(key, &change.old),
            };
            own.send(cx, old, new, time)
        }));
        let own = grouping.clone();
        self.skipped.attach(Box::new(move |cx, key, row, time| {
            let Some(entry) = own.entry(cx, key)? else { return Ok(()) };
            let new = contribution(key, row);
            let (old, differs) = Grouping::replace(cx, &entry, &new, time)?;
            if differs { own.send(cx, old, new, time.max(0)) } else { Ok(()) }
        }));
        GroupedTable { moves: moves.with_new_keys(), grouping }
    }

    fn store_for_contributions(&self) -> Option<StoreId> {
        let stores = &mut self.changes.builder.graph.borrow_mut().stores;
        let has_rows = |store: &StoreId| {
            let layout = stores.get(*store).map(|spec| spec.layout);
            self.closing.is_none() && matches!(layout, Some(Layout::KeyValue | Layout::Versioned { .. }))
        };
        let store = self.lineage.stores_read().into_iter().find(has_rows)?;
        stores[store].has_contributions = true;
        self.lineage.send_skipped();
        Some(store)
    }
}

impl<'b, K: Data, V: Data> GroupedTable<'b, K, V> {
    /// The number of rows in each group. A group that becomes empty has the count 0.
    pub fn count(&self, name: &str) -> Table<'b, K, i64> {
        self.fold("count rows", name, |count, _, _| count.unwrap_or(0) + 1, |count, _, _| count - 1)
    }

    /// Combines the values of each group, starting with the first.
    pub fn reduce(
        &self,
        name: &str,
        add: impl Fn(V, &V) -> V + Shared,
        subtract: impl Fn(V, &V) -> V + Shared,
    ) -> Table<'b, K, V> {
        self.fold("reduce rows", name, super::aggregate::reducing(add), move |reduced, _, value| {
            subtract(reduced, value)
        })
    }

    /// Adds the values of each group to a copy of `initial`.
    pub fn aggregate<A: Data>(
        &self,
        name: &str,
        initial: A,
        add: impl Fn(&mut A, &K, &V) + Shared,
        subtract: impl Fn(&mut A, &K, &V) + Shared,
    ) -> Table<'b, K, A> {
        self.fold(
            "aggregate rows",
            name,
            super::aggregate::folding(initial, add),
            move |mut aggregate, key, value| {
                subtract(&mut aggregate, key, value);
                aggregate
            },
        )
    }

    fn fold<A: Data>(
        &self,
        label: &str,
        name: &str,
        add: impl Fn(Option<A>, &K, &V) -> A + Shared,
        subtract: impl Fn(A, &K, &V) -> A + Shared,
    ) -> Table<'b, K, A> {
        self.grouping.name.get_or_init(|| name.into());
        let input = self.moves.by_key(name);
        let (table, out, store) = Table::aggregated(input.child(label), name, Layout::KeyValue);
        input.port.attach(Box::new(move |cx, key, (old, new), time| {
            let (change, time) =
                update(cx, store, &encoded(key)?, time, out.settings.sends_old(), &|aggregate: Option<
                    A,
                >| {
                    let rest = aggregate.map(|all| old.iter().fold(all, |all, old| subtract(all, key, old)));
                    new.iter().fold(rest, |rest, new| Some(add(rest, key, new)))
                })?;
            out.port.send(cx, key, &change, time)
        }));
        table
    }
}
