//! The records of MirrorMaker's internal topics. Numbers are big-endian, and a string has a 16-bit length. Only
//! values have a version.

use bytes::{Buf, BufMut, Bytes};
use ottla_client::{Str, Uuid, batches::Place, consumer::ConsumerRecord};
use serde::{Deserialize, Serialize};

const VERSION: i16 = 0;
const CONNECTOR: &str = "MirrorSourceConnector";

/// A key and a value.
pub(crate) type Pair = (Bytes, Bytes);

fn put_text(out: &mut Vec<u8>, text: &str) {
    out.put_i16(text.len() as i16);
    out.put_slice(text.as_bytes());
}

fn get_text(bytes: &mut &[u8]) -> Option<Str> {
    let length = usize::try_from(bytes.try_get_i16().ok()?).ok()?;
    Some(str::from_utf8(bytes.split_off(..length)?).ok()?.into())
}

fn versioned() -> Vec<u8> {
    VERSION.to_be_bytes().into()
}

pub(crate) fn heartbeat(source: &str, target: &str, now_ms: i64) -> Pair {
    let (mut key, mut value) = (Vec::new(), versioned());
    put_text(&mut key, source);
    put_text(&mut key, target);
    value.put_i64(now_ms);
    (key.into(), value.into())
}

/// How a copy began if it had the source's records at the same offsets, as on the way back from a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fork {
    /// Below this offset, the two were equal.
    pub(crate) common_end: i64,
    /// From there up to this one, the copy has records of its own.
    pub(crate) own_end: i64,
}

/// The two topics whose offsets a position, a sync or a checkpoint relates. An id is zero if it is unknown.
///
/// Syncs and checkpoints have it in a header, which MirrorMaker ignores: the two ids, and the fork's two offsets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lineage {
    pub(crate) source_id: Uuid,
    pub(crate) target_id: Uuid,
    pub(crate) fork: Fork,
}

/// Whether two ids may be those of one topic.
pub(crate) fn may_be_same(a: Uuid, b: Uuid) -> bool {
    a == b || [a, b].contains(&Uuid::ZERO)
}

impl Lineage {
    const HEADER: &str = "ottla.lineage";

    pub(crate) fn fits(&self, other: &Lineage) -> bool {
        may_be_same(self.source_id, other.source_id) && may_be_same(self.target_id, other.target_id)
    }

    pub(crate) fn header(&self) -> (Bytes, Option<Bytes>) {
        let offsets = [self.fork.common_end, self.fork.own_end].map(i64::to_be_bytes).concat();
        (Self::HEADER.into(), Some([&self.source_id.0[..], &self.target_id.0, &offsets].concat().into()))
    }

    pub(crate) fn of(record: &ConsumerRecord) -> Lineage {
        let read = |(_, value): &(Bytes, Option<Bytes>)| {
            let (source_id, rest) = value.as_deref()?.split_first_chunk()?;
            let (target_id, mut rest) = rest.split_first_chunk()?;
            let fork = Fork { common_end: rest.try_get_i64().ok()?, own_end: rest.try_get_i64().ok()? };
            Some(Lineage { source_id: Uuid(*source_id), target_id: Uuid(*target_id), fork })
        };
        record.headers.iter().find(|(name, _)| name == Self::HEADER).and_then(read).unwrap_or_default()
    }
}

/// The offsets that one record has in the source and in the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OffsetSync {
    pub(crate) source: i64,
    pub(crate) target: i64,
}

impl OffsetSync {
    /// `place` is in the source.
    pub(crate) fn encode(self, place: &Place) -> Pair {
        let mut key = Vec::new();
        put_text(&mut key, &place.0);
        key.put_i32(place.1);
        (key.into(), [self.source.to_be_bytes(), self.target.to_be_bytes()].concat().into())
    }

    pub(crate) fn decode(mut key: &[u8], mut value: &[u8]) -> Option<(Place, OffsetSync)> {
        let place = (get_text(&mut key)?, key.try_get_i32().ok()?);
        let mut offset = || value.try_get_i64().ok().filter(|offset| (0..i64::MAX).contains(offset));
        Some((place, OffsetSync { source: offset()?, target: offset()? }))
    }
}

/// A group's committed offset in the source, and its translation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    pub(crate) source: i64,
    pub(crate) target: i64,
    pub(crate) metadata: Str,
}

impl Checkpoint {
    /// `place` is in the target.
    pub(crate) fn encode(&self, group: &str, place: &Place) -> Pair {
        let (mut key, mut value) = (Vec::new(), versioned());
        put_text(&mut key, group);
        put_text(&mut key, &place.0);
        key.put_i32(place.1);
        value.put_i64(self.source);
        value.put_i64(self.target);
        put_text(&mut value, &self.metadata);
        (key.into(), value.into())
    }

    pub(crate) fn decode(mut key: &[u8], value: &[u8]) -> Option<(Str, Place, Checkpoint)> {
        let mut value = value.strip_prefix(&VERSION.to_be_bytes())?;
        let (group, place) = (get_text(&mut key)?, (get_text(&mut key)?, key.try_get_i32().ok()?));
        let (source, target) = (value.try_get_i64().ok()?, value.try_get_i64().ok()?);
        Some((group, place, Checkpoint { source, target, metadata: get_text(&mut value)? }))
    }
}

/// How far a partition has been copied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Position {
    /// The next offset to read in the source.
    pub(crate) next: i64,
    /// The source's leader epoch at the offset before. MirrorMaker stores neither this nor any of the following.
    pub(crate) epoch: Option<i32>,
    /// The checksum of the batch there, unless compaction had changed it. It counts only together with an epoch.
    pub(crate) batch_crc: Option<u32>,
    pub(crate) lineage: Lineage,
    /// The last record that was copied.
    pub(crate) last: Option<OffsetSync>,
    /// Compaction has removed records before they were copied, and the keys have not been compared since.
    pub(crate) is_unverified: bool,
    /// The copy may have records or keys that the source lacks: from another producer, or by an operator's choice.
    pub(crate) has_extras: bool,
}

