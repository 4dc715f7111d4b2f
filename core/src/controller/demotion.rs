//! Decides which brokers, disks and links are demoted, and when they are restored. [`super::routing`] applies
//! the verdicts.
//!
//! | State | Observation | Next state |
//! |---|---|---|
//! | any | much slower than most brokers, or unresponsive | demoted; only reported if demotion is off |
//! | not demoted | as slow as the others | tolerated |
//! | demoted | no longer an outlier | recovering |
//! | recovering | not an outlier for the whole recovery time | healthy |
//! | any | restarted | healthy |
//!
//! The recovery time doubles with each relapse. Verdicts are stored in the metadata, but the timers restart
//! when the controller changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub use super::diagnosis::OUTLIER_FACTOR;
use super::{
    diagnosis::{Diagnosis, Evidence, Finding, UNHEARD_AFTER},
    health::verdict_record,
    health_view::HealthView,
    image::Image,
    records::Record,
};
use crate::{
    collect::{CollectTree, FromItems},
    health::{
        report::{Latencies, Report},
        verdict::{Action, Suspect, Symptom, Verdict},
    },
    planted,
    types::{Mono, NodeId},
};

/// The age at which a report expires. A broker that sees high latency reports it every second.
const REPORT_LIFETIME: Duration = Duration::from_secs(5);

/// How long a link must be slow before it is blamed. If the broker is at fault, its other links become slow
/// within this time.
const LINK_DELAY: Duration = Duration::from_secs(3);

/// How long a verdict stays unchanged without evidence, for example while a new controller collects reports.
const HOLD: Duration = Duration::from_secs(2);

/// A demotion within this time after the last one has ended is a relapse.
const RELAPSE_WITHIN: Duration = Duration::from_secs(600);
const DOUBLINGS_MAX: u32 = 5;

/// A delay of this multiple of the limit is a failure even if all brokers have it.
const SEVERE_FACTOR: u32 = 10;

/// The settings `ottla.demotion.*`.
#[derive(Clone, Copy, Debug)]
pub struct DemotionSettings {
    /// Whether outliers are demoted. Otherwise they are only reported.
    pub is_enabled: bool,
    /// The threshold at which a delay counts as a symptom.
    pub limit_ms: u32,
    /// The base time without symptoms before a demotion ends. Each relapse doubles it.
    pub recovery: Duration,
}

struct Received {
    /// The broker epoch and the sequence number.
    order: (i64, u64),
    at: Mono,
    latencies: Latencies,
}

struct History {
    epoch: i64,
    /// The time since which the suspect has continuously shown a symptom.
    found_since: Option<Mono>,
    /// When there was last evidence for its verdict.
    confirmed_at: Mono,
    restored_at: Option<Mono>,
    relapses: u32,
}

/// The result of a step.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The changes of verdicts, to append to the metadata log.
    pub records: Vec<Record>,
    /// A log message for each record, with its evidence.
    pub log: Vec<String>,
    /// Whether a demotion has ended in this step.
    pub has_restored: bool,
    /// The controller has no contact with a demoted broker that other brokers can reach. Another controller
    /// could notify it.
    pub is_cut_off: bool,
}

/// The active controller's demotion state.
pub struct Demotions {
    began_at: Mono,
    reports: BTreeMap<NodeId, Received>,
    histories: BTreeMap<Suspect, History>,
}

impl Demotions {
    /// Starts at `now`, without reports or a history of suspects.
    pub fn new(now: Mono) -> Demotions {
        Demotions { began_at: now, reports: BTreeMap::new(), histories: BTreeMap::new() }
    }

    /// Stores a report's measurements. Returns `false` if a newer report has already arrived.
    pub fn receive(&mut self, now: Mono, node: NodeId, report: &Report) -> bool {
        let order = (report.state.epoch, report.sequence);
        let is_new = self.reports.get(&node).is_none_or(|last| last.order < order);
        if is_new {
            self.reports.insert(node, Received { order, at: now, latencies: report.latencies.clone() });
        }
        is_new
    }

