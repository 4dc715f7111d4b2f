//! Decides what is restored: from which restore point, and where each partition starts and ends.

mod losses;

use std::collections::BTreeSet;
use std::{collections::BTreeMap, ops::Range};

use futures_util::future::try_join_all;
use ottla_core::{
    collect::{CollectTree, FromItems},
    controller::Image,
    env::Env,
    planted,
    types::{LeaderEpoch, Offset, PartitionId, Timestamp, Uuid},
};

use super::{
    Options, PARTITIONS_AT_ONCE,
    groups::Groups,
    metadata::{self, partitions_of},
    points::{self, Points},
    uploads::{Limits, Uploads},
};
use crate::{
    backup::point::{Catalog, Name, PartitionPosition, RestorePoint},
    common::StartError,
    node::restore::NAMED_MAX,
    remote::bucket::{Bucket, BucketErrorKind},
};

/// What is restored of a tiered or backed-up partition.
pub(super) struct PartitionPlan {
    pub(super) uploads: Uploads,
    /// From the new log start to the end of the restored records.
    pub(super) offsets: Range<Offset>,
    /// Where the original log began and ended at the newest point.
    pub(super) original: Range<Offset>,
    /// Whether a commit marker follows the restored records.
    pub(super) is_at_commit: bool,
    /// Whether its uploads were paused at the chosen point, with records left.
    pub(super) is_paused: bool,
    /// The log start that it would have if the bucket had all of its records.
    pub(super) wanted_start: Offset,
    /// The end of its uploaded records.
    pub(super) uploaded_end: Offset,
    pub(super) is_compacted: bool,
    /// Whether it ends at the chosen point, because it may hold the state of an application.
    pub(super) is_state: bool,
}

pub(super) struct Plan {
    /// The time of the newest point that may be used, which has the metadata.
    pub(super) newest: Timestamp,
    /// The time of the point whose transactions and group offsets are restored; `None` if no point's are all uploaded.
    pub(super) chosen: Option<Timestamp>,
    pub(super) interval_ms: i64,
    pub(super) catalog: Catalog,
    /// The catalog's metadata.
    pub(super) original: Image,
    /// The same, placed on `nodes`. A partition's leader epoch is one that the original has not used.
    pub(super) image: Image,
    pub(super) nodes: Vec<i32>,
    /// Those of them that are only controllers.
    pub(super) controllers: Vec<i32>,
    /// The original's settings that `image` has, and those that the new nodes' files need.
    pub(super) settings: [Vec<String>; 2],
    pub(super) has_all_topics: bool,
    /// What is lost, each with its cause.
    pub(super) losses: Vec<String>,
    pub(super) partitions: BTreeMap<PartitionId, PartitionPlan>,
    pub(super) groups: Groups,
    /// The names and ids of the topics in the bucket that the metadata does not have as tiered.
    pub(super) unknown_topics: Vec<String>,
    pub(super) notes: Vec<String>,
}

/// A point's positions by partition.
#[derive(Default)]
struct Positions {
    known: BTreeMap<PartitionId, PartitionPosition>,
    /// Stands for a partition that did not exist yet, or was not tiered.
    empty: PartitionPosition,
}

impl Positions {
    fn of(point: &RestorePoint) -> Positions {
        let known = point
            .positions
            .partitions
            .iter()
            .map(|position| (position.id(), position.clone()))
            .collect_tree();
        Positions { known, empty: PartitionPosition::default() }
    }

    fn get(&self, id: PartitionId) -> &PartitionPosition {
        self.known.get(&id).unwrap_or(&self.empty)
    }
}

/// The points between which the partitions end.
struct Bounds {
    chosen: Positions,
    newest: Positions,
    /// The point beyond which nothing is restored, if any.
    last: Option<Positions>,
    until: Option<Timestamp>,
    /// Whether the chosen point has all topics.
    has_all_topics: bool,
    /// Whether a partition that `last` lacks may have records with unknown schemas.
    has_schemas: bool,
    /// The lowest offset from which a restored group reads each partition.
    consumed: BTreeMap<PartitionId, Offset>,
}

