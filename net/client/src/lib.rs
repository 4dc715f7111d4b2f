//! A pure Rust client for Ottla and Apache Kafka, with producers, consumers, consumer groups, transactions and admin
//! calls. The optional `libzstd` feature speeds up zstd compression by building the reference C library.
//!
//! A tokio application needs only this crate:
//!
#![doc = concat!("```no_run\n", include_str!("../examples/greetings.rs"), "```\n")]
//!
//! | Task | API |
//! |---|---|
//! | Produce records | [`producer::Producer`] |
//! | Consume manually assigned partitions | [`consumer::Consumer`] |
//! | Consume as part of a group | [`group::GroupConsumer`] |
//! | Consume a queue, and acknowledge each record | [`share::ShareConsumer`] |
//! | Write records atomically | [`transaction::TransactionalProducer`] |
//! | Share state through a compacted topic | [`table::Table`] |
//! | Copy whole batches between clusters | [`batches`] |
//! | Manage links to other clusters | [`link::Link`] |
//! | Manage topics, groups and the cluster | the methods of [`Client`] |
//!
//! `net/client/examples` has programs for common use cases, including a service with graceful shutdown. The client
//! types are generic over an [`Env`], which defaults to tokio, so the same application code can run in Ottla's
//! simulator.

pub mod access_admin;
mod address;
pub mod admin;
mod api;
pub mod assignor;
pub mod backoff;
pub mod batches;
pub mod cluster_admin;
#[doc(hidden)]
pub mod compiled;
pub mod connection;
pub mod consumer;
mod coordinator;
mod fetch_order;
pub mod group;
pub mod group_admin;
pub mod group_batches;
pub mod link;
mod login;
pub mod member;
mod metadata;
pub mod offsets;
mod outlined;
pub mod partitioner;
pub mod position;
mod position_check;
pub mod producer;
mod reach;
pub mod security;
pub mod share;
mod soon;
pub mod table;
pub mod tiers;
mod topic_partition;
pub mod transaction;
pub mod transaction_admin;
mod transactional_id;
mod watch;

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

pub use bytes::Bytes;
pub use futures_util::stream::{Stream, StreamExt, TryStreamExt};
use ottla_base::types::Mono;
pub use ottla_base::{acl, env::Env, errors::ErrorCode, quota, record::Codec, types::Uuid};
/// The Kafka protocol's request and response types, for [`connection::Connection`] and [`Client::call`].
pub use ottla_net::messages;
pub use ottla_net::{env::TokioEnv, wire::Str};
use ottla_net::{
    messages::{
        ApiKey,
        generated::metadata::{MetadataRequest, MetadataResponse},
    },
    wire::Message,
};

pub use fetch_order::FetchOrder;
pub use metadata::TopicInfo;
pub use security::Security;

use backoff::Backoff;
use connection::Connection;
use metadata::Cluster;
use ottla_base::{properties::parse_properties, text::decode_properties};
use ottla_net::env::read_config_file;
use reach::Waiter;
use soon::Left;

/// An error returned by the client.
///
/// ```
/// # use ottla_client::{ClientError, ErrorCode};
/// // Choose a message for a customer whose order was not acknowledged.
/// let answer = |why: &ClientError| match why {
///     ClientError::Broker(ErrorCode::MessageTooLarge, _) => "the order has too many lines",
///     ClientError::Connect(_) => "the shop is closed for a moment",
///     // The order may have been written, so sending it again could duplicate it.
///     ClientError::Disconnected | ClientError::Timeout => "look at your orders before you try again",
///     _ => "please call us",
/// };
/// assert_eq!(answer(&ClientError::Timeout), "look at your orders before you try again");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientError {
    /// No broker could be reached.
    Connect(String),
    /// The connection closed before the response arrived. The request may or may not have taken effect.
    Disconnected,
    /// No response arrived in time. The request may or may not have taken effect.
    Timeout,
    /// The broker returned this error code and message.
    Broker(ErrorCode, String),
    /// The response could not be decoded.
    Decode,
    /// The broker does not support this API, or the required version of it. An API that [`ApiKey`] lacks gives
    /// [`Broker`](Self::Broker) with `UNSUPPORTED_VERSION` instead.
    Unsupported(ApiKey),
    /// An argument, setting or call sequence is invalid. The message gives the details.
    Misuse(String),
}

impl ClientError {
    /// Returns whether the same call may succeed if retried.
    ///
    /// ```
    /// # use ottla_client::{ClientError, ErrorCode};
    /// // Exit with 75 (EX_TEMPFAIL) so that a scheduler runs the job again.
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

