//! Workers write a topic to a simulated bucket with the S3 sink. Workers and brokers crash and are cut off, workers freeze for
//! longer than their sessions last, the store fails in every way that it can, and an operator changes how objects are cut.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join5;
use ottla_client::{
    Client, Security,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_connect::{Plugins, connectors::s3_sink};
use ottla_core::env::Env;
use ottla_sim::{
    SimEnv, World,
    objects::{Outage, SimBucket, StoreFaults},
};
use serde_json::{Value as Json, json};

use super::{FAULTS_LAST, WORKERS, operator::call, start_brokers, worker};
use crate::{
    Counts, Scenario,
    cluster::{eventually, insist},
    logs::read,
    unconverted::{Processes, client},
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "s3-sink",
    about: "each record of a topic is in exactly one object of a bucket",
    bugs: &[
        "s3-sink/commits-buffered-records",
        "s3-sink/forgets-unwritten-objects",
        "s3-sink/trusts-a-free-number",
    ],
    unconverted: Some(|world| Box::pin(main(world))),
    ..crate::DEFAULT
};

const TOPIC: &str = "events";
const PARTITIONS: i32 = 3;

/// Creates or changes the connector. Without a schedule it writes nothing, since no partition reaches `flush.size`.
async fn configure(env: &SimEnv, has_schedule: bool) -> Result<Json, String> {
    let mut config = json!({
        "connector.class": "S3SinkConnector",
        "topics": TOPIC,
        "tasks.max": 1 + env.random_u64() % 3,
        "s3.bucket.name": "lake",
        "store.url": "http://127.0.0.1:8333",
        "aws.access.key.id": "id",
        "aws.secret.access.key": "secret",
        "flush.size": 100_000,
        "errors.retry.delay.max.ms": 2_000,
        "consumer.override.max.poll.interval.ms": 3_000,
    });
    if has_schedule {
        config["rotate.schedule.interval.ms"] = json!(300 + env.random_u64() % 1_500);
        config["flush.size"] = json!(2 + env.random_u64() % 20);
    }
    if env.random_u64().is_multiple_of(2) {
        config["partitioner.class"] = json!("FieldPartitioner");
        config["partition.field.name"] = json!("kind");
    }
    call(env, "PUT", "/connectors/lake/config", config).await
}

/// The outer error is a violation, and the inner one says what is still missing.
async fn check(admin: &Client<SimEnv>, bucket: &SimBucket) -> Result<Result<u64, String>, String> {
    let mut homes = BTreeMap::new();
    for (key, body) in bucket.objects(&format!("topics/{TOPIC}/")) {
        for line in String::from_utf8_lossy(&body).lines() {
            if let Some(other) = homes.insert(line.to_owned(), key.clone()) {
                return Err(format!("{line} is in {other} and in {key}"));
            }
        }
    }
    let mut count = 0;
    for index in 0..PARTITIONS {
        let Ok(records) = read(admin, TOPIC, index, true).await else {
            return Ok(Err("the topic cannot be read".into()));
        };
        for record in records {
            let value = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned();
            if homes.remove(&value).is_none() {
                return Ok(Err(format!(
                    "no object has {value}, at offset {} of partition {index}",
                    record.offset
                )));
            }
            count += 1;
        }
    }
    match homes.first_key_value() {
        Some((line, key)) => Ok(Err(format!("{key} has {line}, which the topic lacks"))),
        None => Ok(Ok(count)),
    }
}

async fn main(world: World) -> Result<Counts, String> {
    let (mut processes, bucket) = (Processes::new(&world), world.bucket("s3://lake"));
    start_brokers(&mut processes);
    let env = &world.boot("clients");
    let admin = client(env, "b", Security::default());
    insist(env, "creating the topic", || admin.create_topic(TOPIC, PARTITIONS, 3, &[])).await?;
    for id in 1..=WORKERS {
        processes.start(format!("w{id}"), move |env| {
            let mut plugins = Plugins::default();
            plugins.add_connector(s3_sink(&env, &[]));
            worker(env, id, plugins)
        });
    }
    eventually(env, async || configure(env, false).await).await?;

    let end = env.now() + FAULTS_LAST;
    let pause = |most_ms: u64| env.sleep(Duration::from_millis(env.random_u64() % most_ms));
    let produce = async {
        let producer =
            Producer::create(admin.clone(), ProducerConfig::default()).expect("the defaults are valid");
        let mut number = 0;
        while env.now() < end {
            env.sleep(Duration::from_millis(80)).await;
            number += 1;
            let value = format!(r#"{{"kind":{},"number":{number}}}"#, env.random_u64() % 3);
            // The topic itself says which records were written.
            drop(producer.post(ProducerRecord::new(TOPIC, value).with_key(number.to_string())).await);
        }
        producer.flush().await;
    };
    let meddle = async {
        while env.now() < end {
            pause(16_000).await;
            drop(configure(env, true).await);
        }
    };
    let freeze = async {
        while env.now() < end {
            pause(5_000).await;
            let victim = format!("w{}", 1 + env.random_u64() % WORKERS);
            world.pause(&victim, Duration::from_millis(2_000 + env.random_u64() % 8_000)).await;
        }
    };
    let fail_store = async {
        let mut faults = StoreFaults::each(env.random_u64() % 30_000);
        faults.late_max = Duration::from_secs(10);
        bucket.set_faults(faults);
        while env.now() < end {
            pause(15_000).await;
            bucket.set_outage(Some(if env.random_u64().is_multiple_of(2) {
                Outage::Refused
            } else {
                Outage::Denied
            }));
            pause(2_000).await;
            bucket.set_outage(None);
        }
    };
    let (faults, ..) = join5(processes.disturb(FAULTS_LAST), produce, meddle, freeze, fail_store).await;
    bucket.heal();
    eventually(env, async || configure(env, true).await).await?;
    let is_complete = async || {
        check(&admin, &bucket).await.map_or_else(|violation| Ok(Err(violation)), |progress| progress.map(Ok))
    };
    eventually(env, is_complete).await??;
    // Late writes, and tasks that still wait for a lost response, must add nothing.
    env.sleep(Duration::from_secs(35)).await;
    let records = eventually(env, is_complete).await??;
    if let Some(key) = bucket.overwritten().first() {
        return Err(format!("{key} was overwritten"));
    }
    Ok(Counts::from([
        ("faults", faults),
        ("records", records),
        ("objects", bucket.objects(&format!("topics/{TOPIC}/")).len() as u64),
        ("late writes", bucket.counts().late_writes),
    ]))
}
