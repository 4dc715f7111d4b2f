//! Reads the state of a queue after the last restart of all nodes.

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_check::queue::{DeadLetter, Ending, Place, Position, RequiredRecord};
use ottla_client::{Client, ClientError, ErrorCode, consumer::ConsumerRecord};
use ottla_core::collect::CollectTree;
use ottla_sim::SimEnv;

use super::{DEAD_LETTER_TOPIC, GROUP, IDLE_GROUP, Queue, TOPIC, contents_of, digest_of, header};
use crate::{
    plan::DeadLetters,
    workloads::{read_back::read_partition, target::Target},
};

const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// The final state of a queue.
pub(crate) struct Final {
    /// The state of the workers' group. It lists all records that are certainly deliverable, wherever the
    /// group started.
    pub(crate) ending: Ending,
    /// The position of the idle group in partition 0, if that group was created.
    pub(crate) idle: Option<Position>,
}

pub(crate) async fn read(
    env: SimEnv,
    queue: Queue,
    to: Target,
    is_compacted: bool,
    is_unclean: bool,
) -> Result<Final, String> {
    let client = Client::new(env.clone(), to.client_config());
    let unreadable = |e: ClientError| format!("UNREADABLE: the state of the share group: {e}");
    let unreadable_due_times = queue.board().unreadable_due_times.clone();
    let mut ending =
        Ending { was_reset: queue.board().reset_to.is_some(), unreadable_due_times, ..Ending::default() };
    for partition in 0..queue.partitions {
        let found = client.retry_for(RETRY_TIMEOUT, || position(&client, GROUP, partition)).await;
        let mut found = found.map_err(unreadable)?;
        if found.start.is_some() {
            if is_unclean {
                // The stored start may refer to lost records until the leader loads the queue, as it does to describe it.
                client.retry_for(RETRY_TIMEOUT, || removed(&client, partition)).await.map_err(unreadable)?;
                let loaded = client.retry_for(RETRY_TIMEOUT, || position(&client, GROUP, partition)).await;
                found = loaded.map_err(unreadable)?;
            }
            let removed = client.retry_for(RETRY_TIMEOUT, || removed(&client, partition)).await;
            found.removed = removed.map_err(unreadable)?;
        }
        ending.positions.insert(partition, found);
        let records = read_partition(&env, &client, TOPIC, partition).await?;
        ending.records.extend(deliverable(&records, is_compacted, queue.plan.read_committed));
    }
    let (has_idle_group, was_drained) = {
        let board = queue.board();
        (board.has_idle_group, board.drained.is_some())
    };
    let has_letters = match queue.plan.dead_letters {
        DeadLetters::Off => false,
        _ if was_drained => true,
        _ => {
            let described = client.retry_for(RETRY_TIMEOUT, || client.describe_topics(None)).await;
            let topics = described.map_err(unreadable)?.topics;
            topics.iter().any(|topic| topic.name.as_deref() == Some(DEAD_LETTER_TOPIC))
        }
    };
    if has_letters {
        let records = read_partition(&env, &client, DEAD_LETTER_TOPIC, 0).await?;
        ending.letters = records.iter().map(letter).collect::<Result<_, _>>()?;
    }
    let mut idle = None;
    if has_idle_group {
        let found = client.retry_for(RETRY_TIMEOUT, || position(&client, IDLE_GROUP, 0)).await;
        let found = found.map_err(unreadable)?;
        let log_start = client.retry_for(RETRY_TIMEOUT, || client.list_offset(TOPIC, 0, -2)).await;
        idle = Some(Position { removed: log_start.map_err(unreadable)?, ..found });
    }
    Ok(Final { ending, idle })
}

async fn position(client: &Client<SimEnv>, group: &str, partition: i32) -> Result<Position, ClientError> {
    let before = client.list_offset(TOPIC, partition, -1).await?;
    let offsets = match client.share_offsets(group).await {
        Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => BTreeMap::new(),
        offsets => offsets?,
    };
    let after = client.list_offset(TOPIC, partition, -1).await?;
    let found = offsets.get(&(TOPIC.to_owned(), partition)).copied().unwrap_or_default();
    Ok(Position { start: found.start, lag: found.lag, end: before..=after, removed: 0 })
}

async fn removed(client: &Client<SimEnv>, partition: i32) -> Result<i64, ClientError> {
    let statuses = client.describe_queues(GROUP, &[(TOPIC.to_owned(), partition)]).await;
    Ok(statuses.into_values().next().ok_or(ClientError::Decode)??.removed_unfinished)
}

/// Returns the records that no earlier leader can have withheld, or lacked after a compaction of its own.
fn deliverable(
    records: &[ConsumerRecord],
    is_compacted: bool,
    is_read_committed: bool,
) -> Vec<RequiredRecord> {
    let last: BTreeMap<_, _> = records.iter().map(|record| (&record.key, record.offset)).collect_tree();
    let is_kept = |record: &ConsumerRecord| record.value.is_some() && last[&record.key] == record.offset;
    // The names of transactional producers begin with another letter.
    let is_plain = |record: &ConsumerRecord| header(record, "id").is_some_and(|id| id.starts_with('s'));
    records
        .iter()
        .filter(|record| !is_compacted || is_kept(record))
        .filter(|record| !is_compacted && !is_read_committed || is_plain(record))
        .map(|record| RequiredRecord {
            place: Place { partition: record.partition, offset: record.offset },
            digest: digest_of(record),
        })
        .collect()
}

fn letter(record: &ConsumerRecord) -> Result<DeadLetter, String> {
    let field = |name: &str| header(record, &format!("__dlq.errors.{name}"));
    let place = || {
        Some(Place { partition: field("partition")?.parse().ok()?, offset: field("offset")?.parse().ok()? })
    };
    match place().filter(|_| (field("topic"), field("group")) == (Some(TOPIC), Some(GROUP))) {
        Some(place) => Ok(DeadLetter { place, contents: field("copied").map(|_| contents_of(record)) }),
        None => Err(format!("WRONG LETTER: a dead letter has the headers {:?}", record.headers)),
    }
}
