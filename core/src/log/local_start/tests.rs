//! Tests the local start across crashes, truncations and restarts, and the ranges that are uploaded before it
//! advances.

use std::sync::Arc;

use bytes::BytesMut;

use super::*;
use crate::{
    env::{disk::begin_write, mem::MemDisk, ready},
    log::{
        EPOCHS_FILE, LogConfig,
        recovery::Known,
        segment,
        tests::{CONFIG, complete},
    },
    record::{BatchBuilder, Codec, batch::batches, builder::seal},
    types::ProducerId,
};

const DIR: &str = "t-0";
const NOW: Timestamp = Timestamp(0);
const PRODUCER: ProducerId = ProducerId(7);
/// The transaction of [`PRODUCER`] begins in the first segment, and is aborted in the second.
const ABORTED: Aborted =
    Aborted { producer: PRODUCER, first: Offset(1), last: Offset(3), last_stable: Offset(4) };

/// A log with its disk and its lines in the directory's checkpoints.
struct Replica {
    disk: MemDisk,
    log: Log<MemDisk>,
    known: Known,
}

fn config() -> Arc<LogConfig> {
    Arc::new(LogConfig { segment_bytes: 1 << 20, ..CONFIG })
}

fn record(is_transactional: bool) -> BytesMut {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(5, None, Some(b"value"), &[]);
    let mut batch = builder.build().to_vec();
    if is_transactional {
        batch[22] |= 0x10;
        batch[43..51].copy_from_slice(&PRODUCER.0.to_be_bytes());
        batch[51..57].fill(0);
        seal(&mut batch);
    }
    BytesMut::from(&batch[..])
}

impl Replica {
    fn empty() -> Replica {
        let disk = MemDisk::default();
        let log = Log::create(disk.clone(), DIR, config(), Offset(0), NOW).unwrap();
        let mut replica = Replica { disk, log, known: Known::default() };
        replica.sync();
        replica
    }

    /// The segments begin at 0, 2, 4 and 6, and the leader epochs 1, 2 and 4 at 0, 1 and 5.
    fn filled() -> Replica {
        let mut replica = Replica::empty();
        let marker = Marker { is_committed: false, coordinator_epoch: 0 }.batch(PRODUCER, 0, NOW);
        let plain = || record(false);
        for (epoch, batch) in [
            (1, plain()),
            (2, record(true)),
            (2, plain()),
            (2, marker),
            (2, plain()),
            (4, plain()),
            (4, plain()),
        ] {
            replica.append(epoch, batch);
            if replica.log.log_end().0 % 2 == 0 {
                replica.log.roll_now(NOW).unwrap();
            }
        }
        replica.sync();
        replica
    }

    fn append(&mut self, epoch: i32, batch: BytesMut) {
        self.log.stage(batch, LeaderEpoch(epoch), NOW).unwrap();
        complete(&mut self.log);
    }

    fn sync_dir(&self) {
        ready(&mut self.disk.sync(&[], &[DIR])).unwrap().unwrap();
    }

    fn finish(&mut self, set: SyncSet<MemDisk>) {
        let dirs: Vec<&str> = set.dirs.iter().map(String::as_str).collect();
        ready(&mut self.disk.sync(&set.files, &dirs)).unwrap().unwrap();
        set.renames.iter().for_each(|(from, to)| self.disk.rename(from, to).unwrap());
        self.sync_dir();
        self.log.synced(&set);
    }

    fn sync(&mut self) {
        let set = self.log.sync_set().unwrap();
        self.finish(set);
    }

    fn checkpoint(&mut self) {
        let set = self.log.checkpoint_set().unwrap();
        self.finish(set);
        (self.known.recovery_point, self.known.log_start) = (self.log.recovery_point(), self.log.log_start());
    }

    fn start_at(&self, offset: i64) -> LocalStart {
        let snapshot =
            ready(&mut Box::pin(self.log.producers_at(Offset(offset)).snapshot())).unwrap().unwrap();
        LocalStart::new(self.log.log_start(), Offset(offset), self.log.epochs().clone(), &snapshot).unwrap()
    }

