//! Transactions: atomic writes to several partitions, optionally together with consumer offsets.
//!
//! ```no_run
//! use ottla_client::{
//!     Client,
//!     producer::{ProducerConfig, ProducerRecord},
//!     transaction::{TransactionError, TransactionalProducer},
//! };
//!
//! # async fn transfer() -> Result<(), TransactionError> {
//! let client = Client::to("127.0.0.1:9092")?;
//! let mut producer = TransactionalProducer::create(client, "transfers", ProducerConfig::default()).await?;
//! producer.begin()?;
//! producer.send(ProducerRecord::new("debits", "Ada: 10")).await?;
//! producer.send(ProducerRecord::new("credits", "Bob: 10")).await?;
//! match producer.commit().await {
//!     // Both records are committed. `read_committed` consumers see them shortly afterwards.
//!     Ok(()) => {}
//!     // Abort, then retry in a new transaction. A group consumer must `rewind` to read its input again.
//!     Err(TransactionError::Abort(_)) => producer.abort().await?,
//!     // The producer was fenced, or the outcome is unknown. Create a new producer.
//!     Err(e) => return Err(e),
//! }
//! # Ok(())
//! # }
//! ```
//!
//! Creating a producer fences earlier producers with the same transactional id and aborts their open transaction.
//!
//! In a consume-transform-produce loop, [`TransactionalProducer::send_offsets`] commits the input offsets together
//! with the output, so that a crash neither duplicates nor skips records. Such a loop must follow four rules:
//!
//! - Disable `auto_commit`, which would commit offsets consumed by an aborted transaction.
//! - Use the [`Membership`] from the transaction's first poll. A later one would hide that partitions were revoked in
//!   between.
//! - Call [`rewind`](crate::group::GroupConsumer::rewind) after an abort and after replacing the producer.
//! - If a `commit` or `abort` future is dropped, call it again. If a `send_offsets` future is dropped, the
//!   transaction can only be aborted.
//!
//! If the application dies in a transaction, the group cannot resume the partitions whose offsets it sent until that
//! transaction ends. This happens when a producer with the same id is created, or when the transaction [times
//! out](TransactionalProducer::create_with_timeout). While no broker responds, each call retries for
//! [`ProducerConfig::delivery_timeout`].

use std::{fmt, sync::Arc, time::Duration};

use ottla_base::{env::Env, errors::ErrorCode, types::ProducerId};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            end_txn::{EndTxnRequest, EndTxnResponse},
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
            txn_offset_commit::{
                TxnOffsetCommitRequest, TxnOffsetCommitResponse,
                request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
            },
        },
    },
    wire::Str,
};

use crate::{
    Client, ClientError, TokioEnv,
    api::UpTo,
    coordinator::{Coordinator, Kind},
    group::{Commits, Membership},
    member::{Commit, by_topic},
    outlined::outlined,
    position::LogPosition,
    producer::{Producer, ProducerConfig, ProducerRecord, Receipt},
    transactional_id::{Identified, classic},
};

const INIT: UpTo = UpTo(ApiKey::InitProducerId, 5);
const END: UpTo = UpTo(ApiKey::EndTxn, 5);
const OFFSETS: UpTo = UpTo(ApiKey::TxnOffsetCommit, 5);
/// A transaction that is open for longer is aborted, where the program says no other time.
const TIMEOUT: Duration = Duration::from_secs(60);

/// An error in a transaction. The variant determines how to recover.
///
/// ```no_run
/// # use ottla_client::transaction::{TransactionError, TransactionalProducer};
/// # async fn end(transfers: &mut TransactionalProducer) -> Result<(), TransactionError> {
/// match transfers.commit().await {
///     Err(TransactionError::Abort(why)) => {
///         eprintln!("no money has moved, and the customer may try again: {why}");
///         transfers.abort().await
///     }
///     // Either the commit succeeded, or the producer must be replaced.
///     ended => ended,
/// }
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionError {
    /// An abortable error. Abort the transaction; the producer can then begin another.
    Abort(ClientError),
    /// A fatal error: the producer was fenced, or the transaction's outcome is unknown. Create a new producer with
    /// the same id, which waits until the outcome is decided.
    ///
    /// The exception is [`ClientError::Misuse`]: the call had no effect, and the producer remains usable.
    End(ClientError),
}

