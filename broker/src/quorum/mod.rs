//! The metadata log: a Raft machine over a partition's log, and the image that its replay makes.
//!
//! ```text
//! command ─► decide ─► append ─┐                      ┌─► image ─► replicas, coordinators
//!   (the leader's own image)   └─► commit (a majority)┘
//! ```
//!
//! Decisions of the leader follow each other without waiting: each sees what the one before it decided, committed or
//! not, and its caller is answered once everything that it saw is committed and applied here. What every node goes
//! by is the image of what is committed.

mod contact;
mod decisions;
mod driver;
mod follow;
mod identity;
pub(crate) mod image;
mod joining;
pub(crate) mod members;
mod mending;
pub(crate) mod opening;
pub(crate) mod requests;
pub(crate) mod snapshots;
mod versions;

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::BytesMut;
pub(crate) use ottla_core::controller::METADATA_TOPIC;
use ottla_core::{
    controller::{
        Image, Sessions, brokers,
        elections::rebalance,
        records::{QuorumState, Record},
    },
    env::{Env, disk::read_file, until},
    errors::ErrorCode,
    raft::{Ballot, ElectionState, Input, Membership, Raft, ReplicaKey, Timing, Vote},
    record::{BatchBuilder, Codec},
    types::{ClusterId, LeaderEpoch, Mono, NodeId, Offset, Timestamp, Uuid},
};
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;

use self::{
    members::Members,
    mending::Mending,
    snapshots::{Found, Snapshots},
};
use crate::{
    common::{
        NO_PANIC, StartError,
        metrics::QuorumCounts,
        peers::Peers,
        published::Published,
        settings::{QuorumSettings, Settings},
        topology::Topology,
    },
    storage::{
        flusher::Flusher,
        partition::{Partition, replication::FollowerPosition},
    },
};

