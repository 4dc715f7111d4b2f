//! Three server processes as one cluster.

use ottla_client::{Client, ClientConfig};
use ottla_net::env::TokioEnv;

use super::{Server, Starting, directory, port};

/// Three nodes, each broker and controller.
pub struct Cluster {
    /// The nodes; `None` while one is down.
    pub nodes: Vec<Option<Server>>,
    /// Each node's ports for clients and for controllers.
    pub ports: Vec<(u16, u16)>,
    settings: Vec<(String, String)>,
}

impl Cluster {
    /// Starts the nodes with these further settings, and waits until all serve.
    pub fn start(more: &[(&str, &str)]) -> Cluster {
        let ports: Vec<(u16, u16)> = (0..3).map(|_| (port(), port())).collect();
        let voters: Vec<String> =
            ports.iter().zip(1..).map(|((_, at), node)| format!("{node}@127.0.0.1:{at}")).collect();
        let mut settings = vec![
            ("controller.quorum.voters".to_owned(), voters.join(",")),
            ("default.replication.factor".to_owned(), "3".to_owned()),
            ("min.insync.replicas".to_owned(), "2".to_owned()),
        ];
        settings.extend(more.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        let mut cluster = Cluster { nodes: (0..3).map(|_| None).collect(), ports, settings };
        let starting: Vec<_> = (0..3).map(|at| cluster.command(at, directory())).collect();
        for (at, node) in starting.into_iter().enumerate() {
            cluster.nodes[at] = Some(node.serving());
        }
        cluster
    }

    /// Starts the node at this index in `dir`.
    pub fn command(&self, at: usize, dir: tempfile::TempDir) -> Starting {
        let (clients, controllers) = self.ports[at];
        let mut settings = self.settings.clone();
        settings.push(("node.id".to_owned(), (at + 1).to_string()));
        settings.push((
            "listeners".to_owned(),
            format!("PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controllers}"),
        ));
        Server::node(dir, &settings)
    }

    /// The addresses of all nodes.
    pub fn bootstrap(&self) -> String {
        let addresses: Vec<String> = self.ports.iter().map(|(at, _)| format!("127.0.0.1:{at}")).collect();
        addresses.join(",")
    }

    /// A client of the cluster.
    pub fn client(&self, env: &TokioEnv) -> Client<TokioEnv> {
        Client::new(env.clone(), ClientConfig::new(&self.bootstrap()))
    }

    /// CPU seconds that the running nodes have used.
    pub fn cpu(&self) -> f64 {
        self.nodes.iter().flatten().map(Server::cpu).sum()
    }
}
