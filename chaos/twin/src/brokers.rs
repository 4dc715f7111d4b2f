//! The two brokers: Apache Kafka from its released jars, and Ottla, on empty directories with the same
//! settings. Both end with their value.

use std::{
    fs,
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

pub use ottla_harness::kafka::KAFKA;
use ottla_harness::kafka::{jars, java};

use crate::wait::{SLOWLY, wait_until};

/// How long a broker may take to start or to stop.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Settings that both get. Kafka's own defaults otherwise: where Ottla's differ on purpose, they are given.
const SETTINGS: &[(&str, &str)] = &[
    ("controller.listener.names", "CONTROLLER"),
    // With 0, the next heartbeat makes new target assignments: no case waits for a second to pass.
    ("group.consumer.assignment.interval.ms", "0"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.share.assignment.interval.ms", "0"),
    ("group.share.min.record.lock.duration.ms", "1000"),
    ("group.streams.assignment.interval.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"),
    ("log.flush.interval.messages", "9223372036854775807"),
    // The records of cases are old: nothing is to end in the middle of one.
    ("log.retention.ms", "-1"),
    ("log.roll.hours", "100"),
    ("node.id", "1"),
    ("offsets.topic.replication.factor", "1"),
    ("process.roles", "broker,controller"),
    ("share.coordinator.state.topic.min.isr", "1"),
    ("share.coordinator.state.topic.num.partitions", "3"),
    ("share.coordinator.state.topic.replication.factor", "1"),
    ("transaction.state.log.min.isr", "1"),
    ("transaction.state.log.replication.factor", "1"),
];

/// A running broker.
pub struct Broker {
    what: &'static str,
    command: Command,
    child: Child,
    /// Where it listens.
    pub address: String,
    /// Where its logs are.
    pub data: PathBuf,
    dir: tempfile::TempDir,
}

impl Drop for Broker {
    fn drop(&mut self) {
        // Both are ours.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn spawn(command: &mut Command, dir: &Path, what: &str) -> Result<Child, String> {
    let log = fs::OpenOptions::new().create(true).append(true).open(dir.join("log"));
    let log = log.map_err(|e| e.to_string())?;
    let errors = log.try_clone().map_err(|e| e.to_string())?;
    let spawned = command.stdin(Stdio::null()).stdout(log).stderr(errors).spawn();
    spawned.map_err(|e| format!("{what} does not start: {e}"))
}

fn directory() -> Result<tempfile::TempDir, String> {
    tempfile::tempdir().map_err(|e| format!("no directory for a broker: {e}"))
}

impl Broker {
    fn new(
        what: &'static str,
        mut command: Command,
        port: u16,
        dir: tempfile::TempDir,
    ) -> Result<Broker, String> {
        let child = spawn(&mut command, dir.path(), what)?;
        let (address, data) = (format!("127.0.0.1:{port}"), dir.path().join("data"));
        let mut broker = Broker { what, command, child, address, data, dir };
        broker.serves()?;
        Ok(broker)
    }

    /// Starts it again, after its death.
    ///
    /// # Errors
    /// The broker does not start.
    pub fn start(&mut self) -> Result<(), String> {
        self.child = spawn(&mut self.command, self.dir.path(), self.what)?;
        self.serves()
    }

    /// Waits until it accepts connections.
    fn serves(&mut self) -> Result<(), String> {
        let mut has_ended = false;
        let is_in_time = wait_until(TIMEOUT, SLOWLY, || {
            has_ended = !matches!(self.child.try_wait(), Ok(None));
            has_ended || TcpStream::connect(&self.address).is_ok()
        });
        if has_ended || !is_in_time {
            let log = fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
            let last = log.lines().rev().take(5).collect::<Vec<_>>().join("\n  ");
            return Err(format!("{} does not start; its log ends with\n  {last}", self.what));
        }
        Ok(())
    }

    /// Stops it cleanly and waits for its end.
    ///
    /// # Errors
    /// The broker does not end in time.
    pub fn stop(&mut self) -> Result<(), String> {
        let id = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(id, rustix::process::Signal::TERM).map_err(|e| e.to_string())?;
        let has_ended = wait_until(TIMEOUT, SLOWLY, || matches!(self.child.try_wait(), Ok(Some(_))));
        if has_ended { Ok(()) } else { Err(format!("{} does not stop", self.what)) }
    }

    /// The end of its log, if it has died.
    pub fn epitaph(&mut self) -> Option<String> {
        let status = self.child.try_wait().ok().flatten()?;
        let log = fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
        // The last words of a panic, or the last lines.
        let lines: Vec<&str> = log.lines().collect();
        let panic = lines.iter().rposition(|line| line.contains("panicked at"));
        let from = panic.unwrap_or(lines.len().saturating_sub(12));
        let last = lines[from..].iter().take(12).copied().collect::<Vec<_>>().join("\n  ");
        Some(format!("{status}; its log says\n  {last}"))
    }

    /// Starts Apache Kafka. Its jars come from Maven Central once, into the user's cache.
    ///
    /// # Errors
    /// A program is missing; the sentence says what to install.
    pub fn kafka() -> Result<Broker, String> {
        let port = ottla_harness::port();
        let controller = ottla_harness::port();
        let own = [
            format!("controller.quorum.voters=1@127.0.0.1:{controller}"),
            format!("listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}"),
            format!("advertised.listeners=PLAINTEXT://127.0.0.1:{port}"),
        ];
        Broker::from_properties(None, port, &own)
    }

    /// Starts Ottla's binary, or Kafka, from a file with [`SETTINGS`]. The lines in `own` add to them or replace them.
    fn from_properties(ottla: Option<&Path>, port: u16, own: &[String]) -> Result<Broker, String> {
        let dir = directory()?;
        let mut lines = Vec::from_iter(SETTINGS.iter().map(|(name, value)| format!("{name}={value}")));
        lines.retain(|line| own.iter().all(|own| own.split('=').next() != line.split('=').next()));
        lines.push(format!("log.dirs={}", dir.path().join("data").display()));
        lines.extend_from_slice(own);
        let file = dir.path().join("server.properties");
        fs::write(&file, lines.join("\n")).map_err(|e| e.to_string())?;
        let (what, mut command) = if let Some(binary) = ottla {
            let mut command = Command::new(binary);
            command.args(["serve", "--set", "ottla.http.listener=", "--config"]);
            ("Ottla", command)
        } else {
            let jars = jars()?;
            ottla_harness::kafka::format(&jars, &file)?;
            ("Kafka", java(&jars, "kafka.Kafka"))
        };
        command.arg(&file);
        Broker::new(what, command, port, dir)
    }

    /// Starts Ottla's binary, or Kafka, with an authorizer and the users `u0`, `u1` and so on. Also returns the SASL addresses of
    /// the broker and of the controller. Clients of the plaintext listener are super users.
    pub(crate) fn with_users(
        ottla: Option<&Path>,
        users: usize,
        is_open: bool,
    ) -> Result<(Broker, [String; 2]), String> {
        let port = ottla_harness::port();
        let [controller, clients, operators] =
            [(); 3].map(|()| format!("127.0.0.1:{}", ottla_harness::port()));
        let users: String = (0..users).map(|n| format!(" user_u{n}=\"secret\"")).collect();
        let mut lines = vec![
            format!("controller.quorum.voters=1@{controller}"),
            format!("listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://{controller},CLIENTS://{clients},OPERATORS://{operators}"),
            format!("allow.everyone.if.no.acl.found={is_open}"),
            "controller.listener.names=CONTROLLER,OPERATORS".into(),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,OPERATORS:SASL_PLAINTEXT".into(),
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer".into(),
            "super.users=User:ANONYMOUS".into(),
            "sasl.enabled.mechanisms=PLAIN".into(),
        ];
        let module = "org.apache.kafka.common.security.plain.PlainLoginModule";
        lines
            .extend(["clients", "operators"].map(|name| {
                format!("listener.name.{name}.plain.sasl.jaas.config={module} required{users};")
            }));
        Ok((Broker::from_properties(ottla, port, &lines)?, [clients, operators]))
    }

    /// Starts Ottla, the binary that lies beside this one.
    ///
    /// # Errors
    /// The binary is not there, or does not start.
    pub fn ottla(binary: &Path) -> Result<Broker, String> {
        if !binary.exists() {
            return Err(format!("{} is missing: run `cargo build --release`", binary.display()));
        }
        let (dir, port) = (directory()?, ottla_harness::port());
        let mut command = Command::new(binary);
        command.arg("serve");
        let own = [
            ("listeners", format!("PLAINTEXT://127.0.0.1:{port}")),
            ("advertised.listeners", format!("PLAINTEXT://127.0.0.1:{port}")),
            ("controller.quorum.voters", "1@127.0.0.1:1".into()),
            ("log.dirs", dir.path().join("data").display().to_string()),
            ("ottla.http.listener", String::new()),
        ];
        let shared = SETTINGS.iter().map(|(name, value)| (*name, (*value).to_owned()));
        for (name, value) in own.into_iter().chain(shared) {
            command.arg("--set").arg(format!("{name}={value}"));
        }
        Broker::new("Ottla", command, port, dir)
    }
}

/// Returns the output of Kafka's dump tool for some files.
///
/// # Errors
/// The tool cannot be run.
pub fn dump(files: &[PathBuf]) -> Result<String, String> {
    let names: Vec<String> = files.iter().map(|f| f.display().to_string()).collect();
    let mut command = java(&jars()?, "org.apache.kafka.tools.DumpLogSegments");
    command.args(["--deep-iteration", "--print-data-log", "--files", &names.join(",")]);
    let output = command.output().map_err(|e| format!("the dump tool does not start: {e}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() { Ok(text) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}
