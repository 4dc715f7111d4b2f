//! The identity of this node and its addresses, from Kafka's settings.

use ottla_core::{
    config::BrokerConfig,
    controller::records::Endpoint,
    env::net::{host_of, is_loopback, join_address, split_address, split_listener},
    raft::{Voter, VoterEndpoint, VoterSet},
    types::NodeId,
};
use ottla_security::Protocol;

use super::error::{Mistakes, StartError};

/// For whom a listener is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListenerType {
    /// Clients.
    Clients,
    /// Clients, and the other brokers, which fetch here.
    Brokers,
    /// The nodes of the cluster, as the quorum and the controller.
    Controllers,
}

/// One of `listeners`.
#[derive(Clone, Debug)]
pub(crate) struct ListenerSpec {
    pub(crate) name: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) listener_type: ListenerType,
    pub(crate) protocol: Protocol,
}

/// The place of a node in its cluster.
#[derive(Clone, Debug)]
pub(crate) struct Topology {
    pub(crate) node: NodeId,
    pub(crate) is_broker: bool,
    /// Whether the node may vote, and lead the quorum.
    pub(crate) is_controller: bool,
    /// Whether the node is alone: no other node is to join.
    pub(crate) is_standalone: bool,
    pub(crate) listeners: Vec<ListenerSpec>,
    /// The voters of a new quorum, and where their controllers listen; none where they are to be found by `bootstrap`.
    pub(crate) voters: VoterSet,
    /// Where nodes of the quorum listen, without their ids.
    pub(crate) bootstrap: Vec<String>,
    /// Where this node's own controller listens, as others reach it.
    pub(crate) controller: Vec<VoterEndpoint>,
    /// The listener on which brokers reach each other.
    pub(crate) inter_broker: String,
}

fn refused<T>(why: impl Into<String>) -> Result<T, StartError> {
    Err(StartError::Refused(why.into()))
}

/// Host and port of an address; IPv6 hosts stand in brackets.
pub(crate) fn address(host: &str, port: u16) -> String {
    join_address(if host.is_empty() { "0.0.0.0" } else { host }, port)
}

/// Kafka takes names of listeners and protocols in capital and small letters alike.
fn is_same(name: &str, other: &str) -> bool {
    name.eq_ignore_ascii_case(other)
}

/// The security protocol of a listener.
pub(crate) fn protocol_of(config: &BrokerConfig, name: &str) -> Result<Protocol, String> {
    const MAP: &str = "listener.security.protocol.map";
    let map = config.list(MAP);
    let mut entries = map
        .iter()
        .filter_map(|entry| entry.split_once(':'))
        .filter(|(listener, _)| is_same(listener.trim(), name));
    // A name that promises protection must not be served without it.
    let promises = ["SSL", "TLS", "SASL"].iter().any(|word| name.to_uppercase().contains(word));
    match entries.next() {
        Some((_, first)) if entries.any(|(_, other)| !is_same(first, other)) => {
            Err(format!("{MAP}: {name} has two protocols: remove one"))
        }
        Some((_, protocol)) => protocol.trim().parse().map_err(|why| format!("{MAP}: {why}")),
        None if !promises && config.given(MAP).is_none() => Ok(Protocol::Plaintext),
        None => Err(format!(
            "{MAP}: no entry for {name}: add {name}:{}, or another protocol",
            if promises { "SASL_SSL" } else { "PLAINTEXT" }
        )),
    }
}

/// Once any listener is secured, no other is plaintext by default.
fn check_protocol(config: &BrokerConfig, name: &str) -> Result<(), StartError> {
    let is_secured = |listener: &String| {
        split_listener(listener).is_some_and(|(other, _)| {
            protocol_of(config, other).is_ok_and(|protocol| protocol != Protocol::Plaintext)
        })
    };
    if config.given("listener.security.protocol.map").is_none()
        && name.parse::<Protocol>().is_err()
        && config.list("listeners").iter().any(is_secured)
    {
        return refused(format!(
            "listener.security.protocol.map: {name} would be open while other listeners are secured: give each its protocol"
        ));
    }
    protocol_of(config, name).map(drop).or_else(refused)
}

/// A broker without a controller listener still needs its protocol, to connect.
fn check_controllers(config: &BrokerConfig, names: &[String]) -> Result<(), StartError> {
    let map = config.list("listener.security.protocol.map");
    let is_named = |name: &str| {
        map.iter().filter_map(|entry| entry.split_once(':')).any(|(listener, _)| is_same(listener, name))
    };
    let is_given = config.given("listener.security.protocol.map").is_some();
    let mut judged = names.iter().filter(|name| !is_given || is_named(name));
    judged.try_for_each(|name| check_protocol(config, name))
}

