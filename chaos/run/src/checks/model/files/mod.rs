//! Compares a log's derived files with its segments once a recovery point covers them. From then on, recovery trusts those files.

mod indexes;
mod transactions;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_check::Violation;
use ottla_core::{
    env::disk::parent,
    log::{
        EPOCHS_FILE,
        checkpoint::{self, Offsets},
        leader_epochs::LeaderEpochs,
        segment,
    },
    record::{BatchView, batch::batches},
    types::Offset,
};
use ottla_sim::World;

use super::Context;
use crate::{
    checks::{units::is_compacted, watch::Watch, writes::Chain},
    common::settings::remembers_producers,
};

/// A node's files are read at most this often. The next check covers all that was skipped.
const PAUSE: Duration = Duration::from_secs(1);
/// A broker with many partitions checkpoints a log of up to this size without derived files.
const SMALL_LOG_BYTES: usize = 4096;
/// The default of `ottla.lazy.partitions`.
const LAZY_PARTITIONS: u64 = 1024;

/// The part of a segment below the recovery point.
struct Segment<'a> {
    world: &'a World,
    node: &'a str,
    dir: &'a str,
    base: Offset,
    /// Each with its position in the file. There is at least one.
    batches: Vec<(usize, BatchView<'a>)>,
    start: Offset,
}

impl Segment<'_> {
    fn end(&self) -> Offset {
        self.batches.last().map_or(self.base, |(_, last)| last.last_offset() + 1)
    }

    /// The index of the batch that ends with this offset.
    fn ending_at(&self, offset: Offset) -> Option<usize> {
        self.batches.binary_search_by_key(&offset, |(_, batch)| batch.last_offset()).ok()
    }

    /// The contents of a file of the log. A missing one is empty.
    fn read(&self, base: Offset, extension: &str) -> Vec<u8> {
        self.world.read_file(self.node, &segment::path(self.dir, base, extension)).unwrap_or_default()
    }

    /// Whether compaction has removed no record.
    fn is_dense(&self) -> bool {
        self.batches.iter().all(|(_, batch)| batch.record_count() == batch.last_offset_delta() + 1)
    }
}

/// How far one process's files were checked.
struct Checked {
    incarnation: u64,
    points: Offsets,
    at: Duration,
}

/// By the name of the disk.
#[derive(Default)]
pub(super) struct Files(BTreeMap<Arc<str>, Checked>);

fn recovery_points(world: &World, disk: &str) -> Offsets {
    let text = world.read_file(disk, checkpoint::RECOVERY_POINT_FILE).unwrap_or_default();
    str::from_utf8(&text).ok().and_then(checkpoint::parse).unwrap_or_default()
}

/// The part of a replica that a recovery point covers.
pub struct CoveredLog {
    /// The first offset that is read from this disk. A power loss can bring earlier records back without their indexes.
    pub start: Offset,
    /// The replica's directory.
    pub dir: String,
    /// The first offset to check.
    pub from: Offset,
    /// The recovery point.
    pub to: Offset,
    /// Whether compaction may have removed records.
    pub is_compacted: bool,
    /// Whether no producer can have expired.
    pub keeps_idle_producers: bool,
    /// The broker has more than `ottla.lazy.partitions`.
    pub is_lazy: bool,
}

impl Files {
    /// Checks the nodes that have just written their recovery points. What an earlier process has covered may be torn beyond its
    /// last entries, so only the present one's work counts.
    pub(super) fn check(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        let (world, now) = (context.world, context.world.elapsed());
        let Watch { writes, excuses, .. } = &*context.watch;
        let nodes = context.look.up.iter().zip(&context.look.views);
        let disks =
            nodes.flat_map(|(up, view)| context.plan.disks(up.0).iter().map(move |disk| (up, view, disk)));
        for (&(node, incarnation, running), view, disk) in disks {
            let Some(checked) = self.0.get_mut(disk).filter(|checked| checked.incarnation == incarnation)
            else {
                self.0.insert(
                    disk.clone(),
                    Checked { incarnation, points: recovery_points(world, disk), at: Duration::ZERO },
                );
                continue;
            };
            let is_due = writes.checkpointed.contains(&(node, disk.clone())) && checked.at + PAUSE <= now;
            if !is_due {
                continue;
            }
            let before = std::mem::replace(&mut checked.points, recovery_points(world, disk));
            checked.at = now;
            let files = world.files(disk);
            let partitions = context.replicas().filter(|(of, _)| *of == node).count() as u64;
            let is_lazy =
                context.plan.setting("ottla.lazy.partitions").unwrap_or(LAZY_PARTITIONS) < partitions;
            for (_, state) in context.replicas().filter(|(of, _)| *of == node) {
                let key = (state.topic.to_string(), state.index);
                let [from, to] =
                    [&before, &checked.points].map(|points| points.get(&key).copied().unwrap_or_default());
                let Some(topic) =
                    view.image.topic_by_id(state.topic_id).filter(|_| from < to && to <= state.log_end)
                else {
                    continue;
                };
                let dir = format!("{}-{}", state.topic, state.index);
                if writes.chain(&dir, node).and_then(Chain::disk) != Some(disk)
                    || excuses.disks.is_damaged(node, &dir)
                {
                    continue;
                }
                // A move between log directories has copied files that earlier processes wrote.
                let mut batches =
                    writes.chain(&dir, node).into_iter().flat_map(|chain| chain.batches.values());
                let from = batches
                    .rfind(|written| written.place.disk != *disk)
                    .map_or(from, |moved| from.max(Offset(moved.end())));
                let log = CoveredLog {
                    start: running.local_start(state.topic_id, state.index).unwrap_or(state.log_start),
                    dir,
                    from,
                    to,
                    is_compacted: is_compacted(topic, context.plan.changes_cleanup()),
                    keeps_idle_producers: remembers_producers(context.plan)
                        && !excuses.clocks.was_wrong(node),
                    is_lazy,
                };
                log.check(world, disk, &files).map_err(|(id, what)| {
                    Violation::new(format!(
                        "{id}: node {node} has covered {} up to {to}, and {what}",
                        log.dir
                    ))
                    .node(node)
                    .partition(&log.dir)
                })?;
            }
        }
        Ok(())
    }
}

