//! Derives the secured configuration of a node from its open one, and finds the listeners in it.
//!
//! Clients use SCRAM over TLS. Nodes use certificates, on listeners of their own, so that a new node needs no change on the others.

use std::{collections::BTreeSet, path::Path};

use ottla_core::{
    collect::CollectTree,
    config::{BrokerConfig, print_property},
    env::net::{is_loopback, join_address, split_address, split_listener},
    secret::Secret,
};
use ottla_security::Protocol;

use crate::cli::{Failure, private_file::without};

/// The listener for replication that is added to a node that has none.
const NODES: &str = "NODES";
/// The common name of a node's certificate, before its id.
pub(super) const NAME_PREFIX: &str = "ottla-node-";
/// How far the ports of controllers and of replication are above the clients' by default.
const CONTROLLER_OFFSET: u16 = 10_000;
const NODES_OFFSET: u16 = 20_000;

#[derive(Clone)]
struct Listener {
    name: String,
    host: String,
    port: u16,
}

impl Listener {
    fn parse(text: &str) -> Option<Listener> {
        let (name, address) = split_listener(text)?;
        let (host, port) = split_address(address)?;
        Some(Listener { name: name.to_uppercase(), host: host.into(), port })
    }

    /// The node's own entry in the list of voters.
    fn as_voter(config: &BrokerConfig) -> Option<Listener> {
        let prefix = format!("{}@", config.number("node.id"));
        let voters = config.list("controller.quorum.voters");
        voters.iter().find_map(|voter| Listener::parse(&format!("://{}", voter.strip_prefix(&prefix)?)))
    }

    fn has_host(&self) -> bool {
        !["", "0.0.0.0", "::"].contains(&&*self.host)
    }

    fn address(&self) -> String {
        join_address(&self.host, self.port)
    }
}

/// Reads a node's file, and returns its mistakes too. This shell's settings are not the node's.
pub(super) fn read_config(name: &str, text: &str) -> (BrokerConfig, Vec<String>) {
    let environment = std::env::vars_os()
        .filter_map(|(key, value)| Some((key.into_string().ok()?, value.into_string().ok()?)))
        .filter(|(key, _)| !key.starts_with("OTTLA_") && !key.starts_with("KAFKA_"));
    let file = Some((name, text.as_bytes()));
    let read = BrokerConfig::read(file, environment, &[], &ottla_net::env::read_config_file);
    (read.config, read.mistakes)
}

/// Where others reach a listener with TLS.
pub(super) struct TlsListener {
    pub(super) host: String,
    pub(super) port: u16,
    /// It asks for a client certificate, so a handshake shows which authorities the node trusts.
    pub(super) verifies_clients: bool,
}

/// The listeners with TLS in a secured configuration.
pub(super) fn tls_listeners(config: &BrokerConfig) -> Vec<TlsListener> {
    let [bound, advertised] = ["listeners", "advertised.listeners"]
        .map(|key| config.list(key).iter().filter_map(|text| Listener::parse(text)).collect::<Vec<_>>());
    let (protocols, as_voter) = (config.list("listener.security.protocol.map"), Listener::as_voter(config));
    let reached = |listener: &Listener| {
        let entries = protocols.iter().filter_map(|entry| entry.split_once(':'));
        let mut own = entries.filter(|(name, _)| name.trim().eq_ignore_ascii_case(&listener.name));
        let protocol: Protocol = own.next().map_or(&*listener.name, |(_, name)| name.trim()).parse().ok()?;
        let named = advertised.iter().filter(|other| other.name == listener.name);
        let named = named.chain(as_voter.iter().filter(|voter| voter.port == listener.port));
        let known = named.chain([listener]).find(|known| known.has_host() && protocol.has_tls())?;
        // The node-wide setting does not apply to a listener with SASL.
        let general = config.given("ssl.client.auth").filter(|_| !protocol.has_sasl());
        let mode = config.overrides(&listener.name).get("ssl.client.auth").copied().or(general);
        let verifies_clients = matches!(mode, Some("required" | "requested"));
        Some(TlsListener { host: known.host.clone(), port: known.port, verifies_clients })
    };
    bound.iter().filter_map(reached).collect()
}

