//! A share partition: examples that were measured on Kafka 4.3.1, Ottla's differences, and the bounds.

mod order;

use std::{sync::Arc, time::Duration};

use ottla_core::{
    errors::ErrorCode,
    share::{
        config::{BackoffMode, ShareGroupConfig},
        limits::{RANGES_AND_LOCKS_MAX, RANGES_MAX},
        partition::{
            AcknowledgeType::{self, Accept, Reject, Release, Renew},
            Acknowledgement, AcquireMode, Cause, Contents, Fetch, FetchRules, Keys, LetterEnd, LogBatch,
            SharePartition, Status, Time,
        },
        state::{Reply, Request},
    },
    types::{LeaderEpoch, Mono, Offset, Timestamp},
};

use super::store::{NOTHING_DUE, Store, key};

const TOMORROW: Timestamp = Timestamp(86_400_000);

struct Queue {
    store: Store,
    partition: SharePartition,
    log: Vec<LogBatch>,
    mode: AcquireMode,
    now: Time,
}

impl Queue {
    /// A queue that starts at 0, over batches of these sizes.
    fn new(sizes: &[i64], configure: impl FnOnce(&mut ShareGroupConfig)) -> Queue {
        let (mut config, mut store, mut end) = (ShareGroupConfig::default(), Store::new(500), Offset(0));
        configure(&mut config);
        store.initialize(key(0), 1, Some(0));
        let partition = SharePartition::load(Arc::new(config), LeaderEpoch(0), &store.read(key(0), 0), end);
        let log = sizes.iter().map(|size| {
            end = end + *size;
            LogBatch {
                first: end + -size,
                last: end + -1,
                contents: Contents::Records,
                due: Vec::new(),
                keys: Keys::None,
            }
        });
        let now = Time { mono: Mono(0), wall: Timestamp(0) };
        Queue { store, partition, log: log.collect(), mode: AcquireMode::BatchOptimized, now }
    }

    /// Returns the first offset, the last offset and the delivery count of each acquired range.
    fn fetch(&mut self, member: &str, records_max: i32) -> Vec<(i64, i64, i16)> {
        let Some(from) = self.partition.next_read() else { return Vec::new() };
        let (member, mode) = (&member.into(), self.mode);
        let fetch = Fetch { member, mode, records_max, batch_size: 500, from, log_start: Offset(0) };
        let mut read = |offset: Offset| self.log.iter().find(|batch| offset <= batch.last).cloned();
        let acquired = self.partition.acquire(self.now, &fetch, FetchRules::default(), &mut read);
        acquired.iter().map(|range| (range.first.0, range.last.0, range.delivery_count)).collect()
    }

    fn send(&mut self, member: &str, batches: &[(i64, i64, &[i8])], is_renew: bool) -> ErrorCode {
        let batches =
            batches.iter().map(|&(a, b, types)| Acknowledgement { first: Offset(a), last: Offset(b), types });
        let result =
            self.partition.acknowledge(self.now.mono, member, &batches.collect::<Vec<_>>(), is_renew, 200);
        result.map_or_else(|refusal| refusal.code, |_| ErrorCode::None)
    }

    fn acknowledge(&mut self, member: &str, first: i64, last: i64, kind: AcknowledgeType) {
        assert_eq!(self.send(member, &[(first, last, &[kind as i8])], kind == Renew), ErrorCode::None);
        self.flush();
    }

    fn flush(&mut self) {
        while let Some((id, write)) = self.partition.take_write() {
            let may_pack = self.partition.config().packs_ranges;
            let request = Request::Write {
                key: key(0),
                write,
                history: Default::default(),
                totals: Default::default(),
                may_pack,
            };
            assert_eq!(self.store.ask(request), Reply::Done);
            self.partition.write_stored(id);
        }
    }

    /// Accepts records until none is delivered.
    fn drain(&mut self) -> Status {
        while let acquired @ [_, ..] = &self.fetch("a", 500)[..] {
            let batches: Vec<_> = acquired.iter().map(|(first, last, _)| (*first, *last, &[1][..])).collect();
            assert_eq!(self.send("a", &batches, false), ErrorCode::None);
            self.flush();
        }
        self.partition.status(NOTHING_DUE)
    }

    fn wait(&mut self, ms: u64) {
        self.now = Time {
            mono: self.now.mono + Duration::from_millis(ms),
            wall: Timestamp(self.now.wall.0 + ms as i64),
        };
        self.partition.alarm(self.now);
        self.flush();
    }

