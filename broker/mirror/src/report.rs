//! Writes the status of this instance's lanes to the target cluster.

use std::{sync::atomic::Ordering, time::Duration};

use ottla_admin::mirror_status::{
    FRESH_FOR, FlowStatus, LaneStatus, Selection, disagreement, read_lanes, remedy, topic,
};
use ottla_base::env::Env;
use ottla_client::{ClientError, producer::ProducerRecord};

use crate::{
    flow::{Flow, LANES, deliver, producer},
    selection,
};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A status is written at least this often, and at once if its problems change.
const WRITE_EVERY: Duration = Duration::from_secs(5);
/// How often an instance compares its selection with the others'.
const WATCH_EVERY: Duration = Duration::from_secs(10);

/// The status of the lanes that this instance owns, or of one of them.
pub(crate) fn own_status<E: Env>(flow: &Flow<E>, only: Option<i32>) -> FlowStatus {
    let (now, lanes) = (flow.env().now(), flow.lanes.lock().clone());
    let translated_at = flow.translated_at.lock().filter(|_| flow.leads.load(Ordering::Relaxed));
    let mut status = FlowStatus {
        flow: flow.config().name(),
        at_ms: flow.env().wall().0,
        notes: flow.notes(),
        offsets_age_seconds: translated_at.map(|at| now.since(at).as_secs_f64()),
        ..FlowStatus::default()
    };
    status.add(with_problems(flow.problems()));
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
            ..with_problems(problems)
        });
    }
    status
}

pub(crate) fn with_problems(problems: Vec<String>) -> FlowStatus {
    FlowStatus { problems, ..FlowStatus::default() }
}

fn record(topic: &str, lane: i32, status: &FlowStatus, selection: Option<Selection>) -> ProducerRecord {
    let stored = LaneStatus { status: status.clone(), selection };
    crate::flow::record(topic, lane, ("status".into(), serde_json::json!(stored).to_string().into()), None)
}

/// Reports that this instance no longer runs these lanes. Their next owner replaces that.
pub(crate) async fn write_stopped<E: Env>(flow: &Flow<E>, lanes: &[i32]) -> Result<(), ClientError> {
    let topic = topic(&flow.config().source.alias);
    let mut status = own_status(flow, None);
    status.problems = vec![format!("it was stopped: {}", remedy(&topic))];
    deliver(&producer(&flow.target), lanes.iter().map(|lane| record(&topic, *lane, &status, None)).collect())
        .await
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
        let selection = |lane| Some(selection::of(flow.config(), flow.source_cluster.lock().clone()?, lane));
        let records =
            statuses.iter().map(|(lane, status)| record(&topic, *lane, status, selection(*lane))).collect();
        let delivered = deliver(&producer, records).await;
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