    /// Returns whether a record that failed with this error may nevertheless have been written.
    ///
    /// ```
    /// # use ottla_client::ClientError;
    /// let advice = |why: &ClientError| if why.may_be_stored() { "look at your orders first" } else { "please order again" };
    /// assert_eq!(advice(&ClientError::Timeout), "look at your orders first");
    /// assert_eq!(advice(&ClientError::Connect("broker-1:9092: connection refused".into())), "please order again");
    /// ```
    pub fn may_be_stored(&self) -> bool {
        use ErrorCode::{
            KafkaStorageError, NotEnoughReplicasAfterAppend, NotLeaderOrFollower, RequestTimedOut,
        };
        match self {
            ClientError::Disconnected | ClientError::Timeout | ClientError::Decode => true,
            // A broker that leads no more may have appended the record before.
            ClientError::Broker(code, _) => {
                matches!(
                    code,
                    RequestTimedOut | NotEnoughReplicasAfterAppend | KafkaStorageError | NotLeaderOrFollower
                )
            }
            ClientError::Connect(_) | ClientError::Unsupported(_) | ClientError::Misuse(_) => false,
        }
    }
}

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClientError::Connect(why) => write!(f, "no broker can be reached: {why}"),
            ClientError::Disconnected => write!(f, "the connection closed before the response arrived"),
            ClientError::Timeout => write!(f, "the request timed out"),
            ClientError::Broker(code, message) if message.is_empty() => match in_words(*code) {
                Some(words) => write!(f, "{words} [{code}]"),
                None => write!(f, "{code}"),
            },
            // The message is just the topic or the partition.
            ClientError::Broker(code @ ErrorCode::TopicAuthorizationFailed, name) if !name.contains(' ') => {
                write!(f, "no ACL allows this operation on {name} [{code}]")
            }
            ClientError::Broker(code, message) => write!(f, "{message} [{code}]"),
            ClientError::Decode => write!(f, "the broker's response cannot be decoded"),
            // Ottla's own APIs have keys from 20,000.
            ClientError::Unsupported(api) if *api as i16 >= 20_000 => {
                write!(
                    f,
                    "the broker does not support {}: it is not Ottla, or an earlier release",
                    api.spec().name
                )
            }
            ClientError::Unsupported(api) => write!(f, "the broker does not support {}", api.spec().name),
            ClientError::Misuse(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for ClientError {}

/// The meaning of a code in words, where its name does not tell.
fn in_words(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::KafkaStorageError => "the broker's disk is full or failing: see its log",
        ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend => {
            "fewer replicas are in sync than min.insync.replicas requires: start the brokers that are \
             missing"
        }
        ErrorCode::MessageTooLarge => "the batch is larger than the topic's max.message.bytes",
        ErrorCode::InvalidTransactionTimeout => "the timeout exceeds the brokers' transaction.max.timeout.ms",
        ErrorCode::GroupMaxSizeReached => {
            "the group has reached group.max.size, or its coordinator its share of ottla.groups.max: see the broker's log"
        }
        ErrorCode::PolicyViolation => {
            "a policy or limit of the broker refuses this, such as ottla.groups.max or the limit on transactional ids: see its log"
        }
        ErrorCode::OffsetMetadataTooLarge => {
            "the offset's metadata exceeds the brokers' offset.metadata.max.bytes"
        }
        ErrorCode::RecordListTooLarge => "the batch is larger than the topic's segment.bytes",
        ErrorCode::InvalidTimestamp => {
            "a timestamp is beyond the topic's message.timestamp.before.max.ms or message.timestamp.after.max.ms"
        }
        ErrorCode::TopicAuthorizationFailed => "no ACL allows this operation on the topic",
        ErrorCode::GroupAuthorizationFailed => "no ACL allows this operation on the group",
        ErrorCode::TransactionalIdAuthorizationFailed => {
            "no ACL allows this operation on the transactional id"
        }
        ErrorCode::ClusterAuthorizationFailed => "no ACL allows this operation on the cluster",
        ErrorCode::NonEmptyGroup => "the group has members: stop its consumers first",
        ErrorCode::GroupIdNotFound => "there is no such group",
        ErrorCode::CoordinatorLoadInProgress => {
            "the group's coordinator is still loading, or too few replicas of its log are in sync: try \
             again soon"
        }
        ErrorCode::CoordinatorNotAvailable => "the group has no coordinator now: try again soon",
        ErrorCode::NotCoordinator => "the coordinator has moved to another broker: try again",
        ErrorCode::NotLeaderOrFollower => "the partition has a new leader: try again",
        ErrorCode::RebalanceInProgress => "the group is rebalancing: poll again",
        ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration | ErrorCode::FencedMemberEpoch => {
            "the member was removed from the group: the next poll rejoins"
        }
        ErrorCode::FencedInstanceId | ErrorCode::UnreleasedInstanceId => {
            "another member of the group has the same instance id"
        }
        ErrorCode::InconsistentGroupProtocol => {
            "the other members of the group use another protocol or assignor"
        }
        ErrorCode::InvalidSessionTimeout => {
            "session_timeout is not between the brokers' group.min.session.timeout.ms and group.max.session.timeout.ms"
        }
        _ => return None,
    })
}

