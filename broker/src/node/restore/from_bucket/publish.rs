//! Makes the bucket the new cluster's: commits the planned manifests, and a first restore point.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use ottla_core::{
    controller::records::Record,
    env::Env,
    log::local_start::LocalStart,
    remote::{
        Fence, Manifest,
        envelope::{Kind, seal},
    },
    types::{Offset, PartitionId},
};

use super::{
    PARTITIONS_AT_ONCE,
    plan::{PartitionPlan, Plan},
};
use crate::{
    backup::point::{CATALOGS, Catalog, Name, POINTS, PartitionPosition, Positions, RestorePoint},
    common::StartError,
    node::restore::refused,
    remote::bucket::{Bucket, BucketErrorKind},
};

/// A copy commits its manifest after this many segments, which moves them into pages.
const SEGMENTS_PER_COMMIT: u64 = 256;

/// Where the local log of each tiered partition begins.
pub(super) type LocalStarts = BTreeMap<PartitionId, LocalStart>;

/// One partition's part of the work.
struct Job<'a, E: Env> {
    env: &'a E,
    target: &'a Bucket<E>,
    id: PartitionId,
    topic: &'a str,
    fence: Fence,
    plan: &'a PartitionPlan,
}

fn jobs<'a, E: Env>(env: &'a E, target: &'a Bucket<E>, plan: &'a Plan, generation: u32) -> Vec<Job<'a, E>> {
    let job = |(id, partition): (&PartitionId, &'a PartitionPlan)| {
        let (topic, epoch) = plan.name_and_epoch(*id);
        Job { env, target, id: *id, topic, fence: Fence { generation, epoch }, plan: partition }
    };
    plan.partitions.iter().map(job).collect()
}

/// Commits the manifests in the original's prefix. Returns `None` if the original has changed one since the plan was made.
/// It cannot do so again, because all are fenced then.
pub(super) async fn take_over<E: Env>(
    env: &E,
    bucket: &Bucket<E>,
    plan: &Plan,
    generation: u32,
) -> Result<Option<LocalStarts>, StartError> {
    let mut starts = Vec::new();
    for jobs in jobs(env, bucket, plan, generation).chunks(PARTITIONS_AT_ONCE) {
        let mut some = Vec::new();
        for job in jobs {
            some.push(job.take_over());
        }
        starts.extend(try_join_all(some).await?);
    }
    Ok(starts.into_iter().collect())
}

/// Copies the restored records to another prefix, and commits the manifests there.
pub(super) async fn copy<E: Env>(
    env: &E,
    source: &Bucket<E>,
    target: &Bucket<E>,
    plan: &Plan,
    generation: u32,
) -> Result<LocalStarts, StartError> {
    let mut starts = LocalStarts::new();
    for jobs in jobs(env, target, plan, generation).chunks(PARTITIONS_AT_ONCE) {
        let mut some = Vec::new();
        for job in jobs {
            some.push(job.copy(source));
        }
        starts.extend(try_join_all(some).await?);
    }
    Ok(starts)
}

