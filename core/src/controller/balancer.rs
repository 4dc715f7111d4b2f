//! Selects replicas for automatic reassignment. [`super::planner`] chooses their destinations.
//!
//! In order of priority, it selects replicas on a broker or disk that stays unavailable, replicas on a disk
//! that is filling up, and replicas that share a rack unnecessarily. Only one small batch is reassigned at a
//! time.

use std::{cmp::Ordering, collections::BTreeMap, time::Duration};

use super::{
    health_view::HealthView,
    image::{Image, PartitionImage},
    planner::{Partition, Plan, Relocation},
    reassign::reassign,
    records::Record,
};
use crate::{
    collect::{CollectTree, FromItems},
    health::{
        Condition, Severity,
        directory::DirState,
        report::{DirUsage, ReplicaSize},
    },
    types::{Mono, NodeId, PartitionId},
};

/// How often brokers report their usage, and the balancer looks for work.
pub const INTERVAL: Duration = Duration::from_secs(10);

/// The setting that suspends the balancer during maintenance of the cluster or of one broker.
pub const PAUSE_SETTING: &str = "ottla.balancer.pause";

/// The id of the balancer's condition.
pub const BLOCKED: &str = "balancer-blocked";

/// A batch is limited to `BATCH_PARTITIONS` partitions, and to the bytes that the throttle allows in
/// `BATCH_SECONDS`.
const BATCH_PARTITIONS: usize = 100;
const BATCH_SECONDS: u64 = 60;

/// Reassignments leave the source and target disks this many percentage points below the limit, so that
/// neither exceeds it soon afterwards.
const MARGIN_PERCENT: u64 = 5;

/// The settings `ottla.balancer.*`.
#[derive(Clone, Copy, Debug)]
pub struct BalancerSettings {
    /// Whether [`PAUSE_SETTING`] is on. [`Self::pauses`] also checks each broker's own value.
    pub is_paused: bool,
    /// How long a broker or disk must be unavailable before its replicas are reassigned.
    pub absent: Duration,
    /// The disk usage above which replicas are moved off a log directory.
    pub disk_percent: u64,
    /// The reassignment throttle, which also limits the size of a batch.
    pub bytes_per_s: u64,
    /// How long a reassigned replica's old files still occupy disk space.
    pub delete_delay: Duration,
}

impl BalancerSettings {
    /// Whether the cluster or any of its brokers is under maintenance.
    pub fn pauses(&self, image: &Image) -> bool {
        let is_set = |node| {
            image
                .broker_configs(Some(node))
                .get(PAUSE_SETTING)
                .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
        };
        self.is_paused || image.brokers().any(|broker| is_set(broker.node))
    }

    /// The time until usage reports reflect a completed reassignment.
    pub fn settling_time(&self) -> Duration {
        self.delete_delay + 2 * INTERVAL
    }

    fn free_at_target(&self, dir: &DirUsage) -> u64 {
        dir.total_bytes / 100 * (100 + MARGIN_PERCENT - self.disk_percent)
    }

    /// The number of bytes that can be moved into `dir`.
    fn usable_bytes(&self, dir: &DirUsage) -> u64 {
        if dir.is_available { dir.free_bytes.saturating_sub(self.free_at_target(dir)) } else { 0 }
    }

    /// The number of bytes that must be moved out of `dir`.
    fn excess(&self, dir: &DirUsage) -> u64 {
        let is_filling = dir.free_bytes < dir.total_bytes / 100 * (100 - self.disk_percent);
        if is_filling { self.free_at_target(dir) - dir.free_bytes } else { 0 }
    }

    /// Plans moves from the directory `from` to other directories of the same broker. The broker executes
    /// them itself.
    pub fn local_moves<'a>(
        &self,
        from: &'a DirUsage,
        dirs: &'a [DirUsage],
    ) -> Vec<(&'a ReplicaSize, &'a DirUsage)> {
        let mut excess = self.excess(from).min(self.bytes_per_s.saturating_mul(BATCH_SECONDS));
        let mut rooms = Vec::from_iter(dirs.iter().map(|dir| (self.usable_bytes(dir), dir)));
        let mut moves = Vec::new();
        for replica in worth_moving(from) {
            let best = rooms.iter_mut().max_by_key(|(room, _)| *room);
            if let Some((room, to)) = best.filter(|(room, _)| excess > 0 && replica.bytes <= *room) {
                *room -= replica.bytes;
                excess = excess.saturating_sub(replica.bytes);
                moves.push((replica, *to));
            }
        }
        moves
    }
}

