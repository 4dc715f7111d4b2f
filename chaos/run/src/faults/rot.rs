//! Corrupts files on disk, and tracks the corruption until it is repaired, because no other node may lose
//! data before then.

use std::time::Duration;

use ottla_core::{
    collect::CollectTree,
    env::disk::parent,
    log::{
        checkpoint,
        journal::{self, BLOCK_BYTES},
    },
    types::PartitionIndex,
};
use ottla_sim::{Crash, durability::Durability};

use super::{Nemesis, state::CorruptByte};
use crate::{
    checks::position::FilePosition,
    common::hosts::name,
    journal::Fact,
    plan::{Damage, File},
    workloads::target::TOPIC,
};

/// After this many refused starts following damage, the operator replaces the node's disk.
const REFUSALS_MAX: u32 = 3;
/// How long a node keeps running after it has lost an open file. No other fault begins meanwhile.
const RUNS_WITHOUT_FILE: Duration = Duration::from_millis(500);

/// Whether a node loses nothing by this damage, even if no other node has its data.
pub(crate) fn is_harmless(file: File, damage: Damage) -> bool {
    // A flipped bit in an offset index or in the leader epochs cannot be distinguished from a corrupt
    // segment.
    file.is_derived() && (damage != Damage::Flip || !matches!(file, File::OffsetIndex | File::LeaderEpochs))
}

impl Nemesis<'_, '_> {
    fn recovery_points(&self, node: usize) -> checkpoint::Offsets {
        let text = self.world.read_file(&name(node), checkpoint::RECOVERY_POINT_FILE).unwrap_or_default();
        String::from_utf8(text).ok().and_then(|text| checkpoint::parse(&text)).unwrap_or_default()
    }

    /// Returns the path and size of a partition's oldest segment on a node, if it is closed and below the
    /// recovery point. An invalid batch there is corruption, and cannot be a torn tail.
    pub(crate) fn oldest_segment(&self, node: usize, partition: i32) -> Option<(String, u64)> {
        let dir = format!("{TOPIC}-{partition}/");
        let is_log =
            |(path, size): &(String, u64)| path.starts_with(&dir) && path.ends_with(".log") && 0 < *size;
        let mut logs = self.world.files(&name(node)).into_iter().filter(is_log);
        let (oldest, (next, _)) = (logs.next()?, logs.next()?);
        let next: i64 = next[dir.len()..].strip_suffix(".log")?.parse().ok()?;
        let durable = *self.recovery_points(node).get(&(TOPIC.to_owned(), PartitionIndex(partition)))?;
        (next <= durable.0).then_some(oldest)
    }

    /// Corrupts a byte of a partition's oldest segment on a node, or makes its sector unreadable, if other
    /// replicas have the data.
    pub(crate) fn rot(&mut self, node: usize, partition: i32, is_readable: bool) {
        let Some((path, size)) = self.oldest_segment(node, partition) else { return self.miss() };
        if self.allow_data_loss() {
            let at = self.faults.draws.below(size);
            self.damage_byte(node, &path, at, is_readable);
        }
    }

    fn damage_byte(&mut self, node: usize, path: &str, at: u64, is_readable: bool) {
        let (world, name) = (self.world, name(node));
        if if is_readable { world.corrupt(&name, path, at) } else { world.break_sector(&name, path, at) } {
            let byte = if is_readable { world.byte_of(&name, path, at) } else { None };
            let what = if is_readable { "changes" } else { "cannot be read any more" };
            world.trace(&name, format_args!("byte {at} of {path} {what}"));
            self.faults.losses.corrupt.push(CorruptByte { node, path: path.to_owned(), at, byte });
            self.note_damage(node, path);
            self.forget_repaired();
        }
    }

    /// May damage one block in each journal file of a node that has just crashed. The journal must survive
    /// that without loss, so no check is relaxed.
    pub(crate) fn damage_journal_block(&mut self, node: usize) {
        let (used, name) = (self.checker.watch.lock().writes.journals.take_used(node), name(node));
        for (FilePosition { disk, path, .. }, blocks) in used {
            // The header and the last record are the hardest cases.
            let block = match self.faults.draws.below(4) {
                0 => continue,
                1 => 0,
                2 => blocks - 2,
                _ => self.faults.draws.below(blocks),
            };
            let at = block * BLOCK_BYTES as u64;
            let is_damaged = match self.faults.draws.below(3) {
                0 => self.world.corrupt(&disk, &path, at + self.faults.draws.below(100)),
                1 => self.world.zero(&disk, &path, at, 512),
                _ => self.world.zero(&disk, &path, at, BLOCK_BYTES),
            };
            if is_damaged {
                self.world.trace(&name, format_args!("block {block} of {path} is damaged"));
            }
        }
    }

