//! The result of a read, from either tier.

use std::{io, ops::Range};

use bytes::{Bytes, BytesMut};
use ottla_core::{
    env::Env,
    log::late_arrivals::Arrival,
    log::{aborted::Aborted, lookup::Slice},
    record::{BatchView, batch::batches},
    types::Offset,
};

use crate::storage::partition::{Positions, Read, ReadMode};

/// What a consumer asks of one partition.
#[derive(Clone, Copy)]
pub(crate) struct ReadRequest {
    pub(crate) from: Offset,
    pub(crate) max_bytes: u64,
    /// The first batch may exceed `max_bytes` (KIP-74).
    pub(crate) at_least_one: bool,
    pub(crate) mode: ReadMode,
    /// This broker may serve although it does not lead.
    pub(crate) allows_follower: bool,
}

/// Batches in a local file, or in memory.
pub(crate) enum Records<E: Env> {
    Local(Slice<E::Disk>),
    Remote(Bytes),
}

/// The outcome of a read that has not failed.
pub(crate) struct TieredRead<E: Env> {
    pub(crate) positions: Positions,
    pub(crate) records: Option<Records<E>>,
    /// When late records among them had arrived at a leader.
    pub(crate) arrival: Option<Arrival>,
    pub(crate) aborted: Vec<Aborted>,
    /// There are no records because they are still being loaded from the object store.
    pub(crate) is_pending: bool,
}

impl<E: Env> TieredRead<E> {
    pub(super) fn empty(positions: Positions, is_pending: bool) -> Self {
        TieredRead { positions, records: None, arrival: None, aborted: Vec::new(), is_pending }
    }
}

impl<E: Env> From<Read<E>> for TieredRead<E> {
    fn from(Read { positions, slice, aborted }: Read<E>) -> Self {
        let arrival = slice.as_ref().and_then(|slice| slice.arrival);
        TieredRead { positions, records: slice.map(Records::Local), arrival, aborted, is_pending: false }
    }
}

impl<E: Env> Records<E> {
    /// The bytes that a consumer is sent.
    pub(crate) fn sent_len(&self) -> u64 {
        match self {
            Records::Local(slice) => slice.sent_len(),
            Records::Remote(bytes) => bytes.len() as u64,
        }
    }

    /// Whether the read has ended before the log does.
    pub(crate) fn has_more(&self) -> bool {
        match self {
            Records::Local(slice) => slice.has_more(),
            Records::Remote(_) => true,
        }
    }

    /// Returns a part, by the places that [`Records::visit_headers`] gives.
    pub(crate) fn part(&self, place: Range<u64>) -> Records<E> {
        match self {
            Records::Local(slice) => Records::Local(slice.bytes(place)),
            Records::Remote(bytes) => Records::Remote(bytes.slice(place.start as usize..place.end as usize)),
        }
    }

    pub(crate) fn len(&self) -> u64 {
        match self {
            Records::Local(slice) => slice.len,
            Records::Remote(bytes) => bytes.len() as u64,
        }
    }

    /// Appends the bytes to `buffer`.
    pub(crate) fn read_into(&self, buffer: &mut BytesMut) -> io::Result<()> {
        match self {
            Records::Local(slice) => return slice.read_into(buffer),
            Records::Remote(bytes) => buffer.extend_from_slice(bytes),
        }
        Ok(())
    }

    /// Visits the header of each whole batch, with its place.
    pub(crate) fn visit_headers(&self, visit: &mut dyn FnMut(Range<u64>, &BatchView<'_>)) -> io::Result<()> {
        match self {
            Records::Local(slice) => return slice.visit_headers(visit),
            Records::Remote(bytes) => {
                for (at, batch) in batches(bytes) {
                    visit(at as u64..(at + batch.size().unwrap_or(0)) as u64, &batch);
                }
            }
        }
        Ok(())
    }
}
