//! Groups the effects of a simulation by cause and remedy. Each group gets a confirmed remedy and a small plan.

use std::collections::BTreeMap;

use ottla_core::types::is_internal;
use serde::Serialize;

use crate::{
    cluster::{Partition, Setup},
    effect::Effect,
    kinds,
    plan::Plan,
    remedy::{Advisor, Remedy, Step},
    simulate::{Effects, Effort, Simulated, in_parallel, outcome_of},
};

/// Partitions that suffer one effect, for one reason and with one remedy; or an effect on the quorum.
#[derive(Debug, Serialize)]
pub(crate) struct Finding {
    pub(crate) effect: Effect,
    pub(crate) cause: String,
    /// The partitions of each topic.
    pub(crate) topics: BTreeMap<String, Vec<i32>>,
    /// The steps, all of which are needed. There are none if no change of this cluster helps.
    pub(crate) remedy: Vec<String>,
    /// The arguments of `ottla reassign move`.
    pub(crate) reassignments: Vec<String>,
    /// Whether a simulation with the remedy no longer shows the effect.
    pub(crate) remedy_confirmed: bool,
    /// The command that shows the effect, once the plan is saved.
    pub(crate) replay: Option<String>,
    #[serde(skip)]
    pub(crate) plan: Plan,
}

/// One effect on one partition.
struct Case<'a> {
    partition: &'a Partition,
    effect: Effect,
    /// The plan that has shown it.
    plan: &'a Plan,
    remedy: Remedy,
}

/// The effects that are worth a finding: the most severe stop and the most severe loss.
fn reported(effects: &Effects, counts_acks_one: bool) -> impl Iterator<Item = (Effect, usize)> {
    let effects = effects.iter().map(|(effect, plan)| (*effect, *plan));
    let mut effects = effects.filter(move |(effect, _)| counts_acks_one || *effect != Effect::LosesAcksOne);
    let stop = effects.clone().find(|(effect, _)| effect.is_stop());
    stop.into_iter().chain(effects.find(|(effect, _)| !effect.is_stop()))
}

/// Returns the findings, the most severe first.
pub(crate) fn find(
    setup: &Setup,
    simulated: &Simulated,
    counts_acks_one: bool,
    effort: Effort,
) -> Result<Vec<Finding>, String> {
    let mut advisor = Advisor::new(&setup.cluster, &setup.partitions, !simulated.quorum.is_empty());
    let mut cases = Vec::new();
    for (at, partition) in setup.partitions.iter().enumerate() {
        // Coordinators always wait for all in-sync replicas.
        for (effect, plan) in
            reported(simulated.effects(at), counts_acks_one && !is_internal(&partition.topic))
        {
            let remedy = advisor.remedy(partition, effect);
            cases.push(Case { partition, effect, plan: &simulated.plans[plan], remedy });
        }
    }
    let (prevented, keeps_quorum) = confirm(&advisor, &cases, effort)?;

    let mut groups: BTreeMap<_, Vec<&Case<'_>>> = BTreeMap::new();
    for (case, is_prevented) in cases.iter().zip(prevented) {
        let key = (case.effect, advisor.cause(case.partition, case.effect), &case.remedy.steps, is_prevented);
        groups.entry(key).or_default().push(case);
    }
    // Each finding, with a partition that shows it.
    let mut found: Vec<(Finding, Option<&Partition>)> = Vec::new();
    if let Some((effect, plan)) = simulated.quorum.first_key_value() {
        let (cause, steps) = (advisor.quorum_cause(*effect), advisor.quorum_step.as_slice());
        let finding = Finding::new(*effect, cause, steps, keeps_quorum, &simulated.plans[*plan]);
        found.push((finding, setup.partitions.first()));
    }
    for ((effect, cause, steps, is_prevented), cases) in groups {
        let mut finding = Finding::new(effect, cause.to_owned(), steps, is_prevented, cases[0].plan);
        cases.iter().for_each(|case| finding.add(case));
        found.push((finding, Some(cases[0].partition)));
    }
    let small = in_parallel(effort.jobs, &found, |(finding, partition)| {
        let mut plans = (1..=effort.runs).map(|seed| kinds::plan(&setup.cluster, partition.as_slice(), seed));
        plans.find(|plan| shows(plan, finding.effect))
    });
    let mut findings = Vec::new();
    for ((mut finding, _), small) in found.into_iter().zip(small) {
        if let Some(small) = small {
            finding.plan = small;
        }
        findings.push(finding);
    }
    findings.sort_by_key(|finding| finding.effect);
    Ok(findings)
}

/// Simulates all remedies. Returns whether each case is prevented, and whether the quorum keeps working.
fn confirm(advisor: &Advisor<'_>, cases: &[Case<'_>], effort: Effort) -> Result<(Vec<bool>, bool), String> {
    // The first simulation has shown that a partition which loses only acks=1 records keeps those with acks=all.
    let is_tried = |case: &Case<'_>| !case.remedy.steps.is_empty() && case.effect != Effect::LosesAcksOne;
    let mut prevented: Vec<bool> = cases.iter().map(|case| case.effect == Effect::LosesAcksOne).collect();
    let tried: Vec<usize> = (0..cases.len()).filter(|at| is_tried(&cases[*at])).collect();
    if tried.is_empty() && advisor.quorum_step.is_none() {
        return Ok((prevented, false));
    }
    let changed: Vec<Partition> = tried.iter().map(|at| cases[*at].remedy.partition.clone()).collect();
    let simulated = Simulated::new(&advisor.remedied_cluster(), &changed, effort)?;
    for (partition, at) in tried.into_iter().enumerate() {
        let mut remaining = reported(simulated.effects(partition), false);
        prevented[at] = remaining.all(|(effect, _)| effect.is_stop() != cases[at].effect.is_stop());
    }
    Ok((prevented, advisor.quorum_step.is_some() && simulated.quorum.is_empty()))
}

fn shows(plan: &Plan, effect: Effect) -> bool {
    outcome_of(plan).is_ok_and(|outcome| {
        outcome.quorum.contains(&effect) || outcome.partitions.iter().any(|p| p.effects.contains(&effect))
    })
}

impl Finding {
    fn new(effect: Effect, cause: String, steps: &[Step], remedy_confirmed: bool, plan: &Plan) -> Finding {
        Finding {
            effect,
            cause,
            topics: BTreeMap::new(),
            remedy: steps.iter().map(|step| step.sentence()).collect(),
            reassignments: Vec::new(),
            remedy_confirmed,
            replay: None,
            plan: plan.clone(),
        }
    }

    fn add(&mut self, case: &Case<'_>) {
        self.topics.entry(case.partition.topic.clone()).or_default().push(case.partition.index);
        if case.remedy.steps.iter().any(|step| matches!(step, Step::Reassign { .. })) {
            let brokers: Vec<String> =
                case.remedy.partition.replicas.iter().map(|(id, _)| id.to_string()).collect();
            self.reassignments.push(format!("{}={}", case.partition.name(), brokers.join(",")));
        }
    }
}
