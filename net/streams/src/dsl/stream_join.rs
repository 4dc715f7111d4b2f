//! Joins of two streams within a window of time.
//!
//! Each side stores its records by segment of time, key, time and arrival. A lookup reads the few segments that its window touches, and
//! expiry deletes from the front. A third store has the records that have no match yet, in one queue by time for each side. Its
//! stream time is that of both sides together.

use std::{sync::Arc, time::Duration};

use super::{Shared, Stream, definition};
use crate::{
    Data, Result,
    engine::{
        Buffer, Closer, Cx, Layout, Port, STREAM_TIME, StoreId, decoded, encoded,
        keys::{ROWS, between, time_at, time_before},
        millis,
    },
    store::Row,
};

const ARRIVALS: usize = 1;
/// The clock from which the next release of unmatched records is timed, or -1 if there are none.
const RELEASE_FROM: usize = 2;
/// The queues of unmatched records.
const QUEUES: [u8; 2] = [1, 2];

/// How far apart in time the records of two streams may be and still match.
#[derive(Clone, Copy, Debug)]
pub struct JoinWindow {
    before: i64,
    after: i64,
    grace: i64,
    has_chosen_grace: bool,
}

impl JoinWindow {
    /// The other stream's record may be this much earlier or later.
    pub fn within(difference: Duration) -> JoinWindow {
        JoinWindow::new(difference, difference)
    }

    /// The other stream's record may be `before` earlier, or `after` later.
    pub fn new(before: Duration, after: Duration) -> JoinWindow {
        JoinWindow { before: millis(before), after: millis(after), grace: 0, has_chosen_grace: false }
    }

    /// How long to wait for records that arrive out of order. Later ones miss their matches, so it has no default.
    pub fn grace(self, grace: Duration) -> JoinWindow {
        JoinWindow { grace: millis(grace), has_chosen_grace: true, ..self }
    }

    fn retention(self) -> i64 {
        self.before + self.after + self.grace
    }

    /// The segment of a time. A window touches at most two.
    fn segment(self, time: i64) -> i64 {
        time.max(0) / self.retention().max(1)
    }
}

type Joiner<A, B, R> = Box<dyn Fn(Option<&A>, Option<&B>) -> Option<R> + Send + Sync>;

/// Each pair of records with equal keys within the window gives a result, with the later of their times. A record without a match
/// gives its result when the window and the grace period have passed, which takes a later record on either side.
///
/// Records with a null value are dropped. One with a null key matches nothing. The topics must have equal partition counts.
impl<'b, K: Data, V: Data> Stream<'b, K, V> {
    /// Results for matches only.
    pub fn join<V2: Data, R: 'static>(
        &self,
        other: &Stream<'b, K, V2>,
        name: &str,
        window: JoinWindow,
        join: impl Fn(&V, &V2) -> R + Shared,
    ) -> Stream<'b, K, R> {
        self.join_streams(
            other,
            name,
            window,
            [false, false],
            Box::new(move |left, right| Some(join(left?, right?))),
        )
    }

    /// Results for this stream's records without a match too.
    pub fn left_join<V2: Data, R: 'static>(
        &self,
        other: &Stream<'b, K, V2>,
        name: &str,
        window: JoinWindow,
        join: impl Fn(&V, Option<&V2>) -> R + Shared,
    ) -> Stream<'b, K, R> {
        self.join_streams(
            other,
            name,
            window,
            [true, false],
            Box::new(move |left, right| Some(join(left?, right))),
        )
    }

    /// Results for both streams' records without a match too.
    pub fn outer_join<V2: Data, R: 'static>(
        &self,
        other: &Stream<'b, K, V2>,
        name: &str,
        window: JoinWindow,
        join: impl Fn(Option<&V>, Option<&V2>) -> R + Shared,
    ) -> Stream<'b, K, R> {
        self.join_streams(
            other,
            name,
            window,
            [true, true],
            Box::new(move |left, right| Some(join(left, right))),
        )
    }

    fn join_streams<V2: Data, R: 'static>(
        &self,
        other: &Stream<'b, K, V2>,
        name: &str,
        window: JoinWindow,
        stands_alone: [bool; 2],
        join: Joiner<V, V2, R>,
    ) -> Stream<'b, K, R> {
        let (left, right) = (self.by_key(&format!("{name}-left")), other.by_key(&format!("{name}-right")));
        let label = ["join streams", "left join streams", "outer join streams"]
            [stands_alone.iter().filter(|is| **is).count()];
        let (builder, joined) = (self.builder, left.child_with(&right, label));
        builder.require_keys(joined.partitioning.sources());
        let store = |part: &str, definition| {
            builder.store(&format!("{name}-{part}"), Layout::Internal, definition, joined.node)
        };
        let JoinWindow { before, after, grace, has_chosen_grace } = window;
        if !has_chosen_grace {
            builder.refuse(format!("the windows of {name} {}", super::windows::NO_GRACE));
        }
        let kind = format!(
            "a side of a join from {before} ms before to {after} ms after with a grace period of {grace} ms"
        );
        let sides = [store("left", definition::<K, V>(&kind)), store("right", definition::<K, V2>(&kind))];
        let unmatched =
            stands_alone[0].then(|| store("unmatched", definition::<K, (V, V2)>("unmatched records")));
        sides.into_iter().for_each(|side| builder.timer(side, None));
        if stands_alone[0] {
            builder.needs_null_keys(joined.node);
        }
        let on_left =
            Arc::new(Join { window, stands_alone, sides, unmatched, join, out: Arc::clone(&joined.port) });
        let (on_right, on_time) = (on_left.clone(), on_left.clone());
        if let Some(store) = unmatched {
            let run = Box::new(move |cx: &mut Cx<'_>, now| on_time.release(cx, store, now));
            builder.timer(store, Some(Closer { open_for: before.max(after) + grace + 1, run }));
        }
        left.port.attach(Box::new(move |cx, key, value, time| {
            on_left.arrive(cx, 0, key, value, time, &|own, other| (on_left.join)(Some(own), other))
        }));
        right.port.attach(Box::new(move |cx, key, value, time| {
            on_right.arrive(cx, 1, key, value, time, &|own, other| (on_right.join)(other, Some(own)))
        }));
        joined
    }
}

