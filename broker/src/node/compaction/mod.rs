//! Compacts the logs of topics with `cleanup.policy=compact`, one after the other, the one with most to remove first.
//!
//! A run keeps the settings of its start, and logs its start and end (`ottla::compaction`).

mod erasure;
mod pause;

use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

use ottla_core::share::config::retaining_groups;
use ottla_core::{
    controller::health_view::HealthView,
    env::{Disk, Env, disk::Trouble, until},
    limits::INTERNAL_SEGMENT_MAX_BYTES,
    log::compaction::{Compaction, CompactionRules, DirtyRatio, Step},
    types::{Mono, PartitionId, is_internal},
};
use tokio::sync::mpsc;

pub(super) use self::pause::Pause;
use self::{erasure::Erasures, pause::USUAL_BACKOFF_MAX};
use super::scrub::scrub;
use crate::{
    common::{clock::ComparedClock, metrics::Metrics, published::Published, settings::Settings},
    quorum::Quorum,
    storage::{log_dir::LogDir, partition::Partition, replicas::ReplicaManager},
};

/// How often a pause looks at its setting, and at the logs of coordinators.
const LOOK: Duration = Duration::from_secs(1);

/// So many new bytes in sealed segments make a coordinator's log urgent. A full segment has them.
const URGENT_BYTES: u64 = INTERNAL_SEGMENT_MAX_BYTES / 2;

/// The first and the longest time for which a log that could not be compacted is left alone. Each try reads it up to what is
/// in the way.
const REST: [Duration; 2] = [Duration::from_secs(60), Duration::from_secs(4 * 3600)];

/// The longest that a run writes to the page cache alone.
const PIECE_MAX: Duration = Duration::from_millis(20);

/// The pace at which a run writes to the medium. A producer's sync may wait behind a piece, so pieces are small. A slow disk
/// gets larger ones: between two pieces the run works for as long as the fastest took.
struct Pieces {
    due: Mono,
    fastest: Duration,
}

impl Pieces {
    /// Writes a piece back if one is due, and says whether it did.
    fn write_back<E: Env>(&mut self, env: &E, run: &mut Compaction<E::Disk>) -> io::Result<bool> {
        let began = env.now();
        let is_written = self.due <= began && run.write_back()?;
        if is_written {
            let now = env.now();
            self.fastest = self.fastest.min(now.since(began));
            self.due = now + self.fastest;
        }
        Ok(is_written)
    }
}

/// A log that could not be compacted.
struct Resting {
    until: Mono,
    rest: Duration,
}

type Rests = BTreeMap<PartitionId, Resting>;

/// What a cleaner has added to the gauges.
#[derive(Default)]
struct Counted {
    due: i64,
    failing: i64,
}

/// The logs that the cleaner checks.
#[derive(PartialEq, Eq)]
enum Pass {
    Coordinators,
    All,
}

/// Wakes the cleaner's thread after each `log.cleaner.backoff.ms`, and every second while a coordinator's log is large enough
/// to become urgent, unless the backoff is a [`Pause`]. Each pass carries the backoff under which it became due. This runs on a
/// core that wakes every second anyway, and ends with the cleaner.
async fn schedule<E: Env>(
    env: E,
    settings: Arc<Published<Settings>>,
    replicas: Arc<ReplicaManager<E>>,
    cleaner: mpsc::Sender<(Pass, Duration)>,
) {
    let is_large =
        |partition: &Partition<E>| partition.size_and_lag().is_some_and(|(bytes, _)| URGENT_BYTES <= bytes);
    let mut last = env.now();
    while let Ok(slot) = cleaner.reserve().await {
        // The backoff can change at run time.
        let backoff = settings.latest().compaction.backoff;
        let tick = backoff.clamp(Duration::from_millis(1), LOOK);
        until(cleaner.closed(), env.next_tick(tick)).await;
        let may_hurry = backoff <= USUAL_BACKOFF_MAX;
        ottla_core::planted!("compaction/ignores-the-pause": may_hurry = true);
        if backoff <= env.now().since(last) + tick / 2 {
            last = env.now();
            slot.send((Pass::All, backoff));
        } else if may_hurry && !replicas.internal(|partition| is_large(partition)).is_empty() {
            slot.send((Pass::Coordinators, backoff));
        }
    }
}

