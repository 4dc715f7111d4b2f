//! Heartbeats show that a cluster is running. Every broker writes its own, so they need no leader and no controller.
//!
//! A heartbeat is the empty object `backup/heartbeats/NODE-GENERATION-OFFSET-TIME-INTERVAL`. With the offset of the metadata, a
//! broker also notices that the bucket has seen later metadata than its cluster has.

use std::{collections::BTreeSet, time::Duration};

use ottla_core::{
    collect::{CollectTree, FromItems},
    env::Env,
    health::Condition,
    types::Timestamp,
};

use super::{
    Member,
    point::{self, POINTS},
};
use crate::remote::bucket::{Bucket, BucketError};

const FOLDER: &str = "backup/heartbeats/";
const INTERVAL_MAX: Duration = Duration::from_secs(60);
/// A running cluster may write this much later than its interval says.
const DELAY_MS: i64 = 5_000;
/// How far a broker's clock may be behind this machine's. S3 refuses requests beyond that.
const SKEW_MAX_MS: i64 = 15 * 60_000;
const POLL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Heartbeat {
    node: i32,
    generation: u32,
    metadata_offset: i64,
    time_ms: i64,
    interval_ms: i64,
}

impl Heartbeat {
    fn key(&self) -> String {
        let Heartbeat { node, generation, metadata_offset, time_ms, interval_ms } = self;
        format!("{FOLDER}{node}-{generation}-{metadata_offset}-{time_ms}-{interval_ms}")
    }

    fn parse(key: &str) -> Option<Heartbeat> {
        let mut parts = key.strip_prefix(FOLDER)?.split('-');
        let beat = Heartbeat {
            node: parts.next()?.parse().ok()?,
            generation: parts.next()?.parse().ok()?,
            metadata_offset: parts.next()?.parse().ok()?,
            time_ms: parts.next()?.parse().ok()?,
            interval_ms: parts.next()?.parse().ok()?,
        };
        (beat.key() == key).then_some(beat)
    }
}

async fn list<E: Env>(bucket: &Bucket<E>) -> Result<BTreeSet<Heartbeat>, BucketError> {
    Ok(bucket.list(FOLDER).await?.iter().filter_map(|object| Heartbeat::parse(&object.key)).collect_tree())
}

/// Writes this broker's heartbeats. Never returns.
pub(super) async fn run<E: Env>(member: &Member<E>, interval: Duration) {
    let interval = interval.min(INTERVAL_MAX);
    let mut registered_at = Some(member.common.channel.epoch().0);
    let mut last = None;
    loop {
        // The store's check reports a failure. After one, a listing tells which heartbeats exist.
        last = beat(member, interval, last, &mut registered_at).await.ok();
        member.common.env.next_tick(interval).await;
    }
}

async fn beat<E: Env>(
    member: &Member<E>,
    interval: Duration,
    last: Option<Heartbeat>,
    registered_at: &mut Option<i64>,
) -> Result<Heartbeat, String> {
    let common = &member.common;
    let bucket = member.remote.writable().await?;
    let next = Heartbeat {
        node: common.channel.node.0,
        generation: member.remote.generation().await?,
        metadata_offset: common.channel.quorum.replayed().0.0,
        time_ms: common.env.wall().0.max(0),
        interval_ms: interval.as_millis() as i64,
    };
    let mut old = match last {
        Some(last) => BTreeSet::from_items([last]),
        None => list(bucket).await?,
    };
    old.retain(|beat| *beat != next && (beat.node == next.node || beat.generation < next.generation));
    if let Some(offset) = registered_at.take()
        && let Some(later) =
            old.iter().find(|beat| beat.generation == next.generation && beat.metadata_offset > offset)
    {
        let cause = format!(
            "broker {} had later metadata at {} than the cluster has now, as after a start from an old copy of a disk. Later \
             topics, partitions and settings are gone",
            next.node,
            Timestamp(later.time_ms)
        );
        common.replicas.node_wide().alerts.raise(Condition::metadata_outdated(cause));
    }
    bucket.create(&next.key(), Vec::new()).await?;
    for beat in old {
        bucket.delete(&beat.key()).await?;
    }
    Ok(next)
}

/// Waits until a running cluster would have written again, and returns whether one has.
pub(crate) async fn is_running<E: Env>(env: &E, bucket: &Bucket<E>) -> Result<bool, BucketError> {
    let beats = list(bucket).await?;
    let point = point::names(bucket, POINTS).await?.pop();
    let mut schedules = Vec::from_iter(beats.iter().map(|beat| (beat.time_ms, beat.interval_ms)));
    // Earlier releases write only restore points.
    if let Some(name) = point.filter(|_| beats.is_empty()) {
        let interval_ms = match point::read(bucket, name).await {
            Err(error) if error.is_loss() => INTERVAL_MAX.as_millis() as i64,
            read => read?.interval_ms,
        };
        schedules.push((name.time_ms, interval_ms));
    }
    schedules
        .retain(|(time_ms, interval_ms)| env.wall().0 - time_ms < interval_ms.saturating_add(SKEW_MAX_MS));
    let Some(interval_ms) = schedules.iter().map(|(_, interval_ms)| *interval_ms).max() else {
        return Ok(false);
    };
    let wait = Duration::from_millis(interval_ms.saturating_add(DELAY_MS) as u64);
    let deadline = env.now() + wait;
    while env.now() < deadline {
        env.sleep(POLL_INTERVAL).await;
        if !list(bucket).await?.is_subset(&beats) || point::names(bucket, POINTS).await?.pop() != point {
            return Ok(true);
        }
    }
    Ok(false)
}
