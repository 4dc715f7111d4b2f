//! Crashes and truncations around compaction's removal of a `.txnindex` file.
//!
//! In each schedule a producer aborts one transaction and commits the next. If the index names an abort whose marker is
//! gone, a `read_committed` consumer skips the committed record too.

use std::{
    panic::catch_unwind,
    pin::pin,
    sync::Arc,
    task::{Context, Waker},
};

use bytes::BytesMut;
use ottla_core::{
    config::BrokerConfig,
    env::{
        Disk, Region,
        disk::{read_file, replace_file},
        mem::{MemDisk, MemFile},
        ready,
    },
    log::{
        Log, LogConfig, SyncSet,
        compaction::{Compaction, CompactionRules, Replaced, Step},
        recovery::Known,
        retention_clock::Expiry,
    },
    record::{
        BatchBuilder, Codec,
        batch::{attributes, batches, records},
        marker::Marker,
    },
    types::{LeaderEpoch, Offset, ProducerId, Timestamp},
};

use crate::planted::{said, with_bug, without_bugs};

const DIR: &str = "t-0";
const PRODUCER: ProducerId = ProducerId(7);
const DELETE_RETENTION_MS: i64 = 1_000;
const SKIPPED: &str = "a read_committed consumer gets the committed record and no other";

fn config() -> Arc<LogConfig> {
    let defaults = BrokerConfig::default().log_config(&Default::default());
    Arc::new(LogConfig {
        compact: true,
        delete: false,
        segment_bytes: 600,
        delete_retention_ms: DELETE_RETENTION_MS,
        ..LogConfig::clone(&defaults)
    })
}

/// A log, driven step by step as the broker's cleaner, flusher and fetcher do.
struct Stage {
    disk: MemDisk,
    log: Log<MemDisk>,
    now: Timestamp,
    sequence: i32,
}

impl Stage {
    /// Both transactions are in the first segment, and three other segments follow.
    fn new() -> Stage {
        let (disk, now) = (MemDisk::default(), Timestamp(10_000));
        let log = Log::create(disk.clone(), DIR, config(), Offset(0), now).unwrap();
        let mut stage = Stage { disk, log, now, sequence: 0 };
        stage.transaction("aborted", false);
        stage.transaction("committed", true);
        (1..=3).for_each(|key| stage.write_segment(key));
        stage.checkpoint();
        stage
    }

    fn append(&mut self, batch: &[u8]) {
        self.log.stage(BytesMut::from(batch), LeaderEpoch(0), self.now).unwrap();
        self.log.submit().unwrap();
        assert!(self.log.poll_writes(&mut Context::from_waker(Waker::noop())).is_ready());
    }

    fn transaction(&mut self, key: &str, is_committed: bool) {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.flags = attributes::TRANSACTIONAL;
        (builder.producer, builder.base_sequence) = (Some((PRODUCER, 0)), self.sequence);
        self.sequence += 1;
        builder.push(self.now.0, Some(key.as_bytes()), Some(b"v"), &[]);
        self.append(&builder.build());
        self.append(&Marker { is_committed, coordinator_epoch: 0 }.batch(PRODUCER, 0, self.now));
    }

    /// Writes a record that fills a segment.
    fn write_segment(&mut self, key: u8) {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(self.now.0, Some(&[key]), Some(&[0; 500]), &[]);
        self.append(&builder.build());
    }

    fn sync(&self, files: &[MemFile], dirs: &[String]) {
        let dirs: Vec<&str> = dirs.iter().map(String::as_str).collect();
        ready(&mut self.disk.sync(files, &dirs)).unwrap().unwrap();
    }

    fn sync_dir(&self) {
        self.sync(&[], &[DIR.into()]);
    }

    fn sync_set(&mut self, set: &SyncSet<MemDisk>) {
        self.sync(&set.files, &set.dirs);
        for (from, to) in &set.renames {
            self.disk.rename(from, to).unwrap();
            self.sync_dir();
        }
        self.log.synced(set);
    }

    fn checkpoint(&mut self) {
        let set = self.log.checkpoint_set().unwrap();
        assert!(!set.is_partial);
        self.sync_set(&set);
    }

    fn truncate(&mut self, to: Offset) {
        self.log.lower_recovery_point(to);
        let set = self.log.truncate(to, self.now).unwrap();
        self.sync_set(&set);
    }

    /// Starts a run after `delete.retention.ms` has passed.
    fn start_run(&mut self) -> Compaction<MemDisk> {
        self.now.0 += 2 * DELETE_RETENTION_MS;
        let (now, expiry) = (self.now, Expiry::by(self.now));
        self.log.compact(self.log.log_end(), &CompactionRules { now, expiry, memory_bytes: 9_999, seed: 1 })
    }

    /// Runs a compaction until it has swapped a segment in, and does not sync the renames. Returns `None` if the run changes
    /// nothing.
    fn replace(&mut self) -> Option<Replaced> {
        let mut run = self.start_run();
        loop {
            match ready(&mut pin!(run.step())).expect("MemDisk never blocks").unwrap() {
                Step::Read(_) => {}
                Step::Done => return None,
                Step::Replace(new) => {
                    self.sync(&new.files, &new.dirs);
                    return Some(self.log.replace(*new).unwrap().expect("the log was not truncated"));
                }
            }
        }
    }

