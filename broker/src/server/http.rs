//! The operator's endpoints: `/metrics` for Prometheus, `/healthz`, `/readyz`. They only read.
//!
//! Scrapes within a second get the same answer. A scrape ends after 10 s, or when 1,024 newer ones have begun.

use std::{
    collections::VecDeque,
    convert::Infallible,
    net::IpAddr,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{Method, Request, Response, StatusCode, body::Incoming, header, service::service_fn};
use ottla_core::{
    env::{Env, Incoming as _, Listener, Stream, net::is_loopback, until},
    types::BrokerEpoch,
};
use ottla_net::http::HttpStream;
use tokio_util::sync::CancellationToken;

use crate::broker::Broker;

/// Longest that a connection is served: a scrape takes a moment.
const CONNECTION_MAX: Duration = Duration::from_secs(10);
/// A connection ends when so many newer ones have come: those that hang keep no probe out.
const CONNECTIONS_MAX: usize = 1_024;
/// The largest head of a request.
const HEAD_MAX_BYTES: usize = 32 << 10;
/// A node stays ready without a controller for so long: an election takes less.
const ELECTION_MAX: Duration = Duration::from_secs(10);

impl<E: Env> Broker<E> {
    /// Accepts connections for as long as the broker serves.
    pub(crate) async fn accept_http<L: Listener>(self: Arc<Self>, mut listener: L, host: String)
    where
        L::Stream: Stream<Region = E::Region>,
    {
        let host: Arc<str> = host.into();
        let mut latest = VecDeque::<CancellationToken>::new();
        loop {
            let Some(accepted) = self.stopping.run_until_cancelled(listener.accept()).await else { return };
            let Ok(incoming) = accepted else {
                self.env.sleep(Duration::from_millis(50)).await;
                continue;
            };
            let (broker, host, displaced) = (self.clone(), host.clone(), CancellationToken::new());
            latest.push_back(displaced.clone());
            latest.drain(..latest.len().saturating_sub(CONNECTIONS_MAX)).for_each(|oldest| oldest.cancel());
            self.env.spawn("http", async move {
                if let Ok(stream) = incoming.open() {
                    displaced.run_until_cancelled(broker.serve_http(stream, &host)).await;
                }
            });
        }
    }

    async fn serve_http<S: Stream>(&self, stream: S, host: &str) {
        let answer = service_fn(async |request| Ok::<_, Infallible>(self.answer_http(&request, host).await));
        let connection = hyper::server::conn::http1::Builder::new()
            .keep_alive(false)
            // Otherwise hyper copies the whole body for each connection.
            .writev(true)
            .max_buf_size(HEAD_MAX_BYTES)
            .serve_connection(HttpStream::new(stream), answer);
        match until(self.env.sleep(CONNECTION_MAX), connection).await {
            Some(Ok(())) => {}
            Some(Err(e)) => tracing::debug!("an HTTP connection ended: {e}"),
            None => tracing::debug!("an HTTP connection timed out"),
        }
    }

    fn why_not_ready(&self) -> Option<String> {
        if self.stopping.is_cancelled() {
            Some("stopping".into())
        } else if self.is_ready.load(Ordering::Relaxed) {
            self.why_unfit()
        } else if self.quorum.leader().1.is_none() {
            Some(self.quorum.why_waiting())
        } else if self.channel.epoch() == BrokerEpoch::NONE {
            Some("waiting to register with the controller".into())
        } else {
            Some("opening the logs".into())
        }
    }

    /// Why a node that has started cannot do all of its work.
    fn why_unfit(&self) -> Option<String> {
        let is_fenced = self.quorum.image().broker(self.node).map(|broker| broker.is_fenced);
        let offline = self.replicas.all().iter().filter(|p| p.is_offline()).count();
        if self.quorum.leader().1.is_none() && self.quorum.silence().is_some_and(|s| ELECTION_MAX < s) {
            Some(self.quorum.why_waiting())
        } else if is_fenced == Some(true) {
            Some("the controller has fenced this broker: see its log".into())
        } else if is_fenced.is_none() && self.channel.epoch() != BrokerEpoch::NONE {
            Some("this broker is no longer registered with the controller: restart it".into())
        } else {
            (0 < offline).then(|| format!("partitions are offline ({offline}): see the log"))
        }
    }

    /// The troubles of a broker that is ready: it goes on serving, so its clients should stay.
    fn amiss(&self) -> String {
        let leaderless = self.quorum.leader().1.is_none().then(|| self.quorum.why_waiting());
        let full = self.replicas.room().is_full().then(|| "the disk of log.dirs is full".to_owned());
        let (groups, transactions) = (self.groups.unmade(), self.transactions.unmade());
        let all = [leaderless, self.quorum.lost_vote(), full, groups, transactions];
        all.into_iter().flatten().map(|what| format!("but {what}\n")).collect()
    }

    async fn answer_http(&self, request: &Request<Incoming>, host: &str) -> Response<Full<Bytes>> {
        let named = request.headers().get(header::HOST).and_then(|h| h.to_str().ok()).unwrap_or_default();
        if !is_ours(named, host) {
            // A page elsewhere whose name was bent to this address must not read anything here.
            return text(StatusCode::MISDIRECTED_REQUEST, "this host is not served here\n");
        }
        if ![Method::GET, Method::HEAD].contains(request.method()) {
            return text(StatusCode::METHOD_NOT_ALLOWED, "only GET is served here\n");
        }
        match request.uri().path() {
            "/healthz" => text(StatusCode::OK, "alive\n"),
            "/readyz" => match self.why_not_ready() {
                Some(why) => text(StatusCode::SERVICE_UNAVAILABLE, why + "\n"),
                None => text(StatusCode::OK, format!("ready\n{}", self.amiss())),
            },
            "/metrics" => {
                let mut response = text(StatusCode::OK, self.scrape().await);
                let kind = "text/plain; version=0.0.4; charset=utf-8";
                response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(kind));
                response
            }
            _ => text(StatusCode::NOT_FOUND, "try /metrics, /healthz or /readyz\n"),
        }
    }
}

/// Whether a `Host` header names this listener: by an address, as `localhost`, or as it is configured. A listener that other
/// hosts reach has names that only they know.
fn is_ours(named: &str, configured: &str) -> bool {
    if !is_loopback(configured) {
        return true;
    }
    let name = match named.rsplit_once(':') {
        Some((name, port)) if port.parse::<u16>().is_ok() => name,
        _ => named,
    };
    let name = name.trim_start_matches('[').trim_end_matches(']');
    name.parse::<IpAddr>().is_ok() || name == "localhost" || name == configured
}

fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    let kind = header::HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    response
}

#[cfg(test)]
mod tests {
    use super::is_ours;

    #[test]
    fn only_our_own_names_are_served() {
        for ours in ["localhost", "localhost:9644", "127.0.0.1:9644", "[::1]:9644", "[::1]"] {
            assert!(is_ours(ours, "127.0.0.1") && is_ours(ours, "localhost"), "{ours}");
        }
        for other in ["", "evil.example", "evil.example:9644", "localhost.evil.example"] {
            assert!(!is_ours(other, "127.0.0.1") && !is_ours(other, "::1"), "{other}");
        }
        for everywhere in ["0.0.0.0", "::", "ops.example", ""] {
            assert!(is_ours("broker1:9644", everywhere), "{everywhere}");
        }
    }
}
