//! How far a group's dead letters were sent back. It is stored in the transaction that sends them.
//!
//! The offsets are in a compacted topic. A consumer group's offsets would expire after a week, and the letters would be sent again.

use std::collections::BTreeMap;

use ottla_client::{
    Bytes, Client, ClientError, Codec, Env, ErrorCode, Uuid,
    consumer::Position,
    offsets::LATEST,
    position::LogPosition,
    producer::{ProducerConfig, ProducerRecord},
    table::NewTopic,
    transaction::{TransactionError, TransactionalProducer},
};

use super::range::{Failure, LEADER_WITHIN, RangeReader, offset_at};

/// The topic with the progress of all groups.
pub const TOPIC: &str = "ottla-redrives";
const BARRIER_KEY: &str = "barrier";
/// In the shared topic, this says that the group's progress has moved. In the topic that it has moved to, it says that it is complete.
const MOVED: &str = "moved";
/// The beginning of the names of leader epochs. A partition, a topic's id and an offset follow.
const EPOCH: &str = "epoch ";

pub(super) struct Progress<E: Env> {
    topic: String,
    /// Each key is the group, this id and a name, with spaces between them. The values are numbers.
    group: String,
    /// The id that the dead-letter topic had in the group's first run.
    pub(super) letters_id: Uuid,
    stored: BTreeMap<Bytes, Bytes>,
    /// `None` in a preview.
    producer: Option<TransactionalProducer<E>>,
}

/// A name, and its new offset unless it is removed.
pub(super) type Change = (String, Option<i64>);

impl<E: Env> Progress<E> {
    /// Opens the progress in `topic`. The first run with a topic of its own moves the group's progress there from the shared one.
    /// `lineage` has the id of the dead-letter topic, and then those of the topics that a link has copied it from.
    pub(super) async fn open(
        client: &Client<E>,
        topic: &str,
        group: &str,
        lineage: &[Uuid],
        executes: bool,
    ) -> Result<Self, Failure> {
        if topic != TOPIC {
            let own = Box::pin(Self::load(client, topic, group, lineage, executes)).await?;
            if own.get(MOVED)?.is_some() {
                return Ok(own);
            }
        }
        let mut progress = Box::pin(Self::load(client, TOPIC, group, lineage, executes)).await?;
        if progress.get(MOVED)?.is_some() {
            return Err(format!(
                "the progress of {group} was moved out of {TOPIC}: name its topic with --progress-topic"
            )
            .into());
        }
        if topic != TOPIC {
            let mut changes = vec![(MOVED.to_owned(), Some(0))];
            for name in progress.names("") {
                let offset = progress.get(&name)?;
                changes.push((name, offset));
            }
            let pointer = entry(TOPIC, progress.key(MOVED).into(), Some("0".into()));
            progress.topic = topic.to_owned();
            if let Some(why) = progress.commit(vec![pointer], changes).await? {
                return Err(why.into());
            }
        }
        Ok(progress)
    }

    /// Reads the progress. A run that `executes` fences any other redrive of the group first. A preview changes nothing.
    async fn load(
        client: &Client<E>,
        topic: &str,
        group: &str,
        lineage: &[Uuid],
        executes: bool,
    ) -> Result<Self, Failure> {
        let mut progress = Progress {
            topic: topic.to_owned(),
            group: group.to_owned(),
            letters_id: lineage[0],
            stored: BTreeMap::new(),
            producer: None,
        };
        let end = if executes {
            progress.take_over(client, group).await?
        } else {
            match client.partitions(topic).await {
                Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => return Ok(progress),
                found => found?,
            };
            offset_at(client, topic, 0, LATEST).await?
        };
        progress.stored = read(client, topic, end).await?;
        // A dead-letter topic that was recreated has a new id, so its letters are new too.
        progress.letters_id = lineage.iter().find_map(|id| progress.letters_id_of(*id)).unwrap_or(lineage[0]);
        Ok(progress)
    }

