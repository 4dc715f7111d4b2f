//! The TLS and SASL configuration of one listener, and of the connections that this node makes to such a listener.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::Security;
use ottla_core::{acl::ANONYMOUS, config::BrokerConfig, env::ReadFile};
use ottla_http::client::{Endpoint, file_path};
use ottla_security::kerberos::Acceptor;
use ottla_security::{
    Properties, Protocol,
    sasl::{
        Credential, ITERATIONS, Jaas, Mechanism, Scram,
        jwt::{KEYS_URL, Validator},
        server::Server,
    },
    tls::{MappingRules, Role, Tls},
};

pub(crate) const GROUPS_CLAIM: &str = "sasl.oauthbearer.groups.claim.name";
const JAAS: &str = "sasl.jaas.config";

pub(crate) struct ListenerSecurity {
    pub(crate) name: Arc<str>,
    pub(crate) protocol: Protocol,
    pub(crate) tls: Option<Arc<Tls>>,
    /// Clients may stay anonymous.
    pub(crate) is_open: bool,
    rules: MappingRules,
    /// Has no mechanisms unless the protocol has SASL.
    pub(crate) sasl: Server,
    /// It accepts tokens, but does not read their groups.
    pub(crate) ignores_groups: bool,
    pub(crate) kerberos: Option<Arc<Acceptor>>,
    /// Where the keys of `sasl.tokens` are, unless that is a file.
    pub(super) jwks: Option<Endpoint>,
    /// `connections.max.reauth.ms`, where it is set.
    pub(crate) session_max: BTreeMap<Mechanism, Duration>,
    pub(crate) request_max_bytes: usize,
    /// This node's own SCRAM user. Controllers have to authenticate each other before they can read the metadata.
    pub(crate) own_user: BTreeMap<Scram, (String, Credential)>,
}

/// The settings in force for a listener: a mechanism's override the listener's, which override the node's.
pub(super) fn properties(config: &BrokerConfig, listener: &str, mechanism: Option<Mechanism>) -> Properties {
    let of_mechanism =
        mechanism.into_iter().flat_map(|mechanism| config.overrides(&format!("{listener}.{mechanism}")));
    config.all_given().chain(config.overrides(listener)).chain(of_mechanism).collect()
}

/// Puts the listener's prefix before the setting at the start of `why`, if the value came from there.
pub(super) fn locate(
    config: &BrokerConfig,
    listener: &str,
    mechanism: Option<Mechanism>,
    why: &str,
) -> String {
    let key = why.split(':').next().unwrap_or_default();
    let mut scopes =
        mechanism.map(|mechanism| format!("{listener}.{mechanism}")).into_iter().chain([listener.to_owned()]);
    match scopes.find(|scope| {
        config.overrides(scope).contains_key(key) || key == JAAS && config.given(JAAS).is_none()
    }) {
        Some(scope) => format!("listener.name.{}.{why}", scope.to_lowercase()),
        None => format!("{why} (listener {listener})"),
    }
}

impl ListenerSecurity {
    pub(super) fn load(
        config: &BrokerConfig,
        name: &str,
        protocol: Protocol,
        files: ReadFile<'_>,
    ) -> Result<ListenerSecurity, String> {
        let (mut own, located) =
            (properties(config, name, None), |why: String| locate(config, name, None, &why));
        if protocol.has_sasl() {
            // KIP-684: configurations rely on the node's value applying only to SSL listeners.
            own.set("ssl.client.auth", config.overrides(name).get("ssl.client.auth").unwrap_or(&"none"));
        }
        let mut listener = ListenerSecurity {
            name: name.into(),
            protocol,
            tls: protocol
                .has_tls()
                .then(|| Tls::load(Role::Server, &own, files))
                .transpose()
                .map_err(located)?
                .map(Arc::new),
            is_open: !(protocol.has_sasl()
                || protocol.has_tls() && own.get("ssl.client.auth") == Some("required")),
            rules: own.parse("ssl.principal.mapping.rules").map_err(located)?.unwrap_or_default(),
            sasl: Server::default(),
            ignores_groups: false,
            kerberos: None,
            jwks: None,
            session_max: BTreeMap::new(),
            request_max_bytes: own
                .parse("sasl.server.max.receive.size")
                .map_err(located)?
                .unwrap_or(512 << 10),
            own_user: BTreeMap::new(),
        };
        if protocol.has_sasl() {
            let enabled = own.list("sasl.enabled.mechanisms");
            for mechanism in if enabled.is_empty() { vec!["GSSAPI"] } else { enabled } {
                let mechanism =
                    mechanism.parse().map_err(|why| located(format!("sasl.enabled.mechanisms: {why}")))?;
                listener
                    .enable(mechanism, &properties(config, name, Some(mechanism)), files)
                    .map_err(|why| locate(config, name, Some(mechanism), &why))?;
            }
        }
        listener.ignores_groups = listener.sasl.tokens.is_some()
            && properties(config, name, Some(Mechanism::OAuthBearer)).get(GROUPS_CLAIM).is_none();
        Ok(listener)
    }

