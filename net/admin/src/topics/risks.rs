//! The harm that changing, trimming or deleting topics can do beyond what was asked for.

use std::time::Duration;

use ottla_client::{Client, ClientError, Env, ErrorCode};
use ottla_core::{env::until, share::config::STATE_TOPIC, types::is_internal};

use crate::{
    configuration::{entries_of_topics, of_broker},
    nodes::NODE_WITHIN,
    operation::Risk,
    queues::{Queue, is_share, retained},
    redrive::PROGRESS_TOPIC,
    settings::{Values, has_delete_policy},
};

pub(crate) const POLICY: &str = "cleanup.policy";
/// A topic must be deletable while coordinators fail, since that may free their disk.
const QUEUES_WITHIN: Duration = Duration::from_secs(3);

/// Whether the last word of a name is usual for one of Connect's topics.
pub(crate) fn has_connect_suffix(name: &str) -> bool {
    let last = name.rsplit(['-', '.', '_']).next();
    matches!(last, Some("config" | "configs" | "offset" | "offsets" | "status" | "statuses"))
}

/// What a topic stores, if it is the `registry`'s, or has the name under which the brokers or a service keep their state.
fn stored_state(name: &str, registry: Option<&str>) -> Option<&'static str> {
    let is_of_connect = name.split(['-', '.', '_']).any(|word| word == "connect") && has_connect_suffix(name);
    let is_of_mirror = name.ends_with(".internal") && name.starts_with("mm2-offset")
        || name.ends_with(".checkpoints.internal");
    match name {
        _ if is_internal(name) => Some("client state, such as the offsets of every group"),
        _ if name.starts_with("_schemas") || registry == Some(name) => {
            Some("the schemas of a registry, which are needed to decode records")
        }
        _ if is_of_connect => Some("the configuration, offsets or states of connectors"),
        _ if is_of_mirror => Some("the offsets of a mirror"),
        _ if name.starts_with(PROGRESS_TOPIC) => {
            Some("the progress of redrives, without which they would send all dead letters back again")
        }
        _ => None,
    }
}

/// The topic of the nodes' registry. Kafka's brokers have no such setting, and reading it needs `DescribeConfigs`.
async fn registry_topic<E: Env>(client: &Client<E>) -> Option<String> {
    let asked =
        until(client.env().sleep(NODE_WITHIN), of_broker(client, None, "schema.registry.topic")).await;
    let entry = asked?.ok().flatten()?;
    entry.value.as_deref().map(str::to_owned)
}

/// The topics that have [`stored_state`], each with the risk of an `action` that removes records.
pub(super) async fn of_state<E: Env>(
    client: &Client<E>,
    names: &[String],
    action: &str,
) -> Vec<(String, Risk)> {
    let registry = if names.is_empty() { None } else { registry_topic(client).await };
    let mut risks = Vec::new();
    for name in names {
        if let Some(state) = stored_state(name, registry.as_deref()) {
            let harm = format!("the topic {name} is an internal topic that stores {state}");
            risks.push((name.clone(), Risk::new(harm, action)));
        }
    }
    risks
}

/// The risks alone.
pub(super) fn without_topics(risks: Vec<(String, Risk)>) -> Vec<Risk> {
    risks.into_iter().map(|(_, risk)| risk).collect()
}

/// The risks of deleting topics, each with its topic, and a note if it is not known whether a queue needs them.
pub(crate) async fn of_deletion<E: Env>(
    client: &Client<E>,
    names: &[String],
) -> (Vec<(String, Risk)>, Option<String>) {
    let mut risks = of_state(client, names, "delete it").await;
    let asked = until(client.env().sleep(QUEUES_WITHIN), of_queues(client, names, &mut risks)).await;
    let failure = asked.unwrap_or(Err(ClientError::Timeout)).err();
    (
        risks,
        failure.map(|error| format!("it is not known whether a queue has unfinished jobs there: {error}")),
    )
}

