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

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use ottla_base::env::{Disk, Env, disk::read_file, ready};

    use super::*;
    use crate::env::TokioEnv;

    #[test]
    fn writes_and_syncs_wait_for_a_deferred_creation_and_report_its_failure() {
        let dir = tempfile::tempdir().unwrap();
        TokioEnv::run(1, async |env| {
            let disk = env.open_disk(dir.path().to_str().unwrap()).unwrap();
            assert!(disk.has_room(0));
            for (path, result) in [("a.log", Ok(())), ("b.log", Err(io::ErrorKind::StorageFull))] {
                let ((release, held), caller) = (mpsc::channel(), std::thread::current().id());
                let first = move |_: &_| {
                    assert_ne!(std::thread::current().id(), caller);
                    held.recv().unwrap()
                };
                let file = disk.create_later(path, first).unwrap();
                let mut write = disk.submit(&file, 0, &mut vec!["x".into()]);
                let mut sync = disk.sync(&[file], &[""]);
                assert!(ready(&mut write).is_none() && ready(&mut sync).is_none());
                release.send(result.map_err(io::Error::from)).unwrap();
                assert_eq!(disk.list("").unwrap().contains(&path.to_owned()), result.is_ok());
                sync.await.unwrap();
                assert_eq!(ready(&mut write).unwrap().map_err(|e| e.kind()), result);
                assert_eq!(read_file(&disk, path).unwrap(), result.ok().map(|()| b"x".to_vec()));
            }
        });
    }
}
