//! Brokers with two disks each and the timeouts of production, of which one becomes sick after the plan's faults.
//!
//! Writes must get around it, `ottla health` must name it, and nothing else may be demoted.

mod disasters;
mod idle;
mod judge;
pub(crate) mod placement;
mod sickness;

use std::time::Duration;

use ottla_chaos_plan::Plan;
use ottla_chaos_run::run::scenario::Control;
use ottla_client::messages::ApiKey;

use self::judge::Judge;
use crate::{
    Feature, Scenario, Settings,
    cluster::{PATIENCE, client_of, wait_for_brokers},
    disks::{self, ledger::Ledger},
    features::Features,
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "health",
    about: "writes get around a sick broker, disk or link, health names it, and nothing else is demoted",
    bugs: &[
        "health/ignores-demotions",
        "health/shrinks-below-the-minimum",
        "health/demotes-without-comparing",
        "health/never-restores",
        "health/reports-no-directories",
        "health/skips-idle-disks",
        "health/only-logs-problems",
        "dirs/missing-counts-as-damaged",
    ],
    features: &[
        Feature::of(
            "fault",
            &[
                "slow_disk",
                "slow_disk",
                "stutter",
                "stutter",
                "lossy",
                "lossy",
                "lossy_link",
                "cut",
                "cut",
                "hung_disk",
                "full_disk",
                "unmounted",
                "away",
                "filling",
            ],
            "What happens after the plan's faults. `unmounted` takes a disk from all brokers, and the last two need the balancer",
        ),
        Feature::of(
            "course",
            &["lasting", "lasting", "flapping", "uniform"],
            "Whether a slowness lasts, comes and goes, or strikes all brokers",
        ),
        Feature::of(
            "demotion",
            &["true", "true", "true", "true", "true", "false"],
            "`ottla.demotion.enable`",
        ),
        Feature::of(
            "idle",
            &["none", "none", "none", "dead_disk", "wrong_clock"],
            "What happens before `fault`, while the topics get no records",
        ),
    ],
    nodes: &[3, 3, 3, 5],
    seconds: 5,
    apis: &[ApiKey::ApiVersions, ApiKey::AlterPartition, ApiKey::BrokerHeartbeat],
    shape: |plan, _| (plan.session_ms, plan.lag_ms, plan.checkpoint_ms) = (9_000, 30_000, 10_000),
    fits: disks::fits,
    takes: disks::takes,
    settings,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

/// The first one has the metadata.
const DIRS: [&str; 2] = ["d0", "d1"];

/// The topics: one whose partitions can spare a replica, one whose two replicas are both needed, and one with sole replicas.
const REPLICATED: &str = "replicated";
const PAIRS: &str = "pairs";
const SINGLE: &str = "single";

fn settings(plan: &Plan) -> Settings {
    vec![
        ("log.dirs", DIRS.join(",")),
        ("log.segment.delete.delay.ms", "1000".into()),
        ("ottla.disk.stall.ms", "2000".into()),
        ("ottla.demotion.enable", plan.word("demotion").into()),
        ("ottla.demotion.recovery.ms", "8000".into()),
        ("ottla.balancer.absent.ms", "10000".into()),
    ]
}

async fn main(run: Control) -> Result<(), String> {
    let (world, plan) = (run.world(), run.plan());
    let ledger = Ledger::new(&run, &client_of(&run, run.env(), run.brokers()));
    run.calm().await;
    world.sleep(disks::last_delay(plan).saturating_sub(world.elapsed())).await;
    wait_for_brokers(&run, &ledger.client).await?;
    let judge = Judge { run: &run, ledger: &ledger };
    judge.passes_again().await?;
    for (topic, replicas) in [(REPLICATED, 3), (PAIRS, 2), (SINGLE, 1)] {
        ledger.create(topic, (plan.nodes as i32, replicas)).await?;
    }
    ledger.write_each(&ledger.places(), PATIENCE).await?;
    match plan.word("idle") {
        "dead_disk" => idle::fail_disk(&judge, &mut world.draws("idle faults")).await?,
        "wrong_clock" => idle::set_clock(&judge, &mut world.draws("idle faults")).await?,
        _ => {}
    }
    let step = async {
        judge.passes_again().await?;
        let draws = &mut world.draws("health");
        match plan.word("fault") {
            "unmounted" => disasters::unmount_all(&judge).await?,
            "away" => disasters::stay_away(&judge, draws).await?,
            "filling" => disasters::fill_up(&judge, draws).await?,
            _ => sickness::strike(&judge, draws).await?,
        }
        judge.passes_again().await
    };
    ledger.beside_writes(Duration::from_millis(300), Box::pin(step)).await?;
    run.heal().await;
    ledger.verify().await.map(|records| run.count("records", records))
}
