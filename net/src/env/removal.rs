//! Removal on a thread beside the cores: a file system needs half a second to free a gibibyte.

use std::{
    collections::VecDeque,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
    thread,
};

use tokio::sync::oneshot;

use super::turns::Turns;

/// Files from this size on are freed by the thread.
const LARGE_BYTES: u64 = 16 * 1024 * 1024;
/// Most files that are kept open until the thread frees them: each takes a descriptor.
const UNLINKED_MAX: usize = 32;

/// Files and directories to be removed, and the thread that removes them while there are any.
#[derive(Clone, Debug)]
pub(super) struct Remover(Arc<Mutex<Queue>>, Arc<Turns>);

#[derive(Debug, Default)]
struct Queue {
    /// Files and directories, each with who waits for its end.
    paths: VecDeque<(PathBuf, oneshot::Sender<io::Result<()>>)>,
    /// Files without a name: they are freed when they are closed.
    unlinked: Vec<fs::File>,
    is_running: bool,
}

/// Removes a file, or a directory with all that it holds.
fn remove(path: &Path) -> io::Result<()> {
    if fs::symlink_metadata(path)?.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
}

impl Remover {
    pub(super) fn new(turns: Arc<Turns>) -> Remover {
        Remover(Arc::default(), turns)
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.0.lock().expect("no thread panics with the lock")
    }

    /// Removes now what is small; of a large file only the name.
    pub(super) fn remove_now(&self, path: &Path) -> io::Result<()> {
        self.unlink_by(path, || remove(path))
    }

    /// Runs a step that takes the name `path` from its file. The thread frees a large file.
    pub(super) fn unlink_by(&self, path: &Path, step: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let is_large =
            fs::symlink_metadata(path).is_ok_and(|found| found.is_file() && LARGE_BYTES <= found.len());
        if !is_large || UNLINKED_MAX <= self.queue().unlinked.len() {
            return step();
        }
        // Without a descriptor it is freed here.
        let kept = fs::File::open(path).ok();
        step()?;
        self.queue().unlinked.extend(kept);
        self.run();
        Ok(())
    }

    /// Has the thread remove a file or directory.
    pub(super) fn remove_beside(&self, path: PathBuf) -> oneshot::Receiver<io::Result<()>> {
        let (answer, waiting) = oneshot::channel();
        self.queue().paths.push_back((path, answer));
        self.run();
        waiting
    }

    /// Starts the thread unless it runs.
    fn run(&self) {
        if std::mem::replace(&mut self.queue().is_running, true) {
            return;
        }
        let remover = self.clone();
        let work = move || {
            crate::platform::lower_thread_priority();
            remover.work();
        };
        if thread::Builder::new().name("ottla-remover".into()).spawn(work).is_err() {
            // The machine gives no further thread.
            self.work();
        }
    }

    fn work(&self) {
        loop {
            let (unlinked, next) = {
                let mut queue = self.queue();
                let (unlinked, next) = (std::mem::take(&mut queue.unlinked), queue.paths.pop_front());
                if unlinked.is_empty() && next.is_none() {
                    queue.is_running = false;
                    return;
                }
                (unlinked, next)
            };
            unlinked.into_iter().for_each(|file| self.1.paced(|| drop(file)));
            if let Some((path, answer)) = next {
                // The caller that asked may have ended.
                let _ = self.1.paced(|| answer.send(remove(&path)));
            }
        }
    }
}
