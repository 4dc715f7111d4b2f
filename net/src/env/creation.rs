//! Files that the writer thread creates, while their handles are in use already. See [`Disk::create_later`].
//!
//! [`Disk::create_later`]: ottla_base::env::Disk::create_later

use std::{
    fs, io,
    sync::{
        Condvar, Mutex, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
};

use ottla_base::env::disk::parent;

const NO_PANIC: &str = "no thread panics with the lock";

/// An open file, or one that is being created.
#[derive(Debug, Default)]
pub(super) struct Handle {
    file: OnceLock<Result<fs::File, Failure>>,
    /// Its jobs in the writer's queue, which later writes must follow.
    pub(super) queued: AtomicUsize,
}

/// An error that can be returned many times.
#[derive(Debug)]
struct Failure {
    code: Option<i32>,
    kind: io::ErrorKind,
    text: String,
}

impl Handle {
    pub(super) fn of(file: fs::File) -> Handle {
        Handle { file: Ok(file).into(), queued: 0.into() }
    }

    pub(super) fn created(&self, file: io::Result<fs::File>) {
        let failure = |e: io::Error| Failure { code: e.raw_os_error(), kind: e.kind(), text: e.to_string() };
        self.file.get_or_init(|| file.map_err(failure));
        self.queued.fetch_sub(1, Ordering::Release);
    }

    /// Waits for the file's creation, and returns the file or the error of that.
    pub(super) fn get(&self) -> io::Result<&fs::File> {
        self.file.wait().as_ref().map_err(|Failure { code, kind, text }| {
            code.map_or_else(|| io::Error::new(*kind, text.clone()), io::Error::from_raw_os_error)
        })
    }
}

/// The directories in which a file is being created, once for each file.
#[derive(Debug, Default)]
pub(super) struct Creations {
    dirs: Mutex<Vec<String>>,
    ended: Condvar,
}

impl Creations {
    pub(super) fn begin(&self, path: &str) {
        self.dirs.lock().expect(NO_PANIC).push(parent(path).to_owned());
    }

    pub(super) fn end(&self, path: &str) {
        let mut dirs = self.dirs.lock().expect(NO_PANIC);
        let at = dirs.iter().position(|dir| dir == parent(path)).expect("the creation has begun");
        dirs.remove(at);
        self.ended.notify_all();
    }

    /// Waits for the creations in `path` or beside it, so that no call sees that they were deferred.
    pub(super) fn wait_for(&self, path: &str) {
        let is_pending = |dirs: &mut Vec<String>| dirs.iter().any(|dir| dir == path || dir == parent(path));
        drop(self.ended.wait_while(self.dirs.lock().expect(NO_PANIC), is_pending));
    }
}
