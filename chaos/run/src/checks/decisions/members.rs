//! Compares the partitions that a group's members report with each other (BOTH OWN), and with their sessions (EVICTED).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_chaos_check::{Subject, Violation};
use ottla_core::{
    collect::CollectTree,
    errors::ErrorCode,
    types::{LeaderEpoch, PartitionId, PartitionIndex, Uuid},
};
use ottla_net::messages::generated::{
    consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse},
    join_group::{JoinGroupRequest, JoinGroupResponse},
};

use crate::workloads::erratic;

/// Clocks drift by less than this during a session.
const DRIFT: Duration = Duration::from_millis(100);

/// A coordinator's response to a member.
#[derive(Clone, Copy)]
pub(super) struct Exchange<'a> {
    pub(super) group: &'a str,
    pub(super) member: &'a str,
    pub(super) requested_at: Duration,
    pub(super) now: Duration,
    /// The leader epoch of the coordinator's partition, if the node still leads it. Coordinators of different epochs may disagree.
    pub(super) coordinator: Option<LeaderEpoch>,
}

#[derive(Default)]
struct Member {
    /// When it last sent any request.
    last_request_at: Duration,
    /// The coordinator that has accepted its last request, and the time before which it must not evict the member.
    lease: Option<(LeaderEpoch, Duration)>,
    /// The lease from the request before the pending one.
    earlier_lease: Option<(LeaderEpoch, Duration)>,
    /// In the classic protocol: the shorter of its two timeouts, and whether it has its assignment of this generation.
    timeout: Duration,
    is_synced: bool,
    /// In the consumer protocol: its last assignment, and whether it has yet to report a revocation.
    assigned: BTreeSet<PartitionId>,
    is_revoking: bool,
    /// A heartbeat sent before this time is outdated: a later one has had its response, or the member has
    /// left or joined since.
    outdated_before: Duration,
    /// The partitions that it reports as owned, each with the time of the first report.
    owned: BTreeMap<PartitionId, Duration>,
}

/// A time in which a member has reported a partition as its own, and a coordinator has accepted that.
struct Ownership {
    member: String,
    since: Duration,
    until: Duration,
    coordinator: LeaderEpoch,
}

/// A generation of a classic group, as a coordinator has announced it.
struct Generation {
    number: i32,
    since: Duration,
    coordinator: LeaderEpoch,
}

pub(crate) struct Members {
    /// The shortest session of the consumer protocol.
    session: Duration,
    /// By group and member id.
    members: BTreeMap<(String, String), Member>,
    /// The last ownership of each partition in each group.
    owners: BTreeMap<(String, PartitionId), Ownership>,
    /// The last generation of each classic group.
    generations: BTreeMap<String, Generation>,
    /// The groups that have used the consumer protocol. In those, each classic member has a generation of its own.
    converted: BTreeSet<String>,
}

fn partitions<'a>(topics: impl Iterator<Item = (Uuid, &'a Vec<i32>)>) -> BTreeSet<PartitionId> {
    let of_topic = |(topic, indexes): (Uuid, &'a Vec<i32>)| {
        indexes.iter().map(move |index| PartitionId { topic, index: PartitionIndex(*index) })
    };
    topics.flat_map(of_topic).collect_tree()
}

/// The assignment in a response, if it has one.
pub(super) fn assignment(response: &ConsumerGroupHeartbeatResponse) -> Option<BTreeSet<PartitionId>> {
    let topics = &response.assignment.as_ref()?.topic_partitions;
    Some(partitions(topics.iter().map(|topic| (topic.topic_id, &topic.partitions))))
}

fn reported(request: &ConsumerGroupHeartbeatRequest) -> Option<BTreeSet<PartitionId>> {
    Some(partitions(
        request.topic_partitions.as_ref()?.iter().map(|topic| (topic.topic_id, &topic.partitions)),
    ))
}

