//! Tests compaction against a key-value map, across transactions, restarts and power losses.

mod failures;
mod followers;
mod trimming;

use std::{collections::BTreeMap, sync::Arc};

use bytes::BytesMut;
use proptest::prelude::*;

use super::*;
use crate::{
    env::{File, OpenMode, Region, mem::MemDisk, ready},
    log::{
        LogConfig, SyncSet,
        recovery::Known,
        retention_clock::RetentionClock,
        tests::{CONFIG, complete},
    },
    record::{
        BatchBuilder, BatchView, Codec,
        batch::{attributes, batches, records},
        builder::seal,
        marker::Marker,
        retain::plain,
    },
    types::{LeaderEpoch, Mono, ProducerId},
};

const DIR: &str = "t-0";
const COMPACTED: LogConfig = LogConfig { compact: true, delete: false, segment_bytes: 600, ..CONFIG };

#[derive(Clone, Debug)]
enum Act {
    /// Writes key-value pairs. A value of 0 deletes the key.
    Write(Vec<(u8, u8)>, bool),
    /// Writes within the open transaction.
    WriteTransactional(Vec<(u8, u8)>),
    End(bool),
    Epoch,
    /// Compacts. The fields are the offset map's capacity, the milliseconds that pass first, and the number
    /// of steps before a power loss, if any.
    Compact(usize, i64, Option<usize>),
    Restart,
    /// An operator removes the files with this extension while the broker is stopped.
    Remove(&'static str),
}

fn act() -> impl Strategy<Value = Act> {
    let pairs = || prop::collection::vec((0..12u8, 0..20u8), 1..5);
    prop_oneof![
        12 => (pairs(), any::<bool>()).prop_map(|(pairs, packed)| Act::Write(pairs, packed)),
        4 => pairs().prop_map(Act::WriteTransactional),
        2 => any::<bool>().prop_map(Act::End),
        1 => Just(Act::Epoch),
        3 => (0..40usize, 0..1_500i64, prop::option::of(0..40usize)).prop_map(|(m, t, s)| Act::Compact(m, t, s)),
        1 => Just(Act::Restart),
        1 => prop::sample::select(vec!["txnindex", "index"]).prop_map(Act::Remove),
    ]
}

/// A log and its expected contents.
struct Harness {
    disk: MemDisk,
    log: Log<MemDisk>,
    now: i64,
    epoch: i32,
    /// The producer's epoch and next sequence number.
    producer: (i16, i32),
    open: Vec<(u8, u8)>,
    /// Every record that was written: its key, its value and its timestamp.
    written: BTreeMap<i64, (u8, u8, i64)>,
    /// The value of each key.
    expected: BTreeMap<u8, u8>,
}

const PRODUCER: ProducerId = ProducerId(7);

impl Harness {
    fn new() -> Harness {
        let disk = MemDisk::default();
        let log = Log::create(disk.clone(), DIR, Arc::new(COMPACTED), Offset(0), Timestamp(0)).unwrap();
        let mut harness = Harness {
            disk,
            log,
            now: 10_000,
            epoch: 0,
            producer: (0, 0),
            open: Vec::new(),
            written: BTreeMap::new(),
            expected: BTreeMap::new(),
        };
        harness.checkpoint();
        harness
    }

    fn stage(&mut self, builder: &BatchBuilder) {
        let batch = BytesMut::from(&builder.build()[..]);
        self.log.stage(batch, LeaderEpoch(self.epoch), Timestamp(self.now)).unwrap();
        complete(&mut self.log);
    }

    fn write(&mut self, pairs: &[(u8, u8)], codec: Codec, is_within: bool) {
        let mut builder = BatchBuilder::new(codec);
        if is_within {
            builder.flags = attributes::TRANSACTIONAL;
            builder.producer = Some((PRODUCER, self.producer.0));
            builder.base_sequence = self.producer.1;
            self.producer.1 += pairs.len() as i32;
        }
        for (n, (key, value)) in pairs.iter().enumerate() {
            self.now += 1;
            self.written.insert(self.log.log_end().0 + n as i64, (*key, *value, self.now));
            builder.push(
                self.now,
                Some(&[*key]),
                Some(&[*value; 9]).filter(|v| 0 < v[0]).map(|v| &v[..]),
                &[],
            );
        }
        self.stage(&builder);
    }

