//! Names what a plan does not restore, each with its cause.

use std::{collections::BTreeSet, ops::Range};

use ottla_core::{
    env::Env,
    remote::keys,
    types::{Offset, PartitionId, Uuid},
};

use super::{PartitionPlan, Plan};
use crate::{
    backup::point::{Name, RestorePoint},
    remote::bucket::{Bucket, BucketError},
};

/// A topic that has records in the bucket, and that a restore point lacks.
pub(super) struct UnknownTopic {
    pub(super) name: String,
    /// It has uploaded records since the point, so it was not deleted before.
    is_later: bool,
}

pub(super) async fn unknown_topics<E: Env>(
    bucket: &Bucket<E>,
    known: &BTreeSet<Uuid>,
    point: Name,
) -> Result<Vec<UnknownTopic>, BucketError> {
    let mut topics = Vec::new();
    for folder in bucket.list_folders(keys::TOPICS).await? {
        let Some(topic) = folder.parse().ok().filter(|topic| !known.contains(topic)) else { continue };
        let mut name = None;
        let mut is_later = false;
        for id in bucket.partitions(topic).await? {
            match bucket.manifest(id).await {
                Ok(Some(manifest)) if manifest.segments() > 0 => {
                    name = Some(format!("{} (id {topic})", manifest.topic()));
                    let last = bucket.entries(&manifest, manifest.end() + -1..manifest.end()).await?;
                    is_later |= manifest.fence().generation == point.generation
                        && last.iter().any(|entry| entry.uploaded_at.0 > point.time_ms);
                }
                Err(error) if !error.is_loss() => return Err(error),
                Err(_) => name = name.or(Some(folder.clone())),
                Ok(_) => {}
            }
        }
        topics.extend(name.map(|name| UnknownTopic { name, is_later }));
    }
    Ok(topics)
}

/// `blocker` kept the point after the chosen one from being used. A restore that `goes_back` is meant to leave out what came after
/// `newest`.
pub(super) fn find(
    plan: &Plan,
    newest: &RestorePoint,
    blocker: Option<PartitionId>,
    unknown: &[UnknownTopic],
    goes_back: bool,
) -> Vec<String> {
    let name = |id: PartitionId| format!("{}-{}", plan.name_and_epoch(id).0, id.index);
    let mut losses = Vec::new();
    let mut add = |cause: &str, lost: &dyn Fn(&PartitionPlan) -> Option<Range<Offset>>| {
        let ranges = plan.partitions.iter().filter_map(|(id, partition)| {
            let offsets = lost(partition).filter(|offsets| !offsets.is_empty())?;
            Some(format!("{} (offsets {} to {})", name(*id), offsets.start, offsets.end + -1))
        });
        let ranges = Vec::from_iter(ranges).join(", ");
        losses.extend((!ranges.is_empty()).then(|| format!("{cause}: {ranges}")));
    };

    let unsent = |p: &PartitionPlan| p.uploaded_end.max(p.offsets.end)..p.original.end;
    add("these records are not in the bucket", &|p| (!p.is_paused).then(|| unsent(p)));
    add(
        "remote.log.copy.disable=true has kept these records out of the bucket, and other topics may show the rest of their transactions",
        &|p| p.is_paused.then(|| unsent(p)),
    );

    let discarded = |p: &PartitionPlan| {
        p.offsets.end..if goes_back { p.uploaded_end.min(p.original.end) } else { p.uploaded_end }
    };
    let point = match (plan.chosen, blocker.map(name)) {
        (Some(time), Some(blocker)) => {
            format!("the restore point of {time}, and later points lack records of {blocker}")
        }
        (None, Some(blocker)) => {
            format!("no restore point that has all its transactions uploaded, because of {blocker}")
        }
        _ => "the last restore point".to_owned(),
    };
    add(
        &format!(
            "these uploaded records are left out to keep transactions and compacted topics consistent, as they follow {point}"
        ),
        &|p| (p.is_at_commit || p.is_state).then(|| discarded(p)),
    );
    add(
        "these uploaded records follow a missing object, or may use schemas from after the last restore point",
        &|p| (!p.is_at_commit && !p.is_state).then(|| discarded(p)),
    );
    add("the bucket no longer has these earlier records", &|p| Some(p.wanted_start..p.offsets.start));
    add(
        "compaction has removed records here in favour of later ones that are not restored, so keys may be missing",
        &|p| (p.offsets.end < p.uploads.compacted_to()).then(|| p.offsets.clone()),
    );

    let is_torn = |id: &PartitionId| {
        plan.partitions
            .get(id)
            .and_then(|p| p.uploads.manifest.as_ref())
            .is_some_and(|manifest| manifest.annotations.has_linked_transactions)
    };
    let linked = Vec::from_iter(
        newest
            .positions
            .partitions
            .iter()
            .filter(|at| at.is_linked)
            .map(|at| at.id())
            .filter(is_torn)
            .map(name),
    );
    if !linked.is_empty() {
        losses.push(format!("a link copied these partitions, each at its own pace, so their last transactions may be incomplete: {}", linked.join(", ")));
    }
    let unsaved = &newest.positions.unsaved_transactional;
    if !unsaved.is_empty() {
        losses.push(format!("these topics were not backed up (ottla.remote.backup.all.topics), and the restored topics and groups may show the rest \
             of their transactions: {}", unsaved.join(", ")));
    }
    let later = Vec::from_iter(
        unknown.iter().filter(|topic| topic.is_later && !goes_back).map(|topic| topic.name.as_str()),
    );
    if !later.is_empty() {
        losses.push(format!(
            "these topics were created or tiered after the last restore point: {}",
            later.join(", ")
        ));
    }
    losses
}