/// The id of that topic.
pub(crate) const METADATA_TOPIC_ID: Uuid = Uuid([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
/// The file of the vote, in the metadata log's directory.
pub(crate) const ELECTION_FILE: &str = "__cluster_metadata-0/quorum-state";

/// Why a node leaves the quorum whose disk has failed the metadata log: the reason begins so.
pub(crate) const METADATA_OFFLINE: &str = "the metadata log is offline";

/// How far this node has applied the log, and the tasks that wait for more.
#[derive(Default)]
struct Applied {
    /// The offset below which the image and the replicas have all metadata.
    end: Offset,
    waiting: Vec<Arc<Notify>>,
}

/// The image of what is committed.
#[derive(Clone, Default)]
struct Replayed {
    /// Where in the log that is.
    end: Offset,
    image: Arc<Image>,
    /// The time of the last record.
    last: Timestamp,
    /// How many bytes of the log came in since the last snapshot, or the start.
    bytes: u64,
}

/// How far a node has the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Standing {
    pub(crate) replica: ReplicaKey,
    pub(crate) end: Offset,
    /// How long ago it fetched; `None` if it has not yet in this epoch.
    pub(crate) fetched_ago: Option<Duration>,
    /// How long ago it had the whole log, if it ever did.
    pub(crate) caught_up_ago: Option<Duration>,
}

/// An observer that has not fetched for so long is forgotten (Kafka's five minutes).
const OBSERVER_MAX: Duration = Duration::from_secs(300);
/// Most elections of preferred leaders in one batch (Kafka's).
const ELECTIONS_MAX: usize = 1_000;
/// Most observers that a leader remembers.
const OBSERVERS_MAX: usize = 10_000;

/// The controller while this node is it.
struct Active {
    epoch: LeaderEpoch,
    /// The replay of the log to its local end.
    image: Image,
    /// The offset at which that replay ends.
    end: Offset,
    sessions: Sessions,
    /// When preferred leaders are to lead again next.
    rebalance_at: Mono,
}

/// The part of this node in the quorum.
pub(crate) struct Quorum<E: Env> {
    env: E,
    node: NodeId,
    directory: Uuid,
    /// The start of this process.
    incarnation: Uuid,
    disk: E::Disk,
    partition: Arc<Partition<E>>,
    flusher: Arc<Flusher<E>>,
    raft: Mutex<Raft>,
    members: Members,
    snapshots: Snapshots,
    mending: Mending,
    peers: Peers<E>,
    inbox: Mutex<Vec<Input>>,
    /// Told when there is something in the inbox, or more of the log is kept.
    wake: Arc<Notify>,
    /// Candidates that wait for an answer, to a pre-vote or to the vote.
    asking: Mutex<BTreeMap<(NodeId, bool), oneshot::Sender<Vote>>>,
    published: Arc<Published<Image>>,
    replayed: Mutex<Replayed>,
    /// The file of the vote was there when this process started.
    has_vote_file: bool,
    /// The image is another snapshot's, which the replicas have not applied.
    is_installed: AtomicBool,
    applied: Mutex<Applied>,
    active: Mutex<Option<Active>>,
    /// Told when the controller is another, or its first alarm is.
    pub(crate) changed: Notify,
    /// Notified when the leader or its epoch changes.
    new_leader: Notify,
    /// Told when more is committed.
    committed: Arc<Notify>,
    /// Nodes that fetch and have no vote: how far each has the log, and when it fetched last.
    observers: Mutex<BTreeMap<ReplicaKey, (Offset, Mono)>>,
    /// When each replica last had the whole log.
    caught_up: Mutex<BTreeMap<ReplicaKey, Mono>>,
    /// The leader whose connection was lost last, with its epoch, unless it has answered since.
    lost: Mutex<Option<(LeaderEpoch, NodeId)>>,
    /// When this node last heard the leader of the quorum, or was it.
    heard_at: Mutex<Option<Mono>>,
    /// The time in which the metadata here counts as recent.
    recent: Mutex<Option<std::ops::Range<Mono>>>,
    /// Voters that run with another log directory than the one that has their vote, and where they answer.
    changed_disks: Mutex<BTreeMap<NodeId, String>>,
    /// The highest `ottla.version` that each voter has named in its last fetch.
    versions: Mutex<BTreeMap<NodeId, i16>>,
    pub(crate) counts: QuorumCounts,
    /// A node that was asked and belongs to another cluster.
    stranger: Mutex<Option<String>>,
    /// How many connections to this node there were.
    connections: AtomicU64,
    /// How often this node began to follow somebody: only the last of the tasks that do goes on.
    followings: AtomicU64,
    /// A task looks for the leader.
    finding: AtomicBool,
    /// The settings give this node a vote.
    is_named: bool,
    /// A node that may vote asks by itself to become a voter (KIP-1186).
    joins: bool,
    /// A task asks the leader to let this node be a voter, or be one elsewhere.
    is_asking: AtomicBool,
    cluster_id: Mutex<Option<ClusterId>>,
    /// The cluster's founder, as the log directory has it.
    founder: Option<Uuid>,
    timing: Timing,
    session_timeout: Duration,
    /// How often preferred leaders are let lead again; `None` for never.
    rebalance_every: Option<Duration>,
    min_in_sync: Option<i32>,
    unclean: bool,
    stopping: CancellationToken,
    /// Cancelled when this node leaves the quorum, for example because its disk has failed.
    pub(crate) ended: CancellationToken,
    /// Why this node has left the quorum.
    why_ended: Mutex<Option<String>>,
    /// Another process has this node's identity, and this one is to end.
    pub(crate) displaced: CancellationToken,
}

/// Reads the vote.
pub(crate) fn election_state<E: Env>(disk: &E::Disk) -> Result<Option<ElectionState>, StartError> {
    let bytes =
        read_file(disk, ELECTION_FILE).map_err(|e| StartError::disk("reading the quorum's state", e))?;
    let read = |bytes: Vec<u8>| {
        QuorumState::from_file(&bytes).ok_or_else(|| {
            StartError::Refused(format!(
                "{ELECTION_FILE} is damaged. On a node that is not a voter, or a cluster's only \
                 controller, remove it. Otherwise start this node with an empty directory ('Replace a \
                 disk' in docs/operations/cluster.md). Keep this one: it may have the only replica of a \
                 partition"
            ))
        })
    };
    bytes.map(read).transpose()
}

/// The parts of which a quorum is made.
pub(crate) struct Parts<'a, E: Env> {
    pub(crate) env: E,
    pub(crate) disk: E::Disk,
    pub(crate) topology: &'a Topology,
    pub(crate) directory: Uuid,
    pub(crate) cluster_id: Option<ClusterId>,
    pub(crate) founder: Option<Uuid>,
    pub(crate) partition: Arc<Partition<E>>,
    pub(crate) flusher: Arc<Flusher<E>>,
    pub(crate) found: Found,
    pub(crate) state: Option<ElectionState>,
    pub(crate) stopping: CancellationToken,
}

