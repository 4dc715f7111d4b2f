//! Reads the committed records of an internal topic.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{
    env::{Env, until},
    record::{batch::records, retain::plain},
};
use ottla_client::{
    Client, ClientError, ErrorCode, Str,
    batches::{BatchReader, Event, Place, ReaderConfig},
    offsets::LATEST,
};

/// An open transaction of another writer can hold a reader up until it times out, but the caller should say so before.
const STALL_MAX: Duration = Duration::from_secs(10);

pub(crate) struct TopicReader<E: Env> {
    client: Client<E>,
    topic: Str,
    /// The next offset of each partition that has been read.
    pub(crate) next: BTreeMap<Place, i64>,
}

impl<E: Env> TopicReader<E> {
    pub(crate) fn new(client: &Client<E>, topic: &str) -> TopicReader<E> {
        TopicReader { client: client.clone(), topic: topic.into(), next: BTreeMap::new() }
    }

    pub(crate) async fn places(&self) -> Result<Vec<Place>, ClientError> {
        Ok((0..self.client.partitions(&self.topic).await?).map(|index| (self.topic.clone(), index)).collect())
    }

    pub(crate) async fn ends(&self) -> Result<BTreeMap<Place, i64>, ClientError> {
        self.client.list_offsets(&self.places().await?, LATEST).await
    }

    /// Gives `apply` the key and value of each record that has not been read yet, up to these offsets at least.
    pub(crate) async fn read_to(
        &mut self,
        mut ends: BTreeMap<Place, i64>,
        mut apply: impl FnMut(&[u8], Option<&[u8]>),
    ) -> Result<(), ClientError> {
        let (env, mut config) = (self.client.env(), ReaderConfig::default());
        (config.read_committed, config.uses_sessions, config.max_bytes) = (true, false, 1 << 20);
        let mut reader = BatchReader::new(self.client.clone(), config);
        ends.retain(|place, end| *self.next.entry(place.clone()).or_default() != *end);
        ends.keys().for_each(|place| reader.assign(place, self.next[place]));
        let mut deadline = env.now() + STALL_MAX;
        while !ends.is_empty() {
            let Some(events) =
                until(env.sleep_until(deadline), reader.poll()).await.filter(|_| env.now() < deadline)
            else {
                let why = format!(
                    "{} cannot be read to its end: a transaction is open there, or it has no leader",
                    self.topic
                );
                return Err(ClientError::Broker(ErrorCode::RequestTimedOut, why));
            };
            for (place, event) in events {
                let from = self.next[&place];
                let next = match event {
                    Event::Failed(e) => return Err(e),
                    // A topic that ends earlier now was replaced.
                    Event::OutOfRange { start, .. } => start,
                    Event::Fetched(fetched) => {
                        for (batch, _) in fetched.visible() {
                            let bytes = plain(&batch)
                                .ok()
                                .filter(|_| batch.is_intact())
                                .ok_or(ClientError::Decode)?;
                            records(&bytes)
                                .filter(|record| from <= batch.base_offset().0 + record.offset_delta)
                                .for_each(|record| apply(record.key.unwrap_or_default(), record.value));
                        }
                        fetched.next_offset()
                    }
                };
                if next != from {
                    deadline = env.now() + STALL_MAX;
                }
                reader.seek(&place, next);
                if ends.get(&place).is_some_and(|end| *end <= next) {
                    reader.unassign(&place);
                    ends.remove(&place);
                }
                self.next.insert(place, next);
            }
        }
        Ok(())
    }
}
