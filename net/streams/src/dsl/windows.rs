//! The kinds of windows, and how their stores lay them out.
//!
//! | kind | rows | index |
//! |---|---|---|
//! | tumbling, hopping | start, key | none |
//! | sliding, session | key, end, start | end, start, key |

use std::{fmt, time::Duration};

use crate::{
    Result,
    engine::{
        Buffer, Cx, StoreId,
        keys::{INDEX, ROWS, between, time_at, time_before},
        millis,
    },
    store::Row,
};

/// The most windows that one record may be in.
pub(super) const OVERLAP_MAX: i64 = 10_000;

/// What windows lack if no grace period was chosen.
pub(super) const NO_GRACE: &str = "need a grace period, after which records that are out of order are dropped: call grace(), \
    with Duration::ZERO if the input is in order";

/// The clock of the latest window that was stored: its start, or a session's end.
pub(super) const NEWEST: usize = 1;
/// The clock of the latest end up to which windows were closed, and their final results emitted.
pub(super) const EMITTED: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    Hopping { size: i64, advance: i64 },
    Sliding { difference: i64 },
    Session { gap: i64 },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Spec {
    pub(super) shape: Shape,
    pub(super) grace: i64,
    has_chosen_grace: bool,
    pub(super) retention: Option<i64>,
    pub(super) is_final: bool,
}

/// Windows of a fixed length, by record time.
///
/// A window is closed once its task has seen a record later than its end plus the grace period. Records for it are then dropped.
#[derive(Clone, Copy, Debug)]
pub struct Windows(pub(super) Spec);

/// Windows that last as long as a key's records follow each other closely. A record that extends or connects sessions deletes them,
/// and makes a new one.
#[derive(Clone, Copy, Debug)]
pub struct Sessions(pub(super) Spec);

fn spec(shape: Shape) -> Spec {
    Spec { shape, grace: 0, has_chosen_grace: false, retention: None, is_final: false }
}

impl Windows {
    /// Adjacent windows, which start at multiples of their size.
    pub fn tumbling(size: Duration) -> Windows {
        Windows::hopping(size, size)
    }

    /// Overlapping windows, which start at multiples of `advance`.
    pub fn hopping(size: Duration, advance: Duration) -> Windows {
        Windows(spec(Shape::Hopping { size: millis(size), advance: millis(advance) }))
    }

    /// One window for each distinct set of a key's records that are at most `difference` apart.
    pub fn sliding(difference: Duration) -> Windows {
        Windows(spec(Shape::Sliding { difference: millis(difference) }))
    }
}

impl Sessions {
    /// Sessions whose records are at most `gap` apart.
    pub fn with_gap(gap: Duration) -> Sessions {
        Sessions(spec(Shape::Session { gap: millis(gap) }))
    }
}

macro_rules! options {
    ($($kind:ident),*) => {$(
        impl $kind {
            /// How long a window takes records that arrive out of order. Later ones are dropped, so it has no default.
            pub fn grace(self, grace: Duration) -> $kind {
                $kind(Spec { grace: millis(grace), has_chosen_grace: true, ..self.0 })
            }

            /// How long windows can be queried, in record time. Default: as long as they can change.
            pub fn retention(self, retention: Duration) -> $kind {
                $kind(Spec { retention: Some(millis(retention)), ..self.0 })
            }

            /// Emits one result for each window, when it closes, instead of one for each record.
            pub fn final_results(self) -> $kind {
                $kind(Spec { is_final: true, ..self.0 })
            }
        }
    )*};
}

options!(Windows, Sessions);

impl Spec {
    fn least_retention(&self) -> i64 {
        self.grace
            + match self.shape {
                Shape::Hopping { size, .. } => size,
                Shape::Sliding { difference } => 2 * difference,
                Shape::Session { gap } => gap,
            }
    }

    /// What is wrong with it.
    pub(super) fn mistake(&self) -> Option<String> {
        match self.shape {
            Shape::Hopping { size, advance } if !(1..=size).contains(&advance) => {
                Some("need a size of at least 1 ms, and an advance between 1 ms and the size".into())
            }
            Shape::Hopping { size, advance } if OVERLAP_MAX < size / advance => Some(format!(
                "would put each record in more than {OVERLAP_MAX} windows: use a larger advance"
            )),
            _ if self.retention.is_some_and(|retention| retention < self.least_retention()) => Some(format!(
                "need a retention of at least {} ms, for which they can change",
                self.least_retention()
            )),
            _ => (!self.has_chosen_grace).then(|| NO_GRACE.into()),
        }
    }

