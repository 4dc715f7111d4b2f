//! Writes one restore point, and its catalog if that has changed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_core::types::Uuid;
use ottla_core::{
    config::RemoteConfig,
    controller::Image,
    controller::health_view::HealthView,
    env::Env,
    remote::envelope::{Kind, seal},
    types::{PartitionId, Timestamp},
};

use super::{
    catalog::{self, Schemas},
    cleanup::{self, CATALOG_AGE_MAX_MS},
    member::Member,
    point::{CATALOGS, Name, POINTS, RestorePoint},
    progress::Progress,
    round,
};
use crate::controller::Common;
use crate::remote::bucket::Bucket;

/// Old points are deleted after every so many new ones.
const POINTS_PER_CLEANUP: u64 = 30;

/// The name of the cleanup in a health condition.
pub(super) const CLEANUP_TASK: &str = "deleting old restore points";

/// The backup is late if it is this much older than twice the upload delay and the interval.
const LATE_AFTER: Duration = Duration::from_secs(60);

/// The catalog in the bucket that new points refer to.
struct Stored {
    name: Name,
    object: Bytes,
    /// The metadata that it was last compared with.
    image: Option<Arc<Image>>,
}

#[derive(Default)]
pub(super) struct Writer {
    schemas: Schemas,
    catalog: Option<Stored>,
    /// Covers what the backup promises: all topics, or those that upload.
    progress: Progress,
    /// Leaves out paused topics, which would keep old points from being deleted.
    unpaused: Progress,
    newest_ms: Option<i64>,
    since_cleanup: u64,
}

impl Writer {
    /// The times of the newest point, and of the newest one whose records are uploaded.
    pub(super) fn times(&self) -> (Option<i64>, Option<i64>) {
        (self.newest_ms, self.progress.uploaded().map(|name| name.time_ms))
    }

    /// Says why a restore would lose much more than the settings allow, if it would.
    pub(super) fn lateness(&self, image: &Image, config: &RemoteConfig) -> Option<String> {
        let (since_ms, partition) = self.progress.behind_since()?;
        let allowed = config
            .upload_max_delay
            .saturating_add(config.backup_interval)
            .saturating_mul(2)
            .saturating_add(LATE_AFTER);
        let topic = &image.topic_by_id(partition.topic)?.name;
        (self.newest_ms?.saturating_sub(since_ms).max(0) as u128 > allowed.as_millis()).then(|| format!("none since {} has all its records uploaded, because {topic}-{} is behind; see `ottla topic describe {topic}`, and \
                 check remote.log.copy.disable and remote.log.manager.copy.max.bytes.per.second", Timestamp(since_ms), partition.index))
    }

    pub(super) async fn write<E: Env>(
        &mut self,
        member: &Member<E>,
        config: &RemoteConfig,
    ) -> Result<(), String> {
        let common = &member.common;
        let bucket = member.remote.writable().await.map_err(|problem| problem.to_string())?;
        let generation = member.remote.generation().await.map_err(|problem| problem.to_string())?;
        let (positions, image) = round::collect(member).await?;
        // The schemas are read after the positions, so every record of the point has its schema.
        if self.schemas.refresh(common).await?
            && let Some(stored) = &mut self.catalog
        {
            stored.image = None;
        }
        let time_ms = common.clock.wall(&common.env).0;
        let name = Name { generation, time_ms, random: common.env.random_u64() };
        let catalog = self.store_catalog(common, bucket, name, &image).await?.key(CATALOGS);
        let interval_ms = config.backup_interval.as_millis() as i64;
        let point =
            RestorePoint { time_ms, interval_ms, catalog, positions, has_all_topics: config.backs_up_all };
        let object = seal(Kind::RestorePoint, &point);
        bucket.create(&name.key(POINTS), vec![object]).await.map_err(|e| e.to_string())?;
        common.env.remark(format_args!("backup: writes the restore point of {time_ms}"));
        self.newest_ms = Some(time_ms);

        let settings = common.settings.latest();
        let uploads = |id: PartitionId| {
            image
                .topic_by_id(id.topic)
                .map(|topic| !settings.config.topic_tiering(&topic.configs).is_copy_disabled)
        };
        self.progress.note(name, &point.positions, |id| {
            uploads(id).is_some_and(|uploads| uploads || config.backs_up_all)
        });
        self.unpaused.note(name, &point.positions, |id| uploads(id) == Some(true));
        self.since_cleanup += 1;
        if let Some(uploaded) = self.unpaused.uploaded().filter(|_| POINTS_PER_CLEANUP <= self.since_cleanup)
        {
            self.since_cleanup = 0;
            let (expiry, retention_ms) =
                (common.clock.expiry(), common.backup_retention().as_millis() as i64);
            let has_expired = |time_ms| expiry.is_over(Timestamp(time_ms), retention_ms);
            // `ottla topic attach` needs a catalog that has the topic.
            let keeps_catalogs = HealthView::of(&common.replicas.image()).pauses_deletion()
                || common.replicas.node_wide().alerts.has_unknown_topics() != Some(false);
            let deleted = cleanup::delete_old(bucket, uploaded, name, has_expired, keeps_catalogs).await;
            common.replicas.node_wide().conditions.note_attempt(CLEANUP_TASK, deleted.as_ref().err());
            if let Err(error) = deleted {
                tracing::warn!("old restore points are not deleted: {error}");
            }
        }
        Ok(())
    }

    /// Returns the name of a catalog with the present content. A new one gets the name of its first point.
    async fn store_catalog<E: Env>(
        &mut self,
        common: &Common<E>,
        bucket: &Bucket<E>,
        point: Name,
        image: &Arc<Image>,
    ) -> Result<Name, String> {
        self.catalog
            .take_if(|stored| !(0..CATALOG_AGE_MAX_MS).contains(&(point.time_ms - stored.name.time_ms)));
        if let Some(stored) = &self.catalog {
            match bucket.get_range(&stored.name.key(CATALOGS), 0..1).await {
                Err(error) if error.is_loss() => self.catalog = None,
                found => drop(found?),
            }
        }
        if let Some(stored) = &self.catalog
            && stored.image.as_ref().is_some_and(|compared| Arc::ptr_eq(compared, image))
        {
            return Ok(stored.name);
        }
        let object = seal_catalog(common, image, &self.schemas, &[]);
        let name = match self.catalog.as_ref().filter(|stored| stored.object == object) {
            Some(stored) => stored.name,
            None => {
                bucket.create(&point.key(CATALOGS), vec![object.clone()]).await.map_err(|e| e.to_string())?;
                point
            }
        };
        self.catalog = Some(Stored { name, object, image: Some(image.clone()) });
        Ok(name)
    }
}

pub(super) fn seal_catalog<E: Env>(
    common: &Common<E>,
    image: &Image,
    schemas: &Schemas,
    flushed: &[Uuid],
) -> Bytes {
    let voters = Vec::from_iter(common.channel.quorum.members().voters.nodes());
    let (config, _) = common
        .settings
        .latest()
        .given
        .changed([None, Some(common.channel.node)].map(|node| image.broker_configs(node)));
    let mut catalog = catalog::build(image, schemas, &config, &voters);
    catalog.flushed_topics = flushed.iter().map(|id| id.0.to_vec()).collect();
    seal(Kind::Catalog, &catalog)
}
