//! An unpacked archive, and the processes of the present program that run in it.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, UNIX_EPOCH},
};

use ottla_client::{Client, ClientConfig, TokioEnv};
use ottla_harness::{Node, port, program, run, wait_for, without_settings};
use serde_json::Value as Json;

/// The format versions that bring each feature.
pub(super) const ANY: i64 = 1;
pub(super) const JOURNAL: i64 = 3;
pub(super) const QUEUES: i64 = 4;
pub(super) const TIERING: i64 = 5;

/// The ports of a node.
#[derive(Clone, Copy)]
pub(super) struct Ports {
    pub(super) plain: u16,
    pub(super) sasl: u16,
}

pub(super) struct Site {
    node: Option<Node>,
    archive: PathBuf,
    dir: tempfile::TempDir,
    /// What the script gave to the release.
    pub(super) inputs: Json,
    pub(super) main: Ports,
    pub(super) source: Ports,
    pub(super) registry: u16,
    worker: u16,
}

/// Runs a test on each archive that has at least this format version. No process runs yet.
pub(super) fn for_each_archive(format: i64, test: fn(&mut Site)) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stored");
    let mut count = 0;
    for entry in fs::read_dir(folder).unwrap() {
        let archive = entry.unwrap().path();
        if archive.extension().is_some_and(|extension| extension == "gz") {
            let mut site = Site::unpack(archive);
            if site.has(format) {
                test(&mut site);
                count += 1;
            }
        }
    }
    assert_ne!(count, 0, "no archive has format version {format}");
}

/// The strings of a JSON array.
pub(super) fn strings(array: &Json) -> Vec<String> {
    array.as_array().unwrap().iter().map(|item| item.as_str().unwrap().to_owned()).collect()
}

/// Asserts that one line of a table has all these cells.
#[track_caller]
pub(super) fn assert_row(table: &str, cells: &[&str]) {
    let has_all = |line: &str| cells.iter().all(|cell| line.split_whitespace().any(|word| word == *cell));
    assert!(table.lines().any(has_all), "no line has {cells:?}:\n{table}");
}

/// Makes a log directory count as the original, as in an upgrade. Recovery forgives a copy more.
fn mark_as_original(dir: &Path) {
    let note = dir.join(".ottla-original");
    if let Ok(created) = fs::metadata(&note).and_then(|metadata| metadata.created()) {
        fs::write(note, created.duration_since(UNIX_EPOCH).unwrap().as_nanos().to_string()).unwrap();
    }
}

impl Site {
    fn unpack(archive: PathBuf) -> Site {
        let dir = tempfile::tempdir().unwrap();
        run(Command::new("tar").arg("-xzf").arg(&archive).arg("-C").arg(dir.path()), "");
        for name in ["disk-1", "disk-2", "source"] {
            mark_as_original(&dir.path().join(name));
        }
        let inputs = serde_json::from_slice(&fs::read(dir.path().join("inputs.json")).unwrap()).unwrap();
        let ports = || Ports { plain: port(), sasl: port() };
        Site {
            node: None,
            archive,
            dir,
            inputs,
            main: ports(),
            source: ports(),
            registry: port(),
            worker: port(),
        }
    }

    /// Whether the release wrote this format version or a later one.
    pub(super) fn has(&self, format: i64) -> bool {
        self.inputs["format"].as_i64().unwrap() >= format
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(super) fn bucket_url(&self) -> String {
        format!("file://{}", self.path("bucket").display())
    }

    /// `ottla` with the words of `line`, in the archive's directory and with its profiles.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(program());
        without_settings(&mut command);
        command.args(line.split_whitespace()).current_dir(self.dir.path());
        command.env("XDG_CONFIG_HOME", self.path("config"));
        command.env("OTTLA_BOOTSTRAP", format!("127.0.0.1:{}", self.main.plain));
        command.env("OTTLA_REGISTRY", format!("http://127.0.0.1:{}", self.registry));
        command.env("OTTLA_CONNECT", format!("127.0.0.1:{}", self.worker));
        command
    }

    /// Starts a command in the background, with its messages in the file `log`.
    pub(super) fn spawn(&self, line: &str) -> Node {
        Node::of(self.logged(line).stdout(Stdio::null()).spawn().unwrap())
    }

    fn logged(&self, line: &str) -> Command {
        let mut command = self.command(line);
        let log = File::options().create(true).append(true).open(self.path("log")).unwrap();
        command.stdin(Stdio::null()).stderr(log);
        command
    }

