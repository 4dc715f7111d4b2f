//! The figures of a share group, and its problems in words.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    cluster_admin::Place,
    group_admin::Offsets,
    messages::generated::{list_groups::response::ListedGroup, metadata::MetadataResponse},
    share::admin::{QueueStatus, QueueTotals, ShareOffset},
};
use ottla_core::{
    collect::FromItems,
    share::config::{RETAINED_TOPICS, STATE_TOPIC, retained_topics},
};

use crate::{configuration::value_of, outcomes::name_of, words::counted};

/// The kind of a share group in a description, and its protocol type in a list.
pub const SHARE: &str = "share";

/// How long a question is repeated while a coordinator or a leader loads.
const LOADED_WITHIN: Duration = Duration::from_secs(2);
const GROUPS_AT_ONCE: usize = 50;
/// The blocked jobs that a sentence names.
const OFFSETS_NAMED: usize = 10;

/// A share group in all of its partitions.
pub struct Queue {
    /// The partitions, in order.
    pub partitions: Vec<QueuePartition>,
}

/// A share group in one partition.
pub struct QueuePartition {
    /// The partition.
    pub place: Place,
    /// What the coordinator has stored.
    pub offset: ShareOffset,
    /// What the leader knows, or why it has not said.
    pub status: Result<QueueStatus, ClientError>,
}

/// Whether a listed group is a share group.
pub fn is_share(group: &ListedGroup) -> bool {
    group.protocol_type == SHARE
}

impl QueuePartition {
    /// The partition's name, as in `jobs-0`.
    pub fn name(&self) -> String {
        name_of(&self.place)
    }

    /// One of the leader's figures, if it is known.
    pub fn figure(&self, of: fn(&QueueStatus) -> i64) -> Option<i64> {
        self.status.as_ref().ok().map(of)
    }

    /// What has become of the records, if the leader has said.
    pub fn totals(&self) -> Option<QueueTotals> {
        self.status.as_ref().ok()?.totals
    }

    /// The offset of the first unfinished record. Kafka's coordinator may be one write behind.
    pub fn start(&self) -> Option<i64> {
        self.status.as_ref().ok().and_then(|status| status.start_offset).or(self.offset.start)
    }

    /// The age of the oldest unfinished record, if there is one and its time is known.
    pub fn oldest_age_ms(&self, now_ms: i64) -> Option<i64> {
        Some(now_ms.saturating_sub(self.status.as_ref().ok()?.oldest_timestamp?).max(0))
    }

    /// Says which dead letters cannot be written, if any.
    pub fn stuck_dead_letters(&self) -> Option<String> {
        let status = self.status.as_ref().ok().filter(|status| 0 < status.archiving)?;
        let (letters, why) = (counted(status.archiving, "dead letter"), status.dead_letter_error.as_ref()?);
        Some(format!("{letters} of {} cannot be written: {why}", self.name()))
    }

