//! Retention's runs: each with a time that it may use.
//!
//! How far the clock can be believed is written down, so that a process that is started with a wrong clock knows it.

use std::{io, sync::Arc, time::Duration};

use ottla_core::{
    env::{
        Disk, Env, File, OpenMode,
        disk::{read_file, replace_file},
    },
    log::{
        checkpoint::RECOVERY_POINT_FILE,
        retention_clock::{ClockStatus, Expiry, Jump, Lag, Lags, RetentionClock, RetentionTime},
    },
    types::{Mono, Timestamp},
};

use crate::{
    broker::Broker,
    common::conditions::{CLOCK_JUMPED, CLOCK_WRONG, NodeConditions},
};

/// The file of the time at which the directory was last used, in milliseconds since 1970.
const CLOCK_FILE: &str = ".ottla-clock";
/// How old the time in the file may be.
const WRITE_INTERVAL_MS: i64 = 60_000;

/// How often the clock is checked, and with it the time by which tombstones, offsets and ids expire moves on.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// How often retention runs while the disk is full: an operator may have lowered it to free space.
const FULL_DISK_INTERVAL: Duration = Duration::from_secs(10);

/// The clock that retention uses, and what the directory has of it.
pub(crate) struct KeptClock {
    clock: RetentionClock,
    /// The time that was last written down.
    written: Option<Timestamp>,
}

/// Returns the clock as the file left it, if there is one. Its lines are the time at which the directory was last used, the
/// latest that was believed, the jumps that are not believed, and when the clock was behind. Earlier releases wrote one line,
/// or two; what a release does not know, it passes over. Times are in milliseconds since 1970.
fn read_clock<D: Disk>(disk: &D, now: Mono) -> io::Result<Option<RetentionClock>> {
    let text =
        read_file(disk, CLOCK_FILE)?.and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or_default();
    let mut times = text.lines().map_while(|line| line.trim().parse().ok()).map(Timestamp);
    let Some(steady) = times.next() else { return Ok(None) };
    let (mut jumps, mut lags) = (Vec::new(), Vec::new());
    for line in text.lines().skip(2) {
        let (name, numbers) =
            line.split_once(' ').filter(|(name, _)| *name == "behind").unwrap_or(("", line));
        let numbers: Vec<i64> = numbers.split(' ').map_while(|number| number.parse().ok()).collect();
        match (name, &numbers[..]) {
            ("behind", &[by_ms, from, until]) => {
                lags.push(Lag { by_ms, from: Timestamp(from), until: Timestamp(until) });
            }
            ("", &[by_ms, ran_ms]) => jumps.push(Jump { by_ms, ran_ms }),
            _ => {}
        }
    }
    let mut kept = Lags::default();
    kept.iter_mut().zip(lags).for_each(|(kept, lag)| *kept = lag);
    Ok(Some(RetentionClock::new(now, steady).after(times.next().unwrap_or(steady), jumps, kept)))
}

fn print_clock(clock: &RetentionClock) -> String {
    let mut text = format!("{}\n{}\n", clock.steady().0, clock.furthest().0);
    for jump in clock.jumps() {
        text += &format!("{} {}\n", jump.by_ms, jump.ran_ms);
    }
    for lag in clock.lags().iter().filter(|lag| 0 < lag.by_ms) {
        text += &format!("behind {} {} {}\n", lag.by_ms, lag.from.0, lag.until.0);
    }
    text
}

impl KeptClock {
    /// Opens it before anything is written by this node: records are stamped by the file system, whose clock may be behind.
    pub(crate) async fn open<E: Env>(env: &E, disk: &E::Disk) -> KeptClock {
        let unreadable = |e| {
            tracing::warn!("reading {CLOCK_FILE} failed: {e}; retention trusts the clock");
            None
        };
        let found = read_clock(disk, env.now()).unwrap_or_else(|e| {
            unreadable(e);
            None
        });
        let written = found.as_ref().map(RetentionClock::steady);
        let begin = || {
            let last_used = last_checkpoint(disk).unwrap_or_else(unreadable);
            RetentionClock::new(env.now(), last_used.unwrap_or(env.wall()))
        };
        let mut kept = KeptClock { clock: found.unwrap_or_else(begin), written };
        kept.watch(env, disk, None).await;
        kept
    }