    /// Like [`Stage::replace`], for a run that has work to do. Syncs the renames.
    fn replace_durably(&mut self) -> Replaced {
        let replaced = self.replace().expect("the run changes a segment");
        self.sync_dir();
        replaced
    }

    fn retire(&mut self, replaced: &Replaced) {
        let renamed = self.log.retire(replaced).unwrap();
        self.log.retired(replaced);
        renamed.iter().for_each(|path| self.disk.remove(path).unwrap());
    }

    /// Of the unsynced changes to the directory, only the renames of the first segment survive. POSIX allows that.
    fn lose_power(&mut self) {
        let after = self.disk.after_power_loss();
        for extension in ["log", "index", "timeindex"] {
            let path = format!("{DIR}/{:020}.{extension}", 0);
            if let Some(contents) = read_file(&self.disk, &path).unwrap() {
                ready(&mut pin!(replace_file(&after, &path, contents.into()))).unwrap().unwrap();
            }
        }
        let known = Known { recovery_point: self.log.recovery_point(), ..Known::default() };
        self.log = Log::open(after.clone(), DIR, config(), known, self.now).unwrap().0;
        self.disk = after;
        self.checkpoint();
    }

    /// Reads the producer's records as Kafka's consumer does: an abort lasts from its first offset to the next abort marker.
    /// Returns the number of those markers.
    fn consume(&self) -> usize {
        let (mut next, mut keys, mut is_aborted, mut markers) = (Offset(0), Vec::new(), false, 0);
        while next < self.log.log_end() {
            let slice = self.log.read(next, 10_000, true, self.log.log_end()).unwrap().unwrap();
            let mut aborts = self.log.aborted_in(next, &slice).unwrap();
            for (_, batch) in batches(&slice.region().read().unwrap()) {
                next = batch.last_offset() + 1;
                while aborts.first().is_some_and(|abort| abort.first < next) {
                    aborts.remove(0);
                    is_aborted = true;
                }
                match Marker::of(&batch) {
                    Some(marker) if !marker.is_committed => (is_aborted, markers) = (false, markers + 1),
                    None if batch.is_transactional() && !is_aborted => {
                        keys.extend(records(batch.payload()).map(|record| record.key.unwrap().to_vec()));
                    }
                    _ => {}
                }
            }
        }
        assert!(keys == [b"committed"], "{SKIPPED}: {keys:?}");
        markers
    }
}

/// With the bug the consumer skips the record, and without it the schedule passes.
fn is_found(name: &str, schedule: fn()) {
    without_bugs(schedule);
    let panic = with_bug(name, || catch_unwind(schedule)).expect_err("the bug is injected");
    assert!(said(&*panic).starts_with(SKIPPED), "{}", said(&*panic));
}

#[test]
fn a_power_loss_keeps_the_next_runs_rename_and_not_the_removal() {
    is_found("compaction/syncs-no-index-removal", || {
        let mut stage = Stage::new();
        let replaced = stage.replace_durably();
        stage.retire(&replaced);
        stage.replace().expect("the run removes the marker");
        stage.lose_power();
        assert_eq!(stage.consume(), 0);
    });
}

#[test]
fn the_tail_is_truncated_between_replace_and_retire() {
    is_found("compaction/forgets-stale-indexes", || {
        let mut stage = Stage::new();
        let replaced = stage.replace_durably();
        stage.truncate(stage.log.log_end() + -1);
        stage.retire(&replaced);
        stage.write_segment(4);
        stage.checkpoint();
        stage.replace_durably();
        stage.lose_power();
        assert_eq!(stage.consume(), 0);
    });
}

#[test]
fn the_compacted_segment_is_truncated_and_written_again_before_retire() {
    is_found("compaction/forgets-stale-indexes", || {
        let mut stage = Stage::new();
        stage.replace_durably();
        stage.truncate(Offset(0));
        stage.transaction("committed", true);
        stage.checkpoint();
        stage.lose_power();
        assert_eq!(stage.consume(), 0);
    });
}

#[test]
fn retire_keeps_an_index_that_was_written_after_a_truncation() {
    without_bugs(|| {
        let mut stage = Stage::new();
        let replaced = stage.replace_durably();
        stage.truncate(Offset(0));
        stage.transaction("committed", true);
        stage.transaction("aborted", false);
        stage.checkpoint();
        assert_eq!(stage.log.retire(&replaced).unwrap(), [""; 0]);
        stage.lose_power();
        assert_eq!(stage.consume(), 1);
    });
}

#[test]
fn a_run_fails_before_retire() {
    is_found("compaction/forgets-stale-indexes", || {
        let mut stage = Stage::new();
        stage.replace_durably();
        stage.replace();
        stage.lose_power();
        assert_eq!(stage.consume(), 1);
    });
}

#[test]
fn a_restored_index_stays_while_a_later_segment_is_replaced() {
    is_found("compaction/forgets-stale-indexes", || {
        let mut stage = Stage::new();
        stage.replace_durably();
        stage.lose_power();
        [2, 4].into_iter().for_each(|key| stage.write_segment(key));
        stage.checkpoint();
        // This run leaves the first segment as it is.
        let replaced = stage.replace_durably();
        stage.retire(&replaced);
        stage.replace();
        stage.lose_power();
        assert_eq!(stage.consume(), 1);
    });
}
