//! Random steps against a share partition, its sessions and its coordinator, beside a model with an entry for each record.

use std::sync::Arc;

use ottla_core::{
    errors::ErrorCode,
    share::{
        config::{BackoffMode, ShareGroupConfig},
        partition::{
            Acknowledgement, AcquireMode, Contents, Fetch, FetchRules, Keys, LetterEnd, LogBatch,
            SharePartition, Time, WriteId,
        },
        sessions::{SessionFetch, SessionKey, ShareSessions},
        state::{DeliveryState, Reply, StateWrite, StoredState},
    },
    types::{LeaderEpoch, Mono, Offset, Timestamp},
};

use super::store::{NOTHING_DUE, Store, key};

const MEMBERS: [&str; 3] = ["a", "b", "c"];
const LOCK_MS: i64 = 1_000;
const BACKOFF_MS: i64 = 500;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Open,
    Archiving,
    Finished,
}

/// What is stored of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Durable {
    phase: Phase,
    count: i16,
}

#[derive(Clone, Copy, Debug, Default)]
struct Entry {
    /// It is aborted or compacted, so the model only requires that it is never delivered.
    is_hidden: bool,
    due: i64,
    /// What the next write will store.
    noted: Durable,
    count: i16,
    /// The member, and the end of its lock.
    holder: Option<(usize, i64)>,
    /// The write that has its last change.
    write: u64,
    /// The earliest and the latest end of its backoff.
    backoff: (i64, i64),
}

/// The model's counterpart of the stored state.
#[derive(Clone, Debug, Default)]
struct Saved {
    records: Vec<Durable>,
    start: Option<usize>,
    skipped: (i64, i64),
}

struct World {
    random: u64,
    now_ms: i64,
    config: ShareGroupConfig,
    log: Vec<LogBatch>,
    log_start: usize,
    store: Store,
    sessions: ShareSessions,
    partition: SharePartition,
    leader_epoch: i32,
    state_epoch: i32,
    records: Vec<Entry>,
    /// The start that was chosen or loaded, or the log start.
    floor: usize,
    /// The least and the most that may have been skipped: hidden offsets may or may not be archived yet.
    skipped: (i64, i64),
    writes_taken: u64,
    writing: Option<(WriteId, StateWrite, Saved)>,
    saved: Saved,
}

/// Runs the steps of one seed, and then empties the queue.
pub(crate) fn run(seed: u64) {
    let mut world = World::new(seed);
    for _ in 0..600 {
        match world.below(100) {
            0..12 => world.append(),
            12..34 => world.fetch(),
            34..60 => world.acknowledge(),
            60..80 => world.write(),
            80..87 => world.wait(),
            87..91 => world.write_dead_letters(),
            91..93 => world.disconnect(),
            93..96 => world.crash(),
            96 => world.delete_records(),
            97 => world.reset(),
            _ => world.configure(),
        }
        world.check();
    }
    for _ in 0..100_000 {
        if world.partition.start().0 == world.records.len() as i64 {
            return world.store.reload();
        }
        for step in [World::fetch, World::acknowledge, World::write, World::write_dead_letters, World::wait] {
            step(&mut world);
        }
        world.check();
    }
    panic!("the queue is stuck: {:?}", world.partition.status(NOTHING_DUE));
}

