//! Finds where two partitions that once had the same offsets stop being equal, for `ottla.start.at=target.end`.

use ottla_base::{
    env::Env,
    record::{batch::batches, retain::delete_horizon},
};
use ottla_client::{
    Client, ClientError,
    batches::{BatchReader, Event, Place, ReaderConfig},
};

/// What a partition has at an offset.
enum Found {
    /// A batch that is as its producer wrote it: its first offset and its checksum.
    Batch(i64, u32),
    /// Retention or compaction has removed or changed the batch.
    Unknown,
    /// The partition ends earlier.
    Nothing,
}

async fn find<E: Env>(client: &Client<E>, place: &Place, offset: i64) -> Result<Found, ClientError> {
    let mut config = ReaderConfig::default();
    (config.uses_sessions, config.max_bytes, config.partition_max_bytes) = (false, 1, 1);
    let mut reader = BatchReader::new(client.clone(), config);
    reader.assign(place, offset);
    loop {
        let fetched = match reader.poll().await.pop().map(|(_, event)| event) {
            Some(Event::Fetched(fetched)) => fetched,
            Some(Event::OutOfRange { start, .. }) => {
                return Ok(if offset < start { Found::Unknown } else { Found::Nothing });
            }
            Some(Event::Failed(e)) => return Err(e),
            None => continue,
        };
        let Some((_, batch)) = batches(&fetched.records).next() else { return Ok(Found::Nothing) };
        let is_whole =
            batch.record_count() - 1 == batch.last_offset_delta() && delete_horizon(&batch).is_none();
        return Ok(if is_whole && batch.base_offset().0 <= offset {
            Found::Batch(batch.base_offset().0, batch.crc())
        } else {
            Found::Unknown
        });
    }
}

/// The offset below which the target has the source's batches. That is the target's `end`, unless it has received records of
/// its own since the two were linked.
pub(super) async fn common_end<E: Env>(
    source: (&Client<E>, &Place),
    target: (&Client<E>, &Place),
    end: i64,
) -> Result<i64, ClientError> {
    let (mut equal_below, mut differs_from, mut offset) = (0, end, end.saturating_sub(1));
    while equal_below < differs_from {
        match (find(source.0, source.1, offset).await?, find(target.0, target.1, offset).await?) {
            (Found::Batch(first, crc), Found::Batch(theirs, their_crc))
                if (first, crc) != (theirs, their_crc) =>
            {
                differs_from = first.max(equal_below);
            }
            (Found::Nothing, _) => differs_from = offset,
            _ => equal_below = offset + 1,
        }
        offset = equal_below + (differs_from - equal_below) / 2;
    }
    Ok(equal_below)
}
