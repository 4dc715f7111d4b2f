//! The copying of a lane, for as long as one writer lasts.

mod keys;
mod losses;
mod other_writers;
mod topics;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
    time::Duration,
};

use ottla_base::{
    env::{Env, until},
    planted,
    types::Mono,
};
use ottla_client::{
    ClientError, Str,
    batches::{BatchReader, BatchWriter, Event, Place, ReaderConfig},
};

use super::{
    Lane,
    key_check::KeyCheck,
    lane_of, mirror_maker,
    partition::{Loss, Partition},
    positions::{Positions, Stored},
    problems::Problems,
    rebatch::{Obstacle, Prepared},
};
use crate::{
    flow::{Flow, Topic, client_of},
    formats::{OffsetSync, Position},
};

/// How long a transaction stays open. It adds to the delay of `read_committed` consumers.
const COMMIT_AFTER: Duration = Duration::from_millis(100);
/// How often a lane looks for new topics and reports its progress.
pub(super) const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How often a lane checks that its copies have not lost records.
const ENDS_EVERY: Duration = Duration::from_secs(15);
/// A lane with nothing to commit has recovered from a failure once its writer has lasted this long.
const RECOVERED_AFTER: Duration = Duration::from_secs(2);
/// A transaction of the source that holds a partition up for this long is reported.
const BLOCKED_MAX: Duration = Duration::from_secs(120);
/// A lane holds two responses of each broker: one that it writes, and the next.
const FETCH_MAX_BYTES: i32 = 1 << 20;

/// What the open transaction holds.
#[derive(Default)]
struct Uncommitted {
    since: Option<Mono>,
    moved: BTreeSet<Place>,
    /// The partitions whose copies get a marker.
    written: BTreeSet<Place>,
    syncs: Vec<(Place, OffsetSync)>,
    records: u64,
    bytes: u64,
}

pub(super) struct Copier<'a, E: Env> {
    lane: &'a mut Lane<E>,
    flow: Arc<Flow<E>>,
    reader: BatchReader<E>,
    writer: BatchWriter<E>,
    positions: Positions,
    /// The positions of the lane's partitions that are not being copied.
    stored: BTreeMap<Place, Option<Position>>,
    topics: Arc<BTreeMap<Str, Topic>>,
    partitions: BTreeMap<Place, Partition>,
    /// The partitions that wait for their next attempt, by its time.
    waiting: BTreeSet<(Mono, Place)>,
    /// The partitions whose copies the target has not listed.
    unlisted: BTreeSet<Place>,
    /// The partitions whose copies lacked their last records when they were last looked at.
    short: BTreeSet<Place>,
    uncommitted: Uncommitted,
    /// The partition that is paused while its keys are compared.
    key_check: Option<KeyCheck>,
}

impl<'a, E: Env> Copier<'a, E> {
    /// Copies until the lane is stopped, or the target fails.
    pub(super) async fn run(
        lane: &'a mut Lane<E>,
        stored: &tokio::sync::Mutex<Stored<E>>,
    ) -> Result<(), String> {
        let (flow, stopping) = (lane.flow.clone(), lane.stopping.clone());
        let Some(opened) = stopping.run_until_cancelled(Copier::open(lane, stored)).await else {
            return Ok(());
        };
        let (mut copier, env) = (opened.map_err(|e| flow.at_target(&e))??, flow.env());
        let (mut look_at, recovered_at) = (env.now(), env.now() + RECOVERED_AFTER);
        let mut ends_at = env.now();
        while !stopping.is_cancelled() {
            if look_at <= env.now() {
                copier.commit().await?;
                copier.follow_topics().await?;
                if recovered_at <= env.now() {
                    copier.lane.problems.clear(None);
                }
                if ends_at <= env.now() {
                    copier.check_ends().await?;
                    ends_at = env.now() + if copier.short.is_empty() { ENDS_EVERY } else { LOOK_EVERY };
                }
                copier.check_keys().await?;
                copier.report();
                look_at = env.now() + LOOK_EVERY;
            }
            for (_, place) in copier.waiting.extract_if(.., |(at, _)| *at <= env.now()) {
                copier
                    .partitions
                    .get(&place)
                    .filter(|_| copier.key_check.as_ref().is_none_or(|check| check.place != place))
                    .inspect(|partition| copier.reader.assign(&place, partition.first_offset()));
            }
            let commit_at = copier.uncommitted.since.map(|since| since + COMMIT_AFTER);
            let wake_at = commit_at
                .into_iter()
                .chain(copier.waiting.first().map(|(at, _)| *at))
                .fold(look_at, Mono::min);
            if let Some(events) = until(env.sleep_until(wake_at), copier.reader.poll()).await {
                copier.copy(events).await?;
            }
            if commit_at.is_some_and(|at| at <= env.now()) {
                copier.commit().await?;
            }
        }
        copier.commit().await
    }

