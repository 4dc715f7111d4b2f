//! A plan as a run uses it.

use std::{sync::Arc, time::Duration};

use super::{
    hosts::name,
    settings::{LOG_DIR, producer_expiry},
};
use crate::plan::Plan;

/// A plan, with the values that a run derives from it once.
pub(crate) struct Spec {
    plan: Plan,
    pub(crate) producer_expiry: Duration,
    /// The names of the brokers, and then of a scenario's peers and processes.
    pub(crate) hosts: Vec<String>,
    /// The names of each node's disks in the world, by node id.
    disks: Vec<Vec<Arc<str>>>,
}

impl Spec {
    pub(crate) fn of(plan: Plan) -> Spec {
        let dirs =
            plan.settings.iter().rfind(|(name, _)| name == "log.dirs").map_or(LOG_DIR, |(_, dirs)| dirs);
        let disks_of = |node| dirs.split(',').map(|dir| format!("{}:{dir}", name(node)).into()).collect();
        Spec {
            hosts: (1..=plan.hosts()).map(|node| plan.host(node)).collect(),
            producer_expiry: producer_expiry(&plan),
            disks: (0..=plan.nodes).map(disks_of).collect(),
            plan,
        }
    }

    pub(crate) fn host(&self, node: usize) -> String {
        self.hosts[node - 1].clone()
    }

    pub(crate) fn disks(&self, node: usize) -> &[Arc<str>] {
        &self.disks[node]
    }
}

impl std::ops::Deref for Spec {
    type Target = Plan;

    fn deref(&self) -> &Plan {
        &self.plan
    }
}