    fn crash(&mut self, reset_to: i64) {
        self.store.reload();
        let (config, stored) = (self.partition.config().clone(), self.store.read(key(0), 0));
        self.partition = SharePartition::load(config, LeaderEpoch(0), &stored, Offset(reset_to));
    }
}

#[test]
fn acquiring_is_not_stored() {
    let mut queue = Queue::new(&[4], |_| {});
    assert_eq!(queue.fetch("a", 10), [(0, 3, 1)]);
    queue.acknowledge("a", 1, 1, Accept);
    queue.acknowledge("a", 2, 2, Release);
    assert_eq!(queue.fetch("a", 10), [(2, 2, 2)]);
    queue.crash(0);
    assert_eq!(queue.fetch("a", 10), [(0, 0, 1), (2, 2, 2), (3, 3, 1)]);
}

#[test]
fn poison_is_narrowed_down() {
    let mut queue = Queue::new(&[16], |_| {});
    let mut seen = Vec::new();
    while let [(first, last, count)] = queue.fetch("a", 500)[..] {
        queue.acknowledge("a", first, last, Release);
        seen.push((last - first + 1, count));
    }
    let half = [&[(8, 4)][..], &[(1, 5); 8]].concat();
    assert_eq!(seen, [&[(16, 1), (16, 2), (16, 3)][..], &half, &half].concat());
    assert_eq!((queue.partition.start(), queue.partition.take_counters().exhausted), (Offset(16), 16));
    assert_eq!(queue.partition.next_alarm(queue.now), Mono::NEVER);
}

#[test]
fn one_mode_rounds_up_to_batches_and_the_other_is_exact() {
    let mut queue = Queue::new(&[5, 5, 5, 5, 300, 300, 300], |_| {});
    assert_eq!(queue.fetch("a", 7), [(0, 9, 1)]);
    queue.mode = AcquireMode::RecordLimit;
    assert_eq!(queue.fetch("a", 7), [(10, 16, 1)]);
    assert_eq!(queue.fetch("b", 2), [(17, 18, 1)]);
    queue.mode = AcquireMode::BatchOptimized;
    assert_eq!(queue.fetch("a", 900), [(19, 19, 1), (20, 619, 1), (620, 919, 1)]);
}

#[test]
fn one_unfinished_record_stops_a_full_window() {
    let mut queue = Queue::new(&[30; 10], |config| config.record_locks_max = 100);
    assert_eq!(queue.fetch("a", 500), [(0, 119, 1)]);
    queue.acknowledge("a", 1, 119, Accept);
    assert_eq!(
        (queue.partition.next_read(), queue.partition.status(NOTHING_DUE).is_at_lock_limit),
        (None, true)
    );
    queue.acknowledge("a", 0, 0, Release);
    assert_eq!(queue.fetch("b", 500), [(0, 0, 2)]);
    queue.acknowledge("b", 0, 0, Accept);
    assert_eq!(queue.fetch("a", 500), [(120, 239, 1)]);
}

#[test]
fn wrong_acknowledgements_change_nothing() {
    let mut queue = Queue::new(&[5, 5, 5], |_| {});
    queue.fetch("a", 10);
    queue.fetch("b", 5);
    queue.acknowledge("a", 0, 1, Accept);
    queue.acknowledge("a", 8, 8, Accept);
    let before = queue.partition.status(NOTHING_DUE);
    for (wrong, code) in [
        ((9, 10, &[1][..]), ErrorCode::InvalidRecordState),
        ((8, 8, &[1]), ErrorCode::InvalidRecordState),
        ((14, 15, &[1]), ErrorCode::InvalidRequest),
        ((4, 4, &[5]), ErrorCode::InvalidRequest),
        ((4, 4, &[4]), ErrorCode::InvalidRequest),
        ((3, 4, &[1]), ErrorCode::InvalidRequest),
        ((5, 4, &[1]), ErrorCode::InvalidRequest),
        ((4, 6, &[1, 1]), ErrorCode::InvalidRequest),
        ((4, 4, &[]), ErrorCode::InvalidRequest),
        ((4, i64::MAX, &[1]), ErrorCode::InvalidRequest),
    ] {
        assert_eq!(queue.send("a", &[(2, 3, &[1]), wrong], false), code, "{wrong:?}");
    }
    assert_eq!(queue.send("b", &[(0, 1, &[2])], false), ErrorCode::None);
    let config = ShareGroupConfig { allows_renew: false, ..ShareGroupConfig::default() };
    queue.partition.configure(Arc::new(config));
    assert_eq!(queue.send("a", &[(2, 2, &[4])], true), ErrorCode::InvalidRecordState);
    assert_eq!((queue.partition.status(NOTHING_DUE), queue.partition.has_write()), (before, false));
}