/// Its arrays have the left side first.
struct Join<K, A, B, R> {
    window: JoinWindow,
    stands_alone: [bool; 2],
    sides: [StoreId; 2],
    unmatched: Option<StoreId>,
    join: Joiner<A, B, R>,
    out: Arc<Port<K, R>>,
}

impl<K: Data, A: Data, B: Data, R> Join<K, A, B, R> {
    /// How much later than a record of this side its match may be.
    fn reach(&self, side: usize) -> i64 {
        [self.window.after, self.window.before][side]
    }

    fn arrive<Own: Data, Other: Data>(
        &self,
        cx: &mut Cx<'_>,
        side: usize,
        key: &K,
        value: &Own,
        time: i64,
        join: &dyn Fn(&Own, Option<&Other>) -> Option<R>,
    ) -> Result<()> {
        let (window, own, others) = (self.window, self.sides[side], self.sides[1 - side]);
        let before = self
            .unmatched
            .map(|store| cx.stores[store].clocks().map(|clocks| clocks[STREAM_TIME]))
            .transpose()?;
        let now = self.unmatched.map(|store| cx.observe(store, time)).transpose()?;
        let alone = |cx: &mut Cx<'_>| {
            join(value, None).map_or(Ok(()), |result| self.out.send(cx, key, &result, time))
        };
        if key.is_null() || value.is_null() {
            return if self.stands_alone[side] && !value.is_null() { alone(cx) } else { cx.drop_record() };
        }
        if let Some((store, now)) = self.unmatched.zip(now).filter(|_| now == Some(time) || before < now)
            && (now != time
                || (0..=self.closed(side, now)).contains(&cx.stores[store].clocks()?[RELEASE_FROM]))
        {
            self.release(cx, store, now)?;
        }
        let (bytes, encoded_value, mut is_matched) = (encoded(key)?, encoded(value)?, false);
        let retained_from = cx.stores[others].clocks()?[STREAM_TIME] - window.retention() + 1;
        let (from, to) = ((time - self.reach(1 - side)).max(retained_from), time + self.reach(side));
        for segment in window.segment(from)..=window.segment(to) {
            let at = |time| Buffer::tagged(ROWS).time(segment).delimited(&bytes).time(time);
            cx.each(others, (&at(from), Some(&at(to + 1))), &mut |cx, found, row| {
                is_matched = true;
                if let Some(store) = self.unmatched.filter(|_| self.stands_alone[1 - side]) {
                    cx.stores[store].put(&waiting(1 - side, row.time, &bytes, time_before(found, 0)), None);
                }
                join(value, Some(&decoded(row.value)?))
                    .map_or(Ok(()), |result| self.out.send(cx, key, &result, time.max(row.time)))
            })?;
        }
        let (row, arrival) = (Row { value: &encoded_value, time }, cx.next_number(own, ARRIVALS)?);
        match self.unmatched.zip(now).filter(|_| self.stands_alone[side] && !is_matched) {
            // As in Kafka Streams, the grace period does not apply to a record whose own window has passed.
            Some((_, now)) if to < now => alone(cx)?,
            Some((store, _)) => {
                cx.stores[store].put(&waiting(side, time, &bytes, arrival), Some(row));
                let from = &mut cx.stores[store].clocks()?[RELEASE_FROM];
                *from = if *from < 0 { time } else { time.min(*from) };
            }
            None => {}
        }
        let expired = cx.observe(own, time)? - window.retention();
        if time <= expired || (time - self.reach(1 - side)).max(0) < retained_from {
            cx.report_late(own, time, "may miss matches");
        }
        if expired < time {
            cx.stores[own].put(
                &Buffer::tagged(ROWS).time(window.segment(time)).delimited(&bytes).time(time).time(arrival),
                Some(row),
            );
        }
        cx.expire(own, ROWS, window.segment(expired) - 1, 4, &mut |_, _| Ok(()))
    }

    /// The latest time of a side's records whose windows have closed.
    fn closed(&self, side: usize, now: i64) -> i64 {
        now - self.window.grace - self.reach(side) - 1
    }

    /// Emits the unmatched records whose windows have closed: by time, those of the right side first.
    fn release(&self, cx: &mut Cx<'_>, store: StoreId, now: i64) -> Result<()> {
        let (closed, mut latest) = (|side| self.closed(side, now), -1);
        loop {
            let due = [cx.due(store, QUEUES[1], closed(1))?, cx.due(store, QUEUES[0], closed(0))?];
            let Some(entry) = due.into_iter().flatten().min_by_key(|entry| time_at(entry, 1)) else {
                cx.stores[store].clocks()?[RELEASE_FROM] = next_release(cx, store, latest)?;
                return Ok(());
            };
            latest = time_at(&entry, 1);
            let (left, right) = match entry[0] == QUEUES[0] {
                true => (cx.read(store, &entry)?.map(|(value, _)| value), None),
                false => (None, cx.read(store, &entry)?.map(|(value, _)| value)),
            };
            cx.stores[store].put(&entry, None);
            let key = decoded(between(&entry, 9, 8))?;
            cx.detached(|cx| {
                let result = (self.join)(left.as_ref(), right.as_ref());
                result.map_or(Ok(()), |result| self.out.send(cx, &key, &result, time_at(&entry, 1)))
            })?;
        }
    }
}

