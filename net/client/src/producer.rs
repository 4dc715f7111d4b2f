//! The producer: batches by partition, sends one batch of a partition at a time, tries again.
//!
//! ```no_run
//! use ottla_client::{Client, producer::{Producer, ProducerConfig, ProducerRecord}};
//!
//! # async fn first() -> Result<(), ottla_client::ClientError> {
//! let client = Client::to("127.0.0.1:9092")?;
//! let producer = Producer::create(client, ProducerConfig::default())?;
//! let stored = producer.deliver(ProducerRecord::new("greetings", "hello")).await?;
//! println!("partition {}, offset {}", stored.partition, stored.offset);
//! producer.close().await;
//! # Ok(())
//! # }
//! ```
//!
//! [`Producer::deliver`] waits until a record is stored. To have many under way, [`Producer::post`] gives back a [`Receipt`] for
//! each, which is awaited later.
//!
//! With idempotence a batch that is sent again keeps its sequence number, so it is stored once. A batch
//! that was given up may or may not be stored; the producer then takes a new id, because the sequence of
//! the old one is in doubt.

mod record;
mod reports;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

pub use self::record::{Delivery, DeliveryReport, ProducerRecord, Receipt};
use self::reports::Reports;
use bytes::Bytes;
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    limits::REQUEST_SIZE_MAX_BYTES,
    record::{
        BatchBuilder, Codec,
        batch::{attributes, sequence_after},
    },
    types::{Mono, ProducerId},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
                response::PartitionProduceResponse,
            },
        },
    },
    wire::Str,
};
use tokio::sync::{Notify, Semaphore};

use crate::{
    Client, ClientError, TokioEnv, backoff::Backoff, partitioner::partition_of, transaction::Identified,
};

/// How a producer behaves. By default records are stored once, in order, on all replicas (acks -1, idempotent), in batches of at
/// most 64 KiB that wait for 5 ms, uncompressed; a record is tried for 120 s, and 32 MiB wait at most.
///
/// A record is taken only once its topic's partitions are known. Until then each call waits for up to 10 s, and fails if the
/// topic is missing or no broker answers. Records of a known topic are taken while brokers are away.
///
/// ```
/// use std::time::Duration;
/// use ottla_client::{Codec, producer::ProducerConfig};
///
/// // Page views are small and many: larger batches, compressed, cost less. Each view is still stored once.
/// let linger = Duration::from_millis(50);
/// let config = ProducerConfig { codec: Codec::Zstd, linger, ..ProducerConfig::default() };
/// assert!(config.idempotent);
/// ```
#[derive(Clone, Copy, Debug)]
pub struct ProducerConfig {
    /// 0, 1, or -1 for all.
    pub acks: i16,
    /// Longest wait for a batch to fill.
    pub linger: Duration,
    /// A batch is full at this size, in bytes before compression.
    pub batch_bytes: usize,
    /// How batches are compressed.
    pub codec: Codec,
    /// Each record is stored once, in order.
    pub idempotent: bool,
    /// A record that is not stored after so long is given up, unless others of its partition are stored meanwhile: over a slow
    /// link each waits for those before it. Each call of a transactional producer tries for as long.
    pub delivery_timeout: Duration,
    /// Most bytes that wait to be stored, or sent where acks is 0. A record that is larger is refused.
    pub buffer_bytes: usize,
}

impl Default for ProducerConfig {
    fn default() -> Self {
        ProducerConfig {
            acks: -1,
            linger: Duration::from_millis(5),
            batch_bytes: 64 * 1024,
            codec: Codec::None,
            idempotent: true,
            delivery_timeout: Duration::from_secs(120),
            buffer_bytes: 32 * 1024 * 1024,
        }
    }
}

struct Batch {
    /// Counts the batches of a producer.
    number: u64,
    builder: BatchBuilder,
    reports: Reports,
    began: Mono,
    /// The bytes that the batch takes of the buffer.
    bytes: usize,
}

