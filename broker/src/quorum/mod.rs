//! The metadata log: a partition replicated by Raft, and the image built by replaying it.
//!
//! ```text
//! command ─► decide ─► append ─┐                      ┌─► image ─► replicas, coordinators
//!   (the leader's own image)   └─► commit (a majority)┘
//! ```
//!
//! The leader pipelines its decisions: each sees the records of earlier ones, even if they are uncommitted.
//! The caller gets its response once all records that the decision saw are committed and applied locally. For
//! everything else, nodes use the committed image.

mod active;
mod contact;
mod decisions;
mod diagnosis;
mod driver;
mod elections;
mod follow;
mod identity;
pub(crate) mod image;
mod joining;
pub(crate) mod members;
pub(crate) mod opening;
mod repair;
pub(crate) mod requests;
pub(crate) mod snapshots;
mod state;
mod versions;
mod voter_requests;

use std::{sync::Arc, time::Duration};

use ottla_client::ClientError;
pub(crate) use ottla_core::controller::METADATA_TOPIC;
use ottla_core::{
    controller::{
        Image, Sessions,
        records::{QuorumState, Record},
    },
    env::{Env, disk::read_file, until},
    errors::ErrorCode,
    raft::{Ballot, ElectionState, Input, Membership, Raft, ReplicaKey, Vote, VoterSet},
    types::{ClusterId, LeaderEpoch, NodeId, Offset, Uuid},
};
use ottla_net::{messages::ApiKey, wire::Message};
use parking_lot::Mutex;
pub(crate) use state::ReplicaProgress;
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;

pub(crate) use self::driver::Driver;
use self::{
    active::{ActiveController, Proposal},
    members::Members,
    repair::Repair,
    snapshots::{Found, Snapshots},
    state::{Replayed, State},
};
use crate::{
    common::{
        StartError,
        metrics::QuorumCounts,
        peers::{ConnectionPurpose, Peers},
        published::Published,
        settings::{QuorumSettings, Settings},
        topology::Topology,
    },
    storage::{
        flusher::Flusher,
        partition::{Partition, replication::FollowerPosition},
    },
};

