//! A queue as `ottla queue create` makes it, judged by what the workers' application gets.

mod journal;
mod operator;
mod outages;
mod worker;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join;
use ottla_chaos_run::run::scenario::Control;
use ottla_client::messages::ApiKey;
use ottla_core::env::Env;
use parking_lot::Mutex;

use self::{journal::Journal, operator::Operator, outages::Outages};
use crate::{
    Feature, Scenario,
    cluster::{PATIENCE, client_of, eventually, wait_for_brokers},
    faults::pick,
    features::Features,
};

const SETTINGS: [(&str, &str); 10] = [
    ("share.coordinator.state.topic.num.partitions", "2"),
    ("group.share.min.record.lock.duration.ms", "1000"),
    ("group.share.min.heartbeat.interval.ms", "500"),
    ("group.share.heartbeat.interval.ms", "500"),
    ("group.share.min.session.timeout.ms", "6000"),
    ("group.share.session.timeout.ms", "6000"),
    ("group.share.assignment.interval.ms", "0"),
    ("log.retention.check.interval.ms", "1000"),
    ("log.cleaner.backoff.ms", "500"),
    ("auto.create.topics.enable", "false"),
];

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "queues",
    about: "every job of a queue runs or has a dead letter, fails only by its own fault, and comes back once",
    bugs: &["share/counts-unseen-delivery", "share/retention-does-not-wait"],
    features: &[
        Feature::of("poison", &["reject", "release", "exit", "hang"], "What a worker does at a poison job"),
        Feature::of(
            "cleanup",
            &["none", "retention", "compaction"],
            "What would remove the jobs within a second",
        ),
        Feature::of("isolation", &["read_committed", "read_uncommitted"], "The group's isolation level"),
        Feature::of("partitions", &["1", "3"], "The partitions of each of the two topics"),
        Feature::of("poll", &["20", "1", "3"], "How many jobs a worker asks for"),
        Feature::flag("short_lives", "Workers leave after a few polls, and join again"),
    ],
    processes: &[2, 3],
    seconds: 12,
    apis: &[
        ApiKey::ShareFetch,
        ApiKey::ShareFetch,
        ApiKey::ShareAcknowledge,
        ApiKey::WriteShareGroupState,
        ApiKey::Produce,
        ApiKey::EndTxn,
    ],
    shape: |plan, draw| plan.latency_ms = pick(draw, &[1, 1, 5, 25]),
    settings: |_| SETTINGS.map(|(name, value)| (name, value.to_owned())).into(),
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

async fn main(run: Control) -> Result<(), String> {
    let operator = Operator { run: &run };
    let journal = Arc::<Mutex<Journal>>::default();
    let outages = Outages::of(run.plan());
    wait_for_brokers(&run, &client_of(&run, run.env(), run.brokers())).await?;
    Box::pin(operator.create()).await?;
    for process in run.processes() {
        let (control, journal) = (run.clone(), journal.clone());
        run.start(process, move |env| worker::work(control.clone(), env, journal.clone()));
    }
    let too_early = async {
        run.env().sleep(Duration::from_secs(5)).await;
        operator.interrupt_redrives().await
    };
    let (written, mut warnings) = join(operator.write(&journal), too_early).await;
    written?;
    run.calm().await;
    run.heal().await;
    // This ends the transaction that a killed one may have left open.
    warnings += redrive(&operator).await?;
    operator.await_empty().await?;
    let letters = operator.letters().await?;
    journal.lock().check_fates(&letters, &outages)?;

    journal.lock().is_fixed = true;
    warnings += operator.interrupt_redrives().await + redrive(&operator).await?;
    operator.await_empty().await?;
    run.restart().await;
    let (counted, letters) = (operator.await_empty().await?, operator.letters().await?);
    let lettered: usize = letters.values().map(BTreeSet::len).sum();
    run.count("dead letters", lettered as u64);
    if counted != lettered as i64 {
        return Err(format!("JOB-3: {lettered} records have dead letters, and the group counts {counted}"));
    }
    let journal = journal.lock();
    journal.check_fates(&BTreeMap::new(), &outages)?;
    // Only where records are removed does a redrive have reason to warn.
    journal.check_redrives(&letters, if run.plan().word("cleanup") == "none" { 0 } else { warnings })
}

/// Repeats a redrive until one completes. Returns how many have warned of duplicates.
async fn redrive(operator: &Operator<'_>) -> Result<usize, String> {
    let mut warnings = 0;
    eventually(operator.run.env(), async || {
        let (result, warns) = operator.redrive(PATIENCE).await;
        warnings += usize::from(warns);
        result
    })
    .await?;
    Ok(warnings)
}
