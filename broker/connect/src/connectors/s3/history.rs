//! Notices when a partition's offsets name other records than those that were written, as after a restore or an unclean
//! election, or in another cluster. A task checks its position, and also compares the last written record, because a copy
//! that no link has made has other epochs, and a transaction can lose its commit marker alone.

use crate::{Continuity, probe::Probe};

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

/// Says how a partition differs from the one that was written, if it does. `probe` is of the `last` written record.
pub(super) fn difference(last: Fingerprint, continuity: Continuity, probe: &Probe) -> Option<&'static str> {
    match (probe, continuity) {
        (Probe::Record(record), _) => {
            (Fingerprint::of(record).crc != last.crc).then_some("has another record at the last of them")
        }
        (Probe::Aborted, _) => Some("has aborted the transaction of the last of them"),
        (Probe::Unwritten, _) => Some("ends before the last of them"),
        (Probe::Removed, Continuity::Same(_)) => None,
        (Probe::Removed, Continuity::Diverged(_)) => Some("has lost the last of them"),
        (Probe::Removed, Continuity::Gone) => Some("is in another cluster now, which lacks the last of them"),
    }
}
