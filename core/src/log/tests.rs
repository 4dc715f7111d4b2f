//! The log against a slow, obvious twin: a list of batches.

use std::task::Waker;

use proptest::prelude::*;

use super::{
    lookup::{FoundRecord, LookupError, Searched},
    recovery::{Known, OpenError},
    truncate::Unfit,
    *,
};
use crate::{
    env::{File, Region, disk::Trouble, mem::MemDisk},
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    record::{BatchBuilder, Codec, HEADER_BYTES, batch::batches, builder::seal},
    types::ProducerId,
};

pub(crate) const CONFIG: LogConfig = LogConfig {
    segment_bytes: 1000,
    segment_ms: i64::MAX,
    segment_index_bytes: 10 << 20,
    index_interval_bytes: 200,
    retention_ms: None,
    retention_bytes: None,
    codec: None,
    delete: true,
    compact: false,
    min_cleanable_ratio: 0.0,
    min_compaction_lag_ms: 0,
    max_compaction_lag_ms: i64::MAX,
    delete_retention_ms: 1_000,
    max_message_bytes: 1 << 20,
    log_append_time: false,
    timestamp_before_max_ms: i64::MAX,
    timestamp_after_max_ms: i64::MAX,
    flush_messages: 1,
    flush_after: None,
    min_insync_replicas: 1,
    validate_compressed: false,
    file_delete_delay_ms: 0,
};
const DIR: &str = "t-0";
const NOW: Timestamp = Timestamp(0);

#[derive(Clone, Debug)]
enum Step {
    /// Records in the batch, size of each, timestamp.
    Append(usize, usize, i64),
    Epoch,
    Sync,
    Checkpoint,
    ProcessCrash,
    PowerLoss,
    CleanRestart,
    AdvanceStart(usize),
    /// Cut to so many hundredths of the offsets; whether the process ends before that is synced.
    Truncate(usize, bool),
    /// As a follower takes it.
    Fetched(usize, i64),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (1..4usize, 0..150usize, 0..1000i64).prop_map(|(n, size, t)| Step::Append(n, size, t)),
        1 => Just(Step::Epoch),
        3 => Just(Step::Sync),
        2 => Just(Step::Checkpoint),
        1 => Just(Step::ProcessCrash),
        1 => Just(Step::PowerLoss),
        1 => Just(Step::CleanRestart),
        1 => (0..100usize).prop_map(Step::AdvanceStart),
        2 => (0..101usize, any::<bool>()).prop_map(|(at, ends)| Step::Truncate(at, ends)),
        3 => (1..4usize, 0..1000i64).prop_map(|(n, t)| Step::Fetched(n, t)),
    ]
}

/// The expected contents of a log: offset and timestamp of each record, last offset and bytes of each batch.
#[derive(Default)]
struct Twin {
    records: Vec<(i64, i64)>,
    batches: Vec<(i64, bytes::Bytes)>,
    start: i64,
    durable: usize,
    recovery_point: i64,
    sequence: i32,
    epoch: i32,
    /// Where the log's first segment began when it was cut.
    cut_above: Vec<Offset>,
}

impl Twin {
    fn cut(&mut self, to: i64) {
        self.batches.retain(|(last, _)| *last < to);
        self.records.truncate(self.batches.last().map_or(0, |(last, _)| *last as usize + 1));
        self.sequence = self.records.len() as i32;
        self.durable = self.durable.min(self.batches.len());
        let end = self.records.len() as i64;
        self.recovery_point = self.recovery_point.min(end);
        self.start = self.start.min(end);
    }
}

pub(crate) fn complete(log: &mut Log<MemDisk>) {
    log.submit().unwrap();
    assert!(log.poll_writes(&mut Context::from_waker(Waker::noop())).is_ready());
}

fn sync(log: &mut Log<MemDisk>, disk: &MemDisk, set: SyncSet<MemDisk>) {
    let dirs: Vec<&str> = set.dirs.iter().map(String::as_str).collect();
    assert!(crate::env::ready(&mut disk.sync(&set.files, &dirs)).unwrap().is_ok());
    for (from, to) in &set.renames {
        disk.rename(from, to).unwrap();
        assert!(crate::env::ready(&mut disk.sync(&[], &[DIR])).unwrap().is_ok());
    }
    log.synced(&set);
}

