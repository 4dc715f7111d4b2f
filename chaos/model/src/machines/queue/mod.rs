//! The queue model: a share partition and its share coordinator, compared at each step with a reference model.
//!
//! The log has all its records from the start. The clock advances in a bounded number of ticks.

mod reference;

use std::sync::Arc;

use ottla_core::{
    shard::{Decision, Shard, Ticket},
    share::{
        config::{BackoffMode, ShareGroupConfig},
        partition::{
            AcknowledgeType, Acknowledgement, AcquireMode, Contents, Fetch, FetchRules, Keys, LetterEnd,
            LogBatch, RETRY_BLOCKED, SKIP_BLOCKED, SharePartition, Time, WriteId,
        },
        state::{EpochHistory, Reply, Request, ShareKey, ShareStates, StateWrite, StoredState, Totals},
    },
    types::{LeaderEpoch, Offset, PartitionId},
};

use self::reference::{Durable, Entry};
use super::{
    metadata::{PARTITION, TOPIC_ID},
    shards::{GROUP, TICK_MS, read_back, time},
};
use crate::{
    bounds::{Bound, Bounds},
    fingerprint::Shared,
    machine::{Checked, Halt, Machine, Notes, check, probes},
    model::Model,
};

pub(super) const MODEL: Model = Model::of::<Queue>(
    "queue",
    "locks, acknowledgements, delivery counts and stored state of one share partition",
    &[
        Bound::new("members", 2, (1, 3), "members of the share group").within(1, 8),
        Bound::new("records", 3, (4, 16), "records in the log").within(1, 50),
        Bound::new("batch", 2, (1, 4), "records in each batch").within(1, 50),
        Bound::new("aborted", 0, (0, 1), "1 makes the second batch one of an aborted transaction")
            .within(0, 1),
        Bound::new("deliveries", 2, (2, 5), "share.delivery.count.limit").within(2, 10),
        Bound::new("dead_letters", 1, (0, 1), "1 gives the group a dead-letter topic").within(0, 1),
        Bound::new("keys", 0, (0, 3), "keys that the records have in turn; 0 turns their order off")
            .within(0, 50),
        Bound::new("blocks", 0, (0, 1), "1 lets a failed record block its key, with at most two retries")
            .within(0, 1),
        Bound::new("ticks", 1, (0, 12), "clock ticks"),
        Bound::new("lock", 1, (1, 2), "ticks after which a lock expires").within(1, 10),
        Bound::new("failovers", 1, (0, 4), "changes of the partition's leader"),
    ],
    PROBES,
)
.with_passes(&["members=1 batch=1 aborted=1", "keys=2", "keys=1 blocks=1 members=1 records=2"]);

probes! {
    REDELIVERED = "a record is delivered again",
    EXPIRED = "a lock expires",
    NOT_HELD = "an acknowledgement without a lock is refused",
    LETTER = "a dead letter is written",
    WRITE_FENCED = "a write of the former leader is refused",
    KEY_CONTINUES = "a record follows another with its key",
    RESOLVED = "a blocked record is retried or skipped",
    DRAINED = "all records are finished and stored",
}

#[derive(Clone, Copy, PartialEq)]
enum Step {
    /// A fetch of one record, or of all that are available.
    Fetch {
        member: u8,
        is_single: bool,
    },
    Acknowledge {
        member: u8,
        first: usize,
        last: usize,
        kind: AcknowledgeType,
    },
    Close(u8),
    /// The share coordinator stores the write that is under way, and the leader learns that.
    Store,
    WriteLetter(usize),
    /// An operator retries or skips a blocked record.
    Resolve {
        at: usize,
        is_retry: bool,
    },
    Tick,
    /// A write that is under way is stored before the new leader reads the state, or else arrives after that.
    Failover {
        is_write_stored: bool,
    },
}

