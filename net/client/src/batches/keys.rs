//! Compares the tables that a consumer would build from a partition and from its copy.
//!
//! Each side compacts by itself, so their batches say little about each other. A reader that was too slow to see a tombstone
//! keeps the key for ever, and only such a comparison shows that.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hasher},
    ops::{Range, RangeInclusive},
};

use bytes::Bytes;
use ottla_base::{
    record::{
        BatchView,
        batch::{batches, records},
        marker::Marker,
        retain::plain,
    },
    types::ProducerId,
};

use super::scan::Scan;
use crate::ClientError;

/// The most keys in memory, which take about 90 MB. Both logs are read again for each further share of the keys.
const KEYS_MAX: usize = 1_000_000;
/// The most differences that one comparison returns.
const DIFFERENCES_MAX: usize = 100_000;
/// How often a reader may fail to gain on the end of a log.
const FUTILE_LAPS_MAX: u32 = 4;

/// The latest committed record of a key on one side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Latest {
    /// The record's offset.
    pub offset: i64,
    /// The offset of its transaction's marker, or its own.
    pub committed_at: i64,
    /// A checksum of the value, or `None` for a tombstone.
    pub value: Option<u32>,
}

/// What the two sides have of one key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyState {
    /// The source's record.
    pub source: Option<Latest>,
    /// The copy's record.
    pub copy: Option<Latest>,
}

/// The offsets that were read on each side.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Extent {
    /// The source's log start offset and high watermark.
    pub source: Range<i64>,
    /// The copy's.
    pub copy: Range<i64>,
    /// The copy's last stable offset.
    pub copy_stable: i64,
}

/// What a caller makes of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verdict {
    /// The copy is right.
    Equal,
    /// The key cannot be compared, for example because its latest record is yet to be copied.
    Skipped,
    /// The copy is wrong.
    Different,
}

/// Decides about a key.
pub type Rule<'a> = &'a (dyn Fn(&KeyState, &Extent) -> Verdict + Sync);

/// The result of [`compare_keys`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct KeyComparison {
    /// The offsets that were read last.
    pub extent: Extent,
    /// The number of keys that are equal.
    pub equal: i64,
    /// The number of keys that could not be compared.
    pub skipped: i64,
    /// Keys that differ.
    pub differences: Vec<(Bytes, KeyState)>,
    /// There were too many differences to return them all.
    pub has_more: bool,
}

/// Reads the copy, then the source, and has `rule` decide about each key. Records without a key are left out. With
/// `reads_aborted`, all records of the source count, as for a consumer with `read_uncommitted`.
///
/// Compaction goes on meanwhile, and can remove a tombstone between two reads. So a difference counts only if a second pass
/// finds it too.
///
/// # Errors
/// A side cannot be read, or has a corrupt batch.
pub async fn compare_keys(
    source: &mut impl Scan,
    copy: &mut impl Scan,
    reads_aborted: bool,
    rule: Rule<'_>,
) -> Result<KeyComparison, ClientError> {
    compare_in_shares(source, copy, reads_aborted, rule, KEYS_MAX).await
}

async fn compare_in_shares(
    source: &mut impl Scan,
    copy: &mut impl Scan,
    reads_aborted: bool,
    rule: Rule<'_>,
    keys_max: usize,
) -> Result<KeyComparison, ClientError> {
    let (mut result, mut suspects, mut next) = (KeyComparison::default(), BTreeMap::new(), Some(0));
    while let Some(first) = next {
        let mut table = Table::new(first..=u64::MAX, keys_max, None);
        result.extent = table.fill(source, copy, reads_aborted).await?;
        next = table.hashes.end().checked_add(1);
        for (hash, state) in &table.keys {
            match rule(state, &result.extent) {
                Verdict::Equal => result.equal += 1,
                Verdict::Skipped => result.skipped += 1,
                Verdict::Different if suspects.len() < DIFFERENCES_MAX => _ = suspects.insert(*hash, None),
                Verdict::Different => result.has_more = true,
            }
        }
    }
    if suspects.is_empty() {
        return Ok(result);
    }
    let mut table = Table::new(0..=u64::MAX, usize::MAX, Some(suspects));
    result.extent = table.fill(source, copy, reads_aborted).await?;
    for (hash, key) in table.only.into_iter().flatten() {
        let state = table.keys.get(&hash).copied().unwrap_or_default();
        match rule(&state, &result.extent) {
            Verdict::Equal => result.equal += 1,
            Verdict::Skipped => result.skipped += 1,
            Verdict::Different => result.differences.push((key.unwrap_or_default(), state)),
        }
    }
    Ok(result)
}