/// The task that compacts the logs of a directory.
pub(super) struct Cleaner<E: Env> {
    pub(super) env: E,
    pub(super) dir: Arc<LogDir<E>>,
    pub(super) settings: Arc<Published<Settings>>,
    pub(super) clock: Arc<ComparedClock>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) quorum: Arc<Quorum<E>>,
    pub(super) replicas: Arc<ReplicaManager<E>>,
    pub(super) pause: Pause,
}

impl<E: Env> Cleaner<E> {
    /// Compacts what is due, again and again for as long as the node lives.
    pub(super) async fn run(self) {
        if !self.settings.latest().compaction.is_on {
            return;
        }
        let (sender, mut wanted) = mpsc::channel(1);
        let schedule = schedule(self.env.clone(), self.settings.clone(), self.replicas.clone(), sender);
        self.env.spawn_on(0, "schedule-compaction", schedule);
        let (mut resting, mut counted) = (Rests::new(), Counted::default());
        let mut erasures = Erasures::default();
        while let Some((pass, backoff)) = wanted.recv().await {
            self.pause.begin_pass(backoff);
            let _turn = self.dir.compacting.lock().await;
            self.compact_urgent(&mut resting).await;
            if pass == Pass::All {
                self.compact_due(&mut resting, &mut counted).await;
                self.erase_due(&mut erasures, &mut resting).await;
            }
        }
    }

    /// Compacts a log once, whether or not it is due. Returns `false` if this node may not compact it now.
    pub(super) async fn compact_now(&self, partition: &Arc<Partition<E>>) -> io::Result<bool> {
        let _turn = self.dir.compacting.lock().await;
        if !self.may_compact(partition, &Rests::new())
            || !self.dir.flusher.checkpoint_some(std::slice::from_ref(partition)).await
        {
            return Ok(false);
        }
        self.compact(partition).await?;
        self.dir.flusher.checkpoint_compacted().await;
        Ok(true)
    }

    async fn compact_due(&self, resting: &mut Rests, counted: &mut Counted) {
        let (now, expiry) = (self.clock.wall(&self.env), self.clock.expiry());
        resting.retain(|id, _| self.replicas.find_by_id(id.topic, id.index).is_some());
        let ratio = |partition: Arc<Partition<E>>| {
            if partition.compaction().is_roll_due(now) && self.may_compact(&partition, resting) {
                partition.seal_below(None, now);
            }
            let dirty_ratio = partition
                .compaction()
                .dirty_ratio_after_checkpoint(now, &expiry)
                .filter(|dirty_ratio| dirty_ratio.is_due)?;
            Some((dirty_ratio.ratio, partition))
        };
        let rested = self
            .replicas
            .filter_map(|p| (self.dir.holds(p) && self.is_rested(p, resting)).then(|| p.clone()));
        let mut due: Vec<_> = rested.into_iter().filter_map(ratio).collect();
        // The gauges are sums over the cleaners of all directories.
        let before =
            std::mem::replace(counted, Counted { due: due.len() as i64, failing: resting.len() as i64 });
        self.metrics.compactions_due.inc_by(counted.due - before.due);
        self.metrics.compactions_failing.inc_by(counted.failing - before.failing);
        let failing = (counted.failing > 0).then_some("see 'cannot be compacted' in the broker's log");
        let task = format!("compaction in {}", self.dir.name);
        self.replicas.node_wide().conditions.note_attempt(&task, failing.as_ref());
        if due.is_empty() {
            return;
        }
        // Only what a checkpoint covers may be compacted. If this one fails, the runs end at the last.
        let is_uncovered = |p: &Arc<Partition<E>>| {
            self.may_compact(p, resting)
                && p.compaction().dirty_ratio(now, &expiry)
                    != p.compaction().dirty_ratio_after_checkpoint(now, &expiry)
        };
        let uncovered: Vec<_> =
            due.iter().map(|(_, partition)| partition.clone()).filter(is_uncovered).collect();
        if !uncovered.is_empty() {
            self.dir.flusher.checkpoint_some(&uncovered).await;
        }
        due.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        for (_, partition) in &due {
            if self.may_compact(partition, resting) {
                self.compact_or_rest(partition, resting).await;
                self.metrics.compactions_due.dec();
                counted.due -= 1;
                self.compact_urgent(resting).await;
            }
        }
        self.dir.flusher.checkpoint_compacted().await;
    }

