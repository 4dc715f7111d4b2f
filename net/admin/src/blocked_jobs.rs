//! Retries or skips the failed jobs that block their keys in an ordered queue.

use ottla_client::{Client, Env, cluster_admin::Place, share::Resolution};

use crate::{
    operation::{Error, Plan},
    queues::Queue,
};

/// Which of a group's blocked jobs are meant. A field that is `None` or empty matches all.
#[derive(Default)]
pub struct Selection {
    /// Their topic.
    pub topic: Option<String>,
    /// Their partition.
    pub partition: Option<i32>,
    /// Their offsets, which must be in one partition.
    pub offsets: Vec<i64>,
}

/// What was done.
pub struct Resolved {
    /// The offsets of the jobs in each partition.
    pub jobs: Vec<(Place, Vec<i64>)>,
    /// How many selected jobs are left, because a leader lists only the first of them.
    pub remaining: i64,
}

/// Plans to retry or skip the selected jobs.
///
/// # Errors
/// A leader does not respond, no such job is blocked, or the offsets could be in several partitions.
pub async fn resolve<E: Env>(
    client: &Client<E>,
    group: &str,
    Selection { topic, partition, mut offsets }: Selection,
    resolution: Resolution,
) -> Result<Plan<Resolved>, Error> {
    offsets.sort_unstable();
    offsets.dedup();
    let mut queue = Queue::ask(client, group).await?;
    queue.partitions.retain(|p| {
        topic.as_ref().is_none_or(|topic| *topic == p.place.0)
            && partition.is_none_or(|index| index == p.place.1)
    });
    if queue.partitions.is_empty() {
        return Err(Error::invalid(format!(
            "there is no share group {group}, or it has no such topic or partition"
        )));
    }
    if let Some(why) = queue.why_unknown() {
        return Err(Error::invalid(why));
    }
    let mut resolved = Resolved { jobs: Vec::new(), remaining: 0 };
    for partition in queue.partitions {
        let status = partition.status?;
        let unlisted = status.blocked - status.blocked_offsets.len() as i64;
        let may_be_blocked = |offset: &i64| {
            status.blocked_offsets.contains(offset)
                || unlisted > 0 && Some(offset) > status.blocked_offsets.last()
        };
        if offsets.is_empty() && status.blocked > 0 {
            resolved.remaining += unlisted;
            resolved.jobs.push((partition.place, status.blocked_offsets));
        } else if !offsets.is_empty() && offsets.iter().all(may_be_blocked) {
            resolved.jobs.push((partition.place, offsets.clone()));
        }
    }
    if resolved.jobs.is_empty() && !offsets.is_empty() {
        return Err(Error::invalid(format!(
            "no partition of {group} has blocked jobs at all of these offsets: see `ottla group describe`"
        )));
    }
    if resolved.jobs.len() > 1 && !offsets.is_empty() {
        return Err(Error::invalid(
            "several partitions have a blocked job at that offset: add --topic and --partition",
        ));
    }
    let (client, group) = (client.clone(), group.to_owned());
    Ok(Plan::new(format!("Group:{group}"), async move {
        for ((topic, index), offsets) in &resolved.jobs {
            client.resolve_blocked(&group, topic, *index, offsets, resolution).await?;
        }
        Ok(resolved)
    }))
}
