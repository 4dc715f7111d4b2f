//! The status that a mirror writes to its target cluster. It can be read there also when the mirror is gone.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{
    Bytes, Client, ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, Position},
    offsets::LATEST,
};
use ottla_core::{
    env::{Env, until},
    types::Timestamp,
};
use serde::{Deserialize, Serialize};

const TOPIC_PREFIX: &str = "mm2-ottla-status.";
const TOPIC_SUFFIX: &str = ".internal";
/// A status that is older than this counts as stalled.
pub const FRESH_FOR: Duration = Duration::from_secs(15);
const READ_WITHIN: Duration = Duration::from_secs(10);
/// The number of lanes decides which transactional id a partition has, so it can never change.
pub const LANES: i32 = 8;

/// The state of a flow, or of some of its lanes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FlowStatus {
    /// The flow's name, as in `A->B`.
    pub flow: String,
    /// When the status was taken, in milliseconds since 1970.
    pub at_ms: i64,
    /// How many partitions are copied.
    pub partitions: usize,
    /// How many records were not copied yet when the source last responded. See [`FlowStatus::lag`].
    pub lag_records: i64,
    /// The time since the slowest partition last had all records of the source.
    pub lag_seconds: f64,
    /// What is wrong, each with its remedy. The flow is healthy if there is nothing.
    pub problems: Vec<String>,
    /// The copies that are configured to keep less than their sources.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The time since the offsets of all groups were last translated, unless that is turned off, or the
    /// instance that does it now has not succeeded yet.
    #[serde(default)]
    pub offsets_age_seconds: Option<f64>,
}

impl FlowStatus {
    /// How many records the target lacks. `None` if the flow has a problem, since it may then not know the source's ends.
    pub fn lag(&self) -> Option<i64> {
        self.problems.is_empty().then_some(self.lag_records)
    }

    /// The seconds since the slowest partition had everything. `None` if a flow with a problem has not measured any.
    pub fn seconds_behind(&self) -> Option<f64> {
        (self.problems.is_empty() || self.lag_seconds > 0.0).then_some(self.lag_seconds)
    }

    /// Merges in another part of the flow: sums the counts, keeps the longer lag, and skips duplicate problems.
    pub fn add(&mut self, part: FlowStatus) {
        self.partitions += part.partitions;
        self.lag_records = self.lag_records.saturating_add(part.lag_records);
        self.lag_seconds = self.lag_seconds.max(part.lag_seconds);
        self.offsets_age_seconds = self.offsets_age_seconds.or(part.offsets_age_seconds);
        if self.notes.is_empty() {
            self.notes = part.notes;
        }
        // When a cluster fails, every lane and task says so.
        fn cause(problem: &str) -> &str {
            problem.find("cluster ").map_or(problem, |at| &problem[at..])
        }
        for problem in part.problems {
            if self.problems.iter().all(|known| cause(known) != cause(&problem)) {
                self.problems.push(problem);
            }
        }
    }
}

/// What an instance of the mirror copies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection {
    /// The id of the source cluster.
    pub source_cluster: String,
    /// A checksum of the settings that decide which topics and groups are copied, and under which names.
    pub digest: u32,
    /// `topics` and `topics.exclude`, if topics keep their names. Only the first lane has them, since they
    /// can be long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub same_names: Option<[String; 2]>,
}

impl Selection {
    /// Whether two instances copy the same.
    pub fn agrees_with(&self, other: &Selection) -> bool {
        (&self.source_cluster, self.digest) == (&other.source_cluster, other.digest)
    }
}

/// The status of a lane, as it is stored.
#[derive(Serialize, Deserialize)]
pub struct LaneStatus {
    /// The lane's share of the flow's status.
    #[serde(flatten)]
    pub status: FlowStatus,
    /// What the lane's instance selects for copying, to detect instances that disagree.
    #[serde(default)]
    pub selection: Option<Selection>,
}

impl LaneStatus {
    fn is_fresh(&self, now: Timestamp) -> bool {
        now.0.saturating_sub(self.status.at_ms) <= FRESH_FOR.as_millis() as i64
    }
}

/// The topic has a partition for each lane, so that a consumer group can assign the lanes.
pub fn topic(source: &str) -> String {
    format!("{TOPIC_PREFIX}{source}{TOPIC_SUFFIX}")
}

/// The source whose status a topic holds.
pub fn source_of(topic: &str) -> Option<&str> {
    topic.strip_prefix(TOPIC_PREFIX)?.strip_suffix(TOPIC_SUFFIX)
}

/// The advice for a flow that does not report to its status topic, `topic`.
pub fn remedy(topic: &str) -> String {
    format!("start `ottla mirror`, or if the flow has ended, delete the topic {topic}")
}

/// Each instance copies only its share of the partitions that it selects, so nothing copies the others.
pub fn disagreement(source: &str, lanes: &[LaneStatus], now: Timestamp) -> Option<String> {
    let mut selections = lanes.iter().filter(|lane| lane.is_fresh(now)).flat_map(|lane| &lane.selection);
    let first = selections.next()?;
    selections.any(|other| !first.agrees_with(other)).then(|| {
        format!(
            "its instances have different files with a source named {source}, so some partitions are not copied: give all the \
             same topics, groups and policy, or give each file another name for its source"
        )
    })
}

