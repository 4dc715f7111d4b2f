//! The state of the journal's two files. A *pass* is one use of a file, from its header to its retirement.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use ottla_core::{
    env::{Disk, Env},
    invariant,
    log::journal::{FILES, Format},
    types::{Mono, Offset, PartitionId},
};

use crate::{common::settings::JournalSettings, storage::partition::Partition};

/// How long small rounds keep using the journal after a round with many partitions. Syncing their segments
/// instead could mean waiting behind a checkpoint.
const WANTED_FOR: Duration = Duration::from_secs(1);
/// A journal file is limited to the volume's size divided by this number.
const VOLUME_PART: u64 = 64;
/// The maximum number of entries per pass. Recovery needs 32 bytes of memory for each.
const ENTRIES_MAX: usize = 1 << 20;

/// A journal file that this process has created.
#[derive(Clone)]
pub(super) struct JournalFile<F> {
    pub(super) handle: F,
    pub(super) len: u64,
}

/// The write position of a pass.
#[derive(Clone, Copy)]
pub(super) struct Cursor {
    /// The file's index in [`FILES`].
    pub(super) file: usize,
    pub(super) format: Format,
    pub(super) sequence: u64,
    pub(super) salt: u64,
    pub(super) position: u64,
    /// The pass ends once it has reached this size.
    pub(super) limit: u64,
}

pub(super) struct Pass<E: Env> {
    pub(super) cursor: Cursor,
    /// Set once the pass accepts no more records.
    pub(super) is_sealed: bool,
    /// The partitions that may have entries, each with the end offset of its last one.
    pub(super) covered: BTreeMap<PartitionId, (Arc<Partition<E>>, Offset)>,
    pub(super) entries: usize,
    /// The retirement's progress: the number of partitions whose segments are synced, and the last of them.
    pub(super) synced: (usize, Option<PartitionId>),
}

impl<E: Env> Pass<E> {
    /// The fraction of the size limit or entry limit that is used, whichever is higher. The pass is full
    /// at 1.
    pub(super) fn fill(&self) -> f64 {
        (self.cursor.position as f64 / self.cursor.limit.max(1) as f64)
            .max(self.entries as f64 / ENTRIES_MAX as f64)
    }
}

pub(super) struct Passes<E: Env> {
    /// `None` while the journal is turned off.
    pub(super) settings: Option<JournalSettings>,
    /// The format of the next pass.
    pub(super) format: Format,
    /// The marker file, once this process has made its name durable.
    pub(super) marker: Option<<E::Disk as Disk>::File>,
    /// Set once the files of earlier processes are gone.
    pub(super) is_open: bool,
    wanted_until: Mono,
    pub(super) files: [Option<JournalFile<<E::Disk as Disk>::File>>; FILES.len()],
    /// The passes that are not retired, oldest first. Only the last can be unsealed.
    pub(super) live: VecDeque<Pass<E>>,
    last_sequence: u64,
}

impl<E: Env> Passes<E> {
    pub(super) fn new() -> Passes<E> {
        Passes {
            settings: None,
            format: Format::Plain,
            marker: None,
            is_open: false,
            wanted_until: Mono(0),
            files: [None, None],
            live: VecDeque::new(),
            last_sequence: 0,
        }
    }

    /// Records the size of a round, and returns whether the round should use the journal.
    pub(super) fn is_wanted(&mut self, partitions: usize, now: Mono) -> bool {
        let Some(settings) = self.settings.filter(|_| self.is_open) else { return false };
        if settings.min_partitions <= partitions {
            self.wanted_until = now + WANTED_FOR;
        }
        now < self.wanted_until
    }

    /// Returns the active pass, starting one if necessary. Returns `None` if the journal is disabled or both
    /// files are awaiting retirement.
    pub(super) fn active(&mut self, env: &E, disk: &E::Disk) -> Option<&mut Pass<E>> {
        let settings = self.settings?;
        if self.live.back().is_none_or(|pass| pass.is_sealed) {
            let file =
                (0..FILES.len()).find(|file| self.live.iter().all(|pass| pass.cursor.file != *file))?;
            invariant!(
                self.live.iter().all(|pass| pass.is_sealed && pass.cursor.file != file),
                "JOURNAL-4: a new pass begins beside an open one, or in a file that is not retired"
            );
            let volume_bytes = disk.volume().ok().map(|volume| volume.total_bytes).filter(|bytes| 0 < *bytes);
            let limit = settings.file_bytes.min(volume_bytes.unwrap_or(u64::MAX) / VOLUME_PART);
            let limit = limit.min(disk.file_max_bytes() / 2);
            self.last_sequence += 1;
            let cursor = Cursor {
                file,
                format: self.format,
                sequence: self.last_sequence,
                salt: env.random_u64(),
                position: 0,
                limit,
            };
            self.live.push_back(Pass {
                cursor,
                is_sealed: false,
                covered: BTreeMap::new(),
                entries: 0,
                synced: (0, None),
            });
        }
        self.live.back_mut()
    }

    pub(super) fn unsealed(&self) -> Option<&Pass<E>> {
        self.live.back().filter(|pass| !pass.is_sealed)
    }

    pub(super) fn oldest_sealed(&self) -> Option<&Pass<E>> {
        self.live.front().filter(|pass| pass.is_sealed)
    }

    /// Ends the active pass, and returns whether any pass now waits for its retirement. The caller holds the
    /// writer's lock.
    pub(super) fn seal(&mut self) -> bool {
        self.live.back_mut().map(|pass| pass.is_sealed = true).is_some()
    }

    /// Whether a file may have entries of the partition.
    pub(super) fn covers(&self, partition: PartitionId) -> bool {
        self.live.iter().any(|pass| pass.covered.contains_key(&partition))
    }
}
