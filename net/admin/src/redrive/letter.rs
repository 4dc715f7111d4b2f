//! A dead letter's headers (KIP-1191), and the record that it stands for.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    cluster_admin::Place,
    consumer::{ConsumerRecord, Position},
    offsets::{EARLIEST, LATEST},
    position::{Continuity, LogPosition},
    producer::ProducerRecord,
};

use super::range::{Failure, LEADER_WITHIN, RangeReader, offset_at};

const HEADER_PREFIX: &[u8] = b"__dlq.errors.";
/// The rest of the names of the headers that a broker adds. A record may have others with this prefix.
const BROKERS_HEADERS: [&str; 9] = [
    "topic",
    "partition",
    "offset",
    "group",
    "delivery.count",
    "message",
    "topic.id",
    "leader.epoch",
    "copied",
];
/// The header by which a later run recognizes a record of an aborted transaction.
pub(super) const MARK: &[u8] = b"__dlq.redrive";
/// The partitions of which a fetch response is kept, about 1 MiB each.
const CACHED_PARTITIONS_MAX: usize = 64;

/// Returns a header of a letter by the rest of its name. The broker's headers come after the record's own.
pub(super) fn header<'a>(letter: &'a ConsumerRecord, name: &str) -> Option<&'a str> {
    let found =
        letter.headers.iter().rev().find(|(key, _)| key.strip_prefix(HEADER_PREFIX) == Some(name.as_bytes()));
    std::str::from_utf8(found?.1.as_deref()?).ok()
}

fn is_brokers(header: &[u8]) -> bool {
    header
        .strip_prefix(HEADER_PREFIX)
        .is_some_and(|rest| BROKERS_HEADERS.iter().any(|name| name.as_bytes() == rest))
}

/// Where a letter's record was.
pub(super) struct Origin {
    pub(super) place: Place,
    pub(super) offset: i64,
    /// Apache Kafka's letters have none.
    pub(super) topic_id: Option<String>,
    /// After an unclean election, different records have had the same offset.
    leader_epoch: Option<i32>,
}

impl Origin {
    pub(super) fn of(letter: &ConsumerRecord) -> Option<Origin> {
        let partition = header(letter, "partition")?.parse().ok()?;
        Some(Origin {
            place: (header(letter, "topic")?.to_owned(), partition),
            offset: header(letter, "offset")?.parse().ok()?,
            topic_id: header(letter, "topic.id").map(str::to_owned),
            leader_epoch: header(letter, "leader.epoch").and_then(|epoch| epoch.parse().ok()),
        })
    }

    /// Tells the record from others at its offset: by its leader epoch, or by its copy if the letter has no epoch.
    pub(super) fn version(&self, letter: &ConsumerRecord) -> u64 {
        self.leader_epoch.map_or_else(|| hash_of_copy(letter), |epoch| epoch as u64)
    }
}

pub(super) fn hash_of_copy(letter: &ConsumerRecord) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one((&letter.key, &letter.value))
}

/// The record to send back, or why there is none. A request that fails is an outer error instead.
type Found = Result<ProducerRecord, String>;

/// Finds the records of letters.
pub(super) struct Records<E: Env> {
    client: Client<E>,
    /// The topic that the operator has chosen for all records.
    to: Option<String>,
    /// The topics of the group. Whoever can write a letter must not be able to direct a record elsewhere.
    consumed: BTreeSet<String>,
    /// The last records that were read from each partition. Letters mostly come in the order of their records.
    cached: BTreeMap<Place, Vec<ConsumerRecord>>,
    /// For the partitions of other topics that letters name by their id: the offset up to which a link has copied them.
    copied_ends: BTreeMap<(Place, String), Option<i64>>,
}

impl<E: Env> Records<E> {
    pub(super) fn new(client: &Client<E>, to: Option<String>, consumed: BTreeSet<String>) -> Self {
        Records {
            to,
            client: client.clone(),
            consumed,
            cached: BTreeMap::new(),
            copied_ends: BTreeMap::new(),
        }
    }

    pub(super) async fn find(&mut self, letter: &ConsumerRecord, origin: &Origin) -> Result<Found, Failure> {
        let has_copy = match origin.topic_id {
            Some(_) => header(letter, "copied") == Some("true"),
            None => letter.key.is_some() || letter.value.is_some(),
        };
        let target = self
            .to
            .clone()
            .map_or_else(|| (origin.place.0.clone(), Some(origin.place.1)), |topic| (topic, None));
        if !(has_copy && self.to.is_some())
            && let Some(why) = self.check_topic(origin).await?
        {
            return Ok(Err(if has_copy { format!("{why} (--to names a topic for its copy)") } else { why }));
        }
        if has_copy {
            return Ok(Ok(again(letter, target)));
        }
        let (topic, partition) = &origin.place;
        let copied_end =
            origin.topic_id.clone().and_then(|id| *self.copied_ends.get(&(origin.place.clone(), id))?);
        Ok(match self.original(origin).await? {
            // A linked topic has its own leader epochs.
            Some(record) if let Some(end) = copied_end => match origin.offset < end {
                true => Ok(again(record, target)),
                false => Err(format!(
                    "it has no copy of its record, and a link has copied {topic}-{partition} only below offset {end}"
                )),
            },
            // Without a topic id, only the time can show that this is another record.
            Some(record) if origin.topic_id.is_none() && letter.timestamp < record.timestamp => Err(format!(
                "the record at its offset is newer than the letter, so {topic} was probably recreated"
            )),
            Some(record) if origin.leader_epoch.is_some_and(|epoch| epoch != record.leader_epoch) => {
                Err(format!(
                    "it has no copy of its record, and offset {} of {topic}-{partition} \
                     has another one since an unclean election",
                    origin.offset
                ))
            }
            Some(record) => Ok(again(record, target)),
            None => Err(format!(
                "it has no copy of its record, and offset {} of {topic}-{partition} no longer exists",
                origin.offset
            )),
        })
    }

