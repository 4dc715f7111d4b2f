//! Tests recovery of logs whose files are corrupt, missing or mixed with those of another log.

use super::*;

/// Writes four batches with 100-byte values. With `recovery_point`, a checkpoint covers the first two.
fn four_batches(recovery_point: bool) -> (MemDisk, Model) {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    let mut model = Model::default();
    for n in 0..4 {
        append(&mut log, &mut model, 1, 100, n);
        if n == 1 && recovery_point {
            let set = log.checkpoint_set().unwrap();
            sync(&mut log, &disk, set);
            model.recovery_point = 2;
        }
    }
    (disk, model)
}

fn damage(disk: &MemDisk, at: u64) {
    let file = disk.open(&segment::path(DIR, Offset(0), "log"), OpenMode::Existing).unwrap();
    let mut byte = [0];
    file.read_at(at, &mut byte).unwrap();
    drop(disk.submit(&file, at, &mut vec![Bytes::from(vec![byte[0] ^ 1])]));
}

#[test]
fn corruption_is_truncated_above_the_recovery_point_and_reported_below_it() {
    let (disk, model) = four_batches(true);
    let batch_bytes = model.batches[0].1.len() as u64;
    let open = |disk: &MemDisk| {
        let known =
            Known { recovery_point: Offset(2), log_start: Offset(0), clean: false, cache_in_doubt: true };
        Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW)
    };
    damage(&disk, 3 * batch_bytes + 80);
    let (log, report) = open(&disk).unwrap();
    assert_eq!((log.log_end(), report.cut_bytes), (Offset(3), batch_bytes));
    damage(&disk, batch_bytes + 80);
    let error = open(&disk).err().expect("the log is corrupt").to_string();
    assert_eq!(
        error,
        format!(
            "t-0/00000000000000000000.log is damaged at byte {batch_bytes}, in data that had been synced: a checksum is wrong"
        )
    );
    assert!(open(&disk).is_err(), "nothing was changed");
}

#[test]
fn a_first_segment_whose_name_is_gone_is_damage_only_where_it_was_durable() {
    for (recovery_point, is_durable) in [(0, false), (1, true)] {
        let disk = MemDisk::default();
        let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
        let mut model = Model::default();
        (0..20).for_each(|n| append(&mut log, &mut model, 1, 100, n));
        assert!(1 < log.segments.len());
        disk.remove(&segment::path(DIR, Offset(0), "log")).unwrap();
        let files = disk.list(DIR).unwrap();
        let known = Known {
            recovery_point: Offset(recovery_point),
            log_start: Offset(0),
            clean: false,
            cache_in_doubt: true,
        };
        match Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW) {
            Ok((log, _)) => {
                assert!(!is_durable);
                assert_eq!((log.log_start(), log.log_end(), log.segments.len()), (Offset(0), Offset(0), 1));
            }
            Err(error) => {
                assert!(is_durable && matches!(error, OpenError::Beheaded { .. }), "{error}");
                assert_eq!(disk.list(DIR).unwrap(), files, "nothing was changed");
            }
        }
    }
}

#[test]
fn damage_before_the_logs_start_takes_nothing_that_follows() {
    let (disk, model) = four_batches(true);
    let known = Known { recovery_point: Offset(2), log_start: Offset(3), clean: false, cache_in_doubt: true };
    let open = || Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW).map(|(log, _)| log.log_end());
    assert_eq!(open().unwrap(), Offset(4));
    damage(&disk, model.batches[0].1.len() as u64 + 80);
    let error = open().unwrap_err().to_string();
    assert!(error.ends_with("in data that had been synced: a checksum is wrong"), "{error}");
}