fn parse_listeners(config: &BrokerConfig, setting: &str) -> Result<Vec<(String, String, u16)>, StartError> {
    let parse = |item: &String| {
        let form = || StartError::Refused(format!("{setting}: '{item}' is not of the form NAME://host:port"));
        let (name, address) = split_listener(item).ok_or_else(form)?;
        let (host, port) = split_address(address).ok_or_else(form)?;
        check_protocol(config, name)?;
        check_host(setting, item, host)?;
        Ok((name.to_owned(), host.to_owned(), port))
    };
    let mut mistakes = Mistakes::default();
    let listeners = config.list(setting).iter().filter_map(|item| mistakes.take(parse(item))).collect();
    mistakes.end().map(|()| listeners)
}

/// Host and port, if a text is of that form.
pub(crate) fn host_and_port(address: &str) -> Option<(String, u16)> {
    let (host, port) = split_address(address)?;
    (port != 0 && !host.is_empty()).then(|| (host.to_owned(), port))
}

fn parse_voters(config: &BrokerConfig) -> Result<VoterSet, StartError> {
    let listener = config.list("controller.listener.names").first().cloned().unwrap_or_default();
    let mut voters = VoterSet::default();
    for item in config.list("controller.quorum.voters") {
        let wrong = || {
            StartError::Refused(format!("controller.quorum.voters: '{item}' is not of the form id@host:port"))
        };
        let (id, address) = item.split_once('@').ok_or_else(wrong)?;
        let id: i32 = id.parse().ok().filter(|id| 0 <= *id).ok_or_else(wrong)?;
        let (host, port) = host_and_port(address).ok_or_else(wrong)?;
        check_host("controller.quorum.voters", &item, &host)?;
        if voters.get(NodeId(id)).is_some() {
            return refused(format!("controller.quorum.voters: node {id} is named twice"));
        }
        let endpoints = vec![VoterEndpoint { listener: listener.clone(), host, port }];
        voters = voters.with(NodeId(id), Voter { endpoints, ..Voter::default() });
    }
    Ok(voters)
}

fn parse_bootstrap(config: &BrokerConfig) -> Result<Vec<String>, StartError> {
    let servers = config.list("controller.quorum.bootstrap.servers");
    if let Some(voter) = servers.iter().find(|server| server.contains(['@', '/'])) {
        return refused(format!(
            "controller.quorum.bootstrap.servers: '{voter}' is not of the form host:port{}",
            if voter.contains('@') { ": ids belong to controller.quorum.voters" } else { "" }
        ));
    }
    for server in &servers {
        check_host("controller.quorum.bootstrap.servers", server, host_of(server))?;
    }
    match servers.iter().find(|server| host_and_port(server).is_none()) {
        None => Ok(servers),
        Some(wrong) => {
            refused(format!("controller.quorum.bootstrap.servers: '{wrong}' is not of the form host:port"))
        }
    }
}

/// `broker.id` is the old name of `node.id`.
fn check_ids(config: &BrokerConfig) -> Result<(), StartError> {
    match (config.given("node.id"), config.given("broker.id")) {
        (None, Some(id)) if id.starts_with('-') => {
            refused("broker.id: there is no ZooKeeper to choose one: set a unique node.id on each node")
        }
        (Some(node), Some(broker)) if node != broker => {
            refused(format!("node.id: it is {node}, and broker.id is {broker}: remove broker.id"))
        }
        _ => Ok(()),
    }
}

/// Two listeners need two names, and two ports unless each has an address of its own.
fn check_ports(listeners: &[(String, String, u16)]) -> Result<(), StartError> {
    for (at, (name, ..)) in listeners.iter().enumerate() {
        if listeners[..at].iter().any(|(other, ..)| is_same(other, name)) {
            return refused(format!(
                "listeners: two have the name {name}: give each its own, with a protocol in listener.security.protocol.map"
            ));
        }
    }
    for (at, (name, host, port)) in listeners.iter().enumerate().filter(|(_, (.., port))| *port != 0) {
        let is_same = |(_, other, same): &&(String, String, u16)| {
            port == same && (host == other || is_bound_to_all(host) || is_bound_to_all(other))
        };
        if let Some((other, ..)) = listeners[..at].iter().find(is_same) {
            return refused(format!(
                "listeners: {other} and {name} have the same port {port}: give each its own"
            ));
        }
    }
    Ok(())
}