    /// The id in the keys that have the progress in the topic with this id, if there are any.
    fn letters_id_of(&self, topic_id: Uuid) -> Option<Uuid> {
        let (prefix, topic_id) = (format!("{} ", self.group), topic_id.to_string());
        self.stored.keys().find_map(|key| {
            let (id, name) = std::str::from_utf8(key).ok()?.strip_prefix(&prefix)?.split_once(' ')?;
            (id == topic_id || name.starts_with(EPOCH) && name.contains(&topic_id))
                .then(|| id.parse().ok())?
        })
    }

    /// Returns how far the letters of a partition were handled.
    pub(super) fn position(&self, partition: i32) -> Result<LogPosition, Failure> {
        let offset = self.get(&partition.to_string())?.unwrap_or(0);
        let mut position = LogPosition { topic_id: self.letters_id, ..LogPosition::at(offset) };
        let prefix = format!("{EPOCH}{partition} ");
        for rest in self.names(&prefix) {
            let Some((id, at)) = rest.split_once(' ') else { continue };
            position.topic_id = id.parse().unwrap_or(position.topic_id);
            // Older releases move the offset alone.
            if at == offset.to_string() {
                position.leader_epoch =
                    self.get(&format!("{prefix}{rest}"))?.map_or(-1, |epoch| epoch as i32);
            }
        }
        Ok(position)
    }

    /// The changes that store a partition's position.
    pub(super) fn changes_to(&self, partition: i32, position: LogPosition) -> Vec<Change> {
        let prefix = format!("{EPOCH}{partition} ");
        let mut changes =
            Vec::from_iter(self.names(&prefix).iter().map(|rest| (format!("{prefix}{rest}"), None)));
        let LogPosition { topic_id, leader_epoch, offset } = position;
        changes.push((format!("{prefix}{topic_id} {offset}"), Some(leader_epoch.into())));
        changes.push((partition.to_string(), Some(offset)));
        changes
    }

    /// Fences any other redrive of the group, and returns where the progress ends.
    async fn take_over(&mut self, client: &Client<E>, group: &str) -> Result<i64, Failure> {
        let topic = self.topic.as_str();
        let new = NewTopic::new(1, None);
        client.retry_for(LEADER_WITHIN, || client.ensure_compacted(topic, &new)).await?;
        let id = format!("ottla-redrive-{group}");
        // A record may fit its topic only compressed, and every client reads gzip.
        let config = ProducerConfig { codec: Codec::Gzip, ..ProducerConfig::default() };
        let mut producer = TransactionalProducer::create(client.clone(), &id, config).await?;
        // The barrier's offset proves where the log ends. A deposed leader could report an earlier end.
        producer.begin()?;
        let barrier = entry(topic, BARRIER_KEY.into(), None);
        let end = producer.post(barrier).await.await.map_err(|e| explain(TransactionError::Abort(e)))?.offset;
        producer.commit().await.map_err(explain)?;
        self.producer = Some(producer);
        Ok(end)
    }

    pub(super) fn get(&self, name: &str) -> Result<Option<i64>, Failure> {
        let key = self.key(name);
        let Some(value) = self.stored.get(key.as_bytes()) else { return Ok(None) };
        let offset = std::str::from_utf8(value).ok().and_then(|text| text.parse().ok());
        Ok(Some(offset.ok_or_else(|| {
            format!("the value of the key '{key}' in the topic {} is no offset", self.topic)
        })?))
    }

    /// Returns the rest of each name that begins with `prefix`.
    pub(super) fn names(&self, prefix: &str) -> Vec<String> {
        let prefix = self.key(prefix);
        self.stored
            .range(Bytes::from(prefix.clone())..)
            .map_while(|(key, _)| Some(std::str::from_utf8(key).ok()?.strip_prefix(&prefix)?.to_owned()))
            .collect()
    }