    /// Compacts the logs of coordinators that have grown fast. Such a log waits for neither the usual backoff nor the next
    /// checkpoint: a new coordinator replays all of it before it serves.
    async fn compact_urgent(&self, resting: &mut Rests) {
        let (now, expiry) = (self.clock.wall(&self.env), self.clock.expiry());
        let is_urgent = |dirty_ratio: DirtyRatio| dirty_ratio.is_due && URGENT_BYTES <= dirty_ratio.bytes;
        let mut urgent = self.replicas.internal(|p| {
            self.dir.holds(p)
                && p.compaction().dirty_ratio_after_checkpoint(now, &expiry).is_some_and(is_urgent)
        });
        urgent.retain(|partition| self.may_compact(partition, resting));
        if urgent.is_empty() {
            return;
        }
        let is_covered = self.dir.flusher.checkpoint_some(&urgent).await;
        for partition in &urgent {
            if !is_covered {
                resting.insert(partition.id(), Resting { until: self.env.now() + REST[0], rest: REST[0] });
            } else if self.may_compact(partition, resting) {
                self.compact_or_rest(partition, resting).await;
            }
        }
        self.dir.flusher.checkpoint_compacted().await;
    }

    fn is_interrupted(&self) -> bool {
        self.pause.interrupts(self.settings.latest().compaction.backoff)
    }

    fn is_rested(&self, partition: &Partition<E>, resting: &Rests) -> bool {
        resting.get(&partition.id()).is_none_or(|resting| resting.until <= self.env.now())
    }

    fn may_compact(&self, partition: &Partition<E>, resting: &Rests) -> bool {
        let (image, place) = (self.quorum.image(), partition.id());
        // A slow move could copy a record and miss its tombstone.
        let is_moving = image.partition(place.topic, place.index).is_some_and(|p| !p.adding.is_empty());
        let may_any = self.dir.is_online() && !self.dir.room().is_full() && self.quorum.is_recent();
        let is_paused = HealthView::of(&image).pauses_deletion() && !is_internal(partition.topic.as_str());
        may_any && !is_moving && !is_paused && !self.is_interrupted() && self.is_rested(partition, resting)
    }

    async fn compact_or_rest(&self, partition: &Partition<E>, resting: &mut Rests) {
        let result = self.compact(partition).await;
        self.rest_if_failed(partition, result, resting).await;
    }

    async fn rest_if_failed(&self, partition: &Partition<E>, result: io::Result<()>, resting: &mut Rests) {
        let place = partition.id();
        match result {
            Ok(()) => drop(resting.remove(&place)),
            // Retention has removed a segment meanwhile.
            Err(e) if e.kind() == io::ErrorKind::NotFound => {}
            Err(e) => {
                // Damage stays. Room and descriptors may come back at any time.
                let trouble = Trouble::of(&e);
                let stays = matches!(trouble, Trouble::Damaged | Trouble::Failing);
                let before = resting.get(&place).filter(|_| stays);
                let rest = before.map_or(REST[0], |before| REST[1].min(2 * before.rest));
                resting.insert(place, Resting { until: self.env.now() + rest, rest });
                let (topic, index) = (&partition.topic, partition.index);
                self.metrics.warn_once(&format!("{topic}-{index} cannot be compacted: {e}"), self.env.now());
                partition.compaction().cannot_compact(partition.checkpoint_state().compacted_to, &e);
                if trouble == Trouble::Failing {
                    // Readers will meet the bad place, too: find it.
                    scrub(&self.env, &self.dir, partition).await;
                }
            }
        }
    }

