//! The bucket's formats, against plain lists.

use std::{collections::BTreeSet, sync::Arc};

use ottla_core::{
    config::BrokerConfig,
    log::{
        aborted::Aborted,
        leader_epochs::LeaderEpochs,
        retention::Reason,
        retention_clock::{Expiry, RetentionClock},
    },
    record::{BatchBuilder, Codec},
    remote::{
        Block, Entry, Fence, IndexBuilder, LocalBytes, Lookup, Manifest, ObjectId, Page, Pages, ReplicaLog,
        Segment, SegmentIndex,
        envelope::Damage,
        keys::{self, DataKind},
    },
    types::{LeaderEpoch, Mono, Offset, PartitionId, PartitionIndex, ProducerId, Timestamp, Uuid},
};
use proptest::{prelude::*, test_runner::Config};

const PARTITION: PartitionId = PartitionId { topic: Uuid([7; 16]), index: PartitionIndex(3) };
const FENCE: Fence = Fence { generation: 1, epoch: LeaderEpoch(9) };
const TODAY: i64 = 1_780_000_000_000;
const BACKUP_RETENTION_MS: i64 = 10;

fn config() -> Config {
    Config { cases: 128, failure_persistence: None, ..Config::default() }
}

fn batch(start: i64, records: i64, epoch: i32, timestamp: i64) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    (builder.base_offset, builder.leader_epoch) = (Offset(start), LeaderEpoch(epoch));
    for _ in 0..records {
        builder.push(timestamp, None, Some(b"a value"), &[]);
    }
    builder.build().to_vec()
}

fn index_of(bytes: &[u8], block_bytes: usize, aborted: Vec<Aborted>) -> SegmentIndex {
    let mut builder = IndexBuilder::new(block_bytes);
    builder.push(bytes).unwrap();
    builder.finish(aborted, Vec::new()).unwrap()
}

/// A manifest, its pages, and the same as a list.
struct Model {
    manifest: Manifest,
    stored: Pages,
    entries: Vec<Entry>,
    /// The keys that have been written and not purged.
    keys: BTreeSet<String>,
    /// When each log start was set.
    rises: Vec<(Offset, i64)>,
    now: i64,
    ids: u64,
}

impl Model {
    fn new() -> Model {
        let manifest = Manifest::new(PARTITION, "orders", FENCE, Offset(0));
        let (stored, keys) = (Pages::new(), BTreeSet::new());
        Model { manifest, stored, entries: Vec::new(), keys, rises: Vec::new(), now: TODAY, ids: 0 }
    }

    /// Gives a lookup only the pages that it asks for.
    fn resolve<T>(&self, lookup: impl Fn(&Pages) -> Lookup<T>) -> T {
        let mut pages = Pages::new();
        loop {
            match lookup(&pages) {
                Ok(found) => return found,
                Err(page) => assert!(pages.insert(page.id, self.stored[&page.id].clone()).is_none()),
            }
        }
    }

    fn next_id(&mut self) -> ObjectId {
        self.ids += 1;
        ObjectId { fence: FENCE, random: self.ids }
    }

    fn append(&mut self, records: i64, epoch: i32, timestamp: i64, aborts_back: Option<i64>) {
        let (start, id) = (self.manifest.end(), self.next_id());
        let aborted = aborts_back.map(|back| Aborted {
            producer: ProducerId(1),
            first: Offset((start.0 - back).max(0)),
            last: start,
            last_stable: start,
        });
        let index = index_of(&batch(start.0, records, epoch, timestamp), 100, aborted.into_iter().collect());
        let (segment, object) = Segment::new(id, id, &index, Timestamp(self.now), false);
        assert_eq!(SegmentIndex::decode(segment.entry(), &object), Ok(index));
        self.manifest = self.manifest.with_segment(&segment).unwrap();
        assert_eq!(self.manifest.with_segment(&segment), None);
        self.entries.push(*segment.entry());
        self.keys.extend([DataKind::Log, DataKind::Index].map(|kind| keys::data(PARTITION, kind, id)));
        let id = self.next_id();
        if let Some((page, object)) = self.manifest.spill(3, || id) {
            self.stored.insert(id, Arc::new(Page::decode(&page, &object).unwrap()));
            self.keys.insert(keys::data(PARTITION, DataKind::Page, id));
        }
    }

