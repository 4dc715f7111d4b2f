//! Restores a single-node cluster from a bucket, starts it, and reads its contents.

use std::{collections::BTreeMap, time::Duration};

use ottla_broker::{
    Broker,
    restore::from_bucket::{Options, Report, restore},
};
use ottla_client::{
    Client, ClientConfig, ClientError, ErrorCode,
    cluster_admin::Place,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
};
use ottla_core::{collect::CollectTree, config::BrokerConfig};
use ottla_sim::SimEnv;

use super::reader::digest_of;
use crate::{
    plan::Topic,
    workloads::{group, operator::SIDE_TOPIC, queue, transactions::COPIER},
};

/// The restored node.
pub(crate) const NODE: &str = "restored";
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

const USUAL_LOSSES: [&str; 6] = [
    "these records are not in the bucket",
    "as they follow the",
    "the bucket no longer has these earlier records",
    "these topics were not backed up",
    "these topics were created or tiered after",
    "these uploaded records follow a missing object",
];

/// A partition of the restored cluster.
pub(crate) struct RestoredLog {
    /// The offsets that the restore has reported.
    pub(crate) start: i64,
    pub(crate) end: i64,
    /// The log's end, which follows the markers that abort the open transactions.
    pub(crate) log_end: i64,
    /// The digest of each record, by offset.
    pub(crate) all: BTreeMap<i64, u64>,
    /// The values that a `read_committed` consumer gets, by offset.
    pub(crate) committed: BTreeMap<i64, String>,
}

/// The contents of a restored cluster.
#[derive(Default)]
pub(crate) struct Restored {
    pub(crate) logs: BTreeMap<Place, RestoredLog>,
    /// The position of each group.
    pub(crate) offsets: BTreeMap<&'static str, BTreeMap<Place, i64>>,
}

/// Restores the node's directory. A refusal that names `--accept-loss` is followed by a second attempt with it.
/// Returns the report, if any, and the last refusal or an unusual loss.
pub(crate) async fn restore_node(
    env: SimEnv,
    config: BrokerConfig,
    mut options: Options,
) -> (Option<Report>, Option<String>) {
    let mut refusal = None;
    loop {
        match restore(&env, &config, &options, &mut |_: &str| ()).await {
            Ok(report) => {
                env.world().remark(NODE, format_args!("restore: {report:?}"));
                // Any restore may lack the newest records. The comparison with the original logs checks those
                // losses.
                let is_usual = |loss: &&String| USUAL_LOSSES.iter().any(|usual| loss.contains(usual));
                let refusal = refusal.and(report.losses.iter().find(|loss| !is_usual(loss)).cloned());
                return (Some(report), refusal);
            }
            Err(e) if options.accepts_loss || !e.to_string().contains("--accept-loss") => {
                return (None, Some(e.to_string()));
            }
            Err(e) => (refusal, options.accepts_loss) = (Some(e.to_string()), true),
        }
    }
}

/// # Errors
/// The restored node does not start, or cannot be read.
pub(crate) async fn start_and_read(
    env: SimEnv,
    config: BrokerConfig,
    report: Report,
) -> Result<Restored, String> {
    let started = Broker::start(env.clone(), config).await;
    let _running = started.map_err(|e| format!("the restored node does not start: {e}"))?;
    let (client, mut restored) =
        (Client::new(env, ClientConfig::new(&format!("{NODE}:9092"))), Restored::default());
    read(&client, &report, &mut restored)
        .await
        .map_err(|e| format!("the restored node cannot be read: {e}"))?;
    Ok(restored)
}

async fn read(client: &Client<SimEnv>, report: &Report, restored: &mut Restored) -> Result<(), ClientError> {
    for topic in report.topics.iter().filter(|topic| !topic.name.starts_with(SIDE_TOPIC)) {
        for (&(start, end), index) in topic.partitions.iter().zip(0..) {
            let place = (topic.name.clone(), index);
            let log_end =
                client.retry_for(RETRY_TIMEOUT, || client.list_offset(&topic.name, index, -1)).await?;
            let all = records(client, &place, start..log_end, false).await?;
            let committed = match topic.name == Topic::History.name() {
                true => Vec::new(),
                false => records(client, &place, start..log_end, true).await?,
            };
            let value = |record: ConsumerRecord| {
                (record.offset, String::from_utf8_lossy(&record.value.unwrap_or_default()).into_owned())
            };
            let all = all.iter().map(|record| (record.offset, digest_of(record))).collect_tree();
            let committed = committed.into_iter().map(value).collect_tree();
            restored.logs.insert(place, RestoredLog { start, end, log_end, all, committed });
        }
    }
    let has = |group: &str| report.groups.iter().any(|restored| restored == group);
    for group in [group::GROUP, Topic::Shared.name(), COPIER].into_iter().filter(|group| has(group)) {
        restored.offsets.insert(group, client.retry_for(RETRY_TIMEOUT, || client.committed(group)).await?);
    }
    if has(queue::GROUP) {
        let offsets = match client.retry_for(RETRY_TIMEOUT, || client.share_offsets(queue::GROUP)).await {
            Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => BTreeMap::new(),
            offsets => offsets?,
        };
        let starts = offsets.into_iter().filter_map(|(place, offset)| Some((place, offset.start?)));
        restored.offsets.insert(queue::GROUP, starts.collect_tree());
    }
    Ok(())
}

async fn records(
    client: &Client<SimEnv>,
    (topic, index): &Place,
    offsets: std::ops::Range<i64>,
    is_read_committed: bool,
) -> Result<Vec<ConsumerRecord>, ClientError> {
    let (mut consumer, mut records) = (Consumer::new(client.clone(), ConsumerConfig::default()), Vec::new());
    if !is_read_committed {
        consumer.read_uncommitted();
    }
    consumer.assign(topic, *index, Position::Offset(offsets.start)).await?;
    while consumer.position(topic, *index).is_some_and(|at| at < offsets.end) {
        records.extend(consumer.poll().await?);
    }
    Ok(records)
}