#[derive(Default)]
struct Queue {
    batches: VecDeque<Batch>,
    /// A task sends for this partition.
    is_running: bool,
    /// Told when the batch in front need not wait for more records.
    wake: Arc<Notify>,
    identity: Identity,
    /// When a batch was stored last.
    stored_at: Mono,
    /// Why the batch that is sent was not stored yet.
    hindrance: Option<ClientError>,
}

#[derive(Default)]
struct State {
    /// The queue of each partition, by topic.
    queues: BTreeMap<String, BTreeMap<i32, Queue>>,
    sticky: BTreeMap<String, i32>,
    next_batch: u64,
    /// Batches that are not settled.
    unsettled: BTreeSet<u64>,
    /// Batches below this one wait for no more records.
    hurries_below: u64,
    is_closed: bool,
}

/// Whether a try has certainly stored nothing: it never left this process, or was refused before it was appended. A broker that
/// leads no more may have appended it.
fn is_in_no_log(e: &ClientError) -> bool {
    matches!(e, ClientError::Connect(_) | ClientError::Broker(ErrorCode::NotEnoughReplicas, _))
}

/// A producer. Cloning is cheap; clones share batches and sequence numbers. Records that were taken when the last clone is
/// dropped are still sent, for as long as the program runs.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, producer::{Producer, ProducerConfig, ProducerRecord}};
/// # async fn serve() -> Result<(), ClientError> {
/// let producer = Producer::create(Client::to("127.0.0.1:9092")?, ProducerConfig::default())?;
/// // Each request to a web site has a task and a clone: the page views of all share batches.
/// for page in ["/home", "/flights"] {
///     let producer = producer.clone();
///     tokio::spawn(async move { producer.deliver(ProducerRecord::new("page-views", page)).await });
/// }
/// # Ok(())
/// # }
/// ```
pub struct Producer<E: Env = TokioEnv>(Arc<Handle<E>>);

impl<E: Env> Clone for Producer<E> {
    fn clone(&self) -> Self {
        Producer(self.0.clone())
    }
}

/// The part that all clones share. The tasks that send hold only its contents.
struct Handle<E: Env>(Arc<Inner<E>>);

impl<E: Env> Drop for Handle<E> {
    fn drop(&mut self) {
        let batches = self.0.state().unsettled.len();
        if 0 < batches {
            tracing::warn!(
                "a producer was dropped with {batches} batches that are not stored yet: they are still sent. `close` waits for them"
            );
        }
    }
}

struct Inner<E: Env> {
    client: Client<E>,
    config: ProducerConfig,
    state: Mutex<State>,
    /// The bytes that are left of the buffer. Who has waited longest gets them first.
    room: Semaphore,
    /// A batch was settled.
    settled: Notify,
    /// The transactional id that it writes for.
    within: Option<Arc<Identified>>,
}

/// The identity that one partition's batches carry.
#[derive(Clone, Copy, Default)]
struct Identity {
    id: Option<(ProducerId, i16)>,
    next_sequence: i32,
}

/// A broker closes the connection on which a larger request comes (`socket.request.max.bytes`).
const RECORD_MAX_BYTES: usize = REQUEST_SIZE_MAX_BYTES - 64 * 1024;

/// How long a record waits for a topic that nobody knows: somebody may be creating it.
const TOPIC_WITHIN: Duration = Duration::from_secs(10);

impl<E: Env> fmt::Debug for Producer<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Producer").field("config", &self.0.0.config).finish_non_exhaustive()
    }
}

impl<E: Env> Producer<E> {
    /// A producer on a client, without a check of its configuration: prefer [`Producer::create`].
    ///
    /// ```
    /// # use ottla_client::{Client, producer::{Producer, ProducerConfig}};
    /// struct Shop {
    ///     orders: Producer,
    /// }
    ///
    /// // The defaults go together: the shop opens without a check that could fail.
    /// fn open(client: Client) -> Shop {
    ///     Shop { orders: Producer::new(client, ProducerConfig::default()) }
    /// }
    /// ```
    pub fn new(client: Client<E>, config: ProducerConfig) -> Producer<E> {
        if config.idempotent && config.acks != -1 {
            tracing::warn!(
                "a producer with acks {} can lose records and their order, though it is idempotent: give -1",
                config.acks
            );
        }
        Producer::build(client, config, None)
    }