fn run(steps: Vec<Step>) {
    let mut disk = MemDisk::default();
    let config = Arc::new(CONFIG);
    let mut log = Log::create(disk.clone(), DIR, config.clone(), Offset(0), NOW).unwrap();
    let set = log.checkpoint_set().unwrap();
    sync(&mut log, &disk, set);
    let mut twin = Twin::default();
    for step in steps {
        match step {
            Step::Append(count, size, timestamp) => append(&mut log, &mut twin, count, size, timestamp),
            Step::Epoch => {
                twin.epoch += 1;
                log.begin_epoch(LeaderEpoch(twin.epoch));
            }
            Step::Sync => {
                let set = log.sync_set().unwrap();
                sync(&mut log, &disk, set);
                twin.durable = twin.batches.len();
            }
            Step::Checkpoint | Step::CleanRestart => {
                let set = log.checkpoint_set().unwrap();
                sync(&mut log, &disk, set);
                log.drop_snapshots();
                twin.durable = twin.batches.len();
                twin.recovery_point = twin.records.len() as i64;
                if matches!(step, Step::CleanRestart) {
                    log = reopen(&disk, &mut twin, true);
                }
            }
            Step::ProcessCrash => {
                log = reopen(&disk, &mut twin, false);
                twin.durable = twin.batches.len();
            }
            Step::PowerLoss => {
                disk = disk.after_power_loss();
                twin.batches.truncate(twin.durable);
                twin.records.truncate(twin.batches.last().map_or(0, |(last, _)| *last as usize + 1));
                twin.sequence = twin.records.len() as i32;
                log = reopen(&disk, &mut twin, false);
            }
            Step::AdvanceStart(percent) => {
                // Only what is durable may be deleted: the high watermark holds it.
                let durable = twin.durable.checked_sub(1).map_or(0, |at| twin.batches[at].0 + 1);
                let to = durable * percent as i64 / 100;
                twin.start = twin.start.max(to);
                log.advance_start(Offset(twin.start));
                log.delete_below_start(Offset(twin.start), NOW).unwrap();
            }
            Step::Truncate(percent, ends) => {
                let to = twin.start + (twin.records.len() as i64 - twin.start) * percent as i64 / 100;
                let first = |twin: &Twin| twin.batches.iter().position(|(last, _)| to <= *last);
                let begins =
                    first(&twin).map_or(to, |at| at.checked_sub(1).map_or(0, |at| twin.batches[at].0 + 1));
                if begins < twin.start {
                    continue;
                }
                log.lower_recovery_point(Offset(to));
                let written = log.recovery_point();
                let set = log.truncate(Offset(to), NOW).unwrap();
                twin.cut(to);
                // The checkpoint keeps this recovery point until the next one is written.
                twin.recovery_point = written.0;
                twin.cut_above.push(log.segments[0].base);
                if ends {
                    log = reopen(&disk, &mut twin, false);
                    twin.durable = twin.batches.len();
                } else {
                    sync(&mut log, &disk, set);
                    twin.durable = twin.batches.len();
                }
            }
            Step::Fetched(count, timestamp) => fetch(&mut log, &mut twin, count, timestamp),
        }
        compare(&log, &twin);
    }
}

fn append(log: &mut Log<MemDisk>, twin: &mut Twin, count: usize, size: usize, timestamp: i64) {
    let mut builder = BatchBuilder::new(if size.is_multiple_of(2) { Codec::None } else { Codec::Lz4 });
    builder.producer = Some((ProducerId(1), 0));
    builder.base_sequence = twin.sequence;
    for n in 0..count {
        let timestamp = timestamp + n as i64 % 2;
        builder.push(timestamp, None, Some(&vec![7; size]), &[]);
        twin.records.push((twin.records.len() as i64, timestamp));
    }
    twin.sequence += count as i32;
    let base = log.stage(BytesMut::from(&builder.build()[..]), LeaderEpoch(twin.epoch), NOW).unwrap();
    assert_eq!(base.0 as usize, twin.records.len() - count);
    complete(log);
    let mut bytes = builder.build().to_vec();
    bytes[..8].copy_from_slice(&base.0.to_be_bytes());
    bytes[12..16].copy_from_slice(&twin.epoch.to_be_bytes());
    twin.batches.push((twin.records.len() as i64 - 1, bytes.into()));
}

