//! The clock for time-based retention: the wall clock, with protection against jumps.
//!
//! A broker cannot tell that its clock is wrong, but it can detect a jump: since the log directory was last
//! used, the wall clock has advanced by more than the broker's uptime. Either the broker was down or the
//! clock is wrong. One rule handles both cases. Data stored before the jump ages only while the broker runs,
//! and data stored after it ages by the wall clock. A wrong clock therefore deletes nothing early, and a
//! broker that was down deletes expired data after at most [`LogConfig::retention_ms`](super::LogConfig) of
//! uptime.
//!
//! A jump becomes trusted once the broker has run for as long as the jump, summed across restarts. A machine
//! that runs for a few hours each day therefore trails the wall clock by a few days.
//!
//! While the clock is behind, timestamps that the broker assigns look too old. Each such period is persisted
//! as a [`Lag`], so that a later process with a correct clock can compute the true age of those records.
//!
//! The effect depends on the state of the leader's clock:
//!
//! - More than an hour ahead of the other brokers, or before 2024 (never set): time-based retention is
//!   suspended.
//! - Jumped ahead by more than an hour: the rule above applies, even if other brokers agree.
//! - More than an hour behind the other brokers: their time is used to expire group offsets and validate
//!   producer timestamps.
//! - Set late, as on machines without a battery: records, offsets and transactional ids from before it was
//!   set age by elapsed time.
//! - Was right while most others stepped back: their timestamps are corrected if this broker saw the step (it
//!   checks every second).
//! - Was ahead for a while: records beyond `message.timestamp.after.max.ms` age by elapsed time and do not
//!   block the deletion of later records.

use crate::types::{Mono, Timestamp};

/// The largest difference from the expected time, or from other brokers' clocks, that is tolerated as normal
/// skew.
pub const DIFFERENCE_MAX_MS: i64 = 60 * 60 * 1000;

/// 1 January 2024. A clock that shows an earlier time was never set: machines without a clock battery boot in
/// 1970 or 2000.
const SET_FROM: Timestamp = Timestamp(1_704_067_200_000);

/// Whether retention trusts the wall clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClockStatus {
    /// The wall clock is trusted.
    Believed,
    /// The clock was never set: time-based retention is suspended.
    NotSet,
    /// The clock has jumped ahead: records from before the jump age while the broker runs.
    Jumped,
    /// The clock is behind the other brokers' clocks. Records that have expired by it really have expired.
    BehindPeers {
        /// How far it is behind their median.
        by_ms: i64,
    },
    /// The clock is ahead of the other brokers' clocks, so time-based retention is suspended.
    AheadOfPeers {
        /// How far it is ahead of their median.
        by_ms: i64,
    },
}

/// The maximum number of jumps tracked separately. Beyond it, the oldest are merged.
const JUMPS_MAX: usize = 100;

/// A forward jump of the wall clock that is not trusted yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Jump {
    /// How far the clock jumped ahead.
    pub by_ms: i64,
    /// How long the broker has run since.
    pub ran_ms: i64,
}

/// A period in which the wall clock was behind, so that timestamps assigned by the broker look too old.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    /// How far the clock was behind.
    pub by_ms: i64,
    /// The clock's reading when the lag was first observed.
    pub from: Timestamp,
    /// The clock's reading when the lag was last observed.
    pub until: Timestamp,
}

/// The most recent lag periods. Unused entries are zero.
pub type Lags = [Lag; 8];

/// Tracks the wall clock and detects its jumps.
#[derive(Clone, Debug)]
pub struct RetentionClock {
    began_at: Mono,
    /// The wall clock without the jumps.
    steady: Timestamp,
    jumps: Vec<Jump>,
    /// The wall clock as if it had never gone back, so that a period of being behind does not age earlier
    /// records.
    furthest: Timestamp,
    lags: Lags,
    observed_at: Mono,
}

/// The time used to expire state that the broker has timestamped itself. It is one that all the tracked
/// clocks have reached, so it may trail the real time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Expiry {
    /// Group offsets and transactional ids have expired if their deadline is at or before this time.
    pub at: Timestamp,
    /// The wall clock at that time.
    shown: Timestamp,
    /// The start of this process, on the same clock as `at`.
    began: Timestamp,
    lags: Lags,
}

