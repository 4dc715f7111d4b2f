//! Finds a record by its timestamp, without holding up the other tasks of the core.

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    log::lookup::{FoundRecord, Searched},
    types::Offset,
};

use super::partition::Partition;

/// Returns the first record at or after `timestamp`.
///
/// A producer can write batches that falsely claim to contain such a record and are slow to decompress. The
/// search therefore yields between batches, and `false_match_budget_bytes` limits the work spent on false
/// claims. Once that budget is exhausted, the next candidate batch's first offset is returned. A consumer may
/// thus start earlier than it requested, but never later.
pub(crate) async fn find_timestamp<E: Env>(
    env: &E,
    partition: &Partition<E>,
    timestamp: i64,
    false_match_budget_bytes: &mut usize,
) -> Result<Option<FoundRecord>, ErrorCode> {
    let (mut from, mut first_bytes) = (Offset(0), DECOMPRESSED_SIZE_MAX_BYTES);
    let mut is_first = true;
    loop {
        partition.load_for_search(timestamp, from).await;
        let Some(searched) = partition.search_time(timestamp, from)? else { break };
        from = match searched {
            Searched::UpTo(next) => next,
            Searched::In(batch) => {
                // If the batch headers are accurate, the first candidate has the record. It gets its own
                // budget, independent of the request's other lookups.
                let budget = if is_first { &mut first_bytes } else { &mut *false_match_budget_bytes };
                is_first = false;
                let found = partition.searched(batch.search(budget))?;
                if found.is_some() {
                    return Ok(found);
                }
                batch.next
            }
        };
        env.yield_now().await;
    }
    Ok(None)
}

/// The first record with the largest timestamp on this broker's disk (KIP-734).
pub(crate) async fn find_latest<E: Env>(
    env: &E,
    partition: &Partition<E>,
) -> Result<Option<FoundRecord>, ErrorCode> {
    partition.load_for_search(i64::MAX, Offset(0)).await;
    let Some(latest) = partition.search_latest()? else { return Ok(None) };
    env.yield_now().await;
    partition.searched(latest.search(&mut { DECOMPRESSED_SIZE_MAX_BYTES }))
}
