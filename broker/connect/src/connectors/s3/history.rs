//! Notices when a partition's offsets name other records than those that were written, as after a restore or an unclean
//! election, or in another cluster. A task reads the last written record again, and compares it with what the checkpoint says.

use crate::probe::Probe;

use ottla_client::consumer::ConsumerRecord;
use serde::{Deserialize, Serialize};

/// What identifies the record at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    /// Of the timestamp, the key and the value.
    pub(super) crc: u32,
    pub(super) leader_epoch: i32,
}

impl Fingerprint {
    pub(super) fn of(record: &ConsumerRecord) -> Fingerprint {
        let mut crc = crc32fast::Hasher::new();
        crc.update(&record.timestamp.to_be_bytes());
        crc.update(record.key.as_deref().unwrap_or_default());
        crc.update(record.value.as_deref().unwrap_or_default());
        Fingerprint { crc: crc.finalize(), leader_epoch: record.leader_epoch }
    }
}

/// Says how a partition differs from the one that was written up to `next_offset`, if it does. `probe` is of the `last` written
/// record. A restore keeps a topic's id and leader epochs, and a link keeps neither.
pub(super) fn difference(
    next_offset: i64,
    last: Fingerprint,
    is_same_topic: bool,
    probe: &Probe,
) -> Option<&'static str> {
    if let Some(record) = &probe.record {
        return (Fingerprint::of(record).crc != last.crc).then_some("has another record at the last of them");
    }
    // Retention or compaction may have removed the record, or a transaction marker may have taken its offset.
    if probe.is_aborted {
        Some("has aborted the transaction of the last of them")
    } else if probe.offsets.end < next_offset {
        Some("ends before the last of them")
    } else if is_same_topic {
        (last.leader_epoch >= 0 && probe.epoch_end < Some(next_offset)).then_some("has lost the last of them")
    } else {
        // A link copies the group's offset together with the records.
        let is_copy = probe.committed >= Some(next_offset) || probe.offsets.start == next_offset;
        (!is_copy).then_some("is in another cluster now, which lacks the last of them")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_the_last_record_only_evidence_continues_a_partition() {
        let continues = |is_same_topic, offsets, epoch_end, committed| {
            let probe = Probe { offsets, epoch_end, committed, ..Probe::default() };
            difference(200, Fingerprint { crc: 7, leader_epoch: 3 }, is_same_topic, &probe).is_none()
        };
        assert!(continues(true, 200..200, Some(200), None), "it has expired");
        assert!(continues(true, 0..300, Some(250), None), "it was compacted");
        assert!(!continues(true, 0..300, Some(100), Some(200)), "a restore has used its offset again");
        assert!(!continues(true, 0..300, None, None), "old metadata lacks its epoch");
        assert!(!continues(false, 0..150, Some(150), Some(200)), "the link was behind");
        assert!(continues(false, 0..300, None, Some(200)), "the link has copied the group");
        assert!(!continues(false, 0..300, Some(300), None), "it is another topic");
    }
}
