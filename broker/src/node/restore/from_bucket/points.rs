//! Finds and reads the restore points of a bucket.

use ottla_core::{env::Env, types::Timestamp};

use crate::backup::point;
use crate::{
    backup::point::{Name, POINTS, RestorePoint},
    common::StartError,
    remote::bucket::Bucket,
};

/// The names of a bucket's restore points, oldest first. There is at least one.
pub(super) struct Points(Vec<Name>);

impl Points {
    pub(super) async fn list<E: Env>(bucket: &Bucket<E>) -> Result<Points, StartError> {
        let names = point::names(bucket, POINTS).await?;
        if names.is_empty() {
            return Err(StartError::Refused(format!(
                "{} has no restore point: specify the original cluster's ottla.remote.storage.url. A cluster writes its \
                 first point within ottla.remote.backup.interval.ms of having a tiered topic",
                bucket.url()
            )));
        }
        Ok(Points(names))
    }

    pub(super) fn newest(&self) -> Name {
        self.0[self.0.len() - 1]
    }

    /// The points at or before `until`, newest first. They are of one generation, because a restore may have discarded
    /// what those of earlier ones describe.
    pub(super) fn up_to(&self, until: Option<Timestamp>) -> Result<Vec<Name>, StartError> {
        let mut names: Vec<Name> = self.0.iter().rev().copied().collect();
        names.retain(|name| until.is_none_or(|until| name.time_ms <= until.0));
        let Some(generation) = names.first().map(|name| name.generation) else {
            let oldest = self.0.iter().map(|name| name.time_ms).min().unwrap_or_default();
            return Err(StartError::Refused(format!(
                "--until: the oldest restore point is from {}: specify a later time",
                Timestamp(oldest + 999)
            )));
        };
        names.retain(|name| name.generation == generation);
        Ok(names)
    }

    /// The point that the same cluster wrote after `name`.
    pub(super) fn after(&self, name: Name) -> Option<Name> {
        self.0.iter().copied().find(|next| name < *next && next.generation == name.generation)
    }
}

/// Reads a point. One that is damaged or has just been deleted gives `None`, and a note.
pub(super) async fn read<E: Env>(
    bucket: &Bucket<E>,
    name: Name,
    notes: &mut Vec<String>,
) -> Result<Option<RestorePoint>, StartError> {
    match point::read(bucket, name).await {
        Ok(point) => Ok(Some(point)),
        Err(error) if error.is_loss() => {
            notes.push(format!(
                "the restore point of {} is not used: {}",
                Timestamp(name.time_ms),
                error.cause()
            ));
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}
