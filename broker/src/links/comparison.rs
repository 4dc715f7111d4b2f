//! Compares a range of a partition with the source's, for `ottla link verify` and `resync`.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use ottla_client::{
    ClientError,
    batches::{BatchReader, Event, Place, ReaderConfig},
};
use ottla_core::{env::Env, errors::ErrorCode, link::compare::compare, types::Offset};
use ottla_net::messages::generated::probe_link::response::Comparison;

use super::source::Source;
use crate::storage::partition::{Partition, linked::LinkedOffsets};

const STEP_MAX_BYTES: i32 = 8 << 20;

/// The source's start and end, and its batches from `from` or from its start.
async fn read<E: Env>(
    source: &Source<E>,
    place: &Place,
    from: Offset,
    max_bytes: i32,
) -> Result<(Offset, Offset, Bytes), ClientError> {
    let mut config = ReaderConfig::default();
    (config.max_bytes, config.partition_max_bytes, config.uses_sessions) = (max_bytes, max_bytes, false);
    let (mut reader, mut offset) = (BatchReader::new(source.client.clone(), config), from.0);
    reader.assign(place, offset);
    loop {
        match reader.poll().await.pop().map(|(_, event)| event) {
            Some(Event::Fetched(fetched)) => {
                return Ok((Offset(fetched.start), Offset(fetched.high_watermark), fetched.records));
            }
            Some(Event::OutOfRange { start, .. }) if offset < start => {
                offset = start;
                reader.assign(place, start);
            }
            Some(Event::OutOfRange { start, end, .. }) => {
                return Ok((Offset(start), Offset(end), Bytes::new()));
            }
            Some(Event::Failed(e)) => return Err(e),
            None => {}
        }
    }
}

/// Compares about `max_bytes` from `from` on, or from the first offset that both sides have.
///
/// # Errors
/// A code and a sentence: this broker does not lead the partition, or a side cannot be read.
pub(crate) async fn compare_range<E: Env>(
    source: &Source<E>,
    partition: &Arc<Partition<E>>,
    is_linked: bool,
    from: Offset,
    max_bytes: i32,
) -> Result<Comparison, (ErrorCode, String)> {
    let (here, max_bytes) = (|code| (code, String::new()), max_bytes.clamp(1, STEP_MAX_BYTES));
    let (start, end) = match is_linked {
        true => partition
            .linked_offsets()
            .map(|LinkedOffsets { start, high_watermark, .. }| (start, high_watermark)),
        false => partition.positions().map(|positions| (positions.log_start, positions.high_watermark)),
    }
    .map_err(here)?;
    let place = (partition.topic.as_str().into(), partition.index.0);
    let (source_start, source_end, theirs) =
        read(source, &place, from.max(start), max_bytes).await.map_err(|e| {
            (
                if e.is_retriable() { ErrorCode::NetworkException } else { ErrorCode::InvalidConfig },
                source.explain(&e),
            )
        })?;
    let (first, end) = (start.max(source_start), end.min(source_end));
    let range = from.max(first).min(end)..end;
    let mut ours = BytesMut::new();
    partition
        .read_some(range.start, end, max_bytes as u64, |batch| ours.extend_from_slice(batch))
        .map_err(here)?;
    let is_compacted = partition.config().is_some_and(|config| config.compact);
    let result = compare([if range.is_empty() { &[] } else { &theirs }, &ours], range, is_compacted);
    Ok(Comparison {
        first_offset: first.min(end).0,
        end_offset: end.0,
        next_offset: result.next.0,
        records: result.records,
        uncompared: result.uncompared,
        source_digest: result.digests[0] as i64,
        target_digest: result.digests[1] as i64,
        differs_at: result.differs_at.map_or(-1, |offset| offset.0),
    })
}
