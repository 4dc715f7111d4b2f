//! The records of MirrorMaker's internal topics. Numbers are big-endian, and a string has a 16-bit length. Only
//! values have a version.

use bytes::{Buf, BufMut, Bytes};
use ottla_client::{Str, Uuid, batches::Place};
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
    /// The source's leader epoch at the offset before, and its topic id. MirrorMaker stores neither.
    pub(crate) epoch: Option<i32>,
    pub(crate) topic_id: Uuid,
    /// The last record that was copied.
    pub(crate) last: Option<OffsetSync>,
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
    topic_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_source: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_target: Option<i64>,
}

fn json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("the value has only texts and numbers").into()
}

impl Position {
    pub(crate) fn encode(&self, cluster: &str, place: &Place) -> Pair {
        let key = PositionKey { cluster: cluster.into(), partition: place.1, topic: place.0.to_string() };
        let value = PositionValue {
            offset: self.next - 1,
            leader_epoch: self.epoch,
            topic_id: (self.topic_id != Uuid::ZERO).then(|| self.topic_id.to_string()),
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
        Some(Position {
            next: value.offset.checked_add(1).filter(|next| 0 <= *next)?,
            epoch: value.leader_epoch,
            topic_id: value.topic_id.and_then(|id| id.parse().ok()).unwrap_or_default(),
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
}