#[test]
fn a_removed_segment_that_came_back_is_removed_again() {
    for (recovery_point, is_damage) in [(30, false), (31, true)] {
        let disk = MemDisk::default();
        let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
        let mut model = Model::default();
        (0..20).for_each(|n| append(&mut log, &mut model, 1, 100, n));
        let known = Known {
            recovery_point: Offset(recovery_point),
            log_start: Offset(30),
            clean: false,
            cache_in_doubt: true,
        };
        match Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW) {
            Ok((log, _)) => {
                assert!(!is_damage, "the record at offset 30 was durable");
                assert_eq!((log.log_start(), log.log_end(), log.segments.len()), (Offset(30), Offset(30), 1));
            }
            Err(error) => assert!(is_damage && error.to_string().ends_with("ends too early"), "{error}"),
        }
    }
}

/// A client deleted all records, and the file was later emptied. It may have held newer records too.
#[test]
fn an_empty_file_before_the_start_is_damage_where_it_was_durable() {
    for (recovery_point, is_damage) in [(29, false), (30, true)] {
        let disk = MemDisk::default();
        let _ = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
        let known = Known {
            recovery_point: Offset(recovery_point),
            log_start: Offset(30),
            clean: false,
            cache_in_doubt: false,
        };
        match Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW) {
            Ok((log, _)) => assert!(!is_damage && log.log_end() == Offset(30)),
            Err(error) => {
                assert!(is_damage && error.to_string().ends_with("should contain records"), "{error}")
            }
        }
    }
}

#[test]
fn epochs_that_the_page_cache_alone_has_are_written_again() {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    let mut model = Model::default();
    append(&mut log, &mut model, 1, 100, 0);
    let set = log.checkpoint_set().unwrap();
    sync(&mut log, &disk, set);
    model.recovery_point = 1;
    model.epoch = 1;
    log.begin_epoch(LeaderEpoch(1));
    append(&mut log, &mut model, 1, 100, 1);
    // The file is written, and the process ends before it is synced.
    drop(log.checkpoint_set().unwrap());
    let mut log = reopen(&disk, &mut model, false);
    let set = log.checkpoint_set().unwrap();
    sync(&mut log, &disk, set);
    model.recovery_point = 2;
    let log = reopen(&disk.after_power_loss(), &mut model, false);
    assert_eq!((log.log_end(), log.epochs().latest()), (Offset(2), Some(LeaderEpoch(1))));
}

/// Regression test: in a tiered log, these records were assigned the last epoch of the remote records, and
/// were then treated as corrupt.
#[test]
fn records_that_a_crash_brings_back_have_their_epochs() {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    let mut model = Model::default();
    for epoch in 0..3 {
        model.epoch = epoch;
        log.begin_epoch(LeaderEpoch(epoch));
        (0..2).for_each(|_| append(&mut log, &mut model, 1, 20, 0));
    }
    let (all, set) = (log.epochs().clone(), log.checkpoint_set().unwrap());
    sync(&mut log, &disk, set);
    model.recovery_point = 6;
    // The log start has advanced to offset 3 in this file, but not yet in the directory's checkpoint.
    let file = disk.open(&format!("{DIR}/{EPOCHS_FILE}"), OpenMode::Truncate).unwrap();
    drop(disk.submit(&file, 0, &mut vec!["0\n2\n1 3\n2 4\n".into()]));
    assert_eq!(*reopen(&disk, &mut model, false).epochs(), all);
}

#[test]
fn a_short_segment_after_a_clean_shutdown_is_corrupt() {
    for (cut_bytes, said) in
        [(1, "the file does not end with a whole batch"), (0, "the segment ends too early")]
    {
        let (disk, model) = four_batches(false);
        let (size, batch_bytes) =
            (model.batches.iter().map(|b| b.1.len() as u64).sum::<u64>(), model.batches[3].1.len() as u64);
        let open = || {
            let known =
                Known { recovery_point: Offset(4), log_start: Offset(0), clean: true, cache_in_doubt: false };
            // No batch has an index entry.
            let config = LogConfig { index_interval_bytes: u64::MAX, ..CONFIG };
            Log::open(disk.clone(), DIR, Arc::new(config), known, NOW).map(|(log, _)| log.log_end())
        };
        assert_eq!(open().unwrap(), Offset(4));
        let file = disk.open(&segment::path(DIR, Offset(0), "log"), OpenMode::Existing).unwrap();
        file.set_len(size - batch_bytes + cut_bytes).unwrap();
        let error = open().unwrap_err();
        assert_eq!(error.trouble(), Trouble::Damaged, "{error}");
        assert!(error.to_string().ends_with(said), "{error}");
    }
}

