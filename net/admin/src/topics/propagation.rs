//! Waits until the brokers know of a change to topics.
//!
//! The controller responds once a change is committed. Brokers learn of it a moment later, and the next request may go to any of them.

use std::{ops::RangeInclusive, time::Duration};

use futures_util::future::join_all;
use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    messages::{ApiKey, generated::metadata::MetadataResponse},
};
use ottla_core::env::{net::join_address, until};

use super::requests::about;

/// The change is made in any case, so a broker that is down or far behind is not waited for longer.
const WAIT_MAX: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(5);

/// Returns once each broker reports a number of `partitions` for each topic. A missing topic has none.
pub(super) async fn await_brokers<E: Env>(
    client: &Client<E>,
    names: &[String],
    partitions: RangeInclusive<usize>,
) {
    let await_all = async {
        let Ok(cluster) = client.describe_topics(Some(&[])).await else { return };
        let mut calls = Vec::new();
        for broker in &cluster.brokers {
            calls.push(await_one(client, join_address(&broker.host, broker.port), names, &partitions));
        }
        join_all(calls).await;
    };
    until(client.env().sleep(WAIT_MAX), await_all).await;
}

async fn await_one<E: Env>(
    client: &Client<E>,
    address: String,
    names: &[String],
    partitions: &RangeInclusive<usize>,
) -> Result<(), ClientError> {
    let connection = client.connection_to(&address).await?;
    let request = about(names);
    // A user may be allowed to change a topic without being allowed to see it.
    let hidden = ErrorCode::TopicAuthorizationFailed.code();
    loop {
        let response: MetadataResponse = connection.call(ApiKey::Metadata, &request).await?;
        if response.topics.iter().all(|t| t.error_code == hidden || partitions.contains(&t.partitions.len()))
        {
            return Ok(());
        }
        client.env().sleep(PAUSE).await;
    }
}
