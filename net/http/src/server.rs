//! The server.

use std::{convert::Infallible, io, pin::Pin, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use http_body_util::{BodyExt, Full};
use hyper::{
    StatusCode,
    body::{Body, Incoming},
    header::{self, HeaderValue},
    http::request::Parts,
    service::service_fn,
};
use ottla_base::env::{Env, Incoming as _, Listener, Stream, net::is_loopback, until};
use ottla_net::http::HttpStream;
use ottla_security::tls::{ClientCertificate, Tls, Transport};
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};
use tokio_util::sync::CancellationToken;

use crate::{
    Request, Response,
    credentials::Peer,
    host,
    places::{Place, Places},
};

/// The largest head of a request.
const HEAD_MAX_BYTES: usize = 32 << 10;
/// The time for the TLS handshake and the first authenticated request.
const FIRST_REQUEST_MAX: Duration = Duration::from_secs(10);
/// How many bodies of the largest size a server holds at once.
const BODIES_MAX: usize = 8;
/// How much of a refused body is read and dropped before the connection is closed.
const DISCARDED_MAX_BYTES: usize = 256 << 20;
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The routes of a server.
pub trait Service: Send + Sync + 'static {
    /// Who has sent a request.
    type User: Send;

    /// Authenticates a request before its body is read. An error is sent as the response.
    fn authenticate(
        &self,
        head: &Parts,
        peer: &Peer,
    ) -> impl Future<Output = Result<Self::User, Response>> + Send;

    /// Handles a request. The future is dropped if the connection ends.
    fn respond(&self, request: Request, user: Self::User) -> impl Future<Output = Response> + Send;

    /// Formats a refusal by the server itself.
    fn refusal(&self, status: StatusCode, why: &str) -> Response {
        crate::text(status, format!("{why}\n"))
    }
}

/// The configuration of a server.
pub struct Server {
    /// The host that the listener is bound to.
    pub host: String,
    /// Further names that a listener on a loopback address serves, such as that of a proxy in front of it.
    pub names: Vec<String>,
    /// Whether to refuse changes from pages of another origin. The console does that itself, because it knows its own forms.
    pub checks_origin: bool,
    /// Serves HTTPS.
    pub tls: Option<Arc<Tls>>,
    /// The largest body of a request.
    pub body_max_bytes: usize,
    /// The most open connections.
    pub connections_max: usize,
    /// How long a connection stays open after a request has begun. `None` closes it after one response, or after 10 s.
    pub keep_alive: Option<Duration>,
}

type Responding<'a> =
    Pin<Box<dyn Future<Output = Result<hyper::Response<Full<Bytes>>, Infallible>> + Send + 'a>>;

struct Running<E, S> {
    env: E,
    config: Server,
    service: Arc<S>,
    is_loopback: bool,
    /// One permit for each byte of a body in memory.
    memory: Semaphore,
    /// Handshakes take turns, so that a flood of them leaves the core to its other tasks.
    handshakes: Mutex<()>,
}

impl Server {
    /// A plaintext server for small requests.
    pub fn new(host: &str) -> Server {
        Server {
            host: host.into(),
            names: Vec::new(),
            checks_origin: true,
            tls: None,
            body_max_bytes: 64 << 10,
            connections_max: 1_024,
            keep_alive: None,
        }
    }

    /// Serves on the calling core until `stopping` is cancelled.
    pub async fn run<E: Env, S: Service>(
        self,
        env: E,
        mut listener: impl Listener,
        service: Arc<S>,
        stopping: CancellationToken,
    ) {
        let (is_loopback, memory) =
            (is_loopback(&self.host), Semaphore::new(BODIES_MAX * self.body_max_bytes));
        let running = Arc::new(Running {
            env: env.clone(),
            config: self,
            service,
            is_loopback,
            memory,
            handshakes: Mutex::default(),
        });
        let mut places = Places::default();
        while let Some(accepted) = stopping.run_until_cancelled(listener.accept()).await {
            let Ok(incoming) = accepted else {
                env.sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let place = places.take(running.config.connections_max, env.now() + FIRST_REQUEST_MAX, &stopping);
            let (running, host) = (running.clone(), incoming.peer_host());
            env.spawn("http", async move {
                let served = async { running.connection(incoming.open()?, host, &place).await };
                if let Some(Err(e)) = until(place.lost(&running.env), served).await {
                    tracing::debug!("an HTTP connection ended: {e}");
                }
            });
        }
    }
}

impl<E: Env, S: Service> Running<E, S> {
    async fn connection(&self, stream: impl Stream, host: String, place: &Place) -> io::Result<()> {
        let transport = match &self.config.tls {
            Some(tls) => tls.wrap(stream, &[], "", self.env.wall())?,
            None => Transport::plaintext(stream),
        };
        transport
            .handshake(|_| async {
                let _turn = self.handshakes.lock().await;
                self.env.yield_now().await;
            })
            .await?;
        let peer = Peer { host, subject: transport.peer_subject() };
        let certificate = self.config.tls.as_ref().and_then(|tls| ClientCertificate::of(&transport, tls));
        let certificate = certificate.map(Mutex::new);
        let respond = |request| -> Responding<'_> {
            Box::pin(async {
                if let Some(certificate) = &certificate
                    && !certificate.lock().await.is_trusted(self.env.wall())
                {
                    let why = "the client's certificate has expired, or is no longer trusted";
                    let mut refusal = self.service.refusal(StatusCode::FORBIDDEN, why);
                    refusal.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
                    return Ok(refusal.map(Full::new));
                }
                let (Ok(mut response) | Err(mut response)) = self.request(request, &peer, place).await;
                if response.status() == StatusCode::UNAUTHORIZED {
                    response
                        .headers_mut()
                        .entry(header::WWW_AUTHENTICATE)
                        .or_insert(HeaderValue::from_static("Basic realm=\"ottla\", charset=\"UTF-8\""));
                }
                Ok::<_, Infallible>(response.map(Full::new))
            })
        };
        serve(transport, self.config.keep_alive.is_some(), &respond).await
    }