/// Nodes that ask each other's ports for clients wait for ever: those answer only once there is a cluster.
fn check_quorum_ports(listeners: &[ListenerSpec], setting: &str, named: &[String]) -> Result<(), StartError> {
    let is_named = |spec: &&ListenerSpec| {
        let is_host = |host: &str| host == spec.host || is_loopback(host) && is_loopback(&spec.host);
        named
            .iter()
            .filter_map(|named| host_and_port(named))
            .any(|(host, port)| port == spec.port && is_host(&host))
    };
    let (controllers, others): (Vec<_>, Vec<_>) =
        listeners.iter().partition(|l| l.listener_type == ListenerType::Controllers);
    match (others.into_iter().find(is_named), controllers.first()) {
        (Some(wrong), Some(right)) if 1 < named.len() && !is_named(right) => refused(format!(
            "{setting}: {} is this node's listener {}: use the ports of listener {}, here {}",
            address(&wrong.host, wrong.port),
            wrong.name,
            right.name,
            right.port
        )),
        _ => Ok(()),
    }
}

/// Whether a listener with this host takes connections to all addresses, and so has no address of its own.
fn is_bound_to_all(host: &str) -> bool {
    matches!(host, "" | "0.0.0.0" | "::")
}

/// Where this node's controller is reached: as advertised, or as the voters name it, or where it listens.
fn own_controller(
    config: &BrokerConfig,
    listeners: &[ListenerSpec],
    voters: &VoterSet,
    node: NodeId,
) -> Result<Vec<VoterEndpoint>, StartError> {
    let Some(spec) = listeners.iter().find(|l| l.listener_type == ListenerType::Controllers) else {
        return Ok(Vec::new());
    };
    let advertised = parse_listeners(config, "advertised.listeners")?;
    let advertised = advertised.into_iter().find(|(name, ..)| is_same(name, &spec.name));
    let named = voters.get(node).map(|voter| voter.endpoints.clone()).unwrap_or_default();
    // Kafka's sample file advertises `localhost`, where other nodes would find themselves.
    let is_named_for_others = named.iter().any(|endpoint| !is_loopback(&endpoint.host));
    // A line that was copied from another node's file. Kafka goes by the voters alone.
    let is_anothers = |host: &str, port: u16| {
        let others = voters.nodes().filter(|other| *other != node).filter_map(|other| voters.get(other));
        let is_host = |other: &str| other == host || is_loopback(other) && is_loopback(host);
        others.flat_map(|voter| &voter.endpoints).any(|other| is_host(&other.host) && other.port == port)
    };
    match advertised
        .filter(|(_, host, port)| !(is_named_for_others && is_loopback(host) || is_anothers(host, *port)))
    {
        Some((listener, host, port)) => Ok(vec![VoterEndpoint { listener, host, port }]),
        None if !named.is_empty() => Ok(named),
        None if is_bound_to_all(&spec.host) => refused(format!(
            "advertised.listeners: specify the address at which other nodes reach {}, as the listener is \
             bound to all interfaces",
            spec.name
        )),
        None => {
            let (listener, host, port) = (spec.name.clone(), spec.host.clone(), spec.port);
            Ok(vec![VoterEndpoint { listener, host, port }])
        }
    }
}

/// A controller is one of the voters, where the settings name them, and a broker needs a controller.
fn check_votes(topology: &Topology) -> Result<(), StartError> {
    let &Topology { node, is_controller, ref voters, .. } = topology;
    if !voters.is_empty() && is_controller != voters.get(node).is_some() {
        return refused(format!(
            "controller.quorum.voters: node {node} {} it, and process.roles {} controller: change one of them{}",
            if is_controller { "is not in" } else { "is in" },
            if is_controller { "has" } else { "lacks" },
            if is_controller {
                ", or use controller.quorum.bootstrap.servers instead, and add it later"
            } else {
                ""
            },
        ));
    }
    if topology.is_standalone && !is_controller {
        return refused(
            "controller.quorum.bootstrap.servers: a broker-only node needs this setting or \
             controller.quorum.voters",
        );
    }
    Ok(())
}

/// In a cluster, exactly the controllers have a listener for the quorum.
fn check_controller_listener(config: &BrokerConfig, topology: &Topology) -> Result<(), StartError> {
    if topology.is_standalone || topology.is_controller == topology.listens_for(ListenerType::Controllers) {
        return Ok(());
    }
    let names = config.list("controller.listener.names").join(",");
    refused(if topology.is_controller {
        format!(
            "listeners: a controller needs a listener named in controller.listener.names ({names}), such \
             as CONTROLLER://host:9093"
        )
    } else {
        format!(
            "listeners: a broker-only node must not have a listener named in controller.listener.names \
             ({names})"
        )
    })
}

