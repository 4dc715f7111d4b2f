//! The rules of scaling. Nothing here talks to a cluster.

use std::collections::BTreeSet;

use ottla_core::collect::CollectTree;

use crate::reassign::{Partition, Plan};

/// The brokers that are registered or hold a replica, and are not wanted.
pub(super) fn leaving(plan: &Plan, wanted: &BTreeSet<i32>) -> BTreeSet<i32> {
    let holders = plan.partitions.iter().flat_map(|partition| &partition.before);
    plan.racks.keys().chain(holders).filter(|broker| !wanted.contains(broker)).copied().collect_tree()
}

/// Refuses a set of brokers that no reassignment can reach.
pub(super) fn check(plan: &Plan, wanted: &BTreeSet<i32>, voters: &BTreeSet<i32>) -> Result<(), String> {
    let leaving = leaving(plan, wanted);
    if let Some(voter) = leaving.intersection(voters).next() {
        return Err(format!(
            "broker {voter} is a voter of the metadata quorum: keep it, or first run `ottla quorum remove {voter}`"
        ));
    }
    for Partition { place: (topic, index), before, .. } in &plan.partitions {
        if wanted.len() < before.len() {
            return Err(format!(
                "the topic {topic} has {count} replicas, so it needs {count} brokers: keep more, or first run \
                 `ottla topic alter {topic} -r {} --wait`",
                wanted.len(),
                count = before.len(),
            ));
        }
        if before.iter().all(|broker| leaving.contains(broker) && !plan.active.contains(broker)) {
            return Err(format!(
                "{topic}-{index} is only on {before:?}, and none of these brokers is active: start one, or delete the topic"
            ));
        }
    }
    Ok(())
}

/// Moves the replicas of the other brokers to the wanted ones that are active.
pub(super) fn drain(plan: &mut Plan, wanted: &BTreeSet<i32>) -> Result<(), String> {
    plan.active.retain(|broker| wanted.contains(broker));
    leaving(plan, wanted).into_iter().try_for_each(|broker| plan.drain(broker))
}

/// Balances the cluster if a broker has no more than half of its share.
///
/// A broker that has just joined may already have got a few replicas of new topics. Smaller differences are left alone, so that a
/// repeated command copies nothing.
pub(super) fn share(plan: &mut Plan) {
    let mut balanced = plan.clone();
    balanced.balance(&[]);
    let held = |plan: &Plan, broker| plan.partitions.iter().filter(|p| p.after.contains(broker)).count();
    if plan.active.iter().any(|broker| (2 * held(plan, broker)).max(1) <= held(&balanced, broker)) {
        *plan = balanced;
    }
}