/// Adds a risk for each topic in which a share group has jobs that are to be kept.
async fn of_queues<E: Env>(
    client: &Client<E>,
    names: &[String],
    risks: &mut Vec<(String, Risk)>,
) -> Result<(), ClientError> {
    for listed in client.list_groups().await? {
        if !is_share(&listed) {
            continue;
        }
        let group: &str = &listed.group_id;
        let mut topics = retained(client, group).await?;
        topics.retain(|topic| names.contains(topic));
        if topics.is_empty() {
            continue;
        }
        let queue = Queue::ask(client, group).await?;
        for topic in topics {
            if queue.partitions.iter().any(|p| p.place.0 == topic && p.offset.lag != Some(0)) {
                let harm = format!("the share group {group} has unfinished jobs in {topic}");
                risks.push((topic, Risk::new(harm, "delete it")));
            }
        }
    }
    Ok(())
}

/// Whether these changes may let retention delete a topic's records.
pub(crate) fn enables_retention(settings: &Values) -> bool {
    settings.get(POLICY).is_some_and(|policy| policy.as_deref().is_none_or(has_delete_policy))
}

/// The topics for which retention is a risk, each with that risk.
pub(crate) async fn of_retention<E: Env>(client: &Client<E>, names: &[String]) -> Vec<(String, Risk)> {
    of_state(client, names, "let retention delete its old records").await
}

/// The topics for which more partitions are a risk, each with that risk.
pub(crate) async fn of_growth<E: Env>(
    client: &Client<E>,
    names: &[String],
) -> Result<Vec<(String, Risk)>, ClientError> {
    let mut risks = Vec::new();
    for (name, entries) in entries_of_topics(client, names, &[POLICY.to_owned()], false).await? {
        let state = match entries.first().and_then(|entry| entry.value.as_deref()) {
            Some(policy) if policy.contains("compact") => "is compacted",
            Some(_) => continue,
            None => "may be compacted (its cleanup.policy cannot be read, which needs DescribeConfigs)",
        };
        let harm = format!(
            "the topic {name} {state}, and with more partitions its keys map to other ones, so their old values are \
             never replaced or deleted"
        );
        risks.push((name, Risk::new(harm, "add partitions anyway")));
    }
    if !names.is_empty() {
        let found =
            until(client.env().sleep(QUEUES_WITHIN), of_ordered_queues(client, names, &mut risks)).await;
        if let Err(error) = found.unwrap_or(Err(ClientError::Timeout)) {
            let harm = |name| {
                format!(
                    "it is not known whether an ordered queue reads {name}, whose keys would move: {error}"
                )
            };
            risks.extend(
                names.iter().map(|name| (name.clone(), Risk::new(harm(name), "add partitions anyway"))),
            );
        }
    }
    Ok(risks)
}

/// Adds a risk for each topic that an ordered share group reads.
async fn of_ordered_queues<E: Env>(
    client: &Client<E>,
    names: &[String],
    risks: &mut Vec<(String, Risk)>,
) -> Result<(), ClientError> {
    // Without share groups, no coordinator has to respond.
    let metadata = client.describe_topics(Some(&[STATE_TOPIC])).await?;
    if metadata.topics.iter().all(|topic| topic.error_code == ErrorCode::UnknownTopicOrPartition.code()) {
        return Ok(());
    }
    for listed in client.list_groups().await?.into_iter().filter(is_share) {
        let group: &str = &listed.group_id;
        let queue = Queue::ask(client, group).await?;
        for name in names {
            let statuses = queue.partitions.iter().filter(|p| p.place.0 == *name).map(|p| p.status.as_ref());
            if statuses.flatten().any(|status| status.is_ordered) {
                let harm = format!(
                    "the ordered queue {group} reads {name}, and with more partitions its keys map to other ones, so \
                     their new jobs can run before their unfinished ones"
                );
                risks.push((name.clone(), Risk::new(harm, "add partitions anyway")));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::stored_state;

    #[test]
    fn the_topics_of_services_are_recognized_by_their_names() {
        for name in ["_schemas", "connect-offsets", "docker-connect-configs", "mm2-offsets.east.internal"] {
            assert!(stored_state(name, None).is_some(), "{name}");
        }
        for name in ["schemas", "connection-status", "connect-events", "mm2-ottla-status.east.internal"] {
            assert_eq!(stored_state(name, None), None, "{name}");
        }
    }
}
