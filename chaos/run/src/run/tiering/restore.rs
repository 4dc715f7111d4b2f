//! Restores a cluster from a copy of the bucket that was made during the faults, and compares it with the original's history.

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_broker::restore::from_bucket::Options;
use ottla_chaos_check::transactions::Written;
use ottla_client::cluster_admin::Place;
use ottla_core::{env::objects::StoreConfig, types::Timestamp};
use ottla_sim::{Crash, World};

use super::contents::Contents;
use crate::{
    NO_PANIC,
    plan::{Oracle, Plan, TieringPlan, Topic},
    run::{Run, config_at},
    tiering::{
        broker_settings,
        restored::{NODE, Restored, RestoredLog, restore_node, start_and_read},
    },
    transactions::{COPIER, TOPICS},
    workload::slot,
};

pub(super) const POINTS: &str = "backup/points/";
/// Where the copy of the bucket is put, and where `--to` copies it again.
const URLS: [&str; 2] = ["file:///backup", "file:///restored"];

/// The bucket at one moment.
pub(super) struct Backup {
    at: Timestamp,
    objects: Vec<(String, Bytes)>,
    /// How far each partition was uploaded, by its name.
    ends: BTreeMap<String, i64>,
}

impl Backup {
    pub(super) fn new(world: &World, objects: Vec<(String, Bytes)>, contents: &Contents) -> Backup {
        let ends =
            contents.folders.values().filter_map(|folder| Some((folder.name(), folder.manifest()?.end().0)));
        Backup { at: Timestamp(world.true_wall_ms()), objects, ends: ends.collect() }
    }

    /// Puts the objects into a bucket of their own, and returns the options that restore from it.
    fn publish(&self, world: &World, plan: &TieringPlan) -> Options {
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

impl Run<'_> {
    /// Ends all nodes, and checks the restored cluster. Returns the violation.
    pub(in crate::run) async fn check_restore(&mut self) -> Result<Option<String>, String> {
        let is_checked = self.plan.oracle == Oracle::Promise && self.violations.is_empty();
        let Some(run) = self.tiering.as_mut().filter(|_| is_checked) else { return Ok(None) };
        let (Some(backup), plan, world) = (run.backup.take(), run.plan, self.world) else { return Ok(None) };
        world.remark("plan", format_args!("end: restores from the bucket"));
        for node in 1..=self.plan.nodes {
            self.down(node, Crash::Process).await;
        }
        let alone = Plan { nodes: 1, min_in_sync: 1, ..self.plan.clone() };
        let mut config = config_at(&alone, 1, |_| NODE.to_owned());
        // Retention would remove records while they are read.
        let own = [("node.id", "1".to_owned()), ("log.retention.check.interval.ms", "3600000".to_owned())];
        for (name, value) in
            broker_settings(&plan, URLS[usize::from(plan.restore_copies)]).into_iter().chain(own)
        {
            config.set(name, &value).expect("the settings are valid");
        }
        let restoring = restore_node(world.boot(NODE), config.clone(), backup.publish(world, &plan));
        let checked = match self.on_restored_node(async { Ok(restoring.await) }).await? {
            Ok((_, Some(refusal))) if !self.may_refuse(&plan, &backup, &refusal) => {
                Err(format!("the restore is refused: {refusal}"))
            }
            Ok((Some(report), _)) => {
                let restored =
                    self.on_restored_node(start_and_read(world.boot(NODE), config, report)).await?;
                restored.and_then(|restored| self.compare_restored(&plan, &backup, &restored))
            }
            other => other.map(drop),
        };
        Ok(checked.err().map(|what| format!("TIER-8: {what}")))
    }

    /// Runs a process on the restored node, which then loses power.
    async fn on_restored_node<T: Send + 'static>(
        &mut self,
        process: impl Future<Output = Result<T, String>> + Send + 'static,
    ) -> Result<Result<T, String>, String> {
        let (sender, result) = slot();
        self.world.spawn(NODE, async move {
            let done = process.await;
            *sender.lock().expect(NO_PANIC) = Some(done);
        });
        let done = self.await_result(result, 120, "the restored node is not read within two minutes").await;
        self.world.crash(NODE, Crash::Power).await;
        done
    }

    fn may_refuse(&self, plan: &TieringPlan, backup: &Backup, refusal: &str) -> bool {
        // With these, the newest restore point may name records that the bucket no longer has.
        let may_lack =
            self.plan.unclean || self.models.has_wrong_clocks || 0 < plan.restore_back_ms + plan.off_at_ms;
        refusal.contains("no restore point has all its transactions uploaded")
            || refusal.contains("the oldest restore point is from")
            || !backup.objects.iter().any(|(key, _)| key.starts_with(POINTS))
            || may_lack && refusal.contains("the bucket lacks records")
    }

    fn compare_restored(
        &self,
        plan: &TieringPlan,
        backup: &Backup,
        restored: &Restored,
    ) -> Result<(), String> {
        check_groups(restored)?;
        if self.plan.unclean {
            return Ok(());
        }
        for (place, log) in &restored.logs {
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
        check_transactions(&self.clients.transactions.lock().expect(NO_PANIC), restored)?;
        check_copies(restored)
    }

    /// A restored partition has the original's records between the offsets that were reported, and shows no aborted one.
    fn check_prefix(&self, (topic, index): &Place, restored: &RestoredLog) -> Result<(), String> {
        let model = self.models.partitions.get(topic).and_then(|all| all.get(index));
        let (Some(log), clock) = (model.and_then(|model| model.log.as_ref()), self.models.clock(self.world))
        else {
            return Ok(());
        };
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

/// No group is beyond its data.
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

/// A transaction is there whole, or not at all.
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

/// The client that copies records in transactions would go on without skipping or repeating one.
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
