//! The proxy before every listener of every node. Nodes advertise its ports, so all traffic passes through it.
//!
//! | Module | Responsibility |
//! |---|---|
//! | `port` | Accepts connections, or refuses them while the node is down. |
//! | `clients` | Forwards a client's requests and responses, and applies the rules to them. |
//! | `nodes` | Forwards the bytes between two nodes, unless one of them is isolated. |
//! | `rules` | Decides which requests a rule affects, and counts them. |
//! | `failure` | Writes responses with an error. |
//! | `topics` | Finds the topics of a request, also where it has only their ids. |
//! | `request`, `session`, `frames` | Read requests, follow fetch sessions, and split a stream into frames. |

mod clients;
mod failure;
mod frames;
mod nodes;

mod port;
mod request;
mod rules;
mod session;
mod topics;

use std::{collections::BTreeMap, io, net::SocketAddr, sync::Arc};

use futures_util::FutureExt;
use ottla_net::messages::ApiKey;
use parking_lot::Mutex;

pub(crate) use self::nodes::mark_of;
pub(crate) use self::rules::{Effect, Held, Hit, Moment, Rule, Selector};
use self::{nodes::Isolation, port::Port, rules::Rules};

/// One of a node's three listeners.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Listener {
    /// For the application under test. Rules apply only here.
    Clients,
    /// For other nodes, and for the clients of `ottla test` itself.
    Nodes,
    Controller,
}

#[derive(Clone, Default)]
pub(crate) struct Proxy {
    ports: Arc<Mutex<BTreeMap<(i32, Listener), Port>>>,
    rules: Rules,
    isolation: Arc<Isolation>,
}

impl Proxy {
    /// Takes a loopback port for a listener, a free one for 0, and keeps it as long as the proxy lives.
    /// Connections to it wait until the first call of [`Proxy::route`], so that nodes which start together do
    /// not have to retry.
    pub(crate) fn listen(&self, node: i32, listener: Listener, port: u16) -> io::Result<SocketAddr> {
        let (rules, isolation) = (self.rules.clone(), self.isolation.clone());
        let port = Port::open(
            port,
            Arc::new(move |opener, target| match listener {
                Listener::Clients => clients::forward(rules.clone(), node, opener, target).boxed(),
                Listener::Nodes | Listener::Controller => {
                    nodes::forward(isolation.clone(), node, opener, target).boxed()
                }
            }),
        )?;
        let address = port.address();
        self.ports.lock().insert((node, listener), port);
        Ok(address)
    }

    /// Sets where a node really listens. With `None` the node is down, and new connections are refused. Open connections end
    /// when the node closes them or dies.
    pub(crate) fn route(&self, node: i32, listener: Listener, to: Option<SocketAddr>) {
        let mut ports = self.ports.lock();
        let port = ports.get_mut(&(node, listener)).expect("`listen` comes before `route`");
        if let Err(error) = port.route(to) {
            eprintln!("error: node {node} cannot be reached at {}: {error}", port.address());
        }
        if listener == Listener::Clients {
            self.rules.set_broker(node, to.map(|_| port.address()));
        }
    }

    /// Silently stops all traffic between a node and the other nodes, or lets it flow again on new connections.
    pub(crate) fn isolate(&self, node: i32, is_isolated: bool) {
        self.isolation.set(node, is_isolated);
    }

    /// Refuses a rule that could never be honoured. A trigger has no `effect`.
    pub(crate) fn check(selector: &Selector, effect: Option<&Effect>) -> Result<(), String> {
        let name = api_name(selector.api);
        let all = |has: fn(ApiKey) -> bool| {
            let mut names: Vec<String> =
                ApiKey::ALL.into_iter().filter(|api| has(*api)).map(api_name).collect();
            names.sort();
            names.join(", ")
        };
        if !selector.api.spec().on_broker {
            return Err(format!(
                "only nodes send {name} requests, and faults on requests affect only clients; use `isolate` to disturb \
                 the traffic between nodes"
            ));
        }
        if selector.topic.is_some() && !topics::are_named_by(selector.api) {
            let others = all(topics::are_named_by);
            return Err(format!(
                "`on TOPIC` does not work with {name}; leave it out, or use one of: {others}"
            ));
        }
        match effect {
            Some(Effect::Fail(code)) if code.is_none() => {
                Err("NONE is not an error; name one, such as NOT_LEADER_OR_FOLLOWER".to_owned())
            }
            Some(Effect::Fail(_)) if !failure::is_supported(selector.api) => {
                let others = all(failure::is_supported);
                Err(format!("`fail` does not work with {name}; use `lose` or `delay`, or one of: {others}"))
            }
            _ => Ok(()),
        }
    }

    /// The rules for the requests of clients.
    pub(crate) fn rules(&self) -> &Rules {
        &self.rules
    }
}

/// The name of an API in the fault language, such as `offset-commit`.
pub(crate) fn api_name(api: ApiKey) -> String {
    let mut name = String::new();
    for letter in api.spec().name.chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('-');
        }
        name.push(letter.to_ascii_lowercase());
    }
    name
}