    /// Sends records and stores changes in one transaction. Returns why a topic has refused a record, in which case the transaction
    /// has been aborted in all its partitions. A preview stores the changes in memory.
    pub(super) async fn commit(
        &mut self,
        mut records: Vec<ProducerRecord>,
        changes: Vec<Change>,
    ) -> Result<Option<ClientError>, Failure> {
        let has_records = !records.is_empty();
        let changes = Vec::from_iter(changes.into_iter().map(|(name, offset)| {
            (Bytes::from(self.key(&name)), offset.map(|offset| Bytes::from(offset.to_string())))
        }));
        let Some(producer) = self.producer.as_mut().filter(|_| !changes.is_empty()) else {
            self.apply(changes);
            return Ok(None);
        };
        records.extend(changes.iter().cloned().map(|(key, value)| entry(&self.topic, key, value)));
        let Err(e) = send(producer, records).await else {
            self.apply(changes);
            return Ok(None);
        };
        // If this fails too, the next run or the transaction's timeout ends it.
        let aborted = producer.abort().await;
        let Some(why) = refusal(&e).filter(|_| has_records && aborted.is_ok()) else {
            return Err(explain(aborted.err().filter(is_overtaken).unwrap_or(e)));
        };
        // The next transaction begins only after the markers of that one.
        send(producer, vec![entry(&self.topic, BARRIER_KEY.into(), None)]).await.map_err(explain)?;
        Ok(Some(why))
    }

    fn apply(&mut self, changes: Vec<(Bytes, Option<Bytes>)>) {
        for (key, value) in changes {
            match value {
                Some(value) => self.stored.insert(key, value),
                None => self.stored.remove(&key),
            };
        }
    }

    fn key(&self, name: &str) -> String {
        format!("{} {} {name}", self.group, self.letters_id)
    }
}

fn entry(topic: &str, key: Bytes, value: Option<Bytes>) -> ProducerRecord {
    ProducerRecord { partition: Some(0), value, ..ProducerRecord::tombstone(topic, key) }
}

/// Returns the cause if that lies in a record or its topic, so that other records may succeed.
fn refusal(error: &TransactionError) -> Option<ClientError> {
    use ErrorCode::{
        CorruptMessage, InvalidRecord, MessageTooLarge, PolicyViolation, RecordListTooLarge,
        TopicAuthorizationFailed,
    };
    let (TransactionError::Abort(cause) | TransactionError::End(cause)) = error;
    matches!(
        cause,
        ClientError::Broker(
            CorruptMessage
                | InvalidRecord
                | MessageTooLarge
                | PolicyViolation
                | RecordListTooLarge
                | TopicAuthorizationFailed,
            _
        )
    )
    .then(|| cause.clone())
}

fn is_overtaken(error: &TransactionError) -> bool {
    let (TransactionError::Abort(cause) | TransactionError::End(cause)) = error;
    error.is_fenced()
        || matches!(
            cause,
            ClientError::Broker(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch, _)
        )
}

fn explain(error: TransactionError) -> Failure {
    if is_overtaken(&error) { "another redrive of this group has taken over".into() } else { error.into() }
}

async fn send<E: Env>(
    producer: &mut TransactionalProducer<E>,
    records: Vec<ProducerRecord>,
) -> Result<(), TransactionError> {
    producer.begin().map_err(TransactionError::End)?;
    for record in records {
        producer.send(record).await?;
    }
    producer.commit().await
}

async fn read<E: Env>(client: &Client<E>, topic: &str, end: i64) -> Result<BTreeMap<Bytes, Bytes>, Failure> {
    let mut reader = RangeReader::open(client, (topic, 0), Position::Earliest, end).await?;
    reader.read_committed();
    let mut stored = BTreeMap::new();
    while let Some(records) = reader.read().await? {
        records.iter().for_each(|record| ottla_client::table::View::apply(&mut stored, record));
    }
    Ok(stored)
}
