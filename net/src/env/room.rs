//! Room on the disk that records never take: a file that stands for what must be written all the same.

use crate::platform;
use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicI64, Ordering},
    },
    time::{Duration, Instant},
};

use ottla_base::{env::disk::Trouble, limits::DISK_RESERVED_BYTES};
use rustix::{
    fs::{StatVfs, statvfs},
    io::Errno,
};

/// The file whose room is given up once the disk is full.
const FILE: &str = ".ottla-reserve";
/// Part of a file system that is kept back at most.
const PART_MAX: u64 = 16;
/// The reserve shrinks by so many bytes, at least.
const STEP_BYTES: u64 = 32 * 1024;
/// The reserve grows again by a block at a time: partitions would take any rest.
const BLOCK_BYTES: u64 = 4 * 1024;
/// Part of the free room that is written before the file system is asked again: others write there too.
const UNASKED_PART: u64 = 8;
/// Bytes written before it is asked again, at most.
const UNASKED_MAX_BYTES: u64 = 64 * 1024 * 1024;
/// Free room that records leave beside the reserve: indexes and the file system's own blocks grow with them.
const SLACK_BYTES: u64 = 256 * 1024;
/// How long nothing is written after a write that a quota has refused.
const REFUSED: Duration = Duration::from_secs(30);
/// Free inodes that records leave, at most: a round of checkpoints makes as many files.
const SLACK_FILES: u64 = 192;
/// Free inodes that the files of partitions leave to votes, checkpoints and the metadata log.
const LAST_FILES: u64 = 16;
/// See [`Room::is_plentiful`].
const PLENTIFUL_FILES: u64 = 10_000;

/// Whether files can be made beside those that records need. A file system that counts no inodes makes them as it needs
/// them (btrfs).
fn has_files(system: &StatVfs) -> bool {
    system.f_files == 0 || SLACK_FILES.min(system.f_files / PART_MAX) < system.f_favail
}

/// For whom the reserve is given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    /// The files of partitions get half of it. Thousands of them would take all, and the node could neither vote nor free any.
    Partition,
    /// Votes, checkpoints and the metadata log get all of it.
    Node,
}

/// The size of a whole reserve.
fn whole_bytes(system: &StatVfs) -> u64 {
    DISK_RESERVED_BYTES.min(system.f_blocks * system.f_frsize / PART_MAX)
}

/// The free room of a disk, as far as it is known.
#[derive(Debug, Default)]
pub(super) struct Room {
    path: PathBuf,
    /// Bytes that may be written before the file system is asked again.
    unasked: AtomicI64,
    /// The reserve is known to be whole.
    is_whole: AtomicBool,
    /// Blocks and inodes were far from running out when the file system was last asked.
    is_plentiful: AtomicBool,
    /// The lock for making or giving up the reserve; and until when nothing fits, whatever the file system says.
    turn: Mutex<Option<Instant>>,
}

fn is_full(e: &io::Error) -> bool {
    Trouble::of(e) == Trouble::Full
}

impl Room {
    pub(super) fn new(root: &Path) -> Room {
        Room { path: root.join(FILE), ..Room::default() }
    }

    /// Whether so many more bytes of records fit, with the reserve whole beside them.
    pub(super) fn has(&self, bytes: u64) -> bool {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        let is_whole = self.is_whole.load(Ordering::Relaxed);
        if is_whole && bytes <= self.unasked.fetch_sub(bytes, Ordering::Relaxed) {
            return true;
        }
        self.ask(bytes as u64)
    }

    /// Whether any of the reserve's first quarter is left. The second is for the files that retention needs.
    pub(super) fn has_reserve(&self) -> bool {
        let (Ok(file), Ok(system)) = (fs::metadata(&self.path), statvfs(&self.path)) else { return false };
        // With free blocks, the cause is a quota or a lack of inodes.
        system.f_bavail.saturating_mul(system.f_frsize) < SLACK_BYTES
            && file.len() > whole_bytes(&system) / 4 * 3
    }

    /// Whether a new file is very likely to fit.
    pub(super) fn is_plentiful(&self) -> bool {
        self.is_plentiful.load(Ordering::Relaxed) && self.is_whole.load(Ordering::Relaxed)
    }

    /// A write of records found no room. Where the file system has some, a quota stands in the way: nobody can tell when that
    /// ends, so the next write tells.
    pub(super) fn was_refused(&self) {
        if self.ask(0) {
            *self.turn.lock().expect("no thread panics with the lock") = Some(Instant::now() + REFUSED);
            self.unasked.store(0, Ordering::Relaxed);
        }
    }

