//! The state of tiered storage: where the records of tiered topics are, and what keeps brokers from using the object store.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use ottla_base::env::Env;
use ottla_net::{
    messages::{
        ApiKey,
        generated::describe_tiers::{
            DescribeTiersRequest, DescribeTiersResponse, response::DescribedTierPartition,
        },
    },
    wire::Str,
};

use crate::{Client, ClientError, check, cluster_admin::Place};

/// What the brokers report about tiered storage.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Tiers {
    /// Each broker's use of the object store, or why it has not responded. Brokers that lack the API are left out.
    pub brokers: BTreeMap<i32, Result<StoreReport, ClientError>>,
    /// The tiered partitions whose leaders have responded.
    pub partitions: BTreeMap<Place, Result<TierStatus, ClientError>>,
}

/// One broker's use of the object store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoreReport {
    /// Why the broker cannot use the store, and the fix.
    pub problem: Option<String>,
    /// Its first check of the store has not ended, so a problem would not be known yet.
    pub is_unchecked: bool,
    /// When the newest restore point was taken, if this broker takes them.
    pub restore_point_timestamp: Option<i64>,
    /// Why it cannot take restore points, and the fix.
    pub restore_point_problem: Option<String>,
}

/// A tiered partition, as its leader knows it. `None` stands for a figure that is not known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TierStatus {
    /// The first offset on the leader's disk.
    pub local_start: i64,
    /// The offset after the last uploaded record.
    pub uploaded_end: Option<i64>,
    /// The bytes on the leader's disk. Those that are uploaded already count for both tiers.
    pub local_bytes: u64,
    /// The bytes in the object store.
    pub remote_bytes: Option<u64>,
    /// The segments in the object store.
    pub remote_segments: Option<u64>,
    /// When the oldest record that is not uploaded arrived at the broker, if there is one.
    pub oldest_pending_timestamp: Option<i64>,
    /// Why the partition cannot be uploaded or read, and the fix.
    pub problem: Option<String>,
}

impl Tiers {
    /// Adds one broker's response to DescribeTiers.
    pub fn add(&mut self, broker: i32, response: Result<DescribeTiersResponse, ClientError>) {
        let response = response.and_then(|r| check(r.error_code, r.error_message.as_ref()).map(|()| r));
        let response = match response {
            Ok(response) => response,
            Err(ClientError::Unsupported(_)) => return,
            Err(e) => {
                self.brokers.insert(broker, Err(e));
                return;
            }
        };
        for topic in &response.topics {
            for partition in &topic.partitions {
                self.partitions.insert((topic.name.to_string(), partition.index), status_of(partition));
            }
        }
        let report = StoreReport {
            problem: response.store_problem.as_ref().map(Str::to_string),
            is_unchecked: response.is_store_unchecked,
            restore_point_timestamp: known(response.restore_point_timestamp),
            restore_point_problem: response.restore_point_problem.as_ref().map(Str::to_string),
        };
        self.brokers.insert(broker, Ok(report));
    }
}

fn known(number: i64) -> Option<i64> {
    (0 <= number).then_some(number)
}

fn status_of(partition: &DescribedTierPartition) -> Result<TierStatus, ClientError> {
    check(partition.error_code, None)?;
    Ok(TierStatus {
        local_start: partition.local_start_offset,
        uploaded_end: known(partition.uploaded_end_offset),
        local_bytes: partition.local_bytes.max(0) as u64,
        remote_bytes: partition.remote_bytes.try_into().ok(),
        remote_segments: partition.remote_segments.try_into().ok(),
        oldest_pending_timestamp: known(partition.oldest_pending_timestamp),
        problem: partition.problem.as_ref().map(Str::to_string),
    })
}

impl<E: Env> Client<E> {
    /// Asks every active broker about these topics, or about all. Topics that are not tiered, do not exist or may not be
    /// described are left out.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn watch(client: &Client) -> Result<(), ClientError> {
    /// for ((topic, partition), status) in client.describe_tiers(Some(&["flights"])).await?.partitions {
    ///     println!("{topic}-{partition} is uploaded up to {:?}", status?.uploaded_end);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The brokers cannot be listed. One that does not respond is noted in [`Tiers::brokers`].
    pub async fn describe_tiers(&self, topics: Option<&[&str]>) -> Result<Tiers, ClientError> {
        let topics = topics.map(|topics| topics.iter().map(|name| Str::from(*name)).collect());
        let request = DescribeTiersRequest { topics };
        let mut brokers = self.describe_cluster().await?.brokers;
        brokers.retain(|broker| !broker.is_fenced);
        let mut calls = Vec::new();
        for broker in &brokers {
            let address = ottla_base::env::net::join_address(&broker.host, broker.port);
            calls.push(self.describe_tiers_at(address, &request));
        }
        let mut tiers = Tiers::default();
        for (response, broker) in join_all(calls).await.into_iter().zip(&brokers) {
            tiers.add(broker.broker_id, response);
        }
        Ok(tiers)
    }

    async fn describe_tiers_at(
        &self,
        address: String,
        request: &DescribeTiersRequest,
    ) -> Result<DescribeTiersResponse, ClientError> {
        self.connection_to(&address).await?.call(ApiKey::DescribeTiers, request).await
    }
}
