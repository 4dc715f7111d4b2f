//! The use that this process makes of its machine, as Linux tells it (proc(5)).

use std::{fs, time::Duration};

use ottla_base::env::Usage;
use rustix::{
    param::page_size,
    time::{ClockId, clock_gettime},
};

/// The use so far; a file that cannot be read counts as zeros.
pub(super) fn usage(held_max: Duration) -> Usage {
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    let read = |name: &str| fs::read_to_string(format!("/proc/self/{name}")).unwrap_or_default();
    let (statm, io) = (read("statm"), read("io"));
    let pages: u64 = statm.split(' ').nth(1).and_then(|pages| pages.parse().ok()).unwrap_or(0);
    let count = |name: &str| {
        let line = io.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        line.and_then(|number| number.parse().ok()).unwrap_or(0)
    };
    Usage {
        held_max,
        cpu: Duration::new(cpu.tv_sec as u64, cpu.tv_nsec as u32),
        resident_bytes: pages * page_size() as u64,
        // One of them is the look itself.
        open_files: fs::read_dir("/proc/self/fd").map_or(0, |files| files.count().saturating_sub(1) as u64),
        read_bytes: count("read_bytes"),
        written_bytes: count("write_bytes"),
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
        let files = [(); 200].map(|()| fs::File::open("/proc/self/stat").expect("it is there"));
        assert!(files.len() as u64 <= usage(Duration::ZERO).open_files);
        drop(files);
    }
}
