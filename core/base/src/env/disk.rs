//! Disks: what they promise, and how they are asked.
//!
//! # The durability contract
//! - A *process crash* keeps every completed write and every change of a directory.
//! - *Power loss* keeps what [`Disk::sync`] confirmed: the contents and length of the files it was given,
//!   and the entries of the directories it was given. Anything else may be there, be absent, or be torn
//!   at a sector. Names and contents are separate: a synced file in a directory that was never synced may
//!   be gone.
//! - A write is ordered by the call of [`Disk::submit`], and may complete later. Reads stop at completed
//!   writes. A sync covers the writes that were submitted before it was called, and fails if one of them
//!   failed.
//! - A failed sync is final for the disk: the pages may have been dropped and marked clean, so a second
//!   sync that succeeds would prove nothing. Every later sync of the process fails too.
//! - Syncs are done in the order of their calls, except for [`Disk::sync_apart`].
//! - A directory that is gone when its sync is due has no entries to keep: that is no failure. The disk's own directory
//!   is one.
//! - An error that says that the process has no descriptor or thread left ([`Trouble::Exhausted`]) is no failed sync.
//! - Some room is kept back. Records are written only while [`Disk::has_room`] says so; what must be written all the
//!   same (votes, checkpoints, the metadata log) may use the rest.
//!
//! Calls that change names, and reads, are plain calls: they work on the kernel's cache. Only what waits
//! for the medium, or may be made to wait by it, returns a ticket. Data that may not be cached is probed with
//! [`File::try_read_at`], and read in [`Disk::run_blocking`].

use std::{future::Future, io};

use bytes::Bytes;

use crate::types::Timestamp;

/// Longest name of a file or directory.
pub const NAME_LENGTH_MAX_BYTES: usize = 255;

/// How a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// The file must exist.
    Existing,
    /// The file is created if it does not exist.
    Create,
    /// The file is created, or emptied.
    Truncate,
}

/// A range of a file, kept readable even if the file is removed.
pub trait Region: Clone + Send + Sync + 'static {
    /// Returns the range's length in bytes.
    fn len(&self) -> u64;

    /// Whether it holds nothing.
    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns a copy of the range's bytes.
    ///
    /// # Errors
    /// The disk cannot read them.
    fn read(&self) -> io::Result<Bytes>;

    /// Fills `buf`, which must not be longer than the range, from its start. Returns the rest of the range.
    ///
    /// # Errors
    /// The disk cannot read the bytes.
    fn read_front(&self, buf: &mut [u8]) -> io::Result<super::Chunk<Self>> {
        let mut bytes = self.read()?;
        buf.copy_from_slice(&bytes.split_to(buf.len()));
        Ok(super::Chunk::Bytes(bytes))
    }
}

