//! Follows a group's commits over time.

use std::collections::BTreeMap;

use ottla_client::{cluster_admin::Place, group_admin::Offsets};

use super::{Ends, GroupLag, STALLED_AFTER_MS};

const EMPTY: &str = "Empty";

/// A partition since its committed offset last changed.
#[derive(Clone, Copy)]
struct Seen {
    committed: i64,
    since_ms: i64,
    /// A sample of the ends, and its time. It replaces `earlier` once it is [`STALLED_AFTER_MS`] old.
    recent: (Ends, i64),
    earlier: Option<Ends>,
}

/// What successive samples have shown of a group. The default has seen nothing.
#[derive(Clone, Default)]
pub struct Watch {
    state: String,
    /// The times of the first and the last sample.
    span_ms: Option<(i64, i64)>,
    partitions: BTreeMap<Place, Seen>,
}

impl Watch {
    /// Adds a sample: the group's state and committed offsets, and the last stable offsets and ends of partitions.
    pub fn record(
        &mut self,
        now_ms: i64,
        state: &str,
        committed: &Offsets,
        stable: &Offsets,
        ends: &Offsets,
    ) {
        // New members need time for their first commit.
        if state != self.state && state != EMPTY {
            *self = Watch::default();
        }
        self.state = state.to_owned();
        self.span_ms = Some((self.span_ms.map_or(now_ms, |(first_ms, _)| first_ms), now_ms));
        self.partitions.retain(|place, seen| committed.get(place) == Some(&seen.committed));
        for (place, offset) in committed {
            let known = stable.get(place).zip(ends.get(place));
            let (last_stable, end) = known.map_or((-1, -1), |(last_stable, end)| (*last_stable, *end));
            let recent = (Ends { last_stable, end }, now_ms);
            let new = Seen { committed: *offset, since_ms: now_ms, recent, earlier: None };
            let seen = self.partitions.entry(place.clone()).or_insert(new);
            if now_ms - seen.recent.1 >= STALLED_AFTER_MS {
                seen.earlier = Some(seen.recent.0);
                seen.recent = recent;
            }
        }
    }

    /// Adds what is known of the past to a look at the present.
    pub(super) fn annotate(&self, group: &mut GroupLag) {
        let Some((first_ms, last_ms)) = self.span_ms else { return };
        if group.members > 0 && self.state == EMPTY {
            return;
        }
        for partition in &mut group.partitions {
            match self.partitions.get(&partition.place) {
                Some(seen) if Some(seen.committed) == partition.committed => {
                    partition.unmoved_ms = last_ms - seen.since_ms;
                    partition.has_moved = seen.since_ms > first_ms && partition.unmoved_ms < STALLED_AFTER_MS;
                    partition.earlier = seen.earlier;
                }
                _ => partition.has_moved = partition.committed.is_some(),
            }
        }
    }
}
