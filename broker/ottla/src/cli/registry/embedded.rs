//! The registry of a node. It borrows the node's certificate, users and ACLs, and reaches the data as any client does.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use futures_util::future::BoxFuture;
use ottla_broker::{HttpGate, HttpUser, Running, SharedSecurity};
use ottla_client::{ClientConfig, Security, TokioEnv};
use ottla_core::{collect::CollectTree, config::BrokerConfig};
use ottla_http::{Parts, Peer};
use ottla_net::env::read_config_file;
use ottla_registry::access::{Authenticated, Permission, User, Users};
use ottla_security::{Properties, tls::own_trust};

use super::{
    ALLOW_ANONYMOUS, Address, DEFAULT_URL, LISTENERS, NODE_KEYS,
    child::{Isolation, Login, SECURITY_LISTENER},
    read_config,
    runner::{Access, Plan, Runner},
};
use crate::cli::{child::MEMORY_MAX, private_file};

pub(in crate::cli) const CLIENT_CONFIG: &str = "schema.registry.client.config";

/// The checked configuration.
pub(in crate::cli) struct Embedded {
    addresses: Vec<Address>,
    shared: SharedSecurity,
    plan: Plan,
    /// No setting has asked for the registry, so its failure is only a warning.
    is_default: bool,
}

fn unless_default<T>(is_default: bool, result: Result<T, String>) -> Result<Option<T>, String> {
    match result {
        Err(why) if is_default => {
            tracing::warn!("this node runs without its schema registry: {why}");
            Ok(None)
        }
        result => result.map(Some),
    }
}

impl Embedded {
    /// Returns `None` if the node has no registry.
    pub(in crate::cli) fn read(
        config: &BrokerConfig,
        is_on_by_default: bool,
    ) -> Result<Option<Embedded>, String> {
        let given = config.given(LISTENERS);
        match Address::list(LISTENERS, given.unwrap_or(if is_on_by_default { DEFAULT_URL } else { "" }))? {
            addresses if addresses.is_empty() => Ok(None),
            addresses => unless_default(given.is_none(), Embedded::check(config, addresses, given.is_none())),
        }
    }

    fn check(config: &BrokerConfig, addresses: Vec<Address>, is_default: bool) -> Result<Embedded, String> {
        if config.list("process.roles") == ["controller"] {
            return Err(format!("{LISTENERS}: this node is only a controller: set it on brokers"));
        }
        let shared =
            SharedSecurity::load(config, SECURITY_LISTENER, &read_config_file).map_err(|e| e.to_string())?;
        let (name, protocol) = (&shared.listener, shared.protocol);
        for address in &addresses {
            if address.has_tls && !protocol.has_tls() {
                return Err(format!(
                    "{LISTENERS}: https needs a certificate, and the listener {name} has none: see docs/operations/security.md"
                ));
            }
            // Client certificates, too, need TLS.
            if protocol.has_tls()
                && !address.has_tls
                && (address.is_public() || !protocol.has_sasl() && !shared.is_open)
            {
                return Err(format!(
                    "{LISTENERS}: the listener {name} requires TLS, and {address} would bypass that: use https"
                ));
            }
            if address.is_public() && shared.is_open && !config.boolean(ALLOW_ANONYMOUS) {
                return Err(
                    address.why_open(LISTENERS, "give the node a listener with SASL or client certificates")
                );
            }
        }
        let (client, security, login) =
            credentials(config, &shared).map_err(|why| format!("{CLIENT_CONFIG}: {why}"))?;
        let plan = Plan {
            config: read_config(NODE_KEYS, |key| config.get(key))?,
            client,
            security,
            tls: None,
            access: Access::Open,
            isolation: Some(Isolation { login, memory_max_bytes: config.number(MEMORY_MAX) as u64 }),
        };
        Ok(Embedded { addresses, shared, plan, is_default })
    }