/// A batch comes from a leader, of its epoch or of the one that the log ends in; and once more, and from an epoch that is
/// not fetched in.
fn fetch(log: &mut Log<MemDisk>, twin: &mut Twin, count: usize, timestamp: i64) {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.producer = Some((ProducerId(1), 0));
    builder.base_sequence = twin.sequence;
    // A follower no longer leads: end its epoch.
    log.end_epoch();
    let before = twin.batches.last().map_or(LeaderEpoch(0), |(_, bytes)| epoch_of(bytes));
    let epoch = if timestamp % 2 == 0 { before } else { LeaderEpoch(twin.epoch) };
    builder.leader_epoch = epoch;
    builder.base_offset = log.log_end();
    for _ in 0..count {
        builder.push(timestamp, None, Some(b"fetched"), &[]);
        twin.records.push((twin.records.len() as i64, timestamp));
    }
    twin.sequence += count as i32;
    let batch = builder.build();
    assert_eq!(log.stage_fetched(batch.clone(), LeaderEpoch(epoch.0 - 1), NOW).unwrap(), Err(Unfit::Epoch));
    assert_eq!(
        log.stage_fetched(batch.slice(1..), LeaderEpoch(twin.epoch), NOW).unwrap(),
        Err(Unfit::Damaged)
    );
    let mut behind = batch.to_vec();
    behind[..8].copy_from_slice(&(log.log_end() + 1).0.to_be_bytes());
    assert_eq!(log.stage_fetched(behind.into(), LeaderEpoch(twin.epoch), NOW).unwrap(), Err(Unfit::Gap));
    let fetched_in = LeaderEpoch(twin.epoch);
    assert_eq!(log.stage_fetched(batch.clone(), fetched_in, NOW).unwrap(), Ok(()));
    assert_eq!(log.stage_fetched(batch.clone(), fetched_in, NOW).unwrap(), Err(Unfit::Overlaps));
    complete(log);
    twin.batches.push((twin.records.len() as i64 - 1, batch));
}

fn epoch_of(batch: &Bytes) -> LeaderEpoch {
    BatchView::new(batch).unwrap().leader_epoch()
}

fn reopen(disk: &MemDisk, twin: &mut Twin, clean: bool) -> Log<MemDisk> {
    let known = Known {
        recovery_point: Offset(twin.recovery_point),
        log_start: Offset(twin.start),
        clean,
        cache_in_doubt: true,
    };
    let (mut log, _) = Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW).unwrap();
    assert!(clean || log.needs_sync() || log.log_end() == log.durable_end());
    if !twin.cut_above.is_empty() {
        // Segments before the log's start may have gone only now.
        twin.cut_above.push(log.segments[0].base);
    }
    let set = log.sync_set().unwrap();
    sync(&mut log, disk, set);
    log
}

/// The first record that is as late, as a broker finds it.
fn find_timestamp(log: &Log<MemDisk>, timestamp: i64) -> Result<Option<FoundRecord>, LookupError> {
    let mut from = Offset(0);
    loop {
        from = match log.search_time(timestamp, from, log.completed_end())? {
            None => return Ok(None),
            Some(Searched::UpTo(next)) => next,
            Some(Searched::In(batch)) => match batch.search(&mut { DECOMPRESSED_SIZE_MAX_BYTES })? {
                None => batch.next,
                found => return Ok(found),
            },
        };
    }
}

