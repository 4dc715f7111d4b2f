//! The console on a node's HTTP port. It reaches the cluster as any client does, and never with the node's credentials.

use std::{path::Path, sync::Arc};

use futures_util::future::BoxFuture;
use ottla_broker::{HttpPages, Running, SharedSecurity};
use ottla_client::{ClientConfig, Env, TokioEnv};
use ottla_console::{Access, ConsoleConfig};
use ottla_core::{
    config::BrokerConfig,
    env::{
        net::{is_loopback, listener_address, split_address},
        until,
    },
};
use ottla_http::{Peer, Request, Response, StatusCode, server::Service, text};
use ottla_net::env::read_config_file;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{MODE, child::ChildConsole, has_certificate, runner};
use crate::cli::{child::MEMORY_MAX, private_file};

const ALLOW_ANONYMOUS: &str = "ottla.console.allow.anonymous";
const CLIENT_CONFIG: &str = "ottla.console.client.config";
const SECURITY_LISTENER: &str = "ottla.http.security.listener";
const QUEUED_MAX: usize = 32;

type Job = (Request, Peer, oneshot::Sender<Response>);

/// Passes requests to the thread that talks to the console's process. The first request starts both.
struct Pages {
    config: ConsoleConfig,
    memory_max_bytes: u64,
    jobs: Mutex<Option<mpsc::Sender<Job>>>,
}

/// Says why there is no console.
struct Refusal(String);

impl HttpPages for Refusal {
    fn respond(&self, request: Request, _: Peer) -> BoxFuture<'_, Response> {
        let why = match request.uri().path() {
            "/" => format!("the console is off: {}. Try /metrics, /healthz or /readyz\n", self.0),
            _ => "try /metrics, /healthz or /readyz\n".into(),
        };
        Box::pin(async { text(StatusCode::NOT_FOUND, why) })
    }
}

async fn work(env: TokioEnv, config: ConsoleConfig, memory_max_bytes: u64, mut jobs: mpsc::Receiver<Job>) {
    let console = Arc::new(ChildConsole::new(&env, config, memory_max_bytes));
    while let Some((request, peer, mut reply)) = jobs.recv().await {
        let console = console.clone();
        env.spawn("console", async move {
            if let Some(response) = until(reply.closed(), console.respond(request, peer)).await {
                let _ = reply.send(response);
            }
        });
    }
}

impl Pages {
    fn queue(&self, job: Job) -> Result<(), String> {
        let mut jobs = self.jobs.lock();
        if jobs.is_none() {
            let ((sender, receiver), config) = (mpsc::channel(QUEUED_MAX), self.config.clone());
            let memory_max_bytes = self.memory_max_bytes;
            crate::cli::service::spawn_runtime(
                runner::THREAD,
                Box::new(move |env| Box::pin(work(env, config, memory_max_bytes, receiver))),
            )?;
            *jobs = Some(sender);
        }
        jobs.as_ref()
            .and_then(|jobs| jobs.try_send(job).ok())
            .ok_or("the console has too many requests: try again".into())
    }
}

impl HttpPages for Pages {
    fn respond(&self, request: Request, peer: Peer) -> BoxFuture<'_, Response> {
        let (reply, replied) = oneshot::channel();
        let queued = self.queue((request, peer, reply));
        Box::pin(async {
            let unavailable = |why: String| text(StatusCode::SERVICE_UNAVAILABLE, why + "\n");
            match queued {
                Ok(()) => replied.await.unwrap_or_else(|_| unavailable("the console is stopping".into())),
                Err(why) => unavailable(why),
            }
        })
    }
}