impl<E: Env> Quorum<E> {
    /// A node of the quorum, with its log opened; it takes part once [`Quorum::run`] is spawned.
    ///
    /// # Errors
    /// The log cannot be read, or says what this release does not know.
    pub(crate) fn new(mut parts: Parts<'_, E>, settings: &Settings) -> Result<Arc<Quorum<E>>, StartError> {
        let QuorumSettings { timing, joins, rebalance_every, min_in_sync, unclean, snapshots } =
            settings.quorum;
        let (node, topology) = (parts.topology.node, parts.topology);
        parts.partition.serve_quorum();
        let given = Membership { voters: topology.voters.clone(), ..Membership::default() };
        let newest = parts.found.newest.take();
        let last = parts.partition.follower_position().map_or(LeaderEpoch(0), |at| at.last_epoch);
        let last = newest.as_ref().map_or(last, |newest| last.max(newest.id.epoch)).max(LeaderEpoch(0));
        // The log is newer than the file if that was removed: epochs never go back.
        let state = parts.state.filter(|state| last <= state.epoch);
        let state = state.unwrap_or(ElectionState { epoch: last, voted_for: None });
        let (replayed, first) = match newest {
            Some(newest) => {
                parts.partition.quorum_committed(newest.id.offset);
                let (end, image, last) = (newest.id.offset, Arc::new(newest.image), newest.last);
                let first = if newest.members.at.is_some() { newest.members } else { given };
                (Replayed { end, image, last, bytes: 0 }, first)
            }
            None => (Replayed::default(), given),
        };
        let members = Members::new(first.clone(), topology);
        let me = ReplicaKey { node, directory: parts.directory };
        let raft = Raft::new(me, first, timing, state, replayed.end);
        let published = Published::default();
        published.publish(replayed.image.clone());
        let applied = Applied { end: replayed.end, ..Applied::default() };
        let (from, now) = (replayed.end, parts.env.now());
        let quorum = Arc::new(Quorum {
            peers: Peers::new(parts.env.clone()),
            incarnation: Uuid::from_random(|| parts.env.random_u64()),
            env: parts.env,
            node,
            directory: parts.directory,
            disk: parts.disk,
            partition: parts.partition,
            flusher: parts.flusher,
            raft: Mutex::new(raft),
            members,
            mending: Mending::new(parts.found.has_flaw),
            snapshots: Snapshots::new(parts.found, snapshots, now),
            inbox: Mutex::default(),
            wake: Arc::new(Notify::new()),
            asking: Mutex::default(),
            published: Arc::new(published),
            replayed: Mutex::new(replayed),
            has_vote_file: parts.state.is_some(),
            is_installed: false.into(),
            applied: Mutex::new(applied),
            active: Mutex::new(None),
            changed: Notify::new(),
            new_leader: Notify::new(),
            committed: Arc::new(Notify::new()),
            observers: Mutex::default(),
            caught_up: Mutex::default(),
            lost: Mutex::new(None),
            heard_at: Mutex::new(None),
            recent: Mutex::new(None),
            changed_disks: Mutex::default(),
            versions: Mutex::default(),
            counts: QuorumCounts::default(),
            stranger: Mutex::default(),
            connections: 0.into(),
            followings: 0.into(),
            finding: false.into(),
            is_asking: false.into(),
            is_named: topology.voters.get(topology.node).is_some() && !topology.is_standalone,
            joins: topology.is_controller && joins,
            cluster_id: Mutex::new(parts.cluster_id),
            founder: parts.founder,
            timing,
            session_timeout: settings.intervals.session,
            rebalance_every,
            min_in_sync,
            unclean,
            stopping: parts.stopping,
            ended: CancellationToken::new(),
            why_ended: Mutex::default(),
            displaced: CancellationToken::new(),
        });
        let end = quorum.ends().0;
        quorum.read_members(from, end).map_err(|why| match quorum.partition.offline() {
            Some(damage) => {
                let epochs =
                    "First move leader-epoch-checkpoint and the .index files beside it elsewhere: the \
                     damage may be limited to them";
                opening::refusal(topology, &format_args!("{damage}. {epochs}"))
            }
            None => StartError::Refused(why),
        })?;
        Ok(quorum)
    }

