//! Getting records back from the object store of a running cluster.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{
    Client, ClientConfig, ClientError, Env, check,
    messages::{
        ApiKey,
        generated::{
            adopt_store::{AdoptStoreRequest, AdoptStoreResponse},
            attach_history::{AttachHistoryRequest, AttachHistoryResponse, response::AttachedPartition},
        },
    },
};
use ottla_core::collect::FromItems;

use crate::{
    health,
    nodes::{Nodes, active_brokers},
};

/// These requests make several calls to the store for each partition.
const TIMEOUT: Duration = Duration::from_secs(600);

/// What to bring back.
#[derive(Default)]
pub struct Attach<'a> {
    /// The name of an existing topic, or the name that a deleted one had.
    pub topic: &'a str,
    /// Brings a deleted topic back under this name, also if another has its old one.
    pub new_name: Option<&'a str>,
    /// A time at which the records still existed, in milliseconds since 1970. `None` means all that the store has.
    pub at_ms: Option<i64>,
    /// Only validates the request, and changes nothing.
    pub is_dry_run: bool,
}

/// Extends a topic's partitions by their deleted records, or creates a deleted topic again. Returns each partition's result.
///
/// # Errors
/// The client may not alter the cluster, or the store has no such topic. Some brokers may have done their part.
pub async fn attach<E: Env>(
    client: &Client<E>,
    attach: &Attach<'_>,
) -> Result<Vec<AttachedPartition>, ClientError> {
    let all = client.describe_topics(None).await?;
    let existing = all
        .topics
        .iter()
        .find(|topic| attach.new_name.is_none() && topic.name.as_deref() == Some(attach.topic));
    let request = AttachHistoryRequest {
        topic: attach.topic.into(),
        create_as: existing.is_none().then(|| attach.new_name.unwrap_or(attach.topic).into()),
        timestamp: attach.at_ms.unwrap_or(-1),
        validate_only: attach.is_dry_run,
    };
    let unled = |index| AttachedPartition {
        index,
        problem: Some("no broker leads it now: try again".into()),
        ..Default::default()
    };
    let mut partitions = BTreeMap::from_items(
        (0..existing.map_or(0, |topic| topic.partitions.len() as i32)).map(|index| (index, unled(index))),
    );
    let mut addresses = Vec::from_iter(active_brokers(client).await?.into_values());
    addresses.truncate(if existing.is_some() { usize::MAX } else { 1 });
    for address in addresses {
        let config =
            ClientConfig { bootstrap: vec![address], request_timeout: TIMEOUT, ..client.config().clone() };
        let response: AttachHistoryResponse =
            client.reconfigured(config).call(ApiKey::AttachHistory, &request).await?;
        check(response.error_code, response.error_message.as_ref())?;
        partitions.extend(response.partitions.into_iter().map(|partition| (partition.index, partition)));
    }
    Ok(partitions.into_values().collect())
}

/// Makes the cluster the owner of its configured store, and returns notes for the operator.
///
/// # Errors
/// The client may not alter the cluster, or another cluster needs the store.
pub async fn adopt<E: Env>(client: &Client<E>, take_over: bool) -> Result<Vec<String>, ClientError> {
    let patient = client.reconfigured(ClientConfig { request_timeout: TIMEOUT, ..client.config().clone() });
    let response: AdoptStoreResponse =
        patient.call(ApiKey::AdoptStore, &AdoptStoreRequest { take_over }).await?;
    check(response.error_code, response.error_message.as_ref())?;
    Ok(response.notes.iter().map(ToString::to_string).collect())
}

/// The time of the newest state that can be restored whole. The active broker with the lowest id knows it.
/// With it come the topics whose records it lacks.
pub async fn restorable<E: Env>(
    nodes: &Nodes<E>,
    brokers: &BTreeMap<i32, String>,
) -> Option<(i64, Vec<String>)> {
    let description = health::describe(nodes, brokers.values().next()?, false).await.ok()??;
    Some((description.restorable_ms?, description.topics_without_backup))
}