    /// A producer whose records belong to transactions.
    pub(crate) fn within(client: Client<E>, config: ProducerConfig, id: Arc<Identified>) -> Producer<E> {
        Producer::build(client, config, Some(id))
    }

    fn build(client: Client<E>, config: ProducerConfig, within: Option<Arc<Identified>>) -> Producer<E> {
        let room = Semaphore::new(config.buffer_bytes.min(u32::MAX as usize));
        let (state, settled) = (Mutex::default(), Notify::new());
        Producer(Arc::new(Handle(Arc::new(Inner { client, config, state, room, settled, within }))))
    }

    /// The same; the configuration is checked.
    ///
    /// # Errors
    /// There is no such number of acks, or idempotence is wanted without the acknowledgement of all replicas.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientError, producer::{Producer, ProducerConfig}};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// # let client = Client::to("127.0.0.1:9092")?;
    /// // Settings that do not go together are found when the service starts, not with its first payment.
    /// let config = ProducerConfig { acks: 1, idempotent: true, ..ProducerConfig::default() };
    /// let refused = Producer::create(client, config).err();
    /// assert!(matches!(refused, Some(ClientError::Misuse(_))));
    /// # Ok(())
    /// # }
    /// ```
    pub fn create(client: Client<E>, config: ProducerConfig) -> Result<Producer<E>, ClientError> {
        let why = match config.acks {
            -1..=1 if config.idempotent && config.acks != -1 => {
                "idempotent: it needs acks -1, the acknowledgement of all replicas"
            }
            -1..=1 => return Ok(Producer::new(client, config)),
            _ => "acks: give 0, 1, or -1 for all",
        };
        Err(ClientError::Misuse(why.into()))
    }

    /// Takes a record; waits only while the buffer is full or the topic is not known yet. The report
    /// tells what became of it.
    ///
    /// # Errors
    /// The topic or the partition does not exist, the record is larger than the buffer, or no broker can be reached.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, producer::{Producer, ProducerRecord}};
    /// # async fn view(producer: &Producer) -> Result<(), ClientError> {
    /// // A missing topic is an error here. The visitor does not wait for the broker: a task logs what is lost later.
    /// let report = producer.send(ProducerRecord::new("page-views", "/flights")).await?;
    /// tokio::spawn(async move {
    ///     if let Ok(Err(why)) = report.await {
    ///         eprintln!("a page view is lost: {why}");
    ///     }
    /// });
    /// # Ok(())
    /// # }
    /// ```
    pub async fn send(&self, record: ProducerRecord) -> Result<DeliveryReport, ClientError> {
        self.take(record, Reports::channel).await
    }

    /// Puts a record into a batch; `report` makes what tells its sender the result.
    async fn take<R>(&self, record: ProducerRecord, report: fn(&mut Reports) -> R) -> Result<R, ClientError> {
        let inner = &self.0.0;
        let env = inner.client.env();
        let headers: Vec<(&[u8], Option<&[u8]>)> =
            record.headers.iter().map(|(k, v)| (&k[..], v.as_deref())).collect();
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        let size = BatchBuilder::size_of(key, value, &headers);
        let most = inner.config.buffer_bytes.min(RECORD_MAX_BYTES);
        let Some(permits) = u32::try_from(size).ok().filter(|_| size <= most) else {
            let why = match most {
                RECORD_MAX_BYTES => {
                    format!("the record has {size} bytes, and no broker takes more than {most}")
                }
                _ => format!("the record has {size} bytes, and the producer's buffer {most} (buffer_bytes)"),
            };
            return Err(ClientError::Broker(ErrorCode::MessageTooLarge, why));
        };
        let count = inner.partitions(&record.topic, record.partition).await?;
        let timestamp = record.timestamp.unwrap_or_else(|| env.wall().0);
        // Given back when the batch is settled.
        inner.room.acquire_many(permits).await.expect("nobody closes it").forget();
        let mut state = inner.state();
        if state.is_closed {
            inner.room.add_permits(size);
            return Err(ClientError::Misuse("the producer was closed".into()));
        }
        let draw = || (env.random_u64() % count as u64) as i32;
        let partition = match (record.partition, key) {
            (Some(partition), _) => partition,
            (None, Some(key)) => partition_of(key, count),
            // One partition until its batch is full or on its way (KIP-480).
            (None, None) => match state.sticky.get(&record.topic).copied() {
                Some(partition) if state.has_room(&inner.config, &record.topic, partition, size) => partition,
                _ => {
                    let partition = draw();
                    state.sticky.insert(record.topic.clone(), partition);
                    partition
                }
            },
        };
        let report = state.push(&inner.config, &record.topic, partition, env.now(), size, |batch| {
            batch.builder.push(timestamp, key, value, &headers);
            report(&mut batch.reports)
        });
        let is_idle = state.begin(&record.topic, partition);
        drop(state);
        if is_idle {
            env.spawn("producer", inner.clone().run(record.topic, partition));
        }
        Ok(report)
    }

