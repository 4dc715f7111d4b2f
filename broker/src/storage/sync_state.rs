//! Whether the page cache of a log directory can be believed.
//!
//! After a failed sync the kernel may call pages clean that the medium never got. A process that is started
//! on the same kernel would read them, take them for durable, and lose them with the power. So a failed sync
//! is noted in a file, and the next start reads from the medium what it recovers. The note
//! need not be durable: a kernel that is restarted has an empty cache.

use std::io;

use bytes::Bytes;
use ottla_core::env::{Disk, File, OpenMode};

pub(crate) const FILE: &str = ".ottla-sync-state";
const BELIEVED: &[u8] = b"1";
const IN_DOUBT: &[u8] = b"0";
/// A disk whose syncs fail may fail a write as well.
const TRIES: usize = 5;

/// The note of one directory.
pub(crate) struct SyncState<D: Disk> {
    disk: D,
    file: D::File,
}

impl<D: Disk> SyncState<D> {
    /// Opens the note; says whether the cache can be believed. If not, it cannot be again until
    /// [`SyncState::believe`].
    ///
    /// # Errors
    /// The disk refuses.
    pub(crate) fn open(disk: &D) -> io::Result<(SyncState<D>, bool)> {
        let file = disk.open(FILE, OpenMode::Create)?;
        let mut found = [0; 1];
        let read = file.read_at(0, &mut found)?;
        // A directory that nobody wrote to yet holds nothing to doubt.
        Ok((SyncState { disk: disk.clone(), file }, read == 0 || found == BELIEVED))
    }

    /// Syncs files and directories, and notes it if that fails.
    ///
    /// # Errors
    /// The disk fails: what was to be synced may be on no medium, though it can be read.
    pub(crate) async fn sync(&self, files: &[D::File], dirs: &[&str]) -> io::Result<()> {
        self.begin_sync(files, dirs).await
    }

    /// Does the same, but has passed the sync to the disk when it returns.
    pub(crate) fn begin_sync(
        &self,
        files: &[D::File],
        dirs: &[&str],
    ) -> impl Future<Output = io::Result<()>> {
        self.noted(self.disk.sync(files, dirs))
    }

    /// Does the same for one file, with [`Disk::sync_apart`].
    ///
    /// # Errors
    /// Fails like [`SyncState::sync`].
    pub(crate) async fn sync_apart(&self, file: &D::File) -> io::Result<()> {
        self.noted(self.disk.sync_apart(file)).await
    }

    async fn noted(&self, sync: D::Ticket) -> io::Result<()> {
        let result = sync.await;
        let has_failed = result.is_err();
        ottla_core::planted!("log/forgets-a-failed-sync": has_failed = false);
        if has_failed {
            self.doubt().await;
        }
        result
    }

    async fn write(&self, note: &'static [u8]) -> io::Result<()> {
        self.disk.submit(&self.file, 0, &mut vec![Bytes::from_static(note)]).await
    }

    /// Notes that the recovered records are durable.
    ///
    /// # Errors
    /// The disk refuses.
    pub(crate) async fn believe(&self) -> io::Result<()> {
        self.write(BELIEVED).await
    }

    async fn doubt(&self) {
        for _ in 0..TRIES {
            match self.write(IN_DOUBT).await {
                Ok(()) => return,
                Err(e) => {
                    tracing::error!(
                        name: "write-file",
                        "recording a failed sync failed: {e}; restart the machine, not the process"
                    )
                }
            }
        }
    }
}
