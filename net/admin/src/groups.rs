//! Deletes groups, and changes their settings.

use std::time::Duration;

use futures_util::future::join_all;
use ottla_client::{Client, ClientError, Env, ErrorCode, group_admin::Offsets};
use ottla_core::{
    config::keys::Scope,
    env::{net::join_address, until},
    share::config::RETAINED_TOPICS,
};

use crate::{
    configuration::{Entry, origin},
    nodes::client_at,
    operation::{Error, Plan, Report, Risk},
    queues::{self, SHARE},
    settings::{Edits, Values},
    words::counted,
};

/// How long an operation waits for a new coordinator or leader.
pub(crate) const LOADED_WITHIN: Duration = Duration::from_secs(30);
/// The change is made in any case, so a broker that is down or far behind is not waited for longer.
const KNOWN_WITHIN: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(5);
const BACKOFF_MODE: &str = "share.release.backoff.mode";

/// Returns the kind of a group, or `None` if it does not exist. Fails if it has members.
pub(crate) async fn kind_if_empty<E: Env>(
    client: &Client<E>,
    group: &str,
) -> Result<Option<&'static str>, Error> {
    match client.retry_for(LOADED_WITHIN, || client.describe_group(group)).await {
        Ok(found) if found.members.is_empty() => Ok(Some(found.kind)),
        Ok(found) => Err(Error::invalid(format!(
            "{group} has {}: stop its consumers first",
            counted(found.members.len(), "member")
        ))),
        Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// What is lost with a group.
struct Loss {
    is_share: bool,
    /// The offsets of a consumer group.
    offsets: Offsets,
}

async fn loss<E: Env>(client: &Client<E>, group: &str) -> Result<Loss, Error> {
    match kind_if_empty(client, group).await? {
        None => Err(Error::missing(format!("there is no group {group}: see `ottla group list`"))),
        Some(SHARE) => Ok(Loss { is_share: true, offsets: Offsets::new() }),
        Some(_) => Ok(Loss { is_share: false, offsets: client.committed(group).await? }),
    }
}

/// The risk to the jobs of a share group that were to be kept.
async fn deletion_risks<E: Env>(
    client: Client<E>,
    group: String,
    is_share: bool,
) -> Result<Vec<Risk>, Error> {
    if !is_share {
        return Ok(Vec::new());
    }
    let harm = queues::deletion_risk(&client, &group)
        .await
        .unwrap_or_else(|why| Some(format!("the group's unfinished jobs cannot be counted: {why}")));
    Ok(Vec::from_iter(harm.map(|harm| Risk::new(harm, "delete the group anyway").known_as("jobs"))))
}

/// Plans to delete a group with its offsets. Retention then stops waiting for it.
///
/// # Errors
/// The group does not exist or has members, or its coordinator does not respond.
pub async fn delete<E: Env>(client: &Client<E>, group: &str) -> Result<Plan, Error> {
    let shown = loss(client, group).await?;
    let consequence = match shown.is_share {
        true => {
            "the group's acknowledgements are deleted. A worker that joins it later starts where the group's `share.auto.offset.reset` says"
        }
        false => {
            "the group's offsets are deleted. A consumer that joins it later starts where its `auto.offset.reset` says"
        }
    };
    let risks = deletion_risks(client.clone(), group.to_owned(), shown.is_share).await?;
    let current_risks = deletion_risks(client.clone(), group.to_owned(), shown.is_share);
    let client = client.clone();
    let group = group.to_owned();
    let plan = Plan::new(format!("Group:{group}"), async move {
        let current = loss(&client, &group).await?;
        if current.is_share != shown.is_share || current.offsets != shown.offsets {
            return Err(Error::stale(format_args!("a consumer has used {group}")));
        }
        client.delete_group(&group).await?;
        let report = Report::new(format!("Deleted the group {group}")).with("deleted", group.as_str());
        if shown.is_share
            && let Err(error) = release_topics(&client, &group).await
        {
            let message = format!("retention still waits for {group}: {error}");
            return Err(Error::from(error).worded(message).after(report.steps));
        }
        Ok(report)
    });
    Ok(plan.destroys(consequence).with_rechecked_risks(risks, current_risks))
}

/// Plans to delete a group's offsets in some topics. The group may have members, as long as none subscribes to those.
///
/// # Errors
/// The group has no offsets in one of them.
pub async fn delete_offsets<E: Env>(
    client: &Client<E>,
    group: &str,
    topics: &[String],
) -> Result<Plan, Error> {
    let partitions = Vec::from_iter(
        client.committed(group).await?.into_keys().filter(|(topic, _)| topics.contains(topic)),
    );
    if let Some(topic) = topics.iter().find(|topic| partitions.iter().all(|(known, _)| known != *topic)) {
        return Err(Error::missing(format!(
            "the group {group} has no committed offsets in {topic}: see `ottla group describe`"
        )));
    }
    let (client, group, topics) = (client.clone(), group.to_owned(), topics.join(", "));
    let plan = Plan::new(format!("Group:{group}"), async move {
        match client.delete_offsets(&group, &partitions).await {
            Err(
                error @ ClientError::Broker(ErrorCode::GroupSubscribedToTopic | ErrorCode::NonEmptyGroup, _),
            ) => {
                Err(Error::from(error)
                    .worded(format!("members of {group} still read {topics}: stop them first")))
            }
            deleted => {
                deleted?;
                Ok(Report::new(format!("Deleted the offsets of the group {group} in {topics}"))
                    .with("deleted", format!("the offsets of {group} in {topics}")))
            }
        }
    });
    Ok(plan.destroys(
        "the offsets are deleted. A consumer that subscribes later starts where its `auto.offset.reset` says",
    ))
}

async fn release_topics<E: Env>(client: &Client<E>, group: &str) -> Result<(), ClientError> {
    if !queues::retained(client, group).await?.is_empty() {
        client.alter_group_configs(group, &[(RETAINED_TOPICS, None)]).await?;
    }
    Ok(())
}

/// Plans to change the settings of a group, which need not exist. `set` has texts of the form `name=value`.
///
/// # Errors
/// There is nothing to change, or a text has another form.
pub async fn configure<E: Env>(
    client: &Client<E>,
    group: &str,
    set: &[String],
    removed: &[String],
) -> Result<Plan, Error> {
    let edits = Edits::parse(Scope::Group, set, removed)?;
    if edits.values.is_empty() {
        return Err(Error::invalid("nothing to change: specify --config or --delete-config"));
    }
    let note = lacks_backoff(client, group, &edits.values)
        .await
        .then(|| format!("there is no backoff until {BACKOFF_MODE} is fixed or exponential"));
    let client = client.clone();
    let group = group.to_owned();
    let own = edits.clone();
    let plan = Plan::new(format!("Group:{group}"), async move {
        let changes = own.changes();
        client.alter_group_configs(&group, &changes).await?;
        await_known(&client, &group, &own.values).await;
        Ok(Report::new(format!("{} for the group {group}", own.summary())).with("altered", group))
    });
    Ok(edits.described(plan, None).with_notes(note))
}

/// Whether these changes tune a backoff that stays off.
async fn lacks_backoff<E: Env>(client: &Client<E>, group: &str, values: &Values) -> bool {
    let tunes = values.iter().any(|(name, value)| {
        value.is_some() && name.starts_with("share.release.backoff.") && name != BACKOFF_MODE
    });
    match values.get(BACKOFF_MODE) {
        _ if !tunes => false,
        Some(mode) => mode.as_deref().is_none_or(|mode| mode == "off"),
        None => client.group_configs(group).await.is_ok_and(|entries| {
            entries.iter().all(|entry| entry.name != BACKOFF_MODE || entry.value.as_deref() == Some("off"))
        }),
    }
}

/// Returns once each broker reports the changes, or has failed. A worker that starts next must not find the old settings.
pub(crate) async fn await_known<E: Env>(client: &Client<E>, group: &str, values: &Values) {
    let all = async {
        let Ok(cluster) = client.describe_topics(Some(&[])).await else { return };
        let mut waits = Vec::new();
        for broker in &cluster.brokers {
            waits.push(await_broker(
                client_at(client, &join_address(&broker.host, broker.port)),
                group,
                values,
            ));
        }
        join_all(waits).await;
    };
    until(client.env().sleep(KNOWN_WITHIN), all).await;
}

async fn await_broker<E: Env>(broker: Client<E>, group: &str, values: &Values) {
    while broker.group_configs(group).await.is_ok_and(|entries| !is_current(&entries, values)) {
        broker.env().sleep(PAUSE).await;
    }
}

fn is_current(entries: &[Entry], values: &Values) -> bool {
    values.iter().all(|(name, value)| {
        let own = entries.iter().find(|entry| *entry.name == **name && origin(entry) == "group");
        own.and_then(|entry| entry.value.as_deref()).map(str::trim) == value.as_deref().map(str::trim)
    })
}
