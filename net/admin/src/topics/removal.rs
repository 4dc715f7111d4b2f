//! Deletes topics, and the oldest records of a partition.

use std::time::Duration;

use futures_util::future::join;
use ottla_client::{
    Client, ClientError, Env, ErrorCode, Str,
    cluster_admin::Place,
    offsets::{EARLIEST, LATEST},
};
use ottla_core::{env::until, types::is_internal};

use super::{
    lookup::{Found, explained, in_words, resource, steps},
    propagation::await_brokers,
    requests,
    risks::{self, POLICY, without_topics},
};
use crate::{
    configuration::of_topics,
    nodes::NODE_WITHIN,
    numbers::counted,
    operation::{Error, ErrorKind, Plan, Report, Risk},
    settings::has_delete_policy,
};

/// A leader that takes longer leaves the number of records unknown.
const COUNTED_WITHIN: Duration = Duration::from_secs(3);

/// Whether somebody reads a plan's consequence before it is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Review {
    /// The plan counts the records that it removes, and holds to that.
    Shown,
    /// The plan asks no leader, so it also works for partitions that are damaged or offline.
    Skipped,
}

/// Plans to delete topics. The steps are `deleted`.
///
/// The plan deletes no later topic of the same name. If it says that there are no records, it deletes none.
///
/// # Errors
/// A topic does not exist, or the cluster does not respond.
pub async fn delete<E: Env>(client: &Client<E>, names: &[String], review: Review) -> Result<Plan, Error> {
    let found = Found::ask(client, names).await?;
    let counting = async { if review == Review::Shown { count_records(client, &found).await } else { None } };
    let (records, (all_risks, note)) = join(counting, risks::of_deletion(client, &found.names)).await;
    let partitions = counted(places(&found).len(), "partition");
    let consequence = match records {
        Some(0) => format!("this deletes {partitions} with no records"),
        Some(count) => {
            format!("this deletes {partitions} with up to {}, and any that arrive", counted(count, "record"))
        }
        None => format!("this deletes {partitions} with all their records"),
    };
    let current_risks = {
        let client = client.clone();
        let names = found.names.clone();
        async move { Ok::<Vec<Risk>, Error>(without_topics(risks::of_deletion(&client, &names).await.0)) }
    };
    let client = client.clone();
    let plan = Plan::new(resource(&found.names), async move {
        let current = found.again(&client).await?;
        let topics = in_words(&found.names);
        if records == Some(0) {
            match count_records(&client, &current).await {
                Some(0) => {}
                Some(count) => {
                    return Err(Error::stale(format!("{topics} has received {}", counted(count, "record"))));
                }
                None => {
                    let why = format!(
                        "nothing was changed, because it is not known whether {topics} is still empty"
                    );
                    return Err(Error::new(ErrorKind::Unavailable, why));
                }
            }
        }
        let ids = found.ids();
        let steps = steps("deleted", &found.names, requests::delete(&client, &ids).await)?;
        await_brokers(&client, &found.names, 0..=0).await;
        Ok(Report { summary: format!("Deleted {topics}"), steps })
    });
    Ok(plan
        .destroys(consequence)
        .with_rechecked_risks(without_topics(all_risks), current_risks)
        .with_notes(note))
}

fn places(found: &Found) -> Vec<Place> {
    let mut places = Vec::new();
    for topic in &found.metadata.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        places.extend(topic.partitions.iter().map(|partition| (name.to_owned(), partition.partition_index)));
    }
    places
}

/// The number of offsets in all partitions, if each of them is known.
async fn count_records<E: Env>(client: &Client<E>, found: &Found) -> Option<i64> {
    if found.metadata.topics.iter().any(|topic| topic.error_code != 0) {
        return None;
    }
    let places = places(found);
    let (start, end) = bounds(client, &places).await.ok()?;
    Some(end - start)
}

