//! A run's part in tiered storage: it breaks the store, checks the bucket against the replicas, and restores from it.

mod contents;
mod restore;
mod settle;
mod store;

use std::{collections::BTreeMap, time::Duration};

use ottla_core::{
    env::{Disk, OpenMode, disk::begin_write, mem::MemDisk},
    log::local_start::{LOCAL_START_FILE, LocalStart},
    types::{Offset, PartitionId},
};
use ottla_sim::World;

use self::{contents::Contents, restore::Backup, store::Store};
use super::{
    invariants::Look,
    model::Context,
    monitor::writes::{LocalStartWrite, Writes},
};
use crate::{
    notebook::Notebook,
    plan::{Plan, TieringPlan, Topic},
    tiering::{self, reader},
    workload::Target,
};

const OPERATOR: &str = "tiering-operator";
const READER: &str = "late-reader";

/// The bucket of a run, and what was observed of it.
pub(super) struct TieringRun {
    pub(super) plan: TieringPlan,
    store: Store,
    contents: Contents,
    /// How many changes of the bucket `contents` has.
    changes: usize,
    /// The version of each manifest that was last compared with its leader's log.
    compared: BTreeMap<PartitionId, u64>,
    backup: Option<Backup>,
}

fn parse(write: &LocalStartWrite) -> Option<LocalStart> {
    let disk = MemDisk::default();
    disk.create_dir("log").ok()?;
    let file = disk.open(&format!("log/{LOCAL_START_FILE}"), OpenMode::Create).ok()?;
    begin_write(&disk, &file, 0, write.bytes.clone()).ok()?;
    LocalStart::read(&disk, "log").ok()?
}

impl TieringRun {
    pub(super) fn of(world: &World, plan: &Plan) -> Option<TieringRun> {
        let plan = plan.tiering()?;
        Some(TieringRun {
            plan,
            store: Store::new(world, plan),
            contents: Contents::default(),
            changes: 0,
            compared: BTreeMap::new(),
            backup: None,
        })
    }

    /// The nodes of its clients.
    pub(super) fn names(&self) -> [String; 2] {
        [OPERATOR, READER].map(str::to_owned)
    }

    pub(super) fn start(&self, world: &World, to: &Target, notebook: &Notebook) {
        let operator = tiering::operate(world.boot(OPERATOR), self.plan, to.clone());
        world.spawn(OPERATOR, operator);
        let reader = reader::read(world.boot(READER), to.clone(), notebook.of(READER));
        world.spawn(READER, reader);
    }

    /// When the store's outage ends.
    pub(super) fn outage_end(&self) -> Duration {
        let TieringPlan { outage_at_ms, outage_ms, .. } = self.plan;
        Duration::from_millis(if outage_ms == 0 { 0 } else { outage_at_ms + outage_ms })
    }

    /// Whether requests to the store may fail now.
    pub(super) fn has_faults(&self) -> bool {
        self.store.has_faults()
    }

    /// Does what the plan has for this moment.
    pub(super) fn advance(&mut self, world: &World) {
        self.store.advance(world);
        if Duration::from_millis(self.plan.restore_at_ms) <= world.elapsed() {
            self.back_up(world);
        }
    }

    /// Ends the faults of the store.
    pub(super) fn heal(&mut self, world: &World) {
        self.back_up(world);
        self.store.heal();
    }

    fn back_up(&mut self, world: &World) {
        if 0 < self.plan.restore_at_ms && self.backup.is_none() {
            self.backup = Some(Backup::new(world, self.store.objects(), &self.contents));
        }
    }

    /// Whether a partition may lack records between its start and its end.
    pub(super) fn has_gap(&self) -> bool {
        self.contents.has_gap
    }

    /// Checks what the nodes have done to the bucket and to their local starts since the last look, in its order.
    ///
    /// # Errors
    /// The violation.
    pub(super) fn check(&mut self, context: &mut Context<'_>, has_wrong_clocks: bool) -> Result<(), String> {
        let retention_ms = if has_wrong_clocks { 0 } else { self.plan.backup_retention_ms as i64 };
        let changes = self.store.bucket.history(self.changes);
        self.changes += changes.len();
        let mut changes = changes.iter().peekable();
        for write in std::mem::take(&mut context.watch.writes.local_starts) {
            while let Some(change) = changes.next_if(|change| change.at_ms <= write.at_ms) {
                self.contents.apply(change, retention_ms)?;
            }
            let start =
                parse(&write).ok_or(format!("TIER-1: node {} writes no valid local start", write.node))?;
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
        if self.contents.has_gap && !context.plan.unclean {
            return Err(
                "TIER-4: a manifest has a gap of lost records, although no election is unclean".into()
            );
        }
        if context.plan.unclean {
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
            if removed < first {
                context.trimmed.note((topic.to_owned(), id.index.0), first);
            }
        }
    }

    /// TIER-4: a manifest has the records of the leader whose fence it has.
    fn check_leaders(&mut self, look: &Look<'_>, writes: &Writes) -> Result<(), String> {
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
                return Err(format!(
                    "TIER-4: node {node} leads {name} in epoch {}, and its manifest has a record at offset {offset} that its log \
                     does not",
                    state.epoch
                ));
            }
        }
        Ok(())
    }
}