    fn raise_start(&mut self, to: Offset) {
        self.manifest = self.resolve(|pages| self.manifest.with_log_start(to, Timestamp(self.now), pages));
        self.rises.push((to, self.now));
    }

    fn purge(&mut self) {
        let expiry = Expiry::by(Timestamp(self.now));
        let purged = self.resolve(|pages| self.manifest.purged(expiry, BACKUP_RETENTION_MS, pages));
        if let Some((manifest, gone)) = purged {
            self.manifest = manifest;
            gone.iter().for_each(|key| assert!(self.keys.remove(key), "{key}"));
        }
        let due = self.rises.iter().filter(|(_, at)| at + BACKUP_RETENTION_MS <= self.now);
        let to = due.map(|(start, _)| *start).max().unwrap_or_default();
        self.entries.retain(|entry| to < entry.end);
    }

    fn truncate(&mut self, end: Offset) {
        self.manifest = self.resolve(|pages| self.manifest.truncated(end, pages));
        self.entries.retain(|entry| entry.end <= end);
        let referenced = self.resolve(|pages| self.manifest.referenced(pages));
        assert!(!self.keys.iter().any(|key| referenced.is_garbage(key, false)));
        self.keys.retain(|key| !referenced.is_garbage(key, true));
    }

    fn check(&self, offset: Offset, timestamp: i64) {
        let (manifest, entries) = (&self.manifest, &self.entries);
        assert_eq!(Manifest::decode(PARTITION, &manifest.encode()).as_ref(), Ok(manifest));
        assert_eq!(&self.resolve(|pages| manifest.entries(Offset(0)..Offset(i64::MAX), pages)), entries);
        let live: Vec<Entry> =
            entries.iter().copied().filter(|entry| manifest.log_start() < entry.end).collect();
        assert_eq!(manifest.bytes(), live.iter().map(|entry| entry.bytes).sum::<u64>());
        assert_eq!(manifest.segments(), live.len() as u64);
        assert!(live.first().is_none_or(|first| first.start <= manifest.log_start()));
        assert!(live.windows(2).all(|pair| pair[0].end == pair[1].start));

        let holder = entries.iter().copied().find(|entry| (entry.start..entry.end).contains(&offset));
        assert_eq!(self.resolve(|pages| manifest.entry_at(offset, pages)), holder);
        let later = || live.iter().copied().filter(|entry| offset < entry.end);
        let by_time = later().find(|entry| timestamp <= entry.max_timestamp);
        assert_eq!(self.resolve(|pages| manifest.entry_by_time(timestamp, offset, pages)), by_time);
        let newest = later().min_by_key(|entry| -entry.max_timestamp);
        assert_eq!(self.resolve(|pages| manifest.entry_with_max_timestamp(offset, pages)), newest);
        let affects =
            |entry: &Entry| offset < entry.end && entry.aborted_from.is_some_and(|first| first < offset + 3);
        let aborting: Vec<Entry> = entries.iter().copied().filter(affects).collect();
        assert_eq!(self.resolve(|pages| manifest.entries_with_aborts(offset..offset + 3, pages)), aborting);

        let referenced = self.resolve(|pages| manifest.referenced(pages));
        assert_eq!(referenced.keys().collect::<BTreeSet<_>>(), self.keys);
        assert!(entries.iter().all(|entry| self.keys.contains(&keys::data(
            PARTITION,
            DataKind::Log,
            entry.log
        ))));
    }
}

