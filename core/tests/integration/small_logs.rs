//! A small log is checkpointed without a producer snapshot, so only its batches tell recovery about its producers.

use std::{
    sync::Arc,
    task::{Context, Waker},
};

use bytes::BytesMut;
use ottla_core::{
    config::BrokerConfig,
    env::{Disk, mem::MemDisk, ready},
    log::{Log, LogConfig, recovery::Known},
    record::{BatchBuilder, Codec},
    types::{LeaderEpoch, Offset, ProducerId, Timestamp},
};

const DIR: &str = "t-0";
const NOW: Timestamp = Timestamp(10_000);

fn config() -> Arc<LogConfig> {
    BrokerConfig::default().log_config(&Default::default())
}

fn lazy_checkpoint(disk: &MemDisk, log: &mut Log<MemDisk>) {
    let set = log.lazy_checkpoint_set().unwrap();
    ready(&mut disk.sync(&set.files, &[DIR])).unwrap().unwrap();
    log.synced(&set);
}

/// Returns a checkpointed log with one record, whose start has been advanced to its end.
fn emptied_log(disk: &MemDisk, producer: Option<ProducerId>) -> Log<MemDisk> {
    let mut log = Log::create(disk.clone(), DIR, config(), Offset(0), NOW).unwrap();
    let mut batch = BatchBuilder::new(Codec::None);
    if let Some(id) = producer {
        (batch.producer, batch.base_sequence) = (Some((id, 0)), 0);
    }
    batch.push(NOW.0, None, Some(b"value"), &[]);
    log.stage(BytesMut::from(&batch.build()[..]), LeaderEpoch(0), NOW).unwrap();
    log.submit().unwrap();
    assert!(log.poll_writes(&mut Context::from_waker(Waker::noop())).is_ready());
    ready(&mut disk.sync(&[], &[""])).unwrap().unwrap();
    lazy_checkpoint(disk, &mut log);
    assert!(log.is_bare());
    log.advance_start(Offset(1));
    log
}

/// The file system has committed the directory's entries, but not the contents of its new files.
fn after_power_loss(disk: &MemDisk) -> Log<MemDisk> {
    ready(&mut disk.sync(&[], &[DIR])).unwrap().unwrap();
    let known =
        Known { recovery_point: Offset(1), log_start: Offset(1), clean: false, cache_in_doubt: false };
    Log::open(disk.after_power_loss(), DIR, config(), known, NOW).unwrap().0
}

#[test]
fn a_segment_stays_while_it_is_the_only_record_of_a_producer() {
    let disk = MemDisk::default();
    let mut log = emptied_log(&disk, Some(ProducerId(7)));
    log.delete_below_start(Offset(1), NOW).unwrap();
    let mut opened = after_power_loss(&disk);
    assert_eq!(opened.producers().len(), 1);
    assert_eq!(opened.delete_below_start(Offset(1), NOW).unwrap(), [""; 0], "a restart changes nothing");
}

#[test]
fn the_next_checkpoint_stores_the_producer_and_frees_the_segment() {
    let disk = MemDisk::default();
    let mut log = emptied_log(&disk, Some(ProducerId(7)));
    lazy_checkpoint(&disk, &mut log);
    assert!(!log.delete_below_start(Offset(1), NOW).unwrap().is_empty());
    assert_eq!(after_power_loss(&disk).producers().len(), 1);
}

#[test]
fn a_segment_without_producers_is_deleted_at_once() {
    let mut log = emptied_log(&MemDisk::default(), None);
    assert!(!log.delete_below_start(Offset(1), NOW).unwrap().is_empty());
}
