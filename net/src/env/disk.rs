//! Real files. Writes are made where they are called: the page cache takes them in less time than a
//! thread takes to wake. Syncs go to one flusher thread per directory, which merges those that wait. A second thread takes
//! those that must not wait for them. A third creates new segments, and writes all segments of an isolated disk.

use std::{
    fs, io,
    os::{fd::AsFd, unix::fs::OpenOptionsExt},
    path::{Path, PathBuf},
    pin::Pin,
    sync::{Arc, OnceLock, atomic::Ordering, mpsc},
    task::{Context, Poll},
};

use bytes::Bytes;
use ottla_base::{
    env::{
        Disk, OpenMode,
        disk::{Volume, parent},
    },
    types::METADATA_TOPIC,
};
use rustix::{
    fs::OFlags,
    io::Errno,
    process::{Resource, getrlimit},
};
use tokio::sync::{Semaphore, oneshot};

use super::{
    creation::{Creations, Handle},
    descriptors::{Reserve, is_exhausted},
    file::{Kind, TokioFile, TokioRegion},
    home::Home,
    removal::Remover,
    room::{Claim, Room},
    syncer::{SyncRequest, Syncer},
    turns::Turns,
    writer::Writer,
};
use crate::platform::{self, FileSystem};

/// Slices in one system call.
const SLICES_MAX: usize = 64;
/// The threads that may wait for reads of one disk.
const READERS_MAX: usize = 16;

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
    is_isolated: bool,
    /// It is started on demand, unless the disk is isolated. `None` if the process may start no further thread.
    writer: Arc<OnceLock<Option<Writer>>>,
    creations: Arc<Creations>,
}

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
            remover: Remover::new(turns.clone()),
            turns,
            readers: Arc::new(Semaphore::new(READERS_MAX)),
            file_max_bytes,
            is_isolated: false,
            writer: Arc::default(),
            creations: Arc::default(),
        })
    }

    /// Makes it an isolated disk.
    pub(super) fn with_writer(self) -> io::Result<TokioDisk> {
        Ok(TokioDisk { is_isolated: true, writer: Arc::new(Some(Writer::spawn()?).into()), ..self })
    }

    fn writer(&self) -> Option<&Writer> {
        self.writer.get()?.as_ref()
    }

    /// Returns the absolute path, once no file is being created there.
    fn path(&self, path: &str) -> PathBuf {
        self.creations.wait_for(path);
        self.root.join(path)
    }

    fn open_file(&self, path: &str, mode: OpenMode) -> io::Result<fs::File> {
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
        let (claim, path) = (claim_of(parent(path)), self.path(path));
        let open = || self.reserve.open(|| options.open(&path));
        self.room.give(claim, open).map_err(|e| no_file(&path, e))
    }

    fn request_sync(
        &self,
        thread: &mpsc::Sender<SyncRequest>,
        files: &[TokioFile],
        dirs: &[&str],
        follows_writer: bool,
    ) -> TokioTicket {
        let (answer, waiting) = oneshot::channel();
        // A paced checkpoint takes one log at a time. A sync of the journal should not queue behind all its files.
        let is_serial = self.apart.get().is_some()
            && dirs.len() <= 2
            && files.iter().filter(|file| file.2 == Kind::Segment).count() <= 1;
        let files = files.iter().map(|f| f.0.clone()).collect();
        let dirs = dirs.iter().map(|dir| self.root.join(dir)).collect();
        let request = SyncRequest { files, dirs, is_serial, answer };
        // A request that is dropped fails its ticket.
        match self.writer().filter(|writer| follows_writer && writer.is_busy()) {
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
        let kind = if path.ends_with(".log") { Kind::Segment } else { Kind::Other };
        Ok(TokioFile(Arc::new(Handle::of(self.open_file(path, mode)?)), claim_of(parent(path)), kind))
    }

    fn create_later(
        &self,
        path: &str,
        first: impl FnOnce(&Self) -> io::Result<()> + Send + 'static,
    ) -> io::Result<TokioFile> {
        // In a shortage the caller needs the error at once: it can try again, whereas a failed write makes it reopen its log.
        let has_plenty = self.room.is_plentiful() && self.reserve.is_full();
        let Some(writer) = self.writer.get_or_init(|| Writer::spawn().ok()).as_ref().filter(|_| has_plenty)
        else {
            return first(self).and_then(|()| Disk::open(self, path, OpenMode::Truncate));
        };
        let file = TokioFile(Arc::default(), claim_of(parent(path)), Kind::Segment);
        let (handle, creations, path) = (file.0.clone(), self.creations.clone(), path.to_owned());
        // The job must not wait for itself.
        let disk = TokioDisk { creations: Arc::default(), ..self.clone() };
        handle.queued.fetch_add(1, Ordering::Relaxed);
        creations.begin(&path);
        writer.run(move || {
            handle.created(first(&disk).and_then(|()| disk.open_file(&path, OpenMode::Truncate)));
            creations.end(&path);
        });
        Ok(file)
    }

    fn try_open(&self, path: &str) -> io::Result<TokioFile> {
        Ok(TokioFile(Arc::new(Handle::of(self.home.open_cached(path)?)), claim_of(parent(path)), Kind::Other))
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

    #[inline]
    fn submit(&self, file: &TokioFile, at: u64, slices: &mut Vec<Bytes>) -> TokioTicket {
        let is_queued =
            self.is_isolated && file.2 == Kind::Segment || 0 < file.0.queued.load(Ordering::Acquire);
        if let Some(writer) = self.writer().filter(|_| is_queued) {
            let ((answer, waiting), room) = (oneshot::channel(), self.room.clone());
            let (file, slices) = (file.clone(), std::mem::take(slices));
            file.0.queued.fetch_add(1, Ordering::Relaxed);
            writer.run(move || {
                let result = file.0.get().and_then(|open| room.give(file.1, || write_all(open, at, &slices)));
                file.0.queued.fetch_sub(1, Ordering::Release);
                drop(answer.send(result));
            });
            return TokioTicket::Waiting(waiting);
        }
        // Bytes that were written before the disk was full are written again.
        let result = file.0.get().and_then(|open| self.room.give(file.1, || write_all(open, at, slices)));
        slices.clear();
        TokioTicket::Done(Some(result))
    }

    #[inline]
    fn has_room(&self, bytes: u64) -> bool {
        self.room.has(bytes)
    }

    fn has_reserve(&self) -> bool {
        self.room.has_reserve()
    }

    fn since_last_sync(&self) -> Option<std::time::Duration> {
        Some(self.turns.since_progress())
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
        // A file that could not be created has lost nothing, and its write reports the error.
        file.0.get().map_or(true, |open| self.home.holds(path, open, bytes))
    }

    fn sync_foreign(&self) -> io::Result<()> {
        self.home.sync_file_system().unwrap_or(Ok(()))
    }

    fn try_sync_all(&self) -> bool {
        platform::file_system(&self.root).is_ok_and(|kind| kind == FileSystem::Ext4OrXfs)
            && platform::reports_sync_errors()
            && matches!(self.home.sync_file_system(), Some(Ok(())))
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
        self.request_sync(&self.flusher, files, dirs, true)
    }

    fn sync_apart(&self, file: &TokioFile) -> TokioTicket {
        // If the process may start no further thread, the flusher does it.
        let start = || self.syncer.spawn("ottla-journal").unwrap_or_else(|_| self.flusher.clone());
        self.request_sync(
            self.apart.get_or_init(start),
            std::slice::from_ref(file),
            &[],
            0 < file.0.queued.load(Ordering::Acquire),
        )
    }
}

#[inline]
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