impl TransactionError {
    /// Returns whether the producer was fenced.
    ///
    /// Either a newer producer has the same transactional id, or the coordinator aborted the transaction after a
    /// timeout or at an operator's request. Repeated fencing usually means that two instances share an id.
    ///
    /// ```
    /// # use ottla_client::{ClientError, ErrorCode, transaction::TransactionError};
    /// // Count fencing errors in a metric.
    /// let mut fenced = 0;
    /// let why = TransactionError::End(ClientError::Broker(ErrorCode::ProducerFenced, String::new()));
    /// if why.is_fenced() {
    ///     fenced += 1;
    /// }
    /// assert_eq!(fenced, 1);
    /// ```
    pub fn is_fenced(&self) -> bool {
        use ErrorCode::{InvalidProducerEpoch, InvalidTxnState, ProducerFenced};
        let TransactionError::End(ClientError::Broker(code, _)) = self else { return false };
        matches!(code, InvalidProducerEpoch | InvalidTxnState | ProducerFenced)
    }
}

impl fmt::Display for TransactionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TransactionError::End(why) if self.is_fenced() => {
                write!(
                    f,
                    "another producer has its transactional id, its transaction took too long, or an operator aborted it: {why}"
                )
            }
            TransactionError::Abort(why) => write!(f, "the transaction must be aborted: {why}"),
            TransactionError::End(ClientError::Misuse(why)) => f.write_str(why),
            TransactionError::End(why) => {
                write!(f, "the producer can no longer be used, create a new one: {why}")
            }
        }
    }
}

impl std::error::Error for TransactionError {}

impl From<ClientError> for TransactionError {
    /// Wraps an error that occurred outside a transaction, or an invalid use of the API.
    fn from(why: ClientError) -> TransactionError {
        TransactionError::End(why)
    }
}

/// A producer that writes records in transactions.
///
/// ```no_run
/// # use ottla_client::{producer::ProducerRecord, transaction::{TransactionError, TransactionalProducer}};
/// # async fn sell(sales: &mut TransactionalProducer) -> Result<(), TransactionError> {
/// // Write the order and its bill atomically.
/// sales.begin()?;
/// let order = sales.post(ProducerRecord::new("orders", "2 books")).await;
/// let bill = sales.post(ProducerRecord::new("bills", "24.00")).await;
/// match (order.await, bill.await) {
///     (Ok(_), Ok(_)) => sales.commit().await,
///     _ => sales.abort().await,
/// }
/// # }
/// ```
pub struct TransactionalProducer<E: Env = TokioEnv> {
    client: Client<E>,
    producer: Producer<E>,
    identified: Arc<Identified<E>>,
    timeout: Duration,
    coordinator: Coordinator<E>,
    /// How long a call is tried.
    within: Duration,
    is_open: bool,
    /// A call of `send_offsets` was dropped before its answer.
    lacks_offsets: bool,
    /// EndTxn was sent and has had no answer: whether it commits.
    ending: Option<bool>,
}

impl<E: Env> fmt::Debug for TransactionalProducer<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = &self.identified.id;
        f.debug_struct("TransactionalProducer").field("id", id).finish_non_exhaustive()
    }
}

