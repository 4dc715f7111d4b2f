//! Compares a range of two logs, batch by batch.

use std::{collections::BTreeMap, ops::Range};

use super::{Finding, tail::Fingerprint};
use crate::{
    record::{batch::batches, crc32c, retain::is_filler},
    types::Offset,
};

/// The result of [`compare`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Where the next comparison begins.
    pub next: Offset,
    /// How many records and transaction markers are equal.
    pub records: i64,
    /// How many records cannot be compared, because compaction has changed their batch on one side.
    pub uncompared: i64,
    /// The digests of the source's and the target's batches. Those of adjacent ranges add up, with wrapping.
    pub digests: [u64; 2],
    /// The first offset of the first batch that differs.
    pub differs_at: Option<Offset>,
}

/// Compares batches that were read from the start of `range` in the source and in the target, as far as both reach. Only in a
/// compacted topic may a batch be missing on one side.
pub fn compare(sides: [&[u8]; 2], range: Range<Offset>, is_compacted: bool) -> Comparison {
    let reach = |side: &[u8]| batches(side).last().map_or(range.end, |(_, batch)| batch.last_offset() + 1);
    let mut result =
        Comparison { next: range.end.min(reach(sides[0])).min(reach(sides[1])), ..Default::default() };
    let mut pairs: BTreeMap<Offset, [Option<Fingerprint>; 2]> = BTreeMap::new();
    for (side, bytes) in sides.into_iter().enumerate() {
        for (_, batch) in
            batches(bytes).filter(|(_, batch)| !is_filler(batch) && batch.base_offset() < result.next)
        {
            let mut print = Fingerprint::of(&batch);
            // The stored checksum says nothing about bytes that have changed since.
            if !batch.is_intact() {
                print.crc = crc32c(batch.payload());
            }
            pairs.entry(print.first).or_default()[side] = Some(print);
        }
    }
    let mut reached = Offset(-1);
    for (first, pair) in pairs {
        // Compaction keeps the offsets of a batch, so it never makes one begin inside another.
        let overlaps = first <= reached;
        reached = pair.iter().flatten().map(|print| print.last).fold(reached, Offset::max);
        let finding = match pair {
            _ if overlaps => Finding::Different,
            [Some(source), Some(target)] => source.compare(&target),
            _ if is_compacted => Finding::Unknown,
            _ => Finding::Different,
        };
        let count = pair
            .iter()
            .flatten()
            .map(|print| i64::from(print.records).min(print.last + 1 - range.start))
            .min()
            .unwrap_or(0);
        match finding {
            Finding::Same => result.records += count,
            Finding::Different => _ = result.differs_at.get_or_insert(first),
            Finding::Unknown => {
                result.uncompared += count;
                continue;
            }
        }
        for (digest, print) in result.digests.iter_mut().zip(pair) {
            let crc = print.map_or(0, |print| print.crc);
            *digest = digest
                .wrapping_add(twox_hash::XxHash3_64::oneshot_with_seed(first.0 as u64, &crc.to_be_bytes()));
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::tail::tests::{batch, compacted};

    #[test]
    fn only_compaction_excuses_a_missing_or_shortened_batch() {
        let (first, second, third) = (batch(0, 1, &["a", "b"]), batch(2, 1, &["c"]), batch(3, 1, &["d"]));
        let (whole, range) = ([&first[..], &second, &third].concat(), Offset(0)..Offset(4));
        let same = compare([&whole, &[batch(0, 7, &["a", "b"]), second].concat()], range.clone(), false);
        assert_eq!((same.next, same.records, same.differs_at), (Offset(3), 3, None));
        assert_eq!(same.digests[0], same.digests[1]);

        let changed = compare([&whole, &[first.clone(), batch(2, 1, &["x"])].concat()], range.clone(), true);
        assert_eq!(changed.differs_at, Some(Offset(2)));
        assert_ne!(changed.digests[0], changed.digests[1]);

        let shifted = batch(1, 1, &["x"]);
        assert_eq!(compare([&whole, &shifted], range.clone(), true).differs_at, Some(Offset(1)));

        let shortened = [compacted(&first), third].concat();
        assert_eq!(compare([&whole, &shortened], range.clone(), false).differs_at, Some(Offset(2)));
        let excused = compare([&whole, &shortened], range, true);
        assert_eq!((excused.records, excused.uncompared, excused.differs_at), (1, 2, None));
    }
}