impl CoveredLog {
    /// Compares the derived files with the segments. `files` lists those of `node`.
    ///
    /// # Errors
    /// Returns the id of a violation and the end of its message.
    pub fn check(
        &self,
        world: &World,
        node: &str,
        files: &[(String, u64)],
    ) -> Result<(), (&'static str, String)> {
        let named = |wanted: &str| -> Vec<Offset> {
            let own = files.iter().filter(|(path, _)| parent(path) == self.dir);
            let parsed = own.filter_map(|(path, _)| segment::parse_file_name(&path[self.dir.len() + 1..]));
            parsed.filter(|(_, extension)| *extension == wanted).map(|(offset, _)| offset).collect()
        };
        let (bases, snapshots) = (named("log"), named("snapshot"));
        let epochs = world.read_file(node, &format!("{}/{EPOCHS_FILE}", self.dir));
        let epochs =
            epochs.and_then(|text| LeaderEpochs::parse(str::from_utf8(&text).ok()?)).unwrap_or_default();
        for (at, &base) in bases.iter().enumerate().filter(|(_, base)| **base < self.to) {
            let next = bases.get(at + 1);
            if next.is_some_and(|next| *next <= self.from) {
                continue;
            }
            let bytes = world.read_file(node, &segment::path(&self.dir, base, "log")).unwrap_or_default();
            let batches: Vec<_> =
                batches(&bytes).take_while(|(_, batch)| batch.last_offset() < self.to).collect();
            if batches.is_empty() {
                continue;
            }
            let segment = Segment { world, node, dir: &self.dir, base, batches, start: self.start };
            indexes::check(&segment).map_err(|what| ("FILE-1", what))?;
            check_epochs(&segment, &epochs).map_err(|what| ("FILE-2", what))?;
            // Compaction removes the index of a sealed segment together with the aborted records.
            transactions::check_aborts(&segment, !self.is_compacted || next.is_none())
                .map_err(|what| ("FILE-3", what))?;
            let snapshot = snapshots.iter().rfind(|at| base.max(self.from) < **at && **at <= segment.end());
            // The checkpoint of a small log has no snapshot. A roll after it may still be writing one, which
            // recovery does not depend on.
            let is_being_written = |at: &Offset| {
                let follows_small_log =
                    self.is_lazy && bases == [base, *at] && bytes.len() <= SMALL_LOG_BYTES;
                follows_small_log && *at == self.to && segment.read(*at, "snapshot").is_empty()
            };
            if let Some(at) = snapshot.filter(|at| !is_being_written(at)) {
                transactions::check_snapshot(&segment, *at, self.keeps_idle_producers)
                    .map_err(|what| ("FILE-4", what))?;
            }
        }
        Ok(())
    }
}

/// The file may begin later than the log, whose start is checkpointed separately. Without a file, recovery reads every batch.
fn check_epochs(segment: &Segment<'_>, epochs: &LeaderEpochs) -> Result<(), String> {
    for (_, batch) in segment.batches.iter().filter(|(_, batch)| segment.start <= batch.last_offset()) {
        let (offset, epoch) = (batch.last_offset(), batch.leader_epoch());
        if let Some(stored) = epochs.epoch_at(offset).filter(|stored| *stored != epoch) {
            return Err(format!(
                "its {EPOCHS_FILE} has epoch {stored} for offset {offset}, which is of epoch {epoch}"
            ));
        }
    }
    Ok(())
}
