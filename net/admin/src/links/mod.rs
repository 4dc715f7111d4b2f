//! Creates, changes, compares, promotes, resyncs and removes links.

mod compare;
mod prepare;
mod reading;
mod return_access;
mod scope;

use std::{collections::BTreeSet, time::Duration};

use ottla_client::{
    Client, Env,
    link::{
        Check, Link, LinkStatus, ResyncPlan, State, lag,
        settings::{self, Settings},
    },
};
use ottla_core::collect::CollectTree;

pub use ottla_client::link::settings::USER_PREFIX;

pub use self::{
    compare::{Difference, Kind, compare},
    prepare::grant_access,
    reading::exposes,
    return_access::{AccessChanges, Names},
    scope::{Scope, is_changelog_of},
};
use crate::{
    operation::{Error, Plan, Report, Risk},
    words::counted,
};

/// How long a removal waits for the last records, like a promotion.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);

const ACLS_AT_ONCE: usize = 1_000;

/// What a change of a link has done.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The topics that it has affected.
    pub topics: Vec<String>,
    /// The link's last known status.
    pub status: LinkStatus,
    /// What the topics may lack. The texts may quote the source.
    pub notes: Vec<String>,
}

/// How topics stop following.
#[derive(Clone, Debug, Default)]
pub struct Cutover {
    /// Waits for nothing, so records that were not copied are missing.
    pub is_forced: bool,
    /// Keeps the grants and users that the source lacks.
    pub keeps_grants: bool,
    /// The kinds of differences that do not block it.
    pub accepted: Vec<Kind>,
}

/// What a resync does to one partition.
#[derive(Clone, Debug)]
pub struct Resync {
    /// The topic.
    pub topic: String,
    /// The partition's index.
    pub index: i32,
    /// The records from this offset on are not known to be the source's.
    pub offset: i64,
    /// What is deleted or skipped, as a sentence.
    pub effect: String,
}

fn resource(name: &str) -> String {
    format!("Link:{name}")
}

/// Those among `all` topics of a link that `only` names, or all if it is empty.
///
/// # Errors
/// It names another topic.
pub fn choose<'a>(
    link: &str,
    only: &[String],
    all: impl Iterator<Item = &'a str>,
) -> Result<Vec<String>, Error> {
    let all: BTreeSet<&str> = all.collect_tree();
    if let Some(unknown) = only.iter().find(|topic| !all.contains(topic.as_str())) {
        return Err(Error::missing(format!(
            "the link {link} has no topic {unknown}: see `ottla link status {link}`"
        )));
    }
    Ok(all.into_iter().map(str::to_owned).filter(|topic| only.is_empty() || only.contains(topic)).collect())
}

/// The topics that follow, in order.
fn following(status: &LinkStatus) -> Vec<String> {
    let mut topics = Vec::from_iter(status.partitions.keys().map(|place| place.0.to_string()));
    topics.dedup();
    topics
}

/// What the topics lack, as far as the link knows.
fn losses(status: &LinkStatus, topics: &[String]) -> Vec<String> {
    let partitions = || {
        status.partitions.values().filter(|partition| topics.iter().any(|topic| **topic == *partition.topic))
    };
    let mut notes = Vec::new();
    let missing: i64 = partitions().map(lag).sum();
    if missing > 0 {
        notes.push(format!("at least {} of the source had not been copied", counted(missing, "record")));
    }
    let unsure = partitions().filter(|partition| State::of(partition) != State::Following).count();
    if unsure > 0 {
        let unsure = counted(unsure, "partition");
        notes.push(format!("{unsure} had not been following, and may lack the source's last records"));
    }
    if let Some(partition) = partitions().find(|partition| State::of(partition) == State::Verifying) {
        notes.push(format!(
            "{}-{} may have keys that the source has deleted",
            partition.topic, partition.index
        ));
    }
    if let Some(age) = status.details.offsets_age {
        notes.push(match (status.details.may_be_older, age.as_secs_f64()) {
            (false, age) => format!("the offsets of groups were copied {age:.1} s ago"),
            (true, age) => {
                format!("the offsets of groups may be much older than the link's last start, {age:.1} s ago")
            }
        });
    }
    notes.extend(status.problems.iter().cloned());
    notes
}

fn has_begun(status: &LinkStatus, topics: &[String], lists_users: bool) -> bool {
    let waiting = State::Starting..=State::Stalled;
    topics.iter().all(|topic| status.partitions.contains_key(&(topic.as_str().into(), 0)))
        && status.partitions.values().all(|partition| !waiting.contains(&State::of(partition)))
        && lists_users == status.details.missing_users.is_some()
}

/// Plans to create a link, and to wait briefly until its topics follow.
pub fn create<E: Env>(client: &Client<E>, name: &str, given: Settings) -> Plan<Outcome> {
    let link = Link::new(client.clone(), name);
    let is_set = |name: &str| given.get(name).is_some_and(|value| value.expose().trim() == "true");
    let lists_users = is_set(settings::ACLS) || is_set(settings::QUOTAS);
    Plan::new(resource(name), async move {
        let topics = link.create(&given).await?;
        let status = link.wait_for(|status: &LinkStatus| has_begun(status, &topics, lists_users)).await?;
        Ok(Outcome { topics, status, notes: Vec::new() })
    })
}