impl Plan {
    pub(super) async fn make<E: Env>(
        bucket: &Bucket<E>,
        points: &Points,
        options: &Options,
        now: Timestamp,
    ) -> Result<Plan, StartError> {
        let (mut notes, until) = (Vec::new(), options.until);
        let mut names = points.up_to(until)?.into_iter();
        let (name, newest) = next_point(bucket, &mut names, &mut notes)
            .await?
            .ok_or_else(|| StartError::Refused(format!("no restore point can be read: {}", named(&notes))))?;
        let (catalog, mut original) = read_catalog(bucket, &newest).await?;
        let positions = Positions::of(&newest);
        let topics = BTreeSet::from_items(positions.known.keys().map(|id| id.topic));
        for topic in topics.iter().filter(|_| until.is_none()) {
            add_later_partitions(bucket, &mut original, *topic, name).await?;
        }
        let ids = Vec::from_iter(
            original.topics().filter(|topic| topics.contains(&topic.id)).flat_map(partitions_of),
        );
        let uploads = load_uploads(bucket, &ids, name, &positions, until.is_some()).await?;
        let mut losses = Vec::new();
        let lost = check_uploads(&original, &uploads, &positions, options, &mut losses);
        let mut blocker = None;

        let mut chosen = Some(newest.clone());
        while let Some(behind) = chosen.as_ref().and_then(|point| first_behind(point, &uploads, &lost, until))
        {
            blocker = Some(behind);
            chosen = next_point(bucket, &mut names, &mut notes).await?.map(|(_, point)| point);
        }
        // A later record may use a schema id that the catalog lacks, and that the new registry would assign again.
        let last = match points.after(name) {
            _ if !catalog.schemas.is_empty() => Some(Positions::of(&newest)),
            Some(next) if until.is_some() => {
                points::read(bucket, next, &mut notes).await?.as_ref().map(Positions::of)
            }
            _ => None,
        };
        let bounds = Bounds {
            chosen: chosen.as_ref().map(Positions::of).unwrap_or_default(),
            newest: positions,
            last,
            until,
            has_all_topics: chosen.as_ref().is_some_and(|point| point.has_all_topics),
            has_schemas: !catalog.schemas.is_empty(),
            consumed: consumed(chosen.as_ref(), &newest),
        };
        let partitions = plan_partitions(bucket, uploads, &bounds).await?;
        let nodes = match &options.nodes[..] {
            [] => metadata::default_nodes(&original, &catalog, options.dirs.len()),
            given => given.to_vec(),
        };
        let used_epoch = |(id, plan): (&PartitionId, &PartitionPlan)| {
            (*id, plan.uploads.last_epoch.max(LeaderEpoch(bounds.newest.get(*id).leader_epoch)))
        };
        let controllers = metadata::controllers(&catalog, &nodes, !options.nodes.is_empty());
        let brokers = Vec::from_iter(nodes.iter().copied().filter(|node| !controllers.contains(node)));
        let mut image =
            metadata::place(&original, &brokers, &partitions.iter().map(used_epoch).collect_tree(), now);
        let settings = metadata::apply_settings(&mut image, &catalog);
        let groups = Groups::new(
            chosen.as_ref().map_or(&[][..], |point| &point.positions.groups),
            &newest.positions.groups,
            &image,
            |id| partitions.get(&id).map(|plan| plan.offsets.clone()),
        );
        let unknown = losses::unknown_topics(bucket, &topics, name).await?;
        let unknown_topics = unknown.iter().map(|topic| topic.name.clone()).collect();
        let mut plan = Plan {
            controllers,
            settings,
            losses,
            has_all_topics: newest.has_all_topics,
            newest: Timestamp(newest.time_ms),
            chosen: chosen.map(|point| Timestamp(point.time_ms)),
            interval_ms: newest.interval_ms,
            catalog,
            original,
            image,
            nodes,
            partitions,
            groups,
            unknown_topics,
            notes,
        };
        plan.losses.extend(losses::find(&plan, &newest, blocker, &unknown, until.is_some()));
        Ok(plan)
    }

    /// The topic's name and the new leader epoch of a partition of the plan.
    pub(super) fn name_and_epoch(&self, id: PartitionId) -> (&str, LeaderEpoch) {
        let topic = self.image.topic_by_id(id.topic).expect("the plan has only partitions of its metadata");
        (topic.name.as_str(), topic.partitions[id.index.0 as usize].leader_epoch)
    }
}

/// Lists the first few of many things.
pub(super) fn named(all: &[String]) -> String {
    let first = all[..all.len().min(NAMED_MAX)].join(", ");
    if all.len() <= NAMED_MAX { first } else { format!("{first} and {} more", all.len() - NAMED_MAX) }
}

async fn next_point<E: Env>(
    bucket: &Bucket<E>,
    names: &mut std::vec::IntoIter<Name>,
    notes: &mut Vec<String>,
) -> Result<Option<(Name, RestorePoint)>, StartError> {
    for name in names {
        if let Some(point) = points::read(bucket, name, notes).await? {
            return Ok(Some((name, point)));
        }
    }
    Ok(None)
}

