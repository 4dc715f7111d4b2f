//! The part of a plan that describes the limits of its machines.

use ottla_sim::draw::Draws;
use serde::{Deserialize, Serialize};

use super::{Plan, faults::pick, section::Section};

/// A smaller limit would not hold one large record.
const FILE_BYTES_MIN: u64 = 256 << 10;

/// More cores reach no further states.
const CORES_MAX: usize = 4;

/// The machines of a plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachinePlan {
    /// Some reads miss the page cache, and take time.
    pub cold_reads: bool,
    /// The largest size of a file; 0 for no limit.
    pub file_bytes: u64,
    /// The number of partitions for which a broker can reserve descriptors; 0 for all.
    pub descriptors: usize,
    /// The fault `Copy` copies files, and not an image of the disk.
    pub copies_files: bool,
    /// The fault `Corrupt` removes or empties a segment or the journal half a second before the process ends.
    #[serde(default)]
    pub loses_open_files: bool,
    /// The cores of each process; 0 counts as one.
    #[serde(default)]
    pub cores: usize,
}

impl Section for MachinePlan {
    const NAME: &'static str = "machine";
    const NOUN: &'static str = "a machine";
    const ALWAYS_LISTED: &'static str = "cold_reads";
}

impl MachinePlan {
    pub(super) fn validate(self) -> Result<(), String> {
        if (1..FILE_BYTES_MIN).contains(&self.file_bytes) {
            return Err(format!("machine.file_bytes is 0, or at least {FILE_BYTES_MIN}"));
        }
        if self.cores > CORES_MAX {
            return Err(format!("machine.cores is {CORES_MAX} at most"));
        }
        Ok(())
    }
}

impl Plan {
    pub(super) fn with_machine(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("machine", 0);
        self.machine = MachinePlan {
            cold_reads: draw.below(4) == 0,
            file_bytes: pick(draw, &[0, 0, 0, 2 * FILE_BYTES_MIN]),
            descriptors: pick(draw, &[0, 0, 0, 4]),
            copies_files: draw.below(2) == 0,
            loses_open_files: draw.below(2) == 0,
            cores: self.machine.cores,
        };
        self
    }
}
