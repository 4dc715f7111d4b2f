//! Links to other clusters, and the topics that follow them, as the metadata stores them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::Bound,
    sync::Arc,
};

use super::{
    access::Users,
    records::{LinkRecord, Record},
};
use crate::{
    collect::CollectTree,
    secret::Secret,
    shared_map::SharedMap,
    types::{LeaderEpoch, Offset, PartitionIndex, Timestamp, Uuid},
};

/// A setting of a link: it looks for topics although all that it has are promoted.
pub(super) const SEARCHING: &str = "searching";

/// The fields of a linked topic. Those of a partition end with its number.
pub(super) const TOPIC_ID: &str = "id";
pub(super) const SOURCE_ID: &str = "source.id";
pub(super) const OF_LINK: &str = "link";
pub(super) const FOLLOWING: &str = "following";
pub(super) const WRITABLE_FROM: &str = "writable.from.";
pub(super) const INITIAL_END: &str = "initial.end.";
pub(super) const STOPPED: &str = "stopped.";
pub(super) const WAITING: &str = "waiting.";
pub(super) const RESYNC: &str = "resync.";
pub(super) const FOLLOWING_SINCE: &str = "following.since";
/// The link has created the topic.
pub(super) const CREATED: &str = "created";
pub(super) const DIVERGED: &str = "diverged.";
pub(super) const UNVERIFIED: &str = "unverified.";
pub(super) const COPIED_END: &str = "copied.end.";
pub(super) const SOURCE_LINEAGE: &str = "source.lineage";
pub(super) const SOURCE_EPOCHS: &str = "source.epochs.";
pub(super) const FORCED: &str = "forced";
/// The first promoted topic of a link has a [`fingerprint`] of each user's passwords at that time.
pub(super) const PASSWORDS: &str = "passwords";

/// Changes with any of a user's passwords.
pub(super) fn fingerprint(user: &str, credentials: &BTreeMap<String, Secret>) -> String {
    let text =
        String::from_iter([user].into_iter().chain(credentials.values().map(|one| one.expose().as_str())));
    format!("{:08x}", crc32fast::hash(text.as_bytes()))
}

/// The settings of a link. They include the credentials for its source.
pub type LinkSettings = BTreeMap<String, Secret>;

/// All links of a cluster.
#[derive(Clone, Default, PartialEq)]
pub struct Links {
    settings: Arc<BTreeMap<String, LinkSettings>>,
    topics: SharedMap<String, Arc<LinkedTopic>>,
    /// The ACLs and quotas that each link has copied; see [`link_access`](super::link_access).
    access: Arc<BTreeMap<String, BTreeMap<String, String>>>,
}

/// A topic that follows a link, or once did. The entry outlives the topic, so that a link does not copy a topic again that
/// was promoted and then deleted.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LinkedTopic(BTreeMap<String, String>);

/// An operator's decision to let a stopped partition follow again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resync {
    /// Where the partition continues. If the source starts later, the offsets in between are skipped.
    pub offset: Offset,
    /// If set, a leader whose log has only earlier epochs truncates it to `offset` first.
    pub truncates_before: Option<LeaderEpoch>,
}

/// Records that a resync has deleted because they were not the source's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// Their first offset.
    pub offset: Offset,
    /// The first leader epoch after the resync.
    pub epoch: LeaderEpoch,
    /// The time of the resync, or 0 if 0.2.0 has made it.
    pub at: Timestamp,
}

/// A partition may have missed deletions, so its keys have to be compared with the source's. The value says what is done if
/// it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unverified {
    /// It is copied again, since all its records came from the source.
    CopyAgain,
    /// It stops, because it may have records that exist nowhere else, or has been copied again already.
    Stop,
}

impl Unverified {
    /// The value as it is stored and sent.
    pub fn name(self) -> &'static str {
        match self {
            Unverified::CopyAgain => "copy-again",
            Unverified::Stop => "stop",
        }
    }

    /// Reads a name. An unknown one counts as the more careful value.
    pub fn of(name: &str) -> Unverified {
        if name == Unverified::CopyAgain.name() { Unverified::CopyAgain } else { Unverified::Stop }
    }
}

impl fmt::Debug for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Links").field("names", &self.settings.keys()).field("topics", &self.topics).finish()
    }
}

impl Links {
    /// The links by name.
    pub fn all(&self) -> &BTreeMap<String, LinkSettings> {
        &self.settings
    }

    /// The entry under a topic's name. It may be of an earlier topic with that name.
    pub fn named(&self, topic: &str) -> Option<&LinkedTopic> {
        self.topics.get(topic).map(Arc::as_ref)
    }

    /// The entry of the topic with this name and id.
    pub fn topic(&self, name: &str, id: Uuid) -> Option<&LinkedTopic> {
        self.named(name).filter(|topic| topic.id() == id)
    }

