//! Appends the batches that a log has lost and the journal still has.

use std::{future::poll_fn, io};

use bytes::Bytes;

use super::entry::{Entry, EntryReader};
use crate::{
    env::Disk,
    log::late_arrivals::{Arrival, is_late},
    log::{Log, recovery::Report},
    planted,
    record::batch::batches,
    types::{LeaderEpoch, Offset, Timestamp},
};

/// The number of staged bytes at which replay writes the restored batches.
const STAGED_MAX_BYTES: u64 = 1 << 20;

impl<D: Disk> Log<D> {
    /// Appends the batches of `entries` that lie beyond the end of a newly opened log, and adds them to
    /// `report`. `log_start` is the log start offset in the directory's checkpoint. The caller must sync the
    /// log before removing the journal.
    ///
    /// Returns the offset of the first batch that does not continue the log, if there is one. Unless the
    /// directory is a backup, the log has then lost durable records.
    ///
    /// # Errors
    /// A disk operation fails. The log is then unusable.
    pub async fn replay(
        &mut self,
        entries: &[Entry],
        log_start: Offset,
        report: &mut Report,
        now: Timestamp,
    ) -> io::Result<Option<Offset>> {
        planted!("journal/replays-nothing", return Ok(None););
        if entries.is_empty() {
            return Ok(None);
        }
        let mut reader = EntryReader::new(&self.disk);
        // An uncertain entry may be stale, so use it only for offsets that the other entries do not cover.
        let first_rejected = loop {
            let first_rejected = self.replay_some(entries, false, &mut reader, report, now).await?;
            let end = self.log_end;
            self.replay_some(entries, true, &mut reader, report, now).await?;
            if end == self.log_end {
                break first_rejected;
            }
        };
        self.close_all();
        // In a backup, the checkpoint may be newer than the segments, so the log may have ended below
        // `log_start` when it was opened.
        self.advance_start(log_start.min(self.log_end));
        report.last_producer = report.last_producer.max(self.producers.last());
        Ok(first_rejected)
    }

    /// If `uncertain` is set, replays every uncertain entry that continues the log. Otherwise replays the
    /// other entries, and stops at the first that does not continue it.
    async fn replay_some(
        &mut self,
        entries: &[Entry],
        uncertain: bool,
        reader: &mut EntryReader<D>,
        report: &mut Report,
        now: Timestamp,
    ) -> io::Result<Option<Offset>> {
        let (mut first_rejected, mut written) = (None, self.durability.written_bytes());
        for entry in entries.iter().filter(|entry| entry.is_uncertain == uncertain) {
            first_rejected = self.stage_entry(&reader.read(entry)?, entry.previous_epoch, report, now)?;
            if first_rejected.is_some() && !uncertain {
                break;
            }
            if written + STAGED_MAX_BYTES <= self.durability.written_bytes() {
                self.write_staged().await?;
                written = self.durability.written_bytes();
            }
        }
        self.write_staged().await.map(|()| first_rejected)
    }

    async fn write_staged(&mut self) -> io::Result<()> {
        self.submit()?;
        poll_fn(|cx| self.poll_writes(cx)).await
    }

    fn stage_entry(
        &mut self,
        entry: &Bytes,
        mut follows: Option<LeaderEpoch>,
        report: &mut Report,
        now: Timestamp,
    ) -> io::Result<Option<Offset>> {
        for (at, batch) in batches(entry) {
            let previous = follows;
            follows = follows.map(|_| batch.leader_epoch());
            if batch.last_offset() < self.log_end {
                continue;
            }
            // Two logs with the same leader epoch at an offset are identical up to that offset.
            let last = self.epochs.epoch_at(self.log_end + -1);
            let has_diverged = previous.zip(last).is_some_and(|(previous, last)| previous != last);
            let size = batch.size().expect("the batch is complete");
            let bytes = entry.slice(at..at + size);
            if has_diverged || self.stage_fetched(bytes, LeaderEpoch(i32::MAX), now)?.is_err() {
                return Ok(Some(batch.base_offset()));
            }
            // The journal does not say when the batch arrived.
            if is_late(batch.max_timestamp(), now) {
                self.note_late_arrival(batch.base_offset(), Arrival::at(now));
            }
            report.scanned_bytes += size as u64;
        }
        Ok(None)
    }
}
