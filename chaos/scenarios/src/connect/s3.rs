//! Workers write a topic to a simulated bucket with the S3 sink. Workers freeze for longer than their sessions last, the store fails
//! in every way that it can, and an operator changes how records are divided into objects.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join5;
use ottla_chaos_plan::Fault;
use ottla_chaos_run::{
    journal::Fact,
    run::scenario::{Control, TopicChecks},
};
use ottla_client::{
    Bytes, Client,
    messages::ApiKey,
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_connect::{Plugins, connectors::s3_sink};
use ottla_core::{collect::FromItems, env::Env};
use ottla_sim::{
    SimEnv,
    objects::{Outage, SimBucket, StoreFaults},
};
use serde_json::{Value as Json, json};

use super::{
    STOPS,
    workers::{Workers, broker_settings},
};
use crate::{
    Feature, Scenario,
    cluster::{client_of, create_topic, eventually, insist, is_under_load, wait_for_brokers},
    features::Features,
    logs::read,
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "s3-sink",
    about: "each record of a topic is in exactly one object of a bucket",
    bugs: &[
        "s3-sink/commits-buffered-records",
        "s3-sink/forgets-unwritten-objects",
        "s3-sink/trusts-a-free-number",
    ],
    features: &[
        Feature::of("format", &["json", "json", "csv"], "`format.class`"),
        Feature::of("keys", &["false", "false", "true"], "`store.kafka.keys`"),
        Feature::of(
            "transactions",
            &["false", "true"],
            "The topic is written in transactions, of which some abort",
        ),
        Feature::flag("changes", "An operator keeps changing the tasks, the partitioner and the rotation"),
        Feature::flag("freezes", "Workers freeze for longer than their sessions last"),
        Feature::flag(
            "store_faults",
            "Requests to the store fail, lose their responses and take effect late",
        ),
        Feature::flag("outages", "The store refuses all requests at times"),
        STOPS,
    ],
    processes: &[1, 2, 3, 3, 3, 3],
    seconds: 22,
    apis: &[
        ApiKey::Fetch,
        ApiKey::OffsetCommit,
        ApiKey::OffsetFetch,
        ApiKey::JoinGroup,
        ApiKey::SyncGroup,
        ApiKey::Heartbeat,
    ],
    settings: broker_settings,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

const TOPIC: &str = "events";
const PARTITIONS: i32 = 3;
const FOLDER: &str = "topics/events/";
/// Each key and each value has this, and then the record's number.
const MARK: &str = "record-";
const KEYS: &str = ".keys.json";

/// Creates or changes the connector. Without a schedule it writes nothing, since no partition reaches `flush.size`.
async fn configure(workers: &Workers, has_schedule: bool) -> Result<Json, String> {
    let plan = workers.run.plan();
    let mut config = json!({
        "connector.class": "S3SinkConnector",
        "topics": TOPIC,
        "tasks.max": 1 + workers.below(3),
        "s3.bucket.name": "lake",
        "store.url": "http://127.0.0.1:8333",
        "aws.access.key.id": "id",
        "aws.secret.access.key": "secret",
        "format.class": if plan.word("format") == "csv" { "CsvFormat" } else { "JsonFormat" },
        "store.kafka.keys": plan.word("keys"),
        "flush.size": 100_000,
        "errors.retry.delay.max.ms": 2_000,
        "consumer.override.max.poll.interval.ms": 3_000,
    });
    if has_schedule {
        config["rotate.schedule.interval.ms"] = json!(300 + workers.below(1_500));
        config["flush.size"] = json!(2 + workers.below(20));
    }
    if workers.below(2) == 0 {
        config["partitioner.class"] = json!("FieldPartitioner");
        config["partition.field.name"] = json!("kind");
    }
    workers.call("PUT", "/connectors/lake/config", config).await
}

/// The numbers of the records in an object or a value.
fn numbers(bytes: &[u8]) -> Vec<u64> {
    let number = |rest: &str| rest.split(|sign: char| !sign.is_ascii_digit()).next()?.parse().ok();
    String::from_utf8_lossy(bytes).split(MARK).skip(1).filter_map(number).collect()
}

/// Checks each object when it is written: it replaces no other, and has no record that another one has.
fn watch(run: &Control, bucket: &SimBucket) {
    let (reporter, bucket, mut seen) = (run.clone(), bucket.clone(), 0);
    let (mut objects, mut homes) = (BTreeMap::<String, Bytes>::new(), BTreeMap::new());
    run.check_throughout(move || {
        let changes = bucket.history(seen);
        seen += changes.len();
        for change in changes.into_iter().filter(|change| change.key.starts_with(FOLDER)) {
            let (key, node) = (change.key, change.node);
            match objects.insert(key.clone(), change.body.clone()) {
                Some(earlier) if earlier != change.body => {
                    return Err(format!("S3-2: {node} has replaced {key}"));
                }
                None if !key.ends_with(KEYS) => {}
                _ => continue,
            }
            let numbers = numbers(&change.body);
            let names = Vec::from_iter(numbers.iter().map(|number| format!("{MARK}{number}")));
            reporter.note(&node, format_args!("writes {key} with {}", names.join(", ")));
            reporter.record(&node, || Fact::Stored(names));
            reporter.count("objects", 1);
            for number in numbers {
                if let Some(other) = homes.insert(number, key.clone()) {
                    return Err(format!("S3-1: {MARK}{number} is in {other} and in {key}"));
                }
            }
        }
        Ok(())
    });
}

/// Compares the bucket with the topic. The outer error is a violation, and the inner one says what is still missing.
async fn check(
    run: &Control,
    admin: &Client<SimEnv>,
    bucket: &SimBucket,
) -> Result<Result<u64, String>, String> {
    let (objects, mut homes) = (BTreeMap::from_items(bucket.objects(FOLDER)), BTreeMap::new());
    let mut missing = None;
    for (key, body) in objects.iter().filter(|(key, _)| !key.ends_with(KEYS)) {
        homes.extend(numbers(body).into_iter().map(|number| (number, key)));
        let stem = key.rsplit_once('.').map_or("", |(stem, _)| stem);
        match objects.get(&format!("{stem}{KEYS}")) {
            Some(keys) if numbers(keys) != numbers(body) => {
                return Err(format!("S3-1: {key} has other records than its keys"));
            }
            None if run.plan().is_on("keys") => missing = Some(format!("{key} has no object of keys")),
            _ => {}
        }
    }
    let count = homes.len() as u64;
    for index in 0..PARTITIONS {
        let Ok(records) = read(admin, TOPIC, index, true).await else {
            return Ok(Err("the topic cannot be read".into()));
        };
        for number in records.iter().flat_map(|record| numbers(record.value.as_deref().unwrap_or_default())) {
            if homes.remove(&number).is_none() {
                missing.get_or_insert(format!("no object has {MARK}{number} of partition {index}"));
            }
        }
    }
    match homes.first_key_value() {
        Some((number, key)) => {
            Err(format!("S3-1: {key} has {MARK}{number}, which is not a committed record of the topic"))
        }
        None => Ok(missing.map_or(Ok(count), Err)),
    }
}

fn record(env: &SimEnv, number: u64) -> ProducerRecord {
    let value = json!({ "kind": env.random_u64() % 3, "name": format!("{MARK}{number}") });
    ProducerRecord::new(TOPIC, value.to_string()).with_key(format!("\"{MARK}{number}\""))
}

/// The topic itself says which records were written.
async fn produce(run: &Control, admin: &Client<SimEnv>) -> Result<(), String> {
    let (env, mut number) = (run.env(), 0);
    let mut next = async || {
        env.sleep(Duration::from_millis(80)).await;
        number += 1;
        record(env, number)
    };
    if !run.plan().is_on("transactions") {
        let producer =
            Producer::create(admin.clone(), ProducerConfig::default()).map_err(|e| e.to_string())?;
        while is_under_load(run) {
            drop(producer.post(next().await).await);
        }
        _ = producer.flush().await;
        return Ok(());
    }
    loop {
        // Each producer ends the transaction of the one before.
        let create = || TransactionalProducer::create(admin.clone(), "writer", ProducerConfig::default());
        let mut producer = insist(env, "creating a producer", create).await?;
        if !is_under_load(run) {
            return Ok(());
        }
        let write = async {
            while is_under_load(run) {
                producer.begin().map_err(TransactionError::End)?;
                for _ in 0..1 + env.random_u64() % 6 {
                    producer.send(next().await).await?;
                }
                if env.random_u64().is_multiple_of(4) {
                    producer.abort().await?
                } else {
                    producer.commit().await?
                }
            }
            Ok::<(), TransactionError>(())
        };
        run.count("failed transactions", write.await.is_err().into());
    }
}

async fn main(run: Control) -> Result<(), String> {
    let (env, plan, bucket) = (run.env(), run.plan(), run.world().bucket("s3://lake"));
    let admin = client_of(&run, env, run.brokers());
    run.check_topic(TOPIC, TopicChecks::Log);
    watch(&run, &bucket);
    wait_for_brokers(&run, &admin).await?;
    create_topic(&admin, TOPIC, (PARTITIONS, plan.replicas()), &[]).await?;
    let workers = Workers::start(&run, |env| {
        let mut plugins = Plugins::default();
        plugins.add_connector(s3_sink(env, &[]));
        plugins
    });
    eventually(env, async || configure(&workers, false).await).await?;

    let meddle = async {
        while workers.pause(10_000).await
            && (configure(&workers, true).await.is_err() || plan.is_on("changes"))
        {}
    };
    let freeze = async {
        while plan.is_on("freezes") && workers.pause(8_000).await {
            run.inject(Fault::Pause { node: workers.any(), for_ms: 2_000 + workers.below(6_000) });
        }
    };
    let fail_store = async {
        if plan.is_on("store_faults") {
            let mut faults = StoreFaults::each(workers.below(30_000));
            faults.late_max = Duration::from_secs(10);
            bucket.set_faults(faults);
        }
        while plan.is_on("outages") && workers.pause(12_000).await {
            bucket.set_outage(Some(
                [Outage::Refused, Outage::Denied, Outage::Throttled][workers.below(3) as usize],
            ));
            workers.pause(2_000).await;
            bucket.set_outage(None);
        }
    };
    join5(produce(&run, &admin), meddle, freeze, fail_store, workers.stop_some()).await.0?;
    run.heal().await;
    bucket.heal();
    eventually(env, async || configure(&workers, true).await).await?;
    let is_complete = async || {
        check(&run, &admin, &bucket)
            .await
            .map_or_else(|violation| Ok(Err(violation)), |progress| progress.map(Ok))
    };
    eventually(env, is_complete).await??;
    run.restart().await;
    // Late writes, and tasks that still wait for a lost response, must add nothing.
    env.sleep(Duration::from_secs(if plan.is_on("store_faults") { 32 } else { 2 })).await;
    run.count("records", eventually(env, is_complete).await??);
    run.count("late writes", bucket.counts().late_writes);
    Ok(())
}
