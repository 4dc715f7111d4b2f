//! Admin calls to inspect transactions and abort hanging ones (KIP-664).
//!
//! ```no_run
//! # use ottla_client::{Client, ClientError};
//! # async fn example(client: &Client) -> Result<(), ClientError> {
//! // Unblock consumers that are stuck at a hanging transaction.
//! for hanging in client.hanging_transactions("bills", 0).await? {
//!     client.abort_hanging(&hanging).await?;
//! }
//! # Ok(())
//! # }
//! ```

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::{collect::CollectTree, env::Env, errors::ErrorCode};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            describe_producers::{
                DescribeProducersRequest, DescribeProducersResponse, request::TopicRequest,
                response::ProducerState,
            },
            describe_transactions::{
                DescribeTransactionsRequest, DescribeTransactionsResponse, response::TransactionState,
            },
            list_transactions::{
                ListTransactionsRequest, ListTransactionsResponse, response::TransactionState as Listed,
            },
            write_txn_markers::{
                WriteTxnMarkersRequest, WriteTxnMarkersResponse,
                request::{WritableTxnMarker, WritableTxnMarkerTopic},
            },
        },
    },
    wire::Str,
};

use crate::{
    Client, ClientError,
    api::UpTo,
    check,
    coordinator::{Coordinator, Kind},
    metadata::about,
};

const DESCRIBE: UpTo = UpTo(ApiKey::DescribeTransactions, 0);
const STATE_TOPIC: &str = "__transaction_state";
/// The most ids or partitions in one request.
const BATCH_MAX: usize = 2_000;

/// The transactions of a missing coordinator look as if they hung, though they may be committed.
fn incomplete(why: &str) -> ClientError {
    ClientError::Broker(
        ErrorCode::CoordinatorNotAvailable,
        format!("not all transactions are known, as {why}"),
    )
}

/// A hanging transaction: one that is open in a partition, but that no coordinator will complete. `read_committed`
/// consumers cannot read past it.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, transaction_admin::Hanging};
/// # async fn watch(client: &Client) -> Result<(), ClientError> {
/// // Find the offset at which consumers are blocked.
/// for Hanging { topic, partition, from, producer, .. } in client.hanging_transactions("receipts", 0).await? {
///     println!("{topic}-{partition} is blocked at offset {from} by producer {producer}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hanging {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The transaction's first offset.
    pub from: i64,
    /// The producer's id.
    pub producer: i64,
    /// The producer's epoch.
    pub epoch: i32,
    /// The latest coordinator epoch that the partition has seen.
    pub coordinator_epoch: i32,
}

impl<E: Env> Client<E> {
    /// Lists the transactional ids of all coordinators, with their states.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn watch(client: &Client) -> Result<(), ClientError> {
    /// // Check for open transactions before maintenance.
    /// for listed in client.list_transactions().await? {
    ///     if listed.transaction_state == "Ongoing" {
    ///         println!("{} has an open transaction", listed.transactional_id);
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The list would be incomplete, because a broker is unreachable or a coordinator is loading or unavailable.
    pub async fn list_transactions(&self) -> Result<Vec<Listed>, ClientError> {
        self.list_transactions_in(&[]).await
    }

    /// Lists the ids in these states, or all if `states` is empty.
    async fn list_transactions_in(&self, states: &[&str]) -> Result<Vec<Listed>, ClientError> {
        let state_filters: Vec<Str> = states.iter().map(|state| Str::from(*state)).collect();
        let request = ListTransactionsRequest { state_filters, duration_filter: -1, ..Default::default() };
        let before = self.coordinators().await?;
        let answers: Vec<ListTransactionsResponse> =
            self.call_all(ApiKey::ListTransactions, &request).await?;
        if !before.is_empty() && before != self.coordinators().await? {
            return Err(incomplete("a coordinator has moved during the request: try again"));
        }
        let mut all = Vec::new();
        for answer in answers {
            check(answer.error_code, None)?;
            all.extend(answer.transaction_states);
        }
        all.sort_by(|a, b| a.transactional_id.cmp(&b.transactional_id));
        Ok(all)
    }

    /// Returns the leader and its epoch for each partition of the coordinators' topic.
    async fn coordinators(&self) -> Result<BTreeMap<i32, (i32, i32)>, ClientError> {
        let metadata = self.ask_metadata(about([STATE_TOPIC].into_iter(), false)).await?;
        let mut leaders = BTreeMap::new();
        for p in metadata.topics.iter().flat_map(|topic| &topic.partitions) {
            if !metadata.brokers.iter().any(|broker| broker.node_id == p.leader_id) {
                let index = p.partition_index;
                return Err(incomplete(&format!("{STATE_TOPIC}-{index} has no leader: start its brokers")));
            }
            leaders.insert(p.partition_index, (p.leader_id, p.leader_epoch));
        }
        Ok(leaders)
    }

