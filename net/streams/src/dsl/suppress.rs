//! Holds back a table's changes, and emits the latest of each key when it is due.
//!
//! The store has a row for each held key, with the value last emitted and the latest one, and an index by the time from which it waits.

use std::{sync::Arc, time::Duration};

use super::{
    Table, definition,
    lineage::Origin,
    table::{Change, Closing, Lookup, Publisher},
};
use crate::{
    Data, Result, Windowed,
    engine::{
        Buffer, Closer, Cx, Layout, StoreId, decoded, encoded,
        keys::{INDEX, ROWS, between},
        millis,
    },
    store::Row,
};

/// The value that operators downstream know, and the latest value.
type Held<V> = (Option<V>, Option<V>);

impl<'b, K: Data, V: Data> Table<'b, K, V> {
    /// Emits at most one change of each key in `limit`: the latest, once record time is that far past the first one held.
    pub fn suppress_for(&self, name: &str, limit: Duration) -> Self {
        self.suppress(name, millis(limit), None, |_, time| time)
    }

    /// `closes_within` is there if it waits for windows to close, and says how long after a record that is.
    fn suppress(
        &self,
        name: &str,
        wait: i64,
        closes_within: Option<i64>,
        waits_from: fn(&K, i64) -> i64,
    ) -> Self {
        let builder = self.changes.builder;
        if self.lineage.is_versioned(builder) {
            builder.refuse(format!("{name} cannot suppress a versioned table, because that would lose versions: suppress a table with a plain store"));
        }
        self.lineage.send_old(builder, true);
        let changes = self.used().child("suppress");
        let kind = if closes_within.is_some() {
            "a suppression until windows close"
        } else {
            "a suppression for a time"
        };
        let (store, parent) = (
            builder.store(name, Layout::Internal, definition::<K, V>(kind), changes.node),
            self.lookup.clone(),
        );
        let lookup: Lookup<K, V> = Arc::new(move |cx, key, version| {
            match cx.read::<Held<V>>(store, &Buffer::tagged(ROWS).with(&encoded(key)?))? {
                // Its time is not kept, so it does not move the time of a join's result.
                Some(((known, _), _)) => Ok(known.map(|value| (value, -1))),
                None => parent(cx, key, version),
            }
        });
        let (table, out) = Table::new(changes, Origin::Suppressed(self.lineage.clone(), store), Some(lookup));
        let own = out.clone();
        self.skipped.attach(Box::new(move |cx, key, row, time| {
            let is_held =
                cx.stores[store].get(&Buffer::tagged(ROWS).with(&encoded(key)?), |row| Ok(row.is_some()))?;
            if is_held { Ok(()) } else { own.skip(cx, key, row.clone(), time) }
        }));
        let release =
            move |cx: &mut Cx<'_>, now: i64| release(cx, store, now - wait, closes_within.is_some(), &out);
        builder.timer(
            store,
            Some(Closer { open_for: closes_within.unwrap_or(wait), run: Box::new(release.clone()) }),
        );
        self.changes.port.attach(Box::new(move |cx, key, change, time| {
            let (bytes, now) = (encoded(key)?, cx.observe(store, time)?);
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
            release(cx, now)
        }));
        Table { closing: self.closing, ..table }
    }
}

impl<'b, K: Data, V: Data> Table<'b, Windowed<K>, V> {
    /// Emits only the last value of each window, when it closes. That takes a later change of any key in the same task.
    pub fn suppress_until_closed(&self, name: &str) -> Self {
        if self.closing.is_none() {
            self.changes
                .builder
                .refuse(format!("{name} cannot tell when windows close: apply it to a windowed aggregation"));
        }
        let Closing { after_end, after_record } =
            self.closing.unwrap_or(Closing { after_end: 0, after_record: 0 });
        self.suppress(name, after_end, Some(after_record), |window, _| window.end)
    }
}

/// Emits the changes that have waited since `until` or longer.
fn release<K: Data, V: Data>(
    cx: &mut Cx<'_>,
    store: StoreId,
    until: i64,
    skips_deletions: bool,
    out: &Publisher<K, V>,
) -> Result<()> {
    cx.expire(store, INDEX, until, usize::MAX, &mut |cx, entry| {
        let row = Buffer::tagged(ROWS).with(between(entry, 9, 0));
        let Some(((old, new), time)) = cx.read::<Held<V>>(store, &row)? else { return Ok(()) };
        cx.stores[store].put(&row, None);
        if skips_deletions && new.is_none() {
            return Ok(());
        }
        let key = decoded(&row[1..])?;
        cx.detached(|cx| out.port.send(cx, &key, &Change { new, old, is_latest: true }, time))
    })
}
