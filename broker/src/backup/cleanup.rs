//! Deletes old restore points, and the catalogs that no point needs.

use ottla_core::{env::Env, log::retention_clock::DIFFERENCE_MAX_MS};

use super::point::names;
use super::point::{CATALOGS, Name, POINTS};
use crate::remote::bucket::{Bucket, BucketError};

/// No point refers to a catalog that is this much older, so the names alone show which catalogs are needed.
pub(super) const CATALOG_AGE_MAX_MS: i64 = 60 * 60 * 1000;

/// `uploaded` is a point that can be restored, and `newest` has just been written.
pub(super) async fn delete_old<E: Env>(
    bucket: &Bucket<E>,
    uploaded: Name,
    newest: Name,
    has_expired: impl Fn(i64) -> bool + Send + Sync,
    keeps_catalogs: bool,
) -> Result<(), BucketError> {
    let points = names(bucket, POINTS).await?;
    let catalogs = if keeps_catalogs { Vec::new() } else { names(bucket, CATALOGS).await? };
    let (points, catalogs) = select(points, catalogs, uploaded, newest, &has_expired);
    for (folder, names) in [(POINTS, points), (CATALOGS, catalogs)] {
        for name in names {
            bucket.delete(&name.key(folder)).await?;
        }
    }
    Ok(())
}

/// Returns the points and the catalogs to delete.
fn select(
    points: Vec<Name>,
    mut catalogs: Vec<Name>,
    uploaded: Name,
    newest: Name,
    has_expired: &impl Fn(i64) -> bool,
) -> (Vec<Name>, Vec<Name>) {
    // A point from a clock that was far ahead would pass for the newest one.
    let is_in_future = |point: &Name| {
        point.generation == newest.generation
            && newest.time_ms.max(uploaded.time_ms) + DIFFERENCE_MAX_MS < point.time_ms
    };
    let (old, kept): (Vec<Name>, Vec<Name>) = points
        .into_iter()
        .partition(|point| *point < uploaded && has_expired(point.time_ms) || is_in_future(point));
    let oldest_ms =
        kept.iter().map(|point| point.time_ms).fold(uploaded.time_ms.min(newest.time_ms), i64::min);
    catalogs.retain(|catalog| {
        catalog.generation <= newest.generation && catalog.time_ms + CATALOG_AGE_MAX_MS <= oldest_ms
    });
    (old, catalogs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_that_can_be_restored_stays_with_its_catalog() {
        let at = |minutes: i64| Name { generation: 1, time_ms: minutes * 60_000, random: 0 };
        let of_successor = Name { generation: 2, ..at(9_000) };
        let points = vec![at(100), at(200), at(300), at(400), at(9_000), of_successor];
        let catalogs = vec![at(90), at(150), at(390)];
        let selected = select(points.clone(), catalogs.clone(), at(200), at(400), &|_| true);
        assert_eq!(selected, (vec![at(100), at(9_000)], vec![at(90)]));
        assert_eq!(select(points, catalogs, at(400), at(400), &|_| false), (vec![at(9_000)], vec![]));
    }
}