async fn read_catalog<E: Env>(
    bucket: &Bucket<E>,
    point: &RestorePoint,
) -> Result<(Catalog, Image), StartError> {
    let read = Catalog::read(bucket, &point.catalog).await;
    let catalog = read.map_err(|error| match error.kind() {
        BucketErrorKind::Damaged | BucketErrorKind::Missing => StartError::Refused(format!(
            "the metadata cannot be read: {}; put the object back, or use older metadata with --until",
            error.cause()
        )),
        _ => error.into(),
    })?;
    let image = catalog.image().map_err(|why| {
        StartError::Refused(format!(
            "the metadata cannot be read: {why}; use the release that wrote it, or a later one"
        ))
    })?;
    Ok((catalog, image))
}

async fn load_uploads<E: Env>(
    bucket: &Bucket<E>,
    ids: &[PartitionId],
    point: Name,
    positions: &Positions,
    goes_back: bool,
) -> Result<BTreeMap<PartitionId, Uploads>, StartError> {
    let mut uploads = BTreeMap::new();
    for ids in ids.chunks(PARTITIONS_AT_ONCE) {
        let mut loads = Vec::new();
        for id in ids {
            loads.push(Uploads::load(bucket, *id, point, positions.get(*id), goes_back));
        }
        let loaded = try_join_all(loads).await.map_err(|error| match error.kind() {
            BucketErrorKind::Damaged | BucketErrorKind::Missing => StartError::Refused(format!(
                "{}; put the object back. If it is a manifest's newest version, you can instead delete it, so that the \
                 one before it counts",
                error.cause()
            )),
            _ => error.into(),
        })?;
        uploads.extend(ids.iter().copied().zip(loaded));
    }
    Ok(uploads)
}

/// Reports the objects that are missing. Returns the partitions that lack the end of what their leaders had uploaded.
fn check_uploads(
    image: &Image,
    uploads: &BTreeMap<PartitionId, Uploads>,
    newest: &Positions,
    options: &Options,
    losses: &mut Vec<String>,
) -> Vec<PartitionId> {
    let (mut lost, mut short, mut holes) = (Vec::new(), Vec::new(), Vec::new());
    for (id, uploads) in uploads {
        let name =
            image.topic_by_id(id.topic).map_or(String::new(), |topic| format!("{}-{}", topic.name, id.index));
        let position = newest.get(*id);
        let (reach, start) = (uploads.reach(position), uploads.log_start().max(Offset(position.start)));
        let uploaded = Offset(position.uploaded_end.min(position.end));
        let end = Offset(if options.until.is_some() { position.end } else { i64::MAX });
        let missing = uploads.missing.iter().filter(|entry| start < entry.end && entry.start < end);
        let mut expected = uploaded;
        for entry in missing {
            if entry.end < uploads.end() {
                holes.push(format!("{name} (offsets {} to {})", entry.start, entry.end + -1));
            } else {
                expected = expected.max(entry.end.min(end));
            }
        }
        if reach.max(start) < uploaded || uploaded < expected {
            lost.push(*id);
            short.push(format!("{name} (its end, up to offset {})", expected + -1));
        }
    }
    for (names, effect) in [
        (short, "so transactions may be incomplete"),
        (holes, "and only those on one side of them are restored"),
    ] {
        if !names.is_empty() {
            losses.push(format!("the bucket lacks records that were uploaded to it, {effect}: {}. Put their objects back if you can", names.join(", ")));
        }
    }
    lost
}

/// Returns a partition whose records a point needs and the bucket lacks, apart from what is `lost` whichever point is chosen.
///
/// A backup of all topics needs all records. An application may have derived any of them from input that its group has passed.
fn first_behind(
    point: &RestorePoint,
    uploads: &BTreeMap<PartitionId, Uploads>,
    lost: &[PartitionId],
    until: Option<Timestamp>,
) -> Option<PartitionId> {
    planted!("remote/restore-takes-the-newest-point", return None;);
    let is_behind = |position: &&PartitionPosition| {
        let Some(uploads) = uploads.get(&position.id()) else { return false };
        let deleted_to =
            if until.is_some() || point.has_all_topics { Offset(0) } else { uploads.log_start() };
        let is_needed = (position.has_transactions || point.has_all_topics)
            && !position.is_paused
            && position.end > deleted_to.0.max(position.start);
        is_needed && !uploads.covers(position) && lost.binary_search(&position.id()).is_err()
    };
    point.positions.partitions.iter().find(is_behind).map(PartitionPosition::id)
}