/// Writes four batches and closes the log cleanly. Returns the disk and a function that reopens the log.
fn closed_cleanly(config: LogConfig) -> (MemDisk, impl Fn(&MemDisk) -> Result<Log<MemDisk>, OpenError>) {
    let (disk, mut model) = (MemDisk::default(), Model::default());
    let config = Arc::new(config);
    let mut log = Log::create(disk.clone(), DIR, config.clone(), Offset(0), NOW).unwrap();
    (0..4).for_each(|n| append(&mut log, &mut model, 1, 100, 500 + n));
    log.finish();
    let set = log.checkpoint_set().unwrap();
    sync(&mut log, &disk, set);
    let known = Known { recovery_point: Offset(4), log_start: Offset(0), clean: true, cache_in_doubt: false };
    (disk, move |disk| Log::open(disk.clone(), DIR, config.clone(), known, NOW).map(|(log, _)| log))
}

#[test]
fn a_copy_beside_a_segment_takes_nothing_from_the_log() {
    let (disk, open) = closed_cleanly(CONFIG);
    let copies = ["00000000000000000000.bak.log", "00000000000000000002.log.bak", "2.log", "notes.tmp"];
    for name in copies {
        let file = disk.open(&format!("{DIR}/{name}"), OpenMode::Truncate).unwrap();
        drop(disk.submit(&file, 0, &mut vec![Bytes::from_static(b"mine")]));
    }
    assert_eq!(open(&disk).unwrap().log_end(), Offset(4));
    let found = disk.list(DIR).unwrap();
    assert!(copies.iter().all(|name| found.iter().any(|there| there == name)), "{found:?}");
}

/// This happens after `rsync` without `--delete` over the directory of a recreated topic.
#[test]
fn segments_behind_a_clean_end_are_moved_aside() {
    let (disk, open) = closed_cleanly(CONFIG);
    let stranger = segment::path(DIR, Offset(9), "log");
    let file = disk.open(&stranger, OpenMode::Truncate).unwrap();
    drop(disk.submit(&file, 0, &mut vec![Bytes::from_static(b"another log's")]));
    assert_eq!(open(&disk).unwrap().log_end(), Offset(4));
    assert!(disk.open(&format!("{stranger}.stray"), OpenMode::Existing).is_ok());
}

#[test]
fn a_corrupt_index_is_rebuilt() {
    let (disk, open) = closed_cleanly(CONFIG);
    let path = segment::path(DIR, Offset(0), "index");
    let read = || crate::env::disk::read_file(&disk, &path).unwrap().unwrap();
    let whole = read();
    let mut damaged = whole.clone();
    *damaged.last_mut().expect("the index has an entry") ^= 1;
    let file = disk.open(&path, OpenMode::Existing).unwrap();
    drop(disk.submit(&file, 0, &mut vec![damaged.into()]));
    assert_eq!(open(&disk).unwrap().log_end(), Offset(4));
    assert_eq!(read(), whole);
}