    fn count(&mut self, pairs: &[(u8, u8)]) {
        self.expected.extend(pairs.iter().copied());
        self.expected.retain(|_, value| 0 < *value);
    }

    fn end(&mut self, is_committed: bool) {
        let marker = Marker { is_committed, coordinator_epoch: 0 };
        let batch = marker.batch(PRODUCER, self.producer.0, Timestamp(self.now));
        self.log.stage(BytesMut::from(&batch[..]), LeaderEpoch(self.epoch), Timestamp(self.now)).unwrap();
        complete(&mut self.log);
        let open = std::mem::take(&mut self.open);
        if is_committed {
            self.count(&open);
        }
    }

    fn sync(&mut self, set: SyncSet<MemDisk>) {
        let dirs: Vec<&str> = set.dirs.iter().map(String::as_str).collect();
        assert!(ready(&mut self.disk.sync(&set.files, &dirs)).unwrap().is_ok());
        for (from, to) in &set.renames {
            self.disk.rename(from, to).unwrap();
            assert!(ready(&mut self.disk.sync(&[], &[DIR])).unwrap().is_ok());
        }
        self.log.synced(&set);
    }

    fn checkpoint(&mut self) {
        loop {
            let set = self.log.checkpoint_set().unwrap();
            let is_partial = set.is_partial;
            self.sync(set);
            if !is_partial {
                break;
            }
        }
    }

    fn reopen(&mut self) {
        let known = Known {
            recovery_point: self.log.recovery_point(),
            log_start: self.log.log_start(),
            clean: false,
            cache_in_doubt: false,
        };
        let opened = Log::open(self.disk.clone(), DIR, Arc::new(COMPACTED), known, Timestamp(self.now));
        let compacted_to = self.log.compacted_to();
        self.log = opened.unwrap().0;
        self.log.compacted(compacted_to);
        let set = self.log.sync_set().unwrap();
        self.sync(set);
    }

    /// Runs a compaction, and simulates a power loss after `steps_before_power_loss` steps.
    fn compact(&mut self, keys: usize, steps_before_power_loss: Option<usize>) {
        let last_stable = self.log.last_stable(self.log.log_end());
        if self.log.dirty_ratio(last_stable, Timestamp(self.now), &Expiry::by(Timestamp(self.now))).is_none()
        {
            return;
        }
        let now = Timestamp(self.now);
        let rules = CompactionRules { now, expiry: Expiry::by(now), memory_bytes: 24 * keys, seed: 1 };
        self.run(self.log.compact(last_stable, &rules), steps_before_power_loss);
    }

    fn run(&mut self, mut run: Compaction<MemDisk>, steps_before_power_loss: Option<usize>) {
        let mut steps = 0..steps_before_power_loss.unwrap_or(usize::MAX);
        loop {
            if steps.next().is_none() {
                break self.lose_power();
            }
            let step = ready(&mut std::pin::pin!(run.step())).expect("MemDisk never blocks").unwrap();
            match step {
                Step::Read(_) => {}
                Step::Done => break self.log.finish_run(&run),
                Step::Replace(new) => {
                    let dirs: Vec<&str> = new.dirs.iter().map(String::as_str).collect();
                    assert!(ready(&mut self.disk.sync(&new.files, &dirs)).unwrap().is_ok());
                    let old = self.log.replace(*new).unwrap().expect("the log was not truncated");
                    if steps.next().is_none() {
                        break self.lose_power();
                    }
                    assert!(ready(&mut self.disk.sync(&[], &[DIR])).unwrap().is_ok());
                    if steps.next().is_none() {
                        break self.lose_power();
                    }
                    let renamed = self.log.retire(&old).unwrap();
                    self.log.retired(&old);
                    if steps.next().is_none() {
                        break self.lose_power();
                    }
                    renamed.iter().for_each(|path| self.disk.remove(path).unwrap());
                }
            }
        }
    }

    fn lose_power(&mut self) {
        self.disk = self.disk.after_power_loss();
        self.reopen();
    }