    /// Replaces the local start file, and calls `after_step` between the steps.
    fn write(&self, start: &LocalStart, mut after_step: impl FnMut(&Replica)) {
        let file = self.log.open_next_local_start().unwrap();
        begin_write(&self.disk, &file, 0, start.to_file().into()).unwrap();
        after_step(self);
        ready(&mut self.disk.sync(&[file], &[])).unwrap().unwrap();
        self.log.rename_local_start().unwrap();
        after_step(self);
        self.sync_dir();
    }

    fn advance(&mut self, offset: i64) {
        self.checkpoint();
        let start = self.start_at(offset);
        self.write(&start, |_| ());
        self.log.advance_local_start(&start);
        self.log.delete_below_start(Offset(0), NOW).unwrap();
        self.sync_dir();
    }

    fn open(&self, disk: MemDisk) -> Result<Replica, OpenError> {
        let (log, _) = Log::open(disk.clone(), DIR, config(), self.known, NOW)?;
        Ok(Replica { disk, log, known: self.known })
    }

    /// Returns the replica as recovered after a power loss, and after a process crash.
    fn crashes(&self) -> [Replica; 2] {
        let copy = MemDisk::default();
        copy.create_dir(DIR).unwrap();
        for name in self.disk.list(DIR).unwrap() {
            let path = format!("{DIR}/{name}");
            let bytes = read_file(&self.disk, &path).unwrap().unwrap();
            begin_write(&copy, &copy.open(&path, OpenMode::Truncate).unwrap(), 0, bytes.into()).unwrap();
        }
        [self.disk.after_power_loss(), copy].map(|disk| self.open(disk).unwrap())
    }

    /// The log start, the local start and the log end.
    fn offsets(&self) -> [i64; 3] {
        [self.log.log_start().0, self.log.local_start().0, self.log.log_end().0]
    }

    fn epochs(&self) -> Vec<i32> {
        (self.log.log_start().0..self.log.log_end().0)
            .map(|at| self.log.epochs().epoch_at(Offset(at)).unwrap().0)
            .collect()
    }

    fn remove_files(&self, is_removed: impl Fn(&str) -> bool) {
        for name in self.disk.list(DIR).unwrap().iter().filter(|name| is_removed(name)) {
            self.disk.remove(&format!("{DIR}/{name}")).unwrap();
        }
    }
}

#[test]
fn a_crash_at_any_step_of_local_retention_keeps_the_log_start_and_the_epochs() {
    let mut replica = Replica::filled();
    replica.checkpoint();
    let check = |replica: &Replica, local_starts: &[i64]| {
        for recovered in replica.crashes() {
            let [log_start, local_start, end] = recovered.offsets();
            assert!(local_starts.contains(&local_start), "{local_start}");
            assert_eq!((log_start, end, recovered.epochs()), (0, 7, vec![1, 2, 2, 2, 2, 4, 4]));
            assert_eq!(recovered.log.aborted_between(Offset(0), Offset(2)), [ABORTED]);
        }
    };
    let start = replica.start_at(2);
    replica.write(&start, |replica| check(replica, &[0, 2]));
    check(&replica, &[2]);
    replica.log.advance_local_start(&start);
    assert!(!replica.log.delete_below_start(Offset(0), NOW).unwrap().is_empty());
    check(&replica, &[2]);
    replica.sync_dir();
    check(&replica, &[2]);
    assert_eq!(replica.log.first_base(), Offset(2));
}

#[test]
fn recovery_finishes_a_deletion_only_if_it_has_begun() {
    let mut replica = Replica::filled();
    replica.checkpoint();
    replica.write(&replica.start_at(6), |_| ());
    let kept = replica.open(replica.disk.clone()).unwrap();
    assert_eq!((kept.offsets(), kept.log.first_base()), ([0, 6, 7], Offset(0)));
    assert!(kept.log.has_segments_below_start());
    replica.disk.remove(&segment::path(DIR, Offset(2), "log")).unwrap();
    let finished = replica.open(replica.disk.clone()).unwrap();
    assert_eq!((finished.offsets(), finished.log.first_base()), ([0, 6, 7], Offset(6)));
}

