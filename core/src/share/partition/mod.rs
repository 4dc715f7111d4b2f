//! A share partition in its leader's memory: which records are available, who holds which, and what must be stored.
//!
//! ```text
//! next_read ──► the driver reads the log ──► acquire ──► acknowledge ──► take_write ──► write_stored ──► response
//! ```
//!
//! A change takes effect in memory at once, and is never rolled back. If a write finally fails, the driver drops the
//! machine and loads a new one. This is safe because nothing depends on a change before it is stored: the acknowledgement
//! is not answered, a released record is not acquired again, and no dead letter is written.
//!
//! Any call with `&mut self` may change [`SharePartition::has_write`], [`SharePartition::next_read`],
//! [`SharePartition::next_alarm`] and [`SharePartition::has_dead_letters`]. `share::limits` has the bounds on memory.

mod acknowledgements;
mod admission;
mod backoff;
mod blocking;
mod dead_letters;
mod fetch;
mod narrowing;
mod order;
mod pack;
mod packing;
mod range;
mod selection;
mod status;
mod window;
mod writes;

use std::{sync::Arc, time::Duration};

pub use self::{
    acknowledgements::{
        AcknowledgeType, Acknowledgement, CONFIRM, CONFIRMING_MODE, HAND_BACK, RETRY_BLOCKED, SKIP_BLOCKED,
    },
    dead_letters::{DeadLetters, LetterEnd},
    fetch::{AcquireMode, Acquired, Contents, Fetch, FetchRules, INVALID_DUE_TIME, Keys, LogBatch},
    range::Cause,
    status::{Counters, Status},
    writes::WriteId,
};
use self::{
    acknowledgements::{check_form, check_holder},
    admission::Admission,
    backoff::backoff,
    order::KeyOrder,
    range::{Bundle, Range, State},
    selection::{Action, Selection, Step},
    window::Window,
    writes::Writes,
};
use super::limits::UNPACKED_RANGES_MAX;
use super::{
    config::ShareGroupConfig,
    refusal::{Refusal, require},
    state::{DeliveryState, StateBatch, StateWrite, StoredState},
};
use crate::{
    errors::ErrorCode,
    planted,
    types::{LeaderEpoch, Mono, Offset, Timestamp},
};

/// So many packed ranges take the memory of one that is not packed.
const PACKED_PER_RANGE: i64 = 32;
/// The same for the keys of an ordered queue.
const KEYS_PER_RANGE: usize = 2;

/// The time of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Time {
    /// Locks and backoffs run by this clock.
    pub mono: Mono,
    /// Due times are compared with this one.
    pub wall: Timestamp,
}

/// The states of one partition's records for one share group.
#[derive(Clone, Debug, Hash)]
pub struct SharePartition {
    config: Arc<ShareGroupConfig>,
    window: Window,
    /// Present if the group is ordered.
    order: Option<KeyOrder>,
    writes: Writes,
    /// The write that stores the first start offset; 0 if that was loaded.
    start_write: WriteId,
    skipped: i64,
    counters: Counters,
}

impl SharePartition {
    /// Builds the machine from what the share coordinator has returned to the leader of `leader_epoch`.
    ///
    /// `reset_to` is where `share.auto.offset.reset` points. It counts only if no start is stored, and the machine then is
    /// not [ready](SharePartition::is_ready) until its first write is stored.
    pub fn load(
        config: Arc<ShareGroupConfig>,
        leader_epoch: LeaderEpoch,
        stored: &StoredState,
        reset_to: Offset,
    ) -> SharePartition {
        let mut partition = SharePartition {
            order: config.is_ordered.then(KeyOrder::default),
            config,
            window: Window::new(stored.start.unwrap_or(reset_to)),
            writes: Writes::new(stored.state_epoch, leader_epoch),
            start_write: WriteId(0),
            skipped: stored.skipped,
            counters: Counters::default(),
        };
        let must_store_start = stored.start.is_none();
        planted!("share/start-not-stored": must_store_start = false);
        if must_store_start {
            partition.start_write = partition.writes.request();
        }
        let packs = partition.may_pack() && stored.batches.len() > UNPACKED_RANGES_MAX;
        let mut rest = &stored.batches[..];
        while let Some(batch) = rest.first() {
            let packed = if packs { packing::load(&mut partition.window, rest) } else { 0 };
            if packed == 0 {
                partition.load_batch(batch);
            }
            rest = &rest[packed.max(1)..];
        }
        partition.drop_unwanted_dead_letters();
        partition.settle();
        partition
    }