/// In a cluster, a broker has a listener for the other brokers.
fn check_broker_listener(config: &BrokerConfig, topology: &Topology) -> Result<(), StartError> {
    let name = &topology.inter_broker;
    let is_missing = config.given("inter.broker.listener.name").is_some()
        && !topology.listeners.iter().any(|listener| listener.name == *name);
    let is_unreached = !topology.is_standalone && !topology.listens_for(ListenerType::Brokers);
    if topology.is_broker && (is_missing || is_unreached) {
        return refused(format!(
            "inter.broker.listener.name: no listener has the name {name}: add it to listeners, or name another"
        ));
    }
    Ok(())
}

impl Topology {
    /// Reads the settings, and adds a sentence to `mistakes` for each that does not fit. Returns a topology in spite of
    /// mistakes if roles, listeners and voters can be read, so that later checks find their mistakes in the same run.
    pub(crate) fn read(config: &BrokerConfig, mistakes: &mut Mistakes) -> Option<Topology> {
        let roles = config.list("process.roles");
        let [is_broker, is_controller] = ["broker", "controller"].map(|role| roles.iter().any(|r| r == role));
        let voters = mistakes.take(parse_voters(config));
        let controllers = config.list("controller.listener.names");
        if !is_controller {
            // A broker asks its controllers by the protocol of the first of these.
            mistakes.take(check_controllers(config, &controllers));
        }
        let parsed = mistakes.take(parse_listeners(config, "listeners"));
        mistakes.take(parse_listeners(config, "advertised.listeners"));
        let bootstrap = mistakes.take(parse_bootstrap(config));
        let has_id = mistakes.take(check_ids(config)).is_some();
        mistakes.take(check_ports(parsed.as_deref().unwrap_or_default()));
        if !is_broker && !is_controller {
            mistakes.take(refused::<()>("process.roles: use broker, controller, or both"))?;
        }
        let (voters, parsed, bootstrap) = (voters?, parsed?, bootstrap?);
        if parsed.is_empty() {
            mistakes.take(refused::<()>(
                "listeners: specify at least one listener, such as PLAINTEXT://127.0.0.1:9092",
            ))?;
        }

        let node = NodeId(config.number("node.id") as i32);
        let is_controllers = |name: &str| controllers.iter().any(|c| is_same(c, name));
        // A voter alone that nobody can reach as one needs nobody.
        let is_alone = voters.is_empty() || voters.len() == 1 && voters.get(node).is_some();
        let is_standalone =
            is_alone && bootstrap.is_empty() && !parsed.iter().any(|(name, ..)| is_controllers(name));
        let by_protocol = config.get("security.inter.broker.protocol").unwrap_or_default();
        let inter_broker = config.get("inter.broker.listener.name").unwrap_or(by_protocol);
        let is_served = !is_broker || parsed.iter().any(|(name, ..)| is_same(name, inter_broker));
        if by_protocol != "PLAINTEXT"
            && !(is_served && protocol_of(config, inter_broker) == by_protocol.parse())
        {
            mistakes.take(refused::<()>(format!("security.inter.broker.protocol: there is no listener {inter_broker} with {by_protocol}: add it, or set only inter.broker.listener.name")));
        }
        // As `listeners` spells it: other nodes look for that name.
        let spelled = parsed.iter().map(|(name, ..)| name).find(|name| is_same(name, inter_broker));
        let inter_broker = spelled.map_or(inter_broker, String::as_str).to_owned();
        let listener_type = |name: &str| match name {
            name if is_controllers(name) => ListenerType::Controllers,
            name if name == inter_broker && !is_standalone => ListenerType::Brokers,
            _ => ListenerType::Clients,
        };
        let listeners: Vec<ListenerSpec> = parsed
            .into_iter()
            .map(|(name, host, port)| ListenerSpec {
                listener_type: listener_type(&name),
                protocol: protocol_of(config, &name).expect("it was checked"),
                name,
                host,
                port,
            })
            .collect();
        let of_voters: Vec<String> = voters.nodes().filter_map(|voter| voters.address(voter)).collect();
        let mut topology = Topology {
            node,
            is_broker,
            is_controller,
            is_standalone,
            listeners,
            voters,
            bootstrap,
            controller: Vec::new(),
            inter_broker,
        };

        if has_id {
            mistakes.take(check_votes(&topology));
        }
        mistakes.take(check_controller_listener(config, &topology));
        mistakes.take(check_broker_listener(config, &topology));
        let Topology { listeners, voters, bootstrap, controller, .. } = &mut topology;
        mistakes.take(check_quorum_ports(listeners, "controller.quorum.voters", &of_voters));
        mistakes.take(check_quorum_ports(listeners, "controller.quorum.bootstrap.servers", bootstrap));
        *controller = mistakes.take(own_controller(config, listeners, voters, node)).unwrap_or_default();
        // Without other nodes in the settings, this is the first of a quorum, or has formed one before.
        if voters.is_empty() && bootstrap.is_empty() {
            *voters =
                VoterSet::default().with(node, Voter { endpoints: controller.clone(), ..Voter::default() });
        }
        Some(topology)
    }