    fn serve(&self, file: &str, ports: Ports, settings: &[String]) -> Node {
        let Ports { plain, sasl } = ports;
        let listeners = format!("PLAINTEXT://127.0.0.1:{plain},SASL_PLAINTEXT://127.0.0.1:{sasl}");
        let mut command = self.logged(&format!("serve {file} --set listeners={listeners}"));
        for setting in settings {
            command.arg("--set").arg(setting);
        }
        let mut node = Node::of(command.stdout(Stdio::piped()).spawn().unwrap());
        node.serves();
        node
    }

    /// Starts the main node with its stored settings and these. One that runs is stopped first.
    pub(super) fn start_with(&mut self, more: &[String]) {
        if let Some(node) = self.node.take() {
            node.stop();
        }
        let mut settings = more.to_vec();
        if self.has(TIERING) {
            settings.push(format!("ottla.remote.storage.url={}", self.bucket_url()));
        }
        self.node = Some(self.serve("main.properties", self.main, &settings));
    }

    pub(super) fn start(&mut self) {
        self.start_with(&[]);
    }

    pub(super) fn start_source(&self) -> Node {
        self.serve("source.properties", self.source, &[])
    }

    pub(super) fn run(&self, line: &str) -> String {
        self.feed(line, "")
    }

    /// Runs a command with this input.
    pub(super) fn feed(&self, line: &str, input: &str) -> String {
        run(&mut self.command(line), input)
    }

    pub(super) fn lines(&self, line: &str) -> Vec<String> {
        self.run(line).lines().map(str::to_owned).collect()
    }

    pub(super) fn json(&self, line: &str) -> Json {
        serde_json::from_str(&self.run(&format!("{line} -o json"))).unwrap()
    }

    /// Repeats a command until its output has this text, and returns the lines of that output.
    pub(super) fn await_lines(&self, line: &str, text: &str) -> Vec<String> {
        wait_for(&format!("`{line}` to print {text}"), || {
            let output = String::from_utf8(self.command(line).output().unwrap().stdout).unwrap();
            if !output.contains(text) {
                // Each attempt costs a process.
                std::thread::sleep(Duration::from_millis(200));
                return None;
            }
            Some(output.lines().map(str::to_owned).collect())
        })
    }

    /// A client with the script's client id. With another, a group would take its member for changed.
    pub(super) fn client(&self, env: TokioEnv) -> Client<TokioEnv> {
        let config = ClientConfig::new(&format!("127.0.0.1:{}", self.main.plain));
        Client::new(env, ClientConfig { client_id: "fixture".into(), ..config })
    }

    /// A group's offset in partition 0 of a topic.
    pub(super) fn committed(&self, group: &str, topic: &str) -> Option<i64> {
        let offsets = TokioEnv::run(1, async |env| {
            let client = self.client(env);
            client.retry_for(Duration::from_secs(60), || client.committed(group)).await.unwrap()
        });
        offsets.into_iter().find(|((name, partition), _)| name == topic && *partition == 0).map(|(_, at)| at)
    }

    /// Asserts that a topic has exactly the records that the script has noted, with their offsets and timestamps.
    #[track_caller]
    pub(super) fn assert_records(&self, topic: &str) {
        let mut consume = self.command(&format!("consume {topic} --null null --template"));
        let output = run(consume.arg(r"%p %o %T %k %v %h\n"), "");
        let mut count = 0;
        for (partition, noted) in
            self.inputs["topics"][topic]["partitions"].as_array().unwrap().iter().enumerate()
        {
            let prefix = format!("{partition} ");
            let found: Vec<&str> = output.lines().filter_map(|line| line.strip_prefix(&prefix)).collect();
            let expected = strings(noted);
            let short = |line: &&str| line.chars().take(60).collect::<String>();
            let shown: Vec<String> = found.iter().map(short).collect();
            assert!(
                found == expected,
                "{topic}-{partition} differs from its {} inputs: {shown:#?}",
                expected.len()
            );
            count += expected.len();
        }
        assert_eq!(output.lines().count(), count, "{topic}");
    }

    /// Appends a record to a partition, and adds it to the inputs.
    pub(super) fn append(&mut self, topic: &str, partition: usize) {
        const TIMESTAMP: i64 = 1_700_000_001_000;
        let flags = format!("-p {partition} --key new --timestamp {TIMESTAMP} -H from=test");
        self.feed(&format!("produce {topic} {flags}"), "new\n");
        let noted = self.inputs["topics"][topic]["partitions"][partition].as_array_mut().unwrap();
        let (last, _) = noted.last().unwrap().as_str().unwrap().split_once(' ').unwrap();
        let offset = last.parse::<i64>().unwrap() + 1;
        noted.push(format!("{offset} {TIMESTAMP} new new from=test").into());
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = fs::read_to_string(self.path("log")).unwrap_or_default();
            eprintln!(
                "{log}\nThe promise that stored data opens whole is broken for {}",
                self.archive.display()
            );
        }
    }
}
