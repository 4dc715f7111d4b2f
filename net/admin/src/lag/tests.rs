//! Tests each cause against a model of a topic, and of how clients fetch and commit.

use ottla_client::group_admin::Offsets;

use super::{Ahead, Cause, GroupLag, Level, Progress, Watch};

#[derive(Clone, Copy, PartialEq)]
enum Entry {
    Record,
    Aborted,
    Open,
    Marker,
}
use Entry::{Aborted, Marker, Open, Record};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Commits {
    /// The offset after the last record, as librdkafka stores it. A partition without a processed record gets no commit.
    AfterRecord,
    /// The position of each partition, which has passed markers and aborted records, as in Java's automatic commit.
    Position,
}
const STYLES: [Commits; 2] = [Commits::AfterRecord, Commits::Position];

/// One consumer, which works through a partition before it turns to the next, and commits every 5 s.
struct Model {
    logs: Vec<Vec<Entry>>,
    positions: Vec<usize>,
    after_record: Vec<Option<usize>>,
    committed: Offsets,
    commits: Commits,
    reads_uncommitted: bool,
    members: usize,
    state: &'static str,
    seconds: i64,
    watch: Watch,
}

impl Model {
    fn new(commits: Commits, logs: Vec<Vec<Entry>>) -> Model {
        Model {
            positions: vec![0; logs.len()],
            after_record: vec![None; logs.len()],
            logs,
            committed: Offsets::new(),
            commits,
            reads_uncommitted: false,
            members: 1,
            state: "Stable",
            seconds: 0,
            watch: Watch::default(),
        }
    }

    fn last_stable(&self, index: usize) -> usize {
        self.logs[index].iter().position(|entry| *entry == Open).unwrap_or(self.logs[index].len())
    }

    fn offsets(&self, of: impl Fn(usize) -> usize) -> Offsets {
        (0..self.logs.len()).map(|index| (("t".to_owned(), index as i32), of(index) as i64)).collect()
    }

    fn consume(&mut self, mut records: usize) {
        for index in 0..self.logs.len() {
            let end = if self.reads_uncommitted { self.logs[index].len() } else { self.last_stable(index) };
            while records > 0 && self.positions[index] < end {
                let entry = self.logs[index][self.positions[index]];
                self.positions[index] += 1;
                if entry == Record || (entry != Marker && self.reads_uncommitted) {
                    self.after_record[index] = Some(self.positions[index]);
                    records -= 1;
                }
            }
        }
    }

    fn commit(&mut self) {
        for index in 0..self.logs.len() {
            let offset = match self.commits {
                Commits::AfterRecord => self.after_record[index],
                Commits::Position => Some(self.positions[index]),
            };
            self.committed.extend(offset.map(|offset| (("t".to_owned(), index as i32), offset as i64)));
        }
    }

    /// Lets time pass, in which the consumer takes `rate` records a second. At 0 it hangs.
    fn run(&mut self, seconds: i64, rate: usize) {
        for _ in 0..seconds {
            self.seconds += 1;
            self.consume(rate);
            if rate > 0 && self.seconds % 5 == 0 {
                self.commit();
            }
            let stable = self.offsets(|index| self.last_stable(index));
            let ends = self.offsets(|index| self.logs[index].len());
            self.watch.record(self.seconds * 1_000, self.state, &self.committed, &stable, &ends);
        }
    }

    fn look(&self) -> GroupLag {
        let mut lag = GroupLag { state: self.state.into(), members: self.members, ..GroupLag::default() };
        for (index, log) in self.logs.iter().enumerate() {
            let place = ("t".to_owned(), index as i32);
            let member = (self.members > 0).then(|| "billing".to_owned());
            lag.partitions.push(Progress {
                committed: self.committed.get(&place).copied(),
                start: Some(0),
                last_stable: Some(self.last_stable(index) as i64),
                end: Some(log.len() as i64),
                member_id: member.clone(),
                member,
                place,
                ..Progress::default()
            });
        }
        self.watch.annotate(&mut lag);
        for (index, partition) in lag.partitions.iter_mut().enumerate().filter(|(_, p)| p.needs_reading()) {
            self.read_ahead(index, partition);
        }
        while let Some(index) = lag.next_to_read() {
            self.read_ahead(index, &mut lag.partitions[index]);
        }
        lag
    }

