//! A node that `ottla secure init` has configured.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use ottla_client::{Client, ClientConfig, Security, TokioEnv};
use ottla_core::config::parse_properties;
use ottla_harness::{Node, port, program, refused, run, without_settings};

pub(super) struct Secured {
    pub(super) node: Option<Node>,
    pub(super) dir: tempfile::TempDir,
    pub(super) address: String,
}

/// `ottla` with the words of `line`, with its files and profiles in `dir`.
pub(super) fn command(dir: &Path, line: &str) -> Command {
    let mut command = Command::new(program());
    without_settings(&mut command);
    command.args(line.split_whitespace()).current_dir(dir).env("XDG_CONFIG_HOME", dir);
    command
}

/// Starts a node that appends its log to the file `log`.
pub(super) fn spawn(dir: &Path, file: &str, settings: &[&str]) -> Node {
    let mut serve = command(dir, &format!("serve {file} --set ottla.http.listener= --set ottla.cores=1"));
    serve.args(settings.iter().flat_map(|setting| ["--set", setting]));
    Node::of(
        serve
            .stdout(Stdio::piped())
            .stderr(File::options().append(true).create(true).open(dir.join("log")).unwrap())
            .spawn()
            .unwrap(),
    )
}

pub(super) fn client(env: &TokioEnv, file: &Path, more: &[(&str, &str)]) -> Client {
    let found = parse_properties(&fs::read_to_string(file).unwrap()).unwrap();
    let properties = found.iter().map(|(key, value)| (&**key, &**value)).chain(more.iter().copied());
    Client::secured(
        env.clone(),
        ClientConfig::from_properties(&properties.clone().collect()).unwrap(),
        Security::from_properties(properties).unwrap(),
    )
}

impl Secured {
    pub(super) fn configured() -> Secured {
        let at = port();
        let secured =
            Secured { node: None, dir: tempfile::tempdir().unwrap(), address: format!("127.0.0.1:{at}") };
        secured.run(&format!("secure init --dir . --port {at}"));
        secured
    }

    pub(super) fn start(settings: &[&str]) -> Secured {
        let mut secured = Secured::configured();
        secured.restart(settings);
        secured
    }

    pub(super) fn restart(&mut self, settings: &[&str]) {
        self.node.take().into_iter().for_each(Node::stop);
        self.node
            .insert(spawn(self.dir.path(), "node-1.properties", &[&["log.dirs=data"], settings].concat()))
            .serves();
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join(file)
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap_or_default()
    }

    /// Runs a command, as the administrator unless it says otherwise.
    pub(super) fn run(&self, line: &str) -> String {
        run(&mut command(self.dir.path(), line), "")
    }

    pub(super) fn refuses(&self, line: &str) -> String {
        refused(&mut command(self.dir.path(), line)).1
    }

    pub(super) fn add_user(&self, name: &str) {
        self.run(&format!("user create {name} --save {name}.properties"));
    }

    pub(super) fn client(&self, env: &TokioEnv, user: &str, more: &[(&str, &str)]) -> Client {
        client(env, &self.path(&format!("{user}.properties")), more)
    }
}

impl Drop for Secured {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.read("log"));
        }
    }
}
