//! The status of a flow. The owner of each lane writes it to the target, where anyone can read it, also once the mirror is gone.

use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};

use ottla_base::{
    env::{Env, until},
    types::Timestamp,
};
use ottla_client::{
    Bytes, Client, ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, Position},
    offsets::LATEST,
};
use serde::{Deserialize, Serialize};

use crate::{
    flow::{Flow, LANES, deliver, producer},
    formats::Pair,
    selection::Selection,
};

const TOPIC_PREFIX: &str = "mm2-ottla-status.";
const TOPIC_SUFFIX: &str = ".internal";
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A status is written at least this often, and at once if its problems change.
const WRITE_EVERY: Duration = Duration::from_secs(5);
/// A status that is older than this counts as stalled.
const FRESH_FOR: Duration = Duration::from_secs(15);
/// How often an instance compares its selection with the others'.
const WATCH_EVERY: Duration = Duration::from_secs(10);
const READ_WITHIN: Duration = Duration::from_secs(10);

/// The state of a flow, or of some of its lanes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FlowStatus {
    /// The flow's name, as in `A->B`.
    pub flow: String,
    /// When the status was taken, in milliseconds since 1970.
    pub at_ms: i64,
    /// How many partitions are copied.
    pub partitions: usize,
    /// How many records the source has that were not copied yet.
    pub lag_records: i64,
    /// The time since the slowest partition last had all records of the source.
    pub lag_seconds: f64,
    /// What is wrong, each with its remedy. The flow is healthy if there is nothing.
    pub problems: Vec<String>,
    /// The copies that are configured to keep less than their sources.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The time since the offsets of all groups were last translated, unless that is turned off, or the instance that does it
    /// now has not succeeded yet.
    #[serde(default)]
    pub offsets_age_seconds: Option<f64>,
}

/// The status of a lane, as it is stored.
#[derive(Serialize, Deserialize)]
struct LaneStatus {
    #[serde(flatten)]
    status: FlowStatus,
    #[serde(default)]
    selection: Option<Selection>,
}

impl LaneStatus {
    fn is_fresh(&self, now: Timestamp) -> bool {
        now.0.saturating_sub(self.status.at_ms) <= FRESH_FOR.as_millis() as i64
    }
}

