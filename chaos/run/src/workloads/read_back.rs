//! Reads everything back at the end of a run.

use std::time::Duration;

use ottla_client::{
    Client, ClientConfig, ClientError,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group_admin::Offsets,
};
use ottla_core::env::Env;
use ottla_sim::World;

use super::{
    group::{
        self,
        generations::{GroupLog, written},
    },
    target::{OFFSETS_TOPIC, TOPIC, Target},
};
use crate::{common::slot::slot, history::Contents};

/// The records and the group's state at the end, as they were read back.
pub(crate) struct ReadBack {
    pub(crate) contents: Contents,
    /// The offsets that the members' group has committed.
    pub(crate) committed: Offsets,
    pub(crate) group_log: GroupLog,
    /// Why a partition could not be read.
    pub(crate) unreadable: Option<String>,
}

/// Spawns a task that reads every partition from start to end. Returns a function that polls for the result.
pub(crate) fn read_back(
    world: &World,
    from: &Target,
    has_group: bool,
) -> impl FnMut() -> Option<Result<ReadBack, String>> + use<> {
    let (from, env, (sender, receiver)) = (from.clone(), world.boot("reader"), slot());
    world.spawn("reader", async move {
        let result = read_all(env, &from, has_group).await;
        *sender.lock() = Some(result);
    });
    receiver
}

pub(crate) async fn read_all<E: Env>(env: E, from: &Target, has_group: bool) -> Result<ReadBack, String> {
    let mut config = ClientConfig::new(&from.bootstrap);
    config.request_timeout = Duration::from_secs(2);
    let client = Client::new(env.clone(), config);
    let (mut contents, mut unreadable) = (Contents::new(), None);
    for partition in 0..from.partitions {
        match read_partition(&env, &client, TOPIC, partition).await {
            Ok(records) => {
                let values = records.into_iter().map(|r| (r.offset, r.value.unwrap_or_default().to_vec()));
                contents.insert(partition, values.collect());
            }
            Err(why) => unreadable = unreadable.or(Some(why)),
        }
    }
    let (mut committed, mut group_log) = (Offsets::new(), GroupLog::new());
    if has_group {
        let deadline = env.now() + Duration::from_secs(30);
        let asked = client.retry(deadline, || client.committed(group::GROUP)).await;
        committed = asked.map_err(|e| format!("UNREADABLE: what is committed: {e}"))?;
        group_log = read_group_log(&env, &client).await?;
    }
    Ok(ReadBack { contents, committed, group_log, unreadable })
}

/// The records of a partition from its start to its end.
pub(crate) async fn read_partition<E: Env>(
    env: &E,
    client: &Client<E>,
    topic: &str,
    partition: i32,
) -> Result<Vec<ConsumerRecord>, String> {
    let unreadable = |e: ClientError| format!("UNREADABLE: {topic}-{partition}: {e}");
    let deadline = env.now() + Duration::from_secs(30);
    let end =
        client.retry(deadline, || client.list_offset(topic, partition, -1)).await.map_err(unreadable)?;
    let start = client.retry(deadline, || client.list_offset(topic, partition, -2)).await;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.read_uncommitted();
    let start = Position::Offset(start.map_err(unreadable)?);
    consumer.assign(topic, partition, start).await.map_err(unreadable)?;
    let (mut records, mut skipped_to) = (Vec::new(), 0);
    while let Some(from) = consumer.position(topic, partition).filter(|at| *at < end) {
        match consumer.poll().await {
            Ok(polled) => {
                // The next leader may not know of a deletion yet, so ask for the log start offset now, while
                // it still explains the gap.
                let next = polled.first().map(|record| record.offset).or(consumer.position(topic, partition));
                if next.is_some_and(|next| from < next) {
                    skipped_to = client.list_offset(topic, partition, -2).await.unwrap_or(0).max(skipped_to);
                }
                records.extend(polled);
            }
            Err(e) if e.is_retriable() && env.now() < deadline => env.sleep(Duration::from_millis(100)).await,
            Err(e) => return Err(unreadable(e)),
        }
    }
    // Time-based retention continues during the read. Drop the records below the new start, or the deleted
    // ones after them would look like a gap.
    let start = client.retry(deadline, || client.list_offset(topic, partition, -2)).await;
    let start = start.map_err(unreadable)?.max(skipped_to);
    records.retain(|record| start <= record.offset);
    Ok(records)
}

/// The records of the group that its coordinators wrote, as far as compaction has left them.
async fn read_group_log<E: Env>(env: &E, client: &Client<E>) -> Result<GroupLog, String> {
    let deadline = env.now() + Duration::from_secs(30);
    let described = client.retry(deadline, || client.describe_topics(Some(&[OFFSETS_TOPIC]))).await;
    let described = described.map_err(|e| format!("UNREADABLE: {OFFSETS_TOPIC}: {e}"))?;
    let mut log = GroupLog::new();
    for partition in 0..described.topics.first().map_or(0, |topic| topic.partitions.len() as i32) {
        for record in read_partition(env, client, OFFSETS_TOPIC, partition).await? {
            let written = written(&record.key.unwrap_or_default(), record.value.as_deref())?;
            log.extend(written.map(|written| (record.offset, written)));
        }
    }
    Ok(log)
}
