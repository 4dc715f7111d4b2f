//! The quantities of the field as types: two bare integers never travel together.

use std::{fmt, ops, str::FromStr, sync::Arc, time::Duration};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jiff::{SignedDuration, civil::DateTime};

/// A position in a partition: the number of a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Offset(pub i64);

impl ops::Add<i64> for Offset {
    type Output = Offset;
    fn add(self, records: i64) -> Offset {
        Offset(self.0 + records)
    }
}

impl ops::Sub for Offset {
    type Output = i64;
    fn sub(self, earlier: Offset) -> i64 {
        self.0 - earlier.0
    }
}

impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// How often a partition, or the metadata quorum, has had a new leader.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct LeaderEpoch(pub i32);

impl LeaderEpoch {
    /// An epoch that is never reached.
    pub const NEVER: LeaderEpoch = LeaderEpoch(i32::MAX);
}

impl fmt::Display for LeaderEpoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One life of a broker in its cluster: the offset of its registration in the metadata log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct BrokerEpoch(pub i64);

impl BrokerEpoch {
    /// No registration.
    pub const NONE: BrokerEpoch = BrokerEpoch(-1);
}

impl Default for BrokerEpoch {
    fn default() -> BrokerEpoch {
        BrokerEpoch::NONE
    }
}

/// How often what the controller knows of a partition has changed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct PartitionEpoch(pub i32);

/// The number of a partition in its topic. The wire and stored records have the bare number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct PartitionIndex(pub i32);

impl PartitionIndex {
    /// The place of the partition in a list of all; `None` if the number is negative.
    pub fn place(self) -> Option<usize> {
        usize::try_from(self.0).ok()
    }
}

impl std::str::FromStr for PartitionIndex {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<PartitionIndex, Self::Err> {
        text.parse().map(PartitionIndex)
    }
}

impl fmt::Display for PartitionIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for PartitionIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A partition: its index means nothing without its topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionId {
    /// The topic's id, which no later topic of its name has.
    pub topic: Uuid,
    /// The partition's number in the topic.
    pub index: PartitionIndex,
}

/// A node of the cluster: Kafka's `node.id`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct NodeId(pub i32);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// An idempotent producer (KIP-98).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ProducerId(pub i64);

/// Milliseconds since 1970 by a node's wall clock: may jump.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Timestamp(pub i64);

impl fmt::Display for Timestamp {
    /// The second in UTC, as RFC 3339 has it. A time whose year has more than four digits is printed as its number.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // `jiff::Timestamp` ends before 9999-12-31, the date of certificates that never expire.
        const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
        match EPOCH.checked_add(SignedDuration::from_secs(self.0.div_euclid(1000))) {
            Ok(time) => write!(f, "{time}Z"),
            Err(_) => write!(f, "{} ms since 1970", self.0),
        }
    }
}

/// Nanoseconds since a node's start: never goes back. Unlike the standard library's instant it can be
/// made, skewed and traced by a simulator.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Mono(pub u64);

impl Mono {
    /// An instant that is never reached.
    pub const NEVER: Mono = Mono(u64::MAX);

    /// The time since `earlier`; zero if that is later.
    pub fn since(self, earlier: Mono) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

impl ops::Add<Duration> for Mono {
    type Output = Mono;
    fn add(self, time: Duration) -> Mono {
        Mono(self.0.saturating_add(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)))
    }
}

/// A 128-bit id of a topic, cluster or directory; Kafka prints it as 22 characters of base64.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Uuid(pub [u8; 16]);

/// The order of the bytes, without a call of `memcmp` at each node of a map.
impl Ord for Uuid {
    #[inline]
    fn cmp(&self, other: &Uuid) -> std::cmp::Ordering {
        u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
    }
}

impl PartialOrd for Uuid {
    #[inline]
    fn partial_cmp(&self, other: &Uuid) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Uuid {
    /// 'No id'.
    pub const ZERO: Uuid = Uuid([0; 16]);

    /// An id from 128 random bits, marked as a version 4 UUID; its text never begins with a dash, as
    /// Kafka's do not, so that it can stand on a command line.
    pub fn from_random(mut draw: impl FnMut() -> u64) -> Uuid {
        loop {
            let mut bytes = [0; 16];
            bytes[..8].copy_from_slice(&draw().to_be_bytes());
            bytes[8..].copy_from_slice(&draw().to_be_bytes());
            bytes[6] = bytes[6] & 0x0f | 0x40;
            bytes[8] = bytes[8] & 0x3f | 0x80;
            let id = Uuid(bytes);
            if !id.to_string().starts_with('-') {
                return id;
            }
        }
    }
}

impl Uuid {
    /// As the rest of the world writes it: hexadecimal digits in groups of 8, 4, 4, 4 and 12.
    pub fn hyphenated(&self) -> String {
        let digits = format!("{:032x}", u128::from_be_bytes(self.0));
        [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-")
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&URL_SAFE_NO_PAD.encode(self.0))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Uuid {
    type Err = ();

    /// Reads the 22 characters that [`Uuid`] prints.
    fn from_str(text: &str) -> Result<Uuid, ()> {
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| ())?;
        bytes.try_into().map(Uuid).map_err(|_| ())
    }
}

/// A cluster's id: any text. One that nobody chose is a [`Uuid`]'s.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterId(Arc<str>);

impl ClusterId {
    /// The id in the metadata: the 16 bytes of a UUID, or at least 17 of another text, with zeros behind a short one.
    pub fn to_bytes(&self) -> Vec<u8> {
        if let Ok(id) = self.0.parse::<Uuid>() {
            return id.0.to_vec();
        }
        let mut bytes = self.0.as_bytes().to_vec();
        bytes.resize(bytes.len().max(17), 0);
        bytes
    }

