//! The volatile state of a consumer group: sessions, revocation deadlines and indexes.

use std::{
    collections::BTreeMap,
    hash::{Hash, Hasher},
    sync::{Arc, Weak},
};

use super::{after, positive};
use crate::{
    acl::{Acls, Requester},
    controller::Image,
    group::{
        member::PROTOCOL_BYTES,
        stored::{Change, Current, Places, Stored, Subscription},
    },
    shard::Now,
    types::{Mono, PartitionId},
};

/// Reference counts by string.
type Counted = BTreeMap<String, usize>;

/// The volatile state of a consumer group.
#[derive(Clone, Debug)]
pub struct Live {
    /// When each member's session expires, unless a heartbeat renews it.
    pub(super) sessions: BTreeMap<String, Mono>,
    /// The deadline by which each member must have revoked its partitions or, for a classic member, have
    /// rejoined or synced.
    pub(super) revocations: BTreeMap<String, Mono>,
    /// The topic metadata version for which the hash was last computed, if any.
    pub(super) hashed_version: Option<u64>,
    /// The topic metadata version against which the regular expressions were resolved, and the earliest time
    /// for the next refresh.
    pub(super) resolved: (Option<u64>, Mono),
    /// The ACLs under which the regular expressions were resolved.
    pub(super) searched_acls: Weak<Acls>,
    /// The member that most recently subscribed with a regular expression, if any. Expressions match only
    /// topics that this member may describe. The inner `None` means that it is unrestricted.
    pub(super) subscriber: Option<Option<Box<Requester>>>,
    /// The memory that the members' subscriptions take, in bytes.
    pub(super) bytes: usize,
    /// The topics that members subscribe to by name.
    pub(super) names: Counted,
    /// The regular expressions that members subscribe to.
    pub(super) regexes: Counted,
    /// The member ids of static members, by instance id.
    pub(super) instances: BTreeMap<String, String>,
    /// The partitions that any member owns, including those pending revocation.
    pub(super) held: Places,
    /// The cluster metadata as of the latest request from a member.
    pub(in crate::group) image: Option<Arc<Image>>,
    pub(super) alarm: Mono,
}

/// Only the topics version of the metadata is hashed, so hashes are comparable only while ACLs and settings
/// stay the same.
impl Hash for Live {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Live {
            sessions,
            revocations,
            hashed_version,
            resolved,
            searched_acls,
            subscriber,
            bytes,
            names,
            regexes,
            instances,
            held,
            image,
            alarm,
        } = self;
        (sessions, revocations, hashed_version, resolved, bytes, names, regexes, instances, held, alarm)
            .hash(state);
        subscriber.as_ref().map(|who| format!("{who:?}")).hash(state);
        (searched_acls.ptr_eq(&Weak::new()), image.as_ref().map(|image| image.topics_version())).hash(state);
    }
}

impl Live {
    /// Creates the state of a new group.
    pub(in crate::group) fn new() -> Live {
        Live {
            sessions: BTreeMap::new(),
            revocations: BTreeMap::new(),
            hashed_version: None,
            resolved: (None, Mono(0)),
            searched_acls: Weak::new(),
            subscriber: None,
            bytes: 0,
            names: Counted::new(),
            regexes: Counted::new(),
            instances: BTreeMap::new(),
            held: Places::new(),
            image: None,
            alarm: Mono::NEVER,
        }
    }

    /// Rebuilds the state of a loaded group. All session and revocation timeouts restart.
    pub(in crate::group) fn restore(stored: &Stored, session_ms: u64, now: Now) -> Live {
        let mut live = Live::new();
        for (id, member) in &stored.members {
            live.add(id, member);
            let own = member.classic.as_ref().map(|classic| positive(classic.session_timeout_ms));
            live.sessions.insert(id.clone(), after(now, own.unwrap_or(session_ms)));
            if !stored.current(id).revoking.is_empty() {
                live.revocations.insert(id.clone(), after(now, positive(member.rebalance_timeout_ms)));
            }
        }
        for (id, current) in &stored.currents {
            live.take(id, current);
            crate::planted!(
                "group/load-frees-revoking-partitions",
                live.held.retain(|place| !current.revoking.contains_key(place));
            );
        }
        crate::planted!("group/load-starts-no-sessions", live.sessions.clear(););
        live.rearm();
        live
    }

