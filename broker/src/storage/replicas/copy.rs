//! Copies the files of a log to another directory while the log is in use.

use std::{collections::BTreeMap, io, sync::Arc};

use ottla_core::{
    env::{Disk, Env, File, OpenMode},
    log::layout::{Layout, Needed},
    planted,
    types::Offset,
};

use crate::storage::log_dir::{LogDir, went_offline};

/// The bytes that are read and written at once.
const STEP_BYTES: u64 = 1 << 20;
/// The number of bytes between writebacks, which bounds the data that a producer's sync can queue behind.
const WRITE_BACK_BYTES: u64 = 4 << 20;
/// The free space that a copy leaves for the target directory's existing replicas.
const SPARED_BYTES: u64 = 16 << 20;
/// The maximum number of files that are held open for one sync.
const SYNCED_AT_ONCE: usize = 16;

/// Follows the progress of a copy.
pub(super) trait Pace: Sync {
    /// Called after each step, with the step's bytes and the copy's segment bytes and end offset so far. An
    /// error ends the copy.
    fn step(&self, bytes: u64, copied: (u64, Offset)) -> impl Future<Output = io::Result<()>> + Send;
}

/// A copy of one log's directory.
pub(super) struct LogCopy<E: Env> {
    pub(super) from: Arc<LogDir<E>>,
    pub(super) to: Arc<LogDir<E>>,
    /// The name of the log's directory in `from`.
    pub(super) name: String,
    /// The name of the copy in `to`.
    pub(super) future: String,
    /// The files of the copy, with their lengths.
    files: BTreeMap<String, u64>,
    segment_bytes: u64,
    /// The records below this offset are copied.
    end: Offset,
    unsynced: Vec<<E::Disk as Disk>::File>,
}

impl<E: Env> LogCopy<E> {
    pub(super) fn new(from: Arc<LogDir<E>>, to: Arc<LogDir<E>>, name: String, future: String) -> LogCopy<E> {
        LogCopy {
            from,
            to,
            name,
            future,
            files: BTreeMap::new(),
            segment_bytes: 0,
            end: Offset(0),
            unsynced: Vec::new(),
        }
    }

    /// Copies and syncs the parts of `layout` that earlier passes have not copied, and returns the number of
    /// bytes copied. The last pass completes the copy, and the log must not change during it.
    ///
    /// # Errors
    /// One of the disks fails or is full, or `pace` ends the copy.
    pub(super) async fn pass(&mut self, layout: &Layout, is_last: bool, pace: &impl Pace) -> io::Result<u64> {
        let (name, future, mut bytes) = (self.name.clone(), self.future.clone(), 0);
        self.to.blocking(move |disk| disk.create_dir(&future)).await?;
        let names = self.from.blocking(move |disk| disk.list(&name)).await?;
        for name in &names {
            let (needed, had) = (layout.needed(name), self.files.get(name).copied());
            let copied = match needed {
                Needed::Prefix { bytes, .. } if had == Some(bytes) => Ok(0),
                Needed::Prefix { bytes, .. } => {
                    self.copy_file(name, had.unwrap_or(0), Some(bytes), pace).await
                }
                Needed::Once if had.is_none() => self.copy_file(name, 0, None, pace).await,
                Needed::Last if is_last => self.copy_file(name, 0, None, pace).await,
                _ => continue,
            };
            match copied {
                // Retention or a checkpoint has removed it since it was listed.
                Err(e) if e.kind() == io::ErrorKind::NotFound && !is_last => continue,
                copied => bytes += copied?,
            }
            if let Needed::Prefix { end, .. } = needed {
                self.end = end;
            }
        }
        let is_gone =
            |name: &&String| names.binary_search(name).is_err() || layout.needed(name) == Needed::Nothing;
        for name in self.files.keys().filter(is_gone).cloned().collect::<Vec<_>>() {
            let (path, len) = (format!("{}/{name}", self.future), self.files.remove(&name).unwrap_or(0));
            self.segment_bytes -= if name.ends_with(".log") { len } else { 0 };
            self.to.blocking(move |disk| disk.remove(&path)).await?;
        }
        self.sync().await.map(|()| bytes)
    }

    /// Copies a file from position `from` up to `until` or its end, and returns the number of bytes copied.
    async fn copy_file(
        &mut self,
        name: &str,
        from: u64,
        until: Option<u64>,
        pace: &impl Pace,
    ) -> io::Result<u64> {
        let (source, target) = (format!("{}/{name}", self.name), format!("{}/{name}", self.future));
        let source = self.from.blocking(move |disk| disk.open(&source, OpenMode::Existing)).await?;
        let mode = if from == 0 { OpenMode::Truncate } else { OpenMode::Existing };
        let target = self.to.blocking(move |disk| disk.open(&target, mode)).await?;
        let end = until.map_or_else(|| source.len(), Ok)?;
        for at in (from..end).step_by(STEP_BYTES as usize) {
            let len = STEP_BYTES.min(end - at);
            self.copy_range(&source, &target, at, len).await?;
            if (at - from + len).is_multiple_of(WRITE_BACK_BYTES) {
                let target = target.clone();
                self.to.blocking(move |_| target.write_back()).await?;
            }
            self.segment_bytes += if until.is_some() { len } else { 0 };
            pace.step(len, (self.segment_bytes, self.end)).await?;
        }
        self.files.insert(name.to_owned(), end);
        self.unsynced.push(target);
        if SYNCED_AT_ONCE <= self.unsynced.len() {
            self.sync().await?;
        }
        Ok(end.saturating_sub(from))
    }

    async fn copy_range(
        &self,
        source: &<E::Disk as Disk>::File,
        target: &<E::Disk as Disk>::File,
        at: u64,
        len: u64,
    ) -> io::Result<()> {
        if !self.to.disk.has_room(len + SPARED_BYTES) {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "it has too little free space"));
        }
        let (source, target, disk) = (source.clone(), target.clone(), self.to.disk.clone());
        let read = self.from.blocking(move |_| {
            let mut bytes = vec![0; len as usize];
            let is_whole = source.read_at(at, &mut bytes)? == bytes.len();
            if is_whole { Ok(bytes) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
        });
        let mut slices = vec![read.await?.into()];
        self.to
            .call(async move { disk.submit(&target, at, &mut slices).await })
            .await
            .ok_or_else(went_offline)?
    }

    async fn sync(&mut self) -> io::Result<()> {
        let files = std::mem::take(&mut self.unsynced);
        planted!("dirs/moves-without-sync": files = Vec::new());
        let synced =
            self.to.unless_offline(async { self.to.flusher.sync_or_fail(&files, &[&self.future]).await });
        synced.await.ok_or_else(went_offline)?
    }
}
