//! An operator runs a mirror: into copies of their own, or as the way back after a link was promoted.

mod instances;
mod reverse;

use std::time::Duration;

use ottla_chaos_plan::Plan;
use ottla_chaos_run::run::scenario::Control;
use ottla_client::messages::ApiKey;

use self::instances::Instances;
use super::{
    STEPS,
    actions::Action,
    ledger::GROUP,
    link::{create_link, remove_link},
    operator::settle,
    pair::{Pair, Promise},
    steps,
    writers::{KEYS, LATE_KEYS, write},
};
use crate::{Feature, Scenario, cluster::insist, features::Features};

const FIRST: &[&str] = &["write", "write", "write", "compact", "trim", "partitions", "topic"];
#[rustfmt::skip]
const LATER: &[&str] = &[
    "none", "write", "compact", "compact", "compact", "trim", "purge", "expire", "partitions", "topic", "configure", "recreate",
    "delete-copy", "delete-copy", "rewind", "failover", "access", "outage", "unclean", "limit", "limit",
];

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "mirror",
    about: "each committed record is mirrored once and in order, and a group that fails over skips none, whatever an operator does",
    bugs: &[
        "mirror/commits-positions-apart",
        "mirror/reads-stale-positions",
        "mirror/misses-tombstones",
        "mirror/inherits-positions",
        "mirror/passes-own-records",
    ],
    features: &[
        Feature::of(STEPS[0], FIRST, "The operator's step while the plan's faults last"),
        Feature::of(STEPS[1], LATER, "The step after it"),
        Feature::of(STEPS[2], LATER, "The step after that"),
        Feature::of(STEPS[3], LATER, "The last step"),
        super::INTERRUPTIONS,
        super::DISTURBANCES,
        super::RESTART,
        super::PARTITIONS,
        super::TRANSACTIONS,
        super::BATCHES,
        super::TIMESTAMPS,
        Feature::of(
            "copies",
            &[
                "prefixed",
                "prefixed",
                "prefixed",
                "both-ways",
                "identity",
                "way-back",
                "way-back-forced",
                "way-back-command",
            ],
            "How the copies are named, or that they are the topics from which a link has migrated, with or without a plan, or by `link reverse`",
        ),
        Feature::of(
            "delivery",
            &["exact", "exact", "exact", "exact", "exact", "at-least-once", "uncommitted"],
            "The mirror writes without transactions, or also copies aborted records. No topic is compacted then",
        ),
        Feature::of("syncs", &["source", "target"], "`offset-syncs.topic.location`"),
        Feature::of("offset_lag", &["100", "2", "2"], "`offset.lag.max`"),
    ],
    nodes: &[1, 1, 3],
    peers: &[1, 1, 1, 3],
    processes: &[1, 2, 2],
    seconds: 14,
    apis: &[
        ApiKey::Produce,
        ApiKey::Produce,
        ApiKey::Fetch,
        ApiKey::EndTxn,
        ApiKey::EndTxn,
        ApiKey::EndTxn,
        ApiKey::InitProducerId,
        ApiKey::ListOffsets,
        ApiKey::OffsetCommit,
        ApiKey::WriteTxnMarkers,
    ],
    shape: |plan, draw| {
        super::shape(plan, draw);
        // The mirror starts only after the plan's faults then.
        if is_way_back(plan) {
            plan.seconds = 5;
            if fits(plan).is_err() {
                plan.set_feature("delivery", "exact");
            }
        }
    },
    fits,
    takes: super::takes,
    settings: super::settings,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

fn is_way_back(plan: &Plan) -> bool {
    plan.word("copies").starts_with("way-back")
}

fn fits(plan: &Plan) -> Result<(), String> {
    if is_way_back(plan) && plan.word("delivery") == "uncommitted" {
        return Err(
            "the way back leaves earlier aborted records as they are: choose another scenario.delivery"
                .into(),
        );
    }
    if plan.word("copies") == "way-back-command" && plan.word("delivery") != "exact" {
        return Err("`link reverse` always uses transactions: set scenario.delivery=exact".into());
    }
    super::fits(plan)
}

async fn main(run: Control) -> Result<(), String> {
    let (plan, copies) = (run.plan(), run.plan().word("copies"));
    let promise = Promise {
        is_link: false,
        prefix: if ["prefixed", "both-ways"].contains(&copies) { "A." } else { "" },
        is_exact: plan.word("delivery") != "at-least-once" && copies != "way-back-forced",
        copies_aborted: plan.word("delivery") == "uncommitted",
        skips_consumed: is_way_back(plan),
    };
    let mut pair = Pair::new(&run, promise);
    // A repeated or an aborted record may be the last of its key.
    Box::pin(steps::prepare(&pair, plan.word("delivery") == "exact")).await?;
    if is_way_back(plan) {
        Box::pin(migrate(&mut pair, copies)).await?;
    }
    if copies == "way-back-command" {
        return Box::pin(reverse::run(&mut pair)).await;
    }
    let instances = Instances::start(&pair, is_way_back(plan));
    if is_way_back(plan) {
        Box::pin(settle(&pair, &instances)).await?;
    }
    for step in STEPS {
        pair.begin_step();
        Box::pin(steps::take(&pair, &instances, plan.word(step))).await?;
    }
    Box::pin(steps::finish(&mut pair, &instances)).await
}

/// Moves to the other cluster by a link, and uses it for a while. A forgotten producer may go on writing to the first.
async fn migrate(pair: &mut Pair, copies: &str) -> Result<(), String> {
    let link = create_link(pair).await?;
    insist(pair.env(), "promoting", || link.promote_all(Duration::from_secs(20), |_| {})).await?;
    if copies == "way-back-command" {
        pair.quiet().await;
    } else {
        remove_link(pair).await?;
    }
    if copies == "way-back-forced" {
        // The group reads none of these records.
        let (first, offsets) = (pair.ledger.get_mut().records.len(), pair.ledger.get_mut().offsets.clone());
        write(pair, LATE_KEYS, 700).await?;
        pair.source.commit(GROUP, &offsets).await?;
        let ledger = pair.ledger.get_mut();
        ledger.only_in_target = first..ledger.records.len();
    }
    pair.reverse();
    pair.run.count("ways back", 1);
    write(pair, KEYS, 700).await?;
    Box::pin(Action::draw_for_records(pair).apply(pair, false)).await
}