    fn load_batch(&mut self, batch: &StateBatch) {
        let (seen, end, delivery_count) = (self.window.end(), batch.last + 1, batch.delivery_count);
        let first = batch.first.max(seen);
        if end <= first {
            return;
        }
        if seen < first {
            let state = State::Available;
            planted!("share/holes-lost-by-load": state = State::Finished);
            self.window.set(seen, Range::plain(first, state));
        }
        let is_blocked = self.blocks_at(delivery_count);
        planted!("share/order-unblocked-by-load": is_blocked = false);
        let range = match batch.state {
            DeliveryState::Available if is_blocked => {
                Range { delivery_count, ..Range::plain(end, State::Blocked) }
            }
            DeliveryState::Available | DeliveryState::Acquired => {
                let bundle = (0 < delivery_count).then_some(Bundle { first, end });
                Range { end, state: State::Available, delivery_count, bundle }
            }
            DeliveryState::Archiving => {
                let is_exhausted = self.config.delivery_count_limit <= delivery_count;
                let cause = match delivery_count {
                    0 => Cause::InvalidDueTime,
                    _ if is_exhausted => Cause::Exhausted,
                    _ => Cause::Rejected,
                };
                let write = None;
                planted!("share/archiving-not-resumed": write = Some(WriteId(u64::MAX)));
                Range { end, state: State::Archiving { cause, write }, delivery_count, bundle: None }
            }
            DeliveryState::Acknowledged | DeliveryState::Archived => Range::plain(end, State::Finished),
        };
        self.window.set(first, range);
    }

    /// Whether the start offset is stored. Until then no fetch may be answered without an error, not even with no records.
    pub fn is_ready(&self) -> bool {
        self.start_write <= self.writes.stored()
    }

    /// The first unfinished offset.
    pub fn start(&self) -> Offset {
        self.window.start()
    }

    /// The offset after the last one that a fetch has looked at, or that has a stored state.
    pub fn end(&self) -> Offset {
        self.window.end()
    }

    /// The ranges and the locked records together, which the machine's memory is proportional to.
    pub fn size(&self) -> usize {
        let ranges = self.window.ranges_and_locks() + self.window.index().packed_ranges / PACKED_PER_RANGE;
        ranges as usize + self.order.as_ref().map_or(0, |order| order.records() / KEYS_PER_RANGE)
    }

    /// The number of records that a member holds.
    pub fn held_by(&self, member: &str) -> i64 {
        self.window.index().locked_by_member.get(member).copied().unwrap_or(0)
    }

    /// How long ago a member has acquired or renewed the oldest record that it holds, if it holds any.
    pub fn held_for(&self, member: &str, now: Mono) -> Option<Duration> {
        let index = self.window.index();
        index.locked_by_member.get(member)?;
        let is_holder = |first: Offset| matches!(&self.window.at(first).1.state, State::Acquired { member: holder, .. } if **holder == *member);
        let (until, _) = index.timers.iter().find(|(_, first)| is_holder(*first))?;
        Some(self.lock_end(now).since(*until))
    }

    /// The group's settings.
    pub fn config(&self) -> &Arc<ShareGroupConfig> {
        &self.config
    }

    /// Takes the group's new settings. Running locks and backoffs keep their ends. If the dead-letter topic was unset, the
    /// records that wait for a letter are archived without one.
    pub fn configure(&mut self, config: Arc<ShareGroupConfig>) {
        if config.delay_header != self.config.delay_header {
            let ranges = self.window.ranges_from(self.window.start());
            let unread = ranges.filter_map(|(first, range)| match &range.state {
                State::Delayed { .. } | State::Due { .. } => Some((first, range.end, State::Available)),
                State::Packed(pack) => Some((first, range.end, State::Packed(Arc::new(pack.unread())))),
                _ => None,
            });
            for (first, end, state) in unread.collect::<Vec<_>>() {
                self.window.set(first, Range::plain(end, state));
            }
        }
        // The isolation level decides which records have a place in the order.
        let order_of = |config: &ShareGroupConfig| config.is_ordered.then_some(config.is_read_committed);
        if order_of(&config) != order_of(&self.config) {
            self.order = config.is_ordered.then(|| KeyOrder::new(self.writes.latest()));
            self.window.reset_order();
        }
        self.config = config;
        self.unblock_by_settings();
        self.drop_unwanted_dead_letters();
        self.settle();
    }

