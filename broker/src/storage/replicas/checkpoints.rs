//! Reads a directory's checkpoint files and clean shutdown marker.

use std::{collections::BTreeSet, io};

use ottla_core::{
    collect::CollectTree,
    controller::METADATA_TOPIC,
    env::{Disk, OpenMode, disk::read_file},
    log::{
        checkpoint::{self, Compared, Offsets},
        journal::{MARKER_FILE, PENDING_LIST_FILE, Recovered},
        local_start::{LOCAL_START_FILE, LocalStart},
        recovery::Known,
        state::{self, LOG_STATES_FILE, LogStates},
        unsynced::{UNSYNCED_FILE, Unsynced},
    },
    types::{Offset, PartitionId, PartitionIndex, Uuid},
};

use super::leftovers::split;
use crate::storage::last_mount::LastMount;
use crate::{
    common::{StartError, files::EPOCH_FILE},
    storage::{flusher::Inherited, original},
};

/// The contents of a directory's checkpoints.
pub(crate) struct Checkpoints {
    recovery_points: Offsets,
    pub(super) states: LogStates,
    log_starts: Offsets,
    high_watermarks: Offsets,
    compacted: Offsets,
    /// Set if the log start offset checkpoint is missing, so that the loss of a log's first segments cannot
    /// be ruled out.
    pub(super) has_lost_starts: bool,
    /// The metadata offset that the broker had applied when it last served.
    pub(super) applied_metadata_offset: Offset,
    /// The last stop was clean.
    pub(crate) clean: bool,
    /// Set if the directory was copied while its broker was running. The logs may end before their
    /// checkpointed offsets.
    pub(crate) is_copy: bool,
    /// Set if the directory was copied after a clean shutdown. It is consistent, but may be out of date.
    pub(crate) is_clean_copy: bool,
    pub(crate) last_mount: LastMount,
    /// Set if this secondary directory has been used with another primary directory since its last use with
    /// the current one.
    pub(crate) was_used_elsewhere: bool,
    /// The metadata offset of the broker's last startup with this secondary directory, if the broker has
    /// since run without it.
    pub(crate) away_since: Option<Offset>,
    pub(super) is_cache_untrusted: bool,
    pub(super) unsynced: Unsynced,
    /// The suspect replicas, which may have lost acknowledged records.
    pub(super) suspects: BTreeSet<PartitionId>,
}

/// The clean shutdown marker.
pub(crate) const CLEAN_FILE: &str = ".kafka_cleanshutdown";
/// The marker's contents in earlier releases.
const LEGACY_CLEAN_MARKER: &[u8] = b"{\"version\":0}";

/// Returns the contents of the clean shutdown marker: the broker epoch and the sum of the recovery points.
/// These tie the marker to the other files, because a backup that was written over an older one may still
/// have the older marker.
///
/// # Errors
/// A disk read fails.
pub(crate) fn clean_marker<D: Disk>(disk: &D) -> io::Result<String> {
    let text = |file: &str| Ok::<_, io::Error>(String::from_utf8(read_file(disk, file)?.unwrap_or_default()));
    let epoch = text(EPOCH_FILE)?.unwrap_or_default();
    let held = checkpoint::sum(&text(checkpoint::RECOVERY_POINT_FILE)?.unwrap_or_default());
    Ok(format!("{{\"version\":0,\"brokerEpoch\":\"{}\",\"held\":{held}}}", epoch.trim()))
}

/// Whether the directory has a clean shutdown marker that matches its other files.
///
/// # Errors
/// A disk read fails.
pub(crate) fn is_clean<D: Disk>(disk: &D) -> io::Result<bool> {
    let Some(found) = read_file(disk, CLEAN_FILE)? else { return Ok(false) };
    let is_own = found == LEGACY_CLEAN_MARKER || found == clean_marker(disk)?.as_bytes();
    if !is_own {
        tracing::warn!(
            "{CLEAN_FILE} is from an earlier shutdown than the other files: they are checked as after a \
             crash"
        );
    }
    Ok(is_own)
}

/// Returns the log start offsets from the checkpoint `found`.
///
/// An entry that disagrees with its duplicate line never causes existing records to be deleted. Neither does
/// a missing checkpoint. Formatting creates one in every directory, so a missing file was removed by an
/// operator or omitted from a copy.
///
/// # Errors
/// The directory cannot be listed.
pub(crate) fn log_starts<D: Disk>(disk: &D, found: Option<Compared>) -> io::Result<Offsets> {
    let Some(Compared { certain: mut starts, doubtful }) = found else { return first_segments(disk) };
    let firsts = if doubtful.is_empty() { Offsets::new() } else { first_segments(disk)? };
    for (key, larger) in doubtful {
        let smaller = starts[&key];
        let start = firsts.get(&key).map_or(smaller, |first| larger.min(*first).max(smaller));
        tracing::warn!(
            "{} has both {smaller} and {larger} for {}-{}, possibly from damage or a manual edit: the log \
             starts at {start}",
            checkpoint::LOG_START_FILE,
            key.0,
            key.1
        );
        starts.insert(key, start);
    }
    Ok(starts)
}

