//! Reads the committed records of a compacted topic into a state in memory.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::Env,
    errors::ErrorCode,
    types::{Mono, Uuid},
};

use super::moved_keys::MovedKeys;
use crate::{
    Client, ClientError, TokioEnv,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    offsets::LATEST,
};

const FETCH_MAX_BYTES: i32 = 4 << 20;
/// How long the topic's `delete.retention.ms` is cached. An operator can lower it at any time.
const TOMBSTONE_LIFETIME_MAX_AGE: Duration = Duration::from_secs(1);
/// Stands in for a `delete.retention.ms` that the user may not read. It is cached for as long, since each denial is audited.
const TOMBSTONE_LIFETIME_ASSUMED: Duration = Duration::from_secs(60);

/// A state that a [`TopicReader`] fills. Every [`View`](super::View) is one.
pub trait Replay: Send {
    /// Forgets all records, because the topic is read from its beginning.
    fn restart(&mut self);

    /// Applies the next committed records. Those of one partition are in order.
    fn replay(&mut self, records: &[ConsumerRecord]);
}

/// Configuration of a [`TopicReader`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct ReaderConfig {
    /// Reading fails after this long without progress, as when a transaction stays open. Default: 10 s.
    pub stall_timeout: Duration,
    /// How long a fetch is retried while a leader is unavailable. Default: 10 s.
    pub leader_timeout: Duration,
    /// Whether a new topic of the same name is read from its beginning. By default that is an error, since the state that the
    /// old topic held is lost.
    pub accepts_recreation: bool,
}

impl Default for ReaderConfig {
    fn default() -> ReaderConfig {
        let timeout = Duration::from_secs(10);
        ReaderConfig { stall_timeout: timeout, leader_timeout: timeout, accepts_recreation: false }
    }
}

/// Keeps a state equal to the replay of a compacted topic with any number of partitions. It reads only when it is asked to.
///
/// The reader starts over if the topic has lost records, or if it has paused for so long that compaction may have removed a
/// tombstone. If added partitions have moved a key, its record with the latest timestamp counts.
///
/// Pass the same state to every call. After an error the state may be incomplete, until a later call succeeds.
pub struct TopicReader<E: Env = TokioEnv> {
    client: Client<E>,
    topic: String,
    config: ReaderConfig,
    /// The id of the topic that has been read. Old brokers report zero.
    topic_id: Option<Uuid>,
    /// Until when `delete.retention.ms` is cached, and its value.
    tombstone_lifetime: Option<(Mono, Duration)>,
    pass: Option<Pass<E>>,
}

/// One pass over the topic, from its beginning.
struct Pass<E: Env> {
    consumer: Consumer<E>,
    /// When the pass began or was last at the end.
    current_at: Mono,
    /// Present once the topic has several partitions.
    keys: Option<MovedKeys>,
}

/// The topic, as a broker has just described it.
pub(super) struct Described {
    id: Uuid,
    pub(super) partitions: i32,
    asked_at: Mono,
}

impl<E: Env> TopicReader<E> {
    /// Creates a reader, which connects on first use.
    pub fn new(client: Client<E>, topic: &str, config: ReaderConfig) -> TopicReader<E> {
        TopicReader {
            client,
            topic: topic.into(),
            config,
            topic_id: None,
            tombstone_lifetime: None,
            pass: None,
        }
    }

    /// The offset of the next record to read from a partition, or `None` if reading has not begun there.
    pub fn position(&self, partition: i32) -> Option<i64> {
        self.pass.as_ref()?.consumer.position(&self.topic, partition)
    }

    /// Reads every partition up to its high watermark, and waits for open transactions below it.
    ///
    /// # Errors
    /// Those of [`read_to`](Self::read_to).
    pub async fn refresh(&mut self, state: &mut dyn Replay) -> Result<(), ClientError> {
        let described = self.describe().await?.ok_or_else(|| self.missing())?;
        let partitions: Vec<_> =
            (0..described.partitions).map(|index| (self.topic.as_str().into(), index)).collect();
        let ends = self.client.list_offsets(&partitions, LATEST).await?;
        self.catch_up(
            &described,
            &ends.into_iter().map(|((_, index), end)| (index, end)).collect_tree(),
            state,
        )
        .await
    }

