//! Timers of a simulated world.
//!
//! madsim cannot cancel a timer: it retains the timer until it is due, and then wakes the task even if that
//! has stopped waiting. A broker sets a timeout for every request, and few of them fire. Timers are therefore
//! stored here, where they can be cancelled, and only the earliest is registered with madsim. A dedicated
//! task, the timekeeper, wakes the tasks whose timers have expired.
//!
//! Waits for incoming bytes and for write completions are rarely cancelled, so an [`IoWaiter`] registers its
//! task directly with madsim.

use std::{
    collections::VecDeque,
    future::{Future, poll_fn},
    pin::Pin,
    sync::{Mutex, MutexGuard},
    task::{Context, Poll, Waker},
    time::{Duration, Instant},
};

use madsim::time::{Sleep, TimeHandle};

use super::World;

/// A timer's deadline in the upper 64 bits, and its sequence number in the lower 64.
type Key = u128;

/// A duration longer than any run. A sleep that exceeds it registers no timer.
const NEVER_NS: u64 = 30 * 86_400 * 1_000_000_000;

fn due_ns(key: Key) -> u64 {
    (key >> 64) as u64
}

pub(crate) struct Timers(Mutex<Inner>);

struct Inner {
    /// The pending timers, sorted by key. Most are due either soon or last, so they are near an end of the
    /// queue.
    waiting: VecDeque<(Key, Waker)>,
    last_id: u64,
    /// The timekeeper's waker, which madsim next wakes at `next_ns`.
    keeper: Option<Waker>,
    next_ns: u64,
    alarms: Alarms,
}

/// Registers timers with madsim.
struct Alarms {
    began: Instant,
    /// A reusable sleep future. Each poll registers a new madsim timer.
    sleep: Sleep,
}

impl Alarms {
    fn wake_at(&mut self, at_ns: u64, waker: &Waker) {
        Pin::new(&mut self.sleep).reset(self.began + Duration::from_nanos(at_ns));
        if Pin::new(&mut self.sleep).poll(&mut Context::from_waker(waker)).is_ready() {
            waker.wake_by_ref();
        }
    }
}

impl Timers {
    pub(crate) fn new(time: &TimeHandle) -> Timers {
        let alarms = Alarms { began: time.now_instant() - time.elapsed(), sleep: time.sleep(Duration::ZERO) };
        Timers(Mutex::new(Inner { waiting: VecDeque::new(), last_id: 0, keeper: None, next_ns: 0, alarms }))
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("a run ends with its first panic")
    }

    /// Removes all timers without waking their tasks.
    pub(crate) fn clear(&self) {
        let mut inner = self.lock();
        let gone = (std::mem::take(&mut inner.waiting), inner.keeper.take());
        drop(inner);
        drop(gone);
    }
}

impl Inner {
    /// Schedules the timekeeper to wake by the earliest deadline.
    fn arm(&mut self, now_ns: u64) {
        let (Some(keeper), Some((first, _))) = (&self.keeper, self.waiting.front()) else { return };
        if self.next_ns <= now_ns || due_ns(*first) < self.next_ns {
            self.next_ns = due_ns(*first);
            self.alarms.wake_at(self.next_ns, keeper);
        }
    }

    fn find(&self, key: Key) -> Result<usize, usize> {
        self.waiting.binary_search_by_key(&key, |(key, _)| *key)
    }
}

/// Runs the timekeeper for as long as its node is up, waking the tasks whose timers have expired.
pub(crate) async fn run_timers(world: World) {
    let mut due = Vec::new();
    poll_fn(|cx| {
        let now_ns = world.now_ns();
        let mut inner = world.timers().lock();
        while let Some((_, waker)) = inner.waiting.pop_front_if(|(key, _)| due_ns(*key) <= now_ns) {
            due.push(waker);
        }
        inner.keeper.get_or_insert_with(|| cx.waker().clone());
        inner.arm(now_ns);
        drop(inner);
        due.drain(..).for_each(Waker::wake);
        Poll::<()>::Pending
    })
    .await;
}

/// A task that is waiting for I/O, and its wake-up time. The task is woken at that time even if it has
/// stopped waiting.
#[derive(Default)]
pub(crate) struct IoWaiter(Option<(Waker, u64)>);

impl IoWaiter {
    /// Registers a task to be woken no later than `at_ns`, which must be in the future. `u64::MAX` means no
    /// deadline.
    pub(crate) fn wait(&mut self, world: &World, waker: &Waker, at_ns: u64) {
        // Avoid `Waker::will_wake`: its result depends on the build, and a run must be the same in every
        // build.
        if self.0.as_ref().is_none_or(|(known, armed_ns)| known.data() != waker.data() || *armed_ns != at_ns)
        {
            self.0 = Some((waker.clone(), u64::MAX));
            self.wake_by(world, at_ns);
        }
    }

    /// Wakes the waiting task at `at_ns`, unless it is woken before.
    pub(crate) fn wake_by(&mut self, world: &World, at_ns: u64) {
        if let Some((waker, armed_ns)) = self.0.as_mut().filter(|(_, armed_ns)| at_ns < *armed_ns) {
            *armed_ns = at_ns;
            world.timers().lock().alarms.wake_at(at_ns, waker);
        }
    }

    /// Wakes the waiting task now.
    pub(crate) fn wake(&mut self) {
        if let Some((waker, _)) = self.0.take() {
            waker.wake();
        }
    }
}

/// Waits until a moment of simulated time.
pub struct SimSleep {
    world: World,
    at_ns: u64,
    key: Option<Key>,
}

impl SimSleep {
    pub(crate) fn until(world: &World, at_ns: u64) -> SimSleep {
        SimSleep { world: world.clone(), at_ns, key: None }
    }
}

impl Future for SimSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let now_ns = self.world.now_ns();
        if self.at_ns <= now_ns {
            return Poll::Ready(());
        }
        if NEVER_NS < self.at_ns - now_ns {
            return Poll::Pending;
        }
        let mut inner = self.world.timers().lock();
        let replaced = if let Some(at) = self.key.and_then(|key| inner.find(key).ok()) {
            let (_, waiting) = &mut inner.waiting[at];
            let is_same = waiting.will_wake(cx.waker());
            (!is_same).then(|| std::mem::replace(waiting, cx.waker().clone()))
        } else {
            inner.last_id += 1;
            let key = Key::from(self.at_ns) << 64 | Key::from(inner.last_id);
            let (Ok(at) | Err(at)) = inner.find(key);
            inner.waiting.insert(at, (key, cx.waker().clone()));
            inner.arm(now_ns);
            drop(inner);
            self.key = Some(key);
            return Poll::Pending;
        };
        // Release the lock first: a waker may free a timer, whose drop takes the lock.
        drop(inner);
        drop(replaced);
        Poll::Pending
    }
}

impl Drop for SimSleep {
    fn drop(&mut self) {
        let Some(key) = self.key else { return };
        let mut inner = self.world.timers().lock();
        let waiting = inner.find(key).ok().and_then(|at| inner.waiting.remove(at));
        drop(inner);
        drop(waiting);
    }
}
