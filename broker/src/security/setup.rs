//! The security configuration of a whole node, and the checks that its parts fit together.

use std::sync::Arc;

use ottla_client::Security;
use ottla_core::{
    acl::{ANONYMOUS, NODE_PRINCIPAL, Policy},
    collect::CollectTree,
    config::{BrokerConfig, Override, default_of},
    controller::{access::credential_record, records::Record},
    env::{
        ReadFile,
        net::{is_loopback, split_address},
    },
    types::Timestamp,
};
use ottla_security::{
    Protocol,
    sasl::{self, Mechanism},
    tls::Tls,
};
use tokio::sync::Notify;

use super::listener::{ListenerSecurity, client_of};
use crate::common::{
    StartError,
    error::Mistakes,
    topology::{ListenerSpec, ListenerType, Topology, address, protocol_of},
};

const MIGRATION: &str = "ottla.security.migration";
const INITIAL_USERS: &str = "ottla.scram.initial.users";
const HTTP: &str = "ottla.http.security.listener";
const REAUTHENTICATION: &str = "connections.max.reauth.ms";
const OPEN_CONTROLLERS: &str = "ottla.controller.allow.anonymous";
const CONTROLLER_MECHANISM: &str = "sasl.mechanism.controller.protocol";
pub(crate) const DAY_MS: i64 = 86_400_000;
/// A certificate that expires within this many days gets a warning.
const EXPIRY_WARNING_DAYS: i64 = 30;

pub(crate) struct NodeSecurity {
    pub(crate) listeners: Vec<Arc<ListenerSecurity>>,
    /// The listener whose TLS and users the HTTP server shares.
    pub(crate) http: Option<Arc<ListenerSecurity>>,
    /// Without that, the listener whose users may log in on the HTTP port to see the names in the metrics.
    pub(crate) http_login: Option<Arc<ListenerSecurity>>,
    pub(crate) leases: super::leases::Leases,
    pub(crate) to_controllers: Security,
    pub(crate) to_brokers: Security,
    /// The listeners whose settings these two have.
    pub(super) controller_listener: String,
    pub(super) inter_broker_listener: String,
    /// Makes the node read its stores before the next regular time.
    pub(crate) reload_now: Notify,
    pub(crate) policy: Policy,
    /// TLS listeners accept plaintext too.
    pub(crate) is_migrating: bool,
    pub(crate) is_audited: bool,
    /// The ways in which this configuration leaves the node open, each as `finding: remedy`.
    pub(crate) exposures: Vec<String>,
}

fn refused<T>(result: Result<T, String>) -> Result<T, StartError> {
    result.map_err(StartError::Refused)
}

/// The host of the only voter, if that is a loopback address.
fn lone_voter_host(config: &BrokerConfig) -> Option<String> {
    let [voter] = &config.list("controller.quorum.voters")[..] else { return None };
    let (host, _) = split_address(voter.split_once('@')?.1)?;
    is_loopback(host).then(|| host.to_owned())
}

