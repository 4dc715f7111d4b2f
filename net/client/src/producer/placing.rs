//! How a record gets into a batch: at once where the partitions of its topic are known, else once a broker has told them.

use std::{
    sync::{Arc, MutexGuard},
    time::Duration,
};

use ottla_base::{
    env::Env, errors::ErrorCode, limits::REQUEST_SIZE_MAX_BYTES, record::BatchBuilder, types::Mono,
};
use tokio::sync::oneshot;

use super::{
    Inner, ProducerConfig, ProducerRecord,
    queues::State,
    reports::{Reports, Ticket, Told},
    unplaced::{Taken, Unplaced, Waiting},
};
use crate::{ClientError, backoff::end_of_try, outlined::outlined, partitioner::partition_of};

/// A broker closes the connection on which a larger request comes (`socket.request.max.bytes`).
const RECORD_MAX_BYTES: usize = REQUEST_SIZE_MAX_BYTES - 64 * 1024;

/// How long a record waits for a topic that nobody knows: somebody may be creating it.
const TOPIC_WITHIN: Duration = Duration::from_secs(10);

/// The memory that a record needs beside its bytes while it is in no batch.
const UNPLACED_BYTES: usize = 512;

/// The way by which a sender gets a record's result.
pub(super) enum Handed {
    /// The record is in a batch.
    Placed(Ticket),
    /// The record waits for its topic.
    Later(oneshot::Receiver<Told>),
}

fn headers(record: &ProducerRecord) -> Vec<(&[u8], Option<&[u8]>)> {
    record.headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect()
}

/// Passes on the number of a topic's partitions, if the record's own is among them.
fn fitting(record: &ProducerRecord, count: usize) -> Result<usize, ClientError> {
    match record.partition {
        Some(index) if !usize::try_from(index).is_ok_and(|index| index < count) => {
            let why = format!("{} has {count} partitions, so partition {index} does not exist", record.topic);
            Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, why))
        }
        _ => Ok(count),
    }
}

/// The bytes that a record needs in a batch, unless it can never be sent.
fn size_of(config: &ProducerConfig, record: &ProducerRecord) -> Result<usize, ClientError> {
    let size = BatchBuilder::size_of(record.key.as_deref(), record.value.as_deref(), &headers(record));
    let why = match config.buffer_bytes.min(RECORD_MAX_BYTES) {
        most if size <= most => return Ok(size),
        RECORD_MAX_BYTES => {
            format!("the record has {size} bytes, but no broker accepts more than {RECORD_MAX_BYTES}")
        }
        most => format!("the record has {size} bytes, but the producer's buffer holds {most} (buffer_bytes)"),
    };
    Err(ClientError::Broker(ErrorCode::MessageTooLarge, why))
}

// The work for each record has no type parameters: it is compiled with this crate, whatever its caller's optimisation.
impl State {
    /// The lowest partition for which a record of this topic waits.
    fn lowest_awaited(&self, topic: &str) -> usize {
        self.unplaced.get(topic).map_or(usize::MAX, |unplaced| unplaced.lowest)
    }

    /// Chooses one of `count` partitions, and puts a record into its last batch. Names the partition if no task sends for it yet.
    fn place(
        &mut self,
        config: &ProducerConfig,
        taken: Taken,
        count: usize,
        draw: &dyn Fn() -> u64,
        report: &mut dyn FnMut(&mut Reports),
    ) -> Option<(String, i32)> {
        let Taken { record, at, timestamp, size, .. } = taken;
        let key = record.key.as_deref();
        let partition = match (record.partition, key) {
            (Some(partition), _) => partition,
            (None, Some(key)) => partition_of(key, count),
            // One partition until its batch is full or on its way (KIP-480).
            (None, None) => match self.sticky.get(&record.topic).copied() {
                Some(partition) if self.has_room(config, &record.topic, partition, size) => partition,
                _ => {
                    let partition = (draw() % count as u64) as i32;
                    self.sticky.insert(record.topic.clone(), partition);
                    partition
                }
            },
        };
        self.push(config, &record.topic, partition, at, size, |batch| {
            batch.builder.push(timestamp, key, record.value.as_deref(), &headers(&record));
            report(&mut batch.reports);
        });
        self.begin(&record.topic, partition).then_some((record.topic, partition))
    }
}

