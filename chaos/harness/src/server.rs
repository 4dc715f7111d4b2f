//! A process that listens at an address and owns a temporary directory.

use std::{
    io::{BufRead, BufReader},
    net::TcpStream,
    process::{Command, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::{Node, program, run, tool::profile_directory, without_settings};

/// A server process. It ends with the value, and its data is removed.
pub struct Server {
    node: Node,
    /// The address for clients.
    pub address: String,
    /// The directory that holds `data`.
    pub dir: Option<TempDir>,
}

/// A temporary directory beside the build, because `/tmp` may be in memory.
pub fn directory() -> TempDir {
    let parent = profile_directory().with_file_name("tmp");
    std::fs::create_dir_all(&parent)
        .and_then(|()| tempfile::tempdir_in(parent))
        .expect("a temporary directory")
}

impl Server {
    /// Takes over a process that the caller has started.
    pub fn of(node: Node, address: String, dir: TempDir) -> Server {
        Server { node, address, dir: Some(dir) }
    }

    /// Starts a single broker, with a topic `bench` unless `partitions` is 0.
    pub fn broker(dir: TempDir, settings: &[(&str, &str)], partitions: usize) -> Server {
        Server::broker_with(dir, settings, partitions, None)
    }

    /// The same, with a limit on open files.
    pub fn broker_with(
        dir: TempDir,
        settings: &[(&str, &str)],
        partitions: usize,
        descriptors: Option<u32>,
    ) -> Server {
        let limit = descriptors.map_or(String::new(), |n| format!("ulimit -n {n}; "));
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{limit}exec \"$@\""), "sh", program()]);
        let settings = [&[("listeners", "PLAINTEXT://127.0.0.1:0")], settings].concat();
        let server = Starting::ottla(command, dir, &settings).serving();
        if 0 < partitions {
            let create = ["topic", "-b", &server.address, "create", "bench", "-p", &partitions.to_string()];
            run(Command::new(program()).args(create), "");
        }
        server
    }

    /// Starts a node of a cluster. It serves once a majority of the controllers runs.
    pub fn node(dir: TempDir, settings: &[(String, String)]) -> Starting {
        Starting::ottla(Command::new(program()), dir, settings)
    }

    /// Starts this program again, as the reference that `argument` names.
    pub fn reference(argument: &str, value: &str) -> Server {
        let dir = directory();
        let mut command = Command::new(std::env::current_exe().expect("the program has a path"));
        command.args([argument, value]).current_dir(dir.path());
        Starting::spawn(command, dir).serving()
    }

    /// Opens a connection for requests that must not be delayed.
    pub fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(&self.address).expect("the server listens");
        stream.set_nodelay(true).expect("it is a socket");
        stream
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.node.0.id()
    }

    /// Sends a signal to the process.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.node.0), signal).expect("the process lives");
    }

    /// Waits for the process to end, and returns its directory.
    pub fn into_directory(mut self) -> TempDir {
        self.node.0.wait().expect("the process ends");
        self.dir.take().expect("a server has its directory until it ends")
    }

    /// Stops the process cleanly, and returns its directory.
    pub fn terminate(self) -> TempDir {
        self.signal(Signal::TERM);
        self.into_directory()
    }
}

/// A server that has not printed its address yet.
pub struct Starting {
    node: Node,
    dir: TempDir,
}

impl Starting {
    fn ottla<S: AsRef<str>>(mut command: Command, dir: TempDir, settings: &[(S, S)]) -> Starting {
        without_settings(&mut command);
        command.args(["serve", "--set", "ottla.http.listener="]);
        command.arg("--set").arg(format!("log.dirs={}", dir.path().join("data").display()));
        for (name, value) in settings {
            command.arg("--set").arg(format!("{}={}", name.as_ref(), value.as_ref()));
        }
        Starting::spawn(command, dir)
    }

    fn spawn(mut command: Command, dir: TempDir) -> Starting {
        let child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("the server starts");
        Starting { node: Node::of(child), dir }
    }

    /// Waits until the server prints its address.
    pub fn serving(mut self) -> Server {
        let mut line = String::new();
        let out = self.node.0.stdout.take().expect("the output is piped");
        BufReader::new(out).read_line(&mut line).expect("the output is text");
        let address = line.split_whitespace().find(|word| word.starts_with("127.")).expect("an address");
        Server::of(self.node, address.trim_end_matches(',').to_owned(), self.dir)
    }
}
