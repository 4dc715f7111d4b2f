//! Online migration between the group protocols (KIP-848). A classic group is upgraded when the first
//! consumer protocol member joins. It is downgraded when the last such member leaves and classic members
//! remain.

use super::{
    GroupConfig, GroupCoordinator, Live, Out,
    classic::ClassicGroup,
    consumer::{
        self,
        classics::{CONSUMER, names_of, partition_ids},
    },
    member::Member,
    messages::{Beaten, Heartbeat, Refused},
    records::{StoredGroup, StoredMember},
    stored::{self, Change, Classic, Current, Places, Subscription},
    subscription::{has_user_data, read_assignment, read_subscription, write_assignment},
};
use crate::{collect::CollectTree, controller::Image, shard::Now, types::Timestamp};

/// The assignor of Kafka Streams. Its members depend on it before they have their first assignment.
const STREAMS_ASSIGNOR: &str = "stream";

/// A summary of a consumer group before a step that may change its membership.
#[derive(Clone, Copy)]
pub(super) struct MembershipSnapshot {
    epoch: i32,
    members: usize,
    has_consumers: bool,
    /// The group was loaded and had no metadata yet, so a downgrade may have been deferred.
    lacks_metadata: bool,
}

/// A classic member, converted for a consumer group.
struct ConvertedMember {
    id: String,
    subscription: Subscription,
    has: Places,
}

/// Converts a member of the classic protocol; `None` if its subscription or assignment cannot be read, or if it
/// depends on its own assignor (KAFKA-18134).
fn moved(id: &str, member: &Member, image: &Image) -> Option<ConvertedMember> {
    let (assignor, metadata) = member.protocols.first()?;
    if assignor == STREAMS_ASSIGNOR || has_user_data(&member.assignment) {
        return None;
    }
    let said = read_subscription(metadata)?;
    let has = partition_ids(&read_assignment(&member.assignment)?, image);
    let subscription = Subscription {
        instance: member.instance.clone(),
        rack: said.rack,
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        topics: said.topics,
        regex: String::new(),
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        assignor: None,
        classic: Some(Classic {
            session_timeout_ms: member.session_timeout_ms,
            protocols: member.protocols.clone(),
        }),
    };
    Some(ConvertedMember { id: id.to_owned(), subscription, has })
}

/// Returns the converted members of a classic group, or `None` if the group cannot be upgraded.
fn upgradable(group: &ClassicGroup, config: &GroupConfig, image: &Image) -> Option<Vec<ConvertedMember>> {
    let is_allowed = config.consumer.migration.upgrades
        && group.protocol_type() == Some(CONSUMER)
        && group.members().count() <= config.consumer.size_max;
    let members = group.members().map(|(id, member)| moved(id, member, image));
    is_allowed.then(|| members.collect()).flatten()
}

impl GroupCoordinator {
    /// Upgrades a non-empty classic group when a consumer protocol member joins. If the heartbeat is
    /// rejected, the group is left unchanged.
    pub(super) fn upgrade(
        &mut self,
        now: Now,
        name: &str,
        beat: &Heartbeat,
        out: &mut Out<'_>,
    ) -> Result<Beaten, Refused> {
        let Some(Live::Classic(group)) = self.groups.get(name) else {
            return Refused::not_found(format!("Group {name} not found."));
        };
        let Some(members) = upgradable(group, &self.config, &beat.image) else {
            return Refused::not_found(format!(
                "Group {name} is a classic group that cannot be upgraded. Its members may depend on their own assignor, or group.consumer.migration.policy may forbid it."
            ));
        };
        let epoch = group.generation().max(1);
        let members = members.into_iter().map(|m| (m.id, m.subscription, m.has));
        self.begin_consumers(now, name, beat, |group| group.import_members(epoch, members), out)
    }

    /// Captures the state of a consumer group before a step that may change its membership.
    pub(super) fn before(&self, name: &str) -> Option<MembershipSnapshot> {
        let stored = self.consumers(name)?;
        let (epoch, members) = (stored.epoch, stored.members.len());
        let has_consumers = stored.members.values().any(|m| m.classic.is_none());
        Some(MembershipSnapshot { epoch, members, has_consumers, lacks_metadata: self.lacks_metadata(name) })
    }

    /// Whether a consumer group has not received cluster metadata with any request since it was loaded.
    pub(super) fn lacks_metadata(&self, name: &str) -> bool {
        matches!(self.groups.get(name), Some(Live::Consumers(live)) if live.image.is_none())
    }

