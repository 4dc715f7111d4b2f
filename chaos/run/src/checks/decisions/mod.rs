//! Checks the decisions of brokers at the moment when they send or write them. This file passes each message to its checks.

mod acknowledgements;
mod commits;
mod evidence;
mod fetches;
mod findings;
mod in_sync;
mod members;
mod producers;
mod promises;
pub(crate) mod refusals;
pub(crate) mod statements;
mod storage;
mod voters;
mod votes;
mod watermarks;
pub(crate) mod wire;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_broker::inspect::ReplicaState;
use ottla_chaos_check::Violation;
use ottla_chaos_check::queue::Place;
use ottla_core::share::partition::HAND_BACK;
use ottla_core::{
    controller::Image,
    group::partition_of,
    log::checkpoint::HIGH_WATERMARK_FILE,
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex, Uuid},
};
use ottla_net::messages::{
    Request, Response,
    generated::{
        fetch::{FetchRequest, FetchResponse},
        share_acknowledge::ShareAcknowledgeRequest,
        share_fetch::ShareFetchResponse,
    },
};
use ottla_sim::{
    World,
    observer::{Segment, Step},
};

use self::{
    commits::Commits,
    evidence::Evidence,
    fetches::Fetches,
    in_sync::InSync,
    members::{Exchange, Members},
    promises::Promises,
    statements::{OfProducer, Statement, Subject},
    voters::Voters,
    votes::Votes,
    watermarks::Watermarks,
    wire::{Call, Sent, Wire},
};
use super::{
    probes::{Probe, Probes},
    scope::Scope,
    writes::Writes,
};
use crate::{
    cluster::view::ClusterView,
    common::{
        hosts::broker,
        settings::{METADATA_LOG, config},
    },
    excuses::{DiskFault, Excuses},
    plan::{Api, Flush, Oracle, Plan, Topic},
    workloads::operator::UNSYNCED_TOPIC,
};

pub(crate) use self::{evidence::Brokers, findings::Findings, producers::Producers};

/// The id of the metadata log's topic.
const METADATA_TOPIC: Uuid = Uuid(1u128.to_be_bytes());

/// The checks of a run's decisions, and their sources.
pub(crate) struct Decisions {
    is_on: bool,
    wire: Wire,
    pub(crate) brokers: Brokers,
    /// The newest committed metadata, with its end offset.
    newest: (Offset, Arc<Image>),
    pub(crate) checks: Checks,
}

/// The state of the checks.
pub(crate) struct Checks {
    must_sync: bool,

    voters: Voters,
    votes: Votes,
    commits: Commits,
    fetches: Fetches,
    watermarks: Watermarks,
    in_sync: InSync,
    promises: Promises,
    pub(crate) producers: Producers,
    pub(crate) members: Members,
    /// The statements that have not been passed to the model yet.
    pub(crate) statements: Vec<Statement>,
    /// The highest delivery count with which a leader has sent each record of the queue.
    sent_counts: BTreeMap<Place, i16>,
    /// The entries of `sent_counts` that a worker has acknowledged. Only such a delivery may exhaust a
    /// record's delivery limit.
    pub(crate) deliveries: BTreeMap<Place, i16>,
}

impl Decisions {
    pub(crate) fn new(plan: &Plan) -> Decisions {
        let session_ms = config(plan, 1).number("group.consumer.min.session.timeout.ms");
        let checks = Checks {
            must_sync: plan.flush == Flush::Each,

            voters: Voters::default(),
            votes: Votes::default(),
            commits: Commits::default(),
            fetches: Fetches::default(),
            watermarks: Watermarks::new(plan),
            in_sync: InSync::default(),
            promises: Promises::default(),
            producers: Producers::default(),
            members: Members::new(Duration::from_millis(session_ms as u64)),
            statements: Vec::new(),
            sent_counts: BTreeMap::new(),
            deliveries: BTreeMap::new(),
        };
        let (is_on, newest) = (plan.oracle == Oracle::Promise, Default::default());
        Decisions { is_on, wire: Wire::default(), brokers: Brokers::default(), newest, checks }
    }
}

/// The checks of decisions, with their evidence and the destination of their findings.
pub(crate) struct DecisionChecks<'a> {
    pub(crate) decisions: &'a mut Decisions,
    pub(crate) writes: &'a Writes,
    pub(crate) excuses: &'a Excuses,
    pub(crate) scope: &'a Scope,
    pub(crate) findings: &'a mut Findings,
    pub(crate) probes: &'a mut Probes,
}

