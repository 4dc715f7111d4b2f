//! The commands that end a topic's following, or resume it at a loss: `promote`, `remove` and `resync`.

use std::{
    io::{Write, stdout},
    time::Duration,
};

use ottla_client::{
    Client, Env,
    link::{Link, LinkStatus, ResyncPlan, State, lag},
};
use serde_json::json;

use super::{Topics, show::access_notes};
use crate::cli::{
    Failure, Output, consent, counted, printable,
    terminal::{done, note},
};

/// Says what the chosen topics lack, as far as the link knows.
fn note_losses(status: &LinkStatus, is_chosen: impl Fn(&str) -> bool) {
    let partitions = || status.partitions.values().filter(|partition| is_chosen(&partition.topic));
    let missing: i64 = partitions().map(lag).sum();
    if 0 < missing {
        note(format_args!("at least {} of the source had not been copied", counted(missing, "record")));
    }
    let unsure = partitions().filter(|partition| State::of(partition) != State::Following).count();
    if 0 < unsure {
        note(format_args!(
            "{} had not been following, and may lack the source's last records",
            counted(unsure, "partition")
        ));
    }
    for partition in partitions().filter(|partition| State::of(partition) == State::Verifying).take(1) {
        note(format_args!(
            "{}-{} may have keys that the source has deleted",
            partition.topic, partition.index
        ));
    }
    if let Some(age) = status.details.offsets_age {
        note(match (status.details.may_be_older, age.as_secs_f64()) {
            (false, age) => format!("the offsets of groups were copied {age:.1} s ago"),
            (true, age) => {
                format!("the offsets of groups may be much older than the link's last start, {age:.1} s ago")
            }
        });
    }
    status.problems.iter().for_each(|why| note(printable(why)));
}

/// How long a removal waits for the last records, like a promotion.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns a function that prints each new reason for waiting.
fn note_waiting() -> impl FnMut(&str) {
    let mut said = String::new();
    move |why: &str| {
        // The numbers in a reason change each time.
        let gist = why.replace(char::is_numeric, "");
        if std::mem::replace(&mut said, gist.clone()) != gist {
            note(format_args!("waiting: {}", printable(why)));
        }
    }
}

/// Without a timeout, it waits for nothing.
pub(super) async fn promote(
    link: &Link,
    only: &Topics,
    timeout: Option<u32>,
    output: Output,
) -> Result<(), Failure> {
    let mut status = link.status().await?;
    let following = status.partitions.keys().map(|place| &*place.0);
    let mut topics = only.among(&status.name, following.chain(status.promoted.keys().map(String::as_str)))?;
    topics.retain(|topic| !status.promoted.contains_key(topic));
    match timeout {
        _ if topics.is_empty() && (timeout.is_none() || !only.topics.is_empty()) => {}
        // Nothing is left to do, and the source may be gone.
        _ if topics.is_empty()
            && !status.promoted.is_empty()
            && status.problems.is_empty()
            && !link.has_more_topics().await => {}
        None => {
            link.promote_now(&topics).await?;
            note_losses(&status, |topic| topics.iter().any(|chosen| chosen == topic));
        }
        Some(seconds) => {
            let waiting = note_waiting();
            let within = Duration::from_secs(seconds.into());
            // The notes on ACLs and quotas should be current.
            if status.details.missing_users.is_some() {
                status = link.refresh().await.unwrap_or(status);
            }
            let groups = if only.topics.is_empty() {
                let promotion = link.promote_all(within, waiting).await?;
                topics = promotion.topics;
                promotion.groups
            } else {
                link.promote(&topics, within, waiting).await?
            };
            if groups == 0 {
                note(
                    "no offsets were copied: the source has no groups that the link selects and may describe",
                );
            }
        }
    }
    link.wait_for(|status| topics.iter().all(|topic| status.promoted.contains_key(topic))).await?;
    access_notes(&status).into_iter().for_each(note);
    Ok(match output {
        Output::Text => writeln!(
            stdout(),
            "promoted {}: {}",
            counted(topics.len(), "topic"),
            if topics.is_empty() { "none was following".into() } else { topics.join(", ") }
        ),
        Output::Json => writeln!(stdout(), "{}", json!({ "promoted": topics })),
    }?)
}