    /// Reads each partition at least up to an offset, which should be its current end.
    ///
    /// A deposed leader can report an end that is out of date, but cannot acknowledge a write. So a caller that needs all
    /// committed records first writes one to each partition, and passes their offsets.
    ///
    /// # Errors
    /// The topic is missing, was recreated, has partitions beyond those of `ends`, or cannot be read now.
    pub async fn read_to(
        &mut self,
        ends: &BTreeMap<i32, i64>,
        state: &mut dyn Replay,
    ) -> Result<(), ClientError> {
        let described = self.describe().await?.ok_or_else(|| self.missing())?;
        if ends.last_key_value().is_some_and(|(last, _)| last + 1 < described.partitions) {
            let why = format!("{} has got more partitions, and is read again", self.topic);
            return Err(ClientError::Broker(ErrorCode::OffsetNotAvailable, why));
        }
        self.catch_up(&described, ends, state).await
    }

    /// Checks that the topic is still the one that this reader has first seen, without reading it. A program that only writes
    /// would not notice otherwise that its state is lost.
    ///
    /// # Errors
    /// The topic is missing or was recreated, or the cluster is unavailable.
    pub async fn check(&mut self) -> Result<(), ClientError> {
        self.topic_id = Some(self.describe().await?.ok_or_else(|| self.missing())?.id);
        Ok(())
    }

    /// The partitions in which a key has been read, if the topic has several. To delete a key that has moved, write a tombstone
    /// to each, or its old record counts again once compaction has removed the tombstone.
    pub fn partitions_of(&self, key: &[u8]) -> Vec<i32> {
        self.pass.iter().flat_map(|pass| &pass.keys).flat_map(|keys| keys.partitions_of(key)).collect()
    }

    pub(super) fn missing(&self) -> ClientError {
        ClientError::Broker(ErrorCode::UnknownTopicOrPartition, self.topic.clone())
    }

