//! Drives the [`Demotions`] of the active controller with the brokers' reports, and applies their verdicts.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{
    collect::FromItems,
    controller::{
        Image, Sessions,
        demotion::{Demotions, Outcome},
        health_changes,
        health_view::HealthView,
        partitions::reroute,
        version,
    },
    env::Env,
    errors::ErrorCode,
    health::report::{DirUsage, Report},
    types::{LeaderEpoch, Mono, NodeId},
};
use parking_lot::Mutex;

use super::readable;
use crate::{common::settings::Settings, quorum::Quorum};

const REVIEW_EVERY: Duration = Duration::from_secs(1);

/// How long periodic reviews continue after the last report of high latency.
const REVIEW_WINDOW: Duration = Duration::from_secs(10);

/// The time allowed for a recovered replica to rejoin its in-sync sets before the preferred leader election.
const REJOIN_TIME: Duration = Duration::from_secs(5);

/// A node resigns as quorum leader at most twice in this window. Each new controller restarts the broker
/// sessions, which delays fencing.
const RESIGN_WINDOW: Duration = Duration::from_secs(30);

/// The state that is reset with each quorum epoch.
struct EpochState {
    epoch: LeaderEpoch,
    demotions: Demotions,
    /// The end of the metadata log after the partitions were last checked.
    rerouted_at: i64,
}

#[derive(Default)]
struct State {
    term: Option<EpochState>,
    reviews_until: Mono,
    /// When each of the last two resignations stops counting, the earlier one first.
    may_resign_at: [Mono; 2],
    /// The epoch of the last resignation. Several reviews can end before it takes effect.
    resigned_in: Option<LeaderEpoch>,
    usage: BTreeMap<NodeId, (Mono, Vec<DirUsage>)>,
}

pub(crate) struct Supervisor<E: Env> {
    env: E,
    quorum: Arc<Quorum<E>>,
    settings: Mutex<Arc<Settings>>,
    state: Mutex<State>,
}

impl<E: Env> Supervisor<E> {
    pub(super) fn new(env: E, quorum: Arc<Quorum<E>>, settings: Arc<Settings>) -> Supervisor<E> {
        Supervisor { env, quorum, settings: settings.into(), state: Mutex::default() }
    }

    /// The settings with their dynamic values, which a node that is only a controller does not otherwise
    /// apply.
    pub(crate) fn settings(&self) -> Arc<Settings> {
        let image = self.quorum.image();
        let changes = [None, Some(self.quorum.replica().node)].map(|node| image.broker_configs(node));
        let mut settings = self.settings.lock();
        if settings.changes.each_ref() != changes {
            *settings = Arc::new(settings.changed(changes.map(Clone::clone)));
        }
        settings.clone()
    }

    /// Returns the usage that brokers have reported since the last call, each with its time.
    pub(crate) fn take_usage(&self) -> BTreeMap<NodeId, (Mono, Vec<DirUsage>)> {
        std::mem::take(&mut self.state.lock().usage)
    }

    /// Re-evaluates the verdicts periodically. Never returns.
    pub(crate) async fn run(&self) {
        loop {
            self.env.next_tick(REVIEW_EVERY).await;
            if version::is_too_old(&self.quorum.image()) {
                self.raise_format().await;
            }
            let has_complaints = self.env.now() < self.state.lock().reviews_until;
            if has_complaints || !HealthView::of(&self.quorum.image()).is_calm() {
                // This fails on any node but the controller.
                let _ = self.review(None).await;
            }
        }
    }

    /// Raises the format version to the lowest that is served, if this node is the controller and all nodes can read it.
    /// Brokers of this release ask for that at their start, but all brokers may still run an earlier one.
    async fn raise_format(&self) {
        let oldest = self.quorum.oldest_voter();
        let raised = self.quorum.command(|image, _, _| {
            let record = version::raise(image, version::SERVED_MIN, "").ok().flatten();
            (readable(oldest, Vec::from_iter(record)).unwrap_or_default(), ())
        });
        let _ = raised.await;
    }

