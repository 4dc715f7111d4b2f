//! Joins that look each record of a stream up in a table. Only the stream's records give results, with their own times.

use std::{marker::PhantomData, sync::Arc, time::Duration};

use super::{Shared, Stream, Table, definition, table::Version};
use crate::{
    Data, Result,
    engine::{
        Buffer, Closer, Cx, Layout, LookupJoin, Port, StoreId, decoded, encoded,
        keys::{ROWS, between, time_at},
        millis,
    },
};

const ARRIVALS: usize = 1;

/// A table of which each instance has every row. See [`Builder::global_table`](super::Builder::global_table).
pub struct GlobalTable<K, V>(StoreId, PhantomData<fn(K) -> V>);

impl<K, V> GlobalTable<K, V> {
    pub(super) fn new(store: StoreId) -> GlobalTable<K, V> {
        GlobalTable(store, PhantomData)
    }
}

/// A stream that waits for a versioned table, as [`Stream::with_grace`] returns it.
pub struct DelayedStream<'b, K, V>(Stream<'b, K, V>, i64);

/// Records with a null value are dropped, and so are those with a null key unless it is a left join. The name is that of the
/// repartition topic, if one is needed.
impl<'b, K: Data, V: Data> Stream<'b, K, V> {
    /// A result for each record whose key is in the table. Their topics must have equal partition counts.
    pub fn join_table<V2: Data, R: 'static>(
        &self,
        table: &Table<'b, K, V2>,
        name: &str,
        join: impl Fn(&V, &V2) -> R + Shared,
    ) -> Stream<'b, K, R> {
        self.look_up(table, name, None, false, move |value, row| Some(join(value, row?)))
    }

    /// A result for each record, with the table's row if there is one.
    pub fn left_join_table<V2: Data, R: 'static>(
        &self,
        table: &Table<'b, K, V2>,
        name: &str,
        join: impl Fn(&V, Option<&V2>) -> R + Shared,
    ) -> Stream<'b, K, R> {
        self.look_up(table, name, None, true, move |value, row| Some(join(value, row)))
    }

    /// Prepares a join with a [versioned](Table::versioned) table whose changes may arrive late. Each record waits until the stream's
    /// time is `grace` past its own, and results come in the order of time.
    pub fn with_grace(&self, grace: Duration) -> DelayedStream<'b, K, V> {
        DelayedStream(self.clone(), millis(grace))
    }

    fn look_up<V2: Data, R: 'static>(
        &self,
        table: &Table<'b, K, V2>,
        name: &str,
        grace: Option<i64>,
        is_left: bool,
        join: impl Fn(&V, Option<&V2>) -> Option<R> + Shared,
    ) -> Stream<'b, K, R> {
        let mut input = self.by_key(name);
        if let Some(grace) = grace {
            if !table.lineage.is_versioned(self.builder) {
                self.builder.refuse(format!(
                    "the grace period of {name} needs a versioned table: call Table::versioned"
                ));
            }
            input = input.delay(name, grace);
        }
        let (rows, joined) = (
            table.readable(),
            input.child_with(&table.changes, if is_left { "left join table" } else { "join table" }),
        );
        self.builder.require_keys(joined.partitioning.sources());
        let lookup = LookupJoin {
            name: name.into(),
            node: joined.node,
            stream: input.node,
            table: table.changes.node,
            stores: table.lineage.stores_read(),
        };
        self.builder.graph.borrow_mut().lookups.push(lookup);
        if is_left {
            self.builder.needs_null_keys(joined.node);
        }
        let out = Arc::clone(&joined.port);
        input.port.attach(Box::new(move |cx, key, value, time| {
            if value.is_null() || key.is_null() && !is_left {
                return cx.drop_record();
            }
            let row = if key.is_null() { None } else { rows(cx, key, Version::At(time))? };
            join(value, row.as_ref().map(|row| &row.0))
                .map_or(Ok(()), |result| out.send(cx, key, &result, time))
        }));
        joined
    }

    /// Holds each record until the stream's time is `grace` past its own. Those that no table has a row for pass at once.
    fn delay(&self, name: &str, grace: i64) -> Self {
        let delayed = self.child("delay");
        let store =
            self.builder.store(name, Layout::Internal, definition::<K, V>("delayed records"), delayed.node);
        let (out, on_time) = (Arc::clone(&delayed.port), Arc::clone(&delayed.port));
        let run = Box::new(move |cx: &mut Cx<'_>, now: i64| release(cx, store, now - grace, &on_time));
        self.builder.timer(store, Some(Closer { open_for: grace, run }));
        self.port.attach(Box::new(move |cx, key: &K, value: &V, time| {
            if key.is_null() || value.is_null() {
                return out.send(cx, key, value, time);
            }
            let due = cx.observe(store, time)? - grace;
            let row =
                Buffer::tagged(ROWS).time(time).with(&encoded(key)?).time(cx.next_number(store, ARRIVALS)?);
            cx.store(store, &row, Some(value), time)?;
            release(cx, store, due, &out)
        }));
        delayed
    }
}

