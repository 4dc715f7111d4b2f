//! Checks the bucket against the replicas, and a cluster that is restored from it.

mod contents;
pub(crate) mod restore;
mod settle;

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_chaos_check::Violation;
use ottla_core::{
    env::{Disk, OpenMode, disk::begin_write, mem::MemDisk},
    log::local_start::{LOCAL_START_FILE, LocalStart},
    types::{Offset, PartitionId},
};
use ottla_sim::{World, objects::SimBucket};

use self::{contents::Contents, restore::Backup};
use super::{
    model::Context,
    writes::{LocalStartWrite, Writes},
};
use crate::{
    cluster::view::ClusterView,
    common::{settings::URL, spec::Spec},
    excuses::Excuses,
    plan::{TieringPlan, Topic},
};

/// The bucket of a run, and what was observed of it.
pub(crate) struct BucketChecks {
    pub(crate) plan: TieringPlan,
    bucket: SimBucket,
    contents: Contents,
    /// The number of the bucket's changes that were applied to `contents`.
    changes: usize,
    /// The version of each manifest that was last compared with its leader's log.
    compared: BTreeMap<PartitionId, u64>,
    pub(crate) backup: Option<Backup>,
}

fn parse(write: &LocalStartWrite) -> Option<LocalStart> {
    let disk = MemDisk::default();
    disk.create_dir("log").ok()?;
    let file = disk.open(&format!("log/{LOCAL_START_FILE}"), OpenMode::Create).ok()?;
    begin_write(&disk, &file, 0, write.bytes.clone()).ok()?;
    LocalStart::read(&disk, "log").ok()?
}

impl BucketChecks {
    pub(crate) fn of(world: &World, plan: &Spec) -> Option<BucketChecks> {
        let plan = plan.tiering?;
        Some(BucketChecks {
            plan,
            bucket: world.bucket(URL),
            contents: Contents::default(),
            changes: 0,
            compared: BTreeMap::new(),
            backup: None,
        })
    }

    /// Saves the current `objects` as the backup, if the plan includes a restore and there is no backup yet.
    pub(crate) fn back_up(&mut self, world: &World, objects: impl FnOnce() -> Vec<(String, Bytes)>) {
        if self.plan.restore_at_ms > 0 && self.backup.is_none() {
            self.backup = Some(Backup::new(world, objects(), &self.contents));
        }
    }

    /// Notes that a fault has damaged the object with this key.
    pub(crate) fn note_damage(&mut self, key: &str) {
        self.contents.note_damage(key);
    }

    /// Whether a partition may lack records between its start and its end.
    pub(crate) fn has_gap(&self, partition: &str) -> bool {
        self.contents.gaps.contains(partition)
    }

    /// Checks the changes to the bucket and to the replicas' local starts since the last check, in the order
    /// in which they happened.
    ///
    /// # Errors
    /// Returns the first violation.
    pub(crate) fn check(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        let Excuses { clocks, elections, .. } = &context.watch.excuses;
        let retention_ms = |partition: &str| {
            if clocks.led_until(partition).is_some() { 0 } else { self.plan.backup_retention_ms as i64 }
        };
        let changes = self.bucket.history(self.changes);
        self.changes += changes.len();
        let mut changes = changes.iter().peekable();
        for write in std::mem::take(&mut context.watch.writes.local_starts) {
            while let Some(change) = changes.next_if(|change| change.at_ms <= write.at_ms) {
                self.contents.apply(change, retention_ms)?;
            }
            let start = parse(&write).ok_or(
                Violation::new(format!("TIER-1: node {} writes no valid local start", write.node))
                    .node(write.node),
            )?;
            self.contents.check_local_start(write.node, &write.partition, &start)?;
            self.contents.note_local_start(&write.partition, &start);
            // Switching tiering off removes the records below the local start.
            if let Some((topic, index)) = write.partition.rsplit_once('-')
                && let Ok(index) = index.parse()
                && topic == Topic::Shared.name()
                && 0 < self.plan.off_at_ms
            {
                context.trimmed.note((topic.to_owned(), index), start.offset.0);
            }
        }
        changes.try_for_each(|change| self.contents.apply(change, retention_ms))?;
        if let Some(partition) = self.contents.gaps.iter().find(|partition| !elections.was_unclean(partition))
        {
            return Err(Violation::new(format!(
                "TIER-4: the manifest of {partition} has a gap, although no election was unclean"
            ))
            .partition(partition));
        }
        if elections.was_any_unclean() {
            self.allow_lost_starts(context);
        }
        self.check_leaders(context.look, &context.watch.writes)
    }

    /// Lets each partition start after the first records that unclean elections have lost from both tiers.
    fn allow_lost_starts(&self, context: &Context<'_>) {
        for (id, folder) in &self.contents.folders {
            let Some(topic) = folder.manifest().map(|manifest| manifest.topic()) else { continue };
            let removed = context.trimmed.of(topic).get(&id.index.0).copied().unwrap_or(0);
            let first = folder.first_remaining(removed);
            if removed < first && context.watch.excuses.elections.was_unclean(&folder.name()) {
                context.trimmed.note((topic.to_owned(), id.index.0), first);
            }
        }
    }

    /// TIER-4: a manifest has the records of the leader whose fence it has.
    fn check_leaders(&mut self, look: &ClusterView<'_>, writes: &Writes) -> Result<(), Violation> {
        for ((node, _, running), state) in look.replicas.iter().filter(|(_, state)| state.leads) {
            let id = PartitionId { topic: state.topic_id, index: state.index };
            let Some(folder) = self.contents.folders.get(&id) else { continue };
            let Some(manifest) = folder.manifest().filter(|manifest| manifest.fence().epoch == state.epoch)
            else {
                continue;
            };
            if self.compared.insert(id, manifest.version()) == Some(manifest.version()) {
                continue;
            }
            let (name, local_start) = (folder.name(), running.local_start(id.topic, id.index));
            let from = local_start.unwrap_or(state.log_end).max(manifest.log_start());
            let differs = |offset: &Offset| {
                let own = writes.chain(&name, *node).and_then(|chain| chain.covering(offset.0));
                state.log_end <= *offset
                    || own.is_some_and(|own| manifest.epoch_at(*offset) != Some(own.batch().leader_epoch()))
            };
            let lasts = folder.entries.iter().map(|entry| entry.end + -1);
            if let Some(offset) = lasts.filter(|last| from <= *last).find(differs) {
                return Err(Violation::new(format!(
                    "TIER-4: node {node} leads {name} in epoch {}, and its manifest has a record at offset {offset} that its log \
                     does not",
                    state.epoch
                )).node(node).partition(name).offset(offset));
            }
        }
        Ok(())
    }
}
