//! Publishes since when each core has been running its current task, so that other cores notice if it stands still.

use std::{
    cell::RefCell,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// The value of a core that runs no task.
const IDLE: u64 = u64::MAX;

/// The start of a core's running task, in nanoseconds. Each core writes to a cache line of its own.
#[derive(Debug)]
#[repr(align(128))]
struct Start(AtomicU64);

/// The starts of the tasks that an environment's cores are running.
#[derive(Debug)]
pub(super) struct Holds {
    origin: Instant,
    starts: Vec<Start>,
}

thread_local! {
    /// The core that this thread is. Threads that may block are none.
    static CORE: RefCell<Option<(Arc<Holds>, usize)>> = const { RefCell::new(None) };
}

impl Holds {
    pub(super) fn new(cores: usize) -> Arc<Holds> {
        let starts = (0..cores).map(|_| Start(AtomicU64::new(IDLE))).collect();
        Arc::new(Holds { origin: Instant::now(), starts })
    }

    /// Declares the calling thread to be `core`.
    pub(super) fn attach(self: &Arc<Self>, core: usize) {
        CORE.set(Some((self.clone(), core)));
    }

    /// Returns the age of the oldest turn that has not ended.
    pub(super) fn longest(&self) -> Duration {
        // The clock is read first, so that a pause of this thread does not count against another.
        let now_ns = self.origin.elapsed().as_nanos() as u64;
        let oldest_ns = self.starts.iter().map(|start| start.0.load(Ordering::Relaxed)).min();
        Duration::from_nanos(now_ns.saturating_sub(oldest_ns.unwrap_or(IDLE)))
    }
}

/// One poll of a task. It ends when this is dropped, so also with a panic.
pub(super) struct Turn(());

impl Turn {
    pub(super) fn begin(at: Instant) -> Turn {
        publish(Some(at));
        Turn(())
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        publish(None);
    }
}

fn publish(start: Option<Instant>) {
    CORE.with_borrow(|core| {
        if let Some((holds, core)) = core {
            let start_ns = start.map_or(IDLE, |at| at.duration_since(holds.origin).as_nanos() as u64);
            holds.starts[*core].0.store(start_ns, Ordering::Relaxed);
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_core_is_held_until_its_turn_ends() {
        let holds = Holds::new(2);
        holds.attach(1);
        let turn = Turn::begin(holds.origin);
        let at_least = holds.origin.elapsed();
        assert!(holds.longest() >= at_least);
        drop(turn);
        assert_eq!(holds.longest(), Duration::ZERO);
    }
}
