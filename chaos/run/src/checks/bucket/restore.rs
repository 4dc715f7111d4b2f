//! Restores a cluster from a copy of the bucket that was made during the faults, and compares it with the original's history.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use ottla_broker::restore::from_bucket::Options;
use ottla_chaos_check::transactions::Written;
use ottla_client::cluster_admin::Place;
use ottla_core::{collect::CollectTree, env::objects::StoreConfig, types::Timestamp};
use ottla_sim::World;

use super::contents::{Contents, POINTS};
use crate::{
    checks::{Checker, model::Partition, writes::Writes},
    excuses::Relaxed,
    plan::{TieringPlan, Topic},
    workloads::{
        tiering::restored::{Restored, RestoredLog},
        transactions::{COPIER, TOPICS},
    },
};

/// Where the copy of the bucket is put, and where `--to` copies it again.
pub(crate) const URLS: [&str; 2] = ["file:///backup", "file:///restored"];

/// The bucket at one moment.
pub(crate) struct Backup {
    at: Timestamp,
    objects: Vec<(String, Bytes)>,
    /// How far each partition was uploaded, by its name.
    ends: BTreeMap<String, i64>,
    /// When its oldest restore point was written, in the run's time.
    oldest_point: Duration,
}

impl Backup {
    pub(super) fn new(world: &World, objects: Vec<(String, Bytes)>, contents: &Contents) -> Backup {
        let ends =
            contents.folders.values().filter_map(|folder| Some((folder.name(), folder.manifest()?.end().0)));
        let at = Timestamp(world.true_wall_ms());
        let written = objects.iter().filter_map(|(key, _)| contents.points.get(key)).min();
        let age = Duration::from_millis(written.map_or(0, |written| at.0 - written) as u64);
        Backup { at, objects, ends: ends.collect_tree(), oldest_point: world.elapsed().saturating_sub(age) }
    }

    /// Whether a partition with transactions had records at the oldest restore point that were not uploaded.
    fn lacks_transactions(&self, writes: &Writes) -> bool {
        writes.chains.iter().filter(|(partition, _)| !partition.starts_with("__")).any(
            |(partition, chains)| {
                let uploaded = self.ends.get(partition).copied().unwrap_or(0);
                let mut earlier = chains
                    .values()
                    .flat_map(|chain| chain.batches.values())
                    .filter(|batch| batch.first_at <= self.oldest_point);
                earlier.clone().any(|written| written.batch().is_transactional())
                    && earlier.any(|batch| batch.end() > uploaded)
            },
        )
    }

    /// Puts the objects into a bucket of their own, and returns the options that restore from it.
    pub(crate) fn publish(&self, world: &World, plan: &TieringPlan) -> Options {
        let bucket = world.bucket(URLS[0]);
        self.objects.iter().for_each(|(key, body)| bucket.overwrite(key, body.clone()));
        let store = |url: &str| StoreConfig::new(url).expect("the URL is valid");
        let mut options = Options::new(store(URLS[0]), vec!["data".to_owned()]);
        (options.nodes, options.takes_over) = (vec![1], !plan.restore_copies);
        options.to = plan.restore_copies.then(|| store(URLS[1]));
        options.until =
            (0 < plan.restore_back_ms).then(|| Timestamp(self.at.0 - plan.restore_back_ms as i64));
        options
    }
}