/// An open file.
pub trait File: Clone + Send + Sync + 'static {
    /// A range of the file, as the network sends it.
    type Region: Region;

    /// Returns the file's length in bytes.
    ///
    /// # Errors
    /// The disk cannot tell.
    fn len(&self) -> io::Result<u64>;

    /// Whether it holds nothing.
    ///
    /// # Errors
    /// The disk cannot tell.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    /// Cuts it, or extends it with zeros.
    ///
    /// # Errors
    /// The disk refuses.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Fills `buf` from position `at`; returns fewer bytes only at the end of the file.
    ///
    /// # Errors
    /// The disk cannot read.
    fn read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize>;

    /// When it was last written to, by the wall clock of that time; `None` where the disk does not note that.
    ///
    /// # Errors
    /// The disk cannot tell.
    fn modified(&self) -> io::Result<Option<Timestamp>> {
        Ok(None)
    }

    /// Whether zeros stand where its first bytes were: another program has emptied it, and it was written to since.
    fn begins_with_hole(&self) -> bool {
        false
    }

    /// Keeps room on the disk for the file's bytes up to position `until`, whatever others write. Its length stays. Says
    /// whether the disk could; where it cannot, a write finds out whether there is room.
    fn reserve(&self, _until: u64) -> bool {
        true
    }

    /// A range of it.
    fn region(&self, at: u64, len: u64) -> Self::Region;

    /// When the file was made, in nanoseconds since 1970: no copy of it has the same. `None` where the disk keeps no such
    /// time.
    fn made_at(&self) -> Option<u64> {
        None
    }

    /// Says that a range will be read soon: a disk may fetch it in one piece meanwhile.
    fn prefetch(&self, at: u64, len: u64) {
        let _ = (at, len);
    }

    /// Fills `buf` if that needs no wait for the medium, and says whether it did.
    fn read_cached(&self, at: u64, buf: &mut [u8]) -> bool {
        let _ = (at, buf);
        false
    }

    /// Reads from the page cache only, and returns how many bytes it had from position `at` on.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if the first byte is not cached. Any other error means that the disk cannot tell.
    fn try_read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        let _ = (at, buf);
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Writes the file to the medium, so that a later sync has little to do. The call holds its thread, but no sync of
    /// another file. Only [`Disk::sync`] promises durability.
    ///
    /// # Errors
    /// The medium refuses. The file must be given up: no later sync reports the failure again.
    fn write_back(&self) -> io::Result<()> {
        Ok(())
    }

    /// Starts to write a range to the device without waiting for it, so that dirty pages do not pile up. Promises nothing.
    fn start_writeback(&self, at: u64, len: u64) {
        let _ = (at, len);
    }

    /// Tells a simulation's checkers about bytes that the node holds in memory, to write them at position `at` later.
    #[doc(hidden)]
    fn note_buffered(&self, at: u64, slices: &[Bytes]) {
        let _ = (at, slices);
    }

    /// Makes reads go to the medium, but for what still waits to be written to it. After a failed sync the
    /// cache may show bytes that the medium never got and that no later sync will write.
    fn forget_clean(&self);
}

/// Where a disk's directory lies, and the room of its file system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Volume {
    /// The directory's absolute path.
    pub path: String,
    /// Bytes in all.
    pub total_bytes: u64,
    /// Bytes that can still be written.
    pub free_bytes: u64,
}

