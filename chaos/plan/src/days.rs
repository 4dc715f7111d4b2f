//! The part of a plan that simulates an idle week, after the faults have ended and the histories have been
//! checked.

use ottla_sim::draw::Draws;
use serde::{Deserialize, Serialize};

use super::{Event, Fault, OddFile, Oracle, Plan, section::Section};

/// Prefixes of the settings that keep their default values in such a plan.
const DURATIONS: [&str; 5] = [
    "log.cleaner.delete.retention.ms",
    "log.retention.",
    "offsets.retention.",
    "producer.id.expiration.",
    "transactional.id.expiration.ms",
];

/// A week in which topics and clients are idle, at the brokers' default durations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DaysPlan {
    /// One broker is down for the whole week, if the cluster can spare it.
    pub away: bool,
    /// A node crashes and starts again after each leap of the clocks.
    pub restarts: bool,
}

impl Section for DaysPlan {
    const NAME: &'static str = "days";
    const NOUN: &'static str = "an idle week";
    const ALWAYS_LISTED: &'static str = "away";
}

impl DaysPlan {
    /// The intervals of the brokers' expiry checks. Each is set to one second, because only a few seconds are
    /// simulated between two clock leaps.
    pub const CHECK_INTERVALS: [&str; 4] = [
        "log.retention.check.interval.ms",
        "offsets.retention.check.interval.ms",
        "producer.id.expiration.check.interval.ms",
        "transaction.remove.expired.transaction.cleanup.interval.ms",
    ];

    /// Whether the idle week determines the value of this broker setting.
    pub fn decides(name: &str) -> bool {
        DURATIONS.iter().chain(&DaysPlan::CHECK_INTERVALS).any(|start| name.starts_with(start))
    }
}

fn sets_a_clock(event: &Event) -> bool {
    matches!(event.fault, Fault::Jump { .. } | Fault::WrongClock { .. })
}

impl Plan {
    /// The plan's idle week, or `None` if another part of the plan makes expiry times unpredictable.
    pub fn idle_week(&self) -> Option<DaysPlan> {
        let has_same_files = self.defaults.is_none_or(|defaults| defaults.odd_file == OddFile::Same);
        self.days.filter(|_| has_same_files && self.fits_days())
    }

    /// Whether expiry times are predictable in this plan. A broker whose clock has jumped postpones expiry by
    /// the size of the jump, and the bucket's checkers do not handle clock leaps. An idle tombstone expires
    /// only at the newest format version, and the operator may fail to finalize an upgrade.
    fn fits_days(&self) -> bool {
        let is_plain = self.tiering.is_none() && self.scenario.is_none() && !self.is_upgraded();
        is_plain && self.oracle == Oracle::Promise && !self.events.iter().any(sets_a_clock)
    }

    /// Returns the plan with an idle week, and without the tiering, clock faults and settings that conflict
    /// with it.
    pub(super) fn with_days(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("days", 0);
        self.days = Some(DaysPlan { away: draw.below(2) == 0, restarts: draw.below(2) == 0 });
        self.tiering = None;
        self.events.retain(|event| !sets_a_clock(event));
        self.settings.retain(|(name, _)| !DaysPlan::decides(name));
        if let Some(defaults) = &mut self.defaults {
            defaults.odd_file = OddFile::Same;
        }
        self
    }

    /// Adds an idle week to one in eight of the plans without tiering.
    pub(super) fn with_days_by_chance(self) -> Plan {
        let is_chosen = Draws::new(self.seed).stream("has days", 0).below(8) == 0;
        if is_chosen && self.tiering.is_none() { self.with_days() } else { self }
    }
}