    /// Describes the state of a transactional id.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, Env};
    /// # async fn watch(client: &Client) -> Result<(), ClientError> {
    /// // Show how long the transaction has been open.
    /// let cashier = client.describe_transaction("cashier-1").await?;
    /// if cashier.transaction_state == "Ongoing" {
    ///     println!("for {} ms", client.env().wall().0 - cashier.transaction_start_time_ms);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// There is no such id, or its coordinator cannot be reached.
    pub async fn describe_transaction(&self, id: &str) -> Result<TransactionState, ClientError> {
        let mut coordinator = Coordinator::of(self.clone(), Kind::Transaction, id);
        let request = DescribeTransactionsRequest { transactional_ids: vec![Str::from(id)] };
        let within = coordinator.within();
        let code = |answer: &DescribeTransactionsResponse| {
            answer.transaction_states.first().map_or(0, |state| state.error_code)
        };
        let answer = coordinator.ask(DESCRIBE, &request, within, code).await?;
        let state = answer.transaction_states.into_iter().next().ok_or(ClientError::Decode)?;
        check(state.error_code, Some(&state.transactional_id)).map(|()| state)
    }

    /// Describes many transactional ids, in their order, with one request to each broker. Ids that do not exist are left out.
    ///
    /// # Errors
    /// A broker is unreachable, or no coordinator responds for an id.
    #[doc(hidden)]
    pub async fn describe_transactions(&self, ids: &[Str]) -> Result<Vec<TransactionState>, ClientError> {
        let mut described = Vec::new();
        for batch in ids.chunks(BATCH_MAX) {
            let request = DescribeTransactionsRequest { transactional_ids: batch.to_vec() };
            let responses: Vec<DescribeTransactionsResponse> =
                self.call_all(ApiKey::DescribeTransactions, &request).await?;
            let mut states: Vec<TransactionState> =
                responses.into_iter().flat_map(|response| response.transaction_states).collect();
            states.retain(|state| state.error_code != ErrorCode::NotCoordinator.code());
            // While a coordinator moves, two brokers can respond for an id. The last in this order counts.
            states.sort_by_key(|state| (state.error_code == 0, state.producer_id, state.producer_epoch));
            let mut by_id: BTreeMap<Str, TransactionState> = BTreeMap::new();
            for state in states {
                by_id.insert(state.transactional_id.clone(), state);
            }
            for id in batch {
                let state =
                    by_id.remove(id).ok_or_else(|| incomplete("a coordinator has moved: try again"))?;
                if state.error_code != ErrorCode::TransactionalIdNotFound.code() {
                    check(state.error_code, Some(id))?;
                    described.push(state);
                }
            }
        }
        Ok(described)
    }

    /// Describes the producers that have written to a partition.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn watch(client: &Client) -> Result<(), ClientError> {
    /// // `read_committed` consumers cannot read past the first open transaction.
    /// for producer in client.describe_producers("receipts", 0).await? {
    ///     if 0 <= producer.current_txn_start_offset {
    ///         println!("producer {} since offset {}", producer.producer_id, producer.current_txn_start_offset);
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The partition has no leader now, or does not exist.
    pub async fn describe_producers(
        &self,
        topic: &str,
        partition: i32,
    ) -> Result<Vec<ProducerState>, ClientError> {
        let (connection, _) = self.leader(topic, partition).await?;
        let topics = vec![TopicRequest { name: Str::from(topic), partition_indexes: vec![partition] }];
        let answer: DescribeProducersResponse =
            connection.call(ApiKey::DescribeProducers, &DescribeProducersRequest { topics }).await?;
        let told = answer.topics.into_iter().flat_map(|topic| topic.partitions).next();
        let told = told.ok_or(ClientError::Decode)?;
        self.doubt(topic, check(told.error_code, told.error_message.as_ref()))?;
        Ok(told.active_producers)
    }

    /// Finds a partition's open transactions that no coordinator knows about.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn watch(client: &Client) -> Result<(), ClientError> {
    /// // Check periodically, because a hanging transaction blocks consumers until an operator aborts it.
    /// for partition in 0..client.partitions("receipts").await? {
    ///     let hanging = client.hanging_transactions("receipts", partition).await?;
    ///     println!("receipts-{partition}: {} transactions hang", hanging.len());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// A broker is unreachable, or a coordinator is unavailable.
    pub async fn hanging_transactions(
        &self,
        topic: &str,
        partition: i32,
    ) -> Result<Vec<Hanging>, ClientError> {
        self.hanging_transactions_in(&[(Str::from(topic), partition)]).await
    }

