//! The operator's endpoints: `/metrics` for Prometheus, `/healthz`, `/readyz`. They only read. All other paths belong to the
//! node's [`HttpPages`], if it has any.
//!
//! Scrapes within a second get the same answer. A scrape ends after 20 s, or when 1,024 newer ones have begun.

use std::{sync::Arc, time::Duration};

use ottla_core::{
    acl::{ANONYMOUS, CLUSTER, Operation, ResourceType},
    env::net::is_loopback,
    env::{Env, Listener},
};
use ottla_http::{
    Method, Parts, Peer, Request, Response, StatusCode, header, response,
    server::{Server, Service},
    text,
};
use ottla_net::messages::ApiKey;

use super::{
    http_users::HttpUsers,
    readiness::Readiness,
    scrape::{names::without_names, scrape},
};
use crate::{
    broker::{Broker, pages::HttpPages},
    handlers::caller::Caller,
};

/// The parameter with which `/readyz` also waits until the node has caught up.
const CAUGHT_UP: &str = "caught-up";

/// The time for a request, which is longer than any page takes.
const REQUEST_MAX: Duration = Duration::from_secs(20);
/// The largest form that a page accepts.
const BODY_MAX_BYTES: usize = 2 << 20;

/// The sender of a request.
enum Visitor {
    /// It asks for one of the node's own endpoints. A probe that may not describe the cluster gets only a status.
    Operator { may_describe: bool },
    /// It asks for a page.
    Browser(Peer),
}

/// Tools that read one response to its end rely on this.
fn closing(mut response: Response) -> Response {
    response.headers_mut().insert(header::CONNECTION, header::HeaderValue::from_static("close"));
    response
}

struct Endpoints<E: Env> {
    readiness: Readiness<E>,
    broker: Arc<Broker<E>>,
    users: HttpUsers,
}

impl<E: Env> Service for Endpoints<E> {
    type User = Visitor;

    async fn authenticate(&self, head: &Parts, peer: &Peer) -> Result<Visitor, Response> {
        let is_own = ["/metrics", "/healthz", "/readyz"].iter().any(|own| head.uri.path().starts_with(own));
        if !is_own && self.broker.pages.get().is_some() {
            return Ok(Visitor::Browser(peer.clone()));
        }
        Ok(Visitor::Operator { may_describe: self.may_describe(head, peer).await.map_err(closing)? })
    }

    async fn respond(&self, request: Request, visitor: Visitor) -> Response {
        match visitor {
            Visitor::Operator { may_describe } => closing(self.endpoint(request, may_describe).await),
            Visitor::Browser(peer) => {
                self.broker.pages.get().expect("pages are never removed").respond(request, peer).await
            }
        }
    }

    fn refusal(&self, status: StatusCode, why: &str) -> Response {
        closing(text(status, format!("{why}\n")))
    }
}

impl<E: Env> Endpoints<E> {
    /// Whether a client without credentials could describe the cluster through a Kafka listener.
    fn may_anyone_describe(&self) -> bool {
        let (security, image) = (&self.broker.security, self.broker.quorum.image());
        let anonymous = security.policy.requester(ANONYMOUS, "");
        let is_allowed = || {
            self.broker.quorum.has_caught_up()
                && image
                    .access()
                    .acls()
                    .decide(&anonymous, Operation::Describe, ResourceType::Cluster, CLUSTER)
                    .is_allowed()
        };
        !security.policy.is_enforced()
            || security.listeners.iter().any(|listener| listener.is_open)
                && (anonymous.is_unrestricted || is_allowed())
    }