    /// Returns the offset to read the log from, which may be inside a batch or at the log's end. `None` if nothing can be
    /// acquired whatever the log holds.
    pub fn next_read(&self) -> Option<Offset> {
        let next =
            Admission::new(&self.window, &self.config).next_read(&self.window).filter(|_| self.is_ready())?;
        self.order.as_ref().map_or(Some(next), |order| order.next_read(&self.window, next))
    }

    /// The offset from which batches must come with their [`Keys`], if the group is ordered.
    pub fn keys_needed_from(&self) -> Option<Offset> {
        self.order.as_ref().map(KeyOrder::scanned_to)
    }

    /// How many records a member should get at most, if an ordered queue has too few keys for all who want records. Otherwise
    /// a few members would hold all keys. `others` is the number of members that hold nothing and wait in a fetch.
    pub fn fair_share(&self, member: &str, others: usize, log_end: Offset) -> Option<i32> {
        let holders = &self.window.index().locked_by_member;
        let members = holders.len() + usize::from(!holders.contains_key(member)) + others;
        Some(self.order.as_ref()?.fair_share(log_end, members)? as i32)
    }

    /// The write that must be stored before acquired records are sent, if the group is ordered.
    pub fn write_before_delivery(&self) -> Option<WriteId> {
        self.order.as_ref().map(KeyOrder::unknown_keys_write)
    }

    /// Acquires records from the batches that `read` returns. It is given the next offset that can be acquired, and returns the
    /// batch that contains it, or `None` to end the fetch. It may also return the batches before that one, in order.
    ///
    /// Returns the acquired ranges in order. The result may be empty although there is more to read, if the batches were
    /// aborted or not due, or another fetch was faster.
    ///
    /// # Panics
    /// `fetch.from` does not come from this machine's [`SharePartition::next_read`].
    pub fn acquire(
        &mut self,
        now: Time,
        fetch: &Fetch<'_>,
        rules: FetchRules,
        read: &mut dyn FnMut(Offset) -> Option<LogBatch>,
    ) -> Vec<Acquired> {
        self.advance_log_start(fetch.log_start);
        let mut acquired = Vec::new();
        if !self.is_ready() {
            return acquired;
        }
        let mut base = None;
        let mut read = |offset: Offset| read(offset).inspect(|batch| _ = base.get_or_insert(batch.first));
        let selection =
            Selection::new(&self.window, self.order.as_mut(), &self.config, fetch, rules, now.wall);
        for step in selection.run(&mut read) {
            acquired.extend(self.apply(now.mono, fetch.member, rules.confirms, step));
        }
        planted!(
            "share/acquires-below-start",
            if let Some(range) = acquired.first_mut() {
                range.first = base.filter(|_| range.first == self.window.start()).unwrap_or(range.first);
            }
        );
        self.settle();
        acquired
    }

    fn apply(&mut self, now: Mono, member: &Arc<str>, confirms: bool, step: Step) -> Option<Acquired> {
        let Step { first, end, delivery_count, action } = step;
        match action {
            Action::Acquire(bundle) => {
                self.counters.acquired += (end - first) as u64;
                self.counters.redelivered += if delivery_count == 0 { 0 } else { (end - first) as u64 };
                let delivery_count = delivery_count.saturating_add(1);
                let acquired = Some(Acquired { first, last: end + -1, delivery_count });
                planted!(
                    "share/acquires-while-storing",
                    if self.is_releasing(first) {
                        return acquired;
                    }
                );
                let state = State::Acquired {
                    member: member.clone(),
                    until: self.lock_end(now),
                    is_tentative: confirms && delivery_count > 1,
                };
                self.window.set(first, Range { end, state, delivery_count, bundle: Some(bundle) });
                return acquired;
            }
            Action::Leave(bundle) => {
                self.window
                    .set(first, Range { end, state: State::Available, delivery_count, bundle: Some(bundle) });
            }
            Action::Delay { first_due, last_due } => {
                self.window.set(first, Range::plain(end, State::Delayed { first_due, last_due }));
            }
            Action::WaitForKey => {
                self.window.set(first, Range { delivery_count, ..Range::plain(end, State::WaitingForKey) });
            }
            Action::Refuse => self.give_up(first, Range::plain(end, State::Available), Cause::InvalidDueTime),
            Action::Archive { is_compacted } => {
                let count =
                    if is_compacted { &mut self.counters.compacted } else { &mut self.counters.without_job };
                *count += (end - first) as u64;
                self.finish(first, end, DeliveryState::Archived, delivery_count);
                if is_compacted && let Some(order) = &mut self.order {
                    order.note_removal(self.writes.latest());
                }
            }
        }
        None
    }

