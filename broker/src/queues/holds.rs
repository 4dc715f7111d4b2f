//! Tells retention and compaction how far the groups are that they wait for, and reports what that costs.

use std::sync::Arc;

use futures_util::future::join_all;
use ottla_core::{
    env::{Disk, Env},
    health::{Condition, Severity},
    share::{
        config::{RETAINED_TOPICS, retaining_groups},
        state::{Reply, ShareKey},
    },
    types::{LeaderEpoch, Offset},
};

use super::{describe, table::Table};
use crate::{
    coordinators::share_state::call::Call,
    storage::{partition::Partition, replicas::ReplicaManager},
};

/// The partitions that wait for groups, each with its slowest group.
pub(crate) struct Holds<E: Env>(Vec<(Arc<Partition<E>>, Arc<str>)>);

/// Updates the holds of all partitions. Where a group's start is unknown, it holds all records.
pub(super) async fn update<E: Env>(table: &Table<E>) -> Holds<E> {
    let mut updates = Vec::new();
    for (partition, groups) in apply_settings(table) {
        updates.push(update_one(table, partition, groups));
    }
    let holds = Holds(join_all(updates).await);
    if !holds.0.is_empty() {
        // Settings and replicas may have been added meanwhile.
        apply_settings(table);
    }
    holds
}

type Held<E> = (Arc<Partition<E>>, Vec<Arc<str>>);

/// Returns the held partitions from which this broker would delete: followers compact, but leave retention to their leader.
fn apply_settings<E: Env>(table: &Table<E>) -> Vec<Held<E>> {
    let common = &table.context.common;
    let image = common.channel.quorum.image();
    let by_topic = retaining_groups(&image);
    let held = common.replicas.all().into_iter().filter_map(|partition| {
        let groups = by_topic.get(partition.topic.as_str());
        partition.queue_retention().hold_for(groups);
        Some((partition, groups?.clone()))
    });
    held.filter(|(partition, _)| {
        partition.positions().is_ok() || partition.config().is_some_and(|config| config.compact)
    })
    .collect()
}

async fn update_one<E: Env>(
    table: &Table<E>,
    partition: Arc<Partition<E>>,
    groups: Vec<Arc<str>>,
) -> (Arc<Partition<E>>, Arc<str>) {
    let epoch = partition.epoch();
    let mut starts = Vec::new();
    for group in &groups {
        starts.push(start_of(table, ShareKey { group: group.clone(), partition: partition.id() }, epoch));
    }
    let starts = join_all(starts).await;
    let (start, slowest) = starts.into_iter().zip(&groups).min().expect("a hold has a group");
    partition.queue_retention().release_finished(&groups, epoch, start.unwrap_or_default());
    (partition, slowest.clone())
}

/// Returns a group's stored start, once the leader of `epoch` has compared that with its log.
async fn start_of<E: Env>(table: &Table<E>, key: ShareKey, epoch: LeaderEpoch) -> Option<Offset> {
    if table.led(key.partition).is_ok() {
        describe::open_current(table, &key).await.ok()?;
    }
    match table.context.states.ask(vec![(key, Call::Summarize)]).await.pop()? {
        Ok(Reply::Summary(summary)) if summary.leader_epoch == Some(epoch) => summary.start,
        _ => None,
    }
}

/// What a partition keeps for its slowest group.
struct Kept {
    partition: String,
    group: Arc<str>,
    bytes: u64,
    has_expired: bool,
}

impl<E: Env> Holds<E> {
    /// Reports the log directories in which retention has left expired records. That is a failure once they take more than is free.
    pub(crate) fn report(self, replicas: &ReplicaManager<E>) {
        let mut conditions = Vec::new();
        for dir in &replicas.dirs {
            let (mut kept, mut local_bytes) = (Vec::new(), 0);
            for (partition, group) in self.0.iter().filter(|(partition, _)| dir.holds(partition)) {
                let expired = partition.queue_retention().take_retained_bytes();
                let bytes = expired.max(partition.queue_retention().uncompacted_bytes());
                local_bytes += bytes.min(partition.size_bytes());
                kept.push(Kept {
                    partition: format!("{}-{}", partition.topic, partition.index),
                    group: group.clone(),
                    bytes,
                    has_expired: expired > 0,
                });
            }
            let is_filling = local_bytes > 0 && !dir.disk.has_room(local_bytes);
            // Any backlog holds up compaction, so that alone is no reason for a warning.
            let largest =
                kept.iter().filter(|kept| kept.has_expired || is_filling).max_by_key(|kept| kept.bytes);
            conditions.extend(largest.map(|kept| kept.condition(is_filling)));
        }
        *replicas.node_wide().alerts.queue_holds.lock() = conditions;
    }
}

impl Kept {
    fn condition(&self, is_filling: bool) -> Condition {
        let Kept { partition, group, .. } = self;
        let kind = if self.has_expired { "expired" } else { "uncompacted" };
        let filling = if is_filling { ", and such records take more of its disk than is free" } else { "" };
        let cause = format!(
            "{partition} keeps {kind} records because the share group {group:.255} has not finished an earlier one{filling}"
        );
        let remedy = format!(
            "see `ottla group describe`, and add workers or space. If the group is no \
             longer used, delete its setting {RETAINED_TOPICS}"
        );
        let severity = if is_filling { Severity::Failure } else { Severity::Warning };
        Condition::new("queue-holds-records", format!("partition {partition}"), cause, remedy)
            .with_severity(severity)
    }
}