impl Member {
    /// Records a successful heartbeat of the consumer protocol, and returns false if it is outdated. Heartbeats on different
    /// connections overtake each other, so an outdated one can begin a revocation, but cannot end one.
    fn follow_assignment(
        &mut self,
        exchange: Exchange<'_>,
        request: &ConsumerGroupHeartbeatRequest,
        response: &ConsumerGroupHeartbeatResponse,
    ) -> bool {
        let is_latest = self.outdated_before <= exchange.requested_at;
        self.outdated_before = self.outdated_before.max(exchange.requested_at);
        if let Some(assigned) = assignment(response) {
            self.is_revoking |= !self.assigned.is_subset(&assigned);
            self.assigned = if is_latest { assigned } else { &self.assigned & &assigned };
        }
        if let Some(reported) = reported(request).filter(|_| is_latest) {
            self.is_revoking = !reported.is_subset(&self.assigned);
        }
        if request.member_epoch < 0 || self.is_revoking && !is_latest {
            (self.lease, self.earlier_lease) = (None, None);
        }
        is_latest
    }

    /// Checks the error code of a heartbeat.
    fn check_not_evicted(&self, exchange: Exchange<'_>, code: i16) -> Result<(), Violation> {
        match self.earlier_lease {
            Some((coordinator, until))
                if code == ErrorCode::UnknownMemberId.code()
                    && exchange.coordinator == Some(coordinator)
                    && exchange.group != erratic::GROUP
                    && exchange.now + DRIFT < until =>
            {
                Err(Violation::new(format!(
                    "EVICTED: the coordinator has removed {} from group {}, although its session lasts until {until:.3?}",
                    exchange.member, exchange.group
                )).about(Subject::Group(exchange.group.to_string())))
            }
            _ => Ok(()),
        }
    }
}

impl Members {
    pub(super) fn new(session: Duration) -> Members {
        Members {
            session,
            members: BTreeMap::new(),
            owners: BTreeMap::new(),
            generations: BTreeMap::new(),
            converted: BTreeSet::new(),
        }
    }

    fn member(&mut self, group: &str, member: &str) -> &mut Member {
        self.members.entry((group.to_owned(), member.to_owned())).or_default()
    }

    /// When a member last sent a request to a coordinator.
    pub(crate) fn last_request_at(&self, group: &str, member: &str) -> Duration {
        self.members
            .get(&(group.to_owned(), member.to_owned()))
            .map_or(Duration::ZERO, |member| member.last_request_at)
    }

    /// Records a request that extends a session, but on which no lease is based.
    pub(super) fn on_request(&mut self, now: Duration, group: &str, member: &str) {
        self.member(group, member).last_request_at = now;
    }

    /// Records a heartbeat of either protocol.
    pub(super) fn on_heartbeat(&mut self, now: Duration, group: &str, member: &str) {
        let member = self.member(group, member);
        (member.last_request_at, member.earlier_lease) = (now, member.lease.take());
    }

    /// Ends the leases of a group, because a request may have removed any of its members.
    pub(super) fn leaves(&mut self, group: &str) {
        for (_, member) in self.members.iter_mut().filter(|((of, _), _)| of == group) {
            (member.lease, member.earlier_lease, member.is_synced) = (None, None, false);
        }
    }

    pub(super) fn joins(&mut self, now: Duration, request: &JoinGroupRequest) {
        *self.member(&request.group_id, &request.member_id) =
            Member { last_request_at: now, ..Member::default() };
    }

    pub(super) fn joined(
        &mut self,
        now: Duration,
        coordinator: Option<LeaderEpoch>,
        request: &JoinGroupRequest,
        response: &JoinGroupResponse,
    ) {
        if let Some(coordinator) = coordinator.filter(|_| response.error_code == 0) {
            let generation = Generation { number: response.generation_id, since: now, coordinator };
            self.generations.insert(request.group_id.to_string(), generation);
        }
        let timeout_ms = request.session_timeout_ms.min(request.rebalance_timeout_ms).max(0);
        self.member(&request.group_id, &response.member_id).timeout =
            Duration::from_millis(timeout_ms as u64);
    }

