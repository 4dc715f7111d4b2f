//! Offset requests: validation of commits and fetches, and deletion and expiry of offsets.

use std::{collections::BTreeSet, ops::Bound};

use super::{
    GroupCoordinator, Live, Out,
    classic::ClassicGroup,
    member::State,
    messages::{Answer, Commit, Fetch},
    offsets::Committed,
    records::{CommittedOffset, OffsetKey, Record},
    stored::Stored,
};
use crate::{errors::ErrorCode, limits::DESCRIPTIONS_MAX_BYTES, planted, shard::Now, types::PartitionIndex};

/// The size of one offset in an OffsetFetch response, excluding its metadata, in bytes.
const FETCHED_BYTES: usize = 32;

impl GroupCoordinator {
    pub(super) fn commit(&mut self, now: Now, commit: Commit, out: &mut Out<'_>) -> Answer {
        let (name, who) = (&commit.group, &commit.who);
        // A consumer that is not a group member may commit too. That creates the group, so the group limit
        // applies.
        if who.generation < 0 && !self.groups.contains_key(name) && self.is_full() {
            return Answer::Commit(vec![ErrorCode::PolicyViolation; commit.offsets.len()]);
        }
        if who.generation < 0 {
            let fresh = || Live::Classic(Box::new(ClassicGroup::new(name, now)));
            self.groups.entry(name.clone()).or_insert_with(fresh);
        }
        let metadata_max_bytes = self.config.metadata_max_bytes;
        let fits = |offset: &CommittedOffset| {
            // A UTF-16 unit takes at least one byte, so most strings pass without counting their units.
            let metadata = &offset.metadata;
            metadata.len() <= metadata_max_bytes || metadata.encode_utf16().count() <= metadata_max_bytes
        };
        // Clients older than KIP-447 send no member identity. They are fenced by their transaction instead.
        let has_no_identity = who.generation < 0 && who.member.is_empty() && who.instance.is_none();
        let allowed = match self.groups.get(name) {
            Some(_) if commit.within.is_some() && has_no_identity => Some(Ok(())),
            Some(Live::Consumers(_)) => self.consumers(name).map(|stored| stored.may_commit(&commit, fits)),
            Some(Live::Streams(_)) => self.streams(name).map(|stored| stored.may_commit(&commit)),
            Some(Live::Classic(_)) => self.with(name, |_, group| match group.may_commit(now, who) {
                // The generation check is enough to fence a transactional commit, and producers do not handle
                // this error code.
                Err(ErrorCode::RebalanceInProgress) if commit.within.is_some() => Ok(()),
                result => result,
            }),
            None => None,
        };
        let unknown =
            Err(if commit.knows_epochs { ErrorCode::GroupIdNotFound } else { ErrorCode::IllegalGeneration });
        let code = self.code(allowed.unwrap_or(unknown));
        planted!("group/commits-of-anybody": code = ErrorCode::None);
        let Commit { group: name, offsets, within, .. } = commit;
        out.decision.within = within;
        if code != ErrorCode::None {
            return Answer::Commit(vec![code; offsets.len()]);
        }
        let mut codes = Vec::with_capacity(offsets.len());
        for (topic, partition, offset) in offsets {
            if !fits(&offset) {
                codes.push(ErrorCode::OffsetMetadataTooLarge);
                continue;
            }
            codes.push(ErrorCode::None);
            let key = OffsetKey { group: name.clone(), topic, partition };
            out.decision.records.push(Record::Offset(key, Some(offset)));
        }
        Answer::Commit(codes)
    }

    pub(super) fn fetch(&self, fetch: Fetch) -> Answer {
        let Fetch { group: name, member, epoch, places: wanted, is_stable } = fetch;
        // Groups of the classic protocol do not check who fetches their offsets.
        let allowed = match self.consumers(&name) {
            Some(stored) => stored.may_fetch(member.as_deref(), epoch),
            None => self.streams(&name).map_or(Ok(()), |stored| stored.may_fetch(member.as_deref(), epoch)),
        };
        if let Err(code) = allowed {
            return Answer::Offsets(Err(code));
        }
        let (none, mut bytes) = (Committed::new(), 0);
        let committed = self.offsets.of(&name).unwrap_or(&none);
        let mut found = Vec::new();
        let mut take = |topic: String, index: PartitionIndex, offset: Option<&CommittedOffset>| {
            // A partition that is requested several times counts each time.
            bytes += FETCHED_BYTES + offset.map_or(0, |o| o.metadata.len());
            let is_open = is_stable && self.open.has(&name, &topic, index);
            planted!("group/first-open-offset-is-stable": is_open = is_open && offset.is_some());
            let told = if is_open { Err(ErrorCode::UnstableOffsetCommit) } else { Ok(offset.cloned()) };
            found.push((topic, index, told));
            if bytes <= DESCRIPTIONS_MAX_BYTES { Ok(()) } else { Err(ErrorCode::MessageTooLarge) }
        };
        let taken = match wanted {
            Some(wanted) => wanted.into_iter().try_for_each(|place| {
                let offset = committed.get(&place);
                take(place.0, place.1, offset)
            }),
            None => committed.iter().try_for_each(|((topic, index), o)| take(topic.clone(), *index, Some(o))),
        };
        Answer::Offsets(taken.map(|()| found))
    }

