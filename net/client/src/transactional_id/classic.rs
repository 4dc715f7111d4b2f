//! The transaction protocol of clusters below `transaction.version=2`, such as Kafka 3. The producer tells the coordinator
//! about each partition and group before it writes there, and keeps its epoch from one transaction to the next.

use std::{collections::BTreeSet, time::Duration};

use ottla_base::env::Env;
use ottla_net::messages::{
    ApiKey,
    generated::{
        add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse},
        add_partitions_to_txn::{
            AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, request::AddPartitionsToTxnTopic,
        },
    },
};

use super::Identified;
use crate::{
    Client, ClientError,
    api::UpTo,
    coordinator::{Coordinator, Kind},
};

/// The last versions of requests that a broker takes for this protocol.
pub(crate) const PRODUCE_VERSION: i16 = 11;
pub(crate) const END: UpTo = UpTo(ApiKey::EndTxn, 4);
pub(crate) const OFFSETS: UpTo = UpTo(ApiKey::TxnOffsetCommit, 4);

/// What the coordinator knows of the open transaction.
pub(crate) struct Enlisted<E: Env> {
    coordinator: Coordinator<E>,
    pub(crate) partitions: BTreeSet<(String, i32)>,
}

impl<E: Env> Enlisted<E> {
    pub(crate) fn new(client: &Client<E>, id: &str) -> Enlisted<E> {
        Enlisted {
            coordinator: Coordinator::of(client.clone(), Kind::Transaction, id),
            partitions: BTreeSet::new(),
        }
    }

    pub(crate) async fn add_partition(
        &mut self,
        of: &Identified<E>,
        topic: &str,
        partition: i32,
        within: Duration,
    ) -> Result<(), ClientError> {
        let key = (topic.to_owned(), partition);
        if self.partitions.contains(&key) {
            return Ok(());
        }
        let (producer, epoch) = of.producer();
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: of.id.as_str().into(),
            v3_and_below_producer_id: producer.0,
            v3_and_below_producer_epoch: epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: topic.into(),
                partitions: vec![partition],
            }],
            ..Default::default()
        };
        let code = |response: &AddPartitionsToTxnResponse| {
            let mut results =
                response.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
            results.next().map_or(response.error_code, |result| result.partition_error_code)
        };
        self.coordinator
            .ask_with_retries(UpTo(ApiKey::AddPartitionsToTxn, 3), &request, within, code)
            .await?;
        self.partitions.insert(key);
        Ok(())
    }

    pub(crate) async fn add_group(
        &mut self,
        of: &Identified<E>,
        group: &str,
        within: Duration,
    ) -> Result<(), ClientError> {
        let (producer, producer_epoch) = of.producer();
        let request = AddOffsetsToTxnRequest {
            transactional_id: of.id.as_str().into(),
            producer_id: producer.0,
            producer_epoch,
            group_id: group.into(),
        };
        let code = |response: &AddOffsetsToTxnResponse| response.error_code;
        self.coordinator
            .ask_with_retries(UpTo(ApiKey::AddOffsetsToTxn, 3), &request, within, code)
            .await
            .map(drop)
    }
}