impl DecisionChecks<'_> {
    /// Runs checks with the evidence of this moment, unless the plan turns them off.
    fn decide(
        &mut self,
        world: &World,
        check: impl FnOnce(&Evidence<'_>, &mut Wire, &mut Checks, &mut Findings, &mut Probes),
    ) {
        let DecisionChecks { decisions, writes, excuses, scope, findings, probes } = self;
        let Decisions { is_on, wire, brokers, newest: (_, image), checks } = decisions;
        if *is_on && !scope.is_off {
            let evidence = Evidence { world, now: world.elapsed(), writes, excuses, scope, brokers, image };
            check(&evidence, wire, checks, findings, probes);
        }
    }

    /// Checks the messages that a segment completes, if their connection leads to a broker.
    pub(crate) fn check_segment(&mut self, world: &World, from: &str, segment: Segment<'_>) {
        let (client, server) = if segment.is_response { (segment.to, from) } else { (from, segment.to) };
        let Some(server) = broker(server) else { return };
        self.decide(world, |evidence, wire, checks, findings, probes| {
            wire.take(segment, evidence.now, |sent| match sent {
                Sent::Request(request) => {
                    findings.note(world, checks.request(evidence, broker(client), server, request));
                }
                Sent::Response(call, response) => {
                    refusals::error_codes(response, |code| {
                        if code != 0 {
                            probes.reach(Probe::Refused(Api(call.request.key()), code), evidence.now);
                        }
                    });
                    findings.note(world, checks.response(evidence, server, call, response));
                }
            });
        });
    }

    /// Checks a step of a broker's disk, before the model of its writes records it.
    pub(crate) fn check_step(&mut self, world: &World, node: usize, step: Step<'_>) {
        self.decide(world, |evidence, _, checks, findings, _| match step {
            Step::Write { path, bytes, .. } if path.starts_with(METADATA_LOG) && path.ends_with(".log") => {
                checks.voters.written(bytes);
            }
            Step::Write { path, bytes, .. } if path.strip_suffix(".tmp") == Some(HIGH_WATERMARK_FILE) => {
                findings.note(world, storage::check_high_watermarks(evidence, node, bytes));
            }
            Step::Truncate { path, len } if path.ends_with(".log") => {
                findings.note(world, storage::check_truncation(evidence, node, path, len));
            }
            _ => {}
        });
    }

    /// Checks the nodes and leaders periodically. A leader on the controller's node sends no message for a proposal.
    pub(crate) fn check_leaders(&mut self, world: &World, look: &ClusterView<'_>) {
        let newest = &mut self.decisions.newest;
        if let Some(view) =
            look.views.iter().max_by_key(|view| view.replayed).filter(|view| newest.0 < view.replayed)
        {
            *newest = (view.replayed, view.image.clone());
        }
        self.decide(world, |evidence, _, checks, findings, probes| {
            for (up, view) in look.up.iter().zip(&look.views) {
                findings.note(world, checks.promises.check_node(evidence, up, view));
            }
            for ((node, ..), state) in look.replicas.iter().filter(|(_, state)| state.leads) {
                findings.note(world, checks.promises.check_leader(*node, state));
                let Some(committed) = evidence.image.partition(state.topic_id, state.index) else { continue };
                if state.epoch < committed.leader_epoch && state.high_watermark < state.log_end {
                    probes.reach(Probe::Race("a replaced leader has uncommitted records"), evidence.now);
                } else if !state.proposed.is_empty()
                    && state.partition_epoch < Some(committed.partition_epoch.0)
                {
                    probes.reach(
                        Probe::Race("a leader has not heard the outcome of its proposal"),
                        evidence.now,
                    );
                }
                findings.note(world, checks.leader(evidence, *node, state));
            }
        });
    }
}

impl Checks {
    fn leader(
        &mut self,
        evidence: &Evidence<'_>,
        node: usize,
        state: &ReplicaState,
    ) -> Result<(), Violation> {
        self.watermarks.check(evidence, &self.fetches, node, state)?;
        match evidence.image.partition(state.topic_id, state.index) {
            Some(committed) => self.in_sync.check(evidence, &self.fetches, (node, state), committed),
            None => Ok(()),
        }
    }

