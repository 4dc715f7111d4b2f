//! One run of a node: its process, its pipe, and how it ended.

use std::net::SocketAddr;
use std::{
    collections::BTreeMap,
    fs::{File, OpenOptions},
    io::{self, Read, Seek, SeekFrom},
    os::{fd::OwnedFd, unix},
    path::PathBuf,
    process::{Child, ExitStatus},
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::UnixStream,
    sync::oneshot,
};
use tokio_util::sync::CancellationToken;

use super::{
    directory::{Directory, child_command},
    pipe::{self, Command, Outcome, Request, Response},
};
use crate::proxy::mark_of;

/// How much of a failed node's log is shown.
const LOG_TAIL_LINES: usize = 20;
const LOG_TAIL_MAX_BYTES: u64 = 16 * 1024;
/// The exit status of a node that refuses its settings.
const EXIT_USAGE: i32 = 2;

pub(super) struct Process {
    child: Mutex<Child>,
    /// The socket that is the node's standard input. Requests are few and small, so writing them never has to wait.
    requests: unix::net::UnixStream,
    /// The same socket, until [`Process::run`] reads it.
    responses: Mutex<Option<UnixStream>>,
    next_id: AtomicU64,
    waiting: Mutex<BTreeMap<u64, oneshot::Sender<Outcome>>>,
    /// The log, and where the lines of this run begin in it.
    log: (PathBuf, u64),
    was_killed: AtomicBool,
    was_stopped: AtomicBool,
    ended: CancellationToken,
}

/// How a process ended.
pub(super) struct Exit {
    status: Option<ExitStatus>,
    pub(super) is_expected: bool,
    /// The last lines of the log, after an unexpected end.
    log: Vec<String>,
}

impl Process {
    pub(super) fn spawn(
        settings: &[String],
        peers: impl Iterator<Item = SocketAddr>,
        directory: &Directory,
        node: i32,
    ) -> io::Result<Process> {
        let path = directory.log_file(node);
        let log = OpenOptions::new().create(true).append(true).open(&path)?;
        let start = log.metadata()?.len();
        let (requests, stdin) = unix::net::UnixStream::pair()?;
        requests.set_nonblocking(true)?;
        let responses = UnixStream::from_std(requests.try_clone()?)?;
        let child = child_command("node")
            .arg(format!("--parent={}", std::process::id()))
            .arg(format!("--mark={}", mark_of(node)))
            .args(peers.map(|peer| format!("--peer={peer}")))
            .args(settings.iter().map(|setting| format!("--set={setting}")))
            .stdin(OwnedFd::from(stdin))
            .stdout(directory.janitor_pipe()?)
            .stderr(log)
            .spawn()?;
        Ok(Process {
            child: Mutex::new(child),
            requests,
            responses: Mutex::new(Some(responses)),
            next_id: AtomicU64::default(),
            waiting: Mutex::default(),
            log: (path, start),
            was_killed: AtomicBool::default(),
            was_stopped: AtomicBool::default(),
            ended: CancellationToken::new(),
        })
    }

    /// Passes on the node's responses until its process ends.
    pub(super) async fn run(&self) -> Exit {
        let socket = self.responses.lock().take().expect("a process runs once");
        let mut lines = BufReader::new(socket).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            let (id, outcome): Response = serde_json::from_str(&line).expect("the node is this program");
            if let Some(waiting) = self.waiting.lock().remove(&id) {
                let _ = waiting.send(outcome);
            }
        }
        // The socket closes when the process exits, so this does not block for long.
        let status = self.reap();
        let is_expected = self.was_killed.load(Relaxed)
            || self.was_stopped.load(Relaxed) && status.is_some_and(|status| status.success());
        let log = if is_expected { Vec::new() } else { self.log_tail().unwrap_or_default() };
        self.waiting.lock().clear();
        self.ended.cancel();
        Exit { status, is_expected, log }
    }

    /// Sends a request at once. The future waits for the response.
    pub(super) fn request(&self, command: Command) -> impl Future<Output = Outcome> + use<> {
        let (id, (sender, response)) = (self.next_id.fetch_add(1, Relaxed), oneshot::channel());
        if io::Write::write_all(&mut &self.requests, pipe::line(&Request { id, command }).as_bytes()).is_ok()
        {
            self.waiting.lock().insert(id, sender);
        }
        async { response.await.unwrap_or_else(|_| Err("the node has ended".to_owned())) }
    }

    pub(super) fn signal(&self, signal: Signal) {
        let mut child = self.child.lock();
        // Once a process is reaped, another one may have its id.
        if matches!(child.try_wait(), Ok(None)) {
            let _ = kill_process(Pid::from_child(&child), signal);
        }
    }

    /// Sends `KILL` or `TERM`. The end that follows is no failure.
    pub(super) fn end_with(&self, signal: Signal) {
        let flag = if signal == Signal::KILL { &self.was_killed } else { &self.was_stopped };
        flag.store(true, Relaxed);
        self.signal(signal);
    }

    /// Whether the process is neither stopped by a signal nor gone.
    pub(super) fn is_running(&self) -> bool {
        let changes = WaitIdOptions::STOPPED | WaitIdOptions::EXITED;
        let pid = WaitId::Pid(Pid::from_child(&self.child.lock()));
        matches!(waitid(pid, changes | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT), Ok(None))
    }

    /// Blocks until the process has ended. The status is unknown if this program was started with `SIGCHLD` ignored.
    pub(super) fn reap(&self) -> Option<ExitStatus> {
        self.child.lock().wait().ok()
    }

    pub(super) fn has_ended(&self) -> bool {
        self.ended.is_cancelled()
    }

    pub(super) async fn ended(&self) {
        self.ended.cancelled().await;
    }

    /// The last lines that this run has logged.
    pub(super) fn log_tail(&self) -> io::Result<Vec<String>> {
        let (mut file, mut bytes) = (File::open(&self.log.0)?, Vec::new());
        let from = file.metadata()?.len().saturating_sub(LOG_TAIL_MAX_BYTES).max(self.log.1);
        file.seek(SeekFrom::Start(from))?;
        file.take(LOG_TAIL_MAX_BYTES).read_to_end(&mut bytes)?;
        let mut lines: Vec<String> = String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect();
        Ok(lines.split_off(lines.len().saturating_sub(LOG_TAIL_LINES)))
    }
}

impl Exit {
    pub(super) fn is_refusal(&self) -> bool {
        self.status.and_then(|status| status.code()) == Some(EXIT_USAGE)
    }

    pub(super) fn describe(&self, node: i32) -> String {
        let reasons: Vec<&str> = self.log.iter().filter_map(|line| line.strip_prefix("ottla: ")).collect();
        if self.is_refusal() && !reasons.is_empty() {
            return format!("node {node} refuses to run: {}", reasons.join("\n"));
        }
        let status = self.status.map_or("status unknown".to_owned(), |status| status.to_string());
        format!("node {node} has ended by itself ({status}). The end of its log:\n{}", self.log.join("\n"))
    }
}