    /// Writes it down at once if it was set back, or the clocks of the other brokers were.
    async fn watch<E: Env>(&mut self, env: &E, disk: &E::Disk, skew_ms: Option<i64>) {
        let (clock, now, wall) = (&mut self.clock, env.now(), env.wall());
        if clock.notice_lag(now, wall) || skew_ms.is_some_and(|ms| clock.notice_lag_of_peers(now, wall, ms)) {
            _ = self.write(disk).await;
        }
    }

    async fn write<D: Disk>(&mut self, disk: &D) -> io::Result<()> {
        let result = replace_file(disk, CLOCK_FILE, print_clock(&self.clock).into()).await;
        match &result {
            Ok(()) => self.written = Some(self.clock.steady()),
            Err(e) => tracing::warn!("writing {CLOCK_FILE} failed: {e}"),
        }
        result
    }
}

/// When a checkpoint was last written: earlier releases left no file, and a checkpoint for each minute of use.
fn last_checkpoint<D: Disk>(disk: &D) -> io::Result<Option<Timestamp>> {
    match disk.open(RECOVERY_POINT_FILE, OpenMode::Existing) {
        Ok(file) => file.modified(),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e),
    }
}

impl<E: Env> Broker<E> {
    fn has_others(&self) -> bool {
        self.quorum.image().brokers().any(|broker| broker.node != self.node && broker.is_active())
    }

    /// Reads the clocks, and publishes the time by which tombstones, offsets and ids expire. Returns the clock's status, and the
    /// time if it can be trusted; `None` while a new directory waits to hear of the other brokers' clocks.
    fn observe_clock(
        &self,
        clock: &mut RetentionClock,
        is_new: bool,
    ) -> Option<(ClockStatus, Option<RetentionTime>)> {
        let (wall, skew_ms) = (self.env.wall(), self.clock.skew_ms(&self.env));
        match self.clock.doubted_by_others() {
            Some(ms) if is_new => clock.doubt(wall, ms),
            None if is_new && self.has_others() => return None,
            _ => {}
        }
        let status = clock.observe(self.env.now(), wall, skew_ms);
        report_status(status, &self.replicas.node_wide().conditions);
        let time = match status {
            // All nodes have lost power, say, and one of them has a wrong clock since then.
            _ if skew_ms.is_none() && self.has_others() => None,
            ClockStatus::Believed | ClockStatus::Jumped | ClockStatus::BehindPeers { .. } => {
                Some(clock.time(wall))
            }
            ClockStatus::NotSet | ClockStatus::AheadOfPeers { .. } => None,
        };
        // An earlier time is withdrawn too: it may be from before there were peers to contradict it.
        self.clock.set_expiry(time.map_or(Expiry::by(Timestamp(0)), RetentionTime::expiry));
        Some((status, time))
    }

