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

mod placing;
mod queues;
mod record;
mod reports;
mod sending;

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use ottla_base::{env::Env, record::Codec};
use tokio::sync::{Notify, Semaphore};

pub use self::record::{Delivery, DeliveryReport, ProducerRecord, Receipt};
use self::{placing::Handed, queues::State, reports::Reports};
use crate::{Client, ClientError, TokioEnv, transaction::Identified};

/// How a producer behaves. By default records are stored once, in order, on all replicas (acks -1, idempotent), in batches of at
/// most 64 KiB that wait for 5 ms, uncompressed; a record is tried for 120 s, and 32 MiB wait at most.
///
/// Records are taken while brokers are away. Until a broker has told of a topic, each of its records fails after 10 s: the topic is
/// missing, or no broker answers. Partitions that are added later are found within 5 minutes.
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
        let bytes = room_of(&self.0.config) - self.0.room.available_permits();
        // Records of a transaction that is left open never count.
        if 0 < bytes && self.0.within.is_none() {
            tracing::warn!(
                "a producer was dropped with {bytes} bytes of records that are not stored yet: they are still sent. `close` waits for them"
            );
        }
    }
}

/// The bytes of a buffer, as many as a semaphore can count.
fn room_of(config: &ProducerConfig) -> usize {
    config.buffer_bytes.min(u32::MAX as usize)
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

impl<E: Env> fmt::Debug for Producer<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Producer").field("config", &self.0.0.config).finish_non_exhaustive()
    }
}

impl<E: Env> Producer<E> {
    /// The earlier form of [`Producer::create`], which only warns of settings that do not go together.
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
    #[deprecated = "it takes settings that lose records: use `create`"]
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
        let room = Semaphore::new(room_of(&config));
        let (state, settled) = (Mutex::default(), Notify::new());
        Producer(Arc::new(Handle(Arc::new(Inner { client, config, state, room, settled, within }))))
    }

    /// A producer on a client.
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
            -1..=1 => return Ok(Producer::build(client, config, None)),
            _ => "acks: give 0, 1, or -1 for all",
        };
        Err(ClientError::Misuse(why.into()))
    }

    /// The earlier form of [`Producer::post`]. It also waits for a topic that is not known yet, and tells failures in two places.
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
    #[deprecated = "its `Ok` does not mean that the record is stored: use `deliver`, or `post` and its receipt"]
    pub async fn send(&self, record: ProducerRecord) -> Result<DeliveryReport, ClientError> {
        self.find_place(&record).await?;
        let (Handed::Placed(report) | Handed::Later(report)) =
            self.0.0.take(record, Reports::channel).await?;
        Ok(report)
    }

    /// Takes a record, and waits only while the buffer is full. The receipt tells where the record is stored, or why it is not.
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
        Receipt(self.0.0.take(record, Reports::ticket).await)
    }

    /// Waits until the partition of a record is known.
    pub(crate) async fn find_place(&self, record: &ProducerRecord) -> Result<(), ClientError> {
        self.0.0.find_place(record).await
    }

    /// Sends a record, and waits until it is stored.
    ///
    /// # Errors
    /// The record cannot be sent, or was given up: [`ClientError::may_be_stored`] tells whether it may be stored all the same.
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
        let placed = state.queues.values().flat_map(BTreeMap::values).map(|queue| &queue.hindrance);
        placed.chain(state.unplaced.values().map(|unplaced| &unplaced.hindrance)).flatten().next().cloned()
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
        // Records that wait for their topic get their batches only while the first wait lasts.
        let has_unplaced = !self.0.0.state().unplaced.is_empty();
        if has_unplaced {
            self.0.0.settle_all().await;
        }
        self.0.0.settle_all().await;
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

impl<E: Env> Inner<E> {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect(crate::NO_PANIC)
    }

    /// Hurries the batches that are there, and waits until they are settled.
    async fn settle_all(&self) {
        let below = {
            let mut state = self.state();
            state.hurries_below = state.next_batch;
            let queues = state.queues.values().flat_map(BTreeMap::values);
            queues.filter(|queue| queue.is_running).for_each(|queue| queue.wake.notify_one());
            state.next_batch
        };
        loop {
            let mut settled = std::pin::pin!(self.settled.notified());
            // Enable the notification before the look: a batch that is settled between the look and the wait
            // then wakes this task.
            settled.as_mut().enable();
            if self.state().unsettled.first().is_none_or(|first| below <= *first) {
                return;
            }
            settled.await;
        }
    }
}