/// A directory of files; paths are relative to it and use `/`.
pub trait Disk: Clone + Send + Sync + 'static {
    /// A range of a file.
    type Region: Region;
    /// An open file.
    type File: File<Region = Self::Region>;
    /// Resolves when a write is complete, or a sync durable.
    type Ticket: Future<Output = io::Result<()>> + Send + Unpin + 'static;

    /// Makes the disk's directory if there is none, and makes sure that only one process uses it, until that process
    /// ends. Nothing is written before.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if another holds it.
    fn lock(&self, path: &str) -> io::Result<()>;

    /// Checks that the disk's path still leads to the directory that was locked. A sync and every change of a name check
    /// that too.
    ///
    /// # Errors
    /// [`io::ErrorKind::NotFound`]: the directory was deleted, replaced or unmounted.
    fn check(&self) -> io::Result<()>;

    /// Opens a file.
    ///
    /// # Errors
    /// The file does not exist, or the disk refuses.
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Self::File>;

    /// Runs `first`, which may use the same directory, and creates an empty file. A disk may do both on another thread. Writes and
    /// syncs then queue behind that, and other calls on the directory wait for it.
    ///
    /// # Errors
    /// Either step fails. If it was deferred, each write to the file returns its error instead.
    #[doc(hidden)]
    fn create_later(
        &self,
        path: &str,
        first: impl FnOnce(&Self) -> io::Result<()> + Send + 'static,
    ) -> io::Result<Self::File> {
        first(self)?;
        self.open(path, OpenMode::Truncate)
    }

    /// Opens an existing file for [`File::try_read_at`], unless the lookup of its name would wait for the device.
    ///
    /// # Errors
    /// Fails like [`File::try_read_at`].
    fn try_open(&self, path: &str) -> io::Result<Self::File> {
        let _ = path;
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Runs `work`, which may wait for this disk, on a thread that serves no connections. Once begun, it runs to its end even
    /// if the future is dropped.
    fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> + Send {
        async move { work() }
    }

    /// Makes a directory; one that exists is fine.
    ///
    /// # Errors
    /// The disk refuses.
    fn create_dir(&self, path: &str) -> io::Result<()>;

    /// Names in a directory, sorted; `""` is the disk's own.
    ///
    /// # Errors
    /// The directory does not exist, or the disk refuses.
    fn list(&self, path: &str) -> io::Result<Vec<String>>;

    /// Gives a file or directory another name, replacing a file of that name.
    ///
    /// # Errors
    /// The file or directory does not exist, or the disk refuses.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file, or a directory with all that it holds.
    ///
    /// # Errors
    /// The file or directory does not exist, or the disk refuses.
    fn remove(&self, path: &str) -> io::Result<()>;

    /// The same for what may be large: the core that asks does other work meanwhile.
    ///
    /// # Errors
    /// As [`Disk::remove`].
    fn remove_beside(&self, path: &str) -> impl Future<Output = io::Result<()>> + Send {
        std::future::ready(self.remove(path))
    }

    /// Writes `slices` one after the other from position `at`, and leaves the list empty.
    ///
    /// The order of calls is the order of writes. The ticket resolves when readers see the bytes.
    fn submit(&self, file: &Self::File, at: u64, slices: &mut Vec<Bytes>) -> Self::Ticket;

    /// Whether there is room for so many more bytes of records.
    fn has_room(&self, bytes: u64) -> bool;

    /// Whether a small write can take space that was set aside, although [`Disk::has_room`] finds none.
    #[doc(hidden)]
    fn has_reserve(&self) -> bool {
        false
    }

    /// The time since any single file was synced, if that is known. A sync of many files may be slow and still progress.
    #[doc(hidden)]
    fn since_last_sync(&self) -> Option<std::time::Duration> {
        None
    }

    /// Records found no room where [`Disk::has_room`] said that there is some: a quota may stand in the way.
    fn was_refused(&self) {}

    /// Lets the syncs of producers pass between two steps of work in the background. The call holds its thread, for at most
    /// twice as long as the steps took.
    fn give_way(&self) {}

    /// The largest size that a file may have.
    fn file_max_bytes(&self) -> u64 {
        u64::MAX
    }

    /// Where the directory lies, and the room there.
    ///
    /// # Errors
    /// The disk cannot tell.
    fn volume(&self) -> io::Result<Volume>;

    /// A number that changes when the file system is mounted anew, which empties its page cache; 0 if the disk cannot tell.
    fn mount_id(&self) -> u64 {
        0
    }

    /// Whether `path` still leads to an open file, and that has at least `bytes`. What is written to a file that another program
    /// has removed, replaced or emptied is lost.
    fn holds(&self, _path: &str, _file: &Self::File, _bytes: u64) -> bool {
        true
    }

    /// Makes durable what other programs have written into the directory, and blocks meanwhile. Nobody else writes to a disk
    /// that is simulated.
    ///
    /// # Errors
    /// The sync fails.
    fn sync_foreign(&self) -> io::Result<()> {
        Ok(())
    }

    /// Tries to make all changes in the directory durable at once, and blocks meanwhile. Returns whether they are.
    #[doc(hidden)]
    fn try_sync_all(&self) -> bool {
        false
    }

    /// Makes durable what was submitted to `files` before this call, and the entries of `dirs`.
    fn sync(&self, files: &[Self::File], dirs: &[&str]) -> Self::Ticket;

    /// Syncs one file without waiting for earlier syncs, which it may overtake. No other sync of the file may be in progress.
    fn sync_apart(&self, file: &Self::File) -> Self::Ticket {
        self.sync(std::slice::from_ref(file), &[])
    }
}

/// The trouble with a disk, as an error shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// The process or the machine has no descriptor or memory left: the same call succeeds later.
    Exhausted,
    /// The file system has no room left: reads and removals still work.
    Full,
    /// The disk returns other data than were written: one copy is damaged, and the rest may be sound.
    Damaged,
    /// The file system does not give such a name, or no more names in one directory: nothing else is concerned.
    Refused,
    /// The disk itself fails.
    Failing,
}

