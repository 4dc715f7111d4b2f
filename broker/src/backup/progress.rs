//! Finds the newest restore point whose records have all been uploaded.

use std::collections::{BTreeMap, VecDeque};

use ottla_core::{collect::CollectTree, types::PartitionId};

use super::point::{Name, PartitionPosition, Positions};

/// The points that are watched. Beyond that, a new point replaces the one before it.
const WATCHED_MAX: usize = 32;

#[derive(Default)]
pub(super) struct Progress {
    /// Points, oldest first, with the ends that uploads have yet to reach.
    watched: VecDeque<(Name, Vec<(PartitionId, i64)>)>,
    uploaded: Option<Name>,
    /// The arrival and the partition of the oldest record that the newest point waits for.
    oldest_pending: Option<(i64, PartitionId)>,
}

impl Progress {
    pub(super) fn uploaded(&self) -> Option<Name> {
        self.uploaded
    }

    /// The time after which no point has all its records uploaded, and a partition that they wait for.
    ///
    /// A new writer does not know its predecessor's points, so it uses the arrival of the oldest pending record. It does so from
    /// its second point on, because after a start the uploads need a moment.
    pub(super) fn behind_since(&self) -> Option<(i64, PartitionId)> {
        let (oldest, ends) = self.watched.front()?;
        let own = (self.uploaded.unwrap_or(*oldest).time_ms, ends.first()?.0);
        let pending = self.oldest_pending.filter(|_| self.uploaded.is_none() && 1 < self.watched.len());
        Some(pending.map_or(own, |pending| pending.min(own)))
    }

    /// Adds a point, whose positions also show how far the earlier ones are.
    pub(super) fn note(&mut self, name: Name, positions: &Positions, uploads: impl Fn(PartitionId) -> bool) {
        let awaited = positions.partitions.iter().filter(|position| uploads(position.id()));
        let now: BTreeMap<PartitionId, &PartitionPosition> = awaited.map(|at| (at.id(), at)).collect_tree();
        self.oldest_pending = now.iter().filter_map(|(id, at)| Some((at.pending_since_ms?, *id))).min();
        // A point is void once an unclean election or a compaction has removed records of it before their upload.
        self.watched.retain(|(_, ends)| {
            ends.iter().all(|(id, end)| now.get(id).is_none_or(|at| (at.compacted_to..=at.end).contains(end)))
        });
        self.watched.truncate(WATCHED_MAX - 1);
        self.watched.push_back((name, now.iter().map(|(id, at)| (*id, at.end)).collect()));
        for (_, ends) in &mut self.watched {
            ends.retain(|(id, end)| now.get(id).is_some_and(|at| at.uploaded_end.max(at.start) < *end));
            ends.shrink_to_fit();
        }
        if let Some(last) = self.watched.iter().rposition(|(_, ends)| ends.is_empty()) {
            self.uploaded = Some(self.watched[last].0);
            self.watched.drain(..=last);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_counts_once_its_slowest_partition_is_uploaded() {
        let mut progress = Progress::default();
        let mut note = |time_ms, ends: [(i64, i64); 2]| {
            let partitions = (0..).zip(ends).map(|(index, (uploaded_end, end))| PartitionPosition {
                topic_id: vec![1; 16],
                index,
                end,
                uploaded_end,
                ..Default::default()
            });
            let positions = Positions { partitions: partitions.collect(), ..Positions::default() };
            progress.note(Name { generation: 0, time_ms, random: 0 }, &positions, |_| true);
            progress.uploaded().map(|name| name.time_ms)
        };
        assert_eq!(note(1, [(0, 10), (0, 5)]), None);
        assert_eq!(note(2, [(20, 20), (0, 6)]), None);
        assert_eq!(note(3, [(20, 30), (5, 7)]), Some(1));
        // The second partition loses offset 6, and with it the third point.
        assert_eq!(note(4, [(20, 40), (5, 6)]), Some(1));
        assert_eq!(note(5, [(30, 50), (9, 9)]), Some(2));
        assert_eq!(note(6, [(50, 50), (9, 9)]), Some(6));
    }

    #[test]
    fn a_new_writer_knows_how_long_records_have_waited() {
        let mut progress = Progress::default();
        let mut note = |time_ms, uploaded_end| {
            let pending_since_ms = (uploaded_end < 9).then_some(5);
            let position = PartitionPosition {
                topic_id: vec![1; 16],
                end: 9,
                uploaded_end,
                pending_since_ms,
                ..Default::default()
            };
            let positions = Positions { partitions: vec![position], ..Positions::default() };
            progress.note(Name { generation: 0, time_ms, random: 0 }, &positions, |_| true);
            progress.behind_since().map(|(since_ms, _)| since_ms)
        };
        assert_eq!([note(100, 0), note(200, 0), note(300, 9)], [Some(100), Some(5), None]);
    }
}