    /// Works like [`Client::hanging_transactions`] for many partitions, with a few requests to each broker.
    ///
    /// # Errors
    /// The same.
    #[doc(hidden)]
    pub async fn hanging_transactions_in(&self, places: &[(Str, i32)]) -> Result<Vec<Hanging>, ClientError> {
        let mut open = self.open_transactions_in(places).await?;
        if open.is_empty() {
            return Ok(open);
        }
        let producers: BTreeSet<i64> = open.iter().map(|one| one.producer).collect_tree();
        let mut listed = self.list_transactions_in(&["Ongoing", "PrepareCommit", "PrepareAbort"]).await?;
        listed.retain(|one| producers.contains(&one.producer_id));
        let mut ids: Vec<Str> = listed.into_iter().map(|one| one.transactional_id).collect();
        ids.dedup();
        let mut known: BTreeMap<(i64, Str, i32), i32> = BTreeMap::new();
        for state in self.describe_transactions(&ids).await? {
            for topic in &state.topics {
                for index in &topic.partitions {
                    known.insert(
                        (state.producer_id, topic.topic.clone(), *index),
                        state.producer_epoch.into(),
                    );
                }
            }
        }
        // A replica of the partition may be ahead of the coordinator's log, and know later epochs.
        open.retain(|one| {
            let key = (one.producer, Str::from(one.topic.as_str()), one.partition);
            known.get(&key).is_none_or(|epoch| one.epoch > *epoch)
        });
        // A transaction may have ended while the coordinators were asked.
        let mut suspects: Vec<(Str, i32)> =
            open.iter().map(|one| (Str::from(one.topic.as_str()), one.partition)).collect();
        suspects.dedup();
        let later = self.open_transactions_in(&suspects).await?;
        let later: BTreeSet<(String, i32, i64)> =
            later.into_iter().map(|one| (one.topic, one.partition, one.from)).collect_tree();
        open.retain(|one| later.contains(&(one.topic.clone(), one.partition, one.from)));
        Ok(open)
    }

    /// Returns the transactions that are open in these partitions, whether they hang or not, in the order of the partitions.
    async fn open_transactions_in(&self, places: &[(Str, i32)]) -> Result<Vec<Hanging>, ClientError> {
        let mut open = Vec::new();
        for batch in places.chunks(BATCH_MAX) {
            let mut names: Vec<&str> = batch.iter().map(|place| &*place.0).collect();
            names.dedup();
            self.ask_for(&names, false).await?;
            let mut by_leader = BTreeMap::new();
            for (name, index) in batch {
                let (connection, _) = self.leader(name, *index).await?;
                let address = connection.address().to_owned();
                let topics: &mut Vec<TopicRequest> =
                    &mut by_leader.entry(address).or_insert((connection, Vec::new())).1;
                match topics.last_mut().filter(|last| last.name == *name) {
                    Some(last) => last.partition_indexes.push(*index),
                    None => topics.push(TopicRequest { name: name.clone(), partition_indexes: vec![*index] }),
                }
            }
            for (connection, topics) in by_leader.into_values() {
                let response: DescribeProducersResponse =
                    connection.call(ApiKey::DescribeProducers, &DescribeProducersRequest { topics }).await?;
                for topic in &response.topics {
                    for result in &topic.partitions {
                        self.doubt(&topic.name, check(result.error_code, result.error_message.as_ref()))?;
                        let producers = result.active_producers.iter();
                        open.extend(producers.filter(|p| p.current_txn_start_offset >= 0).map(|p| Hanging {
                            topic: topic.name.to_string(),
                            partition: result.partition_index,
                            from: p.current_txn_start_offset,
                            producer: p.producer_id,
                            epoch: p.producer_epoch,
                            coordinator_epoch: p.coordinator_epoch,
                        }));
                    }
                }
            }
        }
        open.sort_by(|a, b| (&a.topic, a.partition, a.from).cmp(&(&b.topic, b.partition, b.from)));
        Ok(open)
    }

    /// Aborts a hanging transaction by writing an abort marker to its partition.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn free(client: &Client) -> Result<(), ClientError> {
    /// // `read_committed` consumers will skip the records of these transactions.
    /// for hanging in client.hanging_transactions("receipts", 0).await? {
    ///     client.abort_hanging(&hanging).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The partition's leader rejects the request, for example because a coordinator has completed the transaction.
    pub async fn abort_hanging(&self, hanging: &Hanging) -> Result<(), ClientError> {
        let (connection, _) = self.leader(&hanging.topic, hanging.partition).await?;
        let topic = WritableTxnMarkerTopic {
            name: Str::from(hanging.topic.as_str()),
            partition_indexes: vec![hanging.partition],
        };
        let marker = WritableTxnMarker {
            producer_id: hanging.producer,
            producer_epoch: hanging.epoch as i16,
            transaction_result: false,
            topics: vec![topic],
            // A partition that has heard of none takes the first.
            coordinator_epoch: hanging.coordinator_epoch.max(0),
            transaction_version: 0,
        };
        let request = WriteTxnMarkersRequest { markers: vec![marker] };
        let answer: WriteTxnMarkersResponse = connection.call(ApiKey::WriteTxnMarkers, &request).await?;
        let mut partitions = answer.markers.iter().flat_map(|m| &m.topics).flat_map(|t| &t.partitions);
        check(partitions.next().ok_or(ClientError::Decode)?.error_code, None)
    }
}