    /// Says which failed jobs block their keys, if any.
    pub fn blocked_keys(&self) -> Option<String> {
        let status = self.status.as_ref().ok().filter(|status| status.blocked > 0)?;
        let named = Vec::from_iter(status.blocked_offsets.iter().take(OFFSETS_NAMED).map(i64::to_string));
        let rest = match status.blocked - named.len() as i64 {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let (jobs, block) = match status.blocked {
            1 => ("job at offset", "blocks its key"),
            _ => ("jobs at offsets", "block their keys"),
        };
        Some(format!(
            "the failed {jobs} {}{rest} of {} {block}: use `ottla queue retry` or `ottla queue skip`",
            named.join(", "),
            self.name()
        ))
    }

    /// Says that a limit keeps back all new records, and that workers have nothing to finish that would end this.
    fn stall(&self) -> Option<String> {
        let status =
            self.status.as_ref().ok().filter(|status| status.in_flight + status.awaiting_retry == 0)?;
        // Records that wait for their key follow a job that workers can take, unless that is not due.
        self.limit(status).filter(|_| status.waiting_for_key == 0 || status.not_due > 0)
    }

    fn limit(&self, status: &QueueStatus) -> Option<String> {
        Some(format!("{} delivers no new records: {}", self.name(), status.limit_reached.as_ref()?))
    }

    fn warnings(&self) -> Vec<String> {
        let (Ok(status), name) = (&self.status, self.name()) else { return Vec::new() };
        let totals = status.totals.unwrap_or_default();
        let counts = [
            (totals.exhausted, "the delivery limit has dropped", "without a dead letter"),
            (totals.rejected, "workers have rejected", "without a dead letter"),
            (totals.compacted, "compaction has removed", "that the group had not finished"),
            (totals.letters_dropped, "the dead letters of", "are missing, or have no copy"),
            (
                status.totals.map_or(status.removed_unfinished, |totals| totals.removed),
                "retention or a trim has removed",
                "that the group had not finished",
            ),
            (
                status.invalid_due_times,
                "workers do not get",
                "whose delay header holds no time in milliseconds since 1970 or in RFC 3339",
            ),
            (status.due_beyond_retention, "retention may remove", "before the due time"),
        ];
        let sentence = |(count, before, after): (i64, &str, &str)| {
            (0 < count).then(|| format!("{before} {} of {name} {after}", counted(count, "record")))
        };

        counts.into_iter().filter_map(sentence).chain(self.blocked_keys()).chain(self.limit(status)).collect()
    }
}

impl Queue {
    /// Asks the group's coordinator, and the leaders of its partitions.
    ///
    /// # Errors
    /// The coordinator does not respond. A leader that does not is noted in its partitions.
    pub async fn ask<E: Env>(client: &Client<E>, group: &str) -> Result<Queue, ClientError> {
        let mut offsets = client.retry_for(LOADED_WITHIN, || client.share_offsets(group)).await?;
        let places: Vec<Place> = offsets.keys().cloned().collect();
        let mut statuses = client.describe_queues(group, &places).await;
        // A leader that is asked notices deleted records, and stores a new start.
        let leaders_start = |place: &Place| statuses.get(place)?.as_ref().ok()?.start_offset;
        if offsets.iter().any(|(place, offset)| offset.start < leaders_start(place)) {
            for (place, offset) in client.share_offsets(group).await.unwrap_or_default() {
                offsets.entry(place).and_modify(|known| *known = offset);
            }
        }
        let partition = |(place, offset): (Place, ShareOffset)| {
            let status = statuses.remove(&place).unwrap_or(Err(ClientError::Decode));
            QueuePartition { place, offset, status }
        };
        Ok(Queue { partitions: offsets.into_iter().map(partition).collect() })
    }

    /// Whether a leader has said that the group is ordered.
    pub fn is_ordered(&self) -> bool {
        self.partitions
            .iter()
            .any(|partition| partition.status.as_ref().is_ok_and(|status| status.is_ordered))
    }

    /// The unfinished records of all partitions, if all are known.
    pub fn lag(&self) -> Option<i64> {
        self.partitions.iter().map(|partition| partition.offset.lag).sum()
    }

    /// The sum of one of the leaders' figures, if all are known.
    pub fn total(&self, of: fn(&QueueStatus) -> i64) -> Option<i64> {
        self.partitions.iter().map(|partition| partition.figure(of)).sum()
    }

    /// The age of the oldest unfinished record, if there is one and all leaders have responded.
    pub fn oldest_age_ms(&self, now_ms: i64) -> Option<i64> {
        let ages = self.partitions.iter().filter_map(|partition| partition.oldest_age_ms(now_ms));
        ages.max().filter(|_| self.partitions.iter().all(|partition| partition.status.is_ok()))
    }

    /// A sentence for each partition whose dead letters cannot be written.
    pub fn stuck_dead_letters(&self) -> Vec<String> {
        self.partitions.iter().filter_map(QueuePartition::stuck_dead_letters).collect()
    }

    /// A sentence for each loss of records, each wrong due time, blocked keys, and each limit that is reached.
    pub fn warnings(&self) -> Vec<String> {
        self.partitions.iter().flat_map(QueuePartition::warnings).chain(self.danger()).collect()
    }

