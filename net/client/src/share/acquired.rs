//! Finds the acquired records among the batches of a fetch response, and the acquired offsets that have none.

use std::collections::VecDeque;

use ottla_base::record::batch;
use ottla_net::{messages::generated::share_fetch::response::PartitionData, wire::Str};

use super::record::{Acknowledgement, GAP, Partition, Span};
use crate::{
    ClientError,
    consumer::{ConsumerRecord, record::read_batch},
};

/// What a member has acquired in one partition.
#[derive(Default)]
pub(super) struct Acquired {
    /// The records in order, each with its delivery count.
    pub(super) records: Vec<(ConsumerRecord, i16)>,
    /// The offsets that the consumer must acknowledge by itself.
    pub(super) missing: Vec<Span>,
    /// Why a batch could not be read.
    pub(super) failure: Option<ClientError>,
}

impl Acquired {
    pub(super) fn read(topic: &Str, partition: Partition, response: PartitionData) -> Acquired {
        let (mut acquired, mut ranges) = (Acquired::default(), response.acquired_records);
        ranges.sort_unstable_by_key(|range| range.first_offset);
        let Some(first) = ranges.first() else { return acquired };
        let bytes = response.records.unwrap_or_default();
        let mut read_to = first.first_offset;
        let mut records = VecDeque::new();
        // From this offset on, a missing record may be one that could not be read.
        let mut unreadable_from = i64::MAX;
        let mut end = 0;
        for (start, view) in batch::batches(&bytes) {
            end = start + view.size().expect("a whole batch has a size");
            match read_batch(topic, partition.1, &view, &bytes.slice(start..end), true, read_to, &mut records)
            {
                Ok(()) => read_to = read_to.max(view.last_offset().0 + 1),
                Err(e) => {
                    unreadable_from = unreadable_from.min(read_to);
                    acquired.failure = Some(e);
                }
            }
        }
        if end < bytes.len() {
            unreadable_from = unreadable_from.min(read_to);
        }
        // A gap is finished for good. What may be a record is released instead, so that it ends as a dead letter at worst.
        let missing = |first: i64, last: i64| {
            let code = if last < unreadable_from { GAP } else { Acknowledgement::Release.code() };
            (first <= last).then_some(Span { partition, first, last, code })
        };
        let mut records = records.into_iter().peekable();
        for range in ranges {
            let mut next = range.first_offset;
            while let Some(record) = records.next_if(|record| record.offset <= range.last_offset) {
                if next <= record.offset {
                    acquired.missing.extend(missing(next, record.offset - 1));
                    next = record.offset + 1;
                    acquired.records.push((record, range.delivery_count));
                }
            }
            acquired.missing.extend(missing(next, range.last_offset));
        }
        acquired
    }
}
