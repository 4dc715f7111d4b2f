//! Tests compaction on a full disk, across a crash between its renames, and with extreme inputs.

use super::*;
use crate::env::disk::{read_file, replace_file};

impl Harness {
    fn begin(&self) -> Compaction<MemDisk> {
        let now = Timestamp(self.now);
        let rules = CompactionRules { now, expiry: Expiry::by(now), memory_bytes: 9_999, seed: 1 };
        self.log.compact(self.log.log_end(), &rules)
    }

    /// Advances the clock past `delete.retention.ms`, seals the existing records and compacts them.
    fn compact_later(&mut self, keys: usize) {
        self.now += 2 * COMPACTED.delete_retention_ms;
        (0..20).for_each(|_| self.write(&[(11, 1)], Codec::None, false));
        self.checkpoint();
        self.compact(keys, None);
    }

    /// Returns all values of `key` that remain in the log.
    fn values(&self, key: &[u8]) -> Vec<Option<Vec<u8>>> {
        let mut values = Vec::new();
        for segment in self.log.segments.iter().filter(|segment| 0 < segment.size) {
            let slice = self.log.read(segment.base, segment.size, true, segment.end).unwrap().unwrap();
            for (_, batch) in batches(&slice.region().read().unwrap()) {
                let plain = plain(&batch).unwrap();
                values.extend(records(&plain).filter(|r| r.key == Some(key)).map(|r| r.value.map(Vec::from)));
            }
        }
        values
    }
}

fn first_replacement(run: &mut Compaction<MemDisk>) -> io::Result<Box<Replacement<MemDisk>>> {
    loop {
        match ready(&mut std::pin::pin!(run.step())).unwrap()? {
            Step::Read(_) => {}
            Step::Replace(new) => return Ok(new),
            Step::Done => panic!("nothing is replaced"),
        }
    }
}

#[test]
fn a_full_disk_leaves_the_log_as_it_was() {
    let mut harness = overwritten();
    let files = harness.disk.list(DIR).unwrap();
    harness.disk.fill(true);
    let failed = first_replacement(&mut harness.begin()).err().map(|e| e.kind());
    assert_eq!(failed, Some(io::ErrorKind::StorageFull));
    assert_eq!(harness.disk.list(DIR).unwrap(), files);
    harness.disk.fill(false);
    harness.compact(100, None);
    harness.check();
    assert!(harness.log.size_bytes() < 3_000);
}

#[test]
fn any_of_the_three_renames_may_survive_a_power_loss() {
    for kept in 0..8 {
        let mut harness = overwritten();
        let new = first_replacement(&mut harness.begin()).unwrap();
        for (_, extension) in
            ["index", "timeindex", "log"].iter().enumerate().filter(|(at, _)| kept >> at & 1 == 1)
        {
            let path = segment::path(DIR, Offset(0), extension);
            harness.disk.rename(&format!("{path}{CLEANED}"), &path).unwrap();
        }
        assert!(ready(&mut harness.disk.sync(&new.files, &[DIR])).unwrap().is_ok());
        harness.lose_power();
        harness.check();
        harness.compact(100, None);
        harness.check();
    }
}

#[test]
fn keys_of_a_megabyte_are_told_apart_by_their_last_byte() {
    let mut harness = Harness::new();
    let key = |last| [vec![0; 1_000_000], vec![last]].concat();
    for (last, value) in [(1, 1), (2, 2), (1, 3)] {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(harness.now, Some(&key(last)), Some(&[value]), &[]);
        harness.stage(&builder);
    }
    harness.compact_later(100);
    assert_eq!([1, 2].map(|last| harness.values(&key(last))), [[Some(vec![3])], [Some(vec![2])]]);
}

#[test]
fn a_million_tombstones_go_in_several_runs() {
    let mut harness = Harness::new();
    for first in (0..1_000_000_u32).step_by(10_000) {
        let mut builder = BatchBuilder::new(Codec::None);
        (first..first + 10_000)
            .for_each(|key| builder.push(harness.now, Some(&key.to_be_bytes()), None, &[]));
        harness.stage(&builder);
    }
    (0..6).for_each(|_| harness.compact_later(400_000));
    assert!(harness.log.size_bytes() < 9_000, "{}", harness.log.size_bytes());
}

#[test]
fn overwriting_one_key_uses_constant_space() {
    let mut harness = Harness::new();
    for _ in 0..24 * 60 {
        harness.compact_later(100);
        assert!(harness.log.size_bytes() < 2_000 && harness.log.segments.len() < 6);
    }
}

/// Regression test: the tombstone expired, and the value that it had deleted reappeared.
#[test]
fn a_tombstone_stays_behind_a_batch_that_cannot_be_compacted() {
    let mut harness = Harness::new();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(harness.now, Some(&[1]), Some(&[7]), &[]);
    let mut batch = BytesMut::from(&builder.build()[..]);
    // The header claims a second record.
    batch[60] = 2;
    seal(&mut batch);
    harness.log.stage(batch, LeaderEpoch(0), Timestamp(harness.now)).unwrap();
    harness.write(&[(1, 0)], Codec::None, false);
    (0..3).for_each(|_| harness.compact_later(100));
    assert_eq!(harness.values(&[1]), [Some(vec![7]), None]);
}

/// Regression test: consumers skipped a producer's committed records, because an aborted transaction had lost
/// its marker.
#[test]
fn a_restored_index_names_no_marker_that_is_gone() {
    let mut harness = Harness::new();
    for (key, commits) in [(1, false), (2, true)] {
        harness.act(Act::WriteTransactional(vec![(key, 5)]));
        harness.act(Act::End(commits));
    }
    let path = segment::path(DIR, Offset(0), segment::TXNINDEX);
    for _ in 0..2 {
        (0..40).for_each(|n| harness.act(Act::Write(vec![(11, n + 1)], false)));
        harness.checkpoint();
        let index = read_file(&harness.disk, &path).unwrap().expect("the segment has an aborted transaction");
        harness.compact(100, None);
        // A power loss undoes the removal of the index.
        ready(&mut std::pin::pin!(replace_file(&harness.disk, &path, index.into()))).unwrap().unwrap();
        harness.checkpoint();
        harness.reopen();
        harness.now += 2 * COMPACTED.delete_retention_ms;
    }
    let listed = harness.log.aborted.between(Offset(0), harness.log.log_end());
    let slice = harness.log.read(Offset(0), 100_000, true, harness.log.log_end()).unwrap().unwrap();
    let bytes = slice.region().read().unwrap();
    assert_eq!(listed.iter().map(|aborted| aborted.last).collect::<Vec<_>>(), [Offset(1)]);
    assert!(batches(&bytes).any(|(_, batch)| batch.is_control()
        && batch.base_offset() == Offset(1)
        && 0 < batch.record_count()));
}