    /// Takes a record as [`Producer::send`] does; whatever fails is told by the receipt. A receipt needs less memory than a report.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, producer::{Producer, ProducerRecord}};
    /// # async fn sell(producer: &Producer) -> Result<(), ClientError> {
    /// // The order and the invoice are under way at the same time.
    /// let order = producer.post(ProducerRecord::new("orders", "2 books")).await;
    /// let invoice = producer.post(ProducerRecord::new("invoices", "2 books: 24.00")).await;
    /// order.await?;
    /// invoice.await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn post(&self, record: ProducerRecord) -> Receipt {
        Receipt(self.take(record, Reports::ticket).await)
    }

    /// Sends a record, and waits until it is stored.
    ///
    /// # Errors
    /// The record cannot be sent, or was given up: then it may be stored or not, unless a broker has refused it.
    ///
    /// ```no_run
    /// # use ottla_client::producer::{Producer, ProducerRecord};
    /// # async fn pay(producer: &Producer) {
    /// match producer.deliver(ProducerRecord::new("payments", "24.00").with_key("order-12")).await {
    ///     Ok(_) => println!("Thank you for your payment."),
    ///     // The payment may be stored all the same: nobody should pay twice.
    ///     Err(why) => println!("Please look at your order before you pay again: {why}"),
    /// }
    /// # }
    /// ```
    pub async fn deliver(&self, record: ProducerRecord) -> Result<Delivery, ClientError> {
        self.post(record).await.await
    }

    /// The reason why records are not stored yet, if a try has failed and another one follows. An example is that too few
    /// replicas are in sync.
    ///
    /// ```no_run
    /// # use ottla_client::producer::Producer;
    /// # fn health(payments: &Producer) {
    /// // The health page of a shop says why payments take long, while none has failed yet.
    /// match payments.hindrance() {
    ///     Some(why) => println!("payments wait: {why}"),
    ///     None => println!("payments: ok"),
    /// }
    /// # }
    /// ```
    pub fn hindrance(&self) -> Option<ClientError> {
        let state = self.0.0.state();
        state.queues.values().flat_map(BTreeMap::values).find_map(|queue| queue.hindrance.clone())
    }

    /// Waits until every record that was taken before is stored or given up.
    ///
    /// ```no_run
    /// # use ottla_client::producer::{Producer, ProducerRecord};
    /// # async fn measure(producer: &Producer) {
    /// drop(producer.post(ProducerRecord::new("temperatures", "20.1")).await);
    /// drop(producer.post(ProducerRecord::new("humidities", "45")).await);
    /// // The sensor's radio sleeps until the next measurement: nothing may wait in a batch meanwhile.
    /// producer.flush().await;
    /// # }
    /// ```
    pub async fn flush(&self) {
        let inner = &self.0.0;
        let below = {
            let mut state = inner.state();
            state.hurries_below = state.next_batch;
            let queues = state.queues.values().flat_map(BTreeMap::values);
            queues.filter(|queue| queue.is_running).for_each(|queue| queue.wake.notify_one());
            state.next_batch
        };
        loop {
            let mut settled = std::pin::pin!(inner.settled.notified());
            // Enable the notification before the look: a batch that is settled between the look and the wait
            // then wakes this task.
            settled.as_mut().enable();
            if inner.state().unsettled.first().is_none_or(|first| below <= *first) {
                return;
            }
            settled.await;
        }
    }

    /// Takes no more records, also from clones, and waits until all are stored or given up.
    ///
    /// ```no_run
    /// # use ottla_client::producer::{Producer, ProducerRecord};
    /// # async fn stop(producer: Producer) {
    /// drop(producer.post(ProducerRecord::new("page-views", "/flights")).await);
    /// // The web server stops: the end of `main` would lose the last page views.
    /// producer.close().await;
    /// # }
    /// ```
    pub async fn close(&self) {
        self.0.0.state().is_closed = true;
        self.flush().await;
    }
}