impl Expiry {
    /// Returns the expiry time for a clock that has always been correct and now shows `at`.
    pub const fn by(at: Timestamp) -> Expiry {
        Expiry {
            at,
            shown: at,
            began: Timestamp(i64::MIN),
            lags: [Lag { by_ms: 0, from: Timestamp(0), until: Timestamp(0) }; 8],
        }
    }

    /// The age of a record in milliseconds, by the clock that its timestamp is nearest to.
    pub fn age_ms(&self, timestamp: i64) -> i64 {
        age_ms(&[self.at, self.shown], timestamp)
    }

    /// The time since a record's late arrival. One in the future is from a clock that was ahead, and counts from the start of
    /// this process.
    pub fn since_arrival_ms(&self, at: Timestamp) -> i64 {
        let age_ms = self.age_ms(at.0);
        if age_ms < -DIFFERENCE_MAX_MS { self.at.0.saturating_sub(self.began.0) } else { age_ms }
    }

    /// Whether `lasts_ms` have passed since `stamped`. A timestamp from a clock that was never set counts
    /// from the start of this process, unless it is later than that.
    pub fn is_over(&self, stamped: Timestamp, lasts_ms: i64) -> bool {
        let stored_ms = match stamped < SET_FROM {
            true => stamped.0.max(self.began.0),
            false => stamped.0.saturating_add(lag_ms(&self.lags, stamped.0)),
        };
        stored_ms.saturating_add(lasts_ms) <= self.at.0
    }
}

fn age_ms(clocks: &[Timestamp], timestamp: i64) -> i64 {
    let ages = clocks.iter().map(|now| now.0.saturating_sub(timestamp));
    ages.min_by_key(|age| age.saturating_abs()).expect("there is a clock")
}

/// How far the clock was behind when it showed this time, in milliseconds.
fn lag_ms(lags: &Lags, stamped_ms: i64) -> i64 {
    let is_in = |lag: &&Lag| {
        let stamps = lag.from.0 - DIFFERENCE_MAX_MS..=lag.until.0 + DIFFERENCE_MAX_MS;
        stamps.contains(&stamped_ms)
    };
    lags.iter().filter(is_in).map(|lag| lag.by_ms).max().unwrap_or(0)
}

/// The clock readings for one retention check.
#[derive(Clone, Copy, Debug)]
pub struct RetentionTime {
    /// The wall clock.
    wall: Timestamp,
    /// The wall clock without the untrusted jumps.
    steady: Timestamp,
    /// The wall clock if it had never gone back.
    furthest: Timestamp,
    lags: Lags,
    /// The time of this check on the monotonic clock. `began_at` is the start of the process.
    now: Mono,
    began_at: Mono,
}

impl RetentionClock {
    /// Starts the clock at `now` for a log directory that was last used at `last_used`.
    pub fn new(now: Mono, last_used: Timestamp) -> RetentionClock {
        let (steady, furthest) = (last_used, last_used);
        RetentionClock {
            began_at: now,
            steady,
            jumps: Vec::new(),
            furthest,
            lags: Lags::default(),
            observed_at: now,
        }
    }

    /// Restores the state that an earlier process persisted: the latest trusted time, untrusted jumps and lag
    /// periods.
    pub fn after(self, furthest: Timestamp, jumps: Vec<Jump>, lags: Lags) -> RetentionClock {
        RetentionClock { furthest: furthest.max(self.furthest), jumps, lags, ..self }
    }

    /// Records a lag if the wall clock is behind. Returns whether it is new and must be persisted
    /// immediately.
    pub fn notice_lag(&mut self, now: Mono, wall: Timestamp) -> bool {
        let passed_ms = now.since(self.observed_at).as_millis() as i64;
        SET_FROM <= wall
            && self.note_lag(wall, self.furthest.0.saturating_add(passed_ms).saturating_sub(wall.0))
    }

    /// Records that the other brokers' clocks are `behind_ms` behind, provided that this clock has not
    /// jumped. Their timestamps would otherwise look old here. Returns whether the lag is new and must be
    /// persisted immediately.
    pub fn notice_lag_of_peers(&mut self, now: Mono, wall: Timestamp, behind_ms: i64) -> bool {
        let passed_ms = now.since(self.observed_at).as_millis() as i64;
        let is_at =
            |clock: Timestamp| clock.0.saturating_add(passed_ms).abs_diff(wall.0) <= DIFFERENCE_MAX_MS as u64;
        let theirs = Timestamp(wall.0.saturating_sub(behind_ms));
        is_at(self.steady) && is_at(self.furthest) && SET_FROM <= theirs && self.note_lag(theirs, behind_ms)
    }

