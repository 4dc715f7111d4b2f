//! Partition assignment strategies for classic consumer groups.
//!
//! This module also encodes and decodes the subscriptions and assignments that members exchange
//! (`ConsumerProtocolSubscription` and `ConsumerProtocolAssignment`, version 1).
//!
//! ```
//! use ottla_client::{assignor::Assignor, group::GroupConfig};
//!
//! // Move as few partitions as possible when a member joins.
//! let config = GroupConfig { assignor: Assignor::CooperativeSticky, ..GroupConfig::new("packers", &["orders"]) };
//! assert_eq!(config.assignor.name(), "cooperative-sticky");
//! ```

mod sticky;

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Bytes, BytesMut};
use ottla_base::collect::CollectTree;
use ottla_net::wire::{DecodeError, Reader, Writer};

use crate::ClientError;

/// Partition numbers, by topic name.
///
/// ```
/// let share = ottla_client::assignor::Partitions::from([("orders".into(), vec![0, 2])]);
/// ```
pub type Partitions = BTreeMap<String, Vec<i32>>;

/// A partition assignment strategy (`partition.assignment.strategy`).
///
/// ```
/// # use ottla_client::{assignor::Assignor, group::GroupConfig};
/// // Sticky assignment suits consumers with large per-partition caches.
/// let config = GroupConfig { assignor: Assignor::CooperativeSticky, ..GroupConfig::new("billing", &["orders"]) };
/// assert_ne!(config.assignor, Assignor::default());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Assignor {
    /// Gives each member a contiguous range of each topic's partitions.
    #[default]
    Range,
    /// Assigns the partitions of all topics to the members in turn.
    RoundRobin,
    /// Preserves existing assignments as far as balance allows, and revokes only the partitions that change owner
    /// (KIP-429). Members do not consume while the group rebalances.
    CooperativeSticky,
}