pub(super) struct Node {
    pub(super) id: i64,
    /// The names by which others reach it.
    pub(super) hosts: BTreeSet<String>,
    /// Where clients connect, unless it is only a controller.
    pub(super) client_address: Option<String>,
    text: String,
    config: BrokerConfig,
    listeners: Vec<Listener>,
    advertised: Vec<Listener>,
    /// The listeners that only nodes use.
    internal: BTreeSet<String>,
}

/// The open configurations of a new cluster with one node on each of `hosts`.
pub(super) fn new_cluster(hosts: &[String], first_port: u16, dir: &Path) -> Result<Vec<String>, Failure> {
    if usize::from(u16::MAX - NODES_OFFSET) < usize::from(first_port) + hosts.len() && 1 < hosts.len() {
        return Err(format!("--port: use a port below {}", u16::MAX - NODES_OFFSET).into());
    }
    let port = |at: usize| first_port + hosts[..at].iter().filter(|host| **host == hosts[at]).count() as u16;
    let controller = |at: usize, host| join_address(host, port(at) + CONTROLLER_OFFSET);
    Ok(hosts
        .iter()
        .enumerate()
        .map(|(at, host)| {
            let bound = if is_loopback(host) { host } else { "0.0.0.0" };
            let mut listeners = format!("CLIENTS://{}", join_address(bound, port(at)));
            let data =
                if hosts.len() == 1 { "ottla-data".into() } else { format!("ottla-cluster/node-{}", at + 1) };
            let data = if is_loopback(host) { dir.with_file_name(data) } else { "/var/lib/ottla".into() };
            let mut settings =
                vec![("node.id", (at + 1).to_string()), ("log.dirs", data.display().to_string())];
            if 1 < hosts.len() {
                listeners += &format!(",CONTROLLER://{}", controller(at, bound));
                let voters: Vec<String> = hosts
                    .iter()
                    .enumerate()
                    .map(|(at, host)| format!("{}@{}", at + 1, controller(at, host)))
                    .collect();
                settings.extend([
                    ("controller.quorum.voters", voters.join(",")),
                    ("default.replication.factor", hosts.len().min(3).to_string()),
                    ("min.insync.replicas", "2".into()),
                ]);
            }
            settings.extend([
                ("listeners", listeners),
                ("advertised.listeners", format!("CLIENTS://{}", join_address(host, port(at)))),
            ]);
            settings.iter().map(|(key, value)| print_property(key, value)).collect()
        })
        .collect())
}

pub(super) fn link_secret(config: &BrokerConfig) -> Option<Secret> {
    config
        .given(super::LINK_SECRET)
        .filter(|secret| !secret.is_empty())
        .map(|secret| secret.to_owned().into())
}

impl Node {
    pub(super) fn link_secret(&self) -> Option<Secret> {
        link_secret(&self.config)
    }

    pub(super) fn read(name: &str, text: String) -> Result<Node, Failure> {
        let (config, mistakes) = read_config(name, &text);
        if !mistakes.is_empty() {
            return Err(mistakes.join("\n").into());
        }
        if let Some((key, _)) = config.all_given().find(|(key, value)| {
            !value.is_empty()
                && ["ssl.keystore.", "sasl.jaas.", "super.users"].iter().any(|part| key.contains(part))
        }) {
            return Err(format!(
                "{name} has security settings already, such as {key}: start from a file without them"
            )
            .into());
        }
        let parse = |key| {
            config
                .list(key)
                .iter()
                .map(|text| Listener::parse(text))
                .collect::<Option<Vec<_>>>()
                .ok_or_else(|| format!("{name}: {key} is not a list of NAME://host:port"))
        };
        let (listeners, advertised, id) =
            (parse("listeners")?, parse("advertised.listeners")?, config.number("node.id"));
        let mut internal: BTreeSet<String> =
            config.list("controller.listener.names").iter().map(|name| name.to_uppercase()).collect_tree();
        if 1 < listeners.iter().filter(|listener| !internal.contains(&listener.name)).count() {
            internal.extend(config.given("inter.broker.listener.name").map(str::to_uppercase));
        }
        let as_voter = Listener::as_voter(&config);
        let known: Vec<&Listener> =
            advertised.iter().chain(&listeners).filter(|listener| listener.has_host()).collect();
        let is_named = |listener: &&Listener| {
            known.iter().any(|other| other.name == listener.name)
                || as_voter.as_ref().is_some_and(|voter| voter.port == listener.port)
        };
        if let Some(listener) = listeners.iter().find(|listener| !is_named(listener)) {
            return Err(format!(
                "{name}: the certificate needs the host of the listener {}: add it to advertised.listeners",
                listener.name
            )
            .into());
        }
        let hosts = known
            .iter()
            .copied()
            .chain(&as_voter)
            .map(|listener| listener.host.clone())
            .chain(["localhost".into(), "127.0.0.1".into()])
            .collect_tree();
        let client_address = known
            .iter()
            .find(|listener| !internal.contains(&listener.name))
            .map(|listener| listener.address());
        Ok(Node { id, hosts, client_address, text, config, listeners, advertised, internal })
    }