#[test]
fn the_file_alone_gives_the_epochs_and_transactions_below_the_segments() {
    let mut replica = Replica::filled();
    replica.advance(2);
    replica.remove_files(|name| {
        name == EPOCHS_FILE || name.ends_with(".snapshot") || name.ends_with(".txnindex")
    });
    let recovered = replica.open(replica.disk.clone()).unwrap();
    assert_eq!((recovered.offsets(), recovered.epochs()), ([0, 2, 7], vec![1, 2, 2, 2, 2, 4, 4]));
    assert_eq!(recovered.log.aborted_between(Offset(0), Offset(2)), [ABORTED]);
}

#[test]
fn a_lost_or_damaged_file_does_not_shorten_the_log() {
    let mut replica = Replica::filled();
    replica.advance(4);
    let file = replica.disk.open(&path(DIR), OpenMode::Existing).unwrap();
    begin_write(&replica.disk, &file, 9, vec![0xff].into()).unwrap();
    assert!(matches!(replica.open(replica.disk.clone()), Err(OpenError::Damaged { .. })));
    replica.remove_files(|name| name == LOCAL_START_FILE);
    assert!(matches!(replica.open(replica.disk.clone()), Err(OpenError::Beheaded { .. })));

    let mut replica = Replica::filled();
    replica.advance(2);
    replica.disk.remove(&segment::path(DIR, Offset(2), "log")).unwrap();
    assert!(matches!(replica.open(replica.disk.clone()), Err(OpenError::Beheaded { .. })));
    let copy = Log::open_copy(replica.disk.clone(), DIR, config(), replica.known, NOW);
    assert!(matches!(copy, Err(OpenError::Beheaded { .. })));
}

#[test]
fn the_log_start_rises_through_the_remote_records_and_past_them() {
    let mut replica = Replica::filled();
    replica.advance(4);
    for (start, offsets, epochs) in [(1, [1, 4, 7], vec![2, 2, 2, 2, 4, 4]), (5, [5, 5, 7], vec![4, 4])] {
        replica.log.advance_start(Offset(start));
        replica.checkpoint();
        for recovered in replica.crashes() {
            assert_eq!((recovered.offsets(), &recovered.epochs()), (offsets, &epochs));
        }
    }
}

#[test]
fn a_log_can_be_remote_up_to_its_end() {
    let mut replica = Replica::filled();
    assert_eq!(replica.log.expired_locally((None, Some(0)), Offset(5), None), Some(Offset(4)));
    assert_eq!(replica.log.expired_locally((None, Some(0)), Offset(1), None), None);
    replica.advance(7);
    assert_eq!((replica.offsets(), replica.log.size_bytes()), ([0, 7, 7], 0));
    replica.append(5, record(false));
    replica.sync();
    for recovered in replica.crashes() {
        assert_eq!((recovered.offsets(), recovered.epochs()), ([0, 7, 8], vec![1, 2, 2, 2, 2, 4, 4, 5]));
    }
}

#[test]
fn a_truncation_to_the_local_start_reopens_the_transaction_that_spans_it() {
    let mut replica = Replica::filled();
    replica.advance(2);
    replica.disk.remove(&segment::path(DIR, Offset(2), "snapshot")).unwrap();
    replica.log.snapshots.retain(|offset| *offset != Offset(2));
    replica.log.lower_recovery_point(Offset(2));
    let set = replica.log.truncate(Offset(2), NOW).unwrap();
    replica.finish(set);
    assert_eq!((replica.offsets(), replica.epochs()), ([0, 2, 2], vec![1, 2]));
    assert_eq!(replica.log.last_stable(Offset(2)), ABORTED.first);
    assert_eq!(replica.log.abort_open(LeaderEpoch(5), NOW).unwrap(), 1);
    assert_eq!(replica.log.producers().first_open(), None);
}

#[test]
fn a_crash_while_the_log_is_emptied_leaves_a_prefix_of_it_or_nothing() {
    let mut replica = Replica::filled();
    replica.advance(4);
    replica.log.lower_recovery_point(Offset(0));
    replica.known.recovery_point = replica.log.recovery_point();
    let check = |replica: &Replica, allowed: &[[i64; 3]]| {
        for recovered in replica.crashes() {
            assert!(allowed.contains(&recovered.offsets()), "{:?}", recovered.offsets());
            assert!([1, 2, 2, 2, 2, 4, 4].starts_with(&recovered.epochs()));
        }
    };
    check(&replica, &[[0, 4, 7]]);
    let set = replica.log.restart_at(Offset(0), NOW).unwrap();
    check(&replica, &[[0, 4, 7], [0, 4, 4]]);
    replica.finish(set);
    replica.log.remove_local_start().unwrap();
    check(&replica, &[[0, 4, 4], [0, 0, 0]]);
    replica.sync_dir();
    check(&replica, &[[0, 0, 0]]);
}

