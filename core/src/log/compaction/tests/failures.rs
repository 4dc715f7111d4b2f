//! Tests compaction on a full disk, across a crash between its renames, and with extreme inputs.

use super::*;
use crate::env::disk::{read_file, replace_file};

impl Bench {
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
            Step::Done(_) => panic!("nothing is replaced"),
        }
    }
}

#[test]
fn a_full_disk_leaves_the_log_as_it_was() {
    let mut bench = overwritten();
    let files = bench.disk.list(DIR).unwrap();
    bench.disk.fill(true);
    let failed = first_replacement(&mut bench.begin()).err().map(|e| e.kind());
    assert_eq!(failed, Some(io::ErrorKind::StorageFull));
    assert_eq!(bench.disk.list(DIR).unwrap(), files);
    bench.disk.fill(false);
    bench.compact(100, None);
    bench.check();
    assert!(bench.log.size_bytes() < 3_000);
}

#[test]
fn any_of_the_three_renames_may_survive_a_power_loss() {
    for kept in 0..8 {
        let mut bench = overwritten();
        let new = first_replacement(&mut bench.begin()).unwrap();
        for (_, extension) in
            ["index", "timeindex", "log"].iter().enumerate().filter(|(at, _)| kept >> at & 1 == 1)
        {
            let path = segment::path(DIR, Offset(0), extension);
            bench.disk.rename(&format!("{path}{CLEANED}"), &path).unwrap();
        }
        assert!(ready(&mut bench.disk.sync(&new.files, &[DIR])).unwrap().is_ok());
        bench.lose_power();
        bench.check();
        bench.compact(100, None);
        bench.check();
    }
}

#[test]
fn keys_of_a_megabyte_are_told_apart_by_their_last_byte() {
    let mut bench = Bench::new();
    let key = |last| [vec![0; 1_000_000], vec![last]].concat();
    for (last, value) in [(1, 1), (2, 2), (1, 3)] {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(bench.now, Some(&key(last)), Some(&[value]), &[]);
        bench.stage(&builder);
    }
    bench.compact_later(100);
    assert_eq!([1, 2].map(|last| bench.values(&key(last))), [[Some(vec![3])], [Some(vec![2])]]);
}

#[test]
fn a_million_tombstones_go_in_several_runs() {
    let mut bench = Bench::new();
    for first in (0..1_000_000_u32).step_by(10_000) {
        let mut builder = BatchBuilder::new(Codec::None);
        (first..first + 10_000).for_each(|key| builder.push(bench.now, Some(&key.to_be_bytes()), None, &[]));
        bench.stage(&builder);
    }
    (0..6).for_each(|_| bench.compact_later(400_000));
    assert!(bench.log.size_bytes() < 9_000, "{}", bench.log.size_bytes());
}

#[test]
fn one_key_that_is_overwritten_for_ever_takes_constant_room() {
    let mut bench = Bench::new();
    for _ in 0..24 * 60 {
        bench.compact_later(100);
        assert!(bench.log.size_bytes() < 2_000 && bench.log.segments.len() < 6);
    }
}

/// Regression test: the tombstone expired, and the value that it had deleted reappeared.
#[test]
fn a_tombstone_stays_behind_a_batch_that_cannot_be_compacted() {
    let mut bench = Bench::new();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(bench.now, Some(&[1]), Some(&[7]), &[]);
    let mut batch = BytesMut::from(&builder.build()[..]);
    // The header claims a second record.
    batch[60] = 2;
    seal(&mut batch);
    bench.log.stage(batch, LeaderEpoch(0), Timestamp(bench.now)).unwrap();
    bench.write(&[(1, 0)], Codec::None, false);
    (0..3).for_each(|_| bench.compact_later(100));
    assert_eq!(bench.values(&[1]), [Some(vec![7]), None]);
}

/// Regression test: consumers skipped a producer's committed records, because an aborted transaction had lost
/// its marker.
#[test]
fn a_restored_index_names_no_marker_that_is_gone() {
    let mut bench = Bench::new();
    for (key, commits) in [(1, false), (2, true)] {
        bench.act(Act::WriteWithin(vec![(key, 5)]));
        bench.act(Act::End(commits));
    }
    let path = segment::path(DIR, Offset(0), segment::TXNINDEX);
    for _ in 0..2 {
        (0..40).for_each(|n| bench.act(Act::Write(vec![(11, n + 1)], false)));
        bench.checkpoint();
        let index = read_file(&bench.disk, &path).unwrap().expect("the segment has an aborted transaction");
        bench.compact(100, None);
        // A power loss undoes the removal of the index.
        ready(&mut std::pin::pin!(replace_file(&bench.disk, &path, index.into()))).unwrap().unwrap();
        bench.checkpoint();
        bench.reopen();
        bench.now += 2 * COMPACTED.delete_retention_ms;
    }
    let listed = bench.log.aborted.between(Offset(0), bench.log.log_end());
    let slice = bench.log.read(Offset(0), 100_000, true, bench.log.log_end()).unwrap().unwrap();
    let bytes = slice.region().read().unwrap();
    assert_eq!(listed.iter().map(|aborted| aborted.last).collect::<Vec<_>>(), [Offset(1)]);
    assert!(batches(&bytes).any(|(_, batch)| batch.is_control()
        && batch.base_offset() == Offset(1)
        && 0 < batch.record_count()));
}
