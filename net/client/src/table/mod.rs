//! A compacted topic as a table that several processes read and change, without a leader.
//!
//! ```no_run
//! use std::collections::BTreeMap;
//!
//! use ottla_client::{Bytes, Client, table::{Table, TableConfig}};
//!
//! # async fn example() -> Result<(), ottla_client::ClientError> {
//! let table: Table<BTreeMap<Bytes, Bytes>> = Table::new(Client::to("localhost")?, TableConfig::new("owners"));
//! // Exactly one of all processes that run this gets `true`.
//! let claim = |owners: &BTreeMap<Bytes, Bytes>| match owners.get(&b"job"[..]) {
//!     Some(_) => (vec![], false),
//!     None => (vec![("job".into(), Some("worker-1".into()))], true),
//! };
//! let is_mine = table.update(claim).await?;
//! # Ok(()) }
//! ```
//!
//! All writers share one transactional id. An update begins a transaction with a *barrier* record, reads the topic up to that
//! record, decides, writes, commits, and reads its records back. Another writer has to fence this one first, which aborts the
//! transaction. So every committed update was decided on the result of all earlier ones.
//!
//! A table reads only when it is asked to, and costs nothing while it is idle.
//!
//! A program that writes its state by other means, or to several partitions, uses the table's parts:
//! [`Client::ensure_compacted`] and [`TopicReader`].

mod follower;
mod moved_keys;
mod reader;
mod topic;
mod writer;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_base::env::{Env, until};
use parking_lot::{Mutex, RwLock};
use tokio::sync::{mpsc, oneshot};

use self::{
    follower::{CatchUp, Follower},
    writer::Writer,
};
pub use self::{
    reader::{ReaderConfig, Replay, TopicReader},
    topic::NewTopic,
};
use crate::{Client, ClientError, TokioEnv, consumer::ConsumerRecord};

/// A key with its new value, or with `None` to delete it.
pub type Change = (Bytes, Option<Bytes>);

/// The state that a table builds from its topic.
pub trait View: Default + Send + Sync + 'static {
    /// Applies the next committed record.
    fn apply(&mut self, record: &ConsumerRecord);
}

impl<V: View> Replay for V {
    fn restart(&mut self) {
        *self = V::default();
    }

    fn replay(&mut self, records: &[ConsumerRecord]) {
        records.iter().for_each(|record| self.apply(record));
    }
}

impl View for BTreeMap<Bytes, Bytes> {
    fn apply(&mut self, record: &ConsumerRecord) {
        let Some(key) = &record.key else { return };
        match &record.value {
            // A slice would keep the whole fetch response in memory.
            Some(value) => self.insert(Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)),
            None => self.remove(key),
        };
    }
}

/// Configuration of a [`Table`]. All processes must use the same.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TableConfig {
    /// The topic, which has one partition. The first update creates it, with up to three replicas.
    pub topic: String,
    /// Default: `ottla-table-` and the topic.
    pub transactional_id: String,
    /// The key of the tombstone that begins each update. The view never sees it.
    pub barrier_key: Bytes,
    /// How long an update is retried. Default: 20 s.
    pub timeout: Duration,
}

impl TableConfig {
    /// The default configuration for a topic.
    pub fn new(topic: &str) -> TableConfig {
        TableConfig {
            topic: topic.into(),
            transactional_id: format!("ottla-table-{topic}"),
            barrier_key: "__barrier".into(),
            timeout: Duration::from_secs(20),
        }
    }
}

/// What the reading task shares with the table.
#[derive(Default)]
struct Shared<V> {
    /// The view, and a number that changes whenever the view does.
    view: RwLock<(V, u64)>,
    /// The offset of the last record of an update, until it has been read as committed.
    awaited: Mutex<Option<i64>>,
}

/// A compacted topic, materialized in memory. See the [module](self).
pub struct Table<V, E: Env = TokioEnv> {
    client: Client<E>,
    config: TableConfig,
    shared: Arc<Shared<V>>,
    reader: mpsc::UnboundedSender<CatchUp>,
    writer: tokio::sync::Mutex<Writer<E>>,
}

impl<V: View, E: Env> Table<V, E> {
    /// Creates an empty table. It connects on first use.
    pub fn new(client: Client<E>, config: TableConfig) -> Table<V, E> {
        let (shared, (reader, requests)) = (Arc::<Shared<V>>::default(), mpsc::unbounded_channel());
        client
            .env()
            .spawn("table", Follower::new(client.clone(), config.clone(), shared.clone()).run(requests));
        Table { client, config, shared, reader, writer: Writer::new().into() }
    }

    /// Looks at the view as of the last refresh or update.
    pub fn read<T>(&self, look: impl FnOnce(&V) -> T) -> T {
        look(&self.shared.view.read().0)
    }

    /// Reads all that the partition's leader knows to be committed. A topic that does not exist yet is empty. Concurrent calls
    /// share their requests, and reading continues if the future is dropped.
    ///
    /// # Errors
    /// The topic cannot be read now. The view stays as it is.
    pub async fn refresh(&self) -> Result<(), ClientError> {
        self.catch_up(None).await
    }

    async fn catch_up(&self, end: Option<i64>) -> Result<(), ClientError> {
        let (done, result) = oneshot::channel();
        self.reader.send(CatchUp { end, done }).map_err(|_| ClientError::Disconnected)?;
        result.await.unwrap_or(Err(ClientError::Disconnected))
    }

    /// Atomically stores the changes that `decide` derives from the current view, and returns its result once the view has them.
    ///
    /// `decide` runs again whenever another writer came first. If it returns no changes, nothing is written.
    ///
    /// # Errors
    /// The topic is unsuitable, or the cluster refuses or is unavailable. After a [retriable](ClientError::is_retriable) error,
    /// or if the future is dropped, either all of the changes are stored or none.
    pub async fn update<T: Send>(
        &self,
        decide: impl FnMut(&V) -> (Vec<Change>, T) + Send,
    ) -> Result<T, ClientError> {
        let (env, mut last_error) = (self.client.env(), ClientError::Timeout);
        let update = async { self.writer.lock().await.update(self, decide, &mut last_error).await };
        let result = until(env.sleep(self.config.timeout), Box::pin(update)).await;
        result.unwrap_or(Err(last_error))
    }
}
