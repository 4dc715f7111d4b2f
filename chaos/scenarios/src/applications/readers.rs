//! A consumer that stores its positions with its results, and a table in memory.

use std::time::Duration;

use ottla_client::{
    ClientError,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord},
    position::LogPosition,
    table::{ReaderConfig, Replay, TopicReader},
};
use ottla_core::env::Env;

use super::process::{Process, number_of};

const PAUSE: Duration = Duration::from_millis(500);

fn row(record: &ConsumerRecord) -> ((i32, i64), u64) {
    ((record.partition, record.offset), number_of(record))
}

pub(super) async fn consume(
    Process { client, input: topic, outside, stopping }: Process,
) -> Result<(), String> {
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    while !stopping.is_cancelled() {
        let poll = async {
            let described = client.describe_topics(Some(&[topic])).await?;
            for index in
                described.topics.iter().flat_map(|topic| &topic.partitions).map(|found| found.partition_index)
            {
                if consumer.position(topic, index).is_none() {
                    consumer.assign_at(
                        topic,
                        index,
                        outside.lock().positions.get(&index).copied().unwrap_or(LogPosition::at(0)),
                    );
                }
            }
            consumer.poll().await
        };
        let polled: Result<_, ClientError> = poll.await;
        if !polled.as_ref().is_ok_and(|records| !records.is_empty()) {
            client.env().sleep(PAUSE).await;
        }
        let mut outside = outside.lock();
        for rewind in consumer.take_rewinds() {
            let lost_from = if rewind.is_recreated { 0 } else { rewind.to };
            outside
                .rows
                .retain(|((partition, offset), _)| *partition != rewind.partition || *offset < lost_from);
        }
        outside.rows.extend(polled.iter().flatten().map(row));
        outside
            .positions
            .extend((0..).map_while(|index| Some((index, consumer.log_position(topic, index)?))));
    }
    Ok(())
}

struct Rows(Vec<((i32, i64), u64)>);

impl Replay for Rows {
    fn restart(&mut self) {
        self.0.clear();
    }

    fn replay(&mut self, records: &[ConsumerRecord]) {
        self.0.extend(records.iter().map(row));
    }
}

pub(super) async fn follow_table(
    Process { client, input, outside, stopping }: Process,
) -> Result<(), String> {
    let mut config = ReaderConfig::default();
    config.accepts_recreation = true;
    let (mut reader, mut rows) = (TopicReader::new(client.clone(), input, config), Rows(Vec::new()));
    while !stopping.is_cancelled() {
        if reader.refresh(&mut rows).await.is_ok() {
            outside.lock().rows.clone_from(&rows.0);
        }
        client.env().sleep(PAUSE).await;
    }
    Ok(())
}