impl Assignor {
    /// Returns the strategy's name in the Kafka protocol.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, assignor::Assignor};
    /// # async fn watch(client: &Client) -> Result<(), ClientError> {
    /// // A group uses a strategy that all its members support.
    /// let group = client.describe_group("billing").await?;
    /// if !group.members.is_empty() && group.protocol != Assignor::Range.name() {
    ///     println!("billing uses the assignor {}", group.protocol);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Range => "range",
            Assignor::RoundRobin => "roundrobin",
            Assignor::CooperativeSticky => "cooperative-sticky",
        }
    }

    /// Looks up a strategy by its protocol name.
    ///
    /// ```
    /// # use ottla_client::assignor::Assignor;
    /// // Parse a name from the application's configuration.
    /// let chosen = Assignor::by_name("roundrobin");
    /// assert_eq!(chosen, Some(Assignor::RoundRobin));
    /// // Unknown names return `None`.
    /// assert_eq!(Assignor::by_name("fair"), None);
    /// ```
    pub fn by_name(name: &str) -> Option<Assignor> {
        [Assignor::Range, Assignor::RoundRobin, Assignor::CooperativeSticky]
            .into_iter()
            .find(|a| a.name() == name)
    }

    /// The strategies that a member offers, the one it wants first: so its group changes from one to the other while its members
    /// are restarted one by one. Members of [`Assignor::CooperativeSticky`] keep what others give up, and offer nothing else.
    pub(crate) fn offers(self) -> std::slice::Iter<'static, Assignor> {
        match self {
            Assignor::Range => [Assignor::Range, Assignor::RoundRobin].iter(),
            Assignor::RoundRobin => [Assignor::RoundRobin, Assignor::Range].iter(),
            Assignor::CooperativeSticky => [Assignor::CooperativeSticky].iter(),
        }
    }

    /// Assigns partitions to members, given each member's subscribed topics and each topic's partition count.
    ///
    /// Every member appears in the result, even if it gets no partitions.
    ///
    /// ```
    /// # use std::collections::{BTreeMap, BTreeSet};
    /// # use ottla_client::assignor::Assignor;
    /// // With three partitions and two members, the first member gets two.
    /// let orders = BTreeSet::from(["orders".to_owned()]);
    /// let workers = BTreeMap::from([("worker-1".to_owned(), orders.clone()), ("worker-2".to_owned(), orders)]);
    /// let shares = Assignor::Range.assign(&workers, &BTreeMap::from([("orders".to_owned(), 3)]));
    /// assert_eq!(shares["worker-1"]["orders"], [0, 1]);
    /// assert_eq!(shares["worker-2"]["orders"], [2]);
    /// ```
    pub fn assign(
        self,
        members: &BTreeMap<String, BTreeSet<String>>,
        counts: &BTreeMap<String, i32>,
    ) -> BTreeMap<String, Partitions> {
        let new =
            |topics: &BTreeSet<String>| Subscription { topics: topics.clone(), ..Subscription::default() };
        let members = members.iter().map(|(member, topics)| (member.clone(), new(topics))).collect_tree();
        self.share_out(&members, counts)
    }

    /// The same among members that may have some already.
    pub(crate) fn share_out(
        self,
        members: &BTreeMap<String, Subscription>,
        counts: &BTreeMap<String, i32>,
    ) -> BTreeMap<String, Partitions> {
        if self == Assignor::CooperativeSticky {
            return sticky::share_out(members, counts);
        }
        let mut assigned: BTreeMap<String, Partitions> =
            members.keys().map(|member| (member.clone(), Partitions::new())).collect_tree();
        let mut give = |member: &str, topic: &str, partition: i32| {
            let partitions = assigned.get_mut(member).expect("every member is there");
            partitions.entry(topic.to_owned()).or_default().push(partition);
        };
        let mut turn = 0;
        for (topic, count) in counts {
            let takers: Vec<&String> = members
                .iter()
                .filter(|(_, member)| member.topics.contains(topic))
                .map(|(member, _)| member)
                .collect();
            if takers.is_empty() {
                continue;
            }
            let (each, more) = (*count as usize / takers.len(), *count as usize % takers.len());
            match self {
                Assignor::Range => {
                    let mut next = 0;
                    for (at, taker) in takers.iter().enumerate() {
                        let share = each + usize::from(at < more);
                        (next..next + share).for_each(|partition| give(taker, topic, partition as i32));
                        next += share;
                    }
                }
                Assignor::RoundRobin | Assignor::CooperativeSticky => {
                    // In turn through all members, passing over those that do not read the topic.
                    let all: Vec<&String> = members.keys().collect();
                    for partition in 0..*count {
                        while !takers.contains(&all[turn % all.len()]) {
                            turn += 1;
                        }
                        give(all[turn % all.len()], topic, partition);
                        turn += 1;
                    }
                }
            }
        }
        assigned
    }
}

/// The metadata with which a member joins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Subscription {
    pub(crate) topics: BTreeSet<String>,
    /// The partitions that it has, since this generation.
    pub(crate) owned: Partitions,
    pub(crate) generation: i32,
}

/// Encodes a subscription as the member metadata of a JoinGroup request.
///
/// ```
/// # use ottla_client::assignor::{subscribed, subscription};
/// // Subscribe to two topics.
/// let metadata = subscription(&["orders".to_owned(), "returns".to_owned()]);
/// assert!(subscribed(&metadata).is_ok_and(|topics| topics.contains("returns")));
/// ```
pub fn subscription(topics: &[String]) -> Bytes {
    let mut out = BytesMut::new();
    let mut w = Writer::new(&mut out, false);
    w.i16(1);
    w.array(topics, |w, topic| w.string(topic));
    w.nullable_bytes(None);
    w.array_length(Some(0));
    out.freeze()
}

/// The same with what the member has (version 2).
pub(crate) fn subscription_with(topics: &[String], owned: &Partitions, generation: i32) -> Bytes {
    let mut out = BytesMut::new();
    let mut w = Writer::new(&mut out, false);
    w.i16(2);
    w.array(topics, |w, topic| w.string(topic));
    w.nullable_bytes(None);
    write_partitions(&mut w, owned);
    w.i32(generation);
    out.freeze()
}

