//! Workers copy a simulated database through a topic into a simulated target. Workers and brokers crash and are cut off, both
//! systems fail and stall, and an operator changes, pauses and deletes the connectors.

mod operator;
pub(crate) mod s3;
mod systems;

use std::time::Duration;

use futures_util::future::join3;
use ottla_client::{Client, Security};
use ottla_connect::{Plugins, Worker, WorkerConfig};
use ottla_core::env::Env;
use ottla_sim::{SimEnv, World};
use serde_json::Value as Json;
use tokio_util::sync::CancellationToken;

use self::{
    operator::{CONNECTORS, call, configure, meddle},
    systems::{SHARDS, Shared, TOPIC},
};
use crate::{
    Counts, Scenario,
    cluster::{eventually, insist},
    logs::read,
    unconverted::{Processes, broker_config, client},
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
    unconverted: Some(|world| Box::pin(main(world))),
    ..crate::DEFAULT
};

const WORKERS: u64 = 3;
const PARTITIONS: i32 = 2;
const FAULTS_LAST: Duration = Duration::from_secs(40);

fn start_brokers(processes: &mut Processes) {
    const SETTINGS: [(&str, &str); 5] = [
        ("group.initial.rebalance.delay.ms", "0"),
        ("group.min.session.timeout.ms", "1000"),
        ("log.roll.ms", "10000"),
        ("log.cleaner.backoff.ms", "2000"),
        ("log.cleaner.min.cleanable.ratio", "0.01"),
    ];
    (1..=3).for_each(|id| {
        processes.start(format!("b{id}"), move |env| {
            ottla_chaos_run::serve(env, broker_config("b", id, &SETTINGS))
        })
    });
}

async fn worker(env: SimEnv, id: u64, plugins: Plugins) {
    let settings = [
        ("bootstrap.servers", "b1,b2,b3"),
        ("listeners", &format!("http://w{id}:8083")),
        ("ottla.connect.allow.anonymous", "true"),
        ("offset.storage.partitions", "4"),
        ("status.storage.partitions", "1"),
        ("key.converter.schemas.enable", "false"),
        ("value.converter.schemas.enable", "false"),
        ("session.timeout.ms", "2000"),
        ("request.timeout.ms", "3000"),
    ];
    let config = WorkerConfig::new(&env, settings).expect("the settings are valid");
    let (worker, stopping) = (Worker::new(&env, config, plugins), CancellationToken::new());
    worker.listen(&stopping).await.expect("the port is free");
    worker.run(&stopping).await.expect("the converters exist");
}

/// Returns whether a shard is complete. A change that is repeated, missing or out of order is an error.
fn is_complete(place: &str, shard: usize, changes: &[i64], written: i64) -> Result<bool, String> {
    match changes.iter().zip(0..).find(|(change, expected)| *change != expected) {
        Some((change, expected)) => {
            Err(format!("{place} has change {change} of shard {shard} where {expected} belongs"))
        }
        None => Ok(changes.len() as i64 == written),
    }
}

/// The outer error is a violation, and the inner one says what is still missing.
async fn check(admin: &Client<SimEnv>, systems: &Shared) -> Result<Result<(), String>, String> {
    let mut in_topic: [Vec<i64>; SHARDS] = Default::default();
    for index in 0..PARTITIONS {
        let Ok(records) = read(admin, TOPIC, index, true).await else {
            return Ok(Err("the topic cannot be read".into()));
        };
        let number = |bytes: &Option<ottla_client::Bytes>| {
            serde_json::from_slice::<i64>(bytes.as_deref().unwrap_or_default()).expect("it is a number")
        };
        records.iter().for_each(|record| in_topic[number(&record.key) as usize].push(number(&record.value)));
    }
    let (statuses, mut missing) =
        (call(admin.env(), "GET", "/connectors?expand=status", Json::Null).await.unwrap_or_default(), None);
    let systems = systems.lock();
    for (place, shards) in [("the target", &systems.stored), ("the topic", &in_topic)] {
        for (shard, changes) in shards.iter().enumerate() {
            if !is_complete(place, shard, changes, systems.written[shard])? {
                missing = Some(format!(
                    "{place} has {} of {} changes of shard {shard}",
                    changes.len(),
                    systems.written[shard]
                ));
            }
        }
    }
    let runs = |name: &&str| {
        statuses[name]["status"]["tasks"]
            .as_array()
            .is_some_and(|tasks| !tasks.is_empty() && tasks.iter().all(|task| task["state"] == "RUNNING"))
    };
    let missing = missing.or((!CONNECTORS.iter().all(runs)).then(|| "a task does not run".into()));
    Ok(missing.map_or(Ok(()), |why| Err(format!("{why}: {statuses}"))))
}

async fn main(world: World) -> Result<Counts, String> {
    let (mut processes, systems) = (Processes::new(&world), Shared::default());
    start_brokers(&mut processes);
    let env = &world.boot("clients");
    let admin = client(env, "b", Security::default());
    insist(env, "creating the topic", || admin.create_topic(TOPIC, PARTITIONS, 3, &[])).await?;
    for (id, systems) in (1..=WORKERS).zip(std::iter::repeat(systems.clone())) {
        processes
            .start(format!("w{id}"), move |env| worker(env.clone(), id, systems::plugins(&env, &systems)));
    }
    let restore = async || {
        for name in CONNECTORS {
            if call(env, "PUT", &format!("/connectors/{name}/resume"), Json::Null).await.is_err() {
                configure(env, name).await?;
            }
        }
        Ok(())
    };
    eventually(env, restore).await?;

    let end = env.now() + FAULTS_LAST;
    let write = async {
        while env.now() < end {
            env.sleep(Duration::from_millis(50)).await;
            systems.lock().written[env.random_u64() as usize % SHARDS] += 1;
        }
    };
    systems.lock().is_unreliable = true;
    let (faults, requests, ()) = join3(processes.disturb(FAULTS_LAST), meddle(&world, env, end), write).await;
    systems.lock().is_unreliable = false;
    // A request that has timed out may still pause or delete a connector.
    let settled = async || match restore().await {
        Ok(()) => check(&admin, &systems)
            .await
            .map_or_else(|violation| Ok(Err(violation)), |progress| progress.map(Ok)),
        Err(why) => Err(why),
    };
    eventually(env, settled).await??;
    let systems = systems.lock();
    let changes = systems.written.iter().sum::<i64>() as u64;
    Ok(Counts::from([
        ("faults", faults),
        ("requests", requests),
        ("changes", changes),
        ("task starts", systems.starts),
        ("late batches", systems.refused),
    ]))
}