pub(super) async fn remove(
    client: &Client,
    name: &str,
    is_forced: bool,
    keeps_grants: bool,
    output: Output,
) -> Result<(), Failure> {
    let link = Link::new(client.clone(), name).keeping_grants(keeps_grants);
    let status = link.status().await?;
    let mut following = Vec::from_iter(status.partitions.keys().map(|place| place.0.to_string()));
    following.dedup();
    if !is_forced && !following.is_empty() {
        link.promote(&following, REMOVAL_TIMEOUT, note_waiting())
            .await
            .map_err(|e| format!("{name} was not removed: {e}"))?;
    }
    link.remove().await?;
    if is_forced && !following.is_empty() {
        note("its topics were still following, and are writable now");
        note_losses(&status, |_| true);
    }
    // Brokers learn of it a moment later.
    let deadline = client.env().now() + Duration::from_secs(5);
    while client.env().now() < deadline && link.status().await.is_ok() {
        client.env().sleep(Duration::from_millis(50)).await;
    }
    Ok(done(output, "removed", name)?)
}

pub(super) async fn resync(
    link: &Link,
    only: &Topics,
    is_confirmed: bool,
    output: Output,
) -> Result<(), Failure> {
    let status = link.status().await?;
    let topics = only.among(&status.name, status.partitions.keys().map(|place| &*place.0))?;
    let (mut decisions, mut effects) = (Vec::new(), Vec::new());
    for partition in
        status.partitions.values().filter(|partition| topics.iter().any(|topic| **topic == *partition.topic))
    {
        let name = format!("{}-{}", partition.topic, partition.index);
        if let state @ (State::Diverged | State::Overtaken | State::Incomplete) = State::of(partition) {
            let ResyncPlan { offset, copies_again, .. } =
                link.plan_resync(partition).await.map_err(|e| format!("{name}: {e}"))?;
            effects.push(match state {
                State::Incomplete => format!("{name} deletes all its records, and copies the source's again"),
                _ if copies_again => format!(
                    "{name} deletes all its records, and copies the source's again. Those from offset {offset} on may exist only here"
                ),
                State::Overtaken => format!(
                    "{name} skips from offset {offset} to the source's start, and deletes its earlier records"
                ),
                _ => format!(
                    "{name} deletes {} from offset {offset} on",
                    counted(partition.end_offset - offset, "record")
                ),
            });
            decisions.push((partition.clone(), offset));
        }
    }
    if decisions.is_empty() {
        let rest = status.problem().map(|why| format!(". {why}")).unwrap_or_default();
        return Err(format!("no partition waits for a resync{rest}").into());
    }
    consent(is_confirmed, &effects.join("\n"), "do so")?;
    link.resync(&decisions).await?;
    let follows = |status: &LinkStatus| {
        decisions.iter().all(|(was, _)| {
            let now = status.partitions.get(&(was.topic.clone(), was.index));
            now.is_some_and(|now| was.leader_epoch < now.leader_epoch && State::of(now) == State::Following)
        })
    };
    link.wait_for(follows).await?.problem().inspect(|why| note(printable(why)));
    Ok(match output {
        Output::Text => {
            writeln!(stdout(), "{}\nresynced {}", effects.join("\n"), counted(decisions.len(), "partition"))
        }
        Output::Json => {
            let rows: Vec<_> = decisions
                .iter()
                .map(|(p, offset)| json!({ "topic": *p.topic, "partition": p.index, "offset": offset }))
                .collect();
            writeln!(stdout(), "{}", json!({ "resynced": rows }))
        }
    }?)
}