    /// Asks the file system, and makes the reserve if it is not there.
    fn ask(&self, bytes: u64) -> bool {
        let turn = self.turn.lock().expect("no thread panics with the lock");
        if turn.is_some_and(|until| Instant::now() < until) {
            return false;
        }
        let Some(root) = self.path.parent() else { return true };
        // Where nobody can tell how much there is, the write tells.
        let Ok(system) = statvfs(root) else { return true };
        // A file system without a size tells no end (ramfs).
        if system.f_blocks == 0 {
            return true;
        }
        let was_whole = self.is_whole.load(Ordering::Relaxed);
        if !was_whole {
            match self.make(whole_bytes(&system)) {
                Err(e) if is_full(&e) => return false,
                // A file system that cannot promise room has none to keep back.
                _ => self.is_whole.store(true, Ordering::Relaxed),
            }
        }
        let Ok(now) = (if was_whole { Ok(system) } else { statvfs(root) }) else { return true };
        let free = (now.f_bavail * now.f_frsize).checked_sub(bytes.saturating_add(SLACK_BYTES));
        let has_many_files = now.f_files == 0 || PLENTIFUL_FILES < now.f_favail;
        self.is_plentiful.store(has_many_files && Some(UNASKED_MAX_BYTES) < free, Ordering::Relaxed);
        let Some(left) = free.filter(|_| has_files(&now)) else {
            self.unasked.store(0, Ordering::Relaxed);
            return false;
        };
        let unasked = (left / UNASKED_PART).min(UNASKED_MAX_BYTES);
        self.unasked.store(unasked as i64, Ordering::Relaxed);
        true
    }

    fn make(&self, bytes: u64) -> io::Result<()> {
        let file = fs::OpenOptions::new().write(true).create(true).truncate(false).open(&self.path)?;
        // A copy of the file may be sparse.
        let held = file.metadata().map(|found| found.len().min(found.blocks() * 512))?;
        if held == bytes && file.metadata()?.len() == bytes {
            return Ok(());
        }
        let grow = |from, by| platform::allocate(&file, from, by);
        if grow(0, bytes).is_err() {
            // The room that there is goes back to the reserve, before partitions take it.
            for from in (held..bytes).step_by(BLOCK_BYTES as usize) {
                grow(from, BLOCK_BYTES.min(bytes - from))?;
            }
        }
        file.set_len(bytes)
    }

    /// Refuses a new file or directory of a partition while the last inodes are left. A node without them can neither vote nor
    /// start, so that nobody could delete the topic that has taken them.
    pub(super) fn spare_inode(&self, path: &Path) -> io::Result<()> {
        let system = self.path.parent().and_then(|root| statvfs(root).ok());
        // Partitions that exist need further files before retention can free any.
        let grows =
            path.extension().is_some_and(|ending| ending == "log") || path.parent() == self.path.parent();
        let left = if grows { 2 * LAST_FILES } else { LAST_FILES };
        // XFS and ZFS count their free inodes by their free blocks: the reserve helps against a lack of those.
        let has_blocks = |system: &StatVfs| SLACK_BYTES <= system.f_bavail.saturating_mul(system.f_frsize);
        let is_short =
            system.filter(has_blocks).is_some_and(|system| system.f_files != 0 && system.f_favail <= left);
        if is_short && !path.exists() { Err(Errno::NOSPC.into()) } else { Ok(()) }
    }

    /// Does what must be done though the disk may be full: as much of the reserve is given up as it needs and may claim.
    pub(super) fn give<T>(&self, claim: Claim, work: impl Fn() -> io::Result<T>) -> io::Result<T> {
        if claim == Claim::Partition && !self.is_whole.load(Ordering::Relaxed) {
            self.regain_half();
        }
        let mut bytes = STEP_BYTES;
        loop {
            match work() {
                Err(e) if is_full(&e) && bytes <= 2 * DISK_RESERVED_BYTES && self.give_up(claim, bytes) => {
                    bytes *= 2
                }
                result => return result,
            }
        }
    }

    /// Takes back what the node has given up of its half and does not use.
    fn regain_half(&self) {
        let _turn = self.turn.lock().expect("no thread panics with the lock");
        let (Ok(file), Ok(system)) = (fs::metadata(&self.path), statvfs(&self.path)) else { return };
        let half = whole_bytes(&system) / 2;
        if file.len() < half {
            // As much as there is.
            let _ = self.make(half);
        }
    }

    /// Gives up some bytes of the reserve; says whether there were any. With the last of them goes an inode, for a file that takes
    /// the place of another.
    fn give_up(&self, claim: Claim, bytes: u64) -> bool {
        let _turn = self.turn.lock().expect("no thread panics with the lock");
        self.is_whole.store(false, Ordering::Relaxed);
        let Ok(size) = fs::metadata(&self.path).map(|file| file.len()) else { return false };
        let shrink = |to| fs::OpenOptions::new().write(true).open(&self.path)?.set_len(to);
        match claim {
            Claim::Node => {
                bytes < size && shrink(size - bytes).is_ok() || fs::remove_file(&self.path).is_ok()
            }
            Claim::Partition => {
                let kept = statvfs(&self.path).map_or(size, |system| whole_bytes(&system) / 2);
                kept < size && shrink(size.saturating_sub(bytes).max(kept)).is_ok()
            }
        }
    }
}