impl<E: Env> TransactionalProducer<E> {
    /// Creates a producer with this transactional id. Earlier producers with the same id are fenced, and their open
    /// transaction is aborted.
    ///
    /// # Errors
    /// The configuration is incompatible with transactions, the cluster supports no transactions, or no
    /// coordinator responds.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, producer::ProducerConfig, transaction::TransactionalProducer};
    /// # async fn start(client: Client, instance: u32) -> Result<(), ClientError> {
    /// // Each instance needs a unique id that is stable across restarts.
    /// let id = format!("billing-{instance}");
    /// let bills = TransactionalProducer::create(client, &id, ProducerConfig::default()).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn create(
        client: Client<E>,
        id: &str,
        config: ProducerConfig,
    ) -> Result<TransactionalProducer<E>, ClientError> {
        TransactionalProducer::create_with_timeout(client, id, config, TIMEOUT).await
    }

    /// Creates a producer with a transaction timeout other than the default of 60 s (`transaction.timeout.ms`).
    ///
    /// The coordinator aborts a transaction that stays open longer. An open transaction blocks `read_committed`
    /// consumers of its partitions.
    ///
    /// # Errors
    /// The timeout exceeds the broker's maximum. See also [`create`](TransactionalProducer::create).
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError, producer::ProducerConfig, transaction::TransactionalProducer};
    /// # async fn start(client: Client) -> Result<(), ClientError> {
    /// // Allow ten minutes for a bulk import in one transaction.
    /// let timeout = Duration::from_secs(600);
    /// let config = ProducerConfig::default();
    /// let prices = TransactionalProducer::create_with_timeout(client, "price-import", config, timeout).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn create_with_timeout(
        client: Client<E>,
        id: &str,
        config: ProducerConfig,
        timeout: Duration,
    ) -> Result<TransactionalProducer<E>, ClientError> {
        if id.is_empty() || !config.idempotent || config.acks != -1 {
            return Err(ClientError::Misuse(
                "transactions need an id, idempotence and the acknowledgement of all replicas (acks -1)"
                    .into(),
            ));
        }
        let deadline = client.env().now() + config.delivery_timeout;
        let level = client.feature("transaction.version", deadline).await?;
        let classic = (level < 2).then(|| classic::Enlisted::new(&client, id));
        let mut coordinator = Coordinator::of(client.clone(), Kind::Transaction, id);
        let producer = begin(&mut coordinator, id, timeout, None, deadline.since(client.env().now())).await?;
        let identified = Arc::new(Identified::new(id, producer, classic));
        let producer = Producer::within(client.clone(), config, identified.clone());
        let within = config.delivery_timeout;
        Ok(TransactionalProducer {
            client,
            producer,
            identified,
            timeout,
            coordinator,
            within,
            is_open: false,
            lacks_offsets: false,
            ending: None,
        })
    }

    /// Begins a transaction.
    ///
    /// # Errors
    /// A transaction is already open.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, transaction::{TransactionError, TransactionalProducer}};
    /// # async fn write_bill(_: &TransactionalProducer, _: &str) -> Result<(), ClientError> { Ok(()) }
    /// # async fn write_bills(bills: &mut TransactionalProducer) -> Result<(), TransactionError> {
    /// // Use one transaction per customer, so that a failure affects only one bill.
    /// for customer in ["Ada", "Bob"] {
    ///     bills.begin()?;
    ///     match write_bill(bills, customer).await {
    ///         Ok(()) => bills.commit().await?,
    ///         Err(_) => bills.abort().await?,
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn begin(&mut self) -> Result<(), ClientError> {
        if self.is_open {
            return Err(ClientError::Misuse("a transaction is open: commit or abort it first".into()));
        }
        self.is_open = true;
        Ok(())
    }

    /// Checks that the transaction can go on, or be ended by a commit or an abort.
    fn needs_transaction(&self, commits: Option<bool>) -> Result<(), ClientError> {
        let why = match self.ending.filter(|ending| commits != Some(*ending)) {
            Some(true) => "a commit got no response and may have succeeded: commit again",
            Some(false) => "an abort got no response: abort again",
            None if self.is_open => return Ok(()),
            None => "no transaction is open: begin one first",
        };
        Err(ClientError::Misuse(why.into()))
    }

    /// Adds a record to the open transaction.
    ///
    /// There is no need to wait for an acknowledgement: if any record fails, the commit fails too. The first record
    /// for a topic waits for that topic's metadata.
    ///
    /// ```no_run
    /// # use ottla_client::{producer::ProducerRecord, transaction::{TransactionError, TransactionalProducer}};
    /// # async fn transfer(transfers: &mut TransactionalProducer) -> Result<(), TransactionError> {
    /// // Write the debit and the credit atomically.
    /// transfers.begin()?;
    /// transfers.send(ProducerRecord::new("debits", "Ada: 10")).await?;
    /// transfers.send(ProducerRecord::new("credits", "Bob: 10")).await?;
    /// transfers.commit().await
    /// # }
    /// ```
    ///
    /// # Errors
    /// The record is rejected, or no transaction is open.
    pub async fn send(&self, record: ProducerRecord) -> Result<(), TransactionError> {
        self.needs_transaction(None).map_err(judged)?;
        self.producer
            .find_place(&record)
            .await
            .inspect_err(|why| self.identified.fails(why))
            .map_err(judged)?;
        match self.post(record).await.refusal() {
            Some(why) => Err(judged(why)),
            None => Ok(()),
        }
    }

    /// Adds a record to the open transaction without waiting for a broker, and returns a receipt for its partition
    /// and offset. If the record is rejected, the transaction cannot be committed.
    ///
    /// ```no_run
    /// # use futures_util::future::try_join_all;
    /// # use ottla_client::{producer::ProducerRecord, transaction::{TransactionError, TransactionalProducer}};
    /// # async fn order(orders: &mut TransactionalProducer, items: Vec<String>) -> Result<(), TransactionError> {
    /// // `read_committed` consumers see all items of the order or none.
    /// let mut receipts = Vec::new();
    /// for item in items {
    ///     receipts.push(orders.post(ProducerRecord::new("items", item).with_key("order-12")).await);
    /// }
    /// match try_join_all(receipts).await {
    ///     Ok(_) => orders.commit().await,
    ///     Err(_) => orders.abort().await,
    /// }
    /// # }
    /// ```
    pub async fn post(&self, record: ProducerRecord) -> Receipt {
        if let Err(why) = self.needs_transaction(None) {
            return Receipt::failed(why);
        }
        let receipt = self.producer.post(record).await;
        receipt.refusal().iter().for_each(|why| self.identified.fails(why));
        receipt
    }

    /// Adds consumer offsets to the open transaction. Each offset is that of the next record to consume.
    ///
    /// `member` identifies the consumer (see [`GroupConsumer::membership`](crate::group::GroupConsumer::membership)).
    /// The coordinator rejects a member that has lost its partitions.
    ///
    /// # Errors
    /// The offsets cannot be committed.
    ///
    /// ```no_run
    /// # use ottla_client::{group::{Commits, GroupConsumer}, producer::ProducerRecord};
    /// # use ottla_client::transaction::{TransactionError, TransactionalProducer};
    /// # async fn bill(orders: &mut GroupConsumer, bills: &mut TransactionalProducer) -> Result<(), TransactionError> {
    /// // Each order gets exactly one bill. After a crash, the next run starts at the first unbilled order.
    /// for order in orders.poll().await? {
    ///     bills.begin()?;
    ///     bills.send(ProducerRecord::new("bills", order.value.unwrap_or_default())).await?;
    ///     let read = Commits::from([((order.topic.to_string(), order.partition), order.offset + 1)]);
    ///     bills.send_offsets(&orders.membership(), &read).await?;
    ///     bills.commit().await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn send_offsets(
        &mut self,
        member: &Membership,
        offsets: &Commits,
    ) -> Result<(), TransactionError> {
        self.needs_transaction(None)?;
        if offsets.is_empty() {
            return Ok(());
        }
        self.identified.is_used();
        let producer = self.identified.producer();
        let request = offsets_request(&self.identified.id, producer, member, without_metadata(offsets));
        let mut coordinator = Coordinator::new(self.client.clone(), &member.group);
        let lacked = std::mem::replace(&mut self.lacks_offsets, true);
        let answered = async {
            let mut api = OFFSETS;
            if let Some(enlisted) = &self.identified.classic {
                enlisted.lock().await.add_group(&self.identified, &member.group, self.within).await?;
                api = classic::OFFSETS;
            }
            coordinator.ask_with_retries(api, &request, self.within, offsets_error).await
        }
        .await;
        self.lacks_offsets = lacked;
        if let Err(why) = answered {
            self.identified.fails(&why);
            return Err(judged(why));
        }
        Ok(())
    }

    /// Waits until all records of the transaction are acknowledged, then commits it.
    ///
    /// # Errors
    /// [`TransactionError::Abort`] if a record failed, or [`TransactionError::End`] if the outcome is unknown.
    ///
    /// ```no_run
    /// # use ottla_client::transaction::{TransactionError, TransactionalProducer};
    /// # async fn sell(sales: &mut TransactionalProducer) -> Result<(), TransactionError> {
    /// // Confirm the order only after the commit.
    /// sales.commit().await?;
    /// println!("Your order is on its way.");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn commit(&mut self) -> Result<(), TransactionError> {
        self.needs_transaction(Some(true))?;
        if self.lacks_offsets {
            self.identified
                .fails(&ClientError::Misuse("send_offsets was dropped before it completed".into()));
        }
        // The transaction has noted each failure itself.
        _ = self.producer.flush().await;
        match self.identified.failure() {
            Some(why) => Err(judged(why)),
            None => self.end(true).await,
        }
    }

    /// Aborts the transaction. `read_committed` consumers never see its records.
    ///
    /// # Errors
    /// The producer is no longer usable. The transaction is still aborted, either by the next producer with the same
    /// id or by its timeout.
    ///
    /// ```no_run
    /// # use ottla_client::{producer::ProducerRecord, transaction::{TransactionError, TransactionalProducer}};
    /// # async fn sell(sales: &mut TransactionalProducer, stock: u32) -> Result<(), TransactionError> {
    /// let order = sales.post(ProducerRecord::new("orders", "2 books")).await;
    /// if stock < 2 {
    ///     // Out of stock: discard the order.
    ///     return sales.abort().await;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn abort(&mut self) -> Result<(), TransactionError> {
        self.needs_transaction(Some(false))?;
        // Records that come later would be refused.
        _ = self.producer.flush().await;
        self.end(false).await
    }

    /// Has the coordinator end the transaction, and returns the identity for the next one.
    async fn request_end(&mut self, commits: bool) -> Result<(ProducerId, i16), ClientError> {
        let (id, current) = (&*self.identified.id, self.identified.producer());
        let request = EndTxnRequest {
            transactional_id: Str::from(id),
            producer_id: current.0.0,
            producer_epoch: current.1,
            committed: commits,
        };
        let code = |answer: &EndTxnResponse| answer.error_code;
        let Some(enlisted) = &self.identified.classic else {
            let mut ended = self.coordinator.ask_with_retries(END, &request, self.within, code).await;
            // The leaders may have opened the transaction at a new coordinator. In Ottla 0.2.0, the previous one refuses
            // the commit until it learns of its successor.
            if matches!(ended, Err(ClientError::Broker(ErrorCode::InvalidTxnState, _))) {
                self.coordinator.rediscover().await;
                ended = self.coordinator.ask_with_retries(END, &request, self.within, code).await;
            }
            return ended.map(|ended| (ProducerId(ended.producer_id), ended.producer_epoch));
        };
        enlisted.lock().await.partitions.clear();
        let has_failed = self.lacks_offsets || self.identified.failure().is_some();
        match self.coordinator.ask_with_retries(classic::END, &request, self.within, code).await {
            // After a failure the sequence numbers are in doubt, which takes a new epoch (KIP-360). The coordinator may not
            // have heard of the transaction at all.
            Ok(_) | Err(ClientError::Broker(ErrorCode::InvalidTxnState, _)) if has_failed => {
                begin(&mut self.coordinator, id, self.timeout, Some(current), self.within).await
            }
            ended => ended.map(|_| current),
        }
    }

    async fn end(&mut self, commits: bool) -> Result<(), TransactionError> {
        outlined(async move {
            let (producer, epoch) = self.identified.producer();
            if self.identified.was_used() {
                self.ending = Some(commits);
                let ended = self.request_end(commits).await;
                self.ending = None;
                let ended = ended.map_err(|why| match judged(why) {
                    // An earlier try may have committed it; and nobody else can abort it.
                    TransactionError::Abort(why) if !commits || why.is_retriable() => {
                        TransactionError::End(why)
                    }
                    why => why,
                })?;
                self.identified.goes_on_as(ended);
            } else {
                // The coordinator does not know of the transaction: it had no record, or one that was refused.
                self.identified.goes_on_as((producer, epoch));
            }
            (self.is_open, self.lacks_offsets) = (false, false);
            Ok(())
        })
        .await
    }
}