/// Converts an error code from a response into a `Result`.
///
/// ```
/// # use ottla_client::{ClientError, check};
/// # use ottla_client::messages::generated::metadata::{MetadataResponse, response::MetadataResponseTopic};
/// // A Metadata response has an error code for each topic.
/// let all_there = |described: &MetadataResponse| -> Result<(), ClientError> {
///     described.topics.iter().try_for_each(|topic| check(topic.error_code, topic.name.as_ref()))
/// };
/// # let missing = MetadataResponseTopic { error_code: 3, name: Some("payments".into()), ..Default::default() };
/// # let described = MetadataResponse { topics: vec![missing], ..Default::default() };
/// assert_eq!(all_there(&described).unwrap_err().to_string(), "payments [UNKNOWN_TOPIC_OR_PARTITION (3)]");
/// ```
///
/// # Errors
/// Returns [`ClientError::Broker`] with the code and message unless the code is 0 (`NONE`).
pub fn check(code: i16, message: Option<&Str>) -> Result<(), ClientError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Broker(code, message.map(Str::to_string).unwrap_or_default())),
    }
}

/// Configuration of a [`Client`].
///
/// ```
/// # use std::time::Duration;
/// # use ottla_client::{Client, ClientConfig, ClientError};
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), ClientError> {
/// // An interactive service needs a shorter timeout than the default.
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
    /// The `host:port` addresses used to discover the cluster (`bootstrap.servers`).
    pub bootstrap: Vec<String>,
    /// The name sent with each request (`client.id`).
    pub client_id: String,
    /// How long to wait for a response. Default: 30 s. Requests to a hung broker fail sooner, because the client
    /// closes its connections once the cluster has fenced it, after about 10 s.
    pub request_timeout: Duration,
    /// The initial delay between retries (`retry.backoff.ms`).
    pub retry_backoff: Duration,
    /// The maximum delay between retries (`retry.backoff.max.ms`).
    pub retry_backoff_max: Duration,
}

impl ClientConfig {
    /// Reads `bootstrap.servers`, `client.id` and `request.timeout.ms`.
    ///
    /// # Errors
    /// The timeout is not a number.
    pub fn from_properties(properties: &security::Properties) -> Result<ClientConfig, ClientError> {
        let mut config = ClientConfig::new(properties.get("bootstrap.servers").unwrap_or_default());
        if let Some(id) = properties.get("client.id") {
            config.client_id = id.into();
        }
        if let Some(ms) = properties.parse::<u32>("request.timeout.ms").map_err(ClientError::Misuse)? {
            config.request_timeout = Duration::from_millis(ms.into());
        }
        Ok(config)
    }

    /// Creates a default configuration from a comma-separated list of brokers. The default port is 9092.
    ///
    /// ```
    /// # use ottla_client::ClientConfig;
    /// // List two brokers, in case one is down at startup.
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

    /// Validates the bootstrap addresses. [`Client::to`] and [`Client::with`] do this for you; call it yourself
    /// before [`Client::new`].
    ///
    /// ```
    /// # use ottla_client::ClientConfig;
    /// assert!(ClientConfig::new("broker-1;broker-2").check().is_err());
    /// ```
    ///
    /// # Errors
    /// The list is empty or contains an invalid address.
    pub fn check(&self) -> Result<(), ClientError> {
        match self.bootstrap.iter().find(|given| !address::is_one(given)) {
            _ if self.bootstrap.is_empty() => {
                Err(ClientError::Misuse("no bootstrap address: specify host:port".into()))
            }
            Some(wrong) => Err(ClientError::Misuse(address::refusal(wrong))),
            None => Ok(()),
        }
    }
}