impl FlowStatus {
    fn add(&mut self, part: FlowStatus) {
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

/// The topic has a partition for each lane, so that a consumer group can assign the lanes.
pub(crate) fn topic(source: &str) -> String {
    format!("{TOPIC_PREFIX}{source}{TOPIC_SUFFIX}")
}

/// The source whose status a topic holds.
pub(crate) fn source_of(topic: &str) -> Option<&str> {
    topic.strip_prefix(TOPIC_PREFIX)?.strip_suffix(TOPIC_SUFFIX)
}

/// The status of the lanes that this instance owns, or of one of them.
pub(crate) fn own_status<E: Env>(flow: &Flow<E>, only: Option<i32>) -> FlowStatus {
    let (now, lanes) = (flow.env().now(), flow.lanes.lock().clone());
    let mut status =
        FlowStatus { flow: flow.config().name(), at_ms: flow.env().wall().0, ..Default::default() };
    let translated_at = flow.translated_at.lock().filter(|_| flow.leads.load(Ordering::Relaxed));
    let offsets_age_seconds = translated_at.map(|at| now.since(at).as_secs_f64());
    status.add(FlowStatus {
        problems: flow.problems(),
        notes: flow.notes(),
        offsets_age_seconds,
        ..Default::default()
    });
    for (_, lane) in lanes.into_iter().filter(|(index, _)| only.is_none_or(|only| only == *index)) {
        let (silence, mut problems) = (now.since(lane.at), lane.problems);
        let is_stalled = FRESH_FOR < silence;
        if is_stalled && problems.is_empty() {
            problems.push(format!(
                "cluster {} does not complete requests: check its brokers",
                flow.config().target.alias
            ));
        }
        let lag_seconds = (if is_stalled { lane.lag + silence } else { lane.lag }).as_secs_f64();
        status.add(FlowStatus {
            partitions: lane.partitions,
            lag_records: lane.lag_records,
            lag_seconds,
            problems,
            ..Default::default()
        });
    }
    status
}

fn record(lane: i32, status: &FlowStatus, selection: Option<Selection>) -> (i32, Pair) {
    let stored = LaneStatus { status: status.clone(), selection };
    (lane, ("status".into(), serde_json::json!(stored).to_string().into()))
}

/// Reports that this instance no longer runs these lanes. Their next owner replaces that.
pub(crate) async fn write_stopped<E: Env>(flow: &Flow<E>, lanes: &[i32]) -> Result<(), ClientError> {
    let topic = topic(&flow.config().source.alias);
    let status = FlowStatus {
        problems: vec![format!("it was stopped: {}", remedy(&topic))],
        ..own_status(flow, None)
    };
    deliver(&producer(&flow.target), &topic, lanes.iter().map(|lane| record(*lane, &status, None)).collect())
        .await
}

fn remedy(topic: &str) -> String {
    format!("start `ottla mirror`, or if the flow has ended, delete the topic {topic}")
}

/// Writes the status of this instance's lanes.
pub(crate) async fn run<E: Env>(flow: &Flow<E>) {
    let (env, producer, topic) = (flow.env(), producer(&flow.target), topic(&flow.config().source.alias));
    let (mut written, mut due_at) = (Vec::new(), env.now());
    loop {
        env.sleep(LOOK_EVERY).await;
        let lanes: Vec<(i32, bool)> =
            flow.lanes.lock().iter().map(|(lane, progress)| (*lane, progress.is_known)).collect();
        let known = |(lane, is_known)| {
            Some((lane, own_status(flow, Some(lane))))
                .filter(|(_, status)| is_known || !status.problems.is_empty())
        };
        let statuses: Vec<_> = lanes.into_iter().filter_map(known).collect();
        let gist: Vec<_> = statuses
            .iter()
            .map(|(lane, status)| {
                (*lane, status.partitions, status.lag_records == 0, status.problems.clone())
            })
            .collect();
        if gist == written && env.now() < due_at {
            continue;
        }
        let selection = |lane| Some(Selection::of(flow.config(), flow.source_cluster.lock().clone()?, lane));
        let records = statuses.iter().map(|(lane, status)| record(*lane, status, selection(*lane))).collect();
        let delivered = deliver(&producer, &topic, records).await;
        flow.report(
            "status",
            delivered.err().map(|e| format!("the status is not written: {}", flow.at_target(&e))),
        );
        (written, due_at) = (gist, env.now() + WRITE_EVERY);
    }
}

/// Reports it if the running instances copy different things.
pub(crate) async fn watch<E: Env>(flow: &Flow<E>) {
    let source = &flow.config().source.alias;
    loop {
        flow.env().sleep(WATCH_EVERY).await;
        let is_alone = LANES as usize == flow.lanes.lock().len();
        let lanes =
            if is_alone { Vec::new() } else { read_lanes(&flow.target, source).await.unwrap_or_default() };
        flow.report("instances", disagreement(source, &lanes, flow.env().wall()));
    }
}

/// Each instance copies only its share of the partitions that it selects, so nothing copies the others.
fn disagreement(source: &str, lanes: &[LaneStatus], now: Timestamp) -> Option<String> {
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
pub(crate) async fn selection<E: Env>(
    target: &Client<E>,
    source: &str,
) -> Result<Option<(Selection, bool)>, ClientError> {
    Ok(read_lanes(target, source).await?.into_iter().find_map(|lane| {
        let is_running = lane.is_fresh(target.env().wall());
        Some((lane.selection?, is_running))
    }))
}

/// Reads the status of each flow that has ever written into a cluster. One whose mirror no longer reports has a problem.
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

async fn read_lanes<E: Env>(target: &Client<E>, source: &str) -> Result<Vec<LaneStatus>, ClientError> {
    let name = topic(source);
    let no_leader =
        ClientError::Broker(ErrorCode::RequestTimedOut, format!("a partition of {name} has no leader"));
    let last =
        until(target.env().sleep(READ_WITHIN), last_values(target, &name)).await.unwrap_or(Err(no_leader))?;
    Ok(last.values().filter_map(|value| serde_json::from_slice(value).ok()).collect())
}

pub(crate) async fn read<E: Env>(target: &Client<E>, source: &str) -> Result<FlowStatus, ClientError> {
    let (name, lanes, now_ms) = (topic(source), read_lanes(target, source).await?, target.env().wall().0);
    let disagreement = disagreement(source, &lanes, Timestamp(now_ms));
    let lanes: Vec<FlowStatus> = lanes.into_iter().map(|lane| lane.status).collect();
    let oldest_ms = lanes.iter().map(|lane| lane.at_ms).min().filter(|_| LANES as usize <= lanes.len());
    let flow = lanes.first().map_or_else(|| format!("{source}->"), |lane| lane.flow.clone());
    let mut status = FlowStatus { flow, at_ms: oldest_ms.unwrap_or(now_ms), ..Default::default() };
    let silence_ms = now_ms.saturating_sub(status.at_ms);
    let remedy = remedy(&name);
    match oldest_ms {
        None => status.problems.push(format!("it has not reported yet: {remedy}")),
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
