//! Writes the new records of many partitions to the journal, and syncs it once.

use std::{
    io,
    sync::{Arc, atomic::Ordering},
};

use bytes::Bytes;
use ottla_core::{
    env::{Disk, Env, File},
    invariant,
    log::journal::{BLOCK_BYTES, FILES, RECORD_BYTES, Range},
    planted,
};

use super::{
    Journal,
    passes::{Cursor, JournalFile},
};
use crate::storage::partition::Partition;

/// The maximum number of partitions per record. Together with the size limit, this bounds how long building a
/// record occupies the thread.
const RANGES_MAX: usize = 4_096;
/// A file grows by this many zeros at a time, so that most syncs leave its size unchanged. More would delay
/// the sync that has to write them.
const GROWTH_BYTES: u64 = 128 * 1024;
/// The free disk space that the journal leaves to segments.
const SPARED_BYTES: u64 = 16 << 20;

type Ranges<E> = Vec<(Arc<Partition<E>>, Range<<E as Env>::Disk>)>;
type FileOf<E> = JournalFile<<<E as Env>::Disk as Disk>::File>;

impl<E: Env> Journal<E> {
    /// Makes the partitions of a round durable through the journal, or lets them bypass it.
    pub(in crate::storage::flusher) async fn commit_round(&self, round: Vec<Arc<Partition<E>>>) {
        let mut round = round.into_iter();
        while 0 < round.len() {
            let mut record = self.writer.lock().await;
            let Some((cursor, mut ranges)) = self.select_ranges(&mut round) else { continue };
            ranges.retain(|(partition, range)| {
                record.push(partition.id(), range).inspect_err(|_| self.bypass(partition.clone())).is_ok()
            });
            let bytes = record.finish_in(cursor.format, cursor.salt);
            self.commit(cursor, bytes, ranges).await;
        }
    }

    /// Takes partitions from `round` until a record is full. Returns `None` if none of them has a range for
    /// the journal.
    ///
    /// A range is selected and registered with its pass under one lock. A concurrent truncation therefore
    /// either prevents the selection, or sees that the pass covers the partition.
    fn select_ranges(
        &self,
        round: &mut impl Iterator<Item = Arc<Partition<E>>>,
    ) -> Option<(Cursor, Ranges<E>)> {
        let mut passes = self.passes();
        let (mut cursor, mut ranges, mut bytes) = (None, Vec::new(), 0);
        while bytes < RECORD_BYTES
            && ranges.len() < RANGES_MAX
            && let Some(partition) = round.next()
        {
            let range = partition.journal_range();
            if range.as_ref().is_some_and(Range::is_empty) {
                continue;
            }
            let pass = if range.is_some() { passes.active(&self.env, &self.disk) } else { None };
            let Some((range, pass)) = range.zip(pass) else {
                self.bypass(partition);
                continue;
            };
            pass.entries += 1;
            let covered = pass.covered.entry(partition.id());
            let end = range.end();
            let noted = covered.or_insert_with(|| (partition.clone(), end));
            planted!("journal/retires-by-the-first-entry": end = noted.1);
            noted.1 = end;
            (cursor, bytes) = (Some(pass.cursor), bytes + range.len());
            ranges.push((partition, range));
        }
        cursor.map(|cursor| (cursor, ranges))
    }

    async fn commit(&self, cursor: Cursor, record: Bytes, ranges: Ranges<E>) {
        let bytes = record.len() as u64;
        let (file, end) = match self.write_record(cursor, record).await {
            Ok(Some(written)) => written,
            Ok(None) => return self.bypass_all(ranges),
            Err(e) => return self.abandon_pass(cursor, ranges, &e),
        };
        if let Err(e) = self.sync_record(&file, bytes).await {
            self.passes().seal();
            let partitions: Vec<_> = ranges.into_iter().map(|(partition, _)| partition).collect();
            return self.syncer.fail(&partitions, &e);
        }
        // A write at the end restores the length of a file that was emptied externally, so check for a hole
        // too.
        let has_grown = self.passes().files[cursor.file].as_ref().is_none_or(|before| before.len <= end);
        if !self.disk.holds(FILES[cursor.file], &file.handle, file.len)
            || has_grown && file.handle.begins_with_hole()
        {
            self.passes().files[cursor.file] = None;
            return self.abandon_pass(
                cursor,
                ranges,
                &io::Error::other("another program has removed or changed it"),
            );
        }
        self.mark_synced(cursor, end);
        self.shared.queues.count(bytes);
        self.env.race("synced, and not told").await;
        ranges.iter().for_each(|(partition, range)| partition.journaled(range));
        // This may seal the pass. Its retirement syncs only the segments that are known to depend on it.
        self.advance_pass(cursor, file, end);
    }