    /// Brings the verdicts up to date. `heard` has the time since each node's last fetch from this
    /// controller. The fetches of an `unconfirmed` broker may come from a new process, and say nothing about the
    /// registered one.
    pub fn step(
        &mut self,
        now: Mono,
        image: &Image,
        settings: DemotionSettings,
        heard: &BTreeMap<NodeId, Duration>,
        unconfirmed: &BTreeSet<NodeId>,
    ) -> Outcome {
        let health = HealthView::of(image);
        let quiet = Latencies::default();
        let evidence = image.brokers().filter(|broker| broker.is_active()).map(|broker| {
            let report = self.reports.get(&broker.node).filter(|report| report.order.0 == broker.epoch.0);
            let is_heard = heard.get(&broker.node).map(|ago| *ago < UNHEARD_AFTER);
            let evidence = Evidence {
                latencies: report.map_or(&quiet, |report| &report.latencies),
                is_recent: report.is_some_and(|report| now.since(report.at) < REPORT_LIFETIME),
                // Otherwise a dead process would count as alive, and its silence be blamed on the link to a survivor.
                is_heard: is_heard
                    .or((now.since(self.began_at) >= UNHEARD_AFTER / 3).then_some(false))
                    .filter(|is_heard| !is_heard || !unconfirmed.contains(&broker.node)),
            };
            (broker.node.0, evidence)
        });
        let diagnosis = Diagnosis { brokers: evidence.collect_tree(), limit_ms: settings.limit_ms };
        let findings = diagnosis.findings();
        let is_cut_off = health.demotions().any(|(suspect, _)| {
            suspect.is_broker()
                && findings.get(suspect).is_some_and(|finding| finding.symptom == Symptom::Silent)
                && diagnosis.is_cut_from_controller(suspect.node)
        });

        self.histories.retain(|suspect, history| {
            history.found_since.take_if(|_| !findings.contains_key(suspect));
            health.epoch_of(suspect) == Some(history.epoch)
        });
        let mut outcome = Outcome { is_cut_off, ..Outcome::default() };
        for suspect in BTreeSet::from_items(findings.keys().chain(image.health.verdicts.keys())) {
            let old = image.health.verdicts.get(suspect);
            let new = health.epoch_of(suspect).and_then(|epoch| {
                let begin =
                    History { epoch, found_since: None, confirmed_at: now, restored_at: None, relapses: 0 };
                let history = self.histories.entry(suspect.clone()).or_insert(begin);
                let finding =
                    findings.get(suspect).filter(|finding| history.has_lasted(now, suspect, finding));
                // Fencing supersedes the demotion, and ends as soon as the broker returns.
                let is_fenced = |old: &Verdict| {
                    old.symptom() == Symptom::Silent && !suspect.nodes().all(|node| image.is_active(node))
                };
                history.next(now, old.filter(|old| old.epoch == epoch && !is_fenced(old)), finding, settings)
            });
            outcome.add(health, suspect, old, new.as_ref());
        }
        outcome
    }
}

impl Outcome {
    /// Adds the record and log message for a changed verdict. New measurements alone do not count as a
    /// change.
    fn add(
        &mut self,
        health: HealthView<'_>,
        suspect: &Suspect,
        old: Option<&Verdict>,
        new: Option<&Verdict>,
    ) {
        let essence = |verdict: &Verdict| (verdict.epoch, verdict.symptom, verdict.action, verdict.is_severe);
        let Some(latest) = new.or(old).filter(|_| old.map(essence) != new.map(essence)) else { return };
        let condition = health.condition_of(suspect, latest);
        self.log.push(match new {
            Some(_) => condition.to_string(),
            None if latest.is_demoted() => {
                format!("the demotion of {} for {} has ended", condition.subject, condition.id)
            }
            None => format!("the condition {} of {} has ended", condition.id, condition.subject),
        });
        self.has_restored |= old.is_some_and(Verdict::is_demoted) && !new.is_some_and(Verdict::is_demoted);
        self.records.push(verdict_record(suspect, new));
    }
}

impl History {
    fn has_lasted(&mut self, now: Mono, suspect: &Suspect, finding: &Finding) -> bool {
        let since = *self.found_since.get_or_insert(now);
        suspect.peer.is_none() || finding.symptom == Symptom::Silent || now.since(since) >= LINK_DELAY
    }

    /// Returns how long a suspect must stay healthy to be restored. The time is shorter for one that was
    /// unresponsive, because its recovery is unambiguous.
    fn recovery_time(&self, symptom: Symptom, settings: DemotionSettings) -> Duration {
        planted!("health/never-restores", return Duration::MAX;);
        settings.recovery * (1 << self.relapses) / if symptom == Symptom::Silent { 4 } else { 1 }
    }

    fn next(
        &mut self,
        now: Mono,
        old: Option<&Verdict>,
        finding: Option<&Finding>,
        settings: DemotionSettings,
    ) -> Option<Verdict> {
        let demoted = old.filter(|old| old.is_demoted());
        let is_outlier = finding.is_some_and(Finding::is_outlier);
        let well_for = now.since(self.confirmed_at);
        if let Some(old) = demoted.filter(|_| settings.is_enabled && !is_outlier) {
            if well_for < self.recovery_time(old.symptom(), settings) {
                let action = if well_for < HOLD { old.action() } else { Action::Recovering };
                return Some(Verdict { action: action.into(), ..*old });
            }
            self.restored_at = Some(now);
        }
        let Some(&Finding { symptom, delay_ms, peers_ms }) = finding else {
            return old.filter(|_| demoted.is_none() && well_for < HOLD).cloned();
        };
        let action = match (is_outlier, settings.is_enabled) {
            (true, true) => Action::Demoted,
            (true, false) => Action::Reported,
            (false, _) => Action::Tolerated,
        };
        if action == Action::Demoted && demoted.is_none() {
            let is_relapse = self.restored_at.is_some_and(|at| now.since(at) < RELAPSE_WITHIN);
            self.relapses = if is_relapse { DOUBLINGS_MAX.min(self.relapses + 1) } else { 0 };
        }
        self.confirmed_at = now;
        // A severe delay must halve before it is mild again, or noise would rewrite the verdict every second.
        let factor = if old.is_some_and(|old| old.is_severe) { SEVERE_FACTOR / 2 } else { SEVERE_FACTOR };
        let is_severe = action == Action::Tolerated && delay_ms / factor >= settings.limit_ms;
        Some(Verdict {
            epoch: self.epoch,
            symptom: symptom.into(),
            action: action.into(),
            delay_ms,
            peers_ms,
            is_severe,
        })
    }
}
