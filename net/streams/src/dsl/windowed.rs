//! Aggregations of a stream by key and window.

use std::sync::Arc;

use super::{
    Sessions, Shared, Stream, Table, Windows,
    aggregate::{Fold, counting, folding, reducing, update},
    window_aggregates::{Merge, WindowedAggregates, merging},
    windows::{NEWEST, Shape, Span, Spec},
};
use crate::{
    Data, Result, Windowed,
    engine::{Cx, StoreId, encoded},
};

/// Returns a window's next aggregate, given the present one and a record.
type Replace<'a, K, V, A> = &'a dyn Fn(Option<A>, &K, &V) -> Option<A>;

/// A stream in windows of a fixed length, as [`Stream::windowed`] returns it.
pub struct WindowedStream<'b, K, V>(Stream<'b, K, V>, Spec);

/// A stream in sessions, as [`Stream::sessions`] returns it.
pub struct SessionStream<'b, K, V>(Stream<'b, K, V>, Spec);

impl<'b, K: Data, V: Data> Stream<'b, K, V> {
    /// Prepares an aggregation by key and window.
    pub fn windowed(&self, windows: Windows) -> WindowedStream<'b, K, V> {
        WindowedStream(self.clone(), windows.0)
    }

    /// Prepares an aggregation by key and session.
    pub fn sessions(&self, sessions: Sessions) -> SessionStream<'b, K, V> {
        SessionStream(self.clone(), sessions.0)
    }

    fn fold_windows<A: Data>(
        &self,
        label: &str,
        name: &str,
        spec: Spec,
        fold: Fold<K, V, A>,
        merge: Option<Merge<A>>,
    ) -> Table<'b, Windowed<K>, A> {
        let input = self.by_key(name);
        let (table, windows) = WindowedAggregates::new(input.child(label), name, spec, merge);
        input.add_to_windows(windows, fold);
        table
    }

    /// Adds each record to the aggregates of its windows.
    pub(super) fn add_to_windows<A: Data>(
        &self,
        windows: Arc<WindowedAggregates<K, A>>,
        fold: Fold<K, V, A>,
    ) {
        let (spec, store) = (windows.spec, windows.store);
        let operator = Aggregator { spec, store, fold, windows };
        self.port.attach(Box::new(move |cx, key, value, time| {
            if key.is_null() || value.is_null() && matches!(spec.shape, Shape::Sliding { .. }) {
                return cx.drop_record();
            }
            let now = cx.observe(store, time)?;
            let record = &mut Arrival {
                bytes: &encoded(key)?,
                window: Windowed { key: key.clone(), start: 0, end: 0 },
                value,
                time,
                closed: operator.windows.closed_until(cx, now)?,
            };
            match (spec.shape, &operator.windows.merge) {
                (Shape::Hopping { size, advance }, _) => {
                    operator.add_to_hopping(cx, record, size, advance)?
                }
                (Shape::Session { gap }, Some(merge)) => operator.add_to_session(cx, record, gap, merge)?,
                (shape, _) => operator.add_to_sliding(cx, record, shape.length())?,
            }
            operator.windows.close(cx, record.closed)
        }));
    }
}

/// Records whose key is null are dropped. As in Kafka Streams, only sliding windows also drop those whose value is.
impl<'b, K: Data, V: Data> WindowedStream<'b, K, V> {
    /// The number of records of each key and window.
    pub fn count(&self, name: &str) -> Table<'b, Windowed<K>, i64> {
        self.0.fold_windows("count in windows", name, self.1, counting(), None)
    }

    /// Combines the values of each key and window, starting with the first.
    pub fn reduce(&self, name: &str, reduce: impl Fn(V, &V) -> V + Shared) -> Table<'b, Windowed<K>, V> {
        self.0.fold_windows("reduce in windows", name, self.1, reducing(reduce), None)
    }

    /// Adds the records of each key and window to a copy of `initial`.
    pub fn aggregate<A: Data>(
        &self,
        name: &str,
        initial: A,
        add: impl Fn(&mut A, &K, &V) + Shared,
    ) -> Table<'b, Windowed<K>, A> {
        self.0.fold_windows("aggregate in windows", name, self.1, folding(initial, add), None)
    }
}