    /// The entries of a link, by the names of their topics.
    pub fn topics_of<'a>(&'a self, link: &'a str) -> impl Iterator<Item = (&'a str, &'a LinkedTopic)> {
        self.topics
            .iter()
            .filter(move |(_, topic)| topic.link() == Some(link))
            .map(|(name, topic)| (&**name, &**topic))
    }

    /// The users whose passwords have been set since the link's first promotion. Its source has other ones.
    pub fn changed_passwords<'a>(&self, link: &str, users: &'a Users) -> Vec<&'a str> {
        let Some(stored) = self.topics_of(link).find_map(|(_, entry)| entry.0.get(PASSWORDS)) else {
            return Vec::new();
        };
        let unchanged: BTreeSet<&str> = stored.split(',').collect_tree();
        let changed = users.iter().filter(|(user, all)| !unchanged.contains(&*fingerprint(user, all)));
        changed.map(|(user, _)| user.as_str()).collect()
    }

    /// Whether a link has topics, and all are promoted.
    pub fn is_promoted(&self, link: &str) -> bool {
        self.topics_of(link).map(|(_, entry)| !entry.is_following()).min() == Some(true)
    }

    /// Whether a link only waits to be removed. Its source may be gone.
    pub fn is_done(&self, link: &str) -> bool {
        self.is_promoted(link)
            && self.settings.get(link).is_none_or(|settings| !settings.contains_key(SEARCHING))
    }

    /// The records that say what the promoted topics were copied from. They stay valid without their links.
    pub fn origins(&self) -> impl Iterator<Item = Record> {
        let promoted = self.topics.iter().filter(|(_, entry)| !entry.is_following());
        promoted.flat_map(|(topic, entry)| {
            let fields = entry.0.iter().filter(|(name, _)| *name != OF_LINK);
            fields.map(|(name, value)| topic_record(topic, name, Some(value.clone())))
        })
    }

    /// The keys of the ACLs and quotas that a link has copied.
    pub(super) fn copied_access(&self, link: &str) -> impl Iterator<Item = &str> {
        self.access.get(link).into_iter().flat_map(|all| all.keys().map(String::as_str))
    }

    pub(super) fn replay(&mut self, record: &LinkRecord) {
        match record {
            LinkRecord::Setting { link, name, value } => {
                let all = Arc::make_mut(&mut self.settings);
                if set(all.entry(link.clone()).or_default(), name, value.clone()) {
                    all.remove(link);
                }
            }
            LinkRecord::TopicField { topic, name, value } => {
                let all = &mut self.topics;
                if set(&mut Arc::make_mut(all.get_or_default(topic.clone())).0, name, value.clone()) {
                    all.remove(topic);
                }
            }
            LinkRecord::CopiedAccess { link, key, is_copied } => {
                let all = Arc::make_mut(&mut self.access);
                if set(all.entry(link.clone()).or_default(), key, is_copied.then(String::new)) {
                    all.remove(link);
                }
            }
        }
    }

    pub(super) fn snapshot(&self, records: &mut Vec<Record>) {
        for (link, settings) in &*self.settings {
            records.extend(settings.iter().map(|(name, value)| setting_record(link, name, Some(value))));
        }
        for (link, copied) in &*self.access {
            records.extend(copied.keys().map(|key| access_record(link, key, true)));
        }
        for (topic, fields) in &self.topics {
            records
                .extend(fields.0.iter().map(|(name, value)| topic_record(topic, name, Some(value.clone()))));
        }
    }
}

/// Sets or removes a value, and returns whether the map is empty then.
fn set<V>(map: &mut BTreeMap<String, V>, name: &str, value: Option<V>) -> bool {
    match value {
        Some(value) => map.insert(name.into(), value),
        None => map.remove(name),
    };
    map.is_empty()
}

impl LinkedTopic {
    /// The topic's id in this cluster.
    pub fn id(&self) -> Uuid {
        self.0.get(TOPIC_ID).and_then(|id| id.parse().ok()).unwrap_or_default()
    }

    /// Its id in the source, or zero if the source has no topic ids.
    pub fn source_id(&self) -> Uuid {
        self.0.get(SOURCE_ID).and_then(|id| id.parse().ok()).unwrap_or_default()
    }

    /// The topics that the source's one continues, as the source has reported them. It is empty if that is no copy.
    pub fn source_lineage(&self) -> &str {
        self.0.get(SOURCE_LINEAGE).map_or("", String::as_str)
    }

    /// The leader epochs that a partition's records have in the source, as its leaders have reported them.
    pub fn source_epochs(&self, index: PartitionIndex) -> &str {
        self.of(SOURCE_EPOCHS, index).unwrap_or_default()
    }

    /// Whether it was promoted without waiting for the source.
    pub fn is_forced(&self) -> bool {
        self.0.contains_key(FORCED)
    }

    /// The last leader epoch in which a partition gets the source's records. There is none if it may have others below those.
    pub fn last_copied_epoch(&self, index: PartitionIndex) -> Option<LeaderEpoch> {
        let is_verified = if self.is_following() {
            self.stopped(index).is_none()
        } else {
            self.copied_end(index).is_some()
        };
        let epoch = self.writable_from(index).0 - 1;
        (epoch >= 0 && (is_verified || !self.is_adopted())).then_some(LeaderEpoch(epoch))
    }