/// A handle to a cluster. Clones are cheap and share connections, which close when the last clone is dropped.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, group::GroupConsumer, producer::{Producer, ProducerConfig, ProducerRecord}};
/// # async fn bill() -> Result<(), ClientError> {
/// // Share one client among all producers and consumers.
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
    /// Creates a client on the current tokio runtime from a comma-separated list of brokers. It connects on first
    /// use.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientError};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// let client = Client::to("broker-1,broker-2")?;
    /// // An invalid address is rejected immediately.
    /// let refused = Client::to("SSL://broker-1:9093").err();
    /// assert!(matches!(refused, Some(ClientError::Misuse(_))));
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// An address is invalid, or the caller is not inside a tokio runtime.
    pub fn to(bootstrap: &str) -> Result<Client, ClientError> {
        Client::with(ClientConfig::new(bootstrap))
    }

    /// Creates a client on the current tokio runtime with the given configuration.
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
    /// An address is invalid, or the caller is not inside a tokio runtime.
    pub fn with(config: ClientConfig) -> Result<Client, ClientError> {
        Client::with_security(config, Security::default())
    }

    /// Creates a client from a Kafka `client.properties` file: `bootstrap.servers`, `client.id`, `request.timeout.ms`, and the
    /// keys of [`Security`].
    ///
    /// # Errors
    /// The file cannot be read or has an invalid setting, or there is no tokio runtime.
    pub fn from_file(path: &str) -> Result<Client, ClientError> {
        let invalid = |why: String| ClientError::Misuse(format!("{path}: {why}"));
        let bytes = read_config_file(path).map_err(|e| invalid(e.to_string()))?;
        let text = decode_properties(&bytes).map_err(invalid)?;
        let pairs = parse_properties(&text).map_err(|line| invalid(format!("line {line} is malformed")))?;
        let properties = pairs.into_iter().collect();
        Client::with_security(
            ClientConfig::from_properties(&properties)?,
            Security::load(&properties, &read_config_file)?,
        )
    }

    /// The same as [`with`](Self::with), for a client that uses TLS or SASL. See [`security`] for an example.
    ///
    /// # Errors
    /// An address is invalid, or there is no tokio runtime.
    pub fn with_security(config: ClientConfig, security: Security) -> Result<Client, ClientError> {
        config.check()?;
        let env = TokioEnv::current().ok_or_else(|| {
            ClientError::Misuse("a client needs tokio's runtime: call it inside #[tokio::main]".into())
        })?;
        Ok(Client::secured(env, config, security))
    }
}

struct Inner<E: Env> {
    env: E,
    config: ClientConfig,
    security: Security,
    cluster: Mutex<Cluster>,
    connections: Mutex<BTreeMap<String, Arc<Connection<E>>>>,
    /// Why the last connection to an address could not be opened, until one to any address is.
    failures: Mutex<BTreeMap<String, ClientError>>,
    /// Those who wait for a connection to an address: one task opens it for all of them.
    waiting: Mutex<BTreeMap<String, Vec<Waiter<E>>>>,
    /// How often something was tried again.
    retries: AtomicU64,
    /// Questions for metadata, and for offsets by topic, partition, timestamp and isolation.
    metadata: Left<MetadataRequest, MetadataResponse>,
    offsets: Left<(String, i32, i64, bool), i64>,
}

impl<E: Env> Drop for Inner<E> {
    fn drop(&mut self) {
        let connections = std::mem::take(&mut *self.connections.lock().expect(NO_PANIC));
        connections.into_values().for_each(|connection| connection.finish());
    }
}

const NO_PANIC: &str = "no task panics under the lock";

impl<E: Env> Client<E> {
    /// Creates a client in the given environment. It connects on first use.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientConfig, Env, TokioEnv};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() {
    /// // The same function works on tokio and in the simulator.
    /// fn connect<E: Env>(env: E) -> Client<E> {
    ///     Client::new(env, ClientConfig { client_id: "billing".into(), ..ClientConfig::new("broker-1") })
    /// }
    /// let client = connect(TokioEnv::current().expect("the service runs on tokio"));
    /// assert_eq!(client.config().client_id, "billing");
    /// # }
    /// ```
    pub fn new(env: E, config: ClientConfig) -> Client<E> {
        Client::secured(env, config, Security::default())
    }

    /// The client's TLS and SASL configuration.
    pub fn security(&self) -> &Security {
        &self.0.security
    }

    /// Creates another client with the same environment and security.
    #[must_use]
    pub fn reconfigured(&self, config: ClientConfig) -> Client<E> {
        Client::secured(self.env().clone(), config, self.security().clone())
    }

