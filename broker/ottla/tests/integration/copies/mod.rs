//! Copies of the log directories of running nodes, with the real binary.

mod identity;
mod restore;

use std::{fs, io::ErrorKind, path::Path};

use ottla_harness::{Node, port};

/// The nodes 1 to 3 of a cluster, with ports and directories of their own.
struct Cluster {
    ports: Vec<(u16, u16)>,
    dirs: Vec<String>,
}

impl Cluster {
    fn new(parent: &Path, name: &str) -> Cluster {
        let dir = |node: usize| parent.join(format!("{name}-{node}")).display().to_string();
        Cluster { ports: (0..3).map(|_| (port(), port())).collect(), dirs: (1..=3).map(dir).collect() }
    }

    fn settings(&self, node: usize) -> Vec<String> {
        let (clients, controllers) = self.ports[node - 1];
        let servers: Vec<String> = self.ports.iter().map(|(_, at)| format!("127.0.0.1:{at}")).collect();
        vec![
            format!("node.id={node}"),
            format!("controller.quorum.bootstrap.servers={}", servers.join(",")),
            format!("listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controllers}"),
            format!("log.dirs={}", self.dirs[node - 1]),
            "default.replication.factor=3".to_owned(),
            "min.insync.replicas=2".to_owned(),
            "offsets.topic.num.partitions=3".to_owned(),
            "broker.heartbeat.interval.ms=200".to_owned(),
        ]
    }

    fn start(&self) -> Vec<Node> {
        let mut nodes: Vec<Node> = (1..=3).map(|node| Node::start(&self.settings(node))).collect();
        nodes.iter_mut().for_each(Node::serves);
        nodes
    }

    /// Runs the command line tool against this cluster, and returns what it says.
    fn ottla(&self, arguments: &[&str], input: &str) -> String {
        ottla_harness::ottla(self.ports[0].0, arguments, input)
    }

    /// The brokers as the cluster sees them, without what changes by itself.
    fn status(&self) -> Vec<(u64, String, String)> {
        let said = self.ottla(&["cluster", "status", "--output", "json"], "");
        let said: serde_json::Value = serde_json::from_str(&said).expect("it is JSON");
        let nodes = said["brokers"].as_array().unwrap_or_else(|| panic!("brokers: {said}"));
        let text = |node: &serde_json::Value, name: &str| node[name].to_string();
        nodes
            .iter()
            .map(|n| (n["node"].as_u64().expect("an id"), text(n, "fenced"), text(n, "address")))
            .collect()
    }
}

fn lines(what: &str, count: usize) -> String {
    (0..count).map(|n| format!("{what}-{n}\n")).collect()
}

/// Copies a directory as `cp -a` does, file by file, while its node may change it.
fn copy(from: &str, to: &str) {
    fs::create_dir_all(to).expect("a directory can be made");
    for entry in fs::read_dir(from).expect("it is there") {
        let path = entry.expect("it can be listed").path();
        let to = format!("{to}/{}", path.file_name().expect("it has a name").to_string_lossy());
        if path.is_dir() {
            copy(&path.display().to_string(), &to);
        } else if let Err(e) = fs::copy(&path, &to) {
            // The node has removed or renamed it since.
            assert_eq!(e.kind(), ErrorKind::NotFound, "{}: {e}", path.display());
        }
    }
}
