//! Finds workers of Kafka Connect that use this worker's topics under another `group.id`. Both would run
//! every connector.

use std::collections::BTreeSet;

use ottla_base::{collect::FromItems, env::Env};

use super::Worker;
use crate::{Error, Result, VERSION};

/// Fails if a member of another Connect group has written a status. Groups that cannot be described are not
/// checked.
pub(super) async fn check<E: Env>(worker: &Worker<E>) -> Result<()> {
    let authors = BTreeSet::from_items(
        worker
            .statuses
            .last
            .lock()
            .units
            .values()
            .filter(|status| status.version.as_deref() != Some(VERSION))
            .map(|status| format!("://{}/", status.worker_id)),
    );
    if authors.is_empty() {
        return Ok(());
    }
    for group in worker.client.list_groups().await.unwrap_or_default() {
        if group.protocol_type != "connect" || group.group_id == worker.config.group() {
            continue;
        }
        let Ok(described) = worker.client.describe_classic(&group.group_id).await else { continue };
        // A worker's metadata begins with the URL of its REST API.
        let mut members =
            described.members.iter().map(|member| String::from_utf8_lossy(&member.member_metadata));
        if members.any(|metadata| authors.iter().any(|url| metadata.contains(url))) {
            return Err(Error::task(format_args!(
                "Kafka Connect's group {} uses the topic {}: set config.storage.topic, offset.storage.topic and \
                 status.storage.topic to other names",
                group.group_id,
                worker.config.topic("status")
            )));
        }
    }
    Ok(())
}