/// Decides who may use the console on this host. An error is the reason why it stays off.
fn configure(settings: &BrokerConfig, node: &Running<TokioEnv>, host: &str) -> Result<ConsoleConfig, String> {
    if settings.get(MODE) == Some("off") {
        return Err(format!("{MODE} is off"));
    }
    if !node.is_broker {
        return Err("this node is only a controller: open it on a broker".into());
    }
    let shared =
        SharedSecurity::load(settings, SECURITY_LISTENER, &read_config_file).map_err(|e| e.to_string())?;
    let (properties, mechanisms) = match settings.given(CLIENT_CONFIG).filter(|file| !file.is_empty()) {
        Some(file) => {
            let properties = private_file::read_properties(Path::new(file))?;
            let mechanisms =
                super::mechanisms(&properties).map_err(|why| format!("{CLIENT_CONFIG}: {why}"))?;
            (properties, mechanisms)
        }
        // Later mechanisms are tried first, so that PLAIN comes last.
        None => (
            shared.trust.clone(),
            shared.protocol.has_sasl().then(|| shared.mechanisms.iter().rev().copied().collect()),
        ),
    };
    let mut client =
        ClientConfig::from_properties(&properties.iter().collect()).map_err(|why| why.to_string())?;
    if client.bootstrap.is_empty() {
        // Another listener may advertise addresses that work only outside, as in a container.
        let is_unsecured = !shared.is_secured && settings.given(SECURITY_LISTENER).is_none();
        client.bootstrap = node.bootstrap(if is_unsecured { &shared.inter_broker } else { &shared.listener });
    }
    let mut config = ConsoleConfig::new(client, properties);
    config.has_tls =
        shared.protocol.has_tls() && settings.given(SECURITY_LISTENER).is_some_and(|name| !name.is_empty());
    let (is_public, has_own_client) = (!is_loopback(host), config.properties != shared.trust);
    match mechanisms {
        _ if settings.boolean(ALLOW_ANONYMOUS) && (shared.is_open || has_own_client) => {}
        _ if settings.boolean(ALLOW_ANONYMOUS) => {
            return Err(format!(
                "the listener {} has no anonymous clients: name the console's credentials in {CLIENT_CONFIG}",
                shared.listener
            ));
        }
        Some(mechanisms) if mechanisms.is_empty() => {
            return Err(format!(
                "a sign-in cannot use Kerberos: add SCRAM or OAUTHBEARER to a listener, and name it in {SECURITY_LISTENER}"
            ));
        }
        Some(_)
            if is_public
                && shared.protocol.has_tls()
                && !config.has_tls
                && settings.given(MODE).is_none() =>
        {
            return Err(format!(
                "passwords would reach it unencrypted: set {SECURITY_LISTENER}, or behind a proxy with TLS, set {MODE}"
            ));
        }
        Some(mechanisms) => config.access = Access::SignIn(mechanisms),
        None if has_certificate(&config.properties) || !shared.is_open && !has_own_client => {
            return Err(format!(
                "a sign-in needs a listener with SASL: add one, or set {CLIENT_CONFIG} and {ALLOW_ANONYMOUS}=true"
            ));
        }
        None if is_public => {
            return Err(format!(
                "other hosts can reach it, and it has no sign-in: add a listener with SASL, or set {ALLOW_ANONYMOUS}=true"
            ));
        }
        None => {}
    }
    let advertised =
        node.bootstrap(&shared.listener).into_iter().take(1).chain(settings.list("advertised.listeners"));
    config.hosts.extend(advertised.filter_map(|at| Some(split_address(listener_address(&at))?.0.to_owned())));
    Ok(config)
}

/// Serves the console on the node's HTTP port, and returns its URL. A console that cannot run never stops its node.
pub(in crate::cli) fn start(
    settings: &BrokerConfig,
    node: &Running<TokioEnv>,
    registry: Option<&str>,
) -> Option<String> {
    let (host, port) = node.http_address.as_ref()?;
    match configure(settings, node, host) {
        Ok(mut config) => {
            super::apply(&mut config, host, registry, |key| settings.get(key));
            let url = super::url(config.has_tls, host, *port);
            let memory_max_bytes = settings.number(MEMORY_MAX) as u64;
            node.broker.serve_pages(Box::new(Pages { config, memory_max_bytes, jobs: Mutex::default() }));
            Some(url)
        }
        Err(why) => {
            tracing::info!("the console is off: {why}");
            node.broker.serve_pages(Box::new(Refusal(why)));
            None
        }
    }
}