/// Returns the replicas in `dir`, except those that are tiny compared with the largest.
fn worth_moving(dir: &DirUsage) -> impl Iterator<Item = &ReplicaSize> {
    dir.replicas.iter().take_while(|replica| replica.bytes > dir.replicas[0].bytes / 1_000)
}

/// A planned reassignment.
#[derive(Debug)]
pub struct Move {
    /// The partition to reassign.
    pub id: PartitionId,
    before: Vec<i32>,
    /// The brokers that hold the replicas once the reassignment is complete.
    pub after: Vec<i32>,
    /// Why the reassignment is needed, in words for the operator.
    pub reason: String,
}

impl Move {
    /// Starts the reassignment, unless the partition has been deleted or reassigned since it was planned.
    pub fn begin(&self, image: &Image) -> Option<Record> {
        let topic = image.topic_by_id(self.id.topic)?;
        topic.partition(self.id.index).filter(|partition| target(partition) == self.before)?;
        reassign(image, topic.name.as_str(), self.id.index, Some(&self.after), true).ok()?
    }
}

fn target(partition: &PartitionImage) -> Vec<i32> {
    partition.replicas.iter().copied().filter(|node| !partition.removing.contains(node)).collect()
}

/// A broker, or the path of one of its directories.
type Location = (i32, Option<String>);

/// The active controller's balancer state.
pub struct Balancer {
    usage: BTreeMap<i32, (Mono, Vec<DirUsage>)>,
    unavailable_since: BTreeMap<Location, Mono>,
    /// The time since which some broker's usage report has been missing.
    usage_missing_since: Option<Mono>,
    /// When a reassignment was last under way, as far as this controller can know.
    moved_at: Mono,
}

fn blocked(cause: String, remedy: &str) -> Condition {
    Condition::new(BLOCKED, "cluster", format!("the balancer {cause}"), remedy)
        .with_severity(Severity::Warning)
}

impl Balancer {
    /// Starts without usage reports, and with no record of unavailable brokers or disks.
    pub fn new(now: Mono) -> Balancer {
        Balancer {
            usage: BTreeMap::new(),
            unavailable_since: BTreeMap::new(),
            usage_missing_since: None,
            moved_at: now,
        }
    }

    /// Stores the usage of a broker's directories in place of its previous report.
    pub fn receive(&mut self, now: Mono, node: NodeId, usage: Vec<DirUsage>) {
        self.usage.insert(node.0, (now, usage));
    }

