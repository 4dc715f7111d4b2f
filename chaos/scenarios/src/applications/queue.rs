//! An ordered queue whose first job is not due during the run, so that only its hold retains the others. Some jobs fail once.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_admin::{
    redrive::{self, Options, Report},
    safe_queue::SafeQueue,
};
use ottla_client::{
    Client,
    producer::{Producer, ProducerConfig, ProducerRecord},
    share::{ShareConfig, ShareConsumer},
    table::NewTopic,
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;

use super::process::{Outside, Process, number_of, read_all};
use crate::cluster::insist;

pub(super) const GROUP: &str = "workers";
pub(super) const LETTERS: &str = "dlq.workers";
/// The number of the job that is not due.
const DELAYED: u64 = 0;
/// The other jobs have so many keys in turn.
pub(super) const KEYS: u64 = 7;

pub(super) async fn create(client: &Client<SimEnv>, topic: &str, replicas: usize) -> Result<(), String> {
    let env = client.env();
    let settings = [
        ("share.record.lock.duration.ms", "3000"),
        ("share.delivery.count.limit", "10"),
        ("ottla.share.delay.header", "due"),
        ("ottla.share.ordered", "true"),
    ];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    let queue =
        SafeQueue { group: GROUP, topic, new_topic: NewTopic::new(1, Some(replicas as i16)), settings };
    insist(env, "creating the queue", || queue.create(client)).await?;
    let mut job = ProducerRecord::new(topic, DELAYED.to_string());
    job.headers.push(("due".into(), Some((env.wall().0 + 86_400_000).to_string().into())));
    let write =
        || async { Producer::create(client.clone(), ProducerConfig::default())?.deliver(job.clone()).await };
    insist(env, "writing the delayed job", write).await?;
    insist(env, "setting the retention", || client.alter_topic_config(topic, "retention.ms", Some("1000")))
        .await
}

pub(super) async fn work(Process { client, input, outside, stopping }: Process) -> Result<(), String> {
    let mut consumer =
        ShareConsumer::join(client.clone(), ShareConfig::new(GROUP, &[input])).map_err(|e| e.to_string())?;
    while !stopping.is_cancelled() {
        let Ok(records) = consumer.poll().await else {
            client.env().sleep(Duration::from_millis(200)).await;
            continue;
        };
        let mut outside = outside.lock();
        outside.polls += 1;
        let poll = outside.polls;
        for record in &records {
            let job = number_of(record);
            outside.arrivals.entry(job).or_insert(poll);
            if job % 5 == 3 && outside.rejected.insert(job) {
                consumer.reject(record);
            } else {
                *outside.runs.entry(job).or_default() += 1;
                consumer.accept(record);
            }
        }
    }
    drop(consumer.close().await);
    Ok(())
}

pub(super) async fn send_letters_back(client: &Client<SimEnv>) -> Result<(), String> {
    // A letter may have survived its job.
    let options =
        Options { group: GROUP, from: LETTERS, executes: true, skips_missing: true, ..Options::default() };
    Box::pin(redrive::run(client, options, &mut Report::default()))
        .await
        .map_err(|e| format!("has a redrive that fails: {e}"))
}

pub(super) async fn offsets_with_letters(client: &Client<SimEnv>) -> Result<Vec<i64>, String> {
    let letters = read_all(client, LETTERS).await?;
    let offsets =
        letters.iter().flat_map(|letter| &letter.headers).filter(|(name, _)| name == "__dlq.errors.offset");
    Ok(offsets.filter_map(|(_, offset)| serde_json::from_slice(offset.as_deref()?).ok()).collect())
}

pub(super) fn compare(outside: &Outside, jobs: &[u64]) -> Result<(), String> {
    let left = Vec::from_iter(jobs.iter().filter(|job| !outside.runs.contains_key(job)));
    match left[..] {
        [&DELAYED] => check_order(outside, jobs),
        _ => Err(format!("has the unfinished jobs {left:?}, instead of only job {DELAYED}")),
    }
}

/// Each job first arrives in a later poll than the job before it with its key. Restores and failovers may repeat jobs.
fn check_order(outside: &Outside, jobs: &[u64]) -> Result<(), String> {
    let mut last_by_key = BTreeMap::new();
    for job in BTreeSet::from_iter(jobs).into_iter().filter(|job| **job != DELAYED) {
        if let Some(before) = last_by_key.insert(job % KEYS, job)
            && outside.arrivals[job] <= outside.arrivals[before]
        {
            return Err(format!(
                "has got job {job} before it had finished job {before}, which has the same key"
            ));
        }
    }
    Ok(())
}