/// The order of the fields is MirrorMaker's, because compaction compares keys by their bytes.
#[derive(Serialize, Deserialize)]
struct PositionKey {
    cluster: String,
    partition: i32,
    topic: String,
}

/// Kafka Connect accepts further fields, if they are primitive.
#[derive(Serialize, Deserialize)]
struct PositionValue {
    /// The last offset that was read.
    offset: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    leader_epoch: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    batch_crc: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    topic_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_source: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_target: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    target_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    common_end: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    own_end: Option<i64>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    unverified: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    extras: bool,
}

fn json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("the value has only texts and numbers").into()
}

impl Position {
    pub(crate) fn encode(&self, cluster: &str, place: &Place) -> Pair {
        let key = PositionKey { cluster: cluster.into(), partition: place.1, topic: place.0.to_string() };
        let Lineage { source_id, target_id, fork } = self.lineage;
        let (known, fork) = (
            |id: Uuid| (id != Uuid::ZERO).then(|| id.to_string()),
            Some(fork).filter(|fork| 0 < fork.own_end),
        );
        let value = PositionValue {
            offset: self.next - 1,
            leader_epoch: self.epoch,
            batch_crc: self.batch_crc,
            topic_id: known(source_id),
            target_id: known(target_id),
            common_end: fork.map(|fork| fork.common_end),
            own_end: fork.map(|fork| fork.own_end),
            unverified: self.is_unverified,
            extras: self.has_extras,
            last_source: self.last.map(|last| last.source),
            last_target: self.last.map(|last| last.target),
        };
        (json(&(CONNECTOR, key)), json(&value))
    }

    /// The partition of a key, unless it belongs to another connector or cluster.
    pub(crate) fn place_of(cluster: &str, key: &[u8]) -> Option<Place> {
        let (connector, key): (String, PositionKey) = serde_json::from_slice(key).ok()?;
        (connector == CONNECTOR && key.cluster == cluster).then(|| (key.topic.into(), key.partition))
    }

    pub(crate) fn decode(value: &[u8]) -> Option<Position> {
        let value: PositionValue = serde_json::from_slice(value).ok()?;
        let id = |text: Option<String>| text.and_then(|id| id.parse().ok()).unwrap_or_default();
        let fork = Fork { common_end: value.common_end.unwrap_or(0), own_end: value.own_end.unwrap_or(0) };
        Some(Position {
            next: value.offset.checked_add(1).filter(|next| 0 <= *next)?,
            epoch: value.leader_epoch,
            batch_crc: value.batch_crc,
            lineage: Lineage { source_id: id(value.topic_id), target_id: id(value.target_id), fork },
            is_unverified: value.unverified,
            has_extras: value.extras,
            last: value
                .last_source
                .zip(value.last_target)
                .map(|(source, target)| OffsetSync { source, target }),
        })
    }
}

/// The key of the tombstone that a lane writes to find the end of the positions. Kafka Connect takes it for another connector's.
pub(crate) const BARRIER_KEY: &[u8] = br#"["ottla-mirror",{"barrier":0}]"#;

#[cfg(test)]
mod tests {
    use super::*;

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// The keys are those that MirrorMaker 4.3.1 writes.
    #[test]
    fn records_have_mirror_makers_bytes() {
        assert_eq!(hex(&heartbeat("A", "B", 1).0), "000141000142");
        let (place, sync) = (("orders".into(), 0), OffsetSync { source: 5, target: 7 });
        let (key, value) = sync.encode(&place);
        assert_eq!(hex(&key), "00066f726465727300000000");
        assert_eq!(OffsetSync::decode(&key, &value), Some((place.clone(), sync)));

        let (remote, checkpoint) =
            (("A.orders".into(), 0), Checkpoint { source: 4, target: 1, metadata: "m".into() });
        let (key, value) = checkpoint.encode("g1", &remote);
        assert_eq!(hex(&key), "000267310008412e6f726465727300000000");
        assert_eq!(Checkpoint::decode(&key, &value), Some(("g1".into(), remote, checkpoint)));
        assert!((0..value.len()).all(|end| Checkpoint::decode(&key, &value[..end]).is_none()));

        let (key, value) = Position { next: 6, ..Default::default() }.encode("A", &place);
        assert_eq!(key, r#"["MirrorSourceConnector",{"cluster":"A","partition":0,"topic":"orders"}]"#);
        assert_eq!(value, r#"{"offset":5}"#);
        assert_eq!(
            [
                Position::place_of("A", &key),
                Position::place_of("B", &key),
                Position::place_of("A", BARRIER_KEY)
            ],
            [Some(place), None, None]
        );
        assert_eq!(Position::decode(&value).map(|position| position.next), Some(6));
    }

    #[test]
    fn a_lineage_survives_a_position_and_a_header() {
        let fork = Fork { common_end: 3, own_end: 5 };
        let lineage = Lineage { source_id: Uuid([1; 16]), target_id: Uuid([2; 16]), fork };
        let position =
            Position { next: 9, lineage, is_unverified: true, has_extras: true, ..Default::default() };
        assert_eq!(Position::decode(&position.encode("A", &("t".into(), 0)).1), Some(position));
        assert_eq!(
            Lineage::of(&ConsumerRecord { headers: vec![lineage.header()], ..Default::default() }),
            lineage
        );
    }
}