/// Records whose key is null are dropped.
impl<'b, K: Data, V: Data> SessionStream<'b, K, V> {
    /// The number of records of each session.
    pub fn count(&self, name: &str) -> Table<'b, Windowed<K>, i64> {
        self.0.fold_windows(
            "count in sessions",
            name,
            self.1,
            counting(),
            Some(Box::new(|all, other| all.unwrap_or(0) + other)),
        )
    }

    /// Combines the values of each session, and sessions that a record connects.
    pub fn reduce(&self, name: &str, reduce: impl Fn(V, &V) -> V + Shared) -> Table<'b, Windowed<K>, V> {
        let reduce = Arc::new(reduce);
        let add = reduce.clone();
        let merge = move |all: Option<V>, other| match all {
            Some(all) => reduce(all, &other),
            None => other,
        };
        self.0.fold_windows(
            "reduce in sessions",
            name,
            self.1,
            reducing(move |all, value| add(all, value)),
            Some(Box::new(merge)),
        )
    }

    /// For each record, merges the sessions that it touches into a copy of `initial`, and then adds the record.
    pub fn aggregate<A: Data>(
        &self,
        name: &str,
        initial: A,
        add: impl Fn(&mut A, &K, &V) + Shared,
        merge: impl Fn(&mut A, A) + Shared,
    ) -> Table<'b, Windowed<K>, A> {
        let fold = folding(initial.clone(), add);
        self.0.fold_windows("aggregate in sessions", name, self.1, fold, Some(merging(initial, merge)))
    }
}

/// A record on its way into its windows.
pub(super) struct Arrival<'a, K, V> {
    pub(super) bytes: &'a [u8],
    /// Its key, with the window that is being changed.
    pub(super) window: Windowed<K>,
    pub(super) value: &'a V,
    pub(super) time: i64,
    /// The latest end of a closed window.
    pub(super) closed: i64,
}

pub(super) struct Aggregator<K, V, A> {
    pub(super) spec: Spec,
    pub(super) store: StoreId,
    pub(super) fold: Fold<K, V, A>,
    windows: Arc<WindowedAggregates<K, A>>,
}

impl<K: Data, V: Data, A: Data> Aggregator<K, V, A> {
    /// Replaces a window's aggregate, and emits the change unless only final results are wanted.
    pub(super) fn change(
        &self,
        cx: &mut Cx<'_>,
        record: &mut Arrival<'_, K, V>,
        span: Span,
        time: i64,
        change: Replace<'_, K, V, A>,
    ) -> Result<()> {
        let (shape, sends_old) = (self.spec.shape, self.windows.out.settings.sends_old());
        let had_row = std::cell::Cell::new(false);
        let (change, time) =
            update(cx, self.store, &shape.row(record.bytes, span), time, sends_old, &|old| {
                had_row.set(old.is_some());
                change(old, &record.window.key, record.value)
            })?;
        if !matches!(shape, Shape::Hopping { .. }) && had_row.get() != change.new.is_some() {
            Shape::index(cx, self.store, record.bytes, span, change.new.is_some());
        }
        // Retention counts from this clock, so it also waits for the streams that have yet to look windows up.
        let limit = cx.times.limits[self.store].min(cx.times.history_limits[self.store]);
        cx.advance(self.store, NEWEST, (span.end - shape.length()).min(limit))?;
        (record.window.start, record.window.end) = (span.start, span.end);
        if self.spec.is_final {
            Ok(())
        } else {
            self.windows.out.port.send(cx, &record.window, &change, time)
        }
    }

    fn add_to_hopping(
        &self,
        cx: &mut Cx<'_>,
        record: &mut Arrival<'_, K, V>,
        size: i64,
        advance: i64,
    ) -> Result<()> {
        let first = (record.time - size + advance).max(0) / advance * advance;
        for start in (first..=record.time).step_by(advance as usize) {
            let span = Span { start, end: start + size };
            match span.end <= record.closed {
                true => cx.drop_late(self.store, record.time)?,
                false => self.change(cx, record, span, record.time, &|old, key, value| {
                    Some((self.fold)(old, key, value))
                })?,
            }
        }
        Ok(())
    }
}
