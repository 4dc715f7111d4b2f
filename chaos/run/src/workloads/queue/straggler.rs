//! A worker of an ordered queue that never learns of a new leader. It keeps fetching from one node, and releases what it gets.

use std::time::Duration;

use ottla_chaos_check::{
    log::digest,
    queue::{Delivery, Place},
};
use ottla_client::{Client, ClientError, check};
use ottla_core::{
    env::Env,
    record::{
        batch::{batches, records},
        retain::plain,
    },
    share::partition::AcknowledgeType,
};
use ottla_net::messages::{
    ApiKey,
    generated::share_fetch::{
        ShareFetchRequest, ShareFetchResponse,
        request::{AcknowledgementBatch, FetchPartition, FetchTopic},
        response::PartitionData,
    },
};
use ottla_sim::SimEnv;

use super::{GROUP, PAUSE, Queue, TOPIC};
use crate::common::hosts::name;

/// The time between two fetches.
const PERIOD: Duration = Duration::from_millis(700);

/// Fetches from `node` until the queue is drained.
pub(super) async fn straggle(client: Client<SimEnv>, queue: Queue, node: usize) {
    while !queue.board().is_draining {
        // Any failure ends the session, and the next one begins with a new connection.
        let _ = session(&client, &queue, node).await;
        client.env().sleep(PAUSE).await;
    }
}

async fn session(client: &Client<SimEnv>, queue: &Queue, node: usize) -> Result<(), ClientError> {
    let env = client.env();
    client.partitions(TOPIC).await?;
    let topic_id = client.topic_id(TOPIC).ok_or(ClientError::Decode)?;
    let connection = client.connection_to(&format!("{}:9092", name(node))).await?;
    let asked = |partition_index| FetchPartition { partition_index, ..Default::default() };
    let mut partitions = Vec::from_iter((0..queue.partitions).map(asked));
    let mut request = ShareFetchRequest {
        group_id: Some(GROUP.into()),
        member_id: Some(format!("straggler-{:x}", env.random_u64()).into()),
        batch_size: 1,
        share_acquire_mode: 1,
        ..Default::default()
    };
    let result = loop {
        let has_releases = partitions.iter().any(|partition| !partition.acknowledgement_batches.is_empty());
        if !has_releases && queue.board().is_draining {
            break Ok(());
        }
        request.max_records = if has_releases { 0 } else { queue.partitions };
        request.topics = vec![FetchTopic { topic_id, partitions: std::mem::take(&mut partitions) }];
        let requested = env.world().elapsed();
        let called = connection.call(ApiKey::ShareFetch, &request).await;
        let response = match called.and_then(|r: ShareFetchResponse| check(r.error_code, None).map(|()| r)) {
            Ok(response) => response,
            Err(e) => break Err(e),
        };
        request.share_session_epoch += 1;
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            note(
                queue,
                data,
                &Delivery { leader: node, requested, received: env.world().elapsed(), ..Delivery::default() },
            );
            let releases = data.acquired_records.iter().map(|range| AcknowledgementBatch {
                first_offset: range.first_offset,
                last_offset: range.last_offset,
                acknowledge_types: vec![AcknowledgeType::Release as i8],
            });
            partitions.push(FetchPartition {
                acknowledgement_batches: releases.collect(),
                ..asked(data.partition_index)
            });
        }
        if partitions.iter().all(|partition| partition.acknowledgement_batches.is_empty()) {
            env.sleep(PERIOD).await;
        }
    };
    connection.close();
    result
}

/// Adds the acquired records of a partition to the history. `common` has the fields that their deliveries
/// share.
fn note(queue: &Queue, data: &PartitionData, common: &Delivery) {
    let mut board = queue.board();
    for (_, batch) in
        batches(data.records.as_deref().unwrap_or_default()).filter(|(_, batch)| !batch.is_control())
    {
        for record in records(&plain(&batch).unwrap_or_default()) {
            let offset = batch.base_offset().0 + record.offset_delta;
            let acquired = data
                .acquired_records
                .iter()
                .find(|range| (range.first_offset..=range.last_offset).contains(&offset));
            let Some(acquired) = acquired else { continue };
            board.deliveries.push(Delivery {
                worker: queue.plan.workers,
                place: Place { partition: data.partition_index, offset },
                digest: digest(record.key, record.value, record.headers()),
                contents: digest(record.key, record.value, std::iter::empty()),
                key: record.key.map(|key| digest(Some(key), None, std::iter::empty())),
                count: acquired.delivery_count,
                ..common.clone()
            });
        }
    }
}