    fn listens_for(&self, listener_type: ListenerType) -> bool {
        self.listeners.iter().any(|listener| listener.listener_type == listener_type)
    }

    /// Whether only nodes use a listener: no limit for clients keeps them out.
    pub(crate) fn is_for_nodes(&self, spec: &ListenerSpec) -> bool {
        spec.listener_type == ListenerType::Controllers
            || spec.listener_type == ListenerType::Brokers && self.listens_for(ListenerType::Clients)
    }

    /// Where others reach this node's listeners, but for its controller's: `advertised.listeners`, or else the
    /// listeners with their real ports.
    ///
    /// # Errors
    /// A listener is bound to all addresses, and none is advertised for it.
    pub(crate) fn endpoints(
        &self,
        config: &BrokerConfig,
        ports: &[u16],
    ) -> Result<Vec<Endpoint>, StartError> {
        let advertised = parse_listeners(config, "advertised.listeners")?;
        let endpoint = |spec: &ListenerSpec, port: u16| {
            let (host, port) = match advertised.iter().find(|(name, ..)| is_same(name, &spec.name)) {
                Some((_, host, _)) if is_bound_to_all(host) => {
                    return refused(format!(
                        "advertised.listeners: no client can connect to '{host}': use an address that all \
                         clients reach"
                    ));
                }
                Some((_, host, port)) => (host.clone(), *port),
                None if is_bound_to_all(&spec.host) => {
                    return refused(format!(
                        "advertised.listeners: specify the address that clients should use, as the \
                         listener {} is bound to all interfaces. The host name is used as a default only \
                         if it resolves",
                        spec.name
                    ));
                }
                None => (spec.host.clone(), port),
            };
            Ok(Endpoint {
                listener: spec.name.clone(),
                host,
                port: port.into(),
                security_protocol: spec.protocol as i32,
            })
        };
        let mut mistakes = Mistakes::default();
        let served = self
            .listeners
            .iter()
            .zip(ports)
            .filter(|(spec, _)| spec.listener_type != ListenerType::Controllers);
        let endpoints = served.filter_map(|(spec, port)| mistakes.take(endpoint(spec, *port))).collect();
        for (name, ..) in &advertised {
            if !self.listeners.iter().any(|listener| is_same(&listener.name, name)) {
                mistakes.take(refused::<()>(format!(
                    "advertised.listeners: listeners has no listener named {name}"
                )));
            }
        }
        mistakes.end().map(|()| endpoints)
    }
}