impl<E: Env> Inner<E> {
    /// Buffers a record, waiting only for space in the buffer.
    pub(super) async fn take(self: &Arc<Self>, record: ProducerRecord) -> Result<Handed, ClientError> {
        let (env, size) = (self.client.env(), size_of(&self.config, &record)?);
        let count = self.known_count(&record);
        let held = if count.is_some() { size } else { (size + UNPLACED_BYTES).min(self.config.buffer_bytes) };
        let timestamp = record.timestamp.unwrap_or_else(|| env.wall().0);
        // Given back when the batch is settled.
        self.room.acquire_many(held as u32).await.expect("nobody closes it").forget();
        let taken = Taken { record, at: env.now(), timestamp, size, held };
        let mut state = self.state();
        if state.is_closed {
            self.room.add_permits(held);
            return Err(ClientError::Misuse("the producer was closed".into()));
        }
        // No record overtakes one that waits for the same partition.
        let lowest = state.lowest_awaited(&taken.record.topic);
        let Some(count) = count.filter(|count| *count <= lowest) else {
            return Ok(Handed::Later(self.keep(state, taken)));
        };
        let (ticket, idle) = self.place(&mut state, taken, count, Reports::ticket);
        drop(state);
        if idle.is_some() {
            self.start(idle);
        }
        Ok(Handed::Placed(ticket))
    }

    /// Waits until the partition of a record is known.
    pub(super) async fn find_place(&self, record: &ProducerRecord) -> Result<(), ClientError> {
        if self.known_count(record).is_none() {
            size_of(&self.config, record)?;
            let deadline = self.client.env().now() + self.topic_within();
            fitting(record, self.ask_for_count(&record.topic, deadline).await?)?;
        }
        Ok(())
    }

    /// How many partitions a record's topic is known to have, if the record's own is among them. Their leaders may be away.
    fn known_count(&self, record: &ProducerRecord) -> Option<usize> {
        fitting(record, self.client.partition_count(&record.topic)?).ok()
    }

    /// Puts a record into a batch, as [`State::place`] does, and gives back the room that it does not need there.
    fn place<R>(
        &self,
        state: &mut State,
        taken: Taken,
        count: usize,
        report: impl FnOnce(&mut Reports) -> R,
    ) -> (R, Option<(String, i32)>) {
        if taken.size < taken.held {
            self.room.add_permits(taken.held - taken.size);
        }
        let (mut report, mut told) = (Some(report), None);
        let mut tell = |reports: &mut Reports| told = report.take().map(|report| report(reports));
        let idle = state.place(&self.config, taken, count, &|| self.client.env().random_u64(), &mut tell);
        (told.expect("the record is in a batch"), idle)
    }

    /// Starts the tasks that send for these partitions.
    fn start(self: &Arc<Self>, idle: impl IntoIterator<Item = (String, i32)>) {
        for (topic, partition) in idle {
            self.client.env().spawn("producer", outlined(self.clone().run(topic, partition)));
        }
    }

    /// Keeps a record until a broker has told of its topic.
    fn keep(self: &Arc<Self>, mut state: MutexGuard<'_, State>, record: Taken) -> oneshot::Receiver<Told> {
        let (topic, number) = (record.record.topic.clone(), state.next_number());
        let (is_first, (sender, report)) = (!state.unplaced.contains_key(&topic), oneshot::channel());
        let unplaced = state.unplaced.entry(topic.clone());
        let unplaced =
            unplaced.or_insert_with(|| Unplaced { records: Vec::new(), lowest: usize::MAX, hindrance: None });
        let lowest = record.record.partition.map_or(0, |index| usize::try_from(index).unwrap_or(usize::MAX));
        unplaced.lowest = unplaced.lowest.min(lowest);
        unplaced.records.push(Waiting { number, record, sender });
        drop(state);
        if is_first {
            self.client.env().spawn("producer-topic", outlined(self.clone().look_for(topic)));
        }
        report
    }