/// Decodes the subscribed topics from member metadata, ignoring fields added by later versions.
///
/// ```
/// # use ottla_client::{Bytes, ClientError, assignor::{subscribed, subscription}};
/// # fn main() -> Result<(), ClientError> {
/// // List a member's topics.
/// # let metadata = subscription(&["orders".to_owned()]);
/// for topic in subscribed(&metadata)? {
///     println!("worker-1 reads {topic}");
/// }
/// // Groups of other protocol types use a different metadata format.
/// assert_eq!(subscribed(&Bytes::from_static(b"?")), Err(ClientError::Decode));
/// # Ok(())
/// # }
/// ```
///
/// # Errors
/// The metadata is not a consumer subscription.
pub fn subscribed(metadata: &Bytes) -> Result<BTreeSet<String>, ClientError> {
    subscribed_with(metadata).map(|subscription| subscription.topics)
}

/// All that a member's metadata say, whatever their version adds.
pub(crate) fn subscribed_with(metadata: &Bytes) -> Result<Subscription, ClientError> {
    let read = || -> Result<Subscription, DecodeError> {
        let mut r = Reader::new(metadata.clone(), false);
        let version = r.i16()?;
        let count = r.array_length()?.unwrap_or(0);
        let topics =
            (0..count).map(|_| r.string().map(|topic| topic.to_string())).collect::<Result<_, _>>()?;
        if version < 1 {
            return Ok(Subscription { topics, owned: Partitions::new(), generation: -1 });
        }
        r.nullable_bytes()?;
        let owned = read_partitions(&mut r)?;
        Ok(Subscription { topics, owned, generation: if version < 2 { -1 } else { r.i32()? } })
    };
    read().map_err(|_| ClientError::Decode)
}

pub(crate) fn pairs(partitions: &Partitions) -> impl Iterator<Item = (&str, i32)> {
    partitions.iter().flat_map(|(topic, indexes)| indexes.iter().map(|index| (topic.as_str(), *index)))
}

/// The partitions of `all` that are not in `others`.
pub(crate) fn less(all: &Partitions, others: &Partitions) -> Partitions {
    let mut left = Partitions::new();
    for (topic, index) in pairs(all) {
        let is_other = others.get(topic).is_some_and(|indexes| indexes.contains(&index));
        if !is_other {
            left.entry(topic.to_owned()).or_default().push(index);
        }
    }
    left
}

fn write_partitions(w: &mut Writer<'_>, partitions: &Partitions) {
    w.array_length(Some(partitions.len()));
    for (topic, indexes) in partitions {
        w.string(topic);
        w.array(indexes, |w, index| w.i32(*index));
    }
}

fn read_partitions(r: &mut Reader) -> Result<Partitions, DecodeError> {
    let mut partitions = Partitions::new();
    for _ in 0..r.array_length()?.unwrap_or(0) {
        let topic = r.string()?.to_string();
        let count = r.array_length()?.unwrap_or(0);
        let indexes = (0..count).map(|_| r.i32()).collect::<Result<Vec<_>, _>>()?;
        partitions.entry(topic).or_default().extend(indexes);
    }
    Ok(partitions)
}

/// Encodes partitions as the assignment in a SyncGroup request.
///
/// ```
/// # use ottla_client::assignor::{Partitions, assigned, assignment};
/// // Assign two partitions to a member.
/// let share = Partitions::from([("orders".to_owned(), vec![0, 3])]);
/// let bytes = assignment(&share);
/// assert_eq!(assigned(&bytes), Ok(share));
/// ```
pub fn assignment(partitions: &Partitions) -> Bytes {
    assignment_with(partitions, false)
}

/// The user data of an assignment whose member is to join again, because others wait for what it gives up.
const JOINS_AGAIN: &[u8] = b"ottla:join-again";

/// The same, and whether the member is to join again.
pub(crate) fn assignment_with(partitions: &Partitions, joins_again: bool) -> Bytes {
    let mut out = BytesMut::new();
    let mut w = Writer::new(&mut out, false);
    w.i16(1);
    write_partitions(&mut w, partitions);
    w.nullable_bytes(joins_again.then_some(JOINS_AGAIN));
    out.freeze()
}

/// Whether an assignment tells its member to join again.
pub(crate) fn joins_again(assignment: &Bytes) -> bool {
    assignment.ends_with(JOINS_AGAIN)
}

