//! Retention of a tiered partition: `retention.*` over both tiers on the leader, and `local.retention.*` on every replica.

use ottla_core::{
    env::Env,
    planted,
    remote::{LocalBytes, Manifest, Pages, keys},
    types::Offset,
};

use super::{Failure, RetentionRun, Round, acquire, erased, uploads::may_upload};
use crate::remote::manifests::{self, replica_log};

impl<E: Env> Round<'_, E> {
    /// Whether the settings are recent enough to delete records by them. A full disk may be why they are not.
    fn may_delete(&self) -> bool {
        let common = &self.context.common;
        common.channel.quorum.is_recent() || common.replicas.has_full_dir()
    }

    /// Raises the log start past the uploaded segments that have expired. The manifest follows with the next commit.
    pub(super) async fn expire(&mut self, RetentionRun(time): RetentionRun) -> Result<(), Failure> {
        self.partition.load(self.leading()?.1.end(), 0).await;
        let ((log, manifest), context, partition) = (self.leading()?, self.context, self.partition);
        let config = partition.config().ok_or(Failure::Postponed)?;
        // A linked partition deletes only what its source has deleted.
        if manifest.segments() == 0 || !partition.is_tiered() || partition.follows_link() {
            return Ok(());
        }
        let not_uploaded = partition.uploads().local_bytes_from(manifest.end());
        planted!("remote/retention-counts-each-epoch": not_uploaded = {
            let has_several = manifest.epoch_at(manifest.log_start()) != manifest.epochs().latest();
            not_uploaded + u64::from(has_several) * manifest.bytes()
        });
        planted!("remote/retention-counts-unlisted-objects": not_uploaded = {
            let objects = context.access.bucket.list(&keys::data_folder(partition.id())).await?;
            let stored: u64 = objects.iter().filter(|object| object.key.ends_with(".log")).map(|object| object.size).sum();
            not_uploaded + stored.saturating_sub(manifest.bytes())
        });
        let local = LocalBytes { total: log.local_bytes, not_uploaded };
        let expired = |pages: &Pages| manifest.expired(&config, local, time, pages);
        let mut held = std::mem::take(&mut self.writer()?.oldest_pages);
        let removal = match expired(&held) {
            Ok(removal) => removal,
            Err(_) => {
                let _permit = acquire(&context.cleanups).await;
                let lookup = |pages: &Pages| expired(pages).inspect(|_| held.clone_from(pages));
                context.access.bucket.resolve(partition.id(), lookup).await?
            }
        };
        let Some(removal) =
            removal.and_then(|expired| partition.queue_retention().limit_to_finished(expired))
        else {
            self.writer()?.oldest_pages = held;
            return Ok(());
        };
        self.check_owner().await?;
        // The settings may have changed while this waited for the store.
        let is_current = self.may_delete() && partition.config() == Some(config);
        if is_current && partition.advance_log_start(log.epoch, removal.to, removal.reason) {
            self.checkpoint_log_start(removal.to).await;
        }
        Ok(())
    }

    /// Makes the log start durable. Partitions that wait here share a checkpoint. If it fails, a crash takes the log start back
    /// until the next takeover finds it in the manifest.
    async fn checkpoint_log_start(&self, start: Offset) {
        let replicas = &self.context.common.replicas;
        let Some(dir) = replicas.dir_of(self.partition) else { return };
        let _turn = self.context.checkpointing[dir.index].lock().await;
        if !self.partition.checkpoint_state().has_stored_start(start) {
            replicas.checkpoint_starts(dir).await;
        }
    }

    /// Deletes the local segments that `local.retention.*` no longer asks for, as far as the bucket has their records.
    ///
    /// Even the leader first reads the manifest and checks the objects. They may have been deleted since its last commit.
    pub(super) async fn retain_locally(&mut self, RetentionRun(time): RetentionRun) -> Result<(), Failure> {
        let (context, partition) = (self.context, self.partition);
        let point_below = |end| context.common.replicas.local_retention_point(partition, end, time);
        let Some(wanted) = point_below(Offset(i64::MAX)).await else { return Ok(()) };
        let own = self.worker.writer.as_ref().map(|writer| writer.manifest.clone());
        if let Some(own) = &own {
            if own.end() < wanted && may_upload(partition) {
                // As in Kafka, an active segment that has expired is closed, so that it can be uploaded.
                let log = self.log()?;
                if log.active_base < wanted {
                    context
                        .common
                        .replicas
                        .roll_for_upload(partition, log.epoch, own.end().max(log.active_base))
                        .await;
                }
            }
            if erased::are_uploaded(partition, &self.log()?, own) {
                return Ok(());
            }
            let uploaded_end = own.end();
            planted!("remote/deletes-before-upload": uploaded_end = wanted);
            if point_below(uploaded_end).await.is_none() {
                return Ok(());
            }
        }
        let _permit = acquire(&context.cleanups).await;
        context.access.writable().await.map_err(|_| Failure::Postponed)?;
        let began = context.common.env.now();
        let loaded = manifests::load(&context.access, partition.id()).await.map_err(Failure::Transient)?;
        let log = self.log()?;
        self.known.set_loaded(loaded.clone(), began, log.epoch);
        let identity = |manifest: &Manifest| (manifest.fence(), manifest.version());
        if own.is_some_and(|own| loaded.as_deref().map(identity) != Some(identity(&own))) {
            self.worker.writer = None;
            return Err(Failure::Postponed);
        }
        let agreed_end = loaded.as_ref().and_then(|manifest| manifest.agreed_end(&replica_log(&log)));
        planted!("remote/deletes-before-upload": agreed_end = Some(log.active_base));
        let Some((manifest, end)) = loaded.zip(agreed_end) else { return Ok(()) };
        if manifest.annotations.may_have_erased {
            return Ok(());
        }
        let Some(to) = point_below(end).await else { return Ok(()) };
        let verified =
            context.access.bucket.verify(&manifest, log.local_start.max(manifest.log_start())..to).await;
        planted!("remote/deletes-on-belief": verified = Ok::<(), crate::remote::bucket::BucketError>(()));
        if let Err(error) = verified {
            if !error.is_loss() {
                return Err(error.into());
            }
            // The scrub has reported it, and looks again by itself.
            if self.worker.loss.is_some() {
                return Ok(());
            }
            if let Some(writer) = &mut self.worker.writer {
                writer.sweeps.note_bad_object();
            }
            return Err(Failure::Transient(error.into()));
        }
        if self.may_delete() {
            context.common.replicas.advance_local_start(partition, to, log.generation).await;
        }
        Ok(())
    }
}
