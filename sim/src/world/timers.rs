//! Timers of a simulated world.
//!
//! madsim keeps a timer until it is due, even if nobody waits any more, and then wakes whoever did. A broker has an alarm
//! for every request, and hardly one goes off: so they are kept here, where they can be taken out again, and madsim knows of
//! the next one only. A task of its own, the timekeeper, wakes whose time has come.
//!
//! Bytes that arrive and writes that end are nearly always awaited. An [`Awaited`] has madsim wake their task directly.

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

/// When it is due in the upper half, and its number in the lower.
type Key = u128;

/// Longer than any run: no timer is made for it.
const NEVER_NS: u64 = 30 * 86_400 * 1_000_000_000;

fn due_ns(key: Key) -> u64 {
    (key >> 64) as u64
}

pub(crate) struct Timers(Mutex<Inner>);

struct Inner {
    /// Sorted. Most timers are soon due or among the latest, and so lie near an end.
    waiting: VecDeque<(Key, Waker)>,
    made: u64,
    /// The timekeeper's waker; `next_ns` is when madsim calls it next.
    keeper: Option<Waker>,
    next_ns: u64,
    alarms: Alarms,
}

/// The timers of madsim.
struct Alarms {
    began: Instant,
    /// Each poll leaves a timer with madsim.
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
        Timers(Mutex::new(Inner { waiting: VecDeque::new(), made: 0, keeper: None, next_ns: 0, alarms }))
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("a run ends with its first panic")
    }

    /// Takes everything out; whoever waits is not woken.
    pub(crate) fn clear(&self) {
        let mut inner = self.lock();
        let gone = (std::mem::take(&mut inner.waiting), inner.keeper.take());
        drop(inner);
        drop(gone);
    }
}

impl Inner {
    /// Has madsim wake the timekeeper in time for the first timer.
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

/// Wakes whose time has come, for as long as its node is up.
pub(crate) async fn keep_time(world: World) {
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

/// A task that waits for input or output, and when it will be woken. It is woken then even if it has stopped waiting.
#[derive(Default)]
pub(crate) struct Awaited(Option<(Waker, u64)>);

impl Awaited {
    /// Lets a task wait until `at_ns` at the latest, which is still to come; `u64::MAX` is never.
    pub(crate) fn wait(&mut self, world: &World, waker: &Waker, at_ns: u64) {
        // The answer of `Waker::will_wake` depends on the build, and a run must not.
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
            inner.made += 1;
            let key = Key::from(self.at_ns) << 64 | Key::from(inner.made);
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
