//! A connection to one broker. Requests are pipelined, and responses are matched by correlation id.
//!
//! ```no_run
//! # use ottla_client::{Client, ClientError};
//! use ottla_client::messages::ApiKey;
//!
//! # async fn example(client: &Client) -> Result<(), ClientError> {
//! // Query one specific broker.
//! let broker = client.connection_to("broker-2:9092").await?;
//! println!("broker 2 supports Produce up to version {}", broker.version(ApiKey::Produce)?);
//! # Ok(())
//! # }
//! ```

mod authentication;
mod line;
mod silence;

use std::{
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use ottla_base::{
    collect::CollectTree,
    env::{Env, Network, until},
    types::Mono,
};
use ottla_net::{
    header::{RequestHeader, is_flexible},
    messages::{
        ApiKey,
        generated::api_versions::{ApiVersionsRequest, ApiVersionsResponse},
    },
    wire::{Message, Str, Writer},
};
use tokio::sync::oneshot;

use self::line::Line;
use crate::{
    ClientConfig, ClientError, Security, TokioEnv,
    api::{Encode, Request, Response, UpTo, decode},
    outlined::outlined,
    soon::Soon,
};

/// A connection to a broker.
///
/// The connection stays open until either side closes it, or until it has been dropped and all pending responses have
/// arrived.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, connection::Connection};
/// use ottla_client::messages::{ApiKey, generated::metadata::{MetadataRequest, MetadataResponse}};
/// # async fn probe(client: &Client) -> Result<(), ClientError> {
/// // Ask broker 2 for its view of the cluster. `Client::call` could pick any broker.
/// let broker = client.connection_to("broker-2:9092").await?;
/// let response: MetadataResponse = broker.call(ApiKey::Metadata, &MetadataRequest::default()).await?;
/// println!("broker 2 knows {} others", response.brokers.len().saturating_sub(1));
/// # Ok(())
/// # }
/// ```
pub struct Connection<E: Env = TokioEnv>(Arc<Line<E>>);

/// A connection that is closed unless somebody takes it: its caller may be dropped, and the broker may not answer.
pub(crate) struct Untaken<E: Env>(Option<Arc<Connection<E>>>);

impl<E: Env> Untaken<E> {
    pub(crate) fn new(connection: Arc<Connection<E>>) -> Untaken<E> {
        Untaken(Some(connection))
    }

    pub(crate) fn connection(&self) -> &Connection<E> {
        self.0.as_ref().expect("it is not taken yet")
    }

    pub(crate) fn take(mut self) -> Arc<Connection<E>> {
        self.0.take().expect("it is taken once")
    }
}

impl<E: Env> Drop for Untaken<E> {
    fn drop(&mut self) {
        self.0.iter().for_each(|connection| connection.close());
    }
}

/// A connection that a task opens, whoever waits for it.
pub(crate) type OpeningSoon<E> = Soon<Untaken<E>>;

impl<E: Env> Connection<E> {
    /// Connects to a plaintext listener and fetches the API versions that it supports.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, connection::Connection};
    /// # async fn probe(client: &Client) {
    /// // A health check: does this broker accept connections?
    /// match Connection::open(client.env(), "broker-2:9092", client.config()).await {
    ///     Ok(broker) => broker.close(),
    ///     Err(why) => println!("broker 2 is unreachable: {why}"),
    /// }
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker is unreachable or does not respond within the request timeout.
    pub async fn open(
        env: &E,
        address: &str,
        config: &ClientConfig,
    ) -> Result<Arc<Connection<E>>, ClientError> {
        Connection::open_secured(env, address, config, &Security::default()).await
    }

    /// The same as [`open`](Self::open), with TLS and SASL as `security` has them.
    ///
    /// # Errors
    /// The broker is unreachable, does not respond within the request timeout, or refuses the client.
    pub async fn open_secured(
        env: &E,
        address: &str,
        config: &ClientConfig,
        security: &Security,
    ) -> Result<Arc<Connection<E>>, ClientError> {
        outlined(async move {
            let refused = |e: io::Error| ClientError::Connect(format!("{address}: {e}"));
            let connect = Box::pin(async {
                security.encrypt(env, env.network().connect(address).await.map_err(refused)?, address).await
            });
            let connected = until(env.sleep(config.request_timeout), connect).await;
            let stream = Arc::new(connected.ok_or_else(|| refused(io::ErrorKind::TimedOut.into()))??);
            let for_login = security.login.as_ref().map(|_| stream.clone());
            let connection = Arc::new(Connection(Line::start(env, address, config, security, stream)));
            let opened = Untaken::new(connection.clone());
            connection.negotiate().await.map_err(|e| connection.0.state().refusal.take().unwrap_or(e))?;
            if let Some(stream) = for_login {
                until(env.sleep(config.request_timeout), Box::pin(connection.0.authenticate(&stream)))
                    .await
                    .ok_or(ClientError::Timeout)??;
            }
            Ok(opened.take())
        })
        .await
    }

    /// Returns at the first time from `end` on at which no byte has moved for a second. Bytes that the network has not taken by
    /// then would pile up, so the connection is closed if there are some.
    pub(crate) async fn rest_after(&self, end: Mono) {
        let mut due = end.max(self.0.env.now() + Duration::from_millis(1));
        while self.0.env.now() < due {
            self.0.env.sleep_until(due).await;
            due = Mono(self.0.arrived_at.load(Ordering::Relaxed)).max(self.0.state().taken_at)
                + Duration::from_secs(1);
        }
        let is_stuck = {
            let state = self.0.state();
            state.taken < state.given
        };
        if is_stuck {
            self.close();
        }
    }

    /// The broker's address.
    pub(crate) fn address(&self) -> &str {
        &self.0.address
    }

    /// Whether the broker has responded to more than the request for its versions.
    pub(crate) fn has_served(&self) -> bool {
        1 < self.0.state().responses
    }

    /// When the broker's silence began: at the last bytes, or at the end of the throttle time that it has announced.
    pub(crate) fn heard_at(&self) -> Mono {
        Mono(self.0.arrived_at.load(Ordering::Relaxed)).max(self.0.state().throttled_until)
    }

    /// Takes the throttle time of a response. Request timeouts do not count it.
    pub(crate) fn throttled(&self, ms: i32) {
        if let Ok(ms @ 1..) = u64::try_from(ms) {
            self.0.state().throttled_until = self.0.env.now() + Duration::from_millis(ms);
        }
    }

    async fn negotiate(&self) -> Result<(), ClientError> {
        let request = ApiVersionsRequest {
            client_software_name: Str::from_static("ottla"),
            client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        };
        let mut response: ApiVersionsResponse = self.call_version(ApiKey::ApiVersions, 3, &request).await?;
        if response.error_code != 0 {
            response = self.call_version(ApiKey::ApiVersions, 0, &request).await?;
        }
        crate::check(response.error_code, None)?;
        let rows = response.api_keys.iter().map(|k| (k.api_key, (k.min_version, k.max_version)));
        *self.0.versions.lock().expect(crate::NO_PANIC) = rows.collect_tree();
        let features = response.finalized_features.iter().map(|f| (f.name.to_string(), f.max_version_level));
        *self.0.features.lock().expect(crate::NO_PANIC) = features.collect_tree();
        Ok(())
    }

    /// Returns whether either side has closed the connection.
    ///
    /// ```no_run
    /// # use std::sync::Arc;
    /// # use ottla_client::{Client, ClientError, TokioEnv, connection::Connection};
    /// # async fn keep(client: &Client, broker: &mut Arc<Connection<TokioEnv>>) -> Result<(), ClientError> {
    /// // Reconnect after a broker restart.
    /// if broker.is_closed() {
    ///     *broker = client.connection_to("broker-2:9092").await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn is_closed(&self) -> bool {
        self.0.state().is_closed
    }

    /// Waits until either side has closed the connection.
    pub async fn closed(&self) {
        loop {
            // Closing notifies everyone who waits for a write.
            let changed = self.0.sent.notified();
            if self.is_closed() {
                return;
            }
            changed.await;
        }
    }

    /// Whether the broker has owed an answer for so long.
    pub(crate) fn is_silent(&self, time: Duration) -> bool {
        let state = self.0.state();
        !state.waiting.is_empty() && time <= self.0.env.now().since(state.owes_since)
    }

    /// Closes the connection. Pending requests fail.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, connection::Connection};
    /// # async fn probe(client: &Client) -> Result<(), ClientError> {
    /// let broker = client.connection_to("broker-2:9092").await?;
    /// println!("broker 2 is reachable");
    /// // This also affects other tasks that share the connection.
    /// broker.close();
    /// # Ok(())
    /// # }
    /// ```
    pub fn close(&self) {
        self.0.close();
    }

    /// Closes the connection once everything was sent that was posted before.
    pub(crate) fn finish(&self) {
        self.0.finish();
    }

    /// Returns the highest version of an API that both the client and the broker support.
    ///
    /// ```no_run
    /// # use ottla_client::{TokioEnv, connection::Connection};
    /// use ottla_client::messages::ApiKey;
    /// # fn choose(broker: &Connection<TokioEnv>) {
    /// // Use the new group protocol if the broker supports it.
    /// let protocol = if broker.version(ApiKey::ConsumerGroupHeartbeat).is_ok() { "consumer" } else { "classic" };
    /// println!("group.protocol={protocol}");
    /// # }
    /// ```
    ///
    /// # Errors
    /// The client and the broker have no version in common.
    pub fn version(&self, key: ApiKey) -> Result<i16, ClientError> {
        self.0.version(key)
    }

    /// The level of a feature of the cluster; 0 if it has none.
    pub(crate) fn feature(&self, name: &str) -> i16 {
        self.0.features.lock().expect(crate::NO_PANIC).get(name).copied().unwrap_or(0)
    }

    /// Sends a request at the highest common version and waits for the response.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, TokioEnv, connection::Connection};
    /// use ottla_client::messages::{ApiKey, generated::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResponse}};
    /// # async fn watch(broker: &Connection<TokioEnv>) -> Result<(), ClientError> {
    /// // Each broker reports only its own log directories.
    /// let request = DescribeLogDirsRequest::default();
    /// let response: DescribeLogDirsResponse = broker.call(ApiKey::DescribeLogDirs, &request).await?;
    /// for disk in &response.results {
    ///     println!("{} has {} bytes left", disk.log_dir, disk.usable_bytes);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// There is no common version, or no response arrives.
    pub async fn call<Q: Message, A: Message>(&self, key: ApiKey, request: &Q) -> Result<A, ClientError> {
        self.call_within(key, self.version(key)?, request, self.0.config.request_timeout).await
    }

    /// Sends a request at the given version and waits for the response.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, TokioEnv, connection::Connection};
    /// use ottla_client::messages::{ApiKey, generated::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse}};
    /// # async fn find(broker: &Connection<TokioEnv>) -> Result<(), ClientError> {
    /// // Versions above 3 look up several groups at once and use different fields.
    /// let request = FindCoordinatorRequest { key: "billing".into(), ..Default::default() };
    /// let found: FindCoordinatorResponse = broker.call_version(ApiKey::FindCoordinator, 3, &request).await?;
    /// println!("billing is coordinated by {}:{}", found.host, found.port);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// No response arrives.
    pub async fn call_version<Q: Message, A: Message>(
        &self,
        key: ApiKey,
        version: i16,
        request: &Q,
    ) -> Result<A, ClientError> {
        self.call_within(key, version, request, self.0.config.request_timeout).await
    }

    /// Sends a request and waits up to `within` for the response, counted from when the request has been written.
    ///
    /// A timeout closes the connection, because responses arrive in order and later ones would be blocked too.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{ClientError, TokioEnv, connection::Connection};
    /// use ottla_client::messages::{ApiKey, generated::metadata::{MetadataRequest, MetadataResponse}};
    /// # async fn probe(broker: &Connection<TokioEnv>) -> Result<(), ClientError> {
    /// // Fail if the broker takes more than two seconds.
    /// let (version, request) = (broker.version(ApiKey::Metadata)?, MetadataRequest::default());
    /// let within = Duration::from_secs(2);
    /// let response: MetadataResponse = broker.call_within(ApiKey::Metadata, version, &request, within).await?;
    /// println!("{} brokers are up", response.brokers.len());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// No response arrives in time.
    pub async fn call_within<Q: Message, A: Message>(
        &self,
        key: ApiKey,
        version: i16,
        request: &Q,
        within: Duration,
    ) -> Result<A, ClientError> {
        let waiting = self.send(key, version, request)?;
        decode(key, version, self.response_within(waiting, within).await?)
    }

    /// The same at the highest version that `api` allows and both sides know.
    pub(crate) async fn exchange(
        &self,
        api: UpTo,
        request: Request<'_>,
        within: Duration,
    ) -> Result<Response, ClientError> {
        let (key, version) = (api.0, self.version(api.0)?.min(api.1));
        let frame = self.response_within(self.send(key, version, request)?, within).await?;
        Ok(Response { key, version, frame })
    }

    /// Waits for the response to the request that was posted last.
    async fn response_within(
        &self,
        mut waiting: oneshot::Receiver<Bytes>,
        within: Duration,
    ) -> Result<Bytes, ClientError> {
        let (given, mut since, mut is_sent) = (self.0.state().given, self.0.env.now(), false);
        loop {
            if !is_sent {
                let state = self.0.state();
                (since, is_sent) = (since.max(state.taken_at), given <= state.taken);
            }
            let due = since.max(self.0.state().throttled_until) + within;
            if due <= self.0.env.now() {
                // The answers behind it would be late too.
                self.close();
                return Err(ClientError::Timeout);
            }
            if let Some(answer) = self.wait(due, &mut waiting).await {
                return answer.map_err(|_| ClientError::Disconnected);
            }
        }
    }

    /// Sends a request with both an overall timeout (`within`) and an idle timeout (`silence`).
    ///
    /// The idle timeout restarts with every byte received, which distinguishes a slow link from a dead one. Either
    /// timeout closes the connection.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{ClientError, TokioEnv, connection::Connection};
    /// use ottla_client::messages::{ApiKey, generated::metadata::{MetadataRequest, MetadataResponse}};
    /// # async fn list(broker: &Connection<TokioEnv>) -> Result<(), ClientError> {
    /// // On a slow link, allow five minutes in total but only ten seconds without data.
    /// let api = (ApiKey::Metadata, broker.version(ApiKey::Metadata)?);
    /// let (silence, within) = (Duration::from_secs(10), Duration::from_secs(300));
    /// let request = MetadataRequest { topics: None, ..Default::default() };
    /// let response: MetadataResponse = broker.call_while_heard(api, &request, silence, within).await?;
    /// println!("{} topics", response.topics.len());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Either timeout expires, or the connection closes.
    pub async fn call_while_heard<Q: Message, A: Message>(
        &self,
        (key, version): (ApiKey, i16),
        request: &Q,
        silence: Duration,
        within: Duration,
    ) -> Result<A, ClientError> {
        let waiting = self.send(key, version, request)?;
        decode(key, version, self.response_while_heard(waiting, silence, within).await?)
    }

    async fn response_while_heard(
        &self,
        mut waiting: oneshot::Receiver<Bytes>,
        silence: Duration,
        within: Duration,
    ) -> Result<Bytes, ClientError> {
        let asked_at = self.0.env.now();
        loop {
            let due = (self.heard_at().max(asked_at) + silence).min(asked_at + within);
            if due <= self.0.env.now() {
                self.close();
                return Err(ClientError::Timeout);
            }
            if let Some(answer) = self.wait(due, &mut waiting).await {
                return answer.map_err(|_| ClientError::Disconnected);
            }
        }
    }

    /// Queues a request without waiting. If a response is expected, returns a receiver for its raw frame.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, Env, TokioEnv, connection::Connection};
    /// use ottla_client::messages::{ApiKey, generated::metadata::MetadataRequest};
    /// # async fn measure(env: &TokioEnv, broker: &Connection<TokioEnv>) -> Result<(), ClientError> {
    /// // Measure the round trip without decoding the response.
    /// let (version, began) = (broker.version(ApiKey::Metadata)?, env.now());
    /// if let Some(answer) = broker.post(ApiKey::Metadata, version, &MetadataRequest::default(), true)? {
    ///     answer.await.map_err(|_| ClientError::Disconnected)?;
    ///     println!("the broker took {:?}", env.now().since(began));
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The connection is closed.
    pub fn post<Q: Message>(
        &self,
        key: ApiKey,
        version: i16,
        request: &Q,
        answered: bool,
    ) -> Result<Option<oneshot::Receiver<Bytes>>, ClientError> {
        self.enqueue(key, version, request, answered)
    }

    /// Posts a request that gets a response.
    pub(crate) fn send(
        &self,
        key: ApiKey,
        version: i16,
        request: &dyn Encode,
    ) -> Result<oneshot::Receiver<Bytes>, ClientError> {
        Ok(self.enqueue(key, version, request, true)?.expect("a response is expected"))
    }

    fn enqueue(
        &self,
        key: ApiKey,
        version: i16,
        request: &dyn Encode,
        answered: bool,
    ) -> Result<Option<oneshot::Receiver<Bytes>>, ClientError> {
        let mut state = self.0.state();
        let correlation_id = state.next_id()?;
        let length = encode(&mut state.out, key, version, correlation_id, &self.0.config.client_id, request)?;
        if state.waiting.is_empty() && (answered || state.taken == state.given) {
            state.owes_since = self.0.env.now();
        }
        state.given += length as u64 + 4;
        let waiting = answered.then(|| {
            let (sender, receiver) = oneshot::channel();
            state.waiting.insert(correlation_id, sender);
            receiver
        });
        drop(state);
        self.0.wake.notify_one();
        Ok(waiting)
    }

    /// Waits until all previously posted requests have been written to the socket. Use this for requests that get no
    /// response.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, TokioEnv, connection::Connection};
    /// use ottla_client::messages::{ApiKey, generated::produce::ProduceRequest};
    /// # async fn send(broker: &Connection<TokioEnv>, readings: &ProduceRequest) -> Result<(), ClientError> {
    /// // With acks=0, the write is the only event to wait for.
    /// broker.post(ApiKey::Produce, broker.version(ApiKey::Produce)?, readings, false)?;
    /// broker.written().await?;
    /// println!("the radio may be switched off");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The connection closed before the requests were written.
    pub async fn written(&self) -> Result<(), ClientError> {
        let given = self.0.state().given;
        loop {
            let mut sent = std::pin::pin!(self.0.sent.notified());
            sent.as_mut().enable();
            let (taken, is_closed) = {
                let state = self.0.state();
                (state.taken, state.is_closed)
            };
            match (given <= taken, is_closed) {
                (true, _) => return Ok(()),
                (false, true) => return Err(ClientError::Disconnected),
                (false, false) => sent.await,
            }
        }
    }
}

impl<E: Env> Drop for Connection<E> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.is_left = true;
        let owes_nothing = state.waiting.is_empty();
        drop(state);
        if owes_nothing {
            self.0.finish();
        }
    }
}

/// Appends the frame of a request, and returns its length.
fn encode(
    out: &mut BytesMut,
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    client_id: &str,
    request: &dyn Encode,
) -> Result<i32, ClientError> {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    let header = RequestHeader {
        api_key: key as i16,
        api_version: version,
        correlation_id,
        client_id: Some(Str::from(client_id)),
    };
    let flexible = is_flexible(key, version);
    let mut w = Writer::new(out, false);
    let encoded = w.checked(|w| {
        header.encode(w, flexible);
        request.write_to(w, version);
    });
    if let Err(length) = encoded {
        out.truncate(start);
        let limit = ottla_base::limits::STRING_LENGTH_MAX_BYTES;
        return Err(ClientError::Misuse(format!(
            "a name or value of {length} bytes exceeds the protocol's limit of {limit} bytes"
        )));
    }
    let length = (out.len() - start - 4) as i32;
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    Ok(length)
}
