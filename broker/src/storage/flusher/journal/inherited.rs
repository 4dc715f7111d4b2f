//! The journal inherited from a previous process.
//!
//! Its files are removed once the logs have been recovered and synced. The entries of a log that could not be
//! opened are *pending*: they move to a file of their own, until that log is opened or replaced.

use std::{collections::BTreeSet, io};

use ottla_core::{
    env::{
        Disk, Env,
        disk::{read_file, replace_file},
    },
    log::journal::{Entry, PENDING_FILE, PENDING_LIST_FILE, Recovered},
    planted,
    types::{PartitionId, PartitionIndex},
};

use super::Journal;

/// The last line of the list of pending partitions.
const LIST_END: &str = "end\n";

pub(super) struct Inherited {
    pending: Recovered,
    /// The partitions whose entries are no longer needed, but may still be on disk.
    stale: BTreeSet<PartitionId>,
    /// Whether the files on disk differ from a file with just the pending entries.
    is_outdated: bool,
}

impl Inherited {
    fn forget(&mut self, is_done: impl Fn(PartitionId) -> bool) {
        self.stale.extend(self.pending.remove(is_done));
        self.is_outdated |= !self.stale.is_empty();
    }
}

impl<E: Env> Journal<E> {
    /// Takes over the journal after the logs have been recovered and synced, except those that are `offline`.
    /// If the disk is full, the old files stay and the journal is unavailable until they can be replaced.
    ///
    /// If an earlier process has removed the files without a sync, opening the metadata log has synced the
    /// directory.
    pub(crate) async fn inherit(&self, recovered: Recovered, offline: &BTreeSet<PartitionId>) {
        let is_outdated = recovered.has_files();
        for name in [PENDING_FILE, PENDING_LIST_FILE] {
            // Only a failed replacement leaves such a file, and nothing reads it.
            let _ = self.disk.remove(&format!("{name}.tmp"));
        }
        let mut inherited = Inherited { pending: recovered, stale: BTreeSet::new(), is_outdated };
        planted!("journal/drops-unopened-logs", inherited.forget(|_| true););
        inherited.forget(|partition| !offline.contains(&partition));
        *self.inherited.lock().await = Some(inherited);
        if self.settle_inherited().await.is_err() {
            self.retire_soon();
        }
    }

    /// Returns the entries to replay when an offline log is opened.
    ///
    /// # Errors
    /// The entries cannot be read.
    pub(crate) async fn pending_entries(&self, partition: PartitionId) -> io::Result<Vec<Entry>> {
        let mut inherited = self.inherited.lock().await;
        let Some(Inherited { pending, .. }) = inherited.as_mut() else { return Ok(Vec::new()) };
        // The files may be replaced during the replay.
        pending.load(&self.disk)?;
        Ok(pending.entries(partition).to_vec())
    }

    /// Removes the entries of these partitions, durably.
    ///
    /// # Errors
    /// The disk fails or is full. The removal is then retried in the background.
    pub(crate) async fn forget_inherited(&self, partitions: &[PartitionId]) -> io::Result<()> {
        let is_on_disk = self.inherited.lock().await.as_mut().is_some_and(|inherited| {
            inherited.forget(|pending| partitions.contains(&pending));
            partitions.iter().any(|partition| inherited.stale.contains(partition))
        });
        if !is_on_disk {
            return Ok(());
        }
        self.settle_inherited().await.inspect_err(|_| self.retire_soon())
    }

    pub(super) async fn forget_all_inherited(&self) -> io::Result<()> {
        if let Some(inherited) = self.inherited.lock().await.as_mut() {
            inherited.forget(|_| true);
        }
        self.settle_inherited().await
    }

    /// Returns the partitions that had entries in a pending file that is missing.
    ///
    /// # Errors
    /// The list cannot be read.
    pub(crate) fn lost_pending(&self) -> io::Result<Vec<PartitionId>> {
        let parse = |line: &str| {
            let (topic, index) = line.split_once(' ')?;
            Some(PartitionId { topic: topic.parse().ok()?, index: PartitionIndex(index.parse().ok()?) })
        };
        let list = read_file(&self.disk, PENDING_LIST_FILE)?.unwrap_or_default();
        let list = String::from_utf8_lossy(&list);
        list.strip_suffix(LIST_END).and_then(|lines| lines.lines().map(parse).collect()).ok_or_else(|| {
            let why = format!(
                "it is damaged, and {PENDING_FILE} is missing. Remove it to start without that file's records"
            );
            io::Error::new(io::ErrorKind::InvalidData, why)
        })
    }

    /// Removes the list of pending partitions, durably.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) async fn remove_pending_list(&self) -> io::Result<()> {
        match self.disk.remove(PENDING_LIST_FILE) {
            Ok(()) => self.syncer.sync_or_fail(&[], &[""]).await,
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(e) => Err(e),
        }
    }

    /// Leaves only the pending entries on disk, and makes the journal available.
    pub(super) async fn settle_inherited(&self) -> io::Result<()> {
        let mut inherited = self.inherited.lock().await;
        let Some(inherited) = inherited.as_mut() else { return Ok(()) };
        if inherited.is_outdated {
            if inherited.pending.is_empty() {
                self.remove_pending_list().await?;
                self.remove_if_present(PENDING_FILE).await?;
            } else {
                inherited.pending.load(&self.disk)?;
                let contents = inherited.pending.to_file(self.env.random_u64());
                replace_file(&self.disk, PENDING_FILE, contents).await?;
                let list: String =
                    inherited.pending.partitions().map(|id| format!("{} {}\n", id.topic, id.index)).collect();
                replace_file(&self.disk, PENDING_LIST_FILE, (list + LIST_END).into()).await?;
            }
            let is_open = self.passes().is_open;
            if !is_open {
                self.remove_files().await?;
            }
            self.syncer.state.sync(&[], &[""]).await.inspect_err(|e| self.syncer.fail(&[], e))?;
            inherited.stale.clear();
            inherited.is_outdated = false;
        }
        self.passes().is_open = true;
        Ok(())
    }
}