    async fn request(
        &self,
        request: hyper::Request<Incoming>,
        peer: &Peer,
        place: &Place,
    ) -> Result<Response, Response> {
        let (head, mut body) = request.into_parts();
        host::check(&head, self.is_loopback.then_some(&self.config.host), &self.config.names)
            .and_then(|()| if self.config.checks_origin { host::check_origin(&head) } else { Ok(()) })
            .map_err(|(status, why)| self.service.refusal(status, why))?;
        let user = self.service.authenticate(&head, peer).await?;
        if self.config.checks_origin && self.config.tls.is_none() {
            host::check_browser(&head, &self.config.host)
                .map_err(|(status, why)| self.service.refusal(status, why))?;
        }
        if let Some(time) = self.config.keep_alive {
            place.extend(self.env.now() + time);
        }
        let (body, _memory) = match self.read(&mut body).await {
            // Many clients read the response only after they have sent everything, and would see just a reset.
            Err(refusal) if !head.headers.contains_key(header::EXPECT) => {
                self.env.spawn("http-discard", discard(body));
                return Err(refusal);
            }
            read => read?,
        };
        Ok(self.service.respond(Request::from_parts(head, body), user).await)
    }

    /// Memory follows the bytes that have arrived, not the announced length.
    async fn read(&self, body: &mut Incoming) -> Result<(Bytes, Option<SemaphorePermit<'_>>), Response> {
        let (mut bytes, mut held, most) =
            (BytesMut::new(), None::<SemaphorePermit<'_>>, self.config.body_max_bytes);
        loop {
            if (most as u64) < body.size_hint().lower().saturating_add(bytes.len() as u64) {
                return Err(self.service.refusal(
                    StatusCode::PAYLOAD_TOO_LARGE,
                    &format!("the body exceeds the limit of {most} bytes"),
                ));
            }
            let Some(frame) = body.frame().await else { return Ok((bytes.freeze(), held)) };
            let data = frame
                .map_err(|_| {
                    self.service.refusal(StatusCode::BAD_REQUEST, "the body is truncated or malformed")
                })?
                .into_data()
                .unwrap_or_default();
            let mut permit = self.memory.try_acquire_many(data.len() as u32).map_err(|_| {
                self.service.refusal(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "too many large requests are in progress: try again",
                )
            })?;
            held.into_iter().for_each(|earlier| permit.merge(earlier));
            held = Some(permit);
            bytes.extend_from_slice(&data);
        }
    }
}

/// Does not know the service's type, so that hyper is compiled once for all services.
async fn serve<'a>(
    transport: Transport<impl Stream>,
    keeps_alive: bool,
    respond: &(dyn Fn(hyper::Request<Incoming>) -> Responding<'a> + Sync),
) -> io::Result<()> {
    hyper::server::conn::http1::Builder::new()
        .keep_alive(keeps_alive)
        // hyper would read the system's clock.
        .auto_date_header(false)
        // Otherwise hyper copies the whole body for each connection.
        .writev(true)
        .max_buf_size(HEAD_MAX_BYTES)
        .serve_connection(HttpStream::new(transport), service_fn(respond))
        .await
        .map_err(io::Error::other)
}

async fn discard(body: Incoming) {
    let mut body = http_body_util::Limited::new(body, DISCARDED_MAX_BYTES);
    while let Some(Ok(_)) = body.frame().await {}
}
