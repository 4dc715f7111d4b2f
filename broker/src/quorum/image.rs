//! The image of what is committed: replayed here, waited for, and replaced by a snapshot's.

use std::sync::{Arc, atomic::Ordering};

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
    /// Records.
    Records(Vec<Record>),
    /// Another image: a snapshot's.
    Image,
}

/// How often a read of the metadata log that fails is tried again.
const READS_AGAIN: u32 = 30;

/// Why committed metadata is not replayed.
enum Unreplayed {
    /// The disk cannot read it now.
    Unread(String),
    /// The log has a record that this release does not know, or is another cluster's.
    Unknown(String),
}

impl<E: Env> Quorum<E> {
    /// Waits until everything below `end` is applied here, for as long as this node leads `epoch`.
    pub(super) async fn taken_in(&self, end: Offset, epoch: LeaderEpoch) -> Result<(), ErrorCode> {
        let signal = Arc::new(Notify::new());
        loop {
            if self.state.lock().applied.has_reached(end, &signal) {
                return Ok(());
            }
            let leads = self.controls() == Some(epoch);
            if !leads || self.is_over() {
                return Err(ErrorCode::NotController);
            }
            signal.notified().await;
        }
    }

    /// Waits until everything below `end` is applied here, whichever node leads.
    pub(crate) async fn reached(&self, end: Offset) {
        let signal = Arc::new(Notify::new());
        while !self.state.lock().applied.has_reached(end, &signal) {
            signal.notified().await;
        }
    }

    /// Waits until something is committed that is not in the image, replays it, and publishes the image; or until the
    /// image is another snapshot's, or damage waits for a snapshot. One task does this, and says [`Quorum::took_in`] after each.
    ///
    /// # Errors
    /// The log cannot be read, or holds what this release does not know.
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
                        // A snapshot may have come meanwhile.
                        if replayed.end == before.end {
                            *replayed = after.clone();
                            self.published.publish(after.image);
                            return Ok((Committed::Records(records), to));
                        }
                        continue;
                    }
                    // The log begins behind a snapshot by now, which is about to be gone by.
                    Err(_) if before.end < self.log_start() => {}
                    Err(Unreplayed::Unread(_)) if reads < READS_AGAIN => {
                        reads += 1;
                        self.env.sleep(READ_PAUSE).await;
                        continue;
                    }
                    Err(Unreplayed::Unread(why)) => return Err(why),
                    Err(Unreplayed::Unknown(why)) => {
                        return Err(format!("{why} (if another release wrote it, start that one)"));
                    }
                }
            }
            if self.mending.is_asked.swap(false, Ordering::SeqCst) {
                return Ok((Committed::Records(Vec::new()), before.end));
            }
            self.committed.notified().await;
        }
    }

    fn replay(&self, before: &Replayed, to: Offset) -> Result<(Vec<Record>, Replayed), Unreplayed> {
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
        read.map_err(|code| Unreplayed::Unread(format!("the metadata log cannot be read: {code}")))?;
        unreadable.map_or(Ok(()), |why| Err(Unreplayed::Unknown(why)))?;
        let mut image = Image::clone(&before.image);
        records.iter().for_each(|record| image.replay(record));
        self.check_cluster(&image).map_err(Unreplayed::Unknown)?;
        after.image = Arc::new(image);
        Ok((records, after))
    }

    /// Whether an image is of this node's cluster; a node that knows none yet is of that one.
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

    /// Uses the image of a snapshot, which ends later.
    pub(super) fn replace_image(&self, end: Offset, image: Image, last: Timestamp) {
        let image = Arc::new(image);
        let replayed = &mut self.state.lock().replayed;
        assert!(replayed.end <= end, "RAFT-5: a snapshot ends before what was committed here");
        *replayed = Replayed { end, image: image.clone(), last, bytes: 0 };
        self.published.publish(image);
    }

    /// Notes that the replicas too have applied all metadata below `end`.
    pub(crate) fn took_in(&self, end: Offset) {
        self.state.lock().applied.end = end;
        self.wake_waiting();
    }
}

/// The records of a batch of the metadata log; none in one that only begins an epoch.
pub(crate) fn records_of(batch: &[u8]) -> Result<Vec<Record>, String> {
    let view = BatchView::new(batch).ok_or("a metadata batch is truncated")?;
    if view.is_control() {
        return Ok(Vec::new());
    }
    records(view.payload()).map(|record| Record::decode(record.value.unwrap_or_default())).collect()
}
