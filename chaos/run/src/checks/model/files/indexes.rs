//! Compares a segment's offset index and time index with its batches.

use ottla_core::log::index::{Entry, OffsetEntry, TimeEntry};

use super::Segment;

/// Checks both indexes. An error describes a wrong entry, and the caller adds the start of the message. The
/// indexes are sparse, so no entry is required.
pub(super) fn check(segment: &Segment<'_>) -> Result<(), String> {
    let (base, end) = (segment.base, segment.end());
    for entry in segment
        .read(base, "index")
        .as_chunks::<{ OffsetEntry::BYTES }>()
        .0
        .iter()
        .map(|entry| OffsetEntry::read(entry))
    {
        let offset = base + i64::from(entry.relative);
        if end <= offset {
            break;
        }
        let position = segment.ending_at(offset).map(|at| segment.batches[at].0);
        if position != Some(entry.position as usize) {
            return Err(format!(
                "its offset index has byte {} for offset {offset}, whose batch is at {position:?}",
                entry.position
            ));
        }
    }
    let (mut seen, mut largest) = (0, i64::MIN);
    let times = segment.read(base, "timeindex");
    // A power loss can leave zeros in place of the first entry. They lead a search to the start of the segment, as no entry does.
    let times = times.strip_prefix(&[0; TimeEntry::BYTES]).unwrap_or(&times);
    for entry in times.as_chunks::<{ TimeEntry::BYTES }>().0.iter().map(|entry| TimeEntry::read(entry)) {
        let offset = base + i64::from(entry.relative);
        if end <= offset {
            break;
        }
        let Some(at) = segment.ending_at(offset).filter(|at| seen <= *at) else {
            return Err(format!(
                "its time index has offset {offset}, which is out of order or ends no batch"
            ));
        };
        largest =
            segment.batches[seen..=at].iter().map(|(_, batch)| batch.max_timestamp()).fold(largest, i64::max);
        seen = at + 1;
        if entry.timestamp != largest {
            return Err(format!(
                "its time index has the timestamp {} for offset {offset}, where the largest is {largest}",
                entry.timestamp
            ));
        }
    }
    Ok(())
}
