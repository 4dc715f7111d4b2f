//! TLS and SASL, configured as for Kafka's Java client.
//!
//! ```no_run
//! use ottla_client::{Client, ClientConfig, ClientError, Security};
//!
//! # fn connect(password: &str) -> Result<(), ClientError> {
//! // Everything from a file that Kafka's tools take too.
//! let client = Client::from_file("client.properties")?;
//!
//! // Or the same keys in code.
//! let security = Security::from_properties([
//!     ("security.protocol", "SASL_SSL"),
//!     ("ssl.truststore.location", "ca.pem"),
//!     ("sasl.mechanism", "SCRAM-SHA-512"),
//!     ("sasl.username", "billing"),
//!     ("sasl.password", password),
//! ])?;
//! let client = Client::with_security(ClientConfig::new("broker-1:9092"), security)?;
//! # Ok(())
//! # }
//! ```

mod tokens;

use std::{collections::BTreeMap, fmt, future, io, sync::Arc};

use ottla_base::env::{Env, ReadFile, Stream, net::host_of};
pub use ottla_base::secret::Secret;
use ottla_security::kerberos::Initiator;
pub use ottla_security::{Properties, sasl::Scram};
use ottla_security::{
    Protocol,
    sasl::{self, Jaas, Mechanism, client::ScramClient},
    tls::{self, Role, Tls, Transport},
};

use self::tokens::Tokens;
use crate::ClientError;

/// How a client encrypts and authenticates its connections. The default does neither.
#[derive(Clone, Default)]
pub struct Security {
    tls: Option<Arc<Tls>>,
    pub(crate) login: Option<Arc<Login>>,
    pub(crate) relayed_for: Vec<std::net::IpAddr>,
}

/// The credentials of a SASL mechanism.
pub(crate) enum Login {
    /// The whole message.
    Plain(Secret),
    Scram(ScramClient),
    /// The source of tokens, and the SASL extensions.
    Bearer(Tokens, BTreeMap<String, Secret>),
    /// The whole first message of OAUTHBEARER.
    FixedBearer(Secret),
    Kerberos(Arc<Initiator>),
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Security")
            .field("tls", &self.tls.is_some())
            .field("sasl", &self.login.as_deref().map(Login::mechanism))
            .finish()
    }
}

impl Security {
    /// Reads `security.protocol` and the `ssl.*` and `sasl.*` keys, and the files that they name. Other keys are ignored.
    ///
    /// # Errors
    /// A setting is invalid or missing, or a file cannot be read.
    pub fn from_properties(
        properties: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
    ) -> Result<Security, ClientError> {
        Security::load(&properties.into_iter().collect(), &ottla_net::env::read_config_file)
    }

    /// The same as [`from_properties`](Self::from_properties), with files from `files`.
    ///
    /// # Errors
    /// A setting is invalid or missing, or a file cannot be read.
    pub fn load(properties: &Properties, files: ReadFile<'_>) -> Result<Security, ClientError> {
        Security::read(properties, files, false)
    }

    /// If `is_confined`, Kerberos may use no keytab or ticket of this machine.
    pub(crate) fn read(
        properties: &Properties,
        files: ReadFile<'_>,
        is_confined: bool,
    ) -> Result<Security, ClientError> {
        const TELLING: [&str; 6] = [
            "sasl.jaas.config",
            "sasl.password",
            "ssl.truststore.location",
            "ssl.truststore.certificates",
            "ssl.keystore.location",
            "ssl.ca.location",
        ];
        let load = || {
            let protocol: Option<Protocol> = properties.parse("security.protocol")?;
            if let (None, Some(key)) = (protocol, TELLING.iter().find(|key| properties.get(key).is_some())) {
                return Err(format!(
                    "security.protocol: without it {key} would be ignored: set it to SSL or SASL_SSL"
                ));
            }
            let protocol = protocol.unwrap_or_default();
            let tls = protocol.has_tls().then(|| Tls::load(Role::Client, properties, files)).transpose()?;
            let login =
                protocol.has_sasl().then(|| Login::read(properties, files, is_confined)).transpose()?;
            Ok(Security { tls: tls.map(Arc::new), login: login.map(Arc::new), relayed_for: Vec::new() })
        };
        load().map_err(ClientError::Misuse)
    }