/// Plans to change settings. If they include credentials, the result is the link's status with those.
pub fn alter<E: Env>(client: &Client<E>, name: &str, given: Settings) -> Plan<Option<LinkStatus>> {
    let link = Link::new(client.clone(), name);
    let env = client.env().clone();
    let steps = Report::default().with("altered", name).steps;
    Plan::new(resource(name), async move {
        link.alter(&given).await?;
        if !given.contains_key(settings::SECURITY) {
            return Ok(None);
        }
        // The brokers need a moment to decrypt the credentials, which one of them may be unable to do.
        env.sleep(Duration::from_secs(1)).await;
        link.status().await.map(Some).map_err(|error| Error::from(error).after(steps))
    })
}

/// Returns the first difference that blocks a promotion, as a sentence, and whether the link or a stopping client may remove it.
async fn obstacle<E: Env>(
    client: &Client<E>,
    name: &str,
    only: &[String],
    cutover: &Cutover,
) -> Result<Option<(String, bool)>, Error> {
    let mut blocking = compare(client, name, only).await?;
    blocking.retain(|one| {
        one.blocks && !cutover.accepted.contains(&one.kind) && !(cutover.keeps_grants && one.is_own_grant)
    });
    let may_pass = |one: &Difference| one.kind == Kind::Groups || one.difference.starts_with("only ");
    blocking.sort_by_key(may_pass);
    let more = if blocking.len() > 1 {
        format!(". `ottla link compare {name}` lists {} more", blocking.len() - 1)
    } else {
        String::new()
    };
    Ok(blocking.first().map(|first @ Difference { kind, difference, remedy, .. }| {
        (
            format!("{difference}: {remedy}. To go on anyway, add `--accept {}`{more}", kind.name()),
            may_pass(first),
        )
    }))
}

/// Makes a planned promotion of the topics in `only`, or of all. It compares both clusters first, and again before the last step.
async fn promote_if_equal<E: Env>(
    client: &Client<E>,
    link: &Link<E>,
    status: &LinkStatus,
    only: Option<&[String]>,
    (cutover, timeout): (Cutover, Duration),
    waiting: impl FnMut(&str) + Send,
) -> Result<ottla_client::link::Promotion, Error> {
    let (client, name, topics) = (client.clone(), status.name.clone(), only.unwrap_or_default().to_vec());
    // Brokers before 0.4.0 cannot survey the source.
    let can_compare = !status.details.settings.is_empty();
    if can_compare && let Ok(Some((why, false))) = obstacle(&client, &name, &topics, &cutover).await {
        return Err(Error::invalid(format!("nothing was promoted: {why}")));
    }
    let check: &Check = &move || {
        let (client, name, topics, cutover) = (client.clone(), name.clone(), topics.clone(), cutover.clone());
        Box::pin(async move {
            let found = obstacle(&client, &name, &topics, &cutover).await;
            found.map_or_else(
                |error| Some(format!("the clusters cannot be compared: {error}")),
                |why| why.map(|(why, _)| why),
            )
        })
    };
    Ok(link.promote_when(only, timeout, can_compare.then_some(check), waiting).await?)
}

/// Plans to make the topics in `only` writable, or all if it is empty. `waiting` is called with each reason to wait.
///
/// # Errors
/// The link or a topic does not exist.
pub async fn promote<E: Env>(
    client: &Client<E>,
    name: &str,
    only: &[String],
    cutover: Cutover,
    timeout: Duration,
    waiting: impl FnMut(&str) + Send + 'static,
) -> Result<Plan<Outcome>, Error> {
    let (link, is_forced) =
        (Link::new(client.clone(), name).keeping_grants(cutover.keeps_grants), cutover.is_forced);
    let mut status = link.status().await?;
    let all = following(&status);
    let mut topics = choose(name, only, all.iter().chain(status.promoted.keys()).map(String::as_str))?;
    topics.retain(|topic| !status.promoted.contains_key(topic));
    let is_whole = only.is_empty();
    // If nothing is left to do, the source may be gone.
    let is_done = topics.is_empty()
        && (is_forced
            || !is_whole
            || (!status.promoted.is_empty() && status.problems.is_empty() && !link.has_more_topics().await));
    let client = client.clone();
    let plan = Plan::new(resource(name), async move {
        let mut notes = Vec::new();
        if is_forced && !is_done {
            link.promote_now(&topics).await?;
            notes = losses(&status, &topics);
        } else if !is_done {
            // The status should have the current differences in ACLs and quotas.
            if status.details.missing_users.is_some() {
                status = link.refresh().await.unwrap_or(status);
            }
            let only = (!is_whole).then_some(&topics[..]);
            let promotion =
                promote_if_equal(&client, &link, &status, only, (cutover, timeout), waiting).await?;
            if is_whole {
                topics = promotion.topics;
            }
            if promotion.groups == 0 {
                let why =
                    "no offsets were copied: the source has no groups that the link selects and may describe";
                notes.push(why.to_owned());
            }
        }
        link.wait_for(|now: &LinkStatus| topics.iter().all(|topic| now.promoted.contains_key(topic))).await?;
        Ok(Outcome { topics, status, notes })
    });
    Ok(if is_done { plan } else { plan.destroys(cutover_consequence(is_forced)) })
}

