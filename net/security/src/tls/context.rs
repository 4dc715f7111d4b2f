//! The TLS configuration of a listener or a client, which can be reloaded while connections use it.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use ottla_base::{
    env::{ReadFile, Stream},
    types::Timestamp,
};
use parking_lot::RwLock;
use rustls::{
    ClientConfig, ServerConfig, SupportedCipherSuite, SupportedProtocolVersion,
    client::{Resumption, UnbufferedClientConnection},
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{NoServerSessionStorage, UnbufferedServerConnection, danger::ClientCertVerifier},
    sign::{CertifiedKey, SigningKey, SingleCertAndKey},
    time_provider::TimeProvider,
    version::{TLS12, TLS13},
};
use x509_parser::parse_x509_certificate;

use super::{
    chain::Trust,
    explain::with_advice,
    principal::subject,
    rsa_pss,
    session::{Session, Side},
    stores::Source,
    transport::Transport,
    verify::{ClientVerifier, ServerVerifier},
    weakness,
};
use crate::Properties;

/// The side of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Role {
    Server,
    Client,
}

/// When a certificate expires.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Expiry {
    /// `keystore` or `truststore`.
    pub store: &'static str,
    /// The certificate's subject.
    pub subject: String,
    /// The end of its validity.
    pub not_after: Timestamp,
}

/// Keys, trusted certificates and options for one side of TLS connections.
pub struct Tls {
    role: Role,
    verifies_server: bool,
    /// The settings for the next reload.
    properties: RwLock<Properties>,
    loaded: RwLock<Arc<Loaded>>,
    /// How often `loaded` has changed.
    version: AtomicU64,
}

struct Loaded {
    properties: Properties,
    /// The key store and the trust store.
    sources: [Option<Source>; 2],
    config: Config,
    own_chain: Vec<CertificateDer<'static>>,
    trusted: Trusted,
    expiries: Vec<Expiry>,
}

enum Config {
    /// With the verifier of clients' certificates, if it asks for them.
    Server(ServerConfig, Option<Arc<ClientVerifier>>),
    Client(ClientConfig),
}

/// The environment's time at the start of a handshake.
#[derive(Debug)]
struct At(Timestamp);

impl TimeProvider for At {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_millis(self.0.0.try_into().ok()?)))
    }
}

impl Tls {
    /// Reads the `ssl.*` settings and the files that they name.
    ///
    /// # Errors
    /// A sentence that begins with the setting to correct.
    pub fn load(role: Role, properties: &Properties, files: ReadFile<'_>) -> Result<Tls, String> {
        Tls::new(role, true, properties, files)
    }

    /// Like [`load`](Self::load), for a client that encrypts but accepts any server, as PostgreSQL's `sslmode=require` does.
    /// No Kafka setting selects this.
    pub fn load_unverified(properties: &Properties, files: ReadFile<'_>) -> Result<Tls, String> {
        Tls::new(Role::Client, false, properties, files)
    }

    fn new(
        role: Role,
        verifies_server: bool,
        properties: &Properties,
        files: ReadFile<'_>,
    ) -> Result<Tls, String> {
        let loaded = Loaded::new(role, verifies_server, properties, sources(properties, files)?)?;
        Ok(Tls {
            role,
            verifies_server,
            properties: properties.clone().into(),
            loaded: Arc::new(loaded).into(),
            version: 0.into(),
        })
    }

    /// Reads the files again, and returns whether they have changed. New connections use the new contents.
    ///
    /// # Errors
    /// The files are unusable. The previous contents stay in use.
    pub fn reload(&self, files: ReadFile<'_>) -> Result<bool, String> {
        let (properties, old) = (self.properties.read().clone(), self.loaded.read().clone());
        let sources = sources(&properties, files)?;
        if old.sources == sources && old.properties == properties {
            return Ok(false);
        }
        let loaded = Loaded::new(self.role, self.verifies_server, &properties, sources)?;
        *self.loaded.write() = Arc::new(loaded);
        self.version.fetch_add(1, Ordering::Release);
        Ok(true)
    }

    /// Makes the next [`reload`](Self::reload) use the stores and their passwords in `properties`. Other settings stay.
    pub fn set_stores(&self, properties: &Properties) {
        let mut own = self.properties.write();
        *own = own.with(properties, is_of_a_store);
    }

    /// Loads a copy of this configuration with the stores in `properties`, to check them.
    ///
    /// # Errors
    /// A sentence that begins with the setting to correct.
    pub fn with_stores(&self, properties: &Properties, files: ReadFile<'_>) -> Result<Tls, String> {
        let properties = self.properties.read().with(properties, is_of_a_store);
        Tls::new(self.role, self.verifies_server, &properties, files)
    }

