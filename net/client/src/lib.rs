//! A Kafka client in Rust, without librdkafka or any other C: producer, consumer, groups and administration, for Ottla and Apache
//! Kafka. Programs that compress much with zstd gain by the feature `libzstd`, which builds the reference library in C.
//!
//! A program that runs on tokio needs this crate alone:
//!
#![doc = concat!("```no_run\n", include_str!("../examples/greetings.rs"), "```\n")]
//!
//! | to | use |
//! |---|---|
//! | send records | [`producer::Producer`] |
//! | read partitions that the program chooses | [`consumer::Consumer`] |
//! | share topics with other processes | [`group::GroupConsumer`] |
//! | let records count together or not at all | [`transaction::TransactionalProducer`] |
//! | create topics, look at groups and the cluster | the methods of [`Client`] |
//!
//! `net/client/examples` has a program for each use of a log, and a service that ends well. All types take the environment as a
//! parameter, which is tokio's unless somebody says otherwise: the same program runs in Ottla's simulator.

mod address;
pub mod admin;
pub mod assignor;
pub mod backoff;
pub mod cluster_admin;
pub mod connection;
pub mod consumer;
mod coordinator;
pub mod group;
pub mod group_admin;
mod login;
mod metadata;
pub mod partitioner;
pub mod producer;
mod soon;
mod sticky;
pub mod transaction;
pub mod transaction_admin;

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

pub use bytes::Bytes;
use futures_util::future::select_all;
pub use futures_util::stream::{Stream, StreamExt, TryStreamExt};
use ottla_core::env::until;
use ottla_core::types::Mono;
pub use ottla_core::{env::Env, errors::ErrorCode, record::Codec, types::Uuid};
/// The requests and answers of Kafka's protocol, for [`connection::Connection`] and [`Client::call`].
pub use ottla_net::messages;
pub use ottla_net::{env::TokioEnv, wire::Str};
use ottla_net::{
    messages::{
        ApiKey,
        generated::metadata::{MetadataRequest, MetadataResponse},
    },
    wire::Message,
};

pub use metadata::TopicInfo;

use backoff::Backoff;
use connection::{Connection, OpeningSoon, Untaken};
use metadata::{Cluster, about};
use soon::Left;
use tokio::sync::oneshot;

/// Why a call failed.
///
/// ```
/// # use ottla_client::{ClientError, ErrorCode};
/// // A shop answers a customer whose order was not confirmed.
/// let answer = |why: &ClientError| match why {
///     ClientError::Broker(ErrorCode::MessageTooLarge, _) => "the order has too many lines",
///     ClientError::Connect(_) => "the shop is closed for a moment",
///     // The order may be stored: a customer who sends it again may pay twice.
///     ClientError::Disconnected | ClientError::Timeout => "look at your orders before you try again",
///     _ => "please call us",
/// };
/// assert_eq!(answer(&ClientError::Timeout), "look at your orders before you try again");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientError {
    /// No broker could be reached.
    Connect(String),
    /// The connection ended before the answer came: the request may or may not have been served.
    Disconnected,
    /// No answer came in time: the request may or may not have been served.
    Timeout,
    /// The broker answered with an error.
    Broker(ErrorCode, String),
    /// The broker answered with bytes that are no answer.
    Decode,
    /// The broker does not serve what is asked.
    Unsupported(ApiKey),
    /// The program asks for what cannot be: the sentence names it.
    Misuse(String),
}