    fn note_lag(&mut self, wall: Timestamp, by_ms: i64) -> bool {
        if by_ms <= DIFFERENCE_MAX_MS {
            return false;
        }
        let last = &mut self.lags[0];
        let is_same_lag = last.by_ms.abs_diff(by_ms) <= DIFFERENCE_MAX_MS as u64;
        if is_same_lag {
            (last.from, last.until) = (last.from.min(wall), last.until.max(wall));
        } else {
            self.lags.rotate_right(1);
            self.lags[0] = Lag { by_ms, from: wall, until: wall };
        }
        !is_same_lag
    }

    /// Adopts a jump of `by_ms` that other brokers have observed, for a directory with no clock history of
    /// its own.
    pub fn doubt(&mut self, wall: Timestamp, by_ms: i64) {
        if DIFFERENCE_MAX_MS < by_ms {
            for clock in [&mut self.steady, &mut self.furthest] {
                // A checkpoint from before the jump already reflects it, so do not subtract it twice.
                clock.0 = clock.0.min(wall.0.saturating_sub(by_ms));
            }
        }
    }

    /// How far the wall clock is ahead of the trusted time, in milliseconds, or 0 if that is within the
    /// tolerance.
    pub fn doubted_ms(&self, wall: Timestamp) -> i64 {
        let ahead_ms = wall.0.saturating_sub(self.steady.0);
        if DIFFERENCE_MAX_MS < ahead_ms { ahead_ms } else { 0 }
    }

    /// Processes the current clock readings. `ahead_of_peers_ms` is how far the wall clock is ahead of the
    /// other brokers' clocks, if there are other brokers.
    pub fn observe(&mut self, now: Mono, wall: Timestamp, ahead_of_peers_ms: Option<i64>) -> ClockStatus {
        let passed_ms = now.since(self.observed_at).as_millis() as i64;
        for clock in [&mut self.steady, &mut self.furthest] {
            clock.0 = clock.0.saturating_add(passed_ms);
        }
        for jump in &mut self.jumps {
            jump.ran_ms = jump.ran_ms.saturating_add(passed_ms);
        }
        self.observed_at = now;
        if wall < SET_FROM {
            return ClockStatus::NotSet;
        }
        if let Some(by_ms) = ahead_of_peers_ms.filter(|by_ms| DIFFERENCE_MAX_MS < *by_ms) {
            return ClockStatus::AheadOfPeers { by_ms };
        }
        let behind_ms = ahead_of_peers_ms.unwrap_or(0).saturating_neg();
        self.note_lag(wall, self.furthest.0.saturating_sub(wall.0).max(behind_ms));
        if let Some(by_ms) = ahead_of_peers_ms.filter(|by_ms| *by_ms < -DIFFERENCE_MAX_MS) {
            return ClockStatus::BehindPeers { by_ms: by_ms.saturating_neg() };
        }
        // Agreement with other clocks proves nothing: all brokers may have started with the same wrong time.
        self.follow(wall, passed_ms);
        if SET_FROM <= self.steady && DIFFERENCE_MAX_MS < wall.0.saturating_sub(self.steady.0) {
            return ClockStatus::Jumped;
        }
        self.steady = wall;
        self.jumps.clear();
        self.furthest = self.furthest.max(wall);
        ClockStatus::Believed
    }

    /// Records any new jump, and starts to trust the jumps that have lasted long enough.
    fn follow(&mut self, wall: Timestamp, passed_ms: i64) {
        let ahead_ms = wall.0.saturating_sub(self.steady.0);
        let known_ms = self.jumps.iter().fold(0i64, |sum, jump| sum.saturating_add(jump.by_ms));
        let new_ms = ahead_ms.saturating_sub(known_ms);
        if DIFFERENCE_MAX_MS < new_ms {
            self.jumps.push(Jump { by_ms: new_ms, ran_ms: passed_ms });
        } else if new_ms < -DIFFERENCE_MAX_MS {
            // The clock went back by less than it had jumped.
            self.jumps = vec![Jump { by_ms: ahead_ms, ran_ms: 0 }];
        }
        if JUMPS_MAX < self.jumps.len() {
            let oldest = self.jumps.remove(0);
            let next = &mut self.jumps[0];
            next.by_ms = next.by_ms.saturating_add(oldest.by_ms);
        }
        // Once the broker has run for the length of a jump, all earlier data is at least that old by either
        // clock.
        let steady = &mut self.steady;
        self.jumps.retain(|jump| {
            let is_trusted = jump.by_ms <= jump.ran_ms;
            if is_trusted {
                steady.0 = steady.0.saturating_add(jump.by_ms);
            }
            !is_trusted
        });
    }

