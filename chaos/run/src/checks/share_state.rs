//! What share coordinators have written about the workers' group, whether or not it was committed.
//!
//! A leader requests a write only after the event that causes it, so even a lost write shows what that leader
//! has done.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_chaos_check::queue::Place;
use ottla_core::{
    env::disk::parent,
    record::{
        batch::{batches, records},
        retain::plain,
    },
    shard::LogRecord,
    share::{
        config::STATE_TOPIC,
        state::{Record, StateBatch},
    },
    types::Offset,
};

use crate::workloads::queue::GROUP;

/// The last snapshot of a share partition, and how far its start has moved since it was initialized.
struct Cursor {
    /// The state epoch, and the start that it began with.
    initialization: (i32, Option<Offset>),
    snapshot_epoch: i32,
    start: Option<Offset>,
}

#[derive(Default)]
pub(crate) struct StateWrites {
    /// The log, offset and leader epoch of each batch: followers write it again.
    seen: BTreeSet<(String, Offset, i32)>,
    cursors: BTreeMap<i32, Cursor>,
    /// When each partition's start offset was first written.
    pub(crate) started: BTreeMap<i32, Duration>,
    /// The highest delivery count of each record.
    pub(crate) counts: BTreeMap<Place, i16>,
    /// The offsets that were written as finished, or that the start offset has passed. The queue's checks
    /// drain this set.
    pub(crate) finished: BTreeSet<Place>,
}

impl StateWrites {
    pub(crate) fn written(&mut self, path: &str, bytes: &[u8], now: Duration) {
        if !path.starts_with(STATE_TOPIC) || !path.ends_with(".log") {
            return;
        }
        for (_, batch) in batches(bytes) {
            let id = (parent(path).to_owned(), batch.base_offset(), batch.leader_epoch().0);
            if !batch.is_control() && self.seen.insert(id) {
                records(&plain(&batch).unwrap_or_default())
                    .filter_map(|record| Record::decode(record.key, record.value).ok()?)
                    .for_each(|record| self.take_in(&record, now));
            }
        }
    }

    fn take_in(&mut self, record: &Record, now: Duration) {
        match record {
            Record::Snapshot(key, Some(snapshot)) if *key.group == *GROUP => {
                let (partition, state) = (key.partition.index.0, &snapshot.state);
                let initialization = (state.state_epoch, snapshot.initial_start);
                let old = self.cursors.get(&partition).filter(|old| old.initialization == initialization);
                let (start, snapshot_epoch) = (old.and_then(|old| old.start), snapshot.snapshot_epoch);
                self.cursors.insert(partition, Cursor { initialization, snapshot_epoch, start });
                self.advance(partition, snapshot_epoch, state.start, now);
                self.note(partition, &state.batches);
            }
            Record::Update(key, update) if *key.group == *GROUP => {
                self.advance(key.partition.index.0, update.snapshot_epoch, update.start, now);
                self.note(key.partition.index.0, &update.batches);
            }
            _ => {}
        }
    }

    fn advance(&mut self, partition: i32, snapshot_epoch: i32, start: Option<Offset>, now: Duration) {
        let Some(start) = start else { return };
        self.started.entry(partition).or_insert(now);
        // If the cursor's snapshot was lost, the update may belong to an earlier initialization.
        if let Some(cursor) = self.cursors.get_mut(&partition).filter(|c| c.snapshot_epoch == snapshot_epoch)
        {
            let passed = cursor.start.unwrap_or(start).0..start.0;
            self.finished.extend(passed.map(|offset| Place { partition, offset }));
            cursor.start = cursor.start.max(Some(start));
        }
    }

    fn note(&mut self, partition: i32, batches: &[StateBatch]) {
        for batch in batches {
            for place in (batch.first.0..=batch.last.0).map(|offset| Place { partition, offset }) {
                if batch.state.is_finished() {
                    self.finished.insert(place);
                } else {
                    let count = self.counts.entry(place).or_default();
                    *count = batch.delivery_count.max(*count);
                }
            }
        }
    }
}
