//! Finds where two partitions that once had the same offsets stop being equal, for `ottla.start.at=target.end`.

use ottla_base::{
    env::Env,
    record::{
        BatchView,
        batch::{batches, records},
        retain::{delete_horizon, plain},
    },
};
use ottla_client::{
    Client, ClientError, Uuid,
    batches::{Chunk, Place, Scan, Scanner},
};

/// How the two sides compare at an offset.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    /// They have the same batch, which ends before this offset.
    Same(i64),
    /// Retention or compaction has removed what could tell.
    Unknown,
    Different,
}

fn covering(chunk: &Chunk, offset: i64) -> Option<BatchView<'_>> {
    let (_, batch) = batches(&chunk.records).next()?;
    (0 < batch.record_count() && (batch.base_offset().0..=batch.last_offset().0).contains(&offset))
        .then_some(batch)
}

/// Whether both have the same record at some offset, as two differently compacted forms of one batch may.
fn share_a_record([a, b]: [&BatchView<'_>; 2]) -> bool {
    let (Ok(first), Ok(second)) = (plain(a), plain(b)) else { return false };
    let mut theirs = records(&second).peekable();
    records(&first).any(|ours| {
        while theirs.next_if(|next| next.offset_delta < ours.offset_delta).is_some() {}
        theirs.peek().is_some_and(|next| {
            let is_simultaneous = a.base_timestamp().wrapping_add(ours.timestamp_delta)
                == b.base_timestamp().wrapping_add(next.timestamp_delta);
            is_simultaneous
                && (ours.offset_delta, ours.key, ours.value) == (next.offset_delta, next.key, next.value)
        })
    })
}

fn compare(source: &Chunk, target: &Chunk, offset: i64) -> Found {
    let (Some(a), Some(b)) = (covering(source, offset), covering(target, offset)) else {
        return if source.offsets.end <= offset { Found::Different } else { Found::Unknown };
    };
    let header = |batch: &BatchView<'_>| {
        (batch.base_offset(), batch.last_offset(), batch.producer_id(), batch.base_sequence())
    };
    let is_whole = |batch: &BatchView<'_>| {
        batch.last_offset_delta() < batch.record_count() && delete_horizon(batch).is_none()
    };
    match is_whole(&a) && is_whole(&b) {
        _ if header(&a) != header(&b) => Found::Different,
        _ if a.crc() == b.crc() => Found::Same(a.last_offset().0 + 1),
        true => Found::Different,
        false if share_a_record([&a, &b]) => Found::Same(a.last_offset().0 + 1),
        false => Found::Unknown,
    }
}

/// An offset below which the target is known to have the source's batches. That is the target's `end`, unless it has received
/// records of its own since the two were linked, or its last ones cannot be compared.
///
/// `copied_end` is the offset up to which the source says that it has copied the target.
pub(super) async fn common_end<E: Env>(
    source: (&Client<E>, &Place),
    target: (&Client<E>, &Place),
    end: i64,
    copied_end: Option<i64>,
) -> Result<i64, ClientError> {
    if end == 0 {
        return Ok(0);
    }
    let [mut source, mut target] =
        [source, target].map(|(client, place)| Scanner::new(client.clone(), place.clone(), Uuid::ZERO, 1));
    let (last, own_last) = (source.read(end - 1).await?, target.read(end - 1).await?);
    let found = compare(&last, &own_last, end - 1);
    match found {
        Found::Same(_) => return Ok(end),
        // The source has deleted exactly what the target has, so nothing earlier could be copied.
        Found::Unknown if copied_end == Some(end) || copied_end.is_none() && last.offsets.start == end => {
            return Ok(end);
        }
        _ => {}
    }
    // An equal batch vouches for all before it. Any other result only narrows the search.
    let mut equal_below = copied_end.filter(|copied| *copied < end).unwrap_or(0);
    let (mut low, mut high) = (equal_below.max(last.offsets.start).max(own_last.offsets.start), end - 1);
    while low < high {
        let offset = low + (high - low) / 2;
        match compare(&source.read(offset).await?, &target.read(offset).await?, offset) {
            Found::Same(next) => (equal_below, low) = (next, next),
            Found::Unknown | Found::Different => high = offset,
        }
    }
    Ok(equal_below)
}
