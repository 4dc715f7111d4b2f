//! Erasing trimmed records changes nothing that a consumer or a producer can see.

use super::*;

/// The offset, timestamp, key and value of each record from `from` on, and whether it is aborted.
fn visible(log: &Log<MemDisk>, from: Offset) -> Vec<(Offset, i64, Vec<u8>, bool)> {
    let (mut next, mut found) = (from, Vec::new());
    while next < log.log_end() {
        let mut slice = log.read(next, 10_000, true, log.completed_end()).unwrap().unwrap();
        slice.check(next).unwrap();
        let aborted = log.aborted_in(next, &slice).unwrap();
        for (_, batch) in batches(&slice.region().read().unwrap()) {
            assert!(batch.is_intact());
            next = batch.last_offset() + 1;
            for record in records(&plain(&batch).unwrap()) {
                let offset = batch.base_offset() + record.offset_delta;
                let is_aborted = aborted.iter().any(|a| (a.first..a.last).contains(&offset));
                let data = [record.key.unwrap(), record.value.unwrap_or_default()].concat();
                let timestamp = batch.base_timestamp() + record.timestamp_delta;
                found.extend((from <= offset).then_some((offset, timestamp, data, is_aborted)));
            }
        }
    }
    found
}

/// The offsets of the records that the first segment's file has.
fn stored(harness: &Harness) -> Vec<Offset> {
    let path = segment::path(DIR, harness.log.segments[0].base, "log");
    let bytes = crate::env::disk::read_file(&harness.disk, &path).unwrap().unwrap();
    let offsets = |(_, batch): (usize, BatchView<'_>)| {
        Vec::from_iter(
            records(&plain(&batch).unwrap()).map(|record| batch.base_offset() + record.offset_delta),
        )
    };
    batches(&bytes).filter(|(_, batch)| !batch.is_control()).flat_map(offsets).collect()
}

fn erase(harness: &mut Harness, steps_before_power_loss: Option<usize>) {
    let (log, now) = (&harness.log, Timestamp(harness.now));
    let rules = CompactionRules { now, expiry: Expiry::by(now), memory_bytes: 0, seed: 1 };
    if let Some(run) = log.erase_trimmed(log.log_start(), log.log_end(), &rules) {
        harness.run(run, steps_before_power_loss);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]
    #[test]
    fn only_the_records_below_the_log_start_are_erased(
        acts in prop::collection::vec(act(), 1..40),
        trims in prop::collection::vec((1..12i64, prop::option::of(0..8usize)), 1..4),
    ) {
        let mut harness = Harness::new();
        acts.into_iter().filter(|act| !matches!(act, Act::Compact(..))).for_each(|act| harness.act(act));
        let now = Timestamp(harness.now);
        harness.log.roll_now(now).unwrap();
        for (count, steps_before_power_loss) in trims {
            let start = harness.log.log_end().min(harness.log.log_start() + count);
            harness.log.advance_start(start);
            harness.checkpoint();
            harness.log.delete_below_start(start, now).unwrap();
            assert!(ready(&mut harness.disk.sync(&[], &[DIR])).unwrap().is_ok());
            let state = |log: &Log<MemDisk>| (visible(log, start), log.last_stable(log.log_end()));
            let before = state(&harness.log);
            erase(&mut harness, steps_before_power_loss);
            erase(&mut harness, None);
            prop_assert_eq!(harness.log.erasable(&Expiry::by(now)), [None, None]);
            prop_assert!(stored(&harness).iter().all(|offset| start <= *offset));
            prop_assert_eq!(&state(&harness.log), &before);
            harness.lose_power();
            prop_assert_eq!(&state(&harness.log), &before);
        }
    }
}
