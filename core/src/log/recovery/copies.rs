//! Tests which data may be missing from a backup that was copied while the log was being written.

use std::task::{Context, Poll, Waker};

use bytes::BytesMut;

use super::{super::tests::CONFIG, EPOCHS_FILE, Known, Log, OpenError, Report, segment::path};
use crate::{
    env::{Disk, File, OpenMode, disk::read_file, mem::MemDisk, ready},
    record::{BatchBuilder, Codec},
    types::{LeaderEpoch, Offset, ProducerId, Timestamp},
};

const DIR: &str = "t-0";
const NOW: Timestamp = Timestamp(0);
const BATCHES: i64 = 20;

/// Builds a fully checkpointed log of one-record batches in several segments. Returns its disk and the last
/// segment's base offset.
fn original() -> (MemDisk, Offset) {
    original_of(|_| LeaderEpoch(0))
}

/// Like `original`, with `epoch` giving the leader epoch of each offset.
fn original_of(epoch: impl Fn(i64) -> LeaderEpoch) -> (MemDisk, Offset) {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, CONFIG.into(), Offset(0), NOW).unwrap();
    for n in 0..BATCHES {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.producer = Some((ProducerId(7), 0));
        builder.base_sequence = n as i32;
        builder.push(n, None, Some(&[7; 100]), &[]);
        log.stage(BytesMut::from(&builder.build()[..]), epoch(n), NOW).unwrap();
        log.submit().unwrap();
        assert!(matches!(log.poll_writes(&mut Context::from_waker(Waker::noop())), Poll::Ready(Ok(()))));
    }
    let set = log.checkpoint_set().unwrap();
    ready(&mut disk.sync(&set.files, &[DIR, ""])).unwrap().unwrap();
    log.synced(&set);
    let bases = bases(&disk);
    assert!(2 < bases.len(), "there are several segments");
    (disk, bases[bases.len() - 1])
}

fn bases(disk: &MemDisk) -> Vec<Offset> {
    let names = disk.list(DIR).unwrap();
    names.iter().filter_map(|name| name.strip_suffix(".log")?.parse().ok()).map(Offset).collect()
}

fn copied(disk: &MemDisk) -> MemDisk {
    let copy = MemDisk::default();
    copy.create_dir(DIR).unwrap();
    for name in disk.list(DIR).unwrap() {
        let name = format!("{DIR}/{name}");
        let file = copy.open(&name, OpenMode::Create).unwrap();
        drop(copy.submit(&file, 0, &mut vec![read_file(disk, &name).unwrap().unwrap().into()]));
    }
    copy
}

fn log_file(disk: &MemDisk, base: Offset) -> impl File {
    disk.open(&path(DIR, base, "log"), OpenMode::Existing).unwrap()
}

/// Opens the log with a recovery point at the end of the original.
fn open(disk: &MemDisk, is_copy: bool) -> Result<(Log<MemDisk>, Report), OpenError> {
    let known =
        Known { recovery_point: Offset(BATCHES), log_start: Offset(0), clean: false, cache_in_doubt: false };
    let open = if is_copy { Log::open_copy } else { Log::open };
    open(disk.clone(), DIR, CONFIG.into(), known, NOW)
}

#[test]
fn a_copy_may_lack_the_end_of_the_log() {
    let (original, last) = original();
    let size = log_file(&original, last).len().unwrap();
    let batch_bytes = size / (BATCHES - last.0) as u64;
    for left in 0..size {
        let disk = copied(&original);
        log_file(&disk, last).set_len(left).unwrap();
        assert!(matches!(open(&disk, false), Err(OpenError::Damaged { .. })), "{left} bytes are left");
        let (log, report) = open(&disk, true).unwrap();
        let end = last + (left / batch_bytes) as i64;
        assert_eq!((log.log_end(), report.copied_to), (end, Some(end)), "{left} bytes are left");
        assert_eq!(log.recovery_point(), Offset(0), "the copy was not synced");
        assert_eq!(report.last_producer, Some(ProducerId(7)));
    }
    let (log, report) = open(&copied(&original), true).unwrap();
    assert_eq!((log.log_end(), report.copied_to), (Offset(BATCHES), None));
}

#[test]
fn a_copy_may_lack_what_retention_removed() {
    let (original, _) = original();
    let disk = copied(&original);
    disk.remove(&path(DIR, Offset(0), "log")).unwrap();
    let first = bases(&disk)[0];
    assert!(matches!(open(&disk, false), Err(OpenError::Beheaded { .. })));
    let (log, _) = open(&disk, true).unwrap();
    assert_eq!((log.log_start(), log.log_end()), (first, Offset(BATCHES)));
}