    /// Says that jobs are being compacted, or wait for a hung worker while others are idle.
    fn danger(&self) -> Option<String> {
        let find = |test: fn(QueueTotals) -> bool| {
            self.partitions.iter().filter(move |p| p.totals().is_some_and(test))
        };
        let idle = BTreeSet::from_items(
            find(|totals| totals.is_fetched && totals.unfinished == 0).map(|p| &p.place.0),
        );
        let compacted = find(|totals| totals.is_compacted_ahead).next().map(|p| {
            format!(
                "compaction has passed unfinished records of {}, and may have removed some: let \
             the workers catch up. It waits for a group from `ottla queue create`",
                p.name()
            )
        });
        compacted.or_else(|| {
            find(|totals| totals.is_neglected).find(|p| idle.contains(&p.place.0)).map(|p| {
                format!(
                    "the worker of {} fetches nothing, while others are idle: restart it, or \
             set ottla.share.assign.all.partitions=true",
                    p.name()
                )
            })
        })
    }

    /// Says why the leaders' figures are not known, if some are not.
    pub fn why_unknown(&self) -> Option<String> {
        let mut failed = self.partitions.iter().filter_map(|p| Some((p, p.status.as_ref().err()?)));
        let (first, why) = failed.next()?;
        Some(match (is_unsupported(why), failed.count()) {
            (true, _) => {
                "records in flight, retries and ages are not known: only Ottla reports them".to_owned()
            }
            (false, 0) => format!("the figures of {} are not known: {why}", first.name()),
            (false, more) => format!("the figures of {} and {more} more are not known: {why}", first.name()),
        })
    }
}

fn is_unsupported(error: &ClientError) -> bool {
    matches!(error, ClientError::Unsupported(_))
}

/// The topics whose retention waits for a group.
pub(crate) async fn retained<E: Env>(client: &Client<E>, group: &str) -> Result<Vec<String>, ClientError> {
    match client.retry_for(LOADED_WITHIN, || client.group_configs(group)).await {
        // Deleting a group does not need that right. Health reports a wait that is left behind.
        Err(ClientError::Broker(ErrorCode::GroupAuthorizationFailed, _)) => Ok(Vec::new()),
        entries => Ok(retained_topics(value_of(&entries?, RETAINED_TOPICS)).map(str::to_owned).collect()),
    }
}

/// Says which jobs a reset of a share group would drop although they were to be kept.
///
/// # Errors
/// The coordinator does not respond.
pub(crate) async fn reset_risk<E: Env>(
    client: &Client<E>,
    group: &str,
    new_starts: &Offsets,
) -> Result<Option<String>, ClientError> {
    let queue = Queue::ask(client, group).await?;
    let topics = retained(client, group).await?;
    // The partitions whose start would move forward.
    let mut passed = queue.partitions.iter().filter(|p| p.start() < new_starts.get(&p.place).copied());
    let letters: i64 = passed.clone().filter_map(|p| p.figure(|status| status.archiving)).sum();
    if letters > 0 {
        let records = counted(letters, "failed record");
        return Ok(Some(format!("the reset can drop {records} whose dead letter is not written yet")));
    }
    let with_jobs = passed.find(|p| topics.contains(&p.place.0));
    Ok(with_jobs.map(|p| format!("the reset drops unfinished jobs of {}", p.name())))
}

/// Says which jobs the deletion of a share group would drop although they were to be kept.
///
/// # Errors
/// The coordinator does not respond.
pub(crate) async fn deletion_risk<E: Env>(
    client: &Client<E>,
    group: &str,
) -> Result<Option<String>, ClientError> {
    let queue = Queue::ask(client, group).await?;
    let is_unknown = queue.partitions.iter().any(|p| p.status.as_ref().is_err_and(|e| !is_unsupported(e)));
    Ok(match (queue.total(|status| status.archiving), queue.lag()) {
        _ if is_unknown => {
            queue.why_unknown().map(|why| format!("the group may have unwritten dead letters, because {why}"))
        }
        (Some(count @ 1..), _) => Some(format!(
            "this drops {} whose dead letter is not written yet",
            counted(count, "failed record")
        )),
        (_, Some(..=0)) => None,
        _ if retained(client, group).await?.is_empty() => None,
        (_, Some(count)) => Some(format!("this drops {}", counted(count, "unfinished job"))),
        (_, None) => Some("this may drop unfinished jobs, whose number is not known".to_owned()),
    })
}

/// What a look at all share groups has found.
#[derive(Default)]
pub struct QueueCheck {
    /// By group, the first sentence about dead letters that cannot be written, blocked keys, or a partition that has stalled at a limit.
    pub stuck: BTreeMap<String, String>,
    /// A group whose dropped records the cluster's health may not show yet.
    pub dropping: Option<String>,
    /// Why some groups could not be checked.
    pub unknown: Option<String>,
}

impl QueueCheck {
    /// Checks all share groups, unless `metadata` lacks the topic in which they keep their state.
    pub async fn run<E: Env>(client: &Client<E>, metadata: &MetadataResponse) -> QueueCheck {
        let mut check = QueueCheck::default();
        if !metadata.topics.iter().any(|topic| topic.name.as_deref() == Some(STATE_TOPIC)) {
            return check;
        }
        let mut groups = match client.retry_for(LOADED_WITHIN, || client.list_groups()).await {
            Ok(groups) => groups,
            Err(e) => {
                check.unknown = Some(format!("the groups cannot be listed: {e}"));
                return check;
            }
        };
        groups.retain(is_share);
        for some in groups.chunks(GROUPS_AT_ONCE) {
            let mut calls = Vec::new();
            for group in some {
                calls.push(Queue::ask(client, &group.group_id));
            }
            let queues = join_all(calls).await;
            for (group, queue) in some.iter().zip(queues) {
                check.add(&group.group_id, queue);
            }
        }
        check
    }

