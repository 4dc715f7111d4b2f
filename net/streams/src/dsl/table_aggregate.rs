//! Aggregations of a table's rows by another key. A change subtracts the old row from its group and adds the new one.

use super::{Shared, Stream, Table, aggregate::update, table::unless_null};
use crate::{
    Data,
    engine::{Layout, encoded},
};

/// The rows of a table in groups, as [`Table::group_by`] returns them.
pub struct GroupedTable<'b, K, V> {
    /// The value to subtract, and the value to add.
    moves: Stream<'b, K, (Option<V>, Option<V>)>,
}

impl<'b, K: Data, V: Data> Table<'b, K, V> {
    /// Gives each row the key of a group, and the value that it contributes. A row whose new key is null is in no group.
    pub fn group_by<K2: Data, V2: Data>(
        &self,
        group_of: impl Fn(&K, &V) -> (K2, V2) + Shared,
    ) -> GroupedTable<'b, K2, V2> {
        self.lineage.send_old(self.changes.builder, true);
        let moves = self.used().then("group by", move |cx, out, key, change, time| {
            let grouped = |row: &Option<V>| {
                let (group, value) = group_of(key, row.as_ref().filter(|_| change.is_latest)?);
                Some((unless_null(group)?, unless_null(value)?))
            };
            match (grouped(&change.old), grouped(&change.new)) {
                (Some((left, old)), Some((joined, new))) if *encoded(&left)? == *encoded(&joined)? => {
                    out.send(cx, &joined, &(Some(old), Some(new)), time)
                }
                (old, new) => {
                    old.map_or(Ok(()), |(group, old)| out.send(cx, &group, &(Some(old), None), time))?;
                    new.map_or(Ok(()), |(group, new)| out.send(cx, &group, &(None, Some(new)), time))
                }
            }
        });
        GroupedTable { moves: moves.with_new_keys() }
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
