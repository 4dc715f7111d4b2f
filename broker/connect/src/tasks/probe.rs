//! Lets a sink that stores its own offsets look at what a partition has there now.

use std::{collections::BTreeMap, time::Duration};

use async_trait::async_trait;
use ottla_base::env::{Env, until};
use ottla_client::{
    Client, ClientError,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    offsets::{EARLIEST, LATEST},
    position::{Continuity, LogPosition},
};
use parking_lot::Mutex;

use super::topic_info::ASK_WITHIN;
use crate::{
    Partition, Result,
    probe::{Probe, Prober},
};

/// The record may have to come from an object store.
const READ_WITHIN: Duration = Duration::from_secs(30);

pub(super) struct ClientProber<E: Env> {
    client: Client<E>,
    reads_committed: bool,
    /// The latest result for each partition.
    checks: Mutex<BTreeMap<Partition, Continuity>>,
}

impl<E: Env> ClientProber<E> {
    pub(super) fn new(client: &Client<E>, reads_committed: bool) -> ClientProber<E> {
        ClientProber { client: client.clone(), reads_committed, checks: Mutex::default() }
    }

    /// Returns what the sink has last found out about its position in a partition.
    pub(super) fn take_check(&self, partition: &Partition) -> Option<Continuity> {
        self.checks.lock().remove(partition)
    }

    async fn probe_once(
        &self,
        partition @ (topic, index): &Partition,
        offset: i64,
    ) -> Result<Probe, ClientError> {
        let client = &self.client;
        if client.list_offset(topic, *index, LATEST).await? <= offset {
            return Ok(Probe::Unwritten);
        } else if offset < client.list_offset(topic, *index, EARLIEST).await? {
            return Ok(Probe::Removed);
        }
        let find = |is_committed| async move {
            until(client.env().sleep(READ_WITHIN), read(client, partition, offset, is_committed))
                .await
                .ok_or(ClientError::Timeout)?
        };
        Ok(match find(self.reads_committed).await? {
            Some(record) => Probe::Record(record),
            None if self.reads_committed && find(false).await?.is_some() => Probe::Aborted,
            None => Probe::Removed,
        })
    }
}

#[async_trait]
impl<E: Env> Prober for ClientProber<E> {
    async fn check(&self, partition: &Partition, position: LogPosition) -> Result<Continuity> {
        let continuity =
            self.client.check_position(&(partition.0.as_str().into(), partition.1), position).await?;
        self.checks.lock().insert(partition.clone(), continuity);
        Ok(continuity)
    }

    async fn probe(&self, partition: &Partition, offset: i64) -> Result<Probe> {
        Ok(self.client.retry_for(ASK_WITHIN, || self.probe_once(partition, offset)).await?)
    }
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
