//! Takes a request through the guard and the sign-in to its page or change.

use std::{sync::Arc, time::Duration};

use ottla_base::relay;
use ottla_client::Env;
use ottla_http::{Method, Peer, Request, Response, StatusCode, header, text};
use ottla_security::sasl::Mechanism;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::{
    Access, ConsoleConfig, assets, changes,
    failure::Failure,
    guard, pages,
    params::{Params, SUBMISSION, url},
    patience::within,
    session::Session,
    sign_in::{self, Sessions},
    view::{Frame, Page, Reply, Section},
    visit::Visit,
};

const PAGE_WITHIN: Duration = Duration::from_secs(10);
const CONCURRENT_REQUESTS_MAX: usize = 32;
const SIGN_IN_MAX_BYTES: usize = 32 << 10;

/// The console. It does no work between requests, except for sampling the cluster for a minute after each.
pub struct Console<E: Env> {
    config: Arc<ConsoleConfig>,
    users: Users<E>,
    requests: Semaphore,
    /// Sign-ins have their own limit, so that they cannot keep signed-in users out.
    sign_ins: Semaphore,
}

enum Users<E: Env> {
    Shared(Mutex<Arc<Session<E>>>),
    SignIn(Vec<Mechanism>, Arc<Sessions<E>>),
}

/// The last segment of the path, so that a proxy may pass its prefix on or remove it.
fn route(request: &Request) -> &str {
    request.uri().path().rsplit('/').next().unwrap_or_default()
}

fn with_header(mut response: Response, name: &'static str, value: &str) -> Response {
    response
        .headers_mut()
        .extend(value.parse().ok().map(|value| (header::HeaderName::from_static(name), value)));
    response
}

fn busy() -> Response {
    text(StatusCode::SERVICE_UNAVAILABLE, "the console has too many or too large requests: try again\n")
}

fn redirect(to: &str) -> Response {
    with_header(text(StatusCode::SEE_OTHER, ""), "location", to)
}

impl<E: Env> Console<E> {
    /// Creates a console. It connects when the first page is opened.
    ///
    /// # Errors
    /// The client properties or a URL are invalid.
    pub fn new(env: &E, config: ConsoleConfig) -> Result<Console<E>, String> {
        let config = Arc::new(config);
        let users = match &config.access {
            Access::Shared => {
                let identity = sign_in::shared_identity(env, &config)?;
                Users::Shared(Mutex::new(Session::new(env, &config, identity)?.into()))
            }
            Access::SignIn(mechanisms) => {
                Users::SignIn(mechanisms.clone(), Sessions::new(env, config.clone()))
            }
        };
        Ok(Console {
            config,
            users,
            requests: Semaphore::new(CONCURRENT_REQUESTS_MAX),
            sign_ins: Semaphore::new(CONCURRENT_REQUESTS_MAX),
        })
    }

    /// Handles a request from `peer`.
    pub async fn handle(&self, request: Request, peer: Peer) -> Response {
        let refused = guard::refusal(&request, &self.config.hosts);
        guard::protect(match refused.or_else(|| assets::find(route(&request))) {
            Some(response) => response,
            None if ![Method::GET, Method::HEAD, Method::POST].contains(request.method()) => {
                text(StatusCode::METHOD_NOT_ALLOWED, "only GET and POST are served here\n")
            }
            None if !pages::exists(route(&request)) && changes::find::<E>(route(&request)).is_none() => {
                text(StatusCode::NOT_FOUND, "there is no such page: the console is at /\n")
            }
            None => self.identify(&request, peer).await,
        })
    }

