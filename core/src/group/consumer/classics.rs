//! Classic members in a consumer group (KIP-848, online migration). They send JoinGroup, SyncGroup and
//! Heartbeat as usual, but the coordinator computes their assignments, as it does for all other members.
//!
//! A join gets an immediate response, with the member epoch as the generation and no leader. A heartbeat
//! response asks the member to rejoin when it has partitions to revoke or to acquire.

use std::{collections::BTreeSet, sync::Arc};

use super::{Group, after};
use crate::{
    collect::CollectTree,
    controller::Image,
    errors::ErrorCode,
    group::{
        messages::{Heartbeat, Identity, Join, Joined, Refused, Sync, Synced},
        stored::{Classic, MemberState, Places, Stored},
        subscription::{Named, read_subscription, write_assignment},
    },
    limits::PROTOCOLS_MAX,
    types::{Mono, PartitionId, PartitionIndex},
};

/// The protocol type that consumers use.
pub(in crate::group) const CONSUMER: &str = "consumer";

/// Resolves topic names to ids. Skips topics and partitions that do not exist.
pub(in crate::group) fn partition_ids(named: &Named, image: &Image) -> Places {
    let mut places = Places::new();
    for (topic, partitions) in named {
        let Some(topic) = image.topic(topic) else { continue };
        let there = 0..topic.partitions.len() as i32;
        let indexes = partitions.iter().filter(|index| there.contains(index));
        places.extend(indexes.map(|&index| PartitionId { topic: topic.id, index: PartitionIndex(index) }));
    }
    places
}

/// Groups partitions by topic name. Skips topics that do not exist.
pub(in crate::group) fn names_of<'a>(places: impl Iterator<Item = &'a PartitionId>, image: &Image) -> Named {
    let mut named = Named::new();
    for place in places {
        let Some(topic) = image.topic_by_id(place.topic) else { continue };
        match named.last_mut() {
            Some((last, partitions)) if *last == *topic.name.as_str() => partitions.push(place.index.0),
            _ => named.push((topic.name.to_string(), vec![place.index.0])),
        }
    }
    named
}

impl Stored {
    /// Whether the group is non-empty and all its members use the classic protocol.
    pub fn is_all_classic(&self) -> bool {
        !self.members.is_empty() && self.members.values().all(|member| member.classic.is_some())
    }

    /// Returns the protocols that all classic members support, or `None` if there is no classic member.
    pub(in crate::group) fn common_protocols(&self) -> Option<BTreeSet<&str>> {
        let mut classics = self.members.values().filter_map(|member| member.classic.as_ref());
        let first = classics.next()?;
        let mut common: BTreeSet<&str> = first.protocols.iter().map(|(name, _)| name.as_str()).collect_tree();
        for classic in classics {
            let spoken: BTreeSet<&str> =
                classic.protocols.iter().map(|(name, _)| name.as_str()).collect_tree();
            common.retain(|name| spoken.contains(*name));
        }
        Some(common)
    }

    /// Whether one of `protocols` is supported by all classic members.
    fn supports_any(&self, protocols: &[(String, bytes::Bytes)]) -> bool {
        match self.common_protocols() {
            None => !protocols.is_empty(),
            Some(common) => protocols.iter().any(|(name, _)| common.contains(name.as_str())),
        }
    }
}

