//! Real files. Writes are made where they are called: the page cache takes them in less time than a
//! thread takes to wake. Syncs go to one flusher thread per directory, which merges those that wait. A second thread takes
//! those that must not wait for them. An isolated disk also has a thread for the writes to its segments.

use std::{
    fs, io,
    num::NonZeroU64,
    os::{
        fd::AsFd,
        unix::fs::{FileExt, OpenOptionsExt},
    },
    path::{Path, PathBuf},
    pin::Pin,
    sync::{Arc, OnceLock, mpsc},
    task::{Context, Poll},
    time::UNIX_EPOCH,
};

use bytes::Bytes;
use ottla_base::{
    env::{
        Chunk, Disk, File, OpenMode, Region,
        disk::{Volume, parent},
    },
    types::{METADATA_TOPIC, Timestamp},
};
use rustix::{
    fs::{FallocateFlags, OFlags},
    io::{Errno, ReadWriteFlags},
    process::{Resource, getrlimit},
};
use tokio::sync::{Semaphore, oneshot};

use super::{
    descriptors::{Reserve, is_exhausted},
    home::Home,
    removal::Remover,
    room::{Claim, Room},
    syncer::{SyncRequest, Syncer},
    turns::Turns,
    writer::Writer,
};

/// Slices in one system call.
const SLICES_MAX: usize = 64;
const PAGE_BYTES: u64 = 4096;
/// The threads that may wait for reads of one disk.
const READERS_MAX: usize = 16;

/// An open file.
#[derive(Clone, Debug)]
pub struct TokioFile(Arc<fs::File>, Claim, Kind);

/// Whether an isolated disk's writer thread writes to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Segment,
    Other,
}

/// A range of a file, which stays open with it.
#[derive(Clone, Debug)]
pub struct TokioRegion {
    pub(super) file: Arc<fs::File>,
    pub(super) at: u64,
    pub(super) len: u64,
}

impl Region for TokioRegion {
    fn read_front(&self, buf: &mut [u8]) -> io::Result<Chunk<TokioRegion>> {
        self.file.read_exact_at(buf, self.at)?;
        let count = buf.len() as u64;
        Ok(Chunk::Region(TokioRegion { at: self.at + count, len: self.len - count, ..self.clone() }))
    }

    fn len(&self) -> u64 {
        self.len
    }

    fn read(&self) -> io::Result<Bytes> {
        let mut bytes = vec![0; self.len as usize];
        self.file.read_exact_at(&mut bytes, self.at)?;
        Ok(bytes.into())
    }
}

impl File for TokioFile {
    type Region = TokioRegion;

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        let mut read = 0;
        while read < buf.len() {
            match self.0.read_at(&mut buf[read..], at + read as u64) {
                Ok(0) => break,
                Ok(n) => read += n,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(e),
            }
        }
        Ok(read)
    }

    fn modified(&self) -> io::Result<Option<Timestamp>> {
        // One before 1970 comes from a clock that was not set.
        let since = self.0.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        Ok(Some(Timestamp(since.as_millis() as i64)))
    }

    fn begins_with_hole(&self) -> bool {
        let mut first = [0; 16];
        self.0.read_exact_at(&mut first, 0).is_ok() && first == [0; 16]
    }

    fn reserve(&self, until: u64) -> bool {
        let reserve = || rustix::fs::fallocate(&self.0, FallocateFlags::KEEP_SIZE, 0, until);
        rustix::io::retry_on_intr(reserve).is_ok()
    }

    fn region(&self, at: u64, len: u64) -> TokioRegion {
        TokioRegion { file: self.0.clone(), at, len }
    }

    fn made_at(&self) -> Option<u64> {
        let made = self.0.metadata().ok()?.created().ok()?;
        Some(made.duration_since(std::time::UNIX_EPOCH).ok()?.as_nanos() as u64)
    }

    fn prefetch(&self, at: u64, len: u64) {
        // Without it the range is read as it is needed.
        let _ = rustix::fs::fadvise(&self.0, at, NonZeroU64::new(len), rustix::fs::Advice::WillNeed);
    }

    fn read_cached(&self, at: u64, buf: &mut [u8]) -> bool {
        let wanted = buf.len();
        rustix::io::preadv2(&self.0, &mut [io::IoSliceMut::new(buf)], at, ReadWriteFlags::NOWAIT)
            == Ok(wanted)
    }

    fn try_read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        Ok(rustix::io::preadv2(&self.0, &mut [io::IoSliceMut::new(buf)], at, ReadWriteFlags::NOWAIT)?)
    }

    fn write_back(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn start_writeback(&self, at: u64, len: u64) {
        // This advice starts the writeback of dirty pages, and they stay cached because it does not wait for them. The last page
        // is left out: the next append changes it, and on some devices would have to wait for its write.
        if let Some(len) = NonZeroU64::new(((at + len) / PAGE_BYTES * PAGE_BYTES).saturating_sub(at)) {
            let _ = rustix::fs::fadvise(&self.0, at, Some(len), rustix::fs::Advice::DontNeed);
        }
    }

    fn forget_clean(&self) {
        // Where the file system cannot, the cache is all there is.
        let _ = rustix::fs::fadvise(&self.0, 0, None, rustix::fs::Advice::DontNeed);
    }
}