fn hash(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish()
}

type Side = fn(&mut KeyState) -> &mut Option<Latest>;

/// The keys of one pass, by their hashes.
struct Table {
    /// The share of the keys. It shrinks when there are too many.
    hashes: RangeInclusive<u64>,
    keys_max: usize,
    /// If given, only these keys are read, and their bytes are kept.
    only: Option<BTreeMap<u64, Option<Bytes>>>,
    keys: BTreeMap<u64, KeyState>,
    /// The records of the transactions that are open in the log that is being read.
    open: BTreeMap<ProducerId, (i64, Vec<(u64, Latest)>)>,
}

impl Table {
    fn new(
        hashes: RangeInclusive<u64>,
        keys_max: usize,
        only: Option<BTreeMap<u64, Option<Bytes>>>,
    ) -> Table {
        Table { hashes, keys_max, only, keys: BTreeMap::new(), open: BTreeMap::new() }
    }

    async fn fill(
        &mut self,
        source: &mut impl Scan,
        copy: &mut impl Scan,
        reads_aborted: bool,
    ) -> Result<Extent, ClientError> {
        let copy = self.read(copy, |state| &mut state.copy, false).await?;
        let copy_stable = self.open.values().map(|(first, _)| *first).fold(copy.end, i64::min);
        self.open.clear();
        Ok(Extent {
            source: self.read(source, |state| &mut state.source, reads_aborted).await?,
            copy,
            copy_stable,
        })
    }

    /// Reads up to the end as it is by then, because a later record may have replaced one that was not read yet.
    async fn read(
        &mut self,
        log: &mut impl Scan,
        side: Side,
        reads_aborted: bool,
    ) -> Result<Range<i64>, ClientError> {
        // A lap ends at the offset where the log ended when it began.
        let (mut next, mut lap, mut futile_laps) = (0, 0..0, 0);
        loop {
            let (from, chunk) = (next, log.read(next).await?);
            for (_, batch) in batches(&chunk.records) {
                self.add(&batch, from.max(chunk.offsets.start), side, reads_aborted)?;
                next = next.max(batch.last_offset().0 + 1);
            }
            if next == from || chunk.offsets.end <= next {
                return Ok(chunk.offsets);
            }
            if lap.end <= next {
                futile_laps += u32::from(lap.end - lap.start <= chunk.offsets.end - next);
                lap = next..chunk.offsets.end;
            }
            if FUTILE_LAPS_MAX < futile_laps {
                return Err(ClientError::Misuse(
                    "the partition is written faster than it can be read".into(),
                ));
            }
        }
    }

    fn add(
        &mut self,
        batch: &BatchView<'_>,
        from: i64,
        side: Side,
        reads_aborted: bool,
    ) -> Result<(), ClientError> {
        let base = batch.base_offset().0;
        let corrupt = || ClientError::Misuse(format!("the batch at offset {base} is corrupt"));
        let producer = batch.producer_id().filter(|_| batch.is_transactional() && !reads_aborted);
        if !batch.is_intact() {
            return Err(corrupt());
        }
        if batch.is_control() || batch.record_count() == 0 {
            let ended = producer
                .zip(Marker::of(batch))
                .and_then(|(id, marker)| Some((self.open.remove(&id)?, marker)));
            if let Some(((_, written), Marker { is_committed: true, .. })) = ended {
                written
                    .into_iter()
                    .for_each(|(key, latest)| self.set(key, Latest { committed_at: base, ..latest }, side));
            }
            return Ok(());
        }
        if let Some(producer) = producer {
            self.open.entry(producer).or_insert((base, Vec::new()));
        }
        let payload = plain(batch).map_err(|_| corrupt())?;
        for record in records(&payload) {
            let offset = base + record.offset_delta;
            let Some(key) = record.key.filter(|_| from <= offset).and_then(|key| self.select(key)) else {
                continue;
            };
            let latest =
                Latest { offset, committed_at: offset, value: record.value.map(|value| hash(value) as u32) };
            match producer.and_then(|producer| self.open.get_mut(&producer)) {
                Some((_, written)) => written.push((key, latest)),
                None => self.set(key, latest, side),
            }
        }
        Ok(())
    }

