//! The order of each key's records, as the workers of an ordered queue see it.

use std::collections::BTreeMap;

use super::{
    Delivery, Kind, Rules,
    deliveries::{describe, held_until},
};
use crate::Violation;

/// Returns the first violation for each key.
pub(super) fn check(deliveries: &[Delivery], rules: &Rules) -> Vec<Violation> {
    let mut by_key: BTreeMap<_, Vec<&Delivery>> = BTreeMap::new();
    for delivery in deliveries.iter().filter(|delivery| rules.is_stable(delivery)) {
        if let Some(key) = delivery.key {
            by_key
                .entry((delivery.is_after_reset, delivery.place.partition, key))
                .or_default()
                .push(delivery);
        }
    }
    let check_key = |all: &Vec<&Delivery>| {
        all.iter().find_map(|earlier| {
            all.iter()
                .filter(|later| earlier.place < later.place)
                .find_map(|later| pair(earlier, later, all, rules))
        })
    };
    by_key.values().filter_map(check_key).collect()
}

/// Checks the deliveries of two records with one key, of which `earlier` has the lower offset. Not even a replaced leader is excused.
fn pair(earlier: &Delivery, later: &Delivery, all: &[&Delivery], rules: &Rules) -> Option<Violation> {
    let has_same_memory = earlier.origin.memory.is_some() && earlier.origin.memory == later.origin.memory;
    let may_be_removed = earlier.place.offset < later.origin.highest_log_start;
    let why = if later.received < earlier.requested {
        "goes afterwards"
    } else if has_same_memory && !may_be_removed && later.received < held_until(earlier, rules) {
        "is still to be finished after it went"
    } else if rules.blocks_on_failure
        && !rules.may_compact
        && !may_be_removed
        && is_blocked(earlier, later, all)
    {
        "blocks that key after it went"
    } else {
        return None;
    };
    Some(later.place.violation(format!(
        "KEY ORDER: {} goes to {}, although offset {}, which has its key, {why} to {}",
        later.place,
        describe(later),
        earlier.place.offset,
        describe(earlier)
    )))
}

/// Whether a record was rejected and never accepted, and no operator has dealt with it before the `later` delivery.
fn is_blocked(earlier: &Delivery, later: &Delivery, all: &[&Delivery]) -> bool {
    let mut same = all.iter().filter(|other| other.place == earlier.place);
    earlier.confirmed(&[Kind::Reject]).is_some()
        && earlier.resolved_at.is_none_or(|at| later.received < at)
        && !same.any(|other| other.may_have(Kind::Accept))
}