    /// Takes the ports before the node starts. The result starts the registry once the node runs.
    pub(in crate::cli) async fn bind(
        self,
    ) -> Result<Option<impl FnOnce(&Running<TokioEnv>) -> Runner>, String> {
        let Embedded { addresses, shared, mut plan, is_default } = self;
        let bound = Runner::bind(addresses)
            .await
            .map_err(|why| format!("{why}: choose another address with `ottla serve --set {LISTENERS}=URL`"));
        Ok(unless_default(is_default, bound)?.map(|mut runner| {
            move |node: &Running<TokioEnv>| {
                if plan.client.bootstrap.is_empty() {
                    plan.client.bootstrap = node.bootstrap(&shared.inter_broker);
                }
                if shared.is_secured {
                    let gate = HttpGate::new(node.broker.clone(), &shared.listener, "SchemaRegistry")
                        .expect("the node has the listeners of its configuration");
                    (plan.tls, plan.access) = (gate.tls(), Access::Node(Box::new(NodeUsers(gate))));
                }
                runner.start(plan);
                runner
            }
        }))
    }
}

/// How the registry connects. Without addresses, it takes those that the brokers advertise to each other.
fn credentials(
    config: &BrokerConfig,
    shared: &SharedSecurity,
) -> Result<(ClientConfig, Security, Login), crate::cli::Failure> {
    let Some(file) = config.given(CLIENT_CONFIG).filter(|file| !file.is_empty()) else {
        let why = |_| {
            format!(
                "the node has no login of its own for the listener {}: name a client properties file for the registry",
                shared.inter_broker
            )
        };
        let security = shared.client.clone().map_err(why)?;
        let mut settings: BTreeMap<String, String> =
            config.all_given().map(|(name, value)| (name.into(), value.into())).collect_tree();
        if security.tls().is_some() {
            settings.extend(missing_trust(config, &shared.inter_broker)?);
        }
        return Ok((ClientConfig::new(""), security, Login::Node(settings)));
    };
    let properties = private_file::read_properties(Path::new(file))?;
    Ok((
        ClientConfig::from_properties(&properties.iter().collect())?,
        Security::from_properties(&properties)?,
        // A pipe or a descriptor can be read only here.
        if Path::new(file).is_file() && !["/dev/", "/proc/"].iter().any(|dir| file.starts_with(dir)) {
            Login::File(file.into())
        } else {
            Login::Client(properties)
        },
    ))
}

/// The settings with which the registry trusts its own node. A single node that verifies no clients need not have a trust store.
fn missing_trust(config: &BrokerConfig, listener: &str) -> Result<Vec<(String, String)>, String> {
    let own: Properties = config.all_given().chain(config.overrides(listener)).collect();
    if ["ssl.truststore.location", "ssl.truststore.certificates"].iter().any(|key| own.get(key).is_some()) {
        return Ok(Vec::new());
    }
    let mut trust = own_trust(&own, &read_config_file)?;
    if trust.contains_key("ssl.truststore.certificates") {
        trust.insert("ssl.truststore.type".into(), "PEM".into());
    }
    let scope = listener.to_lowercase();
    Ok(trust.into_iter().map(|(key, value)| (format!("listener.name.{scope}.{key}"), value)).collect())
}

struct NodeUsers(HttpGate<TokioEnv>);

struct NodeUser(HttpUser<TokioEnv>);

impl Users for NodeUsers {
    fn authenticate<'a>(&'a self, head: &'a Parts, peer: &'a Peer) -> BoxFuture<'a, Authenticated> {
        Box::pin(async {
            Ok(self.0.authenticate(head, peer).await.map(|user| Arc::new(NodeUser(user)) as _))
        })
    }
}

impl User for NodeUser {
    fn may(&self, permission: &Permission) -> bool {
        self.0.may(permission.operation, permission.kind, &permission.name)
    }

    fn denied(&self, permission: &Permission) {
        self.0.denied(permission.operation, permission.kind, &permission.name);
    }

    fn changed(&self, resource: &str, detail: &str, error: &str) {
        self.0.changed(resource, detail, error);
    }
}