impl<E: Env> Job<'_, E> {
    async fn take_over(&self) -> Result<Option<(PartitionId, LocalStart)>, StartError> {
        let (bucket, uploads, offsets) = (self.target, &self.plan.uploads, &self.plan.offsets);
        let mut next = match (&uploads.manifest, &uploads.newest) {
            (Some(manifest), _) => self.fenced(manifest)?,
            (None, Some(newest)) => bucket.cut(&self.fenced(newest)?, Offset(0), false).await?,
            (None, None) => Manifest::new(self.id, self.topic, self.fence, offsets.start),
        };
        if let Some(newest) = &uploads.newest {
            bucket.supersede(newest, &mut next).await?;
        }
        // The new logs begin as this manifest says.
        next.annotations.attached_below = 0;
        next.annotations.is_adopted = false;
        let now = self.env.wall();
        let next = bucket.resolve(self.id, |pages| next.with_log_start(offsets.start, now, pages)).await?;
        match bucket.commit(self.cut(&next).await?).await {
            Ok(committed) => self.local_start(&committed).await.map(Some),
            Err(error) if error.kind() == BucketErrorKind::Conflict => {
                self.fence_original().await.map(|()| None)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Commits the newest manifest unchanged under the new fence.
    async fn fence_original(&self) -> Result<(), StartError> {
        while let Some(newest) = self.target.manifest(self.id).await? {
            let mut next = self.fenced(&newest)?;
            self.target.supersede(&newest, &mut next).await?;
            match self.target.commit(next).await {
                Err(error) if error.kind() == BucketErrorKind::Conflict => {}
                committed => return committed.map(drop).map_err(StartError::from),
            }
        }
        Ok(())
    }

    async fn copy(&self, source: &Bucket<E>) -> Result<(PartitionId, LocalStart), StartError> {
        let offsets = &self.plan.offsets;
        // An interrupted run may have left a manifest. Its objects become garbage.
        let version = self.target.manifest(self.id).await?.map_or(0, |manifest| manifest.version());
        let mut manifest =
            Manifest::new(self.id, self.topic, self.fence, offsets.start).with_version(version);
        manifest.annotations.compacted_to = self.plan.uploads.compacted_to().0;
        for entry in &self.plan.uploads.entries {
            if offsets.is_empty() || entry.end <= offsets.start || offsets.end <= entry.start {
                continue;
            }
            let segment = self.target.copy_segment(source, self.id, entry, entry.start, self.fence).await?;
            manifest = manifest.with_segment(&segment).ok_or_else(|| self.not_contiguous())?;
            if manifest.segments().is_multiple_of(SEGMENTS_PER_COMMIT) {
                manifest = self.target.commit(manifest).await?;
            }
        }
        let committed = self.target.commit(self.cut(&manifest).await?).await?;
        self.local_start(&committed).await
    }

    fn fenced(&self, manifest: &Manifest) -> Result<Manifest, StartError> {
        manifest.with_fence(self.fence).ok_or_else(|| {
            StartError::Refused(format!(
                "another restore has taken {} over meanwhile: use that cluster, or run this command again",
                self.target.url()
            ))
        })
    }

    async fn cut(&self, manifest: &Manifest) -> Result<Manifest, StartError> {
        let offsets = &self.plan.offsets;
        let cut = self.target.cut(manifest, offsets.end, !offsets.is_empty()).await?;
        if cut.end() == offsets.end { Ok(cut) } else { Err(self.not_contiguous()) }
    }

    fn not_contiguous(&self) -> StartError {
        StartError::Refused(format!(
            "the uploaded batches of {}-{} do not fit the restore point at offset {}: choose another time with --until",
            self.topic, self.id.index, self.plan.offsets.end
        ))
    }

    async fn local_start(&self, manifest: &Manifest) -> Result<(PartitionId, LocalStart), StartError> {
        let producers = match self.plan.offsets.is_empty() {
            true => Vec::new(),
            false => self.target.producers_at(manifest, manifest.end()).await?.snapshot(&[]),
        };
        match LocalStart::new(manifest.log_start(), manifest.end(), manifest.epochs(), &producers) {
            Some(start) => Ok((self.id, start)),
            None => refused(format!("the manifest of {}-{} has negative offsets", self.topic, self.id.index)),
        }
    }
}

/// Writes the new cluster's first restore point, so that it can be restored in turn before it has uploaded anything.
pub(super) async fn write_point<E: Env>(
    env: &E,
    bucket: &Bucket<E>,
    plan: &Plan,
    generation: u32,
) -> Result<(), StartError> {
    let name = Name { generation, time_ms: env.wall().0, random: env.random_u64() };
    let metadata = plan.image.snapshot().iter().map(Record::encode).collect();
    let catalog = Catalog {
        metadata,
        // Until the new cluster has run, another attempt may still give them directories.
        controllers: plan
            .catalog
            .controllers
            .iter()
            .copied()
            .filter(|node| plan.controllers.contains(node) || !plan.nodes.contains(node))
            .collect(),
        brokers: plan.nodes.iter().copied().filter(|node| !plan.controllers.contains(node)).collect(),
        ..plan.catalog.clone()
    };
    bucket.create(&name.key(CATALOGS), vec![seal(Kind::Catalog, &catalog)]).await?;
    let position = |(id, partition): (&PartitionId, &PartitionPlan)| PartitionPosition {
        topic_id: id.topic.0.to_vec(),
        index: id.index.0,
        start: partition.offsets.start.0,
        end: partition.offsets.end.0,
        leader_epoch: plan.name_and_epoch(*id).1.0,
        has_transactions: false,
        is_paused: false,
        is_compacted: partition.is_compacted,
        compacted_to: 0,
        is_linked: false,
        pending_since_ms: None,
        uploaded_end: partition.offsets.end.0,
    };
    let partitions = plan.partitions.iter().map(position).collect();
    let point = RestorePoint {
        time_ms: name.time_ms,
        interval_ms: plan.interval_ms,
        catalog: name.key(CATALOGS),
        positions: Positions { partitions, groups: plan.groups.positions(), ..Positions::default() },
        has_all_topics: plan.has_all_topics,
    };
    Ok(bucket.create(&name.key(POINTS), vec![seal(Kind::RestorePoint, &point)]).await?)
}
