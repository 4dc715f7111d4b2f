//! Compares the histories of the clients with what is read back in the end.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use ottla_chaos_check::{Subject, Violation};

use crate::{
    check::{Misplaced, Removed, check},
    common::settings::remembers_producers,
    excuses::{Relaxed, sent_while_forgotten},
    history::{ClientHistory, Contents, Outcome},
    plan::{Oracle, Plan},
    workloads::{
        group::{
            self, GroupHistory,
            check::{Losses, Seen, StoredGroup},
            generations::generations,
        },
        producers::Histories,
        read_back::ReadBack,
        readers::{self, Allowed, Observation, Readings},
    },
};

/// The client histories of a simulated run or of a real cluster.
pub(crate) struct ClientHistories<'a> {
    pub(crate) histories: &'a Histories,
    pub(crate) group: &'a GroupHistory,
    pub(crate) readings: &'a Readings,
    /// The offset below which operators have deleted records, by partition.
    pub(crate) trimmed: BTreeMap<i32, i64>,
    /// With retention by time, the first offset of each partition that must remain. See [`Removed`].
    pub(crate) young: Option<BTreeMap<i32, i64>>,
}

/// What is known of the changes of leaders in the history topic.
pub(crate) trait Leaderships {
    /// Whether a partition may have had an unclean election.
    fn was_unclean(&self, partition: i32) -> bool;

    /// What the consumer group may have lost through unclean elections.
    fn group_losses(&self) -> Losses;

    /// Whether a change of leader explains the loss of the record that a leader had at this offset.
    fn may_be_replaced(&self, partition: i32, offset: i64) -> bool;

    /// Whether a replica's wrong clock may have let a producer expire early.
    fn had_wrong_clock(&self, partition: i32) -> bool;
}

/// For real processes, only the plan is known.
impl Leaderships for Plan {
    fn was_unclean(&self, _: i32) -> bool {
        self.unclean
    }

    fn group_losses(&self) -> Losses {
        Losses { records: self.unclean, commits: self.unclean }
    }

    fn may_be_replaced(&self, _: i32, _: i64) -> bool {
        true
    }

    fn had_wrong_clock(&self, _: i32) -> bool {
        false
    }
}

/// The result of the final comparison.
#[derive(Default)]
pub(crate) struct Comparison {
    pub(crate) violations: Vec<Violation>,
    pub(crate) seen: Seen,
    pub(crate) relaxed: Vec<Relaxed>,
}

/// Marks the acknowledgements that carry no durability guarantee as unknown, and records which checks that
/// relaxes.
fn relax_acknowledgements(
    plan: &Plan,
    acks: i16,
    leaders: &dyn Leaderships,
    history: &mut ClientHistory,
    relaxed: &mut Vec<Relaxed>,
) {
    let partition = history.partition;
    let was_unclean = leaders.was_unclean(partition);
    let may_expire_early = !remembers_producers(plan) && leaders.had_wrong_clock(partition);
    let is_forgotten = history.idempotent && may_expire_early;
    relaxed.extend(is_forgotten.then_some(Relaxed::IdleProducer));
    history.idempotent &= !is_forgotten && !was_unclean;
    for sent in &mut history.records {
        let Outcome::Acknowledged(offset) = sent.outcome else { continue };
        // The response to a duplicate may have no offset.
        let is_replaced = || offset < 0 || leaders.may_be_replaced(partition, offset);
        relaxed.push(match acks {
            0 => Relaxed::NoAcks,
            _ if was_unclean && is_replaced() => Relaxed::UncleanElection,
            1 if plan.nodes > 1 && is_replaced() => Relaxed::LeaderAck,
            _ => continue,
        });
        sent.outcome = Outcome::Unknown;
    }
}

/// If a producer may have expired, checks the order of its other records here, and exempts it from the general check.
fn check_around_expiry(
    plan: &Plan,
    history: &mut ClientHistory,
    contents: &Contents,
    comparison: &mut Comparison,
) {
    let excused = sent_while_forgotten(plan, history);
    if !history.idempotent || excused.is_empty() {
        return;
    }
    history.idempotent = false;
    comparison.relaxed.push(Relaxed::IdleProducer);
    let stored = contents.get(&history.partition).into_iter().flatten();
    let others = stored.filter(|(_, value)| !excused.contains(value)).cloned().collect();
    let mut misplaced = Misplaced::default();
    misplaced.count(history, &[(history.partition, others)].into());
    comparison.violations.extend(
        misplaced.first.map(|first| first.reworded(|first| format!("REPEATED or REORDERED: {first}"))),
    );
}

/// Checks the clients' histories against the final contents of the cluster.
pub(crate) fn compare(
    plan: &Plan,
    observed: &ClientHistories<'_>,
    read: &ReadBack,
    leaders: &dyn Leaderships,
) -> Comparison {
    let mut comparison = Comparison::default();
    let is_promise = plan.oracle == Oracle::Promise;
    let kept = StoredGroup { committed: read.committed.clone(), generations: generations(&read.group_log) };
    let losses = if is_promise { leaders.group_losses() } else { Losses::default() };
    match group::check::check(&observed.group.lock(), &kept, &plan.members, losses) {
        Ok(seen) => comparison.seen = seen,
        Err(violation) => {
            comparison.violations.push(violation.about(Subject::Group(group::GROUP.to_owned())))
        }
    }
    let mut clients: Vec<_> = observed.histories.iter().map(|history| history.lock().clone()).collect();
    for (history, client) in clients.iter_mut().zip(&plan.clients).filter(|_| is_promise) {
        relax_acknowledgements(plan, client.acks, leaders, history, &mut comparison.relaxed);
        check_around_expiry(plan, history, &read.contents, &mut comparison);
    }
    // An unreadable partition is not known to have lost anything.
    clients.retain(|client| read.contents.contains_key(&client.partition));
    let removed = Removed {
        anywhere: 0 < plan.retained_bytes + plan.retained_ms,
        below: observed.trimmed.clone(),
        young: observed.young.clone(),
    };
    comparison.violations.extend(check(&clients, &read.contents, &removed));
    for partition in 0..plan.partitions {
        let of_partition = |reading: &Mutex<Vec<Observation>>| {
            let is_own =
                |(Observation::Record(of, ..) | Observation::End(of, _)): &&Observation| *of == partition;
            reading.lock().iter().filter(is_own).cloned().collect()
        };
        let readings: Vec<_> = observed.readings.iter().map(of_partition).collect();
        let allowed = Allowed {
            removed: removed.anywhere || removed.below.contains_key(&partition),
            lost: is_promise && leaders.was_unclean(partition),
        };
        comparison.violations.extend(readers::check(&readings, &read.contents, allowed));
    }
    comparison
}
