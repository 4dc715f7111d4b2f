//! What a process has used, from `/proc`.

use crate::Server;

impl Server {
    /// A file of the process in /proc.
    pub fn proc(&self, file: &str) -> String {
        std::fs::read_to_string(format!("/proc/{}/{file}", self.id())).expect("the process lives")
    }

    /// CPU seconds that the process has used, as the scheduler counts them for each thread: its figures in
    /// `stat` are ticks of 10 ms.
    pub fn cpu(&self) -> f64 {
        let tasks = std::fs::read_dir(format!("/proc/{}/task", self.id())).expect("the process lives");
        let nanoseconds = tasks.flatten().map(|task| {
            let line = std::fs::read_to_string(task.path().join("schedstat")).unwrap_or_default();
            line.split(' ').next().and_then(|ns| ns.parse::<f64>().ok()).unwrap_or_default()
        });
        nanoseconds.sum::<f64>() / 1e9
    }

    /// Context switches of all threads, voluntary or not.
    pub fn switches(&self) -> u64 {
        let tasks = std::fs::read_dir(format!("/proc/{}/task", self.id())).expect("the process lives");
        let statuses =
            tasks.flatten().filter_map(|task| std::fs::read_to_string(task.path().join("status")).ok());
        statuses
            .map(|s| field(&s, "voluntary_ctxt_switches:") + field(&s, "nonvoluntary_ctxt_switches:"))
            .sum()
    }

    /// The resident memory.
    pub fn resident_bytes(&self) -> u64 {
        field(&self.proc("status"), "VmRSS:") * 1024
    }
}

fn field(status: &str, name: &str) -> u64 {
    let line = status.lines().find_map(|l| l.strip_prefix(name));
    line.and_then(|l| l.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}
