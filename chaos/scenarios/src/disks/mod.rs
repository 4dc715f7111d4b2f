//! Three brokers with three disks each. An operator moves replicas and replaces disks, and disks hang, fail and fill up, while
//! a producer writes to replicated partitions and to partitions with one replica. Some reads miss the page cache, and
//! some brokers open their logs in the background.

mod ledger;
mod operator;

use std::time::Duration;

use futures_util::future::{Either, select};
use ottla_client::Security;
use ottla_sim::World;

use self::{ledger::Ledger, operator::Operator};
use crate::{
    Counts, Scenario,
    cluster::PATIENCE,
    unconverted::{Processes, broker_config, client},
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "disks",
    about: "a disk that hangs, fails or fills up affects only its own partitions, and moves between disks lose nothing",
    bugs: &[
        "dirs/recreates-lost-replicas",
        "dirs/creates-before-placement",
        "dirs/moves-without-sync",
        "dirs/moves-without-checkpoint",
        "dirs/keeps-leading",
        "dirs/trusts-old-disk",
    ],
    unconverted: Some(|world| Box::pin(main(world))),
    ..crate::DEFAULT
};

/// The first one has the metadata.
const DIRS: [&str; 3] = ["d0", "d1", "d2"];
const STEPS: usize = 6;

async fn main(world: World) -> Result<Counts, String> {
    world.enable_cold_reads();
    let mut draws = world.draws("scenario");
    let journal_from = ["1", "2", "100"][draws.below(3) as usize];
    let lazy_above = ["0", "4", "1024"][draws.below(3) as usize];
    let mut processes = Processes::new(&world);
    for id in 1..=3 {
        processes.start(format!("b{id}"), move |env| {
            let settings = [
                ("log.dirs", &*DIRS.join(",")),
                ("log.roll.ms", "4000"),
                ("ottla.journal.bytes", "65536"),
                ("ottla.journal.min.partitions", journal_from),
                ("ottla.lazy.partitions", lazy_above),
                ("leader.imbalance.check.interval.seconds", "5"),
            ];
            ottla_chaos_run::serve(env, broker_config("b", id, &settings))
        });
    }
    let admin = client(&world.boot("clients"), "b", Security::default());
    let ledger = Ledger::new(&admin);
    ledger.create("replicated", 3).await?;
    ledger.create("single", 1).await?;
    let mut operator = Operator::new(&world, &processes, &ledger, draws);
    let steps = async {
        // A replica that has never had a record may be created again, on a disk that a step then takes away.
        ledger.write_each(&ledger.places(), PATIENCE).await?;
        for _ in 0..STEPS {
            operator.step().await?;
        }
        operator.settle().await
    };
    match select(Box::pin(steps), Box::pin(ledger.produce(Duration::from_millis(120)))).await {
        Either::Left((result, _)) => result?,
        Either::Right((never, _)) => match never {},
    };
    let mut counts = ledger.verify().await?;
    counts.append(&mut operator.counts);
    Ok(counts)
}