    /// Notes that a fault has damaged a file.
    pub(crate) fn note_damage(&mut self, node: usize, path: &str) {
        self.checker.watch.lock().excuses.disks.damage(node, path);
        self.cluster.record(&name(node), Fact::Damaged(path.to_owned()));
    }

    /// Returns the byte ranges that may be damaged in one kind of file on a node, each as path, position and
    /// length. In a log, these are the durable batches below the recovery point.
    pub(crate) fn damageable(&self, node: usize, file: File) -> Vec<(String, u64, u64)> {
        let name = name(node);
        if !matches!(file, File::Segment | File::MetadataSegment) {
            let is_in_use = |path: &str| {
                if file == File::Other {
                    return journal::FILES.contains(&path);
                }
                !path.ends_with(".tmp") && !path.ends_with(".deleted") && !parent(path).contains('.')
            };
            let files = self
                .world
                .files(&name)
                .into_iter()
                .filter(|(path, size)| File::of(path) == file && is_in_use(path) && 0 < *size);
            return files.map(|(path, size)| (path, 0, size)).collect();
        }
        let (watch, mut places) = (self.checker.watch.lock(), Vec::new());
        for ((topic, index), point) in self.recovery_points(node) {
            let batches = watch
                .writes
                .chain(&format!("{topic}-{index}"), node)
                .into_iter()
                .flat_map(|chain| chain.batches.values());
            let durable = batches
                .filter(|batch| batch.end() <= point.0 && File::of(&batch.place.path) == file)
                .filter(|batch| batch.durability(self.world) == Durability::Durable);
            places.extend(
                durable.map(|batch| {
                    (batch.place.path.to_string(), batch.place.position, batch.bytes.len() as u64)
                }),
            );
        }
        places
    }

    /// Ends a node's process, and damages one of its files.
    pub(crate) async fn corrupt(&mut self, node: usize, file: File, damage: Damage) {
        let may_damage = is_harmless(file, damage) || self.allow_data_loss();
        let is_open = self.plan.machine.loses_open_files
            && damage != Damage::Flip
            && matches!(file, File::Segment | File::Other);
        self.cluster.nodes[node].downs += 1;
        if may_damage && is_open {
            self.damage_file(node, file, damage);
            self.world.sleep(RUNS_WITHOUT_FILE).await;
        }
        self.down(node, Crash::Process).await;
        if may_damage && !is_open {
            self.damage_file(node, file, damage);
        }
    }

    fn damage_file(&mut self, node: usize, file: File, damage: Damage) {
        let (is_harmless, mut places) = (is_harmless(file, damage), self.damageable(node, file));
        if places.is_empty() {
            return self.miss();
        }
        let (path, from, len) = places.swap_remove(self.faults.draws.below(places.len() as u64) as usize);
        let at = from + self.faults.draws.below(len);
        match damage {
            Damage::Flip if is_harmless => _ = self.world.corrupt(&name(node), &path, at),
            Damage::Flip => self.damage_byte(node, &path, at, true),
            Damage::Empty => _ = self.world.empty_file(&name(node), &path),
            Damage::Remove => _ = self.world.lose_dir(&name(node), &path),
        }
        if is_harmless || damage != Damage::Flip {
            self.note_damage(node, &path);
        }
        if !is_harmless {
            self.faults.losses.refusals.insert(node, 0);
        }
    }

    /// Counts a refused start of a stopped node after damage that the other nodes can repair. After
    /// `REFUSALS_MAX` refusals, replaces its disk, as the manual instructs.
    pub(crate) fn replace_if_refused(&mut self, node: usize) {
        let is_failing = self.faults.losses.failing.contains_key(&node);
        let Some(refusals) = self.faults.losses.refusals.get_mut(&node).filter(|_| !is_failing) else {
            return;
        };
        *refusals += 1;
        if REFUSALS_MAX <= *refusals {
            self.lose_disk(node);
        }
    }

    /// Forgets the corrupt bytes that were repaired, or were removed with their file.
    pub(crate) fn forget_repaired(&mut self) {
        if self.faults.losses.corrupt.is_empty() {
            return;
        }
        let world = self.world;
        self.faults.losses.corrupt.retain(|CorruptByte { node, path, at, byte }| match byte {
            Some(_) => world.byte_of(&name(*node), path, *at) == *byte,
            None => world.is_broken(&name(*node), path, *at),
        });
        self.checker.invariants.corrupt = self
            .faults
            .losses
            .corrupt
            .iter()
            .map(|corrupt| (corrupt.node, parent(&corrupt.path).to_owned()))
            .collect_tree();
    }
}