    /// Reads the whole log like a `read_committed` consumer and compares it with the model.
    fn check(&self) {
        let (mut next, mut found, mut within) = (Offset(0), BTreeMap::new(), Vec::new());
        while next < self.log.log_end() {
            let mut slice = self.log.read(next, 10_000, true, self.log.completed_end()).unwrap().unwrap();
            slice.check(next).unwrap();
            let aborted = self.log.aborted_in(next, &slice).unwrap();
            let bytes = slice.region().read().unwrap();
            for (_, batch) in batches(&bytes) {
                assert!(batch.is_intact());
                assert_eq!(batch.base_offset(), next, "every offset is in a batch");
                next = batch.last_offset() + 1;
                if batch.is_control() {
                    let marker = Marker::of(&batch).unwrap();
                    for (pair, is_aborted) in within.drain(..) {
                        assert_ne!(marker.is_committed, is_aborted, "the index agrees with the markers");
                        found.extend(marker.is_committed.then_some(pair));
                    }
                    continue;
                }
                for record in records(&plain(&batch).unwrap()) {
                    let (key, value) = (record.key.unwrap()[0], record.value.map_or(0, |v| v[0]));
                    let offset = batch.base_offset() + record.offset_delta;
                    let timestamp = batch.base_timestamp() + record.timestamp_delta;
                    assert_eq!(self.written[&offset.0], (key, value, timestamp));
                    match batch.is_transactional() {
                        true => within.push((
                            (key, value),
                            aborted.iter().any(|a| (a.first..a.last).contains(&offset)),
                        )),
                        false => _ = found.insert(key, value),
                    }
                }
            }
        }
        found.retain(|_, value| 0 < *value);
        assert_eq!(found, self.expected);
        let sizes: u64 = self.log.segments.iter().map(|s| s.file(&self.disk).unwrap().len().unwrap()).sum();
        assert_eq!(sizes, self.log.size_bytes());
    }