/// What a flow into a cluster copies, and whether it is running. `None` if its status does not say.
pub async fn selection<E: Env>(
    target: &Client<E>,
    source: &str,
) -> Result<Option<(Selection, bool)>, ClientError> {
    Ok(read_lanes(target, source).await?.into_iter().find_map(|lane| {
        let is_running = lane.is_fresh(target.env().wall());
        Some((lane.selection?, is_running))
    }))
}

/// Reads the status of each flow that has ever written into a cluster. One whose mirror no longer reports has
/// a problem.
///
/// # Errors
/// The cluster is unavailable.
pub async fn flows_into<E: Env>(target: &Client<E>) -> Result<Vec<FlowStatus>, ClientError> {
    let mut flows = Vec::new();
    for name in target.describe_topics(None).await?.topics.into_iter().filter_map(|topic| topic.name) {
        if let Some(source) = source_of(&name) {
            match read(target, source).await {
                // Like a topic that the caller may not see.
                Err(ClientError::Broker(ErrorCode::TopicAuthorizationFailed, _)) => {}
                status => flows.push(status?),
            }
        }
    }
    Ok(flows)
}

/// The value of the last record in each partition.
async fn last_values<E: Env>(client: &Client<E>, topic: &str) -> Result<BTreeMap<i32, Bytes>, ClientError> {
    let partitions: Vec<_> =
        (0..client.partitions(topic).await?).map(|index| (topic.into(), index)).collect();
    let (mut consumer, mut values) =
        (Consumer::new(client.clone(), ConsumerConfig::default()), BTreeMap::new());
    for ((_, index), end) in client.list_offsets(&partitions, LATEST).await? {
        if 0 < end {
            consumer.assign(topic, index, Position::Offset(end - 1)).await?;
        }
    }
    while !consumer.is_at_end() {
        values.extend(
            consumer.poll().await?.into_iter().filter_map(|record| Some((record.partition, record.value?))),
        );
    }
    Ok(values)
}

/// Reads the latest status of each lane from the target cluster. Values that cannot be parsed are skipped.
pub async fn read_lanes<E: Env>(target: &Client<E>, source: &str) -> Result<Vec<LaneStatus>, ClientError> {
    let name = topic(source);
    let no_leader =
        ClientError::Broker(ErrorCode::RequestTimedOut, format!("a partition of {name} has no leader"));
    let last =
        until(target.env().sleep(READ_WITHIN), last_values(target, &name)).await.unwrap_or(Err(no_leader))?;
    Ok(last.values().filter_map(|value| serde_json::from_slice(value).ok()).collect())
}

/// Combines the lanes' reports into the flow's status. Missing or stale reports appear as problems.
pub async fn read<E: Env>(target: &Client<E>, source: &str) -> Result<FlowStatus, ClientError> {
    let (name, lanes, now_ms) = (topic(source), read_lanes(target, source).await?, target.env().wall().0);
    let disagreement = disagreement(source, &lanes, Timestamp(now_ms));
    let lanes: Vec<FlowStatus> = lanes.into_iter().map(|lane| lane.status).collect();
    let oldest_ms = lanes.iter().map(|lane| lane.at_ms).min().filter(|_| LANES as usize <= lanes.len());
    let flow = lanes.first().map_or_else(|| format!("{source}->"), |lane| lane.flow.clone());
    let mut status = FlowStatus { flow, at_ms: oldest_ms.unwrap_or(now_ms), ..Default::default() };
    let silence_ms = now_ms.saturating_sub(status.at_ms);
    let remedy = remedy(&name);
    match oldest_ms {
        None => status.problems.push(format!("it has not reported yet, which takes a few seconds after its start. If it is not running, {remedy}")),
        Some(at_ms) if (FRESH_FOR.as_millis() as i64) < silence_ms => {
            status.problems.push(format!("it has not reported since {}: {remedy}", Timestamp(at_ms)));
            status.lag_seconds = silence_ms as f64 / 1e3;
        }
        Some(_) => {}
    }
    status.problems.extend(disagreement);
    for mut lane in lanes {
        lane.offsets_age_seconds =
            lane.offsets_age_seconds.map(|age| age + now_ms.saturating_sub(lane.at_ms).max(0) as f64 / 1e3);
        status.add(lane);
    }
    Ok(status)
}

#[cfg(test)]
mod tests {
    use super::FlowStatus;

    #[test]
    fn one_stopped_lane_makes_the_lag_unknown() {
        let mut flow = FlowStatus { lag_records: 7, ..FlowStatus::default() };
        assert_eq!(flow.lag(), Some(7));
        flow.add(FlowStatus { problems: vec!["it was stopped".into()], ..FlowStatus::default() });
        assert_eq!((flow.lag(), flow.seconds_behind()), (None, None));
    }
}
