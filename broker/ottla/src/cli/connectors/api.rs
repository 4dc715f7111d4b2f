//! Finds the worker that a command calls, and the credentials for it.

use std::time::Duration;

use ottla_admin::connectors::RestClient;
use ottla_client::{ClientConfig, TokioEnv};
use ottla_core::env::net::is_loopback;
use ottla_http::{
    Uri, basic_authorization,
    client::Endpoint,
    header::{self, HeaderValue},
};
use ottla_net::env::read_config_file;
use ottla_security::{Properties, Protocol, sasl::Jaas};

use super::{ConnectArguments, DEFAULT_URL};
use crate::cli::Failure;

const URL: &str = "connect.url";
/// A worker that was started in the line before gets this long.
const STARTED_WITHIN: Duration = Duration::from_secs(2);

pub(super) type Api = RestClient<TokioEnv>;

pub(super) fn with_scheme(url: &str) -> String {
    if url.contains("://") { url.into() } else { format!("http://{url}") }
}

/// The cluster's password goes only to a host that its own file names, unless the command names that file too, and it never
/// leaves this machine unencrypted if the cluster has TLS.
fn authorization(
    arguments: &ConnectArguments,
    given: &Properties,
    url: &Uri,
) -> Result<Option<HeaderValue>, Failure> {
    let (host, is_local) =
        (url.host().unwrap_or_default(), |host: &str| is_loopback(host.trim_matches(['[', ']'])));
    let named = ClientConfig::new(&arguments.connect.bootstrap)
        .bootstrap
        .into_iter()
        .chain(given.get(URL).map(String::from));
    let is_known = named
        .filter_map(|address| address.parse::<Uri>().ok())
        .any(|known| known.host().is_some_and(|known| known == host || is_local(known) && is_local(host)));
    let is_downgrade = given.parse::<Protocol>("security.protocol")?.unwrap_or_default().has_tls()
        && url.scheme_str() != Some("https")
        && !is_local(host);
    let jaas: Jaas = given.parse("sasl.jaas.config")?.unwrap_or_default();
    let [user, password] =
        ["username", "password"].map(|name| given.get(&format!("sasl.{name}")).or(jaas.get(name)));
    let is_safe = (is_known || arguments.connect.has_given_properties) && !is_downgrade;
    Ok(user
        .zip(password)
        .filter(|_| is_safe)
        .map(|(user, password)| basic_authorization(user, &password.into())))
}

pub(super) fn open(env: TokioEnv, arguments: &ConnectArguments) -> Result<Api, Failure> {
    let given: Properties = arguments.connect.properties.iter().collect();
    let url = match arguments.url.as_deref().or(given.get(URL)) {
        Some(url) => with_scheme(url),
        None if arguments.connect.is_default() => DEFAULT_URL.into(),
        // The local worker may belong to another cluster.
        None => {
            return Err(format!(
                "name a worker of the cluster {} with --url, OTTLA_CONNECT, or {URL} in the profile",
                arguments.connect.bootstrap
            )
            .into());
        }
    };
    let mut endpoint =
        Endpoint::new(&url, &given, &read_config_file).map_err(|why| format!("--url: {why}"))?;
    (endpoint.timeout, endpoint.body_max_bytes) = (Duration::from_secs(100), 64 << 20);
    let authorization = authorization(arguments, &given, endpoint.url())?;
    let mut api = RestClient::new(env, endpoint);
    api.headers.extend(authorization.map(|value| (header::AUTHORIZATION, value)));
    api.start_timeout = STARTED_WITHIN;
    api.unreachable_hint = ". Start one with `ottla connect`, or name it with --url";
    api.login_hint = ": use --profile or --command-config";
    Ok(api)
}
