//! Reads all logs through, slowly, so that damage is found while other copies are good.
//!
//! Between two scrubs, leaders check that batches follow each other, and followers verify their checksums.

use std::{sync::Arc, time::Duration};

use ottla_core::{
    env::{Disk, Env},
    limits::SCRUB_BYTES_PER_S,
    types::Offset,
};

use crate::{
    quorum::Quorum,
    storage::{log_dir::LogDir, partition::Partition, replicas::ReplicaManager},
};

/// A process that was just started has better things to read.
const FIRST_AFTER_MAX: Duration = Duration::from_secs(600);

/// Reads the logs of a directory through once in each `ottla.scrub.interval.ms`, for as long as the node lives.
pub(super) async fn run<E: Env>(
    env: E,
    dir: Arc<LogDir<E>>,
    replicas: Arc<ReplicaManager<E>>,
    quorum: Arc<Quorum<E>>,
    interval: Duration,
) {
    if interval.is_zero() {
        return;
    }
    env.sleep(interval.min(FIRST_AFTER_MAX)).await;
    loop {
        let began = env.now();
        let mut bytes = 0;
        for partition in replicas.all_in(&dir) {
            bytes += scrub(&env, &dir, &partition).await;
        }
        if dir.is_primary() {
            let quorum = quorum.clone();
            dir.call(async move { quorum.scrub_snapshots() }).await;
        }
        tracing::debug!(bytes, "log scrub finished");
        env.sleep_until(began + interval).await;
    }
}

/// Reads a partition's log through, as far as it is written now; returns how many bytes that were.
pub(super) async fn scrub<E: Env>(env: &E, dir: &LogDir<E>, partition: &Partition<E>) -> u64 {
    let (mut from, mut bytes) = (Offset(0), 0);
    let until = partition.ends().map_or(Offset(0), |(end, _)| end);
    while from < until
        && let Some(mut scrub) = partition.scrub(from)
    {
        loop {
            let pause = |read: u64| Duration::from_micros(1_000_000 * read / SCRUB_BYTES_PER_S);
            let read;
            (read, scrub) = dir.disk.run_blocking(move || (scrub.step(), scrub)).await;
            match read {
                Ok(0) => break,
                Ok(read) => {
                    bytes += read;
                    env.sleep(pause(read)).await;
                    dir.flusher.shared.foreground.give_way().await;
                }
                Err(e) => {
                    partition.scrub_failed(&scrub, &e);
                    return bytes;
                }
            }
        }
        from = scrub.next();
        scrub.finish();
    }
    bytes
}
