//! Recovery from the state of a light checkpoint.

use std::task::{Context, Waker};

use bytes::{Bytes, BytesMut};
use ottla_core::{
    config::BrokerConfig,
    env::{
        Disk, OpenMode,
        disk::{begin_write, read_file},
        mem::MemDisk,
        ready,
    },
    log::{
        Log, SyncSet,
        recovery::{Known, OpenError, Recovery, Report},
        state::LogState,
    },
    record::{BatchBuilder, Codec},
    types::{LeaderEpoch, Offset, ProducerId, Timestamp},
};
use proptest::prelude::*;

const DIR: &str = "t-0";
const SEGMENT: &str = "t-0/00000000000000000000.log";
const NOW: Timestamp = Timestamp(1_000_000);
const VALUE_BYTES: usize = 3_000;

/// A log with a full checkpoint after its first record.
fn create(disk: &MemDisk) -> Log<MemDisk> {
    let config = BrokerConfig::default().log_config(&Default::default());
    let mut log = Log::create(disk.clone(), DIR, config, Offset(0), NOW).unwrap();
    append(&mut log, 0, 0);
    full_checkpoint(disk, &mut log);
    log
}

/// Every tenth record begins a leader epoch.
fn append(log: &mut Log<MemDisk>, producer: i64, age_ms: i64) {
    let (mut batch, offset) = (BatchBuilder::new(Codec::None), log.log_end().0 as i32);
    (batch.producer, batch.base_sequence) = (Some((ProducerId(producer), 0)), offset);
    batch.push(NOW.0 + i64::from(offset) - age_ms, None, Some(&[b'v'; VALUE_BYTES]), &[]);
    log.stage(BytesMut::from(&batch.build()[..]), LeaderEpoch(offset / 10), NOW).unwrap();
    log.submit().unwrap();
    assert!(log.poll_writes(&mut Context::from_waker(Waker::noop())).is_ready());
}

fn sync(disk: &MemDisk, log: &mut Log<MemDisk>, set: &SyncSet<MemDisk>) {
    ready(&mut disk.sync(&set.files, &[])).unwrap().unwrap();
    set.renames.iter().for_each(|(from, to)| disk.rename(from, to).unwrap());
    ready(&mut disk.sync(&[], &[DIR, ""])).unwrap().unwrap();
    log.synced(set);
}

fn full_checkpoint(disk: &MemDisk, log: &mut Log<MemDisk>) {
    let set = log.checkpoint_set().unwrap();
    sync(disk, log, &set);
}

fn light_checkpoint(disk: &MemDisk, log: &mut Log<MemDisk>) -> LogState {
    let set = log.light_checkpoint_set().unwrap().expect("the log needs no full checkpoint");
    assert_eq!((set.files.len(), set.dirs.len()), (1, 0), "only the segment is synced");
    sync(disk, log, &set);
    set.state.unwrap()
}

fn recover(
    disk: &MemDisk,
    point: Offset,
    state: Option<&LogState>,
) -> Result<(Log<MemDisk>, Report), OpenError> {
    let config = BrokerConfig::default().log_config(&Default::default());
    let known = Known { recovery_point: point, ..Known::default() };
    Log::recover(disk.clone(), DIR, config, known, Recovery { state, ..Recovery::default() }, NOW)
}

/// The files of a log after a full checkpoint.
fn files(disk: &MemDisk, log: &mut Log<MemDisk>) -> Vec<(String, Option<Vec<u8>>)> {
    full_checkpoint(disk, log);
    let read = |name: String| (name.clone(), read_file(disk, &format!("{DIR}/{name}")).unwrap());
    disk.list(DIR).unwrap().into_iter().map(read).collect()
}

proptest! {
    #[test]
    fn a_power_loss_changes_no_derived_file_and_recovery_reads_only_the_end(
        records in prop::collection::vec((0..3i64, prop::sample::select(vec![0, 0, 7, 5_000])), 2..60),
        full_at in any::<prop::sample::Index>(),
    ) {
        let disk = MemDisk::default();
        let (mut log, full_at) = (create(&disk), full_at.index(records.len()));
        for (at, (producer, age_ms)) in records.into_iter().enumerate() {
            if at == full_at {
                full_checkpoint(&disk, &mut log);
            }
            append(&mut log, producer, age_ms);
        }
        let state = light_checkpoint(&disk, &mut log);
        let after = disk.after_power_loss();
        let (mut opened, report) = recover(&after, log.recovery_point(), Some(&state)).unwrap();
        prop_assert!(report.scanned_bytes < 3 * VALUE_BYTES as u64, "{report:?}");
        prop_assert_eq!(files(&after, &mut opened), files(&disk, &mut log));
    }
}

#[test]
fn corruption_below_the_end_of_a_state_is_no_torn_write() {
    let disk = MemDisk::default();
    let mut log = create(&disk);
    (0..5).for_each(|_| append(&mut log, 0, 0));
    let state = light_checkpoint(&disk, &mut log);
    let file = disk.open(SEGMENT, OpenMode::Existing).unwrap();
    begin_write(&disk, &file, log.size_bytes() - 10, Bytes::from_static(b"x")).unwrap();
    assert!(matches!(recover(&disk, Offset(1), Some(&state)), Err(OpenError::Damaged { .. })));
    // The operator has accepted the loss by removing the recovery point.
    assert_eq!(recover(&disk, Offset(0), Some(&state)).unwrap().0.log_end(), Offset(5));
}

#[test]
fn a_sealed_segment_or_a_large_state_needs_a_full_checkpoint() {
    let mut log = create(&MemDisk::default());
    append(&mut log, 0, 0);
    log.roll_below(log.log_end(), NOW).unwrap();
    assert!(log.light_checkpoint_set().unwrap().is_none());
    let mut log = create(&MemDisk::default());
    (1..500).for_each(|producer| append(&mut log, producer, 0));
    assert!(log.light_checkpoint_set().unwrap().is_none());
}
