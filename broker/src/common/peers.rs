//! Connections to other nodes: one for each purpose, so that a fetch that waits holds up nobody else.
//!
//! Requests that find no connection at once wait for the one that the first of them opens. A second connection would end
//! the first, and the end of a connection on which a heartbeat came has its broker fenced.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI32, Ordering},
    },
    time::Duration,
};

use ottla_client::{ClientConfig, ClientError, Security, connection::Connection};
use ottla_core::env::{Env, until};
use ottla_net::{messages::ApiKey, wire::Message};
use parking_lot::Mutex;

/// The purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConnectionPurpose {
    /// Votes, and who leads.
    Election,
    /// Fetches of the metadata log.
    Metadata,
    /// Heartbeats and what brokers ask the controller.
    Broker,
    /// Requests that a broker forwards to the controller for clients.
    Forward,
    /// Questions of leaders to the coordinators of transactions.
    Transactions,
    /// Markers, whose answers wait until they are committed.
    Markers,
    /// Questions of coordinators whether they still lead.
    Witness,
    /// Requests of links: changes to their topics, and the progress of other brokers.
    Links,
    /// Questions for metrics.
    Metrics,
    /// Reads of the schema registry's topic.
    Schemas,
    /// Calls to share coordinators, on one of several connections.
    ShareState(u8),
    /// Questions of share groups' coordinators for the ends of partitions.
    LogEnds,
    /// Dead letters, whose responses wait until they are committed.
    DeadLetters,
    /// Questions for the metrics of queues, which may wait for a load.
    Queues,
    /// The steps of a restore point.
    Backup,
    /// Reports to the controller, and pings of brokers.
    Health,
}

/// The connection to one address for one purpose.
struct Line<E: Env> {
    latest: Mutex<Option<Arc<Connection<E>>>>,
    /// Held while a connection is being opened.
    opening: tokio::sync::Mutex<()>,
    /// How long the last request took until its answer, in milliseconds; -1 before the first.
    round_trip_ms: AtomicI32,
}

impl<E: Env> Line<E> {
    fn new() -> Line<E> {
        let (latest, opening) = (Mutex::default(), tokio::sync::Mutex::default());
        Line { latest, opening, round_trip_ms: (-1).into() }
    }

    /// The connection, if it was made and neither side has closed it.
    fn alive(&self) -> Option<Arc<Connection<E>>> {
        self.latest.lock().clone().filter(|connection| !connection.is_closed())
    }
}

/// By address and purpose.
type Lines<E> = BTreeMap<(String, ConnectionPurpose), Arc<Line<E>>>;

/// The connections of one node.
pub(crate) struct Peers<E: Env> {
    env: E,
    pub(crate) security: Security,
    lines: Mutex<Lines<E>>,
    /// Addresses to which the last connection could not be made, and why.
    failed: Mutex<BTreeMap<String, String>>,
    /// Set once this node sends no more requests to others.
    is_closed: AtomicBool,
}

/// The names by which nodes call themselves as clients of others.
pub(crate) const NODE_CLIENTS: [&str; 2] = ["ottla-node", "ottla-replica"];

/// How a node behaves as a client of others.
pub(crate) fn peer_config(name: &str, within: Duration) -> ClientConfig {
    ClientConfig { client_id: name.to_owned(), request_timeout: within, ..ClientConfig::new("") }
}

impl<E: Env> Peers<E> {
    pub(crate) fn new(env: E, security: Security) -> Peers<E> {
        Peers { env, security, lines: Mutex::default(), failed: Mutex::default(), is_closed: false.into() }
    }

    fn line(&self, address: &str, purpose: ConnectionPurpose) -> Arc<Line<E>> {
        let mut lines = self.lines.lock();
        lines.entry((address.to_owned(), purpose)).or_insert_with(|| Arc::new(Line::new())).clone()
    }

    /// Returns the connection of a line, and opens one if there is none that lives.
    async fn connection(
        &self,
        line: &Line<E>,
        address: &str,
        within: Duration,
    ) -> Result<Arc<Connection<E>>, ClientError> {
        if let Some(known) = line.alive() {
            return Ok(known);
        }
        let turn = until(self.env.sleep(within), line.opening.lock()).await;
        let _turn = turn.ok_or(ClientError::Timeout)?;
        if let Some(opened) = line.alive() {
            return Ok(opened);
        }
        let opened = Connection::open_secured(
            &self.env,
            address,
            &peer_config(NODE_CLIENTS[0], within),
            &self.security,
        )
        .await;
        let mut failed = self.failed.lock();
        match &opened {
            Err(ClientError::Connect(why)) => drop(failed.insert(address.to_owned(), why.clone())),
            Err(e) if !e.is_retriable() => {
                if failed.insert(address.to_owned(), e.to_string()) != Some(e.to_string()) {
                    tracing::warn!("this node cannot authenticate with another: {e}");
                }
            }
            _ => drop(failed.remove(address)),
        }
        drop(failed);
        let opened = opened?;
        *line.latest.lock() = Some(opened.clone());
        // After it can be found: either `close` closes it, or it is closed here.
        if self.is_closed.load(Ordering::SeqCst) {
            opened.close();
            return Err(ClientError::Disconnected);
        }
        Ok(opened)
    }