fn cutover_consequence(is_forced: bool) -> &'static str {
    match is_forced {
        true => "the topics become writable at once, without the records that have not been copied",
        false => "the topics stop following and become writable, once everything is copied",
    }
}

/// Plans to end a link, and to promote first the topics that follow it. `waiting` is called with each reason to wait.
///
/// # Errors
/// The link does not exist.
pub async fn remove<E: Env>(
    client: &Client<E>,
    name: &str,
    cutover: Cutover,
    waiting: impl FnMut(&str) + Send + 'static,
) -> Result<Plan<Outcome>, Error> {
    let (link, is_forced) =
        (Link::new(client.clone(), name).keeping_grants(cutover.keeps_grants), cutover.is_forced);
    let topics = following(&link.status().await?);
    let consequence = if topics.is_empty() { "the link ends" } else { cutover_consequence(is_forced) };
    let (env, client) = (client.env().clone(), client.clone());
    let plan = Plan::new(resource(name), async move {
        let status = link.status().await?;
        let planned = topics;
        let topics = following(&status);
        let added = topics.iter().find(|topic| !planned.contains(topic)).cloned();
        if let Some(topic) = added {
            return Err(Error::stale(format!("{topic} has begun to follow")));
        }
        if !is_forced
            && !topics.is_empty()
            && let Err(error) =
                promote_if_equal(&client, &link, &status, Some(&topics), (cutover, REMOVAL_TIMEOUT), waiting)
                    .await
        {
            let message = format!("{} was not removed: {error}", status.name);
            return Err(error.worded(message));
        }
        link.remove().await?;
        let mut notes = Vec::new();
        if is_forced && !topics.is_empty() {
            notes.push("its topics were still following, and are writable now".to_owned());
            notes.extend(losses(&status, &topics));
        }
        // Brokers learn of it a moment later.
        let deadline = env.now() + Duration::from_secs(5);
        while env.now() < deadline && link.status().await.is_ok() {
            env.sleep(Duration::from_millis(50)).await;
        }
        Ok(Outcome { topics, status, notes })
    });
    Ok(plan.destroys(consequence))
}

/// Plans to let the stopped partitions of the topics in `only` follow again, or of all if it is empty. The plan rests on their
/// leader epochs, which the controller checks. Its result is the link's status afterwards.
///
/// # Errors
/// No partition has stopped, or one cannot be compared with the source's.
pub async fn resync<E: Env>(
    client: &Client<E>,
    name: &str,
    only: &[String],
) -> Result<(Plan<LinkStatus>, Vec<Resync>), Error> {
    let link = Link::new(client.clone(), name);
    let status = link.status().await?;
    let topics = choose(name, only, following(&status).iter().map(String::as_str))?;
    let mut decisions = Vec::new();
    let mut preview = Vec::new();
    for partition in status.partitions.values() {
        let state = State::of(partition);
        let topic = partition.topic.to_string();
        if !topics.contains(&topic)
            || !matches!(state, State::Diverged | State::Overtaken | State::Incomplete)
        {
            continue;
        }
        let name = format!("{topic}-{}", partition.index);
        let ResyncPlan { offset, copies_again, .. } = link.plan_resync(partition).await.map_err(|error| {
            let message = format!("{name}: {error}");
            Error::from(error).worded(message)
        })?;
        let effect = match state {
            State::Incomplete => format!("{name} deletes all its records, and copies the source's again"),
            _ if copies_again => format!(
                "{name} deletes all its records, and copies the source's again. Those from offset {offset} on may exist only here"
            ),
            State::Overtaken => {
                format!(
                    "{name} skips from offset {offset} to the source's start, and deletes its earlier records"
                )
            }
            _ => format!(
                "{name} deletes {} from offset {offset} on",
                counted(partition.end_offset - offset, "record")
            ),
        };
        preview.push(Resync { topic, index: partition.index, offset, effect });
        decisions.push((partition.clone(), offset));
    }
    if decisions.is_empty() {
        let rest = status.problem().map(|why| format!(". {why}")).unwrap_or_default();
        return Err(Error::invalid(format!("no partition waits for a resync{rest}")));
    }
    let mut plan = Plan::new(resource(name), async move {
        link.resync(&decisions).await?;
        let follows = |status: &LinkStatus| {
            decisions.iter().all(|(was, _)| {
                let now = status.partitions.get(&(was.topic.clone(), was.index));
                now.is_some_and(|now| {
                    was.leader_epoch < now.leader_epoch && State::of(now) == State::Following
                })
            })
        };
        link.wait_for(follows).await.map_err(Error::from)
    });
    let effects: Vec<&str> = preview.iter().map(|one| one.effect.as_str()).collect();
    plan.risks.push(Risk::new(effects.join("\n"), "do so"));
    plan.is_irreversible = true;
    Ok((plan, preview))
}
