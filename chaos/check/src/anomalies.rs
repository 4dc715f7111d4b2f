//! Finds every record that is missing or misplaced in a partition, and every transaction that is stored in part.
//!
//! The results are indexes into the arguments. The caller decides which of them its configuration allows, and how to report the others.
//! A value `V` is anything that identifies a record. `stored` holds the offsets and values of a partition, in the order of the offsets.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
};

use ottla_base::collect::CollectTree;

use crate::history::Outcome;

/// An acknowledged record that is not where it was acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Missing {
    /// Its index among the sent records.
    pub record: usize,
    /// The offset at which it was acknowledged; negative if the client learned of none.
    pub offset: i64,
    /// The index of the stored record that has this offset instead.
    pub replacement: Option<usize>,
}

/// Finds the acknowledged records that are not stored at their offsets. A record without an offset may be anywhere.
///
/// A record that a consumer has read counts as acknowledged at that offset.
pub fn missing<V: Ord>(sent: impl IntoIterator<Item = (V, Outcome)>, stored: &[(i64, V)]) -> Vec<Missing> {
    let values = LazyCell::new(|| stored.iter().map(|(_, value)| value).collect_tree::<BTreeSet<&V>>());
    let mut found = Vec::new();
    for (record, (value, outcome)) in sent.into_iter().enumerate() {
        let Outcome::Acknowledged(offset) = outcome else { continue };
        let position = stored.binary_search_by_key(&offset, |(at, _)| *at).ok();
        let is_there = match position {
            Some(position) => stored[position].1 == value,
            None => offset < 0 && values.contains(&value),
        };
        if !is_there {
            found.push(Missing { record, offset, replacement: position });
        }
    }
    found
}

/// Why a stored record should not be where it is. `record` is its index among the sent records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Misplacement {
    /// The producer has not sent it.
    Fabricated,
    /// It was refused, or its transaction was aborted.
    Refused {
        /// The sent record.
        record: usize,
    },
    /// It is stored at a lower offset too.
    Repeated {
        /// The sent record.
        record: usize,
        /// The index of its first copy among the stored records.
        first: usize,
    },
    /// Its first copy comes after a record that was sent later.
    Reordered {
        /// The sent record.
        record: usize,
        /// The last sent record that is stored before it.
        later: usize,
    },
}

/// Compares the records that one producer has sent to a partition, in their order, with its stored records. Each result has the index
/// of a stored record. A refused record that is also repeated or reordered has two results.
pub fn misplaced<V: Ord>(sent: &[(V, Outcome)], stored: &[(i64, V)]) -> Vec<(usize, Misplacement)> {
    let records: BTreeMap<&V, usize> = sent.iter().map(|(value, _)| value).zip(0..).collect_tree();
    let mut first_copies: Vec<Option<usize>> = vec![None; sent.len()];
    let (mut latest, mut found) = (0, Vec::new());
    for (position, (_, value)) in stored.iter().enumerate() {
        let Some(&record) = records.get(value) else {
            found.push((position, Misplacement::Fabricated));
            continue;
        };
        if sent[record].1 == Outcome::Refused {
            found.push((position, Misplacement::Refused { record }));
        }
        let first = *first_copies[record].get_or_insert(position);
        if first < position {
            found.push((position, Misplacement::Repeated { record, first }));
        } else if record < latest {
            found.push((position, Misplacement::Reordered { record, later: latest }));
        }
        latest = latest.max(record);
    }
    found
}

/// Finds the transactions of which only a part is stored. Each of `records` has its transaction's number, and whether it is stored. Each
/// result has the number, the first record that is stored, and the first that is not.
pub fn torn<R>(records: impl IntoIterator<Item = (u64, R, bool)>) -> Vec<(u64, R, R)> {
    let mut transactions: BTreeMap<u64, (Option<R>, Option<R>)> = BTreeMap::new();
    for (transaction, record, is_stored) in records {
        let (stored, absent) = transactions.entry(transaction).or_default();
        let first = if is_stored { stored } else { absent };
        first.get_or_insert(record);
    }
    let both =
        transactions.into_iter().filter_map(|(number, (stored, absent))| Some((number, stored?, absent?)));
    both.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_missing_record_is_found_between_sparse_offsets() {
        let sent = [('a', 0), ('b', 2), ('c', 3), ('d', -1), ('e', -1)];
        let sent = sent.map(|(value, offset)| (value, Outcome::Acknowledged(offset)));
        let found = missing(sent, &[(0, 'a'), (3, 'd')]);
        let found: Vec<_> = found.iter().map(|missing| (missing.record, missing.replacement)).collect();
        assert_eq!(found, [(1, None), (2, Some(1)), (4, None)]);
    }

    #[test]
    fn every_misplaced_record_is_found() {
        let sent = [('a', Outcome::Unknown), ('b', Outcome::Acknowledged(0)), ('c', Outcome::Refused)];
        let expected = [
            (1, Misplacement::Reordered { record: 0, later: 1 }),
            (2, Misplacement::Repeated { record: 1, first: 0 }),
            (3, Misplacement::Refused { record: 2 }),
            (4, Misplacement::Fabricated),
        ];
        assert_eq!(misplaced(&sent, &[(0, 'b'), (1, 'a'), (2, 'b'), (5, 'c'), (6, 'x')]), expected);
    }
}
