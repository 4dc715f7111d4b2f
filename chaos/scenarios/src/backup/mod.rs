//! A cluster that backs up all its topics, and an operator who loses objects, disks and controllers, and makes mistakes.
//!
//! That cluster runs on hosts of its own, because the invariants of the plan's cluster forbid such losses. The plan's cluster is
//! its standby. After each step, consumers must get what the model has.

mod chores;
mod model;
mod operator;

use ottla_chaos_run::run::scenario::Control;

use self::operator::Operator;
use crate::{Feature, Scenario, features::Features};

const STEPS: [&str; 3] = ["first", "second", "third"];
const CHORES: &[&str] = &["none", "none", "bulk-load", "pause"];
const ACTIONS: &[&str] = &[
    "none",
    "outage",
    "lose-objects",
    "lose-disk",
    "lose-controller",
    "old-image",
    "old-replica",
    "restore",
    "sudden-restore",
    "undo-trim",
    "undo-retention",
    "undo-deletion",
    "fail-back",
];

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "backup",
    about: "the bucket brings back what lost objects, disks and controllers or an operator's mistakes have taken",
    bugs: &["remote/deletes-on-belief"],
    features: &[
        Feature::of(STEPS[0], ACTIONS, "The operator's first step"),
        Feature::of(STEPS[1], ACTIONS, "The second"),
        Feature::of(STEPS[2], ACTIONS, "The third"),
        Feature::of("brokers", &["1", "3", "3"], "The size of the cluster that is backed up"),
        Feature::flag("crashes", "Its brokers lose power between the writes and after each step"),
        Feature::flag(
            "store_faults",
            "Requests to the store fail, lose their responses and take effect late",
        ),
        Feature::of("chore", CHORES, "A routine procedure before the first step"),
    ],
    nodes: &[1],
    seconds: 5,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

async fn main(run: Control) -> Result<(), String> {
    run.calm().await;
    run.heal().await;
    let mut operator = Operator::start(&run).await?;
    let chore = run.plan().word("chore");
    Box::pin(chores::carry_out(&run, &mut operator, chore))
        .await
        .map_err(|why| format!("{why}, at the chore {chore}"))?;
    for step in STEPS {
        let action = run.plan().word(step);
        run.note("operator", format_args!("{action}"));
        Box::pin(operator.take(action))
            .await
            .map_err(|why| format!("{why}, at the {step} step ({action})"))?;
    }
    // Whatever has happened, the bucket must still be a backup.
    Box::pin(operator.take("restore")).await.map_err(|why| format!("{why}, at the final restore"))?;
    operator.site.crash_all().await;
    Ok(())
}