/// Refuses a host with a character that no name or address has.
fn check_host(setting: &str, item: &str, host: &str) -> Result<(), StartError> {
    let advice = match host.chars().find(|c| !c.is_ascii_alphanumeric() && !"-._:%[]".contains(*c)) {
        None => return Ok(()),
        Some(' ' | ';' | '\t') => "separate several addresses with commas",
        Some(_) => "write a host name or an IP address",
    };
    refused(format!("{setting}: '{item}' has no valid host: {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(settings: &[(&str, &str)]) -> Result<Topology, String> {
        let mut config = BrokerConfig::default();
        settings.iter().for_each(|(name, value)| config.set(name, value).expect("it is legal by itself"));
        let mut mistakes = Mistakes::default();
        let topology = Topology::read(&config, &mut mistakes);
        mistakes.end().map(|()| topology.expect("nothing was wrong")).map_err(|e| e.to_string())
    }

    const VOTERS: (&str, &str) = ("controller.quorum.voters", "1@a:9093,2@b:9093,3@c:9093");
    const BOTH: (&str, &str) = ("listeners", "PLAINTEXT://a:9092,CONTROLLER://a:9093");

    #[test]
    fn a_quorum_of_ports_for_clients_is_refused() {
        for quorum in [
            ("controller.quorum.voters", "1@a:9092,2@b:9092"),
            ("controller.quorum.bootstrap.servers", "a:9092,b:9092"),
        ] {
            let said = read(&[quorum, BOTH]).unwrap_err();
            assert!(said.starts_with(quorum.0) && said.ends_with("CONTROLLER, here 9093"), "{said}");
        }
    }

    #[test]
    fn a_node_knows_its_place() {
        let alone = read(&[]).unwrap();
        assert!(alone.is_standalone && alone.listeners[0].listener_type == ListenerType::Clients);
        let both = read(&[VOTERS, BOTH]).unwrap();
        let listener_types: Vec<ListenerType> = both.listeners.iter().map(|l| l.listener_type).collect();
        assert_eq!(listener_types, [ListenerType::Brokers, ListenerType::Controllers]);
        assert_eq!(both.voters.address(NodeId(3)).as_deref(), Some("c:9093"));
        assert_eq!(both.controller[0].address(), "a:9093");
        let sample = read(&[VOTERS, BOTH, ("advertised.listeners", "CONTROLLER://localhost:9093")]).unwrap();
        assert_eq!(sample.controller[0].address(), "a:9093");
        let found = read(&[("controller.quorum.bootstrap.servers", "a:9093,b:9093"), BOTH]).unwrap();
        assert!(found.voters.is_empty() && found.bootstrap.len() == 2 && !found.is_standalone);
        let first = read(&[BOTH]).unwrap();
        assert!(!first.is_standalone && first.voters.address(NodeId(1)).as_deref() == Some("a:9093"));
        let small = read(&[
            VOTERS,
            ("listeners", "inside://a:9092,controller://a:9093"),
            ("inter.broker.listener.name", "INSIDE"),
            ("listener.security.protocol.map", "controller:plaintext,inside:plaintext"),
        ]);
        let small: Vec<ListenerType> = small.unwrap().listeners.iter().map(|l| l.listener_type).collect();
        assert_eq!(small, listener_types);
        let broker = read(&[VOTERS, ("node.id", "7"), ("process.roles", "broker")]).unwrap();
        assert!(broker.is_broker);
    }

    #[test]
    fn settings_that_do_not_fit_are_named() {
        let refused = |settings: &[(&str, &str)], name: &str| {
            let why = read(settings).unwrap_err();
            assert!(why.starts_with(name), "{why}");
        };
        refused(&[("listeners", "PLAINTEXT:9092")], "listeners");
        refused(&[("listeners", "SSL://a:9092,OTHER://a:9094")], "listener.security.protocol.map");
        refused(&[("listeners", "tls://a:9092")], "listener.security.protocol.map");
        refused(&[("inter.broker.listener.name", "INTERNAL")], "inter.broker.listener.name");
        refused(&[("broker.id", "-1")], "broker.id");
        refused(&[("node.id", "1"), ("broker.id", "2")], "node.id");
        refused(&[("listeners", "A://a:9092,B://0.0.0.0:9092")], "listeners: A and B");
        refused(&[("listeners", "A://a:9092,A://a:9093")], "listeners: two have the name A");
        refused(&[("controller.quorum.voters", "a:9093")], "controller.quorum.voters");
        refused(&[("controller.quorum.voters", "1@a:9093,1@b:9093")], "controller.quorum.voters");
        refused(&[VOTERS, ("node.id", "7")], "controller.quorum.voters");
        refused(&[VOTERS], "listeners");
        refused(&[("process.roles", "broker")], "controller.quorum.bootstrap.servers");
        let broker = [VOTERS, ("node.id", "7"), ("process.roles", "broker")];
        let [voters, id, role] = broker;
        let map = ("listener.security.protocol.map", "CONTROLLER:TLS,PLAINTEXT:PLAINTEXT");
        refused(&[voters, id, role, map], "listener.security.protocol.map");
        refused(
            &[voters, id, role, ("controller.listener.names", "CONTROLLER_SSL")],
            "listener.security.protocol.map",
        );
        refused(&[("controller.quorum.bootstrap.servers", "a"), BOTH], "controller.quorum.bootstrap.servers");
        refused(&[VOTERS, BOTH, ("inter.broker.listener.name", "INTERNAL")], "inter.broker.listener.name");
        refused(
            &[VOTERS, BOTH, ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT")],
            "listener.security",
        );
    }
}