impl World {
    fn new(seed: u64) -> World {
        let (mut store, mut config) = (Store::new(seed as u32 % 3), ShareGroupConfig::default());
        (config.lock_duration_ms, config.backoff_ms) = (LOCK_MS as i32, BACKOFF_MS as i32);
        // This key stays idle, so only pruning renews its snapshot.
        store.initialize(key(1), 1, Some(0));
        store.initialize(key(0), 1, None);
        let unused = StoredState::default();
        let mut world = World {
            random: seed,
            now_ms: 0,
            partition: SharePartition::load(Arc::new(config.clone()), LeaderEpoch(0), &unused, Offset(0)),
            config,
            log: Vec::new(),
            log_start: 0,
            store,
            sessions: ShareSessions::new(3),
            leader_epoch: 1,
            state_epoch: 1,
            records: Vec::new(),
            floor: 0,
            skipped: (0, 0),
            writes_taken: 0,
            writing: None,
            saved: Saved::default(),
        };
        world.configure();
        world.load();
        world
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) as usize % bound
    }

    fn now(&self) -> Time {
        Time { mono: Mono(self.now_ms as u64 * 1_000_000), wall: Timestamp(self.now_ms) }
    }

    /// The offsets of the records that are neither hidden nor finished.
    fn unfinished(&self) -> impl Iterator<Item = usize> {
        let is_unfinished =
            |at: &usize| !self.records[*at].is_hidden && self.records[*at].noted.phase != Phase::Finished;
        (self.floor..self.records.len()).filter(is_unfinished)
    }

    fn append(&mut self) {
        let (first, size, kind) = (self.records.len(), 1 + self.below(8), self.below(12));
        let mut due = Vec::new();
        for at in first..first + size {
            let delay = if kind < 6 { [0, 700, self.below(4_000) as i64][self.below(3)] } else { 0 };
            self.records.push(Entry { is_hidden: kind < 3, due: self.now_ms + delay, ..Entry::default() });
            due.extend((0 < delay).then_some((Offset(at as i64), Timestamp(self.now_ms + delay))));
        }
        let contents = [Contents::Aborted, Contents::Empty].get(kind).copied().unwrap_or(Contents::Records);
        let (first, last) = (Offset(first as i64), Offset((first + size - 1) as i64));
        if kind == 2 {
            // The offsets are in no batch. A log never ends with such a hole.
            return self.append();
        }
        self.log.push(LogBatch { first, last, contents, due, keys: Keys::None });
    }

    /// Whether the record may be delivered, if its backoff ends at `backoff_end`.
    fn is_deliverable(&self, at: usize, backoff_end: i64) -> bool {
        let record = &self.records[at];
        let is_due = self.config.delay_header.is_none() || record.due <= self.now_ms || 0 < record.count;
        let is_free = record.holder.is_none() && record.write <= self.partition.stored().0;
        let is_open = self.floor <= at && !record.is_hidden && record.noted.phase == Phase::Open;
        is_open && is_free && is_due && backoff_end <= self.now_ms
    }

    fn fetch(&mut self) {
        let (number, records_max) = (self.below(3), 1 + self.below(12));
        let mode = [AcquireMode::BatchOptimized, AcquireMode::RecordLimit][self.below(2)];
        let session = SessionKey { group: "jobs".into(), member: MEMBERS[number].into() };
        let (connection, added) = (number as u64, &[key(0).partition]);
        let opening =
            SessionFetch { epoch: 0, connection, added, forgotten: &[], has_acknowledgements: false };
        self.sessions.fetch(&session, opening).unwrap();
        self.alarm();
        let expected = self.unfinished().find(|at| self.is_deliverable(*at, self.records[*at].backoff.1));
        let held = self.unfinished().filter(|at| self.records[*at].holder.is_some()).count();
        let mut acquired = Vec::new();
        while acquired.is_empty()
            && let Some(from) = self.partition.next_read().filter(|from| from.0 < self.records.len() as i64)
        {
            let (member, log_start) = (&session.member, Offset(self.log_start as i64));
            let fetch =
                Fetch { member, mode, records_max: records_max as i32, batch_size: 6, from, log_start };
            let (count, has_delays) = (1 + self.below(5), self.config.delay_header.is_some());
            let batches = self.log.iter().filter(|batch| from <= batch.last).take(count).cloned();
            let mut batches = batches.map(|b| if has_delays { b } else { LogBatch { due: Vec::new(), ..b } });
            acquired = self.partition.acquire(self.now(), &fetch, FetchRules::default(), &mut |offset| {
                batches.find(|b| offset <= b.last)
            });
            assert!(!acquired.is_empty() || self.partition.next_read() != Some(from), "a fetch would spin");
        }
        let may_wait = self.config.delay_header.is_some()
            || self.config.backoff_mode != BackoffMode::Off
            || self.config.dead_letter_topic.is_some();
        let (locks_max, start) = (self.config.record_locks_max, self.partition.start().0 as usize);
        if let Some(expected) = expected.filter(|_| self.partition.is_ready())
            && (if may_wait { held < locks_max } else { expected < start + locks_max })
        {
            let is_served = acquired.first().is_some_and(|range| range.first.0 <= expected as i64);
            assert!(is_served, "{expected} is passed over: {acquired:?}");
        }
        let mut taken = 0;
        for range in &acquired {
            for at in range.first.0 as usize..=range.last.0 as usize {
                let record = self.records[at];
                assert!(self.is_deliverable(at, record.backoff.0), "{at} is delivered: {record:?}");
                assert_eq!(range.delivery_count, record.count + 1, "the delivery count of {at}");
                self.records[at].count += 1;
                self.records[at].holder = Some((number, self.now_ms + LOCK_MS));
                taken += 1;
            }
        }
        assert!(mode == AcquireMode::BatchOptimized || taken <= records_max, "too many records");
        assert!(!may_wait || taken == 0 || held + taken < locks_max + 8, "too many locks");
    }

    fn note(&mut self, at: usize, phase: Phase) {
        let record = &mut self.records[at];
        (record.noted, record.holder) = (Durable { phase, count: record.count }, None);
        record.write = self.writes_taken + 1;
    }

    fn give_up(&mut self, at: usize) {
        self.note(
            at,
            if self.config.dead_letter_topic.is_some() { Phase::Archiving } else { Phase::Finished },
        );
    }

    fn release(&mut self, at: usize) {
        if self.records[at].count < self.config.delivery_count_limit {
            self.note(at, Phase::Open);
        } else {
            self.give_up(at);
        }
    }

    fn acknowledge(&mut self) {
        let held: Vec<usize> = self.unfinished().filter(|at| self.records[*at].holder.is_some()).collect();
        if held.is_empty() {
            return;
        }
        let first = held[self.below(held.len())];
        let (member, _) = self.records[first].holder.unwrap();
        let holds = |record: &Entry| record.holder.is_some_and(|(holder, _)| holder == member);
        let run = self.records[first..].iter().take_while(|record| holds(record)).count();
        // Now and then the range is one too long.
        let count = if self.below(8) == 0 { run + 1 } else { 1 + self.below(run) };
        let type_count = [1, count][self.below(2)];
        let types: Vec<i8> = (0..type_count).map(|_| [0, 1, 1, 1, 2, 2, 2, 3, 4][self.below(9)]).collect();
        let batch = Acknowledgement {
            first: Offset(first as i64),
            last: Offset((first + count - 1) as i64),
            types: &types,
        };
        let random = self.below(1_000) as u64;
        let result = self.partition.acknowledge(self.now().mono, MEMBERS[member], &[batch], true, random);
        assert_eq!(result.is_ok(), count <= run, "{batch:?}: {result:?}");
        let Ok(write) = result else { return };
        assert!(types.iter().all(|kind| *kind == 4) || self.writes_taken < write.0, "answered too early");
        for at in first..first + count {
            match types[(at - first) % types.len()] {
                0 | 1 => self.note(at, Phase::Finished),
                2 => {
                    self.release(at);
                    if self.config.backoff_mode == BackoffMode::Fixed {
                        self.records[at].backoff =
                            (self.now_ms + BACKOFF_MS * 8 / 10, self.now_ms + BACKOFF_MS * 12 / 10);
                    }
                }
                3 => self.give_up(at),
                _ => self.records[at].holder = Some((member, self.now_ms + LOCK_MS)),
            }
        }
    }

    /// Finishes the write that is under way, or begins the next.
    fn write(&mut self) {
        if let Some(id) = self.store_write() {
            self.partition.write_stored(id);
            self.drop_unwanted_dead_letters();
        } else if let Some((id, write)) = self.partition.take_write() {
            self.writes_taken += 1;
            let records = self.records.iter().map(|record| record.noted).collect();
            let saved =
                Saved { records, start: Some(self.partition.start().0 as usize), skipped: self.skipped };
            self.writing = Some((id, write, saved));
        }
    }

    fn store_write(&mut self) -> Option<WriteId> {
        let (id, write, saved) = self.writing.take()?;
        for _ in 0..1 + self.below(2) {
            assert_eq!(self.store.write(key(0), write.clone()), Reply::Done);
        }
        self.saved = saved;
        let state = self.store.shard.state(&key(0)).unwrap();
        let start = state.start.unwrap().0 as usize;
        assert!(state.batches.windows(2).all(|pair| pair[0].last < pair[1].first), "stored ranges overlap");
        let mut finished = 0;
        for (at, expected) in self.saved.records.iter().enumerate().skip(start) {
            let batch = state.batches.iter().find(|b| (b.first.0..=b.last.0).contains(&(at as i64)));
            let phase = match batch.map(|batch| batch.state) {
                Some(DeliveryState::Archiving) => Phase::Archiving,
                Some(state) if state.is_finished() => Phase::Finished,
                _ => Phase::Open,
            };
            let found = Durable { phase, count: batch.map_or(0, |batch| batch.delivery_count) };
            assert!(self.records[at].is_hidden || found == *expected, "{at} is stored as {found:?}");
            finished += i64::from(phase == Phase::Finished);
        }
        assert_eq!(self.store.shard.summary(&key(0)).finished, Some(finished), "the count for the lag");
        Some(id)
    }

    fn wait(&mut self) {
        self.now_ms += self.below(400) as i64;
        if self.partition.next_alarm(self.now()) <= self.now().mono {
            self.partition.alarm(self.now());
        }
        self.expire_locks();
    }

    fn alarm(&mut self) {
        self.partition.alarm(self.now());
        self.expire_locks();
    }

    fn expire_locks(&mut self) {
        for at in self.floor..self.records.len() {
            if self.records[at].holder.is_some_and(|(_, until)| until <= self.now_ms) {
                self.release(at);
            }
        }
    }

    /// The offsets whose dead letters may be written.
    fn letters(&self) -> Vec<usize> {
        let is_stored = |record: &Entry| record.write <= self.partition.stored().0;
        let waits =
            |at: &usize| self.records[*at].noted.phase == Phase::Archiving && is_stored(&self.records[*at]);
        self.unfinished().filter(waits).collect()
    }

    fn write_dead_letters(&mut self) {
        let records_max = 1 + self.below(6);
        let from = self.floor + self.below(2) * self.below(20);
        let expected: Vec<_> =
            self.letters().into_iter().filter(|at| from <= *at).take(records_max).collect();
        let letters = self.partition.dead_letters(Offset(from as i64), records_max);
        let found: Vec<_> = letters.iter().flat_map(|l| l.first.0 as usize..=l.last.0 as usize).collect();
        assert_eq!(found, expected, "the dead letters");
        letters.iter().for_each(|letters| {
            self.partition.end_dead_letters(letters.first, letters.last, LetterEnd::Written)
        });
        found.into_iter().for_each(|at| self.note(at, Phase::Finished));
    }

    fn drop_unwanted_dead_letters(&mut self) {
        if self.config.dead_letter_topic.is_none() {
            self.letters().into_iter().for_each(|at| self.note(at, Phase::Finished));
        }
    }

    fn disconnect(&mut self) {
        let member = self.below(3);
        for (session, _) in
            self.sessions.disconnect(member as u64).iter().filter(|(_, held)| !held.is_empty())
        {
            self.partition.release_member(&session.member);
        }
        for at in self.floor..self.records.len() {
            if self.records[at].holder.is_some_and(|(holder, _)| holder == member) {
                self.release(at);
            }
        }
    }

    fn crash(&mut self) {
        if self.below(2) == 0 {
            self.store_write();
        }
        let late = self.writing.take();
        self.store.reload();
        self.leader_epoch += 1;
        self.load();
        if let Some((_, write, _)) = late {
            let reply = self.store.write(key(0), write);
            let is_fenced =
                matches!(reply, Reply::Refused(refusal) if refusal.code == ErrorCode::FencedLeaderEpoch);
            assert!(is_fenced, "the former leader is not fenced");
        }
    }

    fn load(&mut self) {
        let (stored, latest) = (self.store.read(key(0), self.leader_epoch), self.records.len());
        let (config, epoch) = (Arc::new(self.config.clone()), LeaderEpoch(self.leader_epoch));
        self.partition = SharePartition::load(config, epoch, &stored, Offset(latest as i64));
        assert_eq!(self.partition.is_ready(), self.saved.start.is_some(), "ready without a stored start");
        for (at, record) in self.records.iter_mut().enumerate() {
            let noted = self.saved.records.get(at).copied().unwrap_or_default();
            let Entry { is_hidden, due, .. } = *record;
            *record = Entry { is_hidden, due, noted, count: noted.count, ..Entry::default() };
        }
        (self.floor, self.skipped) = (self.saved.start.unwrap_or(latest), self.saved.skipped);
        (self.writes_taken, self.writing) = (0, None);
        self.drop_unwanted_dead_letters();
        self.advance_log_start();
    }

    fn delete_records(&mut self) {
        self.log_start = (self.floor + self.below(30)).clamp(self.log_start, self.records.len());
        self.log.retain(|batch| self.log_start as i64 <= batch.last.0);
        self.advance_log_start();
    }

    fn advance_log_start(&mut self) {
        let lost = self.unfinished().filter(|at| *at < self.log_start).count() as i64;
        let hidden = (self.floor..self.log_start).filter(|at| self.records[*at].is_hidden).count() as i64;
        self.skipped = (self.skipped.0 + lost, self.skipped.1 + lost + hidden);
        self.floor = self.floor.max(self.log_start);
        self.partition.advance_log_start(Offset(self.log_start as i64));
    }

    fn reset(&mut self) {
        let start = self.records.len().saturating_sub(self.below(40));
        self.state_epoch += 1;
        assert_eq!(self.store.initialize(key(0), self.state_epoch, Some(start as i64)), Reply::Done);
        assert_eq!(self.store.shard.summary(&key(0)).finished, Some(0), "the count for the lag");
        self.saved = Saved { records: Vec::new(), start: Some(start), skipped: self.saved.skipped };
        self.load();
    }

    fn configure(&mut self) {
        self.config.delivery_count_limit = 2 + self.below(5) as i16;
        self.config.record_locks_max = 5 + self.below(40);
        self.config.backoff_mode = if self.below(3) == 0 { BackoffMode::Fixed } else { BackoffMode::Off };
        self.config.dead_letter_topic = (self.below(3) == 0).then(|| "dlq.jobs".into());
        self.config.delay_header = (self.below(3) == 0).then(|| "due".into());
        self.partition.configure(Arc::new(self.config.clone()));
        self.drop_unwanted_dead_letters();
    }

    fn check(&self) {
        let status = self.partition.status(NOTHING_DUE);
        let count =
            |is: fn(&Entry) -> bool| self.unfinished().filter(|at| is(&self.records[*at])).count() as i64;
        assert_eq!(status.in_flight, count(|record| record.holder.is_some()), "the records in flight");
        assert_eq!(status.archiving, count(|record| record.noted.phase == Phase::Archiving), "archiving");
        let is_retry = |r: &Entry| r.noted.phase == Phase::Open && i16::from(r.holder.is_some()) < r.count;
        assert_eq!(status.retries, count(is_retry), "the retries");
        assert!((self.skipped.0..=self.skipped.1).contains(&status.skipped), "skipped: {status:?}");
        let (start, first) =
            (status.start.0 as usize, self.unfinished().next().unwrap_or(self.records.len()));
        assert!(self.floor <= start && start <= first, "the start is {start}, not {first}");
        assert!(start == first || self.records[start].is_hidden, "the start is {start}, not {first}");
    }
}