/// Decodes the partitions of an assignment. Empty input decodes to no partitions.
///
/// ```
/// # use ottla_client::{Bytes, assignor::{Partitions, assigned, assignment}};
/// # let bytes = assignment(&Partitions::from([("orders".to_owned(), vec![0, 3])]));
/// // A member that has only just joined has an empty assignment.
/// let partitions = assigned(&bytes).unwrap_or_default();
/// assert_eq!(partitions["orders"], [0, 3]);
/// assert_eq!(assigned(&Bytes::new()), Ok(Partitions::new()));
/// ```
///
/// # Errors
/// The bytes are not a consumer assignment.
pub fn assigned(assignment: &Bytes) -> Result<Partitions, ClientError> {
    if assignment.is_empty() {
        return Ok(Partitions::new());
    }
    let read = || -> Result<Partitions, DecodeError> {
        let mut r = Reader::new(assignment.clone(), false);
        r.i16()?;
        read_partitions(&mut r)
    };
    read().map_err(|_| ClientError::Decode)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn members(given: &[(&str, &[&str])]) -> BTreeMap<String, BTreeSet<String>> {
        let one = |(member, topics): &(&str, &[&str])| {
            ((*member).to_owned(), topics.iter().map(|t| (*t).to_owned()).collect())
        };
        given.iter().map(one).collect()
    }

    #[test]
    fn range_gives_neighbours_and_round_robin_takes_turns() {
        let members = members(&[("a", &["t", "u"]), ("b", &["t"])]);
        let counts = BTreeMap::from([("t".to_owned(), 3), ("u".to_owned(), 2)]);
        let range = Assignor::Range.assign(&members, &counts);
        assert_eq!(range["a"], Partitions::from([("t".into(), vec![0, 1]), ("u".into(), vec![0, 1])]));
        assert_eq!(range["b"], Partitions::from([("t".into(), vec![2])]));
        let robin = Assignor::RoundRobin.assign(&members, &counts);
        assert_eq!(robin["a"], Partitions::from([("t".into(), vec![0, 2]), ("u".into(), vec![0, 1])]));
        assert_eq!(robin["b"], Partitions::from([("t".into(), vec![1])]));
    }

    proptest! {
        #[test]
        fn every_partition_has_one_owner_that_wants_it(
            wants in proptest::collection::vec(proptest::collection::btree_set(0..4u8, 0..4), 1..6),
            counts in proptest::collection::btree_map(0..4u8, 0..9i32, 0..4),
        ) {
            let topic = |t: &u8| format!("t{t}");
            let members: BTreeMap<String, BTreeSet<String>> =
                wants.iter().enumerate().map(|(m, topics)| (format!("m{m}"), topics.iter().map(topic).collect())).collect();
            let counts: BTreeMap<String, i32> = counts.iter().map(|(t, count)| (topic(t), *count)).collect();
            for assignor in [Assignor::Range, Assignor::RoundRobin, Assignor::CooperativeSticky] {
                let shares = assignor.assign(&members, &counts);
                let mut owners: BTreeMap<(String, i32), usize> = BTreeMap::new();
                for (member, share) in &shares {
                    for (topic, partitions) in share {
                        prop_assert!(members[member].contains(topic));
                        partitions.iter().for_each(|p| *owners.entry((topic.clone(), *p)).or_default() += 1);
                    }
                }
                for (topic, count) in &counts {
                    let is_wanted = members.values().any(|topics| topics.contains(topic));
                    let found = (0..*count).filter(|p| owners.get(&(topic.clone(), *p)) == Some(&1)).count() as i32;
                    prop_assert_eq!(found, if is_wanted { *count } else { 0 });
                }
            }
        }

        #[test]
        fn what_is_said_is_heard(topics: Vec<String>, partitions: BTreeMap<String, Vec<i32>>, generation: i32) {
            let said = subscription_with(&topics, &partitions, generation);
            let topics_heard = topics.iter().cloned().collect();
            let heard = Subscription { topics: topics_heard, owned: partitions.clone(), generation };
            prop_assert_eq!(subscribed_with(&said), Ok(heard));
            prop_assert_eq!(subscribed(&subscription(&topics)), Ok(topics.into_iter().collect()));
            prop_assert_eq!(assigned(&assignment(&partitions)), Ok(partitions));
        }
    }
}