impl ClientError {
    /// Whether the same call may succeed later.
    ///
    /// ```
    /// # use ottla_client::{ClientError, ErrorCode};
    /// // A nightly job tells its scheduler whether to start it again: 75 stands for a failure that may pass.
    /// let exit_code = |why: &ClientError| if why.is_retriable() { 75 } else { 1 };
    /// assert_eq!(exit_code(&ClientError::Connect("broker-1:9092: connection refused".into())), 75);
    /// assert_eq!(exit_code(&ClientError::Broker(ErrorCode::TopicAlreadyExists, "orders".into())), 1);
    /// ```
    pub fn is_retriable(&self) -> bool {
        match self {
            ClientError::Connect(_) | ClientError::Disconnected | ClientError::Timeout => true,
            ClientError::Broker(code, _) => code.is_retriable(),
            ClientError::Decode | ClientError::Unsupported(_) | ClientError::Misuse(_) => false,
        }
    }
}

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClientError::Connect(why) => write!(f, "no broker can be reached: {why}"),
            ClientError::Disconnected => write!(f, "the connection ended before the answer came"),
            ClientError::Timeout => write!(f, "no answer came in time"),
            ClientError::Broker(code, message) if message.is_empty() => match in_words(*code) {
                Some(words) => write!(f, "{words} [{code}]"),
                None => write!(f, "{code}"),
            },
            ClientError::Broker(code, message) => write!(f, "{message} [{code}]"),
            ClientError::Decode => write!(f, "the broker's answer cannot be decoded"),
            ClientError::Unsupported(api) => write!(f, "the broker does not serve {}", api.spec().name),
            ClientError::Misuse(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for ClientError {}

/// The meaning of a code in words, where its name does not tell.
fn in_words(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::KafkaStorageError => "the broker's disk is full or fails: its log tells more",
        ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend => {
            "fewer replicas are in sync than min.insync.replicas asks for: start the brokers that are missing"
        }
        ErrorCode::MessageTooLarge => "the batch is larger than the topic's max.message.bytes",
        ErrorCode::InvalidTransactionTimeout => {
            "the time-out is above the brokers' transaction.max.timeout.ms"
        }
        ErrorCode::NonEmptyGroup => "the group has members: stop its consumers first",
        ErrorCode::GroupIdNotFound => "there is no such group",
        ErrorCode::CoordinatorLoadInProgress => {
            "the group's coordinator is still reading its log, or too few replicas of that are in sync: try again soon"
        }
        ErrorCode::CoordinatorNotAvailable => "the group has no coordinator now: try again soon",
        _ => return None,
    })
}

/// Fails with the broker's code unless that is none.
///
/// ```
/// # use ottla_client::{ClientError, check};
/// # use ottla_client::messages::generated::metadata::{MetadataResponse, response::MetadataResponseTopic};
/// // A service looks for its topics before it starts. An answer has a code for each of them.
/// let all_there = |described: &MetadataResponse| -> Result<(), ClientError> {
///     described.topics.iter().try_for_each(|topic| check(topic.error_code, topic.name.as_ref()))
/// };
/// # let missing = MetadataResponseTopic { error_code: 3, name: Some("payments".into()), ..Default::default() };
/// # let described = MetadataResponse { topics: vec![missing], ..Default::default() };
/// assert_eq!(all_there(&described).unwrap_err().to_string(), "payments [UNKNOWN_TOPIC_OR_PARTITION (3)]");
/// ```
///
/// # Errors
/// The code and the message.
pub fn check(code: i16, message: Option<&Str>) -> Result<(), ClientError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Broker(code, message.map(Str::to_string).unwrap_or_default())),
    }
}

/// How a client behaves.
///
/// ```
/// # use std::time::Duration;
/// # use ottla_client::{Client, ClientConfig, ClientError};
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), ClientError> {
/// // A customer at the checkout does not wait half a minute for an answer.
/// let config = ClientConfig {
///     client_id: "checkout".into(),
///     request_timeout: Duration::from_secs(5),
///     ..ClientConfig::new("broker-1,broker-2")
/// };
/// let client = Client::with(config)?;
/// assert_eq!(client.config().client_id, "checkout");
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// `host:port` of some brokers.
    pub bootstrap: Vec<String>,
    /// The name that the client gives itself.
    pub client_id: String,
    /// Longest wait for an answer, 30 s by default. A broker that hangs holds up its requests for so long, even where others
    /// lead by then, and no shorter time-out ends them.
    pub request_timeout: Duration,
    /// The first wait between two tries.
    pub retry_backoff: Duration,
    /// The longest.
    pub retry_backoff_max: Duration,
}

impl ClientConfig {
    /// A client of the brokers at `bootstrap`, comma-separated. A port that is missing is 9092.
    ///
    /// ```
    /// # use ottla_client::ClientConfig;
    /// // An operator names two brokers of the cluster, in case one is away when the service starts.
    /// let config = ClientConfig::new("broker-1, broker-2:9093");
    /// assert_eq!(config.bootstrap, ["broker-1:9092", "broker-2:9093"]);
    /// ```
    pub fn new(bootstrap: &str) -> ClientConfig {
        ClientConfig {
            bootstrap: bootstrap
                .split(',')
                .filter(|part| !part.trim().is_empty())
                .map(address::with_port)
                .collect(),
            client_id: "ottla-client".into(),
            request_timeout: Duration::from_secs(30),
            retry_backoff: Duration::from_millis(10),
            retry_backoff_max: Duration::from_secs(1),
        }
    }
}

