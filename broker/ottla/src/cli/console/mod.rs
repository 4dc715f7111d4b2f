//! Runs the web console: alone, on a node's HTTP port, or beside a local cluster.

pub(super) mod child;
pub(super) mod embedded;
pub(super) mod local;
mod runner;
pub(super) mod standalone;

use std::collections::BTreeMap;

use ottla_console::{Access, ConsoleConfig, ServiceUrl};
use ottla_core::env::net::{is_loopback, join_address};
use ottla_security::{Properties, Protocol, sasl::Mechanism};

use super::connectors;

const MODE: &str = "ottla.console.mode";
const HOSTS: &str = "ottla.console.hosts";
const REGISTRY_URL: &str = "ottla.console.registry.url";
const CONNECT_URL: &str = "ottla.console.connect.url";

fn url(has_tls: bool, host: &str, port: u16) -> String {
    let host = if matches!(host, "" | "0.0.0.0" | "::") { "localhost" } else { host };
    format!("{}://{}/", if has_tls { "https" } else { "http" }, join_address(host, port))
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// The mechanisms with which users sign in to the cluster of these client properties, if it has SASL. A user may have
/// credentials for either variant of SCRAM.
fn mechanisms(properties: &BTreeMap<String, String>) -> Result<Option<Vec<Mechanism>>, String> {
    let given: Properties = properties.iter().collect();
    if !given.parse::<Protocol>("security.protocol")?.unwrap_or_default().has_sasl() {
        return Ok(None);
    }
    let own = given
        .parse("sasl.mechanism")?
        .or(given.parse("sasl.mechanisms")?)
        .ok_or("sasl.mechanism is missing")?;
    // A browser cannot present its ticket to the brokers.
    let own =
        if own == Mechanism::Gssapi { Mechanism::Scram(ottla_security::sasl::Scram::Sha512) } else { own };
    let is_sibling = |other: &Mechanism| {
        *other != own && matches!((own, other), (Mechanism::Scram(_), Mechanism::Scram(_)))
    };
    Ok(Some([own].into_iter().chain(Mechanism::VALUES.iter().copied().filter(is_sibling)).collect()))
}

/// Whether client properties have a certificate.
fn has_certificate(properties: &BTreeMap<String, String>) -> bool {
    properties.keys().any(|key| key.starts_with("ssl.keystore.") || key.starts_with("ssl.key."))
}

/// Sets where the registry and Connect are. Their default addresses are tried only by a console on this machine's loopback
/// address, which gives no visitor more than that visitor can reach anyway.
fn locate_services(config: &mut ConsoleConfig, host: &str, [registry, connect]: [Option<&str>; 2]) {
    let is_local = config.client.bootstrap.iter().all(|address| is_loopback(address));
    let may_guess = is_local && is_loopback(host) && config.access == Access::Shared;
    let locate = |given: Option<&str>, key: &str, default: &str| match given
        .filter(|url| !url.is_empty())
        .or(config.properties.get(key).map(String::as_str))
    {
        Some(url) if url.contains("://") => ServiceUrl::Given(url.into()),
        Some(address) => ServiceUrl::Given(format!("http://{address}")),
        None if may_guess => ServiceUrl::Guessed(default.into()),
        None => ServiceUrl::None,
    };
    let registry = locate(registry, "schema.registry.url", super::registry::DEFAULT_URL);
    (config.connect, config.registry) = (locate(connect, "connect.url", connectors::DEFAULT_URL), registry);
}

/// Applies the settings that a node and a local cluster share. `own_registry` is the one that they run.
fn apply<'a>(
    config: &mut ConsoleConfig,
    host: &str,
    own_registry: Option<&'a str>,
    get: impl Fn(&str) -> Option<&'a str>,
) {
    config.is_read_only = get(MODE) == Some("read-only");
    config.hosts.extend(get(HOSTS).unwrap_or_default().split(',').map(|name| name.trim().to_owned()));
    config.hosts.extend([host.to_owned(), host_name()]);
    let own = own_registry
        .map(|urls| urls.replace("://0.0.0.0:", "://127.0.0.1:").replace("://[::]:", "://[::1]:"));
    locate_services(
        config,
        host,
        [get(REGISTRY_URL).filter(|url| !url.is_empty()).or(own.as_deref()), get(CONNECT_URL)],
    );
}