/// Regression test: an index entry with too high an offset failed an assertion at every startup after a
/// crash.
#[test]
fn no_wrong_bit_in_an_index_keeps_a_log_from_opening_after_a_crash() {
    let config = Arc::new(LogConfig { segment_bytes: 100_000, ..CONFIG });
    let known = Known { recovery_point: Offset(12), ..Known::default() };
    for (extension, bit) in ["index", "timeindex"].into_iter().flat_map(|e| (0..320).map(move |bit| (e, bit)))
    {
        let (disk, mut model) = (MemDisk::default(), Model::default());
        let mut log = Log::create(disk.clone(), DIR, config.clone(), Offset(0), NOW).unwrap();
        (0..12).for_each(|n| append(&mut log, &mut model, 1, 100, n));
        let set = log.checkpoint_set().unwrap();
        sync(&mut log, &disk, set);
        (12..15).for_each(|n| append(&mut log, &mut model, 1, 100, n));
        let path = segment::path(DIR, Offset(0), extension);
        let mut bytes = crate::env::disk::read_file(&disk, &path).unwrap().unwrap();
        bytes[bit / 8] ^= 1 << (bit % 8);
        drop(disk.submit(&disk.open(&path, OpenMode::Existing).unwrap(), 0, &mut vec![bytes.into()]));
        let (log, report) = Log::open(disk.clone(), DIR, config.clone(), known, NOW).unwrap();
        assert_eq!((log.log_end(), report.cut_bytes), (Offset(15), 0), "bit {bit} of the {extension}");
    }
}

/// Regression test: a corrupt epoch made a broker's log seem ahead of the metadata, so that it refused to
/// start, and made a controller's log seem the most up to date.
#[test]
fn an_epoch_that_no_batch_has_is_not_trusted() {
    let (disk, open) = closed_cleanly(CONFIG);
    let right = open(&disk).unwrap().epochs().latest();
    let file = disk.open(&format!("{DIR}/{EPOCHS_FILE}"), OpenMode::Truncate).unwrap();
    drop(disk.submit(&file, 0, &mut vec!["0\n1\n80 0\n".into()]));
    assert_eq!(open(&disk).unwrap().epochs().latest(), right);
}

/// Regression test: consumers skipped records, timestamp lookups overshot, and recovery removed intact
/// segments.
#[test]
fn no_wrong_bit_of_an_offset_or_an_index_gives_a_wrong_answer() {
    let known = Known { recovery_point: Offset(48), clean: true, ..Known::default() };
    let config = Arc::new(LogConfig { segment_bytes: 1_500, ..CONFIG });
    for (extension, bit) in
        ["log", "index", "timeindex"].into_iter().flat_map(|e| (0..400).map(move |bit| (e, bit)))
    {
        let (disk, mut model) = (MemDisk::default(), Model::default());
        let mut log = Log::create(disk.clone(), DIR, config.clone(), Offset(0), NOW).unwrap();
        (0..24).for_each(|n| append(&mut log, &mut model, 2, 50, 1_000 + 10 * n));
        log.finish();
        let set = log.checkpoint_set().unwrap();
        sync(&mut log, &disk, set);
        let place = |log: &Log<MemDisk>, from| {
            let mut slice =
                log.read(Offset(from), 0, true, Offset(48))?.ok_or(io::ErrorKind::UnexpectedEof)?;
            slice.check(Offset(from)).map(|()| slice.at)
        };
        let times = |log: &Log<MemDisk>| -> Vec<_> {
            (0..24)
                .map(|n| {
                    find_timestamp(log, 1_000 + 10 * n).map(|found| found.map(|found| found.offset)).ok()
                })
                .collect()
        };
        let places: Vec<u64> = (0..48).map(|from| place(&log, from).unwrap()).collect();
        let (right, names) = (times(&log), disk.list(DIR).unwrap());
        let path = segment::path(DIR, Offset(0), extension);
        let mut bytes = crate::env::disk::read_file(&disk, &path).unwrap().unwrap();
        let batch = crate::record::batch::batches(&bytes).nth(bit / 8).filter(|_| extension == "log");
        // In a batch, corrupt the last byte of the base offset.
        let at = if extension == "log" { batch.map(|(at, _)| at + 7) } else { Some(bit / 8) };
        let Some(byte) = at.and_then(|at| bytes.get_mut(at)) else { continue };
        *byte ^= 1 << (bit % 8);
        drop(disk.submit(&disk.open(&path, OpenMode::Existing).unwrap(), 0, &mut vec![bytes.into()]));
        let opened = Log::open(disk.clone(), DIR, config.clone(), known, NOW);
        assert_eq!(disk.list(DIR).unwrap(), names, "bit {bit} of the {extension}");
        let Ok((log, _)) = opened else { continue };
        for (from, right) in (0..).zip(places) {
            assert!(
                place(&log, from).ok().is_none_or(|at| at == right),
                "bit {bit} of the {extension}: offset {from}"
            );
        }
        if extension == "index" {
            assert!(
                times(&log).iter().zip(&right).all(|(found, right)| found.is_none() || found == right),
                "bit {bit}"
            );
        }
    }
}