    /// Asks for a topic until no record waits for it.
    async fn look_for(self: Arc<Self>, topic: String) {
        let env = self.client.env();
        let mut oldest = Some(env.now());
        while let Some(since) = oldest {
            let asked_at = env.now();
            let told = self.ask_for_count(&topic, end_of_try(env, since + self.topic_within())).await;
            oldest = self.place_kept(&topic, &told, asked_at);
        }
    }

    /// Places the records that wait for a topic, and gives up those that cannot hope for a better answer. Returns when the oldest
    /// of the others was taken.
    fn place_kept(
        self: &Arc<Self>,
        topic: &str,
        told: &Result<usize, ClientError>,
        asked_at: Mono,
    ) -> Option<Mono> {
        let (now, known, mut state) =
            (self.client.env().now(), self.client.partition_count(topic), self.state());
        let count = known.map_or(told.clone(), Ok);
        let mut unplaced = state.unplaced.remove(topic).expect("only this task takes them");
        let (mut failed, mut idle) = (Vec::new(), Vec::new());
        for waiting in std::mem::take(&mut unplaced.records) {
            let has_hope = match told {
                Ok(_) => asked_at < waiting.record.at,
                Err(e) => e.is_retriable() && now < waiting.record.at + self.topic_within(),
            };
            match count.clone().and_then(|count| fitting(&waiting.record.record, count)) {
                Ok(count) => {
                    // The time of its batch begins now.
                    let Waiting { number, record, sender } = waiting;
                    let record = Taken { at: now, ..record };
                    idle.extend(self.place(&mut state, record, count, |reports| reports.attach(sender)).1);
                    state.unsettled.remove(&number);
                }
                Err(_) if has_hope => unplaced.records.push(waiting),
                Err(why) => failed.push((waiting, told.clone().err().unwrap_or(why))),
            }
        }
        let oldest = unplaced.records.first().map(|waiting| waiting.record.at);
        if oldest.is_some() {
            unplaced.lowest = unplaced.lowest.max(count.unwrap_or(0));
            state.unplaced.insert(topic.to_owned(), unplaced);
        }
        drop(state);
        self.start(idle);
        if let Some((_, why)) = failed.first() {
            self.give_up(topic, why, failed.iter().filter(|(waiting, _)| waiting.sender.is_closed()).count());
        }
        for (Waiting { number, record, sender }, why) in failed {
            self.note_failed(1, &why);
            // The caller may have dropped the receipt.
            let _ = sender.send(Err(why));
            self.room.add_permits(record.held);
            self.state().unsettled.remove(&number);
        }
        self.settled.notify_waiters();
        oldest
    }

    fn topic_within(&self) -> Duration {
        TOPIC_WITHIN.min(self.config.delivery_timeout)
    }

    /// Asks how many partitions a topic has: it may be new, or have more by now.
    async fn ask_for_count(&self, topic: &str, deadline: Mono) -> Result<usize, ClientError> {
        let env = self.client.env();
        let ask = || async {
            self.client.ask_for(&[topic], true).await?;
            let count = self.client.topic(topic).await?.leaders.len();
            let none =
                || ClientError::Broker(ErrorCode::LeaderNotAvailable, format!("{topic} has no partitions"));
            Some(count).filter(|count| 0 < *count).ok_or_else(none)
        };
        let noted = || async {
            let asked = self.client.before(end_of_try(env, deadline), ask()).await;
            if let Some(unplaced) = self.state().unplaced.get_mut(topic) {
                unplaced.hindrance = asked.as_ref().err().cloned();
            }
            asked
        };
        self.client.retry(deadline, noted).await
    }
}