    /// Downgrades a consumer group once its last consumer protocol member has left. The generation is the
    /// last epoch that included that member. If the group is too large for a classic group, the downgrade is
    /// retried when another member leaves.
    pub(super) fn downgrade(
        &mut self,
        now: Now,
        name: &str,
        before: Option<MembershipSnapshot>,
        out: &mut Out<'_>,
    ) {
        let Some(before) = before else { return };
        let (Some(stored), Some(Live::Consumers(live))) = (self.consumers(name), self.groups.get(name))
        else {
            return;
        };
        let is_allowed = self.config.consumer.migration.downgrades
            && stored.is_all_classic()
            && (before.has_consumers || stored.members.len() < before.members || before.lacks_metadata)
            && stored.members.len() <= self.config.size_max;
        // Classic assignments identify topics by name. Without the metadata they would be empty, although the
        // members are still consuming.
        let Some(image) = live.image.as_ref().filter(|_| is_allowed) else { return };
        // A static member may have replaced the last consumer without changing any assignment. Then no
        // rebalance is needed.
        let has_target = |id: &String| {
            stored.current(id).epoch == before.epoch
                && stored.current(id).state == stored::MemberState::Stable
        };
        let is_settled = stored.epoch == before.epoch
            && stored.target_epoch == before.epoch
            && stored.members.keys().all(has_target);
        let leader = stored.members.keys().next().filter(|_| is_settled).cloned();
        let made =
            StoredGroup { leader, generation: before.epoch, since: now.wall, ..as_classic(stored, image) };
        let mut group = Box::new(ClassicGroup::restore(name, &made, now));
        for (id, member) in &stored.members {
            let protocols = member.classic.iter().flat_map(|classic| classic.protocols.clone());
            group.set_protocols(id, protocols.collect());
        }
        out.decision.records.extend(self.tombstones(name));
        self.stored.remove(name);
        group.finish_downgrade(&self.config, now, out);
        self.begin(name, Live::Classic(group));
    }
}

/// Converts a consumer group with only classic members to the stored form of a classic group.
fn as_classic(stored: &stored::Stored, image: &Image) -> StoredGroup {
    let spoken = stored.common_protocols().unwrap_or_default();
    let first = stored.members.values().find_map(|member| member.classic.as_ref());
    let names = first.into_iter().flat_map(|classic| classic.protocols.iter().map(|(name, _)| name));
    let protocol = names.into_iter().find(|name| spoken.contains(name.as_str())).cloned();
    let member = |(id, member): (&String, &Subscription)| {
        let classic = member.classic.clone().unwrap_or_default();
        let of_protocol = classic.protocols.iter().find(|(name, _)| Some(name) == protocol.as_ref());
        let subscription = of_protocol.map(|(_, metadata)| metadata.clone()).unwrap_or_default();
        let version = read_subscription(&subscription).map_or(0, |said| said.version);
        let has: Current = stored.current(id).clone();
        StoredMember {
            id: id.clone(),
            instance: member.instance.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            session_timeout_ms: classic.session_timeout_ms,
            subscription,
            assignment: write_assignment(version, &names_of(has.assigned.keys(), image)),
        }
    };
    StoredGroup {
        protocol_type: CONSUMER.to_owned(),
        generation: stored.epoch,
        protocol: protocol.clone(),
        // The assignments may be incomplete until the members rejoin. A group without a leader rebalances
        // when it is restored.
        leader: None,
        since: Timestamp(0),
        members: stored.members.iter().map(member).collect(),
    }
}

impl consumer::Group<'_> {
    /// Imports the members of a classic group, with their assignments.
    fn import_members(&mut self, epoch: i32, members: impl Iterator<Item = (String, Subscription, Places)>) {
        let mut taken = Places::new();
        self.change(Change::Epoch(Some((epoch, 0))));
        for (id, subscription, mut has) in members {
            // If two members claim a partition, the first keeps it.
            has.retain(|place| taken.insert(*place));
            self.change(Change::Member(id.clone(), Some(subscription)));
            self.change(Change::Target(id.clone(), Some(has.clone())));
            let assigned = has.into_iter().map(|place| (place, epoch)).collect_tree();
            let current = Current { epoch, previous_epoch: epoch, assigned, ..Current::default() };
            self.change(Change::Current(id.clone(), Some(current)));
            self.renew_session(&id);
        }
        // These targets come from the classic group. The timestamp 0 lets the coordinator replace them
        // immediately.
        self.change(Change::TargetEpoch(Some((epoch, Timestamp(0)))));
    }
}
