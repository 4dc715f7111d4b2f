//! Checks what consumers have read: the order of offsets, gaps, and agreement with each other and with the
//! final log.

use std::collections::BTreeMap;

use crate::history::{Contents, name};
use crate::{Violation, history::TOPIC};

/// An observation of a reader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Observation {
    /// A record: partition, offset and value.
    Record(i32, i64, Vec<u8>),
    /// A partition and its high watermark, as reported to the reader.
    End(i32, i64),
}

/// The changes to the log that do not count as violations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Allowed {
    /// Records are deleted on purpose, so readers may skip to the new log start.
    pub removed: bool,
    /// Committed records may be lost in unclean elections. An offset may then hold a different record later,
    /// and the high watermark may decrease.
    pub lost: bool,
}

/// Checks the readers' observations against each other and against the final `contents`. Returns the first
/// violation of each kind for each reader.
pub fn check(readings: &[Vec<Observation>], contents: &Contents, allowed: Allowed) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut values: BTreeMap<(i32, i64), (usize, &[u8])> = BTreeMap::new();
    for (reader, saw) in readings.iter().enumerate() {
        found.extend(check_consecutive(reader, saw, allowed));
        if allowed.lost {
            continue;
        }
        found.extend(check_high_watermarks(reader, saw));
        let records = saw.iter().filter_map(|saw| match saw {
            Observation::Record(partition, offset, value) => Some(((*partition, *offset), &value[..])),
            Observation::End(..) => None,
        });
        let differs = records.clone().find_map(|(position, value)| {
            let (other, first) = *values.entry(position).or_insert((reader, value));
            (first != value).then(|| {
                let ((partition, offset), first, value) = (position, name(first), name(value));
                Violation::new(format!(
                    "INCONSISTENT: partition {partition} has {first} at offset {offset} for reader {other}, and {value} for reader {reader}"
                )).partition_of(TOPIC, partition).offset(offset)
            })
        });
        found.extend(differs);
        found.extend(
            records.into_iter().find_map(|(position, value)| {
                check_still_stored(reader, (position, value), contents, allowed)
            }),
        );
    }
    found
}

/// Checks that a record that was read is still present and unchanged at the end. Consumers read only
/// committed records, which must not be lost.
fn check_still_stored(
    reader: usize,
    ((partition, offset), value): ((i32, i64), &[u8]),
    contents: &Contents,
    allowed: Allowed,
) -> Option<Violation> {
    let stored = contents.get(&partition)?;
    // Records that were removed on purpose lie before the first one.
    let first = match stored.first() {
        Some((offset, _)) => *offset,
        None if allowed.removed => return None,
        None => 0,
    };
    let at = usize::try_from(offset.checked_sub(first).filter(|at| 0 <= *at)?).ok()?;
    match stored.get(at) {
        Some((_, found_value)) if found_value == value => None,
        Some((_, found_value)) => Some(Violation::new(format!(
            "INCONSISTENT: reader {reader} saw {} at offset {offset} of partition {partition}, and {} is there",
            name(value),
            name(found_value)
        )).partition_of(TOPIC, partition).offset(offset)),
        None => Some(Violation::new(format!(
            "READ AND LOST: reader {reader} saw {} at offset {offset} of partition {partition}, which ends at {}",
            name(value),
            first + stored.len() as i64
        )).partition_of(TOPIC, partition).offset(offset)),
    }
}

/// Checks that a reader's offsets are consecutive, so that it neither repeats nor skips a record.
fn check_consecutive(reader: usize, saw: &[Observation], allowed: Allowed) -> Option<Violation> {
    let mut last: BTreeMap<i32, i64> = BTreeMap::new();
    saw.iter().find_map(|saw| {
        let Observation::Record(partition, offset, _) = saw else { return None };
        let before = last.insert(*partition, *offset)?;
        if *offset <= before && !allowed.lost {
            Some(Violation::new(format!(
                "NONMONOTONIC: reader {reader} saw offset {offset} of partition {partition} after {before}"
            )).partition_of(TOPIC, partition).offset(offset))
        } else if before + 1 < *offset && !allowed.removed && !allowed.lost {
            Some(Violation::new(format!(
                "MISSED: reader {reader} saw offset {offset} of partition {partition} right after {before}"
            )).partition_of(TOPIC, partition).offset(offset))
        } else {
            None
        }
    })
}

/// Checks that a reported high watermark is never below an earlier one, or below a record that was already
/// read (KIP-207).
fn check_high_watermarks(reader: usize, saw: &[Observation]) -> Option<Violation> {
    let mut known: BTreeMap<i32, i64> = BTreeMap::new();
    saw.iter().find_map(|saw| {
        let (partition, end) = match saw {
            Observation::Record(partition, offset, _) => (*partition, offset + 1),
            Observation::End(partition, end) => (*partition, *end),
        };
        let before = known.get(&partition).copied().unwrap_or(0);
        known.insert(partition, end.max(before));
        let falls = matches!(saw, Observation::End(..)) && end < before;
        falls.then(|| {
            Violation::new(format!("END FELL: reader {reader} saw partition {partition} end at {end}, after it had seen the end at {before}")).partition_of(TOPIC, partition).offset(end)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROMISED: Allowed = Allowed { removed: false, lost: false };

    fn record(offset: i64, value: &str) -> Observation {
        Observation::Record(0, offset, value.as_bytes().to_vec())
    }

    fn names(readings: &[Vec<Observation>], stored: &[&str], allowed: Allowed) -> String {
        let stored =
            stored.iter().enumerate().map(|(at, v)| (at as i64 + 3, v.as_bytes().to_vec())).collect();
        let found = check(readings, &Contents::from([(0, stored)]), allowed);
        found.iter().filter_map(|text| text.split(':').next()).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn good_readings_pass_and_each_bad_one_is_named() {
        let good = vec![record(2, "removed since"), record(3, "a"), Observation::End(0, 5), record(4, "b")];
        assert_eq!(names(&[good.clone(), vec![record(4, "b")]], &["a", "b"], PROMISED), "");
        assert_eq!(names(std::slice::from_ref(&good), &["a"], PROMISED), "READ AND LOST");
        assert_eq!(names(std::slice::from_ref(&good), &[], PROMISED), "READ AND LOST");
        assert_eq!(names(std::slice::from_ref(&good), &["a", "c"], PROMISED), "INCONSISTENT");
        assert_eq!(names(&[good, vec![record(2, "other")]], &["a", "b"], PROMISED), "INCONSISTENT");
        assert_eq!(names(&[vec![record(3, "a"), record(3, "a")]], &["a"], PROMISED), "NONMONOTONIC");
        let skips = [vec![record(3, "a"), record(5, "c")]];
        assert_eq!(names(&skips, &["a", "b", "c"], PROMISED), "MISSED");
        assert_eq!(names(&skips, &["a", "b", "c"], Allowed { removed: true, ..PROMISED }), "");
        assert_eq!(
            names(&[vec![Observation::End(0, 4), Observation::End(0, 3)]], &["a"], PROMISED),
            "END FELL"
        );
        assert_eq!(names(&[vec![record(3, "a"), Observation::End(0, 3)]], &["a"], PROMISED), "END FELL");
        let falls = [vec![record(3, "a"), record(4, "b"), Observation::End(0, 4), record(3, "x")]];
        assert_eq!(names(&falls, &["x"], Allowed { lost: true, ..PROMISED }), "");
    }
}
