//! The driver of the Raft state machine: feeds it inputs and executes its effects in order.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_core::{
    controller::{
        Image, Sessions, brokers,
        records::{Cluster, Feature, QuorumState, Record},
        version,
    },
    env::{
        Env,
        disk::{Trouble, replace_file},
        until,
    },
    planted,
    raft::{
        Ballot, Effect, ElectionState, Input, LogEnd, Membership, ReplicaKey, VoterEndpoint,
        control::{Control, control_batch},
    },
    types::{LeaderEpoch, NodeId, Offset, Uuid},
};
use ottla_net::messages::{ApiKey, generated as m};

use super::{Active, ELECTION_FILE, METADATA_OFFLINE, Quorum, image::records_of, requests};
use crate::common::{error::DISK_FULL_BACKOFF, peers::ConnectionPurpose};

/// How long a starting node looks for a leader before it warns, and the interval between later warnings.
const MISSED_AFTER: Duration = Duration::from_secs(3);
const MISSED_EVERY: Duration = Duration::from_secs(10);
/// The number of `MISSED_EVERY` intervals between warnings that this node is not a voter.
const VOTELESS_ROUNDS: u32 = 30;

impl<E: Env> Quorum<E> {
    /// Drives the state machine until the node stops or leaves the quorum.
    pub(crate) async fn run(self: Arc<Self>) {
        if !self.has_vote_file {
            // Create the election state file before the first record, so that a log without the file proves
            // that it was deleted.
            let state = ElectionState { epoch: self.leader().0, voted_for: None };
            if !self.persist_election_state(state).await {
                return;
            }
        }
        let (mut reported_log_end, mut reported_members_version, mut known) = (None, 0, self.members());
        let mut queue = VecDeque::from([Input::Start]);
        if self.members().voters.is_empty() && !self.only_joins {
            self.env.spawn("find-voters", self.clone().find_voters());
        }
        while !self.has_left() {
            if let Some(why) = self.partition.offline() {
                self.leave_after_storage_error(&why);
                return;
            }
            {
                let voters = self.members.voters.lock();
                if let Some(log) = self.log_end().filter(|log| reported_log_end != Some(*log)) {
                    reported_log_end = Some(log);
                    queue.push_front(Input::Log(log.0, log.1));
                }
                // Deliver the membership before the new log end, so that the state machine commits new
                // entries with the right voter set.
                let (members, version) = voters.latest();
                if reported_members_version != version {
                    reported_members_version = version;
                    let before = std::mem::replace(&mut known, Arc::clone(members));
                    self.forget_moved(&before, members);
                    queue.push_front(Input::Members(Membership::clone(members)));
                }
            }
            queue.extend(std::mem::take(&mut self.state.lock().inbox));
            let now = self.env.now();
            if queue.is_empty() && self.state.lock().raft.deadline() <= now {
                queue.push_back(Input::Tick);
            }
            if let Some(input) = queue.pop_front() {
                let mut effects = Vec::new();
                let random = self.env.random_u64();
                let leader = self.leader();
                self.state.lock().raft.step(now, random, input, &mut effects);
                if self.leader() != leader {
                    self.new_leader.notify_waiters();
                }
                for effect in effects {
                    if !self.execute(effect, &mut queue).await {
                        return;
                    }
                }
                continue;
            }
            self.partition.wait_for_persisted(&self.wake);
            let is_same = self.members.voters.lock().latest().1 == reported_members_version;
            if !is_same || self.log_end() != reported_log_end && self.log_end().is_some() {
                continue;
            }
            let deadline = self.state.lock().raft.deadline();
            let woken = until(self.env.sleep_until(deadline), self.wake.notified());
            self.stopping.run_until_cancelled(woken).await;
        }
    }

    /// Returns the log's end and the offset up to which it is durable, or `None` if the log is offline.
    fn log_end(&self) -> Option<(LogEnd, Offset)> {
        let position = self.position()?;
        let (_, kept) = self.partition.ends().ok()?;
        let epoch = LeaderEpoch(position.last_epoch.0.max(0));
        Some((LogEnd { epoch, offset: position.end }, kept))
    }

