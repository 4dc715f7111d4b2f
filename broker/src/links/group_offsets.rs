//! Decides which offset a group gets for a linked partition.

use ottla_client::link::SourceEpochs;
use ottla_core::{controller::links::LinkedTopic, group::records::CommittedOffset, types::PartitionIndex};

/// The offset to which a group must go back, if it has read records that a resync has deleted since. It would skip those that
/// replace them.
pub(super) fn truncated_at(entry: &LinkedTopic, index: PartitionIndex, own: &CommittedOffset) -> Option<i64> {
    let divergence = entry.divergence(index)?;
    let is_earlier = match own.leader_epoch {
        ..0 => own.committed <= divergence.at,
        epoch => epoch < divergence.epoch.0,
    };
    (is_earlier && divergence.offset.0 < own.offset).then_some(divergence.offset.0)
}

/// The offset from which a group of the source has read records that the source has lost since. Only there does the leader epoch
/// of its offset show that, because the copy has other epochs.
pub(super) fn lost_from(entry: &LinkedTopic, index: PartitionIndex, offset: i64, epoch: i32) -> Option<i64> {
    SourceEpochs::parse(entry.source_epochs(index)).end_of(epoch).filter(|end| *end < offset)
}

/// Whether the source's offset replaces a higher one. A group that has moved here keeps its progress, so that concerns only what
/// was committed before the topic followed, what a resync has made invalid, and the link's own commits.
///
/// `copied` is the offset that the link gave the group last. After a restart, its commits are known by having no leader epoch.
pub(super) fn may_lower(
    entry: &LinkedTopic,
    index: PartitionIndex,
    own: &CommittedOffset,
    copied: Option<i64>,
) -> bool {
    copied.map_or(own.leader_epoch < 0, |copied| copied == own.offset)
        || own.committed < entry.following_since()
        || truncated_at(entry, index, own).is_some()
}
