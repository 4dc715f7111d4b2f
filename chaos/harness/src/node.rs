//! A process that ends with its test.

use std::{
    io::{BufRead, BufReader, Read},
    process::{Child, Command, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};

use crate::{Watchdog, port, program, without_settings};

/// A process, usually an Ottla node. It is killed when the value is dropped.
pub struct Node(pub Child, #[expect(dead_code, reason = "it acts by being dropped")] Watchdog);

impl Node {
    /// Starts `ottla serve` with these `name=value` settings.
    pub fn start(settings: &[String]) -> Node {
        Node::start_program(program(), settings)
    }

    /// Starts another release's binary.
    pub fn start_program(program: &str, settings: &[String]) -> Node {
        Node::start_by(Command::new(program), settings)
    }

    /// Starts it by a command that ends with the binary.
    pub fn start_by(mut command: Command, settings: &[String]) -> Node {
        without_settings(&mut command);
        command.arg("serve").args(["--set", "ottla.http.listener=", "--set", "ottla.cores=1"]);
        settings.iter().for_each(|setting| {
            command.arg("--set").arg(setting);
        });
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Node::of(command.spawn().expect("the binary is built"))
    }

    /// Takes over a process that the caller has started.
    pub fn of(child: Child) -> Node {
        let watchdog = Watchdog::of(Some(Pid::from_child(&child)));
        Node(child, watchdog)
    }

    /// Returns once it says that it serves.
    pub fn serves(&mut self) {
        let out = self.0.stdout.take().expect("it is piped");
        let line = BufReader::new(out).lines().map_while(Result::ok).find(|l| l.starts_with("ottla serves"));
        assert!(line.is_some(), "it does not serve: {}", self.refuses());
    }

    /// Stops the node with SIGTERM, and asserts a clean exit.
    pub fn stop(mut self) {
        kill_process(Pid::from_child(&self.0), Signal::TERM).expect("it is there");
        let is_clean = self.0.wait().expect("it ends").success();
        let mut said = String::new();
        if let Some(mut log) = self.0.stderr.take().filter(|_| !is_clean) {
            log.read_to_string(&mut said).expect("it is text");
        }
        assert!(is_clean, "a clean stop: {said}");
    }

    /// Waits for its end, which is no success, and returns what it says.
    pub fn refuses(&mut self) -> String {
        let mut said = String::new();
        self.0.stderr.take().expect("it is piped").read_to_string(&mut said).expect("it is text");
        assert!(!self.0.wait().expect("it ends").success(), "it is refused: {said}");
        said
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // One that has ended already is fine.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A broker alone, and its port.
pub fn broker(dir: &tempfile::TempDir, more: &[String]) -> (Node, u16) {
    let at = port();
    let own = [format!("log.dirs={}", dir.path().display()), format!("listeners=PLAINTEXT://127.0.0.1:{at}")];
    let mut node = Node::start(&[&own[..], more].concat());
    node.serves();
    (node, at)
}
