//! The wall clock of this node, compared with the clocks of the other brokers.
//!
//! Each heartbeat carries the clock, and the controller answers how far it is ahead. Between two heartbeats a jump of the
//! wall clock shows against the monotonic clock.

use std::sync::atomic::{AtomicI64, Ordering};

use ottla_core::{
    env::Env,
    log::retention_clock::{DIFFERENCE_MAX_MS, Expiry},
    types::{Mono, Timestamp},
};
use parking_lot::Mutex;

/// The clock of this node, compared with the clocks of the other brokers.
#[derive(Default)]
pub(crate) struct ComparedClock {
    /// The last answer of the controller.
    compared: Mutex<Option<Compared>>,
    /// The time by which the offsets of idle groups expire: retention's, as of its last check of the clock.
    expiry: Mutex<Option<Expiry>>,
    /// How far retention does not believe this node's wall clock, in milliseconds.
    doubted_ms: AtomicI64,
    /// The least that another broker doubts of its own clock, once that is known.
    doubted_by_others: Mutex<Option<i64>>,
}

#[derive(Clone, Copy, Debug)]
struct Compared {
    /// `None` if the controller knew no other clock.
    skew_ms: Option<i64>,
    /// Both clocks of this node when it asked. The wall clock may be set before the answer comes.
    wall: Timestamp,
    now: Mono,
}

impl Compared {
    /// The skew by now: a wall clock that was set since then has moved against the monotonic one.
    fn at(&self, wall: Timestamp, now: Mono) -> i64 {
        let jump_ms = wall.0 - self.wall.0 - now.since(self.now).as_millis() as i64;
        self.skew_ms.unwrap_or(0).saturating_add(jump_ms)
    }
}

impl ComparedClock {
    /// The wall clock; where it is far behind the other brokers', theirs. What is stamped by a clock that is set right later
    /// would look old at once. Without peers, a step back counts from the next heartbeat on: one may have come by then.
    pub(crate) fn wall<E: Env>(&self, env: &E) -> Timestamp {
        self.wall_at(env, env.now())
    }

    /// The same for a caller that has just read the monotonic clock.
    pub(crate) fn wall_at<E: Env>(&self, env: &E, now: Mono) -> Timestamp {
        let wall = env.wall();
        let compared = *self.compared.lock();
        let skew_ms = compared.map_or(0, |compared| compared.at(wall, now));
        if skew_ms < -DIFFERENCE_MAX_MS { Timestamp(wall.0.saturating_sub(skew_ms)) } else { wall }
    }

    /// How far this node's wall clock is ahead of its peers' clocks, in milliseconds; negative if it is behind, `None` if there
    /// is no peer to compare it with. The time that a heartbeat takes to the controller is an error of it.
    pub(crate) fn skew_ms<E: Env>(&self, env: &E) -> Option<i64> {
        let compared = *self.compared.lock();
        compared
            .filter(|compared| compared.skew_ms.is_some())
            .map(|compared| compared.at(env.wall(), env.now()))
    }

    /// Takes the controller's answer to a heartbeat of this time: how far this clock was ahead, if it knows another one.
    pub(crate) fn hear_skew(&self, wall: Timestamp, now: Mono, skew_ms: Option<i64>) {
        *self.compared.lock() = Some(Compared { skew_ms, wall, now });
    }

    pub(crate) fn expiry(&self) -> Expiry {
        self.expiry.lock().unwrap_or(Expiry::by(Timestamp(0)))
    }

    pub(crate) fn set_expiry(&self, expiry: Expiry) {
        *self.expiry.lock() = Some(expiry);
    }

    pub(crate) fn doubted_ms(&self) -> i64 {
        self.doubted_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn set_doubted(&self, ms: i64) {
        self.doubted_ms.store(ms, Ordering::Relaxed);
    }

    /// Takes the controller's answer: the least that another broker doubts, if it has heard one.
    pub(crate) fn hear_doubted(&self, ms: Option<i64>) {
        if ms.is_some() {
            *self.doubted_by_others.lock() = ms;
        }
    }

    pub(crate) fn doubted_by_others(&self) -> Option<i64> {
        *self.doubted_by_others.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jump_between_two_heartbeats_shows_at_once() {
        let compared = Compared { skew_ms: Some(4), wall: Timestamp(1_000_000), now: Mono(5_000_000_000) };
        let at = |wall_ms, now_ms: u64| compared.at(Timestamp(wall_ms), Mono(now_ms * 1_000_000));
        assert_eq!(at(1_000_700, 5_700), 4, "both clocks went on");
        assert_eq!(at(4_600_700, 5_700), 3_600_004, "set one hour ahead");
        assert_eq!(at(1_000_000, 5_700), -696, "set back");
    }
}