/// A write that is under way.
#[derive(Clone, Hash)]
struct Writing {
    id: WriteId,
    write: StateWrite,
    history: EpochHistory,
    totals: Totals,
    /// The states that it must store.
    expected: Vec<Durable>,
}

impl Writing {
    fn request(&self) -> Request {
        Request::Write {
            key: key(),
            write: self.write.clone(),
            history: self.history.clone(),
            totals: self.totals,
            may_pack: true,
        }
    }
}

#[derive(Clone, Hash)]
struct Queue {
    partition: Shared<SharePartition>,
    store: Shared<ShareStates>,
    records: Vec<Entry>,
    /// The leader's totals, including the changes that are not stored yet.
    totals: Totals,
    writing: Option<Shared<Writing>>,
    /// The write that will have the next change.
    next_write: WriteId,
    leader_epoch: LeaderEpoch,
    now: u8,
    ticks_left: u8,
    failovers_left: u8,
    members: u8,
    batch: usize,
    lock: u8,
    /// 0 if the group is not ordered.
    keys: usize,
    retries_left: u8,
}

fn key() -> ShareKey {
    ShareKey { group: GROUP.into(), partition: PartitionId { topic: TOPIC_ID, index: PARTITION } }
}

fn offset(at: usize) -> Offset {
    Offset(at as i64)
}

/// The epochs of a leader's log. All its records are from epoch 0.
fn epoch_history(leader_epoch: LeaderEpoch, records: usize) -> EpochHistory {
    EpochHistory::from_iter([(LeaderEpoch(0), Offset(0)), (leader_epoch, offset(records))])
}

fn name(member: u8) -> String {
    char::from(b'a' + member).to_string()
}

/// The share coordinator only ever sees its records as they are read from the log, as if it were reloaded after each.
fn handle(store: &mut ShareStates, request: Request) -> Result<Reply, Halt> {
    let mut decision = Decision::default();
    store.handle(time(0), Ticket(0), request, &mut decision);
    for record in &decision.records {
        store.replay(&read_back(record)?);
    }
    Ok(decision.replies.pop().expect("the response is immediate").1)
}

impl Queue {
    fn time(&self) -> Time {
        let now = time(self.now);
        Time { mono: now.mono, wall: now.wall }
    }

    /// The earlier records with the key of this one.
    fn predecessors(&self, at: usize) -> impl Iterator<Item = usize> {
        (0..at).filter(move |before| {
            self.keys > 0 && (at - before).is_multiple_of(self.keys) && !self.records[*before].is_aborted
        })
    }

    /// The first of them that is not durably finished, even when the writes up to `stored` are stored.
    fn awaited_by(&self, at: usize, stored: Option<WriteId>) -> Option<usize> {
        let is_unfinished = |record: &Entry| record.state != Durable::Finished || stored < record.write;
        self.predecessors(at).find(|before| is_unfinished(&self.records[*before]))
    }

    /// Reads the stored state as the current leader.
    fn read(&mut self) -> Result<(StoredState, EpochHistory, Totals), Halt> {
        match handle(&mut self.store, Request::Read(key(), self.leader_epoch))? {
            Reply::State(stored, history, totals) => Ok((stored, history, totals)),
            _ => Err(Halt::Violation("STUCK: the leader cannot read the state".into())),
        }
    }

    /// Makes the share partition of a new leader.
    fn load(&mut self) -> Checked {
        self.leader_epoch.0 += 1;
        let (stored, _, totals) = self.read()?;
        self.totals = totals;
        let config = self.partition.config().clone();
        self.partition =
            Shared::new(SharePartition::load(config.clone(), self.leader_epoch, &stored, Offset(0)));
        for (at, record) in self.records.iter_mut().enumerate() {
            (record.state, record.holder, record.write) =
                (Durable::of(&stored, offset(at), &config), None, None);
        }
        self.next_write = WriteId(1);
        Ok(())
    }

