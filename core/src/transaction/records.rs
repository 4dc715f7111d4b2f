//! The records of `__transaction_state`, in Kafka's format: a key is its type and the transactional id, a
//! value its version and its fields (KIP-98, KIP-890).

use std::collections::{BTreeMap, BTreeSet};

use super::{NO_PRODUCER, Status, Transaction};
use crate::{
    fields::{Fields, put_compact_count, put_compact_string, put_i16, put_string},
    record::varint,
    shard::LogRecord,
    types::{PartitionIndex, ProducerId, Timestamp},
};

const KEY: i16 = 0;
const VALUE_VERSION: i16 = 1;
/// The first version with compact lengths and tagged fields.
const VALUE_VERSION_FLEXIBLE: i16 = 1;
const PREVIOUS_PRODUCER: u64 = 0;
const NEXT_PRODUCER: u64 = 1;
const CLIENT_VERSION: u64 = 2;

/// The state of a transactional id. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The transactional id.
    pub id: String,
    /// The transaction's state.
    pub value: Option<Transaction>,
}

impl LogRecord for Record {
    fn remark(&self, tell: impl FnOnce(std::fmt::Arguments<'_>)) {
        if let Some(Transaction { producer, epoch, status, .. }) = &self.value {
            tell(format_args!(
                "state: coordinates {}: {status:?} for producer {} in epoch {epoch}",
                self.id, producer.0
            ));
        }
    }

    fn encode(&self) -> (Option<Vec<u8>>, Option<Vec<u8>>) {
        let mut key = Vec::new();
        put_i16(&mut key, KEY);
        put_string(&mut key, Some(&self.id));
        (Some(key), self.value.as_ref().map(encode))
    }

    fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Option<Record>, String> {
        let damaged = || "a record of __transaction_state is damaged".to_owned();
        let mut fields = Fields { rest: key.ok_or_else(damaged)?, is_flexible: false };
        if fields.i16().ok_or_else(damaged)? != KEY {
            return Ok(None);
        }
        let id = fields.string().ok_or_else(damaged)?;
        let value = value.map(|value| decode(value).ok_or_else(damaged)).transpose()?;
        Ok(Some(Record { id, value }))
    }
}

fn encode(transaction: &Transaction) -> Vec<u8> {
    let mut out = Vec::new();
    put_i16(&mut out, VALUE_VERSION);
    out.extend(transaction.producer.0.to_be_bytes());
    out.extend(transaction.epoch.to_be_bytes());
    out.extend(transaction.timeout_ms.to_be_bytes());
    out.push(transaction.status as u8);
    if transaction.partitions.is_empty() {
        varint::write_unsigned(&mut out, 0);
    } else {
        put_compact_count(&mut out, transaction.partitions.len());
        for (topic, partitions) in &transaction.partitions {
            put_compact_string(&mut out, Some(topic));
            put_compact_count(&mut out, partitions.len());
            partitions.iter().for_each(|partition| out.extend(partition.0.to_be_bytes()));
            out.push(0);
        }
    }
    out.extend(transaction.updated.0.to_be_bytes());
    out.extend(transaction.started.0.to_be_bytes());
    let producers = [(PREVIOUS_PRODUCER, transaction.previous), (NEXT_PRODUCER, transaction.next)];
    let producers = producers.iter().filter(|(_, producer)| *producer != NO_PRODUCER);
    varint::write_unsigned(&mut out, producers.clone().count() as u64 + 1);
    for (tag, producer) in producers {
        out.extend([*tag as u8, 8]);
        out.extend(producer.0.to_be_bytes());
    }
    out.extend([CLIENT_VERSION as u8, 2]);
    out.extend(transaction.version.to_be_bytes());
    out
}

fn decode(value: &[u8]) -> Option<Transaction> {
    let (_, mut fields) = Fields::of_value(value, VALUE_VERSION, VALUE_VERSION_FLEXIBLE)?;
    let (producer, epoch) = (ProducerId(fields.i64()?), fields.i16()?);
    let (timeout_ms, status) = (fields.i32()?, Status::of(fields.i8()?)?);
    let mut partitions = BTreeMap::new();
    // The array is null if there are no partitions.
    for _ in 0..fields.length(false)?.unwrap_or(0) {
        let topic = fields.string()?;
        let indexes: Option<BTreeSet<PartitionIndex>> =
            (0..fields.count()?).map(|_| fields.i32().map(PartitionIndex)).collect();
        fields.tags()?;
        partitions.insert(topic, indexes?);
    }
    let (updated, started) = (Timestamp(fields.i64()?), Timestamp(fields.i64()?));
    let (mut previous, mut next, mut version) = (NO_PRODUCER, NO_PRODUCER, 0);
    for (tag, bytes) in fields.tags()? {
        match tag {
            PREVIOUS_PRODUCER => previous = ProducerId(i64::from_be_bytes(bytes.try_into().ok()?)),
            NEXT_PRODUCER => next = ProducerId(i64::from_be_bytes(bytes.try_into().ok()?)),
            CLIENT_VERSION => version = i16::from_be_bytes(bytes.try_into().ok()?),
            _ => {}
        }
    }
    Some(Transaction {
        producer,
        previous,
        next,
        epoch,
        timeout_ms,
        status,
        partitions,
        updated,
        started,
        version,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read() {
        let ongoing = Transaction {
            producer: ProducerId(1_000),
            previous: NO_PRODUCER,
            next: ProducerId(1_001),
            epoch: 7,
            timeout_ms: 60_000,
            status: Status::PrepareCommit,
            partitions: [
                ("flights".to_owned(), [0, 3].map(PartitionIndex).into()),
                ("t".to_owned(), [1].map(PartitionIndex).into()),
            ]
            .into(),
            updated: Timestamp(1_700_000_000_100),
            started: Timestamp(1_700_000_000_000),
            version: 2,
        };
        let empty = Transaction { partitions: BTreeMap::new(), next: NO_PRODUCER, ..ongoing.clone() };
        for value in [Some(ongoing), Some(empty), None] {
            let record = Record { id: "orders".to_owned(), value };
            let (key, value) = record.encode();
            assert_eq!(Record::decode(key.as_deref(), value.as_deref()), Ok(Some(record)));
            for cut in 0..value.as_ref().map_or(0, Vec::len) {
                assert!(Record::decode(key.as_deref(), value.as_ref().map(|v| &v[..cut])).is_err(), "{cut}");
            }
        }
    }

    /// Kafka writes version 0 while brokers older than 4.0 may read the log.
    #[test]
    fn the_first_version_is_read_too() {
        let mut value = vec![0, 0];
        value.extend(1_000i64.to_be_bytes());
        value.extend([0, 3, 0, 0, 0xea, 0x60, 4]);
        value.extend((-1i32).to_be_bytes());
        value.extend(9i64.to_be_bytes());
        value.extend(8i64.to_be_bytes());
        let read = decode(&value).expect("it is whole");
        assert_eq!((read.producer, read.epoch, read.timeout_ms), (ProducerId(1_000), 3, 60_000));
        assert_eq!(
            (read.status, read.updated, read.started),
            (Status::CompleteCommit, Timestamp(9), Timestamp(8))
        );
        assert!(read.partitions.is_empty());
    }
}
