//! Observes the leaders of a queue, and checks its history.

mod leaders;

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_check::Violation;
use ottla_chaos_check::queue::{Evidence, Place, RequiredRecord, Rules, check_completion, check_deliveries};
use ottla_sim::World;

use self::leaders::Leaders;
use super::{
    Checker,
    model::{Models, Partition},
    share_state::StateWrites,
};
use crate::{
    cluster::view::ClusterView,
    plan::{DeadLetters, Oracle, Order, Plan},
    workloads::queue::{Queue, QueueState, TOPIC, ending::Final},
};

/// The queue of a run, and what was observed of it.
pub(crate) struct QueueChecks {
    pub(crate) queue: Queue,

    is_compacted: bool,
    leaders: Leaders,
    /// The end of each partition when it was first assigned. With `latest`, the group starts there or earlier.
    ends_at_assignment: BTreeMap<i32, i64>,
    /// The evidence that [`StateWrites`] does not hold itself.
    pub(crate) evidence: Evidence,
}

impl QueueChecks {
    pub(crate) fn of(plan: &Plan, queue: Option<Queue>) -> Option<QueueChecks> {
        Some(QueueChecks {
            queue: queue?,
            is_compacted: plan.shared.is_some_and(|shared| shared.compact),
            leaders: Leaders::default(),
            ends_at_assignment: BTreeMap::new(),
            evidence: Evidence::default(),
        })
    }

    pub(crate) fn observe(&mut self, now: Duration, look: &ClusterView<'_>) {
        self.leaders.note(now, look);
        for partition in &self.queue.board().assigned {
            let end = self.leaders.highest.get(partition).map_or(0, |highest| highest.log_end);
            self.ends_at_assignment.entry(*partition).or_insert(end);
        }
    }

    /// Looks up the offsets that were written as finished in the committed log, before retention and
    /// compaction remove more.
    pub(crate) fn classify(
        &mut self,
        world: &World,
        look: &ClusterView<'_>,
        models: &Models,
        writes: &mut StateWrites,
    ) {
        writes.finished.retain(|place| {
            let partition = models.partitions.get(TOPIC).and_then(|topic| topic.get(&place.partition));
            let Some(partition @ Partition { log: Some(log), .. }) = partition else { return false };
            // A model that is behind may lack the record that has replaced this one.
            let may_be_replaced = self.is_compacted && !partition.is_current;
            // A leader may have moved its log start and crashed since the last check.
            let has_leader = look.replicas.iter().any(|(_, state)| {
                state.leads && state.topic.as_str() == TOPIC && state.index.0 == place.partition
            });
            if log.end() <= place.offset || log.has_pending_marker() || may_be_replaced || !has_leader {
                return true;
            }
            let list = match place.offset < log.start() {
                true => &mut self.evidence.removed,
                false => &mut self.evidence.finished,
            };
            let digest =
                log.deliverable(place.offset, self.queue.plan.read_committed, partition.clock(world));
            list.extend(digest.map(|digest| RequiredRecord { place: *place, digest }));
            false
        });
    }

    /// The first offset of a partition from which the group must finish every record.
    fn first_owed(&self, partition: i32) -> i64 {
        let began = match &self.queue.board().reset_to {
            Some(reset_to) => reset_to[&partition],
            None if self.queue.plan.from_latest => {
                self.ends_at_assignment.get(&partition).copied().unwrap_or(i64::MAX)
            }
            None => 0,
        };
        // An earlier leader may have removed more than the present one.
        began.max(self.leaders.highest.get(&partition).map_or(0, |highest| highest.log_start))
    }

    fn rules(&self, may_lose: bool) -> Rules {
        let queue = self.queue.plan;
        Rules {
            lock: Duration::from_millis(queue.lock_ms),
            delivery_limit: queue.delivery_limit,
            backoff: Duration::from_millis(queue.backoff_ms),
            has_dead_letters: queue.dead_letters != DeadLetters::Off,
            may_lose,
            may_reset_again: self.queue.board().may_reset_again,
            is_ordered: queue.order != Order::Off,
            blocks_on_failure: queue.order == Order::Blocking,
            may_compact: self.is_compacted,
        }
    }

    /// Checks what the workers have received so far.
    pub(crate) fn check_deliveries(&self, may_lose: bool) -> Option<Violation> {
        let rules = self.rules(may_lose);
        let QueueState { deliveries, resolved, .. } = &mut *self.queue.board();
        for delivery in deliveries.iter_mut() {
            delivery.origin = self.leaders.origin(delivery);
            delivery.resolved_at = resolved.get(&delivery.place).copied();
        }
        check_deliveries(deliveries, &rules).into_iter().next()
    }

    fn check_final(
        &self,
        may_lose: bool,
        evidence: &Evidence,
        Final { mut ending, idle }: Final,
    ) -> Vec<Violation> {
        let rules = self.rules(may_lose);
        // A record that only a former leader had may have replaced others in a compaction there.
        let is_unknown = rules.may_lose && self.is_compacted;
        ending.records.retain(|o| !is_unknown && self.first_owed(o.place.partition) <= o.place.offset);
        let mut found = check_completion(&self.queue.board().deliveries, evidence, &ending, &rules);
        // The lag leaves out what was removed, and an earlier leader may have removed more than the present one.
        let log_start = self.leaders.highest.get(&0).map_or(0, |highest| highest.log_start);
        if let Some(idle) = idle.filter(|_| !rules.may_lose)
            && let least = *idle.end.start() - idle.removed.max(log_start)
            && (idle.start != Some(0)
                || !idle.lag.is_some_and(|lag| (least..=*idle.end.end()).contains(&lag)))
        {
            found.push(Violation::new(format!(
                "WRONG LAG: a share group without members was reset to offset 0, and reports {idle:?}"
            )));
        }
        found
    }
}

/// Whether the committed log allows compaction to remove a record. A replica that was behind for longer than
/// `delete.retention.ms` may have missed its tombstone, and show it as the last record of its key.
fn may_be_compacted(models: &Models, place: Place, world: &World) -> bool {
    let partition = models.partitions.get(TOPIC).and_then(|topic| topic.get(&place.partition));
    let Some(partition @ Partition { log: Some(log), .. }) = partition else { return false };
    place.offset < log.end() && log.deliverable(place.offset, false, partition.clock(world)).is_none()
}

impl Checker<'_> {
    /// Returns the violations of a queue's completion. `evidence` is from before its state was read.
    pub(crate) fn check_queue_results(&self, mut evidence: Evidence, mut read: Final) -> Vec<Violation> {
        if self.plan.shared.is_some_and(|shared| shared.compact) {
            read.ending.records.retain(|owed| !may_be_compacted(&self.models, owed.place, self.world));
        }
        let may_lose = self.elections().affects_shared() && self.plan.oracle == Oracle::Promise;
        let (run, watch) = (self.queue.as_ref().expect("the plan has a queue"), self.watch.lock());
        (evidence.started, evidence.counts) =
            (watch.share_state.started.clone(), watch.share_state.counts.clone());
        if self.plan.oracle == Oracle::Everything {
            // Messages are not decoded, and one more delivery may have followed each stored count.
            evidence.counts.values_mut().for_each(|count| *count += 1);
        }
        for (place, sent) in &watch.decisions.checks.deliveries {
            let count = evidence.counts.entry(*place).or_default();
            *count = (*sent).max(*count);
        }
        run.check_final(may_lose, &evidence, read)
    }
}