/// Whether the next transaction may succeed, or the producer is over.
fn judged(why: ClientError) -> TransactionError {
    let is_over = match &why {
        ClientError::Broker(code, _) => matches!(
            code,
            ErrorCode::InvalidProducerEpoch
                | ErrorCode::ProducerFenced
                | ErrorCode::InvalidProducerIdMapping
                | ErrorCode::InvalidTxnState
                | ErrorCode::TransactionalIdAuthorizationFailed
        ),
        ClientError::Unsupported(_) | ClientError::Decode => true,
        ClientError::Connect(_) | ClientError::Disconnected | ClientError::Timeout => true,
        ClientError::Misuse(_) => false,
    };
    if is_over { TransactionError::End(why) } else { TransactionError::Abort(why) }
}

fn without_metadata(offsets: &Commits) -> impl Iterator<Item = Commit<'_>> {
    offsets
        .iter()
        .map(|((topic, index), offset)| (topic.as_str(), *index, (LogPosition::at(*offset), Str::new())))
}

/// The request that adds a group's offsets to the open transaction.
pub(crate) fn offsets_request<'a>(
    id: &str,
    (producer, producer_epoch): (ProducerId, i16),
    member: &Membership,
    offsets: impl Iterator<Item = Commit<'a>>,
) -> TxnOffsetCommitRequest {
    let partition = |partition_index, position: LogPosition, metadata| TxnOffsetCommitRequestPartition {
        partition_index,
        committed_offset: position.offset,
        committed_leader_epoch: position.leader_epoch,
        committed_metadata: Some(metadata),
    };
    let topic = |(name, partitions)| TxnOffsetCommitRequestTopic { name, partitions };
    TxnOffsetCommitRequest {
        transactional_id: Str::from(id),
        group_id: Str::from(member.group.as_str()),
        producer_id: producer.0,
        producer_epoch,
        generation_id_or_member_epoch: member.generation,
        member_id: Str::from(member.member.as_str()),
        group_instance_id: member.instance.as_deref().map(Str::from),
        topics: by_topic(offsets, partition).map(topic).collect(),
    }
}