#[test]
fn other_damage_to_a_copy_is_damage() {
    let (original, last) = original();
    let refuses = |disk: &MemDisk, what: &str| {
        let before: Vec<_> = disk.list(DIR).unwrap();
        assert!(matches!(open(disk, true), Err(OpenError::Damaged { .. })), "{what}");
        assert_eq!(disk.list(DIR).unwrap(), before, "{what}");
    };
    let middle = bases(&original)[1];
    let disk = copied(&original);
    disk.remove(&path(DIR, middle, "log")).unwrap();
    refuses(&disk, "a segment between others is missing");
    let disk = copied(&original);
    let file = log_file(&disk, middle);
    file.set_len(file.len().unwrap() - 1).unwrap();
    refuses(&disk, "a segment before others is cut off");
    let disk = copied(&original);
    let file = disk.open(&path(DIR, last, "log"), OpenMode::Existing).unwrap();
    drop(disk.submit(&file, 80, &mut vec![vec![0].into()]));
    refuses(&disk, "a record of the last segment has changed");
}

#[test]
fn the_epochs_of_a_copy_are_those_of_its_batches() {
    let (original, _) = original();
    let disk = copied(&original);
    // The segments were copied first. The epoch file was copied after the original had been truncated to
    // offset 15 and had continued in epoch 3.
    let epochs = disk.open(&format!("{DIR}/{EPOCHS_FILE}"), OpenMode::Truncate).unwrap();
    drop(disk.submit(&epochs, 0, &mut vec!["0\n2\n0 0\n3 15\n".into()]));
    let end = |log: &Log<MemDisk>| log.epochs().end_of(LeaderEpoch(0), log.log_end());
    let (log, _) = open(&disk, false).unwrap();
    let (copy, _) = open(&disk, true).unwrap();
    for log in [&log, &copy] {
        assert_eq!(
            (end(log), log.epochs().latest()),
            (Some((LeaderEpoch(0), Offset(BATCHES))), Some(LeaderEpoch(0)))
        );
    }
}

#[test]
fn the_epoch_file_of_a_backup_is_not_trusted() {
    let (original, _) = original_of(|offset| LeaderEpoch(i32::from(12 <= offset)));
    let disk = copied(&original);
    let epochs = disk.open(&format!("{DIR}/{EPOCHS_FILE}"), OpenMode::Truncate).unwrap();
    drop(disk.submit(&epochs, 0, &mut vec!["0\n2\n0 0\n1 15\n".into()]));
    for (is_copy, end) in [(false, 15), (true, 12)] {
        let (log, _) = open(&disk, is_copy).unwrap();
        assert_eq!(log.epochs().end_of(LeaderEpoch(0), log.log_end()), Some((LeaderEpoch(0), Offset(end))));
    }
}

/// Regression test: a second `cp -a` left a segment of an earlier topic in place. The log end offset moved
/// back, and later records could never be read.
#[test]
fn a_segment_of_another_log_is_damage() {
    let (disk, _) = original();
    let stray = path(DIR, Offset(BATCHES - 1), "log");
    let mut log = Log::create(disk.clone(), "other", CONFIG.into(), Offset(BATCHES - 1), NOW).unwrap();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(0, None, Some(b"earlier"), &[]);
    for _ in 0..3 {
        log.stage(BytesMut::from(&builder.build()[..]), LeaderEpoch(0), NOW).unwrap();
        log.submit().unwrap();
        assert!(matches!(log.poll_writes(&mut Context::from_waker(Waker::noop())), Poll::Ready(Ok(()))));
    }
    assert!(disk.open(&stray, OpenMode::Existing).is_err(), "the last segment has several batches");
    disk.rename(&path("other", Offset(BATCHES - 1), "log"), &stray).unwrap();
    let before = bases(&disk);
    let known =
        Known { recovery_point: Offset(BATCHES), log_start: Offset(0), clean: true, cache_in_doubt: false };
    let why = Log::open(disk.clone(), DIR, CONFIG.into(), known, NOW)
        .err()
        .expect("the log is rejected")
        .to_string();
    assert!(why.contains("files of two logs"), "{why}");
    assert_eq!(bases(&disk), before);
}

/// A later segment with the same base offset would take such a file for its own, with the aborts of other records.
#[test]
fn the_indexes_of_a_missing_segment_are_removed() {
    for is_copy in [false, true] {
        let disk = copied(&original().0);
        let orphans =
            ["index", "timeindex", "txnindex"].map(|extension| path(DIR, Offset(BATCHES + 5), extension));
        orphans.iter().for_each(|path| drop(disk.open(path, OpenMode::Create).unwrap()));
        open(&disk, is_copy).unwrap();
        for path in &orphans {
            assert!(disk.open(path, OpenMode::Existing).is_err(), "{path} is left");
        }
    }
}
