//! Scenarios with two clusters: a link, and a mirror. The peers are the first source, and the plan's brokers the first target.
//!
//! A run is a few steps of an operator. The first is taken while the plan's faults last, and the others have faults of their own.
//! After each, the operator follows the remedies that the status names, and the copy must then agree with its source.

mod access;
mod actions;
mod comparison;
mod election;
mod groups;
mod ledger;
pub(crate) mod link;
pub(crate) mod mirror;
mod operator;
mod pair;
mod side;
mod steps;
mod watcher;
mod writers;

use ottla_chaos_plan::{Fault, Plan};
use ottla_sim::draw::Stream;

use crate::{Feature, Settings, faults, features::Features};

/// The features that name a run's steps, in their order.
const STEPS: [&str; 4] = ["first", "second", "third", "fourth"];

const INTERRUPTIONS: Feature = Feature::flag("interruptions", "The copying is interrupted during most steps");
const DISTURBANCES: Feature =
    Feature::flag("disturbances", "Nodes crash, stand still and are cut off during the later steps too");
const RESTART: Feature = Feature::of(
    "restart",
    &["false", "false", "true"],
    "The copying must go on after all brokers have lost power",
);
const PARTITIONS: Feature = Feature::of("partitions", &["1", "1", "2"], "The partitions of each topic");
const TRANSACTIONS: Feature =
    Feature::of("transactions", &["false", "true", "true", "true"], "The source also gets transactions");
const BATCHES: Feature = Feature::of(
    "batches",
    &["small", "large", "compressed"],
    "Some batches are large enough to pass through a mirror unchanged, and may be compressed",
);
const TIMESTAMPS: Feature = Feature::of(
    "timestamps",
    &["CreateTime", "CreateTime", "LogAppendTime"],
    "`message.timestamp.type` of the source's topics",
);

fn has_step(plan: &Plan, word: &str) -> bool {
    STEPS.iter().any(|step| plan.word(step) == word)
}

/// The steps that elect uncleanly when the plan's brokers are the source. The cluster's checks do not allow for that.
fn misplaced_elections(plan: &Plan) -> Vec<&'static str> {
    let mut is_reversed = plan.feature("copies").is_some_and(|copies| copies.starts_with("way-back"));
    let is_misplaced = |step: &&str| {
        is_reversed ^= ["switch", "forced-switch"].contains(&plan.word(step));
        is_reversed && plan.word(step) == "unclean"
    };
    STEPS.into_iter().filter(is_misplaced).collect()
}

fn shape(plan: &mut Plan, draw: &mut Stream) {
    // Runs on more nodes take fewer steps, to cost about the same.
    let omitted = usize::from(1 < plan.nodes) + usize::from(1 < plan.peers());
    for step in STEPS.into_iter().rev().take(omitted.max(draw.below(2) as usize)) {
        if plan.word(step) != "unclean" {
            plan.set_feature(step, "none");
        }
    }
    misplaced_elections(plan).into_iter().for_each(|step| plan.set_feature(step, "write"));
    if has_step(plan, "unclean") {
        plan.scenario_mut().peers = 3;
    }
}

fn fits(plan: &Plan) -> Result<(), String> {
    if let Some(step) = misplaced_elections(plan).first() {
        Err(format!("scenario.{step} is unclean, and the peers are not the source then: choose another step"))
    } else if has_step(plan, "unclean") && plan.peers() < 3 {
        Err("an unclean election needs scenario.peers=3".into())
    } else {
        Ok(())
    }
}

fn takes(plan: &Plan, fault: &Fault) -> bool {
    // The checks assume that a cluster keeps what it has acknowledged, and that both have the same defaults.
    let is_excluded = matches!(fault, Fault::StaleDisk { .. } | Fault::ConfigureBrokers { .. })
        || plan.replicas() < 3 && faults::loses_replicas(fault);
    faults::is_ordinary(fault) && !is_excluded
}

fn settings(plan: &Plan) -> Settings {
    let authorizing = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ];
    let chosen = authorizing.into_iter().filter(|_| has_step(plan, "access"));
    chosen.map(|(name, value)| (name, value.to_owned())).collect()
}