    /// Executes one effect. Returns `false` if the node had to leave the quorum.
    async fn execute(self: &Arc<Self>, effect: Effect, queue: &mut VecDeque<Input>) -> bool {
        match effect {
            Effect::Persist(state) => {
                if !self.persist_election_state(state).await {
                    return false;
                }
                if let Some(node) = state.voted_for {
                    self.env.remark(format_args!("quorum: votes for b{node} in epoch {}", state.epoch));
                }
                self.env.race("voted, and not told").await;
                queue.push_back(Input::Persisted(state));
            }
            Effect::Ask(voter, ballot) => self.env.spawn("ask-vote", self.clone().ask(voter, ballot)),
            Effect::Answer(candidate, vote) => {
                let key = (candidate, vote.is_pre_vote);
                if let Some(waiting) = self.state.lock().pending_votes.remove(&key) {
                    // If the request has timed out, the candidate will retry.
                    let _ = waiting.send(vote);
                }
            }
            Effect::Lead(epoch) => {
                if let Some((end, _)) = self.log_end() {
                    self.env.remark(format_args!(
                        "quorum: leads in epoch {epoch}, with a log up to offset {}",
                        end.offset
                    ));
                }
                return self.lead(epoch, queue).await;
            }
            Effect::StepDown => self.step_down(),
            Effect::EndEpoch(epoch, successors) => {
                for (voter, address) in self.others() {
                    let (quorum, successors) = (self.clone(), successors.clone());
                    self.env.spawn("end-epoch", async move {
                        tracing::debug!(%voter, %epoch, "the epoch ends");
                        let request =
                            requests::end_epoch(quorum.cluster_id(), quorum.node, epoch, &successors);
                        let within = quorum.settings.timing.election_timeout;
                        let asked = quorum.peers.ask::<_, m::end_quorum_epoch::EndQuorumEpochResponse>(
                            &address,
                            ConnectionPurpose::Election,
                            ApiKey::EndQuorumEpoch,
                            &request,
                            within,
                        );
                        // A voter that does not get the request waits for its own timeout.
                        let _ = asked.await;
                    });
                }
            }
            Effect::Follow(epoch, leader) => {
                // Avoid repeating the message: a node that cannot reach the leader keeps rediscovering it
                // through the other nodes.
                if self.state.lock().contact.lost != Some((epoch, leader)) {
                    tracing::info!(%epoch, "node {leader} is the controller");
                }
                self.partition.lead_quorum(epoch, false);
                self.changed.notify_one();
                self.env.spawn("follow-quorum", self.clone().follow(epoch, leader));
            }
            Effect::FindLeader => self.env.spawn("find-leader", self.clone().find_leader()),
            Effect::Commit(high_watermark) => {
                if let Some(epoch) = self.active_epoch() {
                    self.env.remark(format_args!(
                        "quorum: commits up to offset {high_watermark} in epoch {epoch}"
                    ));
                }
                self.partition.quorum_committed(high_watermark);
                self.committed.notify_one();
            }
            Effect::WriteVoters(epoch, voters) => {
                return self.append_membership(epoch, Control::Voters(voters));
            }
            Effect::WriteFormed(epoch) => return self.append_membership(epoch, Control::Formed),
            Effect::NoChange(why) => self.complete_change(Err(why)),
        }
        true
    }

    /// Persists the epoch and the vote. Returns `false` if the node had to leave the quorum.
    async fn persist_election_state(&self, state: ElectionState) -> bool {
        let write = || {
            let (disk, file) = (self.disk.clone(), Bytes::from(QuorumState::to_file(state)));
            async move { replace_file(&disk, ELECTION_FILE, file).await }
        };
        planted!("quorum/votes-before-disk",
            let written = write();
            self.env.spawn("write-late", async { drop(written.await) });
            return true;
        );
        let mut tries = 0u32;
        while let Err(e) = write().await {
            tries += 1;
            let is_transient = matches!(Trouble::of(&e), Trouble::Full | Trouble::Exhausted);
            if !is_transient || self.has_left() {
                tracing::error!(name: "write-file", "writing the quorum's state failed: {e}");
                return self.leave_after_storage_error("the quorum's state cannot be written");
            }
            if tries.is_power_of_two() {
                tracing::error!(
                    name: "write-file",
                    "this node cannot vote: writing the quorum's state failed: {e}; retrying"
                );
            }
            self.env.sleep(DISK_FULL_BACKOFF).await;
        }
        true
    }

    fn append_membership(&self, epoch: LeaderEpoch, control: Control) -> bool {
        self.write_members(epoch, &control)
            || self.leave_after_storage_error("the voter set cannot be written to the log")
    }