    /// Checks that this trust store accepts the certificate of `server`, whatever its host. Without a trust store or a
    /// certificate there is nothing to check.
    ///
    /// # Errors
    /// Why a handshake would fail.
    pub fn trusts(&self, server: &Tls, now: Timestamp) -> Result<(), String> {
        let (own, other) = (self.loaded.read().clone(), server.loaded.read().clone());
        let (Some(trusted), Some((leaf, intermediates))) = (&own.trusted, other.own_chain.split_first())
        else {
            return Ok(());
        };
        let now = At(now).current_time().ok_or("the clock is before 1970")?;
        Trust::new(trusted.clone(), aws_lc_rs::default_provider().signature_verification_algorithms)?
            .verify(leaf, intermediates, webpki::KeyUsage::server_auth(), now)
            .map_err(|error| with_advice(&error))
    }

    pub(super) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    pub(super) fn trusts_client(&self, chain: &[CertificateDer<'_>], now: Timestamp) -> bool {
        let loaded = self.loaded.read().clone();
        let (Config::Server(_, Some(verifier)), Some((leaf, intermediates)), Some(now)) =
            (&loaded.config, chain.split_first(), At(now).current_time())
        else {
            return false;
        };
        verifier.verify_client_cert(leaf, intermediates, now).is_ok()
    }

    /// The expiry of each certificate in the stores, beginning with the own one.
    pub fn expiries(&self) -> Vec<Expiry> {
        self.loaded.read().expiries.clone()
    }

    /// Puts TLS on a stream from which `received` has been read already. A client gives the `host` that it connects to.
    /// [`Transport::handshake`] must come next.
    ///
    /// # Errors
    /// The host is not a valid name.
    pub fn wrap<S: Stream>(
        &self,
        stream: S,
        received: &[u8],
        host: &str,
        now: Timestamp,
    ) -> io::Result<Transport<S>> {
        Ok(Transport::encrypted(stream, Session::new(self.side(host, now)?, received)))
    }

    fn side(&self, host: &str, now: Timestamp) -> io::Result<Side> {
        let loaded = self.loaded.read().clone();
        match &loaded.config {
            Config::Server(config, _) => {
                let mut config = config.clone();
                config.time_provider = Arc::new(At(now));
                UnbufferedServerConnection::new(config.into()).map(Side::Server).map_err(io::Error::other)
            }
            Config::Client(config) => {
                let mut config = config.clone();
                config.time_provider = Arc::new(At(now));
                let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())
                    .map_err(io::Error::other)?;
                UnbufferedClientConnection::new(config.into(), name)
                    .map(Side::Client)
                    .map_err(io::Error::other)
            }
        }
    }
}

fn is_of_a_store(key: &str) -> bool {
    ["ssl.key.", "ssl.keystore.", "ssl.truststore."].iter().any(|prefix| key.starts_with(prefix))
}

fn sources(properties: &Properties, files: ReadFile<'_>) -> Result<[Option<Source>; 2], String> {
    Ok([Source::key_store(properties, files)?, Source::trust_store(properties, files)?])
}

impl Loaded {
    fn new(
        role: Role,
        verifies_server: bool,
        properties: &Properties,
        sources: [Option<Source>; 2],
    ) -> Result<Loaded, String> {
        let provider = provider(properties)?;
        let [keys, trust] = &sources;
        let own =
            keys.as_ref().map(|source| certified_key(role, source, properties, &provider)).transpose()?;
        let trusted = trust
            .as_ref()
            .map(|source| source.parse(properties))
            .transpose()?
            .map(|store| store.certificates);
        let expiries = own
            .iter()
            .flat_map(|own| &own.cert)
            .filter_map(|der| expiry("keystore", der))
            .chain(trusted.iter().flatten().filter_map(|der| expiry("truststore", der)))
            .collect();
        let own_chain = own.as_ref().map(|own| own.cert.clone()).unwrap_or_default();
        let config = match role {
            Role::Server => server(properties, &provider, own, trusted.clone())?,
            Role::Client => {
                let algorithms = provider.signature_verification_algorithms;
                let of_system = || rustls_native_certs::load_native_certs().certs;
                let trust = verifies_server
                    .then(|| Trust::new(trusted.clone().unwrap_or_else(of_system), algorithms));
                let checks_host =
                    !matches!(properties.given("ssl.endpoint.identification.algorithm"), Some("" | "none"));
                let verifier = ServerVerifier { trust: trust.transpose()?, checks_host, algorithms };
                Config::Client(client(properties, &provider, own, verifier)?)
            }
        };
        Ok(Loaded { properties: properties.clone(), sources, config, own_chain, trusted, expiries })
    }
}

const NO_SUITE: &str = "ssl.cipher.suites: none of them is supported with ssl.enabled.protocols: allow an AES-GCM or ChaCha20 suite";

type Trusted = Option<Vec<CertificateDer<'static>>>;

