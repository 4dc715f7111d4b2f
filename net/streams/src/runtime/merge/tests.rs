//! Compares a merge that has to fetch again, and is restarted, with sorting.

use bytes::Bytes;
use ottla_base::{
    record::{BatchBuilder, Codec},
    types::Offset,
};
use proptest::prelude::*;

use super::{Merge, WRITER_HEADER};

/// So many that each has room for only a few records.
const TASKS: usize = 200;

/// The batches of a partition with their base offsets, and the time, writer and offset of each record.
type Partition = (Vec<(i64, Bytes)>, Vec<(i64, usize, i64)>);

fn write(batches: &[(usize, Vec<i64>)]) -> Partition {
    let mut times = [0; TASKS];
    let mut log = Vec::new();
    let mut records = Vec::new();
    for (task, steps) in batches {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.base_offset = Offset(records.len() as i64);
        let label = task.to_string();
        for step in steps {
            times[*task] += step;
            let headers = [(WRITER_HEADER, Some(label.as_bytes()))];
            batch.push(
                times[*task],
                None,
                Some(&[0; 20_000]),
                if batch.count() == 0 { &headers } else { &[] },
            );
            records.push((times[*task], *task, records.len() as i64));
        }
        log.push((batch.base_offset.0, batch.build()));
    }
    (log, records)
}

/// Responds to its next fetch with up to three batches.
fn fetch(merge: &mut Merge, log: &[(i64, Bytes)], end: i64) {
    let offset = merge.next_fetch();
    let first = if offset < end { log.partition_point(|(base, _)| *base <= offset) - 1 } else { log.len() };
    let next = log.get(first + 3).map_or(end, |(base, _)| *base);
    merge.add(offset..next, log[first..].iter().take(3).map(|(_, batch)| batch.clone())).unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn records_come_once_and_in_the_order_of_time(
        batches in prop::collection::vec((0..3usize, prop::collection::vec(0..10i64, 1..4)), 1..40),
        restarts_every in 3..60usize,
    ) {
        let (log, mut records) = write(&batches);
        let end = records.len() as i64;
        let place = ("t".into(), 0);
        let mut merge = Merge::new(&place, &[0; TASKS + 1]);
        let mut taken = Vec::new();
        while merge.position() < end {
            let Some((_, offset)) = merge.next().filter(|_| merge.fetched() == end) else {
                fetch(&mut merge, &log, end);
                continue;
            };
            let ((), length) = merge.current().with_next(|_| ()).unwrap();
            merge.pass(length).unwrap();
            taken.push(offset);
            if taken.len() % restarts_every == 0 {
                merge = Merge::new(&place, &merge.positions().unwrap_or(vec![merge.position(); TASKS + 1]));
            }
        }
        records.sort();
        prop_assert_eq!(taken, Vec::from_iter(records.iter().map(|(.., offset)| *offset)));
    }
}

#[test]
fn records_without_a_known_writer_keep_their_order_and_need_only_one_position() {
    let (log, records) = write(&[(0, vec![9, 1]), (1, vec![1, 1])]);
    let mut merge = Merge::new(&("t".into(), 0), &[0]);
    fetch(&mut merge, &log, records.len() as i64);
    for (time, _, offset) in records {
        assert_eq!(
            (merge.next(), merge.is_by_time(), merge.positions()),
            (Some((time, offset)), false, None)
        );
        let ((), length) = merge.current().with_next(|_| ()).unwrap();
        merge.pass(length).unwrap();
    }
}