    /// Returns the rules for a run, and brings up to date what the partition's queues hold back.
    fn prepare(&self, partition: &Partition<E>) -> CompactionRules {
        partition
            .queue_retention()
            .hold_for(retaining_groups(&self.quorum.image()).get(partition.topic.as_str()));
        CompactionRules {
            now: self.clock.wall(&self.env),
            expiry: self.clock.expiry(),
            memory_bytes: self.settings.latest().compaction.memory_bytes / self.replicas.dirs.len(),
            seed: self.env.random_u64(),
        }
    }

    /// A replica that is out of sync may lack a tombstone or marker. It would be rebuilt if that were removed, and one that is
    /// being rebuilt relies on it staying.
    fn are_all_in_sync(&self, partition: &Partition<E>) -> bool {
        let image = self.quorum.image();
        image
            .partition(partition.topic_id, partition.index)
            .is_some_and(|p| p.replicas.len() <= p.in_sync.len())
    }

    async fn compact(&self, partition: &Partition<E>) -> io::Result<()> {
        let rules = self.prepare(partition);
        let (Some(mut run), Some((before, _))) =
            (partition.compaction().begin(&rules), partition.size_and_lag())
        else {
            return Ok(());
        };
        let (topic, index) = (&partition.topic, partition.index);
        tracing::info!(target: "ottla::compaction", "{topic}-{index}: compacting {before} bytes");
        if self.carry_out(partition, &mut run).await? {
            let (to, after) = (run.compacted_to(), partition.size_and_lag().map_or(0, |(bytes, _)| bytes));
            tracing::info!(
                target: "ottla::compaction",
                "{topic}-{index}: compacted up to offset {to}: {before} bytes became {after}"
            );
        } else {
            tracing::info!(target: "ottla::compaction", "{topic}-{index}: compaction stopped early: the log or its settings have changed");
        }
        Ok(())
    }

    /// Takes the steps of a run. Returns `false` if the log or its policy changes, or a pause begins, before the last.
    async fn carry_out(&self, partition: &Partition<E>, run: &mut Compaction<E::Disk>) -> io::Result<bool> {
        let mut pieces = Pieces { due: self.env.now(), fastest: PIECE_MAX };
        loop {
            if !self.are_all_in_sync(partition) {
                run.keep_deletions();
            }
            let step = run.step().await;
            // A segment that was cut meanwhile would look damaged.
            if step.is_err() && partition.compaction().was_truncated(run.generation()) {
                return Ok(false);
            }
            match step? {
                Step::Read(_) if self.is_interrupted() => return Ok(false),
                Step::Read(bytes) => {
                    self.env.race("a compaction is under way").await;
                    self.dir.flusher.shared.foreground.give_way().await;
                    self.dir.disk.give_way();
                    if pieces.write_back(&self.env, run)? {
                        self.dir.disk.give_way();
                    }
                    let rate = self.settings.latest().compaction.bytes_per_s;
                    let pause = Duration::try_from_secs_f64(bytes as f64 / rate).unwrap_or_default();
                    // A stop is noticed in between.
                    if pause.is_zero() { self.env.yield_now().await } else { self.env.sleep(pause).await }
                }
                Step::Replace(new) => {
                    let dirs: Vec<&str> = new.dirs.iter().map(String::as_str).collect();
                    self.dir.disk.sync(&new.files, &dirs).await?;
                    self.env.race("a compacted segment is durable, and not in use").await;
                    if self.is_interrupted() {
                        run.abandon(&new);
                        return Ok(false);
                    }
                    let Some((dir, replaced)) = partition.compaction().replace(*new) else {
                        return Ok(false);
                    };

                    self.dir.disk.sync(&[], &[dir.as_str()]).await?;
                    for path in partition.compaction().retire(&replaced) {
                        match self.dir.disk.remove_beside(&path).await {
                            Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
                            _ => {}
                        }
                    }
                }
                Step::Done => {
                    partition.compaction().finish(run);
                    return Ok(true);
                }
            }
        }
    }
}