impl Trouble {
    /// Whether a path may not be used as a file. Only an operator can change that, and other files are not concerned.
    pub fn is_forbidden(error: &io::Error) -> bool {
        matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::IsADirectory)
    }

    /// Sorts an error by its cause.
    pub fn of(error: &io::Error) -> Trouble {
        // ENFILE and EMFILE have no kind of their own (open(2)).
        const NO_DESCRIPTORS: [i32; 2] = [23, 24];
        match error.kind() {
            _ if error.raw_os_error().is_some_and(|code| NO_DESCRIPTORS.contains(&code)) => {
                Trouble::Exhausted
            }
            io::ErrorKind::OutOfMemory => Trouble::Exhausted,
            // A limit on the size of files (setrlimit(2), `RLIMIT_FSIZE`) is a lack of room, too.
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge => {
                Trouble::Full
            }
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => Trouble::Damaged,
            io::ErrorKind::InvalidFilename | io::ErrorKind::TooManyLinks => Trouble::Refused,
            // A file or a mount point has the name.
            io::ErrorKind::NotADirectory | io::ErrorKind::ResourceBusy => Trouble::Refused,
            _ => Trouble::Failing,
        }
    }
}

/// Whether there is such a directory. One that cannot be listed is no missing one.
///
/// # Errors
/// The disk cannot tell.
pub fn is_dir<D: Disk>(disk: &D, path: &str) -> io::Result<bool> {
    match disk.list(path) {
        Ok(_) => Ok(true),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(e) => Err(e),
    }
}

/// Begins a write whose end nobody waits for: the next sync of the file covers it.
///
/// # Errors
/// The disk refuses it at once.
pub fn begin_write<D: Disk>(disk: &D, file: &D::File, at: u64, contents: Bytes) -> io::Result<()> {
    super::ready(&mut disk.submit(file, at, &mut vec![contents])).unwrap_or(Ok(()))
}

/// Reads a whole file; `None` if it does not exist.
///
/// # Errors
/// The disk cannot read it.
pub fn read_file<D: Disk>(disk: &D, path: &str) -> io::Result<Option<Vec<u8>>> {
    let file = match disk.open(path, OpenMode::Existing) {
        Ok(file) => file,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(e),
    };
    let mut contents = vec![0; file.len()? as usize];
    let read = file.read_at(0, &mut contents)?;
    contents.truncate(read);
    Ok(Some(contents))
}

/// Replaces a file so that, whatever happens, either its old or its new contents are found: writes beside
/// it, syncs, renames, syncs the directory (rename(2) is atomic, and durable once the directory is).
///
/// # Errors
/// The disk refuses a step.
pub async fn replace_file<D: Disk>(disk: &D, path: &str, contents: Bytes) -> io::Result<()> {
    let file = disk.open(&format!("{path}.tmp"), OpenMode::Truncate)?;
    disk.submit(&file, 0, &mut vec![contents]).await?;
    finish_replacement(disk, path, file).await
}

/// The last steps of [`replace_file`], for a `file` that was written under `path` with the ending `.tmp`.
///
/// # Errors
/// The disk refuses a step.
pub async fn finish_replacement<D: Disk>(disk: &D, path: &str, file: D::File) -> io::Result<()> {
    disk.sync(std::slice::from_ref(&file), &[]).await?;
    disk.rename(&format!("{path}.tmp"), path)?;
    disk.sync(&[], &[parent(path)]).await
}

/// The directory that a path lies in.
pub fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(dir, _)| dir)
}

/// Refuses a path with a name that no file system of Linux takes: they end at 255 bytes (limits.h(0p), NAME_MAX).
///
/// # Errors
/// [`io::ErrorKind::InvalidFilename`], as open(2) has it with ENAMETOOLONG.
pub fn check_names(path: &str) -> io::Result<()> {
    let is_too_long = |name: &str| NAME_LENGTH_MAX_BYTES < name.len();
    if path.split('/').any(is_too_long) { Err(io::ErrorKind::InvalidFilename.into()) } else { Ok(()) }
}