    /// Checks a request to the broker `to`. `from` is its sender, if that is a broker too.
    fn request(
        &mut self,
        evidence: &Evidence<'_>,
        from: Option<usize>,
        to: usize,
        request: &Request,
    ) -> Result<(), Violation> {
        let now = evidence.now;
        match (request, from) {
            (Request::Fetch(request), _) => return self.fetch(evidence, from, request),
            (Request::Vote(request), Some(from)) => {
                return self.votes.on_request(evidence, from, to, request);
            }
            (Request::BeginQuorumEpoch(request), Some(_)) => {
                return self.votes.announced(&self.voters, request);
            }
            (Request::AlterPartition(request), Some(from)) => {
                self.promises.proposed(from, request);
                for topic in &request.topics {
                    for partition in &topic.partitions {
                        let id = PartitionId {
                            topic: topic.topic_id,
                            index: PartitionIndex(partition.partition_index),
                        };
                        evidence.leader(from, id).map_or(Ok(()), |state| {
                            self.promises.check_leader(from, &state).and(self.leader(evidence, from, &state))
                        })?;
                    }
                }
            }
            (Request::WriteTxnMarkers(request), Some(from)) => {
                for marker in &request.markers {
                    let marked = OfProducer::Marked { commits: marker.transaction_result };
                    let subject = Subject::Producer(marker.producer_id, marker.producer_epoch, marked);
                    self.record_statement(evidence, from, now, subject);
                }
            }
            (Request::InitProducerId(request), _) => self.producers.on_init_request(request),
            (Request::EndTxn(request), _) => self.producers.on_end_request(request),
            (Request::ShareAcknowledge(request), _) => self.confirmed(request),
            (Request::JoinGroup(request), _) => self.members.joins(now, request),
            (Request::SyncGroup(request), _) => {
                self.members.on_request(now, &request.group_id, &request.member_id)
            }
            (Request::OffsetCommit(request), _) => {
                self.members.on_request(now, &request.group_id, &request.member_id)
            }
            (Request::Heartbeat(request), _) => {
                self.members.on_heartbeat(now, &request.group_id, &request.member_id)
            }
            (Request::LeaveGroup(request), _) => self.members.leaves(&request.group_id),
            (Request::ConsumerGroupHeartbeat(request), _) => self.members.on_consumer_heartbeat(now, request),
            _ => {}
        }
        Ok(())
    }

    /// Checks a follower's fetch.
    fn fetch(
        &mut self,
        evidence: &Evidence<'_>,
        from: Option<usize>,
        request: &FetchRequest,
    ) -> Result<(), Violation> {
        let (follower, mut result) = (&request.replica_state, Ok(()));
        for topic in &request.topics {
            let is_metadata = topic.topic_id == METADATA_TOPIC;
            let known = evidence.image.topic_by_id(topic.topic_id);
            let known = known.filter(|known| evidence.scope.is_checked(known.name.as_str()));
            for fetch in &topic.partitions {
                let name = if is_metadata {
                    self.commits.fetched(follower.replica_id, fetch);
                    Some(METADATA_LOG.to_owned())
                } else {
                    let id = PartitionId { topic: topic.topic_id, index: PartitionIndex(fetch.partition) };
                    self.fetches.note(id, follower.replica_id, follower.replica_epoch, fetch);
                    known.map(|known| format!("{}-{}", known.name, fetch.partition))
                };
                if let Some((node, name)) = from.zip(name) {
                    let must_sync = is_metadata || self.must_sync && !name.starts_with(UNSYNCED_TOPIC);
                    result = result.and(fetches::check_position(evidence, node, &name, fetch, must_sync));
                }
            }
        }
        result
    }

    /// Checks a leader's response to a follower.
    fn fetched(
        &mut self,
        evidence: &Evidence<'_>,
        node: usize,
        response: &FetchResponse,
    ) -> Result<(), Violation> {
        for topic in &response.responses {
            for partition in topic.partitions.iter().filter(|partition| partition.error_code == 0) {
                let id =
                    PartitionId { topic: topic.topic_id, index: PartitionIndex(partition.partition_index) };
                if topic.topic_id == METADATA_TOPIC {
                    // A voter set takes effect when it is appended, although a full disk may delay its write.
                    if evidence.excuses.disks.has(node, DiskFault::FullDisk)
                        && let Some(view) = evidence.quorum(node)
                    {
                        self.voters.add(&view.members.voters);
                    }
                    self.commits.reveal(evidence, &self.voters, node, partition.high_watermark)?;
                } else if let Some(state) = evidence.leader(node, id) {
                    self.leader(evidence, node, &state)?;
                }
            }
        }
        Ok(())
    }

    fn confirmed(&mut self, request: &ShareAcknowledgeRequest) {
        for partition in request.topics.iter().flat_map(|topic| &topic.partitions) {
            let place = |offset| Place { partition: partition.partition_index, offset };
            for batch in partition
                .acknowledgement_batches
                .iter()
                .filter(|batch| batch.acknowledge_types != [HAND_BACK])
            {
                self.deliveries
                    .extend(self.sent_counts.range(place(batch.first_offset)..=place(batch.last_offset)));
            }
        }
    }

    fn delivered(&mut self, response: &ShareFetchResponse) {
        for partition in response.responses.iter().flat_map(|topic| &topic.partitions) {
            for acquired in &partition.acquired_records {
                for offset in acquired.first_offset..=acquired.last_offset {
                    let count = self
                        .sent_counts
                        .entry(Place { partition: partition.partition_index, offset })
                        .or_default();
                    *count = acquired.delivery_count.max(*count);
                }
            }
        }
    }

