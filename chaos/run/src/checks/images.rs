//! Crash images: at a power loss, the checker recovers several possible states of the disk, and the run
//! continues with one of them.
//!
//! This finds a bug that depends on which sectors were written, even if the run's seed does not choose those
//! sectors.

use std::time::Duration;

use ottla_broker::inspect::{RecoveredLog, recover};
use ottla_chaos_check::Violation;
use ottla_core::{
    record::BatchView,
    types::{Offset, PartitionId},
};
use ottla_sim::{Crash, media::Disks};

use super::{Checker, invariants::DurableLog, units::units};
use crate::{
    cluster::Cluster,
    common::{hosts::name, settings::config, slot::slot},
    plan::Flush,
};

/// The host that recovers the images. It is not part of the cluster.
const IMAGE: &str = "image";

impl Checker<'_> {
    /// Recovers some crash images of a node that is about to lose power. RECOVERY-1: every durable record is
    /// recovered unchanged.
    pub(crate) async fn recover_images(&mut self, cluster: &Cluster<'_>, node: usize) {
        if self.plan.images == 0 || !self.world.is_up(&name(node)) {
            return;
        }
        let durable = match &*cluster.nodes[node].served.lock() {
            Some(running) => self.invariants.durable_logs(node, cluster.nodes[node].incarnation, running),
            None => return,
        };
        let images = self.world.crash_images(&name(node), self.plan.images);
        for (number, image) in images.into_iter().enumerate() {
            let again = (number == 0).then(|| image.clone());
            let mut verdict = self.recover_image(node, image, &durable, None).await;
            if let (Ok(()), Some(image)) = (&verdict, again) {
                // Repeat the recovery with a second power loss in the middle of it.
                let after = Duration::from_micros(self.image_random.below(3_000));
                verdict = self.recover_image(node, image, &durable, Some(after)).await;
            }
            if let Err(why) = verdict {
                let violation = why.reworded(|why| format!("RECOVERY-1: node {node}, image {number}: {why}"));
                self.found.get_or_insert(violation.node(node).at(self.world.elapsed()));
            }
        }
    }

    async fn recover_image(
        &mut self,
        node: usize,
        image: Disks,
        durable: &[DurableLog],
        loses_power: Option<Duration>,
    ) -> Result<(), Violation> {
        let world = self.world;
        let id = |durable: &DurableLog| PartitionId { topic: durable.topic_id, index: durable.partition.1 };
        let partitions: Vec<_> =
            durable.iter().map(|durable| (durable.partition.0.clone(), id(durable))).collect();
        if !world.nodes().contains(IMAGE) {
            world.boot(IMAGE);
            world.crash(IMAGE, Crash::Power).await;
        }
        world.put_disks(IMAGE, image);
        if let Some(after) = loses_power {
            let (env, config, partitions) = (world.boot(IMAGE), config(self.plan, node), partitions.clone());
            world.spawn(IMAGE, async move { drop(recover(&env, &config, &partitions).await) });
            world.sleep(after).await;
            world.crash(IMAGE, Crash::Power).await;
        }
        let (env, config) = (world.boot(IMAGE), config(self.plan, node));
        let (result, mut taken) = slot();
        world.spawn(IMAGE, async move {
            let recovered = recover(&env, &config, &partitions).await;
            *result.lock() = Some(recovered);
        });
        let mut recovered = None;
        for _ in 0..10_000 {
            recovered = taken();
            if recovered.is_some() {
                break;
            }
            world.sleep(Duration::from_millis(1)).await;
        }
        world.crash(IMAGE, Crash::Process).await;
        let recovered = recovered
            .unwrap_or_else(|| Err("it is not recovered within ten seconds".into()))
            .map_err(Violation::new)?;
        let must_sync = self.plan.flush == Flush::Each;
        let ends_tiering = self.plan.tiering.is_some_and(|tiering| 0 < tiering.off_at_ms);
        durable.iter().try_for_each(|durable| {
            check_recovered(durable, recovered.get(&durable.partition), must_sync, ends_tiering)
        })
    }
}

/// Checks that the recovered log contains the durable part of the original.
fn check_recovered(
    durable: &DurableLog,
    log: Option<&RecoveredLog>,
    must_sync: bool,
    ends_tiering: bool,
) -> Result<(), Violation> {
    let (topic, index) = &durable.partition;
    let wrong = |offset: Offset, what: String| {
        Err(Violation::new(format!("{topic}-{index} {what}")).partition_of(topic, index).offset(offset))
    };
    let Some(log) = log else {
        let lost = durable.units.iter().find(|unit| must_sync && unit.end <= durable.end);
        return lost.map_or(Ok(()), |unit| wrong(unit.base, "is gone".into()));
    };
    // A follower that restarts at its leader's log start checkpoints that offset before it removes its own records.
    let has_restarted = log.start == log.end && Some(log.start) <= durable.restarts_up_to;
    let start = if has_restarted { log.start.max(durable.start) } else { durable.start };
    let mut lasting = durable.units.iter().filter(|unit| start <= unit.base && unit.end <= durable.end);
    let lost = lasting.find(|unit| must_sync && (log.end < unit.end || unit.end <= log.start));
    if let Some(unit) = lost {
        let (start, end) = (log.start, log.end);
        return wrong(unit.base, format!("goes from {start} to {end}, and {unit:?} was durable"));
    }
    // The log start is checkpointed later than it advances in memory.
    let local_start =
        log.batches.first().and_then(|bytes| BatchView::new(bytes)).map(|batch| batch.base_offset());
    // When tiering is turned off, the log start advances to the local start. Until that is checkpointed, recovery finds the old one.
    let is_remote_below = |local: &Offset| durable.is_tiered || ends_tiering && *local <= durable.start;
    let start = local_start.filter(is_remote_below).map_or(log.start, |local| local.max(log.start));
    let mut known = durable.units.iter().skip_while(|unit| unit.end <= start);
    let first = durable.units.first().map_or(Offset(0), |unit| unit.base);
    let found =
        log.batches.iter().flat_map(|bytes| units(bytes, durable.is_compacted, log.start.max(durable.start)));
    for found in found.filter(|found| first <= found.base && log.start < found.end) {
        match known.next() {
            Some(unit) if unit.agrees(&found) => {}
            Some(unit) if durable.end < unit.end => return Ok(()),
            Some(unit) => return wrong(unit.base, format!("has {found:?} where {unit:?} was")),
            None => return Ok(()),
        }
    }
    Ok(())
}
