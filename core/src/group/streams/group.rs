//! The steps of one streams group: heartbeats, departures and timeouts.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    StreamsConfig,
    assignor::{Candidate, assign},
    live::{Derived, Live, after},
    messages::{Beaten, Heartbeat, Partitions, Served, Status},
    reconcile,
    stored::{Change, Epoch, Member, Stored, Task, Tasks, member_tombstones},
    topology::{Layout, Topology},
};
use crate::{
    collect::CollectTree,
    controller::Image,
    errors::ErrorCode,
    group::{messages::Refused, records::Record},
    limits::GROUP_MAX_BYTES,
    shard::Now,
};

/// A streams group, borrowed for one step.
pub(super) struct Group<'a> {
    pub(super) name: &'a str,
    pub(super) stored: &'a mut Stored,
    pub(super) live: &'a mut Live,
    /// The settings. They include the group-level overrides if the step is a heartbeat.
    pub(super) config: StreamsConfig,
    pub(super) now: Now,
    pub(super) records: &'a mut Vec<Record>,
}

impl Group<'_> {
    fn change(&mut self, change: Change) {
        self.stored.replay(&change);
        self.records.push(Record::Streams(self.name.to_owned(), change));
    }

    /// Handles a heartbeat. A rejected heartbeat changes nothing.
    pub(super) fn heartbeat(&mut self, beat: &Heartbeat) -> Result<Beaten, Refused> {
        let id = &beat.member;
        if beat.epoch != 0 && !self.stored.members.contains_key(id) {
            let why = format!("Member {id} is not a member of group {}.", self.name);
            return Refused::new(ErrorCode::UnknownMemberId, why);
        }
        if beat.epoch < 0 {
            self.live.shut_down_by = self.live.shut_down_by.take().or(beat.shuts_down.then(|| id.clone()));
            self.remove(id);
            return Ok(Beaten { epoch: beat.epoch, ..Beaten::default() });
        }
        let member = self.admit(beat)?;
        let topology = self.topology_for(beat)?;
        let is_new_topology =
            self.stored.topology.as_ref().is_none_or(|known| !Arc::ptr_eq(known, &topology));
        let is_current = |derived: &Derived| derived.topics_version == beat.image.topics_version();
        let fresh = match &self.live.derived {
            Some(derived) if is_current(derived) && !is_new_topology => None,
            _ => Some(derive(&topology, &beat.image)?),
        };
        let derived = fresh.as_ref().or(self.live.derived.as_ref()).expect("one of them is current");
        beat.owned.iter().try_for_each(|owned| check_tasks(owned, &derived.layout))?;
        let epoch = Epoch {
            number: self.stored.group_epoch(),
            hash: derived.hash,
            validated: if derived.layout.problem.is_none() { topology.epoch } else { -1 },
            standbys: self.config.standbys,
        };

        self.live.derived = fresh.or(self.live.derived.take());
        if self.stored.members.is_empty() && 0 < self.config.initial_delay_ms {
            let until = *self.live.delayed_until.get_or_insert(after(self.now, self.config.initial_delay_ms));
            self.live.wake_by(until);
        }
        let is_changed = self.stored.members.get(id) != Some(&member);
        if is_changed {
            self.change(Change::Member(id.clone(), Some(member)));
        }
        if is_new_topology {
            self.change(Change::Topology(Some(topology.clone())));
        }
        if is_changed || is_new_topology || self.stored.epoch != Some(epoch) {
            self.change(Change::Epoch(Some(Epoch { number: epoch.number + 1, ..epoch })));
        }
        // The response that had the member's tasks may have been lost.
        let is_behind = beat.owned.as_ref().is_some_and(|owned| *owned != self.stored.current(id).assigned);
        let delay = self.assign();
        let has_other_tasks = self.reconcile(beat);
        self.renew_session(id);
        if beat.shuts_down {
            self.live.shut_down_by.get_or_insert_with(|| id.clone());
        }
        let assignment_changed = beat.epoch == 0 || has_other_tasks;
        if assignment_changed && self.stored.members[id].endpoint.is_some() {
            self.live.endpoints_change();
        }
        Ok(self.respond(beat, &topology, delay, assignment_changed || is_behind))
    }

    /// Checks a member's epoch and the group's limits. Returns its properties after this heartbeat.
    fn admit(&self, beat: &Heartbeat) -> Result<Member, Refused> {
        let (known, current) = (self.stored.members.get(&beat.member), self.stored.current(&beat.member));
        let has_missed_the_response = beat.epoch == current.previous_epoch
            && beat.owned.as_ref().is_some_and(|owned| {
                owned.active.is_subset(&current.assigned.active)
                    && owned.standby.is_subset(&current.assigned.standby)
            });
        if beat.epoch != 0 && beat.epoch != current.epoch && !has_missed_the_response {
            let (sent, known) = (beat.epoch, current.epoch);
            let how = if sent < known { "smaller" } else { "greater" };
            let why = format!(
                "The member epoch {sent} is {how} than the current epoch {known}; the member must rejoin."
            );
            return Refused::new(ErrorCode::FencedMemberEpoch, why);
        }
        let size_max = self.config.size_max;
        if known.is_none() && size_max <= self.stored.members.len() {
            let why =
                format!("The group has reached its limit of {size_max} members (group.streams.max.size).");
            return Refused::new(ErrorCode::GroupMaxSizeReached, why);
        }
        let before = known.cloned().unwrap_or_default();
        let member = Member {
            rack: beat.rack.clone().or(before.rack),
            client_id: beat.client_id.clone(),
            client_host: beat.client_host.clone(),
            rebalance_timeout_ms: beat.rebalance_timeout_ms.unwrap_or(before.rebalance_timeout_ms),
            topology_epoch: beat.topology.as_ref().map_or(before.topology_epoch, |topology| topology.epoch),
            process: beat.process.clone().unwrap_or(before.process),
            endpoint: beat.endpoint.clone().or(before.endpoint.filter(|_| beat.epoch != 0)),
            tags: beat.tags.clone().unwrap_or(before.tags),
        };
        if known != Some(&member) {
            let others = self.stored.members.iter().filter(|(id, _)| **id != beat.member);
            if GROUP_MAX_BYTES
                < others.chain([(&beat.member, &member)]).map(|(id, member)| bytes(id, member)).sum()
            {
                let why = format!("The members' metadata would take more than {GROUP_MAX_BYTES} bytes.");
                return Refused::new(ErrorCode::GroupMaxSizeReached, why);
            }
        }
        Ok(member)
    }

    /// The group's topology after this heartbeat.
    fn topology_for(&self, beat: &Heartbeat) -> Result<Arc<Topology>, Refused> {
        match (&self.stored.topology, &beat.topology) {
            (Some(known), Some(sent)) if known.epoch <= sent.epoch && known != sent => {
                Refused::new(ErrorCode::InvalidRequest, "Topology updates are not supported yet.")
            }
            (Some(topology), _) | (None, Some(topology)) => Ok(topology.clone()),
            (None, None) => {
                Refused::new(ErrorCode::UnknownMemberId, "The group has no topology; the member must rejoin.")
            }
        }
    }

    /// Computes the target assignment for the group epoch, unless it is up to date. Returns the reason if it
    /// is delayed.
    fn assign(&mut self) -> Option<&'static str> {
        if self.stored.group_epoch() <= self.stored.target_epoch() {
            return None;
        }
        if self.live.delayed_until.is_some() {
            return Some("Assignment delayed due to the configured initial rebalance delay.");
        }
        // The range starts at zero, so that a clock that was set back does not delay the assignment.
        let interval = 0..self.config.assignment_interval_ms;
        if self.stored.target.is_some_and(|(_, at)| interval.contains(&(self.now.wall.0 - at.0))) {
            return Some("Assignment delayed due to the configured assignment interval.");
        }
        let (layout, topology) = (&self.live.derived.as_ref()?.layout, self.stored.topology.as_ref()?);
        let counts = layout.tasks.iter().filter(|_| layout.problem.is_none());
        let tasks = counts.flat_map(|(id, count)| {
            let has_state = !topology.subtopologies[id].changelogs.is_empty();
            (0..*count).map(move |partition| ((id.clone(), partition), has_state))
        });
        let members = self.stored.members.iter();
        let members: Vec<_> = members
            .map(|(id, member)| Candidate { process: &member.process, had: self.stored.target_of(id) })
            .collect();
        let targets = assign(&members, &tasks.collect_tree(), self.stored.epoch?.standbys);
        for (id, target) in self.stored.members.keys().cloned().zip(targets).collect::<Vec<_>>() {
            if self.stored.targets.get(&id) != Some(&target) {
                self.change(Change::Target(id, Some(target)));
            }
        }
        self.change(Change::TargetEpoch(Some((self.stored.group_epoch(), self.now.wall))));
        None
    }

    /// Moves a member towards its target. Returns whether its tasks have changed.
    fn reconcile(&mut self, beat: &Heartbeat) -> bool {
        let id = &beat.member;
        let before = self.stored.current(id);
        let Some(next) = reconcile::step(self.stored, id, beat.owned.as_ref()).filter(|next| next != before)
        else {
            return false;
        };
        let has_other_tasks = next.assigned != before.assigned;
        self.live.revocations.remove(id);
        if !next.revoking.is_empty() {
            let until = after(self.now, self.stored.members[id].rebalance_timeout_ms.into());
            self.live.revocations.insert(id.clone(), until);
            self.live.wake_by(until);
        }
        self.change(Change::Current(id.clone(), Some(next)));
        has_other_tasks
    }

    fn respond(
        &self,
        beat: &Heartbeat,
        topology: &Topology,
        delay: Option<&str>,
        sends_assignment: bool,
    ) -> Beaten {
        let (member, current) = (&self.stored.members[&beat.member], self.stored.current(&beat.member));
        let layout = &self.live.derived.as_ref().expect("the heartbeat has derived it").layout;
        let mut statuses = Vec::new();
        if member.topology_epoch < topology.epoch {
            let (own, known) = (member.topology_epoch, topology.epoch);
            let why =
                format!("The member's topology epoch {own} is behind the group's topology epoch {known}.");
            statuses.push((Status::StaleTopology, why));
        }
        // The Java client stops processing on this status, so it is sent only to members without tasks.
        statuses.extend(
            delay.filter(|_| current.assigned.is_empty()).map(|why| (Status::AssignmentDelayed, why.into())),
        );
        statuses.extend(layout.problem.clone());
        statuses.extend(self.live.shut_down_by.iter().map(|id| {
            let why = format!("Streams group member {id} encountered a fatal error and requested a shutdown for the entire application.");
            (Status::ShutdownApplication, why)
        }));
        Beaten {
            epoch: current.epoch,
            interval_ms: self.config.heartbeat_ms,
            statuses,
            assignment: sends_assignment.then(|| current.assigned.clone()),
            endpoints_epoch: self.live.endpoints_epoch,
            endpoints: (beat.endpoints_epoch != self.live.endpoints_epoch)
                .then(|| self.endpoints(topology, beat)),
            missing: layout.missing.clone(),
        }
    }

    fn endpoints(&self, topology: &Topology, beat: &Heartbeat) -> Vec<Served> {
        let partitions = |tasks: &BTreeSet<Task>| {
            let mut all = Partitions::new();
            for (id, partition) in tasks {
                for topic in topology.subtopologies.get(id).into_iter().flat_map(|part| part.inputs()) {
                    if beat
                        .image
                        .topic(topic)
                        .is_some_and(|topic| (*partition as usize) < topic.partitions.len())
                    {
                        all.entry(topic.to_owned()).or_default().push(*partition);
                    }
                }
            }
            all
        };
        let served = |(id, member): (&String, &Member)| {
            let Tasks { active, standby } = &self.stored.current(id).assigned;
            Some(Served {
                endpoint: member.endpoint.clone()?,
                active: partitions(active),
                standby: partitions(standby),
            })
        };
        let others = self.stored.members.iter().filter(|(id, _)| **id != beat.member);
        others.chain(self.stored.members.get_key_value(&beat.member)).filter_map(served).collect()
    }

    /// Renews a member's session. Ignores unknown ids.
    pub(super) fn renew_session(&mut self, id: &str) {
        if self.stored.members.contains_key(id) {
            let until = after(self.now, self.config.session_ms);
            self.live.sessions.insert(id.to_owned(), until);
            self.live.wake_by(until);
        }
    }

    fn remove(&mut self, id: &str) {
        if self.stored.members.get(id).is_some_and(|member| member.endpoint.is_some()) {
            self.live.endpoints_change();
        }
        member_tombstones(id).into_iter().for_each(|change| self.change(change));
        if let Some(epoch) = self.stored.epoch {
            self.change(Change::Epoch(Some(Epoch { number: epoch.number + 1, ..epoch })));
        }
        self.live.sessions.remove(id);
        self.live.revocations.remove(id);
        if self.stored.members.is_empty() {
            (self.live.shut_down_by, self.live.delayed_until) = (None, None);
        }
    }

    /// Handles expired deadlines. Returns the number of evicted members.
    pub(super) fn wake(&mut self) -> usize {
        let now = self.now.mono;
        let due = self.live.sessions.iter().chain(&self.live.revocations).filter(|(_, at)| **at <= now);
        let gone: BTreeSet<String> = due.map(|(id, _)| id.clone()).collect_tree();
        gone.iter().for_each(|id| self.remove(id));
        if self.live.delayed_until.take_if(|until| *until <= now).is_some() {
            self.assign();
        }
        self.live.rearm();
        gone.len()
    }
}

