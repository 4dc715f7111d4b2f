//! A member's acknowledgements for one partition, and the checks that they must pass.

use super::{range::State, window::Window};
use crate::{
    errors::ErrorCode,
    share::refusal::{Refusal, require},
    types::Offset,
};

/// What a member says about a record, with the protocol's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum AcknowledgeType {
    /// The offset has no record.
    Gap = 0,
    /// The record was processed.
    Accept = 1,
    /// The record is to be delivered again.
    Release = 2,
    /// The record cannot be processed.
    Reject = 3,
    /// The member needs more time (KIP-1222).
    Renew = 4,
}

impl AcknowledgeType {
    /// Returns the type with this number in the protocol.
    pub fn of(number: i8) -> Option<AcknowledgeType> {
        use AcknowledgeType::{Accept, Gap, Reject, Release, Renew};
        [Gap, Accept, Release, Reject, Renew].get(usize::try_from(number).ok()?).copied()
    }
}

/// Ottla's own acknowledge type for a record that no application has seen. It is available again, and its delivery does not count.
pub const HAND_BACK: i8 = 100;
/// Ottla's own acknowledge type for a record that is about to reach the application. Its delivery counts, and its lock starts again.
pub const CONFIRM: i8 = 101;
/// Ottla's own acknowledge type with which an operator gives a blocked record one more delivery. It applies to a whole batch.
pub const RETRY_BLOCKED: i8 = 102;
/// Ottla's own acknowledge type with which an operator gives a blocked record up. It applies to a whole batch.
pub const SKIP_BLOCKED: i8 = 103;
/// What a member that confirms redeliveries adds to its `ShareAcquireMode`.
pub const CONFIRMING_MODE: i8 = 100;

/// An acknowledgement batch, as the request has it.
#[derive(Clone, Copy, Debug)]
pub struct Acknowledgement<'a> {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// One [`AcknowledgeType`] for all offsets, or one for each.
    pub types: &'a [i8],
}

impl Acknowledgement<'_> {
    fn is_operators(&self) -> bool {
        matches!(self.types, [RETRY_BLOCKED | SKIP_BLOCKED])
    }

    /// Returns the runs of one type, each with its first offset and its end. The batch must have passed [`check_form`].
    pub(super) fn runs(&self) -> impl Iterator<Item = (Offset, Offset, i8)> {
        let mut next = self.first;
        self.types.chunk_by(|a, b| a == b).map(move |run| {
            let first = next;
            next = if self.types.len() == 1 { self.last + 1 } else { first + run.len() as i64 };
            (first, next, run[0])
        })
    }
}

/// Checks what does not depend on the records' states. Returns whether a lock is renewed.
pub(super) fn check_form(batches: &[Acknowledgement<'_>], is_renew_request: bool) -> Result<bool, Refusal> {
    let valid = |is_valid, message| require(is_valid, ErrorCode::InvalidRequest, message);
    let (mut next, mut renews) = (Offset(0), false);
    for batch @ &Acknowledgement { first, last, types } in batches {
        let is_ordered = next <= first && first <= last && last.0 < i64::MAX;
        valid(is_ordered, "Acknowledged ranges must ascend from 0 and must not overlap.")?;
        let is_complete = types.len() == 1 || types.len() as i64 == last - first + 1;
        valid(is_complete, "An acknowledged range needs one type, or one for each offset.")?;
        let are_known = types
            .iter()
            .all(|number| AcknowledgeType::of(*number).is_some() || [HAND_BACK, CONFIRM].contains(number));
        valid(are_known || batch.is_operators(), "An acknowledge type is unknown.")?;
        renews |= types.contains(&(AcknowledgeType::Renew as i8));
        next = last + 1;
    }
    valid(is_renew_request || !renews, "A request that renews locks must set IsRenewAck.")?;
    Ok(renews)
}

/// Checks that `member` holds each acknowledged record from the start offset on. For an operator, they must be blocked.
pub(super) fn check_holder(
    window: &Window,
    member: &str,
    batch: &Acknowledgement<'_>,
) -> Result<(), Refusal> {
    const NOT_HELD: &str =
        "The member does not hold the record: its lock has expired, or it was acknowledged.";
    if batch.last < window.start() {
        return Ok(());
    }
    let mut ranges = window.ranges_from(batch.first).take_while(|(first, _)| *first <= batch.last);
    if batch.is_operators() {
        let are_blocked = batch.last < window.end() && ranges.all(|(_, range)| range.state == State::Blocked);
        return require(are_blocked, ErrorCode::InvalidRecordState, "The record is not blocked.");
    }
    require(window.start() < window.end(), ErrorCode::InvalidRecordState, NOT_HELD)?;
    let message = "The acknowledged offsets go beyond the acquired records.";
    require(batch.last < window.end(), ErrorCode::InvalidRequest, message)?;
    let is_held = ranges.all(
        |(_, range)| matches!(&range.state, State::Acquired { member: holder, .. } if **holder == *member),
    );
    require(is_held, ErrorCode::InvalidRecordState, NOT_HELD)
}