    /// The settings for the listeners and their protocols.
    fn listener_settings(&self, replication_port: Option<u16>) -> Result<Vec<(String, String)>, Failure> {
        let (mut internal, mut settings) = (self.internal.clone(), Vec::new());
        let shared = self.config.given("inter.broker.listener.name").unwrap_or("PLAINTEXT").to_uppercase();
        let for_clients: Vec<&Listener> =
            self.listeners.iter().filter(|listener| !internal.contains(&listener.name)).collect();
        let has_others = for_clients.len() < self.listeners.len()
            || ["controller.quorum.voters", "controller.quorum.bootstrap.servers"]
                .iter()
                .any(|key| !self.config.list(key).is_empty());
        if for_clients.is_empty() && shared != "PLAINTEXT" {
            internal.insert(shared);
        } else if has_others && !internal.contains(&shared) {
            internal.insert(NODES.into());
            settings.push(("inter.broker.listener.name".into(), NODES.into()));
            if let Some(model) =
                for_clients.iter().find(|listener| listener.name == shared).or(for_clients.first())
            {
                let port = replication_port
                    .or(model.port.checked_add(NODES_OFFSET))
                    .filter(|port| self.listeners.iter().all(|listener| listener.port != *port));
                let port = port.ok_or(format!(
                    "node {} needs a free port for replication: use --replication-port",
                    self.id
                ))?;
                for (key, list) in
                    [("listeners", &self.listeners), ("advertised.listeners", &self.advertised)]
                {
                    if let Some(like) = list.iter().find(|listener| listener.name == model.name) {
                        let added = format!("{NODES}://{}", join_address(&like.host, port));
                        settings.push((key.into(), format!("{},{added}", self.config.list(key).join(","))));
                    }
                }
            }
        }
        let protocols = for_clients
            .iter()
            .map(|listener| format!("{}:SASL_SSL", listener.name))
            .chain(internal.iter().map(|name| format!("{name}:SSL")));
        settings.push(("listener.security.protocol.map".into(), protocols.collect::<Vec<_>>().join(",")));
        settings.extend(internal.iter().map(|name| {
            (format!("listener.name.{}.ssl.client.auth", name.to_lowercase()), "required".into())
        }));
        Ok(settings)
    }

    /// The node's file with security added. `dir` is where the node will find its certificates, and `more` has further
    /// settings, which replace the usual ones.
    pub(super) fn secured(
        &self,
        dir: &Path,
        more: &[(&str, Secret)],
        replication_port: Option<u16>,
    ) -> Result<String, Failure> {
        let mut settings = self.listener_settings(replication_port)?;
        let path = |file: &str| dir.join(file).display().to_string();
        settings.extend(
            [
                ("ssl.keystore.type", "PEM"),
                ("ssl.keystore.location", &path(&format!("node-{}.pem", self.id))),
                ("ssl.truststore.type", "PEM"),
                ("ssl.truststore.location", &path("ca.pem")),
                ("sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256"),
                ("connections.max.reauth.ms", "3600000"),
                ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
                ("allow.everyone.if.no.acl.found", "false"),
                ("super.users", "User:admin"),
                ("ottla.node.principal", &format!("User:CN={NAME_PREFIX}{{id}}")),
            ]
            .map(|(key, value)| (key.into(), value.into())),
        );
        settings.retain(|(key, _)| more.iter().all(|(replaced, _)| *replaced != key.as_str()));
        settings.extend(more.iter().map(|(key, value)| ((*key).to_owned(), value.expose().clone())));
        let kept = without(&self.text, |key| settings.iter().any(|(replaced, _)| replaced == key));
        let added: String = settings.iter().map(|(key, value)| print_property(key, value)).collect();
        Ok(format!("{kept}\n# Security: see docs/operations/security.md\n{added}"))
    }
}
