//! The threads that wait for a directory's syncs.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

use ottla_base::env::disk::Trouble;
use tokio::sync::oneshot;

use super::{creation::Handle, descriptors::Reserve, home::Home, turns::Turns};

/// Threads that sync files of one round side by side.
const SYNC_THREADS: usize = 8;
/// The pause before a directory is opened again for which there was no descriptor.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(10);
/// So many pauses are worth a line in the log.
const EXHAUSTED_PAUSES_EXPECTED: u64 = 64;
/// After so many pauses the whole file system is synced instead.
const EXHAUSTED_PAUSES_MAX: u64 = 4;

pub(super) struct SyncRequest {
    pub(super) files: Vec<Arc<Handle>>,
    pub(super) dirs: Vec<PathBuf>,
    /// Whether the device should get only one of these at a time.
    pub(super) is_serial: bool,
    pub(super) answer: oneshot::Sender<io::Result<()>>,
}

/// What the sync threads of one directory share.
#[derive(Clone, Debug)]
pub(super) struct Syncer {
    pub(super) root: Arc<Path>,
    pub(super) reserve: Reserve,
    pub(super) home: Home,
    pub(super) turns: Arc<Turns>,
    /// The kernel reports a lost page once, and then calls it clean: after a failure no sync proves anything.
    pub(super) failed: Arc<OnceLock<io::Error>>,
}

impl Syncer {
    /// Starts a thread, which ends with the last sender.
    pub(super) fn spawn(&self, name: &str) -> io::Result<mpsc::Sender<SyncRequest>> {
        let ((sender, requests), syncer) = (mpsc::channel(), self.clone());
        thread::Builder::new().name(name.into()).spawn(move || syncer.run(&requests))?;
        Ok(sender)
    }

    /// Takes all requests that wait, syncs their files once, and answers them all.
    fn run(&self, requests: &mpsc::Receiver<SyncRequest>) {
        let Syncer { home, turns, failed, .. } = self;
        while let Ok(first) = requests.recv() {
            turns.begin_sync();
            let mut round = vec![first];
            round.extend(requests.try_iter());
            let mut files: Vec<Arc<Handle>> = Vec::new();
            let mut dirs: Vec<PathBuf> = Vec::new();
            for request in &mut round {
                files.append(&mut request.files);
                dirs.append(&mut request.dirs);
            }
            files.sort_by_key(|file| Arc::as_ptr(file).addr());
            files.dedup_by(|a, b| Arc::ptr_eq(a, b));
            dirs.sort();
            dirs.dedup();
            let threads = if matches!(&round[..], [only] if only.is_serial) { 1 } else { SYNC_THREADS };
            if failed.get().is_none() {
                // A sync in a directory that was deleted or replaced makes nothing durable.
                if let Err(e) = sync_all(&files, &dirs, threads, self).and_then(|()| home.check()) {
                    failed.get_or_init(|| e);
                }
            }
            // The callers may need these descriptors as soon as they have their results.
            drop(files);
            for request in round {
                let copy = failed.get().map_or(Ok(()), |e| Err(for_good(e)));
                // A caller that no longer waits does not count on the sync.
                let _ = request.answer.send(copy);
            }
            turns.end_sync();
        }
    }
}

/// Copies the error of a failed sync. A sync can fail because the disk is full (fsync(2)), but freeing space does not undo that,
/// so the error must not look temporary.
fn for_good(e: &io::Error) -> io::Error {
    let kind = if Trouble::of(e) == Trouble::Failing { e.kind() } else { io::ErrorKind::Other };
    io::Error::new(kind, e.to_string())
}

/// Syncs files and directories: a few threads take one after the other, so that a slow one holds up no other. A sync of the
/// whole file system covers all of them.
fn sync_all(files: &[Arc<Handle>], dirs: &[PathBuf], threads: usize, syncer: &Syncer) -> io::Result<()> {
    let Syncer { root, reserve, home, turns, .. } = syncer;
    let count = files.len() + dirs.len();
    let next = AtomicUsize::new(0);
    let is_all_synced = AtomicBool::new(false);
    let take = || {
        while !is_all_synced.load(Ordering::Relaxed) {
            let at = next.fetch_add(1, Ordering::Relaxed);
            match files.get(at) {
                // A file that could not be created has no completed write.
                Some(file) => file.get().map_or(Ok(()), fs::File::sync_data)?,
                None if at < count => {
                    if sync_dir(&dirs[at - files.len()], root, reserve, home)? == Synced::FileSystem {
                        is_all_synced.store(true, Ordering::Relaxed);
                    }
                }
                None => return Ok(()),
            }
            turns.note_progress();
        }
        Ok(())
    };
    if count <= 2 {
        return take();
    }
    thread::scope(|scope| {
        // Where the machine gives no further thread, those that there are do it all.
        let others = 1..count.min(threads);
        let threads: Vec<_> =
            others.map_while(|_| thread::Builder::new().spawn_scoped(scope, take).ok()).collect();
        let own = take();
        threads.into_iter().map(|t| t.join().expect("a sync does not panic")).fold(own, Result::and)
    })
}

/// How much a sync has covered.
#[derive(PartialEq)]
enum Synced {
    Directory,
    FileSystem,
}

/// Syncs the entries of a directory. One that was renamed or removed meanwhile has none to keep, but for the disk's own.
fn sync_dir(dir: &Path, root: &Path, reserve: &Reserve, home: &Home) -> io::Result<Synced> {
    let mut pauses = 0u64;
    loop {
        match reserve.open(|| fs::File::open(dir)) {
            Ok(open) => return open.sync_all().map(|()| Synced::Directory),
            Err(e) if e.kind() == io::ErrorKind::NotFound && dir != root && root.is_dir() => {
                return Ok(Synced::Directory);
            }
            // No data was lost, as none was synced yet. A descriptor comes free, unless this sync is what
            // keeps them all.
            Err(e) if Trouble::of(&e) == Trouble::Exhausted => {
                pauses += 1;
                if let Some(synced) =
                    (EXHAUSTED_PAUSES_MAX < pauses).then(|| home.sync_file_system()).flatten()
                {
                    return synced.map(|()| Synced::FileSystem);
                }
                if EXHAUSTED_PAUSES_EXPECTED <= pauses && pauses.is_power_of_two() {
                    let waited_ms = pauses * EXHAUSTED_PAUSE.as_millis() as u64;
                    tracing::warn!(
                        waited_ms,
                        "syncing {} is delayed, which blocks writes: {e}",
                        dir.display()
                    );
                }
                thread::sleep(EXHAUSTED_PAUSE);
            }
            Err(e) => return Err(e),
        }
    }
}
