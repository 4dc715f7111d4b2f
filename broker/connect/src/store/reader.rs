//! Follows a compacted topic with several partitions. It reads only when it is asked to.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{env::Env, types::Mono};
use ottla_client::{
    Client,
    consumer::{Consumer, ConsumerConfig, Position},
    offsets::LATEST,
    table::View,
};

use crate::{Error, Result};

/// Another task's open transaction holds a reader up until that task has moved to another worker.
const STALL_MAX: Duration = Duration::from_secs(30);
/// After a longer pause the topic is read again, because compaction may have removed a tombstone.
const PAUSE_MAX: Duration = Duration::from_secs(600);

pub(super) struct Reader<V, E: Env> {
    client: Client<E>,
    topic: String,
    consumer: Consumer<E>,
    read_at: Mono,
    pub(super) view: V,
}

impl<V: View, E: Env> Reader<V, E> {
    pub(super) fn new(client: &Client<E>, topic: &str) -> Reader<V, E> {
        let fetch =
            ConsumerConfig { max_wait: Duration::from_millis(50), max_bytes: 4 << 20, ..Default::default() };
        let mut consumer = Consumer::new(client.clone(), fetch);
        consumer.read_committed();
        Reader {
            client: client.clone(),
            topic: topic.into(),
            consumer,
            read_at: client.env().now(),
            view: V::default(),
        }
    }

    /// Reads all that the leaders know to be committed.
    pub(super) async fn refresh(&mut self) -> Result<()> {
        let places: Vec<_> = (0..self.client.partitions(&self.topic).await?)
            .map(|index| (self.topic.as_str().into(), index))
            .collect();
        let ends = self.client.list_offsets(&places, LATEST).await?;
        self.read_to(ends.into_iter().map(|((_, index), end)| (index, end)).collect()).await
    }

    /// Reads each partition up to an offset.
    pub(super) async fn read_to(&mut self, ends: BTreeMap<i32, i64>) -> Result<()> {
        let env = self.client.env().clone();
        if PAUSE_MAX < env.now().since(self.read_at) {
            *self = Reader::new(&self.client, &self.topic);
        }
        for index in ends.keys() {
            if self.consumer.position(&self.topic, *index).is_none() {
                self.consumer.assign(&self.topic, *index, Position::Earliest).await?;
            }
        }
        let (mut least, mut deadline) = (i64::MAX, Mono::NEVER);
        loop {
            let behind = |(index, end): (&i32, &i64)| {
                (end - self.consumer.position(&self.topic, *index).unwrap_or(0)).max(0)
            };
            match ends.iter().map(behind).sum() {
                0 => break,
                missing if missing < least => (least, deadline) = (missing, env.now() + STALL_MAX),
                _ if env.now() < deadline => {}
                _ => {
                    return Err(Error::task(format_args!(
                        "{} cannot be read to its end: look for an open transaction with `ottla txn list`",
                        self.topic
                    )));
                }
            }
            self.consumer.poll().await?.iter().for_each(|record| self.view.apply(record));
        }
        self.read_at = env.now();
        Ok(())
    }
}