    /// Returns the next batch of reassignments. Time spent paused does not count towards a broker's or disk's
    /// absence.
    ///
    /// # Errors
    /// Reassignments are needed, but none is possible.
    pub fn step(
        &mut self,
        now: Mono,
        image: &Image,
        settings: &BalancerSettings,
    ) -> Result<Vec<Move>, Condition> {
        let earlier = std::mem::take(&mut self.unavailable_since);
        let usage_missing_since = self.usage_missing_since.take().unwrap_or(now);
        if settings.pauses(image) {
            return Ok(Vec::new());
        }
        let mut is_busy = false;
        for (id, _, partition) in partitions(image) {
            let away = partition.replicas.iter().filter_map(|node| away(image, id, *node));
            self.unavailable_since.extend(
                away.map(|location| (location.clone(), earlier.get(&location).copied().unwrap_or(now))),
            );
            // Do not wait for a reassignment to an unavailable broker or disk, because it would never
            // complete.
            let is_moving = !partition.adding.is_empty() && partition.leader.is_some();
            is_busy |=
                is_moving && partition.adding.iter().all(|node| self::away(image, id, *node).is_none());
        }
        if is_busy {
            self.moved_at = now;
        }
        let health = HealthView::of(image);
        for (id, name, partition) in partitions(image).filter(|_| is_busy) {
            let is_full = |node: &&i32| {
                health.directory_of(NodeId(**node), id).is_some_and(|dir| dir.state() == DirState::Full)
            };
            if let Some(node) = partition.adding.iter().find(is_full) {
                let cause =
                    format!("waits for the move of {name}-{} to broker {node}, whose disk is full", id.index);
                return Err(blocked(cause, "free space there, or use `ottla reassign cancel`"));
            }
        }
        let active = || image.brokers().filter(|broker| broker.is_active());
        let mut directories =
            active().filter_map(|broker| health.broker(broker.node)).flat_map(|state| &state.directories);
        let is_restarting = self.unavailable_since.values().any(|since| now.since(*since) < settings.absent)
            || directories.any(|dir| dir.state() == DirState::Opening);
        if is_busy || is_restarting {
            return Ok(Vec::new());
        }
        if self.unavailable_since.keys().filter(|(_, path)| path.is_none()).count() >= active().count() {
            return Err(blocked(
                "waits, because half of the brokers or more are away".into(),
                "start them, or use `ottla reassign drain`",
            ));
        }
        let reported_at = |node: NodeId| self.usage.get(&node.0).map(|(at, _)| *at);
        if let Some(silent) =
            active().find(|broker| reported_at(broker.node).is_none_or(|at| now.since(at) > 3 * INTERVAL))
        {
            let condition = blocked(
                format!("does not know the free space of broker {}", silent.node),
                "set ottla.balancer.enable on all nodes",
            );
            self.usage_missing_since = Some(usage_missing_since);
            return if now.since(usage_missing_since) > 3 * INTERVAL {
                Err(condition)
            } else {
                Ok(Vec::new())
            };
        }
        if active().any(|broker| reported_at(broker.node) < Some(self.moved_at)) {
            return Ok(Vec::new());
        }
        let moves = self.plan(image, settings, now.since(self.moved_at) >= settings.settling_time())?;
        if !moves.is_empty() {
            self.moved_at = now;
        }
        Ok(moves)
    }

