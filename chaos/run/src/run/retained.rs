//! The records that retention by time must leave: those younger than `retention.ms`, as long as the leader's
//! clock is right.

use std::{collections::BTreeMap, time::Duration};

use super::{Run, name};
use crate::{NO_PANIC, history::Outcome, plan::Timestamps, workload::TOPIC};

/// Clocks that are no further off are right: retention may come so much earlier.
const CLOCK_ERROR_MAX_MS: u64 = 3_000;

impl Run<'_> {
    /// Notes the partitions that are led by a node whose clock is wrong: it may have removed anything.
    pub(super) fn note_clocks(&mut self) {
        if self.plan.retained_ms == 0 {
            return;
        }
        for node in 1..=self.plan.nodes {
            if self.world.clock_error_ms(&name(node)).unsigned_abs() <= CLOCK_ERROR_MAX_MS {
                continue;
            }
            let served = self.nodes[node].served.lock().expect(NO_PANIC);
            let Some(running) = &*served else { continue };
            let image = running.quorum().image;
            let Some(topic) = image.topic(TOPIC) else { continue };
            let led =
                running.replicas().into_iter().filter(|state| state.leads && state.topic_id == topic.id);
            self.misjudged.extend(led.map(|state| state.index.0));
        }
    }

    /// Where records are removed by time: the first offset of each partition that must be left.
    pub(super) fn young(&self) -> Option<BTreeMap<i32, i64>> {
        if self.plan.retained_ms == 0 {
            return None;
        }
        let kept = Duration::from_millis(self.plan.retained_ms.saturating_sub(CLOCK_ERROR_MAX_MS));
        let since = self.world.elapsed().saturating_sub(kept);
        let mut young = BTreeMap::new();
        for (history, client) in self.clients.histories.iter().zip(&self.plan.clients) {
            let history = history.lock().expect(NO_PANIC);
            let is_young = |made: Timestamps, sent: Duration| match made {
                Timestamps::Now => since < sent,
                Timestamps::Future => true,
                // A segment is as old as the newest time in it: one that has a time hides those that have none, as in Kafka.
                Timestamps::Absent => client.timestamps == Timestamps::Absent && since < sent,
                Timestamps::Past | Timestamps::Mixed => false,
            };
            let acknowledged = history.records.iter().filter_map(|sent| match sent.outcome {
                Outcome::Acknowledged(offset) if 0 <= offset => {
                    Some((is_young(sent.made, sent.sent), offset))
                }
                _ => None,
            });
            let (young_ones, others): (Vec<_>, Vec<_>) = acknowledged.partition(|(is_young, _)| *is_young);
            // An unclean election may bring an earlier log back, with older records at the same offsets.
            let old = others.iter().map(|(_, offset)| *offset).max().filter(|_| self.plan.unclean);
            let mut offsets = young_ones.into_iter().map(|(_, offset)| offset).collect::<Vec<_>>();
            offsets.retain(|offset| old.is_none_or(|old| old < *offset));
            if let Some(first) =
                offsets.into_iter().min().filter(|_| !self.misjudged.contains(&history.partition))
            {
                young.insert(history.partition, first);
            }
        }
        Some(young)
    }
}