    fn enable(
        &mut self,
        mechanism: Mechanism,
        properties: &Properties,
        files: ReadFile<'_>,
    ) -> Result<(), String> {
        let jaas: Jaas = properties.parse(JAAS)?.unwrap_or_default();
        self.sasl.mechanisms.push(mechanism);
        if let Some(ms @ 1..) = properties.parse::<i64>("connections.max.reauth.ms")? {
            self.session_max.insert(mechanism, Duration::from_millis(ms as u64));
        }
        match mechanism {
            Mechanism::Plain => {
                self.sasl.plain_users = jaas.with_prefix("user_");
                if self.sasl.plain_users.is_empty() && properties.list("sasl.enabled.mechanisms").len() > 1 {
                    tracing::warn!(
                        "the listener {} enables PLAIN without users, so only its other mechanisms can log in",
                        self.name
                    );
                } else if self.sasl.plain_users.is_empty() {
                    return Err(format!(
                        "{JAAS}: PLAIN needs its users here, as options user_NAME=\"PASSWORD\". Or put them in the PlainLoginModule of the KafkaServer entry of a JAAS file, and set KAFKA_OPTS=-Djava.security.auth.login.config=FILE"
                    ));
                }
            }
            Mechanism::Scram(scram) => {
                if let Some((user, password)) = jaas.get("username").zip(jaas.get("password")) {
                    let salt = format!("{user}@{}", self.name);
                    self.own_user.insert(
                        scram,
                        (
                            user.into(),
                            Credential::of_password(
                                scram,
                                &password.into(),
                                salt.as_bytes(),
                                *ITERATIONS.start(),
                            ),
                        ),
                    );
                }
            }
            Mechanism::Gssapi => self.kerberos = Some(Arc::new(Acceptor::load(properties, files)?)),
            _ => {
                let validator = Validator::new(properties)?;
                match file_path(&validator.url) {
                    Some(path) => files(&path)
                        .map_err(|e| e.to_string())
                        .and_then(|keys| validator.set_keys(&keys))
                        .map_err(|why| format!("{KEYS_URL}: {path}: {why}"))?,
                    None => {
                        self.jwks = Some(
                            Endpoint::new(&validator.url, &jaas.properties(), files)
                                .map_err(|why| format!("{KEYS_URL}: {why}"))?,
                        )
                    }
                }
                self.sasl.tokens = Some(validator.into());
            }
        }
        Ok(())
    }

    /// The principal of a client that has only its certificate, or not even that.
    pub(crate) fn principal_of(&self, subject: Option<&str>) -> Result<String, &'static str> {
        let Some(subject) = subject else { return Ok(ANONYMOUS.into()) };
        self.rules
            .user(subject)
            .map(|user| format!("User:{user}"))
            .ok_or("no rule in ssl.principal.mapping.rules matches the certificate")
    }
}

/// How this node connects to a listener of other nodes. `setting` names its SASL mechanism.
pub(super) fn client_of(
    config: &BrokerConfig,
    listener: &str,
    protocol: Protocol,
    setting: &str,
    files: ReadFile<'_>,
) -> Result<Security, String> {
    let mechanism = protocol
        .has_sasl()
        .then(|| config.get(setting).unwrap_or_default().parse())
        .transpose()
        .map_err(|why| format!("{setting}: {why}"))?;
    let mut own = properties(config, listener, mechanism);
    own.set("security.protocol", &protocol.to_string());
    own.set("sasl.mechanism", mechanism.map_or("", Mechanism::name));
    if mechanism == Some(Mechanism::Gssapi)
        && own.get(JAAS).is_none_or(|jaas| !jaas.contains("Krb5LoginModule"))
    {
        return Err(format!(
            "{setting}: GSSAPI (Kerberos), which is Kafka's default, needs a Krb5LoginModule for {listener}: add one, or name another mechanism"
        ));
    }
    Security::load(&own, files)
        .map_err(|why| locate(config, listener, mechanism, &format!("{why}, for connections to other nodes")))
}