    /// Its link, unless that was removed.
    pub fn link(&self) -> Option<&str> {
        self.0.get(OF_LINK).map(String::as_str)
    }

    /// Whether the topic existed here before it began to follow, as when a cluster fails back.
    pub fn is_adopted(&self) -> bool {
        !self.0.contains_key(CREATED)
    }

    /// Whether it still follows its source, and so is read-only.
    pub fn is_following(&self) -> bool {
        self.0.contains_key(FOLLOWING)
    }

    pub(super) fn writable_from(&self, index: PartitionIndex) -> LeaderEpoch {
        if self.is_following() {
            return LeaderEpoch::NEVER;
        }
        LeaderEpoch(self.of(WRITABLE_FROM, index).and_then(|epoch| epoch.parse().ok()).unwrap_or(0))
    }

    /// The source's end offset when the topic began to follow. An empty partition may begin anywhere up to it, but misses no
    /// later record.
    pub fn initial_end(&self, index: PartitionIndex) -> Offset {
        Offset(self.of(INITIAL_END, index).and_then(|end| end.parse().ok()).unwrap_or(0))
    }

    /// The highest start that a partition can have had before it followed. It has a later one only from its source.
    pub fn own_start_max(&self, index: PartitionIndex) -> Offset {
        if self.0.contains_key(CREATED) { Offset(0) } else { self.initial_end(index) }
    }

    /// Why a partition must prove that its last records are the source's before it copies more.
    pub fn stopped(&self, index: PartitionIndex) -> Option<&str> {
        self.of(STOPPED, index)
    }

    /// Whether any partition is [`stopped`](Self::stopped).
    pub fn has_stopped(&self) -> bool {
        self.has_any(STOPPED)
    }

    /// Why a partition waits for an operator, as its last leader has reported it. This affects only its status.
    pub fn waiting(&self, index: PartitionIndex) -> Option<&str> {
        self.of(WAITING, index)
    }

    /// The latest resync of a partition.
    pub fn resync(&self, index: PartitionIndex) -> Option<Resync> {
        let (offset, epoch) = self.of(RESYNC, index)?.split_once(' ')?;
        Some(Resync {
            offset: Offset(offset.parse().ok()?),
            truncates_before: epoch.parse().ok().map(LeaderEpoch),
        })
    }

    /// When the topic began to follow, or 0 if that was under 0.2.0.
    pub fn following_since(&self) -> Timestamp {
        Timestamp(self.0.get(FOLLOWING_SINCE).and_then(|ms| ms.parse().ok()).unwrap_or(0))
    }

    /// What the latest resync of a partition has deleted, if anything.
    pub fn divergence(&self, index: PartitionIndex) -> Option<Divergence> {
        let mut fields =
            self.of(DIVERGED, index).or_else(|| self.of(RESYNC, index))?.split(' ').map(str::parse::<i64>);
        let (offset, epoch) = (Offset(fields.next()?.ok()?), LeaderEpoch(fields.next()?.ok()? as i32));
        Some(Divergence { offset, epoch, at: Timestamp(fields.next().and_then(Result::ok).unwrap_or(0)) })
    }

    pub(super) fn has_divergence(&self, index: PartitionIndex) -> bool {
        self.of(DIVERGED, index).is_some()
    }

    /// Whether any partition has been resynced.
    pub fn has_resynced(&self) -> bool {
        self.has_any(RESYNC)
    }

    /// Whether the keys of a partition have to be compared with the source's.
    pub fn unverified(&self, index: PartitionIndex) -> Option<Unverified> {
        self.of(UNVERIFIED, index).map(Unverified::of)
    }

    /// The offset below which a promoted partition is known to have the source's records.
    pub fn copied_end(&self, index: PartitionIndex) -> Option<Offset> {
        self.of(COPIED_END, index)?.parse().ok().map(Offset)
    }

    pub(super) fn fields(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Whether any partition has a field.
    fn has_any(&self, field: &str) -> bool {
        let mut from = self.0.range::<str, _>((Bound::Included(field), Bound::Unbounded));
        from.next().is_some_and(|(name, _)| name.starts_with(field))
    }

    fn of(&self, field: &str, index: PartitionIndex) -> Option<&str> {
        self.0.get(&format!("{field}{index}")).map(String::as_str)
    }
}

pub(super) fn setting_record(link: &str, name: &str, value: Option<&Secret>) -> Record {
    Record::Link(LinkRecord::Setting { link: link.into(), name: name.into(), value: value.cloned() })
}

pub(super) fn access_record(link: &str, key: &str, is_copied: bool) -> Record {
    Record::Link(LinkRecord::CopiedAccess { link: link.into(), key: key.into(), is_copied })
}

pub(super) fn topic_record(topic: &str, name: &str, value: Option<String>) -> Record {
    Record::Link(LinkRecord::TopicField { topic: topic.into(), name: name.into(), value })
}