    async fn ask(self: Arc<Self>, voter: ReplicaKey, ballot: Ballot) {
        let request = requests::vote(self.cluster_id(), voter, self.directory, &ballot);
        let Some(address) = self.address_of(voter.node) else { return };
        let within = self.state.lock().raft.election_timeout();
        let asked = self
            .peers
            .ask::<_, m::vote::VoteResponse>(
                &address,
                ConnectionPurpose::Election,
                ApiKey::Vote,
                &request,
                within,
            )
            .await;
        if let Ok(answer) = &asked {
            let changed = &mut self.state.lock().contact.changed_disks;
            if requests::is_for_another_directory(answer) {
                changed.insert(voter.node, address.clone());
            } else {
                changed.remove(&voter.node);
            }
        }
        if let Ok(answer) = asked
            && let Some(vote) = requests::read_vote(&answer, voter.node, ballot.is_pre_vote)
        {
            for leader in &answer.node_endpoints {
                self.learn(NodeId(leader.node_id), &leader.host, leader.port);
            }
            self.enqueue(Input::Answered(vote));
        }
    }

    /// Becomes the active controller: appends the leader change record and replays the log up to it.
    async fn lead(self: &Arc<Self>, epoch: LeaderEpoch, queue: &mut VecDeque<Input>) -> bool {
        self.partition.lead_quorum(epoch, true);
        let now = self.env.wall();
        let members = self.members();
        let voters = &members.voters;
        let change = Control::LeaderChange { leader: self.node, voters: voters.nodes().collect() };
        let batch = control_batch(&[change], Offset(0), epoch, now);
        let began = self.partition.append_own(batch, epoch, now, None);
        let Ok(began) = began else {
            return self.leave_after_storage_error("the new epoch cannot be written to the log");
        };
        queue.push_back(Input::EpochBegan(began.base));
        self.state.lock().contact.first_commit.get_or_insert(began.end);
        let (from, mut image) = {
            let replayed = &self.state.lock().replayed;
            (replayed.end, Image::clone(&replayed.image))
        };
        let is_there = self.partition.wait_until_persisted(began.base).await;
        let mut unreadable = None;
        let read = is_there.and_then(|()| {
            self.partition.read_between(from, began.base, |batch| match records_of(batch) {
                Ok(records) if unreadable.is_none() => records.iter().for_each(|r| image.replay(r)),
                Ok(_) => {}
                Err(why) => unreadable = Some(why),
            })
        });
        if read.is_err() && self.partition.offline().is_none() {
            tracing::warn!("the metadata log cannot be read now: resigning so that another voter can lead");
            queue.push_back(Input::Resign);
            return true;
        }
        if read.is_err() || unreadable.is_some() {
            tracing::error!(
                name: "metadata-log",
                "the metadata log cannot be replayed: {read:?} {unreadable:?}"
            );
            return self.leave_after_storage_error("the metadata log cannot be replayed");
        }
        let mut sessions = Sessions::new(&image, self.session_timeout, self.env.now());
        if let Some((_, lost)) = self.state.lock().contact.lost {
            sessions.is_gone(lost, self.env.now());
        }
        let rebalance_at = self.next_rebalance();
        let mut active = Active { epoch, image, end: began.end, sessions, rebalance_at };
        let mut records = Vec::new();
        if active.image.cluster_id().is_none() {
            let draw = || Uuid::from_random(|| self.env.random_u64()).into();
            let id = self.cluster_id().unwrap_or_else(draw).to_bytes();
            records.push(Record::Cluster(Cluster { id, founder: self.directory.0.to_vec() }));
        }
        if active.image.cluster_id().is_none() || active.image.is_finalized() {
            let is_new = active.image.cluster_id().is_none();
            let level = if is_new { Feature::VERSION_MAX } else { Feature::VERSION_TRANSACTIONS };
            records.extend(version::raise(&active.image, level, "").ok().flatten());
            if !active.image.access().has_had_users() {
                records.extend_from_slice(&self.initial_users);
            }
        } else if !self.initial_users.is_empty() {
            tracing::warn!(
                "ottla.scram.initial.users needs format version 2: run `ottla cluster finalize`, and restart this node"
            );
        }
        // If this controller does not configure `min.insync.replicas`, keep the previous controller's value
        // so that durability is not weakened.
        let min_in_sync = self.settings.min_in_sync.unwrap_or(active.image.controllers_min_in_sync().max(1));
        records.extend(brokers::defaults(&active.image, min_in_sync));
        if !records.is_empty() && self.append(&mut active, &records).is_err() {
            return self.leave_after_storage_error("the metadata log cannot be written");
        }
        *self.active.lock() = Some(active);
        tracing::info!(%epoch, "this node is the controller");
        self.changed.notify_one();
        self.env.spawn("begin-epoch", self.clone().announce(epoch));
        self.env.spawn("keep-own-place", self.clone().update_own_endpoints(epoch));
        true
    }