/// Whether a broker refused a batch for its size: before it stored anything.
fn is_too_large(why: &ClientError) -> bool {
    matches!(why, ClientError::Broker(ErrorCode::MessageTooLarge, _))
}

/// Whether a batch waits for no more records: while it is sent, the next one fills.
fn is_half_full(config: &ProducerConfig, batch: &Batch) -> bool {
    config.batch_bytes / 2 <= batch.builder.size()
}

impl State {
    /// Whether the last batch of a partition takes another record. A flush waits for the batches that were there: they take no
    /// more.
    fn has_room(&self, config: &ProducerConfig, topic: &str, partition: i32, size: usize) -> bool {
        let queue = self.queues.get(topic).and_then(|queues| queues.get(&partition));
        queue.and_then(|queue| queue.batches.back()).is_some_and(|batch| {
            batch.builder.size() + size <= config.batch_bytes && self.hurries_below <= batch.number
        })
    }

    /// Puts a record into the last batch of its partition, or into a new one.
    fn push<R>(
        &mut self,
        config: &ProducerConfig,
        topic: &str,
        partition: i32,
        now: Mono,
        size: usize,
        put: impl FnOnce(&mut Batch) -> R,
    ) -> R {
        let is_fresh = !self.has_room(config, topic, partition, size);
        if !self.queues.contains_key(topic) {
            self.queues.insert(topic.to_owned(), BTreeMap::new());
        }
        let queue = self.queues.get_mut(topic).expect("it was just made").entry(partition).or_default();
        if is_fresh {
            let (number, builder) = (self.next_batch, BatchBuilder::new(config.codec));
            self.next_batch += 1;
            self.unsettled.insert(number);
            queue.batches.push_back(Batch {
                number,
                builder,
                reports: Reports::default(),
                began: now,
                bytes: 0,
            });
        }
        let batch = queue.batches.back_mut().expect("it was just made");
        let report = put(batch);
        batch.bytes += size;
        if is_fresh || is_half_full(config, batch) {
            queue.wake.notify_one();
        }
        report
    }

    fn queue(&mut self, topic: &str, partition: i32) -> &mut Queue {
        let queues = self.queues.get_mut(topic).expect("a record of the topic was taken");
        queues.get_mut(&partition).expect("a record of the partition was taken")
    }

    /// Notes that a task sends for a partition; says whether there was none.
    fn begin(&mut self, topic: &str, partition: i32) -> bool {
        !std::mem::replace(&mut self.queue(topic, partition).is_running, true)
    }
}