/// A client of a cluster. Cloning is cheap. Its connections end with the last clone.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, group::GroupConsumer, producer::{Producer, ProducerConfig, ProducerRecord}};
/// # async fn bill() -> Result<(), ClientError> {
/// // One client serves all that a program reads and writes.
/// let client = Client::to("broker-1,broker-2")?;
/// let bills = Producer::create(client.clone(), ProducerConfig::default())?;
/// let mut orders = GroupConsumer::join(client, "billing", &["orders"]);
/// for order in orders.poll().await? {
///     bills.deliver(ProducerRecord::new("bills", order.value.unwrap_or_default())).await?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Client<E: Env = TokioEnv>(Arc<Inner<E>>);

impl<E: Env> fmt::Debug for Client<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("bootstrap", &self.0.config.bootstrap).finish_non_exhaustive()
    }
}

impl Client<TokioEnv> {
    /// A client of the brokers at `bootstrap`, comma-separated, in a program that runs on tokio. It connects when it is first
    /// used.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientError};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// let client = Client::to("broker-1,broker-2")?;
    /// // A wrong address in the settings of a service shows when it starts, and not with the first order.
    /// let refused = Client::to("SSL://broker-1:9093").err();
    /// assert!(matches!(refused, Some(ClientError::Misuse(_))));
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// An address is none, or the program does not run on tokio.
    pub fn to(bootstrap: &str) -> Result<Client, ClientError> {
        Client::with(ClientConfig::new(bootstrap))
    }

    /// The same with a configuration.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientConfig, ClientError};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// let request_timeout = Duration::from_secs(5);
    /// let client = Client::with(ClientConfig { request_timeout, ..ClientConfig::new("broker-1,broker-2") })?;
    /// # assert_eq!(client.config().request_timeout, request_timeout);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// An address is none, or the program does not run on tokio.
    pub fn with(config: ClientConfig) -> Result<Client, ClientError> {
        if config.bootstrap.is_empty() {
            return Err(ClientError::Misuse("no address of a broker is given: host:port".into()));
        }
        if let Some(wrong) = config.bootstrap.iter().find(|given| !address::is_one(given)) {
            return Err(ClientError::Misuse(address::refusal(wrong)));
        }
        let env = TokioEnv::current().ok_or_else(|| {
            ClientError::Misuse("a client needs tokio's runtime: call it below #[tokio::main]".into())
        })?;
        Ok(Client::new(env, config))
    }
}

struct Inner<E: Env> {
    env: E,
    config: ClientConfig,
    cluster: Mutex<Cluster>,
    connections: Mutex<BTreeMap<String, Arc<Connection<E>>>>,
    /// Why the last connection to an address could not be opened, until one to any address is.
    failures: Mutex<BTreeMap<String, ClientError>>,
    /// Those who wait for a connection to an address: one task opens it for all of them.
    waiting: Mutex<BTreeMap<String, Vec<Waiter<E>>>>,
    /// How often something was tried again.
    retries: AtomicU64,
    /// Questions for metadata, and for offsets by topic, partition and timestamp.
    metadata: Left<MetadataRequest, MetadataResponse>,
    offsets: Left<(String, i32, i64), i64>,
}

/// Somebody who waits for a connection.
type Waiter<E> = oneshot::Sender<Result<Arc<Connection<E>>, ClientError>>;

impl<E: Env> Drop for Inner<E> {
    fn drop(&mut self) {
        let connections = std::mem::take(&mut *self.connections.lock().expect(NO_PANIC));
        connections.into_values().for_each(|connection| connection.finish());
    }
}

const NO_PANIC: &str = "no task panics under the lock";
/// How long a broker has for a connection before another one is tried beside it.
const NEXT_AFTER: Duration = Duration::from_secs(2);

