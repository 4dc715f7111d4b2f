//! Holds back a table's changes, and emits the latest of each key when it is due.
//!
//! The store has a row for each held key, with the value last emitted and the latest one, and an index by the time from which it waits.

use std::{sync::Arc, time::Duration};

use super::{
    Table,
    lineage::Origin,
    table::{Change, Lookup},
};
use crate::{
    Data, Windowed,
    engine::{
        Buffer, Layout, decoded, encoded,
        keys::{INDEX, ROWS, between},
        millis,
    },
    store::Row,
};

const STREAM_TIME: usize = 0;

/// The value that operators downstream know, and the latest value.
type Held<V> = (Option<V>, Option<V>);

impl<'b, K: Data, V: Data> Table<'b, K, V> {
    /// Emits at most one change of each key in `limit`: the latest, once record time is that far past the first one held.
    pub fn suppress_for(&self, name: &str, limit: Duration) -> Self {
        self.suppress(name, millis(limit), false, |_, time| time)
    }

    fn suppress(&self, name: &str, wait: i64, skips_deletions: bool, waits_from: fn(&K, i64) -> i64) -> Self {
        let builder = self.changes.builder;
        if self.lineage.is_versioned(builder) {
            builder.refuse(format!("{name} cannot suppress a versioned table, because that would lose versions: suppress a table with a plain store"));
        }
        self.lineage.send_old(builder, true);
        let changes = self.used().child("suppress");
        let (store, parent) = (builder.store(name, Layout::Internal, changes.node), self.lookup.clone());
        let lookup: Lookup<K, V> = Arc::new(move |cx, key, as_of| {
            match cx.read::<Held<V>>(store, &Buffer::tagged(ROWS).with(&encoded(key)?))? {
                // Its time is not kept, so it does not move the time of a join's result.
                Some(((known, _), _)) => Ok(known.map(|value| (value, -1))),
                None => parent(cx, key, as_of),
            }
        });
        let (table, out) = Table::new(changes, Origin::Suppressed(self.lineage.clone()), Some(lookup));
        self.changes.port.attach(Box::new(move |cx, key, change, time| {
            let (bytes, now) = (encoded(key)?, cx.advance(store, STREAM_TIME, time)?);
            let row = Buffer::tagged(ROWS).with(&bytes);
            let known = match cx.read::<Held<V>>(store, &row)? {
                Some(((known, _), _)) => known,
                None => {
                    cx.stores[store].put(
                        &Buffer::tagged(INDEX).time(waits_from(key, time)).with(&bytes),
                        Some(Row { value: &[], time }),
                    );
                    change.old.clone()
                }
            };
            cx.store(store, &row, Some(&(known, change.new.clone())), time)?;
            cx.expire(store, INDEX, now - wait, usize::MAX, &mut |cx, entry| {
                let row = Buffer::tagged(ROWS).with(between(entry, 9, 0));
                let Some(((old, new), time)) = cx.read::<Held<V>>(store, &row)? else { return Ok(()) };
                cx.stores[store].put(&row, None);
                if skips_deletions && new.is_none() {
                    return Ok(());
                }
                cx.detached(|cx| {
                    out.port.send(cx, &decoded(&row[1..])?, &Change { new, old, is_latest: true }, time)
                })
            })
        }));
        Table { closes_after: self.closes_after, ..table }
    }
}

impl<'b, K: Data, V: Data> Table<'b, Windowed<K>, V> {
    /// Emits only the last value of each window, when it closes. That takes a later change of any key in the same task.
    pub fn suppress_until_closed(&self, name: &str) -> Self {
        if self.closes_after.is_none() {
            self.changes
                .builder
                .refuse(format!("{name} cannot tell when windows close: apply it to a windowed aggregation"));
        }
        self.suppress(name, self.closes_after.unwrap_or(0), true, |window, _| window.end)
    }
}
