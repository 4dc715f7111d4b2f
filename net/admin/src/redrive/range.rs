//! Reads a range of one partition.

use std::time::Duration;

use ottla_client::{
    Client, Env,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
};

/// Why a redrive has stopped.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

pub(super) const LEADER_WITHIN: Duration = Duration::from_secs(30);

/// Longer than the timeout of a redrive's transaction, which holds up a reader of committed records.
const PROGRESS_WITHIN: Duration = Duration::from_secs(90);

pub(super) async fn offset_at<E: Env>(
    client: &Client<E>,
    topic: &str,
    partition: i32,
    timestamp: i64,
) -> Result<i64, Failure> {
    Ok(client.retry_for(LEADER_WITHIN, || client.list_offset(topic, partition, timestamp)).await?)
}

pub(super) struct RangeReader<E: Env> {
    client: Client<E>,
    consumer: Consumer<E>,
    topic: String,
    partition: i32,
    end: i64,
}

impl<E: Env> RangeReader<E> {
    /// Reads from `from` to the offset before `end`, which must not be beyond the end of the partition.
    pub(super) async fn open(
        client: &Client<E>,
        (topic, partition): (&str, i32),
        from: Position,
        end: i64,
    ) -> Result<Self, Failure> {
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        consumer.read_uncommitted();
        consumer.assign(topic, partition, from).await?;
        Ok(RangeReader { client: client.clone(), consumer, topic: topic.to_owned(), partition, end })
    }

    pub(super) fn read_committed(&mut self) {
        self.consumer.read_committed();
    }

    /// Returns the next records, or `None` at the end of the range.
    pub(super) async fn read(&mut self) -> Result<Option<Vec<ConsumerRecord>>, Failure> {
        let deadline = self.client.env().now() + PROGRESS_WITHIN;
        while self.consumer.position(&self.topic, self.partition).is_some_and(|at| at < self.end) {
            if deadline <= self.client.env().now() {
                let (topic, partition, end) = (&self.topic, self.partition, self.end);
                return Err(format!(
                    "{topic}-{partition} cannot be read up to offset {end}: see `ottla txn list`"
                )
                .into());
            }
            let mut records = self.consumer.poll().await?;
            records.retain(|record| record.offset < self.end);
            if !records.is_empty() {
                return Ok(Some(records));
            }
        }
        Ok(None)
    }
}