impl NodeSecurity {
    /// Reads the settings and the files that they name, and reports all mistakes at once.
    pub(crate) fn load(
        config: &BrokerConfig,
        topology: &Topology,
        files: ReadFile<'_>,
    ) -> Result<NodeSecurity, StartError> {
        let mut mistakes = Mistakes::default();
        let store = config.remote_config().err().map(|mistake| mistake.to_string());
        for why in config.unprotected().into_iter().chain(unused(config, topology)).chain(store) {
            mistakes.take(refused::<()>(Err(why)));
        }
        mistakes.take(initial_users(config, String::new));
        let listeners = topology.listeners.iter().filter_map(|spec| {
            mistakes.take(refused(ListenerSecurity::load(config, &spec.name, spec.protocol, files)))
        });
        let listeners: Vec<_> = listeners.map(Arc::new).collect();
        mistakes.end()?;

        let policy = Policy::read(|name| config.get(name));
        let is_secured =
            policy.is_enforced() || listeners.iter().any(|listener| listener.protocol != Protocol::Plaintext);
        let controller = config.list("controller.listener.names").into_iter().next().unwrap_or_default();
        let mut node = NodeSecurity {
            listeners,
            policy,
            http: None,
            http_login: None,
            leases: Default::default(),
            to_controllers: Security::default(),
            to_brokers: Security::default(),
            controller_listener: controller.clone(),
            inter_broker_listener: topology.inter_broker.clone(),
            reload_now: Notify::new(),
            is_migrating: config.get(MIGRATION) != Some("off"),
            is_audited: is_secured || config.get("ottla.audit.file") != Some(""),
            exposures: Vec::new(),
        };
        if let Some(name) = config.get(HTTP).filter(|name| !name.is_empty()) {
            let found =
                node.listener(name).filter(|listener| listener.protocol != Protocol::Plaintext).cloned();
            node.http = Some(refused(
                found.ok_or_else(|| format!("{HTTP}: this node has no listener {name} with TLS or SASL")),
            )?);
        }
        let for_clients = node
            .listeners
            .iter()
            .filter(|own| own.protocol.has_sasl() && !own.name.eq_ignore_ascii_case(&controller));
        node.http_login = for_clients.min_by_key(|own| own.sasl.mechanisms == [Mechanism::Gssapi]).cloned();
        if !topology.is_standalone {
            refused(node.check_controllers(config, topology))?;
            if is_secured {
                refused(node.check_quorum(config, topology, &controller))?;
            }
            node.to_controllers = refused(node.client(config, &controller, CONTROLLER_MECHANISM, files))?;
            let to_brokers =
                node.client(config, &topology.inter_broker, "sasl.mechanism.inter.broker.protocol", files);
            // A controller asks brokers only to choose the best replica in an unclean election, and can do without.
            node.to_brokers =
                if topology.is_broker { refused(to_brokers)? } else { to_brokers.unwrap_or_default() };
        }
        node.exposures = node.find_exposures(config, topology);
        Ok(node)
    }

    pub(crate) fn listener(&self, name: &str) -> Option<&Arc<ListenerSecurity>> {
        self.listeners.iter().find(|listener| listener.name.eq_ignore_ascii_case(name))
    }

    fn admits_anyone(&self, listener: &ListenerSecurity) -> bool {
        let anonymous = self.policy.requester(ANONYMOUS, "");
        listener.is_open && (anonymous.is_unrestricted || anonymous.is_allowed_without_acl)
    }

    /// Returns the index of a controller listener through which other hosts could bypass this node's security.
    fn open_controller_listener(&self, config: &BrokerConfig, topology: &Topology) -> Option<usize> {
        let all = || topology.listeners.iter().zip(&self.listeners);
        let mut others = all().filter(|(spec, _)| spec.listener_type != ListenerType::Controllers).peekable();
        let is_secured = match others.peek() {
            Some(_) => others.any(|(_, listener)| !self.admits_anyone(listener)),
            None => self.policy.is_enforced(),
        };
        let is_open = |(spec, listener): (&ListenerSpec, &Arc<ListenerSecurity>)| {
            spec.listener_type == ListenerType::Controllers
                && !is_loopback(&spec.host)
                && self.admits_anyone(listener)
        };
        all().position(is_open).filter(|_| is_secured && !config.boolean(OPEN_CONTROLLERS))
    }

    fn check_controllers(&self, config: &BrokerConfig, topology: &Topology) -> Result<(), String> {
        match self.open_controller_listener(config, topology) {
            Some(at) if lone_voter_host(config).is_none() => Err(format!(
                "listeners: anyone who reaches {} could take over the cluster: require certificates or SASL on it, or on a \
                 private network set {OPEN_CONTROLLERS}=true",
                topology.listeners[at].name
            )),
            _ => Ok(()),
        }
    }

    /// Binds an open controller listener to the loopback address at which the only voter expects it.
    pub(crate) fn confine_controller_listener(&mut self, config: &BrokerConfig, topology: &mut Topology) {
        if let Some((at, host)) = self.open_controller_listener(config, topology).zip(lone_voter_host(config))
        {
            let name = &topology.listeners[at].name;
            tracing::warn!(
                "{name} is open, so it is bound only to {host}, the only voter's address: to serve other hosts, secure it"
            );
            topology.listeners[at].host = host;
            self.exposures = self.find_exposures(config, topology);
        }
    }