    /// Updates the indexes for `change`. Must be called before the change is applied to `stored`.
    pub(super) fn update_indexes(&mut self, stored: &Stored, change: &Change) {
        match change {
            Change::Member(id, member) => {
                if let Some(before) = stored.members.get(id) {
                    self.drop(id, before);
                }
                if let Some(member) = member {
                    self.add(id, member);
                }
            }
            Change::Current(id, current) => {
                if let Some(before) = stored.currents.get(id) {
                    places(before).for_each(|place| {
                        self.held.remove(place);
                    });
                }
                if let Some(current) = current {
                    self.take(id, current);
                }
            }
            Change::Epoch(_) | Change::TargetEpoch(_) | Change::Target(..) | Change::Regex(..) => {}
        }
    }

    fn take(&mut self, id: &str, current: &Current) {
        for place in places(current) {
            assert!(self.held.insert(*place), "GROUP-1: {id} has {place:?}, which another has");
        }
    }

    fn add(&mut self, id: &str, member: &Subscription) {
        self.bytes += bytes(id, member);
        member.topics.iter().for_each(|name| *self.names.entry(name.clone()).or_default() += 1);
        if !member.regex.is_empty() {
            *self.regexes.entry(member.regex.clone()).or_default() += 1;
        }
        if let Some(instance) = &member.instance {
            self.instances.insert(instance.clone(), id.to_owned());
        }
    }

    fn drop(&mut self, id: &str, member: &Subscription) {
        self.bytes -= bytes(id, member);
        member.topics.iter().for_each(|name| uncount(&mut self.names, name));
        uncount(&mut self.regexes, &member.regex);
        if let Some(instance) = &member.instance
            && self.instances.get(instance).is_some_and(|owner| owner == id)
        {
            self.instances.remove(instance);
        }
    }

    /// Returns when the group's timer fires. This may be earlier than the next deadline.
    pub(in crate::group) fn alarm(&self) -> Mono {
        self.alarm
    }

    pub(super) fn rearm(&mut self) {
        let due = self.sessions.values().chain(self.revocations.values());
        self.alarm = due.min().copied().unwrap_or(Mono::NEVER);
    }

    pub(super) fn renew_session(&mut self, id: &str, until: Mono) {
        match self.sessions.get_mut(id) {
            Some(due) => *due = until,
            None => {
                self.sessions.insert(id.to_owned(), until);
            }
        }
        self.alarm = self.alarm.min(until);
    }

    /// Clears a member's session and revocation deadlines.
    pub(super) fn clear_deadlines(&mut self, id: &str) {
        self.sessions.remove(id);
        self.revocations.remove(id);
    }
}

fn places(current: &Current) -> impl Iterator<Item = &PartitionId> {
    current.assigned.keys().chain(current.revoking.keys())
}

fn uncount(counted: &mut Counted, text: &str) {
    if let Some(count) = counted.get_mut(text) {
        *count -= 1;
        if *count == 0 {
            counted.remove(text);
        }
    }
}

/// Returns the memory that the coordinator keeps for a member, in bytes.
pub(super) fn bytes(id: &str, member: &Subscription) -> usize {
    let text = |text: &String| size_of::<String>() + text.len();
    let names: usize = member.topics.iter().map(text).sum();
    let spoken = member.classic.iter().flat_map(|classic| &classic.protocols);
    let spoken = spoken.map(|(name, metadata)| PROTOCOL_BYTES + name.len() + metadata.len());
    let given = [&member.instance, &member.rack, &member.assignor].into_iter().flatten().map(text);
    // The id is stored several times: with the subscription, the target and current assignments, and the
    // deadlines.
    let fixed = size_of::<Subscription>() + size_of::<Current>() + 6 * (size_of::<String>() + id.len());
    fixed
        + names
        + given.sum::<usize>()
        + spoken.sum::<usize>()
        + text(&member.regex)
        + text(&member.client_id)
        + text(&member.client_host)
}
