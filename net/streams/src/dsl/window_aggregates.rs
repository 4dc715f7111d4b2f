//! The store of a windowed aggregation: how its windows are looked up, closed and deleted.

use std::sync::Arc;

use super::{
    Shared, Stream, Table,
    table::{Change, Closing, Publisher, Version},
    windows::{EMITTED, Span, Spec},
};
use crate::{
    Data, Result, Windowed,
    engine::{
        Closer, Cx, Layout, NodeId, StoreId, Work, decoded, encoded,
        keys::{INDEX, time_at},
    },
    store::View,
};

/// Combines the sessions so far, if any, with another one.
pub(super) type Merge<A> = Box<dyn Fn(Option<A>, A) -> A + Send + Sync>;

pub(super) fn merging<A: Data>(initial: A, merge: impl Fn(&mut A, A) + Shared) -> Merge<A> {
    Box::new(move |all, other| {
        let mut all = all.unwrap_or_else(|| initial.clone());
        merge(&mut all, other);
        all
    })
}

pub(super) struct WindowedAggregates<K, A> {
    pub(super) spec: Spec,
    pub(super) store: StoreId,
    pub(super) merge: Option<Merge<A>>,
    pub(super) out: Publisher<Windowed<K>, A>,
}

impl<K: Data, A: Data> WindowedAggregates<K, A> {
    /// Returns them with their table. The operators that add records have yet to be attached.
    pub(super) fn new<'b>(
        changes: Stream<'b, Windowed<K>, Change<A>>,
        name: &str,
        spec: Spec,
        merge: Option<Merge<A>>,
    ) -> (Table<'b, Windowed<K>, A>, Arc<Self>) {
        let builder = changes.builder;
        if let Some(mistake) = spec.mistake() {
            builder.refuse(format!("the windows of {name} {mistake}"));
        }
        let (table, out, store) = Table::aggregated(changes, name, Layout::Windows(spec.shape));
        let windows = Arc::new(WindowedAggregates { spec, store, merge, out });
        let (timed, read) = (windows.clone(), windows.clone());
        let run = Box::new(move |cx: &mut Cx<'_>, now| {
            let closed = timed.closed_until(cx, now)?;
            timed.close(cx, closed)
        });
        builder.timer(store, Some(Closer { open_for: spec.closes_within(), run }));
        let lookup =
            Arc::new(move |cx: &mut Cx<'_>, window: &Windowed<K>, version| read.look_up(cx, window, version));
        let closing = Some(Closing { after_end: spec.closes_after(), after_record: spec.closes_within() });
        (Table { lookup, closing, ..table }, windows)
    }

    /// The latest end of a closed window at this stream time. A longer grace period does not open one again.
    pub(super) fn closed_until(&self, cx: &mut Cx<'_>, now: i64) -> Result<i64> {
        Ok(self.spec.closed_until(now).max(cx.stores[self.store].clocks()?[EMITTED]))
    }

    fn look_up(&self, cx: &mut Cx<'_>, window: &Windowed<K>, version: Version) -> Result<Option<(A, i64)>> {
        let (spec, store) = (self.spec, self.store);
        if spec.is_final
            && !matches!(version, Version::At(_))
            && cx.stores[store].clocks()?[EMITTED] < window.end
        {
            return Ok(None);
        }
        let is_retained =
            !matches!(version, Version::At(_)) && !cx.graph.stores[store].joined_with.is_empty();
        if !is_retained && window.end <= spec.expired_until(cx, store)? {
            cx.report_late(
                store,
                window.start,
                "finds no row, because the retention of that window has passed",
            );
            return Ok(None);
        }
        let row = spec.shape.row(&encoded(&window.key)?, Span { start: window.start, end: window.end });
        match version {
            Version::At(time) => cx.read_as_of(store, &row, time),
            Version::JoinedAt(_) | Version::Latest => cx.read(store, &row),
        }
    }

    /// Emits the final results of the windows that have closed since the last call, and then deletes expired ones.
    pub(super) fn close(&self, cx: &mut Cx<'_>, closed: i64) -> Result<()> {
        let (shape, store) = (self.spec.shape, self.store);
        let emitted = std::mem::replace(&mut cx.stores[store].clocks()?[EMITTED], closed);
        if self.spec.is_final && emitted < closed {
            let (from, to) = (shape.ending_from(emitted + 1), shape.ending_from(closed + 1));
            cx.each(store, (&from, Some(&to)), &mut |cx, entry, _| {
                let (key, span) = shape.parse(entry);
                let Some((value, time)) = cx.read(store, &shape.row(key, span))? else { return Ok(()) };
                let window = Windowed { key: decoded(key)?, start: span.start, end: span.end };
                let change = Change { new: Some(value), old: None, is_latest: true };
                cx.detached(|cx| self.out.port.send(cx, &window, &change, time))
            })?;
        }
        let expiry = Expiry { spec: self.spec, store };
        if cx.deferred.is_empty() {
            return expiry.delete(cx);
        }
        // A join has yet to look the windows up.
        cx.deferred.of(NodeId::MAX, &store.to_be_bytes(), || expiry);
        Ok(())
    }
}

/// Deletes some of a store's expired windows.
struct Expiry {
    spec: Spec,
    store: StoreId,
}

impl Expiry {
    fn delete(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (graph, store) = (cx.graph, self.store);
        let mut until = self.spec.expired_until(cx, store)?.min(cx.stores[store].clocks()?[EMITTED]);
        // The other side of a join looks a window up until it has closed and emitted its own.
        for partner in &graph.stores[store].joined_with {
            until = until.min(match graph.stores[*partner].layout {
                Layout::Windows(_) => cx.stores[*partner].clocks_in(View::Latest)?[EMITTED],
                _ => cx.due(*partner, INDEX, i64::MAX)?.map_or(until, |held| time_at(&held, 1) - 1),
            });
        }
        self.spec.shape.expire(cx, store, until)
    }
}

impl Work for Expiry {
    fn run(self: Box<Self>, cx: &mut Cx<'_>) -> Result<()> {
        self.delete(cx)
    }
}
