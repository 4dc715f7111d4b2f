//! Where reading starts and stops in a partition.

use std::{collections::VecDeque, ops::Range};

use ottla_cli_common::topics::offset_at;
use ottla_client::{
    Client, ClientError,
    cluster_admin::Place,
    consumer::{Consumer, ConsumerConfig, Position},
};
use ottla_input::time;
use ottla_net::env::TokioEnv;

use super::ConsumeArguments;

#[derive(Clone, Copy)]
pub(super) enum Start {
    At(Position),
    /// This many records before the end.
    Last(u32),
}

#[derive(Clone, Copy)]
pub(super) struct Bounds {
    pub(super) from: Start,
    pub(super) until: Position,
    is_committed: bool,
}

fn position(text: &str, now_ms: i64) -> Result<Position, String> {
    Ok(match (text, text.parse()) {
        ("beginning" | "earliest", _) => Position::Earliest,
        ("latest" | "end", _) => Position::Latest,
        (_, Ok(offset @ 0..)) => Position::Offset(offset),
        _ if text.starts_with(char::is_alphabetic) && text != "now" => {
            return Err("give beginning, latest, an offset, a date, or a time such as -1h".into());
        }
        _ => Position::Timestamp(time::parse_argument(text.strip_prefix('@').unwrap_or(text), now_ms)?),
    })
}

impl Bounds {
    pub(super) fn of(arguments: &ConsumeArguments, now_ms: i64) -> Result<Bounds, String> {
        let read = |flag, text: &str| position(text, now_ms).map_err(|why| format!("{flag} {text}: {why}"));
        let from = match arguments.from.strip_prefix('-').and_then(|count| count.parse().ok()) {
            Some(count) => Start::Last(count),
            None => Start::At(read("--from", &arguments.from)?),
        };
        let until = read("--until", arguments.until.as_deref().unwrap_or("end"))?;
        Ok(Bounds { from, until, is_committed: !arguments.read_uncommitted })
    }

    pub(super) fn starting_at(self, position: Position) -> Bounds {
        Bounds { from: Start::At(position), ..self }
    }

    pub(super) fn consumer(&self, client: &Client<TokioEnv>) -> Consumer {
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        if !self.is_committed {
            consumer.read_uncommitted();
        }
        consumer
    }

    /// Returns where to start in a partition, and the offset before which to stop.
    pub(super) async fn resolve(
        &self,
        client: &Client<TokioEnv>,
        place: &Place,
    ) -> Result<(Position, i64), ClientError> {
        let offset = |timestamp| offset_at(client, &place.0, place.1, timestamp);
        let latest = offset(-1).await?;
        let end = match self.until {
            Position::Earliest => 0,
            Position::Latest => latest,
            Position::Offset(offset) => offset.min(latest),
            Position::Timestamp(ms) => self.first_at(client, place, ms, latest).await?,
        };
        let from = match self.from {
            // Other partitions may be long enough.
            Start::At(Position::Offset(offset)) => Position::Offset(offset.min(latest)),
            Start::At(Position::Timestamp(ms)) => {
                Position::Offset(self.first_at(client, place, ms, latest).await?)
            }
            Start::At(position) => position,
            Start::Last(count) => {
                Position::Offset(self.last(client, place, offset(-2).await?..end, count as usize).await?)
            }
        };
        Ok((from, end))
    }

    /// Finds the first record at or after a time, or else `end`. A broker's own search also stops at transaction markers, which
    /// have the time of their commit.
    async fn first_at(
        &self,
        client: &Client<TokioEnv>,
        (topic, partition): &Place,
        ms: i64,
        end: i64,
    ) -> Result<i64, ClientError> {
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        consumer.read_uncommitted();
        consumer.assign(topic, *partition, Position::Timestamp(ms)).await?;
        while consumer.position(topic, *partition).is_some_and(|at| at < end) {
            if let Some(record) = consumer.poll().await?.iter().find(|record| ms <= record.timestamp) {
                return Ok(record.offset.min(end));
            }
        }
        Ok(end)
    }

    /// Finds the first of the last `count` records in `range`. Transaction markers and compaction leave offsets without a
    /// record, so this reads backwards in growing steps.
    async fn last(
        &self,
        client: &Client<TokioEnv>,
        (topic, partition): &Place,
        mut range: Range<i64>,
        mut count: usize,
    ) -> Result<i64, ClientError> {
        let mut step = count as i64;
        while 0 < count && count as i64 <= range.end - range.start {
            let (start, mut consumer, mut found) =
                (range.start.max(range.end - step), self.consumer(client), VecDeque::new());
            consumer.assign(topic, *partition, Position::Offset(start)).await?;
            while consumer.position(topic, *partition).is_some_and(|at| at < range.end)
                && !consumer.is_at_end()
            {
                found.extend(
                    consumer
                        .poll()
                        .await?
                        .iter()
                        .map(|record| record.offset)
                        .filter(|offset| *offset < range.end),
                );
                found.drain(..found.len().saturating_sub(count));
            }
            count -= found.len();
            (range.end, step) = (if count == 0 { found[0] } else { start }, step.saturating_mul(4));
        }
        Ok(if count == 0 { range.end } else { range.start })
    }
}
