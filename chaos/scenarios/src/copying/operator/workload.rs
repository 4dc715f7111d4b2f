//! The topics of a run with an operator, and the clients that use them.

use std::{ops::Range, time::Duration};

use futures_util::future::join;
use ottla_client::{
    Client, ClientError, ErrorCode, group_admin::Offsets, producer::ProducerRecord, table::NewTopic,
    transaction::TransactionError,
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;

use crate::{cluster::insist, copying::producers};

pub(super) type Cluster = Client<SimEnv>;

/// A compacted topic whose tombstones last two seconds.
pub(super) const TABLE: &str = "table";
/// A topic that is trimmed, and whose records expire.
pub(super) const EVENTS: &str = "events";
pub(super) const TOPICS: [&str; 2] = [TABLE, EVENTS];

/// Keys that are written and deleted.
pub(super) const KEYS: Range<u64> = 0..8;
/// A key that only keeps compaction going.
pub(super) const FILLER: Range<u64> = 50..51;
/// The keys of a forgotten producer.
pub(super) const LATE_KEYS: Range<u64> = 100..103;

pub(super) async fn create(cluster: &Cluster, topic: &str, partitions: i32) -> Result<(), String> {
    let mut new = NewTopic::new(partitions, None);
    new.configs.insert("segment.ms".into(), "1000".into());
    if topic == TABLE {
        let compacted = [
            ("cleanup.policy", "compact"),
            ("min.cleanable.dirty.ratio", "0.01"),
            ("delete.retention.ms", "2000"),
        ];
        new.configs.extend(compacted.map(|(name, value)| (name.into(), value.into())));
    }
    insist(cluster.env(), "creating a topic", || cluster.ensure_topic(topic, &new)).await
}

pub(super) async fn delete(cluster: &Cluster, topic: &str) -> Result<(), String> {
    let delete = || async {
        match cluster.delete_topic(topic).await {
            Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => Ok(()),
            deleted => deleted,
        }
    };
    insist(cluster.env(), "deleting a topic", delete).await?;
    cluster.env().sleep(Duration::from_secs(1)).await;
    Ok(())
}

/// All partitions of the workload's topics, with their end offsets.
pub(super) async fn ends(cluster: &Cluster) -> Result<Offsets, String> {
    let list = || async {
        let mut ends = Offsets::new();
        for (topic, described) in TOPICS.into_iter().zip(cluster.describe_topics(Some(&TOPICS)).await?.topics)
        {
            ottla_client::check(described.error_code, None)?;
            let name = described.name.map_or(topic.into(), |name| name.to_string());
            for index in 0..described.partitions.len() as i32 {
                ends.insert((name.clone(), index), cluster.list_offset(&name, index, -1).await?);
            }
        }
        Ok(ends)
    };
    insist(cluster.env(), "listing end offsets", list).await
}

/// Puts a group this far before the end of each partition.
pub(super) async fn commit(cluster: &Cluster, group: &str, lag: i64) -> Result<(), String> {
    let offsets = ends(cluster).await?.into_iter().map(|(place, end)| (place, 0.max(end - lag))).collect();
    insist(cluster.env(), "committing", || cluster.commit_for(group, &offsets)).await
}

/// Writes to all partitions, with and without transactions, and leaves no transaction open. Every value is unique.
pub(super) async fn write(cluster: &Cluster, keys: Range<u64>, time: Duration) -> Result<(), String> {
    let (env, places) = (cluster.env(), Vec::from_iter(ends(cluster).await?.into_keys()));
    let end = env.now() + time;
    let record = |(topic, index): &(String, i32)| {
        let number = env.random_u64();
        let key = (keys.start + number % (keys.end - keys.start)).to_string();
        let is_deleted = topic == TABLE && keys == KEYS && env.random_u64().is_multiple_of(3);
        let value = (!is_deleted).then(|| number.to_string().into());
        ProducerRecord { partition: Some(*index), value, ..ProducerRecord::tombstone(topic, key) }
    };
    let plain = async {
        let producer = producers::create(cluster);
        while env.now() < end {
            for place in &places {
                for _ in 0..=env.random_u64() % 2 {
                    drop(producer.post(record(place)).await);
                }
            }
            env.sleep(Duration::from_millis(300 + env.random_u64() % 400)).await;
        }
        producer.flush().await;
    };
    let transaction = async {
        let mut producer = producers::begin(cluster).await?;
        producer.begin()?;
        for place in places.iter().filter(|_| env.random_u64().is_multiple_of(2)) {
            producer.send(record(place)).await?;
            env.sleep(Duration::from_millis(env.random_u64() % 300)).await;
        }
        if env.random_u64().is_multiple_of(3) {
            producer.abort().await?
        } else {
            producer.commit().await?
        }
        Ok::<_, TransactionError>(())
    };
    _ = join(plain, transaction).await;
    insist(env, "ending the last transaction", || producers::begin(cluster)).await.map(drop)
}