    fn read_ahead(&self, index: usize, partition: &mut Progress) {
        let mut rest = partition.position().unwrap() as usize..self.last_stable(index);
        let next = rest.find(|offset| self.logs[index][*offset] == Record);
        partition.ahead = next.map_or(Ahead::Nothing, |offset| Ahead::Record(offset as i64));
    }

    fn cause(&self) -> &'static str {
        self.look().cause(None).id
    }
}

fn log(runs: &[(Entry, usize)]) -> Vec<Entry> {
    runs.iter().flat_map(|(entry, count)| vec![*entry; *count]).collect()
}

fn assert_says(cause: &Cause, id: &str, words: &str) {
    assert!(cause.id == id && cause.reasons.join("; ").contains(words), "{cause:?}");
}

#[test]
fn an_open_transaction_is_not_blamed_on_the_consumer() {
    for commits in STYLES {
        for aborted in [0, 100] {
            let entries = log(&[(Record, 10), (Marker, 1), (Aborted, aborted), (Marker, 1), (Open, 50)]);
            let mut model = Model::new(commits, vec![entries]);
            model.run(30, 100);
            assert_says(
                &model.look().cause(None),
                "open-transaction",
                &format!("at offset {}", 12 + aborted),
            );
        }
    }
}

#[test]
fn a_consumer_that_has_passed_a_transaction_hangs_by_itself() {
    for commits in STYLES {
        let mut model = Model::new(commits, vec![log(&[(Record, 10), (Open, 1), (Record, 100)])]);
        model.reads_uncommitted = true;
        model.run(5, 4);
        model.run(30, 0);
        assert_says(&model.look().cause(None), "no-progress", "at offset 20 of t-0");
    }
}

#[test]
fn a_slow_consumer_of_one_partition_at_a_time_does_not_hang() {
    for commits in STYLES {
        let mut model = Model::new(commits, vec![log(&[(Record, 1)]); 3]);
        model.run(5, 10);
        model.logs.iter_mut().for_each(|entries| entries.extend([Record; 400]));
        for _ in 0..100 {
            model.run(1, 10);
            assert_eq!(
                model.look().cause(Some((0.0, 10.0))).id,
                "catching-up",
                "{commits:?} at {} s",
                model.seconds
            );
        }
        model.run(30, 0);
        assert_says(&model.look().cause(None), "no-progress", "billing has committed nothing in t-2");
    }
}

#[test]
fn what_arrives_after_a_quiet_time_is_not_overdue() {
    for commits in STYLES {
        let mut model =
            Model::new(commits, vec![log(&[(Record, 3), (Marker, 1), (Aborted, 40), (Marker, 1)])]);
        model.run(60, 10);
        assert_eq!(model.cause(), "up-to-date");
        model.logs[0].extend([Open; 5]);
        model.run(2, 10);
        assert_eq!(model.cause(), "at-transaction");
        model.run(40, 10);
        assert_eq!(model.cause(), "open-transaction");
        model.logs[0].truncate(45);
        model.logs[0].extend(log(&[(Record, 5), (Marker, 1)]));
        model.run(2, 10);
        assert_eq!(model.cause(), "behind");
    }
}

#[test]
fn a_partition_without_a_commit_has_an_unknown_lag() {
    let mut model = Model::new(Commits::AfterRecord, vec![log(&[(Record, 1_000)]); 3]);
    model.run(30, 0);
    assert_eq!(model.look().total(), None);
    assert_says(&model.look().cause(None), "no-commit", "between 0 and 3,000 records");
    model.run(5, 20);
    assert_eq!(model.look().total(), None);
    assert_says(&model.look().cause(None), "no-commit", "between 900 and 2,900 records");
}

