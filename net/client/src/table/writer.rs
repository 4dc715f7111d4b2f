//! Updates a table in a transaction, and takes turns with the writers of other processes.

use std::time::Duration;

use ottla_base::{env::Env, errors::ErrorCode, planted};

use super::{Change, Table, View, topic::NewTopic};
use crate::{
    ClientError,
    producer::{ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};

/// How long one step of a transaction is retried before the update starts over.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// The bounds of the random pause before another attempt, which doubles with each failure.
const PAUSE_MIN_MS: u64 = 20;
const PAUSE_MAX_MS: u64 = 640;

pub(super) struct Writer<E: Env> {
    /// Absent during an attempt, so that one which fails or is dropped leaves no transaction to continue.
    producer: Option<TransactionalProducer<E>>,
}

/// The latest decision of an update.
struct Decision<T> {
    changes: Vec<Change>,
    result: T,
    /// The revision of the view on which it is based.
    revision: u64,
    /// A commit of the changes was requested, and may have succeeded.
    is_in_doubt: bool,
}

fn cause((TransactionError::Abort(why) | TransactionError::End(why)): TransactionError) -> ClientError {
    why
}

/// Whether a new producer may succeed where this one has failed.
fn has_lost_turn(e: &ClientError) -> bool {
    use ErrorCode::{
        InvalidProducerEpoch, InvalidProducerIdMapping, InvalidTxnState, OutOfOrderSequenceNumber,
        ProducerFenced, TransactionAbortable, UnknownProducerId,
    };
    matches!(
        e,
        ClientError::Broker(
            InvalidProducerEpoch
                | InvalidProducerIdMapping
                | InvalidTxnState
                | OutOfOrderSequenceNumber
                | ProducerFenced
                | TransactionAbortable
                | UnknownProducerId,
            _
        )
    )
}

impl<E: Env> Writer<E> {
    pub(super) fn new() -> Writer<E> {
        Writer { producer: None }
    }

    /// Retries until it is dropped, and leaves the last retriable error in `last_error`.
    pub(super) async fn update<V: View, T>(
        &mut self,
        table: &Table<V, E>,
        mut decide: impl FnMut(&V) -> (Vec<Change>, T),
        last_error: &mut ClientError,
    ) -> Result<T, ClientError> {
        let (env, mut decision, mut pause_ms) = (table.client.env(), None, PAUSE_MIN_MS);
        loop {
            match self.attempt(table, &mut decide, &mut decision).await {
                Ok(()) => return Ok(decision.expect("an attempt that succeeds has decided").result),
                Err(e) if has_lost_turn(&e) => {
                    *last_error = ClientError::Broker(
                        ErrorCode::ConcurrentTransactions,
                        format!("other processes keep writing: {e}"),
                    );
                }
                Err(e) if e.is_retriable() => *last_error = e,
                Err(e) => return Err(e),
            }
            table.client.note_retry(last_error);
            env.sleep(Duration::from_millis(1 + env.random_u64() % pause_ms)).await;
            pause_ms = PAUSE_MAX_MS.min(2 * pause_ms);
        }
    }

    async fn attempt<V: View, T>(
        &mut self,
        table: &Table<V, E>,
        decide: &mut impl FnMut(&V) -> (Vec<Change>, T),
        decision: &mut Option<Decision<T>>,
    ) -> Result<(), ClientError> {
        table.refresh().await?;
        let is_in_doubt = decision.as_ref().is_some_and(|decision| decision.is_in_doubt);
        let is_stored = || is_in_doubt && table.shared.awaited.lock().is_none();
        if is_stored() || !is_in_doubt && table.decide(decide, decision).changes.is_empty() {
            return Ok(());
        }
        let mut producer = match self.producer.take() {
            Some(producer) => {
                // The policy may have been changed since the producer was created.
                table.client.check_compacted(&table.config.topic).await?;
                producer
            }
            None => table.fence_others().await?,
        };
        producer.begin()?;
        // The barrier's offset proves where the log ends. A deposed leader could report an earlier end.
        let barrier = table.append(&producer, &[(table.config.barrier_key.clone(), None)]).await?;
        planted!("table/decides-before-the-barrier": barrier = 0);
        table.catch_up(Some(barrier)).await?;
        // Fencing has ended the earlier attempt's transaction, so its outcome is known now.
        let Some(decision) = (!is_stored())
            .then(|| table.decide(decide, decision))
            .filter(|decision| !decision.changes.is_empty())
        else {
            self.abort(producer).await;
            return Ok(());
        };
        let last = match table.append(&producer, &decision.changes).await {
            Err(e) if !e.is_retriable() && !has_lost_turn(&e) => {
                self.abort(producer).await;
                return Err(e);
            }
            last => last?,
        };
        (*table.shared.awaited.lock(), decision.is_in_doubt) = (Some(last), true);
        planted!("table/responds-before-reading-back", {
            table.client.env().spawn("commit", async move { drop(producer.commit().await) });
            return Ok(());
        });
        producer.commit().await.map_err(cause)?;
        self.producer = Some(producer);
        table.catch_up(Some(last + 1)).await?;
        let is_read_back = table.shared.awaited.lock().is_none();
        if is_read_back {
            Ok(())
        } else {
            Err(ClientError::Broker(ErrorCode::TransactionAbortable, "the records were aborted".into()))
        }
    }

    /// If this fails, the next writer or the coordinator's timeout aborts the transaction.
    async fn abort(&mut self, mut producer: TransactionalProducer<E>) {
        self.producer = producer.abort().await.ok().map(|()| producer);
    }
}

impl<V: View, E: Env> Table<V, E> {
    /// Decides again if the view has changed since the last decision.
    fn decide<'d, T>(
        &self,
        decide: &mut impl FnMut(&V) -> (Vec<Change>, T),
        last: &'d mut Option<Decision<T>>,
    ) -> &'d mut Decision<T> {
        let (view, revision) = &*self.shared.view.read();
        last.take_if(|last| last.revision != *revision);
        last.get_or_insert_with(|| {
            let (changes, result) = decide(view);
            Decision { changes, result, revision: *revision, is_in_doubt: false }
        })
    }

    async fn fence_others(&self) -> Result<TransactionalProducer<E>, ClientError> {
        self.client.ensure_compacted(&self.config.topic, &NewTopic::new(1, None)).await?;
        let config = ProducerConfig {
            linger: Duration::ZERO,
            delivery_timeout: STEP_TIMEOUT,
            ..ProducerConfig::default()
        };
        TransactionalProducer::create_with_timeout(
            self.client.clone(),
            &self.config.transactional_id,
            config,
            self.config.timeout,
        )
        .await
    }

    /// Returns the offset of the last record.
    async fn append(
        &self,
        producer: &TransactionalProducer<E>,
        changes: &[Change],
    ) -> Result<i64, ClientError> {
        let mut receipts = Vec::with_capacity(changes.len());
        for (key, value) in changes.iter().cloned() {
            receipts.push(
                producer
                    .post(ProducerRecord {
                        value,
                        partition: Some(0),
                        ..ProducerRecord::tombstone(&self.config.topic, key)
                    })
                    .await,
            );
        }
        let mut last = -1;
        for receipt in receipts {
            last = receipt.await?.offset;
        }
        Ok(last)
    }
}