#[test]
fn a_lock_expires_unless_it_is_renewed() {
    let mut queue = Queue::new(&[4], |_| {});
    queue.fetch("a", 10);
    queue.wait(20_000);
    queue.acknowledge("a", 0, 1, Renew);
    assert_eq!(queue.partition.stored().0, 0);
    queue.wait(10_000);
    assert_eq!(queue.send("a", &[(2, 2, &[1])], false), ErrorCode::InvalidRecordState);
    assert_eq!(queue.fetch("b", 10), [(2, 3, 2)]);
    queue.acknowledge("a", 0, 1, Accept);
}

#[test]
fn aborted_batches_and_holes_are_archived_and_markers_are_acquired() {
    let mut queue = Queue::new(&[2, 1, 2, 1, 2, 1, 1 << 30, 4, 1], |_| {});
    queue.log[2].contents = Contents::Aborted;
    queue.log[6].contents = Contents::Empty;
    queue.log.remove(7);
    assert_eq!(queue.fetch("a", 100), [(0, 2, 1), (5, 8, 1)]);
    assert_eq!(queue.send("a", &[(0, 2, &[1, 1, 0]), (5, 8, &[0, 1, 1, 0])], false), ErrorCode::None);
    assert_eq!(queue.fetch("a", 100), [((1 << 30) + 13, (1 << 30) + 13, 1)]);
}

#[test]
fn the_start_is_stored_before_the_first_fetch() {
    let mut queue = Queue::new(&[5, 5], |_| {});
    queue.store.initialize(key(0), 2, None);
    queue.crash(5);
    assert_eq!((queue.partition.is_ready(), queue.partition.next_read()), (false, None));
    queue.flush();
    queue.crash(10);
    assert_eq!(queue.fetch("a", 10), [(5, 9, 1)]);
}

#[test]
fn deleted_records_are_counted_and_not_delivered() {
    let mut queue = Queue::new(&[5, 5], |_| {});
    queue.mode = AcquireMode::RecordLimit;
    queue.fetch("a", 2);
    queue.acknowledge("a", 1, 1, Accept);
    queue.partition.advance_log_start(Offset(7));
    queue.acknowledge("a", 0, 0, Release);
    queue.crash(0);
    assert_eq!((queue.fetch("a", 10), queue.partition.status(NOTHING_DUE).skipped), (vec![(7, 9, 1)], 6));
}

#[test]
fn a_record_is_archiving_until_its_letter_is_written_and_stops_no_other() {
    let mut queue = Queue::new(&[100; 3], |config| {
        (config.dead_letter_topic, config.record_locks_max) = (Some("dlq.jobs".into()), 100);
    });
    queue.fetch("a", 500);
    queue.send("a", &[(0, 0, &[Reject as i8])], false);
    assert!(!queue.partition.has_dead_letters());
    queue.acknowledge("a", 1, 99, Accept);
    assert_eq!(queue.fetch("a", 500), [(100, 199, 1)]);
    queue.crash(0);
    let [letter] = queue.partition.dead_letters(Offset(0), 10)[..] else { panic!("not one letter") };
    assert_eq!((letter.last, letter.delivery_count, letter.cause), (Offset(0), 1, Cause::Rejected));
    queue.partition.end_dead_letters(Offset(0), Offset(150), LetterEnd::Written);
    assert_eq!(queue.partition.start(), Offset(100));
}

#[test]
fn the_backoff_doubles_up_to_its_maximum() {
    let mut queue = Queue::new(&[1], |config| {
        (config.backoff_mode, config.backoff_max_ms) = (BackoffMode::Exponential, 5_000);
    });
    for (count, wait_ms) in [(1, 2_000), (2, 4_000), (3, 5_000)] {
        assert_eq!(queue.fetch("a", 1), [(0, 0, count)]);
        queue.acknowledge("a", 0, 0, Release);
        queue.wait(wait_ms - 1);
        assert_eq!((queue.fetch("a", 1), queue.partition.status(NOTHING_DUE).backing_off), (vec![], 1));
        queue.wait(1);
    }
}