    /// Authenticates with OAUTHBEARER. `provider` is called for every authentication, so it should cache its token.
    #[must_use]
    pub fn with_token_provider<F>(self, provider: impl Fn() -> F + Send + Sync + 'static) -> Security
    where
        F: Future<Output = Result<Secret, ClientError>> + Send + 'static,
    {
        let tokens = Tokens::Provider(Box::new(move || Box::pin(provider())));
        Security { login: Some(Arc::new(Login::Bearer(tokens, BTreeMap::new()))), ..self }
    }

    /// Authenticates with OAUTHBEARER and one token, with `user` as the authorization id. A broker refuses the login unless
    /// that is the token's user.
    #[must_use]
    pub fn with_token_of(self, user: &str, token: Secret) -> Security {
        let id = user.replace('=', "=3D").replace(',', "=2C");
        let message = format!("n,a={id},\x01auth=Bearer {}\x01\x01", token.expose());
        Security { login: Some(Arc::new(Login::FixedBearer(message.into()))), ..self }
    }

    /// Authenticates as another user: with the same variant of SCRAM if that is configured, with
    /// SCRAM-SHA-512 in place of Kerberos, and otherwise with PLAIN.
    #[must_use]
    pub fn with_password(self, user: &str, password: Secret) -> Security {
        let login = match self.login.as_deref() {
            Some(Login::Scram(client)) => Login::Scram(ScramClient::new(client.scram, user, password)),
            Some(Login::Kerberos(_)) => Login::Scram(ScramClient::new(Scram::Sha512, user, password)),
            _ => Login::Plain(sasl::client::plain(user, &password)),
        };
        Security { login: Some(Arc::new(login)), ..self }
    }

    /// Names the addresses of the user for whom a service logs in, so that ACLs which deny them apply.
    #[doc(hidden)]
    #[must_use]
    pub fn relaying_for(self, addresses: impl IntoIterator<Item = std::net::IpAddr>) -> Security {
        Security { relayed_for: addresses.into_iter().collect(), ..self }
    }

    /// Whether the client authenticates with SASL.
    pub fn has_sasl(&self) -> bool {
        self.login.is_some()
    }

    /// The variant of SCRAM, if the client logs in with one as this user.
    #[doc(hidden)]
    pub fn scram_of(&self, user: &str) -> Option<Scram> {
        match self.login.as_deref()? {
            Login::Scram(client) if client.is_user(user) => Some(client.scram),
            _ => None,
        }
    }

    /// The TLS configuration, with which a long-running program can reload its certificates.
    pub fn tls(&self) -> Option<&Arc<Tls>> {
        self.tls.as_ref()
    }

    /// Whether the client presents a certificate of its own.
    pub fn has_certificate(&self) -> bool {
        self.tls().is_some_and(|tls| tls.expiries().iter().any(|expiry| expiry.store == "keystore"))
    }

    /// Performs the TLS handshake on a new connection, if TLS is configured.
    pub(crate) async fn encrypt<S: Stream>(
        &self,
        env: &impl Env,
        stream: S,
        address: &str,
    ) -> Result<Transport<S>, ClientError> {
        let Some(tls) = &self.tls else { return Ok(Transport::plaintext(stream)) };
        let failed = |e: io::Error| {
            tls_error(address, &e).unwrap_or_else(|| {
            ClientError::Connect(format!("{address}: the connection ended during the TLS handshake ({e}): check that the listener uses TLS"))
        })
        };
        let host = host_of(address);
        let transport = tls.wrap(stream, &[], host, env.wall()).map_err(failed)?;
        transport.handshake(|_| future::ready(())).await.map_err(failed)?;
        Ok(transport)
    }
}

/// A refusal by TLS, which a retry will not change.
pub(crate) fn tls_error(address: &str, error: &io::Error) -> Option<ClientError> {
    tls::explain(error).map(|why| ClientError::Misuse(format!("{address}: {why}")))
}

impl Login {
    fn read(properties: &Properties, files: ReadFile<'_>, is_confined: bool) -> Result<Login, String> {
        let name = properties.get("sasl.mechanism").or(properties.get("sasl.mechanisms")).unwrap_or("GSSAPI");
        let mechanism = name.parse().map_err(|why| format!("sasl.mechanism: {why}"))?;
        let jaas: Jaas = properties.parse("sasl.jaas.config")?.unwrap_or_default();
        let option = |name: &str| {
            properties
                .get(&format!("sasl.{name}"))
                .or(jaas.get(name))
                .ok_or_else(|| format!("sasl.jaas.config: {mechanism} needs the option {name}=\"...\""))
        };
        Ok(match mechanism {
            Mechanism::Plain => {
                Login::Plain(sasl::client::plain(option("username")?, &option("password")?.into()))
            }
            Mechanism::Scram(scram) => {
                Login::Scram(ScramClient::new(scram, option("username")?, option("password")?.into()))
            }
            Mechanism::Gssapi => Login::Kerberos(Arc::new(Initiator::load(properties, files, is_confined)?)),
            _ => Login::Bearer(Tokens::read(properties, &jaas, files)?, jaas.with_prefix("extension_")),
        })
    }

    pub(crate) fn mechanism(&self) -> Mechanism {
        match self {
            Login::Plain(_) => Mechanism::Plain,
            Login::Kerberos(_) => Mechanism::Gssapi,
            Login::Scram(client) => Mechanism::Scram(client.scram),
            Login::Bearer(..) | Login::FixedBearer(_) => Mechanism::OAuthBearer,
        }
    }
}
