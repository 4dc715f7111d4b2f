//! The CPU and memory limits of this process's cgroup, version 1 or 2 (cgroups(7)). A limit of any ancestor counts too.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Version 1 shows "no limit" as a number near 2^63.
const UNLIMITED_BYTES: u64 = 1 << 62;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Limits {
    /// The quota, in cores.
    pub(super) cpus: Option<f64>,
    pub(super) memory_bytes: Option<u64>,
}

type ReadFile<'a> = &'a dyn Fn(&Path) -> Option<String>;

impl Limits {
    pub(super) fn of_this_process() -> Limits {
        Limits::read(&|path| fs::read_to_string(path).ok())
    }

    fn read(read: ReadFile<'_>) -> Limits {
        let number = |dir: &Path, file: &str| read(&dir.join(file))?.trim().parse::<u64>().ok();
        let cpus = |dir: &PathBuf| {
            let (quota, period) = match read(&dir.join("cpu.max")) {
                Some(line) => {
                    let (quota, period) = line.trim().split_once(' ')?;
                    (quota.parse::<u64>().ok()?, period.parse::<u64>().ok()?)
                }
                None => (number(dir, "cpu.cfs_quota_us")?, number(dir, "cpu.cfs_period_us")?),
            };
            (0 < period).then(|| quota as f64 / period as f64)
        };
        let memory =
            |dir: &PathBuf| number(dir, "memory.max").or_else(|| number(dir, "memory.limit_in_bytes"));
        Limits {
            cpus: directories(read, "cpu").iter().filter_map(cpus).min_by(f64::total_cmp),
            memory_bytes: directories(read, "memory")
                .iter()
                .filter_map(memory)
                .filter(|bytes| *bytes < UNLIMITED_BYTES)
                .min(),
        }
    }
}

/// The directories of this process's cgroup and of its visible ancestors, in the hierarchy that has `controller`.
fn directories(read: ReadFile<'_>, controller: &str) -> Vec<PathBuf> {
    let [groups, mounts] =
        ["/proc/self/cgroup", "/proc/self/mountinfo"].map(|file| read(Path::new(file)).unwrap_or_default());
    let has_controller = |list: &str| list.split(',').any(|name| name == controller);
    // Each line is `number:controllers:path`. That of version 2 names no controllers.
    let groups: Vec<(&str, &str)> =
        groups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':')).collect();
    let version_1 = groups.iter().find(|(list, _)| has_controller(list));
    let Some((_, group)) = version_1.or_else(|| groups.iter().find(|(list, _)| list.is_empty())) else {
        return Vec::new();
    };
    let below_mount = |line: &str| {
        let (mount, system) = line.split_once(" - ")?;
        let (mut mount, mut system) = (mount.split(' ').skip(3), system.split(' '));
        let (root, point, kind, options) = (mount.next()?, mount.next()?, system.next()?, system.nth(1)?);
        let is_hierarchy = match version_1 {
            Some(_) => kind == "cgroup" && has_controller(options),
            None => kind == "cgroup2",
        };
        // A container may see only its own part of the hierarchy. mountinfo escapes the backslashes of systemd's names.
        let below =
            Path::new(group).strip_prefix(root.replace("\\134", "\\")).ok().filter(|_| is_hierarchy)?;
        Some(below.ancestors().map(|dir| Path::new(point).join(dir)).collect::<Vec<_>>())
    };
    mounts.lines().filter_map(below_mount).flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERSION_2: (&str, &str) =
        ("/proc/self/mountinfo", "30 23 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw\n");

    fn limits(files: &[(&str, &str)]) -> (Option<f64>, Option<u64>) {
        let read = |path: &Path| {
            files.iter().find(|(name, _)| Path::new(name) == path).map(|(_, text)| (*text).to_owned())
        };
        let Limits { cpus, memory_bytes } = Limits::read(&read);
        (cpus, memory_bytes)
    }

    #[test]
    fn the_lowest_limit_of_all_ancestors_counts() {
        let files = [
            VERSION_2,
            ("/proc/self/cgroup", "0::/pods/pod/container\n"),
            ("/cg/pods/memory.max", "8000\n"),
            ("/cg/pods/pod/memory.max", "2000\n"),
            ("/cg/pods/pod/container/memory.max", "max\n"),
            ("/cg/pods/cpu.max", "max 100000\n"),
            ("/cg/pods/pod/cpu.max", "400000 100000\n"),
            ("/cg/pods/pod/container/cpu.max", "150000 100000\n"),
        ];
        assert_eq!(limits(&files), (Some(1.5), Some(2000)));
    }

    #[test]
    fn a_container_sees_its_own_cgroup_as_the_root() {
        let files = [VERSION_2, ("/proc/self/cgroup", "0::/\n"), ("/cg/memory.max", "2000\n")];
        assert_eq!(limits(&files), (None, Some(2000)));
        assert_eq!(limits(&[]), (None, None));
    }

    #[test]
    fn version_1_has_a_hierarchy_for_each_controller() {
        let mounts = "1 0 0:1 /docker/c /cg/set rw - cgroup cgroup rw,cpuset\n\
                      2 0 0:2 /docker/c /cg/cpu rw - cgroup cgroup rw,cpu,cpuacct\n\
                      3 0 0:3 / /cg/memory rw - cgroup cgroup rw,memory\n\
                      4 0 0:4 / /cg/unified rw - cgroup2 cgroup2 rw\n";
        let with = |quota, memory| {
            limits(&[
                ("/proc/self/mountinfo", mounts),
                ("/proc/self/cgroup", "5:cpuset:/docker/c\n4:cpu,cpuacct:/docker/c\n3:memory:/a/b\n0::/\n"),
                ("/cg/cpu/cpu.cfs_quota_us", quota),
                ("/cg/cpu/cpu.cfs_period_us", "100000\n"),
                ("/cg/memory/a/memory.limit_in_bytes", memory),
            ])
        };
        assert_eq!(with("50000\n", "4096\n"), (Some(0.5), Some(4096)));
        assert_eq!(with("-1\n", "9223372036854771712\n"), (None, None));
    }
}
