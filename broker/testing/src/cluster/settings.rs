//! The settings of the nodes: those that make tests quick, the user's, and those that the cluster must choose itself.

use std::{collections::BTreeMap, path::Path};

use super::addresses::Addresses;
use crate::proxy::Listener;

pub(crate) const NODES_MAX: u8 = 5;

/// Defaults that differ from those of `ottla serve`. docs/reference/test-cluster.md lists them.
const DEFAULTS: &[&str] = &[
    "ottla.cores=1",
    "ottla.http.listener=",
    // A disk that many tests share is slow, and has not failed.
    "ottla.disk.stall.ms=60000",
    // Failover. Shorter times would fence healthy nodes on a busy machine.
    "broker.session.timeout.ms=3000",
    "controller.quorum.fetch.timeout.ms=1500",
    "replica.lag.time.max.ms=5000",
    // Groups.
    "offsets.topic.num.partitions=3",
    "group.initial.rebalance.delay.ms=0",
    "group.min.session.timeout.ms=100",
    "group.consumer.assignment.interval.ms=0",
    "group.consumer.heartbeat.interval.ms=500",
    "group.consumer.min.heartbeat.interval.ms=10",
    "group.consumer.min.session.timeout.ms=100",
    "group.streams.assignment.interval.ms=0",
    "group.streams.heartbeat.interval.ms=500",
    "group.streams.initial.rebalance.delay.ms=0",
    "group.streams.min.heartbeat.interval.ms=10",
    "group.streams.min.session.timeout.ms=100",
    // Transactions.
    "transaction.state.log.num.partitions=3",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms=500",
];

/// Settings that a user cannot give, with the reason. A name that ends with a dot is a prefix.
const RESERVED: &[(&[&str], &str)] = &[
    (
        &[
            "listeners",
            "advertised.listeners",
            "controller.listener.names",
            "inter.broker.listener.name",
            "schema.registry.listeners",
        ],
        "a test cluster chooses free ports, and prints its addresses. Use --port or --registry-port for fixed ones",
    ),
    (
        &["log.dir", "log.dirs", "metadata.log.dir", "ottla.format.directory"],
        "a test cluster uses a new temporary directory. TMPDIR says where",
    ),
    (
        &[
            "node.id",
            "broker.id",
            "process.roles",
            "controller.quorum.voters",
            "controller.quorum.bootstrap.servers",
        ],
        "a test cluster numbers its nodes from 1, and each is a broker and a controller. Use --nodes",
    ),
    (
        &[
            "ssl.",
            "sasl.",
            "listener.",
            "security.inter.broker.protocol",
            "authorizer.class.name",
            "ottla.security.migration",
            "ottla.scram.initial.users",
            "ottla.node.principal",
            "schema.registry.client.config",
            "schema.registry.security.listener",
        ],
        "a test cluster has no TLS, SASL or authorizer. Use `ottla cluster --secure` to test those",
    ),
];

/// What the user has asked for.
#[derive(Clone, Debug)]
pub struct Options {
    nodes: u8,
    first_port: Option<u16>,
    settings: Vec<String>,
}

impl Options {
    /// Takes the number of nodes, and settings for all of them as `name=value`.
    ///
    /// # Errors
    /// The number is out of range, or a setting is one that the cluster must choose itself.
    pub fn new(nodes: i64, settings: &[String]) -> Result<Options, String> {
        let nodes = u8::try_from(nodes)
            .ok()
            .filter(|nodes| (1..=NODES_MAX).contains(nodes))
            .ok_or_else(|| format!("--nodes {nodes}: a test cluster has 1 to {NODES_MAX} nodes"))?;
        for name in settings.iter().map(|setting| name_of(setting)) {
            let matches =
                |reserved: &&str| name == *reserved || reserved.ends_with('.') && name.starts_with(reserved);
            if let Some((_, why)) = RESERVED.iter().find(|(names, _)| names.iter().any(matches)) {
                return Err(format!("--set {name}: remove this setting: {why}"));
            }
        }
        // Producers would wait in silence for a topic that cannot be created.
        let replicas = settings.iter().rfind(|setting| name_of(setting) == "default.replication.factor");
        let replicas = replicas.and_then(|setting| setting.split_once('=')?.1.trim().parse::<i64>().ok());
        if let Some(replicas) = replicas.filter(|replicas| i64::from(nodes) < *replicas) {
            return Err(format!(
                "--set default.replication.factor: {replicas} replicas need as many nodes: lower it, or raise --nodes"
            ));
        }
        Ok(Options { nodes, first_port: None, settings: settings.to_vec() })
    }

    /// Gives node 1 this port for clients, and the other nodes the next ones.
    #[must_use]
    pub fn with_first_port(self, first_port: Option<u16>) -> Options {
        Options { first_port, ..self }
    }

    /// A node's port for clients, or 0 for a free one.
    pub(super) fn port_of(&self, node: i32) -> u16 {
        self.first_port.map_or(0, |first| first.saturating_add(node as u16 - 1))
    }

    pub(super) fn nodes(&self) -> i32 {
        self.nodes.into()
    }

    /// All settings of a node, as `name=value`. A later one overrides an earlier one.
    pub(super) fn of_node(&self, node: i32, all: &BTreeMap<i32, Addresses>, log_dir: &Path) -> Vec<String> {
        let (own, replicas) = (&all[&node], self.nodes.min(3));
        let voters: Vec<String> = all
            .iter()
            .map(|(id, voter)| format!("{id}@{}", voter.advertised(Listener::Controller)))
            .collect();
        let chosen = [
            format!("node.id={node}"),
            format!("log.dirs={}", log_dir.display()),
            format!(
                "listeners=PLAINTEXT://{},NODES://{},CONTROLLER://{}",
                own.own(Listener::Clients),
                own.own(Listener::Nodes),
                own.own(Listener::Controller)
            ),
            format!(
                "advertised.listeners=PLAINTEXT://{},NODES://{}",
                own.advertised(Listener::Clients),
                own.advertised(Listener::Nodes)
            ),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,NODES:PLAINTEXT,CONTROLLER:PLAINTEXT"
                .to_owned(),
            "inter.broker.listener.name=NODES".to_owned(),
            format!("controller.quorum.voters={}", voters.join(",")),
            format!("default.replication.factor={replicas}"),
            format!("min.insync.replicas={}", replicas.min(2)),
            // Quick heartbeats shorten the start. They cost little where they stay within one process.
            format!("broker.heartbeat.interval.ms={}", if self.nodes == 1 { 50 } else { 250 }),
        ];
        let defaults = DEFAULTS.iter().map(|setting| (*setting).to_owned());
        defaults.chain(chosen).chain(self.settings.iter().cloned()).collect()
    }
}

fn name_of(setting: &str) -> &str {
    setting.split_once('=').map_or(setting, |(name, _)| name).trim()
}