/// The first error code of the partitions in its response, or 0.
pub(crate) fn offsets_error(response: &TxnOffsetCommitResponse) -> i16 {
    let mut codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|p| p.error_code);
    codes.find(|code| *code != 0).unwrap_or(0)
}

/// Takes the identity of a producer whose transactions have that long; waits until what another has left open is aborted.
pub(crate) async fn begin<E: Env>(
    coordinator: &mut Coordinator<E>,
    id: &str,
    timeout: Duration,
    current: Option<(ProducerId, i16)>,
    within: Duration,
) -> Result<(ProducerId, i16), ClientError> {
    let (producer, producer_epoch) = current.unwrap_or((ProducerId(-1), -1));
    let request = InitProducerIdRequest {
        transactional_id: Some(Str::from(id)),
        transaction_timeout_ms: timeout.as_millis().try_into().unwrap_or(i32::MAX),
        producer_id: producer.0,
        producer_epoch,
        ..Default::default()
    };
    let code = |answer: &InitProducerIdResponse| answer.error_code;
    let begun = coordinator.ask_with_retries(INIT, &request, within, code).await?;
    Ok((ProducerId(begun.producer_id), begun.producer_epoch))
}

/// Aborts what is open under a transactional id, and ends its producer.
pub(crate) async fn terminate<E: Env>(client: &Client<E>, id: &str) -> Result<(), ClientError> {
    let mut coordinator = Coordinator::of(client.clone(), Kind::Transaction, id);
    begin(&mut coordinator, id, TIMEOUT, None, client.config().request_timeout).await.map(drop)
}