/// A write or a sync.
#[derive(Debug)]
pub enum TokioTicket {
    /// The write or the sync is complete; its result is taken once.
    Done(Option<io::Result<()>>),
    /// Another thread has it.
    Waiting(oneshot::Receiver<io::Result<()>>),
}

impl Future for TokioTicket {
    type Output = io::Result<()>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            TokioTicket::Done(result) => Poll::Ready(result.take().unwrap_or(Ok(()))),
            TokioTicket::Waiting(answer) => {
                let gone = |_| Err(io::Error::other("the flusher has stopped"));
                Pin::new(answer).poll(cx).map(|result| result.unwrap_or_else(gone))
            }
        }
    }
}

/// A directory with its flusher.
#[derive(Clone, Debug)]
pub struct TokioDisk {
    root: Arc<Path>,
    flusher: mpsc::Sender<SyncRequest>,
    /// The thread for [`Disk::sync_apart`], which is started on demand.
    apart: Arc<OnceLock<mpsc::Sender<SyncRequest>>>,
    syncer: Syncer,
    home: Home,
    reserve: Reserve,
    room: Arc<Room>,
    remover: Remover,
    turns: Arc<Turns>,
    /// Limits the threads of [`Disk::run_blocking`], so that a disk that hangs leaves some for the others.
    readers: Arc<Semaphore>,
    file_max_bytes: u64,
    /// Only an isolated disk has one.
    writer: Option<Writer>,
}

// Programs may rely on these. The locks inside lack them, but a caller's panic cannot leave their contents half changed.
impl std::panic::UnwindSafe for TokioDisk {}
impl std::panic::RefUnwindSafe for TokioDisk {}

impl TokioDisk {
    /// Opens `dir`, which need not exist: [`Disk::lock`] makes it.
    ///
    /// # Errors
    /// The working directory is gone, or there is no thread left.
    pub(super) fn open(dir: &str, reserve: Reserve) -> io::Result<TokioDisk> {
        let root: Arc<Path> = std::path::absolute(dir)?.into();
        let home = Home::new(root.clone());
        let turns = Arc::new(Turns::new());
        let syncer = Syncer {
            root: root.clone(),
            reserve: reserve.clone(),
            home: home.clone(),
            turns: turns.clone(),
            failed: Arc::default(),
        };
        let no_thread = |e: io::Error| {
            io::Error::new(e.kind(), format!("cannot start a thread (ulimit -u, TasksMax): {e}"))
        };
        let flusher = syncer.spawn("ottla-flusher").map_err(no_thread)?;
        let room = Arc::new(Room::new(&root));
        let file_max_bytes = getrlimit(Resource::Fsize).current.unwrap_or(u64::MAX);
        Ok(TokioDisk {
            root,
            flusher,
            apart: Arc::default(),
            syncer,
            home,
            reserve,
            room,
            remover: Remover::default(),
            turns,
            readers: Arc::new(Semaphore::new(READERS_MAX)),
            file_max_bytes,
            writer: None,
        })
    }

    /// Makes it an isolated disk.
    pub(super) fn with_writer(self) -> io::Result<TokioDisk> {
        Ok(TokioDisk { writer: Some(Writer::spawn()?), ..self })
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.join(path)
    }