    /// The inner error says why the lane has to wait.
    async fn open(
        lane: &'a mut Lane<E>,
        stored: &tokio::sync::Mutex<Stored<E>>,
    ) -> Result<Result<Copier<'a, E>, String>, ClientError> {
        let (flow, index) = (lane.flow.clone(), lane.index);
        if let Some(why) = mirror_maker(&flow).await? {
            return Ok(Err(format!("{why}, and this mirror takes over")));
        }
        let (config, positions) = (flow.config(), Positions::open(&flow).await?);
        // A broker handles the requests of a connection in turn, so each lane has its own.
        let target = client_of(flow.env(), &config.target);
        let id = format!("{}-ottla-mirror-{index}", config.source.alias);
        let mut writer = match BatchWriter::open(target.clone(), config.is_exactly_once.then_some(&id)).await
        {
            Err(ClientError::Unsupported(_)) => {
                tracing::warn!(
                    "{}: the target has no transactions, so a failure can repeat records",
                    config.name()
                );
                BatchWriter::open(target, None).await?
            }
            opened => opened?,
        };
        let stored = positions.read(&flow, stored, &mut writer, |place| lane_of(place) == index).await?;
        let mut fetching = ReaderConfig::default();
        (fetching.read_committed, fetching.max_bytes) = (config.read_committed, FETCH_MAX_BYTES);
        let (topics, partitions, waiting, uncommitted) = Default::default();
        let reader = BatchReader::new(flow.source.clone(), fetching);
        Ok(Ok(Copier {
            lane,
            flow,
            reader,
            writer,
            positions,
            stored,
            topics,
            partitions,
            waiting,
            uncommitted,
            unlisted: BTreeSet::new(),
            short: BTreeSet::new(),
            key_check: None,
        }))
    }

    fn jump(&mut self, place: &Place, position: Position) {
        if let Some(partition) = self.partitions.get_mut(place) {
            let copy_id = partition.position.lineage.target_id;
            *partition =
                Partition::new(partition.topic.clone(), Some(position), copy_id, self.flow.env().now());
            self.moved(place);
        }
    }

    fn moved(&mut self, place: &Place) {
        self.uncommitted.since.get_or_insert(self.flow.env().now());
        self.uncommitted.moved.insert(place.clone());
    }

    fn pause(&mut self, place: &Place, why: String, is_lasting: bool) {
        self.reader.unassign(place);
        // Another replica of the source may have compacted more.
        self.partitions.entry(place.clone()).and_modify(|partition| partition.complete_at = None);
        self.waiting.insert((
            self.lane.problems.note(Some(place), why, is_lasting, self.flow.env().now()),
            place.clone(),
        ));
    }

    async fn copy(&mut self, events: Vec<(Place, Event)>) -> Result<(), String> {
        let (mut writes, mut consumed) = (Vec::new(), None);
        for (place, event) in events {
            match self.handle(&place, event) {
                Ok(prepared) if prepared.is_empty() => {}
                Ok(prepared) => writes.push((place, prepared)),
                Err(loss) => self.handle_loss(&place, loss, &mut consumed).await,
            }
        }
        self.reader.send();
        self.write(writes).await
    }

    fn handle(&mut self, place: &Place, event: Event) -> Result<Vec<Prepared>, Loss> {
        let Some(partition) = self.partitions.get_mut(place) else { return Ok(Vec::new()) };
        let fetched = match event {
            Event::Fetched(fetched) => fetched,
            Event::OutOfRange { topic_id, start, end, .. } => {
                self.reader.seek(place, partition.out_of_range(topic_id, start, end)?);
                return Ok(Vec::new());
            }
            Event::Failed(e) => {
                self.pause(place, self.flow.at_source(&e), !e.is_retriable());
                return Ok(Vec::new());
            }
        };
        let (before, was_new, lineage) =
            (partition.position.next, partition.is_new, partition.position.lineage);
        let (prepared, obstacle) = partition.receive(&fetched, self.flow.config(), self.flow.env().now())?;
        let (next, Topic { target, batch_max_bytes, .. }) = (partition.position.next, &partition.topic);
        match obstacle {
            Some(Obstacle::TooLarge(offset, bytes)) => {
                let why = format!(
                    "the record at offset {offset} needs {bytes} bytes, and {target} allows {batch_max_bytes}: raise its max.message.bytes"
                );
                self.pause(place, why, true);
            }
            Some(Obstacle::Unreadable(offset)) => {
                self.pause(place, format!("the batch at offset {offset} is corrupt, or decompresses to more than 64 MiB: repair or delete it at the source"), true);
            }
            None => {
                // A response may have had no room for the batch that is fetched again.
                self.reader.seek(place, fetched.next_offset());
                // A partition with new records has recovered only once the target has accepted them.
                if prepared.is_empty()
                    && (fetched.high_watermark.min(fetched.last_stable) <= next || before < next)
                {
                    self.lane.problems.clear(Some(place));
                }
            }
        }
        if before < next || was_new || lineage != self.partitions[place].position.lineage {
            self.moved(place);
        }
        Ok(prepared)
    }

    async fn write(&mut self, mut writes: Vec<(Place, Vec<Prepared>)>) -> Result<(), String> {
        let mut batches = Vec::new();
        for (place, prepared) in &mut writes {
            self.uncommitted.bytes += prepared.iter().map(|batch| batch.bytes.len() as u64).sum::<u64>();
            let copy = (self.partitions[place].topic.target.clone(), place.1);
            batches.push((copy, prepared.iter_mut().map(|batch| take(&mut batch.bytes)).collect()));
        }
        let offsets = match self.writer.write(batches).await {
            Ok(offsets) => offsets,
            Err(failure) => {
                // The partitions that were refused wait, so that the next writer can copy the others.
                let (why, now) = (self.flow.at_target(&failure.error), self.flow.env().now());
                for (place, _) in &writes {
                    if failure.places.contains(&(self.partitions[place].topic.target.clone(), place.1)) {
                        self.lane.problems.note(
                            Some(place),
                            why.clone(),
                            !failure.error.is_retriable() && !is_fenced(&failure.error),
                            now,
                        );
                        self.lane
                            .refused
                            .extend(self.partitions[place].source_end.map(|end| (place.clone(), end)));
                    }
                }
                if !failure.places.is_empty() {
                    // A copy may have been deleted.
                    self.flow.relist.notify_one();
                }
                return Err(why);
            }
        };
        for ((place, prepared), appended) in writes.into_iter().zip(offsets) {
            let bases = Vec::from_iter(appended.iter().map(|batch| batch.offset));
            if self.partitions[&place]
                .position
                .last
                .zip(bases.first())
                .is_some_and(|(last, base)| *base <= last.target)
            {
                self.lane.shortened.insert(place.clone());
                return Err(format!("the copy of {}-{} was replaced, or has lost records", place.0, place.1));
            }
            if let Some(base) = bases.first() {
                self.notice_other_writers(&place, *base).await.map_err(|e| self.flow.at_target(&e))?;
            }
            self.uncommitted.written.insert(place.clone());
            self.lane.refused.remove(&place);
            if self.reader.heard_at(&place).is_some() {
                self.lane.problems.clear(Some(&place));
            }
            let partition = self.partitions.get_mut(&place).expect("it was just read");
            for (batch, base) in prepared.iter().zip(bases) {
                let syncs = partition.written(batch, base, self.flow.config().offset_lag_max);
                self.uncommitted.syncs.extend(syncs.into_iter().map(|sync| (place.clone(), sync)));
                self.uncommitted.records += batch.count as u64;
            }
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<(), String> {
        let (flow, Uncommitted { moved, written, syncs, records, bytes, .. }) =
            (&self.flow, take(&mut self.uncommitted));
        if moved.is_empty() {
            return Ok(());
        }
        planted!("mirror/commits-positions-apart", self.writer.commit().await.map_err(|e| flow.at_target(&e))?;);
        let batches =
            self.positions.batches(flow, moved.iter().map(|place| (place, self.partitions[place].position)));
        self.writer.write(batches).await.map_err(|failure| flow.at_target(&failure.error))?;
        self.writer.commit().await.map_err(|e| flow.at_target(&e))?;
        syncs.into_iter().for_each(|(place, sync)| {
            flow.queue_sync(&place, self.partitions[&place].position.lineage, sync)
        });
        for place in written.iter().filter(|_| self.writer.producer_id().is_some()) {
            self.partitions
                .get_mut(place)
                .and_then(|partition| partition.copy_end.as_mut())
                .into_iter()
                .for_each(|end| *end += 1);
        }
        self.lane.shortened.retain(|place| !moved.contains(place));
        let mut copied = flow.copied.lock();
        *copied = (copied.0 + records, copied.1 + bytes);
        self.lane.problems.clear(None);
        self.lane.resumed.extend(moved.into_iter().filter(|place| flow.config().resumed.contains(&*place.0)));
        Ok(())
    }

    /// Publishes the progress, and queues a sync for each partition's last record. Nothing is uncommitted.
    fn report(&mut self) {
        let (now, mut records, mut time) = (self.flow.env().now(), 0, Duration::ZERO);
        let (mut is_known, mut unverified) = (
            self.flow.topics().is_some_and(|topics| Arc::ptr_eq(&topics, &self.topics)),
            Problems::default(),
        );
        for (place, partition) in &mut self.partitions {
            partition
                .unsynced()
                .inspect(|sync| self.flow.queue_sync(place, partition.position.lineage, *sync));
            is_known &= partition.source_end.is_some() || self.lane.problems.is_lasting(place, now);
            if let Some(why) = partition.key_problem() {
                unverified.note(Some(place), why, true, now);
            }
            let lag = partition.lag(self.reader.heard_at(place), now);
            (records, time) = (records + lag.0, time.max(lag.1));
            if partition.is_blocked && BLOCKED_MAX < lag.1 {
                let why = format!(
                    "a transaction in the source has been open at offset {} for minutes: end it there, with `ottla txn` or kafka-transactions",
                    partition.position.next
                );
                self.lane.problems.note(Some(place), why, true, now);
            }
        }
        self.lane.unverified = unverified;
        self.lane.publish(|progress| {
            progress.lag_records = if is_known { records } else { records.max(progress.lag_records) };
            (progress.partitions, progress.lag) = (self.partitions.len(), time);
            progress.is_known |= is_known;
            progress.is_lag_exact =
                progress.is_known && self.partitions.values().all(|partition| partition.was_current);
        });
    }
}

/// Whether another instance has taken the lane, which says nothing about a partition.
fn is_fenced(error: &ClientError) -> bool {
    use ottla_client::ErrorCode::{InvalidProducerEpoch, InvalidTxnState, ProducerFenced};
    matches!(error, ClientError::Broker(InvalidProducerEpoch | InvalidTxnState | ProducerFenced, _))
}
