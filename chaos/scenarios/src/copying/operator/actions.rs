//! What an operator, or the passing of time, does to a source and its copy.

use std::time::Duration;

use futures_util::future::join;
use ottla_client::{ClientError, ErrorCode};
use ottla_core::env::Env;
use ottla_sim::draw::Stream;

use super::workload::{self, Cluster, EVENTS, FILLER, KEYS, TOPICS};
use crate::{Counts, cluster::insist, copying::GROUP, unconverted::Processes};

/// Compaction removes a tombstone within this time, if the topic is written to.
const COMPACTION_LASTS: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Records are written, and the group moves forwards or backwards.
    Write {
        lag: i64,
    },
    /// Keys are deleted, and their tombstones compacted away.
    Compact,
    /// All records of [`EVENTS`] are deleted, before or after the group has read them.
    Trim {
        is_consumed: bool,
    },
    /// [`EVENTS`] is purged by a short retention, which is then raised again.
    Expire,
    AddPartitions,
    RecreateSource(&'static str),
    DeleteCopy(&'static str),
}

impl Action {
    pub(super) fn draw(draws: &mut Stream) -> Action {
        let topic = TOPICS[draws.below(2) as usize];
        match draws.below(10) {
            0 => Action::AddPartitions,
            1 => Action::RecreateSource(topic),
            2 => Action::DeleteCopy(topic),
            _ => Action::draw_for_records(draws),
        }
    }

    /// An action that leaves the topics as they are.
    pub(super) fn draw_for_records(draws: &mut Stream) -> Action {
        match draws.below(7) {
            0..=2 => Action::Compact,
            3..=4 => Action::Trim { is_consumed: 0 < draws.below(3) },
            5 => Action::Expire,
            _ => Action::Write { lag: draws.below(40) as i64 },
        }
    }

    /// `copy_prefix` is what the target puts before the name of a topic.
    pub(super) async fn apply(
        self,
        [source, target]: [&Cluster; 2],
        copy_prefix: &str,
        counts: &mut Counts,
    ) -> Result<(), String> {
        let env = source.env();
        env.trace(format_args!("the operator: {self:?}"));
        workload::write(source, KEYS, Duration::from_secs(2)).await?;
        let name = match self {
            Action::Write { lag } => workload::commit(source, GROUP, lag).await.map(|()| "commits"),
            Action::Compact => {
                workload::write(source, FILLER, COMPACTION_LASTS).await.map(|()| "compactions")
            }
            Action::Trim { is_consumed } => trim(source, is_consumed).await.map(|()| "trims"),
            Action::Expire => expire(source).await.map(|()| "expiries"),
            Action::AddPartitions => add_partitions(source).await.map(|()| "added partitions"),
            Action::RecreateSource(topic) => {
                let partitions = partitions(source, topic).await?;
                workload::delete(source, topic).await?;
                workload::create(source, topic, partitions).await?;
                workload::write(source, KEYS, Duration::from_secs(3)).await?;
                workload::commit(source, GROUP, 1).await.map(|()| "recreated sources")
            }
            Action::DeleteCopy(topic) => {
                workload::delete(target, &format!("{copy_prefix}{topic}")).await.map(|()| "deleted copies")
            }
        };
        *counts.entry(name?).or_default() += 1;
        workload::write(source, FILLER, Duration::from_secs(1)).await
    }
}

async fn partitions(cluster: &Cluster, topic: &str) -> Result<i32, String> {
    Ok(workload::ends(cluster).await?.keys().filter(|(name, _)| name == topic).count() as i32)
}

async fn trim(source: &Cluster, is_consumed: bool) -> Result<(), String> {
    let ends = workload::ends(source).await?;
    if is_consumed {
        workload::commit(source, GROUP, 0).await?;
    }
    for ((_, index), end) in ends.into_iter().filter(|((topic, _), _)| topic == EVENTS) {
        insist(source.env(), "trimming", || source.delete_records(EVENTS, index, end)).await?;
    }
    Ok(())
}

async fn expire(source: &Cluster) -> Result<(), String> {
    for retention in [Some("1000"), None] {
        let alter = || source.alter_topic_config(EVENTS, "retention.ms", retention);
        insist(source.env(), "setting the retention", alter).await?;
        workload::write(source, KEYS, Duration::from_secs(4)).await?;
    }
    Ok(())
}

async fn add_partitions(source: &Cluster) -> Result<(), String> {
    for topic in TOPICS {
        let count = partitions(source, topic).await? + 1;
        let add = || async {
            match source.create_partitions(topic, count).await {
                Err(ClientError::Broker(ErrorCode::InvalidPartitions, _)) => Ok(()),
                added => added,
            }
        };
        insist(source.env(), "adding a partition", add).await?;
    }
    source.env().sleep(Duration::from_secs(1)).await;
    Ok(())
}

/// In some steps, crashes and isolates processes while the source is written to.
pub(super) async fn disturb(
    processes: &Processes,
    source: &Cluster,
    draws: &mut Stream,
    counts: &mut Counts,
) -> Result<(), String> {
    const LASTS: Duration = Duration::from_secs(3);
    if 0 < draws.below(3) {
        return Ok(());
    }
    let (faults, written) =
        join(processes.disturb_with(draws, LASTS), workload::write(source, KEYS, LASTS)).await;
    *counts.entry("faults").or_default() += faults;
    written
}