#[test]
fn one_offset_is_a_record_or_a_marker_as_the_log_has_it() {
    for (last, expected) in [(Record, "no-progress"), (Marker, "up-to-date")] {
        let mut model = Model::new(Commits::AfterRecord, vec![log(&[(Record, 5), (last, 1)])]);
        model.run(5, 1);
        model.run(30, 0);
        let mut lag = model.look();
        assert_eq!(lag.cause(None).id, expected);
        lag.partitions[0].ahead = Ahead::Unknown;
        assert_eq!(lag.cause(None).level, Level::Unknown);
    }
}

#[test]
fn a_reset_is_no_progress_and_a_new_member_gets_time() {
    let mut model = Model::new(Commits::Position, vec![log(&[(Record, 1_000)])]);
    model.members = 0;
    model.state = "Empty";
    model.commit();
    assert_eq!(model.cause(), "no-members");
    model.run(30, 0);
    assert_eq!(model.cause(), "no-consumer");
    model.committed.insert(("t".to_owned(), 0), 900);
    model.run(2, 0);
    assert_says(&model.look().cause(Some((100.0, 100.0))), "no-members", "by a reset");
    model.run(30, 0);
    model.members = 1;
    model.state = "Stable";
    assert_eq!(model.cause(), "behind");
    model.run(2, 0);
    assert_eq!(model.cause(), "behind");
}

#[test]
fn a_long_aborted_transaction_is_no_lag_at_the_first_look() {
    let entries = log(&[(Record, 1), (Marker, 1), (Aborted, 500), (Marker, 1)]);
    let mut model = Model::new(Commits::AfterRecord, vec![entries; 2]);
    model.consume(10);
    model.commit();
    let mut lag = model.look();
    assert_eq!((lag.cause(None).id, lag.total()), ("up-to-date", Some(1_004)));
    lag.partitions[1].ahead = Ahead::Unknown;
    assert_says(&lag.cause(None), "behind", "it is at most 502 records behind");
    model.logs[1].extend([Record; 3]);
    assert_says(&model.look().cause(None), "behind", "it is 3 records behind");
}

#[test]
fn a_commit_outside_the_log_is_a_warning() {
    for (committed, start, ahead, id, words, total) in [
        (10, 100, Ahead::Unknown, "records-deleted", "were deleted before the group read them", 90),
        (5_000, 0, Ahead::Unknown, "beyond-end", "beyond the partition's end", 0),
        (10, 90, Ahead::Record(90), "behind", "it is 10 records behind", 90),
    ] {
        let mut lag = Model::new(Commits::Position, vec![log(&[(Record, 100)])]).look();
        lag.partitions[0].committed = Some(committed);
        lag.partitions[0].start = Some(start);
        lag.partitions[0].ahead = ahead;
        let cause = lag.cause(None);
        assert_says(&cause, id, words);
        assert_eq!((cause.level, lag.total()), (Level::Warning, Some(total)));
        assert!(!cause.reasons.concat().contains("marker"), "{cause:?}");
    }
}

#[test]
fn the_other_causes_are_named() {
    let mut model = Model::new(Commits::Position, vec![log(&[(Record, 1_000)]); 3]);
    model.commit();
    let cause = |rates: (f64, f64), change: fn(&mut GroupLag)| {
        let mut lag = model.look();
        change(&mut lag);
        lag.cause(Some(rates))
    };
    let slow = (100.0, 10.0);
    assert_says(&cause(slow, |lag| lag.partitions[1].end = None), "unavailable", "t-1");
    assert_says(&cause(slow, |lag| lag.partitions[1].member_id = None), "unassigned", "t-1");
    assert_says(&cause(slow, |lag| lag.state = "Reconciling".into()), "rebalancing", "Reconciling");
    assert_says(&cause(slow, |_| {}), "too-slow", "Add consumers, up to 3");
    assert_says(
        &cause(slow, |lag| lag.partitions[1].end = Some(90_000)),
        "too-slow",
        "Most of the lag is in t-1",
    );
    assert_says(
        &cause(slow, |lag| lag.partitions[1].start = Some(5)),
        "too-slow",
        "records of t-1 were deleted",
    );
    assert_says(&cause((10.0, 110.0), |_| {}), "catching-up", "it needs 30 s");
    assert_says(&cause((900.0, 900.0), |_| {}), "keeps-up", "900");
}