    /// Opens a separate connection to one broker, with this client's configuration and security.
    ///
    /// # Errors
    /// The broker is unreachable, or refuses the client.
    pub async fn connection_to(&self, address: &str) -> Result<Arc<Connection<E>>, ClientError> {
        Connection::open_secured(self.env(), address, self.config(), self.security()).await
    }

    /// The same as [`new`](Self::new), for a client that uses TLS or SASL.
    pub fn secured(env: E, config: ClientConfig, security: Security) -> Client<E> {
        let (cluster, connections, waiting) = (Mutex::default(), Mutex::default(), Mutex::default());
        let (metadata, offsets) = (Left::default(), Left::default());
        let (retries, failures) = (AtomicU64::new(0), Mutex::default());
        Client(Arc::new(Inner {
            env,
            config,
            security,
            cluster,
            connections,
            failures,
            waiting,
            retries,
            metadata,
            offsets,
        }))
    }

    /// Returns the environment, which provides the client's clock, tasks and network.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, consumer::{Consumer, Position}};
    /// # async fn draw(client: &Client, consumer: &mut Consumer) -> Result<(), ClientError> {
    /// use ottla_client::Env;
    /// // Start reading one hour ago.
    /// let an_hour_ago = client.env().wall().0 - 3_600_000;
    /// consumer.assign("readings", 0, Position::Timestamp(an_hour_ago)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn env(&self) -> &E {
        &self.0.env
    }

    /// Returns the total number of retries by this client, including its producers and consumers. The cause of each
    /// retry is logged at `debug` level.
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
        self.0.env.remark(format_args!("retry: tries again after: {why}"));
    }

    /// Returns the client's configuration.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientError};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// # let client = Client::to("broker-1,broker-2")?;
    /// // Log the bootstrap servers at startup.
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

    /// Sends a request to any available broker and returns the response.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, check};
    /// use ottla_client::messages::{ApiKey, generated::update_features::*};
    /// # async fn upgrade(client: &Client) -> Result<(), ClientError> {
    /// // Raise a feature level after upgrading all brokers.
    /// let level =
    ///     request::FeatureUpdateKey { feature: "transaction.version".into(), max_version_level: 2, ..Default::default() };
    /// let request = UpdateFeaturesRequest { feature_updates: vec![level], ..Default::default() };
    /// let response: UpdateFeaturesResponse = client.call(ApiKey::UpdateFeatures, &request).await?;
    /// check(response.error_code, response.error_message.as_ref())?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// No broker can be reached, or the request fails.
    pub async fn call<Q: Message, A: Message>(&self, key: ApiKey, request: &Q) -> Result<A, ClientError> {
        let connection = self.any().await?;
        let failure = match connection.call(key, request).await {
            Ok(response) => return Ok(response),
            Err(e) => e,
        };
        Err(self.explain(&connection, failure).await)
    }

    /// Aborts the open transaction of a transactional id and fences its producer. An unknown id is created.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn retire(client: &Client) -> Result<(), ClientError> {
    /// // A producer died in a transaction, which now blocks `read_committed` consumers.
    /// let cashier = client.describe_transaction("cashier-7").await?;
    /// if cashier.transaction_state == "Ongoing" {
    ///     client.terminate_transaction("cashier-7").await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The coordinator does not respond in time.
    pub async fn terminate_transaction(&self, id: &str) -> Result<(), ClientError> {
        transaction::terminate(self, id).await
    }

    /// Retries `call` after retriable errors, for up to `time`.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError};
    /// # async fn start(client: &Client) -> Result<(), ClientError> {
    /// // Wait for brokers that are still starting.
    /// let cluster = client.retry_for(Duration::from_secs(60), || client.describe_cluster()).await?;
    /// println!("{} brokers are registered", cluster.brokers.len());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Returns the error of the last attempt.
    pub async fn retry_for<T, F>(&self, time: Duration, call: impl FnMut() -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        self.retry(self.0.env.now() + time, call).await
    }

    /// Retries `call` after retriable errors, until `deadline`.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError, Env};
    /// # async fn deploy(client: &Client) -> Result<(), ClientError> {
    /// // All topics share one deadline. The call is idempotent, so retrying is safe.
    /// let deadline = client.env().now() + Duration::from_secs(60);
    /// for topic in ["orders", "payments"] {
    ///     client.retry(deadline, || client.alter_topic_config(topic, "retention.ms", Some("604800000"))).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Returns the error of the last attempt.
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