    fn is_releasing(&self, offset: Offset) -> bool {
        offset < self.window.end() && matches!(self.window.at(offset).1.state, State::Releasing { .. })
    }

    /// Applies all of a member's acknowledgements, or none. Offsets below the start are ignored.
    ///
    /// `is_renew_request` is the request's `IsRenewAck`, and `random` is any random number, for the backoff's jitter. The
    /// response must wait until [`SharePartition::stored`] has reached the returned write.
    ///
    /// # Errors
    /// `INVALID_REQUEST` for malformed batches and offsets beyond the window. `INVALID_RECORD_STATE` for a record that the
    /// member does not hold, and for a renewal that the group forbids.
    pub fn acknowledge(
        &mut self,
        now: Mono,
        member: &str,
        batches: &[Acknowledgement<'_>],
        is_renew_request: bool,
        random: u64,
    ) -> Result<WriteId, Refusal> {
        let renews = check_form(batches, is_renew_request)?;
        let message = "The group does not allow renewing locks: share.renew.acknowledge.enable is false.";
        require(!renews || self.config.allows_renew, ErrorCode::InvalidRecordState, message)?;
        batches.iter().try_for_each(|batch| check_holder(&self.window, member, batch))?;
        let mut only_renews = true;
        for (first, end, kind) in batches.iter().flat_map(Acknowledgement::runs) {
            only_renews &= [AcknowledgeType::Renew as i8, CONFIRM, HAND_BACK].contains(&kind);
            let mut first = first.max(self.window.start());
            while first < end {
                let held = self.window.at(first).1;
                let range = Range { end: held.end.min(end), ..held.clone() };
                let next = range.end;
                match AcknowledgeType::of(kind) {
                    Some(kind) => self.acknowledge_range(now, first, range, kind, random),
                    None if kind == CONFIRM => self.restart_lock(now, first, range),
                    None if kind == HAND_BACK => self.take_back(first, range),
                    None => self.resolve(first, range, kind),
                }
                first = next;
            }
        }
        self.settle();
        // A repeated acknowledgement below the start changes nothing, but the first one may not be stored yet.
        let write = if only_renews { self.writes.stored() } else { self.writes.latest() };
        planted!("share/answers-before-stored": write = self.writes.stored());
        Ok(write)
    }

    fn acknowledge_range(
        &mut self,
        now: Mono,
        first: Offset,
        range: Range,
        kind: AcknowledgeType,
        random: u64,
    ) {
        let Range { end, delivery_count, .. } = range;
        let State::Acquired { until, .. } = &range.state else { panic!("QUEUE-3") };
        let records = (end - first) as u64;
        match kind {
            AcknowledgeType::Gap => {
                self.counters.without_job += records;
                self.finish(first, end, DeliveryState::Archived, delivery_count);
            }
            AcknowledgeType::Accept => {
                self.counters.accepted += records;
                self.finish(first, end, DeliveryState::Acknowledged, delivery_count);
                planted!("share/cancelled-timer-fires", self.window.timers_mut().insert((*until, first)););
            }
            AcknowledgeType::Release => {
                self.counters.released += records;
                let until = backoff(&self.config, delivery_count, random).map(|wait| now + wait);
                self.release(first, range, until);
            }
            AcknowledgeType::Reject => {
                self.counters.rejected += records;
                self.give_up(first, range, Cause::Rejected);
            }
            AcknowledgeType::Renew => {
                self.counters.renewed += records;
                self.restart_lock(now, first, range);
            }
        }
    }

    fn restart_lock(&mut self, now: Mono, first: Offset, range: Range) {
        let State::Acquired { member, .. } = range.state else { panic!("QUEUE-3") };
        let state = State::Acquired { member, until: self.lock_end(now), is_tentative: false };
        self.window.set(first, Range { state, ..range });
    }

    /// Undoes a delivery. That needs no write, because acquiring is not stored.
    fn take_back(&mut self, first: Offset, range: Range) {
        planted!("share/counts-unseen-delivery", return self.release(first, range, None););
        self.counters.handed_back += (range.end - first) as u64;
        self.window
            .set(first, Range { state: State::Available, delivery_count: range.delivery_count - 1, ..range });
    }

    /// Ends a delivery that its member has not acknowledged.
    fn abandon(&mut self, first: Offset, range: Range) {
        if matches!(range.state, State::Acquired { is_tentative: true, .. }) {
            self.take_back(first, range);
        } else {
            self.release(first, range, None);
        }
    }

    /// Releases the records of a member whose session has ended, without a backoff. Returns the write that stores this.
    pub fn release_member(&mut self, member: &str) -> WriteId {
        let timed = self.window.index().timers.iter();
        let inside = timed.map(|(_, first)| *first).filter(|first| self.window.start() <= *first);
        let held: Vec<(Offset, Range)> = inside
            .map(|first| self.window.at(first))
            .filter(
                |(_, r)| matches!(&r.state, State::Acquired { member: holder, .. } if **holder == *member),
            )
            .map(|(first, range)| (first, range.clone()))
            .collect();
        for (first, range) in held {
            self.counters.released += (range.end - first) as u64;
            planted!("share/close-takes-count-back": range = Range { delivery_count: range.delivery_count - 1, ..range });
            self.abandon(first, range);
        }
        self.settle();
        self.writes.latest()
    }

    /// Moves the start to the log start offset, if that is higher. The unfinished offsets below it are counted as skipped,
    /// including those that are held or wait for a dead letter.
    pub fn advance_log_start(&mut self, log_start: Offset) {
        if self.window.start() < log_start {
            let write = self.writes.request();
            if let Some(order) = &mut self.order {
                order.finish(self.window.start()..log_start, write);
            }
            let skipped = self.window.drop_below(log_start);
            self.skipped = self.skipped.saturating_add(skipped);
            self.counters.skipped += skipped as u64;
            self.settle();
        }
    }

    /// When [`SharePartition::alarm`] is due; [`Mono::NEVER`] if no record is locked, backing off or delayed.
    pub fn next_alarm(&self, now: Time) -> Mono {
        let index = self.window.index();
        let timer = index.timers.first().map_or(Mono::NEVER, |(until, _)| *until);
        let wait = |due: Timestamp| Duration::from_millis(due.0.saturating_sub(now.wall.0).max(0) as u64);
        let delays = index.delays.first().copied().into_iter().chain(packing::next_due(&self.window));
        delays.map(|(due, _)| now.mono + wait(due)).fold(timer, Mono::min)
    }

    /// Ends the locks, backoffs and delays that are over. It is cheap if there are none. An expired lock has no backoff.
    pub fn alarm(&mut self, now: Time) {
        while let Some(&(until, first)) = self.window.index().timers.first().filter(|t| t.0 <= now.mono) {
            assert!(self.window.start() <= first, "QUEUE-3");
            let range = self.window.at(first).1.clone();
            if range.state == (State::BackingOff { until }) {
                self.window.set(first, Range { state: State::Available, ..range });
                continue;
            }
            assert!(matches!(range.state, State::Acquired { until: end, .. } if end == until), "QUEUE-3");
            planted!(
                "share/lock-lost-during-write",
                if self.writes.stored() < self.writes.latest() {
                    self.window.timers_mut().pop_first();
                    continue;
                }
            );
            self.counters.expired += (range.end - first) as u64;
            self.abandon(first, range);
        }
        packing::open_due(&mut self.window, now.wall);
        while let Some(&(_, first)) = self.window.index().delays.first().filter(|d| d.0 <= now.wall) {
            let (_, range) = self.window.at(first);
            let State::Delayed { last_due, .. } = range.state else { panic!("QUEUE-3") };
            self.window.set(first, Range::plain(range.end, State::Due { last_due }));
        }
        self.settle();
    }

    /// Whether [`SharePartition::take_write`] would return a write.
    pub fn has_write(&self) -> bool {
        self.writes.is_due()
    }

    /// Returns all changes since the last write, unless there are none or that write is still under way.
    pub fn take_write(&mut self) -> Option<(WriteId, StateWrite)> {
        self.writes.take(self.window.start(), self.skipped)
    }

    /// Notes that the share coordinator has stored `write`.
    ///
    /// # Panics
    /// It is not the last one that [`SharePartition::take_write`] returned.
    pub fn write_stored(&mut self, write: WriteId) {
        self.writes.confirm(write);
        while let Some(&(_, first)) = self.window.index().storing.first().filter(|s| s.0 <= write) {
            let range = self.window.at(first).1.clone();
            let state = match range.state {
                State::Releasing { backoff_until: Some(until), .. } => State::BackingOff { until },
                State::Releasing { backoff_until: None, .. } => State::Available,
                State::Archiving { cause, .. } => State::Archiving { cause, write: None },
                State::Available
                | State::Delayed { .. }
                | State::Packed(_)
                | State::Due { .. }
                | State::WaitingForKey
                | State::Blocked
                | State::Acquired { .. }
                | State::BackingOff { .. }
                | State::Finished => panic!("QUEUE-3"),
            };
            self.window.set(first, Range { state, ..range });
        }
        if let Some(order) = &mut self.order {
            order.write_stored(&mut self.window, write);
        }
        self.drop_unwanted_dead_letters();
        self.settle();
    }

    /// The write that has the latest change.
    pub fn latest_write(&self) -> WriteId {
        self.writes.latest()
    }

    /// The last write that is stored.
    pub fn stored(&self) -> WriteId {
        self.writes.stored()
    }

    /// Whether nothing is locked, waiting to be stored or waiting for a dead letter. The driver may then drop the machine,
    /// which loses only the running backoffs.
    pub fn is_idle(&self) -> bool {
        let is_stored = self.writes.stored() == self.writes.latest();
        is_stored && self.window.index().locked_records == 0 && !self.has_dead_letters()
    }

    /// Counts the records in each state. This visits every range.
    /// Packed records that are due at `now` do not count as delayed.
    pub fn status(&self, now: Timestamp) -> Status {
        Status::new(
            &self.window,
            self.order.as_ref(),
            &Admission::new(&self.window, &self.config),
            self.skipped,
            now,
        )
    }

    /// The offsets that were removed from the log before they were finished, since the state was created.
    pub fn skipped(&self) -> i64 {
        self.skipped
    }

    /// Asks for a write although no record has changed.
    pub fn request_write(&mut self) {
        self.writes.request();
    }

    /// Returns the counters, and resets them.
    pub fn take_counters(&mut self) -> Counters {
        std::mem::take(&mut self.counters)
    }

    fn lock_end(&self, now: Mono) -> Mono {
        now + Duration::from_millis(self.config.lock_duration_ms.max(0) as u64)
    }

    /// Ends a delivery that has failed.
    fn release(&mut self, first: Offset, range: Range, backoff_until: Option<Mono>) {
        if self.config.delivery_count_limit <= range.delivery_count {
            self.counters.exhausted += (range.end - first) as u64;
            return self.give_up(first, range, Cause::Exhausted);
        }
        let write = self.writes.note(first, range.end, DeliveryState::Available, range.delivery_count);
        self.window.set(first, Range { state: State::Releasing { write, backoff_until }, ..range });
    }

    /// Ends the deliveries of records that were not processed.
    fn give_up(&mut self, first: Offset, range: Range, cause: Cause) {
        if self.config.blocks_on_failure {
            self.block(first, range)
        } else {
            self.archive(first, range, cause)
        }
    }

    /// Lets records wait for their dead letters, or drops them if they get none.
    fn archive(&mut self, first: Offset, range: Range, cause: Cause) {
        let Range { end, delivery_count, .. } = range;
        let has_default_letter = self.config.has_default_letters && cause != Cause::Rejected;
        if self.config.dead_letter_topic.is_none() && !has_default_letter {
            let count = match cause {
                Cause::Rejected => &mut self.counters.rejected_without_letter,
                Cause::Exhausted => &mut self.counters.exhausted_without_letter,
                Cause::InvalidDueTime => &mut self.counters.letters_dropped,
            };
            *count += (end - first) as u64;
            return self.finish(first, end, DeliveryState::Archived, delivery_count);
        }
        let write = Some(self.writes.note(first, end, DeliveryState::Archiving, delivery_count));
        self.window.set(
            first,
            Range { end, state: State::Archiving { cause, write }, delivery_count, bundle: None },
        );
    }

    fn finish(&mut self, first: Offset, end: Offset, state: DeliveryState, delivery_count: i16) {
        let write = self.writes.note(first, end, state, delivery_count);
        self.window.set(first, Range::plain(end, State::Finished));
        if let Some(order) = &mut self.order {
            order.finish(first..end, write);
            planted!("share/order-continues-before-stored", order.write_stored(&mut self.window, write););
        }
    }

    /// An ordered queue packs nothing, because it must read the key of each unfinished record, and has few of them.
    fn may_pack(&self) -> bool {
        self.config.packs_ranges && self.order.is_none()
    }

    /// Ends each call that changes ranges: moves the start, and checks the invariants.
    fn settle(&mut self) {
        self.window.drop_finished();
        if self.may_pack() {
            packing::pack(&mut self.window);
        }
        self.writes.trim(self.window.start());
        self.window.check();
    }
}