impl Checker<'_> {
    pub(crate) fn may_refuse(&self, plan: &TieringPlan, backup: &Backup, refusal: &str) -> bool {
        let mut watch = self.watch.lock();
        watch.excuses.note(Relaxed::RefusedRestore);
        // With these, the newest restore point may name records that the bucket no longer has.
        let may_lack = watch.excuses.elections.was_any_unclean()
            || backup.ends.keys().any(|partition| watch.excuses.clocks.led_until(partition).is_some())
            || 0 < plan.restore_back_ms + plan.off_at_ms;
        refusal.contains("no restore point that has all its transactions uploaded")
            && (may_lack || backup.lacks_transactions(&watch.writes))
            || plan.restore_back_ms > 0 && refusal.contains("the oldest restore point is from")
            || !backup.objects.iter().any(|(key, _)| key.starts_with(POINTS))
            || may_lack && refusal.contains("the bucket lacks records")
    }

    pub(crate) fn compare_restored(
        &self,
        plan: &TieringPlan,
        backup: &Backup,
        restored: &Restored,
    ) -> Result<(), String> {
        check_groups(restored)?;
        let elections = self.watch.lock().excuses.elections.clone();
        let is_clean = |(topic, index): &Place| !elections.was_unclean(&format!("{topic}-{index}"));
        for (place, log) in restored.logs.iter().filter(|(place, _)| is_clean(place)) {
            self.check_prefix(place, log)?;
            let (name, has_no_transactions) =
                (format!("{}-{}", place.0, place.1), place.0 == Topic::History.name());
            let uploaded =
                backup.ends.get(&name).filter(|_| has_no_transactions && plan.restore_back_ms == 0);
            if let Some(uploaded) = uploaded.filter(|uploaded| log.end < **uploaded) {
                return Err(format!(
                    "the restored {name} ends at offset {}, and was uploaded up to {uploaded}",
                    log.end
                ));
            }
        }
        if elections.affects_writers() {
            return Ok(());
        }
        check_transactions(&self.clients.transactions.lock(), restored)?;
        check_copies(restored)
    }

    /// A restored partition has the original's records between the offsets that were reported, and shows no aborted one.
    fn check_prefix(&self, (topic, index): &Place, restored: &RestoredLog) -> Result<(), String> {
        let model = self.models.partitions.get(topic).and_then(|all| all.get(index));
        let Some(model @ Partition { log: Some(log), .. }) = model else { return Ok(()) };
        let clock = model.clock(self.world);
        let original = |offset: i64| log.deliverable(offset, false, clock).filter(|_| offset < restored.end);
        let mut offsets = restored.start..restored.log_end.max(restored.end);
        if let Some(offset) = offsets.find(|offset| restored.all.get(offset).copied() != original(*offset)) {
            return Err(format!("the restored {topic}-{index} differs from the original at offset {offset}"));
        }
        match restored.committed.keys().find(|offset| log.deliverable(**offset, true, clock).is_none()) {
            Some(offset) => {
                Err(format!("the restored {topic}-{index} shows the aborted record at offset {offset}"))
            }
            None => Ok(()),
        }
    }
}

/// Checks that no group's committed offset is beyond the end of its partition.
fn check_groups(restored: &Restored) -> Result<(), String> {
    for (group, offsets) in &restored.offsets {
        for (place @ (topic, index), offset) in offsets {
            let end = restored.logs.get(place).map_or(0, |log| log.log_end);
            if end < *offset {
                return Err(format!(
                    "group {group} is at offset {offset} of the restored {topic}-{index}, which ends at {end}"
                ));
            }
        }
    }
    Ok(())
}

fn committed<'a>(
    restored: &'a Restored,
    topic: &str,
    index: i32,
) -> impl Iterator<Item = (&'a i64, &'a String)> + use<'a> {
    restored.logs.get(&(topic.to_owned(), index)).into_iter().flat_map(|log| &log.committed)
}

/// Checks that each transaction was restored completely or not at all.
fn check_transactions(transactions: &[Written], restored: &Restored) -> Result<(), String> {
    let is_there =
        |(index, value): &(i32, String)| committed(restored, TOPICS[0], *index).any(|(_, own)| own == value);
    for Written { records, .. } in transactions {
        let (there, missing): (Vec<_>, Vec<_>) = records.iter().partition(|record| is_there(record));
        if let (Some((_, there)), Some((_, missing))) = (there.first(), missing.first()) {
            return Err(format!("the restored cluster has {there}, and lacks {missing} of its transaction"));
        }
    }
    Ok(())
}

/// Checks that the transactional copier would resume without skipping or repeating a record.
fn check_copies(restored: &Restored) -> Result<(), String> {
    for place @ (_, index) in restored.logs.keys().filter(|(topic, _)| topic == TOPICS[0]) {
        let offset =
            restored.offsets.get(COPIER).and_then(|offsets| offsets.get(place)).copied().unwrap_or(0);
        let read: Vec<_> = committed(restored, TOPICS[0], *index)
            .filter(|(at, _)| **at < offset)
            .map(|(_, value)| value)
            .collect();
        let copies: Vec<_> = committed(restored, TOPICS[1], *index).map(|(_, value)| value).collect();
        if read != copies {
            return Err(format!(
                "the restored {}-{index} has {} records before its copier's offset {offset}, and {} copies",
                TOPICS[0],
                read.len(),
                copies.len()
            ));
        }
    }
    Ok(())
}
