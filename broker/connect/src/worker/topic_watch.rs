//! Reports it if an internal topic is deleted, recreated or no longer compacted. Running tasks only write their offsets, and
//! would not notice.

use std::time::Duration;

use ottla_base::env::Env;
use ottla_client::{
    ClientError, ErrorCode,
    table::{ReaderConfig, TopicReader},
};

use super::Worker;
use crate::Result;

const WATCH_EVERY: Duration = Duration::from_secs(10);

pub(super) async fn run<E: Env>(worker: &Worker<E>) {
    let mut offsets =
        TopicReader::new(worker.client.clone(), worker.config.topic("offset"), ReaderConfig::default());
    loop {
        let is_well = worker.note("checking the internal topics", check(worker, &mut offsets).await);
        worker.env.next_tick(if is_well { WATCH_EVERY } else { WATCH_EVERY / 10 }).await;
    }
}

async fn check<E: Env>(worker: &Worker<E>, offsets: &mut TopicReader<E>) -> Result<()> {
    let checked = async {
        offsets.check().await?;
        worker.client.check_compacted(worker.config.topic("offset")).await?;
        worker.client.check_compacted(worker.config.topic("config")).await
    };
    match checked.await {
        Err(e @ (ClientError::Misuse(_) | ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _))) => {
            Err(e.into())
        }
        // The other loops report a cluster that is unavailable.
        Err(_) => Ok(()),
        // Statuses are written again, so a deleted status topic is created again.
        Ok(()) => worker.ensure_internal_topic("status").await.and(super::java_workers::check(worker).await),
    }
}
