//! The conditions that an Ottla cluster reports about itself, and an operator's ways to accept a loss.

use std::time::Duration;

use ottla_client::{
    Client, ClientConfig, ClientError, Env, ErrorCode, check,
    cluster_admin::Place,
    messages::{
        ApiKey,
        generated::{
            abandon_partitions::{
                AbandonPartitionsRequest, AbandonPartitionsResponse, request::LostPartition,
            },
            acknowledge_loss::{AcknowledgeLossRequest, AcknowledgeLossResponse},
            describe_health::{DescribeHealthRequest, DescribeHealthResponse},
        },
    },
};
pub use ottla_core::health::{Condition, Severity};
use ottla_core::{
    env::until,
    health::report::{Description, Message},
};

use crate::nodes::{Nodes, active_brokers};

/// Most fenced brokers are down, so a survey does not wait long for one.
const FENCED_TIMEOUT: Duration = Duration::from_millis(500);

/// Asks one broker. Returns `None` for Kafka and for earlier releases.
pub(crate) async fn describe<E: Env>(
    nodes: &Nodes<E>,
    address: &str,
    include_replicas: bool,
) -> Result<Option<Description>, ClientError> {
    decode(nodes.call(address, ApiKey::DescribeHealth, &DescribeHealthRequest { include_replicas }).await)
}

fn decode(response: Result<DescribeHealthResponse, ClientError>) -> Result<Option<Description>, ClientError> {
    let response = match response {
        Err(ClientError::Unsupported(_) | ClientError::Broker(ErrorCode::UnsupportedVersion, _)) => {
            return Ok(None);
        }
        response => response?,
    };
    check(response.error_code, None)?;
    Description::decode(response.description).map(Some).map_err(|_| ClientError::Decode)
}

/// Asks a fenced broker. With a hung metadata disk, it may be unable to find the controller and report the cause.
pub(crate) async fn describe_fenced<E: Env>(
    nodes: &Nodes<E>,
    node: i32,
    address: &str,
) -> Option<Description> {
    let own =
        until(nodes.client.env().sleep(FENCED_TIMEOUT), describe(nodes, address, false)).await?.ok()??;
    (own.node == node).then_some(Description { metadata_offset: -1, ..own })
}

async fn describe_any<E: Env>(client: &Client<E>) -> Result<Description, ClientError> {
    let response = client.call(ApiKey::DescribeHealth, &DescribeHealthRequest::default()).await;
    Ok(decode(response)?.unwrap_or_default())
}

/// The controller's conditions, and the losses.
pub(crate) async fn of_controller<E: Env>(client: &Client<E>) -> Result<Vec<Condition>, ClientError> {
    Ok(describe_any(client).await?.conditions)
}

/// Takes each broker's own state from that broker, and the rest from the one with the latest metadata.
pub(crate) fn merge(mut all: Vec<Description>) -> Description {
    all.sort_by_key(|one| one.metadata_offset);
    let mut merged = all.pop().unwrap_or_default();
    merged.brokers.extend(all.into_iter().filter_map(|mut one| one.brokers.remove_entry(&one.node)));
    merged
}

/// Removes the losses with this id, and with this subject if one is given. Returns their subjects.
///
/// # Errors
/// There is none, the client may not alter the cluster, or no controller responds.
pub async fn acknowledge<E: Env>(
    client: &Client<E>,
    id: &str,
    subject: Option<&str>,
) -> Result<Vec<String>, ClientError> {
    let request = AcknowledgeLossRequest {
        id: id.to_owned().into(),
        subject: subject.map(|subject| subject.to_owned().into()),
    };
    let response: AcknowledgeLossResponse = client.call(ApiKey::AcknowledgeLoss, &request).await?;
    check(response.error_code, response.error_message.as_ref())?;
    Ok(response.subjects.iter().map(ToString::to_string).collect())
}

/// Starts partitions empty whose replicas are all in missing log directories: those of `places`, or all. Returns them.
/// After an error, some brokers may have done their part.
pub(crate) async fn abandon<E: Env>(
    client: &Client<E>,
    places: Option<&[Place]>,
) -> Result<Vec<Place>, ClientError> {
    let lost = |(topic, index): &Place| LostPartition { topic: topic.clone().into(), index: *index };
    let request =
        AbandonPartitionsRequest { partitions: places.map(|places| places.iter().map(lost).collect()) };
    let mut started = Vec::new();
    for address in active_brokers(client).await?.into_values() {
        let direct =
            client.reconfigured(ClientConfig { bootstrap: vec![address], ..client.config().clone() });
        let response: AbandonPartitionsResponse = direct.call(ApiKey::AbandonPartitions, &request).await?;
        check(response.error_code, response.error_message.as_ref())?;
        started.extend(
            response.partitions.iter().map(|partition| (partition.topic.to_string(), partition.index)),
        );
    }
    // The others have a leader by now. This is for those of which no replica was eligible.
    client.elect(Some(&started), true).await?;
    Ok(started)
}