    fn request_sync(
        &self,
        thread: &mpsc::Sender<SyncRequest>,
        files: &[TokioFile],
        dirs: &[&str],
    ) -> TokioTicket {
        let (answer, waiting) = oneshot::channel();
        let files = files.iter().map(|f| f.0.clone()).collect();
        let dirs = dirs.iter().map(|dir| self.path(dir)).collect();
        let request = SyncRequest { files, dirs, answer };
        // A request that is dropped fails its ticket.
        match &self.writer {
            Some(writer) => {
                let thread = thread.clone();
                writer.run(move || drop(thread.send(request)));
            }
            None => drop(thread.send(request)),
        }
        TokioTicket::Waiting(waiting)
    }
}

/// Gives the files of a directory to a new one, in the order of their names: what says whose a partition's directory is comes
/// last.
fn move_files(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    let entries = fs::read_dir(from)?.map(|entry| entry.map(|entry| entry.file_name()));
    let mut names = entries.collect::<io::Result<Vec<_>>>()?;
    names.sort_unstable();
    names.iter().try_for_each(|name| fs::rename(from.join(name), to.join(name)))?;
    fs::remove_dir(from)
}

/// Names a path that is a link or a directory. Like a lack of permission, that concerns this file and not the disk.
fn no_file(path: &Path, e: io::Error) -> io::Error {
    let (kind, what) = match Errno::from_io_error(&e) {
        Some(Errno::LOOP) => (
            io::ErrorKind::PermissionDenied,
            "a symbolic link, which is allowed only for a partition directory",
        ),
        Some(Errno::ISDIR) => (io::ErrorKind::IsADirectory, "a directory"),
        _ => return e,
    };
    io::Error::new(kind, format!("{} is {what}: replace it with a regular file", path.display()))
}

/// Whether a directory is that of a topic's partition: neither the log directory itself, nor the metadata log.
fn is_partition(dir: &str) -> bool {
    !dir.is_empty() && dir.strip_suffix("-0") != Some(METADATA_TOPIC)
}

/// The claim of a directory's files to the reserve.
fn claim_of(dir: &str) -> Claim {
    if is_partition(dir) { Claim::Partition } else { Claim::Node }
}

impl Disk for TokioDisk {
    type Region = TokioRegion;
    type File = TokioFile;
    type Ticket = TokioTicket;

    fn lock(&self, path: &str) -> io::Result<()> {
        self.home.lock(path)
    }

    fn check(&self) -> io::Result<()> {
        self.home.check()
    }

    fn open(&self, path: &str, mode: OpenMode) -> io::Result<TokioFile> {
        if mode != OpenMode::Existing {
            self.home.check()?;
            if is_partition(parent(path)) {
                self.room.spare_inode(&self.path(path))?;
            }
        }
        let mut options = fs::OpenOptions::new();
        options
            .read(true)
            .write(true)
            .create(mode != OpenMode::Existing)
            .truncate(mode == OpenMode::Truncate);
        // A link in a log directory is none of ours.
        options.custom_flags(OFlags::NOFOLLOW.bits() as i32);
        let kind = if path.ends_with(".log") { Kind::Segment } else { Kind::Other };
        let (claim, path) = (claim_of(parent(path)), self.path(path));
        let open = || self.reserve.open(|| options.open(&path));
        self.room
            .give(claim, open)
            .map(|file| TokioFile(Arc::new(file), claim, kind))
            .map_err(|e| no_file(&path, e))
    }

    fn try_open(&self, path: &str) -> io::Result<TokioFile> {
        Ok(TokioFile(Arc::new(self.home.open_cached(path)?), claim_of(parent(path)), Kind::Other))
    }