    fn plan(
        &self,
        image: &Image,
        settings: &BalancerSettings,
        is_settled: bool,
    ) -> Result<Vec<Move>, Condition> {
        let all = Vec::from_iter(partitions(image));
        let usage = || {
            self.usage
                .iter()
                .filter(|(node, _)| image.is_active(**node))
                .map(|(node, (_, dirs))| (*node, &**dirs))
        };
        let position = |replica: &ReplicaSize| {
            all.binary_search_by_key(&(&*replica.topic, replica.index), |(id, name, _)| (name, id.index.0))
                .ok()
        };
        let mut planned = Vec::from_iter(all.iter().map(|(id, name, partition)| {
            Partition::new((name.to_string(), id.index.0), 0, target(partition))
        }));
        for replica in usage().flat_map(|(_, dirs)| dirs).flat_map(|dir| &dir.replicas) {
            position(replica)
                .into_iter()
                .for_each(|at| planned[at].bytes = replica.bytes.max(planned[at].bytes));
        }
        let is_demoted = |node: i32| {
            HealthView::of(image).demotions().any(|(suspect, _)| suspect.nodes().any(|own| own == node))
        };
        let rooms = usage().filter_map(|(node, dirs)| {
            Some((node, dirs.iter().map(|dir| settings.usable_bytes(dir)).max()?))
        });
        let free = BTreeMap::from_items(
            rooms.filter(|(node, room)| *room > 0 && !is_demoted(*node) && !image.is_cordoned(NodeId(*node))),
        );
        let racks = image.brokers().map(|broker| (broker.node.0, broker.rack.clone())).collect_tree();
        let mut plan = Plan::new(racks, free.keys().copied().collect_tree(), planned);
        plan.free = free;

        let mut batch = Batch {
            relocation: Relocation::new(&mut plan),
            bytes_left: settings.bytes_per_s.saturating_mul(BATCH_SECONDS),
            reasons: BTreeMap::new(),
        };
        let mut stuck = None;
        for (at, (id, name, partition)) in all.iter().enumerate() {
            let has_source = partition.leader.is_some_and(|leader| away(image, *id, leader.0).is_none());
            for (node, path) in
                target(partition).into_iter().filter_map(|node| away(image, *id, node)).filter(|_| has_source)
            {
                let place = path.map_or(format!("broker {node}"), |path| format!("{path} of broker {node}"));
                if !batch.add(at, node, Ordering::Greater, || {
                    format!("{place} has been away for {} s or more", settings.absent.as_secs())
                }) {
                    stuck.get_or_insert_with(|| {
                        format!("rebuild the replica of {name}-{} that is on {place}", id.index)
                    });
                }
            }
        }
        // A replica on a full disk is itself out of sync.
        let is_whole_without = |at: usize, node: i32| {
            all[at].2.leader.is_some()
                && all[at].2.replicas.iter().all(|other| *other == node || all[at].2.in_sync.contains(other))
        };
        for (node, dirs) in usage().filter(|_| is_settled) {
            for dir in dirs
                .iter()
                .filter(|dir| settings.excess(dir) > 0 && settings.local_moves(dir, dirs).is_empty())
            {
                let reason =
                    || format!("{} of broker {node} is more than {}% full", dir.path, settings.disk_percent);
                let mut excess = settings.excess(dir);
                for replica in worth_moving(dir) {
                    if excess > 0
                        && position(replica).is_some_and(|at| {
                            is_whole_without(at, node) && batch.add(at, node, Ordering::Equal, reason)
                        })
                    {
                        excess = excess.saturating_sub(replica.bytes);
                    }
                }
                stuck.get_or_insert_with(|| format!("relieve {} of broker {node}", dir.path));
            }
        }
        if image.brokers().all(|broker| broker.rack.is_some()) {
            for (at, (.., partition)) in all.iter().enumerate().filter(|(at, _)| is_whole_without(*at, -1)) {
                for node in partition.replicas.iter().rev() {
                    batch.add(at, *node, Ordering::Less, || "its replicas can span more racks".into());
                }
            }
        }

        let reasons = batch.reasons;
        if let Some(what) = stuck.filter(|_| reasons.is_empty()) {
            return Err(blocked(
                format!(
                    "cannot {what}, because a move needs in-sync replicas, and a further healthy broker with free space in a suitable rack"
                ),
                "add a broker or disk space",
            ));
        }
        let planned = |(at, reason): (usize, String)| {
            let Partition { before, after, .. } = plan.partitions[at].clone();
            Move { id: all[at].0, before, after, reason }
        };
        Ok(reasons.into_iter().map(planned).collect())
    }
}

struct Batch<'a> {
    relocation: Relocation<'a>,
    bytes_left: u64,
    /// The reason for each reassignment, keyed by the partition's position in the plan.
    reasons: BTreeMap<usize, String>,
}

impl Batch<'_> {
    fn add(&mut self, at: usize, from: i32, crowding: Ordering, reason: impl FnOnce() -> String) -> bool {
        let has_room =
            self.bytes_left > 0 && self.reasons.len() < BATCH_PARTITIONS || self.reasons.contains_key(&at);
        let Some(bytes) = has_room.then(|| self.relocation.relocate(at, from, crowding)).flatten() else {
            return false;
        };
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        self.reasons.entry(at).or_insert_with(reason);
        true
    }
}

/// All partitions, ordered by topic name and index.
fn partitions(image: &Image) -> impl Iterator<Item = (PartitionId, &str, &PartitionImage)> {
    image.topics().flat_map(|topic| {
        topic.indexed().map(|(index, partition)| {
            (PartitionId { topic: topic.id, index }, topic.name.as_str(), partition)
        })
    })
}

/// Returns the replica's broker or directory if it is unavailable.
fn away(image: &Image, id: PartitionId, node: i32) -> Option<Location> {
    if !image.is_active(node) {
        return Some((node, None));
    }
    let directory = HealthView::of(image).directory_of(NodeId(node), id)?;
    directory.state().is_offline().then(|| (node, Some(directory.path.clone())))
}
