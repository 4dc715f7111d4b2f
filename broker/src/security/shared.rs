//! The part of a node's security configuration that a service beside it builds on.

use std::collections::BTreeMap;

use ottla_client::Security;
use ottla_core::{
    collect::{CollectTree, FromItems},
    config::BrokerConfig,
    env::ReadFile,
};
use ottla_security::{Protocol, sasl::Mechanism, tls::own_trust};

use super::{listener::ListenerSecurity, setup::NodeSecurity};
use crate::common::error::Mistakes;
use crate::common::{
    StartError,
    topology::{ListenerType, Topology},
};

/// How a service beside a broker authenticates its users and reaches the cluster. It is known before the node starts.
pub struct SharedSecurity {
    /// The listener whose certificate and users the service shares.
    pub listener: String,
    /// That listener's protocol.
    pub protocol: Protocol,
    /// That listener accepts anonymous clients.
    pub is_open: bool,
    /// The node has an authorizer, a secured listener or an audit file.
    pub is_secured: bool,
    /// The listener through which the service reaches the brokers.
    pub inter_broker: String,
    /// The node's credentials for that listener, or why it has none.
    pub client: Result<Security, String>,
    /// The protocol and the truststore with which a client reaches the shared listener, and what a console needs to know of
    /// that listener's users. It has no login, but the node's key store may serve as the truststore.
    pub trust: BTreeMap<String, String>,
    /// The SASL mechanisms of the shared listener that HTTP clients can use, which excludes Kerberos.
    pub mechanisms: Vec<Mechanism>,
}

impl SharedSecurity {
    /// Uses the listener that `setting` names. By default that is the first with SASL, or else the first with TLS.
    ///
    /// # Errors
    /// The configuration is invalid, or the node has no such listener for clients.
    pub fn load(
        config: &BrokerConfig,
        setting: &str,
        files: ReadFile<'_>,
    ) -> Result<SharedSecurity, StartError> {
        let mut mistakes = Mistakes::default();
        let topology = Topology::read(config, &mut mistakes);
        mistakes.end()?;
        let topology = topology.expect("a configuration without mistakes has a topology");
        let node = NodeSecurity::load(config, &topology, files)?;
        let named = config.get(setting).unwrap_or_default();
        let served = || {
            topology
                .listeners
                .iter()
                .zip(&node.listeners)
                .filter(|(spec, _)| spec.listener_type != ListenerType::Controllers)
        };
        let (_, chosen) = served()
            .filter(|(spec, _)| named.is_empty() || spec.name.eq_ignore_ascii_case(named))
            .min_by_key(|(spec, listener)| {
                (
                    !spec.protocol.has_sasl(),
                    listener.sasl.mechanisms == [Mechanism::Gssapi],
                    !spec.protocol.has_tls(),
                    spec.listener_type == ListenerType::Brokers,
                )
            })
            .ok_or_else(|| {
                StartError::Refused(format!("{setting}: this node has no such listener for clients"))
            })?;
        // A single node need not have the inter-broker listener.
        let inter_broker = node.listener(&topology.inter_broker).unwrap_or(chosen).name.to_string();
        let trust = trust(config, chosen, files).map_err(StartError::Refused)?;
        Ok(SharedSecurity {
            trust,
            mechanisms: chosen
                .sasl
                .mechanisms
                .iter()
                .copied()
                .filter(|one| *one != Mechanism::Gssapi)
                .collect(),
            listener: chosen.name.to_string(),
            protocol: chosen.protocol,
            is_open: chosen.is_open,
            is_secured: node.is_audited,
            client: node.client(config, &inter_broker, "sasl.mechanism.inter.broker.protocol", files),
            inter_broker,
        })
    }
}

/// The value of [`SharedSecurity::trust`].
fn trust(
    config: &BrokerConfig,
    listener: &ListenerSecurity,
    files: ReadFile<'_>,
) -> Result<BTreeMap<String, String>, String> {
    const USER_CLAIM: &str = "sasl.oauthbearer.sub.claim.name";
    let own: BTreeMap<&str, &str> = config.all_given().chain(config.overrides(&listener.name)).collect_tree();
    let mut trust = BTreeMap::from_items([("security.protocol".to_owned(), listener.protocol.to_string())]);
    if listener.protocol.has_tls() {
        let stores = ["ssl.truststore.location", "ssl.truststore.certificates"];
        let has_store = stores.iter().any(|key| own.get(key).is_some_and(|value| !value.trim().is_empty()));
        let is_shared = |key: &str| {
            has_store && key.starts_with("ssl.truststore.") || key == "ssl.endpoint.identification.algorithm"
        };
        let shared = own.iter().filter(|(key, _)| is_shared(key));
        trust.extend(shared.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        // A listener needs no trust store unless it verifies clients.
        if !has_store {
            trust.extend(own_trust(&own.iter().collect(), files)?);
        }
    }
    let of_tokens = config.overrides(&format!("{}.{}", listener.name, Mechanism::OAuthBearer));
    let claim = of_tokens.get(USER_CLAIM).or(own.get(USER_CLAIM));
    trust.extend(claim.map(|claim| (USER_CLAIM.to_owned(), claim.trim().to_owned())));
    let plain_users: Vec<&str> = listener.sasl.plain_users.keys().map(String::as_str).collect();
    if !plain_users.is_empty() {
        trust.insert("ottla.console.plain.users".into(), plain_users.join(","));
    }
    Ok(trust)
}
