//! Decides where the partitions that a lane takes on begin.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::env::Env;
use ottla_client::ClientError;
use ottla_client::{Str, Uuid, batches::Place, offsets::LATEST};

use super::common_end::common_end;
use crate::records;
use crate::{
    config::Start,
    flow::Flow,
    formats::{Fork, Lineage, OffsetSync, Position, may_be_same},
};

/// A partition of the source, with its copy.
pub(super) struct Newcomer {
    pub(super) place: Place,
    pub(super) copy: Place,
    pub(super) copy_id: Uuid,
    /// `None` if it begins with the source's first record.
    pub(super) position: Option<Position>,
    /// It begins with the source's first record although its copy is not empty.
    pub(super) has_records: bool,
}

/// Discards the positions that belong to earlier copies, and chooses those of new partitions. `shortened` has the partitions
/// whose copies have been seen to lack records.
pub(super) async fn choose<E: Env>(
    flow: &Flow<E>,
    all: &mut [Newcomer],
    shortened: &BTreeSet<Place>,
) -> Result<(), String> {
    let start = flow.config().start;
    let needs_end = |one: &&Newcomer| {
        let is_known =
            |position: Position| position.lineage.target_id == one.copy_id && one.copy_id != Uuid::ZERO;
        shortened.contains(&one.place) || !one.position.is_some_and(is_known)
    };
    let copies: Vec<Place> = all.iter().filter(needs_end).map(|one| one.copy.clone()).collect();
    let copy_ends = flow.target.list_offsets(&copies, LATEST).await.map_err(|e| flow.at_target(&e))?;
    let mut origins = BTreeMap::<Str, _>::new();
    let begins_at_end = |one: &&Newcomer| start == Start::Latest && one.position.is_none();
    let new: Vec<Place> = all.iter().filter(begins_at_end).map(|one| one.place.clone()).collect();
    let source_ends = flow.source.list_offsets(&new, LATEST).await.map_err(|e| flow.at_source(&e))?;
    for one in all {
        let (end, (topic, index)) = (copy_ends.get(&one.copy).copied(), &one.place);
        if let Some(mut position) = one.position {
            if !shortened.contains(&one.place) && !is_replaced(&position, one.copy_id, end, start) {
                let is_of_mirror_maker = position.lineage == Lineage::default()
                    && position.epoch.is_none()
                    && position.last.is_none();
                if is_of_mirror_maker
                    && Box::pin(lacks_last_record(flow, one, position.next, end.unwrap_or(0)))
                        .await
                        .map_err(|e| format!("{topic}-{index} cannot be compared with its copy: {e}"))?
                {
                    // The earlier topic's id is unknown. Any other than the present one stops the partition,
                    // also after a restart.
                    position.lineage.source_id = one.copy_id;
                    one.position = Some(position);
                }

                continue;
            }
            ottla_base::planted!("mirror/inherits-positions", continue;);
            let name = flow.config().name();
            tracing::warn!(
                "{name}: the copy of {topic}-{index} was replaced or has lost records, and is copied again"
            );
        }
        one.position = source_ends.get(&one.place).map(|end| Position { next: *end, ..Default::default() });
        if start == Start::TargetEnd {
            if !origins.contains_key(topic) {
                origins.insert(
                    topic.clone(),
                    flow.source.topic_origin(topic).await.map_err(|e| flow.at_source(&e))?,
                );
            }
            let copied_end =
                origins[topic].as_ref().and_then(|origin| origin.copied_end(one.copy_id, *index));
            one.position = Some(fork(flow, one, end.unwrap_or(0), copied_end).await?);
        }
        one.has_records = one.position.is_none() && end != Some(0);
    }
    Ok(())
}

/// Whether the source's record before a position is missing from a copy that should have it. It is near the
/// copy's `end`, but MirrorMaker may have written more since it stored the position.
async fn lacks_last_record<E: Env>(
    flow: &Flow<E>,
    one: &Newcomer,
    next: i64,
    mut end: i64,
) -> Result<bool, ClientError> {
    // That offset may have a marker, or be compacted away. An earlier record then stands in for it.
    let mut found = None;
    for from in [next - 1, next - 100, 0] {
        if found.is_none() {
            found = records::find(&flow.source, &one.place, from.max(0)..next, None).await?;
        }
    }
    let Some(last) = found else { return Ok(false) };
    let Some(first) = records::first(&flow.target, &one.copy, 0).await? else { return Ok(false) };
    let mut window = 100;
    while end > first.offset {
        let from = (end - window).max(first.offset);
        if records::find(&flow.target, &one.copy, from..end, Some(&last)).await?.is_some() {
            return Ok(false);
        }
        end = from;
        window *= 2;
    }
    // Retention may have removed it from the copy.
    Ok(first.offset == 0 || first.timestamp <= last.timestamp)
}

/// MirrorMaker and 0.2.0 store no id of the copy, and old brokers have none. Then only the copy's `end` can tell.
fn is_replaced(position: &Position, copy_id: Uuid, end: Option<i64>, start: Start) -> bool {
    let is_short = |end| match position.last {
        Some(last) => end <= last.target,
        None => {
            end == 0
                && 0 < position.next
                && position.lineage.source_id == Uuid::ZERO
                && start == Start::Earliest
        }
    };
    !may_be_same(position.lineage.target_id, copy_id) || end.is_some_and(is_short)
}

/// The position after the records that the copy, which ends at `own_end`, has in common with the source.
async fn fork<E: Env>(
    flow: &Flow<E>,
    one: &Newcomer,
    own_end: i64,
    copied_end: Option<i64>,
) -> Result<Position, String> {
    let (topic, index) = &one.place;
    let common = common_end((&flow.source, &one.place), (&flow.target, &one.copy), own_end, copied_end).await;
    let next = common.map_err(|e| format!("{topic}-{index} cannot be compared with its copy: {e}"))?;
    if next < own_end {
        tracing::warn!(
            "{}: {}-{index} may have records of its own from offset {next} on. The source's from there on follow them, and groups \
             that have not read them resume there",
            flow.config().name(),
            one.copy.0
        );
    }
    // Offset 0 is stored too, because an aborted transaction would move the target's end.
    let last = (0 < next).then_some(OffsetSync { source: next - 1, target: next - 1 });
    let lineage = Lineage { fork: Fork { common_end: next, own_end }, ..Default::default() };
    Ok(Position { next, last, lineage, ..Default::default() })
}
