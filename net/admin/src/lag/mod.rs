//! How far a consumer group is behind, and why.
//!
//! [`GroupLag::measure`] looks at the group once, and [`GroupLag::cause`] names what that look proves. Other causes, such as a
//! consumer that hangs, need a [`Watch`] that has followed the group's commits.

mod cause;
mod measure;
#[cfg(test)]
mod tests;
mod watch;

use ottla_client::{cluster_admin::Place, group_admin::GroupMember};

pub use self::{
    cause::{Cause, Level},
    measure::topics_of,
    watch::Watch,
};

/// Longer than two of the default intervals between commits.
const STALLED_AFTER_MS: i64 = 12_000;

/// What lies between a committed offset and the last stable offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Ahead {
    /// It has not been read.
    #[default]
    Unknown,
    /// Only transaction markers, aborted records and offsets that compaction has removed.
    Nothing,
    /// A record at this offset.
    Record(i64),
}

/// The ends of a partition for the two isolation levels.
#[derive(Clone, Copy, Debug)]
struct Ends {
    last_stable: i64,
    end: i64,
}

/// A partition that a group reads. An offset is `None` if it does not exist or is not known.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// The partition.
    pub place: Place,
    /// The group's committed offset.
    pub committed: Option<i64>,
    /// The high watermark.
    pub end: Option<i64>,
    /// The id of the member to which it is assigned.
    pub member_id: Option<String>,
    /// That member's [name](name_of).
    pub member: Option<String>,
    start: Option<i64>,
    last_stable: Option<i64>,
    ahead: Ahead,
    /// Whether the committed offset has changed within [`STALLED_AFTER_MS`].
    has_moved: bool,
    /// For how long it has been seen unchanged.
    unmoved_ms: i64,
    /// The ends at least [`STALLED_AFTER_MS`] ago, if it has not changed since.
    earlier: Option<Ends>,
}

/// An open transaction up to which a group has read.
#[derive(Clone, Debug, Default)]
pub struct OpenTransaction {
    /// Its transactional id, unless it hangs or the user may not describe it.
    pub id: Option<String>,
    place: Place,
    open_ms: Option<i64>,
}

/// A consumer group in all of its partitions.
#[derive(Clone, Debug, Default)]
pub struct GroupLag {
    /// The partitions that are assigned, and all of the topics in which the group has committed, in order.
    pub partitions: Vec<Progress>,
    /// The transaction at which the group has stopped, if any.
    pub transaction: Option<OpenTransaction>,
    state: String,
    members: usize,
}

/// A member's instance or client id, with its host.
pub fn name_of(member: &GroupMember) -> String {
    let name = member.instance.as_ref().unwrap_or(&member.client_id);
    format!("{name} at {}", member.client_host.trim_start_matches('/'))
}

impl Progress {
    /// The number of offsets from the committed one to the end.
    pub fn lag(&self) -> Option<i64> {
        Some(self.end?.saturating_sub(self.committed?).max(0))
    }

    fn name(&self) -> String {
        format!("{}-{}", self.place.0, self.place.1)
    }

    /// The offset from which the group goes on.
    fn position(&self) -> Option<i64> {
        Some(self.committed?.max(self.start.unwrap_or(0)))
    }

    /// The lag without the offsets that are deleted, or known to hold no record.
    fn remaining(&self) -> Option<i64> {
        let next = match self.ahead {
            Ahead::Record(offset) => offset,
            Ahead::Nothing => self.last_stable?,
            Ahead::Unknown => self.position()?,
        };
        Some(self.end?.saturating_sub(next).max(0))
    }

    /// The offsets of a partition without a commit. The group reads all of them or none, depending on its `auto.offset.reset`.
    fn uncommitted(&self) -> i64 {
        self.end.filter(|_| self.committed.is_none()).map_or(0, |end| (end - self.start.unwrap_or(0)).max(0))
    }

    /// The offsets between the position and the last stable offset. Negative if the group reads uncommitted records.
    fn stable_gap(&self) -> Option<i64> {
        Some(self.last_stable? - self.position()?)
    }

    /// Whether the group had a record to read when the partition had these ends.
    fn has_record_before(&self, ends: Ends) -> bool {
        let Some(position) = self.position() else { return false };
        let readable = if position > ends.last_stable { ends.end } else { ends.last_stable };
        match self.ahead {
            Ahead::Record(offset) => offset < readable,
            Ahead::Nothing => false,
            // A consumer that commits the offset after its last record stays before the marker of that record's transaction.
            Ahead::Unknown => readable - position > 1,
        }
    }

    fn is_behind(&self) -> bool {
        self.last_stable
            .zip(self.end)
            .is_some_and(|(last_stable, end)| self.has_record_before(Ends { last_stable, end }))
    }

    /// Whether a record has waited for [`STALLED_AFTER_MS`] without a commit.
    fn is_overdue(&self) -> bool {
        self.earlier.is_some_and(|ends| self.has_record_before(ends))
    }

    /// Whether the group has read everything before an open transaction, and nothing after its start.
    fn is_at_transaction(&self) -> bool {
        self.last_stable < self.end && self.stable_gap().is_some_and(|gap| gap >= 0) && !self.is_behind()
    }

    /// Whether that transaction has been seen open for [`STALLED_AFTER_MS`].
    fn is_blocked(&self) -> bool {
        self.is_at_transaction() && self.earlier.is_some_and(|ends| Some(ends.end) > self.last_stable)
    }
}

impl GroupLag {
    /// The lag in all partitions, if that of each is known.
    pub fn total(&self) -> Option<i64> {
        let is_known = self.partitions.iter().all(|p| p.end.is_some() && p.uncommitted() == 0);
        (is_known && !self.partitions.is_empty()).then(|| self.at_least())
    }

    /// The lag in the partitions in which it is known.
    pub fn at_least(&self) -> i64 {
        self.partitions.iter().filter_map(Progress::lag).fold(0, i64::saturating_add)
    }

    fn remaining(&self) -> i64 {
        self.partitions.iter().filter_map(Progress::remaining).fold(0, i64::saturating_add)
    }

    /// Whether a record has been found that the group has yet to read.
    fn has_record(&self) -> bool {
        self.partitions.iter().any(|p| matches!(p.ahead, Ahead::Record(_)))
    }
}
