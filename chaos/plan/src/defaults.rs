//! The part of a plan that leaves durability to the brokers' defaults, and gives one broker another settings file.

use ottla_sim::draw::Draws;
use serde::{Deserialize, Serialize};

use super::{Fault, Flush, Plan, faults::pick, section::Section};

/// How the settings file of the last broker differs from the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OddFile {
    /// The file is the same.
    #[default]
    Same,
    /// It lacks the setting with which the other brokers retain records forever.
    LacksRetention,
    /// It has a retention time of half a second.
    ShortTime,
    /// It has a retention size of one byte.
    SmallSize,
    /// It turns compaction on.
    Compacts,
}

/// A plan with this section sets no replication factor and no `min.insync.replicas`, on brokers or on topics.
/// Its checkers still require the safety of three replicas: losing one disk or node must not lose an
/// acknowledged record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DefaultsPlan {
    /// The last broker's file.
    pub odd_file: OddFile,
}

impl Section for DefaultsPlan {
    const NAME: &'static str = "defaults";
    const NOUN: &'static str = "a plan at default settings";
    const ALWAYS_LISTED: &'static str = "odd_file";
}

impl DefaultsPlan {
    /// The retention or cleanup setting in a broker's file, if any.
    pub fn retention_line(self, is_last_node: bool) -> Option<(&'static str, &'static str)> {
        match (self.odd_file, is_last_node) {
            (OddFile::LacksRetention, false) => Some(("log.retention.hours", "-1")),
            (OddFile::ShortTime, true) => Some(("log.retention.ms", "500")),
            (OddFile::SmallSize, true) => Some(("log.retention.bytes", "1")),
            (OddFile::Compacts, true) => Some(("log.cleanup.policy", "compact")),
            _ => None,
        }
    }
}

impl Plan {
    /// Whether the plan's guarantees are the same as those of the default settings.
    fn fits_defaults(&self) -> bool {
        let is_replicated = (self.replicas(), self.min_in_sync) == (3, 2) && self.voters() >= 3;
        is_replicated && self.flush == Flush::Each && !self.unclean
    }

    pub(super) fn validate_defaults(&self) -> Result<(), String> {
        if self.defaults.is_some() && !self.fits_defaults() {
            let needs = "replicas=3, min_in_sync=2, flush=Each, unclean=false and 3 voters or more";
            return Err(format!("a plan at default settings needs {needs}"));
        }
        Ok(())
    }

    /// Returns the plan at default settings. Reassignments are dropped, because they choose a number of replicas.
    pub(super) fn with_defaults(mut self) -> Plan {
        use OddFile::{Compacts, LacksRetention, Same, ShortTime, SmallSize};
        let draw = &mut Draws::new(self.seed).stream("odd file", 0);
        let odd_file = pick(draw, &[Same, LacksRetention, ShortTime, SmallSize, Compacts]);
        self.defaults = Some(DefaultsPlan { odd_file });
        self.events.retain(|event| !matches!(event.fault, Fault::Reassign { .. } | Fault::Move { .. }));
        self
    }

    /// Runs one in three of the eligible plans at default settings.
    pub(super) fn with_defaults_by_chance(self) -> Plan {
        let is_chosen = Draws::new(self.seed).stream("defaults", 0).below(3) == 0;
        if is_chosen && self.fits_defaults() { self.with_defaults() } else { self }
    }
}