/// Reads the states of the light checkpoints. A corrupt file counts as empty.
///
/// # Errors
/// A disk read fails.
pub(crate) fn log_states<D: Disk>(disk: &D) -> io::Result<LogStates> {
    let Some(bytes) = read_file(disk, LOG_STATES_FILE)? else { return Ok(LogStates::new()) };
    Ok(state::from_file(&bytes).unwrap_or_else(|| {
        tracing::warn!("{LOG_STATES_FILE} is damaged: the logs are read from their recovery points on");
        LogStates::new()
    }))
}

/// Returns the base offset of each log's first segment.
fn first_segments<D: Disk>(disk: &D) -> io::Result<Offsets> {
    let mut starts = Offsets::new();
    for name in disk.list("")? {
        let Some((topic, index)) = split(&name) else { continue };
        let files = match disk.list(&name) {
            Err(e) if e.kind() == io::ErrorKind::NotADirectory => continue,
            listed => listed?,
        };
        let bases = files.iter().filter_map(|file| file.strip_suffix(".log")?.parse().ok());
        // A tiered log starts below its segments, at the offset in its local start file.
        let is_tiered = files.iter().any(|file| file == LOCAL_START_FILE);
        let stored = is_tiered.then(|| LocalStart::read(disk, &name).ok().flatten()).flatten();
        let first =
            bases.min().map(Offset).filter(|first| stored.is_none_or(|stored| stored.offset < *first));
        starts.extend(first.map(|first| ((topic.to_owned(), index), first)));
    }
    Ok(starts)
}

impl Checkpoints {
    /// Reads a directory's checkpoints. `boot` identifies the running kernel's page cache. `had_lock` is
    /// whether the directory had a lock file before this startup.
    ///
    /// # Errors
    /// A disk read fails, or a checkpoint is corrupt.
    pub(crate) fn read<D: Disk>(
        disk: &D,
        is_cache_untrusted: bool,
        boot: Uuid,
        had_lock: bool,
    ) -> Result<Checkpoints, StartError> {
        let is_copy = original::is_copy(disk, had_lock)?;
        if is_copy && !had_lock {
            original::mark_as_copy(disk)?;
        }
        let damaged = |file: &str| {
            let cost = match file {
                checkpoint::LOG_START_FILE => "records that were deleted on request may come back",
                checkpoint::RECOVERY_POINT_FILE => "all logs are scanned and truncated before any damage",
                _ => "records that were acknowledged before a sync may be missing unnoticed",
            };
            StartError::Refused(format!(
                "{file} is damaged. If other brokers have all partitions, start with an empty directory. \
                 Otherwise remove the file and {CLEAN_FILE}: {cost}"
            ))
        };
        let compared = |file: &str| {
            let bytes = read_file(disk, file).map_err(|e| StartError::disk(&format!("reading {file}"), e))?;
            let Some(bytes) = bytes else { return Ok(None) };
            let parsed = std::str::from_utf8(&bytes).ok().and_then(checkpoint::compare);
            parsed.map(Some).ok_or_else(|| damaged(file))
        };
        let offsets = |file: &str| compared(file).map(|found| found.map(|found| found.certain));
        let marker =
            |file: &str| read_file(disk, file).map_err(|e| StartError::disk(&format!("reading {file}"), e));
        let clean = is_clean(disk).map_err(|e| StartError::disk(&format!("reading {CLEAN_FILE}"), e))?;
        // A clean stop has synced everything.
        let unsynced = marker(UNSYNCED_FILE)?.filter(|_| !clean);
        let unsynced =
            unsynced.map(|bytes| Unsynced::from_file(&bytes).ok_or_else(|| damaged(UNSYNCED_FILE)));
        let unsynced = unsynced.transpose()?.unwrap_or_default();
        let found = compared(checkpoint::LOG_START_FILE)?;
        let has_lost_starts = found.is_none();
        let log_starts =
            log_starts(disk, found).map_err(|e| StartError::disk("listing the log directory", e))?;
        // Tolerate a missing or corrupt file, because replication re-establishes the high watermarks.
        let (high_watermarks, applied_metadata_offset) = match offsets(checkpoint::HIGH_WATERMARK_FILE) {
            Ok(Some(found)) => {
                let applied_metadata_offset =
                    found.get(&(METADATA_TOPIC.to_owned(), PartitionIndex(0))).copied();
                (found, applied_metadata_offset.unwrap_or(Offset(0)))
            }
            // Without the file no topic counts as deleted since the last stop.
            Ok(None) | Err(_) => (Offsets::new(), Offset(i64::MAX)),
        };
        let recovery_points = offsets(checkpoint::RECOVERY_POINT_FILE)?;
        // In a copy, the compacted offsets may be newer than the logs. Ignoring them only causes the logs to
        // be compacted again.
        let is_marked = recovery_points.is_some() && (clean || !is_copy);
        let compacted = offsets(checkpoint::COMPACTED_FILE).ok().flatten().filter(|_| is_marked);
        Ok(Checkpoints {
            recovery_points: recovery_points.unwrap_or_default(),
            states: log_states(disk)
                .map_err(|e| StartError::disk(&format!("reading {LOG_STATES_FILE}"), e))?,
            log_starts,
            high_watermarks,
            compacted: compacted.unwrap_or_default(),
            has_lost_starts,
            applied_metadata_offset,
            clean,
            is_copy: is_copy && !clean,
            is_clean_copy: is_copy && clean,
            last_mount: LastMount::read(disk, boot),
            was_used_elsewhere: false,
            away_since: None,
            is_cache_untrusted,
            suspects: unsynced.in_doubt(boot, is_cache_untrusted),
            unsynced,
        })
    }