    /// Processes a broker's report, if any, and updates the verdicts. Returns once the resulting records are
    /// committed.
    ///
    /// # Errors
    /// This node is not the controller, or the broker is not registered in the report's epoch.
    pub(crate) async fn review(&self, report: Option<(NodeId, &Report)>) -> Result<(), ErrorCode> {
        let epoch = self.quorum.controller.epoch().ok_or(ErrorCode::NotController)?;
        let now = self.env.now();
        let settings = self.settings().demotion;
        let unclean = self.quorum.unclean();
        let heard = self.fetch_ages();
        let decide = |image: &Image, sessions: &Sessions, end: i64| {
            let State { term, reviews_until, usage, .. } = &mut *self.state.lock();
            term.take_if(|term| term.epoch != epoch);
            let term = term.get_or_insert_with(|| EpochState {
                epoch,
                demotions: Demotions::new(now),
                rerouted_at: -1,
            });
            let mut records = Vec::new();
            if let Some((node, report)) = report {
                check_sender(image, node, report)?;
                if !term.demotions.receive(now, node, report) {
                    return Ok(Outcome::default());
                }
                if report.latencies.has_complaint(settings.limit_ms) {
                    *reviews_until = now + REVIEW_WINDOW;
                }
                usage.extend((!report.usage.is_empty()).then(|| (node, (now, report.usage.clone()))));
                records = health_changes::store(image, node, report);
            }
            let is_due = report.is_none_or(|(_, report)| report.latencies.urgent().next().is_some());
            let mut outcome = if is_due {
                term.demotions.step(now, image, settings, &heard, &sessions.unconfirmed())
            } else {
                Outcome::default()
            };
            outcome.records.append(&mut records);
            // New partitions begin with all their replicas in sync.
            if !outcome.records.is_empty() || report.is_none() && term.rerouted_at != end {
                let mut next = image.clone();
                outcome.records.iter().for_each(|record| next.replay(record));
                if !(HealthView::of(image).is_calm() && HealthView::of(&next).is_calm()) {
                    outcome.records.extend(reroute(&next, unclean));
                }
                term.rerouted_at = end + outcome.records.len() as i64;
            }
            outcome.log.iter().for_each(|line| tracing::warn!("{line}"));
            Ok::<_, ErrorCode>(outcome)
        };
        let decided = self.quorum.command(|image, sessions, end| {
            let mut outcome = decide(image, sessions, end);
            (
                outcome.as_mut().map(|outcome| std::mem::take(&mut outcome.records)).unwrap_or_default(),
                outcome,
            )
        });
        let outcome = decided.await??;
        if outcome.has_restored {
            self.quorum.controller.rebalance_within(REJOIN_TIME);
        }
        self.resign_if_unfit(epoch, outcome.is_cut_off);
        Ok(())
    }

    /// The time since each node's last fetch of the metadata.
    fn fetch_ages(&self) -> BTreeMap<NodeId, Duration> {
        let (voters, observers) = self.quorum.progress();
        let mut heard = BTreeMap::from_items([(self.quorum.replica().node, Duration::ZERO)]);
        for (node, ago) in
            voters.iter().chain(&observers).filter_map(|one| Some((one.replica.node, one.fetched_ago?)))
        {
            heard.entry(node).and_modify(|least| *least = ago.min(*least)).or_insert(ago);
        }
        heard
    }

    fn resign_if_unfit(&self, epoch: LeaderEpoch, is_cut_off: bool) {
        let image = self.quorum.image();
        let health = HealthView::of(&image);
        let why = match health.is_unfit_to_control(self.quorum.replica().node) {
            true => "this node, its metadata disk or one of its links is demoted",
            false if is_cut_off => "this node does not reach a broker that others reach",
            false => return,
        };
        let (voters, _) = self.quorum.progress();
        let has_successor = voters.iter().any(|voter| {
            voter.fetched_ago.is_some_and(|ago| ago < 2 * REVIEW_EVERY)
                && !health.is_unfit_to_control(voter.replica.node)
        });
        let may_resign = self.env.now() >= self.state.lock().may_resign_at[0];
        if has_successor && may_resign && self.quorum.resign() {
            let State { may_resign_at, resigned_in, .. } = &mut *self.state.lock();
            if resigned_in.replace(epoch) != Some(epoch) {
                *may_resign_at = [may_resign_at[1], self.env.now() + RESIGN_WINDOW];
                tracing::warn!("resigning as the controller: {why}");
            }
        }
    }
}

fn check_sender(image: &Image, node: NodeId, report: &Report) -> Result<(), ErrorCode> {
    match image.broker(node) {
        Some(broker) if broker.epoch.0 == report.state.epoch => Ok(()),
        _ => Err(ErrorCode::StaleBrokerEpoch),
    }
}
