//! The units in which replicas are compared: a batch as it was appended, or a single record in a compacted
//! log.

use ottla_core::{
    controller::TopicImage,
    record::{BatchView, batch::records, retain::plain},
    types::{LeaderEpoch, Offset},
};
use ottla_sim::trace;

use crate::plan::Topic;

/// The hash of a record that a replica has compacted away.
const GONE: u64 = 0;

/// A batch, or a record of a compacted log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unit {
    pub(crate) base: Offset,
    pub(crate) end: Offset,
    pub(crate) epoch: LeaderEpoch,
    hash: u64,
    /// The hash of the record's key.
    pub(crate) key: Option<u64>,
    /// Whether compaction must retain the record until a later one has the same key.
    pub(crate) is_kept: bool,
}

impl Unit {
    /// Whether this unit and another replica's unit at the same offset agree.
    pub(crate) fn agrees(&self, other: &Unit) -> bool {
        let is_same = (self.base, self.end, self.epoch) == (other.base, other.end, other.epoch);
        is_same && (self.hash == other.hash || self.is_gone() || other.is_gone())
    }

    /// Whether the record was compacted away.
    pub(crate) fn is_gone(&self) -> bool {
        self.hash == GONE
    }
}

/// Whether replicas may compact the logs of a topic at some time of a run. A log's units must not change with its policy.
pub(crate) fn is_compacted(topic: &TopicImage, changes_cleanup: bool) -> bool {
    changes_cleanup && topic.name.as_str() == Topic::Shared.name()
        || topic.configs.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
}

/// The units of a batch.
///
/// # Panics
/// Panics if `bytes` is not a complete batch, or if the batch of a compacted log cannot be decompressed.
pub(crate) fn units(bytes: &[u8], is_compacted: bool, log_start: Offset) -> Vec<Unit> {
    let view = BatchView::new(bytes).expect("the batch is complete");
    let (base, end, epoch) = (view.base_offset(), view.last_offset() + 1, view.leader_epoch());
    if !is_compacted {
        // Each replica erases trimmed records in its own time. LOG-9 checks what it leaves of their batch.
        let is_trimmed = view.is_sparse() && base < log_start;
        return vec![Unit {
            base,
            end,
            epoch,
            hash: if is_trimmed { GONE } else { trace::hash(bytes).max(GONE + 1) },
            key: None,
            is_kept: false,
        }];
    }
    let gone =
        |at| Unit { base: Offset(at), end: Offset(at + 1), epoch, hash: GONE, key: None, is_kept: false };
    let mut units: Vec<Unit> = (base.0..end.0).map(gone).collect();
    let plain = plain(&view).expect("the batch is not corrupt");
    for record in records(&plain) {
        let written_at = view.base_timestamp().wrapping_add(record.timestamp_delta);
        let content = [record.key, record.value].map(|bytes| bytes.map_or(0, trace::hash));
        let unit = &mut units[record.offset_delta as usize];
        unit.hash = content.into_iter().fold(trace::mix(0, written_at as u64), trace::mix).max(GONE + 1);
        unit.key = record.key.map(trace::fnv);
        unit.is_kept = !view.is_control() && !view.is_transactional() && record.value.is_some();
    }
    units
}