    async fn may_describe(&self, head: &Parts, peer: &Peer) -> Result<bool, Response> {
        let broker = &*self.broker;
        let is_probe = matches!(head.uri.path(), "/healthz" | "/readyz");
        let has_login = head.headers.contains_key(header::AUTHORIZATION);
        let listener = match (&broker.security.http, &broker.security.http_login) {
            (Some(listener), _) => listener,
            _ if self.may_anyone_describe() => return Ok(true),
            (None, Some(listener))
                if has_login && listener.protocol.has_tls() && !is_loopback(&peer.host) =>
            {
                let why = "this port takes passwords from other hosts only with TLS: set ottla.http.security.listener\n";
                return if is_probe { Ok(false) } else { Err(text(StatusCode::UNAUTHORIZED, why)) };
            }
            (None, Some(listener)) if has_login => listener,
            (None, _) => return Ok(false),
        };
        let origin = self.users.authenticate(broker, listener, head, peer).await;
        let is_allowed = origin.map(|origin| {
            let caller = Caller { action: "HTTP", ..Caller::new(broker, &origin, ApiKey::DescribeCluster) };
            (origin.requester.is_unrestricted || broker.quorum.has_caught_up())
                && if is_probe {
                    caller.may_on_cluster(Operation::Describe)
                } else {
                    caller.require_on_cluster(Operation::Describe).is_ok()
                }
        });
        match is_allowed {
            Some(true) => Ok(true),
            _ if is_probe => Ok(false),
            Some(false) => Err(text(StatusCode::FORBIDDEN, "this needs Describe on the cluster\n")),
            None => Err(text(
                StatusCode::UNAUTHORIZED,
                "give the password or the token of a user of the cluster\n",
            )),
        }
    }

    async fn endpoint(&self, request: Request, may_describe: bool) -> Response {
        if ![Method::GET, Method::HEAD].contains(request.method()) {
            return text(StatusCode::METHOD_NOT_ALLOWED, "only GET is served here\n");
        }
        let parameters = || request.uri().query().unwrap_or_default().split('&');
        let why_not_ready = || {
            let waits = parameters().any(|parameter| parameter == CAUGHT_UP);
            self.readiness
                .why_not_ready()
                .or_else(|| waits.then(|| self.readiness.why_not_caught_up()).flatten())
        };
        match request.uri().path() {
            "/healthz" => text(StatusCode::OK, "alive\n"),
            // A misspelled probe would let a rolling restart go on too early.
            "/readyz" if parameters().any(|one| one.starts_with("caught") && one != CAUGHT_UP) => {
                text(StatusCode::BAD_REQUEST, "use /readyz?caught-up\n")
            }
            "/readyz" => match (why_not_ready(), may_describe) {
                (Some(why), true) => text(StatusCode::SERVICE_UNAVAILABLE, why + "\n"),
                (Some(_), false) => text(StatusCode::SERVICE_UNAVAILABLE, "not ready\n"),
                (None, true) => text(StatusCode::OK, format!("ready\n{}", self.readiness.warnings())),
                (None, false) => text(StatusCode::OK, "ready\n"),
            },
            "/metrics" => {
                let all = scrape(&self.broker).await;
                let shown = if may_describe { all } else { without_names(&all).into() };
                response(StatusCode::OK, "text/plain; version=0.0.4; charset=utf-8", shown)
            }
            "/" if let Some(why) = self.readiness.why_not_ready() => {
                let why = if may_describe { format!(": {why}") } else { String::new() };
                text(StatusCode::SERVICE_UNAVAILABLE, format!("this node is not ready{why}\n"))
            }
            _ => text(StatusCode::NOT_FOUND, "try /metrics, /healthz or /readyz\n"),
        }
    }
}

impl<E: Env> Broker<E> {
    /// Serves pages on the HTTP port from now on. Only the first call has an effect.
    pub fn serve_pages(&self, pages: Box<dyn HttpPages>) {
        self.pages.get_or_init(|| pages);
    }

    /// Accepts connections for as long as the broker serves.
    pub(crate) async fn accept_http(self: Arc<Self>, mut listener: impl Listener, host: String) {
        listener.serves_operators();
        let mut server = Server::new(&host);
        server.tls = self.security.http.as_ref().and_then(|shared| shared.tls.clone());
        server.names = self.settings.latest().config.list("ottla.console.hosts");
        // Only the console has routes that change anything.
        server.checks_origin = false;
        (server.keep_alive, server.body_max_bytes) = (Some(REQUEST_MAX), BODY_MAX_BYTES);
        let endpoints = Arc::new(Endpoints {
            readiness: Readiness::new(self.clone()),
            broker: self.clone(),
            users: HttpUsers::new(),
        });
        server.run(self.env.clone(), listener, endpoints, self.stopping.clone()).await;
    }
}