/// The epochs of a log that has one record for each item.
fn epochs_of(log: &[i32], from: usize) -> LeaderEpochs {
    let mut epochs = LeaderEpochs::default();
    for (offset, epoch) in log.iter().enumerate().skip(from) {
        epochs.assign(LeaderEpoch(*epoch), Offset(offset as i64));
    }
    epochs
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn a_manifest_with_pages_behaves_like_a_list(
        steps in prop::collection::vec((0..12u8, 0..1_000i64, 0..50i64), 1..70),
    ) {
        let mut model = Model::new();
        for (kind, number, timestamp) in steps {
            let (start, end) = (model.manifest.log_start(), model.manifest.end());
            model.now += 1;
            match kind {
                0 => model.raise_start(start + 1 + number % ((end - start) / 2 + 3)),
                1 => model.purge(),
                2 => model.truncate(start.max(end + -(number % 16))),
                _ => model.append(1 + number % 4, 1, timestamp, (kind < 6).then_some(number % 20)),
            }
            model.check(Offset(number % (end.0 + 2)), timestamp);
        }
    }

    #[test]
    fn a_leader_keeps_what_it_shares_with_the_manifest(
        shared in prop::collection::vec(0..4i32, 0..12),
        (uploaded, own) in (prop::collection::vec(0..3i32, 0..8), prop::collection::vec(0..3i32, 0..8)),
        (manifest_start, log_start, local_start) in (0..20usize, 0..20usize, 0..20usize),
        continues in any::<bool>(),
    ) {
        // After the shared records one log has even epochs and the other odd ones. The first may go on in the shared epoch.
        let sorted = |mut epochs: Vec<i32>| { epochs.sort_unstable(); epochs.into_iter() };
        let shared: Vec<i32> = sorted(shared).collect();
        let last = shared.last().copied().filter(|_| continues);
        let theirs = sorted(uploaded).map(|step| last.filter(|_| step == 0).unwrap_or(10 + 2 * step));
        let theirs: Vec<i32> = shared.iter().copied().chain(theirs).collect();
        let ours: Vec<i32> = shared.iter().copied().chain(sorted(own).map(|step| 11 + 2 * step)).collect();
        let (manifest_start, log_start) = (manifest_start % (theirs.len() + 1), log_start % (ours.len() + 1));
        let local_start = (local_start % (ours.len() + 1)).max(log_start);
        let mut model = Model::new();
        theirs.iter().for_each(|epoch| model.append(1, *epoch, 0, None));
        model.raise_start(Offset(manifest_start as i64));
        prop_assert_eq!(model.manifest.epochs(), epochs_of(&theirs, manifest_start));

        let (epochs, at) = (epochs_of(&ours, log_start), |offset: usize| Offset(offset as i64));
        let log = ReplicaLog { log_start: at(log_start), local_start: at(local_start), log_end: at(ours.len()), epochs: &epochs };
        let from = manifest_start.max(log_start);
        prop_assert_eq!(model.manifest.agreed_end(&log), (from < shared.len()).then(|| at(shared.len())));
        let plan = model.manifest.reconcile(1, &log);
        // Nothing foreign stays readable, and the log start passes only records that were deleted or that nobody has.
        prop_assert!(plan.cut <= at(shared.len()).max(plan.log_start));
        prop_assert!(at(log_start) <= plan.log_start && plan.log_start <= at(from.max(local_start)));
        let lost_from = from.max(shared.len());
        prop_assert_eq!(plan.lost, (lost_from < local_start).then(|| at(lost_from)..at(local_start)));
        prop_assert_eq!(model.manifest.reconcile(2, &log).cut, Offset(0));
    }

    #[test]
    fn an_index_does_not_depend_on_the_pieces_and_notices_damage(
        sizes in prop::collection::vec(1..9i64, 1..12),
        (piece, block_bytes, damaged) in (1..300usize, 1..400usize, any::<prop::sample::Index>()),
    ) {
        let (mut bytes, mut end) = (Vec::new(), 100);
        for records in sizes {
            bytes.extend(batch(end, records, 4, end % 7));
            end += records;
        }
        let index = index_of(&bytes, block_bytes, Vec::new());
        let mut builder = IndexBuilder::new(block_bytes);
        bytes.chunks(piece).for_each(|piece| builder.push(piece).unwrap());
        prop_assert_eq!(&builder.finish(Vec::new(), Vec::new()).unwrap(), &index);
        prop_assert_eq!((index.start(), index.end, index.bytes()), (Offset(100), Offset(end), bytes.len() as u64));
        for offset in (100..end).map(Offset) {
            let number = index.block_at(offset).unwrap();
            prop_assert!(index.blocks[number].start <= offset && offset < index.block_end(number));
        }
        prop_assert_eq!((index.block_at(Offset(99)), index.block_at(Offset(end))), (None, None));

        let intact = |bytes: &[u8]| {
            let matches = |block: &&Block| block.matches(&bytes[block.position as usize..][..block.bytes as usize]);
            index.blocks.iter().filter(matches).count()
        };
        prop_assert_eq!(intact(&bytes), index.blocks.len());
        let at = damaged.index(bytes.len());
        let mut cut = IndexBuilder::new(block_bytes);
        cut.push(&bytes[..bytes.len() - 1]).unwrap();
        prop_assert!(cut.finish(Vec::new(), Vec::new()).is_err());
        bytes[at] ^= 1;
        prop_assert_eq!(intact(&bytes), index.blocks.len() - 1);
    }
}

