//! The deadline of each producer, which only faults of its own partition's nodes restart.

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_check::Violation;
use ottla_core::controller::PartitionImage;

use crate::{
    history::{ClientHistory, Outcome},
    plan::Plan,
    workloads::target::TOPIC,
};

/// The time for an isolated leader to notice its isolation. A producer has 5 s in total to leave such a
/// leader.
const NOTICE_TIME: Duration = Duration::from_secs(2);
/// The time beyond the usual deadline for a producer to find the new leader, once there is one.
const REDIRECT_MS: u64 = 1_500;

/// How long a producer may take to find its leader.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaderSearch {
    /// As long as the cluster may need to work around any fault.
    Bounded,
    /// The only fault is a node's isolation from the other nodes, which clients do not see. It began at this
    /// time.
    AfterIsolation(Duration),
    /// No limit: the search may need the controller, or a node that is delayed.
    Unbounded,
}

/// A time in which a partition has been unchanged, and its in-sync replicas healthy.
struct Period {
    partition: PartitionImage,
    since: Duration,
    /// When the search for the leader last had no limit.
    unbounded_at: Duration,
}

#[derive(Default)]
pub(crate) struct SteadyPartitions(BTreeMap<i32, Period>);

impl SteadyPartitions {
    /// Ends the periods of the partitions that depend on these nodes.
    pub(crate) fn disturb(&mut self, nodes: &[usize]) {
        self.0.retain(|_, period| {
            !period.partition.in_sync.iter().any(|node| nodes.contains(&(*node as usize)))
        });
    }

    /// Checks a producer, given the state of its partition if that is `steady`. Returns whether the period has lasted
    /// for longer than the deadline.
    ///
    /// # Errors
    /// Returns a violation if the producer has made no progress within its deadline.
    pub(crate) fn check(
        &mut self,
        plan: &Plan,
        now: Duration,
        steady: Option<&PartitionImage>,
        search: LeaderSearch,
        history: &ClientHistory,
    ) -> Result<bool, Violation> {
        let index = history.partition;
        let period = self.0.remove(&index).filter(|period| Some(&period.partition) == steady);
        let Some(partition) = steady.filter(|_| !history.records.is_empty()) else { return Ok(false) };
        let (since, unbounded_at) = period.map_or((now, now), |period| (period.since, period.unbounded_at));
        let unbounded_at = if search == LeaderSearch::Unbounded { now } else { unbounded_at };
        self.0.insert(index, Period { partition: partition.clone(), since, unbounded_at });

        let client = plan.clients[index as usize];
        let last = history.records.iter().rfind(|sent| matches!(sent.outcome, Outcome::Acknowledged(_)));
        let served_at = last.and_then(|last| last.told).unwrap_or_default().max(since);
        // Until then it may wait for nodes that do not respond. Only `acks=all` shows that it has the present leader.
        let has_leader = client.acks == -1 && last.is_some_and(|last| last.sent > since);
        // A producer that was being served when the isolation began is not delayed by any earlier fault.
        let was_served = |at: &Duration| last.is_some_and(|last| last.sent + Duration::from_secs(1) > *at);
        let (served_at, search_ms) = match search {
            _ if has_leader => (served_at, 0),
            LeaderSearch::Unbounded => return Ok(false),
            LeaderSearch::AfterIsolation(at) if client.acks == -1 && was_served(&at) => {
                (served_at.max(unbounded_at).max(at + NOTICE_TIME), REDIRECT_MS)
            }
            _ => (served_at.max(unbounded_at), plan.service_bound_ms()),
        };
        let losses_ms = if plan.lost_one_in == 0 { 0 } else { 10_000 };
        let limit = Duration::from_millis(
            1_500 + 20 * plan.latency_ms + 10 * client.every_ms + losses_ms + search_ms,
        );
        if now > served_at + limit {
            return Err(Violation::new(format!(
                "UNSERVED: c{index} has made no progress since {served_at:.3?}, although {TOPIC}-{index} has its leader, \
                 and the healthy nodes {:?} in sync",
                partition.in_sync
            )).partition_of(TOPIC, index));
        }
        Ok(now > since + limit)
    }
}