    /// The hash of a key that belongs to this pass.
    fn select(&mut self, key: &[u8]) -> Option<u64> {
        let hash = hash(key);
        if let Some(only) = &mut self.only {
            only.get_mut(&hash)?.get_or_insert_with(|| Bytes::copy_from_slice(key));
        }
        self.hashes.contains(&hash).then_some(hash)
    }

    fn set(&mut self, key: u64, latest: Latest, side: Side) {
        if !self.hashes.contains(&key) {
            return;
        }
        let known = side(self.keys.entry(key).or_default());
        if known.is_none_or(|known| known.offset < latest.offset) {
            *known = Some(latest);
        }
        if self.keys_max < self.keys.len()
            && let Some((last, _)) = self.keys.pop_last()
        {
            self.hashes = *self.hashes.start()..=last - 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use ottla_base::{
        env::ready,
        record::{BatchBuilder, Codec, batch::attributes},
        types::{Offset, Timestamp},
    };
    use proptest::prelude::*;

    use super::*;
    use crate::batches::Chunk;

    /// A key, its value, and how its transaction ends: 0 if there is none, 1 by a commit, 2 by an abort, 3 never.
    type Write = (u8, Option<u8>, u8);

    struct Batches(Vec<Bytes>);

    impl Scan for Batches {
        async fn read(&mut self, from: i64) -> Result<Chunk, ClientError> {
            Ok(Chunk::new(0..self.0.len() as i64, self.0.get(from as usize).cloned().unwrap_or_default()))
        }
    }

    /// All markers come last, so that transactions overlap.
    fn log(writes: &[Write]) -> Batches {
        let mut log = Vec::new();
        for (at, (key, value, ending)) in (0..).zip(writes) {
            let mut builder = BatchBuilder::new(Codec::None);
            builder.base_offset = Offset(at);
            if 0 < *ending {
                (builder.flags, builder.producer) = (attributes::TRANSACTIONAL, Some((ProducerId(at), 0)));
            }
            builder.push(1, Some(&[*key]), value.as_ref().map(std::slice::from_ref), &[]);
            log.push(builder.build());
        }
        for (at, (.., ending)) in (0..).zip(writes).filter(|(_, write)| (1..=2).contains(&write.2)) {
            let marker = Marker { is_committed: *ending == 1, coordinator_epoch: 0 };
            let mut batch = marker.batch(ProducerId(at), 0, Timestamp(1));
            batch[..8].copy_from_slice(&(log.len() as i64).to_be_bytes());
            log.push(batch.freeze());
        }
        Batches(log)
    }

    fn value(writes: &[Write], key: u8) -> Option<u8> {
        writes.iter().rfind(|write| write.0 == key && write.2 <= 1).and_then(|write| write.1)
    }

    proptest! {
        #[test]
        fn the_differences_are_those_of_two_consumers_however_few_keys_fit(
            sides in prop::array::uniform2(prop::collection::vec((0..12u8, prop::option::of(0..2u8), 0..4u8), 0..30)),
            keys_max in 1..20usize,
        ) {
            let rule = |state: &KeyState, _: &Extent| match [state.source, state.copy].map(|latest| latest?.value) {
                [source, copy] if source == copy => Verdict::Equal,
                _ => Verdict::Different,
            };
            let (mut source, mut copy) = (log(&sides[0]), log(&sides[1]));
            let compared = ready(&mut pin!(compare_in_shares(&mut source, &mut copy, false, &rule, keys_max)));
            let mut found: Vec<u8> = compared.unwrap().unwrap().differences.iter().map(|(key, _)| key[0]).collect();
            found.sort_unstable();
            prop_assert_eq!(found, Vec::from_iter((0..12).filter(|key| value(&sides[0], *key) != value(&sides[1], *key))));
        }
    }
}