    /// Lets the share coordinator store the write that is under way, and returns its id.
    fn store(&mut self) -> Result<WriteId, Halt> {
        let writing = self.writing.take().expect("the step is possible");
        let reply = handle(&mut self.store, writing.request())?;
        check!(reply == Reply::Done, "STUCK", "the leader's write is refused: {reply:?}");
        let (stored, history, totals) = self.read()?;
        for (at, expected) in
            writing.expected.iter().enumerate().filter(|(at, _)| !self.records[*at].is_aborted)
        {
            let found = Durable::of(&stored, offset(at), self.partition.config());
            check!(
                found == *expected,
                "NOT STORED",
                "offset {at} is stored as {found:?} instead of {expected:?}"
            );
        }
        check!(
            history == epoch_history(self.leader_epoch, self.records.len()),
            "NOT STORED",
            "the stored epochs {history:?} are not those of the leader's log"
        );
        check!(totals == writing.totals, "NOT STORED", "the stored totals {totals:?} are not the leader's");
        Ok(writing.id)
    }

    fn fetch(&mut self, member: u8, is_single: bool, notes: &mut Notes) -> Checked {
        let (id, now, end): (Arc<str>, _, _) = (name(member).into(), self.time(), offset(self.records.len()));
        let (records, size, key_count) = (&self.records, self.batch, self.keys.max(1));
        let mut read = |from: Offset| {
            let first = from.0 as usize / size * size;
            let is_aborted = records.get(from.0 as usize)?.is_aborted;
            let contents = if is_aborted { Contents::Aborted } else { Contents::Records };
            let last = offset((first + size).min(records.len()) - 1);
            let keys = Keys::Hashes(
                (first..=last.0 as usize).map(|at| (offset(at), (at % key_count) as u64)).collect(),
            );
            Some(LogBatch { first: offset(first), last, contents, due: Vec::new(), keys })
        };
        let (mode, records_max) =
            if is_single { (AcquireMode::RecordLimit, 1) } else { (AcquireMode::BatchOptimized, 100) };
        let mut acquired = Vec::new();
        if let Some(from) = self.partition.next_read().filter(|from| *from < end) {
            let fetch =
                Fetch { member: &id, mode, records_max, batch_size: records_max, from, log_start: Offset(0) };
            acquired = self.partition.acquire(now, &fetch, FetchRules::default(), &mut read);
        }
        let is_available =
            |at: &usize| self.records[*at].next_delivery().is_some() && self.awaited_by(*at, None).is_none();
        if let Some(at) = (0..self.records.len()).find(is_available) {
            let is_served = acquired.first().is_some_and(|range| range.first <= offset(at));
            check!(is_served, "STUCK", "offset {at} is available, and the fetch passes it over");
        }
        // The broker holds the response back until this write is stored.
        let stored = self.partition.write_before_delivery();
        for range in acquired {
            notes.log_effect(format_args!(
                "it gets offsets {} to {} as delivery {}",
                range.first, range.last, range.delivery_count
            ));
            notes.reach_if(1 < range.delivery_count, REDELIVERED);
            for at in range.first.0 as usize..=range.last.0 as usize {
                if let Some(before) = self.awaited_by(at, stored) {
                    return Err(Halt::Violation(format!(
                        "KEY ORDER: offset {at} is delivered before offset {before}, which has its key, is durably finished"
                    )));
                }
                notes.reach_if(self.predecessors(at).next().is_some(), KEY_CONTINUES);
                let record = &mut self.records[at];
                check!(
                    !record.is_aborted,
                    "ABORTED",
                    "offset {at} is delivered, although its transaction was aborted"
                );
                let Some(count) = record.next_delivery() else {
                    return Err(Halt::Violation(format!(
                        "TWICE: offset {at} is delivered while it is locked, blocked, finished or being stored"
                    )));
                };
                check!(
                    count == range.delivery_count,
                    "DELIVERY COUNT",
                    "this is delivery {count} of offset {at}"
                );
                record.holder = Some((member, self.now + self.lock));
            }
        }
        Ok(())
    }