/// Tells those who wait for a connection what became of it, unless their client is gone.
async fn tell<E: Env>(client: Weak<Inner<E>>, address: String, opening: OpeningSoon<E>) {
    let opened = opening.await.unwrap_or(Err(ClientError::Disconnected));
    let Some(client) = client.upgrade() else { return };
    let opened = opened.map(Untaken::take);
    match &opened {
        Ok(connection) => {
            client.connections.lock().expect(NO_PANIC).insert(address.clone(), connection.clone());
            client.failures.lock().expect(NO_PANIC).clear();
        }
        Err(e) => drop(client.failures.lock().expect(NO_PANIC).insert(address.clone(), e.clone())),
    }
    let waiting = client.waiting.lock().expect(NO_PANIC).remove(&address);
    for waiter in waiting.into_iter().flatten() {
        // Who was dropped finds the connection later.
        let _ = waiter.send(opened.clone());
    }
}

impl<E: Env> Client<E> {
    /// A client; it connects when it is first used.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientConfig, Env, TokioEnv};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() {
    /// // The billing service runs on tokio, and its tests run in a simulated network.
    /// fn connect<E: Env>(env: E) -> Client<E> {
    ///     Client::new(env, ClientConfig { client_id: "billing".into(), ..ClientConfig::new("broker-1") })
    /// }
    /// let client = connect(TokioEnv::current().expect("the service runs on tokio"));
    /// assert_eq!(client.config().client_id, "billing");
    /// # }
    /// ```
    pub fn new(env: E, config: ClientConfig) -> Client<E> {
        let (cluster, connections, waiting) = (Mutex::default(), Mutex::default(), Mutex::default());
        let (metadata, offsets) = (Left::default(), Left::default());
        let (retries, failures) = (AtomicU64::new(0), Mutex::default());
        Client(Arc::new(Inner {
            env,
            config,
            cluster,
            connections,
            failures,
            waiting,
            retries,
            metadata,
            offsets,
        }))
    }

