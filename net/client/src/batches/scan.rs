//! Reads one partition from any offset, for comparisons.

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use ottla_base::{env::Env, types::Uuid};

use super::{Event, Place, ReaderConfig, reader::BatchReader};
use crate::{Client, ClientError, TokioEnv};

/// How long a broker may respond without the records that it has, as it does while it loads them from an object store.
const LOADED_WITHIN: Duration = Duration::from_secs(60);
const LOAD_PAUSE: Duration = Duration::from_millis(20);

/// Some batches of a log.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Chunk {
    /// The log start offset and the high watermark.
    pub offsets: Range<i64>,
    /// Whole batches, of which the first may begin before the offset that was asked for. There are none at the end.
    pub records: Bytes,
}

impl Chunk {
    /// Creates a chunk.
    pub fn new(offsets: Range<i64>, records: Bytes) -> Chunk {
        Chunk { offsets, records }
    }
}

/// A log that can be read in steps.
pub trait Scan: Send {
    /// Reads from an offset, or from the start of the log if that is later.
    fn read(&mut self, from: i64) -> impl Future<Output = Result<Chunk, ClientError>> + Send;
}

/// Reads a partition of a cluster, with its aborted records and markers.
pub struct Scanner<E: Env = TokioEnv> {
    env: E,
    reader: BatchReader<E>,
    place: Place,
    topic_id: Uuid,
    is_assigned: bool,
}

impl<E: Env> Scanner<E> {
    /// Creates a scanner that reads about `max_bytes` at a time. Unless `topic_id` is zero, the topic must have that id.
    pub fn new(client: Client<E>, place: Place, topic_id: Uuid, max_bytes: i32) -> Scanner<E> {
        let config = ReaderConfig {
            uses_sessions: false,
            max_wait: Duration::ZERO,
            max_bytes,
            partition_max_bytes: max_bytes,
            ..Default::default()
        };
        let env = client.env().clone();
        Scanner { env, reader: BatchReader::new(client, config), place, topic_id, is_assigned: false }
    }
}

impl<E: Env> Scan for Scanner<E> {
    async fn read(&mut self, mut from: i64) -> Result<Chunk, ClientError> {
        match std::mem::take(&mut self.is_assigned) {
            true => self.reader.seek(&self.place, from),
            false => self.reader.assign(&self.place, from),
        }
        let deadline = self.env.now() + LOADED_WITHIN;
        let (topic_id, chunk) = loop {
            match self.reader.poll().await.pop().map(|(_, event)| event) {
                // Callers would take an empty chunk for the end of the log.
                Some(Event::Fetched(fetched))
                    if fetched.records.is_empty() && from < fetched.high_watermark =>
                {
                    if deadline <= self.env.now() {
                        return Err(ClientError::Timeout);
                    }
                    self.env.sleep(LOAD_PAUSE).await;
                    self.reader.seek(&self.place, from);
                }
                Some(Event::Fetched(fetched)) => {
                    break (
                        fetched.topic_id,
                        Chunk::new(fetched.start..fetched.high_watermark, fetched.records),
                    );
                }
                Some(Event::OutOfRange { start, .. }) if from < start => {
                    from = start;
                    self.reader.seek(&self.place, start);
                }
                Some(Event::OutOfRange { topic_id, start, end, .. }) => {
                    break (topic_id, Chunk::new(start..end, Bytes::new()));
                }
                Some(Event::Failed(e)) => return Err(e),
                None => {}
            }
        };
        self.is_assigned = true;
        if ![topic_id, Uuid::ZERO].contains(&self.topic_id) {
            return Err(ClientError::Misuse(format!(
                "the topic {} was deleted and created again",
                self.place.0
            )));
        }
        Ok(chunk)
    }
}