    pub(super) fn leave_quorum(&self, why: &str) -> bool {
        tracing::error!(name: "metadata-log", "{why}; this node has left the quorum");
        self.env.trace(format_args!("leaves the quorum: {why}"));
        self.partition.fail(why);
        self.state.lock().why_ended.get_or_insert_with(|| why.to_owned());
        self.ended.cancel();
        self.state.lock().inbox.clear();
        self.active.lock().take();
        self.wake_waiting();
        false
    }

    /// Leaves the quorum after a storage error, which a restart may resolve.
    fn leave_after_storage_error(&self, why: &str) -> bool {
        self.leave_quorum(&format!("{METADATA_OFFLINE}: {why}"))
    }

    fn step_down(&self) {
        let (epoch, _) = self.leader();
        tracing::info!(%epoch, "this node is no longer the controller");
        self.env.remark(format_args!("quorum: steps down"));
        self.active.lock().take();
        self.record_leader_contact();
        self.state.lock().followers.observers.clear();
        self.partition.lead_quorum(epoch, false);
        self.wake_waiting();
        self.changed.notify_one();
    }

    /// Sends `BeginQuorumEpoch` to each voter until it has fetched in this epoch.
    async fn announce(self: Arc<Self>, epoch: LeaderEpoch) {
        for round in 0u32.. {
            let silent = {
                let raft = &self.state.lock().raft;
                if raft.leads() != Some(epoch) {
                    return;
                }
                raft.silent_voters()
            };
            if silent.is_empty() {
                return;
            }
            for voter in silent {
                let Some(address) = self.address_of(voter.node) else { continue };
                let quorum = self.clone();
                self.env.spawn("begin-epoch-of", async move {
                    let (leader, own) = (quorum.node, &quorum.members.own);
                    let request = requests::begin_epoch(quorum.cluster_id(), leader, own, voter, epoch);
                    let within = quorum.settings.timing.election_timeout;
                    let asked = quorum.peers.ask::<_, m::begin_quorum_epoch::BeginQuorumEpochResponse>(
                        &address,
                        ConnectionPurpose::Election,
                        ApiKey::BeginQuorumEpoch,
                        &request,
                        within,
                    );
                    // The next round repeats the request to voters that have not fetched yet.
                    let _ = asked.await;
                });
            }
            self.env.sleep(self.settings.timing.election_timeout / 2 * round.clamp(1, 4)).await;
        }
    }

    /// Polls other nodes until a leader is known.
    async fn find_leader(self: Arc<Self>) {
        while !std::mem::replace(&mut self.state.lock().tasks.finds_leader, true) {
            while self.leader().1.is_none() && !self.has_left() {
                if self.leave_if_duplicate().await {
                    return;
                }
                let most = (self.settings.timing.election_timeout.as_nanos() as u64 / 4).max(1);
                let pause = Duration::from_nanos(self.env.random_u64() % most);
                self.env.sleep(self.settings.timing.election_timeout / 8 + pause).await;
                // Choose from a fresh list each time, because the voters may have changed.
                let contacts = self.contacts();
                if contacts.is_empty() {
                    break;
                }
                let contact = &contacts[(self.env.random_u64() % contacts.len() as u64) as usize];
                self.request_leader(contact).await;
                self.identify_contact(contact).await;
            }
            self.state.lock().tasks.finds_leader = false;
            // If the leader was lost again before the flag was cleared, no other search has started, so this
            // one must continue.
            if self.leader().1.is_some() || self.has_left() || self.contacts().is_empty() {
                return;
            }
        }
    }

    /// Logs periodic warnings while there is no leader, or while this node should be a voter and is not.
    pub(crate) async fn warn_while_waiting(&self) {
        if self.leader().1.is_none() && !self.contacts().is_empty() {
            tracing::info!("looking for the controllers at {}", self.contacts().join(", "));
        }
        let (mut pause, mut rounds) = (MISSED_AFTER, 0u32);
        while !self.has_left() {
            self.stopping.run_until_cancelled(self.env.sleep(pause)).await;
            pause = MISSED_EVERY;
            if self.has_left() {
                return;
            } else if self.leader().1.is_none() {
                tracing::warn!("{}", self.why_waiting());
            } else if let Some(why) = self.lost_vote().or_else(|| self.missing_vote()) {
                if rounds.is_multiple_of(VOTELESS_ROUNDS) {
                    tracing::warn!("{why}");
                }
                rounds += 1;
            } else {
                rounds = 0;
            }
        }
    }

    /// Records the time of contact with the quorum leader. A leader also calls this when it steps down.
    pub(super) fn record_leader_contact(&self) {
        self.state.lock().contact.heard_at = Some(self.env.now());
    }

