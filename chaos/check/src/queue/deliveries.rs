//! Checks the deliveries of each record: delivery counts, locks, due times, and redelivery after completion.
//!
//! An acquisition is not persisted, but every failed delivery is, before the next delivery. A delivery count
//! can therefore repeat after a leader has loaded the state, but it never decreases. Workers miss the
//! deliveries whose responses were lost.

use std::{collections::BTreeMap, time::Duration};

use super::{Delivery, Kind, Outcome, Rules};
use crate::Violation;

pub(super) fn check(deliveries: &[Delivery], rules: &Rules) -> Vec<Violation> {
    let mut by_record: BTreeMap<_, Vec<&Delivery>> = BTreeMap::new();
    for delivery in deliveries {
        by_record.entry((delivery.is_after_reset, delivery.place)).or_default().push(delivery);
    }
    let check_record = |all: &Vec<&Delivery>| {
        let is_stable = rules.is_stable(all[0]);
        let mut pairs = (0..all.len()).flat_map(|a| (0..all.len()).map(move |b| (a, b)));
        all.iter().find_map(|delivery| alone(delivery, rules)).or_else(|| {
            pairs.find_map(|(a, b)| (a != b && is_stable).then(|| pair(all[a], all[b], rules)).flatten())
        })
    };
    by_record.values().filter_map(check_record).collect()
}

pub(super) fn describe(delivery: &Delivery) -> String {
    let Delivery { worker, count, leader, received, .. } = delivery;
    format!("q{worker} from b{leader} at {received:.3?} with count {count}")
}

fn alone(delivery: &Delivery, rules: &Rules) -> Option<Violation> {
    let is_retried = delivery.resolved_at.is_some_and(|at| at < delivery.received);
    let (id, why) = if delivery.count < 1 || delivery.count > rules.delivery_limit && !is_retried {
        ("WRONG COUNT", format!("the limit is {}", rules.delivery_limit))
    } else if delivery.place.offset < delivery.origin.log_start {
        ("DELETED", format!("the log starts at offset {}", delivery.origin.log_start))
    } else if delivery.count == 1 && !delivery.early_by.is_zero() {
        // A later delivery does not wait again, although the next leader's clock may be behind.
        ("NOT DUE", format!("it is due {:?} later", delivery.early_by))
    } else {
        return None;
    };
    Some(delivery.place.violation(format!(
        "{id}: {} goes to {}, although {why}",
        delivery.place,
        describe(delivery)
    )))
}

/// Checks a delivery against another one of the same record, which may be earlier or later.
fn pair(first: &Delivery, second: &Delivery, rules: &Rules) -> Option<Violation> {
    let precedes = |at: Duration| at < second.requested && !second.origin.is_outdated;
    let has_same_memory = first.origin.memory.is_some() && first.origin.memory == second.origin.memory;
    let is_next = has_same_memory && first.count < second.count;
    let is_retried = second.resolved_at.is_some_and(|at| at < second.received);
    let finishing: &[Kind] = if is_retried { &[Kind::Accept] } else { &[Kind::Accept, Kind::Reject] };
    let (id, why) = if first.confirmed(finishing).is_some_and(precedes) {
        ("RETURNED", "it was finished")
    } else if second.count < first.count && precedes(first.received) {
        ("WRONG COUNT", "it had gone")
    } else if second.count <= first.count && first.confirmed(&[Kind::Release]).is_some_and(precedes) {
        ("WRONG COUNT", "it was released")
    } else if has_same_memory && first.count == second.count && first.received <= second.received {
        ("WRONG COUNT", "the leader has loaded no state since it went")
    } else if is_next && second.received < held_until(first, rules) {
        ("TWO HOLDERS", "it is still locked after it went")
    } else if is_next && !is_retried && second.received < backoff_until(first, rules) {
        ("NOT DUE", "its backoff is running after it went")
    } else {
        return None;
    };
    let link = if why.ends_with("went") || why.ends_with("gone") { "to" } else { "by" };
    Some(first.place.violation(format!(
        "{id}: {} goes to {}, although {why} {link} {}",
        first.place,
        describe(second),
        describe(first)
    )))
}

/// When the lock of a delivery expires at the earliest.
fn lock_end(delivery: &Delivery, rules: &Rules) -> Duration {
    // The leader's clock may run fast.
    let lock = rules.lock - rules.lock / 1_000;
    let renewals = delivery.acknowledgements.iter().filter(|given| given.kind == Kind::Renew);
    renewals.fold(delivery.requested + lock, |end, renewal| match renewal.outcome {
        Outcome::Confirmed(at) if at < end => end.max(renewal.asked + lock),
        Outcome::Confirmed(_) | Outcome::Refused | Outcome::Unknown => end,
    })
}

/// Until when a worker has certainly held a record. The end of its session would release the record, but the client sends no
/// acknowledgement after that. So the session has lasted until the last one that was confirmed.
pub(super) fn held_until(delivery: &Delivery, rules: &Rules) -> Duration {
    let mut given = delivery.acknowledgements.iter();
    let last = given.rfind(|given| matches!(given.outcome, Outcome::Confirmed(_)));
    last.map_or(Duration::ZERO, |last| last.asked.min(lock_end(delivery, rules)))
}

/// Until when a record certainly waits. Only a release starts a backoff, and only while its lock lasts.
fn backoff_until(delivery: &Delivery, rules: &Rules) -> Duration {
    let is_in_time = delivery.confirmed(&[Kind::Release]).is_some_and(|at| at < lock_end(delivery, rules));
    // The jitter is 20 %.
    let release = delivery.acknowledgements.last().filter(|_| is_in_time);
    release.map_or(Duration::ZERO, |release| release.asked + rules.backoff * 3 / 4)
}