    /// Voters elect a leader before they know the cluster's users and ACLs, so they must accept each other without them.
    fn check_quorum(&self, config: &BrokerConfig, topology: &Topology, listener: &str) -> Result<(), String> {
        let protocol = protocol_of(config, listener)?;
        if !topology.is_controller
            || config.list("controller.quorum.voters").len().max(topology.bootstrap.len()) < 2
        {
            return Ok(());
        }
        if protocol == Protocol::Plaintext && !self.policy.requester(ANONYMOUS, "").is_unrestricted {
            return Err(format!(
                "super.users: the voters are {ANONYMOUS} on the listener {listener}, and could not elect a leader: \
                 give it TLS or SASL, and make the nodes super users"
            ));
        }
        let uses_scram =
            matches!(config.get(CONTROLLER_MECHANISM).map(str::parse), Some(Ok(Mechanism::Scram(_))));
        if protocol.has_sasl()
            && uses_scram
            && config.get(NODE_PRINCIPAL).is_some_and(|pattern| !pattern.is_empty())
        {
            return Err(format!(
                "{NODE_PRINCIPAL}: with SCRAM all voters must share one user: use certificates or PLAIN on {listener}"
            ));
        }
        Ok(())
    }

    pub(super) fn client(
        &self,
        config: &BrokerConfig,
        listener: &str,
        setting: &str,
        files: ReadFile<'_>,
    ) -> Result<Security, String> {
        let protocol = protocol_of(config, listener).unwrap_or_default();
        let security = client_of(config, listener, protocol, setting, files)?;
        if let (true, Some(own), Ok(mechanism)) =
            (protocol.has_sasl(), self.listener(listener), config.get(setting).unwrap_or_default().parse())
            && !own.sasl.mechanisms.contains(&mechanism)
        {
            return Err(format!(
                "{setting}: the listener {listener} does not accept {mechanism}: add it to sasl.enabled.mechanisms"
            ));
        }
        Ok(if protocol.has_tls() && config.get(MIGRATION) == Some("prepare") {
            Security::default()
        } else {
            security
        })
    }

    fn find_exposures(&self, config: &BrokerConfig, topology: &Topology) -> Vec<String> {
        let mut found = Vec::new();
        for (spec, listener) in
            topology.listeners.iter().zip(&self.listeners).filter(|(spec, _)| !is_loopback(&spec.host))
        {
            let name = format!("the listener {} on {}", spec.name, address(&spec.host, spec.port));
            if self.admits_anyone(listener) {
                let harm = if spec.listener_type == ListenerType::Controllers {
                    "take over the cluster"
                } else {
                    "read, write and delete data"
                };
                found.push(format!("{name} is open, and anyone who reaches it can {harm}: require authentication (docs/operations/security.md)"));
            } else if !spec.protocol.has_tls() {
                found.push(format!("{name} is not encrypted: use SSL or SASL_SSL"));
            }
        }
        for listener in &self.listeners {
            if let Some(url) = listener
                .jwks
                .as_ref()
                .map(|jwks| jwks.url())
                .filter(|url| url.scheme_str() == Some("http") && !url.host().is_some_and(is_loopback))
            {
                found.push(format!(
                    "the token keys come from {url} without TLS, so the network could forge them: use https"
                ));
            }
            if listener.protocol == Protocol::SaslSsl
                && config.get("ssl.client.auth") != Some("none")
                && !config.overrides(&listener.name).contains_key("ssl.client.auth")
            {
                found.push(format!("ssl.client.auth does not apply to the SASL listener {}: set listener.name.{}.ssl.client.auth", listener.name, listener.name.to_lowercase()));
            }
        }
        found.extend(self.is_migrating.then(|| format!("plaintext connections may do everything while {MIGRATION} is set: remove it once all clients use TLS")));
        found
    }

    /// Every TLS configuration, with a name for metrics and messages.
    pub(crate) fn tls(&self) -> impl Iterator<Item = (&str, &Arc<Tls>)> {
        let clients = [("to-controllers", self.to_controllers.tls()), ("to-brokers", self.to_brokers.tls())];
        self.listeners
            .iter()
            .map(|listener| (&*listener.name, listener.tls.as_ref()))
            .chain(clients)
            .filter_map(|(name, tls)| Some((name, tls?)))
    }

