//! A run's part in its queue: it observes the brokers, lets the queue drain after the last fault, and checks the history.

mod leaders;
mod supervisor;

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_check::{
    log::Clock,
    queue::{Evidence, Owed, Place, Rules, check_completion, check_deliveries},
};
use ottla_sim::World;

use self::{leaders::Leaders, supervisor::Supervisor};
use super::{Run, invariants::Look, model::Models, monitor::share_state::StateWrites};
use crate::{
    NO_PANIC,
    notebook::Notebook,
    plan::{DeadLetters, Oracle, Plan},
    queue::{
        Queue, TOPIC,
        ending::{self, Final},
    },
    workload::{Target, slot},
};

const READER: &str = "queue-reader";

/// The queue of a run, and what was observed of it.
pub(super) struct QueueRun {
    pub(super) queue: Queue,
    pub(super) supervisor: Supervisor,
    is_compacted: bool,
    leaders: Leaders,
    /// The end of each partition when it was first assigned. With `latest`, the group starts there or earlier.
    ends_at_assignment: BTreeMap<i32, i64>,
    /// Without what [`StateWrites`] has itself.
    evidence: Evidence,
}

impl QueueRun {
    pub(super) fn of(world: &World, plan: &Plan, notebook: &Notebook) -> Option<QueueRun> {
        let queue = Queue::of(plan)?;
        Some(QueueRun {
            supervisor: Supervisor::new(world, queue.clone(), Target::of(plan), notebook),
            queue,
            is_compacted: plan.shared.is_some_and(|shared| shared.compact),
            leaders: Leaders::default(),
            ends_at_assignment: BTreeMap::new(),
            evidence: Evidence::default(),
        })
    }

    pub(super) fn observe(&mut self, now: Duration, look: &Look<'_>) {
        self.leaders.note(now, look);
        for partition in &self.queue.board().assigned {
            let end = self.leaders.highest.get(partition).map_or(0, |highest| highest.log_end);
            self.ends_at_assignment.entry(*partition).or_insert(end);
        }
    }

    /// Looks up the offsets that were written as finished in the committed log, before retention and compaction go on.
    pub(super) fn classify(
        &mut self,
        world: &World,
        look: &Look<'_>,
        models: &Models,
        writes: &mut StateWrites,
    ) {
        let clock = models.clock(world);
        writes.finished.retain(|place| {
            let partition = models.partitions.get(TOPIC).and_then(|topic| topic.get(&place.partition));
            let Some(log) = partition.and_then(|partition| partition.log.as_ref()) else { return false };
            // A model that is behind may lack the record that has replaced this one.
            let may_be_replaced =
                self.is_compacted && partition.is_some_and(|partition| !partition.is_current);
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
            let digest = log.deliverable(place.offset, self.queue.plan.read_committed, clock);
            list.extend(digest.map(|digest| Owed { place: *place, digest }));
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

    fn rules(&self, plan: &Plan) -> Rules {
        let queue = self.queue.plan;
        Rules {
            lock: Duration::from_millis(queue.lock_ms),
            delivery_limit: queue.delivery_limit,
            backoff: Duration::from_millis(queue.backoff_ms),
            has_dead_letters: queue.dead_letters != DeadLetters::Off,
            may_lose: plan.unclean && plan.oracle == Oracle::Promise,
            may_reset_again: self.queue.board().may_reset_again,
        }
    }

    /// Checks what the workers have received so far.
    pub(super) fn check_deliveries(&self, plan: &Plan) -> Option<String> {
        let rules = self.rules(plan);
        let deliveries = &mut self.queue.board().deliveries;
        deliveries.iter_mut().for_each(|delivery| delivery.origin = self.leaders.origin(delivery));
        check_deliveries(deliveries, &rules).into_iter().next()
    }

    fn check_final(
        &self,
        plan: &Plan,
        evidence: &Evidence,
        Final { mut ending, idle }: Final,
    ) -> Vec<String> {
        let rules = self.rules(plan);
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
            found.push(format!(
                "WRONG LAG: a share group without members was reset to offset 0, and reports {idle:?}"
            ));
        }
        found
    }
}

/// Whether the committed log allows compaction to remove a record. A replica that was behind for longer than
/// `delete.retention.ms` may have missed its tombstone, and show it as the last record of its key.
fn may_be_compacted(models: &Models, place: Place, clock: Clock) -> bool {
    let log = models.partitions.get(TOPIC).and_then(|topic| topic.get(&place.partition)?.log.as_ref());
    log.is_some_and(|log| place.offset < log.end() && log.deliverable(place.offset, false, clock).is_none())
}

impl Run<'_> {
    /// Once the faults are over, the workers finish every record.
    pub(super) async fn drain_queue(&mut self) -> Result<(), String> {
        let Some(queue) = self.queue.as_ref().map(|run| run.queue.clone()) else { return Ok(()) };
        // An unclean election may leave a transaction open for ever.
        if self.plan.oracle == Oracle::Everything || self.plan.unclean && queue.plan.read_committed {
            return Ok(());
        }
        queue.board().is_draining = true;
        let late = "STUCK: the requests of the share group's operator fail for five minutes";
        self.await_result(|| queue.board().drained.clone(), 300, late).await?
    }

    /// Reads the final state of the queue, and returns the violations of its completion.
    pub(super) async fn check_queue(&mut self) -> Result<Vec<String>, String> {
        let Some(run) = &self.queue else { return Ok(Vec::new()) };
        // A leader may go on with dead letters during the reading, so what it finishes from now on does not count.
        let mut evidence = run.evidence.clone();
        let (env, (sender, result)) = (self.world.boot(READER), slot());
        let is_compacted = self.plan.shared.is_some_and(|shared| shared.compact);
        let reading =
            ending::read(env, run.queue.clone(), Target::of(self.plan), is_compacted, self.plan.unclean);
        self.world.spawn(READER, async move {
            let read = reading.await;
            *sender.lock().expect(NO_PANIC) = Some(read);
        });
        let late = "STUCK: the state of the share group cannot be read within ten minutes";
        let mut read = self.await_result(result, 600, late).await?;
        if is_compacted && let Ok(read) = &mut read {
            let clock = self.models.clock(self.world);
            read.ending.records.retain(|owed| !may_be_compacted(&self.models, owed.place, clock));
        }
        let (run, watch) = (self.queue.as_ref().expect("the plan has a queue"), self.monitor.watch());
        (evidence.started, evidence.counts) =
            (watch.share_state.started.clone(), watch.share_state.counts.clone());
        Ok(read.map_or_else(|why| vec![why], |read| run.check_final(self.plan, &evidence, read)))
    }
}