    fn acknowledge(
        &mut self,
        member: u8,
        first: usize,
        last: usize,
        kind: AcknowledgeType,
        notes: &mut Notes,
    ) -> Checked {
        let (now, config) = (self.time().mono, self.partition.config().clone());

        let batch = Acknowledgement { first: offset(first), last: offset(last), types: &[kind as i8] };
        let result =
            self.partition.acknowledge(now, &name(member), &[batch], kind == AcknowledgeType::Renew, 0);
        if !self.records[first].is_held_by(member) {
            check!(result.is_err(), "ZOMBIE", "a member acknowledges offset {first}, which it does not hold");
            notes.reach(NOT_HELD);
            return Err(Halt::Discard);
        }
        let Ok(write) = result else {
            return Err(Halt::Violation(format!(
                "STUCK: the holder's acknowledgement is refused: {result:?}"
            )));
        };
        let waits = kind == AcknowledgeType::Renew || self.next_write <= write;
        check!(waits, "NOT STORED", "the acknowledgement is confirmed before it is stored");
        for record in &mut self.records[first..=last] {
            match kind {
                AcknowledgeType::Accept | AcknowledgeType::Gap => {
                    record.change(Durable::Finished, self.next_write)
                }
                AcknowledgeType::Release => record.release(&config, self.next_write),
                AcknowledgeType::Reject => record.give_up(&config, self.next_write),
                AcknowledgeType::Renew => record.holder = Some((member, self.now + self.lock)),
            }
        }
        Ok(())
    }

    fn resolve(&mut self, at: usize, is_retry: bool) -> Checked {
        let types = &[if is_retry { RETRY_BLOCKED } else { SKIP_BLOCKED }];
        let batch = Acknowledgement { first: offset(at), last: offset(at), types };
        let now = self.time().mono;
        let result = self.partition.acknowledge(now, "operator", &[batch], false, 0);
        check!(result.is_ok(), "STUCK", "offset {at} is blocked, and the operator is refused: {result:?}");
        self.retries_left -= u8::from(is_retry);
        self.records[at].resolve(is_retry, self.partition.config(), self.next_write);
        Ok(())
    }

    /// Ends the locks that `ends` selects by their member and their last tick. Returns whether there were any.
    fn release(&mut self, ends: impl Fn(u8, u8) -> bool) -> bool {
        let mut has_released = false;
        for record in self
            .records
            .iter_mut()
            .filter(|record| record.holder.is_some_and(|(member, until)| ends(member, until)))
        {
            record.release(self.partition.config(), self.next_write);
            has_released = true;
        }
        has_released
    }

    /// Compares the share partition with the reference model, and starts its next write.
    fn settle(&mut self, notes: &mut Notes) -> Checked {
        let now = self.time().wall;
        let (records, partition) = (&self.records, &mut *self.partition);
        // The other counters are metrics, which must not distinguish states.
        partition.take_counters().add_to(&mut self.totals);
        let (held, locked) = (
            records.iter().filter(|record| record.holder.is_some()).count(),
            partition.status(now).in_flight,
        );
        check!(locked == held as i64, "QUEUE-2", "{locked} records are locked instead of {held}");
        let letters = partition.dead_letters(Offset(0), records.len());
        let letters: Vec<i64> = letters.iter().flat_map(|letters| letters.first.0..=letters.last.0).collect();
        let due: Vec<i64> =
            (0..).zip(records).filter(|(_, record)| record.needs_letter()).map(|(at, _)| at).collect();
        check!(
            letters == due,
            "DEAD LETTER",
            "dead letters are due for the offsets {letters:?} instead of {due:?}"
        );
        let unfinished =
            records.iter().position(|record| !record.is_aborted && record.state != Durable::Finished);
        check!(
            unfinished.is_none_or(|at| partition.start() <= offset(at)),
            "LOST",
            "the start offset has passed an unfinished record"
        );
        if let Some((id, write)) = partition.take_write() {
            self.next_write = WriteId(id.0 + 1);
            // As in the broker, only a leader's first write has the epochs of its log.
            let history = match id {
                WriteId(1) => epoch_history(self.leader_epoch, records.len()),
                _ => EpochHistory::default(),
            };
            let expected = records.iter().map(|record| record.state).collect();
            self.writing = Some(Shared::new(Writing { id, write, history, totals: self.totals, expected }));
        }
        let has_changes = records.iter().any(|record| record.write.is_some());
        check!(
            self.writing.is_some() || !has_changes,
            "NOT STORED",
            "a record has changed, and no write is under way"
        );
        notes.reach_if(unfinished.is_none() && !has_changes, DRAINED);
        Ok(())
    }
}

