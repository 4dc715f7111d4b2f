//! A work queue with a single worker. Each owner of work is queued at most once, and no work is missed even
//! though the owners and the worker run on different cores.
//!
//! This holds because the worker clears an owner's mark *before* it reads the owner's work. When an owner
//! adds work, either that read sees it, or the owner finds the mark cleared and queues itself again.

#[cfg(test)]
use shuttle::sync::{
    Mutex,
    atomic::{AtomicBool, Ordering},
};
#[cfg(not(test))]
use std::sync::{
    Mutex,
    atomic::{AtomicBool, Ordering},
};

/// The model checker has only the standard library's kind of mutex.
const NO_PANIC: &str = "a panic under a lock ends the process";

/// A flag that is set while an owner is queued in a backlog.
#[derive(Debug)]
pub(crate) struct Mark(AtomicBool);

impl Mark {
    pub(crate) fn new() -> Mark {
        Mark(AtomicBool::new(false))
    }

    /// Clears the mark. The worker must call this before it reads the owner's work.
    pub(crate) fn clear(&self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

/// The owners that have pending work, or `None` once the worker has stopped.
#[derive(Debug)]
pub(crate) struct Backlog<T>(Mutex<Option<Vec<T>>>);

impl<T> Backlog<T> {
    pub(crate) fn new() -> Backlog<T> {
        Backlog(Mutex::new(Some(Vec::new())))
    }

    /// Queues an owner. Returns the new queue length, or 0 if the owner was already queued or the queue is
    /// closed.
    pub(crate) fn enqueue(&self, mark: &Mark, owner: impl FnOnce() -> T) -> usize {
        if mark.0.swap(true, Ordering::SeqCst) {
            return 0;
        }
        let mut waiting = self.0.lock().expect(NO_PANIC);
        let Some(waiting) = &mut *waiting else { return 0 };
        waiting.push(owner());
        waiting.len()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.lock().expect(NO_PANIC).as_ref().map_or(0, Vec::len)
    }

    /// Takes all queued owners. Their marks stay set, and must be cleared before their work is read.
    pub(crate) fn take(&self) -> Vec<T> {
        self.0.lock().expect(NO_PANIC).as_mut().map_or(Vec::new(), std::mem::take)
    }

    /// Closes the queue and returns the remaining owners.
    pub(crate) fn close(&self) -> Option<Vec<T>> {
        self.0.lock().expect(NO_PANIC).take()
    }
}

#[cfg(test)]
mod tests {
    use shuttle::{sync::Arc, thread};

    use super::*;

    /// A partition as the flusher sees it.
    struct Owner {
        mark: Mark,
        /// Log end and durable end.
        ends: Mutex<(u32, u32)>,
    }

    /// Runs one flusher round and returns whether there was any work.
    fn round(backlog: &Backlog<Arc<Owner>>, clear_first: bool) -> bool {
        let taken = backlog.take();
        for owner in &taken {
            if clear_first {
                owner.mark.clear();
            }
            let end = owner.ends.lock().unwrap().0;
            thread::yield_now(); // The sync.
            if !clear_first {
                owner.mark.clear();
            }
            owner.ends.lock().unwrap().1 = end;
        }
        !taken.is_empty()
    }

    fn model(clear_first: bool) {
        let backlog = Arc::new(Backlog::new());
        let owners: Vec<_> =
            (0..2).map(|_| Arc::new(Owner { mark: Mark::new(), ends: Mutex::new((0, 0)) })).collect();
        let writers: Vec<_> = (0..3)
            .map(|n| {
                let (backlog, owner) = (backlog.clone(), owners[n % 2].clone());
                thread::spawn(move || {
                    for _ in 0..2 {
                        owner.ends.lock().unwrap().0 += 1;
                        backlog.enqueue(&owner.mark, || owner.clone());
                    }
                })
            })
            .collect();
        let flusher = {
            let backlog = backlog.clone();
            thread::spawn(move || (0..4).for_each(|_| _ = round(&backlog, clear_first)))
        };
        writers.into_iter().for_each(|w| w.join().unwrap());
        flusher.join().unwrap();
        while round(&backlog, clear_first) {}
        for owner in owners {
            let (end, durable) = *owner.ends.lock().unwrap();
            assert_eq!(end, durable, "a write was missed");
        }
    }

    #[test]
    fn nothing_that_was_written_is_missed() {
        shuttle::check_random(|| model(true), 5_000);
        shuttle::check_pct(|| model(true), 5_000, 3);
    }

    #[test]
    #[should_panic(expected = "a write was missed")]
    fn clearing_the_mark_after_the_read_misses_a_write() {
        shuttle::check_random(|| model(false), 5_000);
    }
}