    /// Asks an address in the latest version that both sides know.
    ///
    /// # Errors
    /// The node cannot be reached, or does not answer in time.
    pub(crate) async fn ask<Q: Message, A: Message>(
        &self,
        address: &str,
        purpose: ConnectionPurpose,
        key: ApiKey,
        request: &Q,
        within: Duration,
    ) -> Result<A, ClientError> {
        let line = self.line(address, purpose);
        let connection = self.connection(&line, address, within).await?;
        let version = connection.version(key)?;
        let began = self.env.now();
        let answer = connection.call_within(key, version, request, within).await?;
        let took_ms = self.env.now().since(began).as_millis();
        line.round_trip_ms.store(took_ms.try_into().unwrap_or(i32::MAX), Ordering::Relaxed);
        Ok(answer)
    }

    /// Whether the node at an address serves an API.
    pub(crate) async fn serves(
        &self,
        address: &str,
        purpose: ConnectionPurpose,
        key: ApiKey,
        within: Duration,
    ) -> Result<(), ClientError> {
        self.connection(&self.line(address, purpose), address, within).await?.version(key).map(drop)
    }

    /// How long the last request took until its answer, in milliseconds; -1 before the first.
    pub(crate) fn round_trip_ms(&self, address: &str, purpose: ConnectionPurpose) -> i32 {
        self.line(address, purpose).round_trip_ms.load(Ordering::Relaxed)
    }

    /// The last connection that was opened, which may have ended since.
    pub(crate) fn latest(&self, address: &str, purpose: ConnectionPurpose) -> Option<Arc<Connection<E>>> {
        self.line(address, purpose).latest.lock().clone()
    }

    /// Why the last connection to an address could not be made, with the address.
    pub(crate) fn why_failed(&self, address: &str) -> Option<String> {
        self.failed.lock().get(address).cloned()
    }

    /// Whether a listener for clients answers at an address.
    pub(crate) fn serves_clients(&self, address: &str) -> bool {
        let line = self.line(address, ConnectionPurpose::Metadata);
        let latest = line.latest.lock().clone();
        latest.is_some_and(|connection| connection.version(ApiKey::Produce).is_ok())
    }

    /// Closes all of them, for good.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        for line in std::mem::take(&mut *self.lines.lock()).values() {
            line.latest.lock().iter().for_each(|connection| connection.close());
        }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods)]
mod tests {
    use std::{
        io::{Read, Write},
        net::{TcpListener, TcpStream},
        thread,
    };

    use bytes::BytesMut;
    use ottla_net::{
        env::TokioEnv,
        header::{encode_response_header, peek},
        messages::generated::{
            api_versions::{ApiVersionsResponse, response::ApiVersion},
            describe_cluster::{DescribeClusterRequest, DescribeClusterResponse},
        },
        wire::Writer,
    };
    use tokio::sync::oneshot;

    use super::*;

    /// Answers ApiVersions and DescribeCluster until the peer ends the connection.
    fn serve(mut stream: TcpStream) {
        let mut length = [0; 4];
        while stream.read_exact(&mut length).is_ok() {
            let mut frame = vec![0; u32::from_be_bytes(length) as usize];
            stream.read_exact(&mut frame).expect("a frame is whole");
            let (key, version, correlation_id) = peek(&frame).expect("it has a header");
            let mut body = BytesMut::new();
            let mut w = Writer::new(&mut body, false);
            if key == ApiKey::ApiVersions as i16 {
                encode_response_header(&mut w, ApiKey::ApiVersions, version, correlation_id);
                let api_key = ApiKey::DescribeCluster as i16;
                let served = ApiVersion { api_key, min_version: 0, max_version: 2 };
                ApiVersionsResponse { api_keys: vec![served], ..Default::default() }.encode(&mut w, version);
            } else {
                encode_response_header(&mut w, ApiKey::DescribeCluster, version, correlation_id);
                DescribeClusterResponse::default().encode(&mut w, version);
            }
            stream.write_all(&(body.len() as u32).to_be_bytes()).expect("the peer waits");
            stream.write_all(&body).expect("the peer waits");
        }
    }

    #[test]
    fn requests_that_find_no_connection_open_one() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let address = listener.local_addr().expect("it is bound").to_string();
        let server = thread::spawn(move || {
            // Of more connections the second would not be answered before the first has ended.
            serve(listener.accept().expect("a peer connects").0);
            listener.set_nonblocking(true).expect("it is a socket");
            listener.accept().is_ok()
        });
        TokioEnv::run(1, async |env| {
            let peers = Arc::new(Peers::new(env.clone(), Security::default()));
            let ask = |_| {
                let (sender, answered) = oneshot::channel();
                let (peers, address) = (peers.clone(), address.clone());
                env.spawn("ask", async move {
                    let request = DescribeClusterRequest::default();
                    let within = Duration::from_secs(30);
                    let answer: Result<DescribeClusterResponse, _> = peers
                        .ask(&address, ConnectionPurpose::Broker, ApiKey::DescribeCluster, &request, within)
                        .await;
                    sender.send(answer.is_ok()).expect("the test waits");
                });
                answered
            };
            for answered in (0..8).map(ask).collect::<Vec<_>>() {
                assert_eq!(answered.await, Ok(true));
            }
            peers.close();
        });
        assert!(!server.join().expect("it serves"), "the connection was replaced");
    }
}