    async fn identify(&self, request: &Request, peer: Peer) -> Response {
        let params = || Params::parse(request.uri().query().unwrap_or_default(), request.body());
        let (route, is_post) = (route(request), request.method() == Method::POST);
        let session = match &self.users {
            Users::Shared(session) => {
                let mut session = session.lock();
                if let Some(renewed) = session.with_new_stores(&self.config) {
                    *session = renewed;
                }
                session.clone()
            }
            Users::SignIn(mechanisms, sessions) if route == "sign-in" => {
                let is_small = request.body().len() <= SIGN_IN_MAX_BYTES;
                let Some(_turn) = self.sign_ins.try_acquire().ok().filter(|_| is_small) else {
                    return busy();
                };
                return self.sign_in(request, peer, mechanisms, sessions, params()).await;
            }
            Users::SignIn(_, sessions) if route == "sign-out" && is_post => {
                if let Some(session) = sessions.sign_out(request) {
                    let visit =
                        Visit { config: self.config.clone(), session, params: params(), address: peer.host };
                    visit.audit("signed_out", "", "", "");
                }
                let cookie = sign_in::cookie(request, self.config.has_tls, None);
                return with_header(redirect("sign-in"), "set-cookie", &cookie);
            }
            Users::SignIn(_, sessions) => match sessions.find(request, relay::address(&peer.host)).await {
                Some(session) => session,
                None if !guard::header(request, "hx-request").is_empty() => {
                    return with_header(text(StatusCode::FORBIDDEN, "sign in again\n"), "hx-refresh", "true");
                }
                None => {
                    let next = format!("{route}?{}", request.uri().query().unwrap_or_default());
                    return redirect(&url("sign-in", &[("next", &next)]));
                }
            },
        };
        let Ok(_turn) = self.requests.try_acquire() else { return busy() };
        let visit = Visit { config: self.config.clone(), session, params: params(), address: peer.host };
        let has_key = visit.params.get(SUBMISSION).starts_with(&visit.session.form_key);
        let reply = match changes::find(route) {
            Some(_) if guard::has_unverified_port(request) && !has_key => {
                let why = "this form is from another origin or an earlier session: open it again";
                Err(Failure::new(StatusCode::FORBIDDEN, why))
            }
            Some(change) => Box::pin(change.handle(&visit, is_post)).await,
            None => within(visit.env(), PAGE_WITHIN, "the cluster", pages::show(route, &visit)).await,
        };
        let frame = Frame {
            user: visit.session.user.clone(),
            is_read_only: self.config.is_read_only,
            notice: visit.session.notice(visit.params.get("done")),
            has_navigation: true,
        };
        match reply.unwrap_or_else(|failure| Page::of_failure(pages::section(route), &failure).into()) {
            Reply::Page(page) => page.respond(&frame),
            Reply::Redirect(to) => redirect(&to),
            Reply::Other(response) => response,
        }
    }

    async fn sign_in(
        &self,
        request: &Request,
        peer: Peer,
        mechanisms: &[Mechanism],
        sessions: &Arc<Sessions<E>>,
        params: Params,
    ) -> Response {
        let mut failure: Option<Failure> = None;
        if request.method() == Method::POST {
            match sessions.sign_in(mechanisms, &params, relay::address(&peer.host)).await {
                Ok((token, session)) => {
                    // Only a page of this console may follow.
                    let is_page = |next: &&str| {
                        next.split_once('?').is_some_and(|(route, _)| pages::section(route) != Section::None)
                    };
                    let next = format!("./{}", Some(params.get("next")).filter(is_page).unwrap_or_default());
                    let visit = Visit { config: self.config.clone(), session, params, address: peer.host };
                    visit.audit("authenticated", "", "", "");
                    let cookie = sign_in::cookie(request, self.config.has_tls, Some(token));
                    return with_header(redirect(next.trim_end_matches('?')), "set-cookie", &cookie);
                }
                Err(why) => {
                    let user = params.get("user").trim();
                    let claimed = format!("User:{}", &user[..user.floor_char_boundary(256)]);
                    let principal = if user.is_empty() { "" } else { claimed.as_str() };
                    let address = peer.host.as_str();
                    tracing::info!(target: "ottla::audit", event = "authentication_failed", principal, address, listener = "HTTP", action = "Console", detail = why.message.as_str());
                    failure = Some(why);
                }
            }
        }
        pages::sign_in(mechanisms, &params, failure.as_ref()).respond(&Frame::default())
    }
}