    fn add(&mut self, group: &str, queue: Result<Queue, ClientError>) {
        let failure = match queue {
            Ok(queue) => {
                let stuck = queue
                    .partitions
                    .iter()
                    .find_map(|p| p.stuck_dead_letters().or_else(|| p.blocked_keys()).or_else(|| p.stall()));
                self.stuck.extend(stuck.or_else(|| queue.danger()).map(|why| (group.to_owned(), why)));
                if queue
                    .partitions
                    .iter()
                    .any(|p| p.totals().is_some_and(|totals| totals.has_unreported_loss))
                {
                    self.dropping = Some(group.to_owned());
                }
                queue.partitions.into_iter().find_map(|p| p.status.err().filter(|e| !is_unsupported(e)))
            }
            Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => None,
            Err(e) => Some(e),
        };
        if let Some(e) = failure {
            self.unknown.get_or_insert_with(|| format!("share group {group} cannot be checked: {e}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_that_a_broker_does_not_report_are_unknown_and_not_zero() {
        let partition = |index, status| QueuePartition {
            place: ("jobs".into(), index),
            offset: ShareOffset::default(),
            status,
        };
        let mut busy = QueueStatus::default();
        (busy.in_flight, busy.oldest_timestamp) = (3, Some(1_000));
        let mut queue = Queue { partitions: vec![partition(0, Ok(busy))] };
        assert_eq!(
            (queue.total(|s| s.in_flight), queue.oldest_age_ms(5_000), queue.why_unknown()),
            (Some(3), Some(4_000), None)
        );
        queue
            .partitions
            .push(partition(1, Err(ClientError::Unsupported(ottla_net::messages::ApiKey::DescribeQueues))));
        assert_eq!(
            (queue.total(|s| s.in_flight), queue.oldest_age_ms(5_000), queue.lag()),
            (None, None, None)
        );
        assert!(queue.why_unknown().is_some_and(|why| why.contains("only Ottla")));
    }

    #[test]
    fn a_limit_is_a_stall_only_if_workers_cannot_end_it() {
        let mut check = QueueCheck::default();
        for (group, in_flight) in [("busy", 2_000), ("stalled", 0)] {
            let mut status = QueueStatus::default();
            (status.in_flight, status.limit_reached) = (in_flight, Some("too many".into()));
            let partition = QueuePartition {
                place: ("jobs".into(), 0),
                offset: ShareOffset::default(),
                status: Ok(status),
            };
            check.add(group, Ok(Queue { partitions: vec![partition] }));
        }
        assert_eq!(
            Vec::from_iter(check.stuck),
            [("stalled".to_owned(), "jobs-0 delivers no new records: too many".to_owned())]
        );
    }
}
