//! What has become of a share partition's finished offsets.

/// Counts of offsets since the state was created. They are stored with the changes that they count, and never fall.
/// [`StoredState::skipped`](super::StoredState::skipped) has the offsets that were deleted from the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Totals {
    /// Accepted by a member.
    pub accepted: i64,
    /// Their dead letters are stored.
    pub dead_lettered: i64,
    /// Rejected in a group without dead letters.
    pub rejected: i64,
    /// Dropped at the delivery limit in such a group.
    pub exhausted: i64,
    /// Removed by compaction.
    pub compacted: i64,
    /// Dropped while they waited for their dead letters.
    pub letters_dropped: i64,
    /// Transaction markers, and aborted records that the group does not read.
    pub without_job: i64,
    /// How many of the [lost](Totals::lost) offsets the cluster's health has recorded.
    pub reported: i64,
}

impl Totals {
    /// The offsets that were dropped although no member asked for that, including `skipped` ones.
    pub fn lost(&self, skipped: i64) -> i64 {
        [self.exhausted, self.compacted, self.letters_dropped].into_iter().fold(skipped, i64::saturating_add)
    }

    /// The counts in their stored order, without the zeros at the end.
    pub fn values(&self) -> impl Iterator<Item = i64> + use<> {
        let values = { *self }.fields().map(|value| *value);
        values.into_iter().take(values.iter().rposition(|value| *value != 0).map_or(0, |last| last + 1))
    }

    /// Raises each count to that in `values`, which have the stored order.
    #[must_use]
    pub fn raised_to(mut self, values: impl IntoIterator<Item = i64>) -> Totals {
        self.fields().into_iter().zip(values).for_each(|(own, value)| *own = value.max(*own));
        self
    }

    fn fields(&mut self) -> [&mut i64; 8] {
        let Totals {
            accepted,
            dead_lettered,
            rejected,
            exhausted,
            compacted,
            letters_dropped,
            without_job,
            reported,
        } = self;
        [accepted, without_job, dead_lettered, rejected, exhausted, compacted, letters_dropped, reported]
    }
}
