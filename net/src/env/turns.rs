//! Work in the background uses a disk between its syncs: producers wait for those.

use std::{
    sync::{Condvar, Mutex, MutexGuard},
    time::{Duration, Instant},
};

/// The work waits for at most so many times as long as it has worked. On a disk that syncs all the time it keeps a third of
/// its speed.
const WAIT_PER_WORK: u32 = 2;
/// The longest wait, and the most time for waiting that the work saves up.
const WAIT_MAX: Duration = Duration::from_millis(10);
/// A disk counts as busy for so long after a sync.
const BUSY_FOR: Duration = Duration::from_millis(100);
const NO_PANIC: &str = "no thread panics with the lock";

/// The turns of the flusher and of one worker in the background.
#[derive(Debug)]
pub(super) struct Turns {
    rhythm: Mutex<Rhythm>,
    synced: Condvar,
    /// When a single file or directory was last synced.
    progressed_at: Mutex<Instant>,
}

#[derive(Debug)]
struct Rhythm {
    is_syncing: bool,
    synced_at: Instant,
    /// The time between the last two syncs. The next is expected after the same.
    pause: Duration,
    is_waiting: bool,
    resumed_at: Instant,
    /// The time to allow for a step: the longest of late, with a margin.
    step: Duration,
    /// How long the worker may still wait.
    credit: Duration,
}

impl Rhythm {
    fn new(now: Instant) -> Rhythm {
        Rhythm {
            is_syncing: false,
            synced_at: now,
            pause: Duration::ZERO,
            is_waiting: false,
            resumed_at: now,
            step: Duration::ZERO,
            credit: Duration::ZERO,
        }
    }

    /// Ends a step, and returns how long the worker waits for the end of a sync.
    fn end_step(&mut self, now: Instant) -> Duration {
        let step = (now - self.resumed_at).min(WAIT_MAX);
        self.step = (step * 3 / 2).max(self.step * 7 / 8);
        self.credit = WAIT_MAX.min(self.credit + WAIT_PER_WORK * step);
        let expected = self.synced_at + self.pause;
        let is_near = expected <= now + self.step && now < expected + WAIT_MAX;
        if self.is_syncing || is_near { self.credit } else { Duration::ZERO }
    }

    fn resume(&mut self, now: Instant, waited: Duration) {
        (self.is_waiting, self.resumed_at, self.credit) = (false, now, self.credit.saturating_sub(waited));
    }
}

impl Turns {
    pub(super) fn new() -> Turns {
        Turns {
            rhythm: Mutex::new(Rhythm::new(Instant::now())),
            synced: Condvar::new(),
            progressed_at: Instant::now().into(),
        }
    }

    pub(super) fn note_progress(&self) {
        *self.progressed_at.lock().expect(NO_PANIC) = Instant::now();
    }

    pub(super) fn since_progress(&self) -> Duration {
        self.progressed_at.lock().expect(NO_PANIC).elapsed()
    }

    fn rhythm(&self) -> MutexGuard<'_, Rhythm> {
        self.rhythm.lock().expect(NO_PANIC)
    }

    pub(super) fn begin_sync(&self) {
        let mut rhythm = self.rhythm();
        (rhythm.is_syncing, rhythm.pause) = (true, rhythm.synced_at.elapsed());
    }

    pub(super) fn end_sync(&self) {
        let mut rhythm = self.rhythm();
        (rhythm.is_syncing, rhythm.synced_at) = (false, Instant::now());
        if std::mem::take(&mut rhythm.is_waiting) {
            drop(rhythm);
            self.synced.notify_all();
        }
    }

    /// Runs a step of a thread that has no hurry. While the disk is being synced, the thread then rests, so that one commit of the
    /// file system never has many steps to complete.
    pub(super) fn paced<T>(&self, step: impl FnOnce() -> T) -> T {
        let (began, result) = (Instant::now(), step());
        let is_busy = self.rhythm().synced_at.elapsed() < BUSY_FOR;
        if is_busy {
            std::thread::sleep((WAIT_PER_WORK * began.elapsed()).min(BUSY_FOR));
        }
        result
    }

    /// Holds the worker's thread while its next step would meet a sync.
    pub(super) fn give_way(&self) {
        // The scheduler lets even a thread of low priority finish its slice.
        std::thread::yield_now();
        let (mut rhythm, began) = (self.rhythm(), Instant::now());
        let wait = rhythm.end_step(began);
        rhythm.is_waiting = !wait.is_zero();
        let (mut rhythm, _) = self.synced.wait_timeout_while(rhythm, wait, |r| r.is_waiting).expect(NO_PANIC);
        let now = Instant::now();
        rhythm.resume(now, now - began);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_millis(1);

    /// The waits behind 100 steps, if no sync ends them.
    fn waits(mut rhythm: Rhythm) -> Vec<Duration> {
        let step = |_| {
            let now = rhythm.resumed_at + STEP;
            let wait = rhythm.end_step(now);
            rhythm.resume(now + wait, wait);
            wait
        };
        (0..100).map(step).collect()
    }

    #[test]
    fn endless_syncs_leave_the_work_a_third_of_the_time() {
        let waits = waits(Rhythm { is_syncing: true, ..Rhythm::new(Instant::now()) });
        assert_eq!(waits.iter().sum::<Duration>(), 200 * STEP);
    }

    #[test]
    fn the_work_waits_only_around_the_time_of_an_expected_sync() {
        let waits = waits(Rhythm { pause: 50 * STEP, ..Rhythm::new(Instant::now()) });
        let waiting: Vec<usize> = (0..waits.len()).filter(|at| !waits[*at].is_zero()).collect();
        assert_eq!(waiting, [48]);
    }
}