impl Group<'_> {
    /// Handles JoinGroup from a new or rejoining classic member.
    pub(in crate::group) fn join(&mut self, join: &Join, image: &Arc<Image>) -> Result<Joined, ErrorCode> {
        let is_known = self.stored.members.contains_key(&join.member);
        let is_same_instance = join.instance.as_ref().is_some_and(|i| self.live.instances.contains_key(i));
        if !is_known && !is_same_instance && self.config.consumer.size_max <= self.stored.members.len() {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        if PROTOCOLS_MAX < join.protocols.len() {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        if join.protocol_type != CONSUMER || !self.stored.supports_any(&join.protocols) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }

        if let (Some(instance), false) = (&join.instance, join.member.is_empty()) {
            self.check_owner(instance, &join.member)?;
        }
        if join.member.is_empty() && join.instance.is_none() && join.knows_member_ids {
            return Ok(Joined::refused(ErrorCode::MemberIdRequired, &join.new_id));
        }
        let said = join.protocols.first().and_then(|(_, metadata)| read_subscription(metadata));
        let said = said.ok_or(ErrorCode::InconsistentGroupProtocol)?;
        let id = if join.member.is_empty() { &join.new_id } else { &join.member };
        let beat = Heartbeat {
            member: id.clone(),
            epoch: 0,
            instance: join.instance.clone(),
            rack: said.rack,
            client_id: join.client_id.clone(),
            client_host: join.client_host.clone(),
            rebalance_timeout_ms: join.rebalance_timeout_ms,
            topics: Some(said.topics),
            // Clear the regular expression that an earlier member of the instance may have had.
            regex: Some(String::new()),
            assignor: None,
            owned: Some(partition_ids(&said.owned, image)),
            classic: Some(Classic {
                session_timeout_ms: join.session_timeout_ms,
                protocols: join.protocols.clone(),
            }),
            requester: None,
            image: image.clone(),
        };
        let was_revoking = !self.stored.current(id).revoking.is_empty();
        self.step(&beat).map_err(|refused| refused.code)?;
        // The join clears the member's deadline to rejoin, but not a revocation deadline.
        if !was_revoking && self.stored.current(id).revoking.is_empty() {
            self.live.revocations.remove(id);
        }
        self.start_rebalance_deadline(id);
        let current = self.stored.current(id);
        Ok(Joined {
            code: ErrorCode::None,
            generation: current.epoch,
            protocol_type: Some(CONSUMER.to_owned()),
            protocol: join.protocols.first().map(|(name, _)| name.clone()),
            leader: String::new(),
            skip_assignment: false,
            member: id.clone(),
            members: Vec::new(),
        })
    }

    fn check_owner(&self, instance: &str, member: &str) -> Result<(), ErrorCode> {
        match self.live.instances.get(instance) {
            None => Err(ErrorCode::UnknownMemberId),
            Some(owner) if owner != member => Err(ErrorCode::FencedInstanceId),
            Some(_) => Ok(()),
        }
    }

    /// Gives the member its rebalance timeout to sync or rejoin, unless it already has a deadline.
    fn start_rebalance_deadline(&mut self, id: &str) {
        let timeout_ms = super::positive(self.stored.members[id].rebalance_timeout_ms);
        let until = after(self.now, timeout_ms);
        self.live.revocations.entry(id.to_owned()).or_insert(until);
        self.live.alarm = self.live.alarm.min(until);
    }

    /// Validates a classic member's id, instance id and generation.
    fn identify(&self, who: &Identity) -> Result<(), ErrorCode> {
        if let Some(instance) = &who.instance {
            self.check_owner(instance, &who.member)?;
        }
        match self.stored.members.get(&who.member) {
            Some(member) if member.classic.is_some() => {}
            Some(_) | None => return Err(ErrorCode::UnknownMemberId),
        }
        match who.generation == self.stored.current(&who.member).epoch {
            true => Ok(()),
            false => Err(ErrorCode::IllegalGeneration),
        }
    }

    /// Whether rejoining would move the member closer to its target assignment.
    fn needs_rejoin(&self, id: &str) -> bool {
        let current = self.stored.current(id);
        let nothing = Places::new();
        let target = self.stored.targets.get(id).unwrap_or(&nothing);
        let is_free = |place: &PartitionId| current.holds(place) || !self.live.held.contains(place);
        match current.state {
            _ if current.epoch < self.stored.target_epoch => true,
            MemberState::Unrevoked => true,
            MemberState::Unreleased => target.iter().all(is_free),
            MemberState::Stable => false,
        }
    }

    /// Renews a member's session.
    pub(in crate::group) fn renew_session(&mut self, id: &str) {
        let until = self.session_end(id);
        self.live.renew_session(id, until);
    }

    /// Extends the session of a member, if there is such a member.
    pub(in crate::group) fn renew_session_if_member(&mut self, id: &str) {
        if self.stored.members.contains_key(id) {
            self.renew_session(id);
        }
    }

    /// Returns when the member's session expires if it is renewed now.
    pub(super) fn session_end(&self, id: &str) -> Mono {
        let classic = self.stored.members.get(id).and_then(|member| member.classic.as_ref());
        let own = classic.map(|classic| super::positive(classic.session_timeout_ms));
        let own = own.or_else(|| self.group_override("consumer.session.timeout.ms"));
        after(self.now, own.unwrap_or(self.config.consumer.session_ms))
    }

    /// Handles Heartbeat from a classic member.
    pub(in crate::group) fn classic_heartbeat(
        &mut self,
        who: &Identity,
        image: &Arc<Image>,
    ) -> Result<(), ErrorCode> {
        self.identify(who)?;
        self.renew_session(&who.member);
        self.live.image = Some(image.clone());
        self.update_group_epoch(false, image);
        self.assign(image);
        if !self.needs_rejoin(&who.member) {
            return Ok(());
        }
        self.start_rebalance_deadline(&who.member);
        Err(ErrorCode::RebalanceInProgress)
    }

    /// Handles SyncGroup from a classic member, and returns its current assignment.
    pub(in crate::group) fn sync(&mut self, sync: &Sync, image: &Image) -> Result<Synced, ErrorCode> {
        let who = Identity {
            member: sync.member.clone(),
            instance: sync.instance.clone(),
            generation: sync.generation,
        };
        self.identify(&who)?;
        let id = &sync.member;
        let classic = self.stored.members[id].classic.as_ref().expect("it was identified");
        let (name, metadata) = classic.protocols.first().cloned().unwrap_or_default();
        let is_other_type = sync.protocol_type.as_deref().is_some_and(|said| said != CONSUMER);
        if is_other_type || sync.protocol.as_ref().is_some_and(|said| *said != name) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        self.renew_session(id);
        let current = self.stored.current(id);
        if current.epoch < self.stored.target_epoch && current.state == MemberState::Stable {
            self.start_rebalance_deadline(id);
            return Err(ErrorCode::RebalanceInProgress);
        }
        if current.revoking.is_empty() {
            self.live.revocations.remove(id);
        }
        let version = read_subscription(&metadata).map_or(0, |said| said.version);
        let current = self.stored.current(id);
        Ok(Synced {
            code: ErrorCode::None,
            protocol_type: Some(CONSUMER.to_owned()),
            protocol: Some(name),
            assignment: write_assignment(version, &names_of(current.assigned.keys(), image)),
        })
    }
}

impl Refused {
    /// Returns `GROUP_ID_NOT_FOUND`, for a request whose group does not exist or has another type.
    pub(in crate::group) fn not_found<T>(why: String) -> Result<T, Refused> {
        Refused::new(ErrorCode::GroupIdNotFound, why)
    }
}