#[test]
fn records_with_rising_due_times_take_one_range() {
    let mut queue = Queue::new(&[50_000, 1], |config| config.delay_header = Some("due".into()));
    queue.log[0].due = (0..50_000).map(|n| (Offset(n), Timestamp(TOMORROW.0 + n))).collect();
    assert_eq!(queue.fetch("a", 10), [(50_000, 50_000, 1)]);
    queue.acknowledge("a", 50_000, 50_000, Accept);
    let status = queue.partition.status(NOTHING_DUE);
    assert_eq!((status.ranges, status.delayed, status.next_due), (2, 50_000, Some(TOMORROW)));
    assert_eq!(queue.partition.next_alarm(queue.now), Mono(0) + Duration::from_secs(86_400));
    queue.wait(86_400_002);
    assert_eq!(queue.fetch("a", 10), [(0, 2, 1)]);
    assert_eq!(queue.partition.next_read(), Some(Offset(50_001)));
}

#[test]
fn the_bound_on_ranges_stops_new_records_visibly_until_some_are_finished() {
    let mut queue =
        Queue::new(&[1_000; RANGES_MAX / 1_000 + 2], |config| config.delay_header = Some("due".into()));
    for batch in &mut queue.log {
        batch.due = (batch.first.0..=batch.last.0).step_by(2).map(|n| (Offset(n), TOMORROW)).collect();
    }
    let status = queue.drain();
    assert_eq!((status.ranges, status.is_at_range_limit), (RANGES_MAX, true));
    queue.crash(0);
    queue.wait(86_400_000);
    assert_eq!(queue.drain().start, Offset(RANGES_MAX as i64 + 2_000));
}

#[test]
fn no_acknowledgements_of_a_huge_batch_exceed_the_bound() {
    let mut queue = Queue::new(&[120_000], |_| {});
    let [(0, last, 1)] = queue.fetch("a", 500)[..] else { panic!("not one range") };
    let types: Vec<i8> = (0..=last).map(|n| [Release, Accept][n as usize % 2] as i8).collect();
    assert_eq!(queue.send("a", &[(0, last, &types)], false), ErrorCode::None);
    queue.flush();
    assert!(queue.partition.status(NOTHING_DUE).ranges <= RANGES_AND_LOCKS_MAX + 1);
    assert_eq!(queue.drain().start, Offset(120_000));
}

#[test]
fn packed_records_are_each_delivered_once_and_on_time() {
    const RECORDS: i64 = 260_000;
    // Every second record is due in one of four hours, in no order.
    let hour_of = |offset: i64| offset % 2 * (1 + offset * offset / 7 % 4);
    let mut queue = Queue::new(&[1_000; RECORDS as usize / 1_000], |config| {
        (config.delay_header, config.packs_ranges) = (Some("due".into()), true);
    });
    for batch in &mut queue.log {
        batch.due = (batch.first.0..=batch.last.0)
            .map(|at| (Offset(at), Timestamp(3_600_000 * hour_of(at))))
            .collect();
    }
    let mut start = 0;
    for hour in 0..=4 {
        let mut got = Vec::new();
        while queue.partition.next_read() != Some(Offset(RECORDS)) {
            let acquired = queue.fetch("a", 500);
            got.extend(acquired.iter().flat_map(|range| range.0..=range.1));
            assert_eq!(
                queue.send(
                    "a",
                    &Vec::from_iter(acquired.iter().map(|range| (range.0, range.1, &[1][..]))),
                    false
                ),
                ErrorCode::None
            );
            queue.wait(0);
            assert!(queue.partition.size() < 30_000, "{}", queue.partition.size());
        }
        got.sort_unstable();
        assert!(got.into_iter().eq((start..RECORDS).filter(|at| hour_of(*at) == hour)), "in hour {hour}");
        let later = |offsets: std::ops::Range<i64>| offsets.filter(|at| hour_of(*at) > hour).count() as i64;
        let stored = queue.store.shard.summary(&key(0));
        assert_eq!(
            [
                queue.partition.status(NOTHING_DUE).delayed,
                RECORDS - stored.start.unwrap().0 - stored.finished.unwrap()
            ],
            [later(start..RECORDS); 2]
        );
        if hour == 0 {
            start = 200_001;
            queue.partition.advance_log_start(Offset(start));
            assert_eq!(queue.partition.skipped(), later(0..start));
        }
        if hour == 1 {
            queue.crash(0);
        }
        queue.wait(3_600_000);
    }
}
