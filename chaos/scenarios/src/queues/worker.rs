//! A worker with Ottla's client, and an application that fails at poison jobs.

use std::{sync::Arc, time::Duration};

use ottla_chaos_run::run::scenario::Control;
use ottla_client::share::{ShareConfig, ShareConsumer};
use ottla_core::env::Env;
use ottla_sim::SimEnv;
use parking_lot::Mutex;

use super::journal::{Journal, is_poison, job_of};
use super::{journal::LOCK, outages::Outages};
use crate::{cluster::client_of, features::Features};

pub(super) const GROUP: &str = "workers";
pub(super) const TOPICS: [&str; 2] = ["mails", "thumbnails"];

pub(super) async fn work(run: Control, env: SimEnv, journal: Arc<Mutex<Journal>>) -> Result<(), String> {
    let client = client_of(&run, &env, run.brokers());
    let mut config = ShareConfig::new(GROUP, &TOPICS);
    config.max_records = run.plan().number("poll") as u32;
    // On a slow link, such a poll ends before its response arrives.
    config.max_wait = Duration::from_millis(if run.plan().latency_ms > 20 { 40 } else { 500 });
    loop {
        let mut consumer = ShareConsumer::join(client.clone(), config.clone()).map_err(|e| e.to_string())?;
        while poll(&run, &env, &mut consumer, &journal).await {}
        drop(consumer.close().await);
        run.count("workers that leave", 1);
    }
}

/// Handles one poll, and returns whether the worker stays. A poison job fails all jobs of its poll, unless it is rejected.
async fn poll(
    run: &Control,
    env: &SimEnv,
    consumer: &mut ShareConsumer<SimEnv>,
    journal: &Mutex<Journal>,
) -> bool {
    let Ok(records) = consumer.poll().await else {
        env.sleep(Duration::from_millis(100)).await;
        return true;
    };
    if let Err(violation) =
        journal.lock().note_poll(&records, run.world().elapsed(), &Outages::of(run.plan()))
    {
        run.fail(violation);
    }
    let is_fixed = journal.lock().is_fixed;
    let fails = |job| is_poison(job) && !is_fixed;
    match (records.iter().any(|record| fails(job_of(record))), run.plan().word("poison")) {
        (true, "exit") => return false,
        (true, "hang") => env.sleep(LOCK + LOCK / 4).await,
        (true, "release") => records.iter().for_each(|record| consumer.release(record)),
        _ => {
            for record in &records {
                if fails(job_of(record)) {
                    consumer.reject(record);
                } else {
                    journal.lock().done.insert(job_of(record));
                    consumer.accept(record);
                }
            }
        }
    }
    records.is_empty() || !run.plan().is_on("short_lives") || !env.random_u64().is_multiple_of(4)
}
