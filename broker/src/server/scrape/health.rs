//! The metrics of conditions and log directories.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{env::Env, health::Severity};

use super::family::{Family, label};
use crate::broker::Broker;

/// The most series for one id. An unclean election may affect every partition.
const SUBJECTS_MAX: usize = 20;

/// Each broker exports its own conditions, and the active controller those that it has raised or stored.
pub(super) fn write<E: Env>(broker: &Broker<E>, out: &mut String) {
    let mut description = broker.health.describe();
    description.brokers.retain(|node, _| *node == broker.node.0);
    if !broker.quorum.controller.is_active() {
        // The alert about a loss must not end while there is no controller.
        let has_controller = broker.quorum.leader().1.is_some();
        description.conditions.retain(|condition| !has_controller && condition.severity() == Severity::Loss);
    }
    let mut states = Family::gauge("ottla_disk_state", "1 for the state that a log directory is in");
    for dir in description.brokers.values().flat_map(|own| &own.directories) {
        states.add(&[label("dir", &dir.path), label("state", dir.state().name())].join(","), 1);
    }
    states.write(out);

    let mut conditions =
        Family::gauge("ottla_condition", "1 for each condition that `ottla health` explains");
    let mut seen = BTreeMap::<_, BTreeSet<_>>::new();
    for condition in description.all_conditions() {
        let labels = [
            label("id", &condition.id),
            label("subject", &condition.subject),
            label("severity", condition.severity().name()),
        ];
        let subjects = seen.entry(condition.id).or_default();
        if subjects.len() < SUBJECTS_MAX && subjects.insert(condition.subject) {
            conditions.add(&labels.join(","), 1);
        }
    }
    conditions.write(out);
}