    /// The environment.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, consumer::{Consumer, Position}};
    /// # async fn draw(client: &Client, consumer: &mut Consumer) -> Result<(), ClientError> {
    /// use ottla_client::Env;
    /// // A chart of the last hour begins with the readings that are an hour old.
    /// let an_hour_ago = client.env().wall().0 - 3_600_000;
    /// consumer.assign("readings", 0, Position::Timestamp(an_hour_ago)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn env(&self) -> &E {
        &self.0.env
    }

    /// How often producers, consumers and other calls of this client have tried something again since it was made. The reason of
    /// each is logged at the level `debug`.
    ///
    /// ```
    /// # use ottla_client::Client;
    /// fn report(client: &Client) {
    ///     println!("ottla_client_retries_total {}", client.retries());
    /// }
    /// ```
    pub fn retries(&self) -> u64 {
        self.0.retries.load(Ordering::Relaxed)
    }

    /// Counts a failure that is tried again.
    pub(crate) fn note_retry(&self, why: &ClientError) {
        self.0.retries.fetch_add(1, Ordering::Relaxed);
        tracing::debug!("tried again: {why}");
    }

    /// The configuration.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientError};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// # let client = Client::to("broker-1,broker-2")?;
    /// // The first line of a service's log names the cluster that it writes to.
    /// let line = format!("orders go to {}", client.config().bootstrap.join(" or "));
    /// assert_eq!(line, "orders go to broker-1:9092 or broker-2:9092");
    /// # Ok(())
    /// # }
    /// ```
    pub fn config(&self) -> &ClientConfig {
        &self.0.config
    }

    fn cluster(&self) -> MutexGuard<'_, Cluster> {
        self.0.cluster.lock().expect(NO_PANIC)
    }

    /// The connection to an address, made if there is none that lives. All who ask meanwhile share the outcome of one try, which
    /// goes on if they are dropped.
    async fn connect(&self, address: &str) -> Result<Arc<Connection<E>>, ClientError> {
        let known = self.0.connections.lock().expect(NO_PANIC).get(address).cloned();
        if let Some(connection) = known.filter(|connection| !connection.is_closed()) {
            return Ok(connection);
        }
        let (waiter, connected) = oneshot::channel();
        let is_first = {
            let mut waiting = self.0.waiting.lock().expect(NO_PANIC);
            let waiters = waiting.entry(address.to_owned()).or_default();
            waiters.push(waiter);
            waiters.len() == 1
        };
        if is_first {
            let opening = Connection::open_soon(&self.0.env, address.to_owned(), &self.0.config);
            self.0.env.spawn("client-connected", tell(Arc::downgrade(&self.0), address.to_owned(), opening));
        }
        connected.await.unwrap_or(Err(ClientError::Disconnected))
    }

    /// Lets go of the connection to an address if that was closed; says whether there was such a one.
    fn takes_closed(&self, address: &str) -> bool {
        let mut connections = self.0.connections.lock().expect(NO_PANIC);
        let is_closed = connections.get(address).is_some_and(|connection| connection.is_closed());
        is_closed && connections.remove(address).is_some()
    }

    /// A connection to any broker that can be reached.
    async fn any(&self) -> Result<Arc<Connection<E>>, ClientError> {
        let mut addresses = self.addresses();
        // Any will do, and not always the same: one that is cut off from the others knows nothing new. Those that are
        // connected come first.
        let start = (self.0.env.random_u64() % addresses.len().max(1) as u64) as usize;
        addresses.rotate_left(start);
        {
            let connections = self.0.connections.lock().expect(NO_PANIC);
            // A broker that hangs comes last, connected or not.
            addresses.sort_by_key(|address| match connections.get(address) {
                Some(c) if !c.is_closed() => 2 * u8::from(c.is_silent(NEXT_AFTER)),
                _ => 1,
            });
        }
        let (mut failed, mut late) = (BTreeMap::new(), Vec::new());
        for address in &addresses {
            // A broker that hangs takes connections, and answers nothing.
            match until(self.0.env.sleep(NEXT_AFTER), self.connect(address)).await {
                Some(Ok(connection)) => return Ok(connection),
                Some(Err(e)) => drop(failed.insert(address.clone(), e)),
                None => late.push(Box::pin(async move { (address, self.connect(address).await) })),
            }
        }
        while !late.is_empty() {
            let ((address, connected), _, rest) = select_all(late).await;
            match connected {
                Ok(connection) => return Ok(connection),
                Err(e) => drop(failed.insert(address.clone(), e)),
            }
            late = rest;
        }
        Err(address::unreachable(&addresses, &failed))
    }

    /// The addresses of the brokers that are known, and those that were given.
    fn addresses(&self) -> Vec<String> {
        let mut addresses: Vec<String> = self.cluster().brokers.values().cloned().collect();
        addresses.extend(self.0.config.bootstrap.iter().cloned());
        addresses
    }

    /// The error for a caller that waits no longer for any broker: what each address did last, unless one answers.
    pub(crate) fn silence(&self) -> ClientError {
        let answers =
            |connection: &Arc<Connection<E>>| !connection.is_closed() && !connection.is_silent(NEXT_AFTER);
        if self.0.connections.lock().expect(NO_PANIC).values().any(answers) {
            return ClientError::Timeout;
        }
        address::unreachable(&self.addresses(), &self.0.failures.lock().expect(NO_PANIC))
    }

    /// Asks any broker.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, check};
    /// use ottla_client::messages::{ApiKey, generated::update_features::*};
    /// # async fn upgrade(client: &Client) -> Result<(), ClientError> {
    /// // All brokers run a new release now: the cluster may use its kind of transactions.
    /// let level =
    ///     request::FeatureUpdateKey { feature: "transaction.version".into(), max_version_level: 2, ..Default::default() };
    /// let request = UpdateFeaturesRequest { feature_updates: vec![level], ..Default::default() };
    /// let answer: UpdateFeaturesResponse = client.call(ApiKey::UpdateFeatures, &request).await?;
    /// check(answer.error_code, answer.error_message.as_ref())?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// None can be reached, or the call fails.
    pub async fn call<Q: Message, A: Message>(&self, key: ApiKey, request: &Q) -> Result<A, ClientError> {
        let connection = self.any().await?;
        self.explained(&connection, connection.call(key, request).await).await
    }

    /// Names a refused login where that has ended a call.
    async fn explained<A>(
        &self,
        connection: &Connection<E>,
        called: Result<A, ClientError>,
    ) -> Result<A, ClientError> {
        match called {
            Err(e) => Err(Box::pin(login::explain(self.env(), self.config(), connection, e)).await),
            answer => answer,
        }
    }

    /// The level of a feature of the cluster.
    pub(crate) async fn feature(&self, name: &str) -> Result<i16, ClientError> {
        let deadline = self.env().now() + self.config().request_timeout;
        Ok(self.retry(deadline, || self.any()).await?.feature(name))
    }

    /// Aborts the open transaction of a transactional id, and ends its producer: it can write no more.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn retire(client: &Client) -> Result<(), ClientError> {
    /// // A cash desk was switched off amid a payment, and readers of receipts wait for the end of its transaction.
    /// let cashier = client.describe_transaction("cashier-7").await?;
    /// if cashier.transaction_state == "Ongoing" {
    ///     client.terminate_transaction("cashier-7").await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The coordinator does not answer in time. An id that nobody has used is no error: it is made.
    pub async fn terminate_transaction(&self, id: &str) -> Result<(), ClientError> {
        transaction::terminate(self, id).await
    }

    /// The connection to the leader of a partition, with what is known of its topic.
    pub(crate) async fn leader(
        &self,
        topic: &str,
        partition: i32,
    ) -> Result<(Arc<Connection<E>>, TopicInfo), ClientError> {
        let mut leader = self.leader_of(topic, partition, (Uuid::ZERO, -1)).await?;
        // A broker that closes a connection may lead no more; with acks=0 that is all that it says.
        if self.address_of(leader).is_ok_and(|address| self.takes_closed(&address)) {
            self.forget(topic);
            leader = self.leader_of(topic, partition, (Uuid::ZERO, -1)).await?;
        }
        let info = self.look_up(topic).await?;
        let connected = match self.address_of(leader) {
            Ok(address) => self.connect_told(&address).await,
            Err(e) => Err(e),
        };
        if connected.is_err() {
            self.forget(topic);
        }
        Ok((connected?, info))
    }

    /// Connects to an address that brokers have told. Where that is none of those that were given, the message says so.
    async fn connect_told(&self, address: &str) -> Result<Arc<Connection<E>>, ClientError> {
        let is_given = self.0.config.bootstrap.iter().any(|given| given == address);
        self.connect(address).await.map_err(|e| match e {
            ClientError::Connect(why) if !is_given => ClientError::Connect(format!(
                "{why} (the brokers tell this address: see advertised.listeners there)"
            )),
            e => e,
        })
    }

    fn address_of(&self, broker: i32) -> Result<String, ClientError> {
        let unknown = || ClientError::Connect(format!("broker {broker} is not known"));
        self.cluster().brokers.get(&broker).cloned().ok_or_else(unknown)
    }

    /// Begins to open a connection of its own to a broker.
    pub(crate) fn open_to(&self, broker: i32) -> Result<OpeningSoon<E>, ClientError> {
        Ok(Connection::open_soon(&self.0.env, self.address_of(broker)?, &self.0.config))
    }

    /// Asks every broker of the cluster, one after the other.
    pub(crate) async fn call_all<Q: Message, A: Message>(
        &self,
        key: ApiKey,
        request: &Q,
    ) -> Result<Vec<A>, ClientError> {
        let metadata = self.ask_metadata(about([].into_iter(), false)).await?;
        let mut answers = Vec::new();
        for broker in &metadata.brokers {
            let address = format!("{}:{}", broker.host, broker.port);
            answers.push(self.connect(&address).await?.call(key, request).await?);
        }
        Ok(answers)
    }

    /// Tries a call again while it fails with what may pass, for so long.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError};
    /// # async fn start(client: &Client) -> Result<(), ClientError> {
    /// // A deployment starts brokers and services together: the first tries find nobody.
    /// let cluster = client.retry_for(Duration::from_secs(60), || client.describe_cluster()).await?;
    /// println!("{} brokers are there", cluster.brokers.len());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The last failure.
    pub async fn retry_for<T, F>(&self, time: Duration, call: impl FnMut() -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        self.retry(self.0.env.now() + time, call).await
    }

    /// Tries a call again while it fails with what may pass, until `deadline`.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError, Env};
    /// # async fn deploy(client: &Client) -> Result<(), ClientError> {
    /// // One minute is for all topics together. A setting that is made twice does no harm.
    /// let deadline = client.env().now() + Duration::from_secs(60);
    /// for topic in ["orders", "payments"] {
    ///     client.retry(deadline, || client.alter_topic_config(topic, "retention.ms", Some("604800000"))).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The last failure.
    pub async fn retry<T, F>(&self, deadline: Mono, mut call: impl FnMut() -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let mut backoff = Backoff::new(&self.0.config);
        loop {
            match call().await {
                Err(e) if e.is_retriable() && self.0.env.now() < deadline => {
                    self.note_retry(&e);
                    backoff.wait(&self.0.env, deadline).await;
                }
                result => return result,
            }
        }
    }
}
