//! The part of a plan that adds a client which checks the cluster's health.

use ottla_sim::draw::Draws;
use serde::{Deserialize, Serialize};

use super::{Plan, faults::pick, section::Section};

/// The health checks of a plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthPlan {
    /// The pause between two checks; 0 for no checks.
    pub every_ms: u64,
}

impl Section for HealthPlan {
    const NAME: &'static str = "health";
    const NOUN: &'static str = "the section health";
    const ALWAYS_LISTED: &'static str = "every_ms";
}

impl Plan {
    /// Gives health checks to a third of the plans.
    pub(super) fn with_health_checks_by_chance(self) -> Plan {
        let is_chosen = Draws::new(self.seed).stream("has health checks", 0).below(3) == 0;
        if is_chosen { self.with_health_checks() } else { self }
    }

    pub(super) fn with_health_checks(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("health checks", 0);
        self.health.every_ms = pick(draw, &[300, 1_000, 2_000]);
        self
    }
}
