//! The thread that creates a disk's new segments, and writes all segments of an isolated disk. Even a write to the page cache
//! blocks while the file system waits for a device that hangs.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
};

/// A write, or a step that has to follow the writes before it.
type Job = Box<dyn FnOnce() + Send>;

/// Runs jobs in the order in which they are given. The thread ends when this is dropped.
#[derive(Debug)]
pub(super) struct Writer {
    jobs: mpsc::Sender<Job>,
    unfinished: Arc<AtomicUsize>,
}

impl Writer {
    pub(super) fn spawn() -> io::Result<Writer> {
        let ((sender, jobs), unfinished) = (mpsc::channel::<Job>(), Arc::<AtomicUsize>::default());
        let writer = Writer { jobs: sender, unfinished: unfinished.clone() };
        thread::Builder::new().name("ottla-writer".into()).spawn(move || {
            for job in jobs {
                job();
                unfinished.fetch_sub(1, Ordering::Release);
            }
        })?;
        Ok(writer)
    }

    /// A job that cannot run is dropped, which fails its ticket.
    pub(super) fn run(&self, job: impl FnOnce() + Send + 'static) {
        self.unfinished.fetch_add(1, Ordering::Relaxed);
        let _ = self.jobs.send(Box::new(job));
    }

    pub(super) fn is_busy(&self) -> bool {
        0 < self.unfinished.load(Ordering::Acquire)
    }
}