    async fn run_blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let turn = self.readers.clone().acquire_owned().await;
        let work = move || {
            let _turn = turn;
            work()
        };
        match tokio::task::spawn_blocking(work).await.map_err(|e| e.try_into_panic()) {
            Ok(result) => result,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down, and is about to drop this task.
            Err(Err(_)) => std::future::pending().await,
        }
    }

    fn create_dir(&self, path: &str) -> io::Result<()> {
        self.home.check()?;
        if is_partition(path) {
            self.room.spare_inode(&self.path(path))?;
        }
        match self.room.give(claim_of(path), || fs::create_dir(self.path(path))) {
            Err(e) if e.kind() != io::ErrorKind::AlreadyExists => Err(e),
            _ => Ok(()),
        }
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        let read = || fs::read_dir(self.path(path));
        let entries = match read() {
            Err(e) if is_exhausted(&e) => {
                self.reserve.take();
                read()?
            }
            entries => entries?,
        };
        let mut names = entries
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect::<io::Result<Vec<String>>>()?;
        names.sort();
        Ok(names)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.home.check()?;
        let (from, to) = (self.path(from), self.path(to));
        // A rename that fails within a sync ends the process.
        let rename = || self.room.give(Claim::Node, || fs::rename(&from, &to));
        match self.remover.unlink_by(&to, rename) {
            // An overlay, as containers have it, leaves the directories of its image where they are.
            Err(e) if e.kind() == io::ErrorKind::CrossesDevices && from.is_dir() => move_files(&from, &to),
            renamed => renamed,
        }
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.home.check()?;
        self.remover.remove_now(&self.path(path))
    }

    async fn remove_beside(&self, path: &str) -> io::Result<()> {
        self.home.check()?;
        let removed = self.remover.remove_beside(self.path(path));
        removed.await.unwrap_or_else(|_| Err(io::Error::other("the file deletion thread has exited")))
    }

    fn submit(&self, file: &TokioFile, at: u64, slices: &mut Vec<Bytes>) -> TokioTicket {
        if let Some(writer) = self.writer.as_ref().filter(|_| file.2 == Kind::Segment) {
            let ((answer, waiting), room) = (oneshot::channel(), self.room.clone());
            let (file, slices) = (file.clone(), std::mem::take(slices));
            writer.run(move || drop(answer.send(room.give(file.1, || write_all(&file.0, at, &slices)))));
            return TokioTicket::Waiting(waiting);
        }
        // Bytes that were written before the disk was full are written again.
        let result = self.room.give(file.1, || write_all(&file.0, at, slices));
        slices.clear();
        TokioTicket::Done(Some(result))
    }

    fn has_room(&self, bytes: u64) -> bool {
        self.room.has(bytes)
    }

    fn give_way(&self) {
        self.turns.give_way();
    }

    fn was_refused(&self) {
        self.room.was_refused();
    }

    fn file_max_bytes(&self) -> u64 {
        self.file_max_bytes
    }

    fn holds(&self, path: &str, file: &TokioFile, bytes: u64) -> bool {
        self.home.holds(path, &file.0, bytes)
    }

    fn sync_foreign(&self) -> io::Result<()> {
        self.home.sync_file_system().unwrap_or(Ok(()))
    }

    fn mount_id(&self) -> u64 {
        self.home.mount_id()
    }

    fn volume(&self) -> io::Result<Volume> {
        let system = rustix::fs::statvfs(&*self.root)?;
        Ok(Volume {
            path: self.root.display().to_string(),
            total_bytes: system.f_blocks * system.f_frsize,
            free_bytes: system.f_bavail * system.f_frsize,
        })
    }

    fn sync(&self, files: &[TokioFile], dirs: &[&str]) -> TokioTicket {
        self.request_sync(&self.flusher, files, dirs)
    }

    fn sync_apart(&self, file: &TokioFile) -> TokioTicket {
        // If the process may start no further thread, the flusher does it.
        let start = || self.syncer.spawn("ottla-journal").unwrap_or_else(|_| self.flusher.clone());
        self.request_sync(self.apart.get_or_init(start), std::slice::from_ref(file), &[])
    }
}

fn write_all(file: &fs::File, mut at: u64, slices: &[Bytes]) -> io::Result<()> {
    for part in slices.chunks(SLICES_MAX) {
        let mut buffers = [io::IoSlice::new(&[]); SLICES_MAX];
        for (buffer, slice) in buffers.iter_mut().zip(part) {
            *buffer = io::IoSlice::new(slice);
        }
        let mut rest = &mut buffers[..part.len()];
        // Skip empty buffers: a write of no bytes succeeds.
        io::IoSlice::advance_slices(&mut rest, 0);
        while !rest.is_empty() {
            match rustix::io::pwritev(file.as_fd(), rest, at) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    at += written as u64;
                    io::IoSlice::advance_slices(&mut rest, written);
                }
                Err(rustix::io::Errno::INTR) => {}
                Err(e) => return Err(e.into()),
            }
        }
    }
    Ok(())
}
