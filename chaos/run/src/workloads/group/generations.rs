//! The generations, or epochs, of the members' group in the log of its coordinators.

use std::collections::BTreeMap;

use ottla_chaos_check::group::REMOVED;
use ottla_core::{
    collect::CollectTree,
    group::{records::Record, stored::Change},
    record::{BatchView, batch::records, retain::plain},
};

use super::GROUP;

pub use ottla_chaos_check::group::Generations;

/// What a record of `__consumer_offsets` says about the members' group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Written {
    Generation(i32),
    Tombstone,
    CommittedOffset,
}

/// The records of the members' group, by offset. They are all in one partition.
pub(crate) type GroupLog = BTreeMap<i64, Written>;

/// What a record of `__consumer_offsets` says about the members' group, if anything.
///
/// # Errors
/// The record cannot be read.
pub(crate) fn written(key: &[u8], value: Option<&[u8]>) -> Result<Option<Written>, String> {
    Ok(match Record::decode(key, value)? {
        Some(Record::Group(name, stored)) if name == GROUP => {
            Some(stored.map_or(Written::Tombstone, |stored| Written::Generation(stored.generation)))
        }
        Some(Record::Consumers(name, Change::Epoch(stored))) if name == GROUP => {
            Some(stored.map_or(Written::Tombstone, |(epoch, _)| Written::Generation(epoch)))
        }
        Some(Record::Offset(key, Some(_))) if key.group == GROUP => Some(Written::CommittedOffset),
        _ => None,
    })
}

/// The records of the members' group in a batch of `__consumer_offsets`.
///
/// # Panics
/// `bytes` is not a complete batch, or contains records that no coordinator writes.
pub(crate) fn written_in_batch(bytes: &[u8]) -> GroupLog {
    let view = BatchView::new(bytes).expect("the batch is complete");
    if view.is_control() {
        return GroupLog::new();
    }
    let plain = plain(&view).expect("the batch is not corrupt");
    let of_group = |record: ottla_core::record::batch::Record<'_>| {
        let written = written(record.key.unwrap_or_default(), record.value);
        let at = view.base_offset().0 + record.offset_delta;
        Some((at, written.expect("a coordinator wrote the record")?))
    };
    records(&plain).filter_map(of_group).collect_tree()
}

/// The generations in `log`, and the tombstones after which they may start again. A group with offsets must not be removed,
/// so a tombstone after the first commit excuses nothing.
pub(crate) fn generations(log: &GroupLog) -> Generations {
    let (mut generations, mut has_offsets) = (Generations::new(), false);
    for (at, written) in log {
        match written {
            Written::Generation(generation) => generations.extend([(*at, *generation)]),
            Written::Tombstone => generations.extend((!has_offsets).then_some((*at, REMOVED))),
            Written::CommittedOffset => has_offsets = true,
        }
    }
    generations
}

#[cfg(test)]
mod tests {
    use super::{Written::*, *};

    #[test]
    fn a_tombstone_is_a_removal_only_before_the_first_commit() {
        let log = [Generation(3), Tombstone, Generation(2), CommittedOffset, Tombstone, Generation(1)];
        let expected = Generations::from([(0, 3), (1, REMOVED), (2, 2), (5, 1)]);
        assert_eq!(generations(&(0..).zip(log).collect()), expected);
    }
}
