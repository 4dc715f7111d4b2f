//! Makes a cluster the owner of a store that has its history: after a restore from log directories, after another cluster has
//! taken the store over, or after the store has lost its objects.
//!
//! The manifests move into the new generation before the owner does, so no leader finds one of an earlier generation. An
//! interrupted adoption can be repeated.

use futures_util::future::{BoxFuture, try_join_all};
use ottla_core::{
    controller::{Image, store::Binding},
    env::Env,
    remote::{Fence, Owner, keys},
    types::{PartitionId, Uuid},
};

use super::{
    Remote,
    bucket::{Bucket, BucketError, BucketErrorKind},
};

const PARTITIONS_AT_ONCE: usize = 16;

/// Finds out whether the store's owner is running. That takes a while, so it is awaited only if needed.
type IsRunning<'a> = BoxFuture<'a, Result<bool, BucketError>>;

pub(crate) struct Adoption<'a, E: Env> {
    pub(crate) bucket: &'a Bucket<E>,
    /// The metadata of the cluster that adopts the store.
    pub(crate) image: &'a Image,
    /// The founder of the cluster that it was restored from, for metadata without a binding.
    pub(crate) original: Option<Uuid>,
    pub(crate) takes_over: bool,
}

impl<E: Env> Adoption<'_, E> {
    /// Returns the new generation, and notes for the operator.
    pub(crate) async fn run(&self, is_running: IsRunning<'_>) -> Result<(u32, Vec<String>), String> {
        let Adoption { bucket, image, .. } = *self;
        bucket.probe().await?;
        let owner = bucket.owner().await?;
        let bound = Binding::of(image).map(|binding| binding.generation);
        let own = match &owner {
            Some(owner) => self.check_owner(owner, is_running).await?,
            None => bound.unwrap_or(1),
        };
        let generation = owner.map_or(own, |owner| owner.generation).max(bound.unwrap_or(0)) + 1;
        let mut partitions = Vec::new();
        let mut notes = Vec::new();
        for folder in bucket.list_folders(keys::TOPICS).await? {
            let Ok(topic) = folder.parse() else { continue };
            for id in bucket.partitions(topic).await? {
                if image.partition(topic, id.index).is_some() {
                    partitions.push(id);
                } else if let Some(manifest) =
                    bucket.manifest(id).await?.filter(|manifest| manifest.segments() > 0)
                {
                    notes.push(format!("the store has records of {}-{}, which this cluster lacks. `ottla topic attach` or `ottla restore --until --to` \
                         gets them within ottla.remote.backup.retention.ms", manifest.topic(), id.index));
                }
            }
        }
        for some in partitions.chunks(PARTITIONS_AT_ONCE) {
            try_join_all(Vec::from_iter(some.iter().map(|id| self.adopt_manifest(*id, own, generation))))
                .await?;
        }
        let cluster = image.cluster_id().ok_or("the cluster has no id yet")?;
        bucket.commit_owner(&Owner::new(cluster, image.founder(), generation)).await?;
        Ok((generation, notes))
    }

    /// Checks that the store may be taken from `owner`. Returns the generation whose manifests describe this cluster's logs.
    async fn check_owner(&self, owner: &Owner, is_running: IsRunning<'_>) -> Result<u32, String> {
        let url = self.bucket.url();
        if owner.founder == self.image.founder() && Some(&owner.cluster) == self.image.cluster_id().as_ref() {
            return Ok(owner.generation);
        }
        let (ids, _) = self.bucket.identity().await?;
        let folders = self.bucket.list_folders(keys::TOPICS).await?;
        let has_own_topic =
            folders.iter().any(|name| name.parse().is_ok_and(|id| self.image.topic_by_id(id).is_some()));
        let own = match Binding::of(self.image) {
            _ if self.original.is_some() && owner.founder == self.original => owner.generation,
            Some(binding) if ids.contains(&binding.store) => binding.generation,
            // Metadata of format version 5 does not say which generation it is from.
            None if has_own_topic => {
                if self.takes_over {
                    owner.generation
                } else {
                    1
                }
            }
            _ => {
                return Err(format!(
                    "{url} belongs to the cluster {}, and this one has never used it: correct ottla.remote.storage.url",
                    owner.cluster
                ));
            }
        };
        if self.takes_over {
            return Ok(own);
        }
        if own < owner.generation {
            return Err(format!(
                "{url} has since been restored as the cluster {}. `ottla cluster adopt-store --take-over` discards what that has uploaded",
                owner.cluster
            ));
        }
        if is_running.await? {
            return Err(format!(
                "the cluster {} is still writing to {url}: stop it, and run `ottla cluster adopt-store`",
                owner.cluster
            ));
        }
        Ok(own)
    }

    /// Commits the last manifest of the generation `own` again, in `generation`.
    async fn adopt_manifest(&self, partition: PartitionId, own: u32, generation: u32) -> Result<(), String> {
        while let Some(newest) = self.bucket.manifest(partition).await? {
            let mut chosen = newest.clone();
            for id in Vec::from_iter(newest.superseded()) {
                if chosen.fence().generation > own {
                    chosen = self.bucket.superseded(&newest, id).await?;
                }
            }
            if chosen.fence().generation != own {
                if newest.fence().generation < own {
                    return Ok(());
                }
                // The leader keeps no more of it than agrees with its log.
                chosen = newest.clone();
            }
            let mut next = chosen
                .with_fence(Fence { generation, ..chosen.fence() })
                .ok_or("another cluster is taking the store over")?;
            next.annotations.is_adopted = true;
            self.bucket.supersede(&newest, &mut next).await?;
            match self.bucket.commit(next).await {
                Err(error) if error.kind() == BucketErrorKind::Conflict => {}
                committed => return Ok(committed.map(drop)?),
            }
        }
        Ok(())
    }
}

impl<E: Env> Remote<E> {
    pub(crate) fn needs_adoption(&self) -> bool {
        self.store().is_ok_and(|store| store.access.needs_adoption())
    }

    /// Adopts the configured store, and binds the cluster to it. Returns notes for the operator.
    pub(crate) async fn adopt(
        &self,
        takes_over: bool,
        is_running: IsRunning<'_>,
    ) -> Result<Vec<String>, String> {
        let access = &self.store()?.access;
        let env = &self.common.env;
        let image = self.common.channel.quorum.image();
        if access.checked_since(env.now()).await.is_ok() {
            return Ok(vec!["the store already belonged to this cluster, so nothing was changed".into()]);
        }
        let (generation, notes) =
            Adoption { bucket: &access.bucket, image: &image, original: None, takes_over }
                .run(is_running)
                .await?;
        access.bind(generation).await?;
        Ok(notes)
    }
}