/// Emits the delayed records whose time is not after `due`.
fn release<K: Data, V: Data>(cx: &mut Cx<'_>, store: StoreId, due: i64, out: &Port<K, V>) -> Result<()> {
    while let Some(row) = cx.due(store, ROWS, due)? {
        let held = cx.read::<V>(store, &row)?;
        cx.stores[store].put(&row, None);
        let key = decoded(between(&row, 9, 8))?;
        cx.detached(|cx| held.map_or(Ok(()), |(value, _)| out.send(cx, &key, &value, time_at(&row, 1))))?;
    }
    Ok(())
}

impl<'b, K: Data, V: Data> DelayedStream<'b, K, V> {
    /// See [`Stream::join_table`].
    pub fn join_table<V2: Data, R: 'static>(
        &self,
        table: &Table<'b, K, V2>,
        name: &str,
        join: impl Fn(&V, &V2) -> R + Shared,
    ) -> Stream<'b, K, R> {
        self.0.look_up(table, name, Some(self.1), false, move |value, row| Some(join(value, row?)))
    }

    /// See [`Stream::left_join_table`].
    pub fn left_join_table<V2: Data, R: 'static>(
        &self,
        table: &Table<'b, K, V2>,
        name: &str,
        join: impl Fn(&V, Option<&V2>) -> R + Shared,
    ) -> Stream<'b, K, R> {
        self.0.look_up(table, name, Some(self.1), true, move |value, row| Some(join(value, row)))
    }
}

/// Records with a null value are dropped.
impl<'b, K: 'static, V: Data> Stream<'b, K, V> {
    /// A result for each record for which `key_of` names a row of the global table.
    pub fn join_global<K2: Data, V2: Data, R: 'static>(
        &self,
        table: &GlobalTable<K2, V2>,
        key_of: impl Fn(&K, &V) -> Option<K2> + Shared,
        join: impl Fn(&V, &V2) -> R + Shared,
    ) -> Stream<'b, K, R> {
        self.look_up_globally(table, "join", key_of, move |value, row| Some(join(value, row?)))
    }

    /// A result for each record, with that row if there is one.
    pub fn left_join_global<K2: Data, V2: Data, R: 'static>(
        &self,
        table: &GlobalTable<K2, V2>,
        key_of: impl Fn(&K, &V) -> Option<K2> + Shared,
        join: impl Fn(&V, Option<&V2>) -> R + Shared,
    ) -> Stream<'b, K, R> {
        let joined =
            self.look_up_globally(table, "left join", key_of, move |value, row| Some(join(value, row)));
        self.builder.needs_null_keys(joined.node);
        joined
    }

    fn look_up_globally<K2: Data, V2: Data, R: 'static>(
        &self,
        &GlobalTable(store, _): &GlobalTable<K2, V2>,
        label: &str,
        key_of: impl Fn(&K, &V) -> Option<K2> + Shared,
        join: impl Fn(&V, Option<&V2>) -> Option<R> + Shared,
    ) -> Stream<'b, K, R> {
        let label = format!("{label} global table {}", self.builder.graph.borrow().stores[store].name);
        self.then(&label, move |cx, out, key, value, time| {
            if value.is_null() {
                return cx.drop_record();
            }
            let row: Option<V2> = match key_of(key, value) {
                Some(key) if !key.is_null() => cx.globals[store]
                    .get(&encoded(&key)?, |row| row.map(|row| decoded(row.value)).transpose())?,
                _ => None,
            };
            join(value, row.as_ref()).map_or(Ok(()), |result| out.send(cx, key, &result, time))
        })
    }
}
