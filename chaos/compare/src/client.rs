//! Builds and runs the Go program in `load`.

use std::{
    io::{BufRead, BufReader, Lines},
    path::PathBuf,
    process::{Child, ChildStdout, Command, Stdio},
};

use ottla_harness::directory;
use tempfile::TempDir;

use crate::deployment::Deployment;

/// The size of a record of the steady load.
pub(crate) const RECORD_BYTES: usize = 1_000;

/// The compiled program.
pub(crate) struct Client(TempDir);

/// A load whose measured time has begun.
pub(crate) struct Run {
    name: String,
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Client {
    pub(crate) fn build() -> Result<Client, String> {
        let (client, source) = (Client(directory()), concat!(env!("CARGO_MANIFEST_DIR"), "/load"));
        let mut go = Command::new("go");
        match go.args(["build", "-buildvcs=false", "-o"]).arg(client.program()).current_dir(source).status() {
            Ok(status) if status.success() => Ok(client),
            Ok(_) => Err(format!("go cannot build {source}")),
            Err(e) => {
                Err(format!("go: {e}; install Go, or leave out steady, rate, volume and work with --only"))
            }
        }
    }

    fn program(&self) -> PathBuf {
        self.0.path().join("load")
    }

    /// Starts a producer of `rate` records a second, a multiple of 100, and its consumer.
    pub(crate) fn steady(
        &self,
        to: &Deployment,
        partitions: i32,
        rate: usize,
        seconds: usize,
        more: &str,
    ) -> Run {
        self.start(
            to,
            &format!("-partitions {partitions} -per-tick {} -seconds {seconds} {more}", rate / 100),
        )
    }

    /// Starts the program, and waits for the end of its warm-up.
    pub(crate) fn start(&self, to: &Deployment, arguments: &str) -> Run {
        let mut command = Command::new(self.program());
        command.args(["-brokers", &to.bootstrap()]).args(arguments.split(' ')).stdout(Stdio::piped());
        let mut child = command.spawn().expect("the client starts");
        let lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
        let mut run = Run { name: format!("{} {arguments}", to.name()), child, lines };
        assert_eq!(run.line(), "begin");
        run
    }
}

impl Run {
    fn line(&mut self) -> String {
        self.lines.next().and_then(Result::ok).expect("the client reports")
    }

    pub(crate) fn wait_for_end(&mut self) {
        assert_eq!(self.line(), "end");
    }

    /// The first line of results.
    pub(crate) fn figures<const N: usize>(&mut self) -> [f64; N] {
        let figures: Vec<f64> = self.line().split(' ').flat_map(str::parse).collect();
        figures.try_into().expect("the client reports all figures")
    }

    /// Returns the p50, p99 and p99.9 of a steady load, and prints the worst latency of each second.
    pub(crate) fn latencies(mut self) -> [f64; 3] {
        let (figures, worst) = (self.figures(), self.line());
        eprintln!("{}: worst ms of each second: {worst}", self.name);
        figures
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
