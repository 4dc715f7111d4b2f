//! The markers that end transactions in a partition (KIP-98): control batches of one record.
//!
//! ```text
//! key    version i16 = 0, type i16: 0 aborts, 1 commits
//! value  version i16 = 0, coordinator epoch i32
//! ```

use bytes::BytesMut;

use super::{
    BatchBuilder, BatchView, Codec,
    batch::{attributes, records},
};
use crate::types::{ProducerId, Timestamp};

/// The maximum size of a marker, not counting its batch header.
pub const MARKER_BYTES_MAX: usize = 32;

const ABORT: i16 = 0;
const COMMIT: i16 = 1;

/// The end of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marker {
    /// Whether the transaction was committed.
    pub is_committed: bool,
    /// The leader epoch of the coordinator that decided it.
    pub coordinator_epoch: i32,
}

impl Marker {
    /// Reads the marker of a batch. Returns `None` if the batch is not a marker.
    pub fn of(batch: &BatchView<'_>) -> Option<Marker> {
        if !batch.is_control() || batch.producer_id().is_none() {
            return None;
        }
        let record = records(batch.payload()).next()?;
        let (key, value) = (record.key?, record.value?);
        let kind = i16::from_be_bytes(*key.get(2..)?.first_chunk()?);
        let coordinator_epoch = i32::from_be_bytes(*value.get(2..)?.first_chunk()?);
        matches!(kind, ABORT | COMMIT).then_some(Marker { is_committed: kind == COMMIT, coordinator_epoch })
    }

    /// The batch that ends a producer's transaction, with its offset and leader epoch still to be set.
    pub fn batch(self, producer: ProducerId, epoch: i16, now: Timestamp) -> BytesMut {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.flags = attributes::TRANSACTIONAL | attributes::CONTROL;
        builder.producer = Some((producer, epoch));
        let kind = if self.is_committed { COMMIT } else { ABORT };
        let key = [0i16.to_be_bytes(), kind.to_be_bytes()].concat();
        let value = [&0i16.to_be_bytes()[..], &self.coordinator_epoch.to_be_bytes()].concat();
        builder.push(now.0, Some(&key), Some(&value), &[]);
        BytesMut::from(&builder.build()[..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::HEADER_BYTES;

    #[test]
    fn a_marker_round_trips() {
        for is_committed in [false, true] {
            let marker = Marker { is_committed, coordinator_epoch: 7 };
            let batch = marker.batch(ProducerId(1_000), 3, Timestamp(1_700_000_000_000));
            let view = BatchView::new(&batch).expect("it has a header");
            assert!(view.is_intact() && view.is_transactional() && view.is_control());
            assert_eq!((view.producer_id(), view.producer_epoch()), (Some(ProducerId(1_000)), 3));
            assert_eq!(Marker::of(&view), Some(marker));
            assert!(batch.len() <= HEADER_BYTES + MARKER_BYTES_MAX);
        }
        let mut plain = BatchBuilder::new(Codec::None);
        plain.push(1, None, None, &[]);
        assert_eq!(Marker::of(&BatchView::new(&plain.build()).expect("it has a header")), None);
    }
}