    /// Queues a coordinator's statement for the model. After an unclean election, the model has no log to compare it with.
    fn record_statement(
        &mut self,
        evidence: &Evidence<'_>,
        node: usize,
        requested_at: Duration,
        subject: Subject,
    ) {
        if !evidence.excuses.elections.affects(subject.topic().name()) {
            self.statements.extend(Statement::new(evidence, node, requested_at, subject));
        }
    }

    /// Checks a response of the broker `node`.
    fn response(
        &mut self,
        evidence: &Evidence<'_>,
        node: usize,
        call: &Call,
        response: &Response,
    ) -> Result<(), Violation> {
        for subject in statements::subjects(evidence, &call.request, response) {
            self.record_statement(evidence, node, call.at, subject);
        }
        match (&call.request, response) {
            (_, Response::Fetch(response)) => return self.fetched(evidence, node, response),
            (_, Response::ShareFetch(response)) => self.delivered(response),
            (Request::Produce(request), Response::Produce(response)) => {
                for topic in &response.responses {
                    for partition in
                        topic.partition_responses.iter().filter(|partition| partition.error_code == 0)
                    {
                        let id = evidence.partition(topic.topic_id, &topic.name, partition.index);
                        let Some(state) = id.and_then(|id| evidence.leader(node, id)) else { continue };
                        acknowledgements::check_batch(
                            evidence,
                            (node, &state),
                            call.at,
                            request.acks,
                            partition,
                        )?;
                        self.leader(evidence, node, &state)?;
                    }
                }
            }
            (Request::WriteTxnMarkers(request), Response::WriteTxnMarkers(response)) => {
                return acknowledgements::check_markers(evidence, node, call.at, request, response);
            }
            (Request::Vote(request), Response::Vote(response)) => {
                return self.votes.on_response(evidence, node, call.at, request, response);
            }
            (Request::AlterPartition(request), _) => {
                self.promises.on_response(request.broker_id as usize);
                return acknowledgements::check_controller(evidence, node, response);
            }
            (_, Response::BrokerRegistration(_)) => {
                return acknowledgements::check_controller(evidence, node, response);
            }
            (_, Response::AllocateProducerIds(block)) => {
                self.producers.allocated(block)?;
                return acknowledgements::check_controller(evidence, node, response);
            }
            (Request::InitProducerId(request), Response::InitProducerId(response)) => {
                return self.producers.started(
                    evidence.now,
                    request,
                    response,
                    evidence.excuses.elections.affects(Topic::Transactions.name()),
                );
            }
            (Request::JoinGroup(request), Response::JoinGroup(response)) => self.members.joined(
                evidence.now,
                coordinator(evidence, node, &request.group_id),
                request,
                response,
            ),
            (Request::SyncGroup(request), Response::SyncGroup(response)) => {
                let exchange = exchange(evidence, node, call, &request.group_id, &request.member_id);
                return self.members.synced(exchange, request.generation_id, response.error_code);
            }
            (Request::LeaveGroup(request), _) => self.members.leaves(&request.group_id),
            (Request::Heartbeat(request), Response::Heartbeat(response)) => {
                let mut exchange = exchange(evidence, node, call, &request.group_id, &request.member_id);
                // As in Kafka, a coordinator accepts every heartbeat until it has loaded its log, which it must commit first.
                let may_load = offsets_leader(evidence, node, &request.group_id)
                    .is_some_and(|log| log.high_watermark < log.log_end);
                exchange.coordinator.take_if(|_| may_load && response.error_code == 0);
                return self.members.on_heartbeat_response(
                    exchange,
                    request.generation_id,
                    response.error_code,
                );
            }
            (Request::ConsumerGroupHeartbeat(request), Response::ConsumerGroupHeartbeat(response)) => {
                let exchange = exchange(evidence, node, call, &request.group_id, &request.member_id);
                return self.members.on_consumer_response(exchange, request, response);
            }
            _ => {}
        }
        Ok(())
    }
}

/// The leader epoch in which a node coordinates a group, if it does.
fn coordinator(evidence: &Evidence<'_>, node: usize, group: &str) -> Option<LeaderEpoch> {
    Some(offsets_leader(evidence, node, group)?.epoch)
}

/// A node's replica of the partition that stores a group, if it leads.
fn offsets_leader(evidence: &Evidence<'_>, node: usize, group: &str) -> Option<ReplicaState> {
    let topic = evidence.image.topic(Topic::Offsets.name())?;
    let index = PartitionIndex(partition_of(group, topic.partitions.len() as i32));
    evidence.leader(node, PartitionId { topic: topic.id, index })
}

fn exchange<'a>(
    evidence: &Evidence<'_>,
    node: usize,
    call: &Call,
    group: &'a str,
    member: &'a str,
) -> Exchange<'a> {
    Exchange {
        group,
        member,
        requested_at: call.at,
        now: evidence.now,
        coordinator: coordinator(evidence, node, group),
    }
}