fn compare(log: &Log<MemDisk>, twin: &Twin) {
    assert_eq!((log.log_start().0, log.log_end().0), (twin.start, twin.records.len() as i64));
    // Every offset is read as the batch that holds it, and as many after it as fit.
    for offset in (twin.start..log.log_end().0).step_by(3) {
        let slice =
            log.read(Offset(offset), 1, true, log.completed_end()).unwrap().expect("there is a batch");
        let bytes = slice.region().read().unwrap();
        let (_, view) = batches(&bytes).next().unwrap();
        let (last, expected) = twin.batches.iter().find(|(last, _)| offset <= *last).unwrap();
        assert_eq!(view.last_offset().0, *last);
        assert_eq!(&bytes[..expected.len()], &expected[..]);
    }
    for timestamp in [0, 300, 700, 999, 1001] {
        let expected = twin.records.iter().find(|(offset, t)| twin.start <= *offset && timestamp <= *t);
        let found = find_timestamp(log, timestamp).unwrap();
        assert_eq!(found.map(|f| (f.offset.0, f.timestamp)), expected.copied());
    }
    // Every record is of the epoch that its batch says.
    for (last, bytes) in twin.batches.iter().filter(|(last, _)| twin.start <= *last) {
        assert_eq!(log.epochs().epoch_at(Offset(*last)), Some(epoch_of(bytes)), "offset {last}");
    }
    // A cut below a snapshot that a power loss took leaves of what was deleted before nothing.
    let producers = |from: Offset| {
        let mut producers = ProducerState::default();
        let views = twin.batches.iter().map(|(_, bytes)| BatchView::new(bytes).unwrap());
        views.filter(|view| from <= view.base_offset()).for_each(|view| _ = producers.note(&view));
        producers
    };
    let is_known = *log.producers() == producers(Offset(0));
    assert!(is_known || twin.cut_above.iter().any(|base| *log.producers() == producers(*base)));
    let file_bytes: u64 = log.segments.iter().map(|s| s.file(&log.disk).unwrap().len().unwrap()).sum();
    assert_eq!(file_bytes, log.size_bytes());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]
    #[test]
    fn the_log_is_a_list_of_batches_whatever_happens(steps in proptest::collection::vec(step(), 1..60)) {
        run(steps);
    }
}

/// A log of four batches of 100 bytes of value, two synced, and its disk.
fn four_batches(recovery_point: bool) -> (MemDisk, Twin) {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    let mut twin = Twin::default();
    for n in 0..4 {
        append(&mut log, &mut twin, 1, 100, n);
        if n == 1 && recovery_point {
            let set = log.checkpoint_set().unwrap();
            sync(&mut log, &disk, set);
            twin.recovery_point = 2;
        }
    }
    (disk, twin)
}

fn damage(disk: &MemDisk, at: u64) {
    let file = disk.open(&segment::path(DIR, Offset(0), "log"), OpenMode::Existing).unwrap();
    let mut byte = [0];
    file.read_at(at, &mut byte).unwrap();
    drop(disk.submit(&file, at, &mut vec![Bytes::from(vec![byte[0] ^ 1])]));
}

#[test]
fn damage_above_the_recovery_point_cuts_and_below_it_is_reported() {
    let (disk, twin) = four_batches(true);
    let batch_bytes = twin.batches[0].1.len() as u64;
    let open = |disk: &MemDisk| {
        let known =
            Known { recovery_point: Offset(2), log_start: Offset(0), clean: false, cache_in_doubt: true };
        Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW)
    };
    damage(&disk, 3 * batch_bytes + 80);
    let (log, report) = open(&disk).unwrap();
    assert_eq!((log.log_end(), report.cut_bytes), (Offset(3), batch_bytes));
    damage(&disk, batch_bytes + 80);
    let error = open(&disk).err().expect("it is damaged").to_string();
    assert_eq!(
        error,
        format!(
            "t-0/00000000000000000000.log is damaged at byte {batch_bytes}, where it was durable: a checksum is wrong"
        )
    );
    assert!(open(&disk).is_err(), "nothing was changed");
}

