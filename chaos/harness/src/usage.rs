//! What a process has used, from `/proc`.

use crate::Server;

impl Server {
    /// A file of the process in /proc.
    pub fn proc(&self, file: &str) -> String {
        std::fs::read_to_string(format!("/proc/{}/{file}", self.id())).expect("the process lives")
    }

    /// A file of each of its threads in /proc.
    fn of_threads(&self, file: &str) -> impl Iterator<Item = String> {
        let tasks = std::fs::read_dir(format!("/proc/{}/task", self.id())).expect("the process lives");
        tasks.flatten().filter_map(move |task| std::fs::read_to_string(task.path().join(file)).ok())
    }

    /// CPU seconds that the process has used, as the scheduler counts them for each thread: its figures in
    /// `stat` are ticks of 10 ms.
    pub fn cpu(&self) -> f64 {
        let nanoseconds = |line: String| line.split(' ').next()?.parse::<f64>().ok();
        self.of_threads("schedstat").filter_map(nanoseconds).sum::<f64>() / 1e9
    }

    /// Context switches of all threads, voluntary or not.
    pub fn switches(&self) -> u64 {
        let count =
            |s: String| field(&s, "voluntary_ctxt_switches:") + field(&s, "nonvoluntary_ctxt_switches:");
        self.of_threads("status").map(count).sum()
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