    pub(super) fn delete_offsets(
        &self,
        name: &str,
        places: &[(String, PartitionIndex)],
        out: &mut Out<'_>,
    ) -> Answer {
        if name.is_empty() {
            return Answer::DeleteOffsets(ErrorCode::InvalidGroupId, Vec::new());
        }
        if !self.groups.contains_key(name) {
            return Answer::DeleteOffsets(ErrorCode::GroupIdNotFound, Vec::new());
        }
        // Only consumers' metadata names topics: an active group of another type keeps all its offsets.
        let live = self.classic(name).filter(|g| g.state() != State::Empty);
        if live.is_some_and(|g| g.protocol_type() != Some("consumer")) {
            return Answer::DeleteOffsets(ErrorCode::NonEmptyGroup, Vec::new());
        }
        // If the subscriptions cannot be determined, treat every topic as subscribed.
        let read = match (self.consumers(name), live) {
            (Some(stored), _) => Some(stored.topics()),
            (None, Some(group)) => group.subscribed_topics(),
            (None, None) => Some(self.streams(name).map(|stored| stored.topics()).unwrap_or_default()),
        };
        let is_subscribed = |topic: &str| read.as_ref().is_none_or(|topics| topics.contains(topic));
        let (mut codes, mut gone) = (Vec::with_capacity(places.len()), BTreeSet::new());
        for place in places {
            if is_subscribed(&place.0) {
                codes.push(ErrorCode::GroupSubscribedToTopic);
                continue;
            }
            codes.push(ErrorCode::None);
            let is_committed = self.offsets.of(name).is_some_and(|c| c.contains_key(place));
            // The tombstone also discards the partition's pending transactional offsets.
            let is_known = is_committed || self.open.has(name, &place.0, place.1);
            if is_known && gone.insert(place) {
                let (topic, partition) = place.clone();
                let key = OffsetKey { group: name.to_owned(), topic, partition };
                out.decision.records.push(Record::Offset(key, None));
            }
        }
        Answer::DeleteOffsets(ErrorCode::None, codes)
    }

    /// Sets `offsets.retention.minutes`, in milliseconds.
    pub fn set_offsets_retention(&mut self, ms: i64) {
        self.config.retention_ms = ms;
    }

    /// Runs the expiry check on the next group: deletes its expired offsets, and the group itself if nothing
    /// is left. Each step checks only one group, to keep steps short.
    pub(super) fn expire_next_group(&mut self, now: Now, out: &mut Out<'_>) {
        let behind = self.checked.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut following = self.groups.range::<str, _>((behind, Bound::Unbounded));
        let Some(name) = following.next().map(|(name, _)| name.clone()) else {
            self.checked = None;
            self.next_check = now.mono + std::time::Duration::from_millis(self.config.check_interval_ms);
            return;
        };
        self.expire(&name, now, out);
        self.checked = Some(name);
    }

    /// Deletes a group's expired offsets (KIP-211). The retention period applies to the offsets of an empty
    /// group, and to those of topics that an active group no longer subscribes to.
    pub(super) fn expire(&mut self, name: &str, now: Now, out: &mut Out<'_>) {
        // A member that has just left may come back, so offsets age from the last change of membership.
        let (mut base, mut read) = (self.last_changes.of(name), BTreeSet::new());
        match self.groups.get(name) {
            Some(Live::Classic(group)) if group.protocol_type().is_some() => {
                match (group.state(), group.subscribed_topics()) {
                    (State::Empty, _) => {
                        base = self.stored.get(name).map(|_| group.since()).filter(|since| 0 <= since.0);
                    }
                    (State::Stable, Some(topics)) => read = topics,
                    (State::Stable | State::PreparingRebalance | State::CompletingRebalance, _) => return,
                }
            }
            Some(Live::Classic(_)) => base = None,
            Some(Live::Consumers(_)) => read = self.consumers(name).map(Stored::topics).unwrap_or_default(),
            Some(Live::Streams(_)) => {
                read = self.streams(name).map(|stored| stored.topics()).unwrap_or_default()
            }
            None => return,
        }
        // Skip partitions with a pending transactional offset, because a tombstone would discard that too.
        let keeps = |topic: &str, index| read.contains(topic) || self.open.has(name, topic, index);
        let ended = self.offsets.expired(name, base, keeps, self.config.retention_ms, now.expiry);
        let left = self.offsets.of(name).map_or(0, |c| c.len()) - ended.len();
        out.decision.records.extend(ended);
        if left == 0 && self.is_idle(name) && !self.open.groups().any(|group| group == name) {
            self.delete_empty_group(name, out);
        }
    }
}