#[test]
fn a_first_segment_whose_name_is_gone_is_damage_only_where_it_was_durable() {
    for (recovery_point, is_durable) in [(0, false), (1, true)] {
        let disk = MemDisk::default();
        let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
        let mut twin = Twin::default();
        (0..20).for_each(|n| append(&mut log, &mut twin, 1, 100, n));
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
    let (disk, twin) = four_batches(true);
    let known = Known { recovery_point: Offset(2), log_start: Offset(3), clean: false, cache_in_doubt: true };
    let open = || Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW).map(|(log, _)| log.log_end());
    assert_eq!(open().unwrap(), Offset(4));
    damage(&disk, twin.batches[0].1.len() as u64 + 80);
    let error = open().unwrap_err().to_string();
    assert!(error.ends_with("where it was durable: a checksum is wrong"), "{error}");
}

#[test]
fn a_removed_segment_that_came_back_is_removed_again() {
    for (recovery_point, is_damage) in [(30, false), (31, true)] {
        let disk = MemDisk::default();
        let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
        let mut twin = Twin::default();
        (0..20).for_each(|n| append(&mut log, &mut twin, 1, 100, n));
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

/// A client had deleted all records, and the file was emptied since: there were records behind them.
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
            Err(error) => assert!(is_damage && error.to_string().ends_with("had records"), "{error}"),
        }
    }
}

#[test]
fn epochs_that_the_page_cache_alone_has_are_written_again() {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    let mut twin = Twin::default();
    append(&mut log, &mut twin, 1, 100, 0);
    let set = log.checkpoint_set().unwrap();
    sync(&mut log, &disk, set);
    twin.recovery_point = 1;
    twin.epoch = 1;
    log.begin_epoch(LeaderEpoch(1));
    append(&mut log, &mut twin, 1, 100, 1);
    // The file is written, and the process ends before it is synced.
    drop(log.checkpoint_set().unwrap());
    let mut log = reopen(&disk, &mut twin, false);
    let set = log.checkpoint_set().unwrap();
    sync(&mut log, &disk, set);
    twin.recovery_point = 2;
    let log = reopen(&disk.after_power_loss(), &mut twin, false);
    assert_eq!((log.log_end(), log.epochs().latest()), (Offset(2), Some(LeaderEpoch(1))));
}