    /// Returns the time since this node last heard from a leader or was the leader, or `None` if neither has
    /// happened.
    pub(crate) fn time_since_leader_contact(&self) -> Option<Duration> {
        self.state.lock().contact.heard_at.map(|at| self.env.now().since(at))
    }

    /// Describes the nodes that this node is waiting for while there is no active controller.
    pub(crate) fn why_waiting(&self) -> String {
        let contacts = self.contacts();
        let asked = if contacts.is_empty() {
            "no controllers, because none are configured".into()
        } else {
            let reported_log_end = |contact: &String| match self.peers.why_failed(contact) {
                Some(why) => why,
                None if self.peers.serves_clients(contact) => {
                    format!("{contact}, which is a client port: use the controller listener's port")
                }
                None => contact.clone(),
            };
            contacts.iter().map(reported_log_end).collect::<Vec<_>>().join("; ")
        };
        let since = match self.time_since_leader_contact() {
            None => "yet".to_owned(),
            Some(silence) => format!("(last contact {} s ago)", silence.as_secs()),
        };
        let stranger = self.state.lock().contact.foreign_node.clone();
        if let (Some(address), Some(cluster)) = (stranger, self.cluster_id()) {
            return format!(
                "{address} belongs to a different cluster than this node, whose log directory or setting \
                 cluster.id names cluster {cluster}: check log.dirs, or specify the address of a node of \
                 that cluster. Only if the other cluster was formed by mistake, after a restore or a boot \
                 without the disks (it may have the same id): stop all its nodes, move their directories \
                 aside, and name this node in their controller.quorum.bootstrap.servers. If this \
                 directory's records are not needed, use an empty one"
            );
        }
        if self.awaits_cluster() {
            return format!(
                "there is no active controller {since}: this node has no metadata, and ottla.form.cluster=false \
                 forbids forming a new cluster. It is contacting {asked}. Start a majority of the controllers \
                 with their data. If that is lost, see 'Most controllers are lost' in \
                 docs/operations/repair.md, or set ottla.form.cluster=true to start an empty cluster"
            );
        }
        let changed = self.state.lock().contact.changed_disks.clone();
        if !changed.is_empty() {
            let changed: Vec<String> = changed.into_values().collect();
            return format!(
                "there is no active controller {since}: {} responds, but its node id or directory id \
                 differs from the voter registered at that address. This node is contacting {asked}. Start \
                 all controllers, each with its own directory. If too many of those are lost for a \
                 majority, see 'Most controllers are lost' in docs/operations/repair.md",
                changed.join(", ")
            );
        }
        let awaited = match self.members().voters.is_empty() {
            true => {
                "all configured controllers, because it has not joined a cluster yet (remove any that no \
                 longer exist from controller.quorum.bootstrap.servers)"
            }
            false if !self.members().is_formed => {
                "a majority of the controllers, or all of them at a cluster's first start. Each needs a \
                 unique node.id and the same list of controllers, itself included"
            }
            false => "a majority of the controllers",
        };
        format!(
            "there is no active controller {since}: this node is waiting for {awaited}. It is \
             contacting {asked}"
        )
    }

    /// Returns a warning if the voter set has this node's id with a different directory id, so that it cannot
    /// vote.
    pub(crate) fn lost_vote(&self) -> Option<String> {
        let (members, node) = (self.members(), self.node);
        if self.settings.joins || members.voters.has(self.replica()) {
            return None;
        }
        let lost = members.voters.get(node)?;
        let at = self.members.own.first().map(VoterEndpoint::address).unwrap_or_default();
        Some(format!(
            "this node is not a voter: the quorum knows it by log directory {}, but it was started with \
             another. Run `ottla quorum remove {node}`, then `ottla quorum add {node}@{at}`",
            lost.directory
        ))
    }

    /// Returns a warning if this node is configured as a voter but is not in the voter set.
    pub(crate) fn missing_vote(&self) -> Option<String> {
        let (members, node) = (self.members(), self.node);
        let is_missing =
            self.is_configured_voter && !self.settings.joins && members.voters.get(node).is_none();
        let at = self.members.own.first().map(VoterEndpoint::address).unwrap_or_default();
        is_missing.then(|| {
            format!(
                "this node is not a voter, although controller.quorum.voters names it: the cluster was \
                 formed without it, or has removed it. Run `ottla quorum add {node}@{at}`"
            )
        })
    }

    /// Whether this node has left the quorum.
    pub(super) fn has_left(&self) -> bool {
        self.stopping.is_cancelled() || self.ended.is_cancelled()
    }
}
