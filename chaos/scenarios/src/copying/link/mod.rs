//! An operator runs a link, and switches between the two clusters with and without a plan.

mod standby;
mod switch;

use ottla_chaos_run::run::scenario::Control;
use ottla_client::messages::ApiKey;

use self::standby::Standby;
pub(super) use self::standby::{NAME, create_link, remove_link};
use super::{
    STEPS,
    pair::{Pair, Promise},
    steps,
};
use crate::{Feature, Scenario, features::Features};

#[rustfmt::skip]
const FIRST: &[&str] =
    &["write", "write", "compact", "compact", "trim", "purge", "partitions", "topic", "switch", "switch", "forced-switch", "forced-switch"];
#[rustfmt::skip]
const LATER: &[&str] = &[
    "none", "write", "compact", "compact", "trim", "purge", "expire", "partitions", "topic", "configure", "recreate", "delete-copy",
    "trim-open", "rewind", "failover", "access", "outage", "limit", "unclean", "unclean", "unclean", "switch", "switch", "forced-switch", "forced-switch",
];

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "link",
    about: "a linked topic is a prefix of its source, or the link has stopped and says why, whatever an operator does",
    bugs: &["link/trusts-the-source", "link/keeps-foreign-producers", "link/misses-tombstones"],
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
        Feature::flag("refresh", "The operator has the link copy topics, offsets and ACLs at once"),
        Feature::of("verify", &["false", "true"], "The operator verifies the copy after each step"),
    ],
    nodes: &[1, 3],
    peers: &[1, 1, 1, 3],
    seconds: 12,
    apis: &[
        ApiKey::Fetch,
        ApiKey::Fetch,
        ApiKey::AlterLink,
        ApiKey::AlterLink,
        ApiKey::DescribeLinks,
        ApiKey::ProbeLink,
        ApiKey::OffsetFetch,
        ApiKey::ListOffsets,
        ApiKey::Metadata,
    ],
    shape: super::shape,
    fits: super::fits,
    takes: super::takes,
    settings: super::settings,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

const PROMISE: Promise =
    Promise { is_link: true, prefix: "", is_exact: true, copies_aborted: false, skips_consumed: true };

async fn main(run: Control) -> Result<(), String> {
    let (mut pair, standby) = (Pair::new(&run, PROMISE), Standby::default());
    Box::pin(steps::prepare(&pair, true)).await?;
    create_link(&pair).await?;
    for step in STEPS {
        pair.begin_step();
        match run.plan().word(step) {
            "switch" => Box::pin(switch::planned(&mut pair, &standby)).await?,
            "forced-switch" => Box::pin(switch::forced(&mut pair, &standby)).await?,
            word => Box::pin(steps::take(&pair, &standby, word)).await?,
        }
    }
    Box::pin(steps::finish(&mut pair, &standby)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs one step without faults, and requires that these things have happened.
    fn passes(step: &str, peers: usize, counts: &[&str]) {
        let mut plan = SCENARIO.short_plan(1);
        plan.scenario_mut().peers = peers;
        SCENARIO.features.iter().for_each(|feature| plan.set_feature(feature.name, feature.values[0]));
        plan.set_feature(STEPS[1], step);
        let verdict = crate::run(&plan, 0);
        assert_eq!(verdict.violation, None);
        for what in counts {
            assert!(verdict.probes.contains_key(&format!("link: {what}")), "{what}: {:?}", verdict.probes);
        }
    }

    /// The transaction hangs in the source, as it does in Kafka. The link has to truncate the marker, and copy the abort.
    #[test]
    fn an_unclean_election_removes_a_commit_marker_that_was_copied() {
        passes("unclean", 3, &["hanging transactions", "resyncs"]);
    }

    #[test]
    fn a_link_goes_on_if_the_source_deletes_all_records_of_an_open_transaction() {
        passes("trim-open", 1, &["trims of an open transaction"]);
    }
}
