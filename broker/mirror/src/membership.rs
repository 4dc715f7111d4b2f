//! Shares the lanes of a flow with the other instances.
//!
//! The group only spreads the work. If two instances believe that they own a lane, its transactional id lets one at a time
//! write.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_admin::mirror_status;
use ottla_base::env::{Env, until};
use ottla_client::{
    assignor::Assignor,
    consumer::Position,
    group::{GroupConfig, GroupConsumer},
    table::NewTopic,
};
use tokio_util::sync::CancellationToken;

use crate::{
    flow::{Flow, LANES, Progress},
    lane::{self, positions::Stored},
    report,
};

const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How long the lanes and the group have to end in order.
const STOP_WITHIN: Duration = Duration::from_secs(4);

/// The group of the instances that copy from a cluster. Its name keeps another mirror from copying it.
pub(crate) fn group(source: &str) -> String {
    format!("connect-ottla-mirror-{source}")
}

/// The lanes that run in this instance.
struct Owned<E: Env> {
    flow: Arc<Flow<E>>,
    stored: Arc<tokio::sync::Mutex<Stored<E>>>,
    /// For each, a token that stops it, and one that says that it has ended.
    lanes: BTreeMap<i32, [CancellationToken; 2]>,
}

impl<E: Env> Owned<E> {
    fn keep(&mut self, wanted: &[i32]) {
        let (flow, mut progress) = (&self.flow, self.flow.lanes.lock());
        for (index, [stopping, _]) in self.lanes.extract_if(.., |index, _| !wanted.contains(index)) {
            stopping.cancel();
            progress.remove(&index);
        }
        for index in wanted.iter().copied().filter(|index| *index < LANES) {
            self.lanes.entry(index).or_insert_with(|| {
                let [stopping, ended] = [(); 2].map(|()| CancellationToken::new());
                progress.insert(index, Progress { at: flow.env().now(), ..Default::default() });
                let (task, guard) = (
                    lane::run(flow.clone(), self.stored.clone(), index, stopping.clone()),
                    ended.clone().drop_guard(),
                );
                flow.env().spawn("mirror-lane", async move {
                    task.await;
                    drop(guard);
                });
                [stopping, ended]
            });
        }
        flow.leads.store(self.lanes.contains_key(&0), Ordering::Relaxed);
    }
}

/// Runs the lanes that the group assigns to this instance, until `stopping` is cancelled.
pub(crate) async fn run<E: Env>(flow: &Arc<Flow<E>>, stopping: &CancellationToken) {
    let (env, config) = (flow.env(), flow.config());
    let topic = mirror_status::topic(&config.source.alias);
    let group = GroupConfig {
        assignor: Assignor::CooperativeSticky,
        session_timeout: config.session_timeout,
        rebalance_timeout: config.session_timeout,
        heartbeat_interval: Duration::from_secs(1),
        auto_commit: None,
        from: Position::Latest,
        ..GroupConfig::new(&self::group(&config.source.alias), &[&topic])
    };
    let mut member = GroupConsumer::with(flow.target.clone(), group);
    let mut owned =
        Owned { flow: flow.clone(), stored: Arc::new(Stored::new(flow).into()), lanes: BTreeMap::new() };
    let follow = async {
        loop {
            let polled = async {
                if owned.lanes.is_empty() || member.last_retriable_error().is_some() {
                    flow.target
                        .ensure_topic(&topic, &NewTopic::new(LANES, config.factors.positions).compacted())
                        .await?;
                }
                member.poll().await
            };
            let failure = polled.await.err();
            owned.keep(member.assignment().get(&topic).map_or(&[], Vec::as_slice));
            let problem = failure.as_ref().or(member.last_retriable_error());
            flow.report(
                "membership",
                problem.map(|e| format!("the instances cannot share the work: {}", flow.at_target(e))),
            );
            if failure.is_some() {
                env.sleep(RETRY_AFTER).await;
            }
        }
    };
    stopping.run_until_cancelled(follow).await;
    let (lanes, ended): (Vec<_>, Vec<_>) =
        owned.lanes.iter().map(|(index, [_, ended])| (*index, ended.clone())).unzip();
    owned.keep(&[]);
    let leave = async {
        for lane in ended {
            lane.cancelled().await;
        }
        // If these fail, the status grows stale, and the others take over after the session timeout.
        _ = report::write_stopped(flow, &lanes).await;
        _ = member.leave().await;
    };
    until(env.sleep(STOP_WITHIN), leave).await;
}