/// The sum of the partitions' start offsets, and that of their end offsets.
async fn bounds<E: Env>(client: &Client<E>, places: &[Place]) -> Result<(i64, i64), ClientError> {
    let places: Vec<(Str, i32)> =
        places.iter().map(|(topic, index)| (topic.as_str().into(), *index)).collect();
    let places = &places;
    let asking = async {
        let starts = client.retry_for(NODE_WITHIN, || client.list_offsets(places, EARLIEST)).await?;
        let ends = client.retry_for(NODE_WITHIN, || client.list_offsets(places, LATEST)).await?;
        Ok::<(i64, i64), ClientError>((starts.values().sum(), ends.values().sum()))
    };
    until(client.env().sleep(COUNTED_WITHIN), asking).await.unwrap_or(Err(ClientError::Timeout))
}

/// Plans to delete the records of a partition that lie `before` an offset. The step is `trimmed`, with the partition's name.
///
/// # Errors
/// The partition does not exist, or the cluster does not respond. With [`Review::Shown`], also if no record would be deleted.
pub async fn trim<E: Env>(
    client: &Client<E>,
    name: &str,
    partition: i32,
    before: i64,
    review: Review,
) -> Result<Plan, Error> {
    let name = name.to_owned();
    let refused =
        |code: ErrorCode| trim_error(&name, partition, before, ClientError::Broker(code, String::new()));
    // Kafka takes -1 for the end.
    if before < 0 {
        return Err(Error::invalid("the offset of the first record to keep cannot be negative"));
    }
    let found = Found::ask(client, std::slice::from_ref(&name)).await?;
    let place: Place = (name.clone(), partition);
    let existing = places(&found);
    if !existing.is_empty() && !existing.contains(&place) {
        return Err(refused(ErrorCode::UnknownTopicOrPartition));
    }
    let mut records = "all records".to_owned();
    if review == Review::Shown {
        let policies = of_topics(client, &found.metadata, POLICY).await?;
        if policies.get(&name).is_some_and(|policy| policy.contains("compact") && !has_delete_policy(policy))
        {
            let is_own = is_internal(&name);
            return Err(refused(if is_own {
                ErrorCode::InvalidTopicException
            } else {
                ErrorCode::PolicyViolation
            }));
        }
        let (start, end) = bounds(client, std::slice::from_ref(&place)).await?;
        if before > end {
            return Err(refused(ErrorCode::OffsetOutOfRange));
        }
        if before <= start {
            return Err(Error::invalid(format!(
                "{name}-{partition} begins at offset {start}, so nothing lies before {before}"
            )));
        }
        records = format!("up to {}", counted(before - start, "record"));
    }
    let consequence =
        format!("this deletes {records} of {name}-{partition}, which then begins at offset {before}");
    let all_risks = risks::of_state(client, &found.names, "delete records from it").await;
    let client = client.clone();
    let plan = Plan::new(resource(&found.names), async move {
        found.again(&client).await?;
        let name = &place.0;
        let Err(error) = client.delete_records(name, partition, before).await else {
            let trimmed = format!("{name}-{partition}");
            return Ok(Report::new(format!("Trimmed {trimmed}")).with("trimmed", trimmed));
        };
        if matches!(error, ClientError::Broker(ErrorCode::PolicyViolation, _)) {
            for link in client.links().await.unwrap_or_default() {
                if link.partitions.contains_key(&(name.as_str().into(), partition)) {
                    return Err(Error::invalid(format!(
                        "the topic {name} follows a link: trim it at its source"
                    )));
                }
            }
        }
        Err(trim_error(name, partition, before, error))
    });
    Ok(plan.destroys(consequence).with_risks(without_topics(all_risks)))
}

fn trim_error(name: &str, partition: i32, before: i64, error: ClientError) -> Error {
    let message = match error {
        ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _) => {
            format!("there is no partition {name}-{partition}: see `ottla topic list`")
        }
        ClientError::Broker(ErrorCode::OffsetOutOfRange, _) => {
            format!(
                "offset {before} is past the end of {name}-{partition}: see `ottla topic describe {name}`"
            )
        }
        ClientError::Broker(ErrorCode::PolicyViolation, _) => format!(
            "the topic {name} has cleanup.policy=compact: set cleanup.policy=compact,delete and retention.ms=-1 to delete records"
        ),
        ClientError::Broker(ErrorCode::InvalidTopicException, _) if name.starts_with("__") => {
            format!("{name} is an internal topic whose records cannot be deleted")
        }
        _ => return explained(name, error),
    };
    Error::from(error).worded(message)
}