/// The lowest offset from which a restored group reads each partition. Records from there on come back even if they have been
/// deleted since, as Streams deletes those that it has processed.
fn consumed(chosen: Option<&RestorePoint>, newest: &RestorePoint) -> BTreeMap<PartitionId, Offset> {
    let Some(chosen) = chosen else { return BTreeMap::new() };
    let mut by_group = BTreeMap::new();
    for (point, is_chosen) in [(newest, false), (chosen, true)] {
        for group in &point.positions.groups {
            by_group.extend(
                group
                    .offsets
                    .iter()
                    .map(|at| ((at.id(), &group.group), if is_chosen { at.offset } else { 0 })),
            );
        }
    }
    let mut lowest = BTreeMap::new();
    for ((id, _), offset) in by_group {
        let known = lowest.entry(id).or_insert(Offset(offset));
        *known = Offset(offset).min(*known);
    }
    lowest
}

async fn plan_partitions<E: Env>(
    bucket: &Bucket<E>,
    mut uploads: BTreeMap<PartitionId, Uploads>,
    bounds: &Bounds,
) -> Result<BTreeMap<PartitionId, PartitionPlan>, StartError> {
    let mut plans = BTreeMap::new();
    while !uploads.is_empty() {
        let mut some = Vec::new();
        while some.len() < PARTITIONS_AT_ONCE
            && let Some((id, uploads)) = uploads.pop_first()
        {
            some.push(plan_partition(bucket, id, uploads, bounds));
        }
        plans.extend(try_join_all(some).await?);
    }
    Ok(plans)
}

async fn plan_partition<E: Env>(
    bucket: &Bucket<E>,
    id: PartitionId,
    uploads: Uploads,
    bounds: &Bounds,
) -> Result<(PartitionId, PartitionPlan), StartError> {
    let newest = bounds.newest.get(id);
    let original = Offset(newest.start)..Offset(newest.end);
    let chosen = bounds.chosen.get(id);
    let uploaded_end = uploads.end();
    // A broker that lacks ottla.remote.backup.all.topics raises the manifest's start too, without deleting a record.
    let latest_start = if bounds.until.is_some() || bounds.has_all_topics {
        original.start
    } else {
        original.start.max(uploads.log_start())
    };
    let uploads = if chosen.is_compacted { uploads.select(chosen) } else { uploads };
    // A group may have read and deleted records without being in any point yet.
    let unread = bounds
        .consumed
        .get(&id)
        .copied()
        .or((bounds.has_all_topics && chosen.has_transactions).then_some(Offset(0)));
    let wanted = unread.map_or(latest_start, |unread| unread.max(Offset(chosen.start)).min(latest_start));
    // A later record could be a connector's offset, or a task's state, that is ahead of the other topics.
    let is_state = newest.is_compacted && bounds.has_all_topics;
    let last = if is_state {
        Some(chosen)
    } else {
        bounds.last.as_ref().and_then(|last| last.known.get(&id)).or(bounds.has_schemas.then_some(newest))
    };
    let limits = Limits {
        end: Offset(last.map_or(i64::MAX, |position| position.end)),
        until: bounds.until.map(|until| (original.end, until)),
    };
    let mut from = uploads.reach(bounds.chosen.get(id)).max(wanted);
    // The records there may have been deleted for good, or tiering may have begun later.
    if let Some(next) = uploads.entries.iter().find(|entry| from < entry.end)
        && uploads.contiguous_from(from).max(wanted) == from
        && next.start < limits.end
    {
        from = from.max(next.start);
    }
    let (end, is_at_commit) =
        uploads.extend(bucket, id, from, &limits).await.map_err(|error| match error.kind() {
            BucketErrorKind::Damaged | BucketErrorKind::Missing => StartError::Refused(format!(
                "{}; put the object back, or delete it and restore without it with --accept-loss",
                error.cause()
            )),
            _ => error.into(),
        })?;
    let offsets = uploads.contiguous_from(end).max(wanted)..end;
    let is_paused = bounds.chosen.get(id).is_paused && end < original.end;
    Ok((
        id,
        PartitionPlan {
            uploads,
            offsets,
            original,
            is_at_commit,
            is_paused,
            wanted_start: wanted,
            uploaded_end,
            is_compacted: newest.is_compacted,
            is_state,
        },
    ))
}

/// Adds the partitions that a topic has got since `point`, as far as they have uploaded records.
async fn add_later_partitions<E: Env>(
    bucket: &Bucket<E>,
    image: &mut Image,
    topic: Uuid,
    point: Name,
) -> Result<(), StartError> {
    for id in bucket.partitions(topic).await? {
        if image.partition(topic, id.index).is_none()
            && bucket
                .manifest(id)
                .await?
                .is_some_and(|manifest| manifest.fence().generation >= point.generation)
        {
            metadata::add_partitions(image, id);
        }
    }
    Ok(())
}
