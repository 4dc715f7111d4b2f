//! `retention.ms` and `retention.bytes` over both tiers.

use super::{
    entry::{Entry, Lookup, Pages},
    manifest::Manifest,
};
use crate::{
    log::{
        LogConfig,
        retention::{Reason, Removal},
        retention_clock::{RetentionTime, TimestampBounds},
    },
    planted,
};

/// The size of a leader's local log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalBytes {
    /// All of it.
    pub total: u64,
    /// The part at or after the manifest's end, which is in no entry.
    pub not_uploaded: u64,
}

impl Manifest {
    /// Returns the uploaded records that retention removes now. Like local retention, it removes whole segments, and
    /// applies whichever limit removes more. Without a `time`, nothing is removed for its age.
    pub fn expired(
        &self,
        config: &LogConfig,
        local: LocalBytes,
        time: Option<RetentionTime>,
        pages: &Pages,
    ) -> Lookup<Option<Removal>> {
        let local_bytes = local.not_uploaded;
        planted!("remote/retention-counts-both-tiers": local_bytes = local.total);
        let total = self.bytes() + local_bytes;
        let by_time = config.retention_ms.zip(time);
        let by_size = config.retention_bytes.filter(|limit| *limit < total);
        if !config.delete || by_time.is_none() && by_size.is_none() {
            return Ok(None);
        }
        let (from, mut removal, mut are_all_old) = (self.log_start(), None::<Removal>, true);
        let stays = |entry: &Entry| {
            let bytes = removal.map_or(0, |removal| removal.bytes) + entry.bytes;
            let too_old =
                by_time.filter(|(limit, time)| are_all_old && *limit < age_ms(entry, config, *time));
            are_all_old = too_old.is_some();
            let reason = match (too_old, by_size) {
                (Some((retention_ms, _)), _) => Reason::Time { retention_ms },
                (None, Some(retention_bytes)) if retention_bytes <= total.saturating_sub(bytes) => {
                    Reason::Size { retention_bytes }
                }
                _ => return true,
            };
            removal = Some(Removal { from, to: entry.end, bytes, reason });
            false
        };
        self.scan(from, pages, |_| true, stays)?;
        Ok(removal)
    }

    /// Whether `retention.ms` has expired every uploaded record. This needs no page, so it works during an outage.
    pub fn has_all_expired(&self, config: &LogConfig, time: RetentionTime) -> bool {
        let (Some(limit), Some(next)) = (config.retention_ms.filter(|_| config.delete), self.recent.first())
        else {
            return false;
        };
        // A page's entries were uploaded before `next`, and some may have no timestamps.
        let bounds = self
            .pages
            .iter()
            .flat_map(|page| [page.max_timestamp, -1])
            .map(|max_timestamp| Entry { max_timestamp, ..*next });
        bounds.chain(self.recent.iter().copied()).all(|entry| age_ms(&entry, config, time) > limit)
    }
}

/// The age of an entry's newest record, by the rules for local segments. Records without timestamps age from their upload.
fn age_ms(entry: &Entry, config: &LogConfig, time: RetentionTime) -> i64 {
    let newest_ms = if entry.max_timestamp < 0 {
        time.stored_ms(entry.uploaded_at.0, false, None)
    } else if config.log_append_time {
        time.stored_ms(entry.max_timestamp, false, None)
    } else {
        let bounds = TimestampBounds { ahead_max_ms: config.timestamp_after_max_ms, after: None };
        time.plausible_timestamp_ms(entry.max_timestamp, || Some(entry.uploaded_at), bounds)
    };
    // No disk fills up here, so records whose arrival is in the future can wait for it.
    time.age_ms(time.later_of(newest_ms, entry.arrived_at, Some(time.now())))
}