#[test]
fn a_crash_at_any_step_of_a_restart_leaves_the_old_log_or_the_new_one() {
    let start = Replica::filled().start_at(2);
    let mut replica = Replica::empty();
    replica.append(9, record(false));
    replica.checkpoint();
    replica.log.lower_recovery_point(start.offset);
    replica.known.recovery_point = replica.log.recovery_point();
    let check = |replica: &Replica, may_be_old: bool| {
        for recovered in replica.crashes() {
            let found = (recovered.offsets(), recovered.epochs(), recovered.log.producers().first_open());
            let is_old = found == ([0, 0, 1], vec![9], None);
            assert!(
                may_be_old && is_old || found == ([0, 2, 2], vec![1, 2], Some(ABORTED.first)),
                "{found:?}"
            );
        }
    };
    replica.write(&start, |replica| check(replica, true));
    check(&replica, false);
    let set = replica.log.restart_from(&start, NOW).unwrap();
    check(&replica, false);
    replica.finish(set);
    check(&replica, false);
    assert_eq!((replica.offsets(), replica.epochs()), ([0, 2, 2], vec![1, 2]));

    replica.append(2, record(false));
    replica.append(2, Marker { is_committed: false, coordinator_epoch: 0 }.batch(PRODUCER, 0, NOW));
    replica.sync();
    assert_eq!(replica.log.aborted_between(Offset(0), Offset(2)), [ABORTED]);
    for recovered in replica.crashes() {
        assert_eq!((recovered.offsets(), recovered.epochs()), ([0, 2, 4], vec![1, 2, 2, 2]));
        assert_eq!(recovered.log.aborted_between(Offset(0), Offset(2)), [ABORTED]);
    }
}

#[test]
fn only_closed_durable_and_stable_records_are_uploaded() {
    let mut replica = Replica::filled();
    let range = |replica: &Replica, from, limit| {
        replica.log.upload_part(Offset(from)..Offset(i64::MAX), Offset(limit)).unwrap()
    };
    assert!(range(&replica, 2, 3).is_none() && range(&replica, 6, 7).is_none());
    assert_eq!(range(&replica, 0, 7).unwrap().aborted, []);
    let mut middle = range(&replica, 3, 7).unwrap();
    assert_eq!((middle.start, middle.end, &middle.aborted[..]), (Offset(3), Offset(4), &[ABORTED][..]));
    let bytes = ready(&mut Box::pin(middle.next_batches(1))).unwrap().unwrap();
    assert_eq!(batches(&bytes).map(|(_, batch)| batch.base_offset()).collect::<Vec<_>>(), [Offset(3)]);
    assert_eq!(bytes.len() as u64, middle.bytes);
    assert_eq!(replica.log.bytes_from(Offset(3)) - replica.log.bytes_from(Offset(4)), middle.bytes);
    assert!(ready(&mut Box::pin(middle.next_batches(1))).unwrap().unwrap().is_empty());

    replica.append(4, record(false));
    replica.log.roll_now(NOW).unwrap();
    assert!(range(&replica, 6, 8).is_none());
    replica.sync();
    let mut last = range(&replica, 6, 8).unwrap();
    let file = replica.disk.open(&segment::path(DIR, Offset(6), "log"), OpenMode::Existing).unwrap();
    begin_write(&replica.disk, &file, last.bytes - 2, vec![0xff].into()).unwrap();
    let error = ready(&mut Box::pin(last.next_batches(1 << 20))).unwrap().unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData);
}

#[test]
fn the_snapshot_at_the_end_of_a_segment_is_replayed_after_a_crash() {
    let replica = Replica::filled();
    for recovered in replica.crashes() {
        assert!(recovered.log.snapshots.is_empty());
        for end in [2, 4, 6] {
            assert_eq!(recovered.start_at(end), replica.start_at(end));
        }
    }
    assert_eq!(replica.start_at(2).producers.first_open(), Some(ABORTED.first));
}
