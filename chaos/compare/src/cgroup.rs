//! Limits a node's use of its disk with a cgroup, which needs root, and counts the writes of that disk.

use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process,
};

use ottla_harness::Server;
use rustix::fs::{major, minor};

use crate::deployment::data_of;

/// A quantity that can be limited: its file in version 1 of cgroups, and its key in version 2.
pub(crate) struct Rate(&'static str, &'static str);

pub(crate) const READ_BYTES: Rate = Rate("blkio.throttle.read_bps_device", "rbps=");
pub(crate) const WRITE_BYTES: Rate = Rate("blkio.throttle.write_bps_device", "wbps=");
pub(crate) const WRITES: Rate = Rate("blkio.throttle.write_iops_device", "wiops=");

/// The directory in `/sys` of the whole disk that has a node's files.
fn disk_of(node: &Server) -> io::Result<PathBuf> {
    let device = fs::metadata(data_of(node))?.dev();
    let block = PathBuf::from(format!("/sys/dev/block/{}:{}", major(device), minor(device)));
    Ok(if block.join("partition").exists() { block.join("..") } else { block })
}

/// The writes and their bytes that a node's disk has completed, for any process. Each flush counts as a write.
pub(crate) fn device_writes(node: &Server) -> io::Result<[f64; 2]> {
    let stat = fs::read_to_string(disk_of(node)?.join("stat"))?;
    let fields: Vec<f64> = stat.split_whitespace().flat_map(str::parse).collect();
    Ok([fields[4], 512.0 * fields[6]])
}

/// A cgroup with one node. Its processes return to the root when it is dropped.
pub(crate) struct Limit(PathBuf);

impl Limit {
    /// Limits each of these rates to so much a second.
    pub(crate) fn on(node: &Server, rates: &[(Rate, u64)]) -> io::Result<Limit> {
        let (v1, device) =
            (Path::new("/sys/fs/cgroup/blkio"), fs::read_to_string(disk_of(node)?.join("dev"))?);
        let root = if v1.exists() { v1 } else { Path::new("/sys/fs/cgroup") };
        let limit = Limit(root.join(format!("ottla-compare-{}-{}", process::id(), node.id())));
        fs::create_dir(&limit.0)?;
        for (Rate(file, key), most) in rates {
            let (file, key) = if v1.exists() { (*file, "") } else { ("io.max", *key) };
            fs::write(limit.0.join(file), format!("{} {key}{most}", device.trim()))?;
        }
        fs::write(limit.0.join("cgroup.procs"), node.id().to_string())?;
        Ok(limit)
    }
}

impl Drop for Limit {
    fn drop(&mut self) {
        for process in fs::read_to_string(self.0.join("cgroup.procs")).unwrap_or_default().lines() {
            let _ = fs::write(self.0.with_file_name("cgroup.procs"), process);
        }
        let _ = fs::remove_dir(&self.0);
    }
}
