//! Where the REST API is served, and to whom.

use std::{sync::Arc, time::Duration};

use ottla_base::env::{
    Env, Listener, Network, ReadFile,
    net::{is_loopback, join_address},
};
use ottla_client::Security;
use ottla_http::exposure::{Endpoint, Exposure};
use ottla_http::{Uri, server::Server};
use ottla_security::tls::{Role, Tls};
use tokio_util::sync::CancellationToken;

use super::Worker;
use crate::{Config, Error, Result, rest::Api};

pub(super) const ALLOW_ANONYMOUS: &str = "ottla.connect.allow.anonymous";
const BODY_MAX_BYTES: usize = 512 << 10;
/// It is longer than any request takes.
const KEEP_ALIVE: Duration = Duration::from_secs(120);

#[derive(Clone)]
struct Address {
    has_tls: bool,
    host: String,
    port: u16,
}

#[derive(Clone)]
pub(crate) struct Listeners {
    addresses: Vec<Address>,
    pub(crate) tls: Option<Arc<Tls>>,
    /// Users log in with their credentials for the cluster.
    pub(crate) logs_in: bool,
    /// The cluster's ACLs do not apply to the callers of some address.
    pub(super) relies_on_certificates: bool,
}

impl Address {
    fn parse(text: &str) -> Option<Address> {
        let url: Uri = text
            .to_lowercase()
            .replace("://:", "://0.0.0.0:")
            .parse()
            .ok()
            .filter(|_| !text.contains(['@', '?']))?;
        let has_tls =
            url.scheme_str().filter(|scheme| matches!(*scheme, "http" | "https") && url.path() == "/")?
                == "https";
        Some(Address { has_tls, host: url.host()?.trim_matches(['[', ']']).into(), port: url.port_u16()? })
    }
}

impl Listeners {
    pub(super) fn read(worker: &Config, security: &Security, files: ReadFile<'_>) -> Result<Listeners> {
        let parse = |text| {
            Address::parse(text).ok_or_else(|| {
                Error::task("listeners: write URLs such as http://127.0.0.1:8083 or https://HOST:PORT")
            })
        };
        let addresses: Vec<_> = worker.list("listeners").into_iter().map(parse).collect::<Result<_>>()?;
        let ssl = Some(worker.under("listeners.https."))
            .filter(|own| !own.0.is_empty())
            .unwrap_or_else(|| worker.clone());
        let tls = addresses
            .iter()
            .any(|address| address.has_tls)
            .then(|| Tls::load(Role::Server, &ssl.iter().collect(), files))
            .transpose()?;
        let logs_in = security.has_sasl() && !worker.flag(ALLOW_ANONYMOUS);
        if worker.get("rest.extension.classes").is_some() {
            return Err(Error::task(
                "rest.extension.classes: Java extensions cannot run here, and the API may be more open without them: remove the line, and use SASL and ACLs",
            ));
        }
        let mut relies_on_certificates = false;
        for Address { has_tls, host, port } in &addresses {
            let endpoint = Endpoint {
                is_public: !is_loopback(host),
                has_tls: *has_tls,
                logs_in,
                requires_certificates: ssl.is("ssl.client.auth", "required"),
                allows_anonymous: worker.flag(ALLOW_ANONYMOUS),
                cluster_has_tls: security.tls().is_some(),
                has_certificate: security.has_certificate(),
            };
            relies_on_certificates |= endpoint.relies_on_certificates();
            let address = join_address(host, *port);
            let remedy = format!(
                "connect to the cluster with SASL, require client certificates, or set {ALLOW_ANONYMOUS}=true"
            );
            let why = match endpoint.exposure() {
                None => continue,
                Some(Exposure::Open) => {
                    format!("anyone who reaches {address} could create connectors: {remedy}")
                }
                Some(Exposure::LendsCertificate) => {
                    format!("every caller of {address} would act with this worker's certificate: {remedy}")
                }
                Some(Exposure::ClearPasswords) => {
                    format!("passwords would reach {address} unencrypted: use https, or a loopback address")
                }
            };
            return Err(Error::task(format_args!("listeners: {why}")));
        }
        Ok(Listeners { addresses, tls: tls.map(Arc::new), logs_in, relies_on_certificates })
    }
}

impl<E: Env> Worker<E> {
    /// Serves the REST API on the `listeners` until `stopping` is cancelled, and returns their URLs.
    pub async fn listen(self: &Arc<Self>, stopping: &CancellationToken) -> Result<Vec<String>> {
        let (env, listeners, api, mut urls) =
            (&self.env, &self.config.listeners, Arc::new(Api::new(self.clone())), Vec::new());
        for Address { has_tls, host, port } in &listeners.addresses {
            let address = join_address(host, *port);
            let listener = env.network().listen(&address).await.map_err(|e| {
                format!("cannot listen on {address}: {e}: choose another address in `listeners`")
            })?;
            // Workers that listen on all interfaces differ only in the names of their machines.
            let machine = || {
                env.read_config_file("/etc/hostname")
                    .ok()
                    .filter(|_| matches!(&**host, "0.0.0.0" | "::"))
                    .and_then(|name| String::from_utf8(name).ok())
            };
            let advertised =
                self.config.all.get("rest.advertised.host.name").map(String::from).or_else(machine);
            self.id
                .get_or_init(|| join_address(advertised.as_deref().unwrap_or(host).trim(), listener.port()));
            urls.push(format!(
                "{}://{}",
                if *has_tls { "https" } else { "http" },
                join_address(host, listener.port())
            ));
            let mut server = Server::new(host);
            (server.tls, server.body_max_bytes, server.keep_alive) =
                (listeners.tls.clone().filter(|_| *has_tls), BODY_MAX_BYTES, Some(KEEP_ALIVE));
            env.spawn("connect-http", server.run(env.clone(), listener, api.clone(), stopping.clone()));
        }
        Ok(urls)
    }
}
