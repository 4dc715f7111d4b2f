//! A purge deletes only whole segments. So the leader replaces the one that the log start divides with a copy of its rest.

use ottla_core::{controller::records::Feature, env::Env, types::Offset};

use super::{Failure, Round, acquire};

/// How far a leader has to erase trimmed records.
#[derive(Default)]
pub(super) struct Trimmed {
    /// No restore can ask for the records below this offset. The manifest forgets that with its purge.
    below: Offset,
    /// The offset and the version of the manifest at the last look, which may have needed a request.
    checked: (Offset, u64),
}

impl<E: Env> Round<'_, E> {
    /// Must precede a purge.
    pub(super) fn note_unrestorable(&mut self) -> Result<(), Failure> {
        let common = &self.context.common;
        let retention_ms = common.backup_retention().as_millis() as i64;
        let below = self.leading()?.1.unrestorable_below(common.clock.expiry(), retention_ms);
        let trimmed = &mut self.writer()?.trimmed;
        trimmed.below = trimmed.below.max(below);
        Ok(())
    }

    pub(super) async fn erase_trimmed(&mut self) -> Result<(), Failure> {
        let ((_, manifest), context) = (self.leading()?, self.context);
        let (bucket, id) = (&context.access.bucket, manifest.partition());
        let Trimmed { below, checked } = self.writer()?.trimmed;
        let look = (below, manifest.version());
        // An earlier release would take a batch without its trimmed records for another one.
        let is_allowed =
            context.common.replicas.image().feature(Feature::VERSION) >= Feature::VERSION_SAFE_DEFAULTS;
        if !is_allowed || below == Offset(0) || checked == look {
            return Ok(());
        }
        let _permit = acquire(&context.cleanups).await;
        let divided = bucket.resolve(id, |pages| manifest.entry_at(below, pages)).await?;
        if let Some(entry) = divided.filter(|entry| entry.start < below && !entry.is_gap) {
            // The manifest notes no trim from before its first upload, which can be undone for as long.
            let retention_ms = context.common.backup_retention().as_millis() as i64;
            if !context.common.clock.expiry().is_over(entry.uploaded_at, retention_ms) {
                return Ok(());
            }
            self.check_owner().await?;
            let copied = bucket.copy_segment(bucket, id, &entry, below, manifest.fence()).await;
            // That sweep deletes the old objects, unless a copy of the manifest still lists them.
            self.writer()?.sweeps.note_failure(context.common.env.now());
            let rest = [copied?];
            let next = bucket.resolve(id, |pages| manifest.with_replaced(&entry, &rest, pages)).await?;
            self.commit(next).await?;
        }
        self.writer()?.trimmed.checked = look;
        Ok(())
    }
}