fn server(
    properties: &Properties,
    provider: &Arc<CryptoProvider>,
    own: Option<CertifiedKey>,
    trusted: Trusted,
) -> Result<Config, String> {
    let own = own.ok_or("ssl.keystore.location: TLS needs a key and a certificate: name their file, or create them with `ottla secure init`")?;
    let builder = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&versions(properties)?)
        .map_err(|_| NO_SUITE)?;
    let verifier = match properties.get("ssl.client.auth").unwrap_or("none") {
        "none" => None,
        mode @ ("required" | "requested") => {
            // With the system's authorities, anyone who owns a domain could get a certificate.
            let trust = Trust::new(trusted.unwrap_or_default(), provider.signature_verification_algorithms)?;
            Some(Arc::new(ClientVerifier { trust, requires_certificate: mode == "required" }))
        }
        other => return Err(format!("ssl.client.auth: '{other}' is not one of required, requested, none")),
    };
    let builder = match &verifier {
        Some(verifier) => builder.with_client_cert_verifier(verifier.clone()),
        None => builder.with_no_client_auth(),
    };
    let mut config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
    // A resumed session would outlive its client's certificate, and connections are long-lived anyway.
    (config.session_storage, config.send_tls13_tickets) = (Arc::new(NoServerSessionStorage {}), 0);
    Ok(Config::Server(config, verifier))
}

fn client(
    properties: &Properties,
    provider: &Arc<CryptoProvider>,
    own: Option<CertifiedKey>,
    verifier: ServerVerifier,
) -> Result<ClientConfig, String> {
    let builder = ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&versions(properties)?)
        .map_err(|_| NO_SUITE)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match own {
        Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
        None => builder.with_no_client_auth(),
    };
    config.resumption = Resumption::disabled();
    Ok(config)
}

fn provider(properties: &Properties) -> Result<Arc<CryptoProvider>, String> {
    let (mut provider, allowed) = (aws_lc_rs::default_provider(), properties.list("ssl.cipher.suites"));
    let name =
        |suite: &SupportedCipherSuite| suite.suite().as_str().unwrap_or_default().replace("TLS13_", "TLS_");
    provider.cipher_suites.retain(|suite| allowed.is_empty() || allowed.contains(&&*name(suite)));
    if provider.cipher_suites.is_empty() { Err(NO_SUITE.into()) } else { Ok(provider.into()) }
}

fn versions(properties: &Properties) -> Result<Vec<&'static SupportedProtocolVersion>, String> {
    let allowed = properties.list("ssl.enabled.protocols");
    let all = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter();
    let versions: Vec<_> = all
        .filter(|(name, _)| allowed.is_empty() || allowed.contains(name))
        .map(|(_, version)| version)
        .collect();
    if versions.is_empty() {
        Err("ssl.enabled.protocols: allow TLSv1.2 or TLSv1.3".into())
    } else {
        Ok(versions)
    }
}

fn certified_key(
    role: Role,
    source: &Source,
    properties: &Properties,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, String> {
    let (mut store, origin) = (source.parse(properties)?, &source.origin);
    let key = store.key.ok_or_else(|| {
        format!("{origin}: it contains no private key: put the key and its certificate in one store")
    })?;
    let pss = rsa_pss::Key::load(&key, provider).map(Arc::new);
    let key = match &pss {
        Some(pss) => Ok(pss.clone() as Arc<dyn SigningKey>),
        None => provider.key_provider.load_private_key(key),
    };
    let key = key.map_err(|_| {
        match store
            .certificates
            .first()
            .and_then(|der| weakness::of_key(&parse_x509_certificate(der).ok()?.1))
        {
            Some(why) => format!("{origin}: the certificate {why}"),
            None => format!(
                "{origin}: the key is not supported: use RSA with at least 2048 bits, ECDSA or Ed25519"
            ),
        }
    })?;
    let is_of_key = |der: &CertificateDer<'_>| {
        parse_x509_certificate(der).is_ok_and(|(_, parsed)| match &pss {
            Some(pss) => pss.matches(parsed.public_key().raw),
            None => key.public_key().as_deref() == Some(parsed.public_key().raw),
        })
    };
    let at = store
        .certificates
        .iter()
        .position(is_of_key)
        .ok_or_else(|| format!("{origin}: the private key does not belong to the certificate"))?;
    store.certificates[..=at].rotate_right(1);
    // A client's certificate is for its server to judge, which may be Kafka.
    if role == Role::Server
        && let Ok((_, own)) = parse_x509_certificate(&store.certificates[0])
        && let Some(why) = weakness::of_signature(&own)
    {
        return Err(format!("{origin}: the certificate {why}"));
    }
    Ok(CertifiedKey::new(store.certificates, key))
}

pub(super) fn expiry(store: &'static str, der: &[u8]) -> Option<Expiry> {
    let seconds = parse_x509_certificate(der).ok()?.1.validity().not_after.timestamp();
    Some(Expiry { store, subject: subject(der)?, not_after: Timestamp(seconds.saturating_mul(1_000)) })
}
