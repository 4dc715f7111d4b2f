//! Applications of several subsystems run on one cluster, while an operator restores it, switches it or changes their topics.
//!
//! The clusters run on hosts of their own, because the plan's cluster cannot be replaced by a restore. One rule judges every
//! workload: its result equals a batch computation over the records that have survived, or it has stopped and named the cause.

mod events;
mod inputs;
mod operator;
mod process;
mod queue;
mod readers;
mod sink;
mod streams;
mod switches;
mod workload;

use ottla_chaos_plan::Plan;
use ottla_chaos_run::run::scenario::Control;
use ottla_sim::draw::Stream;

use self::{operator::Operator, workload::Workload};
use crate::{Feature, Scenario, faults::pick, features::Features};

const EVENTS: &[&str] = &[
    "quota",
    "revoke",
    "partitions",
    "recreate",
    "unclean",
    "restore",
    "restore-files",
    "switch",
    "forced-switch",
];
const VICTIMS: &[&str] = &["input", "input", "offsets", "changelog", "repartition", "letters", "share-state"];

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "applications",
    about: "consumers, tables, streams, sinks and queues get the batch result through restores, elections and switches",
    bugs: &[
        "client/ignores-divergence",
        "link/forgets-source-epochs",
        "restore/reuses-epochs",
        "streams/ignores-divergence",
    ],
    features: &[
        Feature::flag("consumer", "A consumer stores its positions with its results"),
        Feature::flag("table", "A table follows a topic"),
        Feature::flag("streams", "A streams application repartitions and counts"),
        Feature::flag("sink", "A Connect sink stores its positions with its rows"),
        Feature::flag(
            "queue",
            "A worker runs the jobs of a queue, and an operator sends its dead letters back",
        ),
        Feature::of("event", EVENTS, "What happens to their cluster"),
        Feature::of("victim", VICTIMS, "The topics that lose records in an unclean election"),
        Feature::flag(
            "stopped",
            "The applications are stopped during the event, and new records pass their positions",
        ),
        Feature::of(
            "moves",
            &["false", "true"],
            "A planned switch to a new cluster follows the event, before the applications start",
        ),
        Feature::of(
            "faults",
            &["false", "true"],
            "Brokers and applications have faults during writes and switches",
        ),
    ],
    nodes: &[1],
    seconds: 5,
    shape,
    fits,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

fn shape(plan: &mut Plan, draw: &mut Stream) {
    if plan.word("event") != "unclean" {
        plan.set_feature("victim", VICTIMS[0]);
    }
    while fits(plan).is_err() {
        plan.set_feature(pick(draw, &Workload::ALL).name(), "true");
    }
}

fn fits(plan: &Plan) -> Result<(), String> {
    let (workloads, victim) = (Workload::of(plan), plan.word("victim"));
    if victim != VICTIMS[0] && plan.word("event") != "unclean" {
        Err(format!("victim={victim} needs event=unclean"))
    } else if workloads.iter().all(|workload| workload.topics(victim).is_empty()) {
        Err(format!("no workload uses the topics of victim={victim}, so nothing would be tested"))
    } else {
        Ok(())
    }
}

async fn main(run: Control) -> Result<(), String> {
    run.calm().await;
    run.heal().await;
    let event = run.plan().word("event");
    let mut operator = Box::pin(Operator::start(&run)).await?;
    let outcome = async {
        operator.write().await?;
        operator.settle().await?;
        run.note("operator", format_args!("begins the event {event}"));
        Box::pin(events::carry_out(&mut operator, event)).await?;
        operator.write().await?;
        if run.plan().is_on("moves") {
            Box::pin(switches::move_on(&mut operator)).await?;
        }
        operator.start_applications();
        operator.settle().await?;
        operator.write().await?;
        operator.settle().await
    };
    Box::pin(outcome).await.map_err(|why| format!("{why}, with the event {event}"))?;
    for workload in Workload::of(run.plan()) {
        run.count(workload.paired_with(event), 1);
    }
    operator.finish().await;
    Ok(())
}