    /// The image of what is committed by now.
    pub(crate) fn image(&self) -> Arc<Image> {
        self.published.latest()
    }

    /// The image, for callers that look at it often.
    pub(crate) fn published(&self) -> &Arc<Published<Image>> {
        &self.published
    }

    /// The cluster's id, once the quorum has one.
    pub(crate) fn cluster_id(&self) -> Option<ClusterId> {
        self.cluster_id.lock().expect(NO_PANIC).clone()
    }

    /// The cluster's id, for answers: it is known before anybody is served.
    pub(crate) fn served_cluster_id(&self) -> ClusterId {
        self.cluster_id().unwrap_or_else(|| Uuid::ZERO.into())
    }

    /// The latest epoch, and who leads it, if that is known.
    pub(crate) fn leader(&self) -> (LeaderEpoch, Option<NodeId>) {
        let (epoch, leader) = self.raft.lock().expect(NO_PANIC).leader();
        (epoch, leader.filter(|leader| *leader != self.node || !self.ended.is_cancelled()))
    }

    /// Waits for the next change of the leader or its epoch.
    pub(crate) fn leader_changed(&self) -> impl Future<Output = ()> {
        self.new_leader.notified()
    }

    /// The role of this node among the controllers.
    pub(crate) fn role(&self) -> &'static str {
        self.raft.lock().expect(NO_PANIC).role()
    }

    /// The node that this one has voted for in the present epoch, or -1.
    pub(crate) fn vote(&self) -> i64 {
        self.raft.lock().expect(NO_PANIC).voted_for().map_or(-1, |node| node.0.into())
    }

    /// Whether this node is the active controller.
    pub(crate) fn is_active(&self) -> bool {
        self.active.lock().expect(NO_PANIC).is_some()
    }

    /// Returns how far the voters and the other nodes that fetch have the log, and how long ago each fetched.
    /// Only a leader knows this.
    pub(crate) fn progress(&self) -> (Vec<Standing>, Vec<Standing>) {
        let now = self.env.now();
        let caught_up = self.caught_up.lock().expect(NO_PANIC).clone();
        let standing = |(replica, end, at): (ReplicaKey, Offset, Option<Mono>)| Standing {
            replica,
            end,
            fetched_ago: at.map(|at| now.since(at)),
            caught_up_ago: caught_up.get(&replica).map(|at| now.since(*at)),
        };
        let voters = self.raft.lock().expect(NO_PANIC).progress().into_iter().map(standing).collect();
        let observers = self.observers.lock().expect(NO_PANIC);
        let observers =
            observers.iter().map(|(replica, (end, at))| standing((*replica, *end, Some(*at)))).collect();
        (voters, observers)
    }

    /// A replica has fetched up to there, voter or not.
    pub(crate) fn fetched(&self, replica: ReplicaKey, epoch: LeaderEpoch, end: Offset) {
        let members = self.members();
        let is_voter = members.voters.has(replica);
        if self.ends().0 <= end {
            let (mut caught_up, now) = (self.caught_up.lock().expect(NO_PANIC), self.env.now());
            caught_up.retain(|replica, at| members.voters.has(*replica) || now.since(*at) < OBSERVER_MAX);
            if is_voter || caught_up.len() < OBSERVERS_MAX {
                caught_up.insert(replica, now);
            }
        }
        let mut observers = self.observers.lock().expect(NO_PANIC);
        if is_voter {
            observers.remove(&replica);
            self.note_contact();
        } else {
            let now = self.env.now();
            observers.retain(|_, (_, at)| now.since(*at) < OBSERVER_MAX);
            if observers.len() < OBSERVERS_MAX || observers.contains_key(&replica) {
                observers.insert(replica, (end, now));
            }
        }
        drop(observers);
        self.tell(Input::Fetched(replica, epoch, end));
    }

    /// The epoch in which this node is the active controller, if it is.
    pub(crate) fn controls(&self) -> Option<LeaderEpoch> {
        self.active.lock().expect(NO_PANIC).as_ref().map(|active| active.epoch)
    }

    /// Where the log stands here: behind a snapshot the last record is the snapshot's.
    fn position(&self) -> Option<FollowerPosition> {
        let mut at = self.partition.follower_position()?;
        if at.last_epoch < LeaderEpoch(0) {
            at.last_epoch = self.snapshots.epoch_before(at.end).unwrap_or(at.last_epoch);
        }
        Some(at)
    }

    /// Where the log begins here.
    pub(crate) fn log_start(&self) -> Offset {
        self.partition.follower_position().map_or(Offset(0), |at| at.log_start)
    }

    /// Where the log ends here, and where it is committed.
    pub(crate) fn ends(&self) -> (Offset, Offset) {
        let end = self.partition.ends().map_or(Offset(0), |(end, _)| end);
        (end, self.raft.lock().expect(NO_PANIC).high_watermark())
    }

    /// The image of what is committed, and where in the log that is.
    pub(crate) fn replayed(&self) -> (Offset, Arc<Image>) {
        let replayed = self.replayed.lock().expect(NO_PANIC);
        (replayed.end, replayed.image.clone())
    }

    /// Returns the offset below which this node has applied all metadata.
    pub(crate) fn applied(&self) -> Offset {
        self.applied.lock().expect(NO_PANIC).end
    }

    /// The partition of the log.
    pub(crate) fn partition(&self) -> &Arc<Partition<E>> {
        &self.partition
    }

    /// Lets the machine judge a candidate; `None` if it has no answer in time, or a later one of the same candidate
    /// came.
    pub(crate) async fn asked(&self, ballot: Ballot) -> Option<Vote> {
        let (sender, answer) = oneshot::channel();
        self.asking.lock().expect(NO_PANIC).insert((ballot.candidate, ballot.is_pre_vote), sender);
        self.tell(Input::Asked(ballot));
        until(self.env.sleep(self.timing.election_timeout), answer).await?.ok()
    }

    /// Gives the machine an input that somebody else's message is.
    pub(crate) fn input(&self, input: Input) {
        self.tell(input);
    }

    fn tell(&self, input: Input) {
        if self.is_over() {
            return;
        }
        self.inbox.lock().expect(NO_PANIC).push(input);
        self.wake.notify_one();
    }

    /// Resigns if this node leads and has other voters, and asks one of them to stand. Returns whether it has resigned.
    pub(crate) fn resign(&self) -> bool {
        let resigns = 2 <= self.members().voters.len() && self.is_active();
        if resigns {
            self.tell(Input::Resign);
        }
        resigns
    }

    /// The same, and waits until this node no longer leads.
    pub(crate) async fn resign_and_wait(&self) {
        if !self.resign() {
            return;
        }
        let resigned = async {
            while self.is_active() {
                self.env.sleep(Duration::from_millis(1)).await;
            }
        };
        until(self.env.sleep(Duration::from_secs(1)), resigned).await;
    }

    /// Decides against the leader's image, and returns the reply once everything that it saw is committed and taken
    /// in here. `decide` is also given the offset that its first record will have.
    ///
    /// # Errors
    /// This node is not the controller, or has ceased to be: the records may come into force or not.
    pub(crate) async fn command<T>(
        &self,
        decide: impl FnOnce(&Image, &mut Sessions, i64) -> (Vec<Record>, T),
    ) -> Result<T, ErrorCode> {
        let mut appended_at = None;
        let (reply, end, epoch) = {
            let mut active = self.active.lock().expect(NO_PANIC);
            let active = active.as_mut().ok_or(ErrorCode::NotController)?;
            let (records, reply) = decide(&active.image, &mut active.sessions, active.end.0);
            if !records.is_empty() {
                self.append(active, &records)?;
                appended_at = Some(self.env.now());
            }
            (reply, active.end, active.epoch)
        };
        self.changed.notify_one();
        self.taken_in(end, epoch).await?;
        if let Some(at) = appended_at {
            self.counts.commits.inc();
            self.counts.commit_ns.inc_by(self.env.now().since(at).as_nanos() as u64);
        }
        Ok(reply)
    }

    /// Appends records as one batch, and lets the leader's image take them in.
    fn append(&self, active: &mut Active, records: &[Record]) -> Result<(), ErrorCode> {
        // Before they are in the log: records that contradict the image would stop every node that replays them, at each
        // start. Here they stop this process once.
        let mut image = active.image.clone();
        records.iter().for_each(|record| image.replay(record));
        let mut builder = BatchBuilder::new(Codec::None);
        let now = self.env.wall();
        records.iter().for_each(|record| builder.push(now.0, None, Some(&record.encode()), &[]));
        let batch = BytesMut::from(&builder.build()[..]);
        let appended = self.partition.append_own(batch, active.epoch, now, None)?;
        assert_eq!(appended.base, active.end, "RAFT-7");
        for record in records {
            let decision =
                decisions::Decision { record, first: &records[0], before: &active.image, after: &image };
            self.env.trace(format_args!("decides {decision}"));
            decision.count(&self.counts);
            decision.log();
        }
        (active.image, active.end) = (image, appended.end);
        self.env
            .remark(format_args!("quorum: appends up to offset {} in epoch {}", active.end, active.epoch));
        self.wake.notify_one();
        Ok(())
    }

    /// Fences overdue brokers and handles the controller's other alarms; returns when the next one is due.
    pub(crate) fn alarm(&self) -> Mono {
        let now = self.env.now();
        let mut active = self.active.lock().expect(NO_PANIC);
        let Some(active) = active.as_mut() else { return Mono::NEVER };
        for node in active.sessions.overdue(&active.image, now) {
            tracing::warn!(
                %node, "fencing a broker: no heartbeat within broker.session.timeout.ms, or since its connection ended"
            );
            let records =
                brokers::fence(&active.image, node, active.image.default_unclean().unwrap_or(self.unclean));
            if self.append(active, &records).is_err() {
                return Mono::NEVER;
            }
        }
        if active.rebalance_at <= now {
            active.rebalance_at = self.next_rebalance();
            for records in rebalance(&active.image).chunks(ELECTIONS_MAX) {
                if self.append(active, records).is_err() {
                    return Mono::NEVER;
                }
            }
        }
        active.sessions.deadline(&active.image).min(active.rebalance_at)
    }

    fn next_rebalance(&self) -> Mono {
        self.rebalance_every.map_or(Mono::NEVER, |every| self.env.now() + every)
    }

    /// A number for a connection to this node, which no other has.
    pub(crate) fn next_connection(&self) -> u64 {
        self.connections.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// A connection has ended on which a broker registered or sent heartbeats.
    pub(crate) fn lost_broker(&self, node: NodeId, connection: u64) {
        if let Some(active) = self.active.lock().expect(NO_PANIC).as_mut() {
            active.sessions.lost(node, connection, self.env.now());
            self.changed.notify_one();
        }
    }

    /// Why this node has left the quorum.
    pub(crate) fn why_ended(&self) -> String {
        let why = self.why_ended.lock().expect(NO_PANIC).clone();
        why.unwrap_or_else(|| "the metadata log cannot be read or written: see the log".to_owned())
    }

    /// Whether the node has left the quorum because its disk has failed.
    pub(crate) fn has_lost_log(&self) -> bool {
        self.ended.is_cancelled() && self.why_ended().starts_with(METADATA_OFFLINE)
    }

    /// Whether topics that do not say allow unclean elections.
    pub(crate) fn unclean(&self) -> bool {
        self.image().default_unclean().unwrap_or(self.unclean)
    }

    /// Ends its connections.
    pub(crate) fn close(&self) {
        self.peers.close();
        self.wake_waiting();
    }

    fn wake_waiting(&self) {
        std::mem::take(&mut self.applied.lock().expect(NO_PANIC).waiting).iter().for_each(|w| w.notify_one());
    }
}
