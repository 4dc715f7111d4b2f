//! The records that retention by time must not delete: those younger than `retention.ms`, as long as the
//! leader's clock is correct.

use std::{collections::BTreeMap, time::Duration};

use super::Checker;
use crate::{cluster::Cluster, history::Outcome, plan::Timestamps, workloads::target::TOPIC};

/// A clock with at most this error counts as correct, so retention may delete records this much earlier.
const CLOCK_ERROR_MAX_MS: u64 = 3_000;

impl Checker<'_> {
    /// Notes the partitions about which a node decides while its clock is wrong.
    pub(crate) fn note_clocks(&self, cluster: &Cluster<'_>) {
        let clocks = &mut self.watch.lock().excuses.clocks;
        if !(1..=self.plan.nodes).any(|node| clocks.is_wrong(node)) {
            return;
        }
        // A leader stamps records with the time of the other running brokers, if they are all ahead of it.
        let mut views = cluster.quorum();
        views.retain(|(node, _)| self.plan.brokers().contains(node));
        let is_outvoted =
            views.iter().filter(|(node, _)| !clocks.is_wrong(*node)).count() == 1 && views.len() > 1;
        // A node acts on its own metadata, which may be old, and also while it starts or stops.
        for (node, view) in views {
            for (topic, (index, partition)) in
                view.image.topics().flat_map(|topic| topic.indexed().map(move |p| (topic, p)))
            {
                let is_misled =
                    is_outvoted && partition.leader.is_some_and(|leader| leader.0 as usize == node);
                if is_misled || partition.replicas.iter().any(|node| clocks.is_wrong(*node as usize)) {
                    let leads = partition.leader.is_some_and(|leader| clocks.is_wrong(leader.0 as usize));
                    clocks.note_replica(format!("{}-{index}", topic.name), leads, self.world.elapsed());
                }
            }
        }
    }

    /// With retention by time, returns the first offset of each partition that must remain.
    pub(crate) fn young(&self) -> Option<BTreeMap<i32, i64>> {
        if self.plan.retained_ms == 0 {
            return None;
        }
        let kept = Duration::from_millis(self.plan.retained_ms.saturating_sub(CLOCK_ERROR_MAX_MS));
        let since = self.world.elapsed().saturating_sub(kept);
        let mut young = BTreeMap::new();
        for (history, client) in self.clients.histories.iter().zip(&self.plan.clients) {
            let history = history.lock();
            let partition = format!("{TOPIC}-{}", history.partition);
            let excuses = &self.watch.lock().excuses;
            let is_young = |made: Timestamps, sent: Duration| match made {
                Timestamps::Now => since < sent,
                Timestamps::Future => true,
                // As in Kafka, a segment's age is that of its newest timestamp, so a record with a timestamp
                // hides those without.
                Timestamps::Absent => client.timestamps == Timestamps::Absent && since < sent,
                Timestamps::Past | Timestamps::Mixed => false,
            };
            let wrong_until = excuses.clocks.led_until(&partition);
            let acknowledged = history.records.iter().filter_map(|sent| match sent.outcome {
                Outcome::Acknowledged(offset) if 0 <= offset => {
                    Some((is_young(sent.made, sent.sent) && wrong_until < Some(sent.sent), offset))
                }
                _ => None,
            });
            let (young_ones, others): (Vec<_>, Vec<_>) = acknowledged.partition(|(is_young, _)| *is_young);
            // An unclean election may bring an earlier log back, with older records at the same offsets.
            let old = others
                .iter()
                .map(|(_, offset)| *offset)
                .max()
                .filter(|_| excuses.elections.was_unclean(&partition));
            let mut offsets = young_ones.into_iter().map(|(_, offset)| offset).collect::<Vec<_>>();
            offsets.retain(|offset| old.is_none_or(|old| old < *offset));
            if let Some(first) = offsets.into_iter().min() {
                young.insert(history.partition, first);
            }
        }
        Some(young)
    }
}