    /// Reads what [`ClusterId::to_bytes`] gives.
    pub fn from_bytes(bytes: &[u8]) -> ClusterId {
        match bytes.try_into() {
            Ok(id) => Uuid(id).into(),
            Err(_) => String::from_utf8_lossy(bytes).trim_end_matches('\0').into(),
        }
    }
}

impl From<Uuid> for ClusterId {
    fn from(id: Uuid) -> ClusterId {
        ClusterId(id.to_string().into())
    }
}

impl From<&str> for ClusterId {
    fn from(text: &str) -> ClusterId {
        ClusterId(text.into())
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A topic's name that passed Kafka's rules: it cannot hold a path separator, so a directory may be named by it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TopicName(Arc<str>);

impl TopicName {
    /// Checks a name.
    ///
    /// # Errors
    /// Kafka's sentence that says what is wrong with it.
    pub fn new(name: &str) -> Result<TopicName, String> {
        let wrong = |what: &str| Err(format!("Topic name is invalid: {what}"));
        let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
        match name {
            "" => wrong("the empty string is not allowed"),
            "." | ".." => wrong("'.' or '..' is not allowed"),
            _ if crate::limits::TOPIC_NAME_MAX_BYTES < name.len() => {
                wrong(&format!("the length of '{name}' is longer than the max allowed length 249"))
            }
            _ if !name.chars().all(legal) => wrong(&format!(
                "'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
            )),
            _ => Ok(TopicName(name.into())),
        }
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The name in Kafka's metrics, which turn dots into underscores. No two topics may share it.
    pub fn in_metrics(&self) -> String {
        self.0.replace('.', "_")
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The names of topics that clients may read but not produce to.
pub const INTERNAL_TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];

/// Whether a topic is one of [`INTERNAL_TOPICS`].
#[inline]
pub fn is_internal(topic: &str) -> bool {
    INTERNAL_TOPICS.contains(&topic)
}

/// The name of the metadata log, in directories and in requests of nodes: no topic has it.
pub const METADATA_TOPIC: &str = "__cluster_metadata";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_print_as_kafka_prints_them() {
        let id = Uuid(*b"0123456789abcdef");
        assert_eq!(id.to_string(), "MDEyMzQ1Njc4OWFiY2RlZg");
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!("short".parse::<Uuid>(), Err(()));
    }

    #[test]
    fn a_cluster_id_is_any_text_and_keeps_a_uuids_bytes() {
        let id = Uuid(*b"0123456789abcdef");
        assert_eq!(ClusterId::from(&*id.to_string()).to_bytes(), id.0);
        for text in ["mine", "sixteen letters.", "a longer name: Zürich", "MDEyMzQ1Njc4OWFiY2RlZg"] {
            let id = ClusterId::from(text);
            assert_eq!(ClusterId::from_bytes(&id.to_bytes()), id, "{text}");
        }
    }

    #[test]
    fn timestamps_print_as_dates() {
        for (ms, date) in [
            (0, "1970-01-01T00:00:00Z"),
            (-1, "1969-12-31T23:59:59Z"),
            (951_782_400_000, "2000-02-29T00:00:00Z"),
            (1_798_761_599_999, "2026-12-31T23:59:59Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00Z"),
            (253_402_300_799_000, "9999-12-31T23:59:59Z"),
            (i64::MAX, "9223372036854775807 ms since 1970"),
        ] {
            assert_eq!(Timestamp(ms).to_string(), date);
        }
    }

    #[test]
    fn names_that_could_leave_the_directory_are_refused() {
        for name in ["", ".", "..", "a/b", "a\0b", "ü", "a b", &"x".repeat(250)] {
            assert!(TopicName::new(name).is_err(), "{name:?}");
        }
        assert!(TopicName::new(&"x".repeat(249)).is_ok());
        assert_eq!(TopicName::new("a.b-c").unwrap().in_metrics(), "a_b-c");
    }
}