/// The id of the metadata topic.
pub(crate) const METADATA_TOPIC_ID: Uuid = Uuid([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
/// The file that stores the epoch and the vote, in the metadata log's directory.
pub(crate) const ELECTION_FILE: &str = "__cluster_metadata-0/quorum-state";

/// The prefix of the reason given when a node leaves the quorum after a storage error.
pub(crate) const METADATA_OFFLINE: &str = "the metadata log is offline";

/// This node's member of the metadata quorum, either a voter or an observer.
pub(crate) struct Quorum<E: Env> {
    env: E,
    node: NodeId,
    directory: Uuid,
    /// The random id of this process, which changes on every start.
    incarnation: Uuid,
    disk: E::Disk,
    partition: Arc<Partition<E>>,
    flusher: Arc<Flusher<E>>,
    settings: QuorumSettings,
    state: Mutex<State>,
    pub(crate) members: Members,
    snapshots: Snapshots,
    /// Held while a fetch response truncates or extends the log. A slow truncation can outlast its follower
    /// task, and would otherwise remove records that the next task appends.
    applying: tokio::sync::Mutex<()>,
    repair: Repair,
    peers: Peers<E>,
    /// Notified when an input is queued, or more of the log becomes durable.
    wake: Arc<Notify>,
    published: Arc<Published<Image>>,
    /// The election state file existed when this process started.
    has_vote_file: bool,
    pub(crate) controller: ActiveController<E>,
    /// Notified when the leader or its epoch changes.
    new_leader: Notify,
    /// Notified when the high watermark advances.
    committed: Arc<Notify>,
    pub(crate) counts: Arc<QuorumCounts>,
    /// The configuration lists this node as a voter.
    is_configured_voter: bool,
    /// The node started without metadata, and may not form a cluster.
    only_joins: bool,
    /// The directory id of the cluster's first controller, as stored in the log directory.
    founder: Option<Uuid>,

    stopping: CancellationToken,
    /// Cancelled when this node leaves the quorum, for example because its disk has failed.
    pub(crate) ended: CancellationToken,
    /// Cancelled when this process must exit because another one has the same identity.
    pub(crate) displaced: CancellationToken,
}

/// Reads the persisted epoch and vote. Returns `None` if the file does not exist.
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

/// The arguments of `Quorum::new`.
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
    /// How this node connects to controllers.
    pub(crate) security: ottla_client::Security,
    pub(crate) initial_users: Vec<Record>,
    pub(crate) state: Option<ElectionState>,
    pub(crate) stopping: CancellationToken,
}

impl<E: Env> Quorum<E> {
    /// Creates a quorum member from an open metadata log. It is inactive until its [`Driver`] runs.
    ///
    /// # Errors
    /// The log cannot be read, or contains a record that this release does not know.
    pub(crate) fn new(mut parts: Parts<'_, E>, settings: &Settings) -> Result<Arc<Quorum<E>>, StartError> {
        let QuorumSettings { timing, joins, may_form, snapshots, .. } = settings.quorum;
        let (node, topology) = (parts.topology.node, parts.topology);
        parts.partition.as_metadata_log().serve_quorum();
        let newest = parts.found.newest.take();
        let is_empty = newest.is_none()
            && parts.partition.as_metadata_log().follower_position().is_none_or(|at| at.end == Offset(0));
        // With an empty voter set, the node never starts an election and only looks for a leader.
        let only_joins = !may_form && is_empty && !topology.is_standalone;
        let voters = if only_joins { VoterSet::default() } else { topology.voters.clone() };
        let given = Membership { voters, ..Membership::default() };
        let last =
            parts.partition.as_metadata_log().follower_position().map_or(LeaderEpoch(0), |at| at.last_epoch);
        let last = newest.as_ref().map_or(last, |newest| last.max(newest.id.epoch)).max(LeaderEpoch(0));
        // The epoch must never decrease. Use the log's if it is newer, as happens when the state file was
        // deleted.
        let state = parts.state.filter(|state| last <= state.epoch);
        let state = state.unwrap_or(ElectionState { epoch: last, voted_for: None });
        let (replayed, first) = match newest {
            Some(newest) => {
                parts.partition.as_metadata_log().commit(newest.id.offset);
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

        let (from, now) = (replayed.end, parts.env.now());
        let counts = Arc::new(QuorumCounts::default());
        let wake = Arc::new(Notify::new());
        let quorum = Arc::new(Quorum {
            peers: Peers::new(parts.env.clone(), parts.security),
            controller: ActiveController::new(
                parts.env.clone(),
                parts.partition.clone(),
                settings,
                parts.initial_users,
                counts.clone(),
                wake.clone(),
            ),
            incarnation: Uuid::from_random(|| parts.env.random_u64()),
            env: parts.env,
            node,
            directory: parts.directory,
            disk: parts.disk,
            partition: parts.partition,
            flusher: parts.flusher,
            settings: QuorumSettings { joins: topology.is_controller && joins, ..settings.quorum },
            state: State::new(raft, replayed, parts.cluster_id).into(),
            members,
            repair: Repair::new(parts.found.has_corruption),
            snapshots: Snapshots::new(parts.found, snapshots, now),
            applying: tokio::sync::Mutex::default(),
            wake,
            published: Arc::new(published),
            has_vote_file: parts.state.is_some(),

            new_leader: Notify::new(),
            committed: Arc::new(Notify::new()),
            counts,
            is_configured_voter: topology.voters.get(topology.node).is_some() && !topology.is_standalone,
            only_joins,
            founder: parts.founder,

            stopping: parts.stopping,
            ended: CancellationToken::new(),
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

    /// Runs `decide` on the leader's image and appends the resulting records. `decide` also receives the
    /// offset that its first record will have.
    ///
    /// Returns the reply once those records, and all that `decide` could see, are committed and applied
    /// locally.
    ///
    /// # Errors
    /// This node is not the active controller, or lost leadership while waiting. In the second case the
    /// records may still be committed.
    pub(crate) async fn command<T>(
        &self,
        decide: impl FnOnce(&Image, &mut Sessions, i64) -> (Vec<Record>, T),
    ) -> Result<T, ErrorCode> {
        let Proposal { reply, end, epoch, appended_at } = self.controller.propose(decide)?;
        ottla_core::planted!(
            "controller/answers-no-ops-before-commit",
            if appended_at.is_none() {
                return Ok(reply);
            }
        );
        self.wait_applied_as_leader(end, epoch).await?;
        // After a step-down, the offset may have been reached with another leader's records.
        if self.controller.epoch() != Some(epoch) {
            return Err(ErrorCode::NotController);
        }
        if let Some(at) = appended_at {
            self.counts.commits.inc();
            self.counts.commit_ns.inc_by(self.env.now().since(at).as_nanos() as u64);
        }
        Ok(reply)
    }

    /// Returns the latest committed image.
    pub(crate) fn image(&self) -> Arc<Image> {
        self.published.latest()
    }

    /// Returns the handle through which images are published, for frequent readers.
    pub(crate) fn published(&self) -> &Arc<Published<Image>> {
        &self.published
    }

    /// The cluster's id, once the quorum has one.
    pub(crate) fn cluster_id(&self) -> Option<ClusterId> {
        self.state.lock().cluster_id.clone()
    }

    /// Returns the cluster id for responses. It is always known before the node serves clients.
    pub(crate) fn served_cluster_id(&self) -> ClusterId {
        self.cluster_id().unwrap_or_else(|| Uuid::ZERO.into())
    }

    /// Returns the latest epoch, and its leader if that is known.
    pub(crate) fn leader(&self) -> (LeaderEpoch, Option<NodeId>) {
        let (epoch, leader) = self.state.lock().raft.leader();
        (epoch, leader.filter(|leader| *leader != self.node || !self.ended.is_cancelled()))
    }

    /// The latest epoch, and this node's vote in it.
    pub(crate) fn epoch_and_vote(&self) -> (LeaderEpoch, Option<NodeId>) {
        let state = self.state.lock();
        (state.raft.leader().0, state.raft.voted_for())
    }

    /// Waits for the next change of the leader or its epoch.
    pub(crate) fn leader_changed(&self) -> impl Future<Output = ()> {
        self.new_leader.notified()
    }

    /// The name of this node's Raft role.
    pub(crate) fn role(&self) -> &'static str {
        self.state.lock().raft.role()
    }

    /// The node that this one has voted for in the present epoch, or -1.
    pub(crate) fn vote(&self) -> i64 {
        self.state.lock().raft.voted_for().map_or(-1, |node| node.0.into())
    }

    /// The progress of the voters and of the observers. Only a leader knows it.
    pub(crate) fn progress(&self) -> (Vec<ReplicaProgress>, Vec<ReplicaProgress>) {
        self.state.lock().progress(self.env.now())
    }

    /// Records the fetch of a voter or an observer.
    pub(crate) fn fetched(&self, replica: ReplicaKey, epoch: LeaderEpoch, end: Offset) {
        let (members, log_end) = (self.members(), self.ends().0);
        self.state.lock().followers.record_fetch(&members.voters, replica, end, log_end, self.env.now());
        if members.voters.has(replica) {
            self.note_contact();
        }
        self.enqueue(Input::Fetched(replica, epoch, end));
    }

    /// Returns the local log's position. If the log is empty after a snapshot, the last epoch is the
    /// snapshot's.
    fn position(&self) -> Option<FollowerPosition> {
        let mut at = self.partition.as_metadata_log().follower_position()?;
        if at.last_epoch < LeaderEpoch(0) {
            at.last_epoch = self.snapshots.epoch_before(at.end).unwrap_or(at.last_epoch);
        }
        Some(at)
    }

    /// Returns the local log start offset.
    pub(crate) fn log_start(&self) -> Offset {
        self.partition.as_metadata_log().follower_position().map_or(Offset(0), |at| at.log_start)
    }

    /// Returns the local log end offset and the high watermark.
    pub(crate) fn ends(&self) -> (Offset, Offset) {
        let end = self.partition.ends().map_or(Offset(0), |(end, _)| end);
        (end, self.state.lock().raft.high_watermark())
    }

    /// Returns the committed image with its end offset.
    pub(crate) fn replayed(&self) -> (Offset, Arc<Image>) {
        let replayed = &self.state.lock().replayed;
        (replayed.end, replayed.image.clone())
    }

    /// Returns the offset below which this node has applied all metadata.
    pub(crate) fn applied(&self) -> Offset {
        self.state.lock().applied.end
    }

    /// Whether this node has replayed all records that were committed when it first reached a leader. Until
    /// then its ACLs and users may be stale.
    pub(crate) fn has_caught_up(&self) -> bool {
        let state = self.state.lock();
        state.contact.first_commit.is_some_and(|end| end <= state.replayed.end)
    }

    /// Whether this node may not form a cluster, and has yet to fetch the metadata of one.
    fn awaits_cluster(&self) -> bool {
        self.only_joins && self.ends().0 == Offset(0)
    }

    /// The partition that stores the metadata log.
    pub(crate) fn partition(&self) -> &Arc<Partition<E>> {
        &self.partition
    }

    /// Passes a vote request to the state machine and waits for the response. Returns `None` on a timeout, or
    /// if a later request from the same candidate supersedes this one.
    pub(crate) async fn handle_vote_request(&self, ballot: Ballot) -> Option<Vote> {
        // Forming a cluster requires every voter, so this node can prevent it by withholding its vote.
        if self.awaits_cluster() {
            return None;
        }
        let (sender, answer) = oneshot::channel();
        self.state.lock().pending_votes.insert((ballot.candidate, ballot.is_pre_vote), sender);
        self.enqueue(Input::Asked(ballot));
        // The candidate's epoch may double the timeout.
        let within = 2 * self.state.lock().raft.election_timeout();
        until(self.env.sleep(within), answer).await?.ok()
    }

    /// Queues an input to the state machine.
    pub(crate) fn enqueue(&self, input: Input) {
        if self.has_left() {
            return;
        }
        self.state.lock().inbox.push(input);
        self.wake.notify_one();
    }

    /// Sends a request to a controller, on the connection for elections.
    async fn ask<Q: Message, A: Message>(
        &self,
        address: &str,
        key: ApiKey,
        request: &Q,
        within: Duration,
    ) -> Result<A, ClientError> {
        self.peers.ask(address, ConnectionPurpose::Election, key, request, within).await
    }

    /// Resigns if this node is the leader and there are other voters, and asks one of them to start an
    /// election. Returns whether it resigns.
    pub(crate) fn resign(&self) -> bool {
        let resigns = 2 <= self.members().voters.len() && self.controller.is_active();
        if resigns {
            self.enqueue(Input::Resign);
        }
        resigns
    }

    /// Calls `resign`, and waits up to one second for this node to step down.
    pub(crate) async fn resign_and_wait(&self) {
        if !self.resign() {
            return;
        }
        let resigned = async {
            while self.controller.is_active() {
                self.env.sleep(Duration::from_millis(1)).await;
            }
        };
        until(self.env.sleep(Duration::from_secs(1)), resigned).await;
    }

    fn leave_quorum(&self, why: &str) -> bool {
        tracing::error!(name: "metadata-log", "{why}; this node has left the quorum");
        self.env.trace(format_args!("leaves the quorum: {why}"));
        self.partition.fail(why);
        self.state.lock().why_ended.get_or_insert_with(|| why.to_owned());
        self.ended.cancel();
        self.state.lock().inbox.clear();
        self.controller.deactivate();
        self.wake_waiting();
        false
    }

    /// Whether this node has left the quorum.
    fn has_left(&self) -> bool {
        self.stopping.is_cancelled() || self.ended.is_cancelled()
    }

    /// Why this node has left the quorum.
    pub(crate) fn why_ended(&self) -> String {
        let why = self.state.lock().why_ended.clone();
        why.unwrap_or_else(|| "the metadata log cannot be read or written: see the log".to_owned())
    }

    /// Whether the node has left the quorum because its disk has failed.
    pub(crate) fn has_lost_log(&self) -> bool {
        self.ended.is_cancelled() && self.why_ended().starts_with(METADATA_OFFLINE)
    }

    /// Whether unclean elections are allowed for topics without their own setting.
    pub(crate) fn unclean(&self) -> bool {
        self.image().default_unclean().unwrap_or(self.settings.unclean)
    }

    /// Closes the connections to other nodes and wakes the waiting tasks.
    pub(crate) fn close(&self) {
        self.peers.close();
        self.wake_waiting();
    }

    fn wake_waiting(&self) {
        std::mem::take(&mut self.state.lock().applied.waiting).iter().for_each(|w| w.notify_one());
    }
}