    /// The jumps that are not trusted yet. The caller persists them for the next process.
    pub fn jumps(&self) -> &[Jump] {
        &self.jumps
    }

    /// The wall clock without the untrusted jumps. The next process starts from this time.
    pub fn steady(&self) -> Timestamp {
        self.steady
    }

    /// The latest time that was ever trusted, plus the uptime since. The caller persists it for the next
    /// process.
    pub fn furthest(&self) -> Timestamp {
        self.furthest
    }

    /// The periods in which the clock was behind. The caller persists them for the next process.
    pub fn lags(&self) -> &Lags {
        &self.lags
    }

    /// Returns the clock readings for a retention check at wall-clock time `wall`.
    pub fn time(&self, wall: Timestamp) -> RetentionTime {
        let RetentionClock { steady, furthest, lags, observed_at: now, began_at, .. } = *self;
        RetentionTime { wall, steady, furthest, lags, now, began_at }
    }
}

/// Bounds on the plausible timestamps of a segment.
#[derive(Clone, Copy, Debug)]
pub struct TimestampBounds {
    /// How far a record's timestamp may be ahead of the clock, in milliseconds.
    pub ahead_max_ms: i64,
    /// The last run of retention before the segment was last written to, if there was one in this process.
    pub after: Option<Mono>,
}

impl RetentionTime {
    /// Returns the age of `timestamp` in milliseconds, which is negative for a future time. Uses the clock
    /// whose reading is nearest, on the assumption that the timestamp came from that clock.
    pub fn age_ms(self, timestamp: i64) -> i64 {
        age_ms(&[self.wall, self.steady, self.furthest], timestamp)
    }

    /// The time of this check on the monotonic clock.
    pub fn now(self) -> Mono {
        self.now
    }

    /// Corrects a timestamp that this broker assigned while its clock may have been wrong. Returns
    /// milliseconds since 1970.
    ///
    /// Data written by this process is no older than `after`, or than the process if `after` is `None`. A
    /// timestamp from an earlier process is corrected by the recorded lag. If that process's clock was never
    /// set, the data ages from the start of this process.
    pub fn stored_ms(self, stamped_ms: i64, in_this_process: bool, after: Option<Mono>) -> i64 {
        if !in_this_process && SET_FROM.0 <= stamped_ms {
            return stamped_ms.saturating_add(lag_ms(&self.lags, stamped_ms));
        }
        stamped_ms.max(self.known_since_ms(after))
    }

    /// Returns the time from which records age: `newest_ms`, or their late arrival at a leader if that is later. An arrival in
    /// the future is from a clock that was ahead, and counts from `after`, or else from the start of this process.
    pub fn later_of(self, newest_ms: i64, arrived_at: Option<Timestamp>, after: Option<Mono>) -> i64 {
        let Some(at) = arrived_at else { return newest_ms };
        let bounds = TimestampBounds { ahead_max_ms: 0, after };
        let arrival_ms = self.plausible_timestamp_ms(self.stored_ms(at.0, false, None), || None, bounds);
        // After a jump, the two may be readings of different clocks, so only their ages can be compared.
        if self.age_ms(arrival_ms) < self.age_ms(newest_ms) { arrival_ms } else { newest_ms }
    }

    /// Converts `after`, or else the start of the process, to wall-clock time. Nothing written since can be
    /// older.
    fn known_since_ms(self, after: Option<Mono>) -> i64 {
        let elapsed = self.now.since(after.unwrap_or(self.began_at));
        self.wall.0.saturating_sub(elapsed.as_millis() as i64)
    }

