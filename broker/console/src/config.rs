//! The console's configuration.

use std::collections::BTreeMap;

use ottla_client::ClientConfig;
use ottla_security::sasl::Mechanism;

/// As which principal the console talks to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// Every visitor acts with the credentials in [`ConsoleConfig::properties`], or anonymously if it has none.
    Shared,
    /// Each visitor signs in as a user of the cluster, by the first of these mechanisms that accepts the credentials.
    SignIn(Vec<Mechanism>),
}

/// Where a schema registry or a Connect worker is.
#[derive(Clone, Debug, Default)]
pub enum ServiceUrl {
    /// There is none.
    #[default]
    None,
    /// The operator has named it, so it gets the visitor's credentials.
    Given(String),
    /// It may be at this default address. It is used if it reports the same cluster id, and gets no credentials.
    Guessed(String),
}

/// The configuration of a [`Console`](crate::Console).
#[derive(Clone)]
pub struct ConsoleConfig {
    /// The cluster's addresses.
    pub client: ClientConfig,
    /// The client's `security.protocol`, `ssl.*` and `sasl.*`. A sign-in ignores the credentials among them.
    pub properties: BTreeMap<String, String>,
    /// Who visitors are.
    pub access: Access,
    /// Refuses every change.
    pub is_read_only: bool,
    /// The names under which browsers may reach the console, besides IP addresses and `localhost`.
    pub hosts: Vec<String>,
    /// Whether the console is served over TLS.
    pub has_tls: bool,
    /// The schema registry.
    pub registry: ServiceUrl,
    /// A Connect worker.
    pub connect: ServiceUrl,
}

impl ConsoleConfig {
    /// A console without a sign-in, a registry or Connect.
    pub fn new(client: ClientConfig, properties: BTreeMap<String, String>) -> ConsoleConfig {
        ConsoleConfig {
            client,
            properties,
            access: Access::Shared,
            is_read_only: false,
            hosts: Vec::new(),
            has_tls: false,
            registry: ServiceUrl::None,
            connect: ServiceUrl::None,
        }
    }

    /// The properties without any that would prove an identity by password or token.
    pub(crate) fn without_credentials(&self) -> BTreeMap<String, String> {
        let mut properties = self.properties.clone();
        properties
            .retain(|key, _| !["sasl.", "basic.auth.", "bearer.auth."].iter().any(|part| key.contains(part)));
        properties
    }
}
