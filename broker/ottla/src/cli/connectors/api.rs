//! Calls the REST API of a worker.

use std::time::Duration;

use ottla_client::{ClientConfig, Env, TokioEnv};
use ottla_core::env::net::is_loopback;
use ottla_http::{
    Uri, basic_authorization,
    client::Endpoint,
    header::{self, HeaderValue},
};
use ottla_net::env::read_config_file;
use ottla_security::{Properties, Protocol, sasl::Jaas};
use serde_json::Value as Json;

use super::{ConnectArguments, DEFAULT_URL};
use crate::cli::Failure;

const URL: &str = "connect.url";
pub(super) const NO_WORKER: &str = "no worker responds";
/// A worker that was started in the line before gets this long.
const STARTED_WITHIN: Duration = Duration::from_secs(2);

pub(super) struct Api {
    pub(super) env: TokioEnv,
    endpoint: Endpoint,
    authorization: Option<HeaderValue>,
}

pub(super) fn with_scheme(url: &str) -> String {
    if url.contains("://") { url.into() } else { format!("http://{url}") }
}

const LACKS_COMMAND: &str = "lacks this command, which is for the connectors of Ottla's own worker: \
    see docs/guides/java-connectors.md";

fn is_own_command(path: &str) -> bool {
    ["/snapshot", "/verify", "/repair", "/dismiss"].iter().any(|command| path.ends_with(command))
}

/// The path of a connector.
pub(super) fn path(name: &str, rest: &str) -> String {
    format!("/connectors/{}{rest}", ottla_serde::escaped(name))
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

impl Api {
    pub(super) fn new(env: TokioEnv, arguments: &ConnectArguments) -> Result<Api, Failure> {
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
        Ok(Api { env, authorization: authorization(arguments, &given, endpoint.url())?, endpoint })
    }

    pub(super) async fn get(&self, path: &str) -> Result<Json, Failure> {
        self.call("GET", path, None).await
    }

    /// Returns null for a response without a body.
    pub(super) async fn call(&self, method: &str, path: &str, body: Option<&Json>) -> Result<Json, Failure> {
        let (url, deadline) = (self.endpoint.url(), self.env.now() + STARTED_WITHIN);
        let response = loop {
            let mut request =
                self.endpoint.request(method.parse()?, body.map(Json::to_string).unwrap_or_default());
            *request.uri_mut() = format!("{}{path}", url.path().trim_end_matches('/')).parse()?;
            request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
            request
                .headers_mut()
                .extend(self.authorization.clone().map(|value| (header::AUTHORIZATION, value)));
            match self.endpoint.send(&self.env, request).await {
                Err(why) if why.contains("refused") && self.env.now() < deadline => {
                    self.env.sleep(STARTED_WITHIN / 20).await
                }
                sent => break sent.map_err(|why| {
                    format!(
                        "{NO_WORKER} at {url}: {why}. Start one with `ottla connect`, or name it with --url"
                    )
                })?,
            }
        };
        match (response.status(), serde_json::from_slice::<Json>(response.body())) {
            (status, _) if status.is_success() && response.body().is_empty() => Ok(Json::Null),
            (status, Ok(body)) if status.is_success() => Ok(body),
            (status, Ok(ref body)) if let Some(message) = body["message"].as_str() => {
                Err(match status.as_u16() {
                    404 if message.starts_with("HTTP 404") && is_own_command(path) => {
                        format!("the worker at {url} {LACKS_COMMAND}")
                    }
                    401 => format!("{message}: use --profile or --command-config"),
                    _ if message.contains("in the STOPPED state") => {
                        "the connector runs: use `ottla connect stop` first".into()
                    }
                    _ => message.split("\nYou can also find").next().unwrap_or(message).to_owned(),
                }
                .into())
            }
            (status, _) => {
                Err(format!("{url} responds with {status}, and not as a Connect worker would").into())
            }
        }
    }
}