#[test]
fn what_a_clean_stop_left_goes_on_to_the_end_of_its_file() {
    for (cut_bytes, said) in
        [(1, "the file does not end with a whole batch"), (0, "the segment ends too early")]
    {
        let (disk, twin) = four_batches(false);
        let (size, batch_bytes) =
            (twin.batches.iter().map(|b| b.1.len() as u64).sum::<u64>(), twin.batches[3].1.len() as u64);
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

/// Four batches in a log that was closed cleanly, and how it is opened again.
fn closed_cleanly(config: LogConfig) -> (MemDisk, impl Fn(&MemDisk) -> Result<Log<MemDisk>, OpenError>) {
    let (disk, mut twin) = (MemDisk::default(), Twin::default());
    let config = Arc::new(config);
    let mut log = Log::create(disk.clone(), DIR, config.clone(), Offset(0), NOW).unwrap();
    (0..4).for_each(|n| append(&mut log, &mut twin, 1, 100, 500 + n));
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

/// As after `rsync` without `--delete`, over the directory of a topic that was made again.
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
fn a_damaged_index_is_made_anew_from_its_segment() {
    let (disk, open) = closed_cleanly(CONFIG);
    let path = segment::path(DIR, Offset(0), "index");
    let read = || crate::env::disk::read_file(&disk, &path).unwrap().unwrap();
    let whole = read();
    let mut damaged = whole.clone();
    *damaged.last_mut().expect("it has an entry") ^= 1;
    let file = disk.open(&path, OpenMode::Existing).unwrap();
    drop(disk.submit(&file, 0, &mut vec![damaged.into()]));
    assert_eq!(open(&disk).unwrap().log_end(), Offset(4));
    assert_eq!(read(), whole);
}

/// A raised offset in an entry ended every start after a crash with a broken assertion.
#[test]
fn no_wrong_bit_in_an_index_keeps_a_log_from_opening_after_a_crash() {
    let config = Arc::new(LogConfig { segment_bytes: 100_000, ..CONFIG });
    let known = Known { recovery_point: Offset(12), ..Known::default() };
    for (ending, bit) in ["index", "timeindex"].into_iter().flat_map(|e| (0..320).map(move |bit| (e, bit))) {
        let (disk, mut twin) = (MemDisk::default(), Twin::default());
        let mut log = Log::create(disk.clone(), DIR, config.clone(), Offset(0), NOW).unwrap();
        (0..12).for_each(|n| append(&mut log, &mut twin, 1, 100, n));
        let set = log.checkpoint_set().unwrap();
        sync(&mut log, &disk, set);
        (12..15).for_each(|n| append(&mut log, &mut twin, 1, 100, n));
        let path = segment::path(DIR, Offset(0), ending);
        let mut bytes = crate::env::disk::read_file(&disk, &path).unwrap().unwrap();
        bytes[bit / 8] ^= 1 << (bit % 8);
        drop(disk.submit(&disk.open(&path, OpenMode::Existing).unwrap(), 0, &mut vec![bytes.into()]));
        let (log, report) = Log::open(disk.clone(), DIR, config.clone(), known, NOW).unwrap();
        assert_eq!((log.log_end(), report.cut_bytes), (Offset(15), 0), "bit {bit} of the {ending}");
    }
}

/// A broker refused to start because its log seemed ahead of the metadata, and a controller's seemed the newest.
#[test]
fn an_epoch_that_no_batch_has_is_not_believed() {
    let (disk, open) = closed_cleanly(CONFIG);
    let right = open(&disk).unwrap().epochs().latest();
    let file = disk.open(&format!("{DIR}/{EPOCHS_FILE}"), OpenMode::Truncate).unwrap();
    drop(disk.submit(&file, 0, &mut vec!["0\n1\n80 0\n".into()]));
    assert_eq!(open(&disk).unwrap().epochs().latest(), right);
}

/// Readers skipped records, searches by time came late, and a start removed sound segments.
#[test]
fn no_wrong_bit_of_an_offset_or_an_index_gives_a_wrong_answer() {
    let known = Known { recovery_point: Offset(48), clean: true, ..Known::default() };
    let config = Arc::new(LogConfig { segment_bytes: 1_500, ..CONFIG });
    for (ending, bit) in
        ["log", "index", "timeindex"].into_iter().flat_map(|e| (0..400).map(move |bit| (e, bit)))
    {
        let (disk, mut twin) = (MemDisk::default(), Twin::default());
        let mut log = Log::create(disk.clone(), DIR, config.clone(), Offset(0), NOW).unwrap();
        (0..24).for_each(|n| append(&mut log, &mut twin, 2, 50, 1_000 + 10 * n));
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
        let path = segment::path(DIR, Offset(0), ending);
        let mut bytes = crate::env::disk::read_file(&disk, &path).unwrap().unwrap();
        let batch = crate::record::batch::batches(&bytes).nth(bit / 8).filter(|_| ending == "log");
        // Of a batch, the last byte of its offset.
        let at = if ending == "log" { batch.map(|(at, _)| at + 7) } else { Some(bit / 8) };
        let Some(byte) = at.and_then(|at| bytes.get_mut(at)) else { continue };
        *byte ^= 1 << (bit % 8);
        drop(disk.submit(&disk.open(&path, OpenMode::Existing).unwrap(), 0, &mut vec![bytes.into()]));
        let opened = Log::open(disk.clone(), DIR, config.clone(), known, NOW);
        assert_eq!(disk.list(DIR).unwrap(), names, "bit {bit} of the {ending}");
        let Ok((log, _)) = opened else { continue };
        for (from, right) in (0..).zip(places) {
            assert!(
                place(&log, from).ok().is_none_or(|at| at == right),
                "bit {bit} of the {ending}: offset {from}"
            );
        }
        if ending == "index" {
            assert!(
                times(&log).iter().zip(&right).all(|(found, right)| found.is_none() || found == right),
                "bit {bit}"
            );
        }
    }
}

#[test]
fn a_missing_time_index_is_made_anew_from_its_segment() {
    let (disk, open) = closed_cleanly(CONFIG);
    let path = segment::path(DIR, Offset(0), "timeindex");
    let read = || crate::env::disk::read_file(&disk, &path).unwrap();
    let whole = read();
    disk.remove(&path).unwrap();
    assert_eq!(open(&disk).unwrap().log_end(), Offset(4));
    assert_eq!(read(), whole);
}

/// A segment of records without timestamps has an empty time index too, so that none is rebuilt at each start.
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
    // The largest timestamp is 503, and seems to be 247.
    let last = file.len().unwrap() - 12;
    drop(disk.submit(&file, last, &mut vec![Bytes::copy_from_slice(&247i64.to_be_bytes())]));
    let log = open(&disk).unwrap();
    assert_eq!(count(&log, 1_400), None);
    assert_eq!(count(&log, 1_600), Some(4));
}

#[test]
fn a_stale_batch_with_a_wrong_offset_is_not_believed() {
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

#[test]
fn records_that_nobody_can_read_are_no_failure_of_the_disk() {
    let mut log = Log::create(MemDisk::default(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    let mut builder = BatchBuilder::new(Codec::Gzip);
    builder.push(5, None, Some(b"value"), &[]);
    let mut batch = builder.build().to_vec();
    // No gzip file begins so.
    batch[HEADER_BYTES] ^= 1;
    seal(&mut batch);
    log.stage(BytesMut::from(&batch[..]), LeaderEpoch(0), NOW).unwrap();
    complete(&mut log);
    assert!(matches!(find_timestamp(&log, 5), Err(LookupError::Unreadable(_))));
    let latest = log.search_latest().unwrap().expect("it holds a record");
    assert!(matches!(latest.search(&mut 1000), Err(LookupError::Unreadable(_))));
    assert!(find_timestamp(&log, 6).unwrap().is_none());
}

/// A controller confirmed what lay on no disk: the write had no room at first, and was made while a sync ran.
#[test]
fn a_sync_covers_no_write_that_is_made_again_meanwhile() {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    log.await_room();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(b"value"), &[]);
    log.stage(BytesMut::from(&builder.build()[..]), LeaderEpoch(0), NOW).unwrap();
    disk.fill(true);
    log.submit().unwrap();
    // The failure may be known by then, or not.
    let unknown = log.sync_set().unwrap();
    assert!(log.poll_writes(&mut Context::from_waker(Waker::noop())).is_ready() && log.lacks_room());
    let known = log.sync_set().unwrap();
    disk.fill(false);
    log.write_again().unwrap();
    complete(&mut log);
    for set in [unknown, known] {
        log.synced(&set);
        assert_eq!((log.completed_end(), log.durable_end()), (Offset(1), Offset(0)));
    }
    let set = log.sync_set().unwrap();
    sync(&mut log, &disk, set);
    assert_eq!(log.durable_end(), Offset(1));
}

#[test]
fn plain_records_have_no_bound_but_the_topics_own() {
    let config = LogConfig { max_message_bytes: 100 << 20, ..CONFIG };
    let mut log = Log::create(MemDisk::default(), DIR, Arc::new(config), Offset(0), NOW).unwrap();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(&vec![7; DECOMPRESSED_SIZE_MAX_BYTES + 1]), &[]);
    builder.push(2, None, Some(b"value"), &[]);
    log.stage(BytesMut::from(&builder.build()[..]), LeaderEpoch(0), NOW).unwrap();
    complete(&mut log);
    let found = find_timestamp(&log, 2).unwrap().expect("it is there");
    assert_eq!(found.offset, Offset(1));
}

#[test]
fn opening_reads_nothing_that_the_checkpoints_cover() {
    let (disk, config) = (MemDisk::default(), Arc::new(LogConfig { segment_bytes: 1 << 20, ..CONFIG }));
    let mut log = Log::create(disk.clone(), DIR, config.clone(), Offset(0), NOW).unwrap();
    for n in 0..40 {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(n, None, Some(&[7; 100]), &[]);
        log.stage(BytesMut::from(&builder.build()[..]), LeaderEpoch(0), NOW).unwrap();
        complete(&mut log);
    }
    let set = log.checkpoint_set().unwrap();
    sync(&mut log, &disk, set);
    // A header that cannot be walked over: whoever came by would stop with an error.
    let at = log.segments[0].find(&disk, Offset(10)).unwrap().unwrap().position;
    let file = disk.open(&segment::path(DIR, Offset(0), "log"), OpenMode::Existing).unwrap();
    drop(disk.submit(&file, at + 8, &mut vec![Bytes::from_static(&[0xff; 4])]));
    assert!(log.segments[0].find(&disk, Offset(10)).is_err());
    for clean in [true, false] {
        let (log_start, recovery_point) = (Offset(0), log.log_end());
        let known = Known { recovery_point, log_start, clean, cache_in_doubt: false };
        let (opened, _) = Log::open(disk.clone(), DIR, config.clone(), known, NOW).unwrap();
        assert_eq!(opened.log_end(), Offset(40));
    }
}

#[test]
fn a_log_that_is_cut_within_its_first_batch_begins_anew() {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    let mut twin = Twin::default();
    append(&mut log, &mut twin, 3, 10, 5);
    append(&mut log, &mut twin, 3, 10, 5);
    log.advance_start(Offset(4));
    let epoch = log.epochs().latest().expect("there are records");
    let set = log.truncate(Offset(5), NOW).unwrap();
    sync(&mut log, &disk, set);
    assert_eq!((log.log_start(), log.log_end(), log.durable_end()), (Offset(4), Offset(4), Offset(4)));
    let set = log.restart_at(Offset(100), NOW).unwrap();
    sync(&mut log, &disk, set);
    // Records from 100 on are of a later epoch. The records below are not known to be of the epoch before.
    assert_eq!(log.epochs().end_of(epoch, log.log_end()), None);
    let known =
        Known { recovery_point: Offset(0), log_start: Offset(100), clean: false, cache_in_doubt: true };
    let (log, _) = Log::open(disk.clone(), DIR, Arc::new(CONFIG), known, NOW).unwrap();
    assert_eq!((log.log_start(), log.log_end(), log.size_bytes()), (Offset(100), Offset(100), 0));
    assert_eq!(disk.list(DIR).unwrap(), ["00000000000000000100.log"]);
}

#[test]
fn what_retention_left_between_its_removals_goes_at_the_next_start() {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, Arc::new(CONFIG), Offset(0), NOW).unwrap();
    let mut twin = Twin::default();
    for _ in 0..60 {
        append(&mut log, &mut twin, 2, 120, 5);
    }
    let set = log.checkpoint_set().unwrap();
    sync(&mut log, &disk, set);
    let segments = |disk: &MemDisk| -> Vec<String> {
        disk.list(DIR).unwrap().into_iter().filter(|name| name.ends_with(".log")).collect()
    };
    let before = segments(&disk);
    assert!(5 < before.len(), "{before:?}");
    // Of three that were removed, the name of the one between came back.
    for gone in [&before[0], &before[2]] {
        disk.remove(&format!("{DIR}/{gone}")).unwrap();
    }
    let start: i64 = before[3].trim_end_matches(".log").parse().unwrap();
    (twin.start, twin.recovery_point) = (start, twin.records.len() as i64);
    let log = reopen(&disk, &mut twin, false);
    compare(&log, &twin);
    assert_eq!(segments(&disk), before[3..]);
}

/// The look for removed logs kept a descriptor for each.
#[test]
fn a_look_for_the_file_opens_none() {
    let disk = MemDisk::default();
    let mut log = Log::create(disk.clone(), DIR, CONFIG.into(), Offset(0), NOW).unwrap();
    log.close_idle();
    assert!(log.is_in_place().unwrap());
    assert!(!log.segments[0].is_open());
    disk.remove(DIR).unwrap();
    assert!(log.is_in_place().is_err_and(|e| e.kind() == io::ErrorKind::NotFound));
}
