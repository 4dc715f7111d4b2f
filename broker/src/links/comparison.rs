//! Compares a range of a partition with the source's, for `ottla link verify` and `resync`.

use std::{sync::Arc, time::Duration};

use ottla_client::batches::{Chunk, Scan, Scanner};
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    link::compare::compare,
    types::{Offset, Uuid},
};
use ottla_net::messages::generated::probe_link::response::Comparison;

use super::source::Source;
use crate::{
    remote::read::Reads,
    storage::partition::{Partition, linked::LinkedOffsets},
};

const STEP_MAX_BYTES: i32 = 8 << 20;
/// How long a step waits for records from the object store.
const READ_WITHIN: Duration = Duration::from_secs(20);

/// Compares about `max_bytes` from `from` on, or from the first offset that both sides have.
///
/// # Errors
/// A code and a sentence: this broker does not lead the partition, or a side cannot be read.
pub(crate) async fn compare_range<E: Env>(
    source: &Source<E>,
    reads: &Arc<Reads<E>>,
    partition: &Arc<Partition<E>>,
    is_linked: bool,
    from: Offset,
    max_bytes: i32,
) -> Result<Comparison, (ErrorCode, String)> {
    let (here, max_bytes) = (|code| (code, String::new()), max_bytes.clamp(1, STEP_MAX_BYTES));
    let (start, end) = match is_linked {
        true => partition
            .link_target()
            .offsets()
            .map(|LinkedOffsets { start, high_watermark, .. }| (start, high_watermark)),
        false => partition.positions().map(|positions| (positions.log_start, positions.high_watermark)),
    }
    .map_err(here)?;
    let place = (partition.topic.as_str().into(), partition.index.0);
    let mut scanner = Scanner::new(source.client.clone(), place, Uuid::ZERO, max_bytes);
    let Chunk { offsets, records: theirs, .. } =
        scanner.read(from.max(start).0).await.map_err(|e| source.refusal(&e))?;
    let (source_start, source_end) = (Offset(offsets.start), Offset(offsets.end));
    let (first, end) = (start.max(source_start), end.min(source_end));
    let range = from.max(first).min(end)..end;
    let ours =
        reads.read_some(partition, range.clone(), max_bytes as u64, READ_WITHIN).await.map_err(here)?;
    // The settings of a topic that does not follow yet say nothing about the source.
    let is_compacted = !is_linked || partition.config().is_some_and(|config| config.compact);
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
