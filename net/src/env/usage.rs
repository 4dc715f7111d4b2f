//! The use that this process makes of its machine.

use std::{fs, time::Duration};

use ottla_base::env::Usage;
use rustix::time::{ClockId, clock_gettime};

use crate::platform;

/// The use so far; a file that cannot be read counts as zeros.
pub(super) fn usage(held_max: Duration) -> Usage {
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    let (read_bytes, written_bytes) = platform::storage_bytes();
    Usage {
        held_max,
        cpu: Duration::new(cpu.tv_sec as u64, cpu.tv_nsec as u32),
        resident_bytes: platform::resident_bytes(),
        // One of them is the look itself.
        open_files: fs::read_dir(platform::descriptors_dir())
            .map_or(0, |files| files.count().saturating_sub(1) as u64),
        read_bytes,
        written_bytes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_files_and_memory_are_counted() {
        let before = usage(Duration::ZERO);
        assert!(0 < before.resident_bytes && !before.cpu.is_zero());
        // Other tests open and close hundreds of files meanwhile, so only a lower bound is certain.
        let files = [(); 200].map(|()| fs::File::open("/dev/null").expect("it is there"));
        assert!(files.len() as u64 <= usage(Duration::ZERO).open_files);
        drop(files);
    }
}