    /// Returns the checkpointed state of a partition's log.
    pub(crate) fn known(&self, topic: &str, index: PartitionIndex) -> Known {
        let key = (topic.to_owned(), index);
        let of = |offsets: &Offsets| offsets.get(&key).copied().unwrap_or(Offset(0));
        Known {
            recovery_point: of(&self.recovery_points),
            log_start: of(&self.log_starts),
            clean: self.clean,
            cache_in_doubt: self.is_cache_untrusted,
        }
    }

    /// Whether the checkpoints show that the directory has held records of a partition with this name.
    pub(super) fn has_held(&self, topic: &str, index: PartitionIndex) -> bool {
        let key = (topic.to_owned(), index);
        [&self.recovery_points, &self.log_starts, &self.high_watermarks]
            .iter()
            .any(|file| file.contains_key(&key))
    }

    /// Reads the directory's journal. After a clean stop, any entries are left over from an earlier backup.
    ///
    /// # Errors
    /// The journal cannot be read.
    pub(crate) fn read_journal<D: Disk>(&self, disk: &D) -> io::Result<Recovered> {
        // Earlier builds of format version 6 hid these two files.
        for name in [MARKER_FILE, PENDING_LIST_FILE] {
            let hidden = format!(".ottla-{name}");
            if disk.open(&hidden, OpenMode::Existing).is_ok() {
                disk.rename(&hidden, name)?;
            }
        }
        let mut journal = Recovered::scan(disk, self.is_copy || self.clean, self.is_cache_untrusted)?;
        journal.remove(|_| self.clean);
        Ok(journal)
    }

    pub(crate) fn high_watermark(&self, topic: &str, index: PartitionIndex) -> Offset {
        self.high_watermarks.get(&(topic.to_owned(), index)).copied().unwrap_or(Offset(0))
    }

    /// Returns how far a log is compacted.
    pub(super) fn compacted_to(&self, topic: &str, index: PartitionIndex) -> Offset {
        self.compacted.get(&(topic.to_owned(), index)).copied().unwrap_or(Offset(0))
    }

    /// Drops the lines of partitions whose names belong to newer topics now.
    pub(super) fn forget(&mut self, partitions: &[(String, PartitionIndex)]) {
        let Checkpoints { recovery_points, log_starts, high_watermarks, compacted, .. } = self;
        for offsets in [recovery_points, log_starts, high_watermarks, compacted] {
            for partition in partitions {
                offsets.remove(partition);
            }
        }
    }

    pub(super) fn inherited(&self) -> Inherited {
        [
            (checkpoint::RECOVERY_POINT_FILE, self.recovery_points.clone()),
            (checkpoint::LOG_START_FILE, self.log_starts.clone()),
            (checkpoint::HIGH_WATERMARK_FILE, self.high_watermarks.clone()),
            (checkpoint::COMPACTED_FILE, self.compacted.clone()),
        ]
        .into()
    }

    pub(super) fn names(&self) -> BTreeSet<(String, PartitionIndex)> {
        let files = [&self.recovery_points, &self.log_starts, &self.high_watermarks, &self.compacted];
        files.into_iter().flat_map(Offsets::keys).cloned().collect_tree()
    }
}

/// Removes the clean shutdown marker. Call this before any write, which would invalidate the marker. `sync`
/// syncs the directory.
pub(crate) async fn remove_marker<D: Disk>(
    disk: &D,
    checkpoints: &Checkpoints,
    sync: impl Future<Output = io::Result<()>>,
) -> Result<(), StartError> {
    let remove = |file| match disk.remove(file) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
        _ => Ok(()),
    };
    let removed = remove(CLEAN_FILE);
    if checkpoints.clean {
        let removed = removed.and_then(|()| remove(UNSYNCED_FILE));
        removed.map_err(|e| StartError::disk("removing the clean shutdown marker", e))?;
        sync.await.map_err(|e| StartError::disk("syncing the log directory", e))?;
    }
    Ok(())
}
