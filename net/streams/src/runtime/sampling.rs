//! Reads a few keys of each partition, from which the partitioner is detected.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
};
use ottla_client::{
    Client,
    batches::{BatchReader, Event, Place, ReaderConfig},
};

use super::input::Backlog;
use crate::Result;

/// The records that are read of each partition.
pub(super) const SAMPLE_RECORDS: usize = 200;
/// Partitions that have not responded by then are left out. Their keys are still checked when they are processed.
const TIMEOUT: Duration = Duration::from_secs(3);
/// A partition is given up after this many fetches, because it may consist of markers and aborted records.
const FETCHES_MAX: usize = 8;

/// The offsets and keys of a partition's records.
pub(super) type Sample = Vec<(i64, Vec<u8>)>;

/// Reads from these offsets, or from where the partitions start.
pub(super) async fn sample<E: Env>(
    client: &Client<E>,
    starts: BTreeMap<Place, i64>,
) -> Result<BTreeMap<Place, Sample>> {
    let mut config = ReaderConfig::default();
    (config.read_committed, config.uses_sessions, config.max_wait, config.partition_max_bytes) =
        (true, false, Duration::ZERO, 32 << 10);
    let (mut reader, deadline) = (BatchReader::new(client.clone(), config), client.env().now() + TIMEOUT);
    starts.iter().for_each(|(place, offset)| reader.assign(place, *offset));
    let mut open: BTreeMap<_, _> = starts
        .into_iter()
        .map(|(place, offset)| (place.clone(), (Backlog::new(place, offset), 0)))
        .collect_tree();
    let mut samples = BTreeMap::<Place, Sample>::new();
    while !open.is_empty()
        && let Some(events) = until(client.env().sleep_until(deadline), reader.poll()).await
    {
        for (place, event) in events {
            let Some((backlog, fetches)) = open.get_mut(&place) else { continue };
            let is_done = match event {
                Event::Fetched(fetched) => {
                    let sample = samples.entry(place.clone()).or_default();
                    backlog.add(&fetched);
                    while sample.len() < SAMPLE_RECORDS && backlog.fill()? {
                        let ((offset, key), length) =
                            backlog.with_next(|input| (input.offset, input.record.key.map(Vec::from)))?;
                        sample.extend(key.map(|key| (offset, key)));
                        backlog.pass(offset, length);
                    }
                    sample.len() == SAMPLE_RECORDS || fetched.last_stable <= backlog.fetched
                }
                Event::OutOfRange { start, .. } if backlog.fetched < start => {
                    backlog.seek(start);
                    false
                }
                Event::OutOfRange { .. } | Event::Failed(_) => true,
            };
            *fetches += 1;
            if is_done || *fetches == FETCHES_MAX {
                reader.unassign(&place);
                open.remove(&place);
            } else {
                reader.seek(&place, backlog.fetched);
            }
        }
    }
    Ok(samples)
}