/// The key of an unmatched record.
fn waiting(side: usize, time: i64, key: &[u8], arrival: i64) -> Buffer {
    Buffer::tagged(QUEUES[side]).time(time).with(key).time(arrival)
}

/// The time from which the next release is timed, given that of the last record released.
///
/// Kafka Streams walks its unmatched records until it has passed one of each side that must wait, and takes the time of the record at
/// which it stops. That can delay a result by another window, and decides whether a late match still comes first, so it is kept here.
fn next_release(cx: &mut Cx<'_>, store: StoreId, released: i64) -> Result<i64> {
    let (left, right) = match [cx.due(store, QUEUES[0], i64::MAX)?, cx.due(store, QUEUES[1], i64::MAX)?] {
        [Some(left), Some(right)] => (left, right),
        [None, None] => return Ok(released),
        [Some(only), None] | [None, Some(only)] => {
            let last = cx.stores[store].last(&only, &[only[0] + 1])?;
            return Ok(last.map_or(released, |key| time_at(&key, 1).max(released)));
        }
    };
    let is_left_later = time_at(&right, 1) <= time_at(&left, 1);
    let (later, other) = if is_left_later { (left, QUEUES[1]) } else { (right, QUEUES[0]) };
    let time = time_at(&later, 1);
    let following = [
        Buffer::of(between(&later, 0, 8)).with(&[0, 0xff]),
        Buffer::tagged(other).time(time + i64::from(is_left_later)),
    ];
    let mut next = None;
    for from in following {
        let first = cx.with_rows(store, (&from, Some(&[from[0] + 1])), 1, |_, rows| {
            Ok(rows.iter().next().map(|(_, row)| row.time))
        })?;
        next = next.into_iter().chain(first).min();
    }
    Ok(next.unwrap_or(time))
}