    /// Returns `None` if the topic does not exist, and nothing is lost by that.
    pub(super) async fn describe(&mut self) -> Result<Option<Described>, ClientError> {
        let asked_at = self.client.env().now();
        let described = match self.client.ask_for(&[&self.topic], false).await {
            Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => None,
            response => {
                let topic = response?.topics.pop().ok_or(ClientError::Decode)?;
                Some(Described { id: topic.topic_id, partitions: topic.partitions.len() as i32, asked_at })
            }
        };
        let Some(read) = self.topic_id else { return Ok(described) };
        if described.as_ref().is_some_and(|topic| topic.id == read || [topic.id, read].contains(&Uuid::ZERO))
        {
            return Ok(described);
        }
        let origin = if described.is_some() { self.client.topic_origin(&self.topic).await? } else { None };
        let is_continuation = origin.is_some_and(|origin| origin.ancestor_ids().any(|id| id == read));
        if is_continuation || self.config.accepts_recreation {
            (self.topic_id, self.tombstone_lifetime, self.pass) = (None, None, None);
            return Ok(described);
        }
        let why = format!(
            "the topic {} was deleted or replaced, and a restart continues without its records: first export what this process \
             still serves, if anything",
            self.topic
        );
        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, why))
    }

    /// Reads up to `ends`, from the beginning if that is necessary.
    pub(super) async fn catch_up(
        &mut self,
        described: &Described,
        ends: &BTreeMap<i32, i64>,
        state: &mut dyn Replay,
    ) -> Result<(), ClientError> {
        if let Some(pass) = &mut self.pass {
            // A pass that is not behind fetches nothing, and so would not notice an election.
            pass.consumer.check_all().await?;
            self.end_if_rewound();
        }
        let is_behind = 0 < self.lag(ends);
        let current_at = self.pass.as_ref().map(|pass| pass.current_at);
        let can_continue = match current_at {
            None => false,
            Some(_) if !is_behind => true,
            Some(at) => {
                let lifetime = self.tombstone_lifetime().await?;
                self.client.env().now().since(at) < lifetime / 2
            }
        };
        if !can_continue {
            let fetch = ConsumerConfig { max_bytes: FETCH_MAX_BYTES, ..ConsumerConfig::default() };
            let mut consumer = Consumer::new(self.client.clone(), fetch);
            consumer.set_patience(self.config.leader_timeout);
            self.pass = Some(Pass { consumer, current_at: self.client.env().now(), keys: None });
            self.topic_id = Some(described.id);
            state.restart();
        }
        if let Some(pass) = self.pass.as_mut().filter(|_| 1 < described.partitions) {
            pass.keys.get_or_insert_default();
        }
        self.advance(ends, state).await?;
        self.pass.iter_mut().for_each(|pass| pass.current_at = described.asked_at);
        Ok(())
    }

    async fn tombstone_lifetime(&mut self) -> Result<Duration, ClientError> {
        let now = self.client.env().now();
        if let Some((until, lifetime)) = self.tombstone_lifetime
            && now < until
        {
            return Ok(lifetime);
        }
        let (lifetime, max_age) = match self.client.tombstone_lifetime(&self.topic).await? {
            Some(lifetime) => (lifetime, TOMBSTONE_LIFETIME_MAX_AGE),
            None => (TOMBSTONE_LIFETIME_ASSUMED, TOMBSTONE_LIFETIME_ASSUMED),
        };
        self.tombstone_lifetime = Some((now + max_age, lifetime));
        Ok(lifetime)
    }

    /// The number of offsets below `ends` that are still to be read.
    fn lag(&self, ends: &BTreeMap<i32, i64>) -> i64 {
        ends.iter().map(|(index, end)| (end - self.position(*index).unwrap_or(0)).max(0)).sum()
    }

    /// Continues the pass, which the caller knows to be recent.
    pub(super) async fn advance(
        &mut self,
        ends: &BTreeMap<i32, i64>,
        state: &mut dyn Replay,
    ) -> Result<(), ClientError> {
        for index in ends.keys() {
            if self.position(*index).is_none() {
                let pass = self.pass.as_mut().expect("the caller has begun a pass");
                pass.consumer.assign(&self.topic, *index, Position::Earliest).await?;
            }
        }
        let (mut least, mut deadline) = (i64::MAX, Mono::NEVER);
        loop {
            let now = self.client.env().now();
            match self.lag(ends) {
                0 => return Ok(()),
                lag if lag < least => (least, deadline) = (lag, now + self.config.stall_timeout),
                _ if now < deadline => {}
                _ => {
                    let why = format!(
                        "{} cannot be read to its end: look for a partition without a leader, or for an open transaction \
                         with `ottla txn list`",
                        self.topic
                    );
                    return Err(ClientError::Broker(ErrorCode::RequestTimedOut, why));
                }
            }
            state.replay(&self.poll().await?);
        }
    }

    /// Returns the next records. Ends the pass if the consumer has gone back, which it does when the topic has lost records.
    async fn poll(&mut self) -> Result<Vec<ConsumerRecord>, ClientError> {
        let Pass { consumer, keys, .. } = self.pass.as_mut().expect("the caller has begun a pass");
        let polled = consumer.poll().await;
        if !consumer.has_rewound() {
            let mut records = polled?;
            if let Some(keys) = keys {
                records.retain(|record| {
                    record.key.as_ref().is_none_or(|key| keys.admit(key, record.partition, record.timestamp))
                });
            }
            return Ok(records);
        }
        self.end_if_rewound();
        let why = format!("{} has lost records, and is read again", self.topic);
        Err(ClientError::Broker(ErrorCode::OffsetNotAvailable, why))
    }

    fn end_if_rewound(&mut self) {
        if self.pass.take_if(|pass| pass.consumer.has_rewound()).is_some() {
            tracing::error!("{} has lost records, and is read again", self.topic);
        }
    }
}