    fn act(&mut self, act: Act) {
        match act {
            // Do not mix plain writes into a transaction, because the model applies a transaction at its
            // marker.
            Act::Write(pairs, packed) if self.open.is_empty() => {
                self.write(&pairs, if packed { Codec::Lz4 } else { Codec::None }, false);
                self.count(&pairs);
            }
            Act::Write(pairs, _) | Act::WriteTransactional(pairs) => {
                self.write(&pairs, Codec::None, true);
                self.open.extend(pairs);
            }
            Act::End(is_committed) if !self.open.is_empty() => self.end(is_committed),
            Act::End(_) => {}
            Act::Epoch => {
                self.epoch += 1;
                self.log.begin_epoch(LeaderEpoch(self.epoch));
            }
            Act::Compact(keys, later_ms, steps_before_power_loss) => {
                self.now += later_ms;
                self.checkpoint();
                self.compact(keys, steps_before_power_loss);
            }
            Act::Remove(extension) => {
                self.checkpoint();
                for name in self.disk.list(DIR).unwrap().iter().filter(|name| name.ends_with(extension)) {
                    self.disk.remove(&format!("{DIR}/{name}")).unwrap();
                }
                self.reopen();
            }
            Act::Restart => {
                self.checkpoint();
                self.reopen();
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]
    #[test]
    fn the_last_value_of_each_key_stays(acts in prop::collection::vec(act(), 1..70)) {
        let mut harness = Harness::new();
        for act in acts {
            harness.act(act);
            if harness.open.is_empty() {
                harness.check();
            }
        }
    }
}

/// A log in which each of 12 keys was written a hundred times.
fn overwritten() -> Harness {
    let mut harness = Harness::new();
    for n in 0..1_200u32 {
        let pair = [((n % 12) as u8, (n % 100) as u8 + 1)];
        harness.write(&pair, Codec::None, false);
        harness.count(&pair);
    }
    harness.checkpoint();
    harness
}

/// Directory changes become durable in any order, so the swap can survive a power loss that an earlier roll does not.
#[test]
fn a_merged_segment_is_recovered_without_the_segment_after_it() {
    for (merged, has_later_segment) in [(2, false), (2, true), (3, false), (3, true)] {
        let mut harness = Harness::new();
        let roll = |harness: &mut Harness| {
            let end = harness.log.log_end();
            harness.log.roll_below(end, Timestamp(harness.now)).unwrap();
        };
        for value in 1..=merged {
            roll(&mut harness);
            harness.act(Act::Write(vec![(0, value)], false));
        }
        harness.checkpoint();
        roll(&mut harness);
        let (end, now) = (harness.log.log_end(), Timestamp(harness.now));
        if has_later_segment {
            harness.write(&[(1, 1)], Codec::None, false);
            roll(&mut harness);
        }
        let rules = CompactionRules { now, expiry: Expiry::by(now), memory_bytes: 2_400, seed: 1 };
        let mut run = harness.log.compact(end, &rules);
        let new = loop {
            let step = ready(&mut std::pin::pin!(run.step())).expect("MemDisk never blocks").unwrap();
            match step {
                Step::Read(_) => {}
                Step::Replace(new) => break new,
                Step::Done => panic!("the segments are not merged"),
            }
        };
        harness.log.replace(*new).unwrap().expect("the log was not truncated");
        assert_eq!((harness.log.segments[0].end, harness.log.recovery_point()), (end, end));
        harness.disk.remove(&segment::path(DIR, end, "log")).unwrap();

        if merged == 3 && !has_later_segment {
            // A copy of a running broker may also have a checkpoint that is newer than its segments.
            let known = Known { recovery_point: end + 5, ..Known::default() };
            let (copy, report) =
                Log::open_copy(harness.disk.clone(), DIR, Arc::new(COMPACTED), known, now).unwrap();
            assert_eq!((copy.segments[0].end, copy.log_end(), report.copied_to), (end, end, Some(end)));
        }
        harness.reopen();
        let ranges: Vec<_> = harness.log.segments.iter().map(|s| (s.base, s.end)).collect();
        assert_eq!(ranges, [(Offset(0), end), (end, end)]);
        harness.check();
        harness.act(Act::Write(vec![(0, 99)], false));
        harness.act(Act::Restart);
        harness.check();
    }
}

#[test]
fn a_rolled_log_is_compacted_to_its_end() {
    for steps_before_power_loss in (0..30).map(Some).chain([None]) {
        let mut harness = Harness::new();
        for n in 0..20u8 {
            harness.act(Act::Write(vec![(n % 3, n + 1)], false));
        }
        let end = harness.log.log_end();
        harness.log.roll_below(end, Timestamp(harness.now)).unwrap();
        harness.act(Act::Compact(100, 0, steps_before_power_loss));
        harness.check();
        harness.act(Act::Compact(100, 0, None));
        assert_eq!((harness.log.compacted_to(), harness.log.log_end()), (end, end));
        harness.act(Act::Restart);
        harness.act(Act::Write(vec![(0, 99)], false));
        harness.check();
    }
}

#[test]
fn a_log_becomes_as_small_as_its_keys() {
    let mut harness = overwritten();
    let (size, count) = (harness.log.size_bytes(), harness.log.segments.len());
    assert!(50_000 < size && 100 < count);
    harness.compact(100, None);
    harness.check();
    assert!(
        harness.log.size_bytes() < 3_000 && harness.log.segments.len() < 6,
        "{}",
        harness.log.size_bytes()
    );
    assert_eq!(
        harness.log.dirty_ratio(
            harness.log.log_end(),
            Timestamp(harness.now),
            &Expiry::by(Timestamp(harness.now))
        ),
        None
    );
    let names = harness.disk.list(DIR).unwrap();
    assert!(names.iter().all(|name| !name.contains(CLEANED)));
    assert_eq!(names.iter().filter(|name| name.ends_with(".log")).count(), harness.log.segments.len());
}

/// Regression test: kafkajs fetched the same offset forever when a response held only an empty batch.
#[test]
fn a_consumer_is_led_past_empty_batches() {
    let mut harness = overwritten();
    harness.compact(100, None);
    let (log, end) = (&harness.log, harness.log.log_end());
    let begins_empty = |from| log.read(from, 1, true, end).unwrap().unwrap().begins_empty;
    let first = log.skip_empty_batches(Offset(5), end).unwrap();
    assert!(begins_empty(first + -1) && !begins_empty(first));
    assert_eq!(log.skip_empty_batches(Offset(5), first).unwrap(), Offset(5), "nothing else can be read");
}

/// Each leader epoch gets a separate empty batch, and kafka-go panics on the second in a row.
#[test]
fn a_consumer_gets_no_two_empty_batches_in_a_row() {
    let mut harness = Harness::new();
    for (key, epoch) in [(1, 0), (0, 0), (2, 0), (0, 0), (0, 1), (3, 1)].into_iter().chain([(0, 1); 30]) {
        harness.epoch = epoch;
        harness.act(Act::Write(vec![(key, 1)], false));
    }
    harness.checkpoint();
    harness.compact(100, None);
    let mut slice = harness.log.read(Offset(0), 100_000, true, harness.log.log_end()).unwrap().unwrap();
    slice.check(Offset(0)).unwrap();
    slice.omit_empty_runs();
    let bytes: Vec<u8> = slice.parts().flat_map(|part| part.region().read().unwrap().to_vec()).collect();
    let counts: Vec<i32> = batches(&bytes).map(|(_, batch)| batch.record_count()).collect();
    assert_eq!(counts[..5], [1, 0, 1, 0, 1]);
    assert!(!counts.windows(2).any(|pair| pair == [0, 0]), "{counts:?}");
}

/// The cleaner lists the due logs first, and may reach one long after its cleanup policy has changed.
#[test]
fn disabling_compaction_retains_all_records() {
    for is_under_way in [false, true] {
        let mut harness = overwritten();
        let (end, now, size) = (harness.log.log_end(), Timestamp(harness.now), harness.log.size_bytes());
        let rules = CompactionRules { now, expiry: Expiry::by(now), memory_bytes: 2_400, seed: 1 };
        let begun = is_under_way.then(|| harness.log.compact(end, &rules));
        harness.log.config = Arc::new(LogConfig { compact: false, delete: true, ..COMPACTED });
        let mut run = begun.unwrap_or_else(|| harness.log.compact(end, &rules));
        let is_refused = loop {
            match ready(&mut std::pin::pin!(run.step())).expect("MemDisk never blocks").unwrap() {
                Step::Read(_) => {}
                Step::Replace(new) => break harness.log.replace(*new).unwrap().is_none(),
                Step::Done => break false,
            }
        };
        assert_eq!((is_refused, harness.log.size_bytes()), (is_under_way, size));
    }
}

#[test]
fn records_without_a_timestamp_wait_for_the_minimum_lag() {
    let mut harness = Harness::new();
    harness.log.config = Arc::new(LogConfig { min_compaction_lag_ms: 1_000, ..COMPACTED });
    for _ in 0..60 {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(-1, Some(b"key"), Some(&[1; 9]), &[]);
        harness.stage(&builder);
    }
    harness.checkpoint();
    // A clock that is a month ahead must not age the records.
    let (end, shown) = (harness.log.log_end(), Timestamp(harness.now + 30 * 86_400_000));
    let is_due = |after_ms| {
        harness.log.dirty_ratio(end, shown, &Expiry::by(Timestamp(harness.now + after_ms))).is_some()
    };
    assert_eq!([999, 1_001].map(is_due), [false, true]);
}

#[test]
fn a_run_is_due_by_the_ratio_and_the_lags() {
    let mut harness = overwritten();
    let (end, now) = (harness.log.log_end(), Timestamp(harness.now));
    // The records are 0 to 1,200 ms old, and a quarter of them are dirty.
    harness.log.compacted(Offset(900));
    for (min_cleanable_ratio, min_compaction_lag_ms, max_compaction_lag_ms, expected) in [
        (0.2, 0, i64::MAX, Some(true)),
        (0.3, 0, i64::MAX, Some(false)),
        (0.3, 0, 200, Some(true)),
        (0.2, 200, i64::MAX, Some(false)),
        (0.0, 400, i64::MAX, None),
    ] {
        harness.log.config = Arc::new(LogConfig {
            min_cleanable_ratio,
            min_compaction_lag_ms,
            max_compaction_lag_ms,
            ..COMPACTED
        });
        assert_eq!(
            harness.log.dirty_ratio(end, now, &Expiry::by(now)).map(|dirty_ratio| dirty_ratio.is_due),
            expected,
            "{:?}",
            harness.log.config
        );
    }
}

/// A filler that replaces a first batch without timestamps has no timestamp either.
#[test]
fn records_without_a_timestamp_are_as_young_after_a_restart() {
    let mut harness = Harness::new();
    harness.now = 1_780_000_000_000;
    for n in 0..60u8 {
        let mut builder = BatchBuilder::new(Codec::None);
        // Only the first key is overwritten.
        builder.push(-1, Some(&[if n == 30 { 0 } else { n }]), Some(&[1; 9]), &[]);
        harness.stage(&builder);
    }
    harness.checkpoint();
    harness.compact(100, None);
    harness.reopen();
    let first = harness.log.read(Offset(0), 100, true, harness.log.log_end()).unwrap().unwrap();
    let first = first.region().read().unwrap();
    assert_eq!(BatchView::new(&first).unwrap().record_count(), 0);
    let both = LogConfig { delete: true, retention_ms: Some(7 * 86_400_000), ..COMPACTED };
    harness.log.config = Arc::new(both);
    let now = Timestamp(harness.now);
    let time = RetentionClock::new(Mono(0), now).time(now);
    assert_eq!(harness.log.expired(harness.log.log_end(), Some(time)), None);
    assert_eq!(harness.log.time_at(Offset(0)).unwrap(), Some(-1), "the first that is left");
}

/// Regression test: compaction merged records without timestamps in between old ones, where recovery missed
/// them.
#[test]
fn records_without_a_timestamp_outlive_old_ones_around_them() {
    let mut harness = Harness::new();
    harness.now = 1_780_000_000_000;
    harness.log.config = Arc::new(LogConfig { retention_ms: Some(1_000), ..COMPACTED });
    let old = harness.now - 1_000;
    for (key, timestamp) in
        [(0, old), (9, -1), (1, old), (2, -1)].into_iter().chain((3..40).map(|key| (key, old)))
    {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(timestamp, Some(&[key]), Some(&[1; 9]), &[]);
        harness.stage(&builder);
    }
    harness.checkpoint();
    let both =
        Arc::new(LogConfig { delete: true, retention_ms: Some(1_000), segment_bytes: 10_000, ..COMPACTED });
    harness.log.config = both.clone();
    harness.compact(100, None);
    harness.reopen();
    harness.log.config = both;
    let now = Timestamp(harness.now + 1);
    let expired =
        harness.log.expired(harness.log.log_end(), Some(RetentionClock::new(Mono(0), now).time(now)));
    assert_eq!(expired.map(|gone| gone.to), Some(Offset(1)));
}

#[test]
fn tombstones_stay_for_their_time_and_markers_too() {
    let mut harness = Harness::new();
    let fill = |harness: &mut Harness| {
        (0..40).for_each(|n| harness.act(Act::Write(vec![(11, n + 1)], false)));
        harness.checkpoint();
    };
    harness.act(Act::WriteTransactional(vec![(1, 5), (2, 5)]));
    harness.act(Act::End(true));
    harness.act(Act::Write(vec![(1, 0), (2, 0)], false));
    // A producer's latest batch is retained, and so is its marker.
    harness.act(Act::WriteTransactional(vec![(3, 5)]));
    harness.act(Act::End(true));
    fill(&mut harness);
    let kept = |harness: &Harness| {
        let slice = harness.log.read(Offset(0), 100_000, true, harness.log.log_end()).unwrap().unwrap();
        let bytes = slice.region().read().unwrap();
        let count = |keeps: &dyn Fn(&BatchView<'_>) -> bool| {
            batches(&bytes)
                .filter(|(_, batch)| keeps(batch))
                .map(|(_, batch)| batch.record_count())
                .sum::<i32>()
        };
        let is_early = |batch: &BatchView<'_>| batch.last_offset() < Offset(5);
        (count(&|b| b.is_control() && is_early(b)), count(&|b| !b.is_control() && is_early(b)))
    };
    harness.compact(100, None);
    assert_eq!(kept(&harness), (1, 2), "the marker and the tombstones");
    harness.now += COMPACTED.delete_retention_ms - 100;
    fill(&mut harness);
    harness.compact(100, None);
    assert_eq!(kept(&harness), (1, 2));
    harness.now += 200;
    fill(&mut harness);
    harness.compact(100, None);
    assert_eq!(kept(&harness), (0, 0));
    harness.check();
}

#[test]
fn a_follower_resumes_inside_a_compacted_range() {
    let mut leader = overwritten();
    let mut follower = Harness::new();
    let copy = |leader: &Harness, follower: &mut Harness, to: usize| {
        while follower.log.log_end() < Offset(to as i64) {
            let from = follower.log.log_end();
            let slice = leader.log.read(from, 1, true, leader.log.log_end()).unwrap().unwrap();
            let batch = slice.region().read().unwrap();
            let taken = follower.log.stage_fetched(batch, LeaderEpoch(0), Timestamp(0)).unwrap();
            assert_eq!(taken, Ok(()), "at {from}");
            complete(&mut follower.log);
        }
    };
    copy(&leader, &mut follower, 500);
    leader.compact(100, None);
    copy(&leader, &mut follower, 1_200);
    (follower.written, follower.expected) = (leader.written, leader.expected);
    follower.check();
}

#[test]
fn damage_stops_a_compaction_before_anything_is_replaced() {
    // The checksum covers neither a batch's offset nor its leader epoch.
    [200, 7, 15].into_iter().for_each(is_stopped_by_damage);
}

fn is_stopped_by_damage(at: u64) {
    let harness = overwritten();
    let size = harness.log.size_bytes();
    let file = harness.disk.open("t-0/00000000000000000000.log", OpenMode::Existing).unwrap();
    assert!(ready(&mut harness.disk.submit(&file, at, &mut vec![vec![0x55].into()])).is_some());
    let rules = CompactionRules {
        now: Timestamp(harness.now),
        expiry: Expiry::by(Timestamp(harness.now)),
        memory_bytes: 1_000,
        seed: 1,
    };
    let mut run = harness.log.compact(harness.log.log_end(), &rules);
    let failed = loop {
        match ready(&mut std::pin::pin!(run.step())).unwrap() {
            Ok(Step::Read(_)) => {}
            Ok(_) => panic!("the damage was not seen"),
            Err(e) => break e,
        }
    };
    assert_eq!(failed.kind(), std::io::ErrorKind::InvalidData);
    assert_eq!(harness.log.size_bytes(), size);
}

#[test]
fn a_reset_log_keeps_segments_with_the_names_of_replaced_ones() {
    let mut harness = overwritten();
    let now = Timestamp(harness.now);
    let mut run = harness.log.compact(
        harness.log.log_end(),
        &CompactionRules { now, expiry: Expiry::by(now), memory_bytes: 2_400, seed: 1 },
    );
    let new = loop {
        match ready(&mut std::pin::pin!(run.step())).unwrap().unwrap() {
            Step::Read(_) => {}
            Step::Replace(new) => break new,
            Step::Done => panic!("nothing was replaced"),
        }
    };
    let replaced = harness.log.replace(*new).unwrap().expect("the log was not truncated");
    let set = harness.log.restart_at(Offset(0), now).unwrap();
    harness.sync(set);
    // Write the same records again, so that new segments get the base offsets of the replaced ones.
    for n in 0..1_200u32 {
        harness.write(&[((n % 12) as u8, (n % 100) as u8 + 1)], Codec::None, false);
    }
    let bases: Vec<Offset> = harness.log.segments.iter().map(|s| s.base).collect();
    assert!(!replaced.others.is_empty() && replaced.others.iter().all(|base| bases.contains(base)));
    assert!(harness.log.retire(&replaced).unwrap().is_empty());
    for base in bases {
        assert!(harness.disk.open(&segment::path(DIR, base, "log"), OpenMode::Existing).is_ok());
    }
}

/// A broker that trusted the record count would allocate a hundred gigabytes.
#[test]
fn a_header_that_claims_too_many_records_costs_nothing() {
    let mut harness = overwritten();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, Some(b"k"), Some(b"v"), &[]);
    let mut batch = builder.build().to_vec();
    batch[57..61].copy_from_slice(&i32::MAX.to_be_bytes());
    seal(&mut batch);
    let staged = harness.log.stage(BytesMut::from(&batch[..]), LeaderEpoch(0), Timestamp(harness.now));
    staged.unwrap();
    complete(&mut harness.log);
    for n in 0..40 {
        harness.write(&[(1, n + 1)], Codec::None, false);
    }
    harness.checkpoint();
    harness.compact(100, None);
    assert!(harness.log.size_bytes() < 5_000);
}

/// Regression test: the file position of an abort entry was computed from stale entries. The broker tried to
/// grow the file to 2^64 bytes and treated the error as a disk failure.
#[test]
fn a_reset_log_drops_its_aborted_transactions() {
    let mut harness = Harness::new();
    let now = Timestamp(harness.now);
    harness.act(Act::WriteTransactional(vec![(1, 5)]));
    harness.act(Act::End(false));
    let set = harness.log.restart_at(harness.log.log_end() + 100, now).unwrap();
    harness.sync(set);
    harness.producer.1 = 0;
    harness.act(Act::WriteTransactional(vec![(2, 5)]));
    harness.act(Act::End(false));
    harness.checkpoint();
    assert!(harness.log.aborted.has_abort_from(Offset(102)));
}
