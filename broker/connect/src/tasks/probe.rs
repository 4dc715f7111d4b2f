//! Lets a sink that stores its own offsets look at what a partition has there now.

use std::{sync::Arc, time::Duration};

use ottla_base::env::{Env, until};
use ottla_client::{
    Client, ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    offsets::{EARLIEST, LATEST},
};

use super::topic_info::ASK_WITHIN;
use crate::{
    Partition, Result,
    probe::{Probe, Prober},
};

/// The record may have to come from an object store.
const READ_WITHIN: Duration = Duration::from_secs(30);

pub(super) fn prober<E: Env>(client: Client<E>, group: String, reads_committed: bool) -> Prober {
    Arc::new(move |partition, offset, epoch| {
        let client = client.clone();
        let group = group.clone();
        Box::pin(async move {
            Ok(client
                .retry_for(ASK_WITHIN, || probe(&client, &group, &partition, offset, epoch, reads_committed))
                .await?)
        })
    })
}

async fn probe<E: Env>(
    client: &Client<E>,
    group: &str,
    partition: &Partition,
    offset: i64,
    epoch: i32,
    reads_committed: bool,
) -> Result<Probe, ClientError> {
    let (topic, index) = partition;
    let offsets =
        client.list_offset(topic, *index, EARLIEST).await?..client.list_offset(topic, *index, LATEST).await?;
    if offsets.contains(&offset) {
        let find = |is_committed| async move {
            until(client.env().sleep(READ_WITHIN), read(client, partition, offset, is_committed))
                .await
                .ok_or(ClientError::Timeout)?
        };
        let visible = find(reads_committed).await?;
        let is_aborted = visible.is_none() && reads_committed && find(false).await?.is_some();
        if visible.is_some() || is_aborted {
            return Ok(Probe { offsets, record: visible, is_aborted, ..Probe::default() });
        }
    }
    let epoch_end = match client.end_of_epoch(&(topic.as_str().into(), *index), epoch).await {
        Err(ClientError::Broker(ErrorCode::UnknownLeaderEpoch, _)) => None,
        end => Some(end?),
    };
    Ok(Probe {
        offsets,
        record: None,
        is_aborted: false,
        epoch_end,
        committed: client.committed(group).await?.get(partition).copied(),
    })
}

async fn read<E: Env>(
    client: &Client<E>,
    (topic, index): &Partition,
    offset: i64,
    is_committed: bool,
) -> Result<Option<ConsumerRecord>, ClientError> {
    let mut consumer =
        Consumer::new(client.clone(), ConsumerConfig { partition_max_bytes: 1, ..ConsumerConfig::default() });
    if !is_committed {
        consumer.read_uncommitted();
    }
    consumer.assign(topic, *index, Position::Offset(offset)).await?;
    while consumer.position(topic, *index) == Some(offset) {
        if let Some(record) = consumer.poll_up_to(1).await?.pop() {
            return Ok((record.offset == offset).then_some(record));
        }
    }
    Ok(None)
}