    /// A sentence for each of this node's own certificates that expires soon.
    pub(crate) fn expiring(&self, now: Timestamp) -> std::collections::BTreeSet<String> {
        let own = self.tls().flat_map(|(_, tls)| tls.expiries()).filter(|expiry| expiry.store == "keystore");
        own.filter_map(|expiry| {
            let when = match (expiry.not_after.0 - now.0).div_euclid(DAY_MS) {
                ..0 => "has expired".to_owned(),
                days @ 0..EXPIRY_WARNING_DAYS => format!("expires within {} days", days + 1),
                _ => return None,
            };
            Some(format!(
                "the certificate {} {when}: replace the key store, which needs no restart",
                expiry.subject
            ))
        })
        .collect_tree()
    }
}

/// The records of `ottla.scram.initial.users`.
pub(crate) fn initial_users(
    config: &BrokerConfig,
    new_salt: impl FnMut() -> String,
) -> Result<Vec<Record>, StartError> {
    let users = sasl::initial_users(config.get(INITIAL_USERS).unwrap_or_default(), new_salt);
    let users = refused(users.map_err(|why| format!("{INITIAL_USERS}: {why}")))?;
    Ok(users
        .iter()
        .map(|(user, scram, credential)| credential_record(user, scram.name(), Some(&credential.encode())))
        .collect())
}

/// A sentence for each setting that suggests a protection which no listener has.
fn unused(config: &BrokerConfig, topology: &Topology) -> Vec<String> {
    let mut used: Vec<String> = topology.listeners.iter().map(|spec| spec.name.clone()).collect();
    used.extend(config.list("controller.listener.names").into_iter().chain([topology.inter_broker.clone()]));
    // One file may serve nodes with different listeners.
    let map = config.given("listener.security.protocol.map").unwrap_or_default().split(',');
    let known: Vec<&str> = used
        .iter()
        .map(String::as_str)
        .chain(map.filter_map(|entry| Some(entry.split_once(':')?.0.trim())))
        .collect();
    let why_unused = |name: &str, value: &str| {
        let scoped = Override::parse(name);
        let key = scoped.as_ref().map_or(name, |scoped| scoped.setting.name);
        let (what, has): (_, fn(Protocol) -> bool) = match key.split('.').next()? {
            "ssl" if key == "ssl.client.auth" && value.is_empty() && config.get(key) != Some("none") => return Some("an empty value would turn client certificates off: set it to required, requested or none".into()),
            _ if value.is_empty()
                || default_of(key).is_some_and(|default| default.eq_ignore_ascii_case(value)) =>
            {
                return None;
            }
            "ssl" => ("SSL or SASL_SSL", Protocol::has_tls),
            // Images of Kafka always set the mechanisms.
            "sasl" if scoped.is_some() || !key.contains("mechanism") => {
                ("SASL_SSL or SASL_PLAINTEXT", Protocol::has_sasl)
            }
"connections" if key == REAUTHENTICATION && topology.listeners.iter().any(|spec| spec.protocol.has_sasl()) => ("", |_| true),
            "max" if key.starts_with("max.connection") => ("", |_| true),
            _ => return None,
        };
        let fits = |listener: &str| has(protocol_of(config, listener).unwrap_or_default());
        let Some(scoped) = scoped else {
            return (!used.iter().any(|listener| fits(listener))).then(|| format!("it would protect nothing, because no listener uses {what}: check listeners and listener.security.protocol.map"));
        };
        let is_meant = |listener: &str| {
            scoped.is_for(listener)
                || (key.starts_with("sasl.") || key == REAUTHENTICATION)
                    && key != "sasl.enabled.mechanisms"
                    && Mechanism::VALUES
                        .iter()
                        .any(|mechanism| scoped.is_for(&format!("{listener}.{mechanism}")))
        };
        match known.iter().find(|listener| is_meant(listener)) {
            Some(listener) => (!fits(listener)).then(|| format!("it would protect nothing, because {listener} does not use {what}: check listener.security.protocol.map")),
            None => Some(format!("'{}' is not a listener, or a listener with a supported mechanism: check its spelling", scoped.scope)),
        }
    };
    config
        .all_given()
        .filter_map(|(name, value)| Some(format!("{name}: {}", why_unused(name, value)?)))
        .collect()
}