#[test]
fn a_corrupt_or_misplaced_batch_is_not_indexed() {
    let mut corrupt = batch(5, 1, 2, 0);
    *corrupt.last_mut().unwrap() ^= 1;
    for next in [corrupt, batch(6, 1, 2, 0), batch(5, 1, 1, 0)] {
        let mut builder = IndexBuilder::new(100);
        builder.push(&batch(0, 5, 2, 0)).unwrap();
        assert_eq!(builder.push(&next).unwrap_err().offset, Some(Offset(5)));
    }
}

#[test]
fn every_damaged_byte_of_a_manifest_is_noticed() {
    let mut model = Model::new();
    (0..5).for_each(|_| model.append(2, 1, 0, None));
    let object = model.manifest.encode();
    for at in 0..object.len() {
        let mut damaged = object.to_vec();
        damaged[at] ^= 0x10;
        assert_eq!(Manifest::decode(PARTITION, &damaged), Err(Damage::Checksum));
        assert_eq!(Manifest::decode(PARTITION, &object[..at]), Err(Damage::Checksum));
    }
    let other = PartitionId { index: PartitionIndex(4), ..PARTITION };
    assert_eq!(Manifest::decode(other, &object), Err(Damage::Misplaced));
}

#[test]
fn retention_counts_each_byte_once_and_applies_the_stricter_limit() {
    let mut model = Model::new();
    (0..10).for_each(|age| model.append(1, 1, TODAY - 10_000 + 1_000 * age, None));
    let size = model.entries[0].bytes;
    let expired = |retention_ms: i64, retention_bytes: i64| {
        let settings = [("retention.ms", retention_ms), ("retention.bytes", retention_bytes)];
        let settings = settings.map(|(name, value)| (name.to_owned(), value.to_string())).into();
        let config = BrokerConfig::default().log_config(&settings);
        let time = RetentionClock::new(Mono(0), Timestamp(TODAY)).time(Timestamp(TODAY));
        let local = LocalBytes { total: 7 * size, not_uploaded: 2 * size };
        let removal = model.resolve(|pages| model.manifest.expired(&config, local, Some(time), pages));
        removal.map(|removal| (removal.to.0, matches!(removal.reason, Reason::Time { .. })))
    };
    assert_eq!(expired(-1, -1), None);
    assert_eq!(expired(-1, 12 * size as i64 - 1), None);
    assert_eq!(expired(-1, 8 * size as i64), Some((4, false)));
    assert_eq!(expired(7_500, -1), Some((3, true)));
    assert_eq!(expired(7_500, 8 * size as i64), Some((4, false)));
    assert_eq!(expired(2_500, 8 * size as i64), Some((8, true)));
}

#[test]
fn only_objects_that_can_no_longer_be_committed_are_garbage() {
    let mut model = Model::new();
    let key = |epoch| {
        let id = ObjectId { fence: Fence { epoch: LeaderEpoch(epoch), ..FENCE }, random: 99 };
        keys::data(PARTITION, DataKind::Log, id)
    };
    let garbage = |model: &Model, is_idle| {
        let referenced = model.resolve(|pages| model.manifest.referenced(pages));
        assert!(!referenced.is_garbage(&format!("{}.bak", key(8)), is_idle));
        [8, 9, 10].map(|epoch| referenced.is_garbage(&key(epoch), is_idle))
    };
    assert_eq!((garbage(&model, false), garbage(&model, true)), ([true, false, false], [true, true, false]));
    let copy = model.next_id();
    model.keys.insert(keys::data(PARTITION, DataKind::Superseded, copy));
    model.manifest.note_superseded(copy, Timestamp(model.now));
    model.purge();
    assert_eq!(garbage(&model, true), [false, false, false]);
    model.now += BACKUP_RETENTION_MS;
    model.purge();
    assert_eq!(garbage(&model, true), [true, true, false]);
    assert!(model.keys.is_empty());
}
