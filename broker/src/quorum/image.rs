//! Maintains the committed metadata image by replaying the log or loading a snapshot, and lets tasks wait for
//! an offset to be applied.

use std::sync::Arc;

use ottla_core::{
    controller::{Image, records::Record},
    env::Env,
    errors::ErrorCode,
    record::{BatchView, batch::records},
    types::{LeaderEpoch, Offset, Timestamp},
};
use tokio::sync::Notify;

use super::{Quorum, Replayed};
use crate::storage::partition::storage_errors::READ_PAUSE;

/// Newly committed metadata.
pub(crate) enum Committed {
    /// Records replayed from the log.
    Records(Vec<Record>),
    /// A snapshot has replaced the whole image.
    Image,
}

/// The maximum number of retries of a failed metadata log read.
const READ_RETRIES_MAX: u32 = 30;

/// The reason that committed metadata could not be replayed.
enum ReplayError {
    /// The read failed, possibly only temporarily.
    Unread(String),
    /// The log has a record that this release does not know, or belongs to another cluster.
    Unknown(String),
}

impl<E: Env> Quorum<E> {
    /// Waits until everything below `end` is applied here, for as long as this node leads `epoch`.
    pub(super) async fn wait_applied_as_leader(
        &self,
        end: Offset,
        epoch: LeaderEpoch,
    ) -> Result<(), ErrorCode> {
        let signal = Arc::new(Notify::new());
        loop {
            if self.state.lock().applied.has_reached(end, &signal) {
                return Ok(());
            }
            let leads = self.controller.epoch() == Some(epoch);
            if !leads || self.has_left() {
                return Err(ErrorCode::NotController);
            }
            signal.notified().await;
        }
    }

    /// Waits until everything below `end` is applied here, whichever node leads.
    pub(crate) async fn wait_applied(&self, end: Offset) {
        let signal = Arc::new(Notify::new());
        while !self.state.lock().applied.has_reached(end, &signal) {
            signal.notified().await;
        }
    }

    /// Waits for newly committed records, replays them and publishes the image. Also returns when a snapshot
    /// has replaced the image, or when a new snapshot is needed to repair corruption.
    ///
    /// Only one task calls this, and it calls [`Quorum::mark_applied`] after applying each result.
    ///
    /// # Errors
    /// The log cannot be read, or contains a record that this release does not know.
    pub(crate) async fn next_committed(&self) -> Result<(Committed, Offset), String> {
        let mut reads = 0;
        loop {
            let before = self.state.lock().replayed.clone();
            if std::mem::take(&mut self.state.lock().applied.has_new_snapshot) {
                return Ok((Committed::Image, before.end));
            }
            let to = self.state.lock().raft.high_watermark();
            if before.end < to {
                match self.replay(&before, to) {
                    Ok((records, after)) => {
                        let replayed = &mut self.state.lock().replayed;
                        // A snapshot may have been installed during the replay.
                        if replayed.end == before.end {
                            *replayed = after.clone();
                            self.published.publish(after.image);
                            return Ok((Committed::Records(records), to));
                        }
                        continue;
                    }
                    // The log now starts at the end of a snapshot, which is about to replace the image.
                    Err(_) if before.end < self.log_start() => {}
                    Err(ReplayError::Unread(_)) if reads < READ_RETRIES_MAX => {
                        reads += 1;
                        self.env.sleep(READ_PAUSE).await;
                        continue;
                    }
                    Err(ReplayError::Unread(why)) => return Err(why),
                    Err(ReplayError::Unknown(why)) => {
                        return Err(format!("{why} (if another release wrote it, start that one)"));
                    }
                }
            }
            if self.repair.take_request() {
                return Ok((Committed::Records(Vec::new()), before.end));
            }
            self.committed.notified().await;
        }
    }

    fn replay(&self, before: &Replayed, to: Offset) -> Result<(Vec<Record>, Replayed), ReplayError> {
        let (mut records, mut unreadable) = (Vec::new(), None);
        let mut after = Replayed { end: to, ..before.clone() };
        let read = self.partition.read_between(before.end, to, |batch| {
            after.bytes += batch.len() as u64;
            after.last = BatchView::new(batch).map_or(after.last, |view| Timestamp(view.max_timestamp()));
            match records_of(batch) {
                Ok(more) => records.extend(more),
                Err(why) => unreadable = unreadable.take().or(Some(why)),
            }
        });
        read.map_err(|code| ReplayError::Unread(format!("the metadata log cannot be read: {code}")))?;
        unreadable.map_or(Ok(()), |why| Err(ReplayError::Unknown(why)))?;
        let mut image = Image::clone(&before.image);
        records.iter().for_each(|record| image.replay(record));
        self.check_cluster(&image).map_err(ReplayError::Unknown)?;
        after.image = Arc::new(image);
        Ok((records, after))
    }

    /// Checks that `image` belongs to this node's cluster. A node without a cluster id adopts the image's.
    pub(super) fn check_cluster(&self, image: &Image) -> Result<(), String> {
        let Some(id) = image.cluster_id() else { return Ok(()) };
        let known = &mut self.state.lock().cluster_id;
        let own = known.get_or_insert_with(|| id.clone());
        if *own == id {
            return Ok(());
        }
        Err(format!(
            "the metadata log belongs to cluster {id}, but this node belongs to {own} according to \
             cluster.id in its settings or in meta.properties"
        ))
    }

    /// Replaces the image with that of a newer snapshot.
    pub(super) fn replace_image(&self, end: Offset, image: Image, last: Timestamp) {
        let image = Arc::new(image);
        let replayed = &mut self.state.lock().replayed;
        assert!(replayed.end <= end, "RAFT-5: a snapshot ends before what was committed here");
        *replayed = Replayed { end, image: image.clone(), last, bytes: 0 };
        self.published.publish(image);
    }

    /// Records that the local replicas have also applied all metadata below `end`.
    pub(crate) fn mark_applied(&self, end: Offset) {
        self.state.lock().applied.end = end;
        self.wake_waiting();
    }
}

/// Decodes the metadata records in `batch`. A control batch, such as a leader change, has none.
pub(crate) fn records_of(batch: &[u8]) -> Result<Vec<Record>, String> {
    let view = BatchView::new(batch).ok_or("a metadata batch is truncated")?;
    if view.is_control() {
        return Ok(Vec::new());
    }
    records(view.payload()).map(|record| Record::decode(record.value.unwrap_or_default())).collect()
}