impl Machine for Queue {
    type Step = Step;

    fn new(bounds: &Bounds) -> Result<Queue, String> {
        let (batch, lock) = (usize::from(bounds.get("batch")), bounds.get("lock"));
        let mut config = ShareGroupConfig::default();
        (config.lock_duration_ms, config.delivery_count_limit) =
            (i32::from(lock) * TICK_MS, bounds.get("deliveries").into());
        (config.allows_renew, config.backoff_mode) = (true, BackoffMode::Off);
        config.dead_letter_topic = (bounds.get("dead_letters") == 1).then(|| "dlq.orders".into());
        config.is_ordered = bounds.get("keys") > 0;
        config.blocks_on_failure = config.is_ordered && bounds.get("blocks") == 1;
        let mut store = ShareStates::new(2);
        let initialize =
            Request::Initialize { key: key(), state_epoch: 1, start: Some(Offset(0)), leader_epoch: None };
        handle(&mut store, initialize).map_err(|_| "the share coordinator cannot read its first record")?;
        let entry = |at: usize| Entry {
            is_aborted: bounds.get("aborted") == 1 && at / batch == 1,
            state: Durable::Available(0),
            holder: None,
            write: None,
        };
        let mut queue = Queue {
            partition: Shared::new(SharePartition::load(
                Arc::new(config),
                LeaderEpoch(0),
                &StoredState::default(),
                Offset(0),
            )),
            store: Shared::new(store),
            records: (0..usize::from(bounds.get("records"))).map(entry).collect(),
            totals: Totals::default(),
            writing: None,
            next_write: WriteId(1),
            leader_epoch: LeaderEpoch(0),
            now: 0,
            ticks_left: bounds.get("ticks"),
            failovers_left: bounds.get("failovers"),
            members: bounds.get("members"),
            batch,
            lock,
            keys: bounds.get("keys").into(),
            retries_left: 2,
        };
        queue.load().map_err(|_| "the first leader cannot load the share partition")?;
        Ok(queue)
    }

    fn steps(&self) -> Vec<Step> {
        use AcknowledgeType::{Accept, Reject, Release, Renew};
        let mut steps = Vec::new();
        for member in 0..self.members {
            steps.extend([true, false].map(|is_single| Step::Fetch { member, is_single }));
            for first in 0..self.records.len().min(self.partition.end().0 as usize) {
                let held =
                    self.records[first..].iter().take_while(|record| record.is_held_by(member)).count();
                for last in first..first + held {
                    steps.extend([Accept, Release, Reject, Renew].map(|kind| Step::Acknowledge {
                        member,
                        first,
                        last,
                        kind,
                    }));
                }
                let is_inside = self.partition.start() <= offset(first);
                steps.extend((held == 0 && is_inside).then_some(Step::Acknowledge {
                    member,
                    first,
                    last: first,
                    kind: Accept,
                }));
            }
            steps.extend(
                self.records.iter().any(|record| record.is_held_by(member)).then_some(Step::Close(member)),
            );
        }
        steps.extend(
            (0..self.records.len()).filter(|at| self.records[*at].needs_letter()).map(Step::WriteLetter),
        );
        for at in (0..self.records.len()).filter(|at| matches!(self.records[*at].state, Durable::Blocked(_)))
        {
            steps.push(Step::Resolve { at, is_retry: false });
            steps.extend((self.retries_left > 0).then_some(Step::Resolve { at, is_retry: true }));
        }
        steps.extend(self.writing.is_some().then_some(Step::Store));
        steps.extend((0 < self.ticks_left).then_some(Step::Tick));
        if 0 < self.failovers_left {
            steps.push(Step::Failover { is_write_stored: false });
            steps.extend(self.writing.is_some().then_some(Step::Failover { is_write_stored: true }));
        }
        steps
    }