fn derive(topology: &Topology, image: &Image) -> Result<Derived, Refused> {
    let layout = topology.layout(&|name| image.topic(name).map(|topic| topic.partitions.len() as i32));
    let layout = layout.map_err(|why| Refused { code: ErrorCode::StreamsInvalidTopology, why })?;
    let mut bytes = Vec::new();
    for topic in topology.topics().filter_map(|name| image.topic(name)) {
        bytes.extend(topic.id.0);
        bytes.extend((topic.partitions.len() as u32).to_be_bytes());
    }
    let hash = if bytes.is_empty() { 0 } else { twox_hash::XxHash3_64::oneshot(&bytes) as i64 };
    Ok(Derived { topics_version: image.topics_version(), hash, layout })
}

fn check_tasks(owned: &Tasks, layout: &Layout) -> Result<(), Refused> {
    for (id, partition) in owned.active.iter().chain(&owned.standby).filter(|_| layout.problem.is_none()) {
        let why = match layout.tasks.get(id) {
            Some(count) if (0..*count).contains(partition) => continue,
            Some(count) => format!(
                "Task {partition} for subtopology {id} is invalid. Number of tasks for this subtopology: {count}"
            ),
            None => format!("Subtopology {id} does not exist in the topology."),
        };
        return Refused::new(ErrorCode::InvalidRequest, why);
    }
    Ok(())
}

/// Estimates the memory that the coordinator uses for a member, in bytes.
pub(super) fn bytes(id: &str, member: &Member) -> usize {
    let Member { rack, client_id, client_host, process, endpoint, tags, .. } = member;
    let texts = [client_id, client_host, process]
        .into_iter()
        .chain(rack)
        .chain(endpoint.iter().map(|(host, _)| host));
    let texts = texts.chain(tags.keys()).chain(tags.values()).map(|text| size_of::<String>() + text.len());
    size_of::<Member>() + 5 * (size_of::<String>() + id.len()) + texts.sum::<usize>()
}