#[test]
fn a_missing_time_index_is_rebuilt() {
    let (disk, open) = closed_cleanly(CONFIG);
    let path = segment::path(DIR, Offset(0), "timeindex");
    let read = || crate::env::disk::read_file(&disk, &path).unwrap();
    let whole = read();
    disk.remove(&path).unwrap();
    assert_eq!(open(&disk).unwrap().log_end(), Offset(4));
    assert_eq!(read(), whole);
}

/// An empty time index is not rebuilt at startup, because it is normal for records without timestamps.
#[test]
fn an_emptied_time_index_makes_no_record_old() {
    let (disk, open) = closed_cleanly(LogConfig { retention_ms: Some(1_000), ..CONFIG });
    let path = segment::path(DIR, Offset(0), "timeindex");
    disk.open(&path, OpenMode::Existing).unwrap().set_len(0).unwrap();
    let at = |now: i64| retention_clock::RetentionClock::new(Mono(0), Timestamp(now)).time(Timestamp(now));
    let log = open(&disk).unwrap();
    let count = |now| log.expired(Offset(4), Some(at(now))).map(|gone| gone.to.0);
    assert_eq!((count(1_400), count(1_600)), (None, Some(4)));
}

#[test]
fn a_damaged_time_index_makes_no_record_old() {
    let (disk, open) = closed_cleanly(LogConfig { retention_ms: Some(1_000), ..CONFIG });
    let path = segment::path(DIR, Offset(0), "timeindex");
    let at = |now: i64| retention_clock::RetentionClock::new(Mono(0), Timestamp(now)).time(Timestamp(now));
    let count = |log: &Log<MemDisk>, now| log.expired(Offset(4), Some(at(now))).map(|gone| gone.to.0);
    let file = disk.open(&path, OpenMode::Existing).unwrap();
    // Corrupt the largest timestamp from 503 to 247.
    let last = file.len().unwrap() - 12;
    drop(disk.submit(&file, last, &mut vec![Bytes::copy_from_slice(&247i64.to_be_bytes())]));
    let log = open(&disk).unwrap();
    assert_eq!(count(&log, 1_400), None);
    assert_eq!(count(&log, 1_600), Some(4));
}

#[test]
fn a_stale_batch_with_a_wrong_offset_is_truncated() {
    let (disk, _) = four_batches(false);
    let (log, _) = Log::open(
        disk.clone(),
        DIR,
        Arc::new(CONFIG),
        Known { recovery_point: Offset(0), log_start: Offset(0), clean: false, cache_in_doubt: true },
        NOW,
    )
    .unwrap();
    assert_eq!(log.log_end(), Offset(4));
    // The checksum does not cover the base offset: byte 7 of the last batch.
    let at = log.segments[0].find(&disk, Offset(3)).unwrap().unwrap().position + 7;
    let file = disk.open(&segment::path(DIR, Offset(0), "log"), OpenMode::Existing).unwrap();
    drop(disk.submit(&file, at, &mut vec![Bytes::from_static(&[9])]));
    let (log, _) = Log::open(
        disk,
        DIR,
        Arc::new(CONFIG),
        Known { recovery_point: Offset(0), log_start: Offset(0), clean: false, cache_in_doubt: true },
        NOW,
    )
    .unwrap();
    assert_eq!(log.log_end(), Offset(3));
}