    /// Removes what is old, again and again for as long as the node lives.
    pub(crate) async fn run_retention(self: Arc<Self>, mut kept: KeptClock, interval: Duration) {
        let mut belief = ClockStatus::Believed;
        // A directory without a time of its own uses the other brokers': all may have started with one wrong time.
        let mut is_new = kept.written.is_none() && self.has_others();
        self.clock.set_doubted(kept.clock.doubted_ms(self.env.wall()));
        let producers_interval = self.settings.latest().intervals.producer_expiry;
        let tick = WATCH_INTERVAL.min(interval).min(producers_interval);
        let mut producers_expired_at = self.env.now();
        loop {
            let steady = kept.clock.steady();
            let is_old = |written: Timestamp| WRITE_INTERVAL_MS <= steady.0.saturating_sub(written.0).abs();
            if !is_new && kept.written.is_none_or(is_old) {
                let result = kept.write(&self.disk).await;
                self.replicas.node_wide().conditions.note_write(&format!("writing {CLOCK_FILE}"), &result);
            }
            let began = self.env.now();
            let is_due = |last: Mono, interval: Duration| interval <= self.env.now().since(last) + tick / 2;
            while !(is_due(began, interval)
                || self.replicas.has_full_dir() && is_due(began, FULL_DISK_INTERVAL))
            {
                self.env.next_tick(tick).await;
                kept.watch(&self.env, &self.disk, self.clock.skew_ms(&self.env)).await;
                self.queues.resume_letters();
                // Between two runs a copy observes, so that a clock that is wrong for a moment leaves no trace.
                if let Some((_, Some(time))) = self.observe_clock(&mut kept.clock.clone(), is_new)
                    && is_due(producers_expired_at, producers_interval)
                    && self.quorum.is_recent()
                {
                    producers_expired_at = self.env.now();
                    let expiration_ms = self.settings.latest().producer_expiration_ms;
                    self.replicas
                        .all()
                        .iter()
                        .for_each(|partition| partition.expire_producers(time, expiration_ms));
                }
            }
            let Some((observed, time)) = self.observe_clock(&mut kept.clock, is_new) else { continue };
            is_new = false;
            self.clock.set_doubted(kept.clock.doubted_ms(self.env.wall()));
            let before = std::mem::replace(&mut belief, observed);
            if std::mem::discriminant(&before) != std::mem::discriminant(&belief) {
                log_belief(belief, self.env.wall(), kept.clock.steady());
            }
            // A quorum whose disks are full may need the room to elect a controller.
            if self.quorum.is_recent() || self.replicas.has_full_dir() {
                let holds = Box::pin(self.queues.hold_unfinished()).await;
                self.replicas.retain(time).await;
                holds.report(&self.replicas);
                self.remote.retain(time);
            }
            self.queues.sweep();
            self.reads.sweep();
            for dir in &self.replicas.dirs {
                let (replicas, own) = (self.replicas.clone(), dir.clone());
                dir.call(async move { replicas.remove_replaced(&own) }).await;
            }
            self.snapshot_metadata().await;
        }
    }
}

fn report_status(status: ClockStatus, conditions: &NodeConditions) {
    let wrong = match status {
        ClockStatus::Believed | ClockStatus::Jumped => None,
        ClockStatus::NotSet => Some("the clock is not set, so no records are deleted by age"),
        ClockStatus::BehindPeers { .. } => {
            Some("the clock is more than an hour behind those of the other brokers")
        }
        ClockStatus::AheadOfPeers { .. } => Some(
            "the clock is more than an hour ahead of those of the other brokers, so no records are deleted by age",
        ),
    };
    conditions.set(CLOCK_WRONG, "", wrong.map(str::to_owned));
    let jumped =
        "the clock has jumped ahead or the broker was down for long, so earlier records are retained longer";
    conditions.set(CLOCK_JUMPED, "", (status == ClockStatus::Jumped).then(|| jumped.to_owned()));
}

fn log_belief(belief: ClockStatus, wall: Timestamp, steady: Timestamp) {
    match belief {
        ClockStatus::Believed => {
            tracing::info!(target: "ottla::retention", "retention uses this broker's clock again: {wall}")
        }
        ClockStatus::NotSet => {
            tracing::warn!("this broker's clock shows {wall}: time-based retention is paused until it is set")
        }
        ClockStatus::Jumped => tracing::warn!(
            "this broker's clock shows {wall}, but {steady} was expected: existing records are retained \
             for retention.ms of running time. If the broker was not down that long, correct its clock"
        ),
        ClockStatus::BehindPeers { by_ms } => tracing::warn!(
            "this broker's clock shows {wall}, and the other brokers' show {}: this broker uses theirs. \
             Correct the clock",
            Timestamp(wall.0.saturating_add(by_ms))
        ),
        ClockStatus::AheadOfPeers { by_ms } => tracing::warn!(
            "this broker's clock shows {wall}, and the other brokers' show {}: time-based retention is \
             paused here. Correct the clock",
            Timestamp(wall.0.saturating_sub(by_ms))
        ),
    }
}