impl<E: Env> Inner<E> {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect(crate::NO_PANIC)
    }

    /// How many partitions a topic has. What is known of it is believed: its leaders may be away for a moment, and records
    /// can be taken meanwhile.
    async fn partitions(&self, topic: &str, wanted: Option<i32>) -> Result<usize, ClientError> {
        let has = |count: usize| wanted.is_none_or(|index| usize::try_from(index).is_ok_and(|at| at < count));
        if let Some(count) = self.client.partition_count(topic).filter(|count| has(*count)) {
            return Ok(count);
        }
        let within = TOPIC_WITHIN.min(self.config.delivery_timeout);
        let find = || async {
            // It may have more partitions by now.
            self.client.ask_for(&[topic], true).await?;
            let count = self.client.topic(topic).await?.leaders.len();
            let none =
                || ClientError::Broker(ErrorCode::LeaderNotAvailable, format!("{topic} has no partitions"));
            Some(count).filter(|count| 0 < *count).ok_or_else(none)
        };
        // The last failure says more, where there is one.
        let silence = self.client.env().sleep(within + Duration::from_secs(1));
        let found = until(silence, self.client.retry_for(within, find)).await;
        let count = found.unwrap_or_else(|| Err(self.client.silence()))?;
        if has(count) {
            return Ok(count);
        }
        let why = format!("{topic} has {count} partitions, and no number {}", wanted.unwrap_or_default());
        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, why))
    }

    /// Sends the batches of one partition, in order, until there are none.
    async fn run(self: Arc<Self>, topic: String, partition: i32) {
        let env = self.client.env().clone();
        loop {
            let (ready_at, wake) = {
                let mut state = self.state();
                let hurries_below = state.hurries_below;
                let queue = state.queue(&topic, partition);
                let Some(batch) = queue.batches.front() else {
                    queue.is_running = false;
                    return;
                };
                let is_ready = 1 < queue.batches.len()
                    || is_half_full(&self.config, batch)
                    || batch.number < hurries_below;
                (if is_ready { Mono(0) } else { batch.began + self.config.linger }, queue.wake.clone())
            };
            if env.now() < ready_at {
                until(env.sleep_until(ready_at), wake.notified()).await;
                continue;
            }
            let batch = self.state().queue(&topic, partition).batches.pop_front().expect("it was seen");
            let (number, bytes) = (batch.number, batch.bytes);
            self.settle(&topic, partition, batch).await;
            self.state().unsettled.remove(&number);
            self.room.add_permits(bytes);
            self.settled.notify_waiters();
        }
    }

    /// Sends the records of a batch, and tells their senders what became of them. A batch that is too large for the topic is
    /// sent in halves: a record that is too large alone takes no others with it.
    async fn settle(&self, topic: &str, partition: i32, mut batch: Batch) {
        let mut parts = vec![batch.builder];
        while let Some(mut records) = parts.pop() {
            let (mut identity, stored_at) = {
                let mut state = self.state();
                let queue = state.queue(topic, partition);
                (queue.identity, queue.stored_at)
            };
            let deadline = batch.began.max(stored_at) + self.config.delivery_timeout;
            let result = self.store(topic, partition, &mut records, &mut identity, deadline).await;
            {
                let mut state = self.state();
                let queue = state.queue(topic, partition);
                queue.identity = identity;
                queue.hindrance = None;
                if result.is_ok() {
                    queue.stored_at = self.client.env().now();
                }
            }
            // An identity that is still good says that no earlier try is in a log.
            let is_in_doubt = self.config.idempotent && identity.id.is_none();
            if result.as_ref().is_err_and(is_too_large) && 1 < records.count() && !is_in_doubt {
                let [first, second] = records.halves();
                parts.extend([second, first]);
                continue;
            }
            if let (Some(within), Err(why)) = (&self.within, &result) {
                within.fails(why);
            }
            batch
                .reports
                .tell(records.count() as usize, &result.map(|offset| Delivery { partition, offset }));
        }
    }

    /// Sends a batch until it is stored, refused, or its time is over; returns its base offset.
    async fn store(
        &self,
        topic: &str,
        partition: i32,
        records: &mut BatchBuilder,
        identity: &mut Identity,
        deadline: Mono,
    ) -> Result<i64, ClientError> {
        let env = self.client.env();
        // The last failure after which the batch may be in a log.
        let mut doubt = None;
        let mut last = ClientError::Timeout;
        let mut backoff = Backoff::new(self.client.config());
        while env.now() < deadline {
            if let Some(within) = &self.within {
                within.is_used();
                let current = Some(within.producer());
                if identity.id != current {
                    *identity = Identity { id: current, next_sequence: 0 };
                }
            }
            if self.config.idempotent && identity.id.is_none() {
                match self.new_identity().await {
                    Ok(id) => *identity = Identity { id: Some(id), next_sequence: 0 },
                    Err(e) if e.is_retriable() => {
                        self.client.note_retry(&e);
                        self.state().queue(topic, partition).hindrance = Some(e.clone());
                        last = e;
                        backoff.wait(env, deadline).await;
                        continue;
                    }
                    Err(e) => return Err(e),
                }
            }
            if self.config.idempotent {
                records.producer = identity.id;
                records.flags = if self.within.is_some() { attributes::TRANSACTIONAL } else { 0 };
                records.base_sequence = identity.next_sequence;
            }
            let leadership = self.client.leadership(topic, partition);
            match self.send_batch(topic, partition, records.build()).await {
                Ok(base) => {
                    identity.next_sequence = sequence_after(identity.next_sequence, records.count());
                    return Ok(base);
                }
                Err(e) if e.is_retriable() => {
                    self.client.note_retry(&e);
                    if !is_in_no_log(&e) {
                        doubt = Some(e.clone());
                    }
                    self.state().queue(topic, partition).hindrance = Some(e.clone());
                    last = e;
                    if !self.client.has_new_leader(topic, partition, leadership).await {
                        backoff.wait(env, deadline).await;
                    }
                }
                Err(e) => {
                    // Where no try before was stored, the sequence goes on: nothing of this batch is in a log.
                    if doubt.is_some() || !is_too_large(&e) {
                        identity.id = None;
                    }
                    return Err(e);
                }
            }
        }
        if doubt.is_some() {
            identity.id = None;
        }
        // A later failure must not say that nothing was stored.
        Err(doubt.filter(|_| is_in_no_log(&last)).unwrap_or(last))
    }

    async fn new_identity(&self) -> Result<(ProducerId, i16), ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let response: InitProducerIdResponse = self.client.call(ApiKey::InitProducerId, &request).await?;
        let why = Str::from_static(
            "no controller gives out ids of producers: look whether a majority of them is up",
        );
        let is_loading = ErrorCode::from_code(response.error_code) == ErrorCode::CoordinatorLoadInProgress;
        crate::check(response.error_code, is_loading.then_some(&why))?;
        Ok((ProducerId(response.producer_id), response.producer_epoch))
    }

    async fn send_batch(&self, topic: &str, partition: i32, records: Bytes) -> Result<i64, ClientError> {
        let (connection, info) = self.client.leader(topic, partition).await?;
        let data = PartitionProduceData { index: partition, records: Some(records) };
        let topic_data =
            TopicProduceData { name: Str::from(topic), topic_id: info.id, partition_data: vec![data] };
        let request = ProduceRequest {
            transactional_id: self.within.as_ref().map(|within| Str::from(within.id.as_str())),
            acks: self.config.acks,
            timeout_ms: self.client.config().request_timeout.as_millis() as i32,
            topic_data: vec![topic_data],
        };
        let version = connection.version(ApiKey::Produce)?;
        if self.config.acks == 0 {
            connection.post(ApiKey::Produce, version, &request, false)?;
            // Until then the records count as buffered: a broker that reads nothing holds up the producer, not its memory.
            let within = self.client.config().request_timeout;
            let Some(written) = until(self.client.env().sleep(within), connection.written()).await else {
                connection.close();
                return Err(ClientError::Timeout);
            };
            return written.map(|()| -1);
        }
        // On a slow link a batch waits behind those of other partitions: their answers show that it is on its way.
        let silence = self.client.config().request_timeout;
        let within = silence.max(self.config.delivery_timeout);
        let response: ProduceResponse =
            connection.call_while_heard((ApiKey::Produce, version), &request, silence, within).await?;
        let answer: &PartitionProduceResponse = response
            .responses
            .first()
            .and_then(|t| t.partition_responses.first())
            .ok_or(ClientError::Decode)?;
        let told = (answer.current_leader.leader_id, answer.current_leader.leader_epoch);
        if let Some(at) = response.node_endpoints.iter().find(|node| node.node_id == told.0) {
            self.client.told_leader(topic, partition, told.0, told.1, format!("{}:{}", at.host, at.port));
        }
        // A record's own error says more than that of its batch.
        let of_record = answer.record_errors.iter().find_map(|e| e.batch_index_error_message.as_ref());
        crate::check(answer.error_code, of_record.or(answer.error_message.as_ref()))?;
        Ok(answer.base_offset)
    }
}