    /// Returns the time from which a segment ages, given its largest timestamp, set by a client or by the
    /// broker.
    ///
    /// Two kinds of timestamp are ignored: one from before 2024 in a segment written while the clock was
    /// unset, and one further in the future than the topic allows, which was accepted while the clock was
    /// ahead. Such a segment ages from `stamps.after`, or else from the start of this process.
    pub fn plausible_timestamp_ms(
        self,
        newest_ms: i64,
        written: impl Fn() -> Option<Timestamp>,
        stamps: TimestampBounds,
    ) -> i64 {
        let ahead_ms = self.age_ms(newest_ms).saturating_neg();
        let is_ahead = stamps.ahead_max_ms.max(DIFFERENCE_MAX_MS) < ahead_ms;
        let is_from_unset_clock = || newest_ms < SET_FROM.0 && written().is_some_and(|at| at < SET_FROM);
        if is_ahead || is_from_unset_clock() { self.known_since_ms(stamps.after) } else { newest_ms }
    }

    /// Returns the time used to expire group offsets and transactional ids. It is the earlier of the wall
    /// clock and the steady clock, so that state expires only when both have passed its deadline.
    pub fn expiry(self) -> Expiry {
        let at = self.wall.min(self.steady);
        let ran_ms = self.now.since(self.began_at).as_millis() as i64;
        Expiry { at, shown: self.wall, began: Timestamp(at.0.saturating_sub(ran_ms)), lags: self.lags }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const HOUR_MS: i64 = 3_600_000;
    const DAY_MS: i64 = 24 * HOUR_MS;
    const YEAR_MS: i64 = 365 * DAY_MS;
    const TODAY: Timestamp = Timestamp(1_780_000_000_000);

    fn after(ms: i64) -> (Mono, Timestamp) {
        (Mono(0) + Duration::from_millis(ms as u64), Timestamp(TODAY.0 + ms))
    }

    #[test]
    fn what_peers_have_stamped_while_their_clocks_were_behind_is_not_old() {
        let ((now, wall), month_ms) = (after(HOUR_MS), 30 * DAY_MS);
        let has_expired = |clock: &RetentionClock| {
            clock.time(wall).expiry().is_over(Timestamp(wall.0 - month_ms), 7 * DAY_MS)
        };
        let mut clock = RetentionClock::new(Mono(0), TODAY);
        assert!(
            !clock.notice_lag_of_peers(now, Timestamp(wall.0 + month_ms), month_ms),
            "its own has jumped"
        );
        assert!(has_expired(&clock));
        assert!(clock.notice_lag_of_peers(now, wall, month_ms));
        assert!(!has_expired(&clock));
    }

    #[test]
    fn a_clock_that_is_years_ahead_makes_nothing_old() {
        for jumps_at in [0, 5 * DAY_MS] {
            let mut clock = RetentionClock::new(Mono(0), TODAY);
            if 0 < jumps_at {
                let (now, wall) = after(jumps_at);
                assert_eq!(clock.observe(now, wall, None), ClockStatus::Believed);
            }
            for day in 6..300 {
                let (now, truth) = after(day * DAY_MS);
                let wall = Timestamp(truth.0 + 10 * YEAR_MS);
                assert_eq!(clock.observe(now, wall, None), ClockStatus::Jumped);
                let time = clock.time(wall);
                // Producers stamp records by the true time, a little ahead or behind, or by this clock.
                assert_eq!(time.age_ms(truth.0 - 3 * DAY_MS), 3 * DAY_MS);
                assert_eq!(time.age_ms(truth.0 + 1_000), -1_000);
                assert_eq!(time.age_ms(wall.0 - HOUR_MS), HOUR_MS);
                assert_eq!(time.expiry().at, truth);
            }
            // Once corrected, the clock is trusted again.
            let (now, truth) = after(300 * DAY_MS);
            assert_eq!(clock.observe(now, truth, None), ClockStatus::Believed);
        }
    }

    #[test]
    fn a_broker_that_was_off_removes_what_is_old_once_it_has_run_for_as_long() {
        let off_ms = 21 * DAY_MS;
        let back = |ran_ms: i64| (after(ran_ms).0, Timestamp(TODAY.0 + off_ms + ran_ms));
        let mut alone = RetentionClock::new(Mono(0), TODAY);
        let mut one_of_many = alone.clone();
        let (now, wall) = back(HOUR_MS);
        // All brokers may have started with the same wrong time.
        assert_eq!(one_of_many.observe(now, wall, Some(-20)), ClockStatus::Jumped);
        assert_eq!(one_of_many.time(wall).age_ms(TODAY.0), HOUR_MS);
        for day in 1..21 {
            let (now, wall) = back(day * DAY_MS);
            assert_eq!(alone.observe(now, wall, None), ClockStatus::Jumped);
            assert_eq!(alone.time(wall).age_ms(TODAY.0), day * DAY_MS, "it ages while the broker runs");
        }
        let (now, wall) = back(off_ms);
        assert_eq!(alone.observe(now, wall, None), ClockStatus::Believed);
        assert_eq!(alone.time(wall).age_ms(TODAY.0), 2 * off_ms);
    }

    #[test]
    fn a_new_directory_adopts_the_jump_seen_by_peers() {
        let (jumped, truth) = (Timestamp(TODAY.0 + 30 * DAY_MS), TODAY);
        let mut clock = RetentionClock::new(Mono(0), jumped);
        assert_eq!(clock.doubted_ms(jumped), 0);
        clock.doubt(jumped, 30 * DAY_MS);
        // The call is idempotent, because a checkpoint from before the jump may already reflect it.
        clock.doubt(jumped, 30 * DAY_MS);
        assert_eq!(
            clock.observe(after(HOUR_MS).0, Timestamp(jumped.0 + HOUR_MS), Some(0)),
            ClockStatus::Jumped
        );
        let wall = Timestamp(jumped.0 + HOUR_MS);
        assert_eq!(clock.time(wall).age_ms(truth.0 - DAY_MS), DAY_MS + HOUR_MS);
        assert_eq!(clock.doubted_ms(wall), 30 * DAY_MS);
    }

    #[test]
    fn a_machine_that_is_off_each_night_removes_what_is_old() {
        const ON_MS: i64 = 8 * HOUR_MS;
        let (mut steady, mut furthest, mut jumps) = (TODAY, TODAY, Vec::new());
        for day in 0..400 {
            // The broker restarts every day.
            let mut clock = RetentionClock::new(Mono(0), steady).after(furthest, jumps, Lags::default());
            let morning = TODAY.0 + day * DAY_MS;
            for ran_ms in (0..=ON_MS).step_by(HOUR_MS as usize / 4) {
                clock.observe(after(ran_ms).0, Timestamp(morning + ran_ms), None);
            }
            let evening = Timestamp(morning + ON_MS);
            let age_ms = clock.time(evening).age_ms(evening.0 - 10 * DAY_MS);
            assert!((7 * DAY_MS..=10 * DAY_MS).contains(&age_ms), "day {day}: {} days", age_ms / DAY_MS);
            (steady, furthest, jumps) = (clock.steady(), clock.furthest(), clock.jumps().to_vec());
        }
    }

    #[test]
    fn peers_contradict_a_clock_that_never_jumped() {
        let mut clock = RetentionClock::new(Mono(0), TODAY);
        let (now, wall) = after(1_000);
        let by_ms = 10 * YEAR_MS;
        assert_eq!(clock.observe(now, wall, Some(by_ms)), ClockStatus::AheadOfPeers { by_ms });
        assert_eq!(clock.observe(now, wall, Some(-by_ms)), ClockStatus::BehindPeers { by_ms });
        assert_eq!(clock.observe(now, wall, Some(HOUR_MS)), ClockStatus::Believed);
    }

    #[test]
    fn a_clock_that_goes_back_is_followed_at_once() {
        let mut clock = RetentionClock::new(Mono(0), Timestamp(TODAY.0 + 10 * YEAR_MS));
        let (now, wall) = after(1_000);
        assert_eq!(clock.observe(now, wall, None), ClockStatus::Believed);
        assert_eq!(clock.steady(), wall);
    }

    #[test]
    fn a_stamp_of_our_own_clock_is_compared_with_the_time_that_has_passed() {
        let (now, wall) = after(DAY_MS);
        let mut clock = RetentionClock::new(Mono(0), TODAY);
        clock.observe(now, wall, None);
        let stored_ms = |stamped_ms, in_this_process, after: Option<Mono>| {
            clock.time(wall).stored_ms(stamped_ms, in_this_process, after)
        };
        let (noon, last_year) = (after(DAY_MS / 2), TODAY.0 - YEAR_MS);
        for wrong in [0, last_year] {
            assert_eq!(stored_ms(wrong, true, None), TODAY.0);
            assert_eq!(stored_ms(wrong, true, Some(noon.0)), noon.1.0);
        }
        assert_eq!(stored_ms(noon.1.0 + 5, true, Some(noon.0)), noon.1.0 + 5, "the clock was right");
        assert_eq!(stored_ms(0, false, None), TODAY.0, "the clock of an earlier process was never set");
        assert_eq!(stored_ms(last_year, false, None), last_year);
    }

    #[test]
    fn what_a_wrong_clock_has_stamped_expires_no_earlier() {
        let mut clock = RetentionClock::new(Mono(0), TODAY);
        clock.notice_lag(Mono(0), Timestamp(TODAY.0 - YEAR_MS));
        let (now, wall) = after(DAY_MS);
        clock.observe(now, wall, None);
        let expiry = clock.time(wall).expiry();
        for stamped in [Timestamp(5_000), Timestamp(TODAY.0 - YEAR_MS), TODAY] {
            assert!(expiry.is_over(stamped, DAY_MS), "{stamped}");
            assert!(!expiry.is_over(stamped, DAY_MS + 1), "{stamped}");
        }
        assert!(expiry.is_over(Timestamp(TODAY.0 - 2 * YEAR_MS), YEAR_MS), "the clock was not so far behind");
    }

    #[test]
    fn a_clock_that_was_behind_and_is_ahead_then_makes_nothing_old() {
        let mut clock = RetentionClock::new(Mono(0), TODAY);
        let behind = Timestamp(TODAY.0 - 400 * DAY_MS);
        assert_eq!(clock.observe(after(HOUR_MS).0, behind, None), ClockStatus::Believed);
        let [written, furthest] = [clock.steady(), clock.furthest()];
        assert_eq!((written, furthest), (behind, after(HOUR_MS).1));
        let mut clock = RetentionClock::new(Mono(0), written).after(furthest, Vec::new(), *clock.lags());
        let ahead = Timestamp(TODAY.0 + 30 * DAY_MS);
        assert_eq!(clock.observe(Mono(0), ahead, None), ClockStatus::Jumped);
        assert_eq!(clock.time(ahead).age_ms(TODAY.0), HOUR_MS);
    }

    #[test]
    fn stamps_of_a_clock_that_was_behind_are_known_later() {
        let behind = |at: Timestamp| Timestamp(at.0 - 2 * YEAR_MS);
        // The first process starts with the wrong clock, and ends before retention runs.
        let mut clock = RetentionClock::new(Mono(0), TODAY);
        assert!(clock.notice_lag(Mono(0), behind(TODAY)), "the lag is new");
        let (now, noon) = after(DAY_MS / 2);
        assert!(!clock.notice_lag(now, behind(noon)), "it is known");
        // The next process has a correct clock.
        let mut clock = RetentionClock::new(Mono(0), noon).after(noon, Vec::new(), *clock.lags());
        assert_eq!(clock.observe(Mono(0), noon, None), ClockStatus::Believed);
        assert!(!clock.notice_lag(Mono(0), noon));
        let stored_ms = |stamped: Timestamp| clock.time(noon).stored_ms(stamped.0, false, None);
        assert_eq!(stored_ms(behind(noon)), noon.0);
        assert_eq!(stored_ms(behind(TODAY)), TODAY.0);
        let old = Timestamp(behind(TODAY).0 - DAY_MS);
        assert_eq!(stored_ms(old), old.0, "another time was not that clock's");
        assert_eq!(stored_ms(TODAY), TODAY.0);
    }

    #[test]
    fn a_clock_that_is_not_set_yet_says_nothing() {
        let (now, wall) = after(HOUR_MS);
        for last_used in [TODAY, Timestamp(0)] {
            let mut clock = RetentionClock::new(Mono(0), last_used);
            assert_eq!(clock.observe(now, Timestamp(HOUR_MS), None), ClockStatus::NotSet);
            assert_eq!(clock.observe(now, wall, None), ClockStatus::Believed);
            assert_eq!(clock.time(wall).age_ms(wall.0 - 8 * DAY_MS), 8 * DAY_MS);
            let ahead = Timestamp(wall.0 + 10 * YEAR_MS);
            assert_eq!(clock.observe(now, ahead, None), ClockStatus::Jumped);
        }
    }
}