    /// Whether links have copied the record at this origin from or to the topic with the id `other`.
    pub(super) async fn is_linked(&mut self, origin: &Origin, other: &str) -> Result<bool, Failure> {
        let (Some(own), None) = (&origin.topic_id, self.check_topic(origin).await?) else { return Ok(false) };
        let present = self.client.topic(&origin.place.0).await?.id.to_string();
        for id in [own.as_str(), other].into_iter().filter(|id| *id != present) {
            if self.copied_end(&origin.place, id).await?.is_none_or(|end| end <= origin.offset) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Says why the letter's partition cannot take its record.
    async fn check_topic(&mut self, origin: &Origin) -> Result<Option<String>, Failure> {
        let (client, (topic, partition)) = (&self.client.clone(), &origin.place);
        let count = || async {
            match client.partitions(topic).await {
                Err(ClientError::Broker(
                    ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException,
                    _,
                )) => Ok(None),
                found => found.map(Some),
            }
        };
        let Some(count) = client.retry_for(LEADER_WITHIN, count).await? else {
            return Ok(Some(format!("its topic {topic} no longer exists")));
        };
        // The metadata is cached by now, so this creates no topic.
        let id = client.topic(topic).await?.id.to_string();
        let is_recreated = match origin.topic_id.as_ref().filter(|earlier| **earlier != id) {
            Some(earlier) => {
                !(0..count).contains(partition) || self.copied_end(&origin.place, earlier).await?.is_none()
            }
            None => false,
        };
        Ok(if is_recreated {
            Some(format!("its topic {topic} was deleted and created again"))
        } else if !self.consumed.contains(topic) {
            Some(format!("it names the topic {topic}, which the group does not consume"))
        } else if !(0..count).contains(partition) {
            Some(format!("its topic {topic} has no partition {partition}"))
        } else {
            None
        })
    }

    async fn copied_end(&mut self, place: &Place, id: &str) -> Result<Option<i64>, Failure> {
        let key = (place.clone(), id.to_owned());
        if let (None, Ok(topic_id)) = (self.copied_ends.get(&key), id.parse()) {
            let endless = LogPosition { topic_id, ..LogPosition::at(i64::MAX) };
            let end = match self.client.check_position(&(place.0.as_str().into(), place.1), endless).await? {
                Continuity::Diverged(position) => Some(position.offset),
                _ => None,
            };
            self.copied_ends.insert(key.clone(), end);
        }
        Ok(self.copied_ends.get(&key).copied().flatten())
    }

    async fn original(
        &mut self,
        Origin { place, offset, .. }: &Origin,
    ) -> Result<Option<&ConsumerRecord>, Failure> {
        let covers = |records: &Vec<ConsumerRecord>| {
            records
                .first()
                .zip(records.last())
                .is_some_and(|(first, last)| (first.offset..=last.offset).contains(offset))
        };
        if !self.cached.get(place).is_some_and(covers) {
            let (client, topic, partition) = (&self.client, place.0.as_str(), place.1);
            let start = offset_at(client, topic, partition, EARLIEST).await?;
            let end = offset_at(client, topic, partition, LATEST).await?;
            if !(start..end).contains(offset) {
                return Ok(None);
            }
            let mut reader =
                RangeReader::open(client, (topic, partition), Position::Offset(*offset), end).await?;
            let records = reader.read().await?.unwrap_or_default();
            if self.cached.len() == CACHED_PARTITIONS_MAX {
                self.cached.clear();
            }
            self.cached.insert(place.clone(), records);
        }
        let records = &self.cached[place];
        Ok(records.binary_search_by_key(offset, |record| record.offset).ok().map(|at| &records[at]))
    }
}

/// The same key, value and headers. The timestamp is new, so that retention starts again.
fn again(record: &ConsumerRecord, (topic, partition): (String, Option<i32>)) -> ProducerRecord {
    ProducerRecord {
        topic,
        partition,
        timestamp: None,
        key: record.key.clone(),
        value: record.value.clone(),
        headers: record
            .headers
            .iter()
            .filter(|(name, _)| !is_brokers(name) && name != MARK)
            .cloned()
            .collect(),
    }
}
