//! Tracks whether the page cache of a log directory can be trusted.
//!
//! After a failed sync, the kernel may mark pages as clean that never reached the device. A new process on
//! the same kernel would read them, assume that they are durable, and lose them in a power loss. A failed
//! sync is therefore recorded in a file, and the next recovery reads from the device instead of the cache.
//! The file need not be durable, because a reboot empties the cache.

use std::io;

use bytes::Bytes;
use ottla_core::env::{Disk, File, OpenMode};

pub(crate) const FILE: &str = ".ottla-sync-state";
const TRUSTED: &[u8] = b"1";
const UNTRUSTED: &[u8] = b"0";
/// The number of attempts to record a failed sync. A disk that fails syncs may fail writes too.
const TRIES: usize = 5;

/// The sync state file of one directory.
pub(crate) struct SyncState<D: Disk> {
    disk: D,
    file: D::File,
}

impl<D: Disk> SyncState<D> {
    /// Opens the state file, and returns whether the page cache can be trusted. An untrusted cache stays
    /// untrusted until [`SyncState::mark_trusted`] is called.
    ///
    /// # Errors
    /// A disk operation fails.
    pub(crate) fn open(disk: &D) -> io::Result<(SyncState<D>, bool)> {
        let file = disk.open(FILE, OpenMode::Create)?;
        let mut found = [0; 1];
        let read = file.read_at(0, &mut found)?;
        // An empty file means that nothing has been written to the directory, so no sync can have failed.
        Ok((SyncState { disk: disk.clone(), file }, read == 0 || found == TRUSTED))
    }

    /// Syncs files and directories, and records a failure in the state file.
    ///
    /// # Errors
    /// The sync fails. The data may then be readable from the cache without being durable.
    pub(crate) async fn sync(&self, files: &[D::File], dirs: &[&str]) -> io::Result<()> {
        self.begin_sync(files, dirs).await
    }

    /// Works like `sync`, but submits the sync to the disk before returning the future.
    pub(crate) fn begin_sync(
        &self,
        files: &[D::File],
        dirs: &[&str],
    ) -> impl Future<Output = io::Result<()>> {
        self.record_if_failed(self.disk.sync(files, dirs))
    }

    /// Syncs one file with [`Disk::sync_apart`], and records a failure in the state file.
    ///
    /// # Errors
    /// Fails like [`SyncState::sync`].
    pub(crate) async fn sync_apart(&self, file: &D::File) -> io::Result<()> {
        self.record_if_failed(self.disk.sync_apart(file)).await
    }

    async fn record_if_failed(&self, sync: D::Ticket) -> io::Result<()> {
        let result = sync.await;
        let has_failed = result.is_err();
        ottla_core::planted!("log/forgets-a-failed-sync": has_failed = false);
        if has_failed {
            self.mark_untrusted().await;
        }
        result
    }

    async fn write(&self, note: &'static [u8]) -> io::Result<()> {
        self.disk.submit(&self.file, 0, &mut vec![Bytes::from_static(note)]).await
    }

    /// Marks the page cache as trusted. Call this once the recovered records are durable.
    ///
    /// # Errors
    /// A disk operation fails.
    pub(crate) async fn mark_trusted(&self) -> io::Result<()> {
        self.write(TRUSTED).await
    }

    async fn mark_untrusted(&self) {
        for _ in 0..TRIES {
            match self.write(UNTRUSTED).await {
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