    /// A member whose request succeeds keeps its partitions, so its generation must be the present one.
    fn check_generation(&self, exchange: Exchange<'_>, generation: i32, code: i16) -> Result<(), Violation> {
        let Exchange { group, member, requested_at, coordinator, .. } = exchange;
        match self.generations.get(group).filter(|_| code == 0 && !self.converted.contains(group)) {
            Some(last)
                if generation < last.number
                    && last.since < requested_at
                    && Some(last.coordinator) == coordinator =>
            {
                Err(Violation::new(format!(
                    "BOTH OWN: the coordinator accepts {member} of group {group} in generation {generation}, although it has begun generation {}",
                    last.number
                )).about(Subject::Group(group.to_string())))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn synced(
        &mut self,
        exchange: Exchange<'_>,
        generation: i32,
        code: i16,
    ) -> Result<(), Violation> {
        self.member(exchange.group, exchange.member).is_synced = code == 0;
        self.check_generation(exchange, generation, code)
    }

    /// Checks the response to a heartbeat of the classic protocol. No rebalance had begun if it has no error.
    pub(super) fn on_heartbeat_response(
        &mut self,
        exchange: Exchange<'_>,
        generation: i32,
        code: i16,
    ) -> Result<(), Violation> {
        let member = self.member(exchange.group, exchange.member);
        member.is_synced &= code == 0;
        let until = exchange.requested_at + member.timeout;
        member.lease = exchange.coordinator.filter(|_| member.is_synced).map(|epoch| (epoch, until));
        member.check_not_evicted(exchange, code)?;
        self.check_generation(exchange, generation, code)
    }

    /// Records a heartbeat of the consumer protocol.
    pub(super) fn on_consumer_heartbeat(&mut self, now: Duration, request: &ConsumerGroupHeartbeatRequest) {
        self.on_heartbeat(now, &request.group_id, &request.member_id);
        self.converted.insert(request.group_id.to_string());
        let member = self.member(&request.group_id, &request.member_id);
        if request.member_epoch <= 0 {
            *member =
                Member { last_request_at: now, outdated_before: now, is_revoking: true, ..Member::default() };
        } else if let Some(reported) = reported(request) {
            member.owned.retain(|partition, _| reported.contains(partition));
            // A coordinator may take a partition back at once if the member has not reported it yet.
            for partition in reported.intersection(&member.assigned) {
                member.owned.entry(*partition).or_insert(now);
            }
        }
    }

    /// Checks the response to such a heartbeat.
    pub(super) fn on_consumer_response(
        &mut self,
        exchange: Exchange<'_>,
        request: &ConsumerGroupHeartbeatRequest,
        response: &ConsumerGroupHeartbeatResponse,
    ) -> Result<(), Violation> {
        let until = exchange.requested_at + self.session;
        let member = self.member(exchange.group, exchange.member);
        if response.error_code != 0 {
            // The coordinator may have begun a revocation all the same.
            member.is_revoking = true;
            return member.check_not_evicted(exchange, response.error_code);
        }
        let is_latest = member.follow_assignment(exchange, request, response);
        let Some(coordinator) = exchange.coordinator.filter(|_| 0 < request.member_epoch) else {
            return Ok(());
        };
        if is_latest {
            member.lease = (!member.is_revoking).then_some((coordinator, until));
        }
        for (partition, since) in
            member.owned.clone().into_iter().filter(|(_, since)| *since <= exchange.requested_at)
        {
            let own = Ownership {
                member: exchange.member.to_owned(),
                since,
                until: exchange.requested_at,
                coordinator,
            };
            if let Some(other) = self.owners.insert((exchange.group.to_owned(), partition), own)
                && exchange.group != erratic::GROUP
                && other.member != exchange.member
                && other.coordinator == coordinator
                && other.since.max(since) < other.until.min(exchange.requested_at)
            {
                return Err(Violation::new(format!(
                    "BOTH OWN: at {:.3?}, both {} and {} of group {} own partition {}, and the coordinator accepts the heartbeats of both",
                    other.since.max(since),
                    other.member,
                    exchange.member,
                    exchange.group,
                    partition.index
                )).about(Subject::Group(exchange.group.to_string())));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COORDINATOR: Option<LeaderEpoch> = Some(LeaderEpoch(1));

    fn at(seconds: u64) -> Exchange<'static> {
        let now = Duration::from_secs(seconds);
        Exchange { group: "g", member: "m", requested_at: now, now, coordinator: COORDINATOR }
    }

    fn join(members: &mut Members, seconds: u64, member: &'static str, generation_id: i32) {
        let request = JoinGroupRequest {
            group_id: "g".into(),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 10_000,
            ..JoinGroupRequest::default()
        };
        let response =
            JoinGroupResponse { generation_id, member_id: member.into(), ..JoinGroupResponse::default() };
        members.joined(at(seconds).now, COORDINATOR, &request, &response);
    }

    /// Returns the id of the violation that a heartbeat in generation 1 shows, after one that was accepted at second 2.
    fn violation_id(exchange: Exchange<'_>, code: ErrorCode, has_rebalanced: bool) -> Option<String> {
        let mut members = Members::new(Duration::ZERO);
        join(&mut members, 0, "m", 1);
        members.synced(at(1), 1, 0).unwrap();
        members.on_heartbeat_response(at(2), 1, 0).unwrap();
        if has_rebalanced {
            join(&mut members, 3, "other", 2);
        }
        members.on_heartbeat(exchange.requested_at, "g", "m");
        let violation = members.on_heartbeat_response(exchange, 1, code.code()).err()?;
        Some(violation.split_once(':')?.0.to_owned())
    }

    #[test]
    fn a_member_is_not_evicted_during_its_session() {
        let successor = Exchange { coordinator: Some(LeaderEpoch(2)), ..at(5) };
        assert_eq!(violation_id(at(5), ErrorCode::UnknownMemberId, false).as_deref(), Some("EVICTED"));
        assert_eq!(violation_id(at(12), ErrorCode::UnknownMemberId, false), None);
        assert_eq!(violation_id(successor, ErrorCode::UnknownMemberId, false), None);
    }

    #[test]
    fn a_late_response_gives_no_lease_to_a_member_that_has_left() {
        let request = |member_epoch| ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "m".into(),
            member_epoch,
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let response = |code: ErrorCode| ConsumerGroupHeartbeatResponse {
            error_code: code.code(),
            ..Default::default()
        };
        for has_left in [false, true] {
            let mut members = Members::new(Duration::from_secs(10));
            members.on_consumer_heartbeat(at(1).now, &request(1));
            if has_left {
                members.on_consumer_heartbeat(at(2).now, &request(-1));
            }
            let late = Exchange { now: at(3).now, ..at(1) };
            members.on_consumer_response(late, &request(1), &response(ErrorCode::None)).unwrap();
            members.on_consumer_heartbeat(at(4).now, &request(1));
            let verdict =
                members.on_consumer_response(at(4), &request(1), &response(ErrorCode::UnknownMemberId));
            assert_eq!(verdict.is_ok(), has_left);
        }
    }

    #[test]
    fn only_the_present_generation_is_accepted() {
        let overtaken = Exchange { requested_at: Duration::from_secs(2), ..at(5) };
        assert_eq!(violation_id(at(5), ErrorCode::None, true).as_deref(), Some("BOTH OWN"));
        assert_eq!(violation_id(at(5), ErrorCode::IllegalGeneration, true), None);
        assert_eq!(violation_id(overtaken, ErrorCode::None, true), None);
    }
}
