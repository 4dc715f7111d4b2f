//! A partition whose log is compacted while it is written and read.

use std::io;

use ottla_core::{
    env::{Env, disk::Trouble},
    log::{
        Log,
        compaction::{Compaction, CompactionRules, Dirt, Replaced, Replacement},
        retention_clock::Expiry,
    },
    planted,
    types::{Offset, Timestamp},
};

use super::{Inner, Partition};

impl<E: Env> Inner<E> {
    /// Up to where the log may be compacted: what is committed and decided, and what a start after a crash believes. It reads
    /// the rest again, and would take a compacted segment for one that goes too far.
    fn compactable_to(&self, log: &Log<E::Disk>) -> Offset {
        let (stable, kept) = (log.last_stable(self.high_watermark), self.kept_recovery_point);
        planted!("compaction/passes-what-is-open": stable = self.high_watermark);
        planted!("compaction/passes-the-checkpoint": kept = stable);
        stable.min(kept)
    }
}

impl<E: Env> Partition<E> {
    /// How much could be compacted; `None` if nothing can be.
    pub(crate) fn dirt(&self, now: Timestamp, expiry: &Expiry) -> Option<Dirt> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        log.dirt(inner.compactable_to(log), now, expiry)
    }

    /// How much could be compacted after a checkpoint.
    pub(crate) fn dirt_after_checkpoint(&self, now: Timestamp, expiry: &Expiry) -> Option<Dirt> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        log.dirt_after_checkpoint(log.last_stable(inner.high_watermark), now, expiry)
    }

    /// Begins to compact the log, unless its settings have changed since it was found due.
    pub(crate) fn compact(&self, rules: &CompactionRules) -> Option<Compaction<E::Disk>> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        let limit = inner.compactable_to(log);
        log.dirt(limit, rules.now, &rules.expiry).map(|_| log.compact(limit, rules))
    }

    /// Puts a compacted segment in its place; returns the log's directory, and what is to be retired once that is synced.
    pub(crate) fn replace(&self, new: Replacement<E::Disk>) -> Option<(String, Replaced)> {
        let mut inner = self.lock();
        let log = inner.log.as_mut().ok()?;
        let (dir, replaced) = (log.dir().to_owned(), log.replace(new));
        let replaced = inner.whole_result("replacing segments", replaced).ok()??;
        Some((dir, replaced))
    }

    /// Renames the files of replaced segments; returns the new names, to be removed. A partition that is gone has none:
    /// another one may have the directory's name.
    pub(crate) fn retire(&self, replaced: &Replaced) -> Vec<String> {
        let mut inner = self.lock();
        let Ok(log) = &inner.log else { return Vec::new() };
        let retired = log.retire(replaced);
        inner.disk_result("renaming replaced segments", retired).unwrap_or_default()
    }

    /// Notes up to where the log was compacted, unless it was cut since that began.
    pub(crate) fn compacted(&self, to: Offset, generation: u64) {
        if let Ok(log) = &mut self.lock().log
            && log.generation() == generation
        {
            log.compacted(to);
        }
    }

    /// Whether the log was cut since it had this generation.
    pub(crate) fn was_cut(&self, generation: u64) -> bool {
        self.lock().log.as_ref().is_ok_and(|log| log.generation() != generation)
    }

    /// Up to where the log was compacted.
    pub(crate) fn compacted_to(&self) -> Offset {
        self.lock().log.as_ref().map_or(Offset(0), |log| log.compacted_to())
    }

    /// Notes that the log cannot be compacted: damage is damage to its readers, too.
    pub(crate) fn cannot_compact(&self, from: Offset, e: &io::Error) {
        if Trouble::of(e) == Trouble::Damaged {
            self.lock().cannot_read(from, e);
        }
    }
}