    /// How long after its end a window can still change.
    pub(super) fn closes_after(&self) -> i64 {
        self.grace + if let Shape::Session { gap } = self.shape { gap } else { 0 }
    }

    /// How long after a record all its windows are closed.
    pub(super) fn closes_within(&self) -> i64 {
        self.shape.length() - self.closed_until(0)
    }

    /// The latest end of a window that is closed at this stream time.
    pub(super) fn closed_until(&self, stream_time: i64) -> i64 {
        stream_time - self.closes_after() - i64::from(!matches!(self.shape, Shape::Hopping { .. }))
    }

    /// The latest end of a window that is past the retention.
    pub(super) fn expired_until(&self, cx: &mut Cx<'_>, store: StoreId) -> Result<i64> {
        Ok(cx.stores[store].clocks()?[NEWEST] - self.retention.unwrap_or(self.least_retention())
            + self.shape.length())
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Shape::Hopping { size, advance } if size == advance => write!(f, "tumbling windows of {size} ms"),
            Shape::Hopping { size, advance } => write!(f, "hopping windows of {size} ms every {advance} ms"),
            Shape::Sliding { difference } => write!(f, "sliding windows of {difference} ms"),
            Shape::Session { gap } => write!(f, "sessions with a gap of {gap} ms"),
        }
    }
}

/// A window of some key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) start: i64,
    pub(crate) end: i64,
}

impl Shape {
    /// The length of each window, or 0 for sessions.
    pub(crate) fn length(self) -> i64 {
        match self {
            Shape::Hopping { size: length, .. } | Shape::Sliding { difference: length } => length,
            Shape::Session { .. } => 0,
        }
    }

    /// The store key of a window.
    pub(crate) fn row(self, key: &[u8], span: Span) -> Buffer {
        match self {
            Shape::Hopping { .. } => Buffer::tagged(ROWS).time(span.start).with(key),
            _ => Buffer::tagged(ROWS).delimited(key).time(span.end).time(span.start),
        }
    }

    /// The first store key of the windows that end at or after `end`, among those that are ordered by time.
    pub(crate) fn ending_from(self, end: i64) -> Buffer {
        match self {
            Shape::Hopping { size, .. } => Buffer::tagged(ROWS).time(end - size),
            _ => Buffer::tagged(INDEX).time(end),
        }
    }

    /// The key and the window of such a store key.
    pub(super) fn parse(self, entry: &[u8]) -> (&[u8], Span) {
        match self {
            Shape::Hopping { size, .. } => {
                (between(entry, 9, 0), Span { start: time_at(entry, 1), end: time_at(entry, 1) + size })
            }
            _ => (between(entry, 17, 0), Span { start: time_at(entry, 9), end: time_at(entry, 1) }),
        }
    }

    /// The bytes of the [`Windowed`](crate::Windowed) key for such a store key.
    pub(crate) fn windowed_key(self, entry: &[u8]) -> Buffer {
        let (key, span) = self.parse(entry);
        Buffer::of(key).time(span.end).time(span.start)
    }

    /// The store key of the window with those bytes.
    pub(crate) fn row_of_windowed(self, bytes: &[u8]) -> Buffer {
        self.row(between(bytes, 0, 16), Span { start: time_before(bytes, 0), end: time_before(bytes, 8) })
    }

    /// Adds a sliding window or a session to the index, or removes it.
    pub(super) fn index(cx: &mut Cx<'_>, store: StoreId, key: &[u8], span: Span, exists: bool) {
        let entry = Buffer::tagged(INDEX).time(span.end).time(span.start).with(key);
        cx.stores[store].put(&entry, exists.then_some(Row { value: &[], time: span.start }));
    }

    /// Deletes some of the windows that end at or before `until`: more than one record can add.
    pub(super) fn expire(self, cx: &mut Cx<'_>, store: StoreId, until: i64) -> Result<()> {
        match self {
            Shape::Hopping { size, advance } => {
                cx.expire(store, ROWS, until - size, (size / advance) as usize + 4, &mut |_, _| Ok(()))
            }
            _ => cx.expire(store, INDEX, until, 8, &mut |cx, entry| {
                let (key, span) = self.parse(entry);
                cx.stores[store].put(&self.row(key, span), None);
                Ok(())
            }),
        }
    }
}