    fn is_fault(&self, step: Step) -> bool {
        matches!(step, Step::Close(_) | Step::Tick | Step::Failover { .. })
    }

    fn ends_delay(step: Step) -> bool {
        step == Step::Store
    }

    fn describe(&self, step: Step) -> String {
        match step {
            Step::Fetch { member, is_single: true } => format!("member {} fetches one record", name(member)),
            Step::Fetch { member, is_single: false } => {
                format!("member {} fetches all records", name(member))
            }
            Step::Acknowledge { member, first, last, kind } => {
                format!("member {} acknowledges offsets {first} to {last} with {kind:?}", name(member))
            }
            Step::Close(member) => format!("the session of member {} ends", name(member)),
            Step::Store => "the share coordinator stores the leader's write".into(),
            Step::WriteLetter(at) => format!("the dead letter of offset {at} is written"),
            Step::Resolve { at, is_retry: true } => format!("an operator retries offset {at}"),
            Step::Resolve { at, is_retry: false } => format!("an operator skips offset {at}"),
            Step::Tick => "the clock ticks".into(),
            Step::Failover { is_write_stored: true } => {
                "the leader changes just after its write is stored".into()
            }
            Step::Failover { is_write_stored: false } => "the leader changes".into(),
        }
    }

    fn apply(&mut self, step: Step, notes: &mut Notes) -> Checked {
        match step {
            Step::Fetch { member, is_single } => self.fetch(member, is_single, notes)?,
            Step::Acknowledge { member, first, last, kind } => {
                self.acknowledge(member, first, last, kind, notes)?
            }
            Step::Close(member) => {
                self.partition.release_member(&name(member));
                self.release(|holder, _| holder == member);
            }
            Step::Store => {
                let id = self.store()?;
                self.partition.write_stored(id);
                self.records
                    .iter_mut()
                    .for_each(|record| record.write = record.write.filter(|write| id < *write));
            }
            Step::WriteLetter(at) => {
                notes.reach(LETTER);
                self.partition.end_dead_letters(offset(at), offset(at), LetterEnd::Written);
                self.records[at].change(Durable::Finished, self.next_write);
            }
            Step::Resolve { at, is_retry } => {
                notes.reach(RESOLVED);
                self.resolve(at, is_retry)?;
            }
            Step::Tick => {
                (self.now, self.ticks_left) = (self.now + 1, self.ticks_left - 1);
                let (now, tick) = (self.time(), self.now);
                if self.partition.next_alarm(now) <= now.mono {
                    self.partition.alarm(now);
                }
                let has_expired = self.release(|_, until| until <= tick);
                notes.reach_if(has_expired, EXPIRED);
            }
            Step::Failover { is_write_stored } => {
                self.failovers_left -= 1;
                if is_write_stored {
                    self.store()?;
                }
                self.load()?;
                if let Some(late) = self.writing.take() {
                    let reply = handle(&mut self.store, late.request())?;
                    check!(
                        reply != Reply::Done,
                        "ZOMBIE",
                        "the former leader's write is stored after the new leader has read the state"
                    );
                    notes.reach(WRITE_FENCED);
                }
            }
        }
        self.settle(notes)
    }
}
