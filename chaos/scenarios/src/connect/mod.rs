//! Workers copy a simulated database through a topic into a simulated target. Both systems fail and stall, and an operator changes,
//! pauses and deletes the connectors.

mod operator;
pub(crate) mod s3;
mod systems;
pub(crate) mod workers;

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join3;
use ottla_chaos_run::run::scenario::{Control, TopicChecks};
use ottla_client::{Bytes, Client, messages::ApiKey};
use ottla_core::env::Env;
use ottla_sim::SimEnv;
use serde_json::Value as Json;

use self::{
    operator::{CONNECTORS, meddle, restore},
    systems::{DEAD_LETTERS, Progress, SHARDS, Shared, Systems, TOPIC, is_bad},
    workers::Workers,
};
use crate::{
    Feature, Scenario,
    cluster::{client_of, create_topic, eventually, wait_for_brokers},
    features::Features,
    logs::read,
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "connect",
    about: "each change of a source arrives in the topic and in a sink once and in order",
    bugs: &[
        "connect/commits-offsets-apart",
        "connect/reads-stale-offsets",
        "connect/skips-fencing",
        "connect/sink-ignores-its-offsets",
    ],
    features: &[
        Feature::of(
            "sink",
            &["own", "own", "group"],
            "Whether the sink stores its own offsets, exactly once, or relies on its group's, at least once",
        ),
        Feature::of("boundary", &["poll", "poll", "interval"], "The source's `transaction.boundary`"),
        Feature::of(
            "offsets_topic",
            &["false", "false", "true"],
            "The source has its own `offsets.storage.topic`",
        ),
        Feature::of("pattern", &["false", "false", "true"], "The sink has `topics.regex`"),
        Feature::of(
            "bad_records",
            &["none", "source", "sink"],
            "Which connector rejects records to a dead-letter topic",
        ),
        Feature::flag("unreliable", "Calls of the database and of the target fail or stall"),
        Feature::flag(
            "restarts",
            "An operator pauses, stops, restarts and deletes connectors, and resets a sink's group",
        ),
        Feature::flag("scaling", "An operator changes the numbers of tasks, also while a worker is cut off"),
        STOPS,
    ],
    processes: &[1, 2, 3, 3, 3, 3],
    seconds: 20,
    apis: &[
        ApiKey::Produce,
        ApiKey::EndTxn,
        ApiKey::EndTxn,
        ApiKey::InitProducerId,
        ApiKey::OffsetCommit,
        ApiKey::JoinGroup,
        ApiKey::SyncGroup,
        ApiKey::Heartbeat,
        ApiKey::ListOffsets,
    ],
    settings: workers::broker_settings,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

const STOPS: Feature = Feature::of("stops", &["false", "true"], "Workers are told to stop, and start again");
const PARTITIONS: i32 = 2;

fn number(bytes: &Option<Bytes>) -> Result<i64, String> {
    serde_json::from_slice(bytes.as_deref().unwrap_or_default())
        .map_err(|_| format!("CONNECT-1: a record has {bytes:?}, which the source has not written"))
}

/// Checks that each bad record is a dead letter: once for a source, and at least once for a sink. Returns what is still missing.
async fn check_dead_letters(
    run: &Control,
    admin: &Client<SimEnv>,
    written: [i64; SHARDS],
) -> Result<Option<String>, String> {
    let side = run.plan().word("bad_records");
    if side == "none" {
        return Ok(None);
    }
    let Ok(records) = read(admin, DEAD_LETTERS, 0, true).await else {
        return Ok(Some("the dead letters cannot be read".into()));
    };
    let mut letters = BTreeMap::<(i64, i64), usize>::new();
    for record in records {
        let letter = match side {
            "source" => {
                serde_json::from_slice(record.value.as_deref().unwrap_or_default()).unwrap_or((-1, -1))
            }
            _ => (number(&record.key)?, number(&record.value)?),
        };
        let count = letters.entry(letter).or_default();
        *count += 1;
        if !is_bad(letter.1) || side == "source" && 1 < *count {
            return Err(format!(
                "CONNECT-3: change {} of shard-{} is a dead letter {count} times",
                letter.1, letter.0
            ));
        }
    }
    let mut bad = (0..).zip(written).flat_map(|(shard, end)| (0..end).map(move |change| (shard, change)));
    let missing = bad.find(|letter| is_bad(letter.1) && !letters.contains_key(letter));
    Ok(missing.map(|(shard, change)| format!("change {change} of shard-{shard} is not a dead letter")))
}

/// The error is a violation, and the text says what is still missing.
async fn check(
    admin: &Client<SimEnv>,
    workers: &Workers,
    systems: &Shared,
) -> Result<Option<String>, String> {
    let mut in_topic = Progress::new(workers.run.plan().word("bad_records") == "source", false);
    for index in 0..PARTITIONS {
        let Ok(records) = read(admin, TOPIC, index, true).await else {
            return Ok(Some("the topic cannot be read".into()));
        };
        for record in records {
            let (shard, change) = (number(&record.key)?, number(&record.value)?);
            in_topic.add(shard as usize, change).map_err(|why| format!("CONNECT-1: the topic {why}"))?;
        }
    }
    let Systems { written, stored, .. } = *systems.lock();
    let missing = check_dead_letters(&workers.run, admin, written).await?;
    let missing =
        in_topic.missing("the topic", written).or(stored.missing("the target", written)).or(missing);
    let statuses = workers.call("GET", "/connectors?expand=status", Json::Null).await.unwrap_or_default();
    let runs = |name: &&str| {
        statuses[name]["status"]["tasks"]
            .as_array()
            .is_some_and(|tasks| !tasks.is_empty() && tasks.iter().all(|task| task["state"] == "RUNNING"))
    };
    let missing = missing.or((!CONNECTORS.iter().all(runs)).then(|| "a task does not run".into()));
    Ok(missing.map(|why| format!("{why}: {statuses}")))
}

/// Waits until all changes have arrived.
async fn complete(admin: &Client<SimEnv>, workers: &Workers, systems: &Shared) -> Result<(), String> {
    let settled = async || -> Result<Result<(), String>, String> {
        // A request that has timed out may still pause or delete a connector.
        restore(workers).await?;
        match check(admin, workers, systems).await {
            Ok(missing) => missing.map_or(Ok(Ok(())), Err),
            Err(violation) => Ok(Err(violation)),
        }
    };
    eventually(admin.env(), settled).await?
}

async fn main(run: Control) -> Result<(), String> {
    let (env, plan) = (run.env(), run.plan());
    let (admin, systems) = (client_of(&run, env, run.brokers()), systems::new(plan));
    run.check_topic(TOPIC, TopicChecks::Log);
    wait_for_brokers(&run, &admin).await?;
    create_topic(&admin, TOPIC, (PARTITIONS, plan.replicas()), &[]).await?;
    let (own_run, own_systems) = (run.clone(), systems.clone());
    let workers = Workers::start(&run, move |env| systems::plugins(&own_run, env, &own_systems));
    eventually(env, async || restore(&workers).await).await?;

    let write = |count: i64| systems.lock().written[workers.below(SHARDS as u64) as usize] += count;
    let load = async {
        while run.has_faults() {
            env.sleep(Duration::from_millis(50)).await;
            write(1);
        }
    };
    systems.lock().is_unreliable = plan.is_on("unreliable");
    join3(meddle(&workers), workers.stop_some(), load).await;
    systems.lock().is_unreliable = false;
    run.heal().await;
    complete(&admin, &workers, &systems).await?;
    run.restart().await;
    (0..10).for_each(|_| write(2));
    complete(&admin, &workers, &systems).await?;
    run.count("changes", systems.lock().written.iter().sum::<i64>() as u64);
    Ok(())
}
