//! One of the two clusters: a broker with a registry and a Connect worker, and what can be read of its state.

use std::process::{Command, Stdio};

use ottla_harness::{Node, port, program, run, tool, wait_for, without_settings};
use regex::Regex;

use crate::console::Site;

const SETTINGS: [&str; 5] = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "group.initial.rebalance.delay.ms=0",
];

/// Runs a script in which `ottla` is the program under test, and asks the broker at this port.
pub(super) fn bash(at: u16, script: &str) -> Command {
    let script = format!("set -e; ottla() {{ \"$0\" \"$@\"; }}\n{script}");
    let mut command = Command::new("bash");
    without_settings(&mut command);
    command.args(["-c", script.as_str(), program()]).env("OTTLA_BOOTSTRAP", format!("127.0.0.1:{at}"));
    command
}

/// A part of a cluster's state.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part {
    /// Topics, users, ACLs and quotas.
    Export,
    Records,
    Groups,
    Brokers,
    Schemas,
    Connectors,
}

pub(super) struct Side {
    worker: Node,
    pub(super) site: Site,
    registry: String,
    connect: String,
    /// The working directory of the worker and of the commands.
    home: tempfile::TempDir,
}

impl Side {
    pub(super) fn start() -> Side {
        let [registry, connect] = [port(), port()].map(|at| format!("http://127.0.0.1:{at}"));
        let own =
            [format!("schema.registry.listeners={registry}"), format!("ottla.console.connect.url={connect}")];
        let site =
            Site::start(&SETTINGS.into_iter().chain(own.iter().map(String::as_str)).collect::<Vec<_>>());
        let home = tempfile::tempdir().unwrap();
        let file = "offset.storage.partitions=1\nstatus.storage.partitions=1\nottla.connect.file.roots=.\n";
        std::fs::write(home.path().join("worker.properties"), file).unwrap();
        std::fs::write(home.path().join("no lines.txt"), "").unwrap();
        let mut command = tool(site.at, &["connect", "worker.properties", "--url", &connect]);
        let worker =
            Node::of(command.current_dir(&home).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        for page in ["schemas", "connectors"] {
            wait_for(page, || (site.get(page).status == 200).then_some(()));
        }
        Side { worker, site, registry, connect, home }
    }

    /// Runs a script in bash, with the files that commands name in place of secrets. The password is its input too.
    pub(super) fn shell(&self, script: &str, password: &str, settings: &str) -> String {
        std::fs::write(self.home.path().join("password.txt"), format!("{password}\n")).unwrap();
        std::fs::write(self.home.path().join("connector.properties"), settings).unwrap();
        let mut command = bash(self.site.at, &format!("exec <password.txt\n{script}"));
        // A new password is also written to the caller's profiles.
        command
            .current_dir(&self.home)
            .env("HOME", self.home.path())
            .env("XDG_CONFIG_HOME", self.home.path());
        run(command.env("OTTLA_REGISTRY", &self.registry).env("OTTLA_CONNECT", &self.connect), "")
    }

    /// Gives a command that is addressed to `other` the addresses of this cluster.
    pub(super) fn redirected(&self, line: &str, other: &Side) -> String {
        let [from, to] = [other, self].map(|side| format!("127.0.0.1:{}", side.site.at));
        line.replace(&from, &to)
            .replace(&other.registry, &self.registry)
            .replace(&other.connect, &self.connect)
    }

    /// Sorted lines without addresses, ids and times, which differ between equal clusters.
    pub(super) fn read(&self, part: Part) -> Vec<String> {
        let ottla = |arguments: &[&str]| self.site.ottla(arguments, "");
        let mut lines: Vec<String> = match part {
            Part::Export => vec![ottla(&["apply", "--export"])],
            Part::Records => {
                let template = "%t %p %o %K %k %V %v %h<end>";
                let records = ottla(&["consume", "--regex", ".*orders.*", "--template", template]);
                records.split("<end>").map(|record| record.trim_start().to_owned()).collect()
            }
            Part::Groups => {
                let listed: Vec<serde_json::Value> =
                    serde_json::from_str(&ottla(&["group", "list", "-o", "json"])).unwrap();
                let names = listed.iter().map(|one| one["group"].as_str().unwrap());
                let own = names.filter(|name| *name != "connect-cluster");
                own.map(|name| format!("{name}: {}", self.offsets(name))).collect()
            }
            Part::Brokers => {
                let table = ottla(&["cluster", "config", "--node", "1"]);
                let rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
                let dynamic = rows.filter(|row| matches!(row.get(2).copied(), Some("broker" | "cluster")));
                dynamic.map(|row| row.join(" ")).collect()
            }
            Part::Schemas => vec![ottla(&["schema", "export", "--registry", &self.registry])],
            Part::Connectors => {
                let listed = ottla(&["connect", "list", "-o", "json", "--url", &self.connect]);
                vec![Regex::new(r"127\.0\.0\.1:[0-9]+").unwrap().replace_all(&listed, "worker").into_owned()]
            }
        };
        lines.sort();
        lines
    }

    fn offsets(&self, group: &str) -> String {
        let described = self.site.ottla(&["group", "describe", "-o", "json", "--", group], "");
        let described: serde_json::Value = serde_json::from_str(&described).unwrap();
        let partitions = described["partitions"].as_array().unwrap().iter();
        let offsets: Vec<String> = partitions
            .map(|one| format!("{}-{} at {}", one["topic"], one["partition"], one["offset"]))
            .collect();
        offsets.join(", ")
    }

    /// Passwords cannot be read, so this restarts the broker with a listener for SCRAM and logs in as each user.
    pub(super) fn assert_passwords(self, passwords: &[(String, String)]) {
        drop(self.worker);
        let Site { at, _node: node, _dir: dir, .. } = self.site;
        node.stop();
        let sasl = port();
        let mut node = Node::start(&[
            format!("log.dirs={}", dir.path().display()),
            format!("listeners=PLAINTEXT://127.0.0.1:{at},SASL_PLAINTEXT://127.0.0.1:{sasl}"),
            "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512".to_owned(),
            SETTINGS[0].to_owned(),
            SETTINGS[1].to_owned(),
        ]);
        node.serves();
        let file = self.home.path().join("client.properties");
        // Once for JAAS, and once for the properties file.
        let escaped = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"").replace('\\', "\\\\");
        for (user, password) in passwords {
            let properties = format!(
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=\
                 org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{}\" password=\"{}\";\n",
                escaped(user),
                escaped(password)
            );
            std::fs::write(&file, properties).unwrap();
            run(tool(sasl, &["group", "list", "--command-config"]).arg(&file), "");
        }
    }
}