    /// Writes a record, and returns the file and the record's end. Returns `None` if the file would have to
    /// grow on a disk that is nearly full.
    async fn write_record(&self, cursor: Cursor, record: Bytes) -> io::Result<Option<(FileOf<E>, u64)>> {
        let (_under_way, mut slices) =
            (self.shared.writes.as_ref().map(|writes| writes.begin(0, 0)), Vec::with_capacity(3));
        slices.extend((cursor.position == 0).then(|| cursor.format.header(cursor.salt, cursor.sequence)));
        slices.push(record);
        let end = cursor.position + slices.iter().map(|slice| slice.len() as u64).sum::<u64>();
        if cursor.position == 0 {
            let is_new = self.passes().files[cursor.file].is_none();
            if is_new && !self.disk.has_room(end + SPARED_BYTES) {
                return Ok(None);
            }
            self.create_files(cursor.format).await?;
        }
        let mut len = self.passes().files[cursor.file].as_ref().map_or(0, |file| file.len);
        if len < end {
            // Do not pad with zeros if the next record is likely to use them all up.
            let growth = if end - cursor.position < GROWTH_BYTES / 2 { GROWTH_BYTES } else { 0 };
            let zeros = growth.min(cursor.limit.saturating_sub(end)).next_multiple_of(BLOCK_BYTES as u64);
            if !self.disk.has_room(end + zeros - len + SPARED_BYTES) {
                return Ok(None);
            }
            slices.push(vec![0; zeros as usize].into());
            len = end + zeros;
        }
        let file = self.passes().files[cursor.file].clone().expect("an active pass has its file");
        self.disk.submit(&file.handle, cursor.position, &mut slices).await?;
        Ok(Some((JournalFile { len, ..file }, end)))
    }

    async fn sync_record(&self, file: &FileOf<E>, bytes: u64) -> io::Result<()> {
        planted!("journal/acknowledges-before-sync", return Ok(()););
        let (_under_way, began) = (self.syncer.pending.begin(bytes, 1), self.env.now());
        let _measured = self.shared.foreground.begin(bytes);
        let result = self.syncer.state.sync_apart(&file.handle).await;
        self.shared.sync_times.observe(self.env.now().since(began), bytes, 1);
        planted!("journal/ignores-failed-syncs": result = Ok(()));
        result
    }

    fn advance_pass(&self, cursor: Cursor, file: FileOf<E>, end: u64) {
        let mut passes = self.passes();
        passes.files[cursor.file] = Some(file);
        let pass = passes.live.back_mut().expect("the active pass is not retired");
        invariant!(
            (pass.cursor.sequence, pass.cursor.position) == (cursor.sequence, cursor.position)
                && !pass.is_sealed,
            "JOURNAL-4: pass {} has changed during the write of a record",
            cursor.sequence
        );
        pass.cursor.position = end;
        if 1.0 <= pass.fill() || cursor.format != passes.format {
            passes.seal();
            self.shared.queues.is_journal_full.store(true, Ordering::Relaxed);
            self.shared.queues.wake_checkpoint.notify_one();
        }
    }

    /// Ends a pass whose last record may be incomplete. A later record would make that look like corruption.
    fn abandon_pass(&self, cursor: Cursor, ranges: Ranges<E>, e: &io::Error) {
        tracing::warn!("writing {} failed: {e}; syncing the segments instead", FILES[cursor.file]);
        self.passes().seal();
        self.wake_retirement.notify_one();
        self.bypass_all(ranges);
    }

    fn bypass_all(&self, ranges: Ranges<E>) {
        ranges.into_iter().for_each(|(partition, _)| self.bypass(partition));
    }
}
