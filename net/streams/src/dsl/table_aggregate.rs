//! Aggregations of a table's rows by another key. A change subtracts the old row from its group and adds the new one.

use std::{
    cell::Cell,
    sync::{Arc, OnceLock},
};

use super::{
    Shared, Stream, Table,
    aggregate::update,
    table::{Version, unless_null},
};
use crate::{
    Data, Result,
    engine::{Contributions, Cx, Layout, Port, decoded, encoded},
};

/// The value to subtract, and the value to add.
type Move<V> = (Option<V>, Option<V>);
/// A row's group, and the value that it adds to that.
type Contribution<K, V> = Option<(K, V)>;

/// The rows of a table in groups, as [`Table::group_by`] returns them.
pub struct GroupedTable<'b, K, V> {
    moves: Stream<'b, K, Move<V>>,
    grouping: Arc<Grouping<K, V>>,
    /// The first aggregation gives these its name, and adds them to the graph.
    unnamed: Cell<Option<Contributions>>,
}

/// The operator of `group_by`.
struct Grouping<K, V> {
    /// The position of its contributions in the graph. It has none unless an aggregation follows.
    contributions: OnceLock<usize>,
    out: Arc<Port<K, Move<V>>>,
}

impl<K: Data, V: Data> Grouping<K, V> {
    /// Stores a row's contribution. Returns the one before and whether that differs, unless the backfill is incomplete.
    fn replace(
        &self,
        cx: &mut Cx<'_>,
        key: &impl Data,
        new: &Contribution<K, V>,
        time: i64,
    ) -> Result<Option<(Contribution<K, V>, bool)>> {
        let Some(contributions) = self.contributions.get().map(|at| &cx.graph.contributions[*at]) else {
            return Ok(None);
        };
        let bytes = new.as_ref().map(encoded).transpose()?;
        let old = contributions.replace(cx, &encoded(key)?, bytes.as_ref().map(|bytes| &bytes[..]), time)?;
        Ok(if !contributions.are_complete(cx)? {
            None
        } else if old.as_deref() == bytes.as_deref() {
            Some((new.clone(), false))
        } else {
            Some((old.map(|old| decoded(&old)).transpose()?, true))
        })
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
        self.lineage.send_skipped();
        let grouping = Arc::new(Grouping { contributions: OnceLock::new(), out: moves.port.clone() });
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
            let stored = own.replace(cx, key, &new, time)?;
            own.send(cx, stored.map_or_else(|| of(key, &change.old), |(old, _)| old), new, time)
        }));
        let (own, of) = (grouping.clone(), contribution.clone());
        self.skipped.attach(Box::new(move |cx, key, row, time| {
            let (new, time) = (of(key, row), time.max(0));
            match own.replace(cx, key, &new, time)? {
                Some((old, true)) => own.send(cx, old, new, time),
                _ => Ok(()),
            }
        }));
        let lookup = self.lookup.clone();
        let compute = Box::new(move |cx: &mut Cx<'_>, key: &[u8]| {
            let key = decoded(key)?;
            let row = lookup(cx, &key, Version::Latest)?.map(|(row, _)| row);
            contribution(&key, &row).as_ref().map(encoded).transpose()
        });
        let sources = self.lineage.stores_read();
        let graph = self.changes.builder.graph.borrow();
        // A table of another builder has stores that this graph lacks. That topology is refused.
        let layouts = || sources.iter().filter_map(|store| Some((*store, graph.stores.get(*store)?.layout)));
        let has_windows = layouts().any(|(_, layout)| matches!(layout, Layout::Windows(_)));
        let store = layouts().find(|(_, layout)| *layout != Layout::Internal).map(|(store, _)| store);
        let unnamed =
            store.map(|store| Contributions { name: String::new(), store, sources, has_windows, compute });
        drop(graph);
        GroupedTable { moves: moves.with_new_keys(), grouping, unnamed: Cell::new(unnamed) }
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
        if let Some(unnamed) = self.unnamed.take() {
            let all = &mut self.moves.builder.graph.borrow_mut().contributions;
            self.grouping.contributions.get_or_init(|| all.len());
            all.push(Contributions { name: name.into(), ..unnamed });
        }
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
